//! Status, metrics and log messages of each directed link.
//!
//! Only members have an entry. Unauthenticated callers cannot add one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_base::types::{Incarnation, LinkEpoch, NodeName, Time};
use waxwing_runtime::log;
use waxwing_runtime::metrics::names;

use super::error::LinkError;
use super::windows::{WindowReport, Windows};
use super::{Direction, LinkInfo, LinkReport, LinkState};

/// An unchanged problem of a link is logged again after this time.
const LOG_AGAIN: Duration = Duration::from_secs(30);

/// A link that is up shows failed attempts in its peer's name for this long.
const PROBLEM_SHOWN: Duration = Duration::from_secs(60);

/// A transient failure becomes a problem when it lasts this long.
const TRANSIENT_MAX: Duration = Duration::from_secs(5);

/// A link is restarting if it has come up this often again, each time within `STABLE_AFTER`.
const RESTARTS_MIN: u32 = 3;
const STABLE_AFTER: Duration = Duration::from_secs(10);

/// Minimum time between two log lines about one peer, or about all unauthenticated callers.
const LOG_EVERY: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct LinkMonitor {
    peers: Mutex<BTreeMap<NodeName, PeerLinks>>,
    unauthenticated: Mutex<UnauthenticatedCallers>,
}

#[derive(Debug, Default)]
struct PeerLinks {
    outgoing: LinkStatus,
    incoming: LinkStatus,
}

#[derive(Debug, Default)]
struct LinkStatus {
    state: State,
    ups: u64,
    /// When the link last came up, and with which incarnation of the peer.
    last_up: Option<(Time, Incarnation)>,
    restarts: u32,
    problem: Option<(Time, String)>,
    logged: Option<Time>,
    transient: TransientFailure,
}

#[derive(Debug, Default)]
struct UnauthenticatedCallers {
    throttle: Throttle,
    transient: TransientFailure,
}

#[derive(Debug, Default)]
enum State {
    #[default]
    Connecting,
    Up(UpStatus),
    Down,
    Refused,
}

/// Status of one link epoch.
#[derive(Debug, Clone)]
struct UpStatus {
    incarnation: Incarnation,
    epoch: LinkEpoch,
    rtt: Rtt,
}

/// Round-trip time in microseconds, plus one. 0 means that it was not measured yet.
#[derive(Debug, Clone, Default)]
pub(super) struct Rtt(Arc<AtomicU64>);

impl Rtt {
    pub(super) fn set(&self, rtt: Duration) {
        let us = u64::try_from(rtt.as_micros()).unwrap_or(u64::MAX);
        self.0.store(us.saturating_add(1), Ordering::Relaxed);
    }

    fn get(&self) -> Option<Duration> {
        self.0.load(Ordering::Relaxed).checked_sub(1).map(Duration::from_micros)
    }
}

