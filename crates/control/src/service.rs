//! Runs control on this node: opens the store, joins or starts a group, and gives the rest of the
//! node access to the replicated state.
//!
//! - `reconcile` repeatedly starts, joins or leaves a group, and runs the leader's tasks.
//! - `writer` joins waiting changes into one log entry.
//! - `backup` saves a fresh copy of the state.
//! - `cluster_view` provides the members of the cluster.
//! - `convergence` decides whether a copy or a vote is on its way.
//! - `rivals` lets only one of two groups grant leases.
//! - `formats` changes the format of the state, once all members read the new one.
//! - `removals` stores which users are removed.
//! - `rpc_handler` answers other members.
//!
//! Invariant: a store belongs to one group at a time, and the group changes only under the store's
//! lock. Reading the state never waits for that lock.

mod backup;
mod cluster_view;
mod convergence;
mod formats;
mod init;
mod reconcile;
mod removals;
mod reopen;
mod rivals;
mod rpc_handler;
mod view;
mod writer;

use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::BoxFuture;
use parking_lot::{Mutex, RwLock};
use tokio::sync::{mpsc, oneshot, watch};
use waxwing_base::types::{ClusterName, NodeName};
use waxwing_link::CallHandler;
use waxwing_runtime::files;
use waxwing_runtime::supervise::{Clock, Shutdown};

use super::model::{Answer, Batch, Change, Command, ControlState, GroupId, MemberAt};
use super::raft::calls::{ProposalError, RpcTransport};
use super::raft::group_config::keeps_vote;
use super::raft::leader_tasks::Members as _;
use super::raft::store::{Changed, FILE, StateReader, Store, StoreError};
use super::raft::types::RaftId;
use super::raft::{Group, GroupReport};
use formats::KnownFormats;
use writer::PendingProposal;

pub use backup::Backup;
pub use cluster_view::ClusterView;
pub use formats::FormatError;
pub use init::BootstrapError;
pub use removals::RemovalError;
pub use view::{MemberView, Role};

pub use super::raft::bootstrap::WaitReason;
pub use super::raft::store::ChangeCursor;

/// Limit for waiting changes. Further changes are refused.
const WAITING_MAX: usize = 4_096;
/// How long a change waits for a leader and a quorum. An election takes less.
pub const QUORUM_WAIT_MAX: Duration = Duration::from_millis(2_500);

/// Configuration of control on this node.
#[derive(Debug, Clone)]
pub struct ControlConfig {
    pub cluster: ClusterName,
    pub name: NodeName,
    /// `None` keeps everything in memory, where it ends with the process.
    pub data_dir: Option<PathBuf>,
    pub has_seeds: bool,
    /// `cluster.expect`, or 0 if it is not set. It follows `cluster.expect_file`.
    pub expect: Arc<AtomicUsize>,
}

/// Control on this node. Run `run` and `write` as tasks.
#[derive(Debug, Clone)]
pub struct Control {
    shared: Arc<ControlInner>,
}

/// Access to control for the rest of the node. Cheap to clone.
#[derive(Debug, Clone)]
pub struct ControlHandle {
    shared: Arc<ControlInner>,
}

struct ControlInner {
    config: ControlConfig,
    transport: Arc<dyn RpcTransport>,
    cluster_view: ClusterView,
    clock: Clock,
    /// Held during each change of the group. `None` while a failed store is reopened.
    store: tokio::sync::Mutex<Option<Store>>,
    current: RwLock<CurrentGroup>,
    /// The reader of a node that never had a group.
    empty_state: StateReader,
    changed: Changed,
    status: Mutex<GroupStatus>,
    known_formats: Mutex<KnownFormats>,
    /// The other written groups that this node has seen with a live member.
    rival_groups: Mutex<BTreeSet<GroupId>>,
    /// An operator has requested `control init`.
    init: AtomicBool,
    /// The node has dropped its store, and has not joined a group since.
    rejoins: AtomicBool,
    wake: tokio::sync::Notify,
    proposal_sender: mpsc::Sender<PendingProposal>,
    proposals: tokio::sync::Mutex<mpsc::Receiver<PendingProposal>>,
}

/// State of this node relative to the group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GroupStatus {
    /// The node has no group yet.
    Waiting(WaitReason),
    Member,
    /// The node is a member, but there is another group, and both were written to.
    Clash(GroupId),
}

