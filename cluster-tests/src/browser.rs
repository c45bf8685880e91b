//! A client for Phoenix Channels over a WebSocket, which shows each frame to its test. It panics if
//! the connection ends or the node is silent for too long.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::hmac;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use waxwing_node::NodeHandle;

use crate::http::Duplex;
use crate::wait::within;
use crate::websocket::{Message, UPGRADE, WebSocket};

#[derive(Debug)]
pub struct Browser(WebSocket);

impl Browser {
    /// Connects like phoenix.js.
    pub async fn connect(node: &NodeHandle, query: &str) -> Self {
        Self::connect_over(dial(node).await, query).await
    }

    pub async fn connect_over(io: impl Duplex, query: &str) -> Self {
        let (head, browser) = Self::request_over(io, &format!("vsn=2.0.0&{query}"), UPGRADE).await;
        assert!(head.starts_with("HTTP/1.1 101 "), "{head}");
        browser
    }

    /// Sends a request with any headers, and returns the head of the response.
    pub async fn request(node: &NodeHandle, query: &str, headers: &str) -> (String, Self) {
        Self::request_over(dial(node).await, query, headers).await
    }

    async fn request_over(io: impl Duplex, query: &str, headers: &str) -> (String, Self) {
        let path = format!("/socket/websocket?{query}");
        let response = within("the node responds", WebSocket::request(io, &path, headers)).await;
        let (head, socket) = response.expect("the node responds");
        (head, Self(socket))
    }

    pub async fn send_bytes(&mut self, bytes: &[u8]) {
        self.0.send_bytes(bytes).await.expect("the connection is open");
    }

    pub async fn send(&mut self, message: impl Into<Message>) {
        self.send_all([message.into()]).await;
    }

    /// Sends several messages at once, so that the node reads them together.
    pub async fn send_all(&mut self, messages: impl IntoIterator<Item = Message>) {
        self.0.send(messages).await.expect("the connection is open");
    }

    /// Returns the next message, and the answers to pings.
    pub async fn next(&mut self) -> Message {
        within("a message arrives", self.0.next()).await.expect("a message arrives")
    }

    /// Returns the next message, which must be JSON in a text frame.
    pub async fn json(&mut self) -> Value {
        let text = within("a message arrives", self.0.text()).await.expect("a text arrives");
        serde_json::from_str(&text).expect("the text is JSON")
    }

    /// Joins a topic without its presence. Works for both dialects.
    pub async fn join(&mut self, topic: &str) {
        let wishes = json!({ "watch": "none", "config": { "presence": { "enabled": false } } });
        self.send(json!(["1", "1", topic, "phx_join", wishes]).to_string()).await;
        let is_supabase = topic.starts_with("realtime:");
        let response = if is_supabase { json!({ "postgres_changes": [] }) } else { json!({}) };
        let response = json!({ "status": "ok", "response": response });
        assert_eq!(self.json().await, json!(["1", "1", topic, "phx_reply", response]));
    }

    /// Sends a heartbeat with more bytes than necessary.
    pub async fn send_heartbeat(&mut self, reference: &str, bytes: usize) {
        let payload = json!({ "more": "x".repeat(bytes) });
        self.send(json!([null, reference, "phoenix", "heartbeat", payload]).to_string()).await;
    }

    pub async fn expect_heartbeat(&mut self, reference: &str) {
        let response = json!({ "status": "ok", "response": {} });
        assert_eq!(self.json().await, json!([null, reference, "phoenix", "phx_reply", response]));
    }

    /// Waits until the node closes the connection, and returns the code.
    pub async fn closed(&mut self) -> u16 {
        loop {
            if let Message::Close(frame) = self.next().await {
                return frame.expect("the close frame has a code").code.into();
            }
        }
    }
}

/// Signs a token with any claims.
pub fn sign_token(secret: &str, claims: &Value) -> String {
    let parts = [&json!({ "alg": "HS256" }), claims];
    let text = parts.map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    format!("{text}.{}", URL_SAFE_NO_PAD.encode(hmac::sign(&key, text.as_bytes())))
}

async fn dial(node: &NodeHandle) -> TcpStream {
    let address = node.bound().web.expect("the port for browsers is on");
    TcpStream::connect(address).await.expect("the client connects")
}
