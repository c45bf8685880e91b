//! What a task can do about its own turn. Outside of the scheduler's tasks, the functions do
//! nothing.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use waxwing_base::clock::Clock;
use waxwing_base::types::{Namespace, Time};

use super::Shared;
use super::queues::QueueId;
use super::task::Task;

/// A task with more work yields after this time. A shorter time would make the writes of its
/// subscribers smaller.
const TURN_MAX: Duration = Duration::from_micros(500);

/// See `has_woken_few`.
const FEW_MAX: usize = 64;
/// More woken tasks than this go to their queue, where other runners can take them.
const DIRECT_MAX: usize = 16;

thread_local! {
    static TURN: RefCell<Option<Box<Turn>>> = const { RefCell::new(None) };
}

/// What a runner knows while it polls tasks.
pub(super) struct Turn {
    /// Address of the scheduler. Tests run several nodes on one thread.
    scheduler: usize,
    clock: Clock,
    /// The namespace of the task's queue.
    pub(super) namespace: Option<Namespace>,
    moved_to: Option<Namespace>,
    began: Time,
    /// The runner queues these tasks together, under one lock.
    pub(super) woken: VecDeque<Arc<Task>>,
    /// Tasks that have ended since the last lock.
    pub(super) ended: Vec<Arc<Task>>,
    /// No other task of the namespace was ready when the task was taken.
    pub(super) is_alone: bool,
    /// The task's queue, if no other task of any queue was ready.
    pub(super) only_queue: Option<QueueId>,
}

impl Turn {
    pub(super) fn new(shared: &Arc<Shared>) -> Box<Self> {
        Box::new(Self {
            scheduler: Arc::as_ptr(shared).addr(),
            clock: shared.clock,
            namespace: None,
            moved_to: None,
            began: Time::ZERO,
            woken: VecDeque::new(),
            ended: Vec::new(),
            is_alone: false,
            only_queue: None,
        })
    }

    /// The next woken task, if the queues were empty when the runner last looked, and the woken
    /// tasks are few and of its namespace. The runner looks again after its slice at the latest.
    pub(super) fn take_woken(&mut self) -> Option<Arc<Task>> {
        let (woken, queue) = (&mut self.woken, self.only_queue?);
        let is_few = (1..=DIRECT_MAX).contains(&woken.len());
        if !is_few || woken.iter().any(|task| task.queue() != queue) {
            return None;
        }
        self.is_alone = woken.len() == 1;
        woken.pop_front()
    }

    fn is_over(&self) -> bool {
        self.clock.now().since(self.began) >= TURN_MAX
    }
}

/// Lends a runner's `Turn` to this thread, until it is dropped.
pub(super) struct Turns<'a>(&'a mut Option<Box<Turn>>);

impl<'a> Turns<'a> {
    pub(super) fn begin(turn: &'a mut Option<Box<Turn>>) -> Self {
        TURN.set(turn.take());
        Self(turn)
    }

    /// `change` must not wake or poll a task.
    pub(super) fn with<T>(&self, change: impl FnOnce(&mut Turn) -> T) -> T {
        with_turn(change).expect("the turn lasts until `Turns` is dropped")
    }

    /// Gives a task one turn.
    pub(super) fn run(&self, task: Arc<Task>, now: Time) {
        self.with(|turn| turn.began = now);
        let continues = task.poll();
        if let Some(namespace) = self.with(|turn| turn.moved_to.take()) {
            task.shared.move_task(&task, &namespace, now);
        }
        if !continues {
            self.with(|turn| turn.ended.push(task));
        } else if !task.sleep() {
            self.with(|turn| turn.woken.push_back(task));
        }
    }
}

impl Drop for Turns<'_> {
    fn drop(&mut self) {
        *self.0 = TURN.take();
    }
}

fn with_turn<T>(change: impl FnOnce(&mut Turn) -> T) -> Option<T> {
    TURN.try_with(|turn| turn.borrow_mut().as_deref_mut().map(change)).ok().flatten()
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
    with_turn(|turn| turn.is_over()).unwrap_or(false)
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
