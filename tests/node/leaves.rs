//! Tests of the `leave` calls that handlers receive.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster_tests::browser::Browser;
use cluster_tests::in_process::Cluster;
use cluster_tests::wait::{eventually, until, within};
use serde_json::{Value, json};
use waxwing_config::Config;
use waxwing_node::NodeHandle;
use waxwing_rights::AccessPolicy;
use waxwing_rights::development::HANDLER_SECRET;
use waxwing_rights::key::{KeyHash, RANDOM_LEN, generate};

use crate::backend::Backend;
use crate::web::{self, token};

/// A handler that accepts every client.
fn backend() -> Backend {
    Backend::start(|_| async { (200, json!({})) })
}

async fn start(names: &[&str], backend: &Backend, linger: Duration) -> Cluster {
    let change = |config: &mut Config| {
        backend.use_in(config);
        config.limits.linger = linger;
    };
    Cluster::start_with(names, change).await
}

/// A page of this user that has joined the room. Each call continues the user's last page.
async fn page(node: &NodeHandle, user: &str) -> Browser {
    let query = format!("{}&tab=the-secret-of-the-tab-of-{user}", token(user));
    let mut page = Browser::connect(node, &query).await;
    page.join("room").await;
    page
}

/// Waits until all nodes know of all joins.
async fn all_known(cluster: &Cluster) {
    cluster.eventually("all nodes know who is here", |node| node.replicator().behind() == 0).await;
}

/// Waits for a `leave` of each of these users. Fails if other users have left, or if the calls of
/// one user have different ids.
async fn only_these_leave(backend: &Backend, users: &[&str]) {
    let left = || {
        let mut left: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for call in backend.calls("leave") {
            let text = |member: &str| call[member].as_str().unwrap().to_owned();
            left.entry(text("user")).or_default().insert(text("id"));
        }
        left
    };
    let left = eventually(&format!("all of {users:?} leave"), async || match left() {
        left if users.iter().all(|user| left.contains_key(*user)) => Ok(left),
        left => Err(format!("{left:?}")),
    })
    .await;
    assert!(left.keys().all(|user| users.contains(&&**user)), "only {users:?} left: {left:?}");
    assert!(left.values().all(|ids| ids.len() == 1), "one call for each: {left:?}");
}

