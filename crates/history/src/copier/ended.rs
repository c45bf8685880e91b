//! Sends copies of starts that have ended to other nodes, so that two nodes have them again.
//!
//! The node with the first copy offers a spare one to the ready members in turn, until one has room
//! for it. If that member has it already, this costs one call. A node that drains hands its first
//! copies over in the same way, and the first member has to take them if none has room.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_base::types::{Replica, Time};
use waxwing_link::CallError;
use waxwing_membership::{Member, MemberState};
use waxwing_pubsub::history::Start;
use waxwing_pubsub::history::copies::{Cursor, HeldCopy, Part};
use waxwing_pubsub::history::log::Items;
use waxwing_runtime::log;

use super::super::upkeep::UPKEEP_INTERVAL;
use super::{Call, Offer, PART_BYTES, Reply, keepers, wrong_reply};
use crate::HistoryService;

/// A member may have dropped its spare copy, or have room again.
const OFFER_INTERVAL: Duration = Duration::from_secs(60);

/// For each copy with its generation, the last offers and their time.
#[derive(Debug, Default)]
pub(super) struct SentCopies(Mutex<BTreeMap<(Start, u64), (Offers, Time)>>);

/// To whom this node offers a copy.
#[derive(Debug, PartialEq, Eq)]
struct Offers {
    members: Vec<Replica>,
    is_draining: bool,
}

impl HistoryService {
    pub(super) async fn send_ended_copies(&self) {
        let (mut members, mut ticks) = (self.membership.watch(), self.clock.ticks(UPKEEP_INTERVAL));
        loop {
            tokio::select! {
                changed = members.changed() => {
                    if changed.is_err() {
                        return;
                    }
                }
                _ = ticks.tick() => {}
            }
            if !self.registry.history().is_on() {
                continue;
            }
            self.close_ended_copies();
            // A corrected clock brings the peers back, and changes the ages in the copies.
            self.follow_clock();
            let (mut held, sent) = (self.held_copies(), &self.copier.sent_copies.0);
            held.retain(|copy| self.has_ended(copy));
            sent.lock().retain(|key, _| {
                held.iter().any(|it| (it.start, it.generation) == *key && !it.is_spare)
            });
            for copy in &held {
                let Some(offers) = self.open_offers(copy, OFFER_INTERVAL) else { continue };
                match self.offer_copy(copy, &offers).await {
                    Ok(false) => {}
                    Ok(true) => {
                        _ = sent
                            .lock()
                            .insert((copy.start, copy.generation), (offers, self.clock.now()))
                    }
                    Err(error) => {
                        log::debug!(of = %copy.node, %error, "cannot send the copy of a log yet")
                    }
                }
            }
        }
    }

    /// From here on, the copies of starts that have ended don't change any more.
    pub(crate) fn close_ended_copies(&self) {
        let ended = self.starts_over();
        let mut copies = self.registry.history().copies.lock();
        copies.set_ended(&ended, self.clock.now(), || self.registry.take_number());
    }

    /// A copy stays spare only while the member with the first one is ready.
    pub(crate) fn promote_spare_copies(&self) {
        let members = self.membership.members();
        let is_ready = |holder: &Replica| {
            let member = members.get(&holder.name);
            member.is_some_and(|it| {
                it.incarnation == holder.incarnation && it.state == MemberState::Ready
            })
        };
        self.registry.history().copies.lock().promote(&is_ready);
    }

    fn held_copies(&self) -> Vec<HeldCopy> {
        self.promote_spare_copies();
        self.registry.history().copies.lock().held().collect()
    }

    /// A copy stays closed if its node was only silent.
    fn has_ended(&self, copy: &HeldCopy) -> bool {
        copy.is_closed && self.registry.history().copies.lock().ended_at(copy.start).is_some()
    }

    /// `None` for a spare copy, and if this node has made the same offers within this time.
    fn open_offers(&self, copy: &HeldCopy, within: Duration) -> Option<Offers> {
        let all = self.membership.members();
        let me = all.me().filter(|_| !copy.is_spare)?;
        let members = keepers::for_spare(Self::ranked_keepers(&all, &copy.node), me);
        // The node of the start would take an outdated copy for its own, complete log.
        let may_have = |it: &&&Member| !copy.is_outdated || *it.name.as_str() != *copy.node;
        let members = members.iter().filter(may_have).map(|it| it.replica()).collect();
        let offers = Offers {
            members,
            is_draining: matches!(me.state, MemberState::Draining | MemberState::Leaving),
        };
        let sent = self.copier.sent_copies.0.lock();
        let is_same =
            |(last, at): &(Offers, Time)| *last == offers && self.clock.now().since(*at) < within;
        let is_done = sent.get(&(copy.start, copy.generation)).is_some_and(is_same);
        (!is_done && !offers.members.is_empty()).then_some(offers)
    }

