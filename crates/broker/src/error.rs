//! Why the broker rejected a request. Each front maps these errors to the codes of its protocol.
//! `code` is the same for all fronts and stays stable.

#[doc(hidden)]
pub mod testing;

use waxwing_base::types::topic::BadTopic;
use waxwing_rights::{AuthError, Right};
use waxwing_router::PublishError;
use waxwing_runtime::metrics::names;

/// Why a key or id of a presence is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadKey {
    #[error("a presence needs a key")]
    Empty,
    #[error("a presence without a session needs an id")]
    IdEmpty,
    #[error("a presence key of {len} bytes is longer than the limit of {max}")]
    KeyTooLong { len: usize, max: usize },
    #[error("an id of {len} bytes is longer than the limit of {max}")]
    IdTooLong { len: usize, max: usize },
    #[error("a presence key must not contain control characters (found U+{0:04X})")]
    KeyControl(u32),
    #[error("an id must not contain control characters (found U+{0:04X})")]
    IdControl(u32),
}

/// Why this node cannot acquire a lease for a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SessionNotHere {
    #[error(
        "this node knows no session with this resume token and namespace: it has ended, or is attached to another node"
    )]
    Unknown,
    #[error("the session has lost its connection to this node")]
    Lost,
    #[error("the session is attached to another node")]
    Elsewhere,
}

/// The singular if `count` is 1.
fn noun(count: u64, plural: &str) -> &str {
    plural.strip_suffix('s').filter(|_| count == 1).unwrap_or(plural)
}

