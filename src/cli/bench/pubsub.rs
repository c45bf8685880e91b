//! `bench pubsub`: measures messages per second.
//!
//! Without `--rate`, the publishers stay at most a window ahead of the slowest receiver. This
//! measures the speed of the nodes, and not the length of their queues. With `--rate`, they publish
//! at that rate in any case, like real applications. `--max` finds the highest rate without a gap.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::mpsc;
use waxwing_bench::{Pace, Publisher, STAMP_LEN, TopicProgress};
use waxwing_runtime::supervise::{Shutdown, Task};

use super::measure::CpuCost;
use super::nodes::Nodes;
use super::receivers::{BenchContext, ReceiverSpec, Receivers, Results};
use super::report::{Progress, Report};
use super::{PlaceArgs, duration, run_name};
use crate::cli::Globals;

#[derive(Debug, Clone, clap::Args)]
pub(super) struct PubsubArgs {
    /// Number of publishers, each with its own session.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    publishers: u32,
    /// Number of subscribers, each to one topic.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    subscribers: u32,
    /// Number of topics. Publishers and subscribers are assigned to them in turn.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    topics: u32,
    /// Bytes of each payload; at least 24.
    #[arg(long, value_name = "BYTES", default_value_t = 128, value_parser = clap::value_parser!(u32).range(STAMP_LEN as i64..=1 << 22))]
    payload: u32,
    /// Messages that a publisher sends at once.
    #[arg(long, value_name = "N", default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..))]
    batch: u32,
    /// Maximum number of messages on their way to the slowest subscriber. [default: 16384, or 2 MiB
    /// of them]
    #[arg(long, value_name = "N", conflicts_with_all = ["rate", "max"], value_parser = clap::value_parser!(u32).range(1..))]
    window: Option<u32>,
    /// Publish N messages per second in total, even if subscribers are slower.
    #[arg(long, value_name = "N", conflicts_with = "max", value_parser = clap::value_parser!(u64).range(1..))]
    rate: Option<u64>,
    /// Find the highest rate without a gap.
    #[arg(long)]
    max: bool,
    /// How long to measure.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration)]
    duration: Duration,
    /// Time before the measurement starts.
    #[arg(long, value_name = "TIME", default_value = "500ms", value_parser = crate::cli::globals::duration)]
    warmup: Duration,
    #[command(flatten)]
    placement: PlaceArgs,
}

pub(super) async fn run(args: PubsubArgs, globals: &Globals) -> anyhow::Result<()> {
    let context = BenchContext::new(globals)?;
    let nodes = context
        .nodes(&[args.placement.publishers(globals)?, args.placement.subscribers(globals)])
        .await?;
    let (outcome, rate) = if args.max {
        search(&context, &nodes, &args).await?
    } else {
        let pace = args.rate.map_or(Pace::Window(args.window()), Pace::Rate);
        (measure(&context, &nodes, &args, pace, args.duration, "pubsub").await?, args.rate)
    };
    let Outcome { cost, published, delivered, results } = outcome;
    let seconds = cost.wall.as_secs_f64();
    let mut report = Report::new("pubsub");
    report.figure("PUBLISHES/S", "publishes_per_s", Some(published as f64 / seconds));
    report.figure("DELIVERIES/S", "deliveries_per_s", Some(delivered as f64 / seconds));
    report.cost(&cost, delivered);
    report.tally(&results.tally);
    report.note("publishers", args.publishers);
    report.note("subscribers", args.subscribers);
    report.note("topics", args.topics);
    report.note("payload_bytes", args.payload);
    report.note("across", args.placement.across);
    report.note("connections", args.placement.connections(args.subscribers));
    report.note("rate", rate);
    report.note("seconds", seconds);
    report.show(globals)?;
    results.tally.verdict()
}

impl PubsubArgs {
    fn window(&self) -> u64 {
        let fits = (2 << 20) / (u64::from(self.payload) + 80);
        self.window.map_or(fits.clamp(16, 16_384), u64::from)
    }
}

struct Outcome {
    cost: CpuCost,
    published: u64,
    delivered: u64,
    results: Results,
}

