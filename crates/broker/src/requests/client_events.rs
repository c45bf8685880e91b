//! Events that users send to a topic, such as the moves of a cursor.
//!
//! Invariants:
//!
//! - A user needs the right to subscribe, and a rule of the namespace has to list the event. The
//!   right to publish is not needed. With it, a user could send events that others take for the
//!   backend's.
//! - The broker refuses events that belong to a handler, so no front can publish them to the topic.
//! - An event has the same limits and the same rate as every publish.
//! - Only the messages of backends and handlers have no sender.

use std::sync::atomic::Ordering;

use waxwing_base::types::{SessionId, Time, Topic};
use waxwing_pubsub::web::PAYLOAD_HEADER;
use waxwing_pubsub::{Messages, OnceKey};
use waxwing_rights::{EventRoute, TopicRules};
use waxwing_router::{Confirm, DeliveryScope, EnqueuedPublish, Publish, PublishError, Published};

use crate::auth::admissions::{self, Admissions};
use crate::{Attachment, AuthContext, Broker, BrokerError, BrokerInner, RequestKind, check_sizes};

/// The sender of an event whose client has no user, and is no backend.
const GUEST: &str = "~";
/// An event that no rule can name.
const UNNAMED_EVENT: &str = "phx_unnamed";

/// An event that a user sends to a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClientEvent<'a> {
    pub topic: &'a str,
    pub event: &'a str,
    pub payload: &'a [u8],
    /// The value of `PAYLOAD_HEADER`, if web clients can't tell from the payload what it is.
    pub header: Option<&'a str>,
}

/// How a connected client sends an event.
#[derive(Debug, Clone, Copy)]
pub struct EventOptions<'a> {
    /// Whether the client receives the event too, if it has subscribed to the topic.
    pub echo: bool,
    /// Replaces the client's user as the sender.
    pub sender: Option<&'a str>,
    /// Makes the event safe to repeat, and lets the cluster confirm it.
    pub once: Option<OnceKey>,
}

/// The events of a topic that a client can repeat with a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RepeatableEvents {
    Only(Vec<String>),
    Except(Vec<String>),
}

impl ClientEvent<'_> {
    fn messages(&self, later: &[&[u8]]) -> Messages {
        let header = self.header.map(|value| (PAYLOAD_HEADER, value));
        let payloads = std::iter::once(self.payload).chain(later.iter().copied());
        Messages::with_header(self.event, header, payloads)
    }
}

impl Attachment {
    /// Sends an event of this client, and then the same event with each of the `later` payloads.
    /// All of them are sent or refused. They are in the mailboxes of this node when the future ends.
    pub fn send_event(
        &self,
        event: ClientEvent<'_>,
        later: &[&[u8]],
        EventOptions { echo, sender, once }: EventOptions<'_>,
        now: Time,
    ) -> Result<
        impl Future<Output = Result<EnqueuedPublish, PublishError>> + Send + use<>,
        BrokerError,
    > {
        self.state.check_not_superseded()?;
        let exclude = (!echo).then(|| self.session());
        let (auth, admissions) = (&self.info.auth, self.state.admissions());
        let checked = checked(&self.shared, auth, event, later, exclude, now, admissions);
        let mut publish = checked.inspect_err(|error| {
            self.refuse(RequestKind::Publish, event.topic.as_bytes(), error);
        })?;
        publish.messages.set_sender(Some(sender.or(auth.subject()).unwrap_or(GUEST)));
        let (shared, info) = (self.shared.clone(), self.info.clone());
        Ok(async move {
            // A node that starts receives the topic rules before the caller polls this.
            shared.set_history(&mut publish, &info.auth);
            if once.is_some() {
                (publish.messages.once, publish.confirm) = (once, Confirm::Cluster);
                publish.history.iter_mut().for_each(|kept| kept.keeps_order = !kept.keep.latest);
            }
            shared.router.enqueue(publish, now).await
        })
    }

    /// The events that go to the topic, and that its history keeps. `None` if there are none, or if
    /// the topic has `latest`, where a late repeat would replace a newer value.
    pub fn repeatable_events(&self, topic: &Topic) -> Option<RepeatableEvents> {
        self.shared.router.kept(topic, None)?;
        let rules = self.info.auth.usage().map(|usage| usage.rules());
        let is_repeatable = |event: &str| self.is_repeatable_in(topic, event);
        let are_others_repeatable = is_repeatable(UNNAMED_EVENT);
        let named = rules.iter().flatten().flat_map(|rules| rules.named_events(topic.name()));
        let exceptions = named.filter(|event| is_repeatable(event) != are_others_repeatable);
        let exceptions = Vec::from_iter(exceptions.map(str::to_owned));
        if are_others_repeatable {
            return Some(RepeatableEvents::Except(exceptions));
        }
        (!exceptions.is_empty()).then_some(RepeatableEvents::Only(exceptions))
    }

    /// Whether `repeatable_events` includes this event.
    pub fn is_repeatable(&self, topic: &str, event: &str) -> bool {
        let topic = self.shared.router.hasher().topic(self.auth().namespace(), topic, usize::MAX);
        topic.is_ok_and(|topic| self.is_repeatable_in(&topic, event))
    }

