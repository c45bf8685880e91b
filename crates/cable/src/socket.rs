//! One connection of a page: its subscriptions, and what its commands and Rails' answers mean.
//!
//! The node serves Turbo's own channel by its signed name. All other channels are *classes*, which
//! Rails runs. They exist only on a connection that Rails has accepted.
//!
//! Invariants:
//!
//! - An identifier returns to the page unchanged, because the page compares it as text.
//! - A loss reaches Turbo as an action. Other channels have no frame for it, so they reconnect.
//! - A page receives no position between a loss and its action. So it can't forget the loss by
//!   reconnecting.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::json;
use waxwing_base::types::Time;
use waxwing_front::signed::{Reconnect, Rejection, TOO_MANY_CHANNELS, json_frame};
use waxwing_pubsub::Batch;
use waxwing_pubsub::history::Position;
use waxwing_pubsub::web::{WebFrame, close_frame, put_frame};
use waxwing_rights::signatures::Verifier;

use crate::rails::{Answer, Call, Request, Status};
use crate::routes::{Routes, Style};
use crate::stream::{self, loss_action, verified_stream};

/// The WebSocket subprotocol. The client gives up unless the server selects it.
pub const SUB_PROTOCOL: &str = "actioncable-v1-json";
/// A subclass may check more than the signed name.
const TURBO_CHANNEL: &str = "Turbo::StreamsChannel";
/// These two limit the bytes that one message can cause for one page without Rails' consent.
const IDENTIFIER_LEN_MAX: usize = 2 << 10;
const IDENTIFIERS_PER_STREAM_MAX: usize = 8;
/// The `since` of a page that returns without a position.
const LOST: &str = "lost";
/// The code of the close frame. The client ignores it.
const GOING_AWAY: u16 = 1001;

const NO_CLASSES: Rejection = Rejection {
    code: "ruby_channel",
    message: "this address serves only Turbo::StreamsChannel; for channel classes, install the gem \
              waxwing-client, and use the address of action_cable_meta_tag",
};
const NO_ACTIONS: Rejection = Rejection {
    code: "no_subscription",
    message: "an action needs a subscription of a channel class; subscribe first",
};
const BAD_IDENTIFIER: Rejection = Rejection {
    code: "bad_identifier",
    message: "an identifier must be JSON of up to 2 KiB, and Turbo's stream can have 8 different \
              ones; give the subscription fewer parameters or data attributes",
};

#[derive(Debug)]
pub struct CableSocket {
    verifier: Verifier,
    /// Present after Rails has accepted the connection.
    connection: Option<Box<Connection>>,
    subscriptions: Vec<Subscription>,
    routes: Routes,
    /// Whether a subscription has had a loss since the last actions.
    has_loss: bool,
}

#[derive(Debug)]
struct Connection {
    state: Box<str>,
    needs_leave: bool,
    checks_turbo: bool,
    /// The stream of `remote_connections.disconnect`.
    internal: Option<Arc<str>>,
}

#[derive(Debug)]
struct Subscription {
    identifier: Arc<str>,
    /// Whether it has a signed stream name.
    is_turbo: bool,
    /// Whether it waits for the action that reports a loss.
    has_loss: bool,
    /// Present until the confirmation, if the page follows positions.
    since: Option<String>,
    class: Option<Box<Class>>,
}

#[derive(Debug, Default)]
struct Class {
    state: Option<Box<str>>,
    needs_leave: bool,
    /// The next time and the period of each timer.
    timers: Vec<(Time, Duration)>,
}

/// The next action of the node.
#[derive(Debug)]
pub enum Command {
    Change(Change),
    /// Calls Rails, and passes the answer to `CableSocket::answered`.
    Call(Request),
    /// Sends the reply, and records the reason for operators. They see the channel's class, because
    /// a signed name is a secret.
    Refuse {
        channel: String,
        reason: Rejection,
        reply: Bytes,
    },
    /// Sends these last frames.
    Close(Bytes),
}

