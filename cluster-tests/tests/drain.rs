//! A draining node moves its clients to other nodes without losing messages.

use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cluster_tests::check;
use cluster_tests::client::TIMEOUT;
use cluster_tests::cluster::{Cluster, Options};
use cluster_tests::history::{Kind, Op, Record};
use cluster_tests::roaming::{RoamingPublisher, RoamingSubscriber};
use cluster_tests::{http, wait};
use futures_util::future::join_all;
use nix::sys::signal::Signal;

/// Counts the confirmed messages that subscribers have not received yet.
fn outstanding(history: &[Record], subscribers: usize) -> usize {
    let (mut confirmed, mut received) = (0, HashSet::new());
    for record in history {
        if let Op::Message { message, .. } = &record.op {
            received.insert((&record.proc, message));
        } else if record.kind == Kind::Ok && matches!(record.op, Op::Publish(_)) {
            confirmed += 1;
        }
    }
    (confirmed * subscribers).saturating_sub(received.len())
}

/// Drains node a, which serves most of five subscribers and three publishers, while all of them are
/// active.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sigterm_under_load_loses_no_messages() {
    const DRAINED: usize = 0;
    let cluster = Cluster::start(3, Options::default().patient()).await;
    let mut subscribers = Vec::new();
    for (number, node) in [DRAINED, DRAINED, DRAINED, 1, 2].into_iter().enumerate() {
        let client = cluster.client(node, &format!("subscriber-{number}")).await;
        let patterns: &[&str] = if number % 2 == 0 { &[] } else { &["lo*"] };
        let roaming = RoamingSubscriber::start(client, cluster.recorder(), &["load"], patterns);
        subscribers.push(roaming.await.unwrap());
    }
    let mut publishers = Vec::new();
    for (number, node) in [DRAINED, DRAINED, 1].into_iter().enumerate() {
        let client = cluster.client(node, &format!("publisher-{number}")).await;
        publishers.push(RoamingPublisher::new(client, cluster.recorder()));
    }

    let readers = subscribers.len();
    let stop_publishing = AtomicBool::new(false);
    let stop_reading = AtomicBool::new(false);
    let publishing = join_all(publishers.iter_mut().map(async |publisher| {
        while !stop_publishing.load(Ordering::Relaxed) {
            publisher.publish("load").await.expect("publishers see no error");
            tokio::task::yield_now().await;
        }
        publisher.moves
    }));
    let reading = join_all(subscribers.iter_mut().map(async |subscriber| {
        while !stop_reading.load(Ordering::Relaxed) {
            subscriber.read().await.expect("subscribers see no error");
        }
        subscriber.moves
    }));
    let draining = async {
        cluster.node(DRAINED).signal(Signal::SIGTERM);
        let (status, _) = cluster.node(DRAINED).exit(Duration::from_secs(40)).await.unwrap();
        assert_eq!(status.code(), Some(0), "the process exited: {status}");
        // The other nodes continue without it.
        let rest = ["b", "c"];
        cluster
            .eventually_all_see("the other two nodes are ready", Duration::from_secs(10), &rest)
            .await;
        stop_publishing.store(true, Ordering::Relaxed);
    };
    let all_received = async {
        let (moves, ()) = tokio::join!(publishing, draining);
        let has_arrived = async || match outstanding(&cluster.recorder().history(), readers) {
            0 => Ok(()),
            count => Err(format!("{count} are missing")),
        };
        cluster.eventually("all messages have arrived", wait::TIMEOUT, has_arrived).await;
        stop_reading.store(true, Ordering::Relaxed);
        moves
    };
    let (subscriber_moves, publisher_moves) = tokio::join!(reading, all_received);
    assert_eq!(subscriber_moves, [1, 1, 1, 0, 0], "moves of subscribers");
    assert_eq!(publisher_moves, [1, 1, 0], "moves of publishers");

    let history = cluster.recorder().history();
    let gaps: Vec<_> =
        history.iter().filter(|record| matches!(record.op, Op::Gap { .. })).collect();
    assert!(gaps.is_empty(), "{gaps:?}");
    let failed = |record: &&_| matches!(record, Record { kind: Kind::Fail, .. });
    assert_eq!(history.iter().filter(failed).count(), 0);
    check::expect_guarantees_met(cluster.recorder(), &cluster.dir());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn draining_node_closes_its_port() {
    let cluster = Cluster::start(2, Options::default()).await;
    // This client ignores the GOAWAY.
    let mut client = cluster.client(0, "stays").await;
    cluster.node(0).signal(Signal::SIGTERM);
    let away = client.go_away().await.unwrap();
    let other = cluster.node(1).ports.grpc.to_string();
    assert_eq!(away.endpoints, [other.as_str()], "{away:?}");
    assert!(away.grace.is_some_and(|grace| grace.seconds > 0), "{away:?}");

    let ready = http::exchange(cluster.node(0).ports.http, "GET /readyz", "", "").await;
    assert_eq!(ready.0, 503, "{ready:?}");
    let lives = http::exchange(cluster.node(0).ports.http, "GET /healthz", "", "").await;
    assert_eq!(lives.0, 200, "{lives:?}");
    cluster
        .eventually("b lists a as draining", TIMEOUT, async || {
            let row = cluster.status(1).await.member("a");
            let drains = row.as_ref().is_some_and(|row| row.state == "draining");
            drains.then_some(()).ok_or_else(|| format!("{row:?}"))
        })
        .await;
    // Until load balancers have noticed the drain, the node accepts new clients.
    cluster
        .eventually("a refuses new clients", TIMEOUT, async || {
            let accepted = cluster.try_client(0, "new").await;
            accepted.err().ok_or_else(|| "a accepted a new client".to_owned())
        })
        .await;

    // Attached clients are still served. A second signal ends the node at once.
    client.publish_text("t", "still attached").await.unwrap();
    cluster.node(0).signal(Signal::SIGTERM);
    cluster.node(0).exit(wait::TIMEOUT).await.unwrap();
    assert!(cluster.node(0).log_text().contains("a second signal ended the node"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drain_ends_after_grace_period() {
    let cluster = Cluster::start(2, Options::default()).await;
    let _client = cluster.client(0, "stays").await;
    let output = cluster.cli(1, &["drain", "a", "--grace", "1s", "--wait"]).await;
    let output = output.expect_code(0);
    assert!(output.stderr.contains("a: clients: 1 must move"), "{output:?}");
    let (status, _) = cluster.node(0).exit(Duration::from_secs(10)).await.unwrap();
    assert_eq!(status.code(), Some(0), "{status}");
}
