/*!
The script of Waxwing for live pages, built with `npm run bundle` in clients/typescript.
Licensed under the Apache License, Version 2.0: https://www.apache.org/licenses/LICENSE-2.0

It contains phoenix 1.8.17:

# MIT License

Copyright (c) 2014 Chris McCord

Permission is hereby granted, free of charge, to any person obtaining
a copy of this software and associated documentation files (the
"Software"), to deal in the Software without restriction, including
without limitation the rights to use, copy, modify, merge, publish,
distribute, sublicense, and/or sell copies of the Software, and to
permit persons to whom the Software is furnished to do so, subject to
the following conditions:

The above copyright notice and this permission notice shall be
included in all copies or substantial portions of the Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND,
EXPRESS OR IMPLIED, INCLUDING BUT NOT LIMITED TO THE WARRANTIES OF
MERCHANTABILITY, FITNESS FOR A PARTICULAR PURPOSE AND
NONINFRINGEMENT. IN NO EVENT SHALL THE AUTHORS OR COPYRIGHT HOLDERS BE
LIABLE FOR ANY CLAIM, DAMAGES OR OTHER LIABILITY, WHETHER IN AN ACTION
OF CONTRACT, TORT OR OTHERWISE, ARISING FROM, OUT OF OR IN CONNECTION
WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE SOFTWARE.

It contains phoenix_live_view 1.2.19:

# MIT License

Copyright (c) 2018 Chris McCord

Permission is hereby granted, free of charge, to any person obtaining
a copy of this software and associated documentation files (the
"Software"), to deal in the Software without restriction, including
without limitation the rights to use, copy, modify, merge, publish,
distribute, sublicense, and/or sell copies of the Software, and to
permit persons to whom the Software is furnished to do so, subject to
the following conditions:

The above copyright notice and this permission notice shall be
included in all copies or substantial portions of the Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND,
EXPRESS OR IMPLIED, INCLUDING BUT NOT LIMITED TO THE WARRANTIES OF
MERCHANTABILITY, FITNESS FOR A PARTICULAR PURPOSE AND
NONINFRINGEMENT. IN NO EVENT SHALL THE AUTHORS OR COPYRIGHT HOLDERS BE
LIABLE FOR ANY CLAIM, DAMAGES OR OTHER LIABILITY, WHETHER IN AN ACTION
OF CONTRACT, TORT OR OTHERWISE, ARISING FROM, OUT OF OR IN CONNECTION
WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE SOFTWARE.

phoenix_live_view contains morphdom:

The MIT License (MIT)

Copyright (c) Patrick Steele-Idem <pnidem@gmail.com> (psteeleidem.com)

Permission is hereby granted, free of charge, to any person obtaining a copy
of this software and associated documentation files (the "Software"), to deal
in the Software without restriction, including without limitation the rights
to use, copy, modify, merge, publish, distribute, sublicense, and/or sell
copies of the Software, and to permit persons to whom the Software is
furnished to do so, subject to the following conditions:

The above copyright notice and this permission notice shall be included in
all copies or substantial portions of the Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR
IMPLIED, INCLUDING BUT NOT LIMITED TO THE WARRANTIES OF MERCHANTABILITY,
FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT. IN NO EVENT SHALL THE
AUTHORS OR COPYRIGHT HOLDERS BE LIABLE FOR ANY CLAIM, DAMAGES OR OTHER
LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR OTHERWISE, ARISING FROM,
OUT OF OR IN CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN
THE SOFTWARE.
*/
"use strict";(()=>{var yl=Object.defineProperty;var El=(e,t,i)=>t in e?yl(e,t,{enumerable:!0,configurable:!0,writable:!0,value:i}):e[t]=i;var w=(e,t,i)=>El(e,typeof t!="symbol"?t+"":t,i);var te=globalThis;var kt=()=>te.performance?.now()??Date.now();async function Fn(e,t){let i,n=new Promise((s,r)=>{i=te.setTimeout(()=>r(new Error(`no answer within ${e/1e3} s`)),e)});try{return await Promise.race([t,n])}finally{te.clearTimeout(i)}}var pr=3e3;function Me(){try{return te.sessionStorage??void 0}catch{return}}function gr(){let e=new Map;return{getItem:t=>e.get(t),setItem:(t,i)=>e.set(t,i)}}var mr=0;async function vr(e,t="tab"){let i=`\
waxwing:${t}:${mr}`;mr+=1;try{let n=await Fn(pr,e.getItem(i))||Oi();if(e===Me()&&te.addEventListener){let s=()=>{e.setItem(i,"")};s(),te.addEventListener("pageshow",s),te.addEventListener("pagehide",()=>{
e.setItem(i,n)})}else await Fn(pr,e.setItem(i,n));return n}catch{return Oi()}}function Oi(){let e=new Uint8Array(16);return te.crypto?te.crypto.getRandomValues(e):e.forEach((t,i)=>e[i]=Math.floor(Math.
random()*256)),Array.from(e,t=>t.toString(16).padStart(2,"0")).join("")}var Jr="consecutive-reloads",kl=10,Sl=5e3,Al=1e4,Tl=3e4,Xr=["phx-click-loading","phx-change-loading","phx-submit-loading","phx-keydown-loading","phx-keyup-loading","phx-blur-loading","phx-focus-loadin\
g","phx-hook-loading"],Nn="phx-drop-target-active",pe="data-phx-component",Rt="data-phx-view",jn="data-phx-link",xl="track-static",br="data-phx-link-state",He="data-phx-ref-loading",ie="data-phx-ref-s\
rc",I="data-phx-ref-lock",wr="phx-pending-refs",Kr="track-uploads",De="data-phx-upload-ref",ns="data-phx-preflighted-refs",Cl="data-phx-done-refs",zr="data-phx-error-refs",Mi="drop-target",Kn="data-ph\
x-active-refs",Ni="phx:live-file:updated",Gr="data-phx-skip",zn="data-phx-id",yr="data-phx-prune",Er="phx-connected",et="phx-loading",St="phx-error",kr="phx-client-error",Xt="phx-server-error",Je="dat\
a-phx-parent-id",ss="data-phx-main",Ie="data-phx-root-id",Gn="viewport-top",Yn="viewport-bottom",Rl="viewport-overrun-target",_l="trigger-action",$i="phx-has-focused",Pl=["text","textarea","number","e\
mail","password","search","tel","url","date","time","datetime-local","color","range"],Yr=["checkbox","radio"],ii="phx-has-submitted",xe="data-phx-session",ni=`[${xe}]`,Qn="data-phx-sticky",ot="data-ph\
x-static",Zn="data-phx-readonly",Tt="data-phx-disabled",Sr="disable-with",Bi="data-phx-disable-with-restore",tt="hook",Ll="debounce",Ol="throttle",qi="update",Ml="patch-focused",ji="stream",Kt="data-p\
hx-stream",rs="data-phx-portal",at="data-phx-teleported",Xe="data-phx-teleported-src",Ui="data-phx-runtime-hook",Il="data-phx-pid",Hl="key",ke="phxPrivate",Ar="auto-recover",Tr="no-unused-field",Ii="p\
hx:live-socket:debug",Un="phx:live-socket:profiling",$n="phx:live-socket:latency-sim",Hi="phx:nav-history-position",Dl="progress",xr="mounted",Cr="__phoenix_reload_status__",Fl=1,Bn=3,Nl=200,jl=500,Ul="\
phx-",$l=3e4,zt="debounce-trigger",Gt="throttled",Rr="debounce-prev-key",Bl={debounce:300,throttle:300},_r=[He,ie,I],oe="s",qn="r",J="c",F="k",Se="kc",Pr="km",Lr="e",Or="r",Mr="t",qe="p",At="stream",ql="\
phx:live-view:diagnostic",Vl=1,Wl=class{constructor(e,t,i){let{chunk_size:n,chunk_timeout:s}=t;this.liveSocket=i,this.entry=e,this.offset=0,this.chunkSize=n,this.chunkTimeout=s,this.chunkTimer=null,this.
errored=!1,this.uploadChannel=i.channel(`lvu:${e.ref}`,{token:e.metadata()})}error(e){if(!this.errored){if(this.entry.view.cancelSubmit(this.entry.fileEl.form,{reason:"upload-failed",inputs:[this.entry.
fileEl]}),this.uploadChannel.leave(),this.errored=!0,this.chunkTimer!=null&&clearTimeout(this.chunkTimer),e==="writer_error"){this.entry.fail(e,!1);return}this.entry.error(e)}}upload(){this.uploadChannel.
onError(e=>this.error(e)),this.uploadChannel.join().receive("ok",e=>this.readNextChunk()).receive("error",({reason:e})=>this.error(e))}isDone(){return this.offset>=this.entry.file.size}readNextChunk(){
let e=new window.FileReader,t=this.entry.file.slice(this.offset,this.chunkSize+this.offset),i=()=>{this.entry.view.logError("upload.read-failed","Read error: "+(e.error||"aborted"),{entry:this.entry,offset:this.
offset}),this.error("failed")};e.onerror=i,e.onabort=i,e.onload=n=>{this.offset+=n.target.result.byteLength,this.pushChunk(n.target.result)},e.readAsArrayBuffer(t)}pushChunk(e){this.uploadChannel.isJoined()&&
this.uploadChannel.push("chunk",e,this.chunkTimeout).receive("ok",()=>{this.entry.progress(this.offset/this.entry.file.size*100),this.isDone()||(this.chunkTimer=setTimeout(()=>this.readNextChunk(),this.
liveSocket.getLatencySim()||0))}).receive("error",({reason:t})=>this.error(t)).receive("timeout",()=>this.error("timeout"))}},Qr=e=>{window.dispatchEvent(new CustomEvent(ql,{detail:{version:Vl,...e}}))},
Te=(e,t,i,n)=>{console.error&&console.error(t,i),Qr({level:"error",code:e,message:t,metadata:i,...n})},Ir=(e,t)=>{let i;try{i=new URL(e,window.location.href)}catch{throw new Error(`expected ${t} desti\
nation to be a valid URL, got: ${e}`)}if(i.origin!==window.location.origin)throw new Error(`cannot ${t} to "${e}" because its origin does not match the current origin "${window.location.origin}". Use \
window.location directly for cross-origin navigation.`)},ti=e=>{try{return new URL(e,document.baseURI).href}catch{return e}},We=e=>{let t=typeof e;return t==="number"||t==="string"&&/^(0|[1-9]\d*)$/.test(
e)};function Jl(e=Te){let t=new Map,i=document.querySelectorAll("*[id]");for(let n=0,s=i.length;n<s;n++){let r=i[n].id,o=t.get(r);o?e("dom.duplicate-id",`Multiple IDs detected: ${r}. Ensure unique ele\
ment ids.`,{id:r,elements:[o,i[n]]},{attribution:"app"}):t.set(r,i[n])}}function Xl(e,t=Te){let i=new Set;Object.keys(e).forEach(n=>{let s=document.getElementById(n);s&&s.parentElement&&s.parentElement.
getAttribute("phx-update")!=="stream"&&i.add(s.parentElement)}),i.forEach(n=>{let s=n.id;t("dom.invalid-stream-container",`The stream container with id "${s}" is missing the phx-update="stream" attrib\
ute. Ensure it is set for streams to work properly.`,{id:s,container:n},{attribution:"app"})})}var Kl=(e,t,i,n)=>{e.liveSocket.isDebugEnabled()&&console.log(`${e.id} ${t}: ${i} - `,n)},Yt=e=>typeof e==
"function"?e:function(){return e},Vn=e=>JSON.parse(JSON.stringify(e)),os=e=>"structuredClone"in window?structuredClone(e):JSON.parse(JSON.stringify(e)),rt=(e,t,i)=>{let n=e;do{if(n.matches(`[${t}]`)&&
!("disabled"in n&&n.disabled))return n;n=n.parentElement}while(n!==null&&n.nodeType===1&&!(i&&i.isSameNode(n)||n.matches(ni)));return null},it=e=>e!==null&&typeof e=="object"&&!(e instanceof Array),zl=(e,t)=>JSON.
stringify(e)===JSON.stringify(t),Hr=e=>{for(let t in e)return!1;return!0},xt=(e,t)=>e&&t(e),Gl=function(e,t,i,n){e.forEach(s=>{new Wl(s,i.config,n).upload()})},Yl=e=>{if(e.dataTransfer.types){for(let t=0;t<
e.dataTransfer.types.length;t++)if(e.dataTransfer.types[t]==="Files")return!0}return!1},Ql={canPushState(){return typeof history.pushState<"u"},dropLocal(e,t,i){return e.removeItem(this.localKey(t,i))},
updateLocal(e,t,i,n,s){let r=this.getLocal(e,t,i),o=this.localKey(t,i),a=r===null?n:s(r);return e.setItem(o,JSON.stringify(a)),a},getLocal(e,t,i){return JSON.parse(e.getItem(this.localKey(t,i)))},updateCurrentState(e){
this.canPushState()&&history.replaceState(e(history.state||{}),"",window.location.href)},pushState(e,t,i){if(this.canPushState()){if(i!==window.location.href){if(t.type=="redirect"&&t.scroll){let n=history.
state||{};n.scroll=t.scroll,history.replaceState(n,"",window.location.href)}delete t.scroll,history[e+"State"](t,"",i||null),window.requestAnimationFrame(()=>{let n=this.getHashTargetEl(window.location.
hash);n?n.scrollIntoView():t.type==="redirect"&&window.scroll(0,0)})}}else i&&this.redirect(i)},setCookie(e,t,i){let n=typeof i=="number"?` max-age=${i};`:"";document.cookie=`${e}=${t};${n} path=/`},deleteCookie(e){
document.cookie=`${e}=; max-age=-1; path=/`},redirect(e,t=null,i=n=>{window.location.href=n}){t&&this.setCookie("__phoenix_flash__",t,60),i(e)},localKey(e,t){return`${e}-${t}`},getHashTargetEl(e){let t=e.
toString().substring(1);if(t!=="")return document.getElementById(t)||document.querySelector(`a[name="${t}"]`)}},G=Ql,st={byId(e){return document.getElementById(e)||Te("dom.element-not-found",`no id fo\
und for ${e}`,{id:e},{attribution:"internal"})},elementFromTarget(e){return e instanceof Node?e.nodeType===Node.ELEMENT_NODE?e:e.parentElement:null},removeClass(e,t){e.classList.remove(t),e.classList.
length===0&&e.removeAttribute("class")},all(e,t,i){if(!e)return[];let n=Array.from(e.querySelectorAll(t));return i&&n.forEach(i),n},isUploadInput(e){return e.type==="file"&&e.getAttribute(De)!==null},
isAutoUpload(e){return e.hasAttribute("data-phx-auto-upload")},findUploadInputs(e){let t=e.id,i=this.all(document,`input[type="file"][${De}][form="${CSS.escape(t)}"]`);return this.all(e,`input[type="f\
ile"][${De}]`).concat(i)},findComponent(e,t,i=document){return i.querySelector(`[${Rt}="${CSS.escape(e)}"][${pe}="${t}"]`)},getComponent(e,t,i=document){let n=this.findComponent(e,t,i);if(!n)throw new Error(
`no component found matching viewId ${e} and cid ${t}`);return n},isPhxDestroyed(e){return!!(e.id&&st.private(e,"destroyed"))},wantsNewTab(e,t=e.target){let i=e.ctrlKey||e.shiftKey||e.metaKey||e.button&&
e.button===1,n=t instanceof HTMLAnchorElement&&t.hasAttribute("download"),s=e.submitter&&e.submitter.hasAttribute("formtarget")?e.submitter.getAttribute("formtarget"):t.getAttribute("target"),r=s!==null&&
s.toLowerCase()==="_blank",o=s!==null&&s!==""&&!s.startsWith("_");return i||r||n||o},isUnloadableFormSubmit(e){return e.target&&e.target.getAttribute("method")==="dialog"||e.submitter&&e.submitter.getAttribute(
"formmethod")==="dialog"?!1:!e.defaultPrevented&&!this.wantsNewTab(e)},isNewPageClick(e,t){let i=e.target instanceof HTMLAnchorElement?e.target.getAttribute("href"):null,n;if(e.defaultPrevented||i===null||
this.wantsNewTab(e)||i.startsWith("mailto:")||i.startsWith("tel:")||e.target.isContentEditable)return!1;try{n=new URL(i)}catch{try{n=new URL(i,t)}catch{return!0}}return n.host===t.host&&n.protocol===t.
protocol&&n.pathname===t.pathname&&n.search===t.search?n.hash===""&&!n.href.endsWith("#"):n.protocol.startsWith("http")},markPhxChildDestroyed(e){this.isPhxChild(e)&&e.setAttribute(xe,""),this.putPrivate(
e,"destroyed",!0)},findPhxChildrenInFragment(e,t){if(!new RegExp(Je,"i").test(e))return[];let i=document.createElement("template");return i.innerHTML=e,this.findPhxChildren(i.content,t)},isIgnored(e,t){
return(e.getAttribute(t)||e.getAttribute("data-phx-update"))==="ignore"},isPhxUpdate(e,t,i){return e.getAttribute&&i.indexOf(e.getAttribute(t))>=0},findPhxSticky(e){return this.all(e,`[${Qn}]`)},findPhxChildren(e,t){
return this.all(e,`${ni}[${Je}="${CSS.escape(t)}"]`)},findExistingParentCIDs(e,t){let i=new Set,n=new Set,s=CSS.escape(e);return t.forEach(r=>{this.all(document,`[${Rt}="${s}"][${pe}="${r}"]`).forEach(
o=>{i.add(r),this.all(o,`[${Rt}="${s}"][${pe}]`).map(a=>parseInt(a.getAttribute(pe))).forEach(a=>n.add(a))})}),n.forEach(r=>i.delete(r)),i},private(e,t){return e[ke]&&e[ke][t]},deletePrivate(e,t){e[ke]&&
delete e[ke][t]},putPrivate(e,t,i){e[ke]||(e[ke]={}),e[ke][t]=i},updatePrivate(e,t,i,n){let s=this.private(e,t);s===void 0?this.putPrivate(e,t,n(i)):this.putPrivate(e,t,n(s))},syncPendingAttrs(e,t){e.
hasAttribute(ie)&&(Xr.forEach(i=>{e.classList.contains(i)&&t.classList.add(i)}),_r.filter(i=>e.hasAttribute(i)).forEach(i=>{t.setAttribute(i,e.getAttribute(i))}))},copyPrivates(e,t){t[ke]&&(e[ke]=t[ke])},
putTitle(e){let t=document.querySelector("title");if(t){let{prefix:i,suffix:n,default:s}=t.dataset,r=typeof e!="string"||e.trim()==="";if(r&&typeof s!="string")return;let o=r?s:e;document.title=`${i||
""}${o||""}${n||""}`}else document.title=e},debounce(e,t,i,n,s,r,o,a){let l=e.getAttribute(i),c=e.getAttribute(s);l===""&&(l=n),c===""&&(c=r);let d=l||c;switch(d){case null:return a();case"blur":this.
incCycle(e,"debounce-blur-cycle",()=>{o()&&a()}),this.once(e,"debounce-blur")&&e.addEventListener("blur",()=>this.triggerCycle(e,"debounce-blur-cycle"));return;default:let f=parseInt(d),u=()=>c?this.deletePrivate(
e,Gt):a(),m=this.incCycle(e,zt,u);if(isNaN(f))return Te("dom.invalid-debounce",`invalid throttle/debounce value: ${d}`,{el:e,value:d},{attribution:"app"});if(c){let b=!1;if(t.type==="keydown"){let v=this.
private(e,Rr);this.putPrivate(e,Rr,t.key),b=v!==t.key}if(!b&&this.private(e,Gt))return!1;{a();let v=setTimeout(()=>{o()&&this.triggerCycle(e,zt)},f);this.putPrivate(e,Gt,v)}}else setTimeout(()=>{o()&&
this.triggerCycle(e,zt,m)},f);let p=e.form;p&&this.once(p,"bind-debounce")&&p.addEventListener("submit",()=>{Array.from(new FormData(p).entries(),([b])=>{let v=Reflect.get(Object.getPrototypeOf(p),"el\
ements",p).namedItem(b),E=v instanceof RadioNodeList?v[0]:v;E&&(this.incCycle(E,zt),this.deletePrivate(E,Gt))})}),this.once(e,"bind-debounce")&&e.addEventListener("blur",()=>{clearTimeout(this.private(
e,Gt)),o()&&this.triggerCycle(e,zt)})}},triggerCycle(e,t,i){let[n,s]=this.private(e,t);i||(i=n),i===n&&(this.incCycle(e,t),s())},once(e,t){return this.private(e,t)===!0?!1:(this.putPrivate(e,t,!0),!0)},
incCycle(e,t,i=function(){}){let[n]=this.private(e,t)||[0,i];return n++,this.putPrivate(e,t,[n,i]),n},maintainPrivateHooks(e,t,i,n){e.hasAttribute&&e.hasAttribute("data-phx-hook")&&!t.hasAttribute("da\
ta-phx-hook")&&t.setAttribute("data-phx-hook",e.getAttribute("data-phx-hook")),t.hasAttribute&&(t.hasAttribute(i)||t.hasAttribute(n))&&t.setAttribute("data-phx-hook","Phoenix.InfiniteScroll")},putCustomElHook(e,t){
e.isConnected?e.setAttribute("data-phx-hook",""):Te("hook.non-connected-element",`
        hook attached to non-connected DOM element
        ensure you are calling createHook within your connectedCallback. ${e.outerHTML}
      `,{el:e},{attribution:"app"}),this.putPrivate(e,"custom-el-hook",t)},getCustomElHook(e){return this.private(e,"custom-el-hook")},isUsedInput(e){return e.nodeType===Node.ELEMENT_NODE&&(this.private(
e,$i)||this.private(e,ii))},resetForm(e){Array.from(Reflect.get(Object.getPrototypeOf(e),"elements",e)).forEach(t=>{this.deletePrivate(t,$i),this.deletePrivate(t,ii)})},isPhxChild(e){return e.getAttribute&&
e.getAttribute(Je)},isPhxSticky(e){return e.getAttribute&&e.getAttribute(Qn)!==null},isChildOfAny(e,t){return!!t.find(i=>i.contains(e))},firstPhxChild(e){return this.isPhxChild(e)?e:this.all(e,`[${Je}\
]`)[0]},isPortalTemplate(e){return e.tagName==="TEMPLATE"&&e.hasAttribute(rs)},closestViewEl(e){let t=e.closest(`[${at}],${ni}`);return t?t.hasAttribute(at)?this.byId(t.getAttribute(at)):t.hasAttribute(
xe)?t:null:null},dispatchEvent(e,t,i={}){let n=!0;e.nodeName==="INPUT"&&e.type==="file"&&t==="click"&&(n=!1);let o={bubbles:i.bubbles===void 0?n:!!i.bubbles,cancelable:!0,detail:i.detail||{}},a=t==="c\
lick"?new MouseEvent("click",o):new CustomEvent(t,o);return e.dispatchEvent(a)},cloneNode(e,t){if(typeof t>"u")return e.cloneNode(!0);{let i=e.cloneNode(!1);return i.innerHTML=t,i}},mergeAttrs(e,t,i={}){
let n=new Set(i.exclude||[]),s=i.isIgnored,r=Reflect.get(Object.getPrototypeOf(t),"attributes",t);for(let a=r.length-1;a>=0;a--){let l=r[a].name;if(n.has(l)){if(l==="value"){let c=t.value??t.getAttribute(
l);e.value===c&&e.setAttribute("value",t.getAttribute(l))}}else{let c=t.getAttribute(l);e.getAttribute(l)!==c&&(!s||s&&l.startsWith("data-"))&&e.setAttribute(l,c)}}let o=Reflect.get(Object.getPrototypeOf(
e),"attributes",e);for(let a=o.length-1;a>=0;a--){let l=o[a].name;s?l.startsWith("data-")&&!t.hasAttribute(l)&&!_r.includes(l)&&e.removeAttribute(l):t.hasAttribute(l)||e.removeAttribute(l)}},mergeFocusedInput(e,t){
e instanceof HTMLSelectElement||st.mergeAttrs(e,t,{exclude:["value"]}),t.readOnly?e.setAttribute("readonly",!0):e.removeAttribute("readonly")},hasSelectionRange(e){return e.setSelectionRange&&["text",
"textarea","search","url","tel","password"].includes(e.type)},restoreFocus(e,t,i){if(e instanceof HTMLSelectElement&&e.focus(),!st.isTextualInput(e))return;e.matches(":focus")||e.focus(),this.hasSelectionRange(
e)&&e.setSelectionRange(t,i)},isEditableInput(e){return this.isFormAssociated(e)&&!(e instanceof HTMLButtonElement)&&!(e instanceof HTMLInputElement&&e.type==="button")},isFormAssociated(e){if(!(e instanceof
HTMLElement))return!1;if(e.localName){let t=customElements.get(e.localName);if(t)return t.formAssociated===!0}return e instanceof HTMLInputElement||e instanceof HTMLSelectElement||e instanceof HTMLTextAreaElement||
e instanceof HTMLButtonElement},syncAttrsToProps(e){e instanceof HTMLInputElement&&Yr.indexOf(e.type.toLocaleLowerCase())>=0&&(e.checked=e.getAttribute("checked")!==null)},isTextualInput(e){return Pl.
indexOf(e.type)>=0},isNowTriggerFormExternal(e,t){return e.getAttribute&&e.getAttribute(t)!==null&&document.body.contains(e)},cleanChildNodes(e,t,i=Te){if(st.isPhxUpdate(e,t,["append","prepend",ji])){
let n=[];e.childNodes.forEach(s=>{(!("id"in s)||!s.id)&&(!(s.nodeType===Node.TEXT_NODE&&s.nodeValue&&s.nodeValue.trim()==="")&&s.nodeType!==Node.COMMENT_NODE&&i("dom.invalid-phx-update-child",`only HT\
ML element tags with an id are allowed inside containers with phx-update.

removing illegal node: "${("outerHTML"in s&&s.outerHTML||s.nodeValue||"").trim()}"

`,{container:e,childNode:s,phxUpdate:t},{attribution:"app"}),n.push(s))}),n.forEach(s=>s.remove())}},replaceRootContainer(e,t,i){let n=new Set(["id",xe,ot,ss,Ie]);if(e.tagName.toLowerCase()===t.toLowerCase())
return Array.from(Reflect.get(Object.getPrototypeOf(e),"attributes",e)).filter(s=>!n.has(s.name.toLowerCase())).forEach(s=>e.removeAttribute(s.name)),Object.keys(i).filter(s=>!n.has(s.toLowerCase())).
forEach(s=>e.setAttribute(s,i[s])),e;{let s=document.createElement(t);return Object.keys(i).forEach(r=>s.setAttribute(r,i[r])),n.forEach(r=>{let o=e.getAttribute(r);o!==null&&s.setAttribute(r,o)}),s.innerHTML=
e.innerHTML,e.replaceWith(s),s}},getSticky(e,t,i){let n=(st.private(e,"sticky")||[]).find(([s])=>t===s);if(n){let[s,r,o]=n;return o}else return typeof i=="function"?i():i},putSticky(e,t,i){let n=i(e);
this.updatePrivate(e,"sticky",[],s=>{let r=s.findIndex(([o])=>t===o);return r>=0?s[r]=[t,i,n]:s.push([t,i,n]),s})},applyStickyOperations(e){let t=st.private(e,"sticky");t&&t.forEach(([i,n,s])=>this.putSticky(
e,i,n))},isLocked(e){return e.hasAttribute&&e.hasAttribute(I)},attributeIgnored(e,t){return t.some(i=>e.name==i||i==="*"||i.includes("*")&&e.name.match(i)!=null)}},h=st,Qt=class{static isActive(e,t){let i=t.
_phxRef,n=i===void 0,s=e.getAttribute(Kn).split(","),r=!n&&s.indexOf(i)>=0;return t.size>0&&(n||r)}static isPreflighted(e,t){return e.getAttribute(ns).split(",").indexOf(B.genFileRef(t))>=0&&this.isActive(
e,t)}static isPreflightInProgress(e){return e._preflightInProgress===!0}static markPreflightInProgress(e){e._preflightInProgress=!0}constructor(e,t,i,n){this.ref=B.genFileRef(t),this.fileEl=e,this.file=
t,this.view=i,this.meta=null,this._isCancelled=!1,this._isDone=!1,this._isErrored=!1,this._progress=0,this._lastProgressSent=-1,this._onCancel=function(){},this._onDone=function(){},this._onElUpdated=
this.onElUpdated.bind(this),this.fileEl.addEventListener(Ni,this._onElUpdated),this.autoUpload=n}metadata(){return this.meta}progress(e){this._progress=Math.floor(e),this._progress>this._lastProgressSent&&
(this._progress>=100?(this._progress=100,this._lastProgressSent=100,this._isDone=!0,this.view.pushFileProgress(this.fileEl,this.ref,100,()=>{B.untrackFile(this.fileEl,this.file),this._onDone()})):(this.
_lastProgressSent=this._progress,this.view.pushFileProgress(this.fileEl,this.ref,this._progress)))}isCancelled(){return this._isCancelled}cancel(){this.file._preflightInProgress=!1,this._isCancelled=!0,
this._isDone=!0;try{this._onCancel()}finally{this._onDone()}}isDone(){return this._isDone}error(e="failed"){this.fail(e,!0)}isErrored(){return this._isErrored}isAutoUpload(){return this.autoUpload}onCancel(e){
this.isCancelled()?e():this._onCancel=e}fail(e,t){if(!this._isErrored){this._isErrored=!0,this._isDone=!0,this.fileEl.removeEventListener(Ni,this._onElUpdated);try{t&&this.view.pushFileProgress(this.fileEl,
this.ref,{error:e}),this.isAutoUpload()||B.clearFiles(this.fileEl)}finally{this._onDone()}}}onDone(e){this._onDone=()=>{this._onDone=function(){},this.fileEl.removeEventListener(Ni,this._onElUpdated),
e()}}onElUpdated(){this.fileEl.getAttribute(Kn).split(",").indexOf(this.ref)===-1&&(B.untrackFile(this.fileEl,this.file),this.cancel())}toPreflightPayload(){return{last_modified:this.file.lastModified,
name:this.file.name,relative_path:this.file.webkitRelativePath,size:this.file.size,type:this.file.type,ref:this.ref,meta:typeof this.file.meta=="function"?this.file.meta():void 0}}uploader(e){if(this.
meta.uploader){let t=e[this.meta.uploader]||this.view.logError("upload.missing-uploader",`no uploader configured for ${this.meta.uploader}`,{uploader:this.meta.uploader,uploaders:e});return{name:this.
meta.uploader,callback:t}}else return{name:"channel",callback:Gl}}zipPostFlight(e){this.meta=e.entries[this.ref],this.meta||this.view.logError("upload.missing-preflight-response",`no preflight upload \
response returned with ref ${this.ref}`,{ref:this.ref,input:this.fileEl,response:e},{attribution:"internal"})}},Zl=0,B=class es{static genFileRef(t){let i=t._phxRef;return i!==void 0?i:(t._phxRef=(Zl++).
toString(),t._phxRef)}static getEntryDataURL(t,i){let n=this.activeFiles(t).find(s=>this.genFileRef(s)===i);return n?URL.createObjectURL(n):null}static hasUploadsInProgress(t){let i=0;return h.findUploadInputs(
t).forEach(n=>{n.getAttribute(ns)!==n.getAttribute(Cl)&&i++}),i>0}static inputsWithUploadErrors(t){return h.findUploadInputs(t).filter(i=>(i.getAttribute(zr)||"")!=="")}static serializeUploads(t){let i=this.
activeFiles(t),n={};return i.forEach(s=>{let r={path:t.name},o=t.getAttribute(De);n[o]=n[o]||[],r.ref=this.genFileRef(s),r.last_modified=s.lastModified,r.name=s.name||r.ref,r.relative_path=s.webkitRelativePath,
r.type=s.type,r.size=s.size,typeof s.meta=="function"&&(r.meta=s.meta()),n[o].push(r)}),n}static clearFiles(t){t.value=null,t.removeAttribute(De),h.putPrivate(t,"files",[])}static untrackFile(t,i){h.putPrivate(
t,"files",h.private(t,"files").filter(n=>!Object.is(n,i)))}static trackFiles(t,i,n){if(t.getAttribute("multiple")!==null){let s=i.filter(r=>!this.activeFiles(t).find(o=>Object.is(o,r)));h.updatePrivate(
t,"files",[],r=>r.concat(s)),t.value=""}else n&&n.files.length>0&&(t.files=n.files),h.putPrivate(t,"files",i)}static activeFileInputs(t){return h.findUploadInputs(t).filter(i=>i.files&&this.activeFiles(
i).length>0)}static activeFiles(t){return(h.private(t,"files")||[]).filter(i=>Qt.isActive(t,i))}static inputsAwaitingPreflight(t){return h.findUploadInputs(t).filter(i=>this.filesAwaitingPreflight(i).
length>0)}static filesAwaitingPreflight(t){return this.activeFiles(t).filter(i=>!Qt.isPreflighted(t,i)&&!Qt.isPreflightInProgress(i))}static markPreflightInProgress(t){t.forEach(i=>Qt.markPreflightInProgress(
i.file))}constructor(t,i,n){this.autoUpload=h.isAutoUpload(t),this.view=i,this.onComplete=n,this._entries=Array.from(es.filesAwaitingPreflight(t)||[]).map(s=>new Qt(t,s,i,this.autoUpload)),es.markPreflightInProgress(
this._entries),this.numEntriesInProgress=this._entries.length}isAutoUpload(){return this.autoUpload}entries(){return this._entries}cancel(){this._entries.filter(t=>!t.isDone()).forEach(t=>t.cancel())}initAdapterUpload(t,i,n){
this._entries=this._entries.map(r=>(r.isCancelled()?(this.numEntriesInProgress--,this.numEntriesInProgress===0&&this.onComplete()):(r.zipPostFlight(t),r.onDone(()=>{this.numEntriesInProgress--,this.numEntriesInProgress===
0&&this.onComplete()})),r));let s=this._entries.reduce((r,o)=>{if(!o.meta)return r;let{name:a,callback:l}=o.uploader(n.uploaders);return r[a]=r[a]||{callback:l,entries:[]},r[a].entries.push(o),r},{});
for(let r in s){let{callback:o,entries:a}=s[r];o(a,i,t,n)}}},ec={anyOf(e,t){return t.some(i=>e instanceof i)},isFocusable(e,t=!1){return e instanceof HTMLAnchorElement&&e.rel!=="ignore"||e instanceof HTMLAreaElement&&
e.href!==void 0||!("disabled"in e&&e.disabled)&&this.anyOf(e,[HTMLInputElement,HTMLSelectElement,HTMLTextAreaElement,HTMLButtonElement])||e instanceof HTMLIFrameElement||e instanceof HTMLElement&&e.tabIndex>=
0&&e.getAttribute("aria-hidden")!=="true"||!t&&e.getAttribute("tabindex")!==null&&e.getAttribute("aria-hidden")!=="true"},attemptFocus(e,t=!1){if(this.isFocusable(e,t))try{e.focus()}catch{}return!!document.
activeElement&&document.activeElement.isSameNode(e)},focusFirstInteractive(e){let t=e.firstElementChild;for(;t;){if(this.attemptFocus(t,!0)||this.focusFirstInteractive(t))return!0;t=t.nextElementSibling}
return!1},focusFirst(e){let t=e.firstElementChild;for(;t;){if(this.attemptFocus(t)||this.focusFirst(t))return!0;t=t.nextElementSibling}return!1},focusLast(e){let t=e.lastElementChild;for(;t;){if(this.
attemptFocus(t)||this.focusLast(t))return!0;t=t.previousElementSibling}return!1}},Ae=ec,Zr=e=>["HTML","BODY"].indexOf(e.nodeName.toUpperCase())>=0?null:["scroll","auto"].indexOf(getComputedStyle(e).overflowY)>=
0?e:Zr(e.parentElement),Dr=e=>e?e.scrollTop:document.documentElement.scrollTop||document.body.scrollTop,as=e=>e?e.getBoundingClientRect().bottom:window.innerHeight||document.documentElement.clientHeight,
ls=e=>e?e.getBoundingClientRect().top:0,tc=(e,t)=>{let i=e.getBoundingClientRect();return Math.ceil(i.top)>=ls(t)&&Math.floor(i.top)<=as(t)},ic=(e,t)=>{let i=e.getBoundingClientRect();return Math.ceil(
i.bottom)>=ls(t)&&Math.floor(i.bottom)<=as(t)},Fr=(e,t)=>{let i=e.getBoundingClientRect();return Math.ceil(i.top)>=ls(t)&&Math.floor(i.top)<=as(t)},nc={mounted(){this.scrollContainer=Zr(this.el);let e=Dr(
this.scrollContainer),t=!1,i=500,n=null,s=this.throttle(i,(a,l)=>{n=()=>!0,this.liveSocket.js().push(this.el,a,{value:{id:l.id,_overran:!0},callback:()=>{n=null}})}),r=this.throttle(i,(a,l)=>{n=()=>l.
scrollIntoView({block:"start"}),this.liveSocket.js().push(this.el,a,{value:{id:l.id},callback:()=>{n=null,window.requestAnimationFrame(()=>{Fr(l,this.scrollContainer)||l.scrollIntoView({block:"start"})})}})}),
o=this.throttle(i,(a,l)=>{n=()=>l.scrollIntoView({block:"end"}),this.liveSocket.js().push(this.el,a,{value:{id:l.id},callback:()=>{n=null,window.requestAnimationFrame(()=>{Fr(l,this.scrollContainer)||
l.scrollIntoView({block:"end"})})}})});this.throttles=[s,r,o],this.onScroll=a=>{let l=Dr(this.scrollContainer);if(n)return e=l,n();let c=this.findOverrunTarget(),d=this.el.getAttribute(this.liveSocket.
binding("viewport-top")),f=this.el.getAttribute(this.liveSocket.binding("viewport-bottom")),u=this.el.lastElementChild,m=this.el.firstElementChild,p=l<e,b=l>e;p&&d&&!t&&c.top>=0?(t=!0,s(d,m)):b&&t&&c.
top<=0&&(t=!1),d&&p&&m&&tc(m,this.scrollContainer)?r(d,m):f&&b&&u&&ic(u,this.scrollContainer)&&o(f,u),e=l},this.scrollContainer?this.scrollContainer.addEventListener("scroll",this.onScroll):window.addEventListener(
"scroll",this.onScroll)},updated(){this.scrollContainer&&!this.scrollContainer.isConnected&&(this.destroyed(),this.mounted())},destroyed(){this.throttles?.forEach(e=>e.cancel()),this.throttles=null,this.
scrollContainer?this.scrollContainer.removeEventListener("scroll",this.onScroll):window.removeEventListener("scroll",this.onScroll)},throttle(e,t){let i=0,n=null,s=(...r)=>{let o=Date.now(),a=e-(o-i);
a<=0||a>e?(n!==null&&(clearTimeout(n),n=null),i=o,t(...r)):n===null&&(n=setTimeout(()=>{i=Date.now(),n=null,t(...r)},a))};return s.cancel=()=>{n!==null&&(clearTimeout(n),n=null)},s},findOverrunTarget(){
let e,t=this.el.getAttribute(this.liveSocket.binding(Rl));if(t){let i=document.getElementById(t);if(i)e=i.getBoundingClientRect();else throw new Error("did not find element with id "+t)}else e=this.el.
getBoundingClientRect();return e}},sc={activeRefs(){return this.el.getAttribute(Kn)},preflightedRefs(){return this.el.getAttribute(ns)},errorRefs(){return this.el.getAttribute(zr)||""},hasSelectedFiles(){
return(this.el.files?.length||0)>0||B.activeFiles(this.el).length>0||this.activeRefs()!==""||this.errorRefs()!==""},maybeRemoveRequired(){this.hasSelectedFiles()&&this.el.removeAttribute("required")},
mounted(){this.js().ignoreAttributes(this.el,["value"]),this.preflightedWas=this.preflightedRefs(),this.errorRefsWas=this.errorRefs(),this.el.addEventListener("input",()=>this.maybeRemoveRequired()),this.
maybeRemoveRequired()},updated(){let e=this.preflightedRefs(),t=this.errorRefs();this.errorRefsWas!==t&&(this.errorRefsWas=t,t!==""&&this.__view().cancelSubmit(this.el.form,{reason:"entry-errors",inputs:[
this.el]})),this.preflightedWas!==e&&(this.preflightedWas=e,e===""&&this.__view().cancelSubmit(this.el.form,{reason:"entries-removed",inputs:[this.el]})),this.activeRefs()===""&&(this.el.value=""),this.
maybeRemoveRequired(),this.el.dispatchEvent(new CustomEvent(Ni))}},rc={mounted(){this.ref=this.el.getAttribute("data-phx-entry-ref"),this.inputEl=document.getElementById(this.el.getAttribute(De)),this.
url=B.getEntryDataURL(this.inputEl,this.ref),this.el.src=this.url},destroyed(){URL.revokeObjectURL(this.url)}},oc={LiveFileUpload:sc,LiveImgPreview:rc,FocusWrap:{mounted(){this.focusStart=this.el.firstElementChild,
this.focusEnd=this.el.lastElementChild,this.focusStart.addEventListener("focus",e=>{if(!e.relatedTarget||!this.el.contains(e.relatedTarget)){let t=e.target.nextElementSibling;Ae.attemptFocus(t)||Ae.focusFirst(
t)}else Ae.focusLast(this.el)}),this.focusEnd.addEventListener("focus",e=>{if(!e.relatedTarget||!this.el.contains(e.relatedTarget)){let t=e.target.previousElementSibling;Ae.attemptFocus(t)||Ae.focusLast(
t)}else Ae.focusFirst(this.el)}),this.el.contains(document.activeElement)||(this.el.addEventListener("phx:show-end",()=>this.el.focus()),window.getComputedStyle(this.el).display!=="none"&&Ae.focusFirst(
this.el))}},InfiniteScroll:nc},ac=oc,ts=class eo{static onUnlock(t,i){let n=t.closest(`[${I}]`);if(!n)return i();let r=`phx:undo-lock:${n.getAttribute(I)}`,o=a=>{a.target===n&&(n.removeEventListener(r,
o),eo.onUnlock(t,i))};n.addEventListener(r,o)}constructor(t){this.el=t,this.loadingRef=t.hasAttribute(He)?parseInt(t.getAttribute(He),10):null,this.lockRef=t.hasAttribute(I)?parseInt(t.getAttribute(I),
10):null}maybeUndo(t,i,n){if(!this.isWithin(t)){h.updatePrivate(this.el,wr,[],s=>(s.push(t),s));return}this.undoLocks(t,i,n),this.undoLoading(t,i),h.updatePrivate(this.el,wr,[],s=>s.filter(r=>{let o={
detail:{ref:r,event:i},bubbles:!0,cancelable:!1};return this.loadingRef&&this.loadingRef>r&&this.el.dispatchEvent(new CustomEvent(`phx:undo-loading:${r}`,o)),this.lockRef&&this.lockRef>r&&this.el.dispatchEvent(
new CustomEvent(`phx:undo-lock:${r}`,o)),r>t})),this.isFullyResolvedBy(t)&&this.el.removeAttribute(ie)}isWithin(t){return!(this.loadingRef!==null&&this.loadingRef>t&&this.lockRef!==null&&this.lockRef>
t)}undoLocks(t,i,n){if(!this.isLockUndoneBy(t))return;let s=h.private(this.el,I);s&&(n(s),h.deletePrivate(this.el,I)),this.el.removeAttribute(I);let r={detail:{ref:t,event:i},bubbles:!0,cancelable:!1};
this.el.dispatchEvent(new CustomEvent(`phx:undo-lock:${this.lockRef}`,r))}undoLoading(t,i){if(!this.isLoadingUndoneBy(t)){this.canUndoLoading(t)&&this.el.classList.contains("phx-submit-loading")&&this.
el.classList.remove("phx-change-loading");return}if(this.canUndoLoading(t)){this.el.removeAttribute(He);let n=this.el.getAttribute(Tt),s=this.el.getAttribute(Zn);s!==null&&"readOnly"in this.el&&(this.
el.readOnly=s==="true",this.el.removeAttribute(Zn)),n!==null&&"disabled"in this.el&&(this.el.disabled=n==="true",this.el.removeAttribute(Tt));let r=this.el.getAttribute(Bi);r!==null&&(this.el.textContent=
r,this.el.removeAttribute(Bi));let o={detail:{ref:t,event:i},bubbles:!0,cancelable:!1};this.el.dispatchEvent(new CustomEvent(`phx:undo-loading:${this.loadingRef}`,o))}Xr.forEach(n=>{(n!=="phx-submit-l\
oading"||this.canUndoLoading(t))&&h.removeClass(this.el,n)})}isLoadingUndoneBy(t){return this.loadingRef===null?!1:this.loadingRef<=t}isLockUndoneBy(t){return this.lockRef===null?!1:this.lockRef<=t}isFullyResolvedBy(t){
return(this.loadingRef===null||this.loadingRef<=t)&&(this.lockRef===null||this.lockRef<=t)}canUndoLoading(t){return this.lockRef===null||this.lockRef<=t}},lc=class{constructor(e,t,i){let n=new Set,s=new Set(
[...t.children].map(o=>o.id)),r=[];Array.from(e.children).forEach(o=>{if(o.id&&(n.add(o.id),s.has(o.id))){let a=o.previousElementSibling&&o.previousElementSibling.id;r.push({elementId:o.id,previousElementId:a})}}),
this.containerId=t.id,this.updateType=i,this.elementsToModify=r,this.elementIdsToAdd=[...s].filter(o=>!n.has(o))}perform(){let e=h.byId(this.containerId);e&&(this.elementsToModify.forEach(t=>{t.previousElementId?
xt(document.getElementById(t.previousElementId),i=>{xt(document.getElementById(t.elementId),n=>{n.previousElementSibling&&n.previousElementSibling.id==i.id||i.insertAdjacentElement("afterend",n)})}):xt(
document.getElementById(t.elementId),i=>{i.previousElementSibling==null||e.insertAdjacentElement("afterbegin",i)})}),this.updateType=="prepend"&&this.elementIdsToAdd.reverse().forEach(t=>{xt(document.
getElementById(t),i=>e.insertAdjacentElement("afterbegin",i))}))}},Nr=11;function cc(e,t){var i=Reflect.get(Object.getPrototypeOf(t),"attributes",t),n,s,r,o,a;if(!(t.nodeType===Nr||e.nodeType===Nr)){for(var l=i.
length-1;l>=0;l--)n=i[l],s=n.name,r=n.namespaceURI,o=n.value,r?(s=n.localName||s,a=e.getAttributeNS(r,s),a!==o&&(n.prefix==="xmlns"&&(s=n.name),e.setAttributeNS(r,s,o))):(a=e.getAttribute(s),a!==o&&e.
setAttribute(s,o));for(var c=Reflect.get(Object.getPrototypeOf(e),"attributes",e),d=c.length-1;d>=0;d--)n=c[d],s=n.name,r=n.namespaceURI,r?(s=n.localName||s,t.hasAttributeNS(r,s)||e.removeAttributeNS(
r,s)):t.hasAttribute(s)||e.removeAttribute(s)}}var Di,dc="http://www.w3.org/1999/xhtml",z=typeof document>"u"?void 0:document,hc=!!z&&"content"in z.createElement("template"),uc=!!z&&z.createRange&&"cr\
eateContextualFragment"in z.createRange();function fc(e){var t=z.createElement("template");return t.innerHTML=e,t.content.childNodes[0]}function pc(e){Di||(Di=z.createRange(),Di.selectNode(z.body));var t=Di.
createContextualFragment(e);return t.childNodes[0]}function mc(e){var t=z.createElement("body");return t.innerHTML=e,t.childNodes[0]}function gc(e){return e=e.trim(),hc?fc(e):uc?pc(e):mc(e)}function Fi(e,t){
var i=e.nodeName,n=t.nodeName,s,r;return i===n?!0:(s=i.charCodeAt(0),r=n.charCodeAt(0),s<=90&&r>=97?i===n.toUpperCase():r<=90&&s>=97?n===i.toUpperCase():!1)}function vc(e,t){return!t||t===dc?z.createElement(
e):z.createElementNS(t,e)}function bc(e,t){for(var i=e.firstChild;i;){var n=i.nextSibling;t.appendChild(i),i=n}return t}function Wn(e,t,i){e[i]!==t[i]&&(e[i]=t[i],e[i]?e.setAttribute(i,""):e.removeAttribute(
i))}var jr={OPTION:function(e,t){var i=e.parentNode;if(i){var n=i.nodeName.toUpperCase();n==="OPTGROUP"&&(i=i.parentNode,n=i&&i.nodeName.toUpperCase()),n==="SELECT"&&!i.hasAttribute("multiple")&&(e.hasAttribute(
"selected")&&!t.selected&&(e.setAttribute("selected","selected"),e.removeAttribute("selected")),i.selectedIndex=-1)}Wn(e,t,"selected")},INPUT:function(e,t){Wn(e,t,"checked"),Wn(e,t,"disabled"),e.value!==
t.value&&(e.value=t.value),t.hasAttribute("value")||e.removeAttribute("value")},TEXTAREA:function(e,t){var i=t.value;e.value!==i&&(e.value=i);var n=e.firstChild;if(n){var s=n.nodeValue;if(s==i||!i&&s==
e.placeholder)return;n.nodeValue=i}},SELECT:function(e,t){if(!t.hasAttribute("multiple")){for(var i=-1,n=0,s=e.firstChild,r,o;s;)if(o=s.nodeName&&s.nodeName.toUpperCase(),o==="OPTGROUP")r=s,s=r.firstChild,
s||(s=r.nextSibling,r=null);else{if(o==="OPTION"){if(s.hasAttribute("selected")){i=n;break}n++}s=s.nextSibling,!s&&r&&(s=r.nextSibling,r=null)}e.selectedIndex=i}}},Zt=1,Ur=11,$r=3,Br=8;function Ve(){}
function wc(e){if(e)return e.getAttribute&&e.getAttribute("id")||e.id}function yc(e){return function(i,n,s){if(s||(s={}),typeof n=="string")if(i.nodeName==="#document"||i.nodeName==="HTML"){var r=n;n=
z.createElement("html"),n.innerHTML=r}else if(i.nodeName==="BODY"){var o=n;n=z.createElement("html"),n.innerHTML=o;var a=n.querySelector("body");a&&(n=a)}else n=gc(n);else n.nodeType===Ur&&(n=n.firstElementChild);
var l=s.getNodeKey||wc,c=s.onBeforeNodeAdded||Ve,d=s.onNodeAdded||Ve,f=s.onBeforeElUpdated||Ve,u=s.onElUpdated||Ve,m=s.onBeforeNodeDiscarded||Ve,p=s.onNodeDiscarded||Ve,b=s.onBeforeElChildrenUpdated||
Ve,v=s.skipFromChildren||Ve,E=s.addChild||function(S,A){return S.appendChild(A)},T=s.childrenOnly===!0,j=s.keyedRoot===!0,U=Object.create(null),x=[];function L(S){x.push(S)}function $(S,A){if(S.nodeType===
Zt)for(var D=S.firstChild;D;){var _=void 0;A&&(_=l(D))?L(_):(p(D),D.firstChild&&$(D,A)),D=D.nextSibling}}function Q(S,A,D){m(S)!==!1&&(A&&A.removeChild(S),p(S),$(S,D))}function g(S){if(S.nodeType===Zt||
S.nodeType===Ur)for(var A=S.firstChild;A;){var D=l(A);D&&(U[D]=A),g(A),A=A.nextSibling}}g(i);function k(S){d(S);for(var A=S.firstChild;A;){var D=A.nextSibling,_=l(A);if(_){var M=U[_];M&&Fi(A,M)?(A.parentNode.
replaceChild(M,A),ee(M,A)):k(A)}else k(A);A=D}}function Z(S,A,D){for(;A;){var _=A.nextSibling;(D=l(A))?L(D):Q(A,S,!0),A=_}}function ee(S,A,D){var _=l(A);if(_&&delete U[_],!D){var M=f(S,A);if(M===!1||(M instanceof
Element&&(S=M,g(S)),e(S,A),u(S),b(S,A)===!1))return}S.nodeName!=="TEXTAREA"?W(S,A):jr.TEXTAREA(S,A)}function W(S,A){var D=v(S,A),_=A.firstChild,M=S.firstChild,yt,Oe,Et,Pi,$e;e:for(;_;){for(Pi=_.nextSibling,
yt=l(_);!D&&M;){if(Et=M.nextSibling,_.isSameNode&&_.isSameNode(M)){_=Pi,M=Et;continue e}Oe=l(M);var Li=M.nodeType,Be=void 0;if(Li===_.nodeType&&(Li===Zt?(yt?yt!==Oe&&(($e=U[yt])?Et===$e?Be=!1:(S.insertBefore(
$e,M),Oe?L(Oe):Q(M,S,!0),M=$e,Oe=l(M)):Be=!1):Oe&&(Be=!1),Be=Be!==!1&&Fi(M,_),Be&&ee(M,_)):(Li===$r||Li==Br)&&(Be=!0,M.nodeValue!==_.nodeValue&&(M.nodeValue=_.nodeValue))),Be){_=Pi,M=Et;continue e}Oe?
L(Oe):Q(M,S,!0),M=Et}if(yt&&($e=U[yt])&&Fi($e,_))D||E(S,$e),ee($e,_);else{var Dn=c(_);Dn!==!1&&(Dn&&(_=Dn),_.actualize&&(_=_.actualize(S.ownerDocument||z)),E(S,_),k(_))}_=Pi,M=Et}Z(S,M,Oe);var fr=jr[S.
nodeName];fr&&fr(S,A)}function bt(){for(var S=0,A=x.length;S<A;S++){var D=U[x[S]];D&&Q(D,D.parentNode,!1)}}if(j&&!T){var wt=l(i),hr=l(n);if((wt||hr)&&wt!==hr)return n.actualize&&(n=n.actualize(i.ownerDocument||
z)),p(i),i.parentNode&&i.parentNode.replaceChild(n,i),k(n),$(i,!1),bt(),n}var K=i,_i=K.nodeType,ur=n.nodeType;if(!T){if(_i===Zt)ur===Zt?Fi(i,n)||(p(i),K=bc(i,vc(n.nodeName,n.namespaceURI))):K=n;else if(_i===
$r||_i===Br){if(ur===_i)return K.nodeValue!==n.nodeValue&&(K.nodeValue=n.nodeValue),K;K=n}}if(K===n)p(i);else{if(n.isSameNode&&n.isSameNode(K))return;ee(K,n,T),bt()}return!T&&K!==i&&i.parentNode&&(K.actualize&&
(K=K.actualize(i.ownerDocument||z)),i.parentNode.replaceChild(K,i)),K}}var Ec=yc(cc),is=Ec,Ct=class{constructor(e,t,i,n,s,r={}){this.view=e,this.liveSocket=e.liveSocket,this.container=t,this.rootID=e.
root.id,this.html=i,this.streams=n,this.streamInserts={},this.streamComponentRestore={},this.targetCID=s,this.pendingRemoves=[],this.phxRemove=this.liveSocket.binding("remove"),this.targetContainer=s?
h.getComponent(this.view.id,s):t,this.beforeUpdatedCallbacks=[],this.afterAddedCallbacks=[],this.afterUpdatedCallbacks=[],this.afterPhxChildAddedCallbacks=[],this.afterDiscardedCallbacks=[],this.afterTransitionsDiscardedCallbacks=
[],this.withChildren=r.withChildren||r.undoRef!==void 0||!1,this.undoRef=r.undoRef??null}beforeUpdated(e){this.beforeUpdatedCallbacks.push(e)}afterAdded(e){this.afterAddedCallbacks.push(e)}afterUpdated(e){
this.afterUpdatedCallbacks.push(e)}afterPhxChildAdded(e){this.afterPhxChildAddedCallbacks.push(e)}afterDiscarded(e){this.afterDiscardedCallbacks.push(e)}afterTransitionsDiscarded(e){this.afterTransitionsDiscardedCallbacks.
push(e)}markPrunableContentForRemoval(){let e=this.liveSocket.binding(qi);h.all(this.container,`[${e}=append] > *, [${e}=prepend] > *`,t=>{t.setAttribute(yr,"")})}perform(e){let{view:t,liveSocket:i,html:n,
container:s}=this,r=(x,L,$,Q)=>t.logError(x,L,$,Q),o=this.targetContainer;if(this.targetCID){let x=this.componentPatchTarget(o);if(!x)return;o=x}let a=i.getActiveElement(),{selectionStart:l,selectionEnd:c}=a&&
h.hasSelectionRange(a)?a:{},d=i.binding(qi),f=i.binding(Gn),u=i.binding(Yn),m=i.binding(_l),p=i.binding(Ml),b=[],v=[],E=[],T=[],j=null,U=(x,L,$=this.withChildren)=>{let Q={childrenOnly:x.getAttribute(
pe)===null&&!$,keyedRoot:x.getAttribute(pe)!=null,getNodeKey:g=>!(g instanceof Element)||h.isPhxDestroyed(g)?null:e?g.getAttribute("id"):h.private(g,"clientsideIdAttribute")?g.getAttribute(zn):g.getAttribute(
"id")||g.getAttribute(zn),skipFromChildren:g=>g.getAttribute(d)===ji,addChild:(g,k)=>{let{ref:Z,streamAt:ee}=this.getStreamInsert(k);if(Z===void 0)return g.appendChild(k);if(this.setStreamRef(k,Z),ee===
0)g.insertAdjacentElement("afterbegin",k);else if(ee===-1){let W=g.lastElementChild;if(W&&!W.hasAttribute(Kt)){let bt=g.querySelector(`:scope > :not([${Kt}])`);g.insertBefore(k,bt)}else g.appendChild(
k)}else if(ee>0){let W=g.children[ee]??null;g.insertBefore(k,W)}},onBeforeNodeAdded:g=>{if(!(g instanceof Element))return g;if(this.getStreamInsert(g)?.updateOnly&&!this.streamComponentRestore[g.id])return!1;
h.maintainPrivateHooks(g,g,f,u);let k=g;return this.streamComponentRestore[g.id]&&(k=this.streamComponentRestore[g.id],delete this.streamComponentRestore[g.id],U(k,g,!0)),k},onNodeAdded:g=>{if(!(g instanceof
Element)){b.push(g);return}this.maybeReOrderStream(g,!0),h.isPortalTemplate(g)&&T.push(()=>this.teleport(g,U)),g instanceof HTMLImageElement&&g.srcset?g.srcset=g.srcset:g instanceof HTMLVideoElement&&
g.autoplay&&g.play(),h.isNowTriggerFormExternal(g,m)&&(j=g),(h.isPhxChild(g)&&t.ownsElement(g)||h.isPhxSticky(g)&&t.ownsElement(g.parentNode))&&this.trackAfterPhxChildAdded(g),g.nodeName==="SCRIPT"&&g.
hasAttribute(Ui)&&(g=this.handleRuntimeHook(g,L)),b.push(g)},onNodeDiscarded:g=>this.onNodeDiscarded(g),onBeforeNodeDiscarded:g=>{if(!(g instanceof Element)||g.getAttribute(yr)!==null)return!0;if(g.parentElement!==
null&&g.id&&h.isPhxUpdate(g.parentElement,d,[ji,"append","prepend"])||g.getAttribute(at)||this.maybePendingRemove(g)||this.skipCIDSibling(g))return!1;if(h.isPortalTemplate(g)){let k=document.getElementById(
g.content.firstElementChild?.id||"");k&&(k.remove(),Q.onNodeDiscarded(k),this.view.dropPortalElementId(k.id))}return!0},onElUpdated:g=>{h.isNowTriggerFormExternal(g,m)&&(j=g),v.push(g),this.maybeReOrderStream(
g,!1)},onBeforeElUpdated:(g,k)=>{if(i.holds(g,k,this.undoRef!==null))return!1;h.syncPendingAttrs(g,k),h.maintainPrivateHooks(g,k,f,u),h.cleanChildNodes(k,d,r);let Z=a&&g.isSameNode(a)&&h.isEditableInput(
g),ee=Z&&this.isChangedSelect(g,k);if(this.skipCIDSibling(k))return this.maybeCloneLockedElement(g,Z),this.copyNestedPrivateLock(g,k),this.maybeReOrderStream(g),!1;if(h.isPhxSticky(g))return[xe,ot,Ie].
map(W=>[W,g.getAttribute(W),k.getAttribute(W)]).forEach(([W,bt,wt])=>{wt&&bt!==wt&&g.setAttribute(W,wt)}),!1;if(h.isIgnored(g,d)||g.form&&g.form.isSameNode(j))return this.trackBeforeUpdated(g,k),h.mergeAttrs(
g,k,{isIgnored:h.isIgnored(g,d)}),v.push(g),h.applyStickyOperations(g),!1;if(g.type==="number"&&g.validity&&g.validity.badInput||!h.isPhxChild(k)&&this.copyNestedPrivateLock(g,k))return!1;if(g=this.maybeCloneLockedElement(
g,Z),h.isPhxChild(k)){let W=g.getAttribute(xe);return h.mergeAttrs(g,k,{exclude:[ot]}),W!==""&&g.setAttribute(xe,W),g.setAttribute(Ie,this.rootID),h.applyStickyOperations(g),!1}return h.copyPrivates(k,
g),h.isPortalTemplate(k)?(T.push(()=>this.teleport(k,U)),g.content.replaceChildren(k.content.cloneNode(!0)),!1):Z&&g.type!=="hidden"&&!ee&&!k.hasAttribute(p)?(this.trackBeforeUpdated(g,k),h.mergeFocusedInput(
g,k),h.syncAttrsToProps(g),v.push(g),h.applyStickyOperations(g),!1):(ee&&g.blur(),h.isPhxUpdate(k,d,["append","prepend"])&&E.push(new lc(g,k,k.getAttribute(d))),h.syncAttrsToProps(k),h.applyStickyOperations(
k),this.trackBeforeUpdated(g,k),g)}};is(x,L,Q)};if(this.trackBeforeUpdated(s,s),i.time("morphdom",()=>{this.streams.forEach(([L,$,Q,g])=>{$.forEach(([k,Z,ee,W])=>{this.streamInserts[k]={ref:L,streamAt:Z,
limit:ee,reset:g,updateOnly:W}}),g!==void 0&&h.all(document,`[${Kt}="${L}"]`,k=>{this.removeStreamChildElement(k)}),Q.forEach(k=>{let Z=document.getElementById(k);Z&&this.removeStreamChildElement(Z)})}),
e&&h.all(this.container,`[${d}=${ji}]`).filter(L=>this.view.ownsElement(L)).forEach(L=>{Array.from(L.children).forEach($=>{this.removeStreamChildElement($,!0)})}),U(o,n);let x=0;for(;T.length>0&&x<5;){
let L=T.slice();T=[],L.forEach($=>$()),x++}this.view.portalElementIds.forEach(L=>{let $=document.getElementById(L);if($){let Q=$.getAttribute(Xe);Q&&(document.getElementById(Q)||($.remove(),this.onNodeDiscarded(
$),this.view.dropPortalElementId(L)))}})}),i.isDebugEnabled()&&(Jl(r),Xl(this.streamInserts,r),Array.from(document.querySelectorAll("input[name=id]")).forEach(x=>{x instanceof HTMLInputElement&&x.form&&
r("dom.form-input-name-id",`Detected an input with name="id" inside a form! This will cause problems when patching the DOM.
`,{el:x},{attribution:"app"})})),E.length>0&&i.time("post-morph append/prepend restoration",()=>{E.forEach(x=>x.perform())}),i.silenceEvents(()=>h.restoreFocus(a,l,c)),h.dispatchEvent(document,"phx:up\
date"),b.forEach(x=>this.trackAfterAdded(x)),v.forEach(x=>this.trackAfterUpdated(x)),this.transitionPendingRemoves(),j){i.unload();let x=h.private(j,"submitter");if(x&&x.name&&o.contains(x)){let L=document.
createElement("input");L.type="hidden";let $=x.getAttribute("form");$&&L.setAttribute("form",$),L.name=x.name,L.value=x.value,x.parentElement.insertBefore(L,x)}Object.getPrototypeOf(j).submit.call(j)}
return!0}trackBeforeUpdated(e,t){this.beforeUpdatedCallbacks.forEach(i=>i(e,t))}trackAfterAdded(e){this.afterAddedCallbacks.forEach(t=>t(e))}trackAfterUpdated(e){this.afterUpdatedCallbacks.forEach(t=>t(
e))}trackAfterPhxChildAdded(e){this.afterPhxChildAddedCallbacks.forEach(t=>t(e))}trackAfterDiscarded(e){this.afterDiscardedCallbacks.forEach(t=>t(e))}trackAfterTransitionsDiscarded(e){this.afterTransitionsDiscardedCallbacks.
forEach(t=>t(e))}onNodeDiscarded(e){(h.isPhxChild(e)||h.isPhxSticky(e))&&this.liveSocket.destroyViewByEl(e),this.trackAfterDiscarded(e)}maybePendingRemove(e){return e.getAttribute&&e.getAttribute(this.
phxRemove)!==null?(this.pendingRemoves.push(e),!0):!1}removeStreamChildElement(e,t=!1){!t&&!this.view.ownsElement(e)||(this.streamInserts[e.id]?(this.streamComponentRestore[e.id]=e,e.remove()):this.maybePendingRemove(
e)||(e.remove(),this.onNodeDiscarded(e)))}getStreamInsert(e){return(e.id?this.streamInserts[e.id]:{})||{}}setStreamRef(e,t){h.putSticky(e,Kt,i=>i.setAttribute(Kt,t))}maybeReOrderStream(e,t=!1){let{ref:i,
streamAt:n,reset:s}=this.getStreamInsert(e);if(n!==void 0&&(this.setStreamRef(e,i),!(!s&&!t)&&e.parentElement)){if(n===0)this.moveOrInsertBefore(e.parentElement,e,e.parentElement.firstElementChild);else if(n>
0){let r=Array.from(e.parentElement.children),o=r.indexOf(e);if(n>=r.length-1)this.moveOrInsertBefore(e.parentElement,e,null);else{let a=r[n];o>n?this.moveOrInsertBefore(e.parentElement,e,a):this.moveOrInsertBefore(
e.parentElement,e,a.nextElementSibling)}}this.maybeLimitStream(e)}}moveOrInsertBefore(e,t,i){if(typeof e.moveBefore=="function")try{e.moveBefore(t,i);return}catch{}e.insertBefore(t,i)}maybeLimitStream(e){
let{limit:t}=this.getStreamInsert(e);if(t!==null){let i=Array.from(e.parentElement.children);t<0&&i.length>t*-1?i.slice(0,i.length+t).forEach(n=>this.removeStreamChildElement(n)):t>=0&&i.length>t&&i.slice(
t).forEach(n=>this.removeStreamChildElement(n))}}transitionPendingRemoves(){let{pendingRemoves:e,liveSocket:t}=this;e.length>0&&t.transitionRemoves(e,this.view,()=>{e.forEach(i=>{let n=h.firstPhxChild(
i);n&&t.destroyViewByEl(n),i.remove()}),this.trackAfterTransitionsDiscarded(e)})}isChangedSelect(e,t){return!(e instanceof HTMLSelectElement)||e.multiple?!1:e.options.length!==t.options.length?!0:(t.value=
e.value,!e.isEqualNode(t)&&!this.liveSocket.isSameSelect(e,t))}skipCIDSibling(e){return e.nodeType===Node.ELEMENT_NODE&&e.hasAttribute(Gr)}componentPatchTarget(e,t=null){let i=null;for(let r=e.parentElement?.
closest(`[${I}]`);r&&r!==t&&!(t===null&&!this.view.ownsElement(r));r=r.parentElement?.closest(`[${I}]`))i=r;if(!i)return e;let n=this.maybeCloneLockedElement(i,!1),s=h.findComponent(this.view.id,this.
targetCID,n);return s?this.componentPatchTarget(s,n):null}maybeCloneLockedElement(e,t){if(!e.hasAttribute(ie))return e;let i=new ts(e);if(!e.hasAttribute(I)||this.undoRef!==null&&i.isLockUndoneBy(this.
undoRef))return e;h.applyStickyOperations(e);let n=e.hasAttribute(I)?h.private(e,I)||e.cloneNode(!0):null;return n?(h.putPrivate(e,I,n),t?e:n):e}copyNestedPrivateLock(e,t){return this.undoRef===null||
!h.private(t,I)?!1:(h.putPrivate(e,I,h.private(t,I)),e.hasAttribute(I)||(e.setAttribute(I,t.getAttribute(I)),e.setAttribute(ie,t.getAttribute(ie)),t.hasAttribute(He)&&e.setAttribute(He,t.getAttribute(
He))),!0)}teleport(e,t){let i=e.getAttribute(rs),n=document.querySelector(i);if(!n)throw new Error("portal target with selector "+i+" not found");let s=e.content.firstElementChild;if(this.skipCIDSibling(
s))return;if(!s?.id)throw new Error("phx-portal template must have a single root element with ID!");let r=document.getElementById(s.id),o;r?(n.contains(r)||n.appendChild(r),o=r):(o=document.createElementNS(
s.namespaceURI,s.localName),n.appendChild(o)),s.setAttribute(at,this.view.id),s.setAttribute(Xe,e.id),t(o,s.cloneNode(!0),!0),s.removeAttribute(at),s.removeAttribute(Xe),this.view.pushPortalElementId(
s.id)}handleRuntimeHook(e,t){let i=e.getAttribute(Ui),n=e.hasAttribute("nonce")?e.getAttribute("nonce"):null;if(e.hasAttribute("nonce")){let r=document.createElement("template");r.innerHTML=t,n=r.content.
querySelector(`script[${Ui}="${CSS.escape(i)}"]`)?.getAttribute("nonce")??null}let s=document.createElement("script");return s.textContent=e.textContent,h.mergeAttrs(s,e,{isIgnored:!1}),n&&(s.nonce=n),
e.replaceWith(s),s}},kc=new Set(["area","base","br","col","command","embed","hr","img","input","keygen","link","meta","param","source","track","wbr"]),Sc=new Set(["'",'"']),Ac=/[&"<>]/g,Tc={"&":"&amp;",
'"':"&quot;","<":"&lt;",">":"&gt;"},xc=e=>typeof e=="string"?e.replace(Ac,t=>Tc[t]):String(e),to=(e,t,i)=>{let n,s,r,o,a,l,c,d,f,u=e.match(/^(\s*(?:<!--.*?-->\s*)*)<([^\s\/>]+)/);if(u===null)throw new Error(
`malformed html ${e}`);for(n=u[0].length,r=u[1],a=u[2],l=n,n;n<e.length&&e.charAt(n)!==">";n++)if(e.charAt(n)==="="){let b=e.slice(n-3,n)===" id";n++;let v=e.charAt(n);if(Sc.has(v)){let E=n;for(n++,n;n<
e.length&&e.charAt(n)!==v;n++);if(b){c=e.slice(E+1,n),d=v;break}}}let m=e.length-1;for(s=!1;m>=r.length+a.length;){let b=e.charAt(m);if(s)b==="-"&&e.slice(m-3,m)==="<!-"?(s=!1,m-=4):m-=1;else if(b==="\
>"&&e.slice(m-2,m)==="--")s=!0,m-=3;else{if(b===">")break;m-=1}}o=e.slice(m+1,e.length);let p=Object.keys(t).map(b=>t[b]===!0?b:`${b}="${xc(t[b])}"`).join(" ");if(i){let b=c?` id=${d}${c}${d}`:"";kc.has(
a)?f=`<${a}${b}${p===""?"":" "}${p}/>`:f=`<${a}${b}${p===""?"":" "}${p}></${a}>`}else{let b=e.slice(l,m+1);f=`<${a}${p===""?"":" "}${p}${b}`}return[f,r,o]},Vi=class{constructor(e,t){this.html="",this.
pending=[]}get length(){let e=this.html.length;for(let t=0;t<this.pending.length;t++)e+=this.pending[t].length;return e}write(e){this.html+=e}toString(){return this.html}beginRoot(){this.pending.push(
this.html),this.html=""}endRoot(e,t){let[i,n,s]=to(this.html,e,t);this.html=this.pending.pop()+n+i+s}enter(e,t,i){}exit(){}beginKeyedEntry(e){}endKeyedEntry(){}},Jn=Symbol("all changed"),Cc=class extends Vi{constructor(e,t){
super(e,t),this.frames=[],this.cursors=[],this.diff=this.cursorFor(e,t)}static preMerge(e){return os(e)}cursorFor(e,t){if(e)return t===null?e:e[J]&&e[J][t]}onEnter(e){}onExit(e){}currentDiff(){return this.
cursors.length>0?this.cursors[this.cursors.length-1]:this.diff}enter(e,t,i){let n=this.diffFor(this.currentDiff(),t),s={node:e,index:t,statics:i,changed:n!==void 0};this.cursors.push(n),this.frames.push(
s),this.onEnter(s)}exit(){this.cursors.pop(),this.onExit(this.frames.pop())}beginKeyedEntry(e){this.cursors.push(this.keyedEntry(this.currentDiff(),e))}endKeyedEntry(){this.cursors.pop()}keyedEntry(e,t){
let i=this.diffFor(e,F);if(i===Jn||i===void 0)return i;let n=i[t];return Array.isArray(n)?n[1]:typeof n=="number"?void 0:n}diffFor(e,t){if(e!=null)return e===Jn||e[oe]!==void 0?Jn:e[t]}},qr=class{static extract(e){
let{[Or]:t,[Lr]:i,[Mr]:n}=e;return delete e[Or],delete e[Lr],delete e[Mr],{diff:e,title:n,reply:t||null,events:i||[]}}constructor(e,t,i=()=>Vi){this.viewId=e,this.rendered={},this.magicId=0,this.bufferClass=
i,this.initialMerge=!0,this.mergeDiff(t),this.initialMerge=!1}parentViewId(){return this.viewId}toString(e){let{buffer:t,streams:i}=this.recursiveToString(this.rendered,this.rendered[J],e,!0,{},null);
return{buffer:t,streams:i}}recursiveToString(e,t=e[J],i,n,s,r){i=i?new Set(i):null;let o=this.bufferClass(),[a,l]=this.bufferPreMerge,c=new o(a===o?l:void 0,r),d={buffer:c,components:t,onlyCids:i,streams:new Set};
return this.toOutputBuffer(e,null,d,n,s),{buffer:c.toString(),streams:d.streams}}componentCIDs(e){return Object.keys(e[J]||{}).map(t=>parseInt(t))}isComponentOnlyDiff(e){return e[J]?Object.keys(e).length===
1:!1}getComponent(e,t){return e[J][t]}resetRender(e){this.rendered[J][e]&&(this.rendered[J][e].reset=!0)}mergeDiff(e){let t=this.bufferClass();this.bufferPreMerge=[t,!this.initialMerge&&t.preMerge?t.preMerge(
e):void 0];let i=e[J],n={};if(delete e[J],this.rendered=this.mutableMerge(this.rendered,e),this.rendered[J]=this.rendered[J]||{},i){let s=this.rendered[J];for(let r in i)i[r]=this.cachedFindComponent(
r,i[r],s,i,n);for(let r in i)s[r]=i[r];e[J]=i}}cachedFindComponent(e,t,i,n,s){if(s[e])return s[e];{let r,o,a=t[oe];if(We(a)){let l;a>0?l=this.cachedFindComponent(a,n[a],i,n,s):l=i[-a],o=l[oe],r=this.cloneMerge(
l,t,!0),r[oe]=o}else r=t[oe]!==void 0||i[e]===void 0?t:this.cloneMerge(i[e],t,!1);return s[e]=r,r}}mutableMerge(e,t){return t[oe]!==void 0?t:(this.doMutableMerge(e,t),e)}doMutableMerge(e,t){if(t[F])this.
mergeKeyed(e,t);else for(let i in t){let n=t[i],s=e[i];it(n)&&n[oe]===void 0&&it(s)?this.doMutableMerge(s,n):e[i]=n}e[qn]&&(e.newRender=!0)}clone(e){return os(e)}mergeKeyed(e,t){let i=t[F][Pr]&&this.clone(
e);if(Object.entries(t[F]).forEach(([n,s])=>{if(!(n===Se||n===Pr))if(Array.isArray(s)){let[r,o]=s;e[F][n]=i[F][r],this.doMutableMerge(e[F][n],o)}else if(typeof s=="number"){let r=s;e[F][n]=i[F][r]}else
typeof s=="object"&&(e[F][n]||(e[F][n]={}),this.doMutableMerge(e[F][n],s))}),t[F][Se]<e[F][Se])for(let n=t[F][Se];n<e[F][Se];n++)delete e[F][n];e[F][Se]=t[F][Se],t[At]&&(e[At]=t[At]),t[qe]&&(e[qe]=t[qe])}cloneMerge(e,t,i){
let n;if(t[F])n=this.clone(e),this.mergeKeyed(n,t),i&&this.pruneInternalIds(n);else{n={...e,...t};for(let s in n){let r=t[s],o=e[s];it(r)&&r[oe]===void 0&&it(o)?n[s]=this.cloneMerge(o,r,i):r===void 0&&
it(o)&&(n[s]=this.cloneMerge(o,{},i))}}return i?this.deleteInternalIds(n):e[qn]&&(n.newRender=!0),n}pruneInternalIds(e){for(let t in e)it(e[t])&&this.pruneInternalIds(e[t]);this.deleteInternalIds(e)}deleteInternalIds(e){
delete e.magicId,delete e.newRender}componentToString(e){let{buffer:t,streams:i}=this.recursiveCIDToString(this.rendered[J],e,null),[n,s,r]=to(t,{});return{buffer:n,streams:i}}pruneCIDs(e){e.forEach(t=>delete this.
rendered[J][t])}get(){return this.rendered}isNewFingerprint(e={}){return!!e[oe]}templateStatic(e,t){return typeof e=="number"?t[e]:e}nextMagicID(){return this.magicId++,`m${this.magicId}-${this.parentViewId()}`}toOutputBuffer(e,t,i,n,s={}){
if(e[F])return this.comprehensionToBuffer(e,t,i,n);e[qe]&&(t=e[qe],delete e[qe]);let{[oe]:r}=e;r=this.templateStatic(r,t),e[oe]=r;let o=e[qn];if(o&&i.buffer.beginRoot(),n&&o&&!e.magicId&&(e.newRender=
!0,e.magicId=this.nextMagicID()),this.dynamicsToBuffer(e,r,t,i,n),o){let a=!1,l;n||e.magicId?(a=n&&!e.newRender,l={[zn]:e.magicId,...s}):l=s,a&&(l[Gr]=!0),i.buffer.endRoot(l,a),e.newRender=!1}}dynamicsToBuffer(e,t,i,n,s){
let r=n.buffer;for(let o=0;o<t.length-1;o++)r.write(t[o]),r.enter(e,o,t),this.dynamicToBuffer(e[o],i,n,s),r.exit();r.write(t[t.length-1])}comprehensionToBuffer(e,t,i,n){let s=t||e[qe],r=this.templateStatic(
e[oe],t);e[oe]=r,delete e[qe];for(let o=0;o<e[F][Se];o++)i.buffer.beginKeyedEntry(o),this.dynamicsToBuffer(e[F][o],r,s,i,n),i.buffer.endKeyedEntry();if(e[At]){let o=e[At],[a,l,c,d]=o;(e[F][Se]>0||c.length>
0||d)&&(delete e[At],e[F]={[Se]:0},i.streams.add(o))}}dynamicToBuffer(e,t,i,n){if(typeof e=="number"){let{buffer:s,streams:r}=this.recursiveCIDToString(i.components,e,i.onlyCids);i.buffer.write(s);for(let o of r)
i.streams.add(o)}else it(e)?this.toOutputBuffer(e,t,i,n,{}):i.buffer.write(e)}recursiveCIDToString(e,t,i){if(e[t]){let n=e[t],s={[pe]:t,[Rt]:this.viewId},r=i&&!i.has(t);n.newRender=!r,n.magicId=`c${t}\
-${this.parentViewId()}`;let o=!n.reset,{buffer:a,streams:l}=this.recursiveToString(n,e,i,o,s,t);return delete n.reset,{buffer:a,streams:l}}else throw Te("render.missing-component",`no component for C\
ID ${t}`,{cid:t,components:e},{viewId:this.viewId,attribution:"internal"}),new Error("Cannot continue render due to missing component: "+t)}},ei=[],Vr=200,Rc={exec(e,t,i,n,s,r){let[o,a]=r||[null,{callback:r&&
r.callback}];(Array.isArray(i)?i:typeof i=="string"&&i.startsWith("[")?n.liveSocket.parseJson(i):[[o,a]]).forEach(([c,d])=>{c===o&&(d={...a,...d},d.callback=d.callback||a.callback),this.filterToEls(n.
liveSocket,s,d).forEach(f=>{this[`exec_${c}`](e,t,i,n,s,f,d)})})},isVisible(e){return!!(e.offsetWidth||e.offsetHeight||e.getClientRects().length>0)},isInViewport(e){let t=e.getBoundingClientRect(),i=window.
innerHeight||document.documentElement.clientHeight,n=window.innerWidth||document.documentElement.clientWidth;return t.right>0&&t.bottom>0&&t.left<n&&t.top<i},exec_exec(e,t,i,n,s,r,{attr:o,to:a}){let l=r.
getAttribute(o);if(!l)throw new Error(`expected ${o} to contain JS command on "${a}"`);n.liveSocket.execJS(r,l,t)},exec_dispatch(e,t,i,n,s,r,{event:o,detail:a,bubbles:l,blocking:c}){if(a=a||{},a.dispatcher=
s,c){let d=new Promise((f,u)=>{a.done=f});n.liveSocket.asyncTransition(d)}h.dispatchEvent(r,o,{detail:a,bubbles:l})},exec_push(e,t,i,n,s,r,o){let{event:a,data:l,target:c,page_loading:d,loading:f,value:u,
dispatcher:m,callback:p}=o,b={loading:f,value:u,target:c,page_loading:!!d,originalEvent:e},v=t==="change"&&m?m:s,E=c||v.getAttribute(n.binding("target"))||v,T=(j,U)=>{if(j.isConnected())if(t==="change"){
let{newCid:x,_target:L}=o;L=L||(h.isFormAssociated(s)?s.name:void 0),L&&(b._target=L),j.pushInput(s,U,x,a||i,b,p)}else if(t==="submit"){let{submitter:x}=o;j.submitForm(s,U,a||i,x,b,p)}else j.pushEvent(
t,s,U,a||i,l,b,p)};o.targetView&&o.targetCtx?T(o.targetView,o.targetCtx):n.withinTargets(E,T)},exec_navigate(e,t,i,n,s,r,{href:o,replace:a}){n.liveSocket.historyRedirect(e,o,a?"replace":"push",null,s)},
exec_patch(e,t,i,n,s,r,{href:o,replace:a}){n.liveSocket.pushHistoryPatch(e,o,a?"replace":"push",s)},exec_focus(e,t,i,n,s,r){this.focusWithRetry(()=>Ae.attemptFocus(r))},exec_focus_first(e,t,i,n,s,r){this.
focusWithRetry(()=>Ae.focusFirstInteractive(r)||Ae.focusFirst(r))},exec_push_focus(e,t,i,n,s,r){n.isDestroyed()||ei.push({el:r||s,view:n})},exec_pop_focus(e,t,i,n,s,r){if(n.isDestroyed())return;let o=ei.
pop();if(o){let{el:a}=o;this.focusWithRetry(()=>a.focus())}},focusWithRetry(e){e();let t=document.activeElement;window.requestAnimationFrame(()=>{window.requestAnimationFrame(()=>{document.activeElement===
t&&e()})})},dropFocus(e){let t=0;for(let i=ei.length-1;i>=0;i--)ei[i].view===e&&(ei.splice(i,1),t++);return t},exec_add_class(e,t,i,n,s,r,{names:o,transition:a,time:l,blocking:c}){this.addOrRemoveClasses(
r,o,[],a,l,n,c)},exec_remove_class(e,t,i,n,s,r,{names:o,transition:a,time:l,blocking:c}){this.addOrRemoveClasses(r,[],o,a,l,n,c)},exec_toggle_class(e,t,i,n,s,r,{names:o,transition:a,time:l,blocking:c}){
this.toggleClasses(r,o,a,l,n,c)},exec_toggle_attr(e,t,i,n,s,r,{attr:[o,a,l]}){this.toggleAttr(r,o,a,l)},exec_ignore_attrs(e,t,i,n,s,r,{attrs:o}){this.ignoreAttrs(r,o)},exec_transition(e,t,i,n,s,r,{time:o,
transition:a,blocking:l}){this.addOrRemoveClasses(r,[],[],a,o,n,l)},exec_toggle(e,t,i,n,s,r,{display:o,ins:a,outs:l,time:c,blocking:d}){this.toggle(t,n,r,o,a,l,c,d)},exec_show(e,t,i,n,s,r,{display:o,transition:a,
time:l,blocking:c}){this.show(t,n,r,o,a,l,c)},exec_hide(e,t,i,n,s,r,{display:o,transition:a,time:l,blocking:c}){this.hide(t,n,r,o,a,l,c)},exec_set_attr(e,t,i,n,s,r,{attr:[o,a]}){this.setOrRemoveAttrs(
r,[[o,a]],[])},exec_remove_attr(e,t,i,n,s,r,{attr:o}){this.setOrRemoveAttrs(r,[],[o])},ignoreAttrs(e,t){h.putPrivate(e,"JS:ignore_attrs",{apply:(i,n)=>{let s=Array.from(Reflect.get(Object.getPrototypeOf(
i),"attributes",i)),r=s.map(o=>o.name);Array.from(Reflect.get(Object.getPrototypeOf(n),"attributes",n)).filter(o=>!r.includes(o.name)).forEach(o=>{h.attributeIgnored(o,t)&&n.removeAttribute(o.name)}),
s.forEach(o=>{h.attributeIgnored(o,t)&&n.setAttribute(o.name,o.value)})}})},onBeforeElUpdated(e,t){let i=h.private(e,"JS:ignore_attrs");i&&i.apply(e,t)},show(e,t,i,n,s,r,o){this.isVisible(i)||this.toggle(
e,t,i,n,s,null,r,o)},hide(e,t,i,n,s,r,o){this.isVisible(i)&&this.toggle(e,t,i,n,null,s,r,o)},toggle(e,t,i,n,s,r,o,a){o=o??Vr;let[l,c,d]=s||[[],[],[]],[f,u,m]=r||[[],[],[]];if(l.length>0||f.length>0)if(this.
isVisible(i)){let p=()=>{this.addOrRemoveClasses(i,u,l.concat(c).concat(d)),window.requestAnimationFrame(()=>{this.addOrRemoveClasses(i,f,[]),window.requestAnimationFrame(()=>this.addOrRemoveClasses(i,
m,u))})},b=()=>{this.addOrRemoveClasses(i,[],f.concat(m)),h.putSticky(i,"toggle",v=>v.style.display="none"),i.dispatchEvent(new Event("phx:hide-end"))};i.dispatchEvent(new Event("phx:hide-start")),a===
!1?(p(),setTimeout(b,o)):t.transition(o,p,b)}else{if(e==="remove")return;let p=()=>{this.addOrRemoveClasses(i,c,f.concat(u).concat(m));let v=n||this.defaultDisplay(i);window.requestAnimationFrame(()=>{
this.addOrRemoveClasses(i,l,[]),window.requestAnimationFrame(()=>{h.putSticky(i,"toggle",E=>E.style.display=v),this.addOrRemoveClasses(i,d,c)})})},b=()=>{this.addOrRemoveClasses(i,[],l.concat(d)),i.dispatchEvent(
new Event("phx:show-end"))};i.dispatchEvent(new Event("phx:show-start")),a===!1?(p(),setTimeout(b,o)):t.transition(o,p,b)}else this.isVisible(i)?window.requestAnimationFrame(()=>{i.dispatchEvent(new Event(
"phx:hide-start")),h.putSticky(i,"toggle",p=>p.style.display="none"),i.dispatchEvent(new Event("phx:hide-end"))}):window.requestAnimationFrame(()=>{i.dispatchEvent(new Event("phx:show-start"));let p=n||
this.defaultDisplay(i);h.putSticky(i,"toggle",b=>b.style.display=p),i.dispatchEvent(new Event("phx:show-end"))})},toggleClasses(e,t,i,n,s,r){window.requestAnimationFrame(()=>{let[o,a]=h.getSticky(e,"c\
lasses",[[],[]]),l=t.filter(d=>o.indexOf(d)<0&&!e.classList.contains(d)),c=t.filter(d=>a.indexOf(d)<0&&e.classList.contains(d));this.addOrRemoveClasses(e,l,c,i,n,s,r)})},toggleAttr(e,t,i,n){e.hasAttribute(
t)?n!==void 0?e.getAttribute(t)===i?this.setOrRemoveAttrs(e,[[t,n]],[]):this.setOrRemoveAttrs(e,[[t,i]],[]):this.setOrRemoveAttrs(e,[],[t]):this.setOrRemoveAttrs(e,[[t,i]],[])},addOrRemoveClasses(e,t,i,n,s,r,o){
s=s??Vr;let[a,l,c]=n||[[],[],[]];if(a.length>0){let d=()=>{this.addOrRemoveClasses(e,l,[].concat(a).concat(c)),window.requestAnimationFrame(()=>{this.addOrRemoveClasses(e,a,[]),window.requestAnimationFrame(
()=>this.addOrRemoveClasses(e,c,l))})},f=()=>this.addOrRemoveClasses(e,t.concat(c),i.concat(a).concat(l));o===!1?(d(),setTimeout(f,s)):r.transition(s,d,f);return}window.requestAnimationFrame(()=>{let[
d,f]=h.getSticky(e,"classes",[[],[]]),u=t.filter(v=>d.indexOf(v)<0&&!e.classList.contains(v)),m=i.filter(v=>f.indexOf(v)<0&&e.classList.contains(v)),p=d.filter(v=>i.indexOf(v)<0).concat(u),b=f.filter(
v=>t.indexOf(v)<0).concat(m);h.putSticky(e,"classes",v=>(v.classList.remove(...b),v.classList.add(...p),[p,b]))})},setOrRemoveAttrs(e,t,i){let[n,s]=h.getSticky(e,"attrs",[[],[]]),r=t.map(([l,c])=>l).concat(
i),o=n.filter(([l,c])=>!r.includes(l)).concat(t),a=s.filter(l=>!r.includes(l)).concat(i);t.some(([l,c])=>l==="id"&&e.getAttribute("id")!==c)&&h.putPrivate(e,"clientsideIdAttribute",!0),h.putSticky(e,"\
attrs",l=>(a.forEach(c=>l.removeAttribute(c)),o.forEach(([c,d])=>l.setAttribute(c,d)),[o,a]))},hasAllClasses(e,t){return t.every(i=>e.classList.contains(i))},isToggledOut(e,t){return!this.isVisible(e)||
this.hasAllClasses(e,t)},filterToEls(e,t,{to:i}){let n=()=>{if(typeof i=="string")return document.querySelectorAll(i);if(i.closest){let s=t.closest(i.closest);return s?[s]:[]}else if(i.inner)return t.
querySelectorAll(i.inner)};return i?e.jsQuerySelectorAll(t,i,n):[t]},defaultDisplay(e){return{tr:"table-row",td:"table-cell"}[e.tagName.toLowerCase()]||"block"},transitionClasses(e){if(!e)return null;
let[t,i,n]=Array.isArray(e)?e:[e.split(" "),[],[]];return t=Array.isArray(t)?t:t.split(" "),i=Array.isArray(i)?i:i.split(" "),n=Array.isArray(n)?n:n.split(" "),[t,i,n]}},C=Rc,io=(e,t)=>({exec(i,n){e.execJS(
i,n,t)},show(i,n={}){let s=e.owner(i);C.show(t,s,i,n.display,C.transitionClasses(n.transition),n.time,n.blocking)},hide(i,n={}){let s=e.owner(i);C.hide(t,s,i,null,C.transitionClasses(n.transition),n.time,
n.blocking)},toggle(i,n={}){let s=e.owner(i),r=C.transitionClasses(n.in),o=C.transitionClasses(n.out);C.toggle(t,s,i,n.display,r,o,n.time,n.blocking)},addClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(
" "),o=e.owner(i);C.addOrRemoveClasses(i,r,[],C.transitionClasses(s.transition),s.time,o,s.blocking)},removeClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(" "),o=e.owner(i);C.addOrRemoveClasses(i,[],
r,C.transitionClasses(s.transition),s.time,o,s.blocking)},toggleClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(" "),o=e.owner(i);C.toggleClasses(i,r,C.transitionClasses(s.transition),s.time,o,s.blocking)},
transition(i,n,s={}){let r=e.owner(i);C.addOrRemoveClasses(i,[],[],C.transitionClasses(n),s.time,r,s.blocking)},setAttribute(i,n,s){C.setOrRemoveAttrs(i,[[n,s]],[])},removeAttribute(i,n){C.setOrRemoveAttrs(
i,[],[n])},toggleAttribute(i,n,s,r){C.toggleAttr(i,n,s,r)},push(i,n,s={}){e.withinOwners(i,r=>{let{value:o,...a}=s,l=o||{},c=new CustomEvent("phx:exec",{detail:{sourceElement:i}});C.exec(c,t,n,r,i,["p\
ush",{data:l,...a}])})},navigate(i,n={}){Ir(i,"navigate");let s=new CustomEvent("phx:exec");e.historyRedirect(s,i,n.replace?"replace":"push",null,null)},patch(i,n={}){Ir(i,"patch");let s=new CustomEvent(
"phx:exec");e.pushHistoryPatch(s,i,n.replace?"replace":"push",null)},ignoreAttributes(i,n){C.ignoreAttrs(i,Array.isArray(n)?n:[n])}}),Xn="hookId",Wr="deadHook",_c=1,nt=class no{get liveSocket(){return this.
__liveSocket()}static makeID(){return _c++}static elementID(t){return h.private(t,Xn)}static deadHook(t){return h.private(t,Wr)===!0}constructor(t,i,n){if(this.el=i,this.__attachView(t),this.__listeners=
new Set,this.__isDisconnected=!1,h.putPrivate(this.el,Xn,no.makeID()),t&&t.isDead&&h.putPrivate(this.el,Wr,!0),n){let s=new Set(["el","liveSocket","__view","__listeners","__isDisconnected","constructo\
r","js","pushEvent","pushEventTo","handleEvent","removeHandleEvent","upload","uploadTo","__mounted","__updated","__beforeUpdate","__destroyed","__reconnected","__disconnected","__cleanup__"]);for(let o in n)
Object.prototype.hasOwnProperty.call(n,o)&&(this[o]=n[o],s.has(o)&&console.warn(`Hook object for element #${i.id} overwrites core property '${o}'!`));["mounted","beforeUpdate","updated","destroyed","d\
isconnected","reconnected"].forEach(o=>{n[o]&&typeof n[o]=="function"&&(this[o]=n[o])})}}__attachView(t){t?(this.__view=()=>t,this.__liveSocket=()=>t.liveSocket):(this.__view=()=>{throw new Error(`hoo\
k not yet attached to a live view: ${this.el.outerHTML}`)},this.__liveSocket=()=>{throw new Error(`hook not yet attached to a live view: ${this.el.outerHTML}`)})}mounted(){}beforeUpdate(t){}updated(){}destroyed(){}disconnected(){}reconnected(){}__mounted(){
this.mounted()}__updated(){this.updated()}__beforeUpdate(t){this.beforeUpdate(t)}__destroyed(){this.destroyed(),h.deletePrivate(this.el,Xn)}__reconnected(){this.__isDisconnected&&(this.__isDisconnected=
!1,this.reconnected())}__disconnected(){this.__isDisconnected||(this.__isDisconnected=!0,this.disconnected())}js(){return{...io(this.__view().liveSocket,"hook"),exec:t=>{this.__view().liveSocket.execJS(
this.el,t,"hook")}}}pushEvent(t,i,n){let s=this.__view().pushHookEvent(this.el,null,t,i||{});if(n===void 0)return s.then(({reply:r})=>r);s.then(({reply:r,ref:o})=>n(r,o),()=>{})}pushEventTo(t,i,n,s){if(s===
void 0){let r=[];this.__view().withinTargets(t,(a,l)=>{r.push({view:a,targetCtx:l})});let o=r.map(({view:a,targetCtx:l})=>a.pushHookEvent(this.el,l,i,n||{}));return Promise.allSettled(o)}this.__view().
withinTargets(t,(r,o)=>{r.pushHookEvent(this.el,o,i,n||{}).then(({reply:a,ref:l})=>s(a,l),()=>{})})}handleEvent(t,i){let n={event:t,callback:s=>i(s.detail)};return window.addEventListener(`phx:${t}`,n.
callback),this.__listeners.add(n),n}removeHandleEvent(t){window.removeEventListener(`phx:${t.event}`,t.callback),this.__listeners.delete(t)}upload(t,i){return this.__view().dispatchUploads(null,t,i)}uploadTo(t,i,n){
return this.__view().withinTargets(t,(s,r)=>{s.dispatchUploads(r,i,n)})}__cleanup__(){this.__listeners.forEach(t=>this.removeHandleEvent(t))}},Pc=(e,t)=>{let i=e.endsWith("[]"),n=i?e.slice(0,-2):e;return n=
n.replace(/([^\[\]]+)(\]?$)/,`${t}$1$2`),i&&(n+="[]"),n},Lc=class so{static closestView(t){let i=t.closest(ni);return i?h.private(i,"view"):null}constructor(t,i,n,s=null,r=null){this.rendered=null,this.
isDead=!1,this.liveSocket=i,this.flash=s,this.parent=n,this.root=n?n.root:this,this.el=t;let o=h.private(this.el,"view");if(o!==void 0&&o.isDead!==!0)throw this.logError("view.duplicate-binding",`The \
DOM element for this view has already been bound to a view.

        An element can only ever be associated with a single view!
        Please ensure that you are not trying to initialize multiple LiveSockets on the same page.
        This could happen if you're accidentally trying to render your root layout more than once.
        Ensure that the template set on the LiveView is different than the root layout.
      `,{view:o},{attribution:"app"}),new Error("Cannot bind multiple views to the same DOM element.");h.putPrivate(this.el,"view",this),this.id=this.el.id,this.el.setAttribute(Ie,this.root.id),this.ref=
0,this.lastAckRef=null,this.childJoins=0,this.loaderTimer=null,this.disconnectedTimer=null,this.pendingDiffs=[],this.pendingForms=new Set,this.activeUploaders=new Set,this.destroyReports=new Map,this.
redirect=!1,this.href=null,this.joinCount=this.parent?this.parent.joinCount-1:0,this.joinAttempts=0,this.joinPending=!0,this.destroyed=!1,this.joinCallback=function(a){a&&a()},this.stopCallback=function(){},
this.pendingJoinOps=[],this.viewHooks={},this.formSubmits=[],this.children=this.parent?null:{},this.root.children[this.id]={},this.formsForRecovery={},this.channel=this.liveSocket.channel(`lv:${this.id}`,
()=>{let a=this.href&&ti(this.href);return{redirect:this.redirect?a:void 0,url:this.redirect?void 0:a||void 0,params:this.connectParams(r),session:this.getSession(),static:this.getStatic(),flash:this.
flash??void 0,sticky:this.el.hasAttribute(Qn)}}),this.portalElementIds=new Set}setHref(t){this.href=t}setRedirect(t){this.redirect=!0,this.href=t}isMain(){return this.el.hasAttribute(ss)}connectParams(t){
let i=this.liveSocket.params(this.el),n=h.all(document,`[${this.binding(xl)}]`).map(s=>"src"in s&&s.src||"href"in s&&s.href).filter(s=>typeof s=="string");return n.length>0&&(i._track_static=n),i._mounts=
this.joinCount,i._mount_attempts=this.joinAttempts,i._live_referer=t??void 0,this.joinAttempts++,i}isConnected(){return this.channel.canPush()}getSession(){return this.el.getAttribute(xe)}getStatic(){
let t=this.el.getAttribute(ot);return t===""?null:t}destroy(t=function(){}){C.dropFocus(this),this.destroyAllChildren(),this.destroyPortalElements(),this.destroyed=!0,this.activeUploaders.forEach(n=>n.
cancel()),this.activeUploaders.clear(),h.deletePrivate(this.el,"view"),delete this.root.children[this.id],this.parent&&delete this.root.children[this.parent.id][this.id],this.loaderTimer!=null&&clearTimeout(
this.loaderTimer);let i=()=>{t();for(let n in this.viewHooks)this.destroyHook(this.viewHooks[n])};h.markPhxChildDestroyed(this.el),this.log("destroyed",()=>["the child has been removed from the parent"],
{code:"view.child-destroyed"}),this.channel.leave().receive("ok",i).receive("error",i).receive("timeout",i)}setContainerClasses(...t){this.el.classList.remove(Er,et,St,kr,Xt),this.el.classList.add(...t)}showLoader(t){
if(this.loaderTimer!=null&&clearTimeout(this.loaderTimer),t)this.loaderTimer=setTimeout(()=>this.showLoader(),t);else{for(let i in this.viewHooks)this.viewHooks[i].__disconnected();this.setContainerClasses(
et)}}execAll(t){h.all(this.el,`[${t}]`,i=>this.liveSocket.execJS(i,i.getAttribute(t)))}hideLoader(){this.loaderTimer!=null&&clearTimeout(this.loaderTimer),this.disconnectedTimer!=null&&clearTimeout(this.
disconnectedTimer),this.disconnectedTimer=null,this.setContainerClasses(Er),this.execAll(this.binding("connected"))}triggerReconnected(){for(let t in this.viewHooks)this.viewHooks[t].__reconnected()}log(t,i,n){
this.liveSocket.log(this,t,i,n)}logError(t,i,n,s={attribution:"unknown"}){Te(t,i,n,{viewId:this.id??this.el.id,...s})}transition(t,i,n=function(){}){this.liveSocket.transition(t,i,n)}withinTargets(t,i,n=document){
if(t instanceof HTMLElement||t instanceof SVGElement)return this.liveSocket.owner(t,s=>i(s,t));if(We(t))h.findComponent(this.id,t,n)?i(this,typeof t=="number"?t:parseInt(t)):this.logError("event.missi\
ng-component-target",`no component found matching phx-target of ${t}`,{target:t});else{let s=Array.from(n.querySelectorAll(t));s.length===0&&this.logError("event.missing-selector-target",`nothing foun\
d matching the phx-target selector "${t}"`,{target:t},{attribution:"app"}),s.forEach(r=>this.liveSocket.owner(r,o=>i(o,r)))}}applyDiff(t,i,n){let s=os(i);this.log(t,()=>["received diff",s],{code:`view\
.diff-${t}`,metadata:()=>({diff:s})});let{diff:r,reply:o,events:a,title:l}=qr.extract(i),c=a.reduce((f,u)=>(u.length===3&&u[2]==!0?f.pre.push(u.slice(0,-1)):f.post.push(u),f),{pre:[],post:[]});this.liveSocket.
dispatchEvents(c.pre);let d=()=>{n({diff:r,reply:o,events:c.post}),(typeof l=="string"||t=="mount"&&this.isMain())&&window.requestAnimationFrame(()=>h.putTitle(l))};"onDocumentPatch"in this.liveSocket.
domCallbacks?this.liveSocket.triggerDOM("onDocumentPatch",[d]):d()}onJoin(t){let{rendered:i,container:n,liveview_version:s,pid:r}=t;if(n){let[o,a]=n;this.el=h.replaceRootContainer(this.el,o,a),h.putPrivate(
this.el,"view",this)}this.childJoins=0,this.joinPending=!0,this.flash=null,this.root===this&&(this.formsForRecovery=this.getFormsForRecovery()),this.isMain()&&(window.history.state===null?G.pushState(
"replace",{type:"patch",id:this.id,position:this.liveSocket.currentHistoryPosition}):G.updateCurrentState(o=>({...o,id:this.id}))),s!==this.liveSocket.version()&&console.warn(`LiveView asset version m\
ismatch. JavaScript version ${this.liveSocket.version()} vs. server ${s}. To avoid issues, please ensure that your assets use the same version as the server.`),r&&this.el.setAttribute(Il,r),G.dropLocal(
this.liveSocket.localStorage,window.location.pathname,Jr),this.applyDiff("mount",i,({diff:o,events:a})=>{this.rendered=new qr(this.id,o,()=>this.liveSocket.RenderingBuffer);let[l,c]=this.renderContainer(
null,"join");this.dropPendingRefs(),this.joinCount++,this.joinAttempts=0,this.maybeRecoverForms(l,()=>{this.onJoinComplete(t,l,c,a)})})}dropPendingRefs(){h.all(document,`[${ie}="${CSS.escape(this.refSrc())}\
"]`,t=>{t.removeAttribute(He),t.removeAttribute(ie),t.removeAttribute(I),h.deletePrivate(t,I)})}onJoinComplete({live_patch:t},i,n,s){if(this.joinCount>1||this.parent&&!this.parent.isJoinPending())return this.
applyJoinPatch(t,i,n,s);h.findPhxChildrenInFragment(i,this.id).filter(o=>{let a=o.id&&this.el.querySelector(`[id="${CSS.escape(o.id)}"]`),l=a&&a.getAttribute(ot);return l&&o.setAttribute(ot,l),a&&a.setAttribute(
Ie,this.root.id),this.joinChild(o)}).length===0?this.parent?(this.root.pendingJoinOps.push([this,()=>this.applyJoinPatch(t,i,n,s)]),this.parent.ackJoin(this)):(this.onAllChildJoinsComplete(),this.applyJoinPatch(
t,i,n,s)):this.root.pendingJoinOps.push([this,()=>this.applyJoinPatch(t,i,n,s)])}attachTrueDocEl(){let t=h.byId(this.id);if(!t)throw new Error("unable to find root element for view");this.el=t,h.putPrivate(
this.el,"view",this),this.el.setAttribute(Ie,this.root.id)}execNewMounted(t=document){let i=this.binding(Gn),n=this.binding(Yn);this.all(t,`[${i}], [${n}]`,s=>{h.maintainPrivateHooks(s,s,i,n),this.maybeAddNewHook(
s)}),this.all(t,`[${this.binding(tt)}], [data-phx-${tt}]`,s=>{this.maybeAddNewHook(s)}),this.all(t,`[${this.binding(xr)}]`,s=>{this.maybeMounted(s)})}all(t,i,n){h.all(t,i,s=>{this.ownsElement(s)&&n(s)})}applyJoinPatch(t,i,n,s){
this.joinCount>1&&this.pendingJoinOps.length&&(this.pendingJoinOps.forEach(o=>typeof o=="function"&&o()),this.pendingJoinOps=[]),this.attachTrueDocEl();let r=new Ct(this,this.el,i,n,null);if(r.markPrunableContentForRemoval(),
this.performPatch(r,!1,!0),this.joinNewChildren(),this.execNewMounted(),this.joinPending=!1,this.liveSocket.dispatchEvents(s),this.applyPendingUpdates(),t){let{kind:o,to:a}=t;this.liveSocket.historyPatch(
a,o)}this.hideLoader(),this.joinCount>1&&this.triggerReconnected(),this.stopCallback()}triggerBeforeUpdateHook(t,i){this.liveSocket.triggerDOM("onBeforeElUpdated",[t,i]);let n=this.getHook(t),s=n&&h.isIgnored(
t,this.binding(qi));if(n&&!t.isEqualNode(i)&&!(s&&zl(t.dataset,i.dataset)))return n.__beforeUpdate(i),n}maybeMounted(t){let i=t.getAttribute(this.binding(xr)),n=i&&h.private(t,"mounted");i&&!n&&(this.
liveSocket.execJS(t,i),h.putPrivate(t,"mounted",!0))}maybeAddNewHook(t){let i=this.addHook(t);i&&i.__mounted()}performPatch(t,i,n=!1){let s=[],r=!1,o=new Set,a=new Set;this.liveSocket.triggerDOM("onPa\
tchStart",[t.targetContainer]),t.afterAdded(d=>{this.liveSocket.triggerDOM("onNodeAdded",[d]);let f=this.binding(Gn),u=this.binding(Yn);h.maintainPrivateHooks(d,d,f,u),this.maybeAddNewHook(d),d.getAttribute&&
this.maybeMounted(d)}),t.afterPhxChildAdded(d=>{h.isPhxSticky(d)?this.liveSocket.joinRootViews():r=!0});let l=this.binding(tt),c=`data-phx-${tt}`;return t.beforeUpdated((d,f)=>{let u=this.triggerBeforeUpdateHook(
d,f);u?d.hasAttribute(l)&&d.getAttribute(l)!==f.getAttribute(l)?(this.destroyHook(u),f.getAttribute(l)&&a.add(f.id)):o.add(d.id):f.id&&f.getAttribute&&!this.getHook(d)&&(f.getAttribute(l)||f.getAttribute(
c))&&a.add(f.id),C.onBeforeElUpdated(d,f)}),t.afterUpdated(d=>{if(o.has(d.id)){let f=this.getHook(d);f&&f.__updated()}else a.has(d.id)&&this.maybeAddNewHook(d)}),t.afterDiscarded(d=>{d.nodeType===Node.
ELEMENT_NODE&&s.push(d)}),t.afterTransitionsDiscarded(d=>this.afterElementsRemoved(d,i)),t.perform(n),this.afterElementsRemoved(s,i),this.liveSocket.triggerDOM("onPatchEnd",[t.targetContainer]),r}afterElementsRemoved(t,i){
let n=[];t.forEach(s=>{let r=h.all(s,`[${Rt}="${CSS.escape(this.id)}"][${pe}]`),o=h.all(s,`[${this.binding(tt)}], [data-phx-hook]`);r.concat(s).forEach(a=>{let l=this.componentID(a);We(l)&&n.indexOf(l)===
-1&&a.getAttribute(Rt)===this.id&&n.push(l)}),o.concat(s).forEach(a=>{let l=this.getHook(a);l&&this.destroyHook(l)})}),i&&this.maybePushComponentsDestroyed(n)}joinNewChildren(){h.findPhxChildren(document,
this.id).forEach(t=>this.joinChild(t))}maybeRecoverForms(t,i){let n=this.binding("change"),s=this.root.formsForRecovery;if(Object.keys(s).length===0)return i();let r=document.createElement("template");
if(r.innerHTML=t,!r.content.firstElementChild)return i();h.all(r.content,`[${rs}]`).forEach(c=>{c instanceof HTMLTemplateElement&&r.content.firstElementChild?.appendChild(c.content.firstElementChild)});
let o=r.content.firstElementChild;o.id=this.id,o.setAttribute(Ie,this.root.id),o.setAttribute(xe,this.getSession()),o.setAttribute(ot,this.getStatic()??""),this.parent&&o.setAttribute(Je,this.parent.id),
h.putPrivate(o,"view",this);let a=h.all(r.content,"form").filter(c=>c.getAttribute("id")&&s[c.getAttribute("id")]).filter(c=>!this.pendingForms.has(c.getAttribute("id"))).filter(c=>s[c.getAttribute("i\
d")].getAttribute(n)===c.getAttribute(n)).map(c=>[s[c.getAttribute("id")],c]);if(a.length===0)return i();let l=0;a.forEach(([c,d])=>{this.pendingForms.add(d.getAttribute("id")),this.pushFormRecovery(c,
d,r.content.firstElementChild,()=>{this.pendingForms.delete(d.getAttribute("id")),l++,l===a.length&&i()})})}getChildById(t){return this.root.children[this.id][t]}getDescendentByEl(t){return t.id===this.
id?this:this.children&&this.children[t.getAttribute(Je)]?.[t.id]}destroyDescendent(t){for(let i in this.root.children)for(let n in this.root.children[i])if(n===t)return this.root.children[i][n].destroy()}joinChild(t){
if(!this.getChildById(t.id)){let n=new so(t,this.liveSocket,this);return this.root.children[this.id][n.id]=n,n.join(),this.childJoins++,!0}}isJoinPending(){return this.joinPending}ackJoin(t){this.childJoins--,
this.childJoins===0&&(this.parent?this.parent.ackJoin(this):this.onAllChildJoinsComplete())}onAllChildJoinsComplete(){this.pendingForms.clear(),this.formsForRecovery={},this.joinCallback(()=>{this.pendingJoinOps.
forEach(([t,i])=>{t.isDestroyed()||i()}),this.pendingJoinOps=[]})}update(t,i,n=!1){if(this.isJoinPending()||this.liveSocket.hasPendingLink()&&this.root.isMain())return n||this.pendingDiffs.push({diff:t,
events:i,joinCount:this.joinCount}),!1;this.rendered.mergeDiff(t);let s=!1;return this.rendered.isComponentOnlyDiff(t)?this.liveSocket.time("component patch complete",()=>{h.findExistingParentCIDs(this.
id,this.rendered.componentCIDs(t)).forEach(o=>{this.componentPatch(this.rendered.getComponent(t,o),o)&&(s=!0)})}):Hr(t)||this.liveSocket.time("full patch complete",()=>{let[r,o]=this.renderContainer(t,
"update"),a=new Ct(this,this.el,r,o,null);s=this.performPatch(a,!0)}),this.liveSocket.dispatchEvents(i),s&&this.joinNewChildren(),!0}renderContainer(t,i){return this.liveSocket.time(`toString diff (${i}\
)`,()=>{let n=this.el.tagName,s=t?this.rendered.componentCIDs(t):null,{buffer:r,streams:o}=this.rendered.toString(s);return[`<${n}>${r}</${n}>`,o]})}componentPatch(t,i){if(Hr(t))return!1;let{buffer:n,
streams:s}=this.rendered.componentToString(i),r=new Ct(this,this.el,n,s,i);return this.performPatch(r,!0)}getHook(t){return this.viewHooks[nt.elementID(t)]}addHook(t){let i=nt.elementID(t);if(!(t.getAttribute&&
!this.ownsElement(t)))if(i&&!this.viewHooks[i]){if(nt.deadHook(t))return;let n=h.getCustomElHook(t)||this.logError("hook.custom-element-missing-hook",`no hook found for custom element: ${t.id}`,{el:t},
{attribution:"app"});return this.viewHooks[i]=n,n.__attachView(this),n}else{if(i||!t.getAttribute)return;{let n=t.getAttribute(`data-phx-${tt}`)||t.getAttribute(this.binding(tt));if(!n)return;let s=this.
liveSocket.getHookDefinition(n);if(s){if(!t.id){this.logError("hook.missing-id",`no DOM ID for hook "${n}". Hooks require a unique ID on each element.`,{el:t,hookName:n},{attribution:"app"});return}let r;
try{if(typeof s=="function"&&s.prototype instanceof nt)r=new s(this,t);else if(typeof s=="object"&&s!==null)r=new nt(this,t,s);else{this.logError("hook.invalid-definition",`Invalid hook definition for\
 "${n}". Expected a class extending ViewHook or an object definition.`,{el:t,hookName:n},{attribution:"app"});return}}catch(o){let a=o instanceof Error?o.message:String(o);this.logError("hook.creation\
-failed",`Failed to create hook "${n}": ${a}`,{el:t,hookName:n,error:o},{attribution:"app"});return}return this.viewHooks[nt.elementID(r.el)]=r,r}else n!==null&&this.logError("hook.unknown",`unknown h\
ook found for "${n}"`,{el:t,hookName:n},{attribution:"app"})}}}destroyHook(t){let i=nt.elementID(t.el);t.__destroyed(),t.__cleanup__(),delete this.viewHooks[i]}applyPendingUpdates(){this.pendingDiffs=
this.pendingDiffs.filter(({diff:t,events:i,joinCount:n})=>n!==this.joinCount?(this.log("update",()=>["discarded diff from previous join",t],{code:"view.stale-diff-discarded",metadata:()=>({joinCount:n,
currentJoinCount:this.joinCount})}),!1):!this.update(t,i,!0)),this.eachChild(t=>t.applyPendingUpdates())}eachChild(t){let i=this.root.children[this.id]||{};for(let n in i)t(this.getChildById(n))}onChannel(t,i){
this.liveSocket.onChannel(this.channel,t,n=>{this.isJoinPending()&&!["redirect","live_redirect"].includes(t)?this.joinCount>1?this.pendingJoinOps.push(()=>i(n)):this.root.pendingJoinOps.push([this,()=>i(
n)]):this.liveSocket.requestDOMUpdate(()=>i(n))})}bindChannel(){this.liveSocket.onChannel(this.channel,"diff",t=>{this.liveSocket.requestDOMUpdate(()=>{this.applyDiff("update",t,({diff:i,events:n})=>this.
update(i,n))})}),this.onChannel("redirect",({to:t,flash:i})=>this.onRedirect({to:t,flash:i})),this.onChannel("live_patch",t=>this.onLivePatch(t)),this.onChannel("live_redirect",t=>this.onLiveRedirect(
t)),this.channel.onError(t=>this.onError(t)),this.channel.onClose(t=>this.onClose(t))}destroyAllChildren(){this.eachChild(t=>t.destroy())}onLiveRedirect(t){let{to:i,kind:n,flash:s}=t,r=ti(i),o=new CustomEvent(
"phx:server-navigate",{detail:{to:i,kind:n,flash:s}});this.liveSocket.historyRedirect(o,r,n,s)}onLivePatch(t){let{to:i,kind:n}=t;this.href=ti(i),this.liveSocket.historyPatch(i,n)}onRedirect({to:t,flash:i,
reloadToken:n}){this.liveSocket.redirect(t,i??null,n??null)}isDestroyed(){return this.destroyed}joinDead(){this.isDead=!0}join(t){this.showLoader(this.liveSocket.loaderTimeout),this.bindChannel(),this.
isMain()&&(this.stopCallback=this.liveSocket.withPageLoading({to:this.href,kind:"initial"})),this.joinCallback=i=>{i=i||function(){},t?t(this.joinCount,i):i()},this.wrapPush(()=>this.channel.join(),{ok:i=>this.
liveSocket.requestDOMUpdate(()=>this.onJoin(i)),error:i=>this.onJoinError(i),timeout:()=>this.onJoinError({reason:"timeout"})})}onJoinError(t){if(t.events&&this.liveSocket.dispatchEvents(t.events),t.reason===
"reload"){this.log("error",()=>[`failed mount with ${t.status}. Falling back to page reload`,t],{code:"view.mount-reload",level:"error",metadata:()=>({status:t.status}),context:{attribution:"app"}}),this.
onRedirect({to:this.liveSocket.main.href,reloadToken:t.token});return}else if(t.reason==="unauthorized"||t.reason==="stale"){this.log("error",()=>["unauthorized live_redirect. Falling back to page req\
uest",t],{code:"view.unauthorized-live-redirect",level:"error",metadata:()=>({reason:t.reason}),context:{attribution:"app"}}),this.onRedirect({to:this.liveSocket.main.href,flash:this.flash});return}if((t.
redirect||t.live_redirect)&&(this.joinPending=!1,this.channel.leave()),t.redirect)return this.onRedirect(t.redirect);if(t.live_redirect)return this.onLiveRedirect(t.live_redirect);let i=t.reason==="ti\
meout",n=i||t.source==="transport"?"network":"app";if(this.log("error",()=>[i?"join timed out":"unable to join",t],{code:i?"view.join-timeout":"view.join-failed",level:"error",metadata:()=>i?{error:t}:
{response:t},context:{attribution:n}}),this.isMain())this.displayError([et,St,Xt],{unstructuredError:t,errorKind:"server"}),this.liveSocket.isConnected()&&this.liveSocket.reloadWithJitter(this);else{if(this.
joinAttempts>=Bn){this.root.displayError([et,St,Xt],{unstructuredError:t,errorKind:"server"}),this.log("error",()=>[`giving up trying to mount after ${Bn} tries`,t],{code:"view.mount-attempts-exhauste\
d",level:"error",metadata:()=>({attempts:Bn,response:t})}),this.destroy();return}let s=h.byId(this.el.id);s?(h.mergeAttrs(s,this.el),this.displayError([et,St,Xt],{unstructuredError:t,errorKind:"server"}),
this.el=s):this.destroy()}}onClose(t){if(!this.isDestroyed()){if(this.isMain()&&this.liveSocket.hasPendingLink()&&t!=="leave")return this.liveSocket.reloadWithJitter(this);this.destroyAllChildren(),this.
liveSocket.dropActiveElement(this),this.liveSocket.isUnloaded()&&this.showLoader(Nl)}}onError(t){this.onClose(t),this.liveSocket.isConnected()&&this.log("error",()=>["view crashed",t],{code:"view.cras\
hed",level:"error",metadata:()=>({reason:t}),context:{attribution:"app"}}),this.liveSocket.isUnloaded()||(this.liveSocket.isConnected()?this.displayError([et,St,Xt],{unstructuredError:t,errorKind:"ser\
ver"}):this.displayError([et,St,kr],{unstructuredError:t,errorKind:"client"}))}displayError(t,i={}){this.isMain()&&h.dispatchEvent(window,"phx:page-loading-start",{detail:{to:this.href,kind:"error",...i}}),
this.showLoader(),this.setContainerClasses(...t),this.delayedDisconnected()}delayedDisconnected(){this.disconnectedTimer==null&&(this.disconnectedTimer=setTimeout(()=>{this.disconnectedTimer=null,this.
execAll(this.binding("disconnected"))},this.liveSocket.disconnectedTimeout))}wrapPush(t,i){let n=this.liveSocket.getLatencySim(),s=n?r=>setTimeout(()=>!this.isDestroyed()&&r(),n):r=>!this.isDestroyed()&&
r();s(()=>{t().receive("ok",r=>s(()=>i.ok&&i.ok(r))).receive("error",r=>s(()=>i.error&&i.error(r))).receive("timeout",()=>s(()=>i.timeout&&i.timeout()))})}pushWithReply(t,i,n){if(!this.isConnected())return Promise.
resolve({type:"error",error:"no connection",context:{attribution:"network"}});let[s,[r],o]=t?t({payload:n}):[null,[],{}],a=this.joinCount,l=function(){};return o.page_loading&&(l=this.liveSocket.withPageLoading(
{kind:"element",target:r})),typeof n.cid!="number"&&delete n.cid,new Promise(c=>{this.wrapPush(()=>this.channel.push(i,n,$l),{ok:d=>{s!==null&&(this.lastAckRef=s);let f=u=>{d.redirect&&this.onRedirect(
d.redirect),d.live_patch&&this.onLivePatch(d.live_patch),d.live_redirect&&this.onLiveRedirect(d.live_redirect),l(),c({type:"ok",resp:d,reply:u,ref:s})};d.diff?this.liveSocket.requestDOMUpdate(()=>{this.
applyDiff("update",d.diff,({diff:u,reply:m,events:p})=>{s!==null&&this.undoRefs(s,n.event),this.update(u,p),f(m)})}):(s!==null&&this.undoRefs(s,n.event),f(null))},error:d=>{l(),c({type:"error",error:`\
failed with reason: ${JSON.stringify(d)}`,context:{attribution:"app"}})},timeout:()=>{l(),c({type:"error",error:"push timeout",context:{attribution:"network"}}),this.joinCount===a&&this.liveSocket.reloadWithJitter(
this,()=>{this.log("timeout",()=>["received timeout while communicating with server. Falling back to hard refresh for recovery"],{code:"view.push-timeout-recovery",level:"error",context:{attribution:"\
network"}})})}})})}undoRefs(t,i,n){if(!this.isConnected())return;let s=`[${ie}="${CSS.escape(this.refSrc())}"]`;n?(n=new Set(n),h.all(document,s,r=>{n&&!n.has(r)||(h.all(r,s,o=>this.undoElRef(o,t,i)),
this.undoElRef(r,t,i))})):h.all(document,s,r=>this.undoElRef(r,t,i))}undoElRef(t,i,n){new ts(t).maybeUndo(i,n,r=>{let o=new Ct(this,t,r,new Set,null,{undoRef:i}),a=this.performPatch(o,!0);h.all(t,`[${ie}\
="${CSS.escape(this.refSrc())}"]`,l=>this.undoElRef(l,i,n)),a&&this.joinNewChildren()})}refSrc(){return this.el.id}putRef(t,i,n,s={}){let r=this.ref++,o=this.binding(Sr);if(s.loading){let a=h.all(document,
s.loading).map(l=>({el:l,lock:!0,loading:!0}));t=t.concat(a)}for(let{el:a,lock:l,loading:c}of t){if(!l&&!c)throw new Error("putRef requires lock or loading");if(a.setAttribute(ie,this.refSrc()),c&&a.setAttribute(
He,r.toString()),l&&a.setAttribute(I,r.toString()),!c||s.submitter&&!(a===s.submitter||a===s.form))continue;let d=new Promise(p=>{a.addEventListener(`phx:undo-lock:${r}`,()=>p(m),{once:!0})}),f=new Promise(
p=>{a.addEventListener(`phx:undo-loading:${r}`,()=>p(m),{once:!0})});a.classList.add(`phx-${n}-loading`);let u=a.getAttribute(o);u!==null&&(a.getAttribute(Bi)||a.setAttribute(Bi,a.textContent||""),u!==
""&&(a.textContent=u),a.setAttribute(Tt,a.getAttribute(Tt)||("disabled"in a?String(a.disabled):"")),a.setAttribute("disabled",""));let m={event:i,eventType:n,ref:r,isLoading:c,isLocked:l,lockElements:t.
filter(({lock:p})=>p).map(({el:p})=>p),loadingElements:t.filter(({loading:p})=>p).map(({el:p})=>p),unlock:p=>{p=Array.isArray(p)?p:[p],this.undoRefs(r,i,p)},lockComplete:d,loadingComplete:f,lock:p=>new Promise(
b=>{if(this.isAcked(r))return b(m);p.setAttribute(I,r),p.setAttribute(ie,this.refSrc()),p.addEventListener(`phx:undo-lock:${r}`,()=>b(m),{once:!0})})};s.payload&&(m.payload=s.payload),s.target&&(m.target=
s.target),s.originalEvent&&(m.originalEvent=s.originalEvent),a.dispatchEvent(new CustomEvent("phx:push",{detail:m,bubbles:!0,cancelable:!1})),i&&a.dispatchEvent(new CustomEvent(`phx:push:${i}`,{detail:m,
bubbles:!0,cancelable:!1}))}return[r,t.map(({el:a})=>a),s]}isAcked(t){return this.lastAckRef!==null&&this.lastAckRef>=t}componentID(t){let i=t.getAttribute&&t.getAttribute(pe);return i?parseInt(i):null}targetComponentID(t,i,n={}){
if(We(i))return i;let s=n.target||t.getAttribute(this.binding("target"));return We(s)?typeof s=="number"?s:parseInt(s):i&&(s!==null||n.target)?this.closestComponentID(i):null}closestComponentID(t){return We(
t)?t:t?xt(t.closest(`[${pe}],[${Xe}]`),i=>{if(i.hasAttribute(pe))return this.ownsElement(i)&&this.componentID(i);if(i.hasAttribute(Xe)){let n=h.byId(i.getAttribute(Xe));return this.closestComponentID(
n)}}):null}pushHookEvent(t,i,n,s){if(!this.isConnected())return this.log("hook",()=>["unable to push hook event. LiveView not connected",{event:n,payload:s}],{code:"hook.push-disconnected",metadata:()=>({
event:n,payload:s}),context:{attribution:"network"}}),Promise.reject(new Error("unable to push hook event. LiveView not connected"));let r=()=>this.putRef([{el:t,loading:!0,lock:!0}],n,"hook",{payload:s,
target:i});return this.pushWithReply(r,"event",{type:"hook",event:n,value:s,cid:this.closestComponentID(i)}).then(o=>{if(o.type==="error")throw new Error("Failed to push hook event: "+o.error);return{
reply:o.reply,ref:o.ref}})}extractMeta(t,i,n){let s=this.binding("value-");for(let r=0;r<Reflect.get(Object.getPrototypeOf(t),"attributes",t).length;r++){i||(i={});let o=Reflect.get(Object.getPrototypeOf(
t),"attributes",t)[r].name;o.startsWith(s)&&(i[o.replace(s,"")]=t.getAttribute(o))}if(t.value!==void 0&&!(t instanceof HTMLFormElement)&&(i||(i={}),i.value=t.value,t.tagName==="INPUT"&&Yr.indexOf(t.type)>=
0&&!t.checked&&delete i.value),n){i||(i={});for(let r in n)i[r]=n[r]}return i}serializeForm(t,i={},n=[]){let{submitter:s}=i,r;if(s&&s.name){let u=document.createElement("input");u.type="hidden";let m=s.
getAttribute("form");m&&u.setAttribute("form",m),u.name=s.name,u.value=s.value,s.parentElement.insertBefore(u,s),r=u}let o=new FormData(t),a=[];o.forEach((u,m,p)=>{u instanceof File&&a.push(m)}),a.forEach(
u=>o.delete(u));let l=new URLSearchParams,{inputsUnused:c,onlyHiddenInputs:d}=Array.from(Reflect.get(Object.getPrototypeOf(t),"elements",t)).reduce((u,m)=>{if(!h.isFormAssociated(m))return u;let{inputsUnused:p,
onlyHiddenInputs:b}=u,v=m.name;if(!v)return u;p[v]===void 0&&(p[v]=!0),b[v]===void 0&&(b[v]=!0);let E=m.hasAttribute(this.binding(Tr)),T=h.private(m,$i)||h.private(m,ii)||E,j=m.type==="hidden";return p[v]=
p[v]&&!T,b[v]=b[v]&&j,u},{inputsUnused:{},onlyHiddenInputs:{}}),f=t.hasAttribute(this.binding(Tr));for(let[u,m]of o.entries())if(n.length===0||n.indexOf(u)>=0){let p=c[u],b=d[u];!f&&p&&!(s&&s.name==u)&&
!b&&l.append(Pc(u,"_unused_"),""),typeof m=="string"&&l.append(u,m)}return s&&r&&s.parentElement.removeChild(r),l.toString()}pushEvent(t,i,n,s,r,o={},a){this.pushWithReply(l=>this.putRef([{el:i,loading:!0,
lock:!0}],s,t,{...o,payload:l?.payload}),"event",{type:t,event:s,value:this.extractMeta(i,r,o.value),cid:this.targetComponentID(i,n,o)}).then(l=>{l.type==="ok"?a&&a(l.reply):this.logError("event.push-\
failed","Failed to push event",{error:l.error,type:t,phxEvent:s,el:i},l.context)})}pushFileProgress(t,i,n,s=function(){}){this.liveSocket.withinOwners(t.form,(r,o)=>{r.pushWithReply(null,"progress",{event:t.
getAttribute(r.binding(Dl)),ref:t.getAttribute(De),entry_ref:i,progress:n,cid:r.targetComponentID(t.form,o)}).then(a=>{a.type==="ok"?s():r.logError("upload.progress-push-failed","Failed to push file p\
rogress",{error:a.error,fileEl:t,entryRef:i,progress:n},a.context)})})}pushInput(t,i,n,s,r,o){if(!t.form)throw new Error("form events require the input to be inside a form");let a,l=We(n)?n:this.targetComponentID(
t.form,i,r),c=p=>this.putRef([{el:t,loading:!0,lock:!0},{el:t.form,loading:!0,lock:!0}],s,"change",{...r,payload:p?.payload}),d,f=this.extractMeta(t.form,{},r.value),u={};t instanceof HTMLButtonElement&&
(u.submitter=t),t.getAttribute(this.binding("change"))?d=this.serializeForm(t.form,u,[t.name]):d=this.serializeForm(t.form,u),h.isUploadInput(t)&&t.files&&t.files.length>0&&B.trackFiles(t,Array.from(t.
files)),a=B.serializeUploads(t);let m={type:"form",event:s,value:d,meta:{_target:r._target||"undefined",...f},uploads:a,cid:l};this.pushWithReply(c,"event",m).then(p=>{p.type==="ok"?h.isUploadInput(t)&&
h.isAutoUpload(t)?ts.onUnlock(t,()=>{if(B.filesAwaitingPreflight(t).length>0){let[b,v]=c();this.undoRefs(b,s,[t.form]),this.uploadFiles(t.form,s,i,E=>{o&&o(p.resp),this.triggerAwaitingSubmit(t.form),this.
undoRefs(b,s)},()=>this.undoRefs(b,s))}}):o&&o(p.resp):this.logError("event.input-push-failed","Failed to push input event",{error:p.error,inputEl:t,phxEvent:s},p.context)})}triggerAwaitingSubmit(t){let i=this.
getScheduledSubmit(t);if(i){let[n,s,r,o]=i;this.cancelSubmit(t),o()}}getScheduledSubmit(t){return this.formSubmits.find(([i,n,s,r])=>i.isSameNode(t))}scheduleSubmit(t,i,n,s,r){if(this.getScheduledSubmit(
t))return!0;this.formSubmits.push([t,i,n,s,r])}logBlockedSubmit(t,i,n,s,r=!1){let o=s.map(l=>l.name),a=r?`scheduled ${i}`:i;this.log("upload",()=>[`${a} not sent (${n}): ${o.join(", ")}`,{reason:n,uploads:o}],
{code:"upload.submit-blocked",metadata:()=>({event:i,reason:n,uploads:o,scheduled:r,formEl:t})})}cancelSubmit(t,i){this.formSubmits=this.formSubmits.filter(([n,s,r,o,a])=>n.isSameNode(t)?(i&&this.logBlockedSubmit(
t,a,i.reason,i.inputs,!0),this.undoRefs(s,a),!1):!0)}disableForm(t,i,n={}){let s=p=>!(rt(p,`${this.binding(qi)}=ignore`,p.form)||rt(p,"data-phx-update=ignore",p.form)),r=p=>p.hasAttribute(this.binding(
Sr)),o=p=>p.tagName=="BUTTON",a=p=>["INPUT","TEXTAREA"].includes(p.tagName),l=Array.from(Reflect.get(Object.getPrototypeOf(t),"elements",t)),c=l.filter(r),d=l.filter(o).filter(s),f=l.filter(a).filter(
s);d.forEach(p=>{p.setAttribute(Tt,p.disabled.toString()),p.disabled=!0}),f.forEach(p=>{p.setAttribute(Zn,p.readOnly.toString()),p instanceof HTMLInputElement&&p.files&&(p.setAttribute(Tt,p.disabled.toString()),
p.disabled=!0)});let u=c.concat(d).concat(f).map(p=>({el:p,loading:!0,lock:!0})),m=[{el:t,loading:!0,lock:!1},...u].reverse();return this.putRef(m,i,"submit",n)}pushFormSubmit(t,i,n,s,r,o){let a=d=>this.
disableForm(t,n,{...r,form:t,payload:d?.payload,submitter:s});h.putPrivate(t,"submitter",s);let l=this.targetComponentID(t,i),c=B.inputsWithUploadErrors(t);if(c.length>0)return this.logBlockedSubmit(t,
n,"entry-errors",c),this.cancelSubmit(t);if(B.hasUploadsInProgress(t)){let[d,f]=a(),u=()=>this.pushFormSubmit(t,i,n,s,r,o);return this.scheduleSubmit(t,d,r,u,n)}else if(B.inputsAwaitingPreflight(t).length>
0){let[d,f]=a(),u=()=>[d,f,r],m=(p,b)=>{this.logBlockedSubmit(t,n,p,b),this.undoRefs(d,n)};this.uploadFiles(t,n,i,p=>{let b=B.inputsAwaitingPreflight(t);if(b.length>0)return m("awaiting-preflight",b);
let v=this.extractMeta(t,{},r.value),E=this.serializeForm(t,{submitter:s});this.pushWithReply(u,"event",{type:"form",event:n,value:E,meta:v,cid:l}).then(T=>{T.type==="ok"?o(T.resp):this.logError("even\
t.submit-push-failed","Failed to push form submit",{error:T.error,phxEvent:n,formEl:t},T.context)})},m)}else if(!(t.hasAttribute(ie)&&t.classList.contains("phx-submit-loading"))){let d=this.extractMeta(
t,{},r.value),f=this.serializeForm(t,{submitter:s});this.pushWithReply(a,"event",{type:"form",event:n,value:f,meta:d,cid:l}).then(u=>{u.type==="ok"?o(u.resp):this.logError("event.submit-push-failed","\
Failed to push form submit",{error:u.error,phxEvent:n,formEl:t},u.context)})}}uploadFiles(t,i,n,s,r){let o=this.joinCount,a=B.activeFileInputs(t),l=a.length,c=[],d=(u,m)=>{let p=c.find(b=>b.reason===u);
p?p.inputs.push(m):c.push({reason:u,inputs:[m]})},f=()=>{l--,!(l>0)&&(c.length>0?(this.cancelSubmit(t,c[0]),r(c[0].reason,c[0].inputs)):s())};a.forEach(u=>{let m=new B(u,this,()=>{this.activeUploaders.
delete(m),m.entries().some(v=>v.isErrored())&&d("upload-failed",u),f()});this.activeUploaders.add(m);let p=m.entries().map(v=>v.toPreflightPayload());if(p.length===0){this.activeUploaders.delete(m),f();
return}let b={ref:u.getAttribute(De),entries:p,cid:this.targetComponentID(u.form,n)};this.log("upload",()=>["sending preflight request",b],{code:"upload.preflight-request",metadata:()=>({payload:b})}),
this.pushWithReply(null,"allow_upload",b).then(v=>{if(v.type==="ok")if(this.log("upload",()=>["got preflight response",v.resp],{code:"upload.preflight-response",metadata:()=>({response:v.resp})}),m.entries().
forEach(E=>{v.resp.entries&&!v.resp.entries[E.ref]&&this.handleFailedEntryPreflight(E.ref,"failed preflight",m)}),v.resp.error||Object.keys(v.resp.entries).length===0)(v.resp.error||[]).map(([T,j])=>{
this.handleFailedEntryPreflight(T,j,m)}),this.activeUploaders.delete(m),d("preflight-rejected",u),f();else{let E=T=>{this.channel.onError(()=>{this.joinCount===o&&T()})};m.initAdapterUpload(v.resp,E,this.
liveSocket)}else m.cancel(),this.activeUploaders.delete(m),this.logError("upload.push-failed","Failed to push upload",{error:v.error,phxEvent:i,formEl:t},v.context),d("preflight-failed",u),f()})})}handleFailedEntryPreflight(t,i,n){
if(n.isAutoUpload()){let s=n.entries().find(r=>r.ref===t.toString());s&&s.cancel()}else n.entries().map(s=>s.cancel());this.log("upload",()=>[`error for entry ${t}`,i],{code:"upload.preflight-rejected",
metadata:()=>({uploadRef:t,reason:i})})}dispatchUploads(t,i,n){let s=this.targetCtxElement(t)||this.el,r=h.findUploadInputs(s).filter(o=>o.name===i);r.length===0?this.logError("upload.input-not-found",
`no live file inputs found matching the name "${i}"`,{name:i},{attribution:"app"}):r.length>1?this.logError("upload.duplicate-input",`duplicate live file inputs found matching the name "${i}"`,{name:i,
inputs:r},{attribution:"app"}):h.dispatchEvent(r[0],Kr,{detail:{files:n}})}targetCtxElement(t){return We(t)?h.findComponent(this.id,t):t||null}pushFormRecovery(t,i,n,s){let r=this.binding("change"),o=i.
getAttribute(this.binding("target"))||i,a=i.getAttribute(this.binding(Ar))||i.getAttribute(this.binding("change")),l=Array.from(Reflect.get(Object.getPrototypeOf(t),"elements",t)).filter(f=>h.isFormAssociated(
f)&&f.name&&!f.hasAttribute(r));if(l.length===0){s();return}l.forEach(f=>f.hasAttribute(De)&&B.clearFiles(f));let c=l.find(f=>f.type!=="hidden")||l[0],d=0;this.withinTargets(o,(f,u)=>{let m=this.targetComponentID(
i,u);d++;let p=new CustomEvent("phx:form-recovery",{detail:{sourceElement:t}});C.exec(p,"change",a,this,c,["push",{_target:c.name,targetView:f,targetCtx:u,newCid:m,callback:()=>{d--,d===0&&s()}}])},n)}pushLinkPatch(t,i,n,s){
i=ti(i);let r=this.liveSocket.setPendingLink(i),o=t.isTrusted&&t.type!=="popstate",a=n?()=>this.putRef([{el:n,loading:o,lock:!0}],null,"click"):null,l=()=>this.liveSocket.redirect(window.location.href,
null,null);this.pushWithReply(a,"live_patch",{url:i}).then(c=>{c.type==="ok"?this.liveSocket.requestDOMUpdate(()=>{if(c.resp.link_redirect)this.liveSocket.replaceMain(i,null,s,r);else{if(c.resp.redirect)
return;this.liveSocket.commitPendingLink(r)&&(this.href=i),this.applyPendingUpdates(),s&&s(r)}}):l()})}getFormsForRecovery(){if(this.joinCount===0)return{};let t=this.binding("change");return h.all(document,
`#${CSS.escape(this.id)} form[${t}], [${at}="${CSS.escape(this.id)}"] form[${t}]`).filter(i=>i instanceof HTMLFormElement).filter(i=>i.getAttribute("id")).filter(i=>Reflect.get(Object.getPrototypeOf(i),
"elements",i).length>0).filter(i=>i.getAttribute(this.binding(Ar))!=="ignore").map(i=>{let n=i.cloneNode(!0);is(n,i,{onBeforeElUpdated:(r,o)=>(h.copyPrivates(r,o),r.getAttribute("form")===i.getAttribute(
"id")&&r.parentNode?(r.parentNode.removeChild(r),!1):!0)});let s=document.querySelectorAll(`[form="${CSS.escape(i.getAttribute("id"))}"]`);return Array.from(s).forEach(r=>{let o=r.cloneNode(!0);is(o,r),
h.copyPrivates(o,r),o.removeAttribute("form"),n.appendChild(o)}),n}).reduce((i,n)=>(i[n.getAttribute("id")]=n,i),Object.create(null))}findComponentOrClone(t,i=document){return h.findComponent(this.id,
t,i)?!0:h.all(i,`[${I}]`).some(n=>{let s=h.private(n,I),r=i!==document||this.ownsElement(n);return s&&r&&this.findComponentOrClone(t,s)})}maybePushComponentsDestroyed(t){let i=t.filter(s=>h.findComponent(
this.id,s)===null),n=(s,r)=>{this.isDestroyed()||this.logError("component.destroy-push-failed","Failed to push components destroyed",{error:s.error,cids:r},s.context)};if(i.length>0){i.forEach(o=>this.
rendered.resetRender(o));let s=Symbol();i.forEach(o=>this.destroyReports.set(o,s));let r=()=>i.filter(o=>this.destroyReports.get(o)!==s?!1:(this.destroyReports.delete(o),!0));this.pushWithReply(null,"\
cids_will_destroy",{cids:i}).then(o=>{o.type==="ok"?this.liveSocket.requestDOMUpdate(()=>{let a=r().filter(l=>!this.findComponentOrClone(l));a.length>0&&this.pushWithReply(null,"cids_destroyed",{cids:a}).
then(l=>{l.type==="ok"?this.rendered.pruneCIDs(l.resp.cids):n(l,a)})}):(r(),n(o,i))})}}ownsElement(t){let i=h.closestViewEl(t);return t.getAttribute(Je)===this.id||i&&i.id===this.id||!i&&this.isDead}submitForm(t,i,n,s,r={}){
h.putPrivate(t,ii,!0),Array.from(Reflect.get(Object.getPrototypeOf(t),"elements",t)).forEach(a=>h.putPrivate(a,ii,!0)),this.liveSocket.blurActiveElement(),this.pushFormSubmit(t,i,n,s,r,()=>{this.liveSocket.
restorePreviouslyActiveFocus()})}binding(t){return this.liveSocket.binding(t)}pushPortalElementId(t){this.portalElementIds.add(t)}dropPortalElementId(t){this.portalElementIds.delete(t)}destroyPortalElements(){
this.liveSocket.unloaded||this.portalElementIds.forEach(t=>{let i=document.getElementById(t);i&&i.remove()})}},Oc=Object.freeze({RenderingBuffer:Vi,ReportingBuffer:Cc});var ro=class{constructor(e,t,i={}){if(this.unloaded=!1,this.buffers=Oc,!t||t.constructor.name==="Object")throw new Error(`
      a phoenix Socket must be provided as the second argument to the LiveSocket constructor. For example:

          import {Socket} from "phoenix"
          import {LiveSocket} from "phoenix_live_view"
          let liveSocket = new LiveSocket("/live", Socket, {...})
      `);this.socket=new t(e,i),this.bindingPrefix=i.bindingPrefix||Ul,this.params=Yt(i.params||{}),this.viewLogger=i.viewLogger,this.metadataCallbacks=i.metadata||{},this.defaults=Object.assign(Vn(Bl),
i.defaults||{}),this.prevActive=null,this.silenced=!1,this.main=null,this.outgoingMainEl=null,this.clickStartedAtTarget=null,this.linkRef=1,this.roots={},this.href=window.location.href,this.pendingLink=
null,this.currentLocation=Vn(window.location),this.hooks=i.hooks||{},this.uploaders=i.uploaders||{},this.RenderingBuffer=Vi,this.loaderTimeout=i.loaderTimeout||Fl,this.disconnectedTimeout=i.disconnectedTimeout||
jl,this.reloadWithJitterTimer=null,this.maxReloads=i.maxReloads||kl,this.reloadJitterMin=i.reloadJitterMin||Sl,this.reloadJitterMax=i.reloadJitterMax||Al,this.failsafeJitter=i.failsafeJitter||Tl,this.
localStorage=i.localStorage||window.localStorage,this.sessionStorage=i.sessionStorage||window.sessionStorage,this.boundTopLevelEvents=!1,this.boundEventNames=new Set,this.blockPhxChangeWhileComposing=
i.blockPhxChangeWhileComposing||!1,this.cascadePhxRemoveOnNavigation=i.cascadePhxRemoveOnNavigation??!0,this.serverCloseRef=null,this.domCallbacks=Object.assign({jsQuerySelectorAll:null,onPatchStart:Yt(),
onPatchEnd:Yt(),onNodeAdded:Yt(),onBeforeElUpdated:Yt()},i.dom||{}),this.transitions=new Mc,this.currentHistoryPosition=parseInt(this.sessionStorage.getItem(Hi)||"0")||0,window.addEventListener("pageh\
ide",n=>{this.unloaded=!0}),this.socket.onOpen(()=>{this.isUnloaded()&&window.location.reload()})}version(){return"1.2.19"}isProfileEnabled(){return this.sessionStorage.getItem(Un)==="true"}attachDebugBuffer(e){
let t=this.RenderingBuffer;return this.RenderingBuffer=e,t}isDebugEnabled(){return this.sessionStorage.getItem(Ii)==="true"}isDebugDisabled(){return this.sessionStorage.getItem(Ii)==="false"}enableDebug(){
this.sessionStorage.setItem(Ii,"true")}enableProfiling(){this.sessionStorage.setItem(Un,"true")}disableDebug(){this.sessionStorage.setItem(Ii,"false")}disableProfiling(){this.sessionStorage.removeItem(
Un)}enableLatencySim(e){this.enableDebug(),console.log("latency simulator enabled for the duration of this browser session. Call disableLatencySim() to disable"),this.sessionStorage.setItem($n,e.toString())}disableLatencySim(){
this.sessionStorage.removeItem($n)}getLatencySim(){let e=this.sessionStorage.getItem($n);return e?parseInt(e):null}getSocket(){return this.socket}connect(){let e=window.location.hostname.toLowerCase();
(e==="localhost"||e.endsWith(".localhost"))&&!this.isDebugDisabled()&&this.enableDebug();let t=()=>{this.resetReloadStatus(),this.joinRootViews()?(this.bindTopLevelEvents(),this.socket.connect()):this.
main?this.socket.connect():this.bindTopLevelEvents({dead:!0}),this.joinDeadView()};["complete","loaded","interactive"].indexOf(document.readyState)>=0?t():document.addEventListener("DOMContentLoaded",
()=>t())}disconnect(e){this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.serverCloseRef&&(this.socket.off([this.serverCloseRef]),this.serverCloseRef=null),this.socket.disconnect(
e)}replaceTransport(e){this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.socket.replaceTransport(e),this.connect()}execJS(e,t,i=null){let n=new CustomEvent("phx:exec",{detail:{
sourceElement:e}});this.owner(e,s=>C.exec(n,i,t,s,e))}js(){return io(this,"js")}unload(){this.unloaded||(this.main&&this.isConnected()&&this.log(this.main,"socket",()=>["disconnect for page nav"],{code:"\
socket.page-navigation-disconnect"}),this.unloaded=!0,this.destroyAllViews(),this.disconnect())}triggerDOM(e,t){this.domCallbacks[e](...t)}time(e,t){if(!this.isProfileEnabled()||!console.time)return t();
console.time(e);let i=t();return console.timeEnd(e),i}log(e,t,i,n){let s=this.isDebugEnabled(),r=n?.level??"debug",o=!!n&&(r!=="debug"||s);if(!this.viewLogger&&!s&&!o)return;let[a,l]=i();this.viewLogger?
this.viewLogger(e,t,a,l):s&&Kl(e,t,a,l),o&&n&&Qr({level:r,code:n.code,message:a,viewId:e.id,metadata:n.metadata?.(),...n.context||{attribution:"unknown"}})}requestDOMUpdate(e){this.transitions.after(e)}requestNextDOMUpdate(e){
this.transitions.next(e)}asyncTransition(e){this.transitions.addAsyncTransition(e)}transition(e,t,i=function(){}){this.transitions.addTransition(e,t,i)}onChannel(e,t,i){e.on(t,n=>{let s=this.getLatencySim();
s?setTimeout(()=>i(n),s):i(n)})}reloadWithJitter(e,t){this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.disconnect();let i=this.reloadJitterMin,n=this.reloadJitterMax,s=Math.
floor(Math.random()*(n-i+1))+i,r=G.updateLocal(this.localStorage,window.location.pathname,Jr,0,o=>o+1);r>=this.maxReloads&&(s=this.failsafeJitter),this.reloadWithJitterTimer=setTimeout(()=>{e.isDestroyed()||
e.isConnected()||(e.destroy(),t?t():this.log(e,"join",()=>[`encountered ${r} consecutive reloads`],{code:"view.reload-attempts",metadata:()=>({tries:r})}),r>=this.maxReloads&&this.log(e,"join",()=>[`e\
xceeded ${this.maxReloads} consecutive reloads. Entering failsafe mode`],{code:"view.reload-failsafe",level:"error",metadata:()=>({tries:r,maxReloads:this.maxReloads})}),this.pendingLink!==null?window.
location.href=this.pendingLink:window.location.reload())},s)}getHookDefinition(e){if(e)return this.maybeInternalHook(e)||this.hooks[e]||this.maybeRuntimeHook(e)}maybeInternalHook(e){return e&&e.startsWith(
"Phoenix.")&&ac[e.split(".")[1]]}maybeRuntimeHook(e){let t=document.querySelector(`script[${Ui}="${CSS.escape(e)}"]`);if(!t)return;let i=window[`phx_hook_${e}`];if(!i||typeof i!="function"){Te("hook.r\
untime-not-function","a runtime hook must be a function",{runtimeHook:t,name:e},{attribution:"app"});return}let n=i();if(n&&(typeof n=="object"||typeof n=="function"))return n;Te("hook.runtime-invalid\
-return","runtime hook must return an object with hook callbacks or an instance of ViewHook",{runtimeHook:t,name:e},{attribution:"app"})}isUnloaded(){return this.unloaded}isConnected(){return this.socket.
isConnected()}getBindingPrefix(){return this.bindingPrefix}binding(e){return`${this.getBindingPrefix()}${e}`}channel(e,t){return this.socket.channel(e,t)}joinDeadView(){let e=document.body;if(e&&!this.
isPhxView(e)&&!this.isPhxView(document.firstElementChild)){let t=this.newRootView(e);t.setHref(this.getHref()),t.joinDead(),this.main||(this.main=t),window.requestAnimationFrame(()=>{t.execNewMounted(),
this.maybeScroll(history.state?.scroll)})}}joinRootViews(){let e=!1;return h.all(document,`${ni}:not([${Je}])`,t=>{if(!this.getRootById(t.id)){let i=this.newRootView(t);h.isPhxSticky(t)||i.setHref(this.
getHref()),i.join(),t.hasAttribute(ss)&&(this.main=i)}e=!0}),e}redirect(e,t,i){i&&G.setCookie(Cr,i,60),this.unload(),G.redirect(e,t)}replaceMain(e,t,i=null,n=this.setPendingLink(e)){if(!this.main)return;
let s=this.currentLocation.href;this.outgoingMainEl=this.outgoingMainEl||this.main.el;let r=h.findPhxSticky(document)||[],o=this.phxRemoveElementsForNavigation(this.outgoingMainEl,r),a=h.cloneNode(this.
outgoingMainEl,""),l=this.main;l.showLoader(this.loaderTimeout),l.destroy(),this.main=this.newRootView(a,t,s),this.main.setRedirect(e),this.transitionRemoves(o,l),this.main.join((c,d)=>{c===1&&this.commitPendingLink(
n)&&this.requestDOMUpdate(()=>{o.forEach(f=>{f.isSameNode(this.outgoingMainEl)||f.remove()}),r.forEach(f=>a.appendChild(f)),this.outgoingMainEl.replaceWith(a),this.outgoingMainEl=null,i&&i(n),d()})})}phxRemoveElementsForNavigation(e,t=h.
findPhxSticky(document)||[]){let i=`[${this.binding("remove")}]`;return(this.cascadePhxRemoveOnNavigation?[e,...h.all(e,i)]:[e]).filter(s=>s.matches(i)&&!h.isChildOfAny(s,t))}transitionRemoves(e,t,i){
let n=this.binding("remove"),s=r=>{r.preventDefault(),r.stopImmediatePropagation()};e.forEach(r=>{for(let a of this.boundEventNames)r.addEventListener(a,s,!0);let o=new CustomEvent("phx:exec",{detail:{
sourceElement:r}});C.exec(o,"remove",r.getAttribute(n),t,r)}),this.requestDOMUpdate(()=>{e.forEach(r=>{for(let o of this.boundEventNames)r.removeEventListener(o,s,!0)}),i&&i()})}isPhxView(e){return e.
getAttribute&&e.getAttribute(xe)!==null}newRootView(e,t,i){let n=new Lc(e,this,null,t,i);return this.roots[n.id]=n,n}owner(e,t){let i,n=h.closestViewEl(e);if(n)i=h.private(n,"view");else{if(!e.isConnected)
return null;i=this.main}return i&&t?t(i):i}withinOwners(e,t){this.owner(e,i=>t(i,e))}getViewByEl(e){let t=e.getAttribute(Ie);return xt(this.getRootById(t),i=>i.getDescendentByEl(e))}getRootById(e){return this.
roots[e]}destroyAllViews(){for(let e in this.roots)this.roots[e].destroy(),delete this.roots[e];this.main=null}destroyViewByEl(e){let t=this.getRootById(e.getAttribute(Ie));t&&t.id===e.id?(t.destroy(),
delete this.roots[t.id]):t&&t.destroyDescendent(e.id)}getActiveElement(){return document.activeElement}dropActiveElement(e){this.prevActive&&e.ownsElement(this.prevActive)&&(this.prevActive=null)}restorePreviouslyActiveFocus(){
this.prevActive&&this.prevActive!==document.body&&this.prevActive instanceof HTMLElement&&this.prevActive.focus()}blurActiveElement(){this.prevActive=this.getActiveElement(),this.prevActive!==document.
body&&this.prevActive instanceof HTMLElement&&this.prevActive.blur()}bindTopLevelEvents({dead:e}={}){if(this.serverCloseRef===null&&(this.serverCloseRef=this.socket.onClose(i=>{if(i&&i.code===1e3&&this.
main)return this.reloadWithJitter(this.main)})),this.boundTopLevelEvents)return;this.boundTopLevelEvents=!0,document.body.addEventListener("click",function(){}),window.addEventListener("pageshow",i=>{
i.persisted&&(this.getSocket().disconnect(),this.withPageLoading({to:window.location.href,kind:"redirect"}),window.location.reload())},!0),e||this.bindNav(),this.bindClicks(),e||this.bindForms(),this.
bind({keyup:"keyup",keydown:"keydown"},(i,n,s,r,o,a)=>{let l=r.getAttribute(this.binding(Hl)),c=i.key&&i.key.toLowerCase();if(l&&l.toLowerCase()!==c)return;let d={key:i.key,...this.eventMeta(n,i,r)};C.
exec(i,n,o,s,r,["push",{data:d}])}),this.bind({blur:"focusout",focus:"focusin"},(i,n,s,r,o,a)=>{if(!a){let l={...this.eventMeta(n,i,r)};C.exec(i,n,o,s,r,["push",{data:l}])}}),this.bind({blur:"blur",focus:"\
focus"},(i,n,s,r,o,a)=>{if(a==="window"){let l=this.eventMeta(n,i,r);C.exec(i,n,o,s,r,["push",{data:l}])}}),this.on("dragover",i=>i.preventDefault());let t=new WeakMap;this.on("dragenter",i=>{let n=i.
target&&h.elementFromTarget(i.target);if(!n)return;let s=rt(n,this.binding(Mi));if(!(!s||!(s instanceof HTMLElement))&&Yl(i)){let r=(t.get(s)||0)+1;t.set(s,r),r===1&&this.js().addClass(s,Nn)}}),this.on(
"dragleave",i=>{let n=i.target&&h.elementFromTarget(i.target);if(!n)return;let s=rt(n,this.binding(Mi));if(!s||!(s instanceof HTMLElement))return;let r=t.get(s);r!==void 0&&(r>1?t.set(s,r-1):(t.delete(
s),this.js().removeClass(s,Nn)))}),this.on("drop",i=>{let n=i.target&&h.elementFromTarget(i.target);if(!n)return;i.preventDefault();let s=rt(n,this.binding(Mi));if(!s||!(s instanceof HTMLElement)||(t.
delete(s),this.js().removeClass(s,Nn),!i.dataTransfer))return;let r=s.getAttribute(this.binding(Mi)),o=r&&document.getElementById(r),a=Array.from(i.dataTransfer.files||[]);!o||!(o instanceof HTMLInputElement)||
o.disabled||a.length===0||!(o.files instanceof FileList)||(B.trackFiles(o,a,i.dataTransfer),o.dispatchEvent(new Event("input",{bubbles:!0})))}),this.on(Kr,i=>{let n=i.target&&h.elementFromTarget(i.target);
if(!h.isUploadInput(n))return;let s=Array.from(i.detail.files||[]).filter(r=>r instanceof File||r instanceof Blob);B.trackFiles(n,s),n.dispatchEvent(new Event("input",{bubbles:!0}))})}eventMeta(e,t,i){
let n=this.metadataCallbacks[e];return n?n(t,i):{}}setPendingLink(e){return this.linkRef++,this.pendingLink=e,this.resetReloadStatus(),this.linkRef}resetReloadStatus(){G.deleteCookie(Cr)}commitPendingLink(e){
return this.linkRef!==e?!1:(this.pendingLink!==null&&(this.href=this.pendingLink,this.pendingLink=null),!0)}getHref(){return this.href}hasPendingLink(){return!!this.pendingLink}bind(e,t){for(let i in e){
let n=e[i];this.on(n,s=>{let r=this.binding(i),o=this.binding(`window-${i}`),a=s.target instanceof Element&&s.target.getAttribute(r);s.target instanceof Element&&(a?this.debounce(s.target,s,n,()=>{this.
withinOwners(s.target,l=>{t(s,i,l,s.target,a,null)})}):h.all(document,`[${o}]`,l=>{let c=l.getAttribute(o);this.debounce(l,s,n,()=>{this.withinOwners(l,d=>{t(s,i,d,l,c,"window")})})}))})}}bindClicks(){
this.on("mousedown",e=>this.clickStartedAtTarget=e.target),this.bindClick()}bindClick(){let e=this.binding("click");window.addEventListener("click",t=>{let i=t.target&&h.elementFromTarget(t.target);if(!i)
return;t.detail===0&&(this.clickStartedAtTarget=i);let n=this.clickStartedAtTarget||i;if(i=rt(i,e),this.dispatchClickAway(t,n),this.clickStartedAtTarget=null,!i)return;let s=i.getAttribute(e);if(!s){h.
isNewPageClick(t,window.location)&&this.unload();return}i.getAttribute("href")==="#"&&t.preventDefault(),!i.hasAttribute(ie)&&this.debounce(i,t,"click",()=>{this.withinOwners(i,r=>{C.exec(t,"click",s,
r,i,["push",{data:this.eventMeta("click",t,i)}])})})},!1)}dispatchClickAway(e,t){let i=this.binding("click-away"),n=t.closest(`[${Xe}]`),s=n&&h.byId(n.getAttribute(Xe));h.all(document,`[${i}]`,r=>{let o=t;
n&&!n.contains(r)&&(o=s),r.isSameNode(o)||r.contains(o)||!C.isVisible(t)||this.withinOwners(r,a=>{let l=r.getAttribute(i);C.isVisible(r)&&C.isInViewport(r)&&C.exec(e,"click",l,a,r,["push",{data:this.eventMeta(
"click",e,e.target)}])})})}bindNav(){if(!G.canPushState())return;history.scrollRestoration&&(history.scrollRestoration="manual");let e=null;window.addEventListener("scroll",i=>{e!=null&&clearTimeout(e),
e=setTimeout(()=>{G.updateCurrentState(n=>Object.assign(n,{scroll:window.scrollY}))},100)});let t=null;window.navigation&&window.navigation.addEventListener("currententrychange",i=>{t=i.navigationType===
"traverse"?i.from:null}),window.addEventListener("popstate",i=>{let n=t;if(t=null,!this.isNewLocation(window.location))return;let{type:s,backType:r,id:o,scroll:a,position:l}=i.state||{},c=window.location.
href,d=n?window.navigation.currentEntry.index>n.index:l>this.currentHistoryPosition,f=d?s:r||s,m={href:c,patch:f==="patch",pop:!0,direction:d?"forward":"backward"};if(!this.dispatchBeforeNavigate(m)){
n?window.navigation.traverseTo(n.key):d?history.back():history.forward();return}this.registerNewLocation(window.location),this.currentHistoryPosition=l||0,this.sessionStorage.setItem(Hi,this.currentHistoryPosition.
toString()),h.dispatchEvent(window,"phx:navigate",{detail:m}),this.requestDOMUpdate(()=>{let p=()=>{this.maybeScroll(a)};this.main&&this.main.isConnected()&&f==="patch"&&o===this.main.id?this.main.pushLinkPatch(
i,c,null,p):this.replaceMain(c,null,p)})},!1),window.addEventListener("click",i=>{let n=i.target&&h.elementFromTarget(i.target);if(!n)return;let s=rt(n,jn),r=s&&s.getAttribute(jn);if(!r||!this.main||h.
wantsNewTab(i,s))return;let o=s.href instanceof SVGAnimatedString?s.href.baseVal:s.href,a=s.getAttribute(br);if(a!=="replace"&&a!=="push")throw new Error(`expected ${br} to be "replace" or "push", got\
: ${a}`);if(r!=="patch"&&r!=="redirect")throw new Error(`expected ${jn} to be "patch" or "redirect", got: ${r}`);if(i.preventDefault(),i.stopImmediatePropagation(),this.pendingLink===o)return;let l={href:o,
patch:r==="patch",pop:!1,direction:"forward"},c=s.getAttribute(this.binding("click")),d=()=>{c&&this.requestDOMUpdate(()=>this.execJS(s,c,"click"))};if(!this.dispatchBeforeNavigate(l)){d();return}this.
requestDOMUpdate(()=>{r==="patch"?this.pushHistoryPatch(i,o,a,s):this.historyRedirect(i,o,a,null,s),d()})},!1)}maybeScroll(e){typeof e=="number"&&requestAnimationFrame(()=>{window.scrollTo(0,e)})}dispatchEvent(e,t={}){
h.dispatchEvent(window,`phx:${e}`,{detail:t})}dispatchEvents(e){e.forEach(([t,i])=>this.dispatchEvent(t,i))}withPageLoading(e,t){h.dispatchEvent(window,"phx:page-loading-start",{detail:e});let i=()=>h.
dispatchEvent(window,"phx:page-loading-stop",{detail:e});return t?t(i):i}dispatchBeforeNavigate(e){return h.dispatchEvent(window,"phx:before-navigate",{detail:e})}pushHistoryPatch(e,t,i,n){if(!this.isConnected()||
!(this.main&&this.main.isMain()))return G.redirect(t);this.withPageLoading({to:t,kind:"patch"},s=>{this.main.pushLinkPatch(e,t,n,r=>{this.historyPatch(t,i,r),s()})})}historyPatch(e,t,i=this.setPendingLink(
e)){this.commitPendingLink(i)&&(this.currentHistoryPosition++,this.sessionStorage.setItem(Hi,this.currentHistoryPosition.toString()),G.updateCurrentState(n=>({...n,backType:"patch"})),G.pushState(t,{type:"\
patch",id:this.main.id,position:this.currentHistoryPosition},e),h.dispatchEvent(window,"phx:navigate",{detail:{patch:!0,href:e,pop:!1,direction:"forward"}}),this.registerNewLocation(window.location),this.
requestNextDOMUpdate(()=>this.main.applyPendingUpdates()))}historyRedirect(e,t,i,n,s){let r=s&&e.isTrusted&&e.type!=="popstate";if(r&&s.classList.add("phx-click-loading"),!this.isConnected()||!(this.main&&
this.main.isMain()))return G.redirect(t,n);t=ti(t);let o=window.scrollY;this.withPageLoading({to:t,kind:"redirect"},a=>{this.replaceMain(t,n,l=>{l===this.linkRef&&(this.currentHistoryPosition++,this.sessionStorage.
setItem(Hi,this.currentHistoryPosition.toString()),G.updateCurrentState(c=>({...c,backType:"redirect"})),G.pushState(i,{type:"redirect",id:this.main.id,scroll:o,position:this.currentHistoryPosition},t),
h.dispatchEvent(window,"phx:navigate",{detail:{href:t,patch:!1,pop:!1,direction:"forward"}}),this.registerNewLocation(window.location)),r&&s.classList.remove("phx-click-loading"),a()})})}registerNewLocation(e){
return this.isNewLocation(e)?(this.currentLocation=Vn(e),!0):!1}isNewLocation(e){let{pathname:t,search:i}=this.currentLocation;return t+i!==e.pathname+e.search}bindForms(){let e=0,t=!0;this.on("submit",
i=>{if(!(i.target instanceof HTMLFormElement))return;let n=i.target.getAttribute(this.binding("submit")),s=i.target.getAttribute(this.binding("change"));!t&&s&&!n&&(t=!0,i.preventDefault(),this.withinOwners(
i.target,r=>{r.disableForm(i.target,s),window.requestAnimationFrame(()=>{h.isUnloadableFormSubmit(i)&&this.unload(),i.target.submit()})}))}),this.on("submit",i=>{if(!(i.target instanceof HTMLFormElement))
return;let n=i.target.getAttribute(this.binding("submit"));if(!n){h.isUnloadableFormSubmit(i)&&this.unload();return}i.preventDefault(),this.withinOwners(i.target,s=>{C.exec(i,"submit",n,s,i.target,["p\
ush",{submitter:i.submitter}])})});for(let i of["change","input"])this.on(i,n=>{if(!h.isFormAssociated(n.target))return;if(n instanceof CustomEvent&&n.target.form===void 0){if(n.detail&&n.detail.dispatcher)
throw new Error(`dispatching a custom ${i} event is only supported on input elements inside a form`);return}let s=n.target,r=this.binding("change");if(this.blockPhxChangeWhileComposing&&n instanceof InputEvent&&
n.isComposing){let m=`composition-listener-${i}`;h.private(s,m)||(h.putPrivate(s,m,!0),s.addEventListener("compositionend",()=>{s.dispatchEvent(new Event(i,{bubbles:!0})),h.deletePrivate(s,m)},{once:!0}));
return}let o=s.getAttribute(r),a=s.form&&s.form.getAttribute(r),l=o||a;if(!l||s.type==="number"&&s.validity&&s.validity.badInput)return;let c=o?s:s.form,d=e;e++;let{at:f,type:u}=h.private(s,"prev-iter\
ation")||{};f===d-1&&i==="change"&&u==="input"||(h.putPrivate(s,"prev-iteration",{at:d,type:i}),this.debounce(s,n,i,()=>{this.withinOwners(c,m=>{h.putPrivate(s,$i,!0),C.exec(n,"change",l,m,s,["push",{
_target:s.name,dispatcher:c}])})}))});this.on("reset",i=>{let n=i.target;h.resetForm(n);let s=Array.from(Reflect.get(Object.getPrototypeOf(n),"elements",n)).find(r=>"type"in r&&r.type==="reset");s&&window.
requestAnimationFrame(()=>{s.dispatchEvent(new Event("input",{bubbles:!0,cancelable:!1}))})})}debounce(e,t,i,n){if(i==="blur"||i==="focusout")return n();let s=this.binding(Ll),r=this.binding(Ol),o=this.
defaults.debounce.toString(),a=this.defaults.throttle.toString();this.withinOwners(e,l=>{let c=()=>!l.isDestroyed()&&document.body.contains(e);h.debounce(e,t,s,o,r,a,c,()=>{n()})})}silenceEvents(e){this.
silenced=!0,e(),this.silenced=!1}on(e,t){this.boundEventNames.add(e),window.addEventListener(e,i=>{this.silenced||t(i)})}jsQuerySelectorAll(e,t,i){let n=this.domCallbacks.jsQuerySelectorAll;return n?n(
e,t,i):i()}},Mc=class{constructor(){this.nextOps=[],this.transitions=new Set,this.promises=new Set,this.pendingOps=[]}reset(){this.transitions.forEach(e=>{clearTimeout(e),this.transitions.delete(e)}),
this.promises.clear(),this.flushPendingOps()}after(e){this.size()===0?e():this.pushPendingOp(e)}next(e){this.size()===0?e():this.nextOps.push(e)}addTransition(e,t,i){t();let n=setTimeout(()=>{this.transitions.
delete(n),i(),this.flushPendingOps()},e);this.transitions.add(n)}addAsyncTransition(e){this.promises.add(e),e.then(()=>{this.promises.delete(e),this.flushPendingOps()})}pushPendingOp(e){this.pendingOps.
push(e)}size(){return this.transitions.size+this.promises.size}flushPendingOps(){if(this.size()>0)return;let e=this.nextOps.shift()||this.pendingOps.shift();e&&(e(),this.flushPendingOps())}};var ae="[data-phx-session]",Y="waxwing:error",Fe="waxwing:flash",Ji="waxwing:navigate",Ke="data-waxwing-shown",oo="waxwing:applied",Wi={},ao=new WeakMap,ne=new WeakSet,lt=new WeakSet,Xi=new WeakSet,cs=!1;
function y(e,t){(Wi[e]??(Wi[e]=[])).push(t)}function N(e,...t){for(let i of Wi[e]??[])i(...t)}function q(e,t){addEventListener(`phx:${e}`,i=>t(i.detail,i))}function he(e){dispatchEvent(new CustomEvent(
`phx:${Y}`,{detail:e}))}function _t(e,t){let i={};ao.set(i,t),(e.e??(e.e=[])).unshift([oo,i])}function lo(e={}){let t=[];return q("update",()=>t.splice(0).forEach(i=>i())),q(oo,i=>ao.get(i)?.()),{...e,
onPatchStart(i){e.onPatchStart?.(i),N("patching",i,n=>t.push(n))},onBeforeElUpdated(i,n){i!==n&&N("element",i,n),e.onBeforeElUpdated?.(i,n)},onNodeAdded(i){N("added",i),e.onNodeAdded?.(i)},onPatchEnd(i){
let n=P(i);n&&!cs&&N("patched",n),e.onPatchEnd?.(i)}}}var P=e=>e.closest(ae),me=e=>e.phxPrivate??(e.phxPrivate={}),si=e=>me(P(e)??e).view;function se(e){let t=si(e);return t!==void 0&&t.channel.canPush()&&
!t.isJoinPending()}function co(e){se(e)&&si(e)?.pushFormRecovery(e,e,document,()=>{})}async function ri(e,t,i){return ne.add(i),(await si(e)?.pushWithReply(null,t,i))?.resp}async function ho(e,t,i){let n=si(
e),s=i&&(()=>n?.putRef([{el:i,loading:!0,lock:!0}],null,"click")),r={to:t.url,kind:"patch"};dispatchEvent(new CustomEvent("phx:page-loading-start",{detail:r})),await n?.pushWithReply(s,"live_patch",t),
dispatchEvent(new CustomEvent("phx:page-loading-stop",{detail:r}))}async function ds(e,t,i){lt.add(i);let n=await ri(e,t,i);return n?.reason==="connection_lost"?void 0:n}function Ki(e,t){let i=si(e);if(i){
cs=!0;try{i.performPatch(new Ct(i,e,t,new Set,null,{withChildren:!0}),!1)}finally{cs=!1}}}function ze(e,t){let i=window.waxwing?.texts?.[e];return typeof i=="string"?i:t}var Ic=["turbo:load","htmx:afterSettle","htmx:historyRestore","htmx:after:swap"],Hc=["htmx:historyCacheHit","htmx:historyCacheMiss","htmx:before:history:restore"],Dc=8e3,Gi={push:history.pushState.bind(
history),replace:history.replaceState.bind(history)},Ce=()=>location.pathname+location.search,Ne=()=>history.state,fs=e=>e==null||Object.getPrototypeOf(e)===Object.prototype,zi=e=>!!(e?.turbo&&window.
Turbo||e?.htmx&&window.htmx),ue=Ne()?.waxwing??Ce(),li=0,ci=Ce(),hs=!1,fo,ct,po=[],Pt=()=>ct!==void 0;function mo(e){Pt()?po.push(e):e()}function go(){oi({}),ai(),history.pushState=uo(Gi.push),history.
replaceState=uo(Gi.replace),addEventListener("popstate",Fc);let e=window.Turbo?.session?.history;e?.started&&(removeEventListener("popstate",e.onPopState),addEventListener("popstate",e.onPopState)),addEventListener(
"click",({target:i})=>{i instanceof Element&&i.closest('a[href^="#"]')&&us(Ne())&&oi({type:"patch"})},!0);for(let i of Ic)addEventListener(i,()=>setTimeout(ms));let t=()=>Ce()===ci?hs:us(Ne());for(let i of Hc)
addEventListener(i,n=>t()&&n.preventDefault());Nc()}function ps(e,t){e!==location.href&&(oi({type:"patch"}),Gi[t]({...fs(Ne())&&Ne(),type:"patch",waxwing:ue,scroll:scrollY},"",e),vo(),ai(),wo(!1),requestAnimationFrame(
()=>document.getElementById(location.hash.slice(1))?.scrollIntoView()))}function oi(e){if(!fs(Ne()))return;let t=window.htmx&&e.type&&{htmx:!0};Gi.replace({...Ne(),...t,...e,waxwing:ue},"")}function vo(){
ci=Ce();let e=window.Turbo?.session?.history;e&&(e.location=new URL(location.href))}function ai(){fo={page:ue,key:window.navigation?.currentEntry?.key}}function uo(e){return(t,i,n)=>{let{pathname:s,search:r}=new URL(
n||location.href,document.baseURI),o=s+r!==Ce(),a=o&&(s!==location.pathname||t?.turbo||t?.htmx),l=a?s+r:Ce()===ci?ue:Ne()?.waxwing;a&&t?.htmx&&oi({htmx:!0}),e(fs(t)?{...t,waxwing:l}:t,i,n),o&&bo(l??Ce())}}
var us=e=>!Pt()&&e?.waxwing===ue&&document.querySelector(ae)!==null;function Fc(e){let t=e.state,i=Ce()===ci;if(hs=us(t),hs){if(zi(t)&&e.stopImmediatePropagation(),vo(),ai(),i)return void(zi(t)&&scrollTo(
scrollX,t?.scroll??0));li+=1,N("moved",t?.scroll),wo(!0)}else i?(t||oi({type:"patch"}),Pt()||ai()):t?.type==="patch"&&t.waxwing!==ue&&!zi(t)?location.reload():bo(t?.waxwing??Ce())}function bo(e){[ue,ci]=
[e,Ce()],li+=1,clearTimeout(ct),ct=setTimeout(ms,zi(Ne())?Dc:0)}function ms(){clearTimeout(ct),ct=void 0,ai();for(let e of po.splice(0))e();N("arrived")}function Nc(){let e=(i,n)=>addEventListener(i,s=>n(
s.detail)),t=()=>{let{page:i,key:n}=fo;!Pt()||!n||!document.querySelector(ae)||(clearTimeout(ct),[ue,ct]=[i,void 0],he({reason:"handler_down"}),window.navigation.traverseTo(n).finished?.then(ms,()=>{}))};
e("htmx:historyCacheMiss",({xhr:i})=>i?.addEventListener("error",t)),e("htmx:historyCacheMissLoadError",t),e("htmx:error",({ctx:i,error:n})=>{i?.request?.headers?.["HX-History-Restore-Request"]&&n?.name!==
"AbortError"&&t()})}function wo(e){dispatchEvent(new CustomEvent("phx:navigate",{detail:{href:location.href,patch:!0,pop:e}}))}var jc=new Map([["busy","too many calls wait for the backend; try again"],["connection_lost","the backend may have received it; the part joins again"],["handler_down","check that the backend runs at t\
he address of `handler` in waxwing.app.toml"],["handler_no_answer","`waxwing handler` shows the cause, and the backend's log an exception"],["not_connected","it was not sent, because the part was not \
ready within 8 seconds, or has left"],["state_too_large","keep large data in your database, and only its key in the state"],["token_expired","the page has no valid token; check the backend's clock, an\
d its caches"],["too_many_events","slow the events down with phx-debounce or phx-throttle"],["unauthenticated","check that WAXWING_APP of the backend belongs to these nodes"]]),Uc=`busy channel_lost c\
onnection_lost draining handler_down handler_no_answer
  not_connected token_expired too_many_events`.split(/\s+/),Yi=({reason:e=""})=>Uc.includes(e);function O(e){console.error(`waxwing: ${e}`)}function dt(e,{reason:t="refused",message:i}){let n=[i,jc.get(
t)].filter(Boolean).join("; ");O(`${e} (${t})${n&&`: ${n}`}`)}var $c=3e4,gs="phx-trigger-action",Bc=["htmx:afterRequest","htmx:finally:request"],qc=["htmx:sendError","htmx:error"],yo=new WeakSet;function Eo(){let e=({target:n})=>{n instanceof HTMLAnchorElement&&
(yo.has(n)||P(n))&&he({reason:"handler_down"})};for(let n of qc)addEventListener(n,e);let t=new WeakMap;y("answer",(n,s,r)=>{let{diff:o,redirect:a}=r,l=o?.e?.filter(([f])=>f===Ji).at(-1)?.[1];if(!a&&!l)
return;if(ne.has(s)&&performance.now()<(t.get(n)??-1/0)+$c)return void delete r.redirect;if(t.set(n,performance.now()),a)return;let{to:c,replace:d}=l;if(typeof c!="string"||!Vc(c))return O(`${n.id} ca\
n't navigate to "${c}"; name a path of this site, or use redirect`);_t(o,()=>setTimeout(()=>n.isConnected&&di(c,d===!0,n)))});let i=new WeakSet;y("element",(n,s)=>{n.hasAttribute(gs)&&i.add(n),s.hasAttribute(
gs)?i.has(n)&&s.removeAttribute(gs):i.delete(n)})}function Vc(e){try{let{protocol:t,host:i}=new URL(e,location.href);return t===location.protocol&&i===location.host}catch{return!1}}function di(e,t,i){
let{href:n}=new URL(e,location.href),s=Object.assign(document.createElement("a"),{href:n,hidden:!0});yo.add(s),t&&(s.setAttribute("data-turbo-action","replace"),s.setAttribute("hx-push-url",window.htmx?.
version.startsWith("2.")?"unset":"false"),s.setAttribute("hx-replace-url","true"));let r=i&&P(i);r?r.after(s):document.body.append(s),window.htmx?.process(s);let o=!1;s.addEventListener("click",l=>o=l.
defaultPrevented);for(let l of Bc)s.addEventListener(l,()=>setTimeout(()=>s.remove()));let a=l=>{l.defaultPrevented||!t||(l.preventDefault(),location.replace(n))};addEventListener("click",()=>addEventListener(
"click",a),{capture:!0,once:!0}),s.click(),removeEventListener("click",a),o||s.remove()}var vs="data-waxwing-query",ys="unknown",Wc="waxwing:merge",Jc=500,Xc=3e4,ge=new Map,Qi=new Map,ko=new WeakMap,bs,tn=e=>new URL(e,location.href).search;function Lt(e){let t=new URLSearchParams(e);return t.
sort(),e===ys?e:`?${t}`}var Zi=e=>e!==void 0&&Lt(e)===Lt(location.search);function So(){let e=new URL(performance.getEntriesByType("navigation")[0]?.name??"",location.href),t=e.pathname+e.search!==location.
pathname+location.search,i=new WeakSet(t?document.querySelectorAll("[data-phx-main]"):[]),n=s=>{if(ge.has(s))return;let r=s.getAttribute(vs)??(i.has(s)?ys:location.search);s.setAttribute(vs,r),s.hasAttribute(
Ke)||s.setAttribute(Ke,Lt(location.search)),ge.set(s,{query:r,page:ue,pending:0,failures:0}),queueMicrotask(()=>Ot(s,!0))};y("entered",(s,{follows:r})=>(r||s.hasAttribute(vs))&&n(s)),y("main",n),y("le\
ft",s=>ge.delete(s)),y("joined",s=>{ge.get(s)?.pending===0&&ws(s),Ot(s)}),y("push",(s,{url:r})=>{let o=ge.get(s);o&&r!==void 0&&(o.pending+=1)}),y("answer",(s,r,o)=>Kc(r,o)),y("ended",zc),y("moved",s=>{
for(let r of ge.values())r.scroll=s;en(!0)}),y("arrived",()=>en(!1))}function Ao(e,t,i){let n=new URL(e,location.href),s=i&&P(i),r=s&&ge.has(s)?s:document.querySelector("[data-phx-main]");if(!r||n.origin+
n.pathname!==location.origin+location.pathname)return di(n.href,t==="replace",i);if([...Qi.keys()].at(-1)?.url===n.href)return;let o={url:n.href};Qi.set(o,{kind:t,moves:li}),ho(r,o,i)}function Kc(e,t){
let{live_patch:i,diff:n}=t;if(delete t.live_patch,!i||e.url&&ne.has(e))return;let s=n?.e?.find(([r])=>r===Wc)?.[1].query;ko.set(e,{query:tn(i.to),kind:i.kind,changes:s})}function zc(e,t,i){let[n,s,r]=[
ge.get(e),Qi.get(t),ko.get(t)],{url:o}=t;if(Qi.delete(t),n&&o!==void 0&&(n.pending-=1),i){se(e)&&ws(e),s?queueMicrotask(()=>Ot(e)):n&&o!==void 0&&Yc(e,n,t,i);return}let a=r?.query??(o===void 0?void 0:
tn(o));a!==void 0&&(n&&Object.assign(n,{query:a,refused:void 0,failures:0}),ws(e),queueMicrotask(()=>mo(()=>{if(!e.isConnected)return;if(!(s?s.moves===li:r!==void 0))return Ot(e);let c=r?To(r.changes?
Gc(r.changes,a):a):o;bs=void 0,ps(c,r?.kind??s.kind),en(!0)})))}function ws(e){let t=ge.get(e)?.query;t!==void 0&&e.setAttribute(Ke,Lt(t))}var To=e=>location.origin+location.pathname+e;function Gc(e,t){
let i=new URLSearchParams(location.search);for(let[n,s]of Object.entries(e)){i.delete(n);for(let r of s)i.append(n,r)}return Lt(`${i}`)===Lt(t)?t:tn(`?${i}`)}function Yc(e,t,i,n){if(Yi(n)){let r=Math.
min(Jc*2**t.failures++,Xc);return void setTimeout(()=>se(e)&&Ot(e),r)}lt.has(i)&&dt(`the new address of ${e.id} has failed`,n);let s=t.refused=tn(i.url);Zi(s)&&!Zi(bs)&&t.page===ue&&t.query!==ys&&ps(To(
bs=t.query),"replace"),queueMicrotask(()=>en(!1))}function en(e){for(let[t,i]of ge)i.isAwaited||(i.isAwaited=e),Ot(t)}function Ot(e,t=!1){let i=ge.get(e);if(!i||i.pending>0||!e.isConnected||Pt()&&!t)return;
let{query:n,refused:s,isAwaited:r,scroll:o}=i;if(i.isAwaited=!1,Zi(n))Object.assign(i,{page:ue,refused:void 0,scroll:void 0}),o!==void 0&&requestAnimationFrame(()=>scrollTo(scrollX,o));else if(!Zi(s)){
let a={url:location.href};r||lt.add(a),ri(e,"live_patch",a)}}var Co="form[phx-submit], a[data-phx-link], a[phx-click]",Qc=/^(data-)?hx-(get|post|put|patch|delete|action)$/,Es=e=>e.getAttributeNames().some(t=>Qc.test(t)),ks=e=>e instanceof Element&&e.matches(Co)&&
P(e)!==null;function Ro(){let e=({target:t})=>{let i=t instanceof Element&&t.closest(t.matches("form")?"form":"a");"Turbo"in window&&ks(i)&&i.setAttribute("data-turbo","false")};for(let t of["click","\
submit"])addEventListener(t,e,!0);addEventListener("htmx:beforeProcessNode",({target:t})=>ks(t)&&t.setAttribute("hx-boost","false"),!0),addEventListener("htmx:before:init",t=>{let{target:i}=t;ks(i)&&!Es(
i)&&t.preventDefault()},!0),y("entered",_o),y("patching",xo),y("element",(t,i)=>{window.htmx&&Es(t)&&!Es(i)&&queueMicrotask(()=>window.htmx?.process(t,!0))}),y("added",t=>t instanceof Element&&xo(t))}
var Ss=new Set;function xo(e){let t=window.htmx&&P(e);!t||Ss.has(t)||(Ss.add(t),queueMicrotask(()=>{Ss.delete(t),_o(t),window.htmx?.process(t)}))}function _o(e){for(let t of e.querySelectorAll(Co))(t.
_htmx??t["htmx-internal-data"])?.boosted&&(t.setAttribute("hx-boost","false"),window.htmx?.process(t,!0))}var Mo={click:/^data-(bs-)?(toggle|dismiss|slide|slide-to)=|^(@|x-on:)click\b[^=]*\.prevent|^data-action=.*:prevent/s,submit:/^(@|x-on:)submit\b[^=]*\.prevent|^data-action=.*:prevent/s},Io=new WeakSet,
Ho=new WeakSet,Po=new WeakSet,As,Mt,hi=(e,t)=>e instanceof Element?e.closest(t):null,Do=e=>e&&P(e)&&e.getAttribute("data-confirm");function nn(e){e.preventDefault(),e.stopImmediatePropagation()}function Lo(e,t){
let i=Do(hi(e.target,t));i&&!confirm(i)&&nn(e)}function Zc(){let e=confirm.bind(window);window.confirm=(t="")=>{let i=As?.eventPhase?As:window.event;if(!i)return e(t);let n=[i.submitter,i.target].map(
a=>Do(hi(a,"[data-confirm]"))).find(a=>a&&`${t}`.includes(a)),s=a=>a===i||i.submitter?.contains(a.target),o=(Mt&&Mt.question===n&&s(Mt.event)?Mt:void 0)?.answer??e(t);return n&&(Mt={event:i,question:n,
answer:o}),setTimeout(()=>Mt=void 0),o||Io.add(i),o}}function ed(e){let t=`on${e.type}`;for(let i of e.composedPath()){let n=i[t];typeof n!="function"||Po.has(n)||Po.add(i[t]=s=>{let r=(i[t]=n).call(i,
s);return r===!1&&Ho.add(s),r})}}function Oo(e,t){if(!e.defaultPrevented||!t)return;if(Io.has(e))return nn(e);let i=e.composedPath(),n=i.slice(0,i.indexOf(t)+1).flatMap(o=>o.getAttributeNames?.().map(
a=>`${a}=${o.getAttribute(a)}`)??[]).some(o=>Mo[e.type].test(o));if(window.waxwing?.sendPrevented||n&&!Ho.has(e))return;let s=t.getAttribute(`phx-${e.type}`)??t.getAttribute("href");O(`the ${e.type} "${s}\
" is not sent, because a script has prevented it; set window.waxwing.sendPrevented to true to send it`),nn(e)}function Fo(){Zc();for(let e in Mo)addEventListener(e,t=>ed(As=t),!0);addEventListener("cl\
ick",e=>Lo(e,"[data-confirm]:not(form)"),!0),addEventListener("click",e=>Oo(e,hi(e.target,"[phx-click], [data-phx-link]"))),addEventListener("submit",e=>{let t=hi(e.target,"[phx-submit]");if(e.defaultPrevented&&
!t)return hi(e.target,"form[phx-change]")&&nn(e);Oo(e,t),e.cancelBubble||Lo(e,"form")})}var td="input[type=hidden][value=waxwing-csrf]";function No(){let e,t=n=>{e=n,setTimeout(()=>e===n&&(e=void 0))},i=({target:n,formData:s})=>{if(!(n instanceof HTMLFormElement))return;let r=P(n)?.dataset.
waxwingCsrf,o=e?.target===n?e.submitter:null,a=c=>o?.getAttribute(`form${c}`)??n.getAttribute(c);if(!(!r||a("method")?.toLowerCase()!=="post"||new URL(a("action")||location.href,document.baseURI).origin!==
location.origin))for(let{name:c}of n.querySelectorAll(td))s.has(c)&&s.set(c,r)};addEventListener("submit",t,!0),addEventListener("formdata",i,!0)}var Re="input, textarea, select",id=["submit","reset","button","image"],ve="[phx-update=ignore], [data-phx-update=ignore]",ht=/^\W?(id|pk|uuid)\W?$/,sn=new WeakMap,It=new WeakMap,Ts=new Set,xs=Object.
getOwnPropertyDescriptor(HTMLInputElement.prototype,"files"),Ge=e=>xs.get.call(e),H=e=>sn.get(e)??pi(e),ui=({type:e,name:t})=>e==="hidden"&&!/csrf|^_token$|^authenticity_token$/i.test(t),fi=e=>e.name!==
""&&!e.closest(ve),fe=e=>/^.*(-\d+-|\[\d+\])/.exec(e)?.[0],ut=e=>[...e.querySelectorAll("input")].filter(ui).filter(fi),ft=e=>ui(e)&&ht.test(e.name.slice(fe(e.name)?.length)),Ht=e=>/^\d{0,12}$/.test(e)||
Ts.has(e),rn=e=>e.getAttribute("phx-value-id"),je=e=>[...Reflect.get(HTMLFormElement.prototype,"elements",e)],le=e=>e instanceof HTMLInputElement&&!id.includes(e.type)||e instanceof HTMLTextAreaElement||
e instanceof HTMLSelectElement,Ue=e=>le(e)&&P(e)!==null&&!e.closest(ve),_e=e=>e.type==="checkbox"||e.type==="radio",X=(e,t)=>e.length===t.length&&e.every((i,n)=>i===t[n]);function V(e){return e instanceof
HTMLSelectElement?[...e.selectedOptions].map(t=>t.value):e instanceof HTMLTextAreaElement?[e.value]:e.type==="file"?[...Ge(e)]:[_e(e)?e.checked:e.value]}function pi(e){if(e instanceof HTMLTextAreaElement)
return[e.defaultValue];if(e instanceof HTMLInputElement)return e.type==="file"?[]:[_e(e)?e.defaultChecked:e.defaultValue];let t=[...e.options],i=t.filter(s=>s.defaultSelected);if(e.multiple||e.size>1)
return i.map(s=>s.value);let n=i.at(-1)??t.find(s=>!s.disabled);return n?[n.value]:[]}function jo(e,t){let[i,n]=[e,t].map(s=>{let r=s.cloneNode(!0);for(let o of r.options)o.removeAttribute("selected");
return r});return X(H(e),pi(t))&&i.isEqualNode(n)}function re(e,t){nd(e,t),It.set(e,V(e))}function nd(e,t){if(!X(V(e),t))if(e instanceof HTMLSelectElement){let i=[...e.options];if(t.length>0&&!i.some(
n=>t.includes(n.value)))return;for(let n of i)n.selected=t.includes(n.value)}else if(e instanceof HTMLInputElement&&e.type==="file"){let i=new DataTransfer;for(let n of t)i.items.add(n);e.files=i.files}else
e instanceof HTMLInputElement&&_e(e)?e.checked=t[0]===!0:e.value=t[0]}function on(e,t){return e.getAttributeNames().filter(n=>t.test(n)).sort().map(n=>[n,e.getAttribute(n)])}function Pe(e,t){let i=on(
e,/^phx-(value|change|submit)/),n=ut(e).filter(s=>t?.(s)??!0);return JSON.stringify([...i,...n.map(s=>[s.name,H(s)])].sort())}function Dt(e,t){return Pe(e,i=>t?ht.test(i.name)&&(!e.hasAttribute("id")||
Ht(H(i)[0])):!fe(i.name)&&!i.name.endsWith("_FORMS"))}function Ft(e,t){let i=[...e.querySelectorAll(t)];e.matches(t)&&i.unshift(e);let n=new Map,s=({form:l,name:c})=>(l&&!n.has(l)&&n.set(l,l.getAttribute(
"id")??Pe(l)),`${n.get(l)} ${fe(c)}`),r=i.filter(le).filter(l=>ft(l)&&fe(l.name)),o=new Map(r.map(l=>[s(l),H(l)[0]])),a=i.map(l=>{let c=[l.localName,l.closest("[id]")?.getAttribute("id")];if(!le(l))return{
element:l,traits:c};let{form:d,name:f,type:u}=l,m=o.get(s(l));return m!==void 0&&(c[1]=f.replace(/-\d+-|\[\d+\]/g,"-")),c.push(m??f,u==="hidden",u==="file",_e(l)&&l.value,rn(l)),{element:l,traits:c,id:m,
form:n.get(d)}});return l=>{let c=new Map,d=new Map;for(let{element:f,traits:u,id:m,form:p}of a){m!==void 0&&!Ht(m)&&(u[2]=null);let b=JSON.stringify([u,l?.get(p)??p]);c.set(b,(c.get(b)??0)+1),d.set(`${b}${c.
get(b)}`,f)}return d}}var Uo="dialog, details",$o="button:not([type]):is([data-waxwing-open], [data-waxwing-close])",Nt=new WeakMap,qo=new WeakSet,an=e=>e instanceof HTMLDialogElement||e instanceof HTMLDetailsElement,Cs=e=>Nt.
get(e)??e.open;function Vo(){y("added",e=>an(e)&&Nt.set(e,Cs(e))),y("element",(e,t)=>{if(!an(e)||!an(t))return;let i=Cs(t),n=Nt.get(e)===!i;Nt.set(e,i),t.toggleAttribute("open",n?i:e.open),e.open&&!t.
open&&Rs(e,!1)}),y("patching",(e,t)=>t(sd(e))),q("waxwing:close",({id:e})=>Bo(e,!1));for(let e of["turbo:before-cache","htmx:beforeHistorySave"])addEventListener(e,()=>document.querySelectorAll("dialo\
g").forEach(t=>qo.has(t)&&t.close()));addEventListener("keydown",({key:e})=>{if(e==="Enter")for(let t of document.querySelectorAll($o))t.setAttribute("type","button")}),addEventListener("click",e=>{let{
target:t}=e;if(t instanceof Element){t.closest($o)?.form&&e.preventDefault();for(let i of["close","open"]){let n=t.closest(`[data-waxwing-${i}]`)?.getAttribute(`data-waxwing-${i}`);typeof n=="string"&&
Bo(n,i==="open")}}})}function sd(e){let t=[...Ft(e,Uo)()].map(([i,n])=>({key:i,old:n,wasModal:n.open&&n.matches(":modal")}));return()=>{let i;for(let{key:n,old:s,wasModal:r}of t){let o=s.isConnected?s:
(i??(i=Ft(e,Uo)())).get(n);if(!o)continue;if(o!==s){let l=Cs(o);Nt.set(o,l),Nt.get(s)!==!l&&(o.open=s.open)}if(!r||!o.open||o.matches(":modal"))continue;let a=document.activeElement;o.open=!1,Rs(o,!0),
a instanceof HTMLElement&&a.focus()}}}function Bo(e,t){let i=document.getElementById(e);if(an(i))return Rs(i,t);O(`can't ${t?"open":"close"} "${e}"; give a <dialog> or <details> this id`)}function Rs(e,t){
e instanceof HTMLDetailsElement?e.open=t:t?e.open||(e.showModal(),qo.add(e)):e.close()}var Ye="waxwing:keep",mi=["phx-has-focused","phx-has-submitted"],jt="data-phx-ref-lock",Wo="input:is([type=checkbox], [type=radio], [type=submit], [type=reset])",R=new Map,Qe=new WeakSet,gi=0,dn=new WeakMap,
pt=new WeakMap,hn=new WeakMap,Xo=new Event("input",{bubbles:!0}),un=()=>[...R.values()].filter(e=>!e.isPinned&&e.field.isConnected),cn=e=>[e,...e.querySelectorAll(Re)].filter(Ue),mt=e=>Qe.has(e)||un().
some(({field:t})=>t.form===e);function Ko(e){return vi(e),[...e.querySelectorAll("form")].some(i=>Qe.has(i))||un().some(({field:i})=>e.contains(i))}function vi(e){let t=cn(e);for(let n of t){if(R.has(
n)&&!R.get(n)?.isPinned)continue;let s=V(n);X(s,It.get(n)??s)||X(s,H(n))||n.matches("[type=radio]:not(:checked)")||ln(n)}let i=new Set(un().map(({field:n})=>n.form));for(let n of t.filter(ui)){let{form:s,
name:r}=n;!s||r.endsWith("_FORMS")||(!i.has(s)&&!Qe.has(s)?R.delete(n):R.has(n)||R.set(n,{field:n,base:H(n),isPinned:!0}))}}function Jo(e){for(let t of cn(e))sn.set(t,H(t)),It.set(t,V(t))}function zo(){
let e=new WeakSet;y("entered",s=>{let r=cn(s);r.filter(rd).forEach(ln),Jo(s);for(let o of r.filter(ui))e.add(o)}),y("left",s=>cn(s).forEach(r=>R.delete(r)));let t=!1,i=s=>t&&le(s.target)&&s.stopPropagation();
for(let s of["blur","change"])addEventListener(s,i,!0);addEventListener("input",s=>s!==Xo&&ln(s.target),!0);let n=({target:s,isTrusted:r})=>{!r&&!un().some(({field:o})=>o===s)&&ln(s)};addEventListener(
"change",n,!0),y("html",(s,r)=>hn.set(s,r.flat().includes(Ye))),y("html",s=>pt.delete(s)),y("element",(s,r)=>{if(s instanceof HTMLInputElement&&s.matches(Wo)&&r.matches(Wo)){let a=r.getAttribute("valu\
e");a!==null&&a!==s.getAttribute("value")&&s.setAttribute("value",a)}if(!le(s)||!le(r))return;let o=H(r);e.delete(s)&&s.name===r.name&&s.value&&!r.value&&(r.value=s.value,R.set(s,{field:s,base:o})),sn.
set(s,o).set(me(s)[jt]??s,o),s.type==="file"&&(r.files=Ge(s))}),y("patching",(s,r)=>{for(let a of R.keys())a.isConnected||R.delete(a);vi(s),r(()=>Jo(s)),[...R.keys(),document.activeElement].some(a=>le(
a)&&s.contains(a))&&r(ad(s)),t=!0,r(()=>t=!1)})}function rd(e){if(X(V(e),pi(e)))return!1;let t=e.cloneNode(!0);return re(t,pi(e)),e instanceof HTMLSelectElement||!X(V(e),V(t))}function ln(e){if(le(e)&&
_e(e)&&e.hasAttribute("phx-click"))return;let t=e instanceof Element&&!e.matches("[type=reset]")&&e.closest("form");t&&t.matches("[id][phx-submit]")&&Qe.add(t);for(let s of t?t.querySelectorAll(ve):[])
s.contains(e)&&dn.set(s,++gi);if(!Ue(e))return;let{base:i=H(e),hasNewBase:n}=R.get(e)??{};R.set(e,{field:e,base:i,hasNewBase:n})}function od(e,t,{source:i}){let n=[...t].flatMap(s=>{if(!s||s.hasAttribute(
"id"))return[];let r=Dt(s,s===i),o=()=>[...e.querySelectorAll("form")].filter(a=>Dt(a,s===i)===r);return o().length===1?{signature:Pe(s),find:o}:[]});return()=>new Map(n.flatMap(({signature:s,find:r})=>{
let[o,a]=r();return o&&!a?[[s,Pe(o)]]:[]}))}function ad(e){let t=document.activeElement,{selectionStart:i,selectionEnd:n}=t??{},s=Ft(e,Re),r=[...e.querySelectorAll(Re),e].filter(le).flatMap(f=>{let u=R.
get(f);if(!u&&f!==t)return[];let m=f instanceof HTMLTextAreaElement?f.scrollTop:0;return{old:f,draft:u,value:V(f),before:H(f),name:f.name,id:rn(f),scroll:m}}),o=()=>le(t)&&t.form&&Pe(t.form),a=o(),l=P(
e),c=pt.get(l),d=c&&od(l,new Set(r.map(({old:f})=>f.form)),c);return()=>{let f=new Map([...s(d?.())].map(([b,v])=>[v,b])),u=Ft(e,Re)(),m=a===o()||c?.hasNewState&&le(t)&&!fe(t.name),p=r.map(b=>{let{old:v}=b,
E=v===document.activeElement&&v.name===b.name&&rn(v)===b.id&&!_e(v),T=u.get(f.get(v))??(E&&m?v:void 0);return R.delete(v),T!==v&&le(v)&&re(v,H(v)),{...b,field:T}});for(let{old:b,field:v,draft:E,value:T,
before:j,scroll:U}of p)Ue(v)&&(E?ld(E,v,T):X(T,j)&&re(v,H(v)),U&&(v.scrollTop=U),!(v===b||b!==t)&&(v.focus({preventScroll:!0}),"selectionStart"in v&&v.selectionStart!==null&&v.setSelectionRange(i??null,
n??null)))}}function ld(e,t,i){R.set(t,e),(e.isPinned||!hn.get(P(t)))&&(e.hasNewBase||(e.hasNewBase=!X(e.base,H(t))),e.base=H(t)),re(t,i),t!==e.field&&(e.field=t,!e.isPinned&&(me(t)[mi[0]]=!0,!(e.isSent||
!t.hasAttribute("phx-debounce"))&&queueMicrotask(()=>R.get(t)===e&&t.dispatchEvent(Xo))))}function Go(){y("patching",(e,t)=>{let i=document.activeElement;if(!(i instanceof HTMLElement)||!e.contains(i))return;let{id:n}=i;t(()=>{if(document.activeElement!==document.body)return;let s=i.isConnected?
i:document.getElementById(n);window.liveSocket?.silenceEvents(()=>s?.focus({preventScroll:!0}))})})}var be=new WeakMap,Yo=new WeakMap;function bi(e,t=i=>H(i)[0]){let i=[...e.querySelectorAll(Re)].filter(fi),n=ut(e),s=n.filter(({name:r})=>fe(r)||ht.test(r)||n.filter(o=>o.name===r).length>1);return JSON.
stringify([e.hasAttribute("id")?on(e,/^phx-value/):Pe(e),[...new Set(i.flatMap(({name:r})=>fe(r)??[]))],s.map(r=>[r.name,t(r)])])}function cd(e,t){if(e.hasAttribute("id"))return!0;let i=r=>on(r,/^phx-(change|submit)/).
join(),n=r=>i(r)===i(e),s=r=>[...r.querySelectorAll("form")].filter(n).length===1;return n(t)&&s(P(e))&&s(t.getRootNode())}function dd(e,t,i){let n=r=>new Map((r?ut(r):[]).filter(ft).map(o=>[H(o)[0],o.
name])),s=new Map([...n(be.get(e)),...n(e)]);for(let[r,o]of n(t))s.has(r)&&!(i&&fe(o)&&s.get(r)===o)&&Ts.add(r)}function hd(e,t,i){let{hasNewState:n,source:s,isKept:r}=i,o=ut(e).some(f=>ft(f)&&fe(f.name)),
a=f=>{let[u]=H(f);return(ft(f)?Ht(u):!o)?u:void 0};if(bi(e,a)===bi(t,a))return!0;let l=e.hasAttribute("id")||e===s,c=Dt(e,l)===Dt(t,l);if(!c&&!e.hasAttribute("id"))return n;if(o)return n||!s;if([...e.
querySelectorAll(Re)].some(({name:f})=>fe(f)))return n&&!be.has(e);let d=e.querySelector("[name$=_FORMS]")!==null;return n&&(!r||d||c&&!be.has(e))}function Qo(e,t,i){if(!(e instanceof HTMLFormElement&&
t instanceof HTMLFormElement))return!1;let n=P(e);if(!n)return!1;if(i)return be.has(e);t!==be.get(e)&&dd(e,t,hn.get(n));let[s,r]=[bi(e),bi(t)],o=r===s||r===bi(e,c=>c.value),a=pt.get(n),l=a&&r!==(Yo.get(
e)??s)&&hd(e,t,a);return(!o||!a?.isKept)&&Yo.set(e,r),o||l||!mt(e)||!cd(e,t)?be.delete(e):be.set(e,t.cloneNode(!0)),be.has(e)}function _s(e){let t=be.get(e);t&&!mt(e)&&Ki(e,t)}var ud=2e3,Zo=/version\]?$/i,ea=/(revision|etag|updated_?at)\]?$/i,fd={reason:"form_changed",message:"The form was not saved, and its rows have changed. Check it, or reload the page."},Hs=new WeakMap,
ta=new WeakMap,Ps=new WeakMap,ia=new WeakSet,pd=0,Ls=e=>[...R.values()].filter(t=>e.contains(t.field)),na=e=>R.get(e.field)===e,md=({name:e,value:t})=>Zo.test(e)||ea.test(e)||ht.test(e)&&Ht(t),Os=(e,t)=>[
...t.querySelectorAll(ve)].filter(i=>(dn.get(i)??0)>e),Ms=e=>(e instanceof HTMLFormElement?je(e):[...e.querySelectorAll(Re)]).filter(Ue);function sa(){q("push",({eventType:e,payload:t},{target:i})=>{!(i instanceof
HTMLFormElement)||!t||["change","submit"].includes(e)&&gd(i,t,e==="submit")}),y("recovery",(e,t)=>Object.assign(t,{used:ra(e)})),y("push",(e,t)=>{vi(e);let i=new Map(Ls(e).map(o=>[o,V(o.field)]));if(ta.
set(t,{values:i,clock:gi}),t.type!=="form")return;let n=new URLSearchParams(t.value),s=Hs.get(t);s?.isSubmit&&N("submit",s.form,n,t);let r=o=>o.replace(/[%&+=]/g,encodeURIComponent);t.value=[...n].map(
o=>o.map(r).join("=")).join("&")}),y("answer",vd),addEventListener("reset",({target:e,defaultPrevented:t})=>{if(!(t||!(e instanceof HTMLFormElement))){Is(e,[...R.values()],gi);for(let i of Ms(e))if(i instanceof
HTMLSelectElement){let n=V(i);for(let s of i.options)s.defaultSelected=n.includes(s.value)}else!_e(i)&&i.type!=="file"&&(i.defaultValue=i.value)}})}function gd(e,t,i){let n=Pe(e);Ps.get(e)?.signature!==
n&&Ps.set(e,{signature:n,key:`${++pd}`}),vi(e);let s=[...R.values()].filter(({field:r})=>r.form===e);for(let r of s)r.isPinned||(me(r.field)[mi[0]]=r.isSent=!0);Object.assign(t,{form_key:Ps.get(e)?.key,
used:ra(e)}),Hs.set(t,{form:e,own:s,isSubmit:i,clock:gi})}function ra(e){let t=je(e).filter(i=>mi.some(n=>me(i)[n]));return[...new Set(t.flatMap(i=>i.getAttribute("name")||[]))].slice(0,ud)}function vd(e,t,i,n){
let{diff:s,redirect:r}=i;if(!s||r)return;let o=s.e??[],a=v=>o.some(([E])=>E===v),l=Hs.get(t),{values:c=new Map,clock:d=0}=ta.get(t)??{},f=[...c.keys()],u=t.url!==void 0,m=t.type==="form"?l:u||!ne.has(
t),p=n?f:l?.own??[],b=new Map(m?p.map(v=>[v,v.base]):[]);m&&pt.set(e,{hasNewState:n,source:l?.form,isKept:a(Ye)}),_t(s,()=>{pt.delete(e);let v=l?.own.find(na)?.field.form??l?.form;if(v&&a(Ye)&&ia.add(
v),!a(Ye)&&!a(Y)){v&&l?.isSubmit&&Is(v,l.own,l.clock,bd(v,l.own));for(let T of Ls(e))T.isPinned||fn(T,b.get(T));for(let T of e.querySelectorAll("form"))yd(T,b,c,n);let E=document.activeElement;u&&Ue(E)&&
e.contains(E)&&!R.has(E)&&re(E,H(E))}for(let E of m?Ls(e):[])E.isPinned&&!md(E.field)&&fn(E,[]);for(let[E,T]of o){if(E!=="waxwing:reset")continue;let j=T?.form,U=j?e.querySelector(`#${CSS.escape(j)}`):
v??e;U?Is(U,f,d):O(`${e.id} can't reset the form "${j}"; give a form of the part this id`)}v&&_s(v),v&&be.has(v)&&l?.isSubmit&&a(Ye)&&!a(Y)&&he(fd)})}function bd(e,t){let i=({field:n,base:s})=>!["pass\
word","file"].includes(n.type)&&!X(V(n),s);return ia.has(e)||t.some(i)}function fn({field:e,base:t},i=t){X(t,i)&&!X(t,V(e))||(R.delete(e),It.set(e,V(e)),(e!==document.activeElement||_e(e))&&re(e,t))}function wd({
field:e},t){let i=n=>n.map(s=>typeof s=="string"?s.trim():s);return[t,V(e)].some(n=>X(i(n),i(H(e))))}function yd(e,t,i,n){let s=[...R.values()].filter(({field:u})=>u.form===e),r=s.filter(u=>u.isPinned),
o=([u,m])=>!u.isPinned&&u.field.form===e&&!wd(u,m),a=[...i].filter(o).map(([u])=>u),l=Os(0,e).length>0,c=a.length>0||l,d=l||[...s,...a].some(u=>!u.isPinned&&(u.hasNewBase||u.field.type==="radio")),f=n&&
r.some(u=>ht.test(u.field.name)&&!X(u.base,t.get(u)??u.base));for(let u of r){let{name:m}=u.field,p=n&&!Zo.test(m)&&!(d&&ea.test(m));f?fn(u,[]):(!c||p)&&fn(u,t.get(u))}f&&!c&&s.length===r.length&&Qe.delete(
e)}function Is(e,t,i,n=!0){for(let{field:o}of t.filter(na))(o.form===e||e.contains(o))&&R.delete(o);let s=e instanceof HTMLFormElement?[e]:[...e.querySelectorAll("form")];for(let o of s)if(Os(i,o).length===
0&&Qe.delete(o),!mt(o))for(let a of Ms(o))R.delete(a);let r=[...R.keys()].filter(o=>o.matches("[type=radio]:checked"));for(let o of Ms(e).filter(a=>!R.has(a)))if(re(o,H(o)),n)for(let a of mi)delete me(
o)[a];for(let o of r)re(o,[!0]);for(let o of s){let a=Os(i,o);_s(o),N("reset",o);let l=[...o.querySelectorAll(ve)].filter(c=>!a.includes(c));for(let c of l)c.dispatchEvent(new Event("waxwing:reset"));
for(let c of l)dn.delete(c);a.length===0&&Qe.delete(o)}}var Ed=2e4,kd=["turbo:click","turbo:visit","turbo:submit-start"],Sd=["htmx:beforeRequest","htmx:before:request"],pn={browser:0,library:0},gt=()=>Math.max(0,Math.max(pn.browser,pn.library)-performance.
now());function oa(){let e=t=>pn[t]=performance.now()+Ed;y("answer",(t,i,{redirect:n})=>n&&e("browser")),addEventListener("beforeunload",()=>{e("browser")}),window.navigation?.addEventListener("naviga\
te",t=>t.destination.sameDocument||e("browser"));for(let t of kd)addEventListener(t,()=>e("library"));for(let t of Sd)addEventListener(t,({target:i})=>i instanceof Element&&i.matches("a, form")&&e("li\
brary"));y("arrived",()=>pn.library=0)}function Ze(e){try{let{iat:t,exp:i,sub:n,iss:s,namespace:r}=JSON.parse(Td(e.split(".")[1]??""));return{iat:Number.isFinite(t)?t:void 0,exp:Number.isFinite(i)?i:void 0,sub:n,iss:s,namespace:r}}catch{return{}}}
var Ad="ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";function Td(e){let[t,i,n]=[0,0,""];for(let s of e)t=(t<<6|Ad.indexOf(s))&65535,i+=6,i>=8&&(i-=8,n+=`%${(t>>i&255).toString(16).
padStart(2,"0")}`);return decodeURIComponent(n)}var xd=/(?:^|[\s:,[])-?(?:9\d{15}|\d{17})/,Cd=/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g,Rd=/^-?\d{16,4300}$/;function mn(e){let t=JSON.parse(e);if(!/\d{16}/.test(e)||!xd.test(e))return t;let i=e.replace(
Cd,r=>Rd.test(r)&&`${Number(r)}`!==r?`"${r}"`:r);if(i===e)return t;let n={value:t},s=[[n,{value:JSON.parse(i)}]];for(let[r,o]of s)for(let[a,l]of Object.entries(r))l&&typeof l=="object"?s.push([l,o[a]]):
l!==o[a]&&(r[a]=BigInt(o[a]));return n.value}var $t=e=>typeof e=="function"?e:function(){return e},_d=typeof self<"u"?self:null,we=typeof window<"u"?window:null,Le=_d||we||globalThis,Pd="2.0.0",de={connecting:0,open:1,closing:2,closed:3},Ld=100,
Od=1e4,Md=1e3,ce={closed:"closed",errored:"errored",joined:"joined",joining:"joining",leaving:"leaving"},ye={close:"phx_close",error:"phx_error",join:"phx_join",reply:"phx_reply",leave:"phx_leave"},Ds={
longpoll:"longpoll",websocket:"websocket"},Id={complete:4},Fs="base64url.bearer.phx.",gn=class{constructor(e,t,i,n){this.channel=e,this.event=t,this.payload=i||function(){return{}},this.receivedResp=null,
this.timeout=n,this.timeoutTimer=null,this.recHooks=[],this.sent=!1}resend(e){this.timeout=e,this.reset(),this.send()}send(){this.hasReceived("timeout")||(this.startTimeout(),this.sent=!0,this.channel.
socket.push({topic:this.channel.topic,event:this.event,payload:this.payload(),ref:this.ref,join_ref:this.channel.joinRef()},this.channel))}receive(e,t){return this.hasReceived(e)&&t(this.receivedResp.
response),this.recHooks.push({status:e,callback:t}),this}reset(){this.cancelRefEvent(),this.ref=null,this.refEvent=null,this.receivedResp=null,this.sent=!1}matchReceive({status:e,response:t,_ref:i}){this.
recHooks.filter(n=>n.status===e).forEach(n=>n.callback(t))}cancelRefEvent(){this.refEvent&&this.channel.off(this.refEvent)}cancelTimeout(){clearTimeout(this.timeoutTimer),this.timeoutTimer=null}startTimeout(){
this.timeoutTimer&&this.cancelTimeout(),this.cancelRefEvent(),this.ref=this.channel.socket.makeRef(),this.refEvent=this.channel.replyEventName(this.ref),this.channel.on(this.refEvent,e=>{this.cancelRefEvent(),
this.cancelTimeout(),this.receivedResp=e,this.matchReceive(e)}),this.timeoutTimer=setTimeout(()=>{this.trigger("timeout",{})},this.timeout)}hasReceived(e){return this.receivedResp&&this.receivedResp.status===
e}trigger(e,t){this.channel.trigger(this.refEvent,{status:e,response:t})}},aa=class{constructor(e,t){this.callback=e,this.timerCalc=t,this.timer=null,this.tries=0}reset(){this.tries=0,clearTimeout(this.
timer)}scheduleTimeout(){clearTimeout(this.timer),this.timer=setTimeout(()=>{this.tries=this.tries+1,this.callback()},this.timerCalc(this.tries+1))}},Hd=class{constructor(e,t,i){this.state=ce.closed,this.
topic=e,this.params=$t(t||{}),this.socket=i,this.bindings=[],this.bindingRef=0,this.timeout=this.socket.timeout,this.joinedOnce=!1,this.joinPush=new gn(this,ye.join,this.params,this.timeout),this.pushBuffer=
[],this.stateChangeRefs=[],this.rejoinTimer=new aa(()=>{this.socket.isConnected()&&this.rejoin()},this.socket.rejoinAfterMs),this.stateChangeRefs.push(this.socket.onError(()=>this.rejoinTimer.reset())),
this.stateChangeRefs.push(this.socket.onOpen(()=>{this.rejoinTimer.reset(),this.isErrored()&&this.rejoin()})),this.joinPush.receive("ok",()=>{this.state=ce.joined,this.rejoinTimer.reset(),this.pushBuffer.
forEach(n=>n.send()),this.pushBuffer=[]}),this.joinPush.receive("error",()=>{this.state=ce.errored,this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.onClose(()=>{this.rejoinTimer.reset(),
this.socket.hasLogger()&&this.socket.log("channel",`close ${this.topic} ${this.joinRef()}`),this.state=ce.closed,this.socket.remove(this)}),this.onError(n=>{this.socket.hasLogger()&&this.socket.log("c\
hannel",`error ${this.topic}`,n),this.isJoining()&&this.joinPush.reset(),this.state=ce.errored,this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.joinPush.receive("timeout",()=>{this.
socket.hasLogger()&&this.socket.log("channel",`timeout ${this.topic} (${this.joinRef()})`,this.joinPush.timeout),new gn(this,ye.leave,$t({}),this.timeout).send(),this.state=ce.errored,this.joinPush.reset(),
this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.on(ye.reply,(n,s)=>{this.trigger(this.replyEventName(s),n)})}join(e=this.timeout){if(this.joinedOnce)throw new Error("tried to join\
 multiple times. 'join' can only be called a single time per channel instance");return this.timeout=e,this.joinedOnce=!0,this.rejoin(),this.joinPush}onClose(e){this.on(ye.close,e)}onError(e){return this.
on(ye.error,t=>e(t))}on(e,t){let i=this.bindingRef++;return this.bindings.push({event:e,ref:i,callback:t}),i}off(e,t){this.bindings=this.bindings.filter(i=>!(i.event===e&&(typeof t>"u"||t===i.ref)))}canPush(){
return this.socket.isConnected()&&this.isJoined()}push(e,t,i=this.timeout){if(t=t||{},!this.joinedOnce)throw new Error(`tried to push '${e}' to '${this.topic}' before joining. Use channel.join() befor\
e pushing events`);let n=new gn(this,e,function(){return t},i);return this.canPush()?n.send():(n.startTimeout(),this.pushBuffer.push(n)),n}leave(e=this.timeout){this.rejoinTimer.reset(),this.joinPush.
cancelTimeout(),this.state=ce.leaving;let t=()=>{this.socket.hasLogger()&&this.socket.log("channel",`leave ${this.topic}`),this.trigger(ye.close,"leave")},i=new gn(this,ye.leave,$t({}),e);return i.receive(
"ok",()=>t()).receive("timeout",()=>t()),i.send(),this.canPush()||i.trigger("ok",{}),i}onMessage(e,t,i){return t}isMember(e,t,i,n){return this.topic!==e?!1:n&&n!==this.joinRef()?(this.socket.hasLogger()&&
this.socket.log("channel","dropping outdated message",{topic:e,event:t,payload:i,joinRef:n}),!1):!0}joinRef(){return this.joinPush.ref}rejoin(e=this.timeout){this.isLeaving()||(this.socket.leaveOpenTopic(
this.topic),this.state=ce.joining,this.joinPush.resend(e))}trigger(e,t,i,n){let s=this.onMessage(e,t,i,n);if(t&&!s)throw new Error("channel onMessage callbacks must return the payload, modified or unm\
odified");let r=this.bindings.filter(o=>o.event===e);for(let o=0;o<r.length;o++)r[o].callback(s,i,n||this.joinRef())}replyEventName(e){return`chan_reply_${e}`}isClosed(){return this.state===ce.closed}isErrored(){
return this.state===ce.errored}isJoined(){return this.state===ce.joined}isJoining(){return this.state===ce.joining}isLeaving(){return this.state===ce.leaving}},bn=class{static request(e,t,i,n,s,r,o){if(Le.
XDomainRequest){let a=new Le.XDomainRequest;return this.xdomainRequest(a,e,t,n,s,r,o)}else if(Le.XMLHttpRequest){let a=new Le.XMLHttpRequest;return this.xhrRequest(a,e,t,i,n,s,r,o)}else{if(Le.fetch&&Le.
AbortController)return this.fetchRequest(e,t,i,n,s,r,o);throw new Error("No suitable XMLHttpRequest implementation found")}}static fetchRequest(e,t,i,n,s,r,o){let a={method:e,headers:i,body:n},l=null,
c=null;return s&&(l=new AbortController,c=setTimeout(()=>l.abort(),s),a.signal=l.signal),Le.fetch(t,a).then(d=>d.text()).then(d=>this.parseJSON(d)).then(d=>{c&&clearTimeout(c),o&&o(d)}).catch(d=>{c&&clearTimeout(
c),d.name==="AbortError"&&r?r():o&&o(null)}),l}static xdomainRequest(e,t,i,n,s,r,o){return e.timeout=s,e.open(t,i),e.onload=()=>{let a=this.parseJSON(e.responseText);o&&o(a)},r&&(e.ontimeout=r),e.onprogress=
()=>{},e.send(n),e}static xhrRequest(e,t,i,n,s,r,o,a){e.open(t,i,!0),e.timeout=r;for(let[l,c]of Object.entries(n))e.setRequestHeader(l,c);return e.onerror=()=>a&&a(null),e.onreadystatechange=()=>{if(e.
readyState===Id.complete&&a){let l=this.parseJSON(e.responseText);a(l)}},o&&(e.ontimeout=o),e.send(s),e}static parseJSON(e){if(!e||e==="")return null;try{return JSON.parse(e)}catch{return console&&console.
log("failed to parse JSON response",e),null}}static serialize(e,t){let i=[];for(var n in e){if(!Object.prototype.hasOwnProperty.call(e,n))continue;let s=t?`${t}[${n}]`:n,r=e[n];typeof r=="object"?i.push(
this.serialize(r,s)):i.push(encodeURIComponent(s)+"="+encodeURIComponent(r))}return i.join("&")}static appendParams(e,t){if(Object.keys(t).length===0)return e;let i=e.match(/\?/)?"&":"?";return`${e}${i}${this.
serialize(t)}`}},Dd=e=>{let t="",i=new Uint8Array(e),n=i.byteLength;for(let s=0;s<n;s++)t+=String.fromCharCode(i[s]);return btoa(t)},Fd=e=>{let t=atob(e),i=new Uint8Array(t.length);for(let n=0;n<t.length;n++)
i[n]=t.charCodeAt(n);return i.buffer},Nd=e=>typeof e=="string"?e:Fd(e.binary),Ut=class{constructor(e,t){t&&t.length===2&&t[1].startsWith(Fs)&&(this.authToken=atob(t[1].slice(Fs.length))),this.endPoint=
null,this.token=null,this.skipHeartbeat=!0,this.reqs=new Set,this.messageTimers=new Set,this.awaitingBatchAck=!1,this.currentBatch=null,this.currentBatchTimer=null,this.batchBuffer=[],this.onopen=function(){},
this.onerror=function(){},this.onmessage=function(){},this.onclose=function(){},this.pollEndpoint=this.normalizeEndpoint(e),this.readyState=de.connecting,setTimeout(()=>this.poll(),0)}normalizeEndpoint(e){
return e.replace("ws://","http://").replace("wss://","https://").replace(new RegExp("(.*)/"+Ds.websocket),"$1/"+Ds.longpoll)}endpointURL(){return bn.appendParams(this.pollEndpoint,{token:this.token})}closeAndRetry(e,t,i,n){
this.isActive()&&(this.stop(de.connecting),this.onerror(e),this.isActive()&&this.emitClose(t,i,n))}ontimeout(){this.closeAndRetry("timeout",1005,"timeout",!1)}isActive(){return this.readyState===de.open||
this.readyState===de.connecting}poll(){if(!this.isActive())return;let e={Accept:"application/json"};this.authToken&&(e["X-Phoenix-AuthToken"]=this.authToken),this.ajax("GET",e,null,()=>this.ontimeout(),
t=>{if(t){var{status:i,token:n,messages:s}=t;if(i===410&&this.token!==null){this.closeAndRetry(410,3410,"session_gone",!1);return}this.token=n}else i=0;switch(i){case 200:s.forEach(r=>{let o=setTimeout(
()=>{this.messageTimers.delete(o),this.onmessage({data:Nd(r)})},0);this.messageTimers.add(o)}),this.poll();break;case 204:this.poll();break;case 410:this.readyState=de.open,this.onopen({}),this.poll();
break;case 403:this.onerror(403),this.close(1008,"forbidden",!1);break;case 0:case 500:this.closeAndRetry(500,1011,"internal server error",!1);break;default:throw new Error(`unhandled poll status ${i}`)}})}send(e){
typeof e!="string"&&(e=Dd(e)),this.currentBatch?this.currentBatch.push(e):this.awaitingBatchAck?this.batchBuffer.push(e):(this.currentBatch=[e],this.currentBatchTimer=setTimeout(()=>{this.batchSend(this.
currentBatch),this.currentBatch=null},0))}batchSend(e,t=0){this.awaitingBatchAck=!0;let i=t+Ld,n=e.slice(t,i);this.ajax("POST",{"Content-Type":"application/x-ndjson"},n.join(`
`),()=>this.ontimeout(),s=>{!s||s.status!==200?this.closeAndRetry(s&&s.status,1011,"internal server error",!1):i<e.length?this.batchSend(e,i):this.batchBuffer.length>0?(this.batchSend(this.batchBuffer),
this.batchBuffer=[]):this.awaitingBatchAck=!1})}close(e,t,i){this.stop(de.closed),this.emitClose(e,t,i)}stop(e){this.readyState=e;let t=this.reqs;this.reqs=new Set;for(let{req:i}of t)i&&i.abort();for(let i of this.
messageTimers)clearTimeout(i);this.messageTimers.clear(),this.batchBuffer=[],this.awaitingBatchAck=!1,clearTimeout(this.currentBatchTimer),this.currentBatchTimer=null,this.currentBatch=null}emitClose(e=1005,t,i=!0){
let n={code:e,reason:t,wasClean:i};typeof CloseEvent<"u"?this.onclose(new CloseEvent("close",n)):this.onclose(n)}ajax(e,t,i,n,s){let r={req:null};this.reqs.add(r);let o=()=>{this.reqs.delete(r)&&n()};
r.req=bn.request(e,this.endpointURL(),t,i,this.timeout,o,a=>{this.reqs.delete(r)&&s(a)})}};var vn={HEADER_LENGTH:1,META_LENGTH:4,KINDS:{push:0,reply:1,broadcast:2},encode(e,t){if(e.payload.constructor===ArrayBuffer)return t(this.binaryEncode(e));{let i=[e.join_ref,e.ref,e.topic,e.event,e.payload];
return t(JSON.stringify(i))}},decode(e,t){if(e.constructor===ArrayBuffer)return t(this.binaryDecode(e));{let[i,n,s,r,o]=JSON.parse(e);return t({join_ref:i,ref:n,topic:s,event:r,payload:o})}},binaryEncode(e){
let{join_ref:t,ref:i,event:n,topic:s,payload:r}=e,o=new TextEncoder,a=o.encode(t),l=o.encode(i),c=o.encode(s),d=o.encode(n);this.assertFieldSize(a.byteLength,"join_ref"),this.assertFieldSize(l.byteLength,
"ref"),this.assertFieldSize(c.byteLength,"topic"),this.assertFieldSize(d.byteLength,"event");let f=this.META_LENGTH+a.byteLength+l.byteLength+c.byteLength+d.byteLength,u=new ArrayBuffer(this.HEADER_LENGTH+
f),m=new Uint8Array(u),p=new DataView(u),b=0;p.setUint8(b++,this.KINDS.push),p.setUint8(b++,a.byteLength),p.setUint8(b++,l.byteLength),p.setUint8(b++,c.byteLength),p.setUint8(b++,d.byteLength),m.set(a,
b),b+=a.byteLength,m.set(l,b),b+=l.byteLength,m.set(c,b),b+=c.byteLength,m.set(d,b),b+=d.byteLength;var v=new Uint8Array(u.byteLength+r.byteLength);return v.set(m,0),v.set(new Uint8Array(r),u.byteLength),
v.buffer},assertFieldSize(e,t){if(e>255)throw new Error(`unable to convert ${t} to binary: must be less than or equal to 255 bytes, but is ${e} bytes`)},binaryDecode(e){let t=new DataView(e),i=t.getUint8(
0),n=new TextDecoder;switch(i){case this.KINDS.push:return this.decodePush(e,t,n);case this.KINDS.reply:return this.decodeReply(e,t,n);case this.KINDS.broadcast:return this.decodeBroadcast(e,t,n)}},decodePush(e,t,i){
let n=t.getUint8(1),s=t.getUint8(2),r=t.getUint8(3),o=this.HEADER_LENGTH+this.META_LENGTH-1,a=i.decode(e.slice(o,o+n));o=o+n;let l=i.decode(e.slice(o,o+s));o=o+s;let c=i.decode(e.slice(o,o+r));o=o+r;let d=e.
slice(o,e.byteLength);return{join_ref:a,ref:null,topic:l,event:c,payload:d}},decodeReply(e,t,i){let n=t.getUint8(1),s=t.getUint8(2),r=t.getUint8(3),o=t.getUint8(4),a=this.HEADER_LENGTH+this.META_LENGTH,
l=i.decode(e.slice(a,a+n));a=a+n;let c=i.decode(e.slice(a,a+s));a=a+s;let d=i.decode(e.slice(a,a+r));a=a+r;let f=i.decode(e.slice(a,a+o));a=a+o;let u=e.slice(a,e.byteLength),m={status:f,response:u};return{
join_ref:l,ref:c,topic:d,event:ye.reply,payload:m}},decodeBroadcast(e,t,i){let n=t.getUint8(1),s=t.getUint8(2),r=this.HEADER_LENGTH+2,o=i.decode(e.slice(r,r+n));r=r+n;let a=i.decode(e.slice(r,r+s));r=
r+s;let l=e.slice(r,e.byteLength);return{join_ref:null,ref:null,topic:o,event:a,payload:l}}},jd=class{constructor(e,t){this.socket=e,this.transport=t,this.joins=new WeakMap,this.pings=new Map,this.closing=
!1,this.ended=!1,this.channelsErrored=!1,this.closeHandled=!1,t.onopen=()=>{this.isCurrent()&&e.onConnOpen()},t.onerror=i=>{this.isCurrent()&&e.onConnError(i)},t.onmessage=i=>{this.isCurrent()&&e.onConnMessage(
i)},t.onclose=i=>{this.isCurrent()&&!this.closeHandled&&(this.closeHandled=!0,e.onConnClose(i))}}isCurrent(){return this.socket.connection===this}isOpen(){return this.transport.readyState===de.open}isConnecting(){
return this.transport.readyState===de.connecting}carried(e,t=e.joinRef()){return this.joins.has(e)&&this.joins.get(e)===t}close(e,t){this.closing=!0,this.transport.onerror=function(){},e?this.transport.
close(e,t||""):this.transport.close()}},la=class{constructor(e,t={}){this.stateChangeCallbacks={open:[],close:[],error:[],message:[]},this.channels=[],this.sendBuffer=[],this.ref=0,this.fallbackRef=null,
this.fallbackErrorRef=null,this.fallbackHealthCheck=null,this.timeout=t.timeout||Od,this.transport=t.transport||Le.WebSocket||Ut,this.primaryPassedHealthCheck=!1,this.longPollFallbackMs=t.longPollFallbackMs,
this.fallbackTimer=null,this.sessionStore=t.sessionStorage||Le&&Le.sessionStorage,this.establishedConnections=0,this.defaultEncoder=vn.encode.bind(vn),this.defaultDecoder=vn.decode.bind(vn),this.closeWasClean=
!0,this.binaryType=t.binaryType||"arraybuffer",this.connection=null,this.connectClock=1,this.visibilityConnection=null,this.transport!==Ut?(this.encode=t.encode||this.defaultEncoder,this.decode=t.decode||
this.defaultDecoder):(this.encode=this.defaultEncoder,this.decode=this.defaultDecoder);let i=null;we&&we.addEventListener&&(we.addEventListener("pagehide",n=>{this.connection&&!this.connection.ended&&
(this.disconnect(),i=this.connectClock)}),we.addEventListener("pageshow",n=>{i===this.connectClock&&(i=null,this.connect())}),we.addEventListener("visibilitychange",()=>{this.handleVisibilityChange()}),
we.document&&we.document.addEventListener("resume",()=>{this.handleVisibilityChange()})),this.heartbeatIntervalMs=t.heartbeatIntervalMs||3e4,this.rejoinAfterMs=n=>t.rejoinAfterMs?t.rejoinAfterMs(n):[1e3,
2e3,5e3][n-1]||1e4,this.reconnectAfterMs=n=>t.reconnectAfterMs?t.reconnectAfterMs(n):[10,50,100,150,200,250,500,1e3,2e3][n-1]||5e3,this.reconnectWhenHidden=t.reconnectWhenHidden||!1,this.logger=t.logger||
null,!this.logger&&t.debug&&(this.logger=(n,s,r)=>{console.log(`${n}: ${s}`,r)}),this.longpollerTimeout=t.longpollerTimeout||2e4,this.params=$t(t.params||{}),this.endPoint=`${e}/${Ds.websocket}`,this.
vsn=t.vsn||Pd,this.heartbeatTimeoutTimer=null,this.heartbeatTimer=null,this.pendingHeartbeatRef=null,this.reconnectTimer=new aa(()=>{if(this.pageHidden&&!this.reconnectWhenHidden){this.log("Not reconn\
ecting as page is hidden!"),this.teardown();return}this.teardownAndReconnect(()=>this.connect())},this.reconnectAfterMs),this.authToken=t.authToken&&$t(t.authToken)}get conn(){return this.connection&&
this.connection.transport}get pageHidden(){return we&&we.document?we.document.visibilityState==="hidden":!1}handleVisibilityChange(){if(this.pageHidden){this.visibilityConnection=null;return}let e=this.
connection;e&&e===this.visibilityConnection&&e.isConnecting()||!this.isConnected()&&!this.closeWasClean&&(this.reconnectTimer.reset(),this.teardownAndReconnect(()=>{this.connect(),this.visibilityConnection=
this.connection}))}getLongPollTransport(){return Ut}replaceTransport(e){let t=++this.connectClock;this.closeWasClean=!0,clearTimeout(this.fallbackTimer),this.reconnectTimer.reset(),this.transport=e;let i=this.
connection;if(i){let n=i.isOpen();this.connection=null,i.ended=!0,i.close(),this.clearHeartbeats(),n&&this.triggerChanError("connection_closed",i)}return t}protocol(){return location.protocol.match(/^https/)?
"wss":"ws"}endPointURL(){let e=bn.appendParams(bn.appendParams(this.endPoint,this.params()),{vsn:this.vsn});return e.charAt(0)!=="/"?e:e.charAt(1)==="/"?`${this.protocol()}:${e}`:`${this.protocol()}:/\
/${location.host}${e}`}disconnect(e,t,i){this.connectClock++,this.closeWasClean=!0,clearTimeout(this.fallbackTimer),this.reconnectTimer.reset(),this.connection&&(this.connection.ended=!0),this.teardown(
e,t,i)}connect(e){e&&(console&&console.log("passing params to connect is deprecated. Instead pass :params to the Socket constructor"),this.params=$t(e)),!(this.connection&&!this.connection.ended)&&(this.
longPollFallbackMs&&this.transport!==Ut?this.connectWithFallback(Ut,this.longPollFallbackMs):this.transportConnect())}log(e,t,i){this.logger&&this.logger(e,t,i)}hasLogger(){return this.logger!==null}onOpen(e){
let t=this.makeRef();return this.stateChangeCallbacks.open.push([t,e]),t}onClose(e){let t=this.makeRef();return this.stateChangeCallbacks.close.push([t,e]),t}onError(e){let t=this.makeRef();return this.
stateChangeCallbacks.error.push([t,e]),t}onMessage(e){let t=this.makeRef();return this.stateChangeCallbacks.message.push([t,e]),t}ping(e){if(!this.isConnected())return!1;let t=this.makeRef(),i=Date.now();
return this.connection.pings.set(t,()=>e(Date.now()-i)),this.push({topic:"phoenix",event:"heartbeat",payload:{},ref:t}),!0}transportName(e){return e===Ut?"LongPoll":e.name}transportConnect(){let e=this.
connection;this.connectClock++,this.closeWasClean=!1,clearTimeout(this.reconnectTimer.timer);let t;this.authToken&&(t=["phoenix",`${Fs}${btoa(this.authToken()).replace(/=/g,"")}`]);let i=new this.transport(
this.endPointURL(),t);i.binaryType=this.binaryType,i.timeout=this.longpollerTimeout,this.connection=new jd(this,i),e&&e.isOpen()&&this.triggerChanError("connection_closed",e)}getSession(e){return this.
sessionStore&&this.sessionStore.getItem(e)}storeSession(e,t){this.sessionStore&&this.sessionStore.setItem(e,t)}connectWithFallback(e,t=2500){this.cancelFallback();let i=!1,n=!0,s,r,o=()=>r===this.connectClock&&
!this.closeWasClean,a=this.transportName(e),l=c=>{this.log("transport",`falling back to ${a}...`,c),this.off([s]),n=!1,this.replaceTransport(e)===this.connectClock&&this.transportConnect()};if(this.getSession(
`phx:fallback:${a}`))return l("memorized");this.fallbackTimer=setTimeout(l,t),s=this.fallbackErrorRef=this.onError(c=>{o()&&(this.log("transport","error",c),n&&!i&&(clearTimeout(this.fallbackTimer),l(
c)))}),this.fallbackRef=this.onOpen(()=>{if(!n){if(this.transport!==e||this.closeWasClean)return;let c=this.transportName(e);return this.primaryPassedHealthCheck||this.storeSession(`phx:fallback:${c}`,
"true"),this.log("transport",`established ${c} fallback`)}o()&&(i=!0,clearTimeout(this.fallbackTimer),this.fallbackTimer=setTimeout(l,t))}),this.fallbackHealthCheck=()=>{o()&&this.ping(c=>{this.log("t\
ransport","connected to primary after",c),this.primaryPassedHealthCheck=!0,clearTimeout(this.fallbackTimer)})},this.transportConnect(),r=this.connectClock}cancelFallback(){clearTimeout(this.fallbackTimer),
this.off([this.fallbackRef,this.fallbackErrorRef]),this.fallbackHealthCheck=null}clearHeartbeats(){clearTimeout(this.heartbeatTimer),clearTimeout(this.heartbeatTimeoutTimer),this.pendingHeartbeatRef=null}onConnOpen(){
this.hasLogger()&&this.log("transport",`${this.transportName(this.transport)} connected to ${this.endPointURL()}`),this.closeWasClean=!1,this.establishedConnections++,this.fallbackHealthCheck&&this.fallbackHealthCheck(),
this.flushSendBuffer(),this.reconnectTimer.reset(),this.resetHeartbeat(),this.stateChangeCallbacks.open.forEach(([,e])=>e())}heartbeatTimeout(){if(this.pendingHeartbeatRef){let e=this.connection;if(this.
pendingHeartbeatRef=null,this.hasLogger()&&this.log("transport","heartbeat timeout. Attempting to re-establish connection"),this.closeWasClean=!1,e&&e.close(Md,"heartbeat timeout"),!this.stillUses(e)||
(this.triggerChanError("heartbeat_timeout"),!this.stillUses(e)))return;this.teardownAndReconnect(()=>this.reconnectTimer.scheduleTimeout())}}resetHeartbeat(){this.conn&&this.conn.skipHeartbeat||(this.
clearHeartbeats(),this.heartbeatTimer=setTimeout(()=>this.sendHeartbeat(),this.heartbeatIntervalMs))}teardownAndReconnect(e){let t=this.connection,i=this.connectClock;this.teardown(()=>{i!==this.connectClock||
t&&t.ended||e()})}stillUses(e){return this.connection===e&&!(e&&e.ended)}teardown(e,t,i){let n=this.connection;if(!n)return e&&e();this.clearHeartbeats(),this.waitForBufferDone(n.transport,()=>{if(!n.
closing){let s=!n.isConnecting();n.close(t,i),s&&this.triggerChanError("connection_closed",n)}this.waitForSocketClosed(n.transport,()=>{this.connection===n&&(this.connection=null),e&&e()})})}waitForBufferDone(e,t,i=1){
if(i===5||!e.bufferedAmount||e.readyState!==de.open){t();return}setTimeout(()=>{this.waitForBufferDone(e,t,i+1)},150*i)}waitForSocketClosed(e,t,i=1){if(i===5||e.readyState===de.closed){t();return}setTimeout(
()=>{this.waitForSocketClosed(e,t,i+1)},150*i)}onConnClose(e){let t=this.connection;this.hasLogger()&&this.log("transport","close",e),this.clearHeartbeats();let i=!!(t&&t.closing);this.triggerChanError(
"connection_closed",t),this.stillUses(t)&&!i&&!this.closeWasClean&&this.reconnectTimer.scheduleTimeout(),this.stateChangeCallbacks.close.forEach(([,n])=>n(e))}onConnError(e){let t=this.connection;this.
hasLogger()&&this.log("transport","error",e);let i=this.transport,n=this.establishedConnections;this.stateChangeCallbacks.error.forEach(([,s])=>{s(e,i,n)}),this.triggerChanError("connection_error",t)}triggerChanError(e,t=this.
connection){let i=!1;t&&!t.isOpen()&&(i=t.channelsErrored,t.channelsErrored=!0),this.channels.map(s=>[s,s.joinRef()]).forEach(([s,r])=>{s.joinRef()===r&&(t&&(i||!t.isCurrent())&&!t.carried(s,r)||s.isErrored()||
s.isLeaving()||s.isClosed()||s.trigger(ye.error,{source:"transport",reason:e}))})}connectionState(){switch(this.conn&&this.conn.readyState){case de.connecting:return"connecting";case de.open:return"op\
en";case de.closing:return"closing";default:return"closed"}}isConnected(){return this.connectionState()==="open"}remove(e){this.off(e.stateChangeRefs),this.channels=this.channels.filter(t=>t!==e)}off(e){
for(let t in this.stateChangeCallbacks)this.stateChangeCallbacks[t]=this.stateChangeCallbacks[t].filter(([i])=>e.indexOf(i)===-1)}channel(e,t={}){let i=new Hd(e,t,this);return this.channels.push(i),i}push(e,t){
if(this.hasLogger()){let{topic:i,event:n,payload:s,ref:r,join_ref:o}=e;this.log("push",`${i} ${n} (${o}, ${r})`,s)}this.isConnected()?this.send(e,t):this.sendBuffer.push(()=>{this.isOutdated(e,t)||this.
send(e,t)})}send(e,t){let i=this.connection;t&&e.event===ye.join&&i.joins.set(t,e.join_ref),this.encode(e,n=>{!i.isCurrent()||!i.isOpen()||e.event!==ye.leave&&this.isOutdated(e,t)||i.transport.send(n)})}isOutdated(e,t){
return!!t&&(e.join_ref!==t.joinRef()||t.isClosed())}makeRef(){let e=this.ref+1;return e===this.ref?this.ref=0:this.ref=e,this.ref.toString()}sendHeartbeat(){this.pendingHeartbeatRef&&!this.isConnected()||
(this.pendingHeartbeatRef=this.makeRef(),this.push({topic:"phoenix",event:"heartbeat",payload:{},ref:this.pendingHeartbeatRef}),this.heartbeatTimeoutTimer=setTimeout(()=>this.heartbeatTimeout(),this.heartbeatIntervalMs))}flushSendBuffer(){
this.isConnected()&&this.sendBuffer.length>0&&(this.sendBuffer.forEach(e=>e()),this.sendBuffer=[])}onConnMessage(e){let t=this.connection,i=t&&t.isOpen();this.decode(e.data,n=>{if(t!==this.connection||
i&&!t.isOpen())return;let{topic:s,event:r,payload:o,ref:a,join_ref:l}=n;a&&a===this.pendingHeartbeatRef&&(this.clearHeartbeats(),this.heartbeatTimer=setTimeout(()=>this.sendHeartbeat(),this.heartbeatIntervalMs)),
this.hasLogger()&&this.log("receive",`${o.status||""} ${s} ${r} ${a&&"("+a+")"||""}`,o);let c=this.channels;for(let u=0;u<c.length;u++){let m=c[u];m.isMember(s,r,o,l)&&m.trigger(r,o,a,l)}let d=this.stateChangeCallbacks.
message;for(let u=0;u<d.length;u++){let[,m]=d[u];m(n)}let f=a&&t.pings.get(a);f&&(t.pings.delete(a),f())})}leaveOpenTopic(e){let t=this.channels.find(i=>i.topic===e&&(i.isJoined()||i.isJoining()));t&&
(this.hasLogger()&&this.log("transport",`leaving duplicate topic "${e}"`),t.leave())}};var ca=[10,50,100,150,200,250,500,1e3,2e3,5e3];function da(e,t){return(ca[Math.ceil(e/t)-1]??ca.at(-1))/t}var pa={heartbeatIntervalMs:2**31-1},ma={waxwing_line:1},Ns=1e4,Ud=7e3,ha=3e4,ua=1e3,$d=131072,Bd=8,qd=6e4,fa=e=>kt()+Math.min(e/Bd,qd),wn=class{constructor(t){w(this,"socket",t);w(this,"heard",0);w(this,
"lastHeartbeat",0);w(this,"pending");w(this,"download",0);w(this,"upload",0);w(this,"timer");t.onOpen(()=>{this.lastHeartbeat=kt(),this.upload=0,this.hear(0),this.check(!1)}),t.onMessage(({topic:n,event:s,
payload:r})=>{let o=s==="phx_large"&&n==="phoenix";this.hear(o?fa(r.bytes):0)});let i=t.encode.bind(t);t.encode=(n,s)=>i(n,r=>{let o=typeof r=="string"?r.length:r.byteLength;o>=$d&&(this.upload=Math.max(
this.upload,fa(o))),s(r)})}stop(){te.clearTimeout(this.timer)}hear(t){this.heard=kt(),this.pending=void 0,this.download=t}check(t){let{socket:i,upload:n}=this;if(this.stop(),!i.isConnected())return;let s=kt(),
r=!this.pending&&s-this.heard>=Ns;r&&(this.pending={until:s+Ud,wasLate:!1}),(r||s-this.lastHeartbeat>=ha)&&(this.lastHeartbeat=s,i.ping(()=>this.upload===n&&(this.upload=0)));let{pending:o}=this,a=o?Math.
max(o.until,this.download,n):this.heard+Ns;if(o&&s>=a){if(!t||o.wasLate)return this.reconnect();o.wasLate=!0,a=o.until=s+ua}a=Math.min(a,s+Ns,this.lastHeartbeat+ha),this.timer=te.setTimeout(()=>this.check(
kt()-a>ua),Math.ceil(a-s))}reconnect(){let{socket:t}=this;t.triggerChanError(),t.disconnect(()=>t.connect())}};function yn(e){try{return JSON.stringify(e)}catch{let t=Oi();return JSON.stringify(e,(n,s)=>typeof s=="bigint"?`${t}${s}`:s).replace(new RegExp(`"${t}(-?\\d+)"`,"g"),"$1")}}function ga(e){let[t,i]=[e.
encode.bind(e),e.decode.bind(e)];e.encode=(n,s)=>{let{join_ref:r,ref:o,topic:a,event:l,payload:c}=n;c.constructor===ArrayBuffer?t(n,s):s(yn([r,o,a,l,c]))},e.decode=(n,s)=>{if(typeof n!="string")return i(
n,s);let[r,o,a,l,c]=mn(n);s({join_ref:r,ref:o,topic:a,event:l,payload:c})}}var Vd=new TextEncoder;function va(e,[t,i,...n]){if(t!==0&&t!==e.length)return;let s=new Uint8Array(t+i);s.set(e.subarray(0,t));let[r,o]=[t,0];for(let a=0;a<n.length;a++){let l=n[a];if(typeof l=="stri\
ng"){let{read:c,written:d}=Vd.encodeInto(l,s.subarray(r));if(c<l.length)return;r+=d}else{let c=r+Number(n[++a]);if(o+=l,!(o>=0&&o<r&&c<=s.length))return;for(;r<c;)s[r++]=s[o++]}}return r===s.length?s.
slice(t):void 0}var wa="That did not work. Please try again.",ya=8e3,Wd=2e3,Jd=new Set(`bad_argument bad_upload busy channel_lost connection_lost draining error exception forbidden
  handler_down handler_no_answer handler_refused invalid_event invalid_timer no_route no_state
  not_connected not_found payload_too_large rate_limited state_too_large token_expired
  too_many_events unknown_event unknown_part unknown_topic`.split(/\s+/)),Xd=`
:where(#waxwing-notices) { position: fixed; inset: auto 0 1rem; margin: 0 auto; padding: 0;
  width: fit-content; max-width: min(40rem, 90vw); border: 0; background: none;
  pointer-events: none }
:where(.waxwing-notice) { margin: .5rem 0 0; padding: .6rem 1rem; border-radius: .4rem;
  font: 1rem/1.4 system-ui, sans-serif; overflow-wrap: anywhere; color: #fff; background: #334155 }
:where(.waxwing-notice[data-kind=error]) { background: #b91c1c }
:where(.waxwing-notice[data-kind=success]) { background: #166534 }`,Bt=new Map,$s=new WeakSet,ba=[],Ee,js,En,Ea=()=>window.waxwing?.notices!==!1&&!window.liveSocket?.isUnloaded();function ka(){q(Y,({reason:e="\
error",message:t})=>{if(!Ea())return;let i=!Jd.has(e)&&typeof t=="string"&&t!==e&&t,n=ze(e,ze("error",i||wa)),s=e==="exception"&&t?` ${t}`:"";wi(js),js=Us({text:n+s,kind:"error"})}),q(Fe,e=>{wi(js),Us(
e)}),addEventListener("submit",({target:e})=>{let t=e instanceof Element&&e.hasAttribute("phx-submit")&&P(e);t&&[...Bt.keys()].some(({id:i})=>i===t.id)&&Aa()}),y("answer",(e,t,{diff:i,redirect:n})=>{if(!i?.
e)return;let s=i.e.filter(([r])=>r===Fe).map(([,r])=>r);if(n)kn(s),i.e=i.e.filter(([r])=>r!==Fe);else if(i.e.some(([r])=>r===Ji)){let r=()=>kn(s);addEventListener("pagehide",r,{signal:AbortSignal.timeout(
ya)}),ba.push(()=>removeEventListener("pagehide",r))}}),y("arrived",()=>ba.splice(0).forEach(e=>e()));for(let e of["entered","arrived"])y(e,Kd);kn([]).forEach(Us)}function Kd(){for(let e of document.querySelectorAll(
"#waxwing-notices"))e!==Ee&&e.remove();!Ee?.firstChild||Ee.isConnected||(document.body.append(Ee),Ee.showPopover?.())}function Sa(e){window.waxwing?.notices!==!1&&kn([{text:ze(e,ze("error",wa)),kind:"\
error"}])}function Bs(e,t){if(!t)return void $s.delete(e);qt(e,!1),$s.add(e)}function qt(e,t){if(t===Bt.has(e)||$s.has(e))return;let i=()=>gt()>0&&window.liveSocket?.isConnected()?n():Aa(),n=()=>{Bt.set(
e,setTimeout(i,Wd))};if(t)return n();clearTimeout(Bt.get(e)),Bt.delete(e),Bt.size===0&&wi(En)}function kn(e){let t=Me();try{let i=t?.getItem(Fe);return e.length>0?t?.setItem(Fe,JSON.stringify(e)):t?.removeItem(
Fe),[...JSON.parse(i??"[]")]}catch(i){return O(`a flash is lost, because sessionStorage has failed: ${String(i)}`),[]}}function Aa(){En?.isConnected||!Ea()||(wi(En),En=Ta(ze("offline","Connection lost\
. Reconnecting\u2026"),"offline"))}function Us({text:e="",kind:t="info"}){let i=Ta(e,t);return setTimeout(()=>wi(i),ya),i}function Ta(e,t){let i=document.createElement("p");return i.className="waxwing\
-notice",i.dataset.kind=t,i.setAttribute("role",["error","offline"].includes(t)?"alert":"status"),i.textContent=e,document.body.append(Ee??(Ee=zd())),Ee.showPopover?.(),Ee.appendChild(i)}function wi(e){
e?.remove(),Ee?.firstChild||Ee?.remove()}function zd(){if(document.adoptedStyleSheets){let e=new CSSStyleSheet;e.replaceSync(Xd),document.adoptedStyleSheets=[e,...document.adoptedStyleSheets]}return Object.
assign(document.createElement("div"),{id:"waxwing-notices",popover:"manual"})}var Js=14700,Gd=8e3,Yd=1e3,Qd=200,qs={reason:"not_connected"},Zd={reason:"page_changed",message:"The page has changed. Check it, and try again."},Vs=new WeakMap,Ws=new Set;function xa(){addEventListener(
"pagehide",()=>[...Ws].some(e=>e.isAwaited)&&Sa(qs.reason)),q("push",({payload:e},{target:t})=>{e&&(!Vs.has(e)||t instanceof HTMLFormElement)&&Vs.set(e,t)})}var Sn=class{constructor(t,i,n){w(this,"eve\
nt",t);w(this,"payload",i);w(this,"root",n);w(this,"since",performance.now());w(this,"source");w(this,"query");w(this,"ids",[]);w(this,"namesRecord");w(this,"hasMissedJoin",!1);w(this,"timer");w(this,
"callbacks",[]);this.source=Vs.get(i);let s=this.source instanceof HTMLFormElement&&this.source;this.namesRecord=s&&ut(s).some(r=>ft(r)&&r.value!==""),this.query=n.getAttribute(Ke);for(let r=this.source??
null;r&&P(r);r=r.parentElement){let o=r.getAttribute("id");o&&this.ids.push(o)}}get isAddress(){return this.event==="live_patch"}get isChange(){return this.payload.meta?._target!==void 0}get isAwaited(){
return!this.isAddress&&!this.isChange&&!ne.has(this.payload)}get isPatient(){return this.isChange&&this.source?.getAttribute("phx-auto-recover")!=="ignore"}left(t){return this.isPatient?t:t-(performance.
now()-this.since)}get isOutdated(){return this.isAddress?!1:this.ids.some(t=>!document.getElementById(t))?!0:!this.namesRecord&&this.query!==this.root.getAttribute(Ke)}replaces({payload:t,source:i}){let{
event:n,meta:s}=this.payload,r=n===t.event&&yn(s)===yn(t.meta);return this.isChange&&r&&this.source===i}receive(t,i){return this.callbacks.push([t,i]),this}trigger(t,i){for(let[n,s]of this.callbacks)n===
t&&s(i)}},An=class{constructor(t){w(this,"outlet",t);w(this,"actions",[]);w(this,"ahead")}add(t){let i=this.actions.at(-1);if(!i&&!this.ahead&&se(t.root))return t.isAddress&&(this.ahead=t),this.outlet.
send(t);i&&t.replaces(i)&&this.remove(i),this.actions.push(t),this.wait(t,this.actions.length>Qd)}putBack(t){this.ahead=void 0,this.actions.unshift(t),this.wait(t),t.hasMissedJoin=!0}onEnded(t,i){if(this.
ahead!==t)return;let n=!t.hasMissedJoin&&performance.now()<t.since+Yd;for(let s of i==="failed"?[]:this.actions){let r=s.source!==void 0&&s.source===t.source;(n||r||i==="same state")&&s.query===t.query&&
(s.query=t.root.getAttribute(Ke))}this.resume(t)}resume(t){queueMicrotask(()=>window.liveSocket?.requestDOMUpdate(()=>{this.ahead===t&&(this.ahead=void 0);for(let i;!this.ahead&&(i=this.actions[0])&&se(
i.root);)i.isOutdated?this.remove(i,Zd):(this.take(i),this.outlet.send(this.ahead=i))}))}clear(){for(let t of[...this.actions])this.remove(t,qs)}wait(t,i=!1){Ws.add(t),t.hasMissedJoin=!se(t.root),!(t.
isPatient&&!i)&&(t.timer=setTimeout(()=>this.remove(t,qs),i?0:t.left(Gd)))}take(t){clearTimeout(t.timer),Ws.delete(t),this.actions.splice(this.actions.indexOf(t),1)}remove(t,i){this.take(t),this.outlet.
drop(t,i)}};var Tn={status:"ignored"},eh={reason:"connection_lost"},th=["token_expired","removed","revoked"],ih=["unauthenticated","live_off"],nh=["handler_down","handler_no_answer","busy"],sh=/^(?:\s|<!--(?:(?!-->)[^])*-->)*<(tr|td|th|tbody|thead|tfoot)[\s>]/i,
rh=new TextDecoder("utf-8",{ignoreBOM:!0}),xn=class{constructor(t,i,n,s,r){w(this,"element",t);w(this,"token",i);w(this,"renewal",r);w(this,"id");w(this,"channel");w(this,"isStateRefused",!1);w(this,"\
isNotFound",!1);w(this,"html",new Uint8Array);w(this,"seal");w(this,"hasFormFailed",!1);w(this,"sentToken","");w(this,"untriedToken");w(this,"path","");w(this,"hasLeft",!1);w(this,"push");w(this,"sent",
new Map);w(this,"queue",new An({send:t=>this.send(t),drop:(t,i)=>this.drop(t,i)}));w(this,"reported",new Set);this.id=t.id;let o=this.channel=s(()=>this.joinPayload(n())),a=o.leave.bind(o);this.push=o.
push.bind(o),o.part=this,o.push=(l,c)=>this.begin(l,c),o.leave=()=>this.leave(a),o.onMessage=(l,c,d)=>o.state==="leaving"||o.state==="closed"?c:l==="diff"?o.state==="joined"&&!this.hasLeft?this.complete(
c):{}:l==="phx_reply"?this.onReply(c,d):(l==="phx_error"&&this.onError(c??{}),l?.startsWith("chan_reply_")&&c.status==="timeout"?this.onTimeout(l):c),o.onClose(()=>{r.remove(this),qt(this,!1)}),r.add(
this),qt(this,!0)}get root(){return this.hasLeft?null:this.element}get isLive(){return this.channel.state==="joined"&&this.sentToken===this.token}setToken(t){this.token=this.untriedToken=t,this.root?.
setAttribute("data-phx-session",t);let{channel:i}=this;i.state==="joined"&&this.sendToken(),i.state==="errored"&&i.socket.isConnected()&&(i.rejoinTimer.reset(),i.rejoin())}sendToken(){this.sentToken=this.
token,this.push("access_token",{access_token:this.token},Js).receive("ok",()=>this.onAccepted()).receive("error",()=>this.joinAgain())}onAccepted(){this.untriedToken=void 0,this.renewal.onAccepted()}joinPayload(t){
this.sentToken=this.token,this.path=location.pathname;let{token:i,seal:n}=this,s=window.liveSocket?.version();return{...t,url:location.href,session:i,seal:n,delta:1,pieces:1,version:s}}begin(t,i){let n=new Sn(
t,i,this.element);return N("push",this.element,i),(Xi.has(i)||ne.has(i)&&!n.isAddress)&&this.channel.canPush()?this.send(n):this.queue.add(n),n}send(t){let{event:i,payload:n}=t,s=n.url&&location.origin+
this.path+new URL(n.url).search,r=i==="event"?{query:location.search.slice(1)}:{url:s},o=this.push(i,{...n,...r},t.left(Js)),{seal:a}=this;this.sent.set(o,t),o.receive("ok",l=>{this.sent.delete(o),this.
end(t,l,a!==this.seal)})}drop(t,i){i&&t.payload.type==="hook"&&t.trigger("error",i),this.end(t,i?this.failure(t,i):{})}end(t,i,n=!1){let s=i.diff?.e??[],r=i.reason?i:s.find(([o])=>o===Y)?.[1];if(N("en\
ded",this.element,t.payload,r),this.queue.onEnded(t,r?"failed":n?"new state":"same state"),t.trigger("ok",i),!(!this.hasLeft||!t.isAwaited)){for(let[o,a]of s)[Y,Fe].includes(o)&&dispatchEvent(new CustomEvent(
`phx:${o}`,{detail:a}));queueMicrotask(()=>this.channel.state==="closed"||this.isAwaited||this.channel.leave())}}get isAwaited(){return[...this.sent.values()].some(t=>t.isAwaited)}leave(t){let i=!this.
hasLeft&&this.isAwaited;if(this.hasLeft=!0,this.queue.clear(),i){let n={receive:(s,r)=>(s==="ok"&&r(),n)};return n}return this.loseSent(),t()}loseSent(){for(let[t,i]of[...this.sent])this.sent.delete(t),
t.cancelTimeout(),t.reset(),i.isAddress&&!this.hasLeft?this.queue.putBack(i):this.end(i,this.failure(i,eh))}onReply(t,i){let{status:n,response:s={}}=t;if(this.channel.state==="joining"&&i===this.channel.
joinRef())return!this.root||!document.getElementById(this.id)?Tn:n==="ok"?this.onJoined(t):s.redirect?gt()===0?t:(this.joinAgain(),Tn):this.onRefused(s);let r=[...this.sent].find(([a])=>a.ref===i)?.[1];
if(r&&n!=="ok")return{status:"ok",response:this.failure(r,s)};if(r&&lt.has(r.payload)){let a=s.diff?.e?.find(([l])=>l===Y);if(a)return{status:n,response:a[1]}}r?.isChange&&s.diff&&!this.hasLeft&&this.
onFormChanged(s.diff);let{seal:o}=this;return s.diff&&this.complete(s.diff),r&&this.root&&N("answer",this.root,r.payload,s,o!==this.seal),t}onFormChanged({e:t=[]}){let i=t.some(([s,r])=>s===Y&&nh.includes(
r.reason??"")),n=[...this.sent.values()].filter(({payload:s})=>!ne.has(s));i&&n.length>1||(i&&!this.hasFormFailed&&queueMicrotask(()=>this.joinAgain()),this.hasFormFailed=i)}onJoined(t){let i=this.html.
length===0;this.html=new Uint8Array;let n=this.complete(t.response?.rendered??{});return document.querySelector("title")||(n.t??(n.t="")),i&&this.checkElement(n[0]??""),_t(n,()=>{this.root&&N("joined",
this.root),this.queue.resume()}),qt(this,!1),this.reported.clear(),this.isStateRefused=this.isNotFound=!1,queueMicrotask(()=>{this.sentToken===this.token?this.onAccepted():this.sendToken()}),t}checkElement(t){
let i=sh.exec(t)?.[1];if(!i||this.root?.localName!=="div")return;O(`${this.id} is a <div>, which can't contain <${i}>; set the part's \`element\`, such as "tr", and render only that element's content`)}onRefused(t){
return this.reportJoin(t),this.isNotFound=t.reason==="not_found",this.isStateRefused=this.seal!==void 0&&!ih.includes(t.reason??""),this.renewal.soon(),this.joinAgain(),Tn}onTimeout(t){return[this.channel.
joinRef(),...[...this.sent.keys()].map(({ref:n})=>n)].some(n=>t===`chan_reply_${n}`)&&this.joinAgain(),Tn}onError(t){qt(this,!0);let i=th.includes(t.reason??"");i&&this.sentToken===this.token&&this.renewal.
soon();let n=i&&this.sentToken!==this.untriedToken;this.channel.state==="joining"&&!t.source&&!n&&this.reportJoin(t),this.loseSent()}joinAgain(){let{channel:t}=this;t.state!=="joined"&&t.state!=="join\
ing"||t.trigger("phx_error",{source:"script"})}reportJoin(t){let i=t.reason??"";this.reported.has(i)||dt(`${this.id} can't join yet`,t),this.reported.add(i)}failure(t,{reason:i,message:n}){let{payload:s}=t;
return lt.has(s)||this.hasLeft&&!t.isAwaited?{reason:i,message:n}:{diff:this.complete({e:[[Y,{reason:i,message:n,event:s.event},!0]]})}}complete(t){let{delta:i,seal:n}=t;delete t.delta,delete t.seal,this.
seal=n??this.seal;for(let[r,o]of t.e??[]){if(r!==Y)continue;let a=o.event?`the event "${o.event}"`:"the new address";dt(`${a} of ${this.id} has failed`,o),o.reason==="token_expired"&&this.renewal.soon()}
if(t[0]!==void 0&&(this.html=new TextEncoder().encode(t[0])),(i||0 in t)&&this.root&&N("html",this.root,t.e??[]),!i)return t;let s=va(this.html,i);return s?t[0]=rh.decode(this.html=s):(O(`a change of ${this.
id} does not fit its HTML, so the part joins again`),queueMicrotask(()=>this.joinAgain())),t}};var Cn="data-waxwing-source",Xs="data-waxwing-from";var Ks=[];function Ca(){for(let e of["htmx:beforeSwap","htmx:before:swap"])addEventListener(e,t=>oh(t.detail??{}),!0)}function oh({xhr:e,serverResponse:t,requestConfig:i,ctx:n}){let s=t??n?.text,r=e?.
responseURL??n?.response?.raw?.url;!r||!s?.includes("data-phx-session")||!(i?new URL(i.path,document.baseURI).pathname!==new URL(r).pathname:n?.response?.raw?.redirected)&&(i?.verb??n?.request?.method)?.
toLowerCase()!=="get"||(Ks.unshift({html:s,address:r}),Ks.splice(8))}function Ra(e,t){let i=e.closest(`[${Cn}]`)?.getAttribute(Cn);if(!i&&e.hasAttribute(Xs))return;let n=i?{address:i}:ah(e,t);e.setAttribute(
Xs,JSON.stringify({...n,address:new URL(n.address,document.baseURI).href}))}function ah(e,t){let i=Ks.find(({html:s})=>s.includes(e.dataset.phxSession));if(i)return{address:i.address,headers:{"hx-requ\
est":"true"}};let n=!t&&e.closest("turbo-frame[src]");return n?{address:n.getAttribute("src"),headers:{"turbo-frame":n.id}}:{address:location.href,isGuess:!t}}var _a=e=>JSON.parse(e.getAttribute(Xs)??
"null");var Pa=1e3,lh=3e4,La=2e4,Oa=3600,ch=1e4,Gs="waxwing:reloaded",dh=[408,425,429],hh=["data-waxwing-uploads","data-waxwing-csrf"],uh={reason:"part_deleted",message:"This no longer exists."},zs=new WeakSet,
Ma=new WeakSet,Ia=()=>[...Vt.values()].flatMap(({parts:e})=>[...e]),Vt=new Map,yi;function Ha(e){yi===void 0&&(yi=Me()?.getItem(Gs)?performance.now()+ch:0,Me()?.setItem(Gs,""),document.addEventListener(
"visibilitychange",()=>{document.visibilityState==="visible"&&Vt.forEach(n=>n.wake())}));let t=_a(e)??{address:location.href,isGuess:!0},i=JSON.stringify(t);return Vt.has(i)||Vt.set(i,new Ys(t)),Vt.get(
i)}function fh(){let e=Ia(),t=e.filter(i=>i.isNotFound);if(t.length===0||!e.some(i=>i.isLive)||gt()>0)return!1;for(let i of t)Bs(i,!0);t.some(i=>!Ma.has(i))&&he(uh);for(let i of t)Ma.add(i);return!0}var Ys=class{constructor(t){
w(this,"source",t);w(this,"parts",new Set);w(this,"timer");w(this,"dueAt",1/0);w(this,"dueDate",1/0);w(this,"lastAt",-1/0);w(this,"requests",0);w(this,"isBusy",!1);w(this,"isFailing",!1)}wake(){let t=this.
dueDate-Date.now();t<=0||[...this.parts].some(i=>!i.isLive)?this.soon():this.renewAt(performance.now()+t)}add(t){this.parts.add(t),this.plan(t.token)}remove(t){!this.parts.delete(t)||this.parts.size>0||
(clearTimeout(this.timer),Vt.delete(JSON.stringify(this.source)))}soon(){if(this.isBusy)return;let t=Math.min(Pa*2**Math.max(this.requests-1,0),lh);this.renewAt(this.lastAt+t*(1+Math.random()/4))}onAccepted(){
!this.isFailing&&[...this.parts].every(t=>t.isLive)&&(this.requests=0)}plan(t){let{iat:i=NaN,exp:n=NaN}=Ze(t),s=n>i?Math.min(n-i,24*Oa):Oa;this.renewAt(performance.now()+Math.max(s*(600+200*Math.random()),
Pa))}renewAt(t){t>=this.dueAt||(this.dueAt=t,this.dueDate=Date.now()+t-performance.now(),clearTimeout(this.timer),this.timer=setTimeout(()=>{this.renew()},Math.max(t-performance.now(),0)))}async renew(){
if(this.dueAt=this.dueDate=1/0,this.parts.size===0||this.isBusy)return;this.isBusy=!0;let t=await this.load().catch(s=>{this.isFailing||O(`no new tokens from ${this.source.address}, still trying: ${s.
message}`)});if(this.isBusy=!1,this.isFailing=!t,this.lastAt=performance.now(),this.requests+=1,!t||zs.has(t)&&fh())return this.soon();let i=[];for(let s of this.parts){let r=t.getElementById(s.id),o=r?.
dataset.phxSession;if(o&&Ze(o).sub!==Ze(s.token).sub)return this.reload(s);if(!o&&this.source.isGuess&&s.isLive){let a=`set ${Cn} on an element around it to the address that renders it`;O(`${this.source.
address} lacks ${s.id}, so the page reloads when its token expires; ${a}`);continue}if(Bs(s,!o),!o||s.isStateRefused){i.push(s);continue}for(let a of hh){let l=r.getAttribute(a);l===null?s.root?.removeAttribute(
a):s.root?.setAttribute(a,l)}s.setToken(o),this.plan(o)}let n=s=>!i.includes(s)&&s.root&&Ko(s.root);i[0]&&!Ia().some(n)&&this.reload(i[0])}async load(){let{address:t,headers:i}=this.source,n=await this.
loadFrom(t);if(!zs.has(n)||i||t===location.href)return n;let s=await this.loadFrom(location.href);return[...this.parts].some(({id:r})=>s.getElementById(r))?s:n}async loadFrom(t){let i=await fetch(t,{headers:{
accept:"text/html",...this.source.headers},redirect:"manual",cache:"no-store",signal:AbortSignal.timeout(La)}),{status:n}=i;if(n>=500||dh.includes(n))throw new Error(`the status is ${n}`);let s=new DOMParser().
parseFromString(await i.text(),"text/html");return n===404&&zs.add(s),s}reload(t){if(gt()>0)return this.soon();if(yi&&performance.now()<yi)return this.renewAt(yi);Me()?.setItem(Gs,"true"),console.info(
`waxwing: the page reloads, because its user no longer gets ${t.id}`),history.replaceState(history.state,"",location.href),location.reload(),this.isBusy=!0,setTimeout(()=>{this.isBusy=!1,this.soon()},
La)}};var ph=2500,Da=[500,1e3,2e3,5e3],mh=3e4,gh=5e3,vh=5e3,Fa=e=>e*(.5+Math.random()/2),Ei=class extends la{constructor(i,n){super(i,{...pa,timeout:mh,longPollFallbackMs:ph,reconnectWhenHidden:!0,reconnectAfterMs:()=>Fa(
da(this.attempts+1,1)),rejoinAfterMs:s=>Fa(Da[s-1]??Da.at(-1)),...n,params:()=>({tab:this.tab,...ma}),sessionStorage:{getItem:()=>null,setItem(){}}});w(this,"address",i);w(this,"tab","");w(this,"first\
Transport");w(this,"parts",new Set);w(this,"isWanted",!1);w(this,"idleTimer");w(this,"attempts",0);w(this,"outageTimer");this.firstTransport=this.transport,ga(this),new wn(this),this.onMessage(()=>{this.
attempts=0}),this.onOpen(()=>{clearTimeout(this.outageTimer),this.outageTimer=void 0})}connect(){this.isWanted=!0,!this.isConnected()&&(this.attempts+=1,this.transport=this.firstTransport,this.outageTimer??
(this.outageTimer=setTimeout(()=>this.reportOutage(),vh)),super.connect())}disconnect(i,n,s){this.isWanted=!1,super.disconnect(i,n,s)}connectParts(){this.parts.size>0&&!this.isWanted&&this.connect()}part(i,n,s){
let r=a=>this.channel(`lv:${i.id}`,a),o=new xn(i,n,s,r,Ha(i));return this.parts.add(o),clearTimeout(this.idleTimer),o.channel.onClose(()=>{this.parts.delete(o),this.parts.size===0&&(this.idleTimer=setTimeout(
()=>this.rest(),gh))}),o.channel}rest(){clearTimeout(this.outageTimer),this.outageTimer=void 0,this.disconnect()}reportOutage(){let i=`that \`origins\` in waxwing.app.toml allows ${location.origin}`;O(
`no connection to ${this.address}, still trying; check that nodes run, and ${i}`)}};var bh=["text","textarea","search","email","url","tel","password","number"],vt=new Map,Rn=e=>Ue(e)&&bh.includes(e.type),ki=e=>[...vt.values()].flatMap(t=>t.typings).find(t=>Qs(t)===e),wh=e=>e.dispatchEvent(
new Event("input",{bubbles:!0}));function Na(e){let t=ki(e);return t!==void 0&&(t.hasChanged=!0)}function ja(){y("submit",(e,t,i)=>{let n=je(e).filter(Rn).map(s=>({field:s,sent:s.value,entered:[]}));vt.
set(i,{form:e,typings:n})}),addEventListener("beforeinput",({target:e})=>{let t=ki(e),{selectionStart:i,selectionEnd:n,value:s}=t?.field??{};t&&s&&i===0&&n===s.length&&(t.sent=void 0)},!0),addEventListener(
"input",({target:e,inputType:t=""})=>{let i=ki(e);if(!i?.sent||!t)return;let n=i.sent.length+(t.startsWith("insert")?1:0);i.field.value.length<n&&(i.sent=void 0)},!0),addEventListener("keydown",({target:e,
key:t,isComposing:i,defaultPrevented:n})=>{let s=t==="Enter"&&!i&&!n&&ki(e);!s||!(e instanceof HTMLInputElement)||e.value!==(s.entered.at(-1)??s.sent)&&s.entered.push(e.value)}),y("reset",e=>{for(let t of vt.
values()){let i=t.typings.filter(n=>Qs(n).form===e);i.length>0&&(t.isAccepted=!0),i.forEach(yh)}}),y("ended",(e,t)=>{vt.has(t)&&queueMicrotask(()=>window.liveSocket?.requestDOMUpdate(()=>Eh(t)))})}function Qs(e){
let{field:t}=e;if(t.isConnected)return t;let i=[...vt.values()].find(s=>s.typings.includes(e))?.form.getAttribute("id"),n=s=>s.name===t.name&&s.form?.getAttribute("id")===i;return e.field=[...R.keys()].
filter(Rn).find(n)??t}function yh(e){let{field:t,sent:i}=e,n=H(t)[0];if(i===void 0||[i,i.trim()].includes(n)||!R.has(t))return;let s=r=>{let o=0;for(;o<i.length&&r[o]===i[o];)o+=1;let a=i.slice(o);return r.
length>=i.length&&r.endsWith(a)&&(a===""||n==="")?n+r.slice(o,r.length-a.length):r};re(t,[s(t.value)]),Object.assign(e,{sent:n,entered:e.entered.map(s),hasChanged:!0})}function Eh(e){let{typings:t,isAccepted:i}=vt.
get(e);t.forEach(Qs),vt.delete(e);for(let{field:n,entered:s,hasChanged:r}of t.filter(o=>o.field.isConnected)){let[o,...a]=i?s:[],{value:l,form:c}=n;if(o!==void 0&&c){re(n,[o]);let d=je(c).find(f=>f.type===
"submit");if(d?d.click():c.requestSubmit(),re(n,[l]),ki(n)?.entered.push(...a),l===o)continue}(r||o!==void 0)&&wh(n)}}var Si=new Map,Zs=new WeakMap;function Ua(){let e=(i,n)=>{let s=i.getAttribute("id");if(!s)return;let r=Si.get(s)??{open:new Set};Si.set(s,{...r,last:n,open:r.open.add(n)})};q("push",({payload:i},{target:n})=>{
i?.type==="form"&&n instanceof HTMLFormElement&&e(n,i)}),y("recovery",e),y("answer",(i,n,{diff:s})=>{n.meta?._target&&s?.e?.some(([r])=>r===Ye)?Zs.set(i,n):(!ne.has(n)||n.url)&&Zs.delete(i)}),y("ended",
(i,n,s)=>{let r=s!==void 0&&Yi(s);for(let[o,a]of Si)a.open.delete(n)&&(n.meta?._target||!r)&&(a.isLost=r),a.open.size===0&&!document.getElementById(o)&&Si.delete(o)});let t=new WeakSet;y("entered",(i,{
isRestored:n})=>{(n||[...R.keys()].some(s=>i.contains(s)))&&t.add(i)}),y("joined",i=>t.delete(i)&&queueMicrotask(()=>kh(i)))}function $a(e,t){let[i,n]=[document.getElementById(t),Si.get(t)];if(!i||n?.
open.size)return!1;if(n?.isLost)return!0;let s=n!==void 0&&n.last===Zs.get(e);return mt(i)&&(s||i.hasAttribute("phx-auto-recover"))}function kh(e){let t=new Set;for(let{field:i,isSent:n}of[...R.values()].
filter(s=>e.contains(s.field))){let{form:s,type:r}=i;!s||["hidden","file"].includes(r)||X(V(i),H(i))||n||s.getAttribute("phx-auto-recover")==="ignore"||(i.hasAttribute("phx-change")?i.dispatchEvent(new Event(
"input",{bubbles:!0})):s.hasAttribute("phx-change")&&t.add(s))}t.forEach(co)}var Sh=3e3,Ah=["data-phx-ref-loading",jt],er=new WeakSet;function Ba(){y("answer",(e,t,{redirect:i})=>{i&&(er.add(e),queueMicrotask(()=>er.delete(e)))})}function qa(e){let t=Object.getPrototypeOf(e);e.
isConnected=()=>!0,e.dropPendingRefs(),e.dropPendingRefs=()=>{};let i=new Set,n=new Map;e.putRef=(...s)=>{let r=t.putRef.apply(e,s);return i.add(`${r[0]}`),r},e.undoElRef=(s,r,o)=>{let a=l=>i.has(l)&&
Number(l)<r;Ah.some(l=>a(s.getAttribute(l)))?n.set(r,o):t.undoElRef.call(e,s,r,o)},e.undoRefs=(s,...r)=>{let o=()=>{let a=[...n];n.clear(),i.delete(`${s}`),t.undoRefs.call(e,s,...r);for(let l of a)t.undoRefs.
call(e,...l)};er.delete(e.el)?setTimeout(o,Sh):o()},e.pushFormRecovery=(s,r,o,a)=>{let l=e.isJoinPending();if(l&&!$a(e.el,s.getAttribute("id")))return a();let c=d=>{let{payload:f}=d.detail;l&&Xi.add(f),
N("recovery",s,f)};s.addEventListener("phx:push",c),t.pushFormRecovery.call(e,s,r,o,a),s.removeEventListener("phx:push",c)}}var _n=class extends ro{constructor(i,n){super(i,Ei,n);w(this,"address",i);w(this,"options",n);w(this,"holds",Qo);w(this,"isSameSelect",jo);w(this,"parseJson",mn);w(this,"tab","");w(this,"sockets",new Map)}reloadWithJitter(){}unload(){}newRootView(i){
let n=super.newRootView(i);return i.matches(ae)&&qa(n),n}isNewLocation(){return!1}pushHistoryPatch(i,n,s,r){Ao(n,s,r)}historyRedirect(i,n,s,r,o){di(n,s==="replace",o??null)}debounce(i,n,s,r){["input",
"change"].includes(s)&&Na(i)||super.debounce(i,n,s,r)}blurActiveElement(){let i=document.activeElement;super.blurActiveElement(),Rn(i)&&i.focus({preventScroll:!0})}restorePreviouslyActiveFocus(){document.
activeElement===document.body&&super.restorePreviouslyActiveFocus()}channel(i,n){let s=document.getElementById(i.slice(3)),r=s?.dataset.phxSession;return r?this.socketOf(r).part(s,r,n):this.socket.channel(
i,n)}connect(){super.connect(),this.connectParts()}connectParts(){for(let i of this.sockets.values())i.connectParts()}disconnect(i){for(let n of this.sockets.values())n!==this.socket&&n.disconnect();super.
disconnect(i)}isConnected(){return(this.main?.channel.socket??this.socket).isConnected()}socketOf(i){let{iss:n,namespace:s}=Ze(i),{sockets:r}=this,o=JSON.stringify([n,s]),a=r.get(o);return a||(a=r.size===
0?this.socket:new Ei(this.address,this.options),a.tab=`${this.tab}${r.size||""}`,r.set(o,a)),a}};var tr="data-turbo-permanent";function Va(e){return[...e.querySelectorAll(ae)].map(({id:i,dataset:n})=>`${i} ${Ze(n.phxSession).namespace}`).join()}function Wa(){addEventListener("turbo:before-render",
e=>{let{newBody:t}=e.detail;for(let i of t.querySelectorAll(`[id][${tr}]`)){let[n,s]=[document.getElementById(i.id),Va(i)];!n||!s||s===Va(n)||(i.removeAttribute(tr),addEventListener("turbo:render",()=>i.
setAttribute(tr,""),{once:!0}))}})}var Ln="data-waxwing-output",Ja="data-waxwing-progress",Th=1<<20,xh=5e4,Ch=3,On=1e3,Rh=new Map([["no_history",'add `history` and `history_events` to the rule "lv:*" in waxwing.app.toml'],["unknown_top\
ic","add the topic to the `topics` of the part"],["invalid_event","upgrade the nodes"]]),ir=new WeakMap,Xa=new WeakMap,Wt=new WeakMap,Ai=new WeakMap,Mn=class{constructor(t){w(this,"id",t);w(this,"piec\
es",[]);w(this,"held",new Map);w(this,"newest");w(this,"length",0);w(this,"isLost",!1)}add(t){let{pieces:i,held:n}=this;if(Number.isFinite(t.progress)&&t.n>(this.newest?.n??-1)&&(this.newest=t),!(this.
isLost||t.n<i.length||n.has(t.n))){for(let{text:s,html:r}of t.add??[])this.length+=(r??s??"").length;if(this.length>Th||t.n>=xh)return O("an output has more than 1 MiB or 50,000 pieces, so only render\
s show it; send less"),this.giveUp();n.set(t.n,t);for(let s;s=n.get(i.length);n.delete(s.n))i.push(s)}}giveUp(){this.isLost=!0,this.pieces.length=0,this.held.clear()}},nr=class{constructor(t,i){w(this,
"root",t);w(this,"topic",i);w(this,"outputs",[]);w(this,"bars",[]);w(this,"run",new Mn(-1));w(this,"isReplaying",!1);w(this,"isDue",!1);w(this,"hasReported",!1);w(this,"position","")}add(t){t.run>this.
run.id&&(this.run=new Mn(t.run)),t.run===this.run.id&&Number.isInteger(t.n)&&this.run.add(t)}show(){let{run:t,topic:i}=this,n=t.newest?.progress;for(let s of n===void 0?[]:this.bars)s.setAttribute("va\
lue",String(n*Number(s.getAttribute("max")??1)));for(let s of this.outputs){let r=Ai.get(s);if(t.pieces.length===0){r&&(s.innerHTML=r.rendered),Ai.delete(s);continue}let o=r?.rendered??s.innerHTML,a=r?.
run===t?r.count:0;a===0&&s.replaceChildren();for(let{text:l="",html:c}of t.pieces.slice(a).flatMap(({add:d})=>d??[]))c!==void 0?s.append(Ga(c)):s.lastChild instanceof Text?s.lastChild.appendData(l):s.
append(l);Ai.set(s,{run:t,topic:i,count:t.pieces.length,rendered:o})}}async replay(){if(this.isDue=!0,!this.isReplaying){this.isReplaying=!0;for(let t=0;this.isUsed&&(this.isDue||this.run.held.size>0);){
this.isDue=!1;let i=await this.read(),n=Rh.get(i??"");i&&!n?this.isDue=!0:this.run.held.size>0&&(this.position="",++t%Ch===0&&this.run.giveUp()),this.show(),(i||this.run.held.size>0)&&await new Promise(
s=>setTimeout(s,On)),n&&this.isUsed&&!this.hasReported&&(this.hasReported=!0,O(`${this.root.id} can't read the output of ${this.topic} (${i}); ${n}`))}this.isReplaying=!1}}get isUsed(){return this.root.
isConnected&&this.outputs.length+this.bars.length>0}async read(){let{root:t,topic:i}=this;for(let n=!0;n&&this.isUsed;){let s=()=>se(t)?ds(t,"replay",{topic:i,since:this.position}):void 0,r=Promise.resolve(
Xa.get(t)).then(s);Xa.set(t,r);let o=await r;if(!o?.pieces)return o?.reason??"busy";for(let a of o.pieces)this.add(a);this.position=o.position??"",n=o.more??!1}}};function za(){y("joined",e=>Ka(e,!0)),
y("patched",e=>Ka(e,!1)),y("element",_h),q("waxwing:pieces",({part:e,topic:t,pieces:i})=>{let n=document.getElementById(e);if(!n)return;let s=ir.get(n)?.get(t);for(let r of i)"list"in r?Lh(n,r):s?.add(
r),"failed"in r&&r.failed&&r.run>=(s?.run.id??0)&&he({reason:"work_failed"});s?.show(),s?.run.held.size&&!s.isReplaying&&s.replay()})}function Ka(e,t){let i=ir.get(e),n=new Map;for(let s of i?.values()??
[])Object.assign(s,{outputs:[],bars:[]});for(let s of e.querySelectorAll(`[${Ln}], [${Ja}]`)){let r=s.getAttribute(Ln)||s.getAttribute(Ja);if(!r)continue;let o=n.get(r)??i?.get(r)??new nr(e,r);n.set(r,
o),(s.getAttribute(Ln)?o.outputs:o.bars).push(s)}ir.set(e,n);for(let[s,r]of n)r.show(),(t||!i?.has(s)&&se(e))&&r.replay()}function _h(e,t){let i=Ai.get(e);if(i){if(t.getAttribute(Ln)!==i.topic)return void Ai.
delete(e);i.rendered=t.innerHTML,t.replaceChildren();for(let n of e.childNodes)t.append(n.cloneNode(!0))}}async function Ph(e){let t=Wt.has(e);if(Wt.set(e,!0),!t){for(let i=On;Wt.get(e)&&e.isConnected;){
if(se(e)){Wt.set(e,!1);let s=await ds(e,"event",{type:"timer",event:"waxwing:render",value:{}});s?.reason&&(O(`${e.id} can't render a row in its locale (${s.reason}), and tries again`),Wt.set(e,!0)),i=
s?.reason?Math.min(2*i,30*On):On}await new Promise(n=>setTimeout(n,i))}Wt.delete(e)}}function Lh(e,t){let{list:i,html:n="",at:s,remove:r,locale:o}=t,a=Pn(e,i);if(!a)return;if(o!==void 0&&o!==(e.dataset.
waxwingLocale??"")&&!a.closest(ve))return void Ph(e);let{children:c}=Ga(n),d=c.length===1?c[0]:void 0,f=r??d?.getAttribute("id");if(!f)return O(`a row for #${i} is dropped; send exactly one element, w\
ith an id`);let u=s==="start"?"prepend":"append",m=me(a.closest(`[${jt}]`)??a)[jt];if(m instanceof Element){let[E,T]=[Pn(m,f),d?[d.cloneNode(!0)]:[]];E?E.replaceWith(...T):(m.id===i?m:Pn(m,i))?.[u](...T)}
let p=Pn(a,f),b=/data-waxwing-(output|progress|event|upload)/.test(n+p?.outerHTML),v=me(e).view;if(p&&d)Ki(p,d);else if(p)p.remove(),v.afterElementsRemoved([p]);else if(d){a[u](d);for(let E of[d,...d.
querySelectorAll("*")])N("added",E),v.maybeAddNewHook(E),v.maybeMounted(E)}b&&N("patched",e)}function Pn(e,t){return t?e.querySelector(`#${CSS.escape(t)}`):null}function Ga(e){return Object.assign(document.
createElement("template"),{innerHTML:e}).content}var sr="data-phx-main",Oh="data-phx-root-id",Za=new WeakMap,rr=new WeakSet,Ya=new WeakSet,Mh=e=>e instanceof Element&&(e.matches(ae)||e.querySelector(ae));function Ih({type:e,target:t,addedNodes:i,removedNodes:n}){
return e==="attributes"?!0:t instanceof Element&&P(t)&&!t.closest(ve)?!1:[...i,...n].some(Mh)}function el(e){let t=e;Ca(),Qa(t,!0);let i=document.querySelector(ae)!==null;e.connect();let n=(r=!0)=>{e.
isUnloaded()||(Hh(t,r)||setTimeout(()=>n(!1)),Qa(t,!1)&&!i&&(i=!0,t.bindNav(),t.bindForms()),e.connectParts())};new MutationObserver(r=>r.some(Ih)&&n()).observe(document,{subtree:!0,childList:!0,attributeFilter:[
"data-phx-session"]})}function Hh(e,t){let i=!0;for(let[n,s]of Object.entries(e.roots)){let{el:r,channel:o}=s;if(!(r.isConnected&&r.id===n&&r.dataset.phxSession===o.part?.token||s.isDead)){if(t&&!r.isConnected&&
!document.getElementById(n)){i=!1;continue}s.destroy(),delete e.roots[n],N("left",r)}}return i}function Qa(e,t){let i=[...document.querySelectorAll(ae)].filter(l=>{let c=e.roots[l.id]?.el;return l===(c?.
isConnected?c:document.getElementById(l.id))?!0:(Ya.has(l)||O(`the page has ${l.id} twice, and only the first is live; give them different args`),Ya.add(l),l.removeAttribute(sr),!1)}),n=i.filter(l=>!e.
roots[l.id]);for(let l of n)Za.set(l,location.pathname),l.hasAttribute(sr)&&rr.add(l),Ra(l,t);let s=Dh(i,e.main?.el);for(let l of i)l.toggleAttribute(sr,l===s);let[r]=performance.getEntriesByType("nav\
igation"),o=t&&r?.type==="back_forward";for(let l of n)N("entered",l,{follows:rr.has(l),isRestored:o||l.hasAttribute(Oh)});n.length>0&&(e.href=location.href,e.joinRootViews());let a=Object.values(e.roots);
return e.main=(s?e.roots[s.id]:a.find(l=>l.isDead))??null,s&&N("main",s),n.length>0}function Dh(e,t){let i=e.filter(r=>Za.get(r)===location.pathname),s=[e.filter(r=>rr.has(r)),i].find(r=>r.length>0)??
e;return s.find(r=>r===t)??s[0]}var Fh="[data-waxwing-event], [data-waxwing-after], [data-waxwing-every]",Nh=250,jh=864e5,tl=8,il=new WeakMap;function sl(){y("joined",nl),y("patched",nl)}function nl(e){let t=il.get(e),i=new Map,n=0;
for(let s of e.querySelectorAll(Fh)){let{waxwingEvent:r="",waxwingAfter:o,waxwingEvery:a}=s.dataset,l=s.getAttributeNames().filter(E=>E.startsWith("phx-value-")),c=Object.fromEntries(l.sort().map(E=>[
E.replace("phx-value-",""),s.getAttribute(E)])),[d,f,u]=[s.getAttribute("id"),Number(a??o),!o],m;!d||!r?m="give it an id and data-waxwing-event":!o==!a?m="give it either data-waxwing-after or data-wax\
wing-every":f>=Nh&&f<=jh?++n>tl&&(m=`a part has at most ${tl} timers; remove some`):m="choose 250 to 86,400,000 milliseconds";let p=JSON.stringify([d,r,o,a,c,m]),b=t?.get(p)??i.get(p),v=b??{event:r,value:c,
ms:f,repeats:u,state:"ended"};if(i.set(p,v),b)ol(e,v);else if(!m)rl(e,v);else{let E={reason:"invalid_timer",message:m,event:r};dt(`the timer "${d??r}" of ${e.id} does not run`,E),he(E)}}for(let[s,r]of t??
[])i.has(s)||(r.state="ended",clearTimeout(r.handle));il.set(e,i)}function rl(e,t){t.state="waiting",t.handle=setTimeout(()=>{t.state="due",ol(e,t)},t.ms)}async function ol(e,t){t.state!=="due"||!se(e)||
(t.state="sent",await ri(e,"event",{type:"timer",event:t.event,value:t.value}),t.repeats&&t.state==="sent"&&rl(e,t))}var Uh=[["application/vnd.ms-excel",".csv","text/csv"],["application/x-zip-compressed",".zip","application/zip"]];function al(e,t,i){let n=Uh.find(([s,r])=>s===e&&t.toLowerCase().endsWith(r));return n&&
!i.includes(e)?n[2]:e}function ll(e,t){let i=Object.keys(e),n=/\[([^[\]]+)\]$/.exec(t)?.[1]??t.slice(t.lastIndexOf("-")+1);return[t,n].find(s=>i.includes(s))}var $h="data-waxwing-uploads",hl="data-waxwing-upload-error",Bh=["image/png","image/jpeg","image/gif","image/webp"],qh=50*6e4,cl=6e4,ul={reason:"upload_failed",message:"The upload has failed. Please t\
ry again."},Vh={reason:"upload_forbidden",message:"This field does not accept files."},or={reason:"file_too_large",message:"The file is too large."},Ti=new WeakMap,In=new WeakMap,Ci=new WeakMap,ar=new Map,
dl=new WeakSet,Wh=0;function fl(){window.addEventListener("submit",Kh,!0),window.addEventListener("change",Xh,!0),Jh(),y("submit",(e,t)=>{for(let[i,n]of Ri(e)){ar.set(i,e);for(let s of n)t.append(`_up\
load:${i}`,Ti.get(s)?.reference??"")}}),y("reset",e=>{Ci.get(e)?.abort();for(let t of[...Ri(e).values()].flat())Ti.delete(t);In.delete(e),lr(e)}),y("patched",e=>{e.querySelectorAll("form").forEach(lr)}),
q(Y,({reason:e})=>{e==="bad_upload"&&(Ti=new WeakMap)}),q("waxwing:upload_error",({field:e,...t})=>{let i=ar.get(e);i?Jt(xi(i),e,t):O(`no form has sent the upload "${e}", so its error is not shown`)})}
function Jh(){let e=i=>[...Ge(i)??[]].forEach(n=>dl.add(n));Object.defineProperty(HTMLInputElement.prototype,"files",{...xs,get(){return e(this),Ge(this)}});let t;addEventListener("submit",i=>t=i,!0),
addEventListener("formdata",({target:i})=>{t?.eventPhase&&Hn(i).forEach(e)},!0),addEventListener("submit",i=>{let n=i.target;if(!(!n.matches('[phx-submit]:not([action]:not([action=""]))')||!P(n)))for(let s of Hn(
n)){if(!fi(s)||s.matches("[phx-hook], :disabled")||dr(n,s.name))continue;let o=[...Ge(s)].some(a=>!dl.has(a));Jt(n,s.name,o?Vh:{}),o&&(O(`the file in "${s.name}" can't be sent; add the field to the \`u\
ploads\` of the part`),i.preventDefault(),i.stopImmediatePropagation())}})}function Xh({target:e}){if(!(e instanceof HTMLInputElement)||e.type!=="file"||!e.form)return;let{form:t,name:i}=e,n=Ri(t).get(
i);n&&(Ci.get(t)?.abort(),ar.set(i,t),Jt(t,i,pl(t,i,n)))}function Kh(e){let t=e.target;if(t instanceof HTMLFormElement&&t.hasAttribute("phx-submit")&&P(t)){if(!Ci.has(t)){let i=Ri(t),n=!0;for(let[s,r]of i){
let o=pl(t,s,r);o.reason&&(n=!1),Jt(t,s,{...o,progress:r[0]&&r.every(cr)?1:0})}if(n&&[...i.values()].flat().every(cr))return;n&&zh(t,e.submitter)}e.preventDefault(),e.stopImmediatePropagation()}}async function zh(e,t){
let i=new AbortController;Ci.set(e,i);let n=await Gh(e,i.signal).finally(()=>Ci.delete(e)),s=xi(e);if(!n||!s.isConnected)return;let r=({type:a,name:l,value:c})=>a===t?.type&&l===t.name&&c===t.value,o=je(
s);s.requestSubmit(t?.form===s?t:o.find(r))}async function Gh(e,t){for(let[i,n]of Ri(e)){let s=n.reduce((a,{size:l})=>a+l,0)||1,r=0,o=a=>Jt(xi(e),i,{progress:(r+a)/s});for(let a of n){if(!cr(a)){let l=ml(
xi(e));if(!l)return!1;let{reference:c,...d}=await Yh(l,i,a,t,o);if(t.aborted)return!1;if(!c)return Jt(xi(e),i,d),!1;Ti.set(a,{reference:c,until:Date.now()+qh})}r+=a.size,o(0)}}return!0}function Yh({url:e,
ticket:t},i,n,s,r){let o=new URL(e,location.href);o.searchParams.set("field",i),o.searchParams.set("name",n.name);let a=new XMLHttpRequest,l=()=>a.abort(),c=setTimeout(l,cl);return s.addEventListener(
"abort",l),a.upload.onprogress=({loaded:d})=>{clearTimeout(c),c=setTimeout(l,cl),r(d)},a.open("POST",o),a.responseType="json",a.setRequestHeader("content-type","application/octet-stream"),a.setRequestHeader(
"x-upload-ticket",t),a.setRequestHeader("x-upload-type",gl(n)),a.send(n),new Promise(d=>{a.onloadend=()=>{clearTimeout(c);let[f,u]=[a.status,a.response];if(u?.reference||u?.reason)return d(u);f&&O(`${e}\
 answers an upload with ${f}; check the route and the proxy`),d(f===413?or:ul)}})}function pl(e,t,i){let{max_size:n,max_files:s,types:r=[]}=dr(e,t);if(i.length>s)return{reason:"too_many_files",message:`\
Choose at most ${s} ${s===1?"file":"files"}.`};if(i.some(c=>c.size>n)){let c=n<1e6?`${n/1e3} kB`:`${Math.floor(n/1e5)/10} MB`;return{...or,message:`${or.message} The limit is ${c}.`}}let o=r.flatMap(c=>c===
"image/*"?Bh:c.toLowerCase()),a=c=>[c,c.replace(/\/.*/,"/*")].some(d=>o.includes(d)),l=i.map(c=>al(gl(c),c.name,o));return o.length===0||l.every(a)?{}:{reason:"bad_file_type",message:`Choose a file of\
 the type ${o.join(", ")}.`}}function Jt(e,t,i){In.set(e,(In.get(e)??new Map).set(t,i)),lr(e)}function lr(e){for(let t of Hn(e)){let{progress:i=0,reason:n,message:s}=In.get(e)?.get(t.name)??{},r=c=>{let d=`\
[${c}="${CSS.escape(t.name)}"]`,f=()=>P(e)?.querySelector(`${d}:not(form *)`);return e.querySelector(d)??f()},o=r("data-waxwing-upload");o?.setAttribute("value",String(i*Number(o.getAttribute("max")??
1)));let a=r(hl)??(n?Qh(t):void 0);if(!a||!(n||a.hasAttribute("data-reason")))continue;let l=n==="refused"?s:void 0;a.textContent=n?l??ze(n,s??ul.message):"",n?a.setAttribute("data-reason",n):a.removeAttribute(
"data-reason")}}function Qh(e){let t=`waxwing-upload-error-${++Wh}`,i=Object.assign(document.createElement("span"),{id:t,role:"alert"});return i.setAttribute(hl,e.name),e.after(i),i}function dr(e,t){let i=ml(
e)?.fields??{},n=ll(i,t);return n===void 0?void 0:i[n]}function Ri(e){let t=new Map;for(let i of Hn(e))i.matches(":disabled")&&i.dataset.phxDisabled!=="false"||!dr(e,i.name)||t.set(i.name,[...t.get(i.
name)??[],...Ge(i)]);return t}function Hn(e){return je(e).filter(i=>i.type==="file"&&i.name)}function ml(e){return JSON.parse(P(e)?.getAttribute($h)??"null")}function xi(e){let t=e.isConnected||document.
getElementById(e.getAttribute("id")??"");return t instanceof HTMLFormElement?t:e}var cr=e=>(Ti.get(e)?.until??0)>Date.now(),gl=e=>e.type||"application/octet-stream";var vl=document.currentScript??document.querySelector('script[src*="/v1/live.js"]');async function bl(){if(window.liveSocket)return;let{url:e=Zh(),...t}=window.waxwing??{};if(!e)return O("the script c\
an't tell where the nodes are; load it from a node, or set window.waxwing.url to the nodes' address for pages");So(),Fo(),Vo(),zo(),Go(),sa(),Ua(),ja(),xa(),Eo(),oa(),Wa(),Ba(),No(),ka(),sl(),za(),fl(),
t.dom=lo(t.dom);let i=new URL(`${e.replace(/\/$/,"")}/v1/live`,location.href).href,n=new _n(i.replace(/^http/,"ws"),t);window.liveSocket=n,n.tab=await vr(Me()??gr(),"live-tab"),n.isDebugEnabled()||n.disableDebug(),
el(n)}function Zh(){let e=vl instanceof HTMLScriptElement?vl.src:"";return/^(https?:\/\/[^?#]+)\/v1\/live\.js(?:[?#]|$)/.exec(e)?.[1]}var wl=Symbol.for("waxwing.live");if(!(wl in window)){Object.assign(
window,{[wl]:!0}),Ro(),go();let e=new Promise(t=>{document.addEventListener("DOMContentLoaded",t),window.addEventListener("load",t)});document.readyState==="complete"?bl():e.then(bl)}})();
