//! Loads with one publisher and many subscribers, over the protocol of Redis or NATS.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use waxwing::cli::bench::measure::median;
use waxwing_base::types::Time;
use waxwing_runtime::supervise::Clock;

use crate::connections::{Publisher, Subscribers, Writer};
use crate::protocol::{Channel, Dialect, Target};
use crate::run::{Figures, Reading, Run, TIMEOUT, WARM_UP, pause};

/// Bytes of publishes to write at once.
const CHUNK_LEN: usize = 64 * 1024;
/// Pause after opening connections, so that the servers are idle before the measurement.
const SETTLE_TIME: Duration = Duration::from_millis(300);
const PAUSE: Duration = Duration::from_millis(50);
const READ_TIMEOUT: Duration = Duration::from_millis(20);

/// One publisher and many subscribers. Prints the figures as JSON
#[derive(Debug, clap::Args)]
pub(crate) struct PubSub {
    load: Load,
    #[arg(long)]
    subscribers: usize,
    /// Messages per second of `latency`
    #[arg(long, default_value_t = 5_000)]
    rate: u64,
    #[arg(long)]
    dialect: Dialect,
    #[command(flatten)]
    run: Run,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Load {
    /// Publish as fast as the slowest subscriber receives
    Throughput,
    /// Publish at a fixed rate
    Latency,
    /// Publish single messages
    Fanout,
    /// Keep subscribed connections without messages
    Idle,
}

impl PubSub {
    pub(crate) fn measure(&self) -> anyhow::Result<Figures> {
        ensure!(self.subscribers > 0, "use at least one subscriber");
        match self.load {
            Load::Throughput => self.throughput(self.subscribers),
            Load::Latency => self.latency(self.subscribers, self.rate),
            Load::Fanout => self.fanout(self.subscribers),
            Load::Idle => self.idle(self.subscribers),
        }
    }

    fn target(&self) -> Target<'_> {
        Target::new(self.dialect, &self.run.servers)
    }

    /// Opens subscribers of one channel and a publisher.
    fn open(&self, count: usize) -> anyhow::Result<(Arc<Channel>, Subscribers, Publisher)> {
        let channel = Arc::new(Channel::new(self.dialect, "channel"));
        let subscribers = Subscribers::open(&self.target(), count, |_| Arc::clone(&channel))?;
        let publisher = Publisher::open(&self.target(), &subscribers)?;
        Ok((channel, subscribers, publisher))
    }

    /// Publishes probes until each subscriber has received one. Returns the number of probes.
    fn probe(
        &self,
        channel: &Channel,
        subscribers: &mut Subscribers,
        publisher: &mut Publisher,
    ) -> anyhow::Result<u64> {
        let start = self.run.clock.now();
        let mut probes = 0;
        while !subscribers.have_probes() {
            ensure!(
                self.run.clock.now() - start < TIMEOUT,
                "no message arrived within {TIMEOUT:?}"
            );
            if publisher.is_idle() {
                channel.probe(publisher.frames());
                probes += 1;
            }
            publisher.write()?;
            let next = self.run.clock.now() + PAUSE;
            while self.run.clock.now() < next && !subscribers.have_probes() {
                subscribers.read_available(channel, publisher, READ_TIMEOUT, |_| ())?;
            }
        }
        Ok(probes)
    }

