//! Spawns tasks, catches their panics, restarts them, and reports their state.

use std::collections::BTreeMap;
use std::future::{Future, poll_fn};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Poll, Waker};

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio_util::task::TaskTracker;
use waxwing_base::injected_bugs;
use waxwing_base::types::{Namespace, Time};
use waxwing_scheduler::{NamespaceLoad, Scheduler};

use super::backoff::Backoff;
use super::pauses::{PauseLog, Pauses};
use super::{Clock, OnExit, Shutdown, Task};
use crate::log;
use crate::metrics::names;

/// Cheap to clone. Clones share the tasks.
#[derive(Debug, Clone)]
pub struct Supervisor {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    shutdown: Shutdown,
    tracker: TaskTracker,
    scheduler: Scheduler,
    pauses: Mutex<PauseLog>,
    rows: Mutex<BTreeMap<u64, TaskReport>>,
    next: AtomicU64,
    /// Each task of `spawn_session` has a reference.
    sessions: Arc<()>,
    /// Why the node must stop. Only the first reason is kept.
    fatal: Mutex<Option<String>>,
    /// Wakers of the tasks that wait while a simulation freezes the node.
    frozen: Mutex<Option<Vec<Waker>>>,
}

/// A task in the status, or all tasks of `Supervisor::spawn_session`.
#[derive(Debug, Clone)]
pub struct TaskReport {
    pub name: String,
    pub kind: &'static str,
    pub state: TaskState,
    pub restarts: u64,
    /// Number of tasks.
    pub count: u64,
}

impl TaskReport {
    fn of(task: &Task) -> Self {
        let (name, kind) = (task.to_string(), task.kind());
        Self { name, kind, state: TaskState::Running, restarts: 0, count: 1 }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TaskState {
    Running,
    /// The task has failed and will restart after a pause.
    BackingOff,
}

/// Dropping it does not abort the task. Call `abort` for that.
#[derive(Debug)]
pub struct TaskHandle {
    join: JoinHandle<()>,
}

impl TaskHandle {
    pub fn abort(&self) {
        self.join.abort();
    }

    pub fn is_finished(&self) -> bool {
        self.join.is_finished()
    }

    /// Completes when the task has ended for any reason.
    pub async fn ended(self) {
        let _ = self.join.await;
    }
}

impl Supervisor {
    pub fn new(shutdown: Shutdown) -> Self {
        Self {
            shared: Arc::new(Shared {
                shutdown,
                tracker: TaskTracker::new(),
                scheduler: Scheduler::new(Clock::new()),
                pauses: Mutex::default(),
                rows: Mutex::default(),
                next: AtomicU64::new(0),
                sessions: Arc::default(),
                fatal: Mutex::default(),
                frozen: Mutex::default(),
            }),
        }
    }

    /// Cancelled when the node stops.
    pub fn shutdown(&self) -> &Shutdown {
        &self.shared.shutdown
    }

    /// Runs `future` once. If the task is essential, its end stops the node.
    pub fn spawn(
        &self,
        task: Task,
        future: impl Future<Output = ()> + Send + 'static,
    ) -> TaskHandle {
        // Boxed, because each layer of futures around it would hold a copy.
        let future = Box::pin(future);
        self.launch(&task.clone(), async move |this, row| {
            let panicked = std::panic::AssertUnwindSafe(future).catch_unwind().await.is_err();
            this.ended(&task, panicked);
            this.shared.rows.lock().remove(&row);
        })
    }

    /// Completes `work` even if the caller is dropped, such as the handler of a client that has
    /// disconnected. Returns `None` if the task ended early.
    pub async fn run_to_end<T: Send + 'static>(
        &self,
        task: Task,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let (done, ended) = oneshot::channel();
        let _ = self.spawn(task, async move {
            let _ = done.send(work.await);
        });
        ended.await.ok()
    }

    /// Like `spawn`, for one of very many tasks. It has no row in the status, which saves memory.
    #[expect(clippy::disallowed_methods, reason = "the supervisor spawns all tasks")]
    pub fn spawn_unlisted(
        &self,
        task: impl Into<Task> + Send + 'static,
        future: impl Future<Output = ()> + Send + 'static,
    ) -> TaskHandle {
        TaskHandle { join: tokio::spawn(self.unlisted(task, future)) }
    }

    /// Like `spawn_unlisted`, for a task that serves a client. It takes turns with the tasks of
    /// other namespaces. It starts in the caller's namespace, and moves when it authenticates.
    pub fn spawn_for_client(
        &self,
        task: impl Into<Task> + Send + 'static,
        future: impl Future<Output = ()> + Send + 'static,
    ) {
        self.shared.scheduler.spawn(None, self.unlisted(task, future));
    }

    /// Like `spawn_for_client`, but the status counts these tasks.
    pub fn spawn_session(&self, task: Task, future: impl Future<Output = ()> + Send + 'static) {
        let (guard, future) = (self.shared.sessions.clone(), Box::pin(future));
        self.spawn_for_client(task, future.map(|()| drop(guard)));
    }

    /// Like `spawn_for_client`, for work that another task starts on behalf of a namespace.
    pub fn spawn_in(
        &self,
        namespace: &Namespace,
        task: Task,
        future: impl Future<Output = ()> + Send + 'static,
    ) {
        self.shared.scheduler.spawn(Some(namespace), self.unlisted(task, future));
    }

    /// Like `spawn_in`, for a task that runs before the other tasks of its namespace.
    pub fn spawn_ahead(
        &self,
        namespace: &Namespace,
        task: Task,
        future: impl Future<Output = ()> + Send + 'static,
    ) {
        self.shared.scheduler.spawn_ahead(namespace, self.unlisted(task, future));
    }

    /// The namespaces whose clients have used the node in the last seconds, the busiest first.
    pub fn load(&self) -> Vec<NamespaceLoad> {
        self.shared.scheduler.load()
    }

    /// Records the longest delay of tasks since the last call. A periodic task calls it with the
    /// time at which its own timer was due.
    pub fn note_delay(&self, due: Time, now: Time) {
        let delay = now.since(due).max(self.shared.scheduler.take_longest_delay());
        metrics::histogram!(names::TASK_DELAY).record(delay);
        self.shared.pauses.lock().note(delay, now);
    }

    pub fn pauses(&self) -> Pauses {
        self.shared.pauses.lock().recent()
    }

    fn unlisted(
        &self,
        task: impl Into<Task> + Send + 'static,
        future: impl Future<Output = ()> + Send + 'static,
    ) -> BoxFuture<'static, ()> {
        let this = self.clone();
        let caught = std::panic::AssertUnwindSafe(future).catch_unwind();
        let body = caught.map(move |ended| this.ended(&task.into(), ended.is_err()));
        self.freezable(Box::pin(self.shared.tracker.track_future(body)))
    }

