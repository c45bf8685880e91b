//! Reads the logs of earlier starts from the store.
//!
//! Invariants:
//!
//! - A copy in the memory of a peer comes first, because it also has the topics without `store`.
//!   It receives the stored messages behind its end if one of them may be confirmed. Otherwise they
//!   are dropped with their keys, so that a repeat reaches the clients that have passed them.
//! - A stored log replaces a copy of an earlier generation.
//! - Clients learn of a loss while a start of the roster has no log. A log with an invalid row is
//!   left out.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::task::coop::consume_budget;
use tokio::time::{sleep, timeout};
use waxwing_base::history_rules::{Coverage, Keep};
use waxwing_base::types::{NodeName, Time};
use waxwing_pubsub::history::copies::{Cursor, Part};
use waxwing_pubsub::history::log::{Content, Items};
use waxwing_pubsub::history::{Log, LogPart, OTHER_INSTANCE, SecondCopy, Start, StartInfo};
use waxwing_pubsub::once::{Durability, KeyUse};
use waxwing_pubsub::{Gap, GapReason};
use waxwing_runtime::log;
use waxwing_store::{Changes, Section, SharedStore};

use super::ERROR_PAUSE;
use super::codec::{self, Header, Moment, StoreNotes};
use super::roster::ListedStart;
use crate::HistoryService;
use crate::catch_up::RETRY;
use crate::codec::{Call, Read, Reply};
use crate::convert::CodecError;
use crate::copier::PART_BYTES;

/// How long a node waits for each step of peers that have started with it.
const PEERS_WAIT: Duration = Duration::from_secs(5);

/// The highest number that a message id can have.
const LAST_NUMBER: u64 = (1 << 40) - 1;

/// What the peers have of the stored logs.
#[derive(Debug, Default)]
struct PeerLogs {
    logs: Vec<(NodeName, LogPart)>,
    heard: HashMap<Start, StartInfo>,
}

/// The last numbers of the logs that end where their copies end.
type Ends = BTreeMap<Start, u64>;

impl PeerLogs {
    /// The highest generation that a peer knows, and the longest copy that has it.
    fn counting(&self, start: Start) -> (u64, Option<&(NodeName, LogPart)>) {
        let heard = self.heard.get(&start).map_or(0, |it| it.generation);
        let copies =
            self.logs.iter().filter(|(_, it)| it.start == start && it.generation == Some(heard));
        (heard, copies.max_by_key(|(_, it)| it.upto))
    }

    /// The end of a copy that has all confirmed messages of this node's former log.
    fn confirmed_end(&self, start: Start, header: &Header) -> Option<u64> {
        let (heard, held) = self.counting(start);
        let end = held?.1.upto;
        (header.alone? <= end && header.generation <= heard).then_some(end)
    }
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
        let parse = |(key, row): (Vec<u8>, Vec<u8>)| {
            Some((
                self.valid(codec::parse_row_key(&key))?.0,
                self.valid(codec::parse_header(&row))?,
            ))
        };
        let headers: Vec<_> =
            store.read(Section::Headers.all()).await?.into_iter().filter_map(parse).collect();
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
            let ends =
                self.restore_logs(store, &headers, |header| header.ended_ms.is_none()).await?;
            self.restore_keys(store, &ends).await?;
            storing.stage.send_modify(|stage| stage.has_own_logs = true);
            self.until_peers(|notes| notes.has_own_logs).await;
            self.restore_logs(store, &headers, |header| header.ended_ms.is_some()).await?;
            let rules = storing.rules.lock().0.clone();
            self.expire_logs(rules.ages().map_or(Keep::MAX.age, |(_, longest)| longest)).await;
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

    /// Notes the starts of which no live node has the log or the copy that counts.
    async fn find_listed(&self, listed: Vec<ListedStart>) {
        let peers = self.peer_logs(listed.iter().map(|it| it.start).collect()).await;
        for ListedStart { start, node, ended_ms, generation } in listed {
            let counts = |(holder, log): &(NodeName, LogPart)| {
                let is_current = log.generation.is_none_or(|it| it >= generation);
                log.start == start && (is_current || *holder.as_str() == *node)
            };
            // A node's own log has all its stored messages, whatever copies others have had.
            let is_own =
                node == self.node && self.registry.history().copies.lock().log(start).is_some();
            if !is_own && !peers.logs.iter().any(counts) {
                let at = Moment::of(self.clock);
                let ended_at = ended_ms.map_or(at.now, |ms| at.time_of(ms));
                self.set_missing(start, &node, generation, ended_at);
            }
        }
    }

    async fn peer_logs(&self, ended: Vec<Start>) -> PeerLogs {
        let call = Call::Read(Read { topics: self.any_topic(), ended, bytes_max: 1 });
        let mut all = PeerLogs::default();
        for (peer, reply) in self.call_all(&call, self.answer_limit()).await {
            if let Ok(Reply::Read { topics, heard }) = reply {
                all.logs.extend(topics.into_iter().flatten().map(|log| (peer.clone(), log)));
                heard.into_iter().for_each(|heard| heard.add_to(&mut all.heard));
            }
        }
        all
    }

