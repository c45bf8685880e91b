//! Writes the changes of the logs. One write has everything that has happened during the last one.
//!
//! Invariant: many changes need several writes, and a kill between them loses no stored message.
//! So new items come before their header, and removals come after it.
//!
//! A large copy is written in parts, and this node's own log gets its turn in between.

use std::collections::{BTreeMap, VecDeque};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::MutexGuard;
use tokio::task::coop::consume_budget;
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::Time;
use waxwing_pubsub::history::copies::HeldCopy;
use waxwing_pubsub::history::log::LogChanges;
use waxwing_pubsub::history::{Log, SecondCopy, Start};
use waxwing_pubsub::once::WINDOW_MS;
use waxwing_runtime::log;
use waxwing_store::{Changes, Key, Section, SharedStore};

use super::codec::{self, Header};
use super::last_run::ROW_INTERVAL;
use super::roster::ListedStart;
use super::{ERROR_PAUSE, WRITE_WAIT, Written};
use crate::HistoryService;
use crate::upkeep::UPKEEP_INTERVAL;

/// Size of one write.
const WRITE_BYTES: usize = 4 << 20;
/// Number of new rows after which a copy continues in the next write.
const PART_ROWS: usize = 10_000;
/// Publishes that wait for the store wait for at most so many slices of the passes.
const SLICES_PER_WRITE: usize = 20;
/// A log that a peer has in memory stays on this disk for so long, or until a deletion.
const UNRESTORED_TIME: Duration = Duration::from_secs(30);
/// Another instance has so many ticks to read a row before the row is evicted.
const UNREAD_TICKS: usize = 3;

struct Writer<'a> {
    service: &'a HistoryService,
    store: &'a SharedStore,
    changes: Changes,
    bytes: usize,
    /// The time of the newest row with keys, while the store may have one.
    keys_ms: Option<u64>,
    was_slow: bool,
    began: Time,
    /// Whether `make_room` has run since the writer took the changes of its current log.
    has_made_room: bool,
    /// When to write the row of `last_run` again.
    run_due: Time,
}

/// The generation in the header of a copy. `None` for a copy that this node does not store.
///
/// The copy of a running start has confirmed messages before the store has them. So it is stored as
/// an outdated copy. A database has the log itself.
fn stored_generation(copy: &HeldCopy, is_shared: bool) -> Option<u64> {
    if copy.is_closed {
        return Some(copy.generation);
    }
    copy.generation.checked_sub(1).filter(|generation| *generation > 0 && !is_shared)
}

impl HistoryService {
    /// Never returns.
    pub(super) async fn write_changes(&self, store: &SharedStore) {
        let storing = &self.storing;
        storing.until(|stage| stage.knows_rules).await;
        self.spare_without_rules();
        let keys_ms = self.registry.has_keys().then(|| self.now_ms());
        let mut writer = Writer {
            service: self,
            store,
            changes: Changes::default(),
            bytes: 0,
            keys_ms,
            was_slow: false,
            began: self.clock.now(),
            has_made_room: false,
            run_due: Time::ZERO,
        };
        let mut ticks = self.clock.ticks(UPKEEP_INTERVAL);
        // This node's next numbers at the last ticks.
        let mut numbers = VecDeque::from([0; UNREAD_TICKS]);
        loop {
            let is_tick = tokio::select! {
                biased;
                _ = ticks.tick() => true,
                () = storing.has_work.notified() => false,
            };
            if is_tick {
                numbers.pop_front();
                numbers.push_back(self.registry.next_number());
            }
            let flushes = storing.flushes.load(Ordering::SeqCst);
            let is_flush = flushes > storing.stage.borrow().flushed;
            let unread = if self.overlap.is_on() { numbers[0] } else { u64::MAX };
            if storing.is_used() && (is_tick || is_flush) {
                writer.write_all(unread, writer.may_clear_unrestored()).await;
            } else if storing.is_used() {
                // Many small writes delay a publish less than one large write at each tick.
                if writer.add_copies(|copy| !copy.is_closed).await.is_none() {
                    storing.wake();
                }
                writer.write_own_log(unread).await;
            }
            if is_flush {
                storing.stage.send_modify(|stage| stage.flushed = flushes);
            }
        }
    }
}

