//! Tests of the hints, which name the first thing to do about a problem.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use waxwing_broker::{AuthReport, UnreadKeys};
use waxwing_config::Config;
use waxwing_config::apps::read_apps;
use waxwing_control::model::GroupId;
use waxwing_control::raft::{GroupReport, VotersProblem};
use waxwing_control::service::{GroupStatus, WaitReason};
use waxwing_link::LinkState;
use waxwing_membership::{Addresses, ControlGroup, MemberState, Members, RaftMembership};
use waxwing_rights::cluster::MissingRules;
use waxwing_router::HistoryReport;
use waxwing_runtime::files::RunningCall;
use waxwing_runtime::problem_codes::{self as codes, PROBLEM_CODES, ProblemCode};
use waxwing_runtime::supervise::{TaskReport, TaskState};
use waxwing_webhook::{HandlerFailure, HandlerReport, RequestError};

use super::{
    database, healthy, load, lost, member_mut, name, network, set_links, set_state, silence,
};
use crate::inputs::{CertificateInputs, DiskInputs, NodeInputs, StatusInputs};
use crate::problems::{self, DetectedProblem};

/// The module `membership` reports these, and tests their hints.
const OF_MEMBERSHIP: [&ProblemCode; 8] = [
    codes::UDP_BLOCKED,
    codes::LOOPBACK_ADDRESS,
    codes::NAME_IN_USE,
    codes::SEEDS_UNREACHABLE,
    codes::UNKNOWN_KEY,
    codes::CLOCK_SKEW,
    codes::TOO_MANY_MEMBERS,
    codes::INCARNATION_NOT_STORED,
];

/// The first words of hints.
const VERBS: [&str; 16] = [
    "add", "allow", "check", "compare", "correct", "give", "let", "look", "raise", "renew", "run",
    "save", "set", "start", "upgrade", "wait",
];

/// Gives each node an address.
fn with_addresses(inputs: &mut StatusInputs) {
    let mut members = Members::clone(&inputs.members);
    for (at, member) in members.by_name.values_mut().enumerate() {
        let address = |port: u16| format!("10.0.0.{}:{port}", at + 1);
        let (grpc, peer, http) = (address(7400), address(7401), address(7402));
        member.addresses = Addresses { grpc, peer, http, ..Addresses::default() };
    }
    inputs.me.addresses = members.by_name[&name("a")].addresses.clone();
    inputs.members = Arc::new(members);
}

fn found(change: impl FnOnce(&mut StatusInputs)) -> Vec<DetectedProblem> {
    let mut inputs = healthy();
    with_addresses(&mut inputs);
    change(&mut inputs);
    problems::find(&inputs)
}

fn in_group(change: impl FnOnce(&mut GroupReport)) -> Vec<DetectedProblem> {
    found(|inputs| change(inputs.control.group.as_mut().unwrap()))
}

fn without_group(status: GroupStatus) -> Vec<DetectedProblem> {
    found(|inputs| (inputs.control.group, inputs.control.status) = (None, status))
}

fn with_shared_address(is_guessed: bool) -> Vec<DetectedProblem> {
    found(|inputs| {
        inputs.node.is_grpc_guessed = is_guessed;
        inputs.me.addresses.grpc = "10.0.0.2:7400".to_owned();
    })
}

fn with_auth(auth: AuthReport) -> Vec<DetectedProblem> {
    found(|inputs| inputs.auth = AuthReport { requires_auth: true, ..auth })
}

