//! How groups appear in interest and in gaps.
//!
//! Both use the internal namespace of sharded channels, which has no other patterns. So a node
//! without groups keeps the same interest and digest as all others.
//!
//! Invariant: the name of a group has no NUL.

use std::sync::Arc;

use waxwing_base::types::{Namespace, Pattern, Topic};

use crate::pattern::PatternMap;

/// How well a member keeps up. Messages go to the members with the lowest load.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Load {
    Ready,
    /// Messages wait for the member, or it has finished none of its messages for a while.
    Busy,
    /// The member's mailbox is almost full.
    Full,
}

/// The members of one group that have the same pattern and load.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberCount {
    pub group: Arc<str>,
    pub load: Load,
    pub members: u32,
}

/// The members on one peer.
#[derive(Debug, Default)]
pub(crate) struct PeerGroups(PatternMap<Vec<MemberCount>>);

/// The pattern that matches only this topic.
pub fn exact_pattern(topic: &Topic) -> Pattern {
    Pattern { namespace: topic.namespace().clone(), glob: exact_glob(topic.name()).into() }
}

pub fn exact_glob(name: &[u8]) -> Vec<u8> {
    let escape = |byte: &u8| b"*?[\\".contains(byte).then_some(b'\\').into_iter().chain([*byte]);
    name.iter().flat_map(escape).collect()
}

/// Whether a topic can match both patterns. Compares only the text in front of their wildcards.
pub fn may_overlap(one: &Pattern, other: &Pattern) -> bool {
    let ((one, is_one_open), (other, is_other_open)) = (literal(&one.glob), literal(&other.glob));
    one == other
        || is_one_open && other.starts_with(&one)
        || is_other_open && one.starts_with(&other)
}

/// The text in front of a glob's first wildcard, and whether it has one.
fn literal(glob: &[u8]) -> (Vec<u8>, bool) {
    let (mut text, mut bytes) = (Vec::new(), glob.iter().copied());
    while let Some(byte) = bytes.next() {
        match byte {
            b'*' | b'?' | b'[' => return (text, true),
            b'\\' => text.push(bytes.next().unwrap_or(byte)),
            _ => text.push(byte),
        }
    }
    (text, false)
}

/// The interest of a member.
pub fn announced(pattern: &Pattern, group: &str, load: Load) -> Pattern {
    let glob = [&[0, load as u8], group.as_bytes(), &[0], &pattern.glob].concat();
    Pattern { namespace: pattern.namespace.sharded(), glob: glob.into() }
}

fn parse_announced(announced: &Pattern) -> Option<(Pattern, &str, Load)> {
    let rest = announced.glob.strip_prefix(&[0]).filter(|_| announced.namespace.is_sharded())?;
    let (load, rest) = rest.split_first()?;
    let load = *[Load::Ready, Load::Busy, Load::Full].get(usize::from(*load))?;
    let (group, glob) = rest.split_at(rest.iter().position(|byte| *byte == 0)?);
    let pattern = Pattern { namespace: announced.namespace.tenant(), glob: glob[1..].into() };
    Some((pattern, std::str::from_utf8(group).ok()?, load))
}

const GAP_PREFIX: &[u8] = b"\0group\0";

/// The namespace and name of the topic that a link's gap has if it is for a group. `glob` has the
/// topics that it concerns, and is empty for all.
pub fn gap_topic(namespace: &Namespace, group: &str, glob: &[u8]) -> (Namespace, Vec<u8>) {
    let separator = if glob.is_empty() { &[][..] } else { &[0] };
    (namespace.sharded(), [GAP_PREFIX, group.as_bytes(), separator, glob].concat())
}

/// The group and the glob of a topic from `gap_topic`.
pub fn group_of(topic: &Topic) -> Option<(&str, &[u8])> {
    let rest = topic.name().strip_prefix(GAP_PREFIX).filter(|_| topic.namespace().is_sharded())?;
    let mut parts = rest.splitn(2, |byte| *byte == 0);
    Some((std::str::from_utf8(parts.next()?).ok()?, parts.next().unwrap_or_default()))
}

impl PeerGroups {
    /// Returns the earlier number of members, or `None` if the pattern is not from `announced`.
    pub(crate) fn set(&mut self, announced: &Pattern, members: u32) -> Option<u32> {
        let (pattern, group, load) = parse_announced(announced)?;
        let mut counts = self.0.remove(&pattern).unwrap_or_default();
        let at = counts.iter().position(|it| *it.group == *group && it.load == load);
        let before = at.map_or(0, |at| counts.swap_remove(at).members);
        counts.extend((members > 0).then(|| MemberCount { group: group.into(), load, members }));
        if !counts.is_empty() {
            self.0.insert(&pattern, counts);
        }
        Some(before)
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn matching<'a>(
        &'a self,
        topic: &'a Topic,
    ) -> impl Iterator<Item = &'a MemberCount> {
        self.0.matching(topic).flat_map(|(_, counts)| counts)
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{ClusterName, TopicHasher};

    use super::*;

    #[test]
    fn patterns_overlap_unless_their_beginnings_differ() {
        let pattern =
            |glob: &str| Pattern { namespace: Namespace::default(), glob: glob.as_bytes().into() };
        for (one, other, overlap) in [
            ("price", "price", true),
            ("price", "prices", false),
            ("orders:*", "orders:1", true),
            ("orders:*", "order?:*", true),
            ("orders:*", "orders", false),
            ("a\\*", "ab", false),
        ] {
            let [one, other] = [one, other].map(pattern);
            assert_eq!(
                [may_overlap(&one, &other), may_overlap(&other, &one)],
                [overlap; 2],
                "{one:?} {other:?}"
            );
        }
    }

    #[test]
    fn topic_with_wildcards_matches_only_itself() {
        let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
        let topic = |name| hasher.topic(&Namespace::default(), name, 99).unwrap();
        for (name, other) in [("a*", "ab"), ("a?", "ab"), ("[ab]", "a"), ("a\\b", "ab")] {
            let mut groups = PeerGroups::default();
            let interest = announced(&exact_pattern(&topic(name)), "mail", Load::Busy);
            assert_eq!(groups.set(&interest, 2), Some(0));
            let expected = MemberCount { group: "mail".into(), load: Load::Busy, members: 2 };
            assert_eq!(Vec::from_iter(groups.matching(&topic(name))), [&expected]);
            assert_eq!(groups.matching(&topic(other)).count(), 0, "{name}");
            assert_eq!((groups.set(&interest, 0), groups.len()), (Some(2), 0));
        }
    }
}
