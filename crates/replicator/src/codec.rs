//! Converts between protobuf and the replicator's types. No other module of the replicator uses the
//! generated types.
//!
//! Invalid protobuf ends the link. Valid protobuf with invalid content is rejected and counted, and
//! changes nothing.

use std::collections::HashMap;
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use waxwing_base::types::topic::TOPIC_LEN_CEILING;
use waxwing_base::types::{
    Incarnation, Namespace, NodeName, Replica, SessionId, Topic, TopicHasher,
};
use waxwing_presence::{
    Claim, Delta, DeltaEntry, DeltaRequest, Dot, Fields, HandoverEntry, Kind, Removal,
    RequestStamp, SHARDS, UntrackRecord, VersionEntry, shard_of,
};
use waxwing_proto::peer as pb;

use super::META_LEN_MAX;
use super::shard::millis;

/// Higher counters are invalid, because no node counts so far.
const COUNTER_MAX: u64 = 1 << 48;
/// No member is down for longer, and no linger is longer.
const AGE_MAX: Duration = Duration::from_secs(366 * 24 * 3_600);
/// Encoded claims that a shard keeps. With 5,000 tracks a second, the oldest is 200 ms old.
const ENCODED_CLAIMS: usize = 64;
/// A claim with more metadata is mostly copied, so its encoded form is not kept.
const ENCODED_META_MAX: usize = 1 << 10;

/// Frames about presence between two nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Frame {
    /// A version vector, with those of its replicas that are down, and for how long.
    Versions {
        versions: Vec<(usize, VersionEntry)>,
        down: Vec<(Replica, Duration)>,
        last: bool,
    },
    VersionsRequest,
    Delta {
        shard: usize,
        delta: Delta,
    },
    DeltaRequest {
        shard: usize,
        request: DeltaRequest,
    },
    Adopt {
        ticket: u64,
        entries: Vec<HandoverEntry>,
        last: bool,
    },
    Adopted {
        ticket: u64,
        entries: u64,
    },
    Mark {
        ticket: u64,
        after_adoptions: bool,
    },
    Applied {
        ticket: u64,
        after_adoptions: bool,
    },
}

/// Nothing of the frame was applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum CodecError {
    /// The link is closed.
    #[error("invalid protobuf: {0}")]
    Protobuf(String),
    /// The content is invalid, or from a newer version.
    #[error("invalid {0}")]
    Bad(&'static str),
}

impl From<prost::DecodeError> for CodecError {
    fn from(error: prost::DecodeError) -> Self {
        Self::Protobuf(error.to_string())
    }
}

/// The encoded forms of a shard's latest own claims, without counter and topic. Peers at different
/// counters receive different deltas, and share these bytes.
#[derive(Debug, Default)]
pub(super) struct EncodedClaims(Vec<Option<(Claim, Vec<u8>)>>);

impl EncodedClaims {
    fn put(&mut self, DeltaEntry { counter, claim, .. }: &DeltaEntry, out: &mut Vec<u8>) {
        if claim.meta().len() > ENCODED_META_MAX {
            return put_claim(claim, out);
        }
        self.0.resize(ENCODED_CLAIMS, None);
        match &mut self.0[*counter as usize % ENCODED_CLAIMS] {
            Some((known, bytes)) if known == claim => out.extend_from_slice(bytes),
            place => {
                let start = out.len();
                put_claim(claim, out);
                *place = Some((claim.clone(), out[start..].to_vec()));
            }
        }
    }
}

fn put_claim(claim: &Claim, out: &mut Vec<u8>) {
    encode_entry(0, 0, claim).encode_raw(out);
}

/// Like `encode`, for a delta of this node's own operations.
pub(super) fn encode_own(shard: usize, delta: &Delta, claims: &mut EncodedClaims) -> Bytes {
    let fits = delta.adds.len() <= ENCODED_CLAIMS;
    let delta = encode_delta(shard, delta, |entry, out| {
        if fits { claims.put(entry, out) } else { put_claim(&entry.claim, out) }
    });
    pb::StateFrame { kind: Some(pb::state_frame::Kind::Delta(delta)) }.encode_to_vec().into()
}

