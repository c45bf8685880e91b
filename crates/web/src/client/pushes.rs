//! Events, presences and new tokens of a client.

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::http::StatusCode;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, TryFutureExt as _};
use smallvec::SmallVec;
use waxwing_broker::{
    Attachment, AuthContext, BrokerError, ClientEvent, EventOptions, RequestKind, TrackRequest,
    TrackResult, UntrackRequest, Verb,
};
use waxwing_pubsub::Mailbox;
use waxwing_pubsub::web::is_reserved;
use waxwing_rights::AuthError;
use waxwing_router::{PublishError, pace};

use super::{Client, Done, Work};
use crate::channel::{PublishStep, ReplyTo, TrackStep, reserved_event, topic_of};
use crate::identity::{Credential, Identity};
use crate::limits::BATCH_BYTES_MAX;
use crate::phoenix::ClientMessage;
use crate::presence::own_presence;
use crate::refusal::Refusal;

const ONE_USER: &str = "the other channels of this connection belong to another user or namespace: \
                        leave them first, or open a connection for each user";

pub(super) type Published = Result<Enqueued, PublishError>;

/// Events that are in the mailboxes of this node.
pub(super) struct Enqueued {
    slow: Option<Arc<Mailbox>>,
    /// For an event with a key. Ends when another node has the event.
    copied: Option<BoxFuture<'static, ()>>,
}

impl Client {
    /// Passes an event to the topic's handler, or lets it wait for `publish_next`.
    pub(super) fn publish(&mut self, mut event: PublishStep) {
        event.once = self.key_of(&event);
        if event.once.is_none()
            && let Err(refusal) = self.take_event()
        {
            self.publish_next();
            self.note_refusal(&refusal.of_request(RequestKind::Publish, &event.topic));
            return self.reply_or_report(&event.topic, event.reply, Err(refusal));
        }
        // The broker refuses the events of a channel without a right to its topic.
        let session = self.session.as_ref().filter(|_| !self.has_only_changes(&event.topic));
        let auth = session.map(Attachment::auth);
        if let Some(handler) = auth.and_then(|it| it.event_handler(&event.topic, &event.event)) {
            self.publish_next();
            if let Err(refusal) = self.call_for_event(&event, &handler) {
                self.reply_or_report(&event.topic, event.reply, Err(refusal));
            }
            return;
        }
        if self.work().events.back().is_some_and(|last| !may_join(last, &event)) {
            self.publish_next();
        }
        self.work().events.push_back(event);
    }

    /// Whether the message must wait for earlier events. A leave, a join or a token can end the
    /// right to publish them.
    pub(super) fn must_follow_events(&mut self, message: &ClientMessage) -> bool {
        let Some(work) = &self.work else { return false };
        let is_token = &*message.event == "access_token";
        if !is_token && !matches!(&*message.event, "phx_leave" | "phx_join") {
            return work.behind_events.iter().any(|earlier| earlier.topic == message.topic);
        }
        // A token applies to all channels, and a join can need the place of a channel that leaves.
        if !work.behind_events.is_empty() {
            return true;
        }
        self.publish_next();
        let topic = topic_of(&message.topic);
        self.work().events.iter().any(|event| is_token || *event.topic == *topic)
    }

    /// Handles the messages whose earlier events are published. The others continue to wait.
    pub(super) fn receive_behind_events(&mut self) {
        let waiting = self.work.as_mut().map(|work| std::mem::take(&mut work.behind_events));
        for message in waiting.into_iter().flatten() {
            self.receive(message);
        }
    }

    /// Ready when no event waits to be published.
    pub(crate) fn poll_published(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let _ = self.poll_progress(cx);
        let is_busy = |work: &Work| work.is_publishing || !work.events.is_empty();
        if self.work.as_deref().is_some_and(is_busy) { Poll::Pending } else { Poll::Ready(()) }
    }

    /// Publishes the waiting events. Consecutive ones with the same topic, name, header and `echo`
    /// become one batch.
    pub(super) fn publish_next(&mut self) {
        let mut is_first = true;
        while let Some(work) = &mut self.work
            && !work.is_publishing
            && !work.events.is_empty()
        {
            if !std::mem::take(&mut is_first) && waxwing_scheduler::is_turn_over() {
                work.is_publishing = true;
                // The scheduler's `yield_now` would end within `poll_progress`.
                return self.run(tokio::task::yield_now().map(|()| Done::MayPublish));
            }
            if work.events[0].once.is_some() && !self.take_keyed_event() {
                return;
            }
            let Some(work) = &mut self.work else { return };
            (self.has_news, self.has_published) = (true, true);
            // A single event needs no look at the limits.
            let session = self.session.as_ref().filter(|_| work.events.len() > 1);
            let payload_max = session.map_or(0, |session| session.limits().payload);
            let count = batch_len(&work.events, payload_max.min(BATCH_BYTES_MAX));
            let events: SmallVec<PublishStep, 1> = work.events.drain(..count).collect();
            let mut publishing = match self.begin_publish(&events) {
                Ok(publishing) => publishing,
                Err(refusal) => {
                    for event in events {
                        self.reply_or_report(&event.topic, event.reply, Err(refusal.clone()));
                    }
                    continue;
                }
            };
            let replies: Vec<_> = events.into_iter().filter_map(|event| event.reply).collect();
            // Most publishes need not wait.
            if let Some(published) = publishing.as_mut().now_or_never() {
                self.published(&replies, published);
            } else {
                self.work().is_publishing = true;
                self.run(publishing.map(|published| Done::Published(replies, published)));
            }
        }
    }

