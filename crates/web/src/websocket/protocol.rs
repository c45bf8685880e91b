//! The interface between a WebSocket connection and the protocol that its client speaks.
//!
//! Invariant: the connection knows no protocol. It is compiled once for each of them.

use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use waxwing_base::types::Time;
use waxwing_broker::{DisconnectReason, EventReceiver};
use waxwing_pubsub::mailbox::MailboxEntry;
use waxwing_pubsub::web::close_frame;

use super::code;
use crate::client::{Client, Ended};
use crate::entry::with_runs;
use crate::phoenix::{decode_binary, decode_text};
use crate::session::PING;

/// The node pings each client so often, because load balancers close quiet connections.
pub(crate) const PING_INTERVAL: Duration = Duration::from_secs(25);

/// The frames that end a connection. The last one is a close frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LastFrames(pub(crate) Bytes);

pub(crate) trait SocketClient: Send + 'static {
    const PING_INTERVAL: Duration = PING_INTERVAL;

    /// The frames to send after each interval. `silence` is the time since the client's last bytes.
    fn ping(&self, _silence: Duration) -> Bytes {
        PING
    }

    fn note_pong(&self) {}

    /// Whether the client has live parts, or latest values for which it would receive gaps.
    fn may_skip(&self) -> bool {
        false
    }

    /// Whether the client is one of our scripts, which close a silent connection.
    fn watches_line(&self) -> bool {
        false
    }

    /// Whether the client has shown a valid credential when it connected.
    fn is_known(&self) -> bool {
        false
    }

    /// Handles a complete message without waiting. Its work continues in `poll_progress`.
    fn receive(&mut self, message: &Bytes, is_text: bool) -> Result<(), LastFrames>;

    /// Ready when `take_output` or `take_receiver` may have something new, or `may_receive` has
    /// changed.
    fn poll_progress(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), LastFrames>>;

    /// Ready when no event waits to be published.
    fn poll_published(&mut self, cx: &mut Context<'_>) -> Poll<()>;

    /// Answers that precede everything in the mailbox.
    fn take_output(&mut self) -> Option<Bytes>;

    /// The mailbox of a session that has just been opened.
    fn take_receiver(&mut self) -> Option<EventReceiver>;

    /// The connection reads nothing while this is `false`.
    fn may_receive(&self) -> bool;

    /// Whether the connection stops reading while its output waits for the client.
    fn pauses_while_blocked(&self) -> bool {
        false
    }

    fn has_published(&self) -> bool;

    /// `Err` has the microseconds until the connection may read again.
    fn charge_bytes(&mut self, bytes: usize, now: Time) -> Result<(), u64>;

    /// Calls `send` with the frames of the entries.
    fn encode<R>(&self, entries: &mut [MailboxEntry], send: impl FnOnce(&[&Bytes]) -> R) -> R;

    /// The session has ended. `Ok` means that the connection continues.
    fn ended(&mut self, reason: &DisconnectReason) -> Result<(), LastFrames>;

    /// The protocol's own error for an invalid or too large frame. The close frame follows it.
    fn bad_frame(_message: &str) -> Bytes {
        Bytes::new()
    }

    /// Sends a client without a session to another node.
    fn drained() -> LastFrames;
}

/// Phoenix Channels, also for Supabase and live pages. Long polling uses the same `Client`.
impl SocketClient for Client {
    fn note_pong(&self) {
        self.note_pong();
    }

    fn may_skip(&self) -> bool {
        self.may_skip()
    }

    fn watches_line(&self) -> bool {
        self.watches_line()
    }

    fn is_known(&self) -> bool {
        self.is_known()
    }

    fn receive(&mut self, message: &Bytes, is_text: bool) -> Result<(), LastFrames> {
        let message = if is_text { decode_text(message) } else { decode_binary(message) };
        message
            .map(|message| self.receive(message))
            .map_err(|error| LastFrames(close_frame(code::UNKNOWN_MESSAGE, &error.to_string())))
    }

    fn poll_progress(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), LastFrames>> {
        self.poll_progress(cx).map(Ok)
    }

    fn poll_published(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.poll_published(cx)
    }

    fn take_output(&mut self) -> Option<Bytes> {
        self.take_output()
    }

    fn take_receiver(&mut self) -> Option<EventReceiver> {
        self.take_receiver()
    }

    fn may_receive(&self) -> bool {
        self.may_receive()
    }

    fn has_published(&self) -> bool {
        self.has_published()
    }

    fn charge_bytes(&mut self, bytes: usize, now: Time) -> Result<(), u64> {
        self.charge_bytes(bytes, now)
    }

    fn encode<R>(&self, entries: &mut [MailboxEntry], send: impl FnOnce(&[&Bytes]) -> R) -> R {
        with_runs(entries, self.message_form(), || self.topics(), send)
    }

    fn ended(&mut self, reason: &DisconnectReason) -> Result<(), LastFrames> {
        match self.ended(reason) {
            Ended::Close(code) => Err(LastFrames(close_frame(code, ""))),
            Ended::ChannelsLost => Ok(()),
        }
    }

    fn drained() -> LastFrames {
        LastFrames(close_frame(code::RESTART, ""))
    }
}
