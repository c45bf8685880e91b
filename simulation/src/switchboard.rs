//! Faults that turmoil's network doesn't offer: connections that break or stall, datagrams that
//! are lost or duplicated, and firewalls for one protocol. The switchboard also knows which hosts
//! are partitioned. The simulation controls it, and the sockets obey it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Waker};
use std::time::Duration;

use cluster_tests::rng::Rng;

use crate::traffic::{Traffic, Undecoded};

/// Shared state of the network. A clone refers to the same state.
#[derive(Debug, Clone)]
pub(crate) struct Switchboard(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    rng: Rng,
    /// Pairs of hosts for which the first can't send to the second.
    partitions: BTreeSet<(IpAddr, IpAddr)>,
    /// The first host can't send datagrams to the second one, or can't connect to it.
    blocked: BTreeSet<(Protocol, IpAddr, IpAddr)>,
    /// For two hosts whose TCP loses packets: how long it needs to send a packet again.
    retransmissions: BTreeMap<(IpAddr, IpAddr), Duration>,
    ends: Vec<Weak<ConnectionEnd>>,
    loss_percent: usize,
    twice_percent: usize,
    /// `None` unless the simulation counts it.
    traffic: Option<Traffic>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Protocol {
    Tcp,
    Udp,
}

/// One end of a connection.
#[derive(Debug)]
pub(crate) struct ConnectionEnd {
    local: IpAddr,
    remote: IpAddr,
    is_dialer: bool,
    state: Mutex<EndState>,
}

#[derive(Debug, Default)]
struct EndState {
    broken: bool,
    /// The end receives nothing, not even a reset.
    silent: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
    written: Undecoded,
}

/// What happens to a datagram.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    Lost,
    Once,
    Twice,
}

/// What a read from a connection returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReadState {
    /// The bytes that arrive.
    Open,
    /// Nothing. The read never ends.
    Silent,
    /// An error.
    Broken,
}

