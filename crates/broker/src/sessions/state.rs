//! The state of an attachment, shared by its reader, its writer, the session table and the reaper.
//! The first of them to end the attachment sets the reason.

use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering, fence};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use waxwing_base::types::rare_map::RareMap;
use waxwing_base::types::{SessionId, Time, Topic};
use waxwing_config::Limits;
use waxwing_config::limits::LimitsHandle;
use waxwing_presence::Owner;
use waxwing_pubsub::mailbox::{Closed, JoinRuns, Mailbox, MailboxEntry};
use waxwing_replicator::{Update, WatchId};
use waxwing_runtime::supervise::Shutdown;

use crate::auth::admissions::{self, Admissions};
use crate::requests::presence::Page;
use crate::sessions::decisions::AttachmentId;
use crate::sessions::departures::Departure;
use crate::sessions::open::Welcome;
use crate::usage::WatchPermit;
use crate::{Attachment, AuthContext, BrokerError, DisconnectReason, GoAway};

/// Encodes the broker's events for one protocol.
pub trait EventEncoder: Sync {
    /// `None` if the protocol has no welcome.
    fn welcome(&self, welcome: &Welcome) -> Option<Bytes>;
    /// `None` if the protocol has no GOAWAY. The node then disconnects the client when it closes its
    /// ports.
    fn go_away(&self, away: &GoAway) -> Option<Bytes>;
    /// The addresses of the ready nodes. `None` if the protocol has none. Only a protocol with a
    /// `keep_alive` receives them.
    fn endpoints(&self, _addresses: &[String]) -> Option<Bytes> {
        None
    }
    /// A change of a watched topic. `None` if the protocol has no watches.
    fn presence(&self, _update: &Update) -> Option<Bytes> {
        None
    }
    /// Like `presence`, without what the client already has.
    fn short_presence(&self, update: &Update) -> Option<Bytes> {
        self.presence(update)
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
pub(crate) struct ClientInfo {
    /// Its front is the one that the client is connected to.
    pub(crate) auth: AuthContext,
    /// When the client's key expires.
    pub(crate) ends: Option<Time>,
    pub(crate) client: Mutex<Box<str>>,
    pub(crate) address: Box<str>,
    pub(crate) since_ms: u64,
}

impl ClientInfo {
    pub(crate) const fn front(&self) -> &'static str {
        self.auth.front
    }
}

pub(crate) struct AttachmentState {
    pub(crate) id: AttachmentId,
    /// The client for other tasks. The attachment has the same value, so its requests take no lock.
    info: Mutex<Arc<ClientInfo>>,
    /// The client's waiting events and its subscriptions.
    pub(crate) mailbox: Arc<Mailbox>,
    pub(crate) encoder: &'static dyn EventEncoder,
    /// Whether the replicator knows the session.
    pub(crate) is_registered: AtomicBool,
    /// Whether the next subscribe must report a possible gap.
    pub(crate) gap_due: AtomicBool,
    welcomed: AtomicBool,
    receive_only: AtomicBool,
    /// How often the client had received events when `is_quiet` last checked.
    takes: AtomicU32,
    /// Created on first use, because an idle Redis client needs none of it.
    extras: OnceLock<Box<Extras>>,
}

#[derive(Debug, Default)]
pub(crate) struct Extras {
    pub(crate) admissions: Admissions,
    /// The topics whose presence the client watches.
    pub(crate) watches: Mutex<RareMap<Topic, Watch>>,
    pub(crate) departure: Mutex<Departure>,
    /// Set for a page that has brought its own secret.
    pub(crate) page: OnceLock<Box<Mutex<Page>>>,
    /// Set by the client's first request to a group.
    pub(crate) inbox: OnceLock<Box<waxwing_router::Inbox>>,
    /// The digest of the nodes' addresses that the client has received last.
    pub(crate) endpoints: AtomicU32,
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
pub(crate) struct Watch {
    pub(crate) id: WatchId,
    pub(crate) counts_only: bool,
    /// Counts the watch against the namespace's quota, if there is one.
    pub(crate) permit: Option<WatchPermit>,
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
    pub(crate) fn new(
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

    pub(crate) fn session(&self) -> SessionId {
        self.mailbox.session()
    }

    pub(crate) fn extras(&self) -> &Extras {
        self.extras.get_or_init(Box::default)
    }

    /// `None` if `extras` does not exist yet.
    pub(crate) fn endpoints(&self) -> Option<&AtomicU32> {
        self.extras.get().map(|extras| &extras.endpoints)
    }

    pub(crate) fn page(&self) -> Option<MutexGuard<'_, Page>> {
        Some(self.extras.get()?.page.get()?.lock())
    }

