//! Lists the topics that have subscribers anywhere in the cluster. Counts come from announced
//! interest, and names from the members themselves.
//!
//! The cost depends only on the size of the requested namespace. The search yields to other tasks,
//! and holds no lock for long.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use waxwing_base::types::{Namespace, NodeName, Topic};
use waxwing_link::Direction;
use waxwing_runtime::log;
use waxwing_runtime::metrics::names;
use waxwing_runtime::supervise::Task;

use super::codec::{Control, NamesWanted};
use super::peer::PeerState;
use super::{Router, RouterHandle};

/// Time limit for the answers of other members.
const NAMES_WAIT: Duration = Duration::from_millis(500);
/// Time limit for the local search. A member sends the names that it has found by then.
const LOOK_WAIT: Duration = Duration::from_millis(300);
/// Approximate limit for the names that one member sends, in bytes.
pub const NAMES_BYTES_MAX: usize = 256 << 10;
/// Limit for concurrent requests of one peer. Further requests get no answer, so they take as long
/// as those to a slow member.
const NAME_QUERIES_MAX: usize = 32;
/// Patterns that are read under one lock.
const GLOBS_AT_ONCE: usize = 1_000;

/// Limits the concurrent requests of each peer separately, so that no peer blocks the others.
#[derive(Debug, Default)]
pub(super) struct NameQueries(Mutex<BTreeMap<NodeName, Arc<Semaphore>>>);

impl NameQueries {
    fn begin(&self, peer: &NodeName) -> Option<OwnedSemaphorePermit> {
        let mut all = self.0.lock();
        if !all.contains_key(peer) {
            // Peers without a running request may have left the cluster.
            all.retain(|_, one| one.available_permits() < NAME_QUERIES_MAX);
            all.insert(peer.clone(), Arc::new(Semaphore::new(NAME_QUERIES_MAX)));
        }
        all.get(peer)?.clone().try_acquire_owned().ok()
    }
}

impl Router {
    /// Answers a peer, in a separate task.
    pub(super) fn send_names(&self, peer: &Arc<PeerState>, wanted: NamesWanted) {
        let Some(permit) = self.name_queries.begin(&peer.name) else {
            metrics::counter!(names::LIMIT_REJECTIONS, "limit" => "names_told").increment(1);
            log::debug!(peer = %peer.name, "dropped a request for topic names: too many at once");
            return;
        };
        let (router, peer) = (self.me(), peer.clone());
        self.supervisor.spawn_unlisted(Task::TopicNames, async move {
            let _permit = permit;
            let names = router.local_names(&wanted.namespace, &wanted.glob).await;
            let names = names.into_iter().map(|name| Bytes::from(name.into_vec())).collect();
            peer.answer(Direction::In, &Control::Names { ticket: wanted.ticket, names });
        });
    }

    async fn local_names(&self, namespace: &Namespace, glob: &[u8]) -> Vec<Box<[u8]>> {
        let glob = (!glob.is_empty()).then_some(glob);
        let mut names = Vec::new();
        let search = self.registry.names(namespace, glob, NAMES_BYTES_MAX, &mut names);
        // After a timeout, `names` has what was found so far.
        let _ = tokio::time::timeout(LOOK_WAIT, search).await;
        names
    }
}

impl RouterHandle {
    /// Number of subscriptions to the topic itself, without patterns. Counts this node and the last
    /// announcements of linked peers. The interest of an unlinked peer is kept for its return, but
    /// does not count.
    pub fn subscriptions(&self, topic: &Topic) -> u64 {
        let peers = self.0.peers.all();
        let linked = peers.iter().filter(|peer| peer.is_linked());
        let elsewhere = linked.map(|peer| peer.interest.read().exact(topic));
        self.0.registry.subscribers(topic) + elsewhere.sum::<u64>()
    }

    /// Number of different patterns in the namespace that have subscriptions anywhere.
    pub async fn patterns(&self, namespace: &Namespace) -> u64 {
        let mut globs = HashSet::new();
        let own = |behind: Option<&[u8]>| self.0.registry.globs(namespace, behind, GLOBS_AT_ONCE);
        gather(own, &mut globs).await;
        for peer in self.0.peers.all().iter().filter(|peer| peer.is_linked()) {
            let of_peer = |behind: Option<&[u8]>| {
                peer.interest.read().globs(namespace, behind, GLOBS_AT_ONCE)
            };
            gather(of_peer, &mut globs).await;
        }
        globs.len() as u64
    }

    /// Topics of the namespace that have subscribers anywhere and match the glob, sorted by name.
    /// An empty glob matches all topics. Waits up to 500 ms for the other members.
    pub async fn names(&self, namespace: &Namespace, glob: Bytes) -> BTreeSet<Box<[u8]>> {
        let request = self.0.requests.names.issue();
        let wanted = NamesWanted { ticket: request.number, namespace: namespace.clone(), glob };
        let mut recipients = Vec::new();
        let message = Control::NamesWanted(wanted.clone());
        for peer in self.0.peers.all().iter() {
            if let Some(up) = &peer.state.lock().out
                && up.source.send(&message)
                && !peer.is_slow()
            {
                recipients.push(peer.name.clone());
            }
        }
        let own = self.0.local_names(namespace, &wanted.glob);
        let wait = NAMES_WAIT + self.0.membership.margin();
        let (own, answers) = tokio::join!(own, request.answers(&recipients, wait));
        let mut names: BTreeSet<Box<[u8]>> = own.into_iter().collect();
        for (_, answer) in answers {
            if let Some((theirs, _)) = answer {
                names.extend(theirs.iter().map(|name| Box::from(&name[..])));
            }
        }
        names
    }
}

/// Collects everything that `next` returns, part by part.
async fn gather(
    mut next: impl FnMut(Option<&[u8]>) -> Vec<Arc<[u8]>>,
    into: &mut HashSet<Arc<[u8]>>,
) {
    let mut behind: Option<Arc<[u8]>> = None;
    loop {
        let part = next(behind.as_deref());
        let Some(last) = part.last().cloned() else { return };
        let is_last = part.len() < GLOBS_AT_ONCE;
        into.extend(part);
        if is_last {
            return;
        }
        behind = Some(last);
        tokio::task::yield_now().await;
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::NodeName;

    use super::{NAME_QUERIES_MAX, NameQueries};

    #[test]
    fn busy_peer_does_not_block_others() {
        let (name_queries, [a, b]) =
            (NameQueries::default(), ["a", "b"].map(|it| NodeName::parse(it).unwrap()));
        let mut permits: Vec<_> =
            (0..NAME_QUERIES_MAX).map(|_| name_queries.begin(&a).unwrap()).collect();
        assert!(name_queries.begin(&a).is_none());
        assert!(name_queries.begin(&b).is_some());
        permits.pop();
        assert!(name_queries.begin(&a).is_some());
        drop(permits);
        assert!(name_queries.begin(&NodeName::parse("c").unwrap()).is_some());
        assert_eq!(name_queries.0.lock().len(), 1);
    }
}
