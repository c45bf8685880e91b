//! The state of an attachment, shared by its reader, its writer, the session table and the reaper.
//! The first of them to end the attachment sets the reason.

use std::collections::HashMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering, fence};
use std::sync::{Arc, OnceLock, Weak};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};

use super::admissions::{self, Admissions};
use super::departures::Departure;
use super::open::Welcome;
use super::sessions::AttachmentId;
use super::usage::WatchPermit;
use super::{Attachment, AuthContext, BrokerError, DisconnectReason, GoAway};
use crate::config::Limits;
use crate::config::limits::LimitsHandle;
use crate::presence::Owner;
use crate::pubsub::DirectWriter;
use crate::pubsub::mailbox::{Closed, Entry, Mailbox};
use crate::replicator::{Update, WatchId};
use crate::supervise::Shutdown;
use crate::types::{SessionId, Time, Topic};

/// Encodes the broker's events for one protocol.
pub trait EventEncoder: Sync {
    /// `None` if the protocol has no welcome.
    fn welcome(&self, welcome: &Welcome) -> Option<Bytes>;
    /// `None` if the protocol has no GOAWAY. The node then disconnects the client when it closes its
    /// ports.
    fn go_away(&self, away: &GoAway) -> Option<Bytes>;
    /// A change of a watched topic. `None` if the protocol has no watches.
    fn presence(&self, _update: &Update) -> Option<Bytes> {
        None
    }
    /// The longest list of presences that a client receives. In a topic with more, it receives
    /// counts.
    fn list_max(&self, _limits: &Limits) -> Option<usize> {
        None
    }
    /// `None` if the protocol needs no keep-alive, or if its front sends it.
    fn keep_alive(&self) -> Option<KeepAlive> {
        None
    }
}

/// What the node sends on a quiet stream. Some proxies close quiet streams, and do not count HTTP/2
/// pings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeepAlive {
    /// An event without content.
    Event(Bytes),
    /// The counts of the watched topics again, for protocols without an empty event.
    Counts,
}

/// A session's client. It is replaced when the client renews its key or token.
#[derive(Debug)]
pub(super) struct ClientInfo {
    /// Its front is the one that the client is connected to.
    pub(super) auth: AuthContext,
    /// When the client's key expires.
    pub(super) ends: Option<Time>,
    pub(super) client: Mutex<Box<str>>,
    pub(super) address: Box<str>,
    pub(super) since_ms: u64,
}

impl ClientInfo {
    pub(super) const fn front(&self) -> &'static str {
        self.auth.front
    }
}

pub(super) struct AttachmentState {
    pub(super) id: AttachmentId,
    /// The client for other tasks. The attachment has the same value, so its requests take no lock.
    info: Mutex<Arc<ClientInfo>>,
    /// The client's waiting events and its subscriptions.
    pub(super) mailbox: Arc<Mailbox>,
    pub(super) encoder: &'static dyn EventEncoder,
    /// Whether the replicator knows the session.
    pub(super) is_registered: AtomicBool,
    /// Whether the next subscribe must report a possible gap.
    pub(super) gap_due: AtomicBool,
    welcomed: AtomicBool,
    receive_only: AtomicBool,
    /// How often the client had received events when `is_quiet` last checked.
    takes: AtomicU32,
    /// Created on first use, because an idle Redis client needs none of it.
    extras: OnceLock<Box<Extras>>,
}

#[derive(Debug, Default)]
pub(super) struct Extras {
    pub(super) admissions: Admissions,
    /// The topics whose presence the client watches.
    pub(super) watches: Mutex<HashMap<Topic, Watch>>,
    pub(super) departure: Mutex<Departure>,
    /// Set shortly before the welcome.
    attached: OnceLock<Attached>,
    /// Cancelled when the attachment ends.
    closed: OnceLock<Shutdown>,
    /// Why the attachment has ended.
    reason: OnceLock<DisconnectReason>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Attached {
    epoch: u64,
    linger: Duration,
}

impl Attached {
    /// A new session that ends with its connection.
    const NEW: Self = Self { epoch: 1, linger: Duration::ZERO };
}

#[derive(Debug)]
pub(super) struct Watch {
    pub(super) id: WatchId,
    pub(super) counts_only: bool,
    /// Counts the watch against the namespace's quota, if there is one.
    pub(super) permit: Option<WatchPermit>,
}

impl fmt::Debug for AttachmentState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AttachmentState")
            .field("id", &self.id)
            .field("session", &self.session())
            .field("ending", &self.reason())
            .finish_non_exhaustive()
    }
}

