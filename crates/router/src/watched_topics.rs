//! Puts the topics whose presences this node watches into its interest. Peers then send it their
//! changes of these topics at once.
//!
//! A watch is announced as a topic with another hash, so it attracts no messages.

use std::sync::{Arc, Weak};

use waxwing_base::types::{NodeName, SessionId, Topic};
use waxwing_link::{AnnouncedWatch, PostponedPresences, WatchInterest};
use waxwing_pubsub::interest::{Change, Subject};

use super::{Router, RouterHandle};

/// Part of the link protocol. The exclusive or with it turns a topic's hash into that of its watch.
const WATCH: u64 = 0x7761_7463_6800_0000;

/// An entry of the interest that attracts no messages. Dropping it removes the entry.
#[derive(Debug)]
pub(super) struct InterestEntry {
    router: Weak<Router>,
    hash: u64,
}

impl Drop for InterestEntry {
    /// Wakes no link, because a peer that still knows the entry only sends more than necessary.
    fn drop(&mut self) {
        if let Some(router) = self.router.upgrade() {
            let mut interest = router.interest.lock();
            interest.remove(Subject::Topic(self.hash));
            router.note_stale_counts(&interest);
        }
    }
}

impl Router {
    /// Also returns the version of the interest that has the watch.
    fn add_watch(&self, topic: &Topic) -> (AnnouncedWatch, u64) {
        let (entry, version) = self.add_interest(topic.interest_hash() ^ WATCH);
        (Box::new(entry), version)
    }

    /// Also returns the version of the interest that has the entry. Wakes no link.
    pub(super) fn add_interest(&self, hash: u64) -> (InterestEntry, u64) {
        let mut interest = self.interest.lock();
        interest.add(Subject::Topic(hash));
        self.note_stale_counts(&interest);
        let version = interest.hash_since(hash).unwrap_or(interest.version());
        (InterestEntry { router: self.this.clone(), hash }, version)
    }

    /// Lets the write that confirms these changes of a peer's interest bring the presences for its
    /// new watches.
    pub(super) fn send_watched_presences(&self, peer: &NodeName, changes: &[Change]) {
        let mut hashes = changes.iter().filter_map(|change| match change.subject {
            Subject::Topic(hash) if change.subscriptions > 0 => Some(hash ^ WATCH),
            Subject::Topic(_) | Subject::Pattern(_) => None,
        });
        if let Some(postponed) = self.postponed.get().and_then(Weak::upgrade) {
            postponed.send_of_topics(peer, &mut hashes);
        }
    }

    pub(super) fn send_presences_of(&self, peer: &NodeName, session: SessionId) {
        if let Some(postponed) = self.postponed.get().and_then(Weak::upgrade) {
            postponed.send_of_session(peer, session);
        }
    }
}

impl WatchInterest for Router {
    fn announce_watch(&self, topic: &Topic) -> AnnouncedWatch {
        let (watch, version) = self.add_watch(topic);
        self.announce(version);
        watch
    }

    fn watching_peers(&self, topic: &Topic) -> Vec<NodeName> {
        let found = self.peers.topics.find(topic.interest_hash() ^ WATCH);
        let peers = self.peers.read();
        let watching = peers.iter().filter(|peer| found.has_peer(peer.number));
        watching.map(|peer| peer.name.clone()).collect()
    }

    fn set_postponed(&self, postponed: Weak<dyn PostponedPresences>) {
        let _ = self.postponed.set(postponed);
    }
}

impl RouterHandle {
    pub fn watch_interest(&self) -> Arc<dyn WatchInterest> {
        self.0.clone()
    }

    /// Waits until the peers have sent their postponed changes of the topic's presences, which
    /// they do when they confirm a watch.
    pub async fn fetch_presences(&self, topic: &Topic) {
        let (_watch, version) = self.0.add_watch(topic);
        self.0.announce(version);
        self.confirmed(version).await;
        // The changes follow the confirmation in its write, so they precede a second confirmation.
        let (_entry, version) = self.0.add_interest(topic.interest_hash() ^ !WATCH);
        self.0.announce(version);
        self.confirmed(version).await;
    }

    /// Adds a watch to the interest, so that one frame announces it with the next subscribe.
    pub fn expect_watch(&self, topic: &Topic) -> AnnouncedWatch {
        self.0.add_watch(topic).0
    }
}
