//! Counts messages that get no reply: publishes with `Confirm::None`, and responses.
//!
//! Invariant: the reply to a later request confirms each sent message, or the client reports it
//! once. A *fence* is such a request that changes nothing.

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use parking_lot::Mutex;

use crate::codec::put_request;
use crate::session::{AttachmentId, Request};

/// A fence follows after this many messages, or after this time.
pub(crate) const FENCE_EVERY: u64 = 256;
pub(crate) const FENCE_DELAY: Duration = Duration::from_millis(500);
/// The id of a fence is this plus the number of messages before it.
pub(crate) const FENCE_IDS: u64 = 1 << 62;
/// No client watches this topic, so its unwatch changes nothing.
pub(crate) const PING_TOPIC: &str = "_waxwing_ping";

pub(crate) fn fence(messages: u64) -> Request {
    Request::Unwatch { id: FENCE_IDS + messages, topic: PING_TOPIC.to_owned() }
}

pub(crate) fn fence_frame(messages: u64) -> BytesMut {
    let mut frame = BytesMut::new();
    put_request(&mut frame, fence(messages));
    frame
}

/// The number of messages before the fence with this id. `None`: the request was no fence.
pub(crate) const fn fenced_by(id: u64) -> Option<u64> {
    id.checked_sub(FENCE_IDS)
}

pub(crate) fn loss_text(count: u64) -> String {
    format!("a connection ended with up to {count} messages that may not have reached a node")
}

type Callback = Arc<dyn Fn(usize) + Send + Sync>;

/// Reports possible losses to the log and to the application. Clones share the callback.
#[derive(Clone, Default)]
pub(crate) struct Reporter(Arc<Mutex<Option<Callback>>>);

impl std::fmt::Debug for Reporter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Reporter").finish_non_exhaustive()
    }
}

impl Reporter {
    pub(crate) fn set(&self, callback: Callback) {
        *self.0.lock() = Some(callback);
    }

    /// The caller must hold no lock, because the callback may use the client.
    pub(crate) fn report(&self, count: u64) {
        if count == 0 {
            return;
        }
        tracing::warn!("{}", loss_text(count));
        let callback = self.0.lock().clone();
        if let Some(callback) = callback {
            // The panic hook reports a panic.
            let _ = catch_unwind(AssertUnwindSafe(|| callback(count as usize)));
        }
    }
}

/// The publishes of a session that get no reply. They have consecutive numbers from 0.
#[derive(Debug, Default)]
pub(crate) struct Unconfirmed {
    pub(crate) queued: u64,
    pub(crate) sent: u64,
    /// The end of the last confirmed range.
    pub(crate) confirmed: u64,
    /// Sent publishes that are neither confirmed nor reported, oldest first.
    open: Vec<(AttachmentId, Range<u64>)>,
    /// The node discards the publishes of this attachment, so its replies confirm nothing.
    pub(crate) superseded: Option<AttachmentId>,
}

impl Unconfirmed {
    pub(crate) fn send(&mut self, by: AttachmentId, count: u64) {
        let new = self.sent..self.sent + count;
        self.sent = new.end;
        match self.open.last_mut() {
            _ if count == 0 => {}
            Some((last, range)) if *last == by && range.end == new.start => range.end = new.end,
            _ => self.open.push((by, new)),
        }
    }

    /// The node has the attachment's publishes below `end`.
    pub(crate) fn confirm(&mut self, by: AttachmentId, end: u64) {
        self.open.retain_mut(|(sender, range)| {
            if *sender == by && self.superseded != Some(by) && range.start < end {
                range.start = end.min(range.end);
                self.confirmed = self.confirmed.max(range.start);
            }
            range.start < range.end
        });
    }

    /// Removes the publishes of an attachment that has ended, and returns their number.
    pub(crate) fn lose(&mut self, by: AttachmentId) -> u64 {
        let lost = self.open.extract_if(.., |(sender, _)| *sender == by);
        lost.map(|(_, range)| range.end - range.start).sum()
    }

    /// All publishes below this number are confirmed or reported.
    pub(crate) fn settled(&self) -> u64 {
        self.open.first().map_or(self.sent, |(_, range)| range.start)
    }
}
