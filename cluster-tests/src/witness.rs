//! A publisher and a subscriber that detect whether a test disturbs other clients.

use std::net::SocketAddr;

use waxwing_runtime::supervise::Clock;

use crate::client::{Client, Got};
use crate::cluster::Cluster;
use crate::history::Recorder;
use crate::wait::TIMEOUT;

const TOPIC: &str = "witness";
const MESSAGES: usize = 20;

#[derive(Debug)]
pub struct Witness {
    publisher: Client,
    subscriber: Client,
}

impl Witness {
    /// Connects a publisher to node `from` and a subscriber to node `to`.
    pub async fn start(cluster: &Cluster, from: usize, to: usize) -> Self {
        let (from, to) = (cluster.node(from).ports.grpc, cluster.node(to).ports.grpc);
        Self::connect(from, to).await
    }

    /// Like `start`, with the gRPC addresses of any nodes.
    pub async fn connect(from: SocketAddr, to: SocketAddr) -> Self {
        let recorder = Recorder::new(Clock::new());
        let open = async |node: SocketAddr, name: &str| {
            Client::open(&node.to_string(), name, &recorder).await.expect("connect the witness")
        };
        let mut subscriber = open(to, "witness-subscriber").await;
        subscriber.subscribe_everywhere(&[TOPIC], &[]).await.expect("subscribe the witness");
        Self { publisher: open(from, "witness-publisher").await, subscriber }
    }

    /// Publishes some messages. Panics if they don't arrive in order and without a gap.
    /// `during` describes the current step of the test in the panic message.
    pub async fn expect_undisturbed(&mut self, during: &str) {
        for _ in 0..MESSAGES {
            self.publisher.publish(TOPIC).await.unwrap_or_else(|error| panic!("{during}: {error}"));
        }
        for _ in 0..MESSAGES {
            match self.subscriber.event(TIMEOUT).await {
                Ok(Got::Message(_)) => {}
                other => panic!("{during}: the witness received {other:?}"),
            }
        }
    }
}
