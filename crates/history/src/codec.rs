//! Converts between protobuf and the calls about logs. Ages travel instead of times, because clocks
//! differ.

pub(super) mod convert;
pub mod fuzz;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use waxwing_base::types::{Time, Topic, TopicHasher};
use waxwing_proto::peer as pb;
use waxwing_pubsub::history::budget::{Offer, Usage};
use waxwing_pubsub::history::copies::{CountingCopy, Tail};
use waxwing_pubsub::history::log::{Deletion, Items, NewerTopics, TopicKeys};
use waxwing_pubsub::history::{LogPart, Position, Since, Stamp, Start, StartInfo};
use waxwing_pubsub::once::{KeyUse, OnceKey, SeenKey};

use self::convert::{
    parse_deletion, parse_items, parse_key, parse_node, parse_optional_id, parse_part, parse_read,
    required_start, to_deletion, to_id, to_item, to_key, to_part, to_read,
};
use super::storing::codec::{StoreNotes, parse_coverage, parse_notes, to_coverage, to_notes};
use crate::convert::{CodecError, parse_durability, parse_topic, to_durability};
use crate::value_keys::{KeyAnswer, KeysAnswer};

/// A request to another member.
#[derive(Debug, Clone)]
pub(super) enum Call {
    /// Continues the receiver's copy of a log. Without `after`, only requests up to which number
    /// the receiver has it.
    Append {
        start: Start,
        node: Arc<str>,
        after: Option<u64>,
        items: Items,
        generation: Option<u64>,
        /// See `Part::ended_at`.
        ended_at: Option<Time>,
        offer: Option<Offer>,
    },
    /// Announces which copy of a start counts from now on.
    Counts {
        start: Start,
        counting: CountingCopy,
    },
    /// Requests the topics that have messages after a number.
    Tail {
        start: Start,
        after: u64,
    },
    Read(Read),
    Delete(Deletion, Stamp),
    Notes,
    /// Announces a log from the sender's store. The answer is `Reply::Counts`.
    Restored {
        start: Start,
        node: Arc<str>,
        upto: u64,
        ended_at: Time,
        generation: u64,
    },
    /// Announces the stamps of the values of topics with `latest`.
    Latest(Vec<(Topic, Stamp)>),
    /// Looks up the keys of latest values.
    Keys(Vec<(Topic, OnceKey)>),
    /// Requests the keys that a log has of a topic, after a number and from a time on.
    TopicKeys {
        topic: Topic,
        start: Start,
        after: u64,
        from_ms: u64,
    },
}

/// Reads topics from the receiver's log, and from its copies of starts that are not live for the
/// receiver or for the sender.
#[derive(Debug, Clone)]
pub(super) struct Read {
    pub(super) topics: Vec<(Topic, Since)>,
    pub(super) ended: Vec<Start>,
    pub(super) bytes_max: u64,
}

/// The answer to a `Call` with the same name.
#[derive(Debug, Clone)]
pub(super) enum Reply {
    /// Up to which number the receiver has the copy. `None` without a copy.
    Append(Option<u64>),
    /// The receiver has no room for the offer of `Call::Append`.
    Full,
    Counts,
    Tail(Tail),
    Read {
        /// The first topics of the request. The others need another request.
        topics: Vec<Vec<LogPart>>,
        /// All starts that the receiver knows.
        heard: Vec<HeardStart>,
    },
    Delete {
        /// From the receiver's own log.
        messages: u64,
        /// From each of its logs, with its copies.
        logs: Vec<(Start, u64)>,
        /// Of the one message that the deletion names.
        key: Option<KeyUse>,
    },
    Latest,
    Keys(KeysAnswer),
    TopicKeys(Start, TopicKeys),
    Notes(StoreNotes),
    Refused(String),
}

/// What a node knows of a start.
#[derive(Debug, Clone)]
pub(super) struct HeardStart {
    pub(super) start: Start,
    /// Of the copy that counts. 0: none.
    pub(super) generation: u64,
    /// The node of the start.
    pub(super) node: Arc<str>,
    /// If the start has ended: the own start of the node that answers, and the number that it had
    /// reached when it noticed the end.
    pub(super) ended: Option<(Start, u64)>,
    /// How long ago the start ended.
    pub(super) ended_ago: Option<Duration>,
    /// See `StartInfo::is_missing`.
    pub(super) is_missing: bool,
}

impl HeardStart {
    /// Adds this answer to what other nodes know.
    pub(super) fn add_to(self, starts: &mut HashMap<Start, StartInfo>) {
        let known = starts.entry(self.start).or_default();
        known.node = self.node;
        known.is_missing |= self.is_missing;
        known.generation = known.generation.max(self.generation);
        known.ended_ago = known.ended_ago.into_iter().chain(self.ended_ago).min();
        if let Some((start, number)) = self.ended {
            known.ended.set(start, number);
        }
    }
}

