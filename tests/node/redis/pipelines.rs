//! Tests of publishes that a Redis client sends without waiting for their replies.

use cluster_tests::in_process::TestNode;
use cluster_tests::redis::{Redis, array, command};

/// The node reads publishes to one channel faster if they start with the same bytes. No other
/// command may be taken for one of them.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn similar_commands_in_pipeline_keep_their_replies() {
    const ONE: &str = ":1\r\n";
    let node = TestNode::with_config(|config| config.limits.payload = 500).await;
    let handle = node.handle();
    let publish = |payload: &[u8]| command(&[b"PUBLISH", b"c", payload]);
    let too_large = |size: usize| {
        format!(
            "-ERR a payload of {size} bytes is larger than the limit of 500; send a reference \
             instead, or raise limits.payload, or payload of the [[namespace]], on every node\r\n"
        )
    };

    let (mut commands, mut replies, mut messages) = (Vec::new(), String::new(), Vec::new());
    let mut step = |command: Vec<u8>, reply: &str, published: Option<&[u8]>| {
        commands.extend(command);
        replies.push_str(reply);
        messages.extend(published.map(|payload| array(b'*', &[b"message", b"c", payload])));
    };
    step(publish(b"1"), ONE, Some(b"1"));
    step(publish(b""), ONE, Some(b""));
    step(publish(b"\r\n$1\r\n"), ONE, Some(b"\r\n$1\r\n"));
    step(command(&[b"publish", b"c", b"lower case"]), ONE, Some(b"lower case"));
    step(publish(b"2"), ONE, Some(b"2"));
    step(command(&[b"PUBLISH", b"cc", b"other channel"]), ":0\r\n", None);
    step(publish(b"3"), ONE, Some(b"3"));
    let wrong_number = "-ERR wrong number of arguments for 'publish' command\r\n";
    step(command(&[b"PUBLISH", b"c", b"x", b"y"]), wrong_number, None);
    step(publish(b"4"), ONE, Some(b"4"));
    let zeros = b"*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$005\r\nzeros\r\n";
    step(zeros.to_vec(), ONE, Some(b"zeros"));
    // The second payload is longer than a channel may be, so the node does not read it.
    for size in [600, 1_100] {
        step(publish(&vec![b'x'; size]), &too_large(size), None);
        step(publish(b"5"), ONE, Some(b"5"));
    }
    step(b"PUBLISH c inline\r\n".to_vec(), ONE, Some(b"inline"));
    step(publish(b"6"), ONE, Some(b"6"));
    step(command(&[b"CLIENT", b"REPLY", b"SKIP"]), "", None);
    step(publish(b"skipped"), "", Some(b"skipped"));
    step(publish(b"7"), ONE, Some(b"7"));
    step(command(&[b"CLIENT", b"REPLY", b"OFF"]), "", None);
    step(publish(b"8"), "", Some(b"8"));
    step(publish(b"9"), "", Some(b"9"));
    step(command(&[b"CLIENT", b"REPLY", b"ON"]), "+OK\r\n", None);
    step(command(&[b"MULTI"]), "+OK\r\n", None);
    step(publish(b"10"), "+QUEUED\r\n", Some(b"10"));
    step(publish(b"11"), "+QUEUED\r\n", Some(b"11"));
    step(command(&[b"EXEC"]), "*2\r\n:1\r\n:1\r\n", None);
    step(publish(b"12"), ONE, Some(b"12"));

    let mut subscriber = Redis::connect(&handle).await;
    let acknowledged = array(b'*', &[b"subscribe", b"c", b":1"]);
    subscriber.expect_reply(&[b"SUBSCRIBE", b"c"], &acknowledged).await;
    let mut publisher = Redis::connect(&handle).await;
    let pieces = [7, 100, commands.len()];
    for size in pieces {
        for piece in commands.chunks(size) {
            publisher.send(piece).await;
        }
        publisher.expect(replies.as_bytes()).await;
        subscriber.expect(&messages.concat()).await;
    }
    // The message to the other channel counts too.
    let published = pieces.len() * (messages.len() + 1);
    assert_eq!(handle.status().report().pubsub.published_total, published as u64);
}
