//! Tests the steps with scripts: the node's status at a time, and the expected action.

use std::time::Duration;

use waxwing_base::types::Time;

use super::{Action, DrainStatus, Steps};

const GRACE: Duration = Duration::from_secs(30);

/// A time in milliseconds, the status then, and the expected action.
type Check = (u64, DrainStatus, Action);

fn check(grace: Duration, checks: &[Check], reported: &[&str]) {
    let mut steps = Steps::new(grace, Time::ZERO);
    let mut actual = Vec::new();
    for (ms, status, expected) in checks {
        let action = steps.next(*status, Time::from_millis(*ms));
        if let Action::HandOver(_) = action {
            steps.handed_over(0, None);
        }
        assert_eq!(action, *expected, "at {ms} ms, seeing {status:?}");
        actual.extend(steps.take_reports().into_iter().map(|step| {
            let end = if step.done { "." } else { "..." };
            format!("{}: {}{end}", step.step, step.detail)
        }));
    }
    assert_eq!(actual, reported);
}

fn status(attached: u64, others: usize, unacked_bytes: u64) -> DrainStatus {
    DrainStatus { attached, others, unacked_bytes, ..DrainStatus::default() }
}

#[test]
fn idle_node_awaits_only_load_balancers() {
    check(
        GRACE,
        &[
            (0, status(0, 2, 0), Action::Announce),
            (0, status(0, 2, 0), Action::SendGoAway),
            (0, status(0, 2, 0), Action::Wait),
            (1_499, status(0, 2, 0), Action::Wait),
            (1_500, status(0, 2, 0), Action::HandOver(Duration::from_millis(14_250))),
            (1_500, status(0, 2, 0), Action::Wait),
            (1_510, status(0, 2, 0), Action::Wait),
            (1_520, status(0, 2, 0), Action::Leave),
            (1_530, status(0, 2, 0), Action::Close),
            (1_530, status(0, 2, 0), Action::Close),
        ],
        &[
            "draining: no longer ready for clients.",
            "clients: 0 must move; 2 other members can take them.",
            "attachments: all have disconnected.",
            "presences: none to hand over.",
            "messages: all acknowledged.",
            "leave: informs the members...",
            "leave: the members are informed.",
            "close: all ports.",
        ],
    );
}

#[test]
fn idle_single_node_drains_without_waiting() {
    check(
        GRACE,
        &[
            (0, status(0, 0, 0), Action::Announce),
            (0, status(0, 0, 0), Action::SendGoAway),
            (0, status(0, 0, 0), Action::HandOver(Duration::from_secs(15))),
        ],
        &[
            "draining: no longer ready for clients.",
            "clients: 0 must move; no other member can take them.",
            "attachments: all have disconnected.",
            "presences: none to hand over.",
        ],
    );
}

#[test]
fn drain_awaits_clients_then_acknowledgements() {
    check(
        GRACE,
        &[
            (0, status(3, 1, 0), Action::Announce),
            (0, status(3, 1, 0), Action::SendGoAway),
            (10, status(3, 1, 0), Action::Wait),
            (20, status(2, 1, 9), Action::Wait),
            (1_020, status(1, 1, 9), Action::Wait),
            (1_500, status(1, 1, 9), Action::ClosePorts),
            (1_500, status(1, 1, 9), Action::Wait),
            (2_000, status(0, 1, 9), Action::HandOver(Duration::from_secs(14))),
            (2_005, status(0, 1, 9), Action::Wait),
            (2_010, status(0, 1, 0), Action::Wait),
            (2_020, status(0, 1, 5), Action::Wait),
            (2_030, status(0, 1, 0), Action::Wait),
            (2_040, status(0, 1, 0), Action::Wait),
            (2_050, status(0, 1, 0), Action::Leave),
        ],
        &[
            "draining: no longer ready for clients.",
            "clients: 3 must move; 1 other member can take them.",
            "attachments: 3 still connected...",
            "attachments: 1 still connected...",
            "attachments: all have disconnected.",
            "presences: none to hand over.",
            "messages: 9 bytes unacknowledged...",
            "messages: all acknowledged.",
            "leave: informs the members...",
        ],
    );
}

