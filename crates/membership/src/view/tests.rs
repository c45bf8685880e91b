//! Tests of the view with a manual clock and manual entries of chitchat.

use std::collections::BTreeMap;

use super::*;
use crate::envelope::{Holder, Refusal};
use crate::member::{Addresses, Load};
use crate::record::{FailedPaths, NodeRecord};

/// A view, its clock, and the entries that chitchat would have.
struct TestCluster {
    view: View,
    now: u64,
    me: LocalNode,
    entries: BTreeMap<(String, u64, u16), GossipEntry>,
    merged: MergedView,
}

fn address(port: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], port))
}

fn record(state: MemberState) -> NodeRecord {
    let peer = "127.0.0.1:1".to_owned();
    NodeRecord {
        addresses: Addresses { peer, ..Addresses::default() },
        version: "0.1.0".to_owned(),
        state,
        load: Load::default(),
        control: None,
        rules: None,
        apps: None,
        traits: Default::default(),
        is_settled: false,
        history_digest: None,
        is_full: false,
        sentinel_names: String::new(),
        failed_paths: FailedPaths::of([]),
        zone: String::new(),
    }
}

fn replica(name: &str, incarnation: u64) -> Replica {
    Replica { name: NodeName::parse(name).unwrap(), incarnation: Incarnation(incarnation) }
}

const FORGET_AFTER: Duration = Duration::from_secs(60);

impl TestCluster {
    fn new() -> Self {
        let me = LocalNode {
            replica: replica("me", 5),
            address: address(1),
            record: record(MemberState::Ready),
            since: Time::ZERO,
        };
        let mut view =
            View::new(Timing::new(Duration::from_millis(200), FORGET_AFTER), 4, Time::ZERO);
        let merged = view.tick(Time::ZERO, &me, &[]);
        Self { view, now: 0, me, entries: BTreeMap::new(), merged }
    }

    /// Adds a node that sends heartbeats: `(name, incarnation, port)`.
    fn lives(&mut self, name: &str, incarnation: u64, port: u16) -> &mut Self {
        self.known(name, incarnation, port, MemberState::Ready);
        self.entry(name, incarnation, port).live = true;
        self
    }

    /// Adds a node that is only known from others.
    fn known(&mut self, name: &str, incarnation: u64, port: u16, state: MemberState) -> &mut Self {
        let entry = GossipEntry {
            replica: replica(name, incarnation),
            address: address(port),
            heartbeat: 7,
            live: false,
            record: Some(record(state)),
        };
        self.entries.insert((name.to_owned(), incarnation, port), entry);
        self
    }

    fn entry(&mut self, name: &str, incarnation: u64, port: u16) -> &mut GossipEntry {
        self.entries.get_mut(&(name.to_owned(), incarnation, port)).unwrap()
    }

    /// Stops the heartbeats of a node.
    fn dies(&mut self, name: &str, incarnation: u64, port: u16) -> &mut Self {
        self.entry(name, incarnation, port).live = false;
        self
    }

    fn set_state(
        &mut self,
        name: &str,
        incarnation: u64,
        port: u16,
        state: MemberState,
    ) -> &mut Self {
        self.entry(name, incarnation, port).record = Some(record(state));
        self
    }

    /// Lets time pass in ticks. Live nodes send heartbeats.
    fn pass(&mut self, ms: u64) -> &mut Self {
        let until = self.now + ms;
        while self.now < until {
            self.now += 100.min(until - self.now);
            self.entries
                .values_mut()
                .filter(|entry| entry.live)
                .for_each(|entry| entry.heartbeat += 1);
            self.tick();
        }
        self
    }

    /// Like `pass`, and sets the pace after each tick. Live nodes also send datagrams.
    fn pace(&mut self, ms: u64) -> &mut Self {
        for _ in 0..ms / 100 {
            self.pass(100);
            let is_live =
                |address| self.entries.values().any(|it| it.live && it.address == address);
            let is_settled = self.view.is_settled(|it| is_live(it).then_some(Duration::ZERO));
            self.view.set_pace(is_settled, Time::from_millis(self.now));
        }
        self
    }

    /// Adds a live node that announces that it is settled.
    fn settled(&mut self, name: &str, port: u16) -> &mut Self {
        let settled = NodeRecord { is_settled: true, ..record(MemberState::Ready) };
        self.lives(name, 1, port).entry(name, 1, port).record = Some(settled);
        self
    }

