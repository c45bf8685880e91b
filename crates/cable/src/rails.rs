//! The calls that run Rails' connection and channel classes, and their answers.
//!
//! Rails keeps nothing between calls. Each answer has the changed instance variables as a *state*,
//! and the node sends that with the next call.
//!
//! Invariant: the gem encrypts each state. Only a `Handshake` has cookies as plain text, and its
//! debug output omits them.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// The command of a call to Rails.
#[derive(Debug, Serialize)]
#[serde(tag = "command", rename_all = "lowercase")]
pub enum Request {
    /// Runs no class. The answer shows that Rails is up.
    Probe,
    Connect(Box<Handshake>),
    Subscribe {
        identifier: Arc<str>,
    },
    /// An action of the page.
    Message {
        identifier: Arc<str>,
        data: String,
    },
    /// Runs the channel's timer with this index.
    Tick {
        identifier: Arc<str>,
        timer: usize,
    },
    Unsubscribe {
        identifier: Arc<str>,
    },
}

/// The HTTP request that has opened a socket.
#[derive(Default, Serialize)]
pub struct Handshake {
    /// The path and the query.
    pub url: String,
    pub headers: BTreeMap<String, String>,
    pub address: String,
    /// Whether the node itself has received the request over TLS.
    pub secure: bool,
}

/// A request with the states that it needs.
#[derive(Serialize)]
pub(crate) struct Call<'a> {
    #[serde(flatten)]
    pub(crate) request: &'a Request,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) connection: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) state: Option<&'a str>,
}

#[derive(Debug, Default, Deserialize)]
pub struct Answer {
    pub status: Status,
    /// The state of the connection, if it has changed.
    pub(crate) connection: Option<Box<str>>,
    /// The state of the subscription, if it has changed.
    pub(crate) state: Option<Box<str>>,
    /// All streams of the subscription, if they have changed. A connection has at most one, on which
    /// Rails publishes `remote_connections.disconnect`.
    pub(crate) streams: Option<Vec<Arc<str>>>,
    /// The period of each timer in milliseconds, if they have changed.
    pub(crate) timers: Option<Vec<u64>>,
    #[serde(default)]
    pub(crate) frames: Vec<Box<RawValue>>,
    /// The frames of broadcasts to the new streams, which Rails has published before its answer.
    #[serde(default)]
    pub(crate) echoes: Vec<Box<RawValue>>,
    #[serde(default)]
    pub(crate) close: bool,
    /// Whether the class has code for the end of the connection or the subscription.
    #[serde(default)]
    pub(crate) leave: bool,
    /// Whether the application checks more of Turbo's own channel than its signed name.
    #[serde(default)]
    pub(crate) checks_turbo: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    Ok,
    Rejected,
    /// The class has raised an exception, and Rails has logged it.
    Failed,
    /// Rails has not run the call, because it has had no time or no thread for it.
    Again,
    /// The answer is not one of the gem.
    #[default]
    #[serde(other)]
    Invalid,
}

impl Request {
    /// Whether Rails may run it twice.
    pub const fn may_repeat(&self) -> bool {
        !matches!(self, Self::Message { .. } | Self::Tick { .. })
    }

    pub(crate) const fn identifier(&self) -> Option<&Arc<str>> {
        match self {
            Self::Probe | Self::Connect(_) => None,
            Self::Subscribe { identifier }
            | Self::Message { identifier, .. }
            | Self::Tick { identifier, .. }
            | Self::Unsubscribe { identifier } => Some(identifier),
        }
    }
}

impl fmt::Debug for Handshake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Handshake").finish_non_exhaustive()
    }
}
