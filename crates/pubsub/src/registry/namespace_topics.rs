//! Topics with local subscribers, by namespace. Listing one namespace doesn't visit the others.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound;

use foldhash::fast::RandomState;
use parking_lot::Mutex;
use waxwing_base::types::{Namespace, Topic};

/// Number of parts. Each part has its own lock, so subscribers seldom wait for each other. Parts
/// are small, so growing one takes little time.
pub(super) const PARTS: usize = 64;

/// The sets are ordered by name, so that a list of some topics doesn't read the others. Readers can
/// release the lock and continue later. Ordered sets need no more memory than hash sets.
type Part = HashMap<Namespace, BTreeSet<ByName>, RandomState>;

#[cfg(test)]
thread_local! {
    /// Number of topics that lists have read on this thread.
    static TOPICS_READ: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// Topic in the set of its namespace.
#[derive(Debug)]
struct ByName(Topic);

impl Borrow<[u8]> for ByName {
    fn borrow(&self) -> &[u8] {
        self.0.name()
    }
}

impl Ord for ByName {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.name().cmp(other.0.name())
    }
}

impl PartialOrd for ByName {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for ByName {
    fn eq(&self, other: &Self) -> bool {
        self.0.name() == other.0.name()
    }
}

impl Eq for ByName {}

#[derive(Debug)]
pub(super) struct NamespaceTopics(Box<[Mutex<Part>]>);

impl Default for NamespaceTopics {
    fn default() -> Self {
        Self((0..PARTS).map(|_| Mutex::default()).collect())
    }
}

impl NamespaceTopics {
    /// Uses the high bits of the hash, as stripes do.
    fn part(&self, topic: &Topic) -> &Mutex<Part> {
        &self.0[(topic.hash64() >> 58) as usize % PARTS]
    }

    pub(super) fn add(&self, topic: &Topic) {
        let mut part = self.part(topic).lock();
        match part.get_mut(topic.namespace()) {
            Some(own) => {
                own.insert(ByName(topic.clone()));
            }
            None => {
                let own = BTreeSet::from([ByName(topic.clone())]);
                part.insert(topic.namespace().clone(), own);
            }
        }
    }

    pub(super) fn remove(&self, topic: &Topic) {
        let mut part = self.part(topic).lock();
        if let Some(own) = part.get_mut(topic.namespace()) {
            own.remove(topic.name());
            if own.is_empty() {
                part.remove(topic.namespace());
            }
        }
    }

    pub(super) fn has_any(&self, namespace: &Namespace) -> bool {
        self.0.iter().any(|part| part.lock().contains_key(namespace))
    }

    /// Topics of a part in the order of their names. Returns at most `limit` topics that start with
    /// `prefix` and come after `after`.
    pub(super) fn list(
        &self,
        namespace: &Namespace,
        part: usize,
        prefix: &[u8],
        after: Option<&[u8]>,
        limit: usize,
    ) -> Vec<Topic> {
        let from = match after {
            Some(after) if after >= prefix => Bound::Excluded(after),
            _ => Bound::Included(prefix),
        };
        let part = self.0[part].lock();
        let Some(own) = part.get(namespace) else { return Vec::new() };
        let topics = own.range::<[u8], _>((from, Bound::Unbounded)).map(|ByName(topic)| topic);
        let topics = topics.take_while(|topic| topic.name().starts_with(prefix)).take(limit);
        let topics: Vec<Topic> = topics.cloned().collect();
        #[cfg(test)]
        TOPICS_READ.set(TOPICS_READ.get() + topics.len());
        topics
    }

