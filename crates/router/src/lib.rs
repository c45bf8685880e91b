//! Delivers published messages across the cluster. It connects `pubsub` with the links.
//!
//! - A message goes once to each member with interest, and to no other member.
//! - A subscription is acknowledged when every live member has applied this node's interest, or
//!   after a second. The answer has the number of members that confirmed.
//! - If messages of a peer may have been lost, their possible recipients get a gap. For topics with
//!   history, they get the messages instead (`history`).

mod busy_topics;
mod codec;
pub mod fuzz;
mod groups;
mod history;
mod interest;
mod large_topics;
mod link_credit;
mod links;
mod mailboxes;
mod names;
mod pacer;
mod page_sessions;
mod peer;
mod peers;
mod pending_requests;
mod publish;
mod repeats;
mod reports;
mod sessions;
mod source;
mod subscribe;
#[cfg(test)]
mod tests;
mod unkept;
mod watch;
mod watched_topics;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tokio::sync::Notify;
use waxwing_base::counters::Counters;
use waxwing_base::types::{ClusterName, NodeName, SessionId, TopicHasher};
use waxwing_config::limits::LimitsHandle;
use waxwing_history::{HistoryDeps, HistoryService};
use waxwing_link::{LinkHandler, PostponedPresences};
use waxwing_membership::MembershipHandle;
use waxwing_pubsub::gap::GapCounts;
use waxwing_pubsub::history::{Stamp, Start};
use waxwing_pubsub::interest::LocalInterest;
use waxwing_pubsub::{Mailbox, Origin, Registry};
use waxwing_runtime::supervise::{Clock, SharedRun, Supervisor, Task};

use self::groups::{GroupDeps, GroupRouter};
use self::mailboxes::MailboxSurvey;
pub use self::mailboxes::SlowMailbox;
use self::peers::Peers;
use self::pending_requests::{PeerRequests, SyncRequest};

pub use self::busy_topics::BusyTopic;
pub use self::groups::{GroupReport, GroupTotals, Inbox, REPLY_TO, ReplyAddress, Served, TIMEOUT};
pub use self::names::SilentMember;
pub use self::page_sessions::{AnnouncedSession, PageLookup, PageProbe, PageState};
pub use self::publish::{
    Confirm, DeliveryScope, EnqueuedPublish, MemberTrace, Publish, PublishError, Published,
};
pub use self::reports::{RouterReport, TopicReport};
pub use self::subscribe::{Confirmed, InactiveSubscriptions, SubscriptionObserver};
pub use waxwing_history::{
    DeletionResult, ExpectedKeys, HistoryPage, HistoryReport, Join, TopicStart,
};

/// Longest time that a publisher waits for receivers that are over half full and still drain.
pub const PACE_MAX: Duration = Duration::from_millis(5);

/// Whether a session is known, and its highest epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SessionKnown {
    pub known: bool,
    pub epoch: u64,
}

/// A session started, moved to another node, or ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SessionMoved {
    pub session: SessionId,
    pub epoch: u64,
    /// The older attachment continues to receive messages.
    pub overlap: bool,
    /// The client closed the session.
    pub ended: bool,
}

/// The local session table. The router calls it when a peer reports where a session is.
pub trait SessionDirectory: Send + Sync + 'static {
    /// Ends attachments of a lower epoch. Returns what this node knows of the session.
    fn moved(&self, moved: SessionMoved) -> SessionKnown;
    fn probe_page(&self, probe: PageProbe) -> (SessionKnown, PageState);
}

#[derive(Debug, Clone)]
pub struct RouterConfig {
    pub cluster: ClusterName,
    pub name: NodeName,
}

#[derive(Debug, Clone)]
pub struct RouterHandle(Arc<Router>);

