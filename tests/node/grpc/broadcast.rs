//! A message that is published on any node reaches every subscriber on all nodes once.

use cluster_tests::client::{Client, Got, TIMEOUT};
use cluster_tests::http;
use cluster_tests::in_process::Cluster;
use waxwing_proto::v1::pub_sub_client::PubSubClient;
use waxwing_proto::v1::{Confirm, PublishRequest, SubscribeRequest, event};

const NODES: [&str; 3] = ["a", "b", "c"];

async fn texts(client: &mut Client, count: usize) -> Vec<String> {
    let mut all = Vec::new();
    while all.len() < count {
        let message = client.message().await.unwrap_or_else(|error| {
            panic!("{} on {} has {all:?}: {error}", client.name(), client.node())
        });
        // Clients that subscribe to all topics also receive the markers of other clients.
        if !message.topic.starts_with("marker:") {
            all.push(message.text().to_owned());
        }
    }
    all.sort_unstable();
    all
}

/// Panics if the client has received another event.
async fn expect_no_more_events(client: &mut Client) {
    let mut more = client.events_until_own_marker().await.unwrap();
    // Clients that subscribe to all topics also receive the markers of other clients.
    more.retain(
        |got| !matches!(got, Got::Message(message) if message.topic.starts_with("marker:")),
    );
    assert!(more.is_empty(), "{} also received {more:?}", client.name());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn publish_on_any_node_reaches_all_subscribers() {
    let cluster = Cluster::start(&NODES).await;
    let mut subscribers = Vec::new();
    for node in NODES {
        let mut by_topic = cluster.recorded(node, &format!("topic-{node}")).await;
        by_topic.subscribe_everywhere(&["room:1"], &[]).await.unwrap();
        let mut by_pattern = cluster.recorded(node, &format!("pattern-{node}")).await;
        by_pattern.subscribe_everywhere(&[], &["room:*"]).await.unwrap();
        // One copy arrives, although several subscriptions match.
        let mut by_all = cluster.recorded(node, &format!("overlap-{node}")).await;
        by_all.subscribe_everywhere(&["room:1"], &["room:*", "*", "ro?m:[0-9]"]).await.unwrap();
        subscribers.extend([by_topic, by_pattern, by_all]);
    }
    let mut elsewhere = cluster.recorded("a", "elsewhere").await;
    elsewhere.subscribe_everywhere(&["room:2", "room:11"], &["Room:*", "room"]).await.unwrap();

    for node in NODES {
        let mut publisher = cluster.recorded(node, &format!("publisher-{node}")).await;
        publisher.publish_text("room:1", &format!("from {node}")).await.unwrap();
    }
    for subscriber in &mut subscribers {
        assert_eq!(texts(subscriber, 3).await, ["from a", "from b", "from c"]);
    }
    for subscriber in subscribers.iter_mut().chain([&mut elsewhere]) {
        expect_no_more_events(subscriber).await;
    }

    // An unsubscribe ends the delivery, but other matching subscriptions continue.
    for subscriber in &mut subscribers {
        subscriber.unsubscribe(&["room:1"], &[]).await.unwrap();
    }
    let mut publisher = cluster.recorded("b", "publisher-last").await;
    publisher.publish_text("room:1", "last").await.unwrap();
    let (by_topic, by_pattern): (Vec<_>, Vec<_>) =
        subscribers.iter_mut().partition(|subscriber| subscriber.name().starts_with("topic"));
    // Read these first, because they also receive the markers of the others.
    for subscriber in by_pattern {
        assert_eq!(texts(subscriber, 1).await, ["last"]);
    }
    for subscriber in by_topic {
        expect_no_more_events(subscriber).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn message_arrives_unchanged() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let mut subscriber = cluster.recorded("b", "subscriber").await;
    subscriber.subscribe_everywhere(&["t"], &[]).await.unwrap();
    let mut publisher = cluster.recorded("a", "publisher").await;
    let every_byte: Vec<u8> = (0..=255).collect();
    let request = PublishRequest {
        topic: "t".to_owned(),
        payload: every_byte.clone().into(),
        event: "new".to_owned(),
        headers: [("k".to_owned(), "v".to_owned())].into(),
        confirm: Confirm::Cluster.into(),
        ..PublishRequest::default()
    };
    let response = publisher.publish_request(request.clone()).await.unwrap();
    let message = subscriber.message().await.unwrap();
    assert_eq!(message.payload, every_byte);
    assert_eq!((message.topic.as_str(), message.origin.as_str()), ("t", "a"));
    assert_eq!(message.event, "new");
    assert_eq!(message.headers.get("k").map(String::as_str), Some("v"));
    assert_eq!(message.id, response.id);
    assert_eq!(message.id.len(), 26);

    // An empty payload. Ids increase within a node.
    let empty = PublishRequest { payload: Vec::new().into(), ..request };
    publisher.publish_request(empty).await.unwrap();
    let second = subscriber.message().await.unwrap();
    assert!(second.payload.is_empty());
    assert!(second.id > message.id, "{} after {}", second.id, message.id);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_publish_and_subscribe_without_session() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let at = |node: &str| format!("http://{}", cluster.node(node).bound().grpc);

    let mut listener = PubSubClient::connect(at("a")).await.unwrap();
    let request = SubscribeRequest { topics: vec!["t".to_owned()], ..Default::default() };
    let mut stream = listener.subscribe(request).await.unwrap().into_inner();
    let mut kinds = Vec::new();
    let mut next = async || {
        while kinds.is_empty() {
            let frame = tokio::time::timeout(TIMEOUT, stream.message()).await.unwrap();
            let events = frame.unwrap().unwrap().events;
            kinds.extend(events.into_iter().rev().filter_map(|event| event.kind));
        }
        kinds.pop().unwrap()
    };
    let event::Kind::Reply(reply) = next().await else { panic!("no reply first") };
    assert_eq!((reply.topics[0].confirmed, reply.topics[0].members), (2, 2));

    let mut publisher = PubSubClient::connect(at("b")).await.unwrap();
    let request = PublishRequest {
        topic: "t".to_owned(),
        text: "unary".to_owned(),
        confirm: Confirm::Cluster.into(),
        ..PublishRequest::default()
    };
    let response = publisher.publish(request).await.unwrap().into_inner();
    assert_eq!((response.members, response.subscriptions, response.unknown), (1, 1, 0));

    let path = "/v1/topics/t/publish?confirm=cluster";
    let headers = "Waxwing-Event: new\r\n";
    let answer = http::post(cluster.node("b").bound().http.unwrap(), path, headers, "by http")
        .await
        .unwrap();
    assert_eq!(answer.status, 200, "{answer:?}");
    let body: serde_json::Value = serde_json::from_str(&answer.body).unwrap();
    assert_eq!((&body["members"], &body["subscriptions"]), (&1.into(), &1.into()), "{body}");

    for (text, name) in [("unary", ""), ("by http", "new")] {
        let event::Kind::Batch(batch) = next().await else { panic!("no batch") };
        assert_eq!(batch.messages[0].payload, text.as_bytes());
        assert_eq!(batch.messages[0].event, name);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn publish_options_limit_the_receivers() {
    let cluster = Cluster::start(&NODES).await;
    let mut clients = Vec::new();
    for node in NODES {
        let mut client = cluster.recorded(node, &format!("client-{node}")).await;
        client.subscribe_everywhere(&["t"], &["t*"]).await.unwrap();
        clients.push(client);
    }
    let request = |text: &str| PublishRequest {
        topic: "t".to_owned(),
        text: text.to_owned(),
        confirm: Confirm::Cluster.into(),
        ..PublishRequest::default()
    };
    // Client 0 on node a publishes. The arrays say which clients receive the message.
    let cases = [
        (PublishRequest { exclude_self: true, ..request("not me") }, [false, true, true]),
        (PublishRequest { only_node: "self".to_owned(), ..request("here") }, [true, false, false]),
        (PublishRequest { only_node: "a".to_owned(), ..request("on a") }, [true, false, false]),
        (PublishRequest { only_node: "b".to_owned(), ..request("on b") }, [false, true, false]),
        (
            PublishRequest {
                only_node: "self".to_owned(),
                exclude_self: true,
                ..request("no receiver")
            },
            [false, false, false],
        ),
    ];
    for (request, reached) in cases {
        let text = request.text.clone();
        let response = clients[0].publish_request(request).await.unwrap();
        let expected = reached.iter().filter(|reached| **reached).count();
        assert_eq!(response.members as usize, expected, "{text}: {response:?}");
        for (client, reached) in clients.iter_mut().zip(reached) {
            if reached {
                assert_eq!(client.message().await.unwrap().text(), text);
            }
        }
    }
    for client in &mut clients {
        expect_no_more_events(client).await;
    }
}

/// Each publish starts directly after the subscription was acknowledged.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_subscription_receives_next_publish() {
    const TASKS: usize = 4;
    const ROUNDS: usize = 250;
    let cluster = Cluster::start(&NODES).await;
    let task = async |task: usize| {
        let mut clients = Vec::new();
        for node in NODES {
            clients.push(cluster.recorded(node, &format!("p1-{task}-{node}")).await);
        }
        for round in 0..ROUNDS {
            // All nine pairs of nodes, in a different order for each task.
            let pair = (round * 7 + task * 5) % 9;
            let (subscriber, publisher) = (pair / 3, pair % 3);
            // The dot ends the number, so that a pattern does not match topics of other rounds.
            let topic = format!("p1:{task}:{round}.");
            if round % 3 == 0 {
                let pattern = format!("{topic}*");
                clients[subscriber].subscribe_everywhere(&[], &[&pattern]).await.unwrap();
            } else {
                clients[subscriber].subscribe_everywhere(&[&topic], &[]).await.unwrap();
            }
            clients[publisher].publish_frame(&[&topic], 0).await.unwrap();
            if subscriber != publisher {
                clients[publisher].flush().await.unwrap();
            }
            let message = clients[subscriber].message().await.unwrap_or_else(|error| {
                panic!("round {round}, {publisher} to {subscriber}: {error}")
            });
            assert_eq!(message.topic, topic);
        }
        for client in &mut clients {
            client.flush().await.unwrap();
        }
    };
    tokio::join!(task(0), task(1), task(2), task(3));
    assert_eq!(TASKS * ROUNDS, 1_000);
    cluster.expect_guarantees_met();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn session_resumes_on_another_node() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let mut first = cluster.recorded("a", "mover").await;
    first.subscribe_everywhere(&["t"], &[]).await.unwrap();
    assert!(!first.welcome.resumed);
    assert_eq!(first.welcome.endpoints.len(), 2, "{:?}", first.welcome.endpoints);
    assert_eq!(first.welcome.endpoints[0], cluster.node("a").bound().grpc.to_string());

    let at_b = cluster.node("b").bound().grpc.to_string();
    let hello = first.resume_hello(false);
    let mut second = Client::attach(&at_b, "mover", 1, hello, cluster.recorder()).await.unwrap();
    assert!(second.welcome.resumed);
    assert_eq!(second.welcome.session_id, first.welcome.session_id);
    assert!(second.welcome.epoch > first.welcome.epoch);
    // Without overlap, the older attachment ends at once.
    let ended = first.event(TIMEOUT).await;
    assert!(!matches!(ended, Ok(Got::Message(_))), "{ended:?}");

    // Subscriptions belong to the attachment, so the client subscribes again. It receives a gap for
    // its absence.
    second.subscribe_everywhere(&["t"], &[]).await.unwrap();
    let gap = second.gap().await.unwrap();
    assert_eq!(gap.reason(), waxwing_proto::v1::gap::Reason::Reconnected);
    assert!(!gap.certain);
    let mut publisher = cluster.recorded("a", "publisher").await;
    publisher.publish_text("t", "after").await.unwrap();
    assert_eq!(second.message().await.unwrap().text(), "after");

    // A bye without `keep_session` ends the session on all nodes before the stream ends.
    let hello = second.resume_hello(false);
    second.bye(false).await.unwrap();
    second.read_to_end().await.unwrap();
    let at_a = cluster.node("a").bound().grpc.to_string();
    let again = Client::attach(&at_a, "again", 0, hello, cluster.recorder()).await.unwrap();
    assert!(!again.welcome.resumed);
}

/// Names and payloads of the maximum length are accepted.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_at_limits_are_accepted() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let longest = "x".repeat(1_024);
    let mut subscriber = cluster.recorded("a", "subscriber").await;
    subscriber.subscribe_everywhere(&[&longest], &[&"?".repeat(1_024)]).await.unwrap();
    let mut publisher = cluster.recorded("b", "publisher").await;
    let request = PublishRequest {
        topic: longest.clone(),
        payload: vec![7; 1 << 20].into(),
        confirm: Confirm::Cluster.into(),
        ..PublishRequest::default()
    };
    assert_eq!(publisher.publish_request(request).await.unwrap().subscriptions, 1);
    let message = subscriber.message().await.unwrap();
    assert_eq!((message.topic, message.payload.len()), (longest, 1 << 20));
}
