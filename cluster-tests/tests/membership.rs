//! Nodes find each other and detect members that left or failed.
//!
//! The tests of `waxwing-membership` check the times of detection with a simulated clock. The limit
//! for forming a cluster is higher than the design's 3 s, because debug builds share two cores with
//! other tests.

use std::time::Duration;

use cluster_tests::cluster::{Cluster, FORM_TIMEOUT, Options, Order};
use cluster_tests::wait::TIMEOUT;
use waxwing_dev::proxy::{FaultTarget, ProxyHandle};

const FORMED_MAX: Duration = Duration::from_secs(10);

/// Waits until every node except `but` lists that member in a state that `is` accepts. The state is
/// `None` if the member is not listed.
async fn others_list(cluster: &Cluster, but: usize, what: &str, is: impl Fn(Option<&str>) -> bool) {
    let name = cluster.node(but).name.clone();
    let shown = async || {
        for node in cluster.nodes().iter().filter(|node| node.name != name) {
            let status = node.status().await.map_err(|error| format!("{error:#}"))?;
            let row = status.member(&name);
            if !is(row.as_ref().map(|row| row.state.as_str())) {
                return Err(format!("{} lists {row:?}", node.name));
            }
        }
        Ok(())
    };
    cluster.eventually(what, TIMEOUT, shown).await;
}

