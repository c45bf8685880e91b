//! Sessions and access control, shared by all client protocols.
//!
//! A front opens an `Attachment` for each connection and does everything through it.
//!
//! - `auth` finds out who a client is and what it may do. `usage` applies the quotas.
//! - `sessions` opens and ends attachments. `lease_sessions` reports those with leases to control.
//! - `requests` checks and carries out what clients send.
//! - `removal` removes a user on all nodes. `instances` reaches those without a link.
//! - `diagnosis` has what operators see of clients.
//!
//! Invariant: no lock is held while an attachment closes or while the node waits for a peer.

mod auth;
mod charging;
mod diagnosis;
pub mod error;
mod instances;
mod lease_sessions;
mod removal;
mod requests;
mod sessions;
mod usage;

use std::collections::HashMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};

pub use auth::context::AuthContext;
pub use auth::{AuthReport, Authenticator, UnreadKeys, bearer};
pub use charging::RateDecision;
pub use diagnosis::clients::{
    ClientFigures, ClientSearch, FOUND_MAX, FoundClient, FoundClients, TopicAccess, without_secret,
};
pub use diagnosis::incidents::{
    ClientName, EndedConnection, Incidents, Refusal, RefusalCounts, RefusalReason, RefusedRequest,
    RequestKind, Requester,
};
pub use diagnosis::reports::{SessionFilter, SessionReport};
pub use diagnosis::view::View;
pub use error::{BadKey, BrokerError, ErrorKind, SessionNotHere};
pub use instances::OtherInstances;
pub use lease_sessions::LeaseSessionGuard;
pub use lease_sessions::reports::report;
pub use removal::{RemoveError, RemoveFailure, RemoveRequest};
pub use requests::changes::TopicChanges;
pub use requests::client_events::{ClientEvent, EventOptions, RepeatableEvents};
pub use requests::groups::Call;
pub use requests::history::HistoryDeletion;
pub use requests::internal::InternalSubscription;
pub use requests::name_steps::NameSteps;
pub use requests::presence::{PendingWatch, TrackRequest, TrackResult, UntrackRequest, Verb};
pub use requests::presence_info::with_info;
pub use requests::presence_requests::{page_text, parse_page};
pub use requests::progress::ProgressTopic;
pub use requests::subscriptions::{ParsedNames, PendingSubscribe, Unsubscribed};
pub use sessions::attachment::{Attachment, PublishOptions};
pub use sessions::departures::DrainSignals;
pub use sessions::disconnect_reason::DisconnectReason;
pub use sessions::open::{ConnectRequest, Welcome};
pub use sessions::reaper::keep_alive_interval;
pub use sessions::servers::{MOVE_MAX, Movable, MoveRequest, ServerReport};
pub use sessions::state::{EventEncoder, EventReceiver, KeepAlive};
pub use usage::{NamespaceCounts, NamespaceWatch};

use sessions::decisions::Input;
use sessions::table::{Directory, Table, apply_effects};
use waxwing_base::types::{NodeName, SessionId, Time};
use waxwing_config::limits::LimitsHandle;
use waxwing_membership::MembershipHandle;
use waxwing_pubsub::Messages;
use waxwing_pubsub::web::{event_of, is_of_channels};
use waxwing_replicator::ReplicatorHandle;
use waxwing_router::{Confirm, DeliveryScope, EnqueuedPublish, Publish, Published, RouterHandle};
use waxwing_runtime::supervise::{Clock, Supervisor, Task};

/// The node's sessions and its authenticator. Cheap to clone.
#[derive(Clone)]
pub struct Broker {
    shared: Arc<BrokerInner>,
}

struct BrokerInner {
    node: NodeName,
    router: RouterHandle,
    replicator: ReplicatorHandle,
    membership: MembershipHandle,
    limits: LimitsHandle,
    supervisor: Supervisor,
    clock: Clock,
    authenticator: Authenticator,
    table: Mutex<Table>,
    next: AtomicU64,
    ready: watch::Sender<bool>,
    /// The value of `ready`, for the hot path.
    is_ready: AtomicBool,
    is_draining: AtomicBool,
    drain_signals: DrainSignals,
    /// Each attachment whose deferred departure is due has a clone.
    finishing: Arc<()>,
    /// Topics with local subscribers, updated once per second. Counting them for every subscribe
    /// costs too much.
    topics: AtomicU64,
    /// Number of events that users and handlers have sent.
    client_events: AtomicU64,
    /// Numbers of requests that a group has received, and of those without a group.
    requests_sent: AtomicU64,
    requests_unserved: AtomicU64,
    removals: OnceLock<removal::RemovalDeps>,
    other_instances: OnceLock<Box<dyn OtherInstances>>,
    /// `None` without a database.
    progress_requests: Mutex<Option<mpsc::Sender<ProgressTopic>>>,
    /// Held while the clients of removed users end. It comes before the lock of the table.
    ending_removed: Mutex<()>,
}