/// Problems of all kinds.
fn all() -> Vec<DetectedProblem> {
    let unread = |has_older| UnreadKeys {
        address: "https://login.example/keys".to_owned(),
        why: "status 500".to_owned(),
        has_older,
    };
    let failing = |why| HandlerReport {
        url: "http://10.0.0.9/".into(),
        failure: Some(HandlerFailure { why, age: Duration::ZERO, is_over: false }),
        ..HandlerReport::default()
    };
    let of_status = [302, 400, 401, 403, 404, 405, 429, 500].map(RequestError::Status);
    let others = [
        RequestError::Unreachable("refused".to_owned()),
        RequestError::TimedOut(Duration::from_secs(5)),
        RequestError::RetryAfter { status: 503, pause: Duration::from_secs(60) },
        RequestError::Broken("reset".to_owned()),
        RequestError::Invalid("is not JSON".to_owned()),
    ];
    let handlers: Vec<_> = of_status.into_iter().chain(others).map(failing).collect();
    let task = TaskReport {
        name: "probe".to_owned(),
        kind: "probe",
        state: TaskState::BackingOff,
        restarts: 3,
        count: 1,
    };
    let history = HistoryReport {
        is_on: true,
        bytes: u64::MAX,
        store_error: Some("no space left".to_owned()),
        store_damage: Some("a row is invalid".to_owned()),
        has_too_many_keys: true,
        ..HistoryReport::default()
    };
    let certificate = |days: i64| {
        let not_after = 1_800_000_000 + days * 86_400;
        found(|inputs| {
            inputs.certificate = Some(CertificateInputs {
                not_after,
                authority_not_after: Some(not_after),
                is_for_peers: true,
            });
            inputs.web_certificate = Some(not_after);
        })
    };
    let missing_rules = MissingRules {
        why: "no copy",
        hint: "wait",
        allows_readiness: false,
        refuses_users: false,
    };
    let all = [
        found(|inputs| inputs.fatal = Some("front-grpc ended".to_owned())),
        found(|inputs| inputs.isolated = Some("no member hears it".to_owned())),
        found(|inputs| set_links(inputs, "b", LinkState::Refused, Some("wrong secret"))),
        found(|inputs| set_links(inputs, "b", LinkState::Down, None)),
        found(|inputs| set_links(inputs, "b", LinkState::Connecting, None)),
        found(|inputs| inputs.process.refuses_clients = true),
        found(|inputs| inputs.process.is_memory_short = true),
        found(|inputs| {
            let (at, advice) = (inputs.now, "run a Redis server for data");
            let refusal = crate::redis::LastRefusal { at, advice };
            inputs.refused_commands.insert((Default::default(), "get"), refusal);
        }),
        found(|inputs| inputs.process.open_fds = Some(950)),
        found(|inputs| inputs.sessions.attached = 99_000),
        found(|inputs| inputs.router.slow_mailboxes = 2),
        found(|inputs| member_mut(inputs, "b").load.movable = Some(15)),
        found(|inputs| inputs.load = load(1.0)),
        found(|inputs| inputs.pauses.count = 5),
        found(|inputs| inputs.tasks = vec![task]),
        found(|inputs| inputs.history = history),
        found(|inputs| inputs.live.handlers.clone_from(&handlers)),
        found(|inputs| inputs.handlers.handlers = handlers),
        found(|inputs| inputs.node.allow_plaintext = true),
        found(|inputs| inputs.node.version = "1.2.4".to_owned()),
        found(|inputs| inputs.me.rules = Some(7)),
        found(|inputs| {
            (inputs.me.apps, inputs.node.app_file) = (Some(1), Some("shop.toml".to_owned()));
            let members = Arc::make_mut(&mut inputs.members);
            members.by_name.values_mut().for_each(|member| member.apps = Some(2));
        }),
        found(|inputs| inputs.reload_faults = read_apps(Path::new(""), None).unwrap_err()),
        found(|inputs| inputs.control.format = 2),
        found(|inputs| set_state(inputs, "a", MemberState::Joining)),
        found(|inputs| set_state(inputs, "a", MemberState::Draining)),
        found(|inputs| set_state(inputs, "c", MemberState::Down)),
        found(|inputs| inputs.database = Some(database::failing())),
        found(|inputs| inputs.database = Some(database::unserved())),
        found(|inputs| inputs.database = Some(database::crowding())),
        found(|inputs| inputs.database = Some(database::blocked())),
        found(|inputs| inputs.database = Some(database::stuck_and_dropped())),
        found(|inputs| inputs.needs_database = true),
        found(|inputs| inputs.database = Some(database::with_failed(10))),
        found(|inputs| inputs.database = Some(database::restored())),
        found(|inputs| inputs.database = Some(database::unsafe_watch("no_primary_key"))),
        found(|inputs| inputs.database = Some(database::with_ages(60.0, 600.0))),
        found(|inputs| inputs.database = Some(database::overlap(vec!["old".to_owned()]))),
        found(|inputs| inputs.database = Some(database::overlap(Vec::new()))),
        found(|inputs| (inputs.auth.issuers, inputs.control.durable) = (1, false)),
        found(|inputs| inputs.lost = vec![lost(true)]),
        found(|inputs| silence(inputs, [0, 0])),
        in_group(|group| (group.is_fresh, group.unconfirmed_for) = (false, Duration::MAX)),
        found(|inputs| inputs.disk = Some(DiskInputs { free: 0.0, size: 1e9 })),
        in_group(|group| group.voters_problem = Some(VotersProblem::ZoneMajority)),
        found(|inputs| {
            inputs.file_call = Some(RunningCall { path: "data".into(), age: Duration::MAX })
        }),
        with_shared_address(true),
        certificate(13),
        certificate(-1),
        with_auth(AuthReport::default()),
        with_auth(AuthReport {
            cluster_keys: 2,
            rejects_cluster_keys: true,
            ..AuthReport::default()
        }),
        with_auth(AuthReport {
            keys: 1,
            overridden: 1,
            unread_keys: vec![unread(false), unread(true)],
            ..AuthReport::default()
        }),
        with_auth(AuthReport { missing_rules: Some(missing_rules), ..AuthReport::default() }),
        found(|inputs| (inputs.auth.has_cluster_rules, inputs.control.durable) = (true, false)),
        in_group(|group| group.stopped = Some("disk full".to_owned())),
        in_group(|group| group.quorum = false),
        in_group(|group| group.lagging.push("b".to_owned())),
        found(|inputs| inputs.links[0].is_restarting = true),
        found(|inputs| network(inputs).is_slow = true),
        found(|inputs| network(inputs).is_relayed = true),
        in_group(|group| group.voters_problem = Some(VotersProblem::Unfinished)),
        in_group(|group| group.voters_problem = Some(VotersProblem::NoneToSpare)),
        found(|inputs| inputs.control.status = GroupStatus::Clash(GroupId([1; 16]))),
        without_group(GroupStatus::Member),
        without_group(GroupStatus::Waiting(WaitReason::Rejoining)),
        without_group(GroupStatus::Waiting(WaitReason::Members(2))),
        without_group(GroupStatus::Waiting(WaitReason::Operator)),
        without_group(GroupStatus::Waiting(WaitReason::ToBeAdded)),
    ];
    all.concat()
}

