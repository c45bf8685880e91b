//! A client that has messages of a topic which its node lacks.
//!
//! The client received them on its former node. The mailbox leaves them out if they still arrive.
//! A page takes over the position of each message. So the mailbox also raises these positions
//! until the node has caught up. Otherwise the page would receive its messages again on the next
//! node.

use std::sync::Arc;

use crate::Batch;
use crate::history::{Position, Receipts};
use crate::once::WINDOW_MS;

/// What a client has of a topic beyond the position of its node.
#[derive(Debug, Clone, Default)]
pub(super) struct Ahead {
    /// Entries that are higher than those of the node.
    higher: Position,
    /// Entries of starts that the node has not heard of.
    unheard: Position,
    /// For lost messages whose repeats may still come.
    pub(super) receipts: Receipts,
}

impl Ahead {
    pub(super) fn new(higher: Position) -> Self {
        Self { higher, ..Self::default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.higher.is_empty() && self.unheard.is_empty() && self.receipts.is_empty()
    }

    /// Lets all later positions cover the client's `position`. `known` has the starts that the node
    /// knows.
    pub(super) fn cover(&mut self, mut position: Position, known: &Position) {
        position.retain(|start, _| known.get(start).is_none());
        self.receipts = std::mem::take(&mut position.receipts);
        self.unheard = position;
    }

    /// Adds to a position of the node what the client has beyond it.
    pub(super) fn raise(&self, position: &mut Position) {
        position.raise(&self.higher);
        position.receipts.add_all(&self.receipts);
        self.unheard.iter().for_each(|(start, number)| position.advance(start, number));
    }

    /// The part of a batch or mark that is new to the client.
    pub(super) fn new_part(&mut self, batch: &Arc<Batch>) -> Option<Arc<Batch>> {
        let Some(position) = batch.position() else { return Some(batch.clone()) };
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
        self.raise(&mut position);
        let part = (!numbers.is_empty()).then(|| batch.part(numbers, Some(position)))?;
        Some(Arc::new(if batch.is_from_log() { part.read_from_log(false) } else { part }))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::Ahead;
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
        let mut ahead = Ahead::new(position(&[(1, 5)]));
        ahead.cover(position(&[(1, 5), (2, 0), (3, 2)]), &position(&[(1, 5), (2, 0)]));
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