/// State of control on this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControlReport {
    pub id: RaftId,
    pub durable: bool,
    pub status: GroupStatus,
    /// `None` if the node has no group.
    pub group: Option<GroupReport>,
    /// Format in which the group stores its state.
    pub format: u16,
    pub namespaces: u64,
    pub keys: u64,
    pub leases: u64,
    /// The copy or vote that is on its way, as text for people.
    pub awaited: Option<String>,
}

impl fmt::Debug for ControlInner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").field("name", &self.config.name).finish_non_exhaustive()
    }
}

/// Opens the store in the data directory, or creates it. Call it early, so that a bad store stops
/// the node before it does anything else.
pub fn open_store(config: &ControlConfig) -> Result<Store, StoreError> {
    let id = random_u64().map_err(|why| StoreError::Open {
        path: config.data_dir.clone().unwrap_or_default(),
        why,
    })?;
    match &config.data_dir {
        Some(dir) => Store::open(&dir.join(FILE), &config.cluster, id),
        None => Store::in_memory(&config.cluster, id),
    }
}

fn random_u64() -> Result<u64, String> {
    getrandom::u64().map_err(|error| format!("no random numbers: {error}"))
}

fn opened(store: &mut Option<Store>) -> anyhow::Result<&mut Store> {
    store.as_mut().context("control's store has failed and is being reopened")
}

fn new_group() -> anyhow::Result<GroupId> {
    let (high, low) = (random_u64(), random_u64());
    let (high, low) = (high.map_err(anyhow::Error::msg)?, low.map_err(anyhow::Error::msg)?);
    Ok(GroupId((u128::from(high) << 64 | u128::from(low)).to_be_bytes()))
}

impl Control {
    /// Joins the group of the store, if it has one.
    pub async fn start(
        config: ControlConfig,
        store: Store,
        transport: Arc<dyn RpcTransport>,
        cluster_view: ClusterView,
        clock: Clock,
    ) -> anyhow::Result<Self> {
        let (proposal_sender, proposals) = mpsc::channel(WAITING_MAX);
        let identity = store.identity().clone();
        let shared = Arc::new(ControlInner {
            config,
            transport,
            cluster_view,
            clock,
            current: RwLock::new(CurrentGroup::new(identity.raft_id)),
            store: tokio::sync::Mutex::new(Some(store)),
            empty_state: StateReader::default(),
            changed: Changed::default(),
            status: Mutex::new(GroupStatus::Waiting(WaitReason::Settling)),
            known_formats: Mutex::default(),
            rival_groups: Mutex::default(),
            init: AtomicBool::new(false),
            rejoins: AtomicBool::new(false),
            wake: tokio::sync::Notify::new(),
            proposal_sender,
            proposals: tokio::sync::Mutex::new(proposals),
        });
        {
            let mut store = shared.store.lock().await;
            shared.resume(opened(&mut store)?).await?;
        }
        shared.publish();
        Ok(Self { shared })
    }

    pub fn handle(&self) -> ControlHandle {
        ControlHandle { shared: self.shared.clone() }
    }

    /// Handles the calls of other members.
    pub fn rpc_handler(&self) -> Arc<dyn CallHandler> {
        Arc::new(rpc_handler::RaftRpcHandler(Arc::downgrade(&self.shared)))
    }

    /// Keeps this node in a group until the shutdown. See `reconcile`.
    pub fn run(self, shutdown: Shutdown) -> BoxFuture<'static, ()> {
        // The box keeps `node` from compiling this task again.
        Box::pin(async move {
            reconcile::run(self.shared, shutdown).await;
        })
    }

    /// Writes the submitted changes until the shutdown.
    pub fn write(self, shutdown: Shutdown) -> BoxFuture<'static, ()> {
        // The box keeps `node` from compiling this task again.
        Box::pin(async move {
            writer::run(&self.shared, shutdown).await;
        })
    }
}

impl ControlInner {
    fn group(&self) -> Option<Group> {
        self.current.read().group.clone()
    }

    /// Runs `work` outside the worker threads, because it waits for the store's file.
    fn write_store<T>(&self, work: impl FnOnce() -> T) -> T {
        files::call_in_place(&self.config.data_dir.clone().unwrap_or_default().join(FILE), work)
    }

