//! Decides when the owner sends a fence, and completes the calls of `flush`.
//!
//! Invariant: each loss or refusal fails the flushes that are running, and the next one unless they
//! cover all earlier publishes.

use std::collections::BTreeMap;
use std::task::Waker;

use super::{PublishQueue, State};
use crate::message::{ClientError, ServerError};
use crate::unconfirmed::{FENCE_DELAY, FENCE_EVERY, loss_text};

/// Limit of unanswered fences, apart from those of flushes. A client with a full event queue reads
/// no replies, and the node stops reading when too many of them wait.
const FENCES_MAX: usize = 32;
const UNKNOWN: &str = "outcome_unknown";

#[derive(Debug, Default)]
pub(super) struct Fences {
    /// The number of publishes before the last fence.
    pub(super) last: u64,
    /// A fence follows each frame until `last` has reached this.
    wanted: u64,
    /// The number of the owner's fences without a reply.
    pub(super) unanswered: usize,
}

#[derive(Debug, Default)]
pub(super) struct Flushes {
    /// The failure of each running flush, by its number.
    running: BTreeMap<u64, Option<ServerError>>,
    next: Option<ServerError>,
    /// A publish has followed the start of the newest flush.
    pub(super) has_later_publish: bool,
}

impl Flushes {
    pub(super) fn is_running(&self) -> bool {
        !self.running.is_empty()
    }

    /// Keeps the first error, but prefers a loss to a refusal.
    pub(super) fn fail(&mut self, error: &ServerError) {
        let next = (self.running.is_empty() || self.has_later_publish).then_some(&mut self.next);
        for failure in self.running.values_mut().chain(next) {
            if failure.is_none() || error.code == UNKNOWN {
                *failure = Some(error.clone());
            }
        }
    }

    pub(super) fn lose(&mut self, count: u64) {
        let hint = "publish them again if that is safe".to_owned();
        self.fail(&ServerError { code: UNKNOWN.to_owned(), message: loss_text(count), hint });
    }
}

/// A running flush. If its caller stops waiting, another flush receives its failure.
struct Running<'a>(&'a PublishQueue, u64);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        let flushes = &mut self.0.state.lock().flushes;
        if let Some(Some(error)) = flushes.running.remove(&self.1) {
            flushes.fail(&error);
        }
    }
}

impl State {
    /// The number of sent publishes that neither a fence nor a confirmation has followed.
    pub(super) fn unfenced(&self) -> u64 {
        self.unconfirmed.sent - self.fences.last.max(self.unconfirmed.settled())
    }

    /// Returns the number of sent publishes if a fence is due.
    pub(super) fn take_fence(&mut self) -> Option<u64> {
        let (unfenced, fences) = (self.unfenced(), &mut self.fences);
        let is_due = (unfenced > 0 && fences.last < fences.wanted)
            || (unfenced >= FENCE_EVERY && fences.unanswered < FENCES_MAX);
        is_due.then(|| {
            fences.unanswered += 1;
            fences.last = self.unconfirmed.sent;
            fences.last
        })
    }

    fn request_fence(&mut self) {
        self.fences.wanted = self.unconfirmed.queued;
        self.waker.take().into_iter().for_each(Waker::wake);
    }
}

impl PublishQueue {
    pub(crate) async fn flush(&self) -> Result<(), ClientError> {
        let (running, end, ids) = {
            let state = &mut *self.state.lock();
            if state.closed {
                return Err(ClientError::Closed);
            }
            let Flushes { running, next, has_later_publish } = &mut state.flushes;
            *has_later_publish = false;
            let number = running.last_key_value().map_or(0, |(last, _)| last + 1);
            running.insert(number, next.take());
            state.request_fence();
            state.reader.take().into_iter().for_each(Waker::wake);
            (Running(self, number), state.unconfirmed.queued, state.ids)
        };
        loop {
            let settled = self.settled.notified();
            {
                let mut state = self.state.lock();
                let is_done =
                    state.unconfirmed.settled() >= end && state.waiting.keys().all(|id| *id >= ids);
                if is_done || state.has_discarded {
                    return match state.flushes.running.insert(running.1, None).flatten() {
                        Some(error) => Err(error.into()),
                        None if state.has_discarded => Err(ClientError::Closed),
                        None => Ok(()),
                    };
                }
            }
            settled.await;
        }
    }

