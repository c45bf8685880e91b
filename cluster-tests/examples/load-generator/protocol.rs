//! The parts of RESP2 and the NATS protocol that the load needs, for one channel at a time.
//!
//! All deliveries of a channel have the same length and differ only in their stamp. So the load
//! generator checks every byte at the cost of a comparison. A missing, repeated or reordered
//! message and any unexpected data fail the run.

use std::net::SocketAddr;

/// Payload size of each message, in bytes.
pub(crate) const PAYLOAD_LEN: usize = 128;
const STAMP_LEN: usize = 20;
const PADDING: [u8; PAYLOAD_LEN - STAMP_LEN] = [b'.'; PAYLOAD_LEN - STAMP_LEN];
const LINE_END: &[u8] = b"\r\n";
const LINE_LEN_MAX: usize = 16 * 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Dialect {
    Resp,
    Nats,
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
    dialect: Dialect,
    pub(crate) subscribe: Vec<u8>,
    subscribed: Vec<u8>,
    /// A complete publish. All publishes differ only in their stamp.
    publish: Vec<u8>,
    /// What precedes the payload of a delivery.
    delivery_head: Vec<u8>,
}

impl Channel {
    pub(crate) fn new(dialect: Dialect, name: &str) -> Self {
        let len = name.len();
        let [subscribe, subscribed, publish_head, delivery_head] = match dialect {
            Dialect::Resp => [
                format!("*2\r\n$9\r\nSUBSCRIBE\r\n${len}\r\n{name}\r\n"),
                format!("*3\r\n$9\r\nsubscribe\r\n${len}\r\n{name}\r\n:1\r\n"),
                format!("*3\r\n$7\r\nPUBLISH\r\n${len}\r\n{name}\r\n${PAYLOAD_LEN}\r\n"),
                format!("*3\r\n$7\r\nmessage\r\n${len}\r\n{name}\r\n${PAYLOAD_LEN}\r\n"),
            ],
            Dialect::Nats => [
                format!("{NATS_CONNECT}SUB {name} 1\r\nPING\r\n"),
                "PONG\r\n".to_owned(),
                format!("PUB {name} {PAYLOAD_LEN}\r\n"),
                format!("MSG {name} 1 {PAYLOAD_LEN}\r\n"),
            ],
        }
        .map(String::into_bytes);
        let publish = [publish_head.as_slice(), &[0; STAMP_LEN], &PADDING, LINE_END].concat();
        Self { dialect, subscribe, subscribed, publish, delivery_head }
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
        out.extend_from_slice(&self.publish);
        let at = out.len() - LINE_END.len() - PAYLOAD_LEN;
        let stamp = &mut out[at..at + STAMP_LEN];
        stamp[..4].copy_from_slice(&mark);
        stamp[4..12].copy_from_slice(&seq.to_le_bytes());
        stamp[12..].copy_from_slice(&due_us.to_le_bytes());
    }
}

const NATS_CONNECT: &str = "CONNECT {\"verbose\":false,\"pedantic\":false,\"lang\":\"rust\",\"version\":\"0\",\"protocol\":1}\r\n";

/// Returns the first request of a publisher's connection and the end of its response.
pub(crate) fn handshake(dialect: Dialect) -> (String, &'static str) {
    match dialect {
        Dialect::Nats => (format!("{NATS_CONNECT}PING\r\n"), "PONG\r\n"),
        Dialect::Resp => ("PING\r\n".to_owned(), "+PONG\r\n"),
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
        let Channel { delivery_head: head, subscribed, .. } = channel;
        let len = head.len() + PAYLOAD_LEN + LINE_END.len();
        let mut at = 0;
        loop {
            let rest = &bytes[at..];
            if rest.len() >= len && rest.starts_with(head) {
                let due_us = self.message(&rest[head.len()..len])?;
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
    fn message(&mut self, payload: &[u8]) -> Result<Option<u64>, Fault> {
        let Some((stamp, rest)) = payload.split_first_chunk::<STAMP_LEN>() else {
            return Err(Fault::Payload);
        };
        if rest.strip_prefix(&PADDING) != Some(LINE_END) {
            return Err(Fault::Payload);
        }
        let number = |at: usize| u64::from_le_bytes(std::array::from_fn(|i| stamp[at + i]));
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
            Dialect::Resp => {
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
    subscribers: &'a [SocketAddr],
}

impl<'a> Target<'a> {
    /// In a cluster, the load publishes on the first server and subscribes on the others.
    pub(crate) fn new(dialect: Dialect, servers: &'a [SocketAddr]) -> Self {
        let subscribers = if servers.len() > 1 { &servers[1..] } else { servers };
        Self { dialect, publisher: servers[0], subscribers }
    }

    pub(crate) fn of_subscriber(&self, i: usize) -> SocketAddr {
        self.subscribers[i % self.subscribers.len()]
    }
}

#[cfg(test)]
mod tests {
    use super::{Channel, Dialect, Fault, Inbox, LINE_END, PAYLOAD_LEN, Target};

    /// Returns the deliveries for these publishes.
    fn deliveries(channel: &Channel, seqs: &[u64]) -> Vec<u8> {
        let mut out = Vec::new();
        for seq in seqs {
            let mut publish = Vec::new();
            channel.publish(*seq, 7, &mut publish);
            out.extend(&channel.delivery_head);
            out.extend(&publish[publish.len() - LINE_END.len() - PAYLOAD_LEN..]);
        }
        out
    }

    fn check(dialect: Dialect, before: &str, seqs: &[u64], split: usize) -> Result<u64, Fault> {
        let channel = Channel::new(dialect, "c");
        let mut bytes = before.as_bytes().to_vec();
        bytes.extend_from_slice(&channel.subscribed);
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
            assert_eq!(check(Dialect::Resp, "", &[0, 1, 2, 3], split).ok(), Some(4));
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

    #[test]
    fn subscribers_spread_over_other_nodes() {
        let servers = [1, 2, 3].map(|port| ([127, 0, 0, 1], port).into());
        for (count, expected) in [(1, [1, 1, 1]), (3, [2, 3, 2])] {
            let target = Target::new(Dialect::Resp, &servers[..count]);
            let ports = [0, 1, 2].map(|i| target.of_subscriber(i).port());
            assert_eq!((target.publisher.port(), ports), (1, expected));
        }
    }
}
