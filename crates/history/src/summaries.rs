//! A *summary* is a node's answer to a read, without the messages. It comes with the confirmation
//! of a subscribe, so that the read calls only the nodes that have something for the client.
//!
//! A log lacks most topics, and their summaries are equal. So only the first one is sent.
//!
//! Invariant: a summary replaces an answer only if the client needs none of the node's messages,
//! and if it covers each log up to the point from which messages arrive live.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{BoxFuture, Shared};
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::{NodeName, Topic};
use waxwing_pubsub::history::{LogPart, ReadRange, Since, Start};

use super::codec::{self, Call, HeardStart, Read, Reply};
use crate::HistoryService;
use crate::convert::CodecError;

/// Limit for the parts of a summary. It ends before the topic that would exceed it.
const PARTS_MAX: usize = 2_000;
/// The same for its keys.
const KEYS_MAX: usize = 5_000;

/// Ends when the peers have answered the request that goes with a subscribe. `None` if the answers
/// don't settle this node.
pub type Round = Shared<BoxFuture<'static, Option<Arc<Summaries>>>>;

/// The summaries of one round.
#[derive(Debug)]
pub struct Summaries {
    /// Each with its place in the summaries.
    topics: HashMap<Topic, usize>,
    /// `Read::ended` of the request.
    pub(super) ended: Vec<Start>,
    by_peer: HashMap<NodeName, Vec<Arc<[LogPart]>>>,
    /// What the peers know of the nodes whose starts have ended.
    pub(super) heard: Vec<HeardStart>,
}

impl Summaries {
    /// The peer's answer to these reads of a topic. `None` if the peer has to be called.
    pub(super) fn answer<'a>(
        &self,
        peer: &NodeName,
        topic: &Topic,
        mut reads: impl Iterator<Item = &'a ReadRange>,
    ) -> Option<impl Iterator<Item = LogPart>> {
        let parts = self.by_peer.get(peer)?.get(*self.topics.get(topic)?)?;
        let is_enough = reads.all(|wanted| parts.iter().all(|part| answers(part, wanted)));
        is_enough.then(|| {
            parts.iter().cloned().map(|mut part| {
                part.items.more = false;
                part
            })
        })
    }
}

/// Whether the summary of a log shows that the log has no message for this read.
fn answers(summary: &LogPart, wanted: &ReadRange) -> bool {
    let (has_messages, last) = (summary.items.more, summary.items.floor);
    let is_covered =
        wanted.upto.as_ref().is_some_and(|upto| upto.get(summary.start) <= Some(summary.upto))
            || injected_bugs::is(InjectedBug::StaleSummary);
    is_covered
        && match &wanted.since {
            Since::Position(has) => !has_messages || has.get(summary.start) >= Some(last),
            // The floor of such a read depends on its time.
            Since::Time(_) => last == 0,
            Since::Last(_) | Since::Replay { .. } | Since::Latest => !has_messages,
        }
}

/// Whether no log has messages or keys of the topic.
fn is_empty(parts: &[LogPart]) -> bool {
    parts
        .iter()
        .all(|part| !part.items.more && part.items.keys.is_empty() && part.items.unlisted_upto == 0)
}

/// Removes the parts of each empty summary that equals the last empty one with parts.
fn omit_repeated(topics: &mut [Vec<LogPart>]) {
    let state = |LogPart { start, generation, upto, items, is_newer, is_old }: &LogPart| {
        let items = (items.floor, items.has_hidden, items.next, items.is_value_lost, items.highest);
        (*start, *generation, *upto, items, *is_newer, *is_old)
    };
    let mut last: &[LogPart] = &[];
    for parts in topics.iter_mut().filter(|parts| is_empty(parts)) {
        if parts.iter().map(state).eq(last.iter().map(state)) {
            parts.clear();
        } else {
            last = parts;
        }
    }
}

/// Reverses `omit_repeated`. A summary that was sent has at least the part of the node's own log.
fn restore_omitted(topics: Vec<Vec<LogPart>>) -> Vec<Arc<[LogPart]>> {
    let mut last = None;
    let restore = |parts: Vec<LogPart>| {
        if parts.is_empty() {
            return last.clone();
        }
        let parts: Arc<[LogPart]> = parts.into();
        if is_empty(&parts) {
            last = Some(parts.clone());
        }
        Some(parts)
    };
    topics.into_iter().map_while(restore).collect()
}

impl HistoryService {
    /// The encoded request for summaries of these topics, and what `settle_round` fills.
    pub fn request_summaries(&self, topics: Vec<Topic>) -> (Bytes, Summaries) {
        let (places, ended) =
            (topics.iter().cloned().zip(0..).collect(), self.starts_read_from_copies());
        let topics = topics.into_iter().map(|topic| (topic, Since::Last(1))).collect();
        let read = Call::Read(Read { topics, ended: ended.clone(), bytes_max: 0 });
        let summaries =
            Summaries { topics: places, ended, by_peer: HashMap::new(), heard: Vec::new() };
        (codec::call(&read, self.clock.now()), summaries)
    }

