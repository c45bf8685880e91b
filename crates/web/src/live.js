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
"use strict";(()=>{var Fo=Object.defineProperty;var No=(e,t,i)=>t in e?Fo(e,t,{enumerable:!0,configurable:!0,writable:!0,value:i}):e[t]=i;var w=(e,t,i)=>No(e,typeof t!="symbol"?t+"":t,i);var te=globalThis;var nt=()=>te.performance?.now()??Date.now();async function Zi(e,t){let i,n=new Promise((s,r)=>{i=te.setTimeout(()=>r(new Error(`no answer within ${e/1e3} s`)),e)});try{return await Promise.race([t,n])}finally{te.clearTimeout(i)}}var cs=3e3;function Te(){try{return te.sessionStorage??void 0}catch{return}}function us(){let e=new Map;return{getItem:t=>e.get(t),setItem:(t,i)=>e.set(t,i)}}var hs=0;async function fs(e,t="tab"){let i=`\
waxwing:${t}:${hs}`;hs+=1;try{let n=await Zi(cs,e.getItem(i))||ds();if(e===Te()&&te.addEventListener){let s=()=>{e.setItem(i,"")};s(),te.addEventListener("pageshow",s),te.addEventListener("pagehide",()=>{
e.setItem(i,n)})}else await Zi(cs,e.setItem(i,n));return n}catch{return ds()}}function ds(){let e=new Uint8Array(16);return te.crypto?te.crypto.getRandomValues(e):e.forEach((t,i)=>e[i]=Math.floor(Math.
random()*256)),Array.from(e,t=>t.toString(16).padStart(2,"0")).join("")}var Bs="consecutive-reloads",$o=10,jo=5e3,Uo=1e4,Bo=3e4,Vs=["phx-click-loading","phx-change-loading","phx-submit-loading","phx-keydown-loading","phx-keyup-loading","phx-blur-loading","phx-focus-loadin\
g","phx-hook-loading"],en="phx-drop-target-active",ce="data-phx-component",ct="data-phx-view",tn="data-phx-link",Vo="track-static",ps="data-phx-link-state",xe="data-phx-ref-loading",ie="data-phx-ref-s\
rc",M="data-phx-ref-lock",ms="phx-pending-refs",Ws="track-uploads",Re="data-phx-upload-ref",wn="data-phx-preflighted-refs",Wo="data-phx-done-refs",qs="data-phx-error-refs",di="drop-target",hn="data-ph\
x-active-refs",gi="phx:live-file:updated",Js="data-phx-skip",dn="data-phx-id",gs="data-phx-prune",vs="phx-connected",$e="phx-loading",st="phx-error",bs="phx-client-error",_t="phx-server-error",He="dat\
a-phx-parent-id",yn="data-phx-main",Ce="data-phx-root-id",un="viewport-top",fn="viewport-bottom",qo="viewport-overrun-target",Jo="trigger-action",yi="phx-has-focused",Xo=["text","textarea","number","e\
mail","password","search","tel","url","date","time","datetime-local","color","range"],Xs=["checkbox","radio"],Nt="phx-has-submitted",be="data-phx-session",$t=`[${be}]`,pn="data-phx-sticky",qe="data-ph\
x-static",mn="data-phx-readonly",ot="data-phx-disabled",ws="disable-with",Ei="data-phx-disable-with-restore",je="hook",zo="debounce",Ko="throttle",ki="update",Go="patch-focused",vi="stream",Pt="data-p\
hx-stream",En="data-phx-portal",Je="data-phx-teleported",De="data-phx-teleported-src",bi="data-phx-runtime-hook",Yo="data-phx-pid",Qo="key",pe="phxPrivate",ys="auto-recover",Es="no-unused-field",ui="p\
hx:live-socket:debug",nn="phx:live-socket:profiling",sn="phx:live-socket:latency-sim",fi="phx:nav-history-position",Zo="progress",ks="mounted",Ss="__phoenix_reload_status__",ea=1,rn=3,ta=200,ia=500,na="\
phx-",sa=3e4,Lt="debounce-trigger",Ot="throttled",As="debounce-prev-key",ra={debounce:300,throttle:300},Ts=[xe,ie,M],ne="s",on="r",q="c",H="k",me="kc",Cs="km",xs="e",Rs="r",_s="t",Oe="p",rt="stream",oa="\
phx:live-view:diagnostic",aa=1,la=class{constructor(e,t,i){let{chunk_size:n,chunk_timeout:s}=t;this.liveSocket=i,this.entry=e,this.offset=0,this.chunkSize=n,this.chunkTimeout=s,this.chunkTimer=null,this.
errored=!1,this.uploadChannel=i.channel(`lvu:${e.ref}`,{token:e.metadata()})}error(e){if(!this.errored){if(this.entry.view.cancelSubmit(this.entry.fileEl.form,{reason:"upload-failed",inputs:[this.entry.
fileEl]}),this.uploadChannel.leave(),this.errored=!0,this.chunkTimer!=null&&clearTimeout(this.chunkTimer),e==="writer_error"){this.entry.fail(e,!1);return}this.entry.error(e)}}upload(){this.uploadChannel.
onError(e=>this.error(e)),this.uploadChannel.join().receive("ok",e=>this.readNextChunk()).receive("error",({reason:e})=>this.error(e))}isDone(){return this.offset>=this.entry.file.size}readNextChunk(){
let e=new window.FileReader,t=this.entry.file.slice(this.offset,this.chunkSize+this.offset),i=()=>{this.entry.view.logError("upload.read-failed","Read error: "+(e.error||"aborted"),{entry:this.entry,offset:this.
offset}),this.error("failed")};e.onerror=i,e.onabort=i,e.onload=n=>{this.offset+=n.target.result.byteLength,this.pushChunk(n.target.result)},e.readAsArrayBuffer(t)}pushChunk(e){this.uploadChannel.isJoined()&&
this.uploadChannel.push("chunk",e,this.chunkTimeout).receive("ok",()=>{this.entry.progress(this.offset/this.entry.file.size*100),this.isDone()||(this.chunkTimer=setTimeout(()=>this.readNextChunk(),this.
liveSocket.getLatencySim()||0))}).receive("error",({reason:t})=>this.error(t)).receive("timeout",()=>this.error("timeout"))}},zs=e=>{window.dispatchEvent(new CustomEvent(oa,{detail:{version:aa,...e}}))},
ve=(e,t,i,n)=>{console.error&&console.error(t,i),zs({level:"error",code:e,message:t,metadata:i,...n})},Ps=(e,t)=>{let i;try{i=new URL(e,window.location.href)}catch{throw new Error(`expected ${t} desti\
nation to be a valid URL, got: ${e}`)}if(i.origin!==window.location.origin)throw new Error(`cannot ${t} to "${e}" because its origin does not match the current origin "${window.location.origin}". Use \
window.location directly for cross-origin navigation.`)},Ft=e=>{try{return new URL(e,document.baseURI).href}catch{return e}},Ie=e=>{let t=typeof e;return t==="number"||t==="string"&&/^(0|[1-9]\d*)$/.test(
e)};function ca(e=ve){let t=new Map,i=document.querySelectorAll("*[id]");for(let n=0,s=i.length;n<s;n++){let r=i[n].id,o=t.get(r);o?e("dom.duplicate-id",`Multiple IDs detected: ${r}. Ensure unique ele\
ment ids.`,{id:r,elements:[o,i[n]]},{attribution:"app"}):t.set(r,i[n])}}function ha(e,t=ve){let i=new Set;Object.keys(e).forEach(n=>{let s=document.getElementById(n);s&&s.parentElement&&s.parentElement.
getAttribute("phx-update")!=="stream"&&i.add(s.parentElement)}),i.forEach(n=>{let s=n.id;t("dom.invalid-stream-container",`The stream container with id "${s}" is missing the phx-update="stream" attrib\
ute. Ensure it is set for streams to work properly.`,{id:s,container:n},{attribution:"app"})})}var da=(e,t,i,n)=>{e.liveSocket.isDebugEnabled()&&console.log(`${e.id} ${t}: ${i} - `,n)},Mt=e=>typeof e==
"function"?e:function(){return e},wi=e=>JSON.parse(JSON.stringify(e)),Ks=e=>"structuredClone"in window?structuredClone(e):JSON.parse(JSON.stringify(e)),We=(e,t,i)=>{let n=e;do{if(n.matches(`[${t}]`)&&
!("disabled"in n&&n.disabled))return n;n=n.parentElement}while(n!==null&&n.nodeType===1&&!(i&&i.isSameNode(n)||n.matches($t)));return null},Ue=e=>e!==null&&typeof e=="object"&&!(e instanceof Array),ua=(e,t)=>JSON.
stringify(e)===JSON.stringify(t),Ls=e=>{for(let t in e)return!1;return!0},at=(e,t)=>e&&t(e),fa=function(e,t,i,n){e.forEach(s=>{new la(s,i.config,n).upload()})},pa=e=>{if(e.dataTransfer.types){for(let t=0;t<
e.dataTransfer.types.length;t++)if(e.dataTransfer.types[t]==="Files")return!0}return!1},ma={canPushState(){return typeof history.pushState<"u"},dropLocal(e,t,i){return e.removeItem(this.localKey(t,i))},
updateLocal(e,t,i,n,s){let r=this.getLocal(e,t,i),o=this.localKey(t,i),a=r===null?n:s(r);return e.setItem(o,JSON.stringify(a)),a},getLocal(e,t,i){return JSON.parse(e.getItem(this.localKey(t,i)))},updateCurrentState(e){
this.canPushState()&&history.replaceState(e(history.state||{}),"",window.location.href)},pushState(e,t,i){if(this.canPushState()){if(i!==window.location.href){if(t.type=="redirect"&&t.scroll){let n=history.
state||{};n.scroll=t.scroll,history.replaceState(n,"",window.location.href)}delete t.scroll,history[e+"State"](t,"",i||null),window.requestAnimationFrame(()=>{let n=this.getHashTargetEl(window.location.
hash);n?n.scrollIntoView():t.type==="redirect"&&window.scroll(0,0)})}}else i&&this.redirect(i)},setCookie(e,t,i){let n=typeof i=="number"?` max-age=${i};`:"";document.cookie=`${e}=${t};${n} path=/`},deleteCookie(e){
document.cookie=`${e}=; max-age=-1; path=/`},redirect(e,t=null,i=n=>{window.location.href=n}){t&&this.setCookie("__phoenix_flash__",t,60),i(e)},localKey(e,t){return`${e}-${t}`},getHashTargetEl(e){let t=e.
toString().substring(1);if(t!=="")return document.getElementById(t)||document.querySelector(`a[name="${t}"]`)}},Y=ma,Ve={byId(e){return document.getElementById(e)||ve("dom.element-not-found",`no id fo\
und for ${e}`,{id:e},{attribution:"internal"})},elementFromTarget(e){return e instanceof Node?e.nodeType===Node.ELEMENT_NODE?e:e.parentElement:null},removeClass(e,t){e.classList.remove(t),e.classList.
length===0&&e.removeAttribute("class")},all(e,t,i){if(!e)return[];let n=Array.from(e.querySelectorAll(t));return i&&n.forEach(i),n},isUploadInput(e){return e.type==="file"&&e.getAttribute(Re)!==null},
isAutoUpload(e){return e.hasAttribute("data-phx-auto-upload")},findUploadInputs(e){let t=e.id,i=this.all(document,`input[type="file"][${Re}][form="${CSS.escape(t)}"]`);return this.all(e,`input[type="f\
ile"][${Re}]`).concat(i)},findComponent(e,t,i=document){return i.querySelector(`[${ct}="${CSS.escape(e)}"][${ce}="${t}"]`)},getComponent(e,t,i=document){let n=this.findComponent(e,t,i);if(!n)throw new Error(
`no component found matching viewId ${e} and cid ${t}`);return n},isPhxDestroyed(e){return!!(e.id&&Ve.private(e,"destroyed"))},wantsNewTab(e,t=e.target){let i=e.ctrlKey||e.shiftKey||e.metaKey||e.button&&
e.button===1,n=t instanceof HTMLAnchorElement&&t.hasAttribute("download"),s=e.submitter&&e.submitter.hasAttribute("formtarget")?e.submitter.getAttribute("formtarget"):t.getAttribute("target"),r=s!==null&&
s.toLowerCase()==="_blank",o=s!==null&&s!==""&&!s.startsWith("_");return i||r||n||o},isUnloadableFormSubmit(e){return e.target&&e.target.getAttribute("method")==="dialog"||e.submitter&&e.submitter.getAttribute(
"formmethod")==="dialog"?!1:!e.defaultPrevented&&!this.wantsNewTab(e)},isNewPageClick(e,t){let i=e.target instanceof HTMLAnchorElement?e.target.getAttribute("href"):null,n;if(e.defaultPrevented||i===null||
this.wantsNewTab(e)||i.startsWith("mailto:")||i.startsWith("tel:")||e.target.isContentEditable)return!1;try{n=new URL(i)}catch{try{n=new URL(i,t)}catch{return!0}}return n.host===t.host&&n.protocol===t.
protocol&&n.pathname===t.pathname&&n.search===t.search?n.hash===""&&!n.href.endsWith("#"):n.protocol.startsWith("http")},markPhxChildDestroyed(e){this.isPhxChild(e)&&e.setAttribute(be,""),this.putPrivate(
e,"destroyed",!0)},findPhxChildrenInFragment(e,t){if(!new RegExp(He,"i").test(e))return[];let i=document.createElement("template");return i.innerHTML=e,this.findPhxChildren(i.content,t)},isIgnored(e,t){
return(e.getAttribute(t)||e.getAttribute("data-phx-update"))==="ignore"},isPhxUpdate(e,t,i){return e.getAttribute&&i.indexOf(e.getAttribute(t))>=0},findPhxSticky(e){return this.all(e,`[${pn}]`)},findPhxChildren(e,t){
return this.all(e,`${$t}[${He}="${CSS.escape(t)}"]`)},findExistingParentCIDs(e,t){let i=new Set,n=new Set,s=CSS.escape(e);return t.forEach(r=>{this.all(document,`[${ct}="${s}"][${ce}="${r}"]`).forEach(
o=>{i.add(r),this.all(o,`[${ct}="${s}"][${ce}]`).map(a=>parseInt(a.getAttribute(ce))).forEach(a=>n.add(a))})}),n.forEach(r=>i.delete(r)),i},private(e,t){return e[pe]&&e[pe][t]},deletePrivate(e,t){e[pe]&&
delete e[pe][t]},putPrivate(e,t,i){e[pe]||(e[pe]={}),e[pe][t]=i},updatePrivate(e,t,i,n){let s=this.private(e,t);s===void 0?this.putPrivate(e,t,n(i)):this.putPrivate(e,t,n(s))},syncPendingAttrs(e,t){e.
hasAttribute(ie)&&(Vs.forEach(i=>{e.classList.contains(i)&&t.classList.add(i)}),Ts.filter(i=>e.hasAttribute(i)).forEach(i=>{t.setAttribute(i,e.getAttribute(i))}))},copyPrivates(e,t){t[pe]&&(e[pe]=t[pe])},
putTitle(e){let t=document.querySelector("title");if(t){let{prefix:i,suffix:n,default:s}=t.dataset,r=typeof e!="string"||e.trim()==="";if(r&&typeof s!="string")return;let o=r?s:e;document.title=`${i||
""}${o||""}${n||""}`}else document.title=e},debounce(e,t,i,n,s,r,o,a){let l=e.getAttribute(i),c=e.getAttribute(s);l===""&&(l=n),c===""&&(c=r);let h=l||c;switch(h){case null:return a();case"blur":this.
incCycle(e,"debounce-blur-cycle",()=>{o()&&a()}),this.once(e,"debounce-blur")&&e.addEventListener("blur",()=>this.triggerCycle(e,"debounce-blur-cycle"));return;default:let u=parseInt(h),p=()=>c?this.deletePrivate(
e,Ot):a(),m=this.incCycle(e,Lt,p);if(isNaN(u))return ve("dom.invalid-debounce",`invalid throttle/debounce value: ${h}`,{el:e,value:h},{attribution:"app"});if(c){let b=!1;if(t.type==="keydown"){let v=this.
private(e,As);this.putPrivate(e,As,t.key),b=v!==t.key}if(!b&&this.private(e,Ot))return!1;{a();let v=setTimeout(()=>{o()&&this.triggerCycle(e,Lt)},u);this.putPrivate(e,Ot,v)}}else setTimeout(()=>{o()&&
this.triggerCycle(e,Lt,m)},u);let f=e.form;f&&this.once(f,"bind-debounce")&&f.addEventListener("submit",()=>{Array.from(new FormData(f).entries(),([b])=>{let v=Reflect.get(Object.getPrototypeOf(f),"el\
ements",f).namedItem(b),y=v instanceof RadioNodeList?v[0]:v;y&&(this.incCycle(y,Lt),this.deletePrivate(y,Ot))})}),this.once(e,"bind-debounce")&&e.addEventListener("blur",()=>{clearTimeout(this.private(
e,Ot)),o()&&this.triggerCycle(e,Lt)})}},triggerCycle(e,t,i){let[n,s]=this.private(e,t);i||(i=n),i===n&&(this.incCycle(e,t),s())},once(e,t){return this.private(e,t)===!0?!1:(this.putPrivate(e,t,!0),!0)},
incCycle(e,t,i=function(){}){let[n]=this.private(e,t)||[0,i];return n++,this.putPrivate(e,t,[n,i]),n},maintainPrivateHooks(e,t,i,n){e.hasAttribute&&e.hasAttribute("data-phx-hook")&&!t.hasAttribute("da\
ta-phx-hook")&&t.setAttribute("data-phx-hook",e.getAttribute("data-phx-hook")),t.hasAttribute&&(t.hasAttribute(i)||t.hasAttribute(n))&&t.setAttribute("data-phx-hook","Phoenix.InfiniteScroll")},putCustomElHook(e,t){
e.isConnected?e.setAttribute("data-phx-hook",""):ve("hook.non-connected-element",`
        hook attached to non-connected DOM element
        ensure you are calling createHook within your connectedCallback. ${e.outerHTML}
      `,{el:e},{attribution:"app"}),this.putPrivate(e,"custom-el-hook",t)},getCustomElHook(e){return this.private(e,"custom-el-hook")},isUsedInput(e){return e.nodeType===Node.ELEMENT_NODE&&(this.private(
e,yi)||this.private(e,Nt))},resetForm(e){Array.from(Reflect.get(Object.getPrototypeOf(e),"elements",e)).forEach(t=>{this.deletePrivate(t,yi),this.deletePrivate(t,Nt)})},isPhxChild(e){return e.getAttribute&&
e.getAttribute(He)},isPhxSticky(e){return e.getAttribute&&e.getAttribute(pn)!==null},isChildOfAny(e,t){return!!t.find(i=>i.contains(e))},firstPhxChild(e){return this.isPhxChild(e)?e:this.all(e,`[${He}\
]`)[0]},isPortalTemplate(e){return e.tagName==="TEMPLATE"&&e.hasAttribute(En)},closestViewEl(e){let t=e.closest(`[${Je}],${$t}`);return t?t.hasAttribute(Je)?this.byId(t.getAttribute(Je)):t.hasAttribute(
be)?t:null:null},dispatchEvent(e,t,i={}){let n=!0;e.nodeName==="INPUT"&&e.type==="file"&&t==="click"&&(n=!1);let o={bubbles:i.bubbles===void 0?n:!!i.bubbles,cancelable:!0,detail:i.detail||{}},a=t==="c\
lick"?new MouseEvent("click",o):new CustomEvent(t,o);return e.dispatchEvent(a)},cloneNode(e,t){if(typeof t>"u")return e.cloneNode(!0);{let i=e.cloneNode(!1);return i.innerHTML=t,i}},mergeAttrs(e,t,i={}){
let n=new Set(i.exclude||[]),s=i.isIgnored,r=Reflect.get(Object.getPrototypeOf(t),"attributes",t);for(let a=r.length-1;a>=0;a--){let l=r[a].name;if(n.has(l)){if(l==="value"){let c=t.value??t.getAttribute(
l);e.value===c&&e.setAttribute("value",t.getAttribute(l))}}else{let c=t.getAttribute(l);e.getAttribute(l)!==c&&(!s||s&&l.startsWith("data-"))&&e.setAttribute(l,c)}}let o=Reflect.get(Object.getPrototypeOf(
e),"attributes",e);for(let a=o.length-1;a>=0;a--){let l=o[a].name;s?l.startsWith("data-")&&!t.hasAttribute(l)&&!Ts.includes(l)&&e.removeAttribute(l):t.hasAttribute(l)||e.removeAttribute(l)}},mergeFocusedInput(e,t){
e instanceof HTMLSelectElement||Ve.mergeAttrs(e,t,{exclude:["value"]}),t.readOnly?e.setAttribute("readonly",!0):e.removeAttribute("readonly")},hasSelectionRange(e){return e.setSelectionRange&&["text",
"textarea","search","url","tel","password"].includes(e.type)},restoreFocus(e,t,i){if(e instanceof HTMLSelectElement&&e.focus(),!Ve.isTextualInput(e))return;e.matches(":focus")||e.focus(),this.hasSelectionRange(
e)&&e.setSelectionRange(t,i)},isEditableInput(e){return this.isFormAssociated(e)&&!(e instanceof HTMLButtonElement)&&!(e instanceof HTMLInputElement&&e.type==="button")},isFormAssociated(e){if(!(e instanceof
HTMLElement))return!1;if(e.localName){let t=customElements.get(e.localName);if(t)return t.formAssociated===!0}return e instanceof HTMLInputElement||e instanceof HTMLSelectElement||e instanceof HTMLTextAreaElement||
e instanceof HTMLButtonElement},syncAttrsToProps(e){e instanceof HTMLInputElement&&Xs.indexOf(e.type.toLocaleLowerCase())>=0&&(e.checked=e.getAttribute("checked")!==null)},isTextualInput(e){return Xo.
indexOf(e.type)>=0},isNowTriggerFormExternal(e,t){return e.getAttribute&&e.getAttribute(t)!==null&&document.body.contains(e)},cleanChildNodes(e,t,i=ve){if(Ve.isPhxUpdate(e,t,["append","prepend",vi])){
let n=[];e.childNodes.forEach(s=>{(!("id"in s)||!s.id)&&(!(s.nodeType===Node.TEXT_NODE&&s.nodeValue&&s.nodeValue.trim()==="")&&s.nodeType!==Node.COMMENT_NODE&&i("dom.invalid-phx-update-child",`only HT\
ML element tags with an id are allowed inside containers with phx-update.

removing illegal node: "${("outerHTML"in s&&s.outerHTML||s.nodeValue||"").trim()}"

`,{container:e,childNode:s,phxUpdate:t},{attribution:"app"}),n.push(s))}),n.forEach(s=>s.remove())}},replaceRootContainer(e,t,i){let n=new Set(["id",be,qe,yn,Ce]);if(e.tagName.toLowerCase()===t.toLowerCase())
return Array.from(Reflect.get(Object.getPrototypeOf(e),"attributes",e)).filter(s=>!n.has(s.name.toLowerCase())).forEach(s=>e.removeAttribute(s.name)),Object.keys(i).filter(s=>!n.has(s.toLowerCase())).
forEach(s=>e.setAttribute(s,i[s])),e;{let s=document.createElement(t);return Object.keys(i).forEach(r=>s.setAttribute(r,i[r])),n.forEach(r=>{let o=e.getAttribute(r);o!==null&&s.setAttribute(r,o)}),s.innerHTML=
e.innerHTML,e.replaceWith(s),s}},getSticky(e,t,i){let n=(Ve.private(e,"sticky")||[]).find(([s])=>t===s);if(n){let[s,r,o]=n;return o}else return typeof i=="function"?i():i},putSticky(e,t,i){let n=i(e);
this.updatePrivate(e,"sticky",[],s=>{let r=s.findIndex(([o])=>t===o);return r>=0?s[r]=[t,i,n]:s.push([t,i,n]),s})},applyStickyOperations(e){let t=Ve.private(e,"sticky");t&&t.forEach(([i,n,s])=>this.putSticky(
e,i,n))},isLocked(e){return e.hasAttribute&&e.hasAttribute(M)},attributeIgnored(e,t){return t.some(i=>e.name==i||i==="*"||i.includes("*")&&e.name.match(i)!=null)}},d=Ve,It=class{static isActive(e,t){let i=t.
_phxRef,n=i===void 0,s=e.getAttribute(hn).split(","),r=!n&&s.indexOf(i)>=0;return t.size>0&&(n||r)}static isPreflighted(e,t){return e.getAttribute(wn).split(",").indexOf(U.genFileRef(t))>=0&&this.isActive(
e,t)}static isPreflightInProgress(e){return e._preflightInProgress===!0}static markPreflightInProgress(e){e._preflightInProgress=!0}constructor(e,t,i,n){this.ref=U.genFileRef(t),this.fileEl=e,this.file=
t,this.view=i,this.meta=null,this._isCancelled=!1,this._isDone=!1,this._isErrored=!1,this._progress=0,this._lastProgressSent=-1,this._onCancel=function(){},this._onDone=function(){},this._onElUpdated=
this.onElUpdated.bind(this),this.fileEl.addEventListener(gi,this._onElUpdated),this.autoUpload=n}metadata(){return this.meta}progress(e){this._progress=Math.floor(e),this._progress>this._lastProgressSent&&
(this._progress>=100?(this._progress=100,this._lastProgressSent=100,this._isDone=!0,this.view.pushFileProgress(this.fileEl,this.ref,100,()=>{U.untrackFile(this.fileEl,this.file),this._onDone()})):(this.
_lastProgressSent=this._progress,this.view.pushFileProgress(this.fileEl,this.ref,this._progress)))}isCancelled(){return this._isCancelled}cancel(){this.file._preflightInProgress=!1,this._isCancelled=!0,
this._isDone=!0;try{this._onCancel()}finally{this._onDone()}}isDone(){return this._isDone}error(e="failed"){this.fail(e,!0)}isErrored(){return this._isErrored}isAutoUpload(){return this.autoUpload}onCancel(e){
this.isCancelled()?e():this._onCancel=e}fail(e,t){if(!this._isErrored){this._isErrored=!0,this._isDone=!0,this.fileEl.removeEventListener(gi,this._onElUpdated);try{t&&this.view.pushFileProgress(this.fileEl,
this.ref,{error:e}),this.isAutoUpload()||U.clearFiles(this.fileEl)}finally{this._onDone()}}}onDone(e){this._onDone=()=>{this._onDone=function(){},this.fileEl.removeEventListener(gi,this._onElUpdated),
e()}}onElUpdated(){this.fileEl.getAttribute(hn).split(",").indexOf(this.ref)===-1&&(U.untrackFile(this.fileEl,this.file),this.cancel())}toPreflightPayload(){return{last_modified:this.file.lastModified,
name:this.file.name,relative_path:this.file.webkitRelativePath,size:this.file.size,type:this.file.type,ref:this.ref,meta:typeof this.file.meta=="function"?this.file.meta():void 0}}uploader(e){if(this.
meta.uploader){let t=e[this.meta.uploader]||this.view.logError("upload.missing-uploader",`no uploader configured for ${this.meta.uploader}`,{uploader:this.meta.uploader,uploaders:e});return{name:this.
meta.uploader,callback:t}}else return{name:"channel",callback:fa}}zipPostFlight(e){this.meta=e.entries[this.ref],this.meta||this.view.logError("upload.missing-preflight-response",`no preflight upload \
response returned with ref ${this.ref}`,{ref:this.ref,input:this.fileEl,response:e},{attribution:"internal"})}},ga=0,U=class gn{static genFileRef(t){let i=t._phxRef;return i!==void 0?i:(t._phxRef=(ga++).
toString(),t._phxRef)}static getEntryDataURL(t,i){let n=this.activeFiles(t).find(s=>this.genFileRef(s)===i);return n?URL.createObjectURL(n):null}static hasUploadsInProgress(t){let i=0;return d.findUploadInputs(
t).forEach(n=>{n.getAttribute(wn)!==n.getAttribute(Wo)&&i++}),i>0}static inputsWithUploadErrors(t){return d.findUploadInputs(t).filter(i=>(i.getAttribute(qs)||"")!=="")}static serializeUploads(t){let i=this.
activeFiles(t),n={};return i.forEach(s=>{let r={path:t.name},o=t.getAttribute(Re);n[o]=n[o]||[],r.ref=this.genFileRef(s),r.last_modified=s.lastModified,r.name=s.name||r.ref,r.relative_path=s.webkitRelativePath,
r.type=s.type,r.size=s.size,typeof s.meta=="function"&&(r.meta=s.meta()),n[o].push(r)}),n}static clearFiles(t){t.value=null,t.removeAttribute(Re),d.putPrivate(t,"files",[])}static untrackFile(t,i){d.putPrivate(
t,"files",d.private(t,"files").filter(n=>!Object.is(n,i)))}static trackFiles(t,i,n){if(t.getAttribute("multiple")!==null){let s=i.filter(r=>!this.activeFiles(t).find(o=>Object.is(o,r)));d.updatePrivate(
t,"files",[],r=>r.concat(s)),t.value=""}else n&&n.files.length>0&&(t.files=n.files),d.putPrivate(t,"files",i)}static activeFileInputs(t){return d.findUploadInputs(t).filter(i=>i.files&&this.activeFiles(
i).length>0)}static activeFiles(t){return(d.private(t,"files")||[]).filter(i=>It.isActive(t,i))}static inputsAwaitingPreflight(t){return d.findUploadInputs(t).filter(i=>this.filesAwaitingPreflight(i).
length>0)}static filesAwaitingPreflight(t){return this.activeFiles(t).filter(i=>!It.isPreflighted(t,i)&&!It.isPreflightInProgress(i))}static markPreflightInProgress(t){t.forEach(i=>It.markPreflightInProgress(
i.file))}constructor(t,i,n){this.autoUpload=d.isAutoUpload(t),this.view=i,this.onComplete=n,this._entries=Array.from(gn.filesAwaitingPreflight(t)||[]).map(s=>new It(t,s,i,this.autoUpload)),gn.markPreflightInProgress(
this._entries),this.numEntriesInProgress=this._entries.length}isAutoUpload(){return this.autoUpload}entries(){return this._entries}cancel(){this._entries.filter(t=>!t.isDone()).forEach(t=>t.cancel())}initAdapterUpload(t,i,n){
this._entries=this._entries.map(r=>(r.isCancelled()?(this.numEntriesInProgress--,this.numEntriesInProgress===0&&this.onComplete()):(r.zipPostFlight(t),r.onDone(()=>{this.numEntriesInProgress--,this.numEntriesInProgress===
0&&this.onComplete()})),r));let s=this._entries.reduce((r,o)=>{if(!o.meta)return r;let{name:a,callback:l}=o.uploader(n.uploaders);return r[a]=r[a]||{callback:l,entries:[]},r[a].entries.push(o),r},{});
for(let r in s){let{callback:o,entries:a}=s[r];o(a,i,t,n)}}},va={anyOf(e,t){return t.some(i=>e instanceof i)},isFocusable(e,t=!1){return e instanceof HTMLAnchorElement&&e.rel!=="ignore"||e instanceof HTMLAreaElement&&
e.href!==void 0||!("disabled"in e&&e.disabled)&&this.anyOf(e,[HTMLInputElement,HTMLSelectElement,HTMLTextAreaElement,HTMLButtonElement])||e instanceof HTMLIFrameElement||e instanceof HTMLElement&&e.tabIndex>=
0&&e.getAttribute("aria-hidden")!=="true"||!t&&e.getAttribute("tabindex")!==null&&e.getAttribute("aria-hidden")!=="true"},attemptFocus(e,t=!1){if(this.isFocusable(e,t))try{e.focus()}catch{}return!!document.
activeElement&&document.activeElement.isSameNode(e)},focusFirstInteractive(e){let t=e.firstElementChild;for(;t;){if(this.attemptFocus(t,!0)||this.focusFirstInteractive(t))return!0;t=t.nextElementSibling}
return!1},focusFirst(e){let t=e.firstElementChild;for(;t;){if(this.attemptFocus(t)||this.focusFirst(t))return!0;t=t.nextElementSibling}return!1},focusLast(e){let t=e.lastElementChild;for(;t;){if(this.
attemptFocus(t)||this.focusLast(t))return!0;t=t.previousElementSibling}return!1}},ge=va,Gs=e=>["HTML","BODY"].indexOf(e.nodeName.toUpperCase())>=0?null:["scroll","auto"].indexOf(getComputedStyle(e).overflowY)>=
0?e:Gs(e.parentElement),Os=e=>e?e.scrollTop:document.documentElement.scrollTop||document.body.scrollTop,kn=e=>e?e.getBoundingClientRect().bottom:window.innerHeight||document.documentElement.clientHeight,
Sn=e=>e?e.getBoundingClientRect().top:0,ba=(e,t)=>{let i=e.getBoundingClientRect();return Math.ceil(i.top)>=Sn(t)&&Math.floor(i.top)<=kn(t)},wa=(e,t)=>{let i=e.getBoundingClientRect();return Math.ceil(
i.bottom)>=Sn(t)&&Math.floor(i.bottom)<=kn(t)},Ms=(e,t)=>{let i=e.getBoundingClientRect();return Math.ceil(i.top)>=Sn(t)&&Math.floor(i.top)<=kn(t)},ya={mounted(){this.scrollContainer=Gs(this.el);let e=Os(
this.scrollContainer),t=!1,i=500,n=null,s=this.throttle(i,(a,l)=>{n=()=>!0,this.liveSocket.js().push(this.el,a,{value:{id:l.id,_overran:!0},callback:()=>{n=null}})}),r=this.throttle(i,(a,l)=>{n=()=>l.
scrollIntoView({block:"start"}),this.liveSocket.js().push(this.el,a,{value:{id:l.id},callback:()=>{n=null,window.requestAnimationFrame(()=>{Ms(l,this.scrollContainer)||l.scrollIntoView({block:"start"})})}})}),
o=this.throttle(i,(a,l)=>{n=()=>l.scrollIntoView({block:"end"}),this.liveSocket.js().push(this.el,a,{value:{id:l.id},callback:()=>{n=null,window.requestAnimationFrame(()=>{Ms(l,this.scrollContainer)||
l.scrollIntoView({block:"end"})})}})});this.throttles=[s,r,o],this.onScroll=a=>{let l=Os(this.scrollContainer);if(n)return e=l,n();let c=this.findOverrunTarget(),h=this.el.getAttribute(this.liveSocket.
binding("viewport-top")),u=this.el.getAttribute(this.liveSocket.binding("viewport-bottom")),p=this.el.lastElementChild,m=this.el.firstElementChild,f=l<e,b=l>e;f&&h&&!t&&c.top>=0?(t=!0,s(h,m)):b&&t&&c.
top<=0&&(t=!1),h&&f&&m&&ba(m,this.scrollContainer)?r(h,m):u&&b&&p&&wa(p,this.scrollContainer)&&o(u,p),e=l},this.scrollContainer?this.scrollContainer.addEventListener("scroll",this.onScroll):window.addEventListener(
"scroll",this.onScroll)},updated(){this.scrollContainer&&!this.scrollContainer.isConnected&&(this.destroyed(),this.mounted())},destroyed(){this.throttles?.forEach(e=>e.cancel()),this.throttles=null,this.
scrollContainer?this.scrollContainer.removeEventListener("scroll",this.onScroll):window.removeEventListener("scroll",this.onScroll)},throttle(e,t){let i=0,n=null,s=(...r)=>{let o=Date.now(),a=e-(o-i);
a<=0||a>e?(n!==null&&(clearTimeout(n),n=null),i=o,t(...r)):n===null&&(n=setTimeout(()=>{i=Date.now(),n=null,t(...r)},a))};return s.cancel=()=>{n!==null&&(clearTimeout(n),n=null)},s},findOverrunTarget(){
let e,t=this.el.getAttribute(this.liveSocket.binding(qo));if(t){let i=document.getElementById(t);if(i)e=i.getBoundingClientRect();else throw new Error("did not find element with id "+t)}else e=this.el.
getBoundingClientRect();return e}},Ea={activeRefs(){return this.el.getAttribute(hn)},preflightedRefs(){return this.el.getAttribute(wn)},errorRefs(){return this.el.getAttribute(qs)||""},hasSelectedFiles(){
return(this.el.files?.length||0)>0||U.activeFiles(this.el).length>0||this.activeRefs()!==""||this.errorRefs()!==""},maybeRemoveRequired(){this.hasSelectedFiles()&&this.el.removeAttribute("required")},
mounted(){this.js().ignoreAttributes(this.el,["value"]),this.preflightedWas=this.preflightedRefs(),this.errorRefsWas=this.errorRefs(),this.el.addEventListener("input",()=>this.maybeRemoveRequired()),this.
maybeRemoveRequired()},updated(){let e=this.preflightedRefs(),t=this.errorRefs();this.errorRefsWas!==t&&(this.errorRefsWas=t,t!==""&&this.__view().cancelSubmit(this.el.form,{reason:"entry-errors",inputs:[
this.el]})),this.preflightedWas!==e&&(this.preflightedWas=e,e===""&&this.__view().cancelSubmit(this.el.form,{reason:"entries-removed",inputs:[this.el]})),this.activeRefs()===""&&(this.el.value=""),this.
maybeRemoveRequired(),this.el.dispatchEvent(new CustomEvent(gi))}},ka={mounted(){this.ref=this.el.getAttribute("data-phx-entry-ref"),this.inputEl=document.getElementById(this.el.getAttribute(Re)),this.
url=U.getEntryDataURL(this.inputEl,this.ref),this.el.src=this.url},destroyed(){URL.revokeObjectURL(this.url)}},Sa={LiveFileUpload:Ea,LiveImgPreview:ka,FocusWrap:{mounted(){this.focusStart=this.el.firstElementChild,
this.focusEnd=this.el.lastElementChild,this.focusStart.addEventListener("focus",e=>{if(!e.relatedTarget||!this.el.contains(e.relatedTarget)){let t=e.target.nextElementSibling;ge.attemptFocus(t)||ge.focusFirst(
t)}else ge.focusLast(this.el)}),this.focusEnd.addEventListener("focus",e=>{if(!e.relatedTarget||!this.el.contains(e.relatedTarget)){let t=e.target.previousElementSibling;ge.attemptFocus(t)||ge.focusLast(
t)}else ge.focusFirst(this.el)}),this.el.contains(document.activeElement)||(this.el.addEventListener("phx:show-end",()=>this.el.focus()),window.getComputedStyle(this.el).display!=="none"&&ge.focusFirst(
this.el))}},InfiniteScroll:ya},Aa=Sa,vn=class Ys{static onUnlock(t,i){let n=t.closest(`[${M}]`);if(!n)return i();let r=`phx:undo-lock:${n.getAttribute(M)}`,o=a=>{a.target===n&&(n.removeEventListener(r,
o),Ys.onUnlock(t,i))};n.addEventListener(r,o)}constructor(t){this.el=t,this.loadingRef=t.hasAttribute(xe)?parseInt(t.getAttribute(xe),10):null,this.lockRef=t.hasAttribute(M)?parseInt(t.getAttribute(M),
10):null}maybeUndo(t,i,n){if(!this.isWithin(t)){d.updatePrivate(this.el,ms,[],s=>(s.push(t),s));return}this.undoLocks(t,i,n),this.undoLoading(t,i),d.updatePrivate(this.el,ms,[],s=>s.filter(r=>{let o={
detail:{ref:r,event:i},bubbles:!0,cancelable:!1};return this.loadingRef&&this.loadingRef>r&&this.el.dispatchEvent(new CustomEvent(`phx:undo-loading:${r}`,o)),this.lockRef&&this.lockRef>r&&this.el.dispatchEvent(
new CustomEvent(`phx:undo-lock:${r}`,o)),r>t})),this.isFullyResolvedBy(t)&&this.el.removeAttribute(ie)}isWithin(t){return!(this.loadingRef!==null&&this.loadingRef>t&&this.lockRef!==null&&this.lockRef>
t)}undoLocks(t,i,n){if(!this.isLockUndoneBy(t))return;let s=d.private(this.el,M);s&&(n(s),d.deletePrivate(this.el,M)),this.el.removeAttribute(M);let r={detail:{ref:t,event:i},bubbles:!0,cancelable:!1};
this.el.dispatchEvent(new CustomEvent(`phx:undo-lock:${this.lockRef}`,r))}undoLoading(t,i){if(!this.isLoadingUndoneBy(t)){this.canUndoLoading(t)&&this.el.classList.contains("phx-submit-loading")&&this.
el.classList.remove("phx-change-loading");return}if(this.canUndoLoading(t)){this.el.removeAttribute(xe);let n=this.el.getAttribute(ot),s=this.el.getAttribute(mn);s!==null&&"readOnly"in this.el&&(this.
el.readOnly=s==="true",this.el.removeAttribute(mn)),n!==null&&"disabled"in this.el&&(this.el.disabled=n==="true",this.el.removeAttribute(ot));let r=this.el.getAttribute(Ei);r!==null&&(this.el.textContent=
r,this.el.removeAttribute(Ei));let o={detail:{ref:t,event:i},bubbles:!0,cancelable:!1};this.el.dispatchEvent(new CustomEvent(`phx:undo-loading:${this.loadingRef}`,o))}Vs.forEach(n=>{(n!=="phx-submit-l\
oading"||this.canUndoLoading(t))&&d.removeClass(this.el,n)})}isLoadingUndoneBy(t){return this.loadingRef===null?!1:this.loadingRef<=t}isLockUndoneBy(t){return this.lockRef===null?!1:this.lockRef<=t}isFullyResolvedBy(t){
return(this.loadingRef===null||this.loadingRef<=t)&&(this.lockRef===null||this.lockRef<=t)}canUndoLoading(t){return this.lockRef===null||this.lockRef<=t}},Ta=class{constructor(e,t,i){let n=new Set,s=new Set(
[...t.children].map(o=>o.id)),r=[];Array.from(e.children).forEach(o=>{if(o.id&&(n.add(o.id),s.has(o.id))){let a=o.previousElementSibling&&o.previousElementSibling.id;r.push({elementId:o.id,previousElementId:a})}}),
this.containerId=t.id,this.updateType=i,this.elementsToModify=r,this.elementIdsToAdd=[...s].filter(o=>!n.has(o))}perform(){let e=d.byId(this.containerId);e&&(this.elementsToModify.forEach(t=>{t.previousElementId?
at(document.getElementById(t.previousElementId),i=>{at(document.getElementById(t.elementId),n=>{n.previousElementSibling&&n.previousElementSibling.id==i.id||i.insertAdjacentElement("afterend",n)})}):at(
document.getElementById(t.elementId),i=>{i.previousElementSibling==null||e.insertAdjacentElement("afterbegin",i)})}),this.updateType=="prepend"&&this.elementIdsToAdd.reverse().forEach(t=>{at(document.
getElementById(t),i=>e.insertAdjacentElement("afterbegin",i))}))}},Is=11;function Ca(e,t){var i=Reflect.get(Object.getPrototypeOf(t),"attributes",t),n,s,r,o,a;if(!(t.nodeType===Is||e.nodeType===Is)){for(var l=i.
length-1;l>=0;l--)n=i[l],s=n.name,r=n.namespaceURI,o=n.value,r?(s=n.localName||s,a=e.getAttributeNS(r,s),a!==o&&(n.prefix==="xmlns"&&(s=n.name),e.setAttributeNS(r,s,o))):(a=e.getAttribute(s),a!==o&&e.
setAttribute(s,o));for(var c=Reflect.get(Object.getPrototypeOf(e),"attributes",e),h=c.length-1;h>=0;h--)n=c[h],s=n.name,r=n.namespaceURI,r?(s=n.localName||s,t.hasAttributeNS(r,s)||e.removeAttributeNS(
r,s)):t.hasAttribute(s)||e.removeAttribute(s)}}var pi,xa="http://www.w3.org/1999/xhtml",z=typeof document>"u"?void 0:document,Ra=!!z&&"content"in z.createElement("template"),_a=!!z&&z.createRange&&"cr\
eateContextualFragment"in z.createRange();function Pa(e){var t=z.createElement("template");return t.innerHTML=e,t.content.childNodes[0]}function La(e){pi||(pi=z.createRange(),pi.selectNode(z.body));var t=pi.
createContextualFragment(e);return t.childNodes[0]}function Oa(e){var t=z.createElement("body");return t.innerHTML=e,t.childNodes[0]}function Ma(e){return e=e.trim(),Ra?Pa(e):_a?La(e):Oa(e)}function mi(e,t){
var i=e.nodeName,n=t.nodeName,s,r;return i===n?!0:(s=i.charCodeAt(0),r=n.charCodeAt(0),s<=90&&r>=97?i===n.toUpperCase():r<=90&&s>=97?n===i.toUpperCase():!1)}function Ia(e,t){return!t||t===xa?z.createElement(
e):z.createElementNS(t,e)}function Ha(e,t){for(var i=e.firstChild;i;){var n=i.nextSibling;t.appendChild(i),i=n}return t}function an(e,t,i){e[i]!==t[i]&&(e[i]=t[i],e[i]?e.setAttribute(i,""):e.removeAttribute(
i))}var Hs={OPTION:function(e,t){var i=e.parentNode;if(i){var n=i.nodeName.toUpperCase();n==="OPTGROUP"&&(i=i.parentNode,n=i&&i.nodeName.toUpperCase()),n==="SELECT"&&!i.hasAttribute("multiple")&&(e.hasAttribute(
"selected")&&!t.selected&&(e.setAttribute("selected","selected"),e.removeAttribute("selected")),i.selectedIndex=-1)}an(e,t,"selected")},INPUT:function(e,t){an(e,t,"checked"),an(e,t,"disabled"),e.value!==
t.value&&(e.value=t.value),t.hasAttribute("value")||e.removeAttribute("value")},TEXTAREA:function(e,t){var i=t.value;e.value!==i&&(e.value=i);var n=e.firstChild;if(n){var s=n.nodeValue;if(s==i||!i&&s==
e.placeholder)return;n.nodeValue=i}},SELECT:function(e,t){if(!t.hasAttribute("multiple")){for(var i=-1,n=0,s=e.firstChild,r,o;s;)if(o=s.nodeName&&s.nodeName.toUpperCase(),o==="OPTGROUP")r=s,s=r.firstChild,
s||(s=r.nextSibling,r=null);else{if(o==="OPTION"){if(s.hasAttribute("selected")){i=n;break}n++}s=s.nextSibling,!s&&r&&(s=r.nextSibling,r=null)}e.selectedIndex=i}}},Ht=1,Ds=11,Fs=3,Ns=8;function Me(){}
function Da(e){if(e)return e.getAttribute&&e.getAttribute("id")||e.id}function Fa(e){return function(i,n,s){if(s||(s={}),typeof n=="string")if(i.nodeName==="#document"||i.nodeName==="HTML"){var r=n;n=
z.createElement("html"),n.innerHTML=r}else if(i.nodeName==="BODY"){var o=n;n=z.createElement("html"),n.innerHTML=o;var a=n.querySelector("body");a&&(n=a)}else n=Ma(n);else n.nodeType===Ds&&(n=n.firstElementChild);
var l=s.getNodeKey||Da,c=s.onBeforeNodeAdded||Me,h=s.onNodeAdded||Me,u=s.onBeforeElUpdated||Me,p=s.onElUpdated||Me,m=s.onBeforeNodeDiscarded||Me,f=s.onNodeDiscarded||Me,b=s.onBeforeElChildrenUpdated||
Me,v=s.skipFromChildren||Me,y=s.addChild||function(k,S){return k.appendChild(S)},A=s.childrenOnly===!0,F=s.keyedRoot===!0,$=Object.create(null),C=[];function _(k){C.push(k)}function j(k,S){if(k.nodeType===
Ht)for(var I=k.firstChild;I;){var R=void 0;S&&(R=l(I))?_(R):(f(I),I.firstChild&&j(I,S)),I=I.nextSibling}}function Q(k,S,I){m(k)!==!1&&(S&&S.removeChild(k),f(k),j(k,I))}function g(k){if(k.nodeType===Ht||
k.nodeType===Ds)for(var S=k.firstChild;S;){var I=l(S);I&&($[I]=S),g(S),S=S.nextSibling}}g(i);function E(k){h(k);for(var S=k.firstChild;S;){var I=S.nextSibling,R=l(S);if(R){var O=$[R];O&&mi(S,O)?(S.parentNode.
replaceChild(O,S),ee(O,S)):E(S)}else E(S);S=I}}function Z(k,S,I){for(;S;){var R=S.nextSibling;(I=l(S))?_(I):Q(S,k,!0),S=R}}function ee(k,S,I){var R=l(S);if(R&&delete $[R],!I){var O=u(k,S);if(O===!1||(O instanceof
Element&&(k=O,g(k)),e(k,S),p(k),b(k,S)===!1))return}k.nodeName!=="TEXTAREA"?W(k,S):Hs.TEXTAREA(k,S)}function W(k,S){var I=v(k,S),R=S.firstChild,O=k.firstChild,tt,Ae,it,ci,Pe;e:for(;R;){for(ci=R.nextSibling,
tt=l(R);!I&&O;){if(it=O.nextSibling,R.isSameNode&&R.isSameNode(O)){R=ci,O=it;continue e}Ae=l(O);var hi=O.nodeType,Le=void 0;if(hi===R.nodeType&&(hi===Ht?(tt?tt!==Ae&&((Pe=$[tt])?it===Pe?Le=!1:(k.insertBefore(
Pe,O),Ae?_(Ae):Q(O,k,!0),O=Pe,Ae=l(O)):Le=!1):Ae&&(Le=!1),Le=Le!==!1&&mi(O,R),Le&&ee(O,R)):(hi===Fs||hi==Ns)&&(Le=!0,O.nodeValue!==R.nodeValue&&(O.nodeValue=R.nodeValue))),Le){R=ci,O=it;continue e}Ae?
_(Ae):Q(O,k,!0),O=it}if(tt&&(Pe=$[tt])&&mi(Pe,R))I||y(k,Pe),ee(Pe,R);else{var Qi=c(R);Qi!==!1&&(Qi&&(R=Qi),R.actualize&&(R=R.actualize(k.ownerDocument||z)),y(k,R),E(R))}R=ci,O=it}Z(k,O,Ae);var ls=Hs[k.
nodeName];ls&&ls(k,S)}function Ze(){for(var k=0,S=C.length;k<S;k++){var I=$[C[k]];I&&Q(I,I.parentNode,!1)}}if(F&&!A){var et=l(i),os=l(n);if((et||os)&&et!==os)return n.actualize&&(n=n.actualize(i.ownerDocument||
z)),f(i),i.parentNode&&i.parentNode.replaceChild(n,i),E(n),j(i,!1),Ze(),n}var X=i,li=X.nodeType,as=n.nodeType;if(!A){if(li===Ht)as===Ht?mi(i,n)||(f(i),X=Ha(i,Ia(n.nodeName,n.namespaceURI))):X=n;else if(li===
Fs||li===Ns){if(as===li)return X.nodeValue!==n.nodeValue&&(X.nodeValue=n.nodeValue),X;X=n}}if(X===n)f(i);else{if(n.isSameNode&&n.isSameNode(X))return;ee(X,n,A),Ze()}return!A&&X!==i&&i.parentNode&&(X.actualize&&
(X=X.actualize(i.ownerDocument||z)),i.parentNode.replaceChild(X,i)),X}}var Na=Fa(Ca),bn=Na,lt=class{constructor(e,t,i,n,s,r={}){this.view=e,this.liveSocket=e.liveSocket,this.container=t,this.rootID=e.
root.id,this.html=i,this.streams=n,this.streamInserts={},this.streamComponentRestore={},this.targetCID=s,this.pendingRemoves=[],this.phxRemove=this.liveSocket.binding("remove"),this.targetContainer=s?
d.getComponent(this.view.id,s):t,this.beforeUpdatedCallbacks=[],this.afterAddedCallbacks=[],this.afterUpdatedCallbacks=[],this.afterPhxChildAddedCallbacks=[],this.afterDiscardedCallbacks=[],this.afterTransitionsDiscardedCallbacks=
[],this.withChildren=r.withChildren||r.undoRef!==void 0||!1,this.undoRef=r.undoRef??null}beforeUpdated(e){this.beforeUpdatedCallbacks.push(e)}afterAdded(e){this.afterAddedCallbacks.push(e)}afterUpdated(e){
this.afterUpdatedCallbacks.push(e)}afterPhxChildAdded(e){this.afterPhxChildAddedCallbacks.push(e)}afterDiscarded(e){this.afterDiscardedCallbacks.push(e)}afterTransitionsDiscarded(e){this.afterTransitionsDiscardedCallbacks.
push(e)}markPrunableContentForRemoval(){let e=this.liveSocket.binding(ki);d.all(this.container,`[${e}=append] > *, [${e}=prepend] > *`,t=>{t.setAttribute(gs,"")})}perform(e){let{view:t,liveSocket:i,html:n,
container:s}=this,r=(C,_,j,Q)=>t.logError(C,_,j,Q),o=this.targetContainer;if(this.targetCID){let C=this.componentPatchTarget(o);if(!C)return;o=C}let a=i.getActiveElement(),{selectionStart:l,selectionEnd:c}=a&&
d.hasSelectionRange(a)?a:{},h=i.binding(ki),u=i.binding(un),p=i.binding(fn),m=i.binding(Jo),f=i.binding(Go),b=[],v=[],y=[],A=[],F=null,$=(C,_,j=this.withChildren)=>{let Q={childrenOnly:C.getAttribute(
ce)===null&&!j,keyedRoot:C.getAttribute(ce)!=null,getNodeKey:g=>!(g instanceof Element)||d.isPhxDestroyed(g)?null:e?g.getAttribute("id"):d.private(g,"clientsideIdAttribute")?g.getAttribute(dn):g.getAttribute(
"id")||g.getAttribute(dn),skipFromChildren:g=>g.getAttribute(h)===vi,addChild:(g,E)=>{let{ref:Z,streamAt:ee}=this.getStreamInsert(E);if(Z===void 0)return g.appendChild(E);if(this.setStreamRef(E,Z),ee===
0)g.insertAdjacentElement("afterbegin",E);else if(ee===-1){let W=g.lastElementChild;if(W&&!W.hasAttribute(Pt)){let Ze=g.querySelector(`:scope > :not([${Pt}])`);g.insertBefore(E,Ze)}else g.appendChild(
E)}else if(ee>0){let W=g.children[ee]??null;g.insertBefore(E,W)}},onBeforeNodeAdded:g=>{if(!(g instanceof Element))return g;if(this.getStreamInsert(g)?.updateOnly&&!this.streamComponentRestore[g.id])return!1;
d.maintainPrivateHooks(g,g,u,p);let E=g;return this.streamComponentRestore[g.id]&&(E=this.streamComponentRestore[g.id],delete this.streamComponentRestore[g.id],$(E,g,!0)),E},onNodeAdded:g=>{if(!(g instanceof
Element)){b.push(g);return}this.maybeReOrderStream(g,!0),d.isPortalTemplate(g)&&A.push(()=>this.teleport(g,$)),g instanceof HTMLImageElement&&g.srcset?g.srcset=g.srcset:g instanceof HTMLVideoElement&&
g.autoplay&&g.play(),d.isNowTriggerFormExternal(g,m)&&(F=g),(d.isPhxChild(g)&&t.ownsElement(g)||d.isPhxSticky(g)&&t.ownsElement(g.parentNode))&&this.trackAfterPhxChildAdded(g),g.nodeName==="SCRIPT"&&g.
hasAttribute(bi)&&(g=this.handleRuntimeHook(g,_)),b.push(g)},onNodeDiscarded:g=>this.onNodeDiscarded(g),onBeforeNodeDiscarded:g=>{if(!(g instanceof Element)||g.getAttribute(gs)!==null)return!0;if(g.parentElement!==
null&&g.id&&d.isPhxUpdate(g.parentElement,h,[vi,"append","prepend"])||g.getAttribute(Je)||this.maybePendingRemove(g)||this.skipCIDSibling(g))return!1;if(d.isPortalTemplate(g)){let E=document.getElementById(
g.content.firstElementChild?.id||"");E&&(E.remove(),Q.onNodeDiscarded(E),this.view.dropPortalElementId(E.id))}return!0},onElUpdated:g=>{d.isNowTriggerFormExternal(g,m)&&(F=g),v.push(g),this.maybeReOrderStream(
g,!1)},onBeforeElUpdated:(g,E)=>{if(i.holds(g,E,this.undoRef!==null))return!1;d.syncPendingAttrs(g,E),d.maintainPrivateHooks(g,E,u,p),d.cleanChildNodes(E,h,r);let Z=a&&g.isSameNode(a)&&d.isEditableInput(
g),ee=Z&&this.isChangedSelect(g,E);if(this.skipCIDSibling(E))return this.maybeCloneLockedElement(g,Z),this.copyNestedPrivateLock(g,E),this.maybeReOrderStream(g),!1;if(d.isPhxSticky(g))return[be,qe,Ce].
map(W=>[W,g.getAttribute(W),E.getAttribute(W)]).forEach(([W,Ze,et])=>{et&&Ze!==et&&g.setAttribute(W,et)}),!1;if(d.isIgnored(g,h)||g.form&&g.form.isSameNode(F))return this.trackBeforeUpdated(g,E),d.mergeAttrs(
g,E,{isIgnored:d.isIgnored(g,h)}),v.push(g),d.applyStickyOperations(g),!1;if(g.type==="number"&&g.validity&&g.validity.badInput||!d.isPhxChild(E)&&this.copyNestedPrivateLock(g,E))return!1;if(g=this.maybeCloneLockedElement(
g,Z),d.isPhxChild(E)){let W=g.getAttribute(be);return d.mergeAttrs(g,E,{exclude:[qe]}),W!==""&&g.setAttribute(be,W),g.setAttribute(Ce,this.rootID),d.applyStickyOperations(g),!1}return d.copyPrivates(E,
g),d.isPortalTemplate(E)?(A.push(()=>this.teleport(E,$)),g.content.replaceChildren(E.content.cloneNode(!0)),!1):Z&&g.type!=="hidden"&&!ee&&!E.hasAttribute(f)?(this.trackBeforeUpdated(g,E),d.mergeFocusedInput(
g,E),d.syncAttrsToProps(g),v.push(g),d.applyStickyOperations(g),!1):(ee&&g.blur(),d.isPhxUpdate(E,h,["append","prepend"])&&y.push(new Ta(g,E,E.getAttribute(h))),d.syncAttrsToProps(E),d.applyStickyOperations(
E),this.trackBeforeUpdated(g,E),g)}};bn(C,_,Q)};if(this.trackBeforeUpdated(s,s),i.time("morphdom",()=>{this.streams.forEach(([_,j,Q,g])=>{j.forEach(([E,Z,ee,W])=>{this.streamInserts[E]={ref:_,streamAt:Z,
limit:ee,reset:g,updateOnly:W}}),g!==void 0&&d.all(document,`[${Pt}="${_}"]`,E=>{this.removeStreamChildElement(E)}),Q.forEach(E=>{let Z=document.getElementById(E);Z&&this.removeStreamChildElement(Z)})}),
e&&d.all(this.container,`[${h}=${vi}]`).filter(_=>this.view.ownsElement(_)).forEach(_=>{Array.from(_.children).forEach(j=>{this.removeStreamChildElement(j,!0)})}),$(o,n);let C=0;for(;A.length>0&&C<5;){
let _=A.slice();A=[],_.forEach(j=>j()),C++}this.view.portalElementIds.forEach(_=>{let j=document.getElementById(_);if(j){let Q=j.getAttribute(De);Q&&(document.getElementById(Q)||(j.remove(),this.onNodeDiscarded(
j),this.view.dropPortalElementId(_)))}})}),i.isDebugEnabled()&&(ca(r),ha(this.streamInserts,r),Array.from(document.querySelectorAll("input[name=id]")).forEach(C=>{C instanceof HTMLInputElement&&C.form&&
r("dom.form-input-name-id",`Detected an input with name="id" inside a form! This will cause problems when patching the DOM.
`,{el:C},{attribution:"app"})})),y.length>0&&i.time("post-morph append/prepend restoration",()=>{y.forEach(C=>C.perform())}),i.silenceEvents(()=>d.restoreFocus(a,l,c)),d.dispatchEvent(document,"phx:up\
date"),b.forEach(C=>this.trackAfterAdded(C)),v.forEach(C=>this.trackAfterUpdated(C)),this.transitionPendingRemoves(),F){i.unload();let C=d.private(F,"submitter");if(C&&C.name&&o.contains(C)){let _=document.
createElement("input");_.type="hidden";let j=C.getAttribute("form");j&&_.setAttribute("form",j),_.name=C.name,_.value=C.value,C.parentElement.insertBefore(_,C)}Object.getPrototypeOf(F).submit.call(F)}
return!0}trackBeforeUpdated(e,t){this.beforeUpdatedCallbacks.forEach(i=>i(e,t))}trackAfterAdded(e){this.afterAddedCallbacks.forEach(t=>t(e))}trackAfterUpdated(e){this.afterUpdatedCallbacks.forEach(t=>t(
e))}trackAfterPhxChildAdded(e){this.afterPhxChildAddedCallbacks.forEach(t=>t(e))}trackAfterDiscarded(e){this.afterDiscardedCallbacks.forEach(t=>t(e))}trackAfterTransitionsDiscarded(e){this.afterTransitionsDiscardedCallbacks.
forEach(t=>t(e))}onNodeDiscarded(e){(d.isPhxChild(e)||d.isPhxSticky(e))&&this.liveSocket.destroyViewByEl(e),this.trackAfterDiscarded(e)}maybePendingRemove(e){return e.getAttribute&&e.getAttribute(this.
phxRemove)!==null?(this.pendingRemoves.push(e),!0):!1}removeStreamChildElement(e,t=!1){!t&&!this.view.ownsElement(e)||(this.streamInserts[e.id]?(this.streamComponentRestore[e.id]=e,e.remove()):this.maybePendingRemove(
e)||(e.remove(),this.onNodeDiscarded(e)))}getStreamInsert(e){return(e.id?this.streamInserts[e.id]:{})||{}}setStreamRef(e,t){d.putSticky(e,Pt,i=>i.setAttribute(Pt,t))}maybeReOrderStream(e,t=!1){let{ref:i,
streamAt:n,reset:s}=this.getStreamInsert(e);if(n!==void 0&&(this.setStreamRef(e,i),!(!s&&!t)&&e.parentElement)){if(n===0)this.moveOrInsertBefore(e.parentElement,e,e.parentElement.firstElementChild);else if(n>
0){let r=Array.from(e.parentElement.children),o=r.indexOf(e);if(n>=r.length-1)this.moveOrInsertBefore(e.parentElement,e,null);else{let a=r[n];o>n?this.moveOrInsertBefore(e.parentElement,e,a):this.moveOrInsertBefore(
e.parentElement,e,a.nextElementSibling)}}this.maybeLimitStream(e)}}moveOrInsertBefore(e,t,i){if(typeof e.moveBefore=="function")try{e.moveBefore(t,i);return}catch{}e.insertBefore(t,i)}maybeLimitStream(e){
let{limit:t}=this.getStreamInsert(e);if(t!==null){let i=Array.from(e.parentElement.children);t<0&&i.length>t*-1?i.slice(0,i.length+t).forEach(n=>this.removeStreamChildElement(n)):t>=0&&i.length>t&&i.slice(
t).forEach(n=>this.removeStreamChildElement(n))}}transitionPendingRemoves(){let{pendingRemoves:e,liveSocket:t}=this;e.length>0&&t.transitionRemoves(e,this.view,()=>{e.forEach(i=>{let n=d.firstPhxChild(
i);n&&t.destroyViewByEl(n),i.remove()}),this.trackAfterTransitionsDiscarded(e)})}isChangedSelect(e,t){return!(e instanceof HTMLSelectElement)||e.multiple?!1:e.options.length!==t.options.length?!0:(t.value=
e.value,!e.isEqualNode(t)&&!this.liveSocket.isSameSelect(e,t))}skipCIDSibling(e){return e.nodeType===Node.ELEMENT_NODE&&e.hasAttribute(Js)}componentPatchTarget(e,t=null){let i=null;for(let r=e.parentElement?.
closest(`[${M}]`);r&&r!==t&&!(t===null&&!this.view.ownsElement(r));r=r.parentElement?.closest(`[${M}]`))i=r;if(!i)return e;let n=this.maybeCloneLockedElement(i,!1),s=d.findComponent(this.view.id,this.
targetCID,n);return s?this.componentPatchTarget(s,n):null}maybeCloneLockedElement(e,t){if(!e.hasAttribute(ie))return e;let i=new vn(e);if(!e.hasAttribute(M)||this.undoRef!==null&&i.isLockUndoneBy(this.
undoRef))return e;d.applyStickyOperations(e);let n=e.hasAttribute(M)?d.private(e,M)||e.cloneNode(!0):null;return n?(d.putPrivate(e,M,n),t?e:n):e}copyNestedPrivateLock(e,t){return this.undoRef===null||
!d.private(t,M)?!1:(d.putPrivate(e,M,d.private(t,M)),e.hasAttribute(M)||(e.setAttribute(M,t.getAttribute(M)),e.setAttribute(ie,t.getAttribute(ie)),t.hasAttribute(xe)&&e.setAttribute(xe,t.getAttribute(
xe))),!0)}teleport(e,t){let i=e.getAttribute(En),n=document.querySelector(i);if(!n)throw new Error("portal target with selector "+i+" not found");let s=e.content.firstElementChild;if(this.skipCIDSibling(
s))return;if(!s?.id)throw new Error("phx-portal template must have a single root element with ID!");let r=document.getElementById(s.id),o;r?(n.contains(r)||n.appendChild(r),o=r):(o=document.createElementNS(
s.namespaceURI,s.localName),n.appendChild(o)),s.setAttribute(Je,this.view.id),s.setAttribute(De,e.id),t(o,s.cloneNode(!0),!0),s.removeAttribute(Je),s.removeAttribute(De),this.view.pushPortalElementId(
s.id)}handleRuntimeHook(e,t){let i=e.getAttribute(bi),n=e.hasAttribute("nonce")?e.getAttribute("nonce"):null;if(e.hasAttribute("nonce")){let r=document.createElement("template");r.innerHTML=t,n=r.content.
querySelector(`script[${bi}="${CSS.escape(i)}"]`)?.getAttribute("nonce")??null}let s=document.createElement("script");return s.textContent=e.textContent,d.mergeAttrs(s,e,{isIgnored:!1}),n&&(s.nonce=n),
e.replaceWith(s),s}},$a=new Set(["area","base","br","col","command","embed","hr","img","input","keygen","link","meta","param","source","track","wbr"]),ja=new Set(["'",'"']),Ua=/[&"<>]/g,Ba={"&":"&amp;",
'"':"&quot;","<":"&lt;",">":"&gt;"},Va=e=>typeof e=="string"?e.replace(Ua,t=>Ba[t]):String(e),Qs=(e,t,i)=>{let n,s,r,o,a,l,c,h,u,p=e.match(/^(\s*(?:<!--.*?-->\s*)*)<([^\s\/>]+)/);if(p===null)throw new Error(
`malformed html ${e}`);for(n=p[0].length,r=p[1],a=p[2],l=n,n;n<e.length&&e.charAt(n)!==">";n++)if(e.charAt(n)==="="){let b=e.slice(n-3,n)===" id";n++;let v=e.charAt(n);if(ja.has(v)){let y=n;for(n++,n;n<
e.length&&e.charAt(n)!==v;n++);if(b){c=e.slice(y+1,n),h=v;break}}}let m=e.length-1;for(s=!1;m>=r.length+a.length;){let b=e.charAt(m);if(s)b==="-"&&e.slice(m-3,m)==="<!-"?(s=!1,m-=4):m-=1;else if(b==="\
>"&&e.slice(m-2,m)==="--")s=!0,m-=3;else{if(b===">")break;m-=1}}o=e.slice(m+1,e.length);let f=Object.keys(t).map(b=>t[b]===!0?b:`${b}="${Va(t[b])}"`).join(" ");if(i){let b=c?` id=${h}${c}${h}`:"";$a.has(
a)?u=`<${a}${b}${f===""?"":" "}${f}/>`:u=`<${a}${b}${f===""?"":" "}${f}></${a}>`}else{let b=e.slice(l,m+1);u=`<${a}${f===""?"":" "}${f}${b}`}return[u,r,o]},Si=class{constructor(e,t){this.html="",this.
pending=[]}get length(){let e=this.html.length;for(let t=0;t<this.pending.length;t++)e+=this.pending[t].length;return e}write(e){this.html+=e}toString(){return this.html}beginRoot(){this.pending.push(
this.html),this.html=""}endRoot(e,t){let[i,n,s]=Qs(this.html,e,t);this.html=this.pending.pop()+n+i+s}enter(e,t,i){}exit(){}beginKeyedEntry(e){}endKeyedEntry(){}},ln=Symbol("all changed"),Wa=class extends Si{constructor(e,t){
super(e,t),this.frames=[],this.cursors=[],this.diff=this.cursorFor(e,t)}static preMerge(e){return Ks(e)}cursorFor(e,t){if(e)return t===null?e:e[q]&&e[q][t]}onEnter(e){}onExit(e){}currentDiff(){return this.
cursors.length>0?this.cursors[this.cursors.length-1]:this.diff}enter(e,t,i){let n=this.diffFor(this.currentDiff(),t),s={node:e,index:t,statics:i,changed:n!==void 0};this.cursors.push(n),this.frames.push(
s),this.onEnter(s)}exit(){this.cursors.pop(),this.onExit(this.frames.pop())}beginKeyedEntry(e){this.cursors.push(this.keyedEntry(this.currentDiff(),e))}endKeyedEntry(){this.cursors.pop()}keyedEntry(e,t){
let i=this.diffFor(e,H);if(i===ln||i===void 0)return i;let n=i[t];return Array.isArray(n)?n[1]:typeof n=="number"?void 0:n}diffFor(e,t){if(e!=null)return e===ln||e[ne]!==void 0?ln:e[t]}},$s=class{static extract(e){
let{[Rs]:t,[xs]:i,[_s]:n}=e;return delete e[Rs],delete e[xs],delete e[_s],{diff:e,title:n,reply:t||null,events:i||[]}}constructor(e,t,i=()=>Si){this.viewId=e,this.rendered={},this.magicId=0,this.bufferClass=
i,this.initialMerge=!0,this.mergeDiff(t),this.initialMerge=!1}parentViewId(){return this.viewId}toString(e){let{buffer:t,streams:i}=this.recursiveToString(this.rendered,this.rendered[q],e,!0,{},null);
return{buffer:t,streams:i}}recursiveToString(e,t=e[q],i,n,s,r){i=i?new Set(i):null;let o=this.bufferClass(),[a,l]=this.bufferPreMerge,c=new o(a===o?l:void 0,r),h={buffer:c,components:t,onlyCids:i,streams:new Set};
return this.toOutputBuffer(e,null,h,n,s),{buffer:c.toString(),streams:h.streams}}componentCIDs(e){return Object.keys(e[q]||{}).map(t=>parseInt(t))}isComponentOnlyDiff(e){return e[q]?Object.keys(e).length===
1:!1}getComponent(e,t){return e[q][t]}resetRender(e){this.rendered[q][e]&&(this.rendered[q][e].reset=!0)}mergeDiff(e){let t=this.bufferClass();this.bufferPreMerge=[t,!this.initialMerge&&t.preMerge?t.preMerge(
e):void 0];let i=e[q],n={};if(delete e[q],this.rendered=this.mutableMerge(this.rendered,e),this.rendered[q]=this.rendered[q]||{},i){let s=this.rendered[q];for(let r in i)i[r]=this.cachedFindComponent(
r,i[r],s,i,n);for(let r in i)s[r]=i[r];e[q]=i}}cachedFindComponent(e,t,i,n,s){if(s[e])return s[e];{let r,o,a=t[ne];if(Ie(a)){let l;a>0?l=this.cachedFindComponent(a,n[a],i,n,s):l=i[-a],o=l[ne],r=this.cloneMerge(
l,t,!0),r[ne]=o}else r=t[ne]!==void 0||i[e]===void 0?t:this.cloneMerge(i[e],t,!1);return s[e]=r,r}}mutableMerge(e,t){return t[ne]!==void 0?t:(this.doMutableMerge(e,t),e)}doMutableMerge(e,t){if(t[H])this.
mergeKeyed(e,t);else for(let i in t){let n=t[i],s=e[i];Ue(n)&&n[ne]===void 0&&Ue(s)?this.doMutableMerge(s,n):e[i]=n}e[on]&&(e.newRender=!0)}clone(e){return Ks(e)}mergeKeyed(e,t){let i=t[H][Cs]&&this.clone(
e);if(Object.entries(t[H]).forEach(([n,s])=>{if(!(n===me||n===Cs))if(Array.isArray(s)){let[r,o]=s;e[H][n]=i[H][r],this.doMutableMerge(e[H][n],o)}else if(typeof s=="number"){let r=s;e[H][n]=i[H][r]}else
typeof s=="object"&&(e[H][n]||(e[H][n]={}),this.doMutableMerge(e[H][n],s))}),t[H][me]<e[H][me])for(let n=t[H][me];n<e[H][me];n++)delete e[H][n];e[H][me]=t[H][me],t[rt]&&(e[rt]=t[rt]),t[Oe]&&(e[Oe]=t[Oe])}cloneMerge(e,t,i){
let n;if(t[H])n=this.clone(e),this.mergeKeyed(n,t),i&&this.pruneInternalIds(n);else{n={...e,...t};for(let s in n){let r=t[s],o=e[s];Ue(r)&&r[ne]===void 0&&Ue(o)?n[s]=this.cloneMerge(o,r,i):r===void 0&&
Ue(o)&&(n[s]=this.cloneMerge(o,{},i))}}return i?this.deleteInternalIds(n):e[on]&&(n.newRender=!0),n}pruneInternalIds(e){for(let t in e)Ue(e[t])&&this.pruneInternalIds(e[t]);this.deleteInternalIds(e)}deleteInternalIds(e){
delete e.magicId,delete e.newRender}componentToString(e){let{buffer:t,streams:i}=this.recursiveCIDToString(this.rendered[q],e,null),[n,s,r]=Qs(t,{});return{buffer:n,streams:i}}pruneCIDs(e){e.forEach(t=>delete this.
rendered[q][t])}get(){return this.rendered}isNewFingerprint(e={}){return!!e[ne]}templateStatic(e,t){return typeof e=="number"?t[e]:e}nextMagicID(){return this.magicId++,`m${this.magicId}-${this.parentViewId()}`}toOutputBuffer(e,t,i,n,s={}){
if(e[H])return this.comprehensionToBuffer(e,t,i,n);e[Oe]&&(t=e[Oe],delete e[Oe]);let{[ne]:r}=e;r=this.templateStatic(r,t),e[ne]=r;let o=e[on];if(o&&i.buffer.beginRoot(),n&&o&&!e.magicId&&(e.newRender=
!0,e.magicId=this.nextMagicID()),this.dynamicsToBuffer(e,r,t,i,n),o){let a=!1,l;n||e.magicId?(a=n&&!e.newRender,l={[dn]:e.magicId,...s}):l=s,a&&(l[Js]=!0),i.buffer.endRoot(l,a),e.newRender=!1}}dynamicsToBuffer(e,t,i,n,s){
let r=n.buffer;for(let o=0;o<t.length-1;o++)r.write(t[o]),r.enter(e,o,t),this.dynamicToBuffer(e[o],i,n,s),r.exit();r.write(t[t.length-1])}comprehensionToBuffer(e,t,i,n){let s=t||e[Oe],r=this.templateStatic(
e[ne],t);e[ne]=r,delete e[Oe];for(let o=0;o<e[H][me];o++)i.buffer.beginKeyedEntry(o),this.dynamicsToBuffer(e[H][o],r,s,i,n),i.buffer.endKeyedEntry();if(e[rt]){let o=e[rt],[a,l,c,h]=o;(e[H][me]>0||c.length>
0||h)&&(delete e[rt],e[H]={[me]:0},i.streams.add(o))}}dynamicToBuffer(e,t,i,n){if(typeof e=="number"){let{buffer:s,streams:r}=this.recursiveCIDToString(i.components,e,i.onlyCids);i.buffer.write(s);for(let o of r)
i.streams.add(o)}else Ue(e)?this.toOutputBuffer(e,t,i,n,{}):i.buffer.write(e)}recursiveCIDToString(e,t,i){if(e[t]){let n=e[t],s={[ce]:t,[ct]:this.viewId},r=i&&!i.has(t);n.newRender=!r,n.magicId=`c${t}\
-${this.parentViewId()}`;let o=!n.reset,{buffer:a,streams:l}=this.recursiveToString(n,e,i,o,s,t);return delete n.reset,{buffer:a,streams:l}}else throw ve("render.missing-component",`no component for C\
ID ${t}`,{cid:t,components:e},{viewId:this.viewId,attribution:"internal"}),new Error("Cannot continue render due to missing component: "+t)}},Dt=[],js=200,qa={exec(e,t,i,n,s,r){let[o,a]=r||[null,{callback:r&&
r.callback}];(Array.isArray(i)?i:typeof i=="string"&&i.startsWith("[")?JSON.parse(i):[[o,a]]).forEach(([c,h])=>{c===o&&(h={...a,...h},h.callback=h.callback||a.callback),this.filterToEls(n.liveSocket,s,
h).forEach(u=>{this[`exec_${c}`](e,t,i,n,s,u,h)})})},isVisible(e){return!!(e.offsetWidth||e.offsetHeight||e.getClientRects().length>0)},isInViewport(e){let t=e.getBoundingClientRect(),i=window.innerHeight||
document.documentElement.clientHeight,n=window.innerWidth||document.documentElement.clientWidth;return t.right>0&&t.bottom>0&&t.left<n&&t.top<i},exec_exec(e,t,i,n,s,r,{attr:o,to:a}){let l=r.getAttribute(
o);if(!l)throw new Error(`expected ${o} to contain JS command on "${a}"`);n.liveSocket.execJS(r,l,t)},exec_dispatch(e,t,i,n,s,r,{event:o,detail:a,bubbles:l,blocking:c}){if(a=a||{},a.dispatcher=s,c){let h=new Promise(
(u,p)=>{a.done=u});n.liveSocket.asyncTransition(h)}d.dispatchEvent(r,o,{detail:a,bubbles:l})},exec_push(e,t,i,n,s,r,o){let{event:a,data:l,target:c,page_loading:h,loading:u,value:p,dispatcher:m,callback:f}=o,
b={loading:u,value:p,target:c,page_loading:!!h,originalEvent:e},v=t==="change"&&m?m:s,y=c||v.getAttribute(n.binding("target"))||v,A=(F,$)=>{if(F.isConnected())if(t==="change"){let{newCid:C,_target:_}=o;
_=_||(d.isFormAssociated(s)?s.name:void 0),_&&(b._target=_),F.pushInput(s,$,C,a||i,b,f)}else if(t==="submit"){let{submitter:C}=o;F.submitForm(s,$,a||i,C,b,f)}else F.pushEvent(t,s,$,a||i,l,b,f)};o.targetView&&
o.targetCtx?A(o.targetView,o.targetCtx):n.withinTargets(y,A)},exec_navigate(e,t,i,n,s,r,{href:o,replace:a}){n.liveSocket.historyRedirect(e,o,a?"replace":"push",null,s)},exec_patch(e,t,i,n,s,r,{href:o,
replace:a}){n.liveSocket.pushHistoryPatch(e,o,a?"replace":"push",s)},exec_focus(e,t,i,n,s,r){this.focusWithRetry(()=>ge.attemptFocus(r))},exec_focus_first(e,t,i,n,s,r){this.focusWithRetry(()=>ge.focusFirstInteractive(
r)||ge.focusFirst(r))},exec_push_focus(e,t,i,n,s,r){n.isDestroyed()||Dt.push({el:r||s,view:n})},exec_pop_focus(e,t,i,n,s,r){if(n.isDestroyed())return;let o=Dt.pop();if(o){let{el:a}=o;this.focusWithRetry(
()=>a.focus())}},focusWithRetry(e){e();let t=document.activeElement;window.requestAnimationFrame(()=>{window.requestAnimationFrame(()=>{document.activeElement===t&&e()})})},dropFocus(e){let t=0;for(let i=Dt.
length-1;i>=0;i--)Dt[i].view===e&&(Dt.splice(i,1),t++);return t},exec_add_class(e,t,i,n,s,r,{names:o,transition:a,time:l,blocking:c}){this.addOrRemoveClasses(r,o,[],a,l,n,c)},exec_remove_class(e,t,i,n,s,r,{
names:o,transition:a,time:l,blocking:c}){this.addOrRemoveClasses(r,[],o,a,l,n,c)},exec_toggle_class(e,t,i,n,s,r,{names:o,transition:a,time:l,blocking:c}){this.toggleClasses(r,o,a,l,n,c)},exec_toggle_attr(e,t,i,n,s,r,{
attr:[o,a,l]}){this.toggleAttr(r,o,a,l)},exec_ignore_attrs(e,t,i,n,s,r,{attrs:o}){this.ignoreAttrs(r,o)},exec_transition(e,t,i,n,s,r,{time:o,transition:a,blocking:l}){this.addOrRemoveClasses(r,[],[],a,
o,n,l)},exec_toggle(e,t,i,n,s,r,{display:o,ins:a,outs:l,time:c,blocking:h}){this.toggle(t,n,r,o,a,l,c,h)},exec_show(e,t,i,n,s,r,{display:o,transition:a,time:l,blocking:c}){this.show(t,n,r,o,a,l,c)},exec_hide(e,t,i,n,s,r,{
display:o,transition:a,time:l,blocking:c}){this.hide(t,n,r,o,a,l,c)},exec_set_attr(e,t,i,n,s,r,{attr:[o,a]}){this.setOrRemoveAttrs(r,[[o,a]],[])},exec_remove_attr(e,t,i,n,s,r,{attr:o}){this.setOrRemoveAttrs(
r,[],[o])},ignoreAttrs(e,t){d.putPrivate(e,"JS:ignore_attrs",{apply:(i,n)=>{let s=Array.from(Reflect.get(Object.getPrototypeOf(i),"attributes",i)),r=s.map(o=>o.name);Array.from(Reflect.get(Object.getPrototypeOf(
n),"attributes",n)).filter(o=>!r.includes(o.name)).forEach(o=>{d.attributeIgnored(o,t)&&n.removeAttribute(o.name)}),s.forEach(o=>{d.attributeIgnored(o,t)&&n.setAttribute(o.name,o.value)})}})},onBeforeElUpdated(e,t){
let i=d.private(e,"JS:ignore_attrs");i&&i.apply(e,t)},show(e,t,i,n,s,r,o){this.isVisible(i)||this.toggle(e,t,i,n,s,null,r,o)},hide(e,t,i,n,s,r,o){this.isVisible(i)&&this.toggle(e,t,i,n,null,s,r,o)},toggle(e,t,i,n,s,r,o,a){
o=o??js;let[l,c,h]=s||[[],[],[]],[u,p,m]=r||[[],[],[]];if(l.length>0||u.length>0)if(this.isVisible(i)){let f=()=>{this.addOrRemoveClasses(i,p,l.concat(c).concat(h)),window.requestAnimationFrame(()=>{this.
addOrRemoveClasses(i,u,[]),window.requestAnimationFrame(()=>this.addOrRemoveClasses(i,m,p))})},b=()=>{this.addOrRemoveClasses(i,[],u.concat(m)),d.putSticky(i,"toggle",v=>v.style.display="none"),i.dispatchEvent(
new Event("phx:hide-end"))};i.dispatchEvent(new Event("phx:hide-start")),a===!1?(f(),setTimeout(b,o)):t.transition(o,f,b)}else{if(e==="remove")return;let f=()=>{this.addOrRemoveClasses(i,c,u.concat(p).
concat(m));let v=n||this.defaultDisplay(i);window.requestAnimationFrame(()=>{this.addOrRemoveClasses(i,l,[]),window.requestAnimationFrame(()=>{d.putSticky(i,"toggle",y=>y.style.display=v),this.addOrRemoveClasses(
i,h,c)})})},b=()=>{this.addOrRemoveClasses(i,[],l.concat(h)),i.dispatchEvent(new Event("phx:show-end"))};i.dispatchEvent(new Event("phx:show-start")),a===!1?(f(),setTimeout(b,o)):t.transition(o,f,b)}else
this.isVisible(i)?window.requestAnimationFrame(()=>{i.dispatchEvent(new Event("phx:hide-start")),d.putSticky(i,"toggle",f=>f.style.display="none"),i.dispatchEvent(new Event("phx:hide-end"))}):window.requestAnimationFrame(
()=>{i.dispatchEvent(new Event("phx:show-start"));let f=n||this.defaultDisplay(i);d.putSticky(i,"toggle",b=>b.style.display=f),i.dispatchEvent(new Event("phx:show-end"))})},toggleClasses(e,t,i,n,s,r){
window.requestAnimationFrame(()=>{let[o,a]=d.getSticky(e,"classes",[[],[]]),l=t.filter(h=>o.indexOf(h)<0&&!e.classList.contains(h)),c=t.filter(h=>a.indexOf(h)<0&&e.classList.contains(h));this.addOrRemoveClasses(
e,l,c,i,n,s,r)})},toggleAttr(e,t,i,n){e.hasAttribute(t)?n!==void 0?e.getAttribute(t)===i?this.setOrRemoveAttrs(e,[[t,n]],[]):this.setOrRemoveAttrs(e,[[t,i]],[]):this.setOrRemoveAttrs(e,[],[t]):this.setOrRemoveAttrs(
e,[[t,i]],[])},addOrRemoveClasses(e,t,i,n,s,r,o){s=s??js;let[a,l,c]=n||[[],[],[]];if(a.length>0){let h=()=>{this.addOrRemoveClasses(e,l,[].concat(a).concat(c)),window.requestAnimationFrame(()=>{this.addOrRemoveClasses(
e,a,[]),window.requestAnimationFrame(()=>this.addOrRemoveClasses(e,c,l))})},u=()=>this.addOrRemoveClasses(e,t.concat(c),i.concat(a).concat(l));o===!1?(h(),setTimeout(u,s)):r.transition(s,h,u);return}window.
requestAnimationFrame(()=>{let[h,u]=d.getSticky(e,"classes",[[],[]]),p=t.filter(v=>h.indexOf(v)<0&&!e.classList.contains(v)),m=i.filter(v=>u.indexOf(v)<0&&e.classList.contains(v)),f=h.filter(v=>i.indexOf(
v)<0).concat(p),b=u.filter(v=>t.indexOf(v)<0).concat(m);d.putSticky(e,"classes",v=>(v.classList.remove(...b),v.classList.add(...f),[f,b]))})},setOrRemoveAttrs(e,t,i){let[n,s]=d.getSticky(e,"attrs",[[],
[]]),r=t.map(([l,c])=>l).concat(i),o=n.filter(([l,c])=>!r.includes(l)).concat(t),a=s.filter(l=>!r.includes(l)).concat(i);t.some(([l,c])=>l==="id"&&e.getAttribute("id")!==c)&&d.putPrivate(e,"clientside\
IdAttribute",!0),d.putSticky(e,"attrs",l=>(a.forEach(c=>l.removeAttribute(c)),o.forEach(([c,h])=>l.setAttribute(c,h)),[o,a]))},hasAllClasses(e,t){return t.every(i=>e.classList.contains(i))},isToggledOut(e,t){
return!this.isVisible(e)||this.hasAllClasses(e,t)},filterToEls(e,t,{to:i}){let n=()=>{if(typeof i=="string")return document.querySelectorAll(i);if(i.closest){let s=t.closest(i.closest);return s?[s]:[]}else if(i.
inner)return t.querySelectorAll(i.inner)};return i?e.jsQuerySelectorAll(t,i,n):[t]},defaultDisplay(e){return{tr:"table-row",td:"table-cell"}[e.tagName.toLowerCase()]||"block"},transitionClasses(e){if(!e)
return null;let[t,i,n]=Array.isArray(e)?e:[e.split(" "),[],[]];return t=Array.isArray(t)?t:t.split(" "),i=Array.isArray(i)?i:i.split(" "),n=Array.isArray(n)?n:n.split(" "),[t,i,n]}},x=qa,Zs=(e,t)=>({exec(i,n){
e.execJS(i,n,t)},show(i,n={}){let s=e.owner(i);x.show(t,s,i,n.display,x.transitionClasses(n.transition),n.time,n.blocking)},hide(i,n={}){let s=e.owner(i);x.hide(t,s,i,null,x.transitionClasses(n.transition),
n.time,n.blocking)},toggle(i,n={}){let s=e.owner(i),r=x.transitionClasses(n.in),o=x.transitionClasses(n.out);x.toggle(t,s,i,n.display,r,o,n.time,n.blocking)},addClass(i,n,s={}){let r=Array.isArray(n)?
n:n.split(" "),o=e.owner(i);x.addOrRemoveClasses(i,r,[],x.transitionClasses(s.transition),s.time,o,s.blocking)},removeClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(" "),o=e.owner(i);x.addOrRemoveClasses(
i,[],r,x.transitionClasses(s.transition),s.time,o,s.blocking)},toggleClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(" "),o=e.owner(i);x.toggleClasses(i,r,x.transitionClasses(s.transition),s.time,o,s.
blocking)},transition(i,n,s={}){let r=e.owner(i);x.addOrRemoveClasses(i,[],[],x.transitionClasses(n),s.time,r,s.blocking)},setAttribute(i,n,s){x.setOrRemoveAttrs(i,[[n,s]],[])},removeAttribute(i,n){x.
setOrRemoveAttrs(i,[],[n])},toggleAttribute(i,n,s,r){x.toggleAttr(i,n,s,r)},push(i,n,s={}){e.withinOwners(i,r=>{let{value:o,...a}=s,l=o||{},c=new CustomEvent("phx:exec",{detail:{sourceElement:i}});x.exec(
c,t,n,r,i,["push",{data:l,...a}])})},navigate(i,n={}){Ps(i,"navigate");let s=new CustomEvent("phx:exec");e.historyRedirect(s,i,n.replace?"replace":"push",null,null)},patch(i,n={}){Ps(i,"patch");let s=new CustomEvent(
"phx:exec");e.pushHistoryPatch(s,i,n.replace?"replace":"push",null)},ignoreAttributes(i,n){x.ignoreAttrs(i,Array.isArray(n)?n:[n])}}),cn="hookId",Us="deadHook",Ja=1,Be=class er{get liveSocket(){return this.
__liveSocket()}static makeID(){return Ja++}static elementID(t){return d.private(t,cn)}static deadHook(t){return d.private(t,Us)===!0}constructor(t,i,n){if(this.el=i,this.__attachView(t),this.__listeners=
new Set,this.__isDisconnected=!1,d.putPrivate(this.el,cn,er.makeID()),t&&t.isDead&&d.putPrivate(this.el,Us,!0),n){let s=new Set(["el","liveSocket","__view","__listeners","__isDisconnected","constructo\
r","js","pushEvent","pushEventTo","handleEvent","removeHandleEvent","upload","uploadTo","__mounted","__updated","__beforeUpdate","__destroyed","__reconnected","__disconnected","__cleanup__"]);for(let o in n)
Object.prototype.hasOwnProperty.call(n,o)&&(this[o]=n[o],s.has(o)&&console.warn(`Hook object for element #${i.id} overwrites core property '${o}'!`));["mounted","beforeUpdate","updated","destroyed","d\
isconnected","reconnected"].forEach(o=>{n[o]&&typeof n[o]=="function"&&(this[o]=n[o])})}}__attachView(t){t?(this.__view=()=>t,this.__liveSocket=()=>t.liveSocket):(this.__view=()=>{throw new Error(`hoo\
k not yet attached to a live view: ${this.el.outerHTML}`)},this.__liveSocket=()=>{throw new Error(`hook not yet attached to a live view: ${this.el.outerHTML}`)})}mounted(){}beforeUpdate(t){}updated(){}destroyed(){}disconnected(){}reconnected(){}__mounted(){
this.mounted()}__updated(){this.updated()}__beforeUpdate(t){this.beforeUpdate(t)}__destroyed(){this.destroyed(),d.deletePrivate(this.el,cn)}__reconnected(){this.__isDisconnected&&(this.__isDisconnected=
!1,this.reconnected())}__disconnected(){this.__isDisconnected||(this.__isDisconnected=!0,this.disconnected())}js(){return{...Zs(this.__view().liveSocket,"hook"),exec:t=>{this.__view().liveSocket.execJS(
this.el,t,"hook")}}}pushEvent(t,i,n){let s=this.__view().pushHookEvent(this.el,null,t,i||{});if(n===void 0)return s.then(({reply:r})=>r);s.then(({reply:r,ref:o})=>n(r,o),()=>{})}pushEventTo(t,i,n,s){if(s===
void 0){let r=[];this.__view().withinTargets(t,(a,l)=>{r.push({view:a,targetCtx:l})});let o=r.map(({view:a,targetCtx:l})=>a.pushHookEvent(this.el,l,i,n||{}));return Promise.allSettled(o)}this.__view().
withinTargets(t,(r,o)=>{r.pushHookEvent(this.el,o,i,n||{}).then(({reply:a,ref:l})=>s(a,l),()=>{})})}handleEvent(t,i){let n={event:t,callback:s=>i(s.detail)};return window.addEventListener(`phx:${t}`,n.
callback),this.__listeners.add(n),n}removeHandleEvent(t){window.removeEventListener(`phx:${t.event}`,t.callback),this.__listeners.delete(t)}upload(t,i){return this.__view().dispatchUploads(null,t,i)}uploadTo(t,i,n){
return this.__view().withinTargets(t,(s,r)=>{s.dispatchUploads(r,i,n)})}__cleanup__(){this.__listeners.forEach(t=>this.removeHandleEvent(t))}},Xa=(e,t)=>{let i=e.endsWith("[]"),n=i?e.slice(0,-2):e;return n=
n.replace(/([^\[\]]+)(\]?$)/,`${t}$1$2`),i&&(n+="[]"),n},za=class tr{static closestView(t){let i=t.closest($t);return i?d.private(i,"view"):null}constructor(t,i,n,s=null,r=null){this.rendered=null,this.
isDead=!1,this.liveSocket=i,this.flash=s,this.parent=n,this.root=n?n.root:this,this.el=t;let o=d.private(this.el,"view");if(o!==void 0&&o.isDead!==!0)throw this.logError("view.duplicate-binding",`The \
DOM element for this view has already been bound to a view.

        An element can only ever be associated with a single view!
        Please ensure that you are not trying to initialize multiple LiveSockets on the same page.
        This could happen if you're accidentally trying to render your root layout more than once.
        Ensure that the template set on the LiveView is different than the root layout.
      `,{view:o},{attribution:"app"}),new Error("Cannot bind multiple views to the same DOM element.");d.putPrivate(this.el,"view",this),this.id=this.el.id,this.el.setAttribute(Ce,this.root.id),this.ref=
0,this.lastAckRef=null,this.childJoins=0,this.loaderTimer=null,this.disconnectedTimer=null,this.pendingDiffs=[],this.pendingForms=new Set,this.activeUploaders=new Set,this.destroyReports=new Map,this.
redirect=!1,this.href=null,this.joinCount=this.parent?this.parent.joinCount-1:0,this.joinAttempts=0,this.joinPending=!0,this.destroyed=!1,this.joinCallback=function(a){a&&a()},this.stopCallback=function(){},
this.pendingJoinOps=[],this.viewHooks={},this.formSubmits=[],this.children=this.parent?null:{},this.root.children[this.id]={},this.formsForRecovery={},this.channel=this.liveSocket.channel(`lv:${this.id}`,
()=>{let a=this.href&&Ft(this.href);return{redirect:this.redirect?a:void 0,url:this.redirect?void 0:a||void 0,params:this.connectParams(r),session:this.getSession(),static:this.getStatic(),flash:this.
flash??void 0,sticky:this.el.hasAttribute(pn)}}),this.portalElementIds=new Set}setHref(t){this.href=t}setRedirect(t){this.redirect=!0,this.href=t}isMain(){return this.el.hasAttribute(yn)}connectParams(t){
let i=this.liveSocket.params(this.el),n=d.all(document,`[${this.binding(Vo)}]`).map(s=>"src"in s&&s.src||"href"in s&&s.href).filter(s=>typeof s=="string");return n.length>0&&(i._track_static=n),i._mounts=
this.joinCount,i._mount_attempts=this.joinAttempts,i._live_referer=t??void 0,this.joinAttempts++,i}isConnected(){return this.channel.canPush()}getSession(){return this.el.getAttribute(be)}getStatic(){
let t=this.el.getAttribute(qe);return t===""?null:t}destroy(t=function(){}){x.dropFocus(this),this.destroyAllChildren(),this.destroyPortalElements(),this.destroyed=!0,this.activeUploaders.forEach(n=>n.
cancel()),this.activeUploaders.clear(),d.deletePrivate(this.el,"view"),delete this.root.children[this.id],this.parent&&delete this.root.children[this.parent.id][this.id],this.loaderTimer!=null&&clearTimeout(
this.loaderTimer);let i=()=>{t();for(let n in this.viewHooks)this.destroyHook(this.viewHooks[n])};d.markPhxChildDestroyed(this.el),this.log("destroyed",()=>["the child has been removed from the parent"],
{code:"view.child-destroyed"}),this.channel.leave().receive("ok",i).receive("error",i).receive("timeout",i)}setContainerClasses(...t){this.el.classList.remove(vs,$e,st,bs,_t),this.el.classList.add(...t)}showLoader(t){
if(this.loaderTimer!=null&&clearTimeout(this.loaderTimer),t)this.loaderTimer=setTimeout(()=>this.showLoader(),t);else{for(let i in this.viewHooks)this.viewHooks[i].__disconnected();this.setContainerClasses(
$e)}}execAll(t){d.all(this.el,`[${t}]`,i=>this.liveSocket.execJS(i,i.getAttribute(t)))}hideLoader(){this.loaderTimer!=null&&clearTimeout(this.loaderTimer),this.disconnectedTimer!=null&&clearTimeout(this.
disconnectedTimer),this.disconnectedTimer=null,this.setContainerClasses(vs),this.execAll(this.binding("connected"))}triggerReconnected(){for(let t in this.viewHooks)this.viewHooks[t].__reconnected()}log(t,i,n){
this.liveSocket.log(this,t,i,n)}logError(t,i,n,s={attribution:"unknown"}){ve(t,i,n,{viewId:this.id??this.el.id,...s})}transition(t,i,n=function(){}){this.liveSocket.transition(t,i,n)}withinTargets(t,i,n=document){
if(t instanceof HTMLElement||t instanceof SVGElement)return this.liveSocket.owner(t,s=>i(s,t));if(Ie(t))d.findComponent(this.id,t,n)?i(this,typeof t=="number"?t:parseInt(t)):this.logError("event.missi\
ng-component-target",`no component found matching phx-target of ${t}`,{target:t});else{let s=Array.from(n.querySelectorAll(t));s.length===0&&this.logError("event.missing-selector-target",`nothing foun\
d matching the phx-target selector "${t}"`,{target:t},{attribution:"app"}),s.forEach(r=>this.liveSocket.owner(r,o=>i(o,r)))}}applyDiff(t,i,n){let s=wi(i);this.log(t,()=>["received diff",s],{code:`view\
.diff-${t}`,metadata:()=>({diff:s})});let{diff:r,reply:o,events:a,title:l}=$s.extract(i),c=a.reduce((u,p)=>(p.length===3&&p[2]==!0?u.pre.push(p.slice(0,-1)):u.post.push(p),u),{pre:[],post:[]});this.liveSocket.
dispatchEvents(c.pre);let h=()=>{n({diff:r,reply:o,events:c.post}),(typeof l=="string"||t=="mount"&&this.isMain())&&window.requestAnimationFrame(()=>d.putTitle(l))};"onDocumentPatch"in this.liveSocket.
domCallbacks?this.liveSocket.triggerDOM("onDocumentPatch",[h]):h()}onJoin(t){let{rendered:i,container:n,liveview_version:s,pid:r}=t;if(n){let[o,a]=n;this.el=d.replaceRootContainer(this.el,o,a),d.putPrivate(
this.el,"view",this)}this.childJoins=0,this.joinPending=!0,this.flash=null,this.root===this&&(this.formsForRecovery=this.getFormsForRecovery()),this.isMain()&&(window.history.state===null?Y.pushState(
"replace",{type:"patch",id:this.id,position:this.liveSocket.currentHistoryPosition}):Y.updateCurrentState(o=>({...o,id:this.id}))),s!==this.liveSocket.version()&&console.warn(`LiveView asset version m\
ismatch. JavaScript version ${this.liveSocket.version()} vs. server ${s}. To avoid issues, please ensure that your assets use the same version as the server.`),r&&this.el.setAttribute(Yo,r),Y.dropLocal(
this.liveSocket.localStorage,window.location.pathname,Bs),this.applyDiff("mount",i,({diff:o,events:a})=>{this.rendered=new $s(this.id,o,()=>this.liveSocket.RenderingBuffer);let[l,c]=this.renderContainer(
null,"join");this.dropPendingRefs(),this.joinCount++,this.joinAttempts=0,this.maybeRecoverForms(l,()=>{this.onJoinComplete(t,l,c,a)})})}dropPendingRefs(){d.all(document,`[${ie}="${CSS.escape(this.refSrc())}\
"]`,t=>{t.removeAttribute(xe),t.removeAttribute(ie),t.removeAttribute(M),d.deletePrivate(t,M)})}onJoinComplete({live_patch:t},i,n,s){if(this.joinCount>1||this.parent&&!this.parent.isJoinPending())return this.
applyJoinPatch(t,i,n,s);d.findPhxChildrenInFragment(i,this.id).filter(o=>{let a=o.id&&this.el.querySelector(`[id="${CSS.escape(o.id)}"]`),l=a&&a.getAttribute(qe);return l&&o.setAttribute(qe,l),a&&a.setAttribute(
Ce,this.root.id),this.joinChild(o)}).length===0?this.parent?(this.root.pendingJoinOps.push([this,()=>this.applyJoinPatch(t,i,n,s)]),this.parent.ackJoin(this)):(this.onAllChildJoinsComplete(),this.applyJoinPatch(
t,i,n,s)):this.root.pendingJoinOps.push([this,()=>this.applyJoinPatch(t,i,n,s)])}attachTrueDocEl(){let t=d.byId(this.id);if(!t)throw new Error("unable to find root element for view");this.el=t,d.putPrivate(
this.el,"view",this),this.el.setAttribute(Ce,this.root.id)}execNewMounted(t=document){let i=this.binding(un),n=this.binding(fn);this.all(t,`[${i}], [${n}]`,s=>{d.maintainPrivateHooks(s,s,i,n),this.maybeAddNewHook(
s)}),this.all(t,`[${this.binding(je)}], [data-phx-${je}]`,s=>{this.maybeAddNewHook(s)}),this.all(t,`[${this.binding(ks)}]`,s=>{this.maybeMounted(s)})}all(t,i,n){d.all(t,i,s=>{this.ownsElement(s)&&n(s)})}applyJoinPatch(t,i,n,s){
this.joinCount>1&&this.pendingJoinOps.length&&(this.pendingJoinOps.forEach(o=>typeof o=="function"&&o()),this.pendingJoinOps=[]),this.attachTrueDocEl();let r=new lt(this,this.el,i,n,null);if(r.markPrunableContentForRemoval(),
this.performPatch(r,!1,!0),this.joinNewChildren(),this.execNewMounted(),this.joinPending=!1,this.liveSocket.dispatchEvents(s),this.applyPendingUpdates(),t){let{kind:o,to:a}=t;this.liveSocket.historyPatch(
a,o)}this.hideLoader(),this.joinCount>1&&this.triggerReconnected(),this.stopCallback()}triggerBeforeUpdateHook(t,i){this.liveSocket.triggerDOM("onBeforeElUpdated",[t,i]);let n=this.getHook(t),s=n&&d.isIgnored(
t,this.binding(ki));if(n&&!t.isEqualNode(i)&&!(s&&ua(t.dataset,i.dataset)))return n.__beforeUpdate(i),n}maybeMounted(t){let i=t.getAttribute(this.binding(ks)),n=i&&d.private(t,"mounted");i&&!n&&(this.
liveSocket.execJS(t,i),d.putPrivate(t,"mounted",!0))}maybeAddNewHook(t){let i=this.addHook(t);i&&i.__mounted()}performPatch(t,i,n=!1){let s=[],r=!1,o=new Set,a=new Set;this.liveSocket.triggerDOM("onPa\
tchStart",[t.targetContainer]),t.afterAdded(h=>{this.liveSocket.triggerDOM("onNodeAdded",[h]);let u=this.binding(un),p=this.binding(fn);d.maintainPrivateHooks(h,h,u,p),this.maybeAddNewHook(h),h.getAttribute&&
this.maybeMounted(h)}),t.afterPhxChildAdded(h=>{d.isPhxSticky(h)?this.liveSocket.joinRootViews():r=!0});let l=this.binding(je),c=`data-phx-${je}`;return t.beforeUpdated((h,u)=>{let p=this.triggerBeforeUpdateHook(
h,u);p?h.hasAttribute(l)&&h.getAttribute(l)!==u.getAttribute(l)?(this.destroyHook(p),u.getAttribute(l)&&a.add(u.id)):o.add(h.id):u.id&&u.getAttribute&&!this.getHook(h)&&(u.getAttribute(l)||u.getAttribute(
c))&&a.add(u.id),x.onBeforeElUpdated(h,u)}),t.afterUpdated(h=>{if(o.has(h.id)){let u=this.getHook(h);u&&u.__updated()}else a.has(h.id)&&this.maybeAddNewHook(h)}),t.afterDiscarded(h=>{h.nodeType===Node.
ELEMENT_NODE&&s.push(h)}),t.afterTransitionsDiscarded(h=>this.afterElementsRemoved(h,i)),t.perform(n),this.afterElementsRemoved(s,i),this.liveSocket.triggerDOM("onPatchEnd",[t.targetContainer]),r}afterElementsRemoved(t,i){
let n=[];t.forEach(s=>{let r=d.all(s,`[${ct}="${CSS.escape(this.id)}"][${ce}]`),o=d.all(s,`[${this.binding(je)}], [data-phx-hook]`);r.concat(s).forEach(a=>{let l=this.componentID(a);Ie(l)&&n.indexOf(l)===
-1&&a.getAttribute(ct)===this.id&&n.push(l)}),o.concat(s).forEach(a=>{let l=this.getHook(a);l&&this.destroyHook(l)})}),i&&this.maybePushComponentsDestroyed(n)}joinNewChildren(){d.findPhxChildren(document,
this.id).forEach(t=>this.joinChild(t))}maybeRecoverForms(t,i){let n=this.binding("change"),s=this.root.formsForRecovery;if(Object.keys(s).length===0)return i();let r=document.createElement("template");
if(r.innerHTML=t,!r.content.firstElementChild)return i();d.all(r.content,`[${En}]`).forEach(c=>{c instanceof HTMLTemplateElement&&r.content.firstElementChild?.appendChild(c.content.firstElementChild)});
let o=r.content.firstElementChild;o.id=this.id,o.setAttribute(Ce,this.root.id),o.setAttribute(be,this.getSession()),o.setAttribute(qe,this.getStatic()??""),this.parent&&o.setAttribute(He,this.parent.id),
d.putPrivate(o,"view",this);let a=d.all(r.content,"form").filter(c=>c.getAttribute("id")&&s[c.getAttribute("id")]).filter(c=>!this.pendingForms.has(c.getAttribute("id"))).filter(c=>s[c.getAttribute("i\
d")].getAttribute(n)===c.getAttribute(n)).map(c=>[s[c.getAttribute("id")],c]);if(a.length===0)return i();let l=0;a.forEach(([c,h])=>{this.pendingForms.add(h.getAttribute("id")),this.pushFormRecovery(c,
h,r.content.firstElementChild,()=>{this.pendingForms.delete(h.getAttribute("id")),l++,l===a.length&&i()})})}getChildById(t){return this.root.children[this.id][t]}getDescendentByEl(t){return t.id===this.
id?this:this.children&&this.children[t.getAttribute(He)]?.[t.id]}destroyDescendent(t){for(let i in this.root.children)for(let n in this.root.children[i])if(n===t)return this.root.children[i][n].destroy()}joinChild(t){
if(!this.getChildById(t.id)){let n=new tr(t,this.liveSocket,this);return this.root.children[this.id][n.id]=n,n.join(),this.childJoins++,!0}}isJoinPending(){return this.joinPending}ackJoin(t){this.childJoins--,
this.childJoins===0&&(this.parent?this.parent.ackJoin(this):this.onAllChildJoinsComplete())}onAllChildJoinsComplete(){this.pendingForms.clear(),this.formsForRecovery={},this.joinCallback(()=>{this.pendingJoinOps.
forEach(([t,i])=>{t.isDestroyed()||i()}),this.pendingJoinOps=[]})}update(t,i,n=!1){if(this.isJoinPending()||this.liveSocket.hasPendingLink()&&this.root.isMain())return n||this.pendingDiffs.push({diff:t,
events:i,joinCount:this.joinCount}),!1;this.rendered.mergeDiff(t);let s=!1;return this.rendered.isComponentOnlyDiff(t)?this.liveSocket.time("component patch complete",()=>{d.findExistingParentCIDs(this.
id,this.rendered.componentCIDs(t)).forEach(o=>{this.componentPatch(this.rendered.getComponent(t,o),o)&&(s=!0)})}):Ls(t)||this.liveSocket.time("full patch complete",()=>{let[r,o]=this.renderContainer(t,
"update"),a=new lt(this,this.el,r,o,null);s=this.performPatch(a,!0)}),this.liveSocket.dispatchEvents(i),s&&this.joinNewChildren(),!0}renderContainer(t,i){return this.liveSocket.time(`toString diff (${i}\
)`,()=>{let n=this.el.tagName,s=t?this.rendered.componentCIDs(t):null,{buffer:r,streams:o}=this.rendered.toString(s);return[`<${n}>${r}</${n}>`,o]})}componentPatch(t,i){if(Ls(t))return!1;let{buffer:n,
streams:s}=this.rendered.componentToString(i),r=new lt(this,this.el,n,s,i);return this.performPatch(r,!0)}getHook(t){return this.viewHooks[Be.elementID(t)]}addHook(t){let i=Be.elementID(t);if(!(t.getAttribute&&
!this.ownsElement(t)))if(i&&!this.viewHooks[i]){if(Be.deadHook(t))return;let n=d.getCustomElHook(t)||this.logError("hook.custom-element-missing-hook",`no hook found for custom element: ${t.id}`,{el:t},
{attribution:"app"});return this.viewHooks[i]=n,n.__attachView(this),n}else{if(i||!t.getAttribute)return;{let n=t.getAttribute(`data-phx-${je}`)||t.getAttribute(this.binding(je));if(!n)return;let s=this.
liveSocket.getHookDefinition(n);if(s){if(!t.id){this.logError("hook.missing-id",`no DOM ID for hook "${n}". Hooks require a unique ID on each element.`,{el:t,hookName:n},{attribution:"app"});return}let r;
try{if(typeof s=="function"&&s.prototype instanceof Be)r=new s(this,t);else if(typeof s=="object"&&s!==null)r=new Be(this,t,s);else{this.logError("hook.invalid-definition",`Invalid hook definition for\
 "${n}". Expected a class extending ViewHook or an object definition.`,{el:t,hookName:n},{attribution:"app"});return}}catch(o){let a=o instanceof Error?o.message:String(o);this.logError("hook.creation\
-failed",`Failed to create hook "${n}": ${a}`,{el:t,hookName:n,error:o},{attribution:"app"});return}return this.viewHooks[Be.elementID(r.el)]=r,r}else n!==null&&this.logError("hook.unknown",`unknown h\
ook found for "${n}"`,{el:t,hookName:n},{attribution:"app"})}}}destroyHook(t){let i=Be.elementID(t.el);t.__destroyed(),t.__cleanup__(),delete this.viewHooks[i]}applyPendingUpdates(){this.pendingDiffs=
this.pendingDiffs.filter(({diff:t,events:i,joinCount:n})=>n!==this.joinCount?(this.log("update",()=>["discarded diff from previous join",t],{code:"view.stale-diff-discarded",metadata:()=>({joinCount:n,
currentJoinCount:this.joinCount})}),!1):!this.update(t,i,!0)),this.eachChild(t=>t.applyPendingUpdates())}eachChild(t){let i=this.root.children[this.id]||{};for(let n in i)t(this.getChildById(n))}onChannel(t,i){
this.liveSocket.onChannel(this.channel,t,n=>{this.isJoinPending()&&!["redirect","live_redirect"].includes(t)?this.joinCount>1?this.pendingJoinOps.push(()=>i(n)):this.root.pendingJoinOps.push([this,()=>i(
n)]):this.liveSocket.requestDOMUpdate(()=>i(n))})}bindChannel(){this.liveSocket.onChannel(this.channel,"diff",t=>{this.liveSocket.requestDOMUpdate(()=>{this.applyDiff("update",t,({diff:i,events:n})=>this.
update(i,n))})}),this.onChannel("redirect",({to:t,flash:i})=>this.onRedirect({to:t,flash:i})),this.onChannel("live_patch",t=>this.onLivePatch(t)),this.onChannel("live_redirect",t=>this.onLiveRedirect(
t)),this.channel.onError(t=>this.onError(t)),this.channel.onClose(t=>this.onClose(t))}destroyAllChildren(){this.eachChild(t=>t.destroy())}onLiveRedirect(t){let{to:i,kind:n,flash:s}=t,r=Ft(i),o=new CustomEvent(
"phx:server-navigate",{detail:{to:i,kind:n,flash:s}});this.liveSocket.historyRedirect(o,r,n,s)}onLivePatch(t){let{to:i,kind:n}=t;this.href=Ft(i),this.liveSocket.historyPatch(i,n)}onRedirect({to:t,flash:i,
reloadToken:n}){this.liveSocket.redirect(t,i??null,n??null)}isDestroyed(){return this.destroyed}joinDead(){this.isDead=!0}join(t){this.showLoader(this.liveSocket.loaderTimeout),this.bindChannel(),this.
isMain()&&(this.stopCallback=this.liveSocket.withPageLoading({to:this.href,kind:"initial"})),this.joinCallback=i=>{i=i||function(){},t?t(this.joinCount,i):i()},this.wrapPush(()=>this.channel.join(),{ok:i=>this.
liveSocket.requestDOMUpdate(()=>this.onJoin(i)),error:i=>this.onJoinError(i),timeout:()=>this.onJoinError({reason:"timeout"})})}onJoinError(t){if(t.events&&this.liveSocket.dispatchEvents(t.events),t.reason===
"reload"){this.log("error",()=>[`failed mount with ${t.status}. Falling back to page reload`,t],{code:"view.mount-reload",level:"error",metadata:()=>({status:t.status}),context:{attribution:"app"}}),this.
onRedirect({to:this.liveSocket.main.href,reloadToken:t.token});return}else if(t.reason==="unauthorized"||t.reason==="stale"){this.log("error",()=>["unauthorized live_redirect. Falling back to page req\
uest",t],{code:"view.unauthorized-live-redirect",level:"error",metadata:()=>({reason:t.reason}),context:{attribution:"app"}}),this.onRedirect({to:this.liveSocket.main.href,flash:this.flash});return}if((t.
redirect||t.live_redirect)&&(this.joinPending=!1,this.channel.leave()),t.redirect)return this.onRedirect(t.redirect);if(t.live_redirect)return this.onLiveRedirect(t.live_redirect);let i=t.reason==="ti\
meout",n=i||t.source==="transport"?"network":"app";if(this.log("error",()=>[i?"join timed out":"unable to join",t],{code:i?"view.join-timeout":"view.join-failed",level:"error",metadata:()=>i?{error:t}:
{response:t},context:{attribution:n}}),this.isMain())this.displayError([$e,st,_t],{unstructuredError:t,errorKind:"server"}),this.liveSocket.isConnected()&&this.liveSocket.reloadWithJitter(this);else{if(this.
joinAttempts>=rn){this.root.displayError([$e,st,_t],{unstructuredError:t,errorKind:"server"}),this.log("error",()=>[`giving up trying to mount after ${rn} tries`,t],{code:"view.mount-attempts-exhauste\
d",level:"error",metadata:()=>({attempts:rn,response:t})}),this.destroy();return}let s=d.byId(this.el.id);s?(d.mergeAttrs(s,this.el),this.displayError([$e,st,_t],{unstructuredError:t,errorKind:"server"}),
this.el=s):this.destroy()}}onClose(t){if(!this.isDestroyed()){if(this.isMain()&&this.liveSocket.hasPendingLink()&&t!=="leave")return this.liveSocket.reloadWithJitter(this);this.destroyAllChildren(),this.
liveSocket.dropActiveElement(this),this.liveSocket.isUnloaded()&&this.showLoader(ta)}}onError(t){this.onClose(t),this.liveSocket.isConnected()&&this.log("error",()=>["view crashed",t],{code:"view.cras\
hed",level:"error",metadata:()=>({reason:t}),context:{attribution:"app"}}),this.liveSocket.isUnloaded()||(this.liveSocket.isConnected()?this.displayError([$e,st,_t],{unstructuredError:t,errorKind:"ser\
ver"}):this.displayError([$e,st,bs],{unstructuredError:t,errorKind:"client"}))}displayError(t,i={}){this.isMain()&&d.dispatchEvent(window,"phx:page-loading-start",{detail:{to:this.href,kind:"error",...i}}),
this.showLoader(),this.setContainerClasses(...t),this.delayedDisconnected()}delayedDisconnected(){this.disconnectedTimer==null&&(this.disconnectedTimer=setTimeout(()=>{this.disconnectedTimer=null,this.
execAll(this.binding("disconnected"))},this.liveSocket.disconnectedTimeout))}wrapPush(t,i){let n=this.liveSocket.getLatencySim(),s=n?r=>setTimeout(()=>!this.isDestroyed()&&r(),n):r=>!this.isDestroyed()&&
r();s(()=>{t().receive("ok",r=>s(()=>i.ok&&i.ok(r))).receive("error",r=>s(()=>i.error&&i.error(r))).receive("timeout",()=>s(()=>i.timeout&&i.timeout()))})}pushWithReply(t,i,n){if(!this.isConnected())return Promise.
resolve({type:"error",error:"no connection",context:{attribution:"network"}});let[s,[r],o]=t?t({payload:n}):[null,[],{}],a=this.joinCount,l=function(){};return o.page_loading&&(l=this.liveSocket.withPageLoading(
{kind:"element",target:r})),typeof n.cid!="number"&&delete n.cid,new Promise(c=>{this.wrapPush(()=>this.channel.push(i,n,sa),{ok:h=>{s!==null&&(this.lastAckRef=s);let u=p=>{h.redirect&&this.onRedirect(
h.redirect),h.live_patch&&this.onLivePatch(h.live_patch),h.live_redirect&&this.onLiveRedirect(h.live_redirect),l(),c({type:"ok",resp:h,reply:p,ref:s})};h.diff?this.liveSocket.requestDOMUpdate(()=>{this.
applyDiff("update",h.diff,({diff:p,reply:m,events:f})=>{s!==null&&this.undoRefs(s,n.event),this.update(p,f),u(m)})}):(s!==null&&this.undoRefs(s,n.event),u(null))},error:h=>{l(),c({type:"error",error:`\
failed with reason: ${JSON.stringify(h)}`,context:{attribution:"app"}})},timeout:()=>{l(),c({type:"error",error:"push timeout",context:{attribution:"network"}}),this.joinCount===a&&this.liveSocket.reloadWithJitter(
this,()=>{this.log("timeout",()=>["received timeout while communicating with server. Falling back to hard refresh for recovery"],{code:"view.push-timeout-recovery",level:"error",context:{attribution:"\
network"}})})}})})}undoRefs(t,i,n){if(!this.isConnected())return;let s=`[${ie}="${CSS.escape(this.refSrc())}"]`;n?(n=new Set(n),d.all(document,s,r=>{n&&!n.has(r)||(d.all(r,s,o=>this.undoElRef(o,t,i)),
this.undoElRef(r,t,i))})):d.all(document,s,r=>this.undoElRef(r,t,i))}undoElRef(t,i,n){new vn(t).maybeUndo(i,n,r=>{let o=new lt(this,t,r,new Set,null,{undoRef:i}),a=this.performPatch(o,!0);d.all(t,`[${ie}\
="${CSS.escape(this.refSrc())}"]`,l=>this.undoElRef(l,i,n)),a&&this.joinNewChildren()})}refSrc(){return this.el.id}putRef(t,i,n,s={}){let r=this.ref++,o=this.binding(ws);if(s.loading){let a=d.all(document,
s.loading).map(l=>({el:l,lock:!0,loading:!0}));t=t.concat(a)}for(let{el:a,lock:l,loading:c}of t){if(!l&&!c)throw new Error("putRef requires lock or loading");if(a.setAttribute(ie,this.refSrc()),c&&a.setAttribute(
xe,r.toString()),l&&a.setAttribute(M,r.toString()),!c||s.submitter&&!(a===s.submitter||a===s.form))continue;let h=new Promise(f=>{a.addEventListener(`phx:undo-lock:${r}`,()=>f(m),{once:!0})}),u=new Promise(
f=>{a.addEventListener(`phx:undo-loading:${r}`,()=>f(m),{once:!0})});a.classList.add(`phx-${n}-loading`);let p=a.getAttribute(o);p!==null&&(a.getAttribute(Ei)||a.setAttribute(Ei,a.textContent||""),p!==
""&&(a.textContent=p),a.setAttribute(ot,a.getAttribute(ot)||("disabled"in a?String(a.disabled):"")),a.setAttribute("disabled",""));let m={event:i,eventType:n,ref:r,isLoading:c,isLocked:l,lockElements:t.
filter(({lock:f})=>f).map(({el:f})=>f),loadingElements:t.filter(({loading:f})=>f).map(({el:f})=>f),unlock:f=>{f=Array.isArray(f)?f:[f],this.undoRefs(r,i,f)},lockComplete:h,loadingComplete:u,lock:f=>new Promise(
b=>{if(this.isAcked(r))return b(m);f.setAttribute(M,r),f.setAttribute(ie,this.refSrc()),f.addEventListener(`phx:undo-lock:${r}`,()=>b(m),{once:!0})})};s.payload&&(m.payload=s.payload),s.target&&(m.target=
s.target),s.originalEvent&&(m.originalEvent=s.originalEvent),a.dispatchEvent(new CustomEvent("phx:push",{detail:m,bubbles:!0,cancelable:!1})),i&&a.dispatchEvent(new CustomEvent(`phx:push:${i}`,{detail:m,
bubbles:!0,cancelable:!1}))}return[r,t.map(({el:a})=>a),s]}isAcked(t){return this.lastAckRef!==null&&this.lastAckRef>=t}componentID(t){let i=t.getAttribute&&t.getAttribute(ce);return i?parseInt(i):null}targetComponentID(t,i,n={}){
if(Ie(i))return i;let s=n.target||t.getAttribute(this.binding("target"));return Ie(s)?typeof s=="number"?s:parseInt(s):i&&(s!==null||n.target)?this.closestComponentID(i):null}closestComponentID(t){return Ie(
t)?t:t?at(t.closest(`[${ce}],[${De}]`),i=>{if(i.hasAttribute(ce))return this.ownsElement(i)&&this.componentID(i);if(i.hasAttribute(De)){let n=d.byId(i.getAttribute(De));return this.closestComponentID(
n)}}):null}pushHookEvent(t,i,n,s){if(!this.isConnected())return this.log("hook",()=>["unable to push hook event. LiveView not connected",{event:n,payload:s}],{code:"hook.push-disconnected",metadata:()=>({
event:n,payload:s}),context:{attribution:"network"}}),Promise.reject(new Error("unable to push hook event. LiveView not connected"));let r=()=>this.putRef([{el:t,loading:!0,lock:!0}],n,"hook",{payload:s,
target:i});return this.pushWithReply(r,"event",{type:"hook",event:n,value:s,cid:this.closestComponentID(i)}).then(o=>{if(o.type==="error")throw new Error("Failed to push hook event: "+o.error);return{
reply:o.reply,ref:o.ref}})}extractMeta(t,i,n){let s=this.binding("value-");for(let r=0;r<Reflect.get(Object.getPrototypeOf(t),"attributes",t).length;r++){i||(i={});let o=Reflect.get(Object.getPrototypeOf(
t),"attributes",t)[r].name;o.startsWith(s)&&(i[o.replace(s,"")]=t.getAttribute(o))}if(t.value!==void 0&&!(t instanceof HTMLFormElement)&&(i||(i={}),i.value=t.value,t.tagName==="INPUT"&&Xs.indexOf(t.type)>=
0&&!t.checked&&delete i.value),n){i||(i={});for(let r in n)i[r]=n[r]}return i}serializeForm(t,i={},n=[]){let{submitter:s}=i,r;if(s&&s.name){let p=document.createElement("input");p.type="hidden";let m=s.
getAttribute("form");m&&p.setAttribute("form",m),p.name=s.name,p.value=s.value,s.parentElement.insertBefore(p,s),r=p}let o=new FormData(t),a=[];o.forEach((p,m,f)=>{p instanceof File&&a.push(m)}),a.forEach(
p=>o.delete(p));let l=new URLSearchParams,{inputsUnused:c,onlyHiddenInputs:h}=Array.from(Reflect.get(Object.getPrototypeOf(t),"elements",t)).reduce((p,m)=>{if(!d.isFormAssociated(m))return p;let{inputsUnused:f,
onlyHiddenInputs:b}=p,v=m.name;if(!v)return p;f[v]===void 0&&(f[v]=!0),b[v]===void 0&&(b[v]=!0);let y=m.hasAttribute(this.binding(Es)),A=d.private(m,yi)||d.private(m,Nt)||y,F=m.type==="hidden";return f[v]=
f[v]&&!A,b[v]=b[v]&&F,p},{inputsUnused:{},onlyHiddenInputs:{}}),u=t.hasAttribute(this.binding(Es));for(let[p,m]of o.entries())if(n.length===0||n.indexOf(p)>=0){let f=c[p],b=h[p];!u&&f&&!(s&&s.name==p)&&
!b&&l.append(Xa(p,"_unused_"),""),typeof m=="string"&&l.append(p,m)}return s&&r&&s.parentElement.removeChild(r),l.toString()}pushEvent(t,i,n,s,r,o={},a){this.pushWithReply(l=>this.putRef([{el:i,loading:!0,
lock:!0}],s,t,{...o,payload:l?.payload}),"event",{type:t,event:s,value:this.extractMeta(i,r,o.value),cid:this.targetComponentID(i,n,o)}).then(l=>{l.type==="ok"?a&&a(l.reply):this.logError("event.push-\
failed","Failed to push event",{error:l.error,type:t,phxEvent:s,el:i},l.context)})}pushFileProgress(t,i,n,s=function(){}){this.liveSocket.withinOwners(t.form,(r,o)=>{r.pushWithReply(null,"progress",{event:t.
getAttribute(r.binding(Zo)),ref:t.getAttribute(Re),entry_ref:i,progress:n,cid:r.targetComponentID(t.form,o)}).then(a=>{a.type==="ok"?s():r.logError("upload.progress-push-failed","Failed to push file p\
rogress",{error:a.error,fileEl:t,entryRef:i,progress:n},a.context)})})}pushInput(t,i,n,s,r,o){if(!t.form)throw new Error("form events require the input to be inside a form");let a,l=Ie(n)?n:this.targetComponentID(
t.form,i,r),c=f=>this.putRef([{el:t,loading:!0,lock:!0},{el:t.form,loading:!0,lock:!0}],s,"change",{...r,payload:f?.payload}),h,u=this.extractMeta(t.form,{},r.value),p={};t instanceof HTMLButtonElement&&
(p.submitter=t),t.getAttribute(this.binding("change"))?h=this.serializeForm(t.form,p,[t.name]):h=this.serializeForm(t.form,p),d.isUploadInput(t)&&t.files&&t.files.length>0&&U.trackFiles(t,Array.from(t.
files)),a=U.serializeUploads(t);let m={type:"form",event:s,value:h,meta:{_target:r._target||"undefined",...u},uploads:a,cid:l};this.pushWithReply(c,"event",m).then(f=>{f.type==="ok"?d.isUploadInput(t)&&
d.isAutoUpload(t)?vn.onUnlock(t,()=>{if(U.filesAwaitingPreflight(t).length>0){let[b,v]=c();this.undoRefs(b,s,[t.form]),this.uploadFiles(t.form,s,i,y=>{o&&o(f.resp),this.triggerAwaitingSubmit(t.form),this.
undoRefs(b,s)},()=>this.undoRefs(b,s))}}):o&&o(f.resp):this.logError("event.input-push-failed","Failed to push input event",{error:f.error,inputEl:t,phxEvent:s},f.context)})}triggerAwaitingSubmit(t){let i=this.
getScheduledSubmit(t);if(i){let[n,s,r,o]=i;this.cancelSubmit(t),o()}}getScheduledSubmit(t){return this.formSubmits.find(([i,n,s,r])=>i.isSameNode(t))}scheduleSubmit(t,i,n,s,r){if(this.getScheduledSubmit(
t))return!0;this.formSubmits.push([t,i,n,s,r])}logBlockedSubmit(t,i,n,s,r=!1){let o=s.map(l=>l.name),a=r?`scheduled ${i}`:i;this.log("upload",()=>[`${a} not sent (${n}): ${o.join(", ")}`,{reason:n,uploads:o}],
{code:"upload.submit-blocked",metadata:()=>({event:i,reason:n,uploads:o,scheduled:r,formEl:t})})}cancelSubmit(t,i){this.formSubmits=this.formSubmits.filter(([n,s,r,o,a])=>n.isSameNode(t)?(i&&this.logBlockedSubmit(
t,a,i.reason,i.inputs,!0),this.undoRefs(s,a),!1):!0)}disableForm(t,i,n={}){let s=f=>!(We(f,`${this.binding(ki)}=ignore`,f.form)||We(f,"data-phx-update=ignore",f.form)),r=f=>f.hasAttribute(this.binding(
ws)),o=f=>f.tagName=="BUTTON",a=f=>["INPUT","TEXTAREA"].includes(f.tagName),l=Array.from(Reflect.get(Object.getPrototypeOf(t),"elements",t)),c=l.filter(r),h=l.filter(o).filter(s),u=l.filter(a).filter(
s);h.forEach(f=>{f.setAttribute(ot,f.disabled.toString()),f.disabled=!0}),u.forEach(f=>{f.setAttribute(mn,f.readOnly.toString()),f.readOnly=!0,f instanceof HTMLInputElement&&f.files&&(f.setAttribute(ot,
f.disabled.toString()),f.disabled=!0)});let p=c.concat(h).concat(u).map(f=>({el:f,loading:!0,lock:!0})),m=[{el:t,loading:!0,lock:!1},...p].reverse();return this.putRef(m,i,"submit",n)}pushFormSubmit(t,i,n,s,r,o){
let a=h=>this.disableForm(t,n,{...r,form:t,payload:h?.payload,submitter:s});d.putPrivate(t,"submitter",s);let l=this.targetComponentID(t,i),c=U.inputsWithUploadErrors(t);if(c.length>0)return this.logBlockedSubmit(
t,n,"entry-errors",c),this.cancelSubmit(t);if(U.hasUploadsInProgress(t)){let[h,u]=a(),p=()=>this.pushFormSubmit(t,i,n,s,r,o);return this.scheduleSubmit(t,h,r,p,n)}else if(U.inputsAwaitingPreflight(t).
length>0){let[h,u]=a(),p=()=>[h,u,r],m=(f,b)=>{this.logBlockedSubmit(t,n,f,b),this.undoRefs(h,n)};this.uploadFiles(t,n,i,f=>{let b=U.inputsAwaitingPreflight(t);if(b.length>0)return m("awaiting-preflig\
ht",b);let v=this.extractMeta(t,{},r.value),y=this.serializeForm(t,{submitter:s});this.pushWithReply(p,"event",{type:"form",event:n,value:y,meta:v,cid:l}).then(A=>{A.type==="ok"?o(A.resp):this.logError(
"event.submit-push-failed","Failed to push form submit",{error:A.error,phxEvent:n,formEl:t},A.context)})},m)}else if(!(t.hasAttribute(ie)&&t.classList.contains("phx-submit-loading"))){let h=this.extractMeta(
t,{},r.value),u=this.serializeForm(t,{submitter:s});this.pushWithReply(a,"event",{type:"form",event:n,value:u,meta:h,cid:l}).then(p=>{p.type==="ok"?o(p.resp):this.logError("event.submit-push-failed","\
Failed to push form submit",{error:p.error,phxEvent:n,formEl:t},p.context)})}}uploadFiles(t,i,n,s,r){let o=this.joinCount,a=U.activeFileInputs(t),l=a.length,c=[],h=(p,m)=>{let f=c.find(b=>b.reason===p);
f?f.inputs.push(m):c.push({reason:p,inputs:[m]})},u=()=>{l--,!(l>0)&&(c.length>0?(this.cancelSubmit(t,c[0]),r(c[0].reason,c[0].inputs)):s())};a.forEach(p=>{let m=new U(p,this,()=>{this.activeUploaders.
delete(m),m.entries().some(v=>v.isErrored())&&h("upload-failed",p),u()});this.activeUploaders.add(m);let f=m.entries().map(v=>v.toPreflightPayload());if(f.length===0){this.activeUploaders.delete(m),u();
return}let b={ref:p.getAttribute(Re),entries:f,cid:this.targetComponentID(p.form,n)};this.log("upload",()=>["sending preflight request",b],{code:"upload.preflight-request",metadata:()=>({payload:b})}),
this.pushWithReply(null,"allow_upload",b).then(v=>{if(v.type==="ok")if(this.log("upload",()=>["got preflight response",v.resp],{code:"upload.preflight-response",metadata:()=>({response:v.resp})}),m.entries().
forEach(y=>{v.resp.entries&&!v.resp.entries[y.ref]&&this.handleFailedEntryPreflight(y.ref,"failed preflight",m)}),v.resp.error||Object.keys(v.resp.entries).length===0)(v.resp.error||[]).map(([A,F])=>{
this.handleFailedEntryPreflight(A,F,m)}),this.activeUploaders.delete(m),h("preflight-rejected",p),u();else{let y=A=>{this.channel.onError(()=>{this.joinCount===o&&A()})};m.initAdapterUpload(v.resp,y,this.
liveSocket)}else m.cancel(),this.activeUploaders.delete(m),this.logError("upload.push-failed","Failed to push upload",{error:v.error,phxEvent:i,formEl:t},v.context),h("preflight-failed",p),u()})})}handleFailedEntryPreflight(t,i,n){
if(n.isAutoUpload()){let s=n.entries().find(r=>r.ref===t.toString());s&&s.cancel()}else n.entries().map(s=>s.cancel());this.log("upload",()=>[`error for entry ${t}`,i],{code:"upload.preflight-rejected",
metadata:()=>({uploadRef:t,reason:i})})}dispatchUploads(t,i,n){let s=this.targetCtxElement(t)||this.el,r=d.findUploadInputs(s).filter(o=>o.name===i);r.length===0?this.logError("upload.input-not-found",
`no live file inputs found matching the name "${i}"`,{name:i},{attribution:"app"}):r.length>1?this.logError("upload.duplicate-input",`duplicate live file inputs found matching the name "${i}"`,{name:i,
inputs:r},{attribution:"app"}):d.dispatchEvent(r[0],Ws,{detail:{files:n}})}targetCtxElement(t){return Ie(t)?d.findComponent(this.id,t):t||null}pushFormRecovery(t,i,n,s){let r=this.binding("change"),o=i.
getAttribute(this.binding("target"))||i,a=i.getAttribute(this.binding(ys))||i.getAttribute(this.binding("change")),l=Array.from(Reflect.get(Object.getPrototypeOf(t),"elements",t)).filter(u=>d.isFormAssociated(
u)&&u.name&&!u.hasAttribute(r));if(l.length===0){s();return}l.forEach(u=>u.hasAttribute(Re)&&U.clearFiles(u));let c=l.find(u=>u.type!=="hidden")||l[0],h=0;this.withinTargets(o,(u,p)=>{let m=this.targetComponentID(
i,p);h++;let f=new CustomEvent("phx:form-recovery",{detail:{sourceElement:t}});x.exec(f,"change",a,this,c,["push",{_target:c.name,targetView:u,targetCtx:p,newCid:m,callback:()=>{h--,h===0&&s()}}])},n)}pushLinkPatch(t,i,n,s){
i=Ft(i);let r=this.liveSocket.setPendingLink(i),o=t.isTrusted&&t.type!=="popstate",a=n?()=>this.putRef([{el:n,loading:o,lock:!0}],null,"click"):null,l=()=>this.liveSocket.redirect(window.location.href,
null,null);this.pushWithReply(a,"live_patch",{url:i}).then(c=>{c.type==="ok"?this.liveSocket.requestDOMUpdate(()=>{if(c.resp.link_redirect)this.liveSocket.replaceMain(i,null,s,r);else{if(c.resp.redirect)
return;this.liveSocket.commitPendingLink(r)&&(this.href=i),this.applyPendingUpdates(),s&&s(r)}}):l()})}getFormsForRecovery(){if(this.joinCount===0)return{};let t=this.binding("change");return d.all(document,
`#${CSS.escape(this.id)} form[${t}], [${Je}="${CSS.escape(this.id)}"] form[${t}]`).filter(i=>i instanceof HTMLFormElement).filter(i=>i.getAttribute("id")).filter(i=>Reflect.get(Object.getPrototypeOf(i),
"elements",i).length>0).filter(i=>i.getAttribute(this.binding(ys))!=="ignore").map(i=>{let n=i.cloneNode(!0);bn(n,i,{onBeforeElUpdated:(r,o)=>(d.copyPrivates(r,o),r.getAttribute("form")===i.getAttribute(
"id")&&r.parentNode?(r.parentNode.removeChild(r),!1):!0)});let s=document.querySelectorAll(`[form="${CSS.escape(i.getAttribute("id"))}"]`);return Array.from(s).forEach(r=>{let o=r.cloneNode(!0);bn(o,r),
d.copyPrivates(o,r),o.removeAttribute("form"),n.appendChild(o)}),n}).reduce((i,n)=>(i[n.getAttribute("id")]=n,i),Object.create(null))}findComponentOrClone(t,i=document){return d.findComponent(this.id,
t,i)?!0:d.all(i,`[${M}]`).some(n=>{let s=d.private(n,M),r=i!==document||this.ownsElement(n);return s&&r&&this.findComponentOrClone(t,s)})}maybePushComponentsDestroyed(t){let i=t.filter(s=>d.findComponent(
this.id,s)===null),n=(s,r)=>{this.isDestroyed()||this.logError("component.destroy-push-failed","Failed to push components destroyed",{error:s.error,cids:r},s.context)};if(i.length>0){i.forEach(o=>this.
rendered.resetRender(o));let s=Symbol();i.forEach(o=>this.destroyReports.set(o,s));let r=()=>i.filter(o=>this.destroyReports.get(o)!==s?!1:(this.destroyReports.delete(o),!0));this.pushWithReply(null,"\
cids_will_destroy",{cids:i}).then(o=>{o.type==="ok"?this.liveSocket.requestDOMUpdate(()=>{let a=r().filter(l=>!this.findComponentOrClone(l));a.length>0&&this.pushWithReply(null,"cids_destroyed",{cids:a}).
then(l=>{l.type==="ok"?this.rendered.pruneCIDs(l.resp.cids):n(l,a)})}):(r(),n(o,i))})}}ownsElement(t){let i=d.closestViewEl(t);return t.getAttribute(He)===this.id||i&&i.id===this.id||!i&&this.isDead}submitForm(t,i,n,s,r={}){
d.putPrivate(t,Nt,!0),Array.from(Reflect.get(Object.getPrototypeOf(t),"elements",t)).forEach(a=>d.putPrivate(a,Nt,!0)),this.liveSocket.blurActiveElement(),this.pushFormSubmit(t,i,n,s,r,()=>{this.liveSocket.
restorePreviouslyActiveFocus()})}binding(t){return this.liveSocket.binding(t)}pushPortalElementId(t){this.portalElementIds.add(t)}dropPortalElementId(t){this.portalElementIds.delete(t)}destroyPortalElements(){
this.liveSocket.unloaded||this.portalElementIds.forEach(t=>{let i=document.getElementById(t);i&&i.remove()})}},Ka=Object.freeze({RenderingBuffer:Si,ReportingBuffer:Wa});var ir=class{constructor(e,t,i={}){if(this.unloaded=!1,this.buffers=Ka,!t||t.constructor.name==="Object")throw new Error(`
      a phoenix Socket must be provided as the second argument to the LiveSocket constructor. For example:

          import {Socket} from "phoenix"
          import {LiveSocket} from "phoenix_live_view"
          let liveSocket = new LiveSocket("/live", Socket, {...})
      `);this.socket=new t(e,i),this.bindingPrefix=i.bindingPrefix||na,this.params=Mt(i.params||{}),this.viewLogger=i.viewLogger,this.metadataCallbacks=i.metadata||{},this.defaults=Object.assign(wi(ra),
i.defaults||{}),this.prevActive=null,this.silenced=!1,this.main=null,this.outgoingMainEl=null,this.clickStartedAtTarget=null,this.linkRef=1,this.roots={},this.href=window.location.href,this.pendingLink=
null,this.currentLocation=wi(window.location),this.hooks=i.hooks||{},this.uploaders=i.uploaders||{},this.RenderingBuffer=Si,this.loaderTimeout=i.loaderTimeout||ea,this.disconnectedTimeout=i.disconnectedTimeout||
ia,this.reloadWithJitterTimer=null,this.maxReloads=i.maxReloads||$o,this.reloadJitterMin=i.reloadJitterMin||jo,this.reloadJitterMax=i.reloadJitterMax||Uo,this.failsafeJitter=i.failsafeJitter||Bo,this.
localStorage=i.localStorage||window.localStorage,this.sessionStorage=i.sessionStorage||window.sessionStorage,this.boundTopLevelEvents=!1,this.boundEventNames=new Set,this.blockPhxChangeWhileComposing=
i.blockPhxChangeWhileComposing||!1,this.cascadePhxRemoveOnNavigation=i.cascadePhxRemoveOnNavigation??!0,this.serverCloseRef=null,this.domCallbacks=Object.assign({jsQuerySelectorAll:null,onPatchStart:Mt(),
onPatchEnd:Mt(),onNodeAdded:Mt(),onBeforeElUpdated:Mt()},i.dom||{}),this.transitions=new Ga,this.currentHistoryPosition=parseInt(this.sessionStorage.getItem(fi)||"0")||0,window.addEventListener("pageh\
ide",n=>{this.unloaded=!0}),this.socket.onOpen(()=>{this.isUnloaded()&&window.location.reload()})}version(){return"1.2.19"}isProfileEnabled(){return this.sessionStorage.getItem(nn)==="true"}attachDebugBuffer(e){
let t=this.RenderingBuffer;return this.RenderingBuffer=e,t}isDebugEnabled(){return this.sessionStorage.getItem(ui)==="true"}isDebugDisabled(){return this.sessionStorage.getItem(ui)==="false"}enableDebug(){
this.sessionStorage.setItem(ui,"true")}enableProfiling(){this.sessionStorage.setItem(nn,"true")}disableDebug(){this.sessionStorage.setItem(ui,"false")}disableProfiling(){this.sessionStorage.removeItem(
nn)}enableLatencySim(e){this.enableDebug(),console.log("latency simulator enabled for the duration of this browser session. Call disableLatencySim() to disable"),this.sessionStorage.setItem(sn,e.toString())}disableLatencySim(){
this.sessionStorage.removeItem(sn)}getLatencySim(){let e=this.sessionStorage.getItem(sn);return e?parseInt(e):null}getSocket(){return this.socket}connect(){let e=window.location.hostname.toLowerCase();
(e==="localhost"||e.endsWith(".localhost"))&&!this.isDebugDisabled()&&this.enableDebug();let t=()=>{this.resetReloadStatus(),this.joinRootViews()?(this.bindTopLevelEvents(),this.socket.connect()):this.
main?this.socket.connect():this.bindTopLevelEvents({dead:!0}),this.joinDeadView()};["complete","loaded","interactive"].indexOf(document.readyState)>=0?t():document.addEventListener("DOMContentLoaded",
()=>t())}disconnect(e){this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.serverCloseRef&&(this.socket.off([this.serverCloseRef]),this.serverCloseRef=null),this.socket.disconnect(
e)}replaceTransport(e){this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.socket.replaceTransport(e),this.connect()}execJS(e,t,i=null){let n=new CustomEvent("phx:exec",{detail:{
sourceElement:e}});this.owner(e,s=>x.exec(n,i,t,s,e))}js(){return Zs(this,"js")}unload(){this.unloaded||(this.main&&this.isConnected()&&this.log(this.main,"socket",()=>["disconnect for page nav"],{code:"\
socket.page-navigation-disconnect"}),this.unloaded=!0,this.destroyAllViews(),this.disconnect())}triggerDOM(e,t){this.domCallbacks[e](...t)}time(e,t){if(!this.isProfileEnabled()||!console.time)return t();
console.time(e);let i=t();return console.timeEnd(e),i}log(e,t,i,n){let s=this.isDebugEnabled(),r=n?.level??"debug",o=!!n&&(r!=="debug"||s);if(!this.viewLogger&&!s&&!o)return;let[a,l]=i();this.viewLogger?
this.viewLogger(e,t,a,l):s&&da(e,t,a,l),o&&n&&zs({level:r,code:n.code,message:a,viewId:e.id,metadata:n.metadata?.(),...n.context||{attribution:"unknown"}})}requestDOMUpdate(e){this.transitions.after(e)}requestNextDOMUpdate(e){
this.transitions.next(e)}asyncTransition(e){this.transitions.addAsyncTransition(e)}transition(e,t,i=function(){}){this.transitions.addTransition(e,t,i)}onChannel(e,t,i){e.on(t,n=>{let s=this.getLatencySim();
s?setTimeout(()=>i(n),s):i(n)})}reloadWithJitter(e,t){this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.disconnect();let i=this.reloadJitterMin,n=this.reloadJitterMax,s=Math.
floor(Math.random()*(n-i+1))+i,r=Y.updateLocal(this.localStorage,window.location.pathname,Bs,0,o=>o+1);r>=this.maxReloads&&(s=this.failsafeJitter),this.reloadWithJitterTimer=setTimeout(()=>{e.isDestroyed()||
e.isConnected()||(e.destroy(),t?t():this.log(e,"join",()=>[`encountered ${r} consecutive reloads`],{code:"view.reload-attempts",metadata:()=>({tries:r})}),r>=this.maxReloads&&this.log(e,"join",()=>[`e\
xceeded ${this.maxReloads} consecutive reloads. Entering failsafe mode`],{code:"view.reload-failsafe",level:"error",metadata:()=>({tries:r,maxReloads:this.maxReloads})}),this.pendingLink!==null?window.
location.href=this.pendingLink:window.location.reload())},s)}getHookDefinition(e){if(e)return this.maybeInternalHook(e)||this.hooks[e]||this.maybeRuntimeHook(e)}maybeInternalHook(e){return e&&e.startsWith(
"Phoenix.")&&Aa[e.split(".")[1]]}maybeRuntimeHook(e){let t=document.querySelector(`script[${bi}="${CSS.escape(e)}"]`);if(!t)return;let i=window[`phx_hook_${e}`];if(!i||typeof i!="function"){ve("hook.r\
untime-not-function","a runtime hook must be a function",{runtimeHook:t,name:e},{attribution:"app"});return}let n=i();if(n&&(typeof n=="object"||typeof n=="function"))return n;ve("hook.runtime-invalid\
-return","runtime hook must return an object with hook callbacks or an instance of ViewHook",{runtimeHook:t,name:e},{attribution:"app"})}isUnloaded(){return this.unloaded}isConnected(){return this.socket.
isConnected()}getBindingPrefix(){return this.bindingPrefix}binding(e){return`${this.getBindingPrefix()}${e}`}channel(e,t){return this.socket.channel(e,t)}joinDeadView(){let e=document.body;if(e&&!this.
isPhxView(e)&&!this.isPhxView(document.firstElementChild)){let t=this.newRootView(e);t.setHref(this.getHref()),t.joinDead(),this.main||(this.main=t),window.requestAnimationFrame(()=>{t.execNewMounted(),
this.maybeScroll(history.state?.scroll)})}}joinRootViews(){let e=!1;return d.all(document,`${$t}:not([${He}])`,t=>{if(!this.getRootById(t.id)){let i=this.newRootView(t);d.isPhxSticky(t)||i.setHref(this.
getHref()),i.join(),t.hasAttribute(yn)&&(this.main=i)}e=!0}),e}redirect(e,t,i){i&&Y.setCookie(Ss,i,60),this.unload(),Y.redirect(e,t)}replaceMain(e,t,i=null,n=this.setPendingLink(e)){if(!this.main)return;
let s=this.currentLocation.href;this.outgoingMainEl=this.outgoingMainEl||this.main.el;let r=d.findPhxSticky(document)||[],o=this.phxRemoveElementsForNavigation(this.outgoingMainEl,r),a=d.cloneNode(this.
outgoingMainEl,""),l=this.main;l.showLoader(this.loaderTimeout),l.destroy(),this.main=this.newRootView(a,t,s),this.main.setRedirect(e),this.transitionRemoves(o,l),this.main.join((c,h)=>{c===1&&this.commitPendingLink(
n)&&this.requestDOMUpdate(()=>{o.forEach(u=>{u.isSameNode(this.outgoingMainEl)||u.remove()}),r.forEach(u=>a.appendChild(u)),this.outgoingMainEl.replaceWith(a),this.outgoingMainEl=null,i&&i(n),h()})})}phxRemoveElementsForNavigation(e,t=d.
findPhxSticky(document)||[]){let i=`[${this.binding("remove")}]`;return(this.cascadePhxRemoveOnNavigation?[e,...d.all(e,i)]:[e]).filter(s=>s.matches(i)&&!d.isChildOfAny(s,t))}transitionRemoves(e,t,i){
let n=this.binding("remove"),s=r=>{r.preventDefault(),r.stopImmediatePropagation()};e.forEach(r=>{for(let a of this.boundEventNames)r.addEventListener(a,s,!0);let o=new CustomEvent("phx:exec",{detail:{
sourceElement:r}});x.exec(o,"remove",r.getAttribute(n),t,r)}),this.requestDOMUpdate(()=>{e.forEach(r=>{for(let o of this.boundEventNames)r.removeEventListener(o,s,!0)}),i&&i()})}isPhxView(e){return e.
getAttribute&&e.getAttribute(be)!==null}newRootView(e,t,i){let n=new za(e,this,null,t,i);return this.roots[n.id]=n,n}owner(e,t){let i,n=d.closestViewEl(e);if(n)i=d.private(n,"view");else{if(!e.isConnected)
return null;i=this.main}return i&&t?t(i):i}withinOwners(e,t){this.owner(e,i=>t(i,e))}getViewByEl(e){let t=e.getAttribute(Ce);return at(this.getRootById(t),i=>i.getDescendentByEl(e))}getRootById(e){return this.
roots[e]}destroyAllViews(){for(let e in this.roots)this.roots[e].destroy(),delete this.roots[e];this.main=null}destroyViewByEl(e){let t=this.getRootById(e.getAttribute(Ce));t&&t.id===e.id?(t.destroy(),
delete this.roots[t.id]):t&&t.destroyDescendent(e.id)}getActiveElement(){return document.activeElement}dropActiveElement(e){this.prevActive&&e.ownsElement(this.prevActive)&&(this.prevActive=null)}restorePreviouslyActiveFocus(){
this.prevActive&&this.prevActive!==document.body&&this.prevActive instanceof HTMLElement&&this.prevActive.focus()}blurActiveElement(){this.prevActive=this.getActiveElement(),this.prevActive!==document.
body&&this.prevActive instanceof HTMLElement&&this.prevActive.blur()}bindTopLevelEvents({dead:e}={}){if(this.serverCloseRef===null&&(this.serverCloseRef=this.socket.onClose(i=>{if(i&&i.code===1e3&&this.
main)return this.reloadWithJitter(this.main)})),this.boundTopLevelEvents)return;this.boundTopLevelEvents=!0,document.body.addEventListener("click",function(){}),window.addEventListener("pageshow",i=>{
i.persisted&&(this.getSocket().disconnect(),this.withPageLoading({to:window.location.href,kind:"redirect"}),window.location.reload())},!0),e||this.bindNav(),this.bindClicks(),e||this.bindForms(),this.
bind({keyup:"keyup",keydown:"keydown"},(i,n,s,r,o,a)=>{let l=r.getAttribute(this.binding(Qo)),c=i.key&&i.key.toLowerCase();if(l&&l.toLowerCase()!==c)return;let h={key:i.key,...this.eventMeta(n,i,r)};x.
exec(i,n,o,s,r,["push",{data:h}])}),this.bind({blur:"focusout",focus:"focusin"},(i,n,s,r,o,a)=>{if(!a){let l={...this.eventMeta(n,i,r)};x.exec(i,n,o,s,r,["push",{data:l}])}}),this.bind({blur:"blur",focus:"\
focus"},(i,n,s,r,o,a)=>{if(a==="window"){let l=this.eventMeta(n,i,r);x.exec(i,n,o,s,r,["push",{data:l}])}}),this.on("dragover",i=>i.preventDefault());let t=new WeakMap;this.on("dragenter",i=>{let n=i.
target&&d.elementFromTarget(i.target);if(!n)return;let s=We(n,this.binding(di));if(!(!s||!(s instanceof HTMLElement))&&pa(i)){let r=(t.get(s)||0)+1;t.set(s,r),r===1&&this.js().addClass(s,en)}}),this.on(
"dragleave",i=>{let n=i.target&&d.elementFromTarget(i.target);if(!n)return;let s=We(n,this.binding(di));if(!s||!(s instanceof HTMLElement))return;let r=t.get(s);r!==void 0&&(r>1?t.set(s,r-1):(t.delete(
s),this.js().removeClass(s,en)))}),this.on("drop",i=>{let n=i.target&&d.elementFromTarget(i.target);if(!n)return;i.preventDefault();let s=We(n,this.binding(di));if(!s||!(s instanceof HTMLElement)||(t.
delete(s),this.js().removeClass(s,en),!i.dataTransfer))return;let r=s.getAttribute(this.binding(di)),o=r&&document.getElementById(r),a=Array.from(i.dataTransfer.files||[]);!o||!(o instanceof HTMLInputElement)||
o.disabled||a.length===0||!(o.files instanceof FileList)||(U.trackFiles(o,a,i.dataTransfer),o.dispatchEvent(new Event("input",{bubbles:!0})))}),this.on(Ws,i=>{let n=i.target&&d.elementFromTarget(i.target);
if(!d.isUploadInput(n))return;let s=Array.from(i.detail.files||[]).filter(r=>r instanceof File||r instanceof Blob);U.trackFiles(n,s),n.dispatchEvent(new Event("input",{bubbles:!0}))})}eventMeta(e,t,i){
let n=this.metadataCallbacks[e];return n?n(t,i):{}}setPendingLink(e){return this.linkRef++,this.pendingLink=e,this.resetReloadStatus(),this.linkRef}resetReloadStatus(){Y.deleteCookie(Ss)}commitPendingLink(e){
return this.linkRef!==e?!1:(this.pendingLink!==null&&(this.href=this.pendingLink,this.pendingLink=null),!0)}getHref(){return this.href}hasPendingLink(){return!!this.pendingLink}bind(e,t){for(let i in e){
let n=e[i];this.on(n,s=>{let r=this.binding(i),o=this.binding(`window-${i}`),a=s.target instanceof Element&&s.target.getAttribute(r);s.target instanceof Element&&(a?this.debounce(s.target,s,n,()=>{this.
withinOwners(s.target,l=>{t(s,i,l,s.target,a,null)})}):d.all(document,`[${o}]`,l=>{let c=l.getAttribute(o);this.debounce(l,s,n,()=>{this.withinOwners(l,h=>{t(s,i,h,l,c,"window")})})}))})}}bindClicks(){
this.on("mousedown",e=>this.clickStartedAtTarget=e.target),this.bindClick()}bindClick(){let e=this.binding("click");window.addEventListener("click",t=>{let i=t.target&&d.elementFromTarget(t.target);if(!i)
return;t.detail===0&&(this.clickStartedAtTarget=i);let n=this.clickStartedAtTarget||i;if(i=We(i,e),this.dispatchClickAway(t,n),this.clickStartedAtTarget=null,!i)return;let s=i.getAttribute(e);if(!s){d.
isNewPageClick(t,window.location)&&this.unload();return}i.getAttribute("href")==="#"&&t.preventDefault(),!i.hasAttribute(ie)&&this.debounce(i,t,"click",()=>{this.withinOwners(i,r=>{x.exec(t,"click",s,
r,i,["push",{data:this.eventMeta("click",t,i)}])})})},!1)}dispatchClickAway(e,t){let i=this.binding("click-away"),n=t.closest(`[${De}]`),s=n&&d.byId(n.getAttribute(De));d.all(document,`[${i}]`,r=>{let o=t;
n&&!n.contains(r)&&(o=s),r.isSameNode(o)||r.contains(o)||!x.isVisible(t)||this.withinOwners(r,a=>{let l=r.getAttribute(i);x.isVisible(r)&&x.isInViewport(r)&&x.exec(e,"click",l,a,r,["push",{data:this.eventMeta(
"click",e,e.target)}])})})}bindNav(){if(!Y.canPushState())return;history.scrollRestoration&&(history.scrollRestoration="manual");let e=null;window.addEventListener("scroll",i=>{e!=null&&clearTimeout(e),
e=setTimeout(()=>{Y.updateCurrentState(n=>Object.assign(n,{scroll:window.scrollY}))},100)});let t=null;window.navigation&&window.navigation.addEventListener("currententrychange",i=>{t=i.navigationType===
"traverse"?i.from:null}),window.addEventListener("popstate",i=>{let n=t;if(t=null,!this.isNewLocation(window.location))return;let{type:s,backType:r,id:o,scroll:a,position:l}=i.state||{},c=window.location.
href,h=n?window.navigation.currentEntry.index>n.index:l>this.currentHistoryPosition,u=h?s:r||s,m={href:c,patch:u==="patch",pop:!0,direction:h?"forward":"backward"};if(!this.dispatchBeforeNavigate(m)){
n?window.navigation.traverseTo(n.key):h?history.back():history.forward();return}this.registerNewLocation(window.location),this.currentHistoryPosition=l||0,this.sessionStorage.setItem(fi,this.currentHistoryPosition.
toString()),d.dispatchEvent(window,"phx:navigate",{detail:m}),this.requestDOMUpdate(()=>{let f=()=>{this.maybeScroll(a)};this.main&&this.main.isConnected()&&u==="patch"&&o===this.main.id?this.main.pushLinkPatch(
i,c,null,f):this.replaceMain(c,null,f)})},!1),window.addEventListener("click",i=>{let n=i.target&&d.elementFromTarget(i.target);if(!n)return;let s=We(n,tn),r=s&&s.getAttribute(tn);if(!r||!this.isConnected()||
!this.main||d.wantsNewTab(i,s))return;let o=s.href instanceof SVGAnimatedString?s.href.baseVal:s.href,a=s.getAttribute(ps);if(a!=="replace"&&a!=="push")throw new Error(`expected ${ps} to be "replace" \
or "push", got: ${a}`);if(r!=="patch"&&r!=="redirect")throw new Error(`expected ${tn} to be "patch" or "redirect", got: ${r}`);if(i.preventDefault(),i.stopImmediatePropagation(),this.pendingLink===o)return;
let l={href:o,patch:r==="patch",pop:!1,direction:"forward"},c=s.getAttribute(this.binding("click")),h=()=>{c&&this.requestDOMUpdate(()=>this.execJS(s,c,"click"))};if(!this.dispatchBeforeNavigate(l)){h();
return}this.requestDOMUpdate(()=>{r==="patch"?this.pushHistoryPatch(i,o,a,s):this.historyRedirect(i,o,a,null,s),h()})},!1)}maybeScroll(e){typeof e=="number"&&requestAnimationFrame(()=>{window.scrollTo(
0,e)})}dispatchEvent(e,t={}){d.dispatchEvent(window,`phx:${e}`,{detail:t})}dispatchEvents(e){e.forEach(([t,i])=>this.dispatchEvent(t,i))}withPageLoading(e,t){d.dispatchEvent(window,"phx:page-loading-s\
tart",{detail:e});let i=()=>d.dispatchEvent(window,"phx:page-loading-stop",{detail:e});return t?t(i):i}dispatchBeforeNavigate(e){return d.dispatchEvent(window,"phx:before-navigate",{detail:e})}pushHistoryPatch(e,t,i,n){
if(!this.isConnected()||!(this.main&&this.main.isMain()))return Y.redirect(t);this.withPageLoading({to:t,kind:"patch"},s=>{this.main.pushLinkPatch(e,t,n,r=>{this.historyPatch(t,i,r),s()})})}historyPatch(e,t,i=this.
setPendingLink(e)){this.commitPendingLink(i)&&(this.currentHistoryPosition++,this.sessionStorage.setItem(fi,this.currentHistoryPosition.toString()),Y.updateCurrentState(n=>({...n,backType:"patch"})),Y.
pushState(t,{type:"patch",id:this.main.id,position:this.currentHistoryPosition},e),d.dispatchEvent(window,"phx:navigate",{detail:{patch:!0,href:e,pop:!1,direction:"forward"}}),this.registerNewLocation(
window.location),this.requestNextDOMUpdate(()=>this.main.applyPendingUpdates()))}historyRedirect(e,t,i,n,s){let r=s&&e.isTrusted&&e.type!=="popstate";if(r&&s.classList.add("phx-click-loading"),!this.isConnected()||
!(this.main&&this.main.isMain()))return Y.redirect(t,n);t=Ft(t);let o=window.scrollY;this.withPageLoading({to:t,kind:"redirect"},a=>{this.replaceMain(t,n,l=>{l===this.linkRef&&(this.currentHistoryPosition++,
this.sessionStorage.setItem(fi,this.currentHistoryPosition.toString()),Y.updateCurrentState(c=>({...c,backType:"redirect"})),Y.pushState(i,{type:"redirect",id:this.main.id,scroll:o,position:this.currentHistoryPosition},
t),d.dispatchEvent(window,"phx:navigate",{detail:{href:t,patch:!1,pop:!1,direction:"forward"}}),this.registerNewLocation(window.location)),r&&s.classList.remove("phx-click-loading"),a()})})}registerNewLocation(e){
return this.isNewLocation(e)?(this.currentLocation=wi(e),!0):!1}isNewLocation(e){let{pathname:t,search:i}=this.currentLocation;return t+i!==e.pathname+e.search}bindForms(){let e=0,t=!1;this.on("submit",
i=>{if(!(i.target instanceof HTMLFormElement))return;let n=i.target.getAttribute(this.binding("submit")),s=i.target.getAttribute(this.binding("change"));!t&&s&&!n&&(t=!0,i.preventDefault(),this.withinOwners(
i.target,r=>{r.disableForm(i.target,s),window.requestAnimationFrame(()=>{d.isUnloadableFormSubmit(i)&&this.unload(),i.target.submit()})}))}),this.on("submit",i=>{if(!(i.target instanceof HTMLFormElement))
return;let n=i.target.getAttribute(this.binding("submit"));if(!n){d.isUnloadableFormSubmit(i)&&this.unload();return}i.preventDefault(),this.withinOwners(i.target,s=>{x.exec(i,"submit",n,s,i.target,["p\
ush",{submitter:i.submitter}])})});for(let i of["change","input"])this.on(i,n=>{if(!d.isFormAssociated(n.target))return;if(n instanceof CustomEvent&&n.target.form===void 0){if(n.detail&&n.detail.dispatcher)
throw new Error(`dispatching a custom ${i} event is only supported on input elements inside a form`);return}let s=n.target,r=this.binding("change");if(this.blockPhxChangeWhileComposing&&n instanceof InputEvent&&
n.isComposing){let m=`composition-listener-${i}`;d.private(s,m)||(d.putPrivate(s,m,!0),s.addEventListener("compositionend",()=>{s.dispatchEvent(new Event(i,{bubbles:!0})),d.deletePrivate(s,m)},{once:!0}));
return}let o=s.getAttribute(r),a=s.form&&s.form.getAttribute(r),l=o||a;if(!l||s.type==="number"&&s.validity&&s.validity.badInput)return;let c=o?s:s.form,h=e;e++;let{at:u,type:p}=d.private(s,"prev-iter\
ation")||{};u===h-1&&i==="change"&&p==="input"||(d.putPrivate(s,"prev-iteration",{at:h,type:i}),this.debounce(s,n,i,()=>{this.withinOwners(c,m=>{d.putPrivate(s,yi,!0),x.exec(n,"change",l,m,s,["push",{
_target:s.name,dispatcher:c}])})}))});this.on("reset",i=>{let n=i.target;d.resetForm(n);let s=Array.from(Reflect.get(Object.getPrototypeOf(n),"elements",n)).find(r=>"type"in r&&r.type==="reset");s&&window.
requestAnimationFrame(()=>{s.dispatchEvent(new Event("input",{bubbles:!0,cancelable:!1}))})})}debounce(e,t,i,n){if(i==="blur"||i==="focusout")return n();let s=this.binding(zo),r=this.binding(Ko),o=this.
defaults.debounce.toString(),a=this.defaults.throttle.toString();this.withinOwners(e,l=>{let c=()=>!l.isDestroyed()&&document.body.contains(e);d.debounce(e,t,s,o,r,a,c,()=>{n()})})}silenceEvents(e){this.
silenced=!0,e(),this.silenced=!1}on(e,t){this.boundEventNames.add(e),window.addEventListener(e,i=>{this.silenced||t(i)})}jsQuerySelectorAll(e,t,i){let n=this.domCallbacks.jsQuerySelectorAll;return n?n(
e,t,i):i()}},Ga=class{constructor(){this.nextOps=[],this.transitions=new Set,this.promises=new Set,this.pendingOps=[]}reset(){this.transitions.forEach(e=>{clearTimeout(e),this.transitions.delete(e)}),
this.promises.clear(),this.flushPendingOps()}after(e){this.size()===0?e():this.pushPendingOp(e)}next(e){this.size()===0?e():this.nextOps.push(e)}addTransition(e,t,i){t();let n=setTimeout(()=>{this.transitions.
delete(n),i(),this.flushPendingOps()},e);this.transitions.add(n)}addAsyncTransition(e){this.promises.add(e),e.then(()=>{this.promises.delete(e),this.flushPendingOps()})}pushPendingOp(e){this.pendingOps.
push(e)}size(){return this.transitions.size+this.promises.size}flushPendingOps(){if(this.size()>0)return;let e=this.nextOps.shift()||this.pendingOps.shift();e&&(e(),this.flushPendingOps())}};var ht="[data-phx-session]",J="waxwing:error",nr="waxwing:applied",Ai={},sr=new WeakMap,Xe=new WeakSet,Ti=new WeakSet,An=!1;function T(e,t){(Ai[e]??(Ai[e]=[])).push(t)}function B(e,...t){for(let i of Ai[e]??
[])i(...t)}function K(e,t){addEventListener(`phx:${e}`,i=>t(i.detail,i))}function Ci(e,t){let i={};sr.set(i,t),(e.e??(e.e=[])).unshift([nr,i])}function rr(e={}){let t=[];return K("update",()=>t.splice(
0).forEach(i=>i())),K(nr,i=>sr.get(i)?.()),{...e,onPatchStart(i){e.onPatchStart?.(i),B("patching",i,n=>t.push(n))},onBeforeElUpdated(i,n){i!==n&&B("element",i,n),e.onBeforeElUpdated?.(i,n)},onNodeAdded(i){
B("added",i),e.onNodeAdded?.(i)},onPatchEnd(i){let n=D(i);n&&!An&&B("patched",n),e.onPatchEnd?.(i)}}}var D=e=>e.closest(ht),se=e=>e.phxPrivate??(e.phxPrivate={}),jt=e=>se(D(e)??e).view;function _e(e){
let t=jt(e);return t!==void 0&&t.isConnected()&&!t.isJoinPending()}function or(e){T("joined",t=>{let i=jt(t);i&&(i.pushFormRecovery=(n,...s)=>{n.addEventListener("phx:push",r=>{e(n,r.detail.payload)}),
Object.getPrototypeOf(i).pushFormRecovery.call(i,n,...s)})})}function ar(e){_e(e)&&jt(e)?.pushFormRecovery(e,e,document,()=>{})}async function Ut(e,t,i){return Xe.add(i),(await jt(e)?.pushWithReply(null,
t,i))?.resp}async function Tn(e,t,i){Ti.add(i);let n=await Ut(e,t,i);return n?.reason==="connection_lost"?void 0:n}function xi(e,t){let i=jt(e);if(i){An=!0;try{i.performPatch(new lt(i,e,t,new Set,null,
{withChildren:!0}),!1)}finally{An=!1}}}function dt(e,t){let i=window.waxwing?.texts?.[e];return typeof i=="string"?i:t}var Ya=e=>new URL(e,location.href).search,Cn="data-waxwing-query";function lr(){let e=new Map,t=s=>{if(e.has(s))return;let r=s.getAttribute(Cn)??location.search;s.setAttribute(Cn,r),e.set(s,r)};T("ent\
ered",(s,{follows:r})=>(r||s.hasAttribute(Cn))&&t(s)),T("main",t),T("left",s=>e.delete(s));let i=(s,r)=>{r!==void 0&&e.has(s)&&e.set(s,Ya(r))},n=s=>{(e.get(s)??location.search)===location.search||!_e(
s)||s.hasAttribute("data-phx-main")&&window.liveSocket?.hasPendingLink()||Ut(s,"live_patch",{url:location.href})};T("push",(s,{url:r})=>i(s,r)),T("answer",(s,r,o)=>{r.url&&Xe.has(r)&&delete o.live_patch,
i(s,o.live_patch?.to)}),T("joined",n),K("navigate",()=>queueMicrotask(()=>[...e.keys()].forEach(n)))}var Qa="form[phx-submit], a[data-phx-link], a[phx-click]",Za=/^(data-)?hx-(get|post|put|patch|delete|action)$/,xn=e=>e instanceof Element&&e.matches(Qa)&&D(e)!==null;function cr(){let e=({target:t})=>{
let i=t instanceof Element&&t.closest(t.matches("form")?"form":"a");"Turbo"in window&&xn(i)&&i.setAttribute("data-turbo","false")};for(let t of["click","submit"])addEventListener(t,e,!0);addEventListener(
"htmx:beforeProcessNode",({target:t})=>xn(t)&&t.setAttribute("hx-boost","false"),!0),addEventListener("htmx:before:init",t=>{let{target:i}=t;xn(i)&&!i.getAttributeNames().some(n=>Za.test(n))&&t.preventDefault()},
!0)}var el=new Map([["busy","too many calls wait for the backend; try again"],["connection_lost","the backend may have received it; the part joins again"],["handler_down","check that the backend runs at t\
he address of `handler` in waxwing.app.toml"],["handler_no_answer","`waxwing handler` shows the cause, and the backend's log an exception"],["state_too_large","keep large data in your database, and on\
ly its key in the state"],["token_expired","the page has no valid token; check the backend's clock, and its caches"],["too_many_events","slow the events down with phx-debounce or phx-throttle"],["unau\
thenticated","check that WAXWING_APP of the backend belongs to these nodes"]]);function L(e){console.error(`waxwing: ${e}`)}function Bt(e,{reason:t="refused",message:i}){let n=[i,el.get(t)].filter(Boolean).
join("; ");L(`${e} (${t})${n&&`: ${n}`}`)}var fr={click:/^data-(bs-)?(toggle|dismiss|slide|slide-to)=|^(@|x-on:)click\b[^=]*\.prevent|^data-action=.*:prevent/s,submit:/^(@|x-on:)submit\b[^=]*\.prevent|^data-action=.*:prevent/s},pr=new WeakSet,
mr=new WeakSet,hr=new WeakSet,Rn,ut,Vt=(e,t)=>e instanceof Element?e.closest(t):null,gr=e=>e&&D(e)&&e.getAttribute("data-confirm");function Ri(e){e.preventDefault(),e.stopImmediatePropagation()}function dr(e,t){
let i=gr(Vt(e.target,t));i&&!confirm(i)&&Ri(e)}function tl(){let e=confirm.bind(window);window.confirm=(t="")=>{let i=Rn?.eventPhase?Rn:window.event;if(!i)return e(t);let n=[i.submitter,i.target].map(
a=>gr(Vt(a,"[data-confirm]"))).find(a=>a&&`${t}`.includes(a)),s=a=>a===i||i.submitter?.contains(a.target),o=(ut&&ut.question===n&&s(ut.event)?ut:void 0)?.answer??e(t);return n&&(ut={event:i,question:n,
answer:o}),setTimeout(()=>ut=void 0),o||pr.add(i),o}}function il(e){let t=`on${e.type}`;for(let i of e.composedPath()){let n=i[t];typeof n!="function"||hr.has(n)||hr.add(i[t]=s=>{let r=(i[t]=n).call(i,
s);return r===!1&&mr.add(s),r})}}function ur(e,t){if(!e.defaultPrevented||!t)return;if(pr.has(e))return Ri(e);let i=e.composedPath(),n=i.slice(0,i.indexOf(t)+1).flatMap(o=>o.getAttributeNames?.().map(
a=>`${a}=${o.getAttribute(a)}`)??[]).some(o=>fr[e.type].test(o));if(window.waxwing?.sendPrevented||n&&!mr.has(e))return;let s=t.getAttribute(`phx-${e.type}`)??t.getAttribute("href");L(`the ${e.type} "${s}\
" is not sent, because a script has prevented it; set window.waxwing.sendPrevented to true to send it`),Ri(e)}function vr(){tl();for(let e in fr)addEventListener(e,t=>il(Rn=t),!0);addEventListener("cl\
ick",e=>dr(e,"[data-confirm]:not(form)"),!0),addEventListener("click",e=>ur(e,Vt(e.target,"[phx-click], [data-phx-link]"))),addEventListener("submit",e=>{let t=Vt(e.target,"[phx-submit]");if(e.defaultPrevented&&
!t)return Vt(e.target,"form[phx-change]")&&Ri(e);ur(e,t),e.cancelBubble||dr(e,"form")})}var nl="input[type=hidden][value=waxwing-csrf]";function br(){let e,t=n=>{e=n,setTimeout(()=>e===n&&(e=void 0))},i=({target:n,formData:s})=>{if(!(n instanceof HTMLFormElement))return;let r=D(n)?.dataset.
waxwingCsrf,o=e?.target===n?e.submitter:null,a=c=>o?.getAttribute(`form${c}`)??n.getAttribute(c);if(!(!r||a("method")?.toLowerCase()!=="post"||new URL(a("action")||location.href,document.baseURI).origin!==
location.origin))for(let{name:c}of n.querySelectorAll(nl))s.has(c)&&s.set(c,r)};addEventListener("submit",t,!0),addEventListener("formdata",i,!0)}var we="input, textarea, select",sl=["submit","reset","button","image"],he="[phx-update=ignore], [data-phx-update=ignore]",ze=/^\W?(id|pk|uuid)\W?$/,_i=new WeakMap,ft=new WeakMap,_n=new Set,Pn=Object.
getOwnPropertyDescriptor(HTMLInputElement.prototype,"files"),Fe=e=>Pn.get.call(e),N=e=>_i.get(e)??zt(e),Wt=({type:e,name:t})=>e==="hidden"&&!/csrf|^_token$|^authenticity_token$/i.test(t),qt=e=>e.name!==
""&&!e.closest(he),le=e=>/^.*(-\d+-|\[\d+\])/.exec(e)?.[0],Jt=e=>[...e.querySelectorAll("input")].filter(Wt).filter(qt),Xt=e=>Wt(e)&&ze.test(e.name.slice(le(e.name)?.length)),pt=e=>/^\d{0,12}$/.test(e)||
_n.has(e),mt=e=>[...Reflect.get(HTMLFormElement.prototype,"elements",e)],re=e=>e instanceof HTMLInputElement&&!sl.includes(e.type)||e instanceof HTMLTextAreaElement||e instanceof HTMLSelectElement,Ke=e=>re(
e)&&D(e)!==null&&!e.closest(he),ye=e=>e.type==="checkbox"||e.type==="radio",G=(e,t)=>e.length===t.length&&e.every((i,n)=>i===t[n]);function V(e){return e instanceof HTMLSelectElement?[...e.selectedOptions].
map(t=>t.value):e instanceof HTMLTextAreaElement?[e.value]:e.type==="file"?[...Fe(e)]:[ye(e)?e.checked:e.value]}function zt(e){if(e instanceof HTMLTextAreaElement)return[e.defaultValue];if(e instanceof
HTMLInputElement)return e.type==="file"?[]:[ye(e)?e.defaultChecked:e.defaultValue];let t=[...e.options],i=t.filter(s=>s.defaultSelected);if(e.multiple||e.size>1)return i.map(s=>s.value);let n=i.at(-1)??
t.find(s=>!s.disabled);return n?[n.value]:[]}function wr(e,t){let[i,n]=[e,t].map(s=>{let r=s.cloneNode(!0);for(let o of r.options)o.removeAttribute("selected");return r});return G(N(e),zt(t))&&i.isEqualNode(
n)}function Ee(e,t){rl(e,t),ft.set(e,V(e))}function rl(e,t){if(!G(V(e),t))if(e instanceof HTMLSelectElement){let i=[...e.options];if(t.length>0&&!i.some(n=>t.includes(n.value)))return;for(let n of i)n.
selected=t.includes(n.value)}else if(e instanceof HTMLInputElement&&e.type==="file"){let i=new DataTransfer;for(let n of t)i.items.add(n);e.files=i.files}else e instanceof HTMLInputElement&&ye(e)?e.checked=
t[0]===!0:e.value=t[0]}function Pi(e,t){return e.getAttributeNames().filter(n=>t.test(n)).sort().map(n=>[n,e.getAttribute(n)])}function ke(e,t){let i=Pi(e,/^phx-(value|change|submit)/),n=Jt(e).filter(
s=>t?.(s)??!0);return JSON.stringify([...i,...n.map(s=>[s.name,N(s)])].sort())}function gt(e,t){return ke(e,i=>t?ze.test(i.name)&&(!e.hasAttribute("id")||pt(N(i)[0])):!le(i.name)&&!i.name.endsWith("_F\
ORMS"))}function vt(e,t){let i=[...e.querySelectorAll(t)];e.matches(t)&&i.unshift(e);let n=new Map,s=({form:l,name:c})=>(l&&!n.has(l)&&n.set(l,l.getAttribute("id")??ke(l)),`${n.get(l)} ${le(c)}`),r=i.
filter(re).filter(l=>Xt(l)&&le(l.name)),o=new Map(r.map(l=>[s(l),N(l)[0]])),a=i.map(l=>{let c=[l.localName,l.closest("[id]")?.getAttribute("id")];if(!re(l))return{element:l,traits:c};let{form:h,name:u,
type:p}=l,m=o.get(s(l));return m!==void 0&&(c[1]=u.replace(/-\d+-|\[\d+\]/g,"-")),c.push(m??u,p==="hidden",p==="file",ye(l)&&l.value),{element:l,traits:c,id:m,form:n.get(h)}});return l=>{let c=new Map,
h=new Map;for(let{element:u,traits:p,id:m,form:f}of a){m!==void 0&&!pt(m)&&(p[2]=null);let b=JSON.stringify([p,l?.get(f)??f]);c.set(b,(c.get(b)??0)+1),h.set(`${b}${c.get(b)}`,u)}return h}}var yr="dialog, details",Er="button:not([type]):is([data-waxwing-open], [data-waxwing-close])",bt=new WeakMap,Sr=new WeakSet,Li=e=>e instanceof HTMLDialogElement||e instanceof HTMLDetailsElement,Ln=e=>bt.
get(e)??e.open;function Ar(){T("added",e=>Li(e)&&bt.set(e,Ln(e))),T("element",(e,t)=>{if(!Li(e)||!Li(t))return;let i=Ln(t),n=bt.get(e)===!i;bt.set(e,i),t.toggleAttribute("open",n?i:e.open),e.open&&!t.
open&&On(e,!1)}),T("patching",(e,t)=>t(ol(e))),K("waxwing:close",({id:e})=>kr(e,!1));for(let e of["turbo:before-cache","htmx:beforeHistorySave"])addEventListener(e,()=>document.querySelectorAll("dialo\
g").forEach(t=>Sr.has(t)&&t.close()));addEventListener("keydown",({key:e})=>{if(e==="Enter")for(let t of document.querySelectorAll(Er))t.setAttribute("type","button")}),addEventListener("click",e=>{let{
target:t}=e;if(t instanceof Element){t.closest(Er)?.form&&e.preventDefault();for(let i of["close","open"]){let n=t.closest(`[data-waxwing-${i}]`)?.getAttribute(`data-waxwing-${i}`);typeof n=="string"&&
kr(n,i==="open")}}})}function ol(e){let t=[...vt(e,yr)()].map(([i,n])=>({key:i,old:n,wasModal:n.open&&n.matches(":modal")}));return()=>{let i;for(let{key:n,old:s,wasModal:r}of t){let o=s.isConnected?s:
(i??(i=vt(e,yr)())).get(n);if(!o)continue;if(o!==s){let l=Ln(o);bt.set(o,l),bt.get(s)!==!l&&(o.open=s.open)}if(!r||!o.open||o.matches(":modal"))continue;let a=document.activeElement;o.open=!1,On(o,!0),
a instanceof HTMLElement&&a.focus()}}}function kr(e,t){let i=document.getElementById(e);if(Li(i))return On(i,t);L(`can't ${t?"open":"close"} "${e}"; give a <dialog> or <details> this id`)}function On(e,t){
e instanceof HTMLDetailsElement?e.open=t:t?e.open||(e.showModal(),Sr.add(e)):e.close()}var wt="waxwing:keep",Kt=["phx-has-focused","phx-has-submitted"],Ge="data-phx-ref-lock",P=new Map,Ne=new WeakSet,Gt=0,Ii=new WeakMap,Ye=new WeakMap,Hi=new WeakMap,Cr=new Event("input",{bubbles:!0}),Di=()=>[
...P.values()].filter(e=>!e.isPinned&&e.field.isConnected),Mi=e=>[e,...e.querySelectorAll(we)].filter(Ke),Yt=e=>Ne.has(e)||Di().some(({field:t})=>t.form===e);function xr(e){return Qt(e),[...e.querySelectorAll(
"form")].some(i=>Ne.has(i))||Di().some(({field:i})=>e.contains(i))}function Qt(e){let t=Mi(e);for(let n of t){if(P.has(n)&&!P.get(n)?.isPinned)continue;let s=V(n);G(s,ft.get(n)??s)||G(s,N(n))||n.matches(
"[type=radio]:not(:checked)")||Oi(n)}let i=new Set(Di().map(({field:n})=>n.form));for(let n of t.filter(Wt)){let{form:s,name:r}=n;!s||r.endsWith("_FORMS")||(!i.has(s)&&!Ne.has(s)?P.delete(n):P.has(n)||
P.set(n,{field:n,base:N(n),isPinned:!0}))}}function Tr(e){for(let t of Mi(e))_i.set(t,N(t)),ft.set(t,V(t))}function Rr(){let e=new WeakSet;T("entered",s=>{let r=Mi(s);r.filter(al).forEach(Oi),Tr(s);for(let o of r.
filter(Wt))e.add(o)}),T("left",s=>Mi(s).forEach(r=>P.delete(r)));let t=!1,i=s=>t&&re(s.target)&&s.stopPropagation();for(let s of["blur","change"])addEventListener(s,i,!0);addEventListener("input",s=>s!==
Cr&&Oi(s.target),!0);let n=({target:s,isTrusted:r})=>{!r&&!Di().some(({field:o})=>o===s)&&Oi(s)};addEventListener("change",n,!0),T("html",(s,r)=>Hi.set(s,r.flat().includes(wt))),T("html",s=>Ye.delete(
s)),T("element",(s,r)=>{if(!re(s)||!re(r))return;let o=N(r);e.delete(s)&&s.name===r.name&&s.value&&!r.value&&(r.value=s.value,P.set(s,{field:s,base:o})),_i.set(s,o).set(se(s)[Ge]??s,o),s.type==="file"&&
(r.files=Fe(s))}),T("patching",(s,r)=>{for(let a of P.keys())a.isConnected||P.delete(a);Qt(s),r(()=>Tr(s)),[...P.keys(),document.activeElement].some(a=>re(a)&&s.contains(a))&&r(cl(s)),t=!0,r(()=>t=!1)})}
function al(e){if(G(V(e),zt(e)))return!1;let t=e.cloneNode(!0);return Ee(t,zt(e)),e instanceof HTMLSelectElement||!G(V(e),V(t))}function Oi(e){if(re(e)&&ye(e)&&e.hasAttribute("phx-click"))return;let t=e instanceof
Element&&!e.matches("[type=reset]")&&e.closest("form");t&&t.matches("[id][phx-submit]")&&Ne.add(t);for(let i of t?t.querySelectorAll(he):[])i.contains(e)&&Ii.set(i,++Gt);Ke(e)&&P.set(e,{field:e,base:P.
get(e)?.base??N(e)})}function ll(e,t,{source:i}){let n=[...t].flatMap(s=>{if(!s||s.hasAttribute("id"))return[];let r=gt(s,s===i),o=()=>[...e.querySelectorAll("form")].filter(a=>gt(a,s===i)===r);return o().
length===1?{signature:ke(s),find:o}:[]});return()=>new Map(n.flatMap(({signature:s,find:r})=>{let[o,a]=r();return o&&!a?[[s,ke(o)]]:[]}))}function cl(e){let t=document.activeElement,{selectionStart:i,
selectionEnd:n}=t??{},s=vt(e,we),r=[...e.querySelectorAll(we),e].filter(re).flatMap(u=>{let p=P.get(u);if(!p&&u!==t)return[];let m=u instanceof HTMLTextAreaElement?u.scrollTop:0;return{old:u,draft:p,value:V(
u),before:N(u),name:u.name,scroll:m}}),o=()=>re(t)&&t.form&&ke(t.form),a=o(),l=D(e),c=Ye.get(l),h=c&&ll(l,new Set(r.map(({old:u})=>u.form)),c);return()=>{let u=new Map([...s(h?.())].map(([b,v])=>[v,b])),
p=vt(e,we)(),m=a===o()||c?.hasNewState&&re(t)&&!le(t.name),f=r.map(b=>{let{old:v}=b,y=v===document.activeElement&&v.name===b.name&&!ye(v),A=p.get(u.get(v))??(y&&m?v:void 0);return P.delete(v),A!==v&&re(
v)&&Ee(v,N(v)),{...b,field:A}});for(let{old:b,field:v,draft:y,value:A,before:F,scroll:$}of f)Ke(v)&&(y?hl(y,v,A):G(A,F)&&Ee(v,N(v)),$&&(v.scrollTop=$),!(v===b||b!==t)&&(v.focus({preventScroll:!0}),"se\
lectionStart"in v&&v.selectionStart!==null&&v.setSelectionRange(i??null,n??null)))}}function hl(e,t,i){P.set(t,e),(e.isPinned||!Hi.get(D(t)))&&(e.base=N(t)),Ee(t,i),t!==e.field&&(e.field=t,!e.isPinned&&
(se(t)[Kt[0]]=!0,!(e.isSent||!t.hasAttribute("phx-debounce"))&&queueMicrotask(()=>P.get(t)===e&&t.dispatchEvent(Cr))))}var de=new WeakMap,_r=new WeakMap;function Zt(e,t=i=>N(i)[0]){let i=[...e.querySelectorAll(we)].filter(qt),n=Jt(e),s=n.filter(({name:r})=>le(r)||ze.test(r)||n.filter(o=>o.name===r).length>1);return JSON.
stringify([e.hasAttribute("id")?Pi(e,/^phx-value/):ke(e),[...new Set(i.flatMap(({name:r})=>le(r)??[]))],s.map(r=>[r.name,t(r)])])}function dl(e,t){if(e.hasAttribute("id"))return!0;let i=r=>Pi(r,/^phx-(change|submit)/).
join(),n=r=>i(r)===i(e),s=r=>[...r.querySelectorAll("form")].filter(n).length===1;return n(t)&&s(D(e))&&s(t.getRootNode())}function ul(e,t,i){let n=r=>new Map((r?Jt(r):[]).filter(Xt).map(o=>[N(o)[0],o.
name])),s=new Map([...n(de.get(e)),...n(e)]);for(let[r,o]of n(t))s.has(r)&&!(i&&le(o)&&s.get(r)===o)&&_n.add(r)}function fl(e,t,i){let{hasNewState:n,source:s,isKept:r}=i,o=Jt(e).some(u=>Xt(u)&&le(u.name)),
a=u=>{let[p]=N(u);return(Xt(u)?pt(p):!o)?p:void 0};if(Zt(e,a)===Zt(t,a))return!0;let l=e.hasAttribute("id")||e===s,c=gt(e,l)===gt(t,l);if(!c&&!e.hasAttribute("id"))return n;if(o)return n||!s;if([...e.
querySelectorAll(we)].some(({name:u})=>le(u)))return n&&!de.has(e);let h=e.querySelector("[name$=_FORMS]")!==null;return n&&(!r||h||c&&!de.has(e))}function Pr(e,t,i){if(!(e instanceof HTMLFormElement&&
t instanceof HTMLFormElement))return!1;let n=D(e);if(!n)return!1;if(i)return de.has(e);t!==de.get(e)&&ul(e,t,Hi.get(n));let[s,r]=[Zt(e),Zt(t)],o=r===s||r===Zt(e,c=>c.value),a=Ye.get(n),l=a&&r!==(_r.get(
e)??s)&&fl(e,t,a);return(!o||!a?.isKept)&&_r.set(e,r),o||l||!Yt(e)||!dl(e,t)?de.delete(e):de.set(e,t.cloneNode(!0)),de.has(e)}function Mn(e){let t=de.get(e);t&&!Yt(e)&&xi(e,t)}var pl=2e3,Lr=/version\]?$/i,ml=/(revision|etag|updated_?at)\]?$/i,gl={reason:"form_changed",message:"The form was not saved, and its rows have changed. Check it, or reload the page."},$n=new WeakMap,
Or=new WeakMap,In=new WeakMap,Mr=new WeakSet,vl=0,Hn=e=>[...P.values()].filter(t=>e.contains(t.field)),Ir=e=>P.get(e.field)===e,bl=({name:e,value:t})=>Lr.test(e)||ml.test(e)||ze.test(e)&&pt(t),Dn=(e,t)=>[
...t.querySelectorAll(he)].filter(i=>(Ii.get(i)??0)>e),Fn=e=>(e instanceof HTMLFormElement?mt(e):[...e.querySelectorAll(we)]).filter(Ke);function Hr(){K("push",({eventType:e,payload:t},{target:i})=>{!(i instanceof
HTMLFormElement)||!t||["change","submit"].includes(e)&&wl(i,t,e==="submit")}),or((e,t)=>Object.assign(t,{used:Dr(e)})),T("push",(e,t)=>{Qt(e);let i=new Map(Hn(e).map(o=>[o,V(o.field)]));if(Or.set(t,{values:i,
clock:Gt}),t.type!=="form")return;let n=new URLSearchParams(t.value),s=$n.get(t);s?.isSubmit&&B("submit",s.form,n);let r=o=>o.replace(/[%&+=]/g,encodeURIComponent);t.value=[...n].map(o=>o.map(r).join(
"=")).join("&")}),T("answer",yl),addEventListener("reset",({target:e,defaultPrevented:t})=>{if(!(t||!(e instanceof HTMLFormElement))){Nn(e,[...P.values()],Gt);for(let i of Fn(e))if(i instanceof HTMLSelectElement){
let n=V(i);for(let s of i.options)s.defaultSelected=n.includes(s.value)}else!ye(i)&&i.type!=="file"&&(i.defaultValue=i.value)}})}function wl(e,t,i){let n=ke(e);In.get(e)?.signature!==n&&In.set(e,{signature:n,
key:`${++vl}`}),Qt(e);let s=[...P.values()].filter(({field:r})=>r.form===e);for(let r of s)r.isPinned||(se(r.field)[Kt[0]]=r.isSent=!0);Object.assign(t,{form_key:In.get(e)?.key,used:Dr(e)}),$n.set(t,{
form:e,own:s,isSubmit:i,clock:Gt})}function Dr(e){let t=mt(e).filter(i=>Kt.some(n=>se(i)[n]));return[...new Set(t.flatMap(i=>i.getAttribute("name")||[]))].slice(0,pl)}function yl(e,t,i,n){let{diff:s,redirect:r}=i;
if(!s||r)return;let o=s.e??[],a=v=>o.some(([y])=>y===v),l=$n.get(t),{values:c=new Map,clock:h=0}=Or.get(t)??{},u=[...c.keys()],p=t.url!==void 0,m=t.type==="form"?l:p||!Xe.has(t),f=n?u:l?.own??[],b=new Map(
m?f.map(v=>[v,v.base]):[]);m&&Ye.set(e,{hasNewState:n,source:l?.form,isKept:a(wt)}),Ci(s,()=>{Ye.delete(e);let v=l?.own.find(Ir)?.field.form??l?.form;if(v&&a(wt)&&Mr.add(v),!a(wt)&&!a(J)){v&&l?.isSubmit&&
Nn(v,l.own,l.clock,El(v,l.own));for(let A of Hn(e))A.isPinned||Fi(A,b.get(A));for(let A of e.querySelectorAll("form"))Sl(A,b,c,n);let y=document.activeElement;p&&Ke(y)&&e.contains(y)&&!P.has(y)&&Ee(y,
N(y))}for(let y of m?Hn(e):[])y.isPinned&&!bl(y.field)&&Fi(y,[]);for(let[y,A]of o){if(y!=="waxwing:reset")continue;let F=A?.form,$=F?e.querySelector(`#${CSS.escape(F)}`):v??e;$?Nn($,u,h):L(`${e.id} ca\
n't reset the form "${F}"; give a form of the part this id`)}v&&Mn(v),v&&de.has(v)&&l?.isSubmit&&a(wt)&&!a(J)&&dispatchEvent(new CustomEvent(`phx:${J}`,{detail:gl}))})}function El(e,t){let i=({field:n,
base:s})=>!["password","file"].includes(n.type)&&!G(V(n),s);return Mr.has(e)||t.some(i)}function Fi({field:e,base:t},i=t){G(t,i)&&!G(t,V(e))||(P.delete(e),ft.set(e,V(e)),(e!==document.activeElement||ye(
e))&&Ee(e,t))}function kl({field:e},t){let i=n=>n.map(s=>typeof s=="string"?s.trim():s);return[t,V(e)].some(n=>G(i(n),i(N(e))))}function Sl(e,t,i,n){let s=[...P.values()].filter(({field:c})=>c.form===
e),r=s.filter(c=>c.isPinned),o=([c,h])=>!c.isPinned&&c.field.form===e&&!kl(c,h),a=[...i].some(o)||Dn(0,e).length>0,l=n&&r.some(c=>ze.test(c.field.name)&&!G(c.base,t.get(c)??c.base));for(let c of r){let h=n&&
!Lr.test(c.field.name);l?Fi(c,[]):(!a||h)&&Fi(c,t.get(c))}l&&!a&&s.length===r.length&&Ne.delete(e)}function Nn(e,t,i,n=!0){for(let{field:o}of t.filter(Ir))(o.form===e||e.contains(o))&&P.delete(o);let s=e instanceof
HTMLFormElement?[e]:[...e.querySelectorAll("form")];for(let o of s)if(Dn(i,o).length===0&&Ne.delete(o),!Yt(o))for(let a of Fn(o))P.delete(a);let r=[...P.keys()].filter(o=>o.matches("[type=radio]:check\
ed"));for(let o of Fn(e).filter(a=>!P.has(a)))if(Ee(o,N(o)),n)for(let a of Kt)delete se(o)[a];for(let o of r)Ee(o,[!0]);for(let o of s){let a=Dn(i,o);Mn(o),B("reset",o);let l=[...o.querySelectorAll(he)].
filter(c=>!a.includes(c));for(let c of l)c.dispatchEvent(new Event("waxwing:reset"));for(let c of l)Ii.delete(c);a.length===0&&Ne.delete(o)}}function yt(e){try{let{iat:t,exp:i,sub:n,iss:s,namespace:r}=JSON.parse(Tl(e.split(".")[1]??""));return{iat:Number.isFinite(t)?t:void 0,exp:Number.isFinite(i)?i:void 0,sub:n,iss:s,namespace:r}}catch{return{}}}
var Al="ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";function Tl(e){let[t,i,n]=[0,0,""];for(let s of e)t=(t<<6|Al.indexOf(s))&65535,i+=6,i>=8&&(i-=8,n+=`%${(t>>i&255).toString(16).
padStart(2,"0")}`);return decodeURIComponent(n)}var kt=e=>typeof e=="function"?e:function(){return e},Cl=typeof self<"u"?self:null,ue=typeof window<"u"?window:null,Se=Cl||ue||globalThis,xl="2.0.0",ae={connecting:0,open:1,closing:2,closed:3},Rl=100,
_l=1e4,Pl=1e3,oe={closed:"closed",errored:"errored",joined:"joined",joining:"joining",leaving:"leaving"},fe={close:"phx_close",error:"phx_error",join:"phx_join",reply:"phx_reply",leave:"phx_leave"},jn={
longpoll:"longpoll",websocket:"websocket"},Ll={complete:4},Un="base64url.bearer.phx.",Ni=class{constructor(e,t,i,n){this.channel=e,this.event=t,this.payload=i||function(){return{}},this.receivedResp=null,
this.timeout=n,this.timeoutTimer=null,this.recHooks=[],this.sent=!1}resend(e){this.timeout=e,this.reset(),this.send()}send(){this.hasReceived("timeout")||(this.startTimeout(),this.sent=!0,this.channel.
socket.push({topic:this.channel.topic,event:this.event,payload:this.payload(),ref:this.ref,join_ref:this.channel.joinRef()},this.channel))}receive(e,t){return this.hasReceived(e)&&t(this.receivedResp.
response),this.recHooks.push({status:e,callback:t}),this}reset(){this.cancelRefEvent(),this.ref=null,this.refEvent=null,this.receivedResp=null,this.sent=!1}matchReceive({status:e,response:t,_ref:i}){this.
recHooks.filter(n=>n.status===e).forEach(n=>n.callback(t))}cancelRefEvent(){this.refEvent&&this.channel.off(this.refEvent)}cancelTimeout(){clearTimeout(this.timeoutTimer),this.timeoutTimer=null}startTimeout(){
this.timeoutTimer&&this.cancelTimeout(),this.cancelRefEvent(),this.ref=this.channel.socket.makeRef(),this.refEvent=this.channel.replyEventName(this.ref),this.channel.on(this.refEvent,e=>{this.cancelRefEvent(),
this.cancelTimeout(),this.receivedResp=e,this.matchReceive(e)}),this.timeoutTimer=setTimeout(()=>{this.trigger("timeout",{})},this.timeout)}hasReceived(e){return this.receivedResp&&this.receivedResp.status===
e}trigger(e,t){this.channel.trigger(this.refEvent,{status:e,response:t})}},Fr=class{constructor(e,t){this.callback=e,this.timerCalc=t,this.timer=null,this.tries=0}reset(){this.tries=0,clearTimeout(this.
timer)}scheduleTimeout(){clearTimeout(this.timer),this.timer=setTimeout(()=>{this.tries=this.tries+1,this.callback()},this.timerCalc(this.tries+1))}},Ol=class{constructor(e,t,i){this.state=oe.closed,this.
topic=e,this.params=kt(t||{}),this.socket=i,this.bindings=[],this.bindingRef=0,this.timeout=this.socket.timeout,this.joinedOnce=!1,this.joinPush=new Ni(this,fe.join,this.params,this.timeout),this.pushBuffer=
[],this.stateChangeRefs=[],this.rejoinTimer=new Fr(()=>{this.socket.isConnected()&&this.rejoin()},this.socket.rejoinAfterMs),this.stateChangeRefs.push(this.socket.onError(()=>this.rejoinTimer.reset())),
this.stateChangeRefs.push(this.socket.onOpen(()=>{this.rejoinTimer.reset(),this.isErrored()&&this.rejoin()})),this.joinPush.receive("ok",()=>{this.state=oe.joined,this.rejoinTimer.reset(),this.pushBuffer.
forEach(n=>n.send()),this.pushBuffer=[]}),this.joinPush.receive("error",()=>{this.state=oe.errored,this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.onClose(()=>{this.rejoinTimer.reset(),
this.socket.hasLogger()&&this.socket.log("channel",`close ${this.topic} ${this.joinRef()}`),this.state=oe.closed,this.socket.remove(this)}),this.onError(n=>{this.socket.hasLogger()&&this.socket.log("c\
hannel",`error ${this.topic}`,n),this.isJoining()&&this.joinPush.reset(),this.state=oe.errored,this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.joinPush.receive("timeout",()=>{this.
socket.hasLogger()&&this.socket.log("channel",`timeout ${this.topic} (${this.joinRef()})`,this.joinPush.timeout),new Ni(this,fe.leave,kt({}),this.timeout).send(),this.state=oe.errored,this.joinPush.reset(),
this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.on(fe.reply,(n,s)=>{this.trigger(this.replyEventName(s),n)})}join(e=this.timeout){if(this.joinedOnce)throw new Error("tried to join\
 multiple times. 'join' can only be called a single time per channel instance");return this.timeout=e,this.joinedOnce=!0,this.rejoin(),this.joinPush}onClose(e){this.on(fe.close,e)}onError(e){return this.
on(fe.error,t=>e(t))}on(e,t){let i=this.bindingRef++;return this.bindings.push({event:e,ref:i,callback:t}),i}off(e,t){this.bindings=this.bindings.filter(i=>!(i.event===e&&(typeof t>"u"||t===i.ref)))}canPush(){
return this.socket.isConnected()&&this.isJoined()}push(e,t,i=this.timeout){if(t=t||{},!this.joinedOnce)throw new Error(`tried to push '${e}' to '${this.topic}' before joining. Use channel.join() befor\
e pushing events`);let n=new Ni(this,e,function(){return t},i);return this.canPush()?n.send():(n.startTimeout(),this.pushBuffer.push(n)),n}leave(e=this.timeout){this.rejoinTimer.reset(),this.joinPush.
cancelTimeout(),this.state=oe.leaving;let t=()=>{this.socket.hasLogger()&&this.socket.log("channel",`leave ${this.topic}`),this.trigger(fe.close,"leave")},i=new Ni(this,fe.leave,kt({}),e);return i.receive(
"ok",()=>t()).receive("timeout",()=>t()),i.send(),this.canPush()||i.trigger("ok",{}),i}onMessage(e,t,i){return t}isMember(e,t,i,n){return this.topic!==e?!1:n&&n!==this.joinRef()?(this.socket.hasLogger()&&
this.socket.log("channel","dropping outdated message",{topic:e,event:t,payload:i,joinRef:n}),!1):!0}joinRef(){return this.joinPush.ref}rejoin(e=this.timeout){this.isLeaving()||(this.socket.leaveOpenTopic(
this.topic),this.state=oe.joining,this.joinPush.resend(e))}trigger(e,t,i,n){let s=this.onMessage(e,t,i,n);if(t&&!s)throw new Error("channel onMessage callbacks must return the payload, modified or unm\
odified");let r=this.bindings.filter(o=>o.event===e);for(let o=0;o<r.length;o++)r[o].callback(s,i,n||this.joinRef())}replyEventName(e){return`chan_reply_${e}`}isClosed(){return this.state===oe.closed}isErrored(){
return this.state===oe.errored}isJoined(){return this.state===oe.joined}isJoining(){return this.state===oe.joining}isLeaving(){return this.state===oe.leaving}},ji=class{static request(e,t,i,n,s,r,o){if(Se.
XDomainRequest){let a=new Se.XDomainRequest;return this.xdomainRequest(a,e,t,n,s,r,o)}else if(Se.XMLHttpRequest){let a=new Se.XMLHttpRequest;return this.xhrRequest(a,e,t,i,n,s,r,o)}else{if(Se.fetch&&Se.
AbortController)return this.fetchRequest(e,t,i,n,s,r,o);throw new Error("No suitable XMLHttpRequest implementation found")}}static fetchRequest(e,t,i,n,s,r,o){let a={method:e,headers:i,body:n},l=null,
c=null;return s&&(l=new AbortController,c=setTimeout(()=>l.abort(),s),a.signal=l.signal),Se.fetch(t,a).then(h=>h.text()).then(h=>this.parseJSON(h)).then(h=>{c&&clearTimeout(c),o&&o(h)}).catch(h=>{c&&clearTimeout(
c),h.name==="AbortError"&&r?r():o&&o(null)}),l}static xdomainRequest(e,t,i,n,s,r,o){return e.timeout=s,e.open(t,i),e.onload=()=>{let a=this.parseJSON(e.responseText);o&&o(a)},r&&(e.ontimeout=r),e.onprogress=
()=>{},e.send(n),e}static xhrRequest(e,t,i,n,s,r,o,a){e.open(t,i,!0),e.timeout=r;for(let[l,c]of Object.entries(n))e.setRequestHeader(l,c);return e.onerror=()=>a&&a(null),e.onreadystatechange=()=>{if(e.
readyState===Ll.complete&&a){let l=this.parseJSON(e.responseText);a(l)}},o&&(e.ontimeout=o),e.send(s),e}static parseJSON(e){if(!e||e==="")return null;try{return JSON.parse(e)}catch{return console&&console.
log("failed to parse JSON response",e),null}}static serialize(e,t){let i=[];for(var n in e){if(!Object.prototype.hasOwnProperty.call(e,n))continue;let s=t?`${t}[${n}]`:n,r=e[n];typeof r=="object"?i.push(
this.serialize(r,s)):i.push(encodeURIComponent(s)+"="+encodeURIComponent(r))}return i.join("&")}static appendParams(e,t){if(Object.keys(t).length===0)return e;let i=e.match(/\?/)?"&":"?";return`${e}${i}${this.
serialize(t)}`}},Ml=e=>{let t="",i=new Uint8Array(e),n=i.byteLength;for(let s=0;s<n;s++)t+=String.fromCharCode(i[s]);return btoa(t)},Il=e=>{let t=atob(e),i=new Uint8Array(t.length);for(let n=0;n<t.length;n++)
i[n]=t.charCodeAt(n);return i.buffer},Hl=e=>typeof e=="string"?e:Il(e.binary),Et=class{constructor(e,t){t&&t.length===2&&t[1].startsWith(Un)&&(this.authToken=atob(t[1].slice(Un.length))),this.endPoint=
null,this.token=null,this.skipHeartbeat=!0,this.reqs=new Set,this.messageTimers=new Set,this.awaitingBatchAck=!1,this.currentBatch=null,this.currentBatchTimer=null,this.batchBuffer=[],this.onopen=function(){},
this.onerror=function(){},this.onmessage=function(){},this.onclose=function(){},this.pollEndpoint=this.normalizeEndpoint(e),this.readyState=ae.connecting,setTimeout(()=>this.poll(),0)}normalizeEndpoint(e){
return e.replace("ws://","http://").replace("wss://","https://").replace(new RegExp("(.*)/"+jn.websocket),"$1/"+jn.longpoll)}endpointURL(){return ji.appendParams(this.pollEndpoint,{token:this.token})}closeAndRetry(e,t,i,n){
this.isActive()&&(this.stop(ae.connecting),this.onerror(e),this.isActive()&&this.emitClose(t,i,n))}ontimeout(){this.closeAndRetry("timeout",1005,"timeout",!1)}isActive(){return this.readyState===ae.open||
this.readyState===ae.connecting}poll(){if(!this.isActive())return;let e={Accept:"application/json"};this.authToken&&(e["X-Phoenix-AuthToken"]=this.authToken),this.ajax("GET",e,null,()=>this.ontimeout(),
t=>{if(t){var{status:i,token:n,messages:s}=t;if(i===410&&this.token!==null){this.closeAndRetry(410,3410,"session_gone",!1);return}this.token=n}else i=0;switch(i){case 200:s.forEach(r=>{let o=setTimeout(
()=>{this.messageTimers.delete(o),this.onmessage({data:Hl(r)})},0);this.messageTimers.add(o)}),this.poll();break;case 204:this.poll();break;case 410:this.readyState=ae.open,this.onopen({}),this.poll();
break;case 403:this.onerror(403),this.close(1008,"forbidden",!1);break;case 0:case 500:this.closeAndRetry(500,1011,"internal server error",!1);break;default:throw new Error(`unhandled poll status ${i}`)}})}send(e){
typeof e!="string"&&(e=Ml(e)),this.currentBatch?this.currentBatch.push(e):this.awaitingBatchAck?this.batchBuffer.push(e):(this.currentBatch=[e],this.currentBatchTimer=setTimeout(()=>{this.batchSend(this.
currentBatch),this.currentBatch=null},0))}batchSend(e,t=0){this.awaitingBatchAck=!0;let i=t+Rl,n=e.slice(t,i);this.ajax("POST",{"Content-Type":"application/x-ndjson"},n.join(`
`),()=>this.ontimeout(),s=>{!s||s.status!==200?this.closeAndRetry(s&&s.status,1011,"internal server error",!1):i<e.length?this.batchSend(e,i):this.batchBuffer.length>0?(this.batchSend(this.batchBuffer),
this.batchBuffer=[]):this.awaitingBatchAck=!1})}close(e,t,i){this.stop(ae.closed),this.emitClose(e,t,i)}stop(e){this.readyState=e;let t=this.reqs;this.reqs=new Set;for(let{req:i}of t)i&&i.abort();for(let i of this.
messageTimers)clearTimeout(i);this.messageTimers.clear(),this.batchBuffer=[],this.awaitingBatchAck=!1,clearTimeout(this.currentBatchTimer),this.currentBatchTimer=null,this.currentBatch=null}emitClose(e=1005,t,i=!0){
let n={code:e,reason:t,wasClean:i};typeof CloseEvent<"u"?this.onclose(new CloseEvent("close",n)):this.onclose(n)}ajax(e,t,i,n,s){let r={req:null};this.reqs.add(r);let o=()=>{this.reqs.delete(r)&&n()};
r.req=ji.request(e,this.endpointURL(),t,i,this.timeout,o,a=>{this.reqs.delete(r)&&s(a)})}};var $i={HEADER_LENGTH:1,META_LENGTH:4,KINDS:{push:0,reply:1,broadcast:2},encode(e,t){if(e.payload.constructor===ArrayBuffer)return t(this.binaryEncode(e));{let i=[e.join_ref,e.ref,e.topic,e.event,e.payload];
return t(JSON.stringify(i))}},decode(e,t){if(e.constructor===ArrayBuffer)return t(this.binaryDecode(e));{let[i,n,s,r,o]=JSON.parse(e);return t({join_ref:i,ref:n,topic:s,event:r,payload:o})}},binaryEncode(e){
let{join_ref:t,ref:i,event:n,topic:s,payload:r}=e,o=new TextEncoder,a=o.encode(t),l=o.encode(i),c=o.encode(s),h=o.encode(n);this.assertFieldSize(a.byteLength,"join_ref"),this.assertFieldSize(l.byteLength,
"ref"),this.assertFieldSize(c.byteLength,"topic"),this.assertFieldSize(h.byteLength,"event");let u=this.META_LENGTH+a.byteLength+l.byteLength+c.byteLength+h.byteLength,p=new ArrayBuffer(this.HEADER_LENGTH+
u),m=new Uint8Array(p),f=new DataView(p),b=0;f.setUint8(b++,this.KINDS.push),f.setUint8(b++,a.byteLength),f.setUint8(b++,l.byteLength),f.setUint8(b++,c.byteLength),f.setUint8(b++,h.byteLength),m.set(a,
b),b+=a.byteLength,m.set(l,b),b+=l.byteLength,m.set(c,b),b+=c.byteLength,m.set(h,b),b+=h.byteLength;var v=new Uint8Array(p.byteLength+r.byteLength);return v.set(m,0),v.set(new Uint8Array(r),p.byteLength),
v.buffer},assertFieldSize(e,t){if(e>255)throw new Error(`unable to convert ${t} to binary: must be less than or equal to 255 bytes, but is ${e} bytes`)},binaryDecode(e){let t=new DataView(e),i=t.getUint8(
0),n=new TextDecoder;switch(i){case this.KINDS.push:return this.decodePush(e,t,n);case this.KINDS.reply:return this.decodeReply(e,t,n);case this.KINDS.broadcast:return this.decodeBroadcast(e,t,n)}},decodePush(e,t,i){
let n=t.getUint8(1),s=t.getUint8(2),r=t.getUint8(3),o=this.HEADER_LENGTH+this.META_LENGTH-1,a=i.decode(e.slice(o,o+n));o=o+n;let l=i.decode(e.slice(o,o+s));o=o+s;let c=i.decode(e.slice(o,o+r));o=o+r;let h=e.
slice(o,e.byteLength);return{join_ref:a,ref:null,topic:l,event:c,payload:h}},decodeReply(e,t,i){let n=t.getUint8(1),s=t.getUint8(2),r=t.getUint8(3),o=t.getUint8(4),a=this.HEADER_LENGTH+this.META_LENGTH,
l=i.decode(e.slice(a,a+n));a=a+n;let c=i.decode(e.slice(a,a+s));a=a+s;let h=i.decode(e.slice(a,a+r));a=a+r;let u=i.decode(e.slice(a,a+o));a=a+o;let p=e.slice(a,e.byteLength),m={status:u,response:p};return{
join_ref:l,ref:c,topic:h,event:fe.reply,payload:m}},decodeBroadcast(e,t,i){let n=t.getUint8(1),s=t.getUint8(2),r=this.HEADER_LENGTH+2,o=i.decode(e.slice(r,r+n));r=r+n;let a=i.decode(e.slice(r,r+s));r=
r+s;let l=e.slice(r,e.byteLength);return{join_ref:null,ref:null,topic:o,event:a,payload:l}}},Dl=class{constructor(e,t){this.socket=e,this.transport=t,this.joins=new WeakMap,this.pings=new Map,this.closing=
!1,this.ended=!1,this.channelsErrored=!1,this.closeHandled=!1,t.onopen=()=>{this.isCurrent()&&e.onConnOpen()},t.onerror=i=>{this.isCurrent()&&e.onConnError(i)},t.onmessage=i=>{this.isCurrent()&&e.onConnMessage(
i)},t.onclose=i=>{this.isCurrent()&&!this.closeHandled&&(this.closeHandled=!0,e.onConnClose(i))}}isCurrent(){return this.socket.connection===this}isOpen(){return this.transport.readyState===ae.open}isConnecting(){
return this.transport.readyState===ae.connecting}carried(e,t=e.joinRef()){return this.joins.has(e)&&this.joins.get(e)===t}close(e,t){this.closing=!0,this.transport.onerror=function(){},e?this.transport.
close(e,t||""):this.transport.close()}},Nr=class{constructor(e,t={}){this.stateChangeCallbacks={open:[],close:[],error:[],message:[]},this.channels=[],this.sendBuffer=[],this.ref=0,this.fallbackRef=null,
this.fallbackErrorRef=null,this.fallbackHealthCheck=null,this.timeout=t.timeout||_l,this.transport=t.transport||Se.WebSocket||Et,this.primaryPassedHealthCheck=!1,this.longPollFallbackMs=t.longPollFallbackMs,
this.fallbackTimer=null,this.sessionStore=t.sessionStorage||Se&&Se.sessionStorage,this.establishedConnections=0,this.defaultEncoder=$i.encode.bind($i),this.defaultDecoder=$i.decode.bind($i),this.closeWasClean=
!0,this.binaryType=t.binaryType||"arraybuffer",this.connection=null,this.connectClock=1,this.visibilityConnection=null,this.transport!==Et?(this.encode=t.encode||this.defaultEncoder,this.decode=t.decode||
this.defaultDecoder):(this.encode=this.defaultEncoder,this.decode=this.defaultDecoder);let i=null;ue&&ue.addEventListener&&(ue.addEventListener("pagehide",n=>{this.connection&&!this.connection.ended&&
(this.disconnect(),i=this.connectClock)}),ue.addEventListener("pageshow",n=>{i===this.connectClock&&(i=null,this.connect())}),ue.addEventListener("visibilitychange",()=>{this.handleVisibilityChange()}),
ue.document&&ue.document.addEventListener("resume",()=>{this.handleVisibilityChange()})),this.heartbeatIntervalMs=t.heartbeatIntervalMs||3e4,this.rejoinAfterMs=n=>t.rejoinAfterMs?t.rejoinAfterMs(n):[1e3,
2e3,5e3][n-1]||1e4,this.reconnectAfterMs=n=>t.reconnectAfterMs?t.reconnectAfterMs(n):[10,50,100,150,200,250,500,1e3,2e3][n-1]||5e3,this.reconnectWhenHidden=t.reconnectWhenHidden||!1,this.logger=t.logger||
null,!this.logger&&t.debug&&(this.logger=(n,s,r)=>{console.log(`${n}: ${s}`,r)}),this.longpollerTimeout=t.longpollerTimeout||2e4,this.params=kt(t.params||{}),this.endPoint=`${e}/${jn.websocket}`,this.
vsn=t.vsn||xl,this.heartbeatTimeoutTimer=null,this.heartbeatTimer=null,this.pendingHeartbeatRef=null,this.reconnectTimer=new Fr(()=>{if(this.pageHidden&&!this.reconnectWhenHidden){this.log("Not reconn\
ecting as page is hidden!"),this.teardown();return}this.teardownAndReconnect(()=>this.connect())},this.reconnectAfterMs),this.authToken=t.authToken&&kt(t.authToken)}get conn(){return this.connection&&
this.connection.transport}get pageHidden(){return ue&&ue.document?ue.document.visibilityState==="hidden":!1}handleVisibilityChange(){if(this.pageHidden){this.visibilityConnection=null;return}let e=this.
connection;e&&e===this.visibilityConnection&&e.isConnecting()||!this.isConnected()&&!this.closeWasClean&&(this.reconnectTimer.reset(),this.teardownAndReconnect(()=>{this.connect(),this.visibilityConnection=
this.connection}))}getLongPollTransport(){return Et}replaceTransport(e){let t=++this.connectClock;this.closeWasClean=!0,clearTimeout(this.fallbackTimer),this.reconnectTimer.reset(),this.transport=e;let i=this.
connection;if(i){let n=i.isOpen();this.connection=null,i.ended=!0,i.close(),this.clearHeartbeats(),n&&this.triggerChanError("connection_closed",i)}return t}protocol(){return location.protocol.match(/^https/)?
"wss":"ws"}endPointURL(){let e=ji.appendParams(ji.appendParams(this.endPoint,this.params()),{vsn:this.vsn});return e.charAt(0)!=="/"?e:e.charAt(1)==="/"?`${this.protocol()}:${e}`:`${this.protocol()}:/\
/${location.host}${e}`}disconnect(e,t,i){this.connectClock++,this.closeWasClean=!0,clearTimeout(this.fallbackTimer),this.reconnectTimer.reset(),this.connection&&(this.connection.ended=!0),this.teardown(
e,t,i)}connect(e){e&&(console&&console.log("passing params to connect is deprecated. Instead pass :params to the Socket constructor"),this.params=kt(e)),!(this.connection&&!this.connection.ended)&&(this.
longPollFallbackMs&&this.transport!==Et?this.connectWithFallback(Et,this.longPollFallbackMs):this.transportConnect())}log(e,t,i){this.logger&&this.logger(e,t,i)}hasLogger(){return this.logger!==null}onOpen(e){
let t=this.makeRef();return this.stateChangeCallbacks.open.push([t,e]),t}onClose(e){let t=this.makeRef();return this.stateChangeCallbacks.close.push([t,e]),t}onError(e){let t=this.makeRef();return this.
stateChangeCallbacks.error.push([t,e]),t}onMessage(e){let t=this.makeRef();return this.stateChangeCallbacks.message.push([t,e]),t}ping(e){if(!this.isConnected())return!1;let t=this.makeRef(),i=Date.now();
return this.connection.pings.set(t,()=>e(Date.now()-i)),this.push({topic:"phoenix",event:"heartbeat",payload:{},ref:t}),!0}transportName(e){return e===Et?"LongPoll":e.name}transportConnect(){let e=this.
connection;this.connectClock++,this.closeWasClean=!1,clearTimeout(this.reconnectTimer.timer);let t;this.authToken&&(t=["phoenix",`${Un}${btoa(this.authToken()).replace(/=/g,"")}`]);let i=new this.transport(
this.endPointURL(),t);i.binaryType=this.binaryType,i.timeout=this.longpollerTimeout,this.connection=new Dl(this,i),e&&e.isOpen()&&this.triggerChanError("connection_closed",e)}getSession(e){return this.
sessionStore&&this.sessionStore.getItem(e)}storeSession(e,t){this.sessionStore&&this.sessionStore.setItem(e,t)}connectWithFallback(e,t=2500){this.cancelFallback();let i=!1,n=!0,s,r,o=()=>r===this.connectClock&&
!this.closeWasClean,a=this.transportName(e),l=c=>{this.log("transport",`falling back to ${a}...`,c),this.off([s]),n=!1,this.replaceTransport(e)===this.connectClock&&this.transportConnect()};if(this.getSession(
`phx:fallback:${a}`))return l("memorized");this.fallbackTimer=setTimeout(l,t),s=this.fallbackErrorRef=this.onError(c=>{o()&&(this.log("transport","error",c),n&&!i&&(clearTimeout(this.fallbackTimer),l(
c)))}),this.fallbackRef=this.onOpen(()=>{if(!n){if(this.transport!==e||this.closeWasClean)return;let c=this.transportName(e);return this.primaryPassedHealthCheck||this.storeSession(`phx:fallback:${c}`,
"true"),this.log("transport",`established ${c} fallback`)}o()&&(i=!0,clearTimeout(this.fallbackTimer),this.fallbackTimer=setTimeout(l,t))}),this.fallbackHealthCheck=()=>{o()&&this.ping(c=>{this.log("t\
ransport","connected to primary after",c),this.primaryPassedHealthCheck=!0,clearTimeout(this.fallbackTimer)})},this.transportConnect(),r=this.connectClock}cancelFallback(){clearTimeout(this.fallbackTimer),
this.off([this.fallbackRef,this.fallbackErrorRef]),this.fallbackHealthCheck=null}clearHeartbeats(){clearTimeout(this.heartbeatTimer),clearTimeout(this.heartbeatTimeoutTimer),this.pendingHeartbeatRef=null}onConnOpen(){
this.hasLogger()&&this.log("transport",`${this.transportName(this.transport)} connected to ${this.endPointURL()}`),this.closeWasClean=!1,this.establishedConnections++,this.fallbackHealthCheck&&this.fallbackHealthCheck(),
this.flushSendBuffer(),this.reconnectTimer.reset(),this.resetHeartbeat(),this.stateChangeCallbacks.open.forEach(([,e])=>e())}heartbeatTimeout(){if(this.pendingHeartbeatRef){let e=this.connection;if(this.
pendingHeartbeatRef=null,this.hasLogger()&&this.log("transport","heartbeat timeout. Attempting to re-establish connection"),this.closeWasClean=!1,e&&e.close(Pl,"heartbeat timeout"),!this.stillUses(e)||
(this.triggerChanError("heartbeat_timeout"),!this.stillUses(e)))return;this.teardownAndReconnect(()=>this.reconnectTimer.scheduleTimeout())}}resetHeartbeat(){this.conn&&this.conn.skipHeartbeat||(this.
clearHeartbeats(),this.heartbeatTimer=setTimeout(()=>this.sendHeartbeat(),this.heartbeatIntervalMs))}teardownAndReconnect(e){let t=this.connection,i=this.connectClock;this.teardown(()=>{i!==this.connectClock||
t&&t.ended||e()})}stillUses(e){return this.connection===e&&!(e&&e.ended)}teardown(e,t,i){let n=this.connection;if(!n)return e&&e();this.clearHeartbeats(),this.waitForBufferDone(n.transport,()=>{if(!n.
closing){let s=!n.isConnecting();n.close(t,i),s&&this.triggerChanError("connection_closed",n)}this.waitForSocketClosed(n.transport,()=>{this.connection===n&&(this.connection=null),e&&e()})})}waitForBufferDone(e,t,i=1){
if(i===5||!e.bufferedAmount||e.readyState!==ae.open){t();return}setTimeout(()=>{this.waitForBufferDone(e,t,i+1)},150*i)}waitForSocketClosed(e,t,i=1){if(i===5||e.readyState===ae.closed){t();return}setTimeout(
()=>{this.waitForSocketClosed(e,t,i+1)},150*i)}onConnClose(e){let t=this.connection;this.hasLogger()&&this.log("transport","close",e),this.clearHeartbeats();let i=!!(t&&t.closing);this.triggerChanError(
"connection_closed",t),this.stillUses(t)&&!i&&!this.closeWasClean&&this.reconnectTimer.scheduleTimeout(),this.stateChangeCallbacks.close.forEach(([,n])=>n(e))}onConnError(e){let t=this.connection;this.
hasLogger()&&this.log("transport","error",e);let i=this.transport,n=this.establishedConnections;this.stateChangeCallbacks.error.forEach(([,s])=>{s(e,i,n)}),this.triggerChanError("connection_error",t)}triggerChanError(e,t=this.
connection){let i=!1;t&&!t.isOpen()&&(i=t.channelsErrored,t.channelsErrored=!0),this.channels.map(s=>[s,s.joinRef()]).forEach(([s,r])=>{s.joinRef()===r&&(t&&(i||!t.isCurrent())&&!t.carried(s,r)||s.isErrored()||
s.isLeaving()||s.isClosed()||s.trigger(fe.error,{source:"transport",reason:e}))})}connectionState(){switch(this.conn&&this.conn.readyState){case ae.connecting:return"connecting";case ae.open:return"op\
en";case ae.closing:return"closing";default:return"closed"}}isConnected(){return this.connectionState()==="open"}remove(e){this.off(e.stateChangeRefs),this.channels=this.channels.filter(t=>t!==e)}off(e){
for(let t in this.stateChangeCallbacks)this.stateChangeCallbacks[t]=this.stateChangeCallbacks[t].filter(([i])=>e.indexOf(i)===-1)}channel(e,t={}){let i=new Ol(e,t,this);return this.channels.push(i),i}push(e,t){
if(this.hasLogger()){let{topic:i,event:n,payload:s,ref:r,join_ref:o}=e;this.log("push",`${i} ${n} (${o}, ${r})`,s)}this.isConnected()?this.send(e,t):this.sendBuffer.push(()=>{this.isOutdated(e,t)||this.
send(e,t)})}send(e,t){let i=this.connection;t&&e.event===fe.join&&i.joins.set(t,e.join_ref),this.encode(e,n=>{!i.isCurrent()||!i.isOpen()||e.event!==fe.leave&&this.isOutdated(e,t)||i.transport.send(n)})}isOutdated(e,t){
return!!t&&(e.join_ref!==t.joinRef()||t.isClosed())}makeRef(){let e=this.ref+1;return e===this.ref?this.ref=0:this.ref=e,this.ref.toString()}sendHeartbeat(){this.pendingHeartbeatRef&&!this.isConnected()||
(this.pendingHeartbeatRef=this.makeRef(),this.push({topic:"phoenix",event:"heartbeat",payload:{},ref:this.pendingHeartbeatRef}),this.heartbeatTimeoutTimer=setTimeout(()=>this.heartbeatTimeout(),this.heartbeatIntervalMs))}flushSendBuffer(){
this.isConnected()&&this.sendBuffer.length>0&&(this.sendBuffer.forEach(e=>e()),this.sendBuffer=[])}onConnMessage(e){let t=this.connection,i=t&&t.isOpen();this.decode(e.data,n=>{if(t!==this.connection||
i&&!t.isOpen())return;let{topic:s,event:r,payload:o,ref:a,join_ref:l}=n;a&&a===this.pendingHeartbeatRef&&(this.clearHeartbeats(),this.heartbeatTimer=setTimeout(()=>this.sendHeartbeat(),this.heartbeatIntervalMs)),
this.hasLogger()&&this.log("receive",`${o.status||""} ${s} ${r} ${a&&"("+a+")"||""}`,o);let c=this.channels;for(let p=0;p<c.length;p++){let m=c[p];m.isMember(s,r,o,l)&&m.trigger(r,o,a,l)}let h=this.stateChangeCallbacks.
message;for(let p=0;p<h.length;p++){let[,m]=h[p];m(n)}let u=a&&t.pings.get(a);u&&(t.pings.delete(a),u())})}leaveOpenTopic(e){let t=this.channels.find(i=>i.topic===e&&(i.isJoined()||i.isJoining()));t&&
(this.hasLogger()&&this.log("transport",`leaving duplicate topic "${e}"`),t.leave())}};var $r=[10,50,100,150,200,250,500,1e3,2e3,5e3];function jr(e,t){return($r[Math.ceil(e/t)-1]??$r.at(-1))/t}var Wr={heartbeatIntervalMs:2**31-1},qr={waxwing_line:1},Bn=1e4,Fl=7e3,Ur=3e4,Br=1e3,Nl=131072,$l=8,jl=6e4,Vr=e=>nt()+Math.min(e/$l,jl),Ui=class{constructor(t){w(this,"socket",t);w(this,"heard",0);w(this,
"lastHeartbeat",0);w(this,"pending");w(this,"download",0);w(this,"upload",0);w(this,"timer");t.onOpen(()=>{this.lastHeartbeat=nt(),this.upload=0,this.hear(0),this.check(!1)}),t.onMessage(({topic:n,event:s,
payload:r})=>{let o=s==="phx_large"&&n==="phoenix";this.hear(o?Vr(r.bytes):0)});let i=t.encode.bind(t);t.encode=(n,s)=>i(n,r=>{let o=typeof r=="string"?r.length:r.byteLength;o>=Nl&&(this.upload=Math.max(
this.upload,Vr(o))),s(r)})}stop(){te.clearTimeout(this.timer)}hear(t){this.heard=nt(),this.pending=void 0,this.download=t}check(t){let{socket:i,upload:n}=this;if(this.stop(),!i.isConnected())return;let s=nt(),
r=!this.pending&&s-this.heard>=Bn;r&&(this.pending={until:s+Fl,wasLate:!1}),(r||s-this.lastHeartbeat>=Ur)&&(this.lastHeartbeat=s,i.ping(()=>this.upload===n&&(this.upload=0)));let{pending:o}=this,a=o?Math.
max(o.until,this.download,n):this.heard+Bn;if(o&&s>=a){if(!t||o.wasLate)return this.reconnect();o.wasLate=!0,a=o.until=s+Br}a=Math.min(a,s+Bn,this.lastHeartbeat+Ur),this.timer=te.setTimeout(()=>this.check(
nt()-a>Br),Math.ceil(a-s))}reconnect(){let{socket:t}=this;t.triggerChanError(),t.disconnect(()=>t.connect())}};var Ul=new TextEncoder;function Jr(e,[t,i,...n]){if(t!==0&&t!==e.length)return;let s=new Uint8Array(t+i);s.set(e.subarray(0,t));let[r,o]=[t,0];for(let a=0;a<n.length;a++){let l=n[a];if(typeof l=="stri\
ng"){let{read:c,written:h}=Ul.encodeInto(l,s.subarray(r));if(c<l.length)return;r+=h}else{let c=r+Number(n[++a]);if(o+=l,!(o>=0&&o<r&&c<=s.length))return;for(;r<c;)s[r++]=s[o++]}}return r===s.length?s.
slice(t):void 0}var At="waxwing:flash",Bl=8e3,Vl=2e3,Wl=new Set(`bad_argument bad_upload busy channel_lost connection_lost draining error exception forbidden
  handler_down handler_no_answer handler_refused invalid_event invalid_timer no_route no_state
  not_found payload_too_large rate_limited state_too_large token_expired too_many_events
  unknown_event unknown_part unknown_topic`.split(/\s+/)),ql=`
:where(#waxwing-notices) { position: fixed; inset: auto 0 1rem; margin: 0 auto; padding: 0;
  width: fit-content; max-width: min(40rem, 90vw); border: 0; background: none;
  pointer-events: none }
:where(.waxwing-notice) { margin: .5rem 0 0; padding: .6rem 1rem; border-radius: .4rem;
  font: 1rem/1.4 system-ui, sans-serif; overflow-wrap: anywhere; color: #fff; background: #334155 }
:where(.waxwing-notice[data-kind=error]) { background: #b91c1c }
:where(.waxwing-notice[data-kind=success]) { background: #166534 }`,St=new Map,qn=new WeakSet,Qe,Vn,Bi,zr=()=>window.waxwing?.notices!==!1&&!window.liveSocket?.isUnloaded();function Kr(){K(J,({reason:e="\
error",message:t})=>{if(!zr())return;let i=!Wl.has(e)&&typeof t=="string"&&t!==e&&t,n=dt(e,dt("error",i||"That did not work. Please try again.")),s=e==="exception"&&t?` ${t}`:"";ei(Vn),Vn=Wn({text:n+s,
kind:"error"})}),K(At,e=>{ei(Vn),Wn(e)}),addEventListener("submit",({target:e})=>{let t=e instanceof Element&&e.hasAttribute("phx-submit")&&D(e);t&&[...St.keys()].some(({id:i})=>i===t.id)&&Yr()}),T("a\
nswer",(e,t,{diff:i,redirect:n})=>{!n||!i?.e||(Xr(i.e.filter(([s])=>s===At).map(([,s])=>s)),i.e=i.e.filter(([s])=>s!==At))}),T("entered",()=>{for(let e of document.querySelectorAll("#waxwing-notices"))
e!==Qe&&e.remove()}),Xr([]).forEach(Wn)}function Gr(e,t){if(!t)return void qn.delete(e);Tt(e,!1),qn.add(e)}function Tt(e,t){if(!(t===St.has(e)||qn.has(e))){if(t)return void St.set(e,setTimeout(Yr,Vl));
clearTimeout(St.get(e)),St.delete(e),St.size===0&&ei(Bi)}}function Xr(e){let t=Te();try{let i=t?.getItem(At);return e.length>0?t?.setItem(At,JSON.stringify(e)):t?.removeItem(At),[...JSON.parse(i??"[]")]}catch(i){
return L(`a flash is lost, because sessionStorage has failed: ${String(i)}`),[]}}function Yr(){Bi?.isConnected||!zr()||(ei(Bi),Bi=Qr(dt("offline","Connection lost. Reconnecting\u2026"),"offline"))}function Wn({
text:e="",kind:t="info"}){let i=Qr(e,t);return setTimeout(()=>ei(i),Bl),i}function Qr(e,t){let i=document.createElement("p");return i.className="waxwing-notice",i.dataset.kind=t,i.setAttribute("role",
["error","offline"].includes(t)?"alert":"status"),i.textContent=e,document.body.append(Qe??(Qe=Jl())),Qe.showPopover?.(),Qe.appendChild(i)}function ei(e){e?.remove(),Qe?.firstChild||Qe?.remove()}function Jl(){
if(document.adoptedStyleSheets){let e=new CSSStyleSheet;e.replaceSync(ql),document.adoptedStyleSheets=[e,...document.adoptedStyleSheets]}return Object.assign(document.createElement("div"),{id:"waxwing\
-notices",popover:"manual"})}var Xl=14700,Jn={status:"ignored"},zl=["token_expired","removed","revoked"],Kl=["unauthenticated","live_off"],Gl=["handler_down","handler_no_answer","busy"],Yl=/^(?:\s|<!--(?:(?!-->)[^])*-->)*<(tr|td|th|tbody|thead|tfoot)[\s>]/i,
Ql=new TextDecoder("utf-8",{ignoreBOM:!0}),Vi=class{constructor(t,i,n,s,r){w(this,"id",t);w(this,"token",i);w(this,"renewal",r);w(this,"channel");w(this,"isStateRefused",!1);w(this,"html",new Uint8Array);
w(this,"seal");w(this,"hasFormFailed",!1);w(this,"sentToken","");w(this,"untriedToken");w(this,"isLink",!1);w(this,"waiting",new Set);w(this,"reported",new Set);let o=this.channel=s(()=>this.joinPayload(
n())),a=o.push.bind(o);o.part=this,o.push=(l,c)=>(this.root&&B("push",this.root,c),this.observe(a(l,c,Xl))),o.onMessage=(l,c,h)=>o.state==="leaving"||o.state==="closed"?c:l==="diff"?o.state==="joined"?
this.complete(c):{}:l==="phx_reply"?this.onReply(c,h):(l==="phx_error"&&this.onError(c??{}),l?.startsWith("chan_reply_")&&c.status==="timeout"?this.onTimeout(l):c),o.onClose(()=>{r.remove(this),Tt(this,
!1)}),r.add(this),Tt(this,!0)}get root(){return document.getElementById(this.id)}get isLive(){return this.channel.state==="joined"&&this.sentToken===this.token}setToken(t){this.token=this.untriedToken=
t,this.root?.setAttribute("data-phx-session",t);let{channel:i}=this;i.state==="joined"&&this.sendToken(),i.state==="errored"&&i.socket.isConnected()&&(i.rejoinTimer.reset(),i.rejoin())}sendToken(){this.
sentToken=this.token,this.channel.push("access_token",{access_token:this.token}).receive("ok",()=>this.onAccepted()).receive("error",()=>this.joinAgain())}onAccepted(){this.untriedToken=void 0,this.renewal.
onAccepted()}joinPayload(t){this.sentToken=this.token,this.isLink=!!t.redirect;let{token:i,seal:n}=this,s=t.url&&location.href,r=window.liveSocket?.version();return{...t,url:s,session:i,seal:n,delta:1,
pieces:1,version:r}}observe(t){return t.event==="access_token"?t:(this.waiting.add(t),t.receive("ok",()=>this.waiting.delete(t)))}onReply(t,i){let{status:n,response:s={}}=t;if(this.channel.state==="jo\
ining"&&i===this.channel.joinRef())return this.root?n==="ok"?this.onJoined(t):s.redirect||this.isLink?t:this.onRefused(s):Jn;let r=[...this.waiting].find(a=>a.ref===i);if(r&&n!=="ok")return{status:"ok",
response:this.failure(r,s)};if(r&&Ti.has(r.payload())){let a=s.diff?.e?.find(([l])=>l===J);if(a)return{status:n,response:a[1]}}r?.payload().meta?._target&&s.diff&&this.onFormChanged(s.diff);let{seal:o}=this;
return s.diff&&this.complete(s.diff),r&&this.root&&B("answer",this.root,r.payload(),s,o!==this.seal),t}onFormChanged({e:t=[]}){let i=t.some(([s,r])=>s===J&&Gl.includes(r.reason??"")),n=[...this.waiting].
filter(s=>!Xe.has(s.payload()));i&&n.length>1||(i&&!this.hasFormFailed&&queueMicrotask(()=>this.joinAgain()),this.hasFormFailed=i)}onJoined(t){let i=this.html.length===0;this.html=new Uint8Array;let n=this.
complete(t.response?.rendered??{});document.querySelector("title")||(n.t??(n.t="")),i&&this.checkElement(n[0]??"");for(let s of this.root?.querySelectorAll(`[${Ge}]`)??[])delete se(s)[Ge];return Ci(n,
()=>this.root&&B("joined",this.root)),Tt(this,!1),this.reported.clear(),this.isStateRefused=!1,queueMicrotask(()=>{this.sentToken===this.token?this.onAccepted():this.sendToken()}),t}checkElement(t){let i=Yl.
exec(t)?.[1];if(!i||this.root?.localName!=="div")return;L(`${this.id} is a <div>, which can't contain <${i}>; set the part's \`element\`, such as "tr", and render only that element's content`)}onRefused(t){
return this.reportJoin(t),this.isStateRefused=this.seal!==void 0&&!Kl.includes(t.reason??""),this.renewal.soon(),this.joinAgain(),Jn}onTimeout(t){return[this.channel.joinRef(),...[...this.waiting].map(
({ref:n})=>n)].some(n=>t===`chan_reply_${n}`)&&this.joinAgain(),Jn}onError(t){Tt(this,!0);let i=zl.includes(t.reason??"");i&&this.sentToken===this.token&&this.renewal.soon();let n=i&&this.sentToken!==
this.untriedToken;this.channel.state==="joining"&&!t.source&&!n&&this.reportJoin(t);for(let s of[...this.waiting])s.event==="live_patch"?(s.cancelTimeout(),this.channel.pushBuffer.includes(s)||this.channel.
pushBuffer.push(s)):s.trigger("ok",this.failure(s,{reason:"connection_lost"}))}joinAgain(){let{channel:t}=this;t.state!=="joined"&&t.state!=="joining"||t.trigger("phx_error",{source:"script"})}reportJoin(t){
let i=t.reason??"";this.reported.has(i)||Bt(`${this.id} can't join yet`,t),this.reported.add(i)}failure(t,{reason:i,message:n}){if(Ti.has(t.payload()))return{reason:i,message:n};let{event:s}=t.payload();
return{diff:this.complete({e:[[J,{reason:i,message:n,event:s}]]})}}complete(t){let{delta:i,seal:n}=t;delete t.delta,delete t.seal,this.seal=n??this.seal;for(let[r,o]of t.e??[]){if(r!==J)continue;let a=o.
event?`the event "${o.event}"`:"the new address";Bt(`${a} of ${this.id} has failed`,o),o.reason==="token_expired"&&this.renewal.soon()}if(t[0]!==void 0&&(this.html=new TextEncoder().encode(t[0])),(i||
0 in t)&&this.root&&B("html",this.root,t.e??[]),!i)return t;let s=Jr(this.html,i);return s?t[0]=Ql.decode(this.html=s):(L(`a change of ${this.id} does not fit its HTML, so the part joins again`),queueMicrotask(
()=>this.joinAgain())),t}};var Wi="data-waxwing-source",Xn="data-waxwing-from";var zn=[];function Zr(){for(let e of["htmx:beforeSwap","htmx:before:swap"])addEventListener(e,t=>Zl(t.detail??{}),!0)}function Zl({xhr:e,serverResponse:t,requestConfig:i,ctx:n}){let s=t??n?.text,r=e?.
responseURL??n?.response?.raw?.url;!r||!s?.includes("data-phx-session")||!(i?new URL(i.path,document.baseURI).pathname!==new URL(r).pathname:n?.response?.raw?.redirected)&&(i?.verb??n?.request?.method)?.
toLowerCase()!=="get"||(zn.unshift({html:s,address:r}),zn.splice(8))}function eo(e,t){let i=e.closest(`[${Wi}]`)?.getAttribute(Wi);if(!i&&e.hasAttribute(Xn))return;let n=i?{address:i}:ec(e,t);e.setAttribute(
Xn,JSON.stringify({...n,address:new URL(n.address,document.baseURI).href}))}function ec(e,t){let i=zn.find(({html:s})=>s.includes(e.dataset.phxSession));if(i)return{address:i.address,headers:{"hx-requ\
est":"true"}};let n=!t&&e.closest("turbo-frame[src]");return n?{address:n.getAttribute("src"),headers:{"turbo-frame":n.id}}:{address:location.href,isGuess:!t}}var to=e=>JSON.parse(e.getAttribute(Xn)??
"null");var io=1e3,tc=3e4,no=2e4,so=3600,ic=1e4,Kn="waxwing:reloaded",nc=[408,425,429],sc=["data-waxwing-uploads","data-waxwing-csrf"],Ct=new Map,ti;function ro(e){ti===void 0&&(ti=Te()?.getItem(Kn)?performance.
now()+ic:0,Te()?.setItem(Kn,""),document.addEventListener("visibilitychange",()=>{document.visibilityState==="visible"&&Ct.forEach(n=>n.wake())}));let t=to(e)??{address:location.href,isGuess:!0},i=JSON.
stringify(t);return Ct.has(i)||Ct.set(i,new Gn(t)),Ct.get(i)}var Gn=class{constructor(t){w(this,"source",t);w(this,"parts",new Set);w(this,"timer");w(this,"dueAt",1/0);w(this,"dueDate",1/0);w(this,"la\
stAt",-1/0);w(this,"requests",0);w(this,"isBusy",!1);w(this,"isFailing",!1)}wake(){let t=this.dueDate-Date.now();t<=0||[...this.parts].some(i=>!i.isLive)?this.soon():this.renewAt(performance.now()+t)}add(t){
this.parts.add(t),this.plan(t.token)}remove(t){!this.parts.delete(t)||this.parts.size>0||(clearTimeout(this.timer),Ct.delete(JSON.stringify(this.source)))}soon(){if(this.isBusy)return;let t=Math.min(io*
2**Math.max(this.requests-1,0),tc);this.renewAt(this.lastAt+t*(1+Math.random()/4))}onAccepted(){!this.isFailing&&[...this.parts].every(t=>t.isLive)&&(this.requests=0)}plan(t){let{iat:i=NaN,exp:n=NaN}=yt(
t),s=n>i?Math.min(n-i,24*so):so;this.renewAt(performance.now()+Math.max(s*(600+200*Math.random()),io))}renewAt(t){t>=this.dueAt||(this.dueAt=t,this.dueDate=Date.now()+t-performance.now(),clearTimeout(
this.timer),this.timer=setTimeout(()=>{this.renew()},Math.max(t-performance.now(),0)))}async renew(){if(this.dueAt=this.dueDate=1/0,this.parts.size===0||this.isBusy)return;this.isBusy=!0;let t=await this.
load().catch(r=>{this.isFailing||L(`no new tokens from ${this.source.address}, still trying: ${r.message}`)});if(this.isBusy=!1,this.isFailing=!t,this.lastAt=performance.now(),this.requests+=1,!t)return this.
soon();let i=[];for(let r of this.parts){let o=t.getElementById(r.id),a=o?.dataset.phxSession;if(a&&yt(a).sub!==yt(r.token).sub)return this.reload(r);if(!a&&this.source.isGuess&&r.isLive){let l=`set ${Wi}\
 on an element around it to the address that renders it`;L(`${this.source.address} lacks ${r.id}, so the page reloads when its token expires; ${l}`);continue}if(Gr(r,!a),!a||r.isStateRefused){i.push(r);
continue}for(let l of sc){let c=o.getAttribute(l);c===null?r.root?.removeAttribute(l):r.root?.setAttribute(l,c)}r.setToken(a),this.plan(a)}let n=r=>!i.includes(r)&&r.root&&xr(r.root),s=[...Ct.values()].
flatMap(({parts:r})=>[...r]);i[0]&&!s.some(n)&&this.reload(i[0])}async load(){let t=await fetch(this.source.address,{headers:{accept:"text/html",...this.source.headers},redirect:"manual",cache:"no-sto\
re",signal:AbortSignal.timeout(no)}),{status:i}=t;if(i>=500||nc.includes(i))throw new Error(`the status is ${i}`);return new DOMParser().parseFromString(await t.text(),"text/html")}reload(t){if(ti&&performance.
now()<ti)return this.renewAt(ti);Te()?.setItem(Kn,"true"),console.info(`waxwing: the page reloads, because its user no longer gets ${t.id}`),history.replaceState(history.state,"",location.href),location.
reload(),this.isBusy=!0,setTimeout(()=>{this.isBusy=!1,this.soon()},no)}};var rc=2500,oo=[500,1e3,2e3,5e3],oc=3e4,ac=5e3,lc=5e3,ao=e=>e*(.5+Math.random()/2),ii=class extends Nr{constructor(i,n){super(i,{...Wr,timeout:oc,longPollFallbackMs:rc,reconnectWhenHidden:!0,reconnectAfterMs:()=>ao(
jr(this.attempts+1,1)),rejoinAfterMs:s=>ao(oo[s-1]??oo.at(-1)),...n,params:()=>({tab:this.tab,...qr}),sessionStorage:{getItem:()=>null,setItem(){}}});w(this,"address",i);w(this,"tab","");w(this,"first\
Transport");w(this,"parts",new Set);w(this,"isWanted",!1);w(this,"idleTimer");w(this,"attempts",0);w(this,"outageTimer");this.firstTransport=this.transport,new Ui(this),this.onMessage(()=>{this.attempts=
0}),this.onOpen(()=>{clearTimeout(this.outageTimer),this.outageTimer=void 0})}connect(){this.isWanted=!0,!this.isConnected()&&(this.attempts+=1,this.transport=this.firstTransport,this.outageTimer??(this.
outageTimer=setTimeout(()=>this.reportOutage(),lc)),super.connect())}disconnect(i,n,s){this.isWanted=!1,super.disconnect(i,n,s)}connectParts(){this.parts.size>0&&!this.isWanted&&this.connect()}part(i,n,s){
let r=a=>this.channel(`lv:${i.id}`,a),o=new Vi(i.id,n,s,r,ro(i));return this.parts.add(o),clearTimeout(this.idleTimer),o.channel.onClose(()=>{this.parts.delete(o),this.parts.size===0&&(this.idleTimer=
setTimeout(()=>this.rest(),ac))}),o.channel}rest(){clearTimeout(this.outageTimer),this.outageTimer=void 0,this.disconnect()}reportOutage(){let i=`that \`origins\` in waxwing.app.toml allows ${location.
origin}`;L(`no connection to ${this.address}, still trying; check that nodes run, and ${i}`)}};var qi=class extends ir{constructor(i,n){super(i,ii,n);w(this,"address",i);w(this,"options",n);w(this,"holds",Pr);w(this,"isSameSelect",wr);w(this,"tab","");w(this,"sockets",new Map)}reloadWithJitter(){}channel(i,n){
let s=document.getElementById(i.slice(3)),r=s?.dataset.phxSession;return r?this.socketOf(r).part(s,r,n):this.socket.channel(i,n)}connect(){super.connect(),this.connectParts()}connectParts(){for(let i of this.
sockets.values())i.connectParts()}disconnect(i){for(let n of this.sockets.values())n!==this.socket&&n.disconnect();super.disconnect(i)}isConnected(){return(this.main?.channel.socket??this.socket).isConnected()}socketOf(i){
let{iss:n,namespace:s}=yt(i),{sockets:r}=this,o=JSON.stringify([n,s]),a=r.get(o);return a||(a=r.size===0?this.socket:new ii(this.address,this.options),a.tab=`${this.tab}${r.size||""}`,r.set(o,a)),a}};var Xi="data-waxwing-output",lo="data-waxwing-progress",cc=1<<20,hc=5e4,dc=3,zi=1e3,uc=new Map([["no_history",'add `history` and `history_events` to the rule "lv:*" in waxwing.app.toml'],["unknown_top\
ic","add the topic to the `topics` of the part"],["invalid_event","upgrade the nodes"]]),Yn=new WeakMap,co=new WeakMap,xt=new WeakMap,ni=new WeakMap,Ki=class{constructor(t){w(this,"id",t);w(this,"piec\
es",[]);w(this,"held",new Map);w(this,"newest");w(this,"length",0);w(this,"isLost",!1)}add(t){let{pieces:i,held:n}=this;if(Number.isFinite(t.progress)&&t.n>(this.newest?.n??-1)&&(this.newest=t),!(this.
isLost||t.n<i.length||n.has(t.n))){for(let{text:s,html:r}of t.add??[])this.length+=(r??s??"").length;if(this.length>cc||t.n>=hc)return L("an output has more than 1 MiB or 50,000 pieces, so only render\
s show it; send less"),this.giveUp();n.set(t.n,t);for(let s;s=n.get(i.length);n.delete(s.n))i.push(s)}}giveUp(){this.isLost=!0,this.pieces.length=0,this.held.clear()}},Qn=class{constructor(t,i){w(this,
"root",t);w(this,"topic",i);w(this,"outputs",[]);w(this,"bars",[]);w(this,"run",new Ki(-1));w(this,"isReplaying",!1);w(this,"isDue",!1);w(this,"hasReported",!1);w(this,"position","")}add(t){t.run>this.
run.id&&(this.run=new Ki(t.run)),t.run===this.run.id&&Number.isInteger(t.n)&&this.run.add(t)}show(){let{run:t,topic:i}=this,n=t.newest?.progress;for(let s of n===void 0?[]:this.bars)s.setAttribute("va\
lue",String(n*Number(s.getAttribute("max")??1)));for(let s of this.outputs){let r=ni.get(s);if(t.pieces.length===0){r&&(s.innerHTML=r.rendered),ni.delete(s);continue}let o=r?.rendered??s.innerHTML,a=r?.
run===t?r.count:0;a===0&&s.replaceChildren();for(let{text:l="",html:c}of t.pieces.slice(a).flatMap(({add:h})=>h??[]))c!==void 0?s.append(fo(c)):s.lastChild instanceof Text?s.lastChild.appendData(l):s.
append(l);ni.set(s,{run:t,topic:i,count:t.pieces.length,rendered:o})}}async replay(){if(this.isDue=!0,!this.isReplaying){this.isReplaying=!0;for(let t=0;this.isUsed&&(this.isDue||this.run.held.size>0);){
this.isDue=!1;let i=await this.read(),n=uc.get(i??"");i&&!n?this.isDue=!0:this.run.held.size>0&&(this.position="",++t%dc===0&&this.run.giveUp()),this.show(),(i||this.run.held.size>0)&&await new Promise(
s=>setTimeout(s,zi)),n&&this.isUsed&&!this.hasReported&&(this.hasReported=!0,L(`${this.root.id} can't read the output of ${this.topic} (${i}); ${n}`))}this.isReplaying=!1}}get isUsed(){return this.root.
isConnected&&this.outputs.length+this.bars.length>0}async read(){let{root:t,topic:i}=this;for(let n=!0;n&&this.isUsed;){let s=()=>_e(t)?Tn(t,"replay",{topic:i,since:this.position}):void 0,r=Promise.resolve(
co.get(t)).then(s);co.set(t,r);let o=await r;if(!o?.pieces)return o?.reason??"busy";for(let a of o.pieces)this.add(a);this.position=o.position??"",n=o.more??!1}}};function uo(){T("joined",e=>ho(e,!0)),
T("patched",e=>ho(e,!1)),T("element",fc),K("waxwing:pieces",({part:e,topic:t,pieces:i})=>{let n=document.getElementById(e);if(!n)return;let s=Yn.get(n)?.get(t);for(let r of i)"list"in r?mc(n,r):s?.add(
r),"failed"in r&&r.failed&&r.run>=(s?.run.id??0)&&dispatchEvent(new CustomEvent(`phx:${J}`,{detail:{reason:"work_failed"}}));s?.show(),s?.run.held.size&&!s.isReplaying&&s.replay()})}function ho(e,t){let i=Yn.
get(e),n=new Map;for(let s of i?.values()??[])Object.assign(s,{outputs:[],bars:[]});for(let s of e.querySelectorAll(`[${Xi}], [${lo}]`)){let r=s.getAttribute(Xi)||s.getAttribute(lo);if(!r)continue;let o=n.
get(r)??i?.get(r)??new Qn(e,r);n.set(r,o),(s.getAttribute(Xi)?o.outputs:o.bars).push(s)}Yn.set(e,n);for(let[s,r]of n)r.show(),(t||!i?.has(s)&&_e(e))&&r.replay()}function fc(e,t){let i=ni.get(e);if(i){
if(t.getAttribute(Xi)!==i.topic)return void ni.delete(e);i.rendered=t.innerHTML,t.replaceChildren();for(let n of e.childNodes)t.append(n.cloneNode(!0))}}async function pc(e){let t=xt.has(e);if(xt.set(
e,!0),!t){for(let i=zi;xt.get(e)&&e.isConnected;){if(_e(e)){xt.set(e,!1);let s=await Tn(e,"event",{type:"timer",event:"waxwing:render",value:{}});s?.reason&&(L(`${e.id} can't render a row in its local\
e (${s.reason}), and tries again`),xt.set(e,!0)),i=s?.reason?Math.min(2*i,30*zi):zi}await new Promise(n=>setTimeout(n,i))}xt.delete(e)}}function mc(e,t){let{list:i,html:n="",at:s,remove:r,locale:o}=t,
a=Ji(e,i);if(!a)return;if(o!==void 0&&o!==(e.dataset.waxwingLocale??"")&&!a.closest(he))return void pc(e);let{children:c}=fo(n),h=c.length===1?c[0]:void 0,u=r??h?.getAttribute("id");if(!u)return L(`a \
row for #${i} is dropped; send exactly one element, with an id`);let p=s==="start"?"prepend":"append",m=se(a.closest(`[${Ge}]`)??a)[Ge];if(m instanceof Element){let[y,A]=[Ji(m,u),h?[h.cloneNode(!0)]:[]];
y?y.replaceWith(...A):(m.id===i?m:Ji(m,i))?.[p](...A)}let f=Ji(a,u),b=/data-waxwing-(output|progress|event|upload)/.test(n+f?.outerHTML),v=se(e).view;if(f&&h)xi(f,h);else if(f)f.remove(),v.afterElementsRemoved(
[f]);else if(h){a[p](h);for(let y of[h,...h.querySelectorAll("*")])B("added",y),v.maybeAddNewHook(y),v.maybeMounted(y)}b&&B("patched",e)}function Ji(e,t){return t?e.querySelector(`#${CSS.escape(t)}`):
null}function fo(e){return Object.assign(document.createElement("template"),{innerHTML:e}).content}function po(){let e=new WeakSet;T("entered",(t,{isRestored:i})=>i&&e.add(t)),T("joined",t=>e.delete(t)&&queueMicrotask(()=>gc(t)))}function gc(e){let t=new Set;for(let i of[...P.keys()].filter(n=>e.contains(
n))){let{form:n,type:s}=i;!n||["hidden","file"].includes(s)||G(V(i),N(i))||n.getAttribute("phx-auto-recover")!=="ignore"&&(i.hasAttribute("phx-change")?i.dispatchEvent(new Event("input",{bubbles:!0})):
n.hasAttribute("phx-change")&&t.add(n))}t.forEach(ar)}var Zn="data-phx-main",vc="data-phx-root-id",vo=new WeakMap,es=new WeakSet,mo=new WeakSet,bc=e=>e instanceof Element&&(e.matches(ht)||e.querySelector(ht));function wc({type:e,target:t,addedNodes:i,removedNodes:n}){
return e==="attributes"?!0:t instanceof Element&&D(t)&&!t.closest(he)?!1:[...i,...n].some(bc)}function bo(e){let t=e;Zr(),addEventListener("popstate",r=>kc(t,r.state)),go(t,!0);let i=document.querySelector(
ht)!==null;e.connect();let n=(r=!0)=>{e.isUnloaded()||(yc(t,r)||setTimeout(()=>n(!1)),go(t,!1)&&!i&&(i=!0,t.bindNav(),t.bindForms()),e.connectParts())};new MutationObserver(r=>r.some(wc)&&n()).observe(
document,{subtree:!0,childList:!0,attributeFilter:["data-phx-session"]})}function yc(e,t){let i=!0;for(let[n,s]of Object.entries(e.roots)){let{el:r,channel:o}=s;if(!(r.isConnected&&r.id===n&&r.dataset.
phxSession===o.part?.token||s.isDead||s.redirect)){if(t&&!r.isConnected&&!document.getElementById(n)){i=!1;continue}s.destroy(),delete e.roots[n],B("left",r)}}return i}function go(e,t){let i=[...document.
querySelectorAll(ht)].filter(l=>{let c=e.roots[l.id]?.el;return l===(c?.isConnected?c:document.getElementById(l.id))?!0:(mo.has(l)||L(`the page has ${l.id} twice, and only the first is live; give them\
 different args`),mo.add(l),l.removeAttribute(Zn),!1)}),n=i.filter(l=>!e.roots[l.id]);for(let l of n)vo.set(l,location.pathname),l.hasAttribute(Zn)&&es.add(l),eo(l,t);let s=Ec(i,e.main?.el);for(let l of i)
l.toggleAttribute(Zn,l===s);let[r]=performance.getEntriesByType("navigation"),o=t&&r?.type==="back_forward";for(let l of n)B("entered",l,{follows:es.has(l),isRestored:o||l.hasAttribute(vc)});n.length>
0&&(e.registerNewLocation(location),e.href=location.href,e.joinRootViews());let a=Object.values(e.roots);return e.main=(s?e.roots[s.id]:a.find(l=>l.isDead))??null,s&&B("main",s),n.length>0}function Ec(e,t){
let i=e.filter(r=>vo.get(r)===location.pathname),s=[i.filter(r=>es.has(r)),i].find(r=>r.length>0)??e;return s.find(r=>r===t)??s[0]}function kc(e,t){t?.turbo||t?.htmx?e.registerNewLocation(location):t?.
type==="patch"&&t.id!==e.main?.el.id&&(e.registerNewLocation(location),location.reload())}var Sc="[data-waxwing-event], [data-waxwing-after], [data-waxwing-every]",Ac=250,Tc=864e5,wo=8,yo=new WeakMap;function ko(){T("joined",Eo),T("patched",Eo)}function Eo(e){let t=yo.get(e),i=new Map,n=0;
for(let s of e.querySelectorAll(Sc)){let{waxwingEvent:r="",waxwingAfter:o,waxwingEvery:a}=s.dataset,l=s.getAttributeNames().filter(y=>y.startsWith("phx-value-")),c=Object.fromEntries(l.sort().map(y=>[
y.replace("phx-value-",""),s.getAttribute(y)])),[h,u,p]=[s.getAttribute("id"),Number(a??o),!o],m;!h||!r?m="give it an id and data-waxwing-event":!o==!a?m="give it either data-waxwing-after or data-wax\
wing-every":u>=Ac&&u<=Tc?++n>wo&&(m=`a part has at most ${wo} timers; remove some`):m="choose 250 to 86,400,000 milliseconds";let f=JSON.stringify([h,r,o,a,c,m]),b=t?.get(f)??i.get(f),v=b??{event:r,value:c,
ms:u,repeats:p,state:"ended"};if(i.set(f,v),b)Ao(e,v);else if(!m)So(e,v);else{let y={reason:"invalid_timer",message:m,event:r};Bt(`the timer "${h??r}" of ${e.id} does not run`,y),dispatchEvent(new CustomEvent(
`phx:${J}`,{detail:y}))}}for(let[s,r]of t??[])i.has(s)||(r.state="ended",clearTimeout(r.handle));yo.set(e,i)}function So(e,t){t.state="waiting",t.handle=setTimeout(()=>{t.state="due",Ao(e,t)},t.ms)}async function Ao(e,t){
t.state!=="due"||!_e(e)||(t.state="sent",await Ut(e,"event",{type:"timer",event:t.event,value:t.value}),t.repeats&&t.state==="sent"&&So(e,t))}var Cc=[["application/vnd.ms-excel",".csv","text/csv"],["application/x-zip-compressed",".zip","application/zip"]];function To(e,t,i){let n=Cc.find(([s,r])=>s===e&&t.toLowerCase().endsWith(r));return n&&
!i.includes(e)?n[2]:e}function Co(e,t){let i=Object.keys(e),n=/\[([^[\]]+)\]$/.exec(t)?.[1]??t.slice(t.lastIndexOf("-")+1);return[t,n].find(s=>i.includes(s))}var xc="data-waxwing-uploads",_o="data-waxwing-upload-error",Rc=["image/png","image/jpeg","image/gif","image/webp"],_c=50*6e4,xo=6e4,Po={reason:"upload_failed",message:"The upload has failed. Please t\
ry again."},Pc={reason:"upload_forbidden",message:"This field does not accept files."},ts={reason:"file_too_large",message:"The file is too large."},si=new WeakMap,Gi=new WeakMap,oi=new WeakMap,is=new Map,
Ro=new WeakSet,Lc=0;function Lo(){window.addEventListener("submit",Ic,!0),window.addEventListener("change",Mc,!0),Oc(),T("submit",(e,t)=>{for(let[i,n]of ai(e)){is.set(i,e);for(let s of n)t.append(`_up\
load:${i}`,si.get(s)?.reference??"")}}),T("reset",e=>{oi.get(e)?.abort();for(let t of[...ai(e).values()].flat())si.delete(t);Gi.delete(e),ns(e)}),T("patched",e=>{e.querySelectorAll("form").forEach(ns)}),
K(J,({reason:e})=>{e==="bad_upload"&&(si=new WeakMap)}),K("waxwing:upload_error",({field:e,...t})=>{let i=is.get(e);i?Rt(ri(i),e,t):L(`no form has sent the upload "${e}", so its error is not shown`)})}
function Oc(){let e=i=>[...Fe(i)??[]].forEach(n=>Ro.add(n));Object.defineProperty(HTMLInputElement.prototype,"files",{...Pn,get(){return e(this),Fe(this)}});let t;addEventListener("submit",i=>t=i,!0),
addEventListener("formdata",({target:i})=>{t?.eventPhase&&Yi(i).forEach(e)},!0),addEventListener("submit",i=>{let n=i.target;if(!(!n.matches('[phx-submit]:not([action]:not([action=""]))')||!D(n)))for(let s of Yi(
n)){if(!qt(s)||s.matches("[phx-hook], :disabled")||rs(n,s.name))continue;let o=[...Fe(s)].some(a=>!Ro.has(a));Rt(n,s.name,o?Pc:{}),o&&(L(`the file in "${s.name}" can't be sent; add the field to the \`u\
ploads\` of the part`),i.preventDefault(),i.stopImmediatePropagation())}})}function Mc({target:e}){if(!(e instanceof HTMLInputElement)||e.type!=="file"||!e.form)return;let{form:t,name:i}=e,n=ai(t).get(
i);n&&(oi.get(t)?.abort(),is.set(i,t),Rt(t,i,Oo(t,i,n)))}function Ic(e){let t=e.target;if(t instanceof HTMLFormElement&&t.hasAttribute("phx-submit")&&D(t)){if(!oi.has(t)){let i=ai(t),n=!0;for(let[s,r]of i){
let o=Oo(t,s,r);o.reason&&(n=!1),Rt(t,s,{...o,progress:r[0]&&r.every(ss)?1:0})}if(n&&[...i.values()].flat().every(ss))return;n&&Hc(t,e.submitter)}e.preventDefault(),e.stopImmediatePropagation()}}async function Hc(e,t){
let i=new AbortController;oi.set(e,i);let n=await Dc(e,i.signal).finally(()=>oi.delete(e)),s=ri(e);if(!n||!s.isConnected)return;let r=({type:a,name:l,value:c})=>a===t?.type&&l===t.name&&c===t.value,o=mt(
s);s.requestSubmit(t?.form===s?t:o.find(r))}async function Dc(e,t){for(let[i,n]of ai(e)){let s=n.reduce((a,{size:l})=>a+l,0)||1,r=0,o=a=>Rt(ri(e),i,{progress:(r+a)/s});for(let a of n){if(!ss(a)){let l=Mo(
ri(e));if(!l)return!1;let{reference:c,...h}=await Fc(l,i,a,t,o);if(t.aborted)return!1;if(!c)return Rt(ri(e),i,h),!1;si.set(a,{reference:c,until:Date.now()+_c})}r+=a.size,o(0)}}return!0}function Fc({url:e,
ticket:t},i,n,s,r){let o=new URL(e,location.href);o.searchParams.set("field",i),o.searchParams.set("name",n.name);let a=new XMLHttpRequest,l=()=>a.abort(),c=setTimeout(l,xo);return s.addEventListener(
"abort",l),a.upload.onprogress=({loaded:h})=>{clearTimeout(c),c=setTimeout(l,xo),r(h)},a.open("POST",o),a.responseType="json",a.setRequestHeader("content-type","application/octet-stream"),a.setRequestHeader(
"x-upload-ticket",t),a.setRequestHeader("x-upload-type",Io(n)),a.send(n),new Promise(h=>{a.onloadend=()=>{clearTimeout(c);let[u,p]=[a.status,a.response];if(p?.reference||p?.reason)return h(p);u&&L(`${e}\
 answers an upload with ${u}; check the route and the proxy`),h(u===413?ts:Po)}})}function Oo(e,t,i){let{max_size:n,max_files:s,types:r=[]}=rs(e,t);if(i.length>s)return{reason:"too_many_files",message:`\
Choose at most ${s} ${s===1?"file":"files"}.`};if(i.some(c=>c.size>n)){let c=n<1e6?`${n/1e3} kB`:`${Math.floor(n/1e5)/10} MB`;return{...ts,message:`${ts.message} The limit is ${c}.`}}let o=r.flatMap(c=>c===
"image/*"?Rc:c.toLowerCase()),a=c=>[c,c.replace(/\/.*/,"/*")].some(h=>o.includes(h)),l=i.map(c=>To(Io(c),c.name,o));return o.length===0||l.every(a)?{}:{reason:"bad_file_type",message:`Choose a file of\
 the type ${o.join(", ")}.`}}function Rt(e,t,i){Gi.set(e,(Gi.get(e)??new Map).set(t,i)),ns(e)}function ns(e){for(let t of Yi(e)){let{progress:i=0,reason:n,message:s}=Gi.get(e)?.get(t.name)??{},r=c=>{let h=`\
[${c}="${CSS.escape(t.name)}"]`,u=()=>D(e)?.querySelector(`${h}:not(form *)`);return e.querySelector(h)??u()},o=r("data-waxwing-upload");o?.setAttribute("value",String(i*Number(o.getAttribute("max")??
1)));let a=r(_o)??(n?Nc(t):void 0);if(!a||!(n||a.hasAttribute("data-reason")))continue;let l=n==="refused"?s:void 0;a.textContent=n?l??dt(n,s??Po.message):"",n?a.setAttribute("data-reason",n):a.removeAttribute(
"data-reason")}}function Nc(e){let t=`waxwing-upload-error-${++Lc}`,i=Object.assign(document.createElement("span"),{id:t,role:"alert"});return i.setAttribute(_o,e.name),e.after(i),i}function rs(e,t){let i=Mo(
e)?.fields??{},n=Co(i,t);return n===void 0?void 0:i[n]}function ai(e){let t=new Map;for(let i of Yi(e))i.matches(":disabled")&&i.dataset.phxDisabled!=="false"||!rs(e,i.name)||t.set(i.name,[...t.get(i.
name)??[],...Fe(i)]);return t}function Yi(e){return mt(e).filter(i=>i.type==="file"&&i.name)}function Mo(e){return JSON.parse(D(e)?.getAttribute(xc)??"null")}function ri(e){let t=e.isConnected||document.
getElementById(e.getAttribute("id")??"");return t instanceof HTMLFormElement?t:e}var ss=e=>(si.get(e)?.until??0)>Date.now(),Io=e=>e.type||"application/octet-stream";var Ho=document.currentScript??document.querySelector('script[src*="/v1/live.js"]');async function Do(){if(window.liveSocket)return;let{url:e=$c(),...t}=window.waxwing??{};if(!e)return L("the script c\
an't tell where the nodes are; load it from a node, or set window.waxwing.url to the nodes' address for pages");lr(),vr(),Ar(),Rr(),Hr(),po(),br(),Kr(),ko(),uo(),Lo(),t.dom=rr(t.dom);let i=new URL(`${e.
replace(/\/$/,"")}/v1/live`,location.href).href,n=new qi(i.replace(/^http/,"ws"),t);window.liveSocket=n,n.tab=await fs(Te()??us(),"live-tab"),n.isDebugEnabled()||n.disableDebug(),bo(n)}function $c(){let e=Ho instanceof
HTMLScriptElement?Ho.src:"";return/^(https?:\/\/[^?#]+)\/v1\/live\.js(?:[?#]|$)/.exec(e)?.[1]}window.liveSocket||cr();document.readyState==="complete"?Do():new Promise(t=>{document.addEventListener("D\
OMContentLoaded",t),window.addEventListener("load",t)}).then(Do);})();