pub(super) fn encode(frame: Frame) -> Bytes {
    use pb::state_frame::Kind as K;
    let kind = match frame {
        Frame::Versions { versions, down, last } => K::Rows(encode_versions(versions, down, last)),
        Frame::VersionsRequest => K::RowsWanted(pb::RowsWanted {}),
        Frame::Delta { shard, delta } => {
            K::Delta(encode_delta(shard, &delta, |entry, out| put_claim(&entry.claim, out)))
        }
        Frame::DeltaRequest { shard, request } => K::Wanted(pb::DeltaWanted {
            replica: Some(replica_id(&request.replica)),
            shard: small(shard),
            from: request.from,
            whole: request.is_full,
        }),
        Frame::Adopt { ticket, entries, last } => {
            let mut topics = Topics::default();
            let entries = entries.iter().map(|handed| pb::AdoptEntry {
                entry: Some(encode_entry(0, topics.index(&handed.topic), &handed.claim)),
                remaining_ms: millis(handed.remaining),
            });
            let entries = entries.collect();
            K::Adopt(pb::Adopt { ticket, topics: topics.names, entries, last })
        }
        Frame::Adopted { ticket, entries } => K::Adopted(pb::Adopted { ticket, entries }),
        Frame::Mark { ticket, after_adoptions } => K::Mark(pb::Mark { ticket, after_adoptions }),
        Frame::Applied { ticket, after_adoptions } => {
            K::Applied(pb::Applied { ticket, after_adoptions })
        }
    };
    pb::StateFrame { kind: Some(kind) }.encode_to_vec().into()
}

pub(super) fn decode(payload: Bytes, hasher: &TopicHasher) -> Result<Frame, CodecError> {
    use pb::state_frame::Kind as K;
    Ok(match pb::StateFrame::decode(payload)?.kind.ok_or(CodecError::Bad("kind"))? {
        K::Rows(rows) => decode_versions(rows)?,
        K::RowsWanted(_) => Frame::VersionsRequest,
        K::Delta(delta) => decode_delta(delta, hasher)?,
        K::Wanted(wanted) => Frame::DeltaRequest {
            shard: shard(wanted.shard)?,
            request: DeltaRequest {
                replica: replica(wanted.replica)?,
                from: counter(wanted.from)?,
                is_full: wanted.whole,
            },
        },
        K::Adopt(adopt) => {
            let topics = Names::new(adopt.topics, hasher);
            let entry = |one: pb::AdoptEntry| {
                let entry = one.entry.ok_or(CodecError::Bad("entry"))?;
                let topic = topics.get(entry.topic)?;
                let remaining = age(one.remaining_ms);
                Ok(HandoverEntry { topic, claim: decode_claim(&entry)?, remaining })
            };
            let entries =
                adopt.entries.into_iter().map(entry).collect::<Result<_, CodecError>>()?;
            Frame::Adopt { ticket: adopt.ticket, entries, last: adopt.last }
        }
        K::Adopted(pb::Adopted { ticket, entries }) => Frame::Adopted { ticket, entries },
        K::Mark(pb::Mark { ticket, after_adoptions }) => Frame::Mark { ticket, after_adoptions },
        K::Applied(pb::Applied { ticket, after_adoptions }) => {
            Frame::Applied { ticket, after_adoptions }
        }
    })
}

fn encode_versions(
    versions: Vec<(usize, VersionEntry)>,
    down: Vec<(Replica, Duration)>,
    last: bool,
) -> pb::Rows {
    let mut replicas: Vec<pb::ReplicaRows> = Vec::new();
    let mut at: HashMap<Replica, usize> = HashMap::new();
    let down: HashMap<Replica, Duration> = down.into_iter().collect();
    for (shard, version) in versions {
        let index = *at.entry(version.replica).or_insert_with_key(|replica| {
            replicas.push(pb::ReplicaRows {
                replica: Some(replica_id(replica)),
                shards: Vec::new(),
                down_ms: down.get(replica).copied().map(millis),
            });
            replicas.len() - 1
        });
        replicas[index].shards.push(pb::ShardRow {
            shard: small(shard),
            counter: version.counter,
            digest: version.digest,
            unsettled: !version.settled,
        });
    }
    pb::Rows { replicas, last }
}

fn decode_versions(rows: pb::Rows) -> Result<Frame, CodecError> {
    let (mut versions, mut down) = (Vec::new(), Vec::new());
    for of in rows.replicas {
        let replica = replica(of.replica)?;
        if of.shards.len() > SHARDS {
            return Err(CodecError::Bad("number of shards"));
        }
        if let Some(ms) = of.down_ms {
            down.push((replica.clone(), age(ms)));
        }
        for row in of.shards {
            versions.push((
                shard(row.shard)?,
                VersionEntry {
                    replica: replica.clone(),
                    counter: counter(row.counter)?,
                    digest: row.digest,
                    settled: !row.unsettled,
                },
            ));
        }
    }
    Ok(Frame::Versions { versions, down, last: rows.last })
}

