//! Keeps a linger from ending while a node still adopts. A linger limits how long a client may be
//! away. The node to which it has returned may need longer to adopt a million presences.
//!
//! These deadlines wait: those of a session that has moved or is held, and the one that hides the
//! claims of a node that is down.

use waxwing_base::types::Time;

use super::super::Tracker;
use super::work::Work;

impl Tracker {
    /// Lets the lingers up to `until` end, because no adoption of their presences is in progress.
    /// Later ones wait for a later call. Before the first call, none waits.
    pub fn end_lingers_until(&mut self, until: Time) {
        self.lingers_end_until = Some(until);
    }

    /// The earliest end of a linger, if it waits for `end_lingers_until`. `None` if there is no
    /// linger, or if the earliest one may end.
    pub fn waiting_linger(&self) -> Option<Time> {
        self.lingers.next().filter(|at| self.linger_time(*at) < *at)
    }

    /// Whether this node still has to make its own adoptions, or to apply those of a peer.
    pub fn is_adopting(&self) -> bool {
        self.work.iter().any(|work| matches!(work, Work::Adopt { .. } | Work::FullState { .. }))
    }

    /// The time with which the end of a linger is compared.
    pub(super) fn linger_time(&self, now: Time) -> Time {
        self.lingers_end_until.map_or(now, |until| until.min(now))
    }
}
