//! Checks after a restart whether this member's disk is as new as what the member has confirmed.
//!
//! An operator may have restored an older copy of the data directory. So the member first requests
//! from the others what it has confirmed. Until then it answers no leader and no candidate, and
//! acts as neither. If the disk is older, `control::service` drops the store, and the node rejoins
//! as a new member.
//!
//! The check ends when a majority of the voters, this member included, has answered. The other
//! members must have answered too, or have had `ANSWER_MAX` to do so. An election needs that
//! majority anyway, so the check delays it by one request. If a leader or candidate waits for this
//! member, it must be among those that answered: a leader knows best.
//!
//! A leader with a current quorum replaces that majority, because the voters on this disk may have
//! left. That quorum has every committed entry, and no later leader exists.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use waxwing_base::types::Time;
use waxwing_runtime::log;

use super::calls::{Refused, Reply, RpcRequest};
use super::group::Group;
use super::network::{Failed, Network};
use super::store::DurableProgress;
use super::types::{RaftId, RaftMember};

/// Shorter than a candidate waits for an answer.
const ANSWER_MAX: Duration = Duration::from_millis(150);
const PAUSE: Duration = Duration::from_millis(20);
/// The only voter of a group compares its disk with its learners, which may have more entries. It
/// waits longer for them, because links take time after a start.
const LEARNERS_MAX: Duration = Duration::from_millis(1_500);

#[derive(Debug)]
pub(super) struct DiskCheck {
    /// `None` if this process created the store, which then cannot be older.
    disk: Option<DurableProgress>,
    result: Mutex<Option<Disk>>,
    /// Locked while a call requests answers from the other members.
    progress: tokio::sync::Mutex<Progress>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Disk {
    Current,
    Older,
}

#[derive(Debug, Default)]
struct Progress {
    since: Option<Time>,
    answered: BTreeSet<RaftId>,
    /// The last caller, if it leads with a quorum.
    leader: Option<RaftId>,
}

impl DiskCheck {
    pub(super) fn new(disk: Option<DurableProgress>) -> Self {
        let result = Mutex::new(disk.is_none().then_some(Disk::Current));
        Self { disk, result, progress: tokio::sync::Mutex::default() }
    }
}

/// Members that may know what this member has confirmed.
struct Witnesses {
    others: BTreeMap<RaftId, RaftMember>,
    voters: BTreeSet<RaftId>,
    /// The leader or candidate that waits for this member.
    caller: Option<RaftId>,
    me: RaftId,
}

impl Witnesses {
    fn has_other_voter(&self) -> bool {
        self.voters.iter().any(|id| *id != self.me)
    }

    fn are_enough(&self, progress: &Progress, waited: Duration) -> bool {
        let Progress { answered, leader, .. } = progress;
        let has_answered = |id: &&RaftId| **id == self.me || answered.contains(id);
        let has_majority = self.voters.iter().filter(has_answered).count() * 2 > self.voters.len();
        // The configuration on this disk may lack a new voter, and name those that have left.
        let is_new_voter = self.caller.is_some_and(|id| !self.voters.contains(&id));
        let has_caller = self.caller.is_none_or(|id| answered.contains(&id));
        let limit = if self.has_other_voter() { ANSWER_MAX } else { LEARNERS_MAX };
        let is_complete = self.others.keys().all(|id| answered.contains(id));
        let is_leader = leader.is_some() && *leader == self.caller;
        has_caller
            && (has_majority || is_new_voter || is_leader)
            && (is_complete || waited >= limit)
    }
}

impl Group {
    /// Whether the disk is older than what this member has confirmed. The member has then stopped.
    pub fn has_older_disk(&self) -> bool {
        *self.shared.network.check.result.lock() == Some(Disk::Older)
    }

    /// Whether this member runs with a copy of the data directory of a linked member. The name in
    /// the configuration is the original. If neither has it, `is_newer_than` decides.
    pub fn is_copy(&self, own_name: &str, is_newer_than: impl Fn(&str) -> bool) -> bool {
        let Network { transport, me, .. } = &self.shared.network;
        transport.names_of(*me).iter().any(|other| {
            let known = self.group_config().members.remove(me).unwrap_or_default().name;
            known == *other || known != own_name && is_newer_than(other)
        })
    }

    /// Whether this member knows that another one has confirmed the log up to `index`.
    #[cfg(test)]
    pub(super) fn remembers(&self, id: RaftId, index: u64) -> bool {
        let known = self.shared.network.memory.of(id).and_then(|known| known.committed);
        known.is_some_and(|at| at.index >= index)
    }
}

impl Network {
    /// Whether this member may confirm changes as a leader.
    pub(super) fn may_lead(&self) -> bool {
        match *self.check.result.lock() {
            Some(disk) => disk == Disk::Current,
            None => self.members().0.is_empty(),
        }
    }