    async fn until_peers(&self, is_enough: fn(&StoreNotes) -> bool) {
        let mut done = BTreeSet::new();
        let all = async {
            while !self.request_notes(&mut done, is_enough).await {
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
            let (mut keys, now_ms) = (self.registry.keys(), self.clock.unix_ms());
            for (namespace, used) in all {
                keys.learn(&namespace, used, now_ms);
                keys.set_durability(
                    used.start,
                    Durability { copied: used.first, stored: Some(used.first) },
                );
            }
        }
        if changes.is_empty() { Ok(()) } else { store.write(Arc::new(changes)).await }
    }

    async fn restore_logs(
        &self,
        store: &SharedStore,
        headers: &[(Start, Header)],
        is_selected: fn(&Header) -> bool,
    ) -> Result<Ends, String> {
        let selected: Vec<_> = headers.iter().filter(|(_, header)| is_selected(header)).collect();
        let peers = self.peer_logs(selected.iter().map(|(start, _)| *start).collect()).await;
        let mut ends = Ends::new();
        for (start, header) in selected {
            match peers.confirmed_end(*start, header).filter(|_| !store.is_shared()) {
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
        let is_live =
            peers.logs.iter().any(|(_, log)| log.start == start && log.generation.is_none());
        let is_outdated = header.ended_ms.is_some() && header.generation < heard;
        if is_live || is_outdated && held.is_none() {
            return Ok(());
        }
        let node = if store.is_shared() { OTHER_INSTANCE.into() } else { header.node.clone() };
        let after = held.map_or(0, |(_, log)| log.upto);
        let Some(mut items) = self.read_items(store, start, header, after).await? else {
            return Ok(());
        };
        if held.is_some() {
            if items.upto == after {
                return Ok(());
            }
            // If a deletion emptied a topic in the tail, the peer would evict its earlier messages.
            items = self.read_items(store, start, header, 0).await?.unwrap_or(items);
        }
        if store.is_behind() && header.ended_ms.is_none() && held.is_none() {
            // Any topic may have had later messages.
            (items.floor, items.upto) = (LAST_NUMBER, LAST_NUMBER);
        }
        let (mut log, upto, at) = (Log::new(start), items.upto, Moment::of(self.clock));
        log.set_limits(self.log_limits());
        let rules = storing.rules.lock().0.clone();
        log.restore(items, &rules);
        let ended_at = header.ended_ms.map_or(at.now, |ms| at.time_of(ms));
        let generation = if held.is_some() { heard + 1 } else { heard.max(header.generation) };
        if let Some((holder, _)) = held {
            storing.notes.lock().apply(&mut log, store.is_shared());
            self.send_tail(holder, &log, after, generation).await?;
        } else {
            let notes = storing.notes.lock();
            notes.apply(&mut log, store.is_shared());
            self.adopt(log, [&node, &header.node], generation, ended_at);
            drop(notes);
            storing.headers.lock().insert(start, Some(header.clone()));
            if store.is_shared() && header.ended_ms.is_none() {
                self.overlap.follow(start, upto);
            }
        }
        let generation = Some(generation);
        self.on_restored(start, &node, upto, ended_at, generation);
        let call = Call::Restored { start, node, upto, ended_at, generation };
        self.call_all(&call, self.answer_limit()).await;
        Ok(())
    }

    /// The stored items after a number. `None` if a row is invalid.
    pub(crate) async fn read_items(
        &self,
        store: &SharedStore,
        start: Start,
        header: &Header,
        after: u64,
    ) -> Result<Option<Items>, String> {
        let rows = store.read(codec::keys_from(Section::Items, start, after + 1)).await?;
        let node = if store.is_shared() { OTHER_INSTANCE.into() } else { header.node.clone() };
        let (mut items, at) = (Vec::with_capacity(rows.len()), Moment::of(self.clock));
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

    pub(crate) fn on_restored(
        &self,
        start: Start,
        node: &Arc<str>,
        upto: u64,
        ended_at: Time,
        generation: Option<u64>,
    ) {
        let history = self.registry.history();
        history.turn_on();
        if start == history.start() {
            return;
        }
        history.copies.lock().set_found(start, generation);
        // The restored messages have missed the stamps that supersede them.
        self.latest.begin_again();
        let ages = self.storing.rules.lock().0.ages();
        if ages.is_some_and(|(_, longest)| self.clock.now().since(ended_at) < longest) {
            history.copies.lock().set_elsewhere(start, node, ended_at);
        }
        if !self.knows_all_starts() && !self.storing.stage.borrow().is_open {
            // No subscriber has a position yet.
            return history.progress.lock().learn(start, node, upto, ended_at);
        }
        self.subscribers.needs_marks.store(true, Ordering::Relaxed);
        // An unread end lacks the topics without `store`.
        if history.progress.lock().learn_restored(start, node, upto, ended_at) {
            self.links()
                .report_lost_history(&Gap::possible(Some(node.clone()), GapReason::MemberLost));
        }
        self.read_again();
        self.note_doubt();
    }
}