/// New and ended topics of the connection. `CableSocket::reply` precedes the messages of the new ones.
#[derive(Debug, Default)]
pub struct Change {
    pub added: Vec<Arc<str>>,
    pub removed: Vec<Arc<str>>,
    /// The time or the position at which the only added topic begins.
    pub since: Option<String>,
    /// `None` if the change concerns no subscription.
    pub identifier: Option<Arc<str>>,
    frames: Vec<u8>,
    confirms: bool,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Message {
    command: Verb,
    pub(crate) identifier: Arc<str>,
    data: Option<String>,
    /// The gem's script adds it to Turbo's subscribes.
    since: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Verb {
    Subscribe,
    Unsubscribe,
    Message,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Identifier {
    channel: String,
    pub(crate) signed_stream_name: Option<String>,
}

impl Identifier {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        (text.len() <= IDENTIFIER_LEN_MAX).then(|| serde_json::from_str(text).ok())?
    }
}

pub fn ping(unix_s: u64) -> Bytes {
    json_frame(&json!({ "type": "ping", "message": unix_s }))
}

/// The error for an invalid or too large frame. The close frame follows it.
pub fn bad_frame(message: &str) -> Bytes {
    disconnect_frame("invalid_request", false, message)
}

/// The last frames of a connection, including the close frame.
pub fn close(next: Reconnect, message: &str) -> Bytes {
    closing(&match next {
        Reconnect::AtOnce => disconnect_frame("server_restart", true, message),
        Reconnect::Later => disconnect_frame("remote", true, message),
        Reconnect::Never => disconnect_frame("unauthorized", false, message),
    })
}

fn disconnect_frame(reason: &str, reconnect: bool, message: &str) -> Bytes {
    let frame = json!({ "type": "disconnect", "reason": reason, "reconnect": reconnect, "message": message });
    json_frame(&frame)
}

fn closing(frames: &[u8]) -> Bytes {
    [frames, &close_frame(GOING_AWAY, "")].concat().into()
}

fn rejection(identifier: &str) -> Bytes {
    json_frame(&json!({ "identifier": identifier, "type": "reject_subscription" }))
}

fn refuse(identifier: &str, reason: Rejection, reply: Bytes) -> Command {
    let channel = Identifier::parse(identifier).map(|it| it.channel).unwrap_or_default();
    Command::Refuse { channel, reason, reply }
}

impl CableSocket {
    pub fn new(verifier: Verifier) -> Self {
        Self {
            verifier,
            connection: None,
            subscriptions: Vec::new(),
            routes: Routes::default(),
            has_loss: false,
        }
    }

    pub fn welcome() -> Bytes {
        json_frame(&json!({ "type": "welcome" }))
    }

    fn find(&self, identifier: &str) -> Option<&Subscription> {
        self.subscriptions.iter().find(|it| *it.identifier == *identifier)
    }

    fn find_mut(&mut self, identifier: &str) -> Option<&mut Subscription> {
        self.subscriptions.iter_mut().find(|it| *it.identifier == *identifier)
    }

    fn class(&self, identifier: &str) -> Option<&Class> {
        self.find(identifier)?.class.as_deref()
    }

    fn is_internal(&self, stream: &[u8]) -> bool {
        let internal = self.connection.as_ref().and_then(|it| it.internal.as_ref());
        internal.is_some_and(|it| it.as_bytes() == stream)
    }

    /// Decodes a message of the page. `max` limits its subscriptions.
    pub fn receive(&mut self, text: &[u8], max: usize) -> Command {
        let Ok(Message { command, identifier, data, since }) = serde_json::from_slice(text) else {
            return Command::Close(closing(&bad_frame(
                "send a JSON object with command and identifier",
            )));
        };
        match (command, data) {
            (Verb::Subscribe, _) => self
                .subscribe(&identifier, since, max)
                .unwrap_or_else(|reason| refuse(&identifier, reason, rejection(&identifier))),
            (Verb::Unsubscribe, _) => self.unsubscribe(identifier),
            (Verb::Message, Some(data)) if self.class(&identifier).is_some() => {
                Command::Call(Request::Message { identifier, data })
            }
            (Verb::Message, _) => refuse(&identifier, NO_ACTIONS, Bytes::new()),
        }
    }

    fn subscribe(
        &mut self,
        identifier: &Arc<str>,
        since: Option<String>,
        max: usize,
    ) -> Result<Command, Rejection> {
        // The client repeats a subscribe until it receives a confirmation. Action Cable ignores that.
        if let Some(known) = self.find(identifier) {
            let (confirms, identifier) = (known.class.is_none(), Some(identifier.clone()));
            return Ok(Command::Change(Change { confirms, identifier, ..Change::default() }));
        }
        let Identifier { channel, signed_stream_name: signed } =
            Identifier::parse(identifier).ok_or(BAD_IDENTIFIER)?;
        if self.subscriptions.len() >= max {
            return Err(TOO_MANY_CHANNELS);
        }
        let (is_turbo, is_checked) = (signed.is_some(), self.connection.is_some());
        let checks_turbo = self.connection.as_ref().is_some_and(|it| it.checks_turbo);
        let stream = if channel == TURBO_CHANNEL && !checks_turbo {
            verified_stream(&self.verifier, &signed.unwrap_or_default(), is_checked)
        } else {
            Err(NO_CLASSES)
        };
        let stream = match stream {
            Ok(name) if self.routes.of(name.as_bytes()).len() >= IDENTIFIERS_PER_STREAM_MAX => {
                return Err(BAD_IDENTIFIER);
            }
            Err(reason) if !is_checked => return Err(reason),
            // Rails may have a key that the node lacks.
            stream => stream.ok(),
        };
        let (identifier, class) = (identifier.clone(), stream.is_none().then(Box::default));
        let new = Subscription {
            identifier: identifier.clone(),
            is_turbo,
            has_loss: false,
            since,
            class,
        };
        self.subscriptions.push(new);
        let Some(stream) = stream else {
            return Ok(Command::Call(Request::Subscribe { identifier }));
        };
        let change = self.set_streams(identifier, &[stream.into()]);
        Ok(Command::Change(Change { confirms: true, ..change }))
    }

    fn unsubscribe(&mut self, identifier: Arc<str>) -> Command {
        if self.class(&identifier).is_some_and(|class| class.needs_leave) {
            return Command::Call(Request::Unsubscribe { identifier });
        }
        Command::Change(self.forget(identifier))
    }

    fn forget(&mut self, identifier: Arc<str>) -> Change {
        self.subscriptions.retain(|it| it.identifier != identifier);
        self.set_streams(identifier, &[])
    }

    fn set_streams(&mut self, identifier: Arc<str>, streams: &[Arc<str>]) -> Change {
        let subscription = self.find(&identifier);
        let has_json = subscription.is_some_and(|it| it.class.is_some());
        // A page has one position for each subscription.
        let since = subscription.and_then(|it| it.since.clone()).filter(|_| streams.len() == 1);
        let style = Style { has_json, has_positions: since.is_some() };
        let mut removed = self.routes.keep(&identifier, streams);
        let mut added = streams.to_vec();
        added.retain(|stream| self.routes.add(stream, &identifier, style));
        removed.retain(|stream| !self.is_internal(stream.as_bytes()));
        let since = since.filter(|it| !it.is_empty() && it != LOST && !added.is_empty());
        Change { added, removed, since, identifier: Some(identifier), ..Change::default() }
    }

    /// The frames of a change that the node has made. If its only new topic has history, `position` is
    /// where that begins, and `is_recovered` whether the page receives all that it has missed.
    pub fn reply(
        &mut self,
        change: Change,
        position: Option<&Position>,
        is_recovered: bool,
    ) -> Bytes {
        let Change { identifier, mut frames, confirms, since: used, .. } = change;
        let confirmed = identifier.filter(|_| confirms);
        if let Some(subscription) = confirmed.and_then(|it| self.find_mut(&it)) {
            let since = subscription.since.take();
            // A time belongs to a page that was just rendered. A refresh could repeat without end.
            let returns = used.is_some_and(|it| Position::parse(&it).is_some());
            subscription.has_loss |= since.as_deref() == Some(LOST) || returns && !is_recovered;
            let mut frame =
                json!({ "identifier": subscription.identifier, "type": "confirm_subscription" });
            if let Some(position) = position.filter(|_| since.is_some() && !subscription.has_loss) {
                frame["position"] = position.to_string().into();
            }
            frames.extend_from_slice(&json_frame(&frame));
            self.has_loss |= subscription.has_loss;
        }
        frames.into()
    }

    /// Ends a subscription whose stream the node has refused. Returns the reply, and the next action.
    pub fn refused(&mut self, identifier: Arc<str>) -> (Bytes, Command) {
        (rejection(&identifier), self.unsubscribe(identifier))
    }

    /// The members of a call, as a JSON object.
    pub fn call(&self, request: &Request) -> String {
        let connection = self.connection.as_ref().filter(|_| request.identifier().is_some());
        let state = request.identifier().and_then(|it| self.class(it)?.state.as_deref());
        let call = Call { request, connection: connection.map(|it| &*it.state), state };
        serde_json::to_string(&call).expect("texts can be encoded")
    }

    /// Like `call`, for the end of the connection. `None` if no class has code for that.
    pub fn leave(&self) -> Option<String> {
        let connection = self.connection.as_ref()?;
        let leaving = self.subscriptions.iter().filter_map(|it| {
            let class = it.class.as_ref().filter(|class| class.needs_leave)?;
            Some(json!({ "identifier": it.identifier, "state": class.state }))
        });
        let leaving: Vec<_> = leaving.collect();
        let call = || json!({ "command": "disconnect", "connection": connection.state, "subscriptions": leaving });
        (connection.needs_leave || !leaving.is_empty()).then(|| call().to_string())
    }

    /// Applies an answer of Rails.
    pub fn answered(&mut self, request: &Request, mut answer: Answer, now: Time) -> Command {
        let mut frames = Vec::new();
        for frame in &answer.frames {
            put_frame(&mut frames, WebFrame::Text, frame.get().as_bytes());
        }
        let Some(identifier) = request.identifier().cloned() else {
            return self.connected(answer, frames);
        };
        if let Some((connection, state)) = self.connection.as_mut().zip(answer.connection.take()) {
            connection.state = state;
        }
        let is_subscribe = matches!(request, Request::Subscribe { .. });
        let is_rejected = is_subscribe && answer.status == Status::Rejected;
        let change = if is_rejected || matches!(request, Request::Unsubscribe { .. }) {
            frames.extend(is_rejected.then(|| rejection(&identifier)).unwrap_or_default());
            self.forget(identifier)
        } else {
            if let Some(class) = self.find_mut(&identifier).and_then(|it| it.class.as_mut()) {
                class.update(&mut answer, now);
            }
            match &answer.streams {
                Some(streams) => self.set_streams(identifier, streams),
                None => Change { identifier: Some(identifier), ..Change::default() },
            }
        };
        if answer.close {
            return Command::Close(closing(&frames));
        }
        let confirms = is_subscribe && answer.status == Status::Ok;
        Command::Change(Change { frames, confirms, ..change })
    }

    /// Only the gem answers with a state, so no other handler can let a page in by mistake.
    fn connected(&mut self, answer: Answer, mut frames: Vec<u8>) -> Command {
        let Answer { status, connection, streams, leave: needs_leave, checks_turbo, .. } = answer;
        match (status, connection) {
            (Status::Ok, Some(state)) => {
                let internal = streams.into_iter().flatten().next();
                let added = Vec::from_iter(internal.clone());
                let connection = Connection { state, needs_leave, checks_turbo, internal };
                self.connection = Some(Box::new(connection));
                if answer.close {
                    return Command::Close(closing(&frames));
                }
                frames.extend_from_slice(&Self::welcome());
                Command::Change(Change { added, frames, ..Change::default() })
            }
            (Status::Rejected, _) if !frames.is_empty() => Command::Close(closing(&frames)),
            (Status::Rejected, _) => {
                Command::Close(close(Reconnect::Never, "Rails has refused the connection"))
            }
            _ => Command::Close(close(Reconnect::Later, "Rails has failed; see its log")),
        }
    }

    fn timers(&self) -> impl Iterator<Item = (Time, &Arc<str>, usize)> {
        self.subscriptions.iter().flat_map(|it| {
            let timers = it.class.iter().flat_map(|class| &class.timers).enumerate();
            timers.map(move |(index, (due, _))| (*due, &it.identifier, index))
        })
    }

    pub fn next_tick(&self) -> Option<Time> {
        self.timers().map(|(due, ..)| due).min()
    }

    /// The timer that is most overdue. A late timer runs once, and does not catch up.
    pub fn take_tick(&mut self, now: Time) -> Option<Request> {
        let (_, identifier, timer) = self.timers().filter(|(due, ..)| *due <= now).min()?;
        let identifier = identifier.clone();
        let (due, period) = &mut self.find_mut(&identifier)?.class.as_mut()?.timers[timer];
        *due = Some(*due + *period).filter(|next| *next > now).unwrap_or(now + *period);
        Some(Request::Tick { identifier, timer })
    }

    /// Passes the frames of a batch to `write`. An error has the last frames of the connection.
    pub fn messages<'a>(
        &self,
        batch: &'a Batch,
        mut write: impl FnMut(Cow<'a, Bytes>),
    ) -> Result<(), Bytes> {
        let stream = batch.topic().name();
        if self.is_internal(stream)
            && let Some(reconnect) = stream::remote_disconnect(batch)
        {
            let frame = json!({ "type": "disconnect", "reason": "remote", "reconnect": reconnect });
            return Err(closing(&json_frame(&frame)));
        }
        for route in self.routes.of(stream) {
            let has_positions = route.style.has_positions && !self.has_loss;
            let style = Style { has_positions, ..route.style };
            write(batch.custom_form(route.form(style), || {
                stream::frames(batch, &route.identifier, style)
            }));
        }
        Ok(())
    }

    /// Notes lost messages. An error has the last frames of the connection.
    pub fn gap(&mut self, is_affected: impl Fn(&str) -> bool) -> Result<(), Bytes> {
        let internal = self.connection.as_ref().and_then(|it| it.internal.as_deref());
        let mut must_reconnect = internal.is_some_and(&is_affected);
        for route in self.routes.all().iter().filter(|it| is_affected(&it.stream)) {
            match self.subscriptions.iter_mut().find(|it| it.identifier == route.identifier) {
                Some(subscription) if subscription.is_turbo => {
                    (subscription.has_loss, self.has_loss) = (true, true)
                }
                _ => must_reconnect = true,
            }
        }
        if must_reconnect { Err(close(Reconnect::AtOnce, "messages may be lost")) } else { Ok(()) }
    }

    pub const fn has_loss(&self) -> bool {
        self.has_loss
    }

    /// The action for each subscription with a loss.
    pub fn take_loss_actions(&mut self) -> Bytes {
        let action = loss_action(&self.verifier);
        self.has_loss = false;
        let frames = self.subscriptions.iter_mut().filter_map(|it| {
            let frame = || json_frame(&json!({ "identifier": it.identifier, "message": action }));
            std::mem::take(&mut it.has_loss).then(frame)
        });
        frames.flatten().collect()
    }
}

impl Class {
    fn update(&mut self, answer: &mut Answer, now: Time) {
        self.state = answer.state.take().or(self.state.take());
        self.needs_leave |= answer.leave;
        if let Some(periods) = answer.timers.take() {
            let periods = periods.into_iter().map(|ms| Duration::from_millis(ms.into()));
            self.timers = periods.map(|period| (now + period, period)).collect();
        }
    }
}
