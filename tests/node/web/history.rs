//! Browsers that return to topics with history, over channels and Server-Sent Events.

use std::time::Duration;

use cluster_tests::browser::Browser;
use cluster_tests::http::exchange;
use cluster_tests::in_process::{Cluster, TestNode};
use cluster_tests::websocket::Message;
use serde_json::{Value, json};
use waxwing_base::history_rules::Keep;
use waxwing_client::{Confirm, Publish};

use super::events::{open_stream, reopen_stream};
use super::{backend, config, publish, start, token};
use crate::history::keep_all;

/// Topics with this beginning have history on a node for development.
const ROOM: &str = "history:room";

/// Joins a topic, and returns the response.
async fn join(page: &mut Browser, topic: &str, wishes: Value) -> Value {
    page.send(json!(["1", "1", topic, "phx_join", wishes]).to_string()).await;
    let mut reply = page.json().await;
    assert_eq!(reply[4]["status"], "ok", "{reply}");
    reply[4]["response"].take()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn channel_continues_on_another_node() {
    let cluster = Cluster::of(["a", "b"].map(config)).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let backend = backend(&a).await;
    let mut page = Browser::connect(&a, &token("ann")).await;
    let joined = join(&mut page, ROOM, json!({ "watch": "none" })).await;
    assert!(joined["position"].is_string() && joined["recovered"].is_null(), "{joined}");
    publish(&backend, ROOM, "moved", &[br#"{"n":1}"#]).await;
    let message = page.json().await;
    assert_eq!(message[4], json!({ "n": 1 }));
    let since = &message[1];
    assert!(since.is_string(), "{message}");
    drop(page);

    publish(&backend, ROOM, "moved", &[b"\xff", br#"{"n":2}"#]).await;
    let mut page = Browser::connect(&b, &token("ann")).await;
    let joined = join(&mut page, ROOM, json!({ "watch": "none", "since": since })).await;
    assert_eq!(joined["recovered"], true, "{joined}");
    assert!(matches!(page.next().await, Message::Binary(_)), "the first missed message");
    let mark = page.json().await;
    assert_eq!((&mark[3], &mark[4]), (&json!("mark"), &json!({})));
    assert!(mark[1].is_string() && mark[1] != *since, "{mark}");
    assert_eq!(page.json().await[4], json!({ "n": 2 }));
    publish(&backend, ROOM, "moved", &[br#"{"n":3}"#]).await;
    assert_eq!(page.json().await[4], json!({ "n": 3 }));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn supabase_client_requests_earlier_messages() {
    let node = start(|_| ()).await;
    publish(&backend(&node).await, ROOM, "moved", &[br#"{"n":1}"#, br#"{"n":2}"#]).await;
    for (since, expected) in [(json!(1), &[2][..]), (json!("5m"), &[1, 2])] {
        let mut page = Browser::connect(&node, &token("ann")).await;
        let config = json!({ "presence": { "enabled": false }, "broadcast": { "since": since } });
        let topic = format!("realtime:{ROOM}");
        let joined = join(&mut page, &topic, json!({ "config": config })).await;
        assert_eq!(joined["recovered"], true, "{joined}");
        for n in expected {
            assert_eq!(page.json().await[4]["payload"]["n"], *n);
        }
    }
    let mut page = Browser::connect(&node, &token("ann")).await;
    let joined = join(&mut page, ROOM, json!({ "watch": "none", "since": "yesterday" })).await;
    assert_eq!(
        (&joined["recovered"], &joined["reason"]),
        (&json!(false), &json!("invalid_position"))
    );
}

/// Some libraries for user interfaces join, leave and join again at once.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missed_message_arrives_once_after_two_joins() {
    let node = start(|_| ()).await;
    let backend = backend(&node).await;
    publish(&backend, ROOM, "moved", &[br#"{"n":1}"#]).await;
    let wishes = json!({ "watch": "none", "since": "5m" });
    let messages = [
        json!(["2", "2", ROOM, "phx_join", wishes]),
        json!(["2", "3", ROOM, "phx_leave", {}]),
        json!(["4", "4", ROOM, "phx_join", wishes]),
    ];
    let mut attempts = 0..20;
    // A node that is interrupted can finish the first join before it handles the leave.
    let mut page = loop {
        attempts.next().expect("the leave is answered before the first join");
        let mut page = Browser::connect(&node, &token("ann")).await;
        // Further joins then begin at once.
        page.join("room").await;
        page.send_all(messages.each_ref().map(|message| message.to_string().into())).await;
        if page.json().await[1] == "3" {
            break page;
        }
    };
    let joined = page.json().await;
    assert_eq!((&joined[1], &joined[4]["response"]["recovered"]), (&json!("4"), &json!(true)));
    publish(&backend, ROOM, "moved", &[br#"{"n":2}"#]).await;
    for n in [1, 2] {
        assert_eq!(page.json().await[4], json!({ "n": n }));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn event_stream_continues_on_another_node() {
    let cluster = Cluster::of(["a", "b"].map(config)).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let backend = backend(&a).await;
    for (topics, missed) in [
        (&["history:one"][..], &["history:one"][..]),
        (&["history:two", "plain", "history:three"], &["history:two", "history:three"]),
    ] {
        let query = topics.iter().map(|topic| format!("topic={topic}&")).collect::<String>();
        let query = query + &token("ann");
        let mut source = open_stream(&a, &query).await;
        publish(&backend, topics[0], "", &[b"first"]).await;
        assert_eq!(source.next().await, Some(("message".to_owned(), "first".to_owned())));
        assert_eq!(source.last_id.split(',').count(), topics.len());
        let last_id = std::mem::take(&mut source.last_id);
        drop(source);

        for topic in missed {
            publish(&backend, topic, "", &[topic.as_bytes()]).await;
        }
        let mut source = reopen_stream(&b, &query, &last_id).await;
        let (mut received, mut gaps) = (Vec::new(), Vec::new());
        for _ in topics {
            let (event, data) = source.next().await.unwrap();
            if event == "gap" { &mut gaps } else { &mut received }.push(data);
        }
        assert!(gaps.iter().all(|gap| gap.contains(r#""topic":"plain""#)), "{gaps:?}");
        // The order holds for each topic.
        received.sort_unstable();
        let mut expected = missed.to_vec();
        expected.sort_unstable();
        assert_eq!(received, expected);
        publish(&backend, topics[0], "", &[b"live"]).await;
        assert_eq!(source.next().await.unwrap().1, "live");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn event_stream_reports_what_it_can_not_prove() {
    let node = start(|_| ()).await;
    let backend = backend(&node).await;
    publish(&backend, "history:news", "", &[b"1", b"2", b"3"]).await;
    let query = format!("topic=history:news&{}", token("ann"));
    let mut source = open_stream(&node, &format!("{query}&since=2")).await;
    for expected in ["2", "3"] {
        assert_eq!(source.next().await.unwrap().1, expected);
    }
    let mut source = reopen_stream(&node, &query, "of-another-server").await;
    let (name, data) = source.next().await.unwrap();
    let data: Value = serde_json::from_str(&data).unwrap();
    assert_eq!((&*name, &data["topic"]), ("gap", &json!("history:news")));
    assert_eq!(data["reason"], "invalid_position");
}

/// More messages of 64 KiB than the buffers of the operating system hold.
const BURST: u64 = 200;

/// A node that keeps so many messages of each topic, and disconnects no slow client.
async fn keeping(messages: u32) -> TestNode {
    let node = start(|config| config.limits.mailbox_stall = Duration::from_secs(600)).await;
    keep_all(&node, Keep { messages, bytes: 64 << 20, ..Keep::DEFAULT });
    node
}

async fn joined_page(node: &TestNode, topic: &str) -> Browser {
    let mut page = Browser::connect(node, &token("ann")).await;
    let wishes = json!({ "watch": "none", "config": { "presence": { "enabled": false } } });
    join(&mut page, topic, wishes).await;
    page
}

async fn publish_burst(node: &TestNode) {
    let backend = backend(node).await;
    for n in 0..BURST {
        let payload = json!({ "n": n, "more": "x".repeat(64 << 10) }).to_string();
        publish(&backend, "room", "moved", &[payload.as_bytes()]).await;
    }
}

/// The number of the next message, or the payload of a gap.
async fn next_number(page: &mut Browser) -> Result<u64, Value> {
    loop {
        let mut message = page.json().await;
        if message[3] == "gap" {
            return Err(message[4].take());
        }
        if let Some(n) = message[4]["n"].as_u64().or(message[4]["payload"]["n"].as_u64()) {
            return Ok(n);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_browsers_catch_up_from_history() {
    let node = keeping(1_000).await;
    let mut pages = [joined_page(&node, "room").await, joined_page(&node, "realtime:room").await];
    let mut source = open_stream(&node, &format!("topic=room&{}", token("ann"))).await;
    publish_burst(&node).await;
    for n in 0..BURST {
        for page in &mut pages {
            assert_eq!(next_number(page).await, Ok(n));
        }
        assert_eq!(source.expect_event("moved").await["n"], n);
    }
    assert!(node.router().history().report().caught_up > 0, "no client was slow");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_page_receives_gap_for_evicted_messages() {
    let node = keeping(2).await;
    let mut page = joined_page(&node, "room").await;
    publish_burst(&node).await;
    let (mut next, mut gaps) = (0, Vec::new());
    while next < BURST {
        match next_number(&mut page).await {
            Ok(n) => {
                assert!(n == next || (n > next && !gaps.is_empty()), "{n} instead of {next}");
                next = n + 1;
            }
            Err(gap) => gaps.push(gap),
        }
    }
    let is_possible = |gap: &Value| gap["reason"] == "slow_subscriber" && gap["missing"].is_null();
    assert!(!gaps.is_empty() && gaps.iter().all(is_possible), "{gaps:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn returning_stream_without_history_gets_a_gap() {
    let node = start(|_| ()).await;
    let query = format!("topic=plain&{}", token("ann"));
    let mut source = open_stream(&node, &query).await;
    publish(&backend(&node).await, "plain", "", &[b"first"]).await;
    assert_eq!(source.next().await.unwrap().1, "first");
    let mut source = reopen_stream(&node, &query, &source.last_id).await;
    assert_eq!(source.expect_event("gap").await["reason"], "reconnected");
}

/// Sends an event with a key, and waits for its reply.
async fn send_once(page: &mut Browser, key: &str, n: u64) {
    let reference = format!("once:{key}");
    page.send(json!(["1", reference, ROOM, "chat", { "n": n }]).to_string()).await;
    let mut reply = page.json().await;
    while reply[3] != "phx_reply" {
        reply = page.json().await;
    }
    assert_eq!((&reply[1], &reply[4]["status"]), (&json!(reference), &json!("ok")), "{reply}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repeated_event_of_a_page_arrives_once() {
    let mut cluster = Cluster::of(["a", "b"].map(config)).await;
    // A guest has no user, and its keys belong to its tab.
    let page = async |node: &_, user: &str, tab: &str| {
        let mut page = Browser::connect(node, &format!("{}&tab={tab:0>16}", token(user))).await;
        let wishes = json!({ "watch": "none", "waxwing": true });
        let joined = join(&mut page, ROOM, wishes).await;
        assert_eq!(joined["waxwing"]["repeat"], json!({ "except": [] }), "{joined}");
        page
    };
    let b = cluster.node("b");
    let mut plain = Browser::connect(&b, &token("ann")).await;
    let joined = join(&mut plain, "plain", json!({ "watch": "none", "waxwing": true })).await;
    assert!(joined["waxwing"]["repeat"].is_null(), "{joined}");
    let mut reader = page(&b, "reader", "0").await;
    send_once(&mut page(&cluster.node("a"), "ann", "1").await, "k1", 1).await;
    send_once(&mut page(&cluster.node("a"), "", "2").await, "k1", 2).await;
    cluster.kill("a").await;
    for (user, tab, key, n) in [
        ("ann", "3", "k1", 1),
        ("", "2", "k1", 2),
        ("ann", "4", "k2", 3),
        ("bob", "5", "k1", 4),
        ("", "6", "k1", 5),
    ] {
        send_once(&mut page(&b, user, tab).await, key, n).await;
    }
    for n in 1..=5 {
        let mut message = reader.json().await;
        while message[3] != "chat" {
            message = reader.json().await;
        }
        assert_eq!(message[4], json!({ "n": n }));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reply_to_keyed_event_waits_for_its_copy() {
    const DELAY: Duration = Duration::from_millis(300);
    let cluster = Cluster::proxied(["a", "b"].map(config)).await;
    let a = cluster.node("a");
    let mut page = Browser::connect(&a, &token("ann")).await;
    join(&mut page, ROOM, json!({ "watch": "none" })).await;
    cluster.connections("a", "b").delay(DELAY);
    cluster.connections("b", "a").delay(DELAY);
    let began = a.clock().now();
    send_once(&mut page, "k1", 1).await;
    assert!(a.clock().now().since(began) >= DELAY);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backend_can_not_close_the_channels_of_pages() {
    let node = start(|_| ()).await;
    let backend = backend(&node).await;
    for event in ["phx_close", "presence_diff", "gap"] {
        let publish = Publish::new("room", b"{}").event(event).confirm(Confirm::Node);
        let refused = format!("{:?}", backend.publish(publish).await);
        assert!(refused.contains("event_reserved"), "{refused}");
        let (address, header) = (node.bound().http.unwrap(), format!("waxwing-event: {event}\r\n"));
        let (status, body) = exchange(address, "POST /v1/topics/room/publish", &header, "{}").await;
        assert!(status == 400 && body.contains("event_reserved"), "{body}");
    }
}