impl AttachmentState {
    pub(super) fn new(
        id: AttachmentId,
        info: Arc<ClientInfo>,
        mailbox: Arc<Mailbox>,
        encoder: &'static dyn EventEncoder,
    ) -> Self {
        Self {
            id,
            info: Mutex::new(info),
            mailbox,
            encoder,
            is_registered: AtomicBool::new(false),
            gap_due: AtomicBool::new(false),
            welcomed: AtomicBool::new(false),
            receive_only: AtomicBool::new(false),
            takes: AtomicU32::new(0),
            extras: OnceLock::new(),
        }
    }

    pub(super) fn session(&self) -> SessionId {
        self.mailbox.session()
    }

    pub(super) fn extras(&self) -> &Extras {
        self.extras.get_or_init(Box::default)
    }

    pub(super) fn admissions(&self) -> &Admissions {
        self.extras.get().map_or(&admissions::NONE, |extras| &extras.admissions)
    }

    /// The topics whose presence the client watches. `None` if `extras` does not exist yet.
    pub(super) fn watches(&self) -> Option<MutexGuard<'_, HashMap<Topic, Watch>>> {
        self.extras.get().map(|extras| extras.watches.lock())
    }

    /// Removes all watches and returns their ids.
    pub(super) fn take_watches(&self) -> Vec<WatchId> {
        let Some(mut watches) = self.watches() else { return Vec::new() };
        watches.drain().map(|(_, watch)| watch.id).collect()
    }

    pub(super) fn info(&self) -> Arc<ClientInfo> {
        self.info.lock().clone()
    }

    pub(super) fn set_info(&self, info: Arc<ClientInfo>) {
        *self.info.lock() = info;
    }

    /// Ends both sides. The receiver can still take what is in the mailbox. The first reason stays.
    pub(super) fn end(&self, reason: DisconnectReason) {
        let closed = match &reason {
            DisconnectReason::Stalled(_) => Closed::Stalled,
            DisconnectReason::OutputLimit => Closed::Overflow,
            other => Closed::Reason(other.label().to_owned()),
        };
        let extras = self.extras();
        if extras.reason.set(reason).is_ok() {
            self.mailbox.close(closed);
            fence(Ordering::SeqCst);
            if let Some(closed) = extras.closed.get() {
                closed.cancel();
            }
        }
    }

    pub(super) fn closed(&self) -> &Shutdown {
        let extras = self.extras();
        let closed = extras.closed.get_or_init(Shutdown::new);
        // `end` finds this token, or this function sees the reason that `end` has set.
        fence(Ordering::SeqCst);
        if extras.reason.get().is_some() {
            closed.cancel();
        }
        closed
    }

    pub(super) fn reason(&self) -> Option<&DisconnectReason> {
        self.extras.get()?.reason.get()
    }

    pub(super) fn set_attached(&self, epoch: u64, linger: Duration) {
        let attached = Attached { epoch, linger };
        if attached != Attached::NEW {
            let _ = self.extras().attached.set(attached);
        }
    }

    /// The session as an owner of presences. Call this after the welcome.
    pub(super) fn owner(&self) -> Owner {
        let attached = self.extras.get().and_then(|extras| extras.attached.get());
        let Attached { epoch, linger } = attached.copied().unwrap_or(Attached::NEW);
        Owner { session: self.session(), epoch, linger }
    }

    pub(super) fn set_welcomed(&self) {
        self.welcomed.store(true, Ordering::Release);
    }

    pub(super) fn is_welcomed(&self) -> bool {
        self.welcomed.load(Ordering::Acquire)
    }

    pub(super) fn set_receive_only(&self) {
        self.receive_only.store(true, Ordering::Release);
    }

    /// Whether the client has received everything, and nothing since the last call. Returns `false`
    /// before the client's first event, which must be a welcome or a reply.
    pub(super) fn is_quiet(&self) -> bool {
        self.mailbox
            .takes_if_idle()
            .is_some_and(|takes| takes > 0 && self.takes.swap(takes, Ordering::Relaxed) == takes)
    }

    pub(super) fn check_not_superseded(&self) -> Result<(), BrokerError> {
        if self.receive_only.load(Ordering::Acquire) {
            return Err(BrokerError::Superseded);
        }
        Ok(())
    }
}