/// Name of the other end of a link that failed.
#[derive(Debug, Clone, Copy)]
pub(super) enum PeerName<'a> {
    /// This node has dialed the peer, or the peer has proven its name.
    Known(&'a NodeName),
    /// The name that a caller gives, if any. It may belong to another node.
    Claimed(Option<&'a NodeName>),
}

impl PeerLinks {
    const fn status(&mut self, direction: Direction) -> &mut LinkStatus {
        match direction {
            Direction::Out => &mut self.outgoing,
            Direction::In => &mut self.incoming,
        }
    }
}

impl LinkMonitor {
    pub(super) fn add(&self, peer: &NodeName) {
        self.peers.lock().entry(peer.clone()).or_default();
    }

    pub(super) fn retain(&self, member: impl Fn(&NodeName) -> bool) {
        self.peers.lock().retain(|peer, _| member(peer));
    }

    pub(super) fn up(&self, link: &LinkInfo, rtt: Rtt, now: Time) {
        let up = UpStatus { incarnation: link.incarnation, epoch: link.epoch, rtt };
        let mut peers = self.peers.lock();
        // The peer was a member during the handshake. If it has left since, `retain` removes the
        // entry.
        let links = peers.entry(link.peer.clone()).or_default();
        let status = links.status(link.direction);
        status.state = State::Up(up);
        status.problem = None;
        status.logged = None;
        status.transient = TransientFailure::default();
        let is_restart = status
            .last_up
            .replace((now, link.incarnation))
            .is_some_and(|(at, of)| of == link.incarnation && now.since(at) < STABLE_AFTER);
        status.restarts = if is_restart { status.restarts.saturating_add(1) } else { 0 };
        status.ups += 1;
        if status.ups > 1 && link.direction == Direction::Out {
            metrics::counter!(names::LINK_RECONNECTS, "peer" => link.peer.as_str().to_owned())
                .increment(1);
        }
    }

    pub(super) fn down(&self, link: &LinkInfo) {
        let mut peers = self.peers.lock();
        let Some(links) = peers.get_mut(&link.peer) else { return };
        let status = links.status(link.direction);
        if matches!(&status.state, State::Up(up) if up.epoch == link.epoch) {
            status.state = State::Down;
        }
    }

    /// Counts, stores and logs why a link failed or ended. The entry of `peer` shows the problem
    /// even while another link of the peer is up.
    pub(super) fn problem(
        &self,
        name: PeerName<'_>,
        direction: Direction,
        error: &LinkError,
        now: Time,
    ) {
        let (peer, is_known) = match name {
            PeerName::Known(peer) => (Some(peer), true),
            PeerName::Claimed(peer) => (peer, false),
        };
        if let Some(reason) = error.reason() {
            metrics::counter!(names::LINK_REFUSED, "reason" => reason).increment(1);
        }
        let mut text = error.to_string();
        let direction_word = direction_word(direction);
        let mut peers = self.peers.lock();
        let Some((peer, links)) = peer.and_then(|peer| Some((peer, peers.get_mut(peer)?))) else {
            drop(peers);
            let claims = peer.map(NodeName::as_str);
            let mut unauthenticated = self.unauthenticated.lock();
            if error.is_transient() && unauthenticated.transient.is_recent(now) {
                log::debug!(claims, problem = text, "refused a caller of the peer port");
                return;
            }
            // The caller is not authenticated, so its text is quoted and its log lines are limited.
            if let Some(suppressed) = unauthenticated.throttle.admit(now, LOG_EVERY) {
                log::warn!(claims, problem = text, suppressed, "refused a caller of the peer port");
            }
            return;
        };
        if !is_known {
            text += &format!("; the caller has not proven that it is {peer}");
        }
        let status = links.status(direction);
        let is_up = matches!(status.state, State::Up(_));
        // If the peer is unreachable, the link in the other direction shows the cause.
        if error.is_unreachable() || error.is_transient() && status.transient.is_recent(now) {
            log::debug!(%peer, direction = direction_word, problem = text, "link refused");
            if is_known && !is_up {
                (status.state, status.problem) = (State::Connecting, None);
            }
            return;
        }
        if !is_up {
            status.state = if error.is_refusal() { State::Refused } else { State::Down };
        }
        // The text may come from an unauthenticated caller, so even a new text waits for
        // `LOG_EVERY`.
        let same = status.problem.as_ref().is_some_and(|(_, before)| *before == text);
        let wait = if same { LOG_AGAIN } else { LOG_EVERY };
        if status.logged.is_none_or(|logged| now.since(logged) >= wait) {
            status.logged = Some(now);
            if error.reason().is_some() {
                log::warn!(%peer, direction = direction_word, problem = text, "link refused");
            } else {
                log::info!(%peer, direction = direction_word, problem = text, "link down");
            }
        }
        status.problem = Some((now, text));
    }

    /// The dialer tries again.
    pub(super) fn connecting(&self, peer: &NodeName) {
        let mut peers = self.peers.lock();
        if let Some(links) = peers.get_mut(peer) {
            let status = links.status(Direction::Out);
            // A link that keeps failing shows its last failure, not `Connecting`.
            if status.problem.is_none() && !matches!(status.state, State::Up(_)) {
                status.state = State::Connecting;
            }
        }
    }

    pub(super) fn report(&self, windows: &Windows, now: Time) -> Vec<LinkReport> {
        let peers = self.peers.lock();
        let links = peers.iter().flat_map(|(peer, links)| {
            let (out, inward) = (windows.report(peer, now), WindowReport::default());
            [
                (peer, Direction::Out, &links.outgoing, out),
                (peer, Direction::In, &links.incoming, inward),
            ]
        });
        let report = |(peer, direction, status, window): (&NodeName, _, &LinkStatus, _)| {
            status.report(peer.clone(), direction, window, now)
        };
        links.map(report).collect()
    }

    pub(super) fn connected(&self, peer: &NodeName, incarnation: Incarnation) -> bool {
        let up = |status: &LinkStatus| matches!(&status.state, State::Up(v) if v.incarnation == incarnation);
        self.peers.lock().get(peer).is_some_and(|links| up(&links.outgoing) && up(&links.incoming))
    }
}

impl LinkStatus {
    fn problem(&self, now: Time) -> Option<&str> {
        let (at, text) = self.problem.as_ref()?;
        let shown = !matches!(self.state, State::Up(_)) || now.since(*at) < PROBLEM_SHOWN;
        shown.then_some(text)
    }

    fn report(
        &self,
        peer: NodeName,
        direction: Direction,
        window: WindowReport,
        now: Time,
    ) -> LinkReport {
        let (state, up) = match &self.state {
            State::Connecting => (LinkState::Connecting, None),
            State::Up(up) => (LinkState::Up, Some(up)),
            State::Down => (LinkState::Down, None),
            State::Refused => (LinkState::Refused, None),
        };
        let WindowReport { unacked_bytes, lag, retransmitted } = window;
        LinkReport {
            peer,
            direction,
            state,
            rtt: up.and_then(|up| up.rtt.get()),
            unacked_bytes,
            lag,
            retransmitted,
            reconnects: self.ups.saturating_sub(1),
            is_restarting: self.restarts >= RESTARTS_MIN
                && self.last_up.is_some_and(|(at, _)| now.since(at) < STABLE_AFTER),
            problem: self.problem(now).map(str::to_owned),
        }
    }
}

/// Counts the bytes of all links with the peer.
pub(super) fn bytes_counter(peer: &NodeName, direction: Direction) -> metrics::Counter {
    metrics::counter!(
        names::LINK_BYTES,
        "peer" => peer.as_str().to_owned(),
        "direction" => direction_word(direction),
    )
}

pub(super) const fn direction_word(direction: Direction) -> &'static str {
    match direction {
        Direction::Out => "out",
        Direction::In => "in",
    }
}

