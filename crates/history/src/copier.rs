//! Keeps a copy of this node's log on another node, its keeper.
//!
//! - The keeper is a ready member, in another zone if there is one (`keepers`).
//! - One call carries everything that was published since the last one. The next call starts when
//!   the answer is there.
//! - The copy continues behind the last number that the keeper has. A new keeper gets everything
//!   that the log has.
//! - Each new keeper means a new generation. All live members know it before the first publish is
//!   confirmed with the new copy (`announce`). `Acks` has the result.
//! - When a start has ended, the node with its copy sends a spare one to another node (`ended`).
//!
//! `CopyPlan` decides, and this module makes the calls.

mod announce;
mod ended;
mod failures;
mod keepers;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use waxwing_base::types::{NodeName, Replica};
use waxwing_link::CallError;
use waxwing_membership::{Member, MemberState, Members, SharedMembers};
use waxwing_pubsub::history::budget::Offer;
use waxwing_pubsub::history::copies::{Action, CopyPlan, KeeperCall, Part};
use waxwing_pubsub::history::log::Items;
use waxwing_pubsub::history::{SecondCopy, Start};
use waxwing_runtime::log;

use self::announce::Announcement;
use self::ended::SentCopies;
use self::failures::KeeperFailures;
use super::calls::too_late;
use super::catch_up::RETRY;
use super::codec::{Call, Reply};
use super::upkeep::UPKEEP_INTERVAL;
use crate::HistoryService;
use crate::peers::is_healthy;

/// Size of one part. A larger item has a part of its own.
pub(super) const PART_BYTES: usize = 1 << 20;
/// Confirmed publishes wait while a part goes to the next keeper. Those parts begin with this size,
/// and double while they take at most `SUCCESSOR_TIME` and two round trips.
const SUCCESSOR_BYTES_MIN: usize = 16 << 10;
const SUCCESSOR_TIME: Duration = Duration::from_millis(200);
/// Base time for one part. After it, a healthy member replaces the keeper if there is one.
const PART_MAX: Duration = Duration::from_secs(2);
/// What TCP carries in one round trip with 2% loss. A part gets that much more time.
const ROUND_TRIP_BYTES: usize = 8 << 10;

/// State that the tasks for copies share.
#[derive(Debug, Default)]
pub(crate) struct CopierState {
    /// Wakes the copier: the log has new items, or all members know of a copy.
    pub(crate) appended: Notify,
    /// The node with the copy that counts.
    pub(super) keeper: Mutex<Option<NodeName>>,
    /// The members at the time when the copier last set `Acks`.
    members: Mutex<SharedMembers>,
    /// Of the newest copy. It never falls while the process runs.
    generation: AtomicU64,
    /// The newest generation that this node has tried to announce to a keeper.
    pub(crate) proposed_generation: AtomicU64,
    announcement: Announcement,
    sent_copies: SentCopies,
}

impl HistoryService {
    /// Copies this node's log, and sends copies of starts that have ended to others. Never returns.
    pub(super) async fn copy_log(self: Arc<Self>) {
        tokio::join!(self.copy_own_log(), self.announce_copies(), self.send_ended_copies());
    }

    async fn copy_own_log(&self) {
        let copier = &self.copier;
        let (mut members, mut ticks) = (self.membership.watch(), self.clock.ticks(UPKEEP_INTERVAL));
        // A keeper stores its copy with the generation before, so the first copy needs one too.
        let mut plan = CopyPlan::new(copier.generation.load(Ordering::Relaxed).max(1));
        let (mut failures, mut is_check_due) = (KeeperFailures::default(), false);
        let mut successor_bytes = SUCCESSOR_BYTES_MIN;
        loop {
            let is_slow = |it: &&Replica| {
                self.membership.members().get(&it.name).is_some_and(|it| it.network.is_slow)
            };
            if let Some(keeper) = plan.keeper().filter(is_slow) {
                failures.avoid(keeper.clone(), self.clock.now());
            }
            let all = self.membership.members();
            failures.forget(|it| all.get(&it.name).is_none_or(|it| !it.state.is_live()));
            let step = self.next_step(&mut plan, &failures);
            let check = || plan.check().filter(|_| is_check_due && self.registry.history().is_on());
            if let Some(step) = step.or_else(check) {
                is_check_due = false;
                self.take_step(&mut plan, step, &mut failures, &mut successor_bytes).await;
                continue;
            }
            tokio::select! {
                () = copier.appended.notified() => {}
                changed = members.changed() => {
                    if changed.is_err() {
                        return;
                    }
                }
                _ = ticks.tick() => is_check_due = true,
            }
        }
    }

