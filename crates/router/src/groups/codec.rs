//! Converts the shares of groups and the replies to requests, which are content items of links.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use waxwing_base::protobuf::{Fields, Value};
use waxwing_base::types::{Namespace, Time, Topic, TopicHasher};
use waxwing_proto::frames::{PREFIX_LEN, event_bytes};
use waxwing_proto::peer as pb;
use waxwing_proto::v1::{self, event::Kind};
use waxwing_pubsub::groups::{gap_topic, group_of};
use waxwing_pubsub::{Batch, OnceKey};

use super::Share;
use super::calls::TIMEOUT;
use crate::codec::{CodecError, Item, parse_batch, to_batch};

/// `key` is only for the node that drops the repeats.
pub(super) fn share(share: &Share, key: Option<OnceKey>, now: Time) -> Bytes {
    let batch = Some(pb::Batch { once: key.map_or(0, OnceKey::bits), ..to_batch(&share.batch) });
    let timeout_ms = share.deadline.map_or(0, |deadline| millis(deadline.since(now)));
    let share =
        pb::GroupShare { group: share.group.to_string(), batch, hops: share.hops, timeout_ms };
    pb::Item { kind: Some(pb::item::Kind::GroupShare(share)) }.encode_to_vec().into()
}

pub(crate) fn parse_share(
    share: pb::GroupShare,
    origin: &Arc<str>,
    hasher: &TopicHasher,
) -> Result<Item, CodecError> {
    let batch =
        Arc::new(parse_batch(share.batch.ok_or(CodecError::Bad("share"))?, origin, hasher)?);
    let (group, hops) = (share.group.into(), share.hops.saturating_add(1));
    let timeout = (share.timeout_ms > 0).then(|| Duration::from_millis(share.timeout_ms.into()));
    Ok(Item::Share(Share { group, batch, hops, deadline: None }, timeout))
}

/// At least 1, because 0 means no limit.
fn millis(time: Duration) -> u32 {
    u32::try_from(time.as_millis()).unwrap_or(u32::MAX).max(1)
}

fn parse_event(frame: &Bytes) -> Option<Kind> {
    let frame = frame.slice(PREFIX_LEN.min(frame.len())..);
    v1::ServerFrame::decode(frame).ok()?.events.pop()?.kind
}

/// The messages with another time in their header, or without the header.
pub(super) fn with_timeout(old: &Arc<Batch>, timeout: Option<Duration>) -> Arc<Batch> {
    let Some(Kind::Batch(mut batch)) = parse_event(old.grpc()) else { return old.clone() };
    for v1::Message { headers, .. } in &mut batch.messages {
        headers.remove(TIMEOUT);
        headers.extend(timeout.map(|it| (TIMEOUT.to_owned(), millis(it).to_string())));
    }
    let mut new = Batch::ready_made(
        old.head().clone(),
        old.origin().clone(),
        event_bytes(Kind::Batch(batch)),
    );
    new.set_key(old.once(), None);
    Arc::new(new)
}

/// The id of the request that an encoded reply answers.
pub(super) fn id_of_reply(reply: &Bytes) -> Option<u64> {
    let frame = reply.get(PREFIX_LEN..)?;
    let event = Fields::new(frame, 0..frame.len()).next_bytes(1)?;
    let reply = Fields::new(frame, event).next_bytes(2)?;
    match Fields::new(frame, reply).next_field().ok()?? {
        (1, Value::Varint(id)) => Some(id),
        _ => None,
    }
}

/// What a caller receives in place of a reply for which a queue has no room.
pub(super) fn lost_reply(id: u64, queue: &str) -> Bytes {
    let error = v1::Error {
        code: "reply_lost".to_owned(),
        message: format!("the service has answered, but {queue} is full"),
        hint: "send fewer requests at a time, or raise the limit".to_owned(),
    };
    event_bytes(Kind::Reply(v1::Reply { id, error: Some(error), ..v1::Reply::default() }))
}

pub(super) fn reply(namespace: &Namespace, inbox: u128, event: Bytes) -> Bytes {
    let inbox = Bytes::copy_from_slice(&inbox.to_le_bytes());
    let reply = pb::CallReply { namespace: namespace.to_string(), inbox, event };
    pb::Item { kind: Some(pb::item::Kind::CallReply(reply)) }.encode_to_vec().into()
}

pub(crate) fn parse_reply(reply: pb::CallReply) -> Result<Item, CodecError> {
    let inbox = reply.inbox[..].try_into().map_err(|_| CodecError::Bad("inbox"))?;
    Ok(Item::Reply {
        namespace: reply.namespace,
        inbox: u128::from_le_bytes(inbox),
        event: reply.event,
    })
}

/// A gap without a count. On a link, the topic names only the group, and `glob` has its own field.
pub(crate) fn gap(namespace: &str, group: &str, glob: &[u8]) -> pb::Gap {
    let namespace = Namespace::parse(namespace).unwrap_or_default();
    let (namespace, topic) = gap_topic(&namespace, group, &[]);
    let (namespace, group_glob) = (namespace.to_string(), Bytes::copy_from_slice(glob));
    pb::Gap { namespace, topic: topic.into(), group_glob, ..pb::Gap::default() }
}

/// `None` unless the topic is from `gap_topic`.
pub(crate) fn gap_of(topic: &Topic) -> Option<pb::Gap> {
    let (group, glob) = group_of(topic)?;
    Some(gap(topic.namespace().tenant().as_str(), group, glob))
}
