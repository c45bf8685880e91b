//! Reconciles this node with the cluster: checks the members, decides what to do about the group,
//! and does it. Then it runs the leader's tasks.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::Context as _;
use waxwing_base::types::{NodeName, Time};
use waxwing_membership::Member;
use waxwing_runtime::log;
use waxwing_runtime::supervise::{LazyTicks, Shutdown};

use super::super::model::{Change, Command, ControlState, GroupId};
use super::super::raft::Group;
use super::super::raft::bootstrap::{
    BootstrapConfig, Decision, GroupInfo, LiveMember, OwnGroup, WaitReason, decide,
};
use super::super::raft::freshness::CONFIRM_EVERY;
use super::super::raft::group::QUIET_HEARTBEAT;
use super::super::raft::group_config::has_all_members;
use super::super::raft::leader_tasks::{LeaderTasks, Members as _};
use super::super::raft::types::{RaftId, RaftMember};
use super::{ControlInner, GroupStatus, new_group};

/// Upper limit for the delay of lease expiries, voter changes and new groups, unless the loop is
/// idle.
const INTERVAL: Duration = Duration::from_millis(100);
/// How often a failed store is reopened. The disk may have room again.
const REVIVE_INTERVAL: Duration = Duration::from_secs(5);
/// Groups several changes into one round.
const PAUSE: Duration = Duration::from_millis(10);

struct ReconcileLoop {
    shared: Arc<ControlInner>,
    /// The live members in the last round, and the time of their last change.
    live: Vec<LiveMember>,
    settled: Time,
    /// Start of the time without a quorum.
    no_quorum_since: Option<Time>,
    leader_tasks: Option<(GroupId, LeaderTasks)>,
    /// Time of the last attempt to reopen the store.
    revived_at: Option<Time>,
    store_failed: bool,
    /// The group has a quorum, all members and no leases. The loop then runs only after a change,
    /// and once a second.
    is_idle: bool,
    /// The loop is idle and this node is the only member. A tick only checks for a failed store.
    is_alone: bool,
}

pub(super) async fn run(shared: Arc<ControlInner>, shutdown: Shutdown) {
    let handle = super::ControlHandle { shared: shared.clone() };
    tokio::select! {
        () = handle.stay_above_rivals() => {}
        () = reconcile_until(shared.clone(), shutdown) => {}
        () = send_quiet_heartbeats(&shared) => {}
        () = guard_elections(&shared) => {}
        () = confirm_copy(&shared) => {}
    }
}

/// Runs beside the rounds, because a round can wait for a disk that hangs.
async fn confirm_copy(shared: &ControlInner) {
    let mut changed = shared.changed.subscribe();
    loop {
        let Some(group) = shared.group() else {
            // This cannot fail, because `shared` has the sender.
            let _ = changed.changed().await;
            continue;
        };
        let mut confirmed = pin!(group.confirm_copy());
        let is_confirmed = loop {
            tokio::select! {
                is_confirmed = &mut confirmed => break is_confirmed,
                // The last confirmation may expire meanwhile.
                () = tokio::time::sleep(QUIET_HEARTBEAT) => shared.publish(),
            }
        };
        shared.publish();
        let is_replaced = async {
            while shared.group().is_some_and(|current| current.id() == group.id()) {
                let _ = changed.changed().await;
                tokio::time::sleep(INTERVAL).await;
            }
        };
        tokio::select! {
            () = shared.clock.next_tick(if is_confirmed { CONFIRM_EVERY } else { INTERVAL }) => {}
            () = is_replaced => {}
        }
    }
}

async fn guard_elections(shared: &ControlInner) {
    let mut ticks = shared.clock.ticks(QUIET_HEARTBEAT);
    loop {
        ticks.tick().await;
        if let Some(group) = shared.group() {
            group.guard_elections().await;
        }
    }
}

/// Runs beside the rounds, because a round can take longer than followers wait.
async fn send_quiet_heartbeats(shared: &ControlInner) {
    let mut ticks = shared.clock.ticks(QUIET_HEARTBEAT);
    loop {
        ticks.tick().await;
        if let Some(group) = shared.group() {
            group.send_quiet_heartbeat().await;
        }
    }
}

async fn reconcile_until(shared: Arc<ControlInner>, shutdown: Shutdown) {
    let mut reconcile = ReconcileLoop {
        live: Vec::new(),
        settled: shared.clock.now(),
        no_quorum_since: None,
        leader_tasks: None,
        revived_at: None,
        store_failed: false,
        is_idle: false,
        is_alone: false,
        shared,
    };
    let shared = reconcile.shared.clone();
    let (mut members, mut changed) = (shared.cluster_view.watch(), shared.changed.subscribe());
    let mut ticks = LazyTicks::new(shared.clock, INTERVAL);
    let mut is_change = true;
    loop {
        if is_change || !reconcile.is_alone || shared.has_stopped_group() {
            tokio::select! {
                () = reconcile.once() => {}
                () = shutdown.cancelled() => break,
            }
        }
        is_change = tokio::select! {
            _ = ticks.tick_if(!reconcile.is_idle) => false,
            _ = members.changed() => true,
            _ = changed.changed() => true,
            () = shared.wake.notified() => true,
            () = shutdown.cancelled() => break,
        };
        if is_change {
            tokio::select! {
                () = tokio::time::sleep(PAUSE) => {}
                () = shutdown.cancelled() => break,
            }
        }
    }
    if let Some(group) = shared.group() {
        group.stop().await;
    }
}

