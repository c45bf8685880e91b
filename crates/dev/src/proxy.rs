//! A proxy that injects network faults between two nodes: cuts, stalls, delays and datagram loss.
//!
//! A proxy listens on one port number for TCP and UDP, and forwards to one target. `dev` and the
//! tests start a proxy for each ordered pair of nodes. They pass its address to the first node of
//! the pair with `--dial NAME=ADDR`.
//!
//! Datagrams are forwarded to the target only. Nodes reply to the address in the authenticated
//! datagram, not to its source address. So replies pass through the proxy of the opposite pair.
//!
//! Invariants:
//!
//! - Without faults, all data arrives in order.
//! - The queues of a proxy are bounded.
//! - The proxy refuses connections while its target does, because nodes use refusals as evidence.
//! - A fault applies to all data that the proxy reads after the call that sets it.

mod datagrams;
mod faults;
mod listener;
mod rng;
mod stream;
#[cfg(test)]
mod tests;

use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use socket2::Socket;
use tokio::sync::watch;
use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor, Task};

use faults::{Faults, TargetFaults};
use rng::Odds;

/// How often to try to find a port number that is free for both TCP and UDP.
const PORT_TRIES_MAX: usize = 64;

/// The traffic that a fault affects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultTarget {
    /// Data of connections, from the client to the target.
    Upstream,
    /// Data of connections, from the target to the client.
    Downstream,
    /// Datagrams, which only go to the target.
    Datagrams,
}

const ALL: [FaultTarget; 3] =
    [FaultTarget::Upstream, FaultTarget::Downstream, FaultTarget::Datagrams];

/// Starts proxies.
#[derive(Debug)]
pub struct Proxy;

/// Sets the faults of a proxy and reports its traffic. The handle that `Proxy` returns controls all
/// traffic. Clones are cheap. Dropping a handle does not stop the proxy.
#[derive(Debug, Clone)]
pub struct ProxyHandle {
    shared: Arc<ProxyInner>,
    fault_targets: Vec<FaultTarget>,
}

#[derive(Debug)]
struct ProxyInner {
    addr: SocketAddr,
    target: SocketAddr,
    clock: Clock,
    faults: watch::Sender<Faults>,
    counters: Counters,
    /// How often a probability was set.
    settings: AtomicU64,
    stop: Shutdown,
}

#[derive(Debug, Default)]
struct Counters {
    connections: AtomicU64,
    bytes_upstream: AtomicU64,
    bytes_downstream: AtomicU64,
    resets: AtomicU64,
    cuts_hitting_data: AtomicU64,
    datagrams: AtomicU64,
    datagrams_dropped: AtomicU64,
    datagrams_doubled: AtomicU64,
    datagrams_late: AtomicU64,
}

/// Traffic since the proxy started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ProxyReport {
    /// Connections that reached the target.
    pub connections: u64,
    pub bytes_upstream: u64,
    pub bytes_downstream: u64,
    /// Connections that a cut reset.
    pub resets: u64,
    /// Reset connections with queued data, or with traffic in the last 10 ms. Only these cuts can
    /// lose data.
    pub cuts_hitting_data: u64,
    /// Forwarded datagrams, including duplicates.
    pub datagrams: u64,
    pub datagrams_dropped: u64,
    pub datagrams_doubled: u64,
    pub datagrams_late: u64,
}

impl Proxy {
    /// Listens on a free port of 127.0.0.1 until `stop` is called or the supervisor shuts down.
    /// Requires a Tokio runtime.
    pub fn start(
        supervisor: &Supervisor,
        clock: Clock,
        target: SocketAddr,
    ) -> io::Result<ProxyHandle> {
        Self::start_at(Ipv4Addr::LOCALHOST, supervisor, clock, target)
    }

    /// Like `start`, but listens on another address of this host.
    pub fn start_at(
        at: Ipv4Addr,
        supervisor: &Supervisor,
        clock: Clock,
        target: SocketAddr,
    ) -> io::Result<ProxyHandle> {
        let (reservation, udp) = bind_both(at)?;
        let addr = udp.local_addr()?;
        let listener = listener::listen(addr)?;
        udp.set_nonblocking(true)?;
        let inbound = tokio::net::UdpSocket::from_std(udp)?;
        // A separate socket. The proxy must not forward the target's replies back to it, and
        // refusals of the target must not interrupt reading.
        let outbound = UdpSocket::bind(SocketAddr::new(unspecified(target), 0))?;
        outbound.set_nonblocking(true)?;
        let outbound = tokio::net::UdpSocket::from_std(outbound)?;

        let shared = Arc::new(ProxyInner {
            addr,
            target,
            clock,
            faults: watch::Sender::new(Faults::default()),
            counters: Counters::default(),
            settings: AtomicU64::new(0),
            stop: supervisor.shutdown().child_token(),
        });
        let task = || Task::Client(format!("proxy {addr} to {target}"));
        let listener = listener::run(supervisor.clone(), shared.clone(), reservation, listener);
        supervisor.spawn(task(), listener);
        supervisor.spawn(task(), datagrams::run(shared.clone(), inbound, outbound));
        Ok(ProxyHandle { shared, fault_targets: ALL.into() })
    }
}

