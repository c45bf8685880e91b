//! Tests of nodes that may lack the topic rules of their cluster.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;

use cluster_tests::browser::Browser;
use cluster_tests::caller::{Action, ActionResult, Caller};
use cluster_tests::grpc::{Session, code};
use cluster_tests::in_process::{Cluster, connect, give_disk};
use cluster_tests::wait::until;
use cluster_tests::websocket::UPGRADE;
use serde_json::json;
use tokio::net::UdpSocket;
use tonic::Code;
use waxwing_client::Options;
use waxwing_config::Config;
use waxwing_node::NodeHandle;
use waxwing_proto::v1;
use waxwing_proto::v1::control_client::ControlClient;

use super::{ALL, Keys, tokens};
use crate::web;

const UNKNOWN: &str = "rules_unknown";

/// Nodes whose access file names the namespaces `local` and `acme-local`. The cluster has the rules
/// of `acme-1`.
struct Setup {
    cluster: Cluster,
    keys: Keys,
    admin: Caller,
    local: Caller,
    token: String,
}

impl Setup {
    fn new() -> Self {
        let mut keys = tokens::keys();
        let admin = Caller::with_key(&keys.add("default", "admin = true"));
        let local = Caller::with_key(&keys.add("local", ALL));
        keys.entries.push("[[namespace]]\nname = \"local\"\n[[namespace]]\nname = \"*\"\n".into());
        keys.entries.push("[[namespace]]\nname = \"acme-local\"\n".into());
        let token = tokens::with_rights("acme-1", ALL);
        Self { cluster: Cluster::default(), keys, admin, local, token }
    }

    async fn add(&mut self, name: &str, change: impl FnOnce(&mut Config)) -> NodeHandle {
        let mut config = self.keys.config(name);
        config.listen.web = Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
        change(&mut config);
        self.cluster.add_with(config).await;
        self.cluster.node(name)
    }

    /// Starts a node with the node `seed` as its seed.
    async fn join(&mut self, name: &str, seed: &str) -> NodeHandle {
        let seeds = vec![self.cluster.node(seed).bound().peer.to_string()];
        self.add(name, |config| config.cluster.seeds = seeds).await
    }

    /// Starts the only voter `a` and the learner `b`, which has this data directory. Closes the
    /// topics `room:*`, and kills the voter.
    async fn without_quorum(dir: Option<&Path>) -> Self {
        let mut setup = Self::new();
        let a = setup.add("a", give_disk).await;
        setup.cluster.eventually("a leads", |node| node.control().is_led()).await;
        let seeds = vec![a.bound().peer.to_string()];
        let (has_disk, dir) = (dir.is_some(), dir.map(Path::to_owned));
        let b = setup.add("b", |it| (it.cluster.seeds, it.node.data_dir) = (seeds, dir)).await;
        setup.cluster.converged(&["a", "b"]).await;
        let mut control = ControlClient::new(setup.admin.service(&a).await);
        let namespace = "acme-1".to_owned();
        let request = v1::CreateNamespaceRequest { name: namespace.clone(), quota: None };
        control.create_namespace(request).await.unwrap();
        assert!(!has_problem(&b, "rules_not_stored"), "there is no rule yet");
        let (pattern, join) = ("room:*".to_owned(), Some("off".to_owned()));
        let rule = Some(v1::TopicRule { pattern, join, ..Default::default() });
        let request = v1::SetTopicRuleRequest { namespace, rule, remove: false };
        let set = control.set_topic_rule(request).await.unwrap().into_inner();
        assert_eq!(set.not_applied, [""; 0]);
        assert_eq!(has_problem(&b, "rules_not_stored"), !has_disk);
        setup.cluster.kill("a").await;
        setup
    }

    fn stranger(&self) -> Caller {
        Caller::with_key(&self.token)
    }
}

fn has_problem(node: &NodeHandle, code: &str) -> bool {
    node.status().report().problems.iter().any(|problem| problem.code == code)
}

async fn subscribe(client: &Caller, node: &NodeHandle) -> ActionResult {
    let opened = Session::open(client, node, v1::Hello::default()).await;
    opened.map_err(|status| code(&status))?.run(Action::Subscribe("room:1")).await
}