impl ReconcileLoop {
    async fn once(&mut self) {
        let shared = self.shared.clone();
        (self.is_idle, self.is_alone) = (false, false);
        shared.current.write().drop_outdated();
        shared.publish();
        let live = shared.cluster_view.live_members();
        let now = shared.clock.now();
        if live != self.live {
            self.live = live;
            self.settled = now;
        }
        if !self.revive(now).await {
            return;
        }
        let group = shared.group();
        let has_quorum = group.as_ref().is_none_or(|group| group.report().quorum);
        self.no_quorum_since =
            if has_quorum { None } else { Some(self.no_quorum_since.unwrap_or(now)) };
        let without_quorum = self.no_quorum_since.map_or(Duration::ZERO, |since| now.since(since));
        let own = group.as_ref().map(|group| own_group(&shared, group, without_quorum));
        if group.is_some() {
            shared.init.store(false, Ordering::Release);
        }
        let expect = shared.config.expect.load(Ordering::Relaxed);
        let is_only_node = expect == 1 && !shared.cluster_view.knows_of_others();
        let config = BootstrapConfig {
            has_seeds: shared.config.has_seeds && !is_only_node,
            expect,
            init: shared.init.load(Ordering::Acquire),
        };
        let decision = decide(config, &self.live, own.as_ref(), self.settled, now);
        self.set_status(&decision);
        if let (Some(group), Some(own)) = (&group, &own) {
            group.set_grants_no_leases(shared.rivals().yields);
            let members = shared.cluster_view.all_members();
            shared.known_formats.lock().update(&members, &group.group_config());
            let is_slow = |it: &&Member| {
                it.network.is_slow && it.control.is_some_and(|it| group.votes(it.id))
            };
            if own.leads && members.iter().filter(is_slow).count() * 2 > own.voters.len() {
                group.yield_leadership();
            }
            let is_stable =
                has_quorum && decision == Decision::Stay && self.is_complete(group, now);
            group.set_ticking(!(is_stable && own.leads && self.live.len() == 1));
            // Only a tick ends a lease that has expired.
            self.is_idle = is_stable && group.reader().read(ControlState::lease_count) == 0;
            self.is_alone = self.is_idle
                && own.leads
                && self.live.len() == 1
                && group.group_config().members.len() == 1;
            let is_leading_others = own.leads && self.live.len() > 1;
            group.set_quiet(self.is_idle && is_leading_others && shared.cluster_view.is_quiet());
        }
        if let Err(error) = self.act(decision, group.as_ref()).await {
            log::error!(
                error = format!("{error:#}"),
                "control failed to reconcile; it tries again"
            );
            // Without a group, nothing else shows that the store has failed.
            self.store_failed |= shared.group().is_none() && shared.is_durable();
        }
        self.run_leader_tasks().await;
    }

    /// Whether the group has begun, and has all members of the cluster.
    fn is_complete(&self, group: &Group, now: Time) -> bool {
        let seen = self.shared.cluster_view.observed_members();
        group.reader().read(ControlState::group).is_some()
            && has_all_members(&group.group_config(), &seen, now)
    }

    /// Reopens a store that has failed. Returns whether the store is usable.
    async fn revive(&mut self, now: Time) -> bool {
        let stopped = self.shared.failure().await;
        if stopped.is_none() && !self.store_failed {
            return true;
        }
        if self.revived_at.is_some_and(|at| now.since(at) < REVIVE_INTERVAL) {
            return false;
        }
        if let Some(why) = stopped.filter(|_| !self.store_failed) {
            log::error!(
                why,
                "control has stopped on this node, because its store has failed; the node keeps trying to reopen it"
            );
        }
        self.revived_at = Some(now);
        self.leader_tasks = None;
        let revived = self.shared.revive().await;
        self.store_failed = revived.is_err();
        match revived {
            Ok(()) => {
                log::warn!("control's store is open again, and control continues on this node")
            }
            Err(error) => {
                log::warn!(error = format!("{error:#}"), "control's store cannot be reopened yet");
            }
        }
        !self.store_failed
    }

