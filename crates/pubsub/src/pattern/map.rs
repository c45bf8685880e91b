//! Map with patterns as keys, which finds the patterns that match a topic.
//!
//! Each pattern belongs to the group of one of its *fixed parts*: literal bytes that every matching
//! name has at its start, at its end or in its middle. A look-up compares a topic only with the
//! groups of parts that the topic has.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::hash::BuildHasher as _;
use std::ops::Bound;
use std::sync::Arc;

use foldhash::fast::RandomState;
use waxwing_base::types::{Namespace, Pattern, Topic};

use super::{Literals, matches_topic};
use crate::split_map::{SplitKey, SplitMap};

/// Patterns that may share a fixed part before the next ones use another part. Comparing a topic
/// with them costs less than looking for more parts in it.
const GROUP_LEN: usize = 4;

/// Length limit for a fixed part in the middle. Look-ups search it at each position of the topic,
/// once for each length.
const MIDDLE_LEN_MAX: usize = 8;

/// Where a name has a fixed part. The places that are faster to look up come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Place {
    Start,
    End,
    Middle,
}

/// If two parts have the same hash, look-ups compare some patterns in vain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct FixedPart {
    place: Place,
    len: usize,
    hash: u64,
}

impl SplitKey for FixedPart {
    fn split_hash(&self) -> u64 {
        self.hash
    }
}

#[derive(Debug)]
pub struct PatternMap<V> {
    by_namespace: HashMap<Namespace, NamespacePatterns<V>, RandomState>,
    len: usize,
}

#[derive(Debug)]
struct NamespacePatterns<V> {
    /// All globs in order, and the group of each.
    globs: BTreeMap<Arc<[u8]>, FixedPart>,
    /// Each group is sorted by glob.
    groups: SplitMap<FixedPart, Vec<(Pattern, V)>>,
    hasher: RandomState,
    /// Number of groups for each place and length of a fixed part.
    shapes: BTreeMap<(Place, usize), usize>,
}

impl<V> Default for PatternMap<V> {
    fn default() -> Self {
        Self { by_namespace: HashMap::default(), len: 0 }
    }
}

impl<V> Default for NamespacePatterns<V> {
    fn default() -> Self {
        let (globs, groups, hasher, shapes) = Default::default();
        Self { globs, groups, hasher, shapes }
    }
}

impl<V> PatternMap<V> {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn get(&self, pattern: &Pattern) -> Option<&V> {
        self.by_namespace.get(&pattern.namespace)?.get(&pattern.glob)
    }

    pub fn get_mut(&mut self, pattern: &Pattern) -> Option<&mut V> {
        self.by_namespace.get_mut(&pattern.namespace)?.get_mut(&pattern.glob)
    }

    /// Returns the previous value.
    pub fn insert(&mut self, pattern: &Pattern, value: V) -> Option<V> {
        if let Some(known) = self.get_mut(pattern) {
            return Some(std::mem::replace(known, value));
        }
        self.by_namespace.entry(pattern.namespace.clone()).or_default().add(pattern, value);
        self.len += 1;
        None
    }

    pub fn remove(&mut self, pattern: &Pattern) -> Option<V> {
        let own = self.by_namespace.get_mut(&pattern.namespace)?;
        let removed = own.remove(&pattern.glob)?;
        if own.globs.is_empty() {
            self.by_namespace.remove(&pattern.namespace);
        }
        self.len -= 1;
        Some(removed)
    }

    pub fn values(&self) -> impl Iterator<Item = &V> {
        let groups = self.by_namespace.values().flat_map(|own| own.groups.iter());
        groups.flat_map(|(_, group)| group).map(|(_, value)| value)
    }

    /// All patterns that match the topic, in no particular order.
    pub fn matching<'a>(&'a self, topic: &'a Topic) -> impl Iterator<Item = (&'a Pattern, &'a V)> {
        let name = topic.name();
        let own = self.by_namespace.get(topic.namespace());
        let candidates = own.into_iter().flat_map(move |own| own.candidates(name));
        candidates
            .filter(move |(pattern, _)| matches_topic(&pattern.glob, name))
            .map(|(pattern, value)| (pattern, value))
    }

    /// Globs of a namespace in order, starting after `after`. Returns at most `limit` globs.
    pub fn globs(
        &self,
        namespace: &Namespace,
        after: Option<&[u8]>,
        limit: usize,
    ) -> Vec<Arc<[u8]>> {
        let Some(own) = self.by_namespace.get(namespace) else { return Vec::new() };
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let globs = own.globs.range::<[u8], _>((from, Bound::Unbounded)).take(limit);
        globs.map(|(glob, _)| glob.clone()).collect()
    }
}

