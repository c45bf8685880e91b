//! Sessions that the reaper has ended. It reports them to the replicator after it unlocks the table,
//! because ending their presences is most of its work.
//!
//! Invariant: the table handles no input about such a session until its end is reported.

use std::sync::Arc;

use parking_lot::Mutex;
use waxwing_base::types::SessionId;

use crate::sessions::decisions::Output;

#[derive(Debug, Default)]
pub(crate) struct LateEnds {
    /// The few sessions of the reaper's last step.
    sessions: Vec<SessionId>,
    reporting: Arc<Mutex<()>>,
}

impl LateEnds {
    /// Returns a lock. Take it before unlocking the table, and hold it until the ends are reported.
    pub(crate) fn begin(&mut self, outputs: &[Output]) -> Arc<Mutex<()>> {
        self.sessions.clear();
        self.sessions.extend(outputs.iter().filter_map(|output| match output {
            Output::Ended { session, .. } => Some(*session),
            _ => None,
        }));
        self.reporting.clone()
    }

    pub(crate) fn wait_for(&self, session: Option<SessionId>) {
        if session.is_some_and(|session| self.sessions.contains(&session)) {
            drop(self.reporting.lock());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use super::*;

    #[test]
    fn only_ended_session_waits_for_the_report() {
        let (mut ends, [ended, other]) = (LateEnds::default(), [1, 2].map(|n| SessionId([n; 16])));
        let lock = ends.begin(&[Output::Ended { session: ended, epoch: 1, requested: false }]);
        let (done, continued) = mpsc::channel();
        std::thread::scope(|threads| {
            let reporting = lock.lock();
            threads.spawn(|| {
                for session in [other, ended] {
                    ends.wait_for(Some(session));
                    done.send(session).unwrap();
                }
            });
            assert_eq!(continued.recv_timeout(Duration::from_secs(20)), Ok(other));
            assert!(continued.recv_timeout(Duration::from_millis(50)).is_err());
            drop(reporting);
            assert_eq!(continued.recv(), Ok(ended));
        });
    }
}