pub(super) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// The time before `now`, or the first one of this node's clock.
pub(super) fn ago(now: Time, by: Duration) -> Time {
    let by = u64::try_from(by.as_micros()).unwrap_or(u64::MAX);
    Time::from_micros(now.as_micros().saturating_sub(by))
}

/// `now` turns the times of the items into ages.
pub(super) fn call(call: &Call, now: Time) -> Bytes {
    use pb::history_call::Kind;
    let kind = match call {
        Call::Append { start, node, after, items, generation, ended_at, offer } => {
            Kind::Append(pb::CopyAppend {
                start: start.to_string(),
                node: node.to_string(),
                after: *after,
                items: items.items.iter().map(|item| to_item(item, now)).collect(),
                upto: items.upto,
                floor: items.floor,
                coverage: to_coverage(&items.coverage),
                has_lost_values: items.has_lost_values,
                offer: offer.map(
                    |Offer { size: Usage { bytes, memory }, namespace_bytes, is_spare }| {
                        pb::CopyOffer { bytes, memory, namespace_bytes, is_spare }
                    },
                ),
                generation: *generation,
                ended_ago_ms: ended_at.map(|at| millis(now.since(at))),
            })
        }
        Call::Counts { start, counting } => Kind::Counts(pb::CopyCounts {
            start: start.to_string(),
            generation: counting.generation,
            keeper: counting.keeper.to_string(),
            node: counting.node.to_string(),
        }),
        Call::Tail { start, after } => {
            Kind::Tail(pb::LogTail { start: start.to_string(), after: *after })
        }
        Call::Read(Read { topics, ended, bytes_max }) => Kind::Read(pb::LogRead {
            topics: topics.iter().map(|(topic, since)| to_read(topic, since)).collect(),
            ended: ended.iter().map(ToString::to_string).collect(),
            bytes_max: *bytes_max,
        }),
        Call::Delete(deletion, stamp) => Kind::Delete(to_deletion(deletion, *stamp)),
        Call::Notes => Kind::Notes(pb::StoreNotesWanted {}),
        Call::Restored { start, node, upto, ended_at, generation } => {
            Kind::Restored(pb::LogRestored {
                start: start.to_string(),
                node: node.to_string(),
                upto: *upto,
                ended_ago_ms: millis(now.since(*ended_at)),
                generation: *generation,
            })
        }
        Call::Latest(topics) => {
            Kind::Latest(pb::LatestStamps { topics: topics.iter().map(to_latest).collect() })
        }
        Call::Keys(keys) => {
            Kind::Keys(pb::KeysWanted { keys: keys.iter().map(to_wanted).collect() })
        }
        Call::TopicKeys { topic, start, after, from_ms } => Kind::TopicKeys(pb::TopicKeysWanted {
            namespace: topic.namespace().to_string(),
            topic: topic.to_string(),
            start: start.to_string(),
            after: *after,
            from_ms: *from_ms,
        }),
    };
    pb::HistoryCall { kind: Some(kind) }.encode_to_vec().into()
}

pub(super) fn parse_call(
    bytes: Bytes,
    hasher: &TopicHasher,
    now: Time,
) -> Result<Call, CodecError> {
    use pb::history_call::Kind;
    Ok(match pb::HistoryCall::decode(bytes)?.kind.ok_or(CodecError::Unknown)? {
        Kind::Append(append) => {
            let (start, node) = (required_start(&append.start)?, parse_node(&append.node)?);
            let items = Items {
                items: parse_items(append.items, start, &node, hasher, now)?,
                upto: append.upto,
                floor: append.floor,
                has_lost_values: append.has_lost_values,
                coverage: parse_coverage(&append.coverage)?,
            };
            let (after, generation) = (append.after, append.generation);
            let ended_at = append.ended_ago_ms.map(|ms| ago(now, Duration::from_millis(ms)));
            let offer =
                append.offer.map(|pb::CopyOffer { bytes, memory, namespace_bytes, is_spare }| {
                    Offer { namespace_bytes, size: Usage { bytes, memory }, is_spare }
                });
            Call::Append { start, node, after, items, generation, ended_at, offer }
        }
        Kind::Counts(pb::CopyCounts { start, generation, keeper, node }) => Call::Counts {
            start: required_start(&start)?,
            counting: CountingCopy {
                generation,
                keeper: parse_node(&keeper)?,
                node: parse_node(&node)?,
            },
        },
        Kind::Tail(pb::LogTail { start, after }) => {
            Call::Tail { start: required_start(&start)?, after }
        }
        Kind::Read(pb::LogRead { topics, ended, bytes_max }) => {
            let topics = topics.into_iter().map(|topic| parse_read(topic, hasher));
            let ended = ended.iter().map(|start| required_start(start));
            Call::Read(Read {
                topics: topics.collect::<Result<_, _>>()?,
                ended: ended.collect::<Result<_, _>>()?,
                bytes_max,
            })
        }
        Kind::Delete(deletion @ pb::LogDelete { stamp, .. }) => {
            Call::Delete(parse_deletion(deletion, hasher)?, Stamp(stamp))
        }
        Kind::Notes(pb::StoreNotesWanted {}) => Call::Notes,
        Kind::Restored(pb::LogRestored { start, node, upto, ended_ago_ms, generation }) => {
            Call::Restored {
                start: required_start(&start)?,
                node: parse_node(&node)?,
                upto,
                ended_at: ago(now, Duration::from_millis(ended_ago_ms)),
                generation,
            }
        }
        Kind::Latest(pb::LatestStamps { topics }) => {
            let topics = topics.iter().map(|topic| parse_latest(topic, hasher));
            Call::Latest(topics.collect::<Result<_, _>>()?)
        }
        Kind::Keys(pb::KeysWanted { keys }) => {
            Call::Keys(keys.iter().map(|it| parse_wanted(it, hasher)).collect::<Result<_, _>>()?)
        }
        Kind::TopicKeys(pb::TopicKeysWanted { namespace, topic, start, after, from_ms }) => {
            let topic = parse_topic(&namespace, topic.as_bytes(), hasher)?;
            Call::TopicKeys { topic, start: required_start(&start)?, after, from_ms }
        }
    })
}

