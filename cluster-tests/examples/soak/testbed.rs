//! The five nodes and the connections between them.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use cluster_tests::cluster::{Cluster, Lab, Options};
use cluster_tests::history::Recorder;
use cluster_tests::{faults, leases, ports, wait};
use tempfile::TempDir;
use waxwing_dev::proxy::{Proxy, ProxyHandle};
use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor};

pub(crate) const NODES: usize = 5;
/// This node has all faults but kills, because a restart would hide its leaks.
pub(crate) const SURVIVOR: usize = 0;
const CONVERGED_WITHIN: Duration = Duration::from_secs(60);
/// Small limits, so that holding a link for a few seconds fills its window.
const FLAGS: &[&str] = &["--limits-payload", "64KiB", "--limits-link-window", "256KiB"];

pub(crate) struct Testbed {
    cluster: Cluster,
    lab: Option<Arc<Lab>>,
    why_no_lab: String,
    /// The proxy that the first node uses to reach the second.
    proxies: BTreeMap<(usize, usize), ProxyHandle>,
    redis: Vec<SocketAddr>,
    /// Data of the nodes. Declared after `cluster`, because the directory must outlive the
    /// processes.
    _data: TempDir,
    _supervisor: Supervisor,
}

impl Testbed {
    pub(crate) async fn start(clock: Clock) -> Self {
        let (lab, why_no_lab) = match Lab::build(5) {
            Ok(lab) => (Some(Arc::new(lab)), String::new()),
            Err(error) => (None, format!("{error:#}")),
        };
        let supervisor = Supervisor::new(Shutdown::new());
        let ports_by_node: Vec<ports::Ports> = match &lab {
            Some(lab) => (0..NODES).map(|node| lab.ports(node)).collect(),
            None => std::iter::repeat_with(ports::Ports::reserve).take(NODES).collect(),
        };
        let at = lab.as_ref().map_or(Ipv4Addr::LOCALHOST, |lab| lab.outside());
        let redis: Vec<SocketAddr> = ports_by_node
            .iter()
            .map(|ports| match &lab {
                Some(_) => SocketAddr::new(ports.grpc.ip(), 7403),
                None => ports::reserve_tcp(),
            })
            .collect();
        let mut proxies = BTreeMap::new();
        let data =
            tempfile::Builder::new().prefix("waxwing-soak-").tempdir().expect("create a directory");
        // With a data directory, a killed node returns as the same Raft member.
        let with_group = leases::options(NODES, Some(data.path()));
        let own = redis.iter().map(|redis| vec!["--listen-redis".to_owned(), redis.to_string()]);
        let mut options = Options {
            flags: FLAGS.iter().map(|flag| (*flag).to_owned()).chain(with_group.flags).collect(),
            flags_of: own
                .zip(with_group.flags_of)
                .map(|(own, data)| [own, data].concat())
                .collect(),
            all_ports: ports_by_node.clone(),
            lab: lab.clone(),
            ..Options::default()
        };
        if lab.is_some() {
            options.secret = Some("the secret of the soak".to_owned());
            options.flags.push("--insecure".to_owned());
        }
        for from in 0..NODES {
            for (to, ports) in ports_by_node.iter().enumerate() {
                if from == to || (lab.is_some() && is_direct(from, to)) {
                    continue;
                }
                let proxy =
                    Proxy::start_at(at, &supervisor, clock, ports.peer).expect("start a proxy");
                options.dialed_over.insert((from, to), proxy.addr());
                proxies.insert((from, to), proxy);
            }
        }
        let cluster = Cluster::start(NODES, options).await;
        let recorder = Recorder::new(clock);
        let available = leases::until_available(cluster.as_nodes(), &recorder).await;
        available.expect("the nodes form a Raft group");
        Self { cluster, lab, why_no_lab, proxies, redis, _data: data, _supervisor: supervisor }
    }

    pub(crate) fn redis(&self, node: usize) -> SocketAddr {
        self.redis[node]
    }

    /// Waits until every node lists all nodes as ready and is connected to them. Returns the time
    /// that took.
    pub(crate) async fn until_converged(&self) -> Result<Duration, String> {
        let converged = async || self.converged().await;
        let polled = wait::poll(self.cluster.clock(), CONVERGED_WITHIN, converged).await;
        polled
            .map(|((), took)| took)
            .map_err(|why| format!("not converged within {CONVERGED_WITHIN:?}: {why}"))
    }

    async fn converged(&self) -> Result<(), String> {
        for node in self.cluster.nodes() {
            let status =
                node.status().await.map_err(|error| format!("{}: {error:#}", node.name))?;
            if status.ready() != self.cluster.names() || !status.converged() {
                return Err(format!("{} lists {:?}", node.name, status.members()));
            }
        }
        Ok(())
    }

    pub(crate) fn not_run(&self) -> Vec<String> {
        match self.lab {
            Some(_) => Vec::new(),
            None => vec![format!("one-way cuts: no network namespaces here ({})", self.why_no_lab)],
        }
    }
}

impl faults::Testbed for Testbed {
    fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    fn proxy(&self, from: usize, to: usize) -> Option<&ProxyHandle> {
        self.proxies.get(&(from, to))
    }

    fn lab(&self) -> Option<&Lab> {
        self.lab.as_deref()
    }
}

/// Each node has two direct neighbours and two behind proxies.
const fn is_direct(a: usize, b: usize) -> bool {
    matches!(a.abs_diff(b), 1 | 4)
}
