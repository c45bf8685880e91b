//! Tests of clients that know only the address of a load balancer.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use cluster_tests::in_process::{Cluster, connect, publish, texts};
use cluster_tests::wait::{until, within};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use waxwing_client::Options;
use waxwing_config::Config;
use waxwing_node::NodeHandle;

/// Forwards each connection to the node of the last `lead_to`.
struct Balancer {
    address: SocketAddr,
    node: watch::Sender<Option<SocketAddr>>,
    accepted: Arc<AtomicUsize>,
    _task: JoinSet<()>,
}

impl Balancer {
    async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let address = listener.local_addr().expect("the port is bound");
        let (node, nodes) = watch::channel(None);
        let accepted = Arc::new(AtomicUsize::new(0));
        let count = accepted.clone();
        let mut task = JoinSet::new();
        task.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                count.fetch_add(1, Ordering::Relaxed);
                let node = *nodes.borrow();
                connections.spawn(forward(client, node));
            }
        });
        Self { address, node, accepted, _task: task }
    }

    fn lead_to(&self, node: &NodeHandle) {
        self.node.send_replace(Some(node.bound().grpc));
    }

    fn accepted(&self) -> usize {
        self.accepted.load(Ordering::Relaxed)
    }
}

async fn forward(mut client: TcpStream, node: Option<SocketAddr>) {
    if let Some(node) = node
        && let Ok(mut node) = TcpStream::connect(node).await
    {
        // An error also ends the connection.
        let _ = tokio::io::copy_bidirectional(&mut client, &mut node).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscriber_moves_through_load_balancer_without_gap() {
    let balancer = Balancer::start().await;
    let advertise =
        |config: &mut Config| config.advertise.grpc = Some(balancer.address.to_string());
    let mut cluster = Cluster::start_with(&["a", "b"], advertise).await;
    balancer.lead_to(&cluster.node("a"));
    let (subscriber, mut events) = connect(Options::new([balancer.address.to_string()])).await;
    let subscribed = within("a subscribe is answered", subscriber.subscribe(["room"], [""; 0]));
    subscribed.await.expect("the client subscribes");

    let draining = cluster.take("a");
    let handle = draining.handle();
    let before = balancer.accepted();
    let publishes = async {
        // The load balancer leads the client back to the draining node twice.
        until("the client returns", async || balancer.accepted() >= before + 2).await;
        let (publisher, _) = cluster.client("b").await;
        publish(&publisher, "room", "before the move").await;
        balancer.lead_to(&cluster.node("b"));
        within("the node drains", handle.ended()).await;
        publish(&publisher, "room", "after the move").await;
    };
    tokio::join!(handle.drain(Duration::from_secs(20)), publishes);
    assert_eq!(texts(&mut events, 2).await, ["before the move", "after the move"]);
    assert_eq!(subscriber.node().as_deref(), Some("b"));
}
