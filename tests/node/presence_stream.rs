//! Tests of presence events over HTTP.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_tests::caller::Caller;
use cluster_tests::in_process::{Cluster, TestNode, connect, options};
use cluster_tests::sse::EventSource;
use cluster_tests::wait::{TIMEOUT, until, within};
use serde_json::Value;
use waxwing_client::Track;
use waxwing_config::Config;
use waxwing_node::NodeHandle;

use crate::rights::Keys;

async fn open_stream(node: &NodeHandle, path: &str, key: Option<&str>) -> EventSource {
    let caller = key.map(Caller::with_key).unwrap_or_default();
    EventSource::open(node.bound().http.unwrap(), path, &caller.http_headers()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stream_reports_joins_and_leaves_on_other_nodes() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let client = Caller::default();
    let put = async |id: &str, meta: &str| {
        let path = format!("/v1/topics/room:1/presence/alice/{id}");
        assert_eq!(client.http(&b, "PUT", &path, meta).await.0, 200);
    };
    put("tab1", "{\"device\":\"phone\"}").await;
    cluster
        .eventually("a lists the presence", |node| node.status().report().presence.presences == 1)
        .await;

    let mut stream = open_stream(&a, "/v1/topics/room:1/presence", None).await;
    assert_eq!(stream.status, 200);
    let list = stream.expect_event("snapshot").await;
    assert_eq!((&list["more"], &list["reset"]), (&false.into(), &false.into()));
    // A request without a stream returns the same list.
    let (_, answer) = client.http(&a, "GET", "/v1/topics/room:1/presence", "").await;
    let answer: Value = serde_json::from_str(answer.split("\r\n\r\n").nth(1).unwrap()).unwrap();
    for field in ["topic", "keys", "count", "version"] {
        assert_eq!(list[field], answer[field], "{field}");
    }

    put("tab2", "").await;
    let change = stream.expect_event("diff").await;
    let join = &change["joins"][0];
    assert_eq!(
        (&join["key"], &join["id"], &join["node"]),
        (&"alice".into(), &"tab2".into(), &"b".into())
    );
    assert_eq!((&join["first_of_key"], &change["count"]["presences"]), (&false.into(), &2.into()));
    put("tab2", "7").await;
    let change = stream.expect_event("diff").await;
    let update = &change["updates"][0];
    assert_eq!((&update["meta"], &update["prev_ref"]), (&7.into(), &join["ref"]));
    for (id, is_last) in [("tab1", false), ("tab2", true)] {
        let path = format!("/v1/topics/room:1/presence/alice/{id}");
        assert_eq!(client.http(&b, "DELETE", &path, "").await.0, 200);
        let leave = stream.expect_event("diff").await["leaves"][0].clone();
        assert_eq!((&leave["id"], &leave["last_of_key"]), (&id.into(), &is_last.into()));
    }
    let mut counts = open_stream(&a, "/v1/topics/room:1/presence/count", None).await;
    assert_eq!(
        counts.expect_event("count").await,
        serde_json::json!({ "keys": 0, "presences": 0 })
    );
    assert_eq!(a.status().report().sessions.http, 2);

    // One client leaves. The other one's stream ends with the drain.
    drop(counts);
    cluster.eventually("the client's session ends", |node| node.broker().attached() < 2).await;
    let drained = tokio::join!(a.drain(Duration::from_secs(20)), stream.expect_event("end")).1;
    assert_eq!(drained["error"]["code"], "node_closes", "{drained}");
    while stream.line().await.is_some() {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stream_needs_right_and_counts_as_connection() {
    let mut keys = Keys::default();
    let allowed = keys.add("default", "presence = [\"room:*\"]");
    let denied = keys.add("default", "publish = [\"*\"]");
    let mut config = keys.config("a");
    config.limits.http_connections = 4;
    let node = TestNode::ready(config).await;
    let path = "/v1/topics/room:1/presence";
    for (path, key, status) in [
        (path, Some(&*denied), 403),
        ("/v1/topics/lobby/presence", Some(&*allowed), 403),
        ("/v1/topics/a%00b/presence", Some(&*allowed), 400),
        (path, None, 401),
    ] {
        assert_eq!(open_stream(&node, path, key).await.status, status, "{path}");
    }
    let open = async || open_stream(&node, path, Some(&allowed)).await;
    let (mut first, second) = (open().await, open().await);
    assert_eq!((first.status, second.status), (200, 200));
    // Streams can use only half of the connections.
    assert_eq!(open().await.status, 503);
    drop(second);
    until("another stream can open", async || open().await.status == 200).await;
    // A revoked key ends its streams.
    first.expect_event("snapshot").await;
    node.broker().set_access(&Keys::default().access());
    assert_eq!(first.expect_event("end").await["error"]["code"], "revoked");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_reader_receives_new_snapshot() {
    const USERS: usize = 300;
    const ROUNDS: usize = 15;
    let mut config = Config::for_test("a");
    config.limits.mailbox = 64 << 10;
    // The long limits keep the slow reader connected on a busy machine.
    (config.limits.idle, config.limits.mailbox_stall) = (10 * TIMEOUT, 10 * TIMEOUT);
    let node = TestNode::ready(config).await;
    let handle = node.handle();
    let mut slow = open_stream(&handle, "/v1/topics/room/presence", None).await;
    let mut counts = open_stream(&handle, "/v1/topics/room/presence/count", None).await;
    let options = options(&handle);
    let (client, _events) = connect(options).await;
    for round in 1..=ROUNDS {
        let meta = format!("\"{round}{}\"", "x".repeat(4_000));
        let mut tracks: Vec<_> = (0..USERS)
            .map(|user| Track::new("room", format!("user{user}")).meta(meta.clone()))
            .collect();
        tracks.push(Track::new("room", format!("round{round}")));
        within("all tracks are answered", client.track_all(tracks)).await.unwrap();
        // Each round therefore causes a separate event of more than one megabyte.
        while counts.expect_event("count").await["presences"] != USERS + round {}
    }

    let (mut listed, mut resets, mut more) = (BTreeSet::new(), 0, false);
    while !listed.contains(&format!("round{ROUNDS}")) || more {
        let (name, data) = slow.json().await;
        let rows = if name == "snapshot" { &data["keys"] } else { &data["joins"] };
        if name == "snapshot" {
            if !more {
                listed.clear();
                resets += usize::from(data["reset"] == true);
            }
            more = data["more"] == true;
        }
        let keys = rows.as_array().unwrap().iter().map(|row| row["key"].as_str().unwrap());
        listed.extend(keys.map(str::to_owned));
    }
    assert_eq!(listed.len(), USERS + ROUNDS);
    assert!(resets > 0, "the stream was never reset, but the sockets can't hold all events");
}
