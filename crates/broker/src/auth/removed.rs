//! Applies the removals of the local Raft state and of the database to clients.
//!
//! A client's rights lack the topics from which its user was removed when it connected. A later
//! removal ends the client, which connects again with fewer rights. So no message needs a check.
//!
//! Invariant: a client enters the table only after a check under the table's lock. So either that
//! check sees a removal, or `end_removed` sees the client.

use std::borrow::Cow;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use parking_lot::RwLock;
use waxwing_control::model::ControlState;
use waxwing_control::service::{ChangeCursor, ControlHandle};
use waxwing_rights::{AuthError, Grant};
use waxwing_runtime::supervise::Shutdown;

use super::revocation::Clients;
use crate::instances::StoredRemovals;
use crate::{AuthContext, Authenticator, BrokerError, BrokerInner, DisconnectReason};

impl Authenticator {
    /// Lets this authenticator refuse the tokens of removed users.
    pub(crate) fn refuse_removed(&self, control: ControlHandle) {
        let _ = self.0.control.set(control);
    }

    /// Whether the node refuses all users, because it has yet to read the database's removals.
    pub fn awaits_removals(&self) -> bool {
        self.0.awaits_removals.load(Ordering::Acquire)
    }

    pub fn set_awaits_removals(&self, awaits: bool) {
        self.0.awaits_removals.store(awaits, Ordering::Release);
    }

    pub(crate) fn stored_removals(&self) -> &RwLock<StoredRemovals> {
        &self.0.stored_removals
    }

    /// The client without the rights that its user has lost since it authenticated.
    pub(crate) fn remaining<'a>(
        &self,
        auth: &'a AuthContext,
    ) -> Result<Cow<'a, AuthContext>, BrokerError> {
        let grant = auth.grant.as_ref().map_or(Ok(None), |grant| self.0.remaining(grant))?;
        Ok(match grant {
            Some(grant) => Cow::Owned(AuthContext { grant: Some(Arc::new(grant)), ..auth.clone() }),
            None => Cow::Borrowed(auth),
        })
    }

    /// Rejects a client that has lost any right since it authenticated.
    pub(crate) fn check_not_removed(&self, auth: &AuthContext) -> Result<(), BrokerError> {
        auth.grants().try_for_each(|grant| match self.0.remaining(grant)? {
            None => Ok(()),
            Some(_) => Err(BrokerError::Removed),
        })
    }
}

impl super::Inner {
    /// The grant without the removed topics. `None` if it is unchanged.
    pub(super) fn remaining(&self, grant: &Grant) -> Result<Option<Grant>, AuthError> {
        let (Some(user), Some(control)) = (grant.subject(), self.control.get()) else {
            return Ok(None);
        };
        let (namespace, now_s) = (grant.namespace.as_str(), self.clock.unix_ms() / 1_000);
        let of_raft = control.read(|state| state.removed(namespace, user, grant.issued_s, now_s));
        let stored = self.stored_removals.read().removed(namespace, user, grant.issued_s, now_s);
        let rest = grant.without(&of_raft)?;
        Ok(rest.as_ref().unwrap_or(grant).without(&stored)?.or(rest))
    }
}

impl BrokerInner {
    /// Ends the clients that have lost rights: those of this namespace and user, or of all users.
    pub(crate) fn end_removed(&self, user: Option<(&str, &str)>) {
        // A second caller must not return while the first one still ends clients.
        let _ending = self.ending_removed.lock();
        let table = self.table.lock();
        let clients = match user {
            Some((namespace, user)) => Clients::of_user(&table, namespace, user),
            None => Clients::affected(&table, None),
        };
        drop(table);
        self.end_clients(clients, |auth| match self.authenticator.check_not_removed(auth) {
            Ok(()) => None,
            Err(BrokerError::Removed) => Some(DisconnectReason::RightsChanged),
            Err(_) => Some(DisconnectReason::Revoked),
        });
    }
}

/// Ends the clients of removed users until the shutdown, also if no node requests a confirmation.
pub(crate) async fn follow(broker: Weak<BrokerInner>, control: ControlHandle, shutdown: Shutdown) {
    let (mut changes, mut cursor) = (control.changes(), ChangeCursor::default());
    loop {
        if let Some(broker) = broker.upgrade() {
            match control.removed_since(&mut cursor) {
                Some(users) => users.iter().for_each(|it| broker.end_removed(Some((&it.0, &it.1)))),
                None if control.read(ControlState::has_removals) => broker.end_removed(None),
                None => {}
            }
        }
        tokio::select! {
            _ = changes.changed() => {}
            () = shutdown.cancelled() => return,
        }
    }
}