    /// Confirms the last publishes of a client that has gone quiet. Never returns.
    pub(crate) async fn fence_bursts(&self) {
        loop {
            if self.state.lock().unfenced() == 0 {
                self.burst.notified().await;
            }
            tokio::time::sleep(FENCE_DELAY).await;
            let mut state = self.state.lock();
            if state.fences.unanswered < FENCES_MAX {
                state.request_fence();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt as _;

    use super::super::tests::{A, B, push, take};
    use super::*;
    use crate::Confirm;
    use crate::session::{AttachmentId, Reply, Request};
    use crate::unconfirmed::{fence, fence_frame};

    fn send(queue: &PublishQueue, by: AttachmentId, count: usize) {
        queue.set_owner(Some(by));
        for _ in 0..count {
            push(queue, b"x", Confirm::None);
        }
        take(queue, by).unwrap();
    }

    fn answer_fence(queue: &PublishQueue, by: AttachmentId, messages: u64) {
        let Request::Unwatch { id, .. } = fence(messages) else { panic!() };
        assert!(queue.on_reply(by, &Reply { id, ..Reply::default() }));
    }

    fn refuse(queue: &PublishQueue, code: &str) {
        let error =
            ServerError { code: code.to_owned(), message: String::new(), hint: String::new() };
        assert!(!queue.on_reply(A, &Reply { error: Some(error), ..Reply::default() }));
    }

    fn outcome(flush: impl Future<Output = Result<(), ClientError>>) -> String {
        match flush.now_or_never() {
            None => "waits".to_owned(),
            Some(Ok(())) => "ok".to_owned(),
            Some(Err(ClientError::Refused(error))) => error.code,
            Some(Err(error)) => error.to_string(),
        }
    }

    #[test]
    fn loss_spares_confirmed_and_queued_publishes() {
        let queue = PublishQueue::new(1 << 20);
        send(&queue, A, 5);
        push(&queue, b"x", Confirm::Node);
        send(&queue, A, 3);
        queue.on_reply(A, &Reply { id: 1, ..Reply::default() });
        push(&queue, b"x", Confirm::None);
        assert_eq!(queue.lost(A), 3);
        assert_eq!(outcome(queue.flush()), "waits");
        send(&queue, B, 0);
        assert_eq!(take(&queue, B).unwrap(), fence_frame(9));
        answer_fence(&queue, B, 9);
        assert_eq!([outcome(queue.flush()), outcome(queue.flush())], [UNKNOWN, "ok"]);
    }

    #[test]
    fn flush_waits_for_both_nodes_of_move() {
        let queue = PublishQueue::new(1 << 20);
        send(&queue, A, 2);
        assert_eq!(queue.set_owner(None), Some((A, fence(2))));
        send(&queue, B, 1);
        let mut flush = pin!(queue.flush());
        answer_fence(&queue, B, 3);
        assert_eq!(outcome(&mut flush), "waits");
        answer_fence(&queue, A, 2);
        assert_eq!((&*outcome(flush), queue.lost(A)), ("ok", 0));
    }

    #[test]
    fn refusal_fails_only_running_flushes() {
        for (code, lost, expected) in [("rate", 0, "rate"), ("superseded", 2, UNKNOWN)] {
            let queue = PublishQueue::new(1 << 20);
            send(&queue, A, 2);
            let mut flushes = [pin!(queue.flush()), pin!(queue.flush())];
            assert_eq!(flushes.each_mut().map(outcome), ["waits"; 2]);
            refuse(&queue, code);
            answer_fence(&queue, A, 2);
            assert_eq!(queue.lost(A), lost);
            assert_eq!(flushes.map(outcome), [expected; 2]);
            assert_eq!(outcome(queue.flush()), "ok");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn quiet_client_sends_one_fence() {
        let queue = PublishQueue::new(1 << 20);
        let mut timer = pin!(queue.fence_bursts());
        assert_eq!(timer.as_mut().now_or_never(), None);
        send(&queue, A, 2);
        assert_eq!(take(&queue, A), None);
        for expected in [Some(fence_frame(2).freeze()), None] {
            tokio::time::timeout(2 * FENCE_DELAY, &mut timer).await.unwrap_err();
            assert_eq!(take(&queue, A), expected);
        }
    }
}
