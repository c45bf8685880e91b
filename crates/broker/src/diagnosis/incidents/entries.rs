//! Refusals and ended connections: the arguments that describe a new one, and the entries of the
//! lists.

use std::fmt;
use std::time::Duration;

use waxwing_base::types::{Namespace, SessionId, Time};
use waxwing_rights::Claimed;

use super::ring::Record;
use crate::{AuthContext, BrokerError, DisconnectReason};

/// The number of characters that are kept of a topic or a message.
const TEXT_LEN_MAX: usize = 256;

/// How much the ages of two new tokens may differ when they are first refused, in seconds.
const AGES_APART_S: u64 = 5;

/// What a client has requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RequestKind {
    Connect,
    /// A subscribe, or the join of a channel.
    Join,
    Publish,
    /// Tracks or watches presence.
    Presence,
}

impl RequestKind {
    /// A stable name for programs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Connect => "connect",
            Self::Join => "join",
            Self::Publish => "publish",
            Self::Presence => "presence",
        }
    }
}

/// A new refusal. Its texts are copied only if it becomes a new entry.
#[derive(Clone, Copy)]
pub struct Refusal<'a> {
    pub request: RequestKind,
    /// Empty if the request is about no topic.
    pub topic: &'a str,
    pub code: &'static str,
    pub message: &'a dyn fmt::Display,
}

impl fmt::Debug for Refusal<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Refusal({} {} {})", self.request.as_str(), self.topic, self.code)
    }
}

impl<'a> Refusal<'a> {
    pub fn of(request: RequestKind, topic: &'a str, error: &'a BrokerError) -> Self {
        Self { request, topic, code: error.code(), message: error }
    }
}

/// An authenticated client whose request is refused.
#[derive(Debug, Clone, Copy)]
pub struct Requester<'a> {
    pub auth: &'a AuthContext,
    /// `None` for a client without a session.
    pub session: Option<SessionId>,
    pub front: &'static str,
    /// Empty if it is unknown.
    pub address: &'a str,
}

/// The client of a refusal or a connection. Unknown fields are empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClientName {
    /// `None` if the credential is not genuine, or names a namespace that it may not use.
    pub namespace: Option<Namespace>,
    /// The user that the token names. Empty for a key.
    pub user: Box<str>,
    /// Id of the key. Empty for a token, and without keys.
    pub key: Box<str>,
    pub session: Option<SessionId>,
    pub front: &'static str,
    pub address: Box<str>,
}

/// Equal refusals of one client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefusedRequest {
    /// With the session and the address of the last refusal.
    pub client: ClientName,
    pub request: RequestKind,
    pub topic: Box<str>,
    pub code: &'static str,
    pub message: Box<str>,
    pub count: u64,
    pub first: Time,
    pub last: Time,
    /// For a refused join: the first patterns that the client may subscribe to.
    pub allowed: Vec<Box<str>>,
    /// The credential of the last refusal, if the credential was the reason.
    pub credential: Option<Claimed>,
    /// Whether the client was refused with a token, got a new one, and was refused again. If these
    /// tokens have expired, a clock is wrong.
    pub has_new_tokens: bool,
    /// An earlier token of the client: when it was issued, by the clock of its issuer, and when this
    /// node first refused it.
    pub earlier_token: Option<(u64, Time)>,
}

/// A connection that has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndedConnection {
    pub client: ClientName,
    /// The name of the application server. Empty for other clients.
    pub server: Box<str>,
    /// The name of the client program.
    pub program: Box<str>,
    pub reason: DisconnectReason,
    pub lasted: Duration,
    pub ended: Time,
    /// Messages that the client received, and messages that it lost.
    pub delivered: u64,
    pub dropped: u64,
    /// The first topics that it was subscribed to.
    pub topics: Vec<Box<str>>,
}

/// Requests with the same identity belong to the same client. A user is one client on all devices.
/// Clients without a user differ by their hosts, because many can share a key.
#[derive(Debug, Hash)]
pub(super) struct Identity<'a> {
    namespace: &'a str,
    user: &'a str,
    key: &'a str,
    host: &'a str,
}

