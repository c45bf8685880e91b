//! The client's positions in topics with history.
//!
//! A position is the last message id of each start of a node, with dots between them. The first 18
//! characters of an id name the start. So the client can keep a position up to date. The id of a
//! received message replaces the id of the same start, or is added.
//!
//! Invariant: a position covers only messages that the client has delivered or does not need.

use std::collections::HashMap;

use crate::scan::Batch;

const ID_LEN: usize = 26;
/// Number of characters of an id that name its start.
const START_LEN: usize = 18;
const DIGITS: &[u8] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";

/// Ids of one start rise in the order of their bytes.
type Id = [u8; ID_LEN];

/// The positions, by topic. Topics without history have none.
#[derive(Debug, Default)]
pub(crate) struct Positions {
    topics: HashMap<Box<str>, Vec<Id>, foldhash::fast::RandomState>,
}

impl Positions {
    pub(crate) fn has(&self, topic: &str) -> bool {
        self.topics.contains_key(topic)
    }

    /// The position as text. Empty: the topic has none.
    pub(crate) fn get(&self, topic: &str) -> String {
        self.topics.get(topic).map_or_else(String::new, |ids| text(ids))
    }

    /// Length of the text that `get` returns.
    pub(crate) fn text_len(&self, topic: &str) -> usize {
        self.topics.get(topic).map_or(0, |ids| ids.len() * (ID_LEN + 1))
    }

    /// Takes the position that a node has sent. It replaces the client's position, because nodes
    /// leave out starts that ended long ago. Entries never fall. An empty position means that the
    /// topic has no history.
    pub(crate) fn set(&mut self, topic: &str, position: &str) {
        let ids = position.split('.').map(parse);
        let Some(mut ids) = ids.collect::<Option<Vec<_>>>() else {
            self.topics.remove(topic);
            return;
        };
        let Some(known) = self.topics.get_mut(topic) else {
            self.topics.insert(topic.into(), ids);
            return;
        };
        for id in &mut ids {
            if let Some(known) = known.iter().find(|known| is_same_start(known, id)) {
                *id = (*id).max(*known);
            }
        }
        *known = ids;
    }

    /// Notes the messages of a delivered batch.
    pub(crate) fn receive(&mut self, batch: &Batch) {
        if let Some(ids) = self.topics.get_mut(batch.topic()) {
            advance(ids, batch.last_id().unwrap_or_default());
        }
    }

    /// Notes one delivered message.
    pub(crate) fn advance(&mut self, topic: &str, id: &str) {
        if let Some(ids) = self.topics.get_mut(topic) {
            advance(ids, id);
        }
    }

    /// Hides the messages that the topic's position covers. Returns its id for their start.
    pub(crate) fn hide_covered(&self, batch: &mut Batch) -> Option<&str> {
        let ids = self.topics.get(batch.topic())?;
        let last = parse(batch.last_id()?)?;
        let known = std::str::from_utf8(ids.iter().find(|id| is_same_start(id, &last))?).ok()?;
        batch.hide_through(known);
        Some(known)
    }

    pub(crate) fn remove(&mut self, topic: &str) {
        self.topics.remove(topic);
    }
}

/// Returns the position before these batches, from the position after them.
pub(crate) fn position_before(batches: &[Batch], after: &str) -> String {
    let mut ids: Vec<Id> = after.split('.').filter_map(parse).collect();
    for message in batches.iter().flat_map(Batch::messages).filter_map(|it| parse(it.id())) {
        if let Some(id) = ids.iter_mut().find(|id| is_same_start(id, &message) && **id >= message) {
            *id = previous(message);
        }
    }
    text(&ids)
}

fn previous(mut id: Id) -> Id {
    for digit in id.iter_mut().rev() {
        let lower = DIGITS.iter().rfind(|lower| **lower < *digit);
        *digit = *lower.unwrap_or(&b'Z');
        if lower.is_some() {
            break;
        }
    }
    id
}

fn advance(ids: &mut Vec<Id>, id: &str) {
    let Some(last) = parse(id) else { return };
    match ids.iter_mut().find(|id| is_same_start(id, &last)) {
        Some(id) => *id = (*id).max(last),
        None => ids.push(last),
    }
}

fn parse(id: &str) -> Option<Id> {
    id.as_bytes().try_into().ok()
}

fn text(ids: &[Id]) -> String {
    String::from_utf8(ids.join(&b'.')).unwrap_or_default()
}

fn is_same_start(one: &Id, other: &Id) -> bool {
    one[..START_LEN] == other[..START_LEN]
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The id of a message. `start` is one digit.
    fn id(start: char, number: u32) -> String {
        format!("{}{number:08}", String::from(start).repeat(START_LEN))
    }

    fn batch(topic: &str, id: &str) -> Batch {
        crate::testing::batch(topic, "a", id, "", ("", ""), b"")
    }

    #[test]
    fn received_messages_raise_position() {
        let mut positions = Positions::default();
        positions.receive(&batch("t", &id('A', 1)));
        assert!(!positions.has("t"), "a topic without history has no position");
        positions.set("t", &id('A', 5));
        for (start, number, expected) in [
            ('A', 7, id('A', 7)),
            ('A', 6, id('A', 7)),
            ('B', 2, format!("{}.{}", id('A', 7), id('B', 2))),
        ] {
            positions.receive(&batch("t", &id(start, number)));
            assert_eq!(positions.get("t"), expected);
            assert!(positions.text_len("t") > expected.len());
        }
        positions.receive(&batch("t", "an id of another length"));
        assert_eq!(positions.get("t"), format!("{}.{}", id('A', 7), id('B', 2)));
    }

    #[test]
    fn position_before_page_precedes_its_first_messages() {
        let page = [id('A', 100), id('A', 101), id('B', 7)].map(|id| batch("t", &id));
        let after = [id('A', 105), id('B', 7), id('C', 3)].join(".");
        let expected = [id('A', 99).replace('9', "Z"), id('B', 6), id('C', 3)].join(".");
        assert_eq!(position_before(&page, &after), expected);
    }

    #[test]
    fn sent_position_replaces_starts_and_never_falls() {
        let mut positions = Positions::default();
        positions.set("t", &format!("{}.{}", id('A', 5), id('B', 5)));
        positions.set("t", &format!("{}.{}", id('C', 1), id('B', 3)));
        assert_eq!(positions.get("t"), format!("{}.{}", id('C', 1), id('B', 5)));
        for without in ["", "@n1.4"] {
            positions.set("t", &id('A', 1));
            positions.set("t", without);
            assert!(!positions.has("t"), "{without:?}");
            assert_eq!((positions.get("t"), positions.text_len("t")), (String::new(), 0));
        }
    }
}
