//! Tests of the document that results from given answers.

use std::collections::BTreeMap;
use std::time::Duration;

use waxwing_base::types::Namespace;
use waxwing_broker::View;

use super::document::{
    Figures, GroupRow, HandlerRow, HistoryRow, LeasesRow, NodeRow, Overview, ProblemRow,
    SlowClient, TopicLoad,
};
use super::headline::{headline, merge_problems};
use super::merge::{NodeAnswer, OverviewInputs, merge};
use super::past::Past;
use super::summary::{NamespaceSummary, NodeSummary};
use crate::{MemberStatus, ProblemStatus, StatusReport};

fn member(name: &str, state: &str) -> MemberStatus {
    MemberStatus {
        name: name.to_owned(),
        state: state.to_owned(),
        me: name == "a",
        version: "1.2.3".to_owned(),
        sessions: 40,
        ..MemberStatus::default()
    }
}

fn problem(severity: &str, code: &str, subject: &str, since_s: f64) -> ProblemStatus {
    ProblemStatus {
        since_s,
        severity: severity.to_owned(),
        code: code.to_owned(),
        subject: subject.to_owned(),
        namespace: String::new(),
        message: format!("{code} {subject}"),
        hint: format!("look at {subject}"),
    }
}

fn figures(users: u64) -> Figures {
    let published = users as f64;
    Figures {
        seconds_ago: 0.0,
        users,
        connections: 2 * users,
        published,
        delivered: Some(10.0 * published),
        refused: 1.0,
    }
}

fn load(namespace: &str, topic: &str, published: f64, subscriptions: u64) -> TopicLoad {
    let (namespace, topic) = (namespace.to_owned(), topic.to_owned());
    TopicLoad { namespace, topic, published, subscriptions }
}

fn handler(namespace: &str, state: &str, waiting: u64) -> HandlerRow {
    HandlerRow {
        namespace: namespace.to_owned(),
        url: "http://backend/".to_owned(),
        is_live: false,
        state: state.to_owned(),
        waiting,
        mean_ms: waiting as f64,
        failure: if state == "up" { String::new() } else { format!("{state} for a reason") },
    }
}

fn slow(namespace: &str, user: &str, waiting_bytes: u64) -> SlowClient {
    let (namespace, user) = (namespace.to_owned(), user.to_owned());
    SlowClient { namespace, user, waiting_bytes, ..SlowClient::default() }
}

fn counts(reason: &str, count: u64) -> BTreeMap<String, u64> {
    [(reason.to_owned(), count)].into()
}

/// A node with clients of the namespaces `shop` and `acme`.
fn summary(users: u64) -> NodeSummary {
    let of_shop = NamespaceSummary {
        now: Figures { delivered: None, ..figures(1) },
        refused: counts("right", 1),
        slow: vec![slow("shop", "sue", 5)],
        groups: Vec::new(),
        topics: vec![load("shop", "room", 1.0, 3)],
        handlers: vec![handler("shop", "up", 1)],
        servers: None,
    };
    NodeSummary {
        time_ms: 100_000,
        state: "ready".to_owned(),
        now: figures(users),
        refused: counts("expired", users),
        gaps: counts("link", users),
        slow: vec![slow("acme", "adam", users), slow("shop", "sue", 5)],
        groups: vec![GroupRow { members: 2, waiting: 7, oldest_ms: 900, ..GroupRow::default() }],
        topics: vec![load("acme", "news", users as f64, 7), load("shop", "room", 1.0, 3)],
        handlers: vec![handler("acme", "down", users), handler("shop", "up", 1)],
        leases: LeasesRow { held: users, leader: "b".to_owned(), can_change: true },
        history: HistoryRow { is_on: true, messages: users, bytes: users, is_copied: true },
        namespaces: [("shop".to_owned(), of_shop)].into(),
        ..NodeSummary::default()
    }
}

fn answer(name: &str, summary: Result<NodeSummary, &str>) -> NodeAnswer {
    let took = Duration::from_millis(200);
    let summary = summary.map(|summary| (summary, took)).map_err(str::to_owned);
    NodeAnswer { name: name.to_owned(), summary }
}

/// `a` has collected this. `b` has answered, `c` is down, `d` has an earlier version, and `e` has
/// joined after the calls.
fn collected() -> OverviewInputs {
    let mut report = StatusReport::default();
    report.node.name = "a".to_owned();
    let states = [("a", "ready"), ("b", "ready"), ("c", "down"), ("d", "ready"), ("e", "joining")];
    report.members = states.map(|(name, state)| member(name, state)).into();
    let answers =
        vec![answer("a", Ok(summary(777))), answer("b", Ok(summary(777))), answer("d", Err("old"))];
    let followed = [("acme".to_owned(), "news".to_owned())].into();
    OverviewInputs { report, answers, time_ms: 99_000, followed }
}

