//! A task of the scheduler, which is also its own waker.
//!
//! Invariant: a task is in at most one run queue, and at most one runner polls it.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicU32, Ordering};
use std::task::{Context, Wake, Waker};

use parking_lot::Mutex;

use super::queues::{Lane, QueueId};
use super::{Shared, turn};

/// Bits of `Task::state`. A task without them sleeps. An ended task stays `RUNNING`.
const WOKEN: u8 = 1;
const RUNNING: u8 = 2;
/// An `input_waker` has woken it.
const FOR_INPUT: u8 = 4;

thread_local! {
    /// The bits for the tasks that this thread wakes.
    static WAKE_BITS: Cell<u8> = const { Cell::new(WOKEN) };
}

pub(super) struct Task {
    pub(super) shared: Arc<Shared>,
    /// Place in `State::tasks`.
    key: u32,
    /// Changes only while the task is `RUNNING`.
    queue: AtomicU32,
    state: AtomicU8,
    /// Its lane, unless an `input_waker` wakes it.
    lane: Lane,
    future: Mutex<Option<Pin<Box<dyn Future<Output = ()> + Send>>>>,
}

impl Task {
    pub(super) fn new(
        shared: Arc<Shared>,
        key: usize,
        queue: QueueId,
        lane: Lane,
        future: Pin<Box<dyn Future<Output = ()> + Send>>,
    ) -> Self {
        Self {
            shared,
            key: u32::try_from(key).expect("fewer than 4 billion tasks"),
            queue: AtomicU32::new(queue.0),
            state: AtomicU8::new(0),
            lane,
            future: Mutex::new(Some(future)),
        }
    }

    pub(super) fn key(&self) -> usize {
        self.key as usize
    }

    pub(super) fn queue(&self) -> QueueId {
        QueueId(self.queue.load(Ordering::Relaxed))
    }

    /// The lane of a woken task.
    pub(super) fn lane(&self) -> Lane {
        if self.state.load(Ordering::Relaxed) & FOR_INPUT == 0 { self.lane } else { Lane::Input }
    }

    pub(super) fn set_queue(&self, queue: QueueId) {
        self.queue.store(queue.0, Ordering::Relaxed);
    }

    /// Polls the future. Returns false if it has ended or panicked. Otherwise, call `sleep` next.
    pub(super) fn poll(self: &Arc<Self>) -> bool {
        // A swap, so that the task sees everything that happened before the last wake-up.
        self.state.swap(RUNNING, Ordering::AcqRel);
        let waker = Waker::from(self.clone());
        let mut future = self.future.lock();
        let poll = || {
            let polled =
                future.as_mut().map(|it| it.as_mut().poll(&mut Context::from_waker(&waker)));
            polled.is_some_and(|polled| polled.is_pending())
        };
        let continues = catch_unwind(AssertUnwindSafe(poll)).unwrap_or(false);
        drop(future);
        if !continues {
            self.cancel();
        }
        continues
    }

    /// Lets the next wake-up queue the task. Returns false if the task was woken while it ran. The
    /// caller queues it then.
    pub(super) fn sleep(&self) -> bool {
        self.state.fetch_and(!RUNNING, Ordering::AcqRel) & WOKEN == 0
    }

    /// Drops the future.
    pub(super) fn cancel(&self) {
        let future = self.future.lock().take();
        // A panic of a destructor must not end the runner.
        let _ = catch_unwind(AssertUnwindSafe(|| drop(future)));
    }
}

impl Wake for Task {
    fn wake(self: Arc<Self>) {
        if self.state.fetch_or(WAKE_BITS.get(), Ordering::AcqRel) == 0
            && let Some(task) = turn::note_woken(self)
        {
            task.shared.clone().push(task);
        }
    }
}

/// A waker for the input of a sleeping task. The task then runs before the other tasks of its
/// namespace, so something else must limit the rate of its input.
pub fn input_waker(task: &Waker) -> Waker {
    Arc::new(InputWaker(task.clone())).into()
}

struct InputWaker(Waker);

impl Wake for InputWaker {
    fn wake(self: Arc<Self>) {
        wake_as_input(|| self.0.wake_by_ref());
    }
}

/// Calls `wake`. The tasks that it wakes run as after an `input_waker`.
pub fn wake_as_input(wake: impl FnOnce()) {
    WAKE_BITS.set(WOKEN | FOR_INPUT);
    wake();
    WAKE_BITS.set(WOKEN);
}
