//! Tests of the problem that each cause is reported as.

use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_broker::{AuthReport, UnreadKeys};
use waxwing_control::model::GroupId;
use waxwing_control::raft::{GroupReport, VotersProblem};
use waxwing_control::service::{GroupStatus, WaitReason};
use waxwing_link::LinkState;
use waxwing_membership::{ControlGroup, MemberState, Members, Problem, RaftMembership};
use waxwing_router::HistoryReport;
use waxwing_runtime::problem_codes::{CLOCK_SKEW, ISOLATED, SEEDS_UNREACHABLE};
use waxwing_webhook::{HandlerFailure, HandlerReport, RequestError};

use super::{
    codes, healthy, load, lost, member_mut, name, network, report, set_links, set_state, silence,
};
use crate::inputs::{CertificateInputs, DiskInputs, StatusInputs};
use crate::problems::{self, ProblemLog};

/// Applies `change` to the inputs of a healthy cluster, and checks the problems, readiness and
/// convergence. The worst problem comes first.
fn check(change: impl FnOnce(&mut StatusInputs), problems: &[&str], ready: bool, converged: bool) {
    let mut inputs = healthy();
    change(&mut inputs);
    assert_eq!(codes(&inputs), problems);
    assert_eq!(inputs.not_ready().is_none(), ready, "{:?}", inputs.not_ready());
    assert_eq!(report(&inputs).cluster.converged, converged);
}

#[test]
fn missing_or_rejected_keys_are_reported() {
    let codes = |auth: AuthReport| {
        let mut inputs = healthy();
        inputs.auth = auth;
        codes(&inputs)
    };
    let no_keys = AuthReport { requires_auth: true, ..AuthReport::default() };
    assert_eq!(codes(AuthReport::default()), [""; 0], "authentication is off");
    assert_eq!(codes(no_keys.clone()), ["error no_keys"]);
    assert_eq!(codes(AuthReport { keys: 1, ..no_keys.clone() }), [""; 0]);
    assert_eq!(codes(AuthReport { issuers: 1, ..no_keys.clone() }), [""; 0]);
    let unread =
        UnreadKeys { address: "https://a".to_owned(), why: "refused".to_owned(), has_older: false };
    let issuer = AuthReport { issuers: 1, unread_keys: vec![unread], ..no_keys };
    assert_eq!(codes(issuer), ["warning issuer_keys"]);
    let cluster = AuthReport { cluster_keys: 1, ..no_keys };
    assert_eq!(codes(cluster.clone()), [""; 0]);
    let rejecting = AuthReport { rejects_cluster_keys: true, ..cluster.clone() };
    assert_eq!(codes(rejecting), ["error stale_keys"]);
    let both = AuthReport { keys: 1, overridden: 1, ..cluster };
    assert_eq!(codes(both), ["warning keys_overridden"]);
}

#[test]
fn members_with_other_state_are_reported() {
    let mut inputs = healthy();
    let set_rules = |inputs: &mut StatusInputs, rules, apps| {
        let mut members = Members::clone(&inputs.members);
        let member = members.by_name.get_mut(&name("b")).unwrap();
        (member.rules, member.apps) = (rules, apps);
        inputs.members = Arc::new(members);
    };
    inputs.node.app_file = Some("waxwing.app.toml".to_owned());
    inputs.me.apps = Some(1);
    let mut log = ProblemLog::default();
    let mut seen = |inputs: &StatusInputs| {
        let rows = log.observe(problems::find(inputs), inputs.now);
        rows.into_iter().map(|row| row.code).collect::<Vec<_>>()
    };
    for (rules, apps, expected) in [
        (Some(7), Some(2), &["topic_rules_differ"][..]),
        (None, Some(2), &["app_files_differ"]),
        (None, Some(1), &[]),
        // The other members have no file.
        (None, None, &[]),
    ] {
        set_rules(&mut inputs, rules, apps);
        assert_eq!(seen(&inputs), expected);
    }
    // These members announce no format, as those of version 0.1.0.
    inputs.control.format = 2;
    assert_eq!(seen(&inputs), ["control_old_member"; 2]);
}

#[test]
fn missing_copy_of_history_is_reported() {
    let mut inputs = healthy();
    inputs.history = HistoryReport { is_on: true, bytes: 100, ..HistoryReport::default() };
    let mut log = ProblemLog::default();
    let mut is_reported = |inputs: &StatusInputs| {
        let rows = log.observe(problems::find(inputs), inputs.now);
        rows.iter().any(|row| row.code == "history_not_copied")
    };
    let at_risk = |inputs: &StatusInputs| report(inputs).history.at_risk;
    assert!(!is_reported(&inputs), "a new copy needs a moment");
    inputs.now = inputs.now + Duration::from_secs(10);
    assert!(is_reported(&inputs));
    assert_eq!(at_risk(&inputs), "messages that no other node has yet");
    for peer in ["b", "c"] {
        set_state(&mut inputs, peer, MemberState::Down);
    }
    assert!(!is_reported(&inputs), "no other node could have a copy");
    assert_eq!(at_risk(&inputs), "everything, because this node is alone");
    inputs.history.has_stored_topics = true;
    assert_eq!(at_risk(&inputs), "only topics without store");
    inputs.history.is_copied = true;
    assert_eq!(at_risk(&inputs), "");
}

