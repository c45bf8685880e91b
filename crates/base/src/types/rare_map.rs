//! A map that most of its owners leave empty. It takes one word then.

use std::borrow::Borrow;
use std::collections::HashMap;
use std::hash::Hash;

#[derive(Debug)]
#[expect(clippy::box_collection, reason = "an empty map must be small")]
pub struct RareMap<K, V>(Option<Box<HashMap<K, V>>>);

impl<K, V> Default for RareMap<K, V> {
    fn default() -> Self {
        Self(None)
    }
}

impl<K: Eq + Hash, V> RareMap<K, V> {
    pub fn len(&self) -> usize {
        self.0.as_ref().map_or(0, |map| map.len())
    }

    pub const fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub fn get<Q: Eq + Hash + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.0.as_ref()?.get(key)
    }

    pub fn get_mut<Q: Eq + Hash + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.0.as_mut()?.get_mut(key)
    }

    /// Returns the previous value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        self.0.get_or_insert_default().insert(key, value)
    }

    pub fn remove<Q: Eq + Hash + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let removed = self.0.as_mut()?.remove(key);
        self.0.take_if(|map| map.is_empty());
        removed
    }

    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.0.iter().flat_map(|map| map.keys())
    }

    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.0.iter().flat_map(|map| map.values())
    }

    /// Empties the map.
    pub fn take_values(&mut self) -> impl Iterator<Item = V> + use<K, V> {
        self.0.take().into_iter().flat_map(|map| map.into_values())
    }
}

#[cfg(test)]
mod tests {
    use super::RareMap;

    #[test]
    fn last_removal_frees_the_table() {
        let mut map = RareMap::default();
        assert_eq!([map.insert(1, 'a'), map.insert(2, 'b')], [None, None]);
        assert_eq!((map.remove(&1), map.len(), map.get(&2)), (Some('a'), 1, Some(&'b')));
        assert_eq!((map.remove(&2), map.is_empty()), (Some('b'), true));
    }
}
