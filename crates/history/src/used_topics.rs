//! Lists the topics of starts that have ended, so that the positions of other topics can omit them.
//! Otherwise each restart would lengthen each position for the age of its topic.
//!
//! Invariant: a start is listed only after its node is ready again, and from the logs of all live
//! nodes. If a longer log appears later, positions have the start until it is listed again.

use std::sync::Arc;

use waxwing_membership::MemberState;
use waxwing_pubsub::history::Start;
use waxwing_pubsub::history::copies::Tail;
use waxwing_pubsub::history::progress::UsedTopics;

use crate::HistoryService;
use crate::codec::{Call, Reply};
use crate::upkeep::UPKEEP_INTERVAL;

impl HistoryService {
    /// Never returns.
    pub(super) async fn list_used_topics(&self) {
        let (history, mut ticks) = (self.registry.history(), self.clock.ticks(UPKEEP_INTERVAL));
        loop {
            ticks.tick().await;
            let starts = history.progress.lock().without_used();
            for (start, node) in starts {
                if !self.is_ready_after(start, &node) {
                    continue;
                }
                let Some(tails) = self.all_topics_of(start).await else { break };
                let used = self.used_topics(start, &tails);
                history.progress.lock().set_used(start, used);
            }
        }
    }

    /// Whether the node is ready, with a later start.
    fn is_ready_after(&self, start: Start, node: &Arc<str>) -> bool {
        let members = self.membership.members();
        let member = members.iter().find(|it| *it.name.as_str() == **node);
        member.filter(|it| it.state == MemberState::Ready).is_some_and(|it| {
            let own = it.me.then(|| self.registry.history().start());
            own.or_else(|| self.links().start_of(it)) > Some(start)
        })
    }

    /// The answers of all live nodes. `None` if one is missing.
    async fn all_topics_of(&self, start: Start) -> Option<Vec<Tail>> {
        let call = Call::Tail { start, after: 0 };
        let replies = self.call_all(&call, self.answer_limit()).await;
        let replies = replies.into_iter().map(|(_, reply)| reply.ok());
        let tail = |reply| if let Some(Reply::Tail(tail)) = reply { Some(tail) } else { None };
        replies.chain([Some(self.answer_call(&self.name, call))]).map(tail).collect()
    }

    fn used_topics(&self, start: Start, tails: &[Tail]) -> UsedTopics {
        let copies = self.registry.history().copies.lock();
        let own = copies.log(start).map(|(log, _)| log.coverage().clone()).unwrap_or_default();
        drop(copies);
        // Only the holder of a restored log knows which topics that covers.
        let is_covered = !own.is_complete() || !tails.iter().any(|it| it.is_restored);
        let upto = tails.iter().map(|it| it.topics.upto).max().unwrap_or_default();
        UsedTopics { hashes: hashes(tails).filter(|_| is_covered), coverage: own, upto }
    }
}

/// `None` if the copy that counts is missing, or if a log has topics that it does not list.
fn hashes(tails: &[Tail]) -> Option<Vec<u64>> {
    let heard = tails.iter().map(|it| it.heard).max()?;
    let has_log = heard == 0 || tails.iter().any(|it| it.generation >= Some(heard));
    let has_all = tails.iter().all(|it| !it.topics.more && it.topics.floor == 0);
    let topics = tails.iter().flat_map(|it| &it.topics.topics);
    let mut hashes = Vec::from_iter(topics.map(|(topic, _)| topic.hash64()));
    hashes.sort_unstable();
    hashes.dedup();
    (has_log && has_all).then_some(hashes)
}
