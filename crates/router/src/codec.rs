//! Converts between protobuf and the router's types. `history` has a codec of its own.

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use waxwing_base::types::{Namespace, Pattern, Topic, TopicHasher, topic::TOPIC_LEN_CEILING};
use waxwing_proto::peer as pb;
use waxwing_proto::peer::session_known::Page;
use waxwing_pubsub::groups::{exact_glob, group_of};
use waxwing_pubsub::history::{Stamp, Start};
use waxwing_pubsub::interest::{Change, Subject};
use waxwing_pubsub::mailbox::{MailboxEntry, Marker};
use waxwing_pubsub::once::Durability;
use waxwing_pubsub::{Batch, Gap, GapReason};

use super::groups::{self, GroupGap, Share};
use super::{PageProbe, PageState, SessionKnown, SessionMoved};
pub(super) use waxwing_history::convert::{CodecError, parse_batch, to_batch};
use waxwing_history::convert::{
    parse_durability, parse_session, parse_start, parse_topic, to_durability,
};

/// Control frames between two routers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Control {
    SnapshotPart { version: u64, first: bool, last: Option<u64>, changes: Vec<Change> },
    Changes { from: u64, changes: Vec<Change> },
    Applied { version: u64 },
    SnapshotWanted,
    Delivered { ticket: u64, subscriptions: u64 },
    SessionMoved { ticket: u64, moved: SessionMoved },
    SessionKnown { ticket: u64, known: SessionKnown },
    PageProbe { ticket: u64, probe: PageProbe },
    PageKnown { ticket: u64, known: SessionKnown, state: PageState },
    SummaryWanted { ticket: u64, payload: Bytes, may_omit: bool },
    Summary { ticket: u64, payload: Bytes },
    Sync { ticket: u64, stamp: Option<Stamp> },
    StampSeen { ticket: u64 },
    NamesWanted(NamesWanted),
    Names { ticket: u64, names: Vec<Bytes>, next: Option<Bytes> },
}

/// Requests the topics of a namespace that have subscribers on the receiving node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NamesWanted {
    pub(super) ticket: u64,
    pub(super) namespace: Namespace,
    /// Empty for all topics.
    pub(super) glob: Bytes,
    /// `next` of the previous answer.
    pub(super) cursor: Bytes,
}

/// An item of a link's content.
#[derive(Debug)]
pub(super) enum Item {
    Batch(Arc<Batch>),
    /// With the time that a request has left.
    Share(Share, Option<std::time::Duration>),
    GroupGap(Box<GroupGap>),
    /// The encoded reply to a request of this node's client.
    Reply {
        namespace: String,
        inbox: u128,
        event: Bytes,
    },
    /// Without a topic, the gap is about any topic.
    Gap {
        topic: Option<Topic>,
        missing: u64,
        certain: bool,
    },
    /// The answer to a `Sync`: everything that the peer had queued before it has arrived. `start`
    /// is `None` if the peer's version has no history. `mailbox::Marker` describes `next`.
    Marker {
        ticket: u64,
        start: Option<Start>,
        next: u64,
        durability: Option<Durability>,
    },
    /// The peer selected all later messages by this version of this node's interest.
    InterestBarrier {
        version: u64,
    },
}

