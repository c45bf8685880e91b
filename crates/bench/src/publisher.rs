//! Publishes stamped messages at a rate, or as fast as the slowest receiver takes them.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio_util::sync::CancellationToken;
use waxwing_base::clock::Clock;
use waxwing_client::{Client, Event, Events, Publish};

use crate::ledger::Stamp;
use crate::meter::Counters;

/// How long a receiver without progress can block a publisher.
const STUCK: Duration = Duration::from_millis(500);
const TICK: Duration = Duration::from_millis(1);

#[derive(Debug, Clone, Copy)]
pub enum Pace {
    /// Publish at most this many messages ahead of the slowest receiver.
    Window(u64),
    /// Publish this many messages per second.
    Rate(u64),
}

/// What the publishers of one topic know about its receivers.
#[derive(Debug, Default)]
pub struct TopicProgress {
    pub sent: AtomicU64,
    pub receivers: Vec<Arc<Counters>>,
}

impl TopicProgress {
    fn slowest(&self) -> u64 {
        let position = |receiver: &Arc<Counters>| receiver.position.load(Ordering::Relaxed);
        self.receivers.iter().map(position).min().unwrap_or(u64::MAX)
    }
}

#[derive(Debug)]
pub struct Publisher {
    pub number: u32,
    pub topic: String,
    pub payload: Vec<u8>,
    pub batch: u64,
    pub pace: Pace,
    pub topic_progress: Arc<TopicProgress>,
    pub clock: Clock,
    pub client: Client,
    pub events: Events,
    /// Number of sent messages.
    pub seq: u64,
}

impl Publisher {
    /// Returns the publisher's number and the number of sent messages.
    pub fn run(self, stop: CancellationToken) -> BoxFuture<'static, anyhow::Result<(u32, u64)>> {
        Box::pin(self.publish_until(stop))
    }

    async fn publish_until(mut self, stop: CancellationToken) -> anyhow::Result<(u32, u64)> {
        let start = self.clock.now();
        let (mut slowest, mut moved) = (0, start);
        while !stop.is_cancelled() {
            let now = self.clock.now();
            let allowed = match self.pace {
                Pace::Rate(rate) => due(rate, now - start).saturating_sub(self.seq),
                Pace::Window(window) => {
                    let position = self.topic_progress.slowest();
                    if position != slowest {
                        (slowest, moved) = (position, now);
                    }
                    let ahead =
                        self.topic_progress.sent.load(Ordering::Relaxed).saturating_sub(position);
                    if now - moved > STUCK { self.batch } else { window.saturating_sub(ahead) }
                }
            };
            if allowed == 0 {
                tokio::time::sleep(TICK).await;
                continue;
            }
            self.publish(allowed.min(self.batch)).await?;
            if let Some(error) = self.error() {
                anyhow::bail!("publisher {}: {error}", self.number);
            }
            tokio::task::yield_now().await;
        }
        anyhow::ensure!(
            self.client.close().await,
            "the connection of publisher {} broke",
            self.number
        );
        if let Some(error) = self.error() {
            anyhow::bail!("publisher {}: {error}", self.number);
        }
        Ok((self.number, self.seq))
    }

    async fn publish(&mut self, count: u64) -> anyhow::Result<()> {
        self.topic_progress.sent.fetch_add(count, Ordering::Relaxed);
        for _ in 0..count {
            Stamp { publisher: self.number, seq: self.seq, time_us: 0 }.write(&mut self.payload);
            let publish = Publish::new(&self.topic, &self.payload);
            if self.client.try_send(&publish)?.is_none() {
                self.client.send(publish).await?;
            }
            self.seq += 1;
        }
        Ok(())
    }

    fn error(&mut self) -> Option<String> {
        match self.events.try_next()? {
            Event::Disconnected { reason } => Some(reason),
            Event::Refused { error, .. } => Some(error.to_string()),
            _ => None,
        }
    }
}

/// Number of messages that are due after `elapsed`, at `rate` messages per second.
fn due(rate: u64, elapsed: Duration) -> u64 {
    let due = u128::from(rate) * elapsed.as_micros() / 1_000_000;
    u64::try_from(due).unwrap_or(u64::MAX)
}
