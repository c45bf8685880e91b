//! What the ports and the broker know of the memory budget. The node measures its memory, and sets
//! the `Pressure`. Connections report the bytes that wait for their clients in a `Holding`.
//!
//! Invariant: a client that keeps up writes nothing that other clients read. Memory belongs to the
//! process, so all nodes of a process share this state.

mod holding;

use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};

pub use holding::{Holder, Holding, holders};

use crate::metrics::names;

/// The kernel holds at least this much for a full socket.
pub const UNSENT_BYTES_MIN: usize = 32 << 10;

/// The largest response from `Pressure::High` on. Larger ones can fill the memory before the node
/// notices that their clients don't read.
pub const SMALL_BYTES: usize = 64 << 10;

static PRESSURE: AtomicU8 = AtomicU8::new(Pressure::Low as u8);
static HAS_REFUSED: AtomicBool = AtomicBool::new(false);
static IS_SHORT: AtomicBool = AtomicBool::new(false);

/// Who may add sessions, subscriptions and presences.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pressure {
    /// All clients.
    Low,
    /// All clients, but gRPC connections are read slowly.
    Medium,
    /// Only backends.
    High,
    /// No client.
    Full,
}

impl Pressure {
    pub fn set(self) {
        PRESSURE.store(self as u8, Ordering::Relaxed);
    }

    pub fn is_reached(self) -> bool {
        PRESSURE.load(Ordering::Relaxed) >= self as u8
    }
}

/// Whether a client may make the node hold more. Counts a refusal.
pub fn admits(is_page: bool) -> bool {
    let is_refused = if is_page { Pressure::High } else { Pressure::Full }.is_reached();
    if is_refused {
        count_refusal();
    }
    !is_refused
}

pub(crate) fn count_refusal() {
    metrics::counter!(names::MEMORY_SHED, "action" => "refused").increment(1);
    HAS_REFUSED.store(true, Ordering::Relaxed);
}

/// Whether a client was refused since the last call.
pub fn take_refused() -> bool {
    HAS_REFUSED.swap(false, Ordering::Relaxed)
}

/// Whether the node has lately closed or refused clients for lack of memory.
pub fn is_short() -> bool {
    IS_SHORT.load(Ordering::Relaxed)
}

pub fn set_short(is_short: bool) {
    IS_SHORT.store(is_short, Ordering::Relaxed);
}
