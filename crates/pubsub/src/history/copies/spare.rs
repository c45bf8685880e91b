//! Spare copies of ended starts.

use waxwing_base::types::Replica;

use super::{Copies, Start};

impl Copies {
    /// Makes a copy a spare one of this member's copy. `None` makes it a first one.
    pub fn set_first_holder(&mut self, start: Start, holder: Option<Replica>) {
        if let Some(copy) = self.starts.get_mut(&start).and_then(|known| known.copy.as_mut()) {
            copy.first_holder = holder;
        }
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
