//! Tests of publishes and subscriptions: order, replies, options and credit.

use cluster_tests::grpc::{confirmed, names, pairs, publish, to};
use cluster_tests::in_process::TestNode;
use waxwing_proto::frames::{PREFIX_LEN, message_bytes};
use waxwing_proto::v1;
use waxwing_proto::v1::event::Kind as EventKind;
use waxwing_proto::v1::request::Kind;

#[tokio::test]
async fn messages_keep_order_across_topics_and_frames() {
    let node = TestNode::start().await;
    let mut by_pattern = node.session().await;
    by_pattern.subscribe(&[], &["t*"]).await;
    let publisher = node.session().await;
    let sent = [("t1", "a"), ("t1", "b"), ("t2", "c"), ("t1", "d")];
    publisher.send(sent.iter().map(|(topic, text)| (0, publish(topic, text))).collect()).await;
    publisher.send(vec![(0, publish("t1", "e"))]).await;
    let expected = pairs(&[("t1", "a"), ("t1", "b"), ("t2", "c"), ("t1", "d"), ("t1", "e")]);
    assert_eq!(by_pattern.messages(5).await, expected);
}

/// Messages of the new subscription can arrive before both replies.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn renewed_subscription_is_answered_in_order() {
    let node = TestNode::start().await;
    let publisher = node.session().await;
    let mut subscriber = node.session().await;
    subscriber.subscribe(&["busy"], &[]).await;
    let publishes = async {
        loop {
            publisher.send((0..50).map(|_| (0, publish("busy", "x"))).collect()).await;
        }
    };
    let renewals = async {
        for round in 0..300 {
            let busy = names(&["busy"], &[]);
            let requests = vec![(1, Kind::Unsubscribe(busy.clone())), (2, Kind::Subscribe(busy))];
            subscriber.send(requests).await;
            let mut answered = Vec::new();
            while answered.len() < 2 {
                if let EventKind::Reply(reply) = subscriber.event().await {
                    answered.push(reply.id);
                }
            }
            assert_eq!(answered, [1, 2], "round {round}");
        }
    };
    tokio::select! {
        () = renewals => {}
        () = publishes => {}
    }
}

#[tokio::test]
async fn overlapping_subscriptions_deliver_message_once() {
    let node = TestNode::start().await;
    let mut client = node.session().await;
    client.subscribe(&["t"], &["t", "*"]).await;
    let request = v1::PublishRequest {
        event: "greeting".to_owned(),
        headers: [("k".to_owned(), "v".to_owned())].into(),
        text: "hi".to_owned(),
        ..to("t", "")
    };
    client.send(vec![(0, Kind::Publish(request)), (0, publish("t", "next"))]).await;
    let mut messages = Vec::new();
    while messages.len() < 2 {
        let EventKind::Batch(batch) = client.event().await else { panic!("no batch") };
        assert_eq!(batch.origin, "a");
        messages.extend(batch.messages);
    }
    assert_eq!((&*messages[0].event, &*messages[0].payload), ("greeting", &b"hi"[..]));
    assert_eq!(messages[0].headers["k"], "v");
    assert_eq!(&*messages[1].payload, b"next");
    assert!(messages[0].id < messages[1].id && messages[0].id.len() == 26);
}

#[tokio::test]
async fn each_confirmed_request_gets_its_own_reply() {
    let node = TestNode::start().await;
    let mut client = node.session().await;
    client.subscribe(&["t"], &[]).await;
    let cluster = |text| {
        Kind::Publish(v1::PublishRequest {
            confirm: v1::Confirm::Cluster.into(),
            trace: true,
            ..to("t", text)
        })
    };
    client
        .send(vec![
            (1, confirmed("t", "a")),
            (2, confirmed("t", "b")),
            (3, cluster("c")),
            // The first of these has no confirmation and the second no id, so neither gets a reply.
            (4, publish("t", "d")),
            (0, confirmed("t", "e")),
            (6, confirmed("t", "f")),
        ])
        .await;
    let (mut replies, mut ids) = (Vec::new(), Vec::new());
    while replies.len() < 4 || ids.len() < 6 {
        match client.event().await {
            EventKind::Reply(reply) => replies.push(reply),
            EventKind::Batch(batch) => ids.extend(batch.messages.into_iter().map(|m| m.id)),
            other => panic!("{other:?}"),
        }
    }
    replies.sort_by_key(|reply| reply.id);
    let results: Vec<_> = replies
        .iter()
        .map(|reply| {
            let publish = reply.publish.as_ref().unwrap();
            (reply.id, publish.members, publish.subscriptions, publish.id.clone())
        })
        .collect();
    let expected = [(1, 0), (2, 1), (3, 2), (6, 5)].map(|(id, at)| (id, 1, 1, ids[at].clone()));
    assert_eq!(results, expected);
}

