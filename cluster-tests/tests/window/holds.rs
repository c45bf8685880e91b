//! Tests with links that hold messages back, for less and for more than the window can keep.

use std::time::Duration;

use cluster_tests::client::Got;
use cluster_tests::cluster::{Cluster, Options};
use cluster_tests::{check, gate};
use tokio::time::sleep;
use waxwing_proto::v1::Confirm;
use waxwing_proto::v1::gap::Reason;
use waxwing_runtime::metrics::names;

use super::{CONNECTIONS, long, number, sleep_until};

/// Sizes and times for tests that hold a link.
struct HoldSettings {
    window: &'static str,
    bytes_max: u64,
    /// Shorter than the maximum age of the window.
    short: Duration,
    /// Longer than the maximum age of the window.
    long: Duration,
    bytes: usize,
    topics: usize,
}

impl HoldSettings {
    fn new() -> Self {
        if long() {
            Self {
                window: "64MiB 30s",
                bytes_max: 64 << 20,
                short: Duration::from_secs(20),
                long: Duration::from_secs(40),
                bytes: 1 << 30,
                topics: 1_000,
            }
        } else {
            Self {
                window: "4MiB 6s",
                bytes_max: 4 << 20,
                short: Duration::from_secs(4),
                long: Duration::from_secs(11),
                bytes: 12 << 20,
                topics: 50,
            }
        }
    }

