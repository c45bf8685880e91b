//! WebSockets of all protocols.
//!
//! - `upgrade` checks the HTTP request, and turns its connection into a WebSocket.
//! - `connection` is the task of a WebSocket. It reads messages and passes them to its client.
//! - `protocol` defines such a client.
//! - `output` writes answers and messages, and `sizes` announces large ones.
//! - `line` notices a slow line, and `pacer` lets the mailbox skip for it.
//!
//! Invariants:
//!
//! - An idle connection has no buffers.
//! - No connection is closed with code 1000, after which clients don't connect again.
//! - Every end of a connection starts the linger of its session. Only a leave by the client ends
//!   its presences at once.

mod alarms;
mod connection;
mod line;
mod output;
mod pacer;
mod protocol;
mod sizes;
mod upgrade;

pub(crate) use alarms::Alarms;
pub(super) use protocol::{LastFrames, PING_INTERVAL, SocketClient};
pub(super) use upgrade::{upgrade, upgrade_phoenix};

/// Codes with which the node closes a WebSocket.
mod code {
    /// The client broke the WebSocket protocol, or answers no pings.
    pub(super) const PROTOCOL: u16 = 1002;
    pub(super) const NOT_UTF8: u16 = 1007;
    pub(super) const TOO_LARGE: u16 = 1009;
    /// A message is not part of the Phoenix protocol.
    pub(super) const UNKNOWN_MESSAGE: u16 = 1011;
    /// The node drains or stops.
    pub(super) const RESTART: u16 = 1012;
}