#[test]
fn every_problem_has_a_first_step() {
    let all = all();
    for DetectedProblem { code, message, hint, .. } in &all {
        let verb = hint.split([' ', ';', ':']).next().unwrap();
        assert!(VERBS.contains(&verb), "{}: {message}: {hint}", code.name);
    }
    let tested = all.iter().map(|problem| problem.code).chain(OF_MEMBERSHIP);
    let tested: BTreeSet<_> = tested.map(|code| code.name).collect();
    let known: BTreeSet<_> = PROBLEM_CODES.iter().map(|code| code.name).collect();
    assert_eq!(tested, known, "add a case for each code");
    for code in PROBLEM_CODES {
        let verb = code.first_step.split([' ', '.']).next().unwrap().to_lowercase();
        assert!(VERBS.contains(&verb.as_str()), "{}: {}", code.name, code.first_step);
    }
}

#[test]
fn hint_names_the_file_of_the_application() {
    let found = found(|inputs| {
        (inputs.me.rules, inputs.node.app_file) = (Some(7), Some("shop.toml".to_owned()));
    });
    assert_eq!(found[0].hint, "compare shop.toml and its variables on nodes a and b");
}

#[test]
fn cause_of_down_node_is_a_sentence() {
    for (problem, expected) in [
        (None, "c is down: it does not answer"),
        (Some("silent; connection refused"), "c is down: its address refuses connections"),
    ] {
        let found = found(|inputs| {
            set_state(inputs, "c", MemberState::Down);
            let members = Arc::make_mut(&mut inputs.members);
            members.by_name.get_mut(&name("c")).unwrap().problem = problem.map(str::to_owned);
        });
        assert!(found.iter().any(|one| one.message == expected), "{found:?}");
    }
}

#[test]
fn first_step_names_the_host() {
    let all = all();
    for (code, expected) in [
        ("member_down", "look at host 10.0.0.3 of node c: does it run,"),
        ("link_down", "check on host 10.0.0.1 of node a that TCP reaches 10.0.0.2:7401"),
        ("rules_not_stored", "add the setting node.data_dir on host 10.0.0.1 of node a, and"),
        ("slow_sessions", "run: waxwing sessions list --slow --node 10.0.0.1:7400"),
        ("control_voters_missing", "look at the end of the log on host 10.0.0.2 of node b"),
    ] {
        let found = all.iter().find(|problem| problem.code.name == code).unwrap();
        assert!(found.hint.starts_with(expected), "{}", found.hint);
    }
    // A member of an earlier version may announce no address.
    let mut inputs = healthy();
    set_state(&mut inputs, "c", MemberState::Down);
    let found = problems::find(&inputs);
    assert!(found.iter().any(|one| one.hint.starts_with("look at the host of node c")));
}

#[test]
fn only_guessed_address_must_be_unique() {
    assert_eq!([true, false].map(|it| with_shared_address(it).len()), [1, 0]);
}

#[test]
fn node_with_keys_is_not_anonymous() {
    let mut config = Config::for_test("a");
    config.security.allow_anonymous = true;
    assert!(NodeInputs::of(&config).insecure());
    config.security.app_file = Some("waxwing.app.toml".into());
    assert!(!NodeInputs::of(&config).insecure());
}

#[test]
fn node_waits_only_for_existing_leader() {
    for (is_fresh, expected) in [(true, "wait"), (false, "majority")] {
        let found = found(|inputs| {
            let group = Some(ControlGroup { is_fresh, ..ControlGroup::default() });
            let peer = Arc::make_mut(&mut inputs.members).by_name.get_mut(&name("c")).unwrap();
            peer.control = Some(RaftMembership { id: 3, durable: false, group, format: 1 });
            inputs.control.status = GroupStatus::Waiting(WaitReason::ToBeAdded);
            inputs.control.group = None;
        });
        assert!(found[0].hint.contains(expected), "{found:?}");
    }
}
