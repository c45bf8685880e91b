use std::collections::HashMap;

use proptest::prelude::*;
use waxwing_base::types::{ClusterName, Namespace, TopicHasher};

use super::*;

#[derive(Debug, Clone)]
enum Op {
    Add(u8),
    Remove(u8),
    Counts,
    Send(usize),
    Relink,
}

fn op() -> impl Strategy<Value = Op> {
    prop_oneof![
        4 => (0u8..12).prop_map(Op::Add),
        3 => (0u8..12).prop_map(Op::Remove),
        1 => Just(Op::Counts),
        2 => (0usize..5).prop_map(Op::Send),
        1 => Just(Op::Relink),
    ]
}

fn subject(n: u8) -> Subject {
    if n < 8 {
        Subject::Topic(u64::from(n) << 40)
    } else {
        Subject::Pattern(Pattern::parse(&Namespace::default(), &format!("p{n}*"), 100).unwrap())
    }
}

fn link_up(local: &LocalInterest, peer: &mut PeerInterest) {
    let mut snapshot = local.snapshot();
    let mut is_complete = false;
    while !is_complete {
        let SnapshotPart { version, first, last, changes } =
            local.next_part(&mut snapshot, 3).unwrap();
        assert!(changes.len() <= 3);
        is_complete = last.is_some();
        assert_eq!(peer.snapshot_part(version, first, last, &changes), Ok(is_complete));
    }
}

proptest! {
    #[test]
    fn peer_interest_agrees_with_announced_interest(ops in prop::collection::vec(op(), 0..200)) {
        let mut local = LocalInterest::default();
        let mut model: HashMap<u8, u32> = HashMap::new();
        let mut peer = PeerInterest::default();
        link_up(&local, &mut peer);
        for op in ops {
            match op {
                Op::Add(n) => {
                    *model.entry(n).or_default() += 1;
                    local.add(subject(n));
                }
                Op::Remove(n) => {
                    if let Some(count) = model.get_mut(&n).filter(|count| **count > 0) {
                        *count -= 1;
                        local.remove(subject(n));
                    }
                }
                Op::Counts => { local.announce_counts(9); }
                Op::Send(most) => {
                    let from = peer.version().unwrap();
                    peer.changes(from, &local.changes_since(from, most).unwrap()).unwrap();
                }
                Op::Relink => link_up(&local, &mut peer),
            }
        }
        local.announce_counts(usize::MAX);
        let from = peer.version().unwrap();
        peer.changes(from, &local.changes_since(from, usize::MAX).unwrap()).unwrap();
        prop_assert_eq!(peer.version(), Some(local.version()));
        prop_assert_eq!(peer.check(local.version(), local.digest()), Ok(()));
        for (n, count) in model {
            let known = match subject(n) {
                Subject::Topic(topic) => Some(peer.current.topic(topic)),
                Subject::Pattern(pattern) => peer.current.patterns.get(&pattern).copied(),
            };
            prop_assert_eq!(known.unwrap_or(0), count);
        }
    }
}

proptest! {
    /// A peer at a topic's version sends the topic, whichever subscription announced it first.
    #[test]
    fn peer_at_topic_version_sends_topic(ops in prop::collection::vec(op(), 0..200)) {
        let hasher = TopicHasher::new(&ClusterName::parse("t").unwrap());
        let names = ["a", "b", "p1", "p2", "p12"];
        let topics = names.map(|name| hasher.topic(&Namespace::default(), name, 100).unwrap());
        let patterns = ["p*", "p1*", "*2"]
            .map(|glob| Pattern::parse(&Namespace::default(), glob, 100).unwrap());
        let subject = |n: u8| match patterns.get(usize::from(n % 8)) {
            Some(pattern) => Subject::Pattern(pattern.clone()),
            None => Subject::Topic(topics[usize::from(n % 8 - 3)].interest_hash()),
        };
        let mut local = LocalInterest::default();
        let mut peer = PeerInterest::default();
        link_up(&local, &mut peer);
        for op in ops {
            match op {
                Op::Add(n) => { local.add(subject(n)); }
                Op::Remove(n) => { local.remove(subject(n)); }
                Op::Counts => { local.announce_counts(9); }
                Op::Send(most) => {
                    let from = peer.version().unwrap();
                    peer.changes(from, &local.changes_since(from, most).unwrap()).unwrap();
                }
                Op::Relink => link_up(&local, &mut peer),
            }
            let mut all = PeerInterest::default();
            link_up(&local, &mut all);
            for topic in topics.iter().filter(|topic| all.subscriptions(topic) > 0) {
                if peer.version() >= Some(local.topic_since(topic)) {
                    prop_assert!(peer.subscriptions(topic) > 0, "{topic:?}");
                }
            }
            let globs = |of: &PeerInterest| of.globs(&Namespace::default(), None, usize::MAX);
            let known = globs(&peer);
            for pattern in &patterns {
                let is_wanted = globs(&all).contains(&pattern.glob);
                let is_known = known.contains(&pattern.glob);
                let is_late = peer.version() < Some(local.pattern_since(pattern));
                prop_assert!(!is_wanted || is_known || is_late);
            }
        }
    }
}