async fn expect_browsers_refused(node: &NodeHandle, token: &str) {
    let key = format!("authorization: Bearer {token}\r\n");
    let events = format!("{key}accept: text/event-stream\r\n");
    // After each of these, the client of the path tries again.
    let requests = [
        ("GET /v1/topics/room:1/presence", &key, "retry-after: 1"),
        ("GET /v1/topics/room:1/history", &key, "retry-after: 1"),
        ("POST /api/broadcast", &key, "retry-after: 1"),
        ("GET /v1/events?topic=room:1", &events, "retry: "),
        ("GET /v1/topics/room:1/presence", &events, "retry: "),
        ("GET /socket/longpoll?vsn=2.0.0", &key, "\"status\":500"),
    ];
    let requests = requests.map(async |(request, headers, expected)| {
        let (_, response) = web::request(node, request, headers, "").await;
        assert!(response.contains(expected), "{request}: {response}");
        assert!(response.contains("does not know the topic rules"), "{request}: {response}");
    });
    let upgrade = async {
        let (head, _) = Browser::request(node, &format!("vsn=2.0.0&token={token}"), UPGRADE).await;
        assert!(head.starts_with("HTTP/1.1 503 "), "{head}");
    };
    let join = async {
        let mut browser = Browser::connect(node, "").await;
        let join = json!(["1", "1", "room:1", "phx_join", { "access_token": token }]);
        browser.send(join.to_string()).await;
        assert_eq!(browser.json().await[4]["response"]["reason"], UNKNOWN);
    };
    tokio::join!(futures_util::future::join_all(requests), upgrade, join);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_node_without_quorum_refuses_until_repaired() {
    let mut setup = Setup::without_quorum(None).await;
    let new = setup.join("c", "b").await;
    let stranger = setup.stranger();
    assert_eq!(subscribe(&stranger, &new).await, Err(UNKNOWN.to_owned()), "while it starts");
    // The problem appears after all time limits of a start.
    let is_reported = |node: &NodeHandle| node.control().has_copy() || has_problem(node, UNKNOWN);
    tokio::join!(
        expect_browsers_refused(&new, &setup.token),
        setup.cluster.eventually("the new node reports its problem", is_reported),
    );

    let refused = Session::open(&stranger, &new, v1::Hello::default()).await.map(drop);
    assert_eq!(refused.unwrap_err().code(), Code::Unavailable);
    let of_cluster = Caller::with_key(&Keys { count: 9, ..Keys::default() }.add("acme-1", ALL));
    let topic = "room:1";
    let actions =
        [Action::Publish, Action::Subscribe, Action::Pattern, Action::Track, Action::Watch];
    for client in [&stranger, &of_cluster] {
        for action in actions.map(|action| action(topic)) {
            let results =
                [client.run_calls(&new, action).await, client.run_http(&new, action).await];
            for result in results.into_iter().flatten().flatten() {
                assert_eq!(result, Err(UNKNOWN.to_owned()), "{action:?}");
            }
        }
        assert!(client.redis(&new).await.unwrap_err().starts_with("-LOADING "));
    }
    assert_eq!(subscribe(&setup.local, &new).await, Ok(()));
    let local_user = Caller::with_key(&tokens::with_rights("acme-local", ALL));
    assert_eq!(subscribe(&local_user, &new).await, Err(UNKNOWN.to_owned()), "she may be removed");
    let (status, readiness) = setup.admin.http(&new, "GET", "/readyz", "").await;
    assert!(status == 503 && readiness.contains("topic rules"), "{readiness}");
    for path in ["/status", "/status/cluster", "/metrics"] {
        assert_eq!(setup.admin.http(&new, "GET", path, "").await.0, 200, "{path}");
    }
    assert_eq!(setup.admin.http(&new, "GET", "/v1/topics/t/presence", "").await.0, 503);
    let mut control = ControlClient::new(setup.admin.service(&new).await);
    until("the status names the lost quorum", async || {
        let group = control.control_status(v1::ControlStatusRequest::default()).await.unwrap();
        group.get_ref().problem.contains("has lost its quorum")
    })
    .await;
    // The Rust client continues with the next address.
    let addresses = [&new, &setup.cluster.node("b")].map(|node| node.bound().grpc.to_string());
    let mut options = Options::new(addresses);
    options.key = Some(setup.token.clone());
    connect(options).await;

    setup.cluster.node("b").control().init_from_copy("test").await.unwrap();
    setup.cluster.converged(&["b", "c"]).await;
    assert_eq!(subscribe(&stranger, &new).await, Err("topic_off".to_owned()));
    assert_eq!(subscribe(&of_cluster, &new).await, Err("unauthenticated".to_owned()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn last_rule_applies_after_restart_without_quorum() {
    let dir = tempfile::tempdir().unwrap();
    let mut setup = Setup::without_quorum(Some(dir.path())).await;
    assert!(!has_problem(&setup.cluster.node("b"), "rules_not_stored"));
    // A copy of the directory has what a killed process leaves.
    let copy = tempfile::tempdir().unwrap();
    std::fs::copy(dir.path().join("control.redb"), copy.path().join("control.redb")).unwrap();
    setup.cluster.kill("b").await;
    let b = setup.add("b", |config| config.node.data_dir = Some(copy.path().to_owned())).await;
    assert_eq!(subscribe(&setup.stranger(), &b).await, Err(UNKNOWN.to_owned()), "no leader yet");
    setup.cluster.converged(&["b"]).await;
    assert_eq!(subscribe(&setup.stranger(), &b).await, Err("topic_off".to_owned()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn single_node_closes_when_it_meets_rules() {
    let mut setup = Setup::without_quorum(None).await;
    let single = setup.add("c", |_| ()).await;
    let mut stranger =
        Session::open(&setup.stranger(), &single, v1::Hello::default()).await.unwrap();
    let mut local = Session::open(&setup.local, &single, v1::Hello::default()).await.unwrap();
    assert_eq!(stranger.run(Action::Subscribe("room:1")).await, Ok(()));
    let seed = setup.cluster.node("b").bound().peer.to_string();
    single.membership().join(vec![seed]).await.unwrap();
    assert_eq!(stranger.end().await.code(), Code::Unavailable);
    assert!(single.status().ready().unwrap_err().contains("topic rules"));
    assert_eq!(local.run(Action::Subscribe("room:1")).await, Ok(()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silent_seeds_close_only_nodes_with_cluster_rules() {
    let silent = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let seeds = vec![silent.local_addr().unwrap().to_string()];
    let mut setup = Setup::new();
    let mut named = Keys::default();
    let client = Caller::with_key(&named.add("shop", ALL));
    named.entries.push("[[namespace]]\nname = \"shop\"\n".to_owned());
    let mut nodes = Vec::new();
    for (name, access) in
        [("a", Some(setup.keys.access())), ("b", Some(named.access())), ("c", None)]
    {
        let seeds = seeds.clone();
        nodes.push(
            setup.add(name, |it| (it.cluster.seeds, it.security.access) = (seeds, access)).await,
        );
    }
    let has_waited = |node: &NodeHandle| {
        node.status().ready().err().is_none_or(|why| why.contains("found no other member"))
    };
    setup.cluster.eventually("all nodes have stopped searching", has_waited).await;
    let ready: Vec<bool> = nodes.iter().map(|node| node.status().ready().is_ok()).collect();
    assert_eq!(ready, [false, true, true]);
    assert_eq!(subscribe(&setup.stranger(), &nodes[0]).await, Err(UNKNOWN.to_owned()));
    assert_eq!(subscribe(&client, &nodes[1]).await, Ok(()));
    assert_eq!(subscribe(&Caller::default(), &nodes[2]).await, Ok(()));

    // Two nodes without a Raft group have no rules to wait for.
    setup.join("d", "a").await;
    setup.cluster.eventually("all nodes are ready", |node| node.status().ready().is_ok()).await;
    assert_eq!(nodes[0].control().report().group, None);
    assert_eq!(subscribe(&setup.stranger(), &nodes[0]).await, Ok(()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_of_cluster_without_group_restarts_alone() {
    let (dir, silent) =
        (tempfile::tempdir().unwrap(), UdpSocket::bind("127.0.0.1:0").await.unwrap());
    let seeds = vec![silent.local_addr().unwrap().to_string()];
    let with_disk = |config: &mut Config| {
        (config.cluster.seeds, config.node.data_dir) = (seeds.clone(), Some(dir.path().to_owned()));
    };
    let mut setup = Setup::new();
    setup.add("a", with_disk).await;
    setup.join("b", "a").await;
    setup.cluster.converged(&["a", "b"]).await;
    for name in ["a", "b"] {
        setup.cluster.kill(name).await;
    }
    let a = setup.add("a", with_disk).await;
    setup.cluster.converged(&["a"]).await;
    assert_eq!(subscribe(&setup.stranger(), &a).await, Ok(()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_without_keys_opens_nothing_of_others() {
    for is_anonymous in [false, true] {
        let mut setup = Setup::new();
        let a = setup.add("a", give_disk).await;
        setup.cluster.eventually("a leads", |node| node.control().is_led()).await;
        let seeds = vec![a.bound().peer.to_string()];
        let open = setup.add("b", |it| {
            (it.cluster.seeds, it.security.access) = (seeds, None);
            it.security.allow_anonymous = is_anonymous;
        });
        let (open, anyone) = (open.await, Caller::default());
        setup
            .cluster
            .eventually("both have the Raft state", |node| node.control().has_copy())
            .await;

        let mut control = ControlClient::new(anyone.service(&open).await);
        let rights = Some(v1::Rights { admin: true, ..Default::default() });
        let (name, user) = ("acme-1".to_owned(), "ann".to_owned());
        let refusals = [
            control.create_key(v1::CreateKeyRequest { rights, ..Default::default() }).await.err(),
            control.create_namespace(v1::CreateNamespaceRequest { name, quota: None }).await.err(),
            control.set_topic_rule(v1::SetTopicRuleRequest::default()).await.err(),
            control.remove_user(v1::RemoveUserRequest { user, ..Default::default() }).await.err(),
            control.backup_control(v1::BackupControlRequest {}).await.err(),
        ];
        assert_eq!(refusals.map(|status| code(&status.unwrap())), ["keys_required"; 5]);
        let (status, answer) = anyone.http(&open, "POST", "/v1/remove", r#"{"user":"ann"}"#).await;
        assert_eq!(status, if is_anonymous { 403 } else { 503 }, "{answer}");
        let expected = if is_anonymous { Ok(()) } else { Err(UNKNOWN.to_owned()) };
        assert_eq!(subscribe(&anyone, &open).await, expected);
        assert!(
            is_anonymous || open.status().ready().unwrap_err().contains("requires access keys")
        );
    }
}