    fn set_status(&self, decision: &Decision) {
        let status = match decision {
            Decision::Wait(WaitReason::ToBeAdded)
                if self.shared.rejoins.load(Ordering::Acquire) =>
            {
                GroupStatus::Waiting(WaitReason::Rejoining)
            }
            Decision::Wait(why) => GroupStatus::Waiting(*why),
            Decision::Clash(other) => GroupStatus::Clash(*other),
            Decision::Stay | Decision::Dissolve(_) => GroupStatus::Member,
            Decision::Bootstrap(_) | Decision::Forget | Decision::Rejoin => return,
        };
        let before = std::mem::replace(&mut *self.shared.status.lock(), status);
        if let (GroupStatus::Clash(other), true) = (status, before != status) {
            log::error!(
                %other,
                "control: there are two groups, and both hold data. Keep one: save the other with `waxwing control \
                 backup`, stop its lease holders and its nodes, delete their control.redb and start them again"
            );
        }
    }

    async fn act(&mut self, decision: Decision, group: Option<&Group>) -> anyhow::Result<()> {
        match decision {
            Decision::Stay | Decision::Wait(_) | Decision::Clash(_) => Ok(()),
            Decision::Bootstrap(voters) => self.bootstrap(&voters).await,
            Decision::Forget => {
                log::warn!("control: this node's group has ended; the node joins the other group");
                self.leader_tasks = None;
                let Some(ended) = group.map(Group::id) else { return Ok(()) };
                self.shared.forget(ended).await.context("drop the store of the ended group")
            }
            Decision::Rejoin => {
                log::warn!(
                    "control: this node drops its outdated or copied control.redb and rejoins as a new member"
                );
                self.leader_tasks = None;
                let Some(outdated) = group.map(Group::id) else { return Ok(()) };
                self.shared.rejoins.store(true, Ordering::Release);
                self.shared.forget(outdated).await.context("drop the outdated store")
            }
            Decision::Dissolve(into) => {
                let Some(group) = group else { return Ok(()) };
                log::info!(%into, "control: this empty group ends, and its members join another one");
                let command = Command { by: "control".into(), change: Change::Dissolve { into } };
                group.propose(vec![command]).await.context("end the group")?;
                Ok(())
            }
        }
    }

    async fn bootstrap(&self, voters: &BTreeSet<RaftId>) -> anyhow::Result<()> {
        let shared = &self.shared;
        let seen = shared.cluster_view.observed_members();
        let members: BTreeMap<RaftId, RaftMember> = seen
            .into_iter()
            .filter_map(|seen| Some((seen.id?, seen.member)))
            .filter(|(id, _)| voters.contains(id))
            .collect();
        let id = new_group()?;
        let me = shared.current.read().id;
        let names = members.values().map(|member| member.name.as_str()).collect::<Vec<_>>();
        let names = names.join(", ");
        let joined = shared.join(id, me).await?.context("this node has a new id meanwhile")?;
        // Another group may have called first. Then the node has joined that one.
        if joined.id() == id {
            log::info!(group = %id, voters = names, "control: this node starts a group");
            joined.initialize(members).await.context("start the group")?;
        }
        shared.init.store(false, Ordering::Release);
        Ok(())
    }

    async fn run_leader_tasks(&mut self) {
        let Some(group) = self.shared.group() else {
            self.leader_tasks = None;
            return;
        };
        let id = group.id();
        if self.leader_tasks.as_ref().is_none_or(|(of, _)| *of != id) {
            let members = Arc::new(LeaderMembers(self.shared.clone()));
            self.leader_tasks = Some((id, LeaderTasks::new(group, members, self.shared.clock)));
        }
        if let Some((_, leader_tasks)) = &mut self.leader_tasks {
            leader_tasks.once().await;
        }
    }
}

struct LeaderMembers(Arc<ControlInner>);

impl super::super::raft::leader_tasks::Members for LeaderMembers {
    fn observed_members(&self) -> Vec<super::super::raft::group_config::ObservedMember> {
        self.0.cluster_view.observed_members()
    }
}

/// What gossip publishes about this group.
pub(super) fn group_info(group: &Group) -> GroupInfo {
    let (written, continues) = group.reader().read(|state| (state.is_written(), state.continues()));
    GroupInfo { id: group.id(), written, continues }
}

fn own_group(shared: &ControlInner, group: &Group, without_quorum: Duration) -> OwnGroup {
    let group_config = group.group_config();
    let voter = |id: &RaftId| {
        let member = group_config.members.get(id)?;
        Some((NodeName::parse(&member.name).ok()?, *id))
    };
    let is_newer_than = |name: &str| {
        let (members, me) = (shared.cluster_view.all_members(), shared.cluster_view.me());
        members.iter().any(|it| it.name.as_str() == name && it.incarnation.0 < me.incarnation)
    };
    OwnGroup {
        group: group_info(group),
        leads: group.report().leads,
        without_quorum,
        dissolved: group.reader().read(ControlState::dissolved),
        voters: group_config.voters.iter().filter_map(voter).collect(),
        must_rejoin: group.has_older_disk()
            || group.is_copy(shared.config.name.as_str(), is_newer_than),
    }
}