#[test]
fn topic_version_is_that_of_first_subscription() {
    let hasher = TopicHasher::new(&ClusterName::parse("t").unwrap());
    let topic = |name| hasher.topic(&Namespace::default(), name, 100).unwrap();
    let pattern = Pattern::parse(&Namespace::default(), "p*", 100).unwrap();
    let mut local = LocalInterest::default();
    for name in ["a", "b", "p1"] {
        local.add(Subject::Topic(topic(name).interest_hash()));
    }
    local.add(Subject::Topic(topic("a").interest_hash()));
    assert_eq!(["a", "b", "p1", "p2"].map(|name| local.topic_since(&topic(name))), [1, 2, 3, 3]);
    local.add(Subject::Pattern(pattern.clone()));
    local.add(Subject::Topic(topic("p2").interest_hash()));
    assert_eq!(["p1", "p2"].map(|name| local.topic_since(&topic(name))), [3, 4]);
    assert_eq!(local.pattern_since(&pattern), 4);
    local.remove(Subject::Pattern(pattern));
    assert_eq!(["p1", "p2"].map(|name| local.topic_since(&topic(name))), [3, 5]);
}

#[test]
fn first_and_last_subscription_are_announced_at_once() {
    let mut local = LocalInterest::default();
    assert!(local.add(subject(1)));
    assert!(!local.add(subject(1)));
    assert_eq!(local.version(), 1);
    for _ in 0..2 {
        local.announce_counts(1);
        assert_eq!((local.version(), local.stale_counts()), (2, 0));
    }
    assert!(!local.remove(subject(1)));
    assert!(local.remove(subject(1)));
    assert_eq!(local.version(), 3);
    // Nothing is left to announce.
    local.announce_counts(1);
    assert_eq!((local.version(), local.digest()), (3, 0));
    assert_eq!((local.topics.len(), local.stale_counts()), (0, 0));
}

#[test]
fn removed_subscription_changes_announced_count() {
    let mut local = LocalInterest::default();
    for _ in 0..3 {
        local.add(subject(1));
    }
    local.announce_counts(1);
    for (left, last) in [(2, false), (1, false), (0, true)] {
        let before = local.version();
        assert_eq!(local.remove_now(subject(1)), last);
        let changes = local.changes_since(before, 9).unwrap();
        assert_eq!(changes, [Change { subject: subject(1), subscriptions: left }]);
    }
    assert!(!local.remove_now(subject(1)));
    assert_eq!(local.stale_counts(), 0);
}

#[test]
fn messages_that_do_not_continue_interest_are_rejected() {
    let mut local = LocalInterest::default();
    (0..5).for_each(|n| assert!(local.add(subject(n))));
    let mut peer = PeerInterest::default();
    assert_eq!(
        peer.changes(0, &local.changes_since(0, 9).unwrap()),
        Err(InterestMismatch::Gap { from: 0, at: 0 })
    );
    assert_eq!(peer.snapshot_part(5, false, None, &[]), Err(InterestMismatch::NoBeginning));
    link_up(&local, &mut peer);
    assert_eq!(peer.changes(7, &[]), Err(InterestMismatch::Gap { from: 7, at: 5 }));
    assert_eq!(peer.check(5, local.digest() ^ 1), Err(InterestMismatch::Digest(5)));
    assert_eq!(peer.check(4, 0), Ok(()), "other versions can't be compared");
    assert_eq!(peer.snapshot_part(6, true, Some(99), &[]), Err(InterestMismatch::Digest(6)));
    let hasher = TopicHasher::new(&ClusterName::parse("t").unwrap());
    let topic = hasher.topic(&Namespace::default(), "p99", 100).unwrap();
    assert_eq!(peer.subscriptions(&topic), 0, "the previous interest stays in effect");
    local.add(subject(9));
    peer.changes(5, &local.changes_since(5, 9).unwrap()).unwrap();
    assert_eq!(peer.subscriptions(&topic), 1);
}