async fn form_five(order: Order) -> Cluster {
    let options = Options { order, ..Options::default() };
    let cluster = Cluster::launch(5, options).await;
    cluster
        .eventually_all_see("five nodes are ready", FORM_TIMEOUT, &["a", "b", "c", "d", "e"])
        .await;
    let took = cluster.age();
    assert!(took < FORMED_MAX, "five nodes took {took:?}");
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn five_nodes_detect_kill_restart_and_leave() {
    let cluster = form_five(Order::Given).await;
    let all = ["a", "b", "c", "d", "e"];

    // First another node, then the seed.
    for victim in [3, 0] {
        let before = cluster.status(1).await.member(all[victim]).unwrap().incarnation;
        cluster.kill9(victim);
        let lost = |state: Option<&str>| state == Some("down");
        others_list(&cluster, victim, "the killed node is listed as down", lost).await;

        cluster.restart(victim);
        cluster.eventually_all_see("the restarted node is ready", TIMEOUT, &all).await;
        let after = cluster.status(1).await.member(all[victim]).unwrap().incarnation;
        assert!(after > before, "incarnation {after} after {before}");
    }

    let left = cluster.cli(2, &["leave", "--self"]);
    let gone = |state: Option<&str>| matches!(state, None | Some("leaving"));
    let seen = others_list(&cluster, 2, "the node is listed as leaving", gone);
    let (left, ()) = tokio::join!(left, seen);
    let _ = left.expect_code(0);
    let (status, _) = cluster.node(2).exit(TIMEOUT).await.unwrap();
    assert!(status.success(), "exit status after a leave: {status}");
    assert!(!cluster.node(2).log_text().contains("cannot announce the leave"));
    // A node that has left is not listed as down.
    let rest = ["a", "b", "d", "e"];
    cluster.eventually_all_see("the other four nodes are ready", TIMEOUT, &rest).await;
    for i in [0, 1, 3, 4] {
        let row = cluster.status(i).await.member("c");
        assert!(row.as_ref().is_none_or(|row| row.state != "down"), "node {i}: {row:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn five_nodes_form_with_seed_last() {
    form_five(Order::Reversed).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn five_nodes_form_from_middle_outwards() {
    form_five(Order::MiddleFirst).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn suspended_node_declares_no_member_dead() {
    const SLEEP: Duration = Duration::from_secs(10);
    const WATCHED: Duration = Duration::from_secs(5);
    let cluster = Cluster::start(3, Options::default()).await;

    cluster.sigstop(2);
    let asleep = cluster.clock().now();
    let down = |state: Option<&str>| state == Some("down");
    others_list(&cluster, 2, "the suspended node is listed as down", down).await;
    // The node must be suspended for all of this time.
    tokio::time::sleep(SLEEP.saturating_sub(cluster.clock().now().since(asleep))).await;
    cluster.sigcont(2);

    let awake = cluster.clock().now();
    let all_ready = async || {
        let seen = cluster.status(2).await;
        for name in ["a", "b"] {
            let row = seen.member(name);
            let state = row.as_ref().map(|row| row.state.as_str());
            assert_eq!(state, Some("ready"), "after its suspension, c lists {name} as {row:?}");
        }
        // Watch for long enough to notice a wrong decision.
        if cluster.clock().now().since(awake) < WATCHED {
            Err("watching".to_owned())
        } else {
            Ok(())
        }
    };
    cluster.eventually("c has been watched", WATCHED * 2, all_ready).await;
    cluster.eventually_all_see("c is ready", TIMEOUT, &["a", "b", "c"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cluster_with_secret_forms() {
    let secret = Some("a secret that is long enough to be one".to_owned());
    let options = Options { secret, ..Options::default() };
    let cluster = Cluster::start(3, options).await;
    for node in cluster.nodes() {
        assert!(!node.log_text().contains("long enough to be one"), "{} logs it", node.name);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unreliable_datagrams_keep_members_ready() {
    let cluster = Cluster::start(3, Options::proxied()).await;
    for (seed, proxy) in cluster.mesh().all().enumerate() {
        let seed = seed as u64;
        proxy.datagram_loss(0.2, seed);
        proxy.datagram_duplication(0.2, seed);
        proxy.datagram_reordering(0.2, seed);
    }
    let start = cluster.clock().now();
    let undisturbed = async || {
        for i in 0..3 {
            let seen = cluster.status(i).await;
            assert_eq!(seen.ready(), ["a", "b", "c"], "node {i} lists {:?}", seen.members());
        }
        let watched = cluster.clock().now().since(start) > Duration::from_secs(5);
        watched.then_some(()).ok_or_else(|| "watching".to_owned())
    };
    cluster.eventually("the nodes have been watched", Duration::from_secs(10), undisturbed).await;
}

/// The other nodes receive nothing from c, but c receives their messages. Node c must detect this,
/// report the problem and recover when the fault ends.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unheard_node_reports_the_problem() {
    let cluster = Cluster::start(3, Options::proxied()).await;
    let mesh = cluster.mesh();
    let from_c: Vec<_> = (0..2)
        .flat_map(|other| {
            let dialed = mesh.pair(2, other).only(&[FaultTarget::Upstream, FaultTarget::Datagrams]);
            [dialed, mesh.pair(other, 2).only(&[FaultTarget::Downstream])]
        })
        .collect();
    from_c.iter().for_each(ProxyHandle::half_open);
    cluster
        .eventually("c reports that it is not ready", Duration::from_secs(15), async || {
            let status = cluster.status(2).await;
            let is_reported = status.problems().contains("don't hear this node");
            (status.node_state() != "ready" && is_reported)
                .then_some(())
                .ok_or_else(|| format!("{} {}", status.node_state(), status.problems()))
        })
        .await;
    for i in 0..2 {
        assert_eq!(cluster.status(i).await.node_state(), "ready", "node {i} is not affected");
    }
    from_c.iter().for_each(ProxyHandle::heal);
    cluster.eventually_all_see("all nodes are ready again", FORM_TIMEOUT, &["a", "b", "c"]).await;
    cluster
        .eventually("no node reports a problem", FORM_TIMEOUT, async || {
            for i in 0..3 {
                let status = cluster.status(i).await;
                if status.node_state() != "ready" || status.problems().contains("hear this node") {
                    return Err(format!("node {i}: {}", status.problems()));
                }
            }
            Ok(())
        })
        .await;
}