/// Why the broker rejected a request. No part of the request was carried out.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BrokerError {
    #[error(transparent)]
    Topic(#[from] BadTopic),
    #[error("a payload of {size} bytes is larger than the limit of {max}")]
    PayloadTooLarge { size: usize, max: usize },
    #[error("event and headers of {size} bytes are larger than the limit of {max}")]
    HeadersTooLarge { size: usize, max: usize },
    #[error("a session may have at most {max} subscriptions")]
    TooManySubscriptions { max: usize },
    #[error("a session may have at most {max} patterns")]
    TooManyPatterns { max: usize },
    #[error("this node has its maximum of {max} {}", noun(*.max as u64, "sessions"))]
    TooManySessions { max: usize },
    #[error("this node has its maximum of {max} topics")]
    TooManyTopics { max: usize },
    #[error(transparent)]
    Key(#[from] BadKey),
    #[error("metadata of {size} bytes is larger than the limit of {max}")]
    MetadataTooLarge { size: usize, max: usize },
    #[error("a session may track at most {max} presences")]
    TooManyPresences { max: usize },
    #[error("the namespace has its maximum of {max} {}", noun(*.max as u64, "presences"))]
    NamespaceFull { max: usize },
    #[error("a session may watch at most {max} topics")]
    TooManyWatches { max: usize },
    #[error("this session does not track this presence")]
    NotTracked,
    #[error("another session has taken over this presence")]
    NotOwner,
    /// `reference` names the listed presence.
    #[error("a newer revision of this presence is already listed")]
    OlderRevision { reference: String },
    #[error(transparent)]
    Publish(#[from] PublishError),
    #[error("a resume token has 16 bytes, not {0}")]
    BadToken(usize),
    #[error("no session has the id {0}")]
    UnknownSession(String),
    /// The namespace has reached its quota on this node.
    #[error("the namespace has its maximum of {max} {}", noun(*.max, .limit.trim_start_matches("namespace_")))]
    Quota { limit: &'static str, max: u64 },
    #[error("the namespace publishes faster than its quota allows; retry in {retry_ms} ms")]
    Rate { limit: &'static str, retry_ms: u64 },
    #[error(transparent)]
    Auth(#[from] AuthError),
    #[error("this key belongs to another namespace than the one named")]
    OtherNamespace,
    /// A client can renew its token, but not become another user.
    #[error("this token belongs to another user than the connected one")]
    OtherUser,
    #[error("{}", Self::forbidden(*.0))]
    Forbidden(Right),
    #[error("the user was removed from this topic")]
    Removed,
    /// A rule of the namespace has `join = off` for the topic.
    #[error("this topic is off: no client may subscribe to it or see its presence")]
    TopicOff,
    /// Only the handler of the topic can allow this, and the client can't call it.
    #[error(
        "the handler of this topic decides about this, and only clients for Phoenix Channels call it"
    )]
    HandlerOnly,
    /// A rule has `join = handler` for the topic, but no rule names its handler.
    #[error("this topic has join = handler, but no rule names the handler")]
    NoHandler,
    #[error("clients may not send this event to this topic")]
    EventNotAllowed,
    #[error("this event belongs to the protocol of pages")]
    EventReserved,
    #[error("this topic has no history")]
    NoHistory,
    #[error("no group serves this topic")]
    NoResponders,
    #[error("this node is draining")]
    Draining,
    #[error("this node is short of memory, or another one has no room for presences")]
    MemoryShort,
    /// The node may lack rules of the client's namespace.
    #[error("this node does not know the topic rules of the cluster yet")]
    RulesUnknown,
    #[error("the session has a newer attachment; this one can only receive, and end with a bye")]
    Superseded,
    /// A session can acquire a lease only through the node that it is attached to.
    #[error("{0}")]
    SessionNotHere(SessionNotHere),
    #[error("{0}")]
    Invalid(String),
}

/// A group of errors. A front has one status for each group, with few exceptions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    Invalid,
    TooLarge,
    /// A count or a rate has reached its limit.
    TooMany,
    NotFound,
    /// The state of a session or of a presence does not allow the request.
    Conflict,
    Unauthenticated,
    Forbidden,
    /// The same request can succeed later, or on another node.
    Unavailable,
}

impl BrokerError {
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Topic(_)
            | Self::Key(_)
            | Self::BadToken(_)
            | Self::EventReserved
            | Self::Invalid(_) => ErrorKind::Invalid,
            Self::PayloadTooLarge { .. }
            | Self::HeadersTooLarge { .. }
            | Self::MetadataTooLarge { .. } => ErrorKind::TooLarge,
            Self::TooManySubscriptions { .. }
            | Self::TooManyPatterns { .. }
            | Self::TooManySessions { .. }
            | Self::TooManyTopics { .. }
            | Self::TooManyPresences { .. }
            | Self::NamespaceFull { .. }
            | Self::TooManyWatches { .. }
            | Self::Quota { .. }
            | Self::Rate { .. } => ErrorKind::TooMany,
            Self::Superseded
            | Self::NotOwner
            | Self::OlderRevision { .. }
            | Self::SessionNotHere(_) => ErrorKind::Conflict,
            Self::Auth(why) if why.is_pending() => ErrorKind::Unavailable,
            Self::Auth(_) => ErrorKind::Unauthenticated,
            Self::OtherNamespace
            | Self::OtherUser
            | Self::Forbidden(_)
            | Self::Removed
            | Self::TopicOff
            | Self::HandlerOnly
            | Self::NoHandler
            | Self::EventNotAllowed => ErrorKind::Forbidden,
            Self::NotTracked
            | Self::NoHistory
            | Self::NoResponders
            | Self::Publish(PublishError::UnknownNode(_))
            | Self::UnknownSession(_) => ErrorKind::NotFound,
            Self::Publish(PublishError::NotConnected(_))
            | Self::Draining
            | Self::MemoryShort
            | Self::RulesUnknown => ErrorKind::Unavailable,
        }
    }

    /// A stable code for programs.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Topic(BadTopic::Empty) => "topic_empty",
            Self::Topic(BadTopic::TooLong { .. }) => "topic_too_long",
            Self::Topic(BadTopic::Control(_)) => "topic_control_character",
            Self::PayloadTooLarge { .. } => "payload_too_large",
            Self::HeadersTooLarge { .. } => "headers_too_large",
            Self::TooManySubscriptions { .. } => "too_many_subscriptions",
            Self::TooManyPatterns { .. } => "too_many_patterns",
            Self::TooManySessions { .. } => "too_many_sessions",
            Self::TooManyTopics { .. } => "too_many_topics",
            Self::Key(BadKey::Empty) => "key_empty",
            Self::Key(BadKey::IdEmpty) => "id_empty",
            Self::Key(BadKey::KeyTooLong { .. }) => "key_too_long",
            Self::Key(BadKey::IdTooLong { .. }) => "id_too_long",
            Self::Key(BadKey::KeyControl(_)) => "key_control_character",
            Self::Key(BadKey::IdControl(_)) => "id_control_character",
            Self::MetadataTooLarge { .. } => "metadata_too_large",
            Self::TooManyPresences { .. } => "too_many_presences",
            Self::NamespaceFull { .. } => "namespace_full",
            Self::TooManyWatches { .. } => "too_many_watches",
            Self::NotTracked => "not_tracked",
            Self::NotOwner => "not_owner",
            Self::OlderRevision { .. } => "older_revision",
            Self::Publish(PublishError::UnknownNode(_)) => "unknown_node",
            Self::Publish(PublishError::NotConnected(_)) => "node_unreachable",
            Self::BadToken(_) => "bad_resume_token",
            Self::UnknownSession(_) => "unknown_session",
            Self::Quota { limit, .. } | Self::Rate { limit, .. } => limit,
            Self::Auth(AuthError::Expired) => "key_expired",
            Self::Auth(AuthError::KeyPending { .. }) => "token_key_pending",
            Self::Auth(_) => "unauthenticated",
            Self::OtherNamespace => "other_namespace",
            Self::OtherUser => "other_user",
            Self::Forbidden(_) => "forbidden",
            Self::Removed => "removed",
            Self::TopicOff => "topic_off",
            Self::HandlerOnly => "handler_only",
            Self::NoHandler => "no_handler",
            Self::EventNotAllowed => "event_not_allowed",
            Self::EventReserved => "event_reserved",
            Self::NoHistory => "no_history",
            Self::NoResponders => "no_responders",
            Self::Draining => "draining",
            Self::MemoryShort => "memory_short",
            Self::RulesUnknown => "rules_unknown",
            Self::Superseded => "superseded",
            Self::SessionNotHere(_) => "session_not_here",
            Self::Invalid(_) => "invalid",
        }
    }

    /// What the user can do. May be empty.
    pub const fn hint(&self) -> &'static str {
        match self {
            Self::Topic(BadTopic::TooLong { .. }) => "the limit is limits.topic",
            Self::PayloadTooLarge { .. } => {
                "send a reference instead, or raise limits.payload, or payload of the [[namespace]], on every node"
            }
            Self::HeadersTooLarge { .. } => "move data into the payload, or raise limits.headers",
            Self::TooManySubscriptions { .. } => {
                "use a pattern, a second session, or raise limits.subscriptions"
            }
            // A quota can forbid patterns, which sets this limit to 0.
            Self::TooManyPatterns { max: 0 } => {
                "subscribe to topics by name, or allow patterns in limits.patterns and in the [[namespace]]"
            }
            Self::TooManyPatterns { .. } => "use wider patterns, or raise limits.patterns",
            Self::TooManySessions { .. } => "connect to another node, or raise limits.sessions",
            Self::Key(BadKey::KeyTooLong { .. } | BadKey::IdTooLong { .. }) => {
                "the limit is limits.key"
            }
            Self::MetadataTooLarge { .. } => {
                "every watcher receives the metadata: keep it small, or raise limits.metadata"
            }
            Self::TooManyPresences { .. } => "use a second session, or raise limits.presences",
            Self::NamespaceFull { .. } => {
                "raise limits.namespace_presences, or presences of the [[namespace]]"
            }
            Self::TooManyWatches { .. } => "use a second session, or raise limits.watches",
            Self::EventReserved => {
                "rename it: the nodes send gap, presence_state, presence_diff, presence_count and phx_…"
            }
            Self::NotTracked => "track the presence first",
            Self::NotOwner => "track the presence to take it back",
            Self::OlderRevision { .. } => "send rising revisions, or 0",
            Self::Publish(PublishError::UnknownNode(_)) => "see: waxwing members",
            Self::Quota { .. } => {
                "raise the quota in waxwing.app.toml; without that file: waxwing namespace update, or the access file"
            }
            Self::Rate { .. } => {
                "publish less, or raise the rate in waxwing.app.toml; without that file: waxwing namespace update, or the access file"
            }
            Self::Auth(AuthError::Missing) => {
                "send an access key as authorization: Bearer KEY, as AUTH NAMESPACE KEY, or with --key-file"
            }
            Self::Auth(AuthError::KeyPending { .. }) => {
                "the node reads the issuer's keys again within 30 seconds; see: waxwing status"
            }
            Self::Auth(
                AuthError::BadToken { .. }
                | AuthError::BadClaim { .. }
                | AuthError::UnknownIssuer(_)
                | AuthError::UnknownSigner { .. },
            ) => "see: waxwing token inspect",
            Self::Auth(_) => "see: waxwing key list",
            Self::OtherNamespace => {
                "name a namespace of this key, or none; for an app, add the namespace to waxwing.app.toml"
            }
            Self::Forbidden(Right::Publish) => "create the key or token with --publish 'PATTERN'",
            Self::Forbidden(Right::Subscribe) => {
                "create the key or token with --subscribe 'PATTERN'"
            }
            Self::Forbidden(Right::Presence) => "create the key or token with --presence 'PATTERN'",
            Self::Forbidden(Right::Lease) => "create the key or token with --lease 'PATTERN'",
            Self::Forbidden(Right::Serve) => {
                "this needs a key, not a token: use that of WAXWING_APP, or run: waxwing key create --serve PATTERN"
            }
            Self::Forbidden(Right::Admin) => {
                "use a key of waxwing key create --admin; give a command --cluster-secret-file FILE, or run it in the folder of waxwing dev"
            }
            Self::Forbidden(Right::Observe) => {
                "use a key of waxwing key create --observe or --admin; give a command --cluster-secret-file FILE, or run it in the folder of waxwing dev"
            }
            Self::OtherUser => "connect again with the new token",
            Self::Removed => "only a token that was issued after the removal opens the topic",
            Self::TopicOff => {
                "change join of this topic's rule in waxwing.app.toml; without that file: waxwing namespace rule, or the access file"
            }
            Self::HandlerOnly => {
                "use a client such as phoenix.js; to subscribe, an access key with the right serve also works"
            }
            Self::NoHandler => {
                "set handler in waxwing.app.toml; without that file: waxwing namespace rule --handler, or the access file"
            }
            Self::EventNotAllowed => {
                "add the event to client_events of this topic's rule in waxwing.app.toml; without that file: waxwing namespace rule --client-events, or the access file"
            }
            Self::NoResponders => "start the service, or check the topic and the namespace",
            Self::NoHistory => {
                "set history of this topic's rule in waxwing.app.toml; without that file: waxwing namespace rule --history, or the access file"
            }
            Self::MemoryShort => "try again in a few seconds, or connect to another node",
            Self::Draining => "connect to another node",
            Self::RulesUnknown => "try again, or connect to another node; see: waxwing status",
            Self::Superseded => "send the request on the newer attachment",
            Self::SessionNotHere(_) => {
                "send the request to the node that the session is attached to, after its welcome"
            }
            _ => "",
        }
    }

    /// The limit that caused the error, as it is named in the configuration.
    pub const fn limit(&self) -> Option<&'static str> {
        match self {
            Self::Topic(BadTopic::TooLong { .. }) => Some("topic"),
            Self::PayloadTooLarge { .. } => Some("payload"),
            Self::HeadersTooLarge { .. } => Some("headers"),
            Self::TooManySubscriptions { .. } => Some("subscriptions"),
            Self::TooManyPatterns { .. } => Some("patterns"),
            Self::TooManySessions { .. } => Some("sessions"),
            Self::TooManyTopics { .. } => Some("topics"),
            Self::Key(BadKey::KeyTooLong { .. } | BadKey::IdTooLong { .. }) => Some("key"),
            Self::MetadataTooLarge { .. } => Some("metadata"),
            Self::TooManyPresences { .. } => Some("presences"),
            Self::NamespaceFull { .. } => Some("namespace_presences"),
            Self::TooManyWatches { .. } => Some("watches"),
            Self::Quota { limit, .. } | Self::Rate { limit, .. } => Some(limit),
            _ => None,
        }
    }

    /// The message for a key without this right.
    const fn forbidden(right: Right) -> &'static str {
        match right {
            Right::Publish => "this key may not publish to this topic",
            Right::Subscribe => "this key may not subscribe to this topic or pattern",
            Right::Presence => "this key may not see or change this topic's presence",
            Right::Lease => "this key may not hold or see this lease",
            Right::Serve => "this key may not serve this topic",
            Right::Observe => "this key may not observe nodes",
            Right::Admin => "this key may not administer nodes",
        }
    }

    /// Counts the error in the metrics if a limit caused it.
    pub fn count(&self) {
        if let Some(limit) = self.limit() {
            metrics::counter!(names::LIMIT_REJECTIONS, "limit" => limit).increment(1);
        }
    }
}
