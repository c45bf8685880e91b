//! One connection of a page: its user, its channels, and what its messages mean.
//!
//! Invariant: a channel is in the table only if it is public, belongs to the signed-in user, or has
//! a signature for this socket.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use waxwing_base::types::SessionId;
use waxwing_front::signed::{Reconnect, Rejection, TOO_MANY_CHANNELS, json_frame};
use waxwing_pubsub::Batch;
use waxwing_replicator::Update;
use waxwing_rights::signatures::Verifier;

use crate::command::{Command, EventHead, Subscription};
use crate::frames::{self, GAP, SUBSCRIBED, channel_event, subscription_error};
use crate::names::{BAD_CHANNEL, ChannelKind, has_cache, is_event, is_user, socket_id};

/// A page sends a ping after this many seconds without a message, and so notices a dead node.
const ACTIVITY_TIMEOUT_S: u32 = 30;

/// Pusher's error codes.
const UNKNOWN_APP: u16 = 4001;
const OTHER_VERSION: u16 = 4007;
const UNAUTHORIZED: u16 = 4009;
const RECONNECT_LATER: u16 = 4100;
const RECONNECT: u16 = 4200;
const OVER_RATE: u16 = 4301;

const BAD_NAME: Rejection = Rejection { code: "bad_name", message: BAD_CHANNEL };
const BAD_SIGNATURE: Rejection = Rejection {
    code: "bad_signature",
    message: "the signature is not valid for this socket; give the backend the key and the secret \
              of `waxwing app show --for laravel`",
};
const NOT_PUBLIC: Rejection = Rejection {
    code: "not_public",
    message: "this channel is not public; add it to public in [app.pusher] of waxwing.app.toml, \
              and list a tenant by its name in namespaces",
};
const NO_USER: Rejection = Rejection {
    code: "no_user",
    message: "the signed data names no user; it needs an id of 1 to 200 bytes",
};
const OTHER_USER: Rejection = Rejection {
    code: "other_user",
    message: "this connection does not belong to that user; connect again, and sign in",
};

#[derive(Debug)]
pub struct PusherSocket {
    verifier: Verifier,
    session: SessionId,
    /// The user who has signed in.
    user: Option<Box<Member>>,
    /// Sorted by name.
    channels: Vec<Channel>,
}

#[derive(Debug)]
struct Channel {
    name: Arc<str>,
    member: Option<Arc<str>>,
    has_client_events: bool,
}

/// A user's id, and the metadata of the user's presence.
type Member = (Arc<str>, Bytes);

#[derive(Debug, Deserialize)]
pub(crate) struct Message<'a> {
    #[serde(borrow)]
    event: Cow<'a, str>,
    channel: Option<String>,
    #[serde(borrow)]
    data: Option<&'a RawValue>,
}

/// The `data` of the protocol's own events.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Arguments {
    channel: String,
    auth: Option<String>,
    channel_data: Option<String>,
    user_data: String,
}

/// Checks the parameter `protocol`. The error has the frames that refuse the connection. Some
/// clients for phones name version 5 or none, and read the same frames.
pub fn check_version(version: Option<&str>) -> Result<(), Bytes> {
    match version {
        None | Some("5" | "6" | "7") => Ok(()),
        Some(_) => Err(frames::close(OTHER_VERSION, "this version is unknown; use protocol=7")),
    }
}

/// The frames that refuse a connection whose key no app has.
pub fn unknown_key(message: &str) -> Bytes {
    frames::close(UNKNOWN_APP, message)
}

impl Message<'_> {
    /// The parsed `data`. Some clients send the object inside a string.
    pub(crate) fn arguments(&self) -> Arguments {
        let json = self.data.map_or("", RawValue::get);
        let inner = serde_json::from_str::<String>(json);
        serde_json::from_str(inner.as_deref().unwrap_or(json)).unwrap_or_default()
    }
}

impl Arguments {
    /// The member in `channel_data`, if there is one. The caller checks the signature.
    pub(crate) fn unverified_member(&self) -> Result<Option<Member>, Rejection> {
        let data = self.channel_data.as_deref().filter(|data| !data.is_empty());
        data.map(|data| parse_member(data, "user_id")).transpose()
    }
}