    pub(crate) fn admissions(&self) -> &Admissions {
        self.extras.get().map_or(&admissions::NONE, |extras| &extras.admissions)
    }

    /// The topics whose presence the client watches. `None` if `extras` does not exist yet.
    pub(crate) fn watches(&self) -> Option<MutexGuard<'_, RareMap<Topic, Watch>>> {
        self.extras.get().map(|extras| extras.watches.lock())
    }

    /// Removes all watches and returns their ids.
    pub(crate) fn take_watches(&self) -> Vec<WatchId> {
        let Some(mut watches) = self.watches() else { return Vec::new() };
        watches.take_values().map(|watch| watch.id).collect()
    }

    pub(crate) fn info(&self) -> Arc<ClientInfo> {
        self.info.lock().clone()
    }

    pub(crate) fn set_info(&self, info: Arc<ClientInfo>) {
        *self.info.lock() = info;
    }

    /// Ends both sides. The receiver can still take what is in the mailbox. The first reason stays.
    pub(crate) fn end(&self, reason: DisconnectReason) {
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

    pub(crate) fn closed(&self) -> &Shutdown {
        let extras = self.extras();
        let closed = extras.closed.get_or_init(Shutdown::new);
        // `end` finds this token, or this function sees the reason that `end` has set.
        fence(Ordering::SeqCst);
        if extras.reason.get().is_some() {
            closed.cancel();
        }
        closed
    }

    pub(crate) fn reason(&self) -> Option<&DisconnectReason> {
        self.extras.get()?.reason.get()
    }

    pub(crate) fn set_attached(&self, epoch: u64, linger: Duration) {
        let attached = Attached { epoch, linger };
        if attached != Attached::NEW {
            let _ = self.extras().attached.set(attached);
        }
    }

    /// The session as an owner of presences. Call this after the welcome.
    pub(crate) fn owner(&self) -> Owner {
        let attached = self.extras.get().and_then(|extras| extras.attached.get());
        let Attached { epoch, linger } = attached.copied().unwrap_or(Attached::NEW);
        Owner { session: self.session(), epoch, linger }
    }

    pub(crate) fn set_welcomed(&self) {
        self.welcomed.store(true, Ordering::Release);
    }

    pub(crate) fn is_welcomed(&self) -> bool {
        self.welcomed.load(Ordering::Acquire)
    }

    pub(crate) fn set_receive_only(&self) {
        self.receive_only.store(true, Ordering::Release);
    }

    /// Whether the client has received everything, and nothing since the last call. Returns `false`
    /// before the client's first event, which must be a welcome or a reply.
    pub(crate) fn is_quiet(&self) -> bool {
        self.mailbox
            .takes_if_idle()
            .is_some_and(|takes| takes > 0 && self.takes.swap(takes, Ordering::Relaxed) == takes)
    }

    pub(crate) fn check_not_superseded(&self) -> Result<(), BrokerError> {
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
        take: &mut dyn FnMut(MailboxEntry),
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
        take: &mut dyn FnMut(MailboxEntry),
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
    pub(crate) state: Arc<AttachmentState>,
    pub(crate) limits: LimitsHandle,
}

impl EventReceiver {
    /// Returns one or more complete messages in the front's encoding. After the attachment has
    /// ended, it returns the rest of the mailbox and then `Err`.
    pub fn poll_take(
        &mut self,
        cx: &mut Context<'_>,
        bytes_max: usize,
        join: JoinRuns,
    ) -> Poll<Result<Bytes, DisconnectReason>> {
        match ready!(self.state.mailbox.poll_take(cx, bytes_max, join)) {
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
        take: &mut dyn FnMut(MailboxEntry),
    ) -> Poll<Result<(), DisconnectReason>> {
        self.state.poll_entries(&self.limits, cx, bytes_max, take)
    }

    pub fn mailbox(&self) -> &Mailbox {
        &self.state.mailbox
    }

    /// See `Mailbox::note_awake`.
    pub fn note_awake(&self) -> bool {
        self.state.mailbox.note_awake()
    }

    /// See `Mailbox::note_progress`.
    pub fn note_progress(&self) {
        self.state.mailbox.note_progress();
    }

    /// See `Mailbox::allow_bursts`.
    pub fn allow_bursts(&self) {
        self.state.mailbox.allow_bursts();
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
