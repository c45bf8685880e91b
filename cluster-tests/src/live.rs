//! A live page without a browser. Like `/v1/live.js`, it applies deltas and keeps the seal of each
//! part. It panics if the node sends a frame that would harm a real page.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::ops::Deref;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use ring::hmac;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use waxwing_rights::token::inspect;

use crate::http::exchange;
use crate::wait::within;
use crate::websocket::{Message, UPGRADE, WebSocket};

/// Signs any claims with HS256.
pub fn sign(secret: &str, claims: &Value) -> String {
    let parts =
        [&json!({ "alg": "HS256" }), claims].map(|it| URL_SAFE_NO_PAD.encode(it.to_string()));
    let signed = parts.join(".");
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    format!("{signed}.{}", URL_SAFE_NO_PAD.encode(hmac::sign(&key, signed.as_bytes())))
}

/// The payload of a message with this piece. `secret` is that of the handler.
pub fn sign_piece(secret: &str, topic: &str, piece: &str) -> Value {
    let key = STANDARD.decode(secret.trim_start_matches("whsec_")).expect("a valid secret");
    let signed = format!("waxwing.piece\n{topic}\n{piece}");
    let mac = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), signed.as_bytes());
    let digits = Vec::from_iter(mac.as_ref().iter().map(|byte| format!("{byte:02x}")));
    json!({ "piece": piece, "mac": digits.concat() })
}

/// One live element of a page.
#[derive(Debug, Default)]
pub struct Part {
    pub html: String,
    /// Each HTML that the part has received, in order.
    pub versions: Vec<String>,
    /// The pieces that have arrived since the last HTML.
    pub pieces: Vec<Value>,
    pub seal: Option<String>,
    pub title: Option<String>,
    /// The last diff as it arrived.
    pub diff: Value,
    /// The payload of the event `redirect`.
    pub redirect: Option<Value>,
    /// The reason of `phx_error`, or `phx_close`.
    pub ended: Option<String>,
    join_reference: String,
    is_joined: bool,
}

/// A connection with its parts. Methods and fields concern the selected part.
#[derive(Debug)]
pub struct Page {
    /// Whether the page requests deltas and returns seals.
    pub has_script: bool,
    transport: Transport,
    parts: BTreeMap<String, Part>,
    selected: String,
    last_reference: u64,
    replies: BTreeMap<String, Value>,
}

#[derive(Debug)]
enum Transport {
    Socket(Box<WebSocket>),
    Polling { web: SocketAddr, path: String, unread: VecDeque<Value> },
}

impl Page {
    /// Opens a WebSocket to the port for browsers.
    pub async fn connect(web: SocketAddr) -> Self {
        Self::connect_over(TcpStream::connect(web).await.expect("the page connects")).await
    }

    pub async fn connect_over(io: TcpStream) -> Self {
        io.set_nodelay(true).expect("the socket is open");
        let request = WebSocket::request(io, "/v1/live/websocket?vsn=2.0.0", UPGRADE);
        let (head, socket) = within("the node responds", request).await.expect("the node responds");
        assert!(head.starts_with("HTTP/1.1 101 "), "{head}");
        Self::new(Transport::Socket(Box::new(socket)))
    }

    /// Connects with long polling.
    pub async fn poll(web: SocketAddr) -> Self {
        let path = "/v1/live/longpoll?vsn=2.0.0";
        let first = poll(web, "GET", path, "").await;
        let path = format!("{path}&token={}", first["token"].as_str().expect("a session"));
        Self::new(Transport::Polling { web, path, unread: VecDeque::new() })
    }

    fn new(transport: Transport) -> Self {
        let (parts, selected, replies) = Default::default();
        Self { has_script: true, transport, parts, selected, last_reference: 0, replies }
    }

    /// Selects the part of this token.
    pub fn select(&mut self, token: &str) -> &mut Self {
        let (_, claims) = inspect(token).expect("the token is a JWT");
        claims["subscribe"][0]
            .as_str()
            .expect("the token has a topic")
            .clone_into(&mut self.selected);
        self
    }

    /// Selects and joins the part of this token, with the part's last seal. The error is
    /// `error: REASON` for a refusal, and `phx_error: REASON` if the page would join again.
    pub async fn join(&mut self, token: &str) -> Result<(), String> {
        self.join_with(token, json!({})).await
    }

