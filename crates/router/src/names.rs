//! Lists the topics that have subscribers anywhere in the cluster. Counts come from announced
//! interest, and names from the members themselves.
//!
//! The cost depends only on the size of the requested namespace. The search yields to other tasks,
//! and holds no lock for long.
//!
//! Invariant: a list of names has those of all live members, or it fails.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::try_join_all;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use waxwing_base::slices::SLICE;
use waxwing_base::types::{Namespace, NodeName, Topic};
use waxwing_link::Direction;
use waxwing_pubsub::registry::NamesPage;
use waxwing_runtime::log;
use waxwing_runtime::metrics::names;
use waxwing_runtime::supervise::Task;

use super::codec::{Control, NamesWanted};
use super::peer::PeerState;
use super::{Router, RouterHandle};

/// Time limit for a page of another member. A killed member is down before it ends.
const PAGE_WAIT: Duration = Duration::from_secs(3);
/// A request is repeated after this time, because a busy member drops it.
const ANSWER_WAIT: Duration = Duration::from_secs(1);
/// A node of 0.7.0 ends its search after this time.
const OLD_SEARCH_MAX: Duration = Duration::from_millis(300);
/// The pause while a member has no link.
const LINK_PAUSE: Duration = Duration::from_millis(50);
/// Approximate limit for the names in a page, in bytes.
const PAGE_BYTES: usize = 256 << 10;
/// Limit for concurrent requests of one peer. Further requests get no answer.
const NAME_QUERIES_MAX: usize = 32;
/// Patterns that are read under one lock.
const GLOBS_AT_ONCE: usize = 1_000;

/// A live member has not sent all its names, so the list would be incomplete.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "node {0} has not listed all its channels; try again or use a narrower pattern, and see: waxwing status"
)]
pub struct SilentMember(NodeName);

/// The names that a list has so far.
type Found = Mutex<BTreeSet<Bytes>>;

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
            let NamesPage { names, next } = router.local_names(&wanted).await;
            let answer = Control::Names { ticket: wanted.ticket, names, next: Some(next) };
            peer.answer(Direction::In, &answer);
        });
    }

    async fn local_names(&self, wanted: &NamesWanted) -> NamesPage {
        let glob = Some(&*wanted.glob).filter(|glob| !glob.is_empty());
        self.registry.names(&wanted.namespace, glob, &wanted.cursor, PAGE_BYTES).await
    }

    /// Adds all names of a member, which can be this node.
    async fn list_names(
        &self,
        member: NodeName,
        mut wanted: NamesWanted,
        found: &Found,
    ) -> Result<(), SilentMember> {
        loop {
            let page = if member == self.config.name {
                self.local_names(&wanted).await
            } else {
                let page = self.names_of_peer(&member, &mut wanted);
                let page = tokio::time::timeout(PAGE_WAIT + self.membership.margin(), page).await;
                page.ok().flatten().ok_or_else(|| SilentMember(member.clone()))?
            };
            for names in page.names.chunks(SLICE) {
                found.lock().extend(names.iter().cloned());
                tokio::task::yield_now().await;
            }
            if page.next.is_empty() {
                return Ok(());
            }
            wanted.cursor = page.next;
        }
    }

    /// Requests a page until the peer answers. A peer that is down has no names. `None` if the peer
    /// has cut its list.
    async fn names_of_peer(&self, name: &NodeName, wanted: &mut NamesWanted) -> Option<NamesPage> {
        while self.membership.members().get(name).is_some_and(|it| it.state.is_live()) {
            let request = self.requests.names.issue();
            request.expect(name);
            wanted.ticket = request.number;
            let (message, asked) = (Control::NamesWanted(wanted.clone()), self.clock.now());
            let is_sent = self.peers.find(name).is_some_and(|peer| {
                peer.state.lock().out.as_ref().is_some_and(|up| up.source.send(&message))
            });
            if !is_sent {
                tokio::time::sleep(LINK_PAUSE).await;
                continue;
            }
            let wait = ANSWER_WAIT + self.membership.margin();
            let mut answers = request.answers(std::slice::from_ref(name), wait).await;
            if let Some((_, Some(((names, next), answered)))) = answers.pop() {
                // A node of 0.7.0 sends one page, which ends at a limit of size or time.
                let bytes: usize = names.iter().map(Bytes::len).sum();
                let is_last = bytes + self.limits.get().topic <= PAGE_BYTES
                    && answered.since(asked) < OLD_SEARCH_MAX + self.membership.margin();
                return Some(NamesPage { names, next: next.or(is_last.then(Bytes::new))? });
            }
        }
        Some(NamesPage::default())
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

    /// All topics of the namespace that have subscribers on a live member and match the glob. An
    /// empty glob matches all topics.
    pub async fn names(
        &self,
        namespace: &Namespace,
        glob: Bytes,
    ) -> Result<BTreeSet<Bytes>, SilentMember> {
        let (router, namespace, found) = (&self.0, namespace.clone(), Found::default());
        let wanted = NamesWanted { ticket: 0, namespace, glob, cursor: Bytes::new() };
        let peers =
            Vec::from_iter(router.membership.members().live_peers().map(|it| it.name.clone()));
        let members = peers.into_iter().chain([router.config.name.clone()]);
        try_join_all(members.map(|member| router.list_names(member, wanted.clone(), &found)))
            .await?;
        Ok(found.into_inner())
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
