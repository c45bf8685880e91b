//! Finds the node that has the session of a web page.
//!
//! A node announces these sessions in its interest, in the round of the page's first join. So a new
//! tab needs no request, and the next page of a tab sends one, to its last node.
//!
//! Invariants:
//!
//! - A page's join is answered only when the peers have confirmed its session.
//! - If two nodes open a session at the same time, at least one of them sees the other's
//!   announcement. It then ends one of the two attachments.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::{NodeName, SessionId};
use waxwing_pubsub::interest::{Change, Subject};
use waxwing_runtime::supervise::Task;

use super::codec::{self, Control};
use super::peer::{ActiveLink, PeerInner, PeerState};
use super::sessions::{SESSION_LOOKUP_WAIT, SessionAnswer};
use super::watched_topics::InterestEntry;
use super::{Router, RouterHandle, SessionKnown, SessionMoved};

/// A request for the state of the web page that has a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PageProbe {
    pub session: SessionId,
    /// The node pings the page, and forgets its earlier answers.
    pub pings: bool,
}

/// What a node knows of the web page that has a session. Among nodes, the highest state applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum PageState {
    #[default]
    Unknown,
    /// The page has gone, and its session ends after this time.
    Lingering(Duration),
    /// The page seems to be connected, but has not answered the ping.
    Silent,
    Alive,
}

/// What the peers know of a page's session.
#[derive(Debug, Clone, Default)]
pub struct PageLookup {
    pub state: PageState,
    pub known: SessionKnown,
    probed: Vec<NodeName>,
    /// The peers that have answered in time.
    answered: Vec<NodeName>,
}

/// Keeps a session in this node's interest.
#[derive(Debug)]
pub struct AnnouncedSession {
    _entry: InterestEntry,
}

/// The sessions that pages have opened here in this second and in the last one, by `session_hash`.
#[derive(Debug, Default)]
pub(super) struct NewPages(Mutex<[HashMap<u64, SessionId>; 2]>);

impl NewPages {
    /// Call it once a second.
    pub(super) fn forget_older(&self) {
        let mut seconds = self.0.lock();
        seconds[1] = std::mem::take(&mut seconds[0]);
    }
}

/// A session in the interest. Part of the link protocol.
pub(super) fn session_hash(session: SessionId) -> u64 {
    u128::from_le_bytes(session.0) as u64
}

impl RouterHandle {
    /// Probes the peers that may have the session. `last` is the peer that has its presences.
    pub async fn probe_page(&self, probe: PageProbe, last: Option<&NodeName>) -> PageLookup {
        let found = self.0.peers.topics.find(session_hash(probe.session));
        let may_have = |peer: &PeerState| {
            found.has_peer(peer.number)
                || Some(&peer.name) == last
                || peer.interest.read().version().is_none()
        };
        self.0.probe_peers(probe, may_have).await
    }

    /// Reports to the probed peers that the session is here. They receive the report ahead of the
    /// page's subscribes.
    pub fn page_resumed(&self, moved: SessionMoved, lookup: &PageLookup) {
        lookup.probed.iter().for_each(|peer| self.0.report_page(peer, moved));
    }

    /// Adds the session of an attached page to the interest. Keep the result while this node has
    /// the session.
    pub fn announce_page(&self, session: SessionId, lookup: &PageLookup) -> AnnouncedSession {
        let (router, hash, peers) = (&self.0, session_hash(session), self.0.peers.all());
        if !peers.is_empty() {
            // This comes first, so that `find_shared_sessions` sees what the search misses.
            router.new_pages.0.lock()[0].insert(hash, session);
            let found = router.peers.topics.find(hash);
            for peer in peers.iter().filter(|peer| found.has_peer(peer.number)) {
                if !lookup.answered.contains(&peer.name) {
                    router.choose_node_of_session(&peer.name, session);
                }
            }
        }
        AnnouncedSession { _entry: router.add_interest(hash).0 }
    }
}

