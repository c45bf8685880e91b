//! A fault proxy for each ordered pair of nodes. Connections and gossip from node `from` to node
//! `to` pass through the proxy of this pair.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use waxwing_dev::proxy::{Proxy, ProxyHandle};
use waxwing_runtime::supervise::{Clock, Supervisor};

#[derive(Debug)]
pub struct ProxyMesh {
    pairs: BTreeMap<(usize, usize), ProxyHandle>,
}

impl ProxyMesh {
    /// Starts the proxies. `targets` are the peer addresses of the nodes, by index.
    pub fn start(supervisor: &Supervisor, clock: Clock, targets: &[SocketAddr]) -> Self {
        let mut pairs = BTreeMap::new();
        for from in 0..targets.len() {
            for (to, target) in targets.iter().enumerate().filter(|(to, _)| *to != from) {
                let proxy = Proxy::start(supervisor, clock, *target).expect("start a proxy");
                pairs.insert((from, to), proxy);
            }
        }
        Self { pairs }
    }

    /// The proxy that `from` uses to reach `to`.
    pub fn pair(&self, from: usize, to: usize) -> &ProxyHandle {
        &self.pairs[&(from, to)]
    }

    /// The proxies between `a` and `b`, in both directions.
    pub fn between(&self, a: usize, b: usize) -> [&ProxyHandle; 2] {
        [self.pair(a, b), self.pair(b, a)]
    }

    /// All proxies between `node` and the other nodes.
    pub fn of_node(&self, node: usize) -> impl Iterator<Item = &ProxyHandle> {
        let touches = move |(from, to): &(usize, usize)| *from == node || *to == node;
        self.pairs.iter().filter(move |(pair, _)| touches(pair)).map(|(_, proxy)| proxy)
    }

    pub fn all(&self) -> impl Iterator<Item = &ProxyHandle> {
        self.pairs.values()
    }
}
