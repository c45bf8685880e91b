//! Passes publishes to other instances in numbered rows, apart from those that a stored log
//! carries.
//!
//! Invariant: a reader reports a gap if the queue was full, if a row is missing, or if the rows end
//! without the last one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::history_rules::Keep;
use waxwing_base::types::{Namespace, SessionId, Time, Topic};
use waxwing_membership::MemberState;
use waxwing_pubsub::Messages;
use waxwing_pubsub::history::Start;
use waxwing_store::{Changes, Section, SharedStore};

use super::codec::{self, RelayRow, Relayed};
use crate::HistoryService;
use crate::storing::codec::{key, keys_from, parse_row_key};

/// Limit for the publishes that wait for the next row.
const QUEUE_BYTES: usize = 1 << 20;
/// Approximate size of a message without its content.
const MESSAGE_OVERHEAD: usize = 64;
/// How long a row stays. An instance that is silent for so long is no longer listed.
const ROW_TIME: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct RelayQueue {
    publishes: Vec<Relayed>,
    bytes: usize,
    has_loss: bool,
    lost_groups: BTreeSet<(Namespace, Arc<str>)>,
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
    next: u64,
    /// Whether a row has named this node as a reader.
    pub(super) is_named: bool,
    pub(super) has_last: bool,
}

impl HistoryService {
    /// Other instances have left the group's messages to this one, so their members need the gap.
    pub fn relay_group_loss(&self, namespace: &Namespace, group: &Arc<str>) {
        if self.overlap.is_on() {
            self.overlap.queue.lock().lost_groups.insert((namespace.clone(), group.clone()));
        }
    }

    /// Relays a cluster-wide publish to other instances. `served` returns the groups that receive
    /// it here.
    pub fn relay(
        &self,
        topic: &Topic,
        messages: &Messages,
        exclude: Option<SessionId>,
        keep: Option<Keep>,
        served: impl FnOnce() -> Vec<Arc<str>>,
    ) {
        let is_stored = keep.is_some_and(|keep| keep.store);
        if !self.overlap.is_on()
            || topic.namespace().as_str().starts_with('_')
            || is_stored && self.storing.is_shared()
        {
            return;
        }
        let served = served();
        let mut queue = self.overlap.queue.lock();
        queue.has_loss |= queue.bytes >= QUEUE_BYTES;
        if !queue.has_loss {
            queue.bytes +=
                topic.name().len() + messages.payload_bytes() + messages.len() * MESSAGE_OVERHEAD;
            let (topic, messages) = (topic.clone(), messages.copied());
            queue.publishes.push(Relayed {
                topic,
                messages,
                exclude,
                is_kept: keep.is_some(),
                served,
            });
        }
    }

    pub(super) async fn write_relay(
        &self,
        database: &SharedStore,
        listed: &BTreeSet<Start>,
        is_last: bool,
    ) -> Result<(), String> {
        let mut writer = self.overlap.writer.lock().await;
        writer.finish_write(database).await?;
        let RelayQueue { publishes, has_loss, lost_groups, .. } =
            std::mem::take(&mut *self.overlap.queue.lock());
        let (start, number, now) = (self.registry.history().start(), writer.next, self.clock.now());
        let first =
            |reader: &Start| (*reader, writer.readers.get(reader).copied().unwrap_or(number));
        let readers: BTreeMap<Start, u64> = listed.iter().map(first).collect();
        let has_news = std::mem::replace(&mut writer.readers, readers.clone()) != readers
            || !publishes.is_empty()
            || !lost_groups.is_empty()
            || is_last;
        if !has_news || readers.is_empty() {
            return Ok(());
        }
        writer.written.retain(|at| now.since(*at) < ROW_TIME);
        let oldest = number - writer.written.len() as u64;
        let [begin, end, new] = [0, oldest, number].map(|it| key(Section::Relay, start, it));
        let row = codec::row(&RelayRow { publishes, readers, has_loss, is_last, lost_groups });
        writer.written.push_back(now);
        writer.next += 1;
        writer.open =
            Some(Arc::new(Changes { cleared: vec![begin..end], rows: vec![(new, Some(row))] }));
        writer.finish_write(database).await
    }

    /// Writes the last row, so that the other instances report no gap.
    pub(crate) async fn finish_relay(&self) {
        let overlap = &self.overlap;
        let listed = overlap.state.lock().listed.clone();
        if let Some((database, listed)) = overlap.database.get().zip(listed) {
            let _ = self.write_relay(database, &listed, true).await;
        }
    }

    /// Removes all rows after an overlap, once this node's peers have had the time to read them.
    pub(super) async fn clear_relay(&self, database: &SharedStore) {
        let (overlap, until) = (&self.overlap, self.clock.now() + ROW_TIME);
        while !overlap.is_on() && self.clock.now() < until {
            tokio::time::sleep(super::POLL_INTERVAL).await;
        }
        // A newer instance may have begun to write before this node has noticed it.
        let newest =
            Start::new(self.clock.unix_ms().saturating_sub(ROW_TIME.as_millis() as u64), 0);
        let cleared = vec![Section::Relay.all().start..key(Section::Relay, newest, 0)];
        if !overlap.is_on() {
            // If this fails, the next overlap removes them.
            let _ = database.write(Arc::new(Changes { cleared, rows: Vec::new() })).await;
        }
    }

    pub(super) async fn read_relay(
        &self,
        database: &SharedStore,
        start: Start,
    ) -> Result<(), String> {
        let (state, own) = (&self.overlap.state, self.registry.history().start());
        let Some(mut reader) = state.lock().relays.get(&start).copied() else { return Ok(()) };
        for (key, row) in database.read(keys_from(Section::Relay, start, reader.next)).await? {
            let (Ok((_, number)), Ok(row)) =
                (parse_row_key(&key), codec::parse_row(row, &self.hasher))
            else {
                continue;
            };
            let expected = std::mem::replace(&mut reader.next, number.saturating_add(1));
            let Some(&first) = row.readers.get(&own) else { continue };
            // An older instance has published before it noticed this node.
            let begins_late = number == first && (reader.is_named || start < own);
            if begins_late || number > first.max(expected) {
                self.report_unrelayed(start);
            }
            self.publish_relayed(start, row.publishes).await;
            for (namespace, group) in row.lost_groups {
                self.links().report_relayed_loss(namespace, group);
            }
            if row.has_loss {
                self.report_unrelayed(start);
            }
            (reader.is_named, reader.has_last) = (true, reader.has_last || row.is_last);
        }
        state.lock().relays.insert(start, reader);
        Ok(())
    }

    /// The first ready member publishes for the instance.
    async fn publish_relayed(&self, start: Start, publishes: Vec<Relayed>) {
        let members = self.membership.members();
        let live = members.live_peers().chain(members.me());
        let first = live.min_by_key(|it| (it.state != MemberState::Ready, &it.name));
        let is_linked = members.iter().any(|member| self.links().start_of(member) == Some(start));
        if is_linked || first.is_some_and(|member| !member.me) {
            return;
        }
        for relayed in publishes {
            self.links().publish(relayed).await;
        }
    }
}

impl RelayWriter {
    async fn finish_write(&mut self, database: &SharedStore) -> Result<(), String> {
        if let Some(changes) = &self.open {
            database.write(changes.clone()).await?;
            self.open = None;
        }
        Ok(())
    }
}
