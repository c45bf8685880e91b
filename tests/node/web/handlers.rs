//! Tests of joins that a handler decides.

mod drain;
mod events;
mod races;
mod reports;

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use cluster_tests::browser::Browser;
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use waxwing_base::types::SessionId;
use waxwing_runtime::supervise::Clock;

use super::channels::{TAB, change, join, push, reply, watcher};
use super::{backend, publish, start, token};
use crate::backend::Backend;

/// A handler that answers each call with this JSON.
fn answering(answer: impl Fn(&Value) -> Value + Clone + Send + Sync + 'static) -> Backend {
    Backend::start(move |call| {
        let answer = answer(&call);
        async move { (200, answer) }
    })
}

/// Like `answering`, but each answer to a call of this type waits for a permit of `gate`.
fn held(
    gate: &Arc<Semaphore>,
    kind: &'static str,
    answer: impl Fn(&Value) -> Value + Clone + Send + Sync + 'static,
) -> Backend {
    let gate = gate.clone();
    Backend::start(move |call| {
        let (gate, answer) = (gate.clone(), answer(&call));
        async move {
            if call["type"] == kind {
                gate.acquire().await.unwrap().forget();
            }
            (200, answer)
        }
    })
}

/// The reply to a join or an event, with the response of the handler.
fn answer(reference: &str, status: &str, response: &Value) -> Value {
    let payload = json!({ "status": status, "response": response });
    json!(["1", reference, "room", "phx_reply", payload])
}

