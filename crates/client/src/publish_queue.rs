//! Queues publishes until an attachment sends them, and keeps the callers that wait for answers.
//!
//! Each publish is encoded once, into the frame that carries it. The writer takes a complete frame
//! at a time, so batches grow with the load. Only one attachment, the owner, takes frames. No frame
//! is sent twice.

mod flush;

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::ops::Range;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use super::connect::DEFAULT_FRAME_MAX;
use super::message::{ClientError, Confirm, Outcome, Publish, ServerError};
use super::publish_encoding::{begin_frame, publish_len, put_publish, seal};
use super::session::{AttachmentId, Reply, Request};
use super::unconfirmed::{Unconfirmed, fence, fence_frame, fenced_by};
use flush::{Fences, Flushes};

/// Size limit of a frame. A single publish may exceed it.
const FRAME_BYTES: usize = 256 << 10;

type Answer = oneshot::Sender<Result<Outcome, ClientError>>;

#[derive(Debug)]
pub(crate) struct PublishQueue {
    state: Mutex<State>,
    room: Notify,
    /// A running flush may be complete.
    settled: Notify,
    /// A publish follows the last fence.
    burst: Notify,
}

#[derive(Debug)]
struct State {
    frames: VecDeque<Frame>,
    bytes: usize,
    bytes_max: usize,
    /// The node's limit. A larger frame would end the stream, with the other publishes on it.
    frame_max: usize,
    owner: Option<AttachmentId>,
    /// The owner's writer, while it waits for a frame.
    waker: Option<Waker>,
    waiting: HashMap<u64, Waiting>,
    /// The driver, while it reads only if an answer is pending.
    reader: Option<Waker>,
    /// Number of sent publishes without an answer, by attachment.
    unanswered: BTreeMap<AttachmentId, usize>,
    /// The callers that have received an answer since the last frame.
    answered: usize,
    ids: u64,
    closed: bool,
    /// Size of the last sent frame. New frames start with this capacity.
    size_hint: usize,
    unconfirmed: Unconfirmed,
    fences: Fences,
    flushes: Flushes,
    /// The client has closed with publishes left.
    has_discarded: bool,
}

#[derive(Debug, Default)]
struct Frame {
    bytes: BytesMut,
    /// The id and the place of each publish in this frame that needs an answer.
    ids: Vec<(u64, Range<usize>)>,
    /// The number of the other publishes.
    unconfirmed: u64,
}

#[derive(Debug)]
struct Waiting {
    answer: Answer,
    taken_by: Option<AttachmentId>,
    /// The number of earlier publishes with `Confirm::None`.
    follows: u64,
}

/// The result of queueing a publish.
#[derive(Debug)]
pub(crate) enum Queued {
    Sent,
    Awaits(u64, oneshot::Receiver<Result<Outcome, ClientError>>),
    Full,
}

impl PublishQueue {
    pub(crate) fn new(bytes_max: usize) -> Self {
        let state = State {
            frames: VecDeque::new(),
            bytes: 0,
            bytes_max,
            frame_max: DEFAULT_FRAME_MAX,
            owner: None,
            waker: None,
            waiting: HashMap::new(),
            reader: None,
            unanswered: BTreeMap::new(),
            answered: 0,
            ids: 1,
            closed: false,
            size_hint: 0,
            unconfirmed: Unconfirmed::default(),
            fences: Fences::default(),
            flushes: Flushes::default(),
            has_discarded: false,
        };
        Self {
            state: Mutex::new(state),
            room: Notify::new(),
            settled: Notify::new(),
            burst: Notify::new(),
        }
    }