/// How long a failure has lasted that should pass by itself.
#[derive(Debug, Default)]
struct TransientFailure {
    began: Option<Time>,
    last: Option<Time>,
}

impl TransientFailure {
    /// Records another failure. Returns whether it may still pass by itself.
    fn is_recent(&mut self, now: Time) -> bool {
        if self.last.replace(now).is_some_and(|last| now.since(last) >= TRANSIENT_MAX) {
            self.began = None;
        }
        now.since(*self.began.get_or_insert(now)) < TRANSIENT_MAX
    }
}

/// Admits one event per interval, and counts the others.
#[derive(Debug, Default)]
struct Throttle {
    last: Option<Time>,
    suppressed: u64,
}

impl Throttle {
    /// Returns how many events were suppressed since the last admitted one. `None` means that this
    /// event is suppressed too.
    fn admit(&mut self, now: Time, every: Duration) -> Option<u64> {
        if self.last.is_some_and(|last| now.since(last) < every) {
            self.suppressed += 1;
            return None;
        }
        self.last = Some(now);
        Some(std::mem::take(&mut self.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::super::frame::{Refusal, RefusalCode};
    use super::*;

    #[test]
    fn refusal_of_a_restarted_peer_is_no_problem_at_first() {
        let (monitor, peer) = (LinkMonitor::default(), NodeName::parse("b").unwrap());
        monitor.add(&peer);
        let refused = |code| LinkError::PeerRefused(Refusal::new(code, "a reason"));
        let stale = refused(RefusalCode::StaleIncarnation);
        for (at, error, expected) in [
            (8, &refused(RefusalCode::WrongSecret), (LinkState::Refused, true)),
            (9, &LinkError::Broke, (LinkState::Down, true)),
            (10, &stale, (LinkState::Connecting, false)),
            (14, &stale, (LinkState::Connecting, false)),
            (15, &stale, (LinkState::Refused, true)),
        ] {
            let now = Time::from_millis(at * 1_000);
            monitor.problem(PeerName::Known(&peer), Direction::Out, error, now);
            let report = monitor.report(&Windows::default(), now).remove(0);
            assert_eq!((report.state, report.problem.is_some()), expected, "at {at} s");
        }
    }

    #[test]
    fn lasting_transient_failure_becomes_a_problem() {
        let mut transient = TransientFailure::default();
        // Seconds, and whether the failure may still pass. The pause before 25 s restarts the
        // count.
        for (at, expected) in [
            (10, true),
            (12, true),
            (14, true),
            (16, false),
            (20, false),
            (25, true),
            (27, true),
            (29, true),
            (31, false),
        ] {
            assert_eq!(transient.is_recent(Time::from_millis(at * 1_000)), expected, "at {at} s");
        }
    }
}
