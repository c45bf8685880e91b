//! Tests of refused events whose sender has requested no reply.

use cluster_tests::browser::Browser;
use serde_json::{Value, json};

use super::answering;
use crate::web::{start, token};

/// A Supabase client without `ack`.
const CHANNEL: &str = "realtime:room";

fn broadcast(event: &str, payload: &Value) -> String {
    let envelope = json!({ "type": "broadcast", "event": event, "payload": payload });
    json!(["1", "2", CHANNEL, "broadcast", envelope]).to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn few_reports_count_all_events_over_rate() {
    const SENT: u64 = 300;
    let node = start(|config| config.limits.web_events = 10).await;
    let mut page = Browser::connect(&node, &token("ann")).await;
    let wishes =
        json!({ "config": { "broadcast": { "self": true }, "presence": { "enabled": false } } });
    page.send(json!(["1", "1", CHANNEL, "phx_join", wishes]).to_string()).await;
    assert_eq!(page.json().await[4]["status"], "ok");
    page.send_all((0..SENT).map(|_| broadcast("edit", &json!({})).into())).await;
    let (mut counted, mut reports) = (0, 0);
    while counted < SENT {
        let message = page.json().await;
        if message[3] == "broadcast" {
            counted += 1;
            continue;
        }
        let report = &message[4];
        let found = json!([message[3], report["status"], report["channel"], report["reason"]]);
        assert_eq!(found, json!(["system", "error", "room", "too_many_events"]));
        counted += report["refused"].as_u64().unwrap();
        reports += 1;
    }
    assert_eq!(counted, SENT);
    assert!((1..10).contains(&reports), "{reports} reports");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_kind_of_refusal_is_reported() {
    let handler = answering(|call| match call["event"].as_str() {
        Some("muted") => json!({ "status": "error", "response": { "reason": "muted" } }),
        Some(_) => json!("<html>"),
        None => json!({}),
    });
    let node = start(|config| {
        handler.use_in(config);
        config.limits.payload = 1_000;
    })
    .await;
    for (event, bytes, reason) in [
        ("muted", 0, "handler_refused"),
        ("say", 0, "handler_no_answer"),
        ("say", 1_000, "payload_too_large"),
        ("phx_close", 0, "event_reserved"),
    ] {
        let payload = json!({ "text": "x".repeat(bytes) });
        for (topic, sent, expected) in [
            (CHANNEL, broadcast(event, &payload), "system"),
            ("room", json!(["1", null, "room", event, payload]).to_string(), "phx_refused"),
        ] {
            let mut page = Browser::connect(&node, &token("ann")).await;
            page.join(topic).await;
            page.send(sent).await;
            let mut report = page.json().await;
            if report[3] == "phx_reply" {
                // supabase-js ignores this reply.
                report = page.json().await;
            }
            let found = json!([report[2], report[3], report[4]["reason"], report[4]["refused"]]);
            assert_eq!(found, json!([topic, expected, reason, 1]));
        }
    }
}
