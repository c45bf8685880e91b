//! The report and the problems that given inputs result in.

mod causes;
mod database;
#[expect(clippy::disallowed_methods, reason = "a test may wait for a disk")]
mod hints;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::{ClusterName, Incarnation, Namespace, NodeName, Time};
use waxwing_broker::{AuthReport, SessionCounts};
use waxwing_config::{Faults, Limits};
use waxwing_control::model::GroupId;
use waxwing_control::raft::GroupReport;
use waxwing_control::raft::types::RaftMember;
use waxwing_control::service::{ControlReport, GroupStatus};
use waxwing_handlers::HandlersReport;
use waxwing_link::{Direction, LinkReport, LinkState};
use waxwing_live::LiveReport;
use waxwing_membership::{Addresses, Load, Member, MemberState, Members, RememberedMember};
use waxwing_replicator::PresenceReport;
use waxwing_router::{HistoryReport, RouterReport};
use waxwing_runtime::supervise::{NamespaceLoad, TaskReport, TaskState};

use super::assemble::assemble;
use super::inputs::{NodeInputs, ProbeTraffic, ProcessInputs, StatusInputs};
use super::problems::{self, ProblemLog};
use super::{StatusReport, TaskStatus};

fn name(name: &str) -> NodeName {
    NodeName::parse(name).unwrap()
}

fn member(called: &str, state: MemberState) -> Member {
    Member {
        name: name(called),
        incarnation: Incarnation(7),
        addresses: Addresses::default(),
        version: "1.2.3".into(),
        state,
        load: Load { sessions: 5, presences: 0, movable: Some(5) },
        control: None,
        rules: None,
        apps: None,
        traits: Default::default(),
        me: called == "a",
        since: Time::from_millis(40_000),
        problem: None,
        network: Default::default(),
    }
}

fn link(peer: &str, direction: Direction, state: LinkState) -> LinkReport {
    LinkReport {
        peer: name(peer),
        direction,
        state,
        rtt: Some(Duration::from_micros(1_500)),
        unacked_bytes: 10,
        retransmitted: 0,
        lag: None,
        reconnects: 0,
        problem: None,
        is_restarting: false,
    }
}

/// Inputs of node `a`, 100 s after its start. It is linked with `b` and `c`, all three are ready,
/// and there are no problems.
fn healthy() -> StatusInputs {
    let peers = ["b", "c"];
    let rows = ["a", "b", "c"].map(|called| (name(called), member(called, MemberState::Ready)));
    let both = [Direction::Out, Direction::In];
    StatusInputs {
        node: NodeInputs {
            memory_budget: Some(1 << 30),
            name: name("a"),
            cluster: ClusterName::parse("test").unwrap(),
            version: "1.2.3".into(),
            allow_plaintext: false,
            allow_anonymous: false,
            is_grpc_guessed: false,
            expect: 3,
            app_file: None,
            development_token: None,
        },
        started: Time::ZERO,
        now: Time::from_millis(100_000),
        me: member("a", MemberState::Ready),
        members: Arc::new(Members { by_name: rows.into_iter().collect() }),
        links: peers
            .iter()
            .flat_map(|peer| both.map(|way| link(peer, way, LinkState::Up)))
            .collect(),
        linked: peers.iter().map(|peer| name(peer)).collect(),
        interests_exchanged: true,
        isolated: None,
        membership_problems: Vec::new(),
        lost: Vec::new(),
        disk: None,
        file_call: None,
        router: RouterReport::default(),
        history: HistoryReport::default(),
        presence: PresenceReport::default(),
        lacking: Vec::new(),
        auth: AuthReport { requires_auth: true, cluster_keys: 2, ..AuthReport::default() },
        control: ControlReport {
            id: 1,
            durable: true,
            status: GroupStatus::Member,
            group: Some(group()),
            format: 1,
            namespaces: 0,
            keys: 0,
            leases: 0,
            awaited: None,
        },
        reload_faults: Faults::default(),
        probes: ProbeTraffic::default(),
        published_by_http: 0,
        published_by_redis: 0,
        refused_commands: Default::default(),
        published_by_web: 0,
        sessions: SessionCounts { attached: 4, redis: 1, http: 1, web: 1, lingering: 1 },
        handlers: HandlersReport::default(),
        live: LiveReport::default(),
        database: None,
        needs_database: false,
        limits: Arc::new(Limits::default()),
        tasks: Vec::new(),
        load: Vec::new(),
        pauses: Default::default(),
        fatal: None,
        process: ProcessInputs { open_fds: Some(10), max_fds: Some(1_000), ..Default::default() },
        certificate: None,
        web_certificate: None,
        unix_s: 1_800_000_000,
    }
}

