//! Charges the publishes of all ports to the rate of the client's namespace, and leaves out known
//! repeats. The check of a page's event charges it, even as a repeat. SQL has no rate.
//!
//! Invariant: a backend's repeat that the router drops uses no rate.

use waxwing_base::types::Time;
use waxwing_pubsub::Messages;
use waxwing_router::Publish;

use crate::{AuthContext, BrokerError, BrokerInner};

/// What the rate has decided about one request. Its first charged publish decides for all. So a
/// request is never cut in two, even if its messages have keys.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum RateDecision {
    #[default]
    Undecided,
    Accepted,
    Refused {
        limit: &'static str,
        retry_ms: u64,
    },
}

impl AuthContext {
    /// Charges a request that has only these messages, and no key.
    pub(crate) fn charge(&self, messages: &Messages, now: Time) -> Result<(), BrokerError> {
        self.usage().map_or(Ok(()), |usage| usage.publish(messages, now))
    }
}

impl BrokerInner {
    /// Sets the sender and the history, and charges. Call this after `AuthContext::may_publish`.
    #[inline]
    pub(crate) fn charge_unless_repeat(
        &self,
        auth: &AuthContext,
        publish: &mut Publish,
        decision: &mut RateDecision,
        now: Time,
    ) -> Result<(), BrokerError> {
        publish.messages.set_sender(auth.subject());
        self.set_history(publish, auth);
        match auth.usage() {
            Some(usage) if !self.router.is_repeat(publish) => {
                usage.charge(&publish.messages, decision, now)
            }
            _ => Ok(()),
        }
    }

    /// Decides whether history keeps the messages. Pusher's cache channels keep only the backend's.
    #[inline]
    pub(crate) fn set_history(&self, publish: &mut Publish, auth: &AuthContext) {
        let Publish { topic, messages, .. } = &*publish;
        let is_left_out = || {
            waxwing_rights::apps::is_cache_channel(topic.name())
                && messages.sender().is_some()
                && self.authenticator.policy().is_some_and(|it| it.has_pusher(topic.namespace()))
        };
        let kept = self.router.kept_messages(topic, messages, auth.subject());
        publish.history = kept.filter(|_| !is_left_out());
    }
}
