//! Lets only one group grant leases, if an operator has joined clusters whose groups are both
//! written. The group with the lowest id grants them, and the others *yield*.
//!
//! Invariant: a group that yields grants and renews no lease. The other one grants a lease only if
//! all live members of the yielding group confirm that, and know no holder. Its fencing tokens are
//! then higher than those of the yielding group.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use waxwing_membership::Member;

use super::super::model::{ControlState, GroupId, LeaseKey};
use super::cluster_view::live_member;
use super::reconcile::group_info;
use super::{ControlHandle, ControlInner};

const ASK_INTERVAL: Duration = Duration::from_secs(1);
const NEXT_STEP: &str = "see \"Merge two clusters\" in docs/operations.md";

/// The other written groups, as a member of a written group sees them.
#[derive(Debug, Default)]
pub(super) struct Rivals {
    /// The members of each group, including those that are down.
    pub(super) groups: BTreeMap<GroupId, Vec<Member>>,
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
            } else if !seen_live.contains(&other.id) {
                continue;
            }
            rivals.groups.entry(other.id).or_default().push(member.clone());
            rivals.yields |= other.id < own.id || other.continues == Some(own.id);
        }
        rivals
    }
}

impl ControlHandle {
    /// Fails if another group of this cluster could have a holder of the lease. Call it before and
    /// after a grant or a renewal. A renewal adds no holder, so it needs no answer of that group.
    pub async fn allow_lease(&self, lease: &LeaseKey, is_renewal: bool) -> Result<(), String> {
        let Rivals { groups, yields } = self.shared.rivals();
        if is_renewal && !yields {
            return Ok(());
        }
        for (id, members) in groups {
            let why = if yields {
                "grants the leases"
            } else {
                match self.ask_rival(id, &members, lease).await {
                    Some(false) => continue,
                    Some(true) => "has a holder of this lease",
                    None => "may have a holder of this lease",
                }
            };
            return Err(format!(
                "the cluster has two Raft groups, and the group of node {} {why}; {NEXT_STEP}",
                members[0].name
            ));
        }
        Ok(())
    }

    /// Raises the fencing tokens above those of a yielding group, and returns whether that group
    /// has a holder. `None` if a live member does not answer, or the tokens are still lower.
    async fn ask_rival(&self, id: GroupId, members: &[Member], lease: &LeaseKey) -> Option<bool> {
        let own = self.shared.group()?;
        let live = members.iter().filter(|member| member.state.is_live());
        let answers = live.filter_map(|member| {
            Some(own.is_held_in((id, member.control?.id, member.name.as_str()), lease))
        });
        let answers = join_all(answers).await;
        let lowest = answers.iter().flatten().map(|it| it.next_token).max()?;
        let is_lower = || self.read(ControlState::next_token) < lowest;
        if is_lower() {
            self.raise_tokens(lowest).await;
        }
        let is_held = answers.iter().flatten().any(|it| it.is_held);
        (is_held || !(answers.contains(&None) || is_lower())).then_some(is_held)
    }

    /// Lets the leader raise the tokens without a request for a lease, because an operator can
    /// give up the yielding group at any time. Never returns.
    pub(super) async fn stay_above_rivals(&self) {
        let mut members = self.shared.cluster_view.watch();
        let any = LeaseKey { namespace: "".into(), name: "".into() };
        loop {
            let Rivals { groups, yields } = self.shared.rivals();
            if groups.is_empty() && members.changed().await.is_ok() {
                continue;
            }
            if !yields && self.shared.group().is_some_and(|group| group.report().leads) {
                for (id, members) in groups {
                    self.ask_rival(id, &members, &any).await;
                }
            }
            tokio::time::sleep(ASK_INTERVAL).await;
        }
    }
}
