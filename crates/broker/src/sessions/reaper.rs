//! Periodic work on sessions: ends those that are due, sends GOAWAYs, addresses and keep-alives,
//! and disconnects stalled clients.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::MutexGuard;
use waxwing_base::slices::SLICE;
use waxwing_base::types::Time;
use waxwing_config::Limits;
use waxwing_pubsub::mailbox::Closed;
use waxwing_runtime::supervise::{Clock, LazyTicks, Shutdown, Tick, YieldBudget};

use crate::sessions::decisions::{AttachmentId, Input};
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
    let mut rounds = Rounds::default();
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
        let mut budget = YieldBudget::new(clock);
        while budget.next(async { shared.end_due() }).await {}
        if tick == Tick::Round {
            shared.run_round(&mut rounds, &mut budget).await;
        }
        has_deadlines = shared.table.lock().has_deadlines();
    }
}

/// What the rounds so far have done.
#[derive(Default)]
struct Rounds {
    count: u64,
    /// All clients have received these addresses.
    announced: Option<Announcement>,
}

impl BrokerInner {
    /// Handles a slice of the deadlines that have passed. Returns whether there are more.
    fn end_due(&self) -> bool {
        let (lingering_max, now) = (self.limits.get().sessions, self.clock.now());
        let mut table = self.table.lock();
        let outputs = table.handle(Input::Tick { lingering_max }, now);
        let effects = table.effects(&outputs);
        for session in table.http_writers.take_expired(now) {
            self.replicator.ended(session);
        }
        let departing = table.take_departing(now);
        let expired = table.take_expired(now);
        let away = table.departures.away.clone();
        let has_more = table.has_due(lingering_max, now);
        let lock = table.late_ends.begin(&outputs);
        let reporting = lock.lock();
        MutexGuard::unlock_fair(table);

        self.notify_replicator(&outputs);
        drop(reporting);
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
        has_more
    }

    /// The work of each second. It visits a share of the gRPC clients, or all of them if the nodes'
    /// addresses have changed.
    async fn run_round(&self, rounds: &mut Rounds, budget: &mut YieldBudget) {
        let limits = self.limits.get();
        for (session, epoch) in self.replicator.take_displaced() {
            budget.next(async { self.end_displaced(session, epoch) }).await;
        }
        // The router closes the mailbox of a stalled client. The client's writer is blocked and
        // does not notice.
        for session in self.router.take_closed() {
            for state in budget.next(async { self.attachments_of(session) }).await {
                match state.mailbox.closed() {
                    None => {}
                    Some(Closed::Overflow) => state.end(DisconnectReason::OutputLimit),
                    Some(_) => state.end(DisconnectReason::Stalled(limits.mailbox_stall)),
                }
            }
        }
        // Each client is checked twice per interval, and a share of them in each round.
        let shares = (keep_alive_interval(&limits).as_secs() / 2).max(1);
        let share = rounds.count % shares;
        let is_due = move |id: AttachmentId| id.0 % shares == share;
        let announcement = Announcement::of(&self.membership.members());
        let has_news = announcement.is_some() && announcement != rounds.announced;
        let mut slices = self.kept_alive_slices(move |id| has_news || is_due(id));
        while let Some(slice) = budget.next(async { slices.next() }).await {
            for state in slice {
                announcement.iter().for_each(|it| it.send(&state));
                if is_due(state.id) {
                    self.keep_alive(&state);
                }
            }
        }
        *rounds = Rounds { count: rounds.count + 1, announced: announcement };
        self.topics.store(self.router.recent_report().topics, Ordering::Relaxed);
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

    fn has_due(&self, lingering_max: usize, now: Time) -> bool {
        self.sessions.has_due(lingering_max, now)
            || self.http_writers.has_due(now)
            || self.departures.has_due(now)
            || self.expiries.first().is_some_and(|(at, _)| *at <= now)
    }

    /// Call this after a change that can add a deadline. Otherwise the reaper finds the deadline
    /// only in its next round.
    pub(crate) fn note_deadlines(&self) {
        if self.has_deadlines() {
            self.new_deadline.notify_one();
        }
    }

    /// Returns a slice of the attachments whose key has expired.
    fn take_expired(&mut self, now: Time) -> Vec<Arc<AttachmentState>> {
        let mut expired = Vec::new();
        while expired.len() < SLICE
            && let Some(&(at, id)) = self.expiries.first()
            && at <= now
        {
            self.expiries.remove(&(at, id));
            expired.extend(self.attachments.get(&id).cloned());
        }
        expired
    }
}
