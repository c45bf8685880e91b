//! Tests of messages that are published while a handler decides a join.

use std::sync::Arc;

use cluster_tests::browser::Browser;
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use super::{expect_nothing, held};
use crate::web::polling::Poller;
use crate::web::{backend, publish, start, token};

fn join(topic: &str, payload: &Value) -> String {
    json!(["1", "1", topic, "phx_join", payload]).to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn message_during_join_follows_the_reply() {
    let gate = Arc::new(Semaphore::new(0));
    let handler = held(&gate, "join", |_| json!({}));
    let node = start(|config| handler.use_in(config)).await;
    let backend = backend(&node).await;
    for (topic, wishes, expected) in [
        ("room", json!({ "watch": "none" }), &["phx_reply", "during", "after"][..]),
        ("history:1", json!({ "watch": "none" }), &["phx_reply", "during", "after"]),
        (
            "history:2",
            json!({ "watch": "none", "since": 1 }),
            &["phx_reply", "before", "during", "after"],
        ),
    ] {
        publish(&backend, topic, "before", &[b"{}"]).await;
        let earlier = handler.calls("join").len();
        let mut page = Browser::connect(&node, &token("ann")).await;
        page.send(join(topic, &wishes)).await;
        let poller = Poller::connect(&node, &token("bob")).await;
        poller.push(&[join(topic, &wishes)]).await;
        let mut supabase = Browser::connect(&node, &token("max")).await;
        supabase.send(join(&format!("realtime:{topic}"), &json!({}))).await;
        handler.until("join", earlier + 3).await;
        publish(&backend, topic, "during", &[b"{}"]).await;
        gate.add_permits(3);
        assert_eq!(supabase.json().await[3], "phx_reply", "{topic}");
        publish(&backend, topic, "after", &[b"{}"]).await;

        assert_eq!(supabase.json().await[4]["event"], "during", "{topic}");
        for (polled, event) in poller.messages(expected.len()).await.iter().zip(expected) {
            assert_eq!(polled[3], *event, "{topic}");
            assert_eq!(page.json().await[3], *event, "{topic}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refused_page_receives_and_sends_nothing() {
    let gate = Arc::new(Semaphore::new(1));
    let handler = held(
        &gate,
        "join",
        |call| json!({ "status": if call["topic"] == "lobby" { "ok" } else { "error" } }),
    );
    let node = start(|config| handler.use_in(config)).await;
    let backend = backend(&node).await;
    let mut page = Browser::connect(&node, &token("ann")).await;
    page.send(join("lobby", &json!({ "watch": "none" }))).await;
    assert_eq!(page.json().await[4]["status"], "ok");
    publish(&backend, "history:1", "secret", &[b"{}"]).await;
    page.send(join("history:1", &json!({ "since": 10 }))).await;
    page.send(json!(["1", "2", "history:1", "move", {}]).to_string()).await;
    handler.until("join", 2).await;
    publish(&backend, "history:1", "secret", &[b"{}"]).await;
    publish(&backend, "lobby", "news", &[b"{}"]).await;
    assert_eq!(page.json().await[3], "news", "other topics don't wait for the handler");

    gate.add_permits(1);
    assert_eq!(page.json().await[4]["status"], "error");
    assert_eq!(page.json().await[3], "phx_close");
    assert_eq!(page.json().await[4]["response"]["reason"], "unmatched topic");
    publish(&backend, "history:1", "secret", &[b"{}"]).await;
    expect_nothing(&mut page).await;
}
