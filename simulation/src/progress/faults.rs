//! The distances between the nodes, and the ways in which a network breaks in part.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_tests::rng::Rng;

use crate::cluster::Cluster;
use crate::switchboard::Protocol::{Tcp, Udp};

/// Linux waits at least this long, plus a round trip, before it sends a packet again.
const RETRANSMIT_AFTER: Duration = Duration::from_millis(200);

/// Nodes in three zones. Neighbouring names share a zone.
#[derive(Debug)]
pub(super) struct Topology {
    pub(super) nodes: usize,
    pub(super) loss_percent: usize,
    round_trips: BTreeMap<(usize, usize), Duration>,
}

impl Topology {
    pub(super) fn draw(fault: NetworkFault, rng: &mut Rng) -> Self {
        let nodes = if fault == NetworkFault::LogAndCopyCut { 5 } else { *rng.pick(&[3, 3, 3, 5]) };
        let (ms, loss_percent) = rng.pick(&[(2..10, 0), (2..300, 1), (250..300, 2)]).clone();
        let pairs = (0..nodes).flat_map(|a| (0..a).map(move |b| (b, a)));
        let round_trips = pairs.map(|pair| (pair, rng.ms(ms.clone()))).collect();
        Self { nodes, loss_percent, round_trips }
    }

    pub(super) const fn zone(&self, node: usize) -> usize {
        node * 3 / self.nodes
    }

    pub(super) fn round_trip_max(&self) -> Duration {
        self.round_trips.values().copied().max().unwrap_or_default()
    }

    /// Gives the network these distances, and no fault.
    pub(super) fn restore(&self, cluster: &Cluster) {
        let switchboard = &cluster.shared.switchboard;
        switchboard.unblock_all();
        switchboard.set_datagrams(self.loss_percent, 0);
        for ((a, b), round_trip) in &self.round_trips {
            let (a, b) = (cluster.addresses[*a], cluster.addresses[*b]);
            cluster.sim.set_link_latency(a, b, *round_trip / 2);
            switchboard.set_retransmission(a, b, *round_trip + RETRANSMIT_AFTER);
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NetworkFault {
    NoUdp,
    NoUdpOut,
    NoTcp,
    /// A firewall refuses new connections to a node, and allows those that the node opens.
    NoTcpIn,
    NoTcpOut,
    /// Nothing arrives at a node, but its datagrams leave.
    NothingIn,
    PairCut,
    /// One node can't connect to one other node.
    PairNoTcp,
    /// All traffic of a node waits in long queues.
    SlowNode,
    /// The hosts of a zone lose power, so they close no connection.
    ZoneLost,
    /// Two of five nodes are cut off, and one of them has the copy of the other's log.
    LogAndCopyCut,
}

impl NetworkFault {
    pub(super) const ALL: [Self; 11] = [
        Self::NoUdp,
        Self::NoUdpOut,
        Self::NoTcp,
        Self::NoTcpIn,
        Self::NothingIn,
        Self::PairCut,
        Self::PairNoTcp,
        Self::SlowNode,
        Self::ZoneLost,
        Self::LogAndCopyCut,
        Self::NoTcpOut,
    ];

    /// The code that the status of a healthy node must have.
    pub(super) const fn problem(self) -> &'static str {
        match self {
            Self::NoUdp | Self::NoUdpOut => "udp_blocked",
            Self::NoTcp
            | Self::NoTcpOut
            | Self::NoTcpIn
            | Self::NothingIn
            | Self::ZoneLost
            | Self::LogAndCopyCut => "member_down",
            Self::PairCut | Self::PairNoTcp => "link_relayed",
            Self::SlowNode => "member_slow",
        }
    }

    /// Begins the fault at the first node of the pair. Returns the nodes whose clients may suffer.
    pub(super) fn inject(
        self,
        [node, other]: [usize; 2],
        topology: &Topology,
        cluster: &mut Cluster,
    ) -> Vec<usize> {
        let (outgoing, incoming): (&[_], &[_]) = match self {
            Self::NoUdp => (&[Udp], &[Udp]),
            Self::NoUdpOut => (&[Udp], &[]),
            Self::NoTcp => (&[Tcp], &[Tcp]),
            Self::NoTcpIn => (&[], &[Tcp]),
            Self::NothingIn => (&[Tcp], &[Tcp, Udp]),
            Self::PairCut | Self::ZoneLost | Self::LogAndCopyCut => (&[Tcp, Udp], &[Tcp, Udp]),
            Self::PairNoTcp | Self::NoTcpOut => (&[Tcp], &[]),
            Self::SlowNode => (&[], &[]),
        };
        let is_pair = matches!(self, Self::PairCut | Self::PairNoTcp);
        let is_hit = |it: &usize| match self {
            Self::ZoneLost => topology.zone(*it) == topology.zone(node),
            Self::LogAndCopyCut => [0, 2].contains(it),
            _ => *it == node,
        };
        let (hit, mut peers): (Vec<_>, Vec<_>) = (0..topology.nodes).partition(is_hit);
        peers.retain(|peer| !is_pair || *peer == other);
        for node in &hit {
            for peer in &peers {
                let (node, peer) = (cluster.addresses[*node], cluster.addresses[*peer]);
                outgoing.iter().for_each(|it| cluster.shared.switchboard.block(*it, node, peer));
                incoming.iter().for_each(|it| cluster.shared.switchboard.block(*it, peer, node));
                if self == Self::SlowNode {
                    cluster.sim.set_link_latency(node, peer, Duration::from_millis(600));
                }
            }
            if self == Self::ZoneLost {
                cluster.kill(*node);
            }
        }
        if is_pair || matches!(self, Self::NoUdp | Self::NoUdpOut) { Vec::new() } else { hit }
    }
}
