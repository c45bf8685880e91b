//! Tests of `waxwing top`, `waxwing usage` and `waxwing why`.

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

use serde_json::{Value, json};

use crate::mock_nodes::MockNodes;

/// The state of a cluster in which b is down.
pub(crate) fn overview(namespace: &str) -> String {
    let document = json!({
        "cluster": "test",
        "node": "a",
        "namespace": namespace,
        "headline": {
            "level": "error", "text": "b is down.", "next_step": "Look at host 10.0.0.7 of node b.",
        },
        "now": { "users": 19000, "connections": 1204, "published": 0.2, "refused": 3.4 },
        "nodes": [
            { "name": "a", "me": true, "state": "ready", "version": "0.2.0", "up_s": 252.0,
              "answers": true, "connections": 1204, "published": 42.4, "cpu": 0.07 },
            { "name": "b", "state": "down", "version": "0.2.0", "silence": "it is down" },
            { "name": "c", "state": "ready", "version": "0.0.9", "silence": "an earlier version" },
        ],
        "problems": [{
            "nodes": ["a", "c"], "severity": "error", "code": "member_down", "since_s": 61.0,
            "message": "b is silent\u{7}", "hint": "",
        }],
        "slow": [{
            "node": "a", "session": "s1", "user": "ann\u{1b}[2J", "address": "10.0.0.9:51234",
            "waiting_bytes": 8 << 20, "dropped": 1204,
        }],
        "topics": [{ "namespace": "acme", "topic": "room:7", "published": 41.0, "subscriptions": 9 }],
        "later": { "fields": "are ignored" },
    });
    document.to_string()
}

/// The nodes know the user 42, and no other client. Like real ones, they try both orders.
pub(crate) fn answer(about: &str, topic: &str, is_followed: bool) -> String {
    let (about, topic) = if topic == "42" { (topic, about) } else { (about, topic) };
    let message = |id: &str| json!({ "id": id, "node": "b", "event": "said\u{7}", "bytes": 12 });
    let unknown = json!({
        "topic": topic,
        "cause": { "code": "not_connected", "text": format!("No node knows {about}.") },
    });
    let known = json!({
        "kind": "user",
        "client": about,
        "topic": topic,
        "cause": {
            "code": "right",
            "level": "error",
            "text": "42 is connected, but `room:7` was refused 12 times.\u{1b}[2J",
            "next_step": "Let the login server sign a token for `room:7`.",
        },
        "others": [{ "code": "slow", "text": "42 reads slowly.", "next_step": "Look at its network." }],
        "clients": [{
            "node": "a", "user": "42", "session": "s1", "address": "10.0.0.9:51234",
            "is_connected": true, "since_s": 252.0, "topics": ["room:8"], "subscriptions": 1,
        }],
        "total": 1,
        "refused": [{
            "node": "a", "user": "42", "request": "join", "topic": "room:7", "count": 12,
            "last_s": 3.0, "message": "this key may not subscribe to this topic or pattern",
        }],
        "ended": [{
            "node": "b", "user": "42", "ended_s": 300.0, "lasted_s": 61.0,
            "message": "the client has disconnected",
        }],
        "messages": if is_followed { vec![message("m2"), message("m1")] } else { vec![message("m1")] },
        "silent": [{ "name": "c", "reason": "no answer within 2000 ms" }],
        "later": { "fields": "are ignored" },
    });
    let answer = if about == "42" { known } else { unknown };
    answer.to_string()
}

