//! Lets only one group grant leases, if an operator has joined clusters whose groups are both
//! written. The group with the lowest id grants them, and the others *yield*.
//!
//! Invariant: a group grants or renews a lease only if each other group yields, and has no holder
//! of that lease.

use std::collections::BTreeMap;

use waxwing_membership::Member;

use super::super::model::{GroupId, LeaseKey};
use super::cluster_view::live_member;
use super::reconcile::group_info;
use super::{ControlHandle, ControlInner};

const NEXT_STEP: &str = "see \"Merge two clusters\" in docs/operations.md";

/// The other written groups, as a member of a written group sees them.
#[derive(Debug, Default)]
pub(super) struct Rivals {
    /// A member of each group, a live one if there is any.
    pub(super) groups: BTreeMap<GroupId, Member>,
    pub(super) yields: bool,
}

impl ControlInner {
    /// A group that has been live stays a rival while its members are down.
    pub(super) fn rivals(&self) -> Rivals {
        let mut rivals = Rivals::default();
        let own = self.group().as_ref().map(group_info);
        let Some(own) = own.filter(|own| own.written) else { return rivals };
        let members = self.cluster_view.members();
        let mut seen_live = self.rival_groups.lock();
        for member in members.iter().filter(|member| !member.me) {
            let Some(other) = live_member(member).group else { continue };
            // A recovery or a restore replaces the group that it continues.
            if !other.written || other.id == own.id || own.continues == Some(other.id) {
                continue;
            }
            if member.state.is_live() {
                seen_live.insert(other.id);
                rivals.groups.insert(other.id, member.clone());
            } else if seen_live.contains(&other.id) {
                rivals.groups.entry(other.id).or_insert_with(|| member.clone());
            } else {
                continue;
            }
            rivals.yields |= other.id < own.id || other.continues == Some(own.id);
        }
        rivals
    }
}

impl ControlHandle {
    /// Fails if another group of this cluster could have a holder of the lease. Call it before and
    /// after a grant or a renewal.
    pub async fn allow_lease(&self, lease: &LeaseKey) -> Result<(), String> {
        let Rivals { groups, yields } = self.shared.rivals();
        for (id, member) in groups {
            let (Some(own), Some(control)) = (self.shared.group(), member.control) else {
                continue;
            };
            let name = member.name.as_str();
            let why = if yields {
                "grants the leases"
            } else {
                match own.is_held_in((id, control.id, name), lease).await {
                    Some(false) => continue,
                    Some(true) => "has a holder of this lease",
                    None => "may have a holder of this lease",
                }
            };
            return Err(format!(
                "the cluster has two Raft groups, and that of node {name} {why}; {NEXT_STEP}"
            ));
        }
        Ok(())
    }
}
