//! Tests of presences while nodes are killed, suspended and restarted.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_tests::check::presence::{self as check, Name};
use cluster_tests::client::{Client as RawClient, TIMEOUT};
use cluster_tests::cluster::{Cluster, Options};
use cluster_tests::figures;
use cluster_tests::wait;
use cluster_tests::watching::Watcher;
use nix::sys::signal::Signal;
use waxwing_base::types::Time;
use waxwing_client::{PresenceEntry, PresenceEvent};
use waxwing_proto::v1;
use waxwing_proto::v1::request::Kind as RequestKind;

use super::{
    TOPIC, eventually_lists, expect_no_errors, has, key, listed, names, sequence_errors, tracker,
    watchers,
};

/// Connects a client that tracks `count` presences and never reconnects.
async fn tracker_without_reconnect(
    cluster: &Cluster,
    node: usize,
    prefix: &str,
    count: usize,
    linger: Duration,
) -> RawClient {
    let address = cluster.node(node).ports.grpc.to_string();
    let hello = v1::Hello { linger: linger.try_into().ok(), ..v1::Hello::default() };
    let mut client =
        RawClient::attach(&address, prefix, 0, hello, cluster.recorder()).await.unwrap();
    // The node reports tracks that arrive together in few events, which the checkers replay faster.
    let mut requests = Vec::new();
    for number in 0..count {
        let track = v1::TrackRequest {
            topic: TOPIC.to_owned(),
            key: key(prefix, number),
            id: "1".to_owned(),
            revision: 1,
            ..v1::TrackRequest::default()
        };
        requests.push(client.send(RequestKind::Track(track)).await.unwrap());
    }
    for request in requests {
        assert_eq!(client.reply(request).await.unwrap().error, None);
    }
    client
}

/// Number of sessions in the test of a rolling restart. `PRESENCE_SESSIONS` sets it for longer
/// runs.
fn sessions() -> usize {
    let wanted = std::env::var("PRESENCE_SESSIONS").ok();
    wanted.and_then(|wanted| wanted.parse().ok()).unwrap_or(24)
}

