//! Renews the key or token of a connected client. Browsers do so shortly before a token expires.
//!
//! Invariants:
//!
//! - A renewal keeps the client's namespace, and its subject once it has one.
//! - A client keeps nothing that its new rights don't allow.

use std::sync::Arc;

use parking_lot::Mutex;
use waxwing_rights::AuthError;

use crate::sessions::state::ClientInfo;
use crate::{Attachment, AuthContext, BrokerError};

impl Attachment {
    /// Continues with another token. Namespace and subject must stay; a client without a subject
    /// may gain one. The new rights must include all subscriptions, watches and presences.
    ///
    /// An error changes nothing. The client then needs another session for the new token.
    pub fn renew_auth(&mut self, auth: AuthContext) -> Result<(), BrokerError> {
        // Clients send their token once for each topic.
        if auth == self.info.auth {
            return Ok(());
        }
        self.state.check_not_superseded()?;
        check_same_client(&self.info.auth, &auth)?;
        self.change_user(auth)
    }

    /// Like `renew_auth`, but the subject may change. Pusher's pages sign in at any time.
    pub fn change_user(&mut self, auth: AuthContext) -> Result<(), BrokerError> {
        self.state.check_not_superseded()?;
        if auth.namespace != self.info.auth.namespace {
            return Err(BrokerError::OtherNamespace);
        }
        self.check_includes_use(&auth)?;
        let (shared, old) = (&self.shared, &self.info);
        let ends = auth.expires_at(shared.clock);
        // What the client uses is counted there.
        let usage = old.auth.usage.clone();
        let new = Arc::new(ClientInfo {
            auth: AuthContext { usage, front: old.front(), ..auth },
            ends,
            client: Mutex::new(old.client.lock().clone()),
            address: old.address.clone(),
            since_ms: old.since_ms,
        });
        let (id, session) = (self.state.id, self.session());
        let mut table = shared.table.lock();
        shared.check_not_revoked(&new.auth)?;
        if old.ends.is_some_and(|ends| !table.expiries.remove(&(ends, id))) {
            // The reaper ends this attachment.
            return Err(BrokerError::Auth(AuthError::Expired));
        }
        table.expiries.extend(ends.map(|ends| (ends, id)));
        table.note_deadlines();
        table.attachments_by_key.remove(&old.auth, id);
        table.attachments_by_key.insert(&new.auth, id);
        // A newer attachment may have replaced the session's client.
        if table.clients.get(&session).is_some_and(|client| Arc::ptr_eq(client, old)) {
            table.set_client(session, &new);
        }
        self.state.set_info(new.clone());
        drop(table);
        self.info = new;
        Ok(())
    }

    fn check_includes_use(&self, auth: &AuthContext) -> Result<(), BrokerError> {
        let is_present = self.shared.replicator.tracked_by(self.session()) > 0;
        let admissions = self.state.admissions();
        let held = self.state.mailbox.subscriptions.lock();
        for topic in held.topics.iter() {
            auth.may_subscribe(topic, admissions)?;
            if is_present && self.info.auth.may_track(topic, admissions).is_ok() {
                auth.may_track(topic, admissions)?;
            }
        }
        for pattern in held.patterns.iter() {
            auth.may_subscribe_pattern(&pattern.namespace, &pattern.glob)?;
        }
        drop(held);
        let watches = self.state.watches();
        let mut watched = watches.iter().flat_map(|watches| watches.keys());
        watched.try_for_each(|topic| auth.may_watch(topic, admissions))
    }
}

fn check_same_client(old: &AuthContext, new: &AuthContext) -> Result<(), BrokerError> {
    if new.namespace != old.namespace {
        return Err(BrokerError::OtherNamespace);
    }
    let is_same_user = old.subject().is_none_or(|subject| new.subject() == Some(subject));
    if is_same_user && new.is_authenticated() == old.is_authenticated() {
        Ok(())
    } else {
        Err(BrokerError::OtherUser)
    }
}
