//! A *summary* is a node's answer to a read, without the messages. It comes with the confirmation
//! of a subscribe, so that the read calls only the nodes that have something for the client.
//!
//! Invariant: a summary replaces an answer only if the client needs none of the node's messages,
//! and if it covers each log up to the point from which messages arrive live.

use std::collections::HashMap;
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
    by_peer: HashMap<NodeName, Vec<Vec<LogPart>>>,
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
        marked: &[NodeName],
        answers: impl Iterator<Item = (NodeName, Bytes)>,
    ) -> Option<Arc<Summaries>> {
        for (peer, answer) in answers {
            if let Ok(Reply::Read { topics, heard }) = codec::parse_reply(answer, &self.hasher) {
                summaries.by_peer.insert(peer, topics);
                summaries.heard.extend(heard);
            }
        }
        let live = self.live_origins();
        let is_settled = live.iter().all(|origin| marked.iter().any(|it| *it.as_str() == **origin))
            && self.registry.history().progress.lock().is_settled(ticket, &live);
        is_settled.then(|| Arc::new(summaries))
    }

    /// Answers a peer's request for a summary.
    pub fn summarize(&self, request: Bytes) -> Result<Bytes, CodecError> {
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
        let topics = read.topics.iter().take(PARTS_MAX / (ended.len() + 1));
        let topics = topics.map(summary).take_while(fits).collect();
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