/// Checks that the page receives no further message.
async fn expect_nothing(page: &mut Browser) {
    page.send_heartbeat("heartbeat", 0).await;
    page.expect_heartbeat("heartbeat").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn handler_decides_who_joins() {
    let handler = answering(|call| {
        if call["user"] == "ann" {
            return json!({ "response": { "seat": 7 } });
        }
        json!({ "status": "error", "response": { "why": "a stranger" } })
    });
    let node = start(|config| handler.use_in(config)).await;
    let mut ann = Browser::connect(&node, &token("ann")).await;
    let wishes = json!({ "watch": "none", "code": 1.5 });
    push(&mut ann, "1", "phx_join", wishes.clone()).await;
    assert_eq!(ann.json().await, answer("1", "ok", &json!({ "seat": 7 })));

    let mut bob = Browser::connect(&node, &token("bob")).await;
    push(&mut bob, "1", "phx_join", json!({})).await;
    assert_eq!(bob.json().await, answer("1", "error", &json!({ "why": "a stranger" })));
    // After this, phoenix.js doesn't try again.
    assert_eq!(bob.json().await, json!(["1", "1", "room", "phx_close", {}]));

    publish(&backend(&node).await, "room", "moved", &[b"{}"]).await;
    assert_eq!(ann.json().await, json!([null, null, "room", "moved", {}]));
    expect_nothing(&mut bob).await;
    let joins = handler.calls("join");
    let join = &joins[0];
    assert_eq!((&join["topic"], &join["payload"]), (&json!("room"), &wishes), "{join}");
    assert_eq!(joins.len(), 2, "{joins:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_repeats_join_after_temporary_refusal() {
    let handler = answering(|call| {
        if call["payload"]["try"] == 1 {
            return json!({ "status": "error", "retry": true, "response": { "why": "full" } });
        }
        json!({})
    });
    let node = start(|config| handler.use_in(config)).await;
    let mut page = Browser::connect(&node, &token("ann")).await;
    let clock = Clock::new();
    let before = clock.now();
    push(&mut page, "1", "phx_join", json!({ "try": 1 })).await;
    assert_eq!(page.json().await, answer("1", "error", &json!({ "why": "full" })));
    assert!(clock.now() - before >= Duration::from_millis(500), "the refusal came at once");
    // Without `phx_close`, phoenix.js joins again.
    join(&mut page, "2", json!({ "watch": "none", "try": 2 })).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_can_leave_before_handler_decides() {
    let gate = Arc::new(Semaphore::new(0));
    let handler = held(&gate, "join", |_| json!({}));
    let node = start(|config| handler.use_in(config)).await;
    let mut page = Browser::connect(&node, &token("ann")).await;
    push(&mut page, "1", "phx_join", json!({})).await;
    let joins = handler.until("join", 1).await;
    push(&mut page, "2", "phx_leave", json!({})).await;
    assert_eq!(page.json().await, reply("1", "2"));
    gate.add_permits(1);
    let leaves = handler.until("leave", 1).await;
    for member in ["client", "epoch", "topic", "user"] {
        assert_eq!(leaves[0][member], joins[0][member], "{member}");
    }
    expect_nothing(&mut page).await;
}

/// Announces the user, unless the client returns.
fn announce(call: &Value) -> Value {
    if call["type"] != "join" || call["returns"] == true {
        return json!({});
    }
    let payload = json!({ "user": call["user"] });
    json!({ "effects": [{ "type": "publish", "event": "came", "payload": payload }] })
}

fn came(user: &str) -> Value {
    json!([null, null, "room", "came", { "user": user }])
}

/// The session ends while the handler decides, and the client joins again in the next one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_that_lost_its_session_is_announced_once() {
    let gate = Arc::new(Semaphore::new(1));
    let handler = held(&gate, "join", announce);
    let node = start(|config| handler.use_in(config)).await;
    let mut bob = Browser::connect(&node, &token("bob")).await;
    join(&mut bob, "1", json!({ "watch": "none" })).await;
    assert_eq!(bob.json().await, came("bob"));

    let mut ann = Browser::connect(&node, &token("ann")).await;
    push(&mut ann, "1", "phx_join", json!({ "watch": "none" })).await;
    let client = handler.until("join", 2).await[1]["client"].clone();
    let client = SessionId::parse(client.as_str().unwrap()).unwrap();
    node.broker().end_reported(&HashSet::from([client]));
    assert_eq!(ann.json().await[3], "phx_error");
    gate.add_permits(2);
    assert_eq!(bob.json().await, came("ann"));
    join(&mut ann, "2", json!({ "watch": "none" })).await;
    assert_eq!(handler.calls("join")[2]["returns"], true);
    expect_nothing(&mut bob).await;
    expect_nothing(&mut ann).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn join_beyond_a_limit_reaches_no_handler() {
    let handler = answering(|_| json!({}));
    let node = start(|config| {
        handler.use_in(config);
        config.limits.subscriptions = 1;
    })
    .await;
    let mut page = Browser::connect(&node, &token("ann")).await;
    join(&mut page, "1", json!({ "watch": "none" })).await;
    page.send(json!(["2", "2", "lobby", "phx_join", {}]).to_string()).await;
    assert_eq!(page.json().await[4]["response"]["reason"], "too_many_subscriptions");
    assert_eq!(handler.calls("join").len(), 1);
}

/// Some libraries for user interfaces join twice. The other clients receive one announcement.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn second_join_continues_stay_of_first() {
    let gate = Arc::new(Semaphore::new(1));
    let handler = held(&gate, "join", announce);
    let node = start(|config| handler.use_in(config)).await;
    let mut bob = Browser::connect(&node, &token("bob")).await;
    join(&mut bob, "1", json!({ "watch": "none" })).await;
    assert_eq!(bob.json().await, came("bob"), "a client sees its own arrival");

    let mut ann = Browser::connect(&node, &token("ann")).await;
    push(&mut ann, "1", "phx_join", json!({ "watch": "none" })).await;
    handler.until("join", 2).await;
    push(&mut ann, "2", "phx_join", json!({ "watch": "none" })).await;
    assert_eq!(ann.json().await[4]["response"]["reason"], "replaced");
    assert_eq!(ann.json().await, json!(["1", "1", "room", "phx_close", {}]));
    gate.add_permits(2);
    // The first join is answered while the client has no subscription.
    assert_eq!(ann.json().await, reply("2", "2"));
    assert_eq!(bob.json().await, came("ann"));
    let joins = handler.calls("join");
    assert_eq!((&joins[1]["returns"], &joins[2]["returns"]), (&json!(false), &json!(true)));
    assert!(joins[1]["epoch"].as_u64() < joins[2]["epoch"].as_u64(), "{joins:?}");
    expect_nothing(&mut bob).await;
    assert!(handler.calls("leave").is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reloaded_page_returns_without_a_leave() {
    let handler = answering(|_| json!({}));
    let node = start(|config| {
        handler.use_in(config);
        config.limits.linger = Duration::from_secs(600);
    })
    .await;
    let mut watcher = watcher(&node).await;
    let query = format!("{}{TAB}", token("ann"));
    let mut page = Browser::connect(&node, &query).await;
    join(&mut page, "1", json!({ "watch": "none", "presence": { "n": 1 } })).await;
    assert_eq!(change(&mut watcher, "ann").await.0["n"], 1);
    drop(page);
    let mut page = Browser::connect(&node, &query).await;
    join(&mut page, "1", json!({ "watch": "none" })).await;

    let mut joins = handler.calls("join");
    joins.retain(|call| call["user"] == "ann");
    let [first, second] = &joins[..] else { panic!("{joins:?}") };
    assert_eq!((&first["returns"], &second["returns"]), (&json!(false), &json!(true)));
    assert_eq!(first["client"], second["client"]);
    assert!(first["epoch"].as_u64() < second["epoch"].as_u64(), "{joins:?}");
    // The other clients receive no changes of the presence.
    publish(&backend(&node).await, "room", "moved", &[b"{}"]).await;
    assert_eq!(watcher.json().await, json!([null, null, "room", "moved", {}]));
    assert!(handler.calls("leave").is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn user_who_logs_out_leaves_all_topics() {
    let gate = Arc::new(Semaphore::new(1));
    let handler = held(&gate, "join", |_| json!({}));
    let node = start(|config| {
        handler.use_in(config);
        config.limits.linger = Duration::from_secs(1);
    })
    .await;
    let mut page = Browser::connect(&node, &token("ann")).await;
    join(&mut page, "1", json!({ "watch": "none" })).await;
    page.send(json!(["2", "2", "lobby", "phx_join", {}]).to_string()).await;
    handler.until("join", 2).await;
    let token = token("bob").replace("token=", "");
    push(&mut page, "3", "access_token", json!({ "access_token": token })).await;
    let reason = json!({ "reason": "other_user" });
    assert_eq!(page.json().await, json!(["2", "2", "lobby", "phx_error", reason]));
    assert_eq!(page.json().await, json!(["1", "1", "room", "phx_error", reason]));
    assert_eq!(page.json().await, reply("1", "3"));
    gate.add_permits(2);
    join(&mut page, "4", json!({ "watch": "none" })).await;
    let mut left: Vec<(Value, Value)> = Vec::new();
    for leave in handler.until("leave", 2).await {
        left.push((leave["topic"].clone(), leave["user"].clone()));
    }
    left.sort_by_key(|(topic, _)| topic.to_string());
    let ann = json!("ann");
    assert_eq!(left, [(json!("lobby"), ann.clone()), (json!("room"), ann)]);
    let joins = handler.calls("join");
    assert_eq!(joins[2]["user"], "bob");
    assert_ne!(joins[2]["client"], joins[0]["client"]);
}