fn age(ms: u64) -> Duration {
    Duration::from_millis(ms).min(AGE_MAX)
}

fn encode_delta(
    shard: usize,
    delta: &Delta,
    mut put_claim: impl FnMut(&DeltaEntry, &mut Vec<u8>),
) -> pb::StateDelta {
    let (mut topics, mut entries) = (Topics::default(), Vec::new());
    let mut ranges = Vec::with_capacity(delta.adds.len());
    for entry in &delta.adds {
        let (start, topic) = (entries.len(), topics.index(&entry.topic));
        // Protobuf merges two parts of a message.
        pb::StateEntry { counter: entry.counter, topic, ..Default::default() }
            .encode_raw(&mut entries);
        put_claim(entry, &mut entries);
        ranges.push(start..entries.len());
    }
    let entries = Bytes::from(entries);
    let adds = ranges.into_iter().map(|range| entries.slice(range)).collect();
    let remove = |removal: &Removal| pb::StateRemove {
        counter: removal.counter,
        because: removal
            .because
            .as_ref()
            .map(|dot| pb::Dot { replica: Some(replica_id(&dot.actor)), counter: dot.counter }),
        given_up: removal.untracked.map(|untracked| pb::GivenUp {
            session: Bytes::copy_from_slice(&untracked.session.0),
            at: Some(encode_stamp(untracked.at)),
            presence: untracked.presence,
        }),
    };
    let (whole, first, last) = match delta.kind {
        Kind::Interval => (false, false, false),
        Kind::FullState { first, last } => (true, first, last),
    };
    pb::StateDelta {
        replica: Some(replica_id(&delta.replica)),
        shard: small(shard),
        from: delta.from,
        to: delta.to,
        topics: topics.names,
        adds,
        removes: delta.removes.iter().map(remove).collect(),
        whole,
        first,
        last,
        down_ms: delta.down_for.map(millis),
    }
}

fn decode_delta(delta: pb::StateDelta, hasher: &TopicHasher) -> Result<Frame, CodecError> {
    let shard = shard(delta.shard)?;
    let topics = Names::new(delta.topics, hasher);
    let entry = |one: Bytes| {
        let one = pb::StateEntry::decode(one)?;
        let topic = topics.get(one.topic)?;
        if shard_of(&topic) != shard {
            return Err(CodecError::Bad("shard of a topic"));
        }
        Ok(DeltaEntry { counter: counter(one.counter)?, topic, claim: decode_claim(&one)? })
    };
    let removal = |one: pb::StateRemove| {
        let because = one.because.map(|dot| {
            Ok::<_, CodecError>(Dot {
                actor: replica(dot.replica)?,
                counter: counter(dot.counter)?,
            })
        });
        let untracked = one.given_up.map(|one| {
            let session = session(&one.session)?;
            let at = one.at.map(decode_stamp).ok_or(CodecError::Bad("time of an untrack"))?;
            Ok::<_, CodecError>(UntrackRecord { session, at, presence: one.presence })
        });
        let (because, untracked) = (because.transpose()?, untracked.transpose()?);
        Ok(Removal { counter: counter(one.counter)?, because, untracked })
    };
    let kind = if delta.whole {
        Kind::FullState { first: delta.first, last: delta.last }
    } else {
        Kind::Interval
    };
    let delta = Delta {
        replica: replica(delta.replica)?,
        from: counter(delta.from)?,
        to: counter(delta.to)?,
        adds: delta.adds.into_iter().map(entry).collect::<Result<_, CodecError>>()?,
        removes: delta.removes.into_iter().map(removal).collect::<Result<_, CodecError>>()?,
        kind,
        down_for: delta.down_ms.map(age),
    };
    Ok(Frame::Delta { shard, delta })
}

