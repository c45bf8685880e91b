/*!
The client of Waxwing for browsers, built with `npm run bundle` in clients/typescript.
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
*/
var __defProp=Object.defineProperty;var __defNormalProp=(obj,key,value)=>key in obj?__defProp(obj,key,{enumerable:!0,configurable:!0,writable:!0,value}):obj[key]=value;var __publicField=(obj,key,value)=>__defNormalProp(obj,typeof key!="symbol"?key+"":key,value);var WaxwingError=class extends Error{constructor(code,message,hint="",retryAfter){super(hint?`${message} (${hint})`:message);__publicField(this,"code",code);__publicField(this,"hint",hint);__publicField(
this,"retryAfter",retryAfter);__publicField(this,"name","WaxwingError")}};function optionsError(call,options,known){if(options==null)return;let error=text=>new WaxwingError("invalid",text,`write ${call} with the options { ${known.join(", ")} }`);if(typeof options!="object"||
Array.isArray(options))return error(`the options are a ${Array.isArray(options)?"list":typeof options}`);let texts=Object.entries(options).filter(([name,it])=>it!==void 0&&!known.includes(name)).map(([
name])=>`the option '${name}' is unknown`);return texts.length>0?error(texts.join(", ")):void 0}var FRAME_MAX=4<<20,TOKEN_LENGTH_MAX=8192,HALVES=/[\ud800-\udfff]/gu;function checkNames(...names){for(let name of names){if(String(name).search(HALVES)<0)continue;let text=`the name ${JSON.stringify(brief(name))} has half of a character`;throw new WaxwingError("invali\
d",text,'shorten a text by characters: [...text].slice(0, 10).join("")')}}function brief(name){return name.length>100?`${name.slice(0,100)}\u2026`:name}function bytesOf(value){return ArrayBuffer.isView(value)?new Uint8Array(value.buffer,value.byteOffset,value.byteLength):Object.prototype.toString.call(value)==="[object ArrayBuffer]"?new Uint8Array(value):
void 0}function reasonOf(error){return String(error?.message??error)}function frameTooLarge(code,bytes,max){let text=`the request has ${bytes} bytes, and the node accepts at most ${max}`;return new WaxwingError(
code,text,"send less, or raise limits.frame")}async function readToken(source){let result=typeof source=="function"?await source():source;if(typeof result?.text=="function"){let response=result;if(!response.ok)throw new Error(`your backend answer\
s with the status ${response.status}`);result=await response.text()}if(typeof result!="string")throw noToken(result?`of the type ${typeof result}`:String(result));let text=result.trim();if(text==="")throw noToken(
"an empty text");if(text.startsWith("<"))throw noToken("HTML, such as a login or error page");if(/^[{["]/.test(text))throw noToken("JSON");if(/[^!-~]/.test(text))throw noToken("a text with spaces or w\
ith letters that no token has");if(text.length<=TOKEN_LENGTH_MAX)return text;throw new Error(`the token has ${text.length} bytes, and nodes accept at most ${TOKEN_LENGTH_MAX}`)}function hasTokenForm(text){
return text.startsWith("wx_")||text.split(".").length===3}function noToken(what){return new Error(`its result is no token, but ${what}`)}var WaxwingError2=class extends WaxwingError{constructor(code,message,hint,topic,response){super(code,message,hint);__publicField(this,"topic",topic);__publicField(this,"response",response)}},HINTS={unauthenticated:"\
the option `token` of connect() must return a token that your backend has signed for this cluster",token_expired:"the option `token` of connect() must return a new token",forbidden:"add the topic to t\
he rights in the token, or in its issuer's entry",removed:"the room has ended; if the user may return, join it again, which gets a new token",topic_off:"change `join` in the rule for this topic, in wa\
xwing.app.toml or with waxwing namespace rule",event_not_allowed:"add the event to `client_events` of the rule for this topic, in waxwing.app.toml or with waxwing namespace rule --client-events; or pu\
blish it from your backend"};function isRemoval({reason,removed,message=""}){return reason!=="unauthenticated"?reason==="removed":removed??/\biat\b.* is before /.test(message)}function checkText(kind,name){
try{if(typeof name!="string")throw new Error(`the ${kind} must be a text, but is of the type ${typeof name}`);checkNames(name)}catch(error){throw new WaxwingError2("invalid",error.message)}}var NO_TOKEN="\
the option `token` of connect() has returned a text that is no token; return the response of fetch, so that the client checks its status";function refused(topic,refusal,token){let{reason="refused",message=reason}=refusal,
hint=reason==="unauthenticated"&&token!==void 0&&!hasTokenForm(token)?NO_TOKEN:Object.keys(HINTS).includes(reason)?HINTS[reason]:void 0;return new WaxwingError2(reason,`${brief(topic)}: ${message}`,hint,
topic,refusal)}function socketAddresses(address){let given=address??addressOfFile(),all=[given].flat().flatMap(url=>typeof url=="string"?url.split(/\+(?=\w+:\/\/)/):[url]);if(all.length===0)throw invalid(given);return all.
map(socketAddress)}function addressOfFile(){if(typeof import.meta.url!="string")return;let[,node]=/^(https?:\/\/[^?#]+)\/v1\/waxwing\.js(?:[?#]|$)/.exec(import.meta.url)??[];return node&&`${node}/sock\
et`}function socketAddress(url){let parts=typeof url=="string"?/^(?:(?:ws|http)(s?):\/\/([^/?#\s]+))?(\/[^?#\s]*)?$/.exec(url.trim()):null,[,secure,host,path=""]=parts??[];if(!host&&!path)throw invalid(
url);let folder=path.replace(/\/(websocket)?$/,"")||"/socket";return host?`ws${secure}://${host}${folder}`:folder}function invalid(url){let text=/\bsecret=/.test(String(url))?"WAXWING_APP, which no pa\
ge may know":JSON.stringify(url),hint="use one such as wss://live.example.com or ws://127.0.0.1:7404";return new WaxwingError2("invalid",`connect() needs an address, not ${text}`,hint)}var Listeners=class{constructor(){__publicField(this,"all",[])}get isEmpty(){return this.all.length===0}add(listener){let added=(...values)=>listener(...values);return this.all=[...this.all,added],()=>{
this.all=this.all.filter(other=>other!==added)}}call(...values){let running=this.all.map(async listener=>{await listener(...values)});return running.forEach(one=>{one.then()}),Promise.all(running).then(
()=>!0,()=>!1)}};var platform=globalThis;var LOOK_MS=2e3,SLEEP_MS=1e4,ticks=()=>platform.performance?.now()??Date.now(),Clock=class{constructor(){__publicField(this,"start",{time:Date.now(),device:Date.now(),ticks:ticks()})}now(){let{start}=this;
return start.time+Math.max(Date.now()-start.device,ticks()-start.ticks)}set(time){this.start={time,device:Date.now(),ticks:ticks()}}};function onWake(listener){let last=Date.now(),timer=platform.setInterval(
()=>{let pause=Date.now()-last;last+=pause,pause>SLEEP_MS&&listener()},LOOK_MS);return platform.addEventListener?.("online",listener),()=>{platform.clearInterval(timer),platform.removeEventListener?.(
"online",listener)}}async function within(ms,result){let timer,late=new Promise((_,reject)=>{timer=platform.setTimeout(()=>reject(new Error(`no answer within ${ms/1e3} s`)),ms)});try{return await Promise.
race([result,late])}finally{platform.clearTimeout(timer)}}var STORAGE_MS=3e3;function pageStorage(){try{return platform.sessionStorage??void 0}catch{return}}function memoryStorage(){let texts=new Map;return{getItem:key=>texts.get(key),setItem:(key,value)=>texts.
set(key,value)}}var clients=0;async function storedTab(storage,name="tab"){let key=`waxwing:${name}:${clients}`;clients+=1;try{let tab=await within(STORAGE_MS,storage.getItem(key))||randomText();if(storage===
pageStorage()&&platform.addEventListener){let take=()=>{storage.setItem(key,"")};take(),platform.addEventListener("pageshow",take),platform.addEventListener("pagehide",()=>{storage.setItem(key,tab)})}else
await within(STORAGE_MS,storage.setItem(key,tab));return tab}catch{return randomText()}}function randomText(){let bytes=new Uint8Array(16);return platform.crypto?platform.crypto.getRandomValues(bytes):
bytes.forEach((_,at)=>bytes[at]=Math.floor(Math.random()*256)),Array.from(bytes,byte=>byte.toString(16).padStart(2,"0")).join("")}var START_LENGTH=18,startOf=id=>id.slice(0,START_LENGTH);function peerOf(id,position){return position.split(".").find(other=>startOf(other)===startOf(id))}function covers(position,other){return other.
split(".").every(id=>id<=(peerOf(id,position)??""))}function lowered(position,other){return position.split(".").map(id=>[id,peerOf(id,other)??id].sort()[0]).join(".")}function raised(position,other){let higher=other.
split(".").filter(id=>!covers(position,id)).join(".");return[...position.split(".").filter(id=>!peerOf(id,higher)),higher].filter(Boolean).join(".")}var Position=class{constructor(topic,storage,onError){
__publicField(this,"topic",topic);__publicField(this,"storage",storage);__publicField(this,"onError",onError);__publicField(this,"current");__publicField(this,"isLost",!1);__publicField(this,"key");__publicField(
this,"handled",Promise.resolve(!0));__publicField(this,"next");__publicField(this,"isWriting",!1)}async load(user){if(this.storage&&(this.key=`waxwing:position:${user}:${this.topic}`,this.current===void 0))
try{let stored=await within(STORAGE_MS,this.storage.getItem(this.key));this.current??(this.current=stored??void 0),this.isLost=!1}catch(error){this.isLost=!0,this.onError(error)}}advance(position,isHandled){
this.current=position??this.current,this.storage&&(this.handled=Promise.all([this.handled,isHandled]).then(results=>{let areHandled=results.every(Boolean);return areHandled&&position!==void 0&&this.store(
position),areHandled}))}async store(position){if(this.next=position,!this.isWriting){for(this.isWriting=!0;this.next!==void 0&&this.key!==void 0;){let text=this.next;this.next=void 0;try{await within(
STORAGE_MS,this.storage?.setItem(this.key,text))}catch(error){this.onError(error)}}this.isWriting=!1}}};var Holder=class{constructor(options,position){__publicField(this,"options",options);__publicField(this,"position",position);__publicField(this,"state","joining");__publicField(this,"people",[]);__publicField(
this,"count",0);__publicField(this,"response",{});__publicField(this,"error");__publicField(this,"messages",new Listeners);__publicField(this,"gaps",new Listeners);__publicField(this,"lists",new Listeners);
__publicField(this,"states",new Listeners);__publicField(this,"errors",new Listeners);__publicField(this,"isNew",!0);__publicField(this,"presence");__publicField(this,"listed");__publicField(this,"flo\
or");__publicField(this,"hasList",!1);this.presence=options.presence}get since(){return this.position.current??this.options.since}needs(mark){return this.floor===void 0||mark===void 0||!covers(this.floor,
mark)}show(people,count,change){if(this.state==="left")return;let isFirst=!this.hasList;[this.people,this.count,this.hasList]=[people,count,!0],this.lists.call(people,isFirst?{joined:[],left:[]}:change)}fail(error){
this.state==="left"||this.error===error||(this.error=error,this.errors.call(error))}changeTo(state){state===this.state||this.state==="left"||(this.state=state,state==="joined"&&(this.error=void 0),this.
states.call(state))}};var JoinRequest=class{constructor(tokens,wishes){__publicField(this,"tokens",tokens);__publicField(this,"wishes",wishes);__publicField(this,"token");__publicField(this,"sent")}async complete(bytesMax){
await this.tokens.ready();let wishes=await this.wishes(this.tokens.user);this.token=this.tokens.text;let{since,watch,self:self2}=wishes,presence=fits(wishes.presence,bytesMax-(this.token?.length??0))?
wishes.presence:void 0;return this.sent={...wishes,presence},{access_token:this.token,since,presence,watch,self:self2,short_diffs:!0,waxwing:!0}}};function fits(presence,bytes){try{return 4*JSON.stringify(
presence).length<=bytes}catch{return!1}}var Message=class{constructor(topic,event,payload,details){__publicField(this,"topic",topic);__publicField(this,"event",event);__publicField(this,"payload",payload);__publicField(this,"id");__publicField(
this,"time");__publicField(this,"sender");__publicField(this,"replayed");this.id=details?.[0]??"",this.time=new Date(details?.[1]??Date.now()),this.sender=details?.[2]??void 0,this.replayed=details?.[4]??
!1}get text(){let{payload}=this;return payload instanceof ArrayBuffer?new platform.TextDecoder().decode(new Uint8Array(payload)):toText(payload)}get data(){let{payload}=this;return payload instanceof ArrayBuffer?
new Uint8Array(payload):new platform.TextEncoder().encode(toText(payload))}json(){return this.payload instanceof ArrayBuffer?JSON.parse(this.text):this.payload}};function toText(payload){try{return JSON.
stringify(payload)}catch{let text="",rest=[[payload]];for(let next=rest.pop();next!==void 0;next=rest.pop()){let value=next[0];if(typeof next=="string")text+=next;else if(typeof value!="object"||value===
null)text+=JSON.stringify(value);else{let isList=Array.isArray(value);text+=isList?"[":"{",rest.push(isList?"]":"}");let members=Object.entries(value);for(let at=members.length-1;at>=0;at-=1){let[name,
member]=members[at];rest.push([member],`${at>0?",":""}${isList?"":`${JSON.stringify(name)}:`}`)}}}return text}}var People=class{constructor(onChange){__publicField(this,"onChange",onChange);__publicField(this,"known",new Map);__publicField(this,"isFirst",!0)}replace(entries){this.apply(new Map,entries,{})}update({
joins,leaves}){this.apply(new Map(this.known),joins??{},leaves??{})}apply(known,joins,leaves){let without=(key,metas)=>{let refs=new Set(metas.map(meta=>meta.phx_ref));return known.get(key)?.presences.
filter(({ref})=>!refs.has(ref))??[]};for(let[key,{metas}]of Object.entries(joins)){let added=metas.map(({phx_ref:ref,...meta})=>(delete meta.phx_ref_prev,{ref,meta}));known.set(key,{key,presences:[...without(
key,metas),...added]})}for(let[key,{metas}]of Object.entries(leaves)){let presences=without(key,metas);presences.length>0?known.set(key,{key,presences}):known.delete(key)}let before=this.known,joined=[
...known.values()].filter(({key})=>!before.has(key)),left=[...before.values()].filter(({key})=>!known.has(key)),people=[...[...before.keys()].flatMap(key=>known.get(key)??[]),...joined],change={joined:this.
isFirst?[]:joined,left};this.known=new Map(people.map(person=>[person.key,person])),this.isFirst=!1,this.onChange(people,change)}};var ANSWER_MS=1e4,CONNECTION_MS=5e3,TEMPORARY=["token_expired","busy","draining","rules_unknown","token_key_pending","superseded","memory_short","node_full"],OF_TOKEN=["token_expired","unauthenticated",
"forbidden","removed"],OF_METADATA=["metadata_too_large","invalid"],WATCHES=["none","count","list"],SharedChannel=class{constructor(topic,context){__publicField(this,"topic",topic);__publicField(this,
"context",context);__publicField(this,"holders",[]);__publicField(this,"state","joining");__publicField(this,"roster",new People((people,change)=>this.show(people,people.length,change)));__publicField(
this,"stopRenewals");__publicField(this,"channel");__publicField(this,"request");__publicField(this,"position");__publicField(this,"admits",!0);__publicField(this,"reply",{});__publicField(this,"onlin\
e");__publicField(this,"error");__publicField(this,"sentPresence");__publicField(this,"details");__publicField(this,"wasJoined",!1);__publicField(this,"refusals",[]);__publicField(this,"removal");__publicField(
this,"olderToken");__publicField(this,"withheld");let newRequest=()=>new JoinRequest(context.tokens,user=>this.wishes(user));this.request=newRequest(),this.olderToken=context.tokens.text,this.stopRenewals=
context.tokens.renewals.add(token=>this.renew(token));let channel=this.channel=context.socket.channel(topic,()=>this.request=newRequest());channel.onMessage=(event,payload,ref)=>(channel.state==="join\
ed"?this.receive(event,payload,ref??void 0):event==="phx_reply"&&this.learn(payload.response),payload);let isMember=channel.isMember.bind(channel);channel.isMember=(name,event,payload,joinRef)=>isMember(
name,event,payload,event==="phx_reply"?null:joinRef),channel.onError(error=>{error?.reason==="token_expired"&&context.tokens.refuse(this.request.token),this.lost()}),channel.onClose(()=>{this.withheld&&
this.fail(refused(topic,this.withheld)),this.end()}),channel.join().receive("ok",reply=>this.joined(reply)).receive("error",refusal=>this.refused(refusal)).receive("timeout",()=>this.notJoined())}hold(options){
let storage=options.store?this.context.storage:void 0,holder=new Holder(options,new Position(this.topic,storage,error=>this.storageFailed(error)));return this.holders=[...this.holders,holder],Promise.
resolve().then(()=>this.admit()),holder}release(holder){if(this.holders.includes(holder)){if(this.holders.length===1)return this.leave();this.holders=this.holders.filter(other=>other!==holder),holder.
changeTo("left"),this.updatePresence()}}leave(){this.state!=="left"&&(this.withheld=void 0,this.channel.leave(),this.end())}forgetUser(){let wasListed=this.listedHolder!==void 0;return this.channel.pushBuffer.
splice(0).forEach(push=>push.trigger("timeout",{})),this.holders.forEach(holder=>holder.presence=holder.listed=void 0),wasListed}endIfRemoved(){this.removal&&(this.fail(refused(this.topic,{...this.removal,
reason:"removed"})),this.leave())}async setPresence(holder,presence){holder.state!=="left"&&(holder.presence=presence,presence===void 0&&(holder.listed=void 0),this.holders=[...this.holders.filter(other=>other!==
holder),holder],this.state==="joined"&&await this.pushPresence())}push(event,payload){let body=bytesOf(payload)?.slice().buffer??payload;return new Promise((resolve,reject)=>{let push=this.channel.push(
event,body,this.state==="joined"?ANSWER_MS:CONNECTION_MS);push.receive("ok",resolve).receive("error",refusal=>reject(refused(this.topic,refusal))).receive("timeout",()=>reject(this.unanswered(event,push.
sent)))})}get admitted(){return this.holders.filter(({isNew})=>!isNew)}get listedHolder(){return this.holders.filter(({presence})=>presence!==void 0).at(-1)}async wishes(user){let{holders}=this,starters=this.
admits?holders.filter(({isNew})=>isNew):[];await Promise.all(holders.map(({position})=>position.load(user)));let sinceOf=some=>some.find(({since})=>since!==void 0)?.since;return{starters,isOfStarters:sinceOf(
starters)!==void 0,since:sinceOf(starters)??this.position??sinceOf(holders),presence:this.listedHolder?.presence,watch:WATCHES[Math.max(...holders.map(({options})=>rankOf(options.watch)))],self:holders.
some(({options})=>options.self)||void 0}}admit(){let{error,online,reply}=this,waiting=this.holders.filter(({isNew})=>isNew);if(error&&waiting.forEach(holder=>holder.fail(error)),this.channel.state!=="\
joined")return;let{watch,self:self2}=this.request.sent,needsJoin=({options})=>reply.position!==void 0&&(options.since!==void 0||options.store)||options.self&&!self2||rankOf(options.watch)>rankOf(watch);
if(waiting.some(needsJoin))return this.admits=!0,this.joinAgain();this.updatePresence();for(let holder of waiting)this.enter(holder,holder.options.since===void 0?void 0:"no_history"),online&&holder.show(
online.people,online.count,{joined:[],left:[]})}joinAgain(){this.channel.state="errored",this.channel.rejoin()}enter(holder,gap,position){holder.state!=="left"&&(holder.isNew=!1,holder.response=this.reply,
holder.changeTo("joined"),holder.position.advance(position,gap?holder.gaps.call({topic:this.topic,reason:gap,missing:void 0}):Promise.resolve(!0)))}joined(reply){if(this.state==="left")return;let{position,
recovered,reason}=reply,{starters,isOfStarters,since}=this.request.sent,{admitted,position:before}=this,goesBack=isOfStarters&&position!==void 0&&before!==void 0;[this.state,this.reply,this.wasJoined,
this.admits]=["joined",reply,!0,!1],[this.refusals,this.error,this.removal]=[[],void 0,void 0],this.olderToken=this.withheld=void 0,this.position=position??before,goesBack?(admitted.forEach(holder=>holder.
floor=raised(holder.floor??before,before)),starters.forEach(holder=>holder.floor=position)):admitted.forEach(holder=>this.enter(holder,recovered?void 0:reason??"reconnected",position));let gap=since===
void 0||recovered?void 0:reason??"no_history";if(starters.forEach(holder=>this.enter(holder,holder.position.isLost?"storage":gap,position)),goesBack&&admitted.forEach(holder=>this.enter(holder,void 0)),
this.channel.state!=="joined")return;this.continuePresence(reply.presence);let{text}=this.context.tokens;if(text!==void 0&&text!==this.request.token&&this.renew(text),!goesBack||covers(before,position))
return this.admit();this.position=lowered(before,position),this.joinAgain()}continuePresence(refusal){let{presence}=this.request.sent,holder=this.holders.find(one=>one.presence===presence);holder&&!OF_METADATA.
includes(refusal?.reason??"")&&(holder.listed=presence),refusal&&(presence!==void 0||this.holders.some(({lists})=>!lists.isEmpty))&&this.context.report(refused(this.topic,refusal)),this.sentPresence=presence??
this.sentPresence,this.updatePresence()}updatePresence(){this.state!=="joined"||this.sentPresence===this.listedHolder?.presence||this.pushPresence().catch(error=>this.state!=="left"&&this.context.report(
error))}async pushPresence(){let holder=this.listedHolder,[before,presence]=[this.sentPresence,holder?.presence];this.sentPresence=presence;try{await(presence===void 0?this.push("untrack",{}):this.push(
"track",presence)),holder?.presence!==void 0&&(holder.listed=presence)}catch(error){throw this.sentPresence===presence&&(this.sentPresence=before),holder&&holder.presence===presence&&OF_METADATA.includes(
error.code)&&(holder.presence=holder.listed),error}}unanswered(event,wasSent){let{topic}=this;if(wasSent){let text2=`${topic}: no answer to the event ${event}`;return new WaxwingError2("outcome_unknow\
n",text2,"it may or may not have been sent",topic)}let text=`${topic}: the event ${event} was not sent, because the page is not in the room`,hint=(this.context.problem()??this.error)?.message??"send i\
t again when `state` is joined";return new WaxwingError2("not_joined",text,hint,topic)}renew(token){if(this.state!=="joined")return;let{context}=this;this.push("access_token",{access_token:token}).then(
()=>context.tokens.acceptRenewal(),error=>{this.state==="left"||!context.tokens.refuseRenewal(token)||context.report(error.response?refused(this.topic,error.response,token):error)})}learn(reply){let{frame_max:frameMax,
time}=reply?.waxwing??{};typeof frameMax!="number"||typeof time!="number"||(delete reply?.waxwing,this.context.frames.max=frameMax,this.context.tokens.setTime(time))}receive(event,payload,ref){let details=Array.
isArray(ref)?ref:payload instanceof ArrayBuffer?this.details:void 0,position=(typeof ref=="string"?ref:details?.[3])??void 0;if(this.details=event==="phx_details"?details:void 0,!/^(phx_|chan_reply_)/.
test(event))if(event==="presence_state")this.roster.replace(payload);else if(event==="presence_diff")this.roster.update(payload);else if(event==="presence_count")this.show([],payload.keys,{joined:[],left:[]});else if(event===
"gap"){let{reason,missing}=payload;this.deliver(void 0,void 0,({gaps})=>gaps.call({topic:this.topic,reason,missing}))}else if(event==="mark"&&position&&!details&&Object.keys(payload).length===0)this.deliver(
position,position,()=>Promise.resolve(!0));else{let message=new Message(this.topic,event,payload,details);this.deliver(position,message.id||position,({messages})=>messages.call(message))}}deliver(position,mark,call){
this.position=position??this.position;let receivers=this.admitted.filter(holder=>holder.needs(mark)),calls=receivers.map(holder=>holder.state==="left"?Promise.resolve(!0):call(holder)),isHandled=Promise.
all(calls).then(results=>results.every(Boolean));receivers.forEach(holder=>holder.position.advance(position,isHandled))}refused(refusal){this.lost();let code=refusal.reason??"";if(this.withheld=void 0,
OF_TOKEN.includes(code)&&this.context.tokens.refuse(this.request.token),this.removal&&!TEMPORARY.includes(code)&&OF_TOKEN.includes(code))return this.endIfRemoved();if(isRemoval(refusal)){this.removal=
refusal,code==="removed"&&this.wasJoined&&this.endIfRemoved();return}if(code==="forbidden"&&this.olderToken&&this.olderToken===this.request.token)return[this.olderToken,this.withheld]=[void 0,refusal],
this.waitForNextToken();code==="token_expired"&&this.refusals.length===0&&this.waitForNextToken();let isReported=TEMPORARY.includes(code)?this.refusals.length===1:!this.refusals.includes(code);this.refusals.
push(code),isReported&&this.fail(refused(this.topic,refusal,this.request.token))}waitForNextToken(){this.channel.pushBuffer.forEach(push=>push.startTimeout())}notJoined(){if(this.lost(),!this.context.
socket.isConnected()||!this.request.sent||this.refusals.includes("timeout"))return;this.refusals.push("timeout");let text=`${this.topic}: the node has not answered within 10 s`;this.fail(new WaxwingError2(
"timeout",text,"the page tries again",this.topic))}fail(error){this.error=error,this.holders.forEach(holder=>holder.fail(error)),this.context.report(error)}show(people,count,change){this.online={people,
count},this.admitted.forEach(holder=>holder.show(people,count,change))}lost(){this.state!=="left"&&([this.state,this.sentPresence]=["joining",void 0],this.holders.forEach(holder=>holder.changeTo("join\
ing")))}end(){if(this.state==="left")return;let{holders}=this;[this.state,this.holders,this.removal]=["left",[],void 0],this.stopRenewals(),this.context.onLeft(),holders.forEach(holder=>holder.changeTo(
"left"))}storageFailed(error){let text=`${this.topic}: the option \`storage\` of connect() has failed: ${reasonOf(error)}`;this.context.report(new WaxwingError2("storage",text,"positions may be lost a\
t a restart",this.topic))}};function rankOf(watch){return WATCHES.indexOf(watch==="none"||watch==="count"?watch:"list")}var PAUSES_MS=[10,50,100,150,200,250,500,1e3,2e3,5e3],SILENCE_MS=3e3,SILENCE_MS_MAX=24e3;function pauseBefore(attempt,addresses){return(PAUSES_MS[Math.ceil(attempt/addresses)-1]??PAUSES_MS.at(-1))/addresses}
var Failover=class{constructor(addresses,socket,longPollFallbackMs=0){__publicField(this,"addresses",addresses);__publicField(this,"socket",socket);__publicField(this,"longPollFallbackMs",longPollFallbackMs);
__publicField(this,"attempts",0);__publicField(this,"silences",0);__publicField(this,"timer");__publicField(this,"transport");this.transport=socket.transport}get address(){return this.addresses[Math.max(
this.attempts-1,0)%this.addresses.length]}next(){let{addresses,socket}=this;if(addresses.length===1)return;this.attempts+=1,socket.endPoint=`${this.address}/websocket`,socket.transport=this.transport;
let ms=Math.min(SILENCE_MS*2**Math.floor(this.silences/addresses.length),SILENCE_MS_MAX);platform.clearTimeout(this.timer),this.timer=platform.setTimeout(()=>{this.silences+=1,socket.disconnect(()=>socket.
connect())},ms+this.longPollFallbackMs)}end(){this.silences=0,platform.clearTimeout(this.timer)}};var Batches=class{constructor(socket,bytesMax){__publicField(this,"socket",socket);__publicField(this,"bytesMax",bytesMax);__publicField(this,"connection");__publicField(this,"bytes",0);__publicField(
this,"waiting",[])}add(bytes,send){this.connection!==this.socket.conn&&([this.connection,this.bytes,this.waiting]=[this.socket.conn,0,[]]),this.waiting.push({bytes,send})===1&&this.flush()}flush(){for(let next=this.
waiting[0];next;next=this.waiting[0]){if(this.bytes>0&&this.bytes+next.bytes>this.bytesMax()){this.socket.ping(()=>{this.bytes=0,this.flush()});return}this.waiting.shift(),this.bytes+=next.bytes,next.
send()}}};var JOIN_MAX=65536,POLL_OVERHEAD=100,Frames=class{constructor(socket){__publicField(this,"socket",socket);__publicField(this,"max",64<<20);__publicField(this,"batches");let encode=socket.encode.bind(socket);
this.batches=new Batches(socket,()=>this.joinMax);let check=(message,send)=>{let frame="";try{encode(message,encoded=>frame=encoded)}catch(error){return this.refuse(message,"invalid",`the event can't \
be sent: ${reasonOf(error).split(`
`)[0]}`)}let isJoin=message.event==="phx_join",max=isJoin?this.joinMax:this.max,bytes=this.sizeOf(frame);if(bytes<=max)return!this.isPolling||message.event==="heartbeat"&&message.topic==="phoenix"?send(
frame):this.batches.add(bytes,()=>isJoin?send(frame):socket.conn?.send(frame));let part=isJoin?"frame":message.event==="track"?"metadata":"payload",{code,message:text}=frameTooLarge(`${part}_too_large`,
bytes,max);this.refuse(message,code,text)};socket.encode=(message,send)=>{let{payload}=message;payload instanceof JoinRequest?payload.complete(this.joinMax).then(complete=>check({...message,payload:complete},
send)):check(message,send)}}afterQueued(then){this.isPolling?this.batches.add(0,then):then()}get isPolling(){return this.socket.transport===this.socket.getLongPollTransport()}get joinMax(){return Math.
min(JOIN_MAX,this.max)}sizeOf(frame){return this.isPolling?POLL_OVERHEAD+(typeof frame=="string"?utf8Length(frame):4*Math.ceil(frame.byteLength/3)):typeof frame=="string"?utf8Length(frame):frame.byteLength}refuse({
join_ref:joinRef,ref,topic,event},reason,message){let receive=(name,payload)=>this.socket.onConnMessage({data:JSON.stringify([joinRef,ref,topic,name,payload])});Promise.resolve().then(()=>{receive("ph\
x_reply",{status:"error",response:{reason,message}}),event==="phx_join"&&receive("phx_close",{})})}};function utf8Length(text){let bytes=text.length;for(let at=0;at<text.length;at+=1){let unit=text.charCodeAt(
at);unit>=128&&(bytes+=unit<2048||(unit&63488)===55296?1:2)}return bytes}var OTHER_PORTS=["gRPC clients","other nodes","the HTTP API","Redis clients"],LOOPBACK=/^wss?:\/\/(localhost|127\.[\d.]+|\[::1\])[:/]/;async function diagnose(addresses,wasConnected,ms){if(platform.navigator?.
onLine===!1)return new WaxwingError2("no_node","this device is offline","it connects again by itself");let text=`no node answers at ${addresses.join(" or ")}`;if(wasConnected){let others=addresses.length===
1?"; to use other nodes meanwhile, pass several addresses or that of a load balancer":"";return new WaxwingError2("no_node",`${text} any more`,`the client keeps trying${others}`)}let mistakes=await Promise.
all(addresses.map(async address=>mistakeIn(address)??ask(address,ms))),hint=addresses.every(address=>LOOPBACK.test(address))?"check that nodes run, and use the address for pages that waxwing dev print\
s":"check the address and its certificate, and that the nodes and their proxy run";return mistakes.find(Boolean)??new WaxwingError2("no_node",text,hint)}function mistakeIn(address){if(platform.location?.
protocol==="https:"&&address.startsWith("ws:")){let text2=`a page with https can't connect to ${address}`;return new WaxwingError2("no_node",text2,"use an address that begins with wss:// or https://")}
let[,port=""]=/:(\d+)\//.exec(address)??[];if(!/^74\d[0-3]$/.test(port))return;let text=`${address} has the port for ${OTHER_PORTS[Number(port.at(-1))]}`;return new WaxwingError2("wrong_port",text,`us\
e the port for browsers: ${port.slice(0,3)}4`)}async function ask(address,ms){let url=address.replace(/^ws/,"http"),answer=await request(url,{},ms/2);if(answer?.error?.reason){let text=`a node answers\
 at ${address}, but the WebSocket fails`;return new WaxwingError2("no_websocket",text,"if a proxy blocks WebSockets, set longPollFallbackMs")}let origin=platform.location?.origin;if(answer===void 0&&!(origin&&
await request(url,{mode:"no-cors"},ms/2)!==void 0))return;let hint=`${origin?`allow ${origin} in \`origins\` of waxwing.app.toml or in web.origins; `:""}use the port for browsers, which the node has a\
s listen.web; behind a proxy, check that nodes run`;return new WaxwingError2("wrong_port",`${address} answers, but does not accept pages`,hint)}async function request(url,options,ms){let abort=new platform.
AbortController,timer=platform.setTimeout(()=>abort.abort(),ms);try{return await(await platform.fetch(url,{...options,signal:abort.signal})).json().catch(()=>null)}catch{return}finally{platform.clearTimeout(
timer)}}var PATIENCE_MS=3500,DIAGNOSIS_MS=1e3,Outage=class{constructor(addresses,report){__publicField(this,"addresses",addresses);__publicField(this,"report",report);__publicField(this,"problem");__publicField(
this,"timer");__publicField(this,"attempts",0);__publicField(this,"isDue",!1);__publicField(this,"wasConnected",!1)}attempt(){if(this.attempts+=1,this.attempts>1)return void this.explain();this.timer=
platform.setTimeout(()=>{this.isDue=!0,this.explain()},PATIENCE_MS)}end(){this.attempts=0,this.isDue=!1,this.wasConnected=!0,this.problem=void 0,platform.clearTimeout(this.timer)}async explain(){let{addresses}=this;
if(!this.isDue||addresses.length>1&&this.attempts<=addresses.length)return;this.isDue=!1;let problem=await diagnose(addresses,this.wasConnected,DIAGNOSIS_MS);this.attempts!==0&&(this.problem=problem,this.
report(problem))}};var closure=value=>typeof value=="function"?value:function(){return value},globalSelf=typeof self<"u"?self:null,phxWindow=typeof window<"u"?window:null,global=globalSelf||phxWindow||globalThis,DEFAULT_VSN="\
2.0.0",SOCKET_STATES={connecting:0,open:1,closing:2,closed:3},MAX_LONGPOLL_BATCH_SIZE=100,DEFAULT_TIMEOUT=1e4,WS_CLOSE_NORMAL=1e3,CHANNEL_STATES={closed:"closed",errored:"errored",joined:"joined",joining:"\
joining",leaving:"leaving"},CHANNEL_EVENTS={close:"phx_close",error:"phx_error",join:"phx_join",reply:"phx_reply",leave:"phx_leave"},TRANSPORTS={longpoll:"longpoll",websocket:"websocket"},XHR_STATES={
complete:4},AUTH_TOKEN_PREFIX="base64url.bearer.phx.",Push=class{constructor(channel,event,payload,timeout){this.channel=channel,this.event=event,this.payload=payload||function(){return{}},this.receivedResp=
null,this.timeout=timeout,this.timeoutTimer=null,this.recHooks=[],this.sent=!1}resend(timeout){this.timeout=timeout,this.reset(),this.send()}send(){this.hasReceived("timeout")||(this.startTimeout(),this.
sent=!0,this.channel.socket.push({topic:this.channel.topic,event:this.event,payload:this.payload(),ref:this.ref,join_ref:this.channel.joinRef()},this.channel))}receive(status,callback){return this.hasReceived(
status)&&callback(this.receivedResp.response),this.recHooks.push({status,callback}),this}reset(){this.cancelRefEvent(),this.ref=null,this.refEvent=null,this.receivedResp=null,this.sent=!1}matchReceive({
status,response,_ref}){this.recHooks.filter(h=>h.status===status).forEach(h=>h.callback(response))}cancelRefEvent(){this.refEvent&&this.channel.off(this.refEvent)}cancelTimeout(){clearTimeout(this.timeoutTimer),
this.timeoutTimer=null}startTimeout(){this.timeoutTimer&&this.cancelTimeout(),this.cancelRefEvent(),this.ref=this.channel.socket.makeRef(),this.refEvent=this.channel.replyEventName(this.ref),this.channel.
on(this.refEvent,payload=>{this.cancelRefEvent(),this.cancelTimeout(),this.receivedResp=payload,this.matchReceive(payload)}),this.timeoutTimer=setTimeout(()=>{this.trigger("timeout",{})},this.timeout)}hasReceived(status){
return this.receivedResp&&this.receivedResp.status===status}trigger(status,response){this.channel.trigger(this.refEvent,{status,response})}},Timer=class{constructor(callback,timerCalc){this.callback=callback,
this.timerCalc=timerCalc,this.timer=null,this.tries=0}reset(){this.tries=0,clearTimeout(this.timer)}scheduleTimeout(){clearTimeout(this.timer),this.timer=setTimeout(()=>{this.tries=this.tries+1,this.callback()},
this.timerCalc(this.tries+1))}},Channel=class{constructor(topic,params,socket){this.state=CHANNEL_STATES.closed,this.topic=topic,this.params=closure(params||{}),this.socket=socket,this.bindings=[],this.
bindingRef=0,this.timeout=this.socket.timeout,this.joinedOnce=!1,this.joinPush=new Push(this,CHANNEL_EVENTS.join,this.params,this.timeout),this.pushBuffer=[],this.stateChangeRefs=[],this.rejoinTimer=new Timer(
()=>{this.socket.isConnected()&&this.rejoin()},this.socket.rejoinAfterMs),this.stateChangeRefs.push(this.socket.onError(()=>this.rejoinTimer.reset())),this.stateChangeRefs.push(this.socket.onOpen(()=>{
this.rejoinTimer.reset(),this.isErrored()&&this.rejoin()})),this.joinPush.receive("ok",()=>{this.state=CHANNEL_STATES.joined,this.rejoinTimer.reset(),this.pushBuffer.forEach(pushEvent=>pushEvent.send()),
this.pushBuffer=[]}),this.joinPush.receive("error",()=>{this.state=CHANNEL_STATES.errored,this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.onClose(()=>{this.rejoinTimer.reset(),this.
socket.hasLogger()&&this.socket.log("channel",`close ${this.topic} ${this.joinRef()}`),this.state=CHANNEL_STATES.closed,this.socket.remove(this)}),this.onError(reason=>{this.socket.hasLogger()&&this.socket.
log("channel",`error ${this.topic}`,reason),this.isJoining()&&this.joinPush.reset(),this.state=CHANNEL_STATES.errored,this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.joinPush.receive(
"timeout",()=>{this.socket.hasLogger()&&this.socket.log("channel",`timeout ${this.topic} (${this.joinRef()})`,this.joinPush.timeout),new Push(this,CHANNEL_EVENTS.leave,closure({}),this.timeout).send(),
this.state=CHANNEL_STATES.errored,this.joinPush.reset(),this.socket.isConnected()&&this.rejoinTimer.scheduleTimeout()}),this.on(CHANNEL_EVENTS.reply,(payload,ref)=>{this.trigger(this.replyEventName(ref),
payload)})}join(timeout=this.timeout){if(this.joinedOnce)throw new Error("tried to join multiple times. 'join' can only be called a single time per channel instance");return this.timeout=timeout,this.
joinedOnce=!0,this.rejoin(),this.joinPush}onClose(callback){this.on(CHANNEL_EVENTS.close,callback)}onError(callback){return this.on(CHANNEL_EVENTS.error,reason=>callback(reason))}on(event,callback){let ref=this.
bindingRef++;return this.bindings.push({event,ref,callback}),ref}off(event,ref){this.bindings=this.bindings.filter(bind=>!(bind.event===event&&(typeof ref>"u"||ref===bind.ref)))}canPush(){return this.
socket.isConnected()&&this.isJoined()}push(event,payload,timeout=this.timeout){if(payload=payload||{},!this.joinedOnce)throw new Error(`tried to push '${event}' to '${this.topic}' before joining. Use \
channel.join() before pushing events`);let pushEvent=new Push(this,event,function(){return payload},timeout);return this.canPush()?pushEvent.send():(pushEvent.startTimeout(),this.pushBuffer.push(pushEvent)),
pushEvent}leave(timeout=this.timeout){this.rejoinTimer.reset(),this.joinPush.cancelTimeout(),this.state=CHANNEL_STATES.leaving;let onClose=()=>{this.socket.hasLogger()&&this.socket.log("channel",`leav\
e ${this.topic}`),this.trigger(CHANNEL_EVENTS.close,"leave")},leavePush=new Push(this,CHANNEL_EVENTS.leave,closure({}),timeout);return leavePush.receive("ok",()=>onClose()).receive("timeout",()=>onClose()),
leavePush.send(),this.canPush()||leavePush.trigger("ok",{}),leavePush}onMessage(_event,payload,_ref){return payload}isMember(topic,event,payload,joinRef){return this.topic!==topic?!1:joinRef&&joinRef!==
this.joinRef()?(this.socket.hasLogger()&&this.socket.log("channel","dropping outdated message",{topic,event,payload,joinRef}),!1):!0}joinRef(){return this.joinPush.ref}rejoin(timeout=this.timeout){this.
isLeaving()||(this.socket.leaveOpenTopic(this.topic),this.state=CHANNEL_STATES.joining,this.joinPush.resend(timeout))}trigger(event,payload,ref,joinRef){let handledPayload=this.onMessage(event,payload,
ref,joinRef);if(payload&&!handledPayload)throw new Error("channel onMessage callbacks must return the payload, modified or unmodified");let eventBindings=this.bindings.filter(bind=>bind.event===event);
for(let i=0;i<eventBindings.length;i++)eventBindings[i].callback(handledPayload,ref,joinRef||this.joinRef())}replyEventName(ref){return`chan_reply_${ref}`}isClosed(){return this.state===CHANNEL_STATES.
closed}isErrored(){return this.state===CHANNEL_STATES.errored}isJoined(){return this.state===CHANNEL_STATES.joined}isJoining(){return this.state===CHANNEL_STATES.joining}isLeaving(){return this.state===
CHANNEL_STATES.leaving}},Ajax=class{static request(method,endPoint,headers,body,timeout,ontimeout,callback){if(global.XDomainRequest){let req=new global.XDomainRequest;return this.xdomainRequest(req,method,
endPoint,body,timeout,ontimeout,callback)}else if(global.XMLHttpRequest){let req=new global.XMLHttpRequest;return this.xhrRequest(req,method,endPoint,headers,body,timeout,ontimeout,callback)}else{if(global.
fetch&&global.AbortController)return this.fetchRequest(method,endPoint,headers,body,timeout,ontimeout,callback);throw new Error("No suitable XMLHttpRequest implementation found")}}static fetchRequest(method,endPoint,headers,body,timeout,ontimeout,callback){
let options={method,headers,body},controller=null,timeoutId=null;return timeout&&(controller=new AbortController,timeoutId=setTimeout(()=>controller.abort(),timeout),options.signal=controller.signal),
global.fetch(endPoint,options).then(response=>response.text()).then(data=>this.parseJSON(data)).then(data=>{timeoutId&&clearTimeout(timeoutId),callback&&callback(data)}).catch(err=>{timeoutId&&clearTimeout(
timeoutId),err.name==="AbortError"&&ontimeout?ontimeout():callback&&callback(null)}),controller}static xdomainRequest(req,method,endPoint,body,timeout,ontimeout,callback){return req.timeout=timeout,req.
open(method,endPoint),req.onload=()=>{let response=this.parseJSON(req.responseText);callback&&callback(response)},ontimeout&&(req.ontimeout=ontimeout),req.onprogress=()=>{},req.send(body),req}static xhrRequest(req,method,endPoint,headers,body,timeout,ontimeout,callback){
req.open(method,endPoint,!0),req.timeout=timeout;for(let[key,value]of Object.entries(headers))req.setRequestHeader(key,value);return req.onerror=()=>callback&&callback(null),req.onreadystatechange=()=>{
if(req.readyState===XHR_STATES.complete&&callback){let response=this.parseJSON(req.responseText);callback(response)}},ontimeout&&(req.ontimeout=ontimeout),req.send(body),req}static parseJSON(resp){if(!resp||
resp==="")return null;try{return JSON.parse(resp)}catch{return console&&console.log("failed to parse JSON response",resp),null}}static serialize(obj,parentKey){let queryStr=[];for(var key in obj){if(!Object.
prototype.hasOwnProperty.call(obj,key))continue;let paramKey=parentKey?`${parentKey}[${key}]`:key,paramVal=obj[key];typeof paramVal=="object"?queryStr.push(this.serialize(paramVal,paramKey)):queryStr.
push(encodeURIComponent(paramKey)+"="+encodeURIComponent(paramVal))}return queryStr.join("&")}static appendParams(url,params){if(Object.keys(params).length===0)return url;let prefix=url.match(/\?/)?"&":
"?";return`${url}${prefix}${this.serialize(params)}`}},arrayBufferToBase64=buffer=>{let binary="",bytes=new Uint8Array(buffer),len=bytes.byteLength;for(let i=0;i<len;i++)binary+=String.fromCharCode(bytes[i]);
return btoa(binary)},base64ToArrayBuffer=base64=>{let binary=atob(base64),bytes=new Uint8Array(binary.length);for(let i=0;i<binary.length;i++)bytes[i]=binary.charCodeAt(i);return bytes.buffer},decodeMessage=msg=>typeof msg==
"string"?msg:base64ToArrayBuffer(msg.binary),LongPoll=class{constructor(endPoint,protocols){protocols&&protocols.length===2&&protocols[1].startsWith(AUTH_TOKEN_PREFIX)&&(this.authToken=atob(protocols[1].
slice(AUTH_TOKEN_PREFIX.length))),this.endPoint=null,this.token=null,this.skipHeartbeat=!0,this.reqs=new Set,this.messageTimers=new Set,this.awaitingBatchAck=!1,this.currentBatch=null,this.currentBatchTimer=
null,this.batchBuffer=[],this.onopen=function(){},this.onerror=function(){},this.onmessage=function(){},this.onclose=function(){},this.pollEndpoint=this.normalizeEndpoint(endPoint),this.readyState=SOCKET_STATES.
connecting,setTimeout(()=>this.poll(),0)}normalizeEndpoint(endPoint){return endPoint.replace("ws://","http://").replace("wss://","https://").replace(new RegExp("(.*)/"+TRANSPORTS.websocket),"$1/"+TRANSPORTS.
longpoll)}endpointURL(){return Ajax.appendParams(this.pollEndpoint,{token:this.token})}closeAndRetry(error,code,reason,wasClean){this.isActive()&&(this.stop(SOCKET_STATES.connecting),this.onerror(error),
this.isActive()&&this.emitClose(code,reason,wasClean))}ontimeout(){this.closeAndRetry("timeout",1005,"timeout",!1)}isActive(){return this.readyState===SOCKET_STATES.open||this.readyState===SOCKET_STATES.
connecting}poll(){if(!this.isActive())return;let headers={Accept:"application/json"};this.authToken&&(headers["X-Phoenix-AuthToken"]=this.authToken),this.ajax("GET",headers,null,()=>this.ontimeout(),resp=>{
if(resp){var{status,token,messages}=resp;if(status===410&&this.token!==null){this.closeAndRetry(410,3410,"session_gone",!1);return}this.token=token}else status=0;switch(status){case 200:messages.forEach(
msg=>{let timer=setTimeout(()=>{this.messageTimers.delete(timer),this.onmessage({data:decodeMessage(msg)})},0);this.messageTimers.add(timer)}),this.poll();break;case 204:this.poll();break;case 410:this.
readyState=SOCKET_STATES.open,this.onopen({}),this.poll();break;case 403:this.onerror(403),this.close(1008,"forbidden",!1);break;case 0:case 500:this.closeAndRetry(500,1011,"internal server error",!1);
break;default:throw new Error(`unhandled poll status ${status}`)}})}send(body){typeof body!="string"&&(body=arrayBufferToBase64(body)),this.currentBatch?this.currentBatch.push(body):this.awaitingBatchAck?
this.batchBuffer.push(body):(this.currentBatch=[body],this.currentBatchTimer=setTimeout(()=>{this.batchSend(this.currentBatch),this.currentBatch=null},0))}batchSend(messages,offset=0){this.awaitingBatchAck=
!0;let next=offset+MAX_LONGPOLL_BATCH_SIZE,batch=messages.slice(offset,next);this.ajax("POST",{"Content-Type":"application/x-ndjson"},batch.join(`
`),()=>this.ontimeout(),resp=>{!resp||resp.status!==200?this.closeAndRetry(resp&&resp.status,1011,"internal server error",!1):next<messages.length?this.batchSend(messages,next):this.batchBuffer.length>
0?(this.batchSend(this.batchBuffer),this.batchBuffer=[]):this.awaitingBatchAck=!1})}close(code,reason,wasClean){this.stop(SOCKET_STATES.closed),this.emitClose(code,reason,wasClean)}stop(readyState){this.
readyState=readyState;let reqs=this.reqs;this.reqs=new Set;for(let{req}of reqs)req&&req.abort();for(let timer of this.messageTimers)clearTimeout(timer);this.messageTimers.clear(),this.batchBuffer=[],this.
awaitingBatchAck=!1,clearTimeout(this.currentBatchTimer),this.currentBatchTimer=null,this.currentBatch=null}emitClose(code=1005,reason,wasClean=!0){let opts={code,reason,wasClean};typeof CloseEvent<"u"?
this.onclose(new CloseEvent("close",opts)):this.onclose(opts)}ajax(method,headers,body,onCallerTimeout,callback){let request2={req:null};this.reqs.add(request2);let ontimeout=()=>{this.reqs.delete(request2)&&
onCallerTimeout()};request2.req=Ajax.request(method,this.endpointURL(),headers,body,this.timeout,ontimeout,resp=>{this.reqs.delete(request2)&&callback(resp)})}};var serializer_default={HEADER_LENGTH:1,META_LENGTH:4,KINDS:{push:0,reply:1,broadcast:2},encode(msg,callback){if(msg.payload.constructor===ArrayBuffer)return callback(this.binaryEncode(msg));{let payload=[
msg.join_ref,msg.ref,msg.topic,msg.event,msg.payload];return callback(JSON.stringify(payload))}},decode(rawPayload,callback){if(rawPayload.constructor===ArrayBuffer)return callback(this.binaryDecode(rawPayload));
{let[join_ref,ref,topic,event,payload]=JSON.parse(rawPayload);return callback({join_ref,ref,topic,event,payload})}},binaryEncode(message){let{join_ref,ref,event,topic,payload}=message,encoder=new TextEncoder,
joinRefBytes=encoder.encode(join_ref),refBytes=encoder.encode(ref),topicBytes=encoder.encode(topic),eventBytes=encoder.encode(event);this.assertFieldSize(joinRefBytes.byteLength,"join_ref"),this.assertFieldSize(
refBytes.byteLength,"ref"),this.assertFieldSize(topicBytes.byteLength,"topic"),this.assertFieldSize(eventBytes.byteLength,"event");let metaLength=this.META_LENGTH+joinRefBytes.byteLength+refBytes.byteLength+
topicBytes.byteLength+eventBytes.byteLength,header=new ArrayBuffer(this.HEADER_LENGTH+metaLength),headerBytes=new Uint8Array(header),view=new DataView(header),offset=0;view.setUint8(offset++,this.KINDS.
push),view.setUint8(offset++,joinRefBytes.byteLength),view.setUint8(offset++,refBytes.byteLength),view.setUint8(offset++,topicBytes.byteLength),view.setUint8(offset++,eventBytes.byteLength),headerBytes.
set(joinRefBytes,offset),offset+=joinRefBytes.byteLength,headerBytes.set(refBytes,offset),offset+=refBytes.byteLength,headerBytes.set(topicBytes,offset),offset+=topicBytes.byteLength,headerBytes.set(eventBytes,
offset),offset+=eventBytes.byteLength;var combined=new Uint8Array(header.byteLength+payload.byteLength);return combined.set(headerBytes,0),combined.set(new Uint8Array(payload),header.byteLength),combined.
buffer},assertFieldSize(size,name){if(size>255)throw new Error(`unable to convert ${name} to binary: must be less than or equal to 255 bytes, but is ${size} bytes`)},binaryDecode(buffer){let view=new DataView(
buffer),kind=view.getUint8(0),decoder=new TextDecoder;switch(kind){case this.KINDS.push:return this.decodePush(buffer,view,decoder);case this.KINDS.reply:return this.decodeReply(buffer,view,decoder);case this.
KINDS.broadcast:return this.decodeBroadcast(buffer,view,decoder)}},decodePush(buffer,view,decoder){let joinRefSize=view.getUint8(1),topicSize=view.getUint8(2),eventSize=view.getUint8(3),offset=this.HEADER_LENGTH+
this.META_LENGTH-1,joinRef=decoder.decode(buffer.slice(offset,offset+joinRefSize));offset=offset+joinRefSize;let topic=decoder.decode(buffer.slice(offset,offset+topicSize));offset=offset+topicSize;let event=decoder.
decode(buffer.slice(offset,offset+eventSize));offset=offset+eventSize;let data=buffer.slice(offset,buffer.byteLength);return{join_ref:joinRef,ref:null,topic,event,payload:data}},decodeReply(buffer,view,decoder){
let joinRefSize=view.getUint8(1),refSize=view.getUint8(2),topicSize=view.getUint8(3),eventSize=view.getUint8(4),offset=this.HEADER_LENGTH+this.META_LENGTH,joinRef=decoder.decode(buffer.slice(offset,offset+
joinRefSize));offset=offset+joinRefSize;let ref=decoder.decode(buffer.slice(offset,offset+refSize));offset=offset+refSize;let topic=decoder.decode(buffer.slice(offset,offset+topicSize));offset=offset+
topicSize;let event=decoder.decode(buffer.slice(offset,offset+eventSize));offset=offset+eventSize;let data=buffer.slice(offset,buffer.byteLength),payload={status:event,response:data};return{join_ref:joinRef,
ref,topic,event:CHANNEL_EVENTS.reply,payload}},decodeBroadcast(buffer,view,decoder){let topicSize=view.getUint8(1),eventSize=view.getUint8(2),offset=this.HEADER_LENGTH+2,topic=decoder.decode(buffer.slice(
offset,offset+topicSize));offset=offset+topicSize;let event=decoder.decode(buffer.slice(offset,offset+eventSize));offset=offset+eventSize;let data=buffer.slice(offset,buffer.byteLength);return{join_ref:null,
ref:null,topic,event,payload:data}}},Connection=class{constructor(socket,transport){this.socket=socket,this.transport=transport,this.joins=new WeakMap,this.pings=new Map,this.closing=!1,this.ended=!1,
this.channelsErrored=!1,this.closeHandled=!1,transport.onopen=()=>{this.isCurrent()&&socket.onConnOpen()},transport.onerror=error=>{this.isCurrent()&&socket.onConnError(error)},transport.onmessage=event=>{
this.isCurrent()&&socket.onConnMessage(event)},transport.onclose=event=>{this.isCurrent()&&!this.closeHandled&&(this.closeHandled=!0,socket.onConnClose(event))}}isCurrent(){return this.socket.connection===
this}isOpen(){return this.transport.readyState===SOCKET_STATES.open}isConnecting(){return this.transport.readyState===SOCKET_STATES.connecting}carried(channel,joinRef=channel.joinRef()){return this.joins.
has(channel)&&this.joins.get(channel)===joinRef}close(code,reason){this.closing=!0,this.transport.onerror=function(){},code?this.transport.close(code,reason||""):this.transport.close()}},Socket=class{constructor(endPoint,opts={}){
this.stateChangeCallbacks={open:[],close:[],error:[],message:[]},this.channels=[],this.sendBuffer=[],this.ref=0,this.fallbackRef=null,this.fallbackErrorRef=null,this.fallbackHealthCheck=null,this.timeout=
opts.timeout||DEFAULT_TIMEOUT,this.transport=opts.transport||global.WebSocket||LongPoll,this.primaryPassedHealthCheck=!1,this.longPollFallbackMs=opts.longPollFallbackMs,this.fallbackTimer=null,this.sessionStore=
opts.sessionStorage||global&&global.sessionStorage,this.establishedConnections=0,this.defaultEncoder=serializer_default.encode.bind(serializer_default),this.defaultDecoder=serializer_default.decode.bind(
serializer_default),this.closeWasClean=!0,this.binaryType=opts.binaryType||"arraybuffer",this.connection=null,this.connectClock=1,this.visibilityConnection=null,this.transport!==LongPoll?(this.encode=
opts.encode||this.defaultEncoder,this.decode=opts.decode||this.defaultDecoder):(this.encode=this.defaultEncoder,this.decode=this.defaultDecoder);let awaitingConnectionOnPageShow=null;phxWindow&&phxWindow.
addEventListener&&(phxWindow.addEventListener("pagehide",_e=>{this.connection&&!this.connection.ended&&(this.disconnect(),awaitingConnectionOnPageShow=this.connectClock)}),phxWindow.addEventListener("\
pageshow",_e=>{awaitingConnectionOnPageShow===this.connectClock&&(awaitingConnectionOnPageShow=null,this.connect())}),phxWindow.addEventListener("visibilitychange",()=>{this.handleVisibilityChange()}),
phxWindow.document&&phxWindow.document.addEventListener("resume",()=>{this.handleVisibilityChange()})),this.heartbeatIntervalMs=opts.heartbeatIntervalMs||3e4,this.rejoinAfterMs=tries=>opts.rejoinAfterMs?
opts.rejoinAfterMs(tries):[1e3,2e3,5e3][tries-1]||1e4,this.reconnectAfterMs=tries=>opts.reconnectAfterMs?opts.reconnectAfterMs(tries):[10,50,100,150,200,250,500,1e3,2e3][tries-1]||5e3,this.reconnectWhenHidden=
opts.reconnectWhenHidden||!1,this.logger=opts.logger||null,!this.logger&&opts.debug&&(this.logger=(kind,msg,data)=>{console.log(`${kind}: ${msg}`,data)}),this.longpollerTimeout=opts.longpollerTimeout||
2e4,this.params=closure(opts.params||{}),this.endPoint=`${endPoint}/${TRANSPORTS.websocket}`,this.vsn=opts.vsn||DEFAULT_VSN,this.heartbeatTimeoutTimer=null,this.heartbeatTimer=null,this.pendingHeartbeatRef=
null,this.reconnectTimer=new Timer(()=>{if(this.pageHidden&&!this.reconnectWhenHidden){this.log("Not reconnecting as page is hidden!"),this.teardown();return}this.teardownAndReconnect(()=>this.connect())},
this.reconnectAfterMs),this.authToken=opts.authToken&&closure(opts.authToken)}get conn(){return this.connection&&this.connection.transport}get pageHidden(){return phxWindow&&phxWindow.document?phxWindow.
document.visibilityState==="hidden":!1}handleVisibilityChange(){if(this.pageHidden){this.visibilityConnection=null;return}let connection=this.connection;connection&&connection===this.visibilityConnection&&
connection.isConnecting()||!this.isConnected()&&!this.closeWasClean&&(this.reconnectTimer.reset(),this.teardownAndReconnect(()=>{this.connect(),this.visibilityConnection=this.connection}))}getLongPollTransport(){
return LongPoll}replaceTransport(newTransport){let connectClock=++this.connectClock;this.closeWasClean=!0,clearTimeout(this.fallbackTimer),this.reconnectTimer.reset(),this.transport=newTransport;let connection=this.
connection;if(connection){let wasOpen=connection.isOpen();this.connection=null,connection.ended=!0,connection.close(),this.clearHeartbeats(),wasOpen&&this.triggerChanError("connection_closed",connection)}
return connectClock}protocol(){return location.protocol.match(/^https/)?"wss":"ws"}endPointURL(){let uri=Ajax.appendParams(Ajax.appendParams(this.endPoint,this.params()),{vsn:this.vsn});return uri.charAt(
0)!=="/"?uri:uri.charAt(1)==="/"?`${this.protocol()}:${uri}`:`${this.protocol()}://${location.host}${uri}`}disconnect(callback,code,reason){this.connectClock++,this.closeWasClean=!0,clearTimeout(this.
fallbackTimer),this.reconnectTimer.reset(),this.connection&&(this.connection.ended=!0),this.teardown(callback,code,reason)}connect(params){params&&(console&&console.log("passing params to connect is d\
eprecated. Instead pass :params to the Socket constructor"),this.params=closure(params)),!(this.connection&&!this.connection.ended)&&(this.longPollFallbackMs&&this.transport!==LongPoll?this.connectWithFallback(
LongPoll,this.longPollFallbackMs):this.transportConnect())}log(kind,msg,data){this.logger&&this.logger(kind,msg,data)}hasLogger(){return this.logger!==null}onOpen(callback){let ref=this.makeRef();return this.
stateChangeCallbacks.open.push([ref,callback]),ref}onClose(callback){let ref=this.makeRef();return this.stateChangeCallbacks.close.push([ref,callback]),ref}onError(callback){let ref=this.makeRef();return this.
stateChangeCallbacks.error.push([ref,callback]),ref}onMessage(callback){let ref=this.makeRef();return this.stateChangeCallbacks.message.push([ref,callback]),ref}ping(callback){if(!this.isConnected())return!1;
let ref=this.makeRef(),startTime=Date.now();return this.connection.pings.set(ref,()=>callback(Date.now()-startTime)),this.push({topic:"phoenix",event:"heartbeat",payload:{},ref}),!0}transportName(transport){
return transport===LongPoll?"LongPoll":transport.name}transportConnect(){let previous=this.connection;this.connectClock++,this.closeWasClean=!1,clearTimeout(this.reconnectTimer.timer);let protocols;this.
authToken&&(protocols=["phoenix",`${AUTH_TOKEN_PREFIX}${btoa(this.authToken()).replace(/=/g,"")}`]);let transport=new this.transport(this.endPointURL(),protocols);transport.binaryType=this.binaryType,
transport.timeout=this.longpollerTimeout,this.connection=new Connection(this,transport),previous&&previous.isOpen()&&this.triggerChanError("connection_closed",previous)}getSession(key){return this.sessionStore&&
this.sessionStore.getItem(key)}storeSession(key,val){this.sessionStore&&this.sessionStore.setItem(key,val)}connectWithFallback(fallbackTransport,fallbackThreshold=2500){this.cancelFallback();let established=!1,
primaryTransport=!0,errorRef,connectClock,isCurrent=()=>connectClock===this.connectClock&&!this.closeWasClean,fallbackTransportName=this.transportName(fallbackTransport),fallback=reason=>{this.log("tr\
ansport",`falling back to ${fallbackTransportName}...`,reason),this.off([errorRef]),primaryTransport=!1,this.replaceTransport(fallbackTransport)===this.connectClock&&this.transportConnect()};if(this.getSession(
`phx:fallback:${fallbackTransportName}`))return fallback("memorized");this.fallbackTimer=setTimeout(fallback,fallbackThreshold),errorRef=this.fallbackErrorRef=this.onError(reason=>{isCurrent()&&(this.
log("transport","error",reason),primaryTransport&&!established&&(clearTimeout(this.fallbackTimer),fallback(reason)))}),this.fallbackRef=this.onOpen(()=>{if(!primaryTransport){if(this.transport!==fallbackTransport||
this.closeWasClean)return;let fallbackTransportName2=this.transportName(fallbackTransport);return this.primaryPassedHealthCheck||this.storeSession(`phx:fallback:${fallbackTransportName2}`,"true"),this.
log("transport",`established ${fallbackTransportName2} fallback`)}isCurrent()&&(established=!0,clearTimeout(this.fallbackTimer),this.fallbackTimer=setTimeout(fallback,fallbackThreshold))}),this.fallbackHealthCheck=
()=>{isCurrent()&&this.ping(rtt=>{this.log("transport","connected to primary after",rtt),this.primaryPassedHealthCheck=!0,clearTimeout(this.fallbackTimer)})},this.transportConnect(),connectClock=this.
connectClock}cancelFallback(){clearTimeout(this.fallbackTimer),this.off([this.fallbackRef,this.fallbackErrorRef]),this.fallbackHealthCheck=null}clearHeartbeats(){clearTimeout(this.heartbeatTimer),clearTimeout(
this.heartbeatTimeoutTimer),this.pendingHeartbeatRef=null}onConnOpen(){this.hasLogger()&&this.log("transport",`${this.transportName(this.transport)} connected to ${this.endPointURL()}`),this.closeWasClean=
!1,this.establishedConnections++,this.fallbackHealthCheck&&this.fallbackHealthCheck(),this.flushSendBuffer(),this.reconnectTimer.reset(),this.resetHeartbeat(),this.stateChangeCallbacks.open.forEach(([
,callback])=>callback())}heartbeatTimeout(){if(this.pendingHeartbeatRef){let connection=this.connection;if(this.pendingHeartbeatRef=null,this.hasLogger()&&this.log("transport","heartbeat timeout. Atte\
mpting to re-establish connection"),this.closeWasClean=!1,connection&&connection.close(WS_CLOSE_NORMAL,"heartbeat timeout"),!this.stillUses(connection)||(this.triggerChanError("heartbeat_timeout"),!this.
stillUses(connection)))return;this.teardownAndReconnect(()=>this.reconnectTimer.scheduleTimeout())}}resetHeartbeat(){this.conn&&this.conn.skipHeartbeat||(this.clearHeartbeats(),this.heartbeatTimer=setTimeout(
()=>this.sendHeartbeat(),this.heartbeatIntervalMs))}teardownAndReconnect(reconnect){let connection=this.connection,connectClock=this.connectClock;this.teardown(()=>{connectClock!==this.connectClock||connection&&
connection.ended||reconnect()})}stillUses(connection){return this.connection===connection&&!(connection&&connection.ended)}teardown(callback,code,reason){let connection=this.connection;if(!connection)
return callback&&callback();this.clearHeartbeats(),this.waitForBufferDone(connection.transport,()=>{if(!connection.closing){let wasOpened=!connection.isConnecting();connection.close(code,reason),wasOpened&&
this.triggerChanError("connection_closed",connection)}this.waitForSocketClosed(connection.transport,()=>{this.connection===connection&&(this.connection=null),callback&&callback()})})}waitForBufferDone(conn,callback,tries=1){
if(tries===5||!conn.bufferedAmount||conn.readyState!==SOCKET_STATES.open){callback();return}setTimeout(()=>{this.waitForBufferDone(conn,callback,tries+1)},150*tries)}waitForSocketClosed(conn,callback,tries=1){
if(tries===5||conn.readyState===SOCKET_STATES.closed){callback();return}setTimeout(()=>{this.waitForSocketClosed(conn,callback,tries+1)},150*tries)}onConnClose(event){let connection=this.connection;this.
hasLogger()&&this.log("transport","close",event),this.clearHeartbeats();let closedByUs=!!(connection&&connection.closing);this.triggerChanError("connection_closed",connection),this.stillUses(connection)&&
!closedByUs&&!this.closeWasClean&&this.reconnectTimer.scheduleTimeout(),this.stateChangeCallbacks.close.forEach(([,callback])=>callback(event))}onConnError(error){let connection=this.connection;this.hasLogger()&&
this.log("transport","error",error);let transportBefore=this.transport,establishedBefore=this.establishedConnections;this.stateChangeCallbacks.error.forEach(([,callback])=>{callback(error,transportBefore,
establishedBefore)}),this.triggerChanError("connection_error",connection)}triggerChanError(reason,connection=this.connection){let erroredBefore=!1;connection&&!connection.isOpen()&&(erroredBefore=connection.
channelsErrored,connection.channelsErrored=!0),this.channels.map(channel=>[channel,channel.joinRef()]).forEach(([channel,joinRef])=>{channel.joinRef()===joinRef&&(connection&&(erroredBefore||!connection.
isCurrent())&&!connection.carried(channel,joinRef)||channel.isErrored()||channel.isLeaving()||channel.isClosed()||channel.trigger(CHANNEL_EVENTS.error,{source:"transport",reason}))})}connectionState(){
switch(this.conn&&this.conn.readyState){case SOCKET_STATES.connecting:return"connecting";case SOCKET_STATES.open:return"open";case SOCKET_STATES.closing:return"closing";default:return"closed"}}isConnected(){
return this.connectionState()==="open"}remove(channel){this.off(channel.stateChangeRefs),this.channels=this.channels.filter(c=>c!==channel)}off(refs){for(let key in this.stateChangeCallbacks)this.stateChangeCallbacks[key]=
this.stateChangeCallbacks[key].filter(([ref])=>refs.indexOf(ref)===-1)}channel(topic,chanParams={}){let chan=new Channel(topic,chanParams,this);return this.channels.push(chan),chan}push(data,channel){
if(this.hasLogger()){let{topic,event,payload,ref,join_ref}=data;this.log("push",`${topic} ${event} (${join_ref}, ${ref})`,payload)}this.isConnected()?this.send(data,channel):this.sendBuffer.push(()=>{
this.isOutdated(data,channel)||this.send(data,channel)})}send(data,channel){let connection=this.connection;channel&&data.event===CHANNEL_EVENTS.join&&connection.joins.set(channel,data.join_ref),this.encode(
data,result=>{!connection.isCurrent()||!connection.isOpen()||data.event!==CHANNEL_EVENTS.leave&&this.isOutdated(data,channel)||connection.transport.send(result)})}isOutdated(data,channel){return!!channel&&
(data.join_ref!==channel.joinRef()||channel.isClosed())}makeRef(){let newRef=this.ref+1;return newRef===this.ref?this.ref=0:this.ref=newRef,this.ref.toString()}sendHeartbeat(){this.pendingHeartbeatRef&&
!this.isConnected()||(this.pendingHeartbeatRef=this.makeRef(),this.push({topic:"phoenix",event:"heartbeat",payload:{},ref:this.pendingHeartbeatRef}),this.heartbeatTimeoutTimer=setTimeout(()=>this.heartbeatTimeout(),
this.heartbeatIntervalMs))}flushSendBuffer(){this.isConnected()&&this.sendBuffer.length>0&&(this.sendBuffer.forEach(callback=>callback()),this.sendBuffer=[])}onConnMessage(rawMessage){let connection=this.
connection,wasOpen=connection&&connection.isOpen();this.decode(rawMessage.data,msg=>{if(connection!==this.connection||wasOpen&&!connection.isOpen())return;let{topic,event,payload,ref,join_ref}=msg;ref&&
ref===this.pendingHeartbeatRef&&(this.clearHeartbeats(),this.heartbeatTimer=setTimeout(()=>this.sendHeartbeat(),this.heartbeatIntervalMs)),this.hasLogger()&&this.log("receive",`${payload.status||""} ${topic}\
 ${event} ${ref&&"("+ref+")"||""}`,payload);let channels=this.channels;for(let i=0;i<channels.length;i++){let channel=channels[i];channel.isMember(topic,event,payload,join_ref)&&channel.trigger(event,
payload,ref,join_ref)}let callbacks=this.stateChangeCallbacks.message;for(let i=0;i<callbacks.length;i++){let[,callback]=callbacks[i];callback(msg)}let ping=ref&&connection.pings.get(ref);ping&&(connection.
pings.delete(ref),ping())})}leaveOpenTopic(topic){let dupChannel=this.channels.find(c=>c.topic===topic&&(c.isJoined()||c.isJoining()));dupChannel&&(this.hasLogger()&&this.log("transport",`leaving dupl\
icate topic "${topic}"`),dupChannel.leave())}};var Socket2=Socket;var Room=class{constructor(channel,options){__publicField(this,"channel",channel);__publicField(this,"topic");__publicField(this,"holder");this.topic=channel.topic,this.holder=channel.hold(options)}get state(){
return this.holder.state}get people(){return this.holder.people}get count(){return this.holder.count}get response(){return this.holder.response}get error(){return this.holder.error}on(event,listener){
return this.onMessage(message=>{let typed=message;return typed.event===event?listener(typed.payload,typed):void 0})}onMessage(listener){return this.holder.messages.add(listener)}onGap(listener){return this.
holder.gaps.add(listener)}onPeople(listener){return this.holder.lists.add((_,change)=>listener(this.people,change))}onState(listener){return this.holder.states.add(listener)}onError(listener){return this.
holder.errors.add(listener)}async send(event,payload){if(checkText("event",event),this.state==="left"){let hint=this.error?.message??"join it again";throw new WaxwingError2("closed",`${this.topic}: th\
e page has left this room`,hint,this.topic)}return this.channel.push(event,payload===void 0?{}:payload)}async track(meta){await this.channel.setPresence(this.holder,meta)}async untrack(){await this.channel.
setPresence(this.holder,void 0)}leave(){this.channel.release(this.holder)}};function claimsOf(token){try{let{iat,exp,sub}=JSON.parse(decode(token.split(".")[1]??""));return{iat:Number.isFinite(iat)?iat:void 0,exp:Number.isFinite(exp)?exp:void 0,sub}}catch{return{}}}var LETTERS="\
ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";function decode(text){let[bits,count,encoded]=[0,0,""];for(let letter of text)bits=(bits<<6|LETTERS.indexOf(letter))&65535,count+=6,count>=
8&&(count-=8,encoded+=`%${(bits>>count&255).toString(16).padStart(2,"0")}`);return decodeURIComponent(encoded)}var EARLY_MS=6e4,WAIT_MS_MAX=2**31-1,CALL_MS=1e4,PAUSES_MS2=[1e3,2e3,5e3,1e4],Tokens=class{constructor(source,onError,isNeeded=()=>!0,onOtherUser=()=>{}){__publicField(this,"source",source);__publicField(
this,"onError",onError);__publicField(this,"isNeeded",isNeeded);__publicField(this,"onOtherUser",onOtherUser);__publicField(this,"current");__publicField(this,"clock",new Clock);__publicField(this,"fe\
tching");__publicField(this,"timer");__publicField(this,"refusedRenewals",0);__publicField(this,"isStopped",!1);__publicField(this,"generation",0);__publicField(this,"lastUser");__publicField(this,"wa\
sForgotten",!1);__publicField(this,"resume");__publicField(this,"renewals",new Listeners)}get text(){return this.current?.text}get user(){return this.current?.claims.sub??""}async ready(){this.resume?.(),
(!this.current||this.current.expires<=this.clock.now())&&await this.renew()}refuse(token){return token===void 0||token!==this.current?.text?!1:(this.current=void 0,!0)}refuseRenewal(token){return this.
refuse(token)?(this.renewAfter(pauseAfter(this.refusedRenewals)),this.refusedRenewals+=1,!0):!1}acceptRenewal(){this.refusedRenewals=0}setTime(time){let{clock,current}=this,step=time-clock.now();clock.
set(time),current&&(current.arrived+=step,current.expires=time+this.lifeOf(current.claims,void 0),this.renewLater())}wake(){this.renewLater()}forget(){this.generation+=1,this.wasForgotten=!0,this.current=
this.fetching=this.resume=void 0,platform.clearTimeout(this.timer)}stop(){this.isStopped=!0,platform.clearTimeout(this.timer)}async renew(){if(this.source===void 0)return;let{generation}=this;this.fetching??
(this.fetching=this.request(this.source).then(text=>{generation===this.generation&&(this.fetching=void 0,text===this.current?.text?this.keep(this.current):this.replace(text))})),await this.fetching}replace(text){
let[claims,now]=[claimsOf(text),this.clock.now()],life=this.lifeOf(claims,this.current);this.current={text,claims,arrived:now,expires:now+life,early:Math.min(EARLY_MS,life/5)},this.renewLater();let before=this.
lastUser??this.user,{wasForgotten}=this;[this.lastUser,this.wasForgotten]=[this.user,!1],!this.isStopped&&(before===this.lastUser?this.renewals.call(text):this.onOtherUser(wasForgotten||before===""))}keep(token){
let left=token.expires-this.clock.now();token.early=Math.min(token.early,left/5),left>0?this.renewLater():this.renewAfter(pauseAfter(1/0))}request(source){let{generation}=this,isOutdated=()=>generation!==
this.generation;return new Promise(resolve=>{let isDone=!1,call=tries=>{this.resume=void 0;let hasFailed=!1,fail=reason=>{isDone||hasFailed||isOutdated()||(hasFailed=!0,tries===0&&this.onError(failed(
reason)),!isOutdated()&&(this.isNeeded()?this.setTimer(pauseAfter(tries),()=>call(tries+1)):this.resume=()=>call(0)))};this.setTimer(CALL_MS,()=>fail(`no answer within ${CALL_MS/1e3} s`)),readToken(source).
then(text=>{isDone||isOutdated()||(platform.clearTimeout(this.timer),isDone=!0,this.resume=void 0,resolve(text))},error=>fail(reasonOf(error)))};this.isStopped||call(0)})}lifeOf({exp=1/0,iat=-1/0},before){
let now=this.clock.now(),longest=Math.max(exp-iat-1,1)*1e3,shortest=before&&iat>(before.claims.iat??1/0)?longest-(now-before.arrived):0,left=exp*1e3>now?exp*1e3-now:longest;return Math.min(Math.max(left,
shortest),longest)}renewLater(){let{current}=this;current&&this.renewAfter(Math.max(current.expires-current.early-this.clock.now(),1e3))}renewAfter(ms){this.fetching||typeof this.source!="function"||this.
setTimer(ms,()=>{this.renew()})}setTimer(ms,callback){platform.clearTimeout(this.timer),!this.isStopped&&ms<1/0&&(this.timer=platform.setTimeout(callback,Math.min(ms,WAIT_MS_MAX)))}};function pauseAfter(failures){
return PAUSES_MS2[failures]??PAUSES_MS2.at(-1)}function failed(reason){let text=`the option \`token\` of connect() has failed: ${reason}`;return new WaxwingError2("no_token",text,"the client calls it \
again in a few seconds")}var CLOSE_MS=1e3,WAKE_MS=5e3,CONNECT_OPTIONS=["token","tab","storage","details","longPollFallbackMs","transport"],JOIN_OPTIONS=["presence","since","store","watch","self"];function connect(first,options){
return options===void 0&&Object.prototype.toString.call(first)==="[object Object]"?new Client(void 0,first):new Client(first,options??{})}var Client=class{constructor(address,options){__publicField(this,
"socket");__publicField(this,"frames");__publicField(this,"tokens");__publicField(this,"storage");__publicField(this,"outage");__publicField(this,"failover");__publicField(this,"errors",new Listeners);
__publicField(this,"channels",new Map);__publicField(this,"resets",new Listeners);__publicField(this,"hasFixedToken");__publicField(this,"tab");__publicField(this,"connections",0);__publicField(this,"\
stopWaking");__publicField(this,"state","new");let addresses=socketAddresses(address);warnOfOptions("connect(address, options)",options,CONNECT_OPTIONS);let session=pageStorage();this.tab=options.tab,
this.storage=options.storage??session??memoryStorage(),this.hasFixedToken=typeof options.token=="string",this.tokens=new Tokens(options.token,error=>this.tokenFailed(error),()=>this.channels.size>0,keepsRooms=>this.
changeUser(keepsRooms)),this.outage=new Outage(addresses,error=>this.report(error)),this.socket=new Socket2(addresses[0],{params:()=>({tab:this.tab,...options.details===!1?{}:{waxwing_details:1}}),sessionStorage:session??
memoryStorage(),reconnectWhenHidden:!0,reconnectAfterMs:attempt=>pauseBefore(attempt,addresses.length),transport:options.transport,longPollFallbackMs:options.longPollFallbackMs}),this.failover=new Failover(
addresses,this.socket,options.longPollFallbackMs),this.frames=new Frames(this.socket),this.observe(this.socket)}get address(){return this.failover.address}join(topic,options={}){if(this.state==="close\
d")throw new WaxwingError2("closed","this client is closed","call connect() again",topic);checkText("topic",topic),warnOfOptions("join(topic, options)",options,JOIN_OPTIONS),this.channels.size===0&&this.
tokens.forget();let channel=this.channels.get(topic)??new SharedChannel(topic,{socket:this.socket,frames:this.frames,tokens:this.tokens,storage:this.storage,problem:()=>this.outage.problem,report:error=>this.
report(error),onLeft:()=>this.channels.delete(topic)});this.channels.set(topic,channel);let room=new Room(channel,options);return this.state==="new"&&this.open(),room}onError(listener){return this.errors.
add(listener)}reset(){if(this.hasFixedToken)throw new WaxwingError2("invalid","reset() cannot replace a fixed token","pass a function as the option `token` of connect()");this.state!=="closed"&&(this.
tokens.forget(),[...this.channels.values()].forEach(channel=>channel.leave()),this.resets.call())}onReset(listener){return this.resets.add(listener)}async close(){this.state="closed",this.channels.forEach(
channel=>channel.leave()),this.tokens.stop(),this.outage.end(),this.failover.end(),this.stopWaking?.(),await this.isSilentFor(CLOSE_MS),this.socket.disconnect()}async open(){this.state="open",this.stopWaking=
onWake(()=>{this.wake()}),this.tab??(this.tab=await storedTab(pageStorage()??this.storage)),this.socket.connect()}changeUser(keepsRooms){let listed=(keepsRooms?[]:[...this.channels.values()]).filter(channel=>channel.
forgetUser());this.socket.triggerChanError(),this.socket.disconnect(()=>this.socket.connect());for(let{topic}of listed){let text=`${topic}: the presence has ended, because the token names another user`;
this.report(new WaxwingError2("closed",text,"call client.reset() after a logout or a login",topic))}}async wake(){this.tokens.wake();let{connections}=this;await this.isSilentFor(WAKE_MS)&&connections===
this.connections&&this.socket.isConnected()&&this.socket.disconnect(()=>this.socket.connect())}isSilentFor(ms){let answer=new Promise(resolve=>{this.frames.afterQueued(()=>{this.socket.ping(resolve)||
resolve()})});return within(ms,answer).then(()=>!1,()=>!0)}observe(socket){let connect2=socket.connect.bind(socket);socket.connect=()=>{if(!(this.state!=="open"||socket.isConnected())){this.failover.next(),
this.outage.attempt();try{connect2()}catch{}}},socket.onOpen(()=>{this.connections+=1,this.outage.end(),this.failover.end()})}tokenFailed(error){this.channels.forEach(channel=>channel.endIfRemoved()),
this.channels.size>0&&this.report(error)}report(error){this.state!=="closed"&&(this.errors.isEmpty?platform.console.warn(`waxwing: ${error.message}`):this.errors.call(error))}};function warnOfOptions(call,options,known){
let error=optionsError(call,options,known);error&&platform.console.warn(`waxwing: ${error.message}`)}export{WaxwingError2 as WaxwingError,connect};