    pub(crate) const fn attempt(&self) -> Attempt<'_> {
        Attempt { queue: self, id: None }
    }

    /// Queues the publish. `Full` leaves the queue unchanged.
    pub(crate) fn try_push(&self, publish: &Publish<'_>) -> Result<Queued, ClientError> {
        self.try_push_with_key(publish, "")
    }

    fn try_push_with_key(&self, publish: &Publish<'_>, once: &str) -> Result<Queued, ClientError> {
        let mut state = self.state.lock();
        if state.closed {
            return Err(ClientError::Closed);
        }
        let id = if publish.confirm == Confirm::None { 0 } else { state.ids };
        let len = publish_len(publish, once, id);
        if len.total > state.frame_max {
            return Err(ClientError::TooLarge { size: len.total, max: state.frame_max });
        }
        // An empty queue accepts a publish of any size.
        if state.bytes > 0 && state.bytes + len.total > state.bytes_max {
            return Ok(Queued::Full);
        }
        let frame = state.frame_for(len.total);
        let start = frame.bytes.len();
        put_publish(&mut frame.bytes, publish, once, id, len);
        let queued = if id == 0 {
            frame.unconfirmed += 1;
            state.unconfirmed.queued += 1;
            state.flushes.has_later_publish = true;
            Queued::Sent
        } else {
            frame.ids.push((id, start..frame.bytes.len()));
            state.ids += 2;
            let (answer, receiver) = oneshot::channel();
            let follows = state.unconfirmed.queued;
            state.waiting.insert(id, Waiting { answer, taken_by: None, follows });
            Queued::Awaits(id, receiver)
        };
        state.bytes += len.total;
        let reader = if id == 0 { None } else { state.reader.take() };
        let wakers = [state.waker.take(), reader];
        drop(state);
        wakers.into_iter().flatten().for_each(Waker::wake);
        Ok(queued)
    }

    /// Waits for room and queues the publish. `once` is its key, or empty.
    pub(crate) async fn push(
        &self,
        publish: &Publish<'_>,
        once: &str,
    ) -> Result<Queued, ClientError> {
        loop {
            let room = self.room.notified();
            tokio::pin!(room);
            // Registers before the check, so that no notification is missed.
            room.as_mut().enable();
            match self.try_push_with_key(publish, once)? {
                Queued::Full => room.await,
                queued => return Ok(queued),
            }
        }
    }

    /// The next frame as a gRPC message, if `by` is the owner. Other attachments wait and are not
    /// woken.
    pub(crate) fn poll_take(&self, by: AttachmentId, cx: &mut Context<'_>) -> Poll<Bytes> {
        let mut state = self.state.lock();
        if state.owner != Some(by) {
            return Poll::Pending;
        }
        if let Some(messages) = state.take_fence() {
            return Poll::Ready(fence_frame(messages).freeze());
        }
        // Callers that have just received their answers often publish again. If they run first,
        // they share this frame and its system call.
        if !state.frames.is_empty() && std::mem::take(&mut state.answered) > 1 {
            drop(state);
            let _ = pin!(tokio::task::yield_now()).poll(cx);
            return Poll::Pending;
        }
        let Some(frame) = state.frames.pop_front() else {
            state.waker = Some(cx.waker().clone());
            return Poll::Pending;
        };
        for (id, _) in &frame.ids {
            if let Some(waiting) = state.waiting.get_mut(id) {
                waiting.taken_by = Some(by);
                *state.unanswered.entry(by).or_default() += 1;
            }
        }
        if frame.unconfirmed > 0 && state.unfenced() == 0 {
            self.burst.notify_one();
        }
        state.unconfirmed.send(by, frame.unconfirmed);
        state.size_hint = frame.bytes.len();
        state.bytes =
            if state.frames.is_empty() { 0 } else { state.bytes.saturating_sub(frame.bytes.len()) };
        drop(state);
        self.room.notify_waiters();
        Poll::Ready(seal(frame.bytes))
    }

    /// Whether no publishes are queued for `by`. True if `by` is not the owner.
    pub(crate) fn is_empty_for(&self, by: AttachmentId) -> bool {
        let state = self.state.lock();
        state.owner != Some(by) || state.frames.is_empty()
    }

    /// Applies to publishes that are not queued yet.
    pub(crate) fn set_frame_max(&self, frame_max: usize) {
        self.state.lock().frame_max = frame_max;
    }

    /// Wakes no writer. The caller must wake the new owner, and send the returned fence on the
    /// previous one.
    pub(crate) fn set_owner(&self, owner: Option<AttachmentId>) -> Option<(AttachmentId, Request)> {
        let mut state = self.state.lock();
        state.waker = None;
        let previous =
            std::mem::replace(&mut state.owner, owner).filter(|it| Some(*it) != owner)?;
        let (unfenced, sent) = (state.unfenced(), state.unconfirmed.sent);
        (state.fences.last, state.fences.unanswered) = (sent, 0);
        (unfenced > 0).then(|| (previous, fence(sent)))
    }

    /// Passes the reply to the caller that waits for it. Returns false if no publish or fence has
    /// this id.
    pub(crate) fn on_reply(&self, by: AttachmentId, reply: &Reply) -> bool {
        let mut state = self.state.lock();
        if state.flushes.is_running() {
            self.settled.notify_waiters();
        }
        if let Some(messages) = fenced_by(reply.id) {
            state.unconfirmed.confirm(by, messages);
            if state.owner == Some(by) {
                state.fences.unanswered = state.fences.unanswered.saturating_sub(1);
            }
            return true;
        }
        match reply.error.as_ref().filter(|_| reply.id == 0) {
            Some(error) if error.code == "superseded" => state.unconfirmed.superseded = Some(by),
            Some(error) => state.flushes.fail(error),
            None => {}
        }
        let Some(Waiting { answer, taken_by, follows }) = state.waiting.remove(&reply.id) else {
            return false;
        };
        state.unconfirmed.confirm(by, follows);
        state.answered += 1;
        if let Some(by) = taken_by
            && let Some(count) = state.unanswered.get_mut(&by)
        {
            *count -= 1;
        }
        drop(state);
        let result = match (&reply.error, &reply.publish) {
            (Some(error), _) => Err(ClientError::Refused(ServerError::clone(error))),
            (None, Some(published)) => Ok(Outcome::Confirmed(published.clone())),
            (None, None) => Ok(Outcome::Confirmed(super::message::Published::default())),
        };
        // The caller may have stopped waiting.
        let _ = answer.send(result);
        true
    }

    pub(crate) fn unanswered(&self, by: AttachmentId) -> usize {
        self.state.lock().unanswered.get(&by).copied().unwrap_or(0)
    }

    /// Returns `Ready` if a publish or a flush waits. Otherwise wakes `cx` when one does.
    pub(crate) fn poll_waiting(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut state = self.state.lock();
        if !state.waiting.is_empty() || state.flushes.is_running() {
            return Poll::Ready(());
        }
        state.reader = Some(cx.waker().clone());
        Poll::Pending
    }

    /// The node has read the attachment's bye, and so all its publishes.
    pub(crate) fn confirm_all(&self, by: AttachmentId) {
        self.state.lock().unconfirmed.confirm(by, u64::MAX);
        self.settled.notify_waiters();
    }

    /// Handles the end of an attachment. The outcome of its unanswered publishes is unknown.
    /// Returns the number of its unconfirmed publishes with `Confirm::None`.
    pub(crate) fn lost(&self, by: AttachmentId) -> u64 {
        let mut state = self.state.lock();
        if state.owner == Some(by) {
            // Its writer may still run, and must take no frame after this count.
            state.owner = None;
            (state.fences.last, state.fences.unanswered) = (state.unconfirmed.sent, 0);
        }
        let unconfirmed = state.unconfirmed.lose(by);
        let unanswered = state.unanswered.remove(&by).unwrap_or(0) as u64;
        if unconfirmed > 0 || (unanswered > 0 && state.flushes.is_running()) {
            state.flushes.lose(unconfirmed + unanswered);
            self.settled.notify_waiters();
        }
        for (_, waiting) in state.waiting.extract_if(|_, waiting| waiting.taken_by == Some(by)) {
            let _ = waiting.answer.send(Ok(Outcome::Unknown));
        }
        unconfirmed
    }

    /// Closes the queue. The outcome of sent publishes is unknown. Queued publishes fail, because
    /// they were not sent.
    pub(crate) fn close(&self) {
        let mut state = self.state.lock();
        state.closed = true;
        state.has_discarded =
            !state.waiting.is_empty() || state.unconfirmed.settled() < state.unconfirmed.queued;
        self.settled.notify_waiters();
        state.frames.clear();
        state.bytes = 0;
        for (_, waiting) in state.waiting.drain() {
            let result = match waiting.taken_by {
                Some(_) => Ok(Outcome::Unknown),
                None => Err(ClientError::Closed),
            };
            let _ = waiting.answer.send(result);
        }
        drop(state);
        self.room.notify_waiters();
    }

    /// Rejects new publishes. Queued publishes are still sent.
    pub(crate) fn refuse_more(&self) {
        self.state.lock().closed = true;
        self.room.notify_waiters();
    }

    /// The number of publishes with `Confirm::None` after the last confirmed one.
    pub(crate) fn unconfirmed(&self) -> u64 {
        let state = self.state.lock();
        state.unconfirmed.queued - state.unconfirmed.confirmed
    }

    /// The number of publishes with `Confirm::None` that no attachment has taken.
    pub(crate) fn unsent(&self) -> u64 {
        let state = self.state.lock();
        state.unconfirmed.queued - state.unconfirmed.sent
    }

    pub(crate) fn has_queued(&self) -> bool {
        !self.state.lock().frames.is_empty()
    }
}

