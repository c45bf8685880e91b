//! Limits the file descriptors that clients may use. The rest is a reserve for links, files, health
//! checks and operators.
//!
//! The limit belongs to the process, so all fronts share one count. When clients have all of their
//! descriptors, the gRPC and HTTP ports accept connections with descriptors of the reserve. Clients
//! are refused there. `ReservedConnections` limits the number of these connections.
//!
//! Pages leave some descriptors to backends. Both get fewer while memory is short.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit, setrlimit};

use super::{Clock, LogLimit, Shutdown};
use crate::log;
use crate::memory::{self, Pressure};
use crate::metrics::names;

/// A node without clients and peers has 19 open files, and each peer adds four.
const RESERVE_MIN: usize = 64;
/// Several refusals in this time cause one log line.
const LOG_EVERY: Duration = Duration::from_secs(10);
/// A refusal is a problem of the node for this long.
const SHOWN_FOR: Duration = Duration::from_secs(60);
/// Limit for the connections of one port that use reserved descriptors.
const RESERVED_CONNECTIONS_MAX: usize = 64;
/// Pages leave a twentieth of the clients' descriptors to backends, up to this many.
const FOR_BACKENDS_MAX: usize = 256;

/// Raises the soft limit of open files to the hard one, for this process and its children. Returns
/// the limit.
pub fn raise_file_limit() -> io::Result<u64> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
    if soft < hard {
        setrlimit(Resource::RLIMIT_NOFILE, hard, hard)?;
    }
    Ok(hard)
}

/// The file descriptors for clients of this process. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Descriptors {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    clients_max: usize,
    pages_max: usize,
    /// Number of connections up to which the memory budget admits pages.
    pages_in_budget: AtomicUsize,
    reserve: usize,
    taken: AtomicUsize,
    clock: Clock,
    log: LogLimit,
    /// Until when the last refusal is a problem, in microseconds.
    refusing_until: AtomicU64,
}

/// One used file descriptor. Dropping it frees it.
#[derive(Debug)]
pub struct Descriptor {
    shared: Arc<Shared>,
}

/// A descriptor for a new connection.
#[derive(Debug)]
pub enum Place {
    Client(Descriptor),
    /// From the reserve. The connection is only for health checks and operators.
    Reserved(Descriptor),
}

impl Descriptors {
    /// Uses the soft limit of the process at the time of the first call.
    pub fn of_process() -> Self {
        static OF_PROCESS: OnceLock<Descriptors> = OnceLock::new();
        let read = || {
            let soft = getrlimit(Resource::RLIMIT_NOFILE).map_or(u64::MAX, |(soft, _)| soft);
            Self::new(usize::try_from(soft).unwrap_or(usize::MAX))
        };
        OF_PROCESS.get_or_init(read).clone()
    }

    /// Uses a given limit of open files.
    pub fn new(soft_limit: usize) -> Self {
        let reserve = RESERVE_MIN.max(soft_limit / 10);
        let clients_max = soft_limit.saturating_sub(reserve);
        let shared = Shared {
            clients_max,
            pages_max: clients_max - FOR_BACKENDS_MAX.min(clients_max / 20),
            pages_in_budget: AtomicUsize::new(usize::MAX),
            reserve,
            taken: AtomicUsize::new(0),
            clock: Clock::new(),
            log: LogLimit::new(LOG_EVERY),
            refusing_until: AtomicU64::new(0),
        };
        Self { shared: Arc::new(shared) }
    }

    /// How many clients can be connected at the same time.
    pub fn clients_max(&self) -> usize {
        self.shared.clients_max
    }

    /// Takes a descriptor for a client of `port`. If only the reserve is left, it reports the
    /// refusal and returns `None`.
    pub fn take(&self, port: &str, from: SocketAddr) -> Option<Descriptor> {
        let descriptor = self.try_take();
        if descriptor.is_none() {
            self.report_refusal(port, from);
        }
        descriptor
    }

    /// Takes a descriptor for a client, or one of the reserve if clients have all of theirs.
    pub fn take_place(&self) -> Place {
        self.try_take().map_or_else(|| self.reserved_place(), Place::Client)
    }

    /// Takes a descriptor of the reserve. Limit their number with `ReservedConnections`.
    pub fn reserved_place(&self) -> Place {
        self.shared.taken.fetch_add(1, Ordering::Relaxed);
        Place::Reserved(Descriptor { shared: self.shared.clone() })
    }

    /// Number of open connections.
    pub fn taken(&self) -> usize {
        self.shared.taken.load(Ordering::Relaxed)
    }

    /// Whether the clients have all of their descriptors, or all of their memory.
    pub fn are_taken(&self) -> bool {
        self.taken() >= self.shared.clients_max || Pressure::Full.is_reached()
    }

    pub fn has_room_for_page(&self) -> bool {
        self.taken()
            < self.shared.pages_in_budget.load(Ordering::Relaxed).min(self.shared.pages_max)
    }

