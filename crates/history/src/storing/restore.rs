//! Reads the logs of earlier starts from the store.
//!
//! Invariants:
//!
//! - A copy in the memory of a peer comes first, because it also has the topics without `store`.
//!   It receives the stored messages behind its end if one of them may be confirmed. Otherwise they
//!   are dropped with their keys, so that a repeat reaches the clients that have passed them.
//! - A stored log replaces a copy of an earlier generation. If no peer has the copy that counts,
//!   this node restores its version even if that is outdated.
//! - Clients learn of a loss while a start of the roster has no log. A log with an invalid row is
//!   left out.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::task::coop::consume_budget;
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};
use waxwing_base::history_rules::{Coverage, Keep};
use waxwing_base::types::{NodeName, Time};
use waxwing_pubsub::history::copies::{Cursor, Part};
use waxwing_pubsub::history::log::{Content, Items};
use waxwing_pubsub::history::{Log, LogPart, OTHER_INSTANCE, SecondCopy, Start};
use waxwing_pubsub::once::{Durability, KeyUse};
use waxwing_runtime::log;
use waxwing_store::{Changes, Section, SharedStore};

use super::ERROR_PAUSE;
use super::codec::{self, Header, Moment, StoreNotes};
use super::roster::ListedStart;
use crate::HistoryService;
use crate::catch_up::RETRY;
use crate::convert::CodecError;
use crate::copier::PART_BYTES;
use crate::learning::PeerLogs;
use crate::peers::is_live;

/// How long a node waits for each step of peers that have started with it.
const PEERS_WAIT: Duration = Duration::from_secs(5);

/// The highest number that a message id can have.
const LAST_NUMBER: u64 = (1 << 40) - 1;

/// The last numbers of the logs that end where their copies end.
type Ends = BTreeMap<Start, u64>;

/// The end of a copy that has all confirmed messages of this node's former log.
fn confirmed_end(peers: &PeerLogs, start: Start, header: &Header) -> Option<u64> {
    let (heard, held) = peers.counting(start);
    let end = held?.1.upto;
    (header.alone? <= end && header.generation <= heard).then_some(end)
}

impl HistoryService {
    /// Returns when the logs are in memory. Clients wait only for the first attempt.
    pub(super) async fn restore(&self, store: &SharedStore) {
        let storing = &self.storing;
        while !storing.stage.borrow().is_restored {
            let result = self.try_restore(store).await;
            storing.stage.send_modify(|stage| stage.is_open = true);
            if let Err(error) = result {
                storing.fail(error);
                sleep(ERROR_PAUSE).await;
            }
        }
        storing.acks.set(SecondCopy::Incomplete);
    }

    async fn try_restore(&self, store: &SharedStore) -> Result<(), String> {
        let storing = &self.storing;
        let headers = self.read_headers(store).await?;
        self.read_last_run(store).await?;
        self.follow_clock();
        self.read_notes(store, Section::Notes.all()).await?;
        self.read_deletions(store, 0).await?;
        storing.stage.send_modify(|stage| stage.has_read_notes = true);
        if !store.is_shared() {
            storing.headers.lock().extend(headers.iter().map(|(start, _)| (*start, None)));
        }
        if !headers.is_empty() {
            storing.until(|stage| stage.is_connected).await;
            self.registry.history().turn_on();
            self.until_peers(|notes| notes.is_read).await;
            // The markers show which starts of the peers have ended.
            self.links().sync().await;
            // A keeper's stored copy can end before or after the log. It only continues the log.
            let (own, copies): (Vec<_>, Vec<_>) =
                headers.iter().cloned().partition(|(_, header)| header.ended_ms.is_none());
            let ends = self.restore_logs(store, &own).await?;
            self.restore_keys(store, &ends).await?;
            storing.stage.send_modify(|stage| stage.has_own_logs = true);
            self.until_peers(|notes| notes.has_own_logs).await;
            self.restore_logs(store, &copies).await?;
            let rules = storing.rules.lock().0.clone();
            self.expire_logs(rules.longest_age().unwrap_or(Keep::MAX.age)).await;
            self.registry.history().progress.lock().set_ages(rules, self.clock.now());
        }
        let listed = storing.notes.lock().roster().take_needed();
        storing.stage.send_modify(|stage| stage.is_restored = true);
        if !headers.is_empty() {
            self.until_peers(|notes| notes.is_restored).await;
            self.find_listed(listed).await;
        }
        Ok(())
    }

    pub(super) async fn read_headers(
        &self,
        store: &SharedStore,
    ) -> Result<Vec<(Start, Header)>, String> {
        let parse = |(key, row): (Vec<u8>, Vec<u8>)| {
            Some((
                self.valid(codec::parse_row_key(&key))?.0,
                self.valid(codec::parse_header(&row))?,
            ))
        };
        Ok(store.read(Section::Headers.all()).await?.into_iter().filter_map(parse).collect())
    }

