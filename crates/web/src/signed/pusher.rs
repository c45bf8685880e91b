//! Connects Pusher's protocol with its WebSocket and its session.
//!
//! Invariants:
//!
//! - One command runs at a time, and owns the session meanwhile. So an unsubscribe never overtakes a
//!   subscribe. Messages for the page continue to flow.
//! - The end of the session is the end of the connection.

use std::borrow::Cow;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::http::StatusCode;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use smallvec::SmallVec;
use waxwing_base::types::Time;
use waxwing_broker::{
    BrokerError, DisconnectReason, EventEncoder, EventReceiver, GoAway, RequestKind, Welcome,
};
use waxwing_front::signed::Reconnect;
use waxwing_pubsub::mailbox::MailboxEntry;
use waxwing_pusher::{Command, EventHead, PusherSocket, Subscription};
use waxwing_replicator::Update;
use waxwing_rights::signatures::Verifier;

use super::session::SignedSession;
use super::{DRAINING, NO_ROOM_PAUSE, OUTDATED, is_in_gap};
use crate::WebInner;
use crate::limits::{BATCH_BYTES_MAX, Rates};
use crate::refusal::Refusal;
use crate::websocket::{LastFrames, SocketClient};

pub(super) struct PusherClient {
    shared: Arc<WebInner>,
    protocol: PusherSocket,
    verifier: Verifier,
    rates: Rates,
    /// `None` while `running` has it.
    session: Option<Box<SignedSession>>,
    running: Option<BoxFuture<'static, (Box<SignedSession>, Outcome)>>,
    /// Client events that are published together at the end of the read.
    events: Option<Box<Events>>,
    /// The command that follows `events`.
    next: Option<Box<Command>>,
    /// An answer for a page without a session.
    output: Option<Bytes>,
    receiver: Option<EventReceiver>,
    has_published: bool,
}

struct Events {
    head: EventHead,
    payloads: SmallVec<Bytes, 1>,
    bytes: usize,
}

/// The result of a command.
enum Outcome {
    Reply(Bytes),
    NotOpened(BrokerError),
    NotSubscribed(Arc<str>, Refusal),
    NotPublished(Arc<str>, Refusal),
    Close(LastFrames),
}

const DONE: Outcome = Outcome::Reply(Bytes::new());

struct Encoder;

impl EventEncoder for Encoder {
    fn welcome(&self, _: &Welcome) -> Option<Bytes> {
        None
    }

    fn go_away(&self, _: &GoAway) -> Option<Bytes> {
        None
    }

    fn presence(&self, update: &Update) -> Option<Bytes> {
        PusherSocket::presence(update)
    }
}

impl PusherClient {
    pub(super) fn new(
        shared: Arc<WebInner>,
        protocol: PusherSocket,
        session: SignedSession,
    ) -> Self {
        Self {
            rates: Rates::new(&shared.deps.limits.get(), shared.deps.clock.now()),
            output: Some(protocol.welcome()),
            verifier: session.verifier.clone(),
            session: Some(Box::new(session)),
            running: None,
            events: None,
            next: None,
            receiver: None,
            has_published: false,
            shared,
            protocol,
        }
    }

    fn run<F>(&mut self, command: impl FnOnce(Box<SignedSession>) -> F)
    where
        F: Future<Output = (Box<SignedSession>, Outcome)> + Send + 'static,
    {
        let session = self.session.take().expect("one command runs at a time");
        self.running = Some(Box::pin(command(session)));
    }

    fn start(&mut self, command: Command) -> Result<(), LastFrames> {
        let session = self.session.as_ref().expect("one command runs at a time");
        match command {
            Command::Reply(reply) => self.send(reply),
            Command::Close(frames) => return Err(LastFrames(frames)),
            Command::Refuse { .. } if self.shared.is_outdated(&self.verifier) => {
                return Err(LastFrames(PusherSocket::close(Reconnect::AtOnce, OUTDATED)));
            }
            Command::Refuse { topic, reason, reply } => {
                session.note_refusal(RequestKind::Join, &topic, &reason.into());
                self.shared.log_signed_refusal(&topic, &reason.into());
                self.send(reply);
            }
            Command::SignIn { user, reply } => self.run(|mut session| async move {
                let opened = session.open(Some(&user), &Encoder).await;
                (session, opened.map_or_else(Outcome::NotOpened, |()| Outcome::Reply(reply)))
            }),
            Command::Subscribe(subscription) => self.subscribe(subscription),
            Command::Unsubscribe { topic, member } => {
                session.unsubscribe(&topic, member.as_deref())
            }
            Command::Publish(head, payload) => {
                let bytes = payload.len();
                self.events = Some(Box::new(Events { head, payloads: [payload].into(), bytes }));
            }
        }
        Ok(())
    }