impl Router {
    pub(super) fn probe_here(&self, probe: PageProbe) -> SessionAnswer {
        self.directory.get().map(|directory| directory.probe_page(probe)).unwrap_or_default()
    }

    async fn probe_peers(
        &self,
        probe: PageProbe,
        is_recipient: impl Fn(&PeerState) -> bool,
    ) -> PageLookup {
        let (mut lookup, mut request, mut awaited) = (PageLookup::default(), None, Vec::new());
        for peer in self.peers.all().iter() {
            let state = peer.state.lock();
            if state.out.is_none() || !is_recipient(peer) {
                continue;
            }
            let ticket =
                request.get_or_insert_with(|| self.requests.session_lookups.issue()).number;
            let message = Control::PageProbe { ticket, probe };
            let is_sent = link_for_pages(&state).is_some_and(|up| up.source.send(&message));
            lookup.probed.push(peer.name.clone());
            awaited.extend((is_sent && !peer.is_slow()).then(|| peer.name.clone()));
        }
        let Some(request) = request else { return lookup };
        let answers =
            request.answers(&awaited, SESSION_LOOKUP_WAIT + self.membership.margin()).await;
        for (peer, answer) in answers {
            let Some(((known, state), _)) = answer else { continue };
            lookup.answered.push(peer);
            (lookup.known, lookup.state) = (lookup.known.and(known), lookup.state.max(state));
        }
        lookup
    }

    fn report_page(&self, peer: &NodeName, moved: SessionMoved) {
        if let Some(peer) = self.peers.find(peer)
            && let Some(up) = link_for_pages(&peer.state.lock())
        {
            up.source.queue(codec::control(&Control::SessionMoved { ticket: 0, moved }));
        }
        self.wake_links_for_page(moved.session);
    }

    /// Looks for this node's new sessions in applied changes of a peer's interest.
    pub(super) fn find_shared_sessions(&self, peer: &NodeName, changes: &[Change]) {
        let seconds = self.new_pages.0.lock();
        let shared = changes.iter().filter_map(|change| match &change.subject {
            Subject::Topic(hash) if change.subscriptions > 0 => {
                seconds.iter().find_map(|pages| pages.get(hash).copied())
            }
            Subject::Topic(_) | Subject::Pattern(_) => None,
        });
        let shared: Vec<SessionId> = shared.collect();
        drop(seconds);
        shared.into_iter().for_each(|session| self.choose_node_of_session(peer, session));
    }

    /// Leaves a session to either this node or the peer. A connected page wins, then the higher
    /// epoch, then the higher name.
    fn choose_node_of_session(&self, peer: &NodeName, session: SessionId) {
        let probe = PageProbe { session, pings: false };
        if !self.probe_here(probe).0.known || injected_bugs::is(InjectedBug::SessionStaysShared) {
            return;
        }
        let (router, peer) = (self.me(), peer.clone());
        self.supervisor.spawn_unlisted(Task::SharedSession, async move {
            let theirs = router.probe_peers(probe, |other| other.name == peer).await;
            let (own, own_state) = router.probe_here(probe);
            if !theirs.known.known || !own.known {
                return;
            }
            let is_connected = |state| !matches!(state, PageState::Lingering(_));
            let after = |loser: SessionKnown| {
                let epoch = loser.epoch.saturating_add(1);
                SessionMoved { session, epoch, overlap: false, ended: false }
            };
            if (is_connected(own_state), own.epoch, &router.config.name)
                > (is_connected(theirs.state), theirs.known.epoch, &peer)
            {
                router.report_page(&peer, after(theirs.known));
            } else {
                router.moved_to(&peer, after(own));
            }
        });
    }
}

/// Prefers the link that carries this node's interest. The peer's answers on it also bring the
/// postponed presences of the session.
fn link_for_pages(state: &PeerInner) -> Option<&ActiveLink> {
    state.inward.as_ref().or(state.out.as_ref())
}
