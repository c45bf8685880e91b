use super::*;

const STEP: Duration = Duration::from_millis(10);

/// A line with unlimited buffers before its narrowest place.
struct Model {
    line: Line,
    now: Time,
    bytes_per_s: u64,
    round_trip: Duration,
    answers: bool,
    /// When all bytes so far have passed the narrowest place.
    free_at: Time,
    pongs: VecDeque<(Time, Bytes)>,
}

/// What has happened in some time.
#[derive(Debug, Default)]
struct Outcome {
    /// The bytes of values that were sent.
    values: u64,
    lag_max: Duration,
    was_slow: bool,
    was_late: bool,
}

impl Model {
    fn new(bytes_per_s: u64, round_trip_ms: u64) -> Self {
        let (line, now, round_trip) =
            (Line::default(), Time::NODE_START, Duration::from_millis(round_trip_ms));
        let pongs = VecDeque::new();
        Self { line, now, bytes_per_s, round_trip, answers: true, free_at: now, pongs }
    }

    /// Sends values with the room that the line reports, and other bytes regardless of it.
    fn run(&mut self, seconds: u64, values_per_s: u64, others_per_s: u64) -> Outcome {
        let (mut outcome, mut waiting) = (Outcome::default(), 0);
        for _ in 0..seconds * 100 {
            self.now = self.now + STEP;
            while self.pongs.front().is_some_and(|(at, _)| *at <= self.now) {
                let (_, ping) = self.pongs.pop_front().unwrap();
                self.line.note_pong(&ping[2..], self.now);
            }
            self.send(others_per_s / 100);
            // A mailbox keeps about one value of each topic.
            waiting = values_per_s.min(waiting + values_per_s / 100);
            let slow = loop {
                let slow = self.line.slow(true, self.now);
                let bytes = slow.map_or(waiting, |slow| waiting.min(slow.room as u64));
                self.send(bytes);
                (waiting, outcome.values) = (waiting - bytes, outcome.values + bytes);
                if bytes == 0 {
                    break slow;
                }
            };
            if waiting == 0 {
                self.line.recover(self.now);
            }
            outcome.lag_max = outcome.lag_max.max(self.free_at.since(self.now));
            outcome.was_slow |= slow.is_some();
            outcome.was_late |= slow.is_some_and(|slow| slow.is_late);
        }
        outcome
    }

    fn send(&mut self, bytes: u64) {
        let first = self.line.count(bytes as usize, self.now);
        self.carry(first);
        let time = Duration::from_micros(bytes * 1_000_000 / self.bytes_per_s);
        self.free_at = self.free_at.max(self.now) + time;
        let ping = self.line.ping(self.now);
        self.carry(ping);
    }

    fn carry(&mut self, ping: Option<Bytes>) {
        let at = self.free_at.max(self.now) + self.round_trip;
        self.pongs.extend(ping.filter(|_| self.answers).map(|ping| (at, ping)));
    }
}

#[test]
fn long_fast_line_is_never_slow() {
    for (round_trip_ms, values_per_s) in [(1, 100_000), (300, 100_000), (900, 5_000_000)] {
        let outcome = Model::new(10_000_000, round_trip_ms).run(60, values_per_s, 0);
        assert!(!outcome.was_slow, "{round_trip_ms} ms");
    }
}

#[test]
fn slow_line_stays_busy_without_backlog() {
    for (bytes_per_s, round_trip_ms) in [(50_000, 1), (50_000, 300), (1_000_000, 600)] {
        let mut model = Model::new(100_000_000, round_trip_ms);
        model.run(5, 3 * bytes_per_s, 0);
        model.bytes_per_s = bytes_per_s;
        model.run(10, 3 * bytes_per_s, 0);
        let outcome = model.run(60, 3 * bytes_per_s, 0);
        let is_busy = outcome.values > 55 * bytes_per_s;
        assert!(is_busy && outcome.lag_max.as_millis() < 1_200, "{round_trip_ms}: {outcome:?}");
        model.bytes_per_s = 100_000_000;
        model.run(15, 3 * bytes_per_s, 0);
        assert!(!model.run(5, 3 * bytes_per_s, 0).was_slow, "{round_trip_ms} ms");
    }
}

#[test]
fn quiet_page_costs_one_ping_at_most() {
    for (html_bytes, expected) in [(100_000, Some(0)), (20_000, None)] {
        let mut model = Model::new(10_000_000, 50);
        model.send(html_bytes);
        model.run(60, 100, 0);
        assert_eq!(model.line.last_ping.map(|ping| ping.sent), expected);
        assert_eq!(u64::from(model.line.begin_quiet()), PING_BYTES - 6_000);
    }
}

#[test]
fn longer_way_gets_a_larger_window() {
    let mut model = Model::new(10_000_000, 50);
    model.run(5, 100_000, 0);
    model.round_trip = Duration::from_millis(700);
    model.run(30, 100_000, 0);
    assert!(!model.run(10, 100_000, 0).was_slow);
}

#[test]
fn client_without_pongs_is_never_slow() {
    let mut model = Model { answers: false, ..Model::new(50_000, 100) };
    assert!(!model.run(60, 100_000, 0).was_slow);
    model.line.note_pong(b"", model.now);
    assert!(!model.run(5, 100_000, 0).was_slow, "a pong of its own answers no ping");
    assert_eq!(model.line.pings.len(), PINGS_MAX);
}

#[test]
fn other_topics_leave_a_share_to_values() {
    let mut model = Model::new(50_000, 100);
    model.run(10, 100_000, 50_000);
    let outcome = model.run(30, 100_000, 50_000);
    assert!(outcome.was_late && outcome.values > 100_000, "{outcome:?}");
}
