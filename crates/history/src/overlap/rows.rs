//! Puts the publishes for other instances into numbered rows, and finds the losses between rows.
//!
//! Invariant: a reader reports a gap if the queue was full, if a row is missing, or if the rows end
//! without the last one. `exchange_once` finds the last case with `RelayReader::has_last`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::{Namespace, Time};
use waxwing_pubsub::history::Start;
use waxwing_store::{Changes, Section, SharedStore};

use super::codec::{self, RelayRow, Relayed};
use crate::storing::codec::key;

/// Limit for the publishes that wait for the next row.
const QUEUE_BYTES: usize = 1 << 20;
/// Approximate size of a message without its content.
const MESSAGE_OVERHEAD: usize = 64;
/// How long a row stays. An instance that is silent for so long is no longer listed.
pub(super) const ROW_TIME: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct RelayQueue {
    publishes: Vec<Relayed>,
    bytes: usize,
    has_loss: bool,
    pub(super) lost_groups: BTreeSet<(Namespace, Arc<str>)>,
}

#[derive(Debug, Default)]
pub(super) struct RelayWriter {
    /// Number of the next row.
    next: u64,
    /// See `RelayRow::readers`.
    readers: BTreeMap<Start, u64>,
    /// The times of the last rows.
    written: VecDeque<Time>,
    /// A write that has not succeeded yet.
    open: Option<Arc<Changes>>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RelayReader {
    pub(super) next: u64,
    /// Whether a row has named this node as a reader.
    pub(super) is_named: bool,
    pub(super) has_last: bool,
}

impl RelayQueue {
    /// Queues a publish. A full queue records a loss, and does not call `copy`.
    pub(super) fn push(&mut self, copy: impl FnOnce() -> Relayed) {
        self.has_loss |= self.bytes >= QUEUE_BYTES;
        if !self.has_loss {
            let publish = copy();
            let Relayed { topic, messages, .. } = &publish;
            self.bytes +=
                topic.name().len() + messages.payload_bytes() + messages.len() * MESSAGE_OVERHEAD;
            self.publishes.push(publish);
        }
    }
}

impl RelayWriter {
    /// Prepares the next row of this node's `start`, if the `listed` readers need one. The last
    /// write must have finished.
    pub(super) fn begin_write(
        &mut self,
        start: Start,
        queue: RelayQueue,
        listed: &BTreeSet<Start>,
        is_last: bool,
        now: Time,
    ) {
        let (RelayQueue { publishes, has_loss, lost_groups, .. }, number) = (queue, self.next);
        let first = |reader: &Start| (*reader, self.readers.get(reader).copied().unwrap_or(number));
        let readers: BTreeMap<Start, u64> = listed.iter().map(first).collect();
        let has_news = std::mem::replace(&mut self.readers, readers.clone()) != readers
            || !publishes.is_empty()
            || !lost_groups.is_empty()
            || is_last;
        if !has_news || readers.is_empty() {
            return;
        }
        self.written.retain(|at| now.since(*at) < ROW_TIME);
        let oldest = number - self.written.len() as u64;
        let [begin, end, new] = [0, oldest, number].map(|it| key(Section::Relay, start, it));
        let row = codec::row(&RelayRow { publishes, readers, has_loss, is_last, lost_groups });
        self.written.push_back(now);
        self.next += 1;
        self.open =
            Some(Arc::new(Changes { cleared: vec![begin..end], rows: vec![(new, Some(row))] }));
    }