    fn subscribe(&mut self, subscription: Box<Subscription>) {
        let deps = &self.shared.deps;
        if let Err(wait_us) = self.rates.take_join(&deps.limits.get(), deps.clock.now()) {
            self.next = Some(Box::new(Command::Subscribe(subscription)));
            return self.wait(tokio::time::sleep(Duration::from_micros(wait_us)));
        }
        self.run(|mut session| async move {
            // Laravel's pages don't sign in. Their first presence channel names the user.
            let user = subscription.member.as_ref().filter(|_| !session.has_user());
            if let Err(error) = session.open(user.map(|(id, _)| &**id), &Encoder).await {
                return (session, Outcome::NotOpened(error));
            }
            let refusal = session.subscribe(&subscription).await.err();
            (session, refusal.map_or(DONE, |it| Outcome::NotSubscribed(subscription.topic, it)))
        });
    }

    fn publish(&mut self, events: Box<Events>) {
        self.has_published = true;
        self.run(|session| async move {
            let refusal = session.publish(&events.head, &events.payloads).await.err();
            (session, refusal.map_or(DONE, |it| Outcome::NotPublished(events.head.topic, it)))
        });
    }

    /// Adds the event to the waiting batch if it fits. Otherwise, returns the next command.
    fn add_event(&mut self, head: EventHead, payload: Bytes) -> Option<Command> {
        let (deps, session) = (&self.shared.deps, self.session.as_ref()?);
        if !self.rates.take_event(&deps.limits.get(), deps.clock.now()) {
            let refusal = Refusal::too_many_events();
            session.note_refusal(RequestKind::Publish, &head.topic, &refusal);
            return Some(Command::Reply(PusherSocket::publish_failed(
                refusal.status.as_u16(),
                &refusal.message,
            )));
        }
        // A payload that is too large is refused alone.
        let payload_max = || session.attachment.as_ref().map_or(0, |it| it.limits().payload);
        let bytes = head.event.len() + payload.len();
        match &mut self.events {
            Some(it)
                if it.head == head && it.bytes + bytes <= payload_max().min(BATCH_BYTES_MAX) =>
            {
                it.bytes += bytes;
                it.payloads.push(payload);
                None
            }
            _ => Some(Command::Publish(head, payload)),
        }
    }

    fn finish(&mut self, outcome: Outcome) -> Result<(), LastFrames> {
        let reply = match outcome {
            Outcome::Reply(reply) => reply,
            Outcome::Close(last) => return Err(last),
            // The next connection has new signatures, and may reach a node with room.
            Outcome::NotOpened(error) => return self.close_for_retry("", &error.into()),
            // Pusher's clients repeat a subscribe only on a new connection.
            Outcome::NotSubscribed(topic, it) if it.status == StatusCode::SERVICE_UNAVAILABLE => {
                return self.close_for_retry(&topic, &it);
            }
            Outcome::NotSubscribed(topic, refusal) => {
                self.shared.log_signed_refusal(&topic, &refusal);
                self.protocol.subscribe_failed(&topic, refusal.status.as_u16(), &refusal.message)
            }
            Outcome::NotPublished(topic, refusal) => {
                self.shared.log_signed_refusal(&topic, &refusal);
                PusherSocket::publish_failed(refusal.status.as_u16(), &refusal.message)
            }
        };
        self.send(reply);
        Ok(())
    }

    fn close_for_retry(&mut self, topic: &str, refusal: &Refusal) -> Result<(), LastFrames> {
        self.shared.log_signed_refusal(topic, refusal);
        let last = LastFrames(PusherSocket::close(Reconnect::Later, &refusal.message));
        if refusal.status != StatusCode::TOO_MANY_REQUESTS {
            return Err(last);
        }
        self.run(|session| async move {
            tokio::time::sleep(NO_ROOM_PAUSE).await;
            (session, Outcome::Close(last))
        });
        Ok(())
    }