impl<'a> Identity<'a> {
    fn new(namespace: &'a str, user: &'a str, key: &'a str, address: &'a str) -> Self {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        Self { namespace, user, key, host: if user.is_empty() { host } else { "" } }
    }
}

impl Requester<'_> {
    pub(crate) fn name(&self) -> ClientName {
        ClientName {
            namespace: Some(self.auth.namespace().clone()),
            user: self.auth.subject().unwrap_or_default().into(),
            key: self.auth.key_id().unwrap_or_default().into(),
            session: self.session,
            front: self.front,
            address: self.address.into(),
        }
    }

    pub(super) fn identity(&self) -> Identity<'_> {
        let user = self.auth.subject().unwrap_or_default();
        let key = self.auth.key_id().unwrap_or_default();
        Identity::new(self.auth.namespace().as_str(), user, key, self.address)
    }
}

impl ClientName {
    pub(super) fn identity(&self) -> Identity<'_> {
        let namespace = self.namespace.as_ref().map_or("", Namespace::as_str);
        Identity::new(namespace, &self.user, &self.key, &self.address)
    }

    fn text_len(&self) -> usize {
        self.user.len() + self.key.len() + self.address.len()
    }
}

impl RefusedRequest {
    pub(super) fn new(client: ClientName, refusal: &Refusal<'_>, now: Time) -> Self {
        Self {
            client,
            request: refusal.request,
            topic: short(refusal.topic),
            code: refusal.code,
            message: short(&refusal.message.to_string()),
            count: 1,
            first: now,
            last: now,
            allowed: Vec::new(),
            credential: None,
            has_new_tokens: false,
            earlier_token: None,
        }
    }

    /// Finds out whether the refused token is newer than the last refusals. The clock of its issuer
    /// may be wrong, so only the time between two tokens counts. If it has passed here, too, both
    /// were new. Otherwise, they belong to several pages, and have expired there.
    pub(super) fn compare_tokens(&mut self, token: &Claimed) {
        let Some(issued_s) = token.issued_s.or(token.expires_s) else { return };
        let (earlier_s, refused) = *self.earlier_token.get_or_insert((issued_s, self.last));
        let between_s = issued_s.saturating_sub(earlier_s);
        let is_alike = between_s.abs_diff(self.last.since(refused).as_secs()) <= AGES_APART_S;
        // Several pages can get their tokens at the same moment.
        self.has_new_tokens = is_alike && between_s > 2 * AGES_APART_S;
        if !is_alike && issued_s > earlier_s {
            self.earlier_token = Some((issued_s, self.last));
        }
    }

    /// Counts the same refusal again.
    pub(super) fn repeat(&mut self, now: Time) {
        self.count += 1;
        self.last = now;
    }

    /// Updates the session, the address and the rights of the client. Allocates only what has
    /// changed.
    pub(super) fn set_requester(&mut self, requester: &Requester<'_>) {
        (self.client.session, self.client.front) = (requester.session, requester.front);
        if *self.client.address != *requester.address {
            self.client.address = requester.address.into();
        }
        let auth = requester.auth;
        if self.request == RequestKind::Join
            && !auth.allowed_topics().eq(self.allowed.iter().map(|glob| glob.as_bytes()))
        {
            let globs = auth.allowed_topics().map(String::from_utf8_lossy);
            self.allowed = globs.map(Into::into).collect();
        }
    }
}

impl Record for RefusedRequest {
    fn text_len(&self) -> usize {
        let allowed: usize = self.allowed.iter().map(|glob| glob.len()).sum();
        let credential = self.credential.as_ref().map_or(0, |it| it.user.len() + it.key.len());
        self.client.text_len() + self.topic.len() + self.message.len() + allowed + credential
    }
}

impl Record for EndedConnection {
    fn text_len(&self) -> usize {
        let topics: usize = self.topics.iter().map(|topic| topic.len()).sum();
        let reason = match &self.reason {
            DisconnectReason::ClosedByNode(text) | DisconnectReason::Malformed(text) => text.len(),
            _ => 0,
        };
        self.client.text_len() + self.server.len() + self.program.len() + topics + reason
    }
}

/// The beginning of a text.
pub(crate) fn short(text: &str) -> Box<str> {
    text.chars().take(TEXT_LEN_MAX).collect()
}
