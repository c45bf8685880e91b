//! Tests of calls that are open when their node drains.

use std::sync::Arc;
use std::time::Duration;

use cluster_tests::browser::Browser;
use cluster_tests::in_process::Cluster;
use cluster_tests::wait::{until, within};
use serde_json::{Value, json};
use tokio::sync::{Semaphore, mpsc};
use waxwing_node::NodeHandle;
use waxwing_runtime::supervise::DrainStep;

use super::{announce, came, held};
use crate::backend::Backend;
use crate::web::channels::{join, push, reply};
use crate::web::polling::Poller;
use crate::web::{start, token};

const GRACE: Duration = Duration::from_secs(20);
/// The close code of a node that drains.
const RESTART: u16 = 1012;

/// A handler that answers an event with a message for the topic and one for the page.
fn slow_handler(gate: &Arc<Semaphore>) -> Backend {
    held(gate, "event", |call| match call["type"].as_str() {
        Some("event") => json!({ "effects": [
            { "type": "publish", "event": "moved" },
            { "type": "push", "event": "hint" },
        ] }),
        _ => json!({}),
    })
}

fn draining() -> Value {
    json!(["1", "1", "room", "phx_error", { "reason": "draining" }])
}

/// What a page receives for its last event. It must not send another one after the reply.
fn last_answer() -> [Value; 4] {
    let message = |event: &str| json!([null, null, "room", event, {}]);
    [message("moved"), message("hint"), draining(), reply("1", "2")]
}

/// Drains the node. The handler answers when the page is due to leave.
async fn drain(node: &NodeHandle, gate: &Semaphore) {
    let answer = async {
        until("the page is due to leave", async || node.broker().finishing() > 0).await;
        gate.add_permits(1);
    };
    within("the node drains", async { tokio::join!(node.drain(GRACE), answer) }).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drain_answers_open_event_before_it_closes() {
    let gate = Arc::new(Semaphore::new(0));
    let handler = slow_handler(&gate);
    let node = start(|config| handler.use_in(config)).await;
    let mut page = Browser::connect(&node, &token("ann")).await;
    join(&mut page, "1", json!({ "watch": "none" })).await;
    push(&mut page, "2", "move", json!({})).await;
    handler.until("event", 1).await;
    drain(&node, &gate).await;
    for expected in last_answer() {
        assert_eq!(page.json().await, expected);
    }
    assert_eq!(page.closed().await, RESTART);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drain_answers_open_join_before_it_closes() {
    let gate = Arc::new(Semaphore::new(0));
    let handler = held(&gate, "join", announce);
    let node = start(|config| handler.use_in(config)).await;
    let mut page = Browser::connect(&node, &token("ann")).await;
    push(&mut page, "1", "phx_join", json!({ "watch": "none" })).await;
    handler.until("join", 1).await;
    drain(&node, &gate).await;
    assert_eq!(page.json().await, reply("1", "1"));
    let last = [page.json().await, page.json().await];
    assert!(last.contains(&came("ann")) && last.contains(&draining()), "{last:?}");
    assert_eq!(page.closed().await, RESTART);
}

/// The port is closed, so the request that waits is the last one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn last_poll_receives_the_complete_answer() {
    let gate = Arc::new(Semaphore::new(0));
    let handler = slow_handler(&gate);
    let node = start(|config| handler.use_in(config)).await;
    let poller = Poller::connect(&node, &token("ann")).await;
    let sent = [
        json!(["1", "1", "room", "phx_join", { "watch": "none" }]),
        json!(["1", "2", "room", "move", {}]),
    ];
    poller.push(&sent.map(|message| message.to_string())).await;
    assert_eq!(poller.messages(1).await, [reply("1", "1")]);
    handler.until("event", 1).await;
    let (messages, ()) = tokio::join!(poller.messages(4), drain(&node, &gate));
    assert_eq!(messages, last_answer());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn effects_for_closed_page_outlive_drained_node() {
    let gate = Arc::new(Semaphore::new(0));
    let handler = slow_handler(&gate);
    let mut cluster = Cluster::start_with(&["a", "b"], |config| handler.use_in(config)).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let joining = json!(["1", "1", "history:room", "phx_join", { "watch": "none", "since": "5m" }]);
    let mut ann = Browser::connect(&a, &token("ann")).await;
    ann.send(joining.to_string()).await;
    ann.send(json!(["1", "2", "history:room", "move", {}]).to_string()).await;
    handler.until("event", 1).await;
    drop(ann);

    let _draining = cluster.take("a");
    let (sender, mut steps) = mpsc::channel::<DrainStep>(64);
    let commands = a.commands();
    let answer = async {
        while steps.recv().await.expect("the drain waits for the call").step != "calls" {}
        gate.add_permits(1);
    };
    let drain = async { tokio::join!(commands.drain(GRACE, sender), answer).0 };
    within("the node drains", drain).await.expect("the node drains");
    within("the node stops", a.ended()).await;

    let mut bob = Browser::connect(&b, &token("bob")).await;
    bob.send(joining.to_string()).await;
    assert_eq!(bob.json().await[4]["status"], "ok");
    assert_eq!(bob.json().await[3], "moved");
}
