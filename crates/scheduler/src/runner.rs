//! The Tokio tasks that poll the scheduler's tasks. There is one for each worker thread.
//!
//! One runner is active as long as it keeps up. A message then passes from its publisher to its
//! subscribers on one thread, and no other thread has to wake up.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::ops::Range;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::task::coop::has_budget_remaining;
use waxwing_base::types::Time;

use super::queues::{Lane, QueueId};
use super::task::Task;
use super::turn::{Turn, Turns};
use super::{Shared, State};

/// A runner yields to Tokio after this time. Tokio then looks for ready sockets, and runs its other
/// tasks.
const SLICE: Duration = Duration::from_micros(200);
/// A slice has at most this many tasks, because the clock of tests can stand still.
const SLICE_TASKS_MAX: usize = 64;
/// A runner takes at most this many tasks under one lock.
const TAKEN_MAX: usize = 16;
/// More runners become active when the active ones have not caught up for this time.
const PATIENCE: Duration = Duration::from_millis(1);
/// The number of waiting tasks for each active runner. A runner needs about `PATIENCE` for them.
const TASKS_PER_RUNNER: usize = 128;
/// The least time that a task costs.
const COST_MIN: Duration = Duration::from_micros(1);

/// Which runners are active.
#[derive(Debug, Default)]
pub(super) struct Runners {
    /// For each runner, when it last took tasks. `None` if it is idle.
    active: Vec<Option<Time>>,
    idle: Vec<(usize, Waker)>,
    /// When the number of active runners last changed.
    changed: Time,
    /// See `Scheduler::take_longest_delay`.
    pub(super) longest_delay: Duration,
}

impl Runners {
    /// The numbers of the runners that the caller must start.
    pub(super) fn add_missing(&mut self) -> Range<usize> {
        if !self.active.is_empty() {
            return 0..0;
        }
        self.active = vec![Some(Time::ZERO); Handle::current().metrics().num_workers()];
        0..self.active.len()
    }

    fn active_count(&self) -> usize {
        self.active.len() - self.idle.len()
    }

    /// The runner to wake for a new task, if no active one will take the task soon.
    pub(super) fn one_for_new_task(&mut self, now: Time) -> Option<Waker> {
        let is_stuck = |took: &Time| now.since(*took) >= PATIENCE;
        let is_needed = !self.idle.is_empty() && self.active.iter().flatten().all(is_stuck);
        is_needed.then(|| self.activate(now)).flatten()
    }

    /// The runners to wake because tasks still wait after a slice. A long backlog activates all
    /// that it needs at once. A short one that lasts doubles their number.
    fn more_for_backlog(&mut self, waiting: usize, now: Time) -> Vec<Waker> {
        let active = self.active_count();
        let doubled = if now.since(self.changed) >= PATIENCE { active } else { 0 };
        let more = (waiting / TASKS_PER_RUNNER).saturating_sub(active).max(doubled);
        (0..more).map_while(|_| self.activate(now)).collect()
    }

    fn activate(&mut self, now: Time) -> Option<Waker> {
        let (runner, waker) = self.idle.pop()?;
        (self.active[runner], self.changed) = (Some(now), now);
        Some(waker)
    }

    fn note_active(&mut self, runner: usize, now: Time) {
        match self.active[runner].replace(now) {
            // Tokio may poll a task that was not woken.
            None => self.idle.retain(|(idle, _)| *idle != runner),
            Some(Time::ZERO) => {}
            Some(before) => self.longest_delay = self.longest_delay.max(now.since(before)),
        }
    }

    fn note_idle(&mut self, runner: usize, waker: &Waker, now: Time) {
        (self.active[runner], self.changed) = (None, now);
        self.idle.push((runner, waker.clone()));
    }
}

/// The runners end with their scheduler.
impl Drop for Runners {
    fn drop(&mut self) {
        self.idle.drain(..).for_each(|(_, waker)| waker.wake());
    }
}

/// Queue, lane and time of the tasks that ran last.
#[derive(Clone, Copy)]
struct Ran {
    queue: QueueId,
    lane: Lane,
    used: Duration,
}

struct Runner {
    shared: Weak<Shared>,
    number: usize,
    /// Tasks of one queue that have yet to run.
    taken: VecDeque<Arc<Task>>,
}

