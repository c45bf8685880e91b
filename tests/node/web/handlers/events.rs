//! Tests of events that a handler answers.

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster_tests::browser::Browser;
use cluster_tests::wait::until;
use cluster_tests::websocket::UPGRADE;
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use waxwing_rights::AccessPolicy;
use waxwing_rights::development::HANDLER_SECRET;
use waxwing_rights::key::{KeyHash, RANDOM_LEN, generate};

use super::{answer, answering, expect_nothing, held};
use crate::web::channels::{change, join, push, reply, watcher};
use crate::web::polling::Poller;
use crate::web::{request, start, token};

/// The effect that publishes the payload of the event as `said`.
fn said(call: &Value) -> Value {
    json!({ "type": "publish", "event": "said", "payload": call["payload"] })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answers_to_events_arrive_in_order() {
    const EVENTS: u64 = 20;
    let handler = answering(|call| {
        let payload = &call["payload"];
        if call["type"] != "event" {
            json!({})
        } else if call["user"] == "mallory" {
            json!({ "status": "error", "response": { "why": "muted" } })
        } else {
            let hint = json!({ "type": "push", "event": "hint", "payload": payload });
            json!({ "response": payload, "effects": [hint, said(call)] })
        }
    });
    let node = start(|config| handler.use_in(config)).await;
    let [mut ann, mut bob, mut mallory] = [
        Browser::connect(&node, &token("ann")).await,
        Browser::connect(&node, &token("bob")).await,
        Browser::connect(&node, &token("mallory")).await,
    ];
    for page in [&mut ann, &mut bob, &mut mallory] {
        join(page, "1", json!({ "watch": "none" })).await;
    }
    push(&mut mallory, "2", "say", json!({ "n": 99 })).await;
    assert_eq!(mallory.json().await, answer("2", "error", &json!({ "why": "muted" })));
    for n in 0..EVENTS {
        push(&mut ann, &format!("say {n}"), "say", json!({ "n": n })).await;
    }
    for n in 0..EVENTS {
        assert_eq!(bob.json().await, json!([null, null, "room", "said", { "n": n }]));
    }
    expect_nothing(&mut bob).await;

    // The sender receives the effects of an event before the reply.
    let mut received: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    for _ in 0..3 * EVENTS {
        let message = ann.json().await;
        let name = message[3].as_str().unwrap().to_owned();
        let payload = &message[4];
        let payload = if name == "phx_reply" { &payload["response"] } else { payload };
        let n = payload["n"].as_u64().unwrap();
        if name == "phx_reply" {
            assert!(received["said"].contains(&n) && received["hint"].contains(&n), "{message}");
        }
        received.entry(name).or_default().push(n);
    }
    for (name, numbers) in received {
        assert_eq!(numbers, (0..EVENTS).collect::<Vec<_>>(), "{name}");
    }
    assert_eq!(handler.calls("event")[0]["epoch"], handler.calls("join")[2]["epoch"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answer_is_published_after_client_disconnects() {
    let gate = Arc::new(Semaphore::new(0));
    let handler = held(&gate, "event", |call| match call["type"].as_str() {
        Some("event") => json!({ "effects": [said(call)] }),
        _ => json!({}),
    });
    let node = start(|config| handler.use_in(config)).await;
    let mut ann = Browser::connect(&node, &token("ann")).await;
    let mut bob = Browser::connect(&node, &token("bob")).await;
    for page in [&mut ann, &mut bob] {
        join(page, "1", json!({ "watch": "none" })).await;
    }
    push(&mut ann, "2", "say", json!({ "last": true })).await;
    handler.until("event", 1).await;
    drop(ann);
    until("the node notices the end of the connection", async || node.broker().attached() <= 1)
        .await;
    gate.add_permits(1);
    assert_eq!(bob.json().await, json!([null, null, "room", "said", { "last": true }]));
}

/// Heartbeats and other topics work while a handler hangs.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_continues_while_its_events_wait() {
    const WAITING: usize = 64;
    let gate = Arc::new(Semaphore::new(0));
    let handler = held(&gate, "event", |_| json!({}));
    let node = start(|config| handler.use_in(config)).await;
    let mut page = Browser::connect(&node, &token("ann")).await;
    join(&mut page, "1", json!({ "watch": "none" })).await;
    for n in 0..=WAITING {
        push(&mut page, &n.to_string(), "say", json!({})).await;
    }
    let busy = page.json().await;
    assert_eq!((&busy[1], &busy[4]["response"]["reason"]), (&json!("64"), &json!("busy")));
    expect_nothing(&mut page).await;
    page.send(json!(["2", "2", "lobby", "phx_join", { "watch": "none" }]).to_string()).await;
    assert_eq!(page.json().await[2], "lobby");
    gate.add_permits(WAITING);
    for n in 0..WAITING {
        assert_eq!(page.json().await, reply("1", &n.to_string()));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn handler_tracks_client_and_closes_its_channel() {
    let handler = answering(|call| match (call["user"].as_str(), call["type"].as_str()) {
        (Some("ann"), Some("join")) => {
            json!({ "effects": [{ "type": "track", "payload": { "role": "host" } }] })
        }
        (Some("ann"), Some("event")) => {
            let last = json!({ "type": "push", "event": "last", "payload": {} });
            json!({ "effects": [{ "type": "close" }, last] })
        }
        _ => json!({}),
    });
    let node = start(|config| handler.use_in(config)).await;
    let mut watcher = watcher(&node).await;
    let mut page = Browser::connect(&node, &token("ann")).await;
    join(&mut page, "1", json!({ "watch": "none" })).await;
    let (joined, _) = change(&mut watcher, "ann").await;
    assert_eq!(joined["role"], "host");

    push(&mut page, "2", "quit", json!({})).await;
    assert_eq!(page.json().await, json!([null, null, "room", "last", {}]));
    assert_eq!(page.json().await, reply("1", "2"));
    assert_eq!(page.json().await, json!(["1", "1", "room", "phx_close", {}]));
    let (_, left) = change(&mut watcher, "ann").await;
    assert_eq!(left["phx_ref"], joined["phx_ref"]);
    push(&mut page, "3", "say", json!({})).await;
    assert_eq!(page.json().await[4]["response"]["reason"], "unmatched topic");
    assert_eq!(handler.until("leave", 1).await[0]["user"], "ann");
}

/// Each client sends an event, and receives another event and the reply.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answers_have_the_form_of_each_client() {
    let handler = answering(|call| {
        let hint = json!({ "type": "push", "event": "hint", "payload": call["payload"] });
        match call["type"].as_str() {
            Some("join") => json!({ "response": { "seat": 7 } }),
            Some("event") => json!({ "response": { "event": call["event"] }, "effects": [hint] }),
            _ => json!({}),
        }
    });
    let node = start(|config| handler.use_in(config)).await;
    let ok = |response: Value| json!({ "status": "ok", "response": response });
    let payload = json!({ "n": 1 });
    let broadcast =
        |event: &str| json!({ "type": "broadcast", "event": event, "payload": payload });
    let wishes = json!({
        "watch": "none",
        "config": { "broadcast": { "ack": true }, "presence": { "enabled": false } },
    });
    for (vsn, topic, sent, pushed) in [
        ("1.0.0", "room", ("say", payload.clone()), ("hint", payload.clone())),
        ("2.0.0", "room", ("say", payload.clone()), ("hint", payload.clone())),
        (
            "2.0.0",
            "realtime:room",
            ("broadcast", broadcast("say")),
            ("broadcast", broadcast("hint")),
        ),
    ] {
        let query = format!("vsn={vsn}&{}", token("ann"));
        let (_, mut page) = Browser::request(&node, &query, UPGRADE).await;
        page.send(json!(["1", "1", topic, "phx_join", wishes]).to_string()).await;
        page.send(json!(["1", "2", topic, sent.0, sent.1]).to_string()).await;
        let mut joined = json!({ "seat": 7 });
        if topic.starts_with("realtime:") {
            joined["postgres_changes"] = json!([]);
        }
        for (event, payload) in
            [("phx_reply", ok(joined)), pushed, ("phx_reply", ok(json!({ "event": "say" })))]
        {
            let message = page.json().await;
            let found = if vsn == "1.0.0" {
                (&message["event"], &message["payload"])
            } else {
                (&message[3], &message[4])
            };
            assert_eq!(found, (&json!(event), &payload), "{vsn} {topic}");
        }
    }

    let poller = Poller::connect(&node, &token("ann")).await;
    let sent =
        [json!(["1", "1", "room", "phx_join", wishes]), json!(["1", "2", "room", "say", payload])];
    poller.push(&sent.map(|message| message.to_string())).await;
    let expected = [
        json!(["1", "1", "room", "phx_reply", ok(json!({ "seat": 7 }))]),
        json!([null, null, "room", "hint", payload]),
        json!(["1", "2", "room", "phx_reply", ok(json!({ "event": "say" }))]),
    ];
    assert_eq!(poller.messages(3).await, expected);
}

/// Nodes do not call a handler for event streams and single broadcasts.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn http_requests_cannot_bypass_handler() {
    let handler = answering(|_| json!({}));
    let (id, key) = generate(&[7; RANDOM_LEN]);
    let hash = KeyHash::of(key.as_bytes());
    let url = format!("http://{}/waxwing", handler.address());
    let file = format!(
        "[[key]]\nid = \"{id}\"\nnamespace = \"default\"\nhash = \"{hash}\"\nsubscribe = [\"*\"]\n\
        [[namespace]]\nname = \"default\"\n\
        [[namespace.rule]]\npattern = \"*\"\nclient_events = [\"*\"]\n\
        handler = {{ url = \"{url}\", secret_file = \"secret\", events = [\"say\"] }}\n\
        [[namespace.rule]]\npattern = \"decided\"\njoin = \"handler\"\n"
    );
    let access = AccessPolicy::parse(&file, &|_, _| Ok(HANDLER_SECRET.to_owned())).unwrap();
    let node = start(|config| config.security.access = Some(Arc::new(access))).await;
    let headers = format!("content-type: application/json\r\napikey: {key}\r\n");
    for (line, expected, code) in [
        ("POST /api/broadcast/room/events/typing", 202, ""),
        ("POST /api/broadcast/room/events/say", 403, "handler_only"),
        ("POST /api/broadcast/decided/events/typing", 403, "handler_only"),
        ("GET /v1/events?topic=decided", 403, "handler_only"),
    ] {
        let (status, response) = request(&node, line, &headers, "{}").await;
        assert_eq!(status, expected, "{line}: {response}");
        assert!(response.contains(code), "{line}: {response}");
    }
    assert!(handler.calls("event").is_empty() && handler.calls("join").is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn handler_receives_but_never_repeats_reserved_event() {
    let handler = answering(|call| match call["payload"]["as"].as_str() {
        Some(event) => json!({ "effects": [{ "type": "publish", "event": event, "payload": {} }] }),
        None => json!({}),
    });
    let node = start(|config| handler.use_in(config)).await;
    let mut ann = Browser::connect(&node, &token("ann")).await;
    join(&mut ann, "1", json!({ "watch": "none" })).await;
    for (sent, published, is_allowed) in
        [("close", "closed", true), ("close", "close", false), ("say", "close", true)]
    {
        push(&mut ann, "2", sent, json!({ "as": published })).await;
        if is_allowed {
            assert_eq!(ann.json().await[3], published);
        }
        let reply = ann.json().await;
        assert_eq!(reply[4]["status"], if is_allowed { "ok" } else { "error" }, "{reply}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn effect_for_another_namespace_is_refused() {
    let handler = answering(|call| match call["payload"]["in"].as_str() {
        Some(name) => {
            json!({ "effects": [{ "type": "publish", "event": "e", "namespace": name }] })
        }
        None => json!({}),
    });
    let node = start(|config| handler.use_in(config)).await;
    let mut ann = Browser::connect(&node, &token("ann")).await;
    join(&mut ann, "1", json!({ "watch": "none" })).await;
    push(&mut ann, "2", "say", json!({ "in": "shop" })).await;
    assert_eq!(ann.json().await[4]["status"], "error");
    push(&mut ann, "3", "say", json!({ "in": "default" })).await;
    assert_eq!(ann.json().await[3], "e");
}
