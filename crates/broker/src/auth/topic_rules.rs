//! Finds out who may join a topic, applies changed topic rules to connected clients, and finds out
//! which nodes apply them.
//!
//! Invariant: a node that may lack rules of the cluster has only attachments of namespaces whose
//! rules are in its files. The module `rules` of the node decides when that is.

use std::collections::HashSet;
use std::time::Duration;

use waxwing_base::types::{Namespace, NodeName, SessionId, Topic};
use waxwing_rights::cluster::MissingRules;
use waxwing_rights::{AccessPolicy, JoinRule};
use waxwing_runtime::supervise::blocking_if_large;

use crate::sessions::state::AttachmentState;
use crate::{AuthContext, Authenticator, Broker, BrokerError, BrokerInner, DisconnectReason};

/// How long a change of the rules waits for other nodes.
const APPLIED_MAX: Duration = Duration::from_secs(5);
/// Like `APPLIED_MAX`, if this node ignores the rules. Nodes that apply them need no longer.
const OVERRIDDEN_MAX: Duration = Duration::from_secs(1);
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

impl Authenticator {
    /// Who may join a topic, by the rules of its namespace. `None` if the node applies no rules.
    pub fn join_rule(&self, namespace: &Namespace, topic: &str) -> Option<JoinRule> {
        let quota = self.policy()?.first_quota(namespace);
        let rules = quota.as_ref().and_then(|quota| quota.rules.as_ref());
        Some(rules.map(|rules| rules.join(topic.as_bytes())).unwrap_or_default())
    }

    /// Refuses a client if the node may lack the rules of its namespace, or its user's removal.
    pub fn check_rules_known(&self, auth: &AuthContext) -> Result<(), BrokerError> {
        self.check_open(self.missing_rules(), auth)
    }

    pub(super) fn check_open(
        &self,
        missing: Option<MissingRules>,
        auth: &AuthContext,
    ) -> Result<(), BrokerError> {
        let Some(missing) = missing else { return Ok(()) };
        let name = auth.namespace().as_str();
        // An entry of the cluster precedes a template of the access file, so only a name counts.
        let has_rules = self.overrides_namespace(name) || self.is_of_app(name);
        if !has_rules || missing.refuses_users && auth.subject().is_some() {
            return Err(BrokerError::RulesUnknown);
        }
        Ok(())
    }
}

impl BrokerInner {
    pub(crate) fn end_clients_without_rules(&self) {
        if self.authenticator.missing_rules().is_none() {
            return;
        }
        self.each_attachment(|state| {
            if let Err(error) = self.authenticator.check_rules_known(&state.info().auth) {
                state.end(DisconnectReason::ClosedByNode(error.to_string()));
            }
        });
    }

    /// Ends the attachments that have joined a topic of these namespaces which is now closed. Their
    /// clients connect again and join their topics, and learn which ones are refused.
    pub(crate) fn end_closed_topics(&self, namespaces: &[Namespace]) {
        let is_attached = |name: &&Namespace| self.table.lock().by_namespace.contains_key(*name);
        let attached: HashSet<&Namespace> = namespaces.iter().filter(is_attached).collect();
        if attached.is_empty() {
            return;
        }
        self.each_attachment(|state| {
            if has_closed_topic(&state, &attached) {
                state.end(DisconnectReason::TopicOff);
            }
        });
    }
}

impl Broker {
    /// Closes the node for the namespaces that may have rules in the cluster. `None` opens it.
    pub fn set_missing_rules(&self, missing: Option<MissingRules>) {
        self.authenticator().set_missing_rules(missing);
        self.shared.end_clients_without_rules();
    }

    /// Ends the attachments of these sessions, because handlers consider their clients gone. When
    /// the clients join their topics again, the handlers learn that they are present.
    pub fn end_reported(&self, sessions: &HashSet<SessionId>) {
        blocking_if_large(sessions.len(), || {
            for state in sessions.iter().flat_map(|session| self.shared.attachments_of(*session)) {
                state.end(DisconnectReason::ReportedLeft);
            }
        });
    }
}

fn has_closed_topic(state: &AttachmentState, namespaces: &HashSet<&Namespace>) -> bool {
    let info = state.info();
    if !namespaces.contains(info.auth.namespace()) {
        return false;
    }
    let is_closed = |topic: &Topic| info.auth.check_join(topic, state.admissions()).is_err();
    let subscribes = {
        let held = state.mailbox.subscriptions.lock();
        held.topics.iter().any(is_closed)
            || held.patterns.iter().any(|it| info.auth.check_join_pattern(&it.glob).is_err())
    };
    subscribes || state.watches().is_some_and(|watches| watches.keys().any(is_closed))
}