fn group() -> GroupReport {
    GroupReport {
        id: 1,
        group: GroupId([7; 16]),
        term: 3,
        leader: Some(RaftMember { name: "b".to_owned(), ..RaftMember::default() }),
        leads: false,
        quorum: true,
        is_fresh: true,
        unconfirmed_for: Duration::ZERO,
        voter: true,
        applied: 12,
        voters_problem: None,
        stopped: None,
        lagging: Vec::new(),
    }
}

fn member_mut<'a>(inputs: &'a mut StatusInputs, called: &str) -> &'a mut Member {
    Arc::make_mut(&mut inputs.members).by_name.get_mut(&name(called)).unwrap()
}

/// Lets `b` and `c` fall silent at these seconds.
fn silence(inputs: &mut StatusInputs, seconds: [u64; 2]) {
    for (called, second) in ["b", "c"].into_iter().zip(seconds) {
        set_state(inputs, called, MemberState::Down);
        member_mut(inputs, called).network.silent_since = Some(Time::from_millis(second * 1_000));
    }
}

fn lost(is_durable: bool) -> (NodeName, RememberedMember) {
    let (address, incarnation) = ("10.0.0.4:7401".to_owned(), Incarnation(7));
    (name("d"), RememberedMember { address, raft_id: 4, incarnation, is_durable })
}

fn set_state(inputs: &mut StatusInputs, called: &str, state: MemberState) {
    let mut members = Members::clone(&inputs.members);
    members.by_name.get_mut(&name(called)).unwrap().state = state;
    inputs.members = Arc::new(members);
    if called == "a" {
        inputs.me.state = state;
    }
}

fn set_links(inputs: &mut StatusInputs, peer: &str, state: LinkState, problem: Option<&str>) {
    for link in inputs.links.iter_mut().filter(|link| link.peer == name(peer)) {
        link.state = state;
        link.problem = problem.map(str::to_owned);
    }
    inputs.linked.remove(&name(peer));
}

fn report(inputs: &StatusInputs) -> StatusReport {
    assemble(inputs, ProblemLog::default().observe(problems::find(inputs), inputs.now))
}

fn codes(inputs: &StatusInputs) -> Vec<String> {
    let problems = report(inputs).problems;
    problems.iter().map(|problem| format!("{} {}", problem.severity, problem.code)).collect()
}

#[test]
fn unready_node_gives_the_reason() {
    let mut inputs = healthy();
    set_state(&mut inputs, "a", MemberState::Joining);
    assert_eq!(inputs.not_ready().unwrap().into_text(), "this node is joining the cluster");
    inputs.lacking = vec![name("c")];
    assert_eq!(inputs.not_ready().unwrap().into_text(), "waiting for the presences of c");
    inputs.linked = BTreeSet::new();
    assert_eq!(inputs.not_ready().unwrap().into_text(), "waiting for links with b, c");
    inputs.node.expect = 4;
    assert_eq!(inputs.not_ready().unwrap().into_text(), "3 of 4 expected members are live");
    inputs.isolated = Some("b and c don't hear it".into());
    assert_eq!(
        inputs.not_ready().unwrap().into_text(),
        "this node is isolated: b and c don't hear it"
    );
    assert_eq!(report(&inputs).node.state, "isolated");
}

