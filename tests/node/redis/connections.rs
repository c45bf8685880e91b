//! Tests of how connections of Redis clients begin and end.

use std::time::Duration;

use cluster_tests::in_process::{Cluster, TestNode, publish};
use cluster_tests::redis::{Redis, Reply, array, command};
use cluster_tests::wait::{until, within};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use waxwing_broker::{SessionFilter, View};
use waxwing_client::Event;
use waxwing_config::{Config, OnGap, Secret};
use waxwing_node::NodeHandle;

use crate::time::{SKIPPED_LIMIT, skip};

#[tokio::test]
async fn client_needs_password() {
    let node = TestNode::with_config(|config| {
        config.redis.password = Some(Secret::new(b"secret".to_vec()));
        config.limits.handshake = SKIPPED_LIMIT;
        config.limits.idle = 10 * SKIPPED_LIMIT;
    })
    .await;
    let handle = node.handle();
    let mut client = Redis::connect(&handle).await;
    client.expect_reply(&[b"PUBLISH", b"c", b"x"], b"-NOAUTH Authentication required.\r\n").await;
    assert_eq!(handle.broker().attached(), 0);
    let mut commands = command(&[b"AUTH", b"secret"]);
    commands.extend(command(&[b"PUBLISH", b"c", b"x"]));
    client.send(&commands).await;
    client.expect(b"+OK\r\n:0\r\n").await;
    assert_eq!(handle.broker().attached(), 1);

    let mut large = Redis::connect(&handle).await;
    large.send(b"*2\r\n$4\r\nAUTH\r\n$20000\r\n").await;
    let replies = b"-ERR Protocol error: unauthenticated bulk length\r\n";
    assert_eq!(large.rest().await, replies);

    let mut late = Redis::connect(&handle).await;
    late.expect_reply(&[b"PUBLISH", b"c", b"x"], b"-NOAUTH Authentication required.\r\n").await;
    skip(SKIPPED_LIMIT).await;
    late.rest().await;
    client.expect_reply(&[b"PING"], b"+PONG\r\n").await;
}

