//! Token bucket: a rate with a burst. Times are arguments, and the code reads no clock.
//!
//! - In any time span, a bucket admits at most its burst plus the tokens of that span.
//! - A rejected request costs no tokens.
//! - Time that goes backwards adds no tokens and causes no errors.

/// Number of tokens per second, and the largest number at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rate {
    pub per_second: u64,
    pub burst: u64,
}

/// Without padding, because each page has three.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(Rust, packed(8))]
pub struct Bucket {
    /// Available tokens in millionths, so that every microsecond counts. Negative if `charge` took
    /// tokens that were not available.
    filled: i128,
    at_us: u64,
}

const PARTS: i128 = 1_000_000;

impl Bucket {
    pub const fn full(rate: Rate, now_us: u64) -> Self {
        Self { filled: rate.burst as i128 * PARTS, at_us: now_us }
    }

    /// Takes all of `tokens`, or none. `Err` has the microseconds until they are available, or
    /// `None` if they never will be.
    pub fn take(&mut self, rate: Rate, tokens: u64, now_us: u64) -> Result<(), Option<u64>> {
        self.fill(rate, now_us);
        let wanted = i128::from(tokens) * PARTS;
        if wanted <= self.filled {
            self.filled -= wanted;
            return Ok(());
        }
        if tokens > rate.burst || rate.per_second == 0 {
            return Err(None);
        }
        let missing = wanted - self.filled;
        Err(Some(time_for(rate, missing)))
    }

    /// Checks that a token is available. `Err` has the microseconds until then.
    pub fn has_any(&mut self, rate: Rate, now_us: u64) -> Result<(), u64> {
        self.fill(rate, now_us);
        if self.filled >= PARTS { Ok(()) } else { Err(time_for(rate, PARTS - self.filled)) }
    }

    /// Whether all tokens are available again.
    pub fn is_full(&mut self, rate: Rate, now_us: u64) -> bool {
        self.fill(rate, now_us);
        self.filled >= i128::from(rate.burst) * PARTS
    }

    /// Takes `tokens` even if they are not available. `has_any` then fails until the debt is
    /// refilled.
    pub const fn charge(&mut self, tokens: u64) {
        self.filled = self.filled.saturating_sub(tokens as i128 * PARTS);
    }

    /// Adds the tokens since the last call. The rate may differ between calls.
    fn fill(&mut self, rate: Rate, now_us: u64) {
        let passed = now_us.saturating_sub(self.at_us);
        self.at_us = self.at_us.max(now_us);
        // The product fits into 128 bits. Where it exceeds `i128`, it fills the bucket anyway.
        let brought = u128::from(passed) * u128::from(rate.per_second);
        let brought = i128::try_from(brought).unwrap_or(i128::MAX);
        self.filled = self.filled.saturating_add(brought).min(i128::from(rate.burst) * PARTS);
    }
}

/// Microseconds until `parts` are refilled. Each microsecond adds `per_second` parts.
fn time_for(rate: Rate, parts: i128) -> u64 {
    let parts = u128::try_from(parts).unwrap_or(0);
    let wait = parts.div_ceil(u128::from(rate.per_second.max(1)));
    u64::try_from(wait).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::{Bucket, Rate};

    #[test]
    fn bucket_admits_at_most_burst_and_rate() {
        for seed in 1..400_u64 {
            let mut rng = SmallRng::seed_from_u64(seed);
            let rate =
                Rate { per_second: rng.random_range(0..5_000), burst: rng.random_range(0..300) };
            let mut bucket = Bucket::full(rate, 0);
            let (mut now, mut admitted) = (0_u64, Vec::new());
            for _ in 0..200 {
                now += rng.random_range(0..20_000_u64);
                let tokens: u64 = rng.random_range(0..40);
                let before = bucket;
                match bucket.take(rate, tokens, now) {
                    Ok(()) => admitted.push((now, tokens)),
                    Err(None) => {
                        assert!(tokens > rate.burst || rate.per_second == 0, "seed {seed}")
                    }
                    Err(Some(wait)) => {
                        // The bucket has the tokens after exactly this wait.
                        assert!(wait > 0, "seed {seed}");
                        let (mut early, mut late) = (before, before);
                        assert!(early.take(rate, tokens, now + wait - 1).is_err(), "seed {seed}");
                        assert!(late.take(rate, tokens, now + wait).is_ok(), "seed {seed}");
                    }
                }
            }
            for (i, (from, _)) in admitted.iter().enumerate() {
                let mut sum = 0;
                for (to, tokens) in &admitted[i..] {
                    sum += tokens;
                    let most = u128::from(rate.burst) * 1_000_000
                        + u128::from(to - from) * u128::from(rate.per_second);
                    assert!(u128::from(sum) * 1_000_000 <= most, "seed {seed}");
                }
            }
        }
    }

    #[test]
    fn charged_tokens_are_refilled_first() {
        for seed in 1..400_u64 {
            let mut rng = SmallRng::seed_from_u64(seed);
            let per_second = rng.random_range(1..=5_000);
            let rate = Rate { per_second, burst: rng.random_range(1..=300) };
            let mut bucket = Bucket::full(rate, 0);
            let (mut now, mut sum, mut largest) = (0_u64, 0_u64, 0_u64);
            for _ in 0..200 {
                now += rng.random_range(0..20_000_u64);
                let tokens: u64 = rng.random_range(0..1_000);
                let mut early = bucket;
                match bucket.has_any(rate, now) {
                    Ok(()) => {
                        bucket.charge(tokens);
                        (sum, largest) = (sum + tokens, largest.max(tokens));
                    }
                    Err(wait) => {
                        assert!(early.has_any(rate, now + wait - 1).is_err(), "seed {seed}");
                        assert!(early.has_any(rate, now + wait).is_ok(), "seed {seed}");
                    }
                }
                // One charge can exceed the rate.
                let brought = u128::from(now) * u128::from(per_second) / 1_000_000;
                let most = u128::from(rate.burst) + brought + u128::from(largest);
                assert!(u128::from(sum) <= most, "seed {seed}");
            }
        }
    }

    #[test]
    fn steady_rate_is_always_admitted() {
        let rate = Rate { per_second: 1_000, burst: 1 };
        let mut bucket = Bucket::full(rate, 0);
        for i in 0..100_000 {
            assert_eq!(bucket.take(rate, 1, i * 1_000), Ok(()));
            assert!(
                !bucket.is_full(rate, i * 1_000 + 999) && bucket.is_full(rate, i * 1_000 + 1_000)
            );
        }
    }

    #[test]
    fn extreme_numbers_do_not_overflow() {
        let rate = Rate { per_second: u64::MAX, burst: u64::MAX };
        let mut bucket = Bucket::full(rate, u64::MAX);
        assert_eq!(bucket.take(rate, u64::MAX, 0), Ok(()));
        assert_eq!(bucket.take(rate, 1, 0), Err(Some(1)));
        assert_eq!(bucket.take(rate, 0, 0), Ok(()));
        let zero = Rate { per_second: 0, burst: 0 };
        assert_eq!(bucket.take(zero, 1, u64::MAX), Err(None));
        // A lower rate also reduces the available tokens.
        let mut bucket = Bucket::full(rate, 0);
        let low = Rate { per_second: 1, burst: 2 };
        assert_eq!(bucket.take(low, 3, 0), Err(None));
        assert_eq!(bucket.take(low, 2, 0), Ok(()));
        assert_eq!(bucket.take(low, 1, 0), Err(Some(1_000_000)));
    }
}