    /// Pauses this node while the others run.
    fn sleep(&mut self, ms: u64) -> &mut Self {
        self.now += ms;
        self.tick();
        self
    }

    fn tick(&mut self) {
        let entries: Vec<_> = self.entries.values().cloned().collect();
        self.merged = self.view.tick(Time::from_millis(self.now), &self.me, &entries);
    }

    fn evidence(&mut self, name: &str, incarnation: u64, evidence: LinkEvidence) -> &mut Self {
        let Replica { name, incarnation } = replica(name, incarnation);
        self.view.evidence(&name, incarnation, evidence, Time::from_millis(self.now));
        self
    }

    /// All members except this node, as `name@incarnation state`.
    fn shows(&self) -> String {
        let others = self.merged.members.iter().filter(|member| !member.me);
        let shown = others.map(|it| format!("{}@{} {}", it.name, it.incarnation, it.state));
        shown.collect::<Vec<_>>().join(", ")
    }

    #[track_caller]
    fn expect(&mut self, shows: &str) -> &mut Self {
        assert_eq!(self.shows(), shows, "at {} ms", self.now);
        self
    }
}

#[test]
fn silent_member_goes_down_and_comes_back() {
    let mut cluster = TestCluster::new();
    cluster.lives("b", 1, 2).pass(100).expect("b@1 ready");
    cluster.dies("b", 1, 2).pass(1_500).expect("b@1 ready");
    cluster.pass(200).expect("b@1 down");
    cluster.pass(10_000).expect("b@1 down");
    cluster.entry("b", 1, 2).live = true;
    cluster.pass(100).expect("b@1 ready");
}

#[test]
fn rising_heartbeats_keep_a_member_up() {
    let mut cluster = TestCluster::new();
    cluster.lives("b", 1, 2).pass(1_000);
    // chitchat gives the member up, but its heartbeats still rise: its host is overloaded.
    for _ in 0..50 {
        cluster.entry("b", 1, 2).live = false;
        cluster.entry("b", 1, 2).heartbeat += 1;
        cluster.pass(100).expect("b@1 ready");
    }
}

#[test]
fn gossip_is_quiet_only_while_all_members_are_settled() {
    let mut cluster = TestCluster::new();
    assert!(!cluster.settled("b", 2).pace(1_900).view.is_quiet(), "the news still spread");
    assert!(cluster.pace(300).view.is_quiet());
    assert!(!cluster.lives("old", 1, 3).pace(60_000).view.is_quiet());
    assert!(cluster.settled("old", 3).pace(2_200).view.is_quiet());
}

#[test]
fn changed_load_is_no_news() {
    let mut cluster = TestCluster::new();
    cluster.settled("b", 2).pace(3_000);
    cluster.entry("b", 1, 2).record.as_mut().unwrap().load.presences = 1_000;
    assert!(cluster.pace(100).view.is_quiet());
    cluster.entry("b", 1, 2).record.as_mut().unwrap().rules = Some(7);
    assert!(!cluster.pace(100).view.is_quiet());
}

#[test]
fn silent_member_ends_quiet_gossip_and_goes_down() {
    let mut cluster = TestCluster::new();
    assert!(cluster.settled("b", 2).pace(60_000).view.is_quiet());
    assert!(!cluster.dies("b", 1, 2).pace(100).view.is_quiet());
    cluster.pace(1_400).expect("b@1 ready").pace(300).expect("b@1 down");
}

#[test]
fn datagrams_are_signs_of_life() {
    let mut cluster = TestCluster::new();
    cluster.lives("b", 1, 2).pass(1_000).dies("b", 1, 2);
    for _ in 0..10 {
        cluster.pass(1_000).expect("b@1 ready");
        let now = Time::from_millis(cluster.now);
        cluster.view.opened(&replica("b", 1), address(2), now);
    }
    cluster.pass(1_700).expect("b@1 down");
}

