//! The decisions of a join: how long it waits, and what its client receives. They need no clock and
//! no other node.

use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_pubsub::history::{Loss, MissedMessages, Position};
use waxwing_pubsub::mailbox::{Fill, Hole};

use super::{JOIN_MAX, Join, TopicStart};
use crate::fill::{Page, begin_of, end_of, gap};

/// The part of `JOIN_MAX` in which the node waits for other members, before it reads.
const SETTLE_MAX: Duration = Duration::from_secs(7);

/// The time limits of a subscribe.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Deadlines {
    /// When the client sent its request.
    pub(crate) began: Time,
    /// When the node could begin with the joins.
    pub(crate) ready: Time,
    /// `limits.confirm`. The joins have at least this time after `ready`.
    pub(crate) confirm: Duration,
}

impl Deadlines {
    /// Until when the node waits for the markers of the members. `None` if no join reads.
    pub(super) fn of_settling(self, joins: &[Join]) -> Option<Time> {
        let soon = self.ready + self.confirm;
        let until =
            |join: &Join| if join.is_return { soon.max(self.began + SETTLE_MAX) } else { soon };
        joins.iter().filter(|join| join.reads()).map(until).max()
    }

    /// A new subscriber does not wait for the end of a partition.
    pub(super) fn of_read(self, join: &Join, is_cut_off: bool, now: Time) -> Time {
        let until = (self.ready + self.confirm).max(self.began + JOIN_MAX);
        if is_cut_off && !join.is_return { until.min(now + self.confirm) } else { until }
    }
}

/// The reply to a join, and what its mailbox receives. `hole` is `None` if the client has
/// unsubscribed. `loss` includes those that the read can't see.
pub(super) fn answer(
    Join { topic, is_return, .. }: Join,
    hole: Option<&Hole>,
    missed: &MissedMessages,
    loss: Option<Loss>,
    page: &mut Page,
) -> (TopicStart, Option<Fill>) {
    let position = begin_of(missed).or_else(|| Some(end_of_hole(hole?, missed)));
    let fill = hole.map(|hole| {
        let (batches, reached) = page.take(missed);
        // The reply reports a loss only to a client that has sent `since`.
        let gap = loss.filter(|_| !is_return).map(|loss| gap(&topic, hole, loss));
        Fill { batches, reached, gap, ..end_of(missed) }
    });
    let recovered = is_return.then(|| loss.map_or(Ok(()), Err));
    (TopicStart { topic, position: position.unwrap_or_default(), recovered }, fill)
}

/// The position of a client that misses no message of the read.
fn end_of_hole(hole: &Hole, missed: &MissedMessages) -> Position {
    let mut position = hole.upto.clone();
    for (start, number) in missed.position.iter() {
        position.set(start, position.get(start).map_or(number, |bound| bound.min(number)));
    }
    position.raise(&missed.beyond);
    position.receipts = missed.position.receipts.clone();
    position
}
