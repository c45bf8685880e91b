//! A client whose position in a topic differs from that of its node.
//!
//! - The client has messages that the node lacks, from its former node or from a read. The mailbox
//!   leaves them out if they still arrive.
//! - The client lacks messages that the node has passed, because a copy ended before them. Its
//!   position stays at this *ceiling*, and the mailbox reads again when a log returns.
//!
//! A page takes over the position of each message, so the mailbox corrects these positions.

use std::sync::Arc;

use crate::Batch;
use crate::history::{Position, Receipts};
use crate::once::WINDOW_MS;

/// How the position of a client differs from that of its node.
#[derive(Debug, Clone, Default)]
pub(super) struct Difference {
    /// Entries that are higher than those of the node.
    higher: Position,
    /// Entries of starts that the node has not heard of.
    unheard: Position,
    /// Entries that are lower than those of the node.
    ceilings: Position,
    /// For lost messages whose repeats may still come.
    pub(super) receipts: Receipts,
}

impl Difference {
    pub(super) fn new(higher: Position) -> Self {
        Self { higher, ..Self::default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.higher.is_empty()
            && self.unheard.is_empty()
            && self.ceilings.is_empty()
            && self.receipts.is_empty()
    }

    pub(super) fn has_ceiling(&self) -> bool {
        !self.ceilings.is_empty()
    }

    /// Whether the client has to read earlier messages of the batch's start first.
    pub(super) fn holds_back(&self, batch: &Batch) -> bool {
        batch.start().is_some_and(|start| self.ceilings.get(start).is_some())
    }

    /// Notes the client's `position` after a read. `of_node` was the bound of the read, and the
    /// client has the numbers `beyond` it.
    pub(super) fn cover(&mut self, mut position: Position, beyond: &Position, of_node: &Position) {
        beyond.iter().for_each(|(start, number)| self.higher.advance(start, number));
        self.receipts = std::mem::take(&mut position.receipts);
        self.ceilings = position.clone();
        self.ceilings.retain(|start, number| of_node.get(start) > Some(number));
        position.retain(|start, _| of_node.get(start).is_none());
        self.unheard = position;
    }

    /// Turns a position of the node into that of the client.
    pub(super) fn correct(&self, position: &mut Position) {
        position.raise(&self.higher);
        position.receipts.add_all(&self.receipts);
        self.unheard.iter().for_each(|(start, number)| position.advance(start, number));
        for (start, ceiling) in self.ceilings.iter() {
            if position.get(start).is_some() {
                position.set(start, ceiling);
            }
        }
    }

    /// The part of a batch or mark that is new to the client.
    pub(super) fn new_part(&mut self, batch: &Arc<Batch>) -> Option<Arc<Batch>> {
        let Some(position) = batch.position() else { return Some(batch.clone()) };
        debug_assert!(!self.holds_back(batch), "a batch passes a ceiling");
        self.ceilings.retain(|start, _| position.get(start).is_some());
        if self.receipts.has(batch) {
            self.receipts.remove(batch.once());
            return None;
        }
        self.receipts.retain(|_, time_ms| batch.head().time_ms < time_ms + WINDOW_MS);
        self.unheard.retain(|start, number| {
            let is_heard = position.get(start).is_some();
            if is_heard {
                self.higher.advance(start, number);
            }
            !is_heard
        });
        let (first, is_mark) = (batch.head().first, batch.count() == 0);
        let has = batch.start().and_then(|start| self.higher.get(start)).filter(|_| !is_mark);
        let numbers = has.map_or(first, |has| first.max(has + 1))..batch.last() + 1;
        self.higher.retain(|start, number| position.get(start).is_some_and(|it| it < number));
        if numbers.start == first && self.is_empty() {
            return Some(batch.clone());
        }
        let mut position = position.clone();
        self.correct(&mut position);
        let part = (!numbers.is_empty()).then(|| batch.part(numbers, Some(position)))?;
        Some(Arc::new(if batch.is_from_log() { part.read_from_log(false) } else { part }))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::Difference;
    use crate::history::Position;
    use crate::history::log::tests::{batch, origin, topic};

    /// Pairs of an incarnation and a number.
    fn position(entries: &[(u64, u64)]) -> Position {
        let mut position = Position::default();
        entries.iter().for_each(|(start, number)| position.set(origin(*start).start(), *number));
        position
    }

    /// The node has start 1 up to 3, and has not heard of start 3. The client has more of both.
    #[test]
    fn positions_cover_client_until_node_catches_up() {
        let mut ahead = Difference::new(position(&[(1, 5)]));
        let of_client = position(&[(1, 5), (2, 0), (3, 2)]);
        ahead.cover(of_client, &Position::default(), &position(&[(1, 5), (2, 0)]));
        let mut arrive = |start, (first, count), of_node: &[(u64, u64)]| {
            let batch = batch(&origin(start), &topic("default", "room"), (first, count), 0, 1);
            batch.set_position(position(of_node));
            let part = ahead.new_part(&Arc::new(batch))?;
            Some((part.head().first, part.position()?.clone()))
        };
        let raised = position(&[(1, 5), (2, 1), (3, 2)]);
        assert_eq!(arrive(2, (1, 1), &[(1, 3), (2, 1)]), Some((1, raised)));
        assert_eq!(arrive(3, (1, 2), &[(1, 3), (2, 1), (3, 2)]), None);
        let of_node = [(1, 6), (2, 1), (3, 2)];
        assert_eq!(arrive(1, (4, 3), &of_node), Some((6, position(&of_node))));
        assert!(ahead.is_empty());
    }
}
