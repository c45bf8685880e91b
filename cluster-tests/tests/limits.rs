//! Limits affect only the client that reaches them.

use std::time::Duration;

use cluster_tests::check;
use cluster_tests::client::{Client, Got};
use cluster_tests::cluster::{Cluster, Options};
use cluster_tests::wait::TIMEOUT;
use cluster_tests::{gate, http};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use waxwing_proto::v1::gap::Reason;
use waxwing_runtime::metrics::names;

const MIB: u64 = 1 << 20;

/// Bytes of a message's payload.
const SIZE: usize = 1_024;

/// Publishes numbered messages at full speed and waits until the last one is confirmed.
async fn flood(publisher: &mut Client, topic: &str, messages: usize, size: usize) {
    const AT_ONCE: usize = 50;
    let topics = vec![topic; AT_ONCE];
    for _ in 0..messages / AT_ONCE {
        publisher.publish_frame(&topics, size).await.unwrap();
    }
    publisher.flush().await.unwrap();
}

/// Publishes as fast as both subscribers read. Each subscriber adds a permit for every message that
/// it has read. Without this limit, a slow machine would cause gaps.
async fn flood_readers(
    publisher: &mut Client,
    topic: &str,
    messages: usize,
    permits: [&Semaphore; 2],
) {
    const AT_ONCE: usize = 50;
    let topics = vec![topic; AT_ONCE];
    for _ in 0..messages / AT_ONCE {
        for permits in permits {
            permits.acquire_many(AT_ONCE as u32).await.unwrap().forget();
        }
        publisher.publish_frame(&topics, SIZE).await.unwrap();
    }
    publisher.flush().await.unwrap();
}

async fn read_without_gap(subscriber: &mut Client, messages: usize) {
    read_and_permit(subscriber, messages, &Semaphore::new(0)).await;
}

/// Reads messages and adds a permit for each.
async fn read_and_permit(subscriber: &mut Client, messages: usize, permits: &Semaphore) {
    for number in 0..messages {
        match subscriber.event(Duration::from_secs(20)).await {
            Ok(Got::Message(_)) => permits.add_permits(1),
            other => panic!("{} received {other:?} after {number} messages", subscriber.name()),
        }
    }
}

