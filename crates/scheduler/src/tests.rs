//! Tests of the order in which tasks run. With a paused clock, each poll costs the same time.

use std::future::{pending, poll_fn};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Barrier};
use std::task::Poll;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use waxwing_base::clock::Clock;
use waxwing_base::types::{Namespace, Time};

use super::queues::{Lane, NamespaceLoad, QueueId, RunQueues};
use super::{Scheduler, has_woken_few, input_waker, move_to, yield_now};

const DEADLINE: Duration = Duration::from_secs(60);

fn namespace(name: &str) -> Namespace {
    Namespace::parse(name).unwrap()
}

/// Starts a task, and returns a future for its result.
fn spawn<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
    scheduler: &Scheduler,
    name: Option<&str>,
    future: F,
) -> impl Future<Output = Option<T>> + use<T, F> {
    let (sender, result) = oneshot::channel();
    let task = async move { drop(sender.send(future.await)) };
    scheduler.spawn(name.map(namespace).as_ref(), Box::pin(task));
    async move { tokio::time::timeout(DEADLINE, result).await.expect("the task ends").ok() }
}

/// Starts tasks that are always ready. Returns the number of their polls.
fn saturate(scheduler: &Scheduler, name: &str, tasks: usize) -> Arc<AtomicUsize> {
    let polls = Arc::new(AtomicUsize::new(0));
    for _ in 0..tasks {
        let (polls, namespace) = (polls.clone(), namespace(name));
        let task = async move {
            move_to(&namespace);
            loop {
                yield_now().await;
                polls.fetch_add(1, Ordering::Relaxed);
            }
        };
        scheduler.spawn(None, Box::pin(task));
    }
    polls
}

async fn until(polls: &AtomicUsize, count: usize) {
    // The clock stands still, so this counts the runner's slices. Each has at least one poll.
    for _ in 0..2 * count {
        if polls.load(Ordering::Relaxed) >= count {
            return;
        }
        tokio::task::yield_now().await;
    }
    panic!("the tasks were not polled {count} times");
}

#[tokio::test(start_paused = true)]
async fn quiet_namespace_overtakes_a_busy_one() {
    let scheduler = Scheduler::new(Clock::new());
    let polls = saturate(&scheduler, "busy", 10_000);
    until(&polls, 20_000).await;
    for (name, expected) in [("quiet", 0..100), ("busy", 9_000..11_000)] {
        let (spawner, polls) = (scheduler.clone(), polls.clone());
        let task = spawn(&scheduler, None, async move {
            let before = polls.load(Ordering::Relaxed);
            spawn(&spawner, Some(name), async move { polls.load(Ordering::Relaxed) - before }).await
        });
        let overtaking = task.await.flatten().unwrap();
        assert!(expected.contains(&overtaking), "{overtaking} tasks ran before that of {name}");
    }
}

#[tokio::test(start_paused = true)]
async fn input_overtakes_its_own_namespace() {
    let scheduler = Scheduler::new(Clock::new());
    let polls = saturate(&scheduler, "busy", 10_000);
    let (sender, waker) = oneshot::channel();
    let (mut sender, counted) = (Some(sender), polls.clone());
    let reader = poll_fn(move |cx| match sender.take() {
        Some(sender) => {
            sender.send(input_waker(cx.waker())).unwrap();
            Poll::Pending
        }
        None => Poll::Ready(counted.load(Ordering::Relaxed)),
    });
    let reader = spawn(&scheduler, Some("busy"), reader);
    let waker = waker.await.unwrap();
    until(&polls, 20_000).await;
    let before = polls.load(Ordering::Relaxed);
    waker.wake();
    assert_eq!(reader.await, Some(before));
}

#[tokio::test(start_paused = true)]
async fn busy_namespaces_get_equal_time() {
    let scheduler = Scheduler::new(Clock::new());
    let many = saturate(&scheduler, "many", 5_000);
    // The time before `few` has work gives it no credit.
    until(&many, 50_000).await;
    let few = saturate(&scheduler, "few", 3);
    until(&many, 100_000).await;
    let polls = few.load(Ordering::Relaxed);
    assert!((48_000..52_000).contains(&polls), "{polls}");
}

#[tokio::test(start_paused = true)]
async fn woken_tasks_run_before_their_waker() {
    let (scheduler, order) = (Scheduler::new(Clock::new()), Arc::new(Mutex::new(Vec::new())));
    let (sender, mut receiver) = mpsc::channel(8);
    let log = order.clone();
    let subscriber = spawn(&scheduler, None, async move {
        let mut messages = Vec::new();
        receiver.recv_many(&mut messages, 8).await;
        log.lock().push(format!("write {messages:?}"));
    });
    let publishers = [1, 2].map(|number| {
        let (sender, log) = (sender.clone(), order.clone());
        spawn(&scheduler, None, async move {
            sender.try_send(number).unwrap();
            yield_now().await;
            log.lock().push(format!("reply {number}"));
        })
    });
    subscriber.await;
    for publisher in publishers {
        publisher.await;
    }
    assert_eq!(*order.lock(), ["write [1, 2]", "reply 1", "reply 2"]);
}

#[tokio::test]
async fn only_lone_task_has_woken_few() {
    let scheduler = Scheduler::new(Clock::new());
    for (others, woken, expected) in [(0, 0, false), (0, 3, true), (0, 100, false), (1, 3, false)] {
        let (spawner, name) = (scheduler.clone(), format!("{others}-{woken}"));
        let task = spawn(&scheduler, Some(&name), async move {
            (0..woken).for_each(|_| spawner.spawn(None, Box::pin(async {})));
            has_woken_few()
        });
        (0..others).for_each(|_| drop(spawn(&scheduler, Some(&name), async {})));
        assert_eq!(task.await, Some(expected), "{others} others, {woken} woken");
    }
}

