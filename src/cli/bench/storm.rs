//! `bench storm`: many clients join one topic at once. Each watches it and checks every event.
//!
//! Each client must see each other client exactly once, in its snapshot or as a join. A leave, an
//! update, a second join or an unknown client is an error.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Context as _;
use tokio::sync::{Notify, mpsc};
use waxwing_base::types::Time;
use waxwing_client::Track;
use waxwing_client::raw_watcher::{RawWatcher, WatchSink};
use waxwing_runtime::supervise::{Clock, Shutdown, Task};

use super::receivers::BenchContext;
use super::report::Report;
use super::run_name;
use crate::cli::Globals;

#[derive(Debug, clap::Args)]
pub(super) struct StormArgs {
    /// Number of clients, spread over the nodes of --node.
    #[arg(long, value_name = "N", default_value_t = 2_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    attachments: u32,
    /// Number of connections that the clients share.
    #[arg(long, value_name = "N", default_value_t = 24, value_parser = clap::value_parser!(u32).range(1..))]
    connections: u32,
    /// Bytes of metadata of each client.
    #[arg(long, value_name = "BYTES", default_value_t = 0, value_parser = clap::value_parser!(u32).range(0..=4096))]
    meta: u32,
}

pub(super) async fn run(args: StormArgs, globals: &Globals) -> anyhow::Result<()> {
    let context = BenchContext::new(globals)?;
    let nodes = context.nodes(&[&globals.node]).await?;
    let mut channels = Vec::new();
    for address in globals.node.iter().cycle().take(args.connections as usize) {
        channels.push(context.channel(address).await?);
    }
    let topic = run_name()?;
    let meta = vec![b'.'; args.meta as usize];
    let goal = Arc::new(Goal::new(args.attachments.into(), context.clock));
    let stop = Shutdown::new();
    let (done_tx, mut done) = mpsc::channel(args.attachments as usize);

    let before = nodes.read().await;
    let start = context.clock.now();
    for number in 0..args.attachments {
        let channel = channels[number as usize % channels.len()].clone();
        let track = Track::new(topic.clone(), key(number)).id("1").meta(meta.clone());
        let mut checker = RoomChecker::new(args.attachments, Arc::clone(&goal));
        let (metadata, client) = (context.metadata.clone(), context.options.client.clone());
        let (stop, done) = (stop.clone(), done_tx.clone());
        context.supervisor.spawn(Task::Client("watcher".to_owned()), async move {
            let broke = stop
                .run_until_cancelled(async {
                    let opened =
                        RawWatcher::open(channel, &metadata, &client, track, &mut checker).await;
                    let mut watcher = match opened {
                        Ok(watcher) => watcher,
                        Err(why) => return why,
                    };
                    loop {
                        if let Err(why) = watcher.next(&mut checker).await {
                            return why;
                        }
                        tokio::task::consume_budget().await;
                    }
                })
                .await;
            // If the benchmark has already failed, the channel is closed.
            let _ = done.send(Done { number, broke, checker }).await;
        });
    }
    drop(done_tx);
    let reached = tokio::select! {
        reached = tokio::time::timeout(globals.timeout.max(Duration::from_secs(60)), goal.reached()) => reached.ok(),
        // The connection of a client broke.
        early = done.recv() => {
            let early = early.context("a client ended without a result")?;
            let why = early.broke.unwrap_or_default();
            anyhow::bail!("the connection of client {} broke: {why}", early.number);
        }
    };
    let cost = nodes.read().await.since(&before);
    stop.cancel();
    let mut total = Faults::default();
    let (mut events, mut slowest) = (0, 0);
    while let Some(Done { number, broke, checker }) = done.recv().await {
        if let Some(why) = broke {
            anyhow::bail!("the connection of client {number} broke: {why}");
        }
        total.add(&checker.faults);
        events += checker.seen_entries;
        slowest = slowest.max(u64::from(checker.left));
    }
    let mut report = Report::new("storm");
    report.count("ATTACHMENTS", "attachments", args.attachments.into());
    report.count("CONNECTIONS", "connections", args.connections.into());
    let all_s = reached.map(|at| (at - start).as_secs_f64());
    report.figure("ALL SAW ALL S", "all_saw_all_s", all_s);
    report.count("ENTRIES CHECKED", "entries_checked", events);
    report.count("RESETS", "resets", total.resets);
    report.count("FAULTS", "faults", total.sum());
    report.cost(&cost, events);
    report.note("bench_cpu_s", cost.own_s);
    report.note("missing_at_most", slowest);
    report.note("false_leaves", total.leaves);
    report.note("double_joins", total.doubles);
    report.note("updates", total.updates);
    report.note("strangers", total.unknown);
    report.show(globals)?;
    anyhow::ensure!(total.sum() == 0, "there were invalid events: {total:?}");
    anyhow::ensure!(
        reached.is_some(),
        "not all clients saw all others in time: one missed {slowest}"
    );
    Ok(())
}