/// Whether a node with this policy applies the rules of this revision. The node announces the
/// digest of its rules after it has applied them to its clients.
fn is_applied(policy: &AccessPolicy, revision: u64, announced: Option<u64>) -> bool {
    policy.cluster_revision() >= Some(revision) && policy.quotas().rules_digest() == announced
}

impl Broker {
    /// Waits until all live nodes apply the topic rules of this namespace, as this revision of the
    /// cluster's state has them, for 5 s at most. Returns the nodes that don't.
    pub async fn rules_applied(&self, namespace: &str, revision: u64) -> Vec<NodeName> {
        let clock = self.shared.clock;
        let is_overridden = self.authenticator().overrides_namespace(namespace);
        let until = clock.now() + if is_overridden { OVERRIDDEN_MAX } else { APPLIED_MAX };
        loop {
            let without = self.nodes_without_rules(namespace, revision);
            // Nodes without a policy apply no rules.
            let is_over = clock.now() >= until || self.authenticator().policy().is_none();
            if without.is_empty() || is_over {
                return without;
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    fn nodes_without_rules(&self, namespace: &str, revision: u64) -> Vec<NodeName> {
        let membership = &self.shared.membership;
        let (own, authenticator) = (membership.me(), self.authenticator());
        // If the access file replaces the rules here, it also does on nodes with the same rules.
        let is_overridden = authenticator.overrides_namespace(namespace);
        let policy = authenticator.policy();
        let has_policy = policy.is_some();
        let lacks = |rules: Option<u64>| {
            if has_policy { (rules == own.rules) == is_overridden } else { rules.is_none() }
        };
        let is_applied_here =
            !is_overridden && policy.is_some_and(|policy| is_applied(&policy, revision, own.rules));
        let members = membership.members();
        let others = members.live_peers().filter(|peer| lacks(peer.rules));
        let here = (!is_applied_here).then(|| own.name.clone());
        here.into_iter().chain(others.map(|peer| peer.name.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use waxwing_base::types::Namespace;
    use waxwing_rights::cluster::{ClusterAccess, ClusterKey, ClusterKeys, KeyVersion};
    use waxwing_rights::{AccessPolicy, JoinRule, Quota};
    use waxwing_runtime::supervise::Clock;

    use super::is_applied;
    use crate::Authenticator;

    #[derive(Debug)]
    struct NoKeys;

    impl ClusterKeys for NoKeys {
        fn key(&self, _: &str) -> Option<ClusterKey> {
            None
        }

        fn version(&self, _: &str) -> Option<KeyVersion> {
            None
        }

        fn quota(&self, _: &str) -> Option<Arc<Quota>> {
            None
        }

        fn len(&self) -> usize {
            0
        }
    }

    #[test]
    fn topic_has_the_rule_of_its_namespace() {
        let file = "[[namespace]]\nname = \"shop\"\nrule = [{ pattern = \"x\", join = \"off\" }]";
        let policy = AccessPolicy::parse(file, &|_, _| Err(String::new())).unwrap();
        let with_keys = Authenticator::new(Some(policy.into()), Clock::new());
        let without_keys = Authenticator::new(None, Clock::new());
        for (authenticator, namespace, topic, expected) in [
            (&with_keys, "shop", "x", Some(JoinRule::Off)),
            (&with_keys, "shop", "y", Some(JoinRule::Token)),
            (&with_keys, "acme", "x", Some(JoinRule::Token)),
            (&without_keys, "shop", "x", None),
        ] {
            let namespace = Namespace::parse(namespace).unwrap();
            assert_eq!(authenticator.join_rule(&namespace, topic), expected, "{namespace} {topic}");
        }
    }

    #[test]
    fn rules_are_applied_once_they_are_announced() {
        let file = "[[namespace]]\nname = \"*\"\nrule = [{ pattern = \"x\", join = \"off\" }]";
        let policy = AccessPolicy::parse(file, &|_, _| Err(String::new())).unwrap();
        let policy = policy.with_cluster(ClusterAccess {
            keys: Arc::new(NoKeys),
            quotas: Default::default(),
            revision: 7,
            closed: false,
            overridden: 0,
        });
        let announced = policy.quotas().rules_digest();
        assert!(is_applied(&policy, 7, announced));
        assert!(!is_applied(&policy, 8, announced), "a later change");
        assert!(!is_applied(&policy, 7, None), "clients may still be in closed topics");
    }
}
