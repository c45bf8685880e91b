//! Periodic work on sessions: ends those that are due, sends GOAWAYs, addresses and keep-alives,
//! and disconnects stalled clients.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_config::Limits;
use waxwing_pubsub::mailbox::Closed;
use waxwing_runtime::supervise::{Clock, LazyTicks, Shutdown, Tick};

use crate::sessions::decisions::Input;
use crate::sessions::endpoints::{Announcement, Random};
use crate::sessions::state::{AttachmentState, KeepAlive};
use crate::{BrokerInner, DisconnectReason, apply_effects};

const TICK: Duration = Duration::from_millis(100);

/// The time after which a quiet stream receives a keep-alive. Many proxies close a stream after 50
/// or 60 s without data.
pub fn keep_alive_interval(limits: &Limits) -> Duration {
    (limits.idle * 2 / 3).clamp(Duration::from_secs(2), Duration::from_secs(20))
}

/// Runs until the shutdown.
pub(crate) async fn run(shared: Weak<BrokerInner>, clock: Clock, shutdown: Shutdown) {
    let mut ticks = LazyTicks::new(clock, TICK);
    let new_deadline = shared.upgrade().map(|shared| shared.table.lock().new_deadline.clone());
    let (new_deadline, mut has_deadlines) = (new_deadline.unwrap_or_default(), false);
    let mut rounds = 0_u32..;
    loop {
        let tick = tokio::select! {
            () = shutdown.cancelled() => return,
            tick = ticks.tick(has_deadlines, &new_deadline) => tick,
        };
        let Some(shared) = shared.upgrade() else {
            // The broker is gone. If this function returned, the supervisor would start it again.
            shutdown.cancelled().await;
            return;
        };
        has_deadlines = shared.tick(if tick == Tick::Round { rounds.next() } else { None });
    }
}

impl BrokerInner {
    /// `round` is the number of the round that begins with this tick. Only a round visits every
    /// attachment. Returns whether the table has later deadlines.
    fn tick(&self, round: Option<u32>) -> bool {
        let limits = self.limits.get();
        let now = self.clock.now();
        let mut table = self.table.lock();
        let outputs = table.handle(Input::Tick { lingering_max: limits.sessions }, now);
        let effects = table.effects(&outputs);
        self.notify_replicator(&outputs);
        for session in table.http_writers.take_expired(now) {
            self.replicator.ended(session);
        }
        let departing = table.take_departing(now);
        let expired = table.take_expired(now);
        let attachments: Vec<_> = if round.is_some() {
            table.attachments.values().cloned().collect()
        } else {
            Vec::new()
        };
        let away = table.departures.away.clone();
        let has_deadlines = table.has_deadlines();
        drop(table);

        apply_effects(effects);
        for state in expired {
            state.end(DisconnectReason::Expired);
        }
        if let Some(away) = away {
            let mut random = Random::new();
            for state in departing {
                self.send_away(&state, &away, &mut random);
            }
        }
        if let Some(round) = round {
            for (session, epoch) in self.replicator.take_displaced() {
                self.end_displaced(session, epoch);
            }
            // Each client is checked twice per interval, and a share of them in each round.
            let shares = (keep_alive_interval(&limits).as_secs() / 2).max(1);
            let share = u64::from(round) % shares;
            if !attachments.is_empty()
                && let Some(announcement) = Announcement::of(&self.membership.members())
            {
                attachments.iter().for_each(|state| announcement.send(state));
            }
            // The router closes the mailbox of a stalled client. The client's writer is blocked and
            // does not notice.
            for state in attachments {
                match state.mailbox.closed() {
                    None if state.id.0 % shares == share => self.keep_alive(&state),
                    None => {}
                    Some(Closed::Overflow) => state.end(DisconnectReason::OutputLimit),
                    Some(_) => state.end(DisconnectReason::Stalled(limits.mailbox_stall)),
                }
            }
            self.topics.store(self.router.report().topics, Ordering::Relaxed);
        }
        has_deadlines
    }

    /// Sends a keep-alive to a client that has received nothing since the last call.
    fn keep_alive(&self, state: &AttachmentState) {
        match state.encoder.keep_alive().filter(|_| state.is_quiet()) {
            None => {}
            Some(KeepAlive::Event(event)) => {
                state.mailbox.push_event(event);
            }
            Some(KeepAlive::Counts) => {
                for watch in state.watches().iter().flat_map(|watches| watches.values()) {
                    self.replicator.repeat_counts(&watch.id);
                }
            }
        }
    }
}

impl crate::Table {
    fn has_deadlines(&self) -> bool {
        self.sessions.has_deadlines()
            || self.http_writers.has_deadlines()
            || self.departures.away.is_some()
            || !self.expiries.is_empty()
    }

    /// Call this after a change that can add a deadline. Otherwise the reaper finds the deadline
    /// only in its next round.
    pub(crate) fn note_deadlines(&self) {
        if self.has_deadlines() {
            self.new_deadline.notify_one();
        }
    }

    /// Returns the attachments whose key has expired.
    fn take_expired(&mut self, now: Time) -> Vec<Arc<AttachmentState>> {
        let mut expired = Vec::new();
        while let Some(&(at, id)) = self.expiries.first()
            && at <= now
        {
            self.expiries.remove(&(at, id));
            expired.extend(self.attachments.get(&id).cloned());
        }
        expired
    }
}
