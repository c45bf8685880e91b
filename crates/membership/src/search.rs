//! Searches for the remembered members that the view lacks, and learns which of them are removed.
//!
//! Invariants:
//! - The node gossips with a remembered address only if a node that it knew answers there.
//! - A node with a copy of a running member's data directory gossips with no remembered address.

use std::net::SocketAddr;
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_runtime::log;

use super::config::MembershipConfig;
use super::introduction::Introduction;
use super::member::{MemberState, Members, RaftMembership};
use super::remembered::RememberedMembers;
use super::shared::{Core, MembershipInner, Reply};

const ANSWER_WITHIN: Duration = Duration::from_secs(1);
/// A member with this node's identity is its original if it stays live for this long. After a
/// rename, the other nodes need a few seconds to find the former name down.
const ORIGINAL_AFTER: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Search {
    /// Since when the answers name a live member with this node's identity.
    original_since: Option<Time>,
    /// The number of queries for tombstones, and whether a peer has answered one.
    queries: usize,
    has_answer: bool,
}

/// This node, and the members that it remembers.
#[derive(Debug)]
pub(super) struct Searcher<'a> {
    address: SocketAddr,
    raft_id: u64,
    control: Option<RaftMembership>,
    remembered: &'a RememberedMembers,
}

impl<'a> Searcher<'a> {
    pub(super) fn of(config: &MembershipConfig, core: &'a Core) -> Self {
        let control = core.me.record.control;
        Self {
            address: core.me.address,
            raft_id: control.map_or(config.raft_id, |control| control.id),
            control,
            remembered: &core.remembered,
        }
    }

    /// Whether the sender's cluster has another live member with this node's name or Raft id.
    fn finds_original(&self, reply: &Reply) -> bool {
        reply.answer.holder.is_some_and(|holder| holder.address != self.address)
            || Introduction::parse(&reply.answer.members).raft_ids.contains(&self.raft_id)
    }

    /// Whether the sender belongs to this node's cluster.
    pub(super) fn knows(&self, reply: &Reply) -> bool {
        let sender = Introduction::parse(&reply.answer.members);
        let [own, other] = [self.control, sender.control].map(|control| control?.group);
        let is_in_group = own
            .zip(other)
            .is_some_and(|(own, other)| own.id == other.id || other.continues == Some(own.id));
        // A member without a disk, or with a new one, has only its name.
        let is_blank = sender.control.is_some() && other.is_none_or(|group| !group.written);
        let has_name =
            self.remembered.get(&reply.name).is_some_and(|it| is_blank || !it.is_durable);
        is_in_group
            || has_name
            || self.remembered.values().any(|it| sender.raft_ids.contains(&it.raft_id))
    }
}

/// Whether the sender has the Raft id of a live member with another name.
fn is_copy(reply: &Reply, members: &Members) -> bool {
    let sender = Introduction::parse(&reply.answer.members).control;
    let mut others = members.iter().filter(|it| it.state.is_live() && it.name != reply.name);
    others.any(|it| it.control.zip(sender).is_some_and(|(own, sender)| own.id == sender.id))
}

impl Search {
    /// Whether this node waits to learn if it is a copy.
    pub(super) const fn is_undecided(&self) -> bool {
        self.original_since.is_some()
    }

    /// Queries the addresses of the lost members. Returns those to gossip with.
    pub(super) async fn find_lost(&mut self, shared: &MembershipInner) -> Vec<SocketAddr> {
        let lost = shared.resolve_lost().await;
        let replies = shared.query(&lost, ANSWER_WITHIN, lost.len()).await;
        let members = shared.members.borrow().clone();
        let (now, mut core) = (shared.clock.now(), shared.core.lock());
        let searcher = Searcher::of(&shared.config, &core);
        let is_wanted = |reply: &&Reply| searcher.knows(reply) && !is_copy(reply, &members);
        let known: Vec<_> = replies.iter().filter(is_wanted).collect();
        if !known.iter().any(|reply| searcher.finds_original(reply)) {
            self.original_since = None;
            return known.iter().map(|reply| reply.address).collect();
        }
        if now.since(*self.original_since.get_or_insert(now)) >= ORIGINAL_AFTER {
            log::warn!(
                "the data directory is a copy of a running member's, so this node does not join \
                 that cluster by itself; to join it, run: waxwing join {}",
                known[0].address
            );
            core.remembered.retain(|name, _| members.get(name).is_some());
            self.original_since = None;
        }
        Vec::new()
    }

    /// Queries one live peer for tombstones: once, and then while a member is down or lost.
    pub(super) async fn learn_tombstones(&mut self, shared: &MembershipInner, live: &[SocketAddr]) {
        let members = shared.members.borrow().clone();
        let is_one_down = members.iter().any(|member| member.state == MemberState::Down);
        if live.is_empty() || self.has_answer && !is_one_down && shared.lost().is_empty() {
            return;
        }
        let peer = live[self.queries % live.len()];
        self.queries += 1;
        for reply in shared.query(&[peer], ANSWER_WITHIN, 1).await {
            self.has_answer = true;
            let tombstones = Introduction::parse(&reply.answer.members).tombstones;
            let members = shared.members.borrow().clone();
            let mut core = shared.core.lock();
            tombstones
                .iter()
                .for_each(|(name, tombstone)| core.view.tombstones.add(name, tombstone));
            core.update_remembered(&members, shared.clock.unix_ms() / 1_000);
        }
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{Incarnation, NodeName};

    use super::*;
    use crate::envelope::Answer;
    use crate::{ControlGroup, RememberedMember};

    fn name(text: &str) -> NodeName {
        NodeName::parse(text).unwrap()
    }

    /// Group 0 has no data.
    fn control(id: u64, group: u8) -> Option<RaftMembership> {
        let group = ControlGroup { id: [group; 16], written: group > 0, ..ControlGroup::default() };
        Some(RaftMembership { id, durable: true, group: Some(group), format: 1 })
    }

    #[test]
    fn answer_identifies_member_stranger_or_original() {
        let address = SocketAddr::from(([127, 0, 0, 1], 1));
        let member = |raft_id, is_durable| {
            let (address, incarnation) = (address.to_string(), Incarnation(1));
            RememberedMember { address, raft_id, incarnation, is_durable }
        };
        let remembered = [(name("b"), member(2, true)), (name("c"), member(3, false))].into();
        let searcher =
            Searcher { address, raft_id: 1, control: control(1, 7), remembered: &remembered };
        // Each row: the names that the sender lists, its own first; its group and the Raft ids;
        // whether it is known; whether it has the original.
        for (names, group, ids, is_known, has_original) in [
            ("b", 7, &[2][..], true, false),
            ("renamed", 0, &[2], true, false),
            ("new", 7, &[9], true, false),
            ("b", 0, &[9], true, false),
            ("c", 8, &[9], true, false),
            ("b", 8, &[9], false, false),
            ("stranger", 0, &[9], false, false),
            ("b renamed", 7, &[2, 1], true, true),
            ("b a", 7, &[2, 9], true, false),
        ] {
            let mut members: Vec<_> = names.split(' ').map(str::to_owned).collect();
            let (control, raft_ids) = (control(ids[0], group), ids.to_vec());
            members.extend(Introduction { control, raft_ids, ..Default::default() }.lines());
            let name = name(&members[0]);
            let reply = Reply { address, name, answer: Answer { members, ..Answer::default() } };
            let found = (searcher.knows(&reply), searcher.finds_original(&reply));
            assert_eq!(found, (is_known, has_original), "{names} {group} {ids:?}");
        }
    }
}