/// Reads `channel_data` or `user_data`. PHP sends ids as numbers.
fn parse_member(json: &str, id_name: &str) -> Result<Member, Rejection> {
    let members: BTreeMap<String, &RawValue> = serde_json::from_str(json).map_err(|_| NO_USER)?;
    let raw = members.get(id_name).ok_or(NO_USER)?.get();
    let id = match serde_json::from_str(raw) {
        Ok(Value::String(id)) => Some(id),
        Ok(Value::Number(_)) => Some(raw.to_owned()),
        _ => None,
    };
    let id = id.filter(|id| is_user(id)).ok_or(NO_USER)?;
    let info = members.get("user_info").copied().unwrap_or(RawValue::NULL);
    let meta = format!(r#"{{"user_id":{},"user_info":{info}}}"#, json!(id));
    Ok((id.into(), meta.into()))
}

impl PusherSocket {
    pub fn new(verifier: Verifier, session: SessionId) -> Self {
        Self { verifier, session, user: None, channels: Vec::new() }
    }

    fn find(&self, name: &str) -> Result<usize, usize> {
        self.channels.binary_search_by(|channel| (*channel.name).cmp(name))
    }

    /// Checks the signature of the socket's id and this text.
    fn verify(&self, auth: Option<&str>, text: &str) -> Result<(), Rejection> {
        // The key is not compared, so that open pages work while the backend changes to another.
        let (_key, signature) = auth.and_then(|auth| auth.split_once(':')).ok_or(BAD_SIGNATURE)?;
        let signed = format!("{}:{text}", socket_id(self.session));
        if self.verifier.verifies(&signed, signature) { Ok(()) } else { Err(BAD_SIGNATURE) }
    }

    fn authorize(&self, kind: ChannelKind<'_>, arguments: &Arguments) -> Result<(), Rejection> {
        let Arguments { channel, auth, channel_data, .. } = arguments;
        match (kind, channel_data.as_deref()) {
            (ChannelKind::Public, _) if self.verifier.is_public(channel) => Ok(()),
            (ChannelKind::Public, _) => Err(NOT_PUBLIC),
            (ChannelKind::User(id), _) => {
                self.user.as_ref().filter(|user| *user.0 == *id).map(drop).ok_or(OTHER_USER)
            }
            (_, None | Some("")) => self.verify(auth.as_deref(), channel),
            (_, Some(data)) => self.verify(auth.as_deref(), &format!("{channel}:{data}")),
        }
    }

    fn subscribe(&mut self, arguments: &Arguments, max: usize) -> Result<Command, Rejection> {
        let name: Arc<str> = arguments.channel.as_str().into();
        let kind = ChannelKind::of(&name).ok_or(BAD_NAME)?;
        self.authorize(kind, arguments)?;
        let member = if kind == ChannelKind::Presence {
            let signed_in = || self.user.as_deref().cloned();
            Some(arguments.unverified_member()?.or_else(signed_in).ok_or(NO_USER)?)
        } else {
            None
        };
        let id = member.as_ref().map(|(id, _)| id.clone());
        match self.find(&name) {
            Ok(at) if self.channels[at].member != id => return Err(OTHER_USER),
            Ok(_) => {}
            Err(_) if self.channels.len() >= max => return Err(TOO_MANY_CHANNELS),
            Err(at) => {
                let has_client_events =
                    matches!(kind, ChannelKind::Private | ChannelKind::Presence);
                let channel = Channel { name: name.clone(), member: id, has_client_events };
                self.channels.insert(at, channel);
            }
        }
        // The list of members confirms a presence channel.
        let confirmation = member.is_none().then(|| channel_event(SUBSCRIBED, &name, "{}"));
        Ok(Command::Subscribe(Box::new(Subscription {
            confirmation: confirmation.unwrap_or_default(),
            cache_miss: has_cache(&name).then(|| channel_event("pusher:cache_miss", &name, "{}")),
            member,
            topic: name,
        })))
    }

    fn unsubscribe(&mut self, name: &str) -> Command {
        let Ok(at) = self.find(name) else { return Command::Reply(Bytes::new()) };
        let Channel { name, member, .. } = self.channels.remove(at);
        Command::Unsubscribe { topic: name, member }
    }

    fn sign_in(&mut self, arguments: &Arguments) -> Result<Command, Rejection> {
        let Arguments { auth, user_data, .. } = arguments;
        self.verify(auth.as_deref(), &format!(":user::{user_data}"))?;
        let (user, meta) = parse_member(user_data, "id")?;
        if self.user.as_ref().is_some_and(|earlier| earlier.0 != user) {
            return Err(OTHER_USER);
        }
        self.user = Some(Box::new((user.clone(), meta)));
        let reply = json!({ "event": "pusher:signin_success", "data": { "user_data": user_data } });
        Ok(Command::SignIn { user, reply: json_frame(&reply) })
    }

    fn client_event(&self, Message { event, channel, data }: Message<'_>) -> Command {
        if !event.starts_with("client-") || !is_event(&event) {
            let message =
                "the name of a page's event must begin with client-, and have up to 200 bytes";
            return Command::Reply(frames::error(None, message));
        }
        let channel = channel.and_then(|name| self.find(&name).ok()).map(|at| &self.channels[at]);
        let Some(Channel { name, member, has_client_events: true }) = channel else {
            let message = "subscribe before you send a client event, and use a presence channel \
                           or a private one without encryption";
            return Command::Reply(frames::error(Some(UNAUTHORIZED), message));
        };
        let (topic, member) = (name.clone(), member.clone());
        let head = EventHead { topic, event: event.into(), member };
        Command::Publish(head, Bytes::copy_from_slice(data.map_or("", RawValue::get).as_bytes()))
    }
}

/// All returned bytes are complete WebSocket frames.
impl PusherSocket {
    pub fn welcome(&self) -> Bytes {
        let id = socket_id(self.session);
        let data = json!({ "socket_id": id, "activity_timeout": ACTIVITY_TIMEOUT_S }).to_string();
        json_frame(&json!({ "event": "pusher:connection_established", "data": data }))
    }

    /// Decodes a message, and checks its signature.
    pub fn receive(&mut self, text: &[u8], subscriptions_max: usize) -> Command {
        let Ok(message) = serde_json::from_slice::<Message<'_>>(text) else {
            return Command::Reply(frames::error(None, "send a JSON object with event and data"));
        };
        match &*message.event {
            "pusher:ping" => {
                Command::Reply(json_frame(&json!({ "event": "pusher:pong", "data": "{}" })))
            }
            "pusher:pong" => Command::Reply(Bytes::new()),
            "pusher:subscribe" => {
                let arguments = message.arguments();
                self.subscribe(&arguments, subscriptions_max).unwrap_or_else(|reason| {
                    let status = match reason {
                        TOO_MANY_CHANNELS => 429,
                        BAD_SIGNATURE => 401,
                        BAD_NAME | NO_USER => 400,
                        _ => 403,
                    };
                    let reply = subscription_error(&arguments.channel, status, reason.message);
                    Command::Refuse { topic: arguments.channel, reason, reply }
                })
            }
            "pusher:unsubscribe" => self.unsubscribe(&message.arguments().channel),
            "pusher:signin" => self.sign_in(&message.arguments()).unwrap_or_else(|reason| {
                let reply = frames::error(Some(UNAUTHORIZED), reason.message);
                Command::Refuse { topic: String::new(), reason, reply }
            }),
            _ => self.client_event(message),
        }
    }

    /// Undoes a `Command::Subscribe` that the node has refused. Returns the reply.
    pub fn subscribe_failed(&mut self, topic: &str, status: u16, message: &str) -> Bytes {
        self.unsubscribe(topic);
        subscription_error(topic, status, message)
    }

    /// The reply to a `Command::Publish` that the node has refused.
    pub fn publish_failed(status: u16, message: &str) -> Bytes {
        frames::error((status == 429).then_some(OVER_RATE), message)
    }

    /// The error for an invalid or too large frame. The connection then closes.
    pub fn bad_frame(message: &str) -> Bytes {
        frames::error(None, message)
    }

    pub fn messages(batch: &Batch) -> Cow<'_, Bytes> {
        frames::messages(batch)
    }

    /// Reports lost messages to the channels that are affected.
    pub fn gap(&self, is_affected: impl Fn(&str) -> bool) -> Bytes {
        let affected = self.channels.iter().filter(|channel| is_affected(&channel.name));
        affected.flat_map(|channel| channel_event(GAP, &channel.name, "{}")).collect()
    }

    pub fn presence(update: &Update) -> Option<Bytes> {
        Some(update.pusher(frames::members).clone()).filter(|frames| !frames.is_empty())
    }

    /// The last frames of a connection, including the close frame.
    pub fn close(next: Reconnect, message: &str) -> Bytes {
        let code = match next {
            Reconnect::AtOnce => RECONNECT,
            Reconnect::Later => RECONNECT_LATER,
            Reconnect::Never => UNAUTHORIZED,
        };
        frames::close(code, message)
    }
}
