//! The side of a mailbox that reads: its writer takes entries, and its session waits for room.

use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::{Bytes, BytesMut};
use smallvec::SmallVec;

use super::entry::run_of;
use super::queue::{Awaited, UNLIMITED};
use super::{Closed, Entry, Mailbox, wake};
use crate::pubsub::Batch;

impl Mailbox {
    /// Takes queued entries and joins them to one buffer of about `bytes_max` bytes. Returns `Err`
    /// if the mailbox is closed and has no more entries.
    pub fn poll_take(&self, cx: &mut Context<'_>, bytes_max: usize) -> Poll<Result<Bytes, Closed>> {
        let mut taken = SmallVec::<[Entry; 16]>::new();
        {
            let mut state = self.state.lock();
            if !state.take(bytes_max, true, &mut |entry| taken.push(entry)) {
                if let Some(closed) = state.closed() {
                    return Poll::Ready(Err(closed.clone()));
                }
                state.sleep(cx);
                return Poll::Pending;
            }
            let waiters = state.ready_waiters();
            drop(state);
            waiters.into_iter().for_each(Waker::wake);
        }
        // Encode without the lock. The first subscriber encodes a batch, and the others share the
        // bytes.
        if taken.len() == 1 {
            return Poll::Ready(Ok(run_of(&taken[0])));
        }
        let runs: SmallVec<[Bytes; 16]> = taken.iter().map(run_of).collect();
        let mut joined = BytesMut::with_capacity(runs.iter().map(Bytes::len).sum());
        runs.iter().for_each(|run| joined.extend_from_slice(run));
        Poll::Ready(Ok(joined.freeze()))
    }

    /// Passes about `bytes_max` bytes of entries to `take`. Links use it and call `register`
    /// before.
    pub fn take_entries(&self, bytes_max: usize, take: &mut dyn FnMut(Entry)) {
        let mut state = self.state.lock();
        if state.take(bytes_max, false, take) {
            let waiters = state.ready_waiters();
            drop(state);
            waiters.into_iter().for_each(Waker::wake);
        }
    }

    /// Takes a batch if nothing else waits. This is much faster than `take_entries`. `None` doesn't
    /// mean that the mailbox is empty.
    #[inline]
    pub fn take_only_batch(&self) -> Option<Arc<Batch>> {
        self.state.lock().take_only_batch()
    }

    /// Frees `cost` bytes of a send queue that were taken and are no longer pinned.
    pub fn settle(&self, cost: usize) {
        let mut state = self.state.lock();
        state.settle(cost);
        let waker = state.waker();
        let waiters = state.ready_waiters();
        drop(state);
        wake(waker);
        waiters.into_iter().for_each(Waker::wake);
    }

    /// Like `poll_take`, but passes the entries to `take`.
    pub fn poll_entries(
        &self,
        cx: &Context<'_>,
        bytes_max: usize,
        take: &mut dyn FnMut(Entry),
    ) -> Poll<Result<(), Closed>> {
        let mut state = self.state.lock();
        if !state.take(bytes_max, false, take) {
            if let Some(closed) = state.closed() {
                return Poll::Ready(Err(closed.clone()));
            }
            state.sleep(cx);
            return Poll::Pending;
        }
        let waiters = state.ready_waiters();
        drop(state);
        waiters.into_iter().for_each(Waker::wake);
        Poll::Ready(Ok(()))
    }

    /// Stores the waker for the next push. Taking entries removes it.
    pub fn register(&self, cx: &Context<'_>) {
        self.state.lock().sleep(cx);
    }

    /// Number of calls that took entries. `None` if the writer can take another entry now, or if
    /// the mailbox is closed.
    pub fn takes_if_idle(&self) -> Option<u32> {
        self.state.lock().takes_if_idle()
    }

    /// Whether the session may cause one more reply.
    pub fn has_room(&self) -> bool {
        self.state.lock().has_room()
    }

    /// Waits until the mailbox has room or is closed. A session awaits this before it reads more
    /// requests, so that replies can't accumulate.
    pub async fn room(&self) {
        self.wait(Awaited::Room).await;
    }

    /// Waits until the mailbox is at most half full or closed. With a soft limit, half of the soft
    /// limit counts.
    pub async fn half_empty(&self) {
        self.wait(Awaited::HalfEmpty).await;
    }

    async fn wait(&self, awaited: Awaited) {
        std::future::poll_fn(|cx| match self.state.lock().wait(awaited, cx) {
            true => Poll::Ready(()),
            false => Poll::Pending,
        })
        .await;
    }

    /// For writers that can't take entries at the moment. Only closing the mailbox wakes them.
    pub fn poll_closed(&self, cx: &Context<'_>) -> Poll<Closed> {
        let mut state = self.state.lock();
        if !state.wait(Awaited::End, cx) {
            return Poll::Pending;
        }
        state.closed().cloned().map_or(Poll::Pending, Poll::Ready)
    }

    /// Allows the writer to take `messages` more messages. Without any call, their number is
    /// unlimited.
    pub fn add_credit(&self, messages: u32) {
        let mut state = self.state.lock();
        let before = if state.credit == UNLIMITED { 0 } else { state.credit };
        state.credit = before.saturating_add(i64::from(messages));
        let waker = state.waker();
        drop(state);
        wake(waker);
    }
}
