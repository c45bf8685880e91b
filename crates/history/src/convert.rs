//! Converts batches and their parts, for logs and for links. A batch keeps the form that clients
//! receive.

use std::sync::Arc;

use bytes::Bytes;
use waxwing_base::types::topic::TOPIC_LEN_CEILING;
use waxwing_base::types::{Namespace, SessionId, Topic, TopicHasher};
use waxwing_proto::peer as pb;
use waxwing_pubsub::batch::Head;
use waxwing_pubsub::history::{Stamp, Start};
use waxwing_pubsub::once::{Durability, OnceKey};
use waxwing_pubsub::{Batch, MessagesBuilder};

/// The peer sent an invalid frame. Nothing of it was applied, and the link is closed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    #[error("invalid protobuf: {0}")]
    Protobuf(String),
    #[error("empty or unknown kind")]
    Unknown,
    #[error("invalid {0}")]
    Bad(&'static str),
}

impl From<prost::DecodeError> for CodecError {
    fn from(error: prost::DecodeError) -> Self {
        Self::Protobuf(error.to_string())
    }
}

pub fn to_batch(batch: &Batch) -> pb::Batch {
    let head = batch.head();
    let (mut event, mut payloads) = (Bytes::new(), Vec::new());
    if head.topic.is_text() {
        event = batch.grpc().clone();
    } else {
        let messages = batch.messages();
        payloads.extend(messages.iter().map(|(payload, _)| Bytes::copy_from_slice(payload)));
    }
    pb::Batch {
        namespace: head.topic.namespace().as_str().to_owned(),
        topic: Bytes::copy_from_slice(head.topic.name()),
        first: head.first,
        count: head.count,
        exclude: head.exclude.map_or_else(Bytes::new, |session| Bytes::copy_from_slice(&session.0)),
        ticket: head.ticket,
        event,
        time_ms: head.time_ms,
        payloads,
        start: batch.start().map_or_else(String::new, |start| start.to_string()),
        stamp: batch.own_stamp().unwrap_or_default().0,
        once: batch.once().map_or(0, OnceKey::bits),
        durability: batch.durability().map(to_durability),
    }
}

pub const fn to_durability(Durability { copied, stored }: Durability) -> pb::Durability {
    pb::Durability { copied, stored }
}

pub const fn parse_durability(pb::Durability { copied, stored }: pb::Durability) -> Durability {
    Durability { copied, stored }
}

pub fn parse_batch(
    batch: pb::Batch,
    origin: &Arc<str>,
    hasher: &TopicHasher,
) -> Result<Batch, CodecError> {
    let start = parse_start(&batch.start)?;
    if start.is_some() && !has_valid_numbers(&batch) {
        return Err(CodecError::Bad("number"));
    }
    let head = Head {
        topic: parse_topic(&batch.namespace, &batch.topic, hasher)?,
        first: batch.first,
        count: batch.count,
        time_ms: batch.time_ms,
        exclude: parse_session(&batch.exclude)?,
        ticket: batch.ticket,
    };
    if !head.topic.is_text() {
        return payloads(head, &batch.payloads, origin);
    }
    let event = batch.event;
    let length = event.get(1..5).and_then(|length| length.try_into().ok()).map(u32::from_be_bytes);
    if event.first() != Some(&0) || length.map(|length| length as usize + 5) != Some(event.len()) {
        return Err(CodecError::Bad("event"));
    }
    let mut parsed = Batch::ready_made(head, origin.clone(), event);
    parsed.set_key(OnceKey::from_bits(batch.once), batch.durability.map(parse_durability));
    Ok(match start {
        Some(start) => parsed.with_stamped_history(start, Stamp(batch.stamp).non_zero()),
        None => parsed,
    })
}

/// Logs and positions calculate with the numbers of messages. Each message needs some bytes of the
/// event.
fn has_valid_numbers(batch: &pb::Batch) -> bool {
    let count = batch.count as usize;
    let is_valid_count = count > 0 && count <= batch.event.len();
    is_valid_count && batch.first > 0 && batch.first.checked_add(batch.count.into()).is_some()
}

fn payloads(head: Head, payloads: &[Bytes], origin: &Arc<str>) -> Result<Batch, CodecError> {
    if payloads.len() != head.count as usize {
        return Err(CodecError::Bad("count"));
    }
    let mut messages = MessagesBuilder::default();
    for payload in payloads {
        messages.push_raw(payload, &[]);
    }
    Ok(Batch::payloads(head, origin.clone(), messages.finish()))
}

pub fn parse_topic(
    namespace: &str,
    name: &[u8],
    hasher: &TopicHasher,
) -> Result<Topic, CodecError> {
    let namespace =
        Namespace::parse_internal(namespace).map_err(|_| CodecError::Bad("namespace"))?;
    let topic = hasher.binary_topic(&namespace, name, TOPIC_LEN_CEILING);
    topic.map_err(|_| CodecError::Bad("topic"))
}

/// An empty text means no start.
pub fn parse_start(text: &str) -> Result<Option<Start>, CodecError> {
    if text.is_empty() {
        return Ok(None);
    }
    Start::parse(text).map(Some).ok_or(CodecError::Bad("start"))
}

pub fn parse_session(bytes: &[u8]) -> Result<Option<SessionId>, CodecError> {
    match bytes.len() {
        0 => Ok(None),
        16 => Ok(bytes.try_into().ok().map(SessionId)),
        _ => Err(CodecError::Bad("session")),
    }
}
