//! Searches for a node that accepts the client. Tries all known addresses in a round, pauses, and
//! starts another round.
//!
//! Invariant: of the tries that have reached a node, only one at a time sends a hello.

use std::collections::VecDeque;
use std::time::Duration;

use waxwing_base::backoff::Backoff;
use waxwing_base::types::Time;

use super::AttachmentId;
use crate::round::{Round, Try};

/// Time limit from the hello to the welcome.
pub(crate) const HANDSHAKE_MAX: Duration = Duration::from_secs(5);
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The longest pause of a client that must leave its node. A load balancer may lead it back to that
/// node until it notices the drain.
const MOVE_PAUSE_MAX: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Dial {
    pub(crate) round: Round,
    /// All running tries, also that of `greeting`.
    pub(crate) tries: Vec<RunningTry>,
    pub(crate) greeting: Option<Greeting>,
    /// The time limit of the fence, while publishes are held for it.
    pub(crate) fence_until: Option<Time>,
    pause: Backoff,
}

#[derive(Debug)]
pub(crate) struct RunningTry {
    pub(crate) id: AttachmentId,
    pub(crate) of_round: Try,
    pub(crate) has_reached_node: bool,
}

/// The try that opens or resumes the session.
#[derive(Debug)]
pub(crate) struct Greeting {
    pub(crate) id: AttachmentId,
    pub(crate) stage: Stage,
}

#[derive(Debug, Clone)]
pub(crate) enum Stage {
    /// Connected to the new node. The old node must still answer all requests.
    Fencing {
        until: Time,
        /// A request whose answer follows all others. `None`: it was answered.
        fence: Option<u64>,
        unanswered: bool,
    },
    Handshake {
        until: Time,
        hello: u64,
    },
}

impl Dial {
    pub(crate) fn new(addresses: impl IntoIterator<Item = String>) -> Self {
        let (round, pause) =
            (Round::new(addresses, Time::ZERO), Backoff::new(PAUSE_MIN, PAUSE_MAX));
        Self { round, tries: Vec::new(), greeting: None, fence_until: None, pause }
    }

    pub(crate) fn remove(&mut self, id: AttachmentId) -> Option<RunningTry> {
        Some(self.tries.remove(self.tries.iter().position(|it| it.id == id)?))
    }

    pub(crate) fn next_pause(&mut self, random: u64, is_moving: bool) -> Duration {
        let pause = self.pause.next(random);
        if is_moving { pause.min(MOVE_PAUSE_MAX) } else { pause }
    }

    pub(crate) fn deadline(&self) -> Time {
        self.greeting.as_ref().map_or(self.round.next_at, Greeting::until)
    }
}

impl Greeting {
    fn until(&self) -> Time {
        match self.stage {
            Stage::Fencing { until, .. } | Stage::Handshake { until, .. } => until,
        }
    }

    /// Whether the greeting has timed out. A fence that times out does not end the greeting.
    pub(crate) fn is_late(&self, now: Time) -> bool {
        !matches!(self.stage, Stage::Fencing { .. }) && self.until() <= now
    }
}

/// Returns the reported addresses, starting at a random one, and then the configured ones. Removes
/// duplicates, and moves addresses with `is_last` to the end.
pub(crate) fn candidates<'a>(
    reported: impl ExactSizeIterator<Item = &'a String> + Clone,
    configured: impl Iterator<Item = &'a String>,
    random: u64,
    is_last: impl Fn(&str) -> bool,
) -> VecDeque<String> {
    let from = (random % (reported.len() as u64).max(1)) as usize;
    let rotated = reported.clone().skip(from).chain(reported.take(from));
    let mut all = VecDeque::new();
    for address in rotated.chain(configured) {
        if !all.contains(address) {
            all.push_back(address.clone());
        }
    }
    let last: Vec<_> = all.iter().filter(|address| is_last(address)).cloned().collect();
    all.retain(|address| !is_last(address));
    all.extend(last);
    all
}