fn encode_entry(counter: u64, topic: u32, claim: &Claim) -> pb::StateEntry {
    let session = claim.session();
    let id = claim.id();
    pb::StateEntry {
        counter,
        topic,
        key: Bytes::copy_from_slice(claim.key().as_bytes()),
        id: if *id == *session.text() {
            Bytes::new()
        } else {
            Bytes::copy_from_slice(id.as_bytes())
        },
        meta: Bytes::copy_from_slice(claim.meta()),
        session: Bytes::copy_from_slice(&session.0),
        epoch: claim.epoch(),
        claim: claim.number(),
        revision: claim.revision(),
        base: claim.base(),
        linger_ms: millis(claim.linger()),
        since_ms: claim.since_ms(),
        asked: Some(encode_stamp(claim.requested())),
    }
}

fn encode_stamp(stamp: RequestStamp) -> pb::Asked {
    pb::Asked { epoch: stamp.epoch, counter: stamp.counter }
}

fn decode_stamp(stamp: pb::Asked) -> RequestStamp {
    RequestStamp { epoch: stamp.epoch, counter: stamp.counter }
}

fn session(bytes: &Bytes) -> Result<SessionId, CodecError> {
    bytes.as_ref().try_into().map(SessionId).map_err(|_| CodecError::Bad("session"))
}

fn text(bytes: &[u8]) -> Result<&str, CodecError> {
    str::from_utf8(bytes).map_err(|_| CodecError::Bad("text"))
}

fn decode_claim(entry: &pb::StateEntry) -> Result<Claim, CodecError> {
    let session = session(&entry.session)?;
    if entry.meta.len() > META_LEN_MAX {
        return Err(CodecError::Bad("length of metadata"));
    }
    let own_id = session.text();
    let fields = Fields {
        key: text(&entry.key)?,
        id: if entry.id.is_empty() { &own_id } else { text(&entry.id)? },
        meta: &entry.meta,
        session,
        epoch: entry.epoch,
        requested: entry
            .asked
            .map_or(RequestStamp { epoch: entry.epoch, counter: 0 }, decode_stamp),
        number: entry.claim,
        revision: entry.revision,
        base: entry.base,
        since_ms: entry.since_ms,
        linger: Duration::from_millis(entry.linger_ms),
    };
    Claim::new(&fields).map_err(|_| CodecError::Bad("key or id"))
}

/// The topics of one frame. Each name is sent once.
#[derive(Debug, Default)]
struct Topics {
    names: Vec<pb::TopicName>,
    index: foldhash::HashMap<Topic, u32>,
}

impl Topics {
    fn index(&mut self, topic: &Topic) -> u32 {
        if let Some(index) = self.index.get(topic) {
            return *index;
        }
        let index = small(self.names.len());
        self.names.push(pb::TopicName {
            namespace: Bytes::copy_from_slice(topic.namespace().as_str().as_bytes()),
            name: Bytes::copy_from_slice(topic.name()),
        });
        self.index.insert(topic.clone(), index);
        index
    }
}

/// The decoded topics of one frame. An invalid topic is an error only for the entries that use it.
struct Names(Vec<Option<Topic>>);

impl Names {
    fn new(names: Vec<pb::TopicName>, hasher: &TopicHasher) -> Self {
        let mut last = Namespace::default();
        let topic = |name: pb::TopicName| {
            if name.namespace != last.as_str() {
                last = Namespace::parse(text(&name.namespace).ok()?).ok()?;
            }
            hasher.binary_topic(&last, &name.name, TOPIC_LEN_CEILING).ok()
        };
        Self(names.into_iter().map(topic).collect())
    }

    fn get(&self, index: u32) -> Result<Topic, CodecError> {
        let topic = usize::try_from(index).ok().and_then(|at| self.0.get(at)?.clone());
        topic.ok_or(CodecError::Bad("topic"))
    }
}

fn replica_id(replica: &Replica) -> pb::ReplicaId {
    pb::ReplicaId { node: replica.name.as_str().to_owned(), incarnation: replica.incarnation.0 }
}

fn replica(id: Option<pb::ReplicaId>) -> Result<Replica, CodecError> {
    let id = id.ok_or(CodecError::Bad("replica"))?;
    let name = NodeName::parse(&id.node).map_err(|_| CodecError::Bad("replica"))?;
    Ok(Replica { name, incarnation: Incarnation(id.incarnation) })
}

fn shard(number: u32) -> Result<usize, CodecError> {
    let shard = usize::try_from(number).ok().filter(|shard| *shard < SHARDS);
    shard.ok_or(CodecError::Bad("shard"))
}

const fn counter(counter: u64) -> Result<u64, CodecError> {
    if counter > COUNTER_MAX { Err(CodecError::Bad("counter")) } else { Ok(counter) }
}

fn small(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
