//! Nodes find each other and detect members that left or failed.
//!
//! The limits in assertions are higher than the design's figures, because debug builds share two
//! cores with other tests. The design's figures are 3 s to form a cluster, 2 s to detect a kill or a
//! restart, and 1 s to leave.

use std::time::Duration;

use cluster_tests::cluster::{Cluster, FORM_TIMEOUT, Options, Order};
use waxwing::proxy::{FaultTarget, ProxyHandle};

const LOST_MAX: Duration = Duration::from_secs(3);
const LEFT_MAX: Duration = Duration::from_secs(3);
const BACK_MAX: Duration = Duration::from_secs(5);
const FORMED_MAX: Duration = Duration::from_secs(10);

/// Waits until every node except `but` lists that member in a state that `is` accepts. The state is
/// `None` if the member is not listed.
async fn others_list(
    cluster: &Cluster,
    but: usize,
    what: &str,
    within: Duration,
    is: impl Fn(Option<&str>) -> bool,
) {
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
    cluster.eventually(what, within, shown).await;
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
        others_list(&cluster, victim, "the killed node is listed as down", LOST_MAX, lost).await;

        cluster.restart(victim);
        cluster.eventually_all_see("the restarted node is ready", BACK_MAX, &all).await;
        let after = cluster.status(1).await.member(all[victim]).unwrap().incarnation;
        assert!(after > before, "incarnation {after} after {before}");
    }

    let left = cluster.cli(2, &["leave", "--self"]);
    let gone = |state: Option<&str>| matches!(state, None | Some("leaving"));
    let seen = others_list(&cluster, 2, "the node is listed as leaving", LEFT_MAX, gone);
    let (left, ()) = tokio::join!(left, seen);
    let _ = left.expect_code(0);
    let (status, _) = cluster.node(2).exit(Duration::from_secs(5)).await.unwrap();
    assert!(status.success(), "exit status after a leave: {status}");
    // A node that has left is not listed as down.
    let rest = ["a", "b", "d", "e"];
    cluster
        .eventually_all_see("the other four nodes are ready", Duration::from_secs(5), &rest)
        .await;
    for node in cluster.nodes().iter().filter(|node| node.name != "c") {
        let row = node.status().await.unwrap().member("c");
        assert!(row.as_ref().is_none_or(|row| row.state != "down"), "{}: {row:?}", node.name);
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
    others_list(&cluster, 2, "the suspended node is listed as down", Duration::from_secs(8), down)
        .await;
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
    cluster.eventually_all_see("c is ready", BACK_MAX, &["a", "b", "c"]).await;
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
