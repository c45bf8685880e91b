//! Knows which channels a client has, and what each message and each result changes.

use bytes::Bytes;
use serde::Serialize;
use serde_json::json;
use waxwing_pubsub::WebForm;

use super::options::remember;
use super::{
    Channel, ChannelStep, JoinId, JoinOptions, JoinStep, Joining, Steps, push, topic_of, wire_name,
};
use crate::identity::Credential;
use crate::phoenix::{
    CONTROL_TOPIC, ChannelName, ClientMessage, ClientPayload, Dialect, Status, Version, close,
    error, error_with, reply,
};
use crate::refusal::Refusal;

/// Limits for the messages that wait for the end of a join. phoenix.js waits itself.
const HELD_MAX: usize = 32;
const HELD_BYTES_MAX: usize = 64 << 10;

/// The channels of one client.
#[derive(Debug)]
pub(crate) struct Channels {
    version: Version,
    /// `None` until the first join has decided.
    dialect: Option<Dialect>,
    form: WebForm,
    last_id: JoinId,
    /// Sorted by topic.
    channels: Vec<Channel>,
    /// Messages for channels whose join still runs.
    held: Vec<ClientMessage>,
    /// The last token in a join or in an event `access_token`, also if it is invalid.
    last_token: Option<Credential>,
}

impl Channels {
    pub(crate) fn websocket(version: Version) -> Self {
        Self::new(version, None, Dialect::Phoenix.form(version))
    }

    pub(crate) fn long_poll() -> Self {
        Self::new(Version::V2, Some(Dialect::Phoenix), WebForm::Poll)
    }

    fn new(version: Version, dialect: Option<Dialect>, form: WebForm) -> Self {
        let (last_id, channels, held) = (JoinId::default(), Vec::new(), Vec::new());
        Self { version, dialect, form, last_id, channels, held, last_token: None }
    }

    /// Phoenix until the first join has decided.
    pub(crate) fn form(&self) -> WebForm {
        self.form
    }

    /// Our names of the joined topics.
    pub(crate) fn topics(&self) -> impl Iterator<Item = &str> {
        self.channels.iter().filter(|channel| channel.joining.is_none()).map(|one| &*one.topic)
    }

    /// Whether the client has a channel for our topic, joined or not.
    pub(crate) fn has(&self, topic: &str) -> bool {
        self.find(topic).is_ok()
    }

    /// The `join_ref` of a joined channel, which is different for each join.
    pub(crate) fn join_ref(&self, topic: &str) -> Option<&str> {
        self.joined_channel(topic).map(|channel| &*channel.join_ref)
    }

    /// The key that the client wants for its presence, as in `TrackStep`.
    pub(crate) fn presence_key(&self, topic: &str) -> Option<&str> {
        self.joined_channel(topic)?.presence_key.as_deref()
    }

    /// Whether the result of this join still matters.
    pub(crate) fn is_joining(&self, id: JoinId) -> bool {
        self.find_join(id).is_some()
    }

    pub(crate) fn receive(&mut self, message: ClientMessage, channels_max: usize) -> Steps {
        if &*message.event == "phx_join" {
            return self.join(&message, channels_max);
        }
        if &*message.topic == CONTROL_TOPIC && &*message.event == "heartbeat" {
            return Steps::from_iter([self.answer(&message, None, Status::Ok, &json!({}))]);
        }
        let Some(at) = self.find_wire_name(&message.topic) else {
            return self.unmatched(&message).into_iter().collect();
        };
        let channel = &self.channels[at];
        // A binary frame has only texts, also if the client has joined with a number.
        let is_other = |join_ref: &str| {
            join_ref != &*channel.join_ref && join_ref.trim_matches('"') != &*channel.join_ref
        };
        if message.join_ref.as_deref().is_some_and(is_other) {
            return Steps::new();
        }
        if &*message.event == "phx_leave" {
            return self.leave(at, &message);
        }
        if let Some(join) = &channel.joining {
            if join.reference.is_some() {
                return self.hold(message).into_iter().collect();
            }
            if &*message.event != "access_token" {
                // The client counts as joined. So the push also waits for its next join.
                return self
                    .hold(ClientMessage { join_ref: None, ..message })
                    .into_iter()
                    .collect();
            }
        }
        let mut steps = push::steps(self.form, channel, message);
        if let Some(ChannelStep::Renew { token, .. }) = steps.first_mut() {
            *token = remember(token.clone(), &mut self.last_token);
        }
        steps
    }

