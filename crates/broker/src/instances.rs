//! What the broker shares with other instances of its cluster through a database: removed users,
//! and the right to grant leases.
//!
//! Invariant: removals from the database never enter the Raft state. A written state would keep a
//! new node from joining another group.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use waxwing_control::model::LeaseKey;
use waxwing_control::model::refused_tokens::Removal;
use waxwing_rights::refused::Removed;

use crate::Broker;

/// How often expired removals are dropped, at most.
const SWEEP_INTERVAL_S: u64 = 600;

/// The instances of this cluster that have no link with this node, including later ones.
pub trait OtherInstances: Send + Sync {
    /// Returns the nodes that have not confirmed the removal.
    fn share_removal<'a>(&'a self, removal: &'a Removal) -> BoxFuture<'a, Vec<String>>;

    /// Fails with the reason if another instance could grant this lease, too.
    fn allow_lease<'a>(&'a self, key: &'a LeaseKey) -> BoxFuture<'a, Result<(), &'static str>>;
}

/// The removals that this node has read from the database.
#[derive(Debug, Default)]
pub(crate) struct StoredRemovals {
    /// By namespace and user.
    entries: BTreeMap<String, BTreeMap<String, Vec<Removal>>>,
    swept_s: u64,
}

impl StoredRemovals {
    fn add(&mut self, removal: &Removal, now_s: u64) {
        if now_s >= self.swept_s + SWEEP_INTERVAL_S {
            self.swept_s = now_s;
            self.entries.retain(|_, users| {
                users.retain(|_, entries| entries.iter().any(|it| it.until_s > now_s));
                !users.is_empty()
            });
        }
        let users = self.entries.entry(removal.namespace.clone()).or_default();
        let entries = users.entry(removal.user.clone()).or_default();
        entries.retain(|it| it.until_s > now_s && !includes(removal, it));
        entries.reserve_exact(1);
        entries.push(removal.clone());
    }

    fn of(&self, namespace: &str, user: &str) -> &[Removal] {
        self.entries.get(namespace).and_then(|users| users.get(user)).map_or(&[], Vec::as_slice)
    }

    /// As `ControlState::removed`.
    pub(crate) fn removed(
        &self,
        namespace: &str,
        user: &str,
        issued_s: Option<u64>,
        now_s: u64,
    ) -> Removed {
        let applies = |it: &&Removal| it.until_s > now_s && issued_s < Some(it.before_s);
        let entries = self.of(namespace, user).iter().filter(applies);
        let topics: Option<Vec<_>> = entries.map(|it| it.topic.as_deref().map(Box::from)).collect();
        topics.map_or(Removed::Everywhere, Removed::From)
    }
}

fn includes(one: &Removal, other: &Removal) -> bool {
    one.topic == other.topic && one.before_s >= other.before_s && one.until_s >= other.until_s
}

impl Broker {
    /// Call this before the fronts start.
    pub fn set_other_instances(&self, others: Box<dyn OtherInstances>) {
        let _ = self.shared.other_instances.set(others);
    }

    /// Refuses the tokens of these removals from the database, and ends their clients.
    pub fn apply_removals(&self, removals: &[Removal]) {
        let now_s = self.shared.clock.unix_ms() / 1_000;
        for removal in removals {
            self.authenticator().stored_removals().write().add(removal, now_s);
            self.shared.end_removed(Some((&removal.namespace, &removal.user)));
        }
    }

    pub fn has_stored_removal(&self, removal: &Removal) -> bool {
        let stored = self.authenticator().stored_removals().read();
        stored.of(&removal.namespace, &removal.user).iter().any(|it| includes(it, removal))
    }

    pub(crate) async fn share_removal(&self, removal: &Removal) -> Vec<String> {
        let Some(others) = self.shared.other_instances.get() else { return Vec::new() };
        others.share_removal(removal).await
    }

    /// Call this before the Raft group grants or renews a lease, and again before the answer.
    pub async fn allow_lease(&self, key: &LeaseKey) -> Result<(), &'static str> {
        let Some(others) = self.shared.other_instances.get() else { return Ok(()) };
        others.allow_lease(key).await
    }
}
