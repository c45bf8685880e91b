//! This member's part in its Raft group: openraft with a store and a network, and proposals.
//!
//! openraft starts its own tasks. They end with `stop`, or when the store fails, which `report`
//! shows. After a failure the member takes no part in the group, and its state no longer changes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use openraft::error::{ClientWriteError, InitializeError, RaftError};
use openraft::{Config, Raft, SnapshotPolicy};
use parking_lot::Mutex;
use waxwing_base::types::Time;
use waxwing_runtime::supervise::Clock;

use super::calls::{Done, ProposalError, Reply, RpcRequest, RpcTransport, SendError};
use super::group_config::VotersProblem;
use super::lag::Lag;
use super::network::{Failed, Network};
use super::store::{Changed, StateReader, Store};
use super::types::{Ballot, RaftId, RaftMember, TypeConfig};
use crate::codec::{Kind, seal_as};
use crate::model::bounds::COMMANDS_MAX;
use crate::model::command::format_of;
use crate::model::{Batch, Command, GroupId};

const HEARTBEAT_MS: u64 = 100;
/// The heartbeat of a quiet group. A follower starts an election after the leader's lease (1 s) plus
/// `ELECTION_MS`, so after at least 1.7 s.
pub(crate) const QUIET_HEARTBEAT: Duration = Duration::from_millis(500);
/// The lower value is also openraft's time limit for a vote, so it exceeds two round trips of 300
/// ms.
pub(super) const ELECTION_MS: (u64, u64) = (700, 1_000);
/// A leader has lost its quorum if no majority has answered for this long.
const QUORUM_SILENCE_MS: u64 = 1_000;
const QUIET_QUORUM_SILENCE_MS: u64 = 1_400;
/// A follower has lost its leader after this silence. It is longer than an election.
const LEADER_SILENCE_MS: u64 = 2_000;
/// The slowest election after a leader has died, with a split vote.
const ELECTED_WITHIN_MS: u64 = 3_000;
/// A change of the voters takes milliseconds, and a retry takes seconds.
const VOTERS_PROBLEM_AFTER: Duration = Duration::from_secs(20);
/// A proposal that is not applied within this time may still be applied later.
pub(super) const PROPOSE_MAX: Duration = Duration::from_secs(3);
/// Longer than `PROPOSE_MAX`, so that the leader's own limit applies first.
const FORWARD_MAX: Duration = Duration::from_millis(3_500);
/// The proposer waits this long until its own state has the change.
const APPLIED_MAX: Duration = Duration::from_secs(1);

/// Size of one entry. A frame holds several entries.
const ENTRY_BYTES_MAX: usize = 512 << 10;
const SNAPSHOT_EVERY: u64 = 2_000;
const LOG_KEPT: u64 = 500;

#[derive(Debug, thiserror::Error)]
pub enum GroupError {
    #[error("the store has not joined a group")]
    NoGroup,
    #[error("openraft: {0}")]
    Raft(String),
}

/// Cheap to clone.
#[derive(Clone)]
pub struct Group {
    pub(super) shared: Arc<GroupInner>,
}

pub(super) struct GroupInner {
    pub(super) raft: Raft<TypeConfig>,
    pub(super) network: Network,
    reader: StateReader,
    pub(super) clock: Clock,
    /// Time of the last message from the leader, in milliseconds plus one. 0 means never.
    pub(super) heard: AtomicU64,
    is_quiet: AtomicBool,
    /// Another group of this cluster grants the leases.
    pub(super) grants_no_leases: AtomicBool,
    /// The current problem with the voters, and since when it exists.
    voters_problem: Mutex<Option<(VotersProblem, Time)>>,
    lag: Mutex<Lag>,
    started: Time,
    /// See `Group::confirmed_at`.
    pub(super) confirmed_at: Mutex<Option<Time>>,
    /// A snapshot that arrives in parts. There is only one at a time.
    pub(super) incoming: Mutex<Option<Incoming>>,
    /// The backups that other members read in parts.
    pub(super) outgoing: Mutex<BTreeMap<RaftId, bytes::Bytes>>,
}

pub(super) struct Incoming {
    pub(super) from: RaftId,
    pub(super) vote: Ballot,
    pub(super) snapshot_id: String,
    pub(super) bytes: Vec<u8>,
}

