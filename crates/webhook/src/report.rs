//! Statistics about the handlers that a node calls, for the status, metrics and the log.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use metrics::{counter, histogram};
use parking_lot::Mutex;
use waxwing_base::types::{Namespace, Time};
use waxwing_runtime::log;
use waxwing_runtime::metrics::names;
use waxwing_runtime::supervise::LogLimit;

use super::backends::KEPT_FOR;
use super::transport::RequestError;

/// Time between two log lines of the same kind about one handler.
const LOG_PAUSE: Duration = Duration::from_secs(60);

/// One handler of one namespace.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HandlerReport {
    pub namespace: Namespace,
    pub url: Box<str>,
    pub is_down: bool,
    /// Calls without an answer.
    pub waiting: u64,
    /// Calls that were answered since the node started.
    pub answered: u64,
    /// Calls that got no answer.
    pub failed: u64,
    /// The last failure. After an answer, it is kept for a while.
    pub failure: Option<HandlerFailure>,
    /// Mean time until an answer, in the last minute.
    pub mean: Duration,
    /// Longest time until an answer, in the last minute.
    pub longest: Duration,
}

/// A request without a valid answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HandlerFailure {
    pub why: RequestError,
    pub age: Duration,
    /// Whether the handler has answered since then.
    pub is_over: bool,
}

impl HandlerReport {
    /// Why the last request failed. `None` after an answer.
    pub fn failing(&self) -> Option<&RequestError> {
        let failure = self.failure.as_ref().filter(|failure| !failure.is_over);
        failure.map(|failure| &failure.why)
    }

    /// Adds the calls of another report, and keeps the worse state and times. Returns `false`, and
    /// changes nothing, if that report is about another handler.
    pub fn merge(&mut self, other: &Self) -> bool {
        if (&self.namespace, &self.url) != (&other.namespace, &other.url) {
            return false;
        }
        self.is_down |= other.is_down;
        self.waiting += other.waiting;
        self.answered += other.answered;
        self.failed += other.failed;
        let failures = self.failure.take().into_iter().chain(other.failure.clone());
        self.failure = failures.min_by_key(|failure| (failure.is_over, failure.age));
        self.mean = self.mean.max(other.mean);
        self.longest = self.longest.max(other.longest);
        true
    }
}

/// Counts the calls of one backend.
#[derive(Debug)]
pub(super) struct CallStats {
    namespace: Namespace,
    url: Box<str>,
    answered: AtomicU64,
    failed: AtomicU64,
    recent: Mutex<Recent>,
    failures_logged: LogLimit,
    warnings_logged: LogLimit,
}

#[derive(Debug, Default)]
struct Recent {
    /// The last failure, and its time.
    failure: Option<(RequestError, Time)>,
    /// Whether the last request failed.
    is_failing: bool,
    /// Whether the failure was logged. The next answer is then logged, too.
    is_logged: bool,
    times: Times,
}

/// The times until answers in the last minute, summed up for each 10 seconds.
#[derive(Debug, Default)]
struct Times([Part; PARTS]);

#[derive(Debug, Clone, Copy, Default)]
struct Part {
    /// The number of this part since the start of the clock.
    number: u64,
    count: u32,
    sum: Duration,
    longest: Duration,
}

const PARTS: usize = 6;
const PART_MS: u64 = 10_000;

impl Times {
    fn add(&mut self, took: Duration, now: Time) {
        let number = now.as_millis() / PART_MS;
        let part = &mut self.0[number as usize % PARTS];
        if part.number != number {
            *part = Part { number, ..Part::default() };
        }
        part.count += 1;
        part.sum += took;
        part.longest = part.longest.max(took);
    }

    /// The mean and the longest time of the last minute.
    fn of_last_minute(&self, now: Time) -> (Duration, Duration) {
        let number = now.as_millis() / PART_MS;
        let parts = self.0.iter().filter(|part| part.number + PARTS as u64 > number);
        let all = parts.fold(Part::default(), |all, part| Part {
            number,
            count: all.count + part.count,
            sum: all.sum + part.sum,
            longest: all.longest.max(part.longest),
        });
        (all.sum.checked_div(all.count).unwrap_or_default(), all.longest)
    }
}

impl CallStats {
    pub(super) fn new(namespace: &Namespace, url: &str) -> Self {
        Self {
            namespace: namespace.clone(),
            url: url.into(),
            answered: AtomicU64::new(0),
            failed: AtomicU64::new(0),
            recent: Mutex::default(),
            failures_logged: LogLimit::new(LOG_PAUSE),
            warnings_logged: LogLimit::new(LOG_PAUSE),
        }
    }

