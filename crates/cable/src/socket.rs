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

mod classes;

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde_json::json;
use waxwing_base::types::Time;
use waxwing_front::signed::{Reconnect, Rejection, TOO_MANY_CHANNELS, json_frame};
use waxwing_pubsub::Batch;
use waxwing_pubsub::history::Position;
use waxwing_rights::signatures::Verifier;

use crate::rails::Request;
use crate::routes::{Routes, Style};
use crate::stream::{self, loss_action, verified_stream};
use crate::wire::{Identifier, Message, Verb, bad_frame, close, closing, rejection};

/// The only channel that the node serves itself. A subclass may check more than the signed name.
const TURBO_CHANNEL: &str = "Turbo::StreamsChannel";
/// With the limit of an identifier's length, this bounds the bytes that one message causes for a page.
const IDENTIFIERS_PER_STREAM_MAX: usize = 8;
const SINCE_LEN_MAX: usize = 6 << 10;
/// The `since` of a page that returns without a position.
const LOST: &str = "lost";

const NO_CLASSES: Rejection = Rejection {
    code: "ruby_channel",
    message: "this address serves only Turbo::StreamsChannel; for channel classes, install the gem \
              waxwing-client, keep them in app/channels, and use action_cable_meta_tag",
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
    /// `false` if no subscription has a loss.
    has_loss: bool,
    /// The actions for losses, while they wait in the page's mailbox.
    queued: Option<Bytes>,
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
    loss: Option<Loss>,
    /// Present until the confirmation, if the page follows positions.
    since: Option<String>,
    class: Option<Box<ClassState>>,
}

/// The progress of the action that reports a loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Loss {
    Due,
    Queued,
}

#[derive(Debug, Default)]
struct ClassState {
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
    /// See `Answer::echoes`.
    echoes: Vec<u8>,
    confirms: bool,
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
            queued: None,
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

    fn class(&self, identifier: &str) -> Option<&ClassState> {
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
        let since = since.map(|it| if it.len() > SINCE_LEN_MAX { LOST.to_owned() } else { it });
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
        let (is_turbo, is_accepted) = (signed.is_some(), self.connection.is_some());
        let checks_turbo = self.connection.as_ref().is_some_and(|it| it.checks_turbo);
        let stream = if channel == TURBO_CHANNEL && !checks_turbo {
            verified_stream(&self.verifier, &signed.unwrap_or_default(), is_accepted)
        } else {
            Err(NO_CLASSES)
        };
        let stream = match stream {
            Ok(name) if self.routes.of(name.as_bytes()).len() >= IDENTIFIERS_PER_STREAM_MAX => {
                return Err(BAD_IDENTIFIER);
            }
            Err(reason) if !is_accepted => return Err(reason),
            // Rails may have a key that the node lacks.
            stream => stream.ok(),
        };
        let (identifier, class) = (identifier.clone(), stream.is_none().then(Box::default));
        let new =
            Subscription { identifier: identifier.clone(), is_turbo, loss: None, since, class };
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
        let Change { identifier, mut frames, echoes, confirms, since: replayed, .. } = change;
        let confirmed = identifier.filter(|_| confirms);
        if let Some(subscription) = confirmed.and_then(|it| self.find_mut(&it)) {
            let since = subscription.since.take();
            // A time belongs to a page that was just rendered. A refresh could repeat without end.
            let returns =
                since.as_deref().is_some_and(|it| it == LOST || Position::parse(it).is_some());
            let has_loss = returns && !is_recovered;
            subscription.loss = has_loss.then_some(Loss::Due).or(subscription.loss);
            let mut frame =
                json!({ "identifier": subscription.identifier, "type": "confirm_subscription" });
            if let Some(position) = position.filter(|_| since.is_some() && !has_loss) {
                frame["position"] = position.to_string().into();
            }
            frames.extend_from_slice(&json_frame(&frame));
            self.has_loss |= has_loss;
        }
        if replayed.is_none() || position.is_none() {
            frames.extend(echoes);
        }
        frames.into()
    }

    /// Ends a subscription whose stream the node has refused. Returns the reply, and the next action.
    pub fn refused(&mut self, identifier: Arc<str>) -> (Bytes, Command) {
        (rejection(&identifier), self.unsubscribe(identifier))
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
            let has_loss =
                self.has_loss && self.find(&route.identifier).is_some_and(|it| it.loss.is_some());
            let has_positions = route.style.has_positions && !has_loss;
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
                    (subscription.loss, self.has_loss) = (Some(Loss::Due), true)
                }
                _ => must_reconnect = true,
            }
        }
        if must_reconnect { Err(close(Reconnect::AtOnce, "messages may be lost")) } else { Ok(()) }
    }

    /// Whether `take_loss_actions` has an action.
    pub fn needs_loss_actions(&self) -> bool {
        self.has_loss && self.queued.is_none()
    }

    /// The action for each subscription with a loss. Pass it to `note_written` when it is written.
    pub fn take_loss_actions(&mut self) -> Bytes {
        let (action, mut frames) = (loss_action(&self.verifier), Vec::new());
        for Subscription { identifier, loss, .. } in
            self.subscriptions.iter_mut().filter(|it| it.loss.is_some())
        {
            frames.extend(json_frame(&json!({ "identifier": identifier, "message": action })));
            *loss = Some(Loss::Queued);
        }
        self.has_loss = !frames.is_empty();
        self.queued = self.has_loss.then(|| frames.into());
        self.queued.clone().unwrap_or_default()
    }

    /// Notes frames that leave the page's mailbox.
    pub fn note_written(&mut self, frames: &Bytes) {
        if self.queued.take_if(|queued| queued == frames).is_some() {
            for subscription in &mut self.subscriptions {
                subscription.loss.take_if(|loss| *loss == Loss::Queued);
            }
            self.has_loss = self.subscriptions.iter().any(|it| it.loss.is_some());
        }
    }
}
