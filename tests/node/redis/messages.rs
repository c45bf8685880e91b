//! Tests of the messages that Redis clients send and receive.

use cluster_tests::in_process::{Cluster, TestNode, texts};
use cluster_tests::redis::{Redis, Reply, array, command};
use cluster_tests::wait::within;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use waxwing_client::{Event, Publish};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn channels_and_payloads_can_have_any_bytes() {
    let cluster = Cluster::start(&["a", "b", "c"]).await;
    for channel in [&b"room:1"[..], b"\xff\x00\r\n", b"smile \xf0\x9f\x99\x82"] {
        let mut subscribers = Vec::new();
        for name in ["a", "b", "c"] {
            let mut subscriber = Redis::connect(&cluster.node(name)).await;
            let acknowledged = array(b'*', &[b"subscribe", channel, b":1"]);
            subscriber.expect_reply(&[b"SUBSCRIBE", channel], &acknowledged).await;
            subscribers.push(subscriber);
        }
        let mut publisher = Redis::connect(&cluster.node("b")).await;
        for payload in [&b"hello"[..], b"", b"\x00\xff\r\n:1\r\n"] {
            publisher.expect_reply(&[b"PUBLISH", channel, payload], b":3\r\n").await;
            for subscriber in &mut subscribers {
                subscriber.expect(&array(b'*', &[b"message", channel, payload])).await;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn redis_and_grpc_share_their_topics() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let (_on_a, mut events) = cluster.subscriber("a", "room").await;
    let (publisher, _) = cluster.client("b").await;
    let (by_pattern, mut all) = cluster.client("a").await;
    within("the client subscribes", by_pattern.subscribe([""; 0], ["*"]))
        .await
        .expect("the client subscribes");
    let mut three = Redis::connect(&cluster.node("a")).await;
    three.call(&[b"HELLO", b"3"]).await;
    let mut two = Redis::connect(&cluster.node("b")).await;
    two.expect_reply(&[b"PSUBSCRIBE", b"r*"], &array(b'*', &[b"psubscribe", b"r*", b":1"])).await;
    three
        .expect_reply(&[b"SUBSCRIBE", b"room"], &array(b'>', &[b"subscribe", b"room", b":1"]))
        .await;

    for text in ["one", "two"] {
        within("the client publishes", publisher.publish(Publish::new("room", text.as_bytes())))
            .await
            .expect("the client publishes");
    }
    for text in [b"one", b"two"] {
        three.expect(&array(b'>', &[b"message", b"room", text])).await;
        two.expect(&array(b'*', &[b"pmessage", b"r*", b"room", text])).await;
    }
    assert_eq!(texts(&mut events, 2).await, ["one", "two"]);
    assert_eq!(texts(&mut all, 2).await, ["one", "two"]);

    // A RESP3 client can publish while it is subscribed. gRPC clients receive no messages of a
    // channel whose name isn't valid UTF-8.
    for (channel, payload) in [(&b"\xff"[..], &b"bytes"[..]), (b"room", b"three")] {
        assert!(matches!(three.call(&[b"PUBLISH", channel, payload]).await, Reply::Number(_)));
    }
    three.expect(&array(b'>', &[b"message", b"room", b"three"])).await;
    assert_eq!(texts(&mut events, 1).await, ["three"]);
    assert_eq!(texts(&mut all, 1).await, ["three"]);
    two.expect(&array(b'*', &[b"pmessage", b"r*", b"room", b"three"])).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn grpc_clients_get_no_gap_for_binary_channels() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let (client, mut events) = cluster.client("a").await;
    within("the client subscribes", client.subscribe([""; 0], ["*"]))
        .await
        .expect("the client subscribes");
    let mut publisher = Redis::connect(&cluster.node("b")).await;
    publisher.send_command(&[b"PUBLISH", b"\xfe", b"x"]).await;
    publisher.expect(b":1\r\n").await;
    publisher.expect_reply(&[b"PUBLISH", b"text", b"x"], b":1\r\n").await;
    let event = within("a message arrives", events.next()).await.expect("the client is open");
    assert!(matches!(&event, Event::Messages(batch) if batch.topic() == "text"), "{event:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pipelined_publishes_keep_order_and_get_replies() {
    const EACH: usize = 5_000;
    let cluster = Cluster::start(&["a", "b"]).await;
    let mut subscriber = Redis::connect(&cluster.node("b")).await;
    subscriber
        .expect_reply(&[b"PSUBSCRIBE", b"*"], &array(b'*', &[b"psubscribe", b"*", b":1"]))
        .await;
    let publisher = Redis::connect(&cluster.node("a")).await;
    let (mut answers, mut write_half) = tokio::io::split(publisher.io);
    let (mut commands, mut expected) = (Vec::new(), Vec::new());
    for number in 0..EACH {
        // Successive publishes to one channel form batches of different lengths.
        let channel = format!("c{}", number * number % 7 / 3);
        let payload = number.to_string();
        commands.extend(command(&[b"PUBLISH", channel.as_bytes(), payload.as_bytes()]));
        expected.extend(array(b'*', &[b"pmessage", b"*", channel.as_bytes(), payload.as_bytes()]));
    }
    let writing = async { write_half.write_all(&commands).await.expect("the connection is open") };
    let reading = async {
        let mut received = vec![0; EACH * 4];
        answers.read_exact(&mut received).await.expect("all replies arrive");
        assert_eq!(received, b":1\r\n".repeat(EACH));
    };
    let receiving = subscriber.expect(&expected);
    within("all messages and replies arrive", async { tokio::join!(writing, reading, receiving) })
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hello_switches_protocol_after_earlier_replies() {
    let node = TestNode::start().await;
    let mut client = Redis::connect(&node).await;
    let mut commands = command(&[b"HELLO", b"3"]);
    commands.extend(command(&[b"SUBSCRIBE", b"c"]));
    commands.extend(command(&[b"PUBLISH", b"c", b"1"]));
    commands.extend(command(&[b"HELLO", b"2"]));
    client.send(&commands).await;
    let mut replies = Vec::new();
    let message = array(b'>', &[b"message", b"c", b"1"]);
    within("all replies arrive", async {
        while !replies.ends_with(b"modules\r\n*0\r\n")
            || replies.starts_with(b"%7") && replies.len() < 250
        {
            replies.push(client.io.read_u8().await.expect("the reply arrives"));
        }
    })
    .await;
    let replies = String::from_utf8(replies).unwrap();
    let message = String::from_utf8(message).unwrap();
    let expected = format!(":1\r\n{message}*14\r\n$6\r\nserver");
    assert!(replies.contains(&expected), "{replies}");
    // The client is subscribed, so RESP2 requires this form of the reply.
    client.expect_reply(&[b"PING"], &array(b'*', &[b"pong", b""])).await;
}
