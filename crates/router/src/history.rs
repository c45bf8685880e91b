//! History across the cluster: copies of logs, reads from all nodes, and subscribers that catch up.
//!
//! - `calls`: requests between members, and their answers.
//! - `copier`: keeps a copy of this node's log on another node. A confirmed publish waits for it.
//! - `reads`: reads topics from all live nodes, many requests at once. They share results
//!   (`sharing`).
//! - `joins`: gives clients that return what they have missed.
//! - `rounds`: requests markers and `summaries` together with their subscribes.
//! - `catch_up`: does the same for subscribers after a loss, and after a slow phase.
//! - `fill`: puts the messages into mailboxes, for `joins` and `catch_up`.
//! - `ends`: finds the last messages of nodes that are gone.
//! - `learning`: finds the logs of other nodes after this node has started.
//! - `losses`: reports gaps, or lets subscribers read the lost messages.
//! - `upkeep`: ages, limits and marks.
//! - `stamps`: lets later messages of all nodes sort after a confirmed one.
//! - `latest`: announces the values of topics with `latest`.
//! - `deletion`: deletes messages on all nodes.
//! - `storing`: writes logs to a store, and restores them after a restart.
//! - `overlap`: exchanges messages with other instances through the database.
//!
//! `pubsub::history` has the logs. Everything here runs only while a topic has history.

mod calls;
mod catch_up;
pub(super) mod codec;
mod copier;
mod deletion;
mod ends;
mod fill;
mod joins;
mod latest;
mod learning;
mod losses;
mod overlap;
mod reads;
mod report;
mod rounds;
mod sharing;
mod stamps;
mod storing;
mod summaries;
#[cfg(test)]
mod tests;
mod upkeep;

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::OnceCell;
use waxwing_base::history_rules::HistoryRules;
use waxwing_base::types::Topic;
use waxwing_link::LinksHandle;
use waxwing_pubsub::Mailbox;
use waxwing_pubsub::history::Start;
use waxwing_pubsub::registry::KeptPublish;
use waxwing_runtime::log;
use waxwing_runtime::supervise::Task;

use super::{Router, RouterHandle, SharedRun};

pub use self::deletion::DeletionResult;
pub use self::joins::{Join, TopicStart};
pub use self::reads::HistoryPage;
pub use self::report::HistoryReport;

/// How long a confirmed publish waits until a second node has the message.
const COPY_WAIT: Duration = Duration::from_secs(1);
/// No node confirms a message after this time, at any distance. Readers rely on it.
const COPY_MAX: Duration = Duration::from_secs(2);

/// State that the tasks of this module share. The registry owns the logs.
#[derive(Debug, Default)]
pub(super) struct HistoryTasks {
    peers: OnceLock<Arc<dyn calls::PeerCalls>>,
    reads: reads::ReadQueue,
    next_round: Mutex<Option<rounds::NextRound>>,
    pub(crate) copier: copier::CopierState,
    pub(crate) storing: storing::Storing,
    pub(crate) overlap: overlap::Overlap,
    pub(crate) busy_keys: crate::repeats::BusyKeys,
    latest: latest::LatestAnnouncements,
    /// The last result of `MembershipHandle::times_forgotten`.
    times_forgotten: AtomicU64,
    /// A position with a lower number of this node may lack the messages of an unlinked node.
    unlinked_number: AtomicU64,
    /// The same, only for topics that are not stored.
    unrelayed_number: AtomicU64,
    outcomes: report::Outcomes,
    /// Set when positions have gained a start, so that all subscribers need a mark.
    needs_marks: AtomicBool,
    rules_age: upkeep::RulesAge,
    /// Set once this node follows the logs of all members. See `learn_ended_starts`.
    learned: OnceCell<()>,
    /// Lets clients that return at the same time wait together. See `Router::settled`.
    settling: SharedRun<bool>,
    /// Starts whose node and copy are both silent. Joins don't wait for their ends.
    missing_ends: Mutex<BTreeSet<Start>>,
    /// Lets confirmed publishes share a request. See `Router::spread_stamp`.
    spreading: SharedRun<()>,
    /// Mailboxes that `catch_up_all` reads for, by their ids.
    catching_up: Mutex<HashMap<u64, Arc<Mailbox>>>,
}

