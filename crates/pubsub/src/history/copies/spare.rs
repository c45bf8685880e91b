//! Spare copies of ended starts.
//!
//! Invariant: every spare copy comes from a first copy. Otherwise a full budget could drop all
//! copies.

use waxwing_base::types::{NodeName, Replica};

use super::known::LogCopy;
use super::{Copies, Start};

impl Copies {
    /// Makes a copy a spare one of this member's copy. `None` makes it a first one. A copy stays
    /// a first one if a third member may have a spare copy of it.
    pub fn set_first_holder(&mut self, start: Start, holder: Option<Replica>) {
        let Some(copy) = self.copy_mut(start) else { return };
        copy.first_holder = holder.filter(|it| copy.spare_holders.iter().all(|of| *of == it.name));
    }

    /// Records that the member may get a spare copy. Call it before sending. Returns false if this
    /// node has no first copy, and must not send it.
    #[must_use]
    pub fn add_spare_holder(&mut self, start: Start, member: &NodeName) -> bool {
        let copy = self.copy_mut(start).filter(|copy| copy.first_holder.is_none());
        copy.map(|copy| copy.spare_holders.insert(member.clone())).is_some()
    }

    /// Forgets a member that has no copy and no room for one.
    pub fn remove_spare_holder(&mut self, start: Start, member: &NodeName) {
        if let Some(copy) = self.copy_mut(start) {
            copy.spare_holders.remove(member);
        }
    }

    fn copy_mut(&mut self, start: Start) -> Option<&mut LogCopy> {
        self.starts.get_mut(&start)?.copy.as_mut()
    }

    /// Makes the copies first ones whose first holder is not ready.
    pub fn promote(&mut self, is_ready: &dyn Fn(&Replica) -> bool) {
        for copy in self.starts.values_mut().filter_map(|known| known.copy.as_mut()) {
            copy.first_holder.take_if(|holder| !is_ready(holder));
        }
    }

    /// The starts of the spare copies, the oldest first.
    pub(in crate::history) fn spare(&self) -> impl Iterator<Item = Start> {
        let spare = self.starts.iter().filter(|(_, known)| {
            known.has_messages() && known.copy.as_ref().is_some_and(|it| it.first_holder.is_some())
        });
        spare.map(|(start, _)| *start)
    }

    pub(in crate::history) fn drop_copy(&mut self, start: Start) {
        self.starts.entry(start).and_modify(|known| known.copy = None);
    }
}