#[test]
fn vote_handover_has_a_deadline() {
    let voter = DrainStatus { has_raft_vote: true, ..status(0, 2, 0) };
    let begin = [
        (0, voter, Action::Announce),
        (0, voter, Action::SendGoAway),
        (2_000, voter, Action::HandOver(Duration::from_secs(14))),
        (2_000, voter, Action::Wait),
        (2_010, voter, Action::Wait),
        (2_020, voter, Action::Wait),
    ];
    let reported = [
        "draining: no longer ready for clients.",
        "clients: 0 must move; 2 other members can take them.",
        "attachments: all have disconnected.",
        "presences: none to hand over.",
        "control: another member takes over the Raft vote...",
    ];
    let given = [&begin[..], &[(2_900, status(0, 2, 0), Action::Leave)]].concat();
    let end = ["messages: all acknowledged.", "leave: informs the members..."];
    check(GRACE, &given, &[&reported[..], &end].concat());
    let kept = [(7_019, voter, Action::Wait), (7_020, voter, Action::Leave)];
    let end = [
        "control: no other member has taken over the Raft vote in time.",
        "messages: all acknowledged.",
        "leave: informs the members...",
    ];
    check(GRACE, &[&begin[..], &kept].concat(), &[&reported[..], &end].concat());
}

#[test]
fn remaining_clients_are_closed_before_deadline() {
    check(
        GRACE,
        &[
            (0, status(1, 1, 0), Action::Announce),
            (0, status(1, 1, 0), Action::SendGoAway),
            (27_998, status(1, 1, 7), Action::ClosePorts),
            (27_999, status(1, 1, 7), Action::Wait),
            (28_000, status(1, 1, 7), Action::CloseAttachments),
            (28_001, status(0, 1, 7), Action::HandOver(Duration::from_micros(999_500))),
            (29_999, status(0, 1, 7), Action::Wait),
            (30_000, status(0, 1, 7), Action::Close),
        ],
        &[
            "draining: no longer ready for clients.",
            "clients: 1 must move; 1 other member can take them.",
            "attachments: 1 still connected...",
            "attachments: 1 closed by the node, because they did not leave in time.",
            "presences: none to hand over.",
            "messages: 7 bytes unacknowledged...",
            "messages: 7 bytes not acknowledged in time.",
            "leave: not announced, because members miss messages.",
            "close: all ports.",
        ],
    );
}

#[test]
fn clients_without_other_node_get_one_second() {
    check(
        GRACE,
        &[
            (0, status(1, 0, 0), Action::Announce),
            (0, status(1, 0, 0), Action::SendGoAway),
            (999, status(1, 0, 0), Action::Wait),
            (1_000, status(1, 0, 0), Action::CloseAttachments),
        ],
        &[
            "draining: no longer ready for clients.",
            "clients: 1 must move; no other member can take them.",
            "attachments: 1 still connected...",
            "attachments: 1 closed by the node, because they did not leave in time.",
        ],
    );
}

#[test]
fn clients_do_not_wait_for_a_cluster_that_stops() {
    check(
        GRACE,
        &[
            (0, status(1, 2, 0), Action::Announce),
            (0, status(1, 2, 0), Action::SendGoAway),
            (100, status(1, 0, 0), Action::Wait),
            (900, status(1, 1, 0), Action::Wait),
            (1_000, status(1, 0, 0), Action::Wait),
            (1_999, status(1, 0, 0), Action::ClosePorts),
            (1_999, status(1, 0, 0), Action::Wait),
            (2_000, status(1, 0, 0), Action::CloseAttachments),
        ],
        &[
            "draining: no longer ready for clients.",
            "clients: 1 must move; 2 other members can take them.",
            "attachments: 1 still connected...",
            "attachments: 1 closed by the node, because they did not leave in time.",
        ],
    );
}

