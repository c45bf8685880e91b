//! Removes a user from one topic or from all, on all nodes.
//!
//! 1. The Raft group stores the removal. A node that has applied it gives the user's earlier tokens
//!    no right there (`auth::removed`), and ends the clients that have such a right.
//! 2. Each node confirms that it has done both. Other instances do so through the database.
//!
//! Invariants:
//!
//! - A node confirms a removal only after it has closed the mailboxes of these clients.
//! - A cluster that would forget a removal at a restart refuses it.

mod error;

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use waxwing_base::types::{Incarnation, Namespace, NodeName};
use waxwing_control::model::refused_tokens::Removal;
use waxwing_control::service::ControlHandle;
use waxwing_link::{CallHandler, LinksHandle};
use waxwing_membership::MemberState;
use waxwing_rights::AccessPolicy;
use waxwing_runtime::supervise::Task;

use crate::auth::removed;
use crate::{AuthContext, Broker, BrokerError, BrokerInner};
pub use error::{RemoveError, RemoveFailure};

/// For namespaces without an app. Tokens rarely live longer.
const REFUSE_FOR_DEFAULT: Duration = Duration::from_secs(30 * 86_400);
const REFUSE_FOR_MAX: Duration = Duration::from_secs(10 * 365 * 86_400);
const USER_LEN_MAX: usize = 1_024;
/// How long a removal waits for a node. This includes an election.
const CONFIRM_MAX: Duration = Duration::from_secs(3);
/// The reply of a node that confirms.
const CONFIRMED: &[u8] = b"true";

#[derive(Debug, Clone, Copy)]
pub struct RemoveRequest<'a> {
    pub namespace: &'a Namespace,
    pub user: &'a str,
    /// `None` for all topics.
    pub topic: Option<&'a str>,
    pub refuse_for: Option<Duration>,
    /// The caller, for the audit log.
    pub by: &'a str,
}

/// The parts of the node that a removal needs.
pub(crate) struct RemovalDeps {
    control: ControlHandle,
    links: LinksHandle,
}

impl Broker {
    /// Applies the removals that the cluster stores. Call this before the fronts start.
    pub fn start_removals(&self, control: ControlHandle, links: LinksHandle) {
        let (shared, weak) = (&self.shared, Arc::downgrade(&self.shared));
        shared.authenticator.refuse_removed(control.clone());
        links.answer_removal_calls(Arc::new(ConfirmHandler(weak.clone())));
        let _ = shared.removals.set(RemovalDeps { control: control.clone(), links });
        let shutdown = shared.supervisor.shutdown().clone();
        let _ = shared.supervisor.spawn_restarting(Task::ControlRemovals, move || {
            removed::follow(weak.clone(), control.clone(), shutdown.clone())
        });
    }

    /// Removes a user. Returns the nodes that have not confirmed, by name.
    pub fn remove_user<'a>(
        &'a self,
        auth: &'a AuthContext,
        request: RemoveRequest<'a>,
    ) -> BoxFuture<'a, Result<Vec<String>, RemoveError>> {
        Box::pin(async move {
            let shared = &self.shared;
            auth.may_serve(request.namespace, request.topic)?;
            self.recheck_auth(auth)?;
            let removal = self.removal(auth, request)?;
            let RemovalDeps { control, links } =
                shared.removals.get().ok_or(BrokerError::Draining)?;
            if !self.authenticator().requires_auth() {
                if let Some(member) = shared.membership.members().requiring_keys() {
                    return Err(RemoveError::keys_required(&member.name));
                }
            } else if !control.is_durable() && shared.other_instances.get().is_none() {
                return Err(RemoveError::not_durable());
            }
            let policy = self.authenticator().policy();
            let app = policy.as_ref().and_then(|policy| policy.app_of(&removal.namespace));
            let is_own =
                |name: &str| name == removal.namespace || app.is_some_and(|app| app.has(name));
            control.store_removal(request.by, &removal, &is_own).await?;

            // A name has two entries while the group replaces a member.
            let mut members = BTreeMap::<String, bool>::new();
            for member in control.members() {
                *members.entry(member.name).or_default() |=
                    member.state.is_some_and(|state| state != MemberState::Down);
            }
            let mut calls = Vec::new();
            for (name, is_up) in &members {
                calls.push(shared.request_confirmation(links, name, *is_up, &removal));
            }
            let (confirmed, unlinked) = tokio::join!(join_all(calls), self.share_removal(&removal));

            // `iat` has whole seconds. From here on, new tokens are later than the removal.
            let left_ms = (removal.before_s * 1_000).saturating_sub(shared.clock.unix_ms());
            tokio::time::sleep(Duration::from_millis(left_ms.min(1_000))).await;
            let unconfirmed =
                members.into_keys().zip(confirmed).filter(|(_, confirmed)| !confirmed);
            // A drained node stays in the group for some time, but has no clients.
            let has_left = |name: &str| {
                NodeName::parse(name).is_ok_and(|name| shared.membership.has_left(&name))
            };
            let unconfirmed = unconfirmed.map(|(name, _)| name).filter(|name| !has_left(name));
            Ok(unconfirmed.chain(unlinked).collect())
        })
    }

    fn removal(
        &self,
        auth: &AuthContext,
        RemoveRequest { namespace, user, topic, refuse_for, .. }: RemoveRequest<'_>,
    ) -> Result<Removal, RemoveError> {
        if user.is_empty() || user.len() > USER_LEN_MAX {
            let why = format!(
                "user must have 1 to {USER_LEN_MAX} bytes; send the claim sub of the tokens"
            );
            return Err(RemoveError::bad_user(why));
        }
        if refuse_for.is_some_and(|time| time.is_zero()) {
            return Err(RemoveError::bad_user("refuse_for must be more than 0".to_owned()));
        }
        if let Some(topic) = topic {
            self.shared.topic(namespace, topic, &auth.limits(&self.shared.limits))?;
        }
        let policy = self.authenticator().policy();
        let refuse_for = refuse_for.unwrap_or_else(|| default_time(policy.as_deref(), namespace));
        // A token of this second may be older than this request.
        let before_s = self.shared.clock.unix_ms() / 1_000 + 1;
        Ok(Removal {
            namespace: namespace.to_string(),
            user: user.to_owned(),
            topic: topic.map(str::to_owned),
            before_s,
            until_s: before_s + refuse_for.min(REFUSE_FOR_MAX).as_secs().max(1),
        })
    }
}