/// The router of one node.
///
/// Lock order: a subscriber's subscriptions, then a topic's stripe, then the locks of
/// `pubsub::history`, then the list of peers, then a peer's `state`, then its `send_queue` or
/// `interest`, then this node's `interest` or `Peers::topics`. A mailbox's lock is always the
/// innermost. So a function that holds a lock of a peer, or the list of peers, must not lock a
/// stripe. The replicator's locks come after a peer's `state`.
pub struct Router {
    this: Weak<Router>,
    config: RouterConfig,
    hasher: TopicHasher,
    membership: MembershipHandle,
    limits: LimitsHandle,
    clock: Clock,
    registry: Arc<Registry>,
    /// Stays the same until the process ends, also if the node gets another incarnation. So the ids
    /// of one process always belong together.
    origin: Arc<Origin>,
    interest: Arc<Mutex<LocalInterest>>,
    /// The version of `interest` that the links were last woken for.
    announced: AtomicU64,
    /// Whether peers need the changed counts of `interest` at the next tick.
    are_counts_due: AtomicBool,
    pacer: pacer::Pacer,
    new_pages: page_sessions::NewPages,
    peers: Arc<Peers>,
    /// Mailboxes of attachments.
    mailboxes: RwLock<waxwing_pubsub::mailbox::MailboxList>,
    mailbox_ids: AtomicU64,
    /// Notified when a confirmation, a link or a member changes.
    progress: Notify,
    /// Like `progress`, but only for the last confirmation that a subscribe needs.
    confirmed_by_all: Notify,
    /// Notified when `interest` has counts to announce.
    stale_counts: Notify,
    requests: PeerRequests,
    link_credit: link_credit::LinkCredit,
    /// Requests for markers, with their numbers as results.
    sync: SharedRun<u64>,
    name_queries: names::NameQueries,
    supervisor: Supervisor,
    directory: OnceLock<Arc<dyn SessionDirectory>>,
    observer: OnceLock<Arc<dyn SubscriptionObserver>>,
    postponed: OnceLock<Weak<dyn PostponedPresences>>,
    has_published: AtomicBool,
    published: Counters<1>,
    /// The gaps that `count_gaps` has taken from mailboxes.
    gaps: Mutex<GapCounts>,
    survey: Mutex<MailboxSurvey>,
    busy_topics: busy_topics::BusyTopics,
    groups: GroupRouter,
    busy_keys: repeats::BusyKeys,
    history: Arc<HistoryService>,
    history_links: history::HistoryLinks,
}

impl std::fmt::Debug for Router {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Router").field("config", &self.config).finish_non_exhaustive()
    }
}

impl Router {
    /// Starts the router. Its watcher task runs until the supervisor's shutdown.
    pub fn start(
        config: RouterConfig,
        membership: MembershipHandle,
        limits: LimitsHandle,
        supervisor: &Supervisor,
        clock: Clock,
    ) -> RouterHandle {
        let incarnation = membership.me().incarnation;
        // Without random numbers, message ids are only as unique as incarnations.
        let random = getrandom::u64().unwrap_or_default();
        let origin = Arc::new(Origin::new(&config.name, incarnation).apart(random));
        let (registry, hasher) =
            (Arc::new(Registry::new(origin.start())), TopicHasher::new(&config.cluster));
        let (interest, peers) = (Arc::default(), Arc::default());
        let router = Arc::new_cyclic(|this: &Weak<Self>| Self {
            this: this.clone(),
            history: HistoryService::new(HistoryDeps {
                origin: origin.clone(),
                registry: registry.clone(),
                hasher: hasher.clone(),
                membership: membership.clone(),
                links: this.clone(),
                limits: limits.clone(),
                supervisor: supervisor.clone(),
                clock,
            }),
            groups: GroupRouter::new(GroupDeps {
                origin: origin.clone(),
                hasher: hasher.clone(),
                registry: registry.clone(),
                interest: Arc::clone(&interest),
                peers: Arc::clone(&peers),
                effects: this.clone(),
                clock,
            }),
            hasher,
            config,
            membership,
            limits,
            clock,
            registry,
            origin,
            interest,
            announced: AtomicU64::new(0),
            are_counts_due: AtomicBool::new(false),
            pacer: pacer::Pacer::default(),
            new_pages: page_sessions::NewPages::default(),
            peers,
            mailboxes: RwLock::default(),
            mailbox_ids: AtomicU64::new(1),
            progress: Notify::new(),
            confirmed_by_all: Notify::new(),
            stale_counts: Notify::new(),
            requests: PeerRequests::default(),
            link_credit: link_credit::LinkCredit::default(),
            sync: SharedRun::default(),
            name_queries: names::NameQueries::default(),
            supervisor: supervisor.clone(),
            directory: OnceLock::new(),
            observer: OnceLock::new(),
            postponed: OnceLock::new(),
            has_published: AtomicBool::new(false),
            published: Counters::default(),
            gaps: Mutex::default(),
            survey: Mutex::default(),
            busy_topics: busy_topics::BusyTopics::default(),
            busy_keys: repeats::BusyKeys::default(),
            history_links: history::HistoryLinks::default(),
        });
        let shutdown = supervisor.shutdown().clone();
        let watched = router.clone();
        supervisor.spawn_restarting(Task::InterestAnnouncer, move || {
            watched.clone().watch(shutdown.clone())
        });
        RouterHandle(router)
    }

