//! The active faults. All forwarding tasks watch them for changes.

use std::time::Duration;

use super::FaultTarget;
use super::rng::Odds;

#[derive(Debug, Clone, Default)]
pub(super) struct Faults {
    upstream: TargetFaults,
    downstream: TargetFaults,
    datagrams: TargetFaults,
}

#[derive(Debug, Clone)]
pub(super) struct TargetFaults {
    pub(super) cut: bool,
    /// Number of cuts. A cut that is healed at once still resets open connections.
    pub(super) cuts: u64,
    pub(super) half_open: bool,
    pub(super) held: bool,
    pub(super) delay: Duration,
    pub(super) loss: Odds,
    pub(super) duplication: Odds,
    pub(super) reordering: Odds,
}

impl Default for TargetFaults {
    fn default() -> Self {
        Self {
            cut: false,
            cuts: 0,
            half_open: false,
            held: false,
            delay: Duration::ZERO,
            loss: Odds::NEVER,
            duplication: Odds::NEVER,
            reordering: Odds::NEVER,
        }
    }
}

impl TargetFaults {
    /// Returns whether the proxy must not send any data.
    pub(super) const fn is_stalled(&self) -> bool {
        self.half_open || self.held
    }
}

impl Faults {
    pub(super) const fn of(&self, fault_target: FaultTarget) -> &TargetFaults {
        match fault_target {
            FaultTarget::Upstream => &self.upstream,
            FaultTarget::Downstream => &self.downstream,
            FaultTarget::Datagrams => &self.datagrams,
        }
    }

    pub(super) const fn of_mut(&mut self, fault_target: FaultTarget) -> &mut TargetFaults {
        match fault_target {
            FaultTarget::Upstream => &mut self.upstream,
            FaultTarget::Downstream => &mut self.downstream,
            FaultTarget::Datagrams => &mut self.datagrams,
        }
    }

    /// A cut in one direction cuts the complete connection.
    pub(super) const fn connections_cut(&self) -> bool {
        self.upstream.cut || self.downstream.cut
    }

    pub(super) const fn connection_cuts(&self) -> u64 {
        self.upstream.cuts + self.downstream.cuts
    }
}