impl State {
    /// Removes a publish from its frame, unless it was sent.
    fn remove_unsent(&mut self, id: u64) -> Option<Waiting> {
        let (number, at) = self.frames.iter().enumerate().find_map(|(number, frame)| {
            Some((number, frame.ids.binary_search_by_key(&id, |(id, _)| *id).ok()?))
        })?;
        let frame = &mut self.frames[number];
        let (_, place) = frame.ids.remove(at);
        frame.bytes.copy_within(place.end.., place.start);
        frame.bytes.truncate(frame.bytes.len() - place.len());
        for (_, later) in &mut frame.ids[at..] {
            *later = later.start - place.len()..later.end - place.len();
        }
        if frame.ids.is_empty() && frame.unconfirmed == 0 {
            self.frames.remove(number);
        }
        self.bytes = self.bytes.saturating_sub(place.len());
        self.waiting.remove(&id)
    }

    /// The last frame, or a new one if the publish does not fit.
    fn frame_for(&mut self, len: usize) -> &mut Frame {
        let max = FRAME_BYTES.min(self.frame_max);
        if self.frames.back().is_none_or(|last| last.bytes.len() + len > max) {
            let capacity = self.size_hint.clamp(512, FRAME_BYTES).max(len + 16);
            let mut frame = Frame { bytes: BytesMut::with_capacity(capacity), ..Frame::default() };
            begin_frame(&mut frame.bytes);
            self.frames.push_back(frame);
        }
        self.frames.back_mut().expect("the queue has a frame")
    }
}