    /// The next message that has waited for the end of a join. Call this after each change, and
    /// pass the message to `receive`.
    pub(crate) fn take_held(&mut self) -> Option<ClientMessage> {
        let is_joining = |message: &ClientMessage| {
            let at = self.find_wire_name(&message.topic);
            at.is_some_and(|at| self.channels[at].joining.is_some())
        };
        let at = self.held.iter().position(|message| !is_joining(message))?;
        let message = self.held.remove(at);
        if self.held.is_empty() {
            self.held = Vec::new();
        }
        Some(message)
    }

    /// The bytes for `Attachment::activate`: the reply, then the `phx_close` of a replaced channel.
    /// `response` is an object. `None` if the client has left meanwhile. Then undo the join.
    pub(crate) fn joined(&mut self, id: JoinId, response: &impl Serialize) -> Option<Bytes> {
        let at = self.find_join(id)?;
        let join = self.channels[at].joining.take()?;
        let Channel { topic, join_ref, .. } = &self.channels[at];
        let name = ChannelName { topic: &wire_name(self.form, topic), join_ref: Some(join_ref) };
        let reply =
            join.reference.map(|it| reply(self.form, name, Some(&it), Status::Ok, response));
        Some(self.with_close(reply.unwrap_or_default(), name.topic, join.replaces))
    }

    /// The reply to a join that continues to run. The client then sends its new tokens, and its
    /// other pushes wait.
    pub(crate) fn reply_early(&mut self, id: JoinId, response: &impl Serialize) -> Option<Bytes> {
        let at = self.find_join(id)?;
        let Channel { topic, join_ref, joining, .. } = &mut self.channels[at];
        let reference = joining.as_mut()?.reference.take()?;
        let name = ChannelName { topic: &wire_name(self.form, topic), join_ref: Some(join_ref) };
        Some(reply(self.form, name, Some(&reference), Status::Ok, response))
    }

    /// The `phx_error` that makes the client repeat a join. Its pushes continue to wait.
    pub(crate) fn request_join(&self, id: JoinId, reason: &str) -> Option<Bytes> {
        let Channel { topic, join_ref, .. } = &self.channels[self.find_join(id)?];
        let name = ChannelName { topic: &wire_name(self.form, topic), join_ref: Some(join_ref) };
        Some(error(self.form, name, reason))
    }

    /// Forgets a join that the client has not repeated after `request_join`.
    pub(crate) fn forget(&mut self, id: JoinId) {
        if let Some(at) = self.find_join(id) {
            self.channels.remove(at);
        }
    }

    /// The refusal, for `Refusal::delay` later. `None` if the client has left meanwhile.
    pub(crate) fn refused(&mut self, id: JoinId, refusal: &Refusal) -> Option<Bytes> {
        self.refused_with(id, refusal, refusal.is_final)
    }

    /// Like `refused`, with the response of a handler, which is an object.
    pub(crate) fn refused_with(
        &mut self,
        id: JoinId,
        response: &impl Serialize,
        is_final: bool,
    ) -> Option<Bytes> {
        let at = self.find_join(id)?;
        let Channel { topic, join_ref, joining, .. } = self.channels.remove(at);
        let topic = wire_name(self.form, &topic);
        Some(self.refusal(&topic, &join_ref, *joining?, response, is_final))
    }

    /// Ends a joined channel for good, at the request of its handler. Returns its `phx_close`.
    pub(crate) fn close(&mut self, topic: &str) -> Option<Bytes> {
        let at = self.find(topic).ok().filter(|at| self.channels[*at].joining.is_none())?;
        let Channel { topic, join_ref, .. } = self.channels.remove(at);
        let name = ChannelName { topic: &wire_name(self.form, &topic), join_ref: Some(&join_ref) };
        Some(close(self.form, name))
    }

    /// Forgets a joined channel. Returns its `phx_error`, after which the client joins again.
    pub(crate) fn fail(&mut self, topic: &str, why: &Refusal) -> Option<Bytes> {
        let at = self.find(topic).ok().filter(|at| self.channels[*at].joining.is_none())?;
        let Channel { topic, join_ref, .. } = self.channels.remove(at);
        let name = ChannelName { topic: &wire_name(self.form, &topic), join_ref: Some(&join_ref) };
        Some(error_with(self.form, name, why))
    }

    /// `phx_error` for every channel, which are then forgotten.
    pub(crate) fn lost(&mut self, reason: &str) -> Bytes {
        let errors = self.errors(reason);
        self.channels = Vec::new();
        errors
    }

