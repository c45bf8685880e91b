//! The rows of stored history. docs/internals/formats.md lists their keys.
//!
//! Invariant: rows have times of the wall clock, so messages also age while all nodes are stopped.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use waxwing_base::history_rules::Coverage;
use waxwing_base::types::{Namespace, NodeName, Time, TopicHasher};
use waxwing_proto::peer as pb;
use waxwing_pubsub::history::log::{Item, LogChanges};
use waxwing_pubsub::history::position::START_LEN;
use waxwing_pubsub::history::{Deletion, Stamp, Start};
use waxwing_pubsub::once::KeyUse;
use waxwing_runtime::supervise::Clock;
use waxwing_store::{Key, Section};

use super::roster::{ListedStart, Roster};
use crate::codec::convert::{
    parse_deletion, parse_items, parse_key, parse_node, required_start, to_deletion, to_item,
    to_key,
};
use crate::codec::{ago, millis};
use crate::convert::CodecError;

/// See `StoredHeader` in history.proto.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Header {
    pub(crate) node: Arc<str>,
    pub(crate) generation: u64,
    pub(crate) floor: u64,
    pub(crate) coverage: Coverage,
    pub(crate) ended_ms: Option<u64>,
    pub(crate) has_lost_values: bool,
    pub(crate) alone: Option<u64>,
    pub(crate) is_incomplete: bool,
}

impl Header {
    pub(super) fn of(changes: &LogChanges, node: &Arc<str>, generation: u64) -> Self {
        let LogChanges { floor, has_lost_values, .. } = *changes;
        let (node, coverage) = (node.clone(), changes.coverage.clone());
        let (ended_ms, alone, is_incomplete) = (None, None, false);
        Self { node, generation, floor, coverage, ended_ms, has_lost_values, alone, is_incomplete }
    }

    /// A header that covers no topic. The next start removes its rows.
    pub(super) fn emptied(self) -> Self {
        Self { coverage: self.coverage.limited_to(&Arc::default()), generation: 0, ..self }
    }
}

/// See `StoreNotes` in history.proto.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct StoreNotes {
    pub(super) deletions: Vec<(Stamp, Deletion)>,
    pub(super) forgotten: Stamp,
    pub(super) disk_nodes: BTreeMap<NodeName, u64>,
    pub(super) roster: Roster,
    pub(super) is_read: bool,
    pub(super) has_own_logs: bool,
    pub(super) is_restored: bool,
    pub(crate) is_starting: bool,
    pub(crate) lacks_witnesses: bool,
}

/// Both clocks at one moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Moment {
    pub(crate) now: Time,
    pub(crate) unix_ms: u64,
}

impl Moment {
    pub(crate) fn of(clock: Clock) -> Self {
        Self { now: clock.now(), unix_ms: clock.unix_ms() }
    }

    pub(crate) fn unix_ms_of(self, time: Time) -> u64 {
        self.unix_ms.saturating_sub(millis(self.now.since(time)))
    }

    pub(super) fn time_of(self, unix_ms: u64) -> Time {
        ago(self.now, Duration::from_millis(self.unix_ms.saturating_sub(unix_ms)))
    }
}

pub(crate) fn key(section: Section, start: Start, number: u64) -> Key {
    section.key(&[&start.id(0)[..START_LEN], &number.to_be_bytes()])
}

/// The rows of a start from this number on.
pub(crate) fn keys_from(section: Section, start: Start, number: u64) -> Range<Key> {
    key(section, start, number)..key(section, start, u64::MAX)
}

/// The reverse of `key`.
pub(crate) fn parse_row_key(key: &[u8]) -> Result<(Start, u64), CodecError> {
    let (start, number) = key.split_last_chunk().ok_or(CodecError::Bad("key"))?;
    let start = String::from_utf8_lossy(start.get(1..).unwrap_or_default());
    Ok((required_start(&start)?, u64::from_be_bytes(*number)))
}

pub(crate) fn to_coverage(coverage: &Coverage) -> Bytes {
    if coverage.is_complete() {
        return Bytes::new();
    }
    serde_json::to_vec(coverage).expect("texts have a JSON form").into()
}

