//! The rows of the relay.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use waxwing_base::types::{Namespace, SessionId, Topic, TopicHasher};
use waxwing_proto::peer as pb;
use waxwing_pubsub::history::Start;
use waxwing_pubsub::{Messages, MessagesBuilder, OnceKey};

use crate::convert::{CodecError, parse_topic};

/// See `RelayRow` in history.proto.
#[derive(Debug)]
pub(super) struct RelayRow {
    pub(super) publishes: Vec<Relayed>,
    /// Each with the number of its first row.
    pub(super) readers: BTreeMap<Start, u64>,
    pub(super) has_loss: bool,
    pub(super) is_last: bool,
    pub(super) lost_groups: BTreeSet<(Namespace, Arc<str>)>,
}

/// A publish for another instance, or from one.
#[derive(Debug)]
pub struct Relayed {
    pub topic: Topic,
    pub messages: Messages,
    pub exclude: Option<SessionId>,
    /// Whether the first instance has the messages in its history.
    pub is_kept: bool,
    /// The groups to which the first instance has given the messages.
    pub served: Vec<Arc<str>>,
}

pub(super) fn row(row: &RelayRow) -> Vec<u8> {
    let publish =
        |Relayed { topic, messages, exclude, is_kept, served }: &Relayed| pb::RelayedPublish {
            namespace: topic.namespace().as_str().to_owned(),
            topic: Bytes::copy_from_slice(topic.name()),
            payloads: messages.iter().map(|(it, _)| messages.buffer().slice_ref(it)).collect(),
            fields: messages.iter().map(|(_, it)| messages.buffer().slice_ref(it)).collect(),
            sender: messages.sender().map(str::to_owned),
            exclude: exclude.map(|it| Bytes::copy_from_slice(&it.0)).unwrap_or_default(),
            once: messages.once.map_or(0, OnceKey::bits),
            is_kept: *is_kept,
            served_groups: served.iter().map(ToString::to_string).collect(),
        };
    let publishes = row.publishes.iter().map(publish).collect();
    let readers = row.readers.iter().map(|(start, first)| (start.to_string(), *first)).collect();
    let lost_groups = row.lost_groups.iter().map(|(namespace, name)| pb::LostGroup {
        namespace: namespace.to_string(),
        name: name.to_string(),
    });
    pb::RelayRow {
        publishes,
        readers,
        has_loss: row.has_loss,
        is_last: row.is_last,
        lost_groups: lost_groups.collect(),
    }
    .encode_to_vec()
}

pub(super) fn parse_row(row: Vec<u8>, hasher: &TopicHasher) -> Result<RelayRow, CodecError> {
    let pb::RelayRow { publishes, readers, has_loss, is_last, lost_groups } =
        pb::RelayRow::decode(Bytes::from(row))?;
    let publish = |it: &pb::RelayedPublish| {
        let mut builder = MessagesBuilder::default();
        it.payloads.iter().zip(&it.fields).for_each(|(it, fields)| builder.push_raw(it, fields));
        let mut messages =
            Some(builder.finish()).filter(|it| !it.is_empty()).ok_or(CodecError::Bad("count"))?;
        messages.set_sender(it.sender.as_deref());
        messages.once = OnceKey::from_bits(it.once);
        Ok(Relayed {
            topic: parse_topic(&it.namespace, &it.topic, hasher)?,
            messages,
            exclude: it.exclude[..].try_into().ok().map(SessionId),
            is_kept: it.is_kept,
            served: it.served_groups.iter().map(|name| name.as_str().into()).collect(),
        })
    };
    let publishes = publishes.iter().map(publish).collect::<Result<_, CodecError>>()?;
    let readers =
        readers.iter().filter_map(|(it, first)| Some((Start::parse(it)?, *first))).collect();
    let group = |it: pb::LostGroup| Some((Namespace::parse(&it.namespace).ok()?, it.name.into()));
    let lost_groups = lost_groups.into_iter().filter_map(group).collect();
    Ok(RelayRow { publishes, readers, has_loss, is_last, lost_groups })
}
