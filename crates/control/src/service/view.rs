//! Read access to control: the members of the group, and keys and quotas for the authenticator.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_membership::{Member, MemberState};
use waxwing_rights::Quota;
use waxwing_rights::cluster::{ClusterKey, ClusterKeys, ClusterQuotas, KeyVersion};
use waxwing_rights::key::KeyHash;
use waxwing_runtime::supervise::blocking_if_large;

use super::super::model::records::{KeyEntry, NamespaceEntry};
use super::super::model::{AccessChange, ControlState, LeaseKey};
use super::super::raft::types::RaftId;
use super::cluster_view::owners;
use super::{ChangeCursor, ControlHandle};

/// Short, because a read of an outdated copy must still succeed in time.
const CONFIRM_TIME_MAX: Duration = Duration::from_millis(250);

/// A member of the Raft group, or of the cluster only.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberView {
    pub name: String,
    /// `None` if the member has no store yet, or if its version is too old.
    pub id: Option<RaftId>,
    pub role: Role,
    pub durable: bool,
    /// As this node sees it. `None` if the cluster has no member with this id.
    pub state: Option<MemberState>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    Leader,
    Voter,
    Learner,
    /// Not in the Raft group.
    None,
}

impl Role {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Voter => "voter",
            Self::Learner => "learner",
            Self::None => "none",
        }
    }
}

impl ControlHandle {
    /// Reads the applied state. Keep `read` short, because it blocks the application of new
    /// entries.
    pub fn read<T>(&self, read: impl FnOnce(&ControlState) -> T) -> T {
        self.shared.reader().read(read)
    }

    /// Leases that have changed since the last call with this cursor, filtered by `concerns`.
    /// `None` means that any lease may have changed. A caller that reads the state afterwards sees
    /// these changes or newer ones.
    pub fn leases_since(
        &self,
        cursor: &mut ChangeCursor,
        concerns: impl Fn(&LeaseKey) -> bool,
    ) -> Option<BTreeSet<LeaseKey>> {
        self.shared.reader().leases_since(cursor, concerns)
    }

    /// Changes that can end sessions, since the last call with this cursor. `None` means that any
    /// key or namespace may have changed. The default cursor fits a state that never had any.
    pub fn access_since(&self, cursor: &mut ChangeCursor) -> Option<BTreeSet<AccessChange>> {
        self.shared.reader().access_since(cursor)
    }

    /// Updates the quotas after these changes, which come from `access_since`.
    pub fn update_quotas(
        &self,
        quotas: &mut ClusterQuotas,
        changes: Option<&BTreeSet<AccessChange>>,
    ) {
        let Some(changes) = changes else {
            // With a copy of the state, new entries can be applied meanwhile.
            let state = self.shared.reader().state();
            *quotas = blocking_if_large(state.namespace_count(), || all_quotas(&state));
            return;
        };
        for change in changes {
            if let AccessChange::Namespace(name) = change {
                quotas.set(name, ClusterKeys::quota(self, name));
            }
        }
    }

    /// Whether this node has a copy of the state: it has applied all changes from before the group
    /// added it. The copy may lack later changes.
    pub fn has_copy(&self) -> bool {
        self.shared.reader().has_joined()
    }

    /// Index of the last applied entry, or 0.
    pub fn applied(&self) -> u64 {
        self.shared.reader().applied()
    }

    /// When a leader with a quorum last confirmed that this node's copy lacks nothing.
    pub fn confirmed_at(&self) -> Option<Time> {
        self.shared.group()?.confirmed_at()
    }

    /// Whether a leader with a quorum has recently confirmed that this node's copy lacks nothing.
    /// Waits a moment for the confirmation of a new leader. Read the state after this call.
    pub async fn is_fresh(&self) -> bool {
        let Some(group) = self.shared.group() else { return false };
        let limit = CONFIRM_TIME_MAX + self.shared.cluster_view.margin();
        group.is_fresh() || tokio::time::timeout(limit, group.confirm_copy()).await == Ok(true)
    }

