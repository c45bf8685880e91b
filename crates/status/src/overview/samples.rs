//! The counters of the last 5 minutes, so that an operator sees what happened before the page was
//! opened.
//!
//! The probe adds a sample every few seconds. That takes a few microseconds, and nothing visits
//! topics or sessions for it.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_broker::{RefusalCounts, RefusalReason};
use waxwing_pubsub::GapReason;
use waxwing_pubsub::gap::GapCounts;

use super::document::Figures;

/// How far back the samples go.
pub(crate) const PAST: Duration = Duration::from_secs(300);
/// The minimum time that a rate covers. In a shorter time, each message would be a spike.
const RATE_MIN: Duration = Duration::from_secs(2);
/// The minimum time between two samples.
const INTERVAL_MIN: Duration = Duration::from_millis(500);
const SAMPLES_MAX: usize = 64;

/// Counters of this node, or of one namespace on it. Totals count from its start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Sample {
    pub at: Time,
    pub users: u64,
    pub connections: u64,
    pub published: u64,
    pub delivered: u64,
    pub refused: RefusalCounts,
    pub gaps: GapCounts,
    pub cpu: Duration,
}

impl Sample {
    /// The figures at `self`, with rates since `before`.
    fn figures(&self, before: &Self) -> Figures {
        let elapsed = self.at - before.at;
        // The refusals of a namespace decrease when the node drops old ones.
        let rate = |before: u64, now: u64| {
            let count = now.saturating_sub(before) as f64;
            if elapsed.is_zero() { 0.0 } else { count / elapsed.as_secs_f64() }
        };
        let refused = |sample: &Self| sample.refused.iter().sum::<u64>();
        Figures {
            seconds_ago: 0.0,
            users: self.users,
            connections: self.connections,
            published: rate(before.published, self.published),
            delivered: Some(rate(before.delivered, self.delivered)),
            refused: rate(refused(before), refused(self)),
        }
    }
}

/// Samples of the last `PAST`, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct Samples(VecDeque<Sample>);

impl Samples {
    /// Adds a sample, and drops the old ones.
    pub(crate) fn add(&mut self, sample: Sample) {
        if self.0.back().is_some_and(|last| sample.at - last.at < INTERVAL_MIN) {
            return;
        }
        self.0.push_back(sample);
        while self.0.len() > SAMPLES_MAX
            || self.0.front().is_some_and(|oldest| sample.at - oldest.at > PAST)
        {
            self.0.pop_front();
        }
    }

    /// The latest sample that is old enough for rates. `now` itself if there is none, because the
    /// node has just started.
    fn base(&self, now: &Sample) -> Sample {
        let is_old = |sample: &&Sample| now.at - sample.at >= RATE_MIN;
        self.0.iter().rev().find(is_old).copied().unwrap_or(*now)
    }

    /// The figures of `now`, with rates since the latest sample that is old enough.
    pub(crate) fn figures(&self, now: &Sample) -> Figures {
        now.figures(&self.base(now))
    }

    /// The figures between each two samples, the oldest first.
    pub(crate) fn past(&self, now: Time) -> Vec<Figures> {
        let pairs = self.0.iter().zip(self.0.iter().skip(1));
        pairs
            .map(|(before, sample)| {
                let seconds_ago = (now - sample.at).as_secs_f64();
                Figures { seconds_ago, ..sample.figures(before) }
            })
            .collect()
    }

    /// Used processors since the latest sample that is old enough.
    pub(crate) fn cpu(&self, now: &Sample) -> f64 {
        let base = self.base(now);
        let elapsed = now.at - base.at;
        let used = now.cpu.saturating_sub(base.cpu);
        if elapsed.is_zero() { 0.0 } else { used.as_secs_f64() / elapsed.as_secs_f64() }
    }

    /// Refusals since the oldest sample, by reason. Reasons without any are left out.
    pub(crate) fn refused(&self, now: &Sample) -> BTreeMap<String, u64> {
        refused_by_reason(&self.0.front().unwrap_or(now).refused, &now.refused)
    }

