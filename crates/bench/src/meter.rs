//! Counts and checks what one receiver gets.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use hdrhistogram::Histogram;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;
use waxwing_base::clock::Clock;
use waxwing_base::types::Time;
use waxwing_client::Gap;
use waxwing_client::raw_subscriber::{RawSubscriber, Sink};

use crate::ledger::{Ledger, Stamp};

/// The longest latency that is recorded: one minute.
const LATENCY_MAX_US: u64 = 60_000_000;

/// Progress of one receiver, which publishers and reports read.
#[derive(Debug, Default)]
pub struct Counters {
    pub received: AtomicU64,
    /// Messages that have arrived, or are known to be missing.
    pub position: AtomicU64,
    pub gaps: AtomicU64,
}

/// Reports when all receivers together have received a number of messages.
#[derive(Debug, Default)]
pub struct Finish {
    left: AtomicU64,
    at_us: AtomicU64,
    reached: Notify,
}

impl Finish {
    pub fn expect(&self, messages: u64) {
        self.left.store(messages, Ordering::SeqCst);
    }

    /// Waits for the last message, and returns its time.
    pub async fn reached(&self) -> Time {
        self.reached.notified().await;
        Time::from_micros(self.at_us.load(Ordering::SeqCst))
    }

    fn count(&self, clock: Clock) {
        if self.left.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.at_us.store(clock.now().as_micros(), Ordering::SeqCst);
            self.reached.notify_one();
        }
    }
}

#[derive(Debug)]
pub struct Meter {
    ledger: Ledger,
    counters: Arc<Counters>,
    latency: Option<Histogram<u64>>,
    clock: Clock,
    now_us: u64,
    finish: Option<Arc<Finish>>,
}

/// Result of one receiver.
#[derive(Debug)]
pub struct Received {
    pub ledger: Ledger,
    /// In microseconds.
    pub latency: Option<Histogram<u64>>,
    /// Why the connection broke.
    pub broke: Option<String>,
}

impl Meter {
    /// Records latencies if `latency_digits` has their precision.
    pub fn new(
        publishers: usize,
        latency_digits: Option<u8>,
        counters: Arc<Counters>,
        finish: Option<Arc<Finish>>,
        clock: Clock,
    ) -> Self {
        let latency = latency_digits.map(|digits| {
            Histogram::new_with_bounds(1, LATENCY_MAX_US, digits).expect("the bounds are valid")
        });
        Self { ledger: Ledger::new(publishers), counters, latency, clock, now_us: 0, finish }
    }

    /// Receives until `stop`, or until the connection breaks.
    pub async fn receive(
        mut self,
        mut subscriber: RawSubscriber,
        stop: CancellationToken,
    ) -> Received {
        let receive_all = async {
            loop {
                if let Err(why) = subscriber.next(&mut self).await {
                    return why;
                }
                tokio::task::consume_budget().await;
            }
        };
        let broke = stop.run_until_cancelled(receive_all).await;
        Received { ledger: self.ledger, latency: self.latency, broke }
    }
}

impl Sink for Meter {
    fn arrived(&mut self) {
        if self.latency.is_some() {
            self.now_us = self.clock.now().as_micros();
        }
    }

    #[inline]
    fn payload(&mut self, payload: &[u8]) {
        let stamp = self.ledger.payload(payload);
        if let (Some(latency), Some(Stamp { time_us, .. })) = (&mut self.latency, stamp)
            && time_us > 0
        {
            latency.saturating_record(self.now_us.saturating_sub(time_us).max(1));
        }
        if let Some(finish) = &self.finish {
            finish.count(self.clock);
        }
    }

    fn gap(&mut self, gap: &Gap) {
        self.ledger.gap(gap);
        self.counters.gaps.store(self.ledger.gaps(), Ordering::Relaxed);
    }

    fn end(&mut self) {
        self.counters.received.store(self.ledger.received(), Ordering::Relaxed);
        self.counters.position.store(self.ledger.position(), Ordering::Relaxed);
    }
}