/// State of a member, evidence from links, time of silence, and whether the member is down.
#[test]
fn early_death_needs_link_evidence() {
    use LinkEvidence::{Ended, OtherIncarnation, Refused, Up};
    use MemberState::{Draining, Ready};
    let other = OtherIncarnation(Incarnation(9));
    for (what, state, evidence, silent, down) in [
        ("refused twice", Ready, &[(0, Ended), (0, Refused), (200, Refused)][..], 800, true),
        (
            "not silent for long enough",
            Ready,
            &[(0, Ended), (0, Refused), (200, Refused)],
            700,
            false,
        ),
        (
            "refused at one time only",
            Ready,
            &[(0, Ended), (0, Refused), (199, Refused)],
            1_000,
            false,
        ),
        ("refused once", Ready, &[(0, Ended), (300, Refused)], 1_000, false),
        ("the link never ended", Ready, &[(0, Refused), (300, Refused)], 1_000, false),
        ("only the link ended", Ready, &[(0, Ended)], 1_000, false),
        ("another run answers", Ready, &[(0, Ended), (0, other)], 800, true),
        ("another run, link not ended", Ready, &[(0, other)], 1_000, false),
        (
            "the link came back",
            Ready,
            &[(0, Ended), (0, Refused), (300, Refused), (300, Up)],
            1_000,
            false,
        ),
        ("draining", Draining, &[(0, Ended), (0, Refused), (300, Refused)], 1_000, false),
        ("draining and silent", Draining, &[(0, Ended), (0, Refused), (300, Refused)], 1_700, true),
    ] {
        let mut cluster = TestCluster::new();
        cluster.lives("b", 1, 2).pass(100).set_state("b", 1, 2, state).pass(100).dies("b", 1, 2);
        let died = cluster.now;
        for (at, evidence) in evidence {
            cluster.pass(died + at - cluster.now).evidence("b", 1, *evidence);
        }
        // Evidence about another incarnation does not count.
        cluster.evidence("b", 2, Ended).evidence("b", 2, other);
        cluster.pass(died + silent - cluster.now);
        let expected = if down { "b@1 down".to_owned() } else { format!("b@1 {state}") };
        assert_eq!(cluster.shows(), expected, "{what}");
        let confirmed =
            cluster.view.confirmed_dead(&replica("b", 1), Time::from_millis(cluster.now));
        assert_eq!(confirmed, down, "{what}");
        // The next heartbeat brings the member back.
        cluster.entry("b", 1, 2).live = true;
        cluster.pass(100);
        assert_eq!(cluster.shows(), format!("b@1 {state}"), "{what}");
    }
}

#[test]
fn paused_node_declares_no_member_down() {
    let mut cluster = TestCluster::new();
    cluster.lives("b", 1, 2).lives("c", 1, 3).pass(1_000);
    // After the pause, chitchat's data is 10 s old.
    cluster.dies("b", 1, 2).dies("c", 1, 3).sleep(10_000).expect("b@1 ready, c@1 ready");
    cluster.pass(2_000).expect("b@1 ready, c@1 ready");
    cluster.entry("b", 1, 2).live = true;
    // One of the members is really dead, which shows after one detection time.
    cluster.pass(800).expect("b@1 ready, c@1 ready").pass(400).expect("b@1 ready, c@1 down");
    // A pause does not bring a member back either.
    cluster.sleep(10_000).expect("b@1 ready, c@1 down");
}

#[test]
fn slow_ticks_do_not_count_as_silence() {
    let mut cluster = TestCluster::new();
    cluster.lives("b", 1, 2).pass(1_000).dies("b", 1, 2);
    // Ticks that are 900 ms apart: this node is overloaded, and may not have read all
    // datagrams.
    for _ in 0..7 {
        cluster.sleep(900).expect("b@1 ready");
    }
    cluster.sleep(900).sleep(900).expect("b@1 down");
}

#[test]
fn leaving_member_is_removed_without_going_down() {
    let mut cluster = TestCluster::new();
    cluster.lives("b", 1, 2).pass(1_000).set_state("b", 1, 2, MemberState::Leaving);
    cluster.pass(100).expect("b@1 leaving").dies("b", 1, 2);
    cluster.pass(500).expect("b@1 leaving").pass(200).expect("");
    // The incarnation has left for good. Only a new run can come back.
    cluster.entry("b", 1, 2).live = true;
    cluster.pass(5_000).expect("");
    cluster.lives("b", 2, 2).pass(100).expect("b@2 ready");
}

