//! Tests of removals with processes that are killed or cut off. The nodes have an application's
//! file.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;

use cluster_tests::caller::Caller;
use cluster_tests::cli;
use cluster_tests::http::exchange;
use cluster_tests::ports::{Ports, reserve_tcp};
use cluster_tests::process::Process;
use cluster_tests::proxy_mesh::ProxyMesh;
use cluster_tests::sse::EventSource;
use cluster_tests::wait::{eventually, until};
use serde_json::json;
use tempfile::TempDir;
use waxwing_rights::derive::ClusterSecret;
use waxwing_rights::token::{Audience, Claims, Signer};
use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor};

use super::super::{ALL, tokens};

const SECRET: &str = "a-cluster-secret-of-more-than-thirty-two-characters";
const APP: &str = "[[app]]\nname = \"shop\"\nnamespaces = [\"default\", \"tenant-*\"]\n";
const NAMES: [&str; 3] = ["a", "b", "c"];

struct Nodes {
    processes: [Option<Process>; 3],
    ports: [Ports; 3],
    web: [SocketAddr; 3],
    /// Whether each node has a data directory, which is the default one.
    durable: [bool; 3],
    mesh: ProxyMesh,
    secret: ClusterSecret,
    dir: TempDir,
    _supervisor: Supervisor,
}

impl Nodes {
    async fn new(durable: [bool; 3]) -> Self {
        let (dir, supervisor) = (tempfile::tempdir().unwrap(), Supervisor::new(Shutdown::new()));
        let secret = ClusterSecret::new(SECRET.as_bytes()).unwrap();
        for (name, text) in [("app.toml", APP), ("secret", SECRET), ("key", &secret.admin_key())] {
            fs::write(dir.path().join(name), text).unwrap();
            fs::set_permissions(dir.path().join(name), fs::Permissions::from_mode(0o600)).unwrap();
        }
        let (ports, web) = (NAMES.map(|_| Ports::reserve()), NAMES.map(|_| reserve_tcp()));
        let mesh = ProxyMesh::start(&supervisor, Clock::new(), &ports.map(|ports| ports.peer));
        let processes = Default::default();
        let mut nodes =
            Self { processes, ports, web, durable, mesh, secret, dir, _supervisor: supervisor };
        (0..3).for_each(|i| nodes.start(i));
        for i in 0..3 {
            until("the node has a leader", async || {
                let status = nodes.cli(i, &["control", "status"]).await;
                status.code == 0 && status.stdout.matches("voter").count() >= 2
            })
            .await;
        }
        nodes
    }

    fn start(&mut self, i: usize) {
        let (Ports { grpc, peer, http }, dir) = (self.ports[i], self.dir.path().display());
        let (name, web) = (NAMES[i], self.web[i]);
        let mut line = format!(
            "start --exit-with-parent --name {name} --expect 3 --listen-grpc {grpc} --listen-peer {peer} \
             --listen-http {http} --listen-web {web} --secret-file {dir}/secret --app-file {dir}/app.toml"
        );
        let mut seeds = Vec::new();
        for to in (0..3).filter(|to| *to != i) {
            let proxy = self.mesh.pair(i, to).addr();
            line += &format!(" --dial {}={proxy}", NAMES[to]);
            seeds.push(proxy.to_string());
        }
        line += &format!(" --join {}", seeds.join(","));
        if !self.durable[i] {
            line += " --data-dir=";
        }
        let args: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let log = self.dir.path().join(format!("{name}.log"));
        self.processes[i] = Some(Process::spawn(&[], &args, &log, None).unwrap());
    }

    fn kill9(&mut self, i: usize) {
        self.processes[i].take().unwrap().kill9();
    }

    async fn cli(&self, i: usize, args: &[&str]) -> cli::Output {
        let (node, key) = (self.ports[i].grpc.to_string(), self.dir.path().join("key"));
        let globals = ["--node", &node, "--key-file", key.to_str().unwrap()];
        cli::run_async(&[&globals[..], args].concat()).await
    }

    fn user(&self, user: &str, namespace: &'static str) -> Caller {
        let claims = Claims {
            iss: "shop".to_owned(),
            aud: Audience::One("waxwing".to_owned()),
            sub: user.to_owned(),
            iat: Some(tokens::now_s()),
            exp: tokens::now_s() + 600,
            namespace: Some(namespace.to_owned()),
            rights: toml::from_str(ALL).unwrap(),
            ..Claims::default()
        };
        let signer = Signer::read(&self.secret.app_secret("shop", 1).token_secret()).unwrap();
        Caller::with_key(&signer.mint(&claims, "").unwrap())
    }

    /// A request of the app's backend.
    async fn post(&self, i: usize, namespace: &'static str, path: &str, body: &str) -> String {
        let key = Some(self.secret.app_secret("shop", 1).key("shop"));
        let headers = Caller { key, namespace: Some(namespace) }.http_headers();
        let headers = format!("content-type: application/json\r\n{headers}");
        exchange(self.ports[i].http, &format!("POST {path}"), &headers, body).await.1
    }

    async fn remove(&self, i: usize, namespace: &'static str, user: &str) -> String {
        let body = json!({ "user": user, "topic": "room" }).to_string();
        self.post(i, namespace, "/v1/remove", &body).await
    }

