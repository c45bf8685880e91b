//! History across the cluster: copies of logs, reads from all nodes, and subscribers that catch up.
//!
//! A topic has no leader. Each *start* of a node numbers its own messages and appends them to its
//! *log*, which one other node copies. A client's *position* has one number for each start.
//!
//! Suppose that Ann has A7 and B3, and returns to the node C while A is frozen:
//!
//! 1. C has received all of A up to 11, and all of B up to 4. This is the *bound*. Later messages
//!    arrive by themselves, and wait in Ann's mailbox.
//! 2. C reads the topic from all live nodes. B has B4 in its log, and A8 and A10 in its copy of A's
//!    log. A11 has not reached the copy.
//! 3. Ann receives A8, B4 and A10, in the order of their stamps. Her position stops at A10.
//! 4. A continues. Ann's mailbox reads again, and she receives A11.
//!
//! Three rules hold:
//!
//! - A position never passes a message that the client has neither received nor been warned of
//!   (`Evidence` in `pubsub::history::merge`).
//! - A repeat never changes the latest value while a reachable node knows its key, and a reachable
//!   log has had its first message (`value_keys`).
//! - A subscriber's latest value never goes back within the promised order (`extend_to_values` in
//!   `pubsub::history::merge`).
//!
//! docs/internals/history.md has the details and the papers. The modules are:
//!
//! - `calls`: requests between members, and their answers.
//! - `copier`: keeps a copy of this node's log on another node. A confirmed publish waits for it.
//! - `reads`: reads topics from all live nodes, many requests at once. They share results
//!   (`sharing`), and skip nodes whose `summaries` show no message.
//! - `joins`: gives clients that return what they have missed.
//! - `catch_up`: does the same for subscribers after a loss, and after a slow phase.
//! - `fill`: puts the messages into mailboxes, for `joins` and `catch_up`.
//! - `earlier_keys`: teaches this node the idempotency keys that a read does not list.
//! - `ends`: finds the last messages of nodes that are gone.
//! - `learning`: finds the starts that this node has missed.
//! - `used_topics`: lets positions omit the ended starts that had no message on their topic.
//! - `witnesses`: decides whether this node has met enough nodes to prove a read complete.
//! - `wall_clock`: the time of messages, which follows a jump of the host's clock late.
//! - `upkeep`: ages, limits and marks.
//! - `latest`: announces the values of topics with `latest`.
//! - `value_keys`: looks up their idempotency keys.
//! - `deletion`: deletes messages on all nodes.
//! - `storing`: writes logs to a store, and restores them after a restart.
//! - `overlap`: exchanges messages with other instances through the database.
//!
//! `pubsub::history` has the logs, and `peers` lists what this crate needs from the router.
//! Everything here runs only while a topic has history.

mod calls;
mod catch_up;
mod codec;
pub mod convert;
mod copier;
mod deletion;
mod earlier_keys;
mod ends;
mod fill;
mod joins;
mod latest;
mod learning;
mod overlap;
mod peers;
mod reads;
mod report;
mod sharing;
mod storing;
mod summaries;
#[cfg(test)]
mod tests;
mod upkeep;
mod used_topics;
mod value_keys;
mod wall_clock;
mod witnesses;

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use waxwing_base::history_rules::HistoryRules;
use waxwing_base::types::{NodeName, Time, TopicHasher};
use waxwing_config::limits::LimitsHandle;
use waxwing_link::LinksHandle;
use waxwing_membership::MembershipHandle;
use waxwing_pubsub::history::Start;
use waxwing_pubsub::{Mailbox, Origin, Registry};
use waxwing_runtime::log;
use waxwing_runtime::supervise::{Clock, SharedRun, Supervisor, Task};

pub use self::codec::fuzz;
pub use self::deletion::DeletionResult;
pub use self::joins::{Join, TopicStart};
pub use self::overlap::Relayed;
pub use self::peers::Links;
pub use self::reads::HistoryPage;
pub use self::report::HistoryReport;
pub use self::summaries::{Round, Summaries};
pub use self::value_keys::ExpectedKeys;

/// How long a confirmed publish waits until a second node has the message.
const COPY_WAIT: Duration = Duration::from_secs(1);
/// No node confirms a message after this time, at any distance. Readers rely on it.
const COPY_MAX: Duration = Duration::from_secs(2);

