//! Logs and counts the connections that a guard of HTTP or HTTP/2 ends.
//!
//! Invariant: the metric counts each connection. The log has ten warnings a second at most, and
//! the other connections at the level `debug`.

use std::error::Error;
use std::fmt::Display;
use std::iter::successors;
use std::time::Duration;

use waxwing_base::types::Time;

use crate::log;
use crate::metrics::names;
use crate::supervise::{Clock, LogLimit};

static WARNINGS: [LogLimit; 10] = [const { LogLimit::new(Duration::from_secs(1)) }; 10];

/// The reason why a guard ends a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Violation {
    CancelledCalls,
    Frames,
    Protocol,
    Headers,
    HandshakeBytes,
    Silence,
}

impl Violation {
    /// Returns `None` unless a guard of h2 or hyper on this node has caused the error.
    pub fn of(error: &(dyn Error + 'static)) -> Option<Self> {
        successors(Some(error), |&error| error.source()).find_map(|error| {
            if error.downcast_ref().is_some_and(hyper::Error::is_parse_too_large) {
                return Some(Self::Headers);
            }
            let error = error.downcast_ref::<h2::Error>();
            match error.filter(|it| it.is_go_away() && it.is_library())?.reason()? {
                h2::Reason::NO_ERROR => None,
                h2::Reason::ENHANCE_YOUR_CALM => Some(Self::Frames),
                _ => Some(Self::Protocol),
            }
        })
    }

    pub fn report(self, port: &'static str, from: &dyn Display) {
        let (guard, cause) = match self {
            Self::CancelledCalls => ("cancelled_calls", "cancelled too many calls"),
            Self::Frames => ("frames", "sent too many useless HTTP/2 frames or headers"),
            Self::Protocol => ("protocol", "sent invalid HTTP/2"),
            Self::Headers => ("headers", "sent too many or too large headers"),
            Self::HandshakeBytes => ("handshake_bytes", "sent too much before it authenticated"),
            Self::Silence => ("silence", "answered no ping within limits.idle"),
        };
        metrics::counter!(names::GUARD_DISCONNECTS, "port" => port, "guard" => guard).increment(1);
        let now = Time::from_millis(Clock::new().unix_ms());
        if WARNINGS.iter().any(|limit| limit.allows(now)) {
            log::warn!(port, guard, %from, "ended a connection that {cause}");
        } else {
            log::debug!(port, guard, %from, "ended a connection that {cause}");
        }
    }
}