    /// Whether this member follows a leader with a majority of live voters, as far as it can know.
    pub fn is_led(&self) -> bool {
        let Some(group) = self.shared.group() else { return false };
        let report = group.report();
        if report.leads || report.stopped.is_some() {
            return report.leads && report.quorum && report.stopped.is_none();
        }
        // A learner never starts an election, so it keeps reporting the last leader it heard from.
        let group_config = group.group_config();
        let Some(leader) = group_config.leader else { return false };
        let all_members = self.shared.cluster_view.all_members();
        let is_live = |id: &RaftId| {
            let has_id = |member: &&Member| member.control.is_some_and(|row| row.id == *id);
            all_members.iter().filter(has_id).any(|member| member.state.is_live())
        };
        let live = group_config.voters.iter().filter(|id| is_live(id)).count();
        is_live(&leader) && live * 2 > group_config.voters.len()
    }

    /// Members of the Raft group, the leader first, then all others.
    pub fn members(&self) -> Vec<MemberView> {
        let all_members = self.shared.cluster_view.all_members();
        let (owners, mut views) = (owners(all_members.iter()), Vec::new());
        if let Some(group) = self.shared.group() {
            let (group_config, leader) = (group.group_config(), group.report().leader);
            for (id, member) in &group_config.members {
                let observed = all_members.iter().find(|it| owners.get(id) == Some(&&it.name));
                let role = if leader.as_ref() == Some(member) {
                    Role::Leader
                } else if group.votes(*id) {
                    Role::Voter
                } else {
                    Role::Learner
                };
                views.push(MemberView {
                    name: observed.map_or_else(|| member.name.clone(), |it| it.name.to_string()),
                    id: Some(*id),
                    role,
                    durable: member.durable,
                    state: observed.map(|member| member.state),
                });
            }
        }
        for member in &all_members {
            let id = member.control.map(|row| row.id);
            if id.is_some() && views.iter().any(|view| view.id == id) {
                continue;
            }
            views.push(MemberView {
                name: member.name.to_string(),
                id,
                role: Role::None,
                durable: member.control.is_some_and(|row| row.durable),
                state: Some(member.state),
            });
        }
        views.sort_by(|a, b| (a.role, &a.name).cmp(&(b.role, &b.name)));
        views
    }

    /// Whether a member has a data directory, so that the state survives a restart of all nodes.
    pub fn is_durable(&self) -> bool {
        self.report().durable || self.members().iter().any(|member| member.durable)
    }
}

impl ClusterKeys for ControlHandle {
    fn key(&self, id: &str) -> Option<ClusterKey> {
        self.read(|state| {
            let entry = state.key(id)?;
            Some(ClusterKey {
                version: version(entry),
                namespace: entry.namespace.clone(),
                ends_s: entry.ends_s,
                rights: entry.rights.to_raw(),
            })
        })
    }

    fn version(&self, id: &str) -> Option<KeyVersion> {
        self.read(|state| state.key(id).map(version))
    }

    fn quota(&self, namespace: &str) -> Option<Arc<Quota>> {
        self.read(|state| Some(quota(state, namespace, state.namespace(namespace)?)))
    }

    fn len(&self) -> usize {
        self.read(ControlState::key_count)
    }
}

fn all_quotas(state: &ControlState) -> ClusterQuotas {
    state.namespaces().map(|(name, entry)| (name, quota(state, name, entry))).collect()
}

fn quota(state: &ControlState, name: &str, entry: &NamespaceEntry) -> Arc<Quota> {
    let rules = state.topic_rules(name).map(Arc::new);
    Arc::new(Quota { rules, ..entry.quota.quota() })
}

const fn version(entry: &KeyEntry) -> KeyVersion {
    KeyVersion { hash: KeyHash::from_bytes(entry.hash), revision: entry.revision }
}