/// The parts of a node that history uses.
#[derive(Debug)]
pub struct HistoryDeps {
    pub origin: Arc<Origin>,
    /// Owns the logs.
    pub registry: Arc<Registry>,
    pub hasher: TopicHasher,
    pub membership: MembershipHandle,
    pub links: Weak<dyn Links>,
    pub limits: LimitsHandle,
    pub supervisor: Supervisor,
    pub clock: Clock,
}

/// The tasks of one node for topics with history, and the state that they share.
#[derive(Debug)]
pub struct HistoryService {
    name: NodeName,
    /// The name as batches carry it.
    node: Arc<str>,
    origin: Arc<Origin>,
    registry: Arc<Registry>,
    hasher: TopicHasher,
    membership: MembershipHandle,
    links: Weak<dyn Links>,
    limits: LimitsHandle,
    supervisor: Supervisor,
    clock: Clock,
    wall_clock: wall_clock::WallClock,
    peers: OnceLock<Arc<dyn calls::PeerCalls>>,
    reads: reads::ReadQueue,
    copier: copier::CopierState,
    storing: storing::Storing,
    overlap: overlap::Overlap,
    latest: latest::LatestAnnouncements,
    expected_keys: value_keys::KeyIndex,
    learned_keys: earlier_keys::LearnedKeys,
    subscribers: Subscribers,
    learning: learning::Learning,
    witnesses: witnesses::Witnesses,
    outcomes: report::Outcomes,
    rules_age: upkeep::RulesAge,
    /// See `set_memory_limit`.
    memory_limit: AtomicU64,
    /// The last result of `MembershipHandle::times_forgotten`.
    times_forgotten: AtomicU64,
}

/// What `joins`, `catch_up` and `ends` share.
#[derive(Debug, Default)]
struct Subscribers {
    /// A position with a lower number of this node may lack the messages of an unlinked node.
    unlinked_number: AtomicU64,
    /// The same, only for topics that are not stored.
    unrelayed_number: AtomicU64,
    /// The live peers at the last call of `note_returns`.
    live: Mutex<BTreeSet<Arc<str>>>,
    /// Set when positions have gained a start, so that all subscribers need a mark.
    needs_marks: AtomicBool,
    /// Lets clients that return at the same time wait together. See `settled`.
    settling: SharedRun<bool>,
    /// Starts whose node and copy are both silent. Joins don't wait for their ends.
    missing_ends: Mutex<BTreeSet<Start>>,
    /// See `note_doubt`.
    has_doubt: Notify,
    /// Mailboxes that `catch_up_all` reads for, by their ids.
    catching_up: Mutex<HashMap<u64, Arc<Mailbox>>>,
    /// See `with_backlogs`.
    has_backlogs: watch::Sender<bool>,
    absences: Mutex<peers::Absences>,
}

impl HistoryService {
    pub fn new(deps: HistoryDeps) -> Arc<Self> {
        let HistoryDeps { origin, registry, hasher, membership, links, limits, supervisor, clock } =
            deps;
        Arc::new(Self {
            name: membership.me().name,
            node: origin.name.clone(),
            origin,
            registry,
            hasher,
            membership,
            links,
            limits,
            supervisor,
            clock,
            wall_clock: wall_clock::WallClock::new(storing::codec::Moment::of(clock)),
            peers: OnceLock::new(),
            reads: reads::ReadQueue::default(),
            copier: copier::CopierState::default(),
            storing: storing::Storing::default(),
            overlap: overlap::Overlap::default(),
            latest: latest::LatestAnnouncements::default(),
            expected_keys: value_keys::KeyIndex::default(),
            learned_keys: earlier_keys::LearnedKeys::default(),
            subscribers: Subscribers::default(),
            learning: learning::Learning::new(clock.now()),
            witnesses: witnesses::Witnesses::default(),
            outcomes: report::Outcomes::default(),
            rules_age: upkeep::RulesAge::default(),
            memory_limit: AtomicU64::new(u64::MAX),
            times_forgotten: AtomicU64::new(0),
        })
    }

    /// Starts the tasks. They do nothing until a topic has history. Call this once, before the
    /// first client.
    pub fn start(self: &Arc<Self>, links: &LinksHandle) {
        links.answer_history_calls(Arc::new(calls::HistoryCallHandler(Arc::downgrade(self))));
        self.start_with(Arc::new(links.history_caller()));
    }

