//! Tests of the order in which Redis clients receive answers and messages.

use cluster_tests::in_process::{Cluster, TestNode};
use cluster_tests::redis::{Redis, array, command};
use waxwing_node::NodeHandle;

async fn connect_resp3(node: &NodeHandle) -> Redis {
    let mut client = Redis::connect(node).await;
    client.call(&[b"HELLO", b"3"]).await;
    client
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_copies_of_message_come_before_next_message() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let mut subscriber = Redis::connect(&cluster.node("a")).await;
    subscriber
        .expect_reply(&[b"SUBSCRIBE", b"a1"], &array(b'*', &[b"subscribe", b"a1", b":1"]))
        .await;
    subscriber
        .expect_reply(&[b"PSUBSCRIBE", b"a*"], &array(b'*', &[b"psubscribe", b"a*", b":2"]))
        .await;
    for name in ["a", "b"] {
        let mut publisher = Redis::connect(&cluster.node(name)).await;
        let payloads = [b"1", b"2", b"3"];
        let commands = payloads.map(|payload| command(&[b"PUBLISH", b"a1", payload]));
        publisher.send(&commands.concat()).await;
        publisher.expect(&b":2\r\n".repeat(payloads.len())).await;
        for payload in payloads {
            subscriber.expect(&array(b'*', &[b"message", b"a1", payload])).await;
            subscriber.expect(&array(b'*', &[b"pmessage", b"a*", b"a1", payload])).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn own_message_follows_answer_to_publish() {
    let node = TestNode::start().await;
    let mut client = connect_resp3(&node).await;
    let message = |payload: &[u8]| array(b'>', &[b"message", b"c", payload]);
    let commands = [command(&[b"PUBLISH", b"c", b"1"]), command(&[b"PING"])].concat();
    let answers = [b":1\r\n".to_vec(), message(b"1"), b"+PONG\r\n".to_vec()].concat();
    // The order is the same for a subscription of the same write and for an earlier one.
    client.send(&[command(&[b"SUBSCRIBE", b"c"]), commands.clone()].concat()).await;
    client.expect(&array(b'>', &[b"subscribe", b"c", b":1"])).await;
    client.expect(&answers).await;
    client.send(&commands).await;
    client.expect(&answers).await;

    // A message comes before the acknowledgement that ends its subscription.
    let commands = [
        command(&[b"PUBLISH", b"c", b"2"]),
        command(&[b"UNSUBSCRIBE", b"c"]),
        command(&[b"PUBLISH", b"c", b"3"]),
    ];
    client.send(&commands.concat()).await;
    client.expect(b":1\r\n").await;
    client.expect(&message(b"2")).await;
    client.expect(&array(b'>', &[b"unsubscribe", b"c", b":0"])).await;
    client.expect(b":0\r\n").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn own_messages_follow_answer_to_transaction() {
    let node = TestNode::start().await;
    let mut client = connect_resp3(&node).await;
    let acknowledged = array(b'>', &[b"subscribe", b"c", b":1"]);
    client.expect_reply(&[b"SUBSCRIBE", b"c"], &acknowledged).await;
    let commands = [
        command(&[b"MULTI"]),
        command(&[b"PUBLISH", b"c", b"1"]),
        command(&[b"PING"]),
        command(&[b"PUBLISH", b"c", b"2"]),
        command(&[b"EXEC"]),
    ];
    client.send(&commands.concat()).await;
    client.expect(b"+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n").await;
    client.expect(b"*3\r\n:1\r\n+PONG\r\n:1\r\n").await;
    for payload in [b"1", b"2"] {
        client.expect(&array(b'>', &[b"message", b"c", payload])).await;
    }
}

/// Another client publishes as soon as the subscription is acknowledged. Redis has then answered
/// the other commands of the same write.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn message_follows_answers_to_same_write() {
    const COMMANDS: usize = 50;
    let cluster = Cluster::start(&["a", "b"]).await;
    let mut publisher = Redis::connect(&cluster.node("a")).await;

    // The node needs the other one for the answer to each command.
    let mut client = connect_resp3(&cluster.node("a")).await;
    let mut commands = command(&[b"SUBSCRIBE", b"room"]);
    commands.extend(command(&[b"PUBSUB", b"CHANNELS", b"room"]).repeat(COMMANDS));
    client.send(&commands).await;
    client.expect(&array(b'>', &[b"subscribe", b"room", b":1"])).await;
    publisher.expect_reply(&[b"PUBLISH", b"room", b"x"], b":1\r\n").await;
    client.expect(&array(b'*', &[b"room"]).repeat(COMMANDS)).await;
    client.expect(&array(b'>', &[b"message", b"room", b"x"])).await;

    // Each subscription waits for the other node.
    let mut client = Redis::connect(&cluster.node("a")).await;
    let (mut commands, mut expected) = (Vec::new(), Vec::new());
    for number in 1..=COMMANDS {
        let (channel, count) = (format!("c{number}"), format!(":{number}"));
        commands.extend(command(&[b"SUBSCRIBE", channel.as_bytes()]));
        commands.extend(command(&[b"PING"]));
        expected.push(array(b'*', &[b"subscribe", channel.as_bytes(), count.as_bytes()]));
        expected.push(array(b'*', &[b"pong", b""]));
    }
    client.send(&commands).await;
    client.expect(&expected[0]).await;
    publisher.expect_reply(&[b"PUBLISH", b"c1", b"x"], b":1\r\n").await;
    client.expect(&expected[1..].concat()).await;
    client.expect(&array(b'*', &[b"message", b"c1", b"x"])).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_stay_between_alternating_acknowledgements() {
    const ROUNDS: usize = 200;
    let cluster = Cluster::start(&["a", "b"]).await;
    let mut client = Redis::connect(&cluster.node("a")).await;
    let mut publisher = Redis::connect(&cluster.node("a")).await;
    let turn = [command(&[b"SUBSCRIBE", b"room"]), command(&[b"UNSUBSCRIBE", b"room"])].concat();
    let mut is_subscribed = false;
    for _ in 0..10 {
        publisher.send(&command(&[b"PUBLISH", b"room", b"x"]).repeat(10 * ROUNDS)).await;
        client.send(&turn.repeat(ROUNDS)).await;
        let mut acknowledgements = 0;
        while acknowledgements < 2 * ROUNDS {
            let line = client.line().await;
            match line.trim_end() {
                "message" => {}
                "subscribe" | "unsubscribe" => acknowledgements += 1,
                _ => continue,
            }
            assert_eq!(is_subscribed, !line.starts_with("subscribe"), "{line}");
            is_subscribed = !line.starts_with("unsubscribe");
        }
    }
}
