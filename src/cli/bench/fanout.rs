//! `bench fanout`: measures the time until the last of many subscribers has received a message.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use waxwing_bench::{Finish, STAMP_LEN, Stamp};
use waxwing_client::Publish;

use super::measure::median;
use super::receivers::{BenchContext, ReceiverSpec, Receivers};
use super::report::{Progress, Report};
use super::{PlaceArgs, run_name};
use crate::cli::Globals;

/// Time between two rounds, so that they do not affect each other.
const PAUSE: Duration = Duration::from_millis(50);

#[derive(Debug, clap::Args)]
pub(super) struct FanoutArgs {
    /// Number of subscribers.
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..))]
    subscribers: u32,
    /// Number of messages, sent one after the other.
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Bytes of each payload; at least 24.
    #[arg(long, value_name = "BYTES", default_value_t = 128, value_parser = clap::value_parser!(u32).range(STAMP_LEN as i64..=1 << 22))]
    payload: u32,
    #[command(flatten)]
    placement: PlaceArgs,
}

pub(super) async fn run(args: FanoutArgs, globals: &Globals) -> anyhow::Result<()> {
    let context = BenchContext::new(globals)?;
    let (publishers, subscribers) =
        (args.placement.publishers(globals)?, args.placement.subscribers(globals));
    let nodes = context.nodes(&[publishers, subscribers]).await?;
    let topic = run_name()?;
    let finish = Arc::new(Finish::default());
    let spec = ReceiverSpec { topic: 0, publishers: 1, latency_digits: None };
    let opening = context.clock.now();
    let progress = Progress::new(globals, "subscribing", args.subscribers.into());
    let receivers = Receivers::open(
        &context,
        subscribers,
        args.placement.connections(args.subscribers),
        vec![spec; args.subscribers as usize],
        |_| topic.clone(),
        Some(Arc::clone(&finish)),
        &progress,
    )
    .await?;
    drop(progress);
    let opened = context.clock.now() - opening;
    let (client, _events) = context.publisher(publishers).await?;
    let mut payload = vec![b'.'; args.payload as usize];
    let mut took = Vec::new();
    let progress = Progress::new(globals, "fanout", args.rounds.into());
    let before = nodes.read().await;
    for seq in 0..args.rounds.into() {
        tokio::time::sleep(PAUSE).await;
        finish.expect(args.subscribers.into());
        Stamp { publisher: 0, seq, time_us: 0 }.write(&mut payload);
        let start = context.clock.now();
        client.send(Publish::new(&topic, &payload)).await?;
        let last = tokio::time::timeout(globals.timeout, finish.reached()).await;
        let last = last
            .with_context(|| format!("not all subscribers received message {} in time", seq + 1))?;
        took.push((last - start).as_secs_f64() * 1e3);
        progress.step();
    }
    drop(progress);
    let cost = nodes.read().await.since(&before);
    client.close().await;
    let results = receivers.finish(&[(0, args.rounds.into())]).await?;
    took.sort_by(f64::total_cmp);
    let deliveries = u64::from(args.subscribers) * u64::from(args.rounds);
    let mut report = Report::new("fanout");
    report.count("SUBSCRIBERS", "subscribers", args.subscribers.into());
    report.figure("LAST MS MEDIAN", "last_ms_median", Some(median(&took)));
    report.figure("BEST MS", "last_ms_best", took.first().copied());
    report.figure("WORST MS", "last_ms_worst", took.last().copied());
    report.cost(&cost, deliveries);
    report.tally(&results.tally);
    report.note("rounds", args.rounds);
    report.note("payload_bytes", args.payload);
    report.note("across", args.placement.across);
    report.note("connections", args.placement.connections(args.subscribers));
    report.note("opening_s", opened.as_secs_f64());
    report.show(globals)?;
    results.tally.verdict()
}
