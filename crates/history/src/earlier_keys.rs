//! Teaches this node the idempotency keys that a read does not list.
//!
//! A client that returns has messages that this node has never seen, and must not receive their
//! repeats. A read lists the keys of the last 200 messages of each log. This node requests the
//! other keys of the last 5 minutes once, for all readers of the topic.
//!
//! Invariant: a read with a position is answered only after the keys of all its logs are known.

use std::collections::HashMap;

use parking_lot::Mutex;
use waxwing_base::shrink::shrink_map;
use waxwing_base::slices::SLICE;
use waxwing_base::types::{NodeName, Topic};
use waxwing_pubsub::history::{LogPart, Start};
use waxwing_pubsub::once::WINDOW_MS;

use super::codec::{Call, Reply};
use crate::HistoryService;

/// The log of a start on one node, and a topic.
type Source = (NodeName, Start, Topic);

/// Up to which number this node has the keys of each source, and since when.
#[derive(Debug, Default)]
pub(super) struct LearnedKeys(Mutex<HashMap<Source, (u64, u64)>>);

impl LearnedKeys {
    /// Forgets the sources whose learned keys are all too old.
    pub(super) fn expire(&self, now_ms: u64) {
        let mut all = self.0.lock();
        all.retain(|_, (_, learned_ms)| learned_ms.abs_diff(now_ms) < WINDOW_MS);
        shrink_map(&mut all);
    }
}

impl HistoryService {
    /// Learns the keys that the node's answer does not list. Returns false if the node has not sent
    /// them.
    pub(super) async fn learn_unlisted(
        &self,
        node: &NodeName,
        topic: &Topic,
        parts: &[LogPart],
    ) -> bool {
        for LogPart { start, items, .. } in parts.iter().filter(|it| it.items.unlisted_upto > 0) {
            let source = (node.clone(), *start, topic.clone());
            let learned = self.learned_keys.0.lock().get(&source).map_or(0, |(upto, _)| *upto);
            if learned >= items.unlisted_upto {
                continue;
            }
            // `learn_keys` skips later messages, because they arrive by themselves.
            let Some(arrived) = self.registry.position(topic).get(*start) else { continue };
            let Some(upto) = self.learn_from(&source, learned).await else { return false };
            self.learned_keys.0.lock().insert(source, (upto.min(arrived), self.now_ms()));
        }
        true
    }

    /// Learns the keys after a number. Returns the end of the log.
    async fn learn_from(&self, (node, start, topic): &Source, mut after: u64) -> Option<u64> {
        loop {
            let now_ms = self.now_ms();
            let from_ms = now_ms.saturating_sub(WINDOW_MS);
            let call = Call::TopicKeys { topic: topic.clone(), start: *start, after, from_ms };
            let reply = if *node == self.name {
                self.answer_call(node, call)
            } else {
                self.call_if_healthy(node, &call).await.ok()?
            };
            let Reply::TopicKeys(_, page) = reply else { return None };
            for keys in page.keys.chunks(SLICE) {
                self.registry.learn_keys(topic, keys, now_ms);
                tokio::task::yield_now().await;
            }
            if !page.more || page.upto <= after {
                return Some(page.upto);
            }
            after = page.upto;
        }
    }

    /// Adds the unlisted keys that matter to a read: those of its messages, and those that have
    /// been repeated. A repeat can wait in a mailbox for the read.
    pub(super) fn list_repeated(&self, topic: &Topic, parts: &mut [LogPart]) {
        if parts.iter().all(|part| part.items.unlisted_upto == 0) {
            return;
        }
        let keys = self.registry.keys();
        let read = parts.iter().flat_map(|part| &part.items.batches).filter_map(|it| it.key_use());
        let known = read.filter_map(|used| keys.get(topic.namespace(), used.key, used.time_ms));
        let uses = Vec::from_iter(known.map(|seen| seen.used).chain(keys.repeated(topic)));
        drop(keys);
        for LogPart { start, items, .. } in parts {
            let unlisted =
                uses.iter().filter(|it| it.start == *start && it.first <= items.unlisted_upto);
            items.keys.extend(unlisted);
        }
    }
}
