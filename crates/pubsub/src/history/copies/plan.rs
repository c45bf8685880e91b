//! Decides how a node copies its own log: to which node, what comes next, and what is confirmed.
//!
//! While a new keeper receives its copy, the node still sends new items to the old keeper, and
//! confirms publishes with the old copy. The new copy replaces the old one in these steps:
//!
//! 1. The new copy has everything that was ever confirmed. The node then confirms nothing until
//!    step 3.
//! 2. The node announces to the new keeper that its copy counts, and then to all other live nodes.
//! 3. The node confirms publishes with the new copy.
//!
//! Invariant: at each moment, the copy with the highest generation that a live node knows has
//! everything that was confirmed.

use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::{Replica, Time};

use super::{Cursor, Part};
use crate::history::acks::SecondCopy;
use crate::history::log::Log;

/// The copies of one log.
#[derive(Debug, Default)]
pub struct CopyPlan {
    /// Of the newest copy.
    generation: u64,
    is_alone: bool,
    /// The copy that counts.
    counting: Option<OwnCopy>,
    /// The copy that will replace it.
    next: Option<OwnCopy>,
    /// The two copies take turns.
    is_next_due: bool,
    /// Publishes up to this number may have been confirmed.
    confirmed: u64,
}

#[derive(Debug)]
struct OwnCopy {
    keeper: Replica,
    generation: u64,
    cursor: Cursor,
    /// The copy has everything up to this number, also of topics whose next message comes later.
    /// After a part in the middle of the log, it may lack messages that the log evicted meanwhile.
    complete: u64,
    stage: Stage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The keeper has to return how much of the log it has.
    Asking,
    Copying,
    /// The keeper does not know yet that its copy counts.
    Naming,
    /// The other nodes do not all know it yet.
    Announcing,
}

/// A call to a keeper.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeeperCall {
    pub keeper: Replica,
    /// Identifies the copy in the functions that take the answer.
    pub generation: u64,
    pub action: Action,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Request the number up to which the keeper has the log. `CopyPlan::asked` takes the answer.
    Ask,
    /// Send `CopyPlan::part`. `CopyPlan::sent` takes the answer.
    Send,
    /// Call the keeper, because its copy counts now. `CopyPlan::named` follows.
    Name,
}

impl OwnCopy {
    fn step(&self, action: Action) -> KeeperCall {
        KeeperCall { keeper: self.keeper.clone(), generation: self.generation, action }
    }
}

impl CopyPlan {
    /// `generation` is that of the last copy, or 0.
    pub fn new(generation: u64) -> Self {
        Self { generation, ..Self::default() }
    }

    /// Of the newest copy.
    pub fn generation(&self) -> u64 {
        self.generation
    }

    /// Sets the node that should have the copy. `None` means that no other node can have one.
    pub fn choose(&mut self, keeper: Option<&Replica>, is_live: &dyn Fn(&Replica) -> bool) {
        self.is_alone = keeper.is_none();
        for copy in [&mut self.counting, &mut self.next] {
            copy.take_if(|copy| keeper.is_none() || !is_live(&copy.keeper));
        }
        let Some(keeper) = keeper else { return };
        let is_announced = |copy: &OwnCopy| matches!(copy.stage, Stage::Naming | Stage::Announcing);
        if self.next.as_ref().is_some_and(|next| next.keeper == *keeper || is_announced(next)) {
            return;
        }
        if self.counting.as_ref().is_some_and(|copy| copy.keeper == *keeper) {
            self.next = None;
            return;
        }
        self.generation += 1;
        self.next = Some(OwnCopy {
            keeper: keeper.clone(),
            generation: self.generation,
            cursor: Cursor::default(),
            complete: 0,
            stage: Stage::Asking,
        });
    }

    /// The messages that a second node has. Set them in `Acks` before the next step.
    pub fn second_copy(&mut self) -> SecondCopy {
        match &self.counting {
            _ if self.is_alone => SecondCopy::Alone,
            None => SecondCopy::Incomplete,
            Some(copy) => {
                self.confirmed = self.confirmed.max(copy.complete);
                SecondCopy::Upto(copy.complete)
            }
        }
    }

