//! The parts of RESP2 and the NATS protocol that the load needs, for one channel at a time.
//! `browsers` has those of WebSockets.
//!
//! All deliveries of a channel have the same length and differ only in their stamp. So the load
//! generator checks every byte at the cost of a comparison. A missing, repeated or reordered
//! message and any unexpected data fail the run.

use std::net::SocketAddr;

use crate::browsers;

/// Payload size of each message, in bytes.
pub(crate) const PAYLOAD_LEN: usize = 128;
const STAMP_LEN: usize = 20;
const PADDING: [u8; PAYLOAD_LEN - STAMP_LEN] = [b'.'; PAYLOAD_LEN - STAMP_LEN];
const LINE_LEN_MAX: usize = 16 * 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dialect {
    Resp,
    Nats,
    /// Phoenix Channels over WebSocket.
    Phoenix,
    /// Socket.IO over WebSocket.
    SocketIo,
}

impl Dialect {
    pub(crate) const fn is_for_browsers(self) -> bool {
        matches!(self, Self::Phoenix | Self::SocketIo)
    }

    /// The protocol of the publisher. An application's server publishes for browsers.
    pub(crate) const fn of_publisher(self) -> Self {
        if self.is_for_browsers() { Self::Resp } else { self }
    }

    /// The answer to a ping.
    pub(crate) const fn pong(self) -> &'static [u8] {
        if self.is_for_browsers() { browsers::PONG } else { b"PONG\r\n" }
    }

    /// A number as a part of a stamp. Browsers get text, in which 5 bits make a character.
    pub(crate) fn encode(self, number: u64) -> [u8; 8] {
        if self.is_for_browsers() {
            std::array::from_fn(|i| b'`' | ((number >> (5 * i)) & 31) as u8)
        } else {
            number.to_le_bytes()
        }
    }

    pub(crate) fn decode(self, bytes: [u8; 8]) -> u64 {
        if self.is_for_browsers() {
            let bits = |(i, byte): (usize, &u8)| u64::from(byte & 31) << (5 * i);
            bytes.iter().enumerate().map(bits).sum()
        } else {
            u64::from_le_bytes(bytes)
        }
    }
}

/// Marks probes. The publisher repeats them until one arrives, because a subscription may be
/// acknowledged before it is active on all nodes.
const PROBE: [u8; 4] = *b"wxcp";
const NUMBERED: [u8; 4] = *b"wxcn";

#[derive(Debug, thiserror::Error)]
pub(crate) enum Fault {
    #[error("received message {got} instead of {expected}")]
    Order { expected: u64, got: u64 },
    #[error("the payload of a message was changed")]
    Payload,
    #[error("unexpected data: {0:?}")]
    Unexpected(String),
    #[error("the server returned an error: {0}")]
    Refused(String),
}

/// The frames of one channel.
#[derive(Debug)]
pub(crate) struct Channel {
    pub(crate) dialect: Dialect,
    pub(crate) name: String,
    pub(crate) frames: Frames,
    /// A complete publish. All publishes differ only in their stamp.
    publish: Vec<u8>,
}

#[derive(Debug)]
pub(crate) struct Frames {
    /// What precedes and what follows the payload of a publish.
    pub(crate) publish: [Vec<u8>; 2],
    /// The same for a delivery.
    pub(crate) delivery: [Vec<u8>; 2],
    pub(crate) subscribe: Vec<u8>,
    pub(crate) subscribed: Vec<u8>,
}

impl Channel {
    pub(crate) fn new(dialect: Dialect, name: &str) -> Self {
        let len = name.len();
        let line_end = || b"\r\n".to_vec();
        let frames = match dialect {
            Dialect::Resp => Frames {
                publish: [publish_head(name, PAYLOAD_LEN).into_bytes(), line_end()],
                delivery: [
                    format!("*3\r\n$7\r\nmessage\r\n${len}\r\n{name}\r\n${PAYLOAD_LEN}\r\n")
                        .into_bytes(),
                    line_end(),
                ],
                subscribe: format!("*2\r\n$9\r\nSUBSCRIBE\r\n${len}\r\n{name}\r\n").into_bytes(),
                subscribed: format!("*3\r\n$9\r\nsubscribe\r\n${len}\r\n{name}\r\n:1\r\n")
                    .into_bytes(),
            },
            Dialect::Nats => Frames {
                publish: [format!("PUB {name} {PAYLOAD_LEN}\r\n").into_bytes(), line_end()],
                delivery: [format!("MSG {name} 1 {PAYLOAD_LEN}\r\n").into_bytes(), line_end()],
                subscribe: format!("{NATS_CONNECT}SUB {name} 1\r\nPING\r\n").into_bytes(),
                subscribed: b"PONG\r\n".to_vec(),
            },
            Dialect::Phoenix => browsers::phoenix(name),
            Dialect::SocketIo => browsers::socket_io(name),
        };
        let [head, tail] = &frames.publish;
        let publish = [head.as_slice(), &[0; STAMP_LEN], &PADDING, tail];
        Self { dialect, name: name.to_owned(), publish: publish.concat(), frames }
    }

