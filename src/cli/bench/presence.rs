//! `bench presence`: measures how long presences of one node take to appear on another, all
//! together and one by one.

use std::time::Duration;

use anyhow::Context as _;
use hdrhistogram::Histogram;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use waxwing_base::types::Time;
use waxwing_client::{Client, Event, Events, Track};

use super::receivers::BenchContext;
use super::report::{Progress, Report};
use super::run_name;
use crate::cli::presence::reader::PresenceReader;
use crate::cli::{Globals, Usage};

/// Presences in one request. The next request is sent before the first one is answered.
const BATCH_LEN: usize = 5_000;
/// Default limit of presences in one session.
const SESSION_PRESENCES_MAX: u32 = 100_000;
/// Time between two counts on the other node.
const COUNT_INTERVAL: Duration = Duration::from_millis(2);

#[derive(Debug, clap::Args)]
pub(super) struct PresenceArgs {
    /// Number of presences on the first node of --node. One session tracks up to 100,000.
    #[arg(long, value_name = "N", default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    presences: u32,
    /// Number of topics for these presences.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    topics: u32,
    /// Bytes of metadata of each presence.
    #[arg(long, value_name = "BYTES", default_value_t = 32, value_parser = clap::value_parser!(u32).range(0..=4096))]
    meta: u32,
    /// Afterwards, track N presences one by one. Each is timed until a watcher on the second node
    /// sees it.
    #[arg(long, value_name = "N", default_value_t = 500)]
    singles: u32,
    /// How long to keep the presences before they are removed.
    #[arg(long, value_name = "TIME", value_parser = waxwing_config::value::parse_duration, default_value = "0")]
    hold: Duration,
}

pub(super) async fn run(args: PresenceArgs, globals: &Globals) -> anyhow::Result<()> {
    let [here, there, ..] = globals.node.as_slice() else {
        return Err(Usage("bench presence needs two nodes: --node A,B".to_owned()).into());
    };
    let context = BenchContext::new(globals)?;
    let (here, there) = (std::slice::from_ref(here), std::slice::from_ref(there));
    let nodes = context.nodes(&[here, there]).await?;
    let far = context.nodes(&[there]).await?;
    // One session, or several if the presences exceed its limit.
    let mut trackers = Vec::new();
    for _ in 0..args.presences.div_ceil(SESSION_PRESENCES_MAX) {
        trackers.push(context.publisher(here).await?.0);
    }
    let reader =
        PresenceReader::connect(&Globals { node: there.to_vec(), ..globals.clone() }).await?;
    let name = run_name()?;
    let tracks = tracks(&args, &name);
    let counts = counts(&tracks);

    let (before, far_before) = (nodes.read().await, far.read().await);
    let first = context.clock.now();
    let (last, complete, shown) = tokio::try_join!(
        track_all(&context, &trackers, tracks),
        complete(&context, &reader, &counts),
        async { Ok::<_, anyhow::Error>(Progress::new(globals, "tracking", 1)) },
    )?;
    drop(shown);
    let cost = nodes.read().await.since(&before);
    let grown = far.read().await.nodes_rss.zip(far_before.nodes_rss).map(|(now, then)| now - then);
    let listed = listed(&reader, &counts).await?;
    let singles = singles(&context, here, there, &name, &args).await?;
    if !args.hold.is_zero() {
        Progress::wait(globals, "holding", args.hold).await;
    }

    let left = context.clock.now();
    for tracker in &trackers {
        tracker.close().await;
    }
    let empty: Vec<_> = counts.iter().map(|(topic, _)| (topic.clone(), 0)).collect();
    let gone = self::complete(&context, &reader, &empty).await?;

    let mut report = Report::new("presence");
    let seconds = |from: Time, to: Time| Some((to - from).as_secs_f64());
    report.count("PRESENCES", "presences", args.presences.into());
    report.figure("FROM FIRST S", "complete_from_first_s", seconds(first, complete));
    report.figure("FROM LAST S", "complete_from_last_s", seconds(last, complete));
    report.figure("LEFT S", "gone_s", seconds(left, gone));
    let ms =
        |quantile| (!singles.is_empty()).then(|| singles.value_at_quantile(quantile) as f64 / 1e3);
    report.figure("ONE P50 MS", "one_p50_ms", ms(0.5));
    report.figure("ONE P99 MS", "one_p99_ms", ms(0.99));
    report.cost(&cost, args.presences.into());
    report.note("remote_rss_bytes_each", grown.map(|bytes| bytes / f64::from(args.presences)));
    report.note("sessions", trackers.len());
    report.note("listed", listed);
    report.note("topics", args.topics);
    report.note("meta_bytes", args.meta);
    report.note("singles", args.singles);
    report.show(globals)
}

