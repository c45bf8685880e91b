//! Tests of the frames between replicators, and of invalid input.

use std::time::Duration;

use bytes::Bytes;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use waxwing_base::types::{Replica, Time, Topic};
use waxwing_membership::MemberState;
use waxwing_presence::{
    Claim, Delta, DeltaEntry, DeltaRequest, Dot, Fields, HandoverEntry, Kind, Owner, Removal,
    RequestStamp, Track, UntrackRecord, VersionEntry, shard_of,
};
use waxwing_runtime::supervise::Clock;

use super::nodes::{TestCluster, hasher, owner, replica, session, topic};
use crate::codec::{self, CodecError, Frame};
use crate::pings::Ping;
use crate::{META_LEN_MAX, Query};

pub(super) fn track(topic: &Topic, key: &str) -> Track {
    Track { topic: topic.clone(), key: key.into(), id: None, meta: "m".into(), revision: 1 }
}

fn tracks(topics: usize, keys: usize) -> Vec<Track> {
    let of = |number: usize| topic(&format!("room{number}"));
    (0..topics * keys).map(|n| track(&of(n % topics), &format!("key{}", n / topics))).collect()
}

fn claim(key: &str, meta: &[u8]) -> Claim {
    let fields = Fields {
        key,
        id: "tab1",
        meta,
        session: session(3),
        epoch: 2,
        number: 9,
        revision: 4,
        base: -3,
        since_ms: 1_700_000_000_000,
        requested: RequestStamp { epoch: 1, counter: 2 },
        linger: Duration::from_millis(5_001),
    };
    Claim::new(&fields).expect("a valid claim")
}

fn delta(replica: &Replica, topic: &Topic, from: u64, to: u64) -> Delta {
    let entry = |counter| DeltaEntry { counter, topic: topic.clone(), claim: claim("ann", b"{}") };
    Delta {
        replica: replica.clone(),
        from,
        to,
        adds: (from + 1..=to).map(entry).collect(),
        removes: Vec::new(),
        kind: Kind::Interval,
        down_for: None,
    }
}

#[test]
fn frames_decode_after_encoding() {
    let (room, b) = (topic("room"), replica("b", 7));
    let shard = shard_of(&room);
    let own_id = Claim::new(&Fields { id: &session(3).to_string(), ..claim("x", b"").fields() });
    let mut full_state = delta(&b, &room, 0, 2);
    full_state.kind = Kind::FullState { first: true, last: false };
    full_state.adds[1].claim = own_id.expect("a valid claim");
    full_state.removes = vec![
        Removal {
            counter: 1,
            because: Some(Dot { actor: replica("c", 1), counter: 5 }),
            untracked: None,
        },
        Removal {
            counter: 2,
            because: None,
            untracked: Some(UntrackRecord {
                session: session(3),
                at: RequestStamp { epoch: 4, counter: 9 },
                presence: u64::MAX,
            }),
        },
    ];
    full_state.down_for = Some(Duration::from_millis(700));
    let version =
        |replica, counter, settled| VersionEntry { replica, counter, digest: u64::MAX, settled };
    let frames = [
        Frame::Versions {
            versions: vec![
                (0, version(b.clone(), 1, true)),
                (15, version(b.clone(), 2, false)),
                (3, version(replica("c", 1), 3, true)),
            ],
            down: vec![(replica("c", 1), Duration::from_millis(90_000))],
            last: true,
        },
        Frame::VersionsRequest,
        Frame::Delta { shard, delta: full_state },
        Frame::DeltaRequest {
            shard: 4,
            request: DeltaRequest { replica: b, from: 11, is_full: true },
        },
        Frame::Adopt {
            ticket: 1,
            entries: vec![HandoverEntry {
                topic: room,
                claim: claim("ann", b"{}"),
                remaining: Duration::from_millis(5),
            }],
            last: true,
        },
        Frame::Adopted { ticket: 1, entries: 2 },
        Frame::Mark { ticket: 3, after_adoptions: true },
        Frame::Applied { ticket: 3, after_adoptions: true },
    ];
    for frame in frames {
        assert_eq!(codec::decode(codec::encode(frame.clone()), &hasher()), Ok(frame));
    }
}

