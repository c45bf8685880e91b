//! Confirmations report exactly which members and subscriptions received a message.

use cluster_tests::client::Client;
use cluster_tests::cluster::{Cluster, Options};
use cluster_tests::ports::Ports;
use cluster_tests::redis::{Redis, array, command};
use cluster_tests::wait::TIMEOUT;
use waxwing_proto::v1::request::Kind as RequestKind;
use waxwing_proto::v1::{Confirm, PublishRequest, PublishResponse, SubscribeRequest};

/// Options with which a suspended node stays a live member for 8 s, long after `limits.confirm`.
fn slow_detection() -> Options {
    Options::with_flags(&["--cluster-gossip-interval", "1s"])
}

async fn publish(client: &mut Client, topic: &str, confirm: Confirm) -> PublishResponse {
    let request = PublishRequest {
        topic: topic.to_owned(),
        text: "x".to_owned(),
        confirm: confirm.into(),
        trace: confirm == Confirm::Cluster,
        ..PublishRequest::default()
    };
    client.publish_request(request).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn confirmations_count_members_and_subscriptions() {
    let cluster = Cluster::start(3, Options::default().patient()).await;
    // Topics, with the number of subscribers on a, b and c.
    let cases: [(&str, [usize; 3]); 5] = [
        ("none", [0, 0, 0]),
        ("one", [1, 0, 0]),
        ("uneven", [1, 2, 0]),
        ("all", [3, 1, 2]),
        ("far", [0, 0, 4]),
    ];
    let mut subscribers = Vec::new();
    for (topic, counts) in cases {
        for (i, count) in counts.into_iter().enumerate() {
            for number in 0..count {
                let mut client = cluster.client(i, &format!("{topic}-{i}-{number}")).await;
                client.subscribe_everywhere(&[topic], &[]).await.unwrap();
                subscribers.push(client);
            }
        }
    }
    for from in 0..3 {
        let mut publisher = cluster.client(from, &format!("publisher-{from}")).await;
        for (topic, counts) in cases {
            let members = counts.iter().filter(|count| **count > 0).count();
            let subscriptions: usize = counts.iter().sum();
            let response = publish(&mut publisher, topic, Confirm::Cluster).await;
            let got = (response.members, response.subscriptions, response.unknown);
            let expected = (members as u32, subscriptions as u64, 0);
            assert_eq!(got, expected, "{topic} from node {from}: {response:?}");
            for (i, count) in counts.into_iter().enumerate().filter(|(i, _)| *i != from) {
                let name = &cluster.node(i).name;
                let row = response.trace.iter().find(|row| row.node == *name);
                let row = row.unwrap_or_else(|| panic!("no {name} in {response:?}"));
                assert_eq!(row.interested, count > 0, "{response:?}");
                assert_eq!(row.took.is_some(), count > 0, "{response:?}");
                assert_eq!(row.subscriptions, count as u64, "{response:?}");
            }

            // With a confirmation by this node only, interested members are reported as unknown.
            let response = publish(&mut publisher, topic, Confirm::Node).await;
            let here = usize::from(counts[from] > 0);
            assert_eq!(response.unknown as usize, members - here, "{topic}: {response:?}");
            assert_eq!(response.members as usize, here, "{topic}: {response:?}");
        }
    }
    // Nodes announce their subscription counts within moments. Replies then include them.
    let mut publisher = cluster.client(0, "counting").await;
    cluster
        .eventually("replies include the announced counts", TIMEOUT, async || {
            let response = publish(&mut publisher, "far", Confirm::Node).await;
            (response.subscriptions == 4).then_some(()).ok_or_else(|| format!("{response:?}"))
        })
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unresponsive_member_is_reported_as_unknown() {
    let cluster = Cluster::start(3, slow_detection()).await;
    let mut subscribers = Vec::new();
    for i in 1..3 {
        let mut client = cluster.client(i, &format!("subscriber-{i}")).await;
        client.subscribe_everywhere(&["t"], &[]).await.unwrap();
        subscribers.push(client);
    }
    let mut publisher = cluster.client(0, "publisher").await;
    cluster.sigstop(2);
    let response = publish(&mut publisher, "t", Confirm::Cluster).await;
    cluster.sigcont(2);
    let got = (response.members, response.subscriptions, response.unknown);
    assert_eq!(got, (1, 1, 1), "{response:?}");
    // The trace lists only live members, so the answer did not wait until c was down.
    assert!(response.trace.iter().any(|row| row.node == "c" && row.took.is_none()), "{response:?}");
    // The message is late, not lost.
    for subscriber in &mut subscribers {
        assert_eq!(subscriber.message().await.unwrap().text(), "x");
    }
}

/// A suspended member does not confirm a subscription. When it confirms later, the subscriber
/// receives a possible gap.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscription_reports_missing_confirmations() {
    let cluster = Cluster::start(3, slow_detection()).await;
    let mut subscriber = cluster.client(0, "subscriber").await;
    let mut far = cluster.client(2, "far").await;
    cluster.sigstop(2);
    let results = subscriber.subscribe(&["t"], &[]).await.unwrap();
    cluster.sigcont(2);
    // Node c still counts as a member, so the answer did not wait until c was down.
    assert_eq!((results[0].confirmed, results[0].members), (2, 3), "{results:?}");

    let gap = subscriber.gap().await.unwrap();
    assert_eq!((gap.origin.as_str(), gap.certain, gap.missing), ("c", false, None), "{gap:?}");
    far.publish_text("t", "after the gap").await.unwrap();
    assert_eq!(subscriber.message().await.unwrap().text(), "after the gap");
}

/// One node is suspended, so each subscribe takes a second. The other nodes count the subscriptions
/// earlier.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn counted_publish_reaches_subscriber_without_reply() {
    let cluster = Cluster::start(3, slow_detection()).await;
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
    let mut subscribers = Vec::new();
    for (topic, topics, patterns) in
        [("exact", &["exact"][..], &[][..]), ("by:pattern", &[], &["by:*"])]
    {
        let client = cluster.client(0, topic).await;
        let request = SubscribeRequest {
            topics: names(topics),
            patterns: names(patterns),
            ..SubscribeRequest::default()
        };
        subscribers.push((topic, client, request));
    }
    let mut publishers = Vec::new();
    for i in 0..2 {
        publishers.push(cluster.client(i, &format!("publisher-{i}")).await);
    }
    cluster.sigstop(2);
    let mut requests = Vec::new();
    for (_, client, request) in &mut subscribers {
        requests.push(client.send(RequestKind::Subscribe(request.clone())).await.unwrap());
    }
    let mut counted = Vec::new();
    for (topic, _, _) in &subscribers {
        for publisher in &mut publishers {
            // The subscriber's node knows the subscription first, then the other one.
            let (id, _) = cluster
                .eventually("the subscription is counted", TIMEOUT, async || {
                    let response = publish(publisher, topic, Confirm::Node).await;
                    let id = response.id.clone();
                    (response.subscriptions == 1)
                        .then_some(id)
                        .ok_or_else(|| format!("{response:?}"))
                })
                .await;
            counted.push((*topic, id));
        }
    }
    for ((topic, client, _), request) in subscribers.iter_mut().zip(requests) {
        let reply = client.reply(request).await.unwrap();
        assert_eq!((reply.topics[0].confirmed, reply.topics[0].members), (2, 3), "{reply:?}");
        for (_, id) in counted.iter().filter(|(of, _)| of == topic) {
            assert_eq!(client.message().await.unwrap().id, *id, "{topic}");
        }
    }
    cluster.sigcont(2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_unsubscribe_is_no_longer_counted() {
    // Nodes answer an unsubscribe after this time even if another node still counts it.
    let options = Options::with_flags(&["--limits-confirm", "30s"]);
    let cluster = Cluster::start(3, options).await;
    let mut leaving = cluster.client(0, "leaving").await;
    let mut staying = cluster.client(0, "staying").await;
    staying.subscribe_everywhere(&["shared"], &[]).await.unwrap();
    let mut publishers = Vec::new();
    for i in 0..3 {
        publishers.push(cluster.client(i, &format!("publisher-{i}")).await);
    }
    for round in 0..50 {
        let topic = format!("own:{round}");
        leaving.subscribe_everywhere(&[&topic, "shared"], &["own:*"]).await.unwrap();
        leaving.unsubscribe(&[&topic, "shared"], &["own:*"]).await.unwrap();
        for publisher in &mut publishers {
            let own = publish(publisher, &topic, Confirm::Node).await;
            let shared = publish(publisher, "shared", Confirm::Node).await;
            assert_eq!((own.subscriptions, shared.subscriptions), (0, 1), "round {round}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn alternating_redis_commands_share_their_wait() {
    const TURNS: usize = 100;
    let address = Ports::reserve().grpc;
    let options = Options::with_flags(&["--listen-redis", &address.to_string()]);
    let cluster = Cluster::start(1, options).await;
    let mut client = Redis::open(address).await.unwrap();
    let turn = [command(&[b"SUBSCRIBE", b"room"]), command(&[b"UNSUBSCRIBE", b"room"])].concat();
    client.send(&turn.repeat(TURNS)).await;
    let answers = [
        array(b'*', &[b"subscribe", b"room", b":1"]),
        array(b'*', &[b"unsubscribe", b"room", b":0"]),
    ];
    client.expect(&answers.concat().repeat(TURNS)).await;
    let waits = cluster.metrics(0).await.sum("waxwing_subscribe_confirm_seconds_count", &[]);
    assert!((1.0..10.0).contains(&waits), "{waits}");
}
