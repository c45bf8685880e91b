//! Tests of records, which are presences that only nodes use.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use waxwing_base::types::{Namespace, Topic};
use waxwing_membership::MemberState;
use waxwing_presence::{Owner, Track, VisiblePresence};

use super::nodes::{TestCluster, hasher, owner, session, topic};
use crate::{Query, RecordChange, Records, ReplicatorHandle};

fn namespace() -> Namespace {
    Namespace::parse("_records").expect("a name")
}

fn record(name: &str) -> Topic {
    hasher().topic(&namespace(), name, 100).expect("a topic")
}

/// Writes a record of this owner. Returns `false` if another node has a later one.
fn write(node: &ReplicatorHandle, owner: &Owner, topic: &Topic, text: &str) -> bool {
    let (topic, meta) = (topic.clone(), Bytes::copy_from_slice(text.as_bytes()));
    let track = Track { topic, key: "key".into(), id: None, meta, revision: 0 };
    node.track_all(owner, &[track]).iter().all(Result::is_ok)
}

fn read(records: &Records) -> Vec<RecordChange> {
    records.next().now_or_never().unwrap_or_default()
}

fn text(shown: Option<&VisiblePresence>) -> Option<String> {
    shown.map(|shown| String::from_utf8_lossy(shown.meta()).into_owned())
}

#[test]
fn reader_receives_last_change_of_each_record() {
    for seed in 0..50 {
        let mut rng = SmallRng::seed_from_u64(seed);
        let mut cluster = TestCluster::new(&["a", "b"]);
        cluster.link("a", "b");
        cluster.settle(|_, _| false);
        let records = cluster.handle("b").records(&namespace());
        let topics = [record("one"), record("two"), topic("no record")];
        let mut seen: BTreeMap<(String, String), String> = BTreeMap::new();
        let mut follow = || {
            for RecordChange { topic, before, after } in read(&records) {
                let shown = after.as_ref().or(before.as_ref()).expect("one state");
                let record = (topic.to_string(), shown.id().to_owned());
                match text(after.as_ref()) {
                    Some(text) => seen.insert(record, text),
                    None => seen.remove(&record),
                };
            }
        };
        for epoch in 1..60 {
            let owner = Owner { epoch, ..owner(rng.random_range(1..=3)) };
            let node = cluster.handle(["a", "b"][rng.random_range(0..2)]);
            if rng.random_ratio(1, 4) {
                node.ended(owner.session);
            } else {
                write(node, &owner, &topics[rng.random_range(0..3)], &epoch.to_string());
            }
            if rng.random_ratio(1, 3) {
                cluster.settle(|_, _| false);
            }
            if rng.random_ratio(1, 3) {
                follow();
            }
        }
        cluster.settle(|_, _| false);
        follow();
        let mut listed = BTreeMap::new();
        for topic in &topics[..2] {
            for entry in cluster.handle("b").list(topic, &Query::default()).entries {
                let id = (topic.to_string(), entry.shown.id().to_owned());
                listed.extend(text(Some(&entry.shown)).map(|text| (id, text)));
            }
        }
        assert_eq!(seen, listed, "seed {seed}");
    }
}

/// The other node considers this one dead, and writes its record again. If two records have the
/// same epoch, the names of the nodes decide. So the test runs with both names.
#[test]
fn cut_off_node_receives_record_that_replaced_its_own() {
    for (cut_off, other) in [("a", "b"), ("b", "a")] {
        let mut cluster = TestCluster::new(&["a", "b"]);
        cluster.link("a", "b");
        cluster.settle(|_, _| false);
        let [of_cut_off, of_other] =
            [cut_off, other].map(|node| cluster.handle(node).records(&namespace()));
        let (topic, first) = (record("one"), Owner { linger: Duration::ZERO, ..owner(1) });
        assert!(write(cluster.handle(cut_off), &first, &topic, "in"));
        cluster.settle(|_, _| false);
        assert_eq!((read(&of_cut_off).len(), read(&of_other).len()), (1, 1));

        cluster.cut("a", "b");
        cluster.set(cut_off, 1, MemberState::Down);
        cluster.settle(|_, _| false);
        let changes = read(&of_other);
        let [lost] = &changes[..] else { panic!("the record has ended") };
        assert_eq!((text(lost.before.as_ref()), &lost.after), (Some("in".to_owned()), &None));
        assert!(write(cluster.handle(other), &first, &topic, "left"));

        cluster.set(cut_off, 1, MemberState::Ready);
        cluster.link("a", "b");
        cluster.settle(|_, _| false);
        let changes = read(&of_cut_off);
        let [reported] = &changes[..] else { panic!("the record has changed") };
        assert_eq!(text(reported.after.as_ref()), Some("left".to_owned()));

        let next = Owner { epoch: 2, ..first };
        assert!(write(cluster.handle(cut_off), &next, &topic, "in again"));
        cluster.settle(|_, _| false);
        assert!(!write(cluster.handle(other), &first, &topic, "left again"));
        for node in [cut_off, other] {
            let page = cluster.handle(node).list(&topic, &Query::default());
            assert_eq!(text(Some(&page.entries[0].shown)), Some("in again".to_owned()), "{node}");
        }
        assert_eq!(cluster.handle(other).tracked_by(session(1)), 0);
    }
}
