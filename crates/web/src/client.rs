//! A web client: its channels, its session and its rates. WebSockets and long polling use it.
//!
//! The connection passes each message to `receive`, and polls `poll_progress` beside its socket.
//! Call `poll_progress` again after `receive`.
//!
//! - `joins` opens the session and subscribes to topics.
//! - `token_wait` keeps the first joins of a Supabase client until its token arrives.
//! - `pushes` publishes events, tracks presences and renews tokens.
//! - `repeats` lets a page repeat an event on another node.
//! - `handlers` passes joins and events to the handlers of topics.
//! - `changes` has the `postgres_changes` of Supabase channels.
//! - `parts` has the channels of a live page, in place of all these.
//! - `reports` reports refused events that have no reply.
//! - `departure` finishes the calls to handlers when the node drains.
//!
//! Invariants:
//!
//! - The joins of a topic start in the order in which they arrive, and so do events.
//! - A leave or a join takes effect after the earlier events of its channel.
//! - A slow handler delays only the joins and events that it receives.
//! - A client without channels has no session. An idle client has no futures and no queues.
//! - The end of a session is not the end of the connection, unless an operator or the node ends it.

mod changes;
mod departure;
mod handlers;
mod joins;
mod parts;
mod pushes;
mod repeats;
mod reports;
mod token_wait;

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use serde_json::Value;
use serde_json::value::RawValue;
use waxwing_base::types::rare_map::RareMap;
use waxwing_base::types::{Namespace, Time};
use waxwing_broker::{Attachment, DisconnectReason, EventReceiver, RequestKind};
use waxwing_changes::ChangesError;
use waxwing_handlers::Stay;
use waxwing_live::PartNews;
use waxwing_pubsub::WebForm;

use super::WebInner;
use super::channel::{ChannelStep, Channels, JoinId, PublishStep, ReplyTo};
use super::entry::MessageForm;
use super::identity::{Credential, Identity};
use super::limits::Rates;
use super::phoenix::ClientMessage;
use super::refusal::Refusal;
use super::session::{ClientLabel, Tab};
use changes::{ChannelChanges, OpenedChanges};
use departure::Departure;
use handlers::{AnsweredEvent, DecidedJoin};
use joins::{OpenedSession, Subscribed, WaitingJoin};
use parts::{FinishedEvent, Parts};
use pushes::Published;
use reports::Unreported;

/// Answers that may wait for a connection without a session.
const OUTPUT_MAX: usize = 64;
/// Refusals and events that may wait, besides one join for each channel.
const PENDING_MAX: usize = 64;

/// Close codes.
const OPERATOR: u16 = 1001;
const TOO_LARGE: u16 = 1009;
const UNEXPECTED: u16 = 1011;
const RESTART: u16 = 1012;

/// What is known of a client when it connects.
#[derive(Debug)]
pub(super) struct ClientStart {
    pub(super) identity: Identity,
    pub(super) credential: Option<Credential>,
    pub(super) named: Option<Namespace>,
    pub(super) origin: Option<Box<str>>,
    pub(super) channels: Channels,
    pub(super) tab: Tab,
    pub(super) label: ClientLabel,
    pub(super) wants_details: bool,
    pub(super) watches_line: bool,
    pub(super) is_live: bool,
}

/// What follows from the end of a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ended {
    /// The channels are lost; the connection continues.
    ChannelsLost,
    /// Close the connection with this code.
    Close(u16),
}

