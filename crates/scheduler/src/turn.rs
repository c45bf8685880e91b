//! What a task can do about its own turn. Outside of the scheduler's tasks, the functions do
//! nothing.

use std::cell::RefCell;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use waxwing_base::clock::Clock;
use waxwing_base::types::{Namespace, Time};

use super::Shared;
use super::task::Task;

/// A task with more work yields after this time. A shorter time would make the writes of its
/// subscribers smaller.
const TURN_MAX: Duration = Duration::from_micros(500);

/// See `has_woken_few`.
const FEW_MAX: usize = 64;

thread_local! {
    static TURN: RefCell<Option<Turn>> = const { RefCell::new(None) };
}

/// What a runner knows while it polls tasks.
pub(super) struct Turn {
    /// Address of the scheduler. Tests run several nodes on one thread.
    scheduler: usize,
    clock: Clock,
    /// The namespace of the task's queue.
    pub(super) namespace: Option<Namespace>,
    pub(super) moved_to: Option<Namespace>,
    pub(super) began: Time,
    /// The runner queues these tasks together, under one lock.
    pub(super) woken: Vec<Arc<Task>>,
    /// No other task of the namespace was ready when the task was taken.
    pub(super) is_alone: bool,
}

/// Ends the turns of this thread when it is dropped.
pub(super) struct Turns(());

impl Turns {
    pub(super) fn begin(shared: &Arc<Shared>, woken: Vec<Arc<Task>>) -> Self {
        TURN.set(Some(Turn {
            scheduler: Arc::as_ptr(shared).addr(),
            clock: shared.clock,
            namespace: None,
            moved_to: None,
            began: Time::ZERO,
            woken,
            is_alone: false,
        }));
        Self(())
    }

    /// `change` must not wake or poll a task.
    pub(super) fn with<T>(&self, change: impl FnOnce(&mut Turn) -> T) -> T {
        with_turn(change).expect("the turn lasts until `Turns` is dropped")
    }
}

impl Drop for Turns {
    fn drop(&mut self) {
        TURN.take();
    }
}

fn with_turn<T>(change: impl FnOnce(&mut Turn) -> T) -> Option<T> {
    TURN.try_with(|turn| turn.borrow_mut().as_mut().map(change)).ok().flatten()
}

/// Passes a woken task to the runner of this thread. Returns the task if there is none.
pub(super) fn note_woken(task: Arc<Task>) -> Option<Arc<Task>> {
    let scheduler = Arc::as_ptr(&task.shared).addr();
    let mut task = Some(task);
    with_turn(|turn| turn.woken.extend(task.take_if(|_| turn.scheduler == scheduler)));
    task
}

/// The namespace of the calling task.
pub(super) fn namespace() -> Option<Namespace> {
    with_turn(|turn| turn.moved_to.clone().or_else(|| turn.namespace.clone())).flatten()
}

/// Lets the calling task continue in the run queue of this namespace.
pub fn move_to(namespace: &Namespace) {
    with_turn(|turn| {
        turn.moved_to = (turn.namespace.as_ref() != Some(namespace)).then(|| namespace.clone());
    });
}

/// Whether the calling task has run for so long that it should yield.
pub fn is_turn_over() -> bool {
    with_turn(|turn| turn.clock.now().since(turn.began) >= TURN_MAX).unwrap_or(false)
}

/// Whether the calling task has woken a few tasks in this turn, and no other task of its namespace
/// is ready. If it yields, it continues soon.
pub fn has_woken_few() -> bool {
    with_turn(|turn| turn.is_alone && (1..=FEW_MAX).contains(&turn.woken.len())).unwrap_or(false)
}

/// Continues after the ready tasks of the caller's namespace. Unlike Tokio's `yield_now`, this does
/// not wait until the thread has looked for ready sockets.
pub async fn yield_now() {
    let mut has_yielded = false;
    poll_fn(|cx| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
