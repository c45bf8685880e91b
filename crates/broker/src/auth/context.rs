//! What an authenticated client may do.
//!
//! Without keys, a context holds only a namespace, and each check tests one `Option`.

use std::sync::Arc;

use waxwing_base::types::{Namespace, Time, Topic};
use waxwing_config::Limits;
use waxwing_config::limits::LimitsHandle;
use waxwing_pubsub::Messages;
use waxwing_rights::{
    AccessPolicy, Action, EventRoute, Grant, Handler, JoinRule, Principal, Right, TopicRules,
};
use waxwing_runtime::supervise::Clock;

use crate::BrokerError;
use crate::auth::admissions::Admissions;
use crate::usage::{NamespaceCounts, NamespaceUsage};

/// Ten years. No node runs for longer.
const ENDS_MS_MAX: u64 = 10 * 365 * 24 * 3_600 * 1_000;

/// The maximum number of patterns that operators see of a client's rights.
const ALLOWED_MAX: usize = 8;

/// The namespace and rights of an authenticated client. Cheap to clone.
#[derive(Debug, Clone)]
pub struct AuthContext {
    pub(crate) namespace: Namespace,
    /// `None` if the node requires no keys: the client may do everything.
    pub(crate) grant: Option<Arc<Grant>>,
    /// The namespace's usage of this node. `None` if the node requires no keys.
    pub(crate) usage: Option<Arc<NamespaceUsage>>,
    /// The front that has authenticated the client. Empty if none has.
    pub(crate) front: &'static str,
}

impl PartialEq for AuthContext {
    fn eq(&self, other: &Self) -> bool {
        self.namespace == other.namespace && self.grant == other.grant
    }
}

impl Eq for AuthContext {}

impl AuthContext {
    /// The context of a client on a node that requires no keys.
    pub fn anonymous(namespace: Namespace) -> Self {
        Self { namespace, grant: None, usage: None, front: "" }
    }

    pub fn namespace(&self) -> &Namespace {
        &self.namespace
    }

    /// The key or token of the client, for logs and the audit.
    pub fn principal(&self) -> Option<String> {
        self.grant.as_ref().map(|grant| grant.principal.to_string())
    }

    /// The user that the client's token names. `None` for a key, and for a token without a subject.
    pub fn subject(&self) -> Option<&str> {
        self.grant.as_ref()?.subject()
    }

    /// The user's data in the token, such as a name and a picture, as JSON.
    pub fn info(&self) -> Option<&str> {
        self.grant.as_ref()?.info.as_deref()
    }

    /// Whether the client sent a token, which the node has verified.
    pub fn is_token(&self) -> bool {
        self.grant.as_ref().is_some_and(|grant| matches!(grant.principal, Principal::Token { .. }))
    }

    /// The id of the client's key. `None` for a token, and if the node requires no keys.
    pub(crate) fn key_id(&self) -> Option<&str> {
        match &self.grant.as_ref()?.principal {
            Principal::Key(id) => Some(id),
            Principal::Token { .. } => None,
        }
    }

    /// Whether both have the same key, or tokens of the same user.
    pub(crate) fn is_same_client(&self, other: &Self) -> bool {
        (&self.namespace, self.is_token(), self.key_id(), self.subject())
            == (&other.namespace, other.is_token(), other.key_id(), other.subject())
    }

    /// The first patterns that the client may subscribe to, whatever its key denies. None for a
    /// client that needs no key.
    pub(crate) fn allowed_topics(&self) -> impl Iterator<Item = &[u8]> {
        let allowed = self.grant.iter().flat_map(|grant| grant.rules.allowed(Right::Subscribe));
        allowed.take(ALLOWED_MAX)
    }

    /// Whether the client sent a key or token.
    pub(crate) const fn is_authenticated(&self) -> bool {
        self.grant.is_some()
    }

    /// When the key expires.
    pub(crate) fn expires_at(&self, clock: Clock) -> Option<Time> {
        let ends_ms = self.grant.as_ref()?.ends_s?.saturating_mul(1_000);
        let left = ends_ms.saturating_sub(clock.unix_ms());
        Some(clock.now() + std::time::Duration::from_millis(left.min(ENDS_MS_MAX)))
    }

    pub fn may_observe(&self) -> Result<(), BrokerError> {
        self.check(Action::Observe)
    }

