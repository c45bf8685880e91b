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
"use strict";(()=>{var ar=Object.defineProperty;var lr=(e,t,i)=>t in e?ar(e,t,{enumerable:!0,configurable:!0,writable:!0,value:i}):e[t]=i;var y=(e,t,i)=>lr(e,typeof t!="symbol"?t+"":t,i);var Hn="consecutive-reloads",cr=10,hr=5e3,dr=1e4,ur=3e4,Fn=["phx-click-loading","phx-change-loading","phx-submit-loading","phx-keydown-loading","phx-keyup-loading","phx-blur-loading","phx-focus-loadin\
g","phx-hook-loading"],hi="phx-drop-target-active",se="data-phx-component",Ye="data-phx-view",di="data-phx-link",fr="track-static",ln="data-phx-link-state",Qe="data-phx-ref-loading",ne="data-phx-ref-s\
rc",M="data-phx-ref-lock",cn="phx-pending-refs",Un="track-uploads",ve="data-phx-upload-ref",_i="data-phx-preflighted-refs",pr="data-phx-done-refs",$n="data-phx-error-refs",Lt="drop-target",wi="data-ph\
x-active-refs",Ht="phx:live-file:updated",Nn="data-phx-skip",yi="data-phx-id",hn="data-phx-prune",dn="phx-connected",_e="phx-loading",We="phx-error",un="phx-client-error",lt="phx-server-error",De="dat\
a-phx-parent-id",Ri="data-phx-main",ge="data-phx-root-id",Ei="viewport-top",ki="viewport-bottom",mr="viewport-overrun-target",gr="trigger-action",Nt="phx-has-focused",vr=["text","textarea","number","e\
mail","password","search","tel","url","date","time","datetime-local","color","range"],jn=["checkbox","radio"],gt="phx-has-submitted",he="data-phx-session",vt=`[${he}]`,Ai="data-phx-sticky",Me="data-ph\
x-static",Si="data-phx-readonly",ze="data-phx-disabled",fn="disable-with",jt="data-phx-disable-with-restore",Re="hook",br="debounce",wr="throttle",Bt="update",yr="patch-focused",Ft="stream",ct="data-p\
hx-stream",Pi="data-phx-portal",He="data-phx-teleported",Te="data-phx-teleported-src",Ut="data-phx-runtime-hook",Er="data-phx-pid",kr="key",ae="phxPrivate",pn="auto-recover",mn="no-unused-field",Ot="p\
hx:live-socket:debug",ui="phx:live-socket:profiling",fi="phx:live-socket:latency-sim",It="phx:nav-history-position",Ar="progress",gn="mounted",vn="__phoenix_reload_status__",Sr=1,pi=3,Tr=200,Cr=500,xr="\
phx-",_r=3e4,ht="debounce-trigger",dt="throttled",bn="debounce-prev-key",Rr={debounce:300,throttle:300},wn=[Qe,ne,M],Y="s",mi="r",$="c",L="k",le="kc",yn="km",En="e",kn="r",An="t",ke="p",Xe="stream",Pr="\
phx:live-view:diagnostic",Lr=1,Or=class{constructor(e,t,i){let{chunk_size:n,chunk_timeout:s}=t;this.liveSocket=i,this.entry=e,this.offset=0,this.chunkSize=n,this.chunkTimeout=s,this.chunkTimer=null,this.
errored=!1,this.uploadChannel=i.channel(`lvu:${e.ref}`,{token:e.metadata()})}error(e){this.errored||(this.entry.view.cancelSubmit(this.entry.fileEl.form),this.uploadChannel.leave(),this.errored=!0,this.
chunkTimer!=null&&clearTimeout(this.chunkTimer),e!=="writer_error"&&this.entry.error(e))}upload(){this.uploadChannel.onError(e=>this.error(e)),this.uploadChannel.join().receive("ok",e=>this.readNextChunk()).
receive("error",({reason:e})=>this.error(e))}isDone(){return this.offset>=this.entry.file.size}readNextChunk(){let e=new window.FileReader,t=this.entry.file.slice(this.offset,this.chunkSize+this.offset);
e.onload=i=>{if(i.target?.error===null)this.offset+=i.target.result.byteLength,this.pushChunk(i.target.result);else return this.entry.view.logError("upload.read-failed","Read error: "+i.target?.error,
{entry:this.entry,offset:this.offset})},e.readAsArrayBuffer(t)}pushChunk(e){this.uploadChannel.isJoined()&&this.uploadChannel.push("chunk",e,this.chunkTimeout).receive("ok",()=>{this.entry.progress(this.
offset/this.entry.file.size*100),this.isDone()||(this.chunkTimer=setTimeout(()=>this.readNextChunk(),this.liveSocket.getLatencySim()||0))}).receive("error",({reason:t})=>this.error(t))}},Bn=e=>{window.
dispatchEvent(new CustomEvent(Pr,{detail:{version:Lr,...e}}))},ce=(e,t,i,n)=>{console.error&&console.error(t,i),Bn({level:"error",code:e,message:t,metadata:i,...n})},Sn=(e,t)=>{let i;try{i=new URL(e,window.
location.href)}catch{throw new Error(`expected ${t} destination to be a valid URL, got: ${e}`)}if(i.origin!==window.location.origin)throw new Error(`cannot ${t} to "${e}" because its origin does not m\
atch the current origin "${window.location.origin}". Use window.location directly for cross-origin navigation.`)},Se=e=>{let t=typeof e;return t==="number"||t==="string"&&/^(0|[1-9]\d*)$/.test(e)};function Ir(e=ce){
let t=new Map,i=document.querySelectorAll("*[id]");for(let n=0,s=i.length;n<s;n++){let r=i[n].id,o=t.get(r);o?e("dom.duplicate-id",`Multiple IDs detected: ${r}. Ensure unique element ids.`,{id:r,elements:[
o,i[n]]},{attribution:"app"}):t.set(r,i[n])}}function Mr(e,t=ce){let i=new Set;Object.keys(e).forEach(n=>{let s=document.getElementById(n);s&&s.parentElement&&s.parentElement.getAttribute("phx-update")!==
"stream"&&i.add(s.parentElement)}),i.forEach(n=>{let s=n.id;t("dom.invalid-stream-container",`The stream container with id "${s}" is missing the phx-update="stream" attribute. Ensure it is set for str\
eams to work properly.`,{id:s,container:n},{attribution:"app"})})}var Dr=(e,t,i,n)=>{e.liveSocket.isDebugEnabled()&&console.log(`${e.id} ${t}: ${i} - `,n)},ut=e=>typeof e=="function"?e:function(){return e},
$t=e=>JSON.parse(JSON.stringify(e)),Vn=e=>"structuredClone"in window?structuredClone(e):JSON.parse(JSON.stringify(e)),Ie=(e,t,i)=>{let n=e;do{if(n.matches(`[${t}]`)&&!("disabled"in n&&n.disabled))return n;
n=n.parentElement}while(n!==null&&n.nodeType===1&&!(i&&i.isSameNode(n)||n.matches(vt)));return null},Pe=e=>e!==null&&typeof e=="object"&&!(e instanceof Array),Hr=(e,t)=>JSON.stringify(e)===JSON.stringify(
t),Tn=e=>{for(let t in e)return!1;return!0},Ke=(e,t)=>e&&t(e),Fr=function(e,t,i,n){e.forEach(s=>{new Or(s,i.config,n).upload()})},Ur=e=>{if(e.dataTransfer.types){for(let t=0;t<e.dataTransfer.types.length;t++)
if(e.dataTransfer.types[t]==="Files")return!0}return!1},$r={canPushState(){return typeof history.pushState<"u"},dropLocal(e,t,i){return e.removeItem(this.localKey(t,i))},updateLocal(e,t,i,n,s){let r=this.
getLocal(e,t,i),o=this.localKey(t,i),a=r===null?n:s(r);return e.setItem(o,JSON.stringify(a)),a},getLocal(e,t,i){return JSON.parse(e.getItem(this.localKey(t,i)))},updateCurrentState(e){this.canPushState()&&
history.replaceState(e(history.state||{}),"",window.location.href)},pushState(e,t,i){if(this.canPushState()){if(i!==window.location.href){if(t.type=="redirect"&&t.scroll){let n=history.state||{};n.scroll=
t.scroll,history.replaceState(n,"",window.location.href)}delete t.scroll,history[e+"State"](t,"",i||null),window.requestAnimationFrame(()=>{let n=this.getHashTargetEl(window.location.hash);n?n.scrollIntoView():
t.type==="redirect"&&window.scroll(0,0)})}}else i&&this.redirect(i)},setCookie(e,t,i){let n=typeof i=="number"?` max-age=${i};`:"";document.cookie=`${e}=${t};${n} path=/`},getCookie(e){return document.
cookie.replace(new RegExp(`(?:(?:^|.*;s*)${e}s*=s*([^;]*).*$)|^.*$`),"$1")},deleteCookie(e){document.cookie=`${e}=; max-age=-1; path=/`},redirect(e,t=null,i=n=>{window.location.href=n}){t&&this.setCookie(
"__phoenix_flash__",t,60),i(e)},localKey(e,t){return`${e}-${t}`},getHashTargetEl(e){let t=e.toString().substring(1);if(t!=="")return document.getElementById(t)||document.querySelector(`a[name="${t}"]`)}},
K=$r,Oe={byId(e){return document.getElementById(e)||ce("dom.element-not-found",`no id found for ${e}`,{id:e},{attribution:"internal"})},elementFromTarget(e){return e instanceof Node?e.nodeType===Node.
ELEMENT_NODE?e:e.parentElement:null},removeClass(e,t){e.classList.remove(t),e.classList.length===0&&e.removeAttribute("class")},all(e,t,i){if(!e)return[];let n=Array.from(e.querySelectorAll(t));return i&&
n.forEach(i),n},isUploadInput(e){return e.type==="file"&&e.getAttribute(ve)!==null},isAutoUpload(e){return e.hasAttribute("data-phx-auto-upload")},findUploadInputs(e){let t=e.id,i=this.all(document,`i\
nput[type="file"][${ve}][form="${t}"]`);return this.all(e,`input[type="file"][${ve}]`).concat(i)},findComponent(e,t,i=document){return i.querySelector(`[${Ye}="${e}"][${se}="${t}"]`)},getComponent(e,t,i=document){
let n=this.findComponent(e,t,i);if(!n)throw new Error(`no component found matching viewId ${e} and cid ${t}`);return n},isPhxDestroyed(e){return!!(e.id&&Oe.private(e,"destroyed"))},wantsNewTab(e){let t=e.
ctrlKey||e.shiftKey||e.metaKey||e.button&&e.button===1,i=e.target instanceof HTMLAnchorElement&&e.target.hasAttribute("download"),n=e.target.hasAttribute("target")&&e.target.getAttribute("target").toLowerCase()===
"_blank",s=e.target.hasAttribute("target")&&!e.target.getAttribute("target").startsWith("_");return t||n||i||s},isUnloadableFormSubmit(e){return e.target&&e.target.getAttribute("method")==="dialog"||e.
submitter&&e.submitter.getAttribute("formmethod")==="dialog"?!1:!e.defaultPrevented&&!this.wantsNewTab(e)},isNewPageClick(e,t){let i=e.target instanceof HTMLAnchorElement?e.target.getAttribute("href"):
null,n;if(e.defaultPrevented||i===null||this.wantsNewTab(e)||i.startsWith("mailto:")||i.startsWith("tel:")||e.target.isContentEditable)return!1;try{n=new URL(i)}catch{try{n=new URL(i,t)}catch{return!0}}
return n.host===t.host&&n.protocol===t.protocol&&n.pathname===t.pathname&&n.search===t.search?n.hash===""&&!n.href.endsWith("#"):n.protocol.startsWith("http")},markPhxChildDestroyed(e){this.isPhxChild(
e)&&e.setAttribute(he,""),this.putPrivate(e,"destroyed",!0)},findPhxChildrenInFragment(e,t){let i=document.createElement("template");return i.innerHTML=e,this.findPhxChildren(i.content,t)},isIgnored(e,t){
return(e.getAttribute(t)||e.getAttribute("data-phx-update"))==="ignore"},isPhxUpdate(e,t,i){return e.getAttribute&&i.indexOf(e.getAttribute(t))>=0},findPhxSticky(e){return this.all(e,`[${Ai}]`)},findPhxChildren(e,t){
return this.all(e,`${vt}[${De}="${t}"]`)},findExistingParentCIDs(e,t){let i=new Set,n=new Set;return t.forEach(s=>{this.all(document,`[${Ye}="${e}"][${se}="${s}"]`).forEach(r=>{i.add(s),this.all(r,`[${Ye}\
="${e}"][${se}]`).map(o=>parseInt(o.getAttribute(se))).forEach(o=>n.add(o))})}),n.forEach(s=>i.delete(s)),i},private(e,t){return e[ae]&&e[ae][t]},deletePrivate(e,t){e[ae]&&delete e[ae][t]},putPrivate(e,t,i){
e[ae]||(e[ae]={}),e[ae][t]=i},updatePrivate(e,t,i,n){let s=this.private(e,t);s===void 0?this.putPrivate(e,t,n(i)):this.putPrivate(e,t,n(s))},syncPendingAttrs(e,t){e.hasAttribute(ne)&&(Fn.forEach(i=>{e.
classList.contains(i)&&t.classList.add(i)}),wn.filter(i=>e.hasAttribute(i)).forEach(i=>{t.setAttribute(i,e.getAttribute(i))}))},copyPrivates(e,t){t[ae]&&(e[ae]=t[ae])},putTitle(e){let t=document.querySelector(
"title");if(t){let{prefix:i,suffix:n,default:s}=t.dataset,r=typeof e!="string"||e.trim()==="";if(r&&typeof s!="string")return;let o=r?s:e;document.title=`${i||""}${o||""}${n||""}`}else document.title=
e},debounce(e,t,i,n,s,r,o,a){let l=e.getAttribute(i),c=e.getAttribute(s);l===""&&(l=n),c===""&&(c=r);let h=l||c;switch(h){case null:return a();case"blur":this.incCycle(e,"debounce-blur-cycle",()=>{o()&&
a()}),this.once(e,"debounce-blur")&&e.addEventListener("blur",()=>this.triggerCycle(e,"debounce-blur-cycle"));return;default:let f=parseInt(h),m=()=>c?this.deletePrivate(e,dt):a(),g=this.incCycle(e,ht,
m);if(isNaN(f))return ce("dom.invalid-debounce",`invalid throttle/debounce value: ${h}`,{el:e,value:h},{attribution:"app"});if(c){let v=!1;if(t.type==="keydown"){let b=this.private(e,bn);this.putPrivate(
e,bn,t.key),v=b!==t.key}if(!v&&this.private(e,dt))return!1;{a();let b=setTimeout(()=>{o()&&this.triggerCycle(e,ht)},f);this.putPrivate(e,dt,b)}}else setTimeout(()=>{o()&&this.triggerCycle(e,ht,g)},f);
let u=e.form;u&&this.once(u,"bind-debounce")&&u.addEventListener("submit",()=>{Array.from(new FormData(u).entries(),([v])=>{let b=u.elements.namedItem(v),x=b instanceof RadioNodeList?b[0]:b;x&&(this.incCycle(
x,ht),this.deletePrivate(x,dt))})}),this.once(e,"bind-debounce")&&e.addEventListener("blur",()=>{clearTimeout(this.private(e,dt)),o()&&this.triggerCycle(e,ht)})}},triggerCycle(e,t,i){let[n,s]=this.private(
e,t);i||(i=n),i===n&&(this.incCycle(e,t),s())},once(e,t){return this.private(e,t)===!0?!1:(this.putPrivate(e,t,!0),!0)},incCycle(e,t,i=function(){}){let[n]=this.private(e,t)||[0,i];return n++,this.putPrivate(
e,t,[n,i]),n},maintainPrivateHooks(e,t,i,n){e.hasAttribute&&e.hasAttribute("data-phx-hook")&&!t.hasAttribute("data-phx-hook")&&t.setAttribute("data-phx-hook",e.getAttribute("data-phx-hook")),t.hasAttribute&&
(t.hasAttribute(i)||t.hasAttribute(n))&&t.setAttribute("data-phx-hook","Phoenix.InfiniteScroll")},putCustomElHook(e,t){e.isConnected?e.setAttribute("data-phx-hook",""):ce("hook.non-connected-element",
`
        hook attached to non-connected DOM element
        ensure you are calling createHook within your connectedCallback. ${e.outerHTML}
      `,{el:e},{attribution:"app"}),this.putPrivate(e,"custom-el-hook",t)},getCustomElHook(e){return this.private(e,"custom-el-hook")},isUsedInput(e){return e.nodeType===Node.ELEMENT_NODE&&(this.private(
e,Nt)||this.private(e,gt))},resetForm(e){Array.from(e.elements).forEach(t=>{this.deletePrivate(t,Nt),this.deletePrivate(t,gt)})},isPhxChild(e){return e.getAttribute&&e.getAttribute(De)},isPhxSticky(e){
return e.getAttribute&&e.getAttribute(Ai)!==null},isChildOfAny(e,t){return!!t.find(i=>i.contains(e))},firstPhxChild(e){return this.isPhxChild(e)?e:this.all(e,`[${De}]`)[0]},isPortalTemplate(e){return e.
tagName==="TEMPLATE"&&e.hasAttribute(Pi)},closestViewEl(e){let t=e.closest(`[${He}],${vt}`);return t?t.hasAttribute(He)?this.byId(t.getAttribute(He)):t.hasAttribute(he)?t:null:null},dispatchEvent(e,t,i={}){
let n=!0;e.nodeName==="INPUT"&&e.type==="file"&&t==="click"&&(n=!1);let o={bubbles:i.bubbles===void 0?n:!!i.bubbles,cancelable:!0,detail:i.detail||{}},a=t==="click"?new MouseEvent("click",o):new CustomEvent(
t,o);return e.dispatchEvent(a)},cloneNode(e,t){if(typeof t>"u")return e.cloneNode(!0);{let i=e.cloneNode(!1);return i.innerHTML=t,i}},mergeAttrs(e,t,i={}){let n=new Set(i.exclude||[]),s=i.isIgnored,r=t.
attributes;for(let a=r.length-1;a>=0;a--){let l=r[a].name;if(n.has(l)){if(l==="value"){let c=t.value??t.getAttribute(l);e.value===c&&e.setAttribute("value",t.getAttribute(l))}}else{let c=t.getAttribute(
l);e.getAttribute(l)!==c&&(!s||s&&l.startsWith("data-"))&&e.setAttribute(l,c)}}let o=e.attributes;for(let a=o.length-1;a>=0;a--){let l=o[a].name;s?l.startsWith("data-")&&!t.hasAttribute(l)&&!wn.includes(
l)&&e.removeAttribute(l):t.hasAttribute(l)||e.removeAttribute(l)}},mergeFocusedInput(e,t){e instanceof HTMLSelectElement||Oe.mergeAttrs(e,t,{exclude:["value"]}),t.readOnly?e.setAttribute("readonly",!0):
e.removeAttribute("readonly")},hasSelectionRange(e){return e.setSelectionRange&&["text","textarea","search","url","tel","password"].includes(e.type)},restoreFocus(e,t,i){if(e instanceof HTMLSelectElement&&
e.focus(),!Oe.isTextualInput(e))return;e.matches(":focus")||e.focus(),this.hasSelectionRange(e)&&e.setSelectionRange(t,i)},isEditableInput(e){return this.isFormAssociated(e)&&!(e instanceof HTMLButtonElement)&&
!(e instanceof HTMLInputElement&&e.type==="button")},isFormAssociated(e){if(!(e instanceof HTMLElement))return!1;if(e.localName){let t=customElements.get(e.localName);if(t)return t.formAssociated===!0}
return e instanceof HTMLInputElement||e instanceof HTMLSelectElement||e instanceof HTMLTextAreaElement||e instanceof HTMLButtonElement},syncAttrsToProps(e){e instanceof HTMLInputElement&&jn.indexOf(e.
type.toLocaleLowerCase())>=0&&(e.checked=e.getAttribute("checked")!==null)},isTextualInput(e){return vr.indexOf(e.type)>=0},isNowTriggerFormExternal(e,t){return e.getAttribute&&e.getAttribute(t)!==null&&
document.body.contains(e)},cleanChildNodes(e,t,i=ce){if(Oe.isPhxUpdate(e,t,["append","prepend",Ft])){let n=[];e.childNodes.forEach(s=>{(!("id"in s)||!s.id)&&(!(s.nodeType===Node.TEXT_NODE&&s.nodeValue&&
s.nodeValue.trim()==="")&&s.nodeType!==Node.COMMENT_NODE&&i("dom.invalid-phx-update-child",`only HTML element tags with an id are allowed inside containers with phx-update.

removing illegal node: "${("outerHTML"in s&&s.outerHTML||s.nodeValue||"").trim()}"

`,{container:e,childNode:s,phxUpdate:t},{attribution:"app"}),n.push(s))}),n.forEach(s=>s.remove())}},replaceRootContainer(e,t,i){let n=new Set(["id",he,Me,Ri,ge]);if(e.tagName.toLowerCase()===t.toLowerCase())
return Array.from(e.attributes).filter(s=>!n.has(s.name.toLowerCase())).forEach(s=>e.removeAttribute(s.name)),Object.keys(i).filter(s=>!n.has(s.toLowerCase())).forEach(s=>e.setAttribute(s,i[s])),e;{let s=document.
createElement(t);return Object.keys(i).forEach(r=>s.setAttribute(r,i[r])),n.forEach(r=>{let o=e.getAttribute(r);o!==null&&s.setAttribute(r,o)}),s.innerHTML=e.innerHTML,e.replaceWith(s),s}},getSticky(e,t,i){
let n=(Oe.private(e,"sticky")||[]).find(([s])=>t===s);if(n){let[s,r,o]=n;return o}else return typeof i=="function"?i():i},putSticky(e,t,i){let n=i(e);this.updatePrivate(e,"sticky",[],s=>{let r=s.findIndex(
([o])=>t===o);return r>=0?s[r]=[t,i,n]:s.push([t,i,n]),s})},applyStickyOperations(e){let t=Oe.private(e,"sticky");t&&t.forEach(([i,n,s])=>this.putSticky(e,i,n))},isLocked(e){return e.hasAttribute&&e.hasAttribute(
M)},attributeIgnored(e,t){return t.some(i=>e.name==i||i==="*"||i.includes("*")&&e.name.match(i)!=null)}},d=Oe,ft=class{static isActive(e,t){let i=t._phxRef,n=i===void 0,s=e.getAttribute(wi).split(","),
r=!n&&s.indexOf(i)>=0;return t.size>0&&(n||r)}static isPreflighted(e,t){return e.getAttribute(_i).split(",").indexOf(H.genFileRef(t))>=0&&this.isActive(e,t)}static isPreflightInProgress(e){return e._preflightInProgress===
!0}static markPreflightInProgress(e){e._preflightInProgress=!0}constructor(e,t,i,n){this.ref=H.genFileRef(t),this.fileEl=e,this.file=t,this.view=i,this.meta=null,this._isCancelled=!1,this._isDone=!1,this.
_progress=0,this._lastProgressSent=-1,this._onCancel=function(){},this._onDone=function(){},this._onElUpdated=this.onElUpdated.bind(this),this.fileEl.addEventListener(Ht,this._onElUpdated),this.autoUpload=
n}metadata(){return this.meta}progress(e){this._progress=Math.floor(e),this._progress>this._lastProgressSent&&(this._progress>=100?(this._progress=100,this._lastProgressSent=100,this._isDone=!0,this.view.
pushFileProgress(this.fileEl,this.ref,100,()=>{H.untrackFile(this.fileEl,this.file),this._onDone()})):(this._lastProgressSent=this._progress,this.view.pushFileProgress(this.fileEl,this.ref,this._progress)))}isCancelled(){
return this._isCancelled}cancel(){this.file._preflightInProgress=!1,this._isCancelled=!0,this._isDone=!0;try{this._onCancel()}finally{this._onDone()}}isDone(){return this._isDone}error(e="failed"){this.
fileEl.removeEventListener(Ht,this._onElUpdated),this.view.pushFileProgress(this.fileEl,this.ref,{error:e}),this.isAutoUpload()||H.clearFiles(this.fileEl)}isAutoUpload(){return this.autoUpload}onCancel(e){
this.isCancelled()?e():this._onCancel=e}onDone(e){this._onDone=()=>{this.fileEl.removeEventListener(Ht,this._onElUpdated),e()}}onElUpdated(){this.fileEl.getAttribute(wi).split(",").indexOf(this.ref)===
-1&&(H.untrackFile(this.fileEl,this.file),this.cancel())}toPreflightPayload(){return{last_modified:this.file.lastModified,name:this.file.name,relative_path:this.file.webkitRelativePath,size:this.file.
size,type:this.file.type,ref:this.ref,meta:typeof this.file.meta=="function"?this.file.meta():void 0}}uploader(e){if(this.meta.uploader){let t=e[this.meta.uploader]||this.view.logError("upload.missing\
-uploader",`no uploader configured for ${this.meta.uploader}`,{uploader:this.meta.uploader,uploaders:e});return{name:this.meta.uploader,callback:t}}else return{name:"channel",callback:Fr}}zipPostFlight(e){
this.meta=e.entries[this.ref],this.meta||this.view.logError("upload.missing-preflight-response",`no preflight upload response returned with ref ${this.ref}`,{ref:this.ref,input:this.fileEl,response:e},
{attribution:"internal"})}},Nr=0,H=class Ti{static genFileRef(t){let i=t._phxRef;return i!==void 0?i:(t._phxRef=(Nr++).toString(),t._phxRef)}static getEntryDataURL(t,i){let n=this.activeFiles(t).find(
s=>this.genFileRef(s)===i);return n?URL.createObjectURL(n):null}static hasUploadsInProgress(t){let i=0;return d.findUploadInputs(t).forEach(n=>{n.getAttribute(_i)!==n.getAttribute(pr)&&i++}),i>0}static hasUploadErrors(t){
return d.findUploadInputs(t).some(i=>(i.getAttribute($n)||"")!=="")}static serializeUploads(t){let i=this.activeFiles(t),n={};return i.forEach(s=>{let r={path:t.name},o=t.getAttribute(ve);n[o]=n[o]||[],
r.ref=this.genFileRef(s),r.last_modified=s.lastModified,r.name=s.name||r.ref,r.relative_path=s.webkitRelativePath,r.type=s.type,r.size=s.size,typeof s.meta=="function"&&(r.meta=s.meta()),n[o].push(r)}),
n}static clearFiles(t){t.value=null,t.removeAttribute(ve),d.putPrivate(t,"files",[])}static untrackFile(t,i){d.putPrivate(t,"files",d.private(t,"files").filter(n=>!Object.is(n,i)))}static trackFiles(t,i,n){
if(t.getAttribute("multiple")!==null){let s=i.filter(r=>!this.activeFiles(t).find(o=>Object.is(o,r)));d.updatePrivate(t,"files",[],r=>r.concat(s)),t.value=""}else n&&n.files.length>0&&(t.files=n.files),
d.putPrivate(t,"files",i)}static activeFileInputs(t){return d.findUploadInputs(t).filter(i=>i.files&&this.activeFiles(i).length>0)}static activeFiles(t){return(d.private(t,"files")||[]).filter(i=>ft.isActive(
t,i))}static inputsAwaitingPreflight(t){return d.findUploadInputs(t).filter(i=>this.filesAwaitingPreflight(i).length>0)}static filesAwaitingPreflight(t){return this.activeFiles(t).filter(i=>!ft.isPreflighted(
t,i)&&!ft.isPreflightInProgress(i))}static markPreflightInProgress(t){t.forEach(i=>ft.markPreflightInProgress(i.file))}constructor(t,i,n){this.autoUpload=d.isAutoUpload(t),this.view=i,this.onComplete=
n,this._entries=Array.from(Ti.filesAwaitingPreflight(t)||[]).map(s=>new ft(t,s,i,this.autoUpload)),Ti.markPreflightInProgress(this._entries),this.numEntriesInProgress=this._entries.length}isAutoUpload(){
return this.autoUpload}entries(){return this._entries}cancel(){this._entries.filter(t=>!t.isDone()).forEach(t=>t.cancel())}initAdapterUpload(t,i,n){this._entries=this._entries.map(r=>(r.isCancelled()?
(this.numEntriesInProgress--,this.numEntriesInProgress===0&&this.onComplete()):(r.zipPostFlight(t),r.onDone(()=>{this.numEntriesInProgress--,this.numEntriesInProgress===0&&this.onComplete()})),r));let s=this.
_entries.reduce((r,o)=>{if(!o.meta)return r;let{name:a,callback:l}=o.uploader(n.uploaders);return r[a]=r[a]||{callback:l,entries:[]},r[a].entries.push(o),r},{});for(let r in s){let{callback:o,entries:a}=s[r];
o(a,i,t,n)}}},jr={anyOf(e,t){return t.some(i=>e instanceof i)},isFocusable(e,t=!1){return e instanceof HTMLAnchorElement&&e.rel!=="ignore"||e instanceof HTMLAreaElement&&e.href!==void 0||!("disabled"in
e&&e.disabled)&&this.anyOf(e,[HTMLInputElement,HTMLSelectElement,HTMLTextAreaElement,HTMLButtonElement])||e instanceof HTMLIFrameElement||e instanceof HTMLElement&&e.tabIndex>=0&&e.getAttribute("aria-\
hidden")!=="true"||!t&&e.getAttribute("tabindex")!==null&&e.getAttribute("aria-hidden")!=="true"},attemptFocus(e,t=!1){if(this.isFocusable(e,t))try{e.focus()}catch{}return!!document.activeElement&&document.
activeElement.isSameNode(e)},focusFirstInteractive(e){let t=e.firstElementChild;for(;t;){if(this.attemptFocus(t,!0)||this.focusFirstInteractive(t))return!0;t=t.nextElementSibling}return!1},focusFirst(e){
let t=e.firstElementChild;for(;t;){if(this.attemptFocus(t)||this.focusFirst(t))return!0;t=t.nextElementSibling}return!1},focusLast(e){let t=e.lastElementChild;for(;t;){if(this.attemptFocus(t)||this.focusLast(
t))return!0;t=t.previousElementSibling}return!1}},Q=jr,Jn=e=>["HTML","BODY"].indexOf(e.nodeName.toUpperCase())>=0?null:["scroll","auto"].indexOf(getComputedStyle(e).overflowY)>=0?e:Jn(e.parentElement),
Cn=e=>e?e.scrollTop:document.documentElement.scrollTop||document.body.scrollTop,Li=e=>e?e.getBoundingClientRect().bottom:window.innerHeight||document.documentElement.clientHeight,Oi=e=>e?e.getBoundingClientRect().
top:0,Br=(e,t)=>{let i=e.getBoundingClientRect();return Math.ceil(i.top)>=Oi(t)&&Math.floor(i.top)<=Li(t)},Vr=(e,t)=>{let i=e.getBoundingClientRect();return Math.ceil(i.bottom)>=Oi(t)&&Math.floor(i.bottom)<=
Li(t)},xn=(e,t)=>{let i=e.getBoundingClientRect();return Math.ceil(i.top)>=Oi(t)&&Math.floor(i.top)<=Li(t)},Jr={mounted(){this.scrollContainer=Jn(this.el);let e=Cn(this.scrollContainer),t=!1,i=500,n=null,
s=this.throttle(i,(a,l)=>{n=()=>!0,this.liveSocket.js().push(this.el,a,{value:{id:l.id,_overran:!0},callback:()=>{n=null}})}),r=this.throttle(i,(a,l)=>{n=()=>l.scrollIntoView({block:"start"}),this.liveSocket.
js().push(this.el,a,{value:{id:l.id},callback:()=>{n=null,window.requestAnimationFrame(()=>{xn(l,this.scrollContainer)||l.scrollIntoView({block:"start"})})}})}),o=this.throttle(i,(a,l)=>{n=()=>l.scrollIntoView(
{block:"end"}),this.liveSocket.js().push(this.el,a,{value:{id:l.id},callback:()=>{n=null,window.requestAnimationFrame(()=>{xn(l,this.scrollContainer)||l.scrollIntoView({block:"end"})})}})});this.throttles=
[s,r,o],this.onScroll=a=>{let l=Cn(this.scrollContainer);if(n)return e=l,n();let c=this.findOverrunTarget(),h=this.el.getAttribute(this.liveSocket.binding("viewport-top")),f=this.el.getAttribute(this.
liveSocket.binding("viewport-bottom")),m=this.el.lastElementChild,g=this.el.firstElementChild,u=l<e,v=l>e;u&&h&&!t&&c.top>=0?(t=!0,s(h,g)):v&&t&&c.top<=0&&(t=!1),h&&u&&g&&Br(g,this.scrollContainer)?r(
h,g):f&&v&&m&&Vr(m,this.scrollContainer)&&o(f,m),e=l},this.scrollContainer?this.scrollContainer.addEventListener("scroll",this.onScroll):window.addEventListener("scroll",this.onScroll)},updated(){this.
scrollContainer&&!this.scrollContainer.isConnected&&(this.destroyed(),this.mounted())},destroyed(){this.throttles?.forEach(e=>e.cancel()),this.throttles=null,this.scrollContainer?this.scrollContainer.
removeEventListener("scroll",this.onScroll):window.removeEventListener("scroll",this.onScroll)},throttle(e,t){let i=0,n=null,s=(...r)=>{let o=Date.now(),a=e-(o-i);a<=0||a>e?(n!==null&&(clearTimeout(n),
n=null),i=o,t(...r)):n===null&&(n=setTimeout(()=>{i=Date.now(),n=null,t(...r)},a))};return s.cancel=()=>{n!==null&&(clearTimeout(n),n=null)},s},findOverrunTarget(){let e,t=this.el.getAttribute(this.liveSocket.
binding(mr));if(t){let i=document.getElementById(t);if(i)e=i.getBoundingClientRect();else throw new Error("did not find element with id "+t)}else e=this.el.getBoundingClientRect();return e}},qr={activeRefs(){
return this.el.getAttribute(wi)},preflightedRefs(){return this.el.getAttribute(_i)},errorRefs(){return this.el.getAttribute($n)||""},hasSelectedFiles(){return(this.el.files?.length||0)>0||H.activeFiles(
this.el).length>0||this.activeRefs()!==""||this.errorRefs()!==""},maybeRemoveRequired(){this.hasSelectedFiles()&&this.el.removeAttribute("required")},mounted(){this.js().ignoreAttributes(this.el,["val\
ue"]),this.preflightedWas=this.preflightedRefs(),this.errorRefsWas=this.errorRefs(),this.el.addEventListener("input",()=>this.maybeRemoveRequired()),this.maybeRemoveRequired()},updated(){let e=this.preflightedRefs(),
t=this.errorRefs();this.errorRefsWas!==t&&(this.errorRefsWas=t,t!==""&&this.__view().cancelSubmit(this.el.form)),this.preflightedWas!==e&&(this.preflightedWas=e,e===""&&this.__view().cancelSubmit(this.
el.form)),this.activeRefs()===""&&(this.el.value=""),this.maybeRemoveRequired(),this.el.dispatchEvent(new CustomEvent(Ht))}},Wr={mounted(){this.ref=this.el.getAttribute("data-phx-entry-ref"),this.inputEl=
document.getElementById(this.el.getAttribute(ve)),this.url=H.getEntryDataURL(this.inputEl,this.ref),this.el.src=this.url},destroyed(){URL.revokeObjectURL(this.url)}},Xr={LiveFileUpload:qr,LiveImgPreview:Wr,
FocusWrap:{mounted(){this.focusStart=this.el.firstElementChild,this.focusEnd=this.el.lastElementChild,this.focusStart.addEventListener("focus",e=>{if(!e.relatedTarget||!this.el.contains(e.relatedTarget)){
let t=e.target.nextElementSibling;Q.attemptFocus(t)||Q.focusFirst(t)}else Q.focusLast(this.el)}),this.focusEnd.addEventListener("focus",e=>{if(!e.relatedTarget||!this.el.contains(e.relatedTarget)){let t=e.
target.previousElementSibling;Q.attemptFocus(t)||Q.focusLast(t)}else Q.focusFirst(this.el)}),this.el.contains(document.activeElement)||(this.el.addEventListener("phx:show-end",()=>this.el.focus()),window.
getComputedStyle(this.el).display!=="none"&&Q.focusFirst(this.el))}},InfiniteScroll:Jr},zr=Xr,Ci=class{static onUnlock(e,t){let i=e.closest(`[${M}]`);if(!i)return t();let n=i.getAttribute(M);i.addEventListener(
`phx:undo-lock:${n}`,()=>{t()},{once:!0})}constructor(e){this.el=e,this.loadingRef=e.hasAttribute(Qe)?parseInt(e.getAttribute(Qe),10):null,this.lockRef=e.hasAttribute(M)?parseInt(e.getAttribute(M),10):
null}maybeUndo(e,t,i){if(!this.isWithin(e)){d.updatePrivate(this.el,cn,[],n=>(n.push(e),n));return}this.undoLocks(e,t,i),this.undoLoading(e,t),d.updatePrivate(this.el,cn,[],n=>n.filter(s=>{let r={detail:{
ref:s,event:t},bubbles:!0,cancelable:!1};return this.loadingRef&&this.loadingRef>s&&this.el.dispatchEvent(new CustomEvent(`phx:undo-loading:${s}`,r)),this.lockRef&&this.lockRef>s&&this.el.dispatchEvent(
new CustomEvent(`phx:undo-lock:${s}`,r)),s>e})),this.isFullyResolvedBy(e)&&this.el.removeAttribute(ne)}isWithin(e){return!(this.loadingRef!==null&&this.loadingRef>e&&this.lockRef!==null&&this.lockRef>
e)}undoLocks(e,t,i){if(!this.isLockUndoneBy(e))return;let n=d.private(this.el,M);n&&(i(n),d.deletePrivate(this.el,M)),this.el.removeAttribute(M);let s={detail:{ref:e,event:t},bubbles:!0,cancelable:!1};
this.el.dispatchEvent(new CustomEvent(`phx:undo-lock:${this.lockRef}`,s))}undoLoading(e,t){if(!this.isLoadingUndoneBy(e)){this.canUndoLoading(e)&&this.el.classList.contains("phx-submit-loading")&&this.
el.classList.remove("phx-change-loading");return}if(this.canUndoLoading(e)){this.el.removeAttribute(Qe);let i=this.el.getAttribute(ze),n=this.el.getAttribute(Si);n!==null&&"readOnly"in this.el&&(this.
el.readOnly=n==="true",this.el.removeAttribute(Si)),i!==null&&"disabled"in this.el&&(this.el.disabled=i==="true",this.el.removeAttribute(ze));let s=this.el.getAttribute(jt);s!==null&&(this.el.textContent=
s,this.el.removeAttribute(jt));let r={detail:{ref:e,event:t},bubbles:!0,cancelable:!1};this.el.dispatchEvent(new CustomEvent(`phx:undo-loading:${this.loadingRef}`,r))}Fn.forEach(i=>{(i!=="phx-submit-l\
oading"||this.canUndoLoading(e))&&d.removeClass(this.el,i)})}isLoadingUndoneBy(e){return this.loadingRef===null?!1:this.loadingRef<=e}isLockUndoneBy(e){return this.lockRef===null?!1:this.lockRef<=e}isFullyResolvedBy(e){
return(this.loadingRef===null||this.loadingRef<=e)&&(this.lockRef===null||this.lockRef<=e)}canUndoLoading(e){return this.lockRef===null||this.lockRef<=e}},Kr=class{constructor(e,t,i){let n=new Set,s=new Set(
[...t.children].map(o=>o.id)),r=[];Array.from(e.children).forEach(o=>{if(o.id&&(n.add(o.id),s.has(o.id))){let a=o.previousElementSibling&&o.previousElementSibling.id;r.push({elementId:o.id,previousElementId:a})}}),
this.containerId=t.id,this.updateType=i,this.elementsToModify=r,this.elementIdsToAdd=[...s].filter(o=>!n.has(o))}perform(){let e=d.byId(this.containerId);e&&(this.elementsToModify.forEach(t=>{t.previousElementId?
Ke(document.getElementById(t.previousElementId),i=>{Ke(document.getElementById(t.elementId),n=>{n.previousElementSibling&&n.previousElementSibling.id==i.id||i.insertAdjacentElement("afterend",n)})}):Ke(
document.getElementById(t.elementId),i=>{i.previousElementSibling==null||e.insertAdjacentElement("afterbegin",i)})}),this.updateType=="prepend"&&this.elementIdsToAdd.reverse().forEach(t=>{Ke(document.
getElementById(t),i=>e.insertAdjacentElement("afterbegin",i))}))}},_n=11;function Gr(e,t){var i=t.attributes,n,s,r,o,a;if(!(t.nodeType===_n||e.nodeType===_n)){for(var l=i.length-1;l>=0;l--)n=i[l],s=n.
name,r=n.namespaceURI,o=n.value,r?(s=n.localName||s,a=e.getAttributeNS(r,s),a!==o&&(n.prefix==="xmlns"&&(s=n.name),e.setAttributeNS(r,s,o))):(a=e.getAttribute(s),a!==o&&e.setAttribute(s,o));for(var c=e.
attributes,h=c.length-1;h>=0;h--)n=c[h],s=n.name,r=n.namespaceURI,r?(s=n.localName||s,t.hasAttributeNS(r,s)||e.removeAttributeNS(r,s)):t.hasAttribute(s)||e.removeAttribute(s)}}var Mt,Yr="http://www.w3\
.org/1999/xhtml",B=typeof document>"u"?void 0:document,Qr=!!B&&"content"in B.createElement("template"),Zr=!!B&&B.createRange&&"createContextualFragment"in B.createRange();function eo(e){var t=B.createElement(
"template");return t.innerHTML=e,t.content.childNodes[0]}function to(e){Mt||(Mt=B.createRange(),Mt.selectNode(B.body));var t=Mt.createContextualFragment(e);return t.childNodes[0]}function io(e){var t=B.
createElement("body");return t.innerHTML=e,t.childNodes[0]}function no(e){return e=e.trim(),Qr?eo(e):Zr?to(e):io(e)}function Dt(e,t){var i=e.nodeName,n=t.nodeName,s,r;return i===n?!0:(s=i.charCodeAt(0),
r=n.charCodeAt(0),s<=90&&r>=97?i===n.toUpperCase():r<=90&&s>=97?n===i.toUpperCase():!1)}function so(e,t){return!t||t===Yr?B.createElement(e):B.createElementNS(t,e)}function ro(e,t){for(var i=e.firstChild;i;){
var n=i.nextSibling;t.appendChild(i),i=n}return t}function gi(e,t,i){e[i]!==t[i]&&(e[i]=t[i],e[i]?e.setAttribute(i,""):e.removeAttribute(i))}var Rn={OPTION:function(e,t){var i=e.parentNode;if(i){var n=i.
nodeName.toUpperCase();n==="OPTGROUP"&&(i=i.parentNode,n=i&&i.nodeName.toUpperCase()),n==="SELECT"&&!i.hasAttribute("multiple")&&(e.hasAttribute("selected")&&!t.selected&&(e.setAttribute("selected","s\
elected"),e.removeAttribute("selected")),i.selectedIndex=-1)}gi(e,t,"selected")},INPUT:function(e,t){gi(e,t,"checked"),gi(e,t,"disabled"),e.value!==t.value&&(e.value=t.value),t.hasAttribute("value")||
e.removeAttribute("value")},TEXTAREA:function(e,t){var i=t.value;e.value!==i&&(e.value=i);var n=e.firstChild;if(n){var s=n.nodeValue;if(s==i||!i&&s==e.placeholder)return;n.nodeValue=i}},SELECT:function(e,t){
if(!t.hasAttribute("multiple")){for(var i=-1,n=0,s=e.firstChild,r,o;s;)if(o=s.nodeName&&s.nodeName.toUpperCase(),o==="OPTGROUP")r=s,s=r.firstChild,s||(s=r.nextSibling,r=null);else{if(o==="OPTION"){if(s.
hasAttribute("selected")){i=n;break}n++}s=s.nextSibling,!s&&r&&(s=r.nextSibling,r=null)}e.selectedIndex=i}}},pt=1,Pn=11,Ln=3,On=8;function Ae(){}function oo(e){if(e)return e.getAttribute&&e.getAttribute(
"id")||e.id}function ao(e){return function(i,n,s){if(s||(s={}),typeof n=="string")if(i.nodeName==="#document"||i.nodeName==="HTML"){var r=n;n=B.createElement("html"),n.innerHTML=r}else if(i.nodeName===
"BODY"){var o=n;n=B.createElement("html"),n.innerHTML=o;var a=n.querySelector("body");a&&(n=a)}else n=no(n);else n.nodeType===Pn&&(n=n.firstElementChild);var l=s.getNodeKey||oo,c=s.onBeforeNodeAdded||
Ae,h=s.onNodeAdded||Ae,f=s.onBeforeElUpdated||Ae,m=s.onElUpdated||Ae,g=s.onBeforeNodeDiscarded||Ae,u=s.onNodeDiscarded||Ae,v=s.onBeforeElChildrenUpdated||Ae,b=s.skipFromChildren||Ae,x=s.addChild||function(E,k){
return E.appendChild(k)},F=s.childrenOnly===!0,N=s.keyedRoot===!0,J=Object.create(null),A=[];function S(E){A.push(E)}function I(E,k){if(E.nodeType===pt)for(var P=E.firstChild;P;){var C=void 0;k&&(C=l(
P))?S(C):(u(P),P.firstChild&&I(P,k)),P=P.nextSibling}}function W(E,k,P){g(E)!==!1&&(k&&k.removeChild(E),u(E),I(E,P))}function p(E){if(E.nodeType===pt||E.nodeType===Pn)for(var k=E.firstChild;k;){var P=l(
k);P&&(J[P]=k),p(k),k=k.nextSibling}}p(i);function w(E){h(E);for(var k=E.firstChild;k;){var P=k.nextSibling,C=l(k);if(C){var R=J[C];R&&Dt(k,R)?(k.parentNode.replaceChild(R,k),z(R,k)):w(k)}else w(k);k=
P}}function X(E,k,P){for(;k;){var C=k.nextSibling;(P=l(k))?S(P):W(k,E,!0),k=C}}function z(E,k,P){var C=l(k);if(C&&delete J[C],!P){var R=f(E,k);if(R===!1||(R instanceof HTMLElement&&(E=R,p(E)),e(E,k),m(
E),v(E,k)===!1))return}E.nodeName!=="TEXTAREA"?U(E,k):Rn.TEXTAREA(E,k)}function U(E,k){var P=b(E,k),C=k.firstChild,R=E.firstChild,Je,me,qe,Rt,ye;e:for(;C;){for(Rt=C.nextSibling,Je=l(C);!P&&R;){if(qe=R.
nextSibling,C.isSameNode&&C.isSameNode(R)){C=Rt,R=qe;continue e}me=l(R);var Pt=R.nodeType,Ee=void 0;if(Pt===C.nodeType&&(Pt===pt?(Je?Je!==me&&((ye=J[Je])?qe===ye?Ee=!1:(E.insertBefore(ye,R),me?S(me):W(
R,E,!0),R=ye,me=l(R)):Ee=!1):me&&(Ee=!1),Ee=Ee!==!1&&Dt(R,C),Ee&&z(R,C)):(Pt===Ln||Pt==On)&&(Ee=!0,R.nodeValue!==C.nodeValue&&(R.nodeValue=C.nodeValue))),Ee){C=Rt,R=qe;continue e}me?S(me):W(R,E,!0),R=
qe}if(Je&&(ye=J[Je])&&Dt(ye,C))P||x(E,ye),z(ye,C);else{var ci=c(C);ci!==!1&&(ci&&(C=ci),C.actualize&&(C=C.actualize(E.ownerDocument||B)),x(E,C),w(C))}C=Rt,R=qe}X(E,R,me);var an=Rn[E.nodeName];an&&an(E,
k)}function Be(){for(var E=0,k=A.length;E<k;E++){var P=J[A[E]];P&&W(P,P.parentNode,!1)}}if(N&&!F){var Ve=l(i),rn=l(n);if((Ve||rn)&&Ve!==rn)return n.actualize&&(n=n.actualize(i.ownerDocument||B)),u(i),
i.parentNode&&i.parentNode.replaceChild(n,i),w(n),I(i,!1),Be(),n}var j=i,_t=j.nodeType,on=n.nodeType;if(!F){if(_t===pt)on===pt?Dt(i,n)||(u(i),j=ro(i,so(n.nodeName,n.namespaceURI))):j=n;else if(_t===Ln||
_t===On){if(on===_t)return j.nodeValue!==n.nodeValue&&(j.nodeValue=n.nodeValue),j;j=n}}if(j===n)u(i);else{if(n.isSameNode&&n.isSameNode(j))return;z(j,n,F),Be()}return!F&&j!==i&&i.parentNode&&(j.actualize&&
(j=j.actualize(i.ownerDocument||B)),i.parentNode.replaceChild(j,i)),j}}var lo=ao(Gr),xi=lo,Ge=class{constructor(e,t,i,n,s,r={}){this.view=e,this.liveSocket=e.liveSocket,this.container=t,this.rootID=e.
root.id,this.html=i,this.streams=n,this.streamInserts={},this.streamComponentRestore={},this.targetCID=s,this.pendingRemoves=[],this.phxRemove=this.liveSocket.binding("remove"),this.targetContainer=s?
d.getComponent(this.view.id,s):t,this.beforeUpdatedCallbacks=[],this.afterAddedCallbacks=[],this.afterUpdatedCallbacks=[],this.afterPhxChildAddedCallbacks=[],this.afterDiscardedCallbacks=[],this.afterTransitionsDiscardedCallbacks=
[],this.withChildren=r.withChildren||r.undoRef!==void 0||!1,this.undoRef=r.undoRef??null}beforeUpdated(e){this.beforeUpdatedCallbacks.push(e)}afterAdded(e){this.afterAddedCallbacks.push(e)}afterUpdated(e){
this.afterUpdatedCallbacks.push(e)}afterPhxChildAdded(e){this.afterPhxChildAddedCallbacks.push(e)}afterDiscarded(e){this.afterDiscardedCallbacks.push(e)}afterTransitionsDiscarded(e){this.afterTransitionsDiscardedCallbacks.
push(e)}markPrunableContentForRemoval(){let e=this.liveSocket.binding(Bt);d.all(this.container,`[${e}=append] > *, [${e}=prepend] > *`,t=>{t.setAttribute(hn,"")})}perform(e){let{view:t,liveSocket:i,html:n,
container:s}=this,r=(A,S,I,W)=>t.logError(A,S,I,W),o=this.targetContainer;if(this.targetCID){let A=o.closest(`[${M}]`);if(A&&!A.isSameNode(o)&&t.ownsElement(A)){let S=d.private(A,M);if(S&&(o=S.querySelector(
`[data-phx-component="${this.targetCID}"]`),!o))return}}let a=i.getActiveElement(),{selectionStart:l,selectionEnd:c}=a&&d.hasSelectionRange(a)?a:{},h=i.binding(Bt),f=i.binding(Ei),m=i.binding(ki),g=i.
binding(gr),u=i.binding(yr),v=[],b=[],x=[],F=[],N=null,J=(A,S,I=this.withChildren)=>{let W={childrenOnly:A.getAttribute(se)===null&&!I,keyedRoot:A.getAttribute(se)!=null,getNodeKey:p=>!(p instanceof Element)||
d.isPhxDestroyed(p)?null:e?p.getAttribute("id"):d.private(p,"clientsideIdAttribute")?p.getAttribute(yi):p.getAttribute("id")||p.getAttribute(yi),skipFromChildren:p=>p.getAttribute(h)===Ft,addChild:(p,w)=>{
let{ref:X,streamAt:z}=this.getStreamInsert(w);if(X===void 0)return p.appendChild(w);if(this.setStreamRef(w,X),z===0)p.insertAdjacentElement("afterbegin",w);else if(z===-1){let U=p.lastElementChild;if(U&&
!U.hasAttribute(ct)){let Be=p.querySelector(`:scope > :not([${ct}])`);p.insertBefore(w,Be)}else p.appendChild(w)}else if(z>0){let U=p.children[z]??null;p.insertBefore(w,U)}},onBeforeNodeAdded:p=>{if(!(p instanceof
Element))return p;if(this.getStreamInsert(p)?.updateOnly&&!this.streamComponentRestore[p.id])return!1;d.maintainPrivateHooks(p,p,f,m);let w=p;return this.streamComponentRestore[p.id]&&(w=this.streamComponentRestore[p.
id],delete this.streamComponentRestore[p.id],J(w,p,!0)),w},onNodeAdded:p=>{if(!(p instanceof Element)){v.push(p);return}this.maybeReOrderStream(p,!0),d.isPortalTemplate(p)&&F.push(()=>this.teleport(p,
J)),p instanceof HTMLImageElement&&p.srcset?p.srcset=p.srcset:p instanceof HTMLVideoElement&&p.autoplay&&p.play(),d.isNowTriggerFormExternal(p,g)&&(N=p),(d.isPhxChild(p)&&t.ownsElement(p)||d.isPhxSticky(
p)&&t.ownsElement(p.parentNode))&&this.trackAfterPhxChildAdded(p),p.nodeName==="SCRIPT"&&p.hasAttribute(Ut)&&(p=this.handleRuntimeHook(p,S)),v.push(p)},onNodeDiscarded:p=>this.onNodeDiscarded(p),onBeforeNodeDiscarded:p=>{
if(!(p instanceof Element)||p.getAttribute(hn)!==null)return!0;if(p.parentElement!==null&&p.id&&d.isPhxUpdate(p.parentElement,h,[Ft,"append","prepend"])||p.getAttribute(He)||this.maybePendingRemove(p)||
this.skipCIDSibling(p))return!1;if(d.isPortalTemplate(p)){let w=document.getElementById(p.content.firstElementChild?.id||"");w&&(w.remove(),W.onNodeDiscarded(w),this.view.dropPortalElementId(w.id))}return!0},
onElUpdated:p=>{d.isNowTriggerFormExternal(p,g)&&(N=p),b.push(p),this.maybeReOrderStream(p,!1)},onBeforeElUpdated:(p,w)=>{d.syncPendingAttrs(p,w),d.maintainPrivateHooks(p,w,f,m),d.cleanChildNodes(w,h,
r);let X=a&&p.isSameNode(a)&&d.isEditableInput(p),z=X&&this.isChangedSelect(p,w);if(this.skipCIDSibling(w))return this.maybeCloneLockedElement(p,X),this.copyNestedPrivateLock(p,w),this.maybeReOrderStream(
p),!1;if(d.isPhxSticky(p))return[he,Me,ge].map(U=>[U,p.getAttribute(U),w.getAttribute(U)]).forEach(([U,Be,Ve])=>{Ve&&Be!==Ve&&p.setAttribute(U,Ve)}),!1;if(d.isIgnored(p,h)||p.form&&p.form.isSameNode(N))
return this.trackBeforeUpdated(p,w),d.mergeAttrs(p,w,{isIgnored:d.isIgnored(p,h)}),b.push(p),d.applyStickyOperations(p),!1;if(p.type==="number"&&p.validity&&p.validity.badInput)return!1;if(p=this.maybeCloneLockedElement(
p,X),d.isPhxChild(w)){let U=p.getAttribute(he);return d.mergeAttrs(p,w,{exclude:[Me]}),U!==""&&p.setAttribute(he,U),p.setAttribute(ge,this.rootID),d.applyStickyOperations(p),!1}return this.copyNestedPrivateLock(
p,w),d.copyPrivates(w,p),d.isPortalTemplate(w)?(F.push(()=>this.teleport(w,J)),p.content.replaceChildren(w.content.cloneNode(!0)),!1):X&&p.type!=="hidden"&&!z&&!w.hasAttribute(u)?(this.trackBeforeUpdated(
p,w),d.mergeFocusedInput(p,w),d.syncAttrsToProps(p),b.push(p),d.applyStickyOperations(p),!1):(z&&p.blur(),d.isPhxUpdate(w,h,["append","prepend"])&&x.push(new Kr(p,w,w.getAttribute(h))),d.syncAttrsToProps(
w),d.applyStickyOperations(w),this.trackBeforeUpdated(p,w),p)}};xi(A,S,W)};if(this.trackBeforeUpdated(s,s),i.time("morphdom",()=>{this.streams.forEach(([S,I,W,p])=>{I.forEach(([w,X,z,U])=>{this.streamInserts[w]=
{ref:S,streamAt:X,limit:z,reset:p,updateOnly:U}}),p!==void 0&&d.all(document,`[${ct}="${S}"]`,w=>{this.removeStreamChildElement(w)}),W.forEach(w=>{let X=document.getElementById(w);X&&this.removeStreamChildElement(
X)})}),e&&d.all(this.container,`[${h}=${Ft}]`).filter(S=>this.view.ownsElement(S)).forEach(S=>{Array.from(S.children).forEach(I=>{this.removeStreamChildElement(I,!0)})}),J(o,n);let A=0;for(;F.length>0&&
A<5;){let S=F.slice();F=[],S.forEach(I=>I()),A++}this.view.portalElementIds.forEach(S=>{let I=document.getElementById(S);if(I){let W=I.getAttribute(Te);W&&(document.getElementById(W)||(I.remove(),this.
onNodeDiscarded(I),this.view.dropPortalElementId(S)))}})}),i.isDebugEnabled()&&(Ir(r),Mr(this.streamInserts,r),Array.from(document.querySelectorAll("input[name=id]")).forEach(A=>{A instanceof HTMLInputElement&&
A.form&&r("dom.form-input-name-id",`Detected an input with name="id" inside a form! This will cause problems when patching the DOM.
`,{el:A},{attribution:"app"})})),x.length>0&&i.time("post-morph append/prepend restoration",()=>{x.forEach(A=>A.perform())}),i.silenceEvents(()=>d.restoreFocus(a,l,c)),d.dispatchEvent(document,"phx:up\
date"),v.forEach(A=>this.trackAfterAdded(A)),b.forEach(A=>this.trackAfterUpdated(A)),this.transitionPendingRemoves(),N){i.unload();let A=d.private(N,"submitter");if(A&&A.name&&o.contains(A)){let S=document.
createElement("input");S.type="hidden";let I=A.getAttribute("form");I&&S.setAttribute("form",I),S.name=A.name,S.value=A.value,A.parentElement.insertBefore(S,A)}Object.getPrototypeOf(N).submit.call(N)}
return!0}trackBeforeUpdated(e,t){this.beforeUpdatedCallbacks.forEach(i=>i(e,t))}trackAfterAdded(e){this.afterAddedCallbacks.forEach(t=>t(e))}trackAfterUpdated(e){this.afterUpdatedCallbacks.forEach(t=>t(
e))}trackAfterPhxChildAdded(e){this.afterPhxChildAddedCallbacks.forEach(t=>t(e))}trackAfterDiscarded(e){this.afterDiscardedCallbacks.forEach(t=>t(e))}trackAfterTransitionsDiscarded(e){this.afterTransitionsDiscardedCallbacks.
forEach(t=>t(e))}onNodeDiscarded(e){(d.isPhxChild(e)||d.isPhxSticky(e))&&this.liveSocket.destroyViewByEl(e),this.trackAfterDiscarded(e)}maybePendingRemove(e){return e.getAttribute&&e.getAttribute(this.
phxRemove)!==null?(this.pendingRemoves.push(e),!0):!1}removeStreamChildElement(e,t=!1){!t&&!this.view.ownsElement(e)||(this.streamInserts[e.id]?(this.streamComponentRestore[e.id]=e,e.remove()):this.maybePendingRemove(
e)||(e.remove(),this.onNodeDiscarded(e)))}getStreamInsert(e){return(e.id?this.streamInserts[e.id]:{})||{}}setStreamRef(e,t){d.putSticky(e,ct,i=>i.setAttribute(ct,t))}maybeReOrderStream(e,t=!1){let{ref:i,
streamAt:n,reset:s}=this.getStreamInsert(e);if(n!==void 0&&(this.setStreamRef(e,i),!(!s&&!t)&&e.parentElement)){if(n===0)this.moveOrInsertBefore(e.parentElement,e,e.parentElement.firstElementChild);else if(n>
0){let r=Array.from(e.parentElement.children),o=r.indexOf(e);if(n>=r.length-1)this.moveOrInsertBefore(e.parentElement,e,null);else{let a=r[n];o>n?this.moveOrInsertBefore(e.parentElement,e,a):this.moveOrInsertBefore(
e.parentElement,e,a.nextElementSibling)}}this.maybeLimitStream(e)}}moveOrInsertBefore(e,t,i){if(typeof e.moveBefore=="function")try{e.moveBefore(t,i);return}catch{}e.insertBefore(t,i)}maybeLimitStream(e){
let{limit:t}=this.getStreamInsert(e);if(t!==null){let i=Array.from(e.parentElement.children);t<0&&i.length>t*-1?i.slice(0,i.length+t).forEach(n=>this.removeStreamChildElement(n)):t>=0&&i.length>t&&i.slice(
t).forEach(n=>this.removeStreamChildElement(n))}}transitionPendingRemoves(){let{pendingRemoves:e,liveSocket:t}=this;e.length>0&&t.transitionRemoves(e,this.view,()=>{e.forEach(i=>{let n=d.firstPhxChild(
i);n&&t.destroyViewByEl(n),i.remove()}),this.trackAfterTransitionsDiscarded(e)})}isChangedSelect(e,t){return!(e instanceof HTMLSelectElement)||e.multiple?!1:e.options.length!==t.options.length?!0:(t.value=
e.value,!e.isEqualNode(t))}skipCIDSibling(e){return e.nodeType===Node.ELEMENT_NODE&&e.hasAttribute(Nn)}maybeCloneLockedElement(e,t){if(!e.hasAttribute(ne))return e;let i=new Ci(e);if(!e.hasAttribute(M)||
this.undoRef!==null&&i.isLockUndoneBy(this.undoRef))return e;d.applyStickyOperations(e);let n=e.hasAttribute(M)?d.private(e,M)||e.cloneNode(!0):null;return n?(d.putPrivate(e,M,n),t?e:n):e}copyNestedPrivateLock(e,t){
this.undoRef===null||!d.private(t,M)||d.putPrivate(e,M,d.private(t,M))}teleport(e,t){let i=e.getAttribute(Pi),n=document.querySelector(i);if(!n)throw new Error("portal target with selector "+i+" not f\
ound");let s=e.content.firstElementChild;if(this.skipCIDSibling(s))return;if(!s?.id)throw new Error("phx-portal template must have a single root element with ID!");let r=document.getElementById(s.id),
o;r?(n.contains(r)||n.appendChild(r),o=r):(o=document.createElementNS(s.namespaceURI,s.localName),n.appendChild(o)),s.setAttribute(He,this.view.id),s.setAttribute(Te,e.id),t(o,s.cloneNode(!0),!0),s.removeAttribute(
He),s.removeAttribute(Te),this.view.pushPortalElementId(s.id)}handleRuntimeHook(e,t){let i=e.getAttribute(Ut),n=e.hasAttribute("nonce")?e.getAttribute("nonce"):null;if(e.hasAttribute("nonce")){let r=document.
createElement("template");r.innerHTML=t,n=r.content.querySelector(`script[${Ut}="${CSS.escape(i)}"]`)?.getAttribute("nonce")??null}let s=document.createElement("script");return s.textContent=e.textContent,
d.mergeAttrs(s,e,{isIgnored:!1}),n&&(s.nonce=n),e.replaceWith(s),s}},co=new Set(["area","base","br","col","command","embed","hr","img","input","keygen","link","meta","param","source","track","wbr"]),ho=new Set(
["'",'"']),qn=(e,t,i)=>{let n,s,r,o,a,l,c,h,f=e.match(/^(\s*(?:<!--.*?-->\s*)*)<([^\s\/>]+)/);if(f===null)throw new Error(`malformed html ${e}`);for(n=f[0].length,r=f[1],a=f[2],l=n,n;n<e.length&&e.charAt(
n)!==">";n++)if(e.charAt(n)==="="){let u=e.slice(n-3,n)===" id";n++;let v=e.charAt(n);if(ho.has(v)){let b=n;for(n++,n;n<e.length&&e.charAt(n)!==v;n++);if(u){c=e.slice(b+1,n);break}}}let m=e.length-1;for(s=
!1;m>=r.length+a.length;){let u=e.charAt(m);if(s)u==="-"&&e.slice(m-3,m)==="<!-"?(s=!1,m-=4):m-=1;else if(u===">"&&e.slice(m-2,m)==="--")s=!0,m-=3;else{if(u===">")break;m-=1}}o=e.slice(m+1,e.length);let g=Object.
keys(t).map(u=>t[u]===!0?u:`${u}="${t[u]}"`).join(" ");if(i){let u=c?` id="${c}"`:"";co.has(a)?h=`<${a}${u}${g===""?"":" "}${g}/>`:h=`<${a}${u}${g===""?"":" "}${g}></${a}>`}else{let u=e.slice(l,m+1);h=
`<${a}${g===""?"":" "}${g}${u}`}return[h,r,o]},Vt=class{constructor(e,t){this.html="",this.pending=[]}get length(){let e=this.html.length;for(let t=0;t<this.pending.length;t++)e+=this.pending[t].length;
return e}write(e){this.html+=e}toString(){return this.html}beginRoot(){this.pending.push(this.html),this.html=""}endRoot(e,t){let[i,n,s]=qn(this.html,e,t);this.html=this.pending.pop()+n+i+s}enter(e,t,i){}exit(){}beginKeyedEntry(e){}endKeyedEntry(){}},
vi=Symbol("all changed"),uo=class extends Vt{constructor(e,t){super(e,t),this.frames=[],this.cursors=[],this.diff=this.cursorFor(e,t)}static preMerge(e){return Vn(e)}cursorFor(e,t){if(e)return t===null?
e:e[$]&&e[$][t]}onEnter(e){}onExit(e){}currentDiff(){return this.cursors.length>0?this.cursors[this.cursors.length-1]:this.diff}enter(e,t,i){let n=this.diffFor(this.currentDiff(),t),s={node:e,index:t,
statics:i,changed:n!==void 0};this.cursors.push(n),this.frames.push(s),this.onEnter(s)}exit(){this.cursors.pop(),this.onExit(this.frames.pop())}beginKeyedEntry(e){this.cursors.push(this.keyedEntry(this.
currentDiff(),e))}endKeyedEntry(){this.cursors.pop()}keyedEntry(e,t){let i=this.diffFor(e,L);if(i===vi||i===void 0)return i;let n=i[t];return Array.isArray(n)?n[1]:typeof n=="number"?void 0:n}diffFor(e,t){
if(e!=null)return e===vi||e[Y]!==void 0?vi:e[t]}},In=class{static extract(e){let{[kn]:t,[En]:i,[An]:n}=e;return delete e[kn],delete e[En],delete e[An],{diff:e,title:n,reply:t||null,events:i||[]}}constructor(e,t,i=()=>Vt){
this.viewId=e,this.rendered={},this.magicId=0,this.bufferClass=i,this.initialMerge=!0,this.mergeDiff(t),this.initialMerge=!1}parentViewId(){return this.viewId}toString(e){let{buffer:t,streams:i}=this.
recursiveToString(this.rendered,this.rendered[$],e,!0,{},null);return{buffer:t,streams:i}}recursiveToString(e,t=e[$],i,n,s,r){i=i?new Set(i):null;let o=this.bufferClass(),[a,l]=this.bufferPreMerge,c=new o(
a===o?l:void 0,r),h={buffer:c,components:t,onlyCids:i,streams:new Set};return this.toOutputBuffer(e,null,h,n,s),{buffer:c.toString(),streams:h.streams}}componentCIDs(e){return Object.keys(e[$]||{}).map(
t=>parseInt(t))}isComponentOnlyDiff(e){return e[$]?Object.keys(e).length===1:!1}getComponent(e,t){return e[$][t]}resetRender(e){this.rendered[$][e]&&(this.rendered[$][e].reset=!0)}mergeDiff(e){let t=this.
bufferClass();this.bufferPreMerge=[t,!this.initialMerge&&t.preMerge?t.preMerge(e):void 0];let i=e[$],n={};if(delete e[$],this.rendered=this.mutableMerge(this.rendered,e),this.rendered[$]=this.rendered[$]||
{},i){let s=this.rendered[$];for(let r in i)i[r]=this.cachedFindComponent(r,i[r],s,i,n);for(let r in i)s[r]=i[r];e[$]=i}}cachedFindComponent(e,t,i,n,s){if(s[e])return s[e];{let r,o,a=t[Y];if(Se(a)){let l;
a>0?l=this.cachedFindComponent(a,n[a],i,n,s):l=i[-a],o=l[Y],r=this.cloneMerge(l,t,!0),r[Y]=o}else r=t[Y]!==void 0||i[e]===void 0?t:this.cloneMerge(i[e],t,!1);return s[e]=r,r}}mutableMerge(e,t){return t[Y]!==
void 0?t:(this.doMutableMerge(e,t),e)}doMutableMerge(e,t){if(t[L])this.mergeKeyed(e,t);else for(let i in t){let n=t[i],s=e[i];Pe(n)&&n[Y]===void 0&&Pe(s)?this.doMutableMerge(s,n):e[i]=n}e[mi]&&(e.newRender=
!0)}clone(e){return Vn(e)}mergeKeyed(e,t){let i=t[L][yn]&&this.clone(e);if(Object.entries(t[L]).forEach(([n,s])=>{if(!(n===le||n===yn))if(Array.isArray(s)){let[r,o]=s;e[L][n]=i[L][r],this.doMutableMerge(
e[L][n],o)}else if(typeof s=="number"){let r=s;e[L][n]=i[L][r]}else typeof s=="object"&&(e[L][n]||(e[L][n]={}),this.doMutableMerge(e[L][n],s))}),t[L][le]<e[L][le])for(let n=t[L][le];n<e[L][le];n++)delete e[L][n];
e[L][le]=t[L][le],t[Xe]&&(e[Xe]=t[Xe]),t[ke]&&(e[ke]=t[ke])}cloneMerge(e,t,i){let n;if(t[L])n=this.clone(e),this.mergeKeyed(n,t),i&&this.pruneInternalIds(n);else{n={...e,...t};for(let s in n){let r=t[s],
o=e[s];Pe(r)&&r[Y]===void 0&&Pe(o)?n[s]=this.cloneMerge(o,r,i):r===void 0&&Pe(o)&&(n[s]=this.cloneMerge(o,{},i))}}return i?this.deleteInternalIds(n):e[mi]&&(n.newRender=!0),n}pruneInternalIds(e){for(let t in e)
Pe(e[t])&&this.pruneInternalIds(e[t]);this.deleteInternalIds(e)}deleteInternalIds(e){delete e.magicId,delete e.newRender}componentToString(e){let{buffer:t,streams:i}=this.recursiveCIDToString(this.rendered[$],
e,null),[n,s,r]=qn(t,{});return{buffer:n,streams:i}}pruneCIDs(e){e.forEach(t=>delete this.rendered[$][t])}get(){return this.rendered}isNewFingerprint(e={}){return!!e[Y]}templateStatic(e,t){return typeof e==
"number"?t[e]:e}nextMagicID(){return this.magicId++,`m${this.magicId}-${this.parentViewId()}`}toOutputBuffer(e,t,i,n,s={}){if(e[L])return this.comprehensionToBuffer(e,t,i,n);e[ke]&&(t=e[ke],delete e[ke]);
let{[Y]:r}=e;r=this.templateStatic(r,t),e[Y]=r;let o=e[mi];if(o&&i.buffer.beginRoot(),n&&o&&!e.magicId&&(e.newRender=!0,e.magicId=this.nextMagicID()),this.dynamicsToBuffer(e,r,t,i,n),o){let a=!1,l;n||
e.magicId?(a=n&&!e.newRender,l={[yi]:e.magicId,...s}):l=s,a&&(l[Nn]=!0),i.buffer.endRoot(l,a),e.newRender=!1}}dynamicsToBuffer(e,t,i,n,s){let r=n.buffer;for(let o=0;o<t.length-1;o++)r.write(t[o]),r.enter(
e,o,t),this.dynamicToBuffer(e[o],i,n,s),r.exit();r.write(t[t.length-1])}comprehensionToBuffer(e,t,i,n){let s=t||e[ke],r=this.templateStatic(e[Y],t);e[Y]=r,delete e[ke];for(let o=0;o<e[L][le];o++)i.buffer.
beginKeyedEntry(o),this.dynamicsToBuffer(e[L][o],r,s,i,n),i.buffer.endKeyedEntry();if(e[Xe]){let o=e[Xe],[a,l,c,h]=o;(e[L][le]>0||c.length>0||h)&&(delete e[Xe],e[L]={[le]:0},i.streams.add(o))}}dynamicToBuffer(e,t,i,n){
if(typeof e=="number"){let{buffer:s,streams:r}=this.recursiveCIDToString(i.components,e,i.onlyCids);i.buffer.write(s);for(let o of r)i.streams.add(o)}else Pe(e)?this.toOutputBuffer(e,t,i,n,{}):i.buffer.
write(e)}recursiveCIDToString(e,t,i){if(e[t]){let n=e[t],s={[se]:t,[Ye]:this.viewId},r=i&&!i.has(t);n.newRender=!r,n.magicId=`c${t}-${this.parentViewId()}`;let o=!n.reset,{buffer:a,streams:l}=this.recursiveToString(
n,e,i,o,s,t);return delete n.reset,{buffer:a,streams:l}}else throw ce("render.missing-component",`no component for CID ${t}`,{cid:t,components:e},{viewId:this.viewId,attribution:"internal"}),new Error(
"Cannot continue render due to missing component: "+t)}},mt=[],Mn=200,fo={exec(e,t,i,n,s,r){let[o,a]=r||[null,{callback:r&&r.callback}];(Array.isArray(i)?i:typeof i=="string"&&i.startsWith("[")?JSON.parse(
i):[[o,a]]).forEach(([c,h])=>{c===o&&(h={...a,...h},h.callback=h.callback||a.callback),this.filterToEls(n.liveSocket,s,h).forEach(f=>{this[`exec_${c}`](e,t,i,n,s,f,h)})})},isVisible(e){return!!(e.offsetWidth||
e.offsetHeight||e.getClientRects().length>0)},isInViewport(e){let t=e.getBoundingClientRect(),i=window.innerHeight||document.documentElement.clientHeight,n=window.innerWidth||document.documentElement.
clientWidth;return t.right>0&&t.bottom>0&&t.left<n&&t.top<i},exec_exec(e,t,i,n,s,r,{attr:o,to:a}){let l=r.getAttribute(o);if(!l)throw new Error(`expected ${o} to contain JS command on "${a}"`);n.liveSocket.
execJS(r,l,t)},exec_dispatch(e,t,i,n,s,r,{event:o,detail:a,bubbles:l,blocking:c}){if(a=a||{},a.dispatcher=s,c){let h=new Promise((f,m)=>{a.done=f});n.liveSocket.asyncTransition(h)}d.dispatchEvent(r,o,
{detail:a,bubbles:l})},exec_push(e,t,i,n,s,r,o){let{event:a,data:l,target:c,page_loading:h,loading:f,value:m,dispatcher:g,callback:u}=o,v={loading:f,value:m,target:c,page_loading:!!h,originalEvent:e},
b=t==="change"&&g?g:s,x=c||b.getAttribute(n.binding("target"))||b,F=(N,J)=>{if(N.isConnected())if(t==="change"){let{newCid:A,_target:S}=o;S=S||(d.isFormAssociated(s)?s.name:void 0),S&&(v._target=S),N.
pushInput(s,J,A,a||i,v,u)}else if(t==="submit"){let{submitter:A}=o;N.submitForm(s,J,a||i,A,v,u)}else N.pushEvent(t,s,J,a||i,l,v,u)};o.targetView&&o.targetCtx?F(o.targetView,o.targetCtx):n.withinTargets(
x,F)},exec_navigate(e,t,i,n,s,r,{href:o,replace:a}){n.liveSocket.historyRedirect(e,o,a?"replace":"push",null,s)},exec_patch(e,t,i,n,s,r,{href:o,replace:a}){n.liveSocket.pushHistoryPatch(e,o,a?"replace":
"push",s)},exec_focus(e,t,i,n,s,r){Q.attemptFocus(r),window.requestAnimationFrame(()=>{window.requestAnimationFrame(()=>Q.attemptFocus(r))})},exec_focus_first(e,t,i,n,s,r){Q.focusFirstInteractive(r)||
Q.focusFirst(r),window.requestAnimationFrame(()=>{window.requestAnimationFrame(()=>Q.focusFirstInteractive(r)||Q.focusFirst(r))})},exec_push_focus(e,t,i,n,s,r){n.isDestroyed()||mt.push({el:r||s,view:n})},
exec_pop_focus(e,t,i,n,s,r){if(n.isDestroyed())return;let o=mt.pop();if(o){let{el:a}=o;a.focus(),window.requestAnimationFrame(()=>{window.requestAnimationFrame(()=>a.focus())})}},dropFocus(e){let t=0;
for(let i=mt.length-1;i>=0;i--)mt[i].view===e&&(mt.splice(i,1),t++);return t},exec_add_class(e,t,i,n,s,r,{names:o,transition:a,time:l,blocking:c}){this.addOrRemoveClasses(r,o,[],a,l,n,c)},exec_remove_class(e,t,i,n,s,r,{
names:o,transition:a,time:l,blocking:c}){this.addOrRemoveClasses(r,[],o,a,l,n,c)},exec_toggle_class(e,t,i,n,s,r,{names:o,transition:a,time:l,blocking:c}){this.toggleClasses(r,o,a,l,n,c)},exec_toggle_attr(e,t,i,n,s,r,{
attr:[o,a,l]}){this.toggleAttr(r,o,a,l)},exec_ignore_attrs(e,t,i,n,s,r,{attrs:o}){this.ignoreAttrs(r,o)},exec_transition(e,t,i,n,s,r,{time:o,transition:a,blocking:l}){this.addOrRemoveClasses(r,[],[],a,
o,n,l)},exec_toggle(e,t,i,n,s,r,{display:o,ins:a,outs:l,time:c,blocking:h}){this.toggle(t,n,r,o,a,l,c,h)},exec_show(e,t,i,n,s,r,{display:o,transition:a,time:l,blocking:c}){this.show(t,n,r,o,a,l,c)},exec_hide(e,t,i,n,s,r,{
display:o,transition:a,time:l,blocking:c}){this.hide(t,n,r,o,a,l,c)},exec_set_attr(e,t,i,n,s,r,{attr:[o,a]}){this.setOrRemoveAttrs(r,[[o,a]],[])},exec_remove_attr(e,t,i,n,s,r,{attr:o}){this.setOrRemoveAttrs(
r,[],[o])},ignoreAttrs(e,t){d.putPrivate(e,"JS:ignore_attrs",{apply:(i,n)=>{let s=Array.from(i.attributes),r=s.map(o=>o.name);Array.from(n.attributes).filter(o=>!r.includes(o.name)).forEach(o=>{d.attributeIgnored(
o,t)&&n.removeAttribute(o.name)}),s.forEach(o=>{d.attributeIgnored(o,t)&&n.setAttribute(o.name,o.value)})}})},onBeforeElUpdated(e,t){let i=d.private(e,"JS:ignore_attrs");i&&i.apply(e,t)},show(e,t,i,n,s,r,o){
this.isVisible(i)||this.toggle(e,t,i,n,s,null,r,o)},hide(e,t,i,n,s,r,o){this.isVisible(i)&&this.toggle(e,t,i,n,null,s,r,o)},toggle(e,t,i,n,s,r,o,a){o=o??Mn;let[l,c,h]=s||[[],[],[]],[f,m,g]=r||[[],[],[]];
if(l.length>0||f.length>0)if(this.isVisible(i)){let u=()=>{this.addOrRemoveClasses(i,m,l.concat(c).concat(h)),window.requestAnimationFrame(()=>{this.addOrRemoveClasses(i,f,[]),window.requestAnimationFrame(
()=>this.addOrRemoveClasses(i,g,m))})},v=()=>{this.addOrRemoveClasses(i,[],f.concat(g)),d.putSticky(i,"toggle",b=>b.style.display="none"),i.dispatchEvent(new Event("phx:hide-end"))};i.dispatchEvent(new Event(
"phx:hide-start")),a===!1?(u(),setTimeout(v,o)):t.transition(o,u,v)}else{if(e==="remove")return;let u=()=>{this.addOrRemoveClasses(i,c,f.concat(m).concat(g));let b=n||this.defaultDisplay(i);window.requestAnimationFrame(
()=>{this.addOrRemoveClasses(i,l,[]),window.requestAnimationFrame(()=>{d.putSticky(i,"toggle",x=>x.style.display=b),this.addOrRemoveClasses(i,h,c)})})},v=()=>{this.addOrRemoveClasses(i,[],l.concat(h)),
i.dispatchEvent(new Event("phx:show-end"))};i.dispatchEvent(new Event("phx:show-start")),a===!1?(u(),setTimeout(v,o)):t.transition(o,u,v)}else this.isVisible(i)?window.requestAnimationFrame(()=>{i.dispatchEvent(
new Event("phx:hide-start")),d.putSticky(i,"toggle",u=>u.style.display="none"),i.dispatchEvent(new Event("phx:hide-end"))}):window.requestAnimationFrame(()=>{i.dispatchEvent(new Event("phx:show-start"));
let u=n||this.defaultDisplay(i);d.putSticky(i,"toggle",v=>v.style.display=u),i.dispatchEvent(new Event("phx:show-end"))})},toggleClasses(e,t,i,n,s,r){window.requestAnimationFrame(()=>{let[o,a]=d.getSticky(
e,"classes",[[],[]]),l=t.filter(h=>o.indexOf(h)<0&&!e.classList.contains(h)),c=t.filter(h=>a.indexOf(h)<0&&e.classList.contains(h));this.addOrRemoveClasses(e,l,c,i,n,s,r)})},toggleAttr(e,t,i,n){e.hasAttribute(
t)?n!==void 0?e.getAttribute(t)===i?this.setOrRemoveAttrs(e,[[t,n]],[]):this.setOrRemoveAttrs(e,[[t,i]],[]):this.setOrRemoveAttrs(e,[],[t]):this.setOrRemoveAttrs(e,[[t,i]],[])},addOrRemoveClasses(e,t,i,n,s,r,o){
s=s??Mn;let[a,l,c]=n||[[],[],[]];if(a.length>0){let h=()=>{this.addOrRemoveClasses(e,l,[].concat(a).concat(c)),window.requestAnimationFrame(()=>{this.addOrRemoveClasses(e,a,[]),window.requestAnimationFrame(
()=>this.addOrRemoveClasses(e,c,l))})},f=()=>this.addOrRemoveClasses(e,t.concat(c),i.concat(a).concat(l));o===!1?(h(),setTimeout(f,s)):r.transition(s,h,f);return}window.requestAnimationFrame(()=>{let[
h,f]=d.getSticky(e,"classes",[[],[]]),m=t.filter(b=>h.indexOf(b)<0&&!e.classList.contains(b)),g=i.filter(b=>f.indexOf(b)<0&&e.classList.contains(b)),u=h.filter(b=>i.indexOf(b)<0).concat(m),v=f.filter(
b=>t.indexOf(b)<0).concat(g);d.putSticky(e,"classes",b=>(b.classList.remove(...v),b.classList.add(...u),[u,v]))})},setOrRemoveAttrs(e,t,i){let[n,s]=d.getSticky(e,"attrs",[[],[]]),r=t.map(([l,c])=>l).concat(
i),o=n.filter(([l,c])=>!r.includes(l)).concat(t),a=s.filter(l=>!r.includes(l)).concat(i);t.some(([l,c])=>l==="id"&&e.getAttribute("id")!==c)&&d.putPrivate(e,"clientsideIdAttribute",!0),d.putSticky(e,"\
attrs",l=>(a.forEach(c=>l.removeAttribute(c)),o.forEach(([c,h])=>l.setAttribute(c,h)),[o,a]))},hasAllClasses(e,t){return t.every(i=>e.classList.contains(i))},isToggledOut(e,t){return!this.isVisible(e)||
this.hasAllClasses(e,t)},filterToEls(e,t,{to:i}){let n=()=>{if(typeof i=="string")return document.querySelectorAll(i);if(i.closest){let s=t.closest(i.closest);return s?[s]:[]}else if(i.inner)return t.
querySelectorAll(i.inner)};return i?e.jsQuerySelectorAll(t,i,n):[t]},defaultDisplay(e){return{tr:"table-row",td:"table-cell"}[e.tagName.toLowerCase()]||"block"},transitionClasses(e){if(!e)return null;
let[t,i,n]=Array.isArray(e)?e:[e.split(" "),[],[]];return t=Array.isArray(t)?t:t.split(" "),i=Array.isArray(i)?i:i.split(" "),n=Array.isArray(n)?n:n.split(" "),[t,i,n]}},T=fo,Wn=(e,t)=>({exec(i,n){e.execJS(
i,n,t)},show(i,n={}){let s=e.owner(i);T.show(t,s,i,n.display,T.transitionClasses(n.transition),n.time,n.blocking)},hide(i,n={}){let s=e.owner(i);T.hide(t,s,i,null,T.transitionClasses(n.transition),n.time,
n.blocking)},toggle(i,n={}){let s=e.owner(i),r=T.transitionClasses(n.in),o=T.transitionClasses(n.out);T.toggle(t,s,i,n.display,r,o,n.time,n.blocking)},addClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(
" "),o=e.owner(i);T.addOrRemoveClasses(i,r,[],T.transitionClasses(s.transition),s.time,o,s.blocking)},removeClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(" "),o=e.owner(i);T.addOrRemoveClasses(i,[],
r,T.transitionClasses(s.transition),s.time,o,s.blocking)},toggleClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(" "),o=e.owner(i);T.toggleClasses(i,r,T.transitionClasses(s.transition),s.time,o,s.blocking)},
transition(i,n,s={}){let r=e.owner(i);T.addOrRemoveClasses(i,[],[],T.transitionClasses(n),s.time,r,s.blocking)},setAttribute(i,n,s){T.setOrRemoveAttrs(i,[[n,s]],[])},removeAttribute(i,n){T.setOrRemoveAttrs(
i,[],[n])},toggleAttribute(i,n,s,r){T.toggleAttr(i,n,s,r)},push(i,n,s={}){e.withinOwners(i,r=>{let{value:o,...a}=s,l=o||{},c=new CustomEvent("phx:exec",{detail:{sourceElement:i}});T.exec(c,t,n,r,i,["p\
ush",{data:l,...a}])})},navigate(i,n={}){Sn(i,"navigate");let s=new CustomEvent("phx:exec");e.historyRedirect(s,i,n.replace?"replace":"push",null,null)},patch(i,n={}){Sn(i,"patch");let s=new CustomEvent(
"phx:exec");e.pushHistoryPatch(s,i,n.replace?"replace":"push",null)},ignoreAttributes(i,n){T.ignoreAttrs(i,Array.isArray(n)?n:[n])}}),bi="hookId",Dn="deadHook",po=1,Le=class Xn{get liveSocket(){return this.
__liveSocket()}static makeID(){return po++}static elementID(t){return d.private(t,bi)}static deadHook(t){return d.private(t,Dn)===!0}constructor(t,i,n){if(this.el=i,this.__attachView(t),this.__listeners=
new Set,this.__isDisconnected=!1,d.putPrivate(this.el,bi,Xn.makeID()),t&&t.isDead&&d.putPrivate(this.el,Dn,!0),n){let s=new Set(["el","liveSocket","__view","__listeners","__isDisconnected","constructo\
r","js","pushEvent","pushEventTo","handleEvent","removeHandleEvent","upload","uploadTo","__mounted","__updated","__beforeUpdate","__destroyed","__reconnected","__disconnected","__cleanup__"]);for(let o in n)
Object.prototype.hasOwnProperty.call(n,o)&&(this[o]=n[o],s.has(o)&&console.warn(`Hook object for element #${i.id} overwrites core property '${o}'!`));["mounted","beforeUpdate","updated","destroyed","d\
isconnected","reconnected"].forEach(o=>{n[o]&&typeof n[o]=="function"&&(this[o]=n[o])})}}__attachView(t){t?(this.__view=()=>t,this.__liveSocket=()=>t.liveSocket):(this.__view=()=>{throw new Error(`hoo\
k not yet attached to a live view: ${this.el.outerHTML}`)},this.__liveSocket=()=>{throw new Error(`hook not yet attached to a live view: ${this.el.outerHTML}`)})}mounted(){}beforeUpdate(t){}updated(){}destroyed(){}disconnected(){}reconnected(){}__mounted(){
this.mounted()}__updated(){this.updated()}__beforeUpdate(t){this.beforeUpdate(t)}__destroyed(){this.destroyed(),d.deletePrivate(this.el,bi)}__reconnected(){this.__isDisconnected&&(this.__isDisconnected=
!1,this.reconnected())}__disconnected(){this.__isDisconnected||(this.__isDisconnected=!0,this.disconnected())}js(){return{...Wn(this.__view().liveSocket,"hook"),exec:t=>{this.__view().liveSocket.execJS(
this.el,t,"hook")}}}pushEvent(t,i,n){let s=this.__view().pushHookEvent(this.el,null,t,i||{});if(n===void 0)return s.then(({reply:r})=>r);s.then(({reply:r,ref:o})=>n(r,o),()=>{})}pushEventTo(t,i,n,s){if(s===
void 0){let r=[];this.__view().withinTargets(t,(a,l)=>{r.push({view:a,targetCtx:l})});let o=r.map(({view:a,targetCtx:l})=>a.pushHookEvent(this.el,l,i,n||{}));return Promise.allSettled(o)}this.__view().
withinTargets(t,(r,o)=>{r.pushHookEvent(this.el,o,i,n||{}).then(({reply:a,ref:l})=>s(a,l),()=>{})})}handleEvent(t,i){let n={event:t,callback:s=>i(s.detail)};return window.addEventListener(`phx:${t}`,n.
callback),this.__listeners.add(n),n}removeHandleEvent(t){window.removeEventListener(`phx:${t.event}`,t.callback),this.__listeners.delete(t)}upload(t,i){return this.__view().dispatchUploads(null,t,i)}uploadTo(t,i,n){
return this.__view().withinTargets(t,(s,r)=>{s.dispatchUploads(r,i,n)})}__cleanup__(){this.__listeners.forEach(t=>this.removeHandleEvent(t))}},mo=(e,t)=>{let i=e.endsWith("[]"),n=i?e.slice(0,-2):e;return n=
n.replace(/([^\[\]]+)(\]?$)/,`${t}$1$2`),i&&(n+="[]"),n},go=class zn{static closestView(t){let i=t.closest(vt);return i?d.private(i,"view"):null}constructor(t,i,n,s=null,r=null){this.rendered=null,this.
isDead=!1,this.liveSocket=i,this.flash=s,this.parent=n,this.root=n?n.root:this,this.el=t;let o=d.private(this.el,"view");if(o!==void 0&&o.isDead!==!0)throw this.logError("view.duplicate-binding",`The \
DOM element for this view has already been bound to a view.

        An element can only ever be associated with a single view!
        Please ensure that you are not trying to initialize multiple LiveSockets on the same page.
        This could happen if you're accidentally trying to render your root layout more than once.
        Ensure that the template set on the LiveView is different than the root layout.
      `,{view:o},{attribution:"app"}),new Error("Cannot bind multiple views to the same DOM element.");d.putPrivate(this.el,"view",this),this.id=this.el.id,this.el.setAttribute(ge,this.root.id),this.ref=
0,this.lastAckRef=null,this.childJoins=0,this.loaderTimer=null,this.disconnectedTimer=null,this.pendingDiffs=[],this.pendingForms=new Set,this.activeUploaders=new Set,this.redirect=!1,this.href=null,this.
joinCount=this.parent?this.parent.joinCount-1:0,this.joinAttempts=0,this.joinPending=!0,this.destroyed=!1,this.joinCallback=function(a){a&&a()},this.stopCallback=function(){},this.pendingJoinOps=[],this.
viewHooks={},this.formSubmits=[],this.children=this.parent?null:{},this.root.children[this.id]={},this.formsForRecovery={},this.channel=this.liveSocket.channel(`lv:${this.id}`,()=>{let a=this.href&&this.
expandURL(this.href);return{redirect:this.redirect?a:void 0,url:this.redirect?void 0:a||void 0,params:this.connectParams(r),session:this.getSession(),static:this.getStatic(),flash:this.flash??void 0,sticky:this.
el.hasAttribute(Ai)}}),this.portalElementIds=new Set}setHref(t){this.href=t}setRedirect(t){this.redirect=!0,this.href=t}isMain(){return this.el.hasAttribute(Ri)}connectParams(t){let i=this.liveSocket.
params(this.el),n=d.all(document,`[${this.binding(fr)}]`).map(s=>"src"in s&&s.src||"href"in s&&s.href).filter(s=>typeof s=="string");return n.length>0&&(i._track_static=n),i._mounts=this.joinCount,i._mount_attempts=
this.joinAttempts,i._live_referer=t??void 0,this.joinAttempts++,i}isConnected(){return this.channel.canPush()}getSession(){return this.el.getAttribute(he)}getStatic(){let t=this.el.getAttribute(Me);return t===
""?null:t}destroy(t=function(){}){T.dropFocus(this),this.destroyAllChildren(),this.destroyPortalElements(),this.destroyed=!0,this.activeUploaders.forEach(n=>n.cancel()),this.activeUploaders.clear(),d.
deletePrivate(this.el,"view"),delete this.root.children[this.id],this.parent&&delete this.root.children[this.parent.id][this.id],this.loaderTimer!=null&&clearTimeout(this.loaderTimer);let i=()=>{t();for(let n in this.
viewHooks)this.destroyHook(this.viewHooks[n])};d.markPhxChildDestroyed(this.el),this.log("destroyed",()=>["the child has been removed from the parent"],{code:"view.child-destroyed"}),this.channel.leave().
receive("ok",i).receive("error",i).receive("timeout",i)}setContainerClasses(...t){this.el.classList.remove(dn,_e,We,un,lt),this.el.classList.add(...t)}showLoader(t){if(this.loaderTimer!=null&&clearTimeout(
this.loaderTimer),t)this.loaderTimer=setTimeout(()=>this.showLoader(),t);else{for(let i in this.viewHooks)this.viewHooks[i].__disconnected();this.setContainerClasses(_e)}}execAll(t){d.all(this.el,`[${t}\
]`,i=>this.liveSocket.execJS(i,i.getAttribute(t)))}hideLoader(){this.loaderTimer!=null&&clearTimeout(this.loaderTimer),this.disconnectedTimer!=null&&clearTimeout(this.disconnectedTimer),this.setContainerClasses(
dn),this.execAll(this.binding("connected"))}triggerReconnected(){for(let t in this.viewHooks)this.viewHooks[t].__reconnected()}log(t,i,n){this.liveSocket.log(this,t,i,n)}logError(t,i,n,s={attribution:"\
unknown"}){ce(t,i,n,{viewId:this.id??this.el.id,...s})}transition(t,i,n=function(){}){this.liveSocket.transition(t,i,n)}withinTargets(t,i,n=document){if(t instanceof HTMLElement||t instanceof SVGElement)
return this.liveSocket.owner(t,s=>i(s,t));if(Se(t))d.findComponent(this.id,t,n)?i(this,typeof t=="number"?t:parseInt(t)):this.logError("event.missing-component-target",`no component found matching phx\
-target of ${t}`,{target:t});else{let s=Array.from(n.querySelectorAll(t));s.length===0&&this.logError("event.missing-selector-target",`nothing found matching the phx-target selector "${t}"`,{target:t},
{attribution:"app"}),s.forEach(r=>this.liveSocket.owner(r,o=>i(o,r)))}}applyDiff(t,i,n){let s=$t(i);this.log(t,()=>["received diff",s],{code:`view.diff-${t}`,metadata:()=>({diff:s})});let{diff:r,reply:o,
events:a,title:l}=In.extract(i),c=a.reduce((f,m)=>(m.length===3&&m[2]==!0?f.pre.push(m.slice(0,-1)):f.post.push(m),f),{pre:[],post:[]});this.liveSocket.dispatchEvents(c.pre);let h=()=>{n({diff:r,reply:o,
events:c.post}),(typeof l=="string"||t=="mount"&&this.isMain())&&window.requestAnimationFrame(()=>d.putTitle(l))};"onDocumentPatch"in this.liveSocket.domCallbacks?this.liveSocket.triggerDOM("onDocumen\
tPatch",[h]):h()}onJoin(t){let{rendered:i,container:n,liveview_version:s,pid:r}=t;if(n){let[o,a]=n;this.el=d.replaceRootContainer(this.el,o,a),d.putPrivate(this.el,"view",this)}this.childJoins=0,this.
joinPending=!0,this.flash=null,this.root===this&&(this.formsForRecovery=this.getFormsForRecovery()),this.isMain()&&window.history.state===null&&K.pushState("replace",{type:"patch",id:this.id,position:this.
liveSocket.currentHistoryPosition}),s!==this.liveSocket.version()&&console.warn(`LiveView asset version mismatch. JavaScript version ${this.liveSocket.version()} vs. server ${s}. To avoid issues, plea\
se ensure that your assets use the same version as the server.`),r&&this.el.setAttribute(Er,r),K.dropLocal(this.liveSocket.localStorage,window.location.pathname,Hn),this.applyDiff("mount",i,({diff:o,events:a})=>{
this.rendered=new In(this.id,o,()=>this.liveSocket.RenderingBuffer);let[l,c]=this.renderContainer(null,"join");this.dropPendingRefs(),this.joinCount++,this.joinAttempts=0,this.maybeRecoverForms(l,()=>{
this.onJoinComplete(t,l,c,a)})})}dropPendingRefs(){d.all(document,`[${ne}="${this.refSrc()}"]`,t=>{t.removeAttribute(Qe),t.removeAttribute(ne),t.removeAttribute(M)})}onJoinComplete({live_patch:t},i,n,s){
if(this.joinCount>1||this.parent&&!this.parent.isJoinPending())return this.applyJoinPatch(t,i,n,s);d.findPhxChildrenInFragment(i,this.id).filter(o=>{let a=o.id&&this.el.querySelector(`[id="${o.id}"]`),
l=a&&a.getAttribute(Me);return l&&o.setAttribute(Me,l),a&&a.setAttribute(ge,this.root.id),this.joinChild(o)}).length===0?this.parent?(this.root.pendingJoinOps.push([this,()=>this.applyJoinPatch(t,i,n,
s)]),this.parent.ackJoin(this)):(this.onAllChildJoinsComplete(),this.applyJoinPatch(t,i,n,s)):this.root.pendingJoinOps.push([this,()=>this.applyJoinPatch(t,i,n,s)])}attachTrueDocEl(){let t=d.byId(this.
id);if(!t)throw new Error("unable to find root element for view");this.el=t,d.putPrivate(this.el,"view",this),this.el.setAttribute(ge,this.root.id)}execNewMounted(t=document){let i=this.binding(Ei),n=this.
binding(ki);this.all(t,`[${i}], [${n}]`,s=>{d.maintainPrivateHooks(s,s,i,n),this.maybeAddNewHook(s)}),this.all(t,`[${this.binding(Re)}], [data-phx-${Re}]`,s=>{this.maybeAddNewHook(s)}),this.all(t,`[${this.
binding(gn)}]`,s=>{this.maybeMounted(s)})}all(t,i,n){d.all(t,i,s=>{this.ownsElement(s)&&n(s)})}applyJoinPatch(t,i,n,s){this.joinCount>1&&this.pendingJoinOps.length&&(this.pendingJoinOps.forEach(o=>typeof o==
"function"&&o()),this.pendingJoinOps=[]),this.attachTrueDocEl();let r=new Ge(this,this.el,i,n,null);if(r.markPrunableContentForRemoval(),this.performPatch(r,!1,!0),this.joinNewChildren(),this.execNewMounted(),
this.joinPending=!1,this.liveSocket.dispatchEvents(s),this.applyPendingUpdates(),t){let{kind:o,to:a}=t;this.liveSocket.historyPatch(a,o)}this.hideLoader(),this.joinCount>1&&this.triggerReconnected(),this.
stopCallback()}triggerBeforeUpdateHook(t,i){this.liveSocket.triggerDOM("onBeforeElUpdated",[t,i]);let n=this.getHook(t),s=n&&d.isIgnored(t,this.binding(Bt));if(n&&!t.isEqualNode(i)&&!(s&&Hr(t.dataset,
i.dataset)))return n.__beforeUpdate(i),n}maybeMounted(t){let i=t.getAttribute(this.binding(gn)),n=i&&d.private(t,"mounted");i&&!n&&(this.liveSocket.execJS(t,i),d.putPrivate(t,"mounted",!0))}maybeAddNewHook(t){
let i=this.addHook(t);i&&i.__mounted()}performPatch(t,i,n=!1){let s=[],r=!1,o=new Set,a=new Set;this.liveSocket.triggerDOM("onPatchStart",[t.targetContainer]),t.afterAdded(h=>{this.liveSocket.triggerDOM(
"onNodeAdded",[h]);let f=this.binding(Ei),m=this.binding(ki);d.maintainPrivateHooks(h,h,f,m),this.maybeAddNewHook(h),h.getAttribute&&this.maybeMounted(h)}),t.afterPhxChildAdded(h=>{d.isPhxSticky(h)?this.
liveSocket.joinRootViews():r=!0});let l=this.binding(Re),c=`data-phx-${Re}`;return t.beforeUpdated((h,f)=>{let m=this.triggerBeforeUpdateHook(h,f);m?h.hasAttribute(l)&&h.getAttribute(l)!==f.getAttribute(
l)?(this.destroyHook(m),f.getAttribute(l)&&a.add(f.id)):o.add(h.id):f.id&&f.getAttribute&&!this.getHook(h)&&(f.getAttribute(l)||f.getAttribute(c))&&a.add(f.id),T.onBeforeElUpdated(h,f)}),t.afterUpdated(
h=>{if(o.has(h.id)){let f=this.getHook(h);f&&f.__updated()}else a.has(h.id)&&this.maybeAddNewHook(h)}),t.afterDiscarded(h=>{h.nodeType===Node.ELEMENT_NODE&&s.push(h)}),t.afterTransitionsDiscarded(h=>this.
afterElementsRemoved(h,i)),t.perform(n),this.afterElementsRemoved(s,i),this.liveSocket.triggerDOM("onPatchEnd",[t.targetContainer]),r}afterElementsRemoved(t,i){let n=[];t.forEach(s=>{let r=d.all(s,`[${Ye}\
="${this.id}"][${se}]`),o=d.all(s,`[${this.binding(Re)}], [data-phx-hook]`);r.concat(s).forEach(a=>{let l=this.componentID(a);Se(l)&&n.indexOf(l)===-1&&a.getAttribute(Ye)===this.id&&n.push(l)}),o.concat(
s).forEach(a=>{let l=this.getHook(a);l&&this.destroyHook(l)})}),i&&this.maybePushComponentsDestroyed(n)}joinNewChildren(){d.findPhxChildren(document,this.id).forEach(t=>this.joinChild(t))}maybeRecoverForms(t,i){
let n=this.binding("change"),s=this.root.formsForRecovery,r=document.createElement("template");if(r.innerHTML=t,!r.content.firstElementChild)return i();d.all(r.content,`[${Pi}]`).forEach(l=>{l instanceof
HTMLTemplateElement&&r.content.firstElementChild?.appendChild(l.content.firstElementChild)});let o=r.content.firstElementChild;o.id=this.id,o.setAttribute(ge,this.root.id),o.setAttribute(he,this.getSession()),
o.setAttribute(Me,this.getStatic()??""),this.parent&&o.setAttribute(De,this.parent.id),d.putPrivate(o,"view",this);let a=d.all(r.content,"form").filter(l=>l.getAttribute("id")&&s[l.getAttribute("id")]).
filter(l=>!this.pendingForms.has(l.getAttribute("id"))).filter(l=>s[l.getAttribute("id")].getAttribute(n)===l.getAttribute(n)).map(l=>[s[l.getAttribute("id")],l]);if(a.length===0)return i();a.forEach(
([l,c],h)=>{this.pendingForms.add(c.getAttribute("id")),this.pushFormRecovery(l,c,r.content.firstElementChild,()=>{this.pendingForms.delete(c.getAttribute("id")),h===a.length-1&&i()})})}getChildById(t){
return this.root.children[this.id][t]}getDescendentByEl(t){return t.id===this.id?this:this.children&&this.children[t.getAttribute(De)]?.[t.id]}destroyDescendent(t){for(let i in this.root.children)for(let n in this.
root.children[i])if(n===t)return this.root.children[i][n].destroy()}joinChild(t){if(!this.getChildById(t.id)){let n=new zn(t,this.liveSocket,this);return this.root.children[this.id][n.id]=n,n.join(),this.
childJoins++,!0}}isJoinPending(){return this.joinPending}ackJoin(t){this.childJoins--,this.childJoins===0&&(this.parent?this.parent.ackJoin(this):this.onAllChildJoinsComplete())}onAllChildJoinsComplete(){
this.pendingForms.clear(),this.formsForRecovery={},this.joinCallback(()=>{this.pendingJoinOps.forEach(([t,i])=>{t.isDestroyed()||i()}),this.pendingJoinOps=[]})}update(t,i,n=!1){if(this.isJoinPending()||
this.liveSocket.hasPendingLink()&&this.root.isMain())return n||this.pendingDiffs.push({diff:t,events:i,joinCount:this.joinCount}),!1;this.rendered.mergeDiff(t);let s=!1;return this.rendered.isComponentOnlyDiff(
t)?this.liveSocket.time("component patch complete",()=>{d.findExistingParentCIDs(this.id,this.rendered.componentCIDs(t)).forEach(o=>{this.componentPatch(this.rendered.getComponent(t,o),o)&&(s=!0)})}):
Tn(t)||this.liveSocket.time("full patch complete",()=>{let[r,o]=this.renderContainer(t,"update"),a=new Ge(this,this.el,r,o,null);s=this.performPatch(a,!0)}),this.liveSocket.dispatchEvents(i),s&&this.joinNewChildren(),
!0}renderContainer(t,i){return this.liveSocket.time(`toString diff (${i})`,()=>{let n=this.el.tagName,s=t?this.rendered.componentCIDs(t):null,{buffer:r,streams:o}=this.rendered.toString(s);return[`<${n}\
>${r}</${n}>`,o]})}componentPatch(t,i){if(Tn(t))return!1;let{buffer:n,streams:s}=this.rendered.componentToString(i),r=new Ge(this,this.el,n,s,i);return this.performPatch(r,!0)}getHook(t){return this.viewHooks[Le.
elementID(t)]}addHook(t){let i=Le.elementID(t);if(!(t.getAttribute&&!this.ownsElement(t)))if(i&&!this.viewHooks[i]){if(Le.deadHook(t))return;let n=d.getCustomElHook(t)||this.logError("hook.custom-elem\
ent-missing-hook",`no hook found for custom element: ${t.id}`,{el:t},{attribution:"app"});return this.viewHooks[i]=n,n.__attachView(this),n}else{if(i||!t.getAttribute)return;{let n=t.getAttribute(`dat\
a-phx-${Re}`)||t.getAttribute(this.binding(Re));if(!n)return;let s=this.liveSocket.getHookDefinition(n);if(s){if(!t.id){this.logError("hook.missing-id",`no DOM ID for hook "${n}". Hooks require a uniq\
ue ID on each element.`,{el:t,hookName:n},{attribution:"app"});return}let r;try{if(typeof s=="function"&&s.prototype instanceof Le)r=new s(this,t);else if(typeof s=="object"&&s!==null)r=new Le(this,t,
s);else{this.logError("hook.invalid-definition",`Invalid hook definition for "${n}". Expected a class extending ViewHook or an object definition.`,{el:t,hookName:n},{attribution:"app"});return}}catch(o){
let a=o instanceof Error?o.message:String(o);this.logError("hook.creation-failed",`Failed to create hook "${n}": ${a}`,{el:t,hookName:n,error:o},{attribution:"app"});return}return this.viewHooks[Le.elementID(
r.el)]=r,r}else n!==null&&this.logError("hook.unknown",`unknown hook found for "${n}"`,{el:t,hookName:n},{attribution:"app"})}}}destroyHook(t){let i=Le.elementID(t.el);t.__destroyed(),t.__cleanup__(),
delete this.viewHooks[i]}applyPendingUpdates(){this.pendingDiffs=this.pendingDiffs.filter(({diff:t,events:i,joinCount:n})=>n!==this.joinCount?(this.log("update",()=>["discarded diff from previous join",
t],{code:"view.stale-diff-discarded",metadata:()=>({joinCount:n,currentJoinCount:this.joinCount})}),!1):!this.update(t,i,!0)),this.eachChild(t=>t.applyPendingUpdates())}eachChild(t){let i=this.root.children[this.
id]||{};for(let n in i)t(this.getChildById(n))}onChannel(t,i){this.liveSocket.onChannel(this.channel,t,n=>{this.isJoinPending()&&!["redirect","live_redirect"].includes(t)?this.joinCount>1?this.pendingJoinOps.
push(()=>i(n)):this.root.pendingJoinOps.push([this,()=>i(n)]):this.liveSocket.requestDOMUpdate(()=>i(n))})}bindChannel(){this.liveSocket.onChannel(this.channel,"diff",t=>{this.liveSocket.requestDOMUpdate(
()=>{this.applyDiff("update",t,({diff:i,events:n})=>this.update(i,n))})}),this.onChannel("redirect",({to:t,flash:i})=>this.onRedirect({to:t,flash:i})),this.onChannel("live_patch",t=>this.onLivePatch(t)),
this.onChannel("live_redirect",t=>this.onLiveRedirect(t)),this.channel.onError(t=>this.onError(t)),this.channel.onClose(t=>this.onClose(t))}destroyAllChildren(){this.eachChild(t=>t.destroy())}onLiveRedirect(t){
let{to:i,kind:n,flash:s}=t,r=this.expandURL(i),o=new CustomEvent("phx:server-navigate",{detail:{to:i,kind:n,flash:s}});this.liveSocket.historyRedirect(o,r,n,s)}onLivePatch(t){let{to:i,kind:n}=t;this.href=
this.expandURL(i),this.liveSocket.historyPatch(i,n)}expandURL(t){return t.startsWith("/")?`${window.location.protocol}//${window.location.host}${t}`:t}onRedirect({to:t,flash:i,reloadToken:n}){this.liveSocket.
redirect(t,i??null,n??null)}isDestroyed(){return this.destroyed}joinDead(){this.isDead=!0}join(t){this.showLoader(this.liveSocket.loaderTimeout),this.bindChannel(),this.isMain()&&(this.stopCallback=this.
liveSocket.withPageLoading({to:this.href,kind:"initial"})),this.joinCallback=i=>{i=i||function(){},t?t(this.joinCount,i):i()},this.wrapPush(()=>this.channel.join(),{ok:i=>this.liveSocket.requestDOMUpdate(
()=>this.onJoin(i)),error:i=>this.onJoinError(i),timeout:()=>this.onJoinError({reason:"timeout"})})}onJoinError(t){if(t.events&&this.liveSocket.dispatchEvents(t.events),t.reason==="reload"){this.log("\
error",()=>[`failed mount with ${t.status}. Falling back to page reload`,t],{code:"view.mount-reload",level:"error",metadata:()=>({status:t.status}),context:{attribution:"app"}}),this.onRedirect({to:this.
liveSocket.main.href,reloadToken:t.token});return}else if(t.reason==="unauthorized"||t.reason==="stale"){this.log("error",()=>["unauthorized live_redirect. Falling back to page request",t],{code:"view\
.unauthorized-live-redirect",level:"error",metadata:()=>({reason:t.reason}),context:{attribution:"app"}}),this.onRedirect({to:this.liveSocket.main.href,flash:this.flash});return}if((t.redirect||t.live_redirect)&&
(this.joinPending=!1,this.channel.leave()),t.redirect)return this.onRedirect(t.redirect);if(t.live_redirect)return this.onLiveRedirect(t.live_redirect);let i=t.reason==="timeout",n=i||t.source==="tran\
sport"?"network":"app";if(this.log("error",()=>[i?"join timed out":"unable to join",t],{code:i?"view.join-timeout":"view.join-failed",level:"error",metadata:()=>i?{error:t}:{response:t},context:{attribution:n}}),
this.isMain())this.displayError([_e,We,lt],{unstructuredError:t,errorKind:"server"}),this.liveSocket.isConnected()&&this.liveSocket.reloadWithJitter(this);else{if(this.joinAttempts>=pi){this.root.displayError(
[_e,We,lt],{unstructuredError:t,errorKind:"server"}),this.log("error",()=>[`giving up trying to mount after ${pi} tries`,t],{code:"view.mount-attempts-exhausted",level:"error",metadata:()=>({attempts:pi,
response:t})}),this.destroy();return}let s=d.byId(this.el.id);s?(d.mergeAttrs(s,this.el),this.displayError([_e,We,lt],{unstructuredError:t,errorKind:"server"}),this.el=s):this.destroy()}}onClose(t){if(!this.
isDestroyed()){if(this.isMain()&&this.liveSocket.hasPendingLink()&&t!=="leave")return this.liveSocket.reloadWithJitter(this);this.destroyAllChildren(),this.liveSocket.dropActiveElement(this),this.liveSocket.
isUnloaded()&&this.showLoader(Tr)}}onError(t){this.onClose(t),this.liveSocket.isConnected()&&this.log("error",()=>["view crashed",t],{code:"view.crashed",level:"error",metadata:()=>({reason:t}),context:{
attribution:"app"}}),this.liveSocket.isUnloaded()||(this.liveSocket.isConnected()?this.displayError([_e,We,lt],{unstructuredError:t,errorKind:"server"}):this.displayError([_e,We,un],{unstructuredError:t,
errorKind:"client"}))}displayError(t,i={}){this.isMain()&&d.dispatchEvent(window,"phx:page-loading-start",{detail:{to:this.href,kind:"error",...i}}),this.showLoader(),this.setContainerClasses(...t),this.
delayedDisconnected()}delayedDisconnected(){this.disconnectedTimer=setTimeout(()=>{this.execAll(this.binding("disconnected"))},this.liveSocket.disconnectedTimeout)}wrapPush(t,i){let n=this.liveSocket.
getLatencySim(),s=n?r=>setTimeout(()=>!this.isDestroyed()&&r(),n):r=>!this.isDestroyed()&&r();s(()=>{t().receive("ok",r=>s(()=>i.ok&&i.ok(r))).receive("error",r=>s(()=>i.error&&i.error(r))).receive("t\
imeout",()=>s(()=>i.timeout&&i.timeout()))})}pushWithReply(t,i,n){if(!this.isConnected())return Promise.resolve({type:"error",error:"no connection",context:{attribution:"network"}});let[s,[r],o]=t?t({
payload:n}):[null,[],{}],a=this.joinCount,l=function(){};return o.page_loading&&(l=this.liveSocket.withPageLoading({kind:"element",target:r})),typeof n.cid!="number"&&delete n.cid,new Promise(c=>{this.
wrapPush(()=>this.channel.push(i,n,_r),{ok:h=>{s!==null&&(this.lastAckRef=s);let f=m=>{h.redirect&&this.onRedirect(h.redirect),h.live_patch&&this.onLivePatch(h.live_patch),h.live_redirect&&this.onLiveRedirect(
h.live_redirect),l(),c({type:"ok",resp:h,reply:m,ref:s})};h.diff?this.liveSocket.requestDOMUpdate(()=>{this.applyDiff("update",h.diff,({diff:m,reply:g,events:u})=>{s!==null&&this.undoRefs(s,n.event),this.
update(m,u),f(g)})}):(s!==null&&this.undoRefs(s,n.event),f(null))},error:h=>{l(),c({type:"error",error:`failed with reason: ${JSON.stringify(h)}`,context:{attribution:"app"}})},timeout:()=>{l(),c({type:"\
error",error:"push timeout",context:{attribution:"network"}}),this.joinCount===a&&this.liveSocket.reloadWithJitter(this,()=>{this.log("timeout",()=>["received timeout while communicating with server. \
Falling back to hard refresh for recovery"],{code:"view.push-timeout-recovery",level:"error",context:{attribution:"network"}})})}})})}undoRefs(t,i,n){if(!this.isConnected())return;let s=`[${ne}="${this.
refSrc()}"]`;n?(n=new Set(n),d.all(document,s,r=>{n&&!n.has(r)||(d.all(r,s,o=>this.undoElRef(o,t,i)),this.undoElRef(r,t,i))})):d.all(document,s,r=>this.undoElRef(r,t,i))}undoElRef(t,i,n){new Ci(t).maybeUndo(
i,n,r=>{let o=new Ge(this,t,r,new Set,null,{undoRef:i}),a=this.performPatch(o,!0);d.all(t,`[${ne}="${this.refSrc()}"]`,l=>this.undoElRef(l,i,n)),a&&this.joinNewChildren()})}refSrc(){return this.el.id}putRef(t,i,n,s={}){
let r=this.ref++,o=this.binding(fn);if(s.loading){let a=d.all(document,s.loading).map(l=>({el:l,lock:!0,loading:!0}));t=t.concat(a)}for(let{el:a,lock:l,loading:c}of t){if(!l&&!c)throw new Error("putRe\
f requires lock or loading");if(a.setAttribute(ne,this.refSrc()),c&&a.setAttribute(Qe,r.toString()),l&&a.setAttribute(M,r.toString()),!c||s.submitter&&!(a===s.submitter||a===s.form))continue;let h=new Promise(
u=>{a.addEventListener(`phx:undo-lock:${r}`,()=>u(g),{once:!0})}),f=new Promise(u=>{a.addEventListener(`phx:undo-loading:${r}`,()=>u(g),{once:!0})});a.classList.add(`phx-${n}-loading`);let m=a.getAttribute(
o);m!==null&&(a.getAttribute(jt)||a.setAttribute(jt,a.textContent||""),m!==""&&(a.textContent=m),a.setAttribute(ze,a.getAttribute(ze)||("disabled"in a?String(a.disabled):"")),a.setAttribute("disabled",
""));let g={event:i,eventType:n,ref:r,isLoading:c,isLocked:l,lockElements:t.filter(({lock:u})=>u).map(({el:u})=>u),loadingElements:t.filter(({loading:u})=>u).map(({el:u})=>u),unlock:u=>{u=Array.isArray(
u)?u:[u],this.undoRefs(r,i,u)},lockComplete:h,loadingComplete:f,lock:u=>new Promise(v=>{if(this.isAcked(r))return v(g);u.setAttribute(M,r),u.setAttribute(ne,this.refSrc()),u.addEventListener(`phx:undo\
-lock:${r}`,()=>v(g),{once:!0})})};s.payload&&(g.payload=s.payload),s.target&&(g.target=s.target),s.originalEvent&&(g.originalEvent=s.originalEvent),a.dispatchEvent(new CustomEvent("phx:push",{detail:g,
bubbles:!0,cancelable:!1})),i&&a.dispatchEvent(new CustomEvent(`phx:push:${i}`,{detail:g,bubbles:!0,cancelable:!1}))}return[r,t.map(({el:a})=>a),s]}isAcked(t){return this.lastAckRef!==null&&this.lastAckRef>=
t}componentID(t){let i=t.getAttribute&&t.getAttribute(se);return i?parseInt(i):null}targetComponentID(t,i,n={}){if(Se(i))return i;let s=n.target||t.getAttribute(this.binding("target"));return Se(s)?typeof s==
"number"?s:parseInt(s):i&&(s!==null||n.target)?this.closestComponentID(i):null}closestComponentID(t){return Se(t)?t:t?Ke(t.closest(`[${se}],[${Te}]`),i=>{if(i.hasAttribute(se))return this.ownsElement(
i)&&this.componentID(i);if(i.hasAttribute(Te)){let n=d.byId(i.getAttribute(Te));return this.closestComponentID(n)}}):null}pushHookEvent(t,i,n,s){if(!this.isConnected())return this.log("hook",()=>["una\
ble to push hook event. LiveView not connected",{event:n,payload:s}],{code:"hook.push-disconnected",metadata:()=>({event:n,payload:s}),context:{attribution:"network"}}),Promise.reject(new Error("unabl\
e to push hook event. LiveView not connected"));let r=()=>this.putRef([{el:t,loading:!0,lock:!0}],n,"hook",{payload:s,target:i});return this.pushWithReply(r,"event",{type:"hook",event:n,value:s,cid:this.
closestComponentID(i)}).then(o=>{if(o.type==="error")throw new Error("Failed to push hook event: "+o.error);return{reply:o.reply,ref:o.ref}})}extractMeta(t,i,n){let s=this.binding("value-");for(let r=0;r<
t.attributes.length;r++){i||(i={});let o=t.attributes[r].name;o.startsWith(s)&&(i[o.replace(s,"")]=t.getAttribute(o))}if(t.value!==void 0&&!(t instanceof HTMLFormElement)&&(i||(i={}),i.value=t.value,t.
tagName==="INPUT"&&jn.indexOf(t.type)>=0&&!t.checked&&delete i.value),n){i||(i={});for(let r in n)i[r]=n[r]}return i}serializeForm(t,i={},n=[]){let{submitter:s}=i,r;if(s&&s.name){let m=document.createElement(
"input");m.type="hidden";let g=s.getAttribute("form");g&&m.setAttribute("form",g),m.name=s.name,m.value=s.value,s.parentElement.insertBefore(m,s),r=m}let o=new FormData(t),a=[];o.forEach((m,g,u)=>{m instanceof
File&&a.push(g)}),a.forEach(m=>o.delete(m));let l=new URLSearchParams,{inputsUnused:c,onlyHiddenInputs:h}=Array.from(t.elements).reduce((m,g)=>{if(!d.isFormAssociated(g))return m;let{inputsUnused:u,onlyHiddenInputs:v}=m,
b=g.name;if(!b)return m;u[b]===void 0&&(u[b]=!0),v[b]===void 0&&(v[b]=!0);let x=g.hasAttribute(this.binding(mn)),F=d.private(g,Nt)||d.private(g,gt)||x,N=g.type==="hidden";return u[b]=u[b]&&!F,v[b]=v[b]&&
N,m},{inputsUnused:{},onlyHiddenInputs:{}}),f=t.hasAttribute(this.binding(mn));for(let[m,g]of o.entries())if(n.length===0||n.indexOf(m)>=0){let u=c[m],v=h[m];!f&&u&&!(s&&s.name==m)&&!v&&l.append(mo(m,
"_unused_"),""),typeof g=="string"&&l.append(m,g)}return s&&r&&s.parentElement.removeChild(r),l.toString()}pushEvent(t,i,n,s,r,o={},a){this.pushWithReply(l=>this.putRef([{el:i,loading:!0,lock:!0}],s,t,
{...o,payload:l?.payload}),"event",{type:t,event:s,value:this.extractMeta(i,r,o.value),cid:this.targetComponentID(i,n,o)}).then(l=>{l.type==="ok"?a&&a(l.reply):this.logError("event.push-failed","Faile\
d to push event",{error:l.error,type:t,phxEvent:s,el:i},l.context)})}pushFileProgress(t,i,n,s=function(){}){this.liveSocket.withinOwners(t.form,(r,o)=>{r.pushWithReply(null,"progress",{event:t.getAttribute(
r.binding(Ar)),ref:t.getAttribute(ve),entry_ref:i,progress:n,cid:r.targetComponentID(t.form,o)}).then(a=>{a.type==="ok"?s():r.logError("upload.progress-push-failed","Failed to push file progress",{error:a.
error,fileEl:t,entryRef:i,progress:n},a.context)})})}pushInput(t,i,n,s,r,o){if(!t.form)throw new Error("form events require the input to be inside a form");let a,l=Se(n)?n:this.targetComponentID(t.form,
i,r),c=u=>this.putRef([{el:t,loading:!0,lock:!0},{el:t.form,loading:!0,lock:!0}],s,"change",{...r,payload:u?.payload}),h,f=this.extractMeta(t.form,{},r.value),m={};t instanceof HTMLButtonElement&&(m.submitter=
t),t.getAttribute(this.binding("change"))?h=this.serializeForm(t.form,m,[t.name]):h=this.serializeForm(t.form,m),d.isUploadInput(t)&&t.files&&t.files.length>0&&H.trackFiles(t,Array.from(t.files)),a=H.
serializeUploads(t);let g={type:"form",event:s,value:h,meta:{_target:r._target||"undefined",...f},uploads:a,cid:l};this.pushWithReply(c,"event",g).then(u=>{u.type==="ok"?d.isUploadInput(t)&&d.isAutoUpload(
t)?Ci.onUnlock(t,()=>{if(H.filesAwaitingPreflight(t).length>0){let[v,b]=c();this.undoRefs(v,s,[t.form]),this.uploadFiles(t.form,s,i,v,l,x=>{o&&o(u.resp),this.triggerAwaitingSubmit(t.form,s),this.undoRefs(
v,s)})}}):o&&o(u.resp):this.logError("event.input-push-failed","Failed to push input event",{error:u.error,inputEl:t,phxEvent:s},u.context)})}triggerAwaitingSubmit(t,i){let n=this.getScheduledSubmit(t);
if(n){let[s,r,o,a]=n;this.cancelSubmit(t,i),a()}}getScheduledSubmit(t){return this.formSubmits.find(([i,n,s,r])=>i.isSameNode(t))}scheduleSubmit(t,i,n,s){if(this.getScheduledSubmit(t))return!0;this.formSubmits.
push([t,i,n,s])}cancelSubmit(t,i){this.formSubmits=this.formSubmits.filter(([n,s,r,o])=>n.isSameNode(t)?(this.undoRefs(s,i),!1):!0)}disableForm(t,i,n={}){let s=u=>!(Ie(u,`${this.binding(Bt)}=ignore`,u.
form)||Ie(u,"data-phx-update=ignore",u.form)),r=u=>u.hasAttribute(this.binding(fn)),o=u=>u.tagName=="BUTTON",a=u=>["INPUT","TEXTAREA"].includes(u.tagName),l=Array.from(t.elements),c=l.filter(r),h=l.filter(
o).filter(s),f=l.filter(a).filter(s);h.forEach(u=>{u.setAttribute(ze,u.disabled.toString()),u.disabled=!0}),f.forEach(u=>{u.setAttribute(Si,u.readOnly.toString()),u.readOnly=!0,u instanceof HTMLInputElement&&
u.files&&(u.setAttribute(ze,u.disabled.toString()),u.disabled=!0)});let m=c.concat(h).concat(f).map(u=>({el:u,loading:!0,lock:!0})),g=[{el:t,loading:!0,lock:!1},...m].reverse();return this.putRef(g,i,
"submit",n)}pushFormSubmit(t,i,n,s,r,o){let a=c=>this.disableForm(t,n,{...r,form:t,payload:c?.payload,submitter:s});d.putPrivate(t,"submitter",s);let l=this.targetComponentID(t,i);if(H.hasUploadErrors(
t))return this.cancelSubmit(t,n);if(H.hasUploadsInProgress(t)){let[c,h]=a(),f=()=>this.pushFormSubmit(t,i,n,s,r,o);return this.scheduleSubmit(t,c,r,f)}else if(H.inputsAwaitingPreflight(t).length>0){let[
c,h]=a(),f=()=>[c,h,r];this.uploadFiles(t,n,i,c,l,m=>{if(H.inputsAwaitingPreflight(t).length>0)return this.undoRefs(c,n);let g=this.extractMeta(t,{},r.value),u=this.serializeForm(t,{submitter:s});this.
pushWithReply(f,"event",{type:"form",event:n,value:u,meta:g,cid:l}).then(v=>{v.type==="ok"?o(v.resp):this.logError("event.submit-push-failed","Failed to push form submit",{error:v.error,phxEvent:n,formEl:t},
v.context)})})}else if(!(t.hasAttribute(ne)&&t.classList.contains("phx-submit-loading"))){let c=this.extractMeta(t,{},r.value),h=this.serializeForm(t,{submitter:s});this.pushWithReply(a,"event",{type:"\
form",event:n,value:h,meta:c,cid:l}).then(f=>{f.type==="ok"?o(f.resp):this.logError("event.submit-push-failed","Failed to push form submit",{error:f.error,phxEvent:n,formEl:t},f.context)})}}uploadFiles(t,i,n,s,r,o){
let a=this.joinCount,l=H.activeFileInputs(t),c=l.length;l.forEach(h=>{let f=new H(h,this,()=>{this.activeUploaders.delete(f),c--,c===0&&o()});this.activeUploaders.add(f);let m=f.entries().map(u=>u.toPreflightPayload());
if(m.length===0){this.activeUploaders.delete(f),c--;return}let g={ref:h.getAttribute(ve),entries:m,cid:this.targetComponentID(h.form,n)};this.log("upload",()=>["sending preflight request",g],{code:"up\
load.preflight-request",metadata:()=>({payload:g})}),this.pushWithReply(null,"allow_upload",g).then(u=>{if(u.type==="ok")if(this.log("upload",()=>["got preflight response",u.resp],{code:"upload.prefli\
ght-response",metadata:()=>({response:u.resp})}),f.entries().forEach(v=>{u.resp.entries&&!u.resp.entries[v.ref]&&this.handleFailedEntryPreflight(v.ref,"failed preflight",f)}),u.resp.error||Object.keys(
u.resp.entries).length===0)this.undoRefs(s,i),(u.resp.error||[]).map(([b,x])=>{this.handleFailedEntryPreflight(b,x,f)}),this.activeUploaders.delete(f);else{let v=b=>{this.channel.onError(()=>{this.joinCount===
a&&b()})};f.initAdapterUpload(u.resp,v,this.liveSocket)}else this.activeUploaders.delete(f),this.logError("upload.push-failed","Failed to push upload",{error:u.error,phxEvent:i,formEl:t},u.context)})})}handleFailedEntryPreflight(t,i,n){
if(n.isAutoUpload()){let s=n.entries().find(r=>r.ref===t.toString());s&&s.cancel()}else n.entries().map(s=>s.cancel());this.log("upload",()=>[`error for entry ${t}`,i],{code:"upload.preflight-rejected",
metadata:()=>({uploadRef:t,reason:i})})}dispatchUploads(t,i,n){let s=this.targetCtxElement(t)||this.el,r=d.findUploadInputs(s).filter(o=>o.name===i);r.length===0?this.logError("upload.input-not-found",
`no live file inputs found matching the name "${i}"`,{name:i},{attribution:"app"}):r.length>1?this.logError("upload.duplicate-input",`duplicate live file inputs found matching the name "${i}"`,{name:i,
inputs:r},{attribution:"app"}):d.dispatchEvent(r[0],Un,{detail:{files:n}})}targetCtxElement(t){return Se(t)?d.findComponent(this.id,t):t||null}pushFormRecovery(t,i,n,s){let r=this.binding("change"),o=i.
getAttribute(this.binding("target"))||i,a=i.getAttribute(this.binding(pn))||i.getAttribute(this.binding("change")),l=Array.from(t.elements).filter(f=>d.isFormAssociated(f)&&f.name&&!f.hasAttribute(r));
if(l.length===0){s();return}l.forEach(f=>f.hasAttribute(ve)&&H.clearFiles(f));let c=l.find(f=>f.type!=="hidden")||l[0],h=0;this.withinTargets(o,(f,m)=>{let g=this.targetComponentID(i,m);h++;let u=new CustomEvent(
"phx:form-recovery",{detail:{sourceElement:t}});T.exec(u,"change",a,this,c,["push",{_target:c.name,targetView:f,targetCtx:m,newCid:g,callback:()=>{h--,h===0&&s()}}])},n)}pushLinkPatch(t,i,n,s){let r=this.
liveSocket.setPendingLink(i),o=t.isTrusted&&t.type!=="popstate",a=n?()=>this.putRef([{el:n,loading:o,lock:!0}],null,"click"):null,l=()=>this.liveSocket.redirect(window.location.href,null,null),c=i.startsWith(
"/")?`${location.protocol}//${location.host}${i}`:i;this.pushWithReply(a,"live_patch",{url:c}).then(h=>{h.type==="ok"?this.liveSocket.requestDOMUpdate(()=>{if(h.resp.link_redirect)this.liveSocket.replaceMain(
i,null,s,r);else{if(h.resp.redirect)return;this.liveSocket.commitPendingLink(r)&&(this.href=i),this.applyPendingUpdates(),s&&s(r)}}):l()})}getFormsForRecovery(){if(this.joinCount===0)return{};let t=this.
binding("change");return d.all(document,`#${CSS.escape(this.id)} form[${t}], [${He}="${CSS.escape(this.id)}"] form[${t}]`).filter(i=>i instanceof HTMLFormElement).filter(i=>i.getAttribute("id")).filter(
i=>i.elements.length>0).filter(i=>i.getAttribute(this.binding(pn))!=="ignore").map(i=>{let n=i.cloneNode(!0);xi(n,i,{onBeforeElUpdated:(r,o)=>(d.copyPrivates(r,o),r.getAttribute("form")===i.getAttribute(
"id")&&r.parentNode?(r.parentNode.removeChild(r),!1):!0)});let s=document.querySelectorAll(`[form="${CSS.escape(i.getAttribute("id"))}"]`);return Array.from(s).forEach(r=>{let o=r.cloneNode(!0);xi(o,r),
d.copyPrivates(o,r),o.removeAttribute("form"),n.appendChild(o)}),n}).reduce((i,n)=>(i[n.getAttribute("id")]=n,i),{})}maybePushComponentsDestroyed(t){let i=t.filter(s=>d.findComponent(this.id,s)===null),
n=(s,r)=>{this.isDestroyed()||this.logError("component.destroy-push-failed","Failed to push components destroyed",{error:s.error,cids:r},s.context)};i.length>0&&(i.forEach(s=>this.rendered.resetRender(
s)),this.pushWithReply(null,"cids_will_destroy",{cids:i}).then(s=>{s.type==="ok"?this.liveSocket.requestDOMUpdate(()=>{let r=i.filter(o=>d.findComponent(this.id,o)===null);r.length>0&&this.pushWithReply(
null,"cids_destroyed",{cids:r}).then(o=>{o.type==="ok"?this.rendered.pruneCIDs(o.resp.cids):n(o,r)})}):n(s,i)}))}ownsElement(t){let i=d.closestViewEl(t);return t.getAttribute(De)===this.id||i&&i.id===
this.id||!i&&this.isDead}submitForm(t,i,n,s,r={}){d.putPrivate(t,gt,!0),Array.from(t.elements).forEach(a=>d.putPrivate(a,gt,!0)),this.liveSocket.blurActiveElement(),this.pushFormSubmit(t,i,n,s,r,()=>{
this.liveSocket.restorePreviouslyActiveFocus()})}binding(t){return this.liveSocket.binding(t)}pushPortalElementId(t){this.portalElementIds.add(t)}dropPortalElementId(t){this.portalElementIds.delete(t)}destroyPortalElements(){
this.liveSocket.unloaded||this.portalElementIds.forEach(t=>{let i=document.getElementById(t);i&&i.remove()})}},vo=Object.freeze({RenderingBuffer:Vt,ReportingBuffer:uo});var Kn=class{constructor(e,t,i={}){if(this.unloaded=!1,this.buffers=vo,!t||t.constructor.name==="Object")throw new Error(`
      a phoenix Socket must be provided as the second argument to the LiveSocket constructor. For example:

          import {Socket} from "phoenix"
          import {LiveSocket} from "phoenix_live_view"
          let liveSocket = new LiveSocket("/live", Socket, {...})
      `);this.socket=new t(e,i),this.bindingPrefix=i.bindingPrefix||xr,this.params=ut(i.params||{}),this.viewLogger=i.viewLogger,this.metadataCallbacks=i.metadata||{},this.defaults=Object.assign($t(Rr),
i.defaults||{}),this.prevActive=null,this.silenced=!1,this.main=null,this.outgoingMainEl=null,this.clickStartedAtTarget=null,this.linkRef=1,this.roots={},this.href=window.location.href,this.pendingLink=
null,this.currentLocation=$t(window.location),this.hooks=i.hooks||{},this.uploaders=i.uploaders||{},this.RenderingBuffer=Vt,this.loaderTimeout=i.loaderTimeout||Sr,this.disconnectedTimeout=i.disconnectedTimeout||
Cr,this.reloadWithJitterTimer=null,this.maxReloads=i.maxReloads||cr,this.reloadJitterMin=i.reloadJitterMin||hr,this.reloadJitterMax=i.reloadJitterMax||dr,this.failsafeJitter=i.failsafeJitter||ur,this.
localStorage=i.localStorage||window.localStorage,this.sessionStorage=i.sessionStorage||window.sessionStorage,this.boundTopLevelEvents=!1,this.boundEventNames=new Set,this.blockPhxChangeWhileComposing=
i.blockPhxChangeWhileComposing||!1,this.cascadePhxRemoveOnNavigation=i.cascadePhxRemoveOnNavigation??!0,this.serverCloseRef=null,this.domCallbacks=Object.assign({jsQuerySelectorAll:null,onPatchStart:ut(),
onPatchEnd:ut(),onNodeAdded:ut(),onBeforeElUpdated:ut()},i.dom||{}),this.transitions=new bo,this.currentHistoryPosition=parseInt(this.sessionStorage.getItem(It)||"0")||0,window.addEventListener("pageh\
ide",n=>{this.unloaded=!0}),this.socket.onOpen(()=>{this.isUnloaded()&&window.location.reload()})}version(){return"1.2.12"}isProfileEnabled(){return this.sessionStorage.getItem(ui)==="true"}attachDebugBuffer(e){
let t=this.RenderingBuffer;return this.RenderingBuffer=e,t}isDebugEnabled(){return this.sessionStorage.getItem(Ot)==="true"}isDebugDisabled(){return this.sessionStorage.getItem(Ot)==="false"}enableDebug(){
this.sessionStorage.setItem(Ot,"true")}enableProfiling(){this.sessionStorage.setItem(ui,"true")}disableDebug(){this.sessionStorage.setItem(Ot,"false")}disableProfiling(){this.sessionStorage.removeItem(
ui)}enableLatencySim(e){this.enableDebug(),console.log("latency simulator enabled for the duration of this browser session. Call disableLatencySim() to disable"),this.sessionStorage.setItem(fi,e.toString())}disableLatencySim(){
this.sessionStorage.removeItem(fi)}getLatencySim(){let e=this.sessionStorage.getItem(fi);return e?parseInt(e):null}getSocket(){return this.socket}connect(){let e=window.location.hostname.toLowerCase();
(e==="localhost"||e.endsWith(".localhost"))&&!this.isDebugDisabled()&&this.enableDebug();let t=()=>{this.resetReloadStatus(),this.joinRootViews()?(this.bindTopLevelEvents(),this.socket.connect()):this.
main?this.socket.connect():this.bindTopLevelEvents({dead:!0}),this.joinDeadView()};["complete","loaded","interactive"].indexOf(document.readyState)>=0?t():document.addEventListener("DOMContentLoaded",
()=>t())}disconnect(e){this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.serverCloseRef&&(this.socket.off([this.serverCloseRef]),this.serverCloseRef=null),this.socket.disconnect(
e)}replaceTransport(e){this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.socket.replaceTransport(e),this.connect()}execJS(e,t,i=null){let n=new CustomEvent("phx:exec",{detail:{
sourceElement:e}});this.owner(e,s=>T.exec(n,i,t,s,e))}js(){return Wn(this,"js")}unload(){this.unloaded||(this.main&&this.isConnected()&&this.log(this.main,"socket",()=>["disconnect for page nav"],{code:"\
socket.page-navigation-disconnect"}),this.unloaded=!0,this.destroyAllViews(),this.disconnect())}triggerDOM(e,t){this.domCallbacks[e](...t)}time(e,t){if(!this.isProfileEnabled()||!console.time)return t();
console.time(e);let i=t();return console.timeEnd(e),i}log(e,t,i,n){let s=this.isDebugEnabled(),r=n?.level??"debug",o=!!n&&(r!=="debug"||s);if(!this.viewLogger&&!s&&!o)return;let[a,l]=i();this.viewLogger?
this.viewLogger(e,t,a,l):s&&Dr(e,t,a,l),o&&n&&Bn({level:r,code:n.code,message:a,viewId:e.id,metadata:n.metadata?.(),...n.context||{attribution:"unknown"}})}requestDOMUpdate(e){this.transitions.after(e)}asyncTransition(e){
this.transitions.addAsyncTransition(e)}transition(e,t,i=function(){}){this.transitions.addTransition(e,t,i)}onChannel(e,t,i){e.on(t,n=>{let s=this.getLatencySim();s?setTimeout(()=>i(n),s):i(n)})}reloadWithJitter(e,t){
this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.disconnect();let i=this.reloadJitterMin,n=this.reloadJitterMax,s=Math.floor(Math.random()*(n-i+1))+i,r=K.updateLocal(this.
localStorage,window.location.pathname,Hn,0,o=>o+1);r>=this.maxReloads&&(s=this.failsafeJitter),this.reloadWithJitterTimer=setTimeout(()=>{e.isDestroyed()||e.isConnected()||(e.destroy(),t?t():this.log(
e,"join",()=>[`encountered ${r} consecutive reloads`],{code:"view.reload-attempts",metadata:()=>({tries:r})}),r>=this.maxReloads&&this.log(e,"join",()=>[`exceeded ${this.maxReloads} consecutive reload\
s. Entering failsafe mode`],{code:"view.reload-failsafe",level:"error",metadata:()=>({tries:r,maxReloads:this.maxReloads})}),this.pendingLink!==null?window.location.href=this.pendingLink:window.location.
reload())},s)}getHookDefinition(e){if(e)return this.maybeInternalHook(e)||this.hooks[e]||this.maybeRuntimeHook(e)}maybeInternalHook(e){return e&&e.startsWith("Phoenix.")&&zr[e.split(".")[1]]}maybeRuntimeHook(e){
let t=document.querySelector(`script[${Ut}="${CSS.escape(e)}"]`);if(!t)return;let i=window[`phx_hook_${e}`];if(!i||typeof i!="function"){ce("hook.runtime-not-function","a runtime hook must be a functi\
on",{runtimeHook:t,name:e},{attribution:"app"});return}let n=i();if(n&&(typeof n=="object"||typeof n=="function"))return n;ce("hook.runtime-invalid-return","runtime hook must return an object with hoo\
k callbacks or an instance of ViewHook",{runtimeHook:t,name:e},{attribution:"app"})}isUnloaded(){return this.unloaded}isConnected(){return this.socket.isConnected()}getBindingPrefix(){return this.bindingPrefix}binding(e){
return`${this.getBindingPrefix()}${e}`}channel(e,t){return this.socket.channel(e,t)}joinDeadView(){let e=document.body;if(e&&!this.isPhxView(e)&&!this.isPhxView(document.firstElementChild)){let t=this.
newRootView(e);t.setHref(this.getHref()),t.joinDead(),this.main||(this.main=t),window.requestAnimationFrame(()=>{t.execNewMounted(),this.maybeScroll(history.state?.scroll)})}}joinRootViews(){let e=!1;
return d.all(document,`${vt}:not([${De}])`,t=>{if(!this.getRootById(t.id)){let i=this.newRootView(t);d.isPhxSticky(t)||i.setHref(this.getHref()),i.join(),t.hasAttribute(Ri)&&(this.main=i)}e=!0}),e}redirect(e,t,i){
i&&K.setCookie(vn,i,60),this.unload(),K.redirect(e,t)}replaceMain(e,t,i=null,n=this.setPendingLink(e)){if(!this.main)return;let s=this.currentLocation.href;this.outgoingMainEl=this.outgoingMainEl||this.
main.el;let r=d.findPhxSticky(document)||[],o=this.phxRemoveElementsForNavigation(this.outgoingMainEl,r),a=d.cloneNode(this.outgoingMainEl,""),l=this.main;l.showLoader(this.loaderTimeout),l.destroy(),
this.main=this.newRootView(a,t,s),this.main.setRedirect(e),this.transitionRemoves(o,l),this.main.join((c,h)=>{c===1&&this.commitPendingLink(n)&&this.requestDOMUpdate(()=>{o.forEach(f=>{f.isSameNode(this.
outgoingMainEl)||f.remove()}),r.forEach(f=>a.appendChild(f)),this.outgoingMainEl.replaceWith(a),this.outgoingMainEl=null,i&&i(n),h()})})}phxRemoveElementsForNavigation(e,t=d.findPhxSticky(document)||[]){
let i=`[${this.binding("remove")}]`;return(this.cascadePhxRemoveOnNavigation?[e,...d.all(e,i)]:[e]).filter(s=>s.matches(i)&&!d.isChildOfAny(s,t))}transitionRemoves(e,t,i){let n=this.binding("remove"),
s=r=>{r.preventDefault(),r.stopImmediatePropagation()};e.forEach(r=>{for(let a of this.boundEventNames)r.addEventListener(a,s,!0);let o=new CustomEvent("phx:exec",{detail:{sourceElement:r}});T.exec(o,
"remove",r.getAttribute(n),t,r)}),this.requestDOMUpdate(()=>{e.forEach(r=>{for(let o of this.boundEventNames)r.removeEventListener(o,s,!0)}),i&&i()})}isPhxView(e){return e.getAttribute&&e.getAttribute(
he)!==null}newRootView(e,t,i){let n=new go(e,this,null,t,i);return this.roots[n.id]=n,n}owner(e,t){let i,n=d.closestViewEl(e);if(n)i=d.private(n,"view");else{if(!e.isConnected)return null;i=this.main}
return i&&t?t(i):i}withinOwners(e,t){this.owner(e,i=>t(i,e))}getViewByEl(e){let t=e.getAttribute(ge);return Ke(this.getRootById(t),i=>i.getDescendentByEl(e))}getRootById(e){return this.roots[e]}destroyAllViews(){
for(let e in this.roots)this.roots[e].destroy(),delete this.roots[e];this.main=null}destroyViewByEl(e){let t=this.getRootById(e.getAttribute(ge));t&&t.id===e.id?(t.destroy(),delete this.roots[t.id]):t&&
t.destroyDescendent(e.id)}getActiveElement(){return document.activeElement}dropActiveElement(e){this.prevActive&&e.ownsElement(this.prevActive)&&(this.prevActive=null)}restorePreviouslyActiveFocus(){this.
prevActive&&this.prevActive!==document.body&&this.prevActive instanceof HTMLElement&&this.prevActive.focus()}blurActiveElement(){this.prevActive=this.getActiveElement(),this.prevActive!==document.body&&
this.prevActive instanceof HTMLElement&&this.prevActive.blur()}bindTopLevelEvents({dead:e}={}){if(this.serverCloseRef===null&&(this.serverCloseRef=this.socket.onClose(i=>{if(i&&i.code===1e3&&this.main)
return this.reloadWithJitter(this.main)})),this.boundTopLevelEvents)return;this.boundTopLevelEvents=!0,document.body.addEventListener("click",function(){}),window.addEventListener("pageshow",i=>{i.persisted&&
(this.getSocket().disconnect(),this.withPageLoading({to:window.location.href,kind:"redirect"}),window.location.reload())},!0),e||this.bindNav(),this.bindClicks(),e||this.bindForms(),this.bind({keyup:"\
keyup",keydown:"keydown"},(i,n,s,r,o,a)=>{let l=r.getAttribute(this.binding(kr)),c=i.key&&i.key.toLowerCase();if(l&&l.toLowerCase()!==c)return;let h={key:i.key,...this.eventMeta(n,i,r)};T.exec(i,n,o,s,
r,["push",{data:h}])}),this.bind({blur:"focusout",focus:"focusin"},(i,n,s,r,o,a)=>{if(!a){let l={...this.eventMeta(n,i,r)};T.exec(i,n,o,s,r,["push",{data:l}])}}),this.bind({blur:"blur",focus:"focus"},
(i,n,s,r,o,a)=>{if(a==="window"){let l=this.eventMeta(n,i,r);T.exec(i,n,o,s,r,["push",{data:l}])}}),this.on("dragover",i=>i.preventDefault());let t=new WeakMap;this.on("dragenter",i=>{let n=i.target&&
d.elementFromTarget(i.target);if(!n)return;let s=Ie(n,this.binding(Lt));if(!(!s||!(s instanceof HTMLElement))&&Ur(i)){let r=(t.get(s)||0)+1;t.set(s,r),r===1&&this.js().addClass(s,hi)}}),this.on("dragl\
eave",i=>{let n=i.target&&d.elementFromTarget(i.target);if(!n)return;let s=Ie(n,this.binding(Lt));if(!s||!(s instanceof HTMLElement))return;let r=t.get(s);r!==void 0&&(r>1?t.set(s,r-1):(t.delete(s),this.
js().removeClass(s,hi)))}),this.on("drop",i=>{let n=i.target&&d.elementFromTarget(i.target);if(!n)return;i.preventDefault();let s=Ie(n,this.binding(Lt));if(!s||!(s instanceof HTMLElement)||(t.delete(s),
this.js().removeClass(s,hi),!i.dataTransfer))return;let r=s.getAttribute(this.binding(Lt)),o=r&&document.getElementById(r),a=Array.from(i.dataTransfer.files||[]);!o||!(o instanceof HTMLInputElement)||
o.disabled||a.length===0||!(o.files instanceof FileList)||(H.trackFiles(o,a,i.dataTransfer),o.dispatchEvent(new Event("input",{bubbles:!0})))}),this.on(Un,i=>{let n=i.target&&d.elementFromTarget(i.target);
if(!d.isUploadInput(n))return;let s=Array.from(i.detail.files||[]).filter(r=>r instanceof File||r instanceof Blob);H.trackFiles(n,s),n.dispatchEvent(new Event("input",{bubbles:!0}))})}eventMeta(e,t,i){
let n=this.metadataCallbacks[e];return n?n(t,i):{}}setPendingLink(e){return this.linkRef++,this.pendingLink=e,this.resetReloadStatus(),this.linkRef}resetReloadStatus(){K.deleteCookie(vn)}commitPendingLink(e){
return this.linkRef!==e?!1:(this.pendingLink!==null&&(this.href=this.pendingLink,this.pendingLink=null),!0)}getHref(){return this.href}hasPendingLink(){return!!this.pendingLink}bind(e,t){for(let i in e){
let n=e[i];this.on(n,s=>{let r=this.binding(i),o=this.binding(`window-${i}`),a=s.target instanceof Element&&s.target.getAttribute(r);s.target instanceof Element&&(a?this.debounce(s.target,s,n,()=>{this.
withinOwners(s.target,l=>{t(s,i,l,s.target,a,null)})}):d.all(document,`[${o}]`,l=>{let c=l.getAttribute(o);this.debounce(l,s,n,()=>{this.withinOwners(l,h=>{t(s,i,h,l,c,"window")})})}))})}}bindClicks(){
this.on("mousedown",e=>this.clickStartedAtTarget=e.target),this.bindClick()}bindClick(){let e=this.binding("click");window.addEventListener("click",t=>{let i=t.target&&d.elementFromTarget(t.target);if(!i)
return;t.detail===0&&(this.clickStartedAtTarget=i);let n=this.clickStartedAtTarget||i;if(i=Ie(i,e),this.dispatchClickAway(t,n),this.clickStartedAtTarget=null,!i)return;let s=i.getAttribute(e);if(!s){d.
isNewPageClick(t,window.location)&&this.unload();return}i.getAttribute("href")==="#"&&t.preventDefault(),!i.hasAttribute(ne)&&this.debounce(i,t,"click",()=>{this.withinOwners(i,r=>{T.exec(t,"click",s,
r,i,["push",{data:this.eventMeta("click",t,i)}])})})},!1)}dispatchClickAway(e,t){let i=this.binding("click-away"),n=t.closest(`[${Te}]`),s=n&&d.byId(n.getAttribute(Te));d.all(document,`[${i}]`,r=>{let o=t;
n&&!n.contains(r)&&(o=s),r.isSameNode(o)||r.contains(o)||!T.isVisible(t)||this.withinOwners(r,a=>{let l=r.getAttribute(i);T.isVisible(r)&&T.isInViewport(r)&&T.exec(e,"click",l,a,r,["push",{data:this.eventMeta(
"click",e,e.target)}])})})}bindNav(){if(!K.canPushState())return;history.scrollRestoration&&(history.scrollRestoration="manual");let e=null;window.addEventListener("scroll",t=>{e!=null&&clearTimeout(e),
e=setTimeout(()=>{K.updateCurrentState(i=>Object.assign(i,{scroll:window.scrollY}))},100)}),window.addEventListener("popstate",t=>{if(!this.isNewLocation(window.location))return;let{type:i,backType:n,
id:s,scroll:r,position:o}=t.state||{},a=window.location.href,l=o>this.currentHistoryPosition,c=l?i:n||i,f={href:a,patch:c==="patch",pop:!0,direction:l?"forward":"backward"};if(!this.dispatchBeforeNavigate(
f)){l?history.back():history.forward();return}this.registerNewLocation(window.location),this.currentHistoryPosition=o||0,this.sessionStorage.setItem(It,this.currentHistoryPosition.toString()),d.dispatchEvent(
window,"phx:navigate",{detail:f}),this.requestDOMUpdate(()=>{let m=()=>{this.maybeScroll(r)};this.main&&this.main.isConnected()&&c==="patch"&&s===this.main.id?this.main.pushLinkPatch(t,a,null,m):this.
replaceMain(a,null,m)})},!1),window.addEventListener("click",t=>{let i=t.target&&d.elementFromTarget(t.target);if(!i)return;let n=Ie(i,di),s=n&&n.getAttribute(di);if(!s||!this.isConnected()||!this.main||
d.wantsNewTab(t))return;let r=n.href instanceof SVGAnimatedString?n.href.baseVal:n.href,o=n.getAttribute(ln);if(o!=="replace"&&o!=="push")throw new Error(`expected ${ln} to be "replace" or "push", got\
: ${o}`);if(s!=="patch"&&s!=="redirect")throw new Error(`expected ${di} to be "patch" or "redirect", got: ${s}`);if(t.preventDefault(),t.stopImmediatePropagation(),this.pendingLink===r)return;let a={href:r,
patch:s==="patch",pop:!1,direction:"forward"},l=n.getAttribute(this.binding("click")),c=()=>{l&&this.requestDOMUpdate(()=>this.execJS(n,l,"click"))};if(!this.dispatchBeforeNavigate(a)){c();return}this.
requestDOMUpdate(()=>{s==="patch"?this.pushHistoryPatch(t,r,o,n):this.historyRedirect(t,r,o,null,n),c()})},!1)}maybeScroll(e){typeof e=="number"&&requestAnimationFrame(()=>{window.scrollTo(0,e)})}dispatchEvent(e,t={}){
d.dispatchEvent(window,`phx:${e}`,{detail:t})}dispatchEvents(e){e.forEach(([t,i])=>this.dispatchEvent(t,i))}withPageLoading(e,t){d.dispatchEvent(window,"phx:page-loading-start",{detail:e});let i=()=>d.
dispatchEvent(window,"phx:page-loading-stop",{detail:e});return t?t(i):i}dispatchBeforeNavigate(e){return d.dispatchEvent(window,"phx:before-navigate",{detail:e})}pushHistoryPatch(e,t,i,n){if(!this.isConnected()||
!(this.main&&this.main.isMain()))return K.redirect(t);this.withPageLoading({to:t,kind:"patch"},s=>{this.main.pushLinkPatch(e,t,n,r=>{this.historyPatch(t,i,r),s()})})}historyPatch(e,t,i=this.setPendingLink(
e)){this.commitPendingLink(i)&&(this.currentHistoryPosition++,this.sessionStorage.setItem(It,this.currentHistoryPosition.toString()),K.updateCurrentState(n=>({...n,backType:"patch"})),K.pushState(t,{type:"\
patch",id:this.main.id,position:this.currentHistoryPosition},e),d.dispatchEvent(window,"phx:navigate",{detail:{patch:!0,href:e,pop:!1,direction:"forward"}}),this.registerNewLocation(window.location))}historyRedirect(e,t,i,n,s){
let r=s&&e.isTrusted&&e.type!=="popstate";if(r&&s.classList.add("phx-click-loading"),!this.isConnected()||!(this.main&&this.main.isMain()))return K.redirect(t,n);if(/^\/$|^\/[^\/]+.*$/.test(t)){let{protocol:a,
host:l}=window.location;t=`${a}//${l}${t}`}let o=window.scrollY;this.withPageLoading({to:t,kind:"redirect"},a=>{this.replaceMain(t,n,l=>{l===this.linkRef&&(this.currentHistoryPosition++,this.sessionStorage.
setItem(It,this.currentHistoryPosition.toString()),K.updateCurrentState(c=>({...c,backType:"redirect"})),K.pushState(i,{type:"redirect",id:this.main.id,scroll:o,position:this.currentHistoryPosition},t),
d.dispatchEvent(window,"phx:navigate",{detail:{href:t,patch:!1,pop:!1,direction:"forward"}}),this.registerNewLocation(window.location)),r&&s.classList.remove("phx-click-loading"),a()})})}registerNewLocation(e){
return this.isNewLocation(e)?(this.currentLocation=$t(e),!0):!1}isNewLocation(e){let{pathname:t,search:i}=this.currentLocation;return t+i!==e.pathname+e.search}bindForms(){let e=0,t=!1;this.on("submit",
i=>{if(!(i.target instanceof HTMLFormElement))return;let n=i.target.getAttribute(this.binding("submit")),s=i.target.getAttribute(this.binding("change"));!t&&s&&!n&&(t=!0,i.preventDefault(),this.withinOwners(
i.target,r=>{r.disableForm(i.target,s),window.requestAnimationFrame(()=>{d.isUnloadableFormSubmit(i)&&this.unload(),i.target.submit()})}))}),this.on("submit",i=>{if(!(i.target instanceof HTMLFormElement))
return;let n=i.target.getAttribute(this.binding("submit"));if(!n){d.isUnloadableFormSubmit(i)&&this.unload();return}i.preventDefault(),this.withinOwners(i.target,s=>{T.exec(i,"submit",n,s,i.target,["p\
ush",{submitter:i.submitter}])})});for(let i of["change","input"])this.on(i,n=>{if(!d.isFormAssociated(n.target))return;if(n instanceof CustomEvent&&n.target.form===void 0){if(n.detail&&n.detail.dispatcher)
throw new Error(`dispatching a custom ${i} event is only supported on input elements inside a form`);return}let s=n.target,r=this.binding("change");if(this.blockPhxChangeWhileComposing&&n instanceof InputEvent&&
n.isComposing){let g=`composition-listener-${i}`;d.private(s,g)||(d.putPrivate(s,g,!0),s.addEventListener("compositionend",()=>{s.dispatchEvent(new Event(i,{bubbles:!0})),d.deletePrivate(s,g)},{once:!0}));
return}let o=s.getAttribute(r),a=s.form&&s.form.getAttribute(r),l=o||a;if(!l||s.type==="number"&&s.validity&&s.validity.badInput)return;let c=o?s:s.form,h=e;e++;let{at:f,type:m}=d.private(s,"prev-iter\
ation")||{};f===h-1&&i==="change"&&m==="input"||(d.putPrivate(s,"prev-iteration",{at:h,type:i}),this.debounce(s,n,i,()=>{this.withinOwners(c,g=>{d.putPrivate(s,Nt,!0),T.exec(n,"change",l,g,s,["push",{
_target:s.name,dispatcher:c}])})}))});this.on("reset",i=>{let n=i.target;d.resetForm(n);let s=Array.from(n.elements).find(r=>"type"in r&&r.type==="reset");s&&window.requestAnimationFrame(()=>{s.dispatchEvent(
new Event("input",{bubbles:!0,cancelable:!1}))})})}debounce(e,t,i,n){if(i==="blur"||i==="focusout")return n();let s=this.binding(br),r=this.binding(wr),o=this.defaults.debounce.toString(),a=this.defaults.
throttle.toString();this.withinOwners(e,l=>{let c=()=>!l.isDestroyed()&&document.body.contains(e);d.debounce(e,t,s,o,r,a,c,()=>{n()})})}silenceEvents(e){this.silenced=!0,e(),this.silenced=!1}on(e,t){this.
boundEventNames.add(e),window.addEventListener(e,i=>{this.silenced||t(i)})}jsQuerySelectorAll(e,t,i){let n=this.domCallbacks.jsQuerySelectorAll;return n?n(e,t,i):i()}},bo=class{constructor(){this.transitions=
new Set,this.promises=new Set,this.pendingOps=[]}reset(){this.transitions.forEach(e=>{clearTimeout(e),this.transitions.delete(e)}),this.promises.clear(),this.flushPendingOps()}after(e){this.size()===0?
e():this.pushPendingOp(e)}addTransition(e,t,i){t();let n=setTimeout(()=>{this.transitions.delete(n),i(),this.flushPendingOps()},e);this.transitions.add(n)}addAsyncTransition(e){this.promises.add(e),e.
then(()=>{this.promises.delete(e),this.flushPendingOps()})}pushPendingOp(e){this.pendingOps.push(e)}size(){return this.transitions.size+this.promises.size}flushPendingOps(){if(this.size()>0)return;let e=this.
pendingOps.shift();e&&(e(),this.flushPendingOps())}};var de=globalThis;async function Ii(e,t){let i,n=new Promise((s,r)=>{i=de.setTimeout(()=>r(new Error(`no answer within ${e/1e3} s`)),e)});try{return await Promise.race([t,n])}finally{de.clearTimeout(i)}}var Gn=3e3;function be(){try{return de.sessionStorage??void 0}catch{return}}function Zn(){let e=new Map;return{getItem:t=>e.get(t),setItem:(t,i)=>e.set(t,i)}}var Yn=0;async function es(e,t="tab"){let i=`\
waxwing:${t}:${Yn}`;Yn+=1;try{let n=await Ii(Gn,e.getItem(i))||Qn();if(e===be()&&de.addEventListener){let s=()=>{e.setItem(i,"")};s(),de.addEventListener("pageshow",s),de.addEventListener("pagehide",()=>{
e.setItem(i,n)})}else await Ii(Gn,e.setItem(i,n));return n}catch{return Qn()}}function Qn(){let e=new Uint8Array(16);return de.crypto?de.crypto.getRandomValues(e):e.forEach((t,i)=>e[i]=Math.floor(Math.
random()*256)),Array.from(e,t=>t.toString(16).padStart(2,"0")).join("")}var Di="[data-phx-session]",Z="waxwing:error",ts="waxwing:applied",Jt={},is=new WeakMap,Fe=new WeakSet,qt=new WeakSet,Mi=!1;function _(e,t){(Jt[e]??(Jt[e]=[])).push(t)}function q(e,...t){for(let i of Jt[e]??
[])i(...t)}function V(e,t){addEventListener(`phx:${e}`,i=>t(i.detail,i))}function Wt(e,t){let i={};is.set(i,t),(e.e??(e.e=[])).unshift([ts,i])}function ns(e={}){let t=[];return V("update",()=>t.splice(
0).forEach(i=>i())),V(ts,i=>is.get(i)?.()),{...e,onPatchStart(i){e.onPatchStart?.(i),q("patching",i,n=>t.push(n))},onBeforeElUpdated(i,n){i!==n&&q("element",i,n),e.onBeforeElUpdated?.(i,n)},onNodeAdded(i){
q("added",i),e.onNodeAdded?.(i)},onPatchEnd(i){let n=G(i);n&&!Mi&&q("patched",n),e.onPatchEnd?.(i)}}}var G=e=>e.closest(Di),ee=e=>e.phxPrivate??(e.phxPrivate={}),Xt=e=>ee(G(e)??e).view;function Ue(e){
let t=Xt(e);return t!==void 0&&t.isConnected()&&!t.isJoinPending()}function ss(e){_("joined",t=>{let i=Xt(t);i&&(i.pushFormRecovery=(n,...s)=>{n.addEventListener("phx:push",r=>{e(n,r.detail.payload)}),
Object.getPrototypeOf(i).pushFormRecovery.call(i,n,...s)})})}async function bt(e,t,i){return Fe.add(i),(await Xt(e)?.pushWithReply(null,t,i))?.resp}async function rs(e,t,i){qt.add(i);let n=await bt(e,
t,i);return n?.reason==="connection_lost"?void 0:n}function os(e,t){let i=Xt(e);if(i){Mi=!0;try{i.performPatch(new Ge(i,e,t,new Set,null,{withChildren:!0}),!1)}finally{Mi=!1}}}function Ze(e,t){let i=window.
waxwing?.texts?.[e];return typeof i=="string"?i:t}var wo=e=>new URL(e,location.href).search;function as(e){let t=new Map(e.map(s=>[s,location.search])),i=(s,r)=>{r!==void 0&&t.has(s)&&t.set(s,wo(r))},n=s=>{(t.get(s)??location.search)===location.search||
!Ue(s)||s.hasAttribute("data-phx-main")&&window.liveSocket?.hasPendingLink()||bt(s,"live_patch",{url:location.href})};_("push",(s,{url:r})=>i(s,r)),_("answer",(s,r,o)=>{r.url&&Fe.has(r)&&delete o.live_patch,
i(s,o.live_patch?.to)}),_("joined",n),V("navigate",()=>queueMicrotask(()=>e.forEach(n)))}var yo="input[type=hidden][value=waxwing-csrf]";function ls(){let e,t=n=>{e=n,setTimeout(()=>e===n&&(e=void 0))},i=({target:n,formData:s})=>{if(!(n instanceof HTMLFormElement))return;let r=G(n)?.dataset.
waxwingCsrf,o=e?.target===n?e.submitter:null,a=c=>o?.getAttribute(`form${c}`)??n.getAttribute(c);if(!(!r||a("method")?.toLowerCase()!=="post"||new URL(a("action")||location.href,document.baseURI).origin!==
location.origin))for(let{name:c}of n.querySelectorAll(yo))s.has(c)&&s.set(c,r)};addEventListener("submit",t,!0),addEventListener("formdata",i,!0)}var et="input, textarea, select",Eo=["hidden","submit","reset","button","image"],ko="[phx-update=ignore], [data-phx-update=ignore]",Ce=e=>e instanceof HTMLInputElement&&!Eo.includes(e.type)||e instanceof
HTMLTextAreaElement||e instanceof HTMLSelectElement,$e=e=>Ce(e)&&G(e)!==null&&!e.closest(ko),ue=e=>e.type==="checkbox"||e.type==="radio",xe=(e,t)=>e.length===t.length&&e.every((i,n)=>i===t[n]);function fe(e){
return e instanceof HTMLSelectElement?[...e.selectedOptions].map(t=>t.value):e instanceof HTMLTextAreaElement?[e.value]:e.files?[...e.files]:[ue(e)?e.checked:e.value]}function zt(e){if(e instanceof HTMLTextAreaElement)
return[e.defaultValue];if(e instanceof HTMLInputElement)return e.files?[]:[ue(e)?e.defaultChecked:e.defaultValue];let t=[...e.options],i=t.filter(s=>s.defaultSelected);if(e.multiple||e.size>1)return i.
map(s=>s.value);let n=i.at(-1)??t.find(s=>!s.disabled);return n?[n.value]:[]}function we(e,t){if(!xe(fe(e),t))if(e instanceof HTMLSelectElement){let i=[...e.options];if(t.length>0&&!i.some(n=>t.includes(
n.value)))return;for(let n of i)n.selected=t.includes(n.value)}else if(e instanceof HTMLInputElement&&e.files){let i=new DataTransfer;for(let n of t)i.items.add(n);e.files=i.files}else e instanceof HTMLInputElement&&
ue(e)?e.checked=t[0]===!0:e.value=t[0]}function Hi(e){let t=[...e.attributes].filter(n=>/^phx-(value|change|submit)/.test(n.name)),i=e.querySelectorAll("[type=hidden]:not([name*=csrf i])");return JSON.
stringify([...t,...i].map(({name:n,value:s})=>[n,s]).sort())}function tt(e,t){let i=[...e.querySelectorAll(t)];e.matches(t)&&i.unshift(e);let n=new Map,s=new Map,r=new Map;for(let o of i){let a=[o.localName,
o.closest("[id]")?.getAttribute("id")];if(Ce(o)){let{form:c,name:h,type:f}=o;c&&!n.has(c)&&n.set(c,c.getAttribute("id")??Hi(c)),a.push(n.get(c),h,f==="file",ue(o)&&o.value)}let l=JSON.stringify(a);s.set(
l,(s.get(l)??0)+1),r.set(`${l}${s.get(l)}`,o)}return r}var Ao=new Map([["busy","too many calls wait for the backend; try again"],["connection_lost","the backend may have received it; the part joins again"],["handler_down","check that the backend runs at t\
he address of `handler` in waxwing.app.toml"],["handler_no_answer","`waxwing handler` shows the cause, and the backend's log an exception"],["state_too_large","keep large data in your database, and on\
ly its key in the state"],["token_expired","the page has no valid token; check the backend's clock, and its caches"],["too_many_events","slow the events down with phx-debounce or phx-throttle"],["unau\
thenticated","check that WAXWING_APP of the backend belongs to these nodes"]]);function O(e){console.error(`waxwing: ${e}`)}function wt(e,{reason:t="refused",message:i}){let n=[i,Ao.get(t)].filter(Boolean).
join("; ");O(`${e} (${t})${n&&`: ${n}`}`)}var cs="dialog, details",hs="button:not([type]):is([data-waxwing-open], [data-waxwing-close])",it=new WeakMap,Kt=e=>e instanceof HTMLDialogElement||e instanceof HTMLDetailsElement,Fi=e=>it.get(e)??e.open;
function us(){_("added",e=>Kt(e)&&it.set(e,Fi(e))),_("element",(e,t)=>{if(!Kt(e)||!Kt(t))return;let i=Fi(t),n=it.get(e)===!i;it.set(e,i),t.toggleAttribute("open",n?i:e.open),e.open&&!t.open&&Ui(e,!1)}),
_("patching",(e,t)=>t(So(e))),V("waxwing:close",({id:e})=>ds(e,!1)),addEventListener("keydown",({key:e})=>{if(e==="Enter")for(let t of document.querySelectorAll(hs))t.setAttribute("type","button")}),addEventListener(
"click",e=>{let{target:t}=e;if(t instanceof Element){t.closest(hs)?.form&&e.preventDefault();for(let i of["close","open"]){let n=t.closest(`[data-waxwing-${i}]`)?.getAttribute(`data-waxwing-${i}`);typeof n==
"string"&&ds(n,i==="open")}}})}function So(e){let t=[...tt(e,cs)].map(([i,n])=>({key:i,old:n,wasModal:n.open&&n.matches(":modal")}));return()=>{let i;for(let{key:n,old:s,wasModal:r}of t){let o=s.isConnected?
s:(i??(i=tt(e,cs))).get(n);if(!o)continue;if(o!==s){let l=Fi(o);it.set(o,l),it.get(s)!==!l&&(o.open=s.open)}if(!r||!o.open||o.matches(":modal"))continue;let a=document.activeElement;o.open=!1,Ui(o,!0),
a instanceof HTMLElement&&a.focus()}}}function ds(e,t){let i=document.getElementById(e);if(Kt(i))return Ui(i,t);O(`can't ${t?"open":"close"} "${e}"; give a <dialog> or <details> this id`)}function Ui(e,t){
e instanceof HTMLDetailsElement?e.open=t:t?e.open||e.showModal():e.close()}var Gt="waxwing:keep",yt=["phx-has-focused","phx-has-submitted"],Ne="data-phx-ref-lock",D=new Map,fs=new WeakMap,ps=new WeakMap,ms=new Event("input",{bubbles:!0}),je=e=>fs.get(e)??zt(e);function gs(){
for(let n of document.querySelectorAll(et))$e(n)&&To(n)&&$i(n);let e=!1,t=n=>e&&Ce(n.target)&&n.stopPropagation();for(let n of["blur","change"])addEventListener(n,t,!0);addEventListener("input",n=>n!==
ms&&$i(n.target),!0);let i=({target:n,isTrusted:s})=>{!s&&!D.has(n)&&$i(n)};addEventListener("change",i,!0),_("html",(n,s)=>ps.set(n,s.flat().includes(Gt))),_("element",(n,s)=>{if(!Ce(n)||!Ce(s))return;
let r=je(s);fs.set(n,r).set(ee(n)[Ne]??n,r),n instanceof HTMLInputElement&&n.files&&(s.files=n.files)}),_("patching",(n,s)=>{for(let o of D.keys())o.isConnected||D.delete(o);[...D.keys(),document.activeElement].
some(o=>Ce(o)&&n.contains(o))&&s(Co(n)),e=!0,s(()=>e=!1)})}function To(e){if(xe(fe(e),zt(e)))return!1;let t=e.cloneNode(!0);return we(t,zt(e)),e instanceof HTMLSelectElement||!xe(fe(e),fe(t))}function $i(e){
!$e(e)||ue(e)&&e.hasAttribute("phx-click")||D.set(e,{field:e,base:D.get(e)?.base??je(e)})}function Co(e){let t=document.activeElement,{selectionStart:i,selectionEnd:n}=t??{},s=[...tt(e,et)].flatMap(([
r,o])=>{let a=D.get(o);if(!a&&o!==t)return[];let l=o instanceof HTMLTextAreaElement?o.scrollTop:0;return{key:r,old:o,draft:a,value:fe(o),name:o.name,scroll:l}});return()=>{let r=tt(e,et),o=s.map(a=>{let{
old:l}=a,c=l===document.activeElement&&l.name===a.name&&!ue(l),h=r.get(a.key)??(c?l:void 0);return D.delete(l),h!==l&&Ce(l)&&we(l,je(l)),{...a,field:h}});for(let{old:a,field:l,draft:c,value:h,scroll:f}of o)
$e(l)&&(c&&xo(c,l,h),f&&(l.scrollTop=f),!(l===a||a!==t)&&(l.focus({preventScroll:!0}),"selectionStart"in l&&l.selectionStart!==null&&l.setSelectionRange(i??null,n??null)))}}function xo(e,t,i){D.set(t,
e),ps.get(G(t))||(e.base=je(t)),we(t,i),t!==e.field&&(e.field=t,ee(t)[yt[0]]=!0,!(e.isSent||!t.hasAttribute("phx-debounce"))&&queueMicrotask(()=>D.get(t)===e&&t.dispatchEvent(ms)))}var _o=2e3,Bi=new WeakMap,vs=new WeakMap,Ni=new WeakMap,bs=new WeakSet,Ro=0,ws=e=>[...D.values()].filter(t=>e.contains(t.field)),ys=e=>D.get(e.field)===e,Es=e=>[...e.elements??e.querySelectorAll(et)].
filter($e);function ks(){V("push",({eventType:e,payload:t},{target:i})=>{!(i instanceof HTMLFormElement)||!t||["change","submit"].includes(e)&&Po(i,t,e==="submit")}),ss((e,t)=>Object.assign(t,{used:As(
e)})),_("push",(e,t)=>{if(vs.set(t,ws(e)),t.type!=="form")return;let i=new URLSearchParams(t.value),n=Bi.get(t);n?.isSubmit&&q("submit",n.form,i);let s=r=>r.replace(/[%&+=]/g,encodeURIComponent);t.value=
[...i].map(r=>r.map(s).join("=")).join("&")}),_("answer",Lo),addEventListener("reset",({target:e,defaultPrevented:t})=>{if(!(t||!(e instanceof HTMLFormElement))){ji(e,[...D.values()]);for(let i of Es(
e))if(i instanceof HTMLSelectElement){let n=fe(i);for(let s of i.options)s.defaultSelected=n.includes(s.value)}else!ue(i)&&i.type!=="file"&&(i.defaultValue=i.value)}})}function Po(e,t,i){let n=Hi(e);Ni.
get(e)?.signature!==n&&Ni.set(e,{signature:n,key:`${++Ro}`});let s=[...D.values()].filter(({field:r})=>r.form===e);for(let r of s)ee(r.field)[yt[0]]=r.isSent=!0;Object.assign(t,{form_key:Ni.get(e)?.key,
used:As(e)}),Bi.set(t,{form:e,own:s,isSubmit:i})}function As(e){let t=[...e.elements].filter(i=>yt.some(n=>ee(i)[n]));return[...new Set(t.flatMap(i=>i.getAttribute("name")||[]))].slice(0,_o)}function Lo(e,t,i,n){
let{diff:s,redirect:r}=i;if(!s||r)return;let o=s.e??[],a=u=>o.some(([v])=>v===u),l=Bi.get(t),c=vs.get(t)??[],h=t.url!==void 0,f=t.type==="form"?l:h||!Fe.has(t),m=n?c:l?.own??[],g=new Map(f?m.map(u=>[u,
u.base]):[]);Wt(s,()=>{let u=l?.own.find(ys)?.field.form??l?.form;if(u&&a(Gt)&&bs.add(u),!a(Gt)&&!a(Z)){u&&l?.isSubmit&&ji(u,l.own,Oo(u,l.own));for(let b of ws(e))Io(b,g.get(b));let v=document.activeElement;
h&&$e(v)&&e.contains(v)&&!D.has(v)&&we(v,je(v))}for(let[v,b]of o){if(v!=="waxwing:reset")continue;let x=b?.form,F=x?e.querySelector(`#${CSS.escape(x)}`):u??e;F?ji(F,c):O(`${e.id} can't reset the form \
"${x}"; give a form of the part this id`)}})}function Oo(e,t){let i=({field:n,base:s})=>!["password","file"].includes(n.type)&&!xe(fe(n),s);return bs.has(e)||t.some(i)}function Io({field:e,base:t},i=t){
xe(t,i)&&!xe(t,fe(e))||(D.delete(e),(e!==document.activeElement||ue(e))&&we(e,t))}function ji(e,t,i=!0){for(let{field:r}of t.filter(ys))(r.form===e||e.contains(r))&&D.delete(r);let n=[...D.keys()].filter(
r=>r.matches("[type=radio]:checked"));for(let r of Es(e).filter(o=>!D.has(o)))if(we(r,je(r)),i)for(let o of yt)delete ee(r)[o];for(let r of n)we(r,[!0]);let s=e instanceof HTMLFormElement?[e]:e.querySelectorAll(
"form");for(let r of s)q("reset",r)}var rt="waxwing:flash",Mo=8e3,Do=2e3,Ho=`
:where(#waxwing-notices) { position: fixed; inset: auto 0 1rem; margin: 0 auto; padding: 0;
  width: fit-content; max-width: min(40rem, 90vw); border: 0; background: none;
  pointer-events: none }
:where(.waxwing-notice) { margin: .5rem 0 0; padding: .6rem 1rem; border-radius: .4rem;
  font: 1rem/1.4 system-ui, sans-serif; overflow-wrap: anywhere; color: #fff; background: #334155 }
:where(.waxwing-notice[data-kind=error]) { background: #b91c1c }
:where(.waxwing-notice[data-kind=success]) { background: #166534 }`,nt=new Map,st,Vi,qi,Ts=()=>window.waxwing?.notices!==!1&&!window.liveSocket?.isUnloaded();function Cs(){V(Z,({reason:e="error",message:t})=>{
if(!Ts())return;let i=Ze(e,Ze("error","That did not work. Please try again.")),n=e==="exception"&&t?` ${t}`:"";Yt(Vi),Vi=Ji({text:i+n,kind:"error"})}),V(rt,e=>{Yt(Vi),Ji(e)}),addEventListener("submit",
({target:e})=>{let t=e instanceof Element&&e.hasAttribute("phx-submit")&&G(e);t&&[...nt.keys()].some(({id:i})=>i===t.id)&&xs()}),_("answer",(e,t,{diff:i,redirect:n})=>{!n||!i?.e||(Ss(i.e.filter(([s])=>s===
rt).map(([,s])=>s)),i.e=i.e.filter(([s])=>s!==rt))}),Ss([]).forEach(Ji)}function Et(e,t){if(t!==nt.has(e)){if(t)return void nt.set(e,setTimeout(xs,Do));clearTimeout(nt.get(e)),nt.delete(e),nt.size===0&&
Yt(qi)}}function Ss(e){let t=be();try{let i=t?.getItem(rt);return e.length>0?t?.setItem(rt,JSON.stringify(e)):t?.removeItem(rt),[...JSON.parse(i??"[]")]}catch(i){return O(`a flash is lost, because ses\
sionStorage has failed: ${String(i)}`),[]}}function xs(){qi?.isConnected||!Ts()||(qi=_s(Ze("offline","Connection lost. Reconnecting\u2026"),"offline"))}function Ji({text:e="",kind:t="info"}){let i=_s(
e,t);return setTimeout(()=>Yt(i),Mo),i}function _s(e,t){let i=document.createElement("p");return i.className="waxwing-notice",i.dataset.kind=t,i.setAttribute("role",["error","offline"].includes(t)?"al\
ert":"status"),i.textContent=e,document.body.append(st??(st=Fo())),st.showPopover?.(),st.appendChild(i)}function Yt(e){e?.remove(),st?.firstChild||st?.remove()}function Fo(){if(document.adoptedStyleSheets){
let e=new CSSStyleSheet;e.replaceSync(Ho),document.adoptedStyleSheets=[e,...document.adoptedStyleSheets]}return Object.assign(document.createElement("div"),{id:"waxwing-notices",popover:"manual"})}var Zt="data-waxwing-output",Rs="data-waxwing-progress",Uo=1<<20,$o=5e4,No=3,jo=1e3,Bo=new Map([["no_history",'add `history` and `history_events` to the rule "lv:*" in waxwing.app.toml'],["unknown_top\
ic","add the topic to the `topics` of the part"],["invalid_event","upgrade the nodes"]]),Wi=new WeakMap,Ps=new WeakMap,kt=new WeakMap,ei=class{constructor(t){y(this,"id",t);y(this,"pieces",[]);y(this,
"held",new Map);y(this,"newest");y(this,"length",0);y(this,"isLost",!1)}add(t){let{pieces:i,held:n}=this;if(Number.isFinite(t.progress)&&t.n>(this.newest?.n??-1)&&(this.newest=t),!(this.isLost||t.n<i.
length||n.has(t.n))){for(let{text:s,html:r}of t.add??[])this.length+=(r??s??"").length;if(this.length>Uo||t.n>=$o)return O("an output has more than 1 MiB or 50,000 pieces, so only renders show it; sen\
d less"),this.giveUp();n.set(t.n,t);for(let s;s=n.get(i.length);n.delete(s.n))i.push(s)}}giveUp(){this.isLost=!0,this.pieces.length=0,this.held.clear()}},Xi=class{constructor(t,i){y(this,"root",t);y(this,
"topic",i);y(this,"outputs",[]);y(this,"bars",[]);y(this,"run",new ei(-1));y(this,"isReplaying",!1);y(this,"isDue",!1);y(this,"hasReported",!1);y(this,"position","")}add(t){t.run>this.run.id&&(this.run=
new ei(t.run)),t.run===this.run.id&&Number.isInteger(t.n)&&this.run.add(t)}show(){let{run:t,topic:i}=this,n=t.newest?.progress;for(let s of n===void 0?[]:this.bars)s.setAttribute("value",String(n*Number(
s.getAttribute("max")??1)));for(let s of this.outputs){let r=kt.get(s);if(t.pieces.length===0){r&&(s.innerHTML=r.rendered),kt.delete(s);continue}let o=r?.rendered??s.innerHTML,a=r?.run===t?r.count:0;a===
0&&s.replaceChildren();for(let{text:l="",html:c}of t.pieces.slice(a).flatMap(({add:h})=>h??[]))c!==void 0?s.append(Is(c)):s.lastChild instanceof Text?s.lastChild.appendData(l):s.append(l);kt.set(s,{run:t,
topic:i,count:t.pieces.length,rendered:o})}}async replay(){if(this.isDue=!0,!this.isReplaying){this.isReplaying=!0;for(let t=0;this.isUsed&&(this.isDue||this.run.held.size>0);){this.isDue=!1;let i=await this.
read(),n=Bo.get(i??"");i&&!n?this.isDue=!0:this.run.held.size>0&&(this.position="",++t%No===0&&this.run.giveUp()),this.show(),(i||this.run.held.size>0)&&await new Promise(s=>setTimeout(s,jo)),n&&this.
isUsed&&!this.hasReported&&(this.hasReported=!0,O(`${this.root.id} can't read the output of ${this.topic} (${i}); ${n}`))}this.isReplaying=!1}}get isUsed(){return this.root.isConnected&&this.outputs.length+
this.bars.length>0}async read(){let{root:t,topic:i}=this;for(let n=!0;n&&this.isUsed;){let s=()=>Ue(t)?rs(t,"replay",{topic:i,since:this.position}):void 0,r=Promise.resolve(Ps.get(t)).then(s);Ps.set(t,
r);let o=await r;if(!o?.pieces)return o?.reason??"busy";for(let a of o.pieces)this.add(a);this.position=o.position??"",n=o.more??!1}}};function Os(){_("joined",e=>Ls(e,!0)),_("patched",e=>Ls(e,!1)),_(
"element",Vo),V("waxwing:pieces",({part:e,topic:t,pieces:i})=>{let n=document.getElementById(e);if(!n)return;let s=Wi.get(n)?.get(t);for(let r of i)"list"in r?Jo(n,r):s?.add(r);s?.show(),s?.run.held.size&&
!s.isReplaying&&s.replay()})}function Ls(e,t){let i=Wi.get(e),n=new Map;for(let s of i?.values()??[])Object.assign(s,{outputs:[],bars:[]});for(let s of e.querySelectorAll(`[${Zt}], [${Rs}]`)){let r=s.
getAttribute(Zt)||s.getAttribute(Rs);if(!r)continue;let o=n.get(r)??i?.get(r)??new Xi(e,r);n.set(r,o),(s.getAttribute(Zt)?o.outputs:o.bars).push(s)}Wi.set(e,n);for(let[s,r]of n)r.show(),(t||!i?.has(s)&&
Ue(e))&&r.replay()}function Vo(e,t){let i=kt.get(e);if(i){if(t.getAttribute(Zt)!==i.topic)return void kt.delete(e);i.rendered=t.innerHTML,t.replaceChildren();for(let n of e.childNodes)t.append(n.cloneNode(
!0))}}function Jo(e,{list:t,html:i="",at:n,remove:s}){let r=Qt(e,t);if(!r)return;let{children:o}=Is(i),a=o.length===1?o[0]:void 0,l=s??a?.getAttribute("id");if(!l)return O(`a row for #${t} is dropped;\
 send exactly one element, with an id`);let c=n==="start"?"prepend":"append",h=ee(r.closest(`[${Ne}]`)??r)[Ne];if(h instanceof Element){let[u,v]=[Qt(h,l),a?[a.cloneNode(!0)]:[]];u?u.replaceWith(...v):
(h.id===t?h:Qt(h,t))?.[c](...v)}let f=Qt(r,l),m=/data-waxwing-(output|progress|event|upload)/.test(i+f?.outerHTML),g=ee(e).view;if(f&&a)os(f,a);else if(f)f.remove(),g.afterElementsRemoved([f]);else if(a){
r[c](a);for(let u of[a,...a.querySelectorAll("*")])q("added",u),g.maybeAddNewHook(u),g.maybeMounted(u)}m&&q("patched",e)}function Qt(e,t){return t?e.querySelector(`#${CSS.escape(t)}`):null}function Is(e){
return Object.assign(document.createElement("template"),{innerHTML:e}).content}var at=e=>typeof e=="function"?e:function(){return e},qo=typeof self<"u"?self:null,re=typeof window<"u"?window:null,pe=qo||re||globalThis,Wo="2.0.0",ie={connecting:0,open:1,closing:2,closed:3},Xo=100,
zo=1e4,Ko=1e3,te={closed:"closed",errored:"errored",joined:"joined",joining:"joining",leaving:"leaving"},oe={close:"phx_close",error:"phx_error",join:"phx_join",reply:"phx_reply",leave:"phx_leave"},zi={
longpoll:"longpoll",websocket:"websocket"},Go={complete:4},Ki="base64url.bearer.phx.",ti=class{constructor(e,t,i,n){this.channel=e,this.event=t,this.payload=i||function(){return{}},this.receivedResp=null,
this.timeout=n,this.timeoutTimer=null,this.recHooks=[],this.sent=!1}resend(e){this.timeout=e,this.reset(),this.send()}send(){this.hasReceived("timeout")||(this.startTimeout(),this.sent=!0,this.channel.
socket.push({topic:this.channel.topic,event:this.event,payload:this.payload(),ref:this.ref,join_ref:this.channel.joinRef()},this.channel))}receive(e,t){return this.hasReceived(e)&&t(this.receivedResp.
response),this.recHooks.push({status:e,callback:t}),this}reset(){this.cancelRefEvent(),this.ref=null,this.refEvent=null,this.receivedResp=null,this.sent=!1}matchReceive({status:e,response:t,_ref:i}){this.
recHooks.filter(n=>n.status===e).forEach(n=>n.callback(t))}cancelRefEvent(){this.refEvent&&this.channel.off(this.refEvent)}cancelTimeout(){clearTimeout(this.timeoutTimer),this.timeoutTimer=null}startTimeout(){
this.timeoutTimer&&this.cancelTimeout(),this.cancelRefEvent(),this.ref=this.channel.socket.makeRef(),this.refEvent=this.channel.replyEventName(this.ref),this.channel.on(this.refEvent,e=>{this.cancelRefEvent(),
this.cancelTimeout(),this.receivedResp=e,this.matchReceive(e)}),this.timeoutTimer=setTimeout(()=>{this.trigger("timeout",{})},this.timeout)}hasReceived(e){return this.receivedResp&&this.receivedResp.status===
e}trigger(e,t){this.channel.trigger(this.refEvent,{status:e,response:t})}},Ms=class{constructor(e,t){this.callback=e,this.timerCalc=t,this.timer=null,this.tries=0}reset(){this.tries=0,clearTimeout(this.
timer)}scheduleTimeout(){clearTimeout(this.timer),this.timer=setTimeout(()=>{this.tries=this.tries+1,this.callback()},this.timerCalc(this.tries+1))}},Yo=class{constructor(e,t,i){this.state=te.closed,this.
topic=e,this.params=at(t||{}),this.socket=i,this.bindings=[],this.bindingRef=0,this.timeout=this.socket.timeout,this.joinedOnce=!1,this.joinPush=new ti(this,oe.join,this.params,this.timeout),this.pushBuffer=
[],this.stateChangeRefs=[],this.rejoinTimer=new Ms(()=>{this.socket.isConnected()&&this.rejoin()},this.socket.rejoinAfterMs),this.stateChangeRefs.push(this.socket.onError(()=>this.rejoinTimer.reset())),
this.stateChangeRefs.push(this.socket.onOpen(()=>{this.rejoinTimer.reset(),this.isErrored()&&this.rejoin()})),this.joinPush.receive("ok",()=>{this.state=te.joined,this.rejoinTimer.reset(),this.pushBuffer.
forEach(n=>n.send()),this.pushBuffer=[]}),this.joinPush.receive("error",()=>{this.state=te.errored,this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.onClose(()=>{this.rejoinTimer.reset(),
this.socket.hasLogger()&&this.socket.log("channel",`close ${this.topic} ${this.joinRef()}`),this.state=te.closed,this.socket.remove(this)}),this.onError(n=>{this.socket.hasLogger()&&this.socket.log("c\
hannel",`error ${this.topic}`,n),this.isJoining()&&this.joinPush.reset(),this.state=te.errored,this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.joinPush.receive("timeout",()=>{this.
socket.hasLogger()&&this.socket.log("channel",`timeout ${this.topic} (${this.joinRef()})`,this.joinPush.timeout),new ti(this,oe.leave,at({}),this.timeout).send(),this.state=te.errored,this.joinPush.reset(),
this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.on(oe.reply,(n,s)=>{this.trigger(this.replyEventName(s),n)})}join(e=this.timeout){if(this.joinedOnce)throw new Error("tried to join\
 multiple times. 'join' can only be called a single time per channel instance");return this.timeout=e,this.joinedOnce=!0,this.rejoin(),this.joinPush}onClose(e){this.on(oe.close,e)}onError(e){return this.
on(oe.error,t=>e(t))}on(e,t){let i=this.bindingRef++;return this.bindings.push({event:e,ref:i,callback:t}),i}off(e,t){this.bindings=this.bindings.filter(i=>!(i.event===e&&(typeof t>"u"||t===i.ref)))}canPush(){
return this.socket.isConnected()&&this.isJoined()}push(e,t,i=this.timeout){if(t=t||{},!this.joinedOnce)throw new Error(`tried to push '${e}' to '${this.topic}' before joining. Use channel.join() befor\
e pushing events`);let n=new ti(this,e,function(){return t},i);return this.canPush()?n.send():(n.startTimeout(),this.pushBuffer.push(n)),n}leave(e=this.timeout){this.rejoinTimer.reset(),this.joinPush.
cancelTimeout(),this.state=te.leaving;let t=()=>{this.socket.hasLogger()&&this.socket.log("channel",`leave ${this.topic}`),this.trigger(oe.close,"leave")},i=new ti(this,oe.leave,at({}),e);return i.receive(
"ok",()=>t()).receive("timeout",()=>t()),i.send(),this.canPush()||i.trigger("ok",{}),i}onMessage(e,t,i){return t}isMember(e,t,i,n){return this.topic!==e?!1:n&&n!==this.joinRef()?(this.socket.hasLogger()&&
this.socket.log("channel","dropping outdated message",{topic:e,event:t,payload:i,joinRef:n}),!1):!0}joinRef(){return this.joinPush.ref}rejoin(e=this.timeout){this.isLeaving()||(this.socket.leaveOpenTopic(
this.topic),this.state=te.joining,this.joinPush.resend(e))}trigger(e,t,i,n){let s=this.onMessage(e,t,i,n);if(t&&!s)throw new Error("channel onMessage callbacks must return the payload, modified or unm\
odified");let r=this.bindings.filter(o=>o.event===e);for(let o=0;o<r.length;o++)r[o].callback(s,i,n||this.joinRef())}replyEventName(e){return`chan_reply_${e}`}isClosed(){return this.state===te.closed}isErrored(){
return this.state===te.errored}isJoined(){return this.state===te.joined}isJoining(){return this.state===te.joining}isLeaving(){return this.state===te.leaving}},ni=class{static request(e,t,i,n,s,r,o){if(pe.
XDomainRequest){let a=new pe.XDomainRequest;return this.xdomainRequest(a,e,t,n,s,r,o)}else if(pe.XMLHttpRequest){let a=new pe.XMLHttpRequest;return this.xhrRequest(a,e,t,i,n,s,r,o)}else{if(pe.fetch&&pe.
AbortController)return this.fetchRequest(e,t,i,n,s,r,o);throw new Error("No suitable XMLHttpRequest implementation found")}}static fetchRequest(e,t,i,n,s,r,o){let a={method:e,headers:i,body:n},l=null,
c=null;return s&&(l=new AbortController,c=setTimeout(()=>l.abort(),s),a.signal=l.signal),pe.fetch(t,a).then(h=>h.text()).then(h=>this.parseJSON(h)).then(h=>{c&&clearTimeout(c),o&&o(h)}).catch(h=>{c&&clearTimeout(
c),h.name==="AbortError"&&r?r():o&&o(null)}),l}static xdomainRequest(e,t,i,n,s,r,o){return e.timeout=s,e.open(t,i),e.onload=()=>{let a=this.parseJSON(e.responseText);o&&o(a)},r&&(e.ontimeout=r),e.onprogress=
()=>{},e.send(n),e}static xhrRequest(e,t,i,n,s,r,o,a){e.open(t,i,!0),e.timeout=r;for(let[l,c]of Object.entries(n))e.setRequestHeader(l,c);return e.onerror=()=>a&&a(null),e.onreadystatechange=()=>{if(e.
readyState===Go.complete&&a){let l=this.parseJSON(e.responseText);a(l)}},o&&(e.ontimeout=o),e.send(s),e}static parseJSON(e){if(!e||e==="")return null;try{return JSON.parse(e)}catch{return console&&console.
log("failed to parse JSON response",e),null}}static serialize(e,t){let i=[];for(var n in e){if(!Object.prototype.hasOwnProperty.call(e,n))continue;let s=t?`${t}[${n}]`:n,r=e[n];typeof r=="object"?i.push(
this.serialize(r,s)):i.push(encodeURIComponent(s)+"="+encodeURIComponent(r))}return i.join("&")}static appendParams(e,t){if(Object.keys(t).length===0)return e;let i=e.match(/\?/)?"&":"?";return`${e}${i}${this.
serialize(t)}`}},Qo=e=>{let t="",i=new Uint8Array(e),n=i.byteLength;for(let s=0;s<n;s++)t+=String.fromCharCode(i[s]);return btoa(t)},Zo=e=>{let t=atob(e),i=new Uint8Array(t.length);for(let n=0;n<t.length;n++)
i[n]=t.charCodeAt(n);return i.buffer},ea=e=>typeof e=="string"?e:Zo(e.binary),ot=class{constructor(e,t){t&&t.length===2&&t[1].startsWith(Ki)&&(this.authToken=atob(t[1].slice(Ki.length))),this.endPoint=
null,this.token=null,this.skipHeartbeat=!0,this.reqs=new Set,this.messageTimers=new Set,this.awaitingBatchAck=!1,this.currentBatch=null,this.currentBatchTimer=null,this.batchBuffer=[],this.onopen=function(){},
this.onerror=function(){},this.onmessage=function(){},this.onclose=function(){},this.pollEndpoint=this.normalizeEndpoint(e),this.readyState=ie.connecting,setTimeout(()=>this.poll(),0)}normalizeEndpoint(e){
return e.replace("ws://","http://").replace("wss://","https://").replace(new RegExp("(.*)/"+zi.websocket),"$1/"+zi.longpoll)}endpointURL(){return ni.appendParams(this.pollEndpoint,{token:this.token})}closeAndRetry(e,t,i,n){
this.isActive()&&(this.stop(ie.connecting),this.onerror(e),this.isActive()&&this.emitClose(t,i,n))}ontimeout(){this.closeAndRetry("timeout",1005,"timeout",!1)}isActive(){return this.readyState===ie.open||
this.readyState===ie.connecting}poll(){if(!this.isActive())return;let e={Accept:"application/json"};this.authToken&&(e["X-Phoenix-AuthToken"]=this.authToken),this.ajax("GET",e,null,()=>this.ontimeout(),
t=>{if(t){var{status:i,token:n,messages:s}=t;if(i===410&&this.token!==null){this.closeAndRetry(410,3410,"session_gone",!1);return}this.token=n}else i=0;switch(i){case 200:s.forEach(r=>{let o=setTimeout(
()=>{this.messageTimers.delete(o),this.onmessage({data:ea(r)})},0);this.messageTimers.add(o)}),this.poll();break;case 204:this.poll();break;case 410:this.readyState=ie.open,this.onopen({}),this.poll();
break;case 403:this.onerror(403),this.close(1008,"forbidden",!1);break;case 0:case 500:this.closeAndRetry(500,1011,"internal server error",!1);break;default:throw new Error(`unhandled poll status ${i}`)}})}send(e){
typeof e!="string"&&(e=Qo(e)),this.currentBatch?this.currentBatch.push(e):this.awaitingBatchAck?this.batchBuffer.push(e):(this.currentBatch=[e],this.currentBatchTimer=setTimeout(()=>{this.batchSend(this.
currentBatch),this.currentBatch=null},0))}batchSend(e,t=0){this.awaitingBatchAck=!0;let i=t+Xo,n=e.slice(t,i);this.ajax("POST",{"Content-Type":"application/x-ndjson"},n.join(`
`),()=>this.ontimeout(),s=>{!s||s.status!==200?this.closeAndRetry(s&&s.status,1011,"internal server error",!1):i<e.length?this.batchSend(e,i):this.batchBuffer.length>0?(this.batchSend(this.batchBuffer),
this.batchBuffer=[]):this.awaitingBatchAck=!1})}close(e,t,i){this.stop(ie.closed),this.emitClose(e,t,i)}stop(e){this.readyState=e;let t=this.reqs;this.reqs=new Set;for(let{req:i}of t)i&&i.abort();for(let i of this.
messageTimers)clearTimeout(i);this.messageTimers.clear(),this.batchBuffer=[],this.awaitingBatchAck=!1,clearTimeout(this.currentBatchTimer),this.currentBatchTimer=null,this.currentBatch=null}emitClose(e=1005,t,i=!0){
let n={code:e,reason:t,wasClean:i};typeof CloseEvent<"u"?this.onclose(new CloseEvent("close",n)):this.onclose(n)}ajax(e,t,i,n,s){let r={req:null};this.reqs.add(r);let o=()=>{this.reqs.delete(r)&&n()};
r.req=ni.request(e,this.endpointURL(),t,i,this.timeout,o,a=>{this.reqs.delete(r)&&s(a)})}};var ii={HEADER_LENGTH:1,META_LENGTH:4,KINDS:{push:0,reply:1,broadcast:2},encode(e,t){if(e.payload.constructor===ArrayBuffer)return t(this.binaryEncode(e));{let i=[e.join_ref,e.ref,e.topic,e.event,e.payload];
return t(JSON.stringify(i))}},decode(e,t){if(e.constructor===ArrayBuffer)return t(this.binaryDecode(e));{let[i,n,s,r,o]=JSON.parse(e);return t({join_ref:i,ref:n,topic:s,event:r,payload:o})}},binaryEncode(e){
let{join_ref:t,ref:i,event:n,topic:s,payload:r}=e,o=new TextEncoder,a=o.encode(t),l=o.encode(i),c=o.encode(s),h=o.encode(n);this.assertFieldSize(a.byteLength,"join_ref"),this.assertFieldSize(l.byteLength,
"ref"),this.assertFieldSize(c.byteLength,"topic"),this.assertFieldSize(h.byteLength,"event");let f=this.META_LENGTH+a.byteLength+l.byteLength+c.byteLength+h.byteLength,m=new ArrayBuffer(this.HEADER_LENGTH+
f),g=new Uint8Array(m),u=new DataView(m),v=0;u.setUint8(v++,this.KINDS.push),u.setUint8(v++,a.byteLength),u.setUint8(v++,l.byteLength),u.setUint8(v++,c.byteLength),u.setUint8(v++,h.byteLength),g.set(a,
v),v+=a.byteLength,g.set(l,v),v+=l.byteLength,g.set(c,v),v+=c.byteLength,g.set(h,v),v+=h.byteLength;var b=new Uint8Array(m.byteLength+r.byteLength);return b.set(g,0),b.set(new Uint8Array(r),m.byteLength),
b.buffer},assertFieldSize(e,t){if(e>255)throw new Error(`unable to convert ${t} to binary: must be less than or equal to 255 bytes, but is ${e} bytes`)},binaryDecode(e){let t=new DataView(e),i=t.getUint8(
0),n=new TextDecoder;switch(i){case this.KINDS.push:return this.decodePush(e,t,n);case this.KINDS.reply:return this.decodeReply(e,t,n);case this.KINDS.broadcast:return this.decodeBroadcast(e,t,n)}},decodePush(e,t,i){
let n=t.getUint8(1),s=t.getUint8(2),r=t.getUint8(3),o=this.HEADER_LENGTH+this.META_LENGTH-1,a=i.decode(e.slice(o,o+n));o=o+n;let l=i.decode(e.slice(o,o+s));o=o+s;let c=i.decode(e.slice(o,o+r));o=o+r;let h=e.
slice(o,e.byteLength);return{join_ref:a,ref:null,topic:l,event:c,payload:h}},decodeReply(e,t,i){let n=t.getUint8(1),s=t.getUint8(2),r=t.getUint8(3),o=t.getUint8(4),a=this.HEADER_LENGTH+this.META_LENGTH,
l=i.decode(e.slice(a,a+n));a=a+n;let c=i.decode(e.slice(a,a+s));a=a+s;let h=i.decode(e.slice(a,a+r));a=a+r;let f=i.decode(e.slice(a,a+o));a=a+o;let m=e.slice(a,e.byteLength),g={status:f,response:m};return{
join_ref:l,ref:c,topic:h,event:oe.reply,payload:g}},decodeBroadcast(e,t,i){let n=t.getUint8(1),s=t.getUint8(2),r=this.HEADER_LENGTH+2,o=i.decode(e.slice(r,r+n));r=r+n;let a=i.decode(e.slice(r,r+s));r=
r+s;let l=e.slice(r,e.byteLength);return{join_ref:null,ref:null,topic:o,event:a,payload:l}}},ta=class{constructor(e,t){this.socket=e,this.transport=t,this.joins=new WeakMap,this.pings=new Map,this.closing=
!1,this.ended=!1,this.channelsErrored=!1,this.closeHandled=!1,t.onopen=()=>{this.isCurrent()&&e.onConnOpen()},t.onerror=i=>{this.isCurrent()&&e.onConnError(i)},t.onmessage=i=>{this.isCurrent()&&e.onConnMessage(
i)},t.onclose=i=>{this.isCurrent()&&!this.closeHandled&&(this.closeHandled=!0,e.onConnClose(i))}}isCurrent(){return this.socket.connection===this}isOpen(){return this.transport.readyState===ie.open}isConnecting(){
return this.transport.readyState===ie.connecting}carried(e,t=e.joinRef()){return this.joins.has(e)&&this.joins.get(e)===t}close(e,t){this.closing=!0,this.transport.onerror=function(){},e?this.transport.
close(e,t||""):this.transport.close()}},Ds=class{constructor(e,t={}){this.stateChangeCallbacks={open:[],close:[],error:[],message:[]},this.channels=[],this.sendBuffer=[],this.ref=0,this.fallbackRef=null,
this.fallbackErrorRef=null,this.fallbackHealthCheck=null,this.timeout=t.timeout||zo,this.transport=t.transport||pe.WebSocket||ot,this.primaryPassedHealthCheck=!1,this.longPollFallbackMs=t.longPollFallbackMs,
this.fallbackTimer=null,this.sessionStore=t.sessionStorage||pe&&pe.sessionStorage,this.establishedConnections=0,this.defaultEncoder=ii.encode.bind(ii),this.defaultDecoder=ii.decode.bind(ii),this.closeWasClean=
!0,this.binaryType=t.binaryType||"arraybuffer",this.connection=null,this.connectClock=1,this.visibilityConnection=null,this.transport!==ot?(this.encode=t.encode||this.defaultEncoder,this.decode=t.decode||
this.defaultDecoder):(this.encode=this.defaultEncoder,this.decode=this.defaultDecoder);let i=null;re&&re.addEventListener&&(re.addEventListener("pagehide",n=>{this.connection&&!this.connection.ended&&
(this.disconnect(),i=this.connectClock)}),re.addEventListener("pageshow",n=>{i===this.connectClock&&(i=null,this.connect())}),re.addEventListener("visibilitychange",()=>{this.handleVisibilityChange()}),
re.document&&re.document.addEventListener("resume",()=>{this.handleVisibilityChange()})),this.heartbeatIntervalMs=t.heartbeatIntervalMs||3e4,this.rejoinAfterMs=n=>t.rejoinAfterMs?t.rejoinAfterMs(n):[1e3,
2e3,5e3][n-1]||1e4,this.reconnectAfterMs=n=>t.reconnectAfterMs?t.reconnectAfterMs(n):[10,50,100,150,200,250,500,1e3,2e3][n-1]||5e3,this.reconnectWhenHidden=t.reconnectWhenHidden||!1,this.logger=t.logger||
null,!this.logger&&t.debug&&(this.logger=(n,s,r)=>{console.log(`${n}: ${s}`,r)}),this.longpollerTimeout=t.longpollerTimeout||2e4,this.params=at(t.params||{}),this.endPoint=`${e}/${zi.websocket}`,this.
vsn=t.vsn||Wo,this.heartbeatTimeoutTimer=null,this.heartbeatTimer=null,this.pendingHeartbeatRef=null,this.reconnectTimer=new Ms(()=>{if(this.pageHidden&&!this.reconnectWhenHidden){this.log("Not reconn\
ecting as page is hidden!"),this.teardown();return}this.teardownAndReconnect(()=>this.connect())},this.reconnectAfterMs),this.authToken=t.authToken&&at(t.authToken)}get conn(){return this.connection&&
this.connection.transport}get pageHidden(){return re&&re.document?re.document.visibilityState==="hidden":!1}handleVisibilityChange(){if(this.pageHidden){this.visibilityConnection=null;return}let e=this.
connection;e&&e===this.visibilityConnection&&e.isConnecting()||!this.isConnected()&&!this.closeWasClean&&(this.reconnectTimer.reset(),this.teardownAndReconnect(()=>{this.connect(),this.visibilityConnection=
this.connection}))}getLongPollTransport(){return ot}replaceTransport(e){let t=++this.connectClock;this.closeWasClean=!0,clearTimeout(this.fallbackTimer),this.reconnectTimer.reset(),this.transport=e;let i=this.
connection;if(i){let n=i.isOpen();this.connection=null,i.ended=!0,i.close(),this.clearHeartbeats(),n&&this.triggerChanError("connection_closed",i)}return t}protocol(){return location.protocol.match(/^https/)?
"wss":"ws"}endPointURL(){let e=ni.appendParams(ni.appendParams(this.endPoint,this.params()),{vsn:this.vsn});return e.charAt(0)!=="/"?e:e.charAt(1)==="/"?`${this.protocol()}:${e}`:`${this.protocol()}:/\
/${location.host}${e}`}disconnect(e,t,i){this.connectClock++,this.closeWasClean=!0,clearTimeout(this.fallbackTimer),this.reconnectTimer.reset(),this.connection&&(this.connection.ended=!0),this.teardown(
e,t,i)}connect(e){e&&(console&&console.log("passing params to connect is deprecated. Instead pass :params to the Socket constructor"),this.params=at(e)),!(this.connection&&!this.connection.ended)&&(this.
longPollFallbackMs&&this.transport!==ot?this.connectWithFallback(ot,this.longPollFallbackMs):this.transportConnect())}log(e,t,i){this.logger&&this.logger(e,t,i)}hasLogger(){return this.logger!==null}onOpen(e){
let t=this.makeRef();return this.stateChangeCallbacks.open.push([t,e]),t}onClose(e){let t=this.makeRef();return this.stateChangeCallbacks.close.push([t,e]),t}onError(e){let t=this.makeRef();return this.
stateChangeCallbacks.error.push([t,e]),t}onMessage(e){let t=this.makeRef();return this.stateChangeCallbacks.message.push([t,e]),t}ping(e){if(!this.isConnected())return!1;let t=this.makeRef(),i=Date.now();
return this.connection.pings.set(t,()=>e(Date.now()-i)),this.push({topic:"phoenix",event:"heartbeat",payload:{},ref:t}),!0}transportName(e){return e===ot?"LongPoll":e.name}transportConnect(){let e=this.
connection;this.connectClock++,this.closeWasClean=!1,clearTimeout(this.reconnectTimer.timer);let t;this.authToken&&(t=["phoenix",`${Ki}${btoa(this.authToken()).replace(/=/g,"")}`]);let i=new this.transport(
this.endPointURL(),t);i.binaryType=this.binaryType,i.timeout=this.longpollerTimeout,this.connection=new ta(this,i),e&&e.isOpen()&&this.triggerChanError("connection_closed",e)}getSession(e){return this.
sessionStore&&this.sessionStore.getItem(e)}storeSession(e,t){this.sessionStore&&this.sessionStore.setItem(e,t)}connectWithFallback(e,t=2500){this.cancelFallback();let i=!1,n=!0,s,r,o=()=>r===this.connectClock&&
!this.closeWasClean,a=this.transportName(e),l=c=>{this.log("transport",`falling back to ${a}...`,c),this.off([s]),n=!1,this.replaceTransport(e)===this.connectClock&&this.transportConnect()};if(this.getSession(
`phx:fallback:${a}`))return l("memorized");this.fallbackTimer=setTimeout(l,t),s=this.fallbackErrorRef=this.onError(c=>{o()&&(this.log("transport","error",c),n&&!i&&(clearTimeout(this.fallbackTimer),l(
c)))}),this.fallbackRef=this.onOpen(()=>{if(!n){if(this.transport!==e||this.closeWasClean)return;let c=this.transportName(e);return this.primaryPassedHealthCheck||this.storeSession(`phx:fallback:${c}`,
"true"),this.log("transport",`established ${c} fallback`)}o()&&(i=!0,clearTimeout(this.fallbackTimer),this.fallbackTimer=setTimeout(l,t))}),this.fallbackHealthCheck=()=>{o()&&this.ping(c=>{this.log("t\
ransport","connected to primary after",c),this.primaryPassedHealthCheck=!0,clearTimeout(this.fallbackTimer)})},this.transportConnect(),r=this.connectClock}cancelFallback(){clearTimeout(this.fallbackTimer),
this.off([this.fallbackRef,this.fallbackErrorRef]),this.fallbackHealthCheck=null}clearHeartbeats(){clearTimeout(this.heartbeatTimer),clearTimeout(this.heartbeatTimeoutTimer),this.pendingHeartbeatRef=null}onConnOpen(){
this.hasLogger()&&this.log("transport",`${this.transportName(this.transport)} connected to ${this.endPointURL()}`),this.closeWasClean=!1,this.establishedConnections++,this.fallbackHealthCheck&&this.fallbackHealthCheck(),
this.flushSendBuffer(),this.reconnectTimer.reset(),this.resetHeartbeat(),this.stateChangeCallbacks.open.forEach(([,e])=>e())}heartbeatTimeout(){if(this.pendingHeartbeatRef){let e=this.connection;if(this.
pendingHeartbeatRef=null,this.hasLogger()&&this.log("transport","heartbeat timeout. Attempting to re-establish connection"),this.closeWasClean=!1,e&&e.close(Ko,"heartbeat timeout"),!this.stillUses(e)||
(this.triggerChanError("heartbeat_timeout"),!this.stillUses(e)))return;this.teardownAndReconnect(()=>this.reconnectTimer.scheduleTimeout())}}resetHeartbeat(){this.conn&&this.conn.skipHeartbeat||(this.
clearHeartbeats(),this.heartbeatTimer=setTimeout(()=>this.sendHeartbeat(),this.heartbeatIntervalMs))}teardownAndReconnect(e){let t=this.connection,i=this.connectClock;this.teardown(()=>{i!==this.connectClock||
t&&t.ended||e()})}stillUses(e){return this.connection===e&&!(e&&e.ended)}teardown(e,t,i){let n=this.connection;if(!n)return e&&e();this.clearHeartbeats(),this.waitForBufferDone(n.transport,()=>{if(!n.
closing){let s=!n.isConnecting();n.close(t,i),s&&this.triggerChanError("connection_closed",n)}this.waitForSocketClosed(n.transport,()=>{this.connection===n&&(this.connection=null),e&&e()})})}waitForBufferDone(e,t,i=1){
if(i===5||!e.bufferedAmount||e.readyState!==ie.open){t();return}setTimeout(()=>{this.waitForBufferDone(e,t,i+1)},150*i)}waitForSocketClosed(e,t,i=1){if(i===5||e.readyState===ie.closed){t();return}setTimeout(
()=>{this.waitForSocketClosed(e,t,i+1)},150*i)}onConnClose(e){let t=this.connection;this.hasLogger()&&this.log("transport","close",e),this.clearHeartbeats();let i=!!(t&&t.closing);this.triggerChanError(
"connection_closed",t),this.stillUses(t)&&!i&&!this.closeWasClean&&this.reconnectTimer.scheduleTimeout(),this.stateChangeCallbacks.close.forEach(([,n])=>n(e))}onConnError(e){let t=this.connection;this.
hasLogger()&&this.log("transport","error",e);let i=this.transport,n=this.establishedConnections;this.stateChangeCallbacks.error.forEach(([,s])=>{s(e,i,n)}),this.triggerChanError("connection_error",t)}triggerChanError(e,t=this.
connection){let i=!1;t&&!t.isOpen()&&(i=t.channelsErrored,t.channelsErrored=!0),this.channels.map(s=>[s,s.joinRef()]).forEach(([s,r])=>{s.joinRef()===r&&(t&&(i||!t.isCurrent())&&!t.carried(s,r)||s.isErrored()||
s.isLeaving()||s.isClosed()||s.trigger(oe.error,{source:"transport",reason:e}))})}connectionState(){switch(this.conn&&this.conn.readyState){case ie.connecting:return"connecting";case ie.open:return"op\
en";case ie.closing:return"closing";default:return"closed"}}isConnected(){return this.connectionState()==="open"}remove(e){this.off(e.stateChangeRefs),this.channels=this.channels.filter(t=>t!==e)}off(e){
for(let t in this.stateChangeCallbacks)this.stateChangeCallbacks[t]=this.stateChangeCallbacks[t].filter(([i])=>e.indexOf(i)===-1)}channel(e,t={}){let i=new Yo(e,t,this);return this.channels.push(i),i}push(e,t){
if(this.hasLogger()){let{topic:i,event:n,payload:s,ref:r,join_ref:o}=e;this.log("push",`${i} ${n} (${o}, ${r})`,s)}this.isConnected()?this.send(e,t):this.sendBuffer.push(()=>{this.isOutdated(e,t)||this.
send(e,t)})}send(e,t){let i=this.connection;t&&e.event===oe.join&&i.joins.set(t,e.join_ref),this.encode(e,n=>{!i.isCurrent()||!i.isOpen()||e.event!==oe.leave&&this.isOutdated(e,t)||i.transport.send(n)})}isOutdated(e,t){
return!!t&&(e.join_ref!==t.joinRef()||t.isClosed())}makeRef(){let e=this.ref+1;return e===this.ref?this.ref=0:this.ref=e,this.ref.toString()}sendHeartbeat(){this.pendingHeartbeatRef&&!this.isConnected()||
(this.pendingHeartbeatRef=this.makeRef(),this.push({topic:"phoenix",event:"heartbeat",payload:{},ref:this.pendingHeartbeatRef}),this.heartbeatTimeoutTimer=setTimeout(()=>this.heartbeatTimeout(),this.heartbeatIntervalMs))}flushSendBuffer(){
this.isConnected()&&this.sendBuffer.length>0&&(this.sendBuffer.forEach(e=>e()),this.sendBuffer=[])}onConnMessage(e){let t=this.connection,i=t&&t.isOpen();this.decode(e.data,n=>{if(t!==this.connection||
i&&!t.isOpen())return;let{topic:s,event:r,payload:o,ref:a,join_ref:l}=n;a&&a===this.pendingHeartbeatRef&&(this.clearHeartbeats(),this.heartbeatTimer=setTimeout(()=>this.sendHeartbeat(),this.heartbeatIntervalMs)),
this.hasLogger()&&this.log("receive",`${o.status||""} ${s} ${r} ${a&&"("+a+")"||""}`,o);let c=this.channels;for(let m=0;m<c.length;m++){let g=c[m];g.isMember(s,r,o,l)&&g.trigger(r,o,a,l)}let h=this.stateChangeCallbacks.
message;for(let m=0;m<h.length;m++){let[,g]=h[m];g(n)}let f=a&&t.pings.get(a);f&&(t.pings.delete(a),f())})}leaveOpenTopic(e){let t=this.channels.find(i=>i.topic===e&&(i.isJoined()||i.isJoining()));t&&
(this.hasLogger()&&this.log("transport",`leaving duplicate topic "${e}"`),t.leave())}};var Hs=[10,50,100,150,200,250,500,1e3,2e3,5e3];function Fs(e,t){return(Hs[Math.ceil(e/t)-1]??Hs.at(-1))/t}var ia=new TextEncoder;function Us(e,[t,i,...n]){if(t!==0&&t!==e.length)return;let s=new Uint8Array(t+i);s.set(e.subarray(0,t));let[r,o]=[t,0];for(let a=0;a<n.length;a++){let l=n[a];if(typeof l=="stri\
ng"){let{read:c,written:h}=ia.encodeInto(l,s.subarray(r));if(c<l.length)return;r+=h}else{let c=r+Number(n[++a]);if(o+=l,!(o>=0&&o<r&&c<=s.length))return;for(;r<c;)s[r++]=s[o++]}}return r===s.length?s.
slice(t):void 0}var $s={status:"ignored"},na=["token_expired","removed","revoked"],sa=["unauthenticated","live_off"],ra=["handler_down","handler_no_answer","busy"],oa=/^(?:\s|<!--(?:(?!-->)[^])*-->)*<(tr|td|th|tbody|thead|tfoot)[\s>]/i,
aa=new TextDecoder("utf-8",{ignoreBOM:!0}),si=class{constructor(t,i,n,s,r){y(this,"id",t);y(this,"token",i);y(this,"renewal",r);y(this,"channel");y(this,"isStateRefused",!1);y(this,"html",new Uint8Array);
y(this,"seal");y(this,"hasFormFailed",!1);y(this,"sentToken","");y(this,"untriedToken");y(this,"isLink",!1);y(this,"waiting",new Set);y(this,"reported",new Set);let o=this.channel=s(()=>this.joinPayload(
n())),a=o.push.bind(o);o.push=(l,c,h)=>(this.root&&q("push",this.root,c),this.observe(a(l,c,h))),o.onMessage=(l,c,h)=>o.state==="leaving"||o.state==="closed"?c:l==="diff"?o.state==="joined"?this.complete(
c):{}:l==="phx_reply"?this.onReply(c,h):(l==="phx_error"&&this.onError(c??{}),l?.startsWith("chan_reply_")&&c.status==="timeout"?this.onTimeout(l):c),o.onClose(()=>{r.remove(this),Et(this,!1)}),r.add(
this),Et(this,!0)}get root(){return document.getElementById(this.id)}get isLive(){return this.channel.state==="joined"&&this.sentToken===this.token}setToken(t){this.token=this.untriedToken=t,this.root?.
setAttribute("data-phx-session",t);let{channel:i}=this;i.state==="joined"&&this.sendToken(),i.state==="errored"&&i.socket.isConnected()&&(i.rejoinTimer.reset(),i.rejoin())}sendToken(){this.sentToken=this.
token,this.channel.push("access_token",{access_token:this.token}).receive("ok",()=>this.onAccepted()).receive("error",()=>this.joinAgain())}onAccepted(){this.untriedToken=void 0,this.renewal.onAccepted()}joinPayload(t){
this.sentToken=this.token,this.isLink=!!t.redirect;let{token:i,seal:n}=this,s=t.url&&location.href,r=window.liveSocket?.version();return{...t,url:s,session:i,seal:n,delta:1,pieces:1,version:r}}observe(t){
return t.event==="access_token"?t:(this.waiting.add(t),t.receive("ok",()=>this.waiting.delete(t)))}onReply(t,i){let{status:n,response:s={}}=t;if(this.channel.state==="joining"&&i===this.channel.joinRef())
return n==="ok"?this.onJoined(t):s.redirect||this.isLink?t:this.onRefused(s);let r=[...this.waiting].find(a=>a.ref===i);if(r&&n!=="ok")return{status:"ok",response:this.failure(r,s)};if(r&&qt.has(r.payload())){
let a=s.diff?.e?.find(([l])=>l===Z);if(a)return{status:n,response:a[1]}}r?.payload().meta?._target&&s.diff&&this.onFormChanged(s.diff);let{seal:o}=this;return s.diff&&this.complete(s.diff),r&&this.root&&
q("answer",this.root,r.payload(),s,o!==this.seal),t}onFormChanged({e:t=[]}){let i=t.some(([s,r])=>s===Z&&ra.includes(r.reason??"")),n=[...this.waiting].filter(s=>!Fe.has(s.payload()));i&&n.length>1||(i&&
!this.hasFormFailed&&queueMicrotask(()=>this.joinAgain()),this.hasFormFailed=i)}onJoined(t){let i=this.html.length===0;this.html=new Uint8Array;let n=this.complete(t.response?.rendered??{});document.querySelector(
"title")||(n.t??(n.t="")),i&&this.checkElement(n[0]??"");for(let s of this.root?.querySelectorAll(`[${Ne}]`)??[])delete ee(s)[Ne];return Wt(n,()=>this.root&&q("joined",this.root)),Et(this,!1),this.reported.
clear(),this.isStateRefused=!1,queueMicrotask(()=>{this.sentToken===this.token?this.onAccepted():this.sendToken()}),t}checkElement(t){let i=oa.exec(t)?.[1];if(!i||this.root?.localName!=="div")return;O(
`${this.id} is a <div>, which can't contain <${i}>; set the part's \`element\`, such as "tr", and render only that element's content`)}onRefused(t){return this.reportJoin(t),this.isStateRefused=this.seal!==
void 0&&!sa.includes(t.reason??""),this.renewal.soon(),this.joinAgain(),$s}onTimeout(t){return[this.channel.joinRef(),...[...this.waiting].map(({ref:n})=>n)].some(n=>t===`chan_reply_${n}`)&&this.joinAgain(),
$s}onError(t){Et(this,!0);let i=na.includes(t.reason??"");i&&this.sentToken===this.token&&this.renewal.soon();let n=i&&this.sentToken!==this.untriedToken;this.channel.state==="joining"&&!t.source&&!n&&
this.reportJoin(t);for(let s of[...this.waiting])s.event==="live_patch"?(s.cancelTimeout(),this.channel.pushBuffer.includes(s)||this.channel.pushBuffer.push(s)):s.trigger("ok",this.failure(s,{reason:"\
connection_lost"}))}joinAgain(){let{channel:t}=this;t.state!=="joined"&&t.state!=="joining"||t.trigger("phx_error",{source:"script"})}reportJoin(t){let i=t.reason??"";this.reported.has(i)||wt(`${this.
id} can't join yet`,t),this.reported.add(i)}failure(t,{reason:i,message:n}){if(qt.has(t.payload()))return{reason:i,message:n};let{event:s}=t.payload();return{diff:this.complete({e:[[Z,{reason:i,message:n,
event:s}]]})}}complete(t){let{delta:i,seal:n}=t;delete t.delta,delete t.seal,this.seal=n??this.seal;for(let[r,o]of t.e??[]){if(r!==Z)continue;let a=o.event?`the event "${o.event}"`:"the new address";wt(
`${a} of ${this.id} has failed`,o),o.reason==="token_expired"&&this.renewal.soon()}if(t[0]!==void 0&&(this.html=new TextEncoder().encode(t[0])),(i||0 in t)&&this.root&&q("html",this.root,t.e??[]),!i)return t;
let s=Us(this.html,i);return s?t[0]=aa.decode(this.html=s):(O(`a change of ${this.id} does not fit its HTML, so the part joins again`),queueMicrotask(()=>this.joinAgain())),t}};function ri(e){try{let{iat:t,exp:i,sub:n}=JSON.parse(ca(e.split(".")[1]??""));return{iat:Number.isFinite(t)?t:void 0,exp:Number.isFinite(i)?i:void 0,sub:n}}catch{return{}}}var la="ABCDEFGHIJKLMNOPQRST\
UVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";function ca(e){let[t,i,n]=[0,0,""];for(let s of e)t=(t<<6|la.indexOf(s))&65535,i+=6,i>=8&&(i-=8,n+=`%${(t>>i&255).toString(16).padStart(2,"0")}`);return decodeURIComponent(
n)}var Ns=1e3,ha=3e4,js=2e4,Bs=3600,da=1e4,Gi="waxwing:reloaded",ua=[408,425,429],fa=["data-waxwing-uploads","data-waxwing-csrf"],oi=class{constructor(){y(this,"address",location.href);y(this,"parts",new Set);
y(this,"stayUntil",be()?.getItem(Gi)?performance.now()+da:0);y(this,"timer");y(this,"dueAt",1/0);y(this,"dueDate",1/0);y(this,"lastAt",-1/0);y(this,"requests",0);y(this,"isBusy",!1);y(this,"isFailing",
!1);be()?.setItem(Gi,""),document.addEventListener("visibilitychange",()=>{if(document.visibilityState!=="visible")return;let t=this.dueDate-Date.now();t<=0||[...this.parts].some(i=>!i.isLive)?this.soon():
this.renewAt(performance.now()+t)})}add(t){this.parts.add(t),this.plan(t.token)}remove(t){this.parts.delete(t)}soon(){if(this.isBusy)return;let t=Math.min(Ns*2**Math.max(this.requests-1,0),ha);this.renewAt(
this.lastAt+t*(1+Math.random()/4))}onAccepted(){!this.isFailing&&[...this.parts].every(t=>t.isLive)&&(this.requests=0)}plan(t){let{iat:i=NaN,exp:n=NaN}=ri(t),s=n>i?Math.min(n-i,24*Bs):Bs;this.renewAt(
performance.now()+Math.max(s*(600+200*Math.random()),Ns))}renewAt(t){t>=this.dueAt||(this.dueAt=t,this.dueDate=Date.now()+t-performance.now(),clearTimeout(this.timer),this.timer=setTimeout(()=>{this.renew()},
Math.max(t-performance.now(),0)))}async renew(){if(this.dueAt=this.dueDate=1/0,this.parts.size===0||this.isBusy)return;this.isBusy=!0;let t=await this.load().catch(i=>{this.isFailing||O(`no new tokens\
 from ${this.address}, still trying: ${i.message}`)});if(this.isBusy=!1,this.isFailing=!t,this.lastAt=performance.now(),this.requests+=1,!t)return this.soon();for(let i of this.parts){let n=t.getElementById(
i.id),s=n?.dataset.phxSession;if(!s||ri(s).sub!==ri(i.token).sub||i.isStateRefused)return this.reload(i);for(let r of fa){let o=n.getAttribute(r);o===null?i.root?.removeAttribute(r):i.root?.setAttribute(
r,o)}i.setToken(s),this.plan(s)}}async load(){let t=await fetch(this.address,{headers:{accept:"text/html"},redirect:"manual",cache:"no-store",signal:AbortSignal.timeout(js)}),{status:i}=t;if(i>=500||ua.
includes(i))throw new Error(`the status is ${i}`);return new DOMParser().parseFromString(await t.text(),"text/html")}reload(t){if(performance.now()<this.stayUntil)return this.renewAt(this.stayUntil);be()?.
setItem(Gi,"true"),console.info(`waxwing: the page reloads, because its user no longer gets ${t.id}`),history.replaceState(history.state,"",location.href),location.reload(),this.isBusy=!0,setTimeout(()=>{
this.isBusy=!1,this.soon()},js)}};var pa=2500,Vs=[500,1e3,2e3,5e3],ma=5e3,Js=e=>e*(.5+Math.random()/2),ai=class extends Ds{constructor(i,n){super(i,{longPollFallbackMs:pa,reconnectWhenHidden:!0,reconnectAfterMs:()=>Js(Fs(this.attempts+
1,1)),rejoinAfterMs:s=>Js(Vs[s-1]??Vs.at(-1)),...n,params:()=>({tab:this.tab}),sessionStorage:{getItem:()=>null,setItem(){}}});y(this,"address",i);y(this,"tab","");y(this,"firstTransport");y(this,"ren\
ewal",new oi);y(this,"attempts",0);y(this,"outageTimer");this.firstTransport=this.transport,this.onMessage(()=>{this.attempts=0}),this.onOpen(()=>{clearTimeout(this.outageTimer),this.outageTimer=void 0})}connect(){
this.isConnected()||(this.attempts+=1,this.transport=this.firstTransport,this.outageTimer??(this.outageTimer=setTimeout(()=>this.reportOutage(),ma)),super.connect())}channel(i,n){let s=/^lv:(.+)/.exec(
i)?.[1],r=s&&document.getElementById(s)?.dataset.phxSession;if(!r)return super.channel(i,n);let o=l=>super.channel(i,l);return new si(s,r,n,o,this.renewal).channel}reportOutage(){let i=`that \`origins\`\
 in waxwing.app.toml allows ${location.origin}`;O(`no connection to ${this.address}, still trying; check that nodes run, and ${i}`)}};var ga="[data-waxwing-event], [data-waxwing-after], [data-waxwing-every]",va=250,ba=864e5,qs=8,Ws=new WeakMap;function zs(){_("joined",Xs),_("patched",Xs)}function Xs(e){let t=Ws.get(e),i=new Map,n=0;
for(let s of e.querySelectorAll(ga)){let{waxwingEvent:r="",waxwingAfter:o,waxwingEvery:a}=s.dataset,l=s.getAttributeNames().filter(x=>x.startsWith("phx-value-")),c=Object.fromEntries(l.sort().map(x=>[
x.replace("phx-value-",""),s.getAttribute(x)])),[h,f,m]=[s.getAttribute("id"),Number(a??o),!o],g;!h||!r?g="give it an id and data-waxwing-event":!o==!a?g="give it either data-waxwing-after or data-wax\
wing-every":f>=va&&f<=ba?++n>qs&&(g=`a part has at most ${qs} timers; remove some`):g="choose 250 to 86,400,000 milliseconds";let u=JSON.stringify([h,r,o,a,c,g]),v=t?.get(u)??i.get(u),b=v??{event:r,value:c,
ms:f,repeats:m,state:"ended"};if(i.set(u,b),v)Gs(e,b);else if(!g)Ks(e,b);else{let x={reason:"invalid_timer",message:g,event:r};wt(`the timer "${h??r}" of ${e.id} does not run`,x),dispatchEvent(new CustomEvent(
`phx:${Z}`,{detail:x}))}}for(let[s,r]of t??[])i.has(s)||(r.state="ended",clearTimeout(r.handle));Ws.set(e,i)}function Ks(e,t){t.state="waiting",t.handle=setTimeout(()=>{t.state="due",Gs(e,t)},t.ms)}async function Gs(e,t){
t.state!=="due"||!Ue(e)||(t.state="sent",await bt(e,"event",{type:"timer",event:t.event,value:t.value}),t.repeats&&t.state==="sent"&&Ks(e,t))}var wa=[["application/vnd.ms-excel",".csv","text/csv"],["application/x-zip-compressed",".zip","application/zip"]];function Ys(e,t,i){let n=wa.find(([s,r])=>s===e&&t.toLowerCase().endsWith(r));return n&&
!i.includes(e)?n[2]:e}var Zs="data-waxwing-uploads",er="data-waxwing-upload-error",ya=["image/png","image/jpeg","image/gif","image/webp"],Ea=50*6e4,Qs=6e4,tr={reason:"upload_failed",message:"The upload has failed. Please t\
ry again."},Yi={reason:"file_too_large",message:"The file is too large."},At=new WeakMap,li=new WeakMap,Tt=new WeakMap,Qi=new Map,ka=0;function ir(){window.addEventListener("submit",Sa,!0),window.addEventListener(
"change",Aa,!0),_("submit",(e,t)=>{for(let[i,n]of xt(e)){Qi.set(i,e);for(let s of n)t.append(`_upload:${i}`,At.get(s)?.reference??"")}}),_("reset",e=>{Tt.get(e)?.abort();for(let t of[...xt(e).values()].
flat())At.delete(t);li.delete(e),Zi(e)}),_("patched",e=>{e.hasAttribute(Zs)&&e.querySelectorAll("form").forEach(Zi)}),V(Z,({reason:e})=>{e==="bad_upload"&&(At=new WeakMap)}),V("waxwing:upload_error",({
field:e,...t})=>{let i=Qi.get(e);i?Ct(St(i),e,t):O(`no form has sent the upload "${e}", so its error is not shown`)})}function Aa({target:e}){if(!(e instanceof HTMLInputElement)||e.type!=="file"||!e.form)
return;let{form:t,name:i}=e,n=xt(t).get(i);n&&(Tt.get(t)?.abort(),Qi.set(i,t),Ct(t,i,nr(t,i,n)))}function Sa(e){let t=e.target;if(t instanceof HTMLFormElement&&t.hasAttribute("phx-submit")&&G(t)){if(!Tt.
has(t)){let i=xt(t),n=!0;for(let[s,r]of i){let o=nr(t,s,r);o.reason&&(n=!1),Ct(t,s,{...o,progress:r[0]&&r.every(en)?1:0})}if(n&&[...i.values()].flat().every(en)){for(let{name:s,files:r,disabled:o}of tn(
t))!r?.length||o||i.has(s)||O(`the file in "${s}" is not sent; add the field to the \`uploads\` of the part`);return}n&&Ta(t,e.submitter)}e.preventDefault(),e.stopImmediatePropagation()}}async function Ta(e,t){
let i=new AbortController;Tt.set(e,i);let n=await Ca(e,i.signal).finally(()=>Tt.delete(e)),s=St(e);if(!n||!s.isConnected)return;let r=({type:a,name:l,value:c})=>a===t?.type&&l===t.name&&c===t.value,o=[
...s.elements];s.requestSubmit(t?.form===s?t:o.find(r))}async function Ca(e,t){for(let[i,n]of xt(e)){let s=n.reduce((a,{size:l})=>a+l,0)||1,r=0,o=a=>Ct(St(e),i,{progress:(r+a)/s});for(let a of n){if(!en(
a)){let l=nn(St(e));if(!l)return!1;let{reference:c,...h}=await xa(l,i,a,t,o);if(t.aborted)return!1;if(!c)return Ct(St(e),i,h),!1;At.set(a,{reference:c,until:Date.now()+Ea})}r+=a.size,o(0)}}return!0}function xa({
url:e,ticket:t},i,n,s,r){let o=new URL(e,location.href);o.searchParams.set("field",i),o.searchParams.set("name",n.name);let a=new XMLHttpRequest,l=()=>a.abort(),c=setTimeout(l,Qs);return s.addEventListener(
"abort",l),a.upload.onprogress=({loaded:h})=>{clearTimeout(c),c=setTimeout(l,Qs),r(h)},a.open("POST",o),a.responseType="json",a.setRequestHeader("content-type","application/octet-stream"),a.setRequestHeader(
"x-upload-ticket",t),a.setRequestHeader("x-upload-type",sr(n)),a.send(n),new Promise(h=>{a.onloadend=()=>{clearTimeout(c);let[f,m]=[a.status,a.response];if(m?.reference||m?.reason)return h(m);f&&O(`${e}\
 answers an upload with ${f}; check the route and the proxy`),h(f===413?Yi:tr)}})}function nr(e,t,i){let{max_size:n,max_files:s,types:r=[]}=nn(e).fields[t];if(i.length>s)return{reason:"too_many_files",
message:`Choose at most ${s} ${s===1?"file":"files"}.`};if(i.some(c=>c.size>n)){let c=n<1e6?`${n/1e3} kB`:`${Math.floor(n/1e5)/10} MB`;return{...Yi,message:`${Yi.message} The limit is ${c}.`}}let o=r.
flatMap(c=>c==="image/*"?ya:c.toLowerCase()),a=c=>[c,c.replace(/\/.*/,"/*")].some(h=>o.includes(h)),l=i.map(c=>Ys(sr(c),c.name,o));return o.length===0||l.every(a)?{}:{reason:"bad_file_type",message:`C\
hoose a file of the type ${o.join(", ")}.`}}function Ct(e,t,i){li.set(e,(li.get(e)??new Map).set(t,i)),Zi(e)}function Zi(e){for(let t of tn(e)){let{progress:i=0,reason:n,message:s}=li.get(e)?.get(t.name)??
{},r=c=>{let h=`[${c}="${CSS.escape(t.name)}"]`,f=()=>G(e)?.querySelector(`${h}:not(form *)`);return e.querySelector(h)??f()},o=r("data-waxwing-upload");o?.setAttribute("value",String(i*Number(o.getAttribute(
"max")??1)));let a=r(er)??(n?_a(t):void 0);if(!a||!(n||a.hasAttribute("data-reason")))continue;let l=n==="refused"?s:void 0;a.textContent=n?l??Ze(n,s??tr.message):"",n?a.setAttribute("data-reason",n):
a.removeAttribute("data-reason")}}function _a(e){let t=`waxwing-upload-error-${++ka}`,i=Object.assign(document.createElement("span"),{id:t,role:"alert"});return i.setAttribute(er,e.name),e.after(i),i}
function xt(e){let t=Object.keys(nn(e)?.fields??{}),i=new Map;for(let n of tn(e))n.matches(":disabled")&&n.dataset.phxDisabled!=="false"||!t.includes(n.name)||i.set(n.name,[...i.get(n.name)??[],...n.files??
[]]);return i}function tn(e){return Array.from(e.elements).filter(i=>i.type==="file"&&i.name)}function nn(e){return JSON.parse(G(e)?.getAttribute(Zs)??"null")}function St(e){let t=e.isConnected||document.
getElementById(e.getAttribute("id")??"");return t instanceof HTMLFormElement?t:e}var en=e=>(At.get(e)?.until??0)>Date.now(),sr=e=>e.type||"application/octet-stream";var sn=class extends Kn{reloadWithJitter(){}},rr=document.currentScript??document.querySelector('script[src*="/v1/live.js"]');async function or(){if(window.liveSocket)return;let{url:e=Ra(),...t}=window.
waxwing??{};if(!e)return O("the script can't tell where the nodes are; load it from a node, or set window.waxwing.url to the nodes' address for pages");as(Pa()),us(),gs(),ks(),ls(),Cs(),zs(),Os(),ir(),
t.dom=ns(t.dom);let i=new URL(`${e.replace(/\/$/,"")}/v1/live`,location.href).href,n=new sn(i.replace(/^http/,"ws"),ai,t);window.liveSocket=n,n.socket.tab=await es(be()??Zn(),"live-tab"),n.isDebugEnabled()||
n.disableDebug(),n.connect()}function Ra(){let e=rr instanceof HTMLScriptElement?rr.src:"";return/^(https?:\/\/[^?#]+)\/v1\/live\.js(?:[?#]|$)/.exec(e)?.[1]}function Pa(){let e=[...document.querySelectorAll(
Di)],t=e.find(s=>s.hasAttribute("data-phx-main"))??e[0],i=e.filter(s=>s===t||s.hasAttribute("data-phx-main")),n=new Set;for(let s of e)s.toggleAttribute("data-phx-main",s===t),n.has(s.id)&&O(`the page\
 has ${s.id} twice, and only the first is live; give them different args`),n.add(s.id);return i}document.readyState==="complete"?or():new Promise(t=>{document.addEventListener("DOMContentLoaded",t),window.
addEventListener("load",t)}).then(or);})();
