//! Makes room on a full disk. The writer repeats a failed write until it succeeds, so the removals
//! of evicted messages would never be written. They are written first instead.
//!
//! Invariants:
//!
//! - No log gets longer in the store, because the rows in front of the new ones could be missing.
//! - The store has a header with the log's floor before it removes rows. No later one is lower.
//! - The journals keep their changes, so the writer repeats them in its usual order.

use std::collections::{BTreeMap, BTreeSet};

use tokio::task::yield_now;
use waxwing_pubsub::history::{Log, Start};
use waxwing_store::{Changes, Key, Section, SharedStore};

use super::codec::{self, Header};
use crate::HistoryService;

type Rows = BTreeMap<Key, Option<Vec<u8>>>;

impl HistoryService {
    /// Removes evicted and deleted messages from the store, and from the write that has `failed`.
    pub(super) async fn make_room(
        &self,
        store: &SharedStore,
        failed: &mut Changes,
        clears_unrestored: bool,
    ) {
        let Ok(stored) = self.read_headers(store).await.map(BTreeMap::from_iter) else { return };
        let has_unrestored = self.storing.headers.lock().values().any(Option::is_none);
        if clears_unrestored && has_unrestored && self.restore_abandoned(store).await.is_ok() {
            // Treats the logs that are still unrestored as dropped.
            for (start, header) in self.storing.headers.lock().iter_mut() {
                *header = header.take().or_else(|| stored.get(start).cloned());
            }
        }
        let mut unwritten = Rows::from_iter(std::mem::take(&mut failed.rows));
        let mut starts = BTreeSet::from_iter(stored.keys().copied());
        starts.retain(|start| self.storing.headers.lock().get(start) != Some(&None));
        let in_store = |log: &mut Log| starts.extend(log.is_in_store().then(|| log.start()));
        self.registry.history().each_log(in_store);
        for start in starts {
            let room = self.shorten(store, start, stored.get(&start), &mut unwritten).await;
            if !room.is_empty() {
                // The repeat of the failed write reports the state of the store.
                let _ = store.shrink(room).await;
            }
        }
        failed.rows = unwritten.into_iter().collect();
    }

    /// Brings the `unwritten` rows of a log up to date, and returns the changes of its stored ones.
    async fn shorten(
        &self,
        store: &SharedStore,
        start: Start,
        stored: Option<&Header>,
        unwritten: &mut Rows,
    ) -> Changes {
        let header_key = codec::key(Section::Headers, start, 0);
        let items = codec::keys_from(Section::Items, start, 0);
        let stored_end = store.last_key(items.clone()).await.ok().flatten();
        let changed = self.changed_rows(start).await;
        let current = |header| Some(codec::header(&self.current_header(start, header)));
        let mut room = Changes::default();
        room.rows.extend(stored.map(|header| (header_key.clone(), current(header.clone()))));
        let next =
            unwritten.get(&header_key).and_then(|row| codec::parse_header(row.as_ref()?).ok());
        if let Some(next) = next.or_else(|| stored.filter(|_| changed.is_some()).cloned()) {
            unwritten.insert(header_key, current(next));
        }
        let Some(changed) = changed else {
            unwritten.retain(|key, _| !items.contains(key));
            room.cleared.push(items);
            return stored_end.map(|_| room).unwrap_or_default();
        };
        let last = unwritten.range(items.clone()).rfind(|(_, row)| row.is_some());
        let end = last.map(|(key, _)| key.clone()).max(stored_end.clone());
        unwritten.extend(changed.into_iter().take_while(|(key, _)| Some(key) <= end.as_ref()));
        let earlier =
            unwritten.range(items).take_while(|(key, _)| Some(*key) <= stored_end.as_ref());
        room.rows.extend(earlier.map(|(key, row)| (key.clone(), row.clone())));
        if room.rows.len() > 1 { room } else { Changes::default() }
    }

    /// The header with the floor that its log has reached. That of a dropped log covers no topic.
    pub(super) fn current_header(&self, start: Start, header: Header) -> Header {
        match self.in_store(start, |log| (log.floor(), log.has_lost_values())) {
            Some((floor, has_lost_values)) => Header { floor, has_lost_values, ..header },
            None => header.emptied(),
        }
    }

    /// `None` if this node has dropped the log.
    async fn changed_rows(&self, start: Start) -> Option<Rows> {
        let (mut rows, mut after, at) = (Rows::new(), 0, self.moment());
        loop {
            let slice = self.in_store(start, |log| log.changed_rows(after))?;
            let Some((last, _)) = slice.last() else { return Some(rows) };
            after = *last;
            for (number, item) in slice {
                let row = item.map(|item| codec::item(&item, at));
                rows.insert(codec::key(Section::Items, start, number), row);
            }
            yield_now().await;
        }
    }

    /// Reads the log whose rows the store has.
    fn in_store<T>(&self, start: Start, read: impl FnOnce(&Log) -> T) -> Option<T> {
        let history = self.registry.history();
        if start == history.start() {
            return Some(read(&history.own.lock()));
        }
        history.copies.lock().log(start).filter(|(it, _)| it.is_in_store()).map(|(it, _)| read(it))
    }
}
