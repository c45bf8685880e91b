//! What jobs and the outbox need: rights, handlers, and publishes without a client.
//!
//! Invariant: a queue has the rights and the handler of the topic `jobs:QUEUE`, unless its name
//! begins with `_`.

use std::sync::Arc;

use waxwing_base::history_rules::Coverage;
use waxwing_base::types::Namespace;
use waxwing_base::types::topic::TOPIC_LEN_CEILING;
use waxwing_config::limits::PAYLOAD_CEILING;
use waxwing_pubsub::Messages;
use waxwing_rights::{Handler, Right};
use waxwing_router::{Confirm, DeliveryScope, EnqueuedPublish, Publish, Served};

use super::internal::INTERNAL;
use crate::{AuthContext, Authenticator, Broker, BrokerError};

fn topic_of(queue: &str) -> String {
    format!("jobs:{queue}")
}

impl AuthContext {
    /// Whether the client may add, read and run the jobs of a queue in its namespace. A queue
    /// that begins with `_` has the events of many topics, and needs the right for all topics.
    pub fn may_use_queue(&self, queue: &str) -> Result<(), BrokerError> {
        let topic = (!queue.starts_with('_')).then(|| topic_of(queue));
        self.may_serve(self.namespace(), topic.as_deref())
    }

    /// Whether the client may send events to a topic as a backend, and read and delete its state.
    pub fn may_use_state(&self, topic: &str) -> Result<(), BrokerError> {
        self.may_serve(self.namespace(), Some(topic))
    }

    /// Fails for the token of a page, which may use no queue.
    pub fn may_use_queues(&self) -> Result<(), BrokerError> {
        if self.is_token() { Err(BrokerError::Forbidden(Right::Serve)) } else { Ok(()) }
    }
}

impl Authenticator {
    /// The handler that a rule names, or else that of the namespace's app.
    pub fn job_handler(&self, namespace: &Namespace, queue: &str) -> Option<Arc<Handler>> {
        let of_rule = self.topic_handler(namespace, &topic_of(queue));
        of_rule.or_else(|| self.policy()?.app_handler(namespace.as_str()))
    }

    /// Whether `handler` has the address of the namespace's app, and then the app's `pushed_jobs`.
    pub fn pushed_jobs(&self, namespace: &str, handler: &Handler) -> (bool, Option<usize>) {
        let Some(policy) = self.policy() else { return (false, None) };
        let app = policy.app_of(namespace);
        let app = app.filter(|app| app.handler.as_deref() == Some(handler.url()));
        (app.is_some(), app.and_then(|app| app.pushed_jobs))
    }

    /// The handler of a topic with state. `None` if the topic has no state, or no handler.
    pub fn state_handler(&self, namespace: &Namespace, topic: &str) -> Option<Arc<Handler>> {
        let quota = self.policy()?.first_quota(namespace)?;
        let rules = quota.rules.as_ref().filter(|rules| rules.has_state(topic.as_bytes()))?;
        rules.handler(topic.as_bytes()).cloned()
    }
}

impl Broker {
    /// The largest payload of a message in this namespace.
    pub fn payload_max(&self, namespace: &Namespace) -> usize {
        if namespace.as_str() == INTERNAL {
            return PAYLOAD_CEILING;
        }
        let quota = self.authenticator().policy().and_then(|policy| policy.first_quota(namespace));
        let of_node = self.shared.limits.get().payload;
        quota.and_then(|quota| quota.payload).map_or(of_node, |max| max.min(of_node))
    }

    /// Publishes committed messages with one event. No rate applies, because they can't be refused
    /// any more. Returns `None` if they are kept, and their topic is in `followed`: they then arrive
    /// from the stored log of another instance.
    pub async fn publish_for_database(
        &self,
        namespace: &Namespace,
        topic: &str,
        messages: Messages,
        followed: Option<&Coverage>,
        served: Served,
    ) -> Result<Option<EnqueuedPublish>, BrokerError> {
        let (router, reach, confirm) =
            (&self.shared.router, DeliveryScope::Instance(served), Confirm::Cluster);
        let mut publish = if namespace.as_str() == INTERNAL {
            // The limits of clients don't apply.
            let topic = router.hasher().topic(namespace, topic, TOPIC_LEN_CEILING)?;
            Publish { topic, messages, exclude: None, reach, confirm, history: None }
        } else {
            let auth = AuthContext::anonymous(namespace.clone());
            self.checked(&auth, topic, messages, reach, confirm)?
        };
        publish.history = router.kept_messages(&publish.topic, &publish.messages, None);
        if publish.history.is_some() && followed.is_some_and(|it| it.has(&publish.topic)) {
            return Ok(None);
        }
        Ok(Some(router.enqueue(publish, self.shared.clock.now()).await?))
    }
}