    pub fn may_admin(&self) -> Result<(), BrokerError> {
        self.check(Action::Admin)
    }

    /// Whether the client is a backend of the topic, or of all topics of this namespace. Only
    /// backends may remove users and use queues.
    pub(crate) fn may_serve(
        &self,
        namespace: &Namespace,
        topic: Option<&str>,
    ) -> Result<(), BrokerError> {
        if self.may_admin().is_ok() {
            return Ok(());
        }
        // A page has a token, whatever rights it names.
        if self.is_token() {
            return Err(BrokerError::Forbidden(Right::Serve));
        }
        let action = topic.map_or(Action::ServePattern(b"*"), |it| Action::Serve(it.as_bytes()));
        self.check_in_namespace(namespace, action)
    }

    /// Like `may_serve`, for all topics of a pattern in the client's namespace.
    pub(crate) fn may_serve_pattern(&self, glob: &[u8]) -> Result<(), BrokerError> {
        self.may_admin().or_else(|_| self.check(Action::ServePattern(glob)))
    }

    /// Whether the client's user was removed from a topic.
    pub(crate) fn has_removed(&self) -> bool {
        self.grant.as_ref().is_some_and(|grant| grant.rules.has_removed())
    }

    /// Whether the client may hold and see this lease in its own namespace.
    pub fn may_lease(&self, name: &str) -> Result<(), BrokerError> {
        self.check(Action::Lease(name.as_bytes()))
    }

    /// Whether there is any lease that the client may hold.
    pub fn may_lease_any(&self) -> Result<(), BrokerError> {
        self.has_any(Right::Lease)
    }

    /// Whether there is any topic that the client may subscribe to.
    pub fn may_subscribe_any(&self) -> Result<(), BrokerError> {
        self.has_any(Right::Subscribe)
    }

    fn has_any(&self, right: Right) -> Result<(), BrokerError> {
        match &self.grant {
            Some(grant) if !grant.rules.has_any(right) => Err(BrokerError::Forbidden(right)),
            _ => Ok(()),
        }
    }

    /// Whether the client may know that this topic exists. A client that can join the topic only
    /// with the consent of its handler may not.
    pub fn may_see_topic(&self, name: &[u8]) -> bool {
        let is_closed = || {
            self.rules().is_some_and(|rules| rules.join(name) == JoinRule::Handler)
                && self.check(Action::Serve(name)).is_err()
        };
        self.check(Action::Publish(name)).is_ok()
            || self.check(Action::Subscribe(name)).is_ok() && !is_closed()
    }

    /// Checks the client's right to publish.
    pub fn may_publish_to(&self, topic: &Topic) -> Result<(), BrokerError> {
        self.check_in_namespace(topic.namespace(), Action::Publish(topic.name()))
    }

    /// Checks the right to publish, and to give the messages a key.
    pub(crate) fn may_publish(
        &self,
        topic: &Topic,
        messages: &Messages,
    ) -> Result<(), BrokerError> {
        self.may_publish_to(topic)?;
        // Such clients can't be told apart, so one could suppress the messages of another.
        let is_unnamed = || self.grant.is_some() && self.subject().or(self.key_id()).is_none();
        if messages.once.is_some() && is_unnamed() {
            let why =
                "this client has no user, so its publish can't have a key; add sub to its token";
            return Err(BrokerError::Invalid(why.to_owned()));
        }
        Ok(())
    }

    /// The node's limits, lowered to the namespace's quota.
    pub fn limits(&self, of_node: &LimitsHandle) -> Arc<Limits> {
        match &self.usage {
            None => of_node.get(),
            Some(usage) => usage.limits(of_node.get()),
        }
    }

    /// What the namespace uses on this node. All values are 0 if the node requires no keys.
    pub fn namespace_counts(&self) -> NamespaceCounts {
        self.usage.as_ref().map(|usage| usage.namespace_counts()).unwrap_or_default()
    }