#[tokio::test]
async fn panic_ends_only_its_task() {
    let scheduler = Scheduler::new(Clock::new());
    assert_eq!(spawn::<(), _>(&scheduler, None, async { panic!("on purpose") }).await, None);
    assert_eq!(spawn(&scheduler, None, async { 7 }).await, Some(7));
}

#[test]
fn end_of_runtime_drops_sleeping_tasks() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let (scheduler, held) = (Scheduler::new(Clock::new()), Arc::new(()));
    let sleep = |held: Arc<()>| async move {
        let _held = held;
        pending::<()>().await;
    };
    runtime.block_on(async {
        scheduler.spawn(None, Box::pin(sleep(held.clone())));
        spawn(&scheduler, None, async {}).await
    });
    assert_eq!(Arc::strong_count(&held), 2);
    drop(runtime);
    scheduler.spawn(None, Box::pin(sleep(held.clone())));
    assert_eq!(Arc::strong_count(&held), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn backlog_activates_all_threads() {
    let scheduler = Scheduler::new(Clock::new());
    let (threads, is_done) = (Arc::new(Mutex::new(Vec::new())), Arc::new(AtomicBool::new(false)));
    let work = |_| {
        let (threads, is_done) = (threads.clone(), is_done.clone());
        spawn(&scheduler, Some("busy"), async move {
            while !is_done.load(Ordering::Relaxed) {
                yield_now().await;
                let (mut threads, thread) = (threads.lock(), std::thread::current().id());
                if !threads.contains(&thread) {
                    threads.push(thread);
                }
                is_done.fetch_or(threads.len() == 4, Ordering::Relaxed);
            }
        })
    };
    for task in Vec::from_iter((0..500).map(work)) {
        assert_eq!(task.await, Some(()));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_task_passes_a_blocked_runner() {
    let (scheduler, barrier) = (Scheduler::new(Clock::new()), Arc::new(Barrier::new(2)));
    let (began, has_begun) = oneshot::channel();
    let other = barrier.clone();
    let blocked = spawn(&scheduler, None, async move {
        began.send(()).unwrap();
        other.wait();
    });
    has_begun.await.unwrap();
    // Only a task that arrives after the runner's patience activates the other runner.
    let (passed, mut has_passed) = mpsc::channel(1);
    let passes = async {
        while has_passed.try_recv().is_err() {
            let passed = passed.clone();
            scheduler.spawn(None, Box::pin(async move { passed.try_send(()).unwrap_or_default() }));
            tokio::task::yield_now().await;
        }
    };
    let passes = tokio::time::timeout(DEADLINE, passes).await;
    barrier.wait();
    assert_eq!((passes, blocked.await), (Ok(()), Some(())));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn no_wake_up_is_lost_between_threads() {
    const ROUNDS: usize = 2_000;
    let scheduler = Scheduler::new(Clock::new());
    // Pairs of tasks pass a number back and forth, and one of them keeps changing its namespace.
    let pair = |_| {
        let ((ping, mut pinged), (pong, mut ponged)) = (mpsc::channel(1), mpsc::channel(1));
        let echo = async move {
            while let Some(number) = pinged.recv().await {
                pong.send(number + 1).await.unwrap();
            }
        };
        scheduler.spawn(None, Box::pin(echo));
        spawn(&scheduler, None, async move {
            let mut number = 0;
            while number < ROUNDS {
                move_to(&namespace(["a", "b", "c"][number % 3]));
                ping.send(number).await.unwrap();
                number = ponged.recv().await.unwrap();
                tokio::task::yield_now().await;
            }
            number
        })
    };
    for task in Vec::from_iter((0..50).map(pair)) {
        assert_eq!(task.await, Some(ROUNDS));
    }
}

/// Runs one task for `time`, and returns it.
fn run_one(queues: &mut RunQueues<char>, time: Duration, now: Time) -> Option<char> {
    let mut taken = std::collections::VecDeque::new();
    let (id, lane) = queues.take(|_| 1, &mut taken, now)?;
    queues.charge(id, lane, time);
    taken.pop_front()
}

#[test]
fn input_runs_first_but_not_forever() {
    let mut queues = RunQueues::new(Time::ZERO);
    for _ in 0..6 {
        queues.push(QueueId(0), Lane::Other, 'w', Time::ZERO);
        queues.push(QueueId(0), Lane::Input, 'r', Time::ZERO);
    }
    let run = || run_one(&mut queues, Duration::from_micros(250), Time::ZERO);
    assert_eq!(String::from_iter(std::iter::from_fn(run)), "rrrrwrwrwwww");
}

#[test]
fn load_describes_the_last_period() {
    let (mut queues, second) = (RunQueues::new(Time::ZERO), Duration::from_secs(1));
    let (busy, gone) = (queues.of(&namespace("busy")), queues.of(&namespace("gone")));
    queues.join(busy);
    queues.push(gone, Lane::Input, 'g', Time::ZERO);
    run_one(&mut queues, second, Time::ZERO);
    queues.push(busy, Lane::Input, 'b', Time::ZERO + second);
    queues.push(busy, Lane::Input, 'b', Time::ZERO + second);
    run_one(&mut queues, 2 * second, Time::ZERO + second);
    let load = |name, threads, waiting| NamespaceLoad {
        namespace: Some(namespace(name)),
        threads,
        waiting,
    };
    let expected = [load("busy", 0.5, 0.75), load("gone", 0.25, 0.0)];
    assert_eq!(queues.load(Time::ZERO + 4 * second), expected);
    assert_eq!(queues.of(&namespace("new")), gone, "a queue without members is dropped");
    assert_eq!(queues.load(Time::ZERO + 8 * second), []);
}