#[tokio::test]
async fn publish_options_select_receivers() {
    let node = TestNode::start().await;
    let mut publisher = node.session().await;
    publisher.subscribe(&["t"], &[]).await;
    let mut other = node.session().await;
    other.subscribe(&["t"], &[]).await;
    let not_me = v1::PublishRequest { exclude_self: true, ..to("t", "not me") };
    let here = v1::PublishRequest { only_node: "self".to_owned(), ..to("t", "here") };
    let named = v1::PublishRequest { only_node: "a".to_owned(), ..to("t", "a") };
    let nowhere = v1::PublishRequest { only_node: "zz".to_owned(), ..to("t", "nowhere") };
    publisher
        .send(vec![
            (0, Kind::Publish(not_me)),
            (0, Kind::Publish(here)),
            (0, Kind::Publish(named)),
            (9, Kind::Publish(nowhere)),
        ])
        .await;
    assert_eq!(other.messages(3).await, pairs(&[("t", "not me"), ("t", "here"), ("t", "a")]));
    let (mut texts, mut refused) = (Vec::new(), None);
    while texts.len() < 2 || refused.is_none() {
        match publisher.event().await {
            EventKind::Batch(batch) => texts.extend(batch.messages.into_iter().map(|m| m.payload)),
            EventKind::Reply(reply) => refused = Some((reply.id, reply.error.unwrap().code)),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(texts, [&b"here"[..], b"a"]);
    assert_eq!(refused, Some((9, "unknown_node".to_owned())));
}

#[tokio::test]
async fn repeated_subscribe_delivers_message_once() {
    let node = TestNode::start().await;
    let mut client = node.session().await;
    client
        .send(vec![
            (1, Kind::Subscribe(names(&["a", "b"], &["p*"]))),
            (2, Kind::Subscribe(names(&["b"], &[]))),
            (3, Kind::Unsubscribe(names(&["a", "never"], &[]))),
            (0, publish("a", "not any more")),
            (0, publish("b", "still")),
        ])
        .await;
    let first = client.reply().await;
    assert_eq!(first.id, 1);
    let results: Vec<_> =
        first.topics.iter().map(|t| (&*t.topic, t.confirmed, t.members)).collect();
    assert_eq!(results, [("a", 1, 1), ("b", 1, 1), ("p*", 1, 1)]);
    assert_eq!(client.reply().await.id, 2);
    // The reply and the message can arrive in any order.
    let (mut unsubscribed, mut messages) = (false, Vec::new());
    while !unsubscribed || messages.is_empty() {
        match client.event().await {
            EventKind::Reply(reply) => {
                assert_eq!((reply.id, reply.topics.len()), (3, 2));
                unsubscribed = true;
            }
            EventKind::Batch(batch) => messages.push(batch.topic),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(messages, ["b"]);
}

#[tokio::test]
async fn credit_limits_number_of_messages() {
    let node = TestNode::start().await;
    let mut client = node.session().await;
    client.subscribe(&["t", "u"], &[]).await;
    client.send_one(1, Kind::Credit(1)).await;
    assert_eq!(client.error_code().await, (1, String::new()));
    // The node doesn't split a batch. The second batch may have to wait for the next credit.
    client
        .send(vec![(0, publish("t", "1")), (0, publish("u", "2")), (5, confirmed("v", ""))])
        .await;
    assert_eq!(client.messages(1).await, pairs(&[("t", "1")]));
    client.send_one(6, Kind::Credit(10)).await;
    let mut seen = Vec::new();
    for _ in 0..3 {
        match client.event().await {
            EventKind::Batch(batch) => seen.push(batch.topic),
            EventKind::Reply(reply) => seen.push(reply.id.to_string()),
            other => panic!("{other:?}"),
        }
    }
    seen.sort_unstable();
    assert_eq!(seen, ["5", "6", "u"]);
}

#[tokio::test]
async fn client_subscribes_to_many_topics() {
    let node = TestNode::start().await;
    let mut client = node.session().await;
    let topics: Vec<String> = (0..20_000).map(|n| format!("topic:{n}")).collect();
    let request = v1::SubscribeRequest { topics: topics.clone(), ..Default::default() };
    client.send_one(1, Kind::Subscribe(request)).await;
    assert_eq!(client.reply().await.topics.len(), topics.len());
    // The client also pipelines one request for each topic.
    for chunk in topics.chunks(5_000) {
        let each =
            chunk.iter().map(|topic| (2, Kind::Subscribe(names(&[&format!("{topic}:x")], &[]))));
        client.send(each.collect()).await;
    }
    for _ in 0..topics.len() {
        assert_eq!(client.reply().await.id, 2);
    }
    client.send(vec![(0, publish("topic:19999:x", "there"))]).await;
    assert_eq!(client.messages(1).await, pairs(&[("topic:19999:x", "there")]));
}

#[tokio::test]
async fn waiting_messages_share_few_frames() {
    let node = TestNode::start().await;
    let mut subscriber = node.session().await;
    // The messages wait until the session has credit.
    subscriber.send_one(0, Kind::Credit(0)).await;
    subscriber.subscribe(&[], &["user:*"]).await;
    let topics: Vec<String> = (0..1_000).map(|number| format!("user:{number}")).collect();
    let mut publisher = node.session().await;
    publisher
        .send(topics.iter().map(|topic| (0, publish(topic, &"x".repeat(128)))).collect())
        .await;
    publisher.send_one(1, confirmed("last", "")).await;
    publisher.reply().await;
    subscriber.send_one(0, Kind::Credit(1_000)).await;

    let (mut received, mut sizes) = (Vec::new(), Vec::new());
    while received.len() < topics.len() {
        let frame = subscriber.frame().await;
        sizes.push(message_bytes(&frame).len() - PREFIX_LEN);
        received.extend(frame.events.into_iter().filter_map(|event| match event.kind {
            Some(EventKind::Batch(batch)) => Some(batch.topic),
            _ => None,
        }));
    }
    assert_eq!(received, topics);
    // 190 kB need 12 frames, and each write of the node ends with one that is not full.
    sizes.retain(|size| *size > 0);
    assert!(sizes.len() <= 16 && sizes.iter().all(|size| *size <= 16 << 10), "{sizes:?}");
}
