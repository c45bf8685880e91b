//! A sorted map for the settings of all namespaces, whose versions share what has not changed.
//!
//! The map consists of sorted runs. A clone shares all runs, and a change copies one. So storing
//! one tenant copies few others, and a comparison of two versions skips the shared runs.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

const RUN_MAX: usize = 128;

type Run<V> = Arc<Vec<(Arc<str>, V)>>;

/// Invariant: no run is empty.
#[derive(Debug, Clone)]
pub struct NameMap<V>(Vec<Run<V>>);

impl<V> Default for NameMap<V> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<V> NameMap<V> {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The run that has the name, or that would get it.
    fn run_of(&self, name: &str) -> usize {
        self.0.get(1..).map_or(0, |later| later.partition_point(|run| *run[0].0 <= *name))
    }

    pub fn get(&self, name: &str) -> Option<&V> {
        let run = self.0.get(self.run_of(name))?;
        run.binary_search_by(|(other, _)| (**other).cmp(name)).ok().map(|at| &run[at].1)
    }

    /// In the order of the names.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &V)> {
        self.0.iter().flat_map(|run| run.iter()).map(|(name, value)| (&**name, value))
    }

    /// The entries of the runs that the other map does not share.
    fn unshared<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = (&'a str, &'a V)> {
        let is_shared = |run: &Run<V>| {
            other.0.get(other.run_of(&run[0].0)).is_some_and(|theirs| Arc::ptr_eq(run, theirs))
        };
        let runs = self.0.iter().filter(move |run| !is_shared(run));
        runs.flat_map(|run| run.iter()).map(|(name, value)| (&**name, value))
    }
}

impl<V: PartialEq> NameMap<V> {
    /// The names whose values differ in the two maps, each once.
    pub fn differences<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a str> {
        let own = self.unshared(other).filter(|(name, value)| other.get(name) != Some(value));
        let theirs = other.unshared(self).filter(|(name, _)| self.get(name).is_none());
        own.chain(theirs).map(|(name, _)| name)
    }
}

impl<V: Clone> NameMap<V> {
    /// Sets the value of a name, or removes it. Returns the former value.
    pub fn set(&mut self, name: &str, value: Option<V>) -> Option<V> {
        let index = self.run_of(name);
        let Some(run) = self.0.get_mut(index) else {
            self.0.extend(value.map(|value| Arc::new(vec![(name.into(), value)])));
            return None;
        };
        match (run.binary_search_by(|(other, _)| (**other).cmp(name)), value) {
            (Ok(at), Some(value)) => Some(std::mem::replace(&mut Arc::make_mut(run)[at].1, value)),
            (Ok(at), None) => {
                let (_, former) = Arc::make_mut(run).remove(at);
                if run.is_empty() {
                    self.0.remove(index);
                }
                Some(former)
            }
            (Err(at), Some(value)) => {
                let run = Arc::make_mut(run);
                run.insert(at, (name.into(), value));
                if run.len() > RUN_MAX {
                    let upper = run.split_off(RUN_MAX / 2);
                    self.0.insert(index + 1, Arc::new(upper));
                }
                None
            }
            (Err(_), None) => None,
        }
    }
}

impl<V: PartialEq> PartialEq for NameMap<V> {
    fn eq(&self, other: &Self) -> bool {
        self.differences(other).next().is_none()
    }
}

impl<V: Eq> Eq for NameMap<V> {}

impl<N: AsRef<str>, V: Clone> FromIterator<(N, V)> for NameMap<V> {
    fn from_iter<I: IntoIterator<Item = (N, V)>>(entries: I) -> Self {
        let mut map = Self::default();
        for (name, value) in entries {
            map.set(name.as_ref(), Some(value));
        }
        map
    }
}

impl<V: Serialize> Serialize for NameMap<V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

impl<'de, V: Deserialize<'de> + Clone> Deserialize<'de> for NameMap<V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        BTreeMap::<String, V>::deserialize(deserializer).map(Self::from_iter)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use proptest::prelude::*;

    use super::{NameMap, RUN_MAX};

    proptest! {
        #[test]
        fn versions_agree_with_sorted_maps(
            changes in prop::collection::vec(
                (0..400_u16, prop::option::weighted(0.8, 0..3_u8)),
                0..900,
            ),
            earlier_len in 0..900_usize,
        ) {
            let (mut map, mut model) = (NameMap::default(), BTreeMap::new());
            let mut earlier = (map.clone(), model.clone());
            for (index, (number, value)) in changes.into_iter().enumerate() {
                let name = number.to_string();
                let former = match value {
                    Some(value) => model.insert(name.clone(), value),
                    None => model.remove(&name),
                };
                prop_assert_eq!(map.set(&name, value), former);
                prop_assert_eq!(map.get(&name), model.get(&name));
                if index == earlier_len {
                    earlier = (map.clone(), model.clone());
                }
            }
            for (map, model) in [(&map, &model), (&earlier.0, &earlier.1)] {
                prop_assert!(map.iter().eq(model.iter().map(|(name, value)| (&**name, value))));
            }
            let names = model.keys().chain(earlier.1.keys());
            let differing = names.filter(|name| model.get(*name) != earlier.1.get(*name));
            let mut found = Vec::from_iter(map.differences(&earlier.0));
            found.sort_unstable();
            prop_assert!(found.into_iter().eq(BTreeSet::from_iter(differing)));
        }
    }

    #[test]
    fn one_change_visits_one_run() {
        let before: NameMap<u32> = (0..10_000).map(|it| (format!("team-{it}"), it)).collect();
        let mut after = before.clone();
        after.set("team-new", Some(0));
        assert_eq!(Vec::from_iter(after.differences(&before)), ["team-new"]);
        let visited = after.unshared(&before).chain(before.unshared(&after)).count();
        assert!(visited <= 2 * RUN_MAX + 1, "{visited}");
    }
}