#[test]
fn handover_is_acknowledged_after_many_marks() {
    let mut cluster = TestCluster::new(&["a", "b"]);
    cluster.link("a", "b");
    cluster.settle(|_, _| false);
    let give = |frame| cluster.give("a", "b", codec::encode(frame)).expect("the link stays up");
    for ticket in 1..=2_000 {
        give(Frame::Mark { ticket, after_adoptions: false });
    }
    let remaining = Duration::from_secs(5);
    let entry = HandoverEntry { topic: topic("room"), claim: claim("ann", b"{}"), remaining };
    give(Frame::Adopt { ticket: 7, entries: vec![entry.clone()], last: false });
    give(Frame::Adopt { ticket: 7, entries: vec![entry], last: true });
    let frames = cluster.take("b", "a");
    let frames: Vec<_> =
        frames.into_iter().map(|frame| codec::decode(frame, &hasher()).expect("a frame")).collect();
    assert!(
        frames.contains(&Frame::Applied { ticket: 2_000, after_adoptions: false }),
        "{frames:?}"
    );
    assert!(frames.contains(&Frame::Adopted { ticket: 7, entries: 2 }), "{frames:?}");
}

#[test]
fn full_state_includes_presences_tracked_meanwhile() {
    let mut cluster = TestCluster::new(&["a", "b"]);
    let handle = cluster.handle("a").clone();
    let track = |keys: std::ops::Range<usize>| {
        let tracks: Vec<Track> =
            keys.map(|key| track(&topic("room"), &format!("key{key}"))).collect();
        assert!(handle.track_all(&owner(1), &tracks).iter().all(Result::is_ok));
    };
    track(0..5_000);
    cluster.link("a", "b");
    let shard = shard_of(&topic("room"));
    let request = DeltaRequest { replica: replica("a", 1), from: 0, is_full: true };
    cluster
        .give("b", "a", codec::encode(Frame::DeltaRequest { shard, request }))
        .expect("the link stays up");
    let mut silent = 0;
    for turn in 0..6 {
        let frames = cluster.take("a", "b");
        silent += usize::from(frames.is_empty());
        for frame in frames {
            cluster.give("a", "b", frame).expect("the link stays up");
        }
        track(5_000 + turn..5_001 + turn);
    }
    assert!(silent > 0, "the full state was read in several pieces");
    cluster.settle(|_, _| false);
    assert!(cluster.agree());
    assert_eq!(cluster.handle("b").count(&topic("room")).presences, 5_006);
}

#[test]
fn invalid_frames_are_rejected() {
    let room = topic("room");
    let shard = shard_of(&room);
    let rejected = |frame: Frame, what: &'static str| {
        let read = codec::decode(codec::encode(frame), &hasher());
        assert_eq!(read, Err(CodecError::Bad(what)));
    };
    let good = delta(&replica("b", 1), &room, 0, 1);
    rejected(Frame::Delta { shard: 16, delta: good.clone() }, "shard");
    rejected(Frame::Delta { shard: (shard + 1) % 16, delta: good.clone() }, "shard of a topic");
    rejected(Frame::Delta { shard, delta: Delta { to: 1 << 50, ..good.clone() } }, "counter");
    let mut long = good;
    long.adds[0].claim = claim("ann", &vec![0; META_LEN_MAX + 1]);
    rejected(Frame::Delta { shard, delta: long }, "length of metadata");
    assert_eq!(codec::decode(Bytes::new(), &hasher()), Err(CodecError::Bad("kind")));
    let garbage = codec::decode(Bytes::from_static(b"\xff\xff\xff"), &hasher());
    assert!(matches!(garbage, Err(CodecError::Protobuf(_))), "{garbage:?}");
    assert_eq!(Ping::decode(b"123"), Err(CodecError::Bad("hash")));
}

#[test]
fn garbage_never_panics() {
    let mut rng = SmallRng::seed_from_u64(1);
    let good = codec::encode(Frame::Delta {
        shard: shard_of(&topic("room")),
        delta: delta(&replica("b", 1), &topic("room"), 0, 3),
    });
    let mut cluster = TestCluster::new(&["a", "b"]);
    cluster.link("b", "a");
    for _ in 0..20_000 {
        let mut bytes = good.to_vec();
        for _ in 0..=rng.random_range(0..4) {
            let at = rng.random_range(0..bytes.len());
            bytes[at] = rng.random();
        }
        bytes.truncate(rng.random_range(0..bytes.len()) + 1);
        // The frame is accepted, rejected, or ends the link. All three are valid.
        let _outcome = cluster.give("b", "a", bytes.into());
    }
    cluster.handle("a").track_all(&owner(1), &[track(&topic("room"), "zoe")]);
    let page = cluster.handle("a").list(&topic("room"), &Query::default());
    assert!(page.entries.iter().any(|entry| entry.shown.key() == "zoe"));
}

