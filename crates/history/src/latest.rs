//! Announces the values of topics with `latest`, so that all logs drop the values before them.
//!
//! A node announces its own log, and its copies of starts that have ended. It sends each member the
//! topics that have changed since its last call, with their stamps.
//!
//! Invariant: only a message that two nodes have supersedes another one, unless the node is alone.
//! A node that stores topics also waits for its store. Otherwise a power cut could lose the
//! message, and keep the stamp that hides the earlier value.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::join_all;
use parking_lot::Mutex;
use waxwing_base::types::Replica;
use waxwing_membership::{Member, MemberState};
use waxwing_pubsub::history::log::LatestStamps;
use waxwing_pubsub::history::{SecondCopy, Start};
use waxwing_runtime::supervise::SharedRun;

use super::codec::Call;
use crate::HistoryService;

/// What the members have received.
#[derive(Debug, Default)]
pub(super) struct LatestAnnouncements {
    /// For each log and member, the number up to which the member has the stamps.
    sent: Mutex<BTreeMap<(Start, Replica), u64>>,
    begins_again: AtomicBool,
    /// The last announcement of all topics has left out a member that was joining.
    has_left_out: AtomicBool,
    run: SharedRun<bool>,
}

impl LatestAnnouncements {
    /// The next announcement covers all topics.
    pub(super) fn begin_again(&self) {
        self.begins_again.store(true, Ordering::Relaxed);
    }

    /// A member that joins sends copies of its restored logs before it has the stamps. Those copies
    /// can have replaced values, so all members receive the stamps once more after it has joined.
    fn prepare(&self, has_joining: bool) {
        let is_repeated = !has_joining && self.has_left_out.load(Ordering::Relaxed);
        if self.begins_again.swap(false, Ordering::Relaxed) || is_repeated {
            self.sent.lock().clear();
            self.has_left_out.store(has_joining, Ordering::Relaxed);
        }
    }
}

impl HistoryService {
    /// Sends all live members, and this node, the stamps that they lack. Returns whether further
    /// messages wait for the store.
    pub(super) async fn announce_latest(&self) -> bool {
        let has_latest = self.registry.history().rules.read().now().has_latest();
        has_latest && self.latest.run.begin_or_join(self.announce_logs()).await
    }

    async fn announce_logs(&self) -> bool {
        let history = self.registry.history();
        let mut starts = vec![history.start()];
        starts.extend(history.copies.lock().held().filter(|it| it.is_closed).map(|it| it.start));
        let members = self.membership.members();
        // A member that joins may have yet to restore its values.
        let all = || members.live_peers().chain(members.me());
        let is_joining = |it: &Member| it.state == MemberState::Joining;
        self.latest.prepare(all().any(is_joining));
        let mut live: Vec<_> = all().filter(|it| !is_joining(it)).map(Member::replica).collect();
        let is_current =
            |(start, member): &(Start, Replica)| starts.contains(start) && live.contains(member);
        self.latest.sent.lock().retain(|key, _| is_current(key));
        let mut has_unstored = false;
        for start in starts {
            let confirmed = self.confirmed_end(start);
            let end = self.stored_end(start).map_or(confirmed, |stored| stored.min(confirmed));
            has_unstored |= end < confirmed;
            self.announce_log(start, end, &mut live).await;
        }
        has_unstored
    }

    /// Removes members that don't answer from `members`. They receive the rest in the next round.
    async fn announce_log(&self, start: Start, end: u64, members: &mut Vec<Replica>) {
        let sent = &self.latest.sent;
        let has = |member: &Replica| {
            sent.lock().get(&(start, member.clone())).copied().unwrap_or_default()
        };
        while let Some(after) = members.iter().map(has).min().filter(|after| *after < end) {
            let stamps = self.latest_after(start, after, end);
            let Some(LatestStamps { topics, upto }) = stamps.filter(|it| it.upto > after) else {
                return;
            };
            let call = (!topics.is_empty()).then_some(Call::Latest(topics));
            let announce = async |member: &Replica| {
                if has(member) < upto && self.send_latest(member, call.as_ref()).await {
                    sent.lock().insert((start, member.clone()), upto);
                }
            };
            join_all(members.iter().map(|member| announce(member))).await;
            members.retain(|member| has(member) >= upto);
            tokio::task::yield_now().await;
        }
    }

    /// Returns whether the member has received the call, if there is one.
    async fn send_latest(&self, member: &Replica, call: Option<&Call>) -> bool {
        match call {
            None => true,
            Some(call) if member.name == self.name => {
                self.answer_call(&member.name, call.clone());
                true
            }
            Some(call) => self.call_in_time(&member.name, call).await.is_ok(),
        }
    }

    /// The number up to which the messages of a log are confirmed by a copy, or need none.
    fn confirmed_end(&self, start: Start) -> u64 {
        let history = self.registry.history();
        if start != history.start() {
            return history.copies.lock().upto(start).unwrap_or_default();
        }
        match history.acks.get() {
            SecondCopy::Alone => history.own.lock().upto(),
            SecondCopy::Incomplete => 0,
            SecondCopy::Upto(upto) => upto,
        }
    }

    /// `None` if this node no longer has the copy.
    fn latest_after(&self, start: Start, after: u64, upto: u64) -> Option<LatestStamps> {
        let history = self.registry.history();
        if start == history.start() {
            return Some(history.own.lock().latest_after(after, upto));
        }
        history.copies.lock().log(start).map(|(log, _)| log.latest_after(after, upto))
    }
}