#[test]
fn full_history_is_reported() {
    let mut inputs = healthy();
    let half = inputs.limits.history as u64 / 2;
    for (bytes, copied_bytes, memory, expected) in
        [(half, 0, 89, 0), (half, half, 0, 1), (0, 0, 90, 1)]
    {
        let (is_on, is_copied, memory_limit) = (true, true, Some(100));
        inputs.history = HistoryReport {
            is_on,
            is_copied,
            bytes,
            copied_bytes,
            memory,
            memory_limit,
            ..HistoryReport::default()
        };
        assert_eq!(codes(&inputs), vec!["warning history_full"; expected]);
    }
    (inputs.history.memory, inputs.history.namespace_bytes) = (0, half);
    assert_eq!(codes(&inputs), ["warning history_full"]);
}

#[test]
fn failing_handler_is_reported() {
    let mut inputs = healthy();
    let failure = |is_over| {
        Some(HandlerFailure { why: RequestError::Status(500), age: Duration::ZERO, is_over })
    };
    for (is_down, failure, state, expected) in [
        (false, None, "up", 0),
        (false, failure(true), "up", 0),
        (false, failure(false), "failing", 1),
        (true, failure(false), "down", 1),
    ] {
        let url = "http://localhost/".into();
        let handler = HandlerReport { url, is_down, failure, ..HandlerReport::default() };
        inputs.handlers.handlers = vec![handler];
        assert_eq!(codes(&inputs), vec!["warning handler_failing"; expected]);
        assert_eq!(report(&inputs).handlers.called[0].state, state);
    }
}

#[test]
fn control_problems_follow_the_group_status() {
    let changed = |change: fn(&mut StatusInputs)| {
        let mut inputs = healthy();
        change(&mut inputs);
        (report(&inputs).control, codes(&inputs))
    };
    let (control, problems) = changed(|_| {});
    assert_eq!((&*control.role, &*control.leader, control.quorum), ("voter", "b", true));
    assert_eq!(problems, [""; 0]);
    let group_changed = |change: fn(&mut GroupReport)| {
        let mut inputs = healthy();
        change(inputs.control.group.as_mut().unwrap());
        (report(&inputs).control.role, codes(&inputs))
    };
    assert_eq!(group_changed(|group| group.voter = false).0, "learner");
    assert_eq!(group_changed(|group| group.leads = true).0, "leader");
    assert_eq!(group_changed(|group| group.quorum = false).1, ["warning control_no_quorum"]);
    let unfinished = |group: &mut GroupReport| {
        group.voters_problem = Some(VotersProblem::Unfinished);
    };
    assert_eq!(group_changed(unfinished).1, ["warning control_voters_changing"]);
    let none_to_spare = |group: &mut GroupReport| {
        group.voters_problem = Some(VotersProblem::NoneToSpare);
    };
    assert_eq!(group_changed(none_to_spare).1, ["warning control_voters_missing"]);
    // Without a quorum no change can continue.
    let lost = |group: &mut GroupReport| {
        (group.quorum, group.voters_problem) = (false, Some(VotersProblem::Unfinished));
    };
    assert_eq!(group_changed(lost).1, ["warning control_no_quorum"]);
    let stopped = |group: &mut GroupReport| group.stopped = Some("disk full".to_owned());
    assert_eq!(group_changed(stopped).1, ["error control_stopped"]);
    let (_, problems) =
        changed(|inputs| inputs.control.status = GroupStatus::Clash(GroupId([1; 16])));
    assert_eq!(problems, ["error control_two_groups"]);
    let without_group = |inputs: &mut StatusInputs| {
        (inputs.control.group, inputs.control.status) =
            (None, GroupStatus::Waiting(WaitReason::Operator));
    };
    let (control, problems) = changed(without_group);
    assert_eq!((&*control.role, control.quorum), ("none", false));
    assert_eq!(problems, ["warning control_no_group"]);
    // A node without a group is not reported in its first 10 s.
    let mut started = healthy();
    without_group(&mut started);
    started.now = Time::from_millis(9_000);
    assert_eq!(codes(&started), [""; 0]);
}

