//! What each namespace has used on this node since its start.
//!
//! Each batch looks up its namespace, so the meters are in a hash table that only grows and that
//! readers don't lock.
//!
//! Invariant: a namespace keeps its meter and its place in the order until the node stops.

use std::hash::{BuildHasher as _, Hasher as _};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use waxwing_base::counters::Counters;
use waxwing_base::types::{Namespace, Time};

use crate::{Batch, Messages};

/// Further namespaces share one meter. The totals of this many fit into one frame of a link.
pub const NAMESPACES_MAX: usize = 25_000;
const BUCKETS: usize = 4_096;

/// Bytes are those of payloads, events and headers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Totals {
    pub published: u64,
    pub published_bytes: u64,
    pub delivered: u64,
    pub delivered_bytes: u64,
    /// Includes the open connections.
    pub connection_ms: u64,
    /// Connections that are open.
    pub connections: u64,
}

impl std::ops::AddAssign for Totals {
    fn add_assign(&mut self, other: Self) {
        self.published += other.published;
        self.published_bytes += other.published_bytes;
        self.delivered += other.delivered;
        self.delivered_bytes += other.delivered_bytes;
        self.connection_ms += other.connection_ms;
        self.connections += other.connections;
    }
}

/// The counters of one namespace.
#[derive(Debug, Default)]
pub struct Meter {
    /// Published messages and their bytes, then delivered messages and their bytes.
    counters: Counters<4>,
    connections: Mutex<Connections>,
}

#[derive(Debug, Default)]
struct Connections {
    open: u64,
    total_ms: u64,
    counted_until_ms: u64,
}

impl Connections {
    fn advance(&mut self, now: Time) -> &mut Self {
        let passed_ms = now.as_millis().saturating_sub(self.counted_until_ms);
        self.total_ms += self.open * passed_ms;
        self.counted_until_ms += passed_ms;
        self
    }
}

impl Meter {
    pub fn count_published(&self, messages: &Messages) {
        let [published, bytes, ..] = self.counters.of_thread();
        published.fetch_add(messages.len() as u64, Relaxed);
        bytes.fetch_add(messages.payload_bytes() as u64, Relaxed);
    }

    /// A reply counts as one published and one delivered message.
    pub fn count_reply(&self, bytes: usize) {
        for (counter, by) in self.counters.of_thread().iter().zip([1, bytes, 1, bytes]) {
            counter.fetch_add(by as u64, Relaxed);
        }
    }

    pub fn connect(&self, now: Time) {
        self.connections.lock().advance(now).open += 1;
    }

    pub fn disconnect(&self, now: Time) {
        self.connections.lock().advance(now).open -= 1;
    }

    pub fn totals(&self, now: Time) -> Totals {
        let Connections { open, total_ms, .. } = *self.connections.lock().advance(now);
        let [published, published_bytes, delivered, delivered_bytes] = self.counters.sums();
        Totals {
            published,
            published_bytes,
            delivered,
            delivered_bytes,
            connection_ms: total_ms,
            connections: open,
        }
    }
}

/// The meters of all namespaces.
#[derive(Debug)]
pub struct Meters {
    hasher: foldhash::fast::RandomState,
    buckets: Box<[Chain]>,
    /// In the order of their first use. Writers of `buckets` hold this lock.
    listed: Mutex<Vec<(Namespace, Arc<Meter>)>>,
    overflow: OnceLock<Arc<Meter>>,
}

type Chain = OnceLock<Box<Entry>>;

#[derive(Debug)]
struct Entry {
    namespace: Namespace,
    meter: Arc<Meter>,
    next: Chain,
}

impl Default for Meters {
    fn default() -> Self {
        Self {
            hasher: foldhash::fast::RandomState::default(),
            buckets: (0..BUCKETS).map(|_| Chain::new()).collect(),
            listed: Mutex::default(),
            overflow: OnceLock::new(),
        }
    }
}

impl Meters {
    /// Sharded channels have the meter of their tenant.
    pub fn of(&self, namespace: &Namespace) -> &Meter {
        match self.slot(namespace) {
            Ok(meter) => meter,
            Err(_) => self.add(namespace),
        }
    }

    pub fn count_delivered(&self, batch: &Batch, copies: u64) {
        if copies > 0 {
            let [.., delivered, bytes] = self.of(batch.topic().namespace()).counters.of_thread();
            delivered.fetch_add(copies * u64::from(batch.count()), Relaxed);
            bytes.fetch_add(copies * batch.payload_bytes() as u64, Relaxed);
        }
    }

    /// The namespaces with a meter of their own, in the order of their first use.
    pub fn list(&self) -> Vec<(Namespace, Arc<Meter>)> {
        self.listed.lock().clone()
    }

    /// The meter of the namespaces over the limit, if there are any.
    pub fn overflow(&self) -> Option<&Arc<Meter>> {
        self.overflow.get()
    }

    /// The meter of the namespace, or else the end of its chain.
    fn slot(&self, namespace: &Namespace) -> Result<&Arc<Meter>, &Chain> {
        let mut hasher = self.hasher.build_hasher();
        hasher.write(namespace.as_str().as_bytes());
        let mut chain = &self.buckets[hasher.finish() as usize % BUCKETS];
        while let Some(entry) = chain.get() {
            if entry.namespace == *namespace {
                return Ok(&entry.meter);
            }
            chain = &entry.next;
        }
        Err(chain)
    }

    #[cold]
    fn add(&self, namespace: &Namespace) -> &Arc<Meter> {
        let (tenant, mut listed) = (namespace.tenant(), self.listed.lock());
        let insert = |namespace: &Namespace, meter| {
            let entry = Entry { namespace: namespace.clone(), meter, next: Chain::new() };
            self.slot(namespace).unwrap_or_else(|end| &end.get_or_init(|| Box::new(entry)).meter)
        };
        let meter = match self.slot(&tenant) {
            Ok(meter) => meter,
            Err(_) if listed.len() >= NAMESPACES_MAX => {
                return self.overflow.get_or_init(Arc::default);
            }
            Err(_) => {
                let meter = insert(&tenant, Arc::default());
                listed.push((tenant, meter.clone()));
                meter
            }
        };
        insert(namespace, meter.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_time_includes_open_connections() {
        let (meter, at) = (Meter::default(), Time::from_millis);
        meter.connect(at(100));
        meter.connect(at(150));
        meter.disconnect(at(200));
        for (now, expected) in [(200, 150), (1_200, 1_150), (1_199, 1_150), (1_201, 1_151)] {
            let totals = meter.totals(at(now));
            assert_eq!((totals.connection_ms, totals.connections), (expected, 1), "at {now}");
        }
    }

    #[test]
    fn full_table_keeps_meters_and_counts_others() {
        let (meters, message) = (Meters::default(), Messages::single("abc".into()));
        let name = |number: usize| Namespace::parse(&format!("t{number}")).unwrap();
        for namespace in (0..NAMESPACES_MAX + 3).map(name) {
            meters.of(&namespace.sharded()).count_published(&message);
            meters.of(&namespace).count_published(&message);
        }
        assert_eq!(meters.list().len(), NAMESPACES_MAX);
        for (number, (namespace, meter)) in meters.list().into_iter().enumerate() {
            assert_eq!((namespace, meter.totals(Time::ZERO).published), (name(number), 2));
        }
        assert_eq!(meters.overflow().unwrap().totals(Time::ZERO).published, 6);
    }
}