    /// Admits pages only while fewer connections are open.
    pub fn limit_pages(&self, connections: usize) {
        self.shared.pages_in_budget.store(connections, Ordering::Relaxed);
    }

    /// Number of connections of one port that may use the reserve.
    pub fn reserved_max(&self) -> usize {
        (self.shared.reserve / 4).min(RESERVED_CONNECTIONS_MAX)
    }

    /// Reports a client that was refused for lack of descriptors or memory: in metrics, in the log,
    /// and as a problem of the node.
    pub fn report_refusal(&self, port: &str, from: SocketAddr) {
        if self.shared.pages_in_budget.load(Ordering::Relaxed) < self.shared.pages_max {
            return memory::count_refusal();
        }
        metrics::counter!(names::LIMIT_REJECTIONS, "limit" => "descriptors").increment(1);
        let until = (self.shared.clock.now() + SHOWN_FOR).as_micros();
        self.shared.refusing_until.store(until, Ordering::Relaxed);
        if self.shared.log.allows(self.shared.clock.now()) {
            log::warn!(
                %from,
                max = self.shared.clients_max,
                "connection refused on the {port} port: no file descriptors left for clients; \
                 raise the limit of open files (ulimit -n, LimitNOFILE)"
            );
        }
    }

    /// Whether a client was refused recently.
    pub fn is_refusing(&self) -> bool {
        self.shared.clock.now().as_micros() < self.shared.refusing_until.load(Ordering::Relaxed)
    }

    fn try_take(&self) -> Option<Descriptor> {
        let max = if Pressure::Full.is_reached() { 0 } else { self.shared.clients_max };
        let one_more = |taken| (taken < max).then_some(taken + 1);
        let taken = self.shared.taken.try_update(Ordering::Relaxed, Ordering::Relaxed, one_more);
        taken.ok().map(|_| Descriptor { shared: self.shared.clone() })
    }
}

/// The latest connections of a port that use reserved descriptors. When there are too many, a new
/// one closes the oldest. So clients that keep such a connection open cannot block health checks.
#[derive(Debug)]
pub struct ReservedConnections {
    max: usize,
    latest: VecDeque<Shutdown>,
}

impl ReservedConnections {
    pub fn new(descriptors: &Descriptors) -> Self {
        Self { max: descriptors.reserved_max(), latest: VecDeque::new() }
    }

    /// Adds a connection. The returned signal closes it, and `shutdown` does, too.
    pub fn add(&mut self, shutdown: &Shutdown) -> Shutdown {
        if self.latest.len() >= self.max
            && let Some(oldest) = self.latest.pop_front()
        {
            oldest.cancel();
        }
        let close = shutdown.child_token();
        self.latest.push_back(close.clone());
        close
    }
}

impl Drop for Descriptor {
    fn drop(&mut self) {
        self.shared.taken.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::{Descriptors, Place, ReservedConnections};
    use crate::supervise::Shutdown;

    #[test]
    fn clients_leave_the_reserve() {
        for (soft, clients) in [(0, 0), (64, 0), (200, 136), (1_024, 922), (20_000, 18_000)] {
            assert_eq!(Descriptors::new(soft).shared.clients_max, clients, "{soft}");
        }
        assert!(Descriptors::new(usize::MAX).try_take().is_some());
    }

    #[test]
    fn dropped_descriptor_can_be_taken_again() {
        let descriptors = Descriptors::new(66);
        let first = descriptors.try_take().expect("the first of two");
        let _second = descriptors.try_take().expect("the second of two");
        assert!(descriptors.try_take().is_none());
        drop(first);
        assert!(descriptors.try_take().is_some());
    }

    #[test]
    fn reserved_places_are_left_when_clients_are_refused() {
        let descriptors = Descriptors::new(65);
        let client = descriptors.take_place();
        assert!(matches!(client, Place::Client(_)), "{client:?}");
        assert!(descriptors.are_taken() && !descriptors.is_refusing());
        let health_check = descriptors.take_place();
        assert!(matches!(health_check, Place::Reserved(_)), "{health_check:?}");
        assert!(descriptors.take("test", ([127, 0, 0, 1], 1).into()).is_none());
        assert!(descriptors.is_refusing());
        drop((client, health_check));
        assert!(matches!(descriptors.take_place(), Place::Client(_)));
    }

    #[test]
    fn new_reserved_connection_closes_the_oldest() {
        let mut connections = ReservedConnections::new(&Descriptors::new(65));
        let shutdown = Shutdown::new();
        let all: Vec<_> = (0..18).map(|_| connections.add(&shutdown)).collect();
        let closed = all.iter().filter(|close| close.is_cancelled()).count();
        assert_eq!(closed, 2, "a quarter of the reserve of 64 stays open");
        assert!(all[0].is_cancelled() && all[1].is_cancelled());
        shutdown.cancel();
        assert!(all.iter().all(Shutdown::is_cancelled));
    }
}