#[test]
fn drain_awaits_calls_until_deadline() {
    let calls = |calls, finishing| DrainStatus { calls, finishing, ..status(0, 2, 0) };
    let begin = [
        (0, calls(1, 0), Action::Announce),
        (0, calls(1, 0), Action::SendGoAway),
        (2_000, calls(1, 0), Action::CloseAttachments),
        (2_000, calls(1, 0), Action::Wait),
    ];
    let reported = [
        "draining: no longer ready for clients.",
        "clients: 0 must move; 2 other members can take them.",
        "attachments: all have disconnected.",
        "calls: 1 wait for handlers...",
    ];
    for (ms, left, outcome) in [
        (4_000, 0, "calls: all have ended."),
        (28_000, 1, "calls: 1 not answered by handlers in time."),
    ] {
        let hand_over = Action::HandOver(Duration::from_millis((30_000 - ms) / 2));
        let end = [(3_000, calls(0, 1), Action::Wait), (ms, calls(left, 0), hand_over)];
        let outcome = [outcome, "presences: none to hand over."];
        check(GRACE, &[&begin[..], &end].concat(), &[&reported[..], &outcome].concat());
    }
}

#[test]
fn only_node_without_ready_peer_sends_leaves() {
    let stays =
        |others, starting| DrainStatus { has_stays: true, starting, ..status(0, others, 0) };
    let waits = [(0, stays(0, 1), Action::CloseAttachments), (2_999, stays(0, 1), Action::Wait)];
    let secs = Duration::from_secs;
    for script in [
        vec![(2_000, stays(1, 0), Action::HandOver(secs(14)))],
        vec![
            (2_000, stays(0, 0), Action::SendLeaves(secs(21))),
            (4_000, stays(0, 0), Action::HandOver(secs(13))),
        ],
        [&waits[..], &[(4_000, stays(1, 0), Action::HandOver(secs(13)))]].concat(),
        [&waits[..], &[(6_000, stays(0, 1), Action::SendLeaves(secs(18)))]].concat(),
    ] {
        let mut steps = Steps::new(GRACE, Time::ZERO);
        for expected in [Action::Announce, Action::SendGoAway] {
            assert_eq!(steps.next(script[0].1, Time::ZERO), expected);
        }
        for (ms, status, expected) in &script {
            assert_eq!(steps.next(*status, Time::from_millis(*ms)), *expected, "{script:?}");
        }
    }
}

#[test]
fn zero_grace_waits_for_nothing() {
    check(
        Duration::ZERO,
        &[
            (0, status(1, 2, 8), Action::Announce),
            (0, status(1, 2, 8), Action::SendGoAway),
            (0, status(1, 2, 8), Action::CloseAttachments),
            (0, status(0, 2, 8), Action::HandOver(Duration::ZERO)),
            (0, status(0, 2, 8), Action::Close),
        ],
        &[
            "draining: no longer ready for clients.",
            "clients: 1 must move; 2 other members can take them.",
            "attachments: 1 closed by the node, because they did not leave in time.",
            "presences: none to hand over.",
            "messages: 8 bytes not acknowledged in time.",
            "leave: not announced, because members miss messages.",
            "close: all ports.",
        ],
    );
}

#[test]
fn drain_awaits_handover_and_replication() {
    let behind = |peers| DrainStatus { behind: peers, ..status(0, 2, 0) };
    let mut steps = Steps::new(GRACE, Time::ZERO);
    for (ms, expected) in [
        (0, Action::Announce),
        (0, Action::SendGoAway),
        (2_000, Action::HandOver(Duration::from_secs(14))),
    ] {
        assert_eq!(steps.next(behind(0), Time::from_millis(ms)), expected);
    }
    steps.handed_over(7, Some("b"));
    for (ms, peers) in [(2_000, 1), (2_010, 0), (2_020, 1), (2_030, 0), (2_040, 0)] {
        assert_eq!(steps.next(behind(peers), Time::from_millis(ms)), Action::Wait, "{ms}");
    }
    assert_eq!(steps.next(behind(0), Time::from_millis(2_050)), Action::Leave);
    let reported = steps.take_reports();
    for progress in ["7 handed over to b", "members without all changes: 1"] {
        assert!(reported.iter().any(|step| step.detail == progress), "{reported:?}");
    }

    let mut steps = Steps::new(GRACE, Time::ZERO);
    for ms in [0, 0, 2_000] {
        let _before = steps.next(behind(2), Time::from_millis(ms));
    }
    steps.handed_over(7, None);
    assert_eq!(steps.next(behind(2), Time::from_millis(30_000)), Action::Leave);
    let reported = steps.take_reports();
    assert!(
        reported.iter().any(|step| step.detail.starts_with("2 members have not")),
        "{reported:?}"
    );
}