/// State of this member and its group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupReport {
    pub id: RaftId,
    pub group: GroupId,
    pub term: u64,
    pub leader: Option<RaftMember>,
    pub leads: bool,
    /// As far as this member can know. A leader counts the members that answer it. Others check
    /// whether they hear from the leader.
    pub quorum: bool,
    /// A leader with a quorum has recently confirmed that this member's copy lacks nothing.
    pub is_fresh: bool,
    /// The time since that confirmation, or else since this member has started.
    pub unconfirmed_for: Duration,
    pub voter: bool,
    pub applied: u64,
    /// A problem with the voters that has lasted for some time.
    pub voters_problem: Option<VotersProblem>,
    /// The live members whose log lags. Only the leader knows them.
    pub lagging: Vec<String>,
    /// Why this member has stopped, if it has.
    pub stopped: Option<String>,
}

impl std::fmt::Debug for Group {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Group").field("group", &self.shared.network.group).finish_non_exhaustive()
    }
}

fn config() -> Config {
    Config {
        heartbeat_interval: HEARTBEAT_MS,
        election_timeout_min: ELECTION_MS.0,
        election_timeout_max: ELECTION_MS.1,
        install_snapshot_timeout: 60_000,
        max_payload_entries: 64,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(SNAPSHOT_EVERY),
        max_in_snapshot_log_to_keep: LOG_KEPT,
        replication_lag_threshold: 2 * SNAPSHOT_EVERY,
        purge_batch_size: 64,
        ..Config::default()
    }
}

