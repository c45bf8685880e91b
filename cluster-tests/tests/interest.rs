//! Nodes know the subscriptions of other nodes and forward only matching messages.

use std::time::Duration;

use cluster_tests::client::TIMEOUT;
use cluster_tests::cluster::{Cluster, Options};
use cluster_tests::gate;
use waxwing_proto::v1::Confirm;
use waxwing_runtime::metrics::names;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn session_subscribes_to_100000_topics() {
    const TOPICS: usize = 100_000;
    const AT_ONCE: usize = 2_000;
    const SAMPLES: usize = 1_000;
    let _alone = gate::flooding().await;
    let cluster = Cluster::start(2, Options::default().patient()).await;
    let topic = |i: usize| format!("device:{i}:state");

    let mut subscriber = cluster.client(0, "subscriber").await;
    for first in (0..TOPICS).step_by(AT_ONCE) {
        let names: Vec<String> = (first..first + AT_ONCE).map(topic).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let results = subscriber.subscribe(&names, &[]).await.unwrap();
        assert_eq!(results.len(), AT_ONCE);
        assert!(results.iter().all(|result| result.error.is_none()), "{:?}", results[0]);
    }
    // This is the maximum number of subscriptions.
    let results = subscriber.subscribe(&["one:more"], &[]).await;
    let code = match &results {
        Ok(results) => results[0].error.as_ref().map(|error| error.code.as_str()),
        Err(error) => error.code(),
    };
    assert_eq!(code, Some("too_many_subscriptions"), "{results:?}");

    // Test topics across the complete range, including the first and the last.
    let mut publisher = cluster.client(1, "publisher").await;
    let samples: Vec<usize> = (0..SAMPLES).map(|i| i * (TOPICS - 1) / (SAMPLES - 1)).collect();
    for sample in &samples {
        publisher.publish_frame(&[&topic(*sample), &topic(*sample + TOPICS)], 0).await.unwrap();
    }
    publisher.flush().await.unwrap();
    for sample in &samples {
        assert_eq!(subscriber.message().await.unwrap().topic, topic(*sample));
    }
    let response = publisher.publish_numbered(&topic(TOPICS - 1), Confirm::Cluster).await.unwrap();
    assert_eq!((response.members, response.subscriptions), (1, 1));
    assert_eq!(subscriber.message().await.unwrap().topic, topic(TOPICS - 1));

    // The end of the session ends all subscriptions.
    subscriber.bye(false).await.unwrap();
    cluster
        .eventually("b knows that there is no subscriber", TIMEOUT, async || {
            let response = publisher.publish_numbered(&topic(7), Confirm::Cluster).await;
            let response = response.map_err(|error| error.to_string())?;
            (response.members == 0).then_some(()).ok_or_else(|| format!("{response:?}"))
        })
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn publish_without_subscribers_is_not_forwarded() {
    const MESSAGES: usize = 1_000;
    const SIZE: usize = 1_024;
    let cluster = Cluster::start(3, Options::default().patient()).await;
    // Other nodes have subscriptions to similar topics.
    let mut subscriber = cluster.client(1, "subscriber").await;
    subscriber
        .subscribe_everywhere(&["wanted", "wante"], &["want[a-d]*", "Unwanted*"])
        .await
        .unwrap();
    let mut publisher = cluster.client(0, "publisher").await;

    let forwarded = async || cluster.metrics(0).await.sum(names::MESSAGES_FORWARDED, &[]);
    let sent = async || cluster.metrics(0).await.sum(names::LINK_BYTES, &[]);
    let (forwarded_before, sent_before) = (forwarded().await, sent().await);
    let topics = vec!["unwanted"; 100];
    for _ in 0..MESSAGES / topics.len() {
        publisher.publish_frame(&topics, SIZE).await.unwrap();
    }
    publisher.flush().await.unwrap();
    let published = cluster.status(0).await.0["pubsub"]["published_total"].as_u64();
    assert!(published.is_some_and(|count| count >= MESSAGES as u64), "{published:?}");
    assert_eq!(forwarded().await - forwarded_before, 0.0, "messages were forwarded");
    let bytes = sent().await - sent_before;
    assert!(bytes < (MESSAGES * SIZE / 20) as f64, "{bytes} bytes went over links");

    // Messages for a subscriber go only to its node, one copy each.
    let to = async |peer: &str| {
        cluster.metrics(0).await.sum(names::MESSAGES_FORWARDED, &[("peer", peer)])
    };
    let (to_b, to_c) = (to("b").await, to("c").await);
    for _ in 0..10 {
        publisher.publish("wanted").await.unwrap();
    }
    for _ in 0..10 {
        subscriber.message().await.unwrap();
    }
    assert_eq!((to("b").await - to_b, to("c").await - to_c), (10.0, 0.0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscription_churn_causes_no_interest_snapshots() {
    const ROUNDS: usize = 100;
    const AT_ONCE: usize = 200;
    let _alone = gate::flooding().await;
    let cluster = Cluster::start(2, Options::default().patient()).await;
    let snapshots = async || {
        let mut all = 0.0;
        for i in 0..2 {
            all += cluster.metrics(i).await.sum(names::INTEREST_SNAPSHOTS, &[]);
        }
        all
    };
    let before = snapshots().await;
    assert!(before > 0.0, "each new link sends a snapshot in both directions");

    let mut subscriber = cluster.client(0, "subscriber").await;
    subscriber.subscribe_everywhere(&["kept"], &[]).await.unwrap();
    for round in 0..ROUNDS {
        let names: Vec<String> =
            (0..AT_ONCE).map(|i| format!("churn:{}:{i}", round % 10)).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        subscriber.subscribe(&names, &[]).await.unwrap();
        subscriber.unsubscribe(&names, &[]).await.unwrap();
    }

    // Nodes exchange digests with pings, once a second. Two exchanges must find no difference.
    let watched = cluster.clock().now();
    cluster
        .eventually("digests have been compared twice", Duration::from_secs(10), async || {
            let enough = cluster.clock().now().since(watched) > Duration::from_millis(2_500);
            enough.then_some(()).ok_or_else(|| "not yet".to_owned())
        })
        .await;
    assert_eq!(snapshots().await, before, "interest snapshots");

    let mut publisher = cluster.client(1, "publisher").await;
    let response = publisher.publish_numbered("kept", Confirm::Cluster).await.unwrap();
    assert_eq!(response.subscriptions, 1);
    assert_eq!(subscriber.message().await.unwrap().topic, "kept");
    let response = publisher.publish_numbered("churn:3:7", Confirm::Cluster).await.unwrap();
    assert_eq!((response.members, response.subscriptions), (0, 0));
}

/// An idle node checks for changed counts only once a second. A new subscription must wake it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_nodes_count_further_subscribers_promptly() {
    let cluster = Cluster::start(2, Options::default()).await;
    let mut publisher = cluster.client(1, "publisher").await;
    let (mut subscribers, mut times) = (Vec::new(), Vec::new());
    // A busy machine delays some tries.
    while times.iter().filter(|time| **time < Duration::from_millis(400)).count() < 5 {
        assert!(times.len() < 20, "{times:?}");
        let mut subscriber = cluster.client(0, "subscriber").await;
        subscriber.subscribe(&["room:1"], &[]).await.unwrap();
        subscribers.push(subscriber);
        let is_counted = async || {
            let response = publisher.publish_numbered("room:1", Confirm::Node).await;
            let count = response.map_err(|error| error.to_string())?.subscriptions as usize;
            (count == subscribers.len()).then_some(()).ok_or_else(|| format!("{count} subscribers"))
        };
        times.push(cluster.eventually("b counts the subscriber", TIMEOUT, is_counted).await.1);
    }
}