#[test]
fn report_has_the_values_of_its_inputs() {
    let mut inputs = healthy();
    inputs.router = RouterReport {
        topics: 11,
        subscriptions: 21,
        patterns: 2,
        published: 100,
        delivered: 50,
        forwarded: 30,
        dropped: 1,
        gaps: [1, 0, 0, 0],
        ..RouterReport::default()
    };
    inputs.probes = ProbeTraffic { published: 4, forwarded: 4 };
    set_state(&mut inputs, "c", MemberState::Down);
    let report = report(&inputs);

    let node = &report.node;
    assert_eq!((node.id.as_str(), node.incarnation, node.uptime_s), ("a@7", 7, 100.0));
    assert_eq!((node.state.as_str(), node.insecure), ("ready", false));
    let cluster = &report.cluster;
    assert_eq!((cluster.members, cluster.ready, cluster.converged), (2, 2, true));
    let rows: Vec<_> = report
        .members
        .iter()
        .map(|m| (m.name.as_str(), m.state.as_str(), m.me, m.up_s, m.sessions, m.link.out.as_str()))
        .collect();
    let expected = [
        ("a", "ready", true, 100.0, 4, ""),
        ("b", "ready", false, 60.0, 5, "up"),
        ("c", "down", false, 0.0, 0, "silent"),
    ];
    assert_eq!(rows, expected);
    assert_eq!(report.members[1].link.rtt_ms, Some(1.5));
    let p = &report.pubsub;
    assert_eq!((p.topics, p.subscriptions, p.patterns), (11, 21, 2));
    assert_eq!((p.published_total, p.delivered_total, p.forwarded_total), (96, 50, 26));
    let sessions = &report.sessions;
    assert_eq!((sessions.grpc, sessions.redis, sessions.http, sessions.web), (1, 1, 1, 1));
    assert_eq!(sessions.lingering, 1);
}

#[test]
fn member_lists_each_problem_once() {
    for (member, out, inward, expected) in [
        (Some("silent"), Some("silent for 3 s"), Some("silent for 3 s"), &["silent"][..]),
        (
            Some("silent"),
            Some("connection refused"),
            Some("the connection broke"),
            &["silent", "connection refused"],
        ),
        (
            Some("silent; connection refused"),
            Some("connection refused"),
            None,
            &["silent; connection refused"],
        ),
        (None, None, Some("the connection broke"), &["the connection broke"]),
        (None, None, None, &[]),
    ] {
        let mut inputs = healthy();
        set_links(&mut inputs, "b", LinkState::Down, None);
        for link in inputs.links.iter_mut().filter(|link| link.peer == name("b")) {
            let why = if link.direction == Direction::Out { out } else { inward };
            link.problem = why.map(str::to_owned);
        }
        let mut members = Members::clone(&inputs.members);
        members.by_name.get_mut(&name("b")).unwrap().problem = member.map(str::to_owned);
        inputs.members = Arc::new(members);
        assert_eq!(report(&inputs).members[1].problems, expected);
    }
}

#[test]
fn limits_show_usage_where_it_is_counted() {
    let mut inputs = healthy();
    inputs.router.fullest_send_queue = 4_096;
    let rows = report(&inputs).limits;
    let used = |name: &str| rows.iter().find(|row| row.name == name).unwrap().used;
    assert_eq!(used("sessions"), Some(4));
    assert_eq!(used("members"), Some(3));
    assert_eq!(used("link_window"), Some(4_096));
    let counted = rows.iter().filter(|row| row.used.is_some()).map(|row| &row.name);
    let expected = [
        "sessions",
        "topics",
        "presence_transfer",
        "history",
        "link_window",
        "live_bytes",
        "members",
    ];
    assert_eq!(counted.collect::<Vec<_>>(), expected);
    assert!(rows.iter().all(|row| row.max > 0 && !row.unit.is_empty()), "{rows:?}");
}

