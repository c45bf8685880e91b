//! A cluster of nodes on loopback.
//!
//! When a test fails, the last lines of each node's log are printed and the directory with the
//! complete logs is kept. A panic of a node always fails the test.

mod lab;
mod node;
mod options;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use tempfile::TempDir;
use tokio::sync::RwLockReadGuard;
use waxwing_base::types::Time;
use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor};

use crate::binary;
use crate::cli;
use crate::client::{Client, ClientError};
use crate::connector::{Addresses, Nodes};
use crate::documents::{Metrics, Status};
use crate::gate;
use crate::history::Recorder;
use crate::http;
use crate::ports::Ports;
use crate::process;
use crate::proxy_mesh::ProxyMesh;
use crate::wait;

pub use lab::Lab;
pub use node::Node;
pub use options::{Options, Order};

/// Time limit for a cluster to form in tests that don't measure this time. Debug builds share two
/// cores with other tests.
pub const FORM_TIMEOUT: Duration = Duration::from_secs(30);
const STARTS_MAX: usize = 4;
const TAIL_LINES: usize = 40;

#[derive(Debug)]
pub struct Cluster {
    nodes: Vec<Node>,
    mesh: Option<ProxyMesh>,
    recorder: Recorder,
    supervisor: Supervisor,
    clock: Clock,
    started: Time,
    name: String,
    /// Declared after `nodes`, because fields are dropped in order and the processes write to it.
    dir: Option<TempDir>,
    /// Declared last. Tests that need the machine alone may start when everything else has been
    /// dropped.
    gate_permit: Option<RwLockReadGuard<'static, ()>>,
}

impl Cluster {
    /// Starts `n` nodes named a, b, c ... and waits until each lists all of them as ready.
    pub async fn start(n: usize, options: Options) -> Self {
        let cluster = Self::launch(n, options).await;
        let names = cluster.names();
        cluster.eventually_all_see("the cluster forms", FORM_TIMEOUT, &names).await;
        cluster
    }

    /// Starts `n` nodes and waits until each answers HTTP requests. They may not have found each
    /// other yet.
    pub async fn launch(n: usize, options: Options) -> Self {
        let gate_permit = gate::cluster_permit().await;
        for _ in 0..STARTS_MAX {
            let mut cluster = Self::spawn(n, &options);
            match cluster.until_answering().await {
                Ok(()) => {
                    cluster.gate_permit = gate_permit;
                    return cluster;
                }
                Err(StartError::PortTaken) => drop(cluster),
                Err(StartError::Other(reason)) => {
                    cluster.print_log_tails();
                    panic!("start {n} nodes: {reason}");
                }
            }
        }
        panic!("start {n} nodes: a port was in use in each of {STARTS_MAX} attempts");
    }

    fn spawn(n: usize, options: &Options) -> Self {
        let dir = tempfile::Builder::new()
            .prefix("waxwing-cluster-")
            .tempdir()
            .expect("create a directory");
        let clock = Clock::new();
        let supervisor = Supervisor::new(Shutdown::new());
        let configured = options.ports.into_iter();
        let configured = options.all_ports.iter().copied().chain(configured);
        let ports: Vec<Ports> =
            configured.chain(std::iter::repeat_with(Ports::reserve)).take(n).collect();
        let peers: Vec<_> = ports.iter().map(|ports| ports.peer).collect();
        let mesh = options.proxied.then(|| ProxyMesh::start(&supervisor, clock, &peers));
        let cluster_name = options.cluster_name();
        let nodes: Vec<Node> = (0..n)
            .map(|i| {
                let args = options.args(i, &cluster_name, &ports, mesh.as_ref(), dir.path());
                let prefix = options.lab.as_ref().map(|lab| lab.prefix(i)).unwrap_or_default();
                Node::new(i, ports[i], args, dir.path(), options.descriptors)
                    .with(prefix, options.key.clone())
            })
            .collect();
        // The first call builds the program, which is no part of the cluster's age.
        let _ = binary::path();
        let started = clock.now();
        for i in options.order.of(n) {
            nodes[i].start();
        }
        let recorder = Recorder::new(clock);
        Self {
            nodes,
            mesh,
            recorder,
            supervisor,
            clock,
            started,
            name: cluster_name,
            dir: Some(dir),
            gate_permit: None,
        }
    }

