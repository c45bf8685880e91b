//! What jobs and the outbox need: rights, handlers, and publishes without a client.
//!
//! Invariant: a queue has the rights and the handler of the topic `jobs:QUEUE`.

use std::sync::Arc;

use waxwing_base::types::Namespace;
use waxwing_pubsub::Messages;
use waxwing_rights::{Handler, Right};
use waxwing_router::{Confirm, DeliveryScope, EnqueuedPublish};

use crate::{AuthContext, Authenticator, Broker, BrokerError};

fn topic_of(queue: &str) -> String {
    format!("jobs:{queue}")
}

impl AuthContext {
    /// Whether the client may add, read and run the jobs of a queue in its namespace.
    pub fn may_use_queue(&self, queue: &str) -> Result<(), BrokerError> {
        self.may_serve(self.namespace(), Some(&topic_of(queue)))
    }

    /// Fails for the token of a page, which may use no queue.
    pub fn may_use_queues(&self) -> Result<(), BrokerError> {
        if self.key_id() == Some("") { Err(BrokerError::Forbidden(Right::Serve)) } else { Ok(()) }
    }
}

impl Authenticator {
    /// The handler that a rule names, or else that of the namespace's app.
    pub fn job_handler(&self, namespace: &Namespace, queue: &str) -> Option<Arc<Handler>> {
        let of_rule = self.topic_handler(namespace, &topic_of(queue));
        of_rule.or_else(|| self.policy()?.app_handler(namespace.as_str()))
    }
}

impl Broker {
    /// The largest payload of a message in this namespace.
    pub fn payload_max(&self, namespace: &Namespace) -> usize {
        let quota = self.authenticator().policy().and_then(|policy| policy.first_quota(namespace));
        let of_node = self.shared.limits.get().payload;
        quota.and_then(|quota| quota.payload).map_or(of_node, |max| max.min(of_node))
    }

    /// Publishes committed messages with one event. No rate applies, because they can't be refused
    /// any more.
    pub async fn publish_for_database(
        &self,
        namespace: &Namespace,
        topic: &str,
        messages: Messages,
    ) -> Result<EnqueuedPublish, BrokerError> {
        let auth = AuthContext::anonymous(namespace.clone());
        let mut publish =
            self.checked(&auth, topic, messages, DeliveryScope::Cluster, Confirm::Cluster)?;
        let router = &self.shared.router;
        publish.history = router.kept_messages(&publish.topic, &publish.messages, None);
        Ok(router.enqueue(publish, self.shared.clock.now()).await?)
    }
}
