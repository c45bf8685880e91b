//! The ends of logs that this node may not have received completely.
//!
//! - A node that dies may have published messages that this node never got, although they were
//!   confirmed. Its keeper has them.
//! - A node that lives may have lost messages on their way to this node, or did not know of a new
//!   subscription in time (`Progress::doubt`). It has them itself.
//!
//! In both cases, this node requests the topics that have messages after the last number that has
//! certainly arrived. The subscribers of these topics catch up. Until then, no client that returns
//! gets its answer.
//!
//! A node that was only silent may come back. Its next batch continues where the copy ended.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use waxwing_base::types::{NodeName, Time};
use waxwing_pubsub::history::Start;
use waxwing_pubsub::history::copies::{End, Tail};
use waxwing_pubsub::history::log::NewerTopics;
use waxwing_pubsub::history::progress::{LateStart, UnreadEnd};
use waxwing_pubsub::{Gap, GapReason};
use waxwing_runtime::supervise::YieldBudget;

use super::codec::{Call, Reply};
use crate::HistoryService;

/// Number of topics in an answer.
pub(super) const TOPICS_MAX: usize = 10_000;

/// How long a node may take to apply this node's interest. Later attempts follow, and other ends
/// must not wait for it.
const APPLIED_MAX: Duration = Duration::from_millis(500);

/// The result of a search for the copy of a start that has ended.
#[derive(Debug)]
enum CopyLookup {
    /// The node with this name has the copy that counts.
    By(NodeName, Tail),
    /// No copy has ever counted, so no message was confirmed.
    Never,
    /// The copy that counts is gone too. Outdated ones go up to this number.
    Lost(u64),
    /// A node has not answered.
    Unknown,
}

impl HistoryService {
    /// Reads all unread ends, each for itself. Returns whether there were any of live nodes.
    pub(super) async fn read_ends(&self) -> bool {
        let live = self.live_origins();
        let ends = self.registry.history().progress.lock().unread_ends(&live);
        let is_unread = |start: &Start| ends.iter().any(|end| end.start == *start && !end.is_live);
        self.subscribers.missing_ends.lock().retain(is_unread);
        if ends.iter().any(|end| end.late.is_some()) {
            // A position from after this call shows that its client may have later messages.
            self.close_ended_copies();
        }
        join_all(ends.iter().map(|end| self.read_end(end, &live))).await;
        ends.iter().any(|end| end.is_live)
    }

    /// Whether subscribers have yet to read messages that a link or a dead node has lost.
    pub fn has_unread_loss(&self) -> bool {
        let live = self.live_origins();
        self.registry.history().progress.lock().has_unread_loss(&live)
    }

    /// Reads the end of one start, if that is possible already. A live node must first have applied
    /// this node's interest. A copy must be the one that counts. If there is no such copy and the
    /// node is gone, the subscribers get a gap.
    async fn read_end(&self, end: &UnreadEnd, live: &BTreeSet<Arc<str>>) {
        let upto = if end.is_live {
            self.read_live_end(end).await
        } else if self.is_returning(end) {
            None
        } else {
            let found = match self.find_copy(end.start, end.upto).await {
                // The copy may have moved to another node during the search.
                CopyLookup::Lost(_) => self.find_copy(end.start, end.upto).await,
                found => found,
            };
            // A live node has started again.
            let is_gone = || live.contains(&end.node) || self.links().is_gone(&end.node);
            if matches!(found, CopyLookup::Lost(_)) && !is_gone() {
                self.subscribers.missing_ends.lock().insert(end.start);
                return;
            }
            if self.registry.has_keys() && self.lose_keys(end, &found).await.is_none() {
                return;
            }
            match found {
                CopyLookup::By(holder, tail) => self.catch_up_from(&holder, end, tail).await,
                CopyLookup::Never => Some(0),
                CopyLookup::Lost(upto) => {
                    self.set_missing(end.start, &end.node, 1, self.clock.now());
                    self.links().report_lost_history(&lost(end, GapReason::MemberLost));
                    Some(upto)
                }
                CopyLookup::Unknown => None,
            }
        };
        if let Some(upto) = upto {
            let mut progress = self.registry.history().progress.lock();
            progress.end_is_read(end, upto, self.clock.now());
            self.subscribers.needs_marks.fetch_or(end.late.is_some(), Ordering::Relaxed);
        }
    }

    /// Whether the start's link works again, although its node is not yet listed as live.
    fn is_returning(&self, end: &UnreadEnd) -> bool {
        self.silent_members().iter().any(|name| *name.as_str() == *end.node)
            && self.recent_starts().contains(&end.start)
    }

