//! The times of a cron entry: a pattern in a time zone.
//!
//! Invariant: a fixed time, such as 02:30, occurs once on a day on which the clocks change. A
//! pattern follows the clock if a field of its time begins with `*`, so an hourly one stays hourly.

use croner::parser::{CronParser, FixedTimeRule, Year};
use croner::{Cron, JobType};
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

/// The clock changes that `clock_change_notice` checks. Most zones have two in a year.
const CHANGES_MAX: usize = 16;

#[derive(Debug, Clone)]
pub struct Schedule {
    cron: Cron,
    zone: TimeZone,
}

impl Schedule {
    /// The pattern has five fields, or six if the first is the second.
    pub fn parse(pattern: &str, zone: &str) -> Result<Self, String> {
        let cron = parser_for(pattern).parse(pattern.trim()).map_err(|error| {
            format!(
                "the cron pattern {pattern:?} is invalid ({}); write minute, hour, day, month and \
                 weekday, such as \"0 3 * * *\"",
                error.to_string().trim_end_matches('.')
            )
        })?;
        let known = TimeZone::get(zone).ok().filter(|zone| !zone.is_unknown());
        let zone = known.ok_or_else(|| {
            format!("the time zone {zone:?} is unknown; use a name such as Europe/Berlin or UTC")
        })?;
        let schedule = Self { cron, zone };
        match schedule.next_after(0) {
            Some(_) => Ok(schedule),
            None => Err(format!("the cron pattern {pattern:?} matches no date; check its day")),
        }
    }

    /// The first time after this one. `None` if the pattern never matches again.
    pub fn next_after(&self, unix_ms: i64) -> Option<i64> {
        let start = Timestamp::new(unix_ms.div_euclid(1_000), 0).ok()?;
        let start = start.to_zoned_datetime(self.zone.clone());
        let next = self.cron.find_next_occurrence(&start, false).ok()?;
        Some(next.timestamp().as_millisecond())
    }

    /// Formats a time in the schedule's zone, as RFC 3339.
    pub fn format(&self, unix_ms: i64) -> String {
        let time = Timestamp::from_millisecond(unix_ms).unwrap_or_default();
        time.to_zoned_datetime(self.zone.clone()).strftime("%Y-%m-%dT%H:%M:%S%:z").to_string()
    }

    /// Describes the next time that summer time skips, and the next one that it repeats.
    pub fn clock_change_notice(&self, unix_ms: i64) -> Option<String> {
        let (mut skipped, mut repeated) = (None, None);
        let now = Timestamp::from_millisecond(unix_ms).ok()?;
        for change in self.zone.following(now).take(CHANGES_MAX) {
            let at = change.timestamp();
            let old_offset = self.zone.to_offset(at - SignedDuration::from_secs(1));
            let (old, new) = (old_offset.to_datetime(at), change.offset().to_datetime(at));
            if old < new {
                skipped = skipped.or_else(|| self.first_between(old, new));
            } else {
                repeated = repeated.or_else(|| self.first_between(new, old));
            }
        }
        let effects = if self.is_fixed() {
            ["the job starts once, right after the change", "the job starts only the first time"]
        } else {
            ["no job starts for it", "a job starts both times"]
        };
        let cases = [(skipped, "skips", effects[0]), (repeated, "repeats", effects[1])];
        let facts = cases.into_iter().filter_map(|(time, verb, effect)| {
            Some(format!("The clock {verb} {}: {effect}. ", time?.strftime("%H:%M on %Y-%m-%d")))
        });
        let facts: String = facts.collect();
        (!facts.is_empty()).then(|| facts + "To avoid this, choose another hour or the zone UTC.")
    }

    fn is_fixed(&self) -> bool {
        self.cron.determine_job_type() == JobType::FixedTime
    }

    /// The first match on the clock from `start` to before `end`, unless the pattern is hourly.
    fn first_between(&self, start: DateTime, end: DateTime) -> Option<DateTime> {
        let first = self.cron.find_next_occurrence(&start, true).ok().filter(|it| *it < end)?;
        let matches_at = |hours| {
            let time = first.saturating_add(SignedDuration::from_hours(hours));
            self.cron.is_time_matching(&time).unwrap_or(false)
        };
        let is_hourly = !self.is_fixed() && matches_at(-1) && matches_at(1);
        (!is_hourly).then_some(first)
    }
}

/// As in Vixie cron, the first character decides whether a field is a wildcard. A date must match
/// both day fields if one of them is a wildcard, and either field otherwise.
fn parser_for(pattern: &str) -> CronParser {
    let stars: Vec<bool> = pattern.split_whitespace().map(|field| field.starts_with('*')).collect();
    let (needs_both_days, is_fixed) = match &stars[..] {
        [time @ .., day, _month, weekday] => (*day || *weekday, !time.contains(&true)),
        // The parser decides for a name such as `@daily`.
        _ => (false, false),
    };
    let rule = if is_fixed { FixedTimeRule::All } else { FixedTimeRule::NoWildcard };
    let parser = CronParser::builder().year(Year::Disallowed);
    parser.dom_and_dow(needs_both_days).fixed_time_rule(rule).build()
}