#[derive(Debug, Clone, Copy, Default)]
pub struct SessionCounts {
    pub attached: u64,
    /// The part of `attached` that uses the Redis front.
    pub redis: u64,
    /// The part of `attached` that watches presence over HTTP.
    pub http: u64,
    /// The part of `attached` that uses the port for browsers.
    pub web: u64,
    pub lingering: u64,
}

/// A request to a client to continue on another node.
#[derive(Debug, Clone)]
pub struct GoAway {
    pub reason: String,
    pub grace: Duration,
    /// If empty, clients receive the members that are ready when the GOAWAY is sent.
    pub endpoints: Vec<String>,
}

impl fmt::Debug for Broker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Broker").field("counts", &self.session_counts()).finish_non_exhaustive()
    }
}

impl fmt::Debug for BrokerInner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").field("node", &self.node).finish_non_exhaustive()
    }
}

impl Broker {
    /// Starts the session reaper and registers as the router's session directory.
    pub fn new(
        node: NodeName,
        router: RouterHandle,
        replicator: ReplicatorHandle,
        membership: MembershipHandle,
        limits: LimitsHandle,
        supervisor: &Supervisor,
        authenticator: Authenticator,
    ) -> Self {
        let clock = authenticator.clock();
        let shared = Arc::new(BrokerInner {
            node,
            router,
            replicator,
            membership,
            limits,
            supervisor: supervisor.clone(),
            clock,
            authenticator,
            table: Mutex::default(),
            next: AtomicU64::new(1),
            ready: watch::Sender::new(false),
            is_ready: AtomicBool::new(false),
            is_draining: AtomicBool::new(false),
            drain_signals: DrainSignals::new(supervisor.shutdown()),
            finishing: Arc::default(),
            topics: AtomicU64::new(0),
            client_events: AtomicU64::new(0),
            requests_sent: AtomicU64::new(0),
            requests_unserved: AtomicU64::new(0),
            removals: OnceLock::new(),
            other_instances: OnceLock::new(),
            progress_requests: Mutex::default(),
            ending_removed: Mutex::default(),
        });
        shared.router.set_directory(Arc::new(Directory(Arc::downgrade(&shared))));
        let (reaped, shutdown) = (Arc::downgrade(&shared), supervisor.shutdown().clone());
        let _ = supervisor.spawn_restarting(Task::SessionReaper, move || {
            sessions::reaper::run(reaped.clone(), clock, shutdown.clone())
        });
        Self { shared }
    }

    pub fn node(&self) -> &NodeName {
        &self.shared.node
    }

    /// Publishes for a client without a session, as in a unary call or over HTTP.
    pub async fn publish_once(
        &self,
        auth: &AuthContext,
        topic: &str,
        messages: Messages,
        reach: DeliveryScope,
        confirm: Confirm,
    ) -> Result<Published, BrokerError> {
        let decision = &mut RateDecision::default();
        let publish = self.accepted(auth, topic, messages, (reach, confirm), decision).await?;
        Ok(self.shared.router.publish(publish, self.shared.clock.now()).await?)
    }

    /// The first half of `publish_once` for all nodes. See `RouterHandle::enqueue`. The publishes
    /// of one request share `decision`.
    pub async fn enqueue_once(
        &self,
        auth: &AuthContext,
        topic: &str,
        messages: Messages,
        confirm: Confirm,
        decision: &mut RateDecision,
    ) -> Result<EnqueuedPublish, BrokerError> {
        let delivery = (DeliveryScope::Cluster, confirm);
        let publish = self.accepted(auth, topic, messages, delivery, decision).await?;
        Ok(self.shared.router.enqueue(publish, self.shared.clock.now()).await?)
    }

    /// Publishes for a backend to all subscribers but one session. The cluster confirms the result.
    pub async fn publish_except(
        &self,
        auth: &AuthContext,
        topic: &str,
        messages: Messages,
        exclude: Option<SessionId>,
        decision: &mut RateDecision,
    ) -> Result<EnqueuedPublish, BrokerError> {
        let delivery = (DeliveryScope::Cluster, Confirm::Cluster);
        let publish = self.accepted(auth, topic, messages, delivery, decision).await?;
        let now = self.shared.clock.now();
        Ok(self.shared.router.enqueue(Publish { exclude, ..publish }, now).await?)
    }

    async fn accepted(
        &self,
        auth: &AuthContext,
        name: &str,
        messages: Messages,
        (reach, confirm): (DeliveryScope, Confirm),
        decision: &mut RateDecision,
    ) -> Result<Publish, BrokerError> {
        // The body of a request can arrive long after its token.
        let auth = &*self.authenticator().remaining(auth)?;
        let refuse = |error: &_| self.shared.refuse(auth, RequestKind::Publish, name, error);
        let mut publish = self.checked(auth, name, messages, reach, confirm).inspect_err(refuse)?;
        // A node that starts receives the topic rules while this waits.
        self.until_ready().await;
        let now = self.shared.clock.now();
        self.shared.charge_unless_repeat(auth, &mut publish, decision, now).inspect_err(refuse)?;
        Ok(publish)
    }

