//! Deletes messages on all nodes.
//!
//! Each live node deletes from its own log, and from copies of starts that are not live. A deletion
//! is an entry of the log, so the copies of live starts follow in order. A node answers when its
//! keeper has followed. So the messages don't come back if the node then dies.

use std::collections::HashMap;
use std::time::Duration;

use waxwing_base::types::NodeName;
use waxwing_pubsub::history::{Deletion, SecondCopy, Stamp, Start};

use super::super::{Router, RouterHandle};
use super::codec::{Call, Reply, ago};

/// How long a node may take. Before it answers, it waits for `ANNOUNCE_MAX` and for its keeper.
const ANSWER_MAX: Duration = Duration::from_secs(3);
/// How long a node announces its latest values before it deletes.
const ANNOUNCE_MAX: Duration = Duration::from_millis(500);
/// All nodes notice the end of another one within this time.
const NOTICE_MAX: Duration = Duration::from_secs(5);

/// The result of a deletion.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeletionResult {
    /// Messages that live nodes had. Each counts once, although two nodes had it.
    pub messages: u64,
    /// Nodes that have not confirmed the deletion, silent ones that may come back, and nodes that
    /// have just ended. These nodes, or copies of their logs, may still have the messages.
    pub missing: Vec<NodeName>,
    /// Stopped nodes whose disks may have the messages until their next start.
    pub stopped: Vec<NodeName>,
}

impl Router {
    /// Announces the latest values first. Afterwards, the log may have no item for a deleted value,
    /// and other nodes would keep the value before it.
    pub(super) async fn before_deletion(&self) {
        let _ =
            tokio::time::timeout(ANNOUNCE_MAX + self.membership.margin(), self.announce_latest())
                .await;
    }

    /// Deletes from the logs of this node.
    pub(super) fn delete_here(&self, deletion: Deletion, stamp: Stamp) -> Reply {
        // With this lock, no log is restored between the deletion and its note.
        let mut notes = self.history.storing.notes.lock();
        let stamps = &self.registry.history().stamps;
        let stamp = stamp.non_zero().unwrap_or_else(|| stamps.take(self.clock.unix_ms(), 1));
        stamps.observe(stamp);
        if self.history.storing.may_have_logs() {
            notes.add(stamp, deletion.clone());
        }
        let history = self.registry.history();
        if !history.is_on() {
            return Reply::Delete { messages: 0, logs: Vec::new() };
        }
        self.close_ended_copies();
        let now = self.clock.now();
        let mut logs = history.copies.lock().delete(&deletion, now);
        let messages = self.registry.delete_kept(deletion, now);
        logs.push((history.start(), messages));
        self.history.copier.appended.notify_one();
        Reply::Delete { messages, logs }
    }

    /// Waits until the store and the copy of this node's log have followed all deletions so far.
    /// Returns false if that takes too long.
    pub(super) async fn deletions_are_durable(&self) -> bool {
        let history = self.registry.history();
        if !history.is_on() {
            return true;
        }
        let upto = history.own.lock().upto();
        let copied = tokio::time::timeout(self.copy_limit(), history.acks.acknowledged(upto));
        let (copied, is_stored) = tokio::join!(copied, self.history.storing.flush());
        is_stored && (copied.unwrap_or_default() || history.acks.get() == SecondCopy::Alone)
    }

    /// Members that are silent, and may come back with their logs. Also nodes that have just ended:
    /// another node may not have noticed it, and then does not delete from its copy.
    fn uncertain_nodes(&self) -> Vec<NodeName> {
        let since = ago(self.clock.now(), NOTICE_MAX + self.membership.margin());
        let ended: Vec<NodeName> = {
            let copies = self.registry.history().copies.lock();
            copies.ended_since(since).filter_map(|node| NodeName::parse(node).ok()).collect()
        };
        self.silent_members().into_iter().chain(ended).collect()
    }
}

impl RouterHandle {
    /// Deletes messages on all nodes.
    pub async fn delete_history(&self, deletion: Deletion) -> DeletionResult {
        let router = &self.0;
        router.until_restored().await;
        let stamp = router.registry.history().stamps.take(router.clock.unix_ms(), 1);
        let call = Call::Delete(deletion.clone(), stamp);
        let here = async {
            router.before_deletion().await;
            let reply = router.delete_here(deletion, stamp);
            (reply, router.deletions_are_durable().await)
        };
        let wait = ANSWER_MAX + router.membership.margin() * 3;
        let ((own, is_copied), replies) = tokio::join!(here, router.call_all(&call, wait));
        let mut deleted = DeletionResult {
            messages: 0,
            missing: router.uncertain_nodes(),
            stopped: router.stopped_disk_nodes(),
        };
        if !is_copied {
            deleted.missing.push(router.config.name.clone());
        }
        let mut by_start = HashMap::<Start, u64>::new();
        for (node, reply) in replies.into_iter().chain([(router.config.name.clone(), Ok(own))]) {
            match reply {
                Ok(Reply::Delete { messages, logs }) if logs.is_empty() => {
                    deleted.messages += messages;
                }
                Ok(Reply::Delete { logs, .. }) => {
                    for (start, messages) in logs {
                        let most = by_start.entry(start).or_default();
                        *most = messages.max(*most);
                    }
                }
                Ok(_) | Err(_) => deleted.missing.push(node),
            }
        }
        deleted.messages += by_start.values().sum::<u64>();
        deleted.missing.sort();
        deleted.missing.dedup();
        deleted
    }
}
