//! Calls: requests between members, on connections of their own, so that they do not wait behind
//! messages.
//!
//! A connection starts with the same handshake as a link, and with the same limits for
//! unauthenticated callers. The setting `calls` in the proof tells the two apart. Each call is then
//! one HTTP/2 request from the dialer to the acceptor. The first call opens the connection. It
//! lasts until it breaks or one of the two incarnations is outdated. This module does not interpret
//! payloads.
//!
//! Each kind of call has a connection of its own. Calls of Raft therefore never wait behind the
//! large ones of history.
//!
//! Invariant: a connection and its calls fail if no byte arrives for as long as a link may be
//! silent. The acceptor reports the progress of a large request, so a slow path is no failure.

mod client;
pub(super) mod relay;
mod server;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;

pub(super) use client::call;
pub(super) use server::CallService;

use waxwing_base::types::{Incarnation, NodeName};

use super::links::LinksInner;
use super::session::Credentials;
use client::PeerConnection;

/// Setting in the proof. Its value is the version of the call protocol.
const SETTING: (&str, &str) = ("calls", "1");

const SERVICE_NAME: &str = "waxwing.peer.v1.Calls";
const GREET_PATH: &str = "/waxwing.peer.v1.Calls/Greet";
const RELAY_PATH: &str = "/waxwing.peer.v1.Calls/Relay";

/// The subject of a call. Each kind has its own handler and connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CallKind {
    /// The Raft group.
    Control,
    /// Logs of topics.
    History,
    /// What operators want to know of all nodes.
    Status,
    /// Confirmations that a user is removed.
    Removal,
}

impl CallKind {
    const ALL: [Self; 4] = [Self::Control, Self::History, Self::Status, Self::Removal];

    const fn path(self) -> &'static str {
        match self {
            Self::Control => "/waxwing.peer.v1.Calls/Call",
            Self::History => "/waxwing.peer.v1.Calls/History",
            Self::Status => "/waxwing.peer.v1.Calls/Status",
            Self::Removal => "/waxwing.peer.v1.Calls/Removal",
        }
    }
}

/// Answers calls. The caller is authenticated, and its incarnation is current.
pub trait CallHandler: Send + Sync + 'static {
    fn answer(
        &self,
        from: NodeName,
        incarnation: Incarnation,
        payload: Bytes,
    ) -> BoxFuture<'_, Bytes>;
}

/// Why a call has no answer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The request was not sent.
    #[error("{0}")]
    NotSent(String),
    /// The request may have arrived.
    #[error("{0}")]
    NoAnswer(String),
    /// The member has not processed the call.
    #[error("the member's version does not know this call")]
    Unsupported,
}

/// State of incoming and outgoing calls.
#[derive(Default)]
pub(super) struct Calls {
    /// Indexed by `CallKind`.
    handlers: [OnceLock<Arc<dyn CallHandler>>; CallKind::ALL.len()],
    connections: Mutex<BTreeMap<(NodeName, CallKind), PeerConnection>>,
}

impl fmt::Debug for Calls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Calls").finish_non_exhaustive()
    }
}

impl Calls {
    pub(super) fn answer_with(&self, kind: CallKind, handler: Arc<dyn CallHandler>) {
        let _ = self.handlers[kind as usize].set(handler);
    }

    /// Ends the pause after a failed dial, so that a ready node reaches a peer whose link is up.
    pub(super) fn end_pause(&self, peer: &NodeName) {
        self.connections.lock().retain(|(name, _), it| name != peer || !it.has_failed());
    }

    fn handler(&self, kind: CallKind) -> Option<&Arc<dyn CallHandler>> {
        self.handlers[kind as usize].get()
    }
}

/// This node's credentials, with the setting for calls.
fn credentials(shared: &LinksInner) -> Arc<Credentials> {
    let settings = BTreeMap::from([(SETTING.0.to_owned(), SETTING.1.to_owned())]);
    Arc::new(Credentials { settings, ..(*shared.credentials()).clone() })
}
