//! Encodes and decodes frames. No other module of `link` uses the generated protobuf types.
//!
//! Content frames are encoded and decoded by hand: small items are copied together, and large ones
//! go to HTTP/2 without a copy.

use bytes::{BufMut, Bytes, BytesMut};
use prost::Message;
use waxwing_base::protobuf::Fields;
use waxwing_base::types::{ClusterName, Incarnation, NodeName};
use waxwing_proto::frames::{PREFIX_LEN, message_bytes, put_prefix};
use waxwing_proto::peer as pb;

use super::frame::{Accepted, Challenge, Frame, Hello, Proof, Refusal, RefusalCode};

/// Items of at least this length are not copied.
const CHAIN_LEN_MIN: usize = 16 << 10;

/// The reason of a refusal is cut to this many characters.
const REASON_LEN_MAX: usize = 300;

#[derive(Debug, thiserror::Error)]
pub(super) enum BadFrame {
    #[error("{0}")]
    Protobuf(#[from] prost::DecodeError),
    #[error("unknown kind of frame")]
    NoKind,
    #[error("{0}")]
    Name(#[from] waxwing_base::types::node::BadName),
    #[error("{field} has an invalid length of {len} bytes")]
    Length { field: &'static str, len: usize },
}

/// Decodes a frame. Its payloads are slices of `bytes`.
pub(super) fn decode(bytes: Bytes) -> Result<Frame, BadFrame> {
    use pb::frame::Kind;
    if let Some(content) = decode_content(&bytes) {
        return Ok(content);
    }
    Ok(match pb::Frame::decode(bytes)?.kind.ok_or(BadFrame::NoKind)? {
        Kind::Content(content) => Frame::Content { first: content.first, items: content.items },
        Kind::Control(payload) => Frame::Control(payload),
        Kind::Ack(ack) => Frame::Ack { upto: ack.upto },
        Kind::Gossip(datagram) => Frame::Gossip(datagram),
        Kind::State(payload) => Frame::State(payload),
        Kind::Ping(ping) => {
            Frame::Ping { sent_us: ping.sent_us, control: ping.control, state: ping.state }
        }
        Kind::Pong(pong) => Frame::Pong { sent_us: pong.sent_us },
        Kind::Hello(hello) => Frame::Hello(Hello {
            cluster: ClusterName::parse(&hello.cluster)?,
            from: NodeName::parse(&hello.from)?,
            to: NodeName::parse(&hello.to)?,
            nonce: array("nonce", &hello.nonce)?,
            version_min: hello.version_min,
            version_max: hello.version_max,
        }),
        Kind::Challenge(challenge) => Frame::Challenge(Challenge {
            from: NodeName::parse(&challenge.from)?,
            nonce: array("nonce", &challenge.nonce)?,
            proof: array("proof", &challenge.proof)?,
            incarnation: Incarnation(challenge.incarnation),
            version: challenge.version,
        }),
        Kind::Proof(proof) => Frame::Proof(Proof {
            proof: array("proof", &proof.proof)?,
            incarnation: Incarnation(proof.incarnation),
            attempt: proof.attempt,
            settings: proof.settings.into_iter().collect(),
            acceptor_incarnation: Incarnation(proof.acceptor_incarnation),
        }),
        Kind::Accepted(accepted) => {
            let pb::Accepted { position, had_epoch, lost } = accepted;
            Frame::Accepted(Accepted { position, had_epoch, lost })
        }
        Kind::Refused(refused) => {
            let reason = refused.reason.chars().filter(|c| !c.is_control()).take(REASON_LEN_MAX);
            Frame::Refused(Refusal {
                code: RefusalCode::parse(&refused.code),
                reason: reason.collect(),
            })
        }
    })
}

/// Decodes content in the form that `Pieces::put_content` writes. Prost decodes all other frames.
fn decode_content(bytes: &Bytes) -> Option<Frame> {
    let mut frame = Fields::new(bytes, 0..bytes.len());
    let content = (frame.varint()? == u64::from(TAG_CONTENT)).then(|| frame.bytes())??;
    let mut fields = Fields::new(bytes, content);
    let first = (fields.varint()? == u64::from(TAG_FIRST)).then(|| fields.varint())??;
    let mut items = Vec::new();
    while !fields.is_at_end() {
        let item = (fields.varint()? == u64::from(TAG_ITEM)).then(|| fields.bytes())??;
        items.push(bytes.slice(item));
    }
    frame.is_at_end().then_some(Frame::Content { first, items })
}

/// Returns the payload of a call or an answer, from a message without its prefix.
pub(super) fn payload(message: Bytes) -> Result<Bytes, BadFrame> {
    Ok(pb::CallPayload::decode(message)?.payload)
}

/// Encodes the payload as a complete gRPC message.
pub(super) fn encode_payload(payload: Bytes) -> Bytes {
    message_bytes(&pb::CallPayload { payload })
}

fn array<const N: usize>(field: &'static str, bytes: &Bytes) -> Result<[u8; N], BadFrame> {
    bytes.as_ref().try_into().map_err(|_| BadFrame::Length { field, len: bytes.len() })
}

/// Encodes the frame as a complete gRPC message. The writer uses `put_content` for content.
pub(super) fn encode(frame: Frame) -> Bytes {
    use pb::frame::Kind;
    let kind = match frame {
        Frame::Hello(hello) => Kind::Hello(pb::Hello {
            cluster: hello.cluster.as_str().into(),
            from: hello.from.as_str().into(),
            to: hello.to.as_str().into(),
            nonce: Bytes::copy_from_slice(&hello.nonce),
            version_min: hello.version_min,
            version_max: hello.version_max,
        }),
        Frame::Challenge(challenge) => Kind::Challenge(pb::Challenge {
            from: challenge.from.as_str().into(),
            nonce: Bytes::copy_from_slice(&challenge.nonce),
            proof: Bytes::copy_from_slice(&challenge.proof),
            incarnation: challenge.incarnation.0,
            version: challenge.version,
        }),
        Frame::Proof(proof) => Kind::Proof(pb::Proof {
            proof: Bytes::copy_from_slice(&proof.proof),
            incarnation: proof.incarnation.0,
            attempt: proof.attempt,
            settings: proof.settings.into_iter().collect(),
            acceptor_incarnation: proof.acceptor_incarnation.0,
        }),
        Frame::Accepted(Accepted { position, had_epoch, lost }) => {
            Kind::Accepted(pb::Accepted { position, had_epoch, lost })
        }
        Frame::Refused(refusal) => Kind::Refused(pb::Refused {
            code: refusal.code.as_str().into(),
            reason: refusal.reason.chars().take(REASON_LEN_MAX).collect(),
        }),
        Frame::Ping { sent_us, control, state } => Kind::Ping(pb::Ping { sent_us, control, state }),
        Frame::Pong { sent_us } => Kind::Pong(pb::Pong { sent_us }),
        Frame::Ack { upto } => Kind::Ack(pb::Ack { upto }),
        Frame::Control(payload) => Kind::Control(payload),
        Frame::Gossip(datagram) => Kind::Gossip(datagram),
        Frame::State(payload) => Kind::State(payload),
        Frame::Content { first, items } => Kind::Content(pb::Content { first, items }),
    };
    message_bytes(&pb::Frame { kind: Some(kind) })
}

// Tags of `Frame` and `Content` in link.proto, as bytes: field number << 3 | wire type.
const TAG_CONTROL: u8 = 9 << 3 | 2;
const TAG_CONTENT: u8 = 10 << 3 | 2;
const TAG_STATE: u8 = 11 << 3 | 2;
const TAG_FIRST: u8 = 1 << 3;
const TAG_ITEM: u8 = 2 << 3 | 2;

/// Pieces of an HTTP/2 body. Small frames are joined into one piece.
#[derive(Debug, Default)]
pub(super) struct Pieces {
    joined: BytesMut,
    done: std::collections::VecDeque<Bytes>,
}

impl Pieces {
    /// Returns the next complete piece.
    pub(super) fn pop(&mut self) -> Option<Bytes> {
        self.done.pop_front()
    }

    /// Completes the piece that is being joined.
    pub(super) fn cut(&mut self) {
        if !self.joined.is_empty() {
            self.done.push_back(self.joined.split().freeze());
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.done.is_empty() && self.joined.is_empty()
    }

    /// Frees the buffer, so that an idle link keeps none.
    pub(super) fn release(&mut self) {
        self.joined = BytesMut::new();
    }

    pub(super) fn put_frame(&mut self, frame: Frame) {
        self.joined.extend_from_slice(&encode(frame));
    }

    /// `Frame { control: payload }`
    pub(super) fn put_control(&mut self, payload: &Bytes) {
        self.put_payload(TAG_CONTROL, payload);
    }

    /// `Frame { state: payload }`
    pub(super) fn put_state(&mut self, payload: &Bytes) {
        self.put_payload(TAG_STATE, payload);
    }

    fn put_payload(&mut self, tag: u8, payload: &Bytes) {
        let len = 1 + varint_len(payload.len() as u64) + payload.len();
        put_prefix(&mut self.joined, len);
        self.joined.put_u8(tag);
        self.put_bytes(payload);
    }

    /// `Frame { content: Content { first, items } }`
    pub(super) fn put_content<'a>(
        &mut self,
        first: u64,
        items: impl Iterator<Item = &'a Bytes> + Clone,
    ) {
        let items_len: usize = items.clone().map(|item| item_len(item.len())).sum();
        let content_len = 1 + varint_len(first) + items_len;
        let len = 1 + varint_len(content_len as u64) + content_len;
        let small = items.clone().map(Bytes::len).filter(|len| *len < CHAIN_LEN_MIN);
        self.joined.reserve(PREFIX_LEN + 32 + small.map(item_len).sum::<usize>());
        put_prefix(&mut self.joined, len);
        self.joined.put_u8(TAG_CONTENT);
        put_varint(&mut self.joined, content_len as u64);
        self.joined.put_u8(TAG_FIRST);
        put_varint(&mut self.joined, first);
        for item in items {
            self.joined.put_u8(TAG_ITEM);
            self.put_bytes(item);
        }
    }

    fn put_bytes(&mut self, bytes: &Bytes) {
        put_varint(&mut self.joined, bytes.len() as u64);
        if bytes.len() < CHAIN_LEN_MIN {
            self.joined.extend_from_slice(bytes);
        } else {
            self.cut();
            self.done.push_back(bytes.clone());
        }
    }
}

const fn item_len(len: usize) -> usize {
    1 + varint_len(len as u64) + len
}

const fn varint_len(value: u64) -> usize {
    (value | 1).ilog2() as usize / 7 + 1
}

fn put_varint(out: &mut BytesMut, mut value: u64) {
    while value >= 0x80 {
        out.put_u8(value as u8 | 0x80);
        value >>= 7;
    }
    out.put_u8(value as u8);
}
