//! Tests of Redis clients that publish in transactions and by scripts.

use cluster_tests::in_process::{Cluster, TestNode};
use cluster_tests::redis::{Redis, array, command};

/// The script with which Laravel broadcasts an event.
const LARAVEL: &[u8] = b"for i = 2, #ARGV do\n  redis.call('publish', ARGV[i], ARGV[1])\nend";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transaction_publishes_everything_or_nothing() {
    const MESSAGES: usize = 5_000;
    let cluster = Cluster::start(&["a", "b"]).await;
    let mut subscriber = Redis::connect(&cluster.node("b")).await;
    let acknowledged = array(b'*', &[b"subscribe", b"c", b":1"]);
    subscriber.expect_reply(&[b"SUBSCRIBE", b"c"], &acknowledged).await;
    let mut publisher = Redis::connect(&cluster.node("a")).await;
    let (multi, exec) = (command(&[b"MULTI"]), command(&[b"EXEC"]));
    let publish = |payload: &[u8]| command(&[b"PUBLISH", b"c", payload]);

    let long_topic = [b'c'; 2_000];
    for (refused, error) in [
        (command(&[b"GET", b"key"]), "'get' is a data command"),
        (command(&[b"PUBLISH", &long_topic, b"x"]), "a topic of 2000 bytes"),
        (publish(&vec![b'x'; (1 << 20) + 1]), "a payload of 1048577 bytes"),
        (command(&[b"EVAL", LARAVEL, b"0", b"x", b"c", &long_topic]), "a topic of 2000 bytes"),
    ] {
        let commands = [multi.clone(), publish(b"lost"), refused, exec.clone()];
        publisher.send(&commands.concat()).await;
        publisher.expect(b"+OK\r\n+QUEUED\r\n").await;
        let reply = publisher.line().await;
        assert!(reply.starts_with("-ERR ") && reply.contains(error), "{reply}");
        let aborted = b"-EXECABORT Transaction discarded because of previous errors.\r\n";
        publisher.expect(aborted).await;
    }

    // The node executes this transaction in several parts.
    let payloads: Vec<_> = (0..MESSAGES).map(|number| format!("{number:050}")).collect();
    let mut commands = multi;
    payloads.iter().for_each(|payload| commands.extend(publish(payload.as_bytes())));
    commands.extend(exec);
    publisher.send(&commands).await;
    publisher.expect(b"+OK\r\n").await;
    publisher.expect(&b"+QUEUED\r\n".repeat(MESSAGES)).await;
    publisher.expect(format!("*{MESSAGES}\r\n").as_bytes()).await;
    publisher.expect(&b":1\r\n".repeat(MESSAGES)).await;
    for payload in payloads {
        subscriber.expect(&array(b'*', &[b"message", b"c", payload.as_bytes()])).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn scripts_of_laravel_publish_to_all_channels() {
    let node = TestNode::start().await;
    let handle = node.handle();
    let mut subscriber = Redis::connect(&handle).await;
    subscriber.send_command(&[b"SUBSCRIBE", b"a", b"b"]).await;
    subscriber.expect(&array(b'*', &[b"subscribe", b"a", b":1"])).await;
    subscriber.expect(&array(b'*', &[b"subscribe", b"b", b":2"])).await;
    let mut publisher = Redis::connect(&handle).await;
    // The script publishes nothing if the node refuses one of its channels.
    let long_topic = [b'c'; 2_000];
    publisher.send_command(&[b"EVAL", LARAVEL, b"0", b"lost", b"a", &long_topic]).await;
    assert!(publisher.line().await.starts_with("-ERR a topic of 2000 bytes"));
    publisher.expect_reply(&[b"EVAL", LARAVEL, b"0", b"event", b"a", b"b"], b"$-1\r\n").await;
    for channel in [b"a", b"b"] {
        subscriber.expect(&array(b'*', &[b"message", channel, b"event"])).await;
    }
    let counted = b"return redis.call('publish', KEYS[1], ARGV[1])";
    publisher.expect_reply(&[b"EVAL", counted, b"1", b"a", b"x"], b":1\r\n").await;
    publisher.expect_reply(&[b"EVAL", counted, b"1", b"other", b"x"], b":0\r\n").await;
    subscriber.expect(&array(b'*', &[b"message", b"a", b"x"])).await;
}
