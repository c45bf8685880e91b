//! Deterministic random numbers, derived from a seed.
//!
//! The simulation's stored seeds depend on the exact numbers, which a release of `rand` may change.

use std::ops::Range;
use std::time::Duration;

#[derive(Debug, Clone)]
pub struct Rng(u64);

/// SplitMix64's finalizer.
pub const fn mix(mut x: u64) -> u64 {
    x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}

impl Rng {
    pub const fn new(seed: u64) -> Self {
        Self(mix(seed ^ 0x5851_f42d_4c95_7f2d))
    }

    /// Returns an independent generator. Draws from one generator don't change the numbers of
    /// another.
    #[must_use]
    pub fn fork(&mut self) -> Self {
        Self::new(self.draw())
    }

    pub const fn draw(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        mix(self.0)
    }

    pub fn below(&mut self, n: usize) -> usize {
        (self.draw() % n.max(1) as u64) as usize
    }

    pub fn within(&mut self, range: Range<usize>) -> usize {
        range.start + self.below(range.len())
    }

    pub fn one_in(&mut self, n: usize) -> bool {
        self.below(n) == 0
    }

    pub fn pick<'a, T>(&mut self, all: &'a [T]) -> &'a T {
        &all[self.below(all.len())]
    }

    /// Returns a number below `n` that differs from `one`.
    pub fn other(&mut self, one: usize, n: usize) -> usize {
        (one + self.within(1..n)) % n
    }

    /// Returns two different numbers below `n`.
    pub fn pair(&mut self, n: usize) -> [usize; 2] {
        let one = self.below(n);
        [one, self.other(one, n)]
    }

    /// Returns `count` different items.
    pub fn sample<T: Clone>(&mut self, all: &[T], count: usize) -> Vec<T> {
        let mut some = all.to_vec();
        self.shuffle(&mut some);
        some.truncate(count);
        some
    }

    /// Returns a duration with a random number of milliseconds from `range`.
    pub fn ms(&mut self, range: Range<usize>) -> Duration {
        Duration::from_millis(self.within(range) as u64)
    }

    pub fn shuffle<T>(&mut self, all: &mut [T]) {
        for i in (1..all.len()).rev() {
            all.swap(i, self.below(i + 1));
        }
    }
}
