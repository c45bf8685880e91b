//! Bugs that tests inject, one at a time. The tests of this module must find each of them.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InjectedBug {
    /// A claim that lost is withdrawn without naming its successor.
    NoBecause,
    /// A claim in its linger is not withdrawn when another node takes the presence over. The claim
    /// ends with the linger and names no successor.
    LingerNotCancelled,
    /// Data of a forgotten incarnation is accepted from other nodes.
    ForgottenTaken,
    /// An interval that starts after the known operations is applied.
    GapApplied,
    /// Claims that wait for their successor are left out of answers.
    WaitingLeftOut,
    /// Within one session, the claim number takes precedence over the epoch.
    ClaimBeforeEpoch,
    /// A replica that went down before this node started is treated as down since this start.
    EndBeforeStartForgotten,
}

impl InjectedBug {
    pub const ALL: [Self; 7] = [
        Self::NoBecause,
        Self::LingerNotCancelled,
        Self::ForgottenTaken,
        Self::GapApplied,
        Self::WaitingLeftOut,
        Self::ClaimBeforeEpoch,
        Self::EndBeforeStartForgotten,
    ];
}