pub(crate) fn parse_coverage(json: &[u8]) -> Result<Coverage, CodecError> {
    if json.is_empty() {
        return Ok(Coverage::default());
    }
    serde_json::from_slice(json).map_err(|_| CodecError::Bad("coverage"))
}

pub(super) fn header(header: &Header) -> Vec<u8> {
    let Header { generation, floor, ended_ms, has_lost_values, alone, is_incomplete, .. } = *header;
    let (node, coverage) = (header.node.to_string(), to_coverage(&header.coverage));
    pb::StoredHeader {
        node,
        generation,
        floor,
        coverage,
        ended_ms,
        has_lost_values,
        alone,
        is_incomplete,
    }
    .encode_to_vec()
}

pub(crate) fn parse_header(row: &[u8]) -> Result<Header, CodecError> {
    let pb::StoredHeader {
        node,
        generation,
        floor,
        coverage,
        ended_ms,
        has_lost_values,
        alone,
        is_incomplete,
    } = pb::StoredHeader::decode(row)?;
    let (node, coverage) = (parse_node(&node)?, parse_coverage(&coverage)?);
    Ok(Header {
        node,
        generation,
        floor,
        coverage,
        ended_ms,
        has_lost_values,
        alone,
        is_incomplete,
    })
}

pub(super) fn item(item: &Item, at: Moment) -> Vec<u8> {
    pb::StoredItem { item: Some(to_item(item, at.now)), written_ms: at.unix_ms }.encode_to_vec()
}

pub(super) fn parse_item(
    row: Vec<u8>,
    start: Start,
    node: &Arc<str>,
    hasher: &TopicHasher,
    at: Moment,
) -> Result<Item, CodecError> {
    let pb::StoredItem { item, written_ms } = pb::StoredItem::decode(Bytes::from(row))?;
    let mut items = parse_items(Vec::from_iter(item), start, node, hasher, at.time_of(written_ms))?;
    items.pop().ok_or(CodecError::Bad("item"))
}

pub(super) fn once_keys(start: Start, keys: &[(Namespace, KeyUse)]) -> Vec<u8> {
    let keys =
        keys.iter().map(|(name, it)| pb::KeyUse { namespace: name.to_string(), ..to_key(it) });
    pb::StoredKeys { start: start.to_string(), keys: keys.collect() }.encode_to_vec()
}

pub(super) fn parse_once_keys(row: &[u8]) -> Result<Vec<(Namespace, KeyUse)>, CodecError> {
    let pb::StoredKeys { start, keys } = pb::StoredKeys::decode(row)?;
    let start = required_start(&start)?;
    let keys = keys.iter().map(|it| Namespace::parse(&it.namespace).ok().zip(parse_key(it, start)));
    keys.collect::<Option<_>>().ok_or(CodecError::Bad("key"))
}

pub(crate) fn to_notes(notes: &StoreNotes) -> pb::StoreNotes {
    let listed = |it: &ListedStart| pb::ListedStart {
        start: it.start.to_string(),
        node: it.node.to_string(),
        ended_ms: it.ended_ms,
        generation: it.generation,
    };
    pb::StoreNotes {
        starts: notes.roster.starts.iter().map(listed).collect(),
        listed_ms: notes.roster.listed_ms,
        unlisted_ms: notes.roster.unlisted_ms,
        deletions: notes.deletions.iter().map(|(stamp, it)| to_deletion(it, *stamp)).collect(),
        forgotten: notes.forgotten.0,
        disk_nodes: notes.disk_nodes.iter().map(|(name, day)| (name.to_string(), *day)).collect(),
        is_read: notes.is_read,
        has_own_logs: notes.has_own_logs,
        is_restored: notes.is_restored,
        is_starting: notes.is_starting,
        lacks_witnesses: notes.lacks_witnesses,
    }
}