/// The load of a node with one namespace, whose clients wait in this share of the time.
fn load(waiting: f64) -> Vec<NamespaceLoad> {
    vec![NamespaceLoad { namespace: Some(Namespace::default()), threads: 2.0, waiting }]
}

#[test]
fn many_tasks_of_one_kind_share_a_row() {
    let task = |kind: &'static str, name: &str, state, restarts| TaskReport {
        name: name.into(),
        kind,
        state,
        restarts,
        count: 1,
    };
    let mut inputs = healthy();
    inputs.tasks = vec![
        task("session", "session http 1", TaskState::Running, 0),
        task("session", "session http 2", TaskState::Running, 0),
        task("link-dialer", "link-dialer b", TaskState::Running, 1),
        task("link-dialer", "link-dialer c", TaskState::BackingOff, 2),
    ];
    inputs.tasks.extend(
        (0..20).map(|i| task("link-reader", &format!("link-reader {i}"), TaskState::Running, 1)),
    );
    let rows: Vec<_> = report(&inputs)
        .tasks
        .into_iter()
        .map(|TaskStatus { name, state, restarts, count }| (name, state, restarts, count))
        .collect();
    let expected = [
        ("link-dialer b", "running", 1, 1),
        ("link-dialer c", "backing off", 2, 1),
        ("link-reader", "running", 20, 20),
        ("session", "running", 0, 2),
    ];
    assert_eq!(rows, expected.map(|(n, s, r, c)| (n.to_owned(), s.to_owned(), r, c)));
    assert_eq!(codes(&inputs), ["warning task_failing"]);
}

#[test]
fn json_document_keeps_its_fields() {
    let json = serde_json::to_value(report(&healthy())).unwrap();
    let keys = |at: &str| -> Vec<String> {
        json.pointer(at).unwrap().as_object().unwrap().keys().cloned().collect()
    };
    let has = |at: &str, expected: &[&str]| {
        let keys = keys(at);
        assert!(expected.iter().all(|key| keys.iter().any(|k| k == key)), "{at}: {keys:?}");
    };
    has("", &["node", "cluster", "members", "sessions", "pubsub", "limits", "tasks", "problems"]);
    has("/history", &["is_on", "bytes", "oldest_s", "keeper", "is_copied", "not_recovered_total"]);
    has("/node", &["name", "id", "incarnation", "version", "state", "uptime_s", "insecure"]);
    has("/node", &["cpu_s", "rss_bytes"]);
    has("/cluster", &["name", "members", "ready", "converged"]);
    has("/members/0", &["name", "state", "addresses", "link", "sessions", "presences"]);
    has("/members/0/addresses", &["grpc", "peer", "http"]);
    has("/members/0/link", &["out", "in", "rtt_ms", "unacked_bytes", "lag_ms"]);
    has("/limits/0", &["name", "used", "max", "unit"]);
    let back: StatusReport = serde_json::from_value(json.clone()).unwrap();
    assert_eq!(serde_json::to_value(back).unwrap(), json);
    let older: StatusReport = serde_json::from_str("{\"node\":{\"name\":\"a\"}}").unwrap();
    assert_eq!(older.node.name, "a");
}

/// The path to the member `b`.
fn network(inputs: &mut StatusInputs) -> &mut waxwing_membership::MemberNetwork {
    &mut Arc::make_mut(&mut inputs.members).by_name.get_mut(&name("b")).unwrap().network
}

#[test]
fn member_can_be_older_than_the_answering_node() {
    let mut inputs = healthy();
    let mut members = Members::clone(&inputs.members);
    members.by_name.get_mut(&name("b")).unwrap().incarnation = Incarnation(1_799_996_400_000);
    inputs.members = Arc::new(members);
    assert_eq!(
        Vec::from_iter(report(&inputs).members.iter().map(|it| it.up_s)),
        [100.0, 3_600.0, 60.0]
    );
}
