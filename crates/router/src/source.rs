//! What one link sends during one epoch: queued control frames, this node's interest, and the send
//! queue.
//!
//! Invariant: changes of the interest travel only with a round, a ping or a snapshot, because the
//! peer answers each such write.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Waker};

use bytes::Bytes;
use parking_lot::Mutex;
use waxwing_link::{ContentItem, LinkSource};
use waxwing_pubsub::Mailbox;
use waxwing_pubsub::interest::{LocalInterest, Snapshot, SnapshotPart};
use waxwing_pubsub::mailbox::MailboxEntry;
use waxwing_runtime::metrics::names;

use super::codec::{self, Control};
use super::peer::Forwarded;

/// Limit for control frames that wait for one link. Pings detect a dead link long before.
const WAITING_MAX: usize = 1 << 16;
/// Limit for the frames of rounds that wait for one link.
const ROUND_FRAMES_MAX: usize = 1_024;
/// Limit for the changes in one control frame.
const CHANGES_A_FRAME: usize = 4_096;

/// The source of one link. See the module documentation.
pub(super) struct Source {
    state: Mutex<State>,
    interest: Option<Arc<Mutex<LocalInterest>>>,
    send_queue: Option<Arc<Mailbox>>,
    forwarded: Option<Forwarded>,
    all_lost: bool,
}

/// Why the complete interest is sent.
#[derive(Debug, Clone, Copy)]
enum SnapshotReason {
    LinkUp,
    /// The peer requested it, because its copy does not match.
    Requested,
    /// The link is further behind than changes are kept.
    Behind,
}

impl SnapshotReason {
    /// For metrics.
    const fn as_str(self) -> &'static str {
        match self {
            Self::LinkUp => "link_up",
            Self::Requested => "asked",
            Self::Behind => "behind",
        }
    }
}

struct State {
    waiting: VecDeque<Bytes>,
    /// Requests that the peer must answer after it has applied the current interest.
    after_interest: VecDeque<Bytes>,
    /// The newest version of the peer's interest to acknowledge. Older acknowledgements are not
    /// needed.
    applied: Option<u64>,
    /// The version up to which this node's interest was sent, or why a snapshot is due.
    announced: Result<u64, SnapshotReason>,
    /// A round or a ping has requested the changes since `announced`.
    are_changes_due: bool,
    /// The snapshot that is being sent. `announced` is its version.
    snapshot: Option<Box<Snapshot>>,
    waker: Option<Waker>,
    /// The link has ended, and another one uses the send queue.
    retired: bool,
}

impl Source {
    /// For a link that this node dialed. Its content comes from `send_queue`.
    pub(super) fn outgoing(send_queue: Arc<Mailbox>, forwarded: Forwarded) -> Self {
        Self::new(None, Some(send_queue), Some(forwarded), false)
    }

    /// For a link that the peer dialed. It carries this node's interest. `all_lost` declares the
    /// peer's outstanding content lost.
    pub(super) fn incoming(interest: Arc<Mutex<LocalInterest>>, all_lost: bool) -> Self {
        Self::new(Some(interest), None, None, all_lost)
    }

    fn new(
        interest: Option<Arc<Mutex<LocalInterest>>>,
        send_queue: Option<Arc<Mailbox>>,
        forwarded: Option<Forwarded>,
        all_lost: bool,
    ) -> Self {
        let state = State {
            waiting: VecDeque::new(),
            after_interest: VecDeque::new(),
            applied: None,
            announced: Err(SnapshotReason::LinkUp),
            are_changes_due: false,
            snapshot: None,
            waker: None,
            retired: false,
        };
        Self { state: Mutex::new(state), interest, send_queue, forwarded, all_lost }
    }

    /// Queues a control frame. Returns `false` if the link is too far behind.
    pub(super) fn send(&self, control: &Control) -> bool {
        let is_taken = self.queue(codec::control(control));
        self.state.lock().wake();
        is_taken
    }

    /// Like `send`, for an encoded frame. The caller wakes the link.
    pub(super) fn queue(&self, frame: Bytes) -> bool {
        let mut state = self.state.lock();
        let is_taken = state.waiting.len() < WAITING_MAX;
        if is_taken {
            state.waiting.push_back(frame);
        }
        is_taken
    }

    /// Like `queue`, for a frame that follows all changes of the interest so far.
    pub(super) fn queue_after_interest(&self, frame: &Bytes) -> bool {
        let mut state = self.state.lock();
        let is_taken = state.after_interest.len() < ROUND_FRAMES_MAX;
        if is_taken {
            state.after_interest.push_back(frame.clone());
        }
        is_taken
    }

    pub(super) fn send_applied(&self, version: u64) {
        let mut state = self.state.lock();
        state.applied = Some(version);
        state.wake();
    }

    /// Another link takes over the send queue, which must not wake this link any more.
    pub(super) fn retire(&self) {
        self.state.lock().retired = true;
    }

    /// Wakes the link if control frames wait, or if it has not sent this version of the interest.
    pub(super) fn wake_if_behind(&self, version: u64) {
        let mut state = self.state.lock();
        let is_announced = state.announced.is_ok_and(|announced| announced >= version);
        let has_frames = !state.waiting.is_empty() || !state.after_interest.is_empty();
        state.are_changes_due |= self.interest.is_some() && !is_announced;
        if has_frames || state.are_changes_due {
            state.wake();
        }
    }

    /// The version of this node's interest after which the link needs the changes. `None` if it
    /// needs a snapshot.
    pub(super) fn announced(&self) -> Option<u64> {
        self.state.lock().announced.ok()
    }

    /// Sends a new snapshot, because the peer's copy does not match.
    pub(super) fn start_over(&self) {
        let mut state = self.state.lock();
        state.announced = Err(SnapshotReason::Requested);
        state.snapshot = None;
        state.wake();
    }
}