    async fn until_answering(&self) -> Result<(), StartError> {
        let answered = wait::poll(self.clock, FORM_TIMEOUT, async || {
            for node in &self.nodes {
                if let Some(status) = node.exited() {
                    let taken =
                        process::tail(&node.log, 20).to_lowercase().contains("port is in use");
                    let reason = format!("{} exited: {status}", node.name);
                    return Ok(Err(if taken {
                        StartError::PortTaken
                    } else {
                        StartError::Other(reason)
                    }));
                }
                node.status().await.map_err(|error| format!("{}: {error:#}", node.name))?;
            }
            Ok(Ok(()))
        });
        match answered.await {
            Ok((answer, _)) => answer,
            Err(reason) => Err(StartError::Other(reason)),
        }
    }

    /// Starts another node without waiting for it, and returns its index. The node joins through
    /// node 0. `options` can give it the name of a different cluster.
    pub fn add(&mut self, options: &Options) -> usize {
        assert!(self.mesh.is_none(), "can't add a node to a cluster with proxies");
        let i = self.nodes.len();
        let mut ports: Vec<Ports> = self.nodes.iter().map(|node| node.ports).collect();
        ports.push(options.ports.unwrap_or_else(Ports::reserve));
        let dir = self.dir.as_ref().expect("kept until the cluster is dropped").path();
        let cluster_name = options.cluster_name.as_ref().unwrap_or(&self.name);
        let args = options.args(i, cluster_name, &ports, None, dir);
        let node = Node::new(i, ports[i], args, dir, options.descriptors);
        node.start();
        self.nodes.push(node);
        i
    }

    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    pub fn node(&self, i: usize) -> &Node {
        &self.nodes[i]
    }

    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    pub fn names(&self) -> Vec<&str> {
        self.nodes.iter().map(|node| node.name.as_str()).collect()
    }

    /// Panics if the cluster was started without proxies.
    pub fn mesh(&self) -> &ProxyMesh {
        self.mesh.as_ref().expect("Options::proxied")
    }

    /// Returns the names and client addresses of the nodes.
    pub fn as_nodes(&self) -> Nodes {
        let addresses = self.nodes.iter().map(|node| node.ports.grpc.to_string());
        let names = self.nodes.iter().map(|node| node.name.clone());
        Nodes {
            connector: Arc::new(Addresses(addresses.collect())),
            names: Arc::new(names.collect()),
        }
    }

    pub fn recorder(&self) -> &Recorder {
        &self.recorder
    }

    pub fn supervisor(&self) -> &Supervisor {
        &self.supervisor
    }

    pub fn clock(&self) -> Clock {
        self.clock
    }

    /// Time since the first process was started.
    pub fn age(&self) -> Duration {
        self.clock.now().since(self.started)
    }

    pub fn dir(&self) -> PathBuf {
        self.dir.as_ref().expect("kept until the cluster is dropped").path().to_path_buf()
    }

    /// Keeps the directory with the logs when the cluster is dropped.
    pub fn keep_logs(&mut self) -> PathBuf {
        self.dir.as_mut().expect("kept until the cluster is dropped").disable_cleanup(true);
        self.dir()
    }

    pub fn kill9(&self, i: usize) {
        self.nodes[i].kill9();
    }

    pub fn sigstop(&self, i: usize) {
        self.nodes[i].stop();
    }

    pub fn sigcont(&self, i: usize) {
        self.nodes[i].signal(Signal::SIGCONT);
    }

    /// Restarts the node with the same name, ports and flags. Kills its process if it still runs.
    pub fn restart(&self, i: usize) {
        self.nodes[i].kill9();
        self.nodes[i].start();
    }

    pub async fn status(&self, i: usize) -> Status {
        Status::parse(&self.get(i, "/status").await)
            .unwrap_or_else(|error| panic!("status of node {i}: {error:#}"))
    }

    pub async fn metrics(&self, i: usize) -> Metrics {
        Metrics(self.get(i, "/metrics").await)
    }

    /// Returns the body of a page of node `i`. Unlike `http::get`, it waits as long as a test does.
    async fn get(&self, i: usize, path: &str) -> String {
        let (line, what) = (format!("GET {path}"), format!("{path} of node {i}"));
        let request = http::request(self.nodes[i].ports.http, &line, "", "");
        let response = wait::within(&what, request).await;
        let response = response.unwrap_or_else(|error| panic!("{what}: {error:#}"));
        assert_eq!(response.status, 200, "{what}: {}", response.body);
        response.body
    }