/// The member `returns` of each join of this user.
fn returns(backend: &Backend, user: &str) -> Vec<Value> {
    let joins = backend.calls("join").into_iter().filter(|call| call["user"] == user);
    joins.map(|call| call["returns"].clone()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lost_client_leaves_after_its_linger() {
    let (backend, linger) = (backend(), Duration::from_secs(1));
    let cluster = start(&["a"], &backend, linger).await;
    let a = cluster.node("a");
    let ann = page(&a, "ann").await;
    let lost = a.clock().now();
    drop(ann);
    let leave = backend.until("leave", 1).await.remove(0);
    assert!(a.clock().now() - lost >= linger);
    let join = &backend.calls("join")[0];
    for member in ["namespace", "topic", "client", "epoch", "user"] {
        assert_eq!(leave[member], join[member], "{member}");
    }
    assert_ne!(leave["id"], join["id"]);
    // The handler may have received the `leave`, so `returns` is false.
    let _ann = page(&a, "ann").await;
    assert_eq!(returns(&backend, "ann"), [false, false]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_that_changes_node_causes_no_leave() {
    let backend = backend();
    let cluster = start(&["a", "b"], &backend, Duration::from_secs(3)).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let (ann, bob) = (page(&a, "ann").await, page(&a, "bob").await);
    all_known(&cluster).await;
    drop(ann);
    let _ann = page(&b, "ann").await;
    assert_eq!(returns(&backend, "ann"), [false, true]);
    // The linger of ann would end before that of bob.
    drop(bob);
    only_these_leave(&backend, &["bob"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn survivors_report_clients_of_killed_node() {
    let backend = backend();
    let mut cluster = start(&["a", "b", "c"], &backend, Duration::from_secs(6)).await;
    let users = ["ann", "bob", "cat", "dan", "eve", "fay"];
    let mut pages = Vec::new();
    for user in users {
        pages.push(page(&cluster.node("a"), user).await);
    }
    all_known(&cluster).await;
    cluster.kill("a").await;
    drop(pages);
    let (back, gone) = users.split_at(2);
    let mut pages = Vec::new();
    for (user, node) in back.iter().zip(["b", "c"]) {
        pages.push(page(&cluster.node(node), user).await);
        assert_eq!(returns(&backend, user), [false, true], "{user}");
    }
    only_these_leave(&backend, gone).await;
    // Confirmed calls are not repeated. A client that has returned can still leave.
    let count = backend.calls("leave").len();
    pages[0].send(json!(["1", "2", "room", "phx_leave", {}]).to_string()).await;
    backend.until("leave", count + 1).await;
    only_these_leave(&backend, &[&["ann"][..], gone].concat()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_of_drained_node_leave_unless_they_return() {
    let backend = backend();
    let mut cluster = start(&["a", "b"], &backend, Duration::from_secs(5)).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let (mut ann, bob) = (page(&a, "ann").await, page(&a, "bob").await);
    all_known(&cluster).await;
    let draining = cluster.take("a");
    let moves = async {
        ann.closed().await;
        page(&b, "ann").await
    };
    let drain = within("the node drains", a.drain(Duration::from_secs(4)));
    let (_ann, ()) = tokio::join!(moves, drain);
    within("the node stops", a.ended()).await;
    drop((draining, bob));
    assert_eq!(returns(&backend, "ann"), [false, true]);
    only_these_leave(&backend, &["bob"]).await;
}

/// A linger that no test waits for.
const LONG: Duration = Duration::from_secs(600);
const GRACE: Duration = Duration::from_secs(20);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cluster_that_stops_sends_all_leaves() {
    for names in [&["a"][..], &["a", "b"]] {
        let backend = backend();
        let cluster = start(names, &backend, LONG).await;
        let nodes: Vec<NodeHandle> = names.iter().map(|name| cluster.node(name)).collect();
        drop(page(&nodes[0], "ann").await);
        let _bob = page(nodes.last().unwrap(), "bob").await;
        let drains = futures_util::future::join_all(nodes.iter().map(|node| node.drain(GRACE)));
        within("the nodes drain", drains).await;
        only_these_leave(&backend, &["ann", "bob"]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn last_node_sends_leaves_of_earlier_ones() {
    let backend = backend();
    let mut cluster = start(&["a", "b", "c"], &backend, LONG).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    drop(page(&a, "ann").await);
    let _cat = page(&cluster.node("c"), "cat").await;
    all_known(&cluster).await;
    let _drained = cluster.take("a");
    within("a drains", a.drain(GRACE)).await;
    cluster.kill("c").await;
    cluster.converged(&["b"]).await;
    assert_eq!(backend.calls("leave"), [] as [Value; 0], "the clients can still return to b");
    within("b drains", b.drain(GRACE)).await;
    only_these_leave(&backend, &["ann", "cat"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leave_waits_for_handler_that_is_down() {
    let backend = backend();
    let mut cluster = start(&["a", "b"], &backend, Duration::from_millis(100)).await;
    let ann = page(&cluster.node("a"), "ann").await;
    all_known(&cluster).await;
    let address = backend.address();
    drop(backend);
    cluster.kill("a").await;
    drop(ann);
    let leaves_waiting = |node: &NodeHandle| node.status().report().handlers.leaves_waiting;
    cluster.eventually("the call waits", |node| leaves_waiting(node) == 1).await;
    let backend = Backend::start_at(address, |_| async { (200, json!({})) }).await;
    only_these_leave(&backend, &["ann"]).await;
    cluster.eventually("the call is confirmed", |node| leaves_waiting(node) == 0).await;
}

/// A node that has just started can notice a dead node before it has the rules of the cluster.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leave_waits_for_the_rule_with_its_handler() {
    let backend = backend();
    let (id, key) = generate(&[7; RANDOM_LEN]);
    let hash = KeyHash::of(key.as_bytes());
    let access = |handler: &str| {
        let file = format!(
            "[[key]]\nid = \"{id}\"\nnamespace = \"default\"\nhash = \"{hash}\"\nsubscribe = [\"*\"]\n\
            [[namespace]]\nname = \"default\"\n[[namespace.rule]]\npattern = \"*\"\njoin = \"handler\"\n{handler}"
        );
        Arc::new(AccessPolicy::parse(&file, &|_, _| Ok(HANDLER_SECRET.to_owned())).unwrap())
    };
    let url = format!("http://{}/waxwing", backend.address());
    let complete = access(&format!("handler = {{ url = \"{url}\", secret_file = \"secret\" }}\n"));
    let node = web::start(|config| config.security.access = Some(complete.clone())).await;
    let mut page = Browser::connect(&node, &format!("token={key}")).await;
    page.join("room").await;

    node.broker().set_access(&access(""));
    page.send(json!(["1", "2", "room", "phx_leave", {}]).to_string()).await;
    until("the call waits", async || node.status().report().handlers.leaves_waiting > 0).await;
    node.broker().set_access(&complete);
    backend.until("leave", 1).await;
}