#[test]
fn drain_awaits_copies_of_messages() {
    let only_copy = DrainStatus { has_only_copy: true, ..status(0, 2, 0) };
    let begin = [
        (0, only_copy, Action::Announce),
        (0, only_copy, Action::SendGoAway),
        (2_000, only_copy, Action::HandOver(Duration::from_secs(14))),
        (2_000, only_copy, Action::Wait),
    ];
    let reported = [
        "draining: no longer ready for clients.",
        "clients: 0 must move; 2 other members can take them.",
        "attachments: all have disconnected.",
        "presences: none to hand over.",
        "history: another member copies the messages of topics...",
    ];
    let copied = status(0, 2, 0);
    let in_time = [
        (2_010, copied, Action::Wait),
        (2_020, copied, Action::Wait),
        (2_030, copied, Action::Leave),
    ];
    let end = ["messages: all acknowledged.", "leave: informs the members..."];
    check(GRACE, &[&begin[..], &in_time].concat(), &[&reported[..], &end].concat());
    let late = [(29_999, only_copy, Action::Wait), (30_000, only_copy, Action::Leave)];
    let end = [
        "messages: all acknowledged.",
        "history: no other member has copied all messages of topics in time.",
        "leave: informs the members...",
    ];
    check(GRACE, &[&begin[..], &late].concat(), &[&reported[..], &end].concat());
}

/// The checks of a node that must leave at once from `ms` on, and whose peers have all messages.
fn quiet_leave(ms: u64) -> [Check; 4] {
    let hurry = DrainStatus { hurry: true, ..status(0, 2, 0) };
    [Action::EndClients, Action::Wait, Action::Wait, Action::Leave].map(|it| (ms, hurry, it))
}

#[test]
fn hurry_skips_remaining_steps() {
    let close = [(20, DrainStatus { hurry: true, ..status(0, 2, 0) }, Action::Close)];
    let left =
        ["leave: informs the members...", "leave: the members are informed.", "close: all ports."];
    let drain = [
        (0, status(1, 1, 0), Action::Announce),
        (0, status(1, 1, 0), Action::SendGoAway),
        (9, status(1, 1, 0), Action::Wait),
    ];
    let drained = [
        "draining: no longer ready for clients.",
        "clients: 1 must move; 1 other member can take them.",
        "attachments: 1 still connected...",
    ];
    check(GRACE, &[&drain[..], &quiet_leave(10), &close].concat(), &[drained, left].concat());
}

#[test]
fn hurry_awaits_acknowledgements_briefly() {
    let unacked = DrainStatus { hurry: true, ..status(4, 2, 8) };
    let calling = DrainStatus { calls: 1, unacked_bytes: 0, ..unacked };
    let draining = "draining: no longer ready for clients.";
    let begin = [(0, unacked, Action::Announce), (0, unacked, Action::EndClients)];
    for busy in [unacked, calling] {
        let checks = [&begin[..], &[(1_900, busy, Action::Wait); 3], &quiet_leave(1_950)[1..]];
        check(Duration::ZERO, &checks.concat(), &[draining, "leave: informs the members..."]);
    }
    check(
        Duration::ZERO,
        &[&begin[..], &[(2_000, unacked, Action::Close)]].concat(),
        &[draining, "leave: not announced, because members miss messages.", "close: all ports."],
    );
}

#[test]
fn leave_hands_over_the_vote_first() {
    let voter = DrainStatus { hurry: true, has_raft_vote: true, ..status(4, 2, 0) };
    let begin = [(0, voter, Action::Announce), (0, voter, Action::Wait)];
    let draining = "draining: no longer ready for clients.";
    let waits = "control: another member takes over the Raft vote...";
    let leaves = "leave: informs the members...";
    check(GRACE, &[&begin[..], &quiet_leave(90)].concat(), &[draining, waits, leaves]);
    let kept = [&begin[..], &quiet_leave(5_000).map(|(ms, _, it)| (ms, voter, it))].concat();
    let late = "control: no other member has taken over the Raft vote in time.";
    check(GRACE, &kept, &[draining, waits, late, leaves]);
}
