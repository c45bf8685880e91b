//! Threads that help a publisher to write one message to very many sockets. The system call for
//! each socket takes most of the time, so several processors finish earlier.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};

use super::{Asleep, Delivery};

/// More helpers would take the processors from the readers and from other publishers.
const HELPERS_MAX: usize = 3;

/// The other processors of this machine, up to `HELPERS_MAX`.
static HELPERS: LazyLock<usize> = LazyLock::new(|| {
    std::thread::available_parallelism().map_or(0, |count| (count.get() - 1).min(HELPERS_MAX))
});

/// The helpers of one message.
#[derive(Debug, Default)]
pub(super) struct Helpers {
    /// Number of helpers that write.
    busy: Arc<AtomicUsize>,
}

impl Helpers {
    /// Lets a helper write. Returns the sockets if all helpers are busy, and the publisher writes
    /// to them itself.
    pub(super) fn write(&self, asleep: Asleep) -> Result<(), Asleep> {
        if asleep.is_empty() || self.busy.load(Ordering::Relaxed) >= *HELPERS {
            return Err(asleep);
        }
        self.busy.fetch_add(1, Ordering::Relaxed);
        let busy = self.busy.clone();
        tokio::task::spawn_blocking(move || {
            Delivery { asleep, ..Delivery::default() }.write();
            busy.fetch_sub(1, Ordering::Relaxed);
        });
        Ok(())
    }
}
