//! Deletes messages on all nodes.
//!
//! Each live node deletes from its own log, and from copies of starts that are not live. A deletion
//! is an entry of the log, so the copies of live starts follow in order. A node answers when its
//! keeper has followed. So the messages don't come back if the node then dies.

use std::time::Duration;

use waxwing_base::sort::sort;

use super::super::{Router, RouterHandle};
use super::COPY_MAX;
use super::codec::{Call, Reply, ago};
use crate::link::CallError;
use crate::membership::MemberState;
use crate::pubsub::history::{Deletion, SecondCopy};
use crate::types::NodeName;

/// How long a node may take. Before it answers, it waits for its keeper.
const ANSWER_MAX: Duration = Duration::from_secs(3);
/// All nodes notice the end of another one within this time.
const NOTICE_MAX: Duration = Duration::from_secs(5);

/// The result of a deletion.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeletionResult {
    /// Messages that were in the logs of live nodes.
    pub messages: u64,
    /// Nodes that have not confirmed the deletion, silent ones that may come back, and nodes that
    /// have just ended. These nodes, or copies of their logs, may still have the messages.
    pub missing: Vec<NodeName>,
}

impl Router {
    /// Deletes from the logs of this node. Returns how many messages its own log had.
    pub(super) fn delete_here(&self, deletion: Deletion) -> u64 {
        let history = self.registry.history();
        if !history.is_on() {
            return 0;
        }
        self.close_ended_copies();
        let now = self.clock.now();
        history.copies.lock().delete(&deletion, now);
        let deleted = self.registry.delete_kept(deletion, now);
        self.history.copier.appended.notify_one();
        deleted
    }

    /// Waits until the copy of this node's log has followed all deletions so far. Returns false if
    /// that takes too long.
    pub(super) async fn deletions_are_copied(&self) -> bool {
        let history = self.registry.history();
        if !history.is_on() {
            return true;
        }
        let upto = history.own.lock().upto();
        let copied = tokio::time::timeout(COPY_MAX, history.acks.acknowledged(upto)).await;
        copied.unwrap_or_default() || history.acks.get() == SecondCopy::Alone
    }

    /// Members that are silent, and may come back with their logs. Also nodes that have just ended:
    /// another node may not have noticed it, and then does not delete from its copy.
    fn uncertain_nodes(&self) -> Vec<NodeName> {
        let since = ago(self.clock.now(), NOTICE_MAX);
        let ended: Vec<NodeName> = {
            let copies = self.registry.history().copies.lock();
            copies.ended_since(since).filter_map(|node| NodeName::parse(node).ok()).collect()
        };
        let members = self.membership.members();
        let silent = members.iter().filter(|member| member.state == MemberState::Down);
        let silent = silent.filter(|member| !self.membership.confirmed_dead(&member.replica()));
        silent.map(|member| member.name.clone()).chain(ended).collect()
    }
}

impl RouterHandle {
    /// Deletes messages on all nodes.
    pub async fn delete_history(&self, deletion: Deletion) -> DeletionResult {
        let router = &self.0;
        let call = Call::Delete(deletion.clone());
        let here = async {
            let messages = router.delete_here(deletion);
            (messages, router.deletions_are_copied().await)
        };
        let ((messages, is_copied), replies) =
            tokio::join!(here, router.call_all(&call, ANSWER_MAX));
        let mut deleted = DeletionResult { messages, missing: router.uncertain_nodes() };
        if !is_copied {
            deleted.missing.push(router.config.name.clone());
        }
        for (node, reply) in replies {
            match reply {
                Ok(Reply::Delete { messages }) => deleted.messages += messages,
                // The node's version has no logs.
                Err(CallError::Unsupported) => {}
                Ok(_) | Err(_) => deleted.missing.push(node),
            }
        }
        sort(&mut deleted.missing);
        deleted.missing.dedup();
        deleted
    }
}
