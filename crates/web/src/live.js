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
"use strict";(()=>{var Ho=Object.defineProperty;var Do=(e,t,i)=>t in e?Ho(e,t,{enumerable:!0,configurable:!0,writable:!0,value:i}):e[t]=i;var w=(e,t,i)=>Do(e,typeof t!="symbol"?t+"":t,i);var ee=globalThis;var it=()=>ee.performance?.now()??Date.now();async function Qi(e,t){let i,n=new Promise((s,r)=>{i=ee.setTimeout(()=>r(new Error(`no answer within ${e/1e3} s`)),e)});try{return await Promise.race([t,n])}finally{ee.clearTimeout(i)}}var ls=3e3;function Te(){try{return ee.sessionStorage??void 0}catch{return}}function ds(){let e=new Map;return{getItem:t=>e.get(t),setItem:(t,i)=>e.set(t,i)}}var cs=0;async function us(e,t="tab"){let i=`\
waxwing:${t}:${cs}`;cs+=1;try{let n=await Qi(ls,e.getItem(i))||hs();if(e===Te()&&ee.addEventListener){let s=()=>{e.setItem(i,"")};s(),ee.addEventListener("pageshow",s),ee.addEventListener("pagehide",()=>{
e.setItem(i,n)})}else await Qi(ls,e.setItem(i,n));return n}catch{return hs()}}function hs(){let e=new Uint8Array(16);return ee.crypto?ee.crypto.getRandomValues(e):e.forEach((t,i)=>e[i]=Math.floor(Math.
random()*256)),Array.from(e,t=>t.toString(16).padStart(2,"0")).join("")}var Us="consecutive-reloads",Fo=10,No=5e3,$o=1e4,jo=3e4,Bs=["phx-click-loading","phx-change-loading","phx-submit-loading","phx-keydown-loading","phx-keyup-loading","phx-blur-loading","phx-focus-loadin\
g","phx-hook-loading"],Zi="phx-drop-target-active",he="data-phx-component",lt="data-phx-view",en="data-phx-link",Uo="track-static",fs="data-phx-link-state",ct="data-phx-ref-loading",le="data-phx-ref-s\
rc",j="data-phx-ref-lock",ps="phx-pending-refs",Vs="track-uploads",Ce="data-phx-upload-ref",bn="data-phx-preflighted-refs",Bo="data-phx-done-refs",Ws="data-phx-error-refs",hi="drop-target",cn="data-ph\
x-active-refs",mi="phx:live-file:updated",qs="data-phx-skip",hn="data-phx-id",ms="data-phx-prune",gs="phx-connected",Fe="phx-loading",nt="phx-error",vs="phx-client-error",_t="phx-server-error",We="dat\
a-phx-parent-id",wn="data-phx-main",xe="data-phx-root-id",dn="viewport-top",un="viewport-bottom",Vo="viewport-overrun-target",Wo="trigger-action",wi="phx-has-focused",qo=["text","textarea","number","e\
mail","password","search","tel","url","date","time","datetime-local","color","range"],Js=["checkbox","radio"],Ft="phx-has-submitted",be="data-phx-session",Nt=`[${be}]`,fn="data-phx-sticky",Ve="data-ph\
x-static",pn="data-phx-readonly",rt="data-phx-disabled",bs="disable-with",yi="data-phx-disable-with-restore",Ne="hook",Jo="debounce",Xo="throttle",Ei="update",zo="patch-focused",gi="stream",Pt="data-p\
hx-stream",yn="data-phx-portal",qe="data-phx-teleported",Ie="data-phx-teleported-src",vi="data-phx-runtime-hook",Ko="data-phx-pid",Go="key",me="phxPrivate",ws="auto-recover",ys="no-unused-field",di="p\
hx:live-socket:debug",tn="phx:live-socket:profiling",nn="phx:live-socket:latency-sim",ui="phx:nav-history-position",Yo="progress",Es="mounted",ks="__phoenix_reload_status__",Qo=1,sn=3,Zo=200,ea=500,ta="\
phx-",ia=3e4,Lt="debounce-trigger",Ot="throttled",Ss="debounce-prev-key",na={debounce:300,throttle:300},As=[ct,le,j],ie="s",rn="r",q="c",I="k",ge="kc",Ts="km",xs="e",Cs="r",Rs="t",Le="p",st="stream",sa="\
phx:live-view:diagnostic",ra=1,oa=class{constructor(e,t,i){let{chunk_size:n,chunk_timeout:s}=t;this.liveSocket=i,this.entry=e,this.offset=0,this.chunkSize=n,this.chunkTimeout=s,this.chunkTimer=null,this.
errored=!1,this.uploadChannel=i.channel(`lvu:${e.ref}`,{token:e.metadata()})}error(e){this.errored||(this.entry.view.cancelSubmit(this.entry.fileEl.form),this.uploadChannel.leave(),this.errored=!0,this.
chunkTimer!=null&&clearTimeout(this.chunkTimer),e!=="writer_error"&&this.entry.error(e))}upload(){this.uploadChannel.onError(e=>this.error(e)),this.uploadChannel.join().receive("ok",e=>this.readNextChunk()).
receive("error",({reason:e})=>this.error(e))}isDone(){return this.offset>=this.entry.file.size}readNextChunk(){let e=new window.FileReader,t=this.entry.file.slice(this.offset,this.chunkSize+this.offset);
e.onload=i=>{if(i.target?.error===null)this.offset+=i.target.result.byteLength,this.pushChunk(i.target.result);else return this.entry.view.logError("upload.read-failed","Read error: "+i.target?.error,
{entry:this.entry,offset:this.offset})},e.readAsArrayBuffer(t)}pushChunk(e){this.uploadChannel.isJoined()&&this.uploadChannel.push("chunk",e,this.chunkTimeout).receive("ok",()=>{this.entry.progress(this.
offset/this.entry.file.size*100),this.isDone()||(this.chunkTimer=setTimeout(()=>this.readNextChunk(),this.liveSocket.getLatencySim()||0))}).receive("error",({reason:t})=>this.error(t))}},Xs=e=>{window.
dispatchEvent(new CustomEvent(sa,{detail:{version:ra,...e}}))},ve=(e,t,i,n)=>{console.error&&console.error(t,i),Xs({level:"error",code:e,message:t,metadata:i,...n})},_s=(e,t)=>{let i;try{i=new URL(e,window.
location.href)}catch{throw new Error(`expected ${t} destination to be a valid URL, got: ${e}`)}if(i.origin!==window.location.origin)throw new Error(`cannot ${t} to "${e}" because its origin does not m\
atch the current origin "${window.location.origin}". Use window.location directly for cross-origin navigation.`)},Me=e=>{let t=typeof e;return t==="number"||t==="string"&&/^(0|[1-9]\d*)$/.test(e)};function aa(e=ve){
let t=new Map,i=document.querySelectorAll("*[id]");for(let n=0,s=i.length;n<s;n++){let r=i[n].id,o=t.get(r);o?e("dom.duplicate-id",`Multiple IDs detected: ${r}. Ensure unique element ids.`,{id:r,elements:[
o,i[n]]},{attribution:"app"}):t.set(r,i[n])}}function la(e,t=ve){let i=new Set;Object.keys(e).forEach(n=>{let s=document.getElementById(n);s&&s.parentElement&&s.parentElement.getAttribute("phx-update")!==
"stream"&&i.add(s.parentElement)}),i.forEach(n=>{let s=n.id;t("dom.invalid-stream-container",`The stream container with id "${s}" is missing the phx-update="stream" attribute. Ensure it is set for str\
eams to work properly.`,{id:s,container:n},{attribution:"app"})})}var ca=(e,t,i,n)=>{e.liveSocket.isDebugEnabled()&&console.log(`${e.id} ${t}: ${i} - `,n)},Mt=e=>typeof e=="function"?e:function(){return e},
bi=e=>JSON.parse(JSON.stringify(e)),zs=e=>"structuredClone"in window?structuredClone(e):JSON.parse(JSON.stringify(e)),Be=(e,t,i)=>{let n=e;do{if(n.matches(`[${t}]`)&&!("disabled"in n&&n.disabled))return n;
n=n.parentElement}while(n!==null&&n.nodeType===1&&!(i&&i.isSameNode(n)||n.matches(Nt)));return null},$e=e=>e!==null&&typeof e=="object"&&!(e instanceof Array),ha=(e,t)=>JSON.stringify(e)===JSON.stringify(
t),Ps=e=>{for(let t in e)return!1;return!0},ot=(e,t)=>e&&t(e),da=function(e,t,i,n){e.forEach(s=>{new oa(s,i.config,n).upload()})},ua=e=>{if(e.dataTransfer.types){for(let t=0;t<e.dataTransfer.types.length;t++)
if(e.dataTransfer.types[t]==="Files")return!0}return!1},fa={canPushState(){return typeof history.pushState<"u"},dropLocal(e,t,i){return e.removeItem(this.localKey(t,i))},updateLocal(e,t,i,n,s){let r=this.
getLocal(e,t,i),o=this.localKey(t,i),a=r===null?n:s(r);return e.setItem(o,JSON.stringify(a)),a},getLocal(e,t,i){return JSON.parse(e.getItem(this.localKey(t,i)))},updateCurrentState(e){this.canPushState()&&
history.replaceState(e(history.state||{}),"",window.location.href)},pushState(e,t,i){if(this.canPushState()){if(i!==window.location.href){if(t.type=="redirect"&&t.scroll){let n=history.state||{};n.scroll=
t.scroll,history.replaceState(n,"",window.location.href)}delete t.scroll,history[e+"State"](t,"",i||null),window.requestAnimationFrame(()=>{let n=this.getHashTargetEl(window.location.hash);n?n.scrollIntoView():
t.type==="redirect"&&window.scroll(0,0)})}}else i&&this.redirect(i)},setCookie(e,t,i){let n=typeof i=="number"?` max-age=${i};`:"";document.cookie=`${e}=${t};${n} path=/`},getCookie(e){return document.
cookie.replace(new RegExp(`(?:(?:^|.*;s*)${e}s*=s*([^;]*).*$)|^.*$`),"$1")},deleteCookie(e){document.cookie=`${e}=; max-age=-1; path=/`},redirect(e,t=null,i=n=>{window.location.href=n}){t&&this.setCookie(
"__phoenix_flash__",t,60),i(e)},localKey(e,t){return`${e}-${t}`},getHashTargetEl(e){let t=e.toString().substring(1);if(t!=="")return document.getElementById(t)||document.querySelector(`a[name="${t}"]`)}},
te=fa,Ue={byId(e){return document.getElementById(e)||ve("dom.element-not-found",`no id found for ${e}`,{id:e},{attribution:"internal"})},elementFromTarget(e){return e instanceof Node?e.nodeType===Node.
ELEMENT_NODE?e:e.parentElement:null},removeClass(e,t){e.classList.remove(t),e.classList.length===0&&e.removeAttribute("class")},all(e,t,i){if(!e)return[];let n=Array.from(e.querySelectorAll(t));return i&&
n.forEach(i),n},isUploadInput(e){return e.type==="file"&&e.getAttribute(Ce)!==null},isAutoUpload(e){return e.hasAttribute("data-phx-auto-upload")},findUploadInputs(e){let t=e.id,i=this.all(document,`i\
nput[type="file"][${Ce}][form="${t}"]`);return this.all(e,`input[type="file"][${Ce}]`).concat(i)},findComponent(e,t,i=document){return i.querySelector(`[${lt}="${e}"][${he}="${t}"]`)},getComponent(e,t,i=document){
let n=this.findComponent(e,t,i);if(!n)throw new Error(`no component found matching viewId ${e} and cid ${t}`);return n},isPhxDestroyed(e){return!!(e.id&&Ue.private(e,"destroyed"))},wantsNewTab(e){let t=e.
ctrlKey||e.shiftKey||e.metaKey||e.button&&e.button===1,i=e.target instanceof HTMLAnchorElement&&e.target.hasAttribute("download"),n=e.target.hasAttribute("target")&&e.target.getAttribute("target").toLowerCase()===
"_blank",s=e.target.hasAttribute("target")&&!e.target.getAttribute("target").startsWith("_");return t||n||i||s},isUnloadableFormSubmit(e){return e.target&&e.target.getAttribute("method")==="dialog"||e.
submitter&&e.submitter.getAttribute("formmethod")==="dialog"?!1:!e.defaultPrevented&&!this.wantsNewTab(e)},isNewPageClick(e,t){let i=e.target instanceof HTMLAnchorElement?e.target.getAttribute("href"):
null,n;if(e.defaultPrevented||i===null||this.wantsNewTab(e)||i.startsWith("mailto:")||i.startsWith("tel:")||e.target.isContentEditable)return!1;try{n=new URL(i)}catch{try{n=new URL(i,t)}catch{return!0}}
return n.host===t.host&&n.protocol===t.protocol&&n.pathname===t.pathname&&n.search===t.search?n.hash===""&&!n.href.endsWith("#"):n.protocol.startsWith("http")},markPhxChildDestroyed(e){this.isPhxChild(
e)&&e.setAttribute(be,""),this.putPrivate(e,"destroyed",!0)},findPhxChildrenInFragment(e,t){let i=document.createElement("template");return i.innerHTML=e,this.findPhxChildren(i.content,t)},isIgnored(e,t){
return(e.getAttribute(t)||e.getAttribute("data-phx-update"))==="ignore"},isPhxUpdate(e,t,i){return e.getAttribute&&i.indexOf(e.getAttribute(t))>=0},findPhxSticky(e){return this.all(e,`[${fn}]`)},findPhxChildren(e,t){
return this.all(e,`${Nt}[${We}="${t}"]`)},findExistingParentCIDs(e,t){let i=new Set,n=new Set;return t.forEach(s=>{this.all(document,`[${lt}="${e}"][${he}="${s}"]`).forEach(r=>{i.add(s),this.all(r,`[${lt}\
="${e}"][${he}]`).map(o=>parseInt(o.getAttribute(he))).forEach(o=>n.add(o))})}),n.forEach(s=>i.delete(s)),i},private(e,t){return e[me]&&e[me][t]},deletePrivate(e,t){e[me]&&delete e[me][t]},putPrivate(e,t,i){
e[me]||(e[me]={}),e[me][t]=i},updatePrivate(e,t,i,n){let s=this.private(e,t);s===void 0?this.putPrivate(e,t,n(i)):this.putPrivate(e,t,n(s))},syncPendingAttrs(e,t){e.hasAttribute(le)&&(Bs.forEach(i=>{e.
classList.contains(i)&&t.classList.add(i)}),As.filter(i=>e.hasAttribute(i)).forEach(i=>{t.setAttribute(i,e.getAttribute(i))}))},copyPrivates(e,t){t[me]&&(e[me]=t[me])},putTitle(e){let t=document.querySelector(
"title");if(t){let{prefix:i,suffix:n,default:s}=t.dataset,r=typeof e!="string"||e.trim()==="";if(r&&typeof s!="string")return;let o=r?s:e;document.title=`${i||""}${o||""}${n||""}`}else document.title=
e},debounce(e,t,i,n,s,r,o,a){let l=e.getAttribute(i),c=e.getAttribute(s);l===""&&(l=n),c===""&&(c=r);let h=l||c;switch(h){case null:return a();case"blur":this.incCycle(e,"debounce-blur-cycle",()=>{o()&&
a()}),this.once(e,"debounce-blur")&&e.addEventListener("blur",()=>this.triggerCycle(e,"debounce-blur-cycle"));return;default:let f=parseInt(h),p=()=>c?this.deletePrivate(e,Ot):a(),g=this.incCycle(e,Lt,
p);if(isNaN(f))return ve("dom.invalid-debounce",`invalid throttle/debounce value: ${h}`,{el:e,value:h},{attribution:"app"});if(c){let b=!1;if(t.type==="keydown"){let v=this.private(e,Ss);this.putPrivate(
e,Ss,t.key),b=v!==t.key}if(!b&&this.private(e,Ot))return!1;{a();let v=setTimeout(()=>{o()&&this.triggerCycle(e,Lt)},f);this.putPrivate(e,Ot,v)}}else setTimeout(()=>{o()&&this.triggerCycle(e,Lt,g)},f);
let u=e.form;u&&this.once(u,"bind-debounce")&&u.addEventListener("submit",()=>{Array.from(new FormData(u).entries(),([b])=>{let v=Reflect.get(Object.getPrototypeOf(u),"elements",u).namedItem(b),E=v instanceof
RadioNodeList?v[0]:v;E&&(this.incCycle(E,Lt),this.deletePrivate(E,Ot))})}),this.once(e,"bind-debounce")&&e.addEventListener("blur",()=>{clearTimeout(this.private(e,Ot)),o()&&this.triggerCycle(e,Lt)})}},
triggerCycle(e,t,i){let[n,s]=this.private(e,t);i||(i=n),i===n&&(this.incCycle(e,t),s())},once(e,t){return this.private(e,t)===!0?!1:(this.putPrivate(e,t,!0),!0)},incCycle(e,t,i=function(){}){let[n]=this.
private(e,t)||[0,i];return n++,this.putPrivate(e,t,[n,i]),n},maintainPrivateHooks(e,t,i,n){e.hasAttribute&&e.hasAttribute("data-phx-hook")&&!t.hasAttribute("data-phx-hook")&&t.setAttribute("data-phx-h\
ook",e.getAttribute("data-phx-hook")),t.hasAttribute&&(t.hasAttribute(i)||t.hasAttribute(n))&&t.setAttribute("data-phx-hook","Phoenix.InfiniteScroll")},putCustomElHook(e,t){e.isConnected?e.setAttribute(
"data-phx-hook",""):ve("hook.non-connected-element",`
        hook attached to non-connected DOM element
        ensure you are calling createHook within your connectedCallback. ${e.outerHTML}
      `,{el:e},{attribution:"app"}),this.putPrivate(e,"custom-el-hook",t)},getCustomElHook(e){return this.private(e,"custom-el-hook")},isUsedInput(e){return e.nodeType===Node.ELEMENT_NODE&&(this.private(
e,wi)||this.private(e,Ft))},resetForm(e){Array.from(Reflect.get(Object.getPrototypeOf(e),"elements",e)).forEach(t=>{this.deletePrivate(t,wi),this.deletePrivate(t,Ft)})},isPhxChild(e){return e.getAttribute&&
e.getAttribute(We)},isPhxSticky(e){return e.getAttribute&&e.getAttribute(fn)!==null},isChildOfAny(e,t){return!!t.find(i=>i.contains(e))},firstPhxChild(e){return this.isPhxChild(e)?e:this.all(e,`[${We}\
]`)[0]},isPortalTemplate(e){return e.tagName==="TEMPLATE"&&e.hasAttribute(yn)},closestViewEl(e){let t=e.closest(`[${qe}],${Nt}`);return t?t.hasAttribute(qe)?this.byId(t.getAttribute(qe)):t.hasAttribute(
be)?t:null:null},dispatchEvent(e,t,i={}){let n=!0;e.nodeName==="INPUT"&&e.type==="file"&&t==="click"&&(n=!1);let o={bubbles:i.bubbles===void 0?n:!!i.bubbles,cancelable:!0,detail:i.detail||{}},a=t==="c\
lick"?new MouseEvent("click",o):new CustomEvent(t,o);return e.dispatchEvent(a)},cloneNode(e,t){if(typeof t>"u")return e.cloneNode(!0);{let i=e.cloneNode(!1);return i.innerHTML=t,i}},mergeAttrs(e,t,i={}){
let n=new Set(i.exclude||[]),s=i.isIgnored,r=Reflect.get(Object.getPrototypeOf(t),"attributes",t);for(let a=r.length-1;a>=0;a--){let l=r[a].name;if(n.has(l)){if(l==="value"){let c=t.value??t.getAttribute(
l);e.value===c&&e.setAttribute("value",t.getAttribute(l))}}else{let c=t.getAttribute(l);e.getAttribute(l)!==c&&(!s||s&&l.startsWith("data-"))&&e.setAttribute(l,c)}}let o=Reflect.get(Object.getPrototypeOf(
e),"attributes",e);for(let a=o.length-1;a>=0;a--){let l=o[a].name;s?l.startsWith("data-")&&!t.hasAttribute(l)&&!As.includes(l)&&e.removeAttribute(l):t.hasAttribute(l)||e.removeAttribute(l)}},mergeFocusedInput(e,t){
e instanceof HTMLSelectElement||Ue.mergeAttrs(e,t,{exclude:["value"]}),t.readOnly?e.setAttribute("readonly",!0):e.removeAttribute("readonly")},hasSelectionRange(e){return e.setSelectionRange&&["text",
"textarea","search","url","tel","password"].includes(e.type)},restoreFocus(e,t,i){if(e instanceof HTMLSelectElement&&e.focus(),!Ue.isTextualInput(e))return;e.matches(":focus")||e.focus(),this.hasSelectionRange(
e)&&e.setSelectionRange(t,i)},isEditableInput(e){return this.isFormAssociated(e)&&!(e instanceof HTMLButtonElement)&&!(e instanceof HTMLInputElement&&e.type==="button")},isFormAssociated(e){if(!(e instanceof
HTMLElement))return!1;if(e.localName){let t=customElements.get(e.localName);if(t)return t.formAssociated===!0}return e instanceof HTMLInputElement||e instanceof HTMLSelectElement||e instanceof HTMLTextAreaElement||
e instanceof HTMLButtonElement},syncAttrsToProps(e){e instanceof HTMLInputElement&&Js.indexOf(e.type.toLocaleLowerCase())>=0&&(e.checked=e.getAttribute("checked")!==null)},isTextualInput(e){return qo.
indexOf(e.type)>=0},isNowTriggerFormExternal(e,t){return e.getAttribute&&e.getAttribute(t)!==null&&document.body.contains(e)},cleanChildNodes(e,t,i=ve){if(Ue.isPhxUpdate(e,t,["append","prepend",gi])){
let n=[];e.childNodes.forEach(s=>{(!("id"in s)||!s.id)&&(!(s.nodeType===Node.TEXT_NODE&&s.nodeValue&&s.nodeValue.trim()==="")&&s.nodeType!==Node.COMMENT_NODE&&i("dom.invalid-phx-update-child",`only HT\
ML element tags with an id are allowed inside containers with phx-update.

removing illegal node: "${("outerHTML"in s&&s.outerHTML||s.nodeValue||"").trim()}"

`,{container:e,childNode:s,phxUpdate:t},{attribution:"app"}),n.push(s))}),n.forEach(s=>s.remove())}},replaceRootContainer(e,t,i){let n=new Set(["id",be,Ve,wn,xe]);if(e.tagName.toLowerCase()===t.toLowerCase())
return Array.from(Reflect.get(Object.getPrototypeOf(e),"attributes",e)).filter(s=>!n.has(s.name.toLowerCase())).forEach(s=>e.removeAttribute(s.name)),Object.keys(i).filter(s=>!n.has(s.toLowerCase())).
forEach(s=>e.setAttribute(s,i[s])),e;{let s=document.createElement(t);return Object.keys(i).forEach(r=>s.setAttribute(r,i[r])),n.forEach(r=>{let o=e.getAttribute(r);o!==null&&s.setAttribute(r,o)}),s.innerHTML=
e.innerHTML,e.replaceWith(s),s}},getSticky(e,t,i){let n=(Ue.private(e,"sticky")||[]).find(([s])=>t===s);if(n){let[s,r,o]=n;return o}else return typeof i=="function"?i():i},putSticky(e,t,i){let n=i(e);
this.updatePrivate(e,"sticky",[],s=>{let r=s.findIndex(([o])=>t===o);return r>=0?s[r]=[t,i,n]:s.push([t,i,n]),s})},applyStickyOperations(e){let t=Ue.private(e,"sticky");t&&t.forEach(([i,n,s])=>this.putSticky(
e,i,n))},isLocked(e){return e.hasAttribute&&e.hasAttribute(j)},attributeIgnored(e,t){return t.some(i=>e.name==i||i==="*"||i.includes("*")&&e.name.match(i)!=null)}},d=Ue,It=class{static isActive(e,t){let i=t.
_phxRef,n=i===void 0,s=e.getAttribute(cn).split(","),r=!n&&s.indexOf(i)>=0;return t.size>0&&(n||r)}static isPreflighted(e,t){return e.getAttribute(bn).split(",").indexOf(U.genFileRef(t))>=0&&this.isActive(
e,t)}static isPreflightInProgress(e){return e._preflightInProgress===!0}static markPreflightInProgress(e){e._preflightInProgress=!0}constructor(e,t,i,n){this.ref=U.genFileRef(t),this.fileEl=e,this.file=
t,this.view=i,this.meta=null,this._isCancelled=!1,this._isDone=!1,this._progress=0,this._lastProgressSent=-1,this._onCancel=function(){},this._onDone=function(){},this._onElUpdated=this.onElUpdated.bind(
this),this.fileEl.addEventListener(mi,this._onElUpdated),this.autoUpload=n}metadata(){return this.meta}progress(e){this._progress=Math.floor(e),this._progress>this._lastProgressSent&&(this._progress>=
100?(this._progress=100,this._lastProgressSent=100,this._isDone=!0,this.view.pushFileProgress(this.fileEl,this.ref,100,()=>{U.untrackFile(this.fileEl,this.file),this._onDone()})):(this._lastProgressSent=
this._progress,this.view.pushFileProgress(this.fileEl,this.ref,this._progress)))}isCancelled(){return this._isCancelled}cancel(){this.file._preflightInProgress=!1,this._isCancelled=!0,this._isDone=!0;
try{this._onCancel()}finally{this._onDone()}}isDone(){return this._isDone}error(e="failed"){this.fileEl.removeEventListener(mi,this._onElUpdated),this.view.pushFileProgress(this.fileEl,this.ref,{error:e}),
this.isAutoUpload()||U.clearFiles(this.fileEl)}isAutoUpload(){return this.autoUpload}onCancel(e){this.isCancelled()?e():this._onCancel=e}onDone(e){this._onDone=()=>{this.fileEl.removeEventListener(mi,
this._onElUpdated),e()}}onElUpdated(){this.fileEl.getAttribute(cn).split(",").indexOf(this.ref)===-1&&(U.untrackFile(this.fileEl,this.file),this.cancel())}toPreflightPayload(){return{last_modified:this.
file.lastModified,name:this.file.name,relative_path:this.file.webkitRelativePath,size:this.file.size,type:this.file.type,ref:this.ref,meta:typeof this.file.meta=="function"?this.file.meta():void 0}}uploader(e){
if(this.meta.uploader){let t=e[this.meta.uploader]||this.view.logError("upload.missing-uploader",`no uploader configured for ${this.meta.uploader}`,{uploader:this.meta.uploader,uploaders:e});return{name:this.
meta.uploader,callback:t}}else return{name:"channel",callback:da}}zipPostFlight(e){this.meta=e.entries[this.ref],this.meta||this.view.logError("upload.missing-preflight-response",`no preflight upload \
response returned with ref ${this.ref}`,{ref:this.ref,input:this.fileEl,response:e},{attribution:"internal"})}},pa=0,U=class mn{static genFileRef(t){let i=t._phxRef;return i!==void 0?i:(t._phxRef=(pa++).
toString(),t._phxRef)}static getEntryDataURL(t,i){let n=this.activeFiles(t).find(s=>this.genFileRef(s)===i);return n?URL.createObjectURL(n):null}static hasUploadsInProgress(t){let i=0;return d.findUploadInputs(
t).forEach(n=>{n.getAttribute(bn)!==n.getAttribute(Bo)&&i++}),i>0}static hasUploadErrors(t){return d.findUploadInputs(t).some(i=>(i.getAttribute(Ws)||"")!=="")}static serializeUploads(t){let i=this.activeFiles(
t),n={};return i.forEach(s=>{let r={path:t.name},o=t.getAttribute(Ce);n[o]=n[o]||[],r.ref=this.genFileRef(s),r.last_modified=s.lastModified,r.name=s.name||r.ref,r.relative_path=s.webkitRelativePath,r.
type=s.type,r.size=s.size,typeof s.meta=="function"&&(r.meta=s.meta()),n[o].push(r)}),n}static clearFiles(t){t.value=null,t.removeAttribute(Ce),d.putPrivate(t,"files",[])}static untrackFile(t,i){d.putPrivate(
t,"files",d.private(t,"files").filter(n=>!Object.is(n,i)))}static trackFiles(t,i,n){if(t.getAttribute("multiple")!==null){let s=i.filter(r=>!this.activeFiles(t).find(o=>Object.is(o,r)));d.updatePrivate(
t,"files",[],r=>r.concat(s)),t.value=""}else n&&n.files.length>0&&(t.files=n.files),d.putPrivate(t,"files",i)}static activeFileInputs(t){return d.findUploadInputs(t).filter(i=>i.files&&this.activeFiles(
i).length>0)}static activeFiles(t){return(d.private(t,"files")||[]).filter(i=>It.isActive(t,i))}static inputsAwaitingPreflight(t){return d.findUploadInputs(t).filter(i=>this.filesAwaitingPreflight(i).
length>0)}static filesAwaitingPreflight(t){return this.activeFiles(t).filter(i=>!It.isPreflighted(t,i)&&!It.isPreflightInProgress(i))}static markPreflightInProgress(t){t.forEach(i=>It.markPreflightInProgress(
i.file))}constructor(t,i,n){this.autoUpload=d.isAutoUpload(t),this.view=i,this.onComplete=n,this._entries=Array.from(mn.filesAwaitingPreflight(t)||[]).map(s=>new It(t,s,i,this.autoUpload)),mn.markPreflightInProgress(
this._entries),this.numEntriesInProgress=this._entries.length}isAutoUpload(){return this.autoUpload}entries(){return this._entries}cancel(){this._entries.filter(t=>!t.isDone()).forEach(t=>t.cancel())}initAdapterUpload(t,i,n){
this._entries=this._entries.map(r=>(r.isCancelled()?(this.numEntriesInProgress--,this.numEntriesInProgress===0&&this.onComplete()):(r.zipPostFlight(t),r.onDone(()=>{this.numEntriesInProgress--,this.numEntriesInProgress===
0&&this.onComplete()})),r));let s=this._entries.reduce((r,o)=>{if(!o.meta)return r;let{name:a,callback:l}=o.uploader(n.uploaders);return r[a]=r[a]||{callback:l,entries:[]},r[a].entries.push(o),r},{});
for(let r in s){let{callback:o,entries:a}=s[r];o(a,i,t,n)}}},ma={anyOf(e,t){return t.some(i=>e instanceof i)},isFocusable(e,t=!1){return e instanceof HTMLAnchorElement&&e.rel!=="ignore"||e instanceof HTMLAreaElement&&
e.href!==void 0||!("disabled"in e&&e.disabled)&&this.anyOf(e,[HTMLInputElement,HTMLSelectElement,HTMLTextAreaElement,HTMLButtonElement])||e instanceof HTMLIFrameElement||e instanceof HTMLElement&&e.tabIndex>=
0&&e.getAttribute("aria-hidden")!=="true"||!t&&e.getAttribute("tabindex")!==null&&e.getAttribute("aria-hidden")!=="true"},attemptFocus(e,t=!1){if(this.isFocusable(e,t))try{e.focus()}catch{}return!!document.
activeElement&&document.activeElement.isSameNode(e)},focusFirstInteractive(e){let t=e.firstElementChild;for(;t;){if(this.attemptFocus(t,!0)||this.focusFirstInteractive(t))return!0;t=t.nextElementSibling}
return!1},focusFirst(e){let t=e.firstElementChild;for(;t;){if(this.attemptFocus(t)||this.focusFirst(t))return!0;t=t.nextElementSibling}return!1},focusLast(e){let t=e.lastElementChild;for(;t;){if(this.
attemptFocus(t)||this.focusLast(t))return!0;t=t.previousElementSibling}return!1}},ne=ma,Ks=e=>["HTML","BODY"].indexOf(e.nodeName.toUpperCase())>=0?null:["scroll","auto"].indexOf(getComputedStyle(e).overflowY)>=
0?e:Ks(e.parentElement),Ls=e=>e?e.scrollTop:document.documentElement.scrollTop||document.body.scrollTop,En=e=>e?e.getBoundingClientRect().bottom:window.innerHeight||document.documentElement.clientHeight,
kn=e=>e?e.getBoundingClientRect().top:0,ga=(e,t)=>{let i=e.getBoundingClientRect();return Math.ceil(i.top)>=kn(t)&&Math.floor(i.top)<=En(t)},va=(e,t)=>{let i=e.getBoundingClientRect();return Math.ceil(
i.bottom)>=kn(t)&&Math.floor(i.bottom)<=En(t)},Os=(e,t)=>{let i=e.getBoundingClientRect();return Math.ceil(i.top)>=kn(t)&&Math.floor(i.top)<=En(t)},ba={mounted(){this.scrollContainer=Ks(this.el);let e=Ls(
this.scrollContainer),t=!1,i=500,n=null,s=this.throttle(i,(a,l)=>{n=()=>!0,this.liveSocket.js().push(this.el,a,{value:{id:l.id,_overran:!0},callback:()=>{n=null}})}),r=this.throttle(i,(a,l)=>{n=()=>l.
scrollIntoView({block:"start"}),this.liveSocket.js().push(this.el,a,{value:{id:l.id},callback:()=>{n=null,window.requestAnimationFrame(()=>{Os(l,this.scrollContainer)||l.scrollIntoView({block:"start"})})}})}),
o=this.throttle(i,(a,l)=>{n=()=>l.scrollIntoView({block:"end"}),this.liveSocket.js().push(this.el,a,{value:{id:l.id},callback:()=>{n=null,window.requestAnimationFrame(()=>{Os(l,this.scrollContainer)||
l.scrollIntoView({block:"end"})})}})});this.throttles=[s,r,o],this.onScroll=a=>{let l=Ls(this.scrollContainer);if(n)return e=l,n();let c=this.findOverrunTarget(),h=this.el.getAttribute(this.liveSocket.
binding("viewport-top")),f=this.el.getAttribute(this.liveSocket.binding("viewport-bottom")),p=this.el.lastElementChild,g=this.el.firstElementChild,u=l<e,b=l>e;u&&h&&!t&&c.top>=0?(t=!0,s(h,g)):b&&t&&c.
top<=0&&(t=!1),h&&u&&g&&ga(g,this.scrollContainer)?r(h,g):f&&b&&p&&va(p,this.scrollContainer)&&o(f,p),e=l},this.scrollContainer?this.scrollContainer.addEventListener("scroll",this.onScroll):window.addEventListener(
"scroll",this.onScroll)},updated(){this.scrollContainer&&!this.scrollContainer.isConnected&&(this.destroyed(),this.mounted())},destroyed(){this.throttles?.forEach(e=>e.cancel()),this.throttles=null,this.
scrollContainer?this.scrollContainer.removeEventListener("scroll",this.onScroll):window.removeEventListener("scroll",this.onScroll)},throttle(e,t){let i=0,n=null,s=(...r)=>{let o=Date.now(),a=e-(o-i);
a<=0||a>e?(n!==null&&(clearTimeout(n),n=null),i=o,t(...r)):n===null&&(n=setTimeout(()=>{i=Date.now(),n=null,t(...r)},a))};return s.cancel=()=>{n!==null&&(clearTimeout(n),n=null)},s},findOverrunTarget(){
let e,t=this.el.getAttribute(this.liveSocket.binding(Vo));if(t){let i=document.getElementById(t);if(i)e=i.getBoundingClientRect();else throw new Error("did not find element with id "+t)}else e=this.el.
getBoundingClientRect();return e}},wa={activeRefs(){return this.el.getAttribute(cn)},preflightedRefs(){return this.el.getAttribute(bn)},errorRefs(){return this.el.getAttribute(Ws)||""},hasSelectedFiles(){
return(this.el.files?.length||0)>0||U.activeFiles(this.el).length>0||this.activeRefs()!==""||this.errorRefs()!==""},maybeRemoveRequired(){this.hasSelectedFiles()&&this.el.removeAttribute("required")},
mounted(){this.js().ignoreAttributes(this.el,["value"]),this.preflightedWas=this.preflightedRefs(),this.errorRefsWas=this.errorRefs(),this.el.addEventListener("input",()=>this.maybeRemoveRequired()),this.
maybeRemoveRequired()},updated(){let e=this.preflightedRefs(),t=this.errorRefs();this.errorRefsWas!==t&&(this.errorRefsWas=t,t!==""&&this.__view().cancelSubmit(this.el.form)),this.preflightedWas!==e&&
(this.preflightedWas=e,e===""&&this.__view().cancelSubmit(this.el.form)),this.activeRefs()===""&&(this.el.value=""),this.maybeRemoveRequired(),this.el.dispatchEvent(new CustomEvent(mi))}},ya={mounted(){
this.ref=this.el.getAttribute("data-phx-entry-ref"),this.inputEl=document.getElementById(this.el.getAttribute(Ce)),this.url=U.getEntryDataURL(this.inputEl,this.ref),this.el.src=this.url},destroyed(){URL.
revokeObjectURL(this.url)}},Ea={LiveFileUpload:wa,LiveImgPreview:ya,FocusWrap:{mounted(){this.focusStart=this.el.firstElementChild,this.focusEnd=this.el.lastElementChild,this.focusStart.addEventListener(
"focus",e=>{if(!e.relatedTarget||!this.el.contains(e.relatedTarget)){let t=e.target.nextElementSibling;ne.attemptFocus(t)||ne.focusFirst(t)}else ne.focusLast(this.el)}),this.focusEnd.addEventListener(
"focus",e=>{if(!e.relatedTarget||!this.el.contains(e.relatedTarget)){let t=e.target.previousElementSibling;ne.attemptFocus(t)||ne.focusLast(t)}else ne.focusFirst(this.el)}),this.el.contains(document.activeElement)||
(this.el.addEventListener("phx:show-end",()=>this.el.focus()),window.getComputedStyle(this.el).display!=="none"&&ne.focusFirst(this.el))}},InfiniteScroll:ba},ka=Ea,gn=class{static onUnlock(e,t){let i=e.
closest(`[${j}]`);if(!i)return t();let n=i.getAttribute(j);i.addEventListener(`phx:undo-lock:${n}`,()=>{t()},{once:!0})}constructor(e){this.el=e,this.loadingRef=e.hasAttribute(ct)?parseInt(e.getAttribute(
ct),10):null,this.lockRef=e.hasAttribute(j)?parseInt(e.getAttribute(j),10):null}maybeUndo(e,t,i){if(!this.isWithin(e)){d.updatePrivate(this.el,ps,[],n=>(n.push(e),n));return}this.undoLocks(e,t,i),this.
undoLoading(e,t),d.updatePrivate(this.el,ps,[],n=>n.filter(s=>{let r={detail:{ref:s,event:t},bubbles:!0,cancelable:!1};return this.loadingRef&&this.loadingRef>s&&this.el.dispatchEvent(new CustomEvent(
`phx:undo-loading:${s}`,r)),this.lockRef&&this.lockRef>s&&this.el.dispatchEvent(new CustomEvent(`phx:undo-lock:${s}`,r)),s>e})),this.isFullyResolvedBy(e)&&this.el.removeAttribute(le)}isWithin(e){return!(this.
loadingRef!==null&&this.loadingRef>e&&this.lockRef!==null&&this.lockRef>e)}undoLocks(e,t,i){if(!this.isLockUndoneBy(e))return;let n=d.private(this.el,j);n&&(i(n),d.deletePrivate(this.el,j)),this.el.removeAttribute(
j);let s={detail:{ref:e,event:t},bubbles:!0,cancelable:!1};this.el.dispatchEvent(new CustomEvent(`phx:undo-lock:${this.lockRef}`,s))}undoLoading(e,t){if(!this.isLoadingUndoneBy(e)){this.canUndoLoading(
e)&&this.el.classList.contains("phx-submit-loading")&&this.el.classList.remove("phx-change-loading");return}if(this.canUndoLoading(e)){this.el.removeAttribute(ct);let i=this.el.getAttribute(rt),n=this.
el.getAttribute(pn);n!==null&&"readOnly"in this.el&&(this.el.readOnly=n==="true",this.el.removeAttribute(pn)),i!==null&&"disabled"in this.el&&(this.el.disabled=i==="true",this.el.removeAttribute(rt));
let s=this.el.getAttribute(yi);s!==null&&(this.el.textContent=s,this.el.removeAttribute(yi));let r={detail:{ref:e,event:t},bubbles:!0,cancelable:!1};this.el.dispatchEvent(new CustomEvent(`phx:undo-loa\
ding:${this.loadingRef}`,r))}Bs.forEach(i=>{(i!=="phx-submit-loading"||this.canUndoLoading(e))&&d.removeClass(this.el,i)})}isLoadingUndoneBy(e){return this.loadingRef===null?!1:this.loadingRef<=e}isLockUndoneBy(e){
return this.lockRef===null?!1:this.lockRef<=e}isFullyResolvedBy(e){return(this.loadingRef===null||this.loadingRef<=e)&&(this.lockRef===null||this.lockRef<=e)}canUndoLoading(e){return this.lockRef===null||
this.lockRef<=e}},Sa=class{constructor(e,t,i){let n=new Set,s=new Set([...t.children].map(o=>o.id)),r=[];Array.from(e.children).forEach(o=>{if(o.id&&(n.add(o.id),s.has(o.id))){let a=o.previousElementSibling&&
o.previousElementSibling.id;r.push({elementId:o.id,previousElementId:a})}}),this.containerId=t.id,this.updateType=i,this.elementsToModify=r,this.elementIdsToAdd=[...s].filter(o=>!n.has(o))}perform(){let e=d.
byId(this.containerId);e&&(this.elementsToModify.forEach(t=>{t.previousElementId?ot(document.getElementById(t.previousElementId),i=>{ot(document.getElementById(t.elementId),n=>{n.previousElementSibling&&
n.previousElementSibling.id==i.id||i.insertAdjacentElement("afterend",n)})}):ot(document.getElementById(t.elementId),i=>{i.previousElementSibling==null||e.insertAdjacentElement("afterbegin",i)})}),this.
updateType=="prepend"&&this.elementIdsToAdd.reverse().forEach(t=>{ot(document.getElementById(t),i=>e.insertAdjacentElement("afterbegin",i))}))}},Ms=11;function Aa(e,t){var i=Reflect.get(Object.getPrototypeOf(
t),"attributes",t),n,s,r,o,a;if(!(t.nodeType===Ms||e.nodeType===Ms)){for(var l=i.length-1;l>=0;l--)n=i[l],s=n.name,r=n.namespaceURI,o=n.value,r?(s=n.localName||s,a=e.getAttributeNS(r,s),a!==o&&(n.prefix===
"xmlns"&&(s=n.name),e.setAttributeNS(r,s,o))):(a=e.getAttribute(s),a!==o&&e.setAttribute(s,o));for(var c=Reflect.get(Object.getPrototypeOf(e),"attributes",e),h=c.length-1;h>=0;h--)n=c[h],s=n.name,r=n.
namespaceURI,r?(s=n.localName||s,t.hasAttributeNS(r,s)||e.removeAttributeNS(r,s)):t.hasAttribute(s)||e.removeAttribute(s)}}var fi,Ta="http://www.w3.org/1999/xhtml",z=typeof document>"u"?void 0:document,
xa=!!z&&"content"in z.createElement("template"),Ca=!!z&&z.createRange&&"createContextualFragment"in z.createRange();function Ra(e){var t=z.createElement("template");return t.innerHTML=e,t.content.childNodes[0]}
function _a(e){fi||(fi=z.createRange(),fi.selectNode(z.body));var t=fi.createContextualFragment(e);return t.childNodes[0]}function Pa(e){var t=z.createElement("body");return t.innerHTML=e,t.childNodes[0]}
function La(e){return e=e.trim(),xa?Ra(e):Ca?_a(e):Pa(e)}function pi(e,t){var i=e.nodeName,n=t.nodeName,s,r;return i===n?!0:(s=i.charCodeAt(0),r=n.charCodeAt(0),s<=90&&r>=97?i===n.toUpperCase():r<=90&&
s>=97?n===i.toUpperCase():!1)}function Oa(e,t){return!t||t===Ta?z.createElement(e):z.createElementNS(t,e)}function Ma(e,t){for(var i=e.firstChild;i;){var n=i.nextSibling;t.appendChild(i),i=n}return t}
function on(e,t,i){e[i]!==t[i]&&(e[i]=t[i],e[i]?e.setAttribute(i,""):e.removeAttribute(i))}var Is={OPTION:function(e,t){var i=e.parentNode;if(i){var n=i.nodeName.toUpperCase();n==="OPTGROUP"&&(i=i.parentNode,
n=i&&i.nodeName.toUpperCase()),n==="SELECT"&&!i.hasAttribute("multiple")&&(e.hasAttribute("selected")&&!t.selected&&(e.setAttribute("selected","selected"),e.removeAttribute("selected")),i.selectedIndex=
-1)}on(e,t,"selected")},INPUT:function(e,t){on(e,t,"checked"),on(e,t,"disabled"),e.value!==t.value&&(e.value=t.value),t.hasAttribute("value")||e.removeAttribute("value")},TEXTAREA:function(e,t){var i=t.
value;e.value!==i&&(e.value=i);var n=e.firstChild;if(n){var s=n.nodeValue;if(s==i||!i&&s==e.placeholder)return;n.nodeValue=i}},SELECT:function(e,t){if(!t.hasAttribute("multiple")){for(var i=-1,n=0,s=e.
firstChild,r,o;s;)if(o=s.nodeName&&s.nodeName.toUpperCase(),o==="OPTGROUP")r=s,s=r.firstChild,s||(s=r.nextSibling,r=null);else{if(o==="OPTION"){if(s.hasAttribute("selected")){i=n;break}n++}s=s.nextSibling,
!s&&r&&(s=r.nextSibling,r=null)}e.selectedIndex=i}}},Ht=1,Hs=11,Ds=3,Fs=8;function Oe(){}function Ia(e){if(e)return e.getAttribute&&e.getAttribute("id")||e.id}function Ha(e){return function(i,n,s){if(s||
(s={}),typeof n=="string")if(i.nodeName==="#document"||i.nodeName==="HTML"){var r=n;n=z.createElement("html"),n.innerHTML=r}else if(i.nodeName==="BODY"){var o=n;n=z.createElement("html"),n.innerHTML=o;
var a=n.querySelector("body");a&&(n=a)}else n=La(n);else n.nodeType===Hs&&(n=n.firstElementChild);var l=s.getNodeKey||Ia,c=s.onBeforeNodeAdded||Oe,h=s.onNodeAdded||Oe,f=s.onBeforeElUpdated||Oe,p=s.onElUpdated||
Oe,g=s.onBeforeNodeDiscarded||Oe,u=s.onNodeDiscarded||Oe,b=s.onBeforeElChildrenUpdated||Oe,v=s.skipFromChildren||Oe,E=s.addChild||function(k,S){return k.appendChild(S)},_=s.childrenOnly===!0,F=s.keyedRoot===
!0,N=Object.create(null),A=[];function x(k){A.push(k)}function $(k,S){if(k.nodeType===Ht)for(var M=k.firstChild;M;){var R=void 0;S&&(R=l(M))?x(R):(u(M),M.firstChild&&$(M,S)),M=M.nextSibling}}function Y(k,S,M){
g(k)!==!1&&(S&&S.removeChild(k),u(k),$(k,M))}function m(k){if(k.nodeType===Ht||k.nodeType===Hs)for(var S=k.firstChild;S;){var M=l(S);M&&(N[M]=S),m(S),S=S.nextSibling}}m(i);function y(k){h(k);for(var S=k.
firstChild;S;){var M=S.nextSibling,R=l(S);if(R){var O=N[R];O&&pi(S,O)?(S.parentNode.replaceChild(O,S),Z(O,S)):y(S)}else y(S);S=M}}function Q(k,S,M){for(;S;){var R=S.nextSibling;(M=l(S))?x(M):Y(S,k,!0),
S=R}}function Z(k,S,M){var R=l(S);if(R&&delete N[R],!M){var O=f(k,S);if(O===!1||(O instanceof HTMLElement&&(k=O,m(k)),e(k,S),p(k),b(k,S)===!1))return}k.nodeName!=="TEXTAREA"?W(k,S):Is.TEXTAREA(k,S)}function W(k,S){
var M=v(k,S),R=S.firstChild,O=k.firstChild,et,Ae,tt,li,_e;e:for(;R;){for(li=R.nextSibling,et=l(R);!M&&O;){if(tt=O.nextSibling,R.isSameNode&&R.isSameNode(O)){R=li,O=tt;continue e}Ae=l(O);var ci=O.nodeType,
Pe=void 0;if(ci===R.nodeType&&(ci===Ht?(et?et!==Ae&&((_e=N[et])?tt===_e?Pe=!1:(k.insertBefore(_e,O),Ae?x(Ae):Y(O,k,!0),O=_e,Ae=l(O)):Pe=!1):Ae&&(Pe=!1),Pe=Pe!==!1&&pi(O,R),Pe&&Z(O,R)):(ci===Ds||ci==Fs)&&
(Pe=!0,O.nodeValue!==R.nodeValue&&(O.nodeValue=R.nodeValue))),Pe){R=li,O=tt;continue e}Ae?x(Ae):Y(O,k,!0),O=tt}if(et&&(_e=N[et])&&pi(_e,R))M||E(k,_e),Z(_e,R);else{var Yi=c(R);Yi!==!1&&(Yi&&(R=Yi),R.actualize&&
(R=R.actualize(k.ownerDocument||z)),E(k,R),y(R))}R=li,O=tt}Q(k,O,Ae);var as=Is[k.nodeName];as&&as(k,S)}function Qe(){for(var k=0,S=A.length;k<S;k++){var M=N[A[k]];M&&Y(M,M.parentNode,!1)}}if(F&&!_){var Ze=l(
i),rs=l(n);if((Ze||rs)&&Ze!==rs)return n.actualize&&(n=n.actualize(i.ownerDocument||z)),u(i),i.parentNode&&i.parentNode.replaceChild(n,i),y(n),$(i,!1),Qe(),n}var X=i,ai=X.nodeType,os=n.nodeType;if(!_){
if(ai===Ht)os===Ht?pi(i,n)||(u(i),X=Ma(i,Oa(n.nodeName,n.namespaceURI))):X=n;else if(ai===Ds||ai===Fs){if(os===ai)return X.nodeValue!==n.nodeValue&&(X.nodeValue=n.nodeValue),X;X=n}}if(X===n)u(i);else{
if(n.isSameNode&&n.isSameNode(X))return;Z(X,n,_),Qe()}return!_&&X!==i&&i.parentNode&&(X.actualize&&(X=X.actualize(i.ownerDocument||z)),i.parentNode.replaceChild(X,i)),X}}var Da=Ha(Aa),vn=Da,at=class{constructor(e,t,i,n,s,r={}){
this.view=e,this.liveSocket=e.liveSocket,this.container=t,this.rootID=e.root.id,this.html=i,this.streams=n,this.streamInserts={},this.streamComponentRestore={},this.targetCID=s,this.pendingRemoves=[],
this.phxRemove=this.liveSocket.binding("remove"),this.targetContainer=s?d.getComponent(this.view.id,s):t,this.beforeUpdatedCallbacks=[],this.afterAddedCallbacks=[],this.afterUpdatedCallbacks=[],this.afterPhxChildAddedCallbacks=
[],this.afterDiscardedCallbacks=[],this.afterTransitionsDiscardedCallbacks=[],this.withChildren=r.withChildren||r.undoRef!==void 0||!1,this.undoRef=r.undoRef??null}beforeUpdated(e){this.beforeUpdatedCallbacks.
push(e)}afterAdded(e){this.afterAddedCallbacks.push(e)}afterUpdated(e){this.afterUpdatedCallbacks.push(e)}afterPhxChildAdded(e){this.afterPhxChildAddedCallbacks.push(e)}afterDiscarded(e){this.afterDiscardedCallbacks.
push(e)}afterTransitionsDiscarded(e){this.afterTransitionsDiscardedCallbacks.push(e)}markPrunableContentForRemoval(){let e=this.liveSocket.binding(Ei);d.all(this.container,`[${e}=append] > *, [${e}=pr\
epend] > *`,t=>{t.setAttribute(ms,"")})}perform(e){let{view:t,liveSocket:i,html:n,container:s}=this,r=(A,x,$,Y)=>t.logError(A,x,$,Y),o=this.targetContainer;if(this.targetCID){let A=o.closest(`[${j}]`);
if(A&&!A.isSameNode(o)&&t.ownsElement(A)){let x=d.private(A,j);if(x&&(o=x.querySelector(`[data-phx-component="${this.targetCID}"]`),!o))return}}let a=i.getActiveElement(),{selectionStart:l,selectionEnd:c}=a&&
d.hasSelectionRange(a)?a:{},h=i.binding(Ei),f=i.binding(dn),p=i.binding(un),g=i.binding(Wo),u=i.binding(zo),b=[],v=[],E=[],_=[],F=null,N=(A,x,$=this.withChildren)=>{let Y={childrenOnly:A.getAttribute(
he)===null&&!$,keyedRoot:A.getAttribute(he)!=null,getNodeKey:m=>!(m instanceof Element)||d.isPhxDestroyed(m)?null:e?m.getAttribute("id"):d.private(m,"clientsideIdAttribute")?m.getAttribute(hn):m.getAttribute(
"id")||m.getAttribute(hn),skipFromChildren:m=>m.getAttribute(h)===gi,addChild:(m,y)=>{let{ref:Q,streamAt:Z}=this.getStreamInsert(y);if(Q===void 0)return m.appendChild(y);if(this.setStreamRef(y,Q),Z===
0)m.insertAdjacentElement("afterbegin",y);else if(Z===-1){let W=m.lastElementChild;if(W&&!W.hasAttribute(Pt)){let Qe=m.querySelector(`:scope > :not([${Pt}])`);m.insertBefore(y,Qe)}else m.appendChild(y)}else if(Z>
0){let W=m.children[Z]??null;m.insertBefore(y,W)}},onBeforeNodeAdded:m=>{if(!(m instanceof Element))return m;if(this.getStreamInsert(m)?.updateOnly&&!this.streamComponentRestore[m.id])return!1;d.maintainPrivateHooks(
m,m,f,p);let y=m;return this.streamComponentRestore[m.id]&&(y=this.streamComponentRestore[m.id],delete this.streamComponentRestore[m.id],N(y,m,!0)),y},onNodeAdded:m=>{if(!(m instanceof Element)){b.push(
m);return}this.maybeReOrderStream(m,!0),d.isPortalTemplate(m)&&_.push(()=>this.teleport(m,N)),m instanceof HTMLImageElement&&m.srcset?m.srcset=m.srcset:m instanceof HTMLVideoElement&&m.autoplay&&m.play(),
d.isNowTriggerFormExternal(m,g)&&(F=m),(d.isPhxChild(m)&&t.ownsElement(m)||d.isPhxSticky(m)&&t.ownsElement(m.parentNode))&&this.trackAfterPhxChildAdded(m),m.nodeName==="SCRIPT"&&m.hasAttribute(vi)&&(m=
this.handleRuntimeHook(m,x)),b.push(m)},onNodeDiscarded:m=>this.onNodeDiscarded(m),onBeforeNodeDiscarded:m=>{if(!(m instanceof Element)||m.getAttribute(ms)!==null)return!0;if(m.parentElement!==null&&m.
id&&d.isPhxUpdate(m.parentElement,h,[gi,"append","prepend"])||m.getAttribute(qe)||this.maybePendingRemove(m)||this.skipCIDSibling(m))return!1;if(d.isPortalTemplate(m)){let y=document.getElementById(m.
content.firstElementChild?.id||"");y&&(y.remove(),Y.onNodeDiscarded(y),this.view.dropPortalElementId(y.id))}return!0},onElUpdated:m=>{d.isNowTriggerFormExternal(m,g)&&(F=m),v.push(m),this.maybeReOrderStream(
m,!1)},onBeforeElUpdated:(m,y)=>{if(i.holds(m,y,this.undoRef!==null))return!1;d.syncPendingAttrs(m,y),d.maintainPrivateHooks(m,y,f,p),d.cleanChildNodes(y,h,r);let Q=a&&m.isSameNode(a)&&d.isEditableInput(
m),Z=Q&&this.isChangedSelect(m,y);if(this.skipCIDSibling(y))return this.maybeCloneLockedElement(m,Q),this.copyNestedPrivateLock(m,y),this.maybeReOrderStream(m),!1;if(d.isPhxSticky(m))return[be,Ve,xe].
map(W=>[W,m.getAttribute(W),y.getAttribute(W)]).forEach(([W,Qe,Ze])=>{Ze&&Qe!==Ze&&m.setAttribute(W,Ze)}),!1;if(d.isIgnored(m,h)||m.form&&m.form.isSameNode(F))return this.trackBeforeUpdated(m,y),d.mergeAttrs(
m,y,{isIgnored:d.isIgnored(m,h)}),v.push(m),d.applyStickyOperations(m),!1;if(m.type==="number"&&m.validity&&m.validity.badInput)return!1;if(m=this.maybeCloneLockedElement(m,Q),d.isPhxChild(y)){let W=m.
getAttribute(be);return d.mergeAttrs(m,y,{exclude:[Ve]}),W!==""&&m.setAttribute(be,W),m.setAttribute(xe,this.rootID),d.applyStickyOperations(m),!1}return this.copyNestedPrivateLock(m,y),d.copyPrivates(
y,m),d.isPortalTemplate(y)?(_.push(()=>this.teleport(y,N)),m.content.replaceChildren(y.content.cloneNode(!0)),!1):Q&&m.type!=="hidden"&&!Z&&!y.hasAttribute(u)?(this.trackBeforeUpdated(m,y),d.mergeFocusedInput(
m,y),d.syncAttrsToProps(m),v.push(m),d.applyStickyOperations(m),!1):(Z&&m.blur(),d.isPhxUpdate(y,h,["append","prepend"])&&E.push(new Sa(m,y,y.getAttribute(h))),d.syncAttrsToProps(y),d.applyStickyOperations(
y),this.trackBeforeUpdated(m,y),m)}};vn(A,x,Y)};if(this.trackBeforeUpdated(s,s),i.time("morphdom",()=>{this.streams.forEach(([x,$,Y,m])=>{$.forEach(([y,Q,Z,W])=>{this.streamInserts[y]={ref:x,streamAt:Q,
limit:Z,reset:m,updateOnly:W}}),m!==void 0&&d.all(document,`[${Pt}="${x}"]`,y=>{this.removeStreamChildElement(y)}),Y.forEach(y=>{let Q=document.getElementById(y);Q&&this.removeStreamChildElement(Q)})}),
e&&d.all(this.container,`[${h}=${gi}]`).filter(x=>this.view.ownsElement(x)).forEach(x=>{Array.from(x.children).forEach($=>{this.removeStreamChildElement($,!0)})}),N(o,n);let A=0;for(;_.length>0&&A<5;){
let x=_.slice();_=[],x.forEach($=>$()),A++}this.view.portalElementIds.forEach(x=>{let $=document.getElementById(x);if($){let Y=$.getAttribute(Ie);Y&&(document.getElementById(Y)||($.remove(),this.onNodeDiscarded(
$),this.view.dropPortalElementId(x)))}})}),i.isDebugEnabled()&&(aa(r),la(this.streamInserts,r),Array.from(document.querySelectorAll("input[name=id]")).forEach(A=>{A instanceof HTMLInputElement&&A.form&&
r("dom.form-input-name-id",`Detected an input with name="id" inside a form! This will cause problems when patching the DOM.
`,{el:A},{attribution:"app"})})),E.length>0&&i.time("post-morph append/prepend restoration",()=>{E.forEach(A=>A.perform())}),i.silenceEvents(()=>d.restoreFocus(a,l,c)),d.dispatchEvent(document,"phx:up\
date"),b.forEach(A=>this.trackAfterAdded(A)),v.forEach(A=>this.trackAfterUpdated(A)),this.transitionPendingRemoves(),F){i.unload();let A=d.private(F,"submitter");if(A&&A.name&&o.contains(A)){let x=document.
createElement("input");x.type="hidden";let $=A.getAttribute("form");$&&x.setAttribute("form",$),x.name=A.name,x.value=A.value,A.parentElement.insertBefore(x,A)}Object.getPrototypeOf(F).submit.call(F)}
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
e.value,!e.isEqualNode(t)&&!this.liveSocket.isSameSelect(e,t))}skipCIDSibling(e){return e.nodeType===Node.ELEMENT_NODE&&e.hasAttribute(qs)}maybeCloneLockedElement(e,t){if(!e.hasAttribute(le))return e;
let i=new gn(e);if(!e.hasAttribute(j)||this.undoRef!==null&&i.isLockUndoneBy(this.undoRef))return e;d.applyStickyOperations(e);let n=e.hasAttribute(j)?d.private(e,j)||e.cloneNode(!0):null;return n?(d.
putPrivate(e,j,n),t?e:n):e}copyNestedPrivateLock(e,t){this.undoRef===null||!d.private(t,j)||d.putPrivate(e,j,d.private(t,j))}teleport(e,t){let i=e.getAttribute(yn),n=document.querySelector(i);if(!n)throw new Error(
"portal target with selector "+i+" not found");let s=e.content.firstElementChild;if(this.skipCIDSibling(s))return;if(!s?.id)throw new Error("phx-portal template must have a single root element with ID\
!");let r=document.getElementById(s.id),o;r?(n.contains(r)||n.appendChild(r),o=r):(o=document.createElementNS(s.namespaceURI,s.localName),n.appendChild(o)),s.setAttribute(qe,this.view.id),s.setAttribute(
Ie,e.id),t(o,s.cloneNode(!0),!0),s.removeAttribute(qe),s.removeAttribute(Ie),this.view.pushPortalElementId(s.id)}handleRuntimeHook(e,t){let i=e.getAttribute(vi),n=e.hasAttribute("nonce")?e.getAttribute(
"nonce"):null;if(e.hasAttribute("nonce")){let r=document.createElement("template");r.innerHTML=t,n=r.content.querySelector(`script[${vi}="${CSS.escape(i)}"]`)?.getAttribute("nonce")??null}let s=document.
createElement("script");return s.textContent=e.textContent,d.mergeAttrs(s,e,{isIgnored:!1}),n&&(s.nonce=n),e.replaceWith(s),s}},Fa=new Set(["area","base","br","col","command","embed","hr","img","input",
"keygen","link","meta","param","source","track","wbr"]),Na=new Set(["'",'"']),Gs=(e,t,i)=>{let n,s,r,o,a,l,c,h,f=e.match(/^(\s*(?:<!--.*?-->\s*)*)<([^\s\/>]+)/);if(f===null)throw new Error(`malformed \
html ${e}`);for(n=f[0].length,r=f[1],a=f[2],l=n,n;n<e.length&&e.charAt(n)!==">";n++)if(e.charAt(n)==="="){let u=e.slice(n-3,n)===" id";n++;let b=e.charAt(n);if(Na.has(b)){let v=n;for(n++,n;n<e.length&&
e.charAt(n)!==b;n++);if(u){c=e.slice(v+1,n);break}}}let p=e.length-1;for(s=!1;p>=r.length+a.length;){let u=e.charAt(p);if(s)u==="-"&&e.slice(p-3,p)==="<!-"?(s=!1,p-=4):p-=1;else if(u===">"&&e.slice(p-
2,p)==="--")s=!0,p-=3;else{if(u===">")break;p-=1}}o=e.slice(p+1,e.length);let g=Object.keys(t).map(u=>t[u]===!0?u:`${u}="${t[u]}"`).join(" ");if(i){let u=c?` id="${c}"`:"";Fa.has(a)?h=`<${a}${u}${g===
""?"":" "}${g}/>`:h=`<${a}${u}${g===""?"":" "}${g}></${a}>`}else{let u=e.slice(l,p+1);h=`<${a}${g===""?"":" "}${g}${u}`}return[h,r,o]},ki=class{constructor(e,t){this.html="",this.pending=[]}get length(){
let e=this.html.length;for(let t=0;t<this.pending.length;t++)e+=this.pending[t].length;return e}write(e){this.html+=e}toString(){return this.html}beginRoot(){this.pending.push(this.html),this.html=""}endRoot(e,t){
let[i,n,s]=Gs(this.html,e,t);this.html=this.pending.pop()+n+i+s}enter(e,t,i){}exit(){}beginKeyedEntry(e){}endKeyedEntry(){}},an=Symbol("all changed"),$a=class extends ki{constructor(e,t){super(e,t),this.
frames=[],this.cursors=[],this.diff=this.cursorFor(e,t)}static preMerge(e){return zs(e)}cursorFor(e,t){if(e)return t===null?e:e[q]&&e[q][t]}onEnter(e){}onExit(e){}currentDiff(){return this.cursors.length>
0?this.cursors[this.cursors.length-1]:this.diff}enter(e,t,i){let n=this.diffFor(this.currentDiff(),t),s={node:e,index:t,statics:i,changed:n!==void 0};this.cursors.push(n),this.frames.push(s),this.onEnter(
s)}exit(){this.cursors.pop(),this.onExit(this.frames.pop())}beginKeyedEntry(e){this.cursors.push(this.keyedEntry(this.currentDiff(),e))}endKeyedEntry(){this.cursors.pop()}keyedEntry(e,t){let i=this.diffFor(
e,I);if(i===an||i===void 0)return i;let n=i[t];return Array.isArray(n)?n[1]:typeof n=="number"?void 0:n}diffFor(e,t){if(e!=null)return e===an||e[ie]!==void 0?an:e[t]}},Ns=class{static extract(e){let{[Cs]:t,
[xs]:i,[Rs]:n}=e;return delete e[Cs],delete e[xs],delete e[Rs],{diff:e,title:n,reply:t||null,events:i||[]}}constructor(e,t,i=()=>ki){this.viewId=e,this.rendered={},this.magicId=0,this.bufferClass=i,this.
initialMerge=!0,this.mergeDiff(t),this.initialMerge=!1}parentViewId(){return this.viewId}toString(e){let{buffer:t,streams:i}=this.recursiveToString(this.rendered,this.rendered[q],e,!0,{},null);return{
buffer:t,streams:i}}recursiveToString(e,t=e[q],i,n,s,r){i=i?new Set(i):null;let o=this.bufferClass(),[a,l]=this.bufferPreMerge,c=new o(a===o?l:void 0,r),h={buffer:c,components:t,onlyCids:i,streams:new Set};
return this.toOutputBuffer(e,null,h,n,s),{buffer:c.toString(),streams:h.streams}}componentCIDs(e){return Object.keys(e[q]||{}).map(t=>parseInt(t))}isComponentOnlyDiff(e){return e[q]?Object.keys(e).length===
1:!1}getComponent(e,t){return e[q][t]}resetRender(e){this.rendered[q][e]&&(this.rendered[q][e].reset=!0)}mergeDiff(e){let t=this.bufferClass();this.bufferPreMerge=[t,!this.initialMerge&&t.preMerge?t.preMerge(
e):void 0];let i=e[q],n={};if(delete e[q],this.rendered=this.mutableMerge(this.rendered,e),this.rendered[q]=this.rendered[q]||{},i){let s=this.rendered[q];for(let r in i)i[r]=this.cachedFindComponent(
r,i[r],s,i,n);for(let r in i)s[r]=i[r];e[q]=i}}cachedFindComponent(e,t,i,n,s){if(s[e])return s[e];{let r,o,a=t[ie];if(Me(a)){let l;a>0?l=this.cachedFindComponent(a,n[a],i,n,s):l=i[-a],o=l[ie],r=this.cloneMerge(
l,t,!0),r[ie]=o}else r=t[ie]!==void 0||i[e]===void 0?t:this.cloneMerge(i[e],t,!1);return s[e]=r,r}}mutableMerge(e,t){return t[ie]!==void 0?t:(this.doMutableMerge(e,t),e)}doMutableMerge(e,t){if(t[I])this.
mergeKeyed(e,t);else for(let i in t){let n=t[i],s=e[i];$e(n)&&n[ie]===void 0&&$e(s)?this.doMutableMerge(s,n):e[i]=n}e[rn]&&(e.newRender=!0)}clone(e){return zs(e)}mergeKeyed(e,t){let i=t[I][Ts]&&this.clone(
e);if(Object.entries(t[I]).forEach(([n,s])=>{if(!(n===ge||n===Ts))if(Array.isArray(s)){let[r,o]=s;e[I][n]=i[I][r],this.doMutableMerge(e[I][n],o)}else if(typeof s=="number"){let r=s;e[I][n]=i[I][r]}else
typeof s=="object"&&(e[I][n]||(e[I][n]={}),this.doMutableMerge(e[I][n],s))}),t[I][ge]<e[I][ge])for(let n=t[I][ge];n<e[I][ge];n++)delete e[I][n];e[I][ge]=t[I][ge],t[st]&&(e[st]=t[st]),t[Le]&&(e[Le]=t[Le])}cloneMerge(e,t,i){
let n;if(t[I])n=this.clone(e),this.mergeKeyed(n,t),i&&this.pruneInternalIds(n);else{n={...e,...t};for(let s in n){let r=t[s],o=e[s];$e(r)&&r[ie]===void 0&&$e(o)?n[s]=this.cloneMerge(o,r,i):r===void 0&&
$e(o)&&(n[s]=this.cloneMerge(o,{},i))}}return i?this.deleteInternalIds(n):e[rn]&&(n.newRender=!0),n}pruneInternalIds(e){for(let t in e)$e(e[t])&&this.pruneInternalIds(e[t]);this.deleteInternalIds(e)}deleteInternalIds(e){
delete e.magicId,delete e.newRender}componentToString(e){let{buffer:t,streams:i}=this.recursiveCIDToString(this.rendered[q],e,null),[n,s,r]=Gs(t,{});return{buffer:n,streams:i}}pruneCIDs(e){e.forEach(t=>delete this.
rendered[q][t])}get(){return this.rendered}isNewFingerprint(e={}){return!!e[ie]}templateStatic(e,t){return typeof e=="number"?t[e]:e}nextMagicID(){return this.magicId++,`m${this.magicId}-${this.parentViewId()}`}toOutputBuffer(e,t,i,n,s={}){
if(e[I])return this.comprehensionToBuffer(e,t,i,n);e[Le]&&(t=e[Le],delete e[Le]);let{[ie]:r}=e;r=this.templateStatic(r,t),e[ie]=r;let o=e[rn];if(o&&i.buffer.beginRoot(),n&&o&&!e.magicId&&(e.newRender=
!0,e.magicId=this.nextMagicID()),this.dynamicsToBuffer(e,r,t,i,n),o){let a=!1,l;n||e.magicId?(a=n&&!e.newRender,l={[hn]:e.magicId,...s}):l=s,a&&(l[qs]=!0),i.buffer.endRoot(l,a),e.newRender=!1}}dynamicsToBuffer(e,t,i,n,s){
let r=n.buffer;for(let o=0;o<t.length-1;o++)r.write(t[o]),r.enter(e,o,t),this.dynamicToBuffer(e[o],i,n,s),r.exit();r.write(t[t.length-1])}comprehensionToBuffer(e,t,i,n){let s=t||e[Le],r=this.templateStatic(
e[ie],t);e[ie]=r,delete e[Le];for(let o=0;o<e[I][ge];o++)i.buffer.beginKeyedEntry(o),this.dynamicsToBuffer(e[I][o],r,s,i,n),i.buffer.endKeyedEntry();if(e[st]){let o=e[st],[a,l,c,h]=o;(e[I][ge]>0||c.length>
0||h)&&(delete e[st],e[I]={[ge]:0},i.streams.add(o))}}dynamicToBuffer(e,t,i,n){if(typeof e=="number"){let{buffer:s,streams:r}=this.recursiveCIDToString(i.components,e,i.onlyCids);i.buffer.write(s);for(let o of r)
i.streams.add(o)}else $e(e)?this.toOutputBuffer(e,t,i,n,{}):i.buffer.write(e)}recursiveCIDToString(e,t,i){if(e[t]){let n=e[t],s={[he]:t,[lt]:this.viewId},r=i&&!i.has(t);n.newRender=!r,n.magicId=`c${t}\
-${this.parentViewId()}`;let o=!n.reset,{buffer:a,streams:l}=this.recursiveToString(n,e,i,o,s,t);return delete n.reset,{buffer:a,streams:l}}else throw ve("render.missing-component",`no component for C\
ID ${t}`,{cid:t,components:e},{viewId:this.viewId,attribution:"internal"}),new Error("Cannot continue render due to missing component: "+t)}},Dt=[],$s=200,ja={exec(e,t,i,n,s,r){let[o,a]=r||[null,{callback:r&&
r.callback}];(Array.isArray(i)?i:typeof i=="string"&&i.startsWith("[")?JSON.parse(i):[[o,a]]).forEach(([c,h])=>{c===o&&(h={...a,...h},h.callback=h.callback||a.callback),this.filterToEls(n.liveSocket,s,
h).forEach(f=>{this[`exec_${c}`](e,t,i,n,s,f,h)})})},isVisible(e){return!!(e.offsetWidth||e.offsetHeight||e.getClientRects().length>0)},isInViewport(e){let t=e.getBoundingClientRect(),i=window.innerHeight||
document.documentElement.clientHeight,n=window.innerWidth||document.documentElement.clientWidth;return t.right>0&&t.bottom>0&&t.left<n&&t.top<i},exec_exec(e,t,i,n,s,r,{attr:o,to:a}){let l=r.getAttribute(
o);if(!l)throw new Error(`expected ${o} to contain JS command on "${a}"`);n.liveSocket.execJS(r,l,t)},exec_dispatch(e,t,i,n,s,r,{event:o,detail:a,bubbles:l,blocking:c}){if(a=a||{},a.dispatcher=s,c){let h=new Promise(
(f,p)=>{a.done=f});n.liveSocket.asyncTransition(h)}d.dispatchEvent(r,o,{detail:a,bubbles:l})},exec_push(e,t,i,n,s,r,o){let{event:a,data:l,target:c,page_loading:h,loading:f,value:p,dispatcher:g,callback:u}=o,
b={loading:f,value:p,target:c,page_loading:!!h,originalEvent:e},v=t==="change"&&g?g:s,E=c||v.getAttribute(n.binding("target"))||v,_=(F,N)=>{if(F.isConnected())if(t==="change"){let{newCid:A,_target:x}=o;
x=x||(d.isFormAssociated(s)?s.name:void 0),x&&(b._target=x),F.pushInput(s,N,A,a||i,b,u)}else if(t==="submit"){let{submitter:A}=o;F.submitForm(s,N,a||i,A,b,u)}else F.pushEvent(t,s,N,a||i,l,b,u)};o.targetView&&
o.targetCtx?_(o.targetView,o.targetCtx):n.withinTargets(E,_)},exec_navigate(e,t,i,n,s,r,{href:o,replace:a}){n.liveSocket.historyRedirect(e,o,a?"replace":"push",null,s)},exec_patch(e,t,i,n,s,r,{href:o,
replace:a}){n.liveSocket.pushHistoryPatch(e,o,a?"replace":"push",s)},exec_focus(e,t,i,n,s,r){ne.attemptFocus(r),window.requestAnimationFrame(()=>{window.requestAnimationFrame(()=>ne.attemptFocus(r))})},
exec_focus_first(e,t,i,n,s,r){ne.focusFirstInteractive(r)||ne.focusFirst(r),window.requestAnimationFrame(()=>{window.requestAnimationFrame(()=>ne.focusFirstInteractive(r)||ne.focusFirst(r))})},exec_push_focus(e,t,i,n,s,r){
n.isDestroyed()||Dt.push({el:r||s,view:n})},exec_pop_focus(e,t,i,n,s,r){if(n.isDestroyed())return;let o=Dt.pop();if(o){let{el:a}=o;a.focus(),window.requestAnimationFrame(()=>{window.requestAnimationFrame(
()=>a.focus())})}},dropFocus(e){let t=0;for(let i=Dt.length-1;i>=0;i--)Dt[i].view===e&&(Dt.splice(i,1),t++);return t},exec_add_class(e,t,i,n,s,r,{names:o,transition:a,time:l,blocking:c}){this.addOrRemoveClasses(
r,o,[],a,l,n,c)},exec_remove_class(e,t,i,n,s,r,{names:o,transition:a,time:l,blocking:c}){this.addOrRemoveClasses(r,[],o,a,l,n,c)},exec_toggle_class(e,t,i,n,s,r,{names:o,transition:a,time:l,blocking:c}){
this.toggleClasses(r,o,a,l,n,c)},exec_toggle_attr(e,t,i,n,s,r,{attr:[o,a,l]}){this.toggleAttr(r,o,a,l)},exec_ignore_attrs(e,t,i,n,s,r,{attrs:o}){this.ignoreAttrs(r,o)},exec_transition(e,t,i,n,s,r,{time:o,
transition:a,blocking:l}){this.addOrRemoveClasses(r,[],[],a,o,n,l)},exec_toggle(e,t,i,n,s,r,{display:o,ins:a,outs:l,time:c,blocking:h}){this.toggle(t,n,r,o,a,l,c,h)},exec_show(e,t,i,n,s,r,{display:o,transition:a,
time:l,blocking:c}){this.show(t,n,r,o,a,l,c)},exec_hide(e,t,i,n,s,r,{display:o,transition:a,time:l,blocking:c}){this.hide(t,n,r,o,a,l,c)},exec_set_attr(e,t,i,n,s,r,{attr:[o,a]}){this.setOrRemoveAttrs(
r,[[o,a]],[])},exec_remove_attr(e,t,i,n,s,r,{attr:o}){this.setOrRemoveAttrs(r,[],[o])},ignoreAttrs(e,t){d.putPrivate(e,"JS:ignore_attrs",{apply:(i,n)=>{let s=Array.from(Reflect.get(Object.getPrototypeOf(
i),"attributes",i)),r=s.map(o=>o.name);Array.from(Reflect.get(Object.getPrototypeOf(n),"attributes",n)).filter(o=>!r.includes(o.name)).forEach(o=>{d.attributeIgnored(o,t)&&n.removeAttribute(o.name)}),
s.forEach(o=>{d.attributeIgnored(o,t)&&n.setAttribute(o.name,o.value)})}})},onBeforeElUpdated(e,t){let i=d.private(e,"JS:ignore_attrs");i&&i.apply(e,t)},show(e,t,i,n,s,r,o){this.isVisible(i)||this.toggle(
e,t,i,n,s,null,r,o)},hide(e,t,i,n,s,r,o){this.isVisible(i)&&this.toggle(e,t,i,n,null,s,r,o)},toggle(e,t,i,n,s,r,o,a){o=o??$s;let[l,c,h]=s||[[],[],[]],[f,p,g]=r||[[],[],[]];if(l.length>0||f.length>0)if(this.
isVisible(i)){let u=()=>{this.addOrRemoveClasses(i,p,l.concat(c).concat(h)),window.requestAnimationFrame(()=>{this.addOrRemoveClasses(i,f,[]),window.requestAnimationFrame(()=>this.addOrRemoveClasses(i,
g,p))})},b=()=>{this.addOrRemoveClasses(i,[],f.concat(g)),d.putSticky(i,"toggle",v=>v.style.display="none"),i.dispatchEvent(new Event("phx:hide-end"))};i.dispatchEvent(new Event("phx:hide-start")),a===
!1?(u(),setTimeout(b,o)):t.transition(o,u,b)}else{if(e==="remove")return;let u=()=>{this.addOrRemoveClasses(i,c,f.concat(p).concat(g));let v=n||this.defaultDisplay(i);window.requestAnimationFrame(()=>{
this.addOrRemoveClasses(i,l,[]),window.requestAnimationFrame(()=>{d.putSticky(i,"toggle",E=>E.style.display=v),this.addOrRemoveClasses(i,h,c)})})},b=()=>{this.addOrRemoveClasses(i,[],l.concat(h)),i.dispatchEvent(
new Event("phx:show-end"))};i.dispatchEvent(new Event("phx:show-start")),a===!1?(u(),setTimeout(b,o)):t.transition(o,u,b)}else this.isVisible(i)?window.requestAnimationFrame(()=>{i.dispatchEvent(new Event(
"phx:hide-start")),d.putSticky(i,"toggle",u=>u.style.display="none"),i.dispatchEvent(new Event("phx:hide-end"))}):window.requestAnimationFrame(()=>{i.dispatchEvent(new Event("phx:show-start"));let u=n||
this.defaultDisplay(i);d.putSticky(i,"toggle",b=>b.style.display=u),i.dispatchEvent(new Event("phx:show-end"))})},toggleClasses(e,t,i,n,s,r){window.requestAnimationFrame(()=>{let[o,a]=d.getSticky(e,"c\
lasses",[[],[]]),l=t.filter(h=>o.indexOf(h)<0&&!e.classList.contains(h)),c=t.filter(h=>a.indexOf(h)<0&&e.classList.contains(h));this.addOrRemoveClasses(e,l,c,i,n,s,r)})},toggleAttr(e,t,i,n){e.hasAttribute(
t)?n!==void 0?e.getAttribute(t)===i?this.setOrRemoveAttrs(e,[[t,n]],[]):this.setOrRemoveAttrs(e,[[t,i]],[]):this.setOrRemoveAttrs(e,[],[t]):this.setOrRemoveAttrs(e,[[t,i]],[])},addOrRemoveClasses(e,t,i,n,s,r,o){
s=s??$s;let[a,l,c]=n||[[],[],[]];if(a.length>0){let h=()=>{this.addOrRemoveClasses(e,l,[].concat(a).concat(c)),window.requestAnimationFrame(()=>{this.addOrRemoveClasses(e,a,[]),window.requestAnimationFrame(
()=>this.addOrRemoveClasses(e,c,l))})},f=()=>this.addOrRemoveClasses(e,t.concat(c),i.concat(a).concat(l));o===!1?(h(),setTimeout(f,s)):r.transition(s,h,f);return}window.requestAnimationFrame(()=>{let[
h,f]=d.getSticky(e,"classes",[[],[]]),p=t.filter(v=>h.indexOf(v)<0&&!e.classList.contains(v)),g=i.filter(v=>f.indexOf(v)<0&&e.classList.contains(v)),u=h.filter(v=>i.indexOf(v)<0).concat(p),b=f.filter(
v=>t.indexOf(v)<0).concat(g);d.putSticky(e,"classes",v=>(v.classList.remove(...b),v.classList.add(...u),[u,b]))})},setOrRemoveAttrs(e,t,i){let[n,s]=d.getSticky(e,"attrs",[[],[]]),r=t.map(([l,c])=>l).concat(
i),o=n.filter(([l,c])=>!r.includes(l)).concat(t),a=s.filter(l=>!r.includes(l)).concat(i);t.some(([l,c])=>l==="id"&&e.getAttribute("id")!==c)&&d.putPrivate(e,"clientsideIdAttribute",!0),d.putSticky(e,"\
attrs",l=>(a.forEach(c=>l.removeAttribute(c)),o.forEach(([c,h])=>l.setAttribute(c,h)),[o,a]))},hasAllClasses(e,t){return t.every(i=>e.classList.contains(i))},isToggledOut(e,t){return!this.isVisible(e)||
this.hasAllClasses(e,t)},filterToEls(e,t,{to:i}){let n=()=>{if(typeof i=="string")return document.querySelectorAll(i);if(i.closest){let s=t.closest(i.closest);return s?[s]:[]}else if(i.inner)return t.
querySelectorAll(i.inner)};return i?e.jsQuerySelectorAll(t,i,n):[t]},defaultDisplay(e){return{tr:"table-row",td:"table-cell"}[e.tagName.toLowerCase()]||"block"},transitionClasses(e){if(!e)return null;
let[t,i,n]=Array.isArray(e)?e:[e.split(" "),[],[]];return t=Array.isArray(t)?t:t.split(" "),i=Array.isArray(i)?i:i.split(" "),n=Array.isArray(n)?n:n.split(" "),[t,i,n]}},C=ja,Ys=(e,t)=>({exec(i,n){e.execJS(
i,n,t)},show(i,n={}){let s=e.owner(i);C.show(t,s,i,n.display,C.transitionClasses(n.transition),n.time,n.blocking)},hide(i,n={}){let s=e.owner(i);C.hide(t,s,i,null,C.transitionClasses(n.transition),n.time,
n.blocking)},toggle(i,n={}){let s=e.owner(i),r=C.transitionClasses(n.in),o=C.transitionClasses(n.out);C.toggle(t,s,i,n.display,r,o,n.time,n.blocking)},addClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(
" "),o=e.owner(i);C.addOrRemoveClasses(i,r,[],C.transitionClasses(s.transition),s.time,o,s.blocking)},removeClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(" "),o=e.owner(i);C.addOrRemoveClasses(i,[],
r,C.transitionClasses(s.transition),s.time,o,s.blocking)},toggleClass(i,n,s={}){let r=Array.isArray(n)?n:n.split(" "),o=e.owner(i);C.toggleClasses(i,r,C.transitionClasses(s.transition),s.time,o,s.blocking)},
transition(i,n,s={}){let r=e.owner(i);C.addOrRemoveClasses(i,[],[],C.transitionClasses(n),s.time,r,s.blocking)},setAttribute(i,n,s){C.setOrRemoveAttrs(i,[[n,s]],[])},removeAttribute(i,n){C.setOrRemoveAttrs(
i,[],[n])},toggleAttribute(i,n,s,r){C.toggleAttr(i,n,s,r)},push(i,n,s={}){e.withinOwners(i,r=>{let{value:o,...a}=s,l=o||{},c=new CustomEvent("phx:exec",{detail:{sourceElement:i}});C.exec(c,t,n,r,i,["p\
ush",{data:l,...a}])})},navigate(i,n={}){_s(i,"navigate");let s=new CustomEvent("phx:exec");e.historyRedirect(s,i,n.replace?"replace":"push",null,null)},patch(i,n={}){_s(i,"patch");let s=new CustomEvent(
"phx:exec");e.pushHistoryPatch(s,i,n.replace?"replace":"push",null)},ignoreAttributes(i,n){C.ignoreAttrs(i,Array.isArray(n)?n:[n])}}),ln="hookId",js="deadHook",Ua=1,je=class Qs{get liveSocket(){return this.
__liveSocket()}static makeID(){return Ua++}static elementID(t){return d.private(t,ln)}static deadHook(t){return d.private(t,js)===!0}constructor(t,i,n){if(this.el=i,this.__attachView(t),this.__listeners=
new Set,this.__isDisconnected=!1,d.putPrivate(this.el,ln,Qs.makeID()),t&&t.isDead&&d.putPrivate(this.el,js,!0),n){let s=new Set(["el","liveSocket","__view","__listeners","__isDisconnected","constructo\
r","js","pushEvent","pushEventTo","handleEvent","removeHandleEvent","upload","uploadTo","__mounted","__updated","__beforeUpdate","__destroyed","__reconnected","__disconnected","__cleanup__"]);for(let o in n)
Object.prototype.hasOwnProperty.call(n,o)&&(this[o]=n[o],s.has(o)&&console.warn(`Hook object for element #${i.id} overwrites core property '${o}'!`));["mounted","beforeUpdate","updated","destroyed","d\
isconnected","reconnected"].forEach(o=>{n[o]&&typeof n[o]=="function"&&(this[o]=n[o])})}}__attachView(t){t?(this.__view=()=>t,this.__liveSocket=()=>t.liveSocket):(this.__view=()=>{throw new Error(`hoo\
k not yet attached to a live view: ${this.el.outerHTML}`)},this.__liveSocket=()=>{throw new Error(`hook not yet attached to a live view: ${this.el.outerHTML}`)})}mounted(){}beforeUpdate(t){}updated(){}destroyed(){}disconnected(){}reconnected(){}__mounted(){
this.mounted()}__updated(){this.updated()}__beforeUpdate(t){this.beforeUpdate(t)}__destroyed(){this.destroyed(),d.deletePrivate(this.el,ln)}__reconnected(){this.__isDisconnected&&(this.__isDisconnected=
!1,this.reconnected())}__disconnected(){this.__isDisconnected||(this.__isDisconnected=!0,this.disconnected())}js(){return{...Ys(this.__view().liveSocket,"hook"),exec:t=>{this.__view().liveSocket.execJS(
this.el,t,"hook")}}}pushEvent(t,i,n){let s=this.__view().pushHookEvent(this.el,null,t,i||{});if(n===void 0)return s.then(({reply:r})=>r);s.then(({reply:r,ref:o})=>n(r,o),()=>{})}pushEventTo(t,i,n,s){if(s===
void 0){let r=[];this.__view().withinTargets(t,(a,l)=>{r.push({view:a,targetCtx:l})});let o=r.map(({view:a,targetCtx:l})=>a.pushHookEvent(this.el,l,i,n||{}));return Promise.allSettled(o)}this.__view().
withinTargets(t,(r,o)=>{r.pushHookEvent(this.el,o,i,n||{}).then(({reply:a,ref:l})=>s(a,l),()=>{})})}handleEvent(t,i){let n={event:t,callback:s=>i(s.detail)};return window.addEventListener(`phx:${t}`,n.
callback),this.__listeners.add(n),n}removeHandleEvent(t){window.removeEventListener(`phx:${t.event}`,t.callback),this.__listeners.delete(t)}upload(t,i){return this.__view().dispatchUploads(null,t,i)}uploadTo(t,i,n){
return this.__view().withinTargets(t,(s,r)=>{s.dispatchUploads(r,i,n)})}__cleanup__(){this.__listeners.forEach(t=>this.removeHandleEvent(t))}},Ba=(e,t)=>{let i=e.endsWith("[]"),n=i?e.slice(0,-2):e;return n=
n.replace(/([^\[\]]+)(\]?$)/,`${t}$1$2`),i&&(n+="[]"),n},Va=class Zs{static closestView(t){let i=t.closest(Nt);return i?d.private(i,"view"):null}constructor(t,i,n,s=null,r=null){this.rendered=null,this.
isDead=!1,this.liveSocket=i,this.flash=s,this.parent=n,this.root=n?n.root:this,this.el=t;let o=d.private(this.el,"view");if(o!==void 0&&o.isDead!==!0)throw this.logError("view.duplicate-binding",`The \
DOM element for this view has already been bound to a view.

        An element can only ever be associated with a single view!
        Please ensure that you are not trying to initialize multiple LiveSockets on the same page.
        This could happen if you're accidentally trying to render your root layout more than once.
        Ensure that the template set on the LiveView is different than the root layout.
      `,{view:o},{attribution:"app"}),new Error("Cannot bind multiple views to the same DOM element.");d.putPrivate(this.el,"view",this),this.id=this.el.id,this.el.setAttribute(xe,this.root.id),this.ref=
0,this.lastAckRef=null,this.childJoins=0,this.loaderTimer=null,this.disconnectedTimer=null,this.pendingDiffs=[],this.pendingForms=new Set,this.activeUploaders=new Set,this.redirect=!1,this.href=null,this.
joinCount=this.parent?this.parent.joinCount-1:0,this.joinAttempts=0,this.joinPending=!0,this.destroyed=!1,this.joinCallback=function(a){a&&a()},this.stopCallback=function(){},this.pendingJoinOps=[],this.
viewHooks={},this.formSubmits=[],this.children=this.parent?null:{},this.root.children[this.id]={},this.formsForRecovery={},this.channel=this.liveSocket.channel(`lv:${this.id}`,()=>{let a=this.href&&this.
expandURL(this.href);return{redirect:this.redirect?a:void 0,url:this.redirect?void 0:a||void 0,params:this.connectParams(r),session:this.getSession(),static:this.getStatic(),flash:this.flash??void 0,sticky:this.
el.hasAttribute(fn)}}),this.portalElementIds=new Set}setHref(t){this.href=t}setRedirect(t){this.redirect=!0,this.href=t}isMain(){return this.el.hasAttribute(wn)}connectParams(t){let i=this.liveSocket.
params(this.el),n=d.all(document,`[${this.binding(Uo)}]`).map(s=>"src"in s&&s.src||"href"in s&&s.href).filter(s=>typeof s=="string");return n.length>0&&(i._track_static=n),i._mounts=this.joinCount,i._mount_attempts=
this.joinAttempts,i._live_referer=t??void 0,this.joinAttempts++,i}isConnected(){return this.channel.canPush()}getSession(){return this.el.getAttribute(be)}getStatic(){let t=this.el.getAttribute(Ve);return t===
""?null:t}destroy(t=function(){}){C.dropFocus(this),this.destroyAllChildren(),this.destroyPortalElements(),this.destroyed=!0,this.activeUploaders.forEach(n=>n.cancel()),this.activeUploaders.clear(),d.
deletePrivate(this.el,"view"),delete this.root.children[this.id],this.parent&&delete this.root.children[this.parent.id][this.id],this.loaderTimer!=null&&clearTimeout(this.loaderTimer);let i=()=>{t();for(let n in this.
viewHooks)this.destroyHook(this.viewHooks[n])};d.markPhxChildDestroyed(this.el),this.log("destroyed",()=>["the child has been removed from the parent"],{code:"view.child-destroyed"}),this.channel.leave().
receive("ok",i).receive("error",i).receive("timeout",i)}setContainerClasses(...t){this.el.classList.remove(gs,Fe,nt,vs,_t),this.el.classList.add(...t)}showLoader(t){if(this.loaderTimer!=null&&clearTimeout(
this.loaderTimer),t)this.loaderTimer=setTimeout(()=>this.showLoader(),t);else{for(let i in this.viewHooks)this.viewHooks[i].__disconnected();this.setContainerClasses(Fe)}}execAll(t){d.all(this.el,`[${t}\
]`,i=>this.liveSocket.execJS(i,i.getAttribute(t)))}hideLoader(){this.loaderTimer!=null&&clearTimeout(this.loaderTimer),this.disconnectedTimer!=null&&clearTimeout(this.disconnectedTimer),this.setContainerClasses(
gs),this.execAll(this.binding("connected"))}triggerReconnected(){for(let t in this.viewHooks)this.viewHooks[t].__reconnected()}log(t,i,n){this.liveSocket.log(this,t,i,n)}logError(t,i,n,s={attribution:"\
unknown"}){ve(t,i,n,{viewId:this.id??this.el.id,...s})}transition(t,i,n=function(){}){this.liveSocket.transition(t,i,n)}withinTargets(t,i,n=document){if(t instanceof HTMLElement||t instanceof SVGElement)
return this.liveSocket.owner(t,s=>i(s,t));if(Me(t))d.findComponent(this.id,t,n)?i(this,typeof t=="number"?t:parseInt(t)):this.logError("event.missing-component-target",`no component found matching phx\
-target of ${t}`,{target:t});else{let s=Array.from(n.querySelectorAll(t));s.length===0&&this.logError("event.missing-selector-target",`nothing found matching the phx-target selector "${t}"`,{target:t},
{attribution:"app"}),s.forEach(r=>this.liveSocket.owner(r,o=>i(o,r)))}}applyDiff(t,i,n){let s=bi(i);this.log(t,()=>["received diff",s],{code:`view.diff-${t}`,metadata:()=>({diff:s})});let{diff:r,reply:o,
events:a,title:l}=Ns.extract(i),c=a.reduce((f,p)=>(p.length===3&&p[2]==!0?f.pre.push(p.slice(0,-1)):f.post.push(p),f),{pre:[],post:[]});this.liveSocket.dispatchEvents(c.pre);let h=()=>{n({diff:r,reply:o,
events:c.post}),(typeof l=="string"||t=="mount"&&this.isMain())&&window.requestAnimationFrame(()=>d.putTitle(l))};"onDocumentPatch"in this.liveSocket.domCallbacks?this.liveSocket.triggerDOM("onDocumen\
tPatch",[h]):h()}onJoin(t){let{rendered:i,container:n,liveview_version:s,pid:r}=t;if(n){let[o,a]=n;this.el=d.replaceRootContainer(this.el,o,a),d.putPrivate(this.el,"view",this)}this.childJoins=0,this.
joinPending=!0,this.flash=null,this.root===this&&(this.formsForRecovery=this.getFormsForRecovery()),this.isMain()&&window.history.state===null&&te.pushState("replace",{type:"patch",id:this.id,position:this.
liveSocket.currentHistoryPosition}),s!==this.liveSocket.version()&&console.warn(`LiveView asset version mismatch. JavaScript version ${this.liveSocket.version()} vs. server ${s}. To avoid issues, plea\
se ensure that your assets use the same version as the server.`),r&&this.el.setAttribute(Ko,r),te.dropLocal(this.liveSocket.localStorage,window.location.pathname,Us),this.applyDiff("mount",i,({diff:o,
events:a})=>{this.rendered=new Ns(this.id,o,()=>this.liveSocket.RenderingBuffer);let[l,c]=this.renderContainer(null,"join");this.dropPendingRefs(),this.joinCount++,this.joinAttempts=0,this.maybeRecoverForms(
l,()=>{this.onJoinComplete(t,l,c,a)})})}dropPendingRefs(){d.all(document,`[${le}="${this.refSrc()}"]`,t=>{t.removeAttribute(ct),t.removeAttribute(le),t.removeAttribute(j)})}onJoinComplete({live_patch:t},i,n,s){
if(this.joinCount>1||this.parent&&!this.parent.isJoinPending())return this.applyJoinPatch(t,i,n,s);d.findPhxChildrenInFragment(i,this.id).filter(o=>{let a=o.id&&this.el.querySelector(`[id="${o.id}"]`),
l=a&&a.getAttribute(Ve);return l&&o.setAttribute(Ve,l),a&&a.setAttribute(xe,this.root.id),this.joinChild(o)}).length===0?this.parent?(this.root.pendingJoinOps.push([this,()=>this.applyJoinPatch(t,i,n,
s)]),this.parent.ackJoin(this)):(this.onAllChildJoinsComplete(),this.applyJoinPatch(t,i,n,s)):this.root.pendingJoinOps.push([this,()=>this.applyJoinPatch(t,i,n,s)])}attachTrueDocEl(){let t=d.byId(this.
id);if(!t)throw new Error("unable to find root element for view");this.el=t,d.putPrivate(this.el,"view",this),this.el.setAttribute(xe,this.root.id)}execNewMounted(t=document){let i=this.binding(dn),n=this.
binding(un);this.all(t,`[${i}], [${n}]`,s=>{d.maintainPrivateHooks(s,s,i,n),this.maybeAddNewHook(s)}),this.all(t,`[${this.binding(Ne)}], [data-phx-${Ne}]`,s=>{this.maybeAddNewHook(s)}),this.all(t,`[${this.
binding(Es)}]`,s=>{this.maybeMounted(s)})}all(t,i,n){d.all(t,i,s=>{this.ownsElement(s)&&n(s)})}applyJoinPatch(t,i,n,s){this.joinCount>1&&this.pendingJoinOps.length&&(this.pendingJoinOps.forEach(o=>typeof o==
"function"&&o()),this.pendingJoinOps=[]),this.attachTrueDocEl();let r=new at(this,this.el,i,n,null);if(r.markPrunableContentForRemoval(),this.performPatch(r,!1,!0),this.joinNewChildren(),this.execNewMounted(),
this.joinPending=!1,this.liveSocket.dispatchEvents(s),this.applyPendingUpdates(),t){let{kind:o,to:a}=t;this.liveSocket.historyPatch(a,o)}this.hideLoader(),this.joinCount>1&&this.triggerReconnected(),this.
stopCallback()}triggerBeforeUpdateHook(t,i){this.liveSocket.triggerDOM("onBeforeElUpdated",[t,i]);let n=this.getHook(t),s=n&&d.isIgnored(t,this.binding(Ei));if(n&&!t.isEqualNode(i)&&!(s&&ha(t.dataset,
i.dataset)))return n.__beforeUpdate(i),n}maybeMounted(t){let i=t.getAttribute(this.binding(Es)),n=i&&d.private(t,"mounted");i&&!n&&(this.liveSocket.execJS(t,i),d.putPrivate(t,"mounted",!0))}maybeAddNewHook(t){
let i=this.addHook(t);i&&i.__mounted()}performPatch(t,i,n=!1){let s=[],r=!1,o=new Set,a=new Set;this.liveSocket.triggerDOM("onPatchStart",[t.targetContainer]),t.afterAdded(h=>{this.liveSocket.triggerDOM(
"onNodeAdded",[h]);let f=this.binding(dn),p=this.binding(un);d.maintainPrivateHooks(h,h,f,p),this.maybeAddNewHook(h),h.getAttribute&&this.maybeMounted(h)}),t.afterPhxChildAdded(h=>{d.isPhxSticky(h)?this.
liveSocket.joinRootViews():r=!0});let l=this.binding(Ne),c=`data-phx-${Ne}`;return t.beforeUpdated((h,f)=>{let p=this.triggerBeforeUpdateHook(h,f);p?h.hasAttribute(l)&&h.getAttribute(l)!==f.getAttribute(
l)?(this.destroyHook(p),f.getAttribute(l)&&a.add(f.id)):o.add(h.id):f.id&&f.getAttribute&&!this.getHook(h)&&(f.getAttribute(l)||f.getAttribute(c))&&a.add(f.id),C.onBeforeElUpdated(h,f)}),t.afterUpdated(
h=>{if(o.has(h.id)){let f=this.getHook(h);f&&f.__updated()}else a.has(h.id)&&this.maybeAddNewHook(h)}),t.afterDiscarded(h=>{h.nodeType===Node.ELEMENT_NODE&&s.push(h)}),t.afterTransitionsDiscarded(h=>this.
afterElementsRemoved(h,i)),t.perform(n),this.afterElementsRemoved(s,i),this.liveSocket.triggerDOM("onPatchEnd",[t.targetContainer]),r}afterElementsRemoved(t,i){let n=[];t.forEach(s=>{let r=d.all(s,`[${lt}\
="${this.id}"][${he}]`),o=d.all(s,`[${this.binding(Ne)}], [data-phx-hook]`);r.concat(s).forEach(a=>{let l=this.componentID(a);Me(l)&&n.indexOf(l)===-1&&a.getAttribute(lt)===this.id&&n.push(l)}),o.concat(
s).forEach(a=>{let l=this.getHook(a);l&&this.destroyHook(l)})}),i&&this.maybePushComponentsDestroyed(n)}joinNewChildren(){d.findPhxChildren(document,this.id).forEach(t=>this.joinChild(t))}maybeRecoverForms(t,i){
let n=this.binding("change"),s=this.root.formsForRecovery,r=document.createElement("template");if(r.innerHTML=t,!r.content.firstElementChild)return i();d.all(r.content,`[${yn}]`).forEach(l=>{l instanceof
HTMLTemplateElement&&r.content.firstElementChild?.appendChild(l.content.firstElementChild)});let o=r.content.firstElementChild;o.id=this.id,o.setAttribute(xe,this.root.id),o.setAttribute(be,this.getSession()),
o.setAttribute(Ve,this.getStatic()??""),this.parent&&o.setAttribute(We,this.parent.id),d.putPrivate(o,"view",this);let a=d.all(r.content,"form").filter(l=>l.getAttribute("id")&&s[l.getAttribute("id")]).
filter(l=>!this.pendingForms.has(l.getAttribute("id"))).filter(l=>s[l.getAttribute("id")].getAttribute(n)===l.getAttribute(n)).map(l=>[s[l.getAttribute("id")],l]);if(a.length===0)return i();a.forEach(
([l,c],h)=>{this.pendingForms.add(c.getAttribute("id")),this.pushFormRecovery(l,c,r.content.firstElementChild,()=>{this.pendingForms.delete(c.getAttribute("id")),h===a.length-1&&i()})})}getChildById(t){
return this.root.children[this.id][t]}getDescendentByEl(t){return t.id===this.id?this:this.children&&this.children[t.getAttribute(We)]?.[t.id]}destroyDescendent(t){for(let i in this.root.children)for(let n in this.
root.children[i])if(n===t)return this.root.children[i][n].destroy()}joinChild(t){if(!this.getChildById(t.id)){let n=new Zs(t,this.liveSocket,this);return this.root.children[this.id][n.id]=n,n.join(),this.
childJoins++,!0}}isJoinPending(){return this.joinPending}ackJoin(t){this.childJoins--,this.childJoins===0&&(this.parent?this.parent.ackJoin(this):this.onAllChildJoinsComplete())}onAllChildJoinsComplete(){
this.pendingForms.clear(),this.formsForRecovery={},this.joinCallback(()=>{this.pendingJoinOps.forEach(([t,i])=>{t.isDestroyed()||i()}),this.pendingJoinOps=[]})}update(t,i,n=!1){if(this.isJoinPending()||
this.liveSocket.hasPendingLink()&&this.root.isMain())return n||this.pendingDiffs.push({diff:t,events:i,joinCount:this.joinCount}),!1;this.rendered.mergeDiff(t);let s=!1;return this.rendered.isComponentOnlyDiff(
t)?this.liveSocket.time("component patch complete",()=>{d.findExistingParentCIDs(this.id,this.rendered.componentCIDs(t)).forEach(o=>{this.componentPatch(this.rendered.getComponent(t,o),o)&&(s=!0)})}):
Ps(t)||this.liveSocket.time("full patch complete",()=>{let[r,o]=this.renderContainer(t,"update"),a=new at(this,this.el,r,o,null);s=this.performPatch(a,!0)}),this.liveSocket.dispatchEvents(i),s&&this.joinNewChildren(),
!0}renderContainer(t,i){return this.liveSocket.time(`toString diff (${i})`,()=>{let n=this.el.tagName,s=t?this.rendered.componentCIDs(t):null,{buffer:r,streams:o}=this.rendered.toString(s);return[`<${n}\
>${r}</${n}>`,o]})}componentPatch(t,i){if(Ps(t))return!1;let{buffer:n,streams:s}=this.rendered.componentToString(i),r=new at(this,this.el,n,s,i);return this.performPatch(r,!0)}getHook(t){return this.viewHooks[je.
elementID(t)]}addHook(t){let i=je.elementID(t);if(!(t.getAttribute&&!this.ownsElement(t)))if(i&&!this.viewHooks[i]){if(je.deadHook(t))return;let n=d.getCustomElHook(t)||this.logError("hook.custom-elem\
ent-missing-hook",`no hook found for custom element: ${t.id}`,{el:t},{attribution:"app"});return this.viewHooks[i]=n,n.__attachView(this),n}else{if(i||!t.getAttribute)return;{let n=t.getAttribute(`dat\
a-phx-${Ne}`)||t.getAttribute(this.binding(Ne));if(!n)return;let s=this.liveSocket.getHookDefinition(n);if(s){if(!t.id){this.logError("hook.missing-id",`no DOM ID for hook "${n}". Hooks require a uniq\
ue ID on each element.`,{el:t,hookName:n},{attribution:"app"});return}let r;try{if(typeof s=="function"&&s.prototype instanceof je)r=new s(this,t);else if(typeof s=="object"&&s!==null)r=new je(this,t,
s);else{this.logError("hook.invalid-definition",`Invalid hook definition for "${n}". Expected a class extending ViewHook or an object definition.`,{el:t,hookName:n},{attribution:"app"});return}}catch(o){
let a=o instanceof Error?o.message:String(o);this.logError("hook.creation-failed",`Failed to create hook "${n}": ${a}`,{el:t,hookName:n,error:o},{attribution:"app"});return}return this.viewHooks[je.elementID(
r.el)]=r,r}else n!==null&&this.logError("hook.unknown",`unknown hook found for "${n}"`,{el:t,hookName:n},{attribution:"app"})}}}destroyHook(t){let i=je.elementID(t.el);t.__destroyed(),t.__cleanup__(),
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
this.isMain())this.displayError([Fe,nt,_t],{unstructuredError:t,errorKind:"server"}),this.liveSocket.isConnected()&&this.liveSocket.reloadWithJitter(this);else{if(this.joinAttempts>=sn){this.root.displayError(
[Fe,nt,_t],{unstructuredError:t,errorKind:"server"}),this.log("error",()=>[`giving up trying to mount after ${sn} tries`,t],{code:"view.mount-attempts-exhausted",level:"error",metadata:()=>({attempts:sn,
response:t})}),this.destroy();return}let s=d.byId(this.el.id);s?(d.mergeAttrs(s,this.el),this.displayError([Fe,nt,_t],{unstructuredError:t,errorKind:"server"}),this.el=s):this.destroy()}}onClose(t){if(!this.
isDestroyed()){if(this.isMain()&&this.liveSocket.hasPendingLink()&&t!=="leave")return this.liveSocket.reloadWithJitter(this);this.destroyAllChildren(),this.liveSocket.dropActiveElement(this),this.liveSocket.
isUnloaded()&&this.showLoader(Zo)}}onError(t){this.onClose(t),this.liveSocket.isConnected()&&this.log("error",()=>["view crashed",t],{code:"view.crashed",level:"error",metadata:()=>({reason:t}),context:{
attribution:"app"}}),this.liveSocket.isUnloaded()||(this.liveSocket.isConnected()?this.displayError([Fe,nt,_t],{unstructuredError:t,errorKind:"server"}):this.displayError([Fe,nt,vs],{unstructuredError:t,
errorKind:"client"}))}displayError(t,i={}){this.isMain()&&d.dispatchEvent(window,"phx:page-loading-start",{detail:{to:this.href,kind:"error",...i}}),this.showLoader(),this.setContainerClasses(...t),this.
delayedDisconnected()}delayedDisconnected(){this.disconnectedTimer=setTimeout(()=>{this.execAll(this.binding("disconnected"))},this.liveSocket.disconnectedTimeout)}wrapPush(t,i){let n=this.liveSocket.
getLatencySim(),s=n?r=>setTimeout(()=>!this.isDestroyed()&&r(),n):r=>!this.isDestroyed()&&r();s(()=>{t().receive("ok",r=>s(()=>i.ok&&i.ok(r))).receive("error",r=>s(()=>i.error&&i.error(r))).receive("t\
imeout",()=>s(()=>i.timeout&&i.timeout()))})}pushWithReply(t,i,n){if(!this.isConnected())return Promise.resolve({type:"error",error:"no connection",context:{attribution:"network"}});let[s,[r],o]=t?t({
payload:n}):[null,[],{}],a=this.joinCount,l=function(){};return o.page_loading&&(l=this.liveSocket.withPageLoading({kind:"element",target:r})),typeof n.cid!="number"&&delete n.cid,new Promise(c=>{this.
wrapPush(()=>this.channel.push(i,n,ia),{ok:h=>{s!==null&&(this.lastAckRef=s);let f=p=>{h.redirect&&this.onRedirect(h.redirect),h.live_patch&&this.onLivePatch(h.live_patch),h.live_redirect&&this.onLiveRedirect(
h.live_redirect),l(),c({type:"ok",resp:h,reply:p,ref:s})};h.diff?this.liveSocket.requestDOMUpdate(()=>{this.applyDiff("update",h.diff,({diff:p,reply:g,events:u})=>{s!==null&&this.undoRefs(s,n.event),this.
update(p,u),f(g)})}):(s!==null&&this.undoRefs(s,n.event),f(null))},error:h=>{l(),c({type:"error",error:`failed with reason: ${JSON.stringify(h)}`,context:{attribution:"app"}})},timeout:()=>{l(),c({type:"\
error",error:"push timeout",context:{attribution:"network"}}),this.joinCount===a&&this.liveSocket.reloadWithJitter(this,()=>{this.log("timeout",()=>["received timeout while communicating with server. \
Falling back to hard refresh for recovery"],{code:"view.push-timeout-recovery",level:"error",context:{attribution:"network"}})})}})})}undoRefs(t,i,n){if(!this.isConnected())return;let s=`[${le}="${this.
refSrc()}"]`;n?(n=new Set(n),d.all(document,s,r=>{n&&!n.has(r)||(d.all(r,s,o=>this.undoElRef(o,t,i)),this.undoElRef(r,t,i))})):d.all(document,s,r=>this.undoElRef(r,t,i))}undoElRef(t,i,n){new gn(t).maybeUndo(
i,n,r=>{let o=new at(this,t,r,new Set,null,{undoRef:i}),a=this.performPatch(o,!0);d.all(t,`[${le}="${this.refSrc()}"]`,l=>this.undoElRef(l,i,n)),a&&this.joinNewChildren()})}refSrc(){return this.el.id}putRef(t,i,n,s={}){
let r=this.ref++,o=this.binding(bs);if(s.loading){let a=d.all(document,s.loading).map(l=>({el:l,lock:!0,loading:!0}));t=t.concat(a)}for(let{el:a,lock:l,loading:c}of t){if(!l&&!c)throw new Error("putRe\
f requires lock or loading");if(a.setAttribute(le,this.refSrc()),c&&a.setAttribute(ct,r.toString()),l&&a.setAttribute(j,r.toString()),!c||s.submitter&&!(a===s.submitter||a===s.form))continue;let h=new Promise(
u=>{a.addEventListener(`phx:undo-lock:${r}`,()=>u(g),{once:!0})}),f=new Promise(u=>{a.addEventListener(`phx:undo-loading:${r}`,()=>u(g),{once:!0})});a.classList.add(`phx-${n}-loading`);let p=a.getAttribute(
o);p!==null&&(a.getAttribute(yi)||a.setAttribute(yi,a.textContent||""),p!==""&&(a.textContent=p),a.setAttribute(rt,a.getAttribute(rt)||("disabled"in a?String(a.disabled):"")),a.setAttribute("disabled",
""));let g={event:i,eventType:n,ref:r,isLoading:c,isLocked:l,lockElements:t.filter(({lock:u})=>u).map(({el:u})=>u),loadingElements:t.filter(({loading:u})=>u).map(({el:u})=>u),unlock:u=>{u=Array.isArray(
u)?u:[u],this.undoRefs(r,i,u)},lockComplete:h,loadingComplete:f,lock:u=>new Promise(b=>{if(this.isAcked(r))return b(g);u.setAttribute(j,r),u.setAttribute(le,this.refSrc()),u.addEventListener(`phx:undo\
-lock:${r}`,()=>b(g),{once:!0})})};s.payload&&(g.payload=s.payload),s.target&&(g.target=s.target),s.originalEvent&&(g.originalEvent=s.originalEvent),a.dispatchEvent(new CustomEvent("phx:push",{detail:g,
bubbles:!0,cancelable:!1})),i&&a.dispatchEvent(new CustomEvent(`phx:push:${i}`,{detail:g,bubbles:!0,cancelable:!1}))}return[r,t.map(({el:a})=>a),s]}isAcked(t){return this.lastAckRef!==null&&this.lastAckRef>=
t}componentID(t){let i=t.getAttribute&&t.getAttribute(he);return i?parseInt(i):null}targetComponentID(t,i,n={}){if(Me(i))return i;let s=n.target||t.getAttribute(this.binding("target"));return Me(s)?typeof s==
"number"?s:parseInt(s):i&&(s!==null||n.target)?this.closestComponentID(i):null}closestComponentID(t){return Me(t)?t:t?ot(t.closest(`[${he}],[${Ie}]`),i=>{if(i.hasAttribute(he))return this.ownsElement(
i)&&this.componentID(i);if(i.hasAttribute(Ie)){let n=d.byId(i.getAttribute(Ie));return this.closestComponentID(n)}}):null}pushHookEvent(t,i,n,s){if(!this.isConnected())return this.log("hook",()=>["una\
ble to push hook event. LiveView not connected",{event:n,payload:s}],{code:"hook.push-disconnected",metadata:()=>({event:n,payload:s}),context:{attribution:"network"}}),Promise.reject(new Error("unabl\
e to push hook event. LiveView not connected"));let r=()=>this.putRef([{el:t,loading:!0,lock:!0}],n,"hook",{payload:s,target:i});return this.pushWithReply(r,"event",{type:"hook",event:n,value:s,cid:this.
closestComponentID(i)}).then(o=>{if(o.type==="error")throw new Error("Failed to push hook event: "+o.error);return{reply:o.reply,ref:o.ref}})}extractMeta(t,i,n){let s=this.binding("value-");for(let r=0;r<
Reflect.get(Object.getPrototypeOf(t),"attributes",t).length;r++){i||(i={});let o=Reflect.get(Object.getPrototypeOf(t),"attributes",t)[r].name;o.startsWith(s)&&(i[o.replace(s,"")]=t.getAttribute(o))}if(t.
value!==void 0&&!(t instanceof HTMLFormElement)&&(i||(i={}),i.value=t.value,t.tagName==="INPUT"&&Js.indexOf(t.type)>=0&&!t.checked&&delete i.value),n){i||(i={});for(let r in n)i[r]=n[r]}return i}serializeForm(t,i={},n=[]){
let{submitter:s}=i,r;if(s&&s.name){let p=document.createElement("input");p.type="hidden";let g=s.getAttribute("form");g&&p.setAttribute("form",g),p.name=s.name,p.value=s.value,s.parentElement.insertBefore(
p,s),r=p}let o=new FormData(t),a=[];o.forEach((p,g,u)=>{p instanceof File&&a.push(g)}),a.forEach(p=>o.delete(p));let l=new URLSearchParams,{inputsUnused:c,onlyHiddenInputs:h}=Array.from(Reflect.get(Object.
getPrototypeOf(t),"elements",t)).reduce((p,g)=>{if(!d.isFormAssociated(g))return p;let{inputsUnused:u,onlyHiddenInputs:b}=p,v=g.name;if(!v)return p;u[v]===void 0&&(u[v]=!0),b[v]===void 0&&(b[v]=!0);let E=g.
hasAttribute(this.binding(ys)),_=d.private(g,wi)||d.private(g,Ft)||E,F=g.type==="hidden";return u[v]=u[v]&&!_,b[v]=b[v]&&F,p},{inputsUnused:{},onlyHiddenInputs:{}}),f=t.hasAttribute(this.binding(ys));
for(let[p,g]of o.entries())if(n.length===0||n.indexOf(p)>=0){let u=c[p],b=h[p];!f&&u&&!(s&&s.name==p)&&!b&&l.append(Ba(p,"_unused_"),""),typeof g=="string"&&l.append(p,g)}return s&&r&&s.parentElement.
removeChild(r),l.toString()}pushEvent(t,i,n,s,r,o={},a){this.pushWithReply(l=>this.putRef([{el:i,loading:!0,lock:!0}],s,t,{...o,payload:l?.payload}),"event",{type:t,event:s,value:this.extractMeta(i,r,
o.value),cid:this.targetComponentID(i,n,o)}).then(l=>{l.type==="ok"?a&&a(l.reply):this.logError("event.push-failed","Failed to push event",{error:l.error,type:t,phxEvent:s,el:i},l.context)})}pushFileProgress(t,i,n,s=function(){}){
this.liveSocket.withinOwners(t.form,(r,o)=>{r.pushWithReply(null,"progress",{event:t.getAttribute(r.binding(Yo)),ref:t.getAttribute(Ce),entry_ref:i,progress:n,cid:r.targetComponentID(t.form,o)}).then(
a=>{a.type==="ok"?s():r.logError("upload.progress-push-failed","Failed to push file progress",{error:a.error,fileEl:t,entryRef:i,progress:n},a.context)})})}pushInput(t,i,n,s,r,o){if(!t.form)throw new Error(
"form events require the input to be inside a form");let a,l=Me(n)?n:this.targetComponentID(t.form,i,r),c=u=>this.putRef([{el:t,loading:!0,lock:!0},{el:t.form,loading:!0,lock:!0}],s,"change",{...r,payload:u?.
payload}),h,f=this.extractMeta(t.form,{},r.value),p={};t instanceof HTMLButtonElement&&(p.submitter=t),t.getAttribute(this.binding("change"))?h=this.serializeForm(t.form,p,[t.name]):h=this.serializeForm(
t.form,p),d.isUploadInput(t)&&t.files&&t.files.length>0&&U.trackFiles(t,Array.from(t.files)),a=U.serializeUploads(t);let g={type:"form",event:s,value:h,meta:{_target:r._target||"undefined",...f},uploads:a,
cid:l};this.pushWithReply(c,"event",g).then(u=>{u.type==="ok"?d.isUploadInput(t)&&d.isAutoUpload(t)?gn.onUnlock(t,()=>{if(U.filesAwaitingPreflight(t).length>0){let[b,v]=c();this.undoRefs(b,s,[t.form]),
this.uploadFiles(t.form,s,i,b,l,E=>{o&&o(u.resp),this.triggerAwaitingSubmit(t.form,s),this.undoRefs(b,s)})}}):o&&o(u.resp):this.logError("event.input-push-failed","Failed to push input event",{error:u.
error,inputEl:t,phxEvent:s},u.context)})}triggerAwaitingSubmit(t,i){let n=this.getScheduledSubmit(t);if(n){let[s,r,o,a]=n;this.cancelSubmit(t,i),a()}}getScheduledSubmit(t){return this.formSubmits.find(
([i,n,s,r])=>i.isSameNode(t))}scheduleSubmit(t,i,n,s){if(this.getScheduledSubmit(t))return!0;this.formSubmits.push([t,i,n,s])}cancelSubmit(t,i){this.formSubmits=this.formSubmits.filter(([n,s,r,o])=>n.
isSameNode(t)?(this.undoRefs(s,i),!1):!0)}disableForm(t,i,n={}){let s=u=>!(Be(u,`${this.binding(Ei)}=ignore`,u.form)||Be(u,"data-phx-update=ignore",u.form)),r=u=>u.hasAttribute(this.binding(bs)),o=u=>u.
tagName=="BUTTON",a=u=>["INPUT","TEXTAREA"].includes(u.tagName),l=Array.from(Reflect.get(Object.getPrototypeOf(t),"elements",t)),c=l.filter(r),h=l.filter(o).filter(s),f=l.filter(a).filter(s);h.forEach(
u=>{u.setAttribute(rt,u.disabled.toString()),u.disabled=!0}),f.forEach(u=>{u.setAttribute(pn,u.readOnly.toString()),u.readOnly=!0,u instanceof HTMLInputElement&&u.files&&(u.setAttribute(rt,u.disabled.
toString()),u.disabled=!0)});let p=c.concat(h).concat(f).map(u=>({el:u,loading:!0,lock:!0})),g=[{el:t,loading:!0,lock:!1},...p].reverse();return this.putRef(g,i,"submit",n)}pushFormSubmit(t,i,n,s,r,o){
let a=c=>this.disableForm(t,n,{...r,form:t,payload:c?.payload,submitter:s});d.putPrivate(t,"submitter",s);let l=this.targetComponentID(t,i);if(U.hasUploadErrors(t))return this.cancelSubmit(t,n);if(U.hasUploadsInProgress(
t)){let[c,h]=a(),f=()=>this.pushFormSubmit(t,i,n,s,r,o);return this.scheduleSubmit(t,c,r,f)}else if(U.inputsAwaitingPreflight(t).length>0){let[c,h]=a(),f=()=>[c,h,r];this.uploadFiles(t,n,i,c,l,p=>{if(U.
inputsAwaitingPreflight(t).length>0)return this.undoRefs(c,n);let g=this.extractMeta(t,{},r.value),u=this.serializeForm(t,{submitter:s});this.pushWithReply(f,"event",{type:"form",event:n,value:u,meta:g,
cid:l}).then(b=>{b.type==="ok"?o(b.resp):this.logError("event.submit-push-failed","Failed to push form submit",{error:b.error,phxEvent:n,formEl:t},b.context)})})}else if(!(t.hasAttribute(le)&&t.classList.
contains("phx-submit-loading"))){let c=this.extractMeta(t,{},r.value),h=this.serializeForm(t,{submitter:s});this.pushWithReply(a,"event",{type:"form",event:n,value:h,meta:c,cid:l}).then(f=>{f.type==="\
ok"?o(f.resp):this.logError("event.submit-push-failed","Failed to push form submit",{error:f.error,phxEvent:n,formEl:t},f.context)})}}uploadFiles(t,i,n,s,r,o){let a=this.joinCount,l=U.activeFileInputs(
t),c=l.length;l.forEach(h=>{let f=new U(h,this,()=>{this.activeUploaders.delete(f),c--,c===0&&o()});this.activeUploaders.add(f);let p=f.entries().map(u=>u.toPreflightPayload());if(p.length===0){this.activeUploaders.
delete(f),c--;return}let g={ref:h.getAttribute(Ce),entries:p,cid:this.targetComponentID(h.form,n)};this.log("upload",()=>["sending preflight request",g],{code:"upload.preflight-request",metadata:()=>({
payload:g})}),this.pushWithReply(null,"allow_upload",g).then(u=>{if(u.type==="ok")if(this.log("upload",()=>["got preflight response",u.resp],{code:"upload.preflight-response",metadata:()=>({response:u.
resp})}),f.entries().forEach(b=>{u.resp.entries&&!u.resp.entries[b.ref]&&this.handleFailedEntryPreflight(b.ref,"failed preflight",f)}),u.resp.error||Object.keys(u.resp.entries).length===0)this.undoRefs(
s,i),(u.resp.error||[]).map(([v,E])=>{this.handleFailedEntryPreflight(v,E,f)}),this.activeUploaders.delete(f);else{let b=v=>{this.channel.onError(()=>{this.joinCount===a&&v()})};f.initAdapterUpload(u.
resp,b,this.liveSocket)}else this.activeUploaders.delete(f),this.logError("upload.push-failed","Failed to push upload",{error:u.error,phxEvent:i,formEl:t},u.context)})})}handleFailedEntryPreflight(t,i,n){
if(n.isAutoUpload()){let s=n.entries().find(r=>r.ref===t.toString());s&&s.cancel()}else n.entries().map(s=>s.cancel());this.log("upload",()=>[`error for entry ${t}`,i],{code:"upload.preflight-rejected",
metadata:()=>({uploadRef:t,reason:i})})}dispatchUploads(t,i,n){let s=this.targetCtxElement(t)||this.el,r=d.findUploadInputs(s).filter(o=>o.name===i);r.length===0?this.logError("upload.input-not-found",
`no live file inputs found matching the name "${i}"`,{name:i},{attribution:"app"}):r.length>1?this.logError("upload.duplicate-input",`duplicate live file inputs found matching the name "${i}"`,{name:i,
inputs:r},{attribution:"app"}):d.dispatchEvent(r[0],Vs,{detail:{files:n}})}targetCtxElement(t){return Me(t)?d.findComponent(this.id,t):t||null}pushFormRecovery(t,i,n,s){let r=this.binding("change"),o=i.
getAttribute(this.binding("target"))||i,a=i.getAttribute(this.binding(ws))||i.getAttribute(this.binding("change")),l=Array.from(Reflect.get(Object.getPrototypeOf(t),"elements",t)).filter(f=>d.isFormAssociated(
f)&&f.name&&!f.hasAttribute(r));if(l.length===0){s();return}l.forEach(f=>f.hasAttribute(Ce)&&U.clearFiles(f));let c=l.find(f=>f.type!=="hidden")||l[0],h=0;this.withinTargets(o,(f,p)=>{let g=this.targetComponentID(
i,p);h++;let u=new CustomEvent("phx:form-recovery",{detail:{sourceElement:t}});C.exec(u,"change",a,this,c,["push",{_target:c.name,targetView:f,targetCtx:p,newCid:g,callback:()=>{h--,h===0&&s()}}])},n)}pushLinkPatch(t,i,n,s){
let r=this.liveSocket.setPendingLink(i),o=t.isTrusted&&t.type!=="popstate",a=n?()=>this.putRef([{el:n,loading:o,lock:!0}],null,"click"):null,l=()=>this.liveSocket.redirect(window.location.href,null,null),
c=i.startsWith("/")?`${location.protocol}//${location.host}${i}`:i;this.pushWithReply(a,"live_patch",{url:c}).then(h=>{h.type==="ok"?this.liveSocket.requestDOMUpdate(()=>{if(h.resp.link_redirect)this.
liveSocket.replaceMain(i,null,s,r);else{if(h.resp.redirect)return;this.liveSocket.commitPendingLink(r)&&(this.href=i),this.applyPendingUpdates(),s&&s(r)}}):l()})}getFormsForRecovery(){if(this.joinCount===
0)return{};let t=this.binding("change");return d.all(document,`#${CSS.escape(this.id)} form[${t}], [${qe}="${CSS.escape(this.id)}"] form[${t}]`).filter(i=>i instanceof HTMLFormElement).filter(i=>i.getAttribute(
"id")).filter(i=>Reflect.get(Object.getPrototypeOf(i),"elements",i).length>0).filter(i=>i.getAttribute(this.binding(ws))!=="ignore").map(i=>{let n=i.cloneNode(!0);vn(n,i,{onBeforeElUpdated:(r,o)=>(d.copyPrivates(
r,o),r.getAttribute("form")===i.getAttribute("id")&&r.parentNode?(r.parentNode.removeChild(r),!1):!0)});let s=document.querySelectorAll(`[form="${CSS.escape(i.getAttribute("id"))}"]`);return Array.from(
s).forEach(r=>{let o=r.cloneNode(!0);vn(o,r),d.copyPrivates(o,r),o.removeAttribute("form"),n.appendChild(o)}),n}).reduce((i,n)=>(i[n.getAttribute("id")]=n,i),{})}maybePushComponentsDestroyed(t){let i=t.
filter(s=>d.findComponent(this.id,s)===null),n=(s,r)=>{this.isDestroyed()||this.logError("component.destroy-push-failed","Failed to push components destroyed",{error:s.error,cids:r},s.context)};i.length>
0&&(i.forEach(s=>this.rendered.resetRender(s)),this.pushWithReply(null,"cids_will_destroy",{cids:i}).then(s=>{s.type==="ok"?this.liveSocket.requestDOMUpdate(()=>{let r=i.filter(o=>d.findComponent(this.
id,o)===null);r.length>0&&this.pushWithReply(null,"cids_destroyed",{cids:r}).then(o=>{o.type==="ok"?this.rendered.pruneCIDs(o.resp.cids):n(o,r)})}):n(s,i)}))}ownsElement(t){let i=d.closestViewEl(t);return t.
getAttribute(We)===this.id||i&&i.id===this.id||!i&&this.isDead}submitForm(t,i,n,s,r={}){d.putPrivate(t,Ft,!0),Array.from(Reflect.get(Object.getPrototypeOf(t),"elements",t)).forEach(a=>d.putPrivate(a,Ft,
!0)),this.liveSocket.blurActiveElement(),this.pushFormSubmit(t,i,n,s,r,()=>{this.liveSocket.restorePreviouslyActiveFocus()})}binding(t){return this.liveSocket.binding(t)}pushPortalElementId(t){this.portalElementIds.
add(t)}dropPortalElementId(t){this.portalElementIds.delete(t)}destroyPortalElements(){this.liveSocket.unloaded||this.portalElementIds.forEach(t=>{let i=document.getElementById(t);i&&i.remove()})}},Wa=Object.
freeze({RenderingBuffer:ki,ReportingBuffer:$a});var er=class{constructor(e,t,i={}){if(this.unloaded=!1,this.buffers=Wa,!t||t.constructor.name==="Object")throw new Error(`
      a phoenix Socket must be provided as the second argument to the LiveSocket constructor. For example:

          import {Socket} from "phoenix"
          import {LiveSocket} from "phoenix_live_view"
          let liveSocket = new LiveSocket("/live", Socket, {...})
      `);this.socket=new t(e,i),this.bindingPrefix=i.bindingPrefix||ta,this.params=Mt(i.params||{}),this.viewLogger=i.viewLogger,this.metadataCallbacks=i.metadata||{},this.defaults=Object.assign(bi(na),
i.defaults||{}),this.prevActive=null,this.silenced=!1,this.main=null,this.outgoingMainEl=null,this.clickStartedAtTarget=null,this.linkRef=1,this.roots={},this.href=window.location.href,this.pendingLink=
null,this.currentLocation=bi(window.location),this.hooks=i.hooks||{},this.uploaders=i.uploaders||{},this.RenderingBuffer=ki,this.loaderTimeout=i.loaderTimeout||Qo,this.disconnectedTimeout=i.disconnectedTimeout||
ea,this.reloadWithJitterTimer=null,this.maxReloads=i.maxReloads||Fo,this.reloadJitterMin=i.reloadJitterMin||No,this.reloadJitterMax=i.reloadJitterMax||$o,this.failsafeJitter=i.failsafeJitter||jo,this.
localStorage=i.localStorage||window.localStorage,this.sessionStorage=i.sessionStorage||window.sessionStorage,this.boundTopLevelEvents=!1,this.boundEventNames=new Set,this.blockPhxChangeWhileComposing=
i.blockPhxChangeWhileComposing||!1,this.cascadePhxRemoveOnNavigation=i.cascadePhxRemoveOnNavigation??!0,this.serverCloseRef=null,this.domCallbacks=Object.assign({jsQuerySelectorAll:null,onPatchStart:Mt(),
onPatchEnd:Mt(),onNodeAdded:Mt(),onBeforeElUpdated:Mt()},i.dom||{}),this.transitions=new qa,this.currentHistoryPosition=parseInt(this.sessionStorage.getItem(ui)||"0")||0,window.addEventListener("pageh\
ide",n=>{this.unloaded=!0}),this.socket.onOpen(()=>{this.isUnloaded()&&window.location.reload()})}version(){return"1.2.12"}isProfileEnabled(){return this.sessionStorage.getItem(tn)==="true"}attachDebugBuffer(e){
let t=this.RenderingBuffer;return this.RenderingBuffer=e,t}isDebugEnabled(){return this.sessionStorage.getItem(di)==="true"}isDebugDisabled(){return this.sessionStorage.getItem(di)==="false"}enableDebug(){
this.sessionStorage.setItem(di,"true")}enableProfiling(){this.sessionStorage.setItem(tn,"true")}disableDebug(){this.sessionStorage.setItem(di,"false")}disableProfiling(){this.sessionStorage.removeItem(
tn)}enableLatencySim(e){this.enableDebug(),console.log("latency simulator enabled for the duration of this browser session. Call disableLatencySim() to disable"),this.sessionStorage.setItem(nn,e.toString())}disableLatencySim(){
this.sessionStorage.removeItem(nn)}getLatencySim(){let e=this.sessionStorage.getItem(nn);return e?parseInt(e):null}getSocket(){return this.socket}connect(){let e=window.location.hostname.toLowerCase();
(e==="localhost"||e.endsWith(".localhost"))&&!this.isDebugDisabled()&&this.enableDebug();let t=()=>{this.resetReloadStatus(),this.joinRootViews()?(this.bindTopLevelEvents(),this.socket.connect()):this.
main?this.socket.connect():this.bindTopLevelEvents({dead:!0}),this.joinDeadView()};["complete","loaded","interactive"].indexOf(document.readyState)>=0?t():document.addEventListener("DOMContentLoaded",
()=>t())}disconnect(e){this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.serverCloseRef&&(this.socket.off([this.serverCloseRef]),this.serverCloseRef=null),this.socket.disconnect(
e)}replaceTransport(e){this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.socket.replaceTransport(e),this.connect()}execJS(e,t,i=null){let n=new CustomEvent("phx:exec",{detail:{
sourceElement:e}});this.owner(e,s=>C.exec(n,i,t,s,e))}js(){return Ys(this,"js")}unload(){this.unloaded||(this.main&&this.isConnected()&&this.log(this.main,"socket",()=>["disconnect for page nav"],{code:"\
socket.page-navigation-disconnect"}),this.unloaded=!0,this.destroyAllViews(),this.disconnect())}triggerDOM(e,t){this.domCallbacks[e](...t)}time(e,t){if(!this.isProfileEnabled()||!console.time)return t();
console.time(e);let i=t();return console.timeEnd(e),i}log(e,t,i,n){let s=this.isDebugEnabled(),r=n?.level??"debug",o=!!n&&(r!=="debug"||s);if(!this.viewLogger&&!s&&!o)return;let[a,l]=i();this.viewLogger?
this.viewLogger(e,t,a,l):s&&ca(e,t,a,l),o&&n&&Xs({level:r,code:n.code,message:a,viewId:e.id,metadata:n.metadata?.(),...n.context||{attribution:"unknown"}})}requestDOMUpdate(e){this.transitions.after(e)}asyncTransition(e){
this.transitions.addAsyncTransition(e)}transition(e,t,i=function(){}){this.transitions.addTransition(e,t,i)}onChannel(e,t,i){e.on(t,n=>{let s=this.getLatencySim();s?setTimeout(()=>i(n),s):i(n)})}reloadWithJitter(e,t){
this.reloadWithJitterTimer!=null&&clearTimeout(this.reloadWithJitterTimer),this.disconnect();let i=this.reloadJitterMin,n=this.reloadJitterMax,s=Math.floor(Math.random()*(n-i+1))+i,r=te.updateLocal(this.
localStorage,window.location.pathname,Us,0,o=>o+1);r>=this.maxReloads&&(s=this.failsafeJitter),this.reloadWithJitterTimer=setTimeout(()=>{e.isDestroyed()||e.isConnected()||(e.destroy(),t?t():this.log(
e,"join",()=>[`encountered ${r} consecutive reloads`],{code:"view.reload-attempts",metadata:()=>({tries:r})}),r>=this.maxReloads&&this.log(e,"join",()=>[`exceeded ${this.maxReloads} consecutive reload\
s. Entering failsafe mode`],{code:"view.reload-failsafe",level:"error",metadata:()=>({tries:r,maxReloads:this.maxReloads})}),this.pendingLink!==null?window.location.href=this.pendingLink:window.location.
reload())},s)}getHookDefinition(e){if(e)return this.maybeInternalHook(e)||this.hooks[e]||this.maybeRuntimeHook(e)}maybeInternalHook(e){return e&&e.startsWith("Phoenix.")&&ka[e.split(".")[1]]}maybeRuntimeHook(e){
let t=document.querySelector(`script[${vi}="${CSS.escape(e)}"]`);if(!t)return;let i=window[`phx_hook_${e}`];if(!i||typeof i!="function"){ve("hook.runtime-not-function","a runtime hook must be a functi\
on",{runtimeHook:t,name:e},{attribution:"app"});return}let n=i();if(n&&(typeof n=="object"||typeof n=="function"))return n;ve("hook.runtime-invalid-return","runtime hook must return an object with hoo\
k callbacks or an instance of ViewHook",{runtimeHook:t,name:e},{attribution:"app"})}isUnloaded(){return this.unloaded}isConnected(){return this.socket.isConnected()}getBindingPrefix(){return this.bindingPrefix}binding(e){
return`${this.getBindingPrefix()}${e}`}channel(e,t){return this.socket.channel(e,t)}joinDeadView(){let e=document.body;if(e&&!this.isPhxView(e)&&!this.isPhxView(document.firstElementChild)){let t=this.
newRootView(e);t.setHref(this.getHref()),t.joinDead(),this.main||(this.main=t),window.requestAnimationFrame(()=>{t.execNewMounted(),this.maybeScroll(history.state?.scroll)})}}joinRootViews(){let e=!1;
return d.all(document,`${Nt}:not([${We}])`,t=>{if(!this.getRootById(t.id)){let i=this.newRootView(t);d.isPhxSticky(t)||i.setHref(this.getHref()),i.join(),t.hasAttribute(wn)&&(this.main=i)}e=!0}),e}redirect(e,t,i){
i&&te.setCookie(ks,i,60),this.unload(),te.redirect(e,t)}replaceMain(e,t,i=null,n=this.setPendingLink(e)){if(!this.main)return;let s=this.currentLocation.href;this.outgoingMainEl=this.outgoingMainEl||this.
main.el;let r=d.findPhxSticky(document)||[],o=this.phxRemoveElementsForNavigation(this.outgoingMainEl,r),a=d.cloneNode(this.outgoingMainEl,""),l=this.main;l.showLoader(this.loaderTimeout),l.destroy(),
this.main=this.newRootView(a,t,s),this.main.setRedirect(e),this.transitionRemoves(o,l),this.main.join((c,h)=>{c===1&&this.commitPendingLink(n)&&this.requestDOMUpdate(()=>{o.forEach(f=>{f.isSameNode(this.
outgoingMainEl)||f.remove()}),r.forEach(f=>a.appendChild(f)),this.outgoingMainEl.replaceWith(a),this.outgoingMainEl=null,i&&i(n),h()})})}phxRemoveElementsForNavigation(e,t=d.findPhxSticky(document)||[]){
let i=`[${this.binding("remove")}]`;return(this.cascadePhxRemoveOnNavigation?[e,...d.all(e,i)]:[e]).filter(s=>s.matches(i)&&!d.isChildOfAny(s,t))}transitionRemoves(e,t,i){let n=this.binding("remove"),
s=r=>{r.preventDefault(),r.stopImmediatePropagation()};e.forEach(r=>{for(let a of this.boundEventNames)r.addEventListener(a,s,!0);let o=new CustomEvent("phx:exec",{detail:{sourceElement:r}});C.exec(o,
"remove",r.getAttribute(n),t,r)}),this.requestDOMUpdate(()=>{e.forEach(r=>{for(let o of this.boundEventNames)r.removeEventListener(o,s,!0)}),i&&i()})}isPhxView(e){return e.getAttribute&&e.getAttribute(
be)!==null}newRootView(e,t,i){let n=new Va(e,this,null,t,i);return this.roots[n.id]=n,n}owner(e,t){let i,n=d.closestViewEl(e);if(n)i=d.private(n,"view");else{if(!e.isConnected)return null;i=this.main}
return i&&t?t(i):i}withinOwners(e,t){this.owner(e,i=>t(i,e))}getViewByEl(e){let t=e.getAttribute(xe);return ot(this.getRootById(t),i=>i.getDescendentByEl(e))}getRootById(e){return this.roots[e]}destroyAllViews(){
for(let e in this.roots)this.roots[e].destroy(),delete this.roots[e];this.main=null}destroyViewByEl(e){let t=this.getRootById(e.getAttribute(xe));t&&t.id===e.id?(t.destroy(),delete this.roots[t.id]):t&&
t.destroyDescendent(e.id)}getActiveElement(){return document.activeElement}dropActiveElement(e){this.prevActive&&e.ownsElement(this.prevActive)&&(this.prevActive=null)}restorePreviouslyActiveFocus(){this.
prevActive&&this.prevActive!==document.body&&this.prevActive instanceof HTMLElement&&this.prevActive.focus()}blurActiveElement(){this.prevActive=this.getActiveElement(),this.prevActive!==document.body&&
this.prevActive instanceof HTMLElement&&this.prevActive.blur()}bindTopLevelEvents({dead:e}={}){if(this.serverCloseRef===null&&(this.serverCloseRef=this.socket.onClose(i=>{if(i&&i.code===1e3&&this.main)
return this.reloadWithJitter(this.main)})),this.boundTopLevelEvents)return;this.boundTopLevelEvents=!0,document.body.addEventListener("click",function(){}),window.addEventListener("pageshow",i=>{i.persisted&&
(this.getSocket().disconnect(),this.withPageLoading({to:window.location.href,kind:"redirect"}),window.location.reload())},!0),e||this.bindNav(),this.bindClicks(),e||this.bindForms(),this.bind({keyup:"\
keyup",keydown:"keydown"},(i,n,s,r,o,a)=>{let l=r.getAttribute(this.binding(Go)),c=i.key&&i.key.toLowerCase();if(l&&l.toLowerCase()!==c)return;let h={key:i.key,...this.eventMeta(n,i,r)};C.exec(i,n,o,s,
r,["push",{data:h}])}),this.bind({blur:"focusout",focus:"focusin"},(i,n,s,r,o,a)=>{if(!a){let l={...this.eventMeta(n,i,r)};C.exec(i,n,o,s,r,["push",{data:l}])}}),this.bind({blur:"blur",focus:"focus"},
(i,n,s,r,o,a)=>{if(a==="window"){let l=this.eventMeta(n,i,r);C.exec(i,n,o,s,r,["push",{data:l}])}}),this.on("dragover",i=>i.preventDefault());let t=new WeakMap;this.on("dragenter",i=>{let n=i.target&&
d.elementFromTarget(i.target);if(!n)return;let s=Be(n,this.binding(hi));if(!(!s||!(s instanceof HTMLElement))&&ua(i)){let r=(t.get(s)||0)+1;t.set(s,r),r===1&&this.js().addClass(s,Zi)}}),this.on("dragl\
eave",i=>{let n=i.target&&d.elementFromTarget(i.target);if(!n)return;let s=Be(n,this.binding(hi));if(!s||!(s instanceof HTMLElement))return;let r=t.get(s);r!==void 0&&(r>1?t.set(s,r-1):(t.delete(s),this.
js().removeClass(s,Zi)))}),this.on("drop",i=>{let n=i.target&&d.elementFromTarget(i.target);if(!n)return;i.preventDefault();let s=Be(n,this.binding(hi));if(!s||!(s instanceof HTMLElement)||(t.delete(s),
this.js().removeClass(s,Zi),!i.dataTransfer))return;let r=s.getAttribute(this.binding(hi)),o=r&&document.getElementById(r),a=Array.from(i.dataTransfer.files||[]);!o||!(o instanceof HTMLInputElement)||
o.disabled||a.length===0||!(o.files instanceof FileList)||(U.trackFiles(o,a,i.dataTransfer),o.dispatchEvent(new Event("input",{bubbles:!0})))}),this.on(Vs,i=>{let n=i.target&&d.elementFromTarget(i.target);
if(!d.isUploadInput(n))return;let s=Array.from(i.detail.files||[]).filter(r=>r instanceof File||r instanceof Blob);U.trackFiles(n,s),n.dispatchEvent(new Event("input",{bubbles:!0}))})}eventMeta(e,t,i){
let n=this.metadataCallbacks[e];return n?n(t,i):{}}setPendingLink(e){return this.linkRef++,this.pendingLink=e,this.resetReloadStatus(),this.linkRef}resetReloadStatus(){te.deleteCookie(ks)}commitPendingLink(e){
return this.linkRef!==e?!1:(this.pendingLink!==null&&(this.href=this.pendingLink,this.pendingLink=null),!0)}getHref(){return this.href}hasPendingLink(){return!!this.pendingLink}bind(e,t){for(let i in e){
let n=e[i];this.on(n,s=>{let r=this.binding(i),o=this.binding(`window-${i}`),a=s.target instanceof Element&&s.target.getAttribute(r);s.target instanceof Element&&(a?this.debounce(s.target,s,n,()=>{this.
withinOwners(s.target,l=>{t(s,i,l,s.target,a,null)})}):d.all(document,`[${o}]`,l=>{let c=l.getAttribute(o);this.debounce(l,s,n,()=>{this.withinOwners(l,h=>{t(s,i,h,l,c,"window")})})}))})}}bindClicks(){
this.on("mousedown",e=>this.clickStartedAtTarget=e.target),this.bindClick()}bindClick(){let e=this.binding("click");window.addEventListener("click",t=>{let i=t.target&&d.elementFromTarget(t.target);if(!i)
return;t.detail===0&&(this.clickStartedAtTarget=i);let n=this.clickStartedAtTarget||i;if(i=Be(i,e),this.dispatchClickAway(t,n),this.clickStartedAtTarget=null,!i)return;let s=i.getAttribute(e);if(!s){d.
isNewPageClick(t,window.location)&&this.unload();return}i.getAttribute("href")==="#"&&t.preventDefault(),!i.hasAttribute(le)&&this.debounce(i,t,"click",()=>{this.withinOwners(i,r=>{C.exec(t,"click",s,
r,i,["push",{data:this.eventMeta("click",t,i)}])})})},!1)}dispatchClickAway(e,t){let i=this.binding("click-away"),n=t.closest(`[${Ie}]`),s=n&&d.byId(n.getAttribute(Ie));d.all(document,`[${i}]`,r=>{let o=t;
n&&!n.contains(r)&&(o=s),r.isSameNode(o)||r.contains(o)||!C.isVisible(t)||this.withinOwners(r,a=>{let l=r.getAttribute(i);C.isVisible(r)&&C.isInViewport(r)&&C.exec(e,"click",l,a,r,["push",{data:this.eventMeta(
"click",e,e.target)}])})})}bindNav(){if(!te.canPushState())return;history.scrollRestoration&&(history.scrollRestoration="manual");let e=null;window.addEventListener("scroll",t=>{e!=null&&clearTimeout(
e),e=setTimeout(()=>{te.updateCurrentState(i=>Object.assign(i,{scroll:window.scrollY}))},100)}),window.addEventListener("popstate",t=>{if(!this.isNewLocation(window.location))return;let{type:i,backType:n,
id:s,scroll:r,position:o}=t.state||{},a=window.location.href,l=o>this.currentHistoryPosition,c=l?i:n||i,f={href:a,patch:c==="patch",pop:!0,direction:l?"forward":"backward"};if(!this.dispatchBeforeNavigate(
f)){l?history.back():history.forward();return}this.registerNewLocation(window.location),this.currentHistoryPosition=o||0,this.sessionStorage.setItem(ui,this.currentHistoryPosition.toString()),d.dispatchEvent(
window,"phx:navigate",{detail:f}),this.requestDOMUpdate(()=>{let p=()=>{this.maybeScroll(r)};this.main&&this.main.isConnected()&&c==="patch"&&s===this.main.id?this.main.pushLinkPatch(t,a,null,p):this.
replaceMain(a,null,p)})},!1),window.addEventListener("click",t=>{let i=t.target&&d.elementFromTarget(t.target);if(!i)return;let n=Be(i,en),s=n&&n.getAttribute(en);if(!s||!this.isConnected()||!this.main||
d.wantsNewTab(t))return;let r=n.href instanceof SVGAnimatedString?n.href.baseVal:n.href,o=n.getAttribute(fs);if(o!=="replace"&&o!=="push")throw new Error(`expected ${fs} to be "replace" or "push", got\
: ${o}`);if(s!=="patch"&&s!=="redirect")throw new Error(`expected ${en} to be "patch" or "redirect", got: ${s}`);if(t.preventDefault(),t.stopImmediatePropagation(),this.pendingLink===r)return;let a={href:r,
patch:s==="patch",pop:!1,direction:"forward"},l=n.getAttribute(this.binding("click")),c=()=>{l&&this.requestDOMUpdate(()=>this.execJS(n,l,"click"))};if(!this.dispatchBeforeNavigate(a)){c();return}this.
requestDOMUpdate(()=>{s==="patch"?this.pushHistoryPatch(t,r,o,n):this.historyRedirect(t,r,o,null,n),c()})},!1)}maybeScroll(e){typeof e=="number"&&requestAnimationFrame(()=>{window.scrollTo(0,e)})}dispatchEvent(e,t={}){
d.dispatchEvent(window,`phx:${e}`,{detail:t})}dispatchEvents(e){e.forEach(([t,i])=>this.dispatchEvent(t,i))}withPageLoading(e,t){d.dispatchEvent(window,"phx:page-loading-start",{detail:e});let i=()=>d.
dispatchEvent(window,"phx:page-loading-stop",{detail:e});return t?t(i):i}dispatchBeforeNavigate(e){return d.dispatchEvent(window,"phx:before-navigate",{detail:e})}pushHistoryPatch(e,t,i,n){if(!this.isConnected()||
!(this.main&&this.main.isMain()))return te.redirect(t);this.withPageLoading({to:t,kind:"patch"},s=>{this.main.pushLinkPatch(e,t,n,r=>{this.historyPatch(t,i,r),s()})})}historyPatch(e,t,i=this.setPendingLink(
e)){this.commitPendingLink(i)&&(this.currentHistoryPosition++,this.sessionStorage.setItem(ui,this.currentHistoryPosition.toString()),te.updateCurrentState(n=>({...n,backType:"patch"})),te.pushState(t,
{type:"patch",id:this.main.id,position:this.currentHistoryPosition},e),d.dispatchEvent(window,"phx:navigate",{detail:{patch:!0,href:e,pop:!1,direction:"forward"}}),this.registerNewLocation(window.location))}historyRedirect(e,t,i,n,s){
let r=s&&e.isTrusted&&e.type!=="popstate";if(r&&s.classList.add("phx-click-loading"),!this.isConnected()||!(this.main&&this.main.isMain()))return te.redirect(t,n);if(/^\/$|^\/[^\/]+.*$/.test(t)){let{protocol:a,
host:l}=window.location;t=`${a}//${l}${t}`}let o=window.scrollY;this.withPageLoading({to:t,kind:"redirect"},a=>{this.replaceMain(t,n,l=>{l===this.linkRef&&(this.currentHistoryPosition++,this.sessionStorage.
setItem(ui,this.currentHistoryPosition.toString()),te.updateCurrentState(c=>({...c,backType:"redirect"})),te.pushState(i,{type:"redirect",id:this.main.id,scroll:o,position:this.currentHistoryPosition},
t),d.dispatchEvent(window,"phx:navigate",{detail:{href:t,patch:!1,pop:!1,direction:"forward"}}),this.registerNewLocation(window.location)),r&&s.classList.remove("phx-click-loading"),a()})})}registerNewLocation(e){
return this.isNewLocation(e)?(this.currentLocation=bi(e),!0):!1}isNewLocation(e){let{pathname:t,search:i}=this.currentLocation;return t+i!==e.pathname+e.search}bindForms(){let e=0,t=!1;this.on("submit",
i=>{if(!(i.target instanceof HTMLFormElement))return;let n=i.target.getAttribute(this.binding("submit")),s=i.target.getAttribute(this.binding("change"));!t&&s&&!n&&(t=!0,i.preventDefault(),this.withinOwners(
i.target,r=>{r.disableForm(i.target,s),window.requestAnimationFrame(()=>{d.isUnloadableFormSubmit(i)&&this.unload(),i.target.submit()})}))}),this.on("submit",i=>{if(!(i.target instanceof HTMLFormElement))
return;let n=i.target.getAttribute(this.binding("submit"));if(!n){d.isUnloadableFormSubmit(i)&&this.unload();return}i.preventDefault(),this.withinOwners(i.target,s=>{C.exec(i,"submit",n,s,i.target,["p\
ush",{submitter:i.submitter}])})});for(let i of["change","input"])this.on(i,n=>{if(!d.isFormAssociated(n.target))return;if(n instanceof CustomEvent&&n.target.form===void 0){if(n.detail&&n.detail.dispatcher)
throw new Error(`dispatching a custom ${i} event is only supported on input elements inside a form`);return}let s=n.target,r=this.binding("change");if(this.blockPhxChangeWhileComposing&&n instanceof InputEvent&&
n.isComposing){let g=`composition-listener-${i}`;d.private(s,g)||(d.putPrivate(s,g,!0),s.addEventListener("compositionend",()=>{s.dispatchEvent(new Event(i,{bubbles:!0})),d.deletePrivate(s,g)},{once:!0}));
return}let o=s.getAttribute(r),a=s.form&&s.form.getAttribute(r),l=o||a;if(!l||s.type==="number"&&s.validity&&s.validity.badInput)return;let c=o?s:s.form,h=e;e++;let{at:f,type:p}=d.private(s,"prev-iter\
ation")||{};f===h-1&&i==="change"&&p==="input"||(d.putPrivate(s,"prev-iteration",{at:h,type:i}),this.debounce(s,n,i,()=>{this.withinOwners(c,g=>{d.putPrivate(s,wi,!0),C.exec(n,"change",l,g,s,["push",{
_target:s.name,dispatcher:c}])})}))});this.on("reset",i=>{let n=i.target;d.resetForm(n);let s=Array.from(Reflect.get(Object.getPrototypeOf(n),"elements",n)).find(r=>"type"in r&&r.type==="reset");s&&window.
requestAnimationFrame(()=>{s.dispatchEvent(new Event("input",{bubbles:!0,cancelable:!1}))})})}debounce(e,t,i,n){if(i==="blur"||i==="focusout")return n();let s=this.binding(Jo),r=this.binding(Xo),o=this.
defaults.debounce.toString(),a=this.defaults.throttle.toString();this.withinOwners(e,l=>{let c=()=>!l.isDestroyed()&&document.body.contains(e);d.debounce(e,t,s,o,r,a,c,()=>{n()})})}silenceEvents(e){this.
silenced=!0,e(),this.silenced=!1}on(e,t){this.boundEventNames.add(e),window.addEventListener(e,i=>{this.silenced||t(i)})}jsQuerySelectorAll(e,t,i){let n=this.domCallbacks.jsQuerySelectorAll;return n?n(
e,t,i):i()}},qa=class{constructor(){this.transitions=new Set,this.promises=new Set,this.pendingOps=[]}reset(){this.transitions.forEach(e=>{clearTimeout(e),this.transitions.delete(e)}),this.promises.clear(),
this.flushPendingOps()}after(e){this.size()===0?e():this.pushPendingOp(e)}addTransition(e,t,i){t();let n=setTimeout(()=>{this.transitions.delete(n),i(),this.flushPendingOps()},e);this.transitions.add(
n)}addAsyncTransition(e){this.promises.add(e),e.then(()=>{this.promises.delete(e),this.flushPendingOps()})}pushPendingOp(e){this.pendingOps.push(e)}size(){return this.transitions.size+this.promises.size}flushPendingOps(){
if(this.size()>0)return;let e=this.pendingOps.shift();e&&(e(),this.flushPendingOps())}};var ht="[data-phx-session]",J="waxwing:error",tr="waxwing:applied",Si={},ir=new WeakMap,Je=new WeakSet,Ai=new WeakSet,Sn=!1;function T(e,t){(Si[e]??(Si[e]=[])).push(t)}function B(e,...t){for(let i of Si[e]??
[])i(...t)}function K(e,t){addEventListener(`phx:${e}`,i=>t(i.detail,i))}function Ti(e,t){let i={};ir.set(i,t),(e.e??(e.e=[])).unshift([tr,i])}function nr(e={}){let t=[];return K("update",()=>t.splice(
0).forEach(i=>i())),K(tr,i=>ir.get(i)?.()),{...e,onPatchStart(i){e.onPatchStart?.(i),B("patching",i,n=>t.push(n))},onBeforeElUpdated(i,n){i!==n&&B("element",i,n),e.onBeforeElUpdated?.(i,n)},onNodeAdded(i){
B("added",i),e.onNodeAdded?.(i)},onPatchEnd(i){let n=H(i);n&&!Sn&&B("patched",n),e.onPatchEnd?.(i)}}}var H=e=>e.closest(ht),se=e=>e.phxPrivate??(e.phxPrivate={}),$t=e=>se(H(e)??e).view;function Re(e){
let t=$t(e);return t!==void 0&&t.isConnected()&&!t.isJoinPending()}function sr(e){T("joined",t=>{let i=$t(t);i&&(i.pushFormRecovery=(n,...s)=>{n.addEventListener("phx:push",r=>{e(n,r.detail.payload)}),
Object.getPrototypeOf(i).pushFormRecovery.call(i,n,...s)})})}function rr(e){Re(e)&&$t(e)?.pushFormRecovery(e,e,document,()=>{})}async function jt(e,t,i){return Je.add(i),(await $t(e)?.pushWithReply(null,
t,i))?.resp}async function An(e,t,i){Ai.add(i);let n=await jt(e,t,i);return n?.reason==="connection_lost"?void 0:n}function xi(e,t){let i=$t(e);if(i){Sn=!0;try{i.performPatch(new at(i,e,t,new Set,null,
{withChildren:!0}),!1)}finally{Sn=!1}}}function dt(e,t){let i=window.waxwing?.texts?.[e];return typeof i=="string"?i:t}var Ja=e=>new URL(e,location.href).search,Tn="data-waxwing-query";function or(){let e=new Map,t=s=>{if(e.has(s))return;let r=s.getAttribute(Tn)??location.search;s.setAttribute(Tn,r),e.set(s,r)};T("ent\
ered",(s,{follows:r})=>(r||s.hasAttribute(Tn))&&t(s)),T("main",t),T("left",s=>e.delete(s));let i=(s,r)=>{r!==void 0&&e.has(s)&&e.set(s,Ja(r))},n=s=>{(e.get(s)??location.search)===location.search||!Re(
s)||s.hasAttribute("data-phx-main")&&window.liveSocket?.hasPendingLink()||jt(s,"live_patch",{url:location.href})};T("push",(s,{url:r})=>i(s,r)),T("answer",(s,r,o)=>{r.url&&Je.has(r)&&delete o.live_patch,
i(s,o.live_patch?.to)}),T("joined",n),K("navigate",()=>queueMicrotask(()=>[...e.keys()].forEach(n)))}var Xa="form[phx-submit], a[data-phx-link], a[phx-click]",za=/^(data-)?hx-(get|post|put|patch|delete|action)$/,xn=e=>e instanceof Element&&e.matches(Xa)&&H(e)!==null;function ar(){let e=({target:t})=>{
let i=t instanceof Element&&t.closest(t.matches("form")?"form":"a");"Turbo"in window&&xn(i)&&i.setAttribute("data-turbo","false")};for(let t of["click","submit"])addEventListener(t,e,!0);addEventListener(
"htmx:beforeProcessNode",({target:t})=>xn(t)&&t.setAttribute("hx-boost","false"),!0),addEventListener("htmx:before:init",t=>{let{target:i}=t;xn(i)&&!i.getAttributeNames().some(n=>za.test(n))&&t.preventDefault()},
!0)}var Ka=new Map([["busy","too many calls wait for the backend; try again"],["connection_lost","the backend may have received it; the part joins again"],["handler_down","check that the backend runs at t\
he address of `handler` in waxwing.app.toml"],["handler_no_answer","`waxwing handler` shows the cause, and the backend's log an exception"],["state_too_large","keep large data in your database, and on\
ly its key in the state"],["token_expired","the page has no valid token; check the backend's clock, and its caches"],["too_many_events","slow the events down with phx-debounce or phx-throttle"],["unau\
thenticated","check that WAXWING_APP of the backend belongs to these nodes"]]);function L(e){console.error(`waxwing: ${e}`)}function Ut(e,{reason:t="refused",message:i}){let n=[i,Ka.get(t)].filter(Boolean).
join("; ");L(`${e} (${t})${n&&`: ${n}`}`)}var dr={click:/^data-(bs-)?(toggle|dismiss|slide|slide-to)=|^(@|x-on:)click\b[^=]*\.prevent|^data-action=.*:prevent/s,submit:/^(@|x-on:)submit\b[^=]*\.prevent|^data-action=.*:prevent/s},ur=new WeakSet,
fr=new WeakSet,lr=new WeakSet,Cn,ut,Bt=(e,t)=>e instanceof Element?e.closest(t):null,pr=e=>e&&H(e)&&e.getAttribute("data-confirm");function Ci(e){e.preventDefault(),e.stopImmediatePropagation()}function cr(e,t){
let i=pr(Bt(e.target,t));i&&!confirm(i)&&Ci(e)}function Ga(){let e=confirm.bind(window);window.confirm=(t="")=>{let i=Cn?.eventPhase?Cn:window.event;if(!i)return e(t);let n=[i.submitter,i.target].map(
a=>pr(Bt(a,"[data-confirm]"))).find(a=>a&&`${t}`.includes(a)),s=a=>a===i||i.submitter?.contains(a.target),o=(ut&&ut.question===n&&s(ut.event)?ut:void 0)?.answer??e(t);return n&&(ut={event:i,question:n,
answer:o}),setTimeout(()=>ut=void 0),o||ur.add(i),o}}function Ya(e){let t=`on${e.type}`;for(let i of e.composedPath()){let n=i[t];typeof n!="function"||lr.has(n)||lr.add(i[t]=s=>{let r=(i[t]=n).call(i,
s);return r===!1&&fr.add(s),r})}}function hr(e,t){if(!e.defaultPrevented||!t)return;if(ur.has(e))return Ci(e);let i=e.composedPath(),n=i.slice(0,i.indexOf(t)+1).flatMap(o=>o.getAttributeNames?.().map(
a=>`${a}=${o.getAttribute(a)}`)??[]).some(o=>dr[e.type].test(o));if(window.waxwing?.sendPrevented||n&&!fr.has(e))return;let s=t.getAttribute(`phx-${e.type}`)??t.getAttribute("href");L(`the ${e.type} "${s}\
" is not sent, because a script has prevented it; set window.waxwing.sendPrevented to true to send it`),Ci(e)}function mr(){Ga();for(let e in dr)addEventListener(e,t=>Ya(Cn=t),!0);addEventListener("cl\
ick",e=>cr(e,"[data-confirm]:not(form)"),!0),addEventListener("click",e=>hr(e,Bt(e.target,"[phx-click], [data-phx-link]"))),addEventListener("submit",e=>{let t=Bt(e.target,"[phx-submit]");if(e.defaultPrevented&&
!t)return Bt(e.target,"form[phx-change]")&&Ci(e);hr(e,t),e.cancelBubble||cr(e,"form")})}var Qa="input[type=hidden][value=waxwing-csrf]";function gr(){let e,t=n=>{e=n,setTimeout(()=>e===n&&(e=void 0))},i=({target:n,formData:s})=>{if(!(n instanceof HTMLFormElement))return;let r=H(n)?.dataset.
waxwingCsrf,o=e?.target===n?e.submitter:null,a=c=>o?.getAttribute(`form${c}`)??n.getAttribute(c);if(!(!r||a("method")?.toLowerCase()!=="post"||new URL(a("action")||location.href,document.baseURI).origin!==
location.origin))for(let{name:c}of n.querySelectorAll(Qa))s.has(c)&&s.set(c,r)};addEventListener("submit",t,!0),addEventListener("formdata",i,!0)}var we="input, textarea, select",Za=["submit","reset","button","image"],de="[phx-update=ignore], [data-phx-update=ignore]",Xe=/^\W?(id|pk|uuid)\W?$/,Ri=new WeakMap,ft=new WeakMap,Rn=new Set,_n=Object.
getOwnPropertyDescriptor(HTMLInputElement.prototype,"files"),He=e=>_n.get.call(e),D=e=>Ri.get(e)??Xt(e),Vt=({type:e,name:t})=>e==="hidden"&&!/csrf|^_token$|^authenticity_token$/i.test(t),Wt=e=>e.name!==
""&&!e.closest(de),ce=e=>/^.*(-\d+-|\[\d+\])/.exec(e)?.[0],qt=e=>[...e.querySelectorAll("input")].filter(Vt).filter(Wt),Jt=e=>Vt(e)&&Xe.test(e.name.slice(ce(e.name)?.length)),pt=e=>/^\d{0,12}$/.test(e)||
Rn.has(e),mt=e=>[...Reflect.get(HTMLFormElement.prototype,"elements",e)],re=e=>e instanceof HTMLInputElement&&!Za.includes(e.type)||e instanceof HTMLTextAreaElement||e instanceof HTMLSelectElement,ze=e=>re(
e)&&H(e)!==null&&!e.closest(de),ye=e=>e.type==="checkbox"||e.type==="radio",G=(e,t)=>e.length===t.length&&e.every((i,n)=>i===t[n]);function V(e){return e instanceof HTMLSelectElement?[...e.selectedOptions].
map(t=>t.value):e instanceof HTMLTextAreaElement?[e.value]:e.type==="file"?[...He(e)]:[ye(e)?e.checked:e.value]}function Xt(e){if(e instanceof HTMLTextAreaElement)return[e.defaultValue];if(e instanceof
HTMLInputElement)return e.type==="file"?[]:[ye(e)?e.defaultChecked:e.defaultValue];let t=[...e.options],i=t.filter(s=>s.defaultSelected);if(e.multiple||e.size>1)return i.map(s=>s.value);let n=i.at(-1)??
t.find(s=>!s.disabled);return n?[n.value]:[]}function vr(e,t){let[i,n]=[e,t].map(s=>{let r=s.cloneNode(!0);for(let o of r.options)o.removeAttribute("selected");return r});return G(D(e),Xt(t))&&i.isEqualNode(
n)}function Ee(e,t){el(e,t),ft.set(e,V(e))}function el(e,t){if(!G(V(e),t))if(e instanceof HTMLSelectElement){let i=[...e.options];if(t.length>0&&!i.some(n=>t.includes(n.value)))return;for(let n of i)n.
selected=t.includes(n.value)}else if(e instanceof HTMLInputElement&&e.type==="file"){let i=new DataTransfer;for(let n of t)i.items.add(n);e.files=i.files}else e instanceof HTMLInputElement&&ye(e)?e.checked=
t[0]===!0:e.value=t[0]}function _i(e,t){return e.getAttributeNames().filter(n=>t.test(n)).sort().map(n=>[n,e.getAttribute(n)])}function ke(e,t){let i=_i(e,/^phx-(value|change|submit)/),n=qt(e).filter(
s=>t?.(s)??!0);return JSON.stringify([...i,...n.map(s=>[s.name,D(s)])].sort())}function gt(e,t){return ke(e,i=>t?Xe.test(i.name)&&(!e.hasAttribute("id")||pt(D(i)[0])):!ce(i.name)&&!i.name.endsWith("_F\
ORMS"))}function vt(e,t){let i=[...e.querySelectorAll(t)];e.matches(t)&&i.unshift(e);let n=new Map,s=({form:l,name:c})=>(l&&!n.has(l)&&n.set(l,l.getAttribute("id")??ke(l)),`${n.get(l)} ${ce(c)}`),r=i.
filter(re).filter(l=>Jt(l)&&ce(l.name)),o=new Map(r.map(l=>[s(l),D(l)[0]])),a=i.map(l=>{let c=[l.localName,l.closest("[id]")?.getAttribute("id")];if(!re(l))return{element:l,traits:c};let{form:h,name:f,
type:p}=l,g=o.get(s(l));return g!==void 0&&(c[1]=f.replace(/-\d+-|\[\d+\]/g,"-")),c.push(g??f,p==="hidden",p==="file",ye(l)&&l.value),{element:l,traits:c,id:g,form:n.get(h)}});return l=>{let c=new Map,
h=new Map;for(let{element:f,traits:p,id:g,form:u}of a){g!==void 0&&!pt(g)&&(p[2]=null);let b=JSON.stringify([p,l?.get(u)??u]);c.set(b,(c.get(b)??0)+1),h.set(`${b}${c.get(b)}`,f)}return h}}var br="dialog, details",wr="button:not([type]):is([data-waxwing-open], [data-waxwing-close])",bt=new WeakMap,Er=new WeakSet,Pi=e=>e instanceof HTMLDialogElement||e instanceof HTMLDetailsElement,Pn=e=>bt.
get(e)??e.open;function kr(){T("added",e=>Pi(e)&&bt.set(e,Pn(e))),T("element",(e,t)=>{if(!Pi(e)||!Pi(t))return;let i=Pn(t),n=bt.get(e)===!i;bt.set(e,i),t.toggleAttribute("open",n?i:e.open),e.open&&!t.
open&&Ln(e,!1)}),T("patching",(e,t)=>t(tl(e))),K("waxwing:close",({id:e})=>yr(e,!1));for(let e of["turbo:before-cache","htmx:beforeHistorySave"])addEventListener(e,()=>document.querySelectorAll("dialo\
g").forEach(t=>Er.has(t)&&t.close()));addEventListener("keydown",({key:e})=>{if(e==="Enter")for(let t of document.querySelectorAll(wr))t.setAttribute("type","button")}),addEventListener("click",e=>{let{
target:t}=e;if(t instanceof Element){t.closest(wr)?.form&&e.preventDefault();for(let i of["close","open"]){let n=t.closest(`[data-waxwing-${i}]`)?.getAttribute(`data-waxwing-${i}`);typeof n=="string"&&
yr(n,i==="open")}}})}function tl(e){let t=[...vt(e,br)()].map(([i,n])=>({key:i,old:n,wasModal:n.open&&n.matches(":modal")}));return()=>{let i;for(let{key:n,old:s,wasModal:r}of t){let o=s.isConnected?s:
(i??(i=vt(e,br)())).get(n);if(!o)continue;if(o!==s){let l=Pn(o);bt.set(o,l),bt.get(s)!==!l&&(o.open=s.open)}if(!r||!o.open||o.matches(":modal"))continue;let a=document.activeElement;o.open=!1,Ln(o,!0),
a instanceof HTMLElement&&a.focus()}}}function yr(e,t){let i=document.getElementById(e);if(Pi(i))return Ln(i,t);L(`can't ${t?"open":"close"} "${e}"; give a <dialog> or <details> this id`)}function Ln(e,t){
e instanceof HTMLDetailsElement?e.open=t:t?e.open||(e.showModal(),Er.add(e)):e.close()}var wt="waxwing:keep",zt=["phx-has-focused","phx-has-submitted"],Ke="data-phx-ref-lock",P=new Map,De=new WeakSet,Kt=0,Mi=new WeakMap,Ge=new WeakMap,Ii=new WeakMap,Ar=new Event("input",{bubbles:!0}),Hi=()=>[
...P.values()].filter(e=>!e.isPinned&&e.field.isConnected),Oi=e=>[e,...e.querySelectorAll(we)].filter(ze),Gt=e=>De.has(e)||Hi().some(({field:t})=>t.form===e);function Tr(e){return Yt(e),[...e.querySelectorAll(
"form")].some(i=>De.has(i))||Hi().some(({field:i})=>e.contains(i))}function Yt(e){let t=Oi(e);for(let n of t){if(P.has(n)&&!P.get(n)?.isPinned)continue;let s=V(n);G(s,ft.get(n)??s)||G(s,D(n))||n.matches(
"[type=radio]:not(:checked)")||Li(n)}let i=new Set(Hi().map(({field:n})=>n.form));for(let n of t.filter(Vt)){let{form:s,name:r}=n;!s||r.endsWith("_FORMS")||(!i.has(s)&&!De.has(s)?P.delete(n):P.has(n)||
P.set(n,{field:n,base:D(n),isPinned:!0}))}}function Sr(e){for(let t of Oi(e))Ri.set(t,D(t)),ft.set(t,V(t))}function xr(){let e=new WeakSet;T("entered",s=>{let r=Oi(s);r.filter(il).forEach(Li),Sr(s);for(let o of r.
filter(Vt))e.add(o)}),T("left",s=>Oi(s).forEach(r=>P.delete(r)));let t=!1,i=s=>t&&re(s.target)&&s.stopPropagation();for(let s of["blur","change"])addEventListener(s,i,!0);addEventListener("input",s=>s!==
Ar&&Li(s.target),!0);let n=({target:s,isTrusted:r})=>{!r&&!Hi().some(({field:o})=>o===s)&&Li(s)};addEventListener("change",n,!0),T("html",(s,r)=>Ii.set(s,r.flat().includes(wt))),T("html",s=>Ge.delete(
s)),T("element",(s,r)=>{if(!re(s)||!re(r))return;let o=D(r);e.delete(s)&&s.name===r.name&&s.value&&!r.value&&(r.value=s.value,P.set(s,{field:s,base:o})),Ri.set(s,o).set(se(s)[Ke]??s,o),s.type==="file"&&
(r.files=He(s))}),T("patching",(s,r)=>{for(let a of P.keys())a.isConnected||P.delete(a);Yt(s),r(()=>Sr(s)),[...P.keys(),document.activeElement].some(a=>re(a)&&s.contains(a))&&r(sl(s)),t=!0,r(()=>t=!1)})}
function il(e){if(G(V(e),Xt(e)))return!1;let t=e.cloneNode(!0);return Ee(t,Xt(e)),e instanceof HTMLSelectElement||!G(V(e),V(t))}function Li(e){if(re(e)&&ye(e)&&e.hasAttribute("phx-click"))return;let t=e instanceof
Element&&!e.matches("[type=reset]")&&e.closest("form");t&&t.matches("[id][phx-submit]")&&De.add(t);for(let i of t?t.querySelectorAll(de):[])i.contains(e)&&Mi.set(i,++Kt);ze(e)&&P.set(e,{field:e,base:P.
get(e)?.base??D(e)})}function nl(e,t,{source:i}){let n=[...t].flatMap(s=>{if(!s||s.hasAttribute("id"))return[];let r=gt(s,s===i),o=()=>[...e.querySelectorAll("form")].filter(a=>gt(a,s===i)===r);return o().
length===1?{signature:ke(s),find:o}:[]});return()=>new Map(n.flatMap(({signature:s,find:r})=>{let[o,a]=r();return o&&!a?[[s,ke(o)]]:[]}))}function sl(e){let t=document.activeElement,{selectionStart:i,
selectionEnd:n}=t??{},s=vt(e,we),r=[...e.querySelectorAll(we),e].filter(re).flatMap(f=>{let p=P.get(f);if(!p&&f!==t)return[];let g=f instanceof HTMLTextAreaElement?f.scrollTop:0;return{old:f,draft:p,value:V(
f),before:D(f),name:f.name,scroll:g}}),o=()=>re(t)&&t.form&&ke(t.form),a=o(),l=H(e),c=Ge.get(l),h=c&&nl(l,new Set(r.map(({old:f})=>f.form)),c);return()=>{let f=new Map([...s(h?.())].map(([b,v])=>[v,b])),
p=vt(e,we)(),g=a===o()||c?.hasNewState&&re(t)&&!ce(t.name),u=r.map(b=>{let{old:v}=b,E=v===document.activeElement&&v.name===b.name&&!ye(v),_=p.get(f.get(v))??(E&&g?v:void 0);return P.delete(v),_!==v&&re(
v)&&Ee(v,D(v)),{...b,field:_}});for(let{old:b,field:v,draft:E,value:_,before:F,scroll:N}of u)ze(v)&&(E?rl(E,v,_):G(_,F)&&Ee(v,D(v)),N&&(v.scrollTop=N),!(v===b||b!==t)&&(v.focus({preventScroll:!0}),"se\
lectionStart"in v&&v.selectionStart!==null&&v.setSelectionRange(i??null,n??null)))}}function rl(e,t,i){P.set(t,e),(e.isPinned||!Ii.get(H(t)))&&(e.base=D(t)),Ee(t,i),t!==e.field&&(e.field=t,!e.isPinned&&
(se(t)[zt[0]]=!0,!(e.isSent||!t.hasAttribute("phx-debounce"))&&queueMicrotask(()=>P.get(t)===e&&t.dispatchEvent(Ar))))}var ue=new WeakMap,Cr=new WeakMap;function Qt(e,t=i=>D(i)[0]){let i=[...e.querySelectorAll(we)].filter(Wt),n=qt(e),s=n.filter(({name:r})=>ce(r)||Xe.test(r)||n.filter(o=>o.name===r).length>1);return JSON.
stringify([e.hasAttribute("id")?_i(e,/^phx-value/):ke(e),[...new Set(i.flatMap(({name:r})=>ce(r)??[]))],s.map(r=>[r.name,t(r)])])}function ol(e,t){if(e.hasAttribute("id"))return!0;let i=r=>_i(r,/^phx-(change|submit)/).
join(),n=r=>i(r)===i(e),s=r=>[...r.querySelectorAll("form")].filter(n).length===1;return n(t)&&s(H(e))&&s(t.getRootNode())}function al(e,t,i){let n=r=>new Map((r?qt(r):[]).filter(Jt).map(o=>[D(o)[0],o.
name])),s=new Map([...n(ue.get(e)),...n(e)]);for(let[r,o]of n(t))s.has(r)&&!(i&&ce(o)&&s.get(r)===o)&&Rn.add(r)}function ll(e,t,i){let{hasNewState:n,source:s,isKept:r}=i,o=qt(e).some(f=>Jt(f)&&ce(f.name)),
a=f=>{let[p]=D(f);return(Jt(f)?pt(p):!o)?p:void 0};if(Qt(e,a)===Qt(t,a))return!0;let l=e.hasAttribute("id")||e===s,c=gt(e,l)===gt(t,l);if(!c&&!e.hasAttribute("id"))return n;if(o)return n||!s;if([...e.
querySelectorAll(we)].some(({name:f})=>ce(f)))return n&&!ue.has(e);let h=e.querySelector("[name$=_FORMS]")!==null;return n&&(!r||h||c&&!ue.has(e))}function Rr(e,t,i){if(!(e instanceof HTMLFormElement&&
t instanceof HTMLFormElement))return!1;let n=H(e);if(!n)return!1;if(i)return ue.has(e);t!==ue.get(e)&&al(e,t,Ii.get(n));let[s,r]=[Qt(e),Qt(t)],o=r===s||r===Qt(e,c=>c.value),a=Ge.get(n),l=a&&r!==(Cr.get(
e)??s)&&ll(e,t,a);return(!o||!a?.isKept)&&Cr.set(e,r),o||l||!Gt(e)||!ol(e,t)?ue.delete(e):ue.set(e,t.cloneNode(!0)),ue.has(e)}function On(e){let t=ue.get(e);t&&!Gt(e)&&xi(e,t)}var cl=2e3,_r=/version\]?$/i,hl=/(revision|etag|updated_?at)\]?$/i,dl={reason:"form_changed",message:"The form was not saved, and its rows have changed. Check it, or reload the page."},Nn=new WeakMap,
Pr=new WeakMap,Mn=new WeakMap,Lr=new WeakSet,ul=0,In=e=>[...P.values()].filter(t=>e.contains(t.field)),Or=e=>P.get(e.field)===e,fl=({name:e,value:t})=>_r.test(e)||hl.test(e)||Xe.test(e)&&pt(t),Hn=(e,t)=>[
...t.querySelectorAll(de)].filter(i=>(Mi.get(i)??0)>e),Dn=e=>(e instanceof HTMLFormElement?mt(e):[...e.querySelectorAll(we)]).filter(ze);function Mr(){K("push",({eventType:e,payload:t},{target:i})=>{!(i instanceof
HTMLFormElement)||!t||["change","submit"].includes(e)&&pl(i,t,e==="submit")}),sr((e,t)=>Object.assign(t,{used:Ir(e)})),T("push",(e,t)=>{Yt(e);let i=new Map(In(e).map(o=>[o,V(o.field)]));if(Pr.set(t,{values:i,
clock:Kt}),t.type!=="form")return;let n=new URLSearchParams(t.value),s=Nn.get(t);s?.isSubmit&&B("submit",s.form,n);let r=o=>o.replace(/[%&+=]/g,encodeURIComponent);t.value=[...n].map(o=>o.map(r).join(
"=")).join("&")}),T("answer",ml),addEventListener("reset",({target:e,defaultPrevented:t})=>{if(!(t||!(e instanceof HTMLFormElement))){Fn(e,[...P.values()],Kt);for(let i of Dn(e))if(i instanceof HTMLSelectElement){
let n=V(i);for(let s of i.options)s.defaultSelected=n.includes(s.value)}else!ye(i)&&i.type!=="file"&&(i.defaultValue=i.value)}})}function pl(e,t,i){let n=ke(e);Mn.get(e)?.signature!==n&&Mn.set(e,{signature:n,
key:`${++ul}`}),Yt(e);let s=[...P.values()].filter(({field:r})=>r.form===e);for(let r of s)r.isPinned||(se(r.field)[zt[0]]=r.isSent=!0);Object.assign(t,{form_key:Mn.get(e)?.key,used:Ir(e)}),Nn.set(t,{
form:e,own:s,isSubmit:i,clock:Kt})}function Ir(e){let t=mt(e).filter(i=>zt.some(n=>se(i)[n]));return[...new Set(t.flatMap(i=>i.getAttribute("name")||[]))].slice(0,cl)}function ml(e,t,i,n){let{diff:s,redirect:r}=i;
if(!s||r)return;let o=s.e??[],a=v=>o.some(([E])=>E===v),l=Nn.get(t),{values:c=new Map,clock:h=0}=Pr.get(t)??{},f=[...c.keys()],p=t.url!==void 0,g=t.type==="form"?l:p||!Je.has(t),u=n?f:l?.own??[],b=new Map(
g?u.map(v=>[v,v.base]):[]);g&&Ge.set(e,{hasNewState:n,source:l?.form,isKept:a(wt)}),Ti(s,()=>{Ge.delete(e);let v=l?.own.find(Or)?.field.form??l?.form;if(v&&a(wt)&&Lr.add(v),!a(wt)&&!a(J)){v&&l?.isSubmit&&
Fn(v,l.own,l.clock,gl(v,l.own));for(let _ of In(e))_.isPinned||Di(_,b.get(_));for(let _ of e.querySelectorAll("form"))bl(_,b,c,n);let E=document.activeElement;p&&ze(E)&&e.contains(E)&&!P.has(E)&&Ee(E,
D(E))}for(let E of g?In(e):[])E.isPinned&&!fl(E.field)&&Di(E,[]);for(let[E,_]of o){if(E!=="waxwing:reset")continue;let F=_?.form,N=F?e.querySelector(`#${CSS.escape(F)}`):v??e;N?Fn(N,f,h):L(`${e.id} ca\
n't reset the form "${F}"; give a form of the part this id`)}v&&On(v),v&&ue.has(v)&&l?.isSubmit&&a(wt)&&!a(J)&&dispatchEvent(new CustomEvent(`phx:${J}`,{detail:dl}))})}function gl(e,t){let i=({field:n,
base:s})=>!["password","file"].includes(n.type)&&!G(V(n),s);return Lr.has(e)||t.some(i)}function Di({field:e,base:t},i=t){G(t,i)&&!G(t,V(e))||(P.delete(e),ft.set(e,V(e)),(e!==document.activeElement||ye(
e))&&Ee(e,t))}function vl({field:e},t){let i=n=>n.map(s=>typeof s=="string"?s.trim():s);return[t,V(e)].some(n=>G(i(n),i(D(e))))}function bl(e,t,i,n){let s=[...P.values()].filter(({field:c})=>c.form===
e),r=s.filter(c=>c.isPinned),o=([c,h])=>!c.isPinned&&c.field.form===e&&!vl(c,h),a=[...i].some(o)||Hn(0,e).length>0,l=n&&r.some(c=>Xe.test(c.field.name)&&!G(c.base,t.get(c)??c.base));for(let c of r){let h=n&&
!_r.test(c.field.name);l?Di(c,[]):(!a||h)&&Di(c,t.get(c))}l&&!a&&s.length===r.length&&De.delete(e)}function Fn(e,t,i,n=!0){for(let{field:o}of t.filter(Or))(o.form===e||e.contains(o))&&P.delete(o);let s=e instanceof
HTMLFormElement?[e]:[...e.querySelectorAll("form")];for(let o of s)if(Hn(i,o).length===0&&De.delete(o),!Gt(o))for(let a of Dn(o))P.delete(a);let r=[...P.keys()].filter(o=>o.matches("[type=radio]:check\
ed"));for(let o of Dn(e).filter(a=>!P.has(a)))if(Ee(o,D(o)),n)for(let a of zt)delete se(o)[a];for(let o of r)Ee(o,[!0]);for(let o of s){let a=Hn(i,o);On(o),B("reset",o);let l=[...o.querySelectorAll(de)].
filter(c=>!a.includes(c));for(let c of l)c.dispatchEvent(new Event("waxwing:reset"));for(let c of l)Mi.delete(c);a.length===0&&De.delete(o)}}function yt(e){try{let{iat:t,exp:i,sub:n,iss:s,namespace:r}=JSON.parse(yl(e.split(".")[1]??""));return{iat:Number.isFinite(t)?t:void 0,exp:Number.isFinite(i)?i:void 0,sub:n,iss:s,namespace:r}}catch{return{}}}
var wl="ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";function yl(e){let[t,i,n]=[0,0,""];for(let s of e)t=(t<<6|wl.indexOf(s))&65535,i+=6,i>=8&&(i-=8,n+=`%${(t>>i&255).toString(16).
padStart(2,"0")}`);return decodeURIComponent(n)}var kt=e=>typeof e=="function"?e:function(){return e},El=typeof self<"u"?self:null,fe=typeof window<"u"?window:null,Se=El||fe||globalThis,kl="2.0.0",ae={connecting:0,open:1,closing:2,closed:3},Sl=100,
Al=1e4,Tl=1e3,oe={closed:"closed",errored:"errored",joined:"joined",joining:"joining",leaving:"leaving"},pe={close:"phx_close",error:"phx_error",join:"phx_join",reply:"phx_reply",leave:"phx_leave"},$n={
longpoll:"longpoll",websocket:"websocket"},xl={complete:4},jn="base64url.bearer.phx.",Fi=class{constructor(e,t,i,n){this.channel=e,this.event=t,this.payload=i||function(){return{}},this.receivedResp=null,
this.timeout=n,this.timeoutTimer=null,this.recHooks=[],this.sent=!1}resend(e){this.timeout=e,this.reset(),this.send()}send(){this.hasReceived("timeout")||(this.startTimeout(),this.sent=!0,this.channel.
socket.push({topic:this.channel.topic,event:this.event,payload:this.payload(),ref:this.ref,join_ref:this.channel.joinRef()},this.channel))}receive(e,t){return this.hasReceived(e)&&t(this.receivedResp.
response),this.recHooks.push({status:e,callback:t}),this}reset(){this.cancelRefEvent(),this.ref=null,this.refEvent=null,this.receivedResp=null,this.sent=!1}matchReceive({status:e,response:t,_ref:i}){this.
recHooks.filter(n=>n.status===e).forEach(n=>n.callback(t))}cancelRefEvent(){this.refEvent&&this.channel.off(this.refEvent)}cancelTimeout(){clearTimeout(this.timeoutTimer),this.timeoutTimer=null}startTimeout(){
this.timeoutTimer&&this.cancelTimeout(),this.cancelRefEvent(),this.ref=this.channel.socket.makeRef(),this.refEvent=this.channel.replyEventName(this.ref),this.channel.on(this.refEvent,e=>{this.cancelRefEvent(),
this.cancelTimeout(),this.receivedResp=e,this.matchReceive(e)}),this.timeoutTimer=setTimeout(()=>{this.trigger("timeout",{})},this.timeout)}hasReceived(e){return this.receivedResp&&this.receivedResp.status===
e}trigger(e,t){this.channel.trigger(this.refEvent,{status:e,response:t})}},Hr=class{constructor(e,t){this.callback=e,this.timerCalc=t,this.timer=null,this.tries=0}reset(){this.tries=0,clearTimeout(this.
timer)}scheduleTimeout(){clearTimeout(this.timer),this.timer=setTimeout(()=>{this.tries=this.tries+1,this.callback()},this.timerCalc(this.tries+1))}},Cl=class{constructor(e,t,i){this.state=oe.closed,this.
topic=e,this.params=kt(t||{}),this.socket=i,this.bindings=[],this.bindingRef=0,this.timeout=this.socket.timeout,this.joinedOnce=!1,this.joinPush=new Fi(this,pe.join,this.params,this.timeout),this.pushBuffer=
[],this.stateChangeRefs=[],this.rejoinTimer=new Hr(()=>{this.socket.isConnected()&&this.rejoin()},this.socket.rejoinAfterMs),this.stateChangeRefs.push(this.socket.onError(()=>this.rejoinTimer.reset())),
this.stateChangeRefs.push(this.socket.onOpen(()=>{this.rejoinTimer.reset(),this.isErrored()&&this.rejoin()})),this.joinPush.receive("ok",()=>{this.state=oe.joined,this.rejoinTimer.reset(),this.pushBuffer.
forEach(n=>n.send()),this.pushBuffer=[]}),this.joinPush.receive("error",()=>{this.state=oe.errored,this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.onClose(()=>{this.rejoinTimer.reset(),
this.socket.hasLogger()&&this.socket.log("channel",`close ${this.topic} ${this.joinRef()}`),this.state=oe.closed,this.socket.remove(this)}),this.onError(n=>{this.socket.hasLogger()&&this.socket.log("c\
hannel",`error ${this.topic}`,n),this.isJoining()&&this.joinPush.reset(),this.state=oe.errored,this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.joinPush.receive("timeout",()=>{this.
socket.hasLogger()&&this.socket.log("channel",`timeout ${this.topic} (${this.joinRef()})`,this.joinPush.timeout),new Fi(this,pe.leave,kt({}),this.timeout).send(),this.state=oe.errored,this.joinPush.reset(),
this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.on(pe.reply,(n,s)=>{this.trigger(this.replyEventName(s),n)})}join(e=this.timeout){if(this.joinedOnce)throw new Error("tried to join\
 multiple times. 'join' can only be called a single time per channel instance");return this.timeout=e,this.joinedOnce=!0,this.rejoin(),this.joinPush}onClose(e){this.on(pe.close,e)}onError(e){return this.
on(pe.error,t=>e(t))}on(e,t){let i=this.bindingRef++;return this.bindings.push({event:e,ref:i,callback:t}),i}off(e,t){this.bindings=this.bindings.filter(i=>!(i.event===e&&(typeof t>"u"||t===i.ref)))}canPush(){
return this.socket.isConnected()&&this.isJoined()}push(e,t,i=this.timeout){if(t=t||{},!this.joinedOnce)throw new Error(`tried to push '${e}' to '${this.topic}' before joining. Use channel.join() befor\
e pushing events`);let n=new Fi(this,e,function(){return t},i);return this.canPush()?n.send():(n.startTimeout(),this.pushBuffer.push(n)),n}leave(e=this.timeout){this.rejoinTimer.reset(),this.joinPush.
cancelTimeout(),this.state=oe.leaving;let t=()=>{this.socket.hasLogger()&&this.socket.log("channel",`leave ${this.topic}`),this.trigger(pe.close,"leave")},i=new Fi(this,pe.leave,kt({}),e);return i.receive(
"ok",()=>t()).receive("timeout",()=>t()),i.send(),this.canPush()||i.trigger("ok",{}),i}onMessage(e,t,i){return t}isMember(e,t,i,n){return this.topic!==e?!1:n&&n!==this.joinRef()?(this.socket.hasLogger()&&
this.socket.log("channel","dropping outdated message",{topic:e,event:t,payload:i,joinRef:n}),!1):!0}joinRef(){return this.joinPush.ref}rejoin(e=this.timeout){this.isLeaving()||(this.socket.leaveOpenTopic(
this.topic),this.state=oe.joining,this.joinPush.resend(e))}trigger(e,t,i,n){let s=this.onMessage(e,t,i,n);if(t&&!s)throw new Error("channel onMessage callbacks must return the payload, modified or unm\
odified");let r=this.bindings.filter(o=>o.event===e);for(let o=0;o<r.length;o++)r[o].callback(s,i,n||this.joinRef())}replyEventName(e){return`chan_reply_${e}`}isClosed(){return this.state===oe.closed}isErrored(){
return this.state===oe.errored}isJoined(){return this.state===oe.joined}isJoining(){return this.state===oe.joining}isLeaving(){return this.state===oe.leaving}},$i=class{static request(e,t,i,n,s,r,o){if(Se.
XDomainRequest){let a=new Se.XDomainRequest;return this.xdomainRequest(a,e,t,n,s,r,o)}else if(Se.XMLHttpRequest){let a=new Se.XMLHttpRequest;return this.xhrRequest(a,e,t,i,n,s,r,o)}else{if(Se.fetch&&Se.
AbortController)return this.fetchRequest(e,t,i,n,s,r,o);throw new Error("No suitable XMLHttpRequest implementation found")}}static fetchRequest(e,t,i,n,s,r,o){let a={method:e,headers:i,body:n},l=null,
c=null;return s&&(l=new AbortController,c=setTimeout(()=>l.abort(),s),a.signal=l.signal),Se.fetch(t,a).then(h=>h.text()).then(h=>this.parseJSON(h)).then(h=>{c&&clearTimeout(c),o&&o(h)}).catch(h=>{c&&clearTimeout(
c),h.name==="AbortError"&&r?r():o&&o(null)}),l}static xdomainRequest(e,t,i,n,s,r,o){return e.timeout=s,e.open(t,i),e.onload=()=>{let a=this.parseJSON(e.responseText);o&&o(a)},r&&(e.ontimeout=r),e.onprogress=
()=>{},e.send(n),e}static xhrRequest(e,t,i,n,s,r,o,a){e.open(t,i,!0),e.timeout=r;for(let[l,c]of Object.entries(n))e.setRequestHeader(l,c);return e.onerror=()=>a&&a(null),e.onreadystatechange=()=>{if(e.
readyState===xl.complete&&a){let l=this.parseJSON(e.responseText);a(l)}},o&&(e.ontimeout=o),e.send(s),e}static parseJSON(e){if(!e||e==="")return null;try{return JSON.parse(e)}catch{return console&&console.
log("failed to parse JSON response",e),null}}static serialize(e,t){let i=[];for(var n in e){if(!Object.prototype.hasOwnProperty.call(e,n))continue;let s=t?`${t}[${n}]`:n,r=e[n];typeof r=="object"?i.push(
this.serialize(r,s)):i.push(encodeURIComponent(s)+"="+encodeURIComponent(r))}return i.join("&")}static appendParams(e,t){if(Object.keys(t).length===0)return e;let i=e.match(/\?/)?"&":"?";return`${e}${i}${this.
serialize(t)}`}},Rl=e=>{let t="",i=new Uint8Array(e),n=i.byteLength;for(let s=0;s<n;s++)t+=String.fromCharCode(i[s]);return btoa(t)},_l=e=>{let t=atob(e),i=new Uint8Array(t.length);for(let n=0;n<t.length;n++)
i[n]=t.charCodeAt(n);return i.buffer},Pl=e=>typeof e=="string"?e:_l(e.binary),Et=class{constructor(e,t){t&&t.length===2&&t[1].startsWith(jn)&&(this.authToken=atob(t[1].slice(jn.length))),this.endPoint=
null,this.token=null,this.skipHeartbeat=!0,this.reqs=new Set,this.messageTimers=new Set,this.awaitingBatchAck=!1,this.currentBatch=null,this.currentBatchTimer=null,this.batchBuffer=[],this.onopen=function(){},
this.onerror=function(){},this.onmessage=function(){},this.onclose=function(){},this.pollEndpoint=this.normalizeEndpoint(e),this.readyState=ae.connecting,setTimeout(()=>this.poll(),0)}normalizeEndpoint(e){
return e.replace("ws://","http://").replace("wss://","https://").replace(new RegExp("(.*)/"+$n.websocket),"$1/"+$n.longpoll)}endpointURL(){return $i.appendParams(this.pollEndpoint,{token:this.token})}closeAndRetry(e,t,i,n){
this.isActive()&&(this.stop(ae.connecting),this.onerror(e),this.isActive()&&this.emitClose(t,i,n))}ontimeout(){this.closeAndRetry("timeout",1005,"timeout",!1)}isActive(){return this.readyState===ae.open||
this.readyState===ae.connecting}poll(){if(!this.isActive())return;let e={Accept:"application/json"};this.authToken&&(e["X-Phoenix-AuthToken"]=this.authToken),this.ajax("GET",e,null,()=>this.ontimeout(),
t=>{if(t){var{status:i,token:n,messages:s}=t;if(i===410&&this.token!==null){this.closeAndRetry(410,3410,"session_gone",!1);return}this.token=n}else i=0;switch(i){case 200:s.forEach(r=>{let o=setTimeout(
()=>{this.messageTimers.delete(o),this.onmessage({data:Pl(r)})},0);this.messageTimers.add(o)}),this.poll();break;case 204:this.poll();break;case 410:this.readyState=ae.open,this.onopen({}),this.poll();
break;case 403:this.onerror(403),this.close(1008,"forbidden",!1);break;case 0:case 500:this.closeAndRetry(500,1011,"internal server error",!1);break;default:throw new Error(`unhandled poll status ${i}`)}})}send(e){
typeof e!="string"&&(e=Rl(e)),this.currentBatch?this.currentBatch.push(e):this.awaitingBatchAck?this.batchBuffer.push(e):(this.currentBatch=[e],this.currentBatchTimer=setTimeout(()=>{this.batchSend(this.
currentBatch),this.currentBatch=null},0))}batchSend(e,t=0){this.awaitingBatchAck=!0;let i=t+Sl,n=e.slice(t,i);this.ajax("POST",{"Content-Type":"application/x-ndjson"},n.join(`
`),()=>this.ontimeout(),s=>{!s||s.status!==200?this.closeAndRetry(s&&s.status,1011,"internal server error",!1):i<e.length?this.batchSend(e,i):this.batchBuffer.length>0?(this.batchSend(this.batchBuffer),
this.batchBuffer=[]):this.awaitingBatchAck=!1})}close(e,t,i){this.stop(ae.closed),this.emitClose(e,t,i)}stop(e){this.readyState=e;let t=this.reqs;this.reqs=new Set;for(let{req:i}of t)i&&i.abort();for(let i of this.
messageTimers)clearTimeout(i);this.messageTimers.clear(),this.batchBuffer=[],this.awaitingBatchAck=!1,clearTimeout(this.currentBatchTimer),this.currentBatchTimer=null,this.currentBatch=null}emitClose(e=1005,t,i=!0){
let n={code:e,reason:t,wasClean:i};typeof CloseEvent<"u"?this.onclose(new CloseEvent("close",n)):this.onclose(n)}ajax(e,t,i,n,s){let r={req:null};this.reqs.add(r);let o=()=>{this.reqs.delete(r)&&n()};
r.req=$i.request(e,this.endpointURL(),t,i,this.timeout,o,a=>{this.reqs.delete(r)&&s(a)})}};var Ni={HEADER_LENGTH:1,META_LENGTH:4,KINDS:{push:0,reply:1,broadcast:2},encode(e,t){if(e.payload.constructor===ArrayBuffer)return t(this.binaryEncode(e));{let i=[e.join_ref,e.ref,e.topic,e.event,e.payload];
return t(JSON.stringify(i))}},decode(e,t){if(e.constructor===ArrayBuffer)return t(this.binaryDecode(e));{let[i,n,s,r,o]=JSON.parse(e);return t({join_ref:i,ref:n,topic:s,event:r,payload:o})}},binaryEncode(e){
let{join_ref:t,ref:i,event:n,topic:s,payload:r}=e,o=new TextEncoder,a=o.encode(t),l=o.encode(i),c=o.encode(s),h=o.encode(n);this.assertFieldSize(a.byteLength,"join_ref"),this.assertFieldSize(l.byteLength,
"ref"),this.assertFieldSize(c.byteLength,"topic"),this.assertFieldSize(h.byteLength,"event");let f=this.META_LENGTH+a.byteLength+l.byteLength+c.byteLength+h.byteLength,p=new ArrayBuffer(this.HEADER_LENGTH+
f),g=new Uint8Array(p),u=new DataView(p),b=0;u.setUint8(b++,this.KINDS.push),u.setUint8(b++,a.byteLength),u.setUint8(b++,l.byteLength),u.setUint8(b++,c.byteLength),u.setUint8(b++,h.byteLength),g.set(a,
b),b+=a.byteLength,g.set(l,b),b+=l.byteLength,g.set(c,b),b+=c.byteLength,g.set(h,b),b+=h.byteLength;var v=new Uint8Array(p.byteLength+r.byteLength);return v.set(g,0),v.set(new Uint8Array(r),p.byteLength),
v.buffer},assertFieldSize(e,t){if(e>255)throw new Error(`unable to convert ${t} to binary: must be less than or equal to 255 bytes, but is ${e} bytes`)},binaryDecode(e){let t=new DataView(e),i=t.getUint8(
0),n=new TextDecoder;switch(i){case this.KINDS.push:return this.decodePush(e,t,n);case this.KINDS.reply:return this.decodeReply(e,t,n);case this.KINDS.broadcast:return this.decodeBroadcast(e,t,n)}},decodePush(e,t,i){
let n=t.getUint8(1),s=t.getUint8(2),r=t.getUint8(3),o=this.HEADER_LENGTH+this.META_LENGTH-1,a=i.decode(e.slice(o,o+n));o=o+n;let l=i.decode(e.slice(o,o+s));o=o+s;let c=i.decode(e.slice(o,o+r));o=o+r;let h=e.
slice(o,e.byteLength);return{join_ref:a,ref:null,topic:l,event:c,payload:h}},decodeReply(e,t,i){let n=t.getUint8(1),s=t.getUint8(2),r=t.getUint8(3),o=t.getUint8(4),a=this.HEADER_LENGTH+this.META_LENGTH,
l=i.decode(e.slice(a,a+n));a=a+n;let c=i.decode(e.slice(a,a+s));a=a+s;let h=i.decode(e.slice(a,a+r));a=a+r;let f=i.decode(e.slice(a,a+o));a=a+o;let p=e.slice(a,e.byteLength),g={status:f,response:p};return{
join_ref:l,ref:c,topic:h,event:pe.reply,payload:g}},decodeBroadcast(e,t,i){let n=t.getUint8(1),s=t.getUint8(2),r=this.HEADER_LENGTH+2,o=i.decode(e.slice(r,r+n));r=r+n;let a=i.decode(e.slice(r,r+s));r=
r+s;let l=e.slice(r,e.byteLength);return{join_ref:null,ref:null,topic:o,event:a,payload:l}}},Ll=class{constructor(e,t){this.socket=e,this.transport=t,this.joins=new WeakMap,this.pings=new Map,this.closing=
!1,this.ended=!1,this.channelsErrored=!1,this.closeHandled=!1,t.onopen=()=>{this.isCurrent()&&e.onConnOpen()},t.onerror=i=>{this.isCurrent()&&e.onConnError(i)},t.onmessage=i=>{this.isCurrent()&&e.onConnMessage(
i)},t.onclose=i=>{this.isCurrent()&&!this.closeHandled&&(this.closeHandled=!0,e.onConnClose(i))}}isCurrent(){return this.socket.connection===this}isOpen(){return this.transport.readyState===ae.open}isConnecting(){
return this.transport.readyState===ae.connecting}carried(e,t=e.joinRef()){return this.joins.has(e)&&this.joins.get(e)===t}close(e,t){this.closing=!0,this.transport.onerror=function(){},e?this.transport.
close(e,t||""):this.transport.close()}},Dr=class{constructor(e,t={}){this.stateChangeCallbacks={open:[],close:[],error:[],message:[]},this.channels=[],this.sendBuffer=[],this.ref=0,this.fallbackRef=null,
this.fallbackErrorRef=null,this.fallbackHealthCheck=null,this.timeout=t.timeout||Al,this.transport=t.transport||Se.WebSocket||Et,this.primaryPassedHealthCheck=!1,this.longPollFallbackMs=t.longPollFallbackMs,
this.fallbackTimer=null,this.sessionStore=t.sessionStorage||Se&&Se.sessionStorage,this.establishedConnections=0,this.defaultEncoder=Ni.encode.bind(Ni),this.defaultDecoder=Ni.decode.bind(Ni),this.closeWasClean=
!0,this.binaryType=t.binaryType||"arraybuffer",this.connection=null,this.connectClock=1,this.visibilityConnection=null,this.transport!==Et?(this.encode=t.encode||this.defaultEncoder,this.decode=t.decode||
this.defaultDecoder):(this.encode=this.defaultEncoder,this.decode=this.defaultDecoder);let i=null;fe&&fe.addEventListener&&(fe.addEventListener("pagehide",n=>{this.connection&&!this.connection.ended&&
(this.disconnect(),i=this.connectClock)}),fe.addEventListener("pageshow",n=>{i===this.connectClock&&(i=null,this.connect())}),fe.addEventListener("visibilitychange",()=>{this.handleVisibilityChange()}),
fe.document&&fe.document.addEventListener("resume",()=>{this.handleVisibilityChange()})),this.heartbeatIntervalMs=t.heartbeatIntervalMs||3e4,this.rejoinAfterMs=n=>t.rejoinAfterMs?t.rejoinAfterMs(n):[1e3,
2e3,5e3][n-1]||1e4,this.reconnectAfterMs=n=>t.reconnectAfterMs?t.reconnectAfterMs(n):[10,50,100,150,200,250,500,1e3,2e3][n-1]||5e3,this.reconnectWhenHidden=t.reconnectWhenHidden||!1,this.logger=t.logger||
null,!this.logger&&t.debug&&(this.logger=(n,s,r)=>{console.log(`${n}: ${s}`,r)}),this.longpollerTimeout=t.longpollerTimeout||2e4,this.params=kt(t.params||{}),this.endPoint=`${e}/${$n.websocket}`,this.
vsn=t.vsn||kl,this.heartbeatTimeoutTimer=null,this.heartbeatTimer=null,this.pendingHeartbeatRef=null,this.reconnectTimer=new Hr(()=>{if(this.pageHidden&&!this.reconnectWhenHidden){this.log("Not reconn\
ecting as page is hidden!"),this.teardown();return}this.teardownAndReconnect(()=>this.connect())},this.reconnectAfterMs),this.authToken=t.authToken&&kt(t.authToken)}get conn(){return this.connection&&
this.connection.transport}get pageHidden(){return fe&&fe.document?fe.document.visibilityState==="hidden":!1}handleVisibilityChange(){if(this.pageHidden){this.visibilityConnection=null;return}let e=this.
connection;e&&e===this.visibilityConnection&&e.isConnecting()||!this.isConnected()&&!this.closeWasClean&&(this.reconnectTimer.reset(),this.teardownAndReconnect(()=>{this.connect(),this.visibilityConnection=
this.connection}))}getLongPollTransport(){return Et}replaceTransport(e){let t=++this.connectClock;this.closeWasClean=!0,clearTimeout(this.fallbackTimer),this.reconnectTimer.reset(),this.transport=e;let i=this.
connection;if(i){let n=i.isOpen();this.connection=null,i.ended=!0,i.close(),this.clearHeartbeats(),n&&this.triggerChanError("connection_closed",i)}return t}protocol(){return location.protocol.match(/^https/)?
"wss":"ws"}endPointURL(){let e=$i.appendParams($i.appendParams(this.endPoint,this.params()),{vsn:this.vsn});return e.charAt(0)!=="/"?e:e.charAt(1)==="/"?`${this.protocol()}:${e}`:`${this.protocol()}:/\
/${location.host}${e}`}disconnect(e,t,i){this.connectClock++,this.closeWasClean=!0,clearTimeout(this.fallbackTimer),this.reconnectTimer.reset(),this.connection&&(this.connection.ended=!0),this.teardown(
e,t,i)}connect(e){e&&(console&&console.log("passing params to connect is deprecated. Instead pass :params to the Socket constructor"),this.params=kt(e)),!(this.connection&&!this.connection.ended)&&(this.
longPollFallbackMs&&this.transport!==Et?this.connectWithFallback(Et,this.longPollFallbackMs):this.transportConnect())}log(e,t,i){this.logger&&this.logger(e,t,i)}hasLogger(){return this.logger!==null}onOpen(e){
let t=this.makeRef();return this.stateChangeCallbacks.open.push([t,e]),t}onClose(e){let t=this.makeRef();return this.stateChangeCallbacks.close.push([t,e]),t}onError(e){let t=this.makeRef();return this.
stateChangeCallbacks.error.push([t,e]),t}onMessage(e){let t=this.makeRef();return this.stateChangeCallbacks.message.push([t,e]),t}ping(e){if(!this.isConnected())return!1;let t=this.makeRef(),i=Date.now();
return this.connection.pings.set(t,()=>e(Date.now()-i)),this.push({topic:"phoenix",event:"heartbeat",payload:{},ref:t}),!0}transportName(e){return e===Et?"LongPoll":e.name}transportConnect(){let e=this.
connection;this.connectClock++,this.closeWasClean=!1,clearTimeout(this.reconnectTimer.timer);let t;this.authToken&&(t=["phoenix",`${jn}${btoa(this.authToken()).replace(/=/g,"")}`]);let i=new this.transport(
this.endPointURL(),t);i.binaryType=this.binaryType,i.timeout=this.longpollerTimeout,this.connection=new Ll(this,i),e&&e.isOpen()&&this.triggerChanError("connection_closed",e)}getSession(e){return this.
sessionStore&&this.sessionStore.getItem(e)}storeSession(e,t){this.sessionStore&&this.sessionStore.setItem(e,t)}connectWithFallback(e,t=2500){this.cancelFallback();let i=!1,n=!0,s,r,o=()=>r===this.connectClock&&
!this.closeWasClean,a=this.transportName(e),l=c=>{this.log("transport",`falling back to ${a}...`,c),this.off([s]),n=!1,this.replaceTransport(e)===this.connectClock&&this.transportConnect()};if(this.getSession(
`phx:fallback:${a}`))return l("memorized");this.fallbackTimer=setTimeout(l,t),s=this.fallbackErrorRef=this.onError(c=>{o()&&(this.log("transport","error",c),n&&!i&&(clearTimeout(this.fallbackTimer),l(
c)))}),this.fallbackRef=this.onOpen(()=>{if(!n){if(this.transport!==e||this.closeWasClean)return;let c=this.transportName(e);return this.primaryPassedHealthCheck||this.storeSession(`phx:fallback:${c}`,
"true"),this.log("transport",`established ${c} fallback`)}o()&&(i=!0,clearTimeout(this.fallbackTimer),this.fallbackTimer=setTimeout(l,t))}),this.fallbackHealthCheck=()=>{o()&&this.ping(c=>{this.log("t\
ransport","connected to primary after",c),this.primaryPassedHealthCheck=!0,clearTimeout(this.fallbackTimer)})},this.transportConnect(),r=this.connectClock}cancelFallback(){clearTimeout(this.fallbackTimer),
this.off([this.fallbackRef,this.fallbackErrorRef]),this.fallbackHealthCheck=null}clearHeartbeats(){clearTimeout(this.heartbeatTimer),clearTimeout(this.heartbeatTimeoutTimer),this.pendingHeartbeatRef=null}onConnOpen(){
this.hasLogger()&&this.log("transport",`${this.transportName(this.transport)} connected to ${this.endPointURL()}`),this.closeWasClean=!1,this.establishedConnections++,this.fallbackHealthCheck&&this.fallbackHealthCheck(),
this.flushSendBuffer(),this.reconnectTimer.reset(),this.resetHeartbeat(),this.stateChangeCallbacks.open.forEach(([,e])=>e())}heartbeatTimeout(){if(this.pendingHeartbeatRef){let e=this.connection;if(this.
pendingHeartbeatRef=null,this.hasLogger()&&this.log("transport","heartbeat timeout. Attempting to re-establish connection"),this.closeWasClean=!1,e&&e.close(Tl,"heartbeat timeout"),!this.stillUses(e)||
(this.triggerChanError("heartbeat_timeout"),!this.stillUses(e)))return;this.teardownAndReconnect(()=>this.reconnectTimer.scheduleTimeout())}}resetHeartbeat(){this.conn&&this.conn.skipHeartbeat||(this.
clearHeartbeats(),this.heartbeatTimer=setTimeout(()=>this.sendHeartbeat(),this.heartbeatIntervalMs))}teardownAndReconnect(e){let t=this.connection,i=this.connectClock;this.teardown(()=>{i!==this.connectClock||
t&&t.ended||e()})}stillUses(e){return this.connection===e&&!(e&&e.ended)}teardown(e,t,i){let n=this.connection;if(!n)return e&&e();this.clearHeartbeats(),this.waitForBufferDone(n.transport,()=>{if(!n.
closing){let s=!n.isConnecting();n.close(t,i),s&&this.triggerChanError("connection_closed",n)}this.waitForSocketClosed(n.transport,()=>{this.connection===n&&(this.connection=null),e&&e()})})}waitForBufferDone(e,t,i=1){
if(i===5||!e.bufferedAmount||e.readyState!==ae.open){t();return}setTimeout(()=>{this.waitForBufferDone(e,t,i+1)},150*i)}waitForSocketClosed(e,t,i=1){if(i===5||e.readyState===ae.closed){t();return}setTimeout(
()=>{this.waitForSocketClosed(e,t,i+1)},150*i)}onConnClose(e){let t=this.connection;this.hasLogger()&&this.log("transport","close",e),this.clearHeartbeats();let i=!!(t&&t.closing);this.triggerChanError(
"connection_closed",t),this.stillUses(t)&&!i&&!this.closeWasClean&&this.reconnectTimer.scheduleTimeout(),this.stateChangeCallbacks.close.forEach(([,n])=>n(e))}onConnError(e){let t=this.connection;this.
hasLogger()&&this.log("transport","error",e);let i=this.transport,n=this.establishedConnections;this.stateChangeCallbacks.error.forEach(([,s])=>{s(e,i,n)}),this.triggerChanError("connection_error",t)}triggerChanError(e,t=this.
connection){let i=!1;t&&!t.isOpen()&&(i=t.channelsErrored,t.channelsErrored=!0),this.channels.map(s=>[s,s.joinRef()]).forEach(([s,r])=>{s.joinRef()===r&&(t&&(i||!t.isCurrent())&&!t.carried(s,r)||s.isErrored()||
s.isLeaving()||s.isClosed()||s.trigger(pe.error,{source:"transport",reason:e}))})}connectionState(){switch(this.conn&&this.conn.readyState){case ae.connecting:return"connecting";case ae.open:return"op\
en";case ae.closing:return"closing";default:return"closed"}}isConnected(){return this.connectionState()==="open"}remove(e){this.off(e.stateChangeRefs),this.channels=this.channels.filter(t=>t!==e)}off(e){
for(let t in this.stateChangeCallbacks)this.stateChangeCallbacks[t]=this.stateChangeCallbacks[t].filter(([i])=>e.indexOf(i)===-1)}channel(e,t={}){let i=new Cl(e,t,this);return this.channels.push(i),i}push(e,t){
if(this.hasLogger()){let{topic:i,event:n,payload:s,ref:r,join_ref:o}=e;this.log("push",`${i} ${n} (${o}, ${r})`,s)}this.isConnected()?this.send(e,t):this.sendBuffer.push(()=>{this.isOutdated(e,t)||this.
send(e,t)})}send(e,t){let i=this.connection;t&&e.event===pe.join&&i.joins.set(t,e.join_ref),this.encode(e,n=>{!i.isCurrent()||!i.isOpen()||e.event!==pe.leave&&this.isOutdated(e,t)||i.transport.send(n)})}isOutdated(e,t){
return!!t&&(e.join_ref!==t.joinRef()||t.isClosed())}makeRef(){let e=this.ref+1;return e===this.ref?this.ref=0:this.ref=e,this.ref.toString()}sendHeartbeat(){this.pendingHeartbeatRef&&!this.isConnected()||
(this.pendingHeartbeatRef=this.makeRef(),this.push({topic:"phoenix",event:"heartbeat",payload:{},ref:this.pendingHeartbeatRef}),this.heartbeatTimeoutTimer=setTimeout(()=>this.heartbeatTimeout(),this.heartbeatIntervalMs))}flushSendBuffer(){
this.isConnected()&&this.sendBuffer.length>0&&(this.sendBuffer.forEach(e=>e()),this.sendBuffer=[])}onConnMessage(e){let t=this.connection,i=t&&t.isOpen();this.decode(e.data,n=>{if(t!==this.connection||
i&&!t.isOpen())return;let{topic:s,event:r,payload:o,ref:a,join_ref:l}=n;a&&a===this.pendingHeartbeatRef&&(this.clearHeartbeats(),this.heartbeatTimer=setTimeout(()=>this.sendHeartbeat(),this.heartbeatIntervalMs)),
this.hasLogger()&&this.log("receive",`${o.status||""} ${s} ${r} ${a&&"("+a+")"||""}`,o);let c=this.channels;for(let p=0;p<c.length;p++){let g=c[p];g.isMember(s,r,o,l)&&g.trigger(r,o,a,l)}let h=this.stateChangeCallbacks.
message;for(let p=0;p<h.length;p++){let[,g]=h[p];g(n)}let f=a&&t.pings.get(a);f&&(t.pings.delete(a),f())})}leaveOpenTopic(e){let t=this.channels.find(i=>i.topic===e&&(i.isJoined()||i.isJoining()));t&&
(this.hasLogger()&&this.log("transport",`leaving duplicate topic "${e}"`),t.leave())}};var Fr=[10,50,100,150,200,250,500,1e3,2e3,5e3];function Nr(e,t){return(Fr[Math.ceil(e/t)-1]??Fr.at(-1))/t}var Br={heartbeatIntervalMs:2**31-1},Vr={waxwing_line:1},Un=1e4,Ol=7e3,$r=3e4,jr=1e3,Ml=131072,Il=8,Hl=6e4,Ur=e=>it()+Math.min(e/Il,Hl),ji=class{constructor(t){w(this,"socket",t);w(this,"heard",0);w(this,
"lastHeartbeat",0);w(this,"pending");w(this,"download",0);w(this,"upload",0);w(this,"timer");t.onOpen(()=>{this.lastHeartbeat=it(),this.upload=0,this.hear(0),this.check(!1)}),t.onMessage(({topic:n,event:s,
payload:r})=>{let o=s==="phx_large"&&n==="phoenix";this.hear(o?Ur(r.bytes):0)});let i=t.encode.bind(t);t.encode=(n,s)=>i(n,r=>{let o=typeof r=="string"?r.length:r.byteLength;o>=Ml&&(this.upload=Math.max(
this.upload,Ur(o))),s(r)})}stop(){ee.clearTimeout(this.timer)}hear(t){this.heard=it(),this.pending=void 0,this.download=t}check(t){let{socket:i,upload:n}=this;if(this.stop(),!i.isConnected())return;let s=it(),
r=!this.pending&&s-this.heard>=Un;r&&(this.pending={until:s+Ol,wasLate:!1}),(r||s-this.lastHeartbeat>=$r)&&(this.lastHeartbeat=s,i.ping(()=>this.upload===n&&(this.upload=0)));let{pending:o}=this,a=o?Math.
max(o.until,this.download,n):this.heard+Un;if(o&&s>=a){if(!t||o.wasLate)return this.reconnect();o.wasLate=!0,a=o.until=s+jr}a=Math.min(a,s+Un,this.lastHeartbeat+$r),this.timer=ee.setTimeout(()=>this.check(
it()-a>jr),Math.ceil(a-s))}reconnect(){let{socket:t}=this;t.triggerChanError(),t.disconnect(()=>t.connect())}};var Dl=new TextEncoder;function Wr(e,[t,i,...n]){if(t!==0&&t!==e.length)return;let s=new Uint8Array(t+i);s.set(e.subarray(0,t));let[r,o]=[t,0];for(let a=0;a<n.length;a++){let l=n[a];if(typeof l=="stri\
ng"){let{read:c,written:h}=Dl.encodeInto(l,s.subarray(r));if(c<l.length)return;r+=h}else{let c=r+Number(n[++a]);if(o+=l,!(o>=0&&o<r&&c<=s.length))return;for(;r<c;)s[r++]=s[o++]}}return r===s.length?s.
slice(t):void 0}var At="waxwing:flash",Fl=8e3,Nl=2e3,$l=new Set(`bad_argument bad_upload busy channel_lost connection_lost draining error exception forbidden
  handler_down handler_no_answer handler_refused invalid_event invalid_timer no_route no_state
  not_found payload_too_large rate_limited state_too_large token_expired too_many_events
  unknown_event unknown_part unknown_topic`.split(/\s+/)),jl=`
:where(#waxwing-notices) { position: fixed; inset: auto 0 1rem; margin: 0 auto; padding: 0;
  width: fit-content; max-width: min(40rem, 90vw); border: 0; background: none;
  pointer-events: none }
:where(.waxwing-notice) { margin: .5rem 0 0; padding: .6rem 1rem; border-radius: .4rem;
  font: 1rem/1.4 system-ui, sans-serif; overflow-wrap: anywhere; color: #fff; background: #334155 }
:where(.waxwing-notice[data-kind=error]) { background: #b91c1c }
:where(.waxwing-notice[data-kind=success]) { background: #166534 }`,St=new Map,Wn=new WeakSet,Ye,Bn,Ui,Jr=()=>window.waxwing?.notices!==!1&&!window.liveSocket?.isUnloaded();function Xr(){K(J,({reason:e="\
error",message:t})=>{if(!Jr())return;let i=!$l.has(e)&&typeof t=="string"&&t!==e&&t,n=dt(e,dt("error",i||"That did not work. Please try again.")),s=e==="exception"&&t?` ${t}`:"";Zt(Bn),Bn=Vn({text:n+s,
kind:"error"})}),K(At,e=>{Zt(Bn),Vn(e)}),addEventListener("submit",({target:e})=>{let t=e instanceof Element&&e.hasAttribute("phx-submit")&&H(e);t&&[...St.keys()].some(({id:i})=>i===t.id)&&Kr()}),T("a\
nswer",(e,t,{diff:i,redirect:n})=>{!n||!i?.e||(qr(i.e.filter(([s])=>s===At).map(([,s])=>s)),i.e=i.e.filter(([s])=>s!==At))}),T("entered",()=>{for(let e of document.querySelectorAll("#waxwing-notices"))
e!==Ye&&e.remove()}),qr([]).forEach(Vn)}function zr(e,t){if(!t)return void Wn.delete(e);Tt(e,!1),Wn.add(e)}function Tt(e,t){if(!(t===St.has(e)||Wn.has(e))){if(t)return void St.set(e,setTimeout(Kr,Nl));
clearTimeout(St.get(e)),St.delete(e),St.size===0&&Zt(Ui)}}function qr(e){let t=Te();try{let i=t?.getItem(At);return e.length>0?t?.setItem(At,JSON.stringify(e)):t?.removeItem(At),[...JSON.parse(i??"[]")]}catch(i){
return L(`a flash is lost, because sessionStorage has failed: ${String(i)}`),[]}}function Kr(){Ui?.isConnected||!Jr()||(Zt(Ui),Ui=Gr(dt("offline","Connection lost. Reconnecting\u2026"),"offline"))}function Vn({
text:e="",kind:t="info"}){let i=Gr(e,t);return setTimeout(()=>Zt(i),Fl),i}function Gr(e,t){let i=document.createElement("p");return i.className="waxwing-notice",i.dataset.kind=t,i.setAttribute("role",
["error","offline"].includes(t)?"alert":"status"),i.textContent=e,document.body.append(Ye??(Ye=Ul())),Ye.showPopover?.(),Ye.appendChild(i)}function Zt(e){e?.remove(),Ye?.firstChild||Ye?.remove()}function Ul(){
if(document.adoptedStyleSheets){let e=new CSSStyleSheet;e.replaceSync(jl),document.adoptedStyleSheets=[e,...document.adoptedStyleSheets]}return Object.assign(document.createElement("div"),{id:"waxwing\
-notices",popover:"manual"})}var Bl=14700,qn={status:"ignored"},Vl=["token_expired","removed","revoked"],Wl=["unauthenticated","live_off"],ql=["handler_down","handler_no_answer","busy"],Jl=/^(?:\s|<!--(?:(?!-->)[^])*-->)*<(tr|td|th|tbody|thead|tfoot)[\s>]/i,
Xl=new TextDecoder("utf-8",{ignoreBOM:!0}),Bi=class{constructor(t,i,n,s,r){w(this,"id",t);w(this,"token",i);w(this,"renewal",r);w(this,"channel");w(this,"isStateRefused",!1);w(this,"html",new Uint8Array);
w(this,"seal");w(this,"hasFormFailed",!1);w(this,"sentToken","");w(this,"untriedToken");w(this,"isLink",!1);w(this,"waiting",new Set);w(this,"reported",new Set);let o=this.channel=s(()=>this.joinPayload(
n())),a=o.push.bind(o);o.part=this,o.push=(l,c)=>(this.root&&B("push",this.root,c),this.observe(a(l,c,Bl))),o.onMessage=(l,c,h)=>o.state==="leaving"||o.state==="closed"?c:l==="diff"?o.state==="joined"?
this.complete(c):{}:l==="phx_reply"?this.onReply(c,h):(l==="phx_error"&&this.onError(c??{}),l?.startsWith("chan_reply_")&&c.status==="timeout"?this.onTimeout(l):c),o.onClose(()=>{r.remove(this),Tt(this,
!1)}),r.add(this),Tt(this,!0)}get root(){return document.getElementById(this.id)}get isLive(){return this.channel.state==="joined"&&this.sentToken===this.token}setToken(t){this.token=this.untriedToken=
t,this.root?.setAttribute("data-phx-session",t);let{channel:i}=this;i.state==="joined"&&this.sendToken(),i.state==="errored"&&i.socket.isConnected()&&(i.rejoinTimer.reset(),i.rejoin())}sendToken(){this.
sentToken=this.token,this.channel.push("access_token",{access_token:this.token}).receive("ok",()=>this.onAccepted()).receive("error",()=>this.joinAgain())}onAccepted(){this.untriedToken=void 0,this.renewal.
onAccepted()}joinPayload(t){this.sentToken=this.token,this.isLink=!!t.redirect;let{token:i,seal:n}=this,s=t.url&&location.href,r=window.liveSocket?.version();return{...t,url:s,session:i,seal:n,delta:1,
pieces:1,version:r}}observe(t){return t.event==="access_token"?t:(this.waiting.add(t),t.receive("ok",()=>this.waiting.delete(t)))}onReply(t,i){let{status:n,response:s={}}=t;if(this.channel.state==="jo\
ining"&&i===this.channel.joinRef())return this.root?n==="ok"?this.onJoined(t):s.redirect||this.isLink?t:this.onRefused(s):qn;let r=[...this.waiting].find(a=>a.ref===i);if(r&&n!=="ok")return{status:"ok",
response:this.failure(r,s)};if(r&&Ai.has(r.payload())){let a=s.diff?.e?.find(([l])=>l===J);if(a)return{status:n,response:a[1]}}r?.payload().meta?._target&&s.diff&&this.onFormChanged(s.diff);let{seal:o}=this;
return s.diff&&this.complete(s.diff),r&&this.root&&B("answer",this.root,r.payload(),s,o!==this.seal),t}onFormChanged({e:t=[]}){let i=t.some(([s,r])=>s===J&&ql.includes(r.reason??"")),n=[...this.waiting].
filter(s=>!Je.has(s.payload()));i&&n.length>1||(i&&!this.hasFormFailed&&queueMicrotask(()=>this.joinAgain()),this.hasFormFailed=i)}onJoined(t){let i=this.html.length===0;this.html=new Uint8Array;let n=this.
complete(t.response?.rendered??{});document.querySelector("title")||(n.t??(n.t="")),i&&this.checkElement(n[0]??"");for(let s of this.root?.querySelectorAll(`[${Ke}]`)??[])delete se(s)[Ke];return Ti(n,
()=>this.root&&B("joined",this.root)),Tt(this,!1),this.reported.clear(),this.isStateRefused=!1,queueMicrotask(()=>{this.sentToken===this.token?this.onAccepted():this.sendToken()}),t}checkElement(t){let i=Jl.
exec(t)?.[1];if(!i||this.root?.localName!=="div")return;L(`${this.id} is a <div>, which can't contain <${i}>; set the part's \`element\`, such as "tr", and render only that element's content`)}onRefused(t){
return this.reportJoin(t),this.isStateRefused=this.seal!==void 0&&!Wl.includes(t.reason??""),this.renewal.soon(),this.joinAgain(),qn}onTimeout(t){return[this.channel.joinRef(),...[...this.waiting].map(
({ref:n})=>n)].some(n=>t===`chan_reply_${n}`)&&this.joinAgain(),qn}onError(t){Tt(this,!0);let i=Vl.includes(t.reason??"");i&&this.sentToken===this.token&&this.renewal.soon();let n=i&&this.sentToken!==
this.untriedToken;this.channel.state==="joining"&&!t.source&&!n&&this.reportJoin(t);for(let s of[...this.waiting])s.event==="live_patch"?(s.cancelTimeout(),this.channel.pushBuffer.includes(s)||this.channel.
pushBuffer.push(s)):s.trigger("ok",this.failure(s,{reason:"connection_lost"}))}joinAgain(){let{channel:t}=this;t.state!=="joined"&&t.state!=="joining"||t.trigger("phx_error",{source:"script"})}reportJoin(t){
let i=t.reason??"";this.reported.has(i)||Ut(`${this.id} can't join yet`,t),this.reported.add(i)}failure(t,{reason:i,message:n}){if(Ai.has(t.payload()))return{reason:i,message:n};let{event:s}=t.payload();
return{diff:this.complete({e:[[J,{reason:i,message:n,event:s}]]})}}complete(t){let{delta:i,seal:n}=t;delete t.delta,delete t.seal,this.seal=n??this.seal;for(let[r,o]of t.e??[]){if(r!==J)continue;let a=o.
event?`the event "${o.event}"`:"the new address";Ut(`${a} of ${this.id} has failed`,o),o.reason==="token_expired"&&this.renewal.soon()}if(t[0]!==void 0&&(this.html=new TextEncoder().encode(t[0])),(i||
0 in t)&&this.root&&B("html",this.root,t.e??[]),!i)return t;let s=Wr(this.html,i);return s?t[0]=Xl.decode(this.html=s):(L(`a change of ${this.id} does not fit its HTML, so the part joins again`),queueMicrotask(
()=>this.joinAgain())),t}};var Vi="data-waxwing-source",Jn="data-waxwing-from";var Xn=[];function Yr(){for(let e of["htmx:beforeSwap","htmx:before:swap"])addEventListener(e,t=>zl(t.detail??{}),!0)}function zl({xhr:e,serverResponse:t,requestConfig:i,ctx:n}){let s=t??n?.text,r=e?.
responseURL??n?.response?.raw?.url;!r||!s?.includes("data-phx-session")||!(i?new URL(i.path,document.baseURI).pathname!==new URL(r).pathname:n?.response?.raw?.redirected)&&(i?.verb??n?.request?.method)?.
toLowerCase()!=="get"||(Xn.unshift({html:s,address:r}),Xn.splice(8))}function Qr(e,t){let i=e.closest(`[${Vi}]`)?.getAttribute(Vi);if(!i&&e.hasAttribute(Jn))return;let n=i?{address:i}:Kl(e,t);e.setAttribute(
Jn,JSON.stringify({...n,address:new URL(n.address,document.baseURI).href}))}function Kl(e,t){let i=Xn.find(({html:s})=>s.includes(e.dataset.phxSession));if(i)return{address:i.address,headers:{"hx-requ\
est":"true"}};let n=!t&&e.closest("turbo-frame[src]");return n?{address:n.getAttribute("src"),headers:{"turbo-frame":n.id}}:{address:location.href,isGuess:!t}}var Zr=e=>JSON.parse(e.getAttribute(Jn)??
"null");var eo=1e3,Gl=3e4,to=2e4,io=3600,Yl=1e4,zn="waxwing:reloaded",Ql=[408,425,429],Zl=["data-waxwing-uploads","data-waxwing-csrf"],xt=new Map,ei;function no(e){ei===void 0&&(ei=Te()?.getItem(zn)?performance.
now()+Yl:0,Te()?.setItem(zn,""),document.addEventListener("visibilitychange",()=>{document.visibilityState==="visible"&&xt.forEach(n=>n.wake())}));let t=Zr(e)??{address:location.href,isGuess:!0},i=JSON.
stringify(t);return xt.has(i)||xt.set(i,new Kn(t)),xt.get(i)}var Kn=class{constructor(t){w(this,"source",t);w(this,"parts",new Set);w(this,"timer");w(this,"dueAt",1/0);w(this,"dueDate",1/0);w(this,"la\
stAt",-1/0);w(this,"requests",0);w(this,"isBusy",!1);w(this,"isFailing",!1)}wake(){let t=this.dueDate-Date.now();t<=0||[...this.parts].some(i=>!i.isLive)?this.soon():this.renewAt(performance.now()+t)}add(t){
this.parts.add(t),this.plan(t.token)}remove(t){!this.parts.delete(t)||this.parts.size>0||(clearTimeout(this.timer),xt.delete(JSON.stringify(this.source)))}soon(){if(this.isBusy)return;let t=Math.min(eo*
2**Math.max(this.requests-1,0),Gl);this.renewAt(this.lastAt+t*(1+Math.random()/4))}onAccepted(){!this.isFailing&&[...this.parts].every(t=>t.isLive)&&(this.requests=0)}plan(t){let{iat:i=NaN,exp:n=NaN}=yt(
t),s=n>i?Math.min(n-i,24*io):io;this.renewAt(performance.now()+Math.max(s*(600+200*Math.random()),eo))}renewAt(t){t>=this.dueAt||(this.dueAt=t,this.dueDate=Date.now()+t-performance.now(),clearTimeout(
this.timer),this.timer=setTimeout(()=>{this.renew()},Math.max(t-performance.now(),0)))}async renew(){if(this.dueAt=this.dueDate=1/0,this.parts.size===0||this.isBusy)return;this.isBusy=!0;let t=await this.
load().catch(r=>{this.isFailing||L(`no new tokens from ${this.source.address}, still trying: ${r.message}`)});if(this.isBusy=!1,this.isFailing=!t,this.lastAt=performance.now(),this.requests+=1,!t)return this.
soon();let i=[];for(let r of this.parts){let o=t.getElementById(r.id),a=o?.dataset.phxSession;if(a&&yt(a).sub!==yt(r.token).sub)return this.reload(r);if(!a&&this.source.isGuess&&r.isLive){let l=`set ${Vi}\
 on an element around it to the address that renders it`;L(`${this.source.address} lacks ${r.id}, so the page reloads when its token expires; ${l}`);continue}if(zr(r,!a),!a||r.isStateRefused){i.push(r);
continue}for(let l of Zl){let c=o.getAttribute(l);c===null?r.root?.removeAttribute(l):r.root?.setAttribute(l,c)}r.setToken(a),this.plan(a)}let n=r=>!i.includes(r)&&r.root&&Tr(r.root),s=[...xt.values()].
flatMap(({parts:r})=>[...r]);i[0]&&!s.some(n)&&this.reload(i[0])}async load(){let t=await fetch(this.source.address,{headers:{accept:"text/html",...this.source.headers},redirect:"manual",cache:"no-sto\
re",signal:AbortSignal.timeout(to)}),{status:i}=t;if(i>=500||Ql.includes(i))throw new Error(`the status is ${i}`);return new DOMParser().parseFromString(await t.text(),"text/html")}reload(t){if(ei&&performance.
now()<ei)return this.renewAt(ei);Te()?.setItem(zn,"true"),console.info(`waxwing: the page reloads, because its user no longer gets ${t.id}`),history.replaceState(history.state,"",location.href),location.
reload(),this.isBusy=!0,setTimeout(()=>{this.isBusy=!1,this.soon()},to)}};var ec=2500,so=[500,1e3,2e3,5e3],tc=3e4,ic=5e3,nc=5e3,ro=e=>e*(.5+Math.random()/2),ti=class extends Dr{constructor(i,n){super(i,{...Br,timeout:tc,longPollFallbackMs:ec,reconnectWhenHidden:!0,reconnectAfterMs:()=>ro(
Nr(this.attempts+1,1)),rejoinAfterMs:s=>ro(so[s-1]??so.at(-1)),...n,params:()=>({tab:this.tab,...Vr}),sessionStorage:{getItem:()=>null,setItem(){}}});w(this,"address",i);w(this,"tab","");w(this,"first\
Transport");w(this,"parts",new Set);w(this,"isWanted",!1);w(this,"idleTimer");w(this,"attempts",0);w(this,"outageTimer");this.firstTransport=this.transport,new ji(this),this.onMessage(()=>{this.attempts=
0}),this.onOpen(()=>{clearTimeout(this.outageTimer),this.outageTimer=void 0})}connect(){this.isWanted=!0,!this.isConnected()&&(this.attempts+=1,this.transport=this.firstTransport,this.outageTimer??(this.
outageTimer=setTimeout(()=>this.reportOutage(),nc)),super.connect())}disconnect(i,n,s){this.isWanted=!1,super.disconnect(i,n,s)}connectParts(){this.parts.size>0&&!this.isWanted&&this.connect()}part(i,n,s){
let r=a=>this.channel(`lv:${i.id}`,a),o=new Bi(i.id,n,s,r,no(i));return this.parts.add(o),clearTimeout(this.idleTimer),o.channel.onClose(()=>{this.parts.delete(o),this.parts.size===0&&(this.idleTimer=
setTimeout(()=>this.rest(),ic))}),o.channel}rest(){clearTimeout(this.outageTimer),this.outageTimer=void 0,this.disconnect()}reportOutage(){let i=`that \`origins\` in waxwing.app.toml allows ${location.
origin}`;L(`no connection to ${this.address}, still trying; check that nodes run, and ${i}`)}};var Wi=class extends er{constructor(i,n){super(i,ti,n);w(this,"address",i);w(this,"options",n);w(this,"holds",Rr);w(this,"isSameSelect",vr);w(this,"tab","");w(this,"sockets",new Map)}reloadWithJitter(){}channel(i,n){
let s=document.getElementById(i.slice(3)),r=s?.dataset.phxSession;return r?this.socketOf(r).part(s,r,n):this.socket.channel(i,n)}connect(){super.connect(),this.connectParts()}connectParts(){for(let i of this.
sockets.values())i.connectParts()}disconnect(i){for(let n of this.sockets.values())n!==this.socket&&n.disconnect();super.disconnect(i)}isConnected(){return(this.main?.channel.socket??this.socket).isConnected()}socketOf(i){
let{iss:n,namespace:s}=yt(i),{sockets:r}=this,o=JSON.stringify([n,s]),a=r.get(o);return a||(a=r.size===0?this.socket:new ti(this.address,this.options),a.tab=`${this.tab}${r.size||""}`,r.set(o,a)),a}};var Ji="data-waxwing-output",oo="data-waxwing-progress",sc=1<<20,rc=5e4,oc=3,Xi=1e3,ac=new Map([["no_history",'add `history` and `history_events` to the rule "lv:*" in waxwing.app.toml'],["unknown_top\
ic","add the topic to the `topics` of the part"],["invalid_event","upgrade the nodes"]]),Gn=new WeakMap,ao=new WeakMap,Ct=new WeakMap,ii=new WeakMap,zi=class{constructor(t){w(this,"id",t);w(this,"piec\
es",[]);w(this,"held",new Map);w(this,"newest");w(this,"length",0);w(this,"isLost",!1)}add(t){let{pieces:i,held:n}=this;if(Number.isFinite(t.progress)&&t.n>(this.newest?.n??-1)&&(this.newest=t),!(this.
isLost||t.n<i.length||n.has(t.n))){for(let{text:s,html:r}of t.add??[])this.length+=(r??s??"").length;if(this.length>sc||t.n>=rc)return L("an output has more than 1 MiB or 50,000 pieces, so only render\
s show it; send less"),this.giveUp();n.set(t.n,t);for(let s;s=n.get(i.length);n.delete(s.n))i.push(s)}}giveUp(){this.isLost=!0,this.pieces.length=0,this.held.clear()}},Yn=class{constructor(t,i){w(this,
"root",t);w(this,"topic",i);w(this,"outputs",[]);w(this,"bars",[]);w(this,"run",new zi(-1));w(this,"isReplaying",!1);w(this,"isDue",!1);w(this,"hasReported",!1);w(this,"position","")}add(t){t.run>this.
run.id&&(this.run=new zi(t.run)),t.run===this.run.id&&Number.isInteger(t.n)&&this.run.add(t)}show(){let{run:t,topic:i}=this,n=t.newest?.progress;for(let s of n===void 0?[]:this.bars)s.setAttribute("va\
lue",String(n*Number(s.getAttribute("max")??1)));for(let s of this.outputs){let r=ii.get(s);if(t.pieces.length===0){r&&(s.innerHTML=r.rendered),ii.delete(s);continue}let o=r?.rendered??s.innerHTML,a=r?.
run===t?r.count:0;a===0&&s.replaceChildren();for(let{text:l="",html:c}of t.pieces.slice(a).flatMap(({add:h})=>h??[]))c!==void 0?s.append(ho(c)):s.lastChild instanceof Text?s.lastChild.appendData(l):s.
append(l);ii.set(s,{run:t,topic:i,count:t.pieces.length,rendered:o})}}async replay(){if(this.isDue=!0,!this.isReplaying){this.isReplaying=!0;for(let t=0;this.isUsed&&(this.isDue||this.run.held.size>0);){
this.isDue=!1;let i=await this.read(),n=ac.get(i??"");i&&!n?this.isDue=!0:this.run.held.size>0&&(this.position="",++t%oc===0&&this.run.giveUp()),this.show(),(i||this.run.held.size>0)&&await new Promise(
s=>setTimeout(s,Xi)),n&&this.isUsed&&!this.hasReported&&(this.hasReported=!0,L(`${this.root.id} can't read the output of ${this.topic} (${i}); ${n}`))}this.isReplaying=!1}}get isUsed(){return this.root.
isConnected&&this.outputs.length+this.bars.length>0}async read(){let{root:t,topic:i}=this;for(let n=!0;n&&this.isUsed;){let s=()=>Re(t)?An(t,"replay",{topic:i,since:this.position}):void 0,r=Promise.resolve(
ao.get(t)).then(s);ao.set(t,r);let o=await r;if(!o?.pieces)return o?.reason??"busy";for(let a of o.pieces)this.add(a);this.position=o.position??"",n=o.more??!1}}};function co(){T("joined",e=>lo(e,!0)),
T("patched",e=>lo(e,!1)),T("element",lc),K("waxwing:pieces",({part:e,topic:t,pieces:i})=>{let n=document.getElementById(e);if(!n)return;let s=Gn.get(n)?.get(t);for(let r of i)"list"in r?hc(n,r):s?.add(
r),"failed"in r&&r.failed&&r.run>=(s?.run.id??0)&&dispatchEvent(new CustomEvent(`phx:${J}`,{detail:{reason:"work_failed"}}));s?.show(),s?.run.held.size&&!s.isReplaying&&s.replay()})}function lo(e,t){let i=Gn.
get(e),n=new Map;for(let s of i?.values()??[])Object.assign(s,{outputs:[],bars:[]});for(let s of e.querySelectorAll(`[${Ji}], [${oo}]`)){let r=s.getAttribute(Ji)||s.getAttribute(oo);if(!r)continue;let o=n.
get(r)??i?.get(r)??new Yn(e,r);n.set(r,o),(s.getAttribute(Ji)?o.outputs:o.bars).push(s)}Gn.set(e,n);for(let[s,r]of n)r.show(),(t||!i?.has(s)&&Re(e))&&r.replay()}function lc(e,t){let i=ii.get(e);if(i){
if(t.getAttribute(Ji)!==i.topic)return void ii.delete(e);i.rendered=t.innerHTML,t.replaceChildren();for(let n of e.childNodes)t.append(n.cloneNode(!0))}}async function cc(e){let t=Ct.has(e);if(Ct.set(
e,!0),!t){for(let i=Xi;Ct.get(e)&&e.isConnected;){if(Re(e)){Ct.set(e,!1);let s=await An(e,"event",{type:"timer",event:"waxwing:render",value:{}});s?.reason&&(L(`${e.id} can't render a row in its local\
e (${s.reason}), and tries again`),Ct.set(e,!0)),i=s?.reason?Math.min(2*i,30*Xi):Xi}await new Promise(n=>setTimeout(n,i))}Ct.delete(e)}}function hc(e,t){let{list:i,html:n="",at:s,remove:r,locale:o}=t,
a=qi(e,i);if(!a)return;if(o!==void 0&&o!==(e.dataset.waxwingLocale??"")&&!a.closest(de))return void cc(e);let{children:c}=ho(n),h=c.length===1?c[0]:void 0,f=r??h?.getAttribute("id");if(!f)return L(`a \
row for #${i} is dropped; send exactly one element, with an id`);let p=s==="start"?"prepend":"append",g=se(a.closest(`[${Ke}]`)??a)[Ke];if(g instanceof Element){let[E,_]=[qi(g,f),h?[h.cloneNode(!0)]:[]];
E?E.replaceWith(..._):(g.id===i?g:qi(g,i))?.[p](..._)}let u=qi(a,f),b=/data-waxwing-(output|progress|event|upload)/.test(n+u?.outerHTML),v=se(e).view;if(u&&h)xi(u,h);else if(u)u.remove(),v.afterElementsRemoved(
[u]);else if(h){a[p](h);for(let E of[h,...h.querySelectorAll("*")])B("added",E),v.maybeAddNewHook(E),v.maybeMounted(E)}b&&B("patched",e)}function qi(e,t){return t?e.querySelector(`#${CSS.escape(t)}`):
null}function ho(e){return Object.assign(document.createElement("template"),{innerHTML:e}).content}function uo(){let e=new WeakSet;T("entered",(t,{isRestored:i})=>i&&e.add(t)),T("joined",t=>e.delete(t)&&queueMicrotask(()=>dc(t)))}function dc(e){let t=new Set;for(let i of[...P.keys()].filter(n=>e.contains(
n))){let{form:n,type:s}=i;!n||["hidden","file"].includes(s)||G(V(i),D(i))||n.getAttribute("phx-auto-recover")!=="ignore"&&(i.hasAttribute("phx-change")?i.dispatchEvent(new Event("input",{bubbles:!0})):
n.hasAttribute("phx-change")&&t.add(n))}t.forEach(rr)}var Qn="data-phx-main",uc="data-phx-root-id",mo=new WeakMap,Zn=new WeakSet,fo=new WeakSet,fc=e=>e instanceof Element&&(e.matches(ht)||e.querySelector(ht));function pc({type:e,target:t,addedNodes:i,removedNodes:n}){
return e==="attributes"?!0:t instanceof Element&&H(t)&&!t.closest(de)?!1:[...i,...n].some(fc)}function go(e){let t=e;Yr(),addEventListener("popstate",r=>vc(t,r.state)),po(t,!0);let i=document.querySelector(
ht)!==null;e.connect();let n=(r=!0)=>{e.isUnloaded()||(mc(t,r)||setTimeout(()=>n(!1)),po(t,!1)&&!i&&(i=!0,t.bindNav(),t.bindForms()),e.connectParts())};new MutationObserver(r=>r.some(pc)&&n()).observe(
document,{subtree:!0,childList:!0,attributeFilter:["data-phx-session"]})}function mc(e,t){let i=!0;for(let[n,s]of Object.entries(e.roots)){let{el:r,channel:o}=s;if(!(r.isConnected&&r.id===n&&r.dataset.
phxSession===o.part?.token||s.isDead||s.redirect)){if(t&&!r.isConnected&&!document.getElementById(n)){i=!1;continue}s.destroy(),delete e.roots[n],B("left",r)}}return i}function po(e,t){let i=[...document.
querySelectorAll(ht)].filter(l=>{let c=e.roots[l.id]?.el;return l===(c?.isConnected?c:document.getElementById(l.id))?!0:(fo.has(l)||L(`the page has ${l.id} twice, and only the first is live; give them\
 different args`),fo.add(l),l.removeAttribute(Qn),!1)}),n=i.filter(l=>!e.roots[l.id]);for(let l of n)mo.set(l,location.pathname),l.hasAttribute(Qn)&&Zn.add(l),Qr(l,t);let s=gc(i,e.main?.el);for(let l of i)
l.toggleAttribute(Qn,l===s);let[r]=performance.getEntriesByType("navigation"),o=t&&r?.type==="back_forward";for(let l of n)B("entered",l,{follows:Zn.has(l),isRestored:o||l.hasAttribute(uc)});n.length>
0&&(e.registerNewLocation(location),e.href=location.href,e.joinRootViews());let a=Object.values(e.roots);return e.main=(s?e.roots[s.id]:a.find(l=>l.isDead))??null,s&&B("main",s),n.length>0}function gc(e,t){
let i=e.filter(r=>mo.get(r)===location.pathname),s=[i.filter(r=>Zn.has(r)),i].find(r=>r.length>0)??e;return s.find(r=>r===t)??s[0]}function vc(e,t){t?.turbo||t?.htmx?e.registerNewLocation(location):t?.
type==="patch"&&t.id!==e.main?.el.id&&(e.registerNewLocation(location),location.reload())}var bc="[data-waxwing-event], [data-waxwing-after], [data-waxwing-every]",wc=250,yc=864e5,vo=8,bo=new WeakMap;function yo(){T("joined",wo),T("patched",wo)}function wo(e){let t=bo.get(e),i=new Map,n=0;
for(let s of e.querySelectorAll(bc)){let{waxwingEvent:r="",waxwingAfter:o,waxwingEvery:a}=s.dataset,l=s.getAttributeNames().filter(E=>E.startsWith("phx-value-")),c=Object.fromEntries(l.sort().map(E=>[
E.replace("phx-value-",""),s.getAttribute(E)])),[h,f,p]=[s.getAttribute("id"),Number(a??o),!o],g;!h||!r?g="give it an id and data-waxwing-event":!o==!a?g="give it either data-waxwing-after or data-wax\
wing-every":f>=wc&&f<=yc?++n>vo&&(g=`a part has at most ${vo} timers; remove some`):g="choose 250 to 86,400,000 milliseconds";let u=JSON.stringify([h,r,o,a,c,g]),b=t?.get(u)??i.get(u),v=b??{event:r,value:c,
ms:f,repeats:p,state:"ended"};if(i.set(u,v),b)ko(e,v);else if(!g)Eo(e,v);else{let E={reason:"invalid_timer",message:g,event:r};Ut(`the timer "${h??r}" of ${e.id} does not run`,E),dispatchEvent(new CustomEvent(
`phx:${J}`,{detail:E}))}}for(let[s,r]of t??[])i.has(s)||(r.state="ended",clearTimeout(r.handle));bo.set(e,i)}function Eo(e,t){t.state="waiting",t.handle=setTimeout(()=>{t.state="due",ko(e,t)},t.ms)}async function ko(e,t){
t.state!=="due"||!Re(e)||(t.state="sent",await jt(e,"event",{type:"timer",event:t.event,value:t.value}),t.repeats&&t.state==="sent"&&Eo(e,t))}var Ec=[["application/vnd.ms-excel",".csv","text/csv"],["application/x-zip-compressed",".zip","application/zip"]];function So(e,t,i){let n=Ec.find(([s,r])=>s===e&&t.toLowerCase().endsWith(r));return n&&
!i.includes(e)?n[2]:e}function Ao(e,t){let i=Object.keys(e),n=/\[([^[\]]+)\]$/.exec(t)?.[1]??t.slice(t.lastIndexOf("-")+1);return[t,n].find(s=>i.includes(s))}var kc="data-waxwing-uploads",Co="data-waxwing-upload-error",Sc=["image/png","image/jpeg","image/gif","image/webp"],Ac=50*6e4,To=6e4,Ro={reason:"upload_failed",message:"The upload has failed. Please t\
ry again."},Tc={reason:"upload_forbidden",message:"This field does not accept files."},es={reason:"file_too_large",message:"The file is too large."},ni=new WeakMap,Ki=new WeakMap,ri=new WeakMap,ts=new Map,
xo=new WeakSet,xc=0;function _o(){window.addEventListener("submit",_c,!0),window.addEventListener("change",Rc,!0),Cc(),T("submit",(e,t)=>{for(let[i,n]of oi(e)){ts.set(i,e);for(let s of n)t.append(`_up\
load:${i}`,ni.get(s)?.reference??"")}}),T("reset",e=>{ri.get(e)?.abort();for(let t of[...oi(e).values()].flat())ni.delete(t);Ki.delete(e),is(e)}),T("patched",e=>{e.querySelectorAll("form").forEach(is)}),
K(J,({reason:e})=>{e==="bad_upload"&&(ni=new WeakMap)}),K("waxwing:upload_error",({field:e,...t})=>{let i=ts.get(e);i?Rt(si(i),e,t):L(`no form has sent the upload "${e}", so its error is not shown`)})}
function Cc(){let e=i=>[...He(i)??[]].forEach(n=>xo.add(n));Object.defineProperty(HTMLInputElement.prototype,"files",{..._n,get(){return e(this),He(this)}});let t;addEventListener("submit",i=>t=i,!0),
addEventListener("formdata",({target:i})=>{t?.eventPhase&&Gi(i).forEach(e)},!0),addEventListener("submit",i=>{let n=i.target;if(!(!n.matches('[phx-submit]:not([action]:not([action=""]))')||!H(n)))for(let s of Gi(
n)){if(!Wt(s)||s.matches("[phx-hook], :disabled")||ss(n,s.name))continue;let o=[...He(s)].some(a=>!xo.has(a));Rt(n,s.name,o?Tc:{}),o&&(L(`the file in "${s.name}" can't be sent; add the field to the \`u\
ploads\` of the part`),i.preventDefault(),i.stopImmediatePropagation())}})}function Rc({target:e}){if(!(e instanceof HTMLInputElement)||e.type!=="file"||!e.form)return;let{form:t,name:i}=e,n=oi(t).get(
i);n&&(ri.get(t)?.abort(),ts.set(i,t),Rt(t,i,Po(t,i,n)))}function _c(e){let t=e.target;if(t instanceof HTMLFormElement&&t.hasAttribute("phx-submit")&&H(t)){if(!ri.has(t)){let i=oi(t),n=!0;for(let[s,r]of i){
let o=Po(t,s,r);o.reason&&(n=!1),Rt(t,s,{...o,progress:r[0]&&r.every(ns)?1:0})}if(n&&[...i.values()].flat().every(ns))return;n&&Pc(t,e.submitter)}e.preventDefault(),e.stopImmediatePropagation()}}async function Pc(e,t){
let i=new AbortController;ri.set(e,i);let n=await Lc(e,i.signal).finally(()=>ri.delete(e)),s=si(e);if(!n||!s.isConnected)return;let r=({type:a,name:l,value:c})=>a===t?.type&&l===t.name&&c===t.value,o=mt(
s);s.requestSubmit(t?.form===s?t:o.find(r))}async function Lc(e,t){for(let[i,n]of oi(e)){let s=n.reduce((a,{size:l})=>a+l,0)||1,r=0,o=a=>Rt(si(e),i,{progress:(r+a)/s});for(let a of n){if(!ns(a)){let l=Lo(
si(e));if(!l)return!1;let{reference:c,...h}=await Oc(l,i,a,t,o);if(t.aborted)return!1;if(!c)return Rt(si(e),i,h),!1;ni.set(a,{reference:c,until:Date.now()+Ac})}r+=a.size,o(0)}}return!0}function Oc({url:e,
ticket:t},i,n,s,r){let o=new URL(e,location.href);o.searchParams.set("field",i),o.searchParams.set("name",n.name);let a=new XMLHttpRequest,l=()=>a.abort(),c=setTimeout(l,To);return s.addEventListener(
"abort",l),a.upload.onprogress=({loaded:h})=>{clearTimeout(c),c=setTimeout(l,To),r(h)},a.open("POST",o),a.responseType="json",a.setRequestHeader("content-type","application/octet-stream"),a.setRequestHeader(
"x-upload-ticket",t),a.setRequestHeader("x-upload-type",Oo(n)),a.send(n),new Promise(h=>{a.onloadend=()=>{clearTimeout(c);let[f,p]=[a.status,a.response];if(p?.reference||p?.reason)return h(p);f&&L(`${e}\
 answers an upload with ${f}; check the route and the proxy`),h(f===413?es:Ro)}})}function Po(e,t,i){let{max_size:n,max_files:s,types:r=[]}=ss(e,t);if(i.length>s)return{reason:"too_many_files",message:`\
Choose at most ${s} ${s===1?"file":"files"}.`};if(i.some(c=>c.size>n)){let c=n<1e6?`${n/1e3} kB`:`${Math.floor(n/1e5)/10} MB`;return{...es,message:`${es.message} The limit is ${c}.`}}let o=r.flatMap(c=>c===
"image/*"?Sc:c.toLowerCase()),a=c=>[c,c.replace(/\/.*/,"/*")].some(h=>o.includes(h)),l=i.map(c=>So(Oo(c),c.name,o));return o.length===0||l.every(a)?{}:{reason:"bad_file_type",message:`Choose a file of\
 the type ${o.join(", ")}.`}}function Rt(e,t,i){Ki.set(e,(Ki.get(e)??new Map).set(t,i)),is(e)}function is(e){for(let t of Gi(e)){let{progress:i=0,reason:n,message:s}=Ki.get(e)?.get(t.name)??{},r=c=>{let h=`\
[${c}="${CSS.escape(t.name)}"]`,f=()=>H(e)?.querySelector(`${h}:not(form *)`);return e.querySelector(h)??f()},o=r("data-waxwing-upload");o?.setAttribute("value",String(i*Number(o.getAttribute("max")??
1)));let a=r(Co)??(n?Mc(t):void 0);if(!a||!(n||a.hasAttribute("data-reason")))continue;let l=n==="refused"?s:void 0;a.textContent=n?l??dt(n,s??Ro.message):"",n?a.setAttribute("data-reason",n):a.removeAttribute(
"data-reason")}}function Mc(e){let t=`waxwing-upload-error-${++xc}`,i=Object.assign(document.createElement("span"),{id:t,role:"alert"});return i.setAttribute(Co,e.name),e.after(i),i}function ss(e,t){let i=Lo(
e)?.fields??{},n=Ao(i,t);return n===void 0?void 0:i[n]}function oi(e){let t=new Map;for(let i of Gi(e))i.matches(":disabled")&&i.dataset.phxDisabled!=="false"||!ss(e,i.name)||t.set(i.name,[...t.get(i.
name)??[],...He(i)]);return t}function Gi(e){return mt(e).filter(i=>i.type==="file"&&i.name)}function Lo(e){return JSON.parse(H(e)?.getAttribute(kc)??"null")}function si(e){let t=e.isConnected||document.
getElementById(e.getAttribute("id")??"");return t instanceof HTMLFormElement?t:e}var ns=e=>(ni.get(e)?.until??0)>Date.now(),Oo=e=>e.type||"application/octet-stream";var Mo=document.currentScript??document.querySelector('script[src*="/v1/live.js"]');async function Io(){if(window.liveSocket)return;let{url:e=Ic(),...t}=window.waxwing??{};if(!e)return L("the script c\
an't tell where the nodes are; load it from a node, or set window.waxwing.url to the nodes' address for pages");or(),mr(),kr(),xr(),Mr(),uo(),gr(),Xr(),yo(),co(),_o(),t.dom=nr(t.dom);let i=new URL(`${e.
replace(/\/$/,"")}/v1/live`,location.href).href,n=new Wi(i.replace(/^http/,"ws"),t);window.liveSocket=n,n.tab=await us(Te()??ds(),"live-tab"),n.isDebugEnabled()||n.disableDebug(),go(n)}function Ic(){let e=Mo instanceof
HTMLScriptElement?Mo.src:"";return/^(https?:\/\/[^?#]+)\/v1\/live\.js(?:[?#]|$)/.exec(e)?.[1]}window.liveSocket||ar();document.readyState==="complete"?Io():new Promise(t=>{document.addEventListener("D\
OMContentLoaded",t),window.addEventListener("load",t)}).then(Io);})();