    /// Stops all tasks of a simulated node, as SIGSTOP would, or lets them continue.
    pub fn set_frozen(&self, is_frozen: bool) {
        let waiting = std::mem::replace(&mut *self.shared.frozen.lock(), is_frozen.then(Vec::new));
        waiting.into_iter().flatten().for_each(Waker::wake);
    }

    fn freezable(&self, mut task: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
        if !injected_bugs::is_simulated() {
            return task;
        }
        let shared = self.shared.clone();
        Box::pin(poll_fn(move |cx| {
            if let Some(waiting) = &mut *shared.frozen.lock() {
                waiting.push(cx.waker().clone());
                return Poll::Pending;
            }
            task.as_mut().poll(cx)
        }))
    }

    /// Calls `step` until it returns `false`. The first call is immediate. If there is more to do,
    /// a task continues, and other tasks run between two calls.
    pub fn run_in_steps(&self, task: Task, mut step: impl FnMut() -> bool + Send + 'static) {
        if step() {
            self.spawn_unlisted(task, async move {
                while step() {
                    tokio::task::yield_now().await;
                }
            });
        }
    }

    /// Like `spawn`, but on its own thread and runtime. The operating system then divides the
    /// processors between this task and all others. Tasks that it spawns there end with it. The
    /// returned future completes when the task has ended.
    pub fn spawn_on_thread<M, F>(
        &self,
        task: Task,
        make: M,
    ) -> io::Result<impl Future<Output = ()> + Send + use<M, F>>
    where
        M: FnOnce() -> F + Send + 'static,
        F: Future<Output = ()>,
    {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (this, guard) = (self.clone(), self.row(&task));
        let (ended, until_ended) = tokio::sync::oneshot::channel::<()>();
        let token = self.shared.tracker.token();
        std::thread::Builder::new().name(task.kind().to_owned()).spawn(move || {
            let run =
                std::panic::AssertUnwindSafe(move || runtime.block_on(async { make().await }));
            let panicked = std::panic::catch_unwind(run).is_err();
            this.ended(&task, panicked);
            drop((guard, token, ended));
        })?;
        Ok(async move {
            let _ = until_ended.await;
        })
    }