/// One publish of a caller that waits. Dropping it cancels the publish, unless it was sent.
pub(crate) struct Attempt<'a> {
    queue: &'a PublishQueue,
    /// Set while the publish has no answer.
    id: Option<u64>,
}

impl Attempt<'_> {
    /// `once` is the key of the publish, or empty.
    pub(crate) async fn run(
        &mut self,
        publish: &Publish<'_>,
        once: &str,
    ) -> Result<Outcome, ClientError> {
        let Queued::Awaits(id, answer) = self.queue.push(publish, once).await? else {
            return Ok(Outcome::Sent);
        };
        self.id = Some(id);
        let outcome = answer.await.unwrap_or(Ok(Outcome::Unknown));
        self.id = None;
        outcome
    }

    /// Returns false if a node may have received the unanswered publish.
    pub(crate) fn cancel(&mut self) -> bool {
        let Some(id) = self.id.take() else { return true };
        let mut state = self.queue.state.lock();
        let was_unsent = state.remove_unsent(id).is_some();
        // The writer may wait for an empty queue to send its bye.
        state.waker.take().into_iter().for_each(Waker::wake);
        self.queue.settled.notify_waiters();
        self.queue.room.notify_waiters();
        was_unsent
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        self.cancel();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) const A: AttachmentId = AttachmentId(1);
    pub(super) const B: AttachmentId = AttachmentId(2);

    pub(super) fn push(publish_queue: &PublishQueue, payload: &[u8], confirm: Confirm) -> Queued {
        publish_queue.try_push(&Publish::new("t", payload).confirm(confirm)).unwrap()
    }

    fn receiver(queued: Queued) -> oneshot::Receiver<Result<Outcome, ClientError>> {
        match queued {
            Queued::Awaits(_, answer) => answer,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn take(publish_queue: &PublishQueue, by: AttachmentId) -> Option<Bytes> {
        match publish_queue.poll_take(by, &mut Context::from_waker(Waker::noop())) {
            Poll::Ready(frame) => Some(frame),
            Poll::Pending => None,
        }
    }

    #[test]
    fn abandoned_publishes_leave_their_frame() {
        let [queue, expected] = [(); 2].map(|()| PublishQueue::new(1 << 20));
        let late = Publish::new("t", b"late").confirm(Confirm::Node);
        let attempts = ["", "key", ""].map(|once| {
            let mut attempt = queue.attempt();
            assert!(futures_util::FutureExt::now_or_never(attempt.run(&late, once)).is_none());
            push(&queue, b"kept", Confirm::None);
            push(&expected, b"kept", Confirm::None);
            attempt
        });
        drop(attempts);
        queue.set_owner(Some(A));
        expected.set_owner(Some(A));
        assert_eq!(take(&queue, A).unwrap(), take(&expected, A).unwrap());
        assert_eq!(queue.unanswered(A), 0);
    }

    #[test]
    fn queued_publishes_form_one_frame_for_owner() {
        let publish_queue = PublishQueue::new(1 << 20);
        publish_queue.set_owner(Some(A));
        for _ in 0..100 {
            push(&publish_queue, b"x", Confirm::None);
        }
        assert_eq!(take(&publish_queue, B), None);
        assert!(take(&publish_queue, A).is_some());
        assert_eq!(take(&publish_queue, A), None);
    }

    #[test]
    fn writer_yields_once_after_several_answers() {
        for (answers, yields) in [(1, false), (2, true)] {
            let publish_queue = PublishQueue::new(1 << 20);
            publish_queue.set_owner(Some(A));
            (0..answers).for_each(|_| drop(push(&publish_queue, b"1", Confirm::Node)));
            take(&publish_queue, A);
            for id in (1..).step_by(2).take(answers) {
                publish_queue.on_reply(A, &Reply { id, ..Reply::default() });
            }
            push(&publish_queue, b"2", Confirm::Node);
            let taken = [(); 2].map(|()| take(&publish_queue, A).is_some());
            assert_eq!(taken, [!yields, yields]);
        }
    }

    #[test]
    fn only_single_publish_exceeds_frame_limit() {
        let publish_queue = PublishQueue::new(8 << 20);
        publish_queue.set_owner(Some(A));
        let (small, large) = (vec![0; 100_000], vec![0; 1 << 20]);
        for payload in [&small, &small, &small, &large, &small] {
            push(&publish_queue, payload, Confirm::None);
        }
        let frames: Vec<_> = std::iter::from_fn(|| take(&publish_queue, A))
            .map(|frame| frame.len() / 100_000)
            .collect();
        assert_eq!(frames, [2, 1, 10, 1]);
    }

    #[test]
    fn full_queue_rejects_until_drained() {
        let publish_queue = PublishQueue::new(1_000);
        publish_queue.set_owner(Some(A));
        // An empty queue accepts a publish of any size.
        assert!(matches!(push(&publish_queue, &[0; 5_000], Confirm::None), Queued::Sent));
        assert!(matches!(push(&publish_queue, b"x", Confirm::None), Queued::Full));
        take(&publish_queue, A);
        assert!(matches!(push(&publish_queue, b"x", Confirm::None), Queued::Sent));
    }

    #[test]
    fn lost_attachment_makes_sent_publishes_unknown() {
        let publish_queue = PublishQueue::new(1 << 20);
        publish_queue.set_owner(Some(A));
        let mut taken = receiver(push(&publish_queue, b"1", Confirm::Node));
        take(&publish_queue, A);
        let mut queued = receiver(push(&publish_queue, b"2", Confirm::Cluster));
        assert_eq!(publish_queue.unanswered(A), 1);
        publish_queue.lost(A);
        assert_eq!(taken.try_recv().unwrap(), Ok(Outcome::Unknown));
        assert!(queued.try_recv().is_err());
        assert_eq!(publish_queue.unanswered(A), 0);

        publish_queue.set_owner(Some(B));
        take(&publish_queue, B);
        assert!(publish_queue.on_reply(B, &Reply { id: 3, ..Reply::default() }));
        assert!(!publish_queue.on_reply(B, &Reply { id: 3, ..Reply::default() }));
        assert!(matches!(queued.try_recv().unwrap(), Ok(Outcome::Confirmed(_))));
        assert_eq!(publish_queue.unanswered(B), 0);
    }

    #[test]
    fn closed_queue_ends_pending_publishes() {
        let publish_queue = PublishQueue::new(1 << 20);
        publish_queue.set_owner(Some(A));
        let mut taken = receiver(push(&publish_queue, b"1", Confirm::Node));
        take(&publish_queue, A);
        let mut queued = receiver(push(&publish_queue, b"2", Confirm::Node));
        publish_queue.close();
        assert_eq!(taken.try_recv().unwrap(), Ok(Outcome::Unknown));
        assert_eq!(queued.try_recv().unwrap(), Err(ClientError::Closed));
        assert!(matches!(
            publish_queue.try_push(&Publish::new("t", b"")),
            Err(ClientError::Closed)
        ));
    }
}