    /// `phx_error` for every channel.
    pub(crate) fn errors(&self, reason: &str) -> Bytes {
        let form = self.form;
        let ends = self.channels.iter().map(|channel| {
            let topic = &wire_name(form, &channel.topic);
            let name = ChannelName { topic, join_ref: Some(&channel.join_ref) };
            let replaced = channel.joining.as_ref().and_then(|join| join.replaces.clone());
            self.with_close(error(form, name, reason), topic, replaced)
        });
        ends.flatten().collect()
    }

    fn join(&mut self, message: &ClientMessage, channels_max: usize) -> Steps {
        let dialect = Dialect::of(&message.topic);
        if self.dialect.is_none() {
            self.dialect = Some(dialect);
            self.form = dialect.form(self.version);
        }
        // A client may omit one of them.
        let join_ref = message.join_ref.as_ref().or(message.reference.as_ref());
        let join_ref = join_ref.cloned().unwrap_or_else(|| "null".into());
        let mut steps = Steps::new();
        let old = self.find_wire_name(&message.topic);
        let replaces = old.and_then(|at| self.replace(at, &join_ref, &mut steps));
        let has_replaced = replaces.is_some();
        // A client that repeats its `join_ref` would close the new channel.
        let replaces = replaces.filter(|replaced| *replaced != join_ref);
        let reference = message.reference.clone().or_else(|| Some(join_ref.clone()));
        self.last_id = JoinId(self.last_id.0.wrapping_add(1));
        let joining = Joining { id: self.last_id, reference, replaces };
        let topic: Box<str> = topic_of(&message.topic).into();
        let options = match self.check_join(dialect, message, channels_max) {
            Ok(options) => options,
            Err(refusal) => {
                if has_replaced {
                    steps.push(ChannelStep::Leave { topic: topic.clone() });
                }
                let is_final = refusal.is_final;
                let reply = self.refusal(&message.topic, &join_ref, joining, &refusal, is_final);
                steps.push(ChannelStep::Refuse { topic, refusal, reply });
                return steps;
            }
        };
        let channel = Channel {
            topic: topic.clone(),
            join_ref,
            echo: options.echo,
            ack: options.ack,
            presence_key: options.presence_key.clone(),
            joining: Some(Box::new(joining)),
        };
        if self.channels.is_empty() {
            // Most clients have one channel.
            self.channels.reserve_exact(1);
        }
        let at = self.find(&topic).unwrap_or_else(|at| at);
        // Most clients have one or two channels, and a list would have room for four.
        self.channels.reserve_exact(1);
        self.channels.insert(at, channel);
        steps.push(ChannelStep::Join(JoinStep {
            id: self.last_id,
            topic,
            options,
            payload: push::bytes(&message.payload),
            replaces: has_replaced,
        }));
        steps
    }

    fn check_join(
        &mut self,
        dialect: Dialect,
        message: &ClientMessage,
        channels_max: usize,
    ) -> Result<JoinOptions, Refusal> {
        // Later joins can refer to the token of a refused one.
        let options = JoinOptions::parse(dialect, &message.payload, &mut self.last_token);
        if &*message.topic == CONTROL_TOPIC {
            return Err(Refusal::for_good("topic_reserved", "no channel can have this name"));
        }
        if self.dialect != Some(dialect) {
            let message = "the topics of a connection begin with realtime:, or none of them does";
            return Err(Refusal::for_good("other_dialect", message));
        }
        if self.channels.len() >= channels_max {
            let message = "this connection has too many channels; leave others first";
            return Err(Refusal::limit("web_channels", "too_many_channels", message));
        }
        options
    }

    /// Ends the channel of a topic that is joined again. Returns the `join_ref` that its client
    /// knows, unless it was never joined.
    fn replace(&mut self, at: usize, next: &str, steps: &mut Steps) -> Option<Box<str>> {
        let Channel { topic, join_ref, joining, .. } = self.channels.remove(at);
        let Some(join) = joining else { return Some(join_ref) };
        let Some(reference) = join.reference else { return Some(join_ref) };
        let refusal = Refusal::for_good("replaced", "a later join replaces this one");
        let topic = wire_name(self.form, &topic);
        let name = ChannelName { topic: &topic, join_ref: Some(&join_ref) };
        let refused = reply(self.form, name, Some(&reference), Status::Error, &refusal);
        let replaced = Some(join_ref).filter(|replaced| **replaced != *next);
        steps.push(ChannelStep::Send(self.with_close(refused, &topic, replaced)));
        join.replaces
    }

