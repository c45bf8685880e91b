//! How the program allocates memory, and returns what it no longer needs.

use std::time::Duration;

use tokio::runtime::{Handle, Runtime};

/// Threads allocate and free many small buffers. mimalloc does that faster than the system's
/// allocator, and keeps less memory.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// By itself, mimalloc returns the free memory of a thread only while that thread allocates much.
const COLLECT_EVERY: Duration = Duration::from_secs(2);
/// A process with less data has little to return. An idle node has about 6 MiB.
const SMALL_KIB: u64 = 8 << 10;

/// Returns the memory of a peak to the operating system when it is free again.
pub fn return_free_memory(runtime: &Runtime) {
    runtime.spawn(async {
        let runtime = Handle::current();
        loop {
            tokio::time::sleep(COLLECT_EVERY).await;
            if resident_data_kib().is_some_and(|kib| kib < SMALL_KIB) {
                continue;
            }
            // Idle threads take tasks from busy ones, so almost every thread gets one.
            for _ in 0..2 * runtime.metrics().num_workers() {
                runtime.spawn(async { mimalloc::collect(false) });
            }
            // The threads for files take turns.
            runtime.spawn_blocking(|| mimalloc::collect(false));
        }
    });
}

/// Resident memory without the program's code. `None` on systems other than Linux.
#[expect(clippy::disallowed_methods, reason = "the kernel answers without a disk")]
fn resident_data_kib() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"))?;
    line.split_whitespace().next()?.parse().ok()
}