    /// Restores the logs that this node has left to peers which no longer have them. The writer
    /// calls this before it removes their rows.
    pub(super) async fn restore_abandoned(&self, store: &SharedStore) -> Result<(), String> {
        let mut headers = self.read_headers(store).await?;
        headers.retain(|(start, _)| {
            self.storing.headers.lock().get(start) == Some(&None)
                && self.registry.history().copies.lock().log(*start).is_none()
        });
        self.restore_logs(store, &headers).await.map(drop)
    }

    /// Notes the starts of which no live node has the log or the copy that counts.
    async fn find_listed(&self, listed: Vec<ListedStart>) {
        let peers = self.peer_logs(listed.iter().map(|it| it.start).collect(), is_live).await;
        for ListedStart { start, node, ended_ms, generation } in listed {
            let counts = |(holder, log): &(NodeName, LogPart)| {
                let is_current = log.generation.is_none_or(|it| it >= generation);
                log.start == start && (is_current || *holder.as_str() == *node)
            };
            // A node's own log has all its stored messages, whatever copies others have had.
            let is_own =
                node == self.node && self.registry.history().copies.lock().log(start).is_some();
            if !is_own && !peers.logs.iter().any(counts) {
                let at = self.moment();
                let ended_at = ended_ms.map_or(at.now, |ms| at.time_of(ms));
                self.set_missing(start, &node, generation, ended_at);
            }
        }
    }

    async fn until_peers(&self, is_enough: fn(&StoreNotes) -> bool) {
        let mut done = BTreeSet::new();
        let all = async {
            loop {
                let (peers, has_all) = self.request_notes(&done, |_, notes| is_enough(notes)).await;
                if has_all {
                    return;
                }
                done.extend(peers);
                sleep(RETRY).await;
            }
        };
        let _ = timeout(PEERS_WAIT, all).await;
    }

    /// Reports an invalid row in the log and in the status.
    pub(crate) fn valid<T>(&self, parsed: Result<T, CodecError>) -> Option<T> {
        let report = |error: &CodecError| {
            if self.storing.damage.set(format!("a row is invalid: {error}")).is_ok() {
                log::error!(%error, "skipped stored history that has an invalid row");
            }
        };
        parsed.inspect_err(report).ok()
    }

    /// Also removes the items and keys behind the `ends` of logs from the store.
    async fn restore_keys(&self, store: &SharedStore, ends: &Ends) -> Result<(), String> {
        let tail = |(start, end): (&Start, &u64)| codec::keys_from(Section::Items, *start, end + 1);
        let mut changes = Changes { cleared: ends.iter().map(tail).collect(), rows: Vec::new() };
        for (key, row) in store.read(Section::OnceKeys.all()).await? {
            consume_budget().await;
            let mut all = self.valid(codec::parse_once_keys(&row)).unwrap_or_default();
            let is_dropped =
                |(_, it): &mut (_, KeyUse)| ends.get(&it.start).is_some_and(|end| it.first > *end);
            if let Some((_, dropped)) = all.extract_if(.., is_dropped).last() {
                changes.rows.push((key, Some(codec::once_keys(dropped.start, &all))));
            }
            let (mut keys, now_ms) = (self.registry.keys(), self.now_ms());
            for (namespace, used) in all {
                keys.learn(&namespace, used, now_ms);
                keys.set_durability(
                    used.start,
                    Durability { copied: used.first, stored: Some(used.first) },
                );
            }
        }
        if changes.is_empty() {
            return Ok(());
        }
        match store.write(Arc::new(changes.clone())).await {
            Err(_) if store.is_full() => store.shrink(changes).await,
            written => written,
        }
    }

    async fn restore_logs(
        &self,
        store: &SharedStore,
        headers: &[(Start, Header)],
    ) -> Result<Ends, String> {
        let peers =
            self.peer_logs(headers.iter().map(|(start, _)| *start).collect(), is_live).await;
        let mut ends = Ends::new();
        for (start, header) in headers {
            match confirmed_end(&peers, *start, header).filter(|_| !store.is_shared()) {
                Some(end) => _ = ends.insert(*start, end),
                None => self.restore_log(store, *start, header, &peers).await?,
            }
        }
        Ok(ends)
    }

