//! Tracks which messages a second node has. A confirmed publish waits for it.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::sync::oneshot;

/// Acknowledgements of the keeper.
#[derive(Debug, Default)]
pub struct Acks {
    state: Mutex<State>,
}

/// Whether a second node has this node's messages.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum SecondCopy {
    /// No other node could have them, so publishes don't wait.
    #[default]
    Alone,
    /// The copy is incomplete or starts again. Publishes wait for it.
    Incomplete,
    /// A second node has everything up to this number, and all live nodes know which one.
    Upto(u64),
}

#[derive(Debug, Default)]
struct State {
    copy: SecondCopy,
    has_peers: bool,
    /// Publishes by their last numbers.
    waiting: BTreeMap<u64, Vec<oneshot::Sender<bool>>>,
}

impl Acks {
    pub fn set(&self, copy: SecondCopy) {
        let mut state = self.state.lock();
        state.copy = copy;
        let still = match copy {
            SecondCopy::Alone => BTreeMap::new(),
            SecondCopy::Incomplete => return,
            SecondCopy::Upto(upto) => state.waiting.split_off(&upto.saturating_add(1)),
        };
        let ready = std::mem::replace(&mut state.waiting, still);
        drop(state);
        for publish in ready.into_values().flatten() {
            let _ = publish.send(copy != SecondCopy::Alone);
        }
    }

    /// Notes whether this node knows of other members, also silent ones.
    pub fn set_has_peers(&self, has_peers: bool) {
        self.state.lock().has_peers = has_peers;
    }

    /// The state of the second copy, and whether this node lacks a keeper although it has peers.
    pub(crate) fn copy_and_lacks_keeper(&self) -> (SecondCopy, bool) {
        let state = self.state.lock();
        (state.copy, state.copy == SecondCopy::Alone && state.has_peers)
    }

    pub fn get(&self) -> SecondCopy {
        self.state.lock().copy
    }

    /// Waits until a second node has the message, or until there is no other node. Returns whether
    /// a second node has it. The caller limits the time.
    pub async fn acknowledged(&self, number: u64) -> bool {
        let has = |copy| matches!(copy, SecondCopy::Upto(upto) if upto >= number);
        let receive = {
            let mut state = self.state.lock();
            if state.copy == SecondCopy::Alone || has(state.copy) {
                return has(state.copy);
            }
            let (send, receive) = oneshot::channel();
            state.waiting.entry(number).or_default().push(send);
            receive
        };
        receive.await.unwrap_or_default()
    }

    /// Removes publishes that wait no longer. Call this once a second.
    pub fn prune(&self) {
        self.state.lock().waiting.retain(|_, publishes| {
            publishes.retain(|publish| !publish.is_closed());
            !publishes.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::{Acks, SecondCopy};

    #[tokio::test]
    async fn publish_waits_for_its_number() {
        let acks = Acks::default();
        assert!(!acks.acknowledged(1).await, "a lone node doesn't wait");
        acks.set(SecondCopy::Upto(4));
        assert!(acks.acknowledged(4).await);
        let mut later = Box::pin(acks.acknowledged(6));
        assert!(futures_util::poll!(&mut later).is_pending());
        acks.set(SecondCopy::Incomplete);
        acks.set(SecondCopy::Upto(5));
        acks.prune();
        assert!(futures_util::poll!(&mut later).is_pending());
        acks.set(SecondCopy::Upto(7));
        assert!(later.await);
        let again = Box::pin(acks.acknowledged(9));
        drop(again);
        acks.set(SecondCopy::Alone);
        assert!(!acks.acknowledged(9).await);
    }
}