    /// Chooses the keeper, and sets in `Acks` what a second node has. Without history, nothing is
    /// copied, but the first publish with history already waits for a copy.
    fn next_step(&self, plan: &mut CopyPlan, failures: &KeeperFailures) -> Option<KeeperCall> {
        let (history, copier) = (self.registry.history(), &self.copier);
        let (me, members) = (&self.name, self.membership.members());
        let candidates = self.keepers(me.as_str()).into_iter().filter(|keeper| keeper.name != *me);
        // Without a successor, a keeper that drains stays. Clients can still read its copy.
        let drains = |it: &&Replica| {
            let member = members.get(&it.name).filter(|member| member.replica() == **it);
            member.is_some_and(|it| it.state == MemberState::Draining && is_healthy(it))
        };
        let keeper = failures.choose(candidates, self.clock.now());
        let keeper = keeper.or_else(|| plan.keeper().filter(drains).cloned());
        // A keeper that is slow would delay the calls to its successor.
        let may_keep = |holder: &Replica| {
            let member =
                members.get(&holder.name).filter(|it| it.incarnation == holder.incarnation);
            keeper.as_ref() == Some(holder) || member.is_some_and(is_healthy)
        };
        plan.choose(keeper.as_ref(), &may_keep);
        copier.generation.store(plan.generation(), Ordering::Relaxed);
        let newest = history.own.lock().upto();
        let is_known = |generation: u64| self.is_announced(generation);
        let step = if history.is_on() { plan.next(newest, &is_known) } else { None };
        history.acks.set_has_peers(members.iter().any(|member| !member.me));
        history.acks.set(plan.second_copy());
        *copier.keeper.lock() = plan.keeper().map(|keeper| keeper.name.clone());
        *copier.members.lock() = members;
        step
    }

    async fn take_step(
        &self,
        plan: &mut CopyPlan,
        step: KeeperCall,
        failures: &mut KeeperFailures,
        successor_bytes: &mut usize,
    ) {
        let KeeperCall { keeper, generation, action } = step;
        let (start, node) = (self.registry.history().start(), &self.node);
        let began = self.clock.now();
        let is_successor = plan.keeper().is_some_and(|counting| *counting != keeper);
        let bytes_max = if is_successor { *successor_bytes } else { PART_BYTES };
        let part = matches!(action, Action::Send)
            .then(|| plan.part(generation, &self.registry.history().own.lock(), bytes_max, began));
        let part = part.flatten();
        let bytes = part.as_ref().map_or(0, |part| part.items.bytes());
        failures.set_load(bytes);
        let calling = async {
            match (action, part) {
                (Action::Ask, _) => {
                    plan.asked(generation, self.ask_for_copy(&keeper.name, start, node).await?);
                }
                (Action::Send, Some(part)) => {
                    plan.sent(
                        generation,
                        self.send_part(&keeper.name, start, node, part, None).await?,
                    );
                }
                (Action::Send, None) => {}
                (Action::Name, _) => {
                    self.copier.proposed_generation.store(generation, Ordering::Relaxed);
                    self.announce_to_keeper(&keeper, generation).await?;
                    plan.named(generation);
                }
            }
            Ok(())
        };
        let result = tokio::select! {
            biased;
            result = calling => result,
            () = self.until_replaced(&keeper, bytes, failures) => Err(too_late()),
        };
        if is_successor {
            let is_fast =
                self.clock.now() - began <= SUCCESSOR_TIME + self.membership.distance() * 2;
            let next = if is_fast { bytes * 2 } else { bytes / 2 };
            *successor_bytes = next.clamp(SUCCESSOR_BYTES_MIN, PART_BYTES);
        }
        match result {
            Ok(()) => failures.end(&keeper),
            Err(error) => {
                log::debug!(keeper = %keeper.name, %error, "the copy of the log was interrupted");
                plan.failed(generation);
                failures.note(keeper, began, self.clock.now());
                tokio::time::sleep(RETRY).await;
            }
        }
    }