pub(super) fn control(control: &Control) -> Bytes {
    use pb::control::Kind;
    let kind = match control {
        Control::SnapshotPart { version, first, last, changes } => {
            let mut part = pb::InterestSnapshot {
                version: *version,
                first: *first,
                last: last.is_some(),
                digest: last.unwrap_or(0),
                ..Default::default()
            };
            for change in changes {
                match &change.subject {
                    Subject::Topic(topic) => {
                        part.topics.push(*topic);
                        part.subscriptions.push(change.subscriptions);
                    }
                    Subject::Pattern(pattern) => {
                        part.patterns.push(pattern_interest(pattern, change.subscriptions))
                    }
                }
            }
            Kind::InterestSnapshot(part)
        }
        Control::Changes { from, changes } => {
            let changes = changes
                .iter()
                .map(|change| pb::InterestChange {
                    kind: Some(match &change.subject {
                        Subject::Topic(topic) => pb::interest_change::Kind::Topic(pb::Interest {
                            topic: *topic,
                            subscriptions: change.subscriptions,
                        }),
                        Subject::Pattern(pattern) => pb::interest_change::Kind::Pattern(
                            pattern_interest(pattern, change.subscriptions),
                        ),
                    }),
                })
                .collect();
            Kind::InterestDelta(pb::InterestDelta { from: *from, changes })
        }
        &Control::Applied { version } => Kind::InterestApplied(pb::InterestApplied { version }),
        Control::SnapshotWanted => Kind::SnapshotWanted(pb::SnapshotWanted {}),
        &Control::Delivered { ticket, subscriptions } => {
            Kind::Delivered(pb::Delivered { ticket, subscriptions })
        }
        Control::SessionMoved { ticket, moved } => Kind::SessionMoved(pb::SessionMoved {
            ticket: *ticket,
            session: Bytes::copy_from_slice(&moved.session.0),
            epoch: moved.epoch,
            overlap: moved.overlap,
            ended: moved.ended,
            probe: None,
        }),
        &Control::SessionKnown { ticket, known: SessionKnown { known, epoch } } => {
            Kind::SessionKnown(pb::SessionKnown { ticket, known, epoch, page: None })
        }
        Control::PageProbe { ticket, probe } => Kind::SessionMoved(pb::SessionMoved {
            ticket: *ticket,
            session: Bytes::copy_from_slice(&probe.session.0),
            probe: Some(pb::PageProbe { pings: probe.pings }),
            ..pb::SessionMoved::default()
        }),
        &Control::PageKnown { ticket, known: SessionKnown { known, epoch }, state } => {
            let page = match state {
                PageState::Unknown => None,
                PageState::Lingering(left) => {
                    Some(Page::LingerLeftMs(u32::try_from(left.as_millis()).unwrap_or(u32::MAX)))
                }
                PageState::Silent => Some(Page::HasAnswered(false)),
                PageState::Alive => Some(Page::HasAnswered(true)),
            };
            Kind::SessionKnown(pb::SessionKnown { ticket, known, epoch, page })
        }
        &Control::SummaryWanted { ticket, ref payload, may_omit } => {
            Kind::SummaryWanted(pb::LogSummary { ticket, payload: payload.clone(), may_omit })
        }
        &Control::Summary { ticket, ref payload } => {
            Kind::Summary(pb::LogSummary { ticket, payload: payload.clone(), may_omit: false })
        }
        &Control::Sync { ticket, stamp } => {
            Kind::Sync(pb::Sync { ticket, stamp: stamp.unwrap_or_default().0 })
        }
        &Control::StampSeen { ticket } => Kind::StampSeen(pb::StampSeen { ticket }),
        Control::NamesWanted(NamesWanted { ticket, namespace, glob, cursor }) => {
            Kind::NamesWanted(pb::NamesWanted {
                ticket: *ticket,
                namespace: namespace.as_str().to_owned(),
                glob: glob.clone(),
                cursor: cursor.clone(),
            })
        }
        Control::Names { ticket, names, next } => {
            Kind::Names(pb::Names { ticket: *ticket, names: names.clone(), next: next.clone() })
        }
    };
    pb::Control { kind: Some(kind) }.encode_to_vec().into()
}

