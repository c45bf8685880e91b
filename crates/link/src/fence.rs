//! Allows one reader at a time for each peer's link to this node.
//!
//! A new epoch waits until the older epoch's reader has ended, and continues at its position.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use waxwing_base::types::{LinkEpoch, NodeName};
use waxwing_runtime::supervise::Shutdown;

use super::epochs::{CurrentIncarnations, Epochs};
use super::frame::{Accepted, Refusal};
use super::sequence::Received;

/// Clones share the readers.
#[derive(Debug, Clone, Default)]
pub(super) struct ReaderFence {
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    epochs: Epochs,
    newest: BTreeMap<NodeName, CurrentReader>,
    /// Belongs to the two incarnations of the newest epoch.
    receive_states: BTreeMap<NodeName, Arc<Mutex<ReceiveState>>>,
}

/// What this node has received from a peer, across all epochs of two incarnations.
#[derive(Debug, Default)]
struct ReceiveState {
    received: Received,
    /// How often this node declared outstanding content lost.
    lost: u64,
}

#[derive(Debug)]
struct CurrentReader {
    epoch: LinkEpoch,
    /// Cancelled to end the reader.
    end: Shutdown,
    /// One token for this reader and each older one. A token is cancelled when its reader has
    /// ended.
    ended: Vec<Shutdown>,
}

/// The right to read a peer's link. Dropping the guard releases it.
#[derive(Debug)]
pub(super) struct ReaderGuard {
    pub had_epoch: bool,
    receive_state: Arc<Mutex<ReceiveState>>,
    end: Shutdown,
    ended: Shutdown,
    /// Tokens of older readers that may not have ended yet.
    older: Vec<Shutdown>,
}

impl ReaderFence {
    /// Begins `epoch` and ends the older one. The caller must await `ReaderGuard::wait_for_older`
    /// before it reads.
    pub(super) fn begin_epoch(
        &self,
        peer: &NodeName,
        epoch: LinkEpoch,
        known: CurrentIncarnations,
        shutdown: &Shutdown,
    ) -> Result<ReaderGuard, Refusal> {
        let mut state = self.state.lock();
        let had_epoch = state.epochs.begin_epoch(peer, epoch, known)?;
        let mut older = match state.newest.remove(peer) {
            Some(reader) => {
                reader.end.cancel();
                reader.ended
            }
            None => Vec::new(),
        };
        older.retain(|ended| !ended.is_cancelled());
        let (end, ended) = (shutdown.child_token(), Shutdown::new());
        // A reader that waits for an older one is waited for too. A third reader therefore waits
        // for both.
        let all = older.iter().chain([&ended]).cloned().collect();
        state.newest.insert(peer.clone(), CurrentReader { epoch, end: end.clone(), ended: all });
        if !had_epoch {
            // A reader of another incarnation keeps its own state.
            state.receive_states.insert(peer.clone(), Arc::default());
        }
        let receive_state = state.receive_states.entry(peer.clone()).or_default().clone();
        Ok(ReaderGuard { had_epoch, receive_state, end, ended, older })
    }

    /// Ends every reader whose epoch is not current, and forgets peers that are not members.
    pub(super) fn retain(
        &self,
        current: impl Fn(&NodeName, LinkEpoch) -> bool,
        member: impl Fn(&NodeName) -> bool,
    ) {
        let mut state = self.state.lock();
        state.epochs.retain(&member);
        state.receive_states.retain(|peer, _| member(peer));
        state.newest.retain(|peer, reader| {
            if !current(peer, reader.epoch) {
                reader.end.cancel();
            }
            member(peer) || reader.ended.iter().any(|ended| !ended.is_cancelled())
        });
    }
}

impl ReaderGuard {
    /// Whether a reader of an older epoch may still run.
    pub(super) fn has_older_reader(&self) -> bool {
        !self.older.is_empty()
    }

    pub(super) async fn wait_for_older(&self) {
        for ended in &self.older {
            ended.cancelled().await;
        }
    }

    /// Returns where this epoch continues, and the frame that tells the dialer. `all_lost` means
    /// that this node declared the peer's outstanding content lost since the last epoch. Older
    /// epochs must have ended.
    pub(super) fn resume(&self, all_lost: bool) -> (Received, Accepted) {
        debug_assert!(self.older.iter().all(Shutdown::is_cancelled), "an older epoch still reads");
        let mut receive_state = self.receive_state.lock();
        if all_lost {
            receive_state.lost += 1;
            receive_state.received.declare_lost();
        }
        let ReceiveState { received, lost } = *receive_state;
        (received, Accepted { position: received.expected(), had_epoch: self.had_epoch, lost })
    }

    /// Stores where the next epoch continues.
    pub(super) fn keep(&self, received: Received) {
        self.receive_state.lock().received = received;
    }

    /// Cancelled when a newer epoch begins, this epoch is outdated, or the node stops.
    pub(super) fn end(&self) -> Shutdown {
        self.end.clone()
    }

    pub(super) fn is_over(&self) -> bool {
        self.end.is_cancelled()
    }
}

impl Drop for ReaderGuard {
    fn drop(&mut self) {
        self.ended.cancel();
    }
}