#[test]
fn each_fault_is_reported_as_its_problem() {
    check(|_| (), &[], true, true);
    check(|f| f.isolated = Some("no peer hears it".into()), &["error isolated"], false, false);
    check(|f| f.fatal = Some("front-grpc ended".into()), &["error stopping"], false, false);
    check(|f| f.node.allow_plaintext = true, &["warning insecure"], true, true);
    for (days_left, wanted) in [
        (15, &[][..]),
        (13, &["warning certificate_expiring"]),
        (-1, &["error certificate_expired"]),
    ] {
        let not_after = 1_800_000_000 + days_left * 86_400;
        let certificate =
            CertificateInputs { not_after, authority_not_after: None, is_for_peers: true };
        check(|f| f.certificate = Some(certificate), wanted, true, true);
        check(|f| f.web_certificate = Some(not_after), wanted, true, true);
    }
    check(|f| f.router.slow_mailboxes = 2, &["warning slow_sessions"], true, true);
    check(|f| member_mut(f, "b").load.movable = Some(14), &[], true, true);
    check(|f| f.load = load(1.0), &["warning saturated"], true, true);
    check(|f| f.pauses.count = 4, &[], true, true);
    check(|f| f.pauses.count = 5, &["warning pauses"], true, true);
    check(|f| f.load = load(0.5), &[], true, true);
    check(|f| f.process.open_fds = Some(950), &["warning limit_near"], true, true);
    check(|f| f.process.refuses_clients = true, &["error clients_refused"], true, true);
    check(|f| f.sessions.attached = 99_000, &["warning limit_near"], true, true);
    check(|f| f.interests_exchanged = false, &[], true, false);
    check(|f| set_state(f, "a", MemberState::Joining), &["warning not_ready"], false, false);
    check(|f| set_state(f, "a", MemberState::Draining), &["info draining"], false, false);
    check(|f| set_state(f, "b", MemberState::Joining), &[], true, false);
    // A silent peer never makes a ready node unready.
    check(
        |f| set_state(f, "b", MemberState::Down),
        &["warning members_missing", "warning member_down"],
        true,
        true,
    );
    check(|f| set_state(f, "b", MemberState::Leaving), &["warning members_missing"], true, true);
    check(
        |f| set_links(f, "b", LinkState::Refused, Some("wrong secret")),
        &["error link_refused"],
        true,
        false,
    );
    check(|f| set_links(f, "b", LinkState::Down, None), &["warning link_down"], true, false);
    check(|f| f.links.clear(), &["info link_connecting", "info link_connecting"], true, true);
}

#[test]
fn unconfirmed_copy_is_reported_beside_a_leader() {
    // Each row: the seconds without a confirmation, this node's quorum, and whether `b` is fresh.
    for (seconds, quorum, is_fresh, wanted) in [
        (9, true, true, &[][..]),
        (10, true, false, &["warning control_lagging"]),
        (10, false, true, &["warning control_no_quorum", "warning control_lagging"]),
        (10, false, false, &["warning control_no_quorum"]),
    ] {
        let mut inputs = healthy();
        let own = inputs.control.group.as_mut().unwrap();
        (own.quorum, own.is_fresh, own.unconfirmed_for) =
            (quorum, false, Duration::from_secs(seconds));
        let group = ControlGroup { id: own.group.0, is_fresh, ..Default::default() };
        member_mut(&mut inputs, "b").control =
            Some(RaftMembership { id: 2, durable: true, group: Some(group), format: 2 });
        assert_eq!(codes(&inputs), wanted);
        let advises_recovery = problems::find(&inputs).iter().any(|it| it.hint.contains("Recover"));
        assert_eq!(advises_recovery, !quorum && !is_fresh);
    }
}

#[test]
fn replaced_member_without_disk_causes_no_warning() {
    for (durable, expect, is_reported) in
        [(false, 2, false), (true, 2, true), (false, 0, true), (false, 3, true)]
    {
        let mut inputs = healthy();
        set_state(&mut inputs, "c", MemberState::Down);
        member_mut(&mut inputs, "c").control =
            Some(RaftMembership { id: 3, durable, group: None, format: 2 });
        (inputs.node.expect, inputs.lost) = (expect, vec![lost(durable)]);
        let found = problems::find(&inputs);
        let has = |code| found.iter().any(|problem| problem.code.name == code);
        assert_eq!([has("member_down"), has("member_lost")], [is_reported; 2], "{found:?}");
    }
}

#[test]
fn only_simultaneous_silence_blames_own_network() {
    for (seconds, is_cut_off) in [([50, 52], true), ([50, 60], false)] {
        let mut inputs = healthy();
        silence(&mut inputs, seconds);
        assert_eq!(codes(&inputs).iter().any(|code| code == "warning cut_off"), is_cut_off);
    }
}