    /// The keeper of the copy that counts.
    pub fn keeper(&self) -> Option<&Replica> {
        self.counting.as_ref().map(|copy| &copy.keeper)
    }

    /// The next call, if there is anything to do. `newest` is the last number in the log, and
    /// `is_known` returns whether all live nodes know that the copy of a generation counts.
    pub fn next(&mut self, newest: u64, is_known: &dyn Fn(u64) -> bool) -> Option<KeeperCall> {
        let is_announced =
            |next: &mut OwnCopy| next.stage == Stage::Announcing && is_known(next.generation);
        if let Some(next) = self.next.take_if(is_announced) {
            self.counting = Some(next);
        }
        let old = self.counting.as_ref().filter(|copy| copy.cursor.upto < newest);
        let old = old.map(|copy| copy.step(Action::Send));
        let Some(next) = &mut self.next else { return old };
        self.is_next_due = !self.is_next_due;
        if old.is_some() && !self.is_next_due {
            return old;
        }
        let has_all = next.cursor.has_all && next.cursor.upto >= self.confirmed;
        let action = match next.stage {
            Stage::Asking => Action::Ask,
            Stage::Copying if !has_all => Action::Send,
            Stage::Copying | Stage::Naming => {
                next.stage = Stage::Naming;
                self.counting = None;
                Action::Name
            }
            Stage::Announcing if next.cursor.upto < newest => Action::Send,
            Stage::Announcing => return None,
        };
        Some(next.step(action))
    }

    /// Sends a part although there is nothing new. The answer shows whether the keeper still has
    /// the copy.
    pub fn check(&self) -> Option<KeeperCall> {
        let copy = self.next.as_ref().or(self.counting.as_ref())?;
        Some(copy.step(Action::Send))
    }

    fn copy(&mut self, generation: u64) -> Option<&mut OwnCopy> {
        let mut copies = [&mut self.counting, &mut self.next].into_iter().flatten();
        copies.find(|copy| copy.generation == generation)
    }

    /// The keeper has the log up to this number. `None` without a copy.
    pub fn asked(&mut self, generation: u64, upto: Option<u64>) {
        if let Some(copy) = self.copy(generation) {
            copy.cursor = Cursor::at(upto.unwrap_or_default());
            copy.stage = Stage::Copying;
        }
    }

    /// The next part of this node's log for a keeper. Returns `None` if a copy that counts would
    /// have to begin again. It then needs a new generation.
    pub fn part(
        &mut self,
        generation: u64,
        log: &Log,
        bytes_max: usize,
        now: Time,
    ) -> Option<Part> {
        let copy = self.copy(generation)?;
        let before = copy.cursor.upto;
        let mut part = copy.cursor.part(log, bytes_max, now);
        if part.after < before && copy.stage != Stage::Copying {
            self.failed(generation);
            return None;
        }
        if part.after == 0 && injected_bugs::is(InjectedBug::CopyWithHole) {
            part.items.items.clear();
        }
        Some(Part { generation: Some(generation), ..part })
    }

    /// The keeper has taken the part, and has the log up to this number.
    pub fn sent(&mut self, generation: u64, upto: u64) {
        if let Some(copy) = self.copy(generation) {
            copy.cursor.upto = upto;
            if copy.cursor.has_all {
                copy.complete = upto;
            }
        }
    }

    /// The keeper knows that its copy counts.
    pub fn named(&mut self, generation: u64) {
        if let Some(copy) = self.copy(generation) {
            copy.stage = Stage::Announcing;
        }
    }

    /// The keeper has not answered, or has refused. The copy needs a new generation.
    pub fn failed(&mut self, generation: u64) {
        for copy in [&mut self.counting, &mut self.next] {
            copy.take_if(|copy| copy.generation == generation);
        }
    }
}
