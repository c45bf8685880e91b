//! The Raft group: nodes form one group in any start order, acknowledged changes survive, and a
//! lost quorum blocks only changes.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_tests::cluster::{Cluster, Options, Order};
use futures_util::future::join_all;

const TIMEOUT: Duration = Duration::from_secs(30);

/// Options for three nodes that form a group, with or without data directories.
fn three_nodes(order: Order, durable: bool) -> (Options, tempfile::TempDir) {
    nodes(3, order, durable)
}

fn nodes(count: usize, order: Order, durable: bool) -> (Options, tempfile::TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let data = |name: char| vec![format!("--data-dir={}/{name}", dir.path().display())];
    let flags_of = if durable { ('a'..).take(count).map(data).collect() } else { Vec::new() };
    (Options { order, flags_of, ..Options::with_flags(&[&format!("--expect={count}")]) }, dir)
}

/// Returns the group and the leader of a node. Fails without a leader or a quorum.
async fn group_and_leader(cluster: &Cluster, node: usize) -> Result<(String, String), String> {
    let status = cluster.node(node).status().await.map_err(|error| format!("{error:#}"))?;
    let control = &status.0["control"];
    let text = |key: &str| control[key].as_str().unwrap_or_default().to_owned();
    match (control["quorum"].as_bool(), text("leader")) {
        (Some(true), leader) if !leader.is_empty() => Ok((text("group"), leader)),
        _ => Err(format!("node {node}: {control}")),
    }
}

async fn one_group(cluster: &Cluster, nodes: &[usize]) -> (String, String) {
    let all_one = async || {
        let mut seen = BTreeSet::new();
        for node in nodes {
            seen.insert(group_and_leader(cluster, *node).await?);
        }
        let one = seen.pop_first().filter(|_| seen.is_empty());
        one.ok_or_else(|| "several groups or leaders".to_owned())
    };
    cluster.eventually("one group has a leader", TIMEOUT, all_one).await.0
}

async fn create(cluster: &Cluster, node: usize, name: &str) {
    let made = cluster.cli(node, &["namespace", "create", name]).await;
    let _ = made.expect_code(0);
}

async fn namespaces(cluster: &Cluster, node: usize) -> BTreeSet<String> {
    let listed = cluster.cli(node, &["namespace", "list", "-o", "json"]).await;
    let rows = listed.expect_code(0).json();
    let rows = rows.as_array().cloned().unwrap_or_default();
    rows.iter().filter_map(|row| Some(row["name"].as_str()?.to_owned())).collect()
}

