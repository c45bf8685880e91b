//! Decides when a client tries which address. This module does no I/O.
//!
//! Each address has one first try, and the round is over when all of these have failed. Until then,
//! the client repeats the addresses, because a proxy may lead the next try to another node.

use std::collections::VecDeque;
use std::time::Duration;

use waxwing_base::types::Time;

/// The time until the next address is tried too, and the time between two repeats.
pub(crate) const NEXT_ADDRESS: Duration = Duration::from_millis(250);
const NEXT_REPEAT: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Try {
    pub(crate) address: String,
    /// 0 for the first try of the address.
    pub(crate) repeat: usize,
}

#[derive(Debug)]
pub(crate) struct Round {
    /// Each address, and why it has failed.
    failures: Vec<(String, String)>,
    untried: VecDeque<String>,
    running_firsts: usize,
    repeats: usize,
    /// The next address is tried alone for `NEXT_REPEAT`.
    has_head_start: bool,
    pub(crate) next_at: Time,
}

impl Round {
    pub(crate) fn new(addresses: impl IntoIterator<Item = String>, start: Time) -> Self {
        let untried = VecDeque::from_iter(addresses);
        let failures = untried.iter().map(|address| (address.clone(), String::new())).collect();
        Self {
            failures,
            untried,
            running_firsts: 0,
            repeats: 0,
            has_head_start: false,
            next_at: start,
        }
    }

    /// Begins with this address, and gives it time, so that a busy node loses to no other one.
    pub(crate) fn prefer(&mut self, target: Option<&String>) {
        self.untried.make_contiguous().sort_by_key(|address| Some(address) != target);
        self.has_head_start = target.is_some();
    }

    /// Returns the try that the caller must start.
    pub(crate) fn next(&mut self, now: Time) -> Option<Try> {
        if now < self.next_at || self.is_over() {
            return None;
        }
        let first = self.untried.pop_front();
        let is_alone = std::mem::take(&mut self.has_head_start) || self.untried.is_empty();
        self.next_at = now + if is_alone { NEXT_REPEAT } else { NEXT_ADDRESS };
        if let Some(address) = first {
            self.running_firsts += 1;
            return Some(Try { address, repeat: 0 });
        }
        let (earlier, count) = (self.repeats, self.failures.len());
        self.repeats += 1;
        Some(Try { address: self.failures[earlier % count].0.clone(), repeat: 1 + earlier / count })
    }

    /// The answer of a node replaces other reasons.
    pub(crate) fn fail(&mut self, failed: &Try, reason: &str, has_answer: bool, now: Time) {
        let is_first = failed.repeat == 0;
        for (_, known) in self.failures.iter_mut().filter(|(it, _)| *it == failed.address) {
            if has_answer || (is_first && known.is_empty()) {
                reason.clone_into(known);
            }
        }
        if is_first {
            self.running_firsts -= 1;
            if !self.untried.is_empty() {
                self.next_at = now;
            }
        }
    }

    /// Gives an address another first try.
    pub(crate) fn try_again(&mut self, address: String, now: Time) {
        self.untried.push_front(address);
        self.next_at = now;
    }

    pub(crate) fn is_over(&self) -> bool {
        self.untried.is_empty() && self.running_firsts == 0
    }

    pub(crate) fn take_failures(&mut self) -> Vec<(String, String)> {
        std::mem::take(&mut self.failures)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn preferred_address_has_a_head_start() {
        let mut round = Round::new(["a", "b", "c"].map(str::to_owned), Time::ZERO);
        round.prefer(Some(&"b".to_owned()));
        for (at, address) in [(0, "b"), (2_000, "a"), (2_250, "c")] {
            assert_eq!(round.next_at, Time::from_millis(at));
            assert_eq!(round.next(round.next_at).unwrap().address, address);
        }
    }

    #[test]
    fn addresses_overlap_and_repeat_until_all_fail() {
        let mut round = Round::new(["a", "b"].map(str::to_owned), Time::ZERO);
        let mut tries = Vec::new();
        for (at, address) in [(0, "a"), (250, "b"), (2_250, "a"), (4_250, "b"), (6_250, "a")] {
            assert_eq!(round.next_at, Time::from_millis(at));
            tries.push(round.next(round.next_at).unwrap());
            assert_eq!(tries.last().unwrap().address, address);
            assert_eq!(round.next(Time::from_millis(at + 249)), None);
        }
        let now = Time::from_millis(7_000);
        round.fail(&tries[2], "a repeat is late", false, now);
        round.fail(&tries[3], "draining", true, now);
        round.fail(&tries[0], "lookup", false, now);
        assert!(!round.is_over());
        round.fail(&tries[1], "late", false, now);
        assert!(round.is_over());
        let expected = [("a", "lookup"), ("b", "draining")].map(|(a, b)| (a.into(), b.into()));
        assert_eq!(round.take_failures(), expected);
    }
}