    fn throughput(&self, count: usize) -> anyhow::Result<Figures> {
        let (channel, mut subscribers, mut publisher) = self.open(count)?;
        let mut sent = 0;
        let probes = self.probe(&channel, &mut subscribers, &mut publisher)?;
        // This limit of the messages on their way suits all systems.
        let window = (65_536 / count as u64).clamp(128, 16_384);
        let chunk = (CHUNK_LEN / channel.publish_len()) as u64;
        let chunk_min = chunk.min(window / 4);
        let start = self.run.clock.now();
        let (from, to) = (start + WARM_UP, start + WARM_UP + self.run.duration());
        let mut begin: Option<(Reading, u64)> = None;
        let mut end: Option<(Reading, u64)> = None;
        let mut ended_at = Time::ZERO;
        loop {
            let now = self.run.clock.now();
            if begin.is_none() && now >= from {
                begin = Some((self.run.read(), subscribers.delivered()));
            }
            if end.is_none() && now >= to {
                end = Some((self.run.read(), subscribers.delivered()));
                ended_at = now;
            }
            if publisher.is_idle() {
                let least = subscribers.least();
                if end.is_some() {
                    let all = subscribers.delivered() == sent * count as u64;
                    if all && publisher.replied_to(sent + probes) {
                        break;
                    }
                    if now - ended_at > TIMEOUT {
                        bail!("the slowest subscriber received {least} of {sent} messages");
                    }
                } else if sent + chunk_min <= least + window {
                    let more = (least + window - sent).min(chunk);
                    let out = publisher.frames();
                    for seq in sent..sent + more {
                        channel.publish(seq, 0, out);
                    }
                    sent += more;
                }
            }
            publisher.write()?;
            subscribers.read_available(&channel, &mut publisher, READ_TIMEOUT, |_| ())?;
        }
        let (Some((begin, before)), Some((end, after))) = (begin, end) else {
            bail!("nothing was measured")
        };
        let cost = end.since(&begin);
        let mut figures = cost.of_deliveries(after - before);
        figures.insert("deliveries_per_s", cost.per_second(after - before));
        Ok(figures)
    }

    fn latency(&self, count: usize, rate: u64) -> anyhow::Result<Figures> {
        let (channel, mut subscribers, mut publisher) = self.open(count)?;
        self.probe(&channel, &mut subscribers, &mut publisher)?;
        let messages = rate * (WARM_UP + self.run.duration()).as_millis() as u64 / 1000;
        // Touches every page of the list. Otherwise page faults would delay 2% of the messages.
        let mut times_us = std::hint::black_box(vec![u64::MAX; messages as usize * count]);
        times_us.clear();
        let start = self.run.clock.now() + Duration::from_millis(20);
        let from = start + WARM_UP;
        let stop = Arc::new(AtomicBool::new(false));
        let pacer = Pacer {
            clock: self.run.clock,
            channel: Arc::clone(&channel),
            writer: publisher.writer()?,
            start,
            rate,
            messages,
            stop: Arc::clone(&stop),
        };
        let pacer_thread = std::thread::spawn(move || pacer.run());
        let clock = self.run.clock;
        let mut begin: Option<(Reading, u64)> = None;
        let deadline = start + WARM_UP + self.run.duration() + TIMEOUT;
        let mut run = || {
            while subscribers.least() < messages {
                let now = clock.now();
                if begin.is_none() && now >= from {
                    begin = Some((self.run.read(), subscribers.delivered()));
                }
                if now > deadline {
                    bail!(
                        "the slowest subscriber received {} of {messages} messages",
                        subscribers.least()
                    );
                }
                subscribers.read_available(&channel, &mut publisher, READ_TIMEOUT, |due_us| {
                    if due_us >= from.as_micros() {
                        times_us.push(clock.now().as_micros().saturating_sub(due_us));
                    }
                })?;
            }
            Ok(subscribers.delivered())
        };
        let result = run();
        stop.store(true, Ordering::Relaxed);
        let pacer_thread = pacer_thread.join();
        let delivered = result?;
        match pacer_thread {
            Ok(written) => written.context("write to the publisher's connection")?,
            Err(_) => bail!("the pacer panicked"),
        }
        let Some((begin, before)) = begin else { bail!("nothing was measured") };
        let cost = self.run.read().since(&begin);
        let mut figures = cost.of_deliveries(delivered - before);
        times_us.sort_unstable();
        ensure!(!times_us.is_empty(), "nothing was measured");
        let last = times_us.len() - 1;
        for (name, quantile) in [("p50_us", 0.5), ("p99_us", 0.99), ("p999_us", 0.999)] {
            figures.insert(name, times_us[(last as f64 * quantile).round() as usize] as f64);
        }
        Ok(figures)
    }

