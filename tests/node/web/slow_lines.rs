//! Pages that fall behind, although the buffers of their sockets have room.

use std::time::Duration;

use cluster_tests::browser::Browser;
use serde_json::{Value, json};
use waxwing_base::history_rules::Keep;

use super::{backend, publish, start, token};
use crate::history::keep_all;

const LATEST: Keep = Keep { messages: 1, latest: true, ..Keep::DEFAULT };
const VALUES: u64 = 100;

/// The page reads nothing while the backend publishes for 5 s. Returns the number of values that it
/// then receives up to the last one, and the gaps that complete them.
async fn after_pause(keep: Keep, topic: &str, answers_pings: bool) -> (u64, Vec<Value>) {
    let node = start(|_| ()).await;
    keep_all(&node, keep);
    let backend = backend(&node).await;
    let send = async |n: u64, bytes: usize| {
        let payload = json!({ "n": n, "more": "x".repeat(bytes) }).to_string();
        publish(&backend, "pump", "value", &[payload.as_bytes()]).await;
    };
    let mut page = Browser::connect(&node, &token("ann")).await;
    let wishes = json!({ "watch": "none", "config": { "presence": { "enabled": false } } });
    page.send(json!(["1", "1", topic, "phx_join", wishes]).to_string()).await;
    assert_eq!(page.json().await[4]["status"], "ok");
    if answers_pings {
        // The first ping precedes this value, and its pong precedes the heartbeat.
        send(0, 20_000).await;
        page.json().await;
        page.send_heartbeat("2", 0).await;
        page.expect_heartbeat("2").await;
    }
    let mut pace = tokio::time::interval(Duration::from_millis(50));
    for n in 1..=VALUES {
        pace.tick().await;
        send(n, 2_000).await;
    }
    let (mut values, mut last, mut gaps) = (0, 0, Vec::<Value>::new());
    let missing =
        |gaps: &[Value]| gaps.iter().filter_map(|gap| gap["missing"].as_u64()).sum::<u64>();
    while last < VALUES || values + missing(&gaps) < VALUES || gaps.len() % 2 == 1 {
        let mut message = page.json().await;
        if message[3] == "gap" {
            gaps.push(message[4].take());
        } else if let Some(n) = message[4]["n"].as_u64().or(message[4]["payload"]["n"].as_u64()) {
            assert!(n == last + 1 || (n > last && !gaps.is_empty()), "{n} follows {last}");
            (values, last) = (values + 1, n);
        }
    }
    assert_eq!(values + missing(&gaps), VALUES);
    (values, gaps)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_page_skips_to_the_latest_value() {
    let (values, gaps) = after_pause(LATEST, "pump", true).await;
    assert!(values < VALUES, "the page has received all values");
    let reasons = Vec::from_iter(gaps.iter().map(|gap| &gap["reason"]));
    assert_eq!(reasons, ["slow_subscriber"; 2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_slow_pages_receive_every_value() {
    let results = tokio::join!(
        after_pause(Keep { latest: true, ..Keep::DEFAULT }, "pump", true),
        after_pause(LATEST, "realtime:pump", true),
        after_pause(LATEST, "pump", false),
    );
    assert_eq!(<[_; 3]>::from(results), [const { (VALUES, Vec::new()) }; 3]);
}
