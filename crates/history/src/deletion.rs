//! Deletes messages on all nodes.
//!
//! Each live node deletes from its own log, and from copies of starts that are not live. A deletion
//! is an entry of the log, so the copies of live starts follow in order. A node answers when its
//! keeper and the keeper's store have followed. So the messages don't come back if the node then
//! dies.
//!
//! If one message with a key is deleted, a second round takes the key to all nodes. They delete its
//! repeats, and publish no further one.

use std::collections::HashMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use waxwing_base::types::NodeName;
use waxwing_membership::MemberState;
use waxwing_pubsub::history::{DeletedCount, Deletion, SecondCopy, Stamp, Start};
use waxwing_pubsub::once::KeyUse;

use super::codec::{Call, Reply, ago};
use crate::HistoryService;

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

impl HistoryService {
    /// Announces the latest values first. Afterwards, the log may have no item for a deleted value,
    /// and other nodes would keep the value before it.
    ///
    /// Returns false if a copy here may be of an ended start, because its node has just returned.
    pub(super) async fn before_deletion(&self) -> bool {
        let is_sure = || {
            let (members, links) = (self.membership.members(), self.links());
            let held: Vec<_> =
                self.registry.history().copies.lock().held().filter(|it| !it.is_closed).collect();
            let mut origins = members
                .live_peers()
                .filter(|it| held.iter().any(|copy| *copy.node == *it.name.as_str()));
            origins.all(|member| links.start_of(member).is_some())
        };
        let prepare = async {
            if !is_sure() {
                self.links().sync().await;
            }
            if self.announce_latest().await && self.storing.flush().await {
                self.announce_latest().await;
            }
        };
        let _ = tokio::time::timeout(ANNOUNCE_MAX + self.membership.margin(), prepare).await;
        is_sure()
    }

    /// Deletes from the logs of this node.
    pub(super) async fn delete_here(&self, deletion: Deletion, stamp: Stamp) -> Reply {
        let (logs, key) = self.begin_deletion(deletion, stamp);
        let is_running = || logs.iter().any(|(_, count)| !count.is_final());
        while is_running() && self.registry.history().continue_passes() {
            tokio::task::yield_now().await;
        }
        let logs = Vec::from_iter(logs.iter().map(|(start, count)| (*start, count.get())));
        let messages = logs.last().map_or(0, |(_, of_own_log)| *of_own_log);
        Reply::Delete { messages, logs, key }
    }

    /// Returns the count of each log, with this node's own one last, and the deleted message's key.
    fn begin_deletion(
        &self,
        deletion: Deletion,
        stamp: Stamp,
    ) -> (Vec<(Start, DeletedCount)>, Option<KeyUse>) {
        self.clear_if_forgotten();
        // With this lock, no log is restored between the deletion and its note.
        let mut notes = self.storing.notes.lock();
        let history = self.registry.history();
        history.stamps.observe(stamp);
        let of_deleted = || self.registry.keys().of_deleted(deletion.message?);
        let key = deletion.key.or_else(|| history.key_of(&deletion));
        let key = key.or_else(|| self.registry.has_keys().then(of_deleted)?);
        self.keep_key(key);
        if self.storing.may_have_logs() || key.is_some() {
            notes.add(stamp, Deletion { key, ..deletion.clone() });
        }
        if !history.is_on() {
            return (Vec::new(), key);
        }
        self.close_ended_copies();
        let now = self.clock.now();
        let mut logs = history.copies.lock().delete(&deletion, now);
        logs.push((history.start(), self.registry.delete_kept(deletion, now)));
        self.copier.appended.notify_one();
        (logs, key)
    }

    /// Remembers the key of a deleted message.
    pub(super) fn keep_key(&self, key: Option<KeyUse>) {
        key.into_iter().for_each(|key| self.registry.keys().set_deleted(key, self.now_ms()));
    }

    /// Waits until the store and the copy of this node's log have followed all deletions so far.
    /// Returns false if that takes too long.
    pub(super) async fn deletions_are_durable(&self) -> bool {
        let history = self.registry.history();
        if !history.is_on() {
            return true;
        }
        let upto = history.own.lock().upto();
        let is_on_disks = !self.storing.topics().is_empty() && !self.storing.is_shared();
        let copied = async {
            let copied = tokio::time::timeout(self.copy_limit(), history.acks.acknowledged(upto));
            copied.await == Ok(true) && (!is_on_disks || self.until_keeper_has_stored().await)
        };
        let (copied, is_stored) = tokio::join!(copied, self.storing.flush());
        // A node can be without a keeper while its former one drains. The former keeper's copy
        // no longer receives the log's changes.
        let members = self.membership.members();
        let has_no_copy = history.acks.get() == SecondCopy::Alone
            && members.live_peers().all(|it| it.state == MemberState::Joining);
        is_stored && (copied || has_no_copy)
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

    /// Deletes messages on all nodes.
    pub fn delete(&self, deletion: Deletion) -> BoxFuture<'_, DeletionResult> {
        Box::pin(async move {
            self.until_restored().await;
            let (mut deleted, key) = self.delete_on_all(deletion.clone()).await;
            if key.is_some() {
                let (repeats, _) = self.delete_on_all(Deletion { key, ..deletion }).await;
                deleted.messages = deleted.messages.max(repeats.messages.min(1));
                deleted.missing.extend(repeats.missing);
            }
            deleted.missing.sort();
            deleted.missing.dedup();
            deleted
        })
    }

    /// Also returns the key of the one message that the deletion names.
    async fn delete_on_all(&self, deletion: Deletion) -> (DeletionResult, Option<KeyUse>) {
        let stamp = self.registry.history().stamps.take(self.now_ms(), 1);
        let call = Call::Delete(deletion.clone(), stamp);
        let here = async {
            let is_prepared = self.before_deletion().await;
            let reply = self.delete_here(deletion, stamp).await;
            (reply, self.deletions_are_durable().await && is_prepared)
        };
        let wait = ANSWER_MAX + self.membership.margin() * 3;
        let ((own, is_copied), replies) = tokio::join!(here, self.call_all(&call, wait));
        let mut deleted = DeletionResult {
            messages: 0,
            missing: self.uncertain_nodes(),
            stopped: self.disk_nodes_without(MemberState::is_live),
        };
        // A member that has returned meanwhile has received no call.
        let members = self.membership.members();
        let is_new = |name: &&NodeName| replies.iter().all(|(called, _)| called != *name);
        deleted.missing.extend(members.live_peers().map(|it| &it.name).filter(is_new).cloned());
        if !is_copied {
            deleted.missing.push(self.name.clone());
        }
        let (mut by_start, mut found) = (HashMap::<Start, u64>::new(), None);
        for (node, reply) in replies.into_iter().chain([(self.name.clone(), Ok(own))]) {
            let Ok(Reply::Delete { logs, key, .. }) = reply else {
                deleted.missing.push(node);
                continue;
            };
            found = found.or(key);
            for (start, messages) in logs {
                let most = by_start.entry(start).or_default();
                *most = messages.max(*most);
            }
        }
        deleted.messages = by_start.values().sum();
        (deleted, found)
    }
}