#[cfg(test)]
mod tests {
    use super::{Schedule, Timestamp};

    fn ms(time: &str) -> i64 {
        time.parse::<Timestamp>().unwrap().as_millisecond()
    }

    fn berlin(pattern: &str) -> Schedule {
        Schedule::parse(pattern, "Europe/Berlin").unwrap()
    }

    #[test]
    fn days_are_those_of_vixie_cron() {
        // The year 2027 begins on a Friday.
        for (pattern, expected) in [
            ("0 0 1-7 * */7", ["01-03", "02-07", "03-07"]),
            ("0 0 0 1-7 * */7", ["01-03", "02-07", "03-07"]),
            ("0 0 */2 * 1", ["01-11", "01-25", "02-01"]),
            ("0 0 */100,1-7 * MON", ["01-04", "02-01", "03-01"]),
            ("0 0 */1 * 1", ["01-04", "01-11", "01-18"]),
            ("0 0 1-31/2 * 1", ["01-01", "01-03", "01-04"]),
            ("0 0 5 * 7", ["01-03", "01-05", "01-10"]),
            ("0 0 */10 * *", ["01-01", "01-11", "01-21"]),
            ("00\t00 * feb sat-sun", ["02-06", "02-07", "02-13"]),
            ("@weekly", ["01-03", "01-10", "01-17"]),
        ] {
            let (schedule, mut time) = (berlin(pattern), ms("2026-12-31T12:00:00Z"));
            for day in expected {
                time = schedule.next_after(time).unwrap();
                assert_eq!(
                    schedule.format(time),
                    format!("2027-{day}T00:00:00+01:00"),
                    "{pattern}"
                );
            }
        }
    }

    #[test]
    fn skipped_and_repeated_times_occur_once() {
        let (spring, autumn) = ("2027-03-28T00:00:00+01:00", "2027-10-31T00:00:00+02:00");
        for (pattern, start, expected) in [
            ("30 2 * * *", spring, ["03-28T03:00:00+02:00", "03-29T02:30:00+02:00"]),
            ("30 2 * * *", autumn, ["10-31T02:30:00+02:00", "11-01T02:30:00+01:00"]),
            ("30 2,14 * * *", spring, ["03-28T03:00:00+02:00", "03-28T14:30:00+02:00"]),
            ("30 2,14 * * *", autumn, ["10-31T02:30:00+02:00", "10-31T14:30:00+01:00"]),
            ("30 2-14/12 * * *", spring, ["03-28T03:00:00+02:00", "03-28T14:30:00+02:00"]),
            ("30 2-14/12 * * *", autumn, ["10-31T02:30:00+02:00", "10-31T14:30:00+01:00"]),
            // The search starts inside the repeated hour.
            (
                "30 2 * * *",
                "2027-10-31T02:10:00+01:00",
                ["11-01T02:30:00+01:00", "11-02T02:30:00+01:00"],
            ),
            (
                "30 * * * *",
                "2027-10-31T02:10:00+02:00",
                ["10-31T02:30:00+02:00", "10-31T02:30:00+01:00"],
            ),
        ] {
            let schedule = berlin(pattern);
            let first = schedule.next_after(ms(start)).unwrap();
            let second = schedule.next_after(first + 7).unwrap();
            let expected = expected.map(|time| format!("2027-{time}"));
            assert_eq!([first, second].map(|it| schedule.format(it)), expected, "{pattern}");
        }
    }

    #[test]
    fn notice_names_skipped_and_repeated_times() {
        let notice = |schedule: Schedule| schedule.clock_change_notice(ms("2027-01-01T00:00:00Z"));
        let fixed = notice(berlin("30 2 * * *")).unwrap();
        assert!(fixed.contains("skips 02:30 on 2027-03-28: the job starts once"), "{fixed}");
        assert!(fixed.contains("repeats 02:30 on 2027-10-31: the job starts only"), "{fixed}");
        assert!(notice(berlin("0 */2 * * *")).unwrap().contains("both times"));
        for pattern in ["0 3 * * *", "30 2 * * MON", "*/5 * * * *"] {
            assert_eq!(notice(berlin(pattern)), None, "{pattern}");
        }
        assert_eq!(notice(Schedule::parse("30 2 * * *", "UTC").unwrap()), None);
    }

    #[test]
    fn invalid_schedule_names_the_next_step() {
        for (pattern, zone, expected) in [
            ("0 25 * * *", "UTC", "0 3 * * *"),
            ("0 0 30 2 *", "UTC", "check its day"),
            ("nightly", "UTC", "0 3 * * *"),
            ("0 4 * * *", "Berlin", "Europe/Berlin"),
        ] {
            let error = Schedule::parse(pattern, zone).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