    /// Runs the group that the store has joined.
    async fn start_group(&self, store: &mut Store) -> anyhow::Result<Group> {
        self.rejoins.store(false, Ordering::Release);
        let transport = self.transport.clone();
        let group = Group::start(store, transport, self.clock, self.changed.clone()).await?;
        self.current.write().set(store.identity().raft_id, Some(group.clone()));
        self.changed.send_replace(());
        Ok(group)
    }

    /// Joins the group `id` and runs it. Returns the current group if the node already has one.
    async fn join(&self, id: GroupId, me: RaftId) -> anyhow::Result<Option<Group>> {
        let mut store = self.store.lock().await;
        if let Some(group) = self.group() {
            return Ok(Some(group));
        }
        let store = opened(&mut store)?;
        if store.identity().raft_id != me {
            return Ok(None);
        }
        // The store belongs to another group, which this node could not run yet.
        if store.identity().group.is_some_and(|current| current != id) && !store.is_blank() {
            return Ok(None);
        }
        self.write_store(|| store.join(id))?;
        let group = self.start_group(store).await?;
        self.publish();
        self.wake.notify_one();
        Ok(Some(group))
    }

    /// Drops the store's content after its group has ended, and takes a new id.
    async fn forget(&self, ended: GroupId) -> anyhow::Result<()> {
        let mut store = self.store.lock().await;
        if self.group().map(|group| group.id()) != Some(ended) {
            return Ok(());
        }
        let store = opened(&mut store)?;
        let id = random_u64().map_err(anyhow::Error::msg)?;
        let group = self.current.read().group.clone();
        if let Some(group) = group {
            group.stop().await;
        }
        self.write_store(|| store.forget(id))?;
        self.current.write().set(id, None);
        self.changed.send_replace(());
        self.publish();
        Ok(())
    }

    /// Starts a new group from `state`, with this node as the only voter. The store loses its
    /// earlier content.
    async fn recover(&self, by: &str, mut state: ControlState) -> anyhow::Result<GroupId> {
        let mut store = self.store.lock().await;
        let store = opened(&mut store)?;
        let (id, group) = (random_u64().map_err(anyhow::Error::msg)?, new_group()?);
        let at_ms = self.clock.unix_ms();
        let change = Change::Recover { group, at_s: at_ms / 1_000 };
        let batch = Batch { at_ms, commands: vec![Command { by: by.into(), change }] };
        if let Some(Answer::Refused(why)) = state.apply(&batch).answers.0.first() {
            anyhow::bail!("{why}");
        }
        if let Some(group) = self.group() {
            group.stop().await;
        }
        let member = self.cluster_view.own_raft_member(self.is_durable());
        self.write_store(|| store.recover((id, member), group, &state))?;
        self.current.write().set(id, None);
        self.start_group(store).await?;
        self.publish();
        self.wake.notify_one();
        Ok(group)
    }

    fn publish(&self) {
        let current = self.current.read().clone();
        let group = current.group.as_ref().map(reconcile::group_info);
        let has_copy = current.group.as_ref().is_some_and(|group| group.reader().has_joined());
        let is_fresh = current.group.as_ref().is_some_and(Group::is_fresh);
        self.cluster_view.publish(current.id, self.is_durable(), group, has_copy, is_fresh);
    }

    const fn is_durable(&self) -> bool {
        self.config.data_dir.is_some()
    }

    fn reader(&self) -> StateReader {
        self.current.read().reader().unwrap_or(&self.empty_state).clone()
    }
}

impl ControlHandle {
    /// The newest state that this node has applied. Empty if the node never had a group.
    pub fn state(&self) -> Arc<ControlState> {
        self.shared.reader().state()
    }