fn shop() -> View {
    View::Namespace(Namespace::parse("shop").unwrap())
}

#[test]
fn document_names_its_cut_lists() {
    for (topics, servers, expected) in [
        (20, Some(Default::default()), &[][..]),
        (21, Some(Default::default()), &["topics"]),
        (20, None, &["servers"]),
    ] {
        let topics = (0..topics).map(|n| load("acme", &n.to_string(), 1.0, 1)).collect();
        let answers = vec![answer("a", Ok(NodeSummary { topics, servers, ..summary(1) }))];
        let document = merge(&OverviewInputs { answers, ..collected() }, &View::All);
        assert_eq!(document.topics.len(), 20);
        assert_eq!(document.cut, expected);
    }
}

#[test]
fn document_adds_up_all_nodes() {
    let document = merge(&collected(), &View::All);
    let rows: Vec<_> = document
        .nodes
        .iter()
        .map(|node| (&*node.name, &*node.state, node.answers, node.connections, &*node.silence))
        .collect();
    let expected = [
        ("a", "ready", true, 1_554, ""),
        ("b", "ready", true, 1_554, ""),
        ("c", "down", false, 0, "it is down"),
        ("d", "ready", false, 40, "old"),
        ("e", "joining", false, 40, "it has just joined the cluster"),
    ];
    assert_eq!(rows, expected);
    // The clock was read in the middle of the call.
    assert_eq!(document.nodes[1].clock_ahead_ms, 900);
    assert_eq!(document.nodes[0].clock_ahead_ms, 0);
    let Figures { users, connections, published, delivered, refused, .. } = document.now;
    assert_eq!((users, connections, published), (1_554, 3_188, 1_554.0));
    assert_eq!((delivered, refused), (Some(15_540.0), 2.0));
    assert_eq!((document.refused["expired"], document.gaps["link"]), (1_554, 1_554));
    // The operator who follows the topic is no subscriber.
    let topics = [load("acme", "news", 1_554.0, 6), load("shop", "room", 2.0, 3)];
    assert_eq!(document.topics, topics);
    let slow: Vec<_> = document.slow.iter().map(|client| &*client.user).collect();
    assert_eq!(slow, ["adam", "adam", "sue", "sue"]);
    assert_eq!(
        document.groups,
        [GroupRow { members: 4, waiting: 14, oldest_ms: 900, ..GroupRow::default() }]
    );
    let handlers: Vec<_> = document.handlers.iter().map(|row| (&*row.state, row.waiting)).collect();
    assert_eq!(handlers, [("down", 1_554), ("up", 2)]);
    assert_eq!((document.leases.held, &*document.leases.leader), (777, "b"));
    assert_eq!((document.history.messages, document.history.is_copied), (1_554, true));
}

#[test]
fn view_of_one_namespace_has_nothing_of_others() {
    let mut collected = collected();
    let (summary, _) = collected.answers[0].summary.as_mut().unwrap();
    let failing = |namespace: &str| ProblemStatus {
        namespace: namespace.to_owned(),
        ..problem("warning", "handler_failing", namespace, 5.0)
    };
    summary.problems = vec![failing("acme"), failing("shop"), problem("info", "draining", "", 1.0)];
    let document = merge(&collected, &shop());
    let text = serde_json::to_string(&document).unwrap();
    for hidden in ["acme", "adam", "777", "1554", "40"] {
        assert!(!text.contains(hidden), "{hidden} in {text}");
    }
    let Figures { users, connections, delivered, .. } = document.now;
    assert_eq!((users, connections, delivered), (2, 4, None));
    assert_eq!((document.refused, document.gaps), (counts("right", 2), BTreeMap::new()));
    assert_eq!(document.topics, [load("shop", "room", 2.0, 3)]);
    assert_eq!((document.slow.len(), document.handlers.len()), (2, 1));
    let codes: Vec<_> = document.problems.iter().map(|row| &*row.problem.code).collect();
    assert_eq!(codes, ["handler_failing", "draining"]);
    assert_eq!(document.headline.text, "Handler_failing shop");
    assert!(document.leases.can_change && document.history.is_copied);
}

#[test]
fn problem_of_several_nodes_is_listed_once() {
    let with = |problems: Vec<ProblemStatus>| Ok(NodeSummary { problems, ..summary(1) });
    let answers = [
        answer("a", with(vec![problem("warning", "member_down", "c", 4.0)])),
        answer("b", with(vec![problem("warning", "member_down", "c", 6.0)])),
        answer("d", Err("old")),
    ];
    let rows = merge_problems(&answers, &View::All);
    assert_eq!(rows.len(), 1);
    assert_eq!((rows[0].nodes.join(" "), rows[0].problem.since_s), ("a b".to_owned(), 6.0));
}