    /// The reply to a refused join. A refusal for good ends the channel.
    fn refusal(
        &self,
        topic: &str,
        join_ref: &str,
        join: Joining,
        response: &impl Serialize,
        is_final: bool,
    ) -> Bytes {
        let name = ChannelName { topic, join_ref: Some(join_ref) };
        let Some(reference) = join.reference else {
            // The client joins again, and then receives the refusal.
            return self.with_close(error(self.form, name, "join_refused"), topic, join.replaces);
        };
        let reply = reply(self.form, name, Some(&reference), Status::Error, response);
        let closed = if is_final { close(self.form, name) } else { Bytes::new() };
        self.with_close(reply.into_iter().chain(closed).collect(), topic, join.replaces)
    }

    /// Adds the end of a replaced channel. Version 1 has no `join_ref`, so its clients would close
    /// the new channel.
    fn with_close(&self, reply: Bytes, topic: &str, replaced: Option<Box<str>>) -> Bytes {
        let Some(join_ref) = replaced.filter(|_| self.version == Version::V2) else { return reply };
        let name = ChannelName { topic, join_ref: Some(&join_ref) };
        reply.into_iter().chain(close(self.form, name)).collect()
    }

    fn leave(&mut self, at: usize, message: &ClientMessage) -> Steps {
        let Channel { topic, join_ref, joining, .. } = self.channels.remove(at);
        let name = ChannelName { topic: &message.topic, join_ref: Some(&join_ref) };
        let reference = message.reference.as_deref();
        let left = reply(self.form, name, reference, Status::Ok, &json!({}));
        if let Some(join) = joining {
            // The result of the join undoes it. A client that leaves so early may join again, so it
            // gets no `phx_close`, except for the channel that this join has replaced.
            let left = self.with_close(left, &message.topic, join.replaces);
            return Steps::from_iter([ChannelStep::Send(left)]);
        }
        let left = left.into_iter().chain(close(self.form, name)).collect();
        Steps::from_iter([ChannelStep::Leave { topic }, ChannelStep::Send(left)])
    }

    /// Keeps a message until its channel is joined.
    fn hold(&mut self, message: ClientMessage) -> Option<ChannelStep> {
        let bytes = |message: &ClientMessage| match &message.payload {
            ClientPayload::Json(bytes)
            | ClientPayload::Bytes(bytes)
            | ClientPayload::Broadcast { data: bytes, .. } => bytes.len(),
        };
        let held: usize = self.held.iter().map(bytes).sum();
        if self.held.len() < HELD_MAX && held + bytes(&message) <= HELD_BYTES_MAX {
            self.held.push(message);
            return None;
        }
        let refusal = Refusal::for_good("joining", "wait for the reply to the join");
        if message.reference.is_none() {
            return Some(ChannelStep::Report { topic: topic_of(&message.topic).into(), refusal });
        }
        Some(self.answer(&message, message.join_ref.as_deref(), Status::Error, &refusal))
    }

    /// The reply to a message for a topic without a channel.
    fn unmatched(&self, message: &ClientMessage) -> Option<ChannelStep> {
        message.reference.as_ref()?;
        Some(if &*message.event == "phx_leave" {
            self.answer(message, message.join_ref.as_deref(), Status::Ok, &json!({}))
        } else {
            self.answer(message, None, Status::Error, &json!({ "reason": "unmatched topic" }))
        })
    }

    fn answer(
        &self,
        message: &ClientMessage,
        join_ref: Option<&str>,
        status: Status,
        response: &impl Serialize,
    ) -> ChannelStep {
        let name = ChannelName { topic: &message.topic, join_ref };
        ChannelStep::Send(reply(self.form, name, message.reference.as_deref(), status, response))
    }

    /// The place of a channel. An error has the place where it belongs.
    fn find(&self, topic: &str) -> Result<usize, usize> {
        self.channels.binary_search_by(|channel| (*channel.topic).cmp(topic))
    }

    fn joined_channel(&self, topic: &str) -> Option<&Channel> {
        let channel = &self.channels[self.find(topic).ok()?];
        channel.joining.is_none().then_some(channel)
    }

    fn find_wire_name(&self, name: &str) -> Option<usize> {
        self.find(name.strip_prefix(self.form.prefix())?).ok()
    }

    fn find_join(&self, id: JoinId) -> Option<usize> {
        let is_this = |channel: &Channel| channel.joining.as_ref().is_some_and(|it| it.id == id);
        self.channels.iter().position(is_this)
    }
}
