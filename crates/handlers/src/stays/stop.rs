//! Sends the last `leave` calls of a node that stops while no other node is ready.
//!
//! Records are in memory, so they end with the last node. Each such node sends the `leave` for its
//! own records and for those of nodes that are gone. It also waits for the records of other nodes
//! that drain: these may have started earlier, and may still hand their records over to it.
//!
//! Invariant: a node that is probably cut off sends no `leave` for the clients of other nodes.

use std::time::Duration;

use waxwing_membership::MemberState;

use super::Stays;
use super::record::{Record, StayState};
use crate::Handlers;

const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The node stops waiting if no stay ends for this long, for example because a handler is down.
const PATIENCE: Duration = Duration::from_secs(5);

/// The result of `Handlers::send_last_leaves`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LastLeaves {
    /// Stays that the node has ended before their time.
    pub ended: usize,
    /// `leave` calls without an answer.
    pub unanswered: usize,
}

impl Handlers {
    /// Whether this node knows a stay of any node.
    pub fn has_stays(&self) -> bool {
        let shared = &self.0.stays.0;
        self.records() > 0 || shared.deps.replicator.presences_in(&shared.namespace) > 0
    }

    /// Ends all stays, and waits until the handlers have answered each `leave`, for `within` at
    /// most. No client may join after this call.
    pub async fn send_last_leaves(&self, within: Duration) -> LastLeaves {
        let (stays, clock) = (&self.0.stays, self.0.deps.clock);
        let until = clock.now() + within;
        let (mut ended, mut least, mut progressed) = (0, usize::MAX, clock.now());
        loop {
            let of_others = stays.inherit_all();
            let ended_now = stays.end_all();
            ended += ended_now;
            let (unanswered, now) = (stays.0.table.lock().leaving(), clock.now());
            let open = unanswered + of_others;
            if open < least || ended_now > 0 {
                (least, progressed) = (open, now);
            }
            if open == 0 || now >= until.min(progressed + PATIENCE) {
                return LastLeaves { ended, unanswered };
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }
}

impl Stays {
    /// Adds the stays whose records were handed over to this node, or whose node is gone. Returns
    /// the number of stays that other draining nodes still have to end.
    fn inherit_all(&self) -> usize {
        let deps = &self.0.deps;
        let members = deps.membership.members();
        if members.is_cut_off() {
            return 0;
        }
        let mut of_others = 0;
        for shown in deps.replicator.all_records(&self.0.namespace) {
            let record = Record::read(&shown).filter(|(_, record)| record.state != StayState::Done);
            let Some((channel, Record { user, last_call, epoch, .. })) = record else { continue };
            let holder = members.get(shown.node());
            match holder.filter(|member| !member.me && member.state.is_live()) {
                Some(member) => of_others += usize::from(member.state == MemberState::Draining),
                // `end_all` follows before this time is over.
                None => self.change(|table| {
                    let now = deps.clock.now();
                    table.inherit(&channel, epoch, user.as_deref(), now, PATIENCE);
                    table.set_last_call(&channel, epoch, last_call.as_deref());
                }),
            }
        }
        of_others
    }

    /// Makes each `leave` due. Returns the number of stays that this ends.
    fn end_all(&self) -> usize {
        let with_orphans = !self.0.deps.membership.members().is_cut_off();
        self.change(|table| {
            let ended = table.end_all(with_orphans, self.0.deps.clock.now());
            for channel in &ended {
                self.write(table, channel);
            }
            ended.len()
        })
    }
}
