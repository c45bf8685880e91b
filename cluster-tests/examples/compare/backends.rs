//! The application's side of rooms: backends that publish single messages, and a handler.
//!
//! The backends write the bytes of their protocols directly. A client library would need more CPU
//! time than the node.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};

use anyhow::{Context as _, ensure};
use memchr::memmem;
use prost::Message as _;
use waxwing_proto::v1::{Confirm, PublishRequest};

use crate::protocol::{PAYLOAD_LEN, publish_head};
use crate::rooms::{PAYLOAD_HEAD, unexpected};
use crate::sockets::Framing;

// Frames and flags of HTTP/2.
const HEAD_LEN: usize = 9;
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const WINDOW_UPDATE: u8 = 8;
const END_STREAM: u8 = 1;
const ACK: u8 = 1;
const END_HEADERS: u8 = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Backend {
    Http,
    Redis,
    /// One call of `PubSub.Publish` for each message.
    Grpc,
}

impl Backend {
    /// The first bytes of a connection. They cause one reply.
    pub(crate) fn greeting(self, key: &str) -> (Vec<u8>, Framing) {
        match self {
            Self::Http => {
                ("GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n".into(), Framing::Lines)
            }
            Self::Redis => (format!("AUTH {key}\r\n").into(), Framing::Lines),
            Self::Grpc => {
                let mut out = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
                put_http2(SETTINGS, 0, 0, &[], &mut out);
                // This window is enough for all replies.
                put_http2(WINDOW_UPDATE, 0, 0, &(1_u32 << 30).to_be_bytes(), &mut out);
                (out, Framing::Http2)
            }
        }
    }

    /// Appends the publish that follows `sent` earlier ones of its connection.
    pub(crate) fn publish(self, key: &str, topic: &str, sent: u64, data: &[u8], out: &mut Vec<u8>) {
        let len = data.len();
        match self {
            Self::Http => {
                let head = format!(
                    "POST /v1/topics/{topic}/publish HTTP/1.1\r\nHost: localhost\r\n\
                     Authorization: Bearer {key}\r\nContent-Length: {len}\r\n\r\n"
                );
                out.extend([head.as_bytes(), data].concat());
            }
            Self::Redis => {
                out.extend([publish_head(topic, len).as_bytes(), data, b"\r\n"].concat())
            }
            Self::Grpc => {
                let request = PublishRequest {
                    topic: topic.to_owned(),
                    payload: data.to_vec().into(),
                    confirm: Confirm::Node.into(),
                    ..PublishRequest::default()
                };
                let request = request.encode_to_vec();
                let body = [&[0][..], &(request.len() as u32).to_be_bytes(), &request].concat();
                let stream = 2 * sent as u32 + 1;
                put_http2(HEADERS, END_HEADERS, stream, &grpc_headers(key, sent == 0), out);
                put_http2(DATA, END_STREAM, stream, &body, out);
            }
        }
    }

    /// Whether the frame is a reply. A refused gRPC call has only its head, which ends the stream.
    /// So the reply to a call is its message.
    pub(crate) fn is_reply(self, frame: &[u8]) -> anyhow::Result<bool> {
        match self {
            Self::Http => {
                // The body of the previous response may precede the status line.
                let Some(at) = memmem::find(frame, b"HTTP/1.1 ") else { return Ok(false) };
                ensure!(frame[at..].starts_with(b"HTTP/1.1 200 "), unexpected(&frame[at..]));
                Ok(true)
            }
            Self::Redis => {
                ensure!(frame.starts_with(b":") || frame == b"+OK\r", unexpected(frame));
                Ok(true)
            }
            Self::Grpc => {
                let kind = frame[3];
                ensure!(
                    matches!(kind, DATA | HEADERS | SETTINGS | WINDOW_UPDATE),
                    unexpected(frame)
                );
                Ok(kind == SETTINGS || kind == DATA && frame.len() > HEAD_LEN)
            }
        }
    }
}

/// The headers of a call in HPACK. The first call adds them to the table of the connection.
fn grpc_headers(key: &str, is_first: bool) -> Vec<u8> {
    let fields = [
        (":path", "/waxwing.v1.PubSub/Publish"),
        (":authority", "localhost"),
        ("content-type", "application/grpc"),
        ("te", "trailers"),
        ("authorization", &format!("Bearer {key}")),
    ];
    // `:method POST` and `:scheme http` are in the static table, which has 61 entries.
    let mut out = vec![0x83, 0x86];
    for (i, (name, value)) in fields.iter().enumerate() {
        if is_first {
            out.push(0x40);
            for text in [name, value] {
                assert!(text.len() < 127, "a longer text has another head");
                out.push(text.len() as u8);
                out.extend_from_slice(text.as_bytes());
            }
        } else {
            out.push(0x80 | (61 + fields.len() - i) as u8);
        }
    }
    out
}

fn put_http2(kind: u8, flags: u8, stream: u32, body: &[u8], out: &mut Vec<u8>) {
    out.extend_from_slice(&(body.len() as u32).to_be_bytes()[1..]);
    out.extend([kind, flags]);
    out.extend(stream.to_be_bytes());
    out.extend_from_slice(body);
}

/// The length of the first frame, if it is complete.
pub(crate) fn http2_frame_len(bytes: &[u8]) -> Option<usize> {
    let [a, b, c] = *bytes.first_chunk()?;
    Some(HEAD_LEN + u32::from_be_bytes([0, a, b, c]) as usize).filter(|len| *len <= bytes.len())
}

/// The acknowledgement that a frame of the server requires.
pub(crate) fn http2_answer(frame: &[u8]) -> Option<Vec<u8>> {
    let body = match (frame[3], frame[4]) {
        (SETTINGS, 0) => &[],
        (PING, 0) => &frame[HEAD_LEN..],
        _ => return None,
    };
    let mut out = Vec::new();
    put_http2(frame[3], ACK, 0, body, &mut out);
    Some(out)
}

/// Starts a handler that answers each event with a `publish` effect. It runs until this process
/// ends.
pub(crate) fn start_handler() -> anyhow::Result<SocketAddr> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let address = listener.local_addr()?;
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            // The page receives an error if its call fails.
            std::thread::spawn(move || answer_calls(&stream));
        }
    });
    Ok(address)
}

fn answer_calls(mut stream: &TcpStream) -> anyhow::Result<()> {
    stream.set_nodelay(true)?;
    let (mut input, mut line, mut call) = (BufReader::new(stream), String::new(), Vec::new());
    while input.read_line(&mut line)? > 0 {
        line.make_ascii_lowercase();
        if let Some(len) = line.strip_prefix("content-length:") {
            call.resize(len.trim().parse()?, 0);
        } else if line == "\r\n" {
            input.read_exact(&mut call)?;
            let at = memmem::find(&call, PAYLOAD_HEAD).context("the call has no payload")?;
            let payload = String::from_utf8_lossy(&call[at..at + PAYLOAD_LEN]);
            let effect = format!(r#"{{"type":"publish","event":"m","payload":{payload}}}"#);
            let body = format!(r#"{{"effects":[{effect}]}}"#);
            let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n", body.len());
            stream.write_all((head + &body).as_bytes())?;
        }
        line.clear();
    }
    Ok(())
}
