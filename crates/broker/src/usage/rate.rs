//! How fast a namespace may publish on this node.

use std::sync::atomic::Ordering;
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_pubsub::Messages;
use waxwing_rights::bucket::Bucket;
use waxwing_runtime::supervise::Clock;

use super::{NamespaceUsage, UsageState};
use crate::{BrokerError, RateDecision};

/// A publish is rejected at once if the namespace would have to wait longer.
const RATE_WAIT_MAX: Duration = Duration::from_millis(250);

impl NamespaceUsage {
    /// Whether a publisher should await `wait_for_rate` first. `false` if the wait would be too
    /// long.
    pub(crate) fn is_over_rate(&self, now: Time) -> bool {
        if !self.has_rate.load(Ordering::Relaxed) {
            return false;
        }
        match self.rate_delay(now) {
            Some(left) => left < RATE_WAIT_MAX,
            // Publishers that already wait go first.
            None => self.rate_queue.try_lock().is_err(),
        }
    }

    /// Waits until the namespace is under its rate. Callers take turns.
    pub(crate) async fn wait_for_rate(&self, clock: Clock) {
        let _queued = self.rate_queue.lock().await;
        while let Some(left) = self.rate_delay(clock.now()) {
            tokio::time::sleep(left).await;
        }
    }

    /// The time until the namespace may publish again. `None` if it may publish.
    fn rate_delay(&self, now: Time) -> Option<Duration> {
        if !self.has_rate.load(Ordering::Relaxed) {
            return None;
        }
        let mut state = self.state.lock();
        let UsageState { quota, messages, bytes, .. } = &mut *state;
        let left = [(quota.publish, messages), (quota.publish_bytes, bytes)]
            .into_iter()
            .filter_map(|(rate, bucket)| bucket.as_mut()?.has_any(rate?, now.as_micros()).err())
            .max()?;
        Some(Duration::from_micros(left))
    }

    /// Whether the namespace has used more of a rate than has been refilled since.
    pub(super) fn has_rate_debt(&self, now: Time) -> bool {
        let mut state = self.state.lock();
        let UsageState { quota, messages, bytes, .. } = &mut *state;
        let now_us = now.as_micros();
        [(quota.publish, messages), (quota.publish_bytes, bytes)].into_iter().any(
            |(rate, bucket)| match (rate, bucket) {
                (Some(rate), Some(bucket)) => !bucket.is_full(rate, now_us),
                _ => false,
            },
        )
    }

    /// Charges a request that has only these messages.
    pub(crate) fn publish(&self, messages: &Messages, now: Time) -> Result<(), BrokerError> {
        self.charge(messages, &mut RateDecision::default(), now)
    }

    /// Charges all messages or none. A request can exceed the rest of the rate, which delays later
    /// publishes. So it is never split.
    pub(crate) fn charge(
        &self,
        messages: &Messages,
        decision: &mut RateDecision,
        now: Time,
    ) -> Result<(), BrokerError> {
        if !self.is_counting.load(Ordering::Relaxed) {
            return Ok(());
        }
        let mut state = self.state.lock();
        let UsageState { quota, messages: of_messages, bytes: of_bytes, published, .. } =
            &mut *state;
        let now_us = now.as_micros();
        let bytes = || -> u64 {
            messages.iter().map(|(payload, fields)| (payload.len() + fields.len()) as u64).sum()
        };
        let is_decided = !matches!(decision, RateDecision::Undecided);
        let mut charges = [None, None];
        for ((rate, bucket, limit), charge) in [
            (quota.publish, of_messages, "namespace_publish_rate"),
            (quota.publish_bytes, of_bytes, "namespace_publish_bytes"),
        ]
        .into_iter()
        .zip(&mut charges)
        {
            let Some(rate) = rate else { continue };
            let bucket = bucket.get_or_insert_with(|| Bucket::full(rate, now_us));
            if let (Err(left), false) = (bucket.has_any(rate, now_us), is_decided) {
                *decision = RateDecision::Refused { limit, retry_ms: left.div_ceil(1_000) };
            }
            *charge = Some(bucket);
        }
        if let RateDecision::Refused { limit, retry_ms } = *decision {
            return Err(BrokerError::Rate { limit, retry_ms });
        }
        *decision = RateDecision::Accepted;
        *published += messages.len() as u64;
        let [of_messages, of_bytes] = charges;
        if let Some(bucket) = of_messages {
            bucket.charge(messages.len() as u64);
        }
        if let Some(bucket) = of_bytes {
            bucket.charge(bytes());
        }
        Ok(())
    }
}