    async fn restore_log(
        &self,
        store: &SharedStore,
        start: Start,
        header: &Header,
        peers: &PeerLogs,
    ) -> Result<(), String> {
        let storing = &self.storing;
        let (heard, held) = peers.counting(start);
        // The peers have missed a change of the keeper, so their copy can lack confirmed messages.
        let held = held.filter(|_| header.generation <= heard);
        let is_copy = header.ended_ms.is_some();
        let is_useless = if store.is_shared() {
            // The node with the later copy writes to the same rows.
            is_copy && header.generation < heard && held.is_none()
        } else {
            // The start may run without an answer. Generation 0 is a copy's first write.
            let live = self.live_origins();
            let is_over =
                self.registry.history().progress.lock().is_over(start, &header.node, &live);
            is_copy && (!is_over || header.generation == 0)
        };
        if is_useless || peers.has_running(start) {
            return Ok(());
        }
        let node = if store.is_shared() { OTHER_INSTANCE.into() } else { header.node.clone() };
        let after = held.map_or(0, |(_, log)| log.upto);
        let (downtime, at) = (self.downtime(), self.moment());
        let at = Moment { now: at.now + downtime.length, ..at };
        let Some(mut items) = self.read_items(store, start, header, after, at).await? else {
            return Ok(());
        };
        if held.is_some() {
            if items.upto == after {
                return Ok(());
            }
            // If a deletion emptied a topic in the tail, the peer would evict its earlier messages.
            items = self.read_items(store, start, header, 0, at).await?.unwrap_or(items);
        }
        if store.is_behind() && header.ended_ms.is_none() && held.is_none() {
            // Any topic may have had later messages.
            (items.floor, items.upto) = (LAST_NUMBER, LAST_NUMBER);
        }
        let (mut log, upto) = (Log::new(start), items.upto);
        log.set_limits(self.log_limits());
        let rules = storing.rules.lock().0.clone();
        for (index, slice) in items.into_slices().enumerate() {
            if index > 0 {
                yield_now().await;
            }
            log.restore(slice, &rules);
        }
        log.set_downtime(downtime);
        // The header of a running start's copy has the time of the last write.
        let listed = storing.notes.lock().roster().get(start).map(|it| it.ended_ms);
        let ended_ms = listed.filter(|_| header.is_incomplete).unwrap_or(header.ended_ms);
        let at = self.moment();
        let ended_at = ended_ms.map_or(at.now, |ms| at.time_of(ms));
        let heard = heard.max(self.listed_generation(start));
        let generation = match held {
            Some(_) => heard + 1,
            None if is_copy => header.generation,
            None => heard.max(header.generation),
        };
        let has_lag = store.is_shared() || header.is_incomplete;
        if let Some((holder, _)) = held {
            storing.notes.lock().apply(&mut log, has_lag);
            while log.continue_passes() {
                yield_now().await;
            }
            self.send_tail(holder, &log, after, generation).await?;
        } else {
            let notes = storing.notes.lock();
            notes.apply(&mut log, has_lag);
            self.adopt(log, [&node, &header.node], generation, ended_at);
            drop(notes);
            let counting = heard.max(header.generation + u64::from(header.is_incomplete));
            self.registry.history().copies.lock().hear(start, counting);
            storing.headers.lock().insert(start, Some(header.clone()));
            if store.is_shared() && header.ended_ms.is_none() {
                self.overlap.follow(start, upto);
            }
        }
        self.announce_log_of(start, node, (upto, generation), ended_at).await;
        Ok(())
    }

    /// The stored items after a number. `None` if a row is invalid.
    pub(crate) async fn read_items(
        &self,
        store: &SharedStore,
        start: Start,
        header: &Header,
        after: u64,
        at: Moment,
    ) -> Result<Option<Items>, String> {
        let rows = store.read(codec::keys_from(Section::Items, start, after + 1)).await?;
        let node = if store.is_shared() { OTHER_INSTANCE.into() } else { header.node.clone() };
        let mut items = Vec::with_capacity(rows.len());
        for (_, row) in rows {
            let item = codec::parse_item(row, start, &node, &self.hasher, at);
            let Some(item) = self.valid(item) else { return Ok(None) };
            let stamp =
                if let Content::Batch(it) = &item.content { it.stamp() } else { item.highest };
            self.registry.history().stamps.observe(stamp.max(item.highest));
            items.push(item);
            consume_budget().await;
        }
        let upto = items.last().map_or(after, |item| item.last).max(header.floor);
        let Header { floor, has_lost_values, .. } = *header;
        Ok(Some(Items { items, upto, floor, has_lost_values, coverage: header.coverage.clone() }))
    }

    pub(crate) fn adopt(&self, log: Log, node: [&Arc<str>; 2], generation: u64, ended_at: Time) {
        let noticed = self.notice();
        self.registry.history().copies.lock().adopt(log, node, generation, ended_at, noticed);
    }

    /// Continues a peer's copy, which then has this generation.
    async fn send_tail(
        &self,
        holder: &NodeName,
        log: &Log,
        after: u64,
        generation: u64,
    ) -> Result<(), String> {
        // With this node's name, the holder could mistake the start for a live one.
        let (mut cursor, node) = (Cursor::at(after), OTHER_INSTANCE.into());
        while !cursor.has_all {
            let mut part = cursor.part(log, PART_BYTES, self.clock.now());
            part.items.coverage = Coverage::default();
            let part = Part { generation: cursor.has_all.then_some(generation), ..part };
            let sent = self.send_part(holder, log.start(), &node, part, None).await;
            cursor.upto =
                sent.map_err(|error| format!("cannot send a log to {holder}: {error}"))?;
        }
        Ok(())
    }
}