#[test]
fn headline_is_the_most_urgent_problem() {
    let row = |severity: &str, code: &str, nodes: usize, since_s: f64| ProblemRow {
        nodes: vec!["a".to_owned(); nodes],
        problem: problem(severity, code, "it", since_s),
    };
    let warning = |code: &str, nodes, since_s| row("warning", code, nodes, since_s);
    let info = row("info", "versions_differ", 3, 900.0);
    let (down, missing) = (warning("member_down", 2, 5.0), warning("members_missing", 3, 50.0));
    let (link, insecure) = (warning("link_down", 3, 9.0), warning("insecure", 3, 9_000.0));
    let (isolated, stopping) = (row("error", "isolated", 1, 5.0), row("error", "stopping", 1, 7.0));
    let (slow, full) = (warning("slow_sessions", 2, 3.0), warning("history_full", 1, 80.0));
    for (problems, level, text) in [
        (vec![], "ok", "All well: 2 nodes, 1,204 connections"),
        (vec![&info], "ok", "All well: 2 nodes, 1,204 connections"),
        (vec![&info, &insecure], "warning", "Insecure it"),
        // A dead node explains the others.
        (vec![&missing, &link, &insecure, &down], "warning", "Member_down it"),
        (vec![&missing, &insecure, &link], "warning", "Members_missing it"),
        (vec![&down, &full, &isolated], "error", "Isolated it"),
        // The older one, and the one that more nodes report.
        (vec![&isolated, &stopping], "error", "Stopping it"),
        (vec![&full, &slow], "warning", "Slow_sessions it"),
    ] {
        let problems: Vec<_> = problems.into_iter().cloned().collect();
        let node = |name: &str, connections| NodeRow {
            name: name.to_owned(),
            state: "ready".to_owned(),
            answers: true,
            connections,
            ..NodeRow::default()
        };
        let found = headline(&problems, &[node("a", 1_000), node("b", 204)], &View::All);
        assert_eq!((&*found.level, &*found.text), (level, text));
        assert_eq!(found.next_step.is_empty(), level == "ok");
    }
}

#[test]
fn headline_names_a_node_that_does_not_answer() {
    let node = |state: &str| NodeRow {
        name: "b".to_owned(),
        state: state.to_owned(),
        silence: "no answer within 700 ms".to_owned(),
        ..NodeRow::default()
    };
    let found = headline(&[], &[node("ready")], &View::All);
    let text = "No problem is known, but b sends no figures: no answer within 700 ms";
    assert_eq!((&*found.level, &*found.text), ("info", text));
    assert_eq!(headline(&[], &[node("leaving")], &View::All).level, "ok");
}

#[test]
fn headline_names_the_namespace_that_it_counts() {
    let text = headline(&[], &[], &shop()).text;
    assert_eq!(text, "All well: 0 nodes, 0 connections in the namespace shop");
}

#[test]
fn past_of_nodes_is_added_up_by_age() {
    let past = |users, ages: &[f64]| -> Vec<Figures> {
        ages.iter().map(|age| Figures { seconds_ago: *age, ..figures(users) }).collect()
    };
    // The second node has started later, and missed one sample.
    let (old, new) = (past(1, &[21.0, 16.0, 11.0, 6.0, 1.0]), past(10, &[12.0, 2.0]));
    let mut merged = Past::of(&[&old, &new, &[]]);
    let users = |past: &Past| -> Vec<_> {
        past.figures().iter().map(|one| (one.seconds_ago, one.users)).collect()
    };
    assert_eq!(users(&merged), [(20.0, 1), (15.0, 1), (10.0, 11), (5.0, 11)]);
    for _ in 0..4 {
        merged.add(figures(30));
        merged.age(Duration::from_secs(2));
    }
    let expected = [(28.0, 1), (23.0, 1), (18.0, 11), (13.0, 11), (8.0, 30), (2.0, 30)];
    assert_eq!(users(&merged), expected);
    merged.age(Duration::from_secs(285));
    assert_eq!(users(&merged).len(), 3);
}

#[test]
fn document_of_another_version_can_be_read() {
    let document = merge(&collected(), &View::All);
    let mut json = serde_json::to_value(&document).unwrap();
    assert_eq!(serde_json::from_value::<Overview>(json.clone()).unwrap(), document);
    json["nodes"][0]["later"] = 1.into();
    json.as_object_mut().unwrap().remove("leases");
    let read: Overview = serde_json::from_value(json).unwrap();
    assert_eq!((read.nodes, read.leases), (document.nodes, LeasesRow::default()));
}