#[derive(Debug)]
pub(super) struct Client {
    shared: Arc<WebInner>,
    identity: Identity,
    /// What `identity` comes from. Its rights can change while the client is connected.
    credential: Option<Credential>,
    /// The namespace that the client named when it connected.
    named: Option<Namespace>,
    /// `None` if the client is no web page.
    origin: Option<Box<str>>,
    channels: Channels,
    tab: Tab,
    /// `Tab::key_scope` of the page's own secret. `tab` changes in a copy of the page.
    key_scope: Option<NonZeroUsize>,
    label: ClientLabel,
    rates: Rates,
    session: Option<Attachment>,
    /// Number of the session, to recognize the results of earlier ones.
    session_number: u32,
    /// The mailbox of a new session, until the connection takes it.
    receiver: Option<EventReceiver>,
    output: VecDeque<Bytes>,
    /// The key of each presence that this client has tracked, by topic.
    presence_keys: RareMap<Box<str>, String>,
    /// The client's stay in each topic whose handler has accepted it.
    stays: RareMap<Box<str>, Stay>,
    changes: RareMap<Box<str>, ChannelChanges>,
    /// Present if the client is a live page.
    parts: Option<Box<Parts>>,
    departure: Departure,
    /// Present only while something runs.
    work: Option<Box<Work>>,
    /// Whether the connection must look at the output, the receiver and `may_receive`.
    has_news: bool,
    has_published: bool,
    /// A connection waits for its token only once.
    has_waited_for_token: bool,
    wants_details: bool,
    watches_line: bool,
    may_skip: bool,
}

/// What runs and what waits. Whatever waits here continues when one of `running` is done.
#[derive(Debug, Default)]
struct Work {
    running: FuturesUnordered<BoxFuture<'static, Done>>,
    joins: VecDeque<WaitingJoin>,
    /// Joins that have their reply, and wait for the client's token.
    without_token: Vec<WaitingJoin>,
    /// Whether a token continues the joins in `without_token`.
    awaits_token: bool,
    /// No join can start, because a session opens or closes.
    is_opening: bool,
    /// No join can start yet, because there were too many.
    is_over_rate: bool,
    /// Topics whose joins wait for the handler, or for the confirmation of the subscription. The
    /// client can't leave them before that.
    subscribing: Vec<Box<str>>,
    events: VecDeque<PublishStep>,
    is_publishing: bool,
    /// Messages that must not overtake `events`, or each other.
    behind_events: Vec<ClientMessage>,
    /// Number of events in `running` that handlers have not answered.
    handler_events: usize,
    /// The mailbox has no room for answers.
    is_full: bool,
    unreported: Unreported,
    /// The next report must wait.
    has_reported: bool,
}

/// What has completed in `Work::running`.
enum Done {
    /// It is time to send this refusal or reply.
    Send(Bytes),
    JoinsMayStart,
    TokenIsLate,
    /// The client has had the time to repeat its joins with a token.
    JoinsAreLate,
    SessionClosed,
    SessionOpened(Box<OpenedSession>),
    Decided(Box<DecidedJoin>),
    Subscribed(Box<Subscribed>),
    /// The page has had the time to track its presences again.
    PageLoaded {
        session_number: u32,
    },
    Published(Vec<ReplyTo>, Published),
    MayPublish,
    Answered(Box<AnsweredEvent>),
    ChangesOpened(Box<OpenedChanges>),
    /// Has the topic and the reason, unless the client has ended the changes.
    ChangesEnded(JoinId, Option<Box<(Box<str>, ChangesError)>>),
    PartNews(u32, Box<PartNews>),
    PartEvent(Box<FinishedEvent>),
    PartRenewed,
    HasRoom,
    MayReport,
    /// The client has had the time to receive its last `phx_error`.
    LastEventsRead {
        session_number: u32,
    },
}

impl Client {
    pub(super) fn new(shared: Arc<WebInner>, start: ClientStart) -> Self {
        let ClientStart {
            identity,
            credential,
            named,
            origin,
            channels,
            tab,
            label,
            wants_details,
            watches_line,
            is_live,
        } = start;
        let rates = Rates::new(&shared.deps.limits.get(), shared.deps.clock.now());
        Self {
            shared,
            identity,
            credential,
            named,
            origin,
            channels,
            key_scope: tab.key_scope(),
            tab,
            label,
            rates,
            session: None,
            session_number: 0,
            receiver: None,
            output: VecDeque::new(),
            presence_keys: RareMap::default(),
            stays: RareMap::default(),
            changes: RareMap::default(),
            parts: is_live.then(Box::default),
            departure: Departure::ByBroker,
            work: None,
            has_news: false,
            has_published: false,
            has_waited_for_token: false,
            wants_details,
            watches_line,
            may_skip: is_live,
        }
    }