/// The thread that accepts connections doesn't skip time. So this node has a short limit, and no
/// client that must succeed within it.
#[tokio::test]
async fn client_without_command_is_disconnected() {
    let node = TestNode::with_config(|config| {
        config.redis.password = Some(Secret::new(b"secret".to_vec()));
        config.limits.handshake = Duration::from_millis(100);
    })
    .await;
    assert_eq!(Redis::connect(&node).await.rest().await, b"");
    // Bytes of an incomplete command must not keep the connection open.
    let mut io = TcpStream::connect(node.bound().redis.unwrap()).await.unwrap();
    until("the connection is closed", async || io.write_all(b"x").await.is_err()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_command_is_refused() {
    let node = TestNode::start().await;
    let handle = node.handle();
    let mut subscriber = Redis::connect(&handle).await;
    subscriber
        .expect_reply(&[b"SUBSCRIBE", b"c"], &array(b'*', &[b"subscribe", b"c", b":1"]))
        .await;
    let mut publisher = Redis::connect(&handle).await;
    let payload = vec![b'x'; 1 << 20];
    for _ in 0..20 {
        publisher.expect_reply(&[b"PUBLISH", b"c", &payload], b":1\r\n").await;
        subscriber.expect(&array(b'*', &[b"message", b"c", &payload])).await;
    }
    // The reply comes before the rest of the command, which the node ignores.
    let refused = b"-ERR a payload of 20000000 bytes is larger than the limit of 1048576; \
                    send a reference instead, or raise limits.payload, ";
    publisher.send(b"*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$20000000\r\n").await;
    publisher.expect(refused).await;
    publisher.expect(b"or payload of the [[namespace]], on every node\r\n").await;
    publisher.send(&vec![b'x'; 20_000_000]).await;
    publisher.send(b"\r\n").await;
    publisher.expect_reply(&[b"PUBLISH", b"c", b"x"], b":1\r\n").await;
    subscriber.expect(&array(b'*', &[b"message", b"c", b"x"])).await;
    // A command can also be too large because of its number of arguments.
    let names: Vec<String> = (0..100_000).map(|number| format!("{number:050}")).collect();
    let mut count = vec![&b"PUBSUB"[..], b"NUMSUB"];
    count.extend(names.iter().map(|name| name.as_bytes()));
    publisher.send_command(&count).await;
    publisher.expect(b"-ERR a command is larger than the limit of 4194304 bytes; ").await;
    publisher.expect(b"send several commands, or raise limits.frame\r\n").await;
    publisher.expect_reply(&[b"PING"], b"+PONG\r\n").await;
    // The node does not read a command of any size.
    publisher.send(b"*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$200000000\r\n").await;
    let rest = publisher.rest().await;
    assert!(rest.starts_with(b"-ERR a payload of 200000000 bytes"), "{}", rest.escape_ascii());
    let mut other = Redis::connect(&handle).await;
    let long = vec![b'c'; 2_000];
    other.send_command(&[b"PUBLISH", &long, b"x"]).await;
    let refused = b"-ERR a topic of 2000 bytes is longer than the limit of 1024; the limit is limits.topic\r\n";
    other.expect(refused).await;
    other.expect_reply(&[b"PING"], b"+PONG\r\n").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_slow_client_is_disconnected() {
    let node = TestNode::with_config(|config| {
        config.redis.output_hard = 4 << 20;
        config.redis.output_soft = 4 << 20;
    })
    .await;
    let handle = node.handle();
    let mut slow = Redis::connect(&handle).await;
    slow.expect_reply(&[b"SUBSCRIBE", b"c"], &array(b'*', &[b"subscribe", b"c", b":1"])).await;
    let mut quick = Redis::connect(&handle).await;
    quick.expect_reply(&[b"SUBSCRIBE", b"c"], &array(b'*', &[b"subscribe", b"c", b":1"])).await;
    let mut publisher = Redis::connect(&handle).await;
    publisher.expect_reply(&[b"PING"], b"+PONG\r\n").await;
    let payload = vec![b'x'; 1 << 18];
    let message = array(b'*', &[b"message", b"c", &payload]);
    let mut sent = 0;
    // The kernel's buffers hold messages in addition to the node's.
    while handle.broker().attached() == 3 {
        assert!(matches!(publisher.call(&[b"PUBLISH", b"c", &payload]).await, Reply::Number(_)));
        quick.expect(&message).await;
        sent += 1;
        assert!(
            sent < 4_000,
            "the slow client is still connected: {:?}",
            handle.broker().list(&SessionFilter { limit: 9, ..Default::default() }, &View::All)
        );
    }
    publisher.wait_for_reply(&[b"PUBLISH", b"c", b"x"], b":1\r\n").await;
    let rest = slow.rest().await;
    assert!(rest.len() < sent * message.len(), "the slow client received all messages");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn closed_connections_receive_their_last_replies() {
    let node = TestNode::with_config(|config| config.limits.sessions = 2).await;
    let handle = node.handle();
    let mut first = Redis::connect(&handle).await;
    first.expect_reply(&[b"CLIENT", b"SETNAME", b"one"], b"+OK\r\n").await;
    let mut second = Redis::connect(&handle).await;
    second.expect_reply(&[b"PING"], b"+PONG\r\n").await;
    let third = Redis::connect(&handle).await;
    assert_eq!(third.rest().await, b"-ERR max number of clients reached\r\n");
    let (listed, total) = handle.broker().list(
        &SessionFilter { front: "redis".to_owned(), limit: 10, ..Default::default() },
        &View::All,
    );
    assert_eq!((listed.len(), total), (2, 2));
    assert!(listed.iter().any(|session| session.client == "one"));
    assert_eq!(handle.status().report().sessions.redis, 2);

    // Another client kills the first one, whose earlier command has been answered.
    first.expect_reply(&[b"CLIENT", b"ID"], b":1\r\n").await;
    second.expect_reply(&[b"CLIENT", b"KILL", b"ID", b"1"], b":1\r\n").await;
    assert_eq!(first.rest().await, b"");
    second.expect_reply(&[b"CLIENT", b"KILL", b"ID", b"1"], b":0\r\n").await;

    let mut invalid = Redis::connect(&handle).await;
    let mut commands = command(&[b"PING"]);
    commands.extend_from_slice(b"*1\r\n!\r\nignored");
    invalid.send(&commands).await;
    assert_eq!(invalid.rest().await, b"+PONG\r\n-ERR Protocol error: expected '$', got '!'\r\n");
    let mut quitting = Redis::connect(&handle).await;
    quitting.send_command(&[b"QUIT"]).await;
    assert_eq!(quitting.rest().await, b"+OK\r\n");
    assert_eq!(rest_after_drain(second, &handle).await, b"+PONG\r\n");
}

async fn rest_after_drain(mut client: Redis, handle: &NodeHandle) -> Vec<u8> {
    client.send_command(&[b"PING"]).await;
    client.expect(b"+PONG\r\n").await;
    client.send_command(&[b"PING"]).await;
    // The node answers the command, because it arrives before the drain.
    client.readable().await.expect("the reply arrives");
    let (rest, ()) = within("the node drains", async {
        tokio::join!(client.rest(), handle.drain(Duration::from_secs(10)))
    })
    .await;
    rest
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn gap_is_invisible_by_default() {
    let mut cluster = Cluster::start(&["a", "b"]).await;
    let mut client = Redis::connect(&cluster.node("a")).await;
    client.expect_reply(&[b"SUBSCRIBE", b"c"], &array(b'*', &[b"subscribe", b"c", b":1"])).await;
    let (witness, mut events) = cluster.subscriber("a", "other").await;
    cluster.kill("b").await;
    let gap = within("the death is reported", events.next()).await;
    assert!(matches!(gap, Some(Event::Gap(_))), "{gap:?}");
    publish(&witness, "c", "x").await;
    client.expect(&array(b'*', &[b"message", b"c", b"x"])).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn gap_disconnects_client_if_configured() {
    let disconnect = |config: &mut Config| config.redis.on_gap = OnGap::Disconnect;
    let mut cluster = Cluster::start_with(&["a", "b"], disconnect).await;
    let handle = cluster.node("a");
    let mut client = Redis::connect(&handle).await;
    client.expect_reply(&[b"SUBSCRIBE", b"c"], &array(b'*', &[b"subscribe", b"c", b":1"])).await;
    let (publisher, _) = cluster.client("b").await;
    publish(&publisher, "c", "x").await;
    client.expect(&array(b'*', &[b"message", b"c", b"x"])).await;
    cluster.kill("b").await;
    assert_eq!(client.rest().await, b"");
}

#[tokio::test]
async fn status_names_refused_commands() {
    let cluster = cluster_tests::in_process::Cluster::start(&["a"]).await;
    let node = cluster.node("a");
    let mut client = Redis::connect(&node).await;
    client.call(&[b"xadd", b"events", b"*", b"text", b"hello"]).await;
    client.call(&[b"EVAL", b"return redis.call('get', 'key')", b"0"]).await;
    let problems = node.status().report().problems;
    let problem = problems.iter().find(|it| it.code == "redis_unsupported").expect("a problem");
    assert!(problem.message.ends_with(": EVAL, XADD"), "{problem:?}");
    assert!(problem.hint.starts_with("keep a Redis server"), "{problem:?}");
}