#[test]
fn two_nodes_exchange_all_presences() {
    let mut cluster = TestCluster::new(&["a", "b"]);
    cluster.handle("a").track_all(&owner(1), &tracks(20, 100));
    cluster.link("a", "b");
    cluster.settle(|_, _| false);
    cluster.handle("b").track_all(&owner(2), &tracks(40, 50));
    cluster.handle("a").ended(session(1));
    cluster.settle(|_, _| false);
    assert!(cluster.agree());
    assert_eq!(cluster.handle("a").report().presences, 2_000);
    assert_eq!(cluster.handle("b").report().presences, 2_000);
}

#[test]
fn replaced_links_lose_no_presences() {
    let mut cluster = TestCluster::new(&["a", "b"]);
    cluster.link("a", "b");
    let all = tracks(8, 1_000);
    let mut lost = 0;
    for some in all.chunks(500) {
        cluster.handle("a").track_all(&owner(1), some);
        // Frames in flight are lost when a link ends.
        lost += cluster.take("a", "b").len();
        cluster.cut("a", "b");
        cluster.link("b", "a");
    }
    assert!(lost > 0);
    cluster.settle(|_, _| false);
    assert!(cluster.agree());
    assert_eq!(cluster.handle("b").report().presences, 8_000);
}

#[test]
fn lost_delta_is_requested_again() {
    let mut cluster = TestCluster::new(&["a", "b"]);
    cluster.link("a", "b");
    cluster.settle(|_, _| false);
    let room = topic("room");
    cluster.handle("a").track_all(&owner(1), &[track(&room, "one")]);
    assert!(!cluster.take("a", "b").is_empty(), "the frames are lost");
    cluster.handle("a").track_all(&owner(1), &[track(&room, "two")]);
    cluster.settle(|_, _| false);
    assert!(cluster.agree());
    assert_eq!(cluster.handle("b").count(&room).presences, 2);
}

#[test]
fn survivor_passes_on_a_dead_nodes_presences() {
    let mut cluster = TestCluster::new(&["a", "b", "c"]);
    cluster.link("a", "b");
    cluster.handle("a").track_all(&owner(1), &tracks(16, 10));
    cluster.settle(|_, _| false);
    cluster.cut("a", "b");
    cluster.nodes.remove("a");
    cluster.set("a", 1, MemberState::Down);
    cluster.link("b", "c");
    cluster.settle(|_, _| false);
    assert!(cluster.agree());
    let report = cluster.handle("c").report();
    assert_eq!((report.presences, report.orphaned), (160, 160));
}

#[test]
fn member_that_is_linked_before_it_is_up_shows_its_presences_at_once() {
    let (mut cluster, room) = (TestCluster::new(&["a", "b"]), topic("room"));
    cluster.link("a", "b");
    let without_linger = Owner { linger: Duration::ZERO, ..owner(1) };
    cluster.handle("a").track_all(&without_linger, &[track(&room, "ann")]);
    cluster.settle(|_, _| false);
    cluster.cut("a", "b");
    cluster.set("a", 1, MemberState::Down);
    cluster.link("a", "b");
    cluster.settle(|_, _| false);
    assert_eq!(cluster.handle("b").count(&room).presences, 0);
    cluster.set("a", 1, MemberState::Ready);
    cluster.settle(|_, _| false);
    assert_eq!(cluster.handle("b").count(&room).presences, 1);
}