    /// The result of a `Round`. The `marked` peers have sent a marker for the request `ticket`.
    pub fn settle_round(
        &self,
        mut summaries: Summaries,
        ticket: u64,
        marked: &BTreeSet<NodeName>,
        answers: impl Iterator<Item = (NodeName, Bytes)>,
    ) -> Option<Arc<Summaries>> {
        for (peer, answer) in answers {
            if let Ok(Reply::Read { topics, heard }) = codec::parse_reply(answer, &self.hasher) {
                summaries.by_peer.insert(peer, restore_omitted(topics));
                summaries.heard.extend(heard);
            }
        }
        let live = self.live_origins();
        let is_settled = self.membership.members().live_peers().all(|it| marked.contains(&it.name))
            && self.registry.history().progress.lock().is_settled(ticket, &live);
        is_settled.then(|| Arc::new(summaries))
    }

    /// Answers a peer's request for a summary.
    pub fn summarize(&self, request: Bytes, may_omit: bool) -> Result<Bytes, CodecError> {
        let Call::Read(read) = codec::parse_call(request, &self.hasher, self.clock.now())? else {
            return Err(CodecError::Bad("call"));
        };
        self.clear_if_forgotten();
        let mut ended = self.starts_over();
        ended.extend(&read.ended);
        let summary = |(topic, _): &(Topic, Since)| {
            let mut parts = self.read_topic_here(topic, &Since::Last(1), 0, &ended);
            for LogPart { items, .. } in &mut parts {
                let newest = items.batches.pop();
                items.keys.extend(newest.as_ref().and_then(|batch| batch.key_use()));
                items.more = newest.is_some();
                items.floor = items.floor.max(newest.map_or(0, |batch| batch.last()));
            }
            parts
        };
        let mut keys = 0;
        let fits = |parts: &Vec<LogPart>| {
            keys += parts.iter().map(|part| part.items.keys.len()).sum::<usize>();
            keys <= KEYS_MAX
        };
        let most = if self.lacks_deletions() { 0 } else { PARTS_MAX / (ended.len() + 1) };
        let topics = read.topics.iter().take(most);
        let mut topics: Vec<_> = topics.map(summary).take_while(fits).collect();
        if may_omit {
            omit_repeated(&mut topics);
        }
        let mut heard = if ended.is_empty() { Vec::new() } else { self.heard_starts() };
        let of_ended = heard.iter().filter(|it| ended.contains(&it.start));
        let nodes: Vec<_> = of_ended.map(|it| it.node.clone()).collect();
        heard.retain(|it| nodes.contains(&it.node));
        Ok(codec::reply(&Reply::Read { topics, heard }))
    }
}

#[cfg(test)]
mod tests {
    use waxwing_pubsub::history::log::TopicItems;

    use super::super::tests::{position, start};
    use super::*;

    #[test]
    fn repeated_empty_summaries_are_omitted_and_restored() {
        // Whether the log has messages of a topic, its floor, and whether its summary is sent.
        let rows = [(false, 0, true), (true, 9, true), (false, 0, false), (true, 9, true)];
        let rows =
            [rows, [(false, 5, true), (false, 5, false), (false, 0, true), rows[2]]].concat();
        let summary = |&(more, floor, _): &(bool, u64, bool)| {
            let items = TopicItems { more, floor, ..TopicItems::default() };
            let (start, generation) = (start(), None);
            vec![LogPart { start, generation, upto: 20, items, is_newer: false, is_old: false }]
        };
        let mut topics: Vec<_> = rows.iter().map(summary).collect();
        let complete = format!("{topics:?}");
        omit_repeated(&mut topics);
        assert!(topics.iter().map(|parts| !parts.is_empty()).eq(rows.iter().map(|row| row.2)));
        assert_eq!(format!("{:?}", restore_omitted(topics)), complete);
    }

    #[test]
    fn summary_answers_only_reads_without_messages() {
        // The log ends at 20. Its last message of the topic, kept or evicted, has the number 10.
        for (has_messages, since, upto, is_answered) in [
            (true, Since::Position(position(10)), Some(20), true),
            (true, Since::Position(position(9)), Some(20), false),
            (true, Since::Position(position(10)), Some(21), false),
            (true, Since::Position(position(10)), None, false),
            (true, Since::Last(5), Some(20), false),
            (false, Since::Last(5), Some(20), true),
            (false, Since::Time(1), Some(20), false),
        ] {
            let items = TopicItems { more: has_messages, floor: 10, ..TopicItems::default() };
            let (start, generation) = (start(), None);
            let part =
                LogPart { start, generation, upto: 20, items, is_newer: false, is_old: false };
            let wanted = ReadRange { since, upto: upto.map(position), most: u32::MAX };
            assert_eq!(answers(&part, &wanted), is_answered, "{has_messages}, {wanted:?}");
        }
    }
}
