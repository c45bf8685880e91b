//! States of a claim, and the events that change them.
//!
//! `Active` is the first state. `Hidden` and `Withdrawn` are states of other nodes' claims.
//! `Released` and `Ending` are states of this node's claims.

use waxwing_base::types::{SessionId, Time};

use super::RequestStamp;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum ClaimState {
    Active,
    /// The replica has been down for too long, so the claim doesn't count.
    Hidden,
    /// Withdrawn in favour of a claim that is not known yet.
    Withdrawn,
    /// The owner released the presence. Others can adopt it for some time.
    Released,
    /// The owner has ended the claim, but another node has to make a higher claim first.
    Ending,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ClaimEvent {
    Hide,
    Show,
    Withdraw,
    Release,
    End,
}

impl ClaimState {
    /// The next state. `None` if the event is impossible in this state.
    pub(super) const fn after(self, event: ClaimEvent) -> Option<Self> {
        match (self, event) {
            (Self::Active, ClaimEvent::Hide) => Some(Self::Hidden),
            (Self::Hidden, ClaimEvent::Show) => Some(Self::Active),
            (Self::Active, ClaimEvent::Withdraw) => Some(Self::Withdrawn),
            (Self::Active, ClaimEvent::Release) => Some(Self::Released),
            (Self::Active | Self::Released | Self::Ending, ClaimEvent::End) => Some(Self::Ending),
            _ => None,
        }
    }
}

/// Details of a claim of this node. Most claims have none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct LocalDetails {
    /// Time until which others can adopt the released presence.
    pub(super) adoptable_until: Option<Time>,
    /// Request by which the owner untracked the presence.
    pub(super) untracked: Option<RequestStamp>,
    /// Session and number of a claim that wins, but was made without knowing of this one. This
    /// claim therefore stays. Updates of the other claim keep both values.
    pub(super) concurrent: Option<(SessionId, u64)>,
}