    /// Like `join`. The members of `changes` replace those of the payload.
    pub async fn join_with(&mut self, token: &str, changes: Value) -> Result<(), String> {
        self.select(token);
        let mut payload = json!({ "session": token, "url": "http://localhost/", "params": {} });
        let part = self.parts.entry(self.selected.clone()).or_default();
        if self.has_script {
            merge(&mut payload, json!({ "delta": 1, "version": "1.2.12", "seal": part.seal }));
            payload["pieces"] = json!(1);
        }
        merge(&mut payload, changes);
        part.join_reference = (self.last_reference + 1).to_string();
        (part.ended, part.is_joined) = (None, false);
        let reference = self.push("phx_join", payload).await;
        let is_answered =
            |page: &Self| page.replies.contains_key(&reference) || page.ended.is_some();
        self.until("the join is answered", is_answered).await;
        match self.replies.remove(&reference) {
            Some(reply) if reply["status"] == "ok" => Ok(()),
            Some(reply) => Err(format!("error: {}", text(&reply["response"]["reason"]))),
            None => Err(format!("phx_error: {}", self.ended.as_deref().unwrap_or_default())),
        }
    }

    /// Sends a frame, and returns its reference.
    pub async fn push(&mut self, event: &str, payload: Value) -> String {
        self.last_reference += 1;
        let reference = self.last_reference.to_string();
        let frame =
            json!([self.join_reference, reference, self.selected, event, payload]).to_string();
        match &mut self.transport {
            Transport::Socket(socket) => {
                socket.send([frame]).await.expect("the connection is open")
            }
            Transport::Polling { web, path, .. } => {
                assert_eq!(poll(*web, "POST", path, &frame).await["status"], 200);
            }
        }
        reference
    }

    /// Sends a frame, and returns its reply with `status` and `response`.
    pub async fn request(&mut self, event: &str, payload: Value) -> Value {
        let reference = self.push(event, payload).await;
        self.reply(&reference).await
    }

    async fn reply(&mut self, reference: &str) -> Value {
        self.until("the reply arrives", |page| page.replies.contains_key(reference)).await;
        self.replies.remove(reference).unwrap_or_default()
    }

    /// Sends a click, and returns the reference for `outcome`.
    pub async fn start_click(&mut self, event: &str) -> String {
        self.push("event", json!({ "type": "click", "event": event, "value": {} })).await
    }

    /// Waits for the reply to an event. Returns its response, or the reason of its error event.
    pub async fn outcome(&mut self, reference: &str) -> Result<Value, String> {
        let reply = self.reply(reference).await;
        assert_eq!(reply["status"], "ok", "the button stays disabled: {reply}");
        let mut events = reply["response"]["diff"]["e"].as_array().into_iter().flatten();
        match events.find(|event| event[0] == "waxwing:error") {
            Some(error) => Err(text(&error[1]["reason"])),
            None => Ok(reply["response"].clone()),
        }
    }

    pub async fn click(&mut self, event: &str) -> Result<Value, String> {
        let reference = self.start_click(event).await;
        self.outcome(&reference).await
    }

    /// Sends an event of a hook.
    pub async fn hook(&mut self, event: &str, value: Value) -> Result<Value, String> {
        let payload = json!({ "type": "hook", "event": event, "value": value });
        let reference = self.push("event", payload).await;
        self.outcome(&reference).await
    }

    /// Waits until the part ends, and returns the reason.
    pub async fn end(&mut self) -> String {
        self.until("the part ends", |page| page.ended.is_some()).await;
        self.ended.clone().unwrap_or_default()
    }

    /// Reads frames until `condition` holds.
    pub async fn until(&mut self, what: &str, condition: impl Fn(&Self) -> bool) {
        while !condition(self) {
            let what = format!("{what}; ended: {:?}; HTML: {:.400}", self.ended, self.html);
            if let Err(code) = within(&what, self.read()).await {
                panic!("the node closed the connection with {code} before: {what}");
            }
        }
    }

    /// Reads frames until the node closes the WebSocket, and returns the code.
    pub async fn closed(&mut self) -> u16 {
        loop {
            if let Err(code) = within("the node closes the connection", self.read()).await {
                return code;
            }
        }
    }