pub(super) fn parse_control(bytes: Bytes) -> Result<Control, CodecError> {
    use pb::control::Kind;
    Ok(match pb::Control::decode(bytes)?.kind.ok_or(CodecError::Unknown)? {
        Kind::InterestSnapshot(part) => {
            if part.topics.len() != part.subscriptions.len() {
                return Err(CodecError::Bad("snapshot: the numbers of topics and counts differ"));
            }
            let topics = part.topics.into_iter().zip(part.subscriptions);
            let topics = topics.map(|(topic, subscriptions)| {
                Ok(Change { subject: Subject::Topic(topic), subscriptions })
            });
            let patterns = part.patterns.iter().map(parse_pattern);
            let changes = topics.chain(patterns).collect::<Result<_, CodecError>>()?;
            let last = part.last.then_some(part.digest);
            Control::SnapshotPart { version: part.version, first: part.first, last, changes }
        }
        Kind::InterestDelta(delta) => {
            let changes = delta
                .changes
                .into_iter()
                .map(|change| match change.kind.ok_or(CodecError::Unknown)? {
                    pb::interest_change::Kind::Topic(one) => Ok(Change {
                        subject: Subject::Topic(one.topic),
                        subscriptions: one.subscriptions,
                    }),
                    pb::interest_change::Kind::Pattern(one) => parse_pattern(&one),
                })
                .collect::<Result<_, CodecError>>()?;
            Control::Changes { from: delta.from, changes }
        }
        Kind::InterestApplied(pb::InterestApplied { version }) => Control::Applied { version },
        Kind::SnapshotWanted(pb::SnapshotWanted {}) => Control::SnapshotWanted,
        Kind::Delivered(pb::Delivered { ticket, subscriptions }) => {
            Control::Delivered { ticket, subscriptions }
        }
        Kind::SessionMoved(moved) => {
            let pb::SessionMoved { ticket, epoch, overlap, ended, probe, .. } = moved;
            let session = parse_session(&moved.session)?.ok_or(CodecError::Bad("session"))?;
            if let Some(pb::PageProbe { pings }) = probe {
                Control::PageProbe { ticket, probe: PageProbe { session, pings } }
            } else {
                let moved = SessionMoved { session, epoch, overlap, ended };
                Control::SessionMoved { ticket, moved }
            }
        }
        Kind::SessionKnown(pb::SessionKnown { ticket, known, epoch, page: Some(page) }) => {
            let state = match page {
                Page::LingerLeftMs(ms) => PageState::Lingering(Duration::from_millis(ms.into())),
                Page::HasAnswered(false) => PageState::Silent,
                Page::HasAnswered(true) => PageState::Alive,
            };
            Control::PageKnown { ticket, known: SessionKnown { known, epoch }, state }
        }
        Kind::SummaryWanted(pb::LogSummary { ticket, payload, may_omit }) => {
            Control::SummaryWanted { ticket, payload, may_omit }
        }
        Kind::Summary(pb::LogSummary { ticket, payload, .. }) => {
            Control::Summary { ticket, payload }
        }
        Kind::SessionKnown(pb::SessionKnown { ticket, known, epoch, page: None }) => {
            Control::SessionKnown { ticket, known: SessionKnown { known, epoch } }
        }
        Kind::Sync(pb::Sync { ticket, stamp }) => {
            Control::Sync { ticket, stamp: Stamp(stamp).non_zero() }
        }
        Kind::StampSeen(pb::StampSeen { ticket }) => Control::StampSeen { ticket },
        Kind::NamesWanted(pb::NamesWanted { ticket, namespace, glob, cursor }) => {
            if glob.len() > TOPIC_LEN_CEILING {
                return Err(CodecError::Bad("pattern"));
            }
            let namespace =
                Namespace::parse_internal(&namespace).map_err(|_| CodecError::Bad("namespace"))?;
            Control::NamesWanted(NamesWanted { ticket, namespace, glob, cursor })
        }
        Kind::Names(pb::Names { ticket, names, next }) => Control::Names { ticket, names, next },
    })
}

fn pattern_interest(pattern: &Pattern, subscriptions: u32) -> pb::PatternInterest {
    pb::PatternInterest {
        namespace: pattern.namespace.as_str().to_owned(),
        pattern: Bytes::copy_from_slice(&pattern.glob),
        subscriptions,
    }
}

fn parse_pattern(one: &pb::PatternInterest) -> Result<Change, CodecError> {
    let namespace =
        Namespace::parse_internal(&one.namespace).map_err(|_| CodecError::Bad("namespace"))?;
    if one.pattern.len() > TOPIC_LEN_CEILING {
        return Err(CodecError::Bad("pattern"));
    }
    let pattern = Pattern { namespace, glob: one.pattern[..].into() };
    Ok(Change { subject: Subject::Pattern(pattern), subscriptions: one.subscriptions })
}

/// Encodes the version and the digest of this node's interest for a ping.
pub(super) fn ping(version: u64, digest: u64) -> Bytes {
    pb::InterestDigest { version, digest }.encode_to_vec().into()
}

pub(super) fn parse_ping(bytes: Bytes) -> Result<(u64, u64), CodecError> {
    let pb::InterestDigest { version, digest } = pb::InterestDigest::decode(bytes)?;
    Ok((version, digest))
}

/// The content item of a batch. The first call encodes it.
pub(super) fn link_form(batch: &Batch) -> &Bytes {
    batch.link(encode_batch)
}

