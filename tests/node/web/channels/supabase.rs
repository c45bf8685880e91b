//! Tests of what only Supabase clients use: late tokens, replays, envelopes and chosen keys.

use cluster_tests::browser::Browser;
use cluster_tests::in_process::Cluster;
use serde_json::{Value, json};
use waxwing_node::NodeHandle;
use waxwing_runtime::supervise::Clock;

use crate::rights::tokens;
use crate::web::{backend, config, publish, start, token};

const ROOM: &str = "realtime:room:1";

async fn send(page: &mut Browser, references: [&str; 2], event: &str, payload: Value) {
    page.send(json!([references[0], references[1], ROOM, event, payload]).to_string()).await;
}

fn broadcast(n: u32) -> Value {
    json!({ "type": "broadcast", "event": "e", "payload": { "n": n } })
}

fn config_of_join() -> Value {
    json!({ "broadcast": { "ack": true }, "presence": { "enabled": false } })
}

fn token_push(access_token: &str) -> Value {
    json!(["1", "3", ROOM, "access_token", { "access_token": access_token }])
}

/// Joins with the key of a project, and sends a broadcast. The frame `then` follows in the same
/// write, so that it arrives while the join waits.
async fn join_without_token(node: &NodeHandle, then: Option<Value>) -> Browser {
    let mut page = Browser::connect(node, "apikey=sb_publishable_x").await;
    let frames = [
        json!(["1", "1", ROOM, "phx_join", { "config": config_of_join() }]),
        json!(["1", "2", ROOM, "broadcast", broadcast(1)]),
    ];
    page.send_all(frames.into_iter().chain(then).map(|frame| frame.to_string().into())).await;
    let joined = json!({ "status": "ok", "response": { "postgres_changes": [] } });
    assert_eq!(page.json().await[4], joined);
    page
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn join_continues_when_its_token_arrives() {
    let node = start(|_| ()).await;
    let mut bob = Browser::connect(&node, &token("bob")).await;
    bob.join(ROOM).await;
    let access_token = token("ann").replace("token=", "");
    for is_pushed in [true, false] {
        let mut ann = join_without_token(&node, is_pushed.then(|| token_push(&access_token))).await;
        if !is_pushed {
            assert_eq!(ann.json().await[3], "phx_error");
            let join = json!({ "config": config_of_join(), "access_token": access_token });
            send(&mut ann, ["3", "3"], "phx_join", join).await;
            assert_eq!(ann.json().await[1], "3");
            assert_eq!(ann.json().await, json!(["1", "1", ROOM, "phx_close", {}]));
        }
        let reply = ann.json().await;
        assert_eq!((&reply[1], &reply[4]["status"]), (&json!("2"), &json!("ok")), "{reply}");
        assert_eq!(bob.json().await[4], broadcast(1));
        send(&mut bob, ["1", "2"], "broadcast", broadcast(2)).await;
        assert_eq!(ann.json().await[4], broadcast(2));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn join_with_token_replaces_waiting_join() {
    let node = start(|_| ()).await;
    let access_token = token("ann").replace("token=", "");
    let join = json!({ "config": config_of_join(), "access_token": access_token });
    let mut page = join_without_token(&node, Some(json!(["3", "3", ROOM, "phx_join", join]))).await;
    while page.json().await[1] != "3" {}
    publish(&backend(&node).await, "room:1", "e", &[br#"{"n":2}"#]).await;
    while page.json().await[4] != broadcast(2) {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn join_without_valid_token_receives_and_sends_nothing() {
    let node = start(|_| ()).await;
    let backend = backend(&node).await;
    let mut bob = Browser::connect(&node, &token("bob")).await;
    bob.join(ROOM).await;
    let mut page = join_without_token(&node, Some(token_push("forged"))).await;
    publish(&backend, "room:1", "e", &[br#"{"n":2}"#]).await;
    assert_eq!(bob.json().await[4], broadcast(2));
    let lost = json!(["1", "1", ROOM, "phx_error", { "reason": "unauthenticated" }]);
    assert_eq!(page.json().await, lost);
    assert_eq!(page.json().await[4]["response"]["reason"], "unmatched topic", "the broadcast");

    // A connection waits only once.
    send(&mut page, ["4", "4"], "phx_join", json!({})).await;
    let refusal = page.json().await[4]["response"].take();
    assert_eq!(refusal["reason"], "unauthenticated");
    assert!(refusal["message"].as_str().unwrap().contains("Supabase project"), "{refusal}");
    publish(&backend, "room:1", "e", &[br#"{"n":3}"#]).await;
    assert_eq!(bob.json().await[4], broadcast(3));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn late_token_without_right_ends_the_join() {
    let node = start(|config| config.security.access = Some(tokens::keys().access())).await;
    let access_token = tokens::with_claims(|it| it.rights.subscribe = vec!["lobby".to_owned()]);
    let mut page = join_without_token(&node, Some(token_push(&access_token))).await;
    assert_eq!(page.json().await[4]["status"], "error", "the broadcast");
    assert_eq!(page.json().await[3], "phx_error");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replay_needs_history_and_marks_its_messages() {
    let cluster = Cluster::of(["a", "b"].map(config)).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let (backend, now) = (backend(&a).await, Clock::new().unix_ms());
    publish(&backend, "history:1", "e", &[br#"{"n":1}"#, br#"{"n":2}"#, br#"{"n":3}"#]).await;
    let mut page = Browser::connect(&b, &token("ann")).await;
    let join = |topic: &str, replay: Value| {
        let config = json!({ "broadcast": { "replay": replay }, "presence": { "enabled": false } });
        json!(["1", "1", topic, "phx_join", { "config": config }]).to_string()
    };
    for (replay, expected) in [
        (json!({ "since": now + 600_000 }), &[][..]),
        (json!({ "since": now - 1_000, "limit": 2 }), &[2, 3]),
        (json!({ "since": 0 }), &[1, 2, 3]),
    ] {
        page.send(join("realtime:history:1", replay)).await;
        assert_eq!(page.json().await[4]["status"], "ok");
        for n in expected {
            let message = page.json().await[4].take();
            assert!(
                message["payload"]["n"] == *n && message["meta"]["replayed"] == true,
                "{message}"
            );
        }
    }
    page.send(join(ROOM, json!({ "since": 0 }))).await;
    assert_eq!(page.json().await[4]["response"]["reason"], "no_history");
    assert_eq!(page.json().await[3], "phx_close");

    publish(&backend, "room:1", "e", &[b"{}"]).await;
    publish(&backend, "history:1", "e", &[br#"{"n":4}"#]).await;
    let live = page.json().await[4].take();
    assert!(live["payload"]["n"] == 4 && live["meta"]["replayed"].is_null(), "{live}");
}

/// The other node reads the messages from the history.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn history_keeps_envelopes_and_bytes() {
    let cluster = Cluster::of(["a", "b"].map(config)).await;
    let (a, b, topic) = (cluster.node("a"), cluster.node("b"), "realtime:history:1");
    let mut ann = Browser::connect(&a, &token("ann")).await;
    ann.send(json!(["1", "1", topic, "phx_join", { "config": config_of_join() }]).to_string())
        .await;
    let envelopes = [
        json!({ "type": "broadcast", "event": "e", "x": 1 }),
        json!({ "type": "broadcast", "event": "e", "payload": { "x": 1 }, "from": "ann" }),
        json!({ "type": "broadcast", "event": "e", "payload": { "x": 1 } }),
    ];
    ann.send_all(
        envelopes.iter().map(|it| json!(["1", "2", topic, "broadcast", it]).to_string().into()),
    )
    .await;
    ann.send(b"\x03\x01\x01\x12\x01\x00\x0012realtime:history:1e{}".to_vec()).await;
    for _ in 0..5 {
        assert_eq!(ann.json().await[4]["status"], "ok");
    }
    let wishes = json!({
        "since": 4,
        "watch": "none",
        "config": { "broadcast": { "since": 4 }, "presence": { "enabled": false } },
    });
    for topic in [topic, "history:1"] {
        let mut bob = Browser::connect(&b, &token("bob")).await;
        bob.send(json!(["1", "1", topic, "phx_join", wishes]).to_string()).await;
        assert_eq!(bob.json().await[4]["status"], "ok");
        for envelope in &envelopes {
            let mut received = bob.json().await[4].take();
            received.as_object_mut().unwrap().remove("meta");
            let expected = if topic == "history:1" { &json!({ "x": 1 }) } else { envelope };
            assert_eq!(received, *expected);
        }
        let bytes = bob.next().await;
        assert!(bytes.is_binary() && bytes.into_data().ends_with(b"{}"), "{topic}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rule_lets_clients_choose_presence_keys() {
    let mut keys = tokens::keys();
    let rules = "[[namespace]]\nname = \"acme-1\"\n\
        [[namespace.rule]]\npattern = \"room:*\"\nclient_presence_keys = true\n\
        [[namespace.rule]]\npattern = \"room:strict\"\nclient_presence_keys = false";
    keys.add("acme-1", &format!("subscribe = [\"*\"]\n{rules}"));
    let node = start(|config| config.security.access = Some(keys.access())).await;
    let token = tokens::with_claims(|it| it.rights.presence = vec!["room:*".to_owned()]);
    for (topic, key, expected) in [
        ("realtime:room:1", "seat-7", Ok("seat-7")),
        ("realtime:room:strict", "seat-7", Ok("alice")),
        ("realtime:room:2", "__proto__", Err("key_reserved")),
    ] {
        let mut page = Browser::connect(&node, &format!("token={token}")).await;
        let join = json!({ "config": { "presence": { "key": key } } });
        page.send(json!(["1", "1", topic, "phx_join", join]).to_string()).await;
        assert_eq!(page.json().await[4]["status"], "ok");
        assert_eq!(page.json().await[3], "presence_state");
        page.send(json!(["1", null, topic, "presence", { "event": "track" }]).to_string()).await;
        let answer = page.json().await[4].take();
        match expected {
            Ok(key) => assert!(answer["joins"][key].is_object(), "{answer}"),
            Err(reason) => assert_eq!(answer["reason"], reason),
        }
    }
    // A Phoenix client that chooses no key is listed as its user.
    let mut page = Browser::connect(&node, &format!("token={token}")).await;
    page.send(json!(["1", "1", "room:3", "phx_join", { "presence": {} }]).to_string()).await;
    while !page.json().await[4].to_string().contains(r#""alice":{"metas""#) {}
}

#[tokio::test]
async fn replication_without_database_reports_an_error() {
    let cluster = Cluster::of([config("a")]).await;
    let mut page = Browser::connect(&cluster.node("a"), &token("ann")).await;
    let config =
        json!({ "broadcast": { "replication_ready": true }, "presence": { "enabled": false } });
    send(&mut page, ["1", "1"], "phx_join", json!({ "config": config })).await;
    assert_eq!(page.json().await[4]["status"], "ok");
    let event = page.json().await;
    assert_eq!([&event[3], &event[4]["status"]], ["system", "error"]);
}
