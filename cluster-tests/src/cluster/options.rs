//! Options for starting a cluster.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::{Lab, node};
use crate::ports::Ports;
use crate::proxy_mesh::ProxyMesh;

#[derive(Debug, Clone, Default)]
pub struct Options {
    /// Puts a fault proxy between each ordered pair of nodes.
    pub proxied: bool,
    pub order: Order,
    /// Content of the secret file. A cluster on loopback needs no secret.
    pub secret: Option<String>,
    /// The access key that reads the status and the metrics.
    pub key: Option<String>,
    /// Defaults to a name that is unique within this test run.
    pub cluster_name: Option<String>,
    /// Replaces the default name of each node.
    pub node_name: Option<String>,
    /// Additional seeds of every node.
    pub seeds: Vec<String>,
    /// Ports of the first node that starts with these options. All other nodes get free ports.
    pub ports: Option<Ports>,
    /// Ports of every node, by index. If the list is empty, `ports` applies.
    pub all_ports: Vec<Ports>,
    /// Flags of every node.
    pub flags: Vec<String>,
    /// Additional flags of single nodes, by index.
    pub flags_of: Vec<Vec<String>>,
    /// Maximum number of open files of a node. Ignored if `lab` is set.
    pub descriptors: Option<u64>,
    /// Runs each node on its own host of this network. Nodes connect directly, except for the pairs
    /// in `dialed_over`.
    pub lab: Option<Arc<Lab>>,
    /// Address that the first node dials to reach the second, for pairs that don't use the second
    /// node's own address.
    pub dialed_over: BTreeMap<(usize, usize), SocketAddr>,
}

/// Order in which the processes are started.
#[derive(Debug, Clone, Copy, Default)]
pub enum Order {
    #[default]
    Given,
    Reversed,
    /// From the middle outwards, so that the seeds are neither first nor last.
    MiddleFirst,
}

impl Order {
    pub fn of(self, n: usize) -> Vec<usize> {
        let mut all: Vec<usize> = (0..n).collect();
        match self {
            Self::Given => {}
            Self::Reversed => all.reverse(),
            Self::MiddleFirst => all.sort_by_key(|i| i.abs_diff(n / 2)),
        }
        all
    }
}

impl Options {
    #[must_use]
    pub fn proxied() -> Self {
        Self { proxied: true, ..Self::default() }
    }

    #[must_use]
    pub fn with_flags(flags: &[&str]) -> Self {
        Self { flags: flags.iter().map(|flag| (*flag).to_owned()).collect(), ..Self::default() }
    }

    /// Raises `limits.confirm` to its maximum, so that a slow member still confirms in time. Don't
    /// use it if a request must be answered while a member is silent.
    #[must_use]
    pub fn patient(mut self) -> Self {
        self.flags.push("--limits-confirm=1m".to_owned());
        self
    }

    pub(super) fn cluster_name(&self) -> String {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        self.cluster_name.clone().unwrap_or_else(|| {
            format!("test-{}-{}", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed))
        })
    }

    /// Returns the command line of node `i`. Node 0 is the seed of all other nodes and has node 1
    /// as its own seed. The nodes can therefore start in any order.
    pub(super) fn args(
        &self,
        i: usize,
        cluster_name: &str,
        ports: &[Ports],
        mesh: Option<&ProxyMesh>,
        dir: &Path,
    ) -> Vec<String> {
        let mut args = vec!["start".to_owned(), "--exit-with-parent".to_owned()];
        let mut flag = |name: &str, value: String| args.extend([name.to_owned(), value]);
        flag("--name", self.node_name.clone().unwrap_or_else(|| node::name(i)));
        flag("--listen-grpc", ports[i].grpc.to_string());
        flag("--listen-peer", ports[i].peer.to_string());
        flag("--listen-http", ports[i].http.to_string());
        flag("--cluster-name", cluster_name.to_owned());
        flag("--log-level", "info".to_owned());
        let seed = if i == 0 { 1 } else { 0 };
        let mut seeds = self.seeds.clone();
        if seed < ports.len() {
            // Nodes gossip with a seed by address. Without the proxy's address, gossip would bypass
            // a cut.
            let dialed = self.dialed_over.get(&(i, seed)).copied().unwrap_or(ports[seed].peer);
            let address = mesh.map_or(dialed, |mesh| mesh.pair(i, seed).addr());
            seeds.push(address.to_string());
        }
        if !seeds.is_empty() {
            flag("--join", seeds.join(","));
        }
        if let Some(mesh) = mesh {
            for to in (0..ports.len()).filter(|to| *to != i) {
                flag("--dial", format!("{}={}", node::name(to), mesh.pair(i, to).addr()));
            }
        }
        for ((_, to), over) in self.dialed_over.iter().filter(|((from, _), _)| *from == i) {
            flag("--dial", format!("{}={over}", node::name(*to)));
        }
        if let Some(secret) = &self.secret {
            let file = dir.join(format!("secret-{i}"));
            write_secret(&file, secret);
            flag("--secret-file", file.display().to_string());
        }
        args.extend(self.flags.iter().chain(self.flags_of.get(i).into_iter().flatten()).cloned());
        args
    }
}

/// Writes a file that only its owner can read, because nodes reject other secret files.
fn write_secret(file: &Path, secret: &str) {
    use std::io::Write;
    use std::os::unix::fs::OpenOptionsExt;
    let mut options = std::fs::OpenOptions::new();
    let opened = options.create(true).write(true).truncate(true).mode(0o600).open(file);
    opened.and_then(|mut file| writeln!(file, "{secret}")).expect("write a secret file");
}