    fn begin_publish(
        &self,
        events: &[PublishStep],
    ) -> Result<BoxFuture<'static, Published>, Refusal> {
        let PublishStep { topic, event, payload, header, echo, once, .. } = &events[0];
        if is_reserved(event) {
            return Err(reserved_event());
        }
        let session = self.session.as_ref().ok_or_else(no_session)?;
        let later: Vec<&[u8]> = events[1..].iter().map(|event| &*event.payload).collect();
        let now = self.shared.deps.clock.now();
        let event = ClientEvent { topic, event, payload, header: header.as_deref() };
        let options = EventOptions { echo: *echo, sender: None, once: *once };
        let enqueued = session.send_event(event, &later, options, now)?;
        let has_key = once.is_some();
        let published = enqueued.map_ok(move |mut enqueued| {
            let slow = enqueued.take_slow();
            Enqueued { slow, copied: if has_key { Some(enqueued.copied().boxed()) } else { None } }
        });
        let broker = &self.shared.deps.broker;
        if broker.is_ready() {
            return Ok(published.boxed());
        }
        let broker = broker.clone();
        Ok(async move { broker.until_ready().await }.then(|()| published).boxed())
    }

    pub(super) fn published(&mut self, replies: &[ReplyTo], published: Published) {
        let (result, slow, copied) = match published {
            Ok(Enqueued { slow, copied }) => (Ok(()), slow, copied),
            Err(error) => (Err(BrokerError::from(error).into()), None, None),
        };
        let mut encoded = Vec::new();
        replies.iter().for_each(|reply| reply.put(&result, &mut encoded));
        match copied {
            Some(copied) => self.run(copied.map(|()| Done::Send(encoded.into()))),
            None => self.send(encoded.into()),
        }
        // The next event waits for the slow receiver.
        self.work().is_publishing = slow.is_some();
        if let Some(slow) = slow {
            self.run(pace(slow).map(|()| Done::MayPublish));
        }
    }

    pub(super) fn track(&mut self, track: TrackStep) {
        let TrackStep { topic, key, meta, reply } = track;
        let tracked = self.take_event().and_then(|()| self.show(&topic, key.as_deref(), &meta));
        self.reply_or_report(&topic, reply, tracked);
    }

    /// Adds or changes the client's presence in a topic.
    pub(super) fn show(
        &mut self,
        topic: &str,
        wished: Option<&str>,
        meta: &Bytes,
    ) -> Result<(), Refusal> {
        self.show_with(topic, wished, meta, |session, request| {
            let tracked = session.track(Verb::Track, vec![request]).pop();
            tracked.unwrap_or(Err(BrokerError::NotTracked))
        })
    }

    /// Like [`show`](Self::show), with another way to track the client.
    pub(super) fn show_with(
        &mut self,
        topic: &str,
        wished: Option<&str>,
        meta: &Bytes,
        track: impl FnOnce(&Attachment, TrackRequest) -> TrackResult,
    ) -> Result<(), Refusal> {
        let request = self.own_presence(topic, wished, meta)?;
        let session = self.session.as_ref().ok_or_else(no_session)?;
        let key = request.key.clone();
        track(session, request)?;
        // A client that has logged in has another key than before.
        if let Some(old) = self.presence_keys.insert(topic.into(), key.clone())
            && old != key
        {
            let _ = session.untrack(&untrack_request(topic, old));
        }
        Ok(())
    }

    pub(super) fn untrack(&mut self, topic: &str, wished: Option<&str>, reply: Option<ReplyTo>) {
        let untracked = self.take_event().and_then(|()| {
            if self.hide(topic) {
                return Ok(());
            }
            // The presence can be that of the page before it was loaded again.
            let request = self.own_presence(topic, wished, b"{}")?;
            let session = self.session.as_ref().ok_or_else(no_session)?;
            session.untrack(&untrack_request(topic, request.key)).map_err(Refusal::from)
        });
        self.reply_or_report(topic, reply, untracked);
    }

    /// Ends the presence that this client has tracked in a topic. Returns whether there was one.
    pub(super) fn hide(&mut self, topic: &str) -> bool {
        let Some(key) = self.presence_keys.remove(topic) else { return false };
        if let Some(session) = &self.session {
            let _ = session.untrack(&untrack_request(topic, key));
        }
        true
    }

    fn own_presence(
        &self,
        topic: &str,
        wished: Option<&str>,
        meta: &[u8],
    ) -> Result<TrackRequest, Refusal> {
        let (Some(session), Identity::Known(auth)) = (&self.session, &self.identity) else {
            return Err(no_session());
        };
        // The page needs the same key when it is loaded again.
        let own = session.session().to_string();
        // With `client_presence_keys`, a Supabase client without a key is listed under its session.
        let own = (self.form().is_of_supabase() || auth.subject().is_none()).then_some(&*own);
        own_presence(auth, topic, wished.or(own), meta)
    }

    /// Charges the client's rate of events.
    pub(super) fn take_event(&mut self) -> Result<(), Refusal> {
        let (limits, now) = (self.shared.deps.limits.get(), self.shared.deps.clock.now());
        if self.rates.take_event(&limits, now) {
            return Ok(());
        }
        Err(Refusal::too_many_events())
    }

    /// Continues with another token. If it is invalid, the old one stays.
    pub(super) fn renew(&mut self, token: &Credential, reply: Option<ReplyTo>) {
        // Clients send their token once for each channel, and can have more channels than events.
        let is_same = self.credential.as_ref() == Some(token);
        let charged = if is_same { Ok(()) } else { self.take_event() };
        match charged.and_then(|()| self.use_token(token, None)) {
            Ok(()) => self.reply(reply, &Ok(())),
            Err(refusal) => {
                if let Some(reply) = reply {
                    self.send_later(reply.encode(&Err(refusal)));
                }
            }
        }
    }

    /// Continues with this token. `joining` is the topic of the join that contains it.
    pub(super) fn use_token(
        &mut self,
        token: &Credential,
        joining: Option<&str>,
    ) -> Result<(), Refusal> {
        if self.credential.as_ref() == Some(token) {
            return Ok(());
        }
        let auth = self.check_credential(Some(token))?;
        self.renew_session(&auth, joining)?;
        (self.identity, self.credential) = (Identity::Known(auth), Some(token.clone()));
        self.renew_changes();
        self.end_token_wait();
        Ok(())
    }

    /// Lets the session continue with other rights. If it can't, the client joins its channels
    /// again in a new session.
    ///
    /// The join of another user can't end the channels of the first one in this way. The two would
    /// end each other forever.
    pub(super) fn renew_session(
        &mut self,
        auth: &AuthContext,
        joining: Option<&str>,
    ) -> Result<(), Refusal> {
        let Some(session) = &mut self.session else { return Ok(()) };
        let error = match session.renew_auth(auth.clone()) {
            // After one of these errors, the session ends. The next one uses the new token.
            Ok(()) | Err(BrokerError::Superseded | BrokerError::Auth(AuthError::Expired)) => {
                return Ok(());
            }
            Err(error @ BrokerError::Auth(_)) => return Err(error.into()),
            Err(error) => error,
        };
        let is_other_client = matches!(error, BrokerError::OtherUser | BrokerError::OtherNamespace);
        if is_other_client {
            if let Some(topic) = joining.filter(|topic| self.has_channels_beside(topic)) {
                let refusal = Refusal::new(StatusCode::FORBIDDEN, error.code(), ONE_USER);
                self.note_refusal(&refusal.of_request(RequestKind::Join, topic));
                return Err(refusal);
            }
            // The other clients and the handlers learn at once that the earlier user has left.
            self.stays.take_values().for_each(|stay| stay.leave());
        }
        if let Some(session) = self.lose_channels(error.code()).filter(|_| is_other_client) {
            self.work().is_opening = true;
            self.run(async move {
                session.bye(false).await;
                Done::SessionClosed
            });
        }
        Ok(())
    }

    /// Whether the session has a subscription besides this topic, or will soon.
    fn has_channels_beside(&self, topic: &str) -> bool {
        let subscribing = self.work.iter().flat_map(|work| &work.subscribing);
        self.channels.topics().chain(subscribing.map(|it| &**it)).any(|other| other != topic)
    }
}

/// Whether two events can be in one batch. A key belongs to a complete batch.
fn may_join(one: &PublishStep, other: &PublishStep) -> bool {
    (&one.topic, &one.event, one.echo) == (&other.topic, &other.event, other.echo)
        && one.header == other.header
        && one.once.or(other.once).is_none()
}

/// The number of events that can be published together with the first one, which it includes.
/// Several events have at most `bytes_max` together, so a payload that is too large is refused alone.
fn batch_len(events: &VecDeque<PublishStep>, bytes_max: usize) -> usize {
    let mut bytes = 0;
    let belongs = |next: &&PublishStep| {
        bytes += next.event.len() + next.payload.len() + next.header.as_deref().map_or(0, str::len);
        may_join(&events[0], next) && bytes <= bytes_max
    };
    events.iter().take_while(belongs).count().max(1)
}

fn untrack_request(topic: &str, key: String) -> UntrackRequest {
    UntrackRequest { topic: topic.to_owned(), key, ..UntrackRequest::default() }
}

/// The client has received a `phx_error`, or will soon.
pub(super) fn no_session() -> Refusal {
    let message = "the channel has ended; the client joins it again by itself";
    Refusal::new(StatusCode::SERVICE_UNAVAILABLE, "channel_lost", message)
}