    /// Serializes requests that visit everything in the namespace. Hold the guard during the
    /// request.
    pub async fn lock_listing(&self) -> Option<tokio::sync::MutexGuard<'_, ()>> {
        match &self.usage {
            None => None,
            Some(usage) => Some(usage.listing_lock.lock().await),
        }
    }

    /// Checks whether the client may send this event as a user. If so, the rate of its namespace is
    /// charged.
    pub(crate) fn may_send_event(
        &self,
        topic: &Topic,
        event: &str,
        messages: &Messages,
        now: Time,
        admissions: &Admissions,
    ) -> Result<(), BrokerError> {
        self.may_subscribe(topic, admissions)?;
        let Some(usage) = &self.usage else { return Ok(()) };
        let rules = usage.rules().ok_or(BrokerError::EventNotAllowed)?;
        match rules.event_route(topic.name(), event) {
            EventRoute::Topic => usage.publish(messages, now),
            EventRoute::Handler(_) => Err(BrokerError::HandlerOnly),
            EventRoute::Refused => Err(BrokerError::EventNotAllowed),
        }
    }

    /// Checks whether the rules for the topic allow the client to join.
    pub(crate) fn check_join(
        &self,
        topic: &Topic,
        admissions: &Admissions,
    ) -> Result<(), BrokerError> {
        let Some(rules) = self.rules() else { return Ok(()) };
        match rules.join(topic.name()) {
            JoinRule::Token => Ok(()),
            JoinRule::Handler if admissions.has(topic) => Ok(()),
            JoinRule::Handler => {
                self.check(Action::Serve(topic.name())).map_err(|_| BrokerError::HandlerOnly)
            }
            JoinRule::Live | JoinRule::Off => Err(BrokerError::TopicOff),
        }
    }

    /// Checks whether the rules allow the client to subscribe to the pattern. If the pattern can
    /// match topics with `join = handler`, the client needs the right `serve` for all of them.
    pub(crate) fn check_join_pattern(&self, glob: &[u8]) -> Result<(), BrokerError> {
        let Some(rules) = self.rules() else { return Ok(()) };
        let serves = |glob: &[u8]| self.check(Action::ServePattern(glob)).is_ok();
        match rules.join_pattern(glob) {
            JoinRule::Token | JoinRule::Live => Ok(()),
            JoinRule::Handler if serves(glob) || rules.handler_patterns(glob).all(serves) => Ok(()),
            JoinRule::Handler => Err(BrokerError::HandlerOnly),
            JoinRule::Off => Err(BrokerError::TopicOff),
        }
    }

    fn rules(&self) -> Option<Arc<TopicRules>> {
        self.usage.as_ref().and_then(|usage| usage.rules())
    }

    /// The handler that decides whether this client may join the topic. `None` if the client needs
    /// no handler. Returns an error if the client lacks the right to subscribe.
    pub fn join_handler(&self, topic: &str) -> Result<Option<Arc<Handler>>, BrokerError> {
        let topic = topic.as_bytes();
        let Some(rules) = self.rules().filter(|it| it.join(topic) == JoinRule::Handler) else {
            return Ok(None);
        };
        if self.check(Action::Serve(topic)).is_ok() {
            return Ok(None);
        }
        self.check(Action::Subscribe(topic))?;
        rules.handler(topic).cloned().map(Some).ok_or(BrokerError::NoHandler)
    }

    /// The handler that receives this event of a client. `None` if the event does not belong to a
    /// handler.
    pub fn event_handler(&self, topic: &str, event: &str) -> Option<Arc<Handler>> {
        let rules = self.usage.as_ref().filter(|usage| usage.has_handlers())?.rules()?;
        match rules.event_route(topic.as_bytes(), event) {
            EventRoute::Handler(handler) => Some(handler.clone()),
            EventRoute::Topic | EventRoute::Refused => None,
        }
    }

    /// Whether a rule gives the topic a state.
    pub fn has_state(&self, topic: &str) -> bool {
        self.rules().is_some_and(|rules| rules.has_state(topic.as_bytes()))
    }

    /// The handler that renders the part in this channel. `None` without `join = live`.
    pub fn live_handler(&self, channel: &str) -> Option<Arc<Handler>> {
        let rules = self.rules().filter(|it| it.join(channel.as_bytes()) == JoinRule::Live)?;
        rules.handler(channel.as_bytes()).cloned()
    }

    /// Whether the client has a token whose claim `live` counts.
    pub fn grants_parts(&self) -> bool {
        self.grant.as_ref().is_some_and(|grant| grant.grants_parts)
    }

    /// The claim `live` of the verified token, as JSON.
    pub fn live_claim(&self) -> Option<&str> {
        self.grant.as_ref()?.live.as_deref()
    }

    /// Checks only the client's right, and no rule of the topic.
    pub fn may_subscribe_by_name(&self, topic: &str) -> Result<(), BrokerError> {
        self.check(Action::Subscribe(topic.as_bytes()))
    }

    /// Whether the user was removed from the topic before the client authenticated.
    pub fn is_removed_from(&self, topic: &str) -> bool {
        let subscribe = Action::Subscribe(topic.as_bytes());
        self.grant.as_ref().is_some_and(|grant| grant.rules.reaches_removed(subscribe))
    }

    /// One context for all tokens of a live page. It names the user if any of them does, and ends
    /// when any of them expires, is revoked or loses a topic.
    pub fn of_all<'a>(all: impl Iterator<Item = &'a Self> + Clone) -> Option<Self> {
        let first = all.clone().min_by_key(|auth| auth.subject().is_none())?;
        let others = all.filter(|auth| *auth != first).filter_map(|auth| auth.grant.clone());
        let others: Vec<_> = others.collect();
        let grant = first.grant.as_ref().map(|grant| {
            if others.is_empty() { grant.clone() } else { Arc::new(grant.with_others(others)) }
        });
        Some(Self { grant, ..first.clone() })
    }

    /// The client's grant, and those of its further tokens.
    pub(crate) fn grants(&self) -> impl Iterator<Item = &Arc<Grant>> {
        self.grant.iter().flat_map(|grant| std::iter::once(grant).chain(&grant.others))
    }

    /// Whether a rule lets the client choose the key of its presence in a channel of this topic.
    pub fn may_choose_presence_key(&self, topic: &str) -> bool {
        self.rules().is_some_and(|rules| rules.client_presence_keys(topic.as_bytes()))
    }

    /// The context in which the node publishes the messages of a handler. It allows all topics of
    /// the namespace. The client's user stays the author of the messages.
    #[must_use]
    pub fn for_backend(&self) -> Self {
        let grant = self.grant.as_ref().map(|grant| Arc::new(grant.for_backend()));
        Self { grant, ..self.clone() }
    }

    pub(crate) fn usage(&self) -> Option<&Arc<NamespaceUsage>> {
        self.usage.as_ref()
    }

    pub(crate) fn may_subscribe(
        &self,
        topic: &Topic,
        admissions: &Admissions,
    ) -> Result<(), BrokerError> {
        self.check_in_namespace(topic.namespace(), Action::Subscribe(topic.name()))?;
        self.check_join(topic, admissions)
    }

    pub(crate) fn may_subscribe_pattern(
        &self,
        namespace: &Namespace,
        glob: &[u8],
    ) -> Result<(), BrokerError> {
        self.check_in_namespace(namespace, Action::SubscribePattern(glob))?;
        self.check_join_pattern(glob)
    }

    /// Presences in a topic with `join = off` are allowed, but no client sees them. In a topic with
    /// `join = handler`, the handler must have accepted the client.
    pub(crate) fn may_track(
        &self,
        topic: &Topic,
        admissions: &Admissions,
    ) -> Result<(), BrokerError> {
        self.check_in_namespace(topic.namespace(), Action::Track(topic.name()))?;
        match self.check_join(topic, admissions) {
            Err(BrokerError::TopicOff) => Ok(()),
            checked => checked,
        }
    }

    pub(crate) fn may_watch(
        &self,
        topic: &Topic,
        admissions: &Admissions,
    ) -> Result<(), BrokerError> {
        self.check_in_namespace(topic.namespace(), Action::Watch(topic.name()))?;
        self.check_join(topic, admissions)
    }

    /// Some fronts create topics themselves, so the topic's namespace is checked here too.
    fn check_in_namespace(
        &self,
        namespace: &Namespace,
        action: Action<'_>,
    ) -> Result<(), BrokerError> {
        if self.grant.is_some() && !namespace.is_of(&self.namespace) {
            return Err(BrokerError::OtherNamespace);
        }
        self.check(action)
    }

    fn check(&self, action: Action<'_>) -> Result<(), BrokerError> {
        match &self.grant {
            Some(grant) if !grant.rules.allows(action) => {
                let is_removed = grant.rules.reaches_removed(action);
                Err(if is_removed {
                    BrokerError::Removed
                } else {
                    BrokerError::Forbidden(action.right())
                })
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn is_still_granted_by(&self, access: &AccessPolicy) -> bool {
        self.grants().all(|grant| access.still_grants(grant))
    }
}
