//! A client for Server-Sent Events, which reads them like a browser. It panics if a node is silent
//! for too long.

use std::net::SocketAddr;

use serde_json::Value;
use tokio::net::TcpStream;

use crate::http::Incoming;
use crate::wait::within;

#[derive(Debug)]
pub struct EventSource {
    pub status: u16,
    /// The last time in milliseconds after which the client must reconnect.
    pub retry_ms: u64,
    /// The id that a browser sends when it reconnects.
    pub last_id: String,
    incoming: Incoming,
    unread: Vec<u8>,
}

impl EventSource {
    /// Returns when the head of the response has arrived. Each line of `headers` ends with CRLF.
    pub async fn open(address: SocketAddr, path: &str, headers: &str) -> Self {
        let io = TcpStream::connect(address).await.expect("the client connects");
        let (line, headers) =
            (format!("GET {path}"), format!("accept: text/event-stream\r\n{headers}"));
        let incoming = within("the node responds", Incoming::request(io, &line, &headers, ""));
        let incoming = incoming.await.expect("the node responds");
        let status = incoming.status;
        Self { status, retry_ms: 0, last_id: String::new(), incoming, unread: Vec::new() }
    }

    /// Returns the next line without its end, or `None` after the last one.
    pub async fn line(&mut self) -> Option<String> {
        loop {
            if let Some(end) = self.unread.iter().position(|byte| *byte == b'\n') {
                let line = String::from_utf8(self.unread[..end].to_vec()).expect("a line is text");
                self.unread.drain(..=end);
                return Some(line);
            }
            if !within("a line arrives", self.incoming.read_part(&mut self.unread)).await {
                return None;
            }
        }
    }

    /// Returns the name and the data of the next event, or `None` after the last one.
    pub async fn next(&mut self) -> Option<(String, String)> {
        let (mut name, mut data) = ("message".to_owned(), Vec::new());
        loop {
            let line = self.line().await?;
            match line.split_once(": ") {
                Some(("event", event)) => event.clone_into(&mut name),
                Some(("data", part)) => data.push(part.to_owned()),
                Some(("retry", time)) => self.retry_ms = time.parse().expect("a number"),
                Some(("id", id)) => id.clone_into(&mut self.last_id),
                // A comment keeps the connection open.
                Some(("", _)) => {}
                Some(_) => panic!("{line} is no field of an event"),
                None if data.is_empty() || !line.is_empty() => {}
                None => return Some((name, data.join("\n"))),
            }
        }
    }

    /// Returns the name and the data of the next event, which must be JSON.
    pub async fn json(&mut self) -> (String, Value) {
        let (name, data) = self.next().await.expect("the stream continues");
        (name, serde_json::from_str(&data).expect("the data is JSON"))
    }

    /// Returns the JSON of the next event, which must have this name.
    pub async fn expect_event(&mut self, expected: &str) -> Value {
        let (name, data) = self.json().await;
        assert_eq!(name, expected, "{data}");
        data
    }
}