/// Kills node a together with the clients of its presences.
async fn kill9(linger: Duration, figure: &str) {
    const COUNT: usize = 1_000;
    let most = wait::TIMEOUT;
    // The presences stay for minutes if a node applies its default instead of the client's linger.
    let cluster = Cluster::start(3, Options::with_flags(&["--presence-linger", "5m"])).await;
    let watchers = watchers(&cluster, &[1, 2]).await;
    let _living = tracker(&cluster, 1, "lives", 20).await;
    let dying = tracker_without_reconnect(&cluster, 0, "dies", COUNT, linger).await;
    eventually_lists(
        &cluster,
        "all watchers see all presences",
        TIMEOUT,
        &watchers,
        has(COUNT + 20),
    )
    .await;

    let killed = cluster.clock().now();
    cluster.kill9(0);
    let took = eventually_lists(
        &cluster,
        "the presences of dead clients have left",
        most,
        &watchers,
        has(20),
    )
    .await;
    figures::record_time(figure, took);
    drop(dying);
    let dead: BTreeMap<Name, Time> =
        names("dies", COUNT).into_iter().map(|name| (name, killed)).collect();
    // The presences must not return with the node.
    cluster.restart(0);
    cluster.eventually_all_see("the restarted node is ready", TIMEOUT * 3, &["a", "b", "c"]).await;
    let there = async || {
        let count = listed(&cluster, 0).await.len();
        (count == 20).then_some(()).ok_or_else(|| format!("{count} of 20"))
    };
    cluster.eventually("the restarted node lists only living clients", TIMEOUT, there).await;
    expect_no_errors(&watchers, sequence_errors);
    expect_no_errors(&watchers, |watcher| {
        check::one_leave_each(&watcher.history(), &names("dies", COUNT), killed)
    });
    expect_no_errors(&watchers, |watcher| check::no_ghosts(&watcher.history(), &dead, most));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_clients_leave_once_without_linger() {
    kill9(Duration::ZERO, "presence.kill9.linger_0").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_clients_leave_once_after_linger() {
    kill9(Duration::from_secs(5), "presence.kill9.linger_5s").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_of_killed_node_return_unnoticed() {
    let cluster = Cluster::start(3, Options::default()).await;
    let watchers = watchers(&cluster, &[1, 2]).await;
    let mut clients = Vec::new();
    for number in 0..10 {
        clients.push(tracker(&cluster, 0, &format!("c{number}-"), 20).await);
    }
    eventually_lists(&cluster, "all watchers see all presences", TIMEOUT, &watchers, has(200))
        .await;
    let killed = cluster.clock().now();
    cluster.kill9(0);
    let back = async || {
        let lost = clients.iter().filter(|client| client.node().is_none()).count();
        (lost == 0).then_some(()).ok_or_else(|| format!("{lost} clients are not attached"))
    };
    cluster.eventually("all clients are attached again", TIMEOUT, back).await;
    // Wait until all lingers and detection times have passed.
    let late = async || {
        let past = cluster.clock().now().since(killed);
        (past > Duration::from_secs(9)).then_some(()).ok_or_else(|| format!("{past:?}"))
    };
    cluster.eventually("all lingers have passed", TIMEOUT * 2, late).await;
    eventually_lists(&cluster, "all presences are listed", TIMEOUT, &watchers, has(200)).await;
    expect_no_errors(&watchers, sequence_errors);
    expect_no_errors(&watchers, |watcher| {
        let history = watcher.history();
        let since: Vec<_> = history
            .iter()
            .position(|record| record.at >= killed)
            .map_or_else(Vec::new, |from| history[from..].to_vec());
        since.iter().map(|record| format!("unexpected event: {record:?}")).collect()
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rolling_restart_is_invisible_to_watchers() {
    let clients_wanted = sessions();
    let cluster = Cluster::start(3, Options::default()).await;
    let mut clients = Vec::new();
    for number in 0..clients_wanted {
        clients.push(tracker(&cluster, number % 3, &format!("c{number:02}-"), 2).await);
    }
    let watchers = watchers(&cluster, &[0, 1, 2]).await;
    eventually_lists(
        &cluster,
        "all watchers see all presences",
        TIMEOUT,
        &watchers,
        has(2 * clients_wanted),
    )
    .await;
    for node in 0..3 {
        cluster.node(node).signal(Signal::SIGTERM);
        let (status, _) = cluster.node(node).exit(Duration::from_secs(40)).await.unwrap();
        assert_eq!(status.code(), Some(0), "{status}");
        cluster.restart(node);
        let all = ["a", "b", "c"];
        cluster.eventually_all_see("the restarted node is ready", TIMEOUT * 3, &all).await;
    }
    let there = async || {
        let lost = clients.iter().filter(|client| client.node().is_none()).count();
        (lost == 0).then_some(()).ok_or_else(|| format!("{lost} clients are not attached"))
    };
    cluster.eventually("all clients are attached", TIMEOUT, there).await;
    eventually_lists(
        &cluster,
        "all presences are listed",
        TIMEOUT,
        &watchers,
        has(2 * clients_wanted),
    )
    .await;
    for node in 0..3 {
        assert_eq!(listed(&cluster, node).await.len(), 2 * clients_wanted, "node {node}");
    }
    expect_no_errors(&watchers, sequence_errors);
    expect_no_errors(&watchers, |watcher| {
        check::unexpected_changes(&from_full(watcher, 2 * clients_wanted))
    });
}

/// Returns the records since the list was first complete. A snapshot replaces the earlier ones.
fn from_full(watcher: &Watcher, count: usize) -> Vec<check::WatchRecord> {
    let history = watcher.history();
    let full = (1..=history.len()).find(|upto| check::list(&history[..*upto]).len() == count);
    let full = full.expect("the list was complete at some time");
    let joins = check::list(&history[..full])
        .into_iter()
        .map(|((key, id), reference)| PresenceEntry { key, id, reference, ..Default::default() });
    let snapshot = PresenceEvent { snapshot: true, joins: joins.collect(), ..Default::default() };
    let at = history[full - 1].at;
    let first = check::WatchRecord { at, event: check::WatchEvent::Presence(snapshot) };
    std::iter::once(first).chain(history[full..].iter().cloned()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn suspended_node_leaves_no_ghosts() {
    let cluster = Cluster::start(3, Options::default()).await;
    let watchers = watchers(&cluster, &[0, 2]).await;
    let _living = tracker(&cluster, 0, "lives", 20).await;
    let stopped = tracker_without_reconnect(&cluster, 1, "stops", 20, Duration::from_secs(2)).await;
    eventually_lists(&cluster, "all watchers see all presences", TIMEOUT, &watchers, has(40)).await;
    cluster.sigstop(1);
    let gone = Duration::from_secs(20);
    let took = eventually_lists(
        &cluster,
        "the presences of the suspended node have left",
        gone,
        &watchers,
        has(20),
    )
    .await;
    // Keep the node suspended for ten seconds in total.
    let until = cluster.clock().now() + Duration::from_secs(10).saturating_sub(took);
    let late =
        async || (cluster.clock().now() >= until).then_some(()).ok_or_else(|| "not yet".to_owned());
    cluster.eventually("ten seconds have passed", TIMEOUT * 2, late).await;
    cluster.sigcont(1);
    // The client was attached all the time, so its presences return.
    eventually_lists(&cluster, "the presences have returned", TIMEOUT * 2, &watchers, has(40))
        .await;
    drop(stopped);
    eventually_lists(&cluster, "the presences have left", TIMEOUT * 2, &watchers, has(20)).await;
    for node in 0..3 {
        let same = async || {
            let count = listed(&cluster, node).await.len();
            (count == 20).then_some(()).ok_or_else(|| format!("{count} of 20"))
        };
        cluster.eventually("every node lists 20 presences", TIMEOUT, same).await;
    }
    expect_no_errors(&watchers, sequence_errors);
    expect_no_errors(&watchers, |watcher| {
        check::no_false_leaves(&watcher.history(), &names("lives", 20))
    });
}