pub(super) fn reply(reply: &Reply) -> Bytes {
    use pb::history_reply::Kind;
    let kind = match reply {
        Reply::Append(upto) => Kind::Copy(pb::CopyState { upto: *upto, is_full: false }),
        Reply::Full => Kind::Copy(pb::CopyState { upto: None, is_full: true }),
        Reply::Counts => Kind::Heard(pb::CountsHeard {}),
        Reply::Tail(Tail { heard, generation, topics, is_restored }) => Kind::Tails(pb::LogTails {
            is_restored: *is_restored,
            heard: *heard,
            generation: *generation,
            topics: topics.topics.iter().map(to_kept_topic).collect(),
            upto: topics.upto,
            more: topics.more,
            floor: topics.floor,
        }),
        Reply::Read { topics, heard } => Kind::Parts(pb::LogParts {
            topics: topics
                .iter()
                .map(|parts| pb::TopicParts { logs: parts.iter().map(to_part).collect() })
                .collect(),
            heard: heard
                .iter()
                .map(|it| pb::StartHeard {
                    start: it.start.to_string(),
                    generation: it.generation,
                    node: it.node.to_string(),
                    ended: it.ended.map(to_id).unwrap_or_default(),
                    ended_ago_ms: it.ended_ago.map(millis),
                    is_missing: it.is_missing,
                })
                .collect(),
        }),
        Reply::Delete { messages, logs, key } => {
            let log = |&(start, messages): &(Start, u64)| pb::DeletedFromLog {
                start: start.to_string(),
                messages,
            };
            let logs = logs.iter().map(log).collect();
            let start = key.map(|it| it.start.to_string()).unwrap_or_default();
            Kind::Deleted(pb::LogDeleted {
                messages: *messages,
                logs,
                key: key.as_ref().map(to_key),
                start,
            })
        }
        Reply::Latest => Kind::LatestHeard(pb::LatestStampsHeard {}),
        Reply::Keys(KeysAnswer { keys, logged }) => Kind::Keys(pb::KeysFound {
            keys: keys.iter().map(to_found).collect(),
            logged: logged.iter().map(to_id).collect(),
        }),
        Reply::TopicKeys(start, TopicKeys { keys, upto, more }) => Kind::TopicKeys(pb::TopicKeys {
            start: start.to_string(),
            keys: keys.iter().map(to_key).collect(),
            upto: *upto,
            more: *more,
        }),
        Reply::Notes(notes) => Kind::Notes(to_notes(notes)),
        Reply::Refused(why) => Kind::Refused(why.clone()),
    };
    pb::HistoryReply { kind: Some(kind) }.encode_to_vec().into()
}