    /// Gaps since the oldest sample, by reason. Reasons without any are left out.
    pub(crate) fn gaps(&self, now: &Sample) -> BTreeMap<String, u64> {
        let before = self.0.front().unwrap_or(now);
        by_reason(GapReason::ALL.map(GapReason::as_str), &before.gaps, &now.gaps)
    }
}

/// How many requests were refused between two samples, by reason. Reasons without any are left out.
pub(super) fn refused_by_reason(
    before: &RefusalCounts,
    now: &RefusalCounts,
) -> BTreeMap<String, u64> {
    by_reason(RefusalReason::ALL.map(RefusalReason::as_str), before, now)
}

fn by_reason<const N: usize>(
    reasons: [&str; N],
    before: &[u64; N],
    now: &[u64; N],
) -> BTreeMap<String, u64> {
    let risen = before.iter().zip(now).map(|(before, now)| now.saturating_sub(*before));
    let all = reasons.into_iter().zip(risen);
    all.filter(|(_, count)| *count > 0).map(|(reason, count)| (reason.to_owned(), count)).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use waxwing_base::types::Time;

    use super::{PAST, SAMPLES_MAX, Sample, Samples};

    fn at(s: u64) -> Time {
        Time::from_millis(s * 1_000)
    }

    /// Each second, 10 messages arrive, 20 go out, a join is refused, and half a processor works.
    fn sample(s: u64) -> Sample {
        let mut refused = [0; 10];
        refused[3] = s;
        Sample {
            at: at(s),
            users: 5,
            connections: s,
            published: 10 * s,
            delivered: 20 * s,
            refused,
            gaps: [0, s, 0, 0],
            cpu: Duration::from_millis(500 * s),
        }
    }

    #[test]
    fn rates_cover_at_least_two_seconds() {
        let mut samples = Samples::default();
        assert_eq!(samples.figures(&sample(1)).published, 0.0, "nothing to compare with");
        assert_eq!((samples.cpu(&sample(1)), samples.refused(&sample(1)).len()), (0.0, 0));
        samples.add(Sample { at: at(0), ..Sample::default() });
        samples.add(sample(5));
        // The message is younger than the last sample, and the rate is since the one before.
        let now = Sample { published: 51, ..sample(6) };
        let figures = samples.figures(&now);
        assert_eq!(figures.published, 8.5);
        let figures = samples.figures(&sample(7));
        assert_eq!((figures.users, figures.connections, figures.seconds_ago), (5, 7, 0.0));
        assert_eq!((figures.published, figures.delivered), (10.0, Some(20.0)));
        assert_eq!((figures.refused, samples.cpu(&sample(7))), (1.0, 0.5));
        assert_eq!(samples.refused(&sample(7)), [("right".to_owned(), 7)].into());
        assert_eq!(samples.gaps(&sample(7)), [("link".to_owned(), 7)].into());
        // Totals of a namespace can decrease.
        let forgotten = Sample { refused: [0; 10], ..sample(8) };
        assert_eq!(samples.figures(&forgotten).refused, 0.0);
    }

    #[test]
    fn samples_keep_the_last_minutes() {
        let mut samples = Samples::default();
        assert_eq!(samples.past(at(1)), []);
        for s in 0..200 {
            samples.add(sample(s * 5));
            samples.add(Sample { at: at(s * 5) + Duration::from_millis(100), ..sample(0) });
        }
        let past = samples.past(at(999));
        assert_eq!(past.len() as u64, PAST.as_secs() / 5);
        assert!(past.is_sorted_by(|a, b| a.seconds_ago == b.seconds_ago + 5.0), "{past:?}");
        assert_eq!((past[59].seconds_ago, past[59].connections), (4.0, 995));
        assert!(past.iter().all(|figures| figures.published == 10.0));
        assert_eq!(samples.refused(&sample(999))["right"], 999 - 695);
        for s in 1_000..1_200 {
            samples.add(sample(s));
        }
        assert_eq!(samples.0.len(), SAMPLES_MAX);
    }
}
