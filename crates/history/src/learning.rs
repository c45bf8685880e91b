//! Finds the logs of other nodes after this node has started.
//!
//! Positions need all starts. If one is missing, a client gets all of its messages again on the
//! next node. So joins wait until this node knows every member's log, and the starts that have
//! ended.

use std::collections::HashMap;
use std::time::Duration;

use waxwing_base::types::{Namespace, Topic};
use waxwing_pubsub::history::{LogPart, Since, Start, StartInfo};

use super::catch_up::RETRY;
use super::codec::{Call, HeardStart, Read, Reply, ago};
use crate::HistoryService;

/// How long this node waits for members that don't answer.
const LEARN_MAX: Duration = Duration::from_secs(5);

impl HistoryService {
    /// Learns how far the logs of the members are, and which starts had ended before this node
    /// began. Concurrent calls share the work. Later calls return at once.
    pub(super) async fn learn_ended_starts(&self) {
        self.subscribers.learned.get_or_init(|| self.learn()).await;
    }

    /// Like `learn_ended_starts`, for a client's request, which waits only for a moment.
    pub(super) async fn until_learned(&self) {
        if !self.knows_all_starts() {
            let _ = tokio::time::timeout(self.confirm_limit(), self.learn_ended_starts()).await;
        }
    }

    /// Whether the positions of this node have all starts.
    pub fn knows_all_starts(&self) -> bool {
        self.subscribers.learned.initialized()
    }

    async fn learn(&self) {
        self.until_restored().await;
        let until = self.clock.now() + LEARN_MAX + self.membership.margin();
        while !self.follows_all().await && self.clock.now() < until {
            tokio::time::sleep(RETRY).await;
        }
        let (_, heard) = self.ask_for_logs(Vec::new(), Vec::new()).await;
        let mut starts: HashMap<Start, StartInfo> = HashMap::new();
        heard.into_iter().for_each(|heard| heard.add_to(&mut starts));
        let live = self.live_origins();
        starts.remove(&self.registry.history().start());
        {
            let progress = self.registry.history().progress.lock();
            starts.retain(|start, it| progress.is_over(*start, &it.node, &live));
        }
        if starts.is_empty() {
            return;
        }
        let (copies, _) =
            self.ask_for_logs(self.any_topic(), starts.keys().copied().collect()).await;
        let history = self.registry.history();
        for (start, StartInfo { node, generation, ended_ago, .. }) in starts {
            let is_it = |it: &&LogPart| it.start == start && it.generation == Some(generation);
            if let Some(copy) =
                copies.iter().filter(is_it).max_by_key(|copy| copy.upto).filter(|copy| !copy.is_old)
            {
                let ended_at = ago(self.clock.now(), ended_ago.unwrap_or_default());
                history.progress.lock().learn(start, &node, copy.upto, ended_at);
                history.copies.lock().set_elsewhere(start, &node, ended_at);
            }
            if !live.contains(&node) {
                // The node may come back with later messages.
                history.progress.lock().doubt(&node);
            }
        }
    }

    /// The answer for any topic shows how far a log is.
    pub(super) fn any_topic(&self) -> Vec<(Topic, Since)> {
        let any = self.hasher.topic(&Namespace::default(), "any", usize::MAX);
        vec![(any.expect("the name is valid"), Since::Last(1))]
    }

    /// Reads these topics from the logs of the members. Also returns the starts that they know.
    pub(super) async fn ask_for_logs(
        &self,
        topics: Vec<(Topic, Since)>,
        ended: Vec<Start>,
    ) -> (Vec<LogPart>, Vec<HeardStart>) {
        let call = Call::Read(Read { topics, ended, bytes_max: 1 });
        let (mut logs, mut starts) = (Vec::new(), Vec::new());
        for (_, reply) in self.call_healthy(&call).await {
            if let Ok(Reply::Read { topics, heard }) = reply {
                logs.extend(topics.into_iter().flatten());
                starts.extend(heard);
            }
        }
        (logs, starts)
    }

    /// Whether all members have sent a marker.
    async fn follows_all(&self) -> bool {
        if !self.membership.sees_expected() {
            return false;
        }
        self.links().sync().await;
        let members = self.membership.members();
        members.live_peers().all(|member| self.links().start_of(member).is_some())
    }
}