#[expect(
    clippy::disallowed_methods,
    reason = "the supervisor spawns its tasks through the runners"
)]
pub(super) fn start(shared: &Arc<Shared>, number: usize) {
    let mut turn = Some(Turn::new(shared));
    let mut runner = Runner { shared: Arc::downgrade(shared), number, taken: VecDeque::new() };
    tokio::spawn(async move {
        while poll_fn(|cx| runner.poll_slice(&Turns::begin(&mut turn), cx)).await {
            tokio::task::yield_now().await;
        }
    });
}

/// Tokio drops a runner when the runtime stops.
impl Drop for Runner {
    fn drop(&mut self) {
        if let Some(shared) = self.shared.upgrade() {
            shared.close();
        }
    }
}

impl Runner {
    /// Runs tasks for one slice. Pending if no task is left. Returns false if the scheduler has
    /// ended.
    fn poll_slice(&mut self, turns: &Turns<'_>, cx: &Context<'_>) -> Poll<bool> {
        let Some(shared) = self.shared.upgrade() else { return Poll::Ready(false) };
        let mut now = shared.clock.now();
        let (end, mut tasks_left) = (now + SLICE, SLICE_TASKS_MAX);
        let mut has_time = true;
        let mut last: Option<Ran> = None;
        loop {
            let mut state = shared.state.lock();
            if state.tasks.is_none() {
                return Poll::Ready(false);
            }
            if let Some(ran) = last {
                self.settle(&mut state, turns, ran, now);
            }
            let State { queues, runners, .. } = &mut *state;
            runners.note_active(self.number, now);
            if !has_time && queues.has_ready() {
                let more = runners.more_for_backlog(queues.waiting(), now);
                drop(state);
                more.into_iter().for_each(Waker::wake);
                return Poll::Ready(true);
            }
            let count = |waiting: usize| waiting.div_ceil(runners.active_count()).min(TAKEN_MAX);
            let Some((queue, lane)) = queues.take(count, &mut self.taken, now) else {
                runners.note_idle(self.number, cx.waker(), now);
                return Poll::Pending;
            };
            // The queue must stay until it is charged, even if all its tasks end or move.
            queues.join(queue);
            turns.with(|turn| {
                turn.namespace = queues.namespace(queue).cloned();
                turn.is_alone = self.taken.len() == 1 && queues.is_empty(queue);
                turn.only_queue = (turn.is_alone && !queues.has_ready()).then_some(queue);
            });
            drop(state);

            let mut used = Duration::ZERO;
            while has_time
                && let Some(task) = self.taken.pop_front().or_else(|| turns.with(Turn::take_woken))
            {
                turns.run(task, now);
                let began = std::mem::replace(&mut now, shared.clock.now());
                used += now.since(began).max(COST_MIN);
                tasks_left -= 1;
                has_time = now < end && tasks_left > 0 && has_budget_remaining();
            }
            last = Some(Ran { queue, lane, used });
        }
    }

    /// Records what the tasks have done since they were taken.
    fn settle(&mut self, state: &mut State, turns: &Turns<'_>, ran: Ran, now: Time) {
        let (State { queues, tasks, .. }, Ran { queue, lane, used }) = (state, ran);
        queues.charge(queue, lane, used);
        queues.leave(queue);
        while let Some(task) = self.taken.pop_back() {
            queues.put_back(queue, lane, task, now);
        }
        turns.with(|turn| {
            while let Some(task) = turn.woken.pop_front() {
                queues.push(task.queue(), task.lane(), task, now);
            }
            while let Some(task) = turn.ended.pop() {
                queues.leave(task.queue());
                if let Some(tasks) = tasks {
                    tasks.remove(task.key());
                }
            }
        });
        queues.end_period(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backlog_activates_runners_by_its_length() {
        // Waiting tasks, the time since the last change in µs, and the new ones of 32 runners.
        for (waiting, micros, expected) in
            [(10, 200, 0), (10, 1_000, 1), (1_000, 200, 6), (4_096, 200, 31), (100_000, 200, 31)]
        {
            let mut runners = Runners::default();
            runners.active = vec![Some(Time::ZERO); 32];
            (1..32).for_each(|runner| runners.note_idle(runner, Waker::noop(), Time::ZERO));
            let more = runners.more_for_backlog(waiting, Time::from_micros(micros));
            assert_eq!(more.len(), expected, "{waiting} tasks after {micros} µs");
        }
    }
}
