//! The members that this node has seen, and that have not left. The node searches for those that
//! its view lacks, so a cluster unites again after a restart or a long partition, without seeds.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use waxwing_base::types::{Incarnation, NodeName};

use super::member::Members;

/// Limit for the members that the view lacks.
const LOST_MAX: usize = 64;

/// What a node remembers of another member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RememberedMember {
    /// Its peer address, as `host:port`.
    pub address: String,
    /// Identifies its data directory under any name. 0 if it is unknown.
    pub raft_id: u64,
    /// 0 if it is unknown.
    pub incarnation: Incarnation,
    /// Whether it has a data directory, or may have one.
    pub is_durable: bool,
}

/// Remembered members by name.
pub type RememberedMembers = BTreeMap<NodeName, RememberedMember>;

/// Adds the live members. Removes those that are gone for good, and those whose address or data
/// directory a live member has under another name.
pub(super) fn update(
    all: &mut RememberedMembers,
    members: &Members,
    mut is_gone: impl FnMut(&NodeName, Incarnation) -> bool,
) {
    for member in members.iter().filter(|it| it.me || it.state.is_live()) {
        let (address, incarnation) = (member.addresses.peer.clone(), member.incarnation);
        let raft_id = member.control.map_or(0, |control| control.id);
        all.retain(|name, other| {
            let is_replaced = other.address == address || raft_id != 0 && other.raft_id == raft_id;
            *name != member.name && !is_replaced
        });
        if !member.me {
            let is_durable = member.may_be_durable();
            let remembered = RememberedMember { address, raft_id, incarnation, is_durable };
            all.insert(member.name.clone(), remembered);
        }
    }
    all.retain(|name, it| members.get(name).is_some() || !is_gone(name, it.incarnation));
    let mut lost = lost(all, members);
    lost.sort_by_key(|(_, it)| Reverse((it.is_durable, it.incarnation)));
    for (name, _) in lost.iter().skip(LOST_MAX) {
        all.remove(name);
    }
}

/// The remembered members that the view lacks.
pub(super) fn lost(
    all: &RememberedMembers,
    members: &Members,
) -> Vec<(NodeName, RememberedMember)> {
    let lost = all.iter().filter(|(name, _)| members.get(name).is_none());
    lost.map(|(name, member)| (name.clone(), member.clone())).collect()
}