#[test]
fn only_an_announced_end_counts_as_left() {
    let has_left = |cluster: &TestCluster, name| cluster.view.has_left(&replica(name, 1).name);
    let mut cluster = TestCluster::new();
    cluster.lives("b", 1, 2).pass(1_000).set_state("b", 1, 2, MemberState::Leaving);
    cluster.pass(100).dies("b", 1, 2).pass(1_000).expect("");
    assert!(has_left(&cluster, "b"));
    cluster.lives("b", 2, 2).pass(1_000).expect("b@2 ready");
    assert!(!has_left(&cluster, "b"));
    cluster.dies("b", 2, 2).pass(63_000).expect("");
    assert!(!has_left(&cluster, "b"), "a silent node may still run");
    assert!(!has_left(&cluster, "c"));
    cluster.known("c", 1, 3, MemberState::Leaving).pass(100);
    assert!(has_left(&cluster, "c"));
}

#[test]
fn departed_member_is_removed_at_once() {
    let mut cluster = TestCluster::new();
    cluster.lives("b", 1, 2).pass(1_000);
    cluster.view.depart(&replica("b", 1), address(2), Time::from_millis(cluster.now));
    cluster.pass(100).expect("");
    assert_eq!(cluster.view.floor(&replica("b", 1).name), Incarnation(1));
}

#[test]
fn forgotten_incarnation_does_not_come_back() {
    let mut cluster = TestCluster::new();
    cluster.lives("b", 3, 2).pass(1_000).dies("b", 3, 2).pass(2_000).expect("b@3 down");
    cluster.pass(60_000).expect("");
    // After a long partition the node gossips again, and is refused.
    cluster.entry("b", 3, 2).live = true;
    cluster.lives("b", 2, 2).pass(5_000).expect("");
    let me = cluster.me.clone();
    let now = Time::from_millis(cluster.now);
    for (incarnation, expected) in
        [(2, Some(Refusal::Floor(3))), (3, Some(Refusal::Floor(3))), (4, None)]
    {
        let refusal = cluster.view.refusal(&replica("b", incarnation), address(2), &me, now);
        assert_eq!(refusal, expected, "{incarnation}");
    }
    cluster.lives("b", 4, 2).pass(100).expect("b@4 ready");
}

#[test]
fn new_run_at_same_address_replaces_the_old() {
    let mut cluster = TestCluster::new();
    cluster.lives("b", 1, 2).pass(1_000).lives("b", 7, 2).pass(100).expect("b@7 ready");
    // Late heartbeats of the old run change nothing.
    cluster.pass(5_000).expect("b@7 ready");
    cluster.dies("b", 7, 2).pass(2_000).expect("b@7 down");
    assert!(cluster.view.confirmed_dead(&replica("b", 1), Time::from_millis(cluster.now)));
    assert!(!cluster.view.confirmed_dead(&replica("b", 7), Time::from_millis(cluster.now)));
}

#[test]
fn live_holder_keeps_its_name() {
    let mut cluster = TestCluster::new();
    cluster.lives("b", 5, 2).pass(1_000);
    for newcomer in [9, 3] {
        cluster.lives("b", newcomer, 3).pass(5_000).expect("b@5 ready");
        let conflict =
            Conflict { name: replica("b", 5).name, holder: address(2), claimant: address(3) };
        assert_eq!(cluster.merged.conflicts[0], conflict);
        let me = cluster.me.clone();
        let now = Time::from_millis(cluster.now);
        let refusal = cluster.view.refusal(&replica("b", newcomer), address(3), &me, now);
        assert!(
            matches!(refusal, Some(Refusal::NameInUse(Holder { address: at, .. })) if at == address(2))
        );
        assert_eq!(cluster.view.refusal(&replica("b", 5), address(2), &me, now), None);
        let problem = cluster.merged.members.get(&replica("b", 5).name).unwrap().problem.clone();
        assert_eq!(problem.unwrap(), "a node at 127.0.0.1:3 uses this name too");
    }
    // When the holder falls silent, the higher of the other incarnations gets the name. The lower
    // one must rise.
    cluster.dies("b", 5, 2).pass(1_700).expect("b@9 ready");
    cluster.dies("b", 9, 3).pass(1_700).expect("b@9 down");
    let me = cluster.me.clone();
    let now = Time::from_millis(cluster.now);
    let refusal = cluster.view.refusal(&replica("b", 3), address(3), &me, now);
    assert_eq!(refusal, Some(Refusal::Floor(9)));
}

#[test]
fn older_of_two_namesakes_becomes_a_member() {
    let mut cluster = TestCluster::new();
    cluster.lives("b", 9, 2).lives("b", 5, 3).pass(300).expect("b@5 ready");
    assert_eq!(cluster.merged.conflicts.len(), 1);
}

