//! `bench latency`: measures how long messages take at a fixed rate.
//!
//! The time of a message starts when it is due, not when it is sent. A stall delays the messages
//! after it, and all of their delays count.

use std::time::Duration;

use waxwing_bench::{Pacer, STAMP_LEN};
use waxwing_runtime::supervise::Shutdown;

use super::receivers::{BenchContext, ReceiverSpec, Receivers};
use super::report::{Progress, Report};
use super::{PlaceArgs, duration, run_name};
use crate::cli::Globals;

#[derive(Debug, clap::Args)]
pub(super) struct LatencyArgs {
    /// Messages per second.
    #[arg(long, value_name = "N", default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(1..))]
    rate: u64,
    /// Number of subscribers.
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
    subscribers: u32,
    /// Bytes of each payload; at least 24.
    #[arg(long, value_name = "BYTES", default_value_t = 128, value_parser = clap::value_parser!(u32).range(STAMP_LEN as i64..=1 << 22))]
    payload: u32,
    /// How long to measure.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration)]
    duration: Duration,
    /// Time before the measurement starts.
    #[arg(long, value_name = "TIME", default_value = "500ms", value_parser = crate::cli::globals::duration)]
    warmup: Duration,
    #[command(flatten)]
    placement: PlaceArgs,
}

pub(super) async fn run(args: LatencyArgs, globals: &Globals) -> anyhow::Result<()> {
    let context = BenchContext::new(globals)?;
    let (publishers, subscribers) =
        (args.placement.publishers(globals)?, args.placement.subscribers(globals));
    let nodes = context.nodes(&[publishers, subscribers]).await?;
    let topic = run_name()?;
    let digits = if args.subscribers <= 100 { 3 } else { 2 };
    let spec = ReceiverSpec { topic: 0, publishers: 1, latency_digits: Some(digits) };
    let progress = Progress::new(globals, "subscribing", args.subscribers.into());
    let receivers = Receivers::open(
        &context,
        subscribers,
        args.placement.connections(args.subscribers),
        vec![spec; args.subscribers as usize],
        |_| topic.clone(),
        None,
        &progress,
    )
    .await?;
    drop(progress);
    let (client, _events) = context.publisher(publishers).await?;
    let stop = Shutdown::new();
    let pacer = Pacer {
        client: client.clone(),
        topic,
        payload: vec![b'.'; args.payload as usize],
        rate: args.rate,
        clock: context.clock,
        measured_from: context.clock.now() + args.warmup,
        stop: stop.clone(),
    };
    // A separate thread, because timers of the runtime have a resolution of a millisecond. That is
    // ten times the measured latency.
    let paced = tokio::task::spawn_blocking(|| pacer.run());
    tokio::time::sleep(args.warmup).await;
    let before = nodes.read().await;
    let delivered = receivers.sum(|counters| &counters.received);
    Progress::wait(globals, "latency", args.duration).await;
    let delivered = receivers.sum(|counters| &counters.received) - delivered;
    let cost = nodes.read().await.since(&before);
    stop.cancel();
    let sent = paced.await??;
    anyhow::ensure!(client.close().await, "the publisher's connection broke");
    let results = receivers.finish(&[(0, sent)]).await?;
    let Some(latency) = results.latency else { anyhow::bail!("nothing was measured") };
    let us = |quantile: f64| Some(latency.value_at_quantile(quantile) as f64);
    let mut report = Report::new("latency");
    report.figure("P50 US", "p50_us", us(0.5));
    report.figure("P99 US", "p99_us", us(0.99));
    report.figure("P99.9 US", "p999_us", us(0.999));
    report.figure("MAX US", "max_us", Some(latency.max() as f64));
    report.cost(&cost, delivered);
    report.tally(&results.tally);
    report.note("measured", latency.len());
    report.note("rate", args.rate);
    report.note("sent", sent);
    report.note("subscribers", args.subscribers);
    report.note("payload_bytes", args.payload);
    report.note("across", args.placement.across);
    report.show(globals)?;
    results.tally.verdict()
}
