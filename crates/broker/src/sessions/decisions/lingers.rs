//! Sessions that wait for a resume, by the time of their end and by namespace.
//!
//! Invariant: both indexes hold the same sessions.

use std::collections::{BTreeSet, BinaryHeap};

use foldhash::HashMap;
use waxwing_base::types::{Namespace, SessionId, Time};

#[derive(Debug, Default)]
pub(super) struct Lingers {
    by_end: BTreeSet<(Time, SessionId)>,
    by_namespace: HashMap<Namespace, BTreeSet<(Time, SessionId)>>,
}

impl Lingers {
    pub(super) fn len(&self) -> usize {
        self.by_end.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Time, SessionId)> {
        self.by_end.iter().copied()
    }

    pub(super) fn insert(&mut self, namespace: &Namespace, end: Time, session: SessionId) {
        self.by_end.insert((end, session));
        match self.by_namespace.get_mut(namespace) {
            Some(own) => {
                own.insert((end, session));
            }
            None => {
                self.by_namespace.insert(namespace.clone(), BTreeSet::from([(end, session)]));
            }
        }
    }

    pub(super) fn remove(&mut self, namespace: &Namespace, end: Time, session: SessionId) {
        self.by_end.remove(&(end, session));
        if let Some(own) = self.by_namespace.get_mut(namespace) {
            own.remove(&(end, session));
            if own.is_empty() {
                self.by_namespace.remove(namespace);
            }
        }
    }

    /// A session whose linger is over.
    pub(super) fn first_expired(&self, now: Time) -> Option<SessionId> {
        self.by_end.first().filter(|(end, _)| *end <= now).map(|(_, session)| *session)
    }

    /// The sessions to end so that `most` remain. Each is taken from the namespace with the most
    /// sessions, and is the next to end there. So no namespace loses a session to one that has
    /// more.
    pub(super) fn excess(&self, most: usize) -> Vec<SessionId> {
        let excess = self.len().saturating_sub(most);
        if excess == 0 {
            return Vec::new();
        }
        let mut left: BinaryHeap<(usize, &Namespace)> =
            self.by_namespace.iter().map(|(namespace, own)| (own.len(), namespace)).collect();
        for _ in 0..excess {
            if let Some(mut largest) = left.peek_mut() {
                largest.0 -= 1;
            }
        }
        let mut gone = Vec::with_capacity(excess);
        for (stay, namespace) in left {
            let own = &self.by_namespace[namespace];
            gone.extend(own.iter().take(own.len() - stay).map(|(_, session)| *session));
        }
        gone
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{RngExt as _, SeedableRng as _};
    use waxwing_base::types::{Namespace, SessionId, Time};

    use super::Lingers;

    /// The number of sessions that remain in each namespace, computed one session at a time.
    fn naive(all: &[(usize, Time, SessionId)], most: usize) -> Vec<usize> {
        let mut left: Vec<_> =
            (0..4).map(|of| all.iter().filter(|it| it.0 == of).count()).collect();
        while left.iter().sum::<usize>() > most {
            let largest = (0..4).max_by_key(|of| left[*of]).unwrap();
            left[largest] -= 1;
        }
        left.sort_unstable();
        left
    }

    #[test]
    fn largest_namespace_loses_next_sessions_to_end() {
        let names: Vec<_> = (0..4).map(|n| Namespace::parse(&format!("n{n}")).unwrap()).collect();
        for seed in 1..200_u64 {
            let mut rng = SmallRng::seed_from_u64(seed);
            let mut random = |below: u64| rng.random_range(0..below);
            let (mut lingers, mut all) = (Lingers::default(), Vec::new());
            for n in 0..60_u8 {
                // Namespace 0 usually has the most sessions.
                let of = random(7).saturating_sub(3) as usize;
                let it = (of, Time::from_millis(random(50)), SessionId([n; 16]));
                lingers.insert(&names[of], it.1, it.2);
                all.push(it);
                if random(3) == 0 {
                    let (of, end, session) = all.swap_remove(random(all.len() as u64) as usize);
                    lingers.remove(&names[of], end, session);
                }
            }
            assert_eq!(lingers.len(), all.len(), "seed {seed}");
            let most = random(all.len() as u64 + 3) as usize;
            let gone = lingers.excess(most);
            assert_eq!(all.len() - gone.len(), all.len().min(most), "seed {seed}");
            all.sort_by_key(|(_, end, session)| (*end, *session));
            // If two namespaces have equally many, either one may lose a session.
            let mut kept = Vec::new();
            for of in 0..4 {
                let goes: Vec<_> =
                    all.iter().filter(|it| it.0 == of).map(|it| gone.contains(&it.2)).collect();
                assert!(
                    goes.is_sorted_by(|a, b| a >= b),
                    "seed {seed}: the next to end are chosen"
                );
                kept.push(goes.iter().filter(|goes| !**goes).count());
            }
            kept.sort_unstable();
            assert_eq!(kept, naive(&all, most), "seed {seed}");
            for (of, end, session) in all {
                lingers.remove(&names[of], end, session);
            }
            assert!(lingers.by_namespace.is_empty() && lingers.by_end.is_empty());
        }
    }
}
