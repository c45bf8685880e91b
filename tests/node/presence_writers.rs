//! Tests of presences that clients without a session put over HTTP.

use cluster_tests::caller::Caller;
use cluster_tests::in_process::Cluster;
use waxwing_node::NodeHandle;

fn presences(node: &NodeHandle) -> u64 {
    node.status().report().presence.presences
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_presence_leaves_although_its_node_is_dead() {
    let mut cluster = Cluster::start(&["a", "b", "c"]).await;
    let client = Caller::default();
    let path = |id: u64| format!("/v1/topics/room:1/presence/worker/{id}");
    for id in 0..3 {
        let put = format!("{}?ttl=1h", path(id));
        assert_eq!(client.http(&cluster.node("a"), "PUT", &put, "").await.0, 200);
    }
    cluster.eventually("all nodes list the presences", |node| presences(node) == 3).await;
    cluster.kill("a").await;
    let b = cluster.node("b");
    // At the first request, the other nodes may not have noticed the failure yet.
    for left in [2, 1] {
        let (status, answer) = client.http(&b, "DELETE", &path(left), "").await;
        assert_eq!(status, 200, "{answer}");
        assert_eq!(presences(&b), left);
        cluster.eventually("c removes it too", |node| presences(node) == left).await;
    }
}
