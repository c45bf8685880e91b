//! The content of a sealed datagram: its sender, time and number, and a piece of a message.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use waxwing_base::types::{Incarnation, NodeName};

use super::codec::{self, CodecError};
use super::rejected::Rejected;
use super::seal::{DATAGRAM_MAX, OVERHEAD};

/// Bytes of a message in one datagram. The longest header fits beside them.
pub(super) const PIECE_MAX: usize = 1_000;
/// Limit for the pieces of one message.
pub(super) const PIECES_MAX: usize = 255;
/// A datagram whose time differs by more is rejected.
pub const SKEW_MAX_MS: u64 = 30_000;
/// Incarnations are close to the Unix time in milliseconds. A much higher one would leave no room
/// to rise.
pub(super) const INCARNATION_MAX: u64 = 1 << 60;

/// The sender of a datagram. Answers go to `address`, because the packet's source can be forged.
/// Only the reply to a probe goes to the source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Sender {
    pub(super) name: NodeName,
    /// Zero in a query, and while the node has none yet.
    pub(super) incarnation: Incarnation,
    /// Random number of one process run. The numbers of its datagrams rise.
    pub(super) boot: u64,
    pub(super) address: SocketAddr,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Envelope {
    pub(super) sender: Sender,
    pub(super) unix_ms: u64,
    pub(super) sequence: u64,
    /// How long ago the sender last opened a datagram from the receiver.
    pub(super) heard_ms: Option<u32>,
    pub(super) piece: Piece,
    pub(super) kind: Kind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Piece {
    pub(super) message: u32,
    pub(super) index: u8,
    pub(super) count: u8,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Kind {
    /// A message of chitchat.
    Gossip,
    /// A message of type `Control`.
    Control,
}

/// Messages between nodes, beside those of chitchat.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Control {
    /// A sign of life. The header has all of its information.
    Liveness,
    /// Requests what the receiver knows of the sender's name, and which members it sees.
    Query {
        nonce: u64,
    },
    Answer {
        nonce: u64,
        answer: Answer,
    },
    /// The sender does not accept this incarnation as a member.
    Refusal {
        incarnation: u64,
        why: Refusal,
    },
    /// This incarnation stops.
    Farewell {
        incarnation: u64,
    },
    /// Requests a reply to the packet's source. A node sends it while it knows no other member.
    Probe,
    /// `boot` is the prober's, and `source` the address that its probe came from.
    ProbeReply {
        boot: u64,
        source: SocketAddr,
    },
    /// Precedes a refusal if the sender was on the larger side of a long partition. It is separate,
    /// because an older version could not read a refusal that contains it.
    Outnumbered {
        incarnation: u64,
    },
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Answer {
    /// The highest known incarnation of the querying node's name.
    pub(super) highest: u64,
    /// The live node that holds the name.
    pub(super) holder: Option<Holder>,
    /// Names of the live members that the answering node sees, including its own. The lines of an
    /// `Introduction` follow them.
    pub(super) members: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Holder {
    pub(super) address: SocketAddr,
    pub(super) silent_ms: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Refusal {
    /// Another live node has this name.
    NameInUse(Holder),
    /// Incarnations up to this one cannot come back.
    Floor(u64),
    /// The cluster has its maximum of members.
    Full { max: u32 },
}

#[derive(Serialize, Deserialize)]
struct Header {
    name: String,
    incarnation: u64,
    boot: u64,
    address: SocketAddr,
    unix_ms: u64,
    sequence: u64,
    heard_ms: Option<u32>,
    piece: Piece,
    kind: Kind,
}

impl Envelope {
    /// Encodes the plain content of a datagram. Returns `None` if it is too long, which no valid
    /// name causes.
    pub(super) fn encode(&self, body: &[u8]) -> Option<Vec<u8>> {
        let header = Header {
            name: self.sender.name.as_str().to_owned(),
            incarnation: self.sender.incarnation.0,
            boot: self.sender.boot,
            address: self.sender.address,
            unix_ms: self.unix_ms,
            sequence: self.sequence,
            heard_ms: self.heard_ms,
            piece: self.piece,
            kind: self.kind,
        };
        let mut plain = codec::encode(&header).ok()?;
        plain.extend_from_slice(body);
        (plain.len() + OVERHEAD <= DATAGRAM_MAX).then_some(plain)
    }

    pub(super) fn decode(plain: &[u8]) -> Result<(Self, &[u8]), Rejected> {
        let (header, body): (Header, _) = codec::decode(plain).map_err(|_| Rejected::Decode)?;
        let name = NodeName::parse(&header.name).map_err(|_| Rejected::Decode)?;
        if header.incarnation > INCARNATION_MAX {
            return Err(Rejected::Decode);
        }
        let envelope = Self {
            sender: Sender {
                name,
                incarnation: Incarnation(header.incarnation),
                boot: header.boot,
                address: header.address,
            },
            unix_ms: header.unix_ms,
            sequence: header.sequence,
            heard_ms: header.heard_ms,
            piece: header.piece,
            kind: header.kind,
        };
        Ok((envelope, body))
    }

    /// Compares the sender's clock with `unix_ms`. The error is the difference if it is too large,
    /// and positive if the sender is ahead.
    pub(super) fn skew(&self, unix_ms: u64) -> Result<(), i64> {
        if self.unix_ms.abs_diff(unix_ms) <= SKEW_MAX_MS {
            return Ok(());
        }
        Err(i64::try_from(i128::from(self.unix_ms) - i128::from(unix_ms)).unwrap_or(i64::MAX))
    }
}

impl Control {
    pub(super) fn encode(&self) -> Result<Vec<u8>, CodecError> {
        codec::encode(self)
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, Rejected> {
        let (control, rest) = codec::decode(bytes).map_err(|_| Rejected::Decode)?;
        if rest.is_empty() { Ok(control) } else { Err(Rejected::Decode) }
    }
}

/// Returns the pieces of a message in order. `None` if the message is too long to send.
pub(super) fn split(message: &[u8]) -> Option<Vec<&[u8]>> {
    if message.is_empty() {
        return Some(vec![message]);
    }
    let pieces: Vec<_> = message.chunks(PIECE_MAX).collect();
    (pieces.len() <= PIECES_MAX).then_some(pieces)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn envelope(name: &str, address: &str) -> Envelope {
        Envelope {
            sender: Sender {
                name: NodeName::parse(name).unwrap(),
                incarnation: Incarnation(INCARNATION_MAX),
                boot: u64::MAX,
                address: address.parse().unwrap(),
            },
            unix_ms: u64::MAX,
            sequence: u64::MAX,
            heard_ms: Some(u32::MAX),
            piece: Piece { message: u32::MAX, index: 254, count: 255 },
            kind: Kind::Gossip,
        }
    }

    #[test]
    fn longest_header_and_piece_fit_a_datagram() {
        let longest = envelope(&"n".repeat(64), "[ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff]:65535");
        let plain = longest.encode(&[9; PIECE_MAX]).unwrap();
        let (decoded, body) = Envelope::decode(&plain).unwrap();
        assert_eq!((decoded, body), (longest.clone(), &[9; PIECE_MAX][..]));
        assert!(longest.encode(&[9; DATAGRAM_MAX]).is_none());
    }

    #[test]
    fn clocks_may_differ_by_30_seconds() {
        let mut envelope = envelope("a", "127.0.0.1:1");
        for (sent, now, expected) in [
            (100_000, 100_000, Ok(())),
            (100_000, 130_000, Ok(())),
            (130_000, 100_000, Ok(())),
            (100_000, 130_001, Err(-30_001)),
            (130_001, 100_000, Err(30_001)),
            (u64::MAX, 0, Err(i64::MAX)),
        ] {
            envelope.unix_ms = sent;
            assert_eq!(envelope.skew(now), expected, "{sent} at {now}");
        }
    }

    proptest! {
        #[test]
        fn junk_never_panics(junk in proptest::collection::vec(any::<u8>(), 0..600)) {
            let _ = Envelope::decode(&junk);
            let _ = Control::decode(&junk);
        }

        #[test]
        fn pieces_join_to_the_message(message in proptest::collection::vec(any::<u8>(), 0..5000)) {
            let pieces = split(&message).unwrap();
            prop_assert!(pieces.iter().all(|piece| piece.len() <= PIECE_MAX));
            prop_assert_eq!(pieces.concat(), message);
        }
    }

    #[test]
    fn message_with_too_many_pieces_is_not_split() {
        assert!(split(&vec![0; PIECES_MAX * PIECE_MAX]).is_some());
        assert!(split(&vec![0; PIECES_MAX * PIECE_MAX + 1]).is_none());
    }
}