    fn me(&self) -> Arc<Self> {
        self.this.upgrade().expect("the caller holds the router")
    }

    fn next_mailbox(&self) -> u64 {
        self.mailbox_ids.fetch_add(1, Ordering::Relaxed)
    }

    fn has_published(&self) -> bool {
        self.has_published.load(Ordering::Acquire)
    }

    /// `limits.confirm` with the margin for the distance.
    fn confirm_limit(&self) -> Duration {
        self.limits.get().confirm + self.membership.margin()
    }

    /// See `RouterHandle::sync`.
    async fn sync(&self) -> u64 {
        let run = async {
            let request = self.queue_sync(None);
            self.wake_links();
            let ticket = request.request.number;
            request.answered_by(self.confirm_limit()).await;
            ticket
        };
        self.sync.begin_or_join(run).await
    }

    /// Requests a marker from all linked peers. With a stamp, they observe it and reply at once
    /// instead. The caller wakes the links.
    fn queue_sync(&self, stamp: Option<Stamp>) -> SyncRequest {
        let (request, mut recipients) = (self.requests.syncs.issue(), Vec::new());
        let frame = codec::control(&codec::Control::Sync { ticket: request.number, stamp });
        for peer in self.peers.all().iter() {
            if let Some(up) = &peer.state.lock().inward
                && up.source.queue(frame.clone())
                && !peer.is_slow()
            {
                request.expect(&peer.name);
                recipients.push(peer.name.clone());
            }
        }
        SyncRequest { request, recipients }
    }
}

impl RouterHandle {
    /// The handler for the frames of links.
    pub fn link_handler(&self) -> Arc<dyn LinkHandler> {
        self.0.clone()
    }

    pub fn hasher(&self) -> &TopicHasher {
        &self.0.hasher
    }

    /// Sets the local session table. Call this once, before the first link.
    pub fn set_directory(&self, directory: Arc<dyn SessionDirectory>) {
        let _ = self.0.directory.set(directory);
    }

    /// What the ids of this node's messages begin with.
    pub fn start(&self) -> Start {
        self.0.origin.start()
    }

    /// The id of one of this node's messages, with 26 characters.
    pub fn message_id(&self, number: u64) -> String {
        self.0.origin.id_string(number)
    }

    /// Waits until everything that linked peers had queued for this node before the call was
    /// delivered, or until the confirm limit. A session that moves to another node must wait for
    /// this before it closes its old attachment. Messages that were published before its new
    /// subscription may still be on their way to the old one.
    ///
    /// Returns the number of the request. `Progress::is_settled` returns whether all have answered
    /// it.
    pub async fn sync(&self) -> u64 {
        self.0.sync().await
    }
}

/// Waits until the slow receiver has drained to half, at most for `PACE_MAX`.
pub async fn pace(slow: Arc<Mailbox>) {
    let _ = tokio::time::timeout(PACE_MAX, slow.half_empty()).await;
}