#[test]
fn unknown_own_and_outdated_replicas_are_rejected() {
    let mut cluster = TestCluster::new(&["a", "b"]);
    cluster.link("b", "a");
    let room = topic("room");
    let shard = shard_of(&room);
    for replica in [replica("x", 1), replica("a", 1), replica("a", 2), replica("b", 0)] {
        let frame = Frame::Delta { shard, delta: delta(&replica, &room, 0, 2) };
        cluster.give("b", "a", codec::encode(frame)).expect("the link stays up");
        let request = DeltaRequest { replica, from: 0, is_full: false };
        cluster
            .give("b", "a", codec::encode(Frame::DeltaRequest { shard, request }))
            .expect("the link stays up");
    }
    assert_eq!(cluster.handle("a").count(&room).presences, 0);
    // Changes of the old incarnation come too late, because there is a newer one.
    cluster.set("b", 2, MemberState::Ready);
    let frame = Frame::Delta { shard, delta: delta(&replica("b", 1), &room, 0, 2) };
    cluster.give("b", "a", codec::encode(frame)).expect("the link stays up");
    let frame = Frame::Delta { shard, delta: delta(&replica("b", 2), &room, 0, 2) };
    cluster.give("b", "a", codec::encode(frame)).expect("the link stays up");
    assert_eq!(cluster.handle("a").count(&room).presences, 1);
}

#[test]
fn restarted_node_gets_all_presences() {
    let mut cluster = TestCluster::new(&["a", "b"]);
    cluster.link("a", "b");
    cluster.handle("a").track_all(&owner(1), &tracks(16, 100));
    cluster.handle("b").track_all(&owner(2), &[track(&topic("attic"), "b's")]);
    cluster.settle(|_, _| false);
    cluster.cut("a", "b");
    cluster.set("b", 2, MemberState::Ready);
    cluster.start("b");
    cluster.link("b", "a");
    cluster.settle(|_, _| false);
    // The presence of b's earlier run is an orphan on every node, until a session takes it over or
    // its linger ends.
    let report = cluster.handle("b").report();
    assert_eq!((report.presences, report.orphaned), (1_601, 1));
    assert!(cluster.agree());
    cluster.handle("b").track_all(&owner(2), &[track(&topic("attic"), "b's")]);
    cluster.settle(|_, _| false);
    assert_eq!(cluster.handle("a").count(&topic("attic")).presences, 1);
    let page = cluster.handle("a").list(&topic("attic"), &Query::default());
    assert!(!page.entries[0].shown.orphaned());
}

#[test]
fn pages_join_to_the_list() {
    let cluster = TestCluster::new(&["a"]);
    let room = topic("room");
    let all: Vec<Track> = (0..2_345)
        .map(|n| Track {
            id: Some(format!("id{}", n % 3).into()),
            ..track(&room, &format!("{:04}", n / 3))
        })
        .collect();
    cluster.handle("a").track_all(&owner(1), &all);
    let (mut seen, mut firsts) = (Vec::new(), 0);
    let mut query = Query { limit: 100, ..Query::default() };
    loop {
        let page = cluster.handle("a").list(&room, &query);
        assert!(page.entries.len() <= 100);
        firsts += page.entries.iter().filter(|entry| entry.first_of_key).count();
        seen.extend(
            page.entries.iter().map(|one| (one.shown.key().to_owned(), one.shown.id().to_owned())),
        );
        match page.next {
            Some(next) => query.after = Some(next),
            None => break,
        }
    }
    assert!(seen.is_sorted());
    assert_eq!((seen.len(), firsts), (2_345, 782));
    let of_key = Query { key: Some("0007".to_owned()), ..Query::default() };
    assert_eq!(cluster.handle("a").list(&room, &of_key).entries.len(), 3);
}

#[test]
fn different_hashes_lead_to_a_repair() {
    let mut cluster = TestCluster::new(&["a", "b"]);
    cluster.link("a", "b");
    cluster.settle(|_, _| false);
    cluster.ping("a", "b");
    assert!(cluster.take("b", "a").is_empty(), "both have the same state");
    cluster.handle("a").track_all(&owner(1), &[track(&topic("room"), "one")]);
    assert!(!cluster.take("a", "b").is_empty(), "the frames are lost");
    // Version vectors have a minimum distance, so this takes more than one ping.
    let (clock, mut pings) = (Clock::new(), 0);
    while !cluster.agree() {
        assert!(clock.now() < Time::from_millis(30_000), "after {pings} pings");
        cluster.ping("b", "a");
        cluster.ping("a", "b");
        cluster.settle(|_, _| false);
        pings += 1;
    }
    assert_eq!(cluster.handle("b").count(&topic("room")).presences, 1);
}