impl<V> NamespacePatterns<V> {
    fn get(&self, glob: &[u8]) -> Option<&V> {
        let group = self.groups.get(self.globs.get(glob)?)?;
        Some(&group[position(group, glob)?].1)
    }

    fn get_mut(&mut self, glob: &[u8]) -> Option<&mut V> {
        let group = self.groups.get_mut(self.globs.get(glob)?)?;
        let at = position(group, glob)?;
        Some(&mut group[at].1)
    }

    /// Adds a pattern that is not in the map.
    fn add(&mut self, pattern: &Pattern, value: V) {
        let part = self.choose_part(&pattern.glob);
        let group = self.groups.get_or_insert_with(part, Vec::new);
        if group.is_empty() {
            *self.shapes.entry((part.place, part.len)).or_default() += 1;
            // Most groups have one pattern.
            group.reserve_exact(1);
        }
        let at = group.partition_point(|(other, _)| other.glob < pattern.glob);
        group.insert(at, (pattern.clone(), value));
        self.globs.insert(pattern.glob.clone(), part);
    }

    fn remove(&mut self, glob: &[u8]) -> Option<V> {
        let part = self.globs.remove(glob)?;
        let group = self.groups.get_mut(&part)?;
        let (_, value) = group.remove(position(group, glob)?);
        if group.is_empty() {
            self.groups.remove(&part);
            let shape = (part.place, part.len);
            if let Some(groups) = self.shapes.get_mut(&shape) {
                *groups -= 1;
                if *groups == 0 {
                    self.shapes.remove(&shape);
                }
            }
        }
        Some(value)
    }

    fn part(&self, place: Place, bytes: &[u8]) -> FixedPart {
        FixedPart { place, len: bytes.len(), hash: self.hasher.hash_one(bytes) }
    }

    /// Returns the first part whose group has room, or the part with the smallest group.
    fn choose_part(&self, glob: &[u8]) -> FixedPart {
        let Literals { start, mut middle, end } = Literals::of(glob);
        middle.sort_by_key(|literal| Reverse(literal.len()));
        let middle = middle.iter().flat_map(|literal| {
            let parts = literal.windows(literal.len().clamp(1, MIDDLE_LEN_MAX));
            parts.map(|bytes| (Place::Middle, bytes))
        });
        let end = Some((Place::End, &end[..])).filter(|(_, bytes)| !bytes.is_empty());
        let excess = |part: &FixedPart| {
            self.groups.get(part).map_or(0, |group| (group.len() + 1).saturating_sub(GROUP_LEN))
        };
        let mut best = self.part(Place::Start, &start);
        let mut least = excess(&best);
        for (place, bytes) in end.into_iter().chain(middle) {
            if least == 0 {
                break;
            }
            let part = self.part(place, bytes);
            let excess_here = excess(&part);
            if excess_here < least {
                (best, least) = (part, excess_here);
            }
        }
        best
    }

    /// The groups of all parts that `name` has. Each group is returned once.
    fn candidates<'a>(&'a self, name: &'a [u8]) -> impl Iterator<Item = &'a (Pattern, V)> {
        let groups = self.shapes.keys().flat_map(move |&(place, len)| {
            let last = name.len().checked_sub(len);
            let positions = match (place, last) {
                (_, None) => 0..0,
                (Place::Start, Some(_)) => 0..1,
                (Place::End, Some(last)) => last..last + 1,
                (Place::Middle, Some(last)) => 0..last + 1,
            };
            let first = positions.start;
            let part = move |at: usize| self.part(place, &name[at..at + len]);
            positions.filter_map(move |at| {
                let found = part(at);
                let group = self.groups.get(&found)?;
                // A name can have the same part at several positions.
                (first..at).rev().all(|before| part(before) != found).then_some(group)
            })
        });
        groups.flatten()
    }
}

