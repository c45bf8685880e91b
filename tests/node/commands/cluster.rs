//! Tests of the commands for members, messages, topics and sessions.

use cluster_tests::client::TIMEOUT;
use cluster_tests::in_process::Cluster;
use cluster_tests::wait::eventually;
use waxwing_config::Config;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn status_commands_describe_the_cluster() {
    let cluster = Cluster::start(&["a", "b", "c"]).await;

    let members = cluster.cli("b", &["members", "-o", "json"]).await.expect_code(0).json();
    let members = members.as_array().expect("a list");
    let names: Vec<&str> = members.iter().filter_map(|member| member["name"].as_str()).collect();
    assert_eq!(names, ["a", "b", "c"]);
    for (member, node) in members.iter().zip(names) {
        assert_eq!(member["state"], "ready", "{member}");
        let grpc = cluster.node(node).bound().grpc.to_string();
        assert!(member["addresses"].to_string().contains(&grpc), "{member}");
    }
    let table = cluster.cli("b", &["members"]).await.expect_code(0);
    let columns: Vec<&str> =
        table.stdout.lines().next().unwrap_or_default().split_whitespace().collect();
    assert_eq!(columns[..3], ["NAME", "STATE", "ADDRESS"], "{table:?}");
    assert_eq!(table.stdout.lines().count(), 4, "{table:?}");

    let status = cluster.cli("a", &["status", "-o", "json"]).await.expect_code(0).json();
    assert_eq!(status["node"]["name"], "a");
    let _ = cluster.cli("a", &["wait", "--members", "3"]).await.expect_code(0);
    let _ = cluster.cli("a", &["wait", "--ready"]).await.expect_code(0);
    let _ = cluster.cli("a", &["wait", "--converged"]).await.expect_code(0);
    let late = cluster.cli("a", &["--timeout", "500ms", "wait", "--members", "4"]).await;
    let _ = late.expect_code(1);
    let _ = cluster.cli("a", &["health"]).await.expect_code(0);
    let _ = cluster.cli("a", &["health", "--ready"]).await.expect_code(0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn publish_subscribe_and_session_commands_work() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let subscribe = ["subscribe", "room:1", "room:*", "--count", "2", "-o", "json"];
    let subscribe = cluster.cli("a", &subscribe);
    let publish = async {
        eventually("a subscriber exists", async || {
            let args = ["publish", "room:1", "hi", "--confirm", "cluster", "-o", "json"];
            let output = cluster.cli("b", &args).await.expect_code(0);
            let reached = output.json()["subscriptions"].as_u64();
            (reached == Some(1)).then_some(()).ok_or_else(|| format!("{output:?}"))
        })
        .await;
        let traced = cluster.cli("b", &["publish", "room:1", "again", "--trace"]).await;
        traced.expect_code(0)
    };
    let (subscribed, traced) = tokio::join!(subscribe, publish);
    let subscribed = subscribed.expect_code(0);
    let lines: Vec<serde_json::Value> =
        subscribed.stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(lines.len(), 2, "{subscribed:?}");
    assert!(lines.iter().all(|line| line["topic"] == "room:1"), "{subscribed:?}");
    assert!(subscribed.stderr.contains("2/2 members"), "{subscribed:?}");
    assert!(traced.stdout.contains("a: 1 sub "), "{traced:?}");
    // These commands take no patterns.
    assert!(subscribed.stderr.contains("use --pattern"), "{subscribed:?}");
    for args in [["publish", "room:*", "hi"], ["presence", "list", "room:*"]] {
        let hinted = cluster.cli("a", &args).await.expect_code(0);
        assert!(hinted.stderr.contains("not a pattern"), "{hinted:?}");
    }

    let _ = cluster.cli("a", &["topics", "list"]).await.expect_code(0);
    let mut client = cluster.recorded("a", "listed").await;
    client.subscribe_everywhere(&["listed:topic"], &[]).await.unwrap();
    let topics = cluster.cli("a", &["topics", "list", "listed:"]).await.expect_code(0);
    assert!(topics.stdout.contains("listed:topic"), "{topics:?}");
    let info =
        cluster.cli("b", &["topics", "info", "listed:topic", "-o", "json"]).await.expect_code(0);
    assert_eq!(info.json()["subscriptions"], 1, "{info:?}");

    let sessions = cluster.cli("a", &["sessions", "list"]).await.expect_code(0);
    let id = client.welcome.session_id.clone();
    assert!(sessions.stdout.contains(&id), "{sessions:?}");
    let _ = cluster.cli("a", &["sessions", "info", &id]).await.expect_code(0);
    let _ = cluster.cli("a", &["sessions", "kill", &id]).await.expect_code(0);
    let ended = client.event(TIMEOUT).await.unwrap_err();
    assert!(!ended.is_timeout(), "{ended}");
    let unknown = cluster.cli("a", &["sessions", "kill", &id]).await.expect_code(1);
    assert!(unknown.stderr.contains(&id), "{unknown:?}");
}

/// A node lists at most 10,000 topics in one response.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn topics_command_lists_as_many_as_requested() {
    let cluster = Cluster::start(&["a"]).await;
    let names: Vec<String> = (0..10_500).map(|i| format!("t{i:05}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut client = cluster.recorded("a", "many").await;
    client.subscribe(&names, &[]).await.unwrap();
    for (limit, expected, more) in [("10200", 10_200, true), ("20000", 10_500, false)] {
        let command = ["topics", "list", "t", "--limit", limit, "-o", "json"];
        let listed = cluster.cli("a", &command).await.expect_code(0).json();
        let topics = listed["topics"].as_array().expect("a list").iter();
        let topics: Vec<&str> = topics.filter_map(|topic| topic["topic"].as_str()).collect();
        assert!(topics == names[..expected], "{} of {limit}", topics.len());
        assert_eq!(listed["more"], more);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn join_command_connects_separate_nodes() {
    // Two clusters with one node each.
    let mut cluster = Cluster::start(&["a"]).await;
    cluster.add_with(Config::for_test("z")).await;
    let seed = cluster.node("a").bound().peer.to_string();
    let _ = cluster.cli("z", &["join", &seed]).await.expect_code(0);
    cluster.converged(&["a", "z"]).await;
}