    /// Runs `waxwing --node ADDRESS ARGS` with the address of node `i`. The command waits for each
    /// answer as long as a test does.
    pub async fn cli(&self, i: usize, args: &[&str]) -> cli::Output {
        let address = self.nodes[i].ports.grpc.to_string();
        let timeout = format!("--timeout={}s", wait::TIMEOUT.as_secs());
        let mut all = vec!["--node", address.as_str(), timeout.as_str()];
        all.extend_from_slice(args);
        cli::run_async(&all).await
    }

    /// Opens a new session on node `i`. The cluster's recorder writes its history.
    pub async fn client(&self, i: usize, name: &str) -> Client {
        self.try_client(i, name)
            .await
            .unwrap_or_else(|error| panic!("connect client {name} to node {i}: {error}"))
    }

    pub async fn try_client(&self, i: usize, name: &str) -> Result<Client, ClientError> {
        Client::open(&self.nodes[i].ports.grpc.to_string(), name, &self.recorder).await
    }

    /// Waits until `condition` returns `Ok`, and returns the time that took. After `within`, prints
    /// every node's status and panics. `what` completes the sentence "waiting until".
    pub async fn eventually<T>(
        &self,
        what: &str,
        within: Duration,
        condition: impl AsyncFnMut() -> Result<T, String>,
    ) -> (T, Duration) {
        match wait::poll(self.clock, within, condition).await {
            Ok(found) => found,
            Err(reason) => {
                self.print_statuses().await;
                panic!("timed out after {within:?}, waiting until {what}: {reason}");
            }
        }
    }

    /// Waits until the nodes named in `ready` list exactly each other as ready. Returns the time
    /// that took.
    pub async fn eventually_all_see(
        &self,
        what: &str,
        within: Duration,
        ready: &[&str],
    ) -> Duration {
        let all = async || {
            for node in self.nodes.iter().filter(|node| ready.contains(&node.name.as_str())) {
                let seen =
                    node.status().await.map_err(|error| format!("{}: {error:#}", node.name))?;
                if seen.ready() != ready || !seen.converged() {
                    return Err(format!("{} lists {:?}", node.name, seen.members()));
                }
            }
            Ok(())
        };
        self.eventually(what, within, all).await.1
    }

    /// Waits until all nodes are ready, and each one reports that other nodes have copies of its
    /// history. From then on, the death of one node loses nothing. Fails after `within`.
    pub async fn history_copied(&self, within: Duration) -> Result<Duration, String> {
        let copied = async || {
            for node in &self.nodes {
                let status =
                    node.status().await.map_err(|error| format!("{}: {error:#}", node.name))?;
                if status.ready() != self.names() || !status.converged() {
                    return Err(format!("{} lists {:?}", node.name, status.members()));
                }
                if !status.history_is_copied() {
                    let history = &status.0["history"];
                    return Err(format!("{} has no complete copy: {history}", node.name));
                }
            }
            Ok(())
        };
        wait::poll(self.clock, within, copied).await.map(|((), took)| took)
    }

    #[expect(clippy::print_stderr, reason = "shows why a test failed")]
    async fn print_statuses(&self) {
        for node in &self.nodes {
            match node.status().await {
                Ok(status) => eprintln!("--- status of {}: {}", node.name, status.0),
                Err(error) => eprintln!("--- status of {}: {error:#}", node.name),
            }
        }
    }

    #[expect(clippy::print_stderr, reason = "shows why a test failed")]
    fn print_log_tails(&self) {
        for node in &self.nodes {
            let exit =
                node.exited().map_or_else(String::new, |status| format!(" (exited: {status})"));
            let tail = process::tail(&node.log, TAIL_LINES);
            eprintln!("--- last lines of {}{exit}\n{tail}", node.log.display());
        }
    }
}

enum StartError {
    PortTaken,
    Other(String),
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let panicked = self.nodes.iter().find(|node| node.panicked());
        if !std::thread::panicking() && panicked.is_none() {
            return;
        }
        self.print_log_tails();
        if let Some(dir) = self.dir.take() {
            // The directory has the complete logs.
            let _ = dir.keep();
        }
        if let (Some(node), false) = (panicked, std::thread::panicking()) {
            panic!("node {} panicked; see {}", node.name, node.log.display());
        }
    }
}