    fn is_repeatable_in(&self, topic: &Topic, event: &str) -> bool {
        let (router, rules) = (&self.shared.router, self.info.auth.usage().map(|it| it.rules()));
        let is_for_topic = |rules: &TopicRules| {
            matches!(rules.event_route(topic.name(), event), EventRoute::Topic)
        };
        rules.is_none_or(|rules| rules.as_deref().is_some_and(is_for_topic))
            && router.kept(topic, None).is_some_and(|kept| !kept.keep.latest)
            && router.kept_messages(topic, &Messages::of_event(event, [&b""[..]]), None).is_some()
    }
}

impl Broker {
    /// The number of events that users and handlers have sent. The router counts them as messages,
    /// too.
    pub fn client_events(&self) -> u64 {
        self.shared.client_events.load(Ordering::Relaxed)
    }

    /// Sends an event of a client without a session, as over HTTP. A backend, which may publish to
    /// the topic, can also send an event that no rule lists.
    pub async fn send_event_once(
        &self,
        auth: &AuthContext,
        event: ClientEvent<'_>,
    ) -> Result<Published, BrokerError> {
        let auth = &*self.authenticator().remaining(auth)?;
        let now = self.shared.clock.now();
        let checked = checked(&self.shared, auth, event, &[], None, now, &admissions::NONE);
        let mut publish = checked
            .or_else(|refused| self.checked_for_backend(auth, event, refused))
            .inspect_err(|error| {
                self.shared.refuse(auth, RequestKind::Publish, event.topic, error);
            })?;
        let guest = || auth.may_publish_to(&publish.topic).is_err().then_some(GUEST);
        let sender = auth.subject().or_else(guest);
        publish.messages.set_sender(sender);
        self.until_ready().await;
        self.shared.set_history(&mut publish, auth);
        Ok(self.shared.router.publish(publish, self.shared.clock.now()).await?)
    }

    /// Checks an event that the client may not send as a user.
    fn checked_for_backend(
        &self,
        auth: &AuthContext,
        event: ClientEvent<'_>,
        refused: BrokerError,
    ) -> Result<Publish, BrokerError> {
        if !matches!(
            refused,
            BrokerError::EventNotAllowed
                | BrokerError::TopicOff
                | BrokerError::HandlerOnly
                | BrokerError::Forbidden(_)
        ) {
            return Err(refused);
        }
        match self.charged(auth, event) {
            Err(BrokerError::Forbidden(_)) => Err(refused),
            checked => checked,
        }
    }

    /// Checks the event as a backend's publish, and charges the rate.
    fn charged(&self, auth: &AuthContext, event: ClientEvent<'_>) -> Result<Publish, BrokerError> {
        let (messages, reach) = (event.messages(&[]), DeliveryScope::Cluster);
        let publish = self.checked(auth, event.topic, messages, reach, Confirm::None)?;
        auth.charge(&publish.messages, self.shared.clock.now())?;
        Ok(publish)
    }

    /// Publishes a message from the answer of a handler. The rights of the client do not matter.
    /// The cluster confirms a message that history keeps.
    pub async fn publish_for_handler(
        &self,
        client: &AuthContext,
        event: ClientEvent<'_>,
    ) -> Result<EnqueuedPublish, BrokerError> {
        let (topic, auth) = (event.topic, client.for_backend());
        let mut publish = self
            .charged(&auth, event)
            .inspect_err(|error| self.shared.refuse(&auth, RequestKind::Publish, topic, error))?;
        self.shared.client_events.fetch_add(1, Ordering::Relaxed);
        self.until_ready().await;
        let router = &self.shared.router;
        publish.history = router.kept_messages(&publish.topic, &publish.messages, client.subject());
        if publish.history.is_some() {
            publish.confirm = Confirm::Cluster;
        }
        Ok(router.enqueue(publish, self.shared.clock.now()).await?)
    }
}

/// Checks the events, and charges the rate of their namespace.
fn checked(
    shared: &BrokerInner,
    auth: &AuthContext,
    sent: ClientEvent<'_>,
    later: &[&[u8]],
    exclude: Option<SessionId>,
    now: Time,
    admissions: &Admissions,
) -> Result<Publish, BrokerError> {
    let ClientEvent { topic, event, payload, header } = sent;
    let limits = auth.limits(&shared.limits);
    let topic = shared.router.hasher().topic(auth.namespace(), topic, limits.topic)?;
    let fields = event.len() + header.map_or(0, |value| PAYLOAD_HEADER.len() + value.len());
    let mut payloads = std::iter::once(payload).chain(later.iter().copied());
    payloads.try_for_each(|payload| check_sizes(payload.len(), fields, &limits))?;
    let messages = sent.messages(later);
    auth.may_send_event(&topic, event, &messages, now, admissions)?;
    // Counted before the router counts it as a message.
    shared.client_events.fetch_add(messages.len() as u64, Ordering::Relaxed);
    let (reach, confirm) = (DeliveryScope::Cluster, Confirm::None);
    Ok(Publish { topic, messages, exclude, reach, confirm, history: None })
}
