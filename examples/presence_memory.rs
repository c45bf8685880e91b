//! Measures the memory of remote presences and the speed of the presence module.
//!
//! `cargo run --release --example presence_memory` prints these figures:
//!
//! - the resident memory of a presence from another node, in many topics and in one topic, with
//!   keys of 12 bytes and 32 bytes of metadata
//! - the time to merge a delta of 1,000 presences into a topic of 1,000,000
//! - the time to count the presences of a topic
//! - how long a shard is locked while all its presences are read

use std::time::Duration;

use waxwing_base::types::{
    ClusterName, Incarnation, Namespace, NodeName, Replica, SessionId, Time, Topic, TopicHasher,
};
use waxwing_presence::{
    Claim, Delta, DeltaEntry, Diff, Fields, FullStateScan, Kind, RequestStamp, SHARDS,
    ScanProgress, Tracker, shard_of,
};
// Use the program's allocator.
use waxwing_memory as _;

fn resident() -> usize {
    let statm = std::fs::read_to_string("/proc/self/statm").unwrap_or_default();
    let pages = statm.split(' ').nth(1).and_then(|pages| pages.parse::<usize>().ok());
    pages.unwrap_or(0) * 4_096
}

/// CPU time of this thread. Other programs affect it only through the CPU caches.
fn cpu_time() -> anyhow::Result<Duration> {
    let time = nix::time::clock_gettime(nix::time::ClockId::CLOCK_THREAD_CPUTIME_ID)?;
    Ok(time.into())
}

fn replica(name: &str) -> anyhow::Result<Replica> {
    Ok(Replica { name: NodeName::parse(name)?, incarnation: Incarnation(1) })
}