impl Group {
    /// Starts openraft with a store that has joined a group. `changed` wakes the readers of the
    /// state.
    pub fn start(
        store: &mut Store,
        transport: Arc<dyn RpcTransport>,
        clock: Clock,
        changed: Changed,
    ) -> BoxFuture<'_, Result<Self, GroupError>> {
        // Without the box, each crate that awaits this would compile openraft's core again.
        Box::pin(async move {
            let me = store.identity().raft_id;
            let group = store.identity().group.ok_or(GroupError::NoGroup)?;
            let network = Network::new(transport, (group, me), store.durable_progress(), clock);
            let (log, machine, reader) = store.split(changed);
            let config =
                config().validate().map_err(|error| GroupError::Raft(error.to_string()))?;
            let raft = Raft::new(me, Arc::new(config), network.clone(), log, machine).await;
            let raft = raft.map_err(|error| GroupError::Raft(error.to_string()))?;
            let _ = network.metrics.set(raft.metrics());
            let incoming = Mutex::new(None);
            Ok(Self {
                shared: Arc::new(GroupInner {
                    raft,
                    network,
                    reader,
                    clock,
                    heard: AtomicU64::new(0),
                    is_quiet: AtomicBool::new(false),
                    grants_no_leases: AtomicBool::new(false),
                    voters_problem: Mutex::default(),
                    lag: Mutex::default(),
                    started: clock.now(),
                    confirmed_at: Mutex::default(),
                    incoming,
                    outgoing: Mutex::default(),
                }),
            })
        })
    }

    /// Starts the group with these voters. Does nothing if the group has started already.
    pub async fn initialize(&self, voters: BTreeMap<RaftId, RaftMember>) -> Result<(), GroupError> {
        match self.shared.raft.initialize(voters).await {
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
            Err(error) => Err(GroupError::Raft(error.to_string())),
        }
    }

    pub fn id(&self) -> GroupId {
        self.shared.network.group
    }

    pub async fn stop(&self) {
        let _ = self.shared.raft.shutdown().await;
    }

    /// Stops or continues elections and heartbeats. A leader without other members needs neither.
    pub fn set_ticking(&self, is_ticking: bool) {
        self.shared.raft.runtime_config().tick(is_ticking);
    }

    /// Sends no appends for the time of an election, so that another member can become the leader.
    /// openraft 0.9 can't transfer leadership. Only the first call in a term has an effect, because
    /// all members may be slow.
    pub(crate) fn yield_leadership(&self) {
        let (term, network) = (self.report().term, &self.shared.network);
        let until = network.clock.now() + Duration::from_millis(ELECTED_WITHIN_MS * 2);
        let mut pause = network.pause.lock();
        if pause.0 != term {
            *pause = (term, until);
        }
    }

    /// Stops or continues the heartbeats of openraft's timer. While they are stopped, call
    /// `send_quiet_heartbeat` at the interval `QUIET_HEARTBEAT`.
    pub(crate) fn set_quiet(&self, is_quiet: bool) {
        self.shared.is_quiet.store(is_quiet, Ordering::Relaxed);
        self.shared.raft.runtime_config().heartbeat(!is_quiet);
    }

    /// Sets whether another group of this cluster grants the leases.
    pub(crate) fn set_grants_no_leases(&self, yields: bool) {
        self.shared.grants_no_leases.store(yields, Ordering::Release);
    }

    pub(crate) async fn send_quiet_heartbeat(&self) {
        if self.shared.is_quiet.load(Ordering::Relaxed) {
            // This fails only if openraft has stopped, which `report` shows.
            let _ = self.shared.raft.trigger().heartbeat().await;
        }
    }

    pub fn reader(&self) -> &StateReader {
        &self.shared.reader
    }

    pub fn report(&self) -> GroupReport {
        let metrics = self.shared.raft.metrics().borrow().clone();
        let me = self.shared.network.me;
        let membership = metrics.membership_config.membership();
        let leader = metrics.current_leader;
        let leads = leader == Some(me);
        let last_ack_ms = metrics.millis_since_quorum_ack;
        let is_quiet = self.shared.is_quiet.load(Ordering::Relaxed);
        let silence_max = if is_quiet { QUIET_QUORUM_SILENCE_MS } else { QUORUM_SILENCE_MS };
        let name = |id| Some(membership.get_node(&id)?.name.clone());
        let now = self.shared.clock.now();
        let lagging = self.shared.lag.lock().lagging(now).filter_map(name).collect();
        GroupReport {
            id: me,
            group: self.shared.network.group,
            term: metrics.current_term,
            leader: leader.and_then(|id| membership.get_node(&id).cloned()),
            leads,
            quorum: if metrics.running_state.is_err() {
                // A Raft that has stopped, as on a full disk, keeps its last metrics.
                false
            } else if leads {
                // The metrics stand still while openraft waits for the disk.
                let age_max = Duration::from_millis(LEADER_SILENCE_MS + self.margin_ms());
                last_ack_ms.is_some_and(|ms| ms <= silence_max + self.margin_ms())
                    && self.shared.network.is_followed_within(age_max)
                    && self.shared.network.may_lead()
            } else {
                // A learner never starts an election, so it keeps reporting the last leader it
                // heard from.
                leader.is_some() && self.has_heard()
            },
            is_fresh: self.is_fresh(),
            unconfirmed_for: now.since(self.confirmed_at().unwrap_or(self.shared.started)),
            voter: self.votes(me),
            applied: self.shared.reader.applied(),
            voters_problem: self.voters_problem(),
            lagging,
            stopped: metrics.running_state.err().map(|error| error.to_string()),
        }
    }

    /// Whether the member has a committed vote. A new voter has none until the change is finished,
    /// and an old one keeps its vote until then. Operators who replace a node wait for this before
    /// they stop the next one.
    pub fn votes(&self, id: RaftId) -> bool {
        let is_in_log = || {
            let metrics = self.shared.raft.metrics().borrow().clone();
            metrics.membership_config.membership().voter_ids().any(|voter| voter == id)
        };
        self.shared.reader.votes(id).unwrap_or_else(is_in_log)
    }

    /// Whether the leader has sent anything lately.
    fn has_heard(&self) -> bool {
        self.has_heard_within(LEADER_SILENCE_MS + self.margin_ms())
    }

    /// Whether the other voters need this member's vote. They do until the change that removes it
    /// is committed, also to elect the leader that finishes the change. Without a quorum no leader
    /// can remove the vote, so this member need not wait.
    pub fn needs_this_vote(&self) -> bool {
        let (report, group_config) = (self.report(), self.group_config());
        let votes = group_config.changing || group_config.voters.contains(&report.id);
        let is_led =
            report.quorum || self.has_heard_within(ELECTED_WITHIN_MS + 2 * self.margin_ms());
        votes && is_led && report.stopped.is_none()
    }

    fn margin_ms(&self) -> u64 {
        self.shared.network.margin().as_millis() as u64
    }

    pub(super) fn has_heard_within(&self, ms: u64) -> bool {
        let heard = self.shared.heard.load(Ordering::Relaxed);
        heard > 0 && self.now_ms() < heard + ms
    }

    /// Takes the current problem with the voters.
    pub(super) fn note_voters(&self, problem: Option<VotersProblem>) {
        let mut noted = self.shared.voters_problem.lock();
        if noted.map(|(problem, _)| problem) != problem {
            *noted = problem.map(|problem| (problem, self.shared.clock.now()));
        }
    }

    /// Compares the logs of the live members with this one's, if it leads.
    pub(super) fn note_lag(&self, is_live: impl Fn(RaftId) -> bool) {
        let metrics = self.shared.raft.metrics().borrow().clone();
        let live = metrics.replication.iter().flatten().filter(|(id, _)| is_live(**id));
        let members = live.map(|(id, at)| (*id, at.map_or(0, |at| at.index)));
        let last = metrics.last_log_index.unwrap_or_default();
        self.shared.lag.lock().note(last, members, self.shared.clock.now());
    }

    fn voters_problem(&self) -> Option<VotersProblem> {
        let (problem, since) = (*self.shared.voters_problem.lock())?;
        (self.shared.clock.now().since(since) >= VOTERS_PROBLEM_AFTER).then_some(problem)
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.shared.clock.now().as_micros() / 1_000
    }

    /// Moves everything that is applied from the log into a snapshot. Call it until it returns
    /// `true`.
    #[cfg(test)]
    pub(super) async fn compact(&self) -> bool {
        let metrics = self.shared.raft.metrics().borrow().clone();
        let Some(applied) = metrics.last_applied else { return false };
        if metrics.purged == Some(applied) {
            return true;
        }
        if metrics.snapshot == Some(applied) {
            self.shared.raft.trigger().purge_log(applied.index).await.unwrap();
        } else {
            self.shared.raft.trigger().snapshot().await.unwrap();
        }
        false
    }

    #[cfg(test)]
    pub(super) fn metrics(
        &self,
    ) -> tokio::sync::watch::Receiver<openraft::RaftMetrics<RaftId, RaftMember>> {
        self.shared.raft.metrics()
    }

    #[cfg(test)]
    pub(super) fn has_snapshot(&self) -> bool {
        self.shared.raft.metrics().borrow().snapshot.is_some()
    }

    /// Writes one entry, through the leader if this member does not lead. When it returns, this
    /// member has also applied the entry, unless it is far behind.
    pub async fn propose(&self, commands: Vec<Command>) -> Result<Done, ProposalError> {
        validate(&commands)?;
        let report = self.report();
        if let Some(why) = report.stopped {
            return Err(ProposalError::Stopped(why));
        }
        if report.leads {
            return self.propose_here(commands).await;
        }
        let shared = &self.shared;
        let leader = shared.raft.metrics().borrow().current_leader;
        let (Some(id), Some(member)) = (leader, report.leader) else {
            return Err(ProposalError::NoLeader);
        };
        let limit = FORWARD_MAX + shared.network.margin();
        let called = shared.network.call(id, &member, RpcRequest::Propose(commands), limit).await;
        let done = match called {
            Ok(Reply::Proposed(proposed)) => proposed?,
            // A member that refuses has changed nothing. It leads no longer, or its node has a new
            // id.
            Err(Failed::SendError(SendError::NotSent(_)) | Failed::Refused(_)) => {
                return Err(ProposalError::NoLeader);
            }
            Ok(_) => return Err(ProposalError::Unknown(Failed::Other.to_string())),
            Err(error) => return Err(ProposalError::Unknown(error.to_string())),
        };
        let mut applied = shared.reader.watch();
        let wait = applied.wait_for(|index| *index >= done.index);
        let _ = tokio::time::timeout(APPLIED_MAX + shared.network.margin(), wait).await;
        Ok(done)
    }

    pub(super) async fn propose_here(&self, commands: Vec<Command>) -> Result<Done, ProposalError> {
        validate(&commands)?;
        if !self.report().quorum {
            return Err(ProposalError::NoQuorum);
        }
        let batch = Batch { at_ms: self.shared.clock.unix_ms(), commands };
        let write = self.shared.raft.client_write(batch);
        match tokio::time::timeout(PROPOSE_MAX + self.shared.network.margin(), write).await {
            Ok(Ok(done)) => Ok(Done { index: done.log_id.index, answers: done.data }),
            Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_)))) => {
                Err(ProposalError::NoLeader)
            }
            Ok(Err(error)) => Err(ProposalError::Unknown(error.to_string())),
            Err(_) => Err(ProposalError::Unknown("no quorum answered in time".to_owned())),
        }
    }
}

/// Limits the size of an entry, because many entries are sent at once.
fn validate(commands: &[Command]) -> Result<(), ProposalError> {
    if commands.len() > COMMANDS_MAX {
        return Err(ProposalError::TooMuch(format!(
            "{} commands in one request, at most {COMMANDS_MAX}",
            commands.len()
        )));
    }
    // Encodes the commands, which the leader does again. Changes are rare and small.
    match seal_as(Kind::Entry, format_of(commands), &commands) {
        Ok(bytes) if bytes.len() <= ENTRY_BYTES_MAX => Ok(()),
        Ok(bytes) => Err(ProposalError::TooMuch(format!(
            "{} bytes in one request, at most {ENTRY_BYTES_MAX}",
            bytes.len()
        ))),
        Err(error) => Err(ProposalError::TooMuch(error.to_string())),
    }
}