pub(super) fn parse_reply(bytes: Bytes, hasher: &TopicHasher) -> Result<Reply, CodecError> {
    use pb::history_reply::Kind;
    Ok(match pb::HistoryReply::decode(bytes)?.kind.ok_or(CodecError::Unknown)? {
        Kind::Copy(pb::CopyState { is_full: true, .. }) => Reply::Full,
        Kind::Copy(pb::CopyState { upto, .. }) => Reply::Append(upto),
        Kind::Heard(pb::CountsHeard {}) => Reply::Counts,
        Kind::Tails(pb::LogTails { heard, generation, topics, upto, more, floor, is_restored }) => {
            let topics = topics.into_iter().map(|topic| parse_kept_topic(&topic, hasher));
            let topics = topics.collect::<Result<_, _>>()?;
            let topics = NewerTopics { topics, upto, more, floor };
            Reply::Tail(Tail { heard, generation, topics, is_restored })
        }
        Kind::Parts(pb::LogParts { topics, heard }) => {
            let parts = |topic: pb::TopicParts| -> Result<Vec<LogPart>, CodecError> {
                topic.logs.into_iter().map(|part| parse_part(part, hasher)).collect()
            };
            let heard = heard.into_iter().map(|it| {
                Ok(HeardStart {
                    start: required_start(&it.start)?,
                    generation: it.generation,
                    node: parse_node(&it.node)?,
                    ended: parse_optional_id(&it.ended)?,
                    ended_ago: it.ended_ago_ms.map(Duration::from_millis),
                    is_missing: it.is_missing,
                })
            });
            Reply::Read {
                topics: topics.into_iter().map(parts).collect::<Result<_, CodecError>>()?,
                heard: heard.collect::<Result<_, CodecError>>()?,
            }
        }
        Kind::Deleted(pb::LogDeleted { messages, logs, key, start }) => {
            let key = key.and_then(|key| parse_key(&key, Start::parse(&start)?));
            let logs = logs.iter().map(|log| Ok((required_start(&log.start)?, log.messages)));
            Reply::Delete { messages, logs: logs.collect::<Result<_, CodecError>>()?, key }
        }
        Kind::LatestHeard(pb::LatestStampsHeard {}) => Reply::Latest,
        Kind::Keys(found) => {
            let mut logged = Position::default();
            for id in &found.logged {
                let (start, number) = parse_optional_id(id)?.ok_or(CodecError::Bad("id"))?;
                logged.set(start, number);
            }
            Reply::Keys(KeysAnswer { keys: found.keys.iter().map(parse_found).collect(), logged })
        }
        Kind::TopicKeys(pb::TopicKeys { start, keys, upto, more }) => {
            let start = required_start(&start)?;
            let keys = keys.iter().filter_map(|key| parse_key(key, start)).collect();
            Reply::TopicKeys(start, TopicKeys { keys, upto, more })
        }
        Kind::Notes(notes) => Reply::Notes(parse_notes(notes, hasher)?),
        Kind::Refused(why) => Reply::Refused(why),
    })
}

fn to_wanted((topic, key): &(Topic, OnceKey)) -> pb::KeyWanted {
    let namespace = topic.namespace().to_string();
    pb::KeyWanted { namespace, topic: topic.to_string(), key: key.bits() }
}

fn parse_wanted(
    wanted: &pb::KeyWanted,
    hasher: &TopicHasher,
) -> Result<(Topic, OnceKey), CodecError> {
    let topic = parse_topic(&wanted.namespace, wanted.topic.as_bytes(), hasher)?;
    Ok((topic, OnceKey::from_bits(wanted.key).ok_or(CodecError::Bad("key"))?))
}

fn to_found(KeyAnswer { seen, value }: &KeyAnswer) -> pb::KeyFound {
    pb::KeyFound {
        key: seen.map(|it| to_key(&it.used)),
        start: seen.map(|it| it.used.start.to_string()).unwrap_or_default(),
        durability: seen.map(|it| to_durability(it.durability)),
        highest: value.0.0,
        is_value: value.1,
    }
}

fn parse_found(found: &pb::KeyFound) -> KeyAnswer {
    let seen = found.key.as_ref().and_then(|key| {
        let used = parse_key(key, Start::parse(&found.start)?)?;
        Some(SeenKey { used, durability: parse_durability(found.durability?), is_lost: false })
    });
    KeyAnswer { seen, value: (Stamp(found.highest), found.is_value) }
}

fn to_latest((topic, stamp): &(Topic, Stamp)) -> pb::LatestStamp {
    let namespace = topic.namespace().to_string();
    pb::LatestStamp { namespace, topic: topic.to_string(), stamp: stamp.0 }
}

fn parse_latest(
    pb::LatestStamp { namespace, topic, stamp }: &pb::LatestStamp,
    hasher: &TopicHasher,
) -> Result<(Topic, Stamp), CodecError> {
    Ok((parse_topic(namespace, topic.as_bytes(), hasher)?, Stamp(*stamp)))
}

fn to_kept_topic((topic, last): &(Topic, u64)) -> pb::KeptTopic {
    let namespace = topic.namespace().to_string();
    pb::KeptTopic { namespace, topic: topic.to_string(), last: *last }
}

fn parse_kept_topic(
    pb::KeptTopic { namespace, topic, last }: &pb::KeptTopic,
    hasher: &TopicHasher,
) -> Result<(Topic, u64), CodecError> {
    Ok((parse_topic(namespace, topic.as_bytes(), hasher)?, *last))
}
