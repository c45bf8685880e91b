//! Limits how many datagrams of a source are decrypted. The check needs no cryptography, and its
//! tables are bounded.
//!
//! An authenticated source has a bucket of its own. All other sources share one bucket, and each
//! also has a small one. A flood from forged sources therefore slows down unknown callers, but
//! never members.

use std::collections::HashMap;
use std::net::SocketAddr;

use waxwing_base::types::Time;

const SOURCES_MAX: usize = 1_024;

const PROVEN: Rate = Rate { per_second: 1_000, burst: 2_000 };
const UNKNOWN_SOURCE: Rate = Rate { per_second: 100, burst: 200 };
const UNKNOWN_SOURCES: Rate = Rate { per_second: 1_000, burst: 2_000 };

#[derive(Debug, Clone, Copy)]
struct Rate {
    per_second: u64,
    burst: u64,
}

#[derive(Debug)]
struct Bucket {
    /// In millionths of a datagram.
    tokens: u64,
    at: Time,
}

#[derive(Debug, Default)]
pub(super) struct Buckets {
    proven: HashMap<SocketAddr, Bucket>,
    unknown: HashMap<SocketAddr, Bucket>,
    all_unknown: Option<Bucket>,
}

const ONE: u64 = 1_000_000;

impl Bucket {
    fn full(rate: Rate, at: Time) -> Self {
        Self { tokens: rate.burst * ONE, at }
    }

    fn take(&mut self, rate: Rate, now: Time) -> bool {
        let us = u64::try_from(now.since(self.at).as_micros()).unwrap_or(u64::MAX);
        let more = us.saturating_mul(rate.per_second);
        self.tokens = self.tokens.saturating_add(more).min(rate.burst * ONE);
        self.at = now;
        let enough = self.tokens >= ONE;
        self.tokens -= if enough { ONE } else { 0 };
        enough
    }
}

impl Buckets {
    pub(super) fn take(&mut self, source: SocketAddr, now: Time) -> bool {
        if let Some(bucket) = self.proven.get_mut(&source) {
            return bucket.take(PROVEN, now);
        }
        let known = self.unknown.get_mut(&source);
        let new = known.is_none();
        if known.is_some_and(|own| !own.take(UNKNOWN_SOURCE, now)) {
            return false;
        }
        // The shared bucket comes before the table, so that a flood cannot replace the table's
        // entries.
        if !self
            .all_unknown
            .get_or_insert_with(|| Bucket::full(UNKNOWN_SOURCES, now))
            .take(UNKNOWN_SOURCES, now)
        {
            return false;
        }
        if new {
            make_room(&mut self.unknown, source);
            let own = self.unknown.entry(source);
            own.or_insert_with(|| Bucket::full(UNKNOWN_SOURCE, now)).take(UNKNOWN_SOURCE, now);
        }
        true
    }

    /// A datagram from this source was opened for the first time.
    pub(super) fn note_proven(&mut self, source: SocketAddr, now: Time) {
        if self.proven.contains_key(&source) {
            return;
        }
        self.unknown.remove(&source);
        make_room(&mut self.proven, source);
        self.proven.insert(source, Bucket::full(PROVEN, now));
    }
}

/// Removes the source that was quiet for longest if the table is full.
fn make_room(table: &mut HashMap<SocketAddr, Bucket>, source: SocketAddr) {
    if table.len() < SOURCES_MAX || table.contains_key(&source) {
        return;
    }
    let quietest = table.iter().min_by_key(|(_, bucket)| bucket.at).map(|(source, _)| *source);
    if let Some(quietest) = quietest {
        table.remove(&quietest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(n: u32) -> SocketAddr {
        SocketAddr::from((n.to_be_bytes(), 7))
    }

    fn taken(buckets: &mut Buckets, source: SocketAddr, tries: usize, at_ms: u64) -> usize {
        (0..tries).filter(|_| buckets.take(source, Time::from_millis(at_ms))).count()
    }

    #[test]
    fn source_gets_its_burst_and_then_its_rate() {
        let mut buckets = Buckets::default();
        assert_eq!(taken(&mut buckets, source(1), 1_000, 0), 200);
        assert_eq!(taken(&mut buckets, source(1), 1_000, 500), 50);
        buckets.note_proven(source(1), Time::from_millis(500));
        assert_eq!(taken(&mut buckets, source(1), 5_000, 500), 2_000);
        assert_eq!(taken(&mut buckets, source(1), 5_000, 1_000), 500);
    }

    #[test]
    fn flood_from_forged_sources_spares_members() {
        let mut buckets = Buckets::default();
        buckets.note_proven(source(1), Time::ZERO);
        let unknown: usize = (10..100_000).map(|n| taken(&mut buckets, source(n), 1, 1)).sum();
        assert_eq!(unknown, 2_000);
        assert!(buckets.unknown.len() <= SOURCES_MAX);
        assert_eq!(taken(&mut buckets, source(1), 100, 1), 100);
    }
}