    /// Wakes when the state changes, and when the node changes its group.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.shared.changed.subscribe()
    }

    /// The current incarnation of this member.
    pub fn me(&self) -> MemberAt {
        self.shared.cluster_view.me()
    }

    /// Like `submit`, for one change.
    pub async fn change(&self, by: &str, change: Change) -> Result<Answer, ProposalError> {
        let answers = self.submit(vec![Command { by: by.into(), change }]).await?;
        answers.into_iter().next().ok_or_else(|| ProposalError::Unknown("no answer".to_owned()))
    }

    /// Writes the commands in one log entry, together with others that wait. Returns one answer per
    /// command. By then this node has applied them, unless it is far behind. Waits at most
    /// `QUORUM_WAIT_MAX` for a leader and a quorum.
    pub async fn submit(&self, commands: Vec<Command>) -> Result<Vec<Answer>, ProposalError> {
        let (reply, answer) = oneshot::channel();
        let until = self.shared.clock.now() + QUORUM_WAIT_MAX + self.shared.cluster_view.margin();
        let proposal = PendingProposal { commands, until, reply };
        self.shared.proposal_sender.try_send(proposal).map_err(|refused| match refused {
            mpsc::error::TrySendError::Full(_) => ProposalError::TooMuch(format!(
                "{WAITING_MAX} changes are waiting already; try again later"
            )),
            mpsc::error::TrySendError::Closed(_) => {
                ProposalError::Stopped("the node is stopping".to_owned())
            }
        })?;
        answer
            .await
            .unwrap_or_else(|_| Err(ProposalError::Unknown("the node is stopping".to_owned())))
    }

    /// Tries to raise the fencing tokens above those of an earlier instance of the cluster.
    pub async fn raise_tokens(&self, lowest: u64) {
        if let Some(changes) = self.read(|state| state.changes_for_tokens(lowest)) {
            let command = |change| Command { by: "the handover of leases".into(), change };
            let _ = self.submit(changes.map(command).into()).await;
        }
    }

    pub fn report(&self) -> ControlReport {
        let shared = &self.shared;
        let current = shared.current.read().clone();
        let state = self.state();
        let count = |all: usize| all as u64;
        let rival = shared.rivals().groups.into_keys().next();
        ControlReport {
            id: current.id,
            durable: shared.is_durable(),
            status: rival.map_or_else(|| *shared.status.lock(), GroupStatus::Clash),
            group: current.group.as_ref().map(Group::report),
            format: state.format(),
            namespaces: count(state.namespace_count()),
            keys: count(state.key_count()),
            leases: count(state.lease_count()),
            awaited: shared.awaited(),
        }
    }

    pub fn data_dir(&self) -> Option<&std::path::Path> {
        self.shared.config.data_dir.as_deref()
    }

    /// Whether this draining node has a vote that the group moves to another member.
    pub fn can_hand_over_vote(&self) -> bool {
        let shared = &self.shared;
        let Some(group) = shared.group().filter(Group::needs_this_vote) else { return false };
        let (seen, me) = (shared.cluster_view.observed_members(), group.report().id);
        !keeps_vote(&group.group_config(), &seen, me, shared.clock.now())
    }

    fn request_init(&self) {
        self.shared.init.store(true, Ordering::Release);
        self.shared.wake.notify_one();
    }
}

#[derive(Debug, Clone)]
struct CurrentGroup {
    id: RaftId,
    group: Option<Group>,
    /// State of the group or store before the current one. The node reads it until the current
    /// group has applied as much. A state that lacks entries would look as if keys were revoked.
    earlier: Option<(GroupId, StateReader)>,
}

impl CurrentGroup {
    const fn new(id: RaftId) -> Self {
        Self { id, group: None, earlier: None }
    }

    /// Changes the node's id and group.
    fn set(&mut self, id: RaftId, group: Option<Group>) {
        self.drop_outdated();
        let before = std::mem::replace(&mut self.group, group);
        if self.earlier.is_none() {
            self.earlier = before.map(|before| (before.id(), before.reader().clone()));
        }
        self.id = id;
    }

    /// The newest state. `None` if the node never had a group.
    fn reader(&self) -> Option<&StateReader> {
        let earlier = self.earlier.as_ref().filter(|_| self.reads_earlier());
        earlier.map(|(_, reader)| reader).or_else(|| self.group.as_ref().map(Group::reader))
    }

    /// Frees the earlier state if the node no longer reads it.
    fn drop_outdated(&mut self) {
        if !self.reads_earlier() {
            self.earlier = None;
        }
    }

    fn reads_earlier(&self) -> bool {
        let Some((id, earlier)) = &self.earlier else { return false };
        let Some(group) = &self.group else { return true };
        // Indexes of different groups cannot be compared.
        let needed = if group.id() == *id { earlier.applied() } else { 1 };
        group.reader().applied() < needed
    }
}
