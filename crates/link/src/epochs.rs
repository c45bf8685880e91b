//! The acceptor's record of link epochs. It decides which epoch may begin.

use std::collections::BTreeMap;

use waxwing_base::types::{Incarnation, LinkEpoch, NodeName};

use super::frame::{Refusal, RefusalCode};

/// The newest epoch of each peer's link to this node. An entry stays while the peer is a member.
#[derive(Debug, Default)]
pub(super) struct Epochs {
    newest: BTreeMap<NodeName, LinkEpoch>,
}

/// Current incarnations according to the membership.
#[derive(Debug, Clone, Copy)]
pub(super) struct CurrentIncarnations {
    /// This node's own incarnation.
    pub own: Incarnation,
    /// The peer's, if it is a member.
    pub peer: Option<Incarnation>,
}

impl Epochs {
    /// Begins `epoch` if both its incarnations are current and it is newer than the peer's other
    /// epochs. Returns whether these two incarnations had an epoch before.
    pub(super) fn begin_epoch(
        &mut self,
        peer: &NodeName,
        epoch: LinkEpoch,
        known: CurrentIncarnations,
    ) -> Result<bool, Refusal> {
        let stale = |reason| Err(Refusal::new(RefusalCode::StaleIncarnation, reason));
        let LinkEpoch { sender, receiver, attempt } = epoch;
        match known.peer {
            None => {
                let reason = format!("{peer} is not a member here yet");
                return Err(Refusal::new(RefusalCode::NotAMember, reason));
            }
            Some(current) if sender < current => {
                return stale(format!(
                    "incarnation {sender} of {peer} is outdated; the current one is {current}"
                ));
            }
            Some(current) if sender > current => {
                let reason = format!("incarnation {sender} of {peer} is not known here yet");
                return Err(Refusal::new(RefusalCode::NotAMember, reason));
            }
            Some(_) => {}
        }
        if receiver != known.own {
            return stale(format!(
                "incarnation {receiver} of this node is outdated; the current one is {}",
                known.own
            ));
        }
        let before = self.newest.get(peer);
        if let Some(last) = before
            && last.sender == sender
            && last.attempt >= attempt
        {
            return stale(format!("attempt {attempt} is not newer than attempt {}", last.attempt));
        }
        let had_epoch =
            before.is_some_and(|last| (last.sender, last.receiver) == (sender, receiver));
        self.newest.insert(peer.clone(), epoch);
        Ok(had_epoch)
    }

    /// Forgets peers that are no longer members.
    pub(super) fn retain(&mut self, member: impl Fn(&NodeName) -> bool) {
        self.newest.retain(|peer, _| member(peer));
    }
}