    /// Returns false if this node no longer has a first copy, or lacks the deletions of a member.
    async fn offer_copy(&self, copy: &HeldCopy, offers: &Offers) -> Result<bool, CallError> {
        let offer = |(log, _)| Offer::of(log, !offers.is_draining);
        let copies = &self.registry.history().copies;
        let offer = copies.lock().log(copy.start).map(offer);
        let Some(offer) = offer else { return Ok(false) };
        let forced = offers.members.first().filter(|_| offers.is_draining).map(|it| (it, None));
        for (member, offer) in offers.members.iter().map(|it| (it, Some(offer))).chain(forced) {
            // The copy can have become a spare one during an earlier call.
            if !self.has_notes_of(member)
                || !copies.lock().add_spare_holder(copy.start, &member.name)
            {
                return Ok(false);
            }
            if self.send_copy(copy, member, offer).await? {
                break;
            }
            copies.lock().remove_spare_holder(copy.start, &member.name);
        }
        Ok(true)
    }

    /// Returns false if the member has no room for the offer.
    async fn send_copy(
        &self,
        copy: &HeldCopy,
        member: &Replica,
        offer: Option<Offer>,
    ) -> Result<bool, CallError> {
        let (start, node) = (copy.start, &copy.node);
        // The member may have everything already.
        let (mut cursor, mut deletions) = (Cursor::at(u64::MAX), None);
        cursor.has_all = true;
        if let Some(part) = self.next_part(copy, &mut cursor, &mut deletions).await
            && self.send_part(&member.name, start, node, part, offer).await.is_ok()
        {
            return Ok(true);
        }
        let (items, after, generation, ended_at) = (Items::default(), None, None, None);
        let call =
            Call::Append { start, node: node.clone(), after, items, generation, ended_at, offer };
        cursor = match self.call_while_live(&member.name, &call).await? {
            Reply::Append(upto) => Cursor::at(upto.unwrap_or_default()),
            Reply::Full => return Ok(false),
            _ => return Err(wrong_reply()),
        };
        // Without a part, this node no longer has the copy, or the start has returned.
        while let Some(part) = self.next_part(copy, &mut cursor, &mut deletions).await {
            let is_last = part.generation.is_some();
            cursor.upto = self.send_part(&member.name, start, node, part, offer).await?;
            if is_last {
                break;
            }
        }
        Ok(true)
    }

    /// The last part has no items. This node sends it only if nothing was deleted here since the
    /// first one. The other copy then counts, too.
    async fn next_part(
        &self,
        copy: &HeldCopy,
        cursor: &mut Cursor,
        deletions: &mut Option<u64>,
    ) -> Option<Part> {
        let lock = || self.registry.history().copies.lock();
        let copies = loop {
            // The log still holds deleted messages until its passes finish.
            if let Some(all) =
                Some(lock()).filter(|all| !all.log(copy.start).is_some_and(|it| it.0.has_passes()))
            {
                break all;
            }
            self.finish_passes().await;
        };
        let (log, count) = copies.log(copy.start)?;
        if *deletions.get_or_insert(count) != count {
            *deletions = Some(count);
            *cursor = Cursor::default();
        }
        // Without the end, the member would apply deletions from before the messages.
        let ended_at = Some(copies.ended_at(copy.start)?);
        if !cursor.has_all || cursor.upto < log.upto() {
            return Some(Part { ended_at, ..cursor.part(log, PART_BYTES, self.clock.now()) });
        }
        let items = log.after(log.upto(), 0);
        Some(Part { after: log.upto(), items, generation: Some(copy.generation), ended_at })
    }

    /// Whether this node could leave without the only copy of a log.
    pub(crate) fn copies_are_elsewhere(&self) -> bool {
        let over = self.starts_over();
        let members = self.membership.members();
        let is_draining = members.me().is_some_and(|me| me.state == MemberState::Draining);
        self.held_copies().iter().all(|copy| {
            if over.contains(&copy.start) {
                return self.open_offers(copy, Duration::MAX).is_none();
            }
            // The node of a live start has its log, and gives it to another keeper if there is one.
            let is_other = |it: &Replica| it.name != self.name && *it.name.as_str() != *copy.node;
            !is_draining || !self.keepers(&copy.node).iter().any(is_other)
        })
    }
}
