//! The channels of one client, without sockets, tasks and clocks: what its messages mean, and what
//! the connection has to do.
//!
//! `Client` passes each `ClientMessage` on, and carries out the returned `ChannelStep`s in their
//! order. Joins, pushes and tracks take time. The connection continues to read meanwhile. `Client`
//! reports the result of a join with its id, and sends the result of a push to its `ReplyTo`.
//!
//! - `machine` knows which channels a client has. `push` reads what a client sends in a joined
//!   channel, and `options` reads those of a join.
//!
//! Invariants:
//!
//! - Each join and each push with a `ref` gets one reply, with the same `ref`. The reply to a join
//!   comes before the first message of the topic. There are three exceptions: a push of a replaced
//!   channel gets none, a join whose client has left gets none, and a lost channel gets a
//!   `phx_error`.
//! - A refused push of a channel is reported, also if the client has requested no reply.
//! - A client has at most one channel for a topic. A second join of the topic replaces the first
//!   one, whose `phx_close` follows the new reply (not in version 1).
//! - A join that waits for its token gets its reply early. If it then fails, its client receives a
//!   `phx_error`.
//! - A leave undoes a join that still runs.
//! - A push with the `join_ref` of an earlier channel has no effect.
//! - `phx_close` is only sent after a leave, a replaced channel and a refusal for good, and when a
//!   handler closes the channel. Every other loss of a channel is a `phx_error`, and the client
//!   joins again.

mod machine;
mod options;
mod payload;
mod push;
#[cfg(test)]
mod tests;

use bytes::Bytes;
use serde_json::value::RawValue;
use smallvec::SmallVec;
use waxwing_changes::Bindings;
use waxwing_pubsub::history::Since;
use waxwing_pubsub::{OnceKey, WebForm, web::REALTIME_PREFIX};

use super::identity::Credential;
use super::phoenix::{ChannelName, Status, put_ok, reply};
use super::refusal::Refusal;
pub(super) use machine::Channels;

/// Steps that follow from one message. Most messages cause one.
pub(super) type Steps = SmallVec<ChannelStep, 2>;

/// Identifies a join until its result is reported. Never reused on a connection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct JoinId(pub(super) u32);

/// What the connection has to do.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum ChannelStep {
    /// Send this behind everything that waits for the client.
    Send(Bytes),
    /// The join of this topic is refused. Send the reply after `Refusal::delay`, because the client
    /// tries again at once.
    Refuse { topic: Box<str>, refusal: Refusal, reply: Bytes },
    /// An event is refused, and its client has requested no reply.
    Report { topic: Box<str>, refusal: Refusal },
    /// Subscribe to the topic, and report the result.
    Join(JoinStep),
    /// End the subscription, the watch and the presences of this topic.
    Leave { topic: Box<str> },
    /// Publish an event of the client.
    Publish(PublishStep),
    /// Add or change the presence of this client in a topic.
    Track(TrackStep),
    Untrack {
        topic: Box<str>,
        /// `TrackStep::key`
        key: Option<Box<str>>,
        reply: Option<ReplyTo>,
    },
    /// The client has a new token. Its channels continue with it. If it is invalid, the old one
    /// stays.
    Renew { token: Credential, reply: Option<ReplyTo> },
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct JoinStep {
    pub(super) id: JoinId,
    /// The name of our topic, without a prefix.
    pub(super) topic: Box<str>,
    pub(super) options: JoinOptions,
    /// The payload of the join. The topic's handler receives it.
    pub(super) payload: Bytes,
    /// The client may still have a subscription for this topic. End it first.
    pub(super) replaces: bool,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct PublishStep {
    pub(super) topic: Box<str>,
    pub(super) event: Box<str>,
    pub(super) payload: Bytes,
    /// `ClientEvent::header`
    pub(super) header: Option<Box<str>>,
    /// The sender receives its own event, too.
    pub(super) echo: bool,
    /// `None` if the client wants no reply.
    pub(super) reply: Option<ReplyTo>,
    /// The idempotency key in the `ref`. `Client` sets it.
    pub(super) once: Option<OnceKey>,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct TrackStep {
    pub(super) topic: Box<str>,
    /// `JoinOptions::presence_key`
    pub(super) key: Option<Box<str>>,
    /// Metadata, a JSON object.
    pub(super) meta: Bytes,
    pub(super) reply: Option<ReplyTo>,
}

/// The push that waits for a result. A client ignores the reply if it has left the channel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ReplyTo {
    pub(super) form: WebForm,
    /// As the client wrote it, with its prefix.
    pub(super) topic: Box<str>,
    pub(super) join_ref: Option<Box<str>>,
    pub(super) reference: Box<str>,
}

/// The options of a join. Both dialects have them in the payload of `phx_join`.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct JoinOptions {
    /// Precedes the credential with which the client has connected.
    pub(super) token: Option<Credential>,
    /// The client receives its own events.
    pub(super) echo: bool,
    /// Whether each broadcast of a Supabase client gets a reply. Events of Phoenix clients always
    /// get one.
    pub(super) ack: bool,
    pub(super) watch: Watching,
    /// The key that the client requests for its presence. `own_presence` decides.
    pub(super) presence_key: Option<Box<str>>,
    /// Metadata of a presence that begins with the join.
    pub(super) presence: Option<Bytes>,
    /// The client's `since` for the topic, for `Attachment::set_since`.
    pub(super) since: Option<Box<str>>,
    /// The replay that a Supabase client requests. It precedes `since`.
    pub(super) replay: Option<Since>,
    /// The reply has the node's time and its limit for frames, which our own client requests.
    pub(super) wants_node_facts: bool,
    /// Changes of presences leave out what the client already has.
    pub(super) wants_short_diffs: bool,
    /// A Supabase client waits for an event before it writes to the database.
    pub(super) awaits_replication: bool,
    /// The `postgres_changes` of a Supabase client.
    pub(super) changes: Option<Bindings>,
}