#[test]
fn down_member_shows_no_load() {
    let mut inputs = healthy();
    member_mut(&mut inputs, "c").load.presences = 7;
    assert_eq!(report(&inputs).members[2].presences, 7);
    set_state(&mut inputs, "c", MemberState::Down);
    let row = &report(&inputs).members[2];
    assert_eq!((row.sessions, row.presences), (0, 0));
}

#[test]
fn half_broken_paths_name_their_cause() {
    check(|f| network(f).is_slow = true, &["warning member_slow"], true, true);
    check(|f| network(f).is_relayed = true, &["warning link_relayed"], true, true);
    check(|f| f.links[0].is_restarting = true, &["warning link_restarting"], true, true);
    let lags = |f: &mut StatusInputs| f.control.group.as_mut().unwrap().lagging.push("b".into());
    check(lags, &["warning control_lagging"], true, true);
    let is_in_other_group = |f: &mut StatusInputs| {
        lags(f);
        let group = ControlGroup { id: [9; 16], written: true, ..ControlGroup::default() };
        let control = RaftMembership { id: 2, durable: true, group: Some(group), format: 2 };
        let members = std::sync::Arc::make_mut(&mut f.members);
        members.by_name.get_mut(&name("b")).unwrap().control = Some(control);
    };
    check(is_in_other_group, &["error control_two_groups"], true, true);
}

#[test]
fn refused_link_is_reported_with_its_reason() {
    let mut inputs = healthy();
    set_links(&mut inputs, "b", LinkState::Refused, Some("wrong secret"));
    let report = report(&inputs);
    let message = "the link from this node to b is refused: wrong secret";
    assert_eq!(report.problems[0].message, message);
    let b = report.members.iter().find(|member| member.name == "b").unwrap();
    assert_eq!((b.link.out.as_str(), b.link.inward.as_str()), ("refused", "refused"));
    assert_eq!(b.problems, ["wrong secret"]);
}

#[test]
fn membership_problems_are_reported_once_with_age() {
    let mut inputs = healthy();
    let problem = |code, message: &str| Problem {
        code,
        message: message.into(),
        hint: "set the clock".into(),
        since: Time::from_millis(90_000),
    };
    inputs.isolated = Some("no peer hears it".into());
    inputs.membership_problems =
        vec![problem(ISOLATED, "no peer hears it"), problem(CLOCK_SKEW, "b is 3 min ahead")];
    assert_eq!(codes(&inputs), ["error isolated", "warning clock_skew"]);
    let skew = report(&inputs).problems.pop().unwrap();
    assert_eq!((skew.since_s, skew.hint.as_str()), (10.0, "set the clock"));
}

#[test]
fn problem_keeps_its_start_until_solved() {
    let mut log = ProblemLog::default();
    let mut inputs = healthy();
    inputs.node.allow_anonymous = true;
    let mut since = |inputs: &StatusInputs, now_s: u64| {
        let found = problems::find(inputs);
        let rows = log.observe(found, Time::from_millis(now_s * 1_000));
        rows.iter().map(|row| (row.code.clone(), row.since_s)).collect::<Vec<_>>()
    };
    assert_eq!(since(&inputs, 100), [("insecure".into(), 0.0)]);
    set_links(&mut inputs, "b", LinkState::Down, None);
    assert_eq!(since(&inputs, 103), [("insecure".into(), 3.0), ("link_down".into(), 0.0)]);
    assert_eq!(since(&inputs, 105), [("insecure".into(), 5.0), ("link_down".into(), 2.0)]);
    inputs = healthy();
    assert_eq!(since(&inputs, 106), []);
    inputs.node.allow_anonymous = true;
    assert_eq!(since(&inputs, 107), [("insecure".into(), 0.0)]);
}

#[test]
fn cluster_has_not_converged_without_seeds() {
    check(
        |inputs| {
            inputs.membership_problems = vec![Problem {
                code: SEEDS_UNREACHABLE,
                message: "no answer".into(),
                hint: "check the network".into(),
                since: Time::ZERO,
            }];
        },
        &["warning seeds_unreachable"],
        true,
        false,
    );
}

#[test]
fn cluster_converges_after_copies_and_votes() {
    check(|inputs| inputs.control.awaited = Some("a vote moves".to_owned()), &[], true, false);
    for (is_current, converged) in [(false, false), (true, true)] {
        let copy = |inputs: &mut StatusInputs| {
            network(inputs).history_digest = Some(inputs.members.digest() + u64::from(!is_current));
        };
        check(copy, &[], true, converged);
    }
}

#[test]
fn full_disk_is_a_problem() {
    for (free, size, expected) in
        [(4e3, 1e9, &["warning disk_full"][..]), (1e6, 1e9, &[]), (0.0, 0.0, &[])]
    {
        check(|inputs| inputs.disk = Some(DiskInputs { free, size }), expected, true, true);
    }
}
