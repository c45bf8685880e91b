//! The members that this node has seen, and that have not left. The node searches for those that
//! its view lacks, so a cluster unites again after a restart or a long partition, without seeds.

use std::collections::BTreeMap;

use waxwing_base::types::NodeName;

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
}

/// Remembered members by name.
pub type RememberedMembers = BTreeMap<NodeName, RememberedMember>;

/// Adds the live members. Removes those that have left, and those whose address or data directory
/// a live member has under another name.
pub(super) fn update(
    all: &mut RememberedMembers,
    members: &Members,
    has_left: impl Fn(&NodeName) -> bool,
) {
    for member in members.iter().filter(|it| it.me || it.state.is_live()) {
        let address = member.addresses.peer.clone();
        let raft_id = member.control.map_or(0, |control| control.id);
        all.retain(|name, other| {
            let is_replaced = other.address == address || raft_id != 0 && other.raft_id == raft_id;
            *name != member.name && !is_replaced
        });
        if !member.me {
            all.insert(member.name.clone(), RememberedMember { address, raft_id });
        }
    }
    let mut lost = 0;
    all.retain(|name, _| {
        let is_lost = members.get(name).is_none();
        lost += usize::from(is_lost);
        !is_lost || !has_left(name) && lost <= LOST_MAX
    });
}

/// The names and addresses of the remembered members that the view lacks.
pub(super) fn lost(all: &RememberedMembers, members: &Members) -> Vec<(NodeName, String)> {
    let lost = all.iter().filter(|(name, _)| members.get(name).is_none());
    lost.map(|(name, member)| (name.clone(), member.address.clone())).collect()
}
