//! The members of the cluster, as control needs them.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_base::types::{NodeName, Time};
use waxwing_membership::{
    ControlGroup, Member, MemberState, MembershipHandle, RaftMembership, SharedMembers,
};
use waxwing_runtime::supervise::Clock;

use super::super::codec::Kind;
use super::super::model::{GroupId, MemberAt};
use super::super::raft::bootstrap::{GroupInfo, LiveMember};
use super::super::raft::group_config::{MemberHealth, ObservedMember};
use super::super::raft::leader_tasks::Members;
use super::super::raft::types::{RaftId, RaftMember};
use super::formats::LOWEST_FORMAT;

#[derive(Debug)]
pub struct ClusterView {
    membership: MembershipHandle,
    clock: Clock,
    /// Members that are down, and when this node first noticed it.
    down: Mutex<BTreeMap<NodeName, Time>>,
}

impl ClusterView {
    pub fn new(membership: MembershipHandle, clock: Clock) -> Self {
        Self { membership, clock, down: Mutex::default() }
    }

    pub(super) fn watch(&self) -> tokio::sync::watch::Receiver<SharedMembers> {
        self.membership.watch()
    }

    pub(super) fn knows_of_others(&self) -> bool {
        self.membership.knows_of_others()
    }

    pub(super) fn margin(&self) -> Duration {
        self.membership.margin()
    }

    pub(super) fn is_quiet(&self) -> bool {
        self.membership.is_quiet()
    }

    pub(super) fn members(&self) -> SharedMembers {
        self.membership.members()
    }

    /// All members. This node's own entry is the current one.
    pub(super) fn all_members(&self) -> Vec<Member> {
        let members = self.membership.members();
        let others = members.iter().filter(|member| !member.me);
        others.cloned().chain([self.membership.me()]).collect()
    }

    pub(super) fn me(&self) -> MemberAt {
        let me = self.membership.me();
        MemberAt { name: me.name.as_str().into(), incarnation: me.incarnation.0 }
    }

    /// Publishes this node's control state through gossip.
    pub(super) fn publish(
        &self,
        id: RaftId,
        durable: bool,
        group: Option<GroupInfo>,
        has_copy: bool,
        is_fresh: bool,
    ) {
        let group = group.map(|group| ControlGroup {
            lacks_copy: !has_copy,
            is_fresh,
            id: group.id.0,
            written: group.written,
            continues: group.continues.map(|continues| continues.0),
        });
        let format = Kind::State.newest().max(LOWEST_FORMAT);
        self.membership.set_control(RaftMembership { id, durable, group, format });
    }

    /// This node, as the group's configuration describes it.
    pub(super) fn own_raft_member(&self, durable: bool) -> RaftMember {
        let me = self.membership.me();
        RaftMember {
            name: me.name.as_str().to_owned(),
            incarnation: me.incarnation.0,
            address: me.addresses.peer,
            durable,
        }
    }

    /// The live members, this node included.
    pub(super) fn live_members(&self) -> Vec<LiveMember> {
        let members = self.membership.members();
        let own = self.membership.me();
        let all = members.iter().filter(|member| !member.me && member.state.is_live());
        all.chain([&own]).map(live_member).collect()
    }
}

/// The member that each Raft id belongs to. After a rename, the old name is down and has the same
/// id. Of two live members with one id, the later one has a copy of the data directory.
pub(super) fn owners<'a>(
    members: impl Iterator<Item = &'a Member>,
) -> BTreeMap<RaftId, &'a NodeName> {
    let mut members: Vec<_> = members.collect();
    members.sort_by_key(|it| Reverse((it.state == MemberState::Down, it.incarnation)));
    members.into_iter().filter_map(|it| Some((it.control?.id, &it.name))).collect()
}

pub(super) fn live_member(member: &Member) -> LiveMember {
    let row = member.control;
    let group = row.and_then(|row| row.group);
    let group = group.map(|group| GroupInfo {
        id: GroupId(group.id),
        written: group.written,
        continues: group.continues.map(GroupId),
    });
    LiveMember { name: member.name.clone(), me: member.me, id: row.map(|row| row.id), group }
}

impl Members for ClusterView {
    fn observed_members(&self) -> Vec<ObservedMember> {
        let members = self.membership.members();
        let now = self.clock.now();
        let mut down = self.down.lock();
        down.retain(|name, _| {
            members.get(name).is_some_and(|member| member.state == MemberState::Down)
        });
        let own = self.membership.me();
        let all = || members.iter().filter(|member| !member.me).chain([&own]);
        let owners = owners(all());
        let seen = |member: &Member| {
            let health = match member.state {
                MemberState::Joining => MemberHealth::Joining,
                MemberState::Ready => MemberHealth::Ready,
                MemberState::Draining | MemberState::Leaving => MemberHealth::Going,
                MemberState::Down => {
                    let since = *down.entry(member.name.clone()).or_insert(now);
                    MemberHealth::Down { since }
                }
            };
            let row = member.control;
            let raft_member = RaftMember {
                name: member.name.as_str().to_owned(),
                incarnation: member.incarnation.0,
                address: member.addresses.peer.clone(),
                durable: row.is_some_and(|row| row.durable),
            };
            ObservedMember {
                id: row.map(|row| row.id).filter(|id| owners[id] == &member.name),
                member: raft_member,
                health,
                zone: member.network.zone.clone(),
                since: member.since,
                format: row.map_or(1, |row| row.format),
            }
        };
        all().map(seen).collect()
    }
}
