//! Reproducible random decisions. The same seed has the same effect on the same datagrams.

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

/// A probability, and the seed of the random numbers that it is compared with.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Odds {
    p: f64,
    seed: u64,
    /// Differs each time that odds are set, so that setting the same odds again restarts the
    /// sequence.
    setting: u64,
}

impl Odds {
    pub(super) const NEVER: Self = Self { p: 0.0, seed: 0, setting: 0 };

    pub(super) const fn new(p: f64, seed: u64, setting: u64) -> Self {
        Self { p, seed, setting }
    }
}

/// Random numbers for one kind of fault. Used once for each datagram.
#[derive(Debug, Clone)]
pub(super) struct Rng {
    odds: Odds,
    numbers: SmallRng,
}

impl Rng {
    pub(super) fn new(odds: Odds) -> Self {
        Self { odds, numbers: SmallRng::seed_from_u64(odds.seed) }
    }

    /// Restarts the sequence if the odds were set again.
    pub(super) fn set(&mut self, odds: Odds) {
        if self.odds != odds {
            *self = Self::new(odds);
        }
    }

    pub(super) fn hits(&mut self) -> bool {
        self.numbers.random::<f64>() < self.odds.p
    }

    /// Returns a number from 1 to `limit`.
    pub(super) fn up_to(&mut self, limit: u64) -> u64 {
        self.numbers.random_range(1..=limit.max(1))
    }
}

#[cfg(test)]
mod tests {
    use super::{Odds, Rng};

    fn sequence(p: f64, seed: u64) -> Vec<bool> {
        let mut rng = Rng::new(Odds::new(p, seed, 1));
        (0..1_000).map(|_| rng.hits()).collect()
    }

    #[test]
    fn seed_determines_sequence() {
        assert_eq!(sequence(0.3, 7), sequence(0.3, 7));
        assert_ne!(sequence(0.3, 7), sequence(0.3, 8));
    }

    #[test]
    fn hits_match_probability() {
        assert!(sequence(0.0, 1).iter().all(|hit| !hit));
        assert!(sequence(1.0, 1).iter().all(|hit| *hit));
        let hits = sequence(0.3, 1).iter().filter(|hit| **hit).count();
        assert!((240..=360).contains(&hits), "{hits} of 1000 at 0.3");
    }

    #[test]
    fn setting_odds_again_restarts_sequence() {
        let mut rng = Rng::new(Odds::new(0.5, 3, 1));
        let complete: Vec<bool> = (0..20).map(|_| rng.hits()).collect();
        let mut rng = Rng::new(Odds::new(0.5, 3, 1));
        let continued: Vec<bool> = (0..20)
            .map(|_| {
                rng.set(Odds::new(0.5, 3, 1));
                rng.hits()
            })
            .collect();
        assert_eq!(complete, continued);
        rng.set(Odds::new(0.5, 3, 2));
        let restarted: Vec<bool> = (0..20).map(|_| rng.hits()).collect();
        assert_eq!(complete, restarted, "setting the same odds again restarts the sequence");
    }
}