impl Router {
    /// Starts the tasks. They do nothing until a topic has history.
    fn start_history(self: &Arc<Self>, links: &LinksHandle) {
        links.answer_history_calls(Arc::new(calls::HistoryCallHandler(Arc::downgrade(self))));
        if self.history.peers.set(Arc::new(links.history_caller())).is_err() {
            return;
        }
        let shutdown = self.supervisor.shutdown();
        let (router, ended) = (self.clone(), shutdown.clone());
        self.supervisor
            .spawn_restarting(Task::HistoryCopier, move || router.clone().copy_log(ended.clone()));
        let (router, ended) = (self.clone(), shutdown.clone());
        self.supervisor
            .spawn_restarting(Task::HistoryReads, move || router.clone().read_logs(ended.clone()));
        let (router, ended) = (self.clone(), shutdown.clone());
        self.supervisor.spawn_restarting(Task::HistoryCatchUp, move || {
            router.clone().catch_up_all(ended.clone())
        });
        let (router, ended) = (self.clone(), shutdown.clone());
        self.supervisor.spawn_restarting(Task::HistoryUpkeep, move || {
            router.clone().maintain_history(ended.clone())
        });
    }

    /// Lets the kept messages follow the current rules.
    fn apply_rules(&self, former: &Arc<HistoryRules>) {
        let history = self.registry.history();
        let rules = history.rules.read().now().clone();
        if !Arc::ptr_eq(former, &rules) && history.apply_rules(former, &rules) {
            self.history.latest.begin_again();
        }
    }

    /// Drops all messages if the cluster has forgotten this node. The node has then missed
    /// deletions whose answers did not name it. Call this before any message leaves a log.
    pub(super) fn clear_if_forgotten(&self) {
        let times = self.membership.times_forgotten();
        let history = self.registry.history();
        if self.history.times_forgotten.fetch_max(times, Ordering::AcqRel) < times
            && history.is_on()
        {
            log::warn!(
                "dropped the history of this node: the cluster had forgotten the node, so it may have missed deletions"
            );
            history.clear();
        }
    }

    /// `COPY_WAIT` with the margin for the distance.
    pub(crate) fn copy_limit(&self) -> Duration {
        COPY_MAX.min(COPY_WAIT + self.membership.margin())
    }

    /// Names of the live peers, as batches carry them.
    fn live_origins(&self) -> Vec<Arc<str>> {
        let members = self.membership.members();
        members.live_peers().map(|member| self.peer(&member.name).origin.clone()).collect()
    }
}

impl RouterHandle {
    /// Starts the tasks for topics with history. Call this once, before the first client.
    pub fn start_history(&self, links: &LinksHandle) {
        self.0.start_history(links);
    }

    /// Replaces the rules of all namespaces. They also apply to the messages that are kept already.
    pub fn set_history_rules(&self, rules: HistoryRules) {
        let (registry, history) = (&self.0.registry, self.0.registry.history());
        if !rules.is_empty() {
            history.turn_on();
        }
        // Numbers that only served this node's own checks don't count.
        let next = if self.0.has_published() { registry.next_number() } else { 1 };
        let rules = Arc::new(rules);
        self.0.history.storing.set_rules(&rules);
        let former = history.rules.write().replace(rules, next);
        self.0.apply_rules(&former);
    }

    /// How a publish to this topic is kept. `None` if the topic has no history. `user` is the user
    /// that the publisher's token names.
    pub fn kept(&self, topic: &Topic, user: Option<&str>) -> Option<KeptPublish> {
        let keep = self.0.registry.history().keep(topic)?;
        Some(KeptPublish { keep, user: user.map(Into::into) })
    }
}
