//! The presence state that one link sends. Frames are built when the link can write.

use std::sync::Arc;
use std::task::Context;

use bytes::Bytes;
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::LinkEpoch;
use waxwing_link::{Direction, StateSource};

use super::Replicator;
use super::peer::{ALL_SHARDS, PeerState};
use super::pings::Ping;

/// The source of one link during one epoch.
pub(super) struct Source {
    pub(super) replicator: Arc<Replicator>,
    pub(super) peer: Arc<PeerState>,
    pub(super) link: (Direction, LinkEpoch),
}

impl StateSource for Source {
    fn take_state(&self, out: &mut Vec<Bytes>, bytes_max: usize) {
        let replicator = &self.replicator;
        let mut state = self.peer.state.lock();
        if state.fill(self.link, &replicator.shards, replicator.now(), bytes_max, out) {
            self.peer.wake(state);
        }
    }

    fn include_postponed(&self) {
        let mut state = self.peer.state.lock();
        let is_due = state.has_waited && !injected_bugs::is(InjectedBug::PostponedForever);
        if is_due && state.active() == Some(self.link) {
            (state.due, state.has_waited) = (ALL_SHARDS, false);
        }
    }

    fn ping(&self) -> Bytes {
        let state = self.peer.state.lock();
        let ping = if state.active() == Some(self.link) {
            self.replicator.partial_ping(&state)
        } else {
            Ping::Empty
        };
        ping.encode()
    }

    fn register(&self, cx: &mut Context<'_>) {
        self.peer.register(self.link.0, cx.waker());
    }
}
