//! Learns from numbered pings how much a client has received. The buffers of proxies hide a slow
//! line from the socket, but a pong comes from the client itself.
//!
//! A line is *slow* once a ping is late. The mailbox then adds values and renders only while the
//! unanswered bytes fit into a *window*: what the line carries in a round trip plus `QUEUE_TIME`.
//!
//! Invariants:
//!
//! - The line of a client that has answered no ping is never slow.
//! - A full window contains a ping, whose answer makes room.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use waxwing_base::types::Time;
use waxwing_pubsub::mailbox::SlowLine;
use waxwing_pubsub::web::{WebFrame, put_frame};

/// A fast line gets a ping after this many bytes, and at most one in this time.
const PING_BYTES: u64 = 16 << 10;
const PING_PAUSE: Duration = Duration::from_millis(200);
/// A smaller first write gets no ping, because many pages receive little after their first HTML.
const FIRST_BYTES: u64 = 32 << 10;
/// Limit for pings without an answer.
const PINGS_MAX: usize = 64;
/// How long bytes may wait in the buffers on their way.
const QUEUE_TIME: Duration = Duration::from_millis(500);
/// The lag at which topics skip values.
const LAG_MAX: Duration = Duration::from_secs(2);
/// A longer round trip counts as lag.
const ROUND_TRIP_MAX: Duration = Duration::from_secs(1);
const WINDOW_MIN: u64 = 16 << 10;
/// The longest time between two updates of a slow line.
const TICK: Duration = Duration::from_millis(250);
/// A line is fast again when its window has had room for this time.
const CALM: Duration = Duration::from_secs(5);

/// Numbers of bytes count from the beginning of the measurement.
#[derive(Debug, Default)]
pub(super) struct Line {
    sent: u64,
    received: u64,
    /// The pings without an answer, the oldest first.
    pings: VecDeque<Ping>,
    last_ping: Option<Ping>,
    /// `sent` when a fast line needs its next ping.
    ping_due: u64,
    /// The shortest one so far. It rises if the smallest window is late, too.
    round_trip: Option<Duration>,
    /// Present while the line is slow.
    window: Option<Window>,
}

#[derive(Debug, Clone, Copy)]
struct Ping {
    /// The bytes before the ping. This number is its payload.
    sent: u64,
    /// How many of them were unanswered.
    unanswered: u64,
    at: Time,
}

#[derive(Debug)]
struct Window {
    bytes: u64,
    /// When the window last had room, and when it last had none.
    last_room: Time,
    last_full: Time,
    /// `Line::sent` after the last room.
    turn_end: u64,
}

impl Ping {
    /// The window for a line that carries the bytes before this ping until `now`.
    fn window(&self, round_trip: Duration, now: Time) -> u64 {
        let took = now.since(self.at).max(Duration::from_millis(1));
        let times = (round_trip + QUEUE_TIME).div_duration_f64(took);
        WINDOW_MIN.max((self.unanswered as f64 * times) as u64)
    }
}

impl Line {
    /// Counts bytes for the client. Returns a ping that must precede them: the first answer must not
    /// wait behind a large write.
    pub(super) fn count(&mut self, bytes: usize, now: Time) -> Option<Bytes> {
        let (is_first_write, end) = (self.sent == 0, self.sent + bytes as u64);
        let due = if is_first_write { FIRST_BYTES } else { self.ping_due };
        let ping = (self.last_ping.is_none() && end >= due).then(|| self.new_ping(now));
        if is_first_write || ping.is_some() {
            self.ping_due = end + PING_BYTES;
        }
        self.sent = end;
        ping
    }

    /// How many bytes can follow before anything is to do. They count as sent until `end_quiet`.
    pub(super) fn begin_quiet(&mut self) -> u16 {
        let is_quiet = self.window.is_none() && self.pings.is_empty();
        let bytes = if is_quiet { self.ping_due.saturating_sub(self.sent) } else { 0 };
        let bytes = u16::try_from(bytes).unwrap_or(u16::MAX);
        self.sent += u64::from(bytes);
        bytes
    }

    pub(super) fn end_quiet(&mut self, unused: u16) {
        self.sent -= u64::from(unused);
    }

