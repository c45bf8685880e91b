//! Moves the clients of a draining node to other nodes.
//!
//! A load balancer notices a drain only at its next checks. Until then it sends clients here, so
//! the node serves new clients, too, and requests them to move soon after their welcome. Clients
//! whose protocol has no GOAWAY stay until the node closes its ports. Their next connection then
//! reaches another node.
//!
//! Browsers leave over most of the grace period. They connect again within milliseconds, and join
//! all their channels at once. A browser that calls handlers *defers* its departure: the broker
//! only reports that it is due, and the front ends the attachment after the last answer.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use waxwing_base::slices::SLICE;
use waxwing_base::types::Time;
use waxwing_runtime::supervise::{Shutdown, blocking_if_large};

use crate::sessions::decisions::AttachmentId;
use crate::sessions::endpoints::{self, Random};
use crate::sessions::state::AttachmentState;
use crate::sessions::table::Table;
use crate::{Attachment, Broker, BrokerInner, DisconnectReason, GoAway};

/// Clients leave spread over this time, so that they do not all reconnect at once.
const SPREAD: Duration = Duration::from_millis(800);
/// The front whose clients leave slowly.
const SLOW_FRONT: &str = "web";
/// When to try again to send a GOAWAY to an attachment without a welcome.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// Signals to the fronts during a drain.
#[derive(Debug)]
pub struct DrainSignals {
    /// The node is no longer ready, and still serves all clients.
    pub begun: Shutdown,
    /// All ports but HTTP accept no new connections. Also cancelled when the node stops.
    pub ports_closed: Shutdown,
    /// All sessions have ended. Each other connection ends after its last request. Also cancelled
    /// when the node stops.
    pub sessions_ended: Shutdown,
}

impl DrainSignals {
    pub(crate) fn new(shutdown: &Shutdown) -> Self {
        Self {
            begun: Shutdown::new(),
            ports_closed: shutdown.child_token(),
            sessions_ended: shutdown.child_token(),
        }
    }
}

/// How fast the clients of a front leave.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pace {
    /// Spread over `SPREAD`.
    Fast,
    /// Spread over most of the grace period.
    Slow,
}

impl Pace {
    pub(crate) fn of(front: &str) -> Self {
        if front == SLOW_FRONT { Self::Slow } else { Self::Fast }
    }
}

/// Who ends an attachment when its node drains.
#[derive(Debug, Default)]
pub(crate) enum Departure {
    /// The broker ends it.
    #[default]
    ByBroker,
    /// The broker has ended it.
    Done,
    /// The front ends it. The waker belongs to the front's task.
    Deferred(Option<Waker>),
    /// The front must end it.
    Due {
        /// A clone of `BrokerInner::finishing`.
        _counted: Arc<()>,
    },
}

impl Attachment {
    /// Lets the front end this attachment when the node drains. The front must then call
    /// `poll_departure`. Returns `false` if the drain has already ended the attachment.
    pub fn defer_departure(&self) -> bool {
        let mut departure = self.state.extras().departure.lock();
        if matches!(*departure, Departure::ByBroker) {
            *departure = Departure::Deferred(None);
        }
        !matches!(*departure, Departure::Done)
    }

    /// Ready when the front must finish the client's work, and end the attachment.
    pub fn poll_departure(&self, cx: &Context<'_>) -> Poll<()> {
        match &mut *self.state.extras().departure.lock() {
            Departure::Deferred(Some(waker)) => waker.clone_from(cx.waker()),
            Departure::Deferred(waker) => *waker = Some(cx.waker().clone()),
            Departure::Due { .. } => return Poll::Ready(()),
            Departure::ByBroker | Departure::Done => {}
        }
        Poll::Pending
    }
}

/// Which attachments must leave, and when.
#[derive(Debug, Default)]
pub(crate) struct Departures {
    /// Set while the node drains.
    pub(crate) away: Option<GoAway>,
    /// When the last client with the slow pace leaves.
    slow_until: Time,
    due: BTreeSet<(Time, AttachmentId)>,
    /// Attachments that have begun during the drain. They have added themselves.
    pub(crate) late: BTreeSet<AttachmentId>,
    /// Attachments without a GOAWAY. They stay until the ports close.
    staying: HashMap<AttachmentId, Pace>,
    are_ports_closed: bool,
}