    /// Checks the sizes and the right. It charges no rate.
    fn checked(
        &self,
        auth: &AuthContext,
        topic: &str,
        messages: Messages,
        reach: DeliveryScope,
        confirm: Confirm,
    ) -> Result<Publish, BrokerError> {
        let limits = auth.limits(&self.shared.limits);
        let topic = self.shared.router.hasher().topic(auth.namespace(), topic, limits.topic)?;
        for (payload, fields) in messages.iter() {
            check_sizes(payload.len(), fields.len(), &limits)?;
            check_event(event_of(fields))?;
        }
        auth.may_publish(&topic, &messages)?;
        Ok(Publish { topic, messages, exclude: None, reach, confirm, history: None })
    }

    /// Parses `only_node` of a publish: empty for all nodes, `self`, or a node's name.
    pub fn reach(&self, only_node: &str) -> Result<DeliveryScope, BrokerError> {
        match only_node {
            "" => Ok(DeliveryScope::Cluster),
            "self" => Ok(DeliveryScope::Here),
            name if name == self.shared.node.as_str() => Ok(DeliveryScope::Here),
            name => NodeName::parse(name)
                .map(DeliveryScope::Node)
                .map_err(|bad| BrokerError::Invalid(bad.to_string())),
        }
    }

    /// `attached` counts attachments, so an older one that still receives counts too.
    pub fn session_counts(&self) -> SessionCounts {
        let table = self.shared.table.lock();
        SessionCounts {
            attached: table.attachments.len() as u64,
            redis: table.by_front.get("redis").copied().unwrap_or(0),
            http: table.by_front.get("http").copied().unwrap_or(0),
            web: table.by_front.get("web").copied().unwrap_or(0),
            lingering: table.sessions.lingering() as u64,
        }
    }

    /// Lets publishes through. Earlier ones wait, because the node may not know all subscribers
    /// yet.
    pub fn set_ready(&self) {
        self.shared.is_ready.store(true, Ordering::Release);
        self.shared.ready.send_replace(true);
    }

    pub fn is_ready(&self) -> bool {
        self.shared.is_ready.load(Ordering::Acquire)
    }

    /// Waits until the node accepts publishes.
    pub async fn until_ready(&self) {
        self.shared.until_ready().await;
    }

    /// The number of attachments.
    pub fn attached(&self) -> u64 {
        self.shared.table.lock().attachments.len() as u64
    }

    /// Sessions that wait for a resume, and when they end.
    pub fn lingering(&self) -> HashMap<SessionId, Time> {
        self.shared.table.lock().sessions.lingers().collect()
    }

    /// Ends all attachments for this reason.
    pub fn close_all(&self, reason: &str) {
        self.shared.each_attachment(|it| it.end(DisconnectReason::ClosedByNode(reason.to_owned())));
    }

    /// Ends a session of this node, and its older attachments on other nodes.
    pub async fn kill(&self, id: &str) -> Result<(), BrokerError> {
        let unknown = || BrokerError::UnknownSession(id.chars().take(64).collect());
        let session = SessionId::parse(id).ok_or_else(unknown)?;
        let outputs = self.shared.decide(Input::Kill { session });
        if outputs.is_empty() {
            return Err(unknown());
        }
        self.shared.announce(&outputs).await;
        Ok(())
    }
}

/// Refuses an event that would act on the channels of all pages, such as `phx_close`.
pub fn check_event(event: &str) -> Result<(), BrokerError> {
    if is_of_channels(event) { Err(BrokerError::EventReserved) } else { Ok(()) }
}

pub fn check_sizes(
    payload: usize,
    fields: usize,
    limits: &waxwing_config::Limits,
) -> Result<(), BrokerError> {
    if payload > limits.payload {
        return Err(BrokerError::PayloadTooLarge { size: payload, max: limits.payload });
    }
    if fields > limits.headers {
        return Err(BrokerError::HeadersTooLarge { size: fields, max: limits.headers });
    }
    Ok(())
}

impl BrokerInner {
    async fn until_ready(&self) {
        if !self.is_ready.load(Ordering::Acquire) {
            // This cannot fail: `self` owns the sender.
            let _ = self.ready.subscribe().wait_for(|ready| *ready).await;
        }
    }

    /// Waits until the node is ready, or has been alone for `limits.confirm`. A node whose seeds
    /// are all down has no peer that could miss a subscription.
    async fn until_members_known(&self) {
        let alone = async {
            loop {
                tokio::time::sleep(self.limits.get().confirm).await;
                if self.membership.is_alone() {
                    return;
                }
            }
        };
        tokio::select! {
            biased;
            () = self.until_ready() => {}
            () = alone => {}
        }
    }
}