impl Switchboard {
    pub(crate) fn new(rng: Rng) -> Self {
        Self(Arc::new(Mutex::new(State {
            rng,
            partitions: BTreeSet::new(),
            blocked: BTreeSet::new(),
            retransmissions: BTreeMap::new(),
            ends: Vec::new(),
            loss_percent: 0,
            twice_percent: 0,
            traffic: None,
        })))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Registers one end of a new connection.
    pub(crate) fn connection_end(
        &self,
        local: IpAddr,
        remote: IpAddr,
        is_dialer: bool,
    ) -> Arc<ConnectionEnd> {
        let end = Arc::new(ConnectionEnd { local, remote, is_dialer, state: Mutex::default() });
        let mut state = self.state();
        end.state().silent = state.blocked.contains(&end.firewall_rule());
        state.ends.retain(|end| end.strong_count() > 0);
        state.ends.push(Arc::downgrade(&end));
        end
    }

    /// Breaks every connection between two hosts, as a reset does. Returns the number of ends.
    pub(crate) fn cut(&self, a: IpAddr, b: IpAddr) -> usize {
        let ends: Vec<_> = self.state().ends.iter().filter_map(Weak::upgrade).collect();
        let between = |end: &&Arc<ConnectionEnd>| {
            (end.local, end.remote) == (a, b) || (end.local, end.remote) == (b, a)
        };
        ends.iter().filter(between).map(|end| end.cut()).count()
    }

    /// Breaks the connections between two hosts at one end. The other end doesn't notice.
    pub(crate) fn half_open(&self, broken: IpAddr, silent: IpAddr) {
        let ends: Vec<_> = self.state().ends.iter().filter_map(Weak::upgrade).collect();
        // Silence one end before the other breaks. Otherwise, it would read the reset.
        for end in ends.iter().filter(|end| (end.local, end.remote) == (silent, broken)) {
            end.state().silent = true;
        }
        for end in ends.iter().filter(|end| (end.local, end.remote) == (broken, silent)) {
            end.cut();
        }
    }

    /// Starts or ends a partition in one direction.
    pub(crate) fn set_partition(&self, from: IpAddr, to: IpAddr, partitioned: bool) {
        let mut state = self.state();
        if partitioned {
            state.partitions.insert((from, to));
        } else {
            state.partitions.remove(&(from, to));
        }
    }

    /// Returns whether a partition separates two hosts in at least one direction.
    pub(crate) fn is_partitioned(&self, a: IpAddr, b: IpAddr) -> bool {
        let state = self.state();
        state.partitions.contains(&(a, b)) || state.partitions.contains(&(b, a))
    }

    /// Drops the datagrams that one host sends to another, or the connections that it opens.
    pub(crate) fn block(&self, protocol: Protocol, from: IpAddr, to: IpAddr) {
        let mut state = self.state();
        state.blocked.insert((protocol, from, to));
        for end in state.ends.iter().filter_map(Weak::upgrade) {
            end.state().silent |= end.firewall_rule() == (protocol, from, to);
        }
    }

    pub(crate) fn unblock_all(&self) {
        self.state().blocked.clear();
    }

    pub(crate) fn is_blocked(&self, protocol: Protocol, from: IpAddr, to: IpAddr) -> bool {
        self.state().blocked.contains(&(protocol, from, to))
    }

    /// Lets TCP between two hosts lose as many packets as UDP.
    pub(crate) fn set_retransmission(&self, a: IpAddr, b: IpAddr, after: Duration) {
        self.state().retransmissions.extend([((a, b), after), ((b, a), after)]);
    }

    /// Returns how long the next bytes for this end wait, if their packet is lost.
    pub(crate) fn stall(&self, end: &ConnectionEnd) -> Option<Duration> {
        let after = *self.state().retransmissions.get(&(end.local, end.remote))?;
        (self.fate() == Fate::Lost).then_some(after)
    }

    pub(crate) fn set_datagrams(&self, loss_percent: usize, twice_percent: usize) {
        let mut state = self.state();
        (state.loss_percent, state.twice_percent) = (loss_percent, twice_percent);
    }

    /// Returns the traffic since the last call. The first call must precede all connections.
    pub(crate) fn restart_traffic(&self) -> Traffic {
        self.state().traffic.replace(Traffic::default()).unwrap_or_default()
    }

    pub(crate) fn count_write(&self, bytes: &[u8], end: &ConnectionEnd) {
        if let Some(traffic) = &mut self.state().traffic {
            traffic.add_write(bytes, &mut end.state().written);
        }
    }

    pub(crate) fn fate(&self) -> Fate {
        let mut state = self.state();
        let (loss, twice) = (state.loss_percent, state.twice_percent);
        let random = state.rng.below(100);
        if random < loss {
            Fate::Lost
        } else if random < loss + twice {
            Fate::Twice
        } else {
            Fate::Once
        }
    }
}

impl ConnectionEnd {
    fn state(&self) -> MutexGuard<'_, EndState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn firewall_rule(&self) -> (Protocol, IpAddr, IpAddr) {
        let (local, remote) = (self.local, self.remote);
        if self.is_dialer { (Protocol::Tcp, local, remote) } else { (Protocol::Tcp, remote, local) }
    }

    fn cut(&self) {
        let wakers = {
            let mut state = self.state();
            state.broken = true;
            [state.reader.take(), state.writer.take()]
        };
        wakers.into_iter().flatten().for_each(Waker::wake);
    }

    /// Returns what a read returns. If the connection breaks later, the reader wakes up.
    pub(crate) fn read_state(&self, cx: &Context<'_>) -> ReadState {
        let mut state = self.state();
        state.reader = Some(cx.waker().clone());
        match (state.broken, state.silent) {
            (true, _) => ReadState::Broken,
            (false, true) => ReadState::Silent,
            (false, false) => ReadState::Open,
        }
    }

    /// Returns whether the connection takes data. If it breaks later, the writer wakes up.
    pub(crate) fn is_writable(&self, cx: &Context<'_>) -> bool {
        let mut state = self.state();
        state.writer = Some(cx.waker().clone());
        !state.broken
    }
}
