//! Continues this node's copies of the logs that other instances store, and delivers their
//! messages.
//!
//! Invariant: a confirmed publish comes after all that another instance has confirmed before it,
//! unless the database is slow.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::BoxFuture;
use waxwing_base::types::Topic;
use waxwing_pubsub::history::log::{Content, Item, Items};
use waxwing_pubsub::history::{Log, OTHER_INSTANCE, Start};
use waxwing_pubsub::once::Durability;
use waxwing_pubsub::{Gap, GapReason};
use waxwing_store::{Section, SharedStore};

use crate::HistoryService;
use crate::storing::codec;

/// How long a publish waits for the messages of other instances.
const FOLLOW_WAIT: Duration = Duration::from_millis(250);

impl HistoryService {
    /// Call this before a confirmed publish to a stored topic.
    pub async fn follow_other_instances(&self) {
        let overlap = &self.overlap;
        if overlap.is_on()
            && !overlap.is_slow.load(Ordering::Relaxed)
            && tokio::time::timeout(FOLLOW_WAIT, self.follow_logs()).await.is_err()
        {
            overlap.is_slow.store(true, Ordering::Relaxed);
        }
    }

    /// Reads all that was stored before the call. Returns false if the database fails.
    pub(super) fn follow_logs(&self) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let overlap = &self.overlap;
            let run = async {
                let (logs, began) = (overlap.state.lock().logs.clone(), self.clock.now());
                let Some(database) = overlap.database.get() else { return true };
                let mut is_read = true;
                for (start, after) in logs {
                    is_read = is_read && self.follow_log(database, start, after).await.is_ok();
                }
                let is_slow = !is_read || self.clock.now() - began > FOLLOW_WAIT;
                overlap.is_slow.store(is_slow, Ordering::Relaxed);
                is_read
            };
            overlap.following.begin_or_join(run).await
        })
    }

    /// A run that is cancelled can be repeated, because the copy and the topics skip what they
    /// have.
    async fn follow_log(
        &self,
        database: &SharedStore,
        start: Start,
        after: u64,
    ) -> Result<(), String> {
        let (history, state) = (self.registry.history(), &self.overlap.state);
        let row = database.read(codec::keys_from(Section::Headers, start, 0)).await?.pop();
        let header = row.and_then(|(_, row)| self.valid(codec::parse_header(&row)));
        let Some(header) = header else { return Ok(()) };
        if state.lock().relays.contains_key(&start) {
            state.lock().coverage = Some(header.coverage.clone());
        }
        let at = self.moment();
        let Some(items) = self.read_items(database, start, &header, after, at).await? else {
            state.lock().coverage = None;
            return Ok(());
        };
        let (upto, now) = (items.upto, self.clock.now());
        history.turn_on();
        // What an older instance has published before this node knew it is history.
        let is_new =
            start > history.start() || history.progress.lock().starts().any(|it| it == start);
        history.progress.lock().follow(
            start,
            if is_new { 0 } else { upto },
            header.coverage.clone(),
            now,
        );
        let generation = header.generation.max(self.listed_generation(start));
        self.adopt(Log::new(start), [&OTHER_INSTANCE.into(), &header.node], generation, now);
        let (mut new, mut has_yielded) = (Vec::new(), false);
        for (index, slice) in items.into_slices().enumerate() {
            if index > 0 {
                has_yielded = true;
                tokio::task::yield_now().await;
            }
            new.extend(slice.items.iter().filter(|_| is_new).cloned());
            self.extend_followed(start, slice);
        }
        if has_yielded && !is_new {
            // Clients may have read a part of the log.
            self.read_again();
        }
        self.registry.keys().set_durability(start, Durability { copied: upto, stored: Some(upto) });
        for item in new {
            self.deliver_followed(start, item).await;
            tokio::task::coop::consume_budget().await;
        }
        history.progress.lock().follow(start, upto, header.coverage, now);
        state.lock().logs.entry(start).and_modify(|read| *read = upto);
        Ok(())
    }

    fn extend_followed(&self, start: Start, items: Items) {
        let (history, storing) = (self.registry.history(), &self.storing);
        let rules = history.rules.read().now().clone();
        let first = items.items.iter().find_map(|item| match &item.content {
            Content::Batch(batch) => Some(batch.stamp()),
            Content::Evicted(_) | Content::Deletion(_) => None,
        });
        let (notes, mut copies) = (storing.notes.lock(), history.copies.lock());
        let Some(log) = copies.log_mut(start) else { return };
        // Each earlier deletion costs a pass, so skip them if the log has all these items already.
        let first = first.filter(|_| items.upto > log.upto());
        if storing.is_shared() {
            log.restore(items, &rules);
        } else {
            log.extend(items, &rules);
        }
        first.into_iter().for_each(|first| notes.apply_since(log, first));
    }

    /// Reports the messages up to this number that were evicted before this node read them.
    fn report_evicted(&self, start: Start, topic: &Topic, upto: u64) {
        if !self.registry.history().progress.lock().has(start, topic, upto) {
            self.registry.catch_up_to(start, topic, upto);
            let gap = Gap { topics: vec![topic.clone()], ..Gap::possible(None, GapReason::Link) };
            self.registry.push_gap(topic, &gap);
            self.links().report_gap_to_groups(topic);
        }
    }

    async fn deliver_followed(&self, start: Start, Item { before, last, content, .. }: Item) {
        match content {
            Content::Batch(batch) => {
                self.report_evicted(start, batch.topic(), before);
                if !self.registry.history().progress.lock().has(start, batch.topic(), last) {
                    self.registry.deliver(&Arc::new(batch.without_forms()), self.clock.now()).await;
                    // The log does not show which groups the other instance has served.
                    self.links().report_gap_to_groups(batch.topic());
                }
            }
            Content::Evicted(topic) => self.report_evicted(start, &topic, before),
            Content::Deletion(_) => {}
        }
    }
}