#[test]
fn unheard_node_is_shown_as_down() {
    let mut cluster = TestCluster::new();
    cluster.known("b", 1, 2, MemberState::Ready).known("c", 1, 3, MemberState::Leaving);
    cluster.pass(2_900).expect("").pass(200).expect("b@1 down");
    let problem = cluster.merged.members.get(&replica("b", 1).name).unwrap().problem.clone();
    assert_eq!(problem.unwrap(), "silent since this node first learned of it");
    // A newer run at the same address replaces the unheard one.
    cluster.lives("b", 7, 2).pass(100).expect("b@7 ready");
}

#[test]
fn incomplete_entry_is_no_member() {
    let mut cluster = TestCluster::new();
    cluster.lives("b", 1, 2).entry("b", 1, 2).record = None;
    cluster.pass(1_000).expect("").set_state("b", 1, 2, MemberState::Joining);
    cluster.pass(100).expect("b@1 joining");
}

#[test]
fn members_are_limited() {
    let mut cluster = TestCluster::new();
    cluster.lives("b", 1, 2).lives("c", 1, 3).lives("d", 1, 4).pass(100);
    cluster.lives("e", 1, 5).pass(100).expect("b@1 ready, c@1 ready, d@1 ready");
    let e = replica("e", 1);
    assert_eq!(cluster.merged.left_out, std::slice::from_ref(&e.name));
    let (me, now) = (cluster.me.clone(), Time::from_millis(cluster.now));
    assert_eq!(cluster.view.refusal(&e, address(5), &me, now), Some(Refusal::Full { max: 4 }));
    // A member that leaves makes room.
    cluster.view.depart(&replica("c", 1), address(3), now);
    cluster.pass(200).expect("b@1 ready, d@1 ready, e@1 ready");
}

#[test]
fn higher_own_incarnation_is_reported() {
    let mut cluster = TestCluster::new();
    cluster.known("me", 4, 1, MemberState::Ready).pass(200);
    assert_eq!(cluster.merged.newer_incarnation, None);
    cluster.known("me", 8, 1, MemberState::Ready).pass(200);
    assert_eq!(cluster.merged.newer_incarnation, Some(Incarnation(8)));
    // A node with the same name at another address is a conflict.
    let mut cluster = TestCluster::new();
    cluster.lives("me", 8, 9).pass(200);
    assert_eq!(cluster.merged.newer_incarnation, None);
    assert_eq!(cluster.merged.conflicts[0].claimant, address(9));
    let (me, now) = (cluster.me.clone(), Time::from_millis(cluster.now));
    let mine = Refusal::NameInUse(Holder { address: address(1), silent_ms: 0 });
    assert_eq!(cluster.view.refusal(&replica("me", 8), address(9), &me, now), Some(mine));
    assert_eq!(cluster.view.refusal(&replica("me", 3), address(9), &me, now), None);
    assert_eq!(cluster.view.holder(&me.replica.name, &me, now).0, Incarnation(8));
}

#[test]
fn holder_query_returns_highest_incarnation() {
    let mut cluster = TestCluster::new();
    cluster.lives("b", 4, 2).pass(1_000);
    let me = cluster.me.clone();
    let query = |cluster: &TestCluster| {
        cluster.view.holder(&replica("b", 0).name, &me, Time::from_millis(cluster.now))
    };
    let holder = Some(Holder { address: address(2), silent_ms: 0 });
    assert_eq!(query(&cluster), (Incarnation(4), holder));
    cluster.dies("b", 4, 2).pass(1_700);
    assert_eq!(query(&cluster), (Incarnation(4), None));
    cluster.pass(70_000).entries.clear();
    cluster.pass(10_000);
    assert_eq!(query(&cluster), (Incarnation(4), None));
}

#[test]
fn observations_are_bounded() {
    let mut cluster = TestCluster::new();
    for incarnation in 1..200 {
        for name in 0..50 {
            let now = Time::from_millis(cluster.now);
            cluster.view.opened(&replica(&format!("n{name}"), incarnation), address(2), now);
        }
    }
    assert!(cluster.view.observations.len() <= 16);
    assert!(cluster.view.observations.values().all(|of_name| of_name.len() <= OF_ONE_NAME_MAX));
    cluster.pass(20_000);
    assert!(cluster.view.observations.is_empty());
}