    /// The status of a request for the topic, or 0 if the node does not listen.
    async fn status(&self, i: usize, user: &Caller) -> u16 {
        let line = "GET /v1/topics/room/presence";
        exchange(self.ports[i].http, line, &user.http_headers(), "").await.0
    }

    /// The first status of a node that is open for users.
    async fn decision(&self, i: usize, user: &Caller) -> u16 {
        eventually("the node is open for users", async || match self.status(i, user).await {
            status @ (0 | 503) => Err(status.to_string()),
            status => Ok(status),
        })
        .await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removal_outlives_kills_with_and_without_disk() {
    let mut nodes = Nodes::new([true, true, false]).await;
    // With this entry, the Raft state has no namespace for the other tenants.
    let created = nodes.cli(0, &["namespace", "create", "tenant-1", "--sessions", "5"]).await;
    assert_eq!(created.code, 0, "{}", created.stderr);
    let [ann, bob, cat] = ["ann", "bob", "cat"].map(|user| nodes.user(user, "default"));
    let tenants = ["tenant-7", "tenant-8"].map(|namespace| nodes.user("ann", namespace));
    for namespace in ["default", "tenant-7"] {
        let answer = nodes.remove(0, namespace, "ann").await;
        assert!(answer.contains(r#"{"unconfirmed":[]}"#), "{answer}");
    }
    assert!(nodes.remove(0, "other", "ann").await.contains("other_namespace"));
    assert!(!nodes.cli(0, &["namespace", "list"]).await.stdout.contains("removals"));
    assert_eq!(
        [nodes.status(2, &tenants[0]).await, nodes.status(2, &tenants[1]).await],
        [403, 200]
    );

    // b misses a removal, and catches up before it accepts users.
    nodes.kill9(1);
    let output = eventually("a and c have a leader", async || {
        let output = nodes.cli(0, &["disconnect", "bob", "--topic", "room"]).await;
        if output.code == 0 { Ok(output) } else { Err(output.stderr) }
    });
    let warning = output.await.stderr;
    assert!(warning.contains("may still serve the user: b;"), "{warning}");
    nodes.start(1);
    assert_eq!(nodes.decision(1, &bob).await, 403);

    // Without a quorum, a has its disk. c has nothing, so it serves only backends.
    (0..3).for_each(|i| nodes.kill9(i));
    nodes.start(0);
    nodes.start(2);
    assert_eq!([nodes.decision(0, &ann).await, nodes.decision(0, &cat).await], [403, 200]);
    assert_eq!(nodes.status(2, &ann).await, 503);
    let published = nodes.post(2, "tenant-7", "/v1/topics/room/publish", "{}").await;
    assert!(published.contains("subscriptions"), "{published}");
    nodes.start(1);
    assert_eq!([nodes.decision(2, &ann).await, nodes.decision(2, &cat).await], [403, 200]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cut_off_node_is_listed_and_applies_removal_later() {
    let nodes = Nodes::new([true; 3]).await;
    let (ann, bob) = (nodes.user("ann", "default"), nodes.user("bob", "default"));
    assert!(nodes.remove(0, "default", "eve").await.contains(r#"{"unconfirmed":[]}"#));
    assert_eq!(nodes.decision(2, &ann).await, 200);
    let headers = ann.http_headers();
    let mut events = EventSource::open(nodes.web[2], "/v1/events?topic=room", &headers).await;

    nodes.mesh.of_node(2).for_each(|proxy| proxy.cut());
    let answer = eventually("a and b have a leader", async || {
        let answer = nodes.remove(0, "default", "ann").await;
        if answer.contains("unconfirmed") { Ok(answer) } else { Err(answer) }
    });
    assert!(answer.await.contains(r#"{"unconfirmed":["c"]}"#));
    assert_eq!(nodes.status(1, &ann).await, 403);
    let refused = nodes.remove(2, "default", "bob").await;
    assert!(refused.contains("no_quorum"), "{refused}");
    assert_eq!(nodes.status(2, &bob).await, 200, "the smaller side still serves users");

    nodes.mesh.of_node(2).for_each(|proxy| proxy.heal());
    let closed = loop {
        let (name, data) = events.json().await;
        if name == "close" {
            break data;
        }
    };
    assert_eq!(closed["reason"], "rights_changed");
    assert_eq!([nodes.status(2, &ann).await, nodes.status(2, &bob).await], [403, 200]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drained_node_is_not_listed() {
    let mut nodes = Nodes::new([true; 3]).await;
    let (ann, bob) = (nodes.user("ann", "default"), nodes.user("bob", "default"));
    let _ = nodes.cli(2, &["drain", "--grace", "1s", "--wait"]).await.expect_code(0);
    until("c has left", async || {
        let members = nodes.cli(0, &["members", "-o", "json"]).await.expect_code(0);
        !members.stdout.contains(r#""c""#)
    })
    .await;
    let answer = eventually("a and b have a leader", async || {
        let answer = nodes.remove(0, "default", "ann").await;
        if answer.contains("unconfirmed") { Ok(answer) } else { Err(answer) }
    })
    .await;
    assert!(answer.contains(r#"{"unconfirmed":[]}"#), "{answer}");

    // The drained process may still lock its directory.
    nodes.kill9(2);
    nodes.start(2);
    until("c applies the removal", async || nodes.status(2, &ann).await == 403).await;
    assert_eq!(nodes.decision(2, &bob).await, 200);
}
