//! A Raft leader without other members stops its timers. It must start them when a node joins.

use std::time::Duration;

use cluster_tests::in_process::{Cluster, has_quorum};
use waxwing_runtime::supervise::Clock;

/// Longer than a member reports a quorum without a message from its leader.
const SILENCE: Duration = Duration::from_secs(3);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lone_leader_sends_heartbeats_after_a_join() {
    let clock = Clock::new();
    let mut cluster = Cluster::start(&["a"]).await;
    for joiner in [None, Some("b")] {
        if let Some(name) = joiner {
            cluster.add(name).await;
        }
        cluster.eventually("each node has a quorum", has_quorum).await;
        let later = clock.now() + SILENCE;
        cluster
            .eventually("the quorum lasts", |node| clock.now() > later && has_quorum(node))
            .await;
    }
}