impl AttachmentState {
    fn poll_entries(
        &self,
        limits: &LimitsHandle,
        cx: &Context<'_>,
        bytes_max: usize,
        take: &mut dyn FnMut(Entry),
    ) -> Poll<Result<(), DisconnectReason>> {
        let taken = ready!(self.mailbox.poll_entries(cx, bytes_max, take));
        Poll::Ready(taken.map_err(|closed| self.ended(limits, closed)))
    }

    fn poll_ended(&self, limits: &LimitsHandle, cx: &Context<'_>) -> Poll<DisconnectReason> {
        self.mailbox.poll_closed(cx).map(|closed| self.ended(limits, closed))
    }

    fn ended(&self, limits: &LimitsHandle, closed: Closed) -> DisconnectReason {
        // The mailbox itself detects a stalled client and too much output.
        self.end(match closed {
            Closed::Stalled => DisconnectReason::Stalled(limits.get().mailbox_stall),
            Closed::Overflow => DisconnectReason::OutputLimit,
            Closed::Reason(reason) => DisconnectReason::ClosedByNode(reason),
        });
        self.reason().cloned().unwrap_or(DisconnectReason::Failed)
    }
}

/// The writing side, for a front whose connection reads and writes in one task. Such a front needs
/// no `EventReceiver`.
impl Attachment {
    /// As `EventReceiver::poll_entries`.
    pub fn poll_entries(
        &self,
        cx: &Context<'_>,
        bytes_max: usize,
        take: &mut dyn FnMut(Entry),
    ) -> Poll<Result<(), DisconnectReason>> {
        self.state.poll_entries(&self.shared.limits, cx, bytes_max, take)
    }

    /// As `EventReceiver::poll_ended`.
    pub fn poll_ended(&self, cx: &Context<'_>) -> Poll<DisconnectReason> {
        self.state.poll_ended(&self.shared.limits, cx)
    }
}

/// The writing side of an attachment. The front's connection takes events from here and sends them.
/// Dropping it ends the attachment.
#[derive(Debug)]
pub struct EventReceiver {
    pub(super) state: Arc<AttachmentState>,
    pub(super) limits: LimitsHandle,
}

impl EventReceiver {
    /// Returns one or more complete messages in the front's encoding. After the attachment has
    /// ended, it returns the rest of the mailbox and then `Err`.
    pub fn poll_take(
        &mut self,
        cx: &mut Context<'_>,
        bytes_max: usize,
    ) -> Poll<Result<Bytes, DisconnectReason>> {
        match ready!(self.state.mailbox.poll_take(cx, bytes_max)) {
            Ok(bytes) => Poll::Ready(Ok(bytes)),
            Err(closed) => Poll::Ready(Err(self.state.ended(&self.limits, closed))),
        }
    }

    /// Like `poll_take`, for a front that encodes each entry itself. `take` must be fast, because
    /// the mailbox is locked meanwhile.
    pub fn poll_entries(
        &mut self,
        cx: &Context<'_>,
        bytes_max: usize,
        take: &mut dyn FnMut(Entry),
    ) -> Poll<Result<(), DisconnectReason>> {
        self.state.poll_entries(&self.limits, cx, bytes_max, take)
    }

    /// Records that this side is awake. It checks the mailbox before it sleeps, so pushes need not
    /// wake it.
    pub fn note_awake(&self) {
        self.state.mailbox.note_awake();
    }

    /// Lets publishers write waiting messages themselves, without waking this side.
    pub fn write_directly(&self, writer: Weak<dyn DirectWriter>) {
        self.state.mailbox.set_direct(writer);
    }

    /// Waits for the end only, whatever the mailbox holds. Use this while the connection accepts no
    /// bytes.
    pub fn poll_ended(&self, cx: &Context<'_>) -> Poll<DisconnectReason> {
        self.state.poll_ended(&self.limits, cx)
    }
}

impl Drop for EventReceiver {
    fn drop(&mut self) {
        self.state.end(DisconnectReason::Lost);
    }
}

#[cfg(test)]
mod tests {
    use super::{AttachmentState, ClientInfo};

    /// A node has very many attachments. The limits are size classes of the allocator, and an `Arc`
    /// adds 16 bytes. `idle_client_fits_into_small_size_classes` explains the 7 bytes.
    #[test]
    fn attachment_fits_into_small_size_classes() {
        assert!(size_of::<AttachmentState>() + 16 + 7 <= 96);
        assert!(size_of::<ClientInfo>() + 16 <= 128);
    }
}
