//! Ends the clients of revoked and changed keys.

use std::collections::BTreeSet;
use std::sync::Arc;

use foldhash::HashMap;
use waxwing_base::types::{Namespace, SessionId};
use waxwing_control::model::AccessChange;
use waxwing_rights::AccessPolicy;
use waxwing_runtime::supervise::blocking_if_large;

use crate::sessions::decisions::{AttachmentId, Input};
use crate::{AuthContext, Broker, BrokerInner, DisconnectReason, Table};

/// Clients by the id of their key. Clients with tokens are grouped by their namespace.
#[derive(Debug)]
pub(crate) struct ByKey<T> {
    keys: HashMap<Box<str>, BTreeSet<T>>,
    tokens: HashMap<Namespace, BTreeSet<T>>,
}

impl<T> Default for ByKey<T> {
    fn default() -> Self {
        Self { keys: HashMap::default(), tokens: HashMap::default() }
    }
}

impl<T: Copy + Ord> ByKey<T> {
    pub(crate) fn insert(&mut self, auth: &AuthContext, client: T) {
        if auth.is_token() {
            self.tokens.entry(auth.namespace().clone()).or_default().insert(client);
        }
        let Some(id) = auth.key_id() else { return };
        match self.keys.get_mut(id) {
            Some(clients) => {
                clients.insert(client);
            }
            None => {
                self.keys.insert(id.into(), BTreeSet::from([client]));
            }
        }
    }

    pub(crate) fn remove(&mut self, auth: &AuthContext, client: T) {
        if auth.is_token() {
            if let Some(clients) = self.tokens.get_mut(auth.namespace())
                && clients.remove(&client)
                && clients.is_empty()
            {
                self.tokens.remove(auth.namespace());
            }
        } else if let Some(id) = auth.key_id()
            && let Some(clients) = self.keys.get_mut(id)
        {
            clients.remove(&client);
            if clients.is_empty() {
                self.keys.remove(id);
            }
        }
    }

    /// The clients with this key.
    pub(crate) fn of(&self, id: &str) -> impl Iterator<Item = T> {
        self.keys.get(id).into_iter().flat_map(BTreeSet::iter).copied()
    }

    pub(crate) fn with_tokens(&self, namespace: &Namespace) -> impl Iterator<Item = T> {
        self.tokens.get(namespace).into_iter().flat_map(BTreeSet::iter).copied()
    }

    /// The clients that these changes can affect, or all clients if it is unknown what changed.
    pub(crate) fn affected(&self, changes: Option<&BTreeSet<AccessChange>>) -> Vec<T> {
        let Some(changes) = changes else {
            let all = self.keys.values().chain(self.tokens.values());
            return all.flat_map(BTreeSet::iter).copied().collect();
        };
        let mut groups: Vec<&BTreeSet<T>> = Vec::new();
        for change in changes {
            if let AccessChange::KeyRevoked(id) = change {
                groups.extend(self.keys.get(id));
            }
        }
        // A token needs a defined namespace. A key keeps its own.
        match changed_namespaces(changes).filter(|_| !changes.contains(&AccessChange::Tokens)) {
            Some(names) => groups.extend(names.iter().filter_map(|name| self.tokens.get(name))),
            None => groups.extend(self.tokens.values()),
        }
        groups.into_iter().flat_map(BTreeSet::iter).copied().collect()
    }
}

/// The namespaces whose entries have changed. `None` if a template has changed.
fn changed_namespaces(changes: &BTreeSet<AccessChange>) -> Option<Vec<Namespace>> {
    let names = changes.iter().filter_map(|change| match change {
        AccessChange::Namespace(name) => Some(Namespace::parse(name).ok()),
        AccessChange::KeyRevoked(_) | AccessChange::Tokens => None,
    });
    names.collect()
}

impl Broker {
    /// Replaces the access policy. Ends the sessions of keys that were revoked or changed, and
    /// everything that these sessions own. Returns how many sessions ended, or `None` if this node
    /// requires no keys.
    pub fn set_access(&self, access: &Arc<AccessPolicy>) -> Option<usize> {
        self.update_access(access, None)
    }