fn tracks(args: &PresenceArgs, name: &str) -> Vec<Track> {
    let meta = bytes::Bytes::from(vec![b'.'; args.meta as usize]);
    let each = (0..args.presences).map(|number| {
        let topic = format!("{name}:{}", number % args.topics);
        // Twelve bytes, as in the measurements of memory.
        Track::new(topic, format!("user{number:08}")).id("1").meta(meta.clone())
    });
    each.collect()
}

/// The expected number of presences in each topic.
fn counts(tracks: &[Track]) -> Vec<(String, u64)> {
    let mut counts = std::collections::BTreeMap::<String, u64>::new();
    for track in tracks {
        match counts.get_mut(&track.topic) {
            Some(count) => *count += 1,
            None => {
                counts.insert(track.topic.clone(), 1);
            }
        }
    }
    counts.into_iter().collect()
}

/// Tracks all presences. Returns the time when the last request was sent.
async fn track_all(
    context: &BenchContext,
    clients: &[Client],
    mut tracks: Vec<Track>,
) -> anyhow::Result<Time> {
    let mut answers = Vec::new();
    let mut sent = context.clock.now();
    let mut clients =
        clients.iter().flat_map(|client| [client; SESSION_PRESENCES_MAX as usize / BATCH_LEN]);
    while !tracks.is_empty() {
        let rest = tracks.split_off(BATCH_LEN.min(tracks.len()));
        let batch = std::mem::replace(&mut tracks, rest);
        let client = clients.next().context("there is a session for each 100,000 presences")?;
        answers.push(client.begin_track_all(batch).await?);
        sent = context.clock.now();
    }
    for answer in answers {
        for one in answer.await? {
            one.map_err(|error| anyhow::anyhow!("track: {error}"))?;
        }
    }
    Ok(sent)
}

/// Waits until each topic has the expected number of presences on the other node. Returns this
/// time.
async fn complete(
    context: &BenchContext,
    reader: &PresenceReader,
    counts: &[(String, u64)],
) -> anyhow::Result<Time> {
    let until = context.clock.now() + Duration::from_secs(120);
    for (topic, expected) in counts {
        loop {
            let count = reader.count(topic).await?;
            if count.presences == *expected {
                break;
            }
            anyhow::ensure!(
                context.clock.now() < until,
                "{topic} has {} of {expected} presences after two minutes",
                count.presences
            );
            tokio::time::sleep(COUNT_INTERVAL).await;
        }
    }
    Ok(context.clock.now())
}

/// Checks order and length of the lists. Returns the total length.
async fn listed(reader: &PresenceReader, counts: &[(String, u64)]) -> anyhow::Result<u64> {
    let mut total = 0;
    for (topic, expected) in counts {
        let listing = reader.list(topic, "", usize::MAX).await?;
        let rising = listing.entries.is_sorted_by(|a, b| (&a.key, &a.id) < (&b.key, &b.id));
        anyhow::ensure!(rising, "the list of {topic} is not in order");
        let len = listing.entries.len() as u64;
        anyhow::ensure!(len == *expected, "the list of {topic} has {len}, not {expected}");
        total += len;
    }
    Ok(total)
}

/// Measures the microseconds from each track request to the watcher's join.
async fn singles(
    context: &BenchContext,
    here: &[String],
    there: &[String],
    name: &str,
    args: &PresenceArgs,
) -> anyhow::Result<Histogram<u64>> {
    let mut took = Histogram::new_with_bounds(1, 60_000_000, 3)?;
    if args.singles == 0 {
        return Ok(took);
    }
    // A separate session, because the others may have reached their limit.
    let (tracker, _) = context.publisher(here).await?;
    let (watcher, mut events) = context.publisher(there).await?;
    let topic = format!("{name}:singles");
    watcher.watch(&*topic).await?;
    let progress = Progress::new(&context.globals, "one by one", args.singles.into());
    let mut rng = SmallRng::seed_from_u64(1);
    for number in 0..args.singles {
        // A random wait, so that presences start at any time between two diffs.
        tokio::time::sleep(Duration::from_millis(rng.random_range(20..80))).await;
        let key = format!("one{number:08}");
        let start = context.clock.now();
        let seen = seen(&mut events, &key);
        let track = tracker.track(Track::new(&*topic, &*key).id("1"));
        let (seen, tracked) =
            tokio::join!(tokio::time::timeout(context.globals.timeout, seen), track);
        tracked?;
        seen.context("the watcher did not see a presence in time")??;
        took.saturating_record((context.clock.now() - start).as_micros() as u64);
        progress.step();
    }
    tracker.close().await;
    watcher.close().await;
    Ok(took)
}

async fn seen(events: &mut Events, key: &str) -> anyhow::Result<()> {
    while let Some(event) = events.next().await {
        if let Event::Presence(event) = event
            && event.joins.iter().any(|join| join.key == key)
        {
            return Ok(());
        }
    }
    anyhow::bail!("the watcher was closed")
}
