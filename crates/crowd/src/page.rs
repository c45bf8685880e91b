//! One page: what it sends, and what it expects. It keeps no bytes, and creates each request when
//! the node reads it.
//!
//! A page joins its user's topic and the topic `all`. Every tenth page also tracks a presence, in a
//! room of ten.

use std::io::{self, Write as _};
use std::task::{Context, Poll, Waker};
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use memchr::memmem;
use ring::hmac;

const TEXT: u8 = 0x81;
const CLOSE: u8 = 0x88;
const PING: u8 = 0x89;
const PONG: u8 = 0x8a;
/// The node keeps this text for operators, so it has a usual length.
const AGENT: &str = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0";

/// In the order in which a page sends them.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Request {
    Upgrade,
    Joins,
    Heartbeat,
    Pong,
    Close,
}

#[derive(Debug)]
pub(crate) struct Page {
    number: u32,
    /// One bit for each `Request` that the node has not read.
    unread: u8,
    /// Number of answers that the page waits for.
    unanswered: u8,
    has_left: bool,
    pub(crate) is_closed: bool,
    /// One bit for each message of `all` that has arrived.
    pub(crate) messages: u64,
    reader: Option<Waker>,
}

impl Page {
    pub(crate) const fn new(number: u32) -> Self {
        let (unread, unanswered) = (1 << Request::Upgrade as u8, 1);
        let (has_left, is_closed) = (false, false);
        Self { number, unread, unanswered, has_left, is_closed, messages: 0, reader: None }
    }

    fn room(&self) -> Option<u32> {
        self.number.is_multiple_of(10).then_some(self.number / 100)
    }

    pub(crate) const fn is_answered(&self) -> bool {
        self.unanswered == 0
    }

    /// Returns the node's task, which the caller must wake.
    pub(crate) fn send(&mut self, request: Request) -> Option<Waker> {
        self.note(request);
        self.reader.take()
    }

    fn note(&mut self, request: Request) {
        if self.unread & (1 << request as u8) == 0 {
            self.unread |= 1 << request as u8;
            self.unanswered += match request {
                // A room also sends its list.
                Request::Joins => 2 + 2 * u8::from(self.room().is_some()),
                Request::Upgrade | Request::Heartbeat => 1,
                Request::Pong | Request::Close => 0,
            };
        }
        self.has_left |= matches!(request, Request::Close);
    }

    /// Takes the node's task if it has something to read. The caller must wake it.
    pub(crate) fn take_reader(&mut self) -> Option<Waker> {
        self.reader.take_if(|_| self.unread != 0)
    }

    pub(crate) fn poll_request(&mut self, cx: &Context<'_>) -> Poll<()> {
        if self.unread != 0 {
            return Poll::Ready(());
        }
        if !self.reader.as_ref().is_some_and(|reader| reader.will_wake(cx.waker())) {
            self.reader = Some(cx.waker().clone());
        }
        Poll::Pending
    }

