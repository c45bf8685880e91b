//! Checks the messages that one receiver gets from each publisher. None may be lost without a gap,
//! arrive twice or arrive out of order.

use waxwing_client::Gap;

/// Length of the stamp at the start of a payload. It has a mark, the publisher, the sequence number
/// and the time when the message was due.
pub const STAMP_LEN: usize = 24;
const MARK: [u8; 4] = *b"wxb1";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stamp {
    pub publisher: u32,
    pub seq: u64,
    pub time_us: u64,
}

impl Stamp {
    /// Overwrites the start of `payload`, which must be long enough.
    pub fn write(self, payload: &mut [u8]) {
        payload[..4].copy_from_slice(&MARK);
        payload[4..8].copy_from_slice(&self.publisher.to_le_bytes());
        payload[8..16].copy_from_slice(&self.seq.to_le_bytes());
        payload[16..24].copy_from_slice(&self.time_us.to_le_bytes());
    }

    #[inline]
    pub fn read(payload: &[u8]) -> Option<Self> {
        let stamp: &[u8; STAMP_LEN] = payload.first_chunk()?;
        let word = |at: usize| u64::from_le_bytes(std::array::from_fn(|i| stamp[at + i]));
        let publisher = u32::from_le_bytes(std::array::from_fn(|i| stamp[4 + i]));
        (stamp[..4] == MARK).then_some(Self { publisher, seq: word(8), time_us: word(16) })
    }
}

#[derive(Debug, Clone, Default)]
pub struct Ledger {
    /// The next sequence number of each publisher.
    next: Vec<u64>,
    tally: Tally,
}

/// Results of one receiver, or the sum of several.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tally {
    pub received: u64,
    /// Messages that did not arrive.
    pub missing: u64,
    /// Messages that arrived twice, or after a later one of their publisher.
    pub astray: u64,
    /// Payloads that no benchmark has written.
    pub foreign: u64,
    pub gaps: u64,
    /// Missing messages that a gap has reported.
    pub reported: u64,
    /// Missing messages that no gap has reported.
    pub silent: u64,
    /// Whether a gap did not say how many messages are missing.
    uncounted: bool,
}

impl Ledger {
    pub fn new(publishers: usize) -> Self {
        Self { next: vec![0; publishers], tally: Tally::default() }
    }

    #[inline]
    pub fn payload(&mut self, payload: &[u8]) -> Option<Stamp> {
        let stamp = Stamp::read(payload);
        let next = stamp.and_then(|stamp| self.next.get_mut(stamp.publisher as usize));
        let (Some(stamp), Some(next)) = (stamp, next) else {
            self.tally.foreign += 1;
            return None;
        };
        if stamp.seq < *next {
            self.tally.astray += 1;
        } else {
            self.tally.received += 1;
            self.tally.missing += stamp.seq - *next;
            *next = stamp.seq + 1;
        }
        Some(stamp)
    }

    pub fn gap(&mut self, gap: &Gap) {
        self.tally.gaps += 1;
        match gap.missing {
            Some(missing) if gap.certain => self.tally.reported += missing,
            _ => self.tally.uncounted = true,
        }
    }

    /// Messages that have arrived, or are known to be missing.
    pub fn position(&self) -> u64 {
        self.tally.received + self.tally.missing
    }

    pub fn received(&self) -> u64 {
        self.tally.received
    }

    pub fn gaps(&self) -> u64 {
        self.tally.gaps
    }

    /// Ends the check. `sent` has the messages of each publisher, or 0 if this receiver does not
    /// subscribe to its topic.
    pub fn close(mut self, sent: &[u64]) -> Tally {
        for (next, sent) in self.next.iter().zip(sent) {
            self.tally.missing += sent.saturating_sub(*next);
        }
        if !self.tally.uncounted {
            self.tally.silent = self.tally.missing.saturating_sub(self.tally.reported);
        }
        self.tally
    }
}

impl Tally {
    pub fn add(&mut self, other: Self) {
        self.received += other.received;
        self.missing += other.missing;
        self.astray += other.astray;
        self.foreign += other.foreign;
        self.gaps += other.gaps;
        self.reported += other.reported;
        self.silent += other.silent;
    }

    /// Returns an error if a node has lost, repeated, reordered or invented messages.
    pub fn verdict(&self) -> Result<(), anyhow::Error> {
        let mut faults = Vec::new();
        if self.silent > 0 {
            faults.push(format!("{} messages were lost without a gap", self.silent));
        }
        if self.astray > 0 {
            faults.push(format!("{} messages arrived twice or out of order", self.astray));
        }
        if self.foreign > 0 {
            faults.push(format!(
                "{} messages arrived that this benchmark has not published",
                self.foreign
            ));
        }
        anyhow::ensure!(faults.is_empty(), "{}", faults.join("; "));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks messages of publisher 0. `arrived` has their sequence numbers, `reported` is the
    /// number in a gap, and `sent` is the number of published messages.
    fn tally(arrived: &[u64], reported: Option<u64>, sent: u64) -> Tally {
        let mut ledger = Ledger::new(2);
        let mut payload = [0; STAMP_LEN + 3];
        for &seq in arrived {
            let stamp = Stamp { publisher: 0, seq, time_us: 7 };
            stamp.write(&mut payload);
            assert_eq!(ledger.payload(&payload), Some(stamp));
        }
        if let Some(missing) = reported {
            let missing = Some(missing).filter(|missing| *missing > 0);
            ledger.gap(&Gap { missing, certain: missing.is_some(), ..Gap::default() });
        }
        ledger.close(&[sent, 0])
    }

    #[test]
    fn loss_without_a_gap_is_an_error() {
        for (arrived, reported, sent, missing, silent, astray) in [
            (&[0, 1, 2][..], None, 3, 0, 0, 0),
            (&[0, 1], None, 3, 1, 1, 0),
            (&[0, 3], None, 4, 2, 2, 0),
            (&[0, 3], Some(2), 4, 2, 0, 0),
            (&[0, 3], Some(1), 4, 2, 1, 0),
            // A gap without a number can report any loss.
            (&[0, 3], Some(0), 9, 7, 0, 0),
            (&[0, 1, 1, 2], None, 3, 0, 0, 1),
            (&[1, 0, 2], None, 3, 1, 1, 1),
        ] {
            let tally = tally(arrived, reported, sent);
            assert_eq!(
                (tally.missing, tally.silent, tally.astray),
                (missing, silent, astray),
                "{arrived:?}"
            );
            assert_eq!(tally.verdict().is_ok(), silent == 0 && astray == 0);
        }
    }

    #[test]
    fn unknown_payloads_are_foreign() {
        let mut ledger = Ledger::new(1);
        assert_eq!(ledger.payload(b"hi"), None);
        let mut payload = [0; STAMP_LEN];
        Stamp { publisher: 1, seq: 0, time_us: 0 }.write(&mut payload);
        assert_eq!(ledger.payload(&payload), None);
        assert_eq!(ledger.close(&[0]).foreign, 2);
    }
}