/// What a client receives of a topic's presence.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Watching {
    /// `presence_state` after the join, and each `presence_diff`.
    #[default]
    List,
    /// `presence_count` after the join, and after each change.
    Count,
    Nothing,
}

/// A channel that a client has joined, or is joining.
#[derive(Debug)]
struct Channel {
    /// The name of our topic. `wire_name` adds the prefix.
    topic: Box<str>,
    join_ref: Box<str>,
    echo: bool,
    ack: bool,
    presence_key: Option<Box<str>>,
    /// `None` once the channel is joined. Boxed, because a node has very many channels.
    joining: Option<Box<Joining>>,
}

/// A join that still runs.
#[derive(Debug)]
struct Joining {
    id: JoinId,
    /// The `ref` for the reply. `None` if the client has received its reply early.
    reference: Option<Box<str>>,
    /// The `join_ref` of the channel that this join replaces.
    replaces: Option<Box<str>>,
}

impl ReplyTo {
    /// The reply with the result of a push, a track or an untrack.
    pub(super) fn encode(&self, result: &Result<(), Refusal>) -> Bytes {
        let mut out = Vec::new();
        self.put(result, &mut out);
        out.into()
    }

    /// Appends the result of `encode`.
    pub(super) fn put(&self, result: &Result<(), Refusal>, out: &mut Vec<u8>) {
        let channel = ChannelName { topic: &self.topic, join_ref: self.join_ref.as_deref() };
        let reference = Some(&*self.reference);
        match result {
            Ok(()) => put_ok(self.form, channel, reference, out),
            Err(refusal) => {
                out.extend(reply(self.form, channel, reference, Status::Error, refusal))
            }
        }
    }

    /// Encodes the reply to an event that a handler has answered. `response` is an object.
    pub(super) fn encode_answer(&self, is_ok: bool, response: &RawValue) -> Bytes {
        let channel = ChannelName { topic: &self.topic, join_ref: self.join_ref.as_deref() };
        let status = if is_ok { Status::Ok } else { Status::Error };
        reply(self.form, channel, Some(&self.reference), status, &response)
    }
}

/// The name of a topic on the wire.
pub(super) fn wire_name(form: WebForm, topic: &str) -> String {
    format!("{}{topic}", form.prefix())
}

/// The name of our topic for a name on the wire.
pub(crate) fn topic_of(wire_name: &str) -> &str {
    wire_name.strip_prefix(REALTIME_PREFIX).unwrap_or(wire_name)
}

/// The refusal of an event that `is_reserved`.
pub(super) const fn reserved_event() -> Refusal {
    let message = "pages can't send this event, because it belongs to the protocol; rename it";
    Refusal::for_good("event_reserved", message)
}