    /// Like `list`, for all parts together. Reads about twice as many topics as it returns, and one
    /// more of each part.
    pub(super) fn list_all(
        &self,
        namespace: &Namespace,
        prefix: &[u8],
        after: &[u8],
        limit: usize,
    ) -> Vec<Topic> {
        let at_once = limit / PARTS + 1;
        // Topics that were read but not returned yet. The value is the part to read next after this
        // topic, if that part may have more.
        let mut next: BTreeMap<ByName, Option<usize>> = BTreeMap::new();
        let read = |part: usize, after: &[u8], next: &mut BTreeMap<ByName, Option<usize>>| {
            let topics = self.list(namespace, part, prefix, Some(after), at_once);
            let with_part =
                |(at, topic): (usize, Topic)| (ByName(topic), (at + 1 == at_once).then_some(part));
            next.extend(topics.into_iter().enumerate().map(with_part));
        };
        (0..PARTS).for_each(|part| read(part, after, &mut next));
        let mut found = Vec::new();
        while found.len() < limit
            && let Some((ByName(topic), more_in)) = next.pop_first()
        {
            if let Some(part) = more_in {
                read(part, topic.name(), &mut next);
            }
            found.push(topic);
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;
    use waxwing_base::types::{ClusterName, Namespace, Topic, TopicHasher};

    use super::{NamespaceTopics, PARTS, TOPICS_READ};

    #[test]
    fn namespace_is_listed_in_pieces_while_it_changes() {
        let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
        let own = Namespace::default();
        let topic = |i: u32| hasher.topic(&own, &format!("t{i}"), 100).unwrap();
        let namespace_topics = NamespaceTopics::default();
        (0..1_000).for_each(|i| namespace_topics.add(&topic(i)));
        namespace_topics
            .add(&hasher.topic(&Namespace::parse("other").unwrap(), "t1", 100).unwrap());
        let mut found = Vec::new();
        for part in 0..PARTS {
            let mut after: Option<Topic> = None;
            loop {
                let name = after.as_ref().map(Topic::name);
                let listed = namespace_topics.list(&own, part, b"t", name, 3);
                assert!(listed.len() <= 3);
                let Some(last) = listed.last().cloned() else { break };
                // Listing continues after the last topic even if that topic is removed.
                namespace_topics.remove(&last);
                found.extend(listed);
                after = Some(last);
            }
        }
        let names: BTreeSet<Vec<u8>> = found.iter().map(|topic| topic.name().to_vec()).collect();
        assert_eq!((found.len(), names.len()), (1_000, 1_000));
        found.iter().for_each(|topic| namespace_topics.remove(topic));
        assert_eq!(namespace_topics.0.iter().map(|part| part.lock().len()).sum::<usize>(), 1);
    }

    /// A short list reads few topics, however many there are.
    #[test]
    fn list_reads_about_as_many_topics_as_it_returns() {
        let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
        let own = Namespace::default();
        let namespace_topics = NamespaceTopics::default();
        for i in 0..50_000 {
            namespace_topics.add(&hasher.topic(&own, &format!("t{i:05}"), 100).unwrap());
        }
        for (prefix, after, limit, first) in
            [("", "", 100, 0), ("t3", "", 100, 30_000), ("t3", "t31233", 1_000, 31_234)]
        {
            let before = TOPICS_READ.get();
            let listed =
                namespace_topics.list_all(&own, prefix.as_bytes(), after.as_bytes(), limit);
            let names = listed.iter().map(ToString::to_string);
            assert!(names.eq((first..first + limit).map(|i| format!("t{i:05}"))), "{prefix}");
            let read = TOPICS_READ.get() - before;
            assert!(read <= 3 * limit + 2 * PARTS, "{limit} of {prefix}: {read} topics");
        }
    }

    proptest! {
        #[test]
        fn list_agrees_with_sorted_names(
            names in prop::collection::btree_set("[a-c]{1,4}", 0..100),
            prefix in "[a-c]{0,2}",
            after in "[a-c]{0,3}",
            limit in 0..80_usize,
        ) {
            let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
            let own = Namespace::default();
            let namespace_topics = NamespaceTopics::default();
            for name in &names {
                namespace_topics.add(&hasher.topic(&own, name, 100).unwrap());
            }
            let listed =
                namespace_topics.list_all(&own, prefix.as_bytes(), after.as_bytes(), limit);
            let listed: Vec<String> = listed.iter().map(ToString::to_string).collect();
            let expected = names.iter().filter(|name| name.starts_with(&prefix) && **name > after);
            prop_assert!(listed.iter().eq(expected.take(limit)), "{listed:?}");
        }
    }
}
