//! Counters that all threads change with each message. A thread adds to one of up to 8 cache lines,
//! so cores rarely wait for each other. A reader adds the lines up.

use std::num::NonZeroUsize;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

/// Further threads share lines, because each namespace has counters.
const LINES_MAX: usize = 8;

/// A power of two.
static LINES: LazyLock<usize> = LazyLock::new(|| {
    let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
    cores.next_power_of_two().min(LINES_MAX)
});
static THREADS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static LINE: usize = THREADS.fetch_add(1, Relaxed) % *LINES;
}

/// `N` counters, at most 8.
#[derive(Debug)]
pub struct Counters<const N: usize>(Box<[Line<N>]>);

#[derive(Debug)]
#[repr(align(64))]
struct Line<const N: usize>([AtomicU64; N]);

impl<const N: usize> Default for Counters<N> {
    fn default() -> Self {
        Self((0..*LINES).map(|_| Line([const { AtomicU64::new(0) }; N])).collect())
    }
}

impl<const N: usize> Counters<N> {
    /// The calling thread's share of each counter.
    #[inline]
    pub fn of_thread(&self) -> &[AtomicU64; N] {
        &self.0[LINE.with(|line| *line)].0
    }

    pub fn sums(&self) -> [u64; N] {
        std::array::from_fn(|at| self.0.iter().map(|line| line.0[at].load(Relaxed)).sum())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_include_all_threads() {
        let counters = Counters::<2>::default();
        std::thread::scope(|threads| {
            for _ in 0..20 {
                threads.spawn(|| {
                    let [ones, tens] = counters.of_thread();
                    ones.fetch_add(1, Relaxed);
                    tens.fetch_add(10, Relaxed);
                });
            }
        });
        assert_eq!(counters.sums(), [20, 200]);
    }
}