impl Departures {
    fn begin(&mut self, away: GoAway, now: Time) {
        // The drain closes the attachments that are left after three quarters, or later.
        self.slow_until = now + away.grace * 2 / 3;
        self.away = Some(away);
    }

    pub(crate) fn add(&mut self, id: AttachmentId, pace: Pace, now: Time, random: &mut Random) {
        let at = now + self.random_wait(pace, now, random);
        self.due.insert((at, id));
    }

    fn random_wait(&self, pace: Pace, now: Time, random: &mut Random) -> Duration {
        let within = match pace {
            Pace::Fast => SPREAD,
            Pace::Slow => self.slow_until.since(now).max(SPREAD),
        };
        Duration::from_millis(random.below(within.as_millis() as u64))
    }

    pub(crate) fn has_due(&self, now: Time) -> bool {
        self.due.first().is_some_and(|(at, _)| *at <= now)
    }

    fn take_due(&mut self, now: Time) -> Vec<AttachmentId> {
        let mut due = Vec::new();
        while due.len() < SLICE
            && let Some(&(at, id)) = self.due.first()
            && at <= now
        {
            self.due.remove(&(at, id));
            due.push(id);
        }
        due
    }

    /// Returns whether an attachment without a GOAWAY stays for now.
    fn stays(&mut self, id: AttachmentId, pace: Pace) -> bool {
        if !self.are_ports_closed {
            self.staying.insert(id, pace);
        }
        !self.are_ports_closed
    }

    /// Returns the attachments that have stayed so far.
    fn close_ports(&mut self) -> HashMap<AttachmentId, Pace> {
        self.are_ports_closed = true;
        std::mem::take(&mut self.staying)
    }
}

impl Broker {
    /// Sends `away` to all attachments within a second, and to new ones soon after their welcome.
    /// Rejects only sessions that move here from another node.
    pub fn drain(&self, away: GoAway) {
        let shared = &self.shared;
        let (now, mut random) = (shared.clock.now(), Random::new());
        let mut table = shared.table.lock();
        if table.departures.away.is_some() {
            return;
        }
        table.departures.begin(away, now);
        table.note_deadlines();
        drop(table);
        shared.each_attachment(|state| {
            let pace = Pace::of(state.info().front());
            let departures = &mut shared.table.lock().departures;
            if !departures.late.contains(&state.id) {
                departures.add(state.id, pace, now, &mut random);
            }
        });
        shared.is_draining.store(true, Ordering::Release);
        shared.drain_signals.begun.cancel();
    }

    /// Closes all ports but HTTP for new connections. Disconnects the clients without a GOAWAY within
    /// a second, and browsers over most of the grace period.
    pub fn close_ports(&self) {
        let shared = &self.shared;
        shared.drain_signals.ports_closed.cancel();
        let (now, mut random) = (shared.clock.now(), Random::new());
        let stayed = shared.table.lock().departures.close_ports();
        blocking_if_large(stayed.len(), || {
            for (id, pace) in stayed {
                shared.table.lock().departures.add(id, pace, now, &mut random);
            }
        });
    }

    /// Completes when a browser without a session must leave. These leave spread over the same time
    /// as those with a session, and at once when all sessions have ended or the node stops.
    pub async fn departure(&self) {
        let signals = &self.shared.drain_signals;
        signals.ports_closed.cancelled().await;
        let (now, mut random) = (self.shared.clock.now(), Random::new());
        let wait = self.shared.table.lock().departures.random_wait(Pace::Slow, now, &mut random);
        tokio::select! {
            () = tokio::time::sleep(wait) => {}
            () = signals.sessions_ended.cancelled() => {}
        }
    }

    /// Ends all attachments for this reason. Those that defer their departure end later.
    pub fn disconnect_all(&self, reason: &str) {
        self.shared.each_attachment(|state| self.shared.disconnect(&state, reason.to_owned()));
    }

    /// Number of attachments whose deferred departure is due.
    pub fn finishing(&self) -> u64 {
        Arc::strong_count(&self.shared.finishing) as u64 - 1
    }

    /// Lets the fronts end the connections that have no session.
    pub fn end_requests(&self) {
        self.shared.drain_signals.sessions_ended.cancel();
    }

    pub fn is_draining(&self) -> bool {
        self.shared.is_draining.load(Ordering::Acquire)
    }

    pub fn drain_signals(&self) -> &DrainSignals {
        &self.shared.drain_signals
    }
}

