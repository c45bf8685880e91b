//! Checks and decodes the requests of Pusher's HTTP API.
//!
//! Invariant: `SignedRequest::verify` needs no body, so the node reads bodies only from backends.

use std::collections::BTreeMap;

use md5::{Digest as _, Md5};
use serde::Deserialize;
use waxwing_base::types::SessionId;
use waxwing_front::request::percent_decode;
use waxwing_rights::signatures::Verifier;

use crate::names::{BAD_CHANNEL, ChannelKind, has_cache, is_event, session_of};

const CLOCK_DIFFERENCE_MAX_S: u64 = 600;
/// The most channels of an event, and the most events of a batch.
const EVENTS_MAX: usize = 100;

/// An HTTP status with its explanation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiError(pub u16, pub String);

/// The head of a request.
#[derive(Debug)]
pub struct SignedRequest<'a> {
    method: &'a str,
    full_path: &'a str,
    /// Without a prefix.
    path: &'a str,
    /// With lowercase names.
    parameters: BTreeMap<String, String>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum ApiRequest {
    Trigger(Event),
    /// Each event has one channel.
    Batch(Vec<Event>),
    Channels {
        prefix: String,
        attributes: Attributes,
    },
    Channel {
        name: String,
        attributes: Attributes,
    },
    Users {
        channel: String,
    },
    /// Reverb's addition, which Laravel Pulse requests.
    Connections,
    Terminate {
        user: String,
    },
}