    /// Sends an answer behind everything that waits. Stops reading while the mailbox is full.
    fn send(&mut self, reply: Bytes) {
        let reply = Some(reply).filter(|reply| !reply.is_empty());
        let Some(attachment) = self.session.as_ref().and_then(|it| it.attachment.as_ref()) else {
            self.output = reply;
            return;
        };
        let has_room = reply.map_or_else(|| attachment.has_room(), |reply| attachment.push(reply));
        if !has_room && !attachment.mailbox().is_closed() {
            self.wait(attachment.room());
        }
    }

    /// Delays the next command.
    fn wait(&mut self, until: impl Future<Output = ()> + Send + 'static) {
        self.run(|session| async move {
            until.await;
            (session, DONE)
        });
    }
}

impl SocketClient for PusherClient {
    fn receive(&mut self, message: &Bytes, _: bool) -> Result<(), LastFrames> {
        let command =
            match self.protocol.receive(message, self.shared.deps.limits.get().web_channels) {
                Command::Publish(head, payload) => self.add_event(head, payload),
                other => Some(other),
            };
        match command {
            Some(command) if self.events.is_none() => return self.start(command),
            command => self.next = command.map(Box::new),
        }
        Ok(())
    }

    fn poll_progress(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), LastFrames>> {
        if let Some(running) = &mut self.running {
            let (mut session, outcome) = std::task::ready!(running.as_mut().poll(cx));
            self.receiver = session.receiver.take();
            (self.session, self.running) = (Some(session), None);
            return Poll::Ready(self.finish(outcome));
        }
        if let Some(events) = self.events.take() {
            self.publish(events);
            return Poll::Ready(Ok(()));
        }
        self.next.take().map_or(Poll::Pending, |command| Poll::Ready(self.start(*command)))
    }

    fn poll_published(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while self.poll_progress(cx).is_ready() {}
        if self.has_published && self.running.is_some() { Poll::Pending } else { Poll::Ready(()) }
    }

    fn take_output(&mut self) -> Option<Bytes> {
        self.output.take()
    }

    fn take_receiver(&mut self) -> Option<EventReceiver> {
        self.receiver.take()
    }

    fn may_receive(&self) -> bool {
        self.running.is_none() && self.next.is_none() && self.output.is_none()
    }

    fn has_published(&self) -> bool {
        self.has_published
    }

    fn charge_bytes(&mut self, bytes: usize, now: Time) -> Result<(), u64> {
        self.rates.charge_bytes(&self.shared.deps.limits.get(), bytes, now)
    }

    fn encode<R>(&self, entries: &mut [MailboxEntry], send: impl FnOnce(&[&Bytes]) -> R) -> R {
        let mut runs: SmallVec<Cow<'_, Bytes>, 64> = SmallVec::with_capacity(entries.len());
        for entry in &*entries {
            match entry {
                MailboxEntry::Batch(batch) => runs.push(PusherSocket::messages(batch)),
                MailboxEntry::Event(run) => runs.push(Cow::Borrowed(run)),
                MailboxEntry::Gap(gap) => {
                    runs.push(Cow::Owned(self.protocol.gap(|it| is_in_gap(gap, it))))
                }
                // Pages have no patterns, and only send queues have the last two.
                MailboxEntry::Match(_)
                | MailboxEntry::InterestBarrier(_)
                | MailboxEntry::Marker(_) => {}
            }
        }
        send(&runs.iter().map(|run| &**run).collect::<SmallVec<&Bytes, 64>>())
    }

    fn ended(&mut self, reason: &DisconnectReason) -> Result<(), LastFrames> {
        let (next, message) = self.shared.after_end(&self.verifier, reason);
        Err(LastFrames(PusherSocket::close(next, &message)))
    }

    fn bad_frame(message: &str) -> Bytes {
        PusherSocket::bad_frame(message)
    }

    fn drained() -> LastFrames {
        LastFrames(PusherSocket::close(Reconnect::AtOnce, DRAINING))
    }
}
