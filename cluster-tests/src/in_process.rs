//! Nodes in the process of the test, with real sockets. A test can look into these nodes and call
//! their parts. `cluster` has nodes as processes.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::OnceLock;
use std::time::Duration;

use tempfile::TempDir;
use tonic::transport::Channel;
use waxwing_base::types::{Namespace, Topic};
use waxwing_client::{Client, Confirm, Event, Events, Options, Outcome, Publish, Published};
use waxwing_config::{Config, Limits};
use waxwing_dev::proxy::{FaultTarget, ProxyHandle};
use waxwing_membership::MemberState;
use waxwing_node::telemetry::LogLevel;
use waxwing_node::{Node, NodeHandle, ReloadSignal, Signals};
use waxwing_proto::v1::Hello;
use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor};

use crate::caller::Caller;
use crate::documents::Metrics;
use crate::grpc::{self, Session};
use crate::history::Recorder;
use crate::ports::reserve_tcp;
use crate::proxy_mesh::ProxyMesh;
use crate::wait::{self, TIMEOUT, until, within};
use crate::{check, cli, client, http};

/// The data directory that stands for a temporary one.
const TEMPORARY_DIR: &str = "(temporary)";

/// Gives the node a data directory that ends with it. A removal or a rule for joins needs one.
pub fn give_disk(config: &mut Config) {
    config.node.data_dir = Some(TEMPORARY_DIR.into());
}

/// A running node. Dropping it stops the node without notice to its peers.
#[derive(Debug)]
pub struct TestNode {
    node: Node,
    handle: NodeHandle,
    _dir: Option<TempDir>,
}

impl TestNode {
    /// Starts the node `a` without seeds, and waits until it is ready.
    pub async fn start() -> Self {
        Self::with_config(|_| ()).await
    }

    pub async fn with_limits(limits: Limits) -> Self {
        Self::with_config(|config| config.limits = limits).await
    }

    pub async fn with_config(change: impl FnOnce(&mut Config)) -> Self {
        let mut config = Config::for_test("a");
        change(&mut config);
        Self::ready(config).await
    }

    /// Starts a node, and waits until it is ready.
    pub async fn ready(config: Config) -> Self {
        let node = Self::launch(config).await;
        wait::eventually("the node is ready", async || Ok(node.status().ready()?)).await;
        node
    }

    /// Starts a node, and returns as soon as it listens. Reserved ports replace port 0.
    pub async fn launch(mut config: Config) -> Self {
        let listen = &mut config.listen;
        let optional = [&mut listen.http, &mut listen.redis, &mut listen.web].into_iter().flatten();
        for address in optional.chain([&mut listen.grpc, &mut listen.peer]) {
            if address.port() == 0 {
                *address = reserve_tcp();
            }
        }
        let temporary = config.node.data_dir.take_if(|dir| dir.ends_with(TEMPORARY_DIR));
        let dir = temporary.map(|_| tempfile::tempdir().expect("a temporary directory"));
        config.node.data_dir = config.node.data_dir.or_else(|| Some(dir.as_ref()?.path().into()));
        let node = Node::start(config, LogLevel::detached()).await.expect("the node starts");
        Self { handle: node.handle(), node, _dir: dir }
    }

    pub fn handle(&self) -> NodeHandle {
        self.handle.clone()
    }

    /// Runs the node as `waxwing start` does, until it ends. Panics if it ends with an error.
    pub async fn run(self) {
        let signals = ReloadSignal::new().and_then(Signals::new).expect("signal handlers");
        Box::pin(self.node.run(signals)).await.expect("the node stops without an error");
    }

    pub async fn channel(&self) -> Channel {
        grpc::channel(self).await
    }

    /// Opens a `Session.Open` stream and sends nothing.
    pub async fn stream(&self) -> Session {
        Session::without_hello(&Caller::default(), self).await.expect("the stream opens")
    }

    pub async fn session(&self) -> Session {
        Session::open(&Caller::default(), self, Hello::default()).await.expect("the session opens")
    }
}

impl Deref for TestNode {
    type Target = NodeHandle;

    fn deref(&self) -> &NodeHandle {
        &self.handle
    }
}

/// Nodes by name.
#[derive(Debug, Default)]
pub struct Cluster {
    nodes: BTreeMap<String, TestNode>,
    proxies: Option<Proxies>,
    recorder: OnceLock<Recorder>,
}

#[derive(Debug)]
struct Proxies {
    mesh: ProxyMesh,
    /// By index in `mesh`.
    names: Vec<String>,
    _supervisor: Supervisor,
}

