//! Order, duplicates and losses with many clients: several publishers on each node, changing
//! subscriptions, and overlapping topics and patterns.

use std::time::Duration;

use cluster_tests::client::{Client, ClientError, Got};
use cluster_tests::in_process::Cluster;

const NODES: [&str; 3] = ["a", "b", "c"];
const TOPICS: [&str; 4] = ["chat:1", "chat:2", "news:1", "news:2"];
const LAST: &str = "chat:last";

/// Publishes frames of one to seven messages to varying topics, so that batches differ. Some
/// messages are confirmed.
async fn publish_all(mut client: Client, salt: usize) {
    for frame in 0..200_usize {
        let step = frame * 31 + salt * 17;
        let topics: Vec<&str> = (0..1 + step % 7).map(|i| TOPICS[(step / (i + 1)) % 4]).collect();
        client.publish_frame(&topics, 16 + step % 300).await.unwrap();
        if frame % 20 == 0 {
            client.publish(TOPICS[salt % 4]).await.unwrap();
        }
    }
    client.publish(LAST).await.unwrap();
}

/// Reads until the last message of every publisher has arrived.
async fn read_all(client: &mut Client, publishers: usize) -> Result<(), ClientError> {
    if publishers == 0 {
        return Ok(());
    }
    let mut last = 0;
    client
        .events_until(|got| {
            last += usize::from(matches!(got, Got::Message(message) if message.topic == LAST));
            last == publishers
        })
        .await?;
    Ok(())
}

/// Subscribes and unsubscribes repeatedly, then reads to the end.
async fn subscribe_repeatedly(mut client: Client, publishers: usize) {
    client.subscribe_everywhere(&[LAST], &[]).await.unwrap();
    let mut last = 0;
    for round in 0..20 {
        let topic = TOPICS[round % 4];
        client.subscribe(&[topic], &["news:*"]).await.unwrap();
        // Read up to 20 messages, or until none arrives for 5 ms.
        for _ in 0..20 {
            match client.event(Duration::from_millis(5)).await {
                Ok(Got::Message(message)) => last += usize::from(message.topic == LAST),
                Ok(other) => panic!("{} received {other:?}", client.name()),
                Err(error) if error.is_timeout() => break,
                Err(error) => panic!("{}: {error}", client.name()),
            }
        }
        client.unsubscribe(&[topic], &["news:*"]).await.unwrap();
    }
    read_all(&mut client, publishers - last).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_subscribers_see_one_order_without_loss() {
    let cluster = Cluster::start(&NODES).await;
    let mut steady = Vec::new();
    let mut changing = Vec::new();
    let mut publishers = Vec::new();
    for node in NODES {
        for (kind, topics, patterns) in [
            ("all", &TOPICS[..], &["chat:*"][..]),
            ("patterns", &[LAST][..], &["*:1", "chat:*"][..]),
            ("one", &["chat:1", LAST][..], &[][..]),
        ] {
            let mut client = cluster.recorded(node, &format!("{kind}-{node}")).await;
            client.subscribe_everywhere(topics, patterns).await.unwrap();
            steady.push(client);
        }
        changing.push(cluster.recorded(node, &format!("fickle-{node}")).await);
        for number in 0..2 {
            publishers.push(cluster.recorded(node, &format!("publisher-{node}-{number}")).await);
        }
    }
    let count = publishers.len();
    let publishing = futures_util::future::join_all(
        publishers.into_iter().enumerate().map(|(salt, client)| publish_all(client, salt)),
    );
    let reading = futures_util::future::join_all(
        steady.iter_mut().map(|client| async move { read_all(client, count).await.unwrap() }),
    );
    let changing = futures_util::future::join_all(
        changing.into_iter().map(|client| subscribe_repeatedly(client, count)),
    );
    tokio::join!(publishing, reading, changing);
    cluster.expect_guarantees_met();
}