    /// Like `set_access`, but checks only the clients that `changes` can affect. `None` checks all.
    pub fn update_access(
        &self,
        access: &Arc<AccessPolicy>,
        changes: Option<&BTreeSet<AccessChange>>,
    ) -> Option<usize> {
        let shared = &self.shared;
        // A policy without quotas allows every namespace. The first quota makes the tokens of all
        // other namespaces invalid, so all clients need a check.
        let had_quotas = !shared.authenticator.policy()?.quotas().is_empty();
        let changes = changes.filter(|_| had_quotas || access.quotas().is_empty());
        let names = changes.and_then(changed_namespaces);
        let closing = shared.authenticator.replace_policy(access, names.as_deref())?;
        shared.end_closed_topics(&closing);
        shared.end_clients_without_rules();
        shared.router.set_kept_events(access.quotas().kept_events());
        shared.router.history().set_rules(access.quotas().history_rules());
        // A client that the old policy accepted is in the table by now. If not, `check_not_revoked`
        // rejects it when it registers.
        let clients = Clients::affected(&shared.table.lock(), changes);
        let ended = shared.end_clients(clients, |auth| {
            (!auth.is_still_granted_by(access)).then_some(DisconnectReason::Revoked)
        });
        // Other nodes wait for this before they report that a change of the rules is applied.
        shared.membership.set_rules(access.quotas().rules_digest(), access.apps_digest());
        Some(ended)
    }
}

/// Clients that may have lost their rights. They are checked without the lock of the table.
#[derive(Default)]
pub(super) struct Clients {
    attachments: Vec<AttachmentId>,
    sessions: Vec<SessionId>,
    http_writers: Vec<SessionId>,
}

impl Clients {
    /// See `ByKey::affected`.
    pub(super) fn affected(table: &Table, changes: Option<&BTreeSet<AccessChange>>) -> Self {
        Self {
            attachments: table.attachments_by_key.affected(changes),
            sessions: table.clients_by_key.affected(changes),
            http_writers: table.http_writers.affected(changes),
        }
    }

    pub(super) fn of_user(table: &Table, namespace: &str, user: &str) -> Self {
        let Ok(namespace) = Namespace::parse(namespace) else { return Self::default() };
        let sessions: Vec<SessionId> = table.users.of(&namespace, user).collect();
        // A session counts for its latest client. Its older attachment can be of another user.
        let all = sessions.iter().copied().chain(table.sessions.overlapping());
        let views = all.filter_map(|session| table.sessions.view(session));
        let attachments = views.flat_map(|it| [it.attachment, it.older]).flatten().collect();
        Self { attachments, sessions, http_writers: table.http_writers.of_user(&namespace, user) }
    }
}

impl BrokerInner {
    /// Ends the clients for which there is a `reason`, and everything that their sessions own.
    /// Returns how many sessions ended.
    pub(super) fn end_clients(
        &self,
        clients: Clients,
        reason: impl Fn(&AuthContext) -> Option<DisconnectReason>,
    ) -> usize {
        let len = clients.attachments.len() + clients.sessions.len() + clients.http_writers.len();
        blocking_if_large(len, move || self.end_each(&clients, reason))
    }