impl Table {
    /// Returns a slice of the attachments that must leave now. An attachment without a welcome has
    /// to wait, because the welcome comes before the GOAWAY.
    pub(crate) fn take_departing(&mut self, now: Time) -> Vec<Arc<AttachmentState>> {
        let mut departing = Vec::new();
        for id in self.departures.take_due(now) {
            match self.attachments.get(&id) {
                Some(state) if state.is_welcomed() => departing.push(state.clone()),
                Some(_) => {
                    self.departures.due.insert((now + RETRY_AFTER, id));
                }
                None => {}
            }
        }
        departing
    }
}

impl BrokerInner {
    /// Requests a client to move. If its protocol has no GOAWAY, the client stays until the ports
    /// close, and is then disconnected.
    pub(crate) fn send_away(&self, state: &AttachmentState, away: &GoAway, random: &mut Random) {
        let mut away = away.clone();
        if away.endpoints.is_empty() {
            away.endpoints = endpoints::others(&self.membership.members(), random);
        } else {
            random.shuffle(&mut away.endpoints);
        }
        if let Some(event) = state.encoder.go_away(&away) {
            state.mailbox.push_event(event);
            return;
        }
        let stays = self.table.lock().departures.stays(state.id, Pace::of(state.info().front()));
        if !stays {
            self.disconnect(state, away.reason);
        }
    }

    fn disconnect(&self, state: &AttachmentState, reason: String) {
        let mut departure = state.extras().departure.lock();
        match &mut *departure {
            Departure::ByBroker => {
                *departure = Departure::Done;
                drop(departure);
                state.end(DisconnectReason::ClosedByNode(reason));
            }
            Departure::Deferred(waker) => {
                let waker = waker.take();
                *departure = Departure::Due { _counted: self.finishing.clone() };
                drop(departure);
                waker.into_iter().for_each(Waker::wake);
            }
            Departure::Due { .. } | Departure::Done => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Time = Time::from_millis(5_000);

    /// Returns how many of the attachments leave in each tenth of this time.
    fn leaving(departures: &mut Departures, from: Time, within: Duration) -> Vec<usize> {
        (1..=10).map(|tenth| departures.take_due(from + within * tenth / 10).len()).collect()
    }

    #[test]
    fn attachments_leave_spread_over_time() {
        let (mut departures, mut random) = (Departures::default(), Random::new());
        departures.begin(go_away(Duration::from_secs(30)), NOW);
        for (pace, within) in [(Pace::Fast, SPREAD), (Pace::Slow, Duration::from_secs(20))] {
            for id in 0..1_000 {
                departures.add(AttachmentId(id), pace, NOW, &mut random);
            }
            let leaving = leaving(&mut departures, NOW, within);
            assert_eq!(leaving.iter().sum::<usize>(), 1_000, "{pace:?}");
            assert!(leaving.iter().all(|count| (40..200).contains(count)), "{pace:?} {leaving:?}");
        }
    }

    #[test]
    fn client_without_goaway_stays_until_ports_close() {
        let (mut departures, mut random) = (Departures::default(), Random::new());
        let id = AttachmentId(7);
        assert!(departures.stays(id, Pace::Fast));
        assert!(departures.take_due(NOW + SPREAD).is_empty());
        for (id, pace) in departures.close_ports() {
            departures.add(id, pace, NOW, &mut random);
        }
        assert_eq!(departures.take_due(NOW + SPREAD), [id]);
        assert!(!departures.stays(id, Pace::Fast));
    }

    #[test]
    fn browsers_leave_slowly_after_ports_close() {
        let (mut departures, mut random) = (Departures::default(), Random::new());
        departures.begin(go_away(Duration::from_secs(30)), NOW);
        for id in 0..1_000 {
            assert!(departures.stays(AttachmentId(id), Pace::of("web")));
        }
        let closed = NOW + Duration::from_secs(2);
        for (id, pace) in departures.close_ports() {
            departures.add(id, pace, closed, &mut random);
        }
        let leaving = leaving(&mut departures, closed, Duration::from_secs(18));
        assert_eq!(leaving.iter().sum::<usize>(), 1_000);
        assert!(leaving.iter().all(|count| (40..200).contains(count)), "{leaving:?}");
    }

    fn go_away(grace: Duration) -> GoAway {
        GoAway { reason: String::new(), grace, endpoints: Vec::new() }
    }
}
