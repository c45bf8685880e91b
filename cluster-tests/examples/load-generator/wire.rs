//! What differs between the protocols of rooms: how a page joins and sends, and how a backend
//! publishes. One key is both the bearer key and the secret of all signatures.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::UNIX_EPOCH;

use anyhow::{Context as _, bail, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use md5::{Digest as _, Md5};
use memchr::memmem;
use ring::hmac;
use serde_json::{Value, json};

use crate::browsers;
use crate::rooms::unexpected;
use crate::run::TIMEOUT;
use crate::sockets::Socket;

/// The name of the app, which is also its id for Pusher.
const APP: &str = "bench";
const PUSHER_KEY: &str = "bench-key";

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Wire {
    Phoenix,
    /// Private channels of Pusher
    Pusher,
    /// Turbo's signed streams over Action Cable
    Cable,
}

/// The meaning of a valid frame.
#[derive(Debug)]
pub(crate) enum Frame {
    /// The server's first frame, which the page answers with this join.
    Welcome(Vec<u8>),
    Reply,
    Other,
}

impl Wire {
    pub(crate) fn topic(self, room: usize) -> String {
        match self {
            Self::Phoenix | Self::Cable => format!("room:{room}"),
            Self::Pusher => format!("private-room-{room}"),
        }
    }

    pub(crate) fn open(self, server: SocketAddr, topic: &str, key: &str) -> anyhow::Result<Socket> {
        const CABLE: &str = "Sec-WebSocket-Protocol: actioncable-v1-json\r\n";
        let (uri, headers, join) = match self {
            Self::Phoenix => {
                (browsers::PATH.into(), "", browsers::join(topic, key, r#""watch":"none""#))
            }
            Self::Pusher => (format!("/app/{PUSHER_KEY}?protocol=7"), "", Vec::new()),
            Self::Cable => (format!("/cable/{APP}"), CABLE, Vec::new()),
        };
        Socket::open(server, None, &browsers::request(&uri, headers), join)
    }

    /// Reads a frame that is no message of the room.
    pub(crate) fn read(self, frame: &[u8], topic: &str, key: &str) -> anyhow::Result<Frame> {
        if self == Self::Phoenix {
            let is_reply = browsers::reply(frame) == Some(true);
            ensure!(is_reply || memmem::find(frame, br#""mark""#).is_some(), unexpected(frame));
            return Ok(if is_reply { Frame::Reply } else { Frame::Other });
        }
        let value: Value = serde_json::from_slice(frame).with_context(|| unexpected(frame))?;
        let kind = if self == Self::Pusher { "event" } else { "type" };
        let join = match value[kind].as_str().unwrap_or_default() {
            "pusher:connection_established" => {
                let data: Value = serde_json::from_str(value["data"].as_str().unwrap_or("{}"))?;
                let socket = data["socket_id"].as_str().with_context(|| unexpected(frame))?;
                let auth = format!("{PUSHER_KEY}:{}", sign(key, &format!("{socket}:{topic}")));
                json!({"event": "pusher:subscribe", "data": {"channel": topic, "auth": auth}})
            }
            "welcome" => {
                let name = BASE64_STANDARD.encode(json!(topic).to_string());
                let signed = format!("{name}--{}", sign(key, &name));
                let id = json!({"channel": "Turbo::StreamsChannel", "signed_stream_name": signed});
                json!({"command": "subscribe", "identifier": id.to_string()})
            }
            "pusher_internal:subscription_succeeded" | "confirm_subscription" => {
                return Ok(Frame::Reply);
            }
            "ping" => return Ok(Frame::Other),
            _ => bail!(unexpected(frame)),
        };
        Ok(Frame::Welcome(browsers::text_frame(&join.to_string())))
    }

    /// Appends an event of a page that gets no reply.
    pub(crate) fn put_whisper(
        self,
        topic: &str,
        payload: &[u8],
        out: &mut Vec<u8>,
    ) -> anyhow::Result<()> {
        let [head, middle, tail] = match self {
            Self::Phoenix => [r#"["1",null,""#, r#"","m","#, "]"],
            Self::Pusher => [r#"{"event":"client-m","channel":""#, r#"","data":"#, "}"],
            Self::Cable => bail!("Turbo's pages can't send; use --senders backend"),
        }
        .map(str::as_bytes);
        browsers::put_frame(&[head, topic.as_bytes(), middle, payload, tail], out);
        Ok(())
    }

    /// The HTTP request that publishes a payload. Pusher and Turbo carry it in a JSON string.
    pub(crate) fn publish(self, topic: &str, key: &str, payload: &str) -> anyhow::Result<String> {
        let body = match self {
            Self::Phoenix => payload.to_owned(),
            Self::Pusher => json!({"name": "m", "channel": topic, "data": payload}).to_string(),
            Self::Cable => json!(payload).to_string(),
        };
        let (uri, headers) = if self == Self::Pusher {
            let (time, md5) = (UNIX_EPOCH.elapsed()?.as_secs(), hex(&Md5::digest(&body)));
            let query = format!(
                "auth_key={PUSHER_KEY}&auth_timestamp={time}&auth_version=1.0&body_md5={md5}"
            );
            let signature = sign(key, &format!("POST\n/apps/{APP}/events\n{query}"));
            (format!("/apps/{APP}/events?{query}&auth_signature={signature}"), String::new())
        } else {
            (format!("/v1/topics/{topic}/publish"), format!("Authorization: Bearer {key}\r\n"))
        };
        Ok(format!(
            "POST {uri} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n\
             {headers}Content-Length: {}\r\n\r\n{body}",
            body.len()
        ))
    }
}

/// An HTTP connection with one request at a time.
#[derive(Debug)]
pub(crate) struct Backend(BufReader<TcpStream>);

impl Backend {
    pub(crate) fn connect(server: SocketAddr) -> anyhow::Result<Self> {
        let tcp = TcpStream::connect(server)?;
        tcp.set_nodelay(true)?;
        tcp.set_read_timeout(Some(TIMEOUT))?;
        Ok(Self(BufReader::new(tcp)))
    }

    pub(crate) fn send(&mut self, request: &str) -> anyhow::Result<()> {
        let server = self.0.get_ref().peer_addr()?;
        self.0.get_mut().write_all(request.as_bytes())?;
        let mut answer = String::new();
        while !answer.ends_with("\r\n\r\n") {
            ensure!(self.0.read_line(&mut answer)? > 0, "the server disconnected the backend");
        }
        answer.make_ascii_lowercase();
        let len = answer.lines().find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
        let len = len.with_context(|| format!("an answer has no length: {answer}"))?;
        (&mut self.0).take(len).read_to_string(&mut answer)?;
        ensure!(answer.starts_with("http/1.1 200"), "the server refused a message: {answer}");
        // Soketi closes the connection after each answer.
        if answer.contains("\r\nconnection: close\r\n") {
            *self = Self::connect(server)?;
        }
        Ok(())
    }
}

fn sign(key: &str, text: &str) -> String {
    hex(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), text.as_bytes()).as_ref())
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
