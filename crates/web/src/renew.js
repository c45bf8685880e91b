/*!
The script of Waxwing for event streams, built with `npm run bundle` in clients/typescript.
Licensed under the Apache License, Version 2.0: https://www.apache.org/licenses/LICENSE-2.0
*/
"use strict";(()=>{var T=Object.defineProperty;var k=(t,n,e)=>n in t?T(t,n,{enumerable:!0,configurable:!0,writable:!0,value:e}):t[n]=e;var c=(t,n,e)=>k(t,typeof n!="symbol"?n+"":n,e);var O=[408,425,429],L=document.currentScript;if(!L)throw new Error('waxwing: load renew.js without type="module"');var{src:I,dataset:C}=L,N=new URL("events?",I).href,d=t=>t.searchParams.get("access_to\
ken")??"";function u(t){if(t.includes("/v1/events?"))try{let n=new URL(t,document.baseURI);return n.href.startsWith(N)&&d(n)?n:void 0}catch{return}}function x(t){let n=(d(t).split(".")[1]??"").replace(
/-/g,"+").replace(/_/g,"/");try{let{sub:e,namespace:r}=JSON.parse(atob(n));return JSON.stringify([e,r,t.searchParams.getAll("topic")])}catch{return t.href}}async function w(t,n){for(let e=1e3;n();e=Math.
min(2*e,3e4)){let r=C.page??location.href;try{let s=(await $(r)).find(i=>x(i)===x(t));if(!s){console.warn(`waxwing: a stream stops, because ${r} does not have it for this user`);break}if(d(s)===d(t))throw new Error(
"it has the old one; is it cached?");let a=new URL(t);return a.searchParams.set("access_token",d(s)),a}catch(s){console.warn(`waxwing: no new token from ${r}, still trying:`,s),await new Promise(a=>setTimeout(
a,e*(1+Math.random()/4)))}}}async function $(t){let n=await fetch(t,{headers:{accept:"text/html"},redirect:"manual",cache:"no-store",signal:AbortSignal.timeout(2e4)}),{status:e}=n;if(e>=500||O.includes(
e))throw new Error(`the status is ${e}`);let r=new DOMParser().parseFromString(await n.text(),"text/html");return Array.from(r.querySelectorAll(":not(a, img)")).flatMap(s=>Array.from(s.attributes)).flatMap(
({value:s})=>[s,...s.split(/['"`]/)]).flatMap(s=>u(s)??[])}var m="token_expired",p=EventSource,g=fetch,v=class extends p{constructor(e,r){super(e,r);c(this,"next");c(this,"types",new Set(["open","message","error",m]));c(this,"isClosed",!1);c(this,"forward",e=>{
let{type:r,data:s,lastEventId:a,origin:i}=e;this.dispatchEvent(new MessageEvent(r,{data:s,lastEventId:a,origin:i}))});let s=u(this.url);s&&this.renewAtExpiry(this,s)}addEventListener(e,r,s){super.addEventListener(
e,r,s),this.types.add(e),this.next?.addEventListener(e,this.forward)}close(){this.isClosed=!0,this.next?.close(),super.close()}renewAtExpiry(e,r){let s=async a=>{a.stopImmediatePropagation(),p.prototype.
close.call(e);let i=await w(r,()=>!this.isClosed);if(this.isClosed)return;if(!i)return this.forward(a);a.lastEventId&&i.searchParams.set("since",a.lastEventId);let o=new p(i,{withCredentials:this.withCredentials});
this.renewAtExpiry(o,i);for(let f of this.types)o.addEventListener(f,this.forward);Object.defineProperty(this,"readyState",{get:()=>o.readyState,configurable:!0}),this.next=o};e.addEventListener(m,a=>{
s(a)},{once:!0})}},b=new Map;async function q(t,n){let e=b.get(t.href)??t,r=await g(e,n);if(!r.ok||!r.body)return r;let s=new Headers(n?.headers),a=U(r.body),i=!1,o=()=>!i&&!n?.signal?.aborted,f=new ReadableStream(
{async pull(E){for(;!i;){let{value:h}=await a.read();if(h===void 0)return E.close();let S=h.split(`
`),y=S.find(_=>_.startsWith("id: "));y&&s.set("last-event-id",y.slice(4));let l=S.includes(`event: ${m}`)&&await w(e,o);if(!l)return E.enqueue(new TextEncoder().encode(`${h}

`));e=l,b.set(t.href,l),a.cancel().catch(()=>{});let{ok:A,status:P,body:R}=await g(l,{...n,headers:s});if(!A||!R)throw new TypeError(`waxwing: the stream has the status ${P}`);a=U(R)}await a.cancel()},
async cancel(){i=!0,await a.cancel().catch(()=>{})}});return new Response(f,r)}function U(t){let n="",e=new TransformStream({transform(r,s){let a=(n+r).split(`

`);n=a.pop()??"";for(let i of a)s.enqueue(i)}});return t.pipeThrough(new TextDecoderStream).pipeThrough(e).getReader()}var M=Symbol.for("waxwing.renew");M in window||(Object.assign(window,{[M]:!0,EventSource:v}),
window.fetch=(t,n)=>{let e=t instanceof Request?void 0:u(String(t));return e?q(e,n):g(t,n)});})();