impl State {
    fn wake(&mut self) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }

    /// Returns the next control frame with interest, if there is one.
    fn next_interest(&mut self, interest: &Mutex<LocalInterest>) -> Option<Bytes> {
        loop {
            if let Some(snapshot) = &mut self.snapshot {
                let part = interest.lock().next_part(snapshot, CHANGES_A_FRAME);
                let Some(SnapshotPart { version, first, last, changes }) = part else {
                    self.snapshot = None;
                    self.announced = Err(SnapshotReason::Behind);
                    continue;
                };
                if last.is_some() {
                    self.snapshot = None;
                }
                let part = Control::SnapshotPart { version, first, last, changes };
                return Some(codec::control(&part));
            }
            let changes = self.announced.and_then(|from| {
                let changes = interest.lock().changes_since(from, CHANGES_A_FRAME);
                changes.map(|changes| (from, changes)).ok_or(SnapshotReason::Behind)
            });
            match changes {
                Ok((_, changes)) if changes.is_empty() => return None,
                Ok((from, changes)) => {
                    self.announced = Ok(from + changes.len() as u64);
                    return Some(codec::control(&Control::Changes { from, changes }));
                }
                Err(why) => {
                    metrics::counter!(names::INTEREST_SNAPSHOTS, "reason" => why.as_str())
                        .increment(1);
                    let snapshot = interest.lock().snapshot();
                    self.announced = Ok(snapshot.version());
                    self.snapshot = Some(Box::new(snapshot));
                }
            }
        }
    }
}

impl LinkSource for Source {
    fn take_control(&self, out: &mut Vec<Bytes>, bytes_max: usize) {
        let mut state = self.state.lock();
        let mut bytes = 0;
        let mut put = |frame: Bytes| {
            bytes += frame.len();
            out.push(frame);
            bytes < bytes_max
        };
        if let Some(version) = state.applied.take() {
            put(codec::control(&Control::Applied { version }));
        }
        while let Some(frame) = state.waiting.pop_front() {
            if !put(frame) {
                return;
            }
        }
        let has_snapshot = state.snapshot.is_some() || state.announced.is_err();
        state.are_changes_due |= has_snapshot || !state.after_interest.is_empty();
        if let Some(interest) = self.interest.as_ref().filter(|_| state.are_changes_due) {
            while let Some(frame) =
                state.next_interest(interest).or_else(|| state.after_interest.pop_front())
            {
                if !put(frame) {
                    return;
                }
            }
        }
        state.are_changes_due = false;
    }

    fn take_content(&self, out: &mut Vec<ContentItem>, bytes_max: usize) {
        let Some(send_queue) = &self.send_queue else { return };
        let mut entries = smallvec::SmallVec::<MailboxEntry, 32>::new();
        send_queue.take_entries(bytes_max, &mut |entry| entries.push(entry));
        let mut messages = 0;
        for entry in &entries {
            let mut cost = entry.cost();
            match entry {
                MailboxEntry::Batch(batch) => messages += u64::from(batch.count()),
                // The peer acknowledges these late, so neither publishers nor a drain wait for it.
                MailboxEntry::Marker(_) | MailboxEntry::InterestBarrier(_) => {
                    send_queue.settle(std::mem::take(&mut cost));
                }
                MailboxEntry::Gap(_) | MailboxEntry::Match(_) | MailboxEntry::Event(_) => {}
            }
            out.push(ContentItem { bytes: codec::item(entry), cost });
        }
        if let Some(forwarded) = self.forwarded.as_ref().filter(|_| messages > 0) {
            forwarded.peer.increment(messages);
            forwarded.all.fetch_add(messages, Ordering::Relaxed);
        }
    }

    fn released(&self, cost: usize) {
        if let Some(send_queue) = &self.send_queue {
            send_queue.settle(cost);
        }
    }

    fn summary(&self, item: &Bytes) -> Bytes {
        codec::summary(item)
    }

    fn all_lost(&self) -> bool {
        self.all_lost
    }

    fn ping(&self) -> Bytes {
        self.interest.as_ref().map_or_else(Bytes::new, |interest| {
            self.state.lock().are_changes_due = true;
            let interest = interest.lock();
            codec::ping(interest.version(), interest.digest())
        })
    }

    fn register(&self, cx: &mut Context<'_>) {
        let mut state = self.state.lock();
        if !state.waker.as_ref().is_some_and(|waker| waker.will_wake(cx.waker())) {
            state.waker = Some(cx.waker().clone());
        }
        // Under the lock, because a source that is being retired could otherwise replace its
        // successor's waker.
        if let Some(send_queue) = self.send_queue.as_ref().filter(|_| !state.retired) {
            send_queue.register(cx);
        }
    }
}

#[cfg(test)]
mod tests {
    use waxwing_pubsub::interest::Subject;

    use super::*;

    #[test]
    fn changes_of_interest_wait_for_round_or_ping() {
        let interest = Arc::<Mutex<LocalInterest>>::default();
        let source = Source::incoming(interest.clone(), false);
        let frames = || {
            let mut frames = Vec::new();
            source.take_control(&mut frames, usize::MAX);
            frames.len()
        };
        assert_eq!(frames(), 1, "the snapshot");
        for hash in [1, 2] {
            interest.lock().add(Subject::Topic(hash));
            source.send(&Control::Delivered { ticket: 1, subscriptions: 1 });
            assert_eq!(frames(), 1, "only the answer");
            let version = interest.lock().version();
            if hash == 1 {
                source.wake_if_behind(version)
            } else {
                drop(source.ping())
            }
            assert_eq!(frames(), 1, "the change");
        }
    }
}