    pub(crate) fn publish_len(&self) -> usize {
        self.publish.len()
    }

    /// Appends a publish. `due_us` is its planned time, or 0 if the load does not measure latency.
    pub(crate) fn publish(&self, seq: u64, due_us: u64, out: &mut Vec<u8>) {
        self.publish_marked(NUMBERED, seq, due_us, out);
    }

    pub(crate) fn probe(&self, out: &mut Vec<u8>) {
        self.publish_marked(PROBE, 0, 0, out);
    }

    fn publish_marked(&self, mark: [u8; 4], seq: u64, due_us: u64, out: &mut Vec<u8>) {
        let at = out.len() + self.frames.publish[0].len();
        out.extend_from_slice(&self.publish);
        let stamp = &mut out[at..at + STAMP_LEN];
        stamp[..4].copy_from_slice(&mark);
        stamp[4..12].copy_from_slice(&self.dialect.encode(seq));
        stamp[12..].copy_from_slice(&self.dialect.encode(due_us));
    }
}

/// What precedes the payload in a publish over RESP.
pub(crate) fn publish_head(channel: &str, payload_len: usize) -> String {
    format!("*3\r\n$7\r\nPUBLISH\r\n${}\r\n{channel}\r\n${payload_len}\r\n", channel.len())
}

const NATS_CONNECT: &str = "CONNECT {\"verbose\":false,\"pedantic\":false,\"lang\":\"rust\",\"version\":\"0\",\"protocol\":1}\r\n";

/// Returns the first request of a publisher's connection and the end of its response.
pub(crate) fn handshake(dialect: Dialect) -> (String, &'static str) {
    match dialect {
        Dialect::Nats => (format!("{NATS_CONNECT}PING\r\n"), "PONG\r\n"),
        Dialect::Resp | Dialect::Phoenix | Dialect::SocketIo => {
            ("PING\r\n".to_owned(), "+PONG\r\n")
        }
    }
}

/// State of one subscriber.
#[derive(Debug, Default)]
pub(crate) struct Inbox {
    /// Number of messages received in order, without probes.
    pub(crate) received: u64,
    pub(crate) probes: u64,
    pub(crate) subscribed: bool,
    /// Number of pings that need a reply.
    pub(crate) pings: u32,
}

impl Inbox {
    /// Parses `bytes` and returns the length of all complete frames. Calls `each` with the planned
    /// time of each message.
    pub(crate) fn take(
        &mut self,
        channel: &Channel,
        bytes: &[u8],
        mut each: impl FnMut(u64),
    ) -> Result<usize, Fault> {
        let Frames { delivery: [head, tail], subscribed, .. } = &channel.frames;
        let len = head.len() + PAYLOAD_LEN + tail.len();
        let mut at = 0;
        loop {
            let rest = &bytes[at..];
            if rest.len() >= len && rest.starts_with(head) {
                let due_us = self.message(channel, &rest[head.len()..len])?;
                if let Some(due_us) = due_us {
                    each(due_us);
                }
                at += len;
            } else if rest.is_empty()
                || head.starts_with(&rest[..rest.len().min(head.len())]) && rest.len() < len
            {
                return Ok(at);
            } else if !self.subscribed && rest.starts_with(subscribed) {
                self.subscribed = true;
                at += subscribed.len();
            } else if !self.subscribed && subscribed.starts_with(rest) {
                return Ok(at);
            } else if channel.dialect.is_for_browsers() && rest[0] == browsers::PING[0] {
                if rest.len() < browsers::PING.len() {
                    return Ok(at);
                }
                self.pings += 1;
                at += browsers::PING.len();
            } else if channel.dialect != Dialect::Nats {
                return Err(unexpected(rest));
            } else if let Some(line_len) = nats_line(rest, &mut self.pings)? {
                at += line_len;
            } else {
                return Ok(at);
            }
        }
    }

    /// `payload` has the end of its frame, too.
    fn message(&mut self, channel: &Channel, payload: &[u8]) -> Result<Option<u64>, Fault> {
        let Some((stamp, rest)) = payload.split_first_chunk::<STAMP_LEN>() else {
            return Err(Fault::Payload);
        };
        if rest.strip_prefix(&PADDING) != Some(channel.frames.delivery[1].as_slice()) {
            return Err(Fault::Payload);
        }
        let number = |at: usize| channel.dialect.decode(std::array::from_fn(|i| stamp[at + i]));
        if stamp[..4] == PROBE {
            self.probes += 1;
            return Ok(None);
        }
        if stamp[..4] != NUMBERED {
            return Err(Fault::Payload);
        }
        let (expected, got) = (self.received, number(4));
        if got != expected {
            return Err(Fault::Order { expected, got });
        }
        self.received += 1;
        Ok(Some(number(12)))
    }
}

/// Counts the replies to a publisher without checking their values.
#[derive(Debug, Default)]
pub(crate) struct Replies {
    /// Number of replies. Only RESP has one for each publish.
    pub(crate) count: u64,
    pub(crate) pings: u32,
}

