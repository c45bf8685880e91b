//! Converts the contents of logs: items, topics, deletions, and what a log has of a topic.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use waxwing_base::types::{Namespace, NodeName, Time, Topic, TopicHasher};
use waxwing_proto::peer as pb;
use waxwing_pubsub::Batch;
use waxwing_pubsub::history::log::{Content, Deletion, Item, TopicItems};
use waxwing_pubsub::history::position::parse_id;
use waxwing_pubsub::history::{LogPart, Position, Since, Stamp, Start};
use waxwing_pubsub::once::{KeyUse, OnceKey};

use super::{ago, millis};
use crate::convert::{CodecError, parse_batch, parse_start, parse_topic, to_batch};

pub(crate) fn required_start(text: &str) -> Result<Start, CodecError> {
    parse_start(text)?.ok_or(CodecError::Bad("start"))
}

pub(crate) fn parse_node(text: &str) -> Result<Arc<str>, CodecError> {
    NodeName::parse(text).map(|name| name.as_str().into()).map_err(|_| CodecError::Bad("node"))
}

pub(crate) fn to_item(item: &Item, now: Time) -> pb::LogItem {
    use pb::log_item::Content as Kind;
    let content = match &item.content {
        Content::Batch(batch) => Kind::Batch(to_kept(batch)),
        Content::Evicted(topic) => Kind::Evicted(pb::EvictedBatch {
            namespace: topic.namespace().to_string(),
            topic: topic.to_string(),
        }),
        Content::Deletion(deletion) => Kind::Deletion(to_deletion(deletion, Stamp::default())),
    };
    pb::LogItem {
        last: item.last,
        before: item.before,
        age_ms: millis(now.since(item.at)),
        highest: item.highest.0,
        user: item.user.as_deref().unwrap_or_default().to_owned(),
        keys: item.keys.iter().map(to_key).collect(),
        content: Some(content),
    }
}

/// `node` is the node of the start, which has published the items.
pub(crate) fn parse_items(
    items: Vec<pb::LogItem>,
    start: Start,
    node: &Arc<str>,
    hasher: &TopicHasher,
    now: Time,
) -> Result<Vec<Item>, CodecError> {
    use pb::log_item::Content as Kind;
    let parse = |pb::LogItem { last, before, age_ms, user, highest, keys, content }| {
        let content = match content.ok_or(CodecError::Unknown)? {
            Kind::Batch(batch) => {
                let batch = parse_kept(batch, start, node, hasher)?;
                if batch.last() != last {
                    return Err(CodecError::Bad("number"));
                }
                Content::Batch(batch)
            }
            Kind::Evicted(pb::EvictedBatch { namespace, topic }) => {
                Content::Evicted(parse_topic(&namespace, topic.as_bytes(), hasher)?)
            }
            Kind::Deletion(deletion) => {
                Content::Deletion(Arc::new(parse_deletion(deletion, hasher)?))
            }
        };
        let at = ago(now, Duration::from_millis(age_ms));
        let user = Some(user).filter(|user| !user.is_empty()).map(Into::into);
        let keys = keys.iter().filter_map(|key| parse_key(key, start)).collect();
        Ok(Item { last, before, at, user, highest: Stamp(highest), keys, content })
    };
    items.into_iter().map(parse).collect()
}

/// The log keeps the batch, so it must not keep this encoded form.
fn to_kept(batch: &Batch) -> pb::Batch {
    to_batch(&batch.without_forms())
}

fn parse_kept(
    batch: pb::Batch,
    start: Start,
    node: &Arc<str>,
    hasher: &TopicHasher,
) -> Result<Arc<Batch>, CodecError> {
    // Otherwise the batch would keep the bytes of the complete call in memory.
    let event = Bytes::copy_from_slice(&batch.event);
    let batch = parse_batch(pb::Batch { event, ..batch }, node, hasher)?;
    if batch.start() != Some(start) {
        return Err(CodecError::Bad("start"));
    }
    Ok(Arc::new(batch))
}

pub(super) fn to_id((start, number): (Start, u64)) -> String {
    start.id(number).iter().map(|&digit| char::from(digit)).collect()
}

/// An empty text means no id.
pub(super) fn parse_optional_id(text: &str) -> Result<Option<(Start, u64)>, CodecError> {
    if text.is_empty() {
        return Ok(None);
    }
    parse_id(text).map(Some).ok_or(CodecError::Bad("id"))
}