async fn lists_all(cluster: &Cluster, node: usize, names: &BTreeSet<String>) {
    let there = async || {
        let found = namespaces(cluster, node).await;
        if names.is_subset(&found) { Ok(()) } else { Err(format!("{found:?}")) }
    };
    cluster.eventually("all acknowledged namespaces are listed", TIMEOUT, there).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_quorum_rejects_changes_but_not_messages() {
    let (options, dir) = three_nodes(Order::Reversed, true);
    let cluster = Cluster::start(3, options).await;
    let (_, leader) = one_group(&cluster, &[0, 1, 2]).await;
    create(&cluster, 0, "before").await;
    // The remaining node is a follower, so it must detect the loss by itself.
    let remaining = cluster.names().iter().position(|name| **name != leader).unwrap();
    lists_all(&cluster, remaining, &["before".to_owned()].into()).await;
    let others: Vec<usize> = (0..3).filter(|node| *node != remaining).collect();
    for node in &others {
        cluster.kill9(*node);
    }
    let lost_quorum = async || match group_and_leader(&cluster, remaining).await {
        Err(_) => Ok(()),
        Ok(_) => Err("the node still has a quorum".to_owned()),
    };
    cluster.eventually("the node detects the lost quorum", TIMEOUT, lost_quorum).await;

    let mut client = cluster.client(remaining, "client").await;
    client.subscribe(&["room"], &[]).await.unwrap();
    client.publish("room").await.unwrap();
    let _ = client.message().await.unwrap();
    let refused =
        cluster.cli(remaining, &["namespace", "create", "meanwhile"]).await.expect_code(1);
    assert!(refused.stderr.contains("quorum"), "{refused:?}");
    assert!(
        namespaces(&cluster, remaining).await.contains("before"),
        "local state can't be read without a quorum"
    );
    let backup = format!("control backup -q {}/backup", dir.path().display());
    let reads =
        ["namespace list", "namespace show before", "key list", "lease list", "control audit"];
    let is_outdated = async || match cluster.status(remaining).await.0["control"]["fresh"].as_bool()
    {
        Some(false) => Ok(()),
        fresh => Err(format!("{fresh:?}")),
    };
    cluster.eventually("the copy is outdated", TIMEOUT, is_outdated).await;
    for read in reads.into_iter().chain([&*backup]) {
        let ran = cluster.cli(remaining, &Vec::from_iter(read.split(' '))).await.expect_code(0);
        assert!(ran.stderr.contains("warning: this"), "{read}: {ran:?}");
    }

    for node in &others {
        cluster.restart(*node);
    }
    one_group(&cluster, &[0, 1, 2]).await;
    create(&cluster, remaining, "after").await;
    let all = ["before", "after"].map(str::to_owned).into();
    join_all((0..3).map(|node| lists_all(&cluster, node, &all))).await;
    let has_no_warning = async || {
        let ran = cluster.cli(remaining, &["key", "list"]).await;
        if ran.stderr.contains("warning") { Err(ran.stderr) } else { Ok(()) }
    };
    cluster.eventually("the copy is fresh again", TIMEOUT, has_no_warning).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_changes_survive_kill_of_all_nodes() {
    let (options, _dir) = three_nodes(Order::MiddleFirst, true);
    let cluster = Cluster::start(3, options).await;
    let (group, _) = one_group(&cluster, &[0, 1, 2]).await;
    let names: BTreeSet<String> = (0..9).map(|number| format!("n{number}")).collect();
    join_all(names.iter().enumerate().map(|(at, name)| create(&cluster, at % 3, name))).await;
    for node in 0..3 {
        cluster.kill9(node);
    }
    for node in [1, 0, 2] {
        cluster.restart(node);
    }
    assert_eq!(one_group(&cluster, &[0, 1, 2]).await.0, group);
    join_all((0..3).map(|node| lists_all(&cluster, node, &names))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn state_in_memory_survives_rolling_restart() {
    let (options, _dir) = three_nodes(Order::Given, false);
    let cluster = Cluster::start(3, options).await;
    let (group, _) = one_group(&cluster, &[0, 1, 2]).await;
    create(&cluster, 2, "kept").await;
    for node in 0..3 {
        let drained = cluster.cli(node, &["drain", "--self", "--wait"]).await;
        let _ = drained.expect_code(0);
        cluster.node(node).exit(TIMEOUT).await.unwrap();
        cluster.restart(node);
        let votes = async || {
            let (now, _) = group_and_leader(&cluster, node).await?;
            let role = cluster.status(node).await.0["control"]["role"].clone();
            let is_voter = now == group && ["voter", "leader"].iter().any(|votes| role == **votes);
            is_voter.then_some(()).ok_or_else(|| format!("{role} in {now}"))
        };
        cluster.eventually("the node votes again", TIMEOUT, votes).await;
    }
    lists_all(&cluster, 0, &["kept".to_owned()].into()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn remaining_node_recovers_lost_majority() {
    let (options, dir) = three_nodes(Order::Given, true);
    let cluster = Cluster::start(3, options).await;
    let (group, _) = one_group(&cluster, &[0, 1, 2]).await;
    create(&cluster, 0, "kept").await;
    let kept: BTreeSet<String> = ["kept".to_owned()].into();
    lists_all(&cluster, 2, &kept).await;
    let refused = cluster.cli(2, &["control", "init", "--from-copy", "--yes"]).await;
    assert_ne!(refused.code, 0, "recovery must fail while there is a quorum: {refused:?}");
    for node in [0, 1] {
        cluster.kill9(node);
        std::fs::remove_dir_all(dir.path().join(cluster.names()[node])).unwrap();
    }
    let recovered = async || {
        let output = cluster.cli(2, &["control", "init", "--from-copy", "--yes"]).await;
        if output.code == 0 { Ok(()) } else { Err(output.stderr) }
    };
    cluster.eventually("the remaining node recovers the group", TIMEOUT, recovered).await;
    for node in [0, 1] {
        cluster.restart(node);
    }
    assert_ne!(one_group(&cluster, &[0, 1, 2]).await.0, group);
    join_all((0..3).map(|node| lists_all(&cluster, node, &kept))).await;
}

/// Returns the names of the voters, as a node reports them.
async fn voters(cluster: &Cluster, node: usize) -> Result<BTreeSet<String>, String> {
    let listed = cluster.cli(node, &["control", "status", "-o", "json"]).await;
    if listed.code != 0 {
        return Err(listed.stderr);
    }
    let votes = |row: &serde_json::Value| row["role"] == "leader" || row["role"] == "voter";
    let status = listed.json();
    let members = status["members"].as_array().cloned().unwrap_or_default();
    let voters = members.iter().filter(|row| votes(row));
    Ok(voters.filter_map(|row| Some(row["node"].as_str()?.to_owned())).collect())
}

async fn wait_for_voters(cluster: &Cluster, expected: [&str; 3]) {
    let expected: BTreeSet<String> = expected.map(str::to_owned).into();
    let voters_match = async || match voters(cluster, 0).await? {
        voters if voters == expected => Ok(()),
        voters => Err(format!("the voters are {voters:?}")),
    };
    cluster.eventually("the voters have changed", TIMEOUT, voters_match).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replaced_nodes_keep_the_quorum() {
    let (options, _dir) = three_nodes(Order::Given, false);
    let mut cluster = Cluster::start(3, options).await;
    one_group(&cluster, &[0, 1, 2]).await;
    for (dead, expected) in [(2, ["a", "b", "d"]), (1, ["a", "d", "e"])] {
        cluster.kill9(dead);
        cluster.add(&Options::with_flags(&["--expect=3"]));
        wait_for_voters(&cluster, expected).await;
        create(&cluster, 0, &format!("without-{dead}")).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn returning_voter_becomes_learner_then_voter() {
    let (options, dir) = three_nodes(Order::Given, true);
    let mut cluster = Cluster::start(3, options).await;
    one_group(&cluster, &[0, 1, 2]).await;
    cluster.kill9(2);
    let data = format!("--data-dir={}", dir.path().join("d").display());
    cluster.add(&Options::with_flags(&["--expect=3", &data]));
    wait_for_voters(&cluster, ["a", "b", "d"]).await;
    cluster.restart(2);
    let learns = async || {
        let status = cluster.node(2).status().await.map_err(|error| format!("{error:#}"))?;
        let role = &status.0["control"]["role"];
        if *role == "learner" { Ok(()) } else { Err(role.to_string()) }
    };
    cluster.eventually("the node is a learner", TIMEOUT, learns).await;
    cluster.kill9(1);
    wait_for_voters(&cluster, ["a", "c", "d"]).await;
    create(&cluster, 2, "after").await;
}

/// Drains a node. It must not wait in vain for a change of the voters.
async fn drain(cluster: &Cluster, node: usize) {
    let _ = cluster.cli(node, &["drain", "--self", "--wait"]).await.expect_code(0);
    cluster.node(node).exit(TIMEOUT).await.unwrap();
    assert!(!cluster.node(node).log_text().contains("taken over the Raft vote in time"));
}

/// Waits until these nodes have one of them as their leader. Returns the leader.
async fn leader_among(cluster: &Cluster, nodes: &[usize]) -> usize {
    let is_among = async || {
        let (_, leader) = one_group(cluster, nodes).await;
        nodes.iter().copied().find(|node| cluster.names()[*node] == leader).ok_or(leader)
    };
    cluster.eventually("a running node leads", TIMEOUT, is_among).await.0
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_voter_replaces_a_dead_one() {
    let (options, _dir) = three_nodes(Order::Given, true);
    let cluster = Cluster::start(3, options).await;
    one_group(&cluster, &[0, 1, 2]).await;
    drain(&cluster, 2).await;
    let leader = leader_among(&cluster, &[0, 1]).await;
    // The first rule needs a new format, which the absent voter reads.
    create(&cluster, leader, "before").await;
    let rule = ["namespace", "rule", "before", "room:*", "--join", "off"];
    let output = cluster.cli(leader, &rule).await;
    assert!(!output.stderr.contains("earlier version"), "{output:?}");
    cluster.kill9(leader);
    cluster.restart(2);
    leader_among(&cluster, &[1 - leader, 2]).await;
    create(&cluster, 2, "after").await;
}

async fn shrink(from: usize, to: usize) {
    let (options, _dir) = nodes(from, Order::Given, true);
    let cluster = Cluster::start(from, options).await;
    let mut running: Vec<usize> = (0..from).collect();
    one_group(&cluster, &running).await;
    while running.len() > to {
        drain(&cluster, running.remove(0)).await;
        leader_among(&cluster, &running).await;
        create(&cluster, from - 1, &format!("with-{}", running.len())).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_shrink_to_one() {
    shrink(3, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_that_stop_together_keep_the_quorum() {
    let (options, _dir) = nodes(5, Order::Given, true);
    let cluster = Cluster::start(5, options).await;
    let stays = (leader_among(&cluster, &[0, 1, 2, 3, 4]).await + 1) % 5;
    join_all((0..5).filter(|node| *node != stays).map(|node| drain(&cluster, node))).await;
    leader_among(&cluster, &[stays]).await;
    create(&cluster, stays, "after").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn five_nodes_shrink_to_two() {
    shrink(5, 2).await;
}
