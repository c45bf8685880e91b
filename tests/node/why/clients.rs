//! Troubles of a client: its topic, its token, its namespace and its speed.

use cluster_tests::browser::Browser;
use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::Session;
use cluster_tests::in_process::{Cluster, connect, options, publish};
use cluster_tests::wait::within;
use serde_json::json;
use waxwing_base::types::Namespace;
use waxwing_broker::View;
use waxwing_client::{Client, Events, Options};
use waxwing_node::telemetry::LogLevel;
use waxwing_node::{Environment, Node, NodeHandle};
use waxwing_proto::v1;
use waxwing_runtime::supervise::Clock;

use super::{all_name, ask, start_with_tokens};
use crate::backend::Backend;
use crate::rights::tokens::{self, now_s, with_claims};
use crate::web::token;

async fn open(node: &NodeHandle, token: &str) -> Session {
    let client = Caller::with_key(token);
    Session::open(&client, node, v1::Hello::default()).await.expect("the node accepts the token")
}

/// Connects a client that takes few events before its program reads them.
async fn connect_with_small_inbox(node: &NodeHandle, key: String) -> (Client, Events) {
    connect(Options { key: Some(key), inbox_bytes: 10_000, ..options(node) }).await
}

async fn is_refused(node: &NodeHandle, token: &str) -> bool {
    let client = Caller::with_key(token);
    Session::open(&client, node, v1::Hello::default()).await.is_err()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_topic_and_missing_right_are_named() {
    let cluster = start_with_tokens(&["a", "b"]).await;
    let nodes = [cluster.node("a"), cluster.node("b")];
    let token = with_claims(|it| it.rights.subscribe = vec!["room*".to_owned()]);
    let mut alice = open(&nodes[1], &token).await;
    alice.run(Action::Subscribe("rooms:7")).await.unwrap();
    let text = "alice is connected, but joined `rooms:7`, not `room:7`.";
    // People also name the topic first.
    for question in [("alice", "room:7"), ("room:7", "alice")] {
        all_name(&nodes, question, "other_topic", text).await;
    }
    assert!(alice.run(Action::Subscribe("lobby")).await.is_err());
    let text = "alice is connected, but `lobby` was refused once: its token allows `room*`.";
    all_name(&nodes, ("alice", "lobby"), "right", text).await;
    all_name(&nodes, ("alice", "rooms:7"), "no_messages", "alice receives `rooms:7`").await;

    let other = View::Namespace(Namespace::parse("acme-2").unwrap());
    let answer = ask(&nodes[0], "alice", "lobby", &other).await;
    assert_eq!((&*answer.cause.code, answer.total), ("not_connected", 0));
    assert!(answer.clients.is_empty() && answer.refused.is_empty(), "{answer:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn expired_token_is_named_until_client_returns() {
    let cluster = start_with_tokens(&["a", "b"]).await;
    let nodes = [cluster.node("a"), cluster.node("b")];
    assert!(is_refused(&nodes[1], &with_claims(|it| it.exp = now_s() - 180)).await);
    let text = "alice can't connect: its token expired 3 minutes ago.";
    all_name(&nodes, ("alice", "room:1"), "expired", text).await;
    let mut alice = open(&nodes[0], &with_claims(|_| ())).await;
    alice.run(Action::Subscribe("room:1")).await.unwrap();
    all_name(&nodes, ("alice", "room:1"), "no_messages", "alice receives").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_namespace_is_named() {
    let cluster = start_with_tokens(&["a", "b"]).await;
    let nodes = [cluster.node("a"), cluster.node("b")];
    let mut alice = open(&nodes[0], &with_claims(|_| ())).await;
    let of_bob = with_claims(|it| {
        (it.sub, it.namespace) = ("bob".to_owned(), Some("acme-2".to_owned()));
    });
    let mut bob = open(&nodes[1], &of_bob).await;
    for client in [&mut alice, &mut bob] {
        client.run(Action::Subscribe("room:7")).await.unwrap();
    }
    let text = "the subscribers of `room:7` are in `acme-2`";
    all_name(&nodes, ("alice", "room:7"), "namespace", text).await;
}

/// The clock of `b` is 20 s ahead, so it refuses a token that `a` accepts.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_clock_is_named() {
    let cluster = start_with_tokens(&["a"]).await;
    let mut config = tokens::keys().config("b");
    config.cluster.seeds = vec![cluster.node("a").bound().peer.to_string()];
    let clock = Clock::at(Clock::new().unix_ms() + 20_000);
    let environment = Environment { clock, ..Environment::of_host() };
    let b = Node::start_in(config, LogLevel::detached(), environment).await.unwrap();
    cluster.converged(&["a", "b"]).await;
    let nodes = [cluster.node("a"), b.handle()];
    assert!(is_refused(&nodes[1], &with_claims(|it| it.exp = now_s() + 10)).await);
    all_name(&nodes, ("alice", ""), "clock", "b refuses the token of alice").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_client_is_named() {
    let mut keys = tokens::keys();
    let backend = keys.add("acme-1", "publish = [\"*\"]");
    let access = keys.access();
    let cluster = Cluster::start_with(&["a", "b"], |config| {
        config.security.access = Some(access.clone());
        config.limits.mailbox = 64 << 10;
    });
    let cluster = cluster.await;
    let nodes = [cluster.node("a"), cluster.node("b")];
    // The program never reads its events.
    let (alice, _events) = connect_with_small_inbox(&nodes[1], with_claims(|_| ())).await;
    within("a subscribe is answered", alice.subscribe(["room:7"], [""; 0])).await.unwrap();
    let (publisher, _) = connect_with_small_inbox(&nodes[0], backend).await;
    // More than all buffers on the way to the client.
    let text = "x".repeat(32 << 10);
    for _ in 0..300 {
        publish(&publisher, "room:7", &text).await;
    }
    all_name(&nodes, ("alice", "room:7"), "slow", "alice reads too slowly: ").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn handler_that_is_down_is_named() {
    let backend = Backend::start(|_| async { (200, json!({})) });
    let cluster = Cluster::start_with(&["a", "b"], |config| backend.use_in(config)).await;
    let nodes = [cluster.node("a"), cluster.node("b")];
    let url = format!("The handler http://{}/waxwing failed once, so ann", backend.address());
    drop(backend);
    let mut page = Browser::connect(&nodes[1], &token("ann")).await;
    page.send(json!(["1", "1", "room", "phx_join", {}]).to_string()).await;
    assert_eq!(page.json().await[4]["status"], "error");
    all_name(&nodes, ("ann", "room"), "handler_down", &url).await;
}