    fn fanout(&self, count: usize) -> anyhow::Result<Figures> {
        const MESSAGES: u64 = 20;
        let rss = self.run.resident_bytes();
        let opening = self.run.read();
        let (channel, mut subscribers, mut publisher) = self.open(count)?;
        let opening = self.run.read().since(&opening);
        pause(SETTLE_TIME);
        let rss = self.run.resident_bytes() - rss;
        self.probe(&channel, &mut subscribers, &mut publisher)?;
        let mut last_ms = Vec::new();
        let begin = self.run.read();
        for seq in 0..MESSAGES {
            pause(PAUSE);
            let start = self.run.clock.now();
            channel.publish(seq, 0, publisher.frames());
            publisher.write()?;
            let all = (seq + 1) * subscribers.len() as u64;
            let mut delivered = subscribers.delivered();
            while delivered < all {
                ensure!(
                    self.run.clock.now() - start < TIMEOUT,
                    "only {} of {all} messages arrived",
                    subscribers.delivered()
                );
                subscribers
                    .read_available(&channel, &mut publisher, READ_TIMEOUT, |_| delivered += 1)?;
                publisher.write()?;
            }
            last_ms.push((self.run.clock.now() - start).as_secs_f64() * 1e3);
        }
        let cost = self.run.read().since(&begin);
        let mut figures = cost.of_deliveries(MESSAGES * count as u64);
        last_ms.sort_by(f64::total_cmp);
        figures.insert("last_ms", median(&last_ms));
        figures.insert("last_ms_best", last_ms[0]);
        figures.insert("last_ms_worst", last_ms[last_ms.len() - 1]);
        figures.extend(opening.of_connections(count, rss));
        Ok(figures)
    }

    /// Each subscriber has its own channel.
    fn idle(&self, count: usize) -> anyhow::Result<Figures> {
        let rss = self.run.resident_bytes();
        let opening = self.run.read();
        let _subscribers = Subscribers::open(&self.target(), count, |i| {
            Arc::new(Channel::new(self.dialect, &format!("idle-{i}")))
        })?;
        let opening = self.run.read().since(&opening);
        pause(SETTLE_TIME);
        let rss = self.run.resident_bytes() - rss;
        let begin = self.run.read();
        pause(self.run.duration());
        let cost = self.run.read().since(&begin);
        let mut figures = cost.of_deliveries(0);
        figures.extend(opening.of_connections(count, rss));
        Ok(figures)
    }
}

/// Sends each message at its planned time, on its own thread. The latency of a late message counts
/// from the planned time.
struct Pacer {
    clock: Clock,
    channel: Arc<Channel>,
    writer: Writer,
    start: Time,
    rate: u64,
    messages: u64,
    stop: Arc<AtomicBool>,
}

impl Pacer {
    fn run(mut self) -> std::io::Result<()> {
        // By default, the kernel adds 50 us to every sleep of this thread.
        #[cfg(target_os = "linux")]
        let _ = nix::sys::prctl::set_timerslack(1);
        let mut frame = Vec::new();
        for seq in 0..self.messages {
            let due = self.start + Duration::from_nanos(seq * 1_000_000_000 / self.rate);
            loop {
                let now = self.clock.now();
                if now >= due {
                    break;
                }
                if self.stop.load(Ordering::Relaxed) {
                    return Ok(());
                }
                pause((due - now).min(Duration::from_millis(100)));
            }
            frame.clear();
            self.channel.publish(seq, due.as_micros(), &mut frame);
            self.writer.write(&frame, || pause(Duration::from_micros(50)))?;
        }
        Ok(())
    }
}
