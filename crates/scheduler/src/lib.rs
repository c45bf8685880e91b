//! Runs the tasks that serve clients, and divides the processor time between their namespaces.
//!
//! Tokio runs ready tasks in the order of their wake-ups. So one message would wait for all ready
//! connections of a busy namespace. Here, each namespace has a run queue of its own (`queues`). A
//! few Tokio tasks poll the tasks of the namespace that has used the least time (`runner`).
//!
//! Invariants:
//!
//! - The tasks of one namespace start in the order of their wake-ups, apart from those of
//!   `spawn_ahead` and those that an `input_waker` has woken. So a publisher that yields continues
//!   after its subscribers.
//! - No runner is idle while a task is ready and no other runner is active.
//! - A task that is woken while it runs is polled again, after the tasks that it has woken.
//! - A woken task bypasses the queues only if they were empty, and only within one namespace.

mod queues;
mod runner;
mod task;
#[cfg(test)]
mod tests;
mod turn;

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use slab::Slab;
use waxwing_base::clock::Clock;
use waxwing_base::types::{Namespace, Time};

pub use queues::NamespaceLoad;
use queues::{Lane, NO_NAMESPACE, RunQueues};
use runner::Runners;
use task::Task;
pub use task::{input_waker, wake_as_input};
pub use turn::{has_woken_few, is_turn_over, move_to, yield_now};

/// The scheduler of a node. Cheap to clone.
#[derive(Clone)]
pub struct Scheduler(Arc<Shared>);

struct Shared {
    clock: Clock,
    state: Mutex<State>,
}

struct State {
    queues: RunQueues<Arc<Task>>,
    runners: Runners,
    /// All tasks that have not ended. `None` after the runtime has stopped.
    tasks: Option<Slab<Arc<Task>>>,
}

impl fmt::Debug for Scheduler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scheduler").finish_non_exhaustive()
    }
}

impl Scheduler {
    pub fn new(clock: Clock) -> Self {
        let (queues, runners) = (RunQueues::new(clock.now()), Runners::default());
        let state = Mutex::new(State { queues, runners, tasks: Some(Slab::new()) });
        Self(Arc::new(Shared { clock, state }))
    }

    /// Starts a task. Without `namespace`, it has the namespace of the calling task, if there is
    /// one. The first call starts the runners on the current runtime. The tasks are dropped when
    /// that runtime stops.
    pub fn spawn(
        &self,
        namespace: Option<&Namespace>,
        future: Pin<Box<dyn Future<Output = ()> + Send>>,
    ) {
        self.start(namespace.cloned().or_else(turn::namespace), Lane::Other, future);
    }

    /// Like `spawn`, in the lane for input. That lane gets half of the namespace's time while other
    /// tasks wait.
    pub fn spawn_ahead(
        &self,
        namespace: &Namespace,
        future: Pin<Box<dyn Future<Output = ()> + Send>>,
    ) {
        self.start(Some(namespace.clone()), Lane::Input, future);
    }

    fn start(
        &self,
        namespace: Option<Namespace>,
        lane: Lane,
        future: Pin<Box<dyn Future<Output = ()> + Send>>,
    ) {
        let shared = &self.0;
        let mut state = shared.state.lock();
        let State { queues, runners, tasks } = &mut *state;
        // The future is dropped after the lock.
        let Some(tasks) = tasks else { return };
        let queue = namespace.map_or(NO_NAMESPACE, |namespace| queues.of(&namespace));
        queues.join(queue);
        let entry = tasks.vacant_entry();
        let task = Arc::new(Task::new(shared.clone(), entry.key(), queue, lane, future));
        entry.insert(task.clone());
        let new_runners = runners.add_missing();
        drop(state);
        new_runners.for_each(|runner| runner::start(shared, runner));
        std::task::Wake::wake(task);
    }

    /// The longest interval between two choices of a task by a busy runner, since the last call.
    /// The cause is a task that ran long or waited for a lock, or a runner without a thread.
    pub fn take_longest_delay(&self) -> Duration {
        std::mem::take(&mut self.0.state.lock().runners.longest_delay)
    }

    /// The namespaces whose tasks have run in the last seconds, the busiest first.
    pub fn load(&self) -> Vec<NamespaceLoad> {
        self.0.state.lock().queues.load(self.0.clock.now())
    }
}

impl Shared {
    /// Queues a task that was woken from outside of the runners.
    fn push(&self, task: Arc<Task>) {
        let now = self.clock.now();
        let mut state = self.state.lock();
        if state.tasks.is_none() {
            return;
        }
        state.queues.push(task.queue(), task.lane(), task, now);
        let runner = state.runners.one_for_new_task(now);
        drop(state);
        if let Some(runner) = runner {
            runner.wake();
        }
    }

    /// Moves a running task to the queue of a namespace. Its turn has lasted since `began`.
    fn move_task(&self, task: &Task, namespace: &Namespace, began: Time) {
        let time = self.clock.now().since(began);
        let mut state = self.state.lock();
        if state.tasks.is_some() {
            let queue = state.queues.of(namespace);
            state.queues.join(queue);
            state.queues.charge_move(task.queue(), queue, time);
            state.queues.leave(task.queue());
            task.set_queue(queue);
        }
    }

    /// Drops all tasks, which closes their sockets.
    fn close(&self) {
        let mut state = self.state.lock();
        let queues = std::mem::replace(&mut state.queues, RunQueues::new(self.clock.now()));
        let tasks = state.tasks.take();
        drop(state);
        drop(queues);
        tasks.into_iter().flatten().for_each(|(_, task)| task.cancel());
    }
}
