//! Applies the interest of peers, and announces that of this node. Both work in steps, because
//! publishers and subscribers need the same locks.

use std::ops::Range;
use std::sync::atomic::Ordering;

use waxwing_pubsub::interest::{Change, InterestMismatch, LocalInterest, PeerInterest};
use waxwing_runtime::log;

use super::Router;
use super::codec::Control;
use super::peer::PeerState;

/// Changes of a peer's interest that are applied under one lock.
const CHANGES_AT_ONCE: usize = 256;
/// Counts of this node's interest that are announced under one lock.
const COUNTS_AT_ONCE: usize = 256;

impl Router {
    /// Updates the peer's interest. `apply` gets the range of the next changes, and returns whether
    /// a new version is complete.
    pub(super) fn update_interest(
        &self,
        peer: &PeerState,
        changes: &[Change],
        apply: impl Fn(&mut PeerInterest, Range<usize>) -> Result<bool, InterestMismatch>,
    ) {
        let mut from = 0;
        loop {
            let upto = changes.len().min(from + CHANGES_AT_ONCE);
            let is_last = upto == changes.len();
            match self
                .apply_changes(peer, &changes[from..upto], is_last, |it| apply(it, from..upto))
            {
                Ok(is_complete) if is_last => {
                    if is_complete {
                        self.progress.notify_waiters();
                    }
                    return;
                }
                Ok(_) => from = upto,
                Err(error) => return self.request_snapshot(peer, &error.to_string()),
            }
        }
    }

    /// Returns the result of `apply`. Confirms the version to the peer if `is_last` is `true`.
    fn apply_changes(
        &self,
        peer: &PeerState,
        changes: &[Change],
        is_last: bool,
        apply: impl FnOnce(&mut PeerInterest) -> Result<bool, InterestMismatch>,
    ) -> Result<bool, InterestMismatch> {
        let mut state = peer.state.lock();
        let mut interest = peer.interest.write();
        let version = apply(&mut interest)?.then(|| interest.version()).flatten();
        if let Some((version, send_queue)) = version.zip(state.send_queue.as_ref()) {
            // This must come before any publish that uses the new interest.
            send_queue.push_interest_barrier(version);
        }
        drop(interest);
        self.send_watched_presences(&peer.name, changes);
        let Some(version) = version else { return Ok(false) };
        peer.open_send_queue(&mut state, || self.has_published());
        if let Some(up) = state.out.as_ref().filter(|_| is_last) {
            up.source.send_applied(version);
        }
        Ok(true)
    }

    pub(super) fn request_snapshot(&self, peer: &PeerState, why: &str) {
        log::warn!(peer = %peer.name, why, "requesting a new snapshot of the peer's interest");
        if let Some(up) = &peer.state.lock().out {
            up.source.send(&Control::SnapshotWanted);
        }
    }

    /// Makes the links send this node's interest up to `version`.
    pub(super) fn announce(&self, version: u64) {
        if self.announced.fetch_max(version, Ordering::AcqRel) < version {
            self.wake_links_soon();
        }
    }

    /// Whether the links have been woken for this version of the interest.
    pub(super) fn has_woken_for(&self, version: u64) -> bool {
        self.announced.load(Ordering::Acquire) >= version
    }

    /// Like `note_stale_counts`, and the tick also wakes the links.
    pub(super) fn note_due_counts(&self, interest: &LocalInterest) {
        if interest.stale_counts() > 0 {
            self.are_counts_due.store(true, Ordering::Relaxed);
            self.stale_counts.notify_one();
        }
    }

    /// Returns the version that the links send next. It includes changed counts, so that these need
    /// no write of their own.
    pub(super) fn version_for_round(&self) -> u64 {
        let mut interest = self.interest.lock();
        interest.announce_counts(COUNTS_AT_ONCE);
        if interest.stale_counts() == 0 {
            self.are_counts_due.store(false, Ordering::Relaxed);
        }
        self.announced.fetch_max(interest.version(), Ordering::AcqRel);
        interest.version()
    }

    /// Call this after a change of the interest, so that its counts travel with a later round.
    pub(super) fn note_stale_counts(&self, interest: &LocalInterest) {
        if interest.stale_counts() > 0 {
            self.stale_counts.notify_one();
        }
    }

    /// Announces the numbers of subscriptions that have changed.
    pub(super) async fn announce_counts(&self) {
        let are_due = self.are_counts_due.swap(false, Ordering::Relaxed);
        let mut left = self.interest.lock().stale_counts();
        while left > 0 {
            self.interest.lock().announce_counts(COUNTS_AT_ONCE);
            left = left.saturating_sub(COUNTS_AT_ONCE);
            tokio::task::yield_now().await;
        }
        if are_due {
            let version = self.interest.lock().version();
            self.announce(version);
        }
    }

    /// Forgets the changes of this node's interest that all links have sent.
    pub(super) fn forget_sent_interest(&self) {
        // Read first, because a link can begin a snapshot meanwhile.
        let version = self.interest.lock().version();
        let sent = |peer: &PeerState| peer.state.lock().inward.as_ref()?.source.announced();
        let sent = self.peers.all().iter().filter_map(|peer| sent(peer)).fold(version, u64::min);
        self.interest.lock().forget_changes(sent);
    }
}
