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
"use strict";(()=>{var al=Object.defineProperty;var ll=(e,t,i)=>t in e?al(e,t,{enumerable:!0,configurable:!0,writable:!0,value:i}):e[t]=i;var w=(e,t,i)=>ll(e,typeof t!="symbol"?t+"":t,i);var te=globalThis;var yt=()=>te.performance?.now()??Date.now();async function On(e,t){let i,n=new Promise((s,r)=>{i=te.setTimeout(()=>r(new Error(`no answer within ${e/1e3} s`)),e)});try{return await Promise.race([t,n])}finally{te.clearTimeout(i)}}var rr=3e3;function Me(){try{return te.sessionStorage??void 0}catch{return}}function lr(){let e=new Map;return{getItem:t=>e.get(t),setItem:(t,i)=>e.set(t,i)}}var or=0;async function cr(e,t="tab"){let i=`\
waxwing:${t}:${or}`;or+=1;try{let n=await On(rr,e.getItem(i))||ar();if(e===Me()&&te.addEventListener){let s=()=>{e.setItem(i,"")};s(),te.addEventListener("pageshow",s),te.addEventListener("pagehide",()=>{
e.setItem(i,n)})}else await On(rr,e.setItem(i,n));return n}catch{return ar()}}function ar(){let e=new Uint8Array(16);return te.crypto?te.crypto.getRandomValues(e):e.forEach((t,i)=>e[i]=Math.floor(Math.
random()*256)),Array.from(e,t=>t.toString(16).padStart(2,"0")).join("")}var Nr="consecutive-reloads",cl=10,dl=5e3,hl=1e4,ul=3e4,Ur=["phx-click-loading","phx-change-loading","phx-submit-loading","phx-keydown-loading","phx-keyup-loading","phx-blur-loading","phx-focus-loadin\
g","phx-hook-loading"],Mn="phx-drop-target-active",ue="data-phx-component",xt="data-phx-view",In="data-phx-link",fl="track-static",dr="data-phx-link-state",He="data-phx-ref-loading",ie="data-phx-ref-s\
rc",I="data-phx-ref-lock",hr="phx-pending-refs",jr="track-uploads",De="data-phx-upload-ref",Yn="data-phx-preflighted-refs",pl="data-phx-done-refs",$r="data-phx-error-refs",Li="drop-target",Bn="data-ph\
x-active-refs",Di="phx:live-file:updated",Br="data-phx-skip",Vn="data-phx-id",ur="data-phx-prune",fr="phx-connected",Ze="phx-loading",Et="phx-error",pr="phx-client-error",Jt="phx-server-error",Je="dat\
a-phx-parent-id",Qn="data-phx-main",Ie="data-phx-root-id",qn="viewport-top",Wn="viewport-bottom",ml="viewport-overrun-target",gl="trigger-action",ji="phx-has-focused",vl=["text","textarea","number","e\
mail","password","search","tel","url","date","time","datetime-local","color","range"],Vr=["checkbox","radio"],ti="phx-has-submitted",Te="data-phx-session",ii=`[${Te}]`,Jn="data-phx-sticky",rt="data-ph\
x-static",Xn="data-phx-readonly",St="data-phx-disabled",mr="disable-with",$i="data-phx-disable-with-restore",et="hook",bl="debounce",wl="throttle",Bi="update",yl="patch-focused",Fi="stream",Xt="data-p\
hx-stream",Zn="data-phx-portal",ot="data-phx-teleported",Xe="data-phx-teleported-src",Ni="data-phx-runtime-hook",El="data-phx-pid",kl="key",Ee="phxPrivate",gr="auto-recover",vr="no-unused-field",Oi="p\
hx:live-socket:debug",Hn="phx:live-socket:profiling",Dn="phx:live-socket:latency-sim",Mi="phx:nav-history-position",Sl="progress",br="mounted",wr="__phoenix_reload_status__",Al=1,Fn=3,Tl=200,xl=500,Cl="\
phx-",Rl=3e4,Kt="debounce-trigger",zt="throttled",yr="debounce-prev-key",_l={debounce:300,throttle:300},Er=[He,ie,I],oe="s",Nn="r",J="c",F="k",ke="kc",kr="km",Sr="e",Ar="r",Tr="t",Ve="p",kt="stream",Pl="\
phx:live-view:diagnostic",Ll=1,Ol=class{constructor(e,t,i){let{chunk_size:n,chunk_timeout:s}=t;this.liveSocket=i,this.entry=e,this.offset=0,this.chunkSize=n,this.chunkTimeout=s,this.chunkTimer=null,this.
errored=!1,this.uploadChannel=i.channel(`lvu:${e.ref}`,{token:e.metadata()})}error(e){if(!this.errored){if(this.entry.view.cancelSubmit(this.entry.fileEl.form,{reason:"upload-failed",inputs:[this.entry.
fileEl]}),this.uploadChannel.leave(),this.errored=!0,this.chunkTimer!=null&&clearTimeout(this.chunkTimer),e==="writer_error"){this.entry.fail(e,!1);return}this.entry.error(e)}}upload(){this.uploadChannel.
onError(e=>this.error(e)),this.uploadChannel.join().receive("ok",e=>this.readNextChunk()).receive("error",({reason:e})=>this.error(e))}isDone(){return this.offset>=this.entry.file.size}readNextChunk(){
let e=new window.FileReader,t=this.entry.file.slice(this.offset,this.chunkSize+this.offset),i=()=>{this.entry.view.logError("upload.read-failed","Read error: "+(e.error||"aborted"),{entry:this.entry,offset:this.
offset}),this.error("failed")};e.onerror=i,e.onabort=i,e.onload=n=>{this.offset+=n.target.result.byteLength,this.pushChunk(n.target.result)},e.readAsArrayBuffer(t)}pushChunk(e){this.uploadChannel.isJoined()&&
this.uploadChannel.push("chunk",e,this.chunkTimeout).receive("ok",()=>{this.entry.progress(this.offset/this.entry.file.size*100),this.isDone()||(this.chunkTimer=setTimeout(()=>this.readNextChunk(),this.
liveSocket.getLatencySim()||0))}).receive("error",({reason:t})=>this.error(t)).receive("timeout",()=>this.error("timeout"))}},qr=e=>{window.dispatchEvent(new CustomEvent(Pl,{detail:{version:Ll,...e}}))},
Ae=(e,t,i,n)=>{console.error&&console.error(t,i),qr({level:"error",code:e,message:t,metadata:i,...n})},xr=(e,t)=>{let i;try{i=new URL(e,window.location.href)}catch{throw new Error(`expected ${t} desti\
nation to be a valid URL, got: ${e}`)}if(i.origin!==window.location.origin)throw new Error(`cannot ${t} to "${e}" because its origin does not match the current origin "${window.location.origin}". Use \
window.location directly for cross-origin navigation.`)},ei=e=>{try{return new URL(e,document.baseURI).href}catch{return e}},We=e=>{let t=typeof e;return t==="number"||t==="string"&&/^(0|[1-9]\d*)$/.test(
e)};function Ml(e=Ae){let t=new Map,i=document.querySelectorAll("*[id]");for(let n=0,s=i.length;n<s;n++){let r=i[n].id,o=t.get(r);o?e("dom.duplicate-id",`Multiple IDs detected: ${r}. Ensure unique ele\
ment ids.`,{id:r,elements:[o,i[n]]},{attribution:"app"}):t.set(r,i[n])}}function Il(e,t=Ae){let i=new Set;Object.keys(e).forEach(n=>{let s=document.getElementById(n);s&&s.parentElement&&s.parentElement.
getAttribute("phx-update")!=="stream"&&i.add(s.parentElement)}),i.forEach(n=>{let s=n.id;t("dom.invalid-stream-container",`The stream container with id "${s}" is missing the phx-update="stream" attrib\
ute. Ensure it is set for streams to work properly.`,{id:s,container:n},{attribution:"app"})})}var Hl=(e,t,i,n)=>{e.liveSocket.isDebugEnabled()&&console.log(`${e.id} ${t}: ${i} - `,n)},Gt=e=>typeof e==
"function"?e:function(){return e},Ui=e=>JSON.parse(JSON.stringify(e)),Wr=e=>"structuredClone"in window?structuredClone(e):JSON.parse(JSON.stringify(e)),st=(e,t,i)=>{let n=e;do{if(n.matches(`[${t}]`)&&
!("disabled"in n&&n.disabled))return n;n=n.parentElement}while(n!==null&&n.nodeType===1&&!(i&&i.isSameNode(n)||n.matches(ii)));return null},tt=e=>e!==null&&typeof e=="object"&&!(e instanceof Array),Dl=(e,t)=>JSON.
stringify(e)===JSON.stringify(t),Cr=e=>{for(let t in e)return!1;return!0},At=(e,t)=>e&&t(e),Fl=function(e,t,i,n){e.forEach(s=>{new Ol(s,i.config,n).upload()})},Nl=e=>{if(e.dataTransfer.types){for(let t=0;t<
e.dataTransfer.types.length;t++)if(e.dataTransfer.types[t]==="Files")return!0}return!1},Ul={canPushState(){return typeof history.pushState<"u"},dropLocal(e,t,i){return e.removeItem(this.localKey(t,i))},
updateLocal(e,t,i,n,s){let r=this.getLocal(e,t,i),o=this.localKey(t,i),a=r===null?n:s(r);return e.setItem(o,JSON.stringify(a)),a},getLocal(e,t,i){return JSON.parse(e.getItem(this.localKey(t,i)))},updateCurrentState(e){
this.canPushState()&&history.replaceState(e(history.state||{}),"",window.location.href)},pushState(e,t,i){if(this.canPushState()){if(i!==window.location.href){if(t.type=="redirect"&&t.scroll){let n=history.
state||{};n.scroll=t.scroll,history.replaceState(n,"",window.location.href)}delete t.scroll,history[e+"State"](t,"",i||null),window.requestAnimationFrame(()=>{let n=this.getHashTargetEl(window.location.
hash);n?n.scrollIntoView():t.type==="redirect"&&window.scroll(0,0)})}}else i&&this.redirect(i)},setCookie(e,t,i){let n=typeof i=="number"?` max-age=${i};`:"";document.cookie=`${e}=${t};${n} path=/`},deleteCookie(e){
document.cookie=`${e}=; max-age=-1; path=/`},redirect(e,t=null,i=n=>{window.location.href=n}){t&&this.setCookie("__phoenix_flash__",t,60),i(e)},localKey(e,t){return`${e}-${t}`},getHashTargetEl(e){let t=e.
toString().substring(1);if(t!=="")return document.getElementById(t)||document.querySelector(`a[name="${t}"]`)}},G=Ul,nt={byId(e){return document.getElementById(e)||Ae("dom.element-not-found",`no id fo\
und for ${e}`,{id:e},{attribution:"internal"})},elementFromTarget(e){return e instanceof Node?e.nodeType===Node.ELEMENT_NODE?e:e.parentElement:null},removeClass(e,t){e.classList.remove(t),e.classList.
length===0&&e.removeAttribute("class")},all(e,t,i){if(!e)return[];let n=Array.from(e.querySelectorAll(t));return i&&n.forEach(i),n},isUploadInput(e){return e.type==="file"&&e.getAttribute(De)!==null},
isAutoUpload(e){return e.hasAttribute("data-phx-auto-upload")},findUploadInputs(e){let t=e.id,i=this.all(document,`input[type="file"][${De}][form="${CSS.escape(t)}"]`);return this.all(e,`input[type="f\
ile"][${De}]`).concat(i)},findComponent(e,t,i=document){return i.querySelector(`[${xt}="${CSS.escape(e)}"][${ue}="${t}"]`)},getComponent(e,t,i=document){let n=this.findComponent(e,t,i);if(!n)throw new Error(
`no component found matching viewId ${e} and cid ${t}`);return n},isPhxDestroyed(e){return!!(e.id&&nt.private(e,"destroyed"))},wantsNewTab(e,t=e.target){let i=e.ctrlKey||e.shiftKey||e.metaKey||e.button&&
e.button===1,n=t instanceof HTMLAnchorElement&&t.hasAttribute("download"),s=e.submitter&&e.submitter.hasAttribute("formtarget")?e.submitter.getAttribute("formtarget"):t.getAttribute("target"),r=s!==null&&
s.toLowerCase()==="_blank",o=s!==null&&s!==""&&!s.startsWith("_");return i||r||n||o},isUnloadableFormSubmit(e){return e.target&&e.target.getAttribute("method")==="dialog"||e.submitter&&e.submitter.getAttribute(
"formmethod")==="dialog"?!1:!e.defaultPrevented&&!this.wantsNewTab(e)},isNewPageClick(e,t){let i=e.target instanceof HTMLAnchorElement?e.target.getAttribute("href"):null,n;if(e.defaultPrevented||i===null||
this.wantsNewTab(e)||i.startsWith("mailto:")||i.startsWith("tel:")||e.target.isContentEditable)return!1;try{n=new URL(i)}catch{try{n=new URL(i,t)}catch{return!0}}return n.host===t.host&&n.protocol===t.
protocol&&n.pathname===t.pathname&&n.search===t.search?n.hash===""&&!n.href.endsWith("#"):n.protocol.startsWith("http")},markPhxChildDestroyed(e){this.isPhxChild(e)&&e.setAttribute(Te,""),this.putPrivate(
e,"destroyed",!0)},findPhxChildrenInFragment(e,t){if(!new RegExp(Je,"i").test(e))return[];let i=document.createElement("template");return i.innerHTML=e,this.findPhxChildren(i.content,t)},isIgnored(e,t){
return(e.getAttribute(t)||e.getAttribute("data-phx-update"))==="ignore"},isPhxUpdate(e,t,i){return e.getAttribute&&i.indexOf(e.getAttribute(t))>=0},findPhxSticky(e){return this.all(e,`[${Jn}]`)},findPhxChildren(e,t){
return this.all(e,`${ii}[${Je}="${CSS.escape(t)}"]`)},findExistingParentCIDs(e,t){let i=new Set,n=new Set,s=CSS.escape(e);return t.forEach(r=>{this.all(document,`[${xt}="${s}"][${ue}="${r}"]`).forEach(
o=>{i.add(r),this.all(o,`[${xt}="${s}"][${ue}]`).map(a=>parseInt(a.getAttribute(ue))).forEach(a=>n.add(a))})}),n.forEach(r=>i.delete(r)),i},private(e,t){return e[Ee]&&e[Ee][t]},deletePrivate(e,t){e[Ee]&&
delete e[Ee][t]},putPrivate(e,t,i){e[Ee]||(e[Ee]={}),e[Ee][t]=i},updatePrivate(e,t,i,n){let s=this.private(e,t);s===void 0?this.putPrivate(e,t,n(i)):this.putPrivate(e,t,n(s))},syncPendingAttrs(e,t){e.
hasAttribute(ie)&&(Ur.forEach(i=>{e.classList.contains(i)&&t.classList.add(i)}),Er.filter(i=>e.hasAttribute(i)).forEach(i=>{t.setAttribute(i,e.getAttribute(i))}))},copyPrivates(e,t){t[Ee]&&(e[Ee]=t[Ee])},
putTitle(e){let t=document.querySelector("title");if(t){let{prefix:i,suffix:n,default:s}=t.dataset,r=typeof e!="string"||e.trim()==="";if(r&&typeof s!="string")return;let o=r?s:e;document.title=`${i||
""}${o||""}${n||""}`}else document.title=e},debounce(e,t,i,n,s,r,o,a){let l=e.getAttribute(i),c=e.getAttribute(s);l===""&&(l=n),c===""&&(c=r);let d=l||c;switch(d){case null:return a();case"blur":this.
incCycle(e,"debounce-blur-cycle",()=>{o()&&a()}),this.once(e,"debounce-blur")&&e.addEventListener("blur",()=>this.triggerCycle(e,"debounce-blur-cycle"));return;default:let u=parseInt(d),p=()=>c?this.deletePrivate(
e,zt):a(),m=this.incCycle(e,Kt,p);if(isNaN(u))return Ae("dom.invalid-debounce",`invalid throttle/debounce value: ${d}`,{el:e,value:d},{attribution:"app"});if(c){let b=!1;if(t.type==="keydown"){let v=this.
private(e,yr);this.putPrivate(e,yr,t.key),b=v!==t.key}if(!b&&this.private(e,zt))return!1;{a();let v=setTimeout(()=>{o()&&this.triggerCycle(e,Kt)},u);this.putPrivate(e,zt,v)}}else setTimeout(()=>{o()&&
this.triggerCycle(e,Kt,m)},u);let f=e.form;f&&this.once(f,"bind-debounce")&&f.addEventListener("submit",()=>{Array.from(new FormData(f).entries(),([b])=>{let v=Reflect.get(Object.getPrototypeOf(f),"el\
ements",f).namedItem(b),E=v instanceof RadioNodeList?v[0]:v;E&&(this.incCycle(E,Kt),this.deletePrivate(E,zt))})}),this.once(e,"bind-debounce")&&e.addEventListener("blur",()=>{clearTimeout(this.private(
e,zt)),o()&&this.triggerCycle(e,Kt)})}},triggerCycle(e,t,i){let[n,s]=this.private(e,t);i||(i=n),i===n&&(this.incCycle(e,t),s())},once(e,t){return this.private(e,t)===!0?!1:(this.putPrivate(e,t,!0),!0)},
incCycle(e,t,i=function(){}){let[n]=this.private(e,t)||[0,i];return n++,this.putPrivate(e,t,[n,i]),n},maintainPrivateHooks(e,t,i,n){e.hasAttribute&&e.hasAttribute("data-phx-hook")&&!t.hasAttribute("da\
ta-phx-hook")&&t.setAttribute("data-phx-hook",e.getAttribute("data-phx-hook")),t.hasAttribute&&(t.hasAttribute(i)||t.hasAttribute(n))&&t.setAttribute("data-phx-hook","Phoenix.InfiniteScroll")},putCustomElHook(e,t){
e.isConnected?e.setAttribute("data-phx-hook",""):Ae("hook.non-connected-element",`
        hook attached to non-connected DOM element
        ensure you are calling createHook within your connectedCallback. ${e.outerHTML}
      `,{el:e},{attribution:"app"}),this.putPrivate(e,"custom-el-hook",t)},getCustomElHook(e){return this.private(e,"custom-el-hook")},isUsedInput(e){return e.nodeType===Node.ELEMENT_NODE&&(this.private(
e,ji)||this.private(e,ti))},resetForm(e){Array.from(Reflect.get(Object.getPrototypeOf(e),"elements",e)).forEach(t=>{this.deletePrivate(t,ji),this.deletePrivate(t,ti)})},isPhxChild(e){return e.getAttribute&&
e.getAttribute(Je)},isPhxSticky(e){return e.getAttribute&&e.getAttribute(Jn)!==null},isChildOfAny(e,t){return!!t.find(i=>i.contains(e))},firstPhxChild(e){return this.isPhxChild(e)?e:this.all(e,`[${Je}\
]`)[0]},isPortalTemplate(e){return e.tagName==="TEMPLATE"&&e.hasAttribute(Zn)},closestViewEl(e){let t=e.closest(`[${ot}],${ii}`);return t?t.hasAttribute(ot)?this.byId(t.getAttribute(ot)):t.hasAttribute(
Te)?t:null:null},dispatchEvent(e,t,i={}){let n=!0;e.nodeName==="INPUT"&&e.type==="file"&&t==="click"&&(n=!1);let o={bubbles:i.bubbles===void 0?n:!!i.bubbles,cancelable:!0,detail:i.detail||{}},a=t==="c\
lick"?new MouseEvent("click",o):new CustomEvent(t,o);return e.dispatchEvent(a)},cloneNode(e,t){if(typeof t>"u")return e.cloneNode(!0);{let i=e.cloneNode(!1);return i.innerHTML=t,i}},mergeAttrs(e,t,i={}){
let n=new Set(i.exclude||[]),s=i.isIgnored,r=Reflect.get(Object.getPrototypeOf(t),"attributes",t);for(let a=r.length-1;a>=0;a--){let l=r[a].name;if(n.has(l)){if(l==="value"){let c=t.value??t.getAttribute(
l);e.value===c&&e.setAttribute("value",t.getAttribute(l))}}else{let c=t.getAttribute(l);e.getAttribute(l)!==c&&(!s||s&&l.startsWith("data-"))&&e.setAttribute(l,c)}}let o=Reflect.get(Object.getPrototypeOf(
e),"attributes",e);for(let a=o.length-1;a>=0;a--){let l=o[a].name;s?l.startsWith("data-")&&!t.hasAttribute(l)&&!Er.includes(l)&&e.removeAttribute(l):t.hasAttribute(l)||e.removeAttribute(l)}},mergeFocusedInput(e,t){
e instanceof HTMLSelectElement||nt.mergeAttrs(e,t,{exclude:["value"]}),t.readOnly?e.setAttribute("readonly",!0):e.removeAttribute("readonly")},hasSelectionRange(e){return e.setSelectionRange&&["text",
"textarea","search","url","tel","password"].includes(e.type)},restoreFocus(e,t,i){if(e instanceof HTMLSelectElement&&e.focus(),!nt.isTextualInput(e))return;e.matches(":focus")||e.focus(),this.hasSelectionRange(
e)&&e.setSelectionRange(t,i)},isEditableInput(e){return this.isFormAssociated(e)&&!(e instanceof HTMLButtonElement)&&!(e instanceof HTMLInputElement&&e.type==="button")},isFormAssociated(e){if(!(e instanceof
HTMLElement))return!1;if(e.localName){let t=customElements.get(e.localName);if(t)return t.formAssociated===!0}return e instanceof HTMLInputElement||e instanceof HTMLSelectElement||e instanceof HTMLTextAreaElement||
e instanceof HTMLButtonElement},syncAttrsToProps(e){e instanceof HTMLInputElement&&Vr.indexOf(e.type.toLocaleLowerCase())>=0&&(e.checked=e.getAttribute("checked")!==null)},isTextualInput(e){return vl.
indexOf(e.type)>=0},isNowTriggerFormExternal(e,t){return e.getAttribute&&e.getAttribute(t)!==null&&document.body.contains(e)},cleanChildNodes(e,t,i=Ae){if(nt.isPhxUpdate(e,t,["append","prepend",Fi])){
let n=[];e.childNodes.forEach(s=>{(!("id"in s)||!s.id)&&(!(s.nodeType===Node.TEXT_NODE&&s.nodeValue&&s.nodeValue.trim()==="")&&s.nodeType!==Node.COMMENT_NODE&&i("dom.invalid-phx-update-child",`only HT\
ML element tags with an id are allowed inside containers with phx-update.

removing illegal node: "${("outerHTML"in s&&s.outerHTML||s.nodeValue||"").trim()}"

`,{container:e,childNode:s,phxUpdate:t},{attribution:"app"}),n.push(s))}),n.forEach(s=>s.remove())}},replaceRootContainer(e,t,i){let n=new Set(["id",Te,rt,Qn,Ie]);if(e.tagName.toLowerCase()===t.toLowerCase())
return Array.from(Reflect.get(Object.getPrototypeOf(e),"attributes",e)).filter(s=>!n.has(s.name.toLowerCase())).forEach(s=>e.removeAttribute(s.name)),Object.keys(i).filter(s=>!n.has(s.toLowerCase())).
forEach(s=>e.setAttribute(s,i[s])),e;{let s=document.createElement(t);return Object.keys(i).forEach(r=>s.setAttribute(r,i[r])),n.forEach(r=>{let o=e.getAttribute(r);o!==null&&s.setAttribute(r,o)}),s.innerHTML=
e.innerHTML,e.replaceWith(s),s}},getSticky(e,t,i){let n=(nt.private(e,"sticky")||[]).find(([s])=>t===s);if(n){let[s,r,o]=n;return o}else return typeof i=="function"?i():i},putSticky(e,t,i){let n=i(e);
this.updatePrivate(e,"sticky",[],s=>{let r=s.findIndex(([o])=>t===o);return r>=0?s[r]=[t,i,n]:s.push([t,i,n]),s})},applyStickyOperations(e){let t=nt.private(e,"sticky");t&&t.forEach(([i,n,s])=>this.putSticky(
e,i,n))},isLocked(e){return e.hasAttribute&&e.hasAttribute(I)},attributeIgnored(e,t){return t.some(i=>e.name==i||i==="*"||i.includes("*")&&e.name.match(i)!=null)}},h=nt,Yt=class{static isActive(e,t){let i=t.
_phxRef,n=i===void 0,s=e.getAttribute(Bn).split(","),r=!n&&s.indexOf(i)>=0;return t.size>0&&(n||r)}static isPreflighted(e,t){return e.getAttribute(Yn).split(",").indexOf(B.genFileRef(t))>=0&&this.isActive(
e,t)}static isPreflightInProgress(e){return e._preflightInProgress===!0}static markPreflightInProgress(e){e._preflightInProgress=!0}constructor(e,t,i,n){this.ref=B.genFileRef(t),this.fileEl=e,this.file=
t,this.view=i,this.meta=null,this._isCancelled=!1,this._isDone=!1,this._isErrored=!1,this._progress=0,this._lastProgressSent=-1,this._onCancel=function(){},this._onDone=function(){},this._onElUpdated=
this.onElUpdated.bind(this),this.fileEl.addEventListener(Di,this._onElUpdated),this.autoUpload=n}metadata(){return this.meta}progress(e){this._progress=Math.floor(e),this._progress>this._lastProgressSent&&
(this._progress>=100?(this._progress=100,this._lastProgressSent=100,this._isDone=!0,this.view.pushFileProgress(this.fileEl,this.ref,100,()=>{B.untrackFile(this.fileEl,this.file),this._onDone()})):(this.
_lastProgressSent=this._progress,this.view.pushFileProgress(this.fileEl,this.ref,this._progress)))}isCancelled(){return this._isCancelled}cancel(){this.file._preflightInProgress=!1,this._isCancelled=!0,
this._isDone=!0;try{this._onCancel()}finally{this._onDone()}}isDone(){return this._isDone}error(e="failed"){this.fail(e,!0)}isErrored(){return this._isErrored}isAutoUpload(){return this.autoUpload}onCancel(e){
this.isCancelled()?e():this._onCancel=e}fail(e,t){if(!this._isErrored){this._isErrored=!0,this._isDone=!0,this.fileEl.removeEventListener(Di,this._onElUpdated);try{t&&this.view.pushFileProgress(this.fileEl,
this.ref,{error:e}),this.isAutoUpload()||B.clearFiles(this.fileEl)}finally{this._onDone()}}}onDone(e){this._onDone=()=>{this._onDone=function(){},this.fileEl.removeEventListener(Di,this._onElUpdated),
e()}}onElUpdated(){this.fileEl.getAttribute(Bn).split(",").indexOf(this.ref)===-1&&(B.untrackFile(this.fileEl,this.file),this.cancel())}toPreflightPayload(){return{last_modified:this.file.lastModified,
name:this.file.name,relative_path:this.file.webkitRelativePath,size:this.file.size,type:this.file.type,ref:this.ref,meta:typeof this.file.meta=="function"?this.file.meta():void 0}}uploader(e){if(this.
meta.uploader){let t=e[this.meta.uploader]||this.view.logError("upload.missing-uploader",`no uploader configured for ${this.meta.uploader}`,{uploader:this.meta.uploader,uploaders:e});return{name:this.
meta.uploader,callback:t}}else return{name:"channel",callback:Fl}}zipPostFlight(e){this.meta=e.entries[this.ref],this.meta||this.view.logError("upload.missing-preflight-response",`no preflight upload \
response returned with ref ${this.ref}`,{ref:this.ref,input:this.fileEl,response:e},{attribution:"internal"})}},jl=0,B=class Kn{static genFileRef(t){let i=t._phxRef;return i!==void 0?i:(t._phxRef=(jl++).
toString(),t._phxRef)}static getEntryDataURL(t,i){let n=this.activeFiles(t).find(s=>this.genFileRef(s)===i);return n?URL.createObjectURL(n):null}static hasUploadsInProgress(t){let i=0;return h.findUploadInputs(
t).forEach(n=>{n.getAttribute(Yn)!==n.getAttribute(pl)&&i++}),i>0}static inputsWithUploadErrors(t){return h.findUploadInputs(t).filter(i=>(i.getAttribute($r)||"")!=="")}static serializeUploads(t){let i=this.
activeFiles(t),n={};return i.forEach(s=>{let r={path:t.name},o=t.getAttribute(De);n[o]=n[o]||[],r.ref=this.genFileRef(s),r.last_modified=s.lastModified,r.name=s.name||r.ref,r.relative_path=s.webkitRelativePath,
r.type=s.type,r.size=s.size,typeof s.meta=="function"&&(r.meta=s.meta()),n[o].push(r)}),n}static clearFiles(t){t.value=null,t.removeAttribute(De),h.putPrivate(t,"files",[])}static untrackFile(t,i){h.putPrivate(
t,"files",h.private(t,"files").filter(n=>!Object.is(n,i)))}static trackFiles(t,i,n){if(t.getAttribute("multiple")!==null){let s=i.filter(r=>!this.activeFiles(t).find(o=>Object.is(o,r)));h.updatePrivate(
t,"files",[],r=>r.concat(s)),t.value=""}else n&&n.files.length>0&&(t.files=n.files),h.putPrivate(t,"files",i)}static activeFileInputs(t){return h.findUploadInputs(t).filter(i=>i.files&&this.activeFiles(
i).length>0)}static activeFiles(t){return(h.private(t,"files")||[]).filter(i=>Yt.isActive(t,i))}static inputsAwaitingPreflight(t){return h.findUploadInputs(t).filter(i=>this.filesAwaitingPreflight(i).
length>0)}static filesAwaitingPreflight(t){return this.activeFiles(t).filter(i=>!Yt.isPreflighted(t,i)&&!Yt.isPreflightInProgress(i))}static markPreflightInProgress(t){t.forEach(i=>Yt.markPreflightInProgress(
i.file))}constructor(t,i,n){this.autoUpload=h.isAutoUpload(t),this.view=i,this.onComplete=n,this._entries=Array.from(Kn.filesAwaitingPreflight(t)||[]).map(s=>new Yt(t,s,i,this.autoUpload)),Kn.markPreflightInProgress(
this._entries),this.numEntriesInProgress=this._entries.length}isAutoUpload(){return this.autoUpload}entries(){return this._entries}cancel(){this._entries.filter(t=>!t.isDone()).forEach(t=>t.cancel())}initAdapterUpload(t,i,n){
this._entries=this._entries.map(r=>(r.isCancelled()?(this.numEntriesInProgress--,this.numEntriesInProgress===0&&this.onComplete()):(r.zipPostFlight(t),r.onDone(()=>{this.numEntriesInProgress--,this.numEntriesInProgress===
0&&this.onComplete()})),r));let s=this._entries.reduce((r,o)=>{if(!o.meta)return r;let{name:a,callback:l}=o.uploader(n.uploaders);return r[a]=r[a]||{callback:l,entries:[]},r[a].entries.push(o),r},{});
for(let r in s){let{callback:o,entries:a}=s[r];o(a,i,t,n)}}},$l={anyOf(e,t){return t.some(i=>e instanceof i)},isFocusable(e,t=!1){return e instanceof HTMLAnchorElement&&e.rel!=="ignore"||e instanceof HTMLAreaElement&&
e.href!==void 0||!("disabled"in e&&e.disabled)&&this.anyOf(e,[HTMLInputElement,HTMLSelectElement,HTMLTextAreaElement,HTMLButtonElement])||e instanceof HTMLIFrameElement||e instanceof HTMLElement&&e.tabIndex>=
0&&e.getAttribute("aria-hidden")!=="true"||!t&&e.getAttribute("tabindex")!==null&&e.getAttribute("aria-hidden")!=="true"},attemptFocus(e,t=!1){if(this.isFocusable(e,t))try{e.focus()}catch{}return!!document.
activeElement&&document.activeElement.isSameNode(e)},focusFirstInteractive(e){let t=e.firstElementChild;for(;t;){if(this.attemptFocus(t,!0)||this.focusFirstInteractive(t))return!0;t=t.nextElementSibling}
return!1},focusFirst(e){let t=e.firstElementChild;for(;t;){if(this.attemptFocus(t)||this.focusFirst(t))return!0;t=t.nextElementSibling}return!1},focusLast(e){let t=e.lastElementChild;for(;t;){if(this.
attemptFocus(t)||this.focusLast(t))return!0;t=t.previousElementSibling}return!1}},Se=$l,Jr=e=>["HTML","BODY"].indexOf(e.nodeName.toUpperCase())>=0?null:["scroll","auto"].indexOf(getComputedStyle(e).overflowY)>=
0?e:Jr(e.parentElement),Rr=e=>e?e.scrollTop:document.documentElement.scrollTop||document.body.scrollTop,es=e=>e?e.getBoundingClientRect().bottom:window.innerHeight||document.documentElement.clientHeight,
ts=e=>e?e.getBoundingClientRect().top:0,Bl=(e,t)=>{let i=e.getBoundingClientRect();return Math.ceil(i.top)>=ts(t)&&Math.floor(i.top)<=es(t)},Vl=(e,t)=>{let i=e.getBoundingClientRect();return Math.ceil(
i.bottom)>=ts(t)&&Math.floor(i.bottom)<=es(t)},_r=(e,t)=>{let i=e.getBoundingClientRect();return Math.ceil(i.top)>=ts(t)&&Math.floor(i.top)<=es(t)},ql={mounted(){this.scrollContainer=Jr(this.el);let e=Rr(
this.scrollContainer),t=!1,i=500,n=null,s=this.throttle(i,(a,l)=>{n=()=>!0,this.liveSocket.js().push(this.el,a,{value:{id:l.id,_overran:!0},callback:()=>{n=null}})}),r=this.throttle(i,(a,l)=>{n=()=>l.
scrollIntoView({block:"start"}),this.liveSocket.js().push(this.el,a,{value:{id:l.id},callback:()=>{n=null,window.requestAnimationFrame(()=>{_r(l,this.scrollContainer)||l.scrollIntoView({block:"start"})})}})}),
o=this.throttle(i,(a,l)=>{n=()=>l.scrollIntoView({block:"end"}),this.liveSocket.js().push(this.el,a,{value:{id:l.id},callback:()=>{n=null,window.requestAnimationFrame(()=>{_r(l,this.scrollContainer)||
l.scrollIntoView({block:"end"})})}})});this.throttles=[s,r,o],this.onScroll=a=>{let l=Rr(this.scrollContainer);if(n)return e=l,n();let c=this.findOverrunTarget(),d=this.el.getAttribute(this.liveSocket.
binding("viewport-top")),u=this.el.getAttribute(this.liveSocket.binding("viewport-bottom")),p=this.el.lastElementChild,m=this.el.firstElementChild,f=l<e,b=l>e;f&&d&&!t&&c.top>=0?(t=!0,s(d,m)):b&&t&&c.
top<=0&&(t=!1),d&&f&&m&&Bl(m,this.scrollContainer)?r(d,m):u&&b&&p&&Vl(p,this.scrollContainer)&&o(u,p),e=l},this.scrollContainer?this.scrollContainer.addEventListener("scroll",this.onScroll):window.addEventListener(
"scroll",this.onScroll)},updated(){this.scrollContainer&&!this.scrollContainer.isConnected&&(this.destroyed(),this.mounted())},destroyed(){this.throttles?.forEach(e=>e.cancel()),this.throttles=null,this.
scrollContainer?this.scrollContainer.removeEventListener("scroll",this.onScroll):window.removeEventListener("scroll",this.onScroll)},throttle(e,t){let i=0,n=null,s=(...r)=>{let o=Date.now(),a=e-(o-i);
a<=0||a>e?(n!==null&&(clearTimeout(n),n=null),i=o,t(...r)):n===null&&(n=setTimeout(()=>{i=Date.now(),n=null,t(...r)},a))};return s.cancel=()=>{n!==null&&(clearTimeout(n),n=null)},s},findOverrunTarget(){
let e,t=this.el.getAttribute(this.liveSocket.binding(ml));if(t){let i=document.getElementById(t);if(i)e=i.getBoundingClientRect();else throw new Error("did not find element with id "+t)}else e=this.el.
getBoundingClientRect();return e}},Wl={activeRefs(){return this.el.getAttribute(Bn)},preflightedRefs(){return this.el.getAttribute(Yn)},errorRefs(){return this.el.getAttribute($r)||""},hasSelectedFiles(){
return(this.el.files?.length||0)>0||B.activeFiles(this.el).length>0||this.activeRefs()!==""||this.errorRefs()!==""},maybeRemoveRequired(){this.hasSelectedFiles()&&this.el.removeAttribute("required")},
mounted(){this.js().ignoreAttributes(this.el,["value"]),this.preflightedWas=this.preflightedRefs(),this.errorRefsWas=this.errorRefs(),this.el.addEventListener("input",()=>this.maybeRemoveRequired()),this.
maybeRemoveRequired()},updated(){let e=this.preflightedRefs(),t=this.errorRefs();this.errorRefsWas!==t&&(this.errorRefsWas=t,t!==""&&this.__view().cancelSubmit(this.el.form,{reason:"entry-errors",inputs:[
this.el]})),this.preflightedWas!==e&&(this.preflightedWas=e,e===""&&this.__view().cancelSubmit(this.el.form,{reason:"entries-removed",inputs:[this.el]})),this.activeRefs()===""&&(this.el.value=""),this.
maybeRemoveRequired(),this.el.dispatchEvent(new CustomEvent(Di))}},Jl={mounted(){this.ref=this.el.getAttribute("data-phx-entry-ref"),this.inputEl=document.getElementById(this.el.getAttribute(De)),this.
url=B.getEntryDataURL(this.inputEl,this.ref),this.el.src=this.url},destroyed(){URL.revokeObjectURL(this.url)}},Xl={LiveFileUpload:Wl,LiveImgPreview:Jl,FocusWrap:{mounted(){this.focusStart=this.el.firstElementChild,
this.focusEnd=this.el.lastElementChild,this.focusStart.addEventListener("focus",e=>{if(!e.relatedTarget||!this.el.contains(e.relatedTarget)){let t=e.target.nextElementSibling;Se.attemptFocus(t)||Se.focusFirst(
t)}else Se.focusLast(this.el)}),this.focusEnd.addEventListener("focus",e=>{if(!e.relatedTarget||!this.el.contains(e.relatedTarget)){let t=e.target.previousElementSibling;Se.attemptFocus(t)||Se.focusLast(
t)}else Se.focusFirst(this.el)}),this.el.contains(document.activeElement)||(this.el.addEventListener("phx:show-end",()=>this.el.focus()),window.getComputedStyle(this.el).display!=="none"&&Se.focusFirst(
this.el))}},InfiniteScroll:ql},Kl=Xl,zn=class Xr{static onUnlock(t,i){let n=t.closest(`[${I}]`);if(!n)return i();let r=`phx:undo-lock:${n.getAttribute(I)}`,o=a=>{a.target===n&&(n.removeEventListener(r,
o),Xr.onUnlock(t,i))};n.addEventListener(r,o)}constructor(t){this.el=t,this.loadingRef=t.hasAttribute(He)?parseInt(t.getAttribute(He),10):null,this.lockRef=t.hasAttribute(I)?parseInt(t.getAttribute(I),
10):null}maybeUndo(t,i,n){if(!this.isWithin(t)){h.updatePrivate(this.el,hr,[],s=>(s.push(t),s));return}this.undoLocks(t,i,n),this.undoLoading(t,i),h.updatePrivate(this.el,hr,[],s=>s.filter(r=>{let o={
detail:{ref:r,event:i},bubbles:!0,cancelable:!1};return this.loadingRef&&this.loadingRef>r&&this.el.dispatchEvent(new CustomEvent(`phx:undo-loading:${r}`,o)),this.lockRef&&this.lockRef>r&&this.el.dispatchEvent(
new CustomEvent(`phx:undo-lock:${r}`,o)),r>t})),this.isFullyResolvedBy(t)&&this.el.removeAttribute(ie)}isWithin(t){return!(this.loadingRef!==null&&this.loadingRef>t&&this.lockRef!==null&&this.lockRef>
t)}undoLocks(t,i,n){if(!this.isLockUndoneBy(t))return;let s=h.private(this.el,I);s&&(n(s),h.deletePrivate(this.el,I)),this.el.removeAttribute(I);let r={detail:{ref:t,event:i},bubbles:!0,cancelable:!1};
this.el.dispatchEvent(new CustomEvent(`phx:undo-lock:${this.lockRef}`,r))}undoLoading(t,i){if(!this.isLoadingUndoneBy(t)){this.canUndoLoading(t)&&this.el.classList.contains("phx-submit-loading")&&this.
el.classList.remove("phx-change-loading");return}if(this.canUndoLoading(t)){this.el.removeAttribute(He);let n=this.el.getAttribute(St),s=this.el.getAttribute(Xn);s!==null&&"readOnly"in this.el&&(this.
el.readOnly=s==="true",this.el.removeAttribute(Xn)),n!==null&&"disabled"in this.el&&(this.el.disabled=n==="true",this.el.removeAttribute(St));let r=this.el.getAttribute($i);r!==null&&(this.el.textContent=
r,this.el.removeAttribute($i));let o={detail:{ref:t,event:i},bubbles:!0,cancelable:!1};this.el.dispatchEvent(new CustomEvent(`phx:undo-loading:${this.loadingRef}`,o))}Ur.forEach(n=>{(n!=="phx-submit-l\
oading"||this.canUndoLoading(t))&&h.removeClass(this.el,n)})}isLoadingUndoneBy(t){return this.loadingRef===null?!1:this.loadingRef<=t}isLockUndoneBy(t){return this.lockRef===null?!1:this.lockRef<=t}isFullyResolvedBy(t){
return(this.loadingRef===null||this.loadingRef<=t)&&(this.lockRef===null||this.lockRef<=t)}canUndoLoading(t){return this.lockRef===null||this.lockRef<=t}},zl=class{constructor(e,t,i){let n=new Set,s=new Set(
[...t.children].map(o=>o.id)),r=[];Array.from(e.children).forEach(o=>{if(o.id&&(n.add(o.id),s.has(o.id))){let a=o.previousElementSibling&&o.previousElementSibling.id;r.push({elementId:o.id,previousElementId:a})}}),
this.containerId=t.id,this.updateType=i,this.elementsToModify=r,this.elementIdsToAdd=[...s].filter(o=>!n.has(o))}perform(){let e=h.byId(this.containerId);e&&(this.elementsToModify.forEach(t=>{t.previousElementId?
At(document.getElementById(t.previousElementId),i=>{At(document.getElementById(t.elementId),n=>{n.previousElementSibling&&n.previousElementSibling.id==i.id||i.insertAdjacentElement("afterend",n)})}):At(
document.getElementById(t.elementId),i=>{i.previousElementSibling==null||e.insertAdjacentElement("afterbegin",i)})}),this.updateType=="prepend"&&this.elementIdsToAdd.reverse().forEach(t=>{At(document.
getElementById(t),i=>e.insertAdjacentElement("afterbegin",i))}))}},Pr=11;function Gl(e,t){var i=Reflect.get(Object.getPrototypeOf(t),"attributes",t),n,s,r,o,a;if(!(t.nodeType===Pr||e.nodeType===Pr)){for(var l=i.
length-1;l>=0;l--)n=i[l],s=n.name,r=n.namespaceURI,o=n.value,r?(s=n.localName||s,a=e.getAttributeNS(r,s),a!==o&&(n.prefix==="xmlns"&&(s=n.name),e.setAttributeNS(r,s,o))):(a=e.getAttribute(s),a!==o&&e.
setAttribute(s,o));for(var c=Reflect.get(Object.getPrototypeOf(e),"attributes",e),d=c.length-1;d>=0;d--)n=c[d],s=n.name,r=n.namespaceURI,r?(s=n.localName||s,t.hasAttributeNS(r,s)||e.removeAttributeNS(
r,s)):t.hasAttribute(s)||e.removeAttribute(s)}}var Ii,Yl="http://www.w3.org/1999/xhtml",K=typeof document>"u"?void 0:document,Ql=!!K&&"content"in K.createElement("template"),Zl=!!K&&K.createRange&&"cr\
eateContextualFragment"in K.createRange();function ec(e){var t=K.createElement("template");return t.innerHTML=e,t.content.childNodes[0]}function tc(e){Ii||(Ii=K.createRange(),Ii.selectNode(K.body));var t=Ii.
createContextualFragment(e);return t.childNodes[0]}function ic(e){var t=K.createElement("body");return t.innerHTML=e,t.childNodes[0]}function nc(e){return e=e.trim(),Ql?ec(e):Zl?tc(e):ic(e)}function Hi(e,t){
var i=e.nodeName,n=t.nodeName,s,r;return i===n?!0:(s=i.charCodeAt(0),r=n.charCodeAt(0),s<=90&&r>=97?i===n.toUpperCase():r<=90&&s>=97?n===i.toUpperCase():!1)}function sc(e,t){return!t||t===Yl?K.createElement(
e):K.createElementNS(t,e)}function rc(e,t){for(var i=e.firstChild;i;){var n=i.nextSibling;t.appendChild(i),i=n}return t}function Un(e,t,i){e[i]!==t[i]&&(e[i]=t[i],e[i]?e.setAttribute(i,""):e.removeAttribute(
i))}var Lr={OPTION:function(e,t){var i=e.parentNode;if(i){var n=i.nodeName.toUpperCase();n==="OPTGROUP"&&(i=i.parentNode,n=i&&i.nodeName.toUpperCase()),n==="SELECT"&&!i.hasAttribute("multiple")&&(e.hasAttribute(
"selected")&&!t.selected&&(e.setAttribute("selected","selected"),e.removeAttribute("selected")),i.selectedIndex=-1)}Un(e,t,"selected")},INPUT:function(e,t){Un(e,t,"checked"),Un(e,t,"disabled"),e.value!==
t.value&&(e.value=t.value),t.hasAttribute("value")||e.removeAttribute("value")},TEXTAREA:function(e,t){var i=t.value;e.value!==i&&(e.value=i);var n=e.firstChild;if(n){var s=n.nodeValue;if(s==i||!i&&s==
e.placeholder)return;n.nodeValue=i}},SELECT:function(e,t){if(!t.hasAttribute("multiple")){for(var i=-1,n=0,s=e.firstChild,r,o;s;)if(o=s.nodeName&&s.nodeName.toUpperCase(),o==="OPTGROUP")r=s,s=r.firstChild,
s||(s=r.nextSibling,r=null);else{if(o==="OPTION"){if(s.hasAttribute("selected")){i=n;break}n++}s=s.nextSibling,!s&&r&&(s=r.nextSibling,r=null)}e.selectedIndex=i}}},Qt=1,Or=11,Mr=3,Ir=8;function qe(){}
function oc(e){if(e)return e.getAttribute&&e.getAttribute("id")||e.id}function ac(e){return function(i,n,s){if(s||(s={}),typeof n=="string")if(i.nodeName==="#document"||i.nodeName==="HTML"){var r=n;n=
K.createElement("html"),n.innerHTML=r}else if(i.nodeName==="BODY"){var o=n;n=K.createElement("html"),n.innerHTML=o;var a=n.querySelector("body");a&&(n=a)}else n=nc(n);else n.nodeType===Or&&(n=n.firstElementChild);
var l=s.getNodeKey||oc,c=s.onBeforeNodeAdded||qe,d=s.onNodeAdded||qe,u=s.onBeforeElUpdated||qe,p=s.onElUpdated||qe,m=s.onBeforeNodeDiscarded||qe,f=s.onNodeDiscarded||qe,b=s.onBeforeElChildrenUpdated||
qe,v=s.skipFromChildren||qe,E=s.addChild||function(S,A){return S.appendChild(A)},T=s.childrenOnly===!0,U=s.keyedRoot===!0,j=Object.create(null),x=[];function L(S){x.push(S)}function $(S,A){if(S.nodeType===
Qt)for(var H=S.firstChild;H;){var _=void 0;A&&(_=l(H))?L(_):(f(H),H.firstChild&&$(H,A)),H=H.nextSibling}}function Q(S,A,H){m(S)!==!1&&(A&&A.removeChild(S),f(S),$(S,H))}function g(S){if(S.nodeType===Qt||
S.nodeType===Or)for(var A=S.firstChild;A;){var H=l(A);H&&(j[H]=A),g(A),A=A.nextSibling}}g(i);function k(S){d(S);for(var A=S.firstChild;A;){var H=A.nextSibling,_=l(A);if(_){var M=j[_];M&&Hi(A,M)?(A.parentNode.
replaceChild(M,A),ee(M,A)):k(A)}else k(A);A=H}}function Z(S,A,H){for(;A;){var _=A.nextSibling;(H=l(A))?L(H):Q(A,S,!0),A=_}}function ee(S,A,H){var _=l(A);if(_&&delete j[_],!H){var M=u(S,A);if(M===!1||(M instanceof
Element&&(S=M,g(S)),e(S,A),p(S),b(S,A)===!1))return}S.nodeName!=="TEXTAREA"?W(S,A):Lr.TEXTAREA(S,A)}function W(S,A){var H=v(S,A),_=A.firstChild,M=S.firstChild,bt,Oe,wt,_i,$e;e:for(;_;){for(_i=_.nextSibling,
bt=l(_);!H&&M;){if(wt=M.nextSibling,_.isSameNode&&_.isSameNode(M)){_=_i,M=wt;continue e}Oe=l(M);var Pi=M.nodeType,Be=void 0;if(Pi===_.nodeType&&(Pi===Qt?(bt?bt!==Oe&&(($e=j[bt])?wt===$e?Be=!1:(S.insertBefore(
$e,M),Oe?L(Oe):Q(M,S,!0),M=$e,Oe=l(M)):Be=!1):Oe&&(Be=!1),Be=Be!==!1&&Hi(M,_),Be&&ee(M,_)):(Pi===Mr||Pi==Ir)&&(Be=!0,M.nodeValue!==_.nodeValue&&(M.nodeValue=_.nodeValue))),Be){_=_i,M=wt;continue e}Oe?
L(Oe):Q(M,S,!0),M=wt}if(bt&&($e=j[bt])&&Hi($e,_))H||E(S,$e),ee($e,_);else{var Ln=c(_);Ln!==!1&&(Ln&&(_=Ln),_.actualize&&(_=_.actualize(S.ownerDocument||K)),E(S,_),k(_))}_=_i,M=wt}Z(S,M,Oe);var sr=Lr[S.
nodeName];sr&&sr(S,A)}function gt(){for(var S=0,A=x.length;S<A;S++){var H=j[x[S]];H&&Q(H,H.parentNode,!1)}}if(U&&!T){var vt=l(i),ir=l(n);if((vt||ir)&&vt!==ir)return n.actualize&&(n=n.actualize(i.ownerDocument||
K)),f(i),i.parentNode&&i.parentNode.replaceChild(n,i),k(n),$(i,!1),gt(),n}var X=i,Ri=X.nodeType,nr=n.nodeType;if(!T){if(Ri===Qt)nr===Qt?Hi(i,n)||(f(i),X=rc(i,sc(n.nodeName,n.namespaceURI))):X=n;else if(Ri===
Mr||Ri===Ir){if(nr===Ri)return X.nodeValue!==n.nodeValue&&(X.nodeValue=n.nodeValue),X;X=n}}if(X===n)f(i);else{if(n.isSameNode&&n.isSameNode(X))return;ee(X,n,T),gt()}return!T&&X!==i&&i.parentNode&&(X.actualize&&
(X=X.actualize(i.ownerDocument||K)),i.parentNode.replaceChild(X,i)),X}}var lc=ac(Gl),Gn=lc,Tt=class{constructor(e,t,i,n,s,r={}){this.view=e,this.liveSocket=e.liveSocket,this.container=t,this.rootID=e.
root.id,this.html=i,this.streams=n,this.streamInserts={},this.streamComponentRestore={},this.targetCID=s,this.pendingRemoves=[],this.phxRemove=this.liveSocket.binding("remove"),this.targetContainer=s?
h.getComponent(this.view.id,s):t,this.beforeUpdatedCallbacks=[],this.afterAddedCallbacks=[],this.afterUpdatedCallbacks=[],this.afterPhxChildAddedCallbacks=[],this.afterDiscardedCallbacks=[],this.afterTransitionsDiscardedCallbacks=
[],this.withChildren=r.withChildren||r.undoRef!==void 0||!1,this.undoRef=r.undoRef??null}beforeUpdated(e){this.beforeUpdatedCallbacks.push(e)}afterAdded(e){this.afterAddedCallbacks.push(e)}afterUpdated(e){
this.afterUpdatedCallbacks.push(e)}afterPhxChildAdded(e){this.afterPhxChildAddedCallbacks.push(e)}afterDiscarded(e){this.afterDiscardedCallbacks.push(e)}afterTransitionsDiscarded(e){this.afterTransitionsDiscardedCallbacks.
push(e)}markPrunableContentForRemoval(){let e=this.liveSocket.binding(Bi);h.all(this.container,`[${e}=append] > *, [${e}=prepend] > *`,t=>{t.setAttribute(ur,"")})}perform(e){let{view:t,liveSocket:i,html:n,
container:s}=this,r=(x,L,$,Q)=>t.logError(x,L,$,Q),o=this.targetContainer;if(this.targetCID){let x=this.componentPatchTarget(o);if(!x)return;o=x}let a=i.getActiveElement(),{selectionStart:l,selectionEnd:c}=a&&
h.hasSelectionRange(a)?a:{},d=i.binding(Bi),u=i.binding(qn),p=i.binding(Wn),m=i.binding(gl),f=i.binding(yl),b=[],v=[],E=[],T=[],U=null,j=(x,L,$=this.withChildren)=>{let Q={childrenOnly:x.getAttribute(
ue)===null&&!$,keyedRoot:x.getAttribute(ue)!=null,getNodeKey:g=>!(g instanceof Element)||h.isPhxDestroyed(g)?null:e?g.getAttribute("id"):h.private(g,"clientsideIdAttribute")?g.getAttribute(Vn):g.getAttribute(
"id")||g.getAttribute(Vn),skipFromChildren:g=>g.getAttribute(d)===Fi,addChild:(g,k)=>{let{ref:Z,streamAt:ee}=this.getStreamInsert(k);if(Z===void 0)return g.appendChild(k);if(this.setStreamRef(k,Z),ee===
0)g.insertAdjacentElement("afterbegin",k);else if(ee===-1){let W=g.lastElementChild;if(W&&!W.hasAttribute(Xt)){let gt=g.querySelector(`:scope > :not([${Xt}])`);g.insertBefore(k,gt)}else g.appendChild(
k)}else if(ee>0){let W=g.children[ee]??null;g.insertBefore(k,W)}},onBeforeNodeAdded:g=>{if(!(g instanceof Element))return g;if(this.getStreamInsert(g)?.updateOnly&&!this.streamComponentRestore[g.id])return!1;
h.maintainPrivateHooks(g,g,u,p);let k=g;return this.streamComponentRestore[g.id]&&(k=this.streamComponentRestore[g.id],delete this.streamComponentRestore[g.id],j(k,g,!0)),k},onNodeAdded:g=>{if(!(g instanceof
Element)){b.push(g);return}this.maybeReOrderStream(g,!0),h.isPortalTemplate(g)&&T.push(()=>this.teleport(g,j)),g instanceof HTMLImageElement&&g.srcset?g.srcset=g.srcset:g instanceof HTMLVideoElement&&
g.autoplay&&g.play(),h.isNowTriggerFormExternal(g,m)&&(U=g),(h.isPhxChild(g)&&t.ownsElement(g)||h.isPhxSticky(g)&&t.ownsElement(g.parentNode))&&this.trackAfterPhxChildAdded(g),g.nodeName==="SCRIPT"&&g.
hasAttribute(Ni)&&(g=this.handleRuntimeHook(g,L)),b.push(g)},onNodeDiscarded:g=>this.onNodeDiscarded(g),onBeforeNodeDiscarded:g=>{if(!(g instanceof Element)||g.getAttribute(ur)!==null)return!0;if(g.parentElement!==
null&&g.id&&h.isPhxUpdate(g.parentElement,d,[Fi,"append","prepend"])||g.getAttribute(ot)||this.maybePendingRemove(g)||this.skipCIDSibling(g))return!1;if(h.isPortalTemplate(g)){let k=document.getElementById(
g.content.firstElementChild?.id||"");k&&(k.remove(),Q.onNodeDiscarded(k),this.view.dropPortalElementId(k.id))}return!0},onElUpdated:g=>{h.isNowTriggerFormExternal(g,m)&&(U=g),v.push(g),this.maybeReOrderStream(
g,!1)},onBeforeElUpdated:(g,k)=>{if(i.holds(g,k,this.undoRef!==null))return!1;h.syncPendingAttrs(g,k),h.maintainPrivateHooks(g,k,u,p),h.cleanChildNodes(k,d,r);let Z=a&&g.isSameNode(a)&&h.isEditableInput(
g),ee=Z&&this.isChangedSelect(g,k);if(this.skipCIDSibling(k))return this.maybeCloneLockedElement(g,Z),this.copyNestedPrivateLock(g,k),this.maybeReOrderStream(g),!1;if(h.isPhxSticky(g))return[Te,rt,Ie].
map(W=>[W,g.getAttribute(W),k.getAttribute(W)]).forEach(([W,gt,vt])=>{vt&&gt!==vt&&g.setAttribute(W,vt)}),!1;if(h.isIgnored(g,d)||g.form&&g.form.isSameNode(U))return this.trackBeforeUpdated(g,k),h.mergeAttrs(
g,k,{isIgnored:h.isIgnored(g,d)}),v.push(g),h.applyStickyOperations(g),!1;if(g.type==="number"&&g.validity&&g.validity.badInput||!h.isPhxChild(k)&&this.copyNestedPrivateLock(g,k))return!1;if(g=this.maybeCloneLockedElement(
g,Z),h.isPhxChild(k)){let W=g.getAttribute(Te);return h.mergeAttrs(g,k,{exclude:[rt]}),W!==""&&g.setAttribute(Te,W),g.setAttribute(Ie,this.rootID),h.applyStickyOperations(g),!1}return h.copyPrivates(k,
g),h.isPortalTemplate(k)?(T.push(()=>this.teleport(k,j)),g.content.replaceChildren(k.content.cloneNode(!0)),!1):Z&&g.type!=="hidden"&&!ee&&!k.hasAttribute(f)?(this.trackBeforeUpdated(g,k),h.mergeFocusedInput(
g,k),h.syncAttrsToProps(g),v.push(g),h.applyStickyOperations(g),!1):(ee&&g.blur(),h.isPhxUpdate(k,d,["append","prepend"])&&E.push(new zl(g,k,k.getAttribute(d))),h.syncAttrsToProps(k),h.applyStickyOperations(
k),this.trackBeforeUpdated(g,k),g)}};Gn(x,L,Q)};if(this.trackBeforeUpdated(s,s),i.time("morphdom",()=>{this.streams.forEach(([L,$,Q,g])=>{$.forEach(([k,Z,ee,W])=>{this.streamInserts[k]={ref:L,streamAt:Z,
limit:ee,reset:g,updateOnly:W}}),g!==void 0&&h.all(document,`[${Xt}="${L}"]`,k=>{this.removeStreamChildElement(k)}),Q.forEach(k=>{let Z=document.getElementById(k);Z&&this.removeStreamChildElement(Z)})}),
e&&h.all(this.container,`[${d}=${Fi}]`).filter(L=>this.view.ownsElement(L)).forEach(L=>{Array.from(L.children).forEach($=>{this.removeStreamChildElement($,!0)})}),j(o,n);let x=0;for(;T.length>0&&x<5;){
let L=T.slice();T=[],L.forEach($=>$()),x++}this.view.portalElementIds.forEach(L=>{let $=document.getElementById(L);if($){let Q=$.getAttribute(Xe);Q&&(document.getElementById(Q)||($.remove(),this.onNodeDiscarded(
$),this.view.dropPortalElementId(L)))}})}),i.isDebugEnabled()&&(Ml(r),Il(this.streamInserts,r),Array.from(document.querySelectorAll("input[name=id]")).forEach(x=>{x instanceof HTMLInputElement&&x.form&&
r("dom.form-input-name-id",`Detected an input with name="id" inside a form! This will cause problems when patching the DOM.
`,{el:x},{attribution:"app"})})),E.length>0&&i.time("post-morph append/prepend restoration",()=>{E.forEach(x=>x.perform())}),i.silenceEvents(()=>h.restoreFocus(a,l,c)),h.dispatchEvent(document,"phx:up\
date"),b.forEach(x=>this.trackAfterAdded(x)),v.forEach(x=>this.trackAfterUpdated(x)),this.transitionPendingRemoves(),U){i.unload();let x=h.private(U,"submitter");if(x&&x.name&&o.contains(x)){let L=document.
createElement("input");L.type="hidden";let $=x.getAttribute("form");$&&L.setAttribute("form",$),L.name=x.name,L.value=x.value,x.parentElement.insertBefore(L,x)}Object.getPrototypeOf(U).submit.call(U)}
return!0}trackBeforeUpdated(e,t){this.beforeUpdatedCallbacks.forEach(i=>i(e,t))}trackAfterAdded(e){this.afterAddedCallbacks.forEach(t=>t(e))}trackAfterUpdated(e){this.afterUpdatedCallbacks.forEach(t=>t(
e))}trackAfterPhxChildAdded(e){this.afterPhxChildAddedCallbacks.forEach(t=>t(e))}trackAfterDiscarded(e){this.afterDiscardedCallbacks.forEach(t=>t(e))}trackAfterTransitionsDiscarded(e){this.afterTransitionsDiscardedCallbacks.
forEach(t=>t(e))}onNodeDiscarded(e){(h.isPhxChild(e)||h.isPhxSticky(e))&&this.liveSocket.destroyViewByEl(e),this.trackAfterDiscarded(e)}maybePendingRemove(e){return e.getAttribute&&e.getAttribute(this.
phxRemove)!==null?(this.pendingRemoves.push(e),!0):!1}removeStreamChildElement(e,t=!1){!t&&!this.view.ownsElement(e)||(this.streamInserts[e.id]?(this.streamComponentRestore[e.id]=e,e.remove()):this.maybePendingRemove(
e)||(e.remove(),this.onNodeDiscarded(e)))}getStreamInsert(e){return(e.id?this.streamInserts[e.id]:{})||{}}setStreamRef(e,t){h.putSticky(e,Xt,i=>i.setAttribute(Xt,t))}maybeReOrderStream(e,t=!1){let{ref:i,
streamAt:n,reset:s}=this.getStreamInsert(e);if(n!==void 0&&(this.setStreamRef(e,i),!(!s&&!t)&&e.parentElement)){if(n===0)this.moveOrInsertBefore(e.parentElement,e,e.parentElement.firstElementChild);else if(n>
0){let r=Array.from(e.parentElement.children),o=r.indexOf(e);if(n>=r.length-1)this.moveOrInsertBefore(e.parentElement,e,null);else{let a=r[n];o>n?this.moveOrInsertBefore(e.parentElement,e,a):this.moveOrInsertBefore(
e.parentElement,e,a.nextElementSibling)}}this.maybeLimitStream(e)}}moveOrInsertBefore(e,t,i){if(typeof e.moveBefore=="function")try{e.moveBefore(t,i);return}catch{}e.insertBefore(t,i)}maybeLimitStream(e){
let{limit:t}=this.getStreamInsert(e);if(t!==null){let i=Array.from(e.parentElement.children);t<0&&i.length>t*-1?i.slice(0,i.length+t).forEach(n=>this.removeStreamChildElement(n)):t>=0&&i.length>t&&i.slice(
t).forEach(n=>this.removeStreamChildElement(n))}}transitionPendingRemoves(){let{pendingRemoves:e,liveSocket:t}=this;e.length>0&&t.transitionRemoves(e,this.view,()=>{e.forEach(i=>{let n=h.firstPhxChild(
i);n&&t.destroyViewByEl(n),i.remove()}),this.trackAfterTransitionsDiscarded(e)})}isChangedSelect(e,t){return!(e instanceof HTMLSelectElement)||e.multiple?!1:e.options.length!==t.options.length?!0:(t.value=
e.value,!e.isEqualNode(t)&&!this.liveSocket.isSameSelect(e,t))}skipCIDSibling(e){return e.nodeType===Node.ELEMENT_NODE&&e.hasAttribute(Br)}componentPatchTarget(e,t=null){let i=null;for(let r=e.parentElement?.
closest(`[${I}]`);r&&r!==t&&!(t===null&&!this.view.ownsElement(r));r=r.parentElement?.closest(`[${I}]`))i=r;if(!i)return e;let n=this.maybeCloneLockedElement(i,!1),s=h.findComponent(this.view.id,this.
targetCID,n);return s?this.componentPatchTarget(s,n):null}maybeCloneLockedElement(e,t){if(!e.hasAttribute(ie))return e;let i=new zn(e);if(!e.hasAttribute(I)||this.undoRef!==null&&i.isLockUndoneBy(this.
undoRef))return e;h.applyStickyOperations(e);let n=e.hasAttribute(I)?h.private(e,I)||e.cloneNode(!0):null;return n?(h.putPrivate(e,I,n),t?e:n):e}copyNestedPrivateLock(e,t){return this.undoRef===null||
!h.private(t,I)?!1:(h.putPrivate(e,I,h.private(t,I)),e.hasAttribute(I)||(e.setAttribute(I,t.getAttribute(I)),e.setAttribute(ie,t.getAttribute(ie)),t.hasAttribute(He)&&e.setAttribute(He,t.getAttribute(
He))),!0)}teleport(e,t){let i=e.getAttribute(Zn),n=document.querySelector(i);if(!n)throw new Error("portal target with selector "+i+" not found");let s=e.content.firstElementChild;if(this.skipCIDSibling(
s))return;if(!s?.id)throw new Error("phx-portal template must have a single root element with ID!");let r=document.getElementById(s.id),o;r?(n.contains(r)||n.appendChild(r),o=r):(o=document.createElementNS(
s.namespaceURI,s.localName),n.appendChild(o)),s.setAttribute(ot,this.view.id),s.setAttribute(Xe,e.id),t(o,s.cloneNode(!0),!0),s.removeAttribute(ot),s.removeAttribute(Xe),this.view.pushPortalElementId(
s.id)}handleRuntimeHook(e,t){let i=e.getAttribute(Ni),n=e.hasAttribute("nonce")?e.getAttribute("nonce"):null;if(e.hasAttribute("nonce")){let r=document.createElement("template");r.innerHTML=t,n=r.content.
querySelector(`script[${Ni}="${CSS.escape(i)}"]`)?.getAttribute("nonce")??null}let s=document.createElement("script");return s.textContent=e.textContent,h.mergeAttrs(s,e,{isIgnored:!1}),n&&(s.nonce=n),
e.replaceWith(s),s}},cc=new Set(["area","base","br","col","command","embed","hr","img","input","keygen","link","meta","param","source","track","wbr"]),dc=new Set(["'",'"']),hc=/[&"<>]/g,uc={"&":"&amp;",
'"':"&quot;","<":"&lt;",">":"&gt;"},fc=e=>typeof e=="string"?e.replace(hc,t=>uc[t]):String(e),Kr=(e,t,i)=>{let n,s,r,o,a,l,c,d,u,p=e.match(/^(\s*(?:<!--.*?-->\s*)*)<([^\s\/>]+)/);if(p===null)throw new Error(
`malformed html ${e}`);for(n=p[0].length,r=p[1],a=p[2],l=n,n;n<e.length&&e.charAt(n)!==">";n++)if(e.charAt(n)==="="){let b=e.slice(n-3,n)===" id";n++;let v=e.charAt(n);if(dc.has(v)){let E=n;for(n++,n;n<
e.length&&e.charAt(n)!==v;n++);if(b){c=e.slice(E+1,n),d=v;break}}}let m=e.length-1;for(s=!1;m>=r.length+a.length;){let b=e.charAt(m);if(s)b==="-"&&e.slice(m-3,m)==="<!-"?(s=!1,m-=4):m-=1;else if(b==="\
>"&&e.slice(m-2,m)==="--")s=!0,m-=3;else{if(b===">")break;m-=1}}o=e.slice(m+1,e.length);let f=Object.keys(t).map(b=>t[b]===!0?b:`${b}="${fc(t[b])}"`).join(" ");if(i){let b=c?` id=${d}${c}${d}`:"";cc.has(
a)?u=`<${a}${b}${f===""?"":" "}${f}/>`:u=`<${a}${b}${f===""?"":" "}${f}></${a}>`}else{let b=e.slice(l,m+1);u=`<${a}${f===""?"":" "}${f}${b}`}return[u,r,o]},Vi=class{constructor(e,t){this.html="",this.
pending=[]}get length(){let e=this.html.length;for(let t=0;t<this.pending.length;t++)e+=this.pending[t].length;return e}write(e){this.html+=e}toString(){return this.html}beginRoot(){this.pending.push(
this.html),this.html=""}endRoot(e,t){let[i,n,s]=Kr(this.html,e,t);this.html=this.pending.pop()+n+i+s}enter(e,t,i){}exit(){}beginKeyedEntry(e){}endKeyedEntry(){}},jn=Symbol("all changed"),pc=class extends Vi{constructor(e,t){
super(e,t),this.frames=[],this.cursors=[],this.diff=this.cursorFor(e,t)}static preMerge(e){return Wr(e)}cursorFor(e,t){if(e)return t===null?e:e[J]&&e[J][t]}onEnter(e){}onExit(e){}currentDiff(){return this.
cursors.length>0?this.cursors[this.cursors.length-1]:this.diff}enter(e,t,i){let n=this.diffFor(this.currentDiff(),t),s={node:e,index:t,statics:i,changed:n!==void 0};this.cursors.push(n),this.frames.push(
s),this.onEnter(s)}exit(){this.cursors.pop(),this.onExit(this.frames.pop())}beginKeyedEntry(e){this.cursors.push(this.keyedEntry(this.currentDiff(),e))}endKeyedEntry(){this.cursors.pop()}keyedEntry(e,t){
let i=this.diffFor(e,F);if(i===jn||i===void 0)return i;let n=i[t];return Array.isArray(n)?n[1]:typeof n=="number"?void 0:n}diffFor(e,t){if(e!=null)return e===jn||e[oe]!==void 0?jn:e[t]}},Hr=class{static extract(e){
let{[Ar]:t,[Sr]:i,[Tr]:n}=e;return delete e[Ar],delete e[Sr],delete e[Tr],{diff:e,title:n,reply:t||null,events:i||[]}}constructor(e,t,i=()=>Vi){this.viewId=e,this.rendered={},this.magicId=0,this.bufferClass=
i,this.initialMerge=!0,this.mergeDiff(t),this.initialMerge=!1}parentViewId(){return this.viewId}toString(e){let{buffer:t,streams:i}=this.recursiveToString(this.rendered,this.rendered[J],e,!0,{},null);
return{buffer:t,streams:i}}recursiveToString(e,t=e[J],i,n,s,r){i=i?new Set(i):null;let o=this.bufferClass(),[a,l]=this.bufferPreMerge,c=new o(a===o?l:void 0,r),d={buffer:c,components:t,onlyCids:i,streams:new Set};
return this.toOutputBuffer(e,null,d,n,s),{buffer:c.toString(),streams:d.streams}}componentCIDs(e){return Object.keys(e[J]||{}).map(t=>parseInt(t))}isComponentOnlyDiff(e){return e[J]?Object.keys(e).length===
1:!1}getComponent(e,t){return e[J][t]}resetRender(e){this.rendered[J][e]&&(this.rendered[J][e].reset=!0)}mergeDiff(e){let t=this.bufferClass();this.bufferPreMerge=[t,!this.initialMerge&&t.preMerge?t.preMerge(
e):void 0];let i=e[J],n={};if(delete e[J],this.rendered=this.mutableMerge(this.rendered,e),this.rendered[J]=this.rendered[J]||{},i){let s=this.rendered[J];for(let r in i)i[r]=this.cachedFindComponent(
r,i[r],s,i,n);for(let r in i)s[r]=i[r];e[J]=i}}cachedFindComponent(e,t,i,n,s){if(s[e])return s[e];{let r,o,a=t[oe];if(We(a)){let l;a>0?l=this.cachedFindComponent(a,n[a],i,n,s):l=i[-a],o=l[oe],r=this.cloneMerge(
l,t,!0),r[oe]=o}else r=t[oe]!==void 0||i[e]===void 0?t:this.cloneMerge(i[e],t,!1);return s[e]=r,r}}mutableMerge(e,t){return t[oe]!==void 0?t:(this.doMutableMerge(e,t),e)}doMutableMerge(e,t){if(t[F])this.
mergeKeyed(e,t);else for(let i in t){let n=t[i],s=e[i];tt(n)&&n[oe]===void 0&&tt(s)?this.doMutableMerge(s,n):e[i]=n}e[Nn]&&(e.newRender=!0)}clone(e){return Wr(e)}mergeKeyed(e,t){let i=t[F][kr]&&this.clone(
e);if(Object.entries(t[F]).forEach(([n,s])=>{if(!(n===ke||n===kr))if(Array.isArray(s)){let[r,o]=s;e[F][n]=i[F][r],this.doMutableMerge(e[F][n],o)}else if(typeof s=="number"){let r=s;e[F][n]=i[F][r]}else
typeof s=="object"&&(e[F][n]||(e[F][n]={}),this.doMutableMerge(e[F][n],s))}),t[F][ke]<e[F][ke])for(let n=t[F][ke];n<e[F][ke];n++)delete e[F][n];e[F][ke]=t[F][ke],t[kt]&&(e[kt]=t[kt]),t[Ve]&&(e[Ve]=t[Ve])}cloneMerge(e,t,i){
let n;if(t[F])n=this.clone(e),this.mergeKeyed(n,t),i&&this.pruneInternalIds(n);else{n={...e,...t};for(let s in n){let r=t[s],o=e[s];tt(r)&&r[oe]===void 0&&tt(o)?n[s]=this.cloneMerge(o,r,i):r===void 0&&
tt(o)&&(n[s]=this.cloneMerge(o,{},i))}}return i?this.deleteInternalIds(n):e[Nn]&&(n.newRender=!0),n}pruneInternalIds(e){for(let t in e)tt(e[t])&&this.pruneInternalIds(e[t]);this.deleteInternalIds(e)}deleteInternalIds(e){
delete e.magicId,delete e.newRender}componentToString(e){let{buffer:t,streams:i}=this.recursiveCIDToString(this.rendered[J],e,null),[n,s,r]=Kr(t,{});return{buffer:n,streams:i}}pruneCIDs(e){e.forEach(t=>delete this.
rendered[J][t])}get(){return this.rendered}isNewFingerprint(e={}){return!!e[oe]}templateStatic(e,t){return typeof e=="number"?t[e]:e}nextMagicID(){return this.magicId++,`m${this.magicId}-${this.parentViewId()}`}toOutputBuffer(e,t,i,n,s={}){
if(e[F])return this.comprehensionToBuffer(e,t,i,n);e[Ve]&&(t=e[Ve],delete e[Ve]);let{[oe]:r}=e;r=this.templateStatic(r,t),e[oe]=r;let o=e[Nn];if(o&&i.buffer.beginRoot(),n&&o&&!e.magicId&&(e.newRender=
!0,e.magicId=this.nextMagicID()),this.dynamicsToBuffer(e,r,t,i,n),o){let a=!1,l;n||e.magicId?(a=n&&!e.newRender,l={[Vn]:e.magicId,...s}):l=s,a&&(l[Br]=!0),i.buffer.endRoot(l,a),e.newRender=!1}}dynamicsToBuffer(e,t,i,n,s){
let r=n.buffer;for(let o=0;o<t.length-1;o++)r.write(t[o]),r.enter(e,o,t),this.dynamicToBuffer(e[o],i,n,s),r.exit();r.write(t[t.length-1])}comprehensionToBuffer(e,t,i,n){let s=t||e[Ve],r=this.templateStatic(
e[oe],t);e[oe]=r,delete e[Ve];for(let o=0;o<e[F][ke];o++)i.buffer.beginKeyedEntry(o),this.dynamicsToBuffer(e[F][o],r,s,i,n),i.buffer.endKeyedEntry();if(e[kt]){let o=e[kt],[a,l,c,d]=o;(e[F][ke]>0||c.length>
0||d)&&(delete e[kt],e[F]={[ke]:0},i.streams.add(o))}}dynamicToBuffer(e,t,i,n){if(typeof e=="number"){let{buffer:s,streams:r}=this.recursiveCIDToString(i.components,e,i.onlyCids);i.buffer.write(s);for(let o of r)
i.streams.add(o)}else tt(e)?this.toOutputBuffer(e,t,i,n,{}):i.buffer.write(e)}recursiveCIDToString(e,t,i){if(e[t]){let n=e[t],s={[ue]:t,[xt]:this.viewId},r=i&&!i.has(t);n.newRender=!r,n.magicId=`c${t}\
-${this.parentViewId()}`;let o=!n.reset,{buffer:a,streams:l}=this.recursiveToString(n,e,i,o,s,t);return delete n.reset,{buffer:a,streams:l}}else throw Ae("render.missing-component",`no component for C\
ID ${t}`,{cid:t,components:e},{viewId:this.viewId,attribution:"internal"}),new Error("Cannot continue render due to missing component: "+t)}},Zt=[],Dr=200,mc={exec(e,t,i,n,s,r){let[o,a]=r||[null,{callback:r&&
r.callback}];(Array.isArray(i)?i:typeof i=="string"&&i.startsWith("[")?JSON.parse(i):[[o,a]]).forEach(([c,d])=>{c===o&&(d={...a,...d},d.callback=d.callback||a.callback),this.filterToEls(n.liveSocket,s,
d).forEach(u=>{this[`exec_${c}`](e,t,i,n,s,u,d)})})},isVisible(e){return!!(e.offsetWidth||e.offsetHeight||e.getClientRects().length>0)},isInViewport(e){let t=e.getBoundingClientRect(),i=window.innerHeight||
document.documentElement.clientHeight,n=window.innerWidth||document.documentElement.clientWidth;return t.right>0&&t.bottom>0&&t.left<n&&t.top<i},exec_exec(e,t,i,n,s,r,{attr:o,to:a}){let l=r.getAttribute(
o);if(!l)throw new Error(`expected ${o} to contain JS command on "${a}"`);n.liveSocket.execJS(r,l,t)},exec_dispatch(e,t,i,n,s,r,{event:o,detail:a,bubbles:l,blocking:c}){if(a=a||{},a.dispatcher=s,c){let d=new Promise(
(u,p)=>{a.done=u});n.liveSocket.asyncTransition(d)}h.dispatchEvent(r,o,{detail:a,bubbles:l})},exec_push(e,t,i,n,s,r,o){let{event:a,data:l,target:c,page_loading:d,loading:u,value:p,dispatcher:m,callback:f}=o,
b={loading:u,value:p,target:c,page_loading:!!d,originalEvent:e},v=t==="change"&&m?m:s,E=c||v.getAttribute(n.binding("target"))||v,T=(U,j)=>{if(U.isConnected())if(t==="change"){let{newCid:x,_target:L}=o;
L=L||(h.isFormAssociated(s)?s.name:void 0),L&&(b._target=L),U.pushInput(s,j,x,a||i,b,f)}else if(t==="submit"){let{submitter:x}=o;U.submitForm(s,j,a||i,x,b,f)}else U.pushEvent(t,s,j,a||i,l,b,f)};o.targetView&&
o.targetCtx?T(o.targetView,o.targetCtx):n.withinTargets(E,T)},exec_navigate(e,t,i,n,s,r,{href:o,replace:a}){n.liveSocket.historyRedirect(e,o,a?"replace":"push",null,s)},exec_patch(e,t,i,n,s,r,{href:o,
replace:a}){n.liveSocket.pushHistoryPatch(e,o,a?"replace":"push",s)},exec_focus(e,t,i,n,s,r){this.focusWithRetry(()=>Se.attemptFocus(r))},exec_focus_first(e,t,i,n,s,r){this.focusWithRetry(()=>Se.focusFirstInteractive(
r)||Se.focusFirst(r))},exec_push_focus(e,t,i,n,s,r){n.isDestroyed()||Zt.push({el:r||s,view:n})},exec_pop_focus(e,t,i,n,s,r){if(n.isDestroyed())return;let o=Zt.pop();if(o){let{el:a}=o;this.focusWithRetry(
()=>a.focus())}},focusWithRetry(e){e();let t=document.activeElement;window.requestAnimationFrame(()=>{window.requestAnimationFrame(()=>{document.activeElement===t&&e()})})},dropFocus(e){let t=0;for(let i=Zt.
length-1;i>=0;i--)Zt[i].view===e&&(Zt.splice(i,1),t++);return t},exec_add_class(e,t,i,n,s,r,{names:o,transition:a,time:l,blocking:c}){this.addOrRemoveClasses(r,o,[],a,l,n,c)},exec_remove_class(e,t,i,n,s,r,{
names:o,transition:a,time:l,blocking:c}){this.addOrRemoveClasses(r,[],o,a,l,n,c)},exec_toggle_class(e,t,i,n,s,r,{names:o,transition:a,time:l,blocking:c}){this.toggleClasses(r,o,a,l,n,c)},exec_toggle_attr(e,t,i,n,s,r,{
attr:[o,a,l]}){this.toggleAttr(r,o,a,l)},exec_ignore_attrs(e,t,i,n,s,r,{attrs:o}){this.ignoreAttrs(r,o)},exec_transition(e,t,i,n,s,r,{time:o,transition:a,blocking:l}){this.addOrRemoveClasses(r,[],[],a,
o,n,l)},exec_toggle(e,t,i,n,s,r,{display:o,ins:a,outs:l,time:c,blocking:d}){this.toggle(t,n,r,o,a,l,c,d)},exec_show(e,t,i,n,s,r,{display:o,transition:a,time:l,blocking:c}){this.show(t,n,r,o,a,l,c)},exec_hide(e,t,i,n,s,r,{
display:o,transition:a,time:l,blocking:c}){this.hide(t,n,r,o,a,l,c)},exec_set_attr(e,t,i,n,s,r,{attr:[o,a]}){this.setOrRemoveAttrs(r,[[o,a]],[])},exec_remove_attr(e,t,i,n,s,r,{attr:o}){this.setOrRemoveAttrs(
r,[],[o])},ignoreAttrs(e,t){h.putPrivate(e,"JS:ignore_attrs",{apply:(i,n)=>{let s=Array.from(Reflect.get(Object.getPrototypeOf(i),"attributes",i)),r=s.map(o=>o.name);Array.from(Reflect.get(Object.getPrototypeOf(
n),"attributes",n)).filter(o=>!r.includes(o.name)).forEach(o=>{h.attributeIgnored(o,t)&&n.removeAttribute(o.name)}),s.forEach(o=>{h.attributeIgnored(o,t)&&n.setAttribute(o.name,o.value)})}})},onBeforeElUpdated(e,t){
let i=h.private(e,"JS:ignore_attrs");i&&i.apply(e,t)},show(e,t,i,n,s,r,o){this.isVisible(i)||this.toggle(e,t,i,n,s,null,r,o)},hide(e,t,i,n,s,r,o){this.isVisible(i)&&this.toggle(e,t,i,n,null,s,r,o)},toggle(e,t,i,n,s,r,o,a){
o=o??Dr;let[l,c,d]=s||[[],[],[]],[u,p,m]=r||[[],[],[]];if(l.length>0||u.length>0)if(this.isVisible(i)){let f=()=>{this.addOrRemoveClasses(i,p,l.concat(c).concat(d)),window.requestAnimationFrame(()=>{this.
addOrRemoveClasses(i,u,[]),window.requestAnimationFrame(()=>this.addOrRemoveClasses(i,m,p))})},b=()=>{this.addOrRemoveClasses(i,[],u.concat(m)),h.putSticky(i,"toggle",v=>v.style.display="none"),i.dispatchEvent(
new Event("phx:hide-end"))};i.dispatchEvent(new Event("phx:hide-start")),a===!1?(f(),setTimeout(b,o)):t.transition(o,f,b)}else{if(e==="remove")return;let f=()=>{this.addOrRemoveClasses(i,c,u.concat(p).
concat(m));let v=n||this.defaultDisplay(i);window.requestAnimationFrame(()=>{this.addOrRemoveClasses(i,l,[]),window.requestAnimationFrame(()=>{h.putSticky(i,"toggle",E=>E.style.display=v),this.addOrRemoveClasses(
i,d,c)})})},b=()=>{this.addOrRemoveClasses(i,[],l.concat(d)),i.dispatchEvent(new Event("phx:show-end"))};i.dispatchEvent(new Event("phx:show-start")),a===!1?(f(),setTimeout(b,o)):t.transition(o,f,b)}else
this.isVisible(i)?window.requestAnimationFrame(()=>{i.dispatchEvent(new Event("phx:hide-start")),h.putSticky(i,"toggle",f=>f.style.display="none"),i.dispatchEvent(new Event("phx:hide-end"))}):window.requestAnimationFrame(
()=>{i.dispatchEvent(new Event("phx:show-start"));let f=n||this.defaultDisplay(i);h.putSticky(i,"toggle",b=>b.style.display=f),i.dispatchEvent(new Event("phx:show-end"))})},toggleClasses(e,t,i,n,s,r){
window.requestAnimationFrame(()=>{let[o,a]=h.getSticky(e,"classes",[[],[]]),l=t.filter(d=>o.indexOf(d)<0&&!e.classList.contains(d)),c=t.filter(d=>a.indexOf(d)<0&&e.classList.contains(d));this.addOrRemoveClasses(
e,l,c,i,n,s,r)})},toggleAttr(e,t,i,n){e.hasAttribute(t)?n!==void 0?e.getAttribute(t)===i?this.setOrRemoveAttrs(e,[[t,n]],[]):this.setOrRemoveAttrs(e,[[t,i]],[]):this.setOrRemoveAttrs(e,[],[t]):this.setOrRemoveAttrs(
e,[[t,i]],[])},addOrRemoveClasses(e,t,i,n,s,r,o){s=s??Dr;let[a,l,c]=n||[[],[],[]];if(a.length>0){let d=()=>{this.addOrRemoveClasses(e,l,[].concat(a).concat(c)),window.requestAnimationFrame(()=>{this.addOrRemoveClasses(
e,a,[]),window.requestAnimationFrame(()=>this.addOrRemoveClasses(e,c,l))})},u=()=>this.addOrRemoveClasses(e,t.concat(c),i.concat(a).concat(l));o===!1?(d(),setTimeout(u,s)):r.transition(s,d,u);return}window.
requestAnimationFrame(()=>{let[d,u]=h.getSticky(e,"classes",[[],[]]),p=t.filter(v=>d.indexOf(v)<0&&!e.classList.contains(v)),m=i.filter(v=>u.indexOf(v)<0&&e.classList.contains(v)),f=d.filter(v=>i.indexOf(
v)<0).concat(p),b=u.filter(v=>t.indexOf(v)<0).concat(m);h.putSticky(e,"classes",v=>(v.classList.remove(...b),v.classList.add(...f),[f,b]))})},setOrRemoveAttrs(e,t,i){let[n,s]=h.getSticky(e,"attrs",[[],
[]]),r=t.map(([l,c])=>l).concat(i),o=n.filter(([l,c])=>!r.includes(l)).concat(t),a=s.filter(l=>!r.includes(l)).concat(i);t.some(([l,c])=>l==="id"&&e.getAttribute("id")!==c)&&h.putPrivate(e,"clientside\
IdAttribute",!0),h.putSticky(e,"attrs",l=>(a.forEach(c=>l.removeAttribute(c)),o.forEach(([c,d])=>l.setAttribute(c,d)),[o,a]))},hasAllClasses(e,t){return t.every(i=>e.classList.contains(i))},isToggledOut(e,t){
return!this.isVisible(e)||this.hasAllClasses(e,t)},filterToEls(e,t,{to:i}){let n=()=>{if(typeof i=="string")return document.querySelectorAll(i);if(i.closest){let s=t.closest(i.closest);return s?[s]:[]}else if(i.
inner)return t.querySelectorAll(i.inner)};return i?e.jsQuerySelectorAll(t,i,n):[t]},defaultDisplay(e){return{tr:"table-row",td:"table-cell"}[e.tagName.toLowerCase()]||"block"},transitionClasses(e){if(!e)
return null;let[t,i,n]=Array.isArray(e)?e:[e.split(" "),[],[]];return t=Array.isArray(t)?t:t.split(" "),i=Array.isArray(i)?i:i.split(" "),n=Array.isArray(n)?n:n.split(" "),[t,i,n]}},C=mc,zr=(e,t)=>({exec(i,n){
e.execJS(i,n,t)},show(i,n={}){let s=e.owner(i);C.show(t,s,i,n.display,C.transitionClasses(n.transition),n.time,n.blocking)},hide(i,n={}){let s=e.owner(i);C.hide(t,s,i,null,C.transitionClasses(n.transition),
n.time,n.blocking)},toggle(i,n={}){let s=e.owner(i),r=C.transitionClasses(n.in),o=C.transitionClasses(n.out);C.toggle(t,s,i,n.display,r,o,n.time,n.blocking)},addClass(i,n,s={}){let r=Array.isArray(n)?
n:n.split(" "),o=e.owner(i);C.addOrRemoveClasses(i,r,[],C.transitionClasses(s.transition),s.time,o,s.blocking)},removeClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(" "),o=e.owner(i);C.addOrRemoveClasses(
i,[],r,C.transitionClasses(s.transition),s.time,o,s.blocking)},toggleClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(" "),o=e.owner(i);C.toggleClasses(i,r,C.transitionClasses(s.transition),s.time,o,s.
blocking)},transition(i,n,s={}){let r=e.owner(i);C.addOrRemoveClasses(i,[],[],C.transitionClasses(n),s.time,r,s.blocking)},setAttribute(i,n,s){C.setOrRemoveAttrs(i,[[n,s]],[])},removeAttribute(i,n){C.
setOrRemoveAttrs(i,[],[n])},toggleAttribute(i,n,s,r){C.toggleAttr(i,n,s,r)},push(i,n,s={}){e.withinOwners(i,r=>{let{value:o,...a}=s,l=o||{},c=new CustomEvent("phx:exec",{detail:{sourceElement:i}});C.exec(
c,t,n,r,i,["push",{data:l,...a}])})},navigate(i,n={}){xr(i,"navigate");let s=new CustomEvent("phx:exec");e.historyRedirect(s,i,n.replace?"replace":"push",null,null)},patch(i,n={}){xr(i,"patch");let s=new CustomEvent(
"phx:exec");e.pushHistoryPatch(s,i,n.replace?"replace":"push",null)},ignoreAttributes(i,n){C.ignoreAttrs(i,Array.isArray(n)?n:[n])}}),$n="hookId",Fr="deadHook",gc=1,it=class Gr{get liveSocket(){return this.
__liveSocket()}static makeID(){return gc++}static elementID(t){return h.private(t,$n)}static deadHook(t){return h.private(t,Fr)===!0}constructor(t,i,n){if(this.el=i,this.__attachView(t),this.__listeners=
new Set,this.__isDisconnected=!1,h.putPrivate(this.el,$n,Gr.makeID()),t&&t.isDead&&h.putPrivate(this.el,Fr,!0),n){let s=new Set(["el","liveSocket","__view","__listeners","__isDisconnected","constructo\
r","js","pushEvent","pushEventTo","handleEvent","removeHandleEvent","upload","uploadTo","__mounted","__updated","__beforeUpdate","__destroyed","__reconnected","__disconnected","__cleanup__"]);for(let o in n)
Object.prototype.hasOwnProperty.call(n,o)&&(this[o]=n[o],s.has(o)&&console.warn(`Hook object for element #${i.id} overwrites core property '${o}'!`));["mounted","beforeUpdate","updated","destroyed","d\
isconnected","reconnected"].forEach(o=>{n[o]&&typeof n[o]=="function"&&(this[o]=n[o])})}}__attachView(t){t?(this.__view=()=>t,this.__liveSocket=()=>t.liveSocket):(this.__view=()=>{throw new Error(`hoo\
k not yet attached to a live view: ${this.el.outerHTML}`)},this.__liveSocket=()=>{throw new Error(`hook not yet attached to a live view: ${this.el.outerHTML}`)})}mounted(){}beforeUpdate(t){}updated(){}destroyed(){}disconnected(){}reconnected(){}__mounted(){
this.mounted()}__updated(){this.updated()}__beforeUpdate(t){this.beforeUpdate(t)}__destroyed(){this.destroyed(),h.deletePrivate(this.el,$n)}__reconnected(){this.__isDisconnected&&(this.__isDisconnected=
!1,this.reconnected())}__disconnected(){this.__isDisconnected||(this.__isDisconnected=!0,this.disconnected())}js(){return{...zr(this.__view().liveSocket,"hook"),exec:t=>{this.__view().liveSocket.execJS(
this.el,t,"hook")}}}pushEvent(t,i,n){let s=this.__view().pushHookEvent(this.el,null,t,i||{});if(n===void 0)return s.then(({reply:r})=>r);s.then(({reply:r,ref:o})=>n(r,o),()=>{})}pushEventTo(t,i,n,s){if(s===
void 0){let r=[];this.__view().withinTargets(t,(a,l)=>{r.push({view:a,targetCtx:l})});let o=r.map(({view:a,targetCtx:l})=>a.pushHookEvent(this.el,l,i,n||{}));return Promise.allSettled(o)}this.__view().
withinTargets(t,(r,o)=>{r.pushHookEvent(this.el,o,i,n||{}).then(({reply:a,ref:l})=>s(a,l),()=>{})})}handleEvent(t,i){let n={event:t,callback:s=>i(s.detail)};return window.addEventListener(`phx:${t}`,n.
callback),this.__listeners.add(n),n}removeHandleEvent(t){window.removeEventListener(`phx:${t.event}`,t.callback),this.__listeners.delete(t)}upload(t,i){return this.__view().dispatchUploads(null,t,i)}uploadTo(t,i,n){
return this.__view().withinTargets(t,(s,r)=>{s.dispatchUploads(r,i,n)})}__cleanup__(){this.__listeners.forEach(t=>this.removeHandleEvent(t))}},vc=(e,t)=>{let i=e.endsWith("[]"),n=i?e.slice(0,-2):e;return n=
n.replace(/([^\[\]]+)(\]?$)/,`${t}$1$2`),i&&(n+="[]"),n},bc=class Yr{static closestView(t){let i=t.closest(ii);return i?h.private(i,"view"):null}constructor(t,i,n,s=null,r=null){this.rendered=null,this.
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
()=>{let a=this.href&&ei(this.href);return{redirect:this.redirect?a:void 0,url:this.redirect?void 0:a||void 0,params:this.connectParams(r),session:this.getSession(),static:this.getStatic(),flash:this.
flash??void 0,sticky:this.el.hasAttribute(Jn)}}),this.portalElementIds=new Set}setHref(t){this.href=t}setRedirect(t){this.redirect=!0,this.href=t}isMain(){return this.el.hasAttribute(Qn)}connectParams(t){
let i=this.liveSocket.params(this.el),n=h.all(document,`[${this.binding(fl)}]`).map(s=>"src"in s&&s.src||"href"in s&&s.href).filter(s=>typeof s=="string");return n.length>0&&(i._track_static=n),i._mounts=
this.joinCount,i._mount_attempts=this.joinAttempts,i._live_referer=t??void 0,this.joinAttempts++,i}isConnected(){return this.channel.canPush()}getSession(){return this.el.getAttribute(Te)}getStatic(){
let t=this.el.getAttribute(rt);return t===""?null:t}destroy(t=function(){}){C.dropFocus(this),this.destroyAllChildren(),this.destroyPortalElements(),this.destroyed=!0,this.activeUploaders.forEach(n=>n.
cancel()),this.activeUploaders.clear(),h.deletePrivate(this.el,"view"),delete this.root.children[this.id],this.parent&&delete this.root.children[this.parent.id][this.id],this.loaderTimer!=null&&clearTimeout(
this.loaderTimer);let i=()=>{t();for(let n in this.viewHooks)this.destroyHook(this.viewHooks[n])};h.markPhxChildDestroyed(this.el),this.log("destroyed",()=>["the child has been removed from the parent"],
{code:"view.child-destroyed"}),this.channel.leave().receive("ok",i).receive("error",i).receive("timeout",i)}setContainerClasses(...t){this.el.classList.remove(fr,Ze,Et,pr,Jt),this.el.classList.add(...t)}showLoader(t){
if(this.loaderTimer!=null&&clearTimeout(this.loaderTimer),t)this.loaderTimer=setTimeout(()=>this.showLoader(),t);else{for(let i in this.viewHooks)this.viewHooks[i].__disconnected();this.setContainerClasses(
Ze)}}execAll(t){h.all(this.el,`[${t}]`,i=>this.liveSocket.execJS(i,i.getAttribute(t)))}hideLoader(){this.loaderTimer!=null&&clearTimeout(this.loaderTimer),this.disconnectedTimer!=null&&clearTimeout(this.
disconnectedTimer),this.disconnectedTimer=null,this.setContainerClasses(fr),this.execAll(this.binding("connected"))}triggerReconnected(){for(let t in this.viewHooks)this.viewHooks[t].__reconnected()}log(t,i,n){
this.liveSocket.log(this,t,i,n)}logError(t,i,n,s={attribution:"unknown"}){Ae(t,i,n,{viewId:this.id??this.el.id,...s})}transition(t,i,n=function(){}){this.liveSocket.transition(t,i,n)}withinTargets(t,i,n=document){
if(t instanceof HTMLElement||t instanceof SVGElement)return this.liveSocket.owner(t,s=>i(s,t));if(We(t))h.findComponent(this.id,t,n)?i(this,typeof t=="number"?t:parseInt(t)):this.logError("event.missi\
ng-component-target",`no component found matching phx-target of ${t}`,{target:t});else{let s=Array.from(n.querySelectorAll(t));s.length===0&&this.logError("event.missing-selector-target",`nothing foun\
d matching the phx-target selector "${t}"`,{target:t},{attribution:"app"}),s.forEach(r=>this.liveSocket.owner(r,o=>i(o,r)))}}applyDiff(t,i,n){let s=Ui(i);this.log(t,()=>["received diff",s],{code:`view\
.diff-${t}`,metadata:()=>({diff:s})});let{diff:r,reply:o,events:a,title:l}=Hr.extract(i),c=a.reduce((u,p)=>(p.length===3&&p[2]==!0?u.pre.push(p.slice(0,-1)):u.post.push(p),u),{pre:[],post:[]});this.liveSocket.
dispatchEvents(c.pre);let d=()=>{n({diff:r,reply:o,events:c.post}),(typeof l=="string"||t=="mount"&&this.isMain())&&window.requestAnimationFrame(()=>h.putTitle(l))};"onDocumentPatch"in this.liveSocket.
domCallbacks?this.liveSocket.triggerDOM("onDocumentPatch",[d]):d()}onJoin(t){let{rendered:i,container:n,liveview_version:s,pid:r}=t;if(n){let[o,a]=n;this.el=h.replaceRootContainer(this.el,o,a),h.putPrivate(
this.el,"view",this)}this.childJoins=0,this.joinPending=!0,this.flash=null,this.root===this&&(this.formsForRecovery=this.getFormsForRecovery()),this.isMain()&&(window.history.state===null?G.pushState(
"replace",{type:"patch",id:this.id,position:this.liveSocket.currentHistoryPosition}):G.updateCurrentState(o=>({...o,id:this.id}))),s!==this.liveSocket.version()&&console.warn(`LiveView asset version m\
ismatch. JavaScript version ${this.liveSocket.version()} vs. server ${s}. To avoid issues, please ensure that your assets use the same version as the server.`),r&&this.el.setAttribute(El,r),G.dropLocal(
this.liveSocket.localStorage,window.location.pathname,Nr),this.applyDiff("mount",i,({diff:o,events:a})=>{this.rendered=new Hr(this.id,o,()=>this.liveSocket.RenderingBuffer);let[l,c]=this.renderContainer(
null,"join");this.dropPendingRefs(),this.joinCount++,this.joinAttempts=0,this.maybeRecoverForms(l,()=>{this.onJoinComplete(t,l,c,a)})})}dropPendingRefs(){h.all(document,`[${ie}="${CSS.escape(this.refSrc())}\
"]`,t=>{t.removeAttribute(He),t.removeAttribute(ie),t.removeAttribute(I),h.deletePrivate(t,I)})}onJoinComplete({live_patch:t},i,n,s){if(this.joinCount>1||this.parent&&!this.parent.isJoinPending())return this.
applyJoinPatch(t,i,n,s);h.findPhxChildrenInFragment(i,this.id).filter(o=>{let a=o.id&&this.el.querySelector(`[id="${CSS.escape(o.id)}"]`),l=a&&a.getAttribute(rt);return l&&o.setAttribute(rt,l),a&&a.setAttribute(
Ie,this.root.id),this.joinChild(o)}).length===0?this.parent?(this.root.pendingJoinOps.push([this,()=>this.applyJoinPatch(t,i,n,s)]),this.parent.ackJoin(this)):(this.onAllChildJoinsComplete(),this.applyJoinPatch(
t,i,n,s)):this.root.pendingJoinOps.push([this,()=>this.applyJoinPatch(t,i,n,s)])}attachTrueDocEl(){let t=h.byId(this.id);if(!t)throw new Error("unable to find root element for view");this.el=t,h.putPrivate(
this.el,"view",this),this.el.setAttribute(Ie,this.root.id)}execNewMounted(t=document){let i=this.binding(qn),n=this.binding(Wn);this.all(t,`[${i}], [${n}]`,s=>{h.maintainPrivateHooks(s,s,i,n),this.maybeAddNewHook(
s)}),this.all(t,`[${this.binding(et)}], [data-phx-${et}]`,s=>{this.maybeAddNewHook(s)}),this.all(t,`[${this.binding(br)}]`,s=>{this.maybeMounted(s)})}all(t,i,n){h.all(t,i,s=>{this.ownsElement(s)&&n(s)})}applyJoinPatch(t,i,n,s){
this.joinCount>1&&this.pendingJoinOps.length&&(this.pendingJoinOps.forEach(o=>typeof o=="function"&&o()),this.pendingJoinOps=[]),this.attachTrueDocEl();let r=new Tt(this,this.el,i,n,null);if(r.markPrunableContentForRemoval(),
this.performPatch(r,!1,!0),this.joinNewChildren(),this.execNewMounted(),this.joinPending=!1,this.liveSocket.dispatchEvents(s),this.applyPendingUpdates(),t){let{kind:o,to:a}=t;this.liveSocket.historyPatch(
a,o)}this.hideLoader(),this.joinCount>1&&this.triggerReconnected(),this.stopCallback()}triggerBeforeUpdateHook(t,i){this.liveSocket.triggerDOM("onBeforeElUpdated",[t,i]);let n=this.getHook(t),s=n&&h.isIgnored(
t,this.binding(Bi));if(n&&!t.isEqualNode(i)&&!(s&&Dl(t.dataset,i.dataset)))return n.__beforeUpdate(i),n}maybeMounted(t){let i=t.getAttribute(this.binding(br)),n=i&&h.private(t,"mounted");i&&!n&&(this.
liveSocket.execJS(t,i),h.putPrivate(t,"mounted",!0))}maybeAddNewHook(t){let i=this.addHook(t);i&&i.__mounted()}performPatch(t,i,n=!1){let s=[],r=!1,o=new Set,a=new Set;this.liveSocket.triggerDOM("onPa\
tchStart",[t.targetContainer]),t.afterAdded(d=>{this.liveSocket.triggerDOM("onNodeAdded",[d]);let u=this.binding(qn),p=this.binding(Wn);h.maintainPrivateHooks(d,d,u,p),this.maybeAddNewHook(d),d.getAttribute&&
this.maybeMounted(d)}),t.afterPhxChildAdded(d=>{h.isPhxSticky(d)?this.liveSocket.joinRootViews():r=!0});let l=this.binding(et),c=`data-phx-${et}`;return t.beforeUpdated((d,u)=>{let p=this.triggerBeforeUpdateHook(
d,u);p?d.hasAttribute(l)&&d.getAttribute(l)!==u.getAttribute(l)?(this.destroyHook(p),u.getAttribute(l)&&a.add(u.id)):o.add(d.id):u.id&&u.getAttribute&&!this.getHook(d)&&(u.getAttribute(l)||u.getAttribute(
c))&&a.add(u.id),C.onBeforeElUpdated(d,u)}),t.afterUpdated(d=>{if(o.has(d.id)){let u=this.getHook(d);u&&u.__updated()}else a.has(d.id)&&this.maybeAddNewHook(d)}),t.afterDiscarded(d=>{d.nodeType===Node.
ELEMENT_NODE&&s.push(d)}),t.afterTransitionsDiscarded(d=>this.afterElementsRemoved(d,i)),t.perform(n),this.afterElementsRemoved(s,i),this.liveSocket.triggerDOM("onPatchEnd",[t.targetContainer]),r}afterElementsRemoved(t,i){
let n=[];t.forEach(s=>{let r=h.all(s,`[${xt}="${CSS.escape(this.id)}"][${ue}]`),o=h.all(s,`[${this.binding(et)}], [data-phx-hook]`);r.concat(s).forEach(a=>{let l=this.componentID(a);We(l)&&n.indexOf(l)===
-1&&a.getAttribute(xt)===this.id&&n.push(l)}),o.concat(s).forEach(a=>{let l=this.getHook(a);l&&this.destroyHook(l)})}),i&&this.maybePushComponentsDestroyed(n)}joinNewChildren(){h.findPhxChildren(document,
this.id).forEach(t=>this.joinChild(t))}maybeRecoverForms(t,i){let n=this.binding("change"),s=this.root.formsForRecovery;if(Object.keys(s).length===0)return i();let r=document.createElement("template");
if(r.innerHTML=t,!r.content.firstElementChild)return i();h.all(r.content,`[${Zn}]`).forEach(c=>{c instanceof HTMLTemplateElement&&r.content.firstElementChild?.appendChild(c.content.firstElementChild)});
let o=r.content.firstElementChild;o.id=this.id,o.setAttribute(Ie,this.root.id),o.setAttribute(Te,this.getSession()),o.setAttribute(rt,this.getStatic()??""),this.parent&&o.setAttribute(Je,this.parent.id),
h.putPrivate(o,"view",this);let a=h.all(r.content,"form").filter(c=>c.getAttribute("id")&&s[c.getAttribute("id")]).filter(c=>!this.pendingForms.has(c.getAttribute("id"))).filter(c=>s[c.getAttribute("i\
d")].getAttribute(n)===c.getAttribute(n)).map(c=>[s[c.getAttribute("id")],c]);if(a.length===0)return i();let l=0;a.forEach(([c,d])=>{this.pendingForms.add(d.getAttribute("id")),this.pushFormRecovery(c,
d,r.content.firstElementChild,()=>{this.pendingForms.delete(d.getAttribute("id")),l++,l===a.length&&i()})})}getChildById(t){return this.root.children[this.id][t]}getDescendentByEl(t){return t.id===this.
id?this:this.children&&this.children[t.getAttribute(Je)]?.[t.id]}destroyDescendent(t){for(let i in this.root.children)for(let n in this.root.children[i])if(n===t)return this.root.children[i][n].destroy()}joinChild(t){
if(!this.getChildById(t.id)){let n=new Yr(t,this.liveSocket,this);return this.root.children[this.id][n.id]=n,n.join(),this.childJoins++,!0}}isJoinPending(){return this.joinPending}ackJoin(t){this.childJoins--,
this.childJoins===0&&(this.parent?this.parent.ackJoin(this):this.onAllChildJoinsComplete())}onAllChildJoinsComplete(){this.pendingForms.clear(),this.formsForRecovery={},this.joinCallback(()=>{this.pendingJoinOps.
forEach(([t,i])=>{t.isDestroyed()||i()}),this.pendingJoinOps=[]})}update(t,i,n=!1){if(this.isJoinPending()||this.liveSocket.hasPendingLink()&&this.root.isMain())return n||this.pendingDiffs.push({diff:t,
events:i,joinCount:this.joinCount}),!1;this.rendered.mergeDiff(t);let s=!1;return this.rendered.isComponentOnlyDiff(t)?this.liveSocket.time("component patch complete",()=>{h.findExistingParentCIDs(this.
id,this.rendered.componentCIDs(t)).forEach(o=>{this.componentPatch(this.rendered.getComponent(t,o),o)&&(s=!0)})}):Cr(t)||this.liveSocket.time("full patch complete",()=>{let[r,o]=this.renderContainer(t,
"update"),a=new Tt(this,this.el,r,o,null);s=this.performPatch(a,!0)}),this.liveSocket.dispatchEvents(i),s&&this.joinNewChildren(),!0}renderContainer(t,i){return this.liveSocket.time(`toString diff (${i}\
)`,()=>{let n=this.el.tagName,s=t?this.rendered.componentCIDs(t):null,{buffer:r,streams:o}=this.rendered.toString(s);return[`<${n}>${r}</${n}>`,o]})}componentPatch(t,i){if(Cr(t))return!1;let{buffer:n,
streams:s}=this.rendered.componentToString(i),r=new Tt(this,this.el,n,s,i);return this.performPatch(r,!0)}getHook(t){return this.viewHooks[it.elementID(t)]}addHook(t){let i=it.elementID(t);if(!(t.getAttribute&&
!this.ownsElement(t)))if(i&&!this.viewHooks[i]){if(it.deadHook(t))return;let n=h.getCustomElHook(t)||this.logError("hook.custom-element-missing-hook",`no hook found for custom element: ${t.id}`,{el:t},
{attribution:"app"});return this.viewHooks[i]=n,n.__attachView(this),n}else{if(i||!t.getAttribute)return;{let n=t.getAttribute(`data-phx-${et}`)||t.getAttribute(this.binding(et));if(!n)return;let s=this.
liveSocket.getHookDefinition(n);if(s){if(!t.id){this.logError("hook.missing-id",`no DOM ID for hook "${n}". Hooks require a unique ID on each element.`,{el:t,hookName:n},{attribution:"app"});return}let r;
try{if(typeof s=="function"&&s.prototype instanceof it)r=new s(this,t);else if(typeof s=="object"&&s!==null)r=new it(this,t,s);else{this.logError("hook.invalid-definition",`Invalid hook definition for\
 "${n}". Expected a class extending ViewHook or an object definition.`,{el:t,hookName:n},{attribution:"app"});return}}catch(o){let a=o instanceof Error?o.message:String(o);this.logError("hook.creation\
-failed",`Failed to create hook "${n}": ${a}`,{el:t,hookName:n,error:o},{attribution:"app"});return}return this.viewHooks[it.elementID(r.el)]=r,r}else n!==null&&this.logError("hook.unknown",`unknown h\
ook found for "${n}"`,{el:t,hookName:n},{attribution:"app"})}}}destroyHook(t){let i=it.elementID(t.el);t.__destroyed(),t.__cleanup__(),delete this.viewHooks[i]}applyPendingUpdates(){this.pendingDiffs=
this.pendingDiffs.filter(({diff:t,events:i,joinCount:n})=>n!==this.joinCount?(this.log("update",()=>["discarded diff from previous join",t],{code:"view.stale-diff-discarded",metadata:()=>({joinCount:n,
currentJoinCount:this.joinCount})}),!1):!this.update(t,i,!0)),this.eachChild(t=>t.applyPendingUpdates())}eachChild(t){let i=this.root.children[this.id]||{};for(let n in i)t(this.getChildById(n))}onChannel(t,i){
this.liveSocket.onChannel(this.channel,t,n=>{this.isJoinPending()&&!["redirect","live_redirect"].includes(t)?this.joinCount>1?this.pendingJoinOps.push(()=>i(n)):this.root.pendingJoinOps.push([this,()=>i(
n)]):this.liveSocket.requestDOMUpdate(()=>i(n))})}bindChannel(){this.liveSocket.onChannel(this.channel,"diff",t=>{this.liveSocket.requestDOMUpdate(()=>{this.applyDiff("update",t,({diff:i,events:n})=>this.
update(i,n))})}),this.onChannel("redirect",({to:t,flash:i})=>this.onRedirect({to:t,flash:i})),this.onChannel("live_patch",t=>this.onLivePatch(t)),this.onChannel("live_redirect",t=>this.onLiveRedirect(
t)),this.channel.onError(t=>this.onError(t)),this.channel.onClose(t=>this.onClose(t))}destroyAllChildren(){this.eachChild(t=>t.destroy())}onLiveRedirect(t){let{to:i,kind:n,flash:s}=t,r=ei(i),o=new CustomEvent(
"phx:server-navigate",{detail:{to:i,kind:n,flash:s}});this.liveSocket.historyRedirect(o,r,n,s)}onLivePatch(t){let{to:i,kind:n}=t;this.href=ei(i),this.liveSocket.historyPatch(i,n)}onRedirect({to:t,flash:i,
reloadToken:n}){this.liveSocket.redirect(t,i??null,n??null)}isDestroyed(){return this.destroyed}joinDead(){this.isDead=!0}join(t){this.showLoader(this.liveSocket.loaderTimeout),this.bindChannel(),this.
isMain()&&(this.stopCallback=this.liveSocket.withPageLoading({to:this.href,kind:"initial"})),this.joinCallback=i=>{i=i||function(){},t?t(this.joinCount,i):i()},this.wrapPush(()=>this.channel.join(),{ok:i=>this.
liveSocket.requestDOMUpdate(()=>this.onJoin(i)),error:i=>this.onJoinError(i),timeout:()=>this.onJoinError({reason:"timeout"})})}onJoinError(t){if(t.events&&this.liveSocket.dispatchEvents(t.events),t.reason===
"reload"){this.log("error",()=>[`failed mount with ${t.status}. Falling back to page reload`,t],{code:"view.mount-reload",level:"error",metadata:()=>({status:t.status}),context:{attribution:"app"}}),this.
onRedirect({to:this.liveSocket.main.href,reloadToken:t.token});return}else if(t.reason==="unauthorized"||t.reason==="stale"){this.log("error",()=>["unauthorized live_redirect. Falling back to page req\
uest",t],{code:"view.unauthorized-live-redirect",level:"error",metadata:()=>({reason:t.reason}),context:{attribution:"app"}}),this.onRedirect({to:this.liveSocket.main.href,flash:this.flash});return}if((t.
redirect||t.live_redirect)&&(this.joinPending=!1,this.channel.leave()),t.redirect)return this.onRedirect(t.redirect);if(t.live_redirect)return this.onLiveRedirect(t.live_redirect);let i=t.reason==="ti\
meout",n=i||t.source==="transport"?"network":"app";if(this.log("error",()=>[i?"join timed out":"unable to join",t],{code:i?"view.join-timeout":"view.join-failed",level:"error",metadata:()=>i?{error:t}:
{response:t},context:{attribution:n}}),this.isMain())this.displayError([Ze,Et,Jt],{unstructuredError:t,errorKind:"server"}),this.liveSocket.isConnected()&&this.liveSocket.reloadWithJitter(this);else{if(this.
joinAttempts>=Fn){this.root.displayError([Ze,Et,Jt],{unstructuredError:t,errorKind:"server"}),this.log("error",()=>[`giving up trying to mount after ${Fn} tries`,t],{code:"view.mount-attempts-exhauste\
d",level:"error",metadata:()=>({attempts:Fn,response:t})}),this.destroy();return}let s=h.byId(this.el.id);s?(h.mergeAttrs(s,this.el),this.displayError([Ze,Et,Jt],{unstructuredError:t,errorKind:"server"}),
this.el=s):this.destroy()}}onClose(t){if(!this.isDestroyed()){if(this.isMain()&&this.liveSocket.hasPendingLink()&&t!=="leave")return this.liveSocket.reloadWithJitter(this);this.destroyAllChildren(),this.
liveSocket.dropActiveElement(this),this.liveSocket.isUnloaded()&&this.showLoader(Tl)}}onError(t){this.onClose(t),this.liveSocket.isConnected()&&this.log("error",()=>["view crashed",t],{code:"view.cras\
hed",level:"error",metadata:()=>({reason:t}),context:{attribution:"app"}}),this.liveSocket.isUnloaded()||(this.liveSocket.isConnected()?this.displayError([Ze,Et,Jt],{unstructuredError:t,errorKind:"ser\
ver"}):this.displayError([Ze,Et,pr],{unstructuredError:t,errorKind:"client"}))}displayError(t,i={}){this.isMain()&&h.dispatchEvent(window,"phx:page-loading-start",{detail:{to:this.href,kind:"error",...i}}),
this.showLoader(),this.setContainerClasses(...t),this.delayedDisconnected()}delayedDisconnected(){this.disconnectedTimer==null&&(this.disconnectedTimer=setTimeout(()=>{this.disconnectedTimer=null,this.
execAll(this.binding("disconnected"))},this.liveSocket.disconnectedTimeout))}wrapPush(t,i){let n=this.liveSocket.getLatencySim(),s=n?r=>setTimeout(()=>!this.isDestroyed()&&r(),n):r=>!this.isDestroyed()&&
r();s(()=>{t().receive("ok",r=>s(()=>i.ok&&i.ok(r))).receive("error",r=>s(()=>i.error&&i.error(r))).receive("timeout",()=>s(()=>i.timeout&&i.timeout()))})}pushWithReply(t,i,n){if(!this.isConnected())return Promise.
resolve({type:"error",error:"no connection",context:{attribution:"network"}});let[s,[r],o]=t?t({payload:n}):[null,[],{}],a=this.joinCount,l=function(){};return o.page_loading&&(l=this.liveSocket.withPageLoading(
{kind:"element",target:r})),typeof n.cid!="number"&&delete n.cid,new Promise(c=>{this.wrapPush(()=>this.channel.push(i,n,Rl),{ok:d=>{s!==null&&(this.lastAckRef=s);let u=p=>{d.redirect&&this.onRedirect(
d.redirect),d.live_patch&&this.onLivePatch(d.live_patch),d.live_redirect&&this.onLiveRedirect(d.live_redirect),l(),c({type:"ok",resp:d,reply:p,ref:s})};d.diff?this.liveSocket.requestDOMUpdate(()=>{this.
applyDiff("update",d.diff,({diff:p,reply:m,events:f})=>{s!==null&&this.undoRefs(s,n.event),this.update(p,f),u(m)})}):(s!==null&&this.undoRefs(s,n.event),u(null))},error:d=>{l(),c({type:"error",error:`\
failed with reason: ${JSON.stringify(d)}`,context:{attribution:"app"}})},timeout:()=>{l(),c({type:"error",error:"push timeout",context:{attribution:"network"}}),this.joinCount===a&&this.liveSocket.reloadWithJitter(
this,()=>{this.log("timeout",()=>["received timeout while communicating with server. Falling back to hard refresh for recovery"],{code:"view.push-timeout-recovery",level:"error",context:{attribution:"\
network"}})})}})})}undoRefs(t,i,n){if(!this.isConnected())return;let s=`[${ie}="${CSS.escape(this.refSrc())}"]`;n?(n=new Set(n),h.all(document,s,r=>{n&&!n.has(r)||(h.all(r,s,o=>this.undoElRef(o,t,i)),
this.undoElRef(r,t,i))})):h.all(document,s,r=>this.undoElRef(r,t,i))}undoElRef(t,i,n){new zn(t).maybeUndo(i,n,r=>{let o=new Tt(this,t,r,new Set,null,{undoRef:i}),a=this.performPatch(o,!0);h.all(t,`[${ie}\
="${CSS.escape(this.refSrc())}"]`,l=>this.undoElRef(l,i,n)),a&&this.joinNewChildren()})}refSrc(){return this.el.id}putRef(t,i,n,s={}){let r=this.ref++,o=this.binding(mr);if(s.loading){let a=h.all(document,
s.loading).map(l=>({el:l,lock:!0,loading:!0}));t=t.concat(a)}for(let{el:a,lock:l,loading:c}of t){if(!l&&!c)throw new Error("putRef requires lock or loading");if(a.setAttribute(ie,this.refSrc()),c&&a.setAttribute(
He,r.toString()),l&&a.setAttribute(I,r.toString()),!c||s.submitter&&!(a===s.submitter||a===s.form))continue;let d=new Promise(f=>{a.addEventListener(`phx:undo-lock:${r}`,()=>f(m),{once:!0})}),u=new Promise(
f=>{a.addEventListener(`phx:undo-loading:${r}`,()=>f(m),{once:!0})});a.classList.add(`phx-${n}-loading`);let p=a.getAttribute(o);p!==null&&(a.getAttribute($i)||a.setAttribute($i,a.textContent||""),p!==
""&&(a.textContent=p),a.setAttribute(St,a.getAttribute(St)||("disabled"in a?String(a.disabled):"")),a.setAttribute("disabled",""));let m={event:i,eventType:n,ref:r,isLoading:c,isLocked:l,lockElements:t.
filter(({lock:f})=>f).map(({el:f})=>f),loadingElements:t.filter(({loading:f})=>f).map(({el:f})=>f),unlock:f=>{f=Array.isArray(f)?f:[f],this.undoRefs(r,i,f)},lockComplete:d,loadingComplete:u,lock:f=>new Promise(
b=>{if(this.isAcked(r))return b(m);f.setAttribute(I,r),f.setAttribute(ie,this.refSrc()),f.addEventListener(`phx:undo-lock:${r}`,()=>b(m),{once:!0})})};s.payload&&(m.payload=s.payload),s.target&&(m.target=
s.target),s.originalEvent&&(m.originalEvent=s.originalEvent),a.dispatchEvent(new CustomEvent("phx:push",{detail:m,bubbles:!0,cancelable:!1})),i&&a.dispatchEvent(new CustomEvent(`phx:push:${i}`,{detail:m,
bubbles:!0,cancelable:!1}))}return[r,t.map(({el:a})=>a),s]}isAcked(t){return this.lastAckRef!==null&&this.lastAckRef>=t}componentID(t){let i=t.getAttribute&&t.getAttribute(ue);return i?parseInt(i):null}targetComponentID(t,i,n={}){
if(We(i))return i;let s=n.target||t.getAttribute(this.binding("target"));return We(s)?typeof s=="number"?s:parseInt(s):i&&(s!==null||n.target)?this.closestComponentID(i):null}closestComponentID(t){return We(
t)?t:t?At(t.closest(`[${ue}],[${Xe}]`),i=>{if(i.hasAttribute(ue))return this.ownsElement(i)&&this.componentID(i);if(i.hasAttribute(Xe)){let n=h.byId(i.getAttribute(Xe));return this.closestComponentID(
n)}}):null}pushHookEvent(t,i,n,s){if(!this.isConnected())return this.log("hook",()=>["unable to push hook event. LiveView not connected",{event:n,payload:s}],{code:"hook.push-disconnected",metadata:()=>({
event:n,payload:s}),context:{attribution:"network"}}),Promise.reject(new Error("unable to push hook event. LiveView not connected"));let r=()=>this.putRef([{el:t,loading:!0,lock:!0}],n,"hook",{payload:s,
target:i});return this.pushWithReply(r,"event",{type:"hook",event:n,value:s,cid:this.closestComponentID(i)}).then(o=>{if(o.type==="error")throw new Error("Failed to push hook event: "+o.error);return{
reply:o.reply,ref:o.ref}})}extractMeta(t,i,n){let s=this.binding("value-");for(let r=0;r<Reflect.get(Object.getPrototypeOf(t),"attributes",t).length;r++){i||(i={});let o=Reflect.get(Object.getPrototypeOf(
t),"attributes",t)[r].name;o.startsWith(s)&&(i[o.replace(s,"")]=t.getAttribute(o))}if(t.value!==void 0&&!(t instanceof HTMLFormElement)&&(i||(i={}),i.value=t.value,t.tagName==="INPUT"&&Vr.indexOf(t.type)>=
0&&!t.checked&&delete i.value),n){i||(i={});for(let r in n)i[r]=n[r]}return i}serializeForm(t,i={},n=[]){let{submitter:s}=i,r;if(s&&s.name){let p=document.createElement("input");p.type="hidden";let m=s.
getAttribute("form");m&&p.setAttribute("form",m),p.name=s.name,p.value=s.value,s.parentElement.insertBefore(p,s),r=p}let o=new FormData(t),a=[];o.forEach((p,m,f)=>{p instanceof File&&a.push(m)}),a.forEach(
p=>o.delete(p));let l=new URLSearchParams,{inputsUnused:c,onlyHiddenInputs:d}=Array.from(Reflect.get(Object.getPrototypeOf(t),"elements",t)).reduce((p,m)=>{if(!h.isFormAssociated(m))return p;let{inputsUnused:f,
onlyHiddenInputs:b}=p,v=m.name;if(!v)return p;f[v]===void 0&&(f[v]=!0),b[v]===void 0&&(b[v]=!0);let E=m.hasAttribute(this.binding(vr)),T=h.private(m,ji)||h.private(m,ti)||E,U=m.type==="hidden";return f[v]=
f[v]&&!T,b[v]=b[v]&&U,p},{inputsUnused:{},onlyHiddenInputs:{}}),u=t.hasAttribute(this.binding(vr));for(let[p,m]of o.entries())if(n.length===0||n.indexOf(p)>=0){let f=c[p],b=d[p];!u&&f&&!(s&&s.name==p)&&
!b&&l.append(vc(p,"_unused_"),""),typeof m=="string"&&l.append(p,m)}return s&&r&&s.parentElement.removeChild(r),l.toString()}pushEvent(t,i,n,s,r,o={},a){this.pushWithReply(l=>this.putRef([{el:i,loading:!0,
lock:!0}],s,t,{...o,payload:l?.payload}),"event",{type:t,event:s,value:this.extractMeta(i,r,o.value),cid:this.targetComponentID(i,n,o)}).then(l=>{l.type==="ok"?a&&a(l.reply):this.logError("event.push-\
failed","Failed to push event",{error:l.error,type:t,phxEvent:s,el:i},l.context)})}pushFileProgress(t,i,n,s=function(){}){this.liveSocket.withinOwners(t.form,(r,o)=>{r.pushWithReply(null,"progress",{event:t.
getAttribute(r.binding(Sl)),ref:t.getAttribute(De),entry_ref:i,progress:n,cid:r.targetComponentID(t.form,o)}).then(a=>{a.type==="ok"?s():r.logError("upload.progress-push-failed","Failed to push file p\
rogress",{error:a.error,fileEl:t,entryRef:i,progress:n},a.context)})})}pushInput(t,i,n,s,r,o){if(!t.form)throw new Error("form events require the input to be inside a form");let a,l=We(n)?n:this.targetComponentID(
t.form,i,r),c=f=>this.putRef([{el:t,loading:!0,lock:!0},{el:t.form,loading:!0,lock:!0}],s,"change",{...r,payload:f?.payload}),d,u=this.extractMeta(t.form,{},r.value),p={};t instanceof HTMLButtonElement&&
(p.submitter=t),t.getAttribute(this.binding("change"))?d=this.serializeForm(t.form,p,[t.name]):d=this.serializeForm(t.form,p),h.isUploadInput(t)&&t.files&&t.files.length>0&&B.trackFiles(t,Array.from(t.
files)),a=B.serializeUploads(t);let m={type:"form",event:s,value:d,meta:{_target:r._target||"undefined",...u},uploads:a,cid:l};this.pushWithReply(c,"event",m).then(f=>{f.type==="ok"?h.isUploadInput(t)&&
h.isAutoUpload(t)?zn.onUnlock(t,()=>{if(B.filesAwaitingPreflight(t).length>0){let[b,v]=c();this.undoRefs(b,s,[t.form]),this.uploadFiles(t.form,s,i,E=>{o&&o(f.resp),this.triggerAwaitingSubmit(t.form),this.
undoRefs(b,s)},()=>this.undoRefs(b,s))}}):o&&o(f.resp):this.logError("event.input-push-failed","Failed to push input event",{error:f.error,inputEl:t,phxEvent:s},f.context)})}triggerAwaitingSubmit(t){let i=this.
getScheduledSubmit(t);if(i){let[n,s,r,o]=i;this.cancelSubmit(t),o()}}getScheduledSubmit(t){return this.formSubmits.find(([i,n,s,r])=>i.isSameNode(t))}scheduleSubmit(t,i,n,s,r){if(this.getScheduledSubmit(
t))return!0;this.formSubmits.push([t,i,n,s,r])}logBlockedSubmit(t,i,n,s,r=!1){let o=s.map(l=>l.name),a=r?`scheduled ${i}`:i;this.log("upload",()=>[`${a} not sent (${n}): ${o.join(", ")}`,{reason:n,uploads:o}],
{code:"upload.submit-blocked",metadata:()=>({event:i,reason:n,uploads:o,scheduled:r,formEl:t})})}cancelSubmit(t,i){this.formSubmits=this.formSubmits.filter(([n,s,r,o,a])=>n.isSameNode(t)?(i&&this.logBlockedSubmit(
t,a,i.reason,i.inputs,!0),this.undoRefs(s,a),!1):!0)}disableForm(t,i,n={}){let s=f=>!(st(f,`${this.binding(Bi)}=ignore`,f.form)||st(f,"data-phx-update=ignore",f.form)),r=f=>f.hasAttribute(this.binding(
mr)),o=f=>f.tagName=="BUTTON",a=f=>["INPUT","TEXTAREA"].includes(f.tagName),l=Array.from(Reflect.get(Object.getPrototypeOf(t),"elements",t)),c=l.filter(r),d=l.filter(o).filter(s),u=l.filter(a).filter(
s);d.forEach(f=>{f.setAttribute(St,f.disabled.toString()),f.disabled=!0}),u.forEach(f=>{f.setAttribute(Xn,f.readOnly.toString()),f instanceof HTMLInputElement&&f.files&&(f.setAttribute(St,f.disabled.toString()),
f.disabled=!0)});let p=c.concat(d).concat(u).map(f=>({el:f,loading:!0,lock:!0})),m=[{el:t,loading:!0,lock:!1},...p].reverse();return this.putRef(m,i,"submit",n)}pushFormSubmit(t,i,n,s,r,o){let a=d=>this.
disableForm(t,n,{...r,form:t,payload:d?.payload,submitter:s});h.putPrivate(t,"submitter",s);let l=this.targetComponentID(t,i),c=B.inputsWithUploadErrors(t);if(c.length>0)return this.logBlockedSubmit(t,
n,"entry-errors",c),this.cancelSubmit(t);if(B.hasUploadsInProgress(t)){let[d,u]=a(),p=()=>this.pushFormSubmit(t,i,n,s,r,o);return this.scheduleSubmit(t,d,r,p,n)}else if(B.inputsAwaitingPreflight(t).length>
0){let[d,u]=a(),p=()=>[d,u,r],m=(f,b)=>{this.logBlockedSubmit(t,n,f,b),this.undoRefs(d,n)};this.uploadFiles(t,n,i,f=>{let b=B.inputsAwaitingPreflight(t);if(b.length>0)return m("awaiting-preflight",b);
let v=this.extractMeta(t,{},r.value),E=this.serializeForm(t,{submitter:s});this.pushWithReply(p,"event",{type:"form",event:n,value:E,meta:v,cid:l}).then(T=>{T.type==="ok"?o(T.resp):this.logError("even\
t.submit-push-failed","Failed to push form submit",{error:T.error,phxEvent:n,formEl:t},T.context)})},m)}else if(!(t.hasAttribute(ie)&&t.classList.contains("phx-submit-loading"))){let d=this.extractMeta(
t,{},r.value),u=this.serializeForm(t,{submitter:s});this.pushWithReply(a,"event",{type:"form",event:n,value:u,meta:d,cid:l}).then(p=>{p.type==="ok"?o(p.resp):this.logError("event.submit-push-failed","\
Failed to push form submit",{error:p.error,phxEvent:n,formEl:t},p.context)})}}uploadFiles(t,i,n,s,r){let o=this.joinCount,a=B.activeFileInputs(t),l=a.length,c=[],d=(p,m)=>{let f=c.find(b=>b.reason===p);
f?f.inputs.push(m):c.push({reason:p,inputs:[m]})},u=()=>{l--,!(l>0)&&(c.length>0?(this.cancelSubmit(t,c[0]),r(c[0].reason,c[0].inputs)):s())};a.forEach(p=>{let m=new B(p,this,()=>{this.activeUploaders.
delete(m),m.entries().some(v=>v.isErrored())&&d("upload-failed",p),u()});this.activeUploaders.add(m);let f=m.entries().map(v=>v.toPreflightPayload());if(f.length===0){this.activeUploaders.delete(m),u();
return}let b={ref:p.getAttribute(De),entries:f,cid:this.targetComponentID(p.form,n)};this.log("upload",()=>["sending preflight request",b],{code:"upload.preflight-request",metadata:()=>({payload:b})}),
this.pushWithReply(null,"allow_upload",b).then(v=>{if(v.type==="ok")if(this.log("upload",()=>["got preflight response",v.resp],{code:"upload.preflight-response",metadata:()=>({response:v.resp})}),m.entries().
forEach(E=>{v.resp.entries&&!v.resp.entries[E.ref]&&this.handleFailedEntryPreflight(E.ref,"failed preflight",m)}),v.resp.error||Object.keys(v.resp.entries).length===0)(v.resp.error||[]).map(([T,U])=>{
this.handleFailedEntryPreflight(T,U,m)}),this.activeUploaders.delete(m),d("preflight-rejected",p),u();else{let E=T=>{this.channel.onError(()=>{this.joinCount===o&&T()})};m.initAdapterUpload(v.resp,E,this.
liveSocket)}else m.cancel(),this.activeUploaders.delete(m),this.logError("upload.push-failed","Failed to push upload",{error:v.error,phxEvent:i,formEl:t},v.context),d("preflight-failed",p),u()})})}handleFailedEntryPreflight(t,i,n){
if(n.isAutoUpload()){let s=n.entries().find(r=>r.ref===t.toString());s&&s.cancel()}else n.entries().map(s=>s.cancel());this.log("upload",()=>[`error for entry ${t}`,i],{code:"upload.preflight-rejected",
metadata:()=>({uploadRef:t,reason:i})})}dispatchUploads(t,i,n){let s=this.targetCtxElement(t)||this.el,r=h.findUploadInputs(s).filter(o=>o.name===i);r.length===0?this.logError("upload.input-not-found",
`no live file inputs found matching the name "${i}"`,{name:i},{attribution:"app"}):r.length>1?this.logError("upload.duplicate-input",`duplicate live file inputs found matching the name "${i}"`,{name:i,
inputs:r},{attribution:"app"}):h.dispatchEvent(r[0],jr,{detail:{files:n}})}targetCtxElement(t){return We(t)?h.findComponent(this.id,t):t||null}pushFormRecovery(t,i,n,s){let r=this.binding("change"),o=i.
getAttribute(this.binding("target"))||i,a=i.getAttribute(this.binding(gr))||i.getAttribute(this.binding("change")),l=Array.from(Reflect.get(Object.getPrototypeOf(t),"elements",t)).filter(u=>h.isFormAssociated(
u)&&u.name&&!u.hasAttribute(r));if(l.length===0){s();return}l.forEach(u=>u.hasAttribute(De)&&B.clearFiles(u));let c=l.find(u=>u.type!=="hidden")||l[0],d=0;this.withinTargets(o,(u,p)=>{let m=this.targetComponentID(
i,p);d++;let f=new CustomEvent("phx:form-recovery",{detail:{sourceElement:t}});C.exec(f,"change",a,this,c,["push",{_target:c.name,targetView:u,targetCtx:p,newCid:m,callback:()=>{d--,d===0&&s()}}])},n)}pushLinkPatch(t,i,n,s){
i=ei(i);let r=this.liveSocket.setPendingLink(i),o=t.isTrusted&&t.type!=="popstate",a=n?()=>this.putRef([{el:n,loading:o,lock:!0}],null,"click"):null,l=()=>this.liveSocket.redirect(window.location.href,
null,null);this.pushWithReply(a,"live_patch",{url:i}).then(c=>{c.type==="ok"?this.liveSocket.requestDOMUpdate(()=>{if(c.resp.link_redirect)this.liveSocket.replaceMain(i,null,s,r);else{if(c.resp.redirect)
return;this.liveSocket.commitPendingLink(r)&&(this.href=i),this.applyPendingUpdates(),s&&s(r)}}):l()})}getFormsForRecovery(){if(this.joinCount===0)return{};let t=this.binding("change");return h.all(document,
`#${CSS.escape(this.id)} form[${t}], [${ot}="${CSS.escape(this.id)}"] form[${t}]`).filter(i=>i instanceof HTMLFormElement).filter(i=>i.getAttribute("id")).filter(i=>Reflect.get(Object.getPrototypeOf(i),
"elements",i).length>0).filter(i=>i.getAttribute(this.binding(gr))!=="ignore").map(i=>{let n=i.cloneNode(!0);Gn(n,i,{onBeforeElUpdated:(r,o)=>(h.copyPrivates(r,o),r.getAttribute("form")===i.getAttribute(
"id")&&r.parentNode?(r.parentNode.removeChild(r),!1):!0)});let s=document.querySelectorAll(`[form="${CSS.escape(i.getAttribute("id"))}"]`);return Array.from(s).forEach(r=>{let o=r.cloneNode(!0);Gn(o,r),
h.copyPrivates(o,r),o.removeAttribute("form"),n.appendChild(o)}),n}).reduce((i,n)=>(i[n.getAttribute("id")]=n,i),Object.create(null))}findComponentOrClone(t,i=document){return h.findComponent(this.id,
t,i)?!0:h.all(i,`[${I}]`).some(n=>{let s=h.private(n,I),r=i!==document||this.ownsElement(n);return s&&r&&this.findComponentOrClone(t,s)})}maybePushComponentsDestroyed(t){let i=t.filter(s=>h.findComponent(
this.id,s)===null),n=(s,r)=>{this.isDestroyed()||this.logError("component.destroy-push-failed","Failed to push components destroyed",{error:s.error,cids:r},s.context)};if(i.length>0){i.forEach(o=>this.
rendered.resetRender(o));let s=Symbol();i.forEach(o=>this.destroyReports.set(o,s));let r=()=>i.filter(o=>this.destroyReports.get(o)!==s?!1:(this.destroyReports.delete(o),!0));this.pushWithReply(null,"\
cids_will_destroy",{cids:i}).then(o=>{o.type==="ok"?this.liveSocket.requestDOMUpdate(()=>{let a=r().filter(l=>!this.findComponentOrClone(l));a.length>0&&this.pushWithReply(null,"cids_destroyed",{cids:a}).
then(l=>{l.type==="ok"?this.rendered.pruneCIDs(l.resp.cids):n(l,a)})}):(r(),n(o,i))})}}ownsElement(t){let i=h.closestViewEl(t);return t.getAttribute(Je)===this.id||i&&i.id===this.id||!i&&this.isDead}submitForm(t,i,n,s,r={}){
h.putPrivate(t,ti,!0),Array.from(Reflect.get(Object.getPrototypeOf(t),"elements",t)).forEach(a=>h.putPrivate(a,ti,!0)),this.liveSocket.blurActiveElement(),this.pushFormSubmit(t,i,n,s,r,()=>{this.liveSocket.
restorePreviouslyActiveFocus()})}binding(t){return this.liveSocket.binding(t)}pushPortalElementId(t){this.portalElementIds.add(t)}dropPortalElementId(t){this.portalElementIds.delete(t)}destroyPortalElements(){
this.liveSocket.unloaded||this.portalElementIds.forEach(t=>{let i=document.getElementById(t);i&&i.remove()})}},wc=Object.freeze({RenderingBuffer:Vi,ReportingBuffer:pc});var Qr=class{constructor(e,t,i={}){if(this.unloaded=!1,this.buffers=wc,!t||t.constructor.name==="Object")throw new Error(`
      a phoenix Socket must be provided as the second argument to the LiveSocket constructor. For example:

          import {Socket} from "phoenix"
          import {LiveSocket} from "phoenix_live_view"
          let liveSocket = new LiveSocket("/live", Socket, {...})
      `);this.socket=new t(e,i),this.bindingPrefix=i.bindingPrefix||Cl,this.params=Gt(i.params||{}),this.viewLogger=i.viewLogger,this.metadataCallbacks=i.metadata||{},this.defaults=Object.assign(Ui(_l),
i.defaults||{}),this.prevActive=null,this.silenced=!1,this.main=null,this.outgoingMainEl=null,this.clickStartedAtTarget=null,this.linkRef=1,this.roots={},this.href=window.location.href,this.pendingLink=
null,this.currentLocation=Ui(window.location),this.hooks=i.hooks||{},this.uploaders=i.uploaders||{},this.RenderingBuffer=Vi,this.loaderTimeout=i.loaderTimeout||Al,this.disconnectedTimeout=i.disconnectedTimeout||
xl,this.reloadWithJitterTimer=null,this.maxReloads=i.maxReloads||cl,this.reloadJitterMin=i.reloadJitterMin||dl,this.reloadJitterMax=i.reloadJitterMax||hl,this.failsafeJitter=i.failsafeJitter||ul,this.
localStorage=i.localStorage||window.localStorage,this.sessionStorage=i.sessionStorage||window.sessionStorage,this.boundTopLevelEvents=!1,this.boundEventNames=new Set,this.blockPhxChangeWhileComposing=
i.blockPhxChangeWhileComposing||!1,this.cascadePhxRemoveOnNavigation=i.cascadePhxRemoveOnNavigation??!0,this.serverCloseRef=null,this.domCallbacks=Object.assign({jsQuerySelectorAll:null,onPatchStart:Gt(),
onPatchEnd:Gt(),onNodeAdded:Gt(),onBeforeElUpdated:Gt()},i.dom||{}),this.transitions=new yc,this.currentHistoryPosition=parseInt(this.sessionStorage.getItem(Mi)||"0")||0,window.addEventListener("pageh\
ide",n=>{this.unloaded=!0}),this.socket.onOpen(()=>{this.isUnloaded()&&window.location.reload()})}version(){return"1.2.19"}isProfileEnabled(){return this.sessionStorage.getItem(Hn)==="true"}attachDebugBuffer(e){
let t=this.RenderingBuffer;return this.RenderingBuffer=e,t}isDebugEnabled(){return this.sessionStorage.getItem(Oi)==="true"}isDebugDisabled(){return this.sessionStorage.getItem(Oi)==="false"}enableDebug(){
this.sessionStorage.setItem(Oi,"true")}enableProfiling(){this.sessionStorage.setItem(Hn,"true")}disableDebug(){this.sessionStorage.setItem(Oi,"false")}disableProfiling(){this.sessionStorage.removeItem(
Hn)}enableLatencySim(e){this.enableDebug(),console.log("latency simulator enabled for the duration of this browser session. Call disableLatencySim() to disable"),this.sessionStorage.setItem(Dn,e.toString())}disableLatencySim(){
this.sessionStorage.removeItem(Dn)}getLatencySim(){let e=this.sessionStorage.getItem(Dn);return e?parseInt(e):null}getSocket(){return this.socket}connect(){let e=window.location.hostname.toLowerCase();
(e==="localhost"||e.endsWith(".localhost"))&&!this.isDebugDisabled()&&this.enableDebug();let t=()=>{this.resetReloadStatus(),this.joinRootViews()?(this.bindTopLevelEvents(),this.socket.connect()):this.
main?this.socket.connect():this.bindTopLevelEvents({dead:!0}),this.joinDeadView()};["complete","loaded","interactive"].indexOf(document.readyState)>=0?t():document.addEventListener("DOMContentLoaded",
()=>t())}disconnect(e){this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.serverCloseRef&&(this.socket.off([this.serverCloseRef]),this.serverCloseRef=null),this.socket.disconnect(
e)}replaceTransport(e){this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.socket.replaceTransport(e),this.connect()}execJS(e,t,i=null){let n=new CustomEvent("phx:exec",{detail:{
sourceElement:e}});this.owner(e,s=>C.exec(n,i,t,s,e))}js(){return zr(this,"js")}unload(){this.unloaded||(this.main&&this.isConnected()&&this.log(this.main,"socket",()=>["disconnect for page nav"],{code:"\
socket.page-navigation-disconnect"}),this.unloaded=!0,this.destroyAllViews(),this.disconnect())}triggerDOM(e,t){this.domCallbacks[e](...t)}time(e,t){if(!this.isProfileEnabled()||!console.time)return t();
console.time(e);let i=t();return console.timeEnd(e),i}log(e,t,i,n){let s=this.isDebugEnabled(),r=n?.level??"debug",o=!!n&&(r!=="debug"||s);if(!this.viewLogger&&!s&&!o)return;let[a,l]=i();this.viewLogger?
this.viewLogger(e,t,a,l):s&&Hl(e,t,a,l),o&&n&&qr({level:r,code:n.code,message:a,viewId:e.id,metadata:n.metadata?.(),...n.context||{attribution:"unknown"}})}requestDOMUpdate(e){this.transitions.after(e)}requestNextDOMUpdate(e){
this.transitions.next(e)}asyncTransition(e){this.transitions.addAsyncTransition(e)}transition(e,t,i=function(){}){this.transitions.addTransition(e,t,i)}onChannel(e,t,i){e.on(t,n=>{let s=this.getLatencySim();
s?setTimeout(()=>i(n),s):i(n)})}reloadWithJitter(e,t){this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.disconnect();let i=this.reloadJitterMin,n=this.reloadJitterMax,s=Math.
floor(Math.random()*(n-i+1))+i,r=G.updateLocal(this.localStorage,window.location.pathname,Nr,0,o=>o+1);r>=this.maxReloads&&(s=this.failsafeJitter),this.reloadWithJitterTimer=setTimeout(()=>{e.isDestroyed()||
e.isConnected()||(e.destroy(),t?t():this.log(e,"join",()=>[`encountered ${r} consecutive reloads`],{code:"view.reload-attempts",metadata:()=>({tries:r})}),r>=this.maxReloads&&this.log(e,"join",()=>[`e\
xceeded ${this.maxReloads} consecutive reloads. Entering failsafe mode`],{code:"view.reload-failsafe",level:"error",metadata:()=>({tries:r,maxReloads:this.maxReloads})}),this.pendingLink!==null?window.
location.href=this.pendingLink:window.location.reload())},s)}getHookDefinition(e){if(e)return this.maybeInternalHook(e)||this.hooks[e]||this.maybeRuntimeHook(e)}maybeInternalHook(e){return e&&e.startsWith(
"Phoenix.")&&Kl[e.split(".")[1]]}maybeRuntimeHook(e){let t=document.querySelector(`script[${Ni}="${CSS.escape(e)}"]`);if(!t)return;let i=window[`phx_hook_${e}`];if(!i||typeof i!="function"){Ae("hook.r\
untime-not-function","a runtime hook must be a function",{runtimeHook:t,name:e},{attribution:"app"});return}let n=i();if(n&&(typeof n=="object"||typeof n=="function"))return n;Ae("hook.runtime-invalid\
-return","runtime hook must return an object with hook callbacks or an instance of ViewHook",{runtimeHook:t,name:e},{attribution:"app"})}isUnloaded(){return this.unloaded}isConnected(){return this.socket.
isConnected()}getBindingPrefix(){return this.bindingPrefix}binding(e){return`${this.getBindingPrefix()}${e}`}channel(e,t){return this.socket.channel(e,t)}joinDeadView(){let e=document.body;if(e&&!this.
isPhxView(e)&&!this.isPhxView(document.firstElementChild)){let t=this.newRootView(e);t.setHref(this.getHref()),t.joinDead(),this.main||(this.main=t),window.requestAnimationFrame(()=>{t.execNewMounted(),
this.maybeScroll(history.state?.scroll)})}}joinRootViews(){let e=!1;return h.all(document,`${ii}:not([${Je}])`,t=>{if(!this.getRootById(t.id)){let i=this.newRootView(t);h.isPhxSticky(t)||i.setHref(this.
getHref()),i.join(),t.hasAttribute(Qn)&&(this.main=i)}e=!0}),e}redirect(e,t,i){i&&G.setCookie(wr,i,60),this.unload(),G.redirect(e,t)}replaceMain(e,t,i=null,n=this.setPendingLink(e)){if(!this.main)return;
let s=this.currentLocation.href;this.outgoingMainEl=this.outgoingMainEl||this.main.el;let r=h.findPhxSticky(document)||[],o=this.phxRemoveElementsForNavigation(this.outgoingMainEl,r),a=h.cloneNode(this.
outgoingMainEl,""),l=this.main;l.showLoader(this.loaderTimeout),l.destroy(),this.main=this.newRootView(a,t,s),this.main.setRedirect(e),this.transitionRemoves(o,l),this.main.join((c,d)=>{c===1&&this.commitPendingLink(
n)&&this.requestDOMUpdate(()=>{o.forEach(u=>{u.isSameNode(this.outgoingMainEl)||u.remove()}),r.forEach(u=>a.appendChild(u)),this.outgoingMainEl.replaceWith(a),this.outgoingMainEl=null,i&&i(n),d()})})}phxRemoveElementsForNavigation(e,t=h.
findPhxSticky(document)||[]){let i=`[${this.binding("remove")}]`;return(this.cascadePhxRemoveOnNavigation?[e,...h.all(e,i)]:[e]).filter(s=>s.matches(i)&&!h.isChildOfAny(s,t))}transitionRemoves(e,t,i){
let n=this.binding("remove"),s=r=>{r.preventDefault(),r.stopImmediatePropagation()};e.forEach(r=>{for(let a of this.boundEventNames)r.addEventListener(a,s,!0);let o=new CustomEvent("phx:exec",{detail:{
sourceElement:r}});C.exec(o,"remove",r.getAttribute(n),t,r)}),this.requestDOMUpdate(()=>{e.forEach(r=>{for(let o of this.boundEventNames)r.removeEventListener(o,s,!0)}),i&&i()})}isPhxView(e){return e.
getAttribute&&e.getAttribute(Te)!==null}newRootView(e,t,i){let n=new bc(e,this,null,t,i);return this.roots[n.id]=n,n}owner(e,t){let i,n=h.closestViewEl(e);if(n)i=h.private(n,"view");else{if(!e.isConnected)
return null;i=this.main}return i&&t?t(i):i}withinOwners(e,t){this.owner(e,i=>t(i,e))}getViewByEl(e){let t=e.getAttribute(Ie);return At(this.getRootById(t),i=>i.getDescendentByEl(e))}getRootById(e){return this.
roots[e]}destroyAllViews(){for(let e in this.roots)this.roots[e].destroy(),delete this.roots[e];this.main=null}destroyViewByEl(e){let t=this.getRootById(e.getAttribute(Ie));t&&t.id===e.id?(t.destroy(),
delete this.roots[t.id]):t&&t.destroyDescendent(e.id)}getActiveElement(){return document.activeElement}dropActiveElement(e){this.prevActive&&e.ownsElement(this.prevActive)&&(this.prevActive=null)}restorePreviouslyActiveFocus(){
this.prevActive&&this.prevActive!==document.body&&this.prevActive instanceof HTMLElement&&this.prevActive.focus()}blurActiveElement(){this.prevActive=this.getActiveElement(),this.prevActive!==document.
body&&this.prevActive instanceof HTMLElement&&this.prevActive.blur()}bindTopLevelEvents({dead:e}={}){if(this.serverCloseRef===null&&(this.serverCloseRef=this.socket.onClose(i=>{if(i&&i.code===1e3&&this.
main)return this.reloadWithJitter(this.main)})),this.boundTopLevelEvents)return;this.boundTopLevelEvents=!0,document.body.addEventListener("click",function(){}),window.addEventListener("pageshow",i=>{
i.persisted&&(this.getSocket().disconnect(),this.withPageLoading({to:window.location.href,kind:"redirect"}),window.location.reload())},!0),e||this.bindNav(),this.bindClicks(),e||this.bindForms(),this.
bind({keyup:"keyup",keydown:"keydown"},(i,n,s,r,o,a)=>{let l=r.getAttribute(this.binding(kl)),c=i.key&&i.key.toLowerCase();if(l&&l.toLowerCase()!==c)return;let d={key:i.key,...this.eventMeta(n,i,r)};C.
exec(i,n,o,s,r,["push",{data:d}])}),this.bind({blur:"focusout",focus:"focusin"},(i,n,s,r,o,a)=>{if(!a){let l={...this.eventMeta(n,i,r)};C.exec(i,n,o,s,r,["push",{data:l}])}}),this.bind({blur:"blur",focus:"\
focus"},(i,n,s,r,o,a)=>{if(a==="window"){let l=this.eventMeta(n,i,r);C.exec(i,n,o,s,r,["push",{data:l}])}}),this.on("dragover",i=>i.preventDefault());let t=new WeakMap;this.on("dragenter",i=>{let n=i.
target&&h.elementFromTarget(i.target);if(!n)return;let s=st(n,this.binding(Li));if(!(!s||!(s instanceof HTMLElement))&&Nl(i)){let r=(t.get(s)||0)+1;t.set(s,r),r===1&&this.js().addClass(s,Mn)}}),this.on(
"dragleave",i=>{let n=i.target&&h.elementFromTarget(i.target);if(!n)return;let s=st(n,this.binding(Li));if(!s||!(s instanceof HTMLElement))return;let r=t.get(s);r!==void 0&&(r>1?t.set(s,r-1):(t.delete(
s),this.js().removeClass(s,Mn)))}),this.on("drop",i=>{let n=i.target&&h.elementFromTarget(i.target);if(!n)return;i.preventDefault();let s=st(n,this.binding(Li));if(!s||!(s instanceof HTMLElement)||(t.
delete(s),this.js().removeClass(s,Mn),!i.dataTransfer))return;let r=s.getAttribute(this.binding(Li)),o=r&&document.getElementById(r),a=Array.from(i.dataTransfer.files||[]);!o||!(o instanceof HTMLInputElement)||
o.disabled||a.length===0||!(o.files instanceof FileList)||(B.trackFiles(o,a,i.dataTransfer),o.dispatchEvent(new Event("input",{bubbles:!0})))}),this.on(jr,i=>{let n=i.target&&h.elementFromTarget(i.target);
if(!h.isUploadInput(n))return;let s=Array.from(i.detail.files||[]).filter(r=>r instanceof File||r instanceof Blob);B.trackFiles(n,s),n.dispatchEvent(new Event("input",{bubbles:!0}))})}eventMeta(e,t,i){
let n=this.metadataCallbacks[e];return n?n(t,i):{}}setPendingLink(e){return this.linkRef++,this.pendingLink=e,this.resetReloadStatus(),this.linkRef}resetReloadStatus(){G.deleteCookie(wr)}commitPendingLink(e){
return this.linkRef!==e?!1:(this.pendingLink!==null&&(this.href=this.pendingLink,this.pendingLink=null),!0)}getHref(){return this.href}hasPendingLink(){return!!this.pendingLink}bind(e,t){for(let i in e){
let n=e[i];this.on(n,s=>{let r=this.binding(i),o=this.binding(`window-${i}`),a=s.target instanceof Element&&s.target.getAttribute(r);s.target instanceof Element&&(a?this.debounce(s.target,s,n,()=>{this.
withinOwners(s.target,l=>{t(s,i,l,s.target,a,null)})}):h.all(document,`[${o}]`,l=>{let c=l.getAttribute(o);this.debounce(l,s,n,()=>{this.withinOwners(l,d=>{t(s,i,d,l,c,"window")})})}))})}}bindClicks(){
this.on("mousedown",e=>this.clickStartedAtTarget=e.target),this.bindClick()}bindClick(){let e=this.binding("click");window.addEventListener("click",t=>{let i=t.target&&h.elementFromTarget(t.target);if(!i)
return;t.detail===0&&(this.clickStartedAtTarget=i);let n=this.clickStartedAtTarget||i;if(i=st(i,e),this.dispatchClickAway(t,n),this.clickStartedAtTarget=null,!i)return;let s=i.getAttribute(e);if(!s){h.
isNewPageClick(t,window.location)&&this.unload();return}i.getAttribute("href")==="#"&&t.preventDefault(),!i.hasAttribute(ie)&&this.debounce(i,t,"click",()=>{this.withinOwners(i,r=>{C.exec(t,"click",s,
r,i,["push",{data:this.eventMeta("click",t,i)}])})})},!1)}dispatchClickAway(e,t){let i=this.binding("click-away"),n=t.closest(`[${Xe}]`),s=n&&h.byId(n.getAttribute(Xe));h.all(document,`[${i}]`,r=>{let o=t;
n&&!n.contains(r)&&(o=s),r.isSameNode(o)||r.contains(o)||!C.isVisible(t)||this.withinOwners(r,a=>{let l=r.getAttribute(i);C.isVisible(r)&&C.isInViewport(r)&&C.exec(e,"click",l,a,r,["push",{data:this.eventMeta(
"click",e,e.target)}])})})}bindNav(){if(!G.canPushState())return;history.scrollRestoration&&(history.scrollRestoration="manual");let e=null;window.addEventListener("scroll",i=>{e!=null&&clearTimeout(e),
e=setTimeout(()=>{G.updateCurrentState(n=>Object.assign(n,{scroll:window.scrollY}))},100)});let t=null;window.navigation&&window.navigation.addEventListener("currententrychange",i=>{t=i.navigationType===
"traverse"?i.from:null}),window.addEventListener("popstate",i=>{let n=t;if(t=null,!this.isNewLocation(window.location))return;let{type:s,backType:r,id:o,scroll:a,position:l}=i.state||{},c=window.location.
href,d=n?window.navigation.currentEntry.index>n.index:l>this.currentHistoryPosition,u=d?s:r||s,m={href:c,patch:u==="patch",pop:!0,direction:d?"forward":"backward"};if(!this.dispatchBeforeNavigate(m)){
n?window.navigation.traverseTo(n.key):d?history.back():history.forward();return}this.registerNewLocation(window.location),this.currentHistoryPosition=l||0,this.sessionStorage.setItem(Mi,this.currentHistoryPosition.
toString()),h.dispatchEvent(window,"phx:navigate",{detail:m}),this.requestDOMUpdate(()=>{let f=()=>{this.maybeScroll(a)};this.main&&this.main.isConnected()&&u==="patch"&&o===this.main.id?this.main.pushLinkPatch(
i,c,null,f):this.replaceMain(c,null,f)})},!1),window.addEventListener("click",i=>{let n=i.target&&h.elementFromTarget(i.target);if(!n)return;let s=st(n,In),r=s&&s.getAttribute(In);if(!r||!this.main||h.
wantsNewTab(i,s))return;let o=s.href instanceof SVGAnimatedString?s.href.baseVal:s.href,a=s.getAttribute(dr);if(a!=="replace"&&a!=="push")throw new Error(`expected ${dr} to be "replace" or "push", got\
: ${a}`);if(r!=="patch"&&r!=="redirect")throw new Error(`expected ${In} to be "patch" or "redirect", got: ${r}`);if(i.preventDefault(),i.stopImmediatePropagation(),this.pendingLink===o)return;let l={href:o,
patch:r==="patch",pop:!1,direction:"forward"},c=s.getAttribute(this.binding("click")),d=()=>{c&&this.requestDOMUpdate(()=>this.execJS(s,c,"click"))};if(!this.dispatchBeforeNavigate(l)){d();return}this.
requestDOMUpdate(()=>{r==="patch"?this.pushHistoryPatch(i,o,a,s):this.historyRedirect(i,o,a,null,s),d()})},!1)}maybeScroll(e){typeof e=="number"&&requestAnimationFrame(()=>{window.scrollTo(0,e)})}dispatchEvent(e,t={}){
h.dispatchEvent(window,`phx:${e}`,{detail:t})}dispatchEvents(e){e.forEach(([t,i])=>this.dispatchEvent(t,i))}withPageLoading(e,t){h.dispatchEvent(window,"phx:page-loading-start",{detail:e});let i=()=>h.
dispatchEvent(window,"phx:page-loading-stop",{detail:e});return t?t(i):i}dispatchBeforeNavigate(e){return h.dispatchEvent(window,"phx:before-navigate",{detail:e})}pushHistoryPatch(e,t,i,n){if(!this.isConnected()||
!(this.main&&this.main.isMain()))return G.redirect(t);this.withPageLoading({to:t,kind:"patch"},s=>{this.main.pushLinkPatch(e,t,n,r=>{this.historyPatch(t,i,r),s()})})}historyPatch(e,t,i=this.setPendingLink(
e)){this.commitPendingLink(i)&&(this.currentHistoryPosition++,this.sessionStorage.setItem(Mi,this.currentHistoryPosition.toString()),G.updateCurrentState(n=>({...n,backType:"patch"})),G.pushState(t,{type:"\
patch",id:this.main.id,position:this.currentHistoryPosition},e),h.dispatchEvent(window,"phx:navigate",{detail:{patch:!0,href:e,pop:!1,direction:"forward"}}),this.registerNewLocation(window.location),this.
requestNextDOMUpdate(()=>this.main.applyPendingUpdates()))}historyRedirect(e,t,i,n,s){let r=s&&e.isTrusted&&e.type!=="popstate";if(r&&s.classList.add("phx-click-loading"),!this.isConnected()||!(this.main&&
this.main.isMain()))return G.redirect(t,n);t=ei(t);let o=window.scrollY;this.withPageLoading({to:t,kind:"redirect"},a=>{this.replaceMain(t,n,l=>{l===this.linkRef&&(this.currentHistoryPosition++,this.sessionStorage.
setItem(Mi,this.currentHistoryPosition.toString()),G.updateCurrentState(c=>({...c,backType:"redirect"})),G.pushState(i,{type:"redirect",id:this.main.id,scroll:o,position:this.currentHistoryPosition},t),
h.dispatchEvent(window,"phx:navigate",{detail:{href:t,patch:!1,pop:!1,direction:"forward"}}),this.registerNewLocation(window.location)),r&&s.classList.remove("phx-click-loading"),a()})})}registerNewLocation(e){
return this.isNewLocation(e)?(this.currentLocation=Ui(e),!0):!1}isNewLocation(e){let{pathname:t,search:i}=this.currentLocation;return t+i!==e.pathname+e.search}bindForms(){let e=0,t=!0;this.on("submit",
i=>{if(!(i.target instanceof HTMLFormElement))return;let n=i.target.getAttribute(this.binding("submit")),s=i.target.getAttribute(this.binding("change"));!t&&s&&!n&&(t=!0,i.preventDefault(),this.withinOwners(
i.target,r=>{r.disableForm(i.target,s),window.requestAnimationFrame(()=>{h.isUnloadableFormSubmit(i)&&this.unload(),i.target.submit()})}))}),this.on("submit",i=>{if(!(i.target instanceof HTMLFormElement))
return;let n=i.target.getAttribute(this.binding("submit"));if(!n){h.isUnloadableFormSubmit(i)&&this.unload();return}i.preventDefault(),this.withinOwners(i.target,s=>{C.exec(i,"submit",n,s,i.target,["p\
ush",{submitter:i.submitter}])})});for(let i of["change","input"])this.on(i,n=>{if(!h.isFormAssociated(n.target))return;if(n instanceof CustomEvent&&n.target.form===void 0){if(n.detail&&n.detail.dispatcher)
throw new Error(`dispatching a custom ${i} event is only supported on input elements inside a form`);return}let s=n.target,r=this.binding("change");if(this.blockPhxChangeWhileComposing&&n instanceof InputEvent&&
n.isComposing){let m=`composition-listener-${i}`;h.private(s,m)||(h.putPrivate(s,m,!0),s.addEventListener("compositionend",()=>{s.dispatchEvent(new Event(i,{bubbles:!0})),h.deletePrivate(s,m)},{once:!0}));
return}let o=s.getAttribute(r),a=s.form&&s.form.getAttribute(r),l=o||a;if(!l||s.type==="number"&&s.validity&&s.validity.badInput)return;let c=o?s:s.form,d=e;e++;let{at:u,type:p}=h.private(s,"prev-iter\
ation")||{};u===d-1&&i==="change"&&p==="input"||(h.putPrivate(s,"prev-iteration",{at:d,type:i}),this.debounce(s,n,i,()=>{this.withinOwners(c,m=>{h.putPrivate(s,ji,!0),C.exec(n,"change",l,m,s,["push",{
_target:s.name,dispatcher:c}])})}))});this.on("reset",i=>{let n=i.target;h.resetForm(n);let s=Array.from(Reflect.get(Object.getPrototypeOf(n),"elements",n)).find(r=>"type"in r&&r.type==="reset");s&&window.
requestAnimationFrame(()=>{s.dispatchEvent(new Event("input",{bubbles:!0,cancelable:!1}))})})}debounce(e,t,i,n){if(i==="blur"||i==="focusout")return n();let s=this.binding(bl),r=this.binding(wl),o=this.
defaults.debounce.toString(),a=this.defaults.throttle.toString();this.withinOwners(e,l=>{let c=()=>!l.isDestroyed()&&document.body.contains(e);h.debounce(e,t,s,o,r,a,c,()=>{n()})})}silenceEvents(e){this.
silenced=!0,e(),this.silenced=!1}on(e,t){this.boundEventNames.add(e),window.addEventListener(e,i=>{this.silenced||t(i)})}jsQuerySelectorAll(e,t,i){let n=this.domCallbacks.jsQuerySelectorAll;return n?n(
e,t,i):i()}},yc=class{constructor(){this.nextOps=[],this.transitions=new Set,this.promises=new Set,this.pendingOps=[]}reset(){this.transitions.forEach(e=>{clearTimeout(e),this.transitions.delete(e)}),
this.promises.clear(),this.flushPendingOps()}after(e){this.size()===0?e():this.pushPendingOp(e)}next(e){this.size()===0?e():this.nextOps.push(e)}addTransition(e,t,i){t();let n=setTimeout(()=>{this.transitions.
delete(n),i(),this.flushPendingOps()},e);this.transitions.add(n)}addAsyncTransition(e){this.promises.add(e),e.then(()=>{this.promises.delete(e),this.flushPendingOps()})}pushPendingOp(e){this.pendingOps.
push(e)}size(){return this.transitions.size+this.promises.size}flushPendingOps(){if(this.size()>0)return;let e=this.nextOps.shift()||this.pendingOps.shift();e&&(e(),this.flushPendingOps())}};var fe="[data-phx-session]",Y="waxwing:error",Fe="waxwing:flash",Wi="waxwing:navigate",Ke="data-waxwing-shown",Zr="waxwing:applied",qi={},eo=new WeakMap,ne=new WeakSet,at=new WeakSet,Ji=new WeakSet,is=!1;
function y(e,t){(qi[e]??(qi[e]=[])).push(t)}function N(e,...t){for(let i of qi[e]??[])i(...t)}function V(e,t){addEventListener(`phx:${e}`,i=>t(i.detail,i))}function xe(e){dispatchEvent(new CustomEvent(
`phx:${Y}`,{detail:e}))}function Ct(e,t){let i={};eo.set(i,t),(e.e??(e.e=[])).unshift([Zr,i])}function to(e={}){let t=[];return V("update",()=>t.splice(0).forEach(i=>i())),V(Zr,i=>eo.get(i)?.()),{...e,
onPatchStart(i){e.onPatchStart?.(i),N("patching",i,n=>t.push(n))},onBeforeElUpdated(i,n){i!==n&&N("element",i,n),e.onBeforeElUpdated?.(i,n)},onNodeAdded(i){N("added",i),e.onNodeAdded?.(i)},onPatchEnd(i){
let n=P(i);n&&!is&&N("patched",n),e.onPatchEnd?.(i)}}}var P=e=>e.closest(fe),pe=e=>e.phxPrivate??(e.phxPrivate={}),ni=e=>pe(P(e)??e).view;function se(e){let t=ni(e);return t!==void 0&&t.channel.canPush()&&
!t.isJoinPending()}function io(e){se(e)&&ni(e)?.pushFormRecovery(e,e,document,()=>{})}async function si(e,t,i){return ne.add(i),(await ni(e)?.pushWithReply(null,t,i))?.resp}async function no(e,t,i){let n=ni(
e),s=i&&(()=>n?.putRef([{el:i,loading:!0,lock:!0}],null,"click")),r={to:t.url,kind:"patch"};dispatchEvent(new CustomEvent("phx:page-loading-start",{detail:r})),await n?.pushWithReply(s,"live_patch",t),
dispatchEvent(new CustomEvent("phx:page-loading-stop",{detail:r}))}async function ns(e,t,i){at.add(i);let n=await si(e,t,i);return n?.reason==="connection_lost"?void 0:n}function Xi(e,t){let i=ni(e);if(i){
is=!0;try{i.performPatch(new Tt(i,e,t,new Set,null,{withChildren:!0}),!1)}finally{is=!1}}}function ze(e,t){let i=window.waxwing?.texts?.[e];return typeof i=="string"?i:t}var Ec=["turbo:load","htmx:afterSettle","htmx:historyRestore","htmx:after:swap"],kc=["htmx:historyCacheHit","htmx:historyCacheMiss","htmx:before:history:restore"],Sc=8e3,zi={push:history.pushState.bind(
history),replace:history.replaceState.bind(history)},Ce=()=>location.pathname+location.search,Ne=()=>history.state,os=e=>e==null||Object.getPrototypeOf(e)===Object.prototype,Ki=e=>!!(e?.turbo&&window.
Turbo||e?.htmx&&window.htmx),de=Ne()?.waxwing??Ce(),ai=0,li=Ce(),ss=!1,ro,lt,oo=[],Rt=()=>lt!==void 0;function ao(e){Rt()?oo.push(e):e()}function lo(){ri({}),oi(),history.pushState=so(zi.push),history.
replaceState=so(zi.replace),addEventListener("popstate",Ac),addEventListener("click",({target:t})=>{t instanceof Element&&t.closest('a[href^="#"]')&&rs(Ne())&&ri({type:"patch"})},!0);for(let t of Ec)addEventListener(
t,()=>setTimeout(ls));let e=()=>Ce()===li?ss:rs(Ne());for(let t of kc)addEventListener(t,i=>e()&&i.preventDefault());Tc()}function as(e,t){e!==location.href&&(ri({type:"patch"}),zi[t]({...os(Ne())&&Ne(),
type:"patch",waxwing:de,scroll:scrollY},"",e),co(),oi(),uo(!1),requestAnimationFrame(()=>document.getElementById(location.hash.slice(1))?.scrollIntoView()))}function ri(e){if(!os(Ne()))return;let t=window.
htmx&&e.type&&{htmx:!0};zi.replace({...Ne(),...t,...e,waxwing:de},"")}function co(){li=Ce();let e=window.Turbo?.session?.history;e&&(e.location=new URL(location.href))}function oi(){ro={page:de,key:window.
navigation?.currentEntry?.key}}function so(e){return(t,i,n)=>{let{pathname:s,search:r}=new URL(n||location.href,document.baseURI),o=s+r!==Ce(),a=o&&(s!==location.pathname||t?.turbo||t?.htmx),l=a?s+r:Ce()===
li?de:Ne()?.waxwing;a&&t?.htmx&&ri({htmx:!0}),e(os(t)?{...t,waxwing:l}:t,i,n),o&&ho(l??Ce())}}var rs=e=>!Rt()&&e?.waxwing===de&&document.querySelector(fe)!==null;function Ac(e){let t=e.state,i=Ce()===
li;if(ss=rs(t),ss){if(Ki(t)&&e.stopImmediatePropagation(),co(),oi(),i)return void(Ki(t)&&scrollTo(scrollX,t?.scroll??0));ai+=1,N("moved",t?.scroll),uo(!0)}else i?(t||ri({type:"patch"}),Rt()||oi()):t?.
type==="patch"&&t.waxwing!==de&&!Ki(t)?location.reload():ho(t?.waxwing??Ce())}function ho(e){[de,li]=[e,Ce()],ai+=1,clearTimeout(lt),lt=setTimeout(ls,Ki(Ne())?Sc:0)}function ls(){clearTimeout(lt),lt=void 0,
oi();for(let e of oo.splice(0))e();N("arrived")}function Tc(){let e=(i,n)=>addEventListener(i,s=>n(s.detail)),t=()=>{let{page:i,key:n}=ro;!Rt()||!n||!document.querySelector(fe)||(clearTimeout(lt),[de,
lt]=[i,void 0],xe({reason:"handler_down"}),window.navigation.traverseTo(n).finished?.then(ls,()=>{}))};e("htmx:historyCacheMiss",({xhr:i})=>i?.addEventListener("error",t)),e("htmx:historyCacheMissLoad\
Error",t),e("htmx:error",({ctx:i,error:n})=>{i?.request?.headers?.["HX-History-Restore-Request"]&&n?.name!=="AbortError"&&t()})}function uo(e){dispatchEvent(new CustomEvent("phx:navigate",{detail:{href:location.
href,patch:!0,pop:e}}))}var xc=new Map([["busy","too many calls wait for the backend; try again"],["connection_lost","the backend may have received it; the part joins again"],["handler_down","check that the backend runs at t\
he address of `handler` in waxwing.app.toml"],["handler_no_answer","`waxwing handler` shows the cause, and the backend's log an exception"],["not_connected","it was not sent, because the part was not \
ready within 8 seconds, or has left"],["state_too_large","keep large data in your database, and only its key in the state"],["token_expired","the page has no valid token; check the backend's clock, an\
d its caches"],["too_many_events","slow the events down with phx-debounce or phx-throttle"],["unauthenticated","check that WAXWING_APP of the backend belongs to these nodes"]]),Cc=`busy channel_lost c\
onnection_lost draining handler_down handler_no_answer
  not_connected token_expired too_many_events`.split(/\s+/),Gi=({reason:e=""})=>Cc.includes(e);function O(e){console.error(`waxwing: ${e}`)}function ct(e,{reason:t="refused",message:i}){let n=[i,xc.get(
t)].filter(Boolean).join("; ");O(`${e} (${t})${n&&`: ${n}`}`)}var Rc=3e4,cs="phx-trigger-action",_c=["htmx:afterRequest","htmx:finally:request"],Pc=["htmx:sendError","htmx:error"],fo=new WeakSet;function po(){let e=({target:n})=>{n instanceof HTMLAnchorElement&&
(fo.has(n)||P(n))&&xe({reason:"handler_down"})};for(let n of Pc)addEventListener(n,e);let t=new WeakMap;y("answer",(n,s,r)=>{let{diff:o,redirect:a}=r,l=o?.e?.filter(([u])=>u===Wi).at(-1)?.[1];if(!a&&!l)
return;if(ne.has(s)&&performance.now()<(t.get(n)??-1/0)+Rc)return void delete r.redirect;if(t.set(n,performance.now()),a)return;let{to:c,replace:d}=l;if(typeof c!="string"||!Lc(c))return O(`${n.id} ca\
n't navigate to "${c}"; name a path of this site, or use redirect`);Ct(o,()=>setTimeout(()=>n.isConnected&&ci(c,d===!0,n)))});let i=new WeakSet;y("element",(n,s)=>{n.hasAttribute(cs)&&i.add(n),s.hasAttribute(
cs)?i.has(n)&&s.removeAttribute(cs):i.delete(n)})}function Lc(e){try{let{protocol:t,host:i}=new URL(e,location.href);return t===location.protocol&&i===location.host}catch{return!1}}function ci(e,t,i){
let{href:n}=new URL(e,location.href),s=Object.assign(document.createElement("a"),{href:n,hidden:!0});fo.add(s),t&&(s.setAttribute("data-turbo-action","replace"),s.setAttribute("hx-push-url",window.htmx?.
version.startsWith("2.")?"unset":"false"),s.setAttribute("hx-replace-url","true"));let r=i&&P(i);r?r.after(s):document.body.append(s),window.htmx?.process(s);let o=!1;s.addEventListener("click",l=>o=l.
defaultPrevented);for(let l of _c)s.addEventListener(l,()=>setTimeout(()=>s.remove()));let a=l=>{l.defaultPrevented||!t||(l.preventDefault(),location.replace(n))};addEventListener("click",()=>addEventListener(
"click",a),{capture:!0,once:!0}),s.click(),removeEventListener("click",a),o||s.remove()}var ds="data-waxwing-query",fs="unknown",Oc="waxwing:merge",Mc=500,Ic=3e4,me=new Map,Yi=new Map,mo=new WeakMap,hs,en=e=>new URL(e,location.href).search;function _t(e){let t=new URLSearchParams(e);return t.
sort(),e===fs?e:`?${t}`}var Qi=e=>e!==void 0&&_t(e)===_t(location.search);function go(){let e=new URL(performance.getEntriesByType("navigation")[0]?.name??"",location.href),t=e.pathname+e.search!==location.
pathname+location.search,i=new WeakSet(t?document.querySelectorAll("[data-phx-main]"):[]),n=s=>{if(me.has(s))return;let r=s.getAttribute(ds)??(i.has(s)?fs:location.search);s.setAttribute(ds,r),s.hasAttribute(
Ke)||s.setAttribute(Ke,_t(location.search)),me.set(s,{query:r,page:de,pending:0,failures:0}),queueMicrotask(()=>Pt(s,!0))};y("entered",(s,{follows:r})=>(r||s.hasAttribute(ds))&&n(s)),y("main",n),y("le\
ft",s=>me.delete(s)),y("joined",s=>{me.get(s)?.pending===0&&us(s),Pt(s)}),y("push",(s,{url:r})=>{let o=me.get(s);o&&r!==void 0&&(o.pending+=1)}),y("answer",(s,r,o)=>Hc(r,o)),y("ended",Dc),y("moved",s=>{
for(let r of me.values())r.scroll=s;Zi(!0)}),y("arrived",()=>Zi(!1))}function vo(e,t,i){let n=new URL(e,location.href),s=i&&P(i),r=s&&me.has(s)?s:document.querySelector("[data-phx-main]");if(!r||n.origin+
n.pathname!==location.origin+location.pathname)return ci(n.href,t==="replace",i);if([...Yi.keys()].at(-1)?.url===n.href)return;let o={url:n.href};Yi.set(o,{kind:t,moves:ai}),no(r,o,i)}function Hc(e,t){
let{live_patch:i,diff:n}=t;if(delete t.live_patch,!i||e.url&&ne.has(e))return;let s=n?.e?.find(([r])=>r===Oc)?.[1].query;mo.set(e,{query:en(i.to),kind:i.kind,changes:s})}function Dc(e,t,i){let[n,s,r]=[
me.get(e),Yi.get(t),mo.get(t)],{url:o}=t;if(Yi.delete(t),n&&o!==void 0&&(n.pending-=1),i){se(e)&&us(e),s?queueMicrotask(()=>Pt(e)):n&&o!==void 0&&Nc(e,n,t,i);return}let a=r?.query??(o===void 0?void 0:
en(o));a!==void 0&&(n&&Object.assign(n,{query:a,refused:void 0,failures:0}),us(e),queueMicrotask(()=>ao(()=>{if(!e.isConnected)return;if(!(s?s.moves===ai:r!==void 0))return Pt(e);let c=r?bo(r.changes?
Fc(r.changes,a):a):o;hs=void 0,as(c,r?.kind??s.kind),Zi(!0)})))}function us(e){let t=me.get(e)?.query;t!==void 0&&e.setAttribute(Ke,_t(t))}var bo=e=>location.origin+location.pathname+e;function Fc(e,t){
let i=new URLSearchParams(location.search);for(let[n,s]of Object.entries(e)){i.delete(n);for(let r of s)i.append(n,r)}return _t(`${i}`)===_t(t)?t:en(`?${i}`)}function Nc(e,t,i,n){if(Gi(n)){let r=Math.
min(Mc*2**t.failures++,Ic);return void setTimeout(()=>se(e)&&Pt(e),r)}at.has(i)&&ct(`the new address of ${e.id} has failed`,n);let s=t.refused=en(i.url);Qi(s)&&!Qi(hs)&&t.page===de&&t.query!==fs&&as(bo(
hs=t.query),"replace"),queueMicrotask(()=>Zi(!1))}function Zi(e){for(let[t,i]of me)i.isAwaited||(i.isAwaited=e),Pt(t)}function Pt(e,t=!1){let i=me.get(e);if(!i||i.pending>0||!e.isConnected||Rt()&&!t)return;
let{query:n,refused:s,isAwaited:r,scroll:o}=i;if(i.isAwaited=!1,Qi(n))Object.assign(i,{page:de,refused:void 0,scroll:void 0}),o!==void 0&&requestAnimationFrame(()=>scrollTo(scrollX,o));else if(!Qi(s)){
let a={url:location.href};r||at.add(a),si(e,"live_patch",a)}}var yo="form[phx-submit], a[data-phx-link], a[phx-click]",Uc=/^(data-)?hx-(get|post|put|patch|delete|action)$/,ps=e=>e.getAttributeNames().some(t=>Uc.test(t)),ms=e=>e instanceof Element&&e.matches(yo)&&
P(e)!==null;function Eo(){let e=({target:t})=>{let i=t instanceof Element&&t.closest(t.matches("form")?"form":"a");"Turbo"in window&&ms(i)&&i.setAttribute("data-turbo","false")};for(let t of["click","\
submit"])addEventListener(t,e,!0);addEventListener("htmx:beforeProcessNode",({target:t})=>ms(t)&&t.setAttribute("hx-boost","false"),!0),addEventListener("htmx:before:init",t=>{let{target:i}=t;ms(i)&&!ps(
i)&&t.preventDefault()},!0),y("entered",ko),y("patching",wo),y("element",(t,i)=>{window.htmx&&ps(t)&&!ps(i)&&queueMicrotask(()=>window.htmx?.process(t,!0))}),y("added",t=>t instanceof Element&&wo(t))}
var gs=new Set;function wo(e){let t=window.htmx&&P(e);!t||gs.has(t)||(gs.add(t),queueMicrotask(()=>{gs.delete(t),ko(t),window.htmx?.process(t)}))}function ko(e){for(let t of e.querySelectorAll(yo))(t.
_htmx??t["htmx-internal-data"])?.boosted&&(t.setAttribute("hx-boost","false"),window.htmx?.process(t,!0))}var xo={click:/^data-(bs-)?(toggle|dismiss|slide|slide-to)=|^(@|x-on:)click\b[^=]*\.prevent|^data-action=.*:prevent/s,submit:/^(@|x-on:)submit\b[^=]*\.prevent|^data-action=.*:prevent/s},Co=new WeakSet,
Ro=new WeakSet,So=new WeakSet,vs,Lt,di=(e,t)=>e instanceof Element?e.closest(t):null,_o=e=>e&&P(e)&&e.getAttribute("data-confirm");function tn(e){e.preventDefault(),e.stopImmediatePropagation()}function Ao(e,t){
let i=_o(di(e.target,t));i&&!confirm(i)&&tn(e)}function jc(){let e=confirm.bind(window);window.confirm=(t="")=>{let i=vs?.eventPhase?vs:window.event;if(!i)return e(t);let n=[i.submitter,i.target].map(
a=>_o(di(a,"[data-confirm]"))).find(a=>a&&`${t}`.includes(a)),s=a=>a===i||i.submitter?.contains(a.target),o=(Lt&&Lt.question===n&&s(Lt.event)?Lt:void 0)?.answer??e(t);return n&&(Lt={event:i,question:n,
answer:o}),setTimeout(()=>Lt=void 0),o||Co.add(i),o}}function $c(e){let t=`on${e.type}`;for(let i of e.composedPath()){let n=i[t];typeof n!="function"||So.has(n)||So.add(i[t]=s=>{let r=(i[t]=n).call(i,
s);return r===!1&&Ro.add(s),r})}}function To(e,t){if(!e.defaultPrevented||!t)return;if(Co.has(e))return tn(e);let i=e.composedPath(),n=i.slice(0,i.indexOf(t)+1).flatMap(o=>o.getAttributeNames?.().map(
a=>`${a}=${o.getAttribute(a)}`)??[]).some(o=>xo[e.type].test(o));if(window.waxwing?.sendPrevented||n&&!Ro.has(e))return;let s=t.getAttribute(`phx-${e.type}`)??t.getAttribute("href");O(`the ${e.type} "${s}\
" is not sent, because a script has prevented it; set window.waxwing.sendPrevented to true to send it`),tn(e)}function Po(){jc();for(let e in xo)addEventListener(e,t=>$c(vs=t),!0);addEventListener("cl\
ick",e=>Ao(e,"[data-confirm]:not(form)"),!0),addEventListener("click",e=>To(e,di(e.target,"[phx-click], [data-phx-link]"))),addEventListener("submit",e=>{let t=di(e.target,"[phx-submit]");if(e.defaultPrevented&&
!t)return di(e.target,"form[phx-change]")&&tn(e);To(e,t),e.cancelBubble||Ao(e,"form")})}var Bc="input[type=hidden][value=waxwing-csrf]";function Lo(){let e,t=n=>{e=n,setTimeout(()=>e===n&&(e=void 0))},i=({target:n,formData:s})=>{if(!(n instanceof HTMLFormElement))return;let r=P(n)?.dataset.
waxwingCsrf,o=e?.target===n?e.submitter:null,a=c=>o?.getAttribute(`form${c}`)??n.getAttribute(c);if(!(!r||a("method")?.toLowerCase()!=="post"||new URL(a("action")||location.href,document.baseURI).origin!==
location.origin))for(let{name:c}of n.querySelectorAll(Bc))s.has(c)&&s.set(c,r)};addEventListener("submit",t,!0),addEventListener("formdata",i,!0)}var Re="input, textarea, select",Vc=["submit","reset","button","image"],ge="[phx-update=ignore], [data-phx-update=ignore]",dt=/^\W?(id|pk|uuid)\W?$/,nn=new WeakMap,Ot=new WeakMap,bs=new Set,ws=Object.
getOwnPropertyDescriptor(HTMLInputElement.prototype,"files"),Ge=e=>ws.get.call(e),D=e=>nn.get(e)??fi(e),hi=({type:e,name:t})=>e==="hidden"&&!/csrf|^_token$|^authenticity_token$/i.test(t),ui=e=>e.name!==
""&&!e.closest(ge),he=e=>/^.*(-\d+-|\[\d+\])/.exec(e)?.[0],ht=e=>[...e.querySelectorAll("input")].filter(hi).filter(ui),ut=e=>hi(e)&&dt.test(e.name.slice(he(e.name)?.length)),Mt=e=>/^\d{0,12}$/.test(e)||
bs.has(e),sn=e=>e.getAttribute("phx-value-id"),Ue=e=>[...Reflect.get(HTMLFormElement.prototype,"elements",e)],ae=e=>e instanceof HTMLInputElement&&!Vc.includes(e.type)||e instanceof HTMLTextAreaElement||
e instanceof HTMLSelectElement,je=e=>ae(e)&&P(e)!==null&&!e.closest(ge),_e=e=>e.type==="checkbox"||e.type==="radio",z=(e,t)=>e.length===t.length&&e.every((i,n)=>i===t[n]);function q(e){return e instanceof
HTMLSelectElement?[...e.selectedOptions].map(t=>t.value):e instanceof HTMLTextAreaElement?[e.value]:e.type==="file"?[...Ge(e)]:[_e(e)?e.checked:e.value]}function fi(e){if(e instanceof HTMLTextAreaElement)
return[e.defaultValue];if(e instanceof HTMLInputElement)return e.type==="file"?[]:[_e(e)?e.defaultChecked:e.defaultValue];let t=[...e.options],i=t.filter(s=>s.defaultSelected);if(e.multiple||e.size>1)
return i.map(s=>s.value);let n=i.at(-1)??t.find(s=>!s.disabled);return n?[n.value]:[]}function Oo(e,t){let[i,n]=[e,t].map(s=>{let r=s.cloneNode(!0);for(let o of r.options)o.removeAttribute("selected");
return r});return z(D(e),fi(t))&&i.isEqualNode(n)}function re(e,t){qc(e,t),Ot.set(e,q(e))}function qc(e,t){if(!z(q(e),t))if(e instanceof HTMLSelectElement){let i=[...e.options];if(t.length>0&&!i.some(
n=>t.includes(n.value)))return;for(let n of i)n.selected=t.includes(n.value)}else if(e instanceof HTMLInputElement&&e.type==="file"){let i=new DataTransfer;for(let n of t)i.items.add(n);e.files=i.files}else
e instanceof HTMLInputElement&&_e(e)?e.checked=t[0]===!0:e.value=t[0]}function rn(e,t){return e.getAttributeNames().filter(n=>t.test(n)).sort().map(n=>[n,e.getAttribute(n)])}function Pe(e,t){let i=rn(
e,/^phx-(value|change|submit)/),n=ht(e).filter(s=>t?.(s)??!0);return JSON.stringify([...i,...n.map(s=>[s.name,D(s)])].sort())}function It(e,t){return Pe(e,i=>t?dt.test(i.name)&&(!e.hasAttribute("id")||
Mt(D(i)[0])):!he(i.name)&&!i.name.endsWith("_FORMS"))}function Ht(e,t){let i=[...e.querySelectorAll(t)];e.matches(t)&&i.unshift(e);let n=new Map,s=({form:l,name:c})=>(l&&!n.has(l)&&n.set(l,l.getAttribute(
"id")??Pe(l)),`${n.get(l)} ${he(c)}`),r=i.filter(ae).filter(l=>ut(l)&&he(l.name)),o=new Map(r.map(l=>[s(l),D(l)[0]])),a=i.map(l=>{let c=[l.localName,l.closest("[id]")?.getAttribute("id")];if(!ae(l))return{
element:l,traits:c};let{form:d,name:u,type:p}=l,m=o.get(s(l));return m!==void 0&&(c[1]=u.replace(/-\d+-|\[\d+\]/g,"-")),c.push(m??u,p==="hidden",p==="file",_e(l)&&l.value,sn(l)),{element:l,traits:c,id:m,
form:n.get(d)}});return l=>{let c=new Map,d=new Map;for(let{element:u,traits:p,id:m,form:f}of a){m!==void 0&&!Mt(m)&&(p[2]=null);let b=JSON.stringify([p,l?.get(f)??f]);c.set(b,(c.get(b)??0)+1),d.set(`${b}${c.
get(b)}`,u)}return d}}var Mo="dialog, details",Io="button:not([type]):is([data-waxwing-open], [data-waxwing-close])",Dt=new WeakMap,Do=new WeakSet,on=e=>e instanceof HTMLDialogElement||e instanceof HTMLDetailsElement,ys=e=>Dt.
get(e)??e.open;function Fo(){y("added",e=>on(e)&&Dt.set(e,ys(e))),y("element",(e,t)=>{if(!on(e)||!on(t))return;let i=ys(t),n=Dt.get(e)===!i;Dt.set(e,i),t.toggleAttribute("open",n?i:e.open),e.open&&!t.
open&&Es(e,!1)}),y("patching",(e,t)=>t(Wc(e))),V("waxwing:close",({id:e})=>Ho(e,!1));for(let e of["turbo:before-cache","htmx:beforeHistorySave"])addEventListener(e,()=>document.querySelectorAll("dialo\
g").forEach(t=>Do.has(t)&&t.close()));addEventListener("keydown",({key:e})=>{if(e==="Enter")for(let t of document.querySelectorAll(Io))t.setAttribute("type","button")}),addEventListener("click",e=>{let{
target:t}=e;if(t instanceof Element){t.closest(Io)?.form&&e.preventDefault();for(let i of["close","open"]){let n=t.closest(`[data-waxwing-${i}]`)?.getAttribute(`data-waxwing-${i}`);typeof n=="string"&&
Ho(n,i==="open")}}})}function Wc(e){let t=[...Ht(e,Mo)()].map(([i,n])=>({key:i,old:n,wasModal:n.open&&n.matches(":modal")}));return()=>{let i;for(let{key:n,old:s,wasModal:r}of t){let o=s.isConnected?s:
(i??(i=Ht(e,Mo)())).get(n);if(!o)continue;if(o!==s){let l=ys(o);Dt.set(o,l),Dt.get(s)!==!l&&(o.open=s.open)}if(!r||!o.open||o.matches(":modal"))continue;let a=document.activeElement;o.open=!1,Es(o,!0),
a instanceof HTMLElement&&a.focus()}}}function Ho(e,t){let i=document.getElementById(e);if(on(i))return Es(i,t);O(`can't ${t?"open":"close"} "${e}"; give a <dialog> or <details> this id`)}function Es(e,t){
e instanceof HTMLDetailsElement?e.open=t:t?e.open||(e.showModal(),Do.add(e)):e.close()}var Ye="waxwing:keep",pi=["phx-has-focused","phx-has-submitted"],Ft="data-phx-ref-lock",No="input:is([type=checkbox], [type=radio], [type=submit], [type=reset])",R=new Map,Qe=new WeakSet,mi=0,cn=new WeakMap,
ft=new WeakMap,dn=new WeakMap,jo=new Event("input",{bubbles:!0}),hn=()=>[...R.values()].filter(e=>!e.isPinned&&e.field.isConnected),ln=e=>[e,...e.querySelectorAll(Re)].filter(je),pt=e=>Qe.has(e)||hn().
some(({field:t})=>t.form===e);function $o(e){return gi(e),[...e.querySelectorAll("form")].some(i=>Qe.has(i))||hn().some(({field:i})=>e.contains(i))}function gi(e){let t=ln(e);for(let n of t){if(R.has(
n)&&!R.get(n)?.isPinned)continue;let s=q(n);z(s,Ot.get(n)??s)||z(s,D(n))||n.matches("[type=radio]:not(:checked)")||an(n)}let i=new Set(hn().map(({field:n})=>n.form));for(let n of t.filter(hi)){let{form:s,
name:r}=n;!s||r.endsWith("_FORMS")||(!i.has(s)&&!Qe.has(s)?R.delete(n):R.has(n)||R.set(n,{field:n,base:D(n),isPinned:!0}))}}function Uo(e){for(let t of ln(e))nn.set(t,D(t)),Ot.set(t,q(t))}function Bo(){
let e=new WeakSet;y("entered",s=>{let r=ln(s);r.filter(Jc).forEach(an),Uo(s);for(let o of r.filter(hi))e.add(o)}),y("left",s=>ln(s).forEach(r=>R.delete(r)));let t=!1,i=s=>t&&ae(s.target)&&s.stopPropagation();
for(let s of["blur","change"])addEventListener(s,i,!0);addEventListener("input",s=>s!==jo&&an(s.target),!0);let n=({target:s,isTrusted:r})=>{!r&&!hn().some(({field:o})=>o===s)&&an(s)};addEventListener(
"change",n,!0),y("html",(s,r)=>dn.set(s,r.flat().includes(Ye))),y("html",s=>ft.delete(s)),y("element",(s,r)=>{if(s instanceof HTMLInputElement&&s.matches(No)&&r.matches(No)){let a=r.getAttribute("valu\
e");a!==null&&a!==s.getAttribute("value")&&s.setAttribute("value",a)}if(!ae(s)||!ae(r))return;let o=D(r);e.delete(s)&&s.name===r.name&&s.value&&!r.value&&(r.value=s.value,R.set(s,{field:s,base:o})),nn.
set(s,o).set(pe(s)[Ft]??s,o),s.type==="file"&&(r.files=Ge(s))}),y("patching",(s,r)=>{for(let a of R.keys())a.isConnected||R.delete(a);gi(s),r(()=>Uo(s)),[...R.keys(),document.activeElement].some(a=>ae(
a)&&s.contains(a))&&r(Kc(s)),t=!0,r(()=>t=!1)})}function Jc(e){if(z(q(e),fi(e)))return!1;let t=e.cloneNode(!0);return re(t,fi(e)),e instanceof HTMLSelectElement||!z(q(e),q(t))}function an(e){if(ae(e)&&
_e(e)&&e.hasAttribute("phx-click"))return;let t=e instanceof Element&&!e.matches("[type=reset]")&&e.closest("form");t&&t.matches("[id][phx-submit]")&&Qe.add(t);for(let i of t?t.querySelectorAll(ge):[])
i.contains(e)&&cn.set(i,++mi);je(e)&&R.set(e,{field:e,base:R.get(e)?.base??D(e)})}function Xc(e,t,{source:i}){let n=[...t].flatMap(s=>{if(!s||s.hasAttribute("id"))return[];let r=It(s,s===i),o=()=>[...e.
querySelectorAll("form")].filter(a=>It(a,s===i)===r);return o().length===1?{signature:Pe(s),find:o}:[]});return()=>new Map(n.flatMap(({signature:s,find:r})=>{let[o,a]=r();return o&&!a?[[s,Pe(o)]]:[]}))}
function Kc(e){let t=document.activeElement,{selectionStart:i,selectionEnd:n}=t??{},s=Ht(e,Re),r=[...e.querySelectorAll(Re),e].filter(ae).flatMap(u=>{let p=R.get(u);if(!p&&u!==t)return[];let m=u instanceof
HTMLTextAreaElement?u.scrollTop:0;return{old:u,draft:p,value:q(u),before:D(u),name:u.name,id:sn(u),scroll:m}}),o=()=>ae(t)&&t.form&&Pe(t.form),a=o(),l=P(e),c=ft.get(l),d=c&&Xc(l,new Set(r.map(({old:u})=>u.
form)),c);return()=>{let u=new Map([...s(d?.())].map(([b,v])=>[v,b])),p=Ht(e,Re)(),m=a===o()||c?.hasNewState&&ae(t)&&!he(t.name),f=r.map(b=>{let{old:v}=b,E=v===document.activeElement&&v.name===b.name&&
sn(v)===b.id&&!_e(v),T=p.get(u.get(v))??(E&&m?v:void 0);return R.delete(v),T!==v&&ae(v)&&re(v,D(v)),{...b,field:T}});for(let{old:b,field:v,draft:E,value:T,before:U,scroll:j}of f)je(v)&&(E?zc(E,v,T):z(
T,U)&&re(v,D(v)),j&&(v.scrollTop=j),!(v===b||b!==t)&&(v.focus({preventScroll:!0}),"selectionStart"in v&&v.selectionStart!==null&&v.setSelectionRange(i??null,n??null)))}}function zc(e,t,i){R.set(t,e),(e.
isPinned||!dn.get(P(t)))&&(e.base=D(t)),re(t,i),t!==e.field&&(e.field=t,!e.isPinned&&(pe(t)[pi[0]]=!0,!(e.isSent||!t.hasAttribute("phx-debounce"))&&queueMicrotask(()=>R.get(t)===e&&t.dispatchEvent(jo))))}function Vo(){y("patching",(e,t)=>{let i=document.activeElement;if(!(i instanceof HTMLElement)||!e.contains(i))return;let{id:n}=i;t(()=>{if(document.activeElement!==document.body)return;let s=i.isConnected?
i:document.getElementById(n);window.liveSocket?.silenceEvents(()=>s?.focus({preventScroll:!0}))})})}var ve=new WeakMap,qo=new WeakMap;function vi(e,t=i=>D(i)[0]){let i=[...e.querySelectorAll(Re)].filter(ui),n=ht(e),s=n.filter(({name:r})=>he(r)||dt.test(r)||n.filter(o=>o.name===r).length>1);return JSON.
stringify([e.hasAttribute("id")?rn(e,/^phx-value/):Pe(e),[...new Set(i.flatMap(({name:r})=>he(r)??[]))],s.map(r=>[r.name,t(r)])])}function Gc(e,t){if(e.hasAttribute("id"))return!0;let i=r=>rn(r,/^phx-(change|submit)/).
join(),n=r=>i(r)===i(e),s=r=>[...r.querySelectorAll("form")].filter(n).length===1;return n(t)&&s(P(e))&&s(t.getRootNode())}function Yc(e,t,i){let n=r=>new Map((r?ht(r):[]).filter(ut).map(o=>[D(o)[0],o.
name])),s=new Map([...n(ve.get(e)),...n(e)]);for(let[r,o]of n(t))s.has(r)&&!(i&&he(o)&&s.get(r)===o)&&bs.add(r)}function Qc(e,t,i){let{hasNewState:n,source:s,isKept:r}=i,o=ht(e).some(u=>ut(u)&&he(u.name)),
a=u=>{let[p]=D(u);return(ut(u)?Mt(p):!o)?p:void 0};if(vi(e,a)===vi(t,a))return!0;let l=e.hasAttribute("id")||e===s,c=It(e,l)===It(t,l);if(!c&&!e.hasAttribute("id"))return n;if(o)return n||!s;if([...e.
querySelectorAll(Re)].some(({name:u})=>he(u)))return n&&!ve.has(e);let d=e.querySelector("[name$=_FORMS]")!==null;return n&&(!r||d||c&&!ve.has(e))}function Wo(e,t,i){if(!(e instanceof HTMLFormElement&&
t instanceof HTMLFormElement))return!1;let n=P(e);if(!n)return!1;if(i)return ve.has(e);t!==ve.get(e)&&Yc(e,t,dn.get(n));let[s,r]=[vi(e),vi(t)],o=r===s||r===vi(e,c=>c.value),a=ft.get(n),l=a&&r!==(qo.get(
e)??s)&&Qc(e,t,a);return(!o||!a?.isKept)&&qo.set(e,r),o||l||!pt(e)||!Gc(e,t)?ve.delete(e):ve.set(e,t.cloneNode(!0)),ve.has(e)}function ks(e){let t=ve.get(e);t&&!pt(e)&&Xi(e,t)}var Zc=2e3,Jo=/version\]?$/i,ed=/(revision|etag|updated_?at)\]?$/i,td={reason:"form_changed",message:"The form was not saved, and its rows have changed. Check it, or reload the page."},Rs=new WeakMap,
Xo=new WeakMap,Ss=new WeakMap,Ko=new WeakSet,id=0,As=e=>[...R.values()].filter(t=>e.contains(t.field)),zo=e=>R.get(e.field)===e,nd=({name:e,value:t})=>Jo.test(e)||ed.test(e)||dt.test(e)&&Mt(t),Ts=(e,t)=>[
...t.querySelectorAll(ge)].filter(i=>(cn.get(i)??0)>e),xs=e=>(e instanceof HTMLFormElement?Ue(e):[...e.querySelectorAll(Re)]).filter(je);function Go(){V("push",({eventType:e,payload:t},{target:i})=>{!(i instanceof
HTMLFormElement)||!t||["change","submit"].includes(e)&&sd(i,t,e==="submit")}),y("recovery",(e,t)=>Object.assign(t,{used:Yo(e)})),y("push",(e,t)=>{gi(e);let i=new Map(As(e).map(o=>[o,q(o.field)]));if(Xo.
set(t,{values:i,clock:mi}),t.type!=="form")return;let n=new URLSearchParams(t.value),s=Rs.get(t);s?.isSubmit&&N("submit",s.form,n,t);let r=o=>o.replace(/[%&+=]/g,encodeURIComponent);t.value=[...n].map(
o=>o.map(r).join("=")).join("&")}),y("answer",rd),addEventListener("reset",({target:e,defaultPrevented:t})=>{if(!(t||!(e instanceof HTMLFormElement))){Cs(e,[...R.values()],mi);for(let i of xs(e))if(i instanceof
HTMLSelectElement){let n=q(i);for(let s of i.options)s.defaultSelected=n.includes(s.value)}else!_e(i)&&i.type!=="file"&&(i.defaultValue=i.value)}})}function sd(e,t,i){let n=Pe(e);Ss.get(e)?.signature!==
n&&Ss.set(e,{signature:n,key:`${++id}`}),gi(e);let s=[...R.values()].filter(({field:r})=>r.form===e);for(let r of s)r.isPinned||(pe(r.field)[pi[0]]=r.isSent=!0);Object.assign(t,{form_key:Ss.get(e)?.key,
used:Yo(e)}),Rs.set(t,{form:e,own:s,isSubmit:i,clock:mi})}function Yo(e){let t=Ue(e).filter(i=>pi.some(n=>pe(i)[n]));return[...new Set(t.flatMap(i=>i.getAttribute("name")||[]))].slice(0,Zc)}function rd(e,t,i,n){
let{diff:s,redirect:r}=i;if(!s||r)return;let o=s.e??[],a=v=>o.some(([E])=>E===v),l=Rs.get(t),{values:c=new Map,clock:d=0}=Xo.get(t)??{},u=[...c.keys()],p=t.url!==void 0,m=t.type==="form"?l:p||!ne.has(
t),f=n?u:l?.own??[],b=new Map(m?f.map(v=>[v,v.base]):[]);m&&ft.set(e,{hasNewState:n,source:l?.form,isKept:a(Ye)}),Ct(s,()=>{ft.delete(e);let v=l?.own.find(zo)?.field.form??l?.form;if(v&&a(Ye)&&Ko.add(
v),!a(Ye)&&!a(Y)){v&&l?.isSubmit&&Cs(v,l.own,l.clock,od(v,l.own));for(let T of As(e))T.isPinned||un(T,b.get(T));for(let T of e.querySelectorAll("form"))ld(T,b,c,n);let E=document.activeElement;p&&je(E)&&
e.contains(E)&&!R.has(E)&&re(E,D(E))}for(let E of m?As(e):[])E.isPinned&&!nd(E.field)&&un(E,[]);for(let[E,T]of o){if(E!=="waxwing:reset")continue;let U=T?.form,j=U?e.querySelector(`#${CSS.escape(U)}`):
v??e;j?Cs(j,u,d):O(`${e.id} can't reset the form "${U}"; give a form of the part this id`)}v&&ks(v),v&&ve.has(v)&&l?.isSubmit&&a(Ye)&&!a(Y)&&xe(td)})}function od(e,t){let i=({field:n,base:s})=>!["pass\
word","file"].includes(n.type)&&!z(q(n),s);return Ko.has(e)||t.some(i)}function un({field:e,base:t},i=t){z(t,i)&&!z(t,q(e))||(R.delete(e),Ot.set(e,q(e)),(e!==document.activeElement||_e(e))&&re(e,t))}function ad({
field:e},t){let i=n=>n.map(s=>typeof s=="string"?s.trim():s);return[t,q(e)].some(n=>z(i(n),i(D(e))))}function ld(e,t,i,n){let s=[...R.values()].filter(({field:c})=>c.form===e),r=s.filter(c=>c.isPinned),
o=([c,d])=>!c.isPinned&&c.field.form===e&&!ad(c,d),a=[...i].some(o)||Ts(0,e).length>0,l=n&&r.some(c=>dt.test(c.field.name)&&!z(c.base,t.get(c)??c.base));for(let c of r){let d=n&&!Jo.test(c.field.name);
l?un(c,[]):(!a||d)&&un(c,t.get(c))}l&&!a&&s.length===r.length&&Qe.delete(e)}function Cs(e,t,i,n=!0){for(let{field:o}of t.filter(zo))(o.form===e||e.contains(o))&&R.delete(o);let s=e instanceof HTMLFormElement?
[e]:[...e.querySelectorAll("form")];for(let o of s)if(Ts(i,o).length===0&&Qe.delete(o),!pt(o))for(let a of xs(o))R.delete(a);let r=[...R.keys()].filter(o=>o.matches("[type=radio]:checked"));for(let o of xs(
e).filter(a=>!R.has(a)))if(re(o,D(o)),n)for(let a of pi)delete pe(o)[a];for(let o of r)re(o,[!0]);for(let o of s){let a=Ts(i,o);ks(o),N("reset",o);let l=[...o.querySelectorAll(ge)].filter(c=>!a.includes(
c));for(let c of l)c.dispatchEvent(new Event("waxwing:reset"));for(let c of l)cn.delete(c);a.length===0&&Qe.delete(o)}}function Nt(e){try{let{iat:t,exp:i,sub:n,iss:s,namespace:r}=JSON.parse(dd(e.split(".")[1]??""));return{iat:Number.isFinite(t)?t:void 0,exp:Number.isFinite(i)?i:void 0,sub:n,iss:s,namespace:r}}catch{return{}}}
var cd="ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";function dd(e){let[t,i,n]=[0,0,""];for(let s of e)t=(t<<6|cd.indexOf(s))&65535,i+=6,i>=8&&(i-=8,n+=`%${(t>>i&255).toString(16).
padStart(2,"0")}`);return decodeURIComponent(n)}var jt=e=>typeof e=="function"?e:function(){return e},hd=typeof self<"u"?self:null,be=typeof window<"u"?window:null,Le=hd||be||globalThis,ud="2.0.0",ce={connecting:0,open:1,closing:2,closed:3},fd=100,
pd=1e4,md=1e3,le={closed:"closed",errored:"errored",joined:"joined",joining:"joining",leaving:"leaving"},we={close:"phx_close",error:"phx_error",join:"phx_join",reply:"phx_reply",leave:"phx_leave"},_s={
longpoll:"longpoll",websocket:"websocket"},gd={complete:4},Ps="base64url.bearer.phx.",fn=class{constructor(e,t,i,n){this.channel=e,this.event=t,this.payload=i||function(){return{}},this.receivedResp=null,
this.timeout=n,this.timeoutTimer=null,this.recHooks=[],this.sent=!1}resend(e){this.timeout=e,this.reset(),this.send()}send(){this.hasReceived("timeout")||(this.startTimeout(),this.sent=!0,this.channel.
socket.push({topic:this.channel.topic,event:this.event,payload:this.payload(),ref:this.ref,join_ref:this.channel.joinRef()},this.channel))}receive(e,t){return this.hasReceived(e)&&t(this.receivedResp.
response),this.recHooks.push({status:e,callback:t}),this}reset(){this.cancelRefEvent(),this.ref=null,this.refEvent=null,this.receivedResp=null,this.sent=!1}matchReceive({status:e,response:t,_ref:i}){this.
recHooks.filter(n=>n.status===e).forEach(n=>n.callback(t))}cancelRefEvent(){this.refEvent&&this.channel.off(this.refEvent)}cancelTimeout(){clearTimeout(this.timeoutTimer),this.timeoutTimer=null}startTimeout(){
this.timeoutTimer&&this.cancelTimeout(),this.cancelRefEvent(),this.ref=this.channel.socket.makeRef(),this.refEvent=this.channel.replyEventName(this.ref),this.channel.on(this.refEvent,e=>{this.cancelRefEvent(),
this.cancelTimeout(),this.receivedResp=e,this.matchReceive(e)}),this.timeoutTimer=setTimeout(()=>{this.trigger("timeout",{})},this.timeout)}hasReceived(e){return this.receivedResp&&this.receivedResp.status===
e}trigger(e,t){this.channel.trigger(this.refEvent,{status:e,response:t})}},Qo=class{constructor(e,t){this.callback=e,this.timerCalc=t,this.timer=null,this.tries=0}reset(){this.tries=0,clearTimeout(this.
timer)}scheduleTimeout(){clearTimeout(this.timer),this.timer=setTimeout(()=>{this.tries=this.tries+1,this.callback()},this.timerCalc(this.tries+1))}},vd=class{constructor(e,t,i){this.state=le.closed,this.
topic=e,this.params=jt(t||{}),this.socket=i,this.bindings=[],this.bindingRef=0,this.timeout=this.socket.timeout,this.joinedOnce=!1,this.joinPush=new fn(this,we.join,this.params,this.timeout),this.pushBuffer=
[],this.stateChangeRefs=[],this.rejoinTimer=new Qo(()=>{this.socket.isConnected()&&this.rejoin()},this.socket.rejoinAfterMs),this.stateChangeRefs.push(this.socket.onError(()=>this.rejoinTimer.reset())),
this.stateChangeRefs.push(this.socket.onOpen(()=>{this.rejoinTimer.reset(),this.isErrored()&&this.rejoin()})),this.joinPush.receive("ok",()=>{this.state=le.joined,this.rejoinTimer.reset(),this.pushBuffer.
forEach(n=>n.send()),this.pushBuffer=[]}),this.joinPush.receive("error",()=>{this.state=le.errored,this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.onClose(()=>{this.rejoinTimer.reset(),
this.socket.hasLogger()&&this.socket.log("channel",`close ${this.topic} ${this.joinRef()}`),this.state=le.closed,this.socket.remove(this)}),this.onError(n=>{this.socket.hasLogger()&&this.socket.log("c\
hannel",`error ${this.topic}`,n),this.isJoining()&&this.joinPush.reset(),this.state=le.errored,this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.joinPush.receive("timeout",()=>{this.
socket.hasLogger()&&this.socket.log("channel",`timeout ${this.topic} (${this.joinRef()})`,this.joinPush.timeout),new fn(this,we.leave,jt({}),this.timeout).send(),this.state=le.errored,this.joinPush.reset(),
this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.on(we.reply,(n,s)=>{this.trigger(this.replyEventName(s),n)})}join(e=this.timeout){if(this.joinedOnce)throw new Error("tried to join\
 multiple times. 'join' can only be called a single time per channel instance");return this.timeout=e,this.joinedOnce=!0,this.rejoin(),this.joinPush}onClose(e){this.on(we.close,e)}onError(e){return this.
on(we.error,t=>e(t))}on(e,t){let i=this.bindingRef++;return this.bindings.push({event:e,ref:i,callback:t}),i}off(e,t){this.bindings=this.bindings.filter(i=>!(i.event===e&&(typeof t>"u"||t===i.ref)))}canPush(){
return this.socket.isConnected()&&this.isJoined()}push(e,t,i=this.timeout){if(t=t||{},!this.joinedOnce)throw new Error(`tried to push '${e}' to '${this.topic}' before joining. Use channel.join() befor\
e pushing events`);let n=new fn(this,e,function(){return t},i);return this.canPush()?n.send():(n.startTimeout(),this.pushBuffer.push(n)),n}leave(e=this.timeout){this.rejoinTimer.reset(),this.joinPush.
cancelTimeout(),this.state=le.leaving;let t=()=>{this.socket.hasLogger()&&this.socket.log("channel",`leave ${this.topic}`),this.trigger(we.close,"leave")},i=new fn(this,we.leave,jt({}),e);return i.receive(
"ok",()=>t()).receive("timeout",()=>t()),i.send(),this.canPush()||i.trigger("ok",{}),i}onMessage(e,t,i){return t}isMember(e,t,i,n){return this.topic!==e?!1:n&&n!==this.joinRef()?(this.socket.hasLogger()&&
this.socket.log("channel","dropping outdated message",{topic:e,event:t,payload:i,joinRef:n}),!1):!0}joinRef(){return this.joinPush.ref}rejoin(e=this.timeout){this.isLeaving()||(this.socket.leaveOpenTopic(
this.topic),this.state=le.joining,this.joinPush.resend(e))}trigger(e,t,i,n){let s=this.onMessage(e,t,i,n);if(t&&!s)throw new Error("channel onMessage callbacks must return the payload, modified or unm\
odified");let r=this.bindings.filter(o=>o.event===e);for(let o=0;o<r.length;o++)r[o].callback(s,i,n||this.joinRef())}replyEventName(e){return`chan_reply_${e}`}isClosed(){return this.state===le.closed}isErrored(){
return this.state===le.errored}isJoined(){return this.state===le.joined}isJoining(){return this.state===le.joining}isLeaving(){return this.state===le.leaving}},mn=class{static request(e,t,i,n,s,r,o){if(Le.
XDomainRequest){let a=new Le.XDomainRequest;return this.xdomainRequest(a,e,t,n,s,r,o)}else if(Le.XMLHttpRequest){let a=new Le.XMLHttpRequest;return this.xhrRequest(a,e,t,i,n,s,r,o)}else{if(Le.fetch&&Le.
AbortController)return this.fetchRequest(e,t,i,n,s,r,o);throw new Error("No suitable XMLHttpRequest implementation found")}}static fetchRequest(e,t,i,n,s,r,o){let a={method:e,headers:i,body:n},l=null,
c=null;return s&&(l=new AbortController,c=setTimeout(()=>l.abort(),s),a.signal=l.signal),Le.fetch(t,a).then(d=>d.text()).then(d=>this.parseJSON(d)).then(d=>{c&&clearTimeout(c),o&&o(d)}).catch(d=>{c&&clearTimeout(
c),d.name==="AbortError"&&r?r():o&&o(null)}),l}static xdomainRequest(e,t,i,n,s,r,o){return e.timeout=s,e.open(t,i),e.onload=()=>{let a=this.parseJSON(e.responseText);o&&o(a)},r&&(e.ontimeout=r),e.onprogress=
()=>{},e.send(n),e}static xhrRequest(e,t,i,n,s,r,o,a){e.open(t,i,!0),e.timeout=r;for(let[l,c]of Object.entries(n))e.setRequestHeader(l,c);return e.onerror=()=>a&&a(null),e.onreadystatechange=()=>{if(e.
readyState===gd.complete&&a){let l=this.parseJSON(e.responseText);a(l)}},o&&(e.ontimeout=o),e.send(s),e}static parseJSON(e){if(!e||e==="")return null;try{return JSON.parse(e)}catch{return console&&console.
log("failed to parse JSON response",e),null}}static serialize(e,t){let i=[];for(var n in e){if(!Object.prototype.hasOwnProperty.call(e,n))continue;let s=t?`${t}[${n}]`:n,r=e[n];typeof r=="object"?i.push(
this.serialize(r,s)):i.push(encodeURIComponent(s)+"="+encodeURIComponent(r))}return i.join("&")}static appendParams(e,t){if(Object.keys(t).length===0)return e;let i=e.match(/\?/)?"&":"?";return`${e}${i}${this.
serialize(t)}`}},bd=e=>{let t="",i=new Uint8Array(e),n=i.byteLength;for(let s=0;s<n;s++)t+=String.fromCharCode(i[s]);return btoa(t)},wd=e=>{let t=atob(e),i=new Uint8Array(t.length);for(let n=0;n<t.length;n++)
i[n]=t.charCodeAt(n);return i.buffer},yd=e=>typeof e=="string"?e:wd(e.binary),Ut=class{constructor(e,t){t&&t.length===2&&t[1].startsWith(Ps)&&(this.authToken=atob(t[1].slice(Ps.length))),this.endPoint=
null,this.token=null,this.skipHeartbeat=!0,this.reqs=new Set,this.messageTimers=new Set,this.awaitingBatchAck=!1,this.currentBatch=null,this.currentBatchTimer=null,this.batchBuffer=[],this.onopen=function(){},
this.onerror=function(){},this.onmessage=function(){},this.onclose=function(){},this.pollEndpoint=this.normalizeEndpoint(e),this.readyState=ce.connecting,setTimeout(()=>this.poll(),0)}normalizeEndpoint(e){
return e.replace("ws://","http://").replace("wss://","https://").replace(new RegExp("(.*)/"+_s.websocket),"$1/"+_s.longpoll)}endpointURL(){return mn.appendParams(this.pollEndpoint,{token:this.token})}closeAndRetry(e,t,i,n){
this.isActive()&&(this.stop(ce.connecting),this.onerror(e),this.isActive()&&this.emitClose(t,i,n))}ontimeout(){this.closeAndRetry("timeout",1005,"timeout",!1)}isActive(){return this.readyState===ce.open||
this.readyState===ce.connecting}poll(){if(!this.isActive())return;let e={Accept:"application/json"};this.authToken&&(e["X-Phoenix-AuthToken"]=this.authToken),this.ajax("GET",e,null,()=>this.ontimeout(),
t=>{if(t){var{status:i,token:n,messages:s}=t;if(i===410&&this.token!==null){this.closeAndRetry(410,3410,"session_gone",!1);return}this.token=n}else i=0;switch(i){case 200:s.forEach(r=>{let o=setTimeout(
()=>{this.messageTimers.delete(o),this.onmessage({data:yd(r)})},0);this.messageTimers.add(o)}),this.poll();break;case 204:this.poll();break;case 410:this.readyState=ce.open,this.onopen({}),this.poll();
break;case 403:this.onerror(403),this.close(1008,"forbidden",!1);break;case 0:case 500:this.closeAndRetry(500,1011,"internal server error",!1);break;default:throw new Error(`unhandled poll status ${i}`)}})}send(e){
typeof e!="string"&&(e=bd(e)),this.currentBatch?this.currentBatch.push(e):this.awaitingBatchAck?this.batchBuffer.push(e):(this.currentBatch=[e],this.currentBatchTimer=setTimeout(()=>{this.batchSend(this.
currentBatch),this.currentBatch=null},0))}batchSend(e,t=0){this.awaitingBatchAck=!0;let i=t+fd,n=e.slice(t,i);this.ajax("POST",{"Content-Type":"application/x-ndjson"},n.join(`
`),()=>this.ontimeout(),s=>{!s||s.status!==200?this.closeAndRetry(s&&s.status,1011,"internal server error",!1):i<e.length?this.batchSend(e,i):this.batchBuffer.length>0?(this.batchSend(this.batchBuffer),
this.batchBuffer=[]):this.awaitingBatchAck=!1})}close(e,t,i){this.stop(ce.closed),this.emitClose(e,t,i)}stop(e){this.readyState=e;let t=this.reqs;this.reqs=new Set;for(let{req:i}of t)i&&i.abort();for(let i of this.
messageTimers)clearTimeout(i);this.messageTimers.clear(),this.batchBuffer=[],this.awaitingBatchAck=!1,clearTimeout(this.currentBatchTimer),this.currentBatchTimer=null,this.currentBatch=null}emitClose(e=1005,t,i=!0){
let n={code:e,reason:t,wasClean:i};typeof CloseEvent<"u"?this.onclose(new CloseEvent("close",n)):this.onclose(n)}ajax(e,t,i,n,s){let r={req:null};this.reqs.add(r);let o=()=>{this.reqs.delete(r)&&n()};
r.req=mn.request(e,this.endpointURL(),t,i,this.timeout,o,a=>{this.reqs.delete(r)&&s(a)})}};var pn={HEADER_LENGTH:1,META_LENGTH:4,KINDS:{push:0,reply:1,broadcast:2},encode(e,t){if(e.payload.constructor===ArrayBuffer)return t(this.binaryEncode(e));{let i=[e.join_ref,e.ref,e.topic,e.event,e.payload];
return t(JSON.stringify(i))}},decode(e,t){if(e.constructor===ArrayBuffer)return t(this.binaryDecode(e));{let[i,n,s,r,o]=JSON.parse(e);return t({join_ref:i,ref:n,topic:s,event:r,payload:o})}},binaryEncode(e){
let{join_ref:t,ref:i,event:n,topic:s,payload:r}=e,o=new TextEncoder,a=o.encode(t),l=o.encode(i),c=o.encode(s),d=o.encode(n);this.assertFieldSize(a.byteLength,"join_ref"),this.assertFieldSize(l.byteLength,
"ref"),this.assertFieldSize(c.byteLength,"topic"),this.assertFieldSize(d.byteLength,"event");let u=this.META_LENGTH+a.byteLength+l.byteLength+c.byteLength+d.byteLength,p=new ArrayBuffer(this.HEADER_LENGTH+
u),m=new Uint8Array(p),f=new DataView(p),b=0;f.setUint8(b++,this.KINDS.push),f.setUint8(b++,a.byteLength),f.setUint8(b++,l.byteLength),f.setUint8(b++,c.byteLength),f.setUint8(b++,d.byteLength),m.set(a,
b),b+=a.byteLength,m.set(l,b),b+=l.byteLength,m.set(c,b),b+=c.byteLength,m.set(d,b),b+=d.byteLength;var v=new Uint8Array(p.byteLength+r.byteLength);return v.set(m,0),v.set(new Uint8Array(r),p.byteLength),
v.buffer},assertFieldSize(e,t){if(e>255)throw new Error(`unable to convert ${t} to binary: must be less than or equal to 255 bytes, but is ${e} bytes`)},binaryDecode(e){let t=new DataView(e),i=t.getUint8(
0),n=new TextDecoder;switch(i){case this.KINDS.push:return this.decodePush(e,t,n);case this.KINDS.reply:return this.decodeReply(e,t,n);case this.KINDS.broadcast:return this.decodeBroadcast(e,t,n)}},decodePush(e,t,i){
let n=t.getUint8(1),s=t.getUint8(2),r=t.getUint8(3),o=this.HEADER_LENGTH+this.META_LENGTH-1,a=i.decode(e.slice(o,o+n));o=o+n;let l=i.decode(e.slice(o,o+s));o=o+s;let c=i.decode(e.slice(o,o+r));o=o+r;let d=e.
slice(o,e.byteLength);return{join_ref:a,ref:null,topic:l,event:c,payload:d}},decodeReply(e,t,i){let n=t.getUint8(1),s=t.getUint8(2),r=t.getUint8(3),o=t.getUint8(4),a=this.HEADER_LENGTH+this.META_LENGTH,
l=i.decode(e.slice(a,a+n));a=a+n;let c=i.decode(e.slice(a,a+s));a=a+s;let d=i.decode(e.slice(a,a+r));a=a+r;let u=i.decode(e.slice(a,a+o));a=a+o;let p=e.slice(a,e.byteLength),m={status:u,response:p};return{
join_ref:l,ref:c,topic:d,event:we.reply,payload:m}},decodeBroadcast(e,t,i){let n=t.getUint8(1),s=t.getUint8(2),r=this.HEADER_LENGTH+2,o=i.decode(e.slice(r,r+n));r=r+n;let a=i.decode(e.slice(r,r+s));r=
r+s;let l=e.slice(r,e.byteLength);return{join_ref:null,ref:null,topic:o,event:a,payload:l}}},Ed=class{constructor(e,t){this.socket=e,this.transport=t,this.joins=new WeakMap,this.pings=new Map,this.closing=
!1,this.ended=!1,this.channelsErrored=!1,this.closeHandled=!1,t.onopen=()=>{this.isCurrent()&&e.onConnOpen()},t.onerror=i=>{this.isCurrent()&&e.onConnError(i)},t.onmessage=i=>{this.isCurrent()&&e.onConnMessage(
i)},t.onclose=i=>{this.isCurrent()&&!this.closeHandled&&(this.closeHandled=!0,e.onConnClose(i))}}isCurrent(){return this.socket.connection===this}isOpen(){return this.transport.readyState===ce.open}isConnecting(){
return this.transport.readyState===ce.connecting}carried(e,t=e.joinRef()){return this.joins.has(e)&&this.joins.get(e)===t}close(e,t){this.closing=!0,this.transport.onerror=function(){},e?this.transport.
close(e,t||""):this.transport.close()}},Zo=class{constructor(e,t={}){this.stateChangeCallbacks={open:[],close:[],error:[],message:[]},this.channels=[],this.sendBuffer=[],this.ref=0,this.fallbackRef=null,
this.fallbackErrorRef=null,this.fallbackHealthCheck=null,this.timeout=t.timeout||pd,this.transport=t.transport||Le.WebSocket||Ut,this.primaryPassedHealthCheck=!1,this.longPollFallbackMs=t.longPollFallbackMs,
this.fallbackTimer=null,this.sessionStore=t.sessionStorage||Le&&Le.sessionStorage,this.establishedConnections=0,this.defaultEncoder=pn.encode.bind(pn),this.defaultDecoder=pn.decode.bind(pn),this.closeWasClean=
!0,this.binaryType=t.binaryType||"arraybuffer",this.connection=null,this.connectClock=1,this.visibilityConnection=null,this.transport!==Ut?(this.encode=t.encode||this.defaultEncoder,this.decode=t.decode||
this.defaultDecoder):(this.encode=this.defaultEncoder,this.decode=this.defaultDecoder);let i=null;be&&be.addEventListener&&(be.addEventListener("pagehide",n=>{this.connection&&!this.connection.ended&&
(this.disconnect(),i=this.connectClock)}),be.addEventListener("pageshow",n=>{i===this.connectClock&&(i=null,this.connect())}),be.addEventListener("visibilitychange",()=>{this.handleVisibilityChange()}),
be.document&&be.document.addEventListener("resume",()=>{this.handleVisibilityChange()})),this.heartbeatIntervalMs=t.heartbeatIntervalMs||3e4,this.rejoinAfterMs=n=>t.rejoinAfterMs?t.rejoinAfterMs(n):[1e3,
2e3,5e3][n-1]||1e4,this.reconnectAfterMs=n=>t.reconnectAfterMs?t.reconnectAfterMs(n):[10,50,100,150,200,250,500,1e3,2e3][n-1]||5e3,this.reconnectWhenHidden=t.reconnectWhenHidden||!1,this.logger=t.logger||
null,!this.logger&&t.debug&&(this.logger=(n,s,r)=>{console.log(`${n}: ${s}`,r)}),this.longpollerTimeout=t.longpollerTimeout||2e4,this.params=jt(t.params||{}),this.endPoint=`${e}/${_s.websocket}`,this.
vsn=t.vsn||ud,this.heartbeatTimeoutTimer=null,this.heartbeatTimer=null,this.pendingHeartbeatRef=null,this.reconnectTimer=new Qo(()=>{if(this.pageHidden&&!this.reconnectWhenHidden){this.log("Not reconn\
ecting as page is hidden!"),this.teardown();return}this.teardownAndReconnect(()=>this.connect())},this.reconnectAfterMs),this.authToken=t.authToken&&jt(t.authToken)}get conn(){return this.connection&&
this.connection.transport}get pageHidden(){return be&&be.document?be.document.visibilityState==="hidden":!1}handleVisibilityChange(){if(this.pageHidden){this.visibilityConnection=null;return}let e=this.
connection;e&&e===this.visibilityConnection&&e.isConnecting()||!this.isConnected()&&!this.closeWasClean&&(this.reconnectTimer.reset(),this.teardownAndReconnect(()=>{this.connect(),this.visibilityConnection=
this.connection}))}getLongPollTransport(){return Ut}replaceTransport(e){let t=++this.connectClock;this.closeWasClean=!0,clearTimeout(this.fallbackTimer),this.reconnectTimer.reset(),this.transport=e;let i=this.
connection;if(i){let n=i.isOpen();this.connection=null,i.ended=!0,i.close(),this.clearHeartbeats(),n&&this.triggerChanError("connection_closed",i)}return t}protocol(){return location.protocol.match(/^https/)?
"wss":"ws"}endPointURL(){let e=mn.appendParams(mn.appendParams(this.endPoint,this.params()),{vsn:this.vsn});return e.charAt(0)!=="/"?e:e.charAt(1)==="/"?`${this.protocol()}:${e}`:`${this.protocol()}:/\
/${location.host}${e}`}disconnect(e,t,i){this.connectClock++,this.closeWasClean=!0,clearTimeout(this.fallbackTimer),this.reconnectTimer.reset(),this.connection&&(this.connection.ended=!0),this.teardown(
e,t,i)}connect(e){e&&(console&&console.log("passing params to connect is deprecated. Instead pass :params to the Socket constructor"),this.params=jt(e)),!(this.connection&&!this.connection.ended)&&(this.
longPollFallbackMs&&this.transport!==Ut?this.connectWithFallback(Ut,this.longPollFallbackMs):this.transportConnect())}log(e,t,i){this.logger&&this.logger(e,t,i)}hasLogger(){return this.logger!==null}onOpen(e){
let t=this.makeRef();return this.stateChangeCallbacks.open.push([t,e]),t}onClose(e){let t=this.makeRef();return this.stateChangeCallbacks.close.push([t,e]),t}onError(e){let t=this.makeRef();return this.
stateChangeCallbacks.error.push([t,e]),t}onMessage(e){let t=this.makeRef();return this.stateChangeCallbacks.message.push([t,e]),t}ping(e){if(!this.isConnected())return!1;let t=this.makeRef(),i=Date.now();
return this.connection.pings.set(t,()=>e(Date.now()-i)),this.push({topic:"phoenix",event:"heartbeat",payload:{},ref:t}),!0}transportName(e){return e===Ut?"LongPoll":e.name}transportConnect(){let e=this.
connection;this.connectClock++,this.closeWasClean=!1,clearTimeout(this.reconnectTimer.timer);let t;this.authToken&&(t=["phoenix",`${Ps}${btoa(this.authToken()).replace(/=/g,"")}`]);let i=new this.transport(
this.endPointURL(),t);i.binaryType=this.binaryType,i.timeout=this.longpollerTimeout,this.connection=new Ed(this,i),e&&e.isOpen()&&this.triggerChanError("connection_closed",e)}getSession(e){return this.
sessionStore&&this.sessionStore.getItem(e)}storeSession(e,t){this.sessionStore&&this.sessionStore.setItem(e,t)}connectWithFallback(e,t=2500){this.cancelFallback();let i=!1,n=!0,s,r,o=()=>r===this.connectClock&&
!this.closeWasClean,a=this.transportName(e),l=c=>{this.log("transport",`falling back to ${a}...`,c),this.off([s]),n=!1,this.replaceTransport(e)===this.connectClock&&this.transportConnect()};if(this.getSession(
`phx:fallback:${a}`))return l("memorized");this.fallbackTimer=setTimeout(l,t),s=this.fallbackErrorRef=this.onError(c=>{o()&&(this.log("transport","error",c),n&&!i&&(clearTimeout(this.fallbackTimer),l(
c)))}),this.fallbackRef=this.onOpen(()=>{if(!n){if(this.transport!==e||this.closeWasClean)return;let c=this.transportName(e);return this.primaryPassedHealthCheck||this.storeSession(`phx:fallback:${c}`,
"true"),this.log("transport",`established ${c} fallback`)}o()&&(i=!0,clearTimeout(this.fallbackTimer),this.fallbackTimer=setTimeout(l,t))}),this.fallbackHealthCheck=()=>{o()&&this.ping(c=>{this.log("t\
ransport","connected to primary after",c),this.primaryPassedHealthCheck=!0,clearTimeout(this.fallbackTimer)})},this.transportConnect(),r=this.connectClock}cancelFallback(){clearTimeout(this.fallbackTimer),
this.off([this.fallbackRef,this.fallbackErrorRef]),this.fallbackHealthCheck=null}clearHeartbeats(){clearTimeout(this.heartbeatTimer),clearTimeout(this.heartbeatTimeoutTimer),this.pendingHeartbeatRef=null}onConnOpen(){
this.hasLogger()&&this.log("transport",`${this.transportName(this.transport)} connected to ${this.endPointURL()}`),this.closeWasClean=!1,this.establishedConnections++,this.fallbackHealthCheck&&this.fallbackHealthCheck(),
this.flushSendBuffer(),this.reconnectTimer.reset(),this.resetHeartbeat(),this.stateChangeCallbacks.open.forEach(([,e])=>e())}heartbeatTimeout(){if(this.pendingHeartbeatRef){let e=this.connection;if(this.
pendingHeartbeatRef=null,this.hasLogger()&&this.log("transport","heartbeat timeout. Attempting to re-establish connection"),this.closeWasClean=!1,e&&e.close(md,"heartbeat timeout"),!this.stillUses(e)||
(this.triggerChanError("heartbeat_timeout"),!this.stillUses(e)))return;this.teardownAndReconnect(()=>this.reconnectTimer.scheduleTimeout())}}resetHeartbeat(){this.conn&&this.conn.skipHeartbeat||(this.
clearHeartbeats(),this.heartbeatTimer=setTimeout(()=>this.sendHeartbeat(),this.heartbeatIntervalMs))}teardownAndReconnect(e){let t=this.connection,i=this.connectClock;this.teardown(()=>{i!==this.connectClock||
t&&t.ended||e()})}stillUses(e){return this.connection===e&&!(e&&e.ended)}teardown(e,t,i){let n=this.connection;if(!n)return e&&e();this.clearHeartbeats(),this.waitForBufferDone(n.transport,()=>{if(!n.
closing){let s=!n.isConnecting();n.close(t,i),s&&this.triggerChanError("connection_closed",n)}this.waitForSocketClosed(n.transport,()=>{this.connection===n&&(this.connection=null),e&&e()})})}waitForBufferDone(e,t,i=1){
if(i===5||!e.bufferedAmount||e.readyState!==ce.open){t();return}setTimeout(()=>{this.waitForBufferDone(e,t,i+1)},150*i)}waitForSocketClosed(e,t,i=1){if(i===5||e.readyState===ce.closed){t();return}setTimeout(
()=>{this.waitForSocketClosed(e,t,i+1)},150*i)}onConnClose(e){let t=this.connection;this.hasLogger()&&this.log("transport","close",e),this.clearHeartbeats();let i=!!(t&&t.closing);this.triggerChanError(
"connection_closed",t),this.stillUses(t)&&!i&&!this.closeWasClean&&this.reconnectTimer.scheduleTimeout(),this.stateChangeCallbacks.close.forEach(([,n])=>n(e))}onConnError(e){let t=this.connection;this.
hasLogger()&&this.log("transport","error",e);let i=this.transport,n=this.establishedConnections;this.stateChangeCallbacks.error.forEach(([,s])=>{s(e,i,n)}),this.triggerChanError("connection_error",t)}triggerChanError(e,t=this.
connection){let i=!1;t&&!t.isOpen()&&(i=t.channelsErrored,t.channelsErrored=!0),this.channels.map(s=>[s,s.joinRef()]).forEach(([s,r])=>{s.joinRef()===r&&(t&&(i||!t.isCurrent())&&!t.carried(s,r)||s.isErrored()||
s.isLeaving()||s.isClosed()||s.trigger(we.error,{source:"transport",reason:e}))})}connectionState(){switch(this.conn&&this.conn.readyState){case ce.connecting:return"connecting";case ce.open:return"op\
en";case ce.closing:return"closing";default:return"closed"}}isConnected(){return this.connectionState()==="open"}remove(e){this.off(e.stateChangeRefs),this.channels=this.channels.filter(t=>t!==e)}off(e){
for(let t in this.stateChangeCallbacks)this.stateChangeCallbacks[t]=this.stateChangeCallbacks[t].filter(([i])=>e.indexOf(i)===-1)}channel(e,t={}){let i=new vd(e,t,this);return this.channels.push(i),i}push(e,t){
if(this.hasLogger()){let{topic:i,event:n,payload:s,ref:r,join_ref:o}=e;this.log("push",`${i} ${n} (${o}, ${r})`,s)}this.isConnected()?this.send(e,t):this.sendBuffer.push(()=>{this.isOutdated(e,t)||this.
send(e,t)})}send(e,t){let i=this.connection;t&&e.event===we.join&&i.joins.set(t,e.join_ref),this.encode(e,n=>{!i.isCurrent()||!i.isOpen()||e.event!==we.leave&&this.isOutdated(e,t)||i.transport.send(n)})}isOutdated(e,t){
return!!t&&(e.join_ref!==t.joinRef()||t.isClosed())}makeRef(){let e=this.ref+1;return e===this.ref?this.ref=0:this.ref=e,this.ref.toString()}sendHeartbeat(){this.pendingHeartbeatRef&&!this.isConnected()||
(this.pendingHeartbeatRef=this.makeRef(),this.push({topic:"phoenix",event:"heartbeat",payload:{},ref:this.pendingHeartbeatRef}),this.heartbeatTimeoutTimer=setTimeout(()=>this.heartbeatTimeout(),this.heartbeatIntervalMs))}flushSendBuffer(){
this.isConnected()&&this.sendBuffer.length>0&&(this.sendBuffer.forEach(e=>e()),this.sendBuffer=[])}onConnMessage(e){let t=this.connection,i=t&&t.isOpen();this.decode(e.data,n=>{if(t!==this.connection||
i&&!t.isOpen())return;let{topic:s,event:r,payload:o,ref:a,join_ref:l}=n;a&&a===this.pendingHeartbeatRef&&(this.clearHeartbeats(),this.heartbeatTimer=setTimeout(()=>this.sendHeartbeat(),this.heartbeatIntervalMs)),
this.hasLogger()&&this.log("receive",`${o.status||""} ${s} ${r} ${a&&"("+a+")"||""}`,o);let c=this.channels;for(let p=0;p<c.length;p++){let m=c[p];m.isMember(s,r,o,l)&&m.trigger(r,o,a,l)}let d=this.stateChangeCallbacks.
message;for(let p=0;p<d.length;p++){let[,m]=d[p];m(n)}let u=a&&t.pings.get(a);u&&(t.pings.delete(a),u())})}leaveOpenTopic(e){let t=this.channels.find(i=>i.topic===e&&(i.isJoined()||i.isJoining()));t&&
(this.hasLogger()&&this.log("transport",`leaving duplicate topic "${e}"`),t.leave())}};var ea=[10,50,100,150,200,250,500,1e3,2e3,5e3];function ta(e,t){return(ea[Math.ceil(e/t)-1]??ea.at(-1))/t}var ra={heartbeatIntervalMs:2**31-1},oa={waxwing_line:1},Ls=1e4,kd=7e3,ia=3e4,na=1e3,Sd=131072,Ad=8,Td=6e4,sa=e=>yt()+Math.min(e/Ad,Td),gn=class{constructor(t){w(this,"socket",t);w(this,"heard",0);w(this,
"lastHeartbeat",0);w(this,"pending");w(this,"download",0);w(this,"upload",0);w(this,"timer");t.onOpen(()=>{this.lastHeartbeat=yt(),this.upload=0,this.hear(0),this.check(!1)}),t.onMessage(({topic:n,event:s,
payload:r})=>{let o=s==="phx_large"&&n==="phoenix";this.hear(o?sa(r.bytes):0)});let i=t.encode.bind(t);t.encode=(n,s)=>i(n,r=>{let o=typeof r=="string"?r.length:r.byteLength;o>=Sd&&(this.upload=Math.max(
this.upload,sa(o))),s(r)})}stop(){te.clearTimeout(this.timer)}hear(t){this.heard=yt(),this.pending=void 0,this.download=t}check(t){let{socket:i,upload:n}=this;if(this.stop(),!i.isConnected())return;let s=yt(),
r=!this.pending&&s-this.heard>=Ls;r&&(this.pending={until:s+kd,wasLate:!1}),(r||s-this.lastHeartbeat>=ia)&&(this.lastHeartbeat=s,i.ping(()=>this.upload===n&&(this.upload=0)));let{pending:o}=this,a=o?Math.
max(o.until,this.download,n):this.heard+Ls;if(o&&s>=a){if(!t||o.wasLate)return this.reconnect();o.wasLate=!0,a=o.until=s+na}a=Math.min(a,s+Ls,this.lastHeartbeat+ia),this.timer=te.setTimeout(()=>this.check(
yt()-a>na),Math.ceil(a-s))}reconnect(){let{socket:t}=this;t.triggerChanError(),t.disconnect(()=>t.connect())}};var xd=new TextEncoder;function aa(e,[t,i,...n]){if(t!==0&&t!==e.length)return;let s=new Uint8Array(t+i);s.set(e.subarray(0,t));let[r,o]=[t,0];for(let a=0;a<n.length;a++){let l=n[a];if(typeof l=="stri\
ng"){let{read:c,written:d}=xd.encodeInto(l,s.subarray(r));if(c<l.length)return;r+=d}else{let c=r+Number(n[++a]);if(o+=l,!(o>=0&&o<r&&c<=s.length))return;for(;r<c;)s[r++]=s[o++]}}return r===s.length?s.
slice(t):void 0}var ca="That did not work. Please try again.",da=8e3,Cd=2e3,Rd=new Set(`bad_argument bad_upload busy channel_lost connection_lost draining error exception forbidden
  handler_down handler_no_answer handler_refused invalid_event invalid_timer no_route no_state
  not_connected not_found payload_too_large rate_limited state_too_large token_expired
  too_many_events unknown_event unknown_part unknown_topic`.split(/\s+/)),_d=`
:where(#waxwing-notices) { position: fixed; inset: auto 0 1rem; margin: 0 auto; padding: 0;
  width: fit-content; max-width: min(40rem, 90vw); border: 0; background: none;
  pointer-events: none }
:where(.waxwing-notice) { margin: .5rem 0 0; padding: .6rem 1rem; border-radius: .4rem;
  font: 1rem/1.4 system-ui, sans-serif; overflow-wrap: anywhere; color: #fff; background: #334155 }
:where(.waxwing-notice[data-kind=error]) { background: #b91c1c }
:where(.waxwing-notice[data-kind=success]) { background: #166534 }`,$t=new Map,Is=new WeakSet,la=[],ye,Os,vn,ha=()=>window.waxwing?.notices!==!1&&!window.liveSocket?.isUnloaded();function ua(){V(Y,({reason:e="\
error",message:t})=>{if(!ha())return;let i=!Rd.has(e)&&typeof t=="string"&&t!==e&&t,n=ze(e,ze("error",i||ca)),s=e==="exception"&&t?` ${t}`:"";bi(Os),Os=Ms({text:n+s,kind:"error"})}),V(Fe,e=>{bi(Os),Ms(
e)}),addEventListener("submit",({target:e})=>{let t=e instanceof Element&&e.hasAttribute("phx-submit")&&P(e);t&&[...$t.keys()].some(({id:i})=>i===t.id)&&ma()}),y("answer",(e,t,{diff:i,redirect:n})=>{if(!i?.
e)return;let s=i.e.filter(([r])=>r===Fe).map(([,r])=>r);if(n)bn(s),i.e=i.e.filter(([r])=>r!==Fe);else if(i.e.some(([r])=>r===Wi)){let r=()=>bn(s);addEventListener("pagehide",r,{signal:AbortSignal.timeout(
da)}),la.push(()=>removeEventListener("pagehide",r))}}),y("arrived",()=>la.splice(0).forEach(e=>e()));for(let e of["entered","arrived"])y(e,Pd);bn([]).forEach(Ms)}function Pd(){for(let e of document.querySelectorAll(
"#waxwing-notices"))e!==ye&&e.remove();!ye?.firstChild||ye.isConnected||(document.body.append(ye),ye.showPopover?.())}function fa(e){window.waxwing?.notices!==!1&&bn([{text:ze(e,ze("error",ca)),kind:"\
error"}])}function pa(e,t){if(!t)return void Is.delete(e);Bt(e,!1),Is.add(e)}function Bt(e,t){if(!(t===$t.has(e)||Is.has(e))){if(t)return void $t.set(e,setTimeout(ma,Cd));clearTimeout($t.get(e)),$t.delete(
e),$t.size===0&&bi(vn)}}function bn(e){let t=Me();try{let i=t?.getItem(Fe);return e.length>0?t?.setItem(Fe,JSON.stringify(e)):t?.removeItem(Fe),[...JSON.parse(i??"[]")]}catch(i){return O(`a flash is l\
ost, because sessionStorage has failed: ${String(i)}`),[]}}function ma(){vn?.isConnected||!ha()||(bi(vn),vn=ga(ze("offline","Connection lost. Reconnecting\u2026"),"offline"))}function Ms({text:e="",kind:t="\
info"}){let i=ga(e,t);return setTimeout(()=>bi(i),da),i}function ga(e,t){let i=document.createElement("p");return i.className="waxwing-notice",i.dataset.kind=t,i.setAttribute("role",["error","offline"].
includes(t)?"alert":"status"),i.textContent=e,document.body.append(ye??(ye=Ld())),ye.showPopover?.(),ye.appendChild(i)}function bi(e){e?.remove(),ye?.firstChild||ye?.remove()}function Ld(){if(document.
adoptedStyleSheets){let e=new CSSStyleSheet;e.replaceSync(_d),document.adoptedStyleSheets=[e,...document.adoptedStyleSheets]}return Object.assign(document.createElement("div"),{id:"waxwing-notices",popover:"\
manual"})}var Ns=14700,Od=8e3,Md=1e3,Id=200,Hs={reason:"not_connected"},Hd={reason:"page_changed",message:"The page has changed. Check it, and try again."},Ds=new WeakMap,Fs=new Set;function va(){addEventListener(
"pagehide",()=>[...Fs].some(e=>e.isAwaited)&&fa(Hs.reason)),V("push",({payload:e},{target:t})=>{e&&(!Ds.has(e)||t instanceof HTMLFormElement)&&Ds.set(e,t)})}var wn=class{constructor(t,i,n){w(this,"eve\
nt",t);w(this,"payload",i);w(this,"root",n);w(this,"since",performance.now());w(this,"source");w(this,"query");w(this,"ids",[]);w(this,"namesRecord");w(this,"hasMissedJoin",!1);w(this,"timer");w(this,
"callbacks",[]);this.source=Ds.get(i);let s=this.source instanceof HTMLFormElement&&this.source;this.namesRecord=s&&ht(s).some(r=>ut(r)&&r.value!==""),this.query=n.getAttribute(Ke);for(let r=this.source??
null;r&&P(r);r=r.parentElement){let o=r.getAttribute("id");o&&this.ids.push(o)}}get isAddress(){return this.event==="live_patch"}get isChange(){return this.payload.meta?._target!==void 0}get isAwaited(){
return!this.isAddress&&!this.isChange&&!ne.has(this.payload)}get isPatient(){return this.isChange&&this.source?.getAttribute("phx-auto-recover")!=="ignore"}left(t){return this.isPatient?t:t-(performance.
now()-this.since)}get isOutdated(){return this.isAddress?!1:this.ids.some(t=>!document.getElementById(t))?!0:!this.namesRecord&&this.query!==this.root.getAttribute(Ke)}replaces({payload:t,source:i}){let{
event:n,meta:s}=this.payload,r=n===t.event&&JSON.stringify(s)===JSON.stringify(t.meta);return this.isChange&&r&&this.source===i}receive(t,i){return this.callbacks.push([t,i]),this}trigger(t,i){for(let[
n,s]of this.callbacks)n===t&&s(i)}},yn=class{constructor(t){w(this,"outlet",t);w(this,"actions",[]);w(this,"ahead")}add(t){let i=this.actions.at(-1);if(!i&&!this.ahead&&se(t.root))return t.isAddress&&
(this.ahead=t),this.outlet.send(t);i&&t.replaces(i)&&this.remove(i),this.actions.push(t),this.wait(t,this.actions.length>Id)}putBack(t){this.ahead=void 0,this.actions.unshift(t),this.wait(t),t.hasMissedJoin=
!0}onEnded(t,i){if(this.ahead!==t)return;let n=!t.hasMissedJoin&&performance.now()<t.since+Md;for(let s of i==="failed"?[]:this.actions){let r=s.source!==void 0&&s.source===t.source;(n||r||i==="same s\
tate")&&s.query===t.query&&(s.query=t.root.getAttribute(Ke))}this.resume(t)}resume(t){queueMicrotask(()=>window.liveSocket?.requestDOMUpdate(()=>{this.ahead===t&&(this.ahead=void 0);for(let i;!this.ahead&&
(i=this.actions[0])&&se(i.root);)i.isOutdated?this.remove(i,Hd):(this.take(i),this.outlet.send(this.ahead=i))}))}clear(){for(let t of[...this.actions])this.remove(t,Hs)}wait(t,i=!1){Fs.add(t),t.hasMissedJoin=
!se(t.root),!(t.isPatient&&!i)&&(t.timer=setTimeout(()=>this.remove(t,Hs),i?0:t.left(Od)))}take(t){clearTimeout(t.timer),Fs.delete(t),this.actions.splice(this.actions.indexOf(t),1)}remove(t,i){this.take(
t),this.outlet.drop(t,i)}};var Us={status:"ignored"},Dd={reason:"connection_lost"},Fd=["token_expired","removed","revoked"],Nd=["unauthenticated","live_off"],Ud=["handler_down","handler_no_answer","busy"],jd=/^(?:\s|<!--(?:(?!-->)[^])*-->)*<(tr|td|th|tbody|thead|tfoot)[\s>]/i,
$d=new TextDecoder("utf-8",{ignoreBOM:!0}),En=class{constructor(t,i,n,s,r){w(this,"element",t);w(this,"token",i);w(this,"renewal",r);w(this,"id");w(this,"channel");w(this,"isStateRefused",!1);w(this,"\
html",new Uint8Array);w(this,"seal");w(this,"hasFormFailed",!1);w(this,"sentToken","");w(this,"untriedToken");w(this,"path","");w(this,"hasLeft",!1);w(this,"push");w(this,"sent",new Map);w(this,"queue",
new yn({send:t=>this.send(t),drop:(t,i)=>this.drop(t,i)}));w(this,"reported",new Set);this.id=t.id;let o=this.channel=s(()=>this.joinPayload(n())),a=o.leave.bind(o);this.push=o.push.bind(o),o.part=this,
o.push=(l,c)=>this.begin(l,c),o.leave=()=>this.leave(a),o.onMessage=(l,c,d)=>o.state==="leaving"||o.state==="closed"?c:l==="diff"?o.state==="joined"&&!this.hasLeft?this.complete(c):{}:l==="phx_reply"?
this.onReply(c,d):(l==="phx_error"&&this.onError(c??{}),l?.startsWith("chan_reply_")&&c.status==="timeout"?this.onTimeout(l):c),o.onClose(()=>{r.remove(this),Bt(this,!1)}),r.add(this),Bt(this,!0)}get root(){
return this.hasLeft?null:this.element}get isLive(){return this.channel.state==="joined"&&this.sentToken===this.token}setToken(t){this.token=this.untriedToken=t,this.root?.setAttribute("data-phx-sessio\
n",t);let{channel:i}=this;i.state==="joined"&&this.sendToken(),i.state==="errored"&&i.socket.isConnected()&&(i.rejoinTimer.reset(),i.rejoin())}sendToken(){this.sentToken=this.token,this.push("access_t\
oken",{access_token:this.token},Ns).receive("ok",()=>this.onAccepted()).receive("error",()=>this.joinAgain())}onAccepted(){this.untriedToken=void 0,this.renewal.onAccepted()}joinPayload(t){this.sentToken=
this.token,this.path=location.pathname;let{token:i,seal:n}=this,s=window.liveSocket?.version();return{...t,url:location.href,session:i,seal:n,delta:1,pieces:1,version:s}}begin(t,i){let n=new wn(t,i,this.
element);return N("push",this.element,i),(Ji.has(i)||ne.has(i)&&!n.isAddress)&&this.channel.canPush()?this.send(n):this.queue.add(n),n}send(t){let{event:i,payload:n}=t,s=n.url&&location.origin+this.path+
new URL(n.url).search,r=i==="event"?{query:location.search.slice(1)}:{url:s},o=this.push(i,{...n,...r},t.left(Ns)),{seal:a}=this;this.sent.set(o,t),o.receive("ok",l=>{this.sent.delete(o),this.end(t,l,
a!==this.seal)})}drop(t,i){i&&t.payload.type==="hook"&&t.trigger("error",i),this.end(t,i?this.failure(t,i):{})}end(t,i,n=!1){let s=i.diff?.e??[],r=i.reason?i:s.find(([o])=>o===Y)?.[1];if(N("ended",this.
element,t.payload,r),this.queue.onEnded(t,r?"failed":n?"new state":"same state"),t.trigger("ok",i),!(!this.hasLeft||!t.isAwaited)){for(let[o,a]of s)[Y,Fe].includes(o)&&dispatchEvent(new CustomEvent(`p\
hx:${o}`,{detail:a}));queueMicrotask(()=>this.channel.state==="closed"||this.isAwaited||this.channel.leave())}}get isAwaited(){return[...this.sent.values()].some(t=>t.isAwaited)}leave(t){let i=!this.hasLeft&&
this.isAwaited;if(this.hasLeft=!0,this.queue.clear(),i){let n={receive:(s,r)=>(s==="ok"&&r(),n)};return n}return this.loseSent(),t()}loseSent(){for(let[t,i]of[...this.sent])this.sent.delete(t),t.cancelTimeout(),
t.reset(),i.isAddress&&!this.hasLeft?this.queue.putBack(i):this.end(i,this.failure(i,Dd))}onReply(t,i){let{status:n,response:s={}}=t;if(this.channel.state==="joining"&&i===this.channel.joinRef())return!this.
root||!document.getElementById(this.id)?Us:n==="ok"?this.onJoined(t):s.redirect?t:this.onRefused(s);let r=[...this.sent].find(([a])=>a.ref===i)?.[1];if(r&&n!=="ok")return{status:"ok",response:this.failure(
r,s)};if(r&&at.has(r.payload)){let a=s.diff?.e?.find(([l])=>l===Y);if(a)return{status:n,response:a[1]}}r?.isChange&&s.diff&&!this.hasLeft&&this.onFormChanged(s.diff);let{seal:o}=this;return s.diff&&this.
complete(s.diff),r&&this.root&&N("answer",this.root,r.payload,s,o!==this.seal),t}onFormChanged({e:t=[]}){let i=t.some(([s,r])=>s===Y&&Ud.includes(r.reason??"")),n=[...this.sent.values()].filter(({payload:s})=>!ne.
has(s));i&&n.length>1||(i&&!this.hasFormFailed&&queueMicrotask(()=>this.joinAgain()),this.hasFormFailed=i)}onJoined(t){let i=this.html.length===0;this.html=new Uint8Array;let n=this.complete(t.response?.
rendered??{});return document.querySelector("title")||(n.t??(n.t="")),i&&this.checkElement(n[0]??""),Ct(n,()=>{this.root&&N("joined",this.root),this.queue.resume()}),Bt(this,!1),this.reported.clear(),
this.isStateRefused=!1,queueMicrotask(()=>{this.sentToken===this.token?this.onAccepted():this.sendToken()}),t}checkElement(t){let i=jd.exec(t)?.[1];if(!i||this.root?.localName!=="div")return;O(`${this.
id} is a <div>, which can't contain <${i}>; set the part's \`element\`, such as "tr", and render only that element's content`)}onRefused(t){return this.reportJoin(t),this.isStateRefused=this.seal!==void 0&&
!Nd.includes(t.reason??""),this.renewal.soon(),this.joinAgain(),Us}onTimeout(t){return[this.channel.joinRef(),...[...this.sent.keys()].map(({ref:n})=>n)].some(n=>t===`chan_reply_${n}`)&&this.joinAgain(),
Us}onError(t){Bt(this,!0);let i=Fd.includes(t.reason??"");i&&this.sentToken===this.token&&this.renewal.soon();let n=i&&this.sentToken!==this.untriedToken;this.channel.state==="joining"&&!t.source&&!n&&
this.reportJoin(t),this.loseSent()}joinAgain(){let{channel:t}=this;t.state!=="joined"&&t.state!=="joining"||t.trigger("phx_error",{source:"script"})}reportJoin(t){let i=t.reason??"";this.reported.has(
i)||ct(`${this.id} can't join yet`,t),this.reported.add(i)}failure(t,{reason:i,message:n}){let{payload:s}=t;return at.has(s)||this.hasLeft&&!t.isAwaited?{reason:i,message:n}:{diff:this.complete({e:[[Y,
{reason:i,message:n,event:s.event},!0]]})}}complete(t){let{delta:i,seal:n}=t;delete t.delta,delete t.seal,this.seal=n??this.seal;for(let[r,o]of t.e??[]){if(r!==Y)continue;let a=o.event?`the event "${o.
event}"`:"the new address";ct(`${a} of ${this.id} has failed`,o),o.reason==="token_expired"&&this.renewal.soon()}if(t[0]!==void 0&&(this.html=new TextEncoder().encode(t[0])),(i||0 in t)&&this.root&&N(
"html",this.root,t.e??[]),!i)return t;let s=aa(this.html,i);return s?t[0]=$d.decode(this.html=s):(O(`a change of ${this.id} does not fit its HTML, so the part joins again`),queueMicrotask(()=>this.joinAgain())),
t}};var kn="data-waxwing-source",js="data-waxwing-from";var $s=[];function ba(){for(let e of["htmx:beforeSwap","htmx:before:swap"])addEventListener(e,t=>Bd(t.detail??{}),!0)}function Bd({xhr:e,serverResponse:t,requestConfig:i,ctx:n}){let s=t??n?.text,r=e?.
responseURL??n?.response?.raw?.url;!r||!s?.includes("data-phx-session")||!(i?new URL(i.path,document.baseURI).pathname!==new URL(r).pathname:n?.response?.raw?.redirected)&&(i?.verb??n?.request?.method)?.
toLowerCase()!=="get"||($s.unshift({html:s,address:r}),$s.splice(8))}function wa(e,t){let i=e.closest(`[${kn}]`)?.getAttribute(kn);if(!i&&e.hasAttribute(js))return;let n=i?{address:i}:Vd(e,t);e.setAttribute(
js,JSON.stringify({...n,address:new URL(n.address,document.baseURI).href}))}function Vd(e,t){let i=$s.find(({html:s})=>s.includes(e.dataset.phxSession));if(i)return{address:i.address,headers:{"hx-requ\
est":"true"}};let n=!t&&e.closest("turbo-frame[src]");return n?{address:n.getAttribute("src"),headers:{"turbo-frame":n.id}}:{address:location.href,isGuess:!t}}var ya=e=>JSON.parse(e.getAttribute(js)??
"null");var Ea=1e3,qd=3e4,ka=2e4,Sa=3600,Wd=1e4,Bs="waxwing:reloaded",Jd=[408,425,429],Xd=["data-waxwing-uploads","data-waxwing-csrf"],Vt=new Map,wi;function Aa(e){wi===void 0&&(wi=Me()?.getItem(Bs)?performance.
now()+Wd:0,Me()?.setItem(Bs,""),document.addEventListener("visibilitychange",()=>{document.visibilityState==="visible"&&Vt.forEach(n=>n.wake())}));let t=ya(e)??{address:location.href,isGuess:!0},i=JSON.
stringify(t);return Vt.has(i)||Vt.set(i,new Vs(t)),Vt.get(i)}var Vs=class{constructor(t){w(this,"source",t);w(this,"parts",new Set);w(this,"timer");w(this,"dueAt",1/0);w(this,"dueDate",1/0);w(this,"la\
stAt",-1/0);w(this,"requests",0);w(this,"isBusy",!1);w(this,"isFailing",!1)}wake(){let t=this.dueDate-Date.now();t<=0||[...this.parts].some(i=>!i.isLive)?this.soon():this.renewAt(performance.now()+t)}add(t){
this.parts.add(t),this.plan(t.token)}remove(t){!this.parts.delete(t)||this.parts.size>0||(clearTimeout(this.timer),Vt.delete(JSON.stringify(this.source)))}soon(){if(this.isBusy)return;let t=Math.min(Ea*
2**Math.max(this.requests-1,0),qd);this.renewAt(this.lastAt+t*(1+Math.random()/4))}onAccepted(){!this.isFailing&&[...this.parts].every(t=>t.isLive)&&(this.requests=0)}plan(t){let{iat:i=NaN,exp:n=NaN}=Nt(
t),s=n>i?Math.min(n-i,24*Sa):Sa;this.renewAt(performance.now()+Math.max(s*(600+200*Math.random()),Ea))}renewAt(t){t>=this.dueAt||(this.dueAt=t,this.dueDate=Date.now()+t-performance.now(),clearTimeout(
this.timer),this.timer=setTimeout(()=>{this.renew()},Math.max(t-performance.now(),0)))}async renew(){if(this.dueAt=this.dueDate=1/0,this.parts.size===0||this.isBusy)return;this.isBusy=!0;let t=await this.
load().catch(r=>{this.isFailing||O(`no new tokens from ${this.source.address}, still trying: ${r.message}`)});if(this.isBusy=!1,this.isFailing=!t,this.lastAt=performance.now(),this.requests+=1,!t)return this.
soon();let i=[];for(let r of this.parts){let o=t.getElementById(r.id),a=o?.dataset.phxSession;if(a&&Nt(a).sub!==Nt(r.token).sub)return this.reload(r);if(!a&&this.source.isGuess&&r.isLive){let l=`set ${kn}\
 on an element around it to the address that renders it`;O(`${this.source.address} lacks ${r.id}, so the page reloads when its token expires; ${l}`);continue}if(pa(r,!a),!a||r.isStateRefused){i.push(r);
continue}for(let l of Xd){let c=o.getAttribute(l);c===null?r.root?.removeAttribute(l):r.root?.setAttribute(l,c)}r.setToken(a),this.plan(a)}let n=r=>!i.includes(r)&&r.root&&$o(r.root),s=[...Vt.values()].
flatMap(({parts:r})=>[...r]);i[0]&&!s.some(n)&&this.reload(i[0])}async load(){let t=await fetch(this.source.address,{headers:{accept:"text/html",...this.source.headers},redirect:"manual",cache:"no-sto\
re",signal:AbortSignal.timeout(ka)}),{status:i}=t;if(i>=500||Jd.includes(i))throw new Error(`the status is ${i}`);return new DOMParser().parseFromString(await t.text(),"text/html")}reload(t){if(wi&&performance.
now()<wi)return this.renewAt(wi);Me()?.setItem(Bs,"true"),console.info(`waxwing: the page reloads, because its user no longer gets ${t.id}`),history.replaceState(history.state,"",location.href),location.
reload(),this.isBusy=!0,setTimeout(()=>{this.isBusy=!1,this.soon()},ka)}};var Kd=2500,Ta=[500,1e3,2e3,5e3],zd=3e4,Gd=5e3,Yd=5e3,xa=e=>e*(.5+Math.random()/2),yi=class extends Zo{constructor(i,n){super(i,{...ra,timeout:zd,longPollFallbackMs:Kd,reconnectWhenHidden:!0,reconnectAfterMs:()=>xa(
ta(this.attempts+1,1)),rejoinAfterMs:s=>xa(Ta[s-1]??Ta.at(-1)),...n,params:()=>({tab:this.tab,...oa}),sessionStorage:{getItem:()=>null,setItem(){}}});w(this,"address",i);w(this,"tab","");w(this,"first\
Transport");w(this,"parts",new Set);w(this,"isWanted",!1);w(this,"idleTimer");w(this,"attempts",0);w(this,"outageTimer");this.firstTransport=this.transport,new gn(this),this.onMessage(()=>{this.attempts=
0}),this.onOpen(()=>{clearTimeout(this.outageTimer),this.outageTimer=void 0})}connect(){this.isWanted=!0,!this.isConnected()&&(this.attempts+=1,this.transport=this.firstTransport,this.outageTimer??(this.
outageTimer=setTimeout(()=>this.reportOutage(),Yd)),super.connect())}disconnect(i,n,s){this.isWanted=!1,super.disconnect(i,n,s)}connectParts(){this.parts.size>0&&!this.isWanted&&this.connect()}part(i,n,s){
let r=a=>this.channel(`lv:${i.id}`,a),o=new En(i,n,s,r,Aa(i));return this.parts.add(o),clearTimeout(this.idleTimer),o.channel.onClose(()=>{this.parts.delete(o),this.parts.size===0&&(this.idleTimer=setTimeout(
()=>this.rest(),Gd))}),o.channel}rest(){clearTimeout(this.outageTimer),this.outageTimer=void 0,this.disconnect()}reportOutage(){let i=`that \`origins\` in waxwing.app.toml allows ${location.origin}`;O(
`no connection to ${this.address}, still trying; check that nodes run, and ${i}`)}};var Qd=["text","textarea","search","email","url","tel","password","number"],mt=new Map,Sn=e=>je(e)&&Qd.includes(e.type),Ei=e=>[...mt.values()].flatMap(t=>t.typings).find(t=>qs(t)===e),Zd=e=>e.dispatchEvent(
new Event("input",{bubbles:!0}));function Ca(e){let t=Ei(e);return t!==void 0&&(t.hasChanged=!0)}function Ra(){y("submit",(e,t,i)=>{let n=Ue(e).filter(Sn).map(s=>({field:s,sent:s.value,entered:[]}));mt.
set(i,{form:e,typings:n})}),addEventListener("beforeinput",({target:e})=>{let t=Ei(e),{selectionStart:i,selectionEnd:n,value:s}=t?.field??{};t&&s&&i===0&&n===s.length&&(t.sent=void 0)},!0),addEventListener(
"input",({target:e,inputType:t=""})=>{let i=Ei(e);if(!i?.sent||!t)return;let n=i.sent.length+(t.startsWith("insert")?1:0);i.field.value.length<n&&(i.sent=void 0)},!0),addEventListener("keydown",({target:e,
key:t,isComposing:i,defaultPrevented:n})=>{let s=t==="Enter"&&!i&&!n&&Ei(e);!s||!(e instanceof HTMLInputElement)||e.value!==(s.entered.at(-1)??s.sent)&&s.entered.push(e.value)}),y("reset",e=>{for(let t of mt.
values()){let i=t.typings.filter(n=>qs(n).form===e);i.length>0&&(t.isAccepted=!0),i.forEach(eh)}}),y("ended",(e,t)=>{mt.has(t)&&queueMicrotask(()=>window.liveSocket?.requestDOMUpdate(()=>th(t)))})}function qs(e){
let{field:t}=e;if(t.isConnected)return t;let i=[...mt.values()].find(s=>s.typings.includes(e))?.form.getAttribute("id"),n=s=>s.name===t.name&&s.form?.getAttribute("id")===i;return e.field=[...R.keys()].
filter(Sn).find(n)??t}function eh(e){let{field:t,sent:i}=e,n=D(t)[0];if(i===void 0||[i,i.trim()].includes(n)||!R.has(t))return;let s=r=>{let o=0;for(;o<i.length&&r[o]===i[o];)o+=1;let a=i.slice(o);return r.
length>=i.length&&r.endsWith(a)&&(a===""||n==="")?n+r.slice(o,r.length-a.length):r};re(t,[s(t.value)]),Object.assign(e,{sent:n,entered:e.entered.map(s),hasChanged:!0})}function th(e){let{typings:t,isAccepted:i}=mt.
get(e);t.forEach(qs),mt.delete(e);for(let{field:n,entered:s,hasChanged:r}of t.filter(o=>o.field.isConnected)){let[o,...a]=i?s:[],{value:l,form:c}=n;if(o!==void 0&&c){re(n,[o]);let d=Ue(c).find(u=>u.type===
"submit");if(d?d.click():c.requestSubmit(),re(n,[l]),Ei(n)?.entered.push(...a),l===o)continue}(r||o!==void 0)&&Zd(n)}}var ki=new Map,Ws=new WeakMap;function _a(){let e=(i,n)=>{let s=i.getAttribute("id");if(!s)return;let r=ki.get(s)??{open:new Set};ki.set(s,{...r,last:n,open:r.open.add(n)})};V("push",({payload:i},{target:n})=>{
i?.type==="form"&&n instanceof HTMLFormElement&&e(n,i)}),y("recovery",e),y("answer",(i,n,{diff:s})=>{n.meta?._target&&s?.e?.some(([r])=>r===Ye)?Ws.set(i,n):(!ne.has(n)||n.url)&&Ws.delete(i)}),y("ended",
(i,n,s)=>{let r=s!==void 0&&Gi(s);for(let[o,a]of ki)a.open.delete(n)&&(n.meta?._target||!r)&&(a.isLost=r),a.open.size===0&&!document.getElementById(o)&&ki.delete(o)});let t=new WeakSet;y("entered",(i,{
isRestored:n})=>{(n||[...R.keys()].some(s=>i.contains(s)))&&t.add(i)}),y("joined",i=>t.delete(i)&&queueMicrotask(()=>ih(i)))}function Pa(e,t){let[i,n]=[document.getElementById(t),ki.get(t)];if(!i||n?.
open.size)return!1;if(n?.isLost)return!0;let s=n!==void 0&&n.last===Ws.get(e);return pt(i)&&(s||i.hasAttribute("phx-auto-recover"))}function ih(e){let t=new Set;for(let{field:i,isSent:n}of[...R.values()].
filter(s=>e.contains(s.field))){let{form:s,type:r}=i;!s||["hidden","file"].includes(r)||z(q(i),D(i))||n||s.getAttribute("phx-auto-recover")==="ignore"||(i.hasAttribute("phx-change")?i.dispatchEvent(new Event(
"input",{bubbles:!0})):s.hasAttribute("phx-change")&&t.add(s))}t.forEach(io)}var nh=3e3,sh=["data-phx-ref-loading",Ft],Js=new WeakSet;function La(){y("answer",(e,t,{redirect:i})=>{i&&(Js.add(e),queueMicrotask(()=>Js.delete(e)))})}function Oa(e){let t=Object.getPrototypeOf(e);e.
isConnected=()=>!0,e.dropPendingRefs(),e.dropPendingRefs=()=>{};let i=new Set;e.putRef=(...n)=>{let s=t.putRef.apply(e,n);return i.add(`${s[0]}`),s},e.undoElRef=(n,s,r)=>{let o=a=>i.has(a)&&Number(a)<
s;sh.some(a=>o(n.getAttribute(a)))||t.undoElRef.call(e,n,s,r)},e.undoRefs=(n,...s)=>{let r=()=>{i.delete(`${n}`),t.undoRefs.call(e,n,...s)};Js.delete(e.el)?setTimeout(r,nh):r()},e.pushFormRecovery=(n,s,r,o)=>{
let a=e.isJoinPending();if(a&&!Pa(e.el,n.getAttribute("id")))return o();let l=c=>{let{payload:d}=c.detail;a&&Ji.add(d),N("recovery",n,d)};n.addEventListener("phx:push",l),t.pushFormRecovery.call(e,n,s,
r,o),n.removeEventListener("phx:push",l)}}var An=class extends Qr{constructor(i,n){super(i,yi,n);w(this,"address",i);w(this,"options",n);w(this,"holds",Wo);w(this,"isSameSelect",Oo);w(this,"tab","");w(this,"sockets",new Map)}reloadWithJitter(){}unload(){}newRootView(i){
let n=super.newRootView(i);return i.matches(fe)&&Oa(n),n}isNewLocation(){return!1}pushHistoryPatch(i,n,s,r){vo(n,s,r)}historyRedirect(i,n,s,r,o){ci(n,s==="replace",o??null)}debounce(i,n,s,r){["input",
"change"].includes(s)&&Ca(i)||super.debounce(i,n,s,r)}blurActiveElement(){let i=document.activeElement;super.blurActiveElement(),Sn(i)&&i.focus({preventScroll:!0})}restorePreviouslyActiveFocus(){document.
activeElement===document.body&&super.restorePreviouslyActiveFocus()}channel(i,n){let s=document.getElementById(i.slice(3)),r=s?.dataset.phxSession;return r?this.socketOf(r).part(s,r,n):this.socket.channel(
i,n)}connect(){super.connect(),this.connectParts()}connectParts(){for(let i of this.sockets.values())i.connectParts()}disconnect(i){for(let n of this.sockets.values())n!==this.socket&&n.disconnect();super.
disconnect(i)}isConnected(){return(this.main?.channel.socket??this.socket).isConnected()}socketOf(i){let{iss:n,namespace:s}=Nt(i),{sockets:r}=this,o=JSON.stringify([n,s]),a=r.get(o);return a||(a=r.size===
0?this.socket:new yi(this.address,this.options),a.tab=`${this.tab}${r.size||""}`,r.set(o,a)),a}};var xn="data-waxwing-output",Ma="data-waxwing-progress",rh=1<<20,oh=5e4,ah=3,Cn=1e3,lh=new Map([["no_history",'add `history` and `history_events` to the rule "lv:*" in waxwing.app.toml'],["unknown_top\
ic","add the topic to the `topics` of the part"],["invalid_event","upgrade the nodes"]]),Xs=new WeakMap,Ia=new WeakMap,qt=new WeakMap,Si=new WeakMap,Rn=class{constructor(t){w(this,"id",t);w(this,"piec\
es",[]);w(this,"held",new Map);w(this,"newest");w(this,"length",0);w(this,"isLost",!1)}add(t){let{pieces:i,held:n}=this;if(Number.isFinite(t.progress)&&t.n>(this.newest?.n??-1)&&(this.newest=t),!(this.
isLost||t.n<i.length||n.has(t.n))){for(let{text:s,html:r}of t.add??[])this.length+=(r??s??"").length;if(this.length>rh||t.n>=oh)return O("an output has more than 1 MiB or 50,000 pieces, so only render\
s show it; send less"),this.giveUp();n.set(t.n,t);for(let s;s=n.get(i.length);n.delete(s.n))i.push(s)}}giveUp(){this.isLost=!0,this.pieces.length=0,this.held.clear()}},Ks=class{constructor(t,i){w(this,
"root",t);w(this,"topic",i);w(this,"outputs",[]);w(this,"bars",[]);w(this,"run",new Rn(-1));w(this,"isReplaying",!1);w(this,"isDue",!1);w(this,"hasReported",!1);w(this,"position","")}add(t){t.run>this.
run.id&&(this.run=new Rn(t.run)),t.run===this.run.id&&Number.isInteger(t.n)&&this.run.add(t)}show(){let{run:t,topic:i}=this,n=t.newest?.progress;for(let s of n===void 0?[]:this.bars)s.setAttribute("va\
lue",String(n*Number(s.getAttribute("max")??1)));for(let s of this.outputs){let r=Si.get(s);if(t.pieces.length===0){r&&(s.innerHTML=r.rendered),Si.delete(s);continue}let o=r?.rendered??s.innerHTML,a=r?.
run===t?r.count:0;a===0&&s.replaceChildren();for(let{text:l="",html:c}of t.pieces.slice(a).flatMap(({add:d})=>d??[]))c!==void 0?s.append(Fa(c)):s.lastChild instanceof Text?s.lastChild.appendData(l):s.
append(l);Si.set(s,{run:t,topic:i,count:t.pieces.length,rendered:o})}}async replay(){if(this.isDue=!0,!this.isReplaying){this.isReplaying=!0;for(let t=0;this.isUsed&&(this.isDue||this.run.held.size>0);){
this.isDue=!1;let i=await this.read(),n=lh.get(i??"");i&&!n?this.isDue=!0:this.run.held.size>0&&(this.position="",++t%ah===0&&this.run.giveUp()),this.show(),(i||this.run.held.size>0)&&await new Promise(
s=>setTimeout(s,Cn)),n&&this.isUsed&&!this.hasReported&&(this.hasReported=!0,O(`${this.root.id} can't read the output of ${this.topic} (${i}); ${n}`))}this.isReplaying=!1}}get isUsed(){return this.root.
isConnected&&this.outputs.length+this.bars.length>0}async read(){let{root:t,topic:i}=this;for(let n=!0;n&&this.isUsed;){let s=()=>se(t)?ns(t,"replay",{topic:i,since:this.position}):void 0,r=Promise.resolve(
Ia.get(t)).then(s);Ia.set(t,r);let o=await r;if(!o?.pieces)return o?.reason??"busy";for(let a of o.pieces)this.add(a);this.position=o.position??"",n=o.more??!1}}};function Da(){y("joined",e=>Ha(e,!0)),
y("patched",e=>Ha(e,!1)),y("element",ch),V("waxwing:pieces",({part:e,topic:t,pieces:i})=>{let n=document.getElementById(e);if(!n)return;let s=Xs.get(n)?.get(t);for(let r of i)"list"in r?hh(n,r):s?.add(
r),"failed"in r&&r.failed&&r.run>=(s?.run.id??0)&&xe({reason:"work_failed"});s?.show(),s?.run.held.size&&!s.isReplaying&&s.replay()})}function Ha(e,t){let i=Xs.get(e),n=new Map;for(let s of i?.values()??
[])Object.assign(s,{outputs:[],bars:[]});for(let s of e.querySelectorAll(`[${xn}], [${Ma}]`)){let r=s.getAttribute(xn)||s.getAttribute(Ma);if(!r)continue;let o=n.get(r)??i?.get(r)??new Ks(e,r);n.set(r,
o),(s.getAttribute(xn)?o.outputs:o.bars).push(s)}Xs.set(e,n);for(let[s,r]of n)r.show(),(t||!i?.has(s)&&se(e))&&r.replay()}function ch(e,t){let i=Si.get(e);if(i){if(t.getAttribute(xn)!==i.topic)return void Si.
delete(e);i.rendered=t.innerHTML,t.replaceChildren();for(let n of e.childNodes)t.append(n.cloneNode(!0))}}async function dh(e){let t=qt.has(e);if(qt.set(e,!0),!t){for(let i=Cn;qt.get(e)&&e.isConnected;){
if(se(e)){qt.set(e,!1);let s=await ns(e,"event",{type:"timer",event:"waxwing:render",value:{}});s?.reason&&(O(`${e.id} can't render a row in its locale (${s.reason}), and tries again`),qt.set(e,!0)),i=
s?.reason?Math.min(2*i,30*Cn):Cn}await new Promise(n=>setTimeout(n,i))}qt.delete(e)}}function hh(e,t){let{list:i,html:n="",at:s,remove:r,locale:o}=t,a=Tn(e,i);if(!a)return;if(o!==void 0&&o!==(e.dataset.
waxwingLocale??"")&&!a.closest(ge))return void dh(e);let{children:c}=Fa(n),d=c.length===1?c[0]:void 0,u=r??d?.getAttribute("id");if(!u)return O(`a row for #${i} is dropped; send exactly one element, w\
ith an id`);let p=s==="start"?"prepend":"append",m=pe(a.closest(`[${Ft}]`)??a)[Ft];if(m instanceof Element){let[E,T]=[Tn(m,u),d?[d.cloneNode(!0)]:[]];E?E.replaceWith(...T):(m.id===i?m:Tn(m,i))?.[p](...T)}
let f=Tn(a,u),b=/data-waxwing-(output|progress|event|upload)/.test(n+f?.outerHTML),v=pe(e).view;if(f&&d)Xi(f,d);else if(f)f.remove(),v.afterElementsRemoved([f]);else if(d){a[p](d);for(let E of[d,...d.
querySelectorAll("*")])N("added",E),v.maybeAddNewHook(E),v.maybeMounted(E)}b&&N("patched",e)}function Tn(e,t){return t?e.querySelector(`#${CSS.escape(t)}`):null}function Fa(e){return Object.assign(document.
createElement("template"),{innerHTML:e}).content}var zs="data-phx-main",uh="data-phx-root-id",ja=new WeakMap,Gs=new WeakSet,Na=new WeakSet,fh=e=>e instanceof Element&&(e.matches(fe)||e.querySelector(fe));function ph({type:e,target:t,addedNodes:i,removedNodes:n}){
return e==="attributes"?!0:t instanceof Element&&P(t)&&!t.closest(ge)?!1:[...i,...n].some(fh)}function $a(e){let t=e;ba(),Ua(t,!0);let i=document.querySelector(fe)!==null;e.connect();let n=(r=!0)=>{e.
isUnloaded()||(mh(t,r)||setTimeout(()=>n(!1)),Ua(t,!1)&&!i&&(i=!0,t.bindNav(),t.bindForms()),e.connectParts())};new MutationObserver(r=>r.some(ph)&&n()).observe(document,{subtree:!0,childList:!0,attributeFilter:[
"data-phx-session"]})}function mh(e,t){let i=!0;for(let[n,s]of Object.entries(e.roots)){let{el:r,channel:o}=s;if(!(r.isConnected&&r.id===n&&r.dataset.phxSession===o.part?.token||s.isDead)){if(t&&!r.isConnected&&
!document.getElementById(n)){i=!1;continue}s.destroy(),delete e.roots[n],N("left",r)}}return i}function Ua(e,t){let i=[...document.querySelectorAll(fe)].filter(l=>{let c=e.roots[l.id]?.el;return l===(c?.
isConnected?c:document.getElementById(l.id))?!0:(Na.has(l)||O(`the page has ${l.id} twice, and only the first is live; give them different args`),Na.add(l),l.removeAttribute(zs),!1)}),n=i.filter(l=>!e.
roots[l.id]);for(let l of n)ja.set(l,location.pathname),l.hasAttribute(zs)&&Gs.add(l),wa(l,t);let s=gh(i,e.main?.el);for(let l of i)l.toggleAttribute(zs,l===s);let[r]=performance.getEntriesByType("nav\
igation"),o=t&&r?.type==="back_forward";for(let l of n)N("entered",l,{follows:Gs.has(l),isRestored:o||l.hasAttribute(uh)});n.length>0&&(e.href=location.href,e.joinRootViews());let a=Object.values(e.roots);
return e.main=(s?e.roots[s.id]:a.find(l=>l.isDead))??null,s&&N("main",s),n.length>0}function gh(e,t){let i=e.filter(r=>ja.get(r)===location.pathname),s=[e.filter(r=>Gs.has(r)),i].find(r=>r.length>0)??
e;return s.find(r=>r===t)??s[0]}var vh="[data-waxwing-event], [data-waxwing-after], [data-waxwing-every]",bh=250,wh=864e5,Ba=8,Va=new WeakMap;function Wa(){y("joined",qa),y("patched",qa)}function qa(e){let t=Va.get(e),i=new Map,n=0;
for(let s of e.querySelectorAll(vh)){let{waxwingEvent:r="",waxwingAfter:o,waxwingEvery:a}=s.dataset,l=s.getAttributeNames().filter(E=>E.startsWith("phx-value-")),c=Object.fromEntries(l.sort().map(E=>[
E.replace("phx-value-",""),s.getAttribute(E)])),[d,u,p]=[s.getAttribute("id"),Number(a??o),!o],m;!d||!r?m="give it an id and data-waxwing-event":!o==!a?m="give it either data-waxwing-after or data-wax\
wing-every":u>=bh&&u<=wh?++n>Ba&&(m=`a part has at most ${Ba} timers; remove some`):m="choose 250 to 86,400,000 milliseconds";let f=JSON.stringify([d,r,o,a,c,m]),b=t?.get(f)??i.get(f),v=b??{event:r,value:c,
ms:u,repeats:p,state:"ended"};if(i.set(f,v),b)Xa(e,v);else if(!m)Ja(e,v);else{let E={reason:"invalid_timer",message:m,event:r};ct(`the timer "${d??r}" of ${e.id} does not run`,E),xe(E)}}for(let[s,r]of t??
[])i.has(s)||(r.state="ended",clearTimeout(r.handle));Va.set(e,i)}function Ja(e,t){t.state="waiting",t.handle=setTimeout(()=>{t.state="due",Xa(e,t)},t.ms)}async function Xa(e,t){t.state!=="due"||!se(e)||
(t.state="sent",await si(e,"event",{type:"timer",event:t.event,value:t.value}),t.repeats&&t.state==="sent"&&Ja(e,t))}var yh=[["application/vnd.ms-excel",".csv","text/csv"],["application/x-zip-compressed",".zip","application/zip"]];function Ka(e,t,i){let n=yh.find(([s,r])=>s===e&&t.toLowerCase().endsWith(r));return n&&
!i.includes(e)?n[2]:e}function za(e,t){let i=Object.keys(e),n=/\[([^[\]]+)\]$/.exec(t)?.[1]??t.slice(t.lastIndexOf("-")+1);return[t,n].find(s=>i.includes(s))}var Eh="data-waxwing-uploads",Qa="data-waxwing-upload-error",kh=["image/png","image/jpeg","image/gif","image/webp"],Sh=50*6e4,Ga=6e4,Za={reason:"upload_failed",message:"The upload has failed. Please t\
ry again."},Ah={reason:"upload_forbidden",message:"This field does not accept files."},Ys={reason:"file_too_large",message:"The file is too large."},Ai=new WeakMap,_n=new WeakMap,xi=new WeakMap,Qs=new Map,
Ya=new WeakSet,Th=0;function el(){window.addEventListener("submit",Rh,!0),window.addEventListener("change",Ch,!0),xh(),y("submit",(e,t)=>{for(let[i,n]of Ci(e)){Qs.set(i,e);for(let s of n)t.append(`_up\
load:${i}`,Ai.get(s)?.reference??"")}}),y("reset",e=>{xi.get(e)?.abort();for(let t of[...Ci(e).values()].flat())Ai.delete(t);_n.delete(e),Zs(e)}),y("patched",e=>{e.querySelectorAll("form").forEach(Zs)}),
V(Y,({reason:e})=>{e==="bad_upload"&&(Ai=new WeakMap)}),V("waxwing:upload_error",({field:e,...t})=>{let i=Qs.get(e);i?Wt(Ti(i),e,t):O(`no form has sent the upload "${e}", so its error is not shown`)})}
function xh(){let e=i=>[...Ge(i)??[]].forEach(n=>Ya.add(n));Object.defineProperty(HTMLInputElement.prototype,"files",{...ws,get(){return e(this),Ge(this)}});let t;addEventListener("submit",i=>t=i,!0),
addEventListener("formdata",({target:i})=>{t?.eventPhase&&Pn(i).forEach(e)},!0),addEventListener("submit",i=>{let n=i.target;if(!(!n.matches('[phx-submit]:not([action]:not([action=""]))')||!P(n)))for(let s of Pn(
n)){if(!ui(s)||s.matches("[phx-hook], :disabled")||tr(n,s.name))continue;let o=[...Ge(s)].some(a=>!Ya.has(a));Wt(n,s.name,o?Ah:{}),o&&(O(`the file in "${s.name}" can't be sent; add the field to the \`u\
ploads\` of the part`),i.preventDefault(),i.stopImmediatePropagation())}})}function Ch({target:e}){if(!(e instanceof HTMLInputElement)||e.type!=="file"||!e.form)return;let{form:t,name:i}=e,n=Ci(t).get(
i);n&&(xi.get(t)?.abort(),Qs.set(i,t),Wt(t,i,tl(t,i,n)))}function Rh(e){let t=e.target;if(t instanceof HTMLFormElement&&t.hasAttribute("phx-submit")&&P(t)){if(!xi.has(t)){let i=Ci(t),n=!0;for(let[s,r]of i){
let o=tl(t,s,r);o.reason&&(n=!1),Wt(t,s,{...o,progress:r[0]&&r.every(er)?1:0})}if(n&&[...i.values()].flat().every(er))return;n&&_h(t,e.submitter)}e.preventDefault(),e.stopImmediatePropagation()}}async function _h(e,t){
let i=new AbortController;xi.set(e,i);let n=await Ph(e,i.signal).finally(()=>xi.delete(e)),s=Ti(e);if(!n||!s.isConnected)return;let r=({type:a,name:l,value:c})=>a===t?.type&&l===t.name&&c===t.value,o=Ue(
s);s.requestSubmit(t?.form===s?t:o.find(r))}async function Ph(e,t){for(let[i,n]of Ci(e)){let s=n.reduce((a,{size:l})=>a+l,0)||1,r=0,o=a=>Wt(Ti(e),i,{progress:(r+a)/s});for(let a of n){if(!er(a)){let l=il(
Ti(e));if(!l)return!1;let{reference:c,...d}=await Lh(l,i,a,t,o);if(t.aborted)return!1;if(!c)return Wt(Ti(e),i,d),!1;Ai.set(a,{reference:c,until:Date.now()+Sh})}r+=a.size,o(0)}}return!0}function Lh({url:e,
ticket:t},i,n,s,r){let o=new URL(e,location.href);o.searchParams.set("field",i),o.searchParams.set("name",n.name);let a=new XMLHttpRequest,l=()=>a.abort(),c=setTimeout(l,Ga);return s.addEventListener(
"abort",l),a.upload.onprogress=({loaded:d})=>{clearTimeout(c),c=setTimeout(l,Ga),r(d)},a.open("POST",o),a.responseType="json",a.setRequestHeader("content-type","application/octet-stream"),a.setRequestHeader(
"x-upload-ticket",t),a.setRequestHeader("x-upload-type",nl(n)),a.send(n),new Promise(d=>{a.onloadend=()=>{clearTimeout(c);let[u,p]=[a.status,a.response];if(p?.reference||p?.reason)return d(p);u&&O(`${e}\
 answers an upload with ${u}; check the route and the proxy`),d(u===413?Ys:Za)}})}function tl(e,t,i){let{max_size:n,max_files:s,types:r=[]}=tr(e,t);if(i.length>s)return{reason:"too_many_files",message:`\
Choose at most ${s} ${s===1?"file":"files"}.`};if(i.some(c=>c.size>n)){let c=n<1e6?`${n/1e3} kB`:`${Math.floor(n/1e5)/10} MB`;return{...Ys,message:`${Ys.message} The limit is ${c}.`}}let o=r.flatMap(c=>c===
"image/*"?kh:c.toLowerCase()),a=c=>[c,c.replace(/\/.*/,"/*")].some(d=>o.includes(d)),l=i.map(c=>Ka(nl(c),c.name,o));return o.length===0||l.every(a)?{}:{reason:"bad_file_type",message:`Choose a file of\
 the type ${o.join(", ")}.`}}function Wt(e,t,i){_n.set(e,(_n.get(e)??new Map).set(t,i)),Zs(e)}function Zs(e){for(let t of Pn(e)){let{progress:i=0,reason:n,message:s}=_n.get(e)?.get(t.name)??{},r=c=>{let d=`\
[${c}="${CSS.escape(t.name)}"]`,u=()=>P(e)?.querySelector(`${d}:not(form *)`);return e.querySelector(d)??u()},o=r("data-waxwing-upload");o?.setAttribute("value",String(i*Number(o.getAttribute("max")??
1)));let a=r(Qa)??(n?Oh(t):void 0);if(!a||!(n||a.hasAttribute("data-reason")))continue;let l=n==="refused"?s:void 0;a.textContent=n?l??ze(n,s??Za.message):"",n?a.setAttribute("data-reason",n):a.removeAttribute(
"data-reason")}}function Oh(e){let t=`waxwing-upload-error-${++Th}`,i=Object.assign(document.createElement("span"),{id:t,role:"alert"});return i.setAttribute(Qa,e.name),e.after(i),i}function tr(e,t){let i=il(
e)?.fields??{},n=za(i,t);return n===void 0?void 0:i[n]}function Ci(e){let t=new Map;for(let i of Pn(e))i.matches(":disabled")&&i.dataset.phxDisabled!=="false"||!tr(e,i.name)||t.set(i.name,[...t.get(i.
name)??[],...Ge(i)]);return t}function Pn(e){return Ue(e).filter(i=>i.type==="file"&&i.name)}function il(e){return JSON.parse(P(e)?.getAttribute(Eh)??"null")}function Ti(e){let t=e.isConnected||document.
getElementById(e.getAttribute("id")??"");return t instanceof HTMLFormElement?t:e}var er=e=>(Ai.get(e)?.until??0)>Date.now(),nl=e=>e.type||"application/octet-stream";var sl=document.currentScript??document.querySelector('script[src*="/v1/live.js"]');async function rl(){if(window.liveSocket)return;let{url:e=Mh(),...t}=window.waxwing??{};if(!e)return O("the script c\
an't tell where the nodes are; load it from a node, or set window.waxwing.url to the nodes' address for pages");go(),Po(),Fo(),Bo(),Vo(),Go(),_a(),Ra(),va(),po(),La(),Lo(),ua(),Wa(),Da(),el(),t.dom=to(
t.dom);let i=new URL(`${e.replace(/\/$/,"")}/v1/live`,location.href).href,n=new An(i.replace(/^http/,"ws"),t);window.liveSocket=n,n.tab=await cr(Me()??lr(),"live-tab"),n.isDebugEnabled()||n.disableDebug(),
$a(n)}function Mh(){let e=sl instanceof HTMLScriptElement?sl.src:"";return/^(https?:\/\/[^?#]+)\/v1\/live\.js(?:[?#]|$)/.exec(e)?.[1]}var ol=Symbol.for("waxwing.live");if(!(ol in window)){Object.assign(
window,{[ol]:!0}),Eo(),lo();let e=new Promise(t=>{document.addEventListener("DOMContentLoaded",t),window.addEventListener("load",t)});document.readyState==="complete"?rl():e.then(rl)}})();