impl Cluster {
    /// Starts nodes and waits until all are connected to each other.
    pub async fn start(names: &[&str]) -> Self {
        Self::start_with(names, |_| ()).await
    }

    /// Like `start`, for nodes that keep the messages of topics with the beginning `history:`.
    pub async fn with_history(names: &[&str]) -> Self {
        Self::start_with(names, |config| config.web.development = true).await
    }

    /// Like `start`, with a change to the configuration of each node.
    pub async fn start_with(names: &[&str], change: impl Fn(&mut Config)) -> Self {
        let configs = names.iter().map(|name| {
            let mut config = Config::for_test(name);
            // A slow member still confirms in time.
            config.limits.confirm = Duration::from_secs(3_600);
            change(&mut config);
            config
        });
        Self::of(configs).await
    }

    /// Like `start`, with a configuration for each node.
    pub async fn of(configs: impl IntoIterator<Item = Config>) -> Self {
        let mut cluster = Self::default();
        for config in configs {
            Box::pin(cluster.join(config)).await;
        }
        cluster.converged(&cluster.nodes.keys().map(String::as_str).collect::<Vec<_>>()).await;
        cluster
    }

    /// Like `of`, with a fault proxy between each ordered pair of nodes.
    pub async fn proxied(configs: impl IntoIterator<Item = Config>) -> Self {
        let mut configs: Vec<Config> = configs.into_iter().collect();
        let names: Vec<_> = configs.iter().map(|config| config.node.name.clone()).collect();
        let peers: Vec<_> = configs.iter().map(|_| reserve_tcp()).collect();
        let supervisor = Supervisor::new(Shutdown::new());
        let mesh = ProxyMesh::start(&supervisor, Clock::new(), &peers);
        for (from, config) in configs.iter_mut().enumerate() {
            let others = (0..names.len()).filter(|to| *to != from);
            let dial = others.map(|to| (names[to].clone(), mesh.pair(from, to).addr()));
            (config.listen.peer, config.cluster.dial) = (peers[from], dial.collect());
        }
        let names = names.iter().map(ToString::to_string).collect();
        let proxies = Some(Proxies { mesh, names, _supervisor: supervisor });
        Self { proxies, ..Box::pin(Self::of(configs)).await }
    }

    /// Returns the proxy of the connections that `from` opens to `to`. Gossip isn't affected.
    pub fn connections(&self, from: &str, to: &str) -> ProxyHandle {
        let Proxies { mesh, names, .. } = self.proxies.as_ref().expect("the cluster has proxies");
        let index = |name| names.iter().position(|it| it == name).expect("the node has proxies");
        mesh.pair(index(from), index(to)).only(&[FaultTarget::Upstream, FaultTarget::Downstream])
    }

    /// Starts a node with all other nodes as seeds, and returns as soon as it listens.
    pub async fn add(&mut self, name: &str) {
        self.join(Config::for_test(name)).await;
    }

    /// Like `add`, with this configuration.
    pub async fn join(&mut self, mut config: Config) {
        let seeds = self.nodes.values().map(|node| node.bound().peer.to_string());
        config.cluster.seeds = seeds.collect();
        self.add_with(config).await;
    }

    /// Like `join`, with the seeds of the configuration.
    pub async fn add_with(&mut self, config: Config) {
        self.nodes.insert(config.node.name.to_string(), TestNode::launch(config).await);
    }

    pub fn node(&self, name: &str) -> NodeHandle {
        self.nodes[name].handle()
    }

    /// Removes a node from the cluster's checks and returns it. The node keeps running.
    pub fn take(&mut self, name: &str) -> TestNode {
        self.nodes.remove(name).expect("the cluster has this node")
    }

    /// Stops a node without notice to its peers, like a killed process.
    pub async fn kill(&mut self, name: &str) {
        let handle = self.take(name).handle();
        within("a killed node's tasks end", handle.ended()).await;
    }

    /// Waits until each node is ready and connected to exactly these nodes.
    pub async fn converged(&self, names: &[&str]) {
        let mut expected = names.to_vec();
        expected.sort_unstable();
        self.eventually(&format!("{names:?} see each other and no other node"), |node| {
            let members = node.membership().members();
            let ready = members.iter().filter(|member| member.state == MemberState::Ready);
            let mut seen: Vec<&str> = ready.map(|member| member.name.as_str()).collect();
            seen.sort_unstable();
            seen == expected && node.router().connected_to_all() && node.status().ready().is_ok()
        })
        .await;
    }