    /// Succeeds once the disk is known to be current. `caller` is the id and name of the member
    /// whose call waits.
    pub(super) async fn check_disk(&self, caller: Option<(RaftId, &str)>) -> Result<(), Refused> {
        let (Some(disk), None) = (self.check.disk, *self.check.result.lock()) else {
            return self.checked();
        };
        let mut progress = self.check.progress.lock().await;
        let witnesses = self.witnesses(caller);
        let started = self.clock.now();
        // openraft drops slow calls, so `progress` outlives a call.
        let since = *progress.since.get_or_insert(started);
        while self.check.result.lock().is_none() {
            let now = self.clock.now();
            if witnesses.are_enough(&progress, now.since(since).saturating_sub(self.margin())) {
                *self.check.result.lock() = Some(Disk::Current);
            } else if now.since(started) >= ANSWER_MAX + self.margin() {
                return Err(Refused::Stopped("it is still checking its disk".to_owned()));
            } else if !self.ask_witnesses(&disk, &witnesses, &mut progress.answered).await {
                progress.leader = self.caller_with_quorum(&witnesses).await;
                tokio::time::sleep(PAUSE).await;
            }
        }
        self.checked()
    }

    async fn caller_with_quorum(&self, witnesses: &Witnesses) -> Option<RaftId> {
        let (id, caller) = witnesses.others.get_key_value(&witnesses.caller?)?;
        let reply = self.call(*id, caller, RpcRequest::CommitIndex, ANSWER_MAX).await;
        matches!(reply, Ok(Reply::CommitIndex(Some(_)))).then_some(*id)
    }

    /// Requests what this member has confirmed from the witnesses that have not answered yet.
    /// Returns whether there is a new answer.
    async fn ask_witnesses(
        &self,
        disk: &DurableProgress,
        witnesses: &Witnesses,
        answered: &mut BTreeSet<RaftId>,
    ) -> bool {
        let missing = witnesses.others.iter().filter(|(id, _)| !answered.contains(id));
        let mut answers: FuturesUnordered<_> = missing
            .map(|(id, member)| async move {
                (*id, self.call(*id, member, RpcRequest::Recall, ANSWER_MAX).await)
            })
            .collect();
        let before = answered.len();
        while let Some((id, answer)) = answers.next().await {
            match answer {
                Ok(Reply::Recalled(Some(confirmed))) if confirmed.is_newer_than(disk) => {
                    log::debug!(
                        ?confirmed,
                        ?disk,
                        "control: the disk is older than a confirmed position"
                    );
                    log::error!(
                        "control: the disk of this node is older than what the node has confirmed, probably because an older copy of \
                         its data directory was restored. The node drops its store and rejoins as a new member"
                    );
                    *self.check.result.lock() = Some(Disk::Older);
                    return true;
                }
                // Members without a group or in another one refuse this request.
                Ok(_) | Err(Failed::Refused(_)) => drop(answered.insert(id)),
                Err(_) => {}
            }
        }
        answered.len() > before
    }

    fn checked(&self) -> Result<(), Refused> {
        if *self.check.result.lock() == Some(Disk::Older) {
            return Err(Refused::Stopped(
                "its disk is older than what it has confirmed".to_owned(),
            ));
        }
        Ok(())
    }

    fn witnesses(&self, caller: Option<(RaftId, &str)>) -> Witnesses {
        let (others, voters) = self.members();
        let mut witnesses = Witnesses { others, voters, caller: None, me: self.me };
        // There may be many learners, and they know nothing that the voters don't know.
        if witnesses.has_other_voter() {
            witnesses.others.retain(|id, _| witnesses.voters.contains(id));
        }
        if let Some((id, name)) = caller {
            let (name, address) = (name.to_owned(), name.to_owned());
            let member = RaftMember { name, address, ..RaftMember::default() };
            witnesses.others.entry(id).or_insert(member);
            witnesses.caller = Some(id);
        }
        witnesses
    }

    /// The other members and the ids of all voters, as in the log.
    pub(super) fn members(&self) -> (BTreeMap<RaftId, RaftMember>, BTreeSet<RaftId>) {
        let Some(metrics) = self.metrics.get() else { return Default::default() };
        let metrics = metrics.borrow();
        let config = metrics.membership_config.membership();
        let others = config.nodes().filter(|(id, _)| **id != self.me);
        let others = others.map(|(id, member)| (*id, member.clone())).collect();
        (others, config.voter_ids().collect())
    }
}