/// Distributes the keys, so that they don't arrive in sorted order.
fn key(number: u64) -> String {
    format!("{:012}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15) % 1_000_000_000_000)
}

fn entry(topic: &Topic, number: u64, counter: u64, short_id: bool) -> anyhow::Result<DeltaEntry> {
    let mut session = [0; 16];
    session[..8].copy_from_slice(&number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes());
    let session = SessionId(session);
    let id = if short_id { "tab1".to_owned() } else { session.to_string() };
    let claim = Claim::new(&Fields {
        key: &key(number),
        id: &id,
        meta: &[b'm'; 32],
        session,
        epoch: 1,
        number: 1,
        revision: 1,
        base: 0,
        since_ms: 1_700_000_000_000,
        requested: RequestStamp { epoch: 1, counter },
        linger: Duration::from_secs(5),
    })?;
    Ok(DeltaEntry { counter, topic: topic.clone(), claim })
}

struct Fill {
    shards: Vec<Tracker>,
    counters: Vec<u64>,
    origin: Replica,
}

impl Fill {
    fn new() -> anyhow::Result<Self> {
        let (me, origin) = (replica("b")?, replica("a")?);
        let mut shards: Vec<Tracker> = (0..SHARDS).map(|_| Tracker::new(me.clone())).collect();
        for shard in &mut shards {
            let mut diff = Diff::new();
            shard.replica_up(&origin, Time::ZERO, &mut diff);
        }
        Ok(Self { shards, counters: vec![0; SHARDS], origin })
    }

    /// Merges a delta with entries of one topic, as if it came from a peer. Returns the CPU time.
    fn merge(
        &mut self,
        topic: &Topic,
        numbers: std::ops::Range<u64>,
        short_id: bool,
    ) -> anyhow::Result<Duration> {
        let shard = shard_of(topic);
        let from = self.counters[shard];
        let mut adds = Vec::new();
        for number in numbers {
            self.counters[shard] += 1;
            adds.push(entry(topic, number, self.counters[shard], short_id)?);
        }
        let delta = Delta {
            replica: self.origin.clone(),
            from,
            to: self.counters[shard],
            adds,
            removes: Vec::new(),
            kind: Kind::Interval,
            down_for: None,
        };
        let mut diff = Diff::new();
        let start = cpu_time()?;
        self.shards[shard].merge(&self.origin.name, delta, Time::ZERO, &mut diff)?;
        Ok(cpu_time()? - start)
    }
}

/// Measures how long a shard is locked while its presences are read: all at once, and in the pages
/// that watches and transfers use.
#[expect(clippy::print_stdout, reason = "the program prints its results")]
fn measure_reads(fill: &Fill, topic: &Topic) -> anyhow::Result<()> {
    let tracker = &fill.shards[shard_of(topic)];
    let start = cpu_time()?;
    let all = tracker.snapshot(topic);
    println!("  reading all {} at once: {:?}", all.len(), cpu_time()? - start);
    let mut longest = Duration::ZERO;
    let mut last: Option<waxwing_presence::VisiblePresence> = None;
    loop {
        let start = cpu_time()?;
        let after = last.as_ref().map(|last| (last.key(), last.id()));
        let page = tracker.page(topic, None, after, 1_000);
        longest = longest.max(cpu_time()? - start);
        let Some(end) = page.last().cloned() else { break };
        last = Some(end);
    }
    println!("  in pages of 1,000: {longest:?} at most");
    let mut longest = Duration::ZERO;
    let mut scan = FullStateScan::new(&fill.origin);
    loop {
        let start = cpu_time()?;
        let read = tracker.read_full_state(&mut scan, 2_000, Time::ZERO);
        longest = longest.max(cpu_time()? - start);
        if !matches!(read, ScanProgress::More) {
            break;
        }
    }
    println!("  for a peer, in chunks of 2,000: {longest:?} at most");
    Ok(())
}

#[expect(clippy::print_stdout, reason = "the program prints its results")]
fn main() -> anyhow::Result<()> {
    let hasher = TopicHasher::new(&ClusterName::parse("bench")?);
    let cases =
        [(1_000, 1_000, true), (1_000, 1_000, false), (1, 1_000_000, true), (1, 1_000_000, false)];
    // Each case runs in its own process. Memory that an earlier case has freed would distort the
    // result.
    let Some(case) = std::env::args().nth(1) else {
        for case in 0..cases.len() {
            std::process::Command::new(std::env::current_exe()?).arg(case.to_string()).status()?;
        }
        return Ok(());
    };
    let case: usize = case.parse()?;
    for (topics, each, short_id) in cases.into_iter().skip(case).take(1) {
        let before = resident();
        let mut fill = Fill::new()?;
        let mut number = 0;
        let mut names = Vec::new();
        for topic in 0..topics {
            let topic = hasher.topic(&Namespace::default(), &format!("room:{topic}"), 100)?;
            for _ in 0..each / 1_000 {
                fill.merge(&topic, number..number + 1_000, short_id)?;
                number += 1_000;
            }
            names.push(topic);
        }
        let bytes = (resident() - before) as f64 / number as f64;
        let id = if short_id { "short id" } else { "default id" };
        println!("{topics} x {each}, {id}: {bytes:.0} B of resident memory for each presence");
        if topics == 1 {
            let mut times = Vec::new();
            for _ in 0..101 {
                times.push(fill.merge(&names[0], number..number + 1_000, short_id)?);
                number += 1_000;
            }
            times.sort_unstable();
            let (fastest, median, slow) = (times[0], times[50], times[90]);
            println!(
                "  merging 1,000 presences: median {median:?}, fastest {fastest:?}, p90 {slow:?}"
            );
            let start = cpu_time()?;
            let shard = &fill.shards[shard_of(&names[0])];
            let counted: usize = (0..1_000).map(|_| shard.count(&names[0]).presences).sum();
            println!("  counting {}: {:?} each", counted / 1_000, (cpu_time()? - start) / 1_000);
            measure_reads(&fill, &names[0])?;
        }
    }
    Ok(())
}