    /// Returns a ping for the bytes so far, if one is due.
    pub(super) fn ping(&mut self, now: Time) -> Option<Bytes> {
        let last = self.last_ping.as_ref().filter(|_| self.pings.len() < PINGS_MAX)?;
        let is_due = match &self.window {
            Some(window) => self.sent - last.sent >= window.bytes / 4,
            None => self.sent >= self.ping_due && now.since(last.at) >= PING_PAUSE,
        };
        is_due.then(|| self.new_ping(now))
    }

    fn new_ping(&mut self, at: Time) -> Bytes {
        let ping = Ping { sent: self.sent, unanswered: self.sent - self.received, at };
        self.pings.push_back(ping);
        (self.last_ping, self.ping_due) = (Some(ping), self.sent + PING_BYTES);
        let mut frame = Vec::new();
        put_frame(&mut frame, WebFrame::Ping, &ping.sent.to_be_bytes());
        frame.into()
    }

    /// A client may answer only the last of several pings, and may send pongs of its own.
    pub(super) fn note_pong(&mut self, payload: &[u8], now: Time) {
        let found = self.pings.iter().position(|ping| ping.sent.to_be_bytes() == payload);
        let Some(ping) = found.and_then(|at| self.pings.drain(..=at).next_back()) else { return };
        let took = now.since(ping.at);
        // The first ping may have waited behind other bytes.
        let mut round_trip = took.min(self.round_trip.unwrap_or(ROUND_TRIP_MAX / 2));
        let is_smallest = self.window.as_ref().is_some_and(|window| window.bytes == WINDOW_MIN);
        if is_smallest && took > round_trip + QUEUE_TIME {
            // The way has become longer, as after a change of the network.
            round_trip = took.saturating_sub(QUEUE_TIME / 2).min(ROUND_TRIP_MAX);
        }
        (self.received, self.round_trip) = (ping.sent, Some(round_trip));
        if let Some(window) = &mut self.window {
            // An early answer can follow few bytes, so it never shrinks the window.
            let least = if took <= round_trip + QUEUE_TIME { window.bytes } else { 0 };
            window.bytes = ping.window(round_trip, now).max(least);
        }
    }

    /// The time after which `slow` can have another result without a write or a pong.
    pub(super) fn next_change(&self, now: Time) -> Option<Duration> {
        if self.window.is_some() {
            return Some(TICK);
        }
        Some((self.pings.front()?.at + self.round_trip? + QUEUE_TIME).since(now))
    }

    /// `None` while the line is fast.
    pub(super) fn slow(&mut self, can_write: bool, now: Time) -> Option<SlowLine> {
        let (round_trip, oldest) = (self.round_trip?, self.pings.front());
        let lag = oldest.map_or(Duration::ZERO, |it| now.since(it.at).saturating_sub(round_trip));
        if self.window.is_none() {
            let bytes = oldest.filter(|_| lag >= QUEUE_TIME)?.window(round_trip, now);
            self.window =
                Some(Window { bytes, last_room: now, last_full: now, turn_end: self.sent });
        }
        let (window, unanswered) = (self.window.as_mut()?, self.sent - self.received);
        // In quarters, each with a ping. With a single ping, the line would wait for each answer.
        let mut room = window.bytes.saturating_sub(unanswered).min(window.bytes / 4);
        if room > 0 && can_write {
            window.last_room = now;
        } else {
            room = 0;
            window.last_full = now;
            if can_write && self.received >= window.turn_end {
                // Other topics fill the window, and must leave a share to the values.
                room = unanswered / 4;
            }
        }
        if room > 0 {
            window.turn_end = self.sent + room;
        }
        // The newest bytes lag more than the oldest ping, if the unanswered ones have grown since.
        let growth = oldest.map_or(1.0, |it| unanswered as f64 / it.unanswered.max(1) as f64);
        let is_late = lag.as_secs_f64() * growth.max(1.0) >= LAG_MAX.as_secs_f64()
            && now.since(window.last_room) + QUEUE_TIME >= LAG_MAX;
        Some(SlowLine { room: usize::try_from(room).unwrap_or(usize::MAX), is_late })
    }

    /// Ends the slow phase if the window has had room for long enough. Returns whether it has.
    pub(super) fn recover(&mut self, now: Time) -> bool {
        self.window.take_if(|window| now.since(window.last_full) >= CALM).is_some()
    }
}

#[cfg(test)]
mod tests;
