//! Tests with links that are cut for a short time.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use cluster_tests::client::Client;
use cluster_tests::cluster::{Cluster, Options};
use cluster_tests::wait::TIMEOUT;
use cluster_tests::{check, gate};
use tokio::sync::watch;
use tokio::time::sleep;
use waxwing_dev::proxy::ProxyHandle;
use waxwing_runtime::metrics::names;
use waxwing_runtime::supervise::Clock;

use super::{CONNECTIONS, long, number, sleep_until};

/// A pseudorandom number, derived from `i`.
fn pseudorandom(i: u64) -> u64 {
    let mixed = i.wrapping_add(1).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    (mixed ^ (mixed >> 29)).wrapping_mul(0xBF58_476D_1CE4_E5B9) >> 33
}

/// Messages per second from `WAXWING_RATE`.
fn configured_rate() -> Option<u64> {
    std::env::var("WAXWING_RATE").ok().map(|rate| rate.parse().expect("a number"))
}

/// Payload size of messages during cuts.
const SIZE: usize = 100;

/// Cuts a random link every half second for 50 to 300 ms, until `enough` returns true. Returns the
/// number of cuts.
async fn keep_cutting(
    clock: Clock,
    links: &[ProxyHandle],
    enough: impl AsyncFn(u64) -> bool,
) -> u64 {
    let mut cuts = 0;
    let mut at = clock.now();
    while !enough(cuts).await {
        at = at + Duration::from_millis(500);
        sleep_until(clock, at).await;
        let link = &links[usize::try_from(pseudorandom(cuts)).unwrap() % links.len()];
        link.cut();
        sleep(Duration::from_millis(50 + pseudorandom(cuts + 7) % 250)).await;
        link.heal();
        cuts += 1;
    }
    cuts
}