struct Done {
    number: u32,
    broke: Option<String>,
    checker: RoomChecker,
}

fn key(number: u32) -> String {
    format!("u{number:07}")
}

/// Reports when each client has seen all others.
struct Goal {
    left: AtomicU64,
    at_us: AtomicU64,
    reached: Notify,
    clock: Clock,
}

impl Goal {
    fn new(clients: u64, clock: Clock) -> Self {
        let reached = Notify::new();
        Self { left: AtomicU64::new(clients), at_us: AtomicU64::new(0), reached, clock }
    }

    fn one_more(&self) {
        if self.left.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.at_us.store(self.clock.now().as_micros(), Ordering::SeqCst);
            self.reached.notify_one();
        }
    }

    async fn reached(&self) -> Time {
        self.reached.notified().await;
        Time::from_micros(self.at_us.load(Ordering::SeqCst))
    }
}

/// Numbers of invalid events.
#[derive(Debug, Default, Clone)]
struct Faults {
    leaves: u64,
    doubles: u64,
    updates: u64,
    unknown: u64,
    /// Resets are valid, but reported.
    resets: u64,
}

impl Faults {
    const fn sum(&self) -> u64 {
        self.leaves + self.doubles + self.updates + self.unknown
    }

    fn add(&mut self, other: &Self) {
        self.leaves += other.leaves;
        self.doubles += other.doubles;
        self.updates += other.updates;
        self.unknown += other.unknown;
        self.resets += other.resets;
    }
}

/// Checks the events of one client. `seen` has one bit for each client that it has seen.
struct RoomChecker {
    seen: Vec<u64>,
    left: u32,
    all: u32,
    has_all: bool,
    begun: bool,
    seen_entries: u64,
    faults: Faults,
    goal: Arc<Goal>,
}

impl RoomChecker {
    fn new(all: u32, goal: Arc<Goal>) -> Self {
        Self {
            seen: vec![0; (all as usize).div_ceil(64)],
            left: all,
            all,
            has_all: false,
            begun: false,
            seen_entries: 0,
            faults: Faults::default(),
            goal,
        }
    }

    fn number(&self, key: &[u8]) -> Option<u32> {
        let digits = key.strip_prefix(b"u")?;
        let number = std::str::from_utf8(digits).ok()?.parse().ok()?;
        (number < self.all).then_some(number)
    }
}

impl WatchSink for RoomChecker {
    fn event(&mut self, is_new_list: bool, reset: bool) {
        if !is_new_list {
            return;
        }
        // A second snapshot is valid only after a reset.
        if std::mem::replace(&mut self.begun, true) {
            self.faults.resets += 1;
            if !reset {
                self.faults.doubles += 1;
            }
            self.seen.fill(0);
            self.left = self.all;
        }
    }

    fn join(&mut self, key: &[u8]) {
        self.seen_entries += 1;
        let Some(number) = self.number(key) else {
            self.faults.unknown += 1;
            return;
        };
        let (word, bit) = ((number / 64) as usize, 1 << (number % 64));
        if self.seen[word] & bit != 0 || !self.begun {
            self.faults.doubles += 1;
            return;
        }
        self.seen[word] |= bit;
        self.left -= 1;
    }

    fn update(&mut self, _: &[u8]) {
        self.faults.updates += 1;
    }

    fn leave(&mut self, _: &[u8]) {
        self.faults.leaves += 1;
    }

    fn end(&mut self) {
        if self.left == 0 && !std::mem::replace(&mut self.has_all, true) {
            self.goal.one_more();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checker(all: u32) -> RoomChecker {
        RoomChecker::new(all, Arc::new(Goal::new(1, Clock::new())))
    }

    #[test]
    fn each_invalid_event_is_counted() {
        type Action = fn(&mut RoomChecker);
        let check = |act: Action, faults: u64, left: u32| {
            let mut checker = checker(3);
            checker.event(true, false);
            checker.join(b"u0000000");
            act(&mut checker);
            assert_eq!((checker.faults.sum(), checker.left), (faults, left));
        };
        check(|checker| checker.join(b"u0000001"), 0, 1);
        check(|checker| checker.join(b"u0000000"), 1, 2);
        check(|checker| checker.leave(b"u0000000"), 1, 2);
        check(|checker| checker.update(b"u0000000"), 1, 2);
        check(|checker| checker.join(b"u0000003"), 1, 2);
        check(|checker| checker.join(b"bob"), 1, 2);
        check(|checker| checker.event(true, false), 1, 3);
        check(
            |checker| {
                checker.event(true, true);
                checker.join(b"u0000000");
            },
            0,
            2,
        );
        let mut early = checker(3);
        early.join(b"u0000000");
        assert_eq!(early.faults.sum(), 1, "a join before the snapshot");
    }
}