/// Encodes an entry of a send queue as a content item. A batch is encoded once for all links.
pub(super) fn item(entry: &MailboxEntry) -> Bytes {
    match entry {
        MailboxEntry::Batch(batch) => link_form(batch).clone(),
        MailboxEntry::Gap(gap) => {
            let topic = gap.topics.first();
            let names = topic.and_then(groups::codec::gap_of).unwrap_or_else(|| pb::Gap {
                namespace: topic
                    .map_or_else(String::new, |topic| topic.namespace().as_str().to_owned()),
                topic: topic.map_or_else(Bytes::new, |topic| Bytes::copy_from_slice(topic.name())),
                ..pb::Gap::default()
            });
            let gap = pb::Gap { missing: gap.missing.unwrap_or(0), certain: gap.certain, ..names };
            pb::Item { kind: Some(pb::item::Kind::Gap(gap)) }.encode_to_vec().into()
        }
        MailboxEntry::Marker(marker) => {
            let Marker { ticket, start, next, durability } = **marker;
            let durability = durability.map(to_durability);
            let marker = pb::Marker { ticket, start: start.to_string(), next, durability };
            pb::Item { kind: Some(pb::item::Kind::Marker(marker)) }.encode_to_vec().into()
        }
        &MailboxEntry::InterestBarrier(version) => {
            let barrier = pb::item::Kind::InterestPlace(pb::InterestPlace { version });
            pb::Item { kind: Some(barrier) }.encode_to_vec().into()
        }
        MailboxEntry::Event(item) => Bytes::clone(item),
        // Send queues never contain these.
        MailboxEntry::Match(_) => Bytes::new(),
    }
}

/// Returns the summary for an item that expired after it was written. A batch becomes a gap with
/// its number of messages. Other items are short already.
pub(super) fn summary(item: &Bytes) -> Bytes {
    let gap = match pb::Item::decode(item.clone()).ok().and_then(|item| item.kind) {
        Some(pb::item::Kind::Batch(batch)) => pb::Gap {
            namespace: batch.namespace,
            topic: Bytes::copy_from_slice(&batch.topic),
            missing: batch.count.into(),
            certain: true,
            group_glob: Bytes::new(),
        },
        Some(pb::item::Kind::GroupShare(pb::GroupShare { group, batch: Some(batch), .. })) => {
            let gap = groups::codec::gap(&batch.namespace, &group, &exact_glob(&batch.topic));
            pb::Gap { missing: batch.count.into(), certain: true, ..gap }
        }
        Some(pb::item::Kind::CallReply(reply)) => groups::codec::gap(&reply.namespace, "", &[]),
        _ => return item.clone(),
    };
    pb::Item { kind: Some(pb::item::Kind::Gap(gap)) }.encode_to_vec().into()
}

fn encode_batch(batch: &Batch) -> Bytes {
    let batch = pb::item::Kind::Batch(to_batch(batch));
    pb::Item { kind: Some(batch) }.encode_to_vec().into()
}

/// `origin` is the peer at the other end of the link.
pub(super) fn parse_item(
    bytes: Bytes,
    origin: &Arc<str>,
    hasher: &TopicHasher,
) -> Result<Item, CodecError> {
    match pb::Item::decode(bytes)?.kind.ok_or(CodecError::Unknown)? {
        pb::item::Kind::Batch(batch) => {
            Ok(Item::Batch(Arc::new(parse_batch(batch, origin, hasher)?)))
        }
        pb::item::Kind::GroupShare(share) => groups::codec::parse_share(share, origin, hasher),
        pb::item::Kind::CallReply(reply) => groups::codec::parse_reply(reply),
        pb::item::Kind::Gap(gap) => {
            let topic = if gap.topic.is_empty() {
                None
            } else {
                Some(parse_topic(&gap.namespace, &gap.topic, hasher)?)
            };
            if let Some((topic, (group, _))) = topic.as_ref().zip(topic.as_ref().and_then(group_of))
            {
                let (namespace, missing) =
                    (topic.namespace().tenant(), gap.certain.then_some(gap.missing));
                return Ok(Item::GroupGap(Box::new(GroupGap {
                    namespace,
                    group: group.into(),
                    glob: gap.group_glob,
                    missing,
                })));
            }
            Ok(Item::Gap { topic, missing: gap.missing, certain: gap.certain })
        }
        pb::item::Kind::Marker(pb::Marker { ticket, start, next, durability }) => {
            let durability = durability.map(parse_durability);
            Ok(Item::Marker { ticket, start: parse_start(&start)?, next, durability })
        }
        pb::item::Kind::InterestPlace(pb::InterestPlace { version }) => {
            Ok(Item::InterestBarrier { version })
        }
    }
}

/// Converts a gap from a peer's link into one for this node's subscribers.
pub(super) fn gap_of(topic: Option<Topic>, missing: u64, certain: bool, origin: &Arc<str>) -> Gap {
    Gap {
        topics: topic.into_iter().collect(),
        origin: Some(origin.clone()),
        missing: certain.then_some(missing),
        reason: GapReason::Link,
        certain,
    }
}