impl ProxyHandle {
    /// The address to connect to, for TCP and UDP.
    pub fn addr(&self) -> SocketAddr {
        self.shared.addr
    }

    pub fn target(&self) -> SocketAddr {
        self.shared.target
    }

    /// Returns a handle of the same proxy that controls only this traffic.
    #[must_use]
    pub fn only(&self, fault_targets: &[FaultTarget]) -> Self {
        Self { shared: self.shared.clone(), fault_targets: fault_targets.to_vec() }
    }

    /// Resets all connections, refuses new ones and drops datagrams, including queued ones. A
    /// connection can't be cut in one direction, so a cut of either direction cuts both.
    pub fn cut(&self) {
        self.change(|faults| faults.cut = true);
    }

    /// Returns whether any of the controlled traffic is cut.
    pub fn is_cut(&self) -> bool {
        let faults = self.shared.faults.borrow();
        self.fault_targets.iter().any(|fault_target| faults.of(*fault_target).cut)
    }

    /// Stops all traffic without an error. Connections stay open, and new ones are accepted. Their
    /// data waits, and datagrams are dropped.
    pub fn half_open(&self) {
        self.change(|faults| faults.half_open = true);
    }

    /// Delays all data that the proxy reads from now on. Zero ends the delay. The order stays the
    /// same.
    pub fn delay(&self, delay: Duration) {
        self.change(|faults| faults.delay = delay);
    }

    /// Holds all data. For connections, the limit is 1 MiB in each direction, and then the proxy
    /// stops reading. For datagrams, the limit is 4,096, and then the proxy drops new ones.
    pub fn hold(&self) {
        self.change(|faults| faults.held = true);
    }

    /// Sends the held data at once and in order.
    pub fn release(&self) {
        self.change(|faults| faults.held = false);
    }

    /// Ends all faults of the controlled traffic.
    pub fn heal(&self) {
        self.change(|faults| {
            *faults = TargetFaults { cuts: faults.cuts, ..TargetFaults::default() }
        });
    }

    /// Drops each datagram with probability `p`, from 0 to 1. The same seed drops the same
    /// datagrams.
    pub fn datagram_loss(&self, p: f64, seed: u64) {
        let odds = self.odds(p, seed);
        self.change_datagrams(|faults| faults.loss = odds);
    }

    /// Sends each datagram twice with probability `p`.
    pub fn datagram_duplication(&self, p: f64, seed: u64) {
        let odds = self.odds(p, seed);
        self.change_datagrams(|faults| faults.duplication = odds);
    }

    /// Delays each datagram by up to 30 ms with probability `p`, so that later ones overtake it.
    pub fn datagram_reordering(&self, p: f64, seed: u64) {
        let odds = self.odds(p, seed);
        self.change_datagrams(|faults| faults.reordering = odds);
    }

    pub fn report(&self) -> ProxyReport {
        let counters = &self.shared.counters;
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        ProxyReport {
            connections: read(&counters.connections),
            bytes_upstream: read(&counters.bytes_upstream),
            bytes_downstream: read(&counters.bytes_downstream),
            resets: read(&counters.resets),
            cuts_hitting_data: read(&counters.cuts_hitting_data),
            datagrams: read(&counters.datagrams),
            datagrams_dropped: read(&counters.datagrams_dropped),
            datagrams_doubled: read(&counters.datagrams_doubled),
            datagrams_late: read(&counters.datagrams_late),
        }
    }

    /// Closes the port and all connections.
    pub fn stop(&self) {
        self.shared.stop.cancel();
    }

    fn change(&self, change: impl Fn(&mut TargetFaults)) {
        self.shared.faults.send_modify(|faults| {
            for fault_target in &self.fault_targets {
                let active = faults.of_mut(*fault_target);
                let was_cut = active.cut;
                change(active);
                active.cuts += u64::from(active.cut && !was_cut);
            }
        });
    }

    fn odds(&self, p: f64, seed: u64) -> Odds {
        Odds::new(p, seed, 1 + self.shared.settings.fetch_add(1, Ordering::Relaxed))
    }

    fn change_datagrams(&self, change: impl Fn(&mut TargetFaults)) {
        self.only(&[FaultTarget::Datagrams]).change(change);
    }
}

fn add(counter: &AtomicU64, by: u64) {
    counter.fetch_add(by, Ordering::Relaxed);
}

/// Binds one port number for both TCP and UDP. The TCP socket never listens. It reserves the number
/// while the proxy refuses connections.
fn bind_both(at: Ipv4Addr) -> io::Result<(Socket, UdpSocket)> {
    let mut tries = 0;
    loop {
        tries += 1;
        let reservation = listener::bind(SocketAddr::from((at, 0)))?;
        let addr = reservation.local_addr()?.as_socket().ok_or(io::ErrorKind::AddrNotAvailable)?;
        match UdpSocket::bind(addr) {
            Ok(udp) => return Ok((reservation, udp)),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && tries < PORT_TRIES_MAX => {}
            Err(error) => return Err(error),
        }
    }
}

const fn unspecified(like: SocketAddr) -> std::net::IpAddr {
    match like {
        SocketAddr::V4(_) => std::net::IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        SocketAddr::V6(_) => std::net::IpAddr::V6(std::net::Ipv6Addr::UNSPECIFIED),
    }
}