/// Measures how many messages per second the link carries without a gap. The publisher waits while
/// too many messages are on their way.
async fn most_without_gap(
    clock: Clock,
    publisher: &mut Client,
    subscriber: &mut Client,
    messages: u64,
) -> f64 {
    const FRAME: u64 = 250;
    const IN_FLIGHT_MAX: u64 = 20_000;
    let begin = clock.now();
    let (received, mut seen) = watch::channel(0);
    let publish = async {
        for sent in (0..messages).step_by(FRAME as usize) {
            seen.wait_for(|received| sent < received + IN_FLIGHT_MAX).await.unwrap();
            publisher.publish_frame(&["t"; FRAME as usize], SIZE).await.unwrap();
        }
    };
    let receive = async {
        for next in 1..=messages {
            let got = subscriber.event(TIMEOUT).await.unwrap();
            assert_eq!(number(&got), Some(next), "{got:?}");
            received.send_replace(next);
        }
    };
    tokio::join!(publish, receive);
    messages as f64 / clock.now().since(begin).as_secs_f64()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn frequent_link_cuts_lose_and_repeat_nothing() {
    let _alone = gate::flooding().await;
    // On a busy machine, fewer cuts interrupt a transmission. So the test continues until enough of
    // them did.
    let (time, hits_enough) =
        if long() { (Duration::from_secs(60), 90.0) } else { (Duration::from_secs(5), 8.0) };
    let cluster = Cluster::start(2, Options::proxied().patient()).await;
    let discarding = cluster.recorder().discarding();
    let address = |i: usize| cluster.node(i).ports.grpc.to_string();
    let mut subscriber = Client::open(&address(1), "subscriber", &discarding).await.unwrap();
    subscriber.subscribe_everywhere(&["t"], &[]).await.unwrap();
    let mut publisher = Client::open(&address(0), "publisher", &discarding).await.unwrap();

    let clock = cluster.clock();
    // The rate in a long test is half of what the link carries. The short test uses a rate that a
    // debug build on a busy machine can carry.
    let (rate, first) = match configured_rate() {
        Some(rate) => (rate, 1),
        None if long() => {
            let messages = 1_000_000;
            let most = most_without_gap(clock, &mut publisher, &mut subscriber, messages).await;
            assert!(most > 100_000.0, "the link carries only {most} messages/s");
            (most as u64 / 2, messages + 1)
        }
        None => (2_000, 1),
    };
    let every = Duration::from_millis(5);
    let begin = clock.now();
    let done = AtomicBool::new(false);
    // The number of all messages. It is known before the last one is published.
    let total = AtomicU64::new(u64::MAX);
    let is_over = || done.load(Ordering::Relaxed);
    let hits =
        async || cluster.metrics(0).await.sum(names::LINK_RESUMES, &[("kind", "unacknowledged")]);
    let links = [cluster.mesh().pair(0, 1).only(&CONNECTIONS)];
    let cut = async {
        let enough = async |cuts| {
            let (taken, hits) = (clock.now().since(begin), hits().await);
            assert!(
                taken < 6 * time,
                "only {hits} of {cuts} cuts interrupted a transmission in {taken:?}"
            );
            taken >= time && hits >= hits_enough
        };
        let cuts = keep_cutting(clock, &links, enough).await;
        done.store(true, Ordering::Relaxed);
        cuts
    };
    let publish = async {
        let (mut at, mut sent, mut ticks) = (begin, 0, 0);
        while !is_over() {
            at = at + every;
            ticks += 1;
            sleep_until(clock, at).await;
            let due = rate * ticks / 200;
            let topics = vec!["t"; usize::try_from(due - sent).unwrap()];
            publisher.publish_frame(&topics, SIZE).await.unwrap();
            sent = due;
        }
        // The last message.
        total.store(sent + 1, Ordering::Relaxed);
        publisher.publish_frame(&["t"], SIZE).await.unwrap();
        publisher.flush().await.unwrap();
        sent + 1
    };
    let receive = async {
        let mut next = first;
        while next - first < total.load(Ordering::Relaxed) {
            match subscriber.event(TIMEOUT).await {
                Ok(got) if number(&got) == Some(next) => next += 1,
                Ok(got) => panic!("{got:?} instead of message {next}"),
                Err(error) => panic!("message {next}: {error}"),
            }
        }
        next - first
    };
    let (sent, received, cuts) = tokio::join!(publish, receive, cut);
    assert_eq!(received, sent, "after {cuts} cuts");
    // No repeated message and no gap follows the last message.
    publisher.publish("t").await.unwrap();
    let got = subscriber.event(TIMEOUT).await.unwrap();
    assert_eq!(number(&got), Some(first + sent), "{got:?}");

    let metrics = cluster.metrics(0).await;
    assert_eq!(metrics.sum(names::LINK_RESUMES, &[("kind", "lost")]), 0.0);
}

/// Subscribes on one node, and publishes on another as soon as the subscription is acknowledged.
/// Meanwhile links are cut and a node restarts.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_subscriptions_hold_during_link_cuts() {
    const KEPT: usize = 40;
    let _alone = gate::flooding().await;
    let rounds = if long() { 10_000 } else { 300 };
    let cluster = Cluster::start(3, Options::proxied()).await;
    let mut subscribers = Vec::new();
    let mut publishers = Vec::new();
    for i in 0..2 {
        subscribers.push(cluster.client(i, &format!("subscriber-{i}")).await);
        publishers.push(cluster.client(i, &format!("publisher-{i}")).await);
    }
    let links = [(0, 1), (1, 0)].map(|(a, b)| cluster.mesh().pair(a, b).only(&CONNECTIONS));
    let churn = async {
        for round in 0..rounds {
            let from = usize::try_from(pseudorandom(round) % 2).unwrap();
            let topic = format!("churn:{round}");
            let subscriber = &mut subscribers[from];
            subscriber.subscribe(&[&topic], &[]).await.unwrap();
            // Publish on the other node and on the subscriber's own.
            publishers[1 - from].publish(&topic).await.unwrap();
            publishers[from].publish_frame(&[&topic], 0).await.unwrap();
            if let Some(old) = usize::try_from(round).unwrap().checked_sub(KEPT) {
                let name = format!("churn:{old}");
                let of = usize::try_from(pseudorandom(old as u64) % 2).unwrap();
                subscribers[of].unsubscribe(&[&name], &[]).await.unwrap();
            }
            if round % 100 == 30 {
                cluster.kill9(2);
            } else if round % 100 == 60 {
                cluster.restart(2);
            }
        }
    };
    tokio::select! {
        () = churn => {}
        cuts = keep_cutting(cluster.clock(), &links, async |_| false) => unreachable!("{cuts} cuts"),
    }
    cluster.mesh().all().for_each(ProxyHandle::heal);
    cluster.restart(2);
    cluster
        .eventually_all_see("all nodes are connected", Duration::from_secs(30), &["a", "b", "c"])
        .await;
    for (publisher, subscriber) in publishers.iter_mut().zip(&mut subscribers) {
        // Subscribe to a final topic on both nodes, so that each publisher can wait for its last
        // message.
        let topic = format!("end:{}", publisher.node());
        subscriber.subscribe_everywhere(&["end:a", "end:b"], &[]).await.unwrap();
        let done = async || match publisher.all_in_mailboxes(&topic).await {
            Ok(true) => Ok(()),
            other => Err(format!("{other:?}")),
        };
        cluster.eventually("all messages are in mailboxes", Duration::from_secs(10), done).await;
    }
    for publisher in &mut publishers {
        let done = async || match publisher.all_in_mailboxes("end:a").await {
            Ok(true) => Ok(()),
            other => Err(format!("{other:?}")),
        };
        cluster.eventually("all messages are in mailboxes", Duration::from_secs(10), done).await;
    }
    for subscriber in &mut subscribers {
        subscriber.events_until_own_marker().await.unwrap();
    }
    check::expect_guarantees_met(cluster.recorder(), &cluster.dir());
}