    /// Lets through the repeats of messages that no copy has. `None` if a node has not answered.
    async fn lose_keys(&self, end: &UnreadEnd, found: &CopyLookup) -> Option<()> {
        let copied = match found {
            CopyLookup::By(holder, _) if *holder == self.name => {
                self.registry.history().copies.lock().upto(end.start)?
            }
            CopyLookup::By(holder, _) => {
                let asked = self.ask_for_copy(holder, end.start, &end.node);
                tokio::time::timeout(self.answer_limit(), asked).await.ok()?.ok()??
            }
            CopyLookup::Never | CopyLookup::Lost(_) => 0,
            CopyLookup::Unknown => return None,
        };
        self.registry.lose_keys_after(end.start, copied);
        Some(())
    }

    /// Returns up to which number the end is read.
    async fn read_live_end(&self, end: &UnreadEnd) -> Option<u64> {
        let (peer, links) = (NodeName::parse(&end.node).ok()?, self.links());
        // What the node publishes after its answer then arrives by itself.
        let applied = links.until_applied(Some(&peer));
        tokio::time::timeout(APPLIED_MAX + self.membership.margin(), applied).await.ok()?;
        let tail = self.tail(&peer, end.start, end.upto).await?;
        // After a restart, the node may have a copy of its former log, or nothing.
        let is_own = tail.generation.is_none() && tail.topics.upto >= end.upto;
        // The log may have evicted messages that wait in a backlog.
        if is_own && !links.has_backlogs() {
            self.catch_up_from(&peer, end, tail).await
        } else {
            None
        }
    }

    async fn tail(&self, node: &NodeName, start: Start, after: u64) -> Option<Tail> {
        let call = Call::Tail { start, after };
        let reply = if *node == self.name {
            self.answer_call(node, call)
        } else {
            self.call_in_time(node, &call).await.ok()?
        };
        match reply {
            Reply::Tail(tail) => Some(tail),
            _ => None,
        }
    }

    async fn find_copy(&self, start: Start, after: u64) -> CopyLookup {
        let call = Call::Tail { start, after };
        let mut replies = self.call_all(&call, self.answer_limit()).await;
        let me = &self.name;
        replies.push((me.clone(), Ok(self.answer_call(me, call))));
        let (mut tails, mut has_all) = (Vec::new(), true);
        for (node, reply) in replies {
            match reply {
                Ok(Reply::Tail(tail)) => tails.push((node, tail)),
                _ if self.membership.members().get(&node).is_some_and(|it| it.network.is_slow) => {
                    has_all = false
                }
                _ => return CopyLookup::Unknown,
            }
        }
        let heard = tails.iter().map(|(_, tail)| tail.heard).max().unwrap_or_default();
        let longest = tails.iter().map(|(_, tail)| tail.topics.upto).fold(after, u64::max);
        match tails.into_iter().max_by_key(|(_, tail)| (tail.generation, tail.topics.upto)) {
            _ if heard == 0 && has_all => CopyLookup::Never,
            Some((node, tail)) if tail.generation >= Some(heard.max(1)) => {
                CopyLookup::By(node, tail)
            }
            _ if has_all => CopyLookup::Lost(longest),
            _ => CopyLookup::Unknown,
        }
    }

    /// Lets the subscribers of all topics in the end catch up. `tail` is the first answer of the
    /// node with the log. Returns up to which number the log goes.
    async fn catch_up_from(&self, node: &NodeName, end: &UnreadEnd, mut tail: Tail) -> Option<u64> {
        let mut budget = YieldBudget::new(self.clock);
        if tail.is_restored && end.late != Some(LateStart::Forgotten) {
            self.links().report_unstored_history(&lost(end, GapReason::MemberLost));
        }
        // The floor of a late start can be from before all subscriptions.
        let (mut after, mut is_reported) = (end.upto, end.late.is_some());
        loop {
            let NewerTopics { topics, upto, more, floor } = tail.topics;
            if floor > end.upto && !is_reported {
                // Messages of other topics are no longer kept.
                self.links().report_lost_history(&lost(end, GapReason::Link));
                is_reported = true;
            }
            for (topic, last) in &topics {
                budget.next(async { self.registry.catch_up_to(end.start, topic, *last) }).await;
            }
            if !more {
                return Some(upto);
            }
            if upto <= after {
                return None;
            }
            after = upto;
            tail = self.tail(node, end.start, after).await?;
        }
    }

    /// No live node has a log of the start with at least this generation.
    pub(super) fn set_missing(
        &self,
        start: Start,
        node: &Arc<str>,
        generation: u64,
        ended_at: Time,
    ) {
        let noticed = self.notice();
        self.registry
            .history()
            .copies
            .lock()
            .set_missing(start, node, generation, ended_at, noticed);
    }

    /// Lets the positions from before this call differ from later ones.
    pub(super) fn notice(&self) -> End {
        End { number: self.registry.take_number(), at: self.clock.now() }
    }
}

/// A gap for messages behind the part of a log that this node has.
fn lost(end: &UnreadEnd, reason: GapReason) -> Gap {
    Gap::possible(Some(end.node.clone()), reason)
}