/// The stopped reader is on another node than the publisher. One of the healthy readers is on each
/// node.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_reader_does_not_affect_others() {
    const MESSAGES: usize = 40_000;
    const MAILBOX: u64 = 2 * MIB;
    // Mailbox, sockets, messages that the healthy readers have not read yet, and memory of the
    // allocator.
    const GROWTH_MAX: u64 = 40 * MIB;
    let _alone = gate::flooding().await;
    // The node must not close the stopped reader, however long the flood takes.
    let flags = ["--limits-mailbox", "2MiB", "--limits-mailbox-stall", "1h"];
    let cluster = Cluster::start(2, Options::with_flags(&flags).patient()).await;
    let mut stopped = cluster.client(0, "stopped").await;
    let mut beside = cluster.client(0, "beside").await;
    let mut afar = cluster.client(1, "afar").await;
    for client in [&mut stopped, &mut beside, &mut afar] {
        client.subscribe_everywhere(&["flood"], &[]).await.unwrap();
    }
    let mut publisher = cluster.client(1, "publisher").await;
    let resident = cluster.node(0).resident_bytes();

    // Messages that fill less than half a mailbox.
    let (permits_beside, permits_afar) = (Semaphore::new(900), Semaphore::new(900));
    tokio::join!(
        flood_readers(&mut publisher, "flood", MESSAGES, [&permits_beside, &permits_afar]),
        read_and_permit(&mut beside, MESSAGES, &permits_beside),
        read_and_permit(&mut afar, MESSAGES, &permits_afar),
    );
    let growth = cluster.node(0).resident_bytes().saturating_sub(resident);
    assert!(growth < GROWTH_MAX, "node a grew by {} MiB", growth / MIB);
    let waiting = cluster.metrics(0).await.sum(names::MAILBOX_BYTES, &[]);
    assert!(waiting <= MAILBOX as f64 * 1.1, "{waiting} bytes in mailboxes");

    // The stopped reader continues. It receives the waiting messages, one gap with the right count,
    // and new messages.
    publisher.publish("flood").await.unwrap();
    let (mut before, mut after, mut gaps) = (0, 0, Vec::new());
    while before + after + gaps.iter().sum::<u64>() < MESSAGES as u64 + 1 {
        match stopped.event(Duration::from_secs(20)).await.unwrap() {
            Got::Message(_) if gaps.is_empty() => before += 1,
            Got::Message(_) => after += 1,
            Got::Gap(gap) => {
                assert_eq!((gap.reason(), gap.certain), (Reason::SlowSubscriber, true), "{gap:?}");
                assert_eq!(gap.topics, ["flood"]);
                gaps.push(gap.missing.expect("a certain gap has a count"));
            }
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(gaps.len(), 1, "gaps of {gaps:?} after {before} messages, {after} after them");
    assert!(before * SIZE as u64 >= MAILBOX / 2, "only {before} messages were kept");
    publisher.publish("flood").await.unwrap();
    read_without_gap(&mut stopped, 1).await;
    let counted = cluster.metrics(0).await.sum(names::GAPS, &[]);
    assert!(counted >= 1.0, "{counted} gaps counted");

    // The healthy readers must read two more messages to complete the history.
    read_without_gap(&mut beside, 2).await;
    read_without_gap(&mut afar, 2).await;
    check::expect_guarantees_met(cluster.recorder(), &cluster.dir());
}

/// A slow reader receives some messages and a gap for the others, again and again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_reader_gets_gap_for_every_loss() {
    const ROUNDS: usize = 8;
    const MESSAGES: usize = 2_000;
    let _alone = gate::flooding().await;
    let cluster = Cluster::start(
        2,
        Options::with_flags(&["--limits-mailbox", "256KiB", "--limits-payload", "64KiB"]).patient(),
    )
    .await;
    let mut slow = cluster.client(0, "slow").await;
    slow.subscribe_everywhere(&["a", "b"], &["?", "last"]).await.unwrap();
    let mut publisher = cluster.client(1, "publisher").await;
    for round in 0..ROUNDS {
        flood(&mut publisher, if round % 2 == 0 { "a" } else { "b" }, MESSAGES, 512).await;
        for _ in 0..300 {
            slow.event(Duration::from_secs(20)).await.unwrap();
        }
    }
    // Publish until the reader has caught up.
    let caught_up = async || {
        let last = publisher.publish("last").await.map_err(|error| error.to_string())?;
        for _ in 0..100_000 {
            match slow.event(Duration::from_millis(200)).await {
                Ok(Got::Message(message)) if message.id == last.id => return Ok(()),
                Ok(_) => {}
                Err(error) => return Err(error.to_string()),
            }
        }
        Err("still reading".to_owned())
    };
    cluster.eventually("the reader has caught up", Duration::from_secs(30), caught_up).await;
    check::expect_guarantees_met(cluster.recorder(), &cluster.dir());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_without_descriptors_answers_health_checks() {
    const LIMIT: usize = 120;
    /// Descriptors that a node keeps for itself.
    const RESERVE: usize = 64;
    let options = Options { descriptors: Some(LIMIT as u64), ..Options::default() };
    let cluster = Cluster::start(1, options).await;
    let mut clients = Vec::new();
    let refused = loop {
        match cluster.try_client(0, "client").await {
            Ok(client) => clients.push(client),
            Err(error) => break error,
        }
    };
    assert!(refused.to_string().contains("no file descriptors left"), "{refused}");
    // Connections of earlier status requests may still count.
    let places = LIMIT - RESERVE - 3..=LIMIT - RESERVE;
    assert!(places.contains(&clients.len()), "{} clients", clients.len());
    // More connections than the reserve has.
    let idle = (0..LIMIT).map(|_| TcpStream::connect(cluster.node(0).ports.grpc));
    let _idle = futures_util::future::join_all(idle).await;
    for args in [&["health"][..], &["health", "--ready"]] {
        let _ = cluster.cli(0, args).await.expect_code(0);
    }
    for path in ["/healthz", "/readyz"] {
        let response =
            http::exchange(cluster.node(0).ports.http, &format!("GET {path}"), "", "").await;
        assert_eq!(response.0, 200, "{path}: {response:?}");
    }
    let status = cluster.cli(0, &["status", "-o", "json"]).await.expect_code(0);
    assert!(status.json()["problems"].to_string().contains("clients_refused"), "{status:?}");
    clients.clear();
    cluster
        .eventually("the node accepts a client again", Duration::from_secs(20), async || {
            cluster.try_client(0, "next").await.map(drop).map_err(|error| error.to_string())
        })
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sighup_reloads_limits() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("waxwing.toml");
    std::fs::write(&file, "[limits]\npayload = \"1KiB\"\n").unwrap();
    let cluster =
        Cluster::start(1, Options::with_flags(&["--config", file.to_str().unwrap()])).await;
    let mut client = cluster.client(0, "client").await;
    let long = "x".repeat(2_000);
    let error = client.publish_text("t", &long).await.unwrap_err();
    assert_eq!(error.code(), Some("payload_too_large"), "{error}");

    std::fs::write(&file, "[limits]\npayload = \"4KiB\"\n").unwrap();
    cluster.node(0).signal(nix::sys::signal::Signal::SIGHUP);
    cluster
        .eventually("the new limit is active", TIMEOUT, async || {
            client.publish_text("t", &long).await.map(drop).map_err(|error| error.to_string())
        })
        .await;
    // An invalid file changes nothing.
    std::fs::write(&file, "[limits]\npayload = \"lots\"\n").unwrap();
    cluster.node(0).signal(nix::sys::signal::Signal::SIGHUP);
    cluster
        .eventually("the error is logged", TIMEOUT, async || {
            let log = cluster.node(0).log_text();
            log.contains("limits.payload").then_some(()).ok_or_else(|| "not yet".to_owned())
        })
        .await;
    client.publish_text("t", &long).await.unwrap();
}
