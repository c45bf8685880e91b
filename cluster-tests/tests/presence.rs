//! Presence on all nodes, while nodes are killed, suspended, restarted and disconnected.
//!
//! The tests record the measured times. The limits in assertions are higher than the design's
//! figures, because debug builds share two cores with other tests.

mod convergence;
mod failures;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster_tests::check::presence::{self as check, List, Name};
use cluster_tests::cluster::Cluster;
use cluster_tests::watching::{Watcher, options};
use waxwing_client::{Client, Track};
use waxwing_runtime::supervise::Task;

const TOPIC: &str = "room:1";

fn key(prefix: &str, number: usize) -> String {
    format!("{prefix}{number:04}")
}

fn name(key: &str) -> Name {
    (key.to_owned(), "1".to_owned())
}

fn names(prefix: &str, count: usize) -> BTreeSet<Name> {
    (0..count).map(|number| name(&key(prefix, number))).collect()
}

/// Connects a `waxwing_client` that tracks `count` presences.
async fn tracker(cluster: &Cluster, node: usize, prefix: &str, count: usize) -> Client {
    let (client, mut events) = Client::connect(options(cluster, node)).await.unwrap();
    let task = Task::Client(prefix.to_owned());
    cluster.supervisor().spawn(task, async move { while events.next().await.is_some() {} });
    let track = |number| Track::new(TOPIC, key(prefix, number)).id("1").meta("{}");
    for answer in client.track_all((0..count).map(track).collect()).await.unwrap() {
        answer.unwrap();
    }
    client
}

async fn watchers(cluster: &Cluster, on: &[usize]) -> Vec<Watcher> {
    let mut all = Vec::new();
    for node in on {
        all.push(Watcher::start(cluster, *node, TOPIC).await);
    }
    all
}

/// Waits until the lists of all watchers are as wanted. Returns the time that took.
async fn eventually_lists(
    cluster: &Cluster,
    what: &str,
    within: Duration,
    watchers: &[Watcher],
    wanted: impl Fn(&List) -> Result<(), String>,
) -> Duration {
    let all = async || {
        for watcher in watchers {
            wanted(&watcher.list()).map_err(|why| format!("{}: {why}", watcher.name))?;
        }
        Ok(())
    };
    cluster.eventually(what, within, all).await.1
}

fn has(count: usize) -> impl Fn(&List) -> Result<(), String> {
    move |list| {
        if list.len() == count { Ok(()) } else { Err(format!("{} of {count}", list.len())) }
    }
}

/// Returns the presences that a node lists: ids and references by key.
async fn listed(cluster: &Cluster, node: usize) -> BTreeMap<String, Vec<(String, String)>> {
    let args = ["presence", "list", TOPIC, "--limit", "100000", "-o", "json"];
    let answer = cluster.cli(node, &args).await.expect_code(0).json();
    let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
    let rows = answer["keys"].as_array().cloned().unwrap_or_default();
    let each = rows.iter().map(|row| {
        let metas = row["metas"].as_array().cloned().unwrap_or_default();
        (
            text(&row["key"]),
            metas.iter().map(|meta| (text(&meta["id"]), text(&meta["ref"]))).collect(),
        )
    });
    each.collect()
}

#[track_caller]
fn expect_no_errors(watchers: &[Watcher], check_watcher: impl Fn(&Watcher) -> Vec<String>) {
    for watcher in watchers {
        let errors = check_watcher(watcher);
        let shown = errors.len().min(10);
        assert!(
            errors.is_empty(),
            "{}: {} errors: {:#?}",
            watcher.name,
            errors.len(),
            &errors[..shown]
        );
    }
}

fn sequence_errors(watcher: &Watcher) -> Vec<String> {
    check::sequence_errors(&watcher.history())
}