fn position<V>(group: &[(Pattern, V)], glob: &[u8]) -> Option<usize> {
    group.binary_search_by(|(pattern, _)| (*pattern.glob).cmp(glob)).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use waxwing_base::glob::matches;
    use waxwing_base::types::{ClusterName, TopicHasher};

    use super::*;
    use crate::pattern::COMPARISONS;

    fn hasher() -> TopicHasher {
        TopicHasher::new(&ClusterName::parse("test").unwrap())
    }

    fn pattern(glob: &str) -> Pattern {
        Pattern::parse(&Namespace::default(), glob, 100).unwrap()
    }

    fn matching<V>(map: &PatternMap<V>, name: &str) -> Vec<String> {
        let topic = hasher().topic(&Namespace::default(), name, 100).unwrap();
        let globs = map.matching(&topic).map(|(pattern, _)| pattern.glob.to_vec());
        let mut globs: Vec<_> = globs.map(|glob| String::from_utf8(glob).unwrap()).collect();
        globs.sort_unstable();
        globs
    }

    #[test]
    fn only_empty_pattern_matches_empty_topic() {
        let namespace = Namespace::default();
        let mut map = PatternMap::default();
        for glob in [&b"*"[..], b"**", b"?", b""] {
            map.insert(&Pattern::binary(&namespace, glob, 100).unwrap(), ());
        }
        let topic = hasher().binary_topic(&namespace, b"", 100).unwrap();
        let found: Vec<&[u8]> = map.matching(&topic).map(|(pattern, ())| &*pattern.glob).collect();
        assert_eq!(found, [b""]);
    }

    /// A topic is compared with few of 10,000 patterns, wherever their literal bytes are.
    #[test]
    fn topic_is_compared_with_few_patterns() {
        for (glob, topic) in [
            ("room:N:*", "room:77:x"),
            ("*:N", "room:77"),
            ("*:N:*", "room:77:x"),
            ("room:*:N", "room:x:77"),
            ("?oom:N:*", "room:77:x"),
            ("[a-z]*:typing:N:*:end", "room:typing:77:x:end"),
            ("*:N:typing", "room:77:typing"),
        ] {
            let own = |i: u32| glob.replace('N', &i.to_string());
            let mut map = PatternMap::default();
            (0..10_000).for_each(|i| assert_eq!(map.insert(&pattern(&own(i)), i), None));
            let before = COMPARISONS.get();
            assert_eq!(matching(&map, topic), [own(77)]);
            assert_eq!(matching(&map, "empty:x"), [""; 0]);
            let comparisons = COMPARISONS.get() - before;
            assert!(comparisons <= 40, "{glob}: {comparisons} comparisons");
            (0..10_000).for_each(|i| assert_eq!(map.remove(&pattern(&own(i))), Some(i)));
            assert!(map.is_empty() && map.by_namespace.is_empty());
        }
    }

    /// The topics of other namespaces are compared with nothing.
    #[test]
    fn patterns_belong_to_their_namespace() {
        let mut map = PatternMap::default();
        map.insert(&pattern("*"), ());
        let other = Namespace::parse("other").unwrap();
        let topic = hasher().topic(&other, "a", 100).unwrap();
        let before = COMPARISONS.get();
        assert_eq!(map.matching(&topic).count(), 0);
        assert_eq!(COMPARISONS.get(), before);
        assert!(map.globs(&other, None, 1).is_empty());
    }

    proptest! {
        #[test]
        fn map_agrees_with_plain_matcher(
            globs in prop::collection::btree_map(r"[ab*?\[\]\\^-]{1,7}", any::<bool>(), 0..120),
            names in prop::collection::vec(r"[ab*\[\]\\-]{1,9}", 1..20),
        ) {
            let mut map = PatternMap::default();
            for glob in globs.keys() {
                prop_assert_eq!(map.insert(&pattern(glob), 1), None);
                prop_assert_eq!(map.insert(&pattern(glob), 2), Some(1));
            }
            let (kept, removed): (BTreeMap<&String, &bool>, _) =
                globs.iter().partition(|(_, is_kept)| **is_kept);
            for glob in removed.into_keys() {
                prop_assert_eq!(map.remove(&pattern(glob)), Some(2));
                prop_assert_eq!(map.remove(&pattern(glob)), None);
                prop_assert_eq!(map.get(&pattern(glob)), None);
            }
            prop_assert_eq!(map.len(), kept.len());
            prop_assert!(kept.keys().all(|glob| map.get(&pattern(glob)) == Some(&2)));
            let (mut listed, mut after) = (Vec::new(), None);
            while let Some(next) = map.globs(&Namespace::default(), after.as_deref(), 1).pop() {
                listed.push(String::from_utf8(next.to_vec()).unwrap());
                after = Some(next);
            }
            prop_assert!(listed.iter().eq(kept.keys().copied()));
            prop_assert!(!map.is_empty() || map.by_namespace.is_empty());
            for name in names {
                let expected = kept.keys().filter(|glob| matches(glob.as_bytes(), name.as_bytes()));
                prop_assert!(matching(&map, &name).iter().eq(expected.copied()), "{name}");
            }
        }
    }
}
