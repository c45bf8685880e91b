//! Tests of `drain` and `leave`.

use std::time::Duration;

use cluster_tests::in_process::{Cluster, publish, texts};
use cluster_tests::wait::{until, within};
use tokio::sync::mpsc;
use waxwing_client::{Confirm, Outcome, Publish};
use waxwing_membership::MemberState;

const GRACE: Duration = Duration::from_secs(20);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drain_reports_all_steps() {
    let mut cluster = Cluster::start(&["a", "b"]).await;
    let draining = cluster.take("b");
    let handle = draining.handle();
    let (sender, mut steps) = mpsc::channel(64);
    let drain = handle.commands().drain(GRACE, sender);
    within("the node drains", drain).await.expect("the node drains");
    let mut done = Vec::new();
    while let Some(step) = steps.recv().await {
        if step.done {
            done.push(step.step);
        }
    }
    assert_eq!(
        done,
        ["draining", "clients", "attachments", "presences", "messages", "leave", "close"]
    );
    within("the node stops", draining.run()).await;
    cluster.converged(&["a"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscribes_beside_draining_node_get_no_gap() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let (client, _events) = cluster.client("a").await;
    let subscribing = async {
        let mut number = 0;
        while a.membership().members().iter().count() > 1 {
            number += 1;
            client.subscribe([format!("room:{number}")], [""; 0]).await.unwrap();
            a.clock().next_tick(Duration::from_millis(20)).await;
        }
    };
    within("the node drains", async { tokio::join!(subscribing, b.drain(GRACE)) }).await;
    within("the node stops", b.ended()).await;
    assert_eq!(a.status().report().pubsub.gaps_total, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_leave_draining_node_without_gap() {
    let mut cluster = Cluster::start(&["a", "b", "c"]).await;
    let (subscriber, mut events) = cluster.subscriber("b", "room").await;
    let (publisher, _) = cluster.client("a").await;
    for i in 0..10 {
        publish(&publisher, "room", &format!("before {i}")).await;
    }

    let draining = cluster.take("b");
    let handle = draining.handle();
    let drain = handle.drain(GRACE);
    tokio::pin!(drain);
    let mut sent = 0;
    // The publisher keeps sending while the subscriber moves.
    within("the node drains", async {
        loop {
            let text = format!("meanwhile {sent}");
            tokio::select! {
                () = &mut drain => break,
                _ = publish(&publisher, "room", &text) => sent += 1,
            }
        }
    })
    .await;
    within("the node stops", handle.ended()).await;
    publish(&publisher, "room", "after").await;

    let mut received = texts(&mut events, 10).await;
    while received.last().is_none_or(|text| text != "after") {
        received.extend(texts(&mut events, 1).await);
    }
    let mut expected: Vec<String> = (0..10).map(|i| format!("before {i}")).collect();
    // The end of the drain cancels the last publish, which may have succeeded.
    let meanwhile = received.len() - 11;
    assert!(meanwhile == sent || meanwhile == sent + 1, "{meanwhile} of {sent}");
    expected.extend((0..meanwhile).map(|i| format!("meanwhile {i}")));
    expected.push("after".to_owned());
    assert_eq!(received, expected);
    assert_ne!(subscriber.node().as_deref(), Some("b"));
    cluster.converged(&["a", "c"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn second_drain_reports_steps_of_first() {
    let mut cluster = Cluster::start(&["a", "b"]).await;
    let draining = cluster.take("b");
    let handle = draining.handle();
    let (first, mut first_steps) = mpsc::channel(64);
    let (second, mut second_steps) = mpsc::channel(64);
    let commands = handle.commands();
    let (one, other) = within("both drains end", async {
        tokio::join!(commands.drain(GRACE, first), commands.drain(Duration::ZERO, second))
    })
    .await;
    one.expect("the node drains");
    other.expect("the node drains");
    let mut steps = (Vec::new(), Vec::new());
    while let Some(step) = first_steps.recv().await {
        steps.0.push((step.step, step.detail));
    }
    while let Some(step) = second_steps.recv().await {
        steps.1.push((step.step, step.detail));
    }
    assert_eq!(steps.0, steps.1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leave_ends_running_drain() {
    let mut cluster = Cluster::start(&["a"]).await;
    // The client has no other node. Without the leave, the drain would wait for the complete grace
    // period.
    let (_client, _events) = cluster.client("a").await;
    let draining = cluster.take("a");
    let handle = draining.handle();
    let drain = handle.drain(Duration::from_secs(3_000));
    tokio::pin!(drain);
    let is_draining = async || handle.membership().me().state == MemberState::Draining;
    tokio::select! {
        () = &mut drain => panic!("the drain ended before the leave"),
        () = until("the node drains", is_draining) => {}
    }
    let (left, ()) =
        within("the drain ends", async { tokio::join!(handle.commands().leave(), drain) }).await;
    left.expect("the node leaves");
    within("the node stops", handle.ended()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leave_under_load_delivers_all_without_gap() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let (_subscriber, mut events) = cluster.subscriber("a", "room").await;
    let (publisher, _) = cluster.client("b").await;
    let mut accepted = Vec::new();
    let publishing = async {
        loop {
            let text = accepted.len().to_string();
            let publish = Publish::new("room", text.as_bytes()).confirm(Confirm::Node);
            let Ok(Outcome::Confirmed(_)) = publisher.publish(publish).await else { break };
            accepted.push(text);
        }
        std::future::pending().await
    };
    let leaving = async {
        let first = texts(&mut events, 10).await;
        within("the node leaves", b.commands().leave()).await.expect("the node leaves");
        first
    };
    let mut received = tokio::select! {
        first = leaving => first,
        never = publishing => never,
    };
    received.extend(texts(&mut events, accepted.len().saturating_sub(received.len())).await);
    assert_eq!(received[..accepted.len()], accepted);
    until("a forgets b", async || a.membership().members().iter().count() == 1).await;
    assert_eq!(a.status().report().pubsub.gaps_total, 0);
}