/// How long the tokens of a namespace can be valid, as far as the node knows.
fn default_time(policy: Option<&AccessPolicy>, namespace: &Namespace) -> Duration {
    match policy.and_then(|it| Some((it.token_lifetime(namespace)?, it.has_file_issuer(namespace))))
    {
        Some((of_app, false)) => of_app,
        Some((of_app, true)) => of_app.max(REFUSE_FOR_DEFAULT),
        None => REFUSE_FOR_DEFAULT,
    }
}

impl BrokerInner {
    async fn request_confirmation(
        &self,
        links: &LinksHandle,
        node: &str,
        is_up: bool,
        removal: &Removal,
    ) -> bool {
        if node == self.node.as_str() {
            return self.confirm(removal).await;
        }
        let (true, Ok(node)) = (is_up, NodeName::parse(node)) else { return false };
        let call =
            links.call_removal(&node, serde_json::to_vec(removal).unwrap_or_default().into());
        // The call may need a new connection.
        let limit = CONFIRM_MAX + links.margin() * 2;
        matches!(tokio::time::timeout(limit, call).await, Ok(Ok(reply)) if reply == CONFIRMED)
    }

    /// Waits until this node has the removal, and ends the user's clients. Returns `false` if the
    /// removal does not arrive in time.
    async fn confirm(&self, removal: &Removal) -> bool {
        let Some(RemovalDeps { control, .. }) = self.removals.get() else { return false };
        let mut changes = control.changes();
        let arrived = async {
            while !control.read(|state| state.has_removal(removal, self.clock.unix_ms() / 1_000)) {
                changes.changed().await.ok()?;
            }
            Some(())
        };
        let limit = CONFIRM_MAX + self.membership.margin();
        let has_arrived = matches!(tokio::time::timeout(limit, arrived).await, Ok(Some(())));
        if has_arrived {
            self.end_removed(Some((&removal.namespace, &removal.user)));
        }
        has_arrived
    }
}

/// Answers other nodes. The reference is weak, because the broker holds the links.
struct ConfirmHandler(Weak<BrokerInner>);

impl CallHandler for ConfirmHandler {
    fn answer(&self, _: NodeName, _: Incarnation, payload: Bytes) -> BoxFuture<'_, Bytes> {
        Box::pin(async move {
            match (self.0.upgrade(), serde_json::from_slice::<Removal>(&payload)) {
                (Some(shared), Ok(removal)) if shared.confirm(&removal).await => CONFIRMED.into(),
                _ => Bytes::from_static(b"false"),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use waxwing_rights::apps::Apps;
    use waxwing_rights::derive::ClusterSecret;

    use super::{AccessPolicy, Namespace, default_time};

    #[test]
    fn refusal_outlasts_the_tokens_of_every_issuer() {
        let login = "[[issuer]]\nname = \"login\"\nalgorithm = \"HS256\"\nsecret_file = \"s\"\naudience = \"a\"\nnamespaces = [\"t-1\"]";
        let access = AccessPolicy::parse(login, &|_, _| Ok("s".repeat(32))).unwrap();
        let apps = Apps::parse("[[app]]\nname = \"shop\"\nnamespaces = [\"t-*\"]", None).unwrap();
        let policy = access.with_apps(&apps, &[ClusterSecret::new(&[b's'; 32]).unwrap()]).unwrap();
        for (namespace, days) in [("t-2", 1), ("t-1", 30), ("other", 30)] {
            let time = default_time(Some(&policy), &Namespace::parse(namespace).unwrap());
            assert_eq!(time.as_secs(), days * 86_400, "{namespace}");
        }
    }
}