/// Starts at the rate that a window reaches, and raises it by half until there is a gap. Then it
/// halves the span between the best rate and the lowest one that failed.
async fn search(
    context: &BenchContext,
    nodes: &Nodes,
    args: &PubsubArgs,
) -> anyhow::Result<(Outcome, Option<u64>)> {
    const SPANS: usize = 5;
    let short = args.duration.min(Duration::from_secs(2));
    let window = Pace::Window(args.window());
    let first = measure(context, nodes, args, window, short, "first guess").await?;
    first.results.tally.verdict()?;
    let mut low = 0;
    let mut try_rate = (first.published as f64 / first.cost.wall.as_secs_f64()) as u64;
    let mut high = None;
    for _ in 0..SPANS + 3 {
        let what = format!("{try_rate}/s");
        let rate = Pace::Rate(try_rate.max(1));
        let outcome = measure(context, nodes, args, rate, short, &what).await?;
        outcome.results.tally.verdict()?;
        // The limit is also reached if the publishers fall behind the rate.
        let reached = outcome.published as f64 / outcome.cost.wall.as_secs_f64();
        if outcome.results.tally.gaps == 0 && reached > 0.97 * try_rate as f64 {
            low = try_rate;
        } else {
            high = Some(try_rate);
        }
        try_rate = match high {
            None => low + low / 2,
            Some(high) => low + (high - low) / 2,
        };
        if high.is_some_and(|high| high - low <= high / 20) {
            break;
        }
    }
    anyhow::ensure!(low > 0, "no rate without gaps was found");
    // The full duration may need a slightly lower rate.
    loop {
        let what = format!("{low}/s, full run");
        let outcome = measure(context, nodes, args, Pace::Rate(low), args.duration, &what).await?;
        if outcome.results.tally.gaps == 0 || low < 100 {
            return Ok((outcome, Some(low)));
        }
        low -= low / 10;
    }
}

async fn measure(
    context: &BenchContext,
    nodes: &Nodes,
    args: &PubsubArgs,
    pace: Pace,
    time: Duration,
    what: &str,
) -> anyhow::Result<Outcome> {
    let globals = &context.globals;
    let name = run_name()?;
    let (publishers, topics) = (args.publishers as usize, args.topics as usize);
    let specs = (0..args.subscribers as usize)
        .map(|i| ReceiverSpec { topic: i % topics, publishers, latency_digits: None })
        .collect();
    let progress = Progress::new(globals, "subscribing", args.subscribers.into());
    let receivers = Receivers::open(
        context,
        args.placement.subscribers(globals),
        args.placement.connections(args.subscribers),
        specs,
        |topic| format!("{name}:{topic}"),
        None,
        &progress,
    )
    .await?;
    drop(progress);
    let mut topic_progresses: Vec<TopicProgress> =
        (0..topics).map(|_| TopicProgress::default()).collect();
    for (i, counters) in receivers.counters.iter().enumerate() {
        topic_progresses[i % topics].receivers.push(Arc::clone(counters));
    }
    let topic_progresses: Vec<Arc<TopicProgress>> =
        topic_progresses.into_iter().map(Arc::new).collect();

    let stop = Shutdown::new();
    let (done, mut ended) = mpsc::channel(publishers);
    for number in 0..publishers {
        let (client, events) = context.publisher(args.placement.publishers(globals)?).await?;
        let publisher = Publisher {
            number: number as u32,
            topic: format!("{name}:{}", number % topics),
            payload: vec![b'.'; args.payload as usize],
            batch: args.batch.into(),
            pace: match pace {
                Pace::Rate(rate) => Pace::Rate((rate / publishers as u64).max(1)),
                window @ Pace::Window(_) => window,
            },
            topic_progress: Arc::clone(&topic_progresses[number % topics]),
            clock: context.clock,
            client,
            events,
            seq: 0,
        };
        let (stop, done) = (stop.clone(), done.clone());
        context.supervisor.spawn(Task::Client("publisher".to_owned()), async move {
            let _ = done.send(publisher.run(stop).await).await;
        });
    }
    drop(done);

    tokio::time::sleep(args.warmup).await;
    let published = || {
        topic_progresses
            .iter()
            .map(|topic_progress| topic_progress.sent.load(Ordering::Relaxed))
            .sum::<u64>()
    };
    let delivered = || receivers.sum(|counters| &counters.received);
    let (before, published_before, delivered_before) =
        (nodes.read().await, published(), delivered());
    Progress::wait(globals, what, time).await;
    let (published, delivered) = (published() - published_before, delivered() - delivered_before);
    let cost = nodes.read().await.since(&before);
    stop.cancel();
    let mut sent = vec![(0, 0); publishers];
    while let Some(done) = ended.recv().await {
        let (number, count) = done?;
        sent[number as usize] = (number as usize % topics, count);
    }
    let results = receivers.finish(&sent).await?;
    Ok(Outcome { cost, published, delivered, results })
}