    /// Counts a request with an answer. `kinds` has one item for each call.
    pub(super) fn answered(&self, kinds: &[&'static str], took: Duration, now: Time) {
        count(kinds, "answered");
        histogram!(names::HANDLER_SECONDS).record(took.as_secs_f64());
        for kind in kinds {
            histogram!(names::HANDLER_CALL_SECONDS, "kind" => *kind).record(took.as_secs_f64());
        }
        self.answered.fetch_add(kinds.len() as u64, Ordering::Relaxed);
        let was_logged = {
            let mut recent = self.recent.lock();
            recent.times.add(took, now);
            recent.is_failing = false;
            std::mem::take(&mut recent.is_logged)
        };
        if was_logged {
            let Self { namespace, url, .. } = self;
            log::info!(%namespace, %url, "the handler answers again");
        }
    }

    /// Counts a request without an answer.
    pub(super) fn failed(&self, kinds: &[&'static str], why: &RequestError, hint: &str, now: Time) {
        count(kinds, why.label());
        self.failed.fetch_add(kinds.len() as u64, Ordering::Relaxed);
        let is_new = {
            let mut recent = self.recent.lock();
            let is_new = !recent.is_logged && self.failures_logged.allows(now);
            recent.is_logged |= is_new;
            recent.failure = Some((why.clone(), now));
            recent.is_failing = true;
            is_new
        };
        if is_new {
            let Self { namespace, url, .. } = self;
            log::warn!(%namespace, %url, %why, hint, "the handler fails");
        }
    }

    /// Counts a call that was not sent, because the handler is `busy` or `down`.
    pub(super) fn not_sent(&self, kind: &'static str, reason: &'static str) {
        count(&[kind], reason);
        self.failed.fetch_add(1, Ordering::Relaxed);
    }

    /// Logs an error that an answer of the handler has caused.
    pub(super) fn warn(&self, message: &str, error: &dyn fmt::Display, now: Time) {
        if self.warnings_logged.allows(now) {
            let Self { namespace, url, .. } = self;
            log::warn!(%namespace, %url, %error, "{message}");
        }
    }

    pub(super) fn report(&self, is_down: bool, waiting: u64, now: Time) -> HandlerReport {
        let recent = self.recent.lock();
        let (mean, longest) = recent.times.of_last_minute(now);
        let failure = recent.failure.as_ref().map(|(why, at)| {
            let (why, age) = (why.clone(), now.since(*at));
            HandlerFailure { why, age, is_over: !recent.is_failing }
        });
        HandlerReport {
            namespace: self.namespace.clone(),
            url: self.url.clone(),
            is_down,
            waiting,
            answered: self.answered.load(Ordering::Relaxed),
            failed: self.failed.load(Ordering::Relaxed),
            failure: failure.filter(|failure| !failure.is_over || failure.age < KEPT_FOR),
            mean,
            longest,
        }
    }
}

fn count(kinds: &[&'static str], reason: &'static str) {
    for kind in kinds {
        counter!(names::HANDLER_CALLS, "kind" => *kind, "reason" => reason).increment(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_cover_the_last_minute() {
        let mut times = Times::default();
        let (at, ms) = (Time::from_millis, Duration::from_millis);
        assert_eq!(times.of_last_minute(at(0)), (ms(0), ms(0)));
        times.add(ms(90), at(1_000));
        times.add(ms(10), at(9_000));
        times.add(ms(20), at(15_000));
        assert_eq!(times.of_last_minute(at(59_999)), (ms(40), ms(90)));
        assert_eq!(times.of_last_minute(at(60_000)), (ms(20), ms(20)));
        times.add(ms(40), at(61_000));
        assert_eq!(times.of_last_minute(at(61_000)), (ms(30), ms(40)));
        assert_eq!(times.of_last_minute(at(999_000)), (ms(0), ms(0)));
    }

    #[test]
    fn merged_report_keeps_the_current_failure() {
        let (took, now) = (Duration::from_millis(5), Time::from_millis(7));
        let [healthy, failing, other] = ["http://a", "http://a", "http://b"]
            .map(|url| CallStats::new(&Namespace::default(), url));
        healthy.failed(&["join"], &RequestError::Status(404), "", now);
        healthy.answered(&["join"], took, now);
        failing.failed(&["occupied"], &RequestError::Status(500), "", Time::ZERO);
        let mut report = healthy.report(false, 1, now);
        assert!(!report.merge(&other.report(true, 4, now)));
        assert!(report.merge(&failing.report(false, 2, now)));
        assert_eq!(
            (report.is_down, report.waiting, report.answered, report.failed),
            (false, 3, 1, 2)
        );
        assert_eq!(report.failing(), Some(&RequestError::Status(500)));
    }

    #[test]
    fn last_failure_is_kept_after_an_answer() {
        let stats = CallStats::new(&Namespace::default(), "http://a");
        let (took, now) = (Duration::from_millis(5), Time::from_millis(7));
        stats.failed(&["join", "event"], &RequestError::Status(500), "", now);
        stats.not_sent("event", "busy");
        let report = stats.report(true, 4, now);
        assert_eq!((report.is_down, report.waiting, report.failed), (true, 4, 3));
        assert_eq!(report.failing(), Some(&RequestError::Status(500)));
        stats.answered(&["leave"], took, now);
        let report = stats.report(false, 0, now);
        assert_eq!((report.answered, report.failed, report.failing()), (1, 3, None));
        assert_eq!((report.mean, report.longest), (took, took));

        let age = KEPT_FOR - Duration::from_millis(1);
        let failure = HandlerFailure { why: RequestError::Status(500), age, is_over: true };
        assert_eq!(stats.report(false, 0, now + age).failure, Some(failure));
        assert_eq!(stats.report(false, 0, now + KEPT_FOR).failure, None);
    }
}
