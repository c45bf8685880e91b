//! Requests that a node carries out after their session has moved to another node.

use std::time::Duration;

use bytes::Bytes;
use cluster_tests::in_process::Cluster;
use waxwing_base::types::Namespace;
use waxwing_broker::{
    AuthContext, ConnectRequest, EventEncoder, GoAway, TrackRequest, Verb, Welcome,
};
use waxwing_node::NodeHandle;

struct NoEvents;

impl EventEncoder for NoEvents {
    fn welcome(&self, _: &Welcome) -> Option<Bytes> {
        None
    }

    fn go_away(&self, _: &GoAway) -> Option<Bytes> {
        None
    }
}

#[tokio::test]
async fn presence_of_a_late_request_ends() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let hello = ConnectRequest {
        auth: AuthContext::anonymous(Namespace::default()),
        front: "grpc",
        client: String::new(),
        address: String::new(),
        token: vec![7; 16],
        epoch: 0,
        linger: Some(Duration::from_millis(100)),
        overlap: false,
    };
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let old = a.broker().open(hello.clone(), &NoEvents).await.unwrap();
    drop(b.broker().open(hello, &NoEvents).await.unwrap());
    // A lingering session would adopt the presence, and end it with itself.
    cluster.eventually("the session ends", |node| node.broker().lingering().is_empty()).await;
    let late = TrackRequest { topic: "room".into(), key: "ann".into(), ..TrackRequest::default() };
    assert!(old.track(Verb::Track, vec![late])[0].is_ok());
    let presences = |node: &NodeHandle| node.status().report().presence.presences;
    cluster.eventually("all nodes list the presence", |node| presences(node) == 1).await;
    drop(old);
    cluster.eventually("the presence ends", |node| presences(node) == 0).await;
}