impl Writer<'_> {
    fn may_clear_unrestored(&self) -> bool {
        // `restore_abandoned` would wait for a slow peer, and so would the publishes.
        self.service.clock.now() - self.began >= UNRESTORED_TIME && !self.service.has_slow_peer()
    }

    async fn write_own_log(&mut self, unread: u64) {
        let service = self.service;
        let (history, storing) = (service.registry.history(), &service.storing);
        let mut changes = LogChanges::default();
        let (has_rows, upto) = loop {
            {
                let mut log = history.own.lock();
                // With the log's lock, no message has newer rules than these.
                let (rules, topics) = storing.rules.lock().clone();
                let has_rows = log.take_changes(&rules, &topics, unread, &mut changes);
                if !has_rows || changes.is_complete {
                    break (has_rows, log.upto());
                }
                MutexGuard::unlock_fair(log);
            }
            yield_now().await;
        };
        let written = *storing.written.lock();
        if injected_bugs::is(InjectedBug::StoredBeforeSync) {
            *storing.written.lock() = Written { generation: u64::MAX, alone: upto };
            storing.acks.set(SecondCopy::Upto(upto));
        }
        let is_alone = history.acks.get() == SecondCopy::Alone;
        // No keeper has what this node confirms alone, so no copy may outrank the stored log.
        let proposed = service.copier.proposed_generation.load(Ordering::Relaxed);
        let least = if is_alone { proposed } else { written.generation };
        let generation = service.listed_generation(history.start()).max(least);
        let alone = if is_alone { upto } else { storing.written.lock().alone };
        if has_rows {
            // While the node is alone, the header stays the same.
            let alone = Some(if is_alone { u64::MAX } else { alone });
            let header = Header { alone, ..Header::of(&changes, &service.node, generation) };
            self.add_log(history.start(), header, changes).await;
        }
        self.commit().await;
        *storing.written.lock() = Written { generation, alone };
        *history.stored.lock() = Some(upto);
        if !self.was_slow {
            storing.acks.set(SecondCopy::Upto(upto));
            if storing.error.lock().take().is_some() {
                log::info!("history is stored");
            }
        }
    }

    /// A stored deletion is not applied again, so its note is taken first and written last.
    async fn write_all(&mut self, unread: u64, clears_unrestored: bool) {
        let (service, now_ms) = (self.service, self.service.trusted_ms());
        // The rows must follow a jump of the clock before the row of `last_run` does.
        service.follow_clock();
        let has_unrestored = service.storing.headers.lock().values().any(Option::is_none);
        if has_unrestored && (clears_unrestored || service.storing.notes.lock().has_new_deletions())
        {
            while let Err(error) = service.restore_abandoned(self.store).await {
                service.storing.fail(error);
                sleep(ERROR_PAUSE).await;
            }
        }
        let (has_deleted, notes) = {
            let mut notes = service.storing.notes.lock();
            if !self.store.is_shared() {
                notes.roster().update(self.listed_starts(), service.now_ms());
            }
            (notes.has_new_deletions(), notes.take_changes(&service.hasher, now_ms))
        };
        if let Some(newest_ms) = self.keys_ms {
            let end_ms = now_ms.saturating_sub(WINDOW_MS);
            self.keys_ms = Some(newest_ms).filter(|ms| *ms >= end_ms);
            let end = Section::OnceKeys.key(&[&end_ms.to_be_bytes()]);
            self.changes.cleared.push(Section::OnceKeys.all().start..end);
        } else if self.was_slow {
            // Only a write shows that the store is fast again.
            self.changes.rows.push((Section::OnceKeys.all().start, None));
        }
        let unread = if has_deleted { u64::MAX } else { unread };
        let copies = loop {
            let mut slices = 0;
            while slices < SLICES_PER_WRITE && service.registry.history().continue_passes() {
                slices += 1;
                yield_now().await;
            }
            self.write_own_log(unread).await;
            if slices < SLICES_PER_WRITE
                && let Some(copies) = self.add_copies(|_| true).await
            {
                break copies;
            }
            yield_now().await;
        };
        self.clear_dropped(clears_unrestored || has_deleted);
        self.changes.cleared.extend(notes.cleared);
        self.changes.rows.extend(notes.rows);
        // A database may sleep while it gets no writes.
        if !self.store.is_shared() && service.clock.now() >= self.run_due {
            self.run_due = service.clock.now() + ROW_INTERVAL;
            self.changes.rows.push(service.last_run_row());
        }
        self.commit().await;
        *service.storing.written_copies.lock() = copies;
        self.store.set_caught_up().await;
    }

    fn listed_starts(&self) -> Vec<ListedStart> {
        let (history, at) = (self.service.registry.history(), self.service.moment());
        let copies = history.copies.lock();
        let others = copies
            .heard()
            .filter(|(start, _, generation)| *generation > 0 && *start != history.start());
        let listed = |(start, node, generation): (Start, &Arc<str>, u64)| ListedStart {
            start,
            generation,
            node: node.clone(),
            ended_ms: copies.ended_at(start).map(|it| at.unix_ms_of(it)),
        };
        others.map(listed).collect()
    }

    /// Adds the changes of some copies, and returns the last number of each one. Returns `None` if
    /// a copy has further changes.
    async fn add_copies(
        &mut self,
        is_selected: fn(&HeldCopy) -> bool,
    ) -> Option<BTreeMap<Start, u64>> {
        let (service, mut added, mut has_all) = (self.service, BTreeMap::new(), true);
        let copies = &service.registry.history().copies;
        let held: Vec<HeldCopy> = copies.lock().held().filter(is_selected).collect();
        // A peer that took this node for dead can have sent it a copy of its own log.
        let own = service.registry.history().start();
        let is_other = |it: &HeldCopy| it.start != own && !service.overlap.follows(it.start);
        for copy in held.into_iter().filter(is_other) {
            let Some(generation) = stored_generation(&copy, self.store.is_shared()) else {
                copies.lock().leave_store(copy.start);
                continue;
            };
            let Some(changes) = self.changes_of_copy(copy.start).await else { continue };
            has_all &= changes.is_complete;
            let at = service.moment();
            let (node, ended_at) = {
                let copies = copies.lock();
                (copies.name_of(copy.start).unwrap_or(copy.node), copies.ended_at(copy.start))
            };
            let ended_ms = Some(at.unix_ms_of(ended_at.unwrap_or(at.now)));
            let is_incomplete = !copy.is_closed || copy.is_outdated;
            let header =
                Header { ended_ms, is_incomplete, ..Header::of(&changes, &node, generation) };
            added.insert(copy.start, changes.upto);
            self.add_log(copy.start, header, changes).await;
        }
        has_all.then_some(added)
    }

    /// All changes of a copy, or a part of its new items. `None` if it has no rows, and needs none.
    async fn changes_of_copy(&self, start: Start) -> Option<LogChanges> {
        let (copies, mut changes) =
            (&self.service.registry.history().copies, LogChanges::default());
        loop {
            let (rules, topics) = self.service.storing.rules.lock().clone();
            let spared = self.service.storing.spared_topics(self.service.clock.now());
            // The log still holds deleted messages until its passes finish.
            let take = |log: &mut Log| {
                let topics = spared.filter(|_| log.is_restored()).unwrap_or(topics);
                log.continue_passes() || log.take_changes(&rules, &topics, u64::MAX, &mut changes)
            };
            copies.lock().log_mut(start).is_some_and(take).then_some(())?;
            // A database has rows of the start's node, and only all items show which of them stay.
            let may_split = !changes.has_earlier && !self.store.is_shared();
            if changes.is_complete || may_split && changes.rows.len() >= PART_ROWS {
                return Some(changes);
            }
            yield_now().await;
        }
    }

    /// Removes the logs that this node no longer has. In a shared store, another node may have them
    /// while this node knows their start.
    fn clear_dropped(&mut self, clears_unrestored: bool) {
        let (history, is_shared) = (self.service.registry.history(), self.store.is_shared());
        let mut kept = vec![history.start()];
        let copies = history.copies.lock();
        let is_kept =
            |start: &Start| is_shared || copies.log(*start).is_some_and(|it| it.0.is_in_store());
        kept.extend(copies.heard().map(|(start, ..)| start).filter(is_kept));
        drop(copies);
        let mut dropped = Vec::new();
        self.service.storing.headers.lock().retain(|start, header| {
            let stays = kept.contains(start) || header.is_none() && !clears_unrestored;
            dropped.extend((!stays).then_some(*start));
            stays
        });
        for start in dropped {
            self.clear(start);
            // A copy of an earlier generation can be continued, and then needs all its rows again.
            history.copies.lock().leave_store(start);
        }
    }

    fn clear(&mut self, start: Start) {
        let sections = [Section::Headers, Section::Items];
        self.changes.cleared.extend(sections.map(|section| codec::keys_from(section, start, 0)));
    }

    async fn add_log(&mut self, start: Start, header: Header, changes: LogChanges) {
        let LogChanges { is_new, mut rows, is_complete, keys, upto, .. } = changes;
        self.has_made_room = false;
        let at = self.service.moment();
        let headers = &self.service.storing.headers;
        let former = headers.lock().get(&start).cloned().flatten().filter(|_| !is_new);
        let has_same_end = |it: &&Header| {
            !it.is_incomplete || header.is_incomplete && rows.values().all(Option::is_none)
        };
        let ended_ms = former.as_ref().filter(has_same_end).and_then(|it| it.ended_ms);
        let ended_ms = ended_ms.or(header.ended_ms);
        let header = Header { ended_ms, ..header };
        let header_key = codec::key(Section::Headers, start, 0);
        if is_new && !self.store.is_shared() {
            self.clear(start);
            // After a kill, this header lets the next start remove the rows.
            let empty = header.clone().emptied();
            self.add(header_key.clone(), Some(codec::header(&empty))).await;
            if !is_complete {
                headers.lock().insert(start, Some(empty));
            }
        }
        if is_new && self.store.is_shared() && ended_ms.is_some() {
            // The node of the start has left rows that were deleted or evicted since its end.
            let [first, end] =
                [0, upto + 1].map(|number| codec::key(Section::Items, start, number));
            let stored = loop {
                match self.store.read(first.clone()..end.clone()).await {
                    Ok(stored) => break stored,
                    Err(_) => sleep(ERROR_PAUSE).await,
                }
            };
            for (_, number) in stored.into_iter().flat_map(|(key, _)| codec::parse_row_key(&key)) {
                rows.entry(number).or_insert(None);
                consume_budget().await;
            }
        }
        let mut removed = Vec::new();
        for (number, item) in rows {
            match item.map(|item| codec::item(&item, at)) {
                None => removed.push(number),
                row => self.add(codec::key(Section::Items, start, number), row).await,
            }
        }
        let header =
            if self.has_made_room { self.service.current_header(start, header) } else { header };
        if is_complete && former.as_ref() != Some(&header) {
            self.changes.rows.retain(|(key, _)| *key != header_key);
            self.add(header_key, Some(codec::header(&header))).await;
            headers.lock().insert(start, Some(header));
        }
        if let Some((_, used)) =
            keys.last().filter(|_| !injected_bugs::is(InjectedBug::KeysNotStored))
        {
            let key = Section::OnceKeys.key(&[&at.unix_ms.to_be_bytes(), &start.id(used.first)]);
            self.add(key, Some(codec::once_keys(start, &keys))).await;
            self.keys_ms = Some(at.unix_ms);
        }
        for number in removed {
            self.add(codec::key(Section::Items, start, number), None).await;
        }
    }

    async fn add(&mut self, key: Key, value: Option<Vec<u8>>) {
        self.bytes += key.len() + value.as_ref().map_or(0, Vec::len);
        self.changes.rows.push((key, value));
        if self.bytes >= WRITE_BYTES {
            self.commit().await;
        }
        consume_budget().await;
    }

    /// Repeats the write until it succeeds.
    async fn commit(&mut self) {
        let (mut changes, storing) =
            (Arc::new(std::mem::take(&mut self.changes)), &self.service.storing);
        self.bytes = 0;
        while !changes.is_empty() {
            let mut write = pin!(self.store.write(changes.clone()));
            let in_time = timeout(WRITE_WAIT, &mut write).await;
            self.was_slow = in_time.is_err();
            let result = match in_time {
                Ok(result) => result,
                Err(_) => {
                    storing.fail(format!("a write takes more than {WRITE_WAIT:?}"));
                    write.await
                }
            };
            let Err(error) = result else { return };
            storing.fail(error);
            sleep(ERROR_PAUSE).await;
            if self.store.is_full() {
                let failed = Arc::make_mut(&mut changes);
                self.service.make_room(self.store, failed, self.may_clear_unrestored()).await;
                self.has_made_room = true;
            }
        }
    }
}