    /// Waits until `condition` holds for every node. A timeout prints the status of all nodes.
    pub async fn eventually(&self, what: &str, condition: impl Fn(&NodeHandle) -> bool) {
        let holds = async || match self.nodes.iter().find(|(_, node)| !condition(node)) {
            Some((name, _)) => Err(name.clone()),
            None => Ok(()),
        };
        if let Err(name) = wait::poll(Clock::new(), TIMEOUT, holds).await {
            let reports: Vec<_> = self.nodes.values().map(|node| node.status().report()).collect();
            let reports = serde_json::to_string_pretty(&reports).unwrap_or_default();
            panic!("not within {TIMEOUT:?} on {name}: {what}\n{reports}");
        }
    }

    /// Runs `waxwing --node ADDRESS ARGS` with the address of this node.
    pub async fn cli(&self, name: &str, args: &[&str]) -> cli::Output {
        let address = self.nodes[name].bound().grpc.to_string();
        cli::run_async(&[&["--node", address.as_str()], args].concat()).await
    }

    pub fn recorder(&self) -> &Recorder {
        self.recorder.get_or_init(|| Recorder::new(Clock::new()))
    }

    /// Opens a session on `node`. The cluster's recorder writes its history.
    pub async fn recorded(&self, node: &str, name: &str) -> client::Client {
        let address = self.nodes[node].bound().grpc.to_string();
        client::Client::open(&address, name, self.recorder()).await.expect("the client connects")
    }

    /// Panics if the recorded history violates a guarantee, and then keeps it in a file.
    pub fn expect_guarantees_met(&self) {
        let dir = tempfile::tempdir().expect("create a directory").keep();
        check::expect_guarantees_met(self.recorder(), &dir);
        std::fs::remove_dir(dir).expect("the directory is empty");
    }

    /// Connects a client that tries this node first.
    pub async fn client(&self, name: &str) -> (Client, Events) {
        connect(options(&self.nodes[name])).await
    }

    /// Connects a client and subscribes it to a topic. All members must confirm the subscription.
    pub async fn subscriber(&self, name: &str, topic: &str) -> (Client, Events) {
        let (client, events) = self.client(name).await;
        let results = within("a subscribe is answered", client.subscribe([topic], [""; 0])).await;
        let results = results.expect("the client subscribes");
        assert_eq!(results.len(), 1);
        assert_eq!(results[0].error, None);
        assert_eq!(results[0].confirmed, results[0].members, "not all members confirmed");
        (client, events)
    }
}

/// The metrics of a node. All nodes of this process share their counters.
pub async fn metrics(node: &NodeHandle) -> Metrics {
    let address = node.bound().http.expect("the HTTP port is on");
    Metrics(http::get(address, "/metrics").await.expect("the node responds").body)
}

pub fn has_quorum(node: &NodeHandle) -> bool {
    node.control().report().group.is_some_and(|group| group.quorum)
}

pub async fn wait_for_quorum(node: &NodeHandle) {
    until("the group has a quorum", async || has_quorum(node)).await;
}

/// A topic of the namespace `default`.
pub fn topic(node: &NodeHandle, name: &str) -> Topic {
    node.router().hasher().topic(&Namespace::default(), name, 1_024).expect("the name is valid")
}

/// The options of a client that tries this node first.
pub fn options(node: &NodeHandle) -> Options {
    Options::new([node.bound().grpc.to_string()])
}

pub async fn connect(options: Options) -> (Client, Events) {
    within("the client connects", Client::connect(options)).await.expect("the client connects")
}

/// Publishes a message and waits until every member has confirmed it.
pub async fn publish(client: &Client, topic: &str, text: &str) -> Published {
    let publish = Publish::new(topic, text.as_bytes()).confirm(Confirm::Cluster);
    match within("a publish is confirmed", client.publish(publish)).await {
        Ok(Outcome::Confirmed(published)) => published,
        other => panic!("the publish wasn't confirmed: {other:?}"),
    }
}

/// Returns the next messages as text. Fails if a gap arrives, and ignores moves to another node.
pub async fn texts(events: &mut Events, count: usize) -> Vec<String> {
    let mut received = Vec::new();
    while received.len() < count {
        let event = within(&format!("message {} of {count}", received.len()), events.next()).await;
        match event.expect("the client is open") {
            Event::Messages(batch) => received.extend(
                batch.messages().map(|message| String::from_utf8_lossy(message.payload()).into()),
            ),
            Event::Moved { .. } => {}
            other => panic!("{other:?} among messages, after {received:?}"),
        }
    }
    received
}
