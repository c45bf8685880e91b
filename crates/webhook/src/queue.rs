//! The calls for one handler that it has not answered.
//!
//! Invariants:
//!
//! - The handler has at most one call of a key at a time. The next one can be taken after
//!   `done`, so the calls of a key arrive in order.
//! - Keys take turns, so a key with many calls delays the others by one call.
//! - The queue holds no more calls and bytes than `push` allows.

use std::collections::{HashMap, VecDeque};
use std::hash::Hash;

/// A number of calls, and of their bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct QueueSize {
    pub(super) calls: usize,
    pub(super) bytes: usize,
}

#[derive(Debug)]
pub(super) struct Queue<K, T> {
    keys: HashMap<K, KeyCalls<T>>,
    /// Keys whose next call can be taken.
    ready: VecDeque<K>,
    /// Includes the calls that were taken and are not done.
    used: QueueSize,
}

#[derive(Debug)]
struct KeyCalls<T> {
    /// The calls that were not taken.
    items: VecDeque<Item<T>>,
    /// The bytes of the call that was taken and is not done.
    taken: Option<usize>,
}

#[derive(Debug)]
struct Item<T> {
    bytes: usize,
    item: T,
}

impl<K, T> Default for Queue<K, T> {
    fn default() -> Self {
        let used = QueueSize { calls: 0, bytes: 0 };
        Self { keys: HashMap::new(), ready: VecDeque::new(), used }
    }
}

impl<K: Clone + Eq + Hash, T> Queue<K, T> {
    /// Adds a call after all others of its key. Returns `false` if the queue is full.
    pub(super) fn push(&mut self, key: K, bytes: usize, item: T, limit: QueueSize) -> bool {
        let used =
            QueueSize { calls: self.used.calls + 1, bytes: self.used.bytes.saturating_add(bytes) };
        if used.calls > limit.calls || used.bytes > limit.bytes {
            return false;
        }
        self.used = used;
        let new = || KeyCalls { items: VecDeque::new(), taken: None };
        let waiting = self.keys.entry(key.clone()).or_insert_with(new);
        if waiting.items.is_empty() && waiting.taken.is_none() {
            self.ready.push_back(key);
        }
        waiting.items.push_back(Item { bytes, item });
        true
    }

    /// Takes the next call if it passes the test. Otherwise, it stays the next one. Use `done` when
    /// the call has its answer.
    pub(super) fn take_if(&mut self, test: impl FnOnce(&T) -> bool) -> Option<(K, T)> {
        let waiting = self.keys.get_mut(self.ready.front()?)?;
        if !test(&waiting.items.front()?.item) {
            return None;
        }
        let Item { bytes, item } = waiting.items.pop_front()?;
        waiting.taken = Some(bytes);
        Some((self.ready.pop_front()?, item))
    }

    /// Removes the call that was taken from this key, so that the next one can be taken.
    pub(super) fn done(&mut self, key: &K) {
        let Some(waiting) = self.keys.get_mut(key) else { return };
        let Some(bytes) = waiting.taken.take() else { return };
        self.used = QueueSize { calls: self.used.calls - 1, bytes: self.used.bytes - bytes };
        if waiting.items.is_empty() {
            self.keys.remove(key);
        } else {
            self.ready.push_back(key.clone());
        }
    }

    pub(super) const fn used(&self) -> QueueSize {
        self.used
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, VecDeque};

    use proptest::prelude::*;

    use super::{Queue, QueueSize};

    const LIMIT: QueueSize = QueueSize { calls: 12, bytes: 60 };

    #[test]
    fn keys_take_turns() {
        let mut queue = Queue::default();
        for (of, call) in [(1, "a"), (1, "b"), (1, "c"), (2, "d"), (3, "e")] {
            assert!(queue.push(of, 1, call, LIMIT));
        }
        let mut order = Vec::new();
        while let Some((of, call)) = queue.take_if(|_| true) {
            order.push(call);
            queue.done(&of);
        }
        assert_eq!(order, ["a", "d", "e", "b", "c"]);
    }

    #[test]
    fn call_that_fails_the_test_stays_next() {
        let mut queue = Queue::default();
        assert!(queue.push(1, 1, "a", LIMIT) && queue.push(2, 1, "b", LIMIT));
        assert_eq!(queue.take_if(|call| *call == "b"), None);
        assert_eq!(queue.take_if(|_| true).map(|(_, call)| call), Some("a"));
        assert_eq!(queue.take_if(|call| *call == "b").map(|(_, call)| call), Some("b"));
    }

    /// The same queue, written for clarity.
    #[derive(Default)]
    struct Model {
        waiting: BTreeMap<u8, VecDeque<(usize, u32)>>,
        taken: BTreeMap<u8, usize>,
    }

    impl Model {
        fn used(&self) -> QueueSize {
            let waiting = self.waiting.values().flatten().map(|(bytes, _)| *bytes);
            let sizes: Vec<usize> = waiting.chain(self.taken.values().copied()).collect();
            QueueSize { calls: sizes.len(), bytes: sizes.iter().sum() }
        }

        fn has_next(&self) -> bool {
            let is_next = |(of, calls): (&u8, &VecDeque<_>)| {
                !calls.is_empty() && !self.taken.contains_key(of)
            };
            self.waiting.iter().any(is_next)
        }
    }

    proptest! {
        #[test]
        fn calls_of_a_key_stay_in_order(
            steps in proptest::collection::vec((0u8..3, 0u8..4, 0usize..20), 0..200)
        ) {
            let (mut queue, mut model) = (Queue::default(), Model::default());
            for (call, (step, of, bytes)) in (0u32..).zip(steps) {
                match step {
                    0 => {
                        let used = model.used();
                        let fits = used.calls < LIMIT.calls && used.bytes + bytes <= LIMIT.bytes;
                        prop_assert_eq!(queue.push(of, bytes, call, LIMIT), fits);
                        if fits {
                            model.waiting.entry(of).or_default().push_back((bytes, call));
                        }
                    }
                    1 => match queue.take_if(|_| true) {
                        Some((of, call)) => {
                            let next = model.waiting.get_mut(&of).and_then(VecDeque::pop_front);
                            let (bytes, expected) = next.expect("the model has the call");
                            prop_assert_eq!(call, expected);
                            let before = model.taken.insert(of, bytes);
                            prop_assert_eq!(before, None, "two calls of a key at once");
                        }
                        None => prop_assert!(!model.has_next()),
                    },
                    // Without a taken call, this changes nothing.
                    _ => {
                        queue.done(&of);
                        model.taken.remove(&of);
                    }
                }
                prop_assert_eq!(queue.used(), model.used());
                prop_assert_eq!(queue.ready.is_empty(), !model.has_next());
            }
            for of in 0..4 {
                queue.done(&of);
            }
            while let Some((of, _)) = queue.take_if(|_| true) {
                queue.done(&of);
            }
            prop_assert_eq!(queue.used(), QueueSize { calls: 0, bytes: 0 });
            prop_assert!(queue.keys.is_empty() && queue.ready.is_empty());
        }
    }
}