    fn start_with(self: &Arc<Self>, peers: Arc<dyn calls::PeerCalls>) {
        if self.peers.set(peers).is_ok() {
            self.spawn(Task::HistoryCopier, Self::copy_log);
            self.spawn(Task::HistoryReads, Self::serve_reads);
            self.spawn(Task::HistoryCatchUp, Self::catch_up_all);
            self.spawn(Task::HistoryUpkeep, Self::maintain);
        }
    }

    /// Runs a task until the shutdown, and again after a panic.
    fn spawn<F>(self: &Arc<Self>, task: Task, run: impl Fn(Arc<Self>) -> F + Send + Sync + 'static)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let (service, links) = (self.clone(), self.links());
        self.supervisor.spawn_restarting(task, move || {
            let links = links.clone();
            let (shutdown, work) =
                (service.supervisor.shutdown().clone(), Box::pin(run(service.clone())));
            async move {
                shutdown.run_until_cancelled(work).await;
                drop(links);
            }
        });
    }

    /// Replaces the rules of all namespaces. They also apply to the messages that are kept already.
    pub fn set_rules(&self, rules: HistoryRules) {
        let history = self.registry.history();
        if !rules.is_empty() {
            history.turn_on();
        }
        // Numbers that only served this node's own checks don't count.
        let next = if self.links().has_published() { self.registry.next_number() } else { 1 };
        let rules = Arc::new(rules);
        self.storing.set_rules(&rules);
        let former = history.rules.write().replace(rules.clone(), next);
        self.registry.note_rules(rules.differences(&former).as_deref());
        self.apply_rules(&former);
    }

    /// Lets the kept messages follow the current rules.
    fn apply_rules(&self, former: &Arc<HistoryRules>) {
        let history = self.registry.history();
        let rules = history.rules.read().now().clone();
        if !Arc::ptr_eq(former, &rules) {
            history.apply_rules(former, &rules);
            self.note_new_latest();
        }
    }

    fn note_new_latest(&self) {
        if self.registry.history().take_new_latest() {
            self.latest.begin_again();
        }
    }

    /// Drops all messages if the cluster has forgotten this node. The node has then missed
    /// deletions whose answers did not name it. Call this before any message leaves a log.
    ///
    /// A node that stores on its disk keeps them, as after a stop: the answers have named it, and
    /// the notes of its peers have the deletions.
    pub fn clear_if_forgotten(&self) {
        let times = self.membership.times_forgotten();
        let history = self.registry.history();
        if self.times_forgotten.fetch_max(times, Ordering::AcqRel) >= times || !history.is_on() {
            return;
        }
        if self.storing.is_on_disk() {
            self.request_all_notes();
        } else {
            log::warn!(
                "dropped the history of this node: the cluster had forgotten the node, so it may have missed deletions"
            );
            history.clear();
        }
    }

    /// Wakes the tasks that pass a new message on.
    #[inline]
    pub fn on_appended(&self, has_peers: bool, store: bool) {
        if has_peers {
            self.copier.appended.notify_one();
        }
        if store {
            self.storing.wake();
        }
    }

    /// Waits for the second copy of this node's message, and for the store if its topic has
    /// `store`. `since` is the time of the publish. Returns whether it is copied, and whether it is
    /// stored.
    pub async fn confirm(&self, last: u64, store: bool, since: Time) -> (bool, bool) {
        let copied = async {
            let (copied, limit) =
                (self.registry.history().acks.acknowledged(last), self.copy_limit());
            // If the process was paused, the others may have taken the message for unconfirmed.
            tokio::time::timeout(limit, copied).await == Ok(true)
                && self.clock.now() - since <= limit
        };
        let (is_copied, is_written) =
            tokio::join!(copied, async { store && self.until_written(last).await });
        // If all nodes stop, the message is gone, and the next start would not know it.
        let is_copied = is_copied && (!store || is_written || !self.storing.hides_loss());
        let has_copy = is_copied || is_written && self.until_next_copy(last).await;
        (is_copied, is_written && self.survives_restore(last, has_copy).await)
    }

    /// The keeper may have died, and `stored` needs the copy of the next one.
    async fn until_next_copy(&self, last: u64) -> bool {
        let copied = self.registry.history().acks.acknowledged(last);
        !self.has_slow_peer() && tokio::time::timeout(COPY_MAX, copied).await == Ok(true)
    }

    /// `COPY_WAIT` with the margin for the distance.
    fn copy_limit(&self) -> Duration {
        COPY_MAX.min(COPY_WAIT + self.membership.margin())
    }
}