pub(crate) fn parse_notes(
    notes: pb::StoreNotes,
    hasher: &TopicHasher,
) -> Result<StoreNotes, CodecError> {
    let pb::StoreNotes {
        deletions,
        forgotten,
        disk_nodes,
        is_read,
        has_own_logs,
        is_restored,
        starts,
        listed_ms,
        unlisted_ms,
        is_starting,
        lacks_witnesses,
    } = notes;
    let listed = |pb::ListedStart { start, node, ended_ms, generation }| {
        let (start, node) = (required_start(&start)?, parse_node(&node)?);
        Ok(ListedStart { start, node, ended_ms, generation })
    };
    let starts = starts.into_iter().map(listed).collect::<Result<_, CodecError>>()?;
    let deletions =
        deletions.into_iter().map(|it| Ok((Stamp(it.stamp), parse_deletion(it, hasher)?)));
    let disk_nodes = disk_nodes.iter().map(|(name, day)| Some((NodeName::parse(name).ok()?, *day)));
    Ok(StoreNotes {
        deletions: deletions.collect::<Result<_, CodecError>>()?,
        forgotten: Stamp(forgotten),
        roster: Roster { starts, listed_ms, unlisted_ms },
        disk_nodes: disk_nodes.collect::<Option<_>>().ok_or(CodecError::Bad("node"))?,
        is_read,
        has_own_logs,
        is_restored,
        is_starting,
        lacks_witnesses,
    })
}

pub(super) fn notes_row(notes: &StoreNotes) -> Vec<u8> {
    to_notes(notes).encode_to_vec()
}

pub(super) fn parse_notes_row(row: &[u8], hasher: &TopicHasher) -> Result<StoreNotes, CodecError> {
    parse_notes(pb::StoreNotes::decode(row)?, hasher)
}

#[cfg(test)]
mod tests {
    use waxwing_pubsub::history::log::Content;

    use super::*;
    use crate::tests::{batch, hasher, start, topic};

    #[test]
    fn row_keys_sort_by_start_and_number() {
        let rows = [(1, 255), (1, 256), (2, 0)].map(|(ms, number)| (Start::new(ms, 0), number));
        let keys = rows.map(|(start, number)| key(Section::Relay, start, number));
        assert!(keys.is_sorted());
        assert_eq!(keys.each_ref().map(|key| parse_row_key(key).unwrap()), rows);
        let range = keys_from(Section::Relay, rows[0].0, 256);
        assert_eq!(keys.map(|key| range.contains(&key)), [false, true, false]);
    }

    #[test]
    fn message_ages_while_its_node_is_stopped() {
        let now = Clock::new().of_node().now();
        let (at, content) =
            (ago(now, Duration::from_secs(10)), Content::Batch(Arc::new(batch(5, 1))));
        let written = Item {
            last: 5,
            before: 0,
            at,
            user: None,
            highest: Stamp(1),
            keys: Vec::new(),
            content,
        };
        let row = item(&written, Moment { now, unix_ms: 100_000 });
        // In the last case, the wall clock has gone back.
        for (unix_ms, seconds) in [(100_000, 10), (160_000, 70), (40_000, 10)] {
            let read =
                parse_item(row.clone(), start(), &"b".into(), &hasher(), Moment { now, unix_ms });
            assert_eq!(now.since(read.unwrap().at).as_secs(), seconds);
        }
    }

    #[test]
    fn notes_decode_after_encoding() {
        let (namespace, user) = (Namespace::default(), Some("ann".into()));
        let deletion = Deletion { namespace, topic: Some(topic()), message: None, user, key: None };
        let listed =
            ListedStart { start: start(), node: "b".into(), ended_ms: Some(1), generation: 2 };
        let notes = StoreNotes {
            deletions: vec![(Stamp(3), deletion)],
            forgotten: Stamp(4),
            disk_nodes: [(NodeName::parse("b").unwrap(), 5)].into(),
            roster: Roster { starts: vec![listed], listed_ms: 6, unlisted_ms: 7 },
            is_read: true,
            has_own_logs: false,
            is_restored: true,
            is_starting: true,
            lacks_witnesses: true,
        };
        assert_eq!(parse_notes_row(&notes_row(&notes), &hasher()).unwrap(), notes);
    }

    #[test]
    fn damaged_rows_are_errors() {
        let at = Moment::of(Clock::new());
        for row in [&[][..], &[0xff; 40]] {
            assert!(parse_row_key(row).is_err());
            assert!(parse_header(row).is_err());
            assert!(parse_once_keys(row).is_err());
            assert!(parse_item(row.to_vec(), start(), &"b".into(), &hasher(), at).is_err());
        }
    }
}
