//! Injected bugs that need more than random steps. Each scenario succeeds without its bug and fails
//! with it. The tests of `replicator` inject one more bug: a watcher that is admitted in the middle
//! of a tick.

use std::collections::HashMap;

use super::super::InjectedBug;
use super::*;

/// A withdrawal has waited until no log contains it any more. A node that gets the full state from
/// the waiting node must learn of the withdrawal. Otherwise it sees the presence leave.
fn long_wait(injected_bug: Option<InjectedBug>) -> Vec<String> {
    let mut nodes = Nodes::with_injected_bug(4, injected_bug);
    let (a, b) = (nodes.all[0].me().clone(), nodes.all[1].me().clone());
    nodes.track(0, &owner(1, 1, 5_000), &track("ann", "1", "", 1));
    nodes.sync();
    nodes.on(1, |node, now, diff| node.attached(&owner(1, 2, 5_000), now, diff));
    nodes.pull(0, 1, &b);
    // c learns from a that a's claim was withdrawn in favour of b's claim, which c can't get.
    nodes.pull(2, 0, &a);
    assert_eq!(nodes.all[2].report().waiting, 1);
    nodes.sleep(70_000);
    nodes.sleep(20_000);
    nodes.events(3);
    nodes.pull(3, 2, &a);
    nodes.sync();
    assert_eq!(nodes.list(3), ["ann/1="]);
    nodes.events(3)
}

/// Each injected bug needs a test that finds it.
#[test]
fn every_injected_bug_has_a_test() {
    let here = [
        InjectedBug::WaitingLeftOut,
        InjectedBug::ClaimBeforeEpoch,
        InjectedBug::EndBeforeStartForgotten,
    ];
    let found: Vec<InjectedBug> =
        walks::FOUND.iter().map(|(injected_bug, _)| *injected_bug).chain(here).collect();
    assert_eq!(found.len(), InjectedBug::ALL.len());
    assert!(InjectedBug::ALL.iter().all(|injected_bug| found.contains(injected_bug)));
}

#[test]
fn full_state_contains_waiting_withdrawals() {
    assert!(long_wait(None).is_empty());
    assert_eq!(long_wait(Some(InjectedBug::WaitingLeftOut)), ["-ann/1=", "+ann/1="]);
}

/// A session moves to a node that doesn't know how often the presence changed its session on the
/// old node. The new node is then drained. The claim of the later attachment must win, whatever the
/// claim numbers are.
fn low_claim_number(injected_bug: Option<InjectedBug>) -> Vec<String> {
    let mut nodes = Nodes::with_injected_bug(3, injected_bug);
    nodes.track(0, &owner(1, 1, 5_000), &track("ann", "1", "", 1));
    nodes.sync();
    for _ in 0..3 {
        nodes.track(0, &owner(2, 1, 5_000), &track("ann", "1", "", 1));
        nodes.track(0, &owner(1, 1, 5_000), &track("ann", "1", "", 1));
    }
    nodes.on(1, |node, now, diff| node.attached(&owner(1, 2, 20_000), now, diff));
    nodes.on(0, |node, now, _| node.moved(session(1), 2, now));
    nodes.sleep(3_000);
    let handed = nodes.on(1, |node, now, _| node.hand_over(&HashMap::new(), now));
    nodes.on(2, |node, now, diff| node.adopt(handed, now, diff));
    let [a, b, c] = [0, 1, 2].map(|at| nodes.all[at].me().clone());
    nodes.pull(2, 1, &b);
    nodes.pull(1, 2, &c);
    nodes.pull(2, 0, &a);
    nodes.events(2);
    // Claims that were not taken over end at a. Claims handed over to c have time left.
    nodes.sleep(2_500);
    nodes.sync();
    nodes.events(2)
}

#[test]
fn epoch_takes_precedence_over_claim_number() {
    assert!(low_claim_number(None).is_empty());
    assert_eq!(low_claim_number(Some(InjectedBug::ClaimBeforeEpoch)), ["-ann/1="]);
}

/// By its own clock, a node started 100 ms ago. A peer reports presences whose node went down long
/// before. Returns the events of the new node.
fn late_start(me: &str, silent_ms: u64, injected_bug: Option<InjectedBug>) -> Vec<String> {
    let mut nodes = Nodes::with_injected_bug(2, injected_bug);
    let a = nodes.all[0].me().clone();
    nodes.track(0, &owner(1, 1, 5_000), &track("ann", "1", "", 1));
    nodes.track(0, &owner(2, 1, 60_000), &track("bob", "1", "", 1));
    nodes.sync();
    nodes.on(1, |node, now, diff| node.replica_down(&a, now, now, diff));
    nodes.sleep(silent_ms);
    let (b, then) = (nodes.all[1].me().clone(), nodes.now);
    nodes.all.push(Tracker::with_injected_bug(replica(me, 2), injected_bug));
    nodes.events.push(Vec::new());
    nodes.now = Time::from_millis(100);
    nodes.on(2, |node, now, diff| node.replica_up(&b, now, diff));
    let down = nodes.all[1].down(then);
    nodes.on(2, |node, now, diff| {
        if me != "a" {
            node.replica_down(&a, now, now, diff);
        }
        node.report_down(&down, now, diff);
    });
    let (Answer::Interval(delta) | Answer::FullState(delta)) =
        nodes.all[1].interval(&a, 0, 100, then)
    else {
        panic!("b has all data")
    };
    nodes.on(2, |node, now, diff| node.merge(&b.name, delta, now, diff)).unwrap();
    nodes.events(2)
}

#[test]
fn late_start_hides_presences_after_their_linger() {
    let late = Some(InjectedBug::EndBeforeStartForgotten);
    for me in ["a", "c"] {
        assert_eq!(late_start(me, 1_000, None), ["+ann/1=", "+bob/1="], "{me}");
        assert_eq!(late_start(me, 20_000, None), ["+bob/1="], "{me}");
        assert!(late_start(me, 100_000, None).is_empty(), "{me}");
        assert_eq!(late_start(me, 100_000, late), ["+ann/1=", "+bob/1="], "{me}");
    }
}