    /// Carries out the steps of a message. Never waits: events, joins and refusals continue in
    /// `poll_progress`.
    pub(super) fn receive(&mut self, message: ClientMessage) {
        if self.must_follow_events(&message) {
            return self.work().behind_events.push(message);
        }
        // A client that leaves this node joins again on another one.
        if self.is_leaving() && &*message.event == "phx_join" {
            return;
        }
        let message =
            if self.parts.is_some() { self.receive_for_part(message) } else { Some(message) };
        if let Some(message) = message {
            self.handle(message);
            self.handle_held();
        }
    }

    /// Ready when `take_output` or `take_receiver` may have something new, or `may_receive` has
    /// changed.
    pub(super) fn poll_progress(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.publish_next();
        loop {
            self.continue_departure(cx);
            let Some(work) = &mut self.work else { break };
            match work.running.poll_next_unpin(cx) {
                Poll::Ready(Some(done)) => {
                    self.has_news = true;
                    self.finish(done);
                }
                Poll::Ready(None) => self.work = None,
                Poll::Pending => break,
            }
        }
        if std::mem::take(&mut self.has_news) { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Answers for a client without a session. With a session, answers go through its mailbox.
    /// Write these answers before anything from the mailbox.
    pub(super) fn take_output(&mut self) -> Option<Bytes> {
        let output = self.output.pop_front();
        if self.output.is_empty() {
            // Frees the buffer of an idle connection.
            self.output = VecDeque::new();
        }
        output
    }

    /// The mailbox of a session that has just been opened. Drop the older receiver.
    pub(super) fn take_receiver(&mut self) -> Option<EventReceiver> {
        self.receiver.take()
    }

    /// The receiver has returned this reason. Drop it.
    pub(super) fn ended(&mut self, reason: &DisconnectReason) -> Ended {
        if self.session.is_none() || self.receiver.is_some() {
            // This was an older session, whose end is handled.
            return Ended::ChannelsLost;
        }
        let reason = match reason {
            DisconnectReason::Killed => return Ended::Close(OPERATOR),
            DisconnectReason::ClosedByNode(_) => return Ended::Close(RESTART),
            DisconnectReason::FrameTooLarge { .. } => return Ended::Close(TOO_LARGE),
            DisconnectReason::Malformed(_)
            | DisconnectReason::Stalled(_)
            | DisconnectReason::MemoryShort
            | DisconnectReason::OutputLimit => return Ended::Close(UNEXPECTED),
            DisconnectReason::Superseded => {
                // A browser copies the secret when it duplicates a page. The two pages would
                // disconnect each other forever.
                self.tab = Tab::random();
                reason.label()
            }
            DisconnectReason::Expired => "token_expired",
            other => other.label(),
        };
        self.lose_channels(reason);
        Ended::ChannelsLost
    }

    /// `false` while too many answers or joins wait. Then read nothing from the client.
    pub(super) fn may_receive(&self) -> bool {
        let has_place = self.work.as_ref().is_none_or(|work| {
            // A client with a slow handler can still send heartbeats and other events.
            let running = work.running.len() - work.handler_events;
            let pending = running + work.joins.len() + work.events.len() + work.behind_events.len();
            let channels_max = || self.shared.deps.limits.get().web_channels;
            !work.is_full && (pending < PENDING_MAX || pending < channels_max() + PENDING_MAX)
        });
        has_place && self.output.len() < OUTPUT_MAX
    }

    pub(super) const fn is_known(&self) -> bool {
        matches!(self.identity, Identity::Known(_))
    }

    /// Whether the client has ever sent an event to a topic.
    pub(super) const fn has_published(&self) -> bool {
        self.has_published
    }

    /// See `SocketClient::may_skip`.
    pub(super) const fn may_skip(&self) -> bool {
        self.may_skip
    }

    /// See `SocketClient::watches_line`.
    pub(super) const fn watches_line(&self) -> bool {
        self.watches_line
    }

    /// Charges received bytes. `Err` has the microseconds until the connection may read again.
    pub(super) fn charge_bytes(&mut self, bytes: usize, now: Time) -> Result<(), u64> {
        self.rates.charge_bytes(&self.shared.deps.limits.get(), bytes, now)
    }

    /// Our names of the joined topics, for `entry::with_runs`.
    pub(super) fn topics(&self) -> impl Iterator<Item = &str> {
        self.channels.topics()
    }

    pub(super) fn form(&self) -> WebForm {
        self.channels.form()
    }

    /// The form of messages, for `entry::with_runs`.
    pub(super) fn message_form(&self) -> MessageForm {
        MessageForm { form: self.form(), has_details: self.wants_details }
    }

    fn handle(&mut self, message: ClientMessage) {
        let channels_max = self.shared.deps.limits.get().web_channels;
        for step in self.channels.receive(message, channels_max) {
            if !matches!(step, ChannelStep::Publish(_)) {
                self.publish_next();
            }
            match step {
                ChannelStep::Send(bytes) => self.send(bytes),
                ChannelStep::Refuse { topic, refusal, reply } => {
                    self.note_refusal(&refusal.of_request(RequestKind::Join, &topic));
                    self.send_later(reply);
                }
                ChannelStep::Report { topic, refusal } => self.report(&topic, refusal),
                ChannelStep::Join(join) => self.join(join),
                ChannelStep::Leave { topic } => self.leave(&topic),
                ChannelStep::Publish(event) => self.publish(event),
                ChannelStep::Track(track) => self.track(track),
                ChannelStep::Untrack { topic, key, reply } => {
                    self.untrack(&topic, key.as_deref(), reply)
                }
                ChannelStep::Renew { token, reply } => {
                    self.renew(&token, reply);
                    self.start_joins();
                }
            }
        }
    }

    /// Handles messages that have waited for the end of a join.
    fn handle_held(&mut self) {
        while let Some(message) = self.channels.take_held() {
            self.handle(message);
        }
    }

    fn finish(&mut self, done: Done) {
        match done {
            Done::Send(bytes) => self.send(bytes),
            Done::JoinsMayStart => self.work().is_over_rate = false,
            Done::TokenIsLate => self.request_joins(),
            Done::JoinsAreLate => self.forget_joins(),
            Done::SessionClosed => self.work().is_opening = false,
            Done::SessionOpened(opened) => self.opened(*opened),
            Done::Decided(decided) => self.decided(*decided),
            Done::Subscribed(subscribed) => self.subscribed(*subscribed),
            Done::PageLoaded { session_number } => {
                if let Some(session) = &self.session
                    && session_number == self.session_number
                {
                    session.untrack_forgotten();
                }
            }
            Done::Published(replies, published) => self.published(&replies, published),
            Done::MayPublish => self.work().is_publishing = false,
            Done::Answered(answered) => self.answered(*answered),
            Done::ChangesOpened(opened) => self.changes_opened(*opened),
            Done::ChangesEnded(id, Some(end)) => self.changes_ended(id, &end.0, end.1),
            Done::PartNews(number, news) => self.part_changed(number, *news),
            Done::PartEvent(finished) => self.part_event_finished(&finished),
            Done::PartRenewed | Done::ChangesEnded(_, None) => {}
            Done::HasRoom => self.work().is_full = false,
            Done::MayReport => self.next_reports(),
            Done::LastEventsRead { session_number } => {
                if session_number == self.session_number {
                    self.departure = Departure::Closing;
                }
            }
        }
        self.start_joins();
        self.start_parts();
        self.handle_held();
        self.receive_behind_events();
        self.publish_next();
    }

    /// Ends all channels and the session. The client joins its channels again, in a new session,
    /// and then continues its stays.
    fn lose_channels(&mut self, reason: &str) -> Option<Attachment> {
        let session = self.session.take();
        self.departure = Departure::ByBroker;
        self.session_number = self.session_number.wrapping_add(1);
        self.presence_keys = RareMap::default();
        self.stays = RareMap::default();
        self.changes = RareMap::default();
        if let Some(work) = &mut self.work {
            work.subscribing.clear();
        }
        let lost = self.channels.lost(reason);
        self.send(lost);
        self.send(self.part_errors(reason).into());
        self.lose_parts();
        self.handle_held();
        session
    }

    fn work(&mut self) -> &mut Work {
        self.work.get_or_insert_default()
    }

    fn run(&mut self, future: impl Future<Output = Done> + Send + 'static) {
        self.work().running.push(Box::pin(future));
    }

    /// Sends an answer behind everything that waits for the client.
    fn send(&mut self, bytes: Bytes) {
        if bytes.is_empty() {
            return;
        }
        match &self.session {
            // A closed mailbox accepts nothing.
            Some(session) if !session.mailbox().is_closed() => {
                if !session.push(bytes) {
                    self.wait_for_room();
                }
            }
            _ => {
                self.output.push_back(bytes);
                self.has_news = true;
            }
        }
    }

    fn send_later(&mut self, refusal: Bytes) {
        self.run(async move {
            Refusal::delay().await;
            Done::Send(refusal)
        });
    }

    /// Sends the result of a push, if the client wants to know it.
    fn reply(&mut self, reply: Option<ReplyTo>, result: &Result<(), Refusal>) {
        if let Some(reply) = reply {
            self.send(reply.encode(result));
        }
    }

    /// Stops reading while the mailbox is full.
    fn wait_for_room(&mut self) {
        let Some(session) = self.session.as_ref().filter(|session| !session.has_room()) else {
            return;
        };
        let room = session.room();
        if !std::mem::replace(&mut self.work().is_full, true) {
            self.run(async move {
                room.await;
                Done::HasRoom
            });
        }
    }
}

const HANDLER_REFUSED: &str = "handler_refused";

impl Client {
    fn note_refusal(&self, refusal: &waxwing_broker::Refusal<'_>) {
        match (&self.session, &self.identity) {
            (Some(session), _) => session.note_refusal(refusal),
            (None, Identity::Known(auth)) => self.shared.note_refusal(auth, &self.label, refusal),
            // The refusal of its token is recorded when it joins.
            (None, Identity::Expired | Identity::Unknown) => {}
        }
    }

    /// Records that the topic's handler has refused the client.
    fn note_handler_refusal(&self, topic: &str, response: &RawValue) {
        let (request, code, message) = (RequestKind::Join, HANDLER_REFUSED, &Reason(response));
        self.note_refusal(&waxwing_broker::Refusal { request, topic, code, message });
    }
}

/// Why a handler refuses a client: the `reason` or the `message` of its response.
struct Reason<'a>(&'a RawValue);

impl fmt::Display for Reason<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let members: BTreeMap<String, Value> =
            serde_json::from_str(self.0.get()).unwrap_or_default();
        let text = ["reason", "message"].into_iter().find_map(|name| members.get(name)?.as_str());
        f.write_str(text.unwrap_or("the handler gave no reason"))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::value::RawValue;

    use super::Reason;

    #[test]
    fn handler_says_why_in_its_response() {
        for (response, expected) in [
            (r#"{"message":"try later","reason":"the room is full"}"#, "the room is full"),
            (r#"{"message":"try later","reason":7}"#, "try later"),
            ("{}", "the handler gave no reason"),
        ] {
            let response = RawValue::from_string(response.to_owned()).unwrap();
            assert_eq!(Reason(&response).to_string(), expected);
        }
    }
}