pub(crate) fn to_deletion(deletion: &Deletion, stamp: Stamp) -> pb::LogDelete {
    pb::LogDelete {
        stamp: stamp.0,
        namespace: deletion.namespace.to_string(),
        topic: deletion.topic.as_ref().map(ToString::to_string).unwrap_or_default(),
        id: deletion.message.map(to_id).unwrap_or_default(),
        user: deletion.user.as_deref().unwrap_or_default().to_owned(),
        key: deletion.key.as_ref().map(to_key),
    }
}

pub(crate) fn parse_deletion(
    deletion: pb::LogDelete,
    hasher: &TopicHasher,
) -> Result<Deletion, CodecError> {
    let pb::LogDelete { namespace, topic, id, user, key, .. } = deletion;
    let topic = match &topic[..] {
        "" => None,
        topic => Some(parse_topic(&namespace, topic.as_bytes(), hasher)?),
    };
    let message = parse_optional_id(&id)?;
    let namespace =
        Namespace::parse_internal(&namespace).map_err(|_| CodecError::Bad("namespace"))?;
    let user = Some(user).filter(|user| !user.is_empty()).map(Into::into);
    let key = key.zip(message).and_then(|(key, (start, _))| parse_key(&key, start));
    Ok(Deletion { namespace, topic, message, user, key })
}

pub(super) fn to_read(topic: &Topic, since: &Since) -> pb::TopicRead {
    use pb::topic_read::Since as Kind;
    let since = match since {
        Since::Position(position) => Kind::Position(position.to_string()),
        Since::Time(ms) => Kind::TimeMs(*ms),
        // Only the reader treats these three differently.
        Since::Last(most) | Since::Replay { most, .. } => Kind::Last(*most),
        Since::Latest => Kind::Last(1),
    };
    pb::TopicRead {
        namespace: topic.namespace().to_string(),
        topic: topic.to_string(),
        since: Some(since),
    }
}

pub(super) fn parse_read(
    read: pb::TopicRead,
    hasher: &TopicHasher,
) -> Result<(Topic, Since), CodecError> {
    use pb::topic_read::Since as Kind;
    let since = match read.since.ok_or(CodecError::Unknown)? {
        Kind::Position(text) if text.is_empty() => Since::Position(Position::default()),
        Kind::Position(text) => {
            Since::Position(Position::parse(&text).ok_or(CodecError::Bad("position"))?)
        }
        Kind::TimeMs(ms) => Since::Time(ms),
        Kind::Last(messages) => Since::Last(messages),
    };
    Ok((parse_topic(&read.namespace, read.topic.as_bytes(), hasher)?, since))
}

pub(super) fn to_part(part: &LogPart) -> pb::LogPart {
    let batches = &part.items.batches;
    pb::LogPart {
        start: part.start.to_string(),
        generation: part.generation,
        upto: part.upto,
        floor: part.items.floor,
        is_newer: part.is_newer,
        batches: batches.iter().map(|batch| to_kept(batch)).collect(),
        more: part.items.more,
        next: part.items.next.0,
        is_value_lost: part.items.is_value_lost,
        is_old: part.is_old,
        highest: part.items.highest.0,
        keys: part.items.keys.iter().map(to_key).collect(),
        unlisted_upto: part.items.unlisted_upto,
        has_hidden: part.items.has_hidden,
        node: batches.first().map(|batch| batch.origin().to_string()).unwrap_or_default(),
    }
}

pub(super) fn parse_part(part: pb::LogPart, hasher: &TopicHasher) -> Result<LogPart, CodecError> {
    let start = required_start(&part.start)?;
    let mut batches = Vec::with_capacity(part.batches.len());
    if !part.batches.is_empty() {
        let node = parse_node(&part.node)?;
        for batch in part.batches {
            batches.push(parse_kept(batch, start, &node, hasher)?);
        }
    }
    Ok(LogPart {
        start,
        generation: part.generation,
        upto: part.upto,
        items: TopicItems {
            batches,
            floor: part.floor,
            more: part.more,
            next: Stamp(part.next),
            is_value_lost: part.is_value_lost,
            highest: Stamp(part.highest),
            keys: part.keys.iter().filter_map(|key| parse_key(key, start)).collect(),
            unlisted_upto: part.unlisted_upto,
            has_hidden: part.has_hidden,
        },
        is_newer: part.is_newer,
        is_old: part.is_old,
    })
}

pub(crate) fn to_key(&KeyUse { key, first, time_ms, .. }: &KeyUse) -> pb::KeyUse {
    pb::KeyUse { key: key.bits(), first, time_ms, namespace: String::new() }
}

pub(crate) fn parse_key(used: &pb::KeyUse, start: Start) -> Option<KeyUse> {
    let key = OnceKey::from_bits(used.key)?;
    Some(KeyUse { key, start, first: used.first, time_ms: used.time_ms })
}