    /// Runs the future that `make` returns. When it ends while the node runs, this restarts it by
    /// the rule of `task`.
    pub fn spawn_restarting<F>(
        &self,
        task: Task,
        mut make: impl FnMut() -> F + Send + 'static,
    ) -> TaskHandle
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.launch(&task.clone(), async move |this, row| {
            let OnExit::Restart { first, most } = task.on_exit() else {
                panic!("{task} has no rule for a restart");
            };
            let mut backoff = Backoff::new(first, most);
            while !this.shared.shutdown.is_cancelled() {
                let panicked = std::panic::AssertUnwindSafe(make()).catch_unwind().await.is_err();
                if this.shared.shutdown.is_cancelled() {
                    break;
                }
                this.ended(&task, panicked);
                this.update(row, |row| {
                    row.state = TaskState::BackingOff;
                    row.restarts += 1;
                });
                metrics::counter!(names::TASK_RESTARTS, "task" => task.kind()).increment(1);
                let wait = backoff.next(row.wrapping_mul(0x9E37_79B9_7F4A_7C15).rotate_left(17));
                tokio::select! {
                    () = tokio::time::sleep(wait) => {}
                    () = this.shared.shutdown.cancelled() => break,
                }
                this.update(row, |row| row.state = TaskState::Running);
            }
            this.shared.rows.lock().remove(&row);
        })
    }

    #[expect(clippy::disallowed_methods, reason = "the supervisor spawns all tasks")]
    fn launch<G, F>(&self, task: &Task, run: G) -> TaskHandle
    where
        G: FnOnce(Self, u64) -> F,
        F: Future<Output = ()> + Send + 'static,
    {
        let guard = self.row(task);
        let body = run(self.clone(), guard.row);
        let tracked = self.shared.tracker.track_future(async move {
            let _guard = guard;
            body.await;
        });
        TaskHandle { join: tokio::spawn(self.freezable(Box::pin(tracked))) }
    }

    /// Adds a row to the status. Dropping the guard removes it.
    fn row(&self, task: &Task) -> RowGuard {
        let row = self.shared.next.fetch_add(1, Ordering::Relaxed);
        self.shared.rows.lock().insert(row, TaskReport::of(task));
        RowGuard { supervisor: self.clone(), row }
    }

    fn ended(&self, task: &Task, panicked: bool) {
        if self.shared.shutdown.is_cancelled() {
            return;
        }
        if panicked {
            log::error!(%task, "a task panicked");
        }
        match task.on_exit() {
            OnExit::StopNode => {
                let how = if panicked { "panicked" } else { "ended" };
                self.fail(format!("{task} {how}"));
            }
            OnExit::Restart { .. } => log::warn!(%task, "a task ended; restarting it"),
            OnExit::Forget => {}
        }
    }

    /// Stops the node. `fatal` returns the reason.
    pub fn fail(&self, reason: String) {
        log::error!(reason, "the node stops");
        self.shared.fatal.lock().get_or_insert(reason);
        self.shared.shutdown.cancel();
    }

    pub fn fatal(&self) -> Option<String> {
        self.shared.fatal.lock().clone()
    }

    fn update(&self, row: u64, change: impl FnOnce(&mut TaskReport)) {
        if let Some(row) = self.shared.rows.lock().get_mut(&row) {
            change(row);
        }
    }

    /// All listed tasks, the oldest first, and then one row for the sessions.
    pub fn report(&self) -> Vec<TaskReport> {
        let count = Arc::strong_count(&self.shared.sessions) as u64 - 1;
        let task = Task::Session(format!("({count})"));
        let sessions = (count > 0).then(|| TaskReport { count, ..TaskReport::of(&task) });
        self.shared.rows.lock().values().cloned().chain(sessions).collect()
    }

    /// The number of running tasks, including those without a row in the status.
    pub fn task_count(&self) -> usize {
        self.shared.tracker.len()
    }

    /// Completes when every task has ended. Cancel `shutdown` first.
    pub async fn all_ended(&self) {
        self.shared.tracker.close();
        self.shared.tracker.wait().await;
    }
}

/// Removes the row, also if the task is aborted.
#[derive(Debug)]
struct RowGuard {
    supervisor: Supervisor,
    row: u64,
}

impl Drop for RowGuard {
    fn drop(&mut self) {
        self.supervisor.shared.rows.lock().remove(&self.row);
    }
}
