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

It contains phoenix_live_view 1.2.12:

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
"use strict";(()=>{var sn=Object.defineProperty;var rn=(t,e,i)=>e in t?sn(t,e,{enumerable:!0,configurable:!0,writable:!0,value:i}):t[e]=i;var T=(t,e,i)=>rn(t,typeof e!="symbol"?e+"":e,i);var Ci="consecutive-reloads",on=10,an=5e3,hn=1e4,ln=3e4,Ti=["phx-click-loading","phx-change-loading","phx-submit-loading","phx-keydown-loading","phx-keyup-loading","phx-blur-loading","phx-focus-loadin\
g","phx-hook-loading"],bt="phx-drop-target-active",G="data-phx-component",Oe="data-phx-view",wt="data-phx-link",cn="track-static",Yt="data-phx-link-state",De="data-phx-ref-loading",K="data-phx-ref-src",
L="data-phx-ref-lock",Qt="phx-pending-refs",_i="track-uploads",he="data-phx-upload-ref",Mt="data-phx-preflighted-refs",dn="data-phx-done-refs",Ri="data-phx-error-refs",Ge="drop-target",_t="data-phx-ac\
tive-refs",it="phx:live-file:updated",Pi="data-phx-skip",Rt="data-phx-id",Zt="data-phx-prune",ei="phx-connected",me="phx-loading",Pe="phx-error",ti="phx-client-error",Fe="phx-server-error",Ae="data-ph\
x-parent-id",Ft="data-phx-main",ae="data-phx-root-id",Pt="viewport-top",xt="viewport-bottom",un="viewport-overrun-target",fn="trigger-action",ot="phx-has-focused",pn=["text","textarea","number","email",
"password","search","tel","url","date","time","datetime-local","color","range"],xi=["checkbox","radio"],We="phx-has-submitted",ie="data-phx-session",qe=`[${ie}]`,Lt="data-phx-sticky",ke="data-phx-stat\
ic",It="data-phx-readonly",Le="data-phx-disabled",ii="disable-with",at="data-phx-disable-with-restore",ge="hook",mn="debounce",gn="throttle",ht="update",vn="patch-focused",nt="stream",Ue="data-phx-str\
eam",Ut="data-phx-portal",Ee="data-phx-teleported",pe="data-phx-teleported-src",st="data-phx-runtime-hook",bn="data-phx-pid",wn="key",Z="phxPrivate",ni="auto-recover",si="no-unused-field",Ye="phx:live\
-socket:debug",yt="phx:live-socket:profiling",kt="phx:live-socket:latency-sim",Qe="phx:nav-history-position",yn="progress",ri="mounted",oi="__phoenix_reload_status__",kn=1,At=3,An=200,En=500,Sn="phx-",
Cn=3e4,$e="debounce-trigger",je="throttled",ai="debounce-prev-key",Tn={debounce:300,throttle:300},hi=[De,K,L],W="s",Et="r",H="c",P="k",ee="kc",li="km",ci="e",di="r",ui="t",de="p",xe="stream",_n="phx:l\
ive-view:diagnostic",Rn=1,Pn=class{constructor(t,e,i){let{chunk_size:n,chunk_timeout:s}=e;this.liveSocket=i,this.entry=t,this.offset=0,this.chunkSize=n,this.chunkTimeout=s,this.chunkTimer=null,this.errored=
!1,this.uploadChannel=i.channel(`lvu:${t.ref}`,{token:t.metadata()})}error(t){this.errored||(this.entry.view.cancelSubmit(this.entry.fileEl.form),this.uploadChannel.leave(),this.errored=!0,this.chunkTimer!=
null&&clearTimeout(this.chunkTimer),t!=="writer_error"&&this.entry.error(t))}upload(){this.uploadChannel.onError(t=>this.error(t)),this.uploadChannel.join().receive("ok",t=>this.readNextChunk()).receive(
"error",({reason:t})=>this.error(t))}isDone(){return this.offset>=this.entry.file.size}readNextChunk(){let t=new window.FileReader,e=this.entry.file.slice(this.offset,this.chunkSize+this.offset);t.onload=
i=>{if(i.target?.error===null)this.offset+=i.target.result.byteLength,this.pushChunk(i.target.result);else return this.entry.view.logError("upload.read-failed","Read error: "+i.target?.error,{entry:this.
entry,offset:this.offset})},t.readAsArrayBuffer(e)}pushChunk(t){this.uploadChannel.isJoined()&&this.uploadChannel.push("chunk",t,this.chunkTimeout).receive("ok",()=>{this.entry.progress(this.offset/this.
entry.file.size*100),this.isDone()||(this.chunkTimer=setTimeout(()=>this.readNextChunk(),this.liveSocket.getLatencySim()||0))}).receive("error",({reason:e})=>this.error(e))}},Li=t=>{window.dispatchEvent(
new CustomEvent(_n,{detail:{version:Rn,...t}}))},te=(t,e,i,n)=>{console.error&&console.error(e,i),Li({level:"error",code:t,message:e,metadata:i,...n})},fi=(t,e)=>{let i;try{i=new URL(t,window.location.
href)}catch{throw new Error(`expected ${e} destination to be a valid URL, got: ${t}`)}if(i.origin!==window.location.origin)throw new Error(`cannot ${e} to "${t}" because its origin does not match the \
current origin "${window.location.origin}". Use window.location directly for cross-origin navigation.`)},fe=t=>{let e=typeof t;return e==="number"||e==="string"&&/^(0|[1-9]\d*)$/.test(t)};function xn(t=te){
let e=new Map,i=document.querySelectorAll("*[id]");for(let n=0,s=i.length;n<s;n++){let r=i[n].id,o=e.get(r);o?t("dom.duplicate-id",`Multiple IDs detected: ${r}. Ensure unique element ids.`,{id:r,elements:[
o,i[n]]},{attribution:"app"}):e.set(r,i[n])}}function Ln(t,e=te){let i=new Set;Object.keys(t).forEach(n=>{let s=document.getElementById(n);s&&s.parentElement&&s.parentElement.getAttribute("phx-update")!==
"stream"&&i.add(s.parentElement)}),i.forEach(n=>{let s=n.id;e("dom.invalid-stream-container",`The stream container with id "${s}" is missing the phx-update="stream" attribute. Ensure it is set for str\
eams to work properly.`,{id:s,container:n},{attribution:"app"})})}var In=(t,e,i,n)=>{t.liveSocket.isDebugEnabled()&&console.log(`${t.id} ${e}: ${i} - `,n)},Ne=t=>typeof t=="function"?t:function(){return t},
rt=t=>JSON.parse(JSON.stringify(t)),Ii=t=>"structuredClone"in window?structuredClone(t):JSON.parse(JSON.stringify(t)),ye=(t,e,i)=>{let n=t;do{if(n.matches(`[${e}]`)&&!("disabled"in n&&n.disabled))return n;
n=n.parentElement}while(n!==null&&n.nodeType===1&&!(i&&i.isSameNode(n)||n.matches(qe)));return null},ve=t=>t!==null&&typeof t=="object"&&!(t instanceof Array),On=(t,e)=>JSON.stringify(t)===JSON.stringify(
e),pi=t=>{for(let e in t)return!1;return!0},Ie=(t,e)=>t&&e(t),Dn=function(t,e,i,n){t.forEach(s=>{new Pn(s,i.config,n).upload()})},Hn=t=>{if(t.dataTransfer.types){for(let e=0;e<t.dataTransfer.types.length;e++)
if(t.dataTransfer.types[e]==="Files")return!0}return!1},Mn={canPushState(){return typeof history.pushState<"u"},dropLocal(t,e,i){return t.removeItem(this.localKey(e,i))},updateLocal(t,e,i,n,s){let r=this.
getLocal(t,e,i),o=this.localKey(e,i),a=r===null?n:s(r);return t.setItem(o,JSON.stringify(a)),a},getLocal(t,e,i){return JSON.parse(t.getItem(this.localKey(e,i)))},updateCurrentState(t){this.canPushState()&&
history.replaceState(t(history.state||{}),"",window.location.href)},pushState(t,e,i){if(this.canPushState()){if(i!==window.location.href){if(e.type=="redirect"&&e.scroll){let n=history.state||{};n.scroll=
e.scroll,history.replaceState(n,"",window.location.href)}delete e.scroll,history[t+"State"](e,"",i||null),window.requestAnimationFrame(()=>{let n=this.getHashTargetEl(window.location.hash);n?n.scrollIntoView():
e.type==="redirect"&&window.scroll(0,0)})}}else i&&this.redirect(i)},setCookie(t,e,i){let n=typeof i=="number"?` max-age=${i};`:"";document.cookie=`${t}=${e};${n} path=/`},getCookie(t){return document.
cookie.replace(new RegExp(`(?:(?:^|.*;s*)${t}s*=s*([^;]*).*$)|^.*$`),"$1")},deleteCookie(t){document.cookie=`${t}=; max-age=-1; path=/`},redirect(t,e=null,i=n=>{window.location.href=n}){e&&this.setCookie(
"__phoenix_flash__",e,60),i(t)},localKey(t,e){return`${t}-${e}`},getHashTargetEl(t){let e=t.toString().substring(1);if(e!=="")return document.getElementById(e)||document.querySelector(`a[name="${e}"]`)}},
J=Mn,we={byId(t){return document.getElementById(t)||te("dom.element-not-found",`no id found for ${t}`,{id:t},{attribution:"internal"})},elementFromTarget(t){return t instanceof Node?t.nodeType===Node.
ELEMENT_NODE?t:t.parentElement:null},removeClass(t,e){t.classList.remove(e),t.classList.length===0&&t.removeAttribute("class")},all(t,e,i){if(!t)return[];let n=Array.from(t.querySelectorAll(e));return i&&
n.forEach(i),n},isUploadInput(t){return t.type==="file"&&t.getAttribute(he)!==null},isAutoUpload(t){return t.hasAttribute("data-phx-auto-upload")},findUploadInputs(t){let e=t.id,i=this.all(document,`i\
nput[type="file"][${he}][form="${e}"]`);return this.all(t,`input[type="file"][${he}]`).concat(i)},findComponent(t,e,i=document){return i.querySelector(`[${Oe}="${t}"][${G}="${e}"]`)},getComponent(t,e,i=document){
let n=this.findComponent(t,e,i);if(!n)throw new Error(`no component found matching viewId ${t} and cid ${e}`);return n},isPhxDestroyed(t){return!!(t.id&&we.private(t,"destroyed"))},wantsNewTab(t){let e=t.
ctrlKey||t.shiftKey||t.metaKey||t.button&&t.button===1,i=t.target instanceof HTMLAnchorElement&&t.target.hasAttribute("download"),n=t.target.hasAttribute("target")&&t.target.getAttribute("target").toLowerCase()===
"_blank",s=t.target.hasAttribute("target")&&!t.target.getAttribute("target").startsWith("_");return e||n||i||s},isUnloadableFormSubmit(t){return t.target&&t.target.getAttribute("method")==="dialog"||t.
submitter&&t.submitter.getAttribute("formmethod")==="dialog"?!1:!t.defaultPrevented&&!this.wantsNewTab(t)},isNewPageClick(t,e){let i=t.target instanceof HTMLAnchorElement?t.target.getAttribute("href"):
null,n;if(t.defaultPrevented||i===null||this.wantsNewTab(t)||i.startsWith("mailto:")||i.startsWith("tel:")||t.target.isContentEditable)return!1;try{n=new URL(i)}catch{try{n=new URL(i,e)}catch{return!0}}
return n.host===e.host&&n.protocol===e.protocol&&n.pathname===e.pathname&&n.search===e.search?n.hash===""&&!n.href.endsWith("#"):n.protocol.startsWith("http")},markPhxChildDestroyed(t){this.isPhxChild(
t)&&t.setAttribute(ie,""),this.putPrivate(t,"destroyed",!0)},findPhxChildrenInFragment(t,e){let i=document.createElement("template");return i.innerHTML=t,this.findPhxChildren(i.content,e)},isIgnored(t,e){
return(t.getAttribute(e)||t.getAttribute("data-phx-update"))==="ignore"},isPhxUpdate(t,e,i){return t.getAttribute&&i.indexOf(t.getAttribute(e))>=0},findPhxSticky(t){return this.all(t,`[${Lt}]`)},findPhxChildren(t,e){
return this.all(t,`${qe}[${Ae}="${e}"]`)},findExistingParentCIDs(t,e){let i=new Set,n=new Set;return e.forEach(s=>{this.all(document,`[${Oe}="${t}"][${G}="${s}"]`).forEach(r=>{i.add(s),this.all(r,`[${Oe}\
="${t}"][${G}]`).map(o=>parseInt(o.getAttribute(G))).forEach(o=>n.add(o))})}),n.forEach(s=>i.delete(s)),i},private(t,e){return t[Z]&&t[Z][e]},deletePrivate(t,e){t[Z]&&delete t[Z][e]},putPrivate(t,e,i){
t[Z]||(t[Z]={}),t[Z][e]=i},updatePrivate(t,e,i,n){let s=this.private(t,e);s===void 0?this.putPrivate(t,e,n(i)):this.putPrivate(t,e,n(s))},syncPendingAttrs(t,e){t.hasAttribute(K)&&(Ti.forEach(i=>{t.classList.
contains(i)&&e.classList.add(i)}),hi.filter(i=>t.hasAttribute(i)).forEach(i=>{e.setAttribute(i,t.getAttribute(i))}))},copyPrivates(t,e){e[Z]&&(t[Z]=e[Z])},putTitle(t){let e=document.querySelector("tit\
le");if(e){let{prefix:i,suffix:n,default:s}=e.dataset,r=typeof t!="string"||t.trim()==="";if(r&&typeof s!="string")return;let o=r?s:t;document.title=`${i||""}${o||""}${n||""}`}else document.title=t},debounce(t,e,i,n,s,r,o,a){
let h=t.getAttribute(i),c=t.getAttribute(s);h===""&&(h=n),c===""&&(c=r);let d=h||c;switch(d){case null:return a();case"blur":this.incCycle(t,"debounce-blur-cycle",()=>{o()&&a()}),this.once(t,"debounce\
-blur")&&t.addEventListener("blur",()=>this.triggerCycle(t,"debounce-blur-cycle"));return;default:let p=parseInt(d),m=()=>c?this.deletePrivate(t,je):a(),g=this.incCycle(t,$e,m);if(isNaN(p))return te("\
dom.invalid-debounce",`invalid throttle/debounce value: ${d}`,{el:t,value:d},{attribution:"app"});if(c){let v=!1;if(e.type==="keydown"){let b=this.private(t,ai);this.putPrivate(t,ai,e.key),v=b!==e.key}
if(!v&&this.private(t,je))return!1;{a();let b=setTimeout(()=>{o()&&this.triggerCycle(t,$e)},p);this.putPrivate(t,je,b)}}else setTimeout(()=>{o()&&this.triggerCycle(t,$e,g)},p);let u=t.form;u&&this.once(
u,"bind-debounce")&&u.addEventListener("submit",()=>{Array.from(new FormData(u).entries(),([v])=>{let b=u.elements.namedItem(v),I=b instanceof RadioNodeList?b[0]:b;I&&(this.incCycle(I,$e),this.deletePrivate(
I,je))})}),this.once(t,"bind-debounce")&&t.addEventListener("blur",()=>{clearTimeout(this.private(t,je)),o()&&this.triggerCycle(t,$e)})}},triggerCycle(t,e,i){let[n,s]=this.private(t,e);i||(i=n),i===n&&
(this.incCycle(t,e),s())},once(t,e){return this.private(t,e)===!0?!1:(this.putPrivate(t,e,!0),!0)},incCycle(t,e,i=function(){}){let[n]=this.private(t,e)||[0,i];return n++,this.putPrivate(t,e,[n,i]),n},
maintainPrivateHooks(t,e,i,n){t.hasAttribute&&t.hasAttribute("data-phx-hook")&&!e.hasAttribute("data-phx-hook")&&e.setAttribute("data-phx-hook",t.getAttribute("data-phx-hook")),e.hasAttribute&&(e.hasAttribute(
i)||e.hasAttribute(n))&&e.setAttribute("data-phx-hook","Phoenix.InfiniteScroll")},putCustomElHook(t,e){t.isConnected?t.setAttribute("data-phx-hook",""):te("hook.non-connected-element",`
        hook attached to non-connected DOM element
        ensure you are calling createHook within your connectedCallback. ${t.outerHTML}
      `,{el:t},{attribution:"app"}),this.putPrivate(t,"custom-el-hook",e)},getCustomElHook(t){return this.private(t,"custom-el-hook")},isUsedInput(t){return t.nodeType===Node.ELEMENT_NODE&&(this.private(
t,ot)||this.private(t,We))},resetForm(t){Array.from(t.elements).forEach(e=>{this.deletePrivate(e,ot),this.deletePrivate(e,We)})},isPhxChild(t){return t.getAttribute&&t.getAttribute(Ae)},isPhxSticky(t){
return t.getAttribute&&t.getAttribute(Lt)!==null},isChildOfAny(t,e){return!!e.find(i=>i.contains(t))},firstPhxChild(t){return this.isPhxChild(t)?t:this.all(t,`[${Ae}]`)[0]},isPortalTemplate(t){return t.
tagName==="TEMPLATE"&&t.hasAttribute(Ut)},closestViewEl(t){let e=t.closest(`[${Ee}],${qe}`);return e?e.hasAttribute(Ee)?this.byId(e.getAttribute(Ee)):e.hasAttribute(ie)?e:null:null},dispatchEvent(t,e,i={}){
let n=!0;t.nodeName==="INPUT"&&t.type==="file"&&e==="click"&&(n=!1);let o={bubbles:i.bubbles===void 0?n:!!i.bubbles,cancelable:!0,detail:i.detail||{}},a=e==="click"?new MouseEvent("click",o):new CustomEvent(
e,o);return t.dispatchEvent(a)},cloneNode(t,e){if(typeof e>"u")return t.cloneNode(!0);{let i=t.cloneNode(!1);return i.innerHTML=e,i}},mergeAttrs(t,e,i={}){let n=new Set(i.exclude||[]),s=i.isIgnored,r=e.
attributes;for(let a=r.length-1;a>=0;a--){let h=r[a].name;if(n.has(h)){if(h==="value"){let c=e.value??e.getAttribute(h);t.value===c&&t.setAttribute("value",e.getAttribute(h))}}else{let c=e.getAttribute(
h);t.getAttribute(h)!==c&&(!s||s&&h.startsWith("data-"))&&t.setAttribute(h,c)}}let o=t.attributes;for(let a=o.length-1;a>=0;a--){let h=o[a].name;s?h.startsWith("data-")&&!e.hasAttribute(h)&&!hi.includes(
h)&&t.removeAttribute(h):e.hasAttribute(h)||t.removeAttribute(h)}},mergeFocusedInput(t,e){t instanceof HTMLSelectElement||we.mergeAttrs(t,e,{exclude:["value"]}),e.readOnly?t.setAttribute("readonly",!0):
t.removeAttribute("readonly")},hasSelectionRange(t){return t.setSelectionRange&&["text","textarea","search","url","tel","password"].includes(t.type)},restoreFocus(t,e,i){if(t instanceof HTMLSelectElement&&
t.focus(),!we.isTextualInput(t))return;t.matches(":focus")||t.focus(),this.hasSelectionRange(t)&&t.setSelectionRange(e,i)},isEditableInput(t){return this.isFormAssociated(t)&&!(t instanceof HTMLButtonElement)&&
!(t instanceof HTMLInputElement&&t.type==="button")},isFormAssociated(t){if(!(t instanceof HTMLElement))return!1;if(t.localName){let e=customElements.get(t.localName);if(e)return e.formAssociated===!0}
return t instanceof HTMLInputElement||t instanceof HTMLSelectElement||t instanceof HTMLTextAreaElement||t instanceof HTMLButtonElement},syncAttrsToProps(t){t instanceof HTMLInputElement&&xi.indexOf(t.
type.toLocaleLowerCase())>=0&&(t.checked=t.getAttribute("checked")!==null)},isTextualInput(t){return pn.indexOf(t.type)>=0},isNowTriggerFormExternal(t,e){return t.getAttribute&&t.getAttribute(e)!==null&&
document.body.contains(t)},cleanChildNodes(t,e,i=te){if(we.isPhxUpdate(t,e,["append","prepend",nt])){let n=[];t.childNodes.forEach(s=>{(!("id"in s)||!s.id)&&(!(s.nodeType===Node.TEXT_NODE&&s.nodeValue&&
s.nodeValue.trim()==="")&&s.nodeType!==Node.COMMENT_NODE&&i("dom.invalid-phx-update-child",`only HTML element tags with an id are allowed inside containers with phx-update.

removing illegal node: "${("outerHTML"in s&&s.outerHTML||s.nodeValue||"").trim()}"

`,{container:t,childNode:s,phxUpdate:e},{attribution:"app"}),n.push(s))}),n.forEach(s=>s.remove())}},replaceRootContainer(t,e,i){let n=new Set(["id",ie,ke,Ft,ae]);if(t.tagName.toLowerCase()===e.toLowerCase())
return Array.from(t.attributes).filter(s=>!n.has(s.name.toLowerCase())).forEach(s=>t.removeAttribute(s.name)),Object.keys(i).filter(s=>!n.has(s.toLowerCase())).forEach(s=>t.setAttribute(s,i[s])),t;{let s=document.
createElement(e);return Object.keys(i).forEach(r=>s.setAttribute(r,i[r])),n.forEach(r=>{let o=t.getAttribute(r);o!==null&&s.setAttribute(r,o)}),s.innerHTML=t.innerHTML,t.replaceWith(s),s}},getSticky(t,e,i){
let n=(we.private(t,"sticky")||[]).find(([s])=>e===s);if(n){let[s,r,o]=n;return o}else return typeof i=="function"?i():i},putSticky(t,e,i){let n=i(t);this.updatePrivate(t,"sticky",[],s=>{let r=s.findIndex(
([o])=>e===o);return r>=0?s[r]=[e,i,n]:s.push([e,i,n]),s})},applyStickyOperations(t){let e=we.private(t,"sticky");e&&e.forEach(([i,n,s])=>this.putSticky(t,i,n))},isLocked(t){return t.hasAttribute&&t.hasAttribute(
L)},attributeIgnored(t,e){return e.some(i=>t.name==i||i==="*"||i.includes("*")&&t.name.match(i)!=null)}},l=we,Be=class{static isActive(t,e){let i=e._phxRef,n=i===void 0,s=t.getAttribute(_t).split(","),
r=!n&&s.indexOf(i)>=0;return e.size>0&&(n||r)}static isPreflighted(t,e){return t.getAttribute(Mt).split(",").indexOf(O.genFileRef(e))>=0&&this.isActive(t,e)}static isPreflightInProgress(t){return t._preflightInProgress===
!0}static markPreflightInProgress(t){t._preflightInProgress=!0}constructor(t,e,i,n){this.ref=O.genFileRef(e),this.fileEl=t,this.file=e,this.view=i,this.meta=null,this._isCancelled=!1,this._isDone=!1,this.
_progress=0,this._lastProgressSent=-1,this._onCancel=function(){},this._onDone=function(){},this._onElUpdated=this.onElUpdated.bind(this),this.fileEl.addEventListener(it,this._onElUpdated),this.autoUpload=
n}metadata(){return this.meta}progress(t){this._progress=Math.floor(t),this._progress>this._lastProgressSent&&(this._progress>=100?(this._progress=100,this._lastProgressSent=100,this._isDone=!0,this.view.
pushFileProgress(this.fileEl,this.ref,100,()=>{O.untrackFile(this.fileEl,this.file),this._onDone()})):(this._lastProgressSent=this._progress,this.view.pushFileProgress(this.fileEl,this.ref,this._progress)))}isCancelled(){
return this._isCancelled}cancel(){this.file._preflightInProgress=!1,this._isCancelled=!0,this._isDone=!0;try{this._onCancel()}finally{this._onDone()}}isDone(){return this._isDone}error(t="failed"){this.
fileEl.removeEventListener(it,this._onElUpdated),this.view.pushFileProgress(this.fileEl,this.ref,{error:t}),this.isAutoUpload()||O.clearFiles(this.fileEl)}isAutoUpload(){return this.autoUpload}onCancel(t){
this.isCancelled()?t():this._onCancel=t}onDone(t){this._onDone=()=>{this.fileEl.removeEventListener(it,this._onElUpdated),t()}}onElUpdated(){this.fileEl.getAttribute(_t).split(",").indexOf(this.ref)===
-1&&(O.untrackFile(this.fileEl,this.file),this.cancel())}toPreflightPayload(){return{last_modified:this.file.lastModified,name:this.file.name,relative_path:this.file.webkitRelativePath,size:this.file.
size,type:this.file.type,ref:this.ref,meta:typeof this.file.meta=="function"?this.file.meta():void 0}}uploader(t){if(this.meta.uploader){let e=t[this.meta.uploader]||this.view.logError("upload.missing\
-uploader",`no uploader configured for ${this.meta.uploader}`,{uploader:this.meta.uploader,uploaders:t});return{name:this.meta.uploader,callback:e}}else return{name:"channel",callback:Dn}}zipPostFlight(t){
this.meta=t.entries[this.ref],this.meta||this.view.logError("upload.missing-preflight-response",`no preflight upload response returned with ref ${this.ref}`,{ref:this.ref,input:this.fileEl,response:t},
{attribution:"internal"})}},Fn=0,O=class Ot{static genFileRef(e){let i=e._phxRef;return i!==void 0?i:(e._phxRef=(Fn++).toString(),e._phxRef)}static getEntryDataURL(e,i){let n=this.activeFiles(e).find(
s=>this.genFileRef(s)===i);return n?URL.createObjectURL(n):null}static hasUploadsInProgress(e){let i=0;return l.findUploadInputs(e).forEach(n=>{n.getAttribute(Mt)!==n.getAttribute(dn)&&i++}),i>0}static hasUploadErrors(e){
return l.findUploadInputs(e).some(i=>(i.getAttribute(Ri)||"")!=="")}static serializeUploads(e){let i=this.activeFiles(e),n={};return i.forEach(s=>{let r={path:e.name},o=e.getAttribute(he);n[o]=n[o]||[],
r.ref=this.genFileRef(s),r.last_modified=s.lastModified,r.name=s.name||r.ref,r.relative_path=s.webkitRelativePath,r.type=s.type,r.size=s.size,typeof s.meta=="function"&&(r.meta=s.meta()),n[o].push(r)}),
n}static clearFiles(e){e.value=null,e.removeAttribute(he),l.putPrivate(e,"files",[])}static untrackFile(e,i){l.putPrivate(e,"files",l.private(e,"files").filter(n=>!Object.is(n,i)))}static trackFiles(e,i,n){
if(e.getAttribute("multiple")!==null){let s=i.filter(r=>!this.activeFiles(e).find(o=>Object.is(o,r)));l.updatePrivate(e,"files",[],r=>r.concat(s)),e.value=""}else n&&n.files.length>0&&(e.files=n.files),
l.putPrivate(e,"files",i)}static activeFileInputs(e){return l.findUploadInputs(e).filter(i=>i.files&&this.activeFiles(i).length>0)}static activeFiles(e){return(l.private(e,"files")||[]).filter(i=>Be.isActive(
e,i))}static inputsAwaitingPreflight(e){return l.findUploadInputs(e).filter(i=>this.filesAwaitingPreflight(i).length>0)}static filesAwaitingPreflight(e){return this.activeFiles(e).filter(i=>!Be.isPreflighted(
e,i)&&!Be.isPreflightInProgress(i))}static markPreflightInProgress(e){e.forEach(i=>Be.markPreflightInProgress(i.file))}constructor(e,i,n){this.autoUpload=l.isAutoUpload(e),this.view=i,this.onComplete=
n,this._entries=Array.from(Ot.filesAwaitingPreflight(e)||[]).map(s=>new Be(e,s,i,this.autoUpload)),Ot.markPreflightInProgress(this._entries),this.numEntriesInProgress=this._entries.length}isAutoUpload(){
return this.autoUpload}entries(){return this._entries}cancel(){this._entries.filter(e=>!e.isDone()).forEach(e=>e.cancel())}initAdapterUpload(e,i,n){this._entries=this._entries.map(r=>(r.isCancelled()?
(this.numEntriesInProgress--,this.numEntriesInProgress===0&&this.onComplete()):(r.zipPostFlight(e),r.onDone(()=>{this.numEntriesInProgress--,this.numEntriesInProgress===0&&this.onComplete()})),r));let s=this.
_entries.reduce((r,o)=>{if(!o.meta)return r;let{name:a,callback:h}=o.uploader(n.uploaders);return r[a]=r[a]||{callback:h,entries:[]},r[a].entries.push(o),r},{});for(let r in s){let{callback:o,entries:a}=s[r];
o(a,i,e,n)}}},Un={anyOf(t,e){return e.some(i=>t instanceof i)},isFocusable(t,e=!1){return t instanceof HTMLAnchorElement&&t.rel!=="ignore"||t instanceof HTMLAreaElement&&t.href!==void 0||!("disabled"in
t&&t.disabled)&&this.anyOf(t,[HTMLInputElement,HTMLSelectElement,HTMLTextAreaElement,HTMLButtonElement])||t instanceof HTMLIFrameElement||t instanceof HTMLElement&&t.tabIndex>=0&&t.getAttribute("aria-\
hidden")!=="true"||!e&&t.getAttribute("tabindex")!==null&&t.getAttribute("aria-hidden")!=="true"},attemptFocus(t,e=!1){if(this.isFocusable(t,e))try{t.focus()}catch{}return!!document.activeElement&&document.
activeElement.isSameNode(t)},focusFirstInteractive(t){let e=t.firstElementChild;for(;e;){if(this.attemptFocus(e,!0)||this.focusFirstInteractive(e))return!0;e=e.nextElementSibling}return!1},focusFirst(t){
let e=t.firstElementChild;for(;e;){if(this.attemptFocus(e)||this.focusFirst(e))return!0;e=e.nextElementSibling}return!1},focusLast(t){let e=t.lastElementChild;for(;e;){if(this.attemptFocus(e)||this.focusLast(
e))return!0;e=e.previousElementSibling}return!1}},q=Un,Oi=t=>["HTML","BODY"].indexOf(t.nodeName.toUpperCase())>=0?null:["scroll","auto"].indexOf(getComputedStyle(t).overflowY)>=0?t:Oi(t.parentElement),
mi=t=>t?t.scrollTop:document.documentElement.scrollTop||document.body.scrollTop,$t=t=>t?t.getBoundingClientRect().bottom:window.innerHeight||document.documentElement.clientHeight,jt=t=>t?t.getBoundingClientRect().
top:0,$n=(t,e)=>{let i=t.getBoundingClientRect();return Math.ceil(i.top)>=jt(e)&&Math.floor(i.top)<=$t(e)},jn=(t,e)=>{let i=t.getBoundingClientRect();return Math.ceil(i.bottom)>=jt(e)&&Math.floor(i.bottom)<=
$t(e)},gi=(t,e)=>{let i=t.getBoundingClientRect();return Math.ceil(i.top)>=jt(e)&&Math.floor(i.top)<=$t(e)},Nn={mounted(){this.scrollContainer=Oi(this.el);let t=mi(this.scrollContainer),e=!1,i=500,n=null,
s=this.throttle(i,(a,h)=>{n=()=>!0,this.liveSocket.js().push(this.el,a,{value:{id:h.id,_overran:!0},callback:()=>{n=null}})}),r=this.throttle(i,(a,h)=>{n=()=>h.scrollIntoView({block:"start"}),this.liveSocket.
js().push(this.el,a,{value:{id:h.id},callback:()=>{n=null,window.requestAnimationFrame(()=>{gi(h,this.scrollContainer)||h.scrollIntoView({block:"start"})})}})}),o=this.throttle(i,(a,h)=>{n=()=>h.scrollIntoView(
{block:"end"}),this.liveSocket.js().push(this.el,a,{value:{id:h.id},callback:()=>{n=null,window.requestAnimationFrame(()=>{gi(h,this.scrollContainer)||h.scrollIntoView({block:"end"})})}})});this.throttles=
[s,r,o],this.onScroll=a=>{let h=mi(this.scrollContainer);if(n)return t=h,n();let c=this.findOverrunTarget(),d=this.el.getAttribute(this.liveSocket.binding("viewport-top")),p=this.el.getAttribute(this.
liveSocket.binding("viewport-bottom")),m=this.el.lastElementChild,g=this.el.firstElementChild,u=h<t,v=h>t;u&&d&&!e&&c.top>=0?(e=!0,s(d,g)):v&&e&&c.top<=0&&(e=!1),d&&u&&g&&$n(g,this.scrollContainer)?r(
d,g):p&&v&&m&&jn(m,this.scrollContainer)&&o(p,m),t=h},this.scrollContainer?this.scrollContainer.addEventListener("scroll",this.onScroll):window.addEventListener("scroll",this.onScroll)},updated(){this.
scrollContainer&&!this.scrollContainer.isConnected&&(this.destroyed(),this.mounted())},destroyed(){this.throttles?.forEach(t=>t.cancel()),this.throttles=null,this.scrollContainer?this.scrollContainer.
removeEventListener("scroll",this.onScroll):window.removeEventListener("scroll",this.onScroll)},throttle(t,e){let i=0,n=null,s=(...r)=>{let o=Date.now(),a=t-(o-i);a<=0||a>t?(n!==null&&(clearTimeout(n),
n=null),i=o,e(...r)):n===null&&(n=setTimeout(()=>{i=Date.now(),n=null,e(...r)},a))};return s.cancel=()=>{n!==null&&(clearTimeout(n),n=null)},s},findOverrunTarget(){let t,e=this.el.getAttribute(this.liveSocket.
binding(un));if(e){let i=document.getElementById(e);if(i)t=i.getBoundingClientRect();else throw new Error("did not find element with id "+e)}else t=this.el.getBoundingClientRect();return t}},Bn={activeRefs(){
return this.el.getAttribute(_t)},preflightedRefs(){return this.el.getAttribute(Mt)},errorRefs(){return this.el.getAttribute(Ri)||""},hasSelectedFiles(){return(this.el.files?.length||0)>0||O.activeFiles(
this.el).length>0||this.activeRefs()!==""||this.errorRefs()!==""},maybeRemoveRequired(){this.hasSelectedFiles()&&this.el.removeAttribute("required")},mounted(){this.js().ignoreAttributes(this.el,["val\
ue"]),this.preflightedWas=this.preflightedRefs(),this.errorRefsWas=this.errorRefs(),this.el.addEventListener("input",()=>this.maybeRemoveRequired()),this.maybeRemoveRequired()},updated(){let t=this.preflightedRefs(),
e=this.errorRefs();this.errorRefsWas!==e&&(this.errorRefsWas=e,e!==""&&this.__view().cancelSubmit(this.el.form)),this.preflightedWas!==t&&(this.preflightedWas=t,t===""&&this.__view().cancelSubmit(this.
el.form)),this.activeRefs()===""&&(this.el.value=""),this.maybeRemoveRequired(),this.el.dispatchEvent(new CustomEvent(it))}},Vn={mounted(){this.ref=this.el.getAttribute("data-phx-entry-ref"),this.inputEl=
document.getElementById(this.el.getAttribute(he)),this.url=O.getEntryDataURL(this.inputEl,this.ref),this.el.src=this.url},destroyed(){URL.revokeObjectURL(this.url)}},Jn={LiveFileUpload:Bn,LiveImgPreview:Vn,
FocusWrap:{mounted(){this.focusStart=this.el.firstElementChild,this.focusEnd=this.el.lastElementChild,this.focusStart.addEventListener("focus",t=>{if(!t.relatedTarget||!this.el.contains(t.relatedTarget)){
let e=t.target.nextElementSibling;q.attemptFocus(e)||q.focusFirst(e)}else q.focusLast(this.el)}),this.focusEnd.addEventListener("focus",t=>{if(!t.relatedTarget||!this.el.contains(t.relatedTarget)){let e=t.
target.previousElementSibling;q.attemptFocus(e)||q.focusLast(e)}else q.focusFirst(this.el)}),this.el.contains(document.activeElement)||(this.el.addEventListener("phx:show-end",()=>this.el.focus()),window.
getComputedStyle(this.el).display!=="none"&&q.focusFirst(this.el))}},InfiniteScroll:Nn},Wn=Jn,Dt=class{static onUnlock(t,e){let i=t.closest(`[${L}]`);if(!i)return e();let n=i.getAttribute(L);i.addEventListener(
`phx:undo-lock:${n}`,()=>{e()},{once:!0})}constructor(t){this.el=t,this.loadingRef=t.hasAttribute(De)?parseInt(t.getAttribute(De),10):null,this.lockRef=t.hasAttribute(L)?parseInt(t.getAttribute(L),10):
null}maybeUndo(t,e,i){if(!this.isWithin(t)){l.updatePrivate(this.el,Qt,[],n=>(n.push(t),n));return}this.undoLocks(t,e,i),this.undoLoading(t,e),l.updatePrivate(this.el,Qt,[],n=>n.filter(s=>{let r={detail:{
ref:s,event:e},bubbles:!0,cancelable:!1};return this.loadingRef&&this.loadingRef>s&&this.el.dispatchEvent(new CustomEvent(`phx:undo-loading:${s}`,r)),this.lockRef&&this.lockRef>s&&this.el.dispatchEvent(
new CustomEvent(`phx:undo-lock:${s}`,r)),s>t})),this.isFullyResolvedBy(t)&&this.el.removeAttribute(K)}isWithin(t){return!(this.loadingRef!==null&&this.loadingRef>t&&this.lockRef!==null&&this.lockRef>t)}undoLocks(t,e,i){
if(!this.isLockUndoneBy(t))return;let n=l.private(this.el,L);n&&(i(n),l.deletePrivate(this.el,L)),this.el.removeAttribute(L);let s={detail:{ref:t,event:e},bubbles:!0,cancelable:!1};this.el.dispatchEvent(
new CustomEvent(`phx:undo-lock:${this.lockRef}`,s))}undoLoading(t,e){if(!this.isLoadingUndoneBy(t)){this.canUndoLoading(t)&&this.el.classList.contains("phx-submit-loading")&&this.el.classList.remove("\
phx-change-loading");return}if(this.canUndoLoading(t)){this.el.removeAttribute(De);let i=this.el.getAttribute(Le),n=this.el.getAttribute(It);n!==null&&"readOnly"in this.el&&(this.el.readOnly=n==="true",
this.el.removeAttribute(It)),i!==null&&"disabled"in this.el&&(this.el.disabled=i==="true",this.el.removeAttribute(Le));let s=this.el.getAttribute(at);s!==null&&(this.el.textContent=s,this.el.removeAttribute(
at));let r={detail:{ref:t,event:e},bubbles:!0,cancelable:!1};this.el.dispatchEvent(new CustomEvent(`phx:undo-loading:${this.loadingRef}`,r))}Ti.forEach(i=>{(i!=="phx-submit-loading"||this.canUndoLoading(
t))&&l.removeClass(this.el,i)})}isLoadingUndoneBy(t){return this.loadingRef===null?!1:this.loadingRef<=t}isLockUndoneBy(t){return this.lockRef===null?!1:this.lockRef<=t}isFullyResolvedBy(t){return(this.
loadingRef===null||this.loadingRef<=t)&&(this.lockRef===null||this.lockRef<=t)}canUndoLoading(t){return this.lockRef===null||this.lockRef<=t}},qn=class{constructor(t,e,i){let n=new Set,s=new Set([...e.
children].map(o=>o.id)),r=[];Array.from(t.children).forEach(o=>{if(o.id&&(n.add(o.id),s.has(o.id))){let a=o.previousElementSibling&&o.previousElementSibling.id;r.push({elementId:o.id,previousElementId:a})}}),
this.containerId=e.id,this.updateType=i,this.elementsToModify=r,this.elementIdsToAdd=[...s].filter(o=>!n.has(o))}perform(){let t=l.byId(this.containerId);t&&(this.elementsToModify.forEach(e=>{e.previousElementId?
Ie(document.getElementById(e.previousElementId),i=>{Ie(document.getElementById(e.elementId),n=>{n.previousElementSibling&&n.previousElementSibling.id==i.id||i.insertAdjacentElement("afterend",n)})}):Ie(
document.getElementById(e.elementId),i=>{i.previousElementSibling==null||t.insertAdjacentElement("afterbegin",i)})}),this.updateType=="prepend"&&this.elementIdsToAdd.reverse().forEach(e=>{Ie(document.
getElementById(e),i=>t.insertAdjacentElement("afterbegin",i))}))}},vi=11;function Xn(t,e){var i=e.attributes,n,s,r,o,a;if(!(e.nodeType===vi||t.nodeType===vi)){for(var h=i.length-1;h>=0;h--)n=i[h],s=n.
name,r=n.namespaceURI,o=n.value,r?(s=n.localName||s,a=t.getAttributeNS(r,s),a!==o&&(n.prefix==="xmlns"&&(s=n.name),t.setAttributeNS(r,s,o))):(a=t.getAttribute(s),a!==o&&t.setAttribute(s,o));for(var c=t.
attributes,d=c.length-1;d>=0;d--)n=c[d],s=n.name,r=n.namespaceURI,r?(s=n.localName||s,e.hasAttributeNS(r,s)||t.removeAttributeNS(r,s)):e.hasAttribute(s)||t.removeAttribute(s)}}var Ze,zn="http://www.w3\
.org/1999/xhtml",U=typeof document>"u"?void 0:document,Kn=!!U&&"content"in U.createElement("template"),Gn=!!U&&U.createRange&&"createContextualFragment"in U.createRange();function Yn(t){var e=U.createElement(
"template");return e.innerHTML=t,e.content.childNodes[0]}function Qn(t){Ze||(Ze=U.createRange(),Ze.selectNode(U.body));var e=Ze.createContextualFragment(t);return e.childNodes[0]}function Zn(t){var e=U.
createElement("body");return e.innerHTML=t,e.childNodes[0]}function es(t){return t=t.trim(),Kn?Yn(t):Gn?Qn(t):Zn(t)}function et(t,e){var i=t.nodeName,n=e.nodeName,s,r;return i===n?!0:(s=i.charCodeAt(0),
r=n.charCodeAt(0),s<=90&&r>=97?i===n.toUpperCase():r<=90&&s>=97?n===i.toUpperCase():!1)}function ts(t,e){return!e||e===zn?U.createElement(t):U.createElementNS(e,t)}function is(t,e){for(var i=t.firstChild;i;){
var n=i.nextSibling;e.appendChild(i),i=n}return e}function St(t,e,i){t[i]!==e[i]&&(t[i]=e[i],t[i]?t.setAttribute(i,""):t.removeAttribute(i))}var bi={OPTION:function(t,e){var i=t.parentNode;if(i){var n=i.
nodeName.toUpperCase();n==="OPTGROUP"&&(i=i.parentNode,n=i&&i.nodeName.toUpperCase()),n==="SELECT"&&!i.hasAttribute("multiple")&&(t.hasAttribute("selected")&&!e.selected&&(t.setAttribute("selected","s\
elected"),t.removeAttribute("selected")),i.selectedIndex=-1)}St(t,e,"selected")},INPUT:function(t,e){St(t,e,"checked"),St(t,e,"disabled"),t.value!==e.value&&(t.value=e.value),e.hasAttribute("value")||
t.removeAttribute("value")},TEXTAREA:function(t,e){var i=e.value;t.value!==i&&(t.value=i);var n=t.firstChild;if(n){var s=n.nodeValue;if(s==i||!i&&s==t.placeholder)return;n.nodeValue=i}},SELECT:function(t,e){
if(!e.hasAttribute("multiple")){for(var i=-1,n=0,s=t.firstChild,r,o;s;)if(o=s.nodeName&&s.nodeName.toUpperCase(),o==="OPTGROUP")r=s,s=r.firstChild,s||(s=r.nextSibling,r=null);else{if(o==="OPTION"){if(s.
hasAttribute("selected")){i=n;break}n++}s=s.nextSibling,!s&&r&&(s=r.nextSibling,r=null)}t.selectedIndex=i}}},Ve=1,wi=11,yi=3,ki=8;function ue(){}function ns(t){if(t)return t.getAttribute&&t.getAttribute(
"id")||t.id}function ss(t){return function(i,n,s){if(s||(s={}),typeof n=="string")if(i.nodeName==="#document"||i.nodeName==="HTML"){var r=n;n=U.createElement("html"),n.innerHTML=r}else if(i.nodeName===
"BODY"){var o=n;n=U.createElement("html"),n.innerHTML=o;var a=n.querySelector("body");a&&(n=a)}else n=es(n);else n.nodeType===wi&&(n=n.firstElementChild);var h=s.getNodeKey||ns,c=s.onBeforeNodeAdded||
ue,d=s.onNodeAdded||ue,p=s.onBeforeElUpdated||ue,m=s.onElUpdated||ue,g=s.onBeforeNodeDiscarded||ue,u=s.onNodeDiscarded||ue,v=s.onBeforeElChildrenUpdated||ue,b=s.skipFromChildren||ue,I=s.addChild||function(y,k){
return y.appendChild(k)},$=s.childrenOnly===!0,M=s.keyedRoot===!0,j=Object.create(null),A=[];function E(y){A.push(y)}function x(y,k){if(y.nodeType===Ve)for(var R=y.firstChild;R;){var C=void 0;k&&(C=h(
R))?E(C):(u(R),R.firstChild&&x(R,k)),R=R.nextSibling}}function N(y,k,R){g(y)!==!1&&(k&&k.removeChild(y),u(y),x(y,R))}function f(y){if(y.nodeType===Ve||y.nodeType===wi)for(var k=y.firstChild;k;){var R=h(
k);R&&(j[R]=k),f(k),k=k.nextSibling}}f(i);function w(y){d(y);for(var k=y.firstChild;k;){var R=k.nextSibling,C=h(k);if(C){var _=j[C];_&&et(k,_)?(k.parentNode.replaceChild(_,k),V(_,k)):w(k)}else w(k);k=
R}}function B(y,k,R){for(;k;){var C=k.nextSibling;(R=h(k))?E(R):N(k,y,!0),k=C}}function V(y,k,R){var C=h(k);if(C&&delete j[C],!R){var _=p(y,k);if(_===!1||(_ instanceof HTMLElement&&(y=_,f(y)),t(y,k),m(
y),v(y,k)===!1))return}y.nodeName!=="TEXTAREA"?D(y,k):bi.TEXTAREA(y,k)}function D(y,k){var R=b(y,k),C=k.firstChild,_=y.firstChild,_e,oe,Re,ze,le;e:for(;C;){for(ze=C.nextSibling,_e=h(C);!R&&_;){if(Re=_.
nextSibling,C.isSameNode&&C.isSameNode(_)){C=ze,_=Re;continue e}oe=h(_);var Ke=_.nodeType,ce=void 0;if(Ke===C.nodeType&&(Ke===Ve?(_e?_e!==oe&&((le=j[_e])?Re===le?ce=!1:(y.insertBefore(le,_),oe?E(oe):N(
_,y,!0),_=le,oe=h(_)):ce=!1):oe&&(ce=!1),ce=ce!==!1&&et(_,C),ce&&V(_,C)):(Ke===yi||Ke==ki)&&(ce=!0,_.nodeValue!==C.nodeValue&&(_.nodeValue=C.nodeValue))),ce){C=ze,_=Re;continue e}oe?E(oe):N(_,y,!0),_=
Re}if(_e&&(le=j[_e])&&et(le,C))R||I(y,le),V(le,C);else{var vt=c(C);vt!==!1&&(vt&&(C=vt),C.actualize&&(C=C.actualize(y.ownerDocument||U)),I(y,C),w(C))}C=ze,_=Re}B(y,_,oe);var Gt=bi[y.nodeName];Gt&&Gt(y,
k)}function Ce(){for(var y=0,k=A.length;y<k;y++){var R=j[A[y]];R&&N(R,R.parentNode,!1)}}if(M&&!$){var Te=h(i),zt=h(n);if((Te||zt)&&Te!==zt)return n.actualize&&(n=n.actualize(i.ownerDocument||U)),u(i),
i.parentNode&&i.parentNode.replaceChild(n,i),w(n),x(i,!1),Ce(),n}var F=i,Xe=F.nodeType,Kt=n.nodeType;if(!$){if(Xe===Ve)Kt===Ve?et(i,n)||(u(i),F=is(i,ts(n.nodeName,n.namespaceURI))):F=n;else if(Xe===yi||
Xe===ki){if(Kt===Xe)return F.nodeValue!==n.nodeValue&&(F.nodeValue=n.nodeValue),F;F=n}}if(F===n)u(i);else{if(n.isSameNode&&n.isSameNode(F))return;V(F,n,$),Ce()}return!$&&F!==i&&i.parentNode&&(F.actualize&&
(F=F.actualize(i.ownerDocument||U)),i.parentNode.replaceChild(F,i)),F}}var rs=ss(Xn),Ht=rs,tt=class{constructor(t,e,i,n,s,r={}){this.view=t,this.liveSocket=t.liveSocket,this.container=e,this.rootID=t.
root.id,this.html=i,this.streams=n,this.streamInserts={},this.streamComponentRestore={},this.targetCID=s,this.pendingRemoves=[],this.phxRemove=this.liveSocket.binding("remove"),this.targetContainer=s?
l.getComponent(this.view.id,s):e,this.beforeUpdatedCallbacks=[],this.afterAddedCallbacks=[],this.afterUpdatedCallbacks=[],this.afterPhxChildAddedCallbacks=[],this.afterDiscardedCallbacks=[],this.afterTransitionsDiscardedCallbacks=
[],this.withChildren=r.withChildren||r.undoRef!==void 0||!1,this.undoRef=r.undoRef??null}beforeUpdated(t){this.beforeUpdatedCallbacks.push(t)}afterAdded(t){this.afterAddedCallbacks.push(t)}afterUpdated(t){
this.afterUpdatedCallbacks.push(t)}afterPhxChildAdded(t){this.afterPhxChildAddedCallbacks.push(t)}afterDiscarded(t){this.afterDiscardedCallbacks.push(t)}afterTransitionsDiscarded(t){this.afterTransitionsDiscardedCallbacks.
push(t)}markPrunableContentForRemoval(){let t=this.liveSocket.binding(ht);l.all(this.container,`[${t}=append] > *, [${t}=prepend] > *`,e=>{e.setAttribute(Zt,"")})}perform(t){let{view:e,liveSocket:i,html:n,
container:s}=this,r=(A,E,x,N)=>e.logError(A,E,x,N),o=this.targetContainer;if(this.targetCID){let A=o.closest(`[${L}]`);if(A&&!A.isSameNode(o)&&e.ownsElement(A)){let E=l.private(A,L);if(E&&(o=E.querySelector(
`[data-phx-component="${this.targetCID}"]`),!o))return}}let a=i.getActiveElement(),{selectionStart:h,selectionEnd:c}=a&&l.hasSelectionRange(a)?a:{},d=i.binding(ht),p=i.binding(Pt),m=i.binding(xt),g=i.
binding(fn),u=i.binding(vn),v=[],b=[],I=[],$=[],M=null,j=(A,E,x=this.withChildren)=>{let N={childrenOnly:A.getAttribute(G)===null&&!x,keyedRoot:A.getAttribute(G)!=null,getNodeKey:f=>!(f instanceof Element)||
l.isPhxDestroyed(f)?null:t?f.id:l.private(f,"clientsideIdAttribute")?f.getAttribute(Rt):f.id||f.getAttribute(Rt),skipFromChildren:f=>f.getAttribute(d)===nt,addChild:(f,w)=>{let{ref:B,streamAt:V}=this.
getStreamInsert(w);if(B===void 0)return f.appendChild(w);if(this.setStreamRef(w,B),V===0)f.insertAdjacentElement("afterbegin",w);else if(V===-1){let D=f.lastElementChild;if(D&&!D.hasAttribute(Ue)){let Ce=f.
querySelector(`:scope > :not([${Ue}])`);f.insertBefore(w,Ce)}else f.appendChild(w)}else if(V>0){let D=f.children[V]??null;f.insertBefore(w,D)}},onBeforeNodeAdded:f=>{if(!(f instanceof Element))return f;
if(this.getStreamInsert(f)?.updateOnly&&!this.streamComponentRestore[f.id])return!1;l.maintainPrivateHooks(f,f,p,m);let w=f;return this.streamComponentRestore[f.id]&&(w=this.streamComponentRestore[f.id],
delete this.streamComponentRestore[f.id],j(w,f,!0)),w},onNodeAdded:f=>{if(!(f instanceof Element)){v.push(f);return}this.maybeReOrderStream(f,!0),l.isPortalTemplate(f)&&$.push(()=>this.teleport(f,j)),
f instanceof HTMLImageElement&&f.srcset?f.srcset=f.srcset:f instanceof HTMLVideoElement&&f.autoplay&&f.play(),l.isNowTriggerFormExternal(f,g)&&(M=f),(l.isPhxChild(f)&&e.ownsElement(f)||l.isPhxSticky(f)&&
e.ownsElement(f.parentNode))&&this.trackAfterPhxChildAdded(f),f.nodeName==="SCRIPT"&&f.hasAttribute(st)&&(f=this.handleRuntimeHook(f,E)),v.push(f)},onNodeDiscarded:f=>this.onNodeDiscarded(f),onBeforeNodeDiscarded:f=>{
if(!(f instanceof Element)||f.getAttribute(Zt)!==null)return!0;if(f.parentElement!==null&&f.id&&l.isPhxUpdate(f.parentElement,d,[nt,"append","prepend"])||f.getAttribute(Ee)||this.maybePendingRemove(f)||
this.skipCIDSibling(f))return!1;if(l.isPortalTemplate(f)){let w=document.getElementById(f.content.firstElementChild?.id||"");w&&(w.remove(),N.onNodeDiscarded(w),this.view.dropPortalElementId(w.id))}return!0},
onElUpdated:f=>{l.isNowTriggerFormExternal(f,g)&&(M=f),b.push(f),this.maybeReOrderStream(f,!1)},onBeforeElUpdated:(f,w)=>{l.syncPendingAttrs(f,w),l.maintainPrivateHooks(f,w,p,m),l.cleanChildNodes(w,d,
r);let B=a&&f.isSameNode(a)&&l.isEditableInput(f),V=B&&this.isChangedSelect(f,w);if(this.skipCIDSibling(w))return this.maybeCloneLockedElement(f,B),this.copyNestedPrivateLock(f,w),this.maybeReOrderStream(
f),!1;if(l.isPhxSticky(f))return[ie,ke,ae].map(D=>[D,f.getAttribute(D),w.getAttribute(D)]).forEach(([D,Ce,Te])=>{Te&&Ce!==Te&&f.setAttribute(D,Te)}),!1;if(l.isIgnored(f,d)||f.form&&f.form.isSameNode(M))
return this.trackBeforeUpdated(f,w),l.mergeAttrs(f,w,{isIgnored:l.isIgnored(f,d)}),b.push(f),l.applyStickyOperations(f),!1;if(f.type==="number"&&f.validity&&f.validity.badInput)return!1;if(f=this.maybeCloneLockedElement(
f,B),l.isPhxChild(w)){let D=f.getAttribute(ie);return l.mergeAttrs(f,w,{exclude:[ke]}),D!==""&&f.setAttribute(ie,D),f.setAttribute(ae,this.rootID),l.applyStickyOperations(f),!1}return this.copyNestedPrivateLock(
f,w),l.copyPrivates(w,f),l.isPortalTemplate(w)?($.push(()=>this.teleport(w,j)),f.content.replaceChildren(w.content.cloneNode(!0)),!1):B&&f.type!=="hidden"&&!V&&!w.hasAttribute(u)?(this.trackBeforeUpdated(
f,w),l.mergeFocusedInput(f,w),l.syncAttrsToProps(f),b.push(f),l.applyStickyOperations(f),!1):(V&&f.blur(),l.isPhxUpdate(w,d,["append","prepend"])&&I.push(new qn(f,w,w.getAttribute(d))),l.syncAttrsToProps(
w),l.applyStickyOperations(w),this.trackBeforeUpdated(f,w),f)}};Ht(A,E,N)};if(this.trackBeforeUpdated(s,s),i.time("morphdom",()=>{this.streams.forEach(([E,x,N,f])=>{x.forEach(([w,B,V,D])=>{this.streamInserts[w]=
{ref:E,streamAt:B,limit:V,reset:f,updateOnly:D}}),f!==void 0&&l.all(document,`[${Ue}="${E}"]`,w=>{this.removeStreamChildElement(w)}),N.forEach(w=>{let B=document.getElementById(w);B&&this.removeStreamChildElement(
B)})}),t&&l.all(this.container,`[${d}=${nt}]`).filter(E=>this.view.ownsElement(E)).forEach(E=>{Array.from(E.children).forEach(x=>{this.removeStreamChildElement(x,!0)})}),j(o,n);let A=0;for(;$.length>0&&
A<5;){let E=$.slice();$=[],E.forEach(x=>x()),A++}this.view.portalElementIds.forEach(E=>{let x=document.getElementById(E);if(x){let N=x.getAttribute(pe);N&&(document.getElementById(N)||(x.remove(),this.
onNodeDiscarded(x),this.view.dropPortalElementId(E)))}})}),i.isDebugEnabled()&&(xn(r),Ln(this.streamInserts,r),Array.from(document.querySelectorAll("input[name=id]")).forEach(A=>{A instanceof HTMLInputElement&&
A.form&&r("dom.form-input-name-id",`Detected an input with name="id" inside a form! This will cause problems when patching the DOM.
`,{el:A},{attribution:"app"})})),I.length>0&&i.time("post-morph append/prepend restoration",()=>{I.forEach(A=>A.perform())}),i.silenceEvents(()=>l.restoreFocus(a,h,c)),l.dispatchEvent(document,"phx:up\
date"),v.forEach(A=>this.trackAfterAdded(A)),b.forEach(A=>this.trackAfterUpdated(A)),this.transitionPendingRemoves(),M){i.unload();let A=l.private(M,"submitter");if(A&&A.name&&o.contains(A)){let E=document.
createElement("input");E.type="hidden";let x=A.getAttribute("form");x&&E.setAttribute("form",x),E.name=A.name,E.value=A.value,A.parentElement.insertBefore(E,A)}Object.getPrototypeOf(M).submit.call(M)}
return!0}trackBeforeUpdated(t,e){this.beforeUpdatedCallbacks.forEach(i=>i(t,e))}trackAfterAdded(t){this.afterAddedCallbacks.forEach(e=>e(t))}trackAfterUpdated(t){this.afterUpdatedCallbacks.forEach(e=>e(
t))}trackAfterPhxChildAdded(t){this.afterPhxChildAddedCallbacks.forEach(e=>e(t))}trackAfterDiscarded(t){this.afterDiscardedCallbacks.forEach(e=>e(t))}trackAfterTransitionsDiscarded(t){this.afterTransitionsDiscardedCallbacks.
forEach(e=>e(t))}onNodeDiscarded(t){(l.isPhxChild(t)||l.isPhxSticky(t))&&this.liveSocket.destroyViewByEl(t),this.trackAfterDiscarded(t)}maybePendingRemove(t){return t.getAttribute&&t.getAttribute(this.
phxRemove)!==null?(this.pendingRemoves.push(t),!0):!1}removeStreamChildElement(t,e=!1){!e&&!this.view.ownsElement(t)||(this.streamInserts[t.id]?(this.streamComponentRestore[t.id]=t,t.remove()):this.maybePendingRemove(
t)||(t.remove(),this.onNodeDiscarded(t)))}getStreamInsert(t){return(t.id?this.streamInserts[t.id]:{})||{}}setStreamRef(t,e){l.putSticky(t,Ue,i=>i.setAttribute(Ue,e))}maybeReOrderStream(t,e=!1){let{ref:i,
streamAt:n,reset:s}=this.getStreamInsert(t);if(n!==void 0&&(this.setStreamRef(t,i),!(!s&&!e)&&t.parentElement)){if(n===0)this.moveOrInsertBefore(t.parentElement,t,t.parentElement.firstElementChild);else if(n>
0){let r=Array.from(t.parentElement.children),o=r.indexOf(t);if(n>=r.length-1)this.moveOrInsertBefore(t.parentElement,t,null);else{let a=r[n];o>n?this.moveOrInsertBefore(t.parentElement,t,a):this.moveOrInsertBefore(
t.parentElement,t,a.nextElementSibling)}}this.maybeLimitStream(t)}}moveOrInsertBefore(t,e,i){if(typeof t.moveBefore=="function")try{t.moveBefore(e,i);return}catch{}t.insertBefore(e,i)}maybeLimitStream(t){
let{limit:e}=this.getStreamInsert(t);if(e!==null){let i=Array.from(t.parentElement.children);e<0&&i.length>e*-1?i.slice(0,i.length+e).forEach(n=>this.removeStreamChildElement(n)):e>=0&&i.length>e&&i.slice(
e).forEach(n=>this.removeStreamChildElement(n))}}transitionPendingRemoves(){let{pendingRemoves:t,liveSocket:e}=this;t.length>0&&e.transitionRemoves(t,this.view,()=>{t.forEach(i=>{let n=l.firstPhxChild(
i);n&&e.destroyViewByEl(n),i.remove()}),this.trackAfterTransitionsDiscarded(t)})}isChangedSelect(t,e){return!(t instanceof HTMLSelectElement)||t.multiple?!1:t.options.length!==e.options.length?!0:(e.value=
t.value,!t.isEqualNode(e))}skipCIDSibling(t){return t.nodeType===Node.ELEMENT_NODE&&t.hasAttribute(Pi)}maybeCloneLockedElement(t,e){if(!t.hasAttribute(K))return t;let i=new Dt(t);if(!t.hasAttribute(L)||
this.undoRef!==null&&i.isLockUndoneBy(this.undoRef))return t;l.applyStickyOperations(t);let n=t.hasAttribute(L)?l.private(t,L)||t.cloneNode(!0):null;return n?(l.putPrivate(t,L,n),e?t:n):t}copyNestedPrivateLock(t,e){
this.undoRef===null||!l.private(e,L)||l.putPrivate(t,L,l.private(e,L))}teleport(t,e){let i=t.getAttribute(Ut),n=document.querySelector(i);if(!n)throw new Error("portal target with selector "+i+" not f\
ound");let s=t.content.firstElementChild;if(this.skipCIDSibling(s))return;if(!s?.id)throw new Error("phx-portal template must have a single root element with ID!");let r=document.getElementById(s.id),
o;r?(n.contains(r)||n.appendChild(r),o=r):(o=document.createElementNS(s.namespaceURI,s.localName),n.appendChild(o)),s.setAttribute(Ee,this.view.id),s.setAttribute(pe,t.id),e(o,s.cloneNode(!0),!0),s.removeAttribute(
Ee),s.removeAttribute(pe),this.view.pushPortalElementId(s.id)}handleRuntimeHook(t,e){let i=t.getAttribute(st),n=t.hasAttribute("nonce")?t.getAttribute("nonce"):null;if(t.hasAttribute("nonce")){let r=document.
createElement("template");r.innerHTML=e,n=r.content.querySelector(`script[${st}="${CSS.escape(i)}"]`)?.getAttribute("nonce")??null}let s=document.createElement("script");return s.textContent=t.textContent,
l.mergeAttrs(s,t,{isIgnored:!1}),n&&(s.nonce=n),t.replaceWith(s),s}},os=new Set(["area","base","br","col","command","embed","hr","img","input","keygen","link","meta","param","source","track","wbr"]),as=new Set(
["'",'"']),Di=(t,e,i)=>{let n,s,r,o,a,h,c,d,p=t.match(/^(\s*(?:<!--.*?-->\s*)*)<([^\s\/>]+)/);if(p===null)throw new Error(`malformed html ${t}`);for(n=p[0].length,r=p[1],a=p[2],h=n,n;n<t.length&&t.charAt(
n)!==">";n++)if(t.charAt(n)==="="){let u=t.slice(n-3,n)===" id";n++;let v=t.charAt(n);if(as.has(v)){let b=n;for(n++,n;n<t.length&&t.charAt(n)!==v;n++);if(u){c=t.slice(b+1,n);break}}}let m=t.length-1;for(s=
!1;m>=r.length+a.length;){let u=t.charAt(m);if(s)u==="-"&&t.slice(m-3,m)==="<!-"?(s=!1,m-=4):m-=1;else if(u===">"&&t.slice(m-2,m)==="--")s=!0,m-=3;else{if(u===">")break;m-=1}}o=t.slice(m+1,t.length);let g=Object.
keys(e).map(u=>e[u]===!0?u:`${u}="${e[u]}"`).join(" ");if(i){let u=c?` id="${c}"`:"";os.has(a)?d=`<${a}${u}${g===""?"":" "}${g}/>`:d=`<${a}${u}${g===""?"":" "}${g}></${a}>`}else{let u=t.slice(h,m+1);d=
`<${a}${g===""?"":" "}${g}${u}`}return[d,r,o]},lt=class{constructor(t,e){this.html="",this.pending=[]}get length(){let t=this.html.length;for(let e=0;e<this.pending.length;e++)t+=this.pending[e].length;
return t}write(t){this.html+=t}toString(){return this.html}beginRoot(){this.pending.push(this.html),this.html=""}endRoot(t,e){let[i,n,s]=Di(this.html,t,e);this.html=this.pending.pop()+n+i+s}enter(t,e,i){}exit(){}beginKeyedEntry(t){}endKeyedEntry(){}},
Ct=Symbol("all changed"),hs=class extends lt{constructor(t,e){super(t,e),this.frames=[],this.cursors=[],this.diff=this.cursorFor(t,e)}static preMerge(t){return Ii(t)}cursorFor(t,e){if(t)return e===null?
t:t[H]&&t[H][e]}onEnter(t){}onExit(t){}currentDiff(){return this.cursors.length>0?this.cursors[this.cursors.length-1]:this.diff}enter(t,e,i){let n=this.diffFor(this.currentDiff(),e),s={node:t,index:e,
statics:i,changed:n!==void 0};this.cursors.push(n),this.frames.push(s),this.onEnter(s)}exit(){this.cursors.pop(),this.onExit(this.frames.pop())}beginKeyedEntry(t){this.cursors.push(this.keyedEntry(this.
currentDiff(),t))}endKeyedEntry(){this.cursors.pop()}keyedEntry(t,e){let i=this.diffFor(t,P);if(i===Ct||i===void 0)return i;let n=i[e];return Array.isArray(n)?n[1]:typeof n=="number"?void 0:n}diffFor(t,e){
if(t!=null)return t===Ct||t[W]!==void 0?Ct:t[e]}},Ai=class{static extract(t){let{[di]:e,[ci]:i,[ui]:n}=t;return delete t[di],delete t[ci],delete t[ui],{diff:t,title:n,reply:e||null,events:i||[]}}constructor(t,e,i=()=>lt){
this.viewId=t,this.rendered={},this.magicId=0,this.bufferClass=i,this.initialMerge=!0,this.mergeDiff(e),this.initialMerge=!1}parentViewId(){return this.viewId}toString(t){let{buffer:e,streams:i}=this.
recursiveToString(this.rendered,this.rendered[H],t,!0,{},null);return{buffer:e,streams:i}}recursiveToString(t,e=t[H],i,n,s,r){i=i?new Set(i):null;let o=this.bufferClass(),[a,h]=this.bufferPreMerge,c=new o(
a===o?h:void 0,r),d={buffer:c,components:e,onlyCids:i,streams:new Set};return this.toOutputBuffer(t,null,d,n,s),{buffer:c.toString(),streams:d.streams}}componentCIDs(t){return Object.keys(t[H]||{}).map(
e=>parseInt(e))}isComponentOnlyDiff(t){return t[H]?Object.keys(t).length===1:!1}getComponent(t,e){return t[H][e]}resetRender(t){this.rendered[H][t]&&(this.rendered[H][t].reset=!0)}mergeDiff(t){let e=this.
bufferClass();this.bufferPreMerge=[e,!this.initialMerge&&e.preMerge?e.preMerge(t):void 0];let i=t[H],n={};if(delete t[H],this.rendered=this.mutableMerge(this.rendered,t),this.rendered[H]=this.rendered[H]||
{},i){let s=this.rendered[H];for(let r in i)i[r]=this.cachedFindComponent(r,i[r],s,i,n);for(let r in i)s[r]=i[r];t[H]=i}}cachedFindComponent(t,e,i,n,s){if(s[t])return s[t];{let r,o,a=e[W];if(fe(a)){let h;
a>0?h=this.cachedFindComponent(a,n[a],i,n,s):h=i[-a],o=h[W],r=this.cloneMerge(h,e,!0),r[W]=o}else r=e[W]!==void 0||i[t]===void 0?e:this.cloneMerge(i[t],e,!1);return s[t]=r,r}}mutableMerge(t,e){return e[W]!==
void 0?e:(this.doMutableMerge(t,e),t)}doMutableMerge(t,e){if(e[P])this.mergeKeyed(t,e);else for(let i in e){let n=e[i],s=t[i];ve(n)&&n[W]===void 0&&ve(s)?this.doMutableMerge(s,n):t[i]=n}t[Et]&&(t.newRender=
!0)}clone(t){return Ii(t)}mergeKeyed(t,e){let i=e[P][li]&&this.clone(t);if(Object.entries(e[P]).forEach(([n,s])=>{if(!(n===ee||n===li))if(Array.isArray(s)){let[r,o]=s;t[P][n]=i[P][r],this.doMutableMerge(
t[P][n],o)}else if(typeof s=="number"){let r=s;t[P][n]=i[P][r]}else typeof s=="object"&&(t[P][n]||(t[P][n]={}),this.doMutableMerge(t[P][n],s))}),e[P][ee]<t[P][ee])for(let n=e[P][ee];n<t[P][ee];n++)delete t[P][n];
t[P][ee]=e[P][ee],e[xe]&&(t[xe]=e[xe]),e[de]&&(t[de]=e[de])}cloneMerge(t,e,i){let n;if(e[P])n=this.clone(t),this.mergeKeyed(n,e),i&&this.pruneInternalIds(n);else{n={...t,...e};for(let s in n){let r=e[s],
o=t[s];ve(r)&&r[W]===void 0&&ve(o)?n[s]=this.cloneMerge(o,r,i):r===void 0&&ve(o)&&(n[s]=this.cloneMerge(o,{},i))}}return i?this.deleteInternalIds(n):t[Et]&&(n.newRender=!0),n}pruneInternalIds(t){for(let e in t)
ve(t[e])&&this.pruneInternalIds(t[e]);this.deleteInternalIds(t)}deleteInternalIds(t){delete t.magicId,delete t.newRender}componentToString(t){let{buffer:e,streams:i}=this.recursiveCIDToString(this.rendered[H],
t,null),[n,s,r]=Di(e,{});return{buffer:n,streams:i}}pruneCIDs(t){t.forEach(e=>delete this.rendered[H][e])}get(){return this.rendered}isNewFingerprint(t={}){return!!t[W]}templateStatic(t,e){return typeof t==
"number"?e[t]:t}nextMagicID(){return this.magicId++,`m${this.magicId}-${this.parentViewId()}`}toOutputBuffer(t,e,i,n,s={}){if(t[P])return this.comprehensionToBuffer(t,e,i,n);t[de]&&(e=t[de],delete t[de]);
let{[W]:r}=t;r=this.templateStatic(r,e),t[W]=r;let o=t[Et];if(o&&i.buffer.beginRoot(),n&&o&&!t.magicId&&(t.newRender=!0,t.magicId=this.nextMagicID()),this.dynamicsToBuffer(t,r,e,i,n),o){let a=!1,h;n||
t.magicId?(a=n&&!t.newRender,h={[Rt]:t.magicId,...s}):h=s,a&&(h[Pi]=!0),i.buffer.endRoot(h,a),t.newRender=!1}}dynamicsToBuffer(t,e,i,n,s){let r=n.buffer;for(let o=0;o<e.length-1;o++)r.write(e[o]),r.enter(
t,o,e),this.dynamicToBuffer(t[o],i,n,s),r.exit();r.write(e[e.length-1])}comprehensionToBuffer(t,e,i,n){let s=e||t[de],r=this.templateStatic(t[W],e);t[W]=r,delete t[de];for(let o=0;o<t[P][ee];o++)i.buffer.
beginKeyedEntry(o),this.dynamicsToBuffer(t[P][o],r,s,i,n),i.buffer.endKeyedEntry();if(t[xe]){let o=t[xe],[a,h,c,d]=o;(t[P][ee]>0||c.length>0||d)&&(delete t[xe],t[P]={[ee]:0},i.streams.add(o))}}dynamicToBuffer(t,e,i,n){
if(typeof t=="number"){let{buffer:s,streams:r}=this.recursiveCIDToString(i.components,t,i.onlyCids);i.buffer.write(s);for(let o of r)i.streams.add(o)}else ve(t)?this.toOutputBuffer(t,e,i,n,{}):i.buffer.
write(t)}recursiveCIDToString(t,e,i){if(t[e]){let n=t[e],s={[G]:e,[Oe]:this.viewId},r=i&&!i.has(e);n.newRender=!r,n.magicId=`c${e}-${this.parentViewId()}`;let o=!n.reset,{buffer:a,streams:h}=this.recursiveToString(
n,t,i,o,s,e);return delete n.reset,{buffer:a,streams:h}}else throw te("render.missing-component",`no component for CID ${e}`,{cid:e,components:t},{viewId:this.viewId,attribution:"internal"}),new Error(
"Cannot continue render due to missing component: "+e)}},Je=[],Ei=200,ls={exec(t,e,i,n,s,r){let[o,a]=r||[null,{callback:r&&r.callback}];(Array.isArray(i)?i:typeof i=="string"&&i.startsWith("[")?JSON.parse(
i):[[o,a]]).forEach(([c,d])=>{c===o&&(d={...a,...d},d.callback=d.callback||a.callback),this.filterToEls(n.liveSocket,s,d).forEach(p=>{this[`exec_${c}`](t,e,i,n,s,p,d)})})},isVisible(t){return!!(t.offsetWidth||
t.offsetHeight||t.getClientRects().length>0)},isInViewport(t){let e=t.getBoundingClientRect(),i=window.innerHeight||document.documentElement.clientHeight,n=window.innerWidth||document.documentElement.
clientWidth;return e.right>0&&e.bottom>0&&e.left<n&&e.top<i},exec_exec(t,e,i,n,s,r,{attr:o,to:a}){let h=r.getAttribute(o);if(!h)throw new Error(`expected ${o} to contain JS command on "${a}"`);n.liveSocket.
execJS(r,h,e)},exec_dispatch(t,e,i,n,s,r,{event:o,detail:a,bubbles:h,blocking:c}){if(a=a||{},a.dispatcher=s,c){let d=new Promise((p,m)=>{a.done=p});n.liveSocket.asyncTransition(d)}l.dispatchEvent(r,o,
{detail:a,bubbles:h})},exec_push(t,e,i,n,s,r,o){let{event:a,data:h,target:c,page_loading:d,loading:p,value:m,dispatcher:g,callback:u}=o,v={loading:p,value:m,target:c,page_loading:!!d,originalEvent:t},
b=e==="change"&&g?g:s,I=c||b.getAttribute(n.binding("target"))||b,$=(M,j)=>{if(M.isConnected())if(e==="change"){let{newCid:A,_target:E}=o;E=E||(l.isFormAssociated(s)?s.name:void 0),E&&(v._target=E),M.
pushInput(s,j,A,a||i,v,u)}else if(e==="submit"){let{submitter:A}=o;M.submitForm(s,j,a||i,A,v,u)}else M.pushEvent(e,s,j,a||i,h,v,u)};o.targetView&&o.targetCtx?$(o.targetView,o.targetCtx):n.withinTargets(
I,$)},exec_navigate(t,e,i,n,s,r,{href:o,replace:a}){n.liveSocket.historyRedirect(t,o,a?"replace":"push",null,s)},exec_patch(t,e,i,n,s,r,{href:o,replace:a}){n.liveSocket.pushHistoryPatch(t,o,a?"replace":
"push",s)},exec_focus(t,e,i,n,s,r){q.attemptFocus(r),window.requestAnimationFrame(()=>{window.requestAnimationFrame(()=>q.attemptFocus(r))})},exec_focus_first(t,e,i,n,s,r){q.focusFirstInteractive(r)||
q.focusFirst(r),window.requestAnimationFrame(()=>{window.requestAnimationFrame(()=>q.focusFirstInteractive(r)||q.focusFirst(r))})},exec_push_focus(t,e,i,n,s,r){n.isDestroyed()||Je.push({el:r||s,view:n})},
exec_pop_focus(t,e,i,n,s,r){if(n.isDestroyed())return;let o=Je.pop();if(o){let{el:a}=o;a.focus(),window.requestAnimationFrame(()=>{window.requestAnimationFrame(()=>a.focus())})}},dropFocus(t){let e=0;
for(let i=Je.length-1;i>=0;i--)Je[i].view===t&&(Je.splice(i,1),e++);return e},exec_add_class(t,e,i,n,s,r,{names:o,transition:a,time:h,blocking:c}){this.addOrRemoveClasses(r,o,[],a,h,n,c)},exec_remove_class(t,e,i,n,s,r,{
names:o,transition:a,time:h,blocking:c}){this.addOrRemoveClasses(r,[],o,a,h,n,c)},exec_toggle_class(t,e,i,n,s,r,{names:o,transition:a,time:h,blocking:c}){this.toggleClasses(r,o,a,h,n,c)},exec_toggle_attr(t,e,i,n,s,r,{
attr:[o,a,h]}){this.toggleAttr(r,o,a,h)},exec_ignore_attrs(t,e,i,n,s,r,{attrs:o}){this.ignoreAttrs(r,o)},exec_transition(t,e,i,n,s,r,{time:o,transition:a,blocking:h}){this.addOrRemoveClasses(r,[],[],a,
o,n,h)},exec_toggle(t,e,i,n,s,r,{display:o,ins:a,outs:h,time:c,blocking:d}){this.toggle(e,n,r,o,a,h,c,d)},exec_show(t,e,i,n,s,r,{display:o,transition:a,time:h,blocking:c}){this.show(e,n,r,o,a,h,c)},exec_hide(t,e,i,n,s,r,{
display:o,transition:a,time:h,blocking:c}){this.hide(e,n,r,o,a,h,c)},exec_set_attr(t,e,i,n,s,r,{attr:[o,a]}){this.setOrRemoveAttrs(r,[[o,a]],[])},exec_remove_attr(t,e,i,n,s,r,{attr:o}){this.setOrRemoveAttrs(
r,[],[o])},ignoreAttrs(t,e){l.putPrivate(t,"JS:ignore_attrs",{apply:(i,n)=>{let s=Array.from(i.attributes),r=s.map(o=>o.name);Array.from(n.attributes).filter(o=>!r.includes(o.name)).forEach(o=>{l.attributeIgnored(
o,e)&&n.removeAttribute(o.name)}),s.forEach(o=>{l.attributeIgnored(o,e)&&n.setAttribute(o.name,o.value)})}})},onBeforeElUpdated(t,e){let i=l.private(t,"JS:ignore_attrs");i&&i.apply(t,e)},show(t,e,i,n,s,r,o){
this.isVisible(i)||this.toggle(t,e,i,n,s,null,r,o)},hide(t,e,i,n,s,r,o){this.isVisible(i)&&this.toggle(t,e,i,n,null,s,r,o)},toggle(t,e,i,n,s,r,o,a){o=o??Ei;let[h,c,d]=s||[[],[],[]],[p,m,g]=r||[[],[],[]];
if(h.length>0||p.length>0)if(this.isVisible(i)){let u=()=>{this.addOrRemoveClasses(i,m,h.concat(c).concat(d)),window.requestAnimationFrame(()=>{this.addOrRemoveClasses(i,p,[]),window.requestAnimationFrame(
()=>this.addOrRemoveClasses(i,g,m))})},v=()=>{this.addOrRemoveClasses(i,[],p.concat(g)),l.putSticky(i,"toggle",b=>b.style.display="none"),i.dispatchEvent(new Event("phx:hide-end"))};i.dispatchEvent(new Event(
"phx:hide-start")),a===!1?(u(),setTimeout(v,o)):e.transition(o,u,v)}else{if(t==="remove")return;let u=()=>{this.addOrRemoveClasses(i,c,p.concat(m).concat(g));let b=n||this.defaultDisplay(i);window.requestAnimationFrame(
()=>{this.addOrRemoveClasses(i,h,[]),window.requestAnimationFrame(()=>{l.putSticky(i,"toggle",I=>I.style.display=b),this.addOrRemoveClasses(i,d,c)})})},v=()=>{this.addOrRemoveClasses(i,[],h.concat(d)),
i.dispatchEvent(new Event("phx:show-end"))};i.dispatchEvent(new Event("phx:show-start")),a===!1?(u(),setTimeout(v,o)):e.transition(o,u,v)}else this.isVisible(i)?window.requestAnimationFrame(()=>{i.dispatchEvent(
new Event("phx:hide-start")),l.putSticky(i,"toggle",u=>u.style.display="none"),i.dispatchEvent(new Event("phx:hide-end"))}):window.requestAnimationFrame(()=>{i.dispatchEvent(new Event("phx:show-start"));
let u=n||this.defaultDisplay(i);l.putSticky(i,"toggle",v=>v.style.display=u),i.dispatchEvent(new Event("phx:show-end"))})},toggleClasses(t,e,i,n,s,r){window.requestAnimationFrame(()=>{let[o,a]=l.getSticky(
t,"classes",[[],[]]),h=e.filter(d=>o.indexOf(d)<0&&!t.classList.contains(d)),c=e.filter(d=>a.indexOf(d)<0&&t.classList.contains(d));this.addOrRemoveClasses(t,h,c,i,n,s,r)})},toggleAttr(t,e,i,n){t.hasAttribute(
e)?n!==void 0?t.getAttribute(e)===i?this.setOrRemoveAttrs(t,[[e,n]],[]):this.setOrRemoveAttrs(t,[[e,i]],[]):this.setOrRemoveAttrs(t,[],[e]):this.setOrRemoveAttrs(t,[[e,i]],[])},addOrRemoveClasses(t,e,i,n,s,r,o){
s=s??Ei;let[a,h,c]=n||[[],[],[]];if(a.length>0){let d=()=>{this.addOrRemoveClasses(t,h,[].concat(a).concat(c)),window.requestAnimationFrame(()=>{this.addOrRemoveClasses(t,a,[]),window.requestAnimationFrame(
()=>this.addOrRemoveClasses(t,c,h))})},p=()=>this.addOrRemoveClasses(t,e.concat(c),i.concat(a).concat(h));o===!1?(d(),setTimeout(p,s)):r.transition(s,d,p);return}window.requestAnimationFrame(()=>{let[
d,p]=l.getSticky(t,"classes",[[],[]]),m=e.filter(b=>d.indexOf(b)<0&&!t.classList.contains(b)),g=i.filter(b=>p.indexOf(b)<0&&t.classList.contains(b)),u=d.filter(b=>i.indexOf(b)<0).concat(m),v=p.filter(
b=>e.indexOf(b)<0).concat(g);l.putSticky(t,"classes",b=>(b.classList.remove(...v),b.classList.add(...u),[u,v]))})},setOrRemoveAttrs(t,e,i){let[n,s]=l.getSticky(t,"attrs",[[],[]]),r=e.map(([h,c])=>h).concat(
i),o=n.filter(([h,c])=>!r.includes(h)).concat(e),a=s.filter(h=>!r.includes(h)).concat(i);e.some(([h,c])=>h==="id"&&t.getAttribute("id")!==c)&&l.putPrivate(t,"clientsideIdAttribute",!0),l.putSticky(t,"\
attrs",h=>(a.forEach(c=>h.removeAttribute(c)),o.forEach(([c,d])=>h.setAttribute(c,d)),[o,a]))},hasAllClasses(t,e){return e.every(i=>t.classList.contains(i))},isToggledOut(t,e){return!this.isVisible(t)||
this.hasAllClasses(t,e)},filterToEls(t,e,{to:i}){let n=()=>{if(typeof i=="string")return document.querySelectorAll(i);if(i.closest){let s=e.closest(i.closest);return s?[s]:[]}else if(i.inner)return e.
querySelectorAll(i.inner)};return i?t.jsQuerySelectorAll(e,i,n):[e]},defaultDisplay(t){return{tr:"table-row",td:"table-cell"}[t.tagName.toLowerCase()]||"block"},transitionClasses(t){if(!t)return null;
let[e,i,n]=Array.isArray(t)?t:[t.split(" "),[],[]];return e=Array.isArray(e)?e:e.split(" "),i=Array.isArray(i)?i:i.split(" "),n=Array.isArray(n)?n:n.split(" "),[e,i,n]}},S=ls,Hi=(t,e)=>({exec(i,n){t.execJS(
i,n,e)},show(i,n={}){let s=t.owner(i);S.show(e,s,i,n.display,S.transitionClasses(n.transition),n.time,n.blocking)},hide(i,n={}){let s=t.owner(i);S.hide(e,s,i,null,S.transitionClasses(n.transition),n.time,
n.blocking)},toggle(i,n={}){let s=t.owner(i),r=S.transitionClasses(n.in),o=S.transitionClasses(n.out);S.toggle(e,s,i,n.display,r,o,n.time,n.blocking)},addClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(
" "),o=t.owner(i);S.addOrRemoveClasses(i,r,[],S.transitionClasses(s.transition),s.time,o,s.blocking)},removeClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(" "),o=t.owner(i);S.addOrRemoveClasses(i,[],
r,S.transitionClasses(s.transition),s.time,o,s.blocking)},toggleClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(" "),o=t.owner(i);S.toggleClasses(i,r,S.transitionClasses(s.transition),s.time,o,s.blocking)},
transition(i,n,s={}){let r=t.owner(i);S.addOrRemoveClasses(i,[],[],S.transitionClasses(n),s.time,r,s.blocking)},setAttribute(i,n,s){S.setOrRemoveAttrs(i,[[n,s]],[])},removeAttribute(i,n){S.setOrRemoveAttrs(
i,[],[n])},toggleAttribute(i,n,s,r){S.toggleAttr(i,n,s,r)},push(i,n,s={}){t.withinOwners(i,r=>{let{value:o,...a}=s,h=o||{},c=new CustomEvent("phx:exec",{detail:{sourceElement:i}});S.exec(c,e,n,r,i,["p\
ush",{data:h,...a}])})},navigate(i,n={}){fi(i,"navigate");let s=new CustomEvent("phx:exec");t.historyRedirect(s,i,n.replace?"replace":"push",null,null)},patch(i,n={}){fi(i,"patch");let s=new CustomEvent(
"phx:exec");t.pushHistoryPatch(s,i,n.replace?"replace":"push",null)},ignoreAttributes(i,n){S.ignoreAttrs(i,Array.isArray(n)?n:[n])}}),Tt="hookId",Si="deadHook",cs=1,be=class Mi{get liveSocket(){return this.
__liveSocket()}static makeID(){return cs++}static elementID(e){return l.private(e,Tt)}static deadHook(e){return l.private(e,Si)===!0}constructor(e,i,n){if(this.el=i,this.__attachView(e),this.__listeners=
new Set,this.__isDisconnected=!1,l.putPrivate(this.el,Tt,Mi.makeID()),e&&e.isDead&&l.putPrivate(this.el,Si,!0),n){let s=new Set(["el","liveSocket","__view","__listeners","__isDisconnected","constructo\
r","js","pushEvent","pushEventTo","handleEvent","removeHandleEvent","upload","uploadTo","__mounted","__updated","__beforeUpdate","__destroyed","__reconnected","__disconnected","__cleanup__"]);for(let o in n)
Object.prototype.hasOwnProperty.call(n,o)&&(this[o]=n[o],s.has(o)&&console.warn(`Hook object for element #${i.id} overwrites core property '${o}'!`));["mounted","beforeUpdate","updated","destroyed","d\
isconnected","reconnected"].forEach(o=>{n[o]&&typeof n[o]=="function"&&(this[o]=n[o])})}}__attachView(e){e?(this.__view=()=>e,this.__liveSocket=()=>e.liveSocket):(this.__view=()=>{throw new Error(`hoo\
k not yet attached to a live view: ${this.el.outerHTML}`)},this.__liveSocket=()=>{throw new Error(`hook not yet attached to a live view: ${this.el.outerHTML}`)})}mounted(){}beforeUpdate(e){}updated(){}destroyed(){}disconnected(){}reconnected(){}__mounted(){
this.mounted()}__updated(){this.updated()}__beforeUpdate(e){this.beforeUpdate(e)}__destroyed(){this.destroyed(),l.deletePrivate(this.el,Tt)}__reconnected(){this.__isDisconnected&&(this.__isDisconnected=
!1,this.reconnected())}__disconnected(){this.__isDisconnected||(this.__isDisconnected=!0,this.disconnected())}js(){return{...Hi(this.__view().liveSocket,"hook"),exec:e=>{this.__view().liveSocket.execJS(
this.el,e,"hook")}}}pushEvent(e,i,n){let s=this.__view().pushHookEvent(this.el,null,e,i||{});if(n===void 0)return s.then(({reply:r})=>r);s.then(({reply:r,ref:o})=>n(r,o),()=>{})}pushEventTo(e,i,n,s){if(s===
void 0){let r=[];this.__view().withinTargets(e,(a,h)=>{r.push({view:a,targetCtx:h})});let o=r.map(({view:a,targetCtx:h})=>a.pushHookEvent(this.el,h,i,n||{}));return Promise.allSettled(o)}this.__view().
withinTargets(e,(r,o)=>{r.pushHookEvent(this.el,o,i,n||{}).then(({reply:a,ref:h})=>s(a,h),()=>{})})}handleEvent(e,i){let n={event:e,callback:s=>i(s.detail)};return window.addEventListener(`phx:${e}`,n.
callback),this.__listeners.add(n),n}removeHandleEvent(e){window.removeEventListener(`phx:${e.event}`,e.callback),this.__listeners.delete(e)}upload(e,i){return this.__view().dispatchUploads(null,e,i)}uploadTo(e,i,n){
return this.__view().withinTargets(e,(s,r)=>{s.dispatchUploads(r,i,n)})}__cleanup__(){this.__listeners.forEach(e=>this.removeHandleEvent(e))}},ds=(t,e)=>{let i=t.endsWith("[]"),n=i?t.slice(0,-2):t;return n=
n.replace(/([^\[\]]+)(\]?$)/,`${e}$1$2`),i&&(n+="[]"),n},us=class Fi{static closestView(e){let i=e.closest(qe);return i?l.private(i,"view"):null}constructor(e,i,n,s=null,r=null){this.rendered=null,this.
isDead=!1,this.liveSocket=i,this.flash=s,this.parent=n,this.root=n?n.root:this,this.el=e;let o=l.private(this.el,"view");if(o!==void 0&&o.isDead!==!0)throw this.logError("view.duplicate-binding",`The \
DOM element for this view has already been bound to a view.

        An element can only ever be associated with a single view!
        Please ensure that you are not trying to initialize multiple LiveSockets on the same page.
        This could happen if you're accidentally trying to render your root layout more than once.
        Ensure that the template set on the LiveView is different than the root layout.
      `,{view:o},{attribution:"app"}),new Error("Cannot bind multiple views to the same DOM element.");l.putPrivate(this.el,"view",this),this.id=this.el.id,this.el.setAttribute(ae,this.root.id),this.ref=
0,this.lastAckRef=null,this.childJoins=0,this.loaderTimer=null,this.disconnectedTimer=null,this.pendingDiffs=[],this.pendingForms=new Set,this.activeUploaders=new Set,this.redirect=!1,this.href=null,this.
joinCount=this.parent?this.parent.joinCount-1:0,this.joinAttempts=0,this.joinPending=!0,this.destroyed=!1,this.joinCallback=function(a){a&&a()},this.stopCallback=function(){},this.pendingJoinOps=[],this.
viewHooks={},this.formSubmits=[],this.children=this.parent?null:{},this.root.children[this.id]={},this.formsForRecovery={},this.channel=this.liveSocket.channel(`lv:${this.id}`,()=>{let a=this.href&&this.
expandURL(this.href);return{redirect:this.redirect?a:void 0,url:this.redirect?void 0:a||void 0,params:this.connectParams(r),session:this.getSession(),static:this.getStatic(),flash:this.flash??void 0,sticky:this.
el.hasAttribute(Lt)}}),this.portalElementIds=new Set}setHref(e){this.href=e}setRedirect(e){this.redirect=!0,this.href=e}isMain(){return this.el.hasAttribute(Ft)}connectParams(e){let i=this.liveSocket.
params(this.el),n=l.all(document,`[${this.binding(cn)}]`).map(s=>"src"in s&&s.src||"href"in s&&s.href).filter(s=>typeof s=="string");return n.length>0&&(i._track_static=n),i._mounts=this.joinCount,i._mount_attempts=
this.joinAttempts,i._live_referer=e??void 0,this.joinAttempts++,i}isConnected(){return this.channel.canPush()}getSession(){return this.el.getAttribute(ie)}getStatic(){let e=this.el.getAttribute(ke);return e===
""?null:e}destroy(e=function(){}){S.dropFocus(this),this.destroyAllChildren(),this.destroyPortalElements(),this.destroyed=!0,this.activeUploaders.forEach(n=>n.cancel()),this.activeUploaders.clear(),l.
deletePrivate(this.el,"view"),delete this.root.children[this.id],this.parent&&delete this.root.children[this.parent.id][this.id],this.loaderTimer!=null&&clearTimeout(this.loaderTimer);let i=()=>{e();for(let n in this.
viewHooks)this.destroyHook(this.viewHooks[n])};l.markPhxChildDestroyed(this.el),this.log("destroyed",()=>["the child has been removed from the parent"],{code:"view.child-destroyed"}),this.channel.leave().
receive("ok",i).receive("error",i).receive("timeout",i)}setContainerClasses(...e){this.el.classList.remove(ei,me,Pe,ti,Fe),this.el.classList.add(...e)}showLoader(e){if(this.loaderTimer!=null&&clearTimeout(
this.loaderTimer),e)this.loaderTimer=setTimeout(()=>this.showLoader(),e);else{for(let i in this.viewHooks)this.viewHooks[i].__disconnected();this.setContainerClasses(me)}}execAll(e){l.all(this.el,`[${e}\
]`,i=>this.liveSocket.execJS(i,i.getAttribute(e)))}hideLoader(){this.loaderTimer!=null&&clearTimeout(this.loaderTimer),this.disconnectedTimer!=null&&clearTimeout(this.disconnectedTimer),this.setContainerClasses(
ei),this.execAll(this.binding("connected"))}triggerReconnected(){for(let e in this.viewHooks)this.viewHooks[e].__reconnected()}log(e,i,n){this.liveSocket.log(this,e,i,n)}logError(e,i,n,s={attribution:"\
unknown"}){te(e,i,n,{viewId:this.id??this.el.id,...s})}transition(e,i,n=function(){}){this.liveSocket.transition(e,i,n)}withinTargets(e,i,n=document){if(e instanceof HTMLElement||e instanceof SVGElement)
return this.liveSocket.owner(e,s=>i(s,e));if(fe(e))l.findComponent(this.id,e,n)?i(this,typeof e=="number"?e:parseInt(e)):this.logError("event.missing-component-target",`no component found matching phx\
-target of ${e}`,{target:e});else{let s=Array.from(n.querySelectorAll(e));s.length===0&&this.logError("event.missing-selector-target",`nothing found matching the phx-target selector "${e}"`,{target:e},
{attribution:"app"}),s.forEach(r=>this.liveSocket.owner(r,o=>i(o,r)))}}applyDiff(e,i,n){let s=rt(i);this.log(e,()=>["received diff",s],{code:`view.diff-${e}`,metadata:()=>({diff:s})});let{diff:r,reply:o,
events:a,title:h}=Ai.extract(i),c=a.reduce((p,m)=>(m.length===3&&m[2]==!0?p.pre.push(m.slice(0,-1)):p.post.push(m),p),{pre:[],post:[]});this.liveSocket.dispatchEvents(c.pre);let d=()=>{n({diff:r,reply:o,
events:c.post}),(typeof h=="string"||e=="mount"&&this.isMain())&&window.requestAnimationFrame(()=>l.putTitle(h))};"onDocumentPatch"in this.liveSocket.domCallbacks?this.liveSocket.triggerDOM("onDocumen\
tPatch",[d]):d()}onJoin(e){let{rendered:i,container:n,liveview_version:s,pid:r}=e;if(n){let[o,a]=n;this.el=l.replaceRootContainer(this.el,o,a),l.putPrivate(this.el,"view",this)}this.childJoins=0,this.
joinPending=!0,this.flash=null,this.root===this&&(this.formsForRecovery=this.getFormsForRecovery()),this.isMain()&&window.history.state===null&&J.pushState("replace",{type:"patch",id:this.id,position:this.
liveSocket.currentHistoryPosition}),s!==this.liveSocket.version()&&console.warn(`LiveView asset version mismatch. JavaScript version ${this.liveSocket.version()} vs. server ${s}. To avoid issues, plea\
se ensure that your assets use the same version as the server.`),r&&this.el.setAttribute(bn,r),J.dropLocal(this.liveSocket.localStorage,window.location.pathname,Ci),this.applyDiff("mount",i,({diff:o,events:a})=>{
this.rendered=new Ai(this.id,o,()=>this.liveSocket.RenderingBuffer);let[h,c]=this.renderContainer(null,"join");this.dropPendingRefs(),this.joinCount++,this.joinAttempts=0,this.maybeRecoverForms(h,()=>{
this.onJoinComplete(e,h,c,a)})})}dropPendingRefs(){l.all(document,`[${K}="${this.refSrc()}"]`,e=>{e.removeAttribute(De),e.removeAttribute(K),e.removeAttribute(L)})}onJoinComplete({live_patch:e},i,n,s){
if(this.joinCount>1||this.parent&&!this.parent.isJoinPending())return this.applyJoinPatch(e,i,n,s);l.findPhxChildrenInFragment(i,this.id).filter(o=>{let a=o.id&&this.el.querySelector(`[id="${o.id}"]`),
h=a&&a.getAttribute(ke);return h&&o.setAttribute(ke,h),a&&a.setAttribute(ae,this.root.id),this.joinChild(o)}).length===0?this.parent?(this.root.pendingJoinOps.push([this,()=>this.applyJoinPatch(e,i,n,
s)]),this.parent.ackJoin(this)):(this.onAllChildJoinsComplete(),this.applyJoinPatch(e,i,n,s)):this.root.pendingJoinOps.push([this,()=>this.applyJoinPatch(e,i,n,s)])}attachTrueDocEl(){let e=l.byId(this.
id);if(!e)throw new Error("unable to find root element for view");this.el=e,l.putPrivate(this.el,"view",this),this.el.setAttribute(ae,this.root.id)}execNewMounted(e=document){let i=this.binding(Pt),n=this.
binding(xt);this.all(e,`[${i}], [${n}]`,s=>{l.maintainPrivateHooks(s,s,i,n),this.maybeAddNewHook(s)}),this.all(e,`[${this.binding(ge)}], [data-phx-${ge}]`,s=>{this.maybeAddNewHook(s)}),this.all(e,`[${this.
binding(ri)}]`,s=>{this.maybeMounted(s)})}all(e,i,n){l.all(e,i,s=>{this.ownsElement(s)&&n(s)})}applyJoinPatch(e,i,n,s){this.joinCount>1&&this.pendingJoinOps.length&&(this.pendingJoinOps.forEach(o=>typeof o==
"function"&&o()),this.pendingJoinOps=[]),this.attachTrueDocEl();let r=new tt(this,this.el,i,n,null);if(r.markPrunableContentForRemoval(),this.performPatch(r,!1,!0),this.joinNewChildren(),this.execNewMounted(),
this.joinPending=!1,this.liveSocket.dispatchEvents(s),this.applyPendingUpdates(),e){let{kind:o,to:a}=e;this.liveSocket.historyPatch(a,o)}this.hideLoader(),this.joinCount>1&&this.triggerReconnected(),this.
stopCallback()}triggerBeforeUpdateHook(e,i){this.liveSocket.triggerDOM("onBeforeElUpdated",[e,i]);let n=this.getHook(e),s=n&&l.isIgnored(e,this.binding(ht));if(n&&!e.isEqualNode(i)&&!(s&&On(e.dataset,
i.dataset)))return n.__beforeUpdate(i),n}maybeMounted(e){let i=e.getAttribute(this.binding(ri)),n=i&&l.private(e,"mounted");i&&!n&&(this.liveSocket.execJS(e,i),l.putPrivate(e,"mounted",!0))}maybeAddNewHook(e){
let i=this.addHook(e);i&&i.__mounted()}performPatch(e,i,n=!1){let s=[],r=!1,o=new Set,a=new Set;this.liveSocket.triggerDOM("onPatchStart",[e.targetContainer]),e.afterAdded(d=>{this.liveSocket.triggerDOM(
"onNodeAdded",[d]);let p=this.binding(Pt),m=this.binding(xt);l.maintainPrivateHooks(d,d,p,m),this.maybeAddNewHook(d),d.getAttribute&&this.maybeMounted(d)}),e.afterPhxChildAdded(d=>{l.isPhxSticky(d)?this.
liveSocket.joinRootViews():r=!0});let h=this.binding(ge),c=`data-phx-${ge}`;return e.beforeUpdated((d,p)=>{let m=this.triggerBeforeUpdateHook(d,p);m?d.hasAttribute(h)&&d.getAttribute(h)!==p.getAttribute(
h)?(this.destroyHook(m),p.getAttribute(h)&&a.add(p.id)):o.add(d.id):p.id&&p.getAttribute&&!this.getHook(d)&&(p.getAttribute(h)||p.getAttribute(c))&&a.add(p.id),S.onBeforeElUpdated(d,p)}),e.afterUpdated(
d=>{if(o.has(d.id)){let p=this.getHook(d);p&&p.__updated()}else a.has(d.id)&&this.maybeAddNewHook(d)}),e.afterDiscarded(d=>{d.nodeType===Node.ELEMENT_NODE&&s.push(d)}),e.afterTransitionsDiscarded(d=>this.
afterElementsRemoved(d,i)),e.perform(n),this.afterElementsRemoved(s,i),this.liveSocket.triggerDOM("onPatchEnd",[e.targetContainer]),r}afterElementsRemoved(e,i){let n=[];e.forEach(s=>{let r=l.all(s,`[${Oe}\
="${this.id}"][${G}]`),o=l.all(s,`[${this.binding(ge)}], [data-phx-hook]`);r.concat(s).forEach(a=>{let h=this.componentID(a);fe(h)&&n.indexOf(h)===-1&&a.getAttribute(Oe)===this.id&&n.push(h)}),o.concat(
s).forEach(a=>{let h=this.getHook(a);h&&this.destroyHook(h)})}),i&&this.maybePushComponentsDestroyed(n)}joinNewChildren(){l.findPhxChildren(document,this.id).forEach(e=>this.joinChild(e))}maybeRecoverForms(e,i){
let n=this.binding("change"),s=this.root.formsForRecovery,r=document.createElement("template");if(r.innerHTML=e,!r.content.firstElementChild)return i();l.all(r.content,`[${Ut}]`).forEach(h=>{h instanceof
HTMLTemplateElement&&r.content.firstElementChild?.appendChild(h.content.firstElementChild)});let o=r.content.firstElementChild;o.id=this.id,o.setAttribute(ae,this.root.id),o.setAttribute(ie,this.getSession()),
o.setAttribute(ke,this.getStatic()??""),this.parent&&o.setAttribute(Ae,this.parent.id),l.putPrivate(o,"view",this);let a=l.all(r.content,"form").filter(h=>h.id&&s[h.id]).filter(h=>!this.pendingForms.has(
h.id)).filter(h=>s[h.id].getAttribute(n)===h.getAttribute(n)).map(h=>[s[h.id],h]);if(a.length===0)return i();a.forEach(([h,c],d)=>{this.pendingForms.add(c.id),this.pushFormRecovery(h,c,r.content.firstElementChild,
()=>{this.pendingForms.delete(c.id),d===a.length-1&&i()})})}getChildById(e){return this.root.children[this.id][e]}getDescendentByEl(e){return e.id===this.id?this:this.children&&this.children[e.getAttribute(
Ae)]?.[e.id]}destroyDescendent(e){for(let i in this.root.children)for(let n in this.root.children[i])if(n===e)return this.root.children[i][n].destroy()}joinChild(e){if(!this.getChildById(e.id)){let n=new Fi(
e,this.liveSocket,this);return this.root.children[this.id][n.id]=n,n.join(),this.childJoins++,!0}}isJoinPending(){return this.joinPending}ackJoin(e){this.childJoins--,this.childJoins===0&&(this.parent?
this.parent.ackJoin(this):this.onAllChildJoinsComplete())}onAllChildJoinsComplete(){this.pendingForms.clear(),this.formsForRecovery={},this.joinCallback(()=>{this.pendingJoinOps.forEach(([e,i])=>{e.isDestroyed()||
i()}),this.pendingJoinOps=[]})}update(e,i,n=!1){if(this.isJoinPending()||this.liveSocket.hasPendingLink()&&this.root.isMain())return n||this.pendingDiffs.push({diff:e,events:i,joinCount:this.joinCount}),
!1;this.rendered.mergeDiff(e);let s=!1;return this.rendered.isComponentOnlyDiff(e)?this.liveSocket.time("component patch complete",()=>{l.findExistingParentCIDs(this.id,this.rendered.componentCIDs(e)).
forEach(o=>{this.componentPatch(this.rendered.getComponent(e,o),o)&&(s=!0)})}):pi(e)||this.liveSocket.time("full patch complete",()=>{let[r,o]=this.renderContainer(e,"update"),a=new tt(this,this.el,r,
o,null);s=this.performPatch(a,!0)}),this.liveSocket.dispatchEvents(i),s&&this.joinNewChildren(),!0}renderContainer(e,i){return this.liveSocket.time(`toString diff (${i})`,()=>{let n=this.el.tagName,s=e?
this.rendered.componentCIDs(e):null,{buffer:r,streams:o}=this.rendered.toString(s);return[`<${n}>${r}</${n}>`,o]})}componentPatch(e,i){if(pi(e))return!1;let{buffer:n,streams:s}=this.rendered.componentToString(
i),r=new tt(this,this.el,n,s,i);return this.performPatch(r,!0)}getHook(e){return this.viewHooks[be.elementID(e)]}addHook(e){let i=be.elementID(e);if(!(e.getAttribute&&!this.ownsElement(e)))if(i&&!this.
viewHooks[i]){if(be.deadHook(e))return;let n=l.getCustomElHook(e)||this.logError("hook.custom-element-missing-hook",`no hook found for custom element: ${e.id}`,{el:e},{attribution:"app"});return this.
viewHooks[i]=n,n.__attachView(this),n}else{if(i||!e.getAttribute)return;{let n=e.getAttribute(`data-phx-${ge}`)||e.getAttribute(this.binding(ge));if(!n)return;let s=this.liveSocket.getHookDefinition(n);
if(s){if(!e.id){this.logError("hook.missing-id",`no DOM ID for hook "${n}". Hooks require a unique ID on each element.`,{el:e,hookName:n},{attribution:"app"});return}let r;try{if(typeof s=="function"&&
s.prototype instanceof be)r=new s(this,e);else if(typeof s=="object"&&s!==null)r=new be(this,e,s);else{this.logError("hook.invalid-definition",`Invalid hook definition for "${n}". Expected a class ext\
ending ViewHook or an object definition.`,{el:e,hookName:n},{attribution:"app"});return}}catch(o){let a=o instanceof Error?o.message:String(o);this.logError("hook.creation-failed",`Failed to create ho\
ok "${n}": ${a}`,{el:e,hookName:n,error:o},{attribution:"app"});return}return this.viewHooks[be.elementID(r.el)]=r,r}else n!==null&&this.logError("hook.unknown",`unknown hook found for "${n}"`,{el:e,hookName:n},
{attribution:"app"})}}}destroyHook(e){let i=be.elementID(e.el);e.__destroyed(),e.__cleanup__(),delete this.viewHooks[i]}applyPendingUpdates(){this.pendingDiffs=this.pendingDiffs.filter(({diff:e,events:i,
joinCount:n})=>n!==this.joinCount?(this.log("update",()=>["discarded diff from previous join",e],{code:"view.stale-diff-discarded",metadata:()=>({joinCount:n,currentJoinCount:this.joinCount})}),!1):!this.
update(e,i,!0)),this.eachChild(e=>e.applyPendingUpdates())}eachChild(e){let i=this.root.children[this.id]||{};for(let n in i)e(this.getChildById(n))}onChannel(e,i){this.liveSocket.onChannel(this.channel,
e,n=>{this.isJoinPending()&&!["redirect","live_redirect"].includes(e)?this.joinCount>1?this.pendingJoinOps.push(()=>i(n)):this.root.pendingJoinOps.push([this,()=>i(n)]):this.liveSocket.requestDOMUpdate(
()=>i(n))})}bindChannel(){this.liveSocket.onChannel(this.channel,"diff",e=>{this.liveSocket.requestDOMUpdate(()=>{this.applyDiff("update",e,({diff:i,events:n})=>this.update(i,n))})}),this.onChannel("r\
edirect",({to:e,flash:i})=>this.onRedirect({to:e,flash:i})),this.onChannel("live_patch",e=>this.onLivePatch(e)),this.onChannel("live_redirect",e=>this.onLiveRedirect(e)),this.channel.onError(e=>this.onError(
e)),this.channel.onClose(e=>this.onClose(e))}destroyAllChildren(){this.eachChild(e=>e.destroy())}onLiveRedirect(e){let{to:i,kind:n,flash:s}=e,r=this.expandURL(i),o=new CustomEvent("phx:server-navigate",
{detail:{to:i,kind:n,flash:s}});this.liveSocket.historyRedirect(o,r,n,s)}onLivePatch(e){let{to:i,kind:n}=e;this.href=this.expandURL(i),this.liveSocket.historyPatch(i,n)}expandURL(e){return e.startsWith(
"/")?`${window.location.protocol}//${window.location.host}${e}`:e}onRedirect({to:e,flash:i,reloadToken:n}){this.liveSocket.redirect(e,i??null,n??null)}isDestroyed(){return this.destroyed}joinDead(){this.
isDead=!0}join(e){this.showLoader(this.liveSocket.loaderTimeout),this.bindChannel(),this.isMain()&&(this.stopCallback=this.liveSocket.withPageLoading({to:this.href,kind:"initial"})),this.joinCallback=
i=>{i=i||function(){},e?e(this.joinCount,i):i()},this.wrapPush(()=>this.channel.join(),{ok:i=>this.liveSocket.requestDOMUpdate(()=>this.onJoin(i)),error:i=>this.onJoinError(i),timeout:()=>this.onJoinError(
{reason:"timeout"})})}onJoinError(e){if(e.events&&this.liveSocket.dispatchEvents(e.events),e.reason==="reload"){this.log("error",()=>[`failed mount with ${e.status}. Falling back to page reload`,e],{code:"\
view.mount-reload",level:"error",metadata:()=>({status:e.status}),context:{attribution:"app"}}),this.onRedirect({to:this.liveSocket.main.href,reloadToken:e.token});return}else if(e.reason==="unauthori\
zed"||e.reason==="stale"){this.log("error",()=>["unauthorized live_redirect. Falling back to page request",e],{code:"view.unauthorized-live-redirect",level:"error",metadata:()=>({reason:e.reason}),context:{
attribution:"app"}}),this.onRedirect({to:this.liveSocket.main.href,flash:this.flash});return}if((e.redirect||e.live_redirect)&&(this.joinPending=!1,this.channel.leave()),e.redirect)return this.onRedirect(
e.redirect);if(e.live_redirect)return this.onLiveRedirect(e.live_redirect);let i=e.reason==="timeout",n=i||e.source==="transport"?"network":"app";if(this.log("error",()=>[i?"join timed out":"unable to\
 join",e],{code:i?"view.join-timeout":"view.join-failed",level:"error",metadata:()=>i?{error:e}:{response:e},context:{attribution:n}}),this.isMain())this.displayError([me,Pe,Fe],{unstructuredError:e,errorKind:"\
server"}),this.liveSocket.isConnected()&&this.liveSocket.reloadWithJitter(this);else{if(this.joinAttempts>=At){this.root.displayError([me,Pe,Fe],{unstructuredError:e,errorKind:"server"}),this.log("err\
or",()=>[`giving up trying to mount after ${At} tries`,e],{code:"view.mount-attempts-exhausted",level:"error",metadata:()=>({attempts:At,response:e})}),this.destroy();return}let s=l.byId(this.el.id);s?
(l.mergeAttrs(s,this.el),this.displayError([me,Pe,Fe],{unstructuredError:e,errorKind:"server"}),this.el=s):this.destroy()}}onClose(e){if(!this.isDestroyed()){if(this.isMain()&&this.liveSocket.hasPendingLink()&&
e!=="leave")return this.liveSocket.reloadWithJitter(this);this.destroyAllChildren(),this.liveSocket.dropActiveElement(this),this.liveSocket.isUnloaded()&&this.showLoader(An)}}onError(e){this.onClose(e),
this.liveSocket.isConnected()&&this.log("error",()=>["view crashed",e],{code:"view.crashed",level:"error",metadata:()=>({reason:e}),context:{attribution:"app"}}),this.liveSocket.isUnloaded()||(this.liveSocket.
isConnected()?this.displayError([me,Pe,Fe],{unstructuredError:e,errorKind:"server"}):this.displayError([me,Pe,ti],{unstructuredError:e,errorKind:"client"}))}displayError(e,i={}){this.isMain()&&l.dispatchEvent(
window,"phx:page-loading-start",{detail:{to:this.href,kind:"error",...i}}),this.showLoader(),this.setContainerClasses(...e),this.delayedDisconnected()}delayedDisconnected(){this.disconnectedTimer=setTimeout(
()=>{this.execAll(this.binding("disconnected"))},this.liveSocket.disconnectedTimeout)}wrapPush(e,i){let n=this.liveSocket.getLatencySim(),s=n?r=>setTimeout(()=>!this.isDestroyed()&&r(),n):r=>!this.isDestroyed()&&
r();s(()=>{e().receive("ok",r=>s(()=>i.ok&&i.ok(r))).receive("error",r=>s(()=>i.error&&i.error(r))).receive("timeout",()=>s(()=>i.timeout&&i.timeout()))})}pushWithReply(e,i,n){if(!this.isConnected())return Promise.
resolve({type:"error",error:"no connection",context:{attribution:"network"}});let[s,[r],o]=e?e({payload:n}):[null,[],{}],a=this.joinCount,h=function(){};return o.page_loading&&(h=this.liveSocket.withPageLoading(
{kind:"element",target:r})),typeof n.cid!="number"&&delete n.cid,new Promise(c=>{this.wrapPush(()=>this.channel.push(i,n,Cn),{ok:d=>{s!==null&&(this.lastAckRef=s);let p=m=>{d.redirect&&this.onRedirect(
d.redirect),d.live_patch&&this.onLivePatch(d.live_patch),d.live_redirect&&this.onLiveRedirect(d.live_redirect),h(),c({type:"ok",resp:d,reply:m,ref:s})};d.diff?this.liveSocket.requestDOMUpdate(()=>{this.
applyDiff("update",d.diff,({diff:m,reply:g,events:u})=>{s!==null&&this.undoRefs(s,n.event),this.update(m,u),p(g)})}):(s!==null&&this.undoRefs(s,n.event),p(null))},error:d=>{h(),c({type:"error",error:`\
failed with reason: ${JSON.stringify(d)}`,context:{attribution:"app"}})},timeout:()=>{h(),c({type:"error",error:"push timeout",context:{attribution:"network"}}),this.joinCount===a&&this.liveSocket.reloadWithJitter(
this,()=>{this.log("timeout",()=>["received timeout while communicating with server. Falling back to hard refresh for recovery"],{code:"view.push-timeout-recovery",level:"error",context:{attribution:"\
network"}})})}})})}undoRefs(e,i,n){if(!this.isConnected())return;let s=`[${K}="${this.refSrc()}"]`;n?(n=new Set(n),l.all(document,s,r=>{n&&!n.has(r)||(l.all(r,s,o=>this.undoElRef(o,e,i)),this.undoElRef(
r,e,i))})):l.all(document,s,r=>this.undoElRef(r,e,i))}undoElRef(e,i,n){new Dt(e).maybeUndo(i,n,r=>{let o=new tt(this,e,r,new Set,null,{undoRef:i}),a=this.performPatch(o,!0);l.all(e,`[${K}="${this.refSrc()}\
"]`,h=>this.undoElRef(h,i,n)),a&&this.joinNewChildren()})}refSrc(){return this.el.id}putRef(e,i,n,s={}){let r=this.ref++,o=this.binding(ii);if(s.loading){let a=l.all(document,s.loading).map(h=>({el:h,
lock:!0,loading:!0}));e=e.concat(a)}for(let{el:a,lock:h,loading:c}of e){if(!h&&!c)throw new Error("putRef requires lock or loading");if(a.setAttribute(K,this.refSrc()),c&&a.setAttribute(De,r.toString()),
h&&a.setAttribute(L,r.toString()),!c||s.submitter&&!(a===s.submitter||a===s.form))continue;let d=new Promise(u=>{a.addEventListener(`phx:undo-lock:${r}`,()=>u(g),{once:!0})}),p=new Promise(u=>{a.addEventListener(
`phx:undo-loading:${r}`,()=>u(g),{once:!0})});a.classList.add(`phx-${n}-loading`);let m=a.getAttribute(o);m!==null&&(a.getAttribute(at)||a.setAttribute(at,a.textContent||""),m!==""&&(a.textContent=m),
a.setAttribute(Le,a.getAttribute(Le)||("disabled"in a?String(a.disabled):"")),a.setAttribute("disabled",""));let g={event:i,eventType:n,ref:r,isLoading:c,isLocked:h,lockElements:e.filter(({lock:u})=>u).
map(({el:u})=>u),loadingElements:e.filter(({loading:u})=>u).map(({el:u})=>u),unlock:u=>{u=Array.isArray(u)?u:[u],this.undoRefs(r,i,u)},lockComplete:d,loadingComplete:p,lock:u=>new Promise(v=>{if(this.
isAcked(r))return v(g);u.setAttribute(L,r),u.setAttribute(K,this.refSrc()),u.addEventListener(`phx:undo-lock:${r}`,()=>v(g),{once:!0})})};s.payload&&(g.payload=s.payload),s.target&&(g.target=s.target),
s.originalEvent&&(g.originalEvent=s.originalEvent),a.dispatchEvent(new CustomEvent("phx:push",{detail:g,bubbles:!0,cancelable:!1})),i&&a.dispatchEvent(new CustomEvent(`phx:push:${i}`,{detail:g,bubbles:!0,
cancelable:!1}))}return[r,e.map(({el:a})=>a),s]}isAcked(e){return this.lastAckRef!==null&&this.lastAckRef>=e}componentID(e){let i=e.getAttribute&&e.getAttribute(G);return i?parseInt(i):null}targetComponentID(e,i,n={}){
if(fe(i))return i;let s=n.target||e.getAttribute(this.binding("target"));return fe(s)?typeof s=="number"?s:parseInt(s):i&&(s!==null||n.target)?this.closestComponentID(i):null}closestComponentID(e){return fe(
e)?e:e?Ie(e.closest(`[${G}],[${pe}]`),i=>{if(i.hasAttribute(G))return this.ownsElement(i)&&this.componentID(i);if(i.hasAttribute(pe)){let n=l.byId(i.getAttribute(pe));return this.closestComponentID(n)}}):
null}pushHookEvent(e,i,n,s){if(!this.isConnected())return this.log("hook",()=>["unable to push hook event. LiveView not connected",{event:n,payload:s}],{code:"hook.push-disconnected",metadata:()=>({event:n,
payload:s}),context:{attribution:"network"}}),Promise.reject(new Error("unable to push hook event. LiveView not connected"));let r=()=>this.putRef([{el:e,loading:!0,lock:!0}],n,"hook",{payload:s,target:i});
return this.pushWithReply(r,"event",{type:"hook",event:n,value:s,cid:this.closestComponentID(i)}).then(o=>{if(o.type==="error")throw new Error("Failed to push hook event: "+o.error);return{reply:o.reply,
ref:o.ref}})}extractMeta(e,i,n){let s=this.binding("value-");for(let r=0;r<e.attributes.length;r++){i||(i={});let o=e.attributes[r].name;o.startsWith(s)&&(i[o.replace(s,"")]=e.getAttribute(o))}if(e.value!==
void 0&&!(e instanceof HTMLFormElement)&&(i||(i={}),i.value=e.value,e.tagName==="INPUT"&&xi.indexOf(e.type)>=0&&!e.checked&&delete i.value),n){i||(i={});for(let r in n)i[r]=n[r]}return i}serializeForm(e,i={},n=[]){
let{submitter:s}=i,r;if(s&&s.name){let m=document.createElement("input");m.type="hidden";let g=s.getAttribute("form");g&&m.setAttribute("form",g),m.name=s.name,m.value=s.value,s.parentElement.insertBefore(
m,s),r=m}let o=new FormData(e),a=[];o.forEach((m,g,u)=>{m instanceof File&&a.push(g)}),a.forEach(m=>o.delete(m));let h=new URLSearchParams,{inputsUnused:c,onlyHiddenInputs:d}=Array.from(e.elements).reduce(
(m,g)=>{if(!l.isFormAssociated(g))return m;let{inputsUnused:u,onlyHiddenInputs:v}=m,b=g.name;if(!b)return m;u[b]===void 0&&(u[b]=!0),v[b]===void 0&&(v[b]=!0);let I=g.hasAttribute(this.binding(si)),$=l.
private(g,ot)||l.private(g,We)||I,M=g.type==="hidden";return u[b]=u[b]&&!$,v[b]=v[b]&&M,m},{inputsUnused:{},onlyHiddenInputs:{}}),p=e.hasAttribute(this.binding(si));for(let[m,g]of o.entries())if(n.length===
0||n.indexOf(m)>=0){let u=c[m],v=d[m];!p&&u&&!(s&&s.name==m)&&!v&&h.append(ds(m,"_unused_"),""),typeof g=="string"&&h.append(m,g)}return s&&r&&s.parentElement.removeChild(r),h.toString()}pushEvent(e,i,n,s,r,o={},a){
this.pushWithReply(h=>this.putRef([{el:i,loading:!0,lock:!0}],s,e,{...o,payload:h?.payload}),"event",{type:e,event:s,value:this.extractMeta(i,r,o.value),cid:this.targetComponentID(i,n,o)}).then(h=>{h.
type==="ok"?a&&a(h.reply):this.logError("event.push-failed","Failed to push event",{error:h.error,type:e,phxEvent:s,el:i},h.context)})}pushFileProgress(e,i,n,s=function(){}){this.liveSocket.withinOwners(
e.form,(r,o)=>{r.pushWithReply(null,"progress",{event:e.getAttribute(r.binding(yn)),ref:e.getAttribute(he),entry_ref:i,progress:n,cid:r.targetComponentID(e.form,o)}).then(a=>{a.type==="ok"?s():r.logError(
"upload.progress-push-failed","Failed to push file progress",{error:a.error,fileEl:e,entryRef:i,progress:n},a.context)})})}pushInput(e,i,n,s,r,o){if(!e.form)throw new Error("form events require the in\
put to be inside a form");let a,h=fe(n)?n:this.targetComponentID(e.form,i,r),c=u=>this.putRef([{el:e,loading:!0,lock:!0},{el:e.form,loading:!0,lock:!0}],s,"change",{...r,payload:u?.payload}),d,p=this.
extractMeta(e.form,{},r.value),m={};e instanceof HTMLButtonElement&&(m.submitter=e),e.getAttribute(this.binding("change"))?d=this.serializeForm(e.form,m,[e.name]):d=this.serializeForm(e.form,m),l.isUploadInput(
e)&&e.files&&e.files.length>0&&O.trackFiles(e,Array.from(e.files)),a=O.serializeUploads(e);let g={type:"form",event:s,value:d,meta:{_target:r._target||"undefined",...p},uploads:a,cid:h};this.pushWithReply(
c,"event",g).then(u=>{u.type==="ok"?l.isUploadInput(e)&&l.isAutoUpload(e)?Dt.onUnlock(e,()=>{if(O.filesAwaitingPreflight(e).length>0){let[v,b]=c();this.undoRefs(v,s,[e.form]),this.uploadFiles(e.form,s,
i,v,h,I=>{o&&o(u.resp),this.triggerAwaitingSubmit(e.form,s),this.undoRefs(v,s)})}}):o&&o(u.resp):this.logError("event.input-push-failed","Failed to push input event",{error:u.error,inputEl:e,phxEvent:s},
u.context)})}triggerAwaitingSubmit(e,i){let n=this.getScheduledSubmit(e);if(n){let[s,r,o,a]=n;this.cancelSubmit(e,i),a()}}getScheduledSubmit(e){return this.formSubmits.find(([i,n,s,r])=>i.isSameNode(e))}scheduleSubmit(e,i,n,s){
if(this.getScheduledSubmit(e))return!0;this.formSubmits.push([e,i,n,s])}cancelSubmit(e,i){this.formSubmits=this.formSubmits.filter(([n,s,r,o])=>n.isSameNode(e)?(this.undoRefs(s,i),!1):!0)}disableForm(e,i,n={}){
let s=u=>!(ye(u,`${this.binding(ht)}=ignore`,u.form)||ye(u,"data-phx-update=ignore",u.form)),r=u=>u.hasAttribute(this.binding(ii)),o=u=>u.tagName=="BUTTON",a=u=>["INPUT","TEXTAREA"].includes(u.tagName),
h=Array.from(e.elements),c=h.filter(r),d=h.filter(o).filter(s),p=h.filter(a).filter(s);d.forEach(u=>{u.setAttribute(Le,u.disabled.toString()),u.disabled=!0}),p.forEach(u=>{u.setAttribute(It,u.readOnly.
toString()),u.readOnly=!0,u instanceof HTMLInputElement&&u.files&&(u.setAttribute(Le,u.disabled.toString()),u.disabled=!0)});let m=c.concat(d).concat(p).map(u=>({el:u,loading:!0,lock:!0})),g=[{el:e,loading:!0,
lock:!1},...m].reverse();return this.putRef(g,i,"submit",n)}pushFormSubmit(e,i,n,s,r,o){let a=c=>this.disableForm(e,n,{...r,form:e,payload:c?.payload,submitter:s});l.putPrivate(e,"submitter",s);let h=this.
targetComponentID(e,i);if(O.hasUploadErrors(e))return this.cancelSubmit(e,n);if(O.hasUploadsInProgress(e)){let[c,d]=a(),p=()=>this.pushFormSubmit(e,i,n,s,r,o);return this.scheduleSubmit(e,c,r,p)}else if(O.
inputsAwaitingPreflight(e).length>0){let[c,d]=a(),p=()=>[c,d,r];this.uploadFiles(e,n,i,c,h,m=>{if(O.inputsAwaitingPreflight(e).length>0)return this.undoRefs(c,n);let g=this.extractMeta(e,{},r.value),u=this.
serializeForm(e,{submitter:s});this.pushWithReply(p,"event",{type:"form",event:n,value:u,meta:g,cid:h}).then(v=>{v.type==="ok"?o(v.resp):this.logError("event.submit-push-failed","Failed to push form s\
ubmit",{error:v.error,phxEvent:n,formEl:e},v.context)})})}else if(!(e.hasAttribute(K)&&e.classList.contains("phx-submit-loading"))){let c=this.extractMeta(e,{},r.value),d=this.serializeForm(e,{submitter:s});
this.pushWithReply(a,"event",{type:"form",event:n,value:d,meta:c,cid:h}).then(p=>{p.type==="ok"?o(p.resp):this.logError("event.submit-push-failed","Failed to push form submit",{error:p.error,phxEvent:n,
formEl:e},p.context)})}}uploadFiles(e,i,n,s,r,o){let a=this.joinCount,h=O.activeFileInputs(e),c=h.length;h.forEach(d=>{let p=new O(d,this,()=>{this.activeUploaders.delete(p),c--,c===0&&o()});this.activeUploaders.
add(p);let m=p.entries().map(u=>u.toPreflightPayload());if(m.length===0){this.activeUploaders.delete(p),c--;return}let g={ref:d.getAttribute(he),entries:m,cid:this.targetComponentID(d.form,n)};this.log(
"upload",()=>["sending preflight request",g],{code:"upload.preflight-request",metadata:()=>({payload:g})}),this.pushWithReply(null,"allow_upload",g).then(u=>{if(u.type==="ok")if(this.log("upload",()=>[
"got preflight response",u.resp],{code:"upload.preflight-response",metadata:()=>({response:u.resp})}),p.entries().forEach(v=>{u.resp.entries&&!u.resp.entries[v.ref]&&this.handleFailedEntryPreflight(v.
ref,"failed preflight",p)}),u.resp.error||Object.keys(u.resp.entries).length===0)this.undoRefs(s,i),(u.resp.error||[]).map(([b,I])=>{this.handleFailedEntryPreflight(b,I,p)}),this.activeUploaders.delete(
p);else{let v=b=>{this.channel.onError(()=>{this.joinCount===a&&b()})};p.initAdapterUpload(u.resp,v,this.liveSocket)}else this.activeUploaders.delete(p),this.logError("upload.push-failed","Failed to p\
ush upload",{error:u.error,phxEvent:i,formEl:e},u.context)})})}handleFailedEntryPreflight(e,i,n){if(n.isAutoUpload()){let s=n.entries().find(r=>r.ref===e.toString());s&&s.cancel()}else n.entries().map(
s=>s.cancel());this.log("upload",()=>[`error for entry ${e}`,i],{code:"upload.preflight-rejected",metadata:()=>({uploadRef:e,reason:i})})}dispatchUploads(e,i,n){let s=this.targetCtxElement(e)||this.el,
r=l.findUploadInputs(s).filter(o=>o.name===i);r.length===0?this.logError("upload.input-not-found",`no live file inputs found matching the name "${i}"`,{name:i},{attribution:"app"}):r.length>1?this.logError(
"upload.duplicate-input",`duplicate live file inputs found matching the name "${i}"`,{name:i,inputs:r},{attribution:"app"}):l.dispatchEvent(r[0],_i,{detail:{files:n}})}targetCtxElement(e){return fe(e)?
l.findComponent(this.id,e):e||null}pushFormRecovery(e,i,n,s){let r=this.binding("change"),o=i.getAttribute(this.binding("target"))||i,a=i.getAttribute(this.binding(ni))||i.getAttribute(this.binding("c\
hange")),h=Array.from(e.elements).filter(p=>l.isFormAssociated(p)&&p.name&&!p.hasAttribute(r));if(h.length===0){s();return}h.forEach(p=>p.hasAttribute(he)&&O.clearFiles(p));let c=h.find(p=>p.type!=="h\
idden")||h[0],d=0;this.withinTargets(o,(p,m)=>{let g=this.targetComponentID(i,m);d++;let u=new CustomEvent("phx:form-recovery",{detail:{sourceElement:e}});S.exec(u,"change",a,this,c,["push",{_target:c.
name,targetView:p,targetCtx:m,newCid:g,callback:()=>{d--,d===0&&s()}}])},n)}pushLinkPatch(e,i,n,s){let r=this.liveSocket.setPendingLink(i),o=e.isTrusted&&e.type!=="popstate",a=n?()=>this.putRef([{el:n,
loading:o,lock:!0}],null,"click"):null,h=()=>this.liveSocket.redirect(window.location.href,null,null),c=i.startsWith("/")?`${location.protocol}//${location.host}${i}`:i;this.pushWithReply(a,"live_patc\
h",{url:c}).then(d=>{d.type==="ok"?this.liveSocket.requestDOMUpdate(()=>{if(d.resp.link_redirect)this.liveSocket.replaceMain(i,null,s,r);else{if(d.resp.redirect)return;this.liveSocket.commitPendingLink(
r)&&(this.href=i),this.applyPendingUpdates(),s&&s(r)}}):h()})}getFormsForRecovery(){if(this.joinCount===0)return{};let e=this.binding("change");return l.all(document,`#${CSS.escape(this.id)} form[${e}\
], [${Ee}="${CSS.escape(this.id)}"] form[${e}]`).filter(i=>i instanceof HTMLFormElement).filter(i=>i.id).filter(i=>i.elements.length>0).filter(i=>i.getAttribute(this.binding(ni))!=="ignore").map(i=>{let n=i.
cloneNode(!0);Ht(n,i,{onBeforeElUpdated:(r,o)=>(l.copyPrivates(r,o),r.getAttribute("form")===i.id&&r.parentNode?(r.parentNode.removeChild(r),!1):!0)});let s=document.querySelectorAll(`[form="${CSS.escape(
i.id)}"]`);return Array.from(s).forEach(r=>{let o=r.cloneNode(!0);Ht(o,r),l.copyPrivates(o,r),o.removeAttribute("form"),n.appendChild(o)}),n}).reduce((i,n)=>(i[n.id]=n,i),{})}maybePushComponentsDestroyed(e){
let i=e.filter(s=>l.findComponent(this.id,s)===null),n=(s,r)=>{this.isDestroyed()||this.logError("component.destroy-push-failed","Failed to push components destroyed",{error:s.error,cids:r},s.context)};
i.length>0&&(i.forEach(s=>this.rendered.resetRender(s)),this.pushWithReply(null,"cids_will_destroy",{cids:i}).then(s=>{s.type==="ok"?this.liveSocket.requestDOMUpdate(()=>{let r=i.filter(o=>l.findComponent(
this.id,o)===null);r.length>0&&this.pushWithReply(null,"cids_destroyed",{cids:r}).then(o=>{o.type==="ok"?this.rendered.pruneCIDs(o.resp.cids):n(o,r)})}):n(s,i)}))}ownsElement(e){let i=l.closestViewEl(
e);return e.getAttribute(Ae)===this.id||i&&i.id===this.id||!i&&this.isDead}submitForm(e,i,n,s,r={}){l.putPrivate(e,We,!0),Array.from(e.elements).forEach(a=>l.putPrivate(a,We,!0)),this.liveSocket.blurActiveElement(),
this.pushFormSubmit(e,i,n,s,r,()=>{this.liveSocket.restorePreviouslyActiveFocus()})}binding(e){return this.liveSocket.binding(e)}pushPortalElementId(e){this.portalElementIds.add(e)}dropPortalElementId(e){
this.portalElementIds.delete(e)}destroyPortalElements(){this.liveSocket.unloaded||this.portalElementIds.forEach(e=>{let i=document.getElementById(e);i&&i.remove()})}},fs=Object.freeze({RenderingBuffer:lt,
ReportingBuffer:hs});var Ui=class{constructor(t,e,i={}){if(this.unloaded=!1,this.buffers=fs,!e||e.constructor.name==="Object")throw new Error(`
      a phoenix Socket must be provided as the second argument to the LiveSocket constructor. For example:

          import {Socket} from "phoenix"
          import {LiveSocket} from "phoenix_live_view"
          let liveSocket = new LiveSocket("/live", Socket, {...})
      `);this.socket=new e(t,i),this.bindingPrefix=i.bindingPrefix||Sn,this.params=Ne(i.params||{}),this.viewLogger=i.viewLogger,this.metadataCallbacks=i.metadata||{},this.defaults=Object.assign(rt(Tn),
i.defaults||{}),this.prevActive=null,this.silenced=!1,this.main=null,this.outgoingMainEl=null,this.clickStartedAtTarget=null,this.linkRef=1,this.roots={},this.href=window.location.href,this.pendingLink=
null,this.currentLocation=rt(window.location),this.hooks=i.hooks||{},this.uploaders=i.uploaders||{},this.RenderingBuffer=lt,this.loaderTimeout=i.loaderTimeout||kn,this.disconnectedTimeout=i.disconnectedTimeout||
En,this.reloadWithJitterTimer=null,this.maxReloads=i.maxReloads||on,this.reloadJitterMin=i.reloadJitterMin||an,this.reloadJitterMax=i.reloadJitterMax||hn,this.failsafeJitter=i.failsafeJitter||ln,this.
localStorage=i.localStorage||window.localStorage,this.sessionStorage=i.sessionStorage||window.sessionStorage,this.boundTopLevelEvents=!1,this.boundEventNames=new Set,this.blockPhxChangeWhileComposing=
i.blockPhxChangeWhileComposing||!1,this.cascadePhxRemoveOnNavigation=i.cascadePhxRemoveOnNavigation??!0,this.serverCloseRef=null,this.domCallbacks=Object.assign({jsQuerySelectorAll:null,onPatchStart:Ne(),
onPatchEnd:Ne(),onNodeAdded:Ne(),onBeforeElUpdated:Ne()},i.dom||{}),this.transitions=new ps,this.currentHistoryPosition=parseInt(this.sessionStorage.getItem(Qe)||"0")||0,window.addEventListener("pageh\
ide",n=>{this.unloaded=!0}),this.socket.onOpen(()=>{this.isUnloaded()&&window.location.reload()})}version(){return"1.2.12"}isProfileEnabled(){return this.sessionStorage.getItem(yt)==="true"}attachDebugBuffer(t){
let e=this.RenderingBuffer;return this.RenderingBuffer=t,e}isDebugEnabled(){return this.sessionStorage.getItem(Ye)==="true"}isDebugDisabled(){return this.sessionStorage.getItem(Ye)==="false"}enableDebug(){
this.sessionStorage.setItem(Ye,"true")}enableProfiling(){this.sessionStorage.setItem(yt,"true")}disableDebug(){this.sessionStorage.setItem(Ye,"false")}disableProfiling(){this.sessionStorage.removeItem(
yt)}enableLatencySim(t){this.enableDebug(),console.log("latency simulator enabled for the duration of this browser session. Call disableLatencySim() to disable"),this.sessionStorage.setItem(kt,t.toString())}disableLatencySim(){
this.sessionStorage.removeItem(kt)}getLatencySim(){let t=this.sessionStorage.getItem(kt);return t?parseInt(t):null}getSocket(){return this.socket}connect(){let t=window.location.hostname.toLowerCase();
(t==="localhost"||t.endsWith(".localhost"))&&!this.isDebugDisabled()&&this.enableDebug();let e=()=>{this.resetReloadStatus(),this.joinRootViews()?(this.bindTopLevelEvents(),this.socket.connect()):this.
main?this.socket.connect():this.bindTopLevelEvents({dead:!0}),this.joinDeadView()};["complete","loaded","interactive"].indexOf(document.readyState)>=0?e():document.addEventListener("DOMContentLoaded",
()=>e())}disconnect(t){this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.serverCloseRef&&(this.socket.off([this.serverCloseRef]),this.serverCloseRef=null),this.socket.disconnect(
t)}replaceTransport(t){this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.socket.replaceTransport(t),this.connect()}execJS(t,e,i=null){let n=new CustomEvent("phx:exec",{detail:{
sourceElement:t}});this.owner(t,s=>S.exec(n,i,e,s,t))}js(){return Hi(this,"js")}unload(){this.unloaded||(this.main&&this.isConnected()&&this.log(this.main,"socket",()=>["disconnect for page nav"],{code:"\
socket.page-navigation-disconnect"}),this.unloaded=!0,this.destroyAllViews(),this.disconnect())}triggerDOM(t,e){this.domCallbacks[t](...e)}time(t,e){if(!this.isProfileEnabled()||!console.time)return e();
console.time(t);let i=e();return console.timeEnd(t),i}log(t,e,i,n){let s=this.isDebugEnabled(),r=n?.level??"debug",o=!!n&&(r!=="debug"||s);if(!this.viewLogger&&!s&&!o)return;let[a,h]=i();this.viewLogger?
this.viewLogger(t,e,a,h):s&&In(t,e,a,h),o&&n&&Li({level:r,code:n.code,message:a,viewId:t.id,metadata:n.metadata?.(),...n.context||{attribution:"unknown"}})}requestDOMUpdate(t){this.transitions.after(t)}asyncTransition(t){
this.transitions.addAsyncTransition(t)}transition(t,e,i=function(){}){this.transitions.addTransition(t,e,i)}onChannel(t,e,i){t.on(e,n=>{let s=this.getLatencySim();s?setTimeout(()=>i(n),s):i(n)})}reloadWithJitter(t,e){
this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.disconnect();let i=this.reloadJitterMin,n=this.reloadJitterMax,s=Math.floor(Math.random()*(n-i+1))+i,r=J.updateLocal(this.
localStorage,window.location.pathname,Ci,0,o=>o+1);r>=this.maxReloads&&(s=this.failsafeJitter),this.reloadWithJitterTimer=setTimeout(()=>{t.isDestroyed()||t.isConnected()||(t.destroy(),e?e():this.log(
t,"join",()=>[`encountered ${r} consecutive reloads`],{code:"view.reload-attempts",metadata:()=>({tries:r})}),r>=this.maxReloads&&this.log(t,"join",()=>[`exceeded ${this.maxReloads} consecutive reload\
s. Entering failsafe mode`],{code:"view.reload-failsafe",level:"error",metadata:()=>({tries:r,maxReloads:this.maxReloads})}),this.pendingLink!==null?window.location.href=this.pendingLink:window.location.
reload())},s)}getHookDefinition(t){if(t)return this.maybeInternalHook(t)||this.hooks[t]||this.maybeRuntimeHook(t)}maybeInternalHook(t){return t&&t.startsWith("Phoenix.")&&Wn[t.split(".")[1]]}maybeRuntimeHook(t){
let e=document.querySelector(`script[${st}="${CSS.escape(t)}"]`);if(!e)return;let i=window[`phx_hook_${t}`];if(!i||typeof i!="function"){te("hook.runtime-not-function","a runtime hook must be a functi\
on",{runtimeHook:e,name:t},{attribution:"app"});return}let n=i();if(n&&(typeof n=="object"||typeof n=="function"))return n;te("hook.runtime-invalid-return","runtime hook must return an object with hoo\
k callbacks or an instance of ViewHook",{runtimeHook:e,name:t},{attribution:"app"})}isUnloaded(){return this.unloaded}isConnected(){return this.socket.isConnected()}getBindingPrefix(){return this.bindingPrefix}binding(t){
return`${this.getBindingPrefix()}${t}`}channel(t,e){return this.socket.channel(t,e)}joinDeadView(){let t=document.body;if(t&&!this.isPhxView(t)&&!this.isPhxView(document.firstElementChild)){let e=this.
newRootView(t);e.setHref(this.getHref()),e.joinDead(),this.main||(this.main=e),window.requestAnimationFrame(()=>{e.execNewMounted(),this.maybeScroll(history.state?.scroll)})}}joinRootViews(){let t=!1;
return l.all(document,`${qe}:not([${Ae}])`,e=>{if(!this.getRootById(e.id)){let i=this.newRootView(e);l.isPhxSticky(e)||i.setHref(this.getHref()),i.join(),e.hasAttribute(Ft)&&(this.main=i)}t=!0}),t}redirect(t,e,i){
i&&J.setCookie(oi,i,60),this.unload(),J.redirect(t,e)}replaceMain(t,e,i=null,n=this.setPendingLink(t)){if(!this.main)return;let s=this.currentLocation.href;this.outgoingMainEl=this.outgoingMainEl||this.
main.el;let r=l.findPhxSticky(document)||[],o=this.phxRemoveElementsForNavigation(this.outgoingMainEl,r),a=l.cloneNode(this.outgoingMainEl,""),h=this.main;h.showLoader(this.loaderTimeout),h.destroy(),
this.main=this.newRootView(a,e,s),this.main.setRedirect(t),this.transitionRemoves(o,h),this.main.join((c,d)=>{c===1&&this.commitPendingLink(n)&&this.requestDOMUpdate(()=>{o.forEach(p=>{p.isSameNode(this.
outgoingMainEl)||p.remove()}),r.forEach(p=>a.appendChild(p)),this.outgoingMainEl.replaceWith(a),this.outgoingMainEl=null,i&&i(n),d()})})}phxRemoveElementsForNavigation(t,e=l.findPhxSticky(document)||[]){
let i=`[${this.binding("remove")}]`;return(this.cascadePhxRemoveOnNavigation?[t,...l.all(t,i)]:[t]).filter(s=>s.matches(i)&&!l.isChildOfAny(s,e))}transitionRemoves(t,e,i){let n=this.binding("remove"),
s=r=>{r.preventDefault(),r.stopImmediatePropagation()};t.forEach(r=>{for(let a of this.boundEventNames)r.addEventListener(a,s,!0);let o=new CustomEvent("phx:exec",{detail:{sourceElement:r}});S.exec(o,
"remove",r.getAttribute(n),e,r)}),this.requestDOMUpdate(()=>{t.forEach(r=>{for(let o of this.boundEventNames)r.removeEventListener(o,s,!0)}),i&&i()})}isPhxView(t){return t.getAttribute&&t.getAttribute(
ie)!==null}newRootView(t,e,i){let n=new us(t,this,null,e,i);return this.roots[n.id]=n,n}owner(t,e){let i,n=l.closestViewEl(t);if(n)i=l.private(n,"view");else{if(!t.isConnected)return null;i=this.main}
return i&&e?e(i):i}withinOwners(t,e){this.owner(t,i=>e(i,t))}getViewByEl(t){let e=t.getAttribute(ae);return Ie(this.getRootById(e),i=>i.getDescendentByEl(t))}getRootById(t){return this.roots[t]}destroyAllViews(){
for(let t in this.roots)this.roots[t].destroy(),delete this.roots[t];this.main=null}destroyViewByEl(t){let e=this.getRootById(t.getAttribute(ae));e&&e.id===t.id?(e.destroy(),delete this.roots[e.id]):e&&
e.destroyDescendent(t.id)}getActiveElement(){return document.activeElement}dropActiveElement(t){this.prevActive&&t.ownsElement(this.prevActive)&&(this.prevActive=null)}restorePreviouslyActiveFocus(){this.
prevActive&&this.prevActive!==document.body&&this.prevActive instanceof HTMLElement&&this.prevActive.focus()}blurActiveElement(){this.prevActive=this.getActiveElement(),this.prevActive!==document.body&&
this.prevActive instanceof HTMLElement&&this.prevActive.blur()}bindTopLevelEvents({dead:t}={}){if(this.serverCloseRef===null&&(this.serverCloseRef=this.socket.onClose(i=>{if(i&&i.code===1e3&&this.main)
return this.reloadWithJitter(this.main)})),this.boundTopLevelEvents)return;this.boundTopLevelEvents=!0,document.body.addEventListener("click",function(){}),window.addEventListener("pageshow",i=>{i.persisted&&
(this.getSocket().disconnect(),this.withPageLoading({to:window.location.href,kind:"redirect"}),window.location.reload())},!0),t||this.bindNav(),this.bindClicks(),t||this.bindForms(),this.bind({keyup:"\
keyup",keydown:"keydown"},(i,n,s,r,o,a)=>{let h=r.getAttribute(this.binding(wn)),c=i.key&&i.key.toLowerCase();if(h&&h.toLowerCase()!==c)return;let d={key:i.key,...this.eventMeta(n,i,r)};S.exec(i,n,o,s,
r,["push",{data:d}])}),this.bind({blur:"focusout",focus:"focusin"},(i,n,s,r,o,a)=>{if(!a){let h={...this.eventMeta(n,i,r)};S.exec(i,n,o,s,r,["push",{data:h}])}}),this.bind({blur:"blur",focus:"focus"},
(i,n,s,r,o,a)=>{if(a==="window"){let h=this.eventMeta(n,i,r);S.exec(i,n,o,s,r,["push",{data:h}])}}),this.on("dragover",i=>i.preventDefault());let e=new WeakMap;this.on("dragenter",i=>{let n=i.target&&
l.elementFromTarget(i.target);if(!n)return;let s=ye(n,this.binding(Ge));if(!(!s||!(s instanceof HTMLElement))&&Hn(i)){let r=(e.get(s)||0)+1;e.set(s,r),r===1&&this.js().addClass(s,bt)}}),this.on("dragl\
eave",i=>{let n=i.target&&l.elementFromTarget(i.target);if(!n)return;let s=ye(n,this.binding(Ge));if(!s||!(s instanceof HTMLElement))return;let r=e.get(s);r!==void 0&&(r>1?e.set(s,r-1):(e.delete(s),this.
js().removeClass(s,bt)))}),this.on("drop",i=>{let n=i.target&&l.elementFromTarget(i.target);if(!n)return;i.preventDefault();let s=ye(n,this.binding(Ge));if(!s||!(s instanceof HTMLElement)||(e.delete(s),
this.js().removeClass(s,bt),!i.dataTransfer))return;let r=s.getAttribute(this.binding(Ge)),o=r&&document.getElementById(r),a=Array.from(i.dataTransfer.files||[]);!o||!(o instanceof HTMLInputElement)||
o.disabled||a.length===0||!(o.files instanceof FileList)||(O.trackFiles(o,a,i.dataTransfer),o.dispatchEvent(new Event("input",{bubbles:!0})))}),this.on(_i,i=>{let n=i.target&&l.elementFromTarget(i.target);
if(!l.isUploadInput(n))return;let s=Array.from(i.detail.files||[]).filter(r=>r instanceof File||r instanceof Blob);O.trackFiles(n,s),n.dispatchEvent(new Event("input",{bubbles:!0}))})}eventMeta(t,e,i){
let n=this.metadataCallbacks[t];return n?n(e,i):{}}setPendingLink(t){return this.linkRef++,this.pendingLink=t,this.resetReloadStatus(),this.linkRef}resetReloadStatus(){J.deleteCookie(oi)}commitPendingLink(t){
return this.linkRef!==t?!1:(this.pendingLink!==null&&(this.href=this.pendingLink,this.pendingLink=null),!0)}getHref(){return this.href}hasPendingLink(){return!!this.pendingLink}bind(t,e){for(let i in t){
let n=t[i];this.on(n,s=>{let r=this.binding(i),o=this.binding(`window-${i}`),a=s.target instanceof Element&&s.target.getAttribute(r);s.target instanceof Element&&(a?this.debounce(s.target,s,n,()=>{this.
withinOwners(s.target,h=>{e(s,i,h,s.target,a,null)})}):l.all(document,`[${o}]`,h=>{let c=h.getAttribute(o);this.debounce(h,s,n,()=>{this.withinOwners(h,d=>{e(s,i,d,h,c,"window")})})}))})}}bindClicks(){
this.on("mousedown",t=>this.clickStartedAtTarget=t.target),this.bindClick()}bindClick(){let t=this.binding("click");window.addEventListener("click",e=>{let i=e.target&&l.elementFromTarget(e.target);if(!i)
return;e.detail===0&&(this.clickStartedAtTarget=i);let n=this.clickStartedAtTarget||i;if(i=ye(i,t),this.dispatchClickAway(e,n),this.clickStartedAtTarget=null,!i)return;let s=i.getAttribute(t);if(!s){l.
isNewPageClick(e,window.location)&&this.unload();return}i.getAttribute("href")==="#"&&e.preventDefault(),!i.hasAttribute(K)&&this.debounce(i,e,"click",()=>{this.withinOwners(i,r=>{S.exec(e,"click",s,r,
i,["push",{data:this.eventMeta("click",e,i)}])})})},!1)}dispatchClickAway(t,e){let i=this.binding("click-away"),n=e.closest(`[${pe}]`),s=n&&l.byId(n.getAttribute(pe));l.all(document,`[${i}]`,r=>{let o=e;
n&&!n.contains(r)&&(o=s),r.isSameNode(o)||r.contains(o)||!S.isVisible(e)||this.withinOwners(r,a=>{let h=r.getAttribute(i);S.isVisible(r)&&S.isInViewport(r)&&S.exec(t,"click",h,a,r,["push",{data:this.eventMeta(
"click",t,t.target)}])})})}bindNav(){if(!J.canPushState())return;history.scrollRestoration&&(history.scrollRestoration="manual");let t=null;window.addEventListener("scroll",e=>{t!=null&&clearTimeout(t),
t=setTimeout(()=>{J.updateCurrentState(i=>Object.assign(i,{scroll:window.scrollY}))},100)}),window.addEventListener("popstate",e=>{if(!this.isNewLocation(window.location))return;let{type:i,backType:n,
id:s,scroll:r,position:o}=e.state||{},a=window.location.href,h=o>this.currentHistoryPosition,c=h?i:n||i,p={href:a,patch:c==="patch",pop:!0,direction:h?"forward":"backward"};if(!this.dispatchBeforeNavigate(
p)){h?history.back():history.forward();return}this.registerNewLocation(window.location),this.currentHistoryPosition=o||0,this.sessionStorage.setItem(Qe,this.currentHistoryPosition.toString()),l.dispatchEvent(
window,"phx:navigate",{detail:p}),this.requestDOMUpdate(()=>{let m=()=>{this.maybeScroll(r)};this.main&&this.main.isConnected()&&c==="patch"&&s===this.main.id?this.main.pushLinkPatch(e,a,null,m):this.
replaceMain(a,null,m)})},!1),window.addEventListener("click",e=>{let i=e.target&&l.elementFromTarget(e.target);if(!i)return;let n=ye(i,wt),s=n&&n.getAttribute(wt);if(!s||!this.isConnected()||!this.main||
l.wantsNewTab(e))return;let r=n.href instanceof SVGAnimatedString?n.href.baseVal:n.href,o=n.getAttribute(Yt);if(o!=="replace"&&o!=="push")throw new Error(`expected ${Yt} to be "replace" or "push", got\
: ${o}`);if(s!=="patch"&&s!=="redirect")throw new Error(`expected ${wt} to be "patch" or "redirect", got: ${s}`);if(e.preventDefault(),e.stopImmediatePropagation(),this.pendingLink===r)return;let a={href:r,
patch:s==="patch",pop:!1,direction:"forward"},h=n.getAttribute(this.binding("click")),c=()=>{h&&this.requestDOMUpdate(()=>this.execJS(n,h,"click"))};if(!this.dispatchBeforeNavigate(a)){c();return}this.
requestDOMUpdate(()=>{s==="patch"?this.pushHistoryPatch(e,r,o,n):this.historyRedirect(e,r,o,null,n),c()})},!1)}maybeScroll(t){typeof t=="number"&&requestAnimationFrame(()=>{window.scrollTo(0,t)})}dispatchEvent(t,e={}){
l.dispatchEvent(window,`phx:${t}`,{detail:e})}dispatchEvents(t){t.forEach(([e,i])=>this.dispatchEvent(e,i))}withPageLoading(t,e){l.dispatchEvent(window,"phx:page-loading-start",{detail:t});let i=()=>l.
dispatchEvent(window,"phx:page-loading-stop",{detail:t});return e?e(i):i}dispatchBeforeNavigate(t){return l.dispatchEvent(window,"phx:before-navigate",{detail:t})}pushHistoryPatch(t,e,i,n){if(!this.isConnected()||
!(this.main&&this.main.isMain()))return J.redirect(e);this.withPageLoading({to:e,kind:"patch"},s=>{this.main.pushLinkPatch(t,e,n,r=>{this.historyPatch(e,i,r),s()})})}historyPatch(t,e,i=this.setPendingLink(
t)){this.commitPendingLink(i)&&(this.currentHistoryPosition++,this.sessionStorage.setItem(Qe,this.currentHistoryPosition.toString()),J.updateCurrentState(n=>({...n,backType:"patch"})),J.pushState(e,{type:"\
patch",id:this.main.id,position:this.currentHistoryPosition},t),l.dispatchEvent(window,"phx:navigate",{detail:{patch:!0,href:t,pop:!1,direction:"forward"}}),this.registerNewLocation(window.location))}historyRedirect(t,e,i,n,s){
let r=s&&t.isTrusted&&t.type!=="popstate";if(r&&s.classList.add("phx-click-loading"),!this.isConnected()||!(this.main&&this.main.isMain()))return J.redirect(e,n);if(/^\/$|^\/[^\/]+.*$/.test(e)){let{protocol:a,
host:h}=window.location;e=`${a}//${h}${e}`}let o=window.scrollY;this.withPageLoading({to:e,kind:"redirect"},a=>{this.replaceMain(e,n,h=>{h===this.linkRef&&(this.currentHistoryPosition++,this.sessionStorage.
setItem(Qe,this.currentHistoryPosition.toString()),J.updateCurrentState(c=>({...c,backType:"redirect"})),J.pushState(i,{type:"redirect",id:this.main.id,scroll:o,position:this.currentHistoryPosition},e),
l.dispatchEvent(window,"phx:navigate",{detail:{href:e,patch:!1,pop:!1,direction:"forward"}}),this.registerNewLocation(window.location)),r&&s.classList.remove("phx-click-loading"),a()})})}registerNewLocation(t){
return this.isNewLocation(t)?(this.currentLocation=rt(t),!0):!1}isNewLocation(t){let{pathname:e,search:i}=this.currentLocation;return e+i!==t.pathname+t.search}bindForms(){let t=0,e=!1;this.on("submit",
i=>{if(!(i.target instanceof HTMLFormElement))return;let n=i.target.getAttribute(this.binding("submit")),s=i.target.getAttribute(this.binding("change"));!e&&s&&!n&&(e=!0,i.preventDefault(),this.withinOwners(
i.target,r=>{r.disableForm(i.target,s),window.requestAnimationFrame(()=>{l.isUnloadableFormSubmit(i)&&this.unload(),i.target.submit()})}))}),this.on("submit",i=>{if(!(i.target instanceof HTMLFormElement))
return;let n=i.target.getAttribute(this.binding("submit"));if(!n){l.isUnloadableFormSubmit(i)&&this.unload();return}i.preventDefault(),this.withinOwners(i.target,s=>{S.exec(i,"submit",n,s,i.target,["p\
ush",{submitter:i.submitter}])})});for(let i of["change","input"])this.on(i,n=>{if(!l.isFormAssociated(n.target))return;if(n instanceof CustomEvent&&n.target.form===void 0){if(n.detail&&n.detail.dispatcher)
throw new Error(`dispatching a custom ${i} event is only supported on input elements inside a form`);return}let s=n.target,r=this.binding("change");if(this.blockPhxChangeWhileComposing&&n instanceof InputEvent&&
n.isComposing){let g=`composition-listener-${i}`;l.private(s,g)||(l.putPrivate(s,g,!0),s.addEventListener("compositionend",()=>{s.dispatchEvent(new Event(i,{bubbles:!0})),l.deletePrivate(s,g)},{once:!0}));
return}let o=s.getAttribute(r),a=s.form&&s.form.getAttribute(r),h=o||a;if(!h||s.type==="number"&&s.validity&&s.validity.badInput)return;let c=o?s:s.form,d=t;t++;let{at:p,type:m}=l.private(s,"prev-iter\
ation")||{};p===d-1&&i==="change"&&m==="input"||(l.putPrivate(s,"prev-iteration",{at:d,type:i}),this.debounce(s,n,i,()=>{this.withinOwners(c,g=>{l.putPrivate(s,ot,!0),S.exec(n,"change",h,g,s,["push",{
_target:s.name,dispatcher:c}])})}))});this.on("reset",i=>{let n=i.target;l.resetForm(n);let s=Array.from(n.elements).find(r=>"type"in r&&r.type==="reset");s&&window.requestAnimationFrame(()=>{s.dispatchEvent(
new Event("input",{bubbles:!0,cancelable:!1}))})})}debounce(t,e,i,n){if(i==="blur"||i==="focusout")return n();let s=this.binding(mn),r=this.binding(gn),o=this.defaults.debounce.toString(),a=this.defaults.
throttle.toString();this.withinOwners(t,h=>{let c=()=>!h.isDestroyed()&&document.body.contains(t);l.debounce(t,e,s,o,r,a,c,()=>{n()})})}silenceEvents(t){this.silenced=!0,t(),this.silenced=!1}on(t,e){this.
boundEventNames.add(t),window.addEventListener(t,i=>{this.silenced||e(i)})}jsQuerySelectorAll(t,e,i){let n=this.domCallbacks.jsQuerySelectorAll;return n?n(t,e,i):i()}},ps=class{constructor(){this.transitions=
new Set,this.promises=new Set,this.pendingOps=[]}reset(){this.transitions.forEach(t=>{clearTimeout(t),this.transitions.delete(t)}),this.promises.clear(),this.flushPendingOps()}after(t){this.size()===0?
t():this.pushPendingOp(t)}addTransition(t,e,i){e();let n=setTimeout(()=>{this.transitions.delete(n),i(),this.flushPendingOps()},t);this.transitions.add(n)}addAsyncTransition(t){this.promises.add(t),t.
then(()=>{this.promises.delete(t),this.flushPendingOps()})}pushPendingOp(t){this.pendingOps.push(t)}size(){return this.transitions.size+this.promises.size}flushPendingOps(){if(this.size()>0)return;let t=this.
pendingOps.shift();t&&(t(),this.flushPendingOps())}};var ne=globalThis;async function Nt(t,e){let i,n=new Promise((s,r)=>{i=ne.setTimeout(()=>r(new Error(`no answer within ${t/1e3} s`)),t)});try{return await Promise.race([e,n])}finally{ne.clearTimeout(i)}}var $i=3e3;function Se(){try{return ne.sessionStorage??void 0}catch{return}}function Bi(){let t=new Map;return{getItem:e=>t.get(e),setItem:(e,i)=>t.set(e,i)}}var ji=0;async function Vi(t,e="tab"){let i=`\
waxwing:${e}:${ji}`;ji+=1;try{let n=await Nt($i,t.getItem(i))||Ni();if(t===Se()&&ne.addEventListener){let s=()=>{t.setItem(i,"")};s(),ne.addEventListener("pageshow",s),ne.addEventListener("pagehide",()=>{
t.setItem(i,n)})}else await Nt($i,t.setItem(i,n));return n}catch{return Ni()}}function Ni(){let t=new Uint8Array(16);return ne.crypto?ne.crypto.getRandomValues(t):t.forEach((e,i)=>t[i]=Math.floor(Math.
random()*256)),Array.from(t,e=>e.toString(16).padStart(2,"0")).join("")}var ms=new Map([["busy","too many calls wait for the backend; try again"],["connection_lost","the backend may have received it; the part joins again"],["handler_down","check that the backend runs at t\
he address of `handler` in waxwing.app.toml"],["handler_no_answer","`waxwing handler` shows the cause, and the backend's log an exception"],["state_too_large","keep large data in your database, and on\
ly its key in the state"],["token_expired","the page has no valid token; check the backend's clock, and its caches"],["too_many_events","slow the events down with phx-debounce or phx-throttle"],["unau\
thenticated","check that WAXWING_APP of the backend belongs to these nodes"]]);function se(t){console.error(`waxwing: ${t}`)}function Bt(t,{reason:e="refused",message:i}){let n=[i,ms.get(e)].filter(Boolean).
join("; ");se(`${t} (${e})${n&&`: ${n}`}`)}var Me=t=>typeof t=="function"?t:function(){return t},gs=typeof self<"u"?self:null,Y=typeof window<"u"?window:null,re=gs||Y||globalThis,vs="2.0.0",z={connecting:0,open:1,closing:2,closed:3},bs=100,ws=1e4,
ys=1e3,X={closed:"closed",errored:"errored",joined:"joined",joining:"joining",leaving:"leaving"},Q={close:"phx_close",error:"phx_error",join:"phx_join",reply:"phx_reply",leave:"phx_leave"},Vt={longpoll:"\
longpoll",websocket:"websocket"},ks={complete:4},Jt="base64url.bearer.phx.",ct=class{constructor(t,e,i,n){this.channel=t,this.event=e,this.payload=i||function(){return{}},this.receivedResp=null,this.timeout=
n,this.timeoutTimer=null,this.recHooks=[],this.sent=!1}resend(t){this.timeout=t,this.reset(),this.send()}send(){this.hasReceived("timeout")||(this.startTimeout(),this.sent=!0,this.channel.socket.push(
{topic:this.channel.topic,event:this.event,payload:this.payload(),ref:this.ref,join_ref:this.channel.joinRef()},this.channel))}receive(t,e){return this.hasReceived(t)&&e(this.receivedResp.response),this.
recHooks.push({status:t,callback:e}),this}reset(){this.cancelRefEvent(),this.ref=null,this.refEvent=null,this.receivedResp=null,this.sent=!1}matchReceive({status:t,response:e,_ref:i}){this.recHooks.filter(
n=>n.status===t).forEach(n=>n.callback(e))}cancelRefEvent(){this.refEvent&&this.channel.off(this.refEvent)}cancelTimeout(){clearTimeout(this.timeoutTimer),this.timeoutTimer=null}startTimeout(){this.timeoutTimer&&
this.cancelTimeout(),this.cancelRefEvent(),this.ref=this.channel.socket.makeRef(),this.refEvent=this.channel.replyEventName(this.ref),this.channel.on(this.refEvent,t=>{this.cancelRefEvent(),this.cancelTimeout(),
this.receivedResp=t,this.matchReceive(t)}),this.timeoutTimer=setTimeout(()=>{this.trigger("timeout",{})},this.timeout)}hasReceived(t){return this.receivedResp&&this.receivedResp.status===t}trigger(t,e){
this.channel.trigger(this.refEvent,{status:t,response:e})}},Ji=class{constructor(t,e){this.callback=t,this.timerCalc=e,this.timer=null,this.tries=0}reset(){this.tries=0,clearTimeout(this.timer)}scheduleTimeout(){
clearTimeout(this.timer),this.timer=setTimeout(()=>{this.tries=this.tries+1,this.callback()},this.timerCalc(this.tries+1))}},As=class{constructor(t,e,i){this.state=X.closed,this.topic=t,this.params=Me(
e||{}),this.socket=i,this.bindings=[],this.bindingRef=0,this.timeout=this.socket.timeout,this.joinedOnce=!1,this.joinPush=new ct(this,Q.join,this.params,this.timeout),this.pushBuffer=[],this.stateChangeRefs=
[],this.rejoinTimer=new Ji(()=>{this.socket.isConnected()&&this.rejoin()},this.socket.rejoinAfterMs),this.stateChangeRefs.push(this.socket.onError(()=>this.rejoinTimer.reset())),this.stateChangeRefs.push(
this.socket.onOpen(()=>{this.rejoinTimer.reset(),this.isErrored()&&this.rejoin()})),this.joinPush.receive("ok",()=>{this.state=X.joined,this.rejoinTimer.reset(),this.pushBuffer.forEach(n=>n.send()),this.
pushBuffer=[]}),this.joinPush.receive("error",()=>{this.state=X.errored,this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.onClose(()=>{this.rejoinTimer.reset(),this.socket.hasLogger()&&
this.socket.log("channel",`close ${this.topic} ${this.joinRef()}`),this.state=X.closed,this.socket.remove(this)}),this.onError(n=>{this.socket.hasLogger()&&this.socket.log("channel",`error ${this.topic}`,
n),this.isJoining()&&this.joinPush.reset(),this.state=X.errored,this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.joinPush.receive("timeout",()=>{this.socket.hasLogger()&&this.socket.
log("channel",`timeout ${this.topic} (${this.joinRef()})`,this.joinPush.timeout),new ct(this,Q.leave,Me({}),this.timeout).send(),this.state=X.errored,this.joinPush.reset(),this.socket.isConnected()&&this.
rejoinTimer.scheduleTimeout()}),this.on(Q.reply,(n,s)=>{this.trigger(this.replyEventName(s),n)})}join(t=this.timeout){if(this.joinedOnce)throw new Error("tried to join multiple times. 'join' can only \
be called a single time per channel instance");return this.timeout=t,this.joinedOnce=!0,this.rejoin(),this.joinPush}onClose(t){this.on(Q.close,t)}onError(t){return this.on(Q.error,e=>t(e))}on(t,e){let i=this.
bindingRef++;return this.bindings.push({event:t,ref:i,callback:e}),i}off(t,e){this.bindings=this.bindings.filter(i=>!(i.event===t&&(typeof e>"u"||e===i.ref)))}canPush(){return this.socket.isConnected()&&
this.isJoined()}push(t,e,i=this.timeout){if(e=e||{},!this.joinedOnce)throw new Error(`tried to push '${t}' to '${this.topic}' before joining. Use channel.join() before pushing events`);let n=new ct(this,
t,function(){return e},i);return this.canPush()?n.send():(n.startTimeout(),this.pushBuffer.push(n)),n}leave(t=this.timeout){this.rejoinTimer.reset(),this.joinPush.cancelTimeout(),this.state=X.leaving;
let e=()=>{this.socket.hasLogger()&&this.socket.log("channel",`leave ${this.topic}`),this.trigger(Q.close,"leave")},i=new ct(this,Q.leave,Me({}),t);return i.receive("ok",()=>e()).receive("timeout",()=>e()),
i.send(),this.canPush()||i.trigger("ok",{}),i}onMessage(t,e,i){return e}isMember(t,e,i,n){return this.topic!==t?!1:n&&n!==this.joinRef()?(this.socket.hasLogger()&&this.socket.log("channel","dropping o\
utdated message",{topic:t,event:e,payload:i,joinRef:n}),!1):!0}joinRef(){return this.joinPush.ref}rejoin(t=this.timeout){this.isLeaving()||(this.socket.leaveOpenTopic(this.topic),this.state=X.joining,
this.joinPush.resend(t))}trigger(t,e,i,n){let s=this.onMessage(t,e,i,n);if(e&&!s)throw new Error("channel onMessage callbacks must return the payload, modified or unmodified");let r=this.bindings.filter(
o=>o.event===t);for(let o=0;o<r.length;o++)r[o].callback(s,i,n||this.joinRef())}replyEventName(t){return`chan_reply_${t}`}isClosed(){return this.state===X.closed}isErrored(){return this.state===X.errored}isJoined(){
return this.state===X.joined}isJoining(){return this.state===X.joining}isLeaving(){return this.state===X.leaving}},ut=class{static request(t,e,i,n,s,r,o){if(re.XDomainRequest){let a=new re.XDomainRequest;
return this.xdomainRequest(a,t,e,n,s,r,o)}else if(re.XMLHttpRequest){let a=new re.XMLHttpRequest;return this.xhrRequest(a,t,e,i,n,s,r,o)}else{if(re.fetch&&re.AbortController)return this.fetchRequest(t,
e,i,n,s,r,o);throw new Error("No suitable XMLHttpRequest implementation found")}}static fetchRequest(t,e,i,n,s,r,o){let a={method:t,headers:i,body:n},h=null,c=null;return s&&(h=new AbortController,c=setTimeout(
()=>h.abort(),s),a.signal=h.signal),re.fetch(e,a).then(d=>d.text()).then(d=>this.parseJSON(d)).then(d=>{c&&clearTimeout(c),o&&o(d)}).catch(d=>{c&&clearTimeout(c),d.name==="AbortError"&&r?r():o&&o(null)}),
h}static xdomainRequest(t,e,i,n,s,r,o){return t.timeout=s,t.open(e,i),t.onload=()=>{let a=this.parseJSON(t.responseText);o&&o(a)},r&&(t.ontimeout=r),t.onprogress=()=>{},t.send(n),t}static xhrRequest(t,e,i,n,s,r,o,a){
t.open(e,i,!0),t.timeout=r;for(let[h,c]of Object.entries(n))t.setRequestHeader(h,c);return t.onerror=()=>a&&a(null),t.onreadystatechange=()=>{if(t.readyState===ks.complete&&a){let h=this.parseJSON(t.responseText);
a(h)}},o&&(t.ontimeout=o),t.send(s),t}static parseJSON(t){if(!t||t==="")return null;try{return JSON.parse(t)}catch{return console&&console.log("failed to parse JSON response",t),null}}static serialize(t,e){
let i=[];for(var n in t){if(!Object.prototype.hasOwnProperty.call(t,n))continue;let s=e?`${e}[${n}]`:n,r=t[n];typeof r=="object"?i.push(this.serialize(r,s)):i.push(encodeURIComponent(s)+"="+encodeURIComponent(
r))}return i.join("&")}static appendParams(t,e){if(Object.keys(e).length===0)return t;let i=t.match(/\?/)?"&":"?";return`${t}${i}${this.serialize(e)}`}},Es=t=>{let e="",i=new Uint8Array(t),n=i.byteLength;
for(let s=0;s<n;s++)e+=String.fromCharCode(i[s]);return btoa(e)},Ss=t=>{let e=atob(t),i=new Uint8Array(e.length);for(let n=0;n<e.length;n++)i[n]=e.charCodeAt(n);return i.buffer},Cs=t=>typeof t=="strin\
g"?t:Ss(t.binary),He=class{constructor(t,e){e&&e.length===2&&e[1].startsWith(Jt)&&(this.authToken=atob(e[1].slice(Jt.length))),this.endPoint=null,this.token=null,this.skipHeartbeat=!0,this.reqs=new Set,
this.messageTimers=new Set,this.awaitingBatchAck=!1,this.currentBatch=null,this.currentBatchTimer=null,this.batchBuffer=[],this.onopen=function(){},this.onerror=function(){},this.onmessage=function(){},
this.onclose=function(){},this.pollEndpoint=this.normalizeEndpoint(t),this.readyState=z.connecting,setTimeout(()=>this.poll(),0)}normalizeEndpoint(t){return t.replace("ws://","http://").replace("wss:/\
/","https://").replace(new RegExp("(.*)/"+Vt.websocket),"$1/"+Vt.longpoll)}endpointURL(){return ut.appendParams(this.pollEndpoint,{token:this.token})}closeAndRetry(t,e,i,n){this.isActive()&&(this.stop(
z.connecting),this.onerror(t),this.isActive()&&this.emitClose(e,i,n))}ontimeout(){this.closeAndRetry("timeout",1005,"timeout",!1)}isActive(){return this.readyState===z.open||this.readyState===z.connecting}poll(){
if(!this.isActive())return;let t={Accept:"application/json"};this.authToken&&(t["X-Phoenix-AuthToken"]=this.authToken),this.ajax("GET",t,null,()=>this.ontimeout(),e=>{if(e){var{status:i,token:n,messages:s}=e;
if(i===410&&this.token!==null){this.closeAndRetry(410,3410,"session_gone",!1);return}this.token=n}else i=0;switch(i){case 200:s.forEach(r=>{let o=setTimeout(()=>{this.messageTimers.delete(o),this.onmessage(
{data:Cs(r)})},0);this.messageTimers.add(o)}),this.poll();break;case 204:this.poll();break;case 410:this.readyState=z.open,this.onopen({}),this.poll();break;case 403:this.onerror(403),this.close(1008,
"forbidden",!1);break;case 0:case 500:this.closeAndRetry(500,1011,"internal server error",!1);break;default:throw new Error(`unhandled poll status ${i}`)}})}send(t){typeof t!="string"&&(t=Es(t)),this.
currentBatch?this.currentBatch.push(t):this.awaitingBatchAck?this.batchBuffer.push(t):(this.currentBatch=[t],this.currentBatchTimer=setTimeout(()=>{this.batchSend(this.currentBatch),this.currentBatch=
null},0))}batchSend(t,e=0){this.awaitingBatchAck=!0;let i=e+bs,n=t.slice(e,i);this.ajax("POST",{"Content-Type":"application/x-ndjson"},n.join(`
`),()=>this.ontimeout(),s=>{!s||s.status!==200?this.closeAndRetry(s&&s.status,1011,"internal server error",!1):i<t.length?this.batchSend(t,i):this.batchBuffer.length>0?(this.batchSend(this.batchBuffer),
this.batchBuffer=[]):this.awaitingBatchAck=!1})}close(t,e,i){this.stop(z.closed),this.emitClose(t,e,i)}stop(t){this.readyState=t;let e=this.reqs;this.reqs=new Set;for(let{req:i}of e)i&&i.abort();for(let i of this.
messageTimers)clearTimeout(i);this.messageTimers.clear(),this.batchBuffer=[],this.awaitingBatchAck=!1,clearTimeout(this.currentBatchTimer),this.currentBatchTimer=null,this.currentBatch=null}emitClose(t=1005,e,i=!0){
let n={code:t,reason:e,wasClean:i};typeof CloseEvent<"u"?this.onclose(new CloseEvent("close",n)):this.onclose(n)}ajax(t,e,i,n,s){let r={req:null};this.reqs.add(r);let o=()=>{this.reqs.delete(r)&&n()};
r.req=ut.request(t,this.endpointURL(),e,i,this.timeout,o,a=>{this.reqs.delete(r)&&s(a)})}};var dt={HEADER_LENGTH:1,META_LENGTH:4,KINDS:{push:0,reply:1,broadcast:2},encode(t,e){if(t.payload.constructor===ArrayBuffer)return e(this.binaryEncode(t));{let i=[t.join_ref,t.ref,t.topic,t.event,t.payload];
return e(JSON.stringify(i))}},decode(t,e){if(t.constructor===ArrayBuffer)return e(this.binaryDecode(t));{let[i,n,s,r,o]=JSON.parse(t);return e({join_ref:i,ref:n,topic:s,event:r,payload:o})}},binaryEncode(t){
let{join_ref:e,ref:i,event:n,topic:s,payload:r}=t,o=new TextEncoder,a=o.encode(e),h=o.encode(i),c=o.encode(s),d=o.encode(n);this.assertFieldSize(a.byteLength,"join_ref"),this.assertFieldSize(h.byteLength,
"ref"),this.assertFieldSize(c.byteLength,"topic"),this.assertFieldSize(d.byteLength,"event");let p=this.META_LENGTH+a.byteLength+h.byteLength+c.byteLength+d.byteLength,m=new ArrayBuffer(this.HEADER_LENGTH+
p),g=new Uint8Array(m),u=new DataView(m),v=0;u.setUint8(v++,this.KINDS.push),u.setUint8(v++,a.byteLength),u.setUint8(v++,h.byteLength),u.setUint8(v++,c.byteLength),u.setUint8(v++,d.byteLength),g.set(a,
v),v+=a.byteLength,g.set(h,v),v+=h.byteLength,g.set(c,v),v+=c.byteLength,g.set(d,v),v+=d.byteLength;var b=new Uint8Array(m.byteLength+r.byteLength);return b.set(g,0),b.set(new Uint8Array(r),m.byteLength),
b.buffer},assertFieldSize(t,e){if(t>255)throw new Error(`unable to convert ${e} to binary: must be less than or equal to 255 bytes, but is ${t} bytes`)},binaryDecode(t){let e=new DataView(t),i=e.getUint8(
0),n=new TextDecoder;switch(i){case this.KINDS.push:return this.decodePush(t,e,n);case this.KINDS.reply:return this.decodeReply(t,e,n);case this.KINDS.broadcast:return this.decodeBroadcast(t,e,n)}},decodePush(t,e,i){
let n=e.getUint8(1),s=e.getUint8(2),r=e.getUint8(3),o=this.HEADER_LENGTH+this.META_LENGTH-1,a=i.decode(t.slice(o,o+n));o=o+n;let h=i.decode(t.slice(o,o+s));o=o+s;let c=i.decode(t.slice(o,o+r));o=o+r;let d=t.
slice(o,t.byteLength);return{join_ref:a,ref:null,topic:h,event:c,payload:d}},decodeReply(t,e,i){let n=e.getUint8(1),s=e.getUint8(2),r=e.getUint8(3),o=e.getUint8(4),a=this.HEADER_LENGTH+this.META_LENGTH,
h=i.decode(t.slice(a,a+n));a=a+n;let c=i.decode(t.slice(a,a+s));a=a+s;let d=i.decode(t.slice(a,a+r));a=a+r;let p=i.decode(t.slice(a,a+o));a=a+o;let m=t.slice(a,t.byteLength),g={status:p,response:m};return{
join_ref:h,ref:c,topic:d,event:Q.reply,payload:g}},decodeBroadcast(t,e,i){let n=e.getUint8(1),s=e.getUint8(2),r=this.HEADER_LENGTH+2,o=i.decode(t.slice(r,r+n));r=r+n;let a=i.decode(t.slice(r,r+s));r=r+
s;let h=t.slice(r,t.byteLength);return{join_ref:null,ref:null,topic:o,event:a,payload:h}}},Ts=class{constructor(t,e){this.socket=t,this.transport=e,this.joins=new WeakMap,this.pings=new Map,this.closing=
!1,this.ended=!1,this.channelsErrored=!1,this.closeHandled=!1,e.onopen=()=>{this.isCurrent()&&t.onConnOpen()},e.onerror=i=>{this.isCurrent()&&t.onConnError(i)},e.onmessage=i=>{this.isCurrent()&&t.onConnMessage(
i)},e.onclose=i=>{this.isCurrent()&&!this.closeHandled&&(this.closeHandled=!0,t.onConnClose(i))}}isCurrent(){return this.socket.connection===this}isOpen(){return this.transport.readyState===z.open}isConnecting(){
return this.transport.readyState===z.connecting}carried(t,e=t.joinRef()){return this.joins.has(t)&&this.joins.get(t)===e}close(t,e){this.closing=!0,this.transport.onerror=function(){},t?this.transport.
close(t,e||""):this.transport.close()}},Wi=class{constructor(t,e={}){this.stateChangeCallbacks={open:[],close:[],error:[],message:[]},this.channels=[],this.sendBuffer=[],this.ref=0,this.fallbackRef=null,
this.fallbackErrorRef=null,this.fallbackHealthCheck=null,this.timeout=e.timeout||ws,this.transport=e.transport||re.WebSocket||He,this.primaryPassedHealthCheck=!1,this.longPollFallbackMs=e.longPollFallbackMs,
this.fallbackTimer=null,this.sessionStore=e.sessionStorage||re&&re.sessionStorage,this.establishedConnections=0,this.defaultEncoder=dt.encode.bind(dt),this.defaultDecoder=dt.decode.bind(dt),this.closeWasClean=
!0,this.binaryType=e.binaryType||"arraybuffer",this.connection=null,this.connectClock=1,this.visibilityConnection=null,this.transport!==He?(this.encode=e.encode||this.defaultEncoder,this.decode=e.decode||
this.defaultDecoder):(this.encode=this.defaultEncoder,this.decode=this.defaultDecoder);let i=null;Y&&Y.addEventListener&&(Y.addEventListener("pagehide",n=>{this.connection&&!this.connection.ended&&(this.
disconnect(),i=this.connectClock)}),Y.addEventListener("pageshow",n=>{i===this.connectClock&&(i=null,this.connect())}),Y.addEventListener("visibilitychange",()=>{this.handleVisibilityChange()}),Y.document&&
Y.document.addEventListener("resume",()=>{this.handleVisibilityChange()})),this.heartbeatIntervalMs=e.heartbeatIntervalMs||3e4,this.rejoinAfterMs=n=>e.rejoinAfterMs?e.rejoinAfterMs(n):[1e3,2e3,5e3][n-
1]||1e4,this.reconnectAfterMs=n=>e.reconnectAfterMs?e.reconnectAfterMs(n):[10,50,100,150,200,250,500,1e3,2e3][n-1]||5e3,this.reconnectWhenHidden=e.reconnectWhenHidden||!1,this.logger=e.logger||null,!this.
logger&&e.debug&&(this.logger=(n,s,r)=>{console.log(`${n}: ${s}`,r)}),this.longpollerTimeout=e.longpollerTimeout||2e4,this.params=Me(e.params||{}),this.endPoint=`${t}/${Vt.websocket}`,this.vsn=e.vsn||
vs,this.heartbeatTimeoutTimer=null,this.heartbeatTimer=null,this.pendingHeartbeatRef=null,this.reconnectTimer=new Ji(()=>{if(this.pageHidden&&!this.reconnectWhenHidden){this.log("Not reconnecting as p\
age is hidden!"),this.teardown();return}this.teardownAndReconnect(()=>this.connect())},this.reconnectAfterMs),this.authToken=e.authToken&&Me(e.authToken)}get conn(){return this.connection&&this.connection.
transport}get pageHidden(){return Y&&Y.document?Y.document.visibilityState==="hidden":!1}handleVisibilityChange(){if(this.pageHidden){this.visibilityConnection=null;return}let t=this.connection;t&&t===
this.visibilityConnection&&t.isConnecting()||!this.isConnected()&&!this.closeWasClean&&(this.reconnectTimer.reset(),this.teardownAndReconnect(()=>{this.connect(),this.visibilityConnection=this.connection}))}getLongPollTransport(){
return He}replaceTransport(t){let e=++this.connectClock;this.closeWasClean=!0,clearTimeout(this.fallbackTimer),this.reconnectTimer.reset(),this.transport=t;let i=this.connection;if(i){let n=i.isOpen();
this.connection=null,i.ended=!0,i.close(),this.clearHeartbeats(),n&&this.triggerChanError("connection_closed",i)}return e}protocol(){return location.protocol.match(/^https/)?"wss":"ws"}endPointURL(){let t=ut.
appendParams(ut.appendParams(this.endPoint,this.params()),{vsn:this.vsn});return t.charAt(0)!=="/"?t:t.charAt(1)==="/"?`${this.protocol()}:${t}`:`${this.protocol()}://${location.host}${t}`}disconnect(t,e,i){
this.connectClock++,this.closeWasClean=!0,clearTimeout(this.fallbackTimer),this.reconnectTimer.reset(),this.connection&&(this.connection.ended=!0),this.teardown(t,e,i)}connect(t){t&&(console&&console.
log("passing params to connect is deprecated. Instead pass :params to the Socket constructor"),this.params=Me(t)),!(this.connection&&!this.connection.ended)&&(this.longPollFallbackMs&&this.transport!==
He?this.connectWithFallback(He,this.longPollFallbackMs):this.transportConnect())}log(t,e,i){this.logger&&this.logger(t,e,i)}hasLogger(){return this.logger!==null}onOpen(t){let e=this.makeRef();return this.
stateChangeCallbacks.open.push([e,t]),e}onClose(t){let e=this.makeRef();return this.stateChangeCallbacks.close.push([e,t]),e}onError(t){let e=this.makeRef();return this.stateChangeCallbacks.error.push(
[e,t]),e}onMessage(t){let e=this.makeRef();return this.stateChangeCallbacks.message.push([e,t]),e}ping(t){if(!this.isConnected())return!1;let e=this.makeRef(),i=Date.now();return this.connection.pings.
set(e,()=>t(Date.now()-i)),this.push({topic:"phoenix",event:"heartbeat",payload:{},ref:e}),!0}transportName(t){return t===He?"LongPoll":t.name}transportConnect(){let t=this.connection;this.connectClock++,
this.closeWasClean=!1,clearTimeout(this.reconnectTimer.timer);let e;this.authToken&&(e=["phoenix",`${Jt}${btoa(this.authToken()).replace(/=/g,"")}`]);let i=new this.transport(this.endPointURL(),e);i.binaryType=
this.binaryType,i.timeout=this.longpollerTimeout,this.connection=new Ts(this,i),t&&t.isOpen()&&this.triggerChanError("connection_closed",t)}getSession(t){return this.sessionStore&&this.sessionStore.getItem(
t)}storeSession(t,e){this.sessionStore&&this.sessionStore.setItem(t,e)}connectWithFallback(t,e=2500){this.cancelFallback();let i=!1,n=!0,s,r,o=()=>r===this.connectClock&&!this.closeWasClean,a=this.transportName(
t),h=c=>{this.log("transport",`falling back to ${a}...`,c),this.off([s]),n=!1,this.replaceTransport(t)===this.connectClock&&this.transportConnect()};if(this.getSession(`phx:fallback:${a}`))return h("m\
emorized");this.fallbackTimer=setTimeout(h,e),s=this.fallbackErrorRef=this.onError(c=>{o()&&(this.log("transport","error",c),n&&!i&&(clearTimeout(this.fallbackTimer),h(c)))}),this.fallbackRef=this.onOpen(
()=>{if(!n){if(this.transport!==t||this.closeWasClean)return;let c=this.transportName(t);return this.primaryPassedHealthCheck||this.storeSession(`phx:fallback:${c}`,"true"),this.log("transport",`estab\
lished ${c} fallback`)}o()&&(i=!0,clearTimeout(this.fallbackTimer),this.fallbackTimer=setTimeout(h,e))}),this.fallbackHealthCheck=()=>{o()&&this.ping(c=>{this.log("transport","connected to primary aft\
er",c),this.primaryPassedHealthCheck=!0,clearTimeout(this.fallbackTimer)})},this.transportConnect(),r=this.connectClock}cancelFallback(){clearTimeout(this.fallbackTimer),this.off([this.fallbackRef,this.
fallbackErrorRef]),this.fallbackHealthCheck=null}clearHeartbeats(){clearTimeout(this.heartbeatTimer),clearTimeout(this.heartbeatTimeoutTimer),this.pendingHeartbeatRef=null}onConnOpen(){this.hasLogger()&&
this.log("transport",`${this.transportName(this.transport)} connected to ${this.endPointURL()}`),this.closeWasClean=!1,this.establishedConnections++,this.fallbackHealthCheck&&this.fallbackHealthCheck(),
this.flushSendBuffer(),this.reconnectTimer.reset(),this.resetHeartbeat(),this.stateChangeCallbacks.open.forEach(([,t])=>t())}heartbeatTimeout(){if(this.pendingHeartbeatRef){let t=this.connection;if(this.
pendingHeartbeatRef=null,this.hasLogger()&&this.log("transport","heartbeat timeout. Attempting to re-establish connection"),this.closeWasClean=!1,t&&t.close(ys,"heartbeat timeout"),!this.stillUses(t)||
(this.triggerChanError("heartbeat_timeout"),!this.stillUses(t)))return;this.teardownAndReconnect(()=>this.reconnectTimer.scheduleTimeout())}}resetHeartbeat(){this.conn&&this.conn.skipHeartbeat||(this.
clearHeartbeats(),this.heartbeatTimer=setTimeout(()=>this.sendHeartbeat(),this.heartbeatIntervalMs))}teardownAndReconnect(t){let e=this.connection,i=this.connectClock;this.teardown(()=>{i!==this.connectClock||
e&&e.ended||t()})}stillUses(t){return this.connection===t&&!(t&&t.ended)}teardown(t,e,i){let n=this.connection;if(!n)return t&&t();this.clearHeartbeats(),this.waitForBufferDone(n.transport,()=>{if(!n.
closing){let s=!n.isConnecting();n.close(e,i),s&&this.triggerChanError("connection_closed",n)}this.waitForSocketClosed(n.transport,()=>{this.connection===n&&(this.connection=null),t&&t()})})}waitForBufferDone(t,e,i=1){
if(i===5||!t.bufferedAmount||t.readyState!==z.open){e();return}setTimeout(()=>{this.waitForBufferDone(t,e,i+1)},150*i)}waitForSocketClosed(t,e,i=1){if(i===5||t.readyState===z.closed){e();return}setTimeout(
()=>{this.waitForSocketClosed(t,e,i+1)},150*i)}onConnClose(t){let e=this.connection;this.hasLogger()&&this.log("transport","close",t),this.clearHeartbeats();let i=!!(e&&e.closing);this.triggerChanError(
"connection_closed",e),this.stillUses(e)&&!i&&!this.closeWasClean&&this.reconnectTimer.scheduleTimeout(),this.stateChangeCallbacks.close.forEach(([,n])=>n(t))}onConnError(t){let e=this.connection;this.
hasLogger()&&this.log("transport","error",t);let i=this.transport,n=this.establishedConnections;this.stateChangeCallbacks.error.forEach(([,s])=>{s(t,i,n)}),this.triggerChanError("connection_error",e)}triggerChanError(t,e=this.
connection){let i=!1;e&&!e.isOpen()&&(i=e.channelsErrored,e.channelsErrored=!0),this.channels.map(s=>[s,s.joinRef()]).forEach(([s,r])=>{s.joinRef()===r&&(e&&(i||!e.isCurrent())&&!e.carried(s,r)||s.isErrored()||
s.isLeaving()||s.isClosed()||s.trigger(Q.error,{source:"transport",reason:t}))})}connectionState(){switch(this.conn&&this.conn.readyState){case z.connecting:return"connecting";case z.open:return"open";case z.
closing:return"closing";default:return"closed"}}isConnected(){return this.connectionState()==="open"}remove(t){this.off(t.stateChangeRefs),this.channels=this.channels.filter(e=>e!==t)}off(t){for(let e in this.
stateChangeCallbacks)this.stateChangeCallbacks[e]=this.stateChangeCallbacks[e].filter(([i])=>t.indexOf(i)===-1)}channel(t,e={}){let i=new As(t,e,this);return this.channels.push(i),i}push(t,e){if(this.
hasLogger()){let{topic:i,event:n,payload:s,ref:r,join_ref:o}=t;this.log("push",`${i} ${n} (${o}, ${r})`,s)}this.isConnected()?this.send(t,e):this.sendBuffer.push(()=>{this.isOutdated(t,e)||this.send(t,
e)})}send(t,e){let i=this.connection;e&&t.event===Q.join&&i.joins.set(e,t.join_ref),this.encode(t,n=>{!i.isCurrent()||!i.isOpen()||t.event!==Q.leave&&this.isOutdated(t,e)||i.transport.send(n)})}isOutdated(t,e){
return!!e&&(t.join_ref!==e.joinRef()||e.isClosed())}makeRef(){let t=this.ref+1;return t===this.ref?this.ref=0:this.ref=t,this.ref.toString()}sendHeartbeat(){this.pendingHeartbeatRef&&!this.isConnected()||
(this.pendingHeartbeatRef=this.makeRef(),this.push({topic:"phoenix",event:"heartbeat",payload:{},ref:this.pendingHeartbeatRef}),this.heartbeatTimeoutTimer=setTimeout(()=>this.heartbeatTimeout(),this.heartbeatIntervalMs))}flushSendBuffer(){
this.isConnected()&&this.sendBuffer.length>0&&(this.sendBuffer.forEach(t=>t()),this.sendBuffer=[])}onConnMessage(t){let e=this.connection,i=e&&e.isOpen();this.decode(t.data,n=>{if(e!==this.connection||
i&&!e.isOpen())return;let{topic:s,event:r,payload:o,ref:a,join_ref:h}=n;a&&a===this.pendingHeartbeatRef&&(this.clearHeartbeats(),this.heartbeatTimer=setTimeout(()=>this.sendHeartbeat(),this.heartbeatIntervalMs)),
this.hasLogger()&&this.log("receive",`${o.status||""} ${s} ${r} ${a&&"("+a+")"||""}`,o);let c=this.channels;for(let m=0;m<c.length;m++){let g=c[m];g.isMember(s,r,o,h)&&g.trigger(r,o,a,h)}let d=this.stateChangeCallbacks.
message;for(let m=0;m<d.length;m++){let[,g]=d[m];g(n)}let p=a&&e.pings.get(a);p&&(e.pings.delete(a),p())})}leaveOpenTopic(t){let e=this.channels.find(i=>i.topic===t&&(i.isJoined()||i.isJoining()));e&&
(this.hasLogger()&&this.log("transport",`leaving duplicate topic "${t}"`),e.leave())}};var qi=[10,50,100,150,200,250,500,1e3,2e3,5e3];function Xi(t,e){return(qi[Math.ceil(t/e)-1]??qi.at(-1))/e}var _s=new TextEncoder;function zi(t,[e,i,...n]){if(e!==0&&e!==t.length)return;let s=new Uint8Array(e+i);s.set(t.subarray(0,e));let[r,o]=[e,0];for(let a=0;a<n.length;a++){let h=n[a];if(typeof h=="stri\
ng"){let{read:c,written:d}=_s.encodeInto(h,s.subarray(r));if(c<h.length)return;r+=d}else{let c=r+Number(n[++a]);if(o+=h,!(o>=0&&o<r&&c<=s.length))return;for(;r<c;)s[r++]=s[o++]}}return r===s.length?s.
slice(e):void 0}var Wt="waxwing:error",Ki={status:"ignored"},Rs=["token_expired","removed","revoked"],Ps=["unauthenticated","live_off"],xs=["handler_down","handler_no_answer","busy"],Ls=new TextDecoder("utf-8",{ignoreBOM:!0}),
ft=class{constructor(e,i,n,s,r){T(this,"id",e);T(this,"token",i);T(this,"renewal",r);T(this,"channel");T(this,"isStateRefused",!1);T(this,"html",new Uint8Array);T(this,"seal");T(this,"hasFormFailed",!1);
T(this,"sentToken","");T(this,"untriedToken");T(this,"isLink",!1);T(this,"waiting",new Set);T(this,"reported",new Set);let o=this.channel=s(()=>this.joinPayload(n())),a=o.push.bind(o);o.push=(...h)=>this.
observe(a(...h)),o.onMessage=(h,c,d)=>o.state==="leaving"||o.state==="closed"?c:h==="diff"?o.state==="joined"?this.complete(c):{}:h==="phx_reply"?this.onReply(c,d):(h==="phx_error"&&this.onError(c??{}),
h?.startsWith("chan_reply_")&&c.status==="timeout"?this.onTimeout(h):c),o.onClose(()=>r.remove(this)),r.add(this)}get isLive(){return this.channel.state==="joined"&&this.sentToken===this.token}setToken(e){
this.token=this.untriedToken=e,document.getElementById(this.id)?.setAttribute("data-phx-session",e);let{channel:i}=this;i.state==="joined"&&this.sendToken(),i.state==="errored"&&i.socket.isConnected()&&
(i.rejoinTimer.reset(),i.rejoin())}sendToken(){this.sentToken=this.token,this.channel.push("access_token",{access_token:this.token}).receive("ok",()=>this.onAccepted()).receive("error",()=>this.joinAgain())}onAccepted(){
this.untriedToken=void 0,this.renewal.onAccepted()}joinPayload(e){this.sentToken=this.token,this.isLink=!!e.redirect;let{token:i,seal:n}=this,s=e.url&&location.href;return{...e,url:s,session:i,seal:n,
delta:1,version:window.liveSocket?.version()}}observe(e){return e.event==="access_token"?e:(this.waiting.add(e),e.receive("ok",()=>this.waiting.delete(e)))}onReply(e,i){let{status:n,response:s={}}=e;if(this.
channel.state==="joining"&&i===this.channel.joinRef())return n==="ok"?this.onJoined(e):s.redirect||this.isLink?e:this.onRefused(s);let r=[...this.waiting].find(o=>o.ref===i);return r&&n!=="ok"?{status:"\
ok",response:this.failure(r,s)}:(r?.payload().meta?._target&&s.diff&&this.onFormChanged(s.diff),s.diff&&this.complete(s.diff),e)}onFormChanged({e=[]}){let i=e.some(([n,s])=>n===Wt&&xs.includes(s.reason??
""));i&&this.waiting.size>1||(i&&!this.hasFormFailed&&queueMicrotask(()=>this.joinAgain()),this.hasFormFailed=i)}onJoined(e){this.html=new Uint8Array;let i=this.complete(e.response?.rendered??{});return document.
querySelector("title")||(i.t??(i.t="")),this.reported.clear(),this.isStateRefused=!1,queueMicrotask(()=>{this.sentToken===this.token?this.onAccepted():this.sendToken()}),e}onRefused(e){return this.reportJoin(
e),this.isStateRefused=this.seal!==void 0&&!Ps.includes(e.reason??""),this.renewal.soon(),this.joinAgain(),Ki}onTimeout(e){return[this.channel.joinRef(),...[...this.waiting].map(({ref:n})=>n)].some(n=>e===
`chan_reply_${n}`)&&this.joinAgain(),Ki}onError(e){let i=Rs.includes(e.reason??"");i&&this.sentToken===this.token&&this.renewal.soon();let n=i&&this.sentToken!==this.untriedToken;this.channel.state===
"joining"&&!e.source&&!n&&this.reportJoin(e);for(let s of[...this.waiting])s.event==="live_patch"?(s.cancelTimeout(),this.channel.pushBuffer.includes(s)||this.channel.pushBuffer.push(s)):s.trigger("ok",
this.failure(s,{reason:"connection_lost"}))}joinAgain(){let{channel:e}=this;e.state!=="joined"&&e.state!=="joining"||e.trigger("phx_error",{source:"script"})}reportJoin(e){let i=e.reason??"";this.reported.
has(i)||Bt(`${this.id} can't join yet`,e),this.reported.add(i)}failure(e,{reason:i,message:n}){let{event:s}=e.payload();return{diff:this.complete({e:[[Wt,{reason:i,message:n,event:s}]]})}}complete(e){
let{delta:i,seal:n}=e;delete e.delta,delete e.seal,this.seal=n??this.seal;for(let[r,o]of e.e??[]){if(r!==Wt)continue;let a=o.event?`the event "${o.event}"`:"the new address";Bt(`${a} of ${this.id} has\
 failed`,o),o.reason==="token_expired"&&this.renewal.soon()}if(e[0]!==void 0&&(this.html=new TextEncoder().encode(e[0])),!i)return e;let s=zi(this.html,i);return s?e[0]=Ls.decode(this.html=s):(se(`a c\
hange of ${this.id} does not fit its HTML, so the part joins again`),queueMicrotask(()=>this.joinAgain())),e}};function pt(t){try{let{iat:e,exp:i,sub:n}=JSON.parse(Os(t.split(".")[1]??""));return{iat:Number.isFinite(e)?e:void 0,exp:Number.isFinite(i)?i:void 0,sub:n}}catch{return{}}}var Is="ABCDEFGHIJKLMNOPQRST\
UVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";function Os(t){let[e,i,n]=[0,0,""];for(let s of t)e=(e<<6|Is.indexOf(s))&65535,i+=6,i>=8&&(i-=8,n+=`%${(e>>i&255).toString(16).padStart(2,"0")}`);return decodeURIComponent(
n)}var Gi=1e3,Ds=3e4,Yi=2e4,Qi=3600,Hs=1e4,qt="waxwing:reloaded",Ms=[408,425,429],mt=class{constructor(){T(this,"address",location.href);T(this,"parts",new Set);T(this,"stayUntil",Se()?.getItem(qt)?performance.
now()+Hs:0);T(this,"timer");T(this,"dueAt",1/0);T(this,"lastAt",-1/0);T(this,"requests",0);T(this,"isBusy",!1);T(this,"isFailing",!1);Se()?.setItem(qt,""),document.addEventListener("visibilitychange",
()=>{document.visibilityState==="visible"&&this.soon()})}add(e){this.parts.add(e),this.plan(e.token)}remove(e){this.parts.delete(e)}soon(){if(this.isBusy)return;let e=Math.min(Gi*2**Math.max(this.requests-
1,0),Ds);this.renewAt(this.lastAt+e*(1+Math.random()/4))}onAccepted(){!this.isFailing&&[...this.parts].every(e=>e.isLive)&&(this.requests=0)}plan(e){let{iat:i=NaN,exp:n=NaN}=pt(e),s=n>i?Math.min(n-i,24*
Qi):Qi;this.renewAt(performance.now()+Math.max(s*(600+200*Math.random()),Gi))}renewAt(e){e>=this.dueAt||(this.dueAt=e,clearTimeout(this.timer),this.timer=setTimeout(()=>{this.renew()},Math.max(e-performance.
now(),0)))}async renew(){if(this.dueAt=1/0,this.parts.size===0||this.isBusy)return;this.isBusy=!0;let e=await this.load().catch(i=>{this.isFailing||se(`no new tokens from ${this.address}, still trying\
: ${i.message}`)});if(this.isBusy=!1,this.isFailing=!e,this.lastAt=performance.now(),this.requests+=1,!e)return this.soon();for(let i of this.parts){let n=e.getElementById(i.id)?.dataset.phxSession;if(!n||
pt(n).sub!==pt(i.token).sub||i.isStateRefused)return this.reload(i);i.setToken(n),this.plan(n)}}async load(){let e=await fetch(this.address,{headers:{accept:"text/html"},redirect:"manual",cache:"no-st\
ore",signal:AbortSignal.timeout(Yi)}),{status:i}=e;if(i>=500||Ms.includes(i))throw new Error(`the status is ${i}`);return new DOMParser().parseFromString(await e.text(),"text/html")}reload(e){if(performance.
now()<this.stayUntil)return this.renewAt(this.stayUntil);Se()?.setItem(qt,"true"),console.info(`waxwing: the page reloads, because its user no longer gets ${e.id}`),history.replaceState(history.state,
"",location.href),location.reload(),this.isBusy=!0,setTimeout(()=>{this.isBusy=!1,this.soon()},Yi)}};var Fs=2500,Zi=[500,1e3,2e3,5e3],Us=5e3,en=t=>t*(.5+Math.random()/2),gt=class extends Wi{constructor(i,n){super(i,{longPollFallbackMs:Fs,reconnectWhenHidden:!0,reconnectAfterMs:()=>en(Xi(this.attempts+
1,1)),rejoinAfterMs:s=>en(Zi[s-1]??Zi.at(-1)),...n,params:()=>({tab:this.tab}),sessionStorage:{getItem:()=>null,setItem(){}}});T(this,"address",i);T(this,"tab","");T(this,"firstTransport");T(this,"ren\
ewal",new mt);T(this,"attempts",0);T(this,"outageTimer");this.firstTransport=this.transport,this.onMessage(()=>{this.attempts=0}),this.onOpen(()=>{clearTimeout(this.outageTimer),this.outageTimer=void 0})}connect(){
this.isConnected()||(this.attempts+=1,this.transport=this.firstTransport,this.outageTimer??(this.outageTimer=setTimeout(()=>this.reportOutage(),Us)),super.connect())}channel(i,n){let s=/^lv:(.+)/.exec(
i)?.[1],r=s&&document.getElementById(s)?.dataset.phxSession;if(!r)return super.channel(i,n);let o=h=>super.channel(i,h);return new ft(s,r,n,o,this.renewal).channel}reportOutage(){let i=`that \`origins\`\
 in waxwing.app.toml allows ${location.origin}`;se(`no connection to ${this.address}, still trying; check that nodes run, and ${i}`)}};var Xt=class extends Ui{reloadWithJitter(){}},tn=document.currentScript??document.querySelector('script[src*="/v1/live.js"]');async function nn(){if(window.liveSocket)return;let{url:t=$s(),...e}=window.
waxwing??{};if(!t)return se("the script can't tell where the nodes are; load it from a node, or set window.waxwing.url to the nodes' address for pages");js();let i=new URL(`${t.replace(/\/$/,"")}/v1/l\
ive`,location.href).href,n=new Xt(i.replace(/^http/,"ws"),gt,e);window.liveSocket=n,n.socket.tab=await Vi(Se()??Bi(),"live-tab"),n.isDebugEnabled()||n.disableDebug(),n.connect()}function $s(){let t=tn instanceof
HTMLScriptElement?tn.src:"";return/^(https?:\/\/[^?#]+)\/v1\/live\.js(?:[?#]|$)/.exec(t)?.[1]}function js(){let t=[...document.querySelectorAll("[data-phx-session]")],e=t.find(n=>n.hasAttribute("data-\
phx-main"))??t[0],i=new Set;for(let n of t)n.toggleAttribute("data-phx-main",n===e),i.has(n.id)&&se(`the page has ${n.id} twice, and only the first is live; give them different args`),i.add(n.id)}document.
readyState==="complete"?nn():new Promise(e=>{document.addEventListener("DOMContentLoaded",e),window.addEventListener("load",e)}).then(nn);})();