    fn options(&self) -> Options {
        // After a hold, the link sends all stored messages at once. The mailbox must be able to
        // hold them.
        let mailbox = (4 * self.bytes_max).to_string();
        let flags = ["--limits-link-window", self.window, "--limits-mailbox", &mailbox];
        Options { flags: flags.map(str::to_owned).into(), ..Options::proxied() }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn short_hold_counts_exactly_the_lost_messages() {
    const SIZE: usize = 16 << 10;
    let _alone = gate::flooding().await;
    let mut held = HoldSettings::new();
    if !long() {
        // The hold stays shorter than the maximum age, however long the publishing takes.
        held.window = "4MiB 1h";
    }
    let cluster = Cluster::start(2, held.options()).await;
    let names: Vec<String> = (0..held.topics).map(|n| format!("held:{n}")).collect();
    let mut by_topic = cluster.client(1, "by-topic").await;
    let topics: Vec<&str> = names.iter().map(String::as_str).collect();
    by_topic.subscribe_everywhere(&topics, &[]).await.unwrap();
    let mut by_pattern = cluster.client(1, "by-pattern").await;
    by_pattern.subscribe_everywhere(&[], &["held:*", "h*1"]).await.unwrap();
    let mut unaffected = cluster.client(1, "unaffected").await;
    unaffected.subscribe_everywhere(&["quiet"], &[]).await.unwrap();
    let mut publisher = cluster.client(0, "publisher").await;
    let frame = 16.min(topics.len());
    for some in topics.chunks(frame) {
        publisher.publish_frame(some, SIZE).await.unwrap();
    }
    publisher.flush().await.unwrap();
    let rss_before = cluster.node(0).resident_bytes();

    let link = cluster.mesh().pair(0, 1).only(&CONNECTIONS);
    cluster.recorder().fault("hold a to b", true);
    link.hold();
    let clock = cluster.clock();
    let release = clock.now() + held.short;
    publisher.publish_frame(&["quiet"], 0).await.unwrap();
    let mut published = 0;
    let mut rss_most = rss_before;
    while published < held.bytes {
        let first = (published / SIZE) % topics.len();
        let some: Vec<&str> = topics.iter().cycle().skip(first).take(frame).copied().collect();
        publisher.publish_frame(&some, SIZE).await.unwrap();
        published += frame * SIZE;
        rss_most = rss_most.max(cluster.node(0).resident_bytes());
    }
    publisher.flush().await.unwrap();
    assert!(!long() || clock.now() < release, "publishing took longer than the hold");
    sleep_until(clock, release).await;
    link.heal();
    cluster.recorder().fault("hold a to b", false);

    cluster
        .eventually("all messages are in mailboxes", Duration::from_secs(30), async || {
            // Numbered, because a gap may still count this message.
            match publisher.publish_numbered("held:0", Confirm::Cluster).await {
                Ok(response) if response.unknown == 0 => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
        .await;
    let mut counted = Vec::new();
    for subscriber in [&mut by_topic, &mut by_pattern] {
        let got = subscriber.events_until_own_marker().await.unwrap();
        let gaps = got.iter().filter_map(|got| match got {
            Got::Gap(gap) => Some((gap.certain, gap.reason(), gap.missing.unwrap_or_default())),
            Got::Message(_) | Got::GoAway(_) | Got::Presence(_) | Got::Welcome(_) => None,
        });
        let gaps: Vec<_> = gaps.collect();
        assert!(gaps.iter().all(|gap| gap.0 && gap.1 == Reason::Link), "{gaps:?}");
        counted.push(gaps.iter().map(|gap| gap.2).sum::<u64>());
    }
    assert!(counted[0] > 0 && counted[0] == counted[1], "{counted:?}");
    let got = unaffected.events_until_own_marker().await.unwrap();
    assert!(matches!(&got[..], [Got::Message(_)]), "{got:?}");
    let grown = rss_most.saturating_sub(rss_before);
    // The window, and as much again for sockets and the stream of the publishing client.
    assert!(grown < held.bytes_max * 2 + (64 << 20), "the sender grew by {grown} bytes");
    check::expect_guarantees_met(cluster.recorder(), &cluster.dir());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_hold_causes_one_possible_gap() {
    let held = HoldSettings::new();
    let cluster = Cluster::start(2, held.options().patient()).await;
    let mut subscriber = cluster.client(1, "subscriber").await;
    subscriber.subscribe_everywhere(&["t"], &["t*"]).await.unwrap();
    let mut publisher = cluster.client(0, "publisher").await;
    publisher.publish("t").await.unwrap();
    subscriber.message().await.unwrap();

    let link = cluster.mesh().pair(0, 1).only(&CONNECTIONS);
    cluster.recorder().fault("hold a to b", true);
    link.hold();
    let clock = cluster.clock();
    let release = clock.now() + held.long;
    // Some messages are in transit, some are not written, and some exceed the window.
    while clock.now() < release {
        publisher.publish_frame(&["t", "t2"], 100).await.unwrap();
        sleep(Duration::from_millis(50)).await;
    }
    publisher.flush().await.unwrap();
    let before = publisher.publish("t").await.unwrap();
    link.heal();
    cluster.recorder().fault("hold a to b", false);

    let (mut gaps, mut covered) = (Vec::new(), Vec::new());
    let arrives = async || {
        let response = publisher.publish("t").await.map_err(|error| error.to_string())?;
        loop {
            match subscriber.event(Duration::from_millis(200)).await {
                Ok(Got::Gap(gap)) => gaps.push(gap),
                Ok(Got::Message(message)) if message.id == response.id => return Ok(()),
                Ok(Got::Message(message)) if message.id <= before.id => covered.push(message),
                Ok(Got::Message(_)) => {}
                Ok(other) => panic!("{other:?}"),
                Err(error) => return Err(error.to_string()),
            }
        }
    };
    cluster.eventually("messages arrive again", Duration::from_secs(30), arrives).await;
    assert_eq!(gaps.len(), 1, "{gaps:?}");
    assert_eq!((gaps[0].reason(), gaps[0].certain), (Reason::Link, false), "{gaps:?}");
    assert_eq!(gaps[0].origin, "a");
    assert!(covered.is_empty(), "received messages that the gap covers: {covered:?}");
    let rest = subscriber.events_until_own_marker().await.unwrap();
    assert!(!rest.iter().any(|got| matches!(got, Got::Gap(_))), "{rest:?}");
    assert_eq!(cluster.metrics(0).await.sum(names::LINK_RESUMES, &[("kind", "lost")]), 1.0);
    check::expect_guarantees_met(cluster.recorder(), &cluster.dir());
}

/// Messages that node a published before it confirms the subscription are already on their way to
/// another subscriber on b. The new subscriber receives them too. Its gap is final, so it must
/// follow them.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn late_confirmation_gap_follows_messages_in_transit() {
    const SIZE: usize = 16 << 10;
    // More than the connection can buffer, and less than a mailbox holds.
    const MESSAGES: u64 = 384;
    let cluster = Cluster::start(2, Options::proxied()).await;
    let mut early = cluster.client(1, "early").await;
    early.subscribe_everywhere(&["t"], &[]).await.unwrap();
    let mut publisher = cluster.client(0, "publisher").await;

    let link = cluster.mesh().pair(0, 1).only(&CONNECTIONS);
    cluster.recorder().fault("hold a to b", true);
    link.hold();
    for _ in 0..MESSAGES {
        publisher.publish_frame(&["t"], SIZE).await.unwrap();
    }
    publisher.flush().await.unwrap();
    let mut late = cluster.client(1, "late").await;
    // A new topic, so that node a has something to confirm.
    let results = late.subscribe(&["t", "new"], &[]).await.unwrap();
    assert_eq!((results[0].confirmed, results[0].members), (1, 2), "{results:?}");
    link.heal();
    cluster.recorder().fault("hold a to b", false);

    let gap = late.events_until(|got| matches!(got, Got::Gap(_))).await.unwrap();
    let before: Vec<u64> = gap.iter().filter_map(number).collect();
    assert_eq!(before, (1..=MESSAGES).collect::<Vec<_>>(), "{:?}", gap.last());
    let Some(Got::Gap(gap)) = gap.last() else { panic!("{gap:?}") };
    assert_eq!((gap.reason(), gap.certain, gap.origin.as_str()), (Reason::Link, false, "a"));
    publisher.publish("t").await.unwrap();
    for subscriber in [&mut late, &mut early] {
        let last = |got: &Got| number(got) == Some(MESSAGES + 1);
        let rest = subscriber.events_until(last).await.unwrap();
        assert!(!rest.iter().any(|got| matches!(got, Got::Gap(_))), "{rest:?}");
    }
    check::expect_guarantees_met(cluster.recorder(), &cluster.dir());
}