impl ApiRequest {
    /// Whether the answer lists or counts users.
    pub fn reads_presence(&self) -> bool {
        match self {
            Self::Trigger(Event { attributes, .. })
            | Self::Channels { attributes, .. }
            | Self::Channel { attributes, .. } => attributes.user_count,
            Self::Batch(events) => events.iter().any(|event| event.attributes.user_count),
            Self::Users { .. } => true,
            Self::Connections | Self::Terminate { .. } => false,
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub struct Event {
    pub name: String,
    pub data: String,
    pub channels: Vec<String>,
    /// The session that does not receive the event.
    pub except: Option<SessionId>,
    pub attributes: Attributes,
}

/// The attributes of a channel that the parameter `info` requests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Attributes {
    pub user_count: bool,
    pub subscription_count: bool,
    pub cache: bool,
}

#[derive(Deserialize)]
struct RawEvent {
    name: String,
    data: String,
    channel: Option<String>,
    channels: Option<Vec<String>>,
    socket_id: Option<String>,
    info: Option<String>,
}

#[derive(Deserialize)]
struct RawBatch {
    batch: Vec<RawEvent>,
}

fn invalid(message: impl Into<String>) -> ApiError {
    ApiError(400, message.into())
}

fn unauthorized(message: &str) -> ApiError {
    ApiError(401, message.to_owned())
}

impl<'a> SignedRequest<'a> {
    /// `None` if the path does not belong to this API.
    pub fn of(method: &'a str, full_path: &'a str, query: &str) -> Option<Self> {
        // The library for Python leaves `/apps/ID` out when it ends a user's connections.
        let path = &full_path[full_path.find("/apps/").or_else(|| full_path.find("/users/"))?..];
        let parameters = form_urlencoded::parse(query.as_bytes());
        let parameters = parameters.map(|(name, value)| (name.to_lowercase(), value.into_owned()));
        Some(Self { method, full_path, path, parameters: parameters.collect() })
    }

    /// Empty if the request has no key.
    pub fn key(&self) -> &str {
        self.parameter("auth_key")
    }

    fn parameter(&self, name: &str) -> &str {
        self.parameters.get(name).map_or("", String::as_str)
    }

    pub fn verify(&self, verifier: &Verifier, now_s: u64) -> Result<(), ApiError> {
        let signed = self.parameters.iter().filter(|(name, _)| *name != "auth_signature");
        let query = Vec::from_iter(signed.map(|(name, value)| format!("{name}={value}"))).join("&");
        let is_signed = |path: &str| {
            let text = format!("{}\n{path}\n{query}", self.method);
            verifier.verifies(&text, self.parameter("auth_signature"))
        };
        // Libraries sign the path without its prefix, and before their HTTP client escapes it.
        let is_valid = is_signed(self.path)
            || is_signed(self.full_path)
            || percent_decode(self.path).is_ok_and(|path| is_signed(&path));
        if !is_valid {
            return Err(unauthorized(
                "the signature is invalid; use the secret of `waxwing app show --for laravel`",
            ));
        }
        match self.parameter("auth_timestamp").parse::<u64>() {
            Ok(time) if time.abs_diff(now_s) <= CLOCK_DIFFERENCE_MAX_S => Ok(()),
            _ => Err(unauthorized(
                "auth_timestamp differs from the node's time by more than 600 s; check both clocks",
            )),
        }
    }

    /// Checks that the signature covers this body, and decodes the request.
    pub fn decode(&self, body: &[u8]) -> Result<ApiRequest, ApiError> {
        let md5 = self.parameter("body_md5");
        let is_signed = (body.is_empty() && md5.is_empty())
            || md5.eq_ignore_ascii_case(&hex::encode(Md5::digest(body)));
        if !is_signed {
            return Err(unauthorized("body_md5 must be the MD5 of the body"));
        }
        self.route(body)
    }

    pub(crate) fn route(&self, body: &[u8]) -> Result<ApiRequest, ApiError> {
        let decoded = |name| percent_decode(name).map_err(|_| invalid("escape the path as UTF-8"));
        let attributes = || Attributes::parse(self.parameter("info"));
        // The key names the app, so the id in the path is free.
        let skipped = if self.path.starts_with("/apps/") { 3 } else { 1 };
        let segments: Vec<&str> =
            self.path.trim_end_matches('/').split('/').skip(skipped).collect();
        Ok(match (self.method, &segments[..]) {
            ("POST", ["events"]) => ApiRequest::Trigger(event(json(body)?, EVENTS_MAX)?),
            ("POST", ["batch_events"]) => {
                let RawBatch { batch } = json(body)?;
                if batch.len() > EVENTS_MAX {
                    return Err(invalid(format!("send at most {EVENTS_MAX} events in a batch")));
                }
                let events = batch.into_iter().map(|raw| event(raw, 1));
                ApiRequest::Batch(events.collect::<Result<_, _>>()?)
            }
            ("GET", ["channels"]) => {
                let (prefix, attributes) = (self.parameter("filter_by_prefix"), attributes()?);
                if !prefix.is_empty() && ChannelKind::of(prefix).is_none() {
                    return Err(invalid(BAD_CHANNEL));
                }
                if attributes.cache {
                    return Err(invalid("request the cache of one channel at a time"));
                }
                ApiRequest::Channels {
                    attributes: attributes.check(prefix)?,
                    prefix: prefix.into(),
                }
            }
            ("GET", ["channels", name]) => {
                let name = channel(decoded(name)?)?;
                ApiRequest::Channel { attributes: attributes()?.check(&name)?, name }
            }
            ("GET", ["channels", name, "users"]) => {
                let channel = channel(decoded(name)?)?;
                Attributes { user_count: true, ..Attributes::default() }.check(&channel)?;
                ApiRequest::Users { channel }
            }
            ("GET", ["connections"]) => ApiRequest::Connections,
            ("POST", ["users", user, "terminate_connections"]) => {
                ApiRequest::Terminate { user: decoded(user)? }
            }
            _ => {
                let message =
                    "no such method and path; use events, batch_events, channels or users";
                return Err(ApiError(404, message.to_owned()));
            }
        })
    }
}

impl Attributes {
    fn parse(list: &str) -> Result<Self, ApiError> {
        let mut attributes = Self::default();
        for name in list.split(',').map(str::trim) {
            match name {
                "user_count" => attributes.user_count = true,
                "subscription_count" => attributes.subscription_count = true,
                "cache" => attributes.cache = true,
                // The answer about a channel always has `occupied`.
                "" | "occupied" => {}
                _ => return Err(invalid("info can list user_count, subscription_count and cache")),
            }
        }
        Ok(attributes)
    }

    /// The attributes that this channel has.
    #[must_use]
    pub fn of_channel(self, name: &str) -> Self {
        let user_count = self.user_count && name.starts_with("presence-");
        Self { user_count, cache: self.cache && has_cache(name), ..self }
    }

    fn check(self, name: &str) -> Result<Self, ApiError> {
        if self.of_channel(name) != self {
            return Err(invalid(
                "only presence channels have users, and only cache channels a cache",
            ));
        }
        Ok(self)
    }
}

fn json<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, ApiError> {
    serde_json::from_slice(body)
        .map_err(|error| invalid(format!("the body is invalid: {:.200}", error.to_string())))
}

fn channel(name: String) -> Result<String, ApiError> {
    if ChannelKind::of(&name).is_some() { Ok(name) } else { Err(invalid(BAD_CHANNEL)) }
}

fn event(raw: RawEvent, channels_max: usize) -> Result<Event, ApiError> {
    if !is_event(&raw.name) {
        return Err(invalid(
            "an event's name must have 1 to 200 bytes, and not begin with pusher: or pusher_internal:",
        ));
    }
    let channels = raw.channel.into_iter().chain(raw.channels.into_iter().flatten());
    let mut channels = channels.map(channel).collect::<Result<Vec<_>, _>>()?;
    channels.sort_unstable();
    channels.dedup();
    if !(1..=channels_max).contains(&channels.len()) {
        return Err(invalid(format!(
            "name 1 to {EVENTS_MAX} channels for an event, and 1 in a batch"
        )));
    }
    let bad_id = || invalid("socket_id must be the id of a page's connection, such as 123.456");
    let except = raw.socket_id.filter(|id| !id.is_empty());
    let except = except.map(|id| session_of(&id).ok_or_else(bad_id)).transpose()?;
    let attributes = Attributes::parse(&raw.info.unwrap_or_default())?;
    Ok(Event { name: raw.name, data: raw.data, channels, except, attributes })
}
