//! The run queues of all namespaces, and the choice of the next one.
//!
//! Each queue has a *virtual time*: the processor time that its tasks have used. The ready queue
//! with the lowest one runs next. A queue that becomes ready starts at most `HEAD_START` before
//! the others, however long it was idle.
//!
//! A queue has two *lanes*. Tasks in the lane for input run before the others. If such tasks keep
//! arriving, the lanes get equal time.
//!
//! Invariant: `ready` has exactly the queues with waiting tasks.

use std::collections::VecDeque;
use std::time::Duration;

use foldhash::HashMap;
use slab::Slab;
use waxwing_base::types::{Namespace, Time};

/// A namespace that was idle runs this long before the busy ones. That is enough to read a message
/// and to write it to some sockets.
const HEAD_START: Duration = Duration::from_millis(1);
/// How much longer than the other lane the lane for input may run.
const INPUT_LEAD: Duration = Duration::from_millis(1);
/// `load` describes the last complete period.
const PERIOD: Duration = Duration::from_secs(2);
/// An idle queue keeps room for this many tasks.
const KEPT_TASKS_MAX: usize = 64;

/// The queue of clients that have not authenticated.
pub(super) const NO_NAMESPACE: QueueId = QueueId(0);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct QueueId(pub(super) u32);

/// Why a task is ready.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lane {
    /// An `input_waker` has woken it, or `Scheduler::spawn_ahead` has started it.
    Input,
    Other,
}

/// What the clients of a namespace cost a node.
#[derive(Debug, Clone, PartialEq)]
pub struct NamespaceLoad {
    /// `None` for clients that have not authenticated.
    pub namespace: Option<Namespace>,
    /// The average number of threads that ran their tasks.
    pub threads: f64,
    /// The share of the time in which some of their tasks waited for a thread, from 0 to 1.
    pub waiting: f64,
}

#[derive(Debug)]
pub(super) struct RunQueues<T> {
    queues: Slab<RunQueue<T>>,
    by_namespace: HashMap<Namespace, QueueId>,
    ready: ReadyQueues,
    /// Number of tasks in all lanes.
    waiting: usize,
    /// The highest virtual time with which a queue was chosen.
    virtual_now: Duration,
    period_began: Time,
    last_load: Vec<NamespaceLoad>,
}

/// Queues, sorted by their virtual times. Most changes are near one of the ends, so a list is
/// faster than a tree.
#[derive(Debug, Default)]
struct ReadyQueues(VecDeque<(Duration, QueueId)>);

impl ReadyQueues {
    fn insert(&mut self, entry: (Duration, QueueId)) {
        if self.0.back().is_none_or(|last| *last < entry) {
            self.0.push_back(entry);
        } else {
            self.0.insert(self.0.partition_point(|other| *other < entry), entry);
        }
    }

    fn remove(&mut self, entry: (Duration, QueueId)) {
        if let Ok(at) = self.0.binary_search(&entry) {
            self.0.remove(at);
        }
    }
}

#[derive(Debug)]
struct RunQueue<T> {
    namespace: Option<Namespace>,
    /// Waiting tasks by `Lane`.
    lanes: [VecDeque<T>; 2],
    /// Time that the lane for input has run, less that of the other lane.
    input_lead: Duration,
    /// Tasks that belong to the queue, whether they are ready or not.
    members: usize,
    virtual_time: Duration,
    /// When the lanes were last empty, or the start of the period.
    ready_since: Time,
    /// Processor time in this period.
    used: Duration,
    /// The part of `used` that belongs to tasks that have moved to other queues.
    passed_on: Duration,
    /// Time of this period in which tasks waited, up to `ready_since`.
    waited: Duration,
}

impl<T> RunQueue<T> {
    const fn new(namespace: Option<Namespace>) -> Self {
        Self {
            namespace,
            lanes: [VecDeque::new(), VecDeque::new()],
            input_lead: Duration::ZERO,
            members: 0,
            virtual_time: Duration::ZERO,
            ready_since: Time::ZERO,
            used: Duration::ZERO,
            passed_on: Duration::ZERO,
            waited: Duration::ZERO,
        }
    }

    fn is_empty(&self) -> bool {
        self.lanes.iter().all(VecDeque::is_empty)
    }

    fn next_lane(&mut self) -> Lane {
        let [input, other] = &self.lanes;
        if other.is_empty() {
            self.input_lead = Duration::ZERO;
        }
        if !input.is_empty() && self.input_lead < INPUT_LEAD { Lane::Input } else { Lane::Other }
    }
}

impl<T> RunQueues<T> {
    pub(super) fn new(now: Time) -> Self {
        let mut queues = Slab::new();
        queues.insert(RunQueue::new(None));
        Self {
            queues,
            by_namespace: HashMap::default(),
            ready: ReadyQueues::default(),
            waiting: 0,
            virtual_now: Duration::ZERO,
            period_began: now,
            last_load: Vec::new(),
        }
    }