    /// Returns when a call with so many bytes is overdue, and a healthy member can become the
    /// keeper. Without such a member, the call continues while its bytes move.
    async fn until_replaced(&self, keeper: &Replica, bytes: usize, failures: &KeeperFailures) {
        let transfer = self.membership.distance() * (bytes / ROUND_TRIP_BYTES) as u32;
        let overdue = tokio::time::sleep(PART_MAX + self.membership.margin() + transfer);
        self.while_member(&keeper.name, is_healthy, overdue).await;
        let is_better = |it: &&Member| {
            let is_other = !it.me && it.name != keeper.name;
            is_other && is_healthy(it) && failures.is_good(&it.replica(), self.clock.now())
        };
        let me = self.name.as_str();
        while !Self::ranked_keepers(&self.membership.members(), me).iter().any(is_better) {
            tokio::time::sleep(RETRY).await;
        }
    }

    /// The ready members that can have a copy of the log of `node`, the first choice first. A
    /// draining node gets no copy. `node` itself comes last, because after a restart it can have
    /// the copy of its former log.
    pub(super) fn keepers(&self, node: &str) -> Vec<Replica> {
        let members = self.membership.members();
        Self::ranked_keepers(&members, node).into_iter().map(Member::replica).collect()
    }

    fn ranked_keepers<'a>(members: &'a Members, node: &str) -> Vec<&'a Member> {
        let can_keep = |member: &&Member| member.state == MemberState::Ready;
        let origin = members.iter().find(|member| member.name.as_str() == node);
        let zone = origin.map_or("", |member| &member.network.zone);
        keepers::ranked(members.iter().filter(can_keep).collect(), node, zone)
    }

    /// Returns up to which number a member has a copy of the log. `None` without a copy.
    pub(super) async fn ask_for_copy(
        &self,
        member: &NodeName,
        start: Start,
        node: &Arc<str>,
    ) -> Result<Option<u64>, CallError> {
        let (node, items) = (node.clone(), Items::default());
        let call = Call::Append {
            start,
            node,
            after: None,
            items,
            generation: None,
            ended_at: None,
            offer: None,
        };
        match self.call_while_live(member, &call).await? {
            Reply::Append(upto) => Ok(upto),
            _ => Err(wrong_reply()),
        }
    }

    /// Returns up to which number the member then has the log.
    pub(super) async fn send_part(
        &self,
        member: &NodeName,
        start: Start,
        node: &Arc<str>,
        part: Part,
        offer: Option<Offer>,
    ) -> Result<u64, CallError> {
        let Part { after, items, generation, ended_at } = part;
        let (node, after) = (node.clone(), Some(after));
        let call = Call::Append { start, node, after, items, generation, ended_at, offer };
        match self.call_while_live(member, &call).await? {
            Reply::Append(Some(upto)) => Ok(upto),
            _ => Err(wrong_reply()),
        }
    }
}

fn wrong_reply() -> CallError {
    CallError::NoAnswer("the reply belongs to another call".to_owned())
}

impl HistoryService {
    /// Whether other nodes have everything that this node would take with it: its own log, and
    /// copies that count. A drain waits for it. Always true without history, and without other
    /// nodes.
    pub fn is_copied(&self) -> bool {
        let newest = || self.registry.history().own.lock().upto();
        self.has_copies(newest, |before, now| before == now).unwrap_or(true)
    }

    /// Lets the copy of this node's log reach the last number, also if that is not of a kept
    /// message. Otherwise the positions of returning clients would have ceilings after a drain.
    pub fn copy_last_number(&self) {
        if self.registry.history().is_on() {
            let mut log = self.registry.history().own.lock();
            log.advance(self.last_number());
            self.copier.appended.notify_one();
        }
    }

    /// Like `is_copied`, but only for confirmed messages, so it also holds under load.
    /// `None` without history.
    pub fn is_confirmed_copied(&self) -> Option<bool> {
        self.has_copies(|| 0, |before, now| before.digest() == now.digest())
    }

    /// `are_same` compares the members that the copier has seen with the current ones.
    fn has_copies(
        &self,
        needed: impl FnOnce() -> u64,
        are_same: impl FnOnce(&Members, &Members) -> bool,
    ) -> Option<bool> {
        let history = self.registry.history();
        if !history.is_on() {
            return None;
        }
        let members = self.copier.members.lock().clone();
        let is_own_copied = match history.acks.get() {
            SecondCopy::Alone => true,
            SecondCopy::Incomplete => false,
            SecondCopy::Upto(upto) => upto >= needed(),
        };
        let is_current = are_same(&members, &self.membership.members());
        Some(is_own_copied && is_current && self.copies_are_elsewhere())
    }
}
