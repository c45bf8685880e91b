//! How the program allocates memory, and returns what it no longer needs.

use std::hint::black_box;
use std::time::Duration;

use tokio::runtime::{Handle, Runtime};

/// Threads allocate and free many small buffers. mimalloc does that faster than the system's
/// allocator, and keeps less memory.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// mimalloc returns the free memory of a thread once in 10,000 allocations that its fast path can't
/// serve. A quiet node makes few of these, so each thread makes some at this interval.
const COLLECT_EVERY: Duration = Duration::from_secs(2);
const ALLOCATIONS: usize = 2_500;
/// mimalloc has lists of free blocks for sizes up to 1 KiB.
const ALLOCATION: usize = 2 << 10;
/// A process with less data has little to return. An idle node has about 6 MiB.
const SMALL_KIB: u64 = 8 << 10;

/// Returns the memory of a peak to the operating system when it is free again.
pub fn return_free_memory(runtime: &Runtime) {
    runtime.spawn(async {
        let runtime = Handle::current();
        loop {
            tokio::time::sleep(COLLECT_EVERY).await;
            // The allocations occupy all worker threads for half a millisecond.
            if resident_data_kib().is_some_and(|kib| kib < SMALL_KIB) {
                continue;
            }
            // Idle threads take tasks from busy ones, so almost every thread gets one.
            for _ in 0..2 * runtime.metrics().num_workers() {
                runtime.spawn(async {
                    for _ in 0..ALLOCATIONS {
                        drop(black_box(Vec::<u8>::with_capacity(ALLOCATION)));
                    }
                });
            }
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