    /// The queue of a namespace. It stays while it has members, so call `join` next.
    pub(super) fn of(&mut self, namespace: &Namespace) -> QueueId {
        if let Some(id) = self.by_namespace.get(namespace) {
            return *id;
        }
        let key = self.queues.insert(RunQueue::new(Some(namespace.clone())));
        let id = QueueId(u32::try_from(key).expect("fewer than 4 billion namespaces"));
        self.by_namespace.insert(namespace.clone(), id);
        id
    }

    pub(super) fn namespace(&self, id: QueueId) -> Option<&Namespace> {
        self.queues[id.0 as usize].namespace.as_ref()
    }

    pub(super) fn join(&mut self, id: QueueId) {
        self.queues[id.0 as usize].members += 1;
    }

    pub(super) fn leave(&mut self, id: QueueId) {
        self.queues[id.0 as usize].members -= 1;
    }

    pub(super) fn is_empty(&self, id: QueueId) -> bool {
        self.queues[id.0 as usize].is_empty()
    }

    pub(super) fn has_ready(&self) -> bool {
        !self.ready.0.is_empty()
    }

    pub(super) fn waiting(&self) -> usize {
        self.waiting
    }

    pub(super) fn push(&mut self, id: QueueId, lane: Lane, task: T, now: Time) {
        self.make_ready(id, now).lanes[lane as usize].push_back(task);
    }

    /// Returns a task that `take` has taken and that has not run.
    pub(super) fn put_back(&mut self, id: QueueId, lane: Lane, task: T, now: Time) {
        self.make_ready(id, now).lanes[lane as usize].push_front(task);
    }

    /// The caller adds one task.
    fn make_ready(&mut self, id: QueueId, now: Time) -> &mut RunQueue<T> {
        self.waiting += 1;
        let queue = &mut self.queues[id.0 as usize];
        if queue.is_empty() {
            let earliest = self.virtual_now.saturating_sub(HEAD_START);
            queue.virtual_time = queue.virtual_time.max(earliest);
            queue.ready_since = now;
            self.ready.insert((queue.virtual_time, id));
        }
        queue
    }

    /// Takes the first tasks of the lane that runs next. `count` calculates their number from the
    /// length of the lane.
    pub(super) fn take(
        &mut self,
        count: impl FnOnce(usize) -> usize,
        tasks: &mut VecDeque<T>,
        now: Time,
    ) -> Option<(QueueId, Lane)> {
        let (virtual_time, id) = *self.ready.0.front()?;
        self.virtual_now = self.virtual_now.max(virtual_time);
        let queue = &mut self.queues[id.0 as usize];
        let lane = queue.next_lane();
        let waiting = &mut queue.lanes[lane as usize];
        for _ in 0..count(waiting.len()).max(1) {
            let Some(task) = waiting.pop_front() else { break };
            tasks.push_back(task);
            self.waiting -= 1;
        }
        if queue.is_empty() {
            queue.waited += now.since(queue.ready_since);
            self.ready.0.pop_front();
        }
        Some((id, lane))
    }

    /// Adds processor time to a queue that has members.
    pub(super) fn charge(&mut self, id: QueueId, lane: Lane, time: Duration) {
        let queue = &mut self.queues[id.0 as usize];
        if !queue.is_empty() {
            self.ready.remove((queue.virtual_time, id));
            self.ready.insert((queue.virtual_time + time, id));
        }
        queue.virtual_time += time;
        queue.used += time;
        queue.input_lead = match lane {
            Lane::Input => queue.input_lead + time,
            Lane::Other => queue.input_lead.saturating_sub(time),
        };
    }

    /// A task has changed its queue in a turn of this length. The turn counts for both queues, so
    /// that neither gets free time. The load shows it for the second one only.
    pub(super) fn charge_move(&mut self, from: QueueId, to: QueueId, time: Duration) {
        self.charge(to, Lane::Other, time);
        self.queues[from.0 as usize].passed_on += time;
    }

    /// The load of the last period, the busiest namespace first.
    pub(super) fn load(&mut self, now: Time) -> Vec<NamespaceLoad> {
        self.end_period(now);
        self.last_load.clone()
    }

    /// Starts the next period if it is due, and drops the queues without members.
    pub(super) fn end_period(&mut self, now: Time) {
        let period = now.since(self.period_began);
        if period < PERIOD {
            return;
        }
        self.period_began = now;
        self.last_load = Vec::new();
        self.queues.retain(|_, queue| {
            if queue.is_empty() {
                queue.lanes.iter_mut().for_each(|lane| lane.shrink_to(KEPT_TASKS_MAX));
            } else {
                queue.waited += now.since(std::mem::replace(&mut queue.ready_since, now));
            }
            let passed_on = std::mem::take(&mut queue.passed_on);
            let used = std::mem::take(&mut queue.used).saturating_sub(passed_on);
            let threads = used.div_duration_f64(period);
            let waiting = std::mem::take(&mut queue.waited).div_duration_f64(period).min(1.0);
            if threads > 0.0 {
                let namespace = queue.namespace.clone();
                self.last_load.push(NamespaceLoad { namespace, threads, waiting });
            }
            let unused = queue.namespace.as_ref().filter(|_| queue.members == 0);
            unused.and_then(|namespace| self.by_namespace.remove(namespace)).is_none()
        });
        self.last_load.sort_by(|one, other| other.threads.total_cmp(&one.threads));
    }
}