#[test]
fn many_changed_counts_are_announced_in_steps() {
    let mut local = LocalInterest::default();
    for _ in 0..2 {
        for n in 0..8 {
            local.add(subject(n));
        }
    }
    for (stale, version) in [(8, 8), (5, 11), (2, 14), (0, 16)] {
        assert_eq!((local.stale_counts(), local.version()), (stale, version));
        local.announce_counts(3);
    }
}

#[test]
fn links_need_only_changes_that_they_have_not_sent() {
    let mut local = LocalInterest::default();
    for n in 0..8 {
        local.add(subject(n));
    }
    local.forget_changes(5);
    assert_eq!(local.changes_since(4, 9), None);
    assert_eq!(local.changes_since(5, 9).map(|changes| changes.len()), Some(3));
    local.forget_changes(3);
    local.forget_changes(8);
    assert_eq!(local.changes_since(8, 9), Some(Vec::new()));
    assert!(local.log.is_empty());
}

#[test]
fn snapshot_without_later_changes_begins_again() {
    let mut local = LocalInterest::default();
    for n in 0..5 {
        local.add(subject(n));
    }
    let mut snapshot = local.snapshot();
    assert!(local.next_part(&mut snapshot, 2).is_some());
    local.add(subject(7));
    local.forget_changes(local.version());
    assert!(std::iter::from_fn(|| local.next_part(&mut snapshot, 2)).all(|it| it.last.is_none()));
    link_up(&local, &mut PeerInterest::default());
}

/// Publishers and subscribers wait while a part is read.
#[test]
fn snapshot_reads_later_changes_in_steps() {
    let mut local = LocalInterest::default();
    for n in 0..5 {
        local.add(subject(n));
    }
    let (mut snapshot, mut peer) = (local.snapshot(), PeerInterest::default());
    let mut is_complete = false;
    while !is_complete {
        let SnapshotPart { version, first, last, changes } =
            local.next_part(&mut snapshot, 2).unwrap();
        is_complete = peer.snapshot_part(version, first, last, &changes).unwrap();
        assert!(snapshot.read.len() <= 3, "{}", snapshot.read.len());
        let later = if first { 50 } else { 0 };
        for _ in 0..later {
            local.add(subject(7));
            local.remove(subject(7));
        }
    }
    assert_eq!(peer.version(), Some(5));
}

#[test]
fn topic_that_replaces_a_pattern_during_a_publish_is_found() {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    let topic = hasher.topic(&Namespace::default(), "p8", 100).unwrap();
    let table = std::sync::Arc::new(InterestTable::default());
    let (mut local, mut peer) = (LocalInterest::default(), PeerInterest::new(table.clone(), 0));
    local.add(subject(8));
    link_up(&local, &mut peer);
    let found = table.find(topic.interest_hash());
    local.add(Subject::Topic(topic.interest_hash()));
    local.remove(subject(8));
    peer.changes(1, &local.changes_since(1, 2).unwrap()).unwrap();
    assert_eq!(peer.subscriptions_in(&found, &topic), 1);
}

#[test]
fn one_search_finds_each_peer_while_snapshots_replace_its_interest() {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    let room = hasher.topic(&Namespace::default(), "room", 100).unwrap();
    let table = std::sync::Arc::new(InterestTable::default());
    let mut local = LocalInterest::default();
    local.add(Subject::Topic(room.interest_hash()));
    let mut peers = [0, 1, 2].map(|number| PeerInterest::new(table.clone(), number));
    link_up(&local, &mut peers[0]);
    link_up(&local, &mut peers[2]);
    let found = table.find(room.interest_hash());
    assert_eq!([0, 1, 2].map(|number| found.may_match(number)), [true, false, true]);

    link_up(&local, &mut peers[0]);
    assert_eq!(peers.each_ref().map(|peer| peer.subscriptions_in(&found, &room)), [1, 0, 1]);

    peers[0].clear();
    link_up(&LocalInterest::default(), &mut peers[2]);
    let found = table.find(room.interest_hash());
    assert_eq!([0, 1, 2].map(|number| found.may_match(number)), [false; 3]);
}