    /// Writes the next request, which must fit.
    pub(crate) fn write_request(&mut self, key: &hmac::Key, free: &mut [u8]) -> io::Result<usize> {
        use Request::{Close, Heartbeat, Joins, Pong, Upgrade};
        let next = self.unread.trailing_zeros() as usize;
        let request = [Upgrade, Joins, Heartbeat, Pong, Close].get(next).copied();
        let (number, mut out) = (self.number, io::Cursor::new(free));
        match request.ok_or(io::ErrorKind::WouldBlock)? {
            Upgrade => write!(
                out,
                "GET /socket/websocket?vsn=2.0.0&tab={number:032x}&token={} HTTP/1.1\r\n\
                 Host: 127.0.0.1\r\nUser-Agent: {AGENT}\r\nConnection: Upgrade\r\n\
                 Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
                 Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
                self.token(key)
            )?,
            Joins => {
                let mut join = |id: u8, topic: &str, options: &str| {
                    let text = format!(r#"["{id}","{id}","{topic}","phx_join",{options}]"#);
                    put_frame(&mut out, TEXT, text.as_bytes())
                };
                join(1, &format!("user:u{number}"), r#"{"watch":"none"}"#)?;
                join(2, "all", r#"{"watch":"none"}"#)?;
                if let Some(room) = self.room() {
                    join(3, &format!("room:{room}"), r#"{"presence":{"typing":false}}"#)?;
                }
            }
            Heartbeat => put_frame(&mut out, TEXT, br#"[null,"4","phoenix","heartbeat",{}]"#)?,
            Pong => put_frame(&mut out, PONG, b"")?,
            Close => put_frame(&mut out, CLOSE, &1001_u16.to_be_bytes())?,
        }
        self.unread &= self.unread - 1;
        Ok(out.position() as usize)
    }

    /// A token of the app `shop`.
    fn token(&self, key: &hmac::Key) -> String {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let (user, expiry) = (self.number, now + 3_600);
        let claims = format!(
            r#"{{"iss":"shop","aud":"waxwing","sub":"u{user}","iat":{now},"exp":{expiry},"namespace":"default","subscribe":["user:u{user}","all","room:*"],"presence":["room:*"]}}"#
        );
        let signed = [r#"{"alg":"HS256"}"#, &claims].map(|it| URL_SAFE_NO_PAD.encode(it)).join(".");
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(hmac::sign(key, signed.as_bytes())))
    }

    /// Handles the response to the upgrade, or complete frames. Fails with anything unexpected.
    pub(crate) fn receive(&mut self, mut bytes: &[u8]) -> Result<(), String> {
        if bytes.starts_with(b"HTTP/1.1 101 ") {
            self.unanswered -= 1;
            self.note(Request::Joins);
            return Ok(());
        }
        while !bytes.is_empty() {
            let unexpected = || String::from_utf8_lossy(bytes).escape_debug().to_string();
            let (kind, payload, rest) = split_frame(bytes).ok_or_else(unexpected)?;
            self.receive_frame(kind, payload).ok_or_else(unexpected)?;
            bytes = rest;
        }
        Ok(())
    }

    fn receive_frame(&mut self, kind: u8, payload: &[u8]) -> Option<()> {
        let has = |text: &str| memmem::find(payload, text.as_bytes()).is_some();
        match (kind, number_of_message(payload)) {
            (TEXT, Some(number)) => {
                self.messages |= 1_u64.checked_shl(number).filter(|it| self.messages & it == 0)?;
            }
            (TEXT, None) if has(r#""status":"ok""#) || has("presence_state") => {
                self.unanswered = self.unanswered.checked_sub(1)?;
            }
            (TEXT, None) if has("presence_diff") => {}
            (PING, _) => self.note(Request::Pong),
            (CLOSE, _) if self.has_left => {}
            _ => return None,
        }
        Some(())
    }

    /// The node has closed the connection. Returns whether the page has expected that.
    pub(crate) fn close(&mut self) -> bool {
        (self.is_closed, self.reader) = (true, None);
        self.has_left
    }
}

/// Writes a short frame, whose mask is 0.
fn put_frame(out: &mut impl io::Write, kind: u8, payload: &[u8]) -> io::Result<()> {
    assert!(payload.len() < 126, "a longer frame needs another header");
    out.write_all(&[kind, 0x80 | payload.len() as u8, 0, 0, 0, 0])?;
    out.write_all(payload)
}

/// The first byte of the first frame, its payload, and the other frames.
fn split_frame(bytes: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (kind, len, rest) = match bytes {
        [kind, len @ ..126, rest @ ..] => (*kind, u16::from(*len), rest),
        [kind, 126, high, low, rest @ ..] => (*kind, u16::from_be_bytes([*high, *low]), rest),
        _ => return None,
    };
    rest.split_at_checked(len.into()).map(|(payload, rest)| (kind, payload, rest))
}

/// The number in a frame that ends with `"n":12}]`.
fn number_of_message(frame: &[u8]) -> Option<u32> {
    let digit = |byte: &u8| char::from(*byte).to_digit(10);
    match frame {
        [.., b'n', b'"', b':', ones, b'}', b']'] => digit(ones),
        [.., b'n', b'"', b':', tens, ones, b'}', b']'] => Some(10 * digit(tens)? + digit(ones)?),
        _ => None,
    }
}
