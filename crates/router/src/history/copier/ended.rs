//! Sends copies of starts that have ended to other nodes, so that two nodes have them again.
//!
//! All nodes with a copy that counts do this. Two ready members get it (`keepers::holders`).
//! If they have it already, that costs one call.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use waxwing_base::types::Replica;
use waxwing_link::CallError;
use waxwing_membership::MemberState;
use waxwing_pubsub::history::Start;
use waxwing_pubsub::history::copies::{Cursor, HeldCopy, Part};
use waxwing_runtime::log;

use super::super::super::Router;
use super::super::upkeep::UPKEEP_INTERVAL;
use super::PART_BYTES;

/// The copies that this node has sent, with their generations and receivers.
#[derive(Debug, Default)]
pub(super) struct SentCopies(Mutex<BTreeSet<(Start, u64, Replica)>>);

impl Router {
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
            for (copy, member) in self.missing_copies() {
                match self.send_copy(&copy, &member).await {
                    Ok(()) => {
                        let got = (copy.start, copy.generation, member);
                        self.history.copier.sent_copies.0.lock().insert(got);
                    }
                    Err(error) => {
                        log::debug!(of = %copy.node, to = %member.name, %error, "cannot send the copy of a log yet");
                    }
                }
            }
        }
    }

    /// From here on, the copies of starts that have ended don't change any more.
    pub(in crate::history) fn close_ended_copies(&self) {
        let ended = self.starts_over();
        let mut copies = self.registry.history().copies.lock();
        copies.set_ended(&ended, self.clock.now(), || self.registry.take_number());
    }

    fn held_copies(&self) -> Vec<HeldCopy> {
        self.registry.history().copies.lock().held().collect()
    }

    /// Other members that should have the copy of a start that has ended, and do not have it.
    fn members_without(&self, copy: &HeldCopy) -> Vec<Replica> {
        let members = self.membership.members();
        let holders = super::keepers::holders(&Self::ranked_keepers(&members, &copy.node));
        let mut holders: Vec<_> = holders.iter().map(|member| member.replica()).collect();
        let sent_copies = self.history.copier.sent_copies.0.lock();
        holders.retain(|member| {
            let got = (copy.start, copy.generation, member.clone());
            member.name != self.config.name && !sent_copies.contains(&got)
        });
        holders
    }

    fn missing_copies(&self) -> Vec<(HeldCopy, Replica)> {
        let held = self.held_copies();
        self.history.copier.sent_copies.0.lock().retain(|(start, generation, _)| {
            held.iter().any(|copy| (copy.start, copy.generation) == (*start, *generation))
        });
        let closed = held.iter().filter(|copy| copy.is_closed);
        let missing = |copy: &HeldCopy| {
            let copy = copy.clone();
            self.members_without(&copy).into_iter().map(move |member| (copy.clone(), member))
        };
        closed.flat_map(missing).collect()
    }

    async fn send_copy(&self, copy: &HeldCopy, member: &Replica) -> Result<(), CallError> {
        let HeldCopy { start, node, .. } = copy;
        // The member may have everything already.
        let (mut cursor, mut deletions) = (Cursor::at(u64::MAX), None);
        cursor.has_all = true;
        if let Some(part) = self.next_part(copy, &mut cursor, &mut deletions)
            && self.send_part(&member.name, *start, node, part).await.is_ok()
        {
            return Ok(());
        }
        cursor =
            Cursor::at(self.ask_for_copy(&member.name, *start, node).await?.unwrap_or_default());
        // Without a part, this node no longer has the copy.
        while let Some(part) = self.next_part(copy, &mut cursor, &mut deletions) {
            let is_last = part.generation.is_some();
            cursor.upto = self.send_part(&member.name, *start, node, part).await?;
            if is_last {
                break;
            }
        }
        Ok(())
    }

    /// The last part has no items. This node sends it only if nothing was deleted here since the
    /// first one. The other copy then counts, too.
    fn next_part(
        &self,
        copy: &HeldCopy,
        cursor: &mut Cursor,
        deletions: &mut Option<u64>,
    ) -> Option<Part> {
        let copies = self.registry.history().copies.lock();
        let (log, count) = copies.log(copy.start)?;
        if *deletions.get_or_insert(count) != count {
            *deletions = Some(count);
            *cursor = Cursor::default();
        }
        let ended_at = copies.ended_at(copy.start);
        if !cursor.has_all || cursor.upto < log.upto() {
            return Some(Part { ended_at, ..cursor.part(log, PART_BYTES, self.clock.now()) });
        }
        let items = log.after(log.upto(), 0);
        Some(Part { after: log.upto(), items, generation: Some(copy.generation), ended_at })
    }

    /// Whether this node could leave without the only copy of a log.
    pub(in crate::history) fn copies_are_elsewhere(&self) -> bool {
        let over = self.starts_over();
        let members = self.membership.members();
        let is_draining = members.me().is_some_and(|me| me.state == MemberState::Draining);
        self.held_copies().iter().all(|copy| {
            if over.contains(&copy.start) {
                return self.members_without(copy).is_empty();
            }
            // The node of a live start has its log, and gives it to another keeper if there is one.
            let is_other =
                |it: &Replica| it.name != self.config.name && *it.name.as_str() != *copy.node;
            !is_draining || !self.keepers(&copy.node).iter().any(is_other)
        })
    }
}
