//! Subscribes that Redis accepts. An error would end the subscriber of many clients.

use cluster_tests::in_process::{Cluster, TestNode};
use cluster_tests::redis::{Redis, array, command};

fn acknowledgement(verb: &str, name: &[u8], count: usize) -> Vec<u8> {
    array(b'*', &[verb.to_lowercase().as_bytes(), name, format!(":{count}").as_bytes()])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_names_are_acknowledged_and_counted() {
    let node = TestNode::start().await;
    // The names exceed `limits.topic`, `limits.payload` and `limits.frame`.
    for (prefix, len) in [("", 1_025), ("P", 1_025), ("S", 1_025), ("", 2 << 20), ("", 5 << 20)] {
        let (add, end) = (format!("{prefix}SUBSCRIBE"), format!("{prefix}UNSUBSCRIBE"));
        let (mut client, long) = (Redis::connect(&node).await, vec![b'x'; len]);
        client.send_command(&[add.as_bytes(), &long, b"fine"]).await;
        client.expect(&acknowledgement(&add, &long, 1)).await;
        client.expect(&acknowledgement(&add, b"fine", 2)).await;
        client.expect_reply(&[end.as_bytes(), &long], &acknowledgement(&end, &long, 1)).await;
        client.expect_reply(&[add.as_bytes(), &long], &acknowledgement(&add, &long, 2)).await;
        client.expect_reply(&[end.as_bytes()], &acknowledgement(&end, &long, 1)).await;
        client.expect(&acknowledgement(&end, b"fine", 0)).await;
        client.expect_reply(&[b"PING"], b"+PONG\r\n").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn why_names_the_limit_of_long_name() {
    let cluster = Cluster::start(&["a"]).await;
    let mut client = Redis::connect(&cluster.node("a")).await;
    client.call(&[b"SUBSCRIBE", "я".repeat(520).as_bytes()]).await;
    let address = client.io.get_ref().local_addr().unwrap().to_string();
    let answer = cluster.cli("a", &["why", &address]).await;
    for expected in ["a topic of 1040 bytes", "Raise limits.topic"] {
        assert!(answer.stdout.contains(expected), "{answer:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscribe_may_exceed_the_frame_limit() {
    let node = TestNode::start().await;
    let names: Vec<_> = (0..5_000).map(|number| format!("{number:01000}")).collect();
    let mut subscribe = vec![&b"SUBSCRIBE"[..]];
    subscribe.extend(names.iter().map(|name| name.as_bytes()));
    let mut client = Redis::connect(&node).await;
    client.send_command(&subscribe).await;
    for (count, name) in (1..).zip(&names) {
        client.expect(&acknowledgement("subscribe", name.as_bytes(), count)).await;
    }
    client.send(b"*2\r\n$9\r\nSUBSCRIBE\r\n$40000000\r\n").await;
    let error = b"-ERR Protocol error: the names exceed 32 MiB; send several commands\r\n";
    assert_eq!(client.rest().await, error);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transaction_subscribes_before_its_messages_arrive() {
    let node = TestNode::start().await;
    let mut client = Redis::connect(&node).await;
    let commands: [&[&[u8]]; 6] = [
        &[b"MULTI"],
        &[b"SUBSCRIBE", b"a"],
        &[b"PUBLISH", b"a", b"x"],
        &[b"SUBSCRIBE", b"b"],
        &[b"UNSUBSCRIBE", b"b"],
        &[b"EXEC"],
    ];
    client.send(&commands.map(command).concat()).await;
    client.expect(format!("+OK\r\n{}*4\r\n", "+QUEUED\r\n".repeat(4)).as_bytes()).await;
    for reply in [
        acknowledgement("subscribe", b"a", 1),
        b":1\r\n".to_vec(),
        acknowledgement("subscribe", b"b", 2),
        acknowledgement("unsubscribe", b"b", 1),
        array(b'*', &[b"message", b"a", b"x"]),
    ] {
        client.expect(&reply).await;
    }
}
