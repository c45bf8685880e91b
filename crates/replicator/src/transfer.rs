//! A full state on its way to a peer. It is read from its shard in pieces, and sent in parts. So
//! neither the shard nor the link is blocked for long.

use waxwing_base::types::Time;
use waxwing_presence::{Delta, FullStateScan, Parts, ScanProgress};

use super::peer::Log;
use super::shard::Shards;

/// Entries that are read under one lock of the shard.
const PIECE_ENTRIES: usize = 2_000;
const PART_BYTES: usize = 64 << 10;

#[derive(Debug)]
pub(super) struct Transfer {
    pub(super) log: Log,
    stage: Stage,
}

#[derive(Debug)]
enum Stage {
    Reading(FullStateScan),
    Sending(Parts),
}

#[derive(Debug)]
pub(super) enum TransferStep {
    /// More must be read before anything can be sent.
    Reading,
    /// The full state up to this counter is complete. Its parts follow.
    Complete {
        to: u64,
    },
    Part {
        delta: Delta,
        is_last: bool,
    },
    /// There is nothing to send.
    Nothing,
}

impl Transfer {
    pub(super) fn new(log: Log) -> Self {
        let stage = Stage::Reading(FullStateScan::new(&log.0));
        Self { log, stage }
    }

    pub(super) fn advance(&mut self, shards: &Shards, now: Time) -> TransferStep {
        match &mut self.stage {
            Stage::Reading(reading) => {
                let read =
                    shards.lock(self.log.1).tracker.read_full_state(reading, PIECE_ENTRIES, now);
                match read {
                    ScanProgress::More => TransferStep::Reading,
                    ScanProgress::Nothing => TransferStep::Nothing,
                    ScanProgress::FullState(full_state) => {
                        let to = full_state.to;
                        self.stage = Stage::Sending(full_state.into_parts(PART_BYTES));
                        TransferStep::Complete { to }
                    }
                }
            }
            Stage::Sending(parts) => match parts.next() {
                Some(delta) => TransferStep::Part { delta, is_last: parts.is_done() },
                None => TransferStep::Nothing,
            },
        }
    }
}