#[test]
fn cause_comes_before_its_tables() {
    let nodes = MockNodes::start();
    let why = nodes.run(&["why", "42", "room:7", "-n", "acme"]);
    assert_eq!((why.code, why.stderr.as_str()), (0, ""));
    assert_eq!(nodes.take_requests(0), [r#"why "42" "room:7" "acme" false acme"#]);
    let lines: Vec<&str> = why.stdout.lines().collect();
    assert!(
        lines[0].starts_with("42 is connected, but `room:7` was refused 12 times."),
        "{lines:?}"
    );
    assert_eq!(lines[1], "Let the login server sign a token for `room:7`.");
    for expected in [
        "- 42 reads slowly. Look at its network.",
        "- c did not answer: no answer within 2000 ms",
        "10.0.0.9:51234  4m12s",
        "join room:7",
        "5m0s ago",
        "12 B",
    ] {
        assert!(why.stdout.contains(expected), "{expected}: {}", why.stdout);
    }
    assert!(!why.stdout.contains(['\u{7}', '\u{1b}']), "{}", why.stdout);

    let json: Value =
        serde_json::from_str(&nodes.run(&["why", "42", "-o", "json"]).stdout).unwrap();
    assert_eq!(
        (&json["cause"]["code"], &json["refused"][0]["count"]),
        (&"right".into(), &12.into())
    );
}

#[test]
fn topic_may_come_before_the_client() {
    let nodes = MockNodes::start();
    let (usual, swapped) = (["why", "42", "room:7"], ["why", "room:7", "42"]);
    assert_eq!(nodes.run(&usual).stdout, nodes.run(&swapped).stdout);
    nodes.take_requests(0);
    let unknown = nodes.run(&["why", "ann", "room:7"]);
    assert_eq!((unknown.code, unknown.stdout.as_str()), (0, "No node knows ann.\n"));
    assert_eq!(nodes.take_requests(0), [r#"why "ann" "room:7" "" false"#]);
}

#[test]
fn followed_messages_are_shown_as_they_arrive() {
    let nodes = MockNodes::start();
    let mut why = nodes.command(&["why", "room:7", "42", "--follow"]);
    let mut child = why.stdout(Stdio::piped()).spawn().expect("run");
    let lines = BufReader::new(child.stdout.take().expect("stdout")).lines();
    let mut lines = lines.map(|line| line.expect("a line"));
    // m1 is in the table of the first answer.
    let new = lines.find(|line| line.ends_with("Z  said\\u{7}  12 B  -  from b"));
    child.kill().expect("kill");
    child.wait().expect("wait");
    assert!(new.is_some());
    let follow = r#"why "room:7" "42" "" true"#.to_owned();
    assert!(nodes.take_requests(0).contains(&follow));

    let client = nodes.run(&["why", "42", "--follow"]);
    assert_eq!(client.code, 1);
    assert!(client.stderr.contains("waxwing why 42 TOPIC --follow"), "{}", client.stderr);
}

#[test]
fn top_shows_the_cluster_and_connects_again() {
    let nodes = MockNodes::start();
    let top = nodes.run(&["top", "--once"]);
    assert_eq!((top.code, top.stderr.as_str()), (0, ""));
    assert!(
        top.stdout.starts_with("b is down.\nLook at host 10.0.0.7 of node b.\n"),
        "{}",
        top.stdout
    );
    for expected in [
        "19,000 users, 1,204 connections, 1 messages/s, 3 refused/s",
        "b     down   0.2.0    -",
        "a *   ready  0.2.0    4m12s",
        "1m1s  b is silent\\u{7}",
        "no figures from c: an earlier version",
        "ann\\u{1b}[2J",
        "room:7      acme",
    ] {
        assert!(top.stdout.contains(expected), "{expected}: {}", top.stdout);
    }
    let mut child = nodes
        .command(&["top", "-o", "json", "-n", "acme"])
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("run");
    let lines = BufReader::new(child.stdout.take().expect("stdout")).lines();
    let documents: Vec<Value> =
        lines.take(2).map(|line| serde_json::from_str(&line.expect("a line")).unwrap()).collect();
    child.kill().expect("kill");
    child.wait().expect("wait");
    assert!(documents.iter().all(|document| document["namespace"] == "acme"), "{documents:?}");
}

/// Node b does not answer for the namespace `acme`.
pub(crate) fn usage(namespace: &str) -> String {
    let silent = (namespace == "acme").then(|| json!({ "name": "b", "reason": "it is down" }));
    let document = json!({
        "namespaces": { "acme": { "published": 1 }, "shop": { "delivered": 2000 } },
        "silent": silent.as_slice(),
    });
    document.to_string()
}

#[test]
fn usage_lists_busiest_first_and_fails_if_incomplete() {
    let nodes = MockNodes::start();
    for (args, code) in [(&["usage"][..], 0), (&["usage", "-n", "acme"], 1)] {
        let ran = nodes.run(args);
        let first = ran.stdout.lines().nth(1).expect("a row");
        assert!(first.starts_with("shop") && first.contains("2,000"), "{first}");
        assert_eq!((ran.code, ran.stderr.contains("node b (it is down)")), (code, code == 1));
    }
}