    pub(super) async fn finish_write(&mut self, database: &SharedStore) -> Result<(), String> {
        if let Some(changes) = &self.open {
            database.write(changes.clone()).await?;
            self.open = None;
        }
        Ok(())
    }
}

impl RelayReader {
    /// Moves past a row of `writer`, and returns whether a gap comes before it. Returns `None` if
    /// the row is not for the start `own`.
    pub(super) fn advance(
        &mut self,
        writer: Start,
        number: u64,
        row: &RelayRow,
        own: Start,
    ) -> Option<bool> {
        let expected = std::mem::replace(&mut self.next, number.saturating_add(1));
        let first = *row.readers.get(&own)?;
        // An older instance has published before it noticed this node.
        let begins_late = number == first && (self.is_named || writer < own);
        (self.is_named, self.has_last) = (true, self.has_last || row.is_last);
        Some(begins_late || number > first.max(expected))
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::SessionId;
    use waxwing_pubsub::{MessagesBuilder, OnceKey};

    use super::*;
    use crate::storing::codec::parse_row_key;
    use crate::tests::{hasher, start, topic};

    fn publish(bytes: usize) -> Relayed {
        let mut messages = MessagesBuilder::default();
        messages.push(&vec![b'x'; bytes], "paid", [("trace", "7")]);
        let mut messages = messages.finish();
        messages.set_sender(Some("ann"));
        messages.once = OnceKey::from_bits(5);
        let (exclude, served) = (Some(SessionId([1; 16])), vec!["workers".into()]);
        Relayed { topic: topic(), messages, exclude, is_kept: true, served }
    }

    fn queue(sizes: &[usize]) -> RelayQueue {
        let mut queue = RelayQueue::default();
        sizes.iter().for_each(|bytes| queue.push(|| publish(*bytes)));
        queue
    }

    fn write(writer: &mut RelayWriter, sizes: &[usize], reader: Start) -> Option<(u64, RelayRow)> {
        writer.begin_write(start(), queue(sizes), &[reader].into(), false, Time::ZERO);
        take_row(writer)
    }

    /// Returns the prepared row with its number, as a reader decodes it.
    fn take_row(writer: &mut RelayWriter) -> Option<(u64, RelayRow)> {
        let (key, row) = writer.open.take()?.rows[0].clone();
        Some((parse_row_key(&key).unwrap().1, codec::parse_row(row.unwrap(), &hasher()).unwrap()))
    }

    #[test]
    fn row_keeps_all_parts_of_a_publish() {
        let (_, row) = write(&mut RelayWriter::default(), &[3], start()).unwrap();
        assert_eq!(format!("{:?}", row.publishes), format!("{:?}", [publish(3)]));
    }

    #[test]
    fn full_queue_marks_its_row_with_a_loss() {
        for (sizes, expected) in [([1, QUEUE_BYTES], (2, false)), ([QUEUE_BYTES, 1], (1, true))] {
            let (_, row) = write(&mut RelayWriter::default(), &sizes, start()).unwrap();
            assert_eq!((row.publishes.len(), row.has_loss), expected);
        }
    }

    #[test]
    fn idle_writer_writes_only_for_new_readers() {
        let mut writer = RelayWriter::default();
        let writes = [1, 1, 2].map(|ms| write(&mut writer, &[], Start::new(ms, 0)).is_some());
        assert_eq!(writes, [true, false, true]);
    }

    #[test]
    fn last_row_and_lost_groups_need_no_publish() {
        let (mut writer, mut reader) = (RelayWriter::default(), RelayReader::default());
        write(&mut writer, &[], start());
        for (group, is_last) in [(Some((Namespace::default(), "g".into())), false), (None, true)] {
            let lost_groups = BTreeSet::from_iter(group);
            let queue = RelayQueue { lost_groups: lost_groups.clone(), ..RelayQueue::default() };
            writer.begin_write(start(), queue, &[start()].into(), is_last, Time::ZERO);
            let (number, row) = take_row(&mut writer).unwrap();
            reader.advance(start(), number, &row, start());
            assert_eq!((row.lost_groups, reader.has_last), (lost_groups, is_last));
        }
    }

    #[test]
    fn write_clears_only_expired_rows() {
        let mut writer = RelayWriter::default();
        let oldest = [0, 4, 6, 20].map(|seconds| {
            let now = Time::ZERO + Duration::from_secs(seconds);
            writer.begin_write(start(), queue(&[1]), &[start()].into(), false, now);
            parse_row_key(&writer.open.take().unwrap().cleared[0].end).unwrap().1
        });
        assert_eq!(oldest, [0, 0, 1, 3]);
    }

    #[test]
    fn reader_reports_a_gap_after_missed_rows() {
        let [older, own, newer] = [1, 2, 3].map(|ms| Start::new(ms, 0));
        // The writer, the reader that each row names, an expired row, and the rows after a gap.
        for (from, readers, expired, expected) in [
            (newer, [own, own, own], None, vec![]),
            (older, [own, own, own], None, vec![0]),
            (newer, [own, own, own], Some(0), vec![1]),
            (newer, [own, own, own], Some(1), vec![2]),
            (newer, [older, own, own], Some(0), vec![]),
            (newer, [own, older, own], None, vec![2]),
        ] {
            let (mut writer, mut reader) = (RelayWriter::default(), RelayReader::default());
            let mut gaps = Vec::new();
            for (number, row) in readers.map(|it| write(&mut writer, &[1], it).unwrap()) {
                if Some(number) != expired && reader.advance(from, number, &row, own) == Some(true)
                {
                    gaps.push(number);
                }
            }
            assert_eq!(gaps, expected, "{from}, {readers:?}, {expired:?}");
        }
    }
}
