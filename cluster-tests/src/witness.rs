//! A publisher and a subscriber that detect whether a test disturbs other clients.

use std::time::Duration;

use crate::client::{Client, Got};
use crate::cluster::Cluster;

const TOPIC: &str = "witness";
const MESSAGES: usize = 20;
/// Time limit for all messages of one round. A round takes milliseconds, but a debug build on a
/// busy machine can be much slower.
const ROUND_MAX: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub struct Witness {
    publisher: Client,
    subscriber: Client,
}

impl Witness {
    /// Connects a publisher to node `from` and a subscriber to node `to`.
    pub async fn start(cluster: &Cluster, from: usize, to: usize) -> Self {
        let mut subscriber = cluster.client(to, "witness-subscriber").await;
        subscriber.subscribe_everywhere(&[TOPIC], &[]).await.expect("subscribe the witness");
        let publisher = cluster.client(from, "witness-publisher").await;
        Self { publisher, subscriber }
    }

    /// Publishes some messages. Panics if they don't arrive in time, in order and without a gap.
    /// `during` describes the current step of the test in the panic message.
    pub async fn expect_undisturbed(&mut self, cluster: &Cluster, during: &str) {
        let start = cluster.clock().now();
        for _ in 0..MESSAGES {
            self.publisher.publish(TOPIC).await.unwrap_or_else(|error| panic!("{during}: {error}"));
        }
        for _ in 0..MESSAGES {
            match self.subscriber.event(ROUND_MAX).await {
                Ok(Got::Message(_)) => {}
                other => panic!("{during}: the witness received {other:?}"),
            }
        }
        let took = cluster.clock().now().since(start);
        assert!(took < ROUND_MAX, "{during}: {MESSAGES} messages took {took:?}");
    }
}
