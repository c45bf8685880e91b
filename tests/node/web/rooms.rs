//! Tests of rooms in which pages send many events.

use std::time::Duration;

use cluster_tests::browser::Browser;
use cluster_tests::in_process::{Cluster, publish};
use cluster_tests::wait::TIMEOUT;
use cluster_tests::websocket::Message;
use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::net::TcpSocket;
use waxwing_node::NodeHandle;

use super::{backend, config, start, token};

/// Enough rounds of large events to overfill the operating system's buffers.
const ROUNDS: usize = 100;

async fn member(node: &NodeHandle) -> Browser {
    let mut browser = Browser::connect(node, &token("ann")).await;
    browser.join("room").await;
    browser
}

/// A member with a small receive buffer.
async fn slow_member(node: &NodeHandle) -> Browser {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(16 << 10).unwrap();
    let io = socket.connect(node.bound().web.unwrap()).await.unwrap();
    let mut slow = Browser::connect_over(io, &token("bob")).await;
    slow.join("room").await;
    slow
}

/// The `ref` of the event is `n`.
fn event(name: &str, n: usize, payload: &Value) -> Message {
    json!(["1", n.to_string(), "room", name, payload]).to_string().into()
}

/// Reads until the page has `events` events and `replies` replies. Checks that those of each sender
/// are in order, and returns how many of the events were lost.
async fn receive(page: &mut Browser, events: u64, mut replies: usize) -> u64 {
    let (mut received, mut missing) = (0, 0);
    let mut last = std::collections::HashMap::new();
    while received + missing < events || replies > 0 {
        let message = page.json().await;
        let payload = &message[4];
        match message[3].as_str().unwrap() {
            "gap" => missing += payload["missing"].as_u64().unwrap(),
            "phx_reply" => {
                assert_eq!(payload["status"], "ok", "{message}");
                replies -= 1;
            }
            _ => {
                let n = payload["n"].as_u64().unwrap();
                let before = last.insert(payload["from"].as_u64().unwrap(), n);
                assert!(before < Some(n), "event {n} follows {before:?}");
                received += 1;
            }
        }
    }
    missing
}

/// All senders send `events` events at once. Returns how many events they have lost together.
async fn all_send(senders: &mut [Browser], first: usize, events: usize, bytes: usize) -> u64 {
    let (text, expected) = (&"x".repeat(bytes), ((senders.len() - 1) * events) as u64);
    let send = async |(from, page): (usize, &mut Browser)| {
        let event = |n| event("moved", n, &json!({ "from": from, "n": n, "text": text }));
        page.send_all((first..first + events).map(event)).await;
        receive(page, expected, events).await
    };
    join_all(senders.iter_mut().enumerate().map(send)).await.into_iter().sum()
}

#[tokio::test]
async fn events_of_one_read_keep_order_and_replies() {
    let node = start(|config| config.limits.payload = 1_024).await;
    let (mut sender, mut other) = (member(&node).await, member(&node).await);
    let too_large = json!({ "text": "x".repeat(1_024) });
    let names = ["moved", "moved", "moved", "moved", "typed", "moved"];
    let payload = |n| if n == 2 { too_large.clone() } else { json!({ "n": n }) };
    let events = names.iter().enumerate().map(|(n, name)| event(name, n, &payload(n)));
    sender.send_all(events.chain([event("phx_leave", 6, &json!({}))])).await;
    for (n, name) in names.into_iter().enumerate() {
        let reply = sender.json().await;
        let status = if n == 2 { "error" } else { "ok" };
        assert_eq!((&reply[1], &reply[4]["status"]), (&json!(n.to_string()), &json!(status)));
        if n != 2 {
            assert_eq!(other.json().await, json!([null, null, "room", name, payload(n)]));
        }
    }
}

/// The events wait while the queue of a page that reads nothing fills.
#[tokio::test]
async fn leave_and_join_follow_earlier_events() {
    const EVENTS: usize = 8;
    let payload = json!({ "text": "x".repeat(9 << 10) });
    for (join_ref, name) in [("1", "phx_leave"), ("2", "phx_join")] {
        let node = start(|_| ()).await;
        let _slow = slow_member(&node).await;
        for _ in 0..ROUNDS {
            let mut sender = member(&node).await;
            let last = json!([join_ref, EVENTS.to_string(), "room", name, {}]).to_string();
            let events = (0..EVENTS).map(|n| event("moved", n, &payload));
            sender.send_all(events.chain([last.into()])).await;
            for n in 0..=EVENTS {
                let reply = sender.json().await;
                let expected = (&json!(n.to_string()), &json!("ok"));
                assert_eq!((&reply[1], &reply[4]["status"]), expected, "with {name}");
            }
        }
    }
}

#[tokio::test]
async fn event_directly_before_a_close_arrives() {
    let node = start(|_| ()).await;
    let (mut sender, mut other) = (member(&node).await, member(&node).await);
    sender.send_all([event("bye", 1, &json!({})), Message::Close(None)]).await;
    assert_eq!(other.json().await, json!([null, null, "room", "bye", {}]));
}

/// On one thread, the node reads from all senders before it writes to any of them.
#[tokio::test]
async fn burst_above_limit_reaches_pages_that_read() {
    let node = start(|config| config.limits.web_waiting = 16 << 10).await;
    let mut pages = join_all((0..20).map(|_| member(&node))).await;
    assert_eq!(all_send(&mut pages, 0, 10, 500).await, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_page_in_busy_room_loses_alone() {
    let node = start(|config| {
        config.limits.mailbox_stall = Duration::from_secs(600);
        (config.limits.web_events, config.limits.web_bytes) = (100_000, 1 << 30);
    })
    .await;
    let mut slow = slow_member(&node).await;
    let mut pages = join_all((0..4).map(|_| member(&node))).await;
    for round in 0..ROUNDS {
        assert_eq!(all_send(&mut pages, 4 * round, 4, 8 << 10).await, 0);
    }
    assert!(receive(&mut slow, 16 * ROUNDS as u64, 0).await > 0);
}

/// The messages need several times the link credit of their namespace. So some of them are
/// checkpoints, whose answers the publisher receives too.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_room_on_another_node_confirms_everything() {
    const PAGES: u64 = 20;
    let cluster = Cluster::of(["a", "b"].map(|name| {
        let mut config = config(name);
        config.limits.confirm = TIMEOUT;
        config
    }))
    .await;
    let (backend, b) = (backend(&cluster.node("a")).await, cluster.node("b"));
    let mut pages = join_all((0..PAGES).map(|_| member(&b))).await;
    for n in 0..100 {
        let payload = json!({ "from": 0, "n": n, "text": "x".repeat(64 << 10) }).to_string();
        let published = publish(&backend, "room", &payload).await;
        assert_eq!((published.subscriptions, published.unknown), (PAGES, 0), "message {n}");
        let missing = join_all(pages.iter_mut().map(|page| receive(page, 1, 0))).await;
        assert_eq!(missing.into_iter().sum::<u64>(), 0);
    }
}