impl Replies {
    pub(crate) fn take(&mut self, dialect: Dialect, bytes: &[u8]) -> Result<usize, Fault> {
        let mut at = 0;
        match dialect {
            Dialect::Resp | Dialect::Phoenix | Dialect::SocketIo => {
                while let Some(len) = bytes[at..].iter().position(|byte| *byte == b'\n') {
                    if bytes[at] != b':' {
                        return Err(unexpected(&bytes[at..]));
                    }
                    self.count += 1;
                    at += len + 1;
                }
            }
            Dialect::Nats => {
                while let Some(len) = nats_line(&bytes[at..], &mut self.pings)? {
                    at += len;
                }
            }
        }
        Ok(at)
    }
}

/// Returns the length of a line that is not a message. Returns `None` if the line is incomplete.
fn nats_line(bytes: &[u8], pings: &mut u32) -> Result<Option<usize>, Fault> {
    let Some(end) = bytes.iter().take(LINE_LEN_MAX).position(|byte| *byte == b'\n') else {
        return if bytes.len() < LINE_LEN_MAX { Ok(None) } else { Err(unexpected(bytes)) };
    };
    let line = &bytes[..=end];
    match line.split(|byte| *byte == b' ' || *byte == b'\r').next() {
        Some(b"PING") => *pings += 1,
        Some(b"PONG" | b"INFO" | b"+OK") => {}
        Some(b"-ERR") => {
            return Err(Fault::Refused(String::from_utf8_lossy(line).trim().to_owned()));
        }
        _ => return Err(unexpected(line)),
    }
    Ok(Some(end + 1))
}

fn unexpected(bytes: &[u8]) -> Fault {
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(80)]).into_owned();
    if bytes.starts_with(b"-") { Fault::Refused(text) } else { Fault::Unexpected(text) }
}

/// Addresses for the load, and their protocol.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Target<'a> {
    pub(crate) dialect: Dialect,
    pub(crate) publisher: SocketAddr,
    /// At least one address. The subscribers use them in turn.
    pub(crate) subscribers: &'a [SocketAddr],
}

impl Target<'_> {
    pub(crate) fn of_subscriber(&self, i: usize) -> SocketAddr {
        self.subscribers[i % self.subscribers.len()]
    }
}

#[cfg(test)]
mod tests {
    use super::{Channel, Dialect, Fault, Frames, Inbox, PAYLOAD_LEN};

    /// Returns the deliveries for these publishes.
    fn deliveries(channel: &Channel, seqs: &[u64]) -> Vec<u8> {
        let Frames { publish: [publish_head, _], delivery: [head, tail], .. } = &channel.frames;
        let mut out = Vec::new();
        for seq in seqs {
            let mut publish = Vec::new();
            channel.publish(*seq, 7, &mut publish);
            let payload = &publish[publish_head.len()..][..PAYLOAD_LEN];
            out.extend([head.as_slice(), payload, tail].concat());
        }
        out
    }

    fn check(dialect: Dialect, before: &str, seqs: &[u64], split: usize) -> Result<u64, Fault> {
        let channel = Channel::new(dialect, "c");
        let mut bytes = before.as_bytes().to_vec();
        bytes.extend_from_slice(&channel.frames.subscribed);
        bytes.extend_from_slice(&deliveries(&channel, seqs));
        let mut inbox = Inbox::default();
        let (mut rest, mut given) = (Vec::new(), 0);
        for piece in bytes.chunks(split) {
            rest.extend_from_slice(piece);
            let taken = inbox.take(&channel, &rest, |_| given += 1)?;
            rest.drain(..taken);
        }
        assert!(rest.is_empty() && inbox.subscribed && given == inbox.received);
        Ok(inbox.received)
    }

    #[test]
    fn split_reads_give_same_messages() {
        for split in [1, 2, 3, 7, 64, 500, 10_000] {
            for dialect in [Dialect::Resp, Dialect::Phoenix, Dialect::SocketIo] {
                assert_eq!(check(dialect, "", &[0, 1, 2, 3], split).ok(), Some(4), "{dialect:?}");
            }
            assert_eq!(
                check(Dialect::Nats, "INFO {}\r\nPING\r\n", &[0, 1, 2, 3], split).ok(),
                Some(4)
            );
        }
    }

    #[test]
    fn missing_repeated_and_reordered_messages_are_errors() {
        for seqs in [&[0, 2][..], &[0, 0], &[1, 0], &[1]] {
            assert!(matches!(check(Dialect::Resp, "", seqs, 99), Err(Fault::Order { .. })));
        }
        assert!(matches!(check(Dialect::Resp, "-ERR no\r\n", &[], 99), Err(Fault::Refused(_))));
        assert!(matches!(check(Dialect::Nats, "-ERR 'no'\r\n", &[], 99), Err(Fault::Refused(_))));
    }

    #[test]
    fn changed_payload_is_an_error() {
        let channel = Channel::new(Dialect::Resp, "c");
        let mut bytes = deliveries(&channel, &[0]);
        let last = bytes.len() - 3;
        bytes[last] = b'x';
        let taken = Inbox::default().take(&channel, &bytes, |_| ());
        assert!(matches!(taken, Err(Fault::Payload)));
    }
}
