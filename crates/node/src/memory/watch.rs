//! Measures the memory of the process, and applies the `Budget`.
//!
//! Invariant: it has a thread of its own, so the clients that fill the memory can't delay it.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpListener;
use waxwing_runtime::log;
use waxwing_runtime::memory::{self, Pressure, UNSENT_BYTES_MIN};
use waxwing_runtime::metrics::names;
use waxwing_runtime::supervise::descriptors::Descriptors;

use super::MIB;
use super::budget::{Backlog, Budget};
use crate::Parts;

/// The kernel's memory for an idle socket, which counts against the limit of a container.
const SOCKET_BYTES: u64 = 4 << 10;
/// The unsent bytes of this many sockets would fill the budget.
const FULL_SOCKETS: u64 = 8_192;
/// A closed or refused client is a problem of the node for this long.
const SHOWN_FOR: Duration = Duration::from_secs(60);

/// Limits the unsent bytes in each socket of a port. By default, Linux holds up to 4 MiB for a
/// stalled client before the node notices it.
pub(crate) fn limit_unsent(listener: &TcpListener, budget: u64) {
    let bytes = (budget / FULL_SOCKETS).max(UNSENT_BYTES_MIN as u64);
    #[cfg(target_os = "linux")]
    if bytes < MIB
        && let Err(error) = socket2::SockRef::from(listener).set_tcp_notsent_lowat(bytes as u32)
    {
        log::warn!(%error, "can't limit the unsent bytes of sockets");
    }
    #[cfg(not(target_os = "linux"))]
    let _ = (listener, bytes);
}

/// Runs until the shutdown.
pub(crate) async fn run(parts: Arc<Parts>, limit: u64) {
    // Prometheus sees no increase in the first value of a counter.
    for action in ["closed", "refused"] {
        metrics::counter!(names::MEMORY_SHED, "action" => action).increment(0);
    }
    let (descriptors, statistics) = (Descriptors::of_process(), group_statistics());
    let (mut pages_max, mut short_until, mut used) = (usize::MAX, None, 0);
    let (mut is_full, mut kept) = (false, None);
    loop {
        let connections = descriptors.taken();
        let buffers = statistics.as_deref().map_or(0, |file| number_in(file, "sock "));
        let resident = number_in(Path::new("/proc/self/status"), "VmRSS:") << 10;
        let before =
            std::mem::replace(&mut used, resident + buffers + connections as u64 * SOCKET_BYTES);
        let budget = Budget { used, limit, before };
        budget.pressure().set();
        is_full = budget.is_full_for_peers(is_full);
        parts.membership.set_full(is_full);
        let history = parts.router.history();
        kept = budget.kept_history(kept, || history.report().memory);
        history.set_memory_limit(budget.room_for_history().max(kept.unwrap_or_default()));
        pages_max = budget.room_for_pages().map_or(pages_max, |room| connections + room);
        descriptors.limit_pages(if budget.pressure() < Pressure::High { pages_max } else { 0 });
        let has_closed = budget.is_tight() && close_slow_clients(&parts, budget);
        let now = parts.clock.now();
        if memory::take_refused() || has_closed || is_full {
            if !memory::is_short() {
                log::warn!(
                    used_mib = budget.used / MIB,
                    limit_mib = limit / MIB,
                    "memory is short, so the node closes slow clients or refuses new ones; \
                     give it more memory, or add a node"
                );
            }
            short_until = Some(now + SHOWN_FOR);
        }
        memory::set_short(short_until.is_some_and(|until| now < until));
        tokio::select! {
            () = tokio::time::sleep(budget.pause()) => {}
            () = parts.supervisor.shutdown().cancelled() => return,
        }
    }
}

/// Returns whether it has closed any.
fn close_slow_clients(parts: &Parts, budget: Budget) -> bool {
    let now = parts.clock.now();
    let mut backlogs: Vec<Backlog<Box<dyn FnOnce()>>> = Vec::new();
    for (bytes, waited, evict) in parts.broker.backlogs() {
        backlogs.push(Backlog { bytes, waited, client: Box::new(evict) });
    }
    for holder in memory::holders() {
        let (bytes, waited) = (holder.bytes(), holder.waited(now));
        backlogs.push(Backlog { bytes, waited, client: Box::new(move || holder.evict()) });
    }
    let evicted = budget.evicted(backlogs);
    let count = evicted.len() as u64;
    evicted.into_iter().for_each(|evict| evict());
    metrics::counter!(names::MEMORY_SHED, "action" => "closed").increment(count);
    count > 0
}

/// The statistics of the process's control group, if that has a limit. Version 2 of cgroup counts
/// the buffers of sockets against it.
#[expect(clippy::disallowed_methods, reason = "the kernel answers without a disk")]
fn group_statistics() -> Option<PathBuf> {
    let groups = fs::read_to_string("/proc/self/cgroup").ok()?;
    let group = groups.lines().find_map(|line| line.strip_prefix("0::/"))?;
    let folder = Path::new("/sys/fs/cgroup").join(group);
    (number_in(&folder.join("memory.max"), "") > 0).then(|| folder.join("memory.stat"))
}

/// The number in the line that begins with `label`, or 0.
#[expect(clippy::disallowed_methods, reason = "the kernel answers without a disk")]
fn number_in(file: &Path, label: &str) -> u64 {
    let text = fs::read_to_string(file).unwrap_or_default();
    let rest = text.lines().find_map(|line| line.strip_prefix(label));
    rest.and_then(|rest| rest.split_whitespace().next()?.parse().ok()).unwrap_or(0)
}