    fn end_each(
        &self,
        clients: &Clients,
        reason: impl Fn(&AuthContext) -> Option<DisconnectReason>,
    ) -> usize {
        let attachments =
            self.look_up(&clients.attachments, |table, id| table.attachments.get(&id).cloned());
        let mut sessions = self
            .look_up(&clients.sessions, |table, id| Some((id, table.clients.get(&id)?.clone())));
        let mut http_writers = self.look_up(&clients.http_writers, |table, id| {
            Some((id, table.http_writers.auth_of(id)?.clone()))
        });
        // Checked first, so that each attachment of these sessions ends for its own reason.
        sessions.retain(|(_, info)| reason(&info.auth).is_some());
        http_writers.retain(|(_, auth)| reason(auth).is_some());
        for state in attachments {
            if let Some(reason) = reason(&state.info().auth) {
                state.end(reason);
                // Its front may have read further requests already.
                state.set_receive_only();
            }
        }
        for (session, info) in &sessions {
            // Peers receive no report: they apply the change themselves. The session may have
            // returned with another key meanwhile.
            let is_same = |table: &Table| {
                table.clients.get(session).is_some_and(|now| Arc::ptr_eq(now, info))
            };
            let _ = self.decide_if(Input::Kill { session: *session }, is_same);
        }
        for (session, auth) in http_writers {
            let mut table = self.table.lock();
            if table.http_writers.auth_of(session) == Some(&auth) {
                table.http_writers.forget(session);
                self.replicator.ended(session);
            }
        }
        sessions.len()
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::Namespace;
    use waxwing_control::model::AccessChange;
    use waxwing_rights::AccessPolicy;
    use waxwing_rights::key::{KeyHash, RANDOM_LEN, generate};
    use waxwing_runtime::supervise::Clock;

    use super::ByKey;
    use crate::{AuthContext, Authenticator};

    /// The context of a client with its own key, and the change that revokes the key.
    fn client(random: u8) -> (AuthContext, AccessChange) {
        let (id, text) = generate(&[random; RANDOM_LEN]);
        let file = format!("[[key]]\nid = \"{id}\"\nhash = \"{}\"\n", KeyHash::of(text.as_bytes()));
        let policy = AccessPolicy::parse(&file, &|_, _| Err(String::new())).unwrap();
        let authenticator = Authenticator::new(Some(policy.into()), Clock::new());
        let auth = authenticator.authenticate("grpc", Some(text.as_bytes()), None).unwrap();
        (auth, AccessChange::KeyRevoked(id.into()))
    }

    #[test]
    fn revoked_key_affects_only_its_clients() {
        let [(a, revoked_a), (b, revoked_b), (_, revoked_c)] = [1, 2, 3].map(client);
        let mut clients = ByKey::default();
        for (auth, client) in [(&a, 1), (&a, 2), (&b, 3), (&b, 4)] {
            clients.insert(auth, client);
        }
        clients.insert(&AuthContext::anonymous(Namespace::default()), 5);
        clients.remove(&b, 4);
        let affected = |changes: &[&AccessChange]| {
            let changes = changes.iter().copied().cloned().collect();
            let mut affected = clients.affected(Some(&changes));
            affected.sort_unstable();
            affected
        };
        assert_eq!(affected(&[&revoked_a, &revoked_c]), [1, 2]);
        assert_eq!(clients.of(b.key_id().unwrap()).collect::<Vec<_>>(), [3]);
        assert_eq!(affected(&[&revoked_a, &revoked_b]), [1, 2, 3]);
        assert!(affected(&[&AccessChange::Tokens]).is_empty());
        assert_eq!(clients.affected(None).len(), 3);
        for (auth, client) in [(&a, 1), (&a, 2), (&b, 3)] {
            clients.remove(auth, client);
        }
        assert!(clients.keys.is_empty());
    }

    #[test]
    fn changed_namespace_affects_only_its_tokens() {
        let mut clients = ByKey::default();
        for (name, client) in [("a", 1), ("b", 2)] {
            clients.tokens.insert(Namespace::parse(name).unwrap(), [client].into());
        }
        for (change, expected) in [
            (AccessChange::Namespace("a".into()), &[1][..]),
            (AccessChange::Namespace("team-*".into()), &[1, 2]),
            (AccessChange::Tokens, &[1, 2]),
            (AccessChange::KeyRevoked("k".into()), &[]),
        ] {
            let mut affected = clients.affected(Some(&[change.clone()].into()));
            affected.sort_unstable();
            assert_eq!(affected, expected, "{change:?}");
        }
    }
}