    /// Applies the next frame. The error is the code of a close frame.
    async fn read(&mut self) -> Result<(), u16> {
        let frame = match &mut self.transport {
            Transport::Socket(socket) => match socket.next().await.expect("a frame arrives") {
                Message::Close(frame) => return Err(frame.map_or(0, |frame| frame.code.into())),
                message => message.to_text().expect("the frame is text").to_owned(),
            },
            Transport::Polling { web, path, unread } => loop {
                if let Some(frame) = unread.pop_front() {
                    break text(&frame);
                }
                let answer = poll(*web, "GET", path, "").await;
                assert!(answer["status"] == 200 || answer["status"] == 204, "{answer}");
                unread.extend(answer["messages"].as_array().into_iter().flatten().cloned());
            },
        };
        type Frame = (Option<String>, Option<String>, String, String, Value);
        let (join, reference, topic, event, payload): Frame =
            serde_json::from_str(&frame).expect("the frame has five members");
        let part = self.parts.get_mut(&topic).expect("the frame is for a part of this page");
        if join.is_none_or(|join| join == part.join_reference) {
            part.receive(&event, &payload);
        }
        if let Some(reference) = reference.filter(|_| event == "phx_reply") {
            assert!(self.replies.insert(reference, payload).is_none(), "a second reply: {frame}");
        }
        Ok(())
    }
}

impl Deref for Page {
    type Target = Part;

    fn deref(&self) -> &Part {
        &self.parts[&self.selected]
    }
}

impl Part {
    fn receive(&mut self, event: &str, payload: &Value) {
        match event {
            "phx_reply" => {
                if let Some(rendered) = payload["response"].get("rendered") {
                    assert_eq!(rendered["s"], json!(["", ""]));
                    (self.is_joined, self.html) = (true, String::new());
                    self.apply(rendered);
                } else if let Some(diff) = payload["response"].get("diff") {
                    self.apply(diff);
                }
            }
            "diff" => {
                assert!(self.is_joined, "a diff for a part that is not joined: {payload}");
                self.apply(payload);
            }
            "redirect" => self.redirect = Some(payload.clone()),
            "phx_error" | "phx_close" => {
                self.is_joined = false;
                self.ended
                    .get_or_insert_with(|| payload["reason"].as_str().unwrap_or(event).into());
            }
            _ => panic!("an event that parts don't know: {event} {payload}"),
        }
    }

    fn apply(&mut self, diff: &Value) {
        let member = |name: &str| diff[name].as_str().map(str::to_owned);
        self.seal = member("seal").or(self.seal.take());
        self.title = member("t").or(self.title.take());
        let expanded = diff["delta"].as_array().map(|delta| expand(&self.html, delta));
        if let Some(html) = expanded.or_else(|| member("0")) {
            self.versions.push(html.clone());
            self.html = html;
            self.pieces.clear();
        }
        if diff["e"][0][0] == "waxwing:pieces" {
            self.pieces.extend_from_slice(diff["e"][0][1]["pieces"].as_array().expect("a list"));
        }
        self.diff = diff.clone();
    }
}

/// Applies a delta. This code is separate from the node's, so that it checks the format.
fn expand(old: &str, delta: &[Value]) -> String {
    let number = |value: &Value| value.as_i64().expect("the delta has a number here") as isize;
    let (old_len, new_len) = (number(&delta[0]) as usize, number(&delta[1]) as usize);
    assert!(old_len == 0 || old_len == old.len(), "the delta is for other HTML");
    let (mut bytes, mut from) = (old.as_bytes()[..old_len].to_vec(), 0_usize);
    let mut steps = delta[2..].iter();
    while let Some(step) = steps.next() {
        if let Some(text) = step.as_str() {
            bytes.extend(text.as_bytes());
            continue;
        }
        let start = from.checked_add_signed(number(step)).expect("the copy is within the HTML");
        from = start + number(steps.next().expect("a copy has a length")) as usize;
        bytes.extend_from_within(start..from);
    }
    assert_eq!(bytes.len(), old_len + new_len, "the length after the delta");
    String::from_utf8(bytes.split_off(old_len)).expect("the HTML is UTF-8")
}

/// Sets the members of `changes` in an object. `null` removes a member.
pub fn merge(object: &mut Value, changes: Value) {
    let (Some(object), Value::Object(changes)) = (object.as_object_mut(), changes) else {
        panic!("both values must be objects");
    };
    object.extend(changes);
    object.retain(|_, value| !value.is_null());
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("{value} is no text")).to_owned()
}

async fn poll(web: SocketAddr, method: &str, path: &str, body: &str) -> Value {
    let headers = "content-type: application/x-ndjson\r\n";
    let (_, response) = exchange(web, &format!("{method} {path}"), headers, body).await;
    let body = response.split_once("\r\n\r\n").unwrap_or_default().1;
    serde_json::from_str(body).unwrap_or_else(|_| panic!("no JSON in: {response}"))
}
