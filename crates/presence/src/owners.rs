//! First claim of each session. The table stores a few bytes of the session's hash and the number
//! of the claim, because the claim has the session id. The table takes a fifth of the memory of a
//! map. A search for an unknown session reads only one place.

use std::hash::BuildHasher;

use foldhash::fast::RandomState;
use hashbrown::HashTable;
use waxwing_base::shrink::is_sparse;
use waxwing_base::types::SessionId;

use super::ids::{Id as _, SlotId};

/// Number of tables. With several tables, growing is never one long step. Tests copy a tracker for
/// each of a hundred thousand states and need few tables.
const TABLES: usize = if cfg!(test) { 2 } else { 256 };

#[derive(Debug, Default)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct Owners {
    hasher: RandomState,
    tables: Vec<HashTable<Head>>,
}

#[derive(Debug, Clone, Copy)]
struct Head {
    tag: u32,
    slot: SlotId,
}

impl Head {
    /// Hash within a table. The tag is only a part of a hash, and tables need hashes that differ in
    /// all bits.
    fn hash(self) -> u64 {
        u64::from(self.tag).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(32)
    }
}

impl Owners {
    fn locate(&self, session: SessionId) -> (usize, u32) {
        let hash = self.hasher.hash_one(session);
        (hash as usize % TABLES, (hash >> 32) as u32)
    }

    /// First claim of the session. `session_of` returns the session of each slot in the table.
    pub(super) fn head(
        &self,
        session: SessionId,
        session_of: impl Fn(SlotId) -> SessionId,
    ) -> Option<SlotId> {
        let (table, tag) = self.locate(session);
        let hash = Head { tag, slot: SlotId::NONE }.hash();
        let same = |head: &Head| head.tag == tag && session_of(head.slot) == session;
        self.tables.get(table)?.find(hash, same).map(|head| head.slot)
    }

    /// Makes `slot` the first claim of the session. Returns the previous first claim.
    pub(super) fn put(
        &mut self,
        session: SessionId,
        slot: SlotId,
        session_of: impl Fn(SlotId) -> SessionId,
    ) -> Option<SlotId> {
        if self.tables.is_empty() {
            self.tables.resize_with(TABLES, HashTable::new);
        }
        let (table, tag) = self.locate(session);
        let head = Head { tag, slot };
        let table = self.tables.get_mut(table)?;
        let same = |head: &Head| head.tag == tag && session_of(head.slot) == session;
        if let Some(found) = table.find_mut(head.hash(), same) {
            return Some(std::mem::replace(&mut found.slot, slot));
        }
        table.insert_unique(head.hash(), head, |head| head.hash());
        None
    }

    /// Replaces `slot`, the first claim of the session, by the next claim. Without a next claim,
    /// removes the session. The slot may be gone already.
    pub(super) fn replace(&mut self, session: SessionId, slot: SlotId, next: Option<SlotId>) {
        let (table, tag) = self.locate(session);
        let hash = Head { tag, slot }.hash();
        let Some(table) = self.tables.get_mut(table) else { return };
        let Ok(mut entry) = table.find_entry(hash, |head| head.slot == slot) else { return };
        match next {
            Some(next) => entry.get_mut().slot = next,
            None => drop(entry.remove()),
        }
        if is_sparse(table.len(), table.capacity()) {
            table.shrink_to(2 * table.len(), |head| head.hash());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use proptest::prelude::*;

    use super::*;

    #[derive(Debug, Clone)]
    enum Step {
        Put(u8),
        /// The first slot of a session is replaced by another one, or removed.
        Replace(u8, bool),
    }

    fn step() -> impl Strategy<Value = Step> {
        let session = 0_u8..40;
        prop_oneof![
            session.clone().prop_map(Step::Put),
            (session, any::<bool>()).prop_map(|(session, next)| Step::Replace(session, next)),
        ]
    }

    proptest! {
        #[test]
        fn owners_agree_with_hash_map(steps in prop::collection::vec(step(), 0..400)) {
            let mut owners = Owners::default();
            let mut model: HashMap<SessionId, SlotId> = HashMap::new();
            let mut slots: Vec<SessionId> = Vec::new();
            for step in steps {
                let (Step::Put(session) | Step::Replace(session, _)) = step;
                let session = SessionId([session; 16]);
                let slot = SlotId::new(u32::try_from(slots.len()).unwrap());
                slots.push(session);
                match step {
                    Step::Put(_) => {
                        let before = owners.put(session, slot, |slot| slots[slot.index()]);
                        prop_assert_eq!(before, model.insert(session, slot));
                    }
                    Step::Replace(_, next) => {
                        let Some(first) = model.get(&session).copied() else { continue };
                        owners.replace(session, first, next.then_some(slot));
                        model.remove(&session);
                        model.extend(next.then_some((session, slot)));
                    }
                }
                let head = owners.head(session, |slot| slots[slot.index()]);
                prop_assert_eq!(head, model.get(&session).copied());
            }
            for number in 0..40 {
                let session = SessionId([number; 16]);
                let head = owners.head(session, |slot| slots[slot.index()]);
                prop_assert_eq!(head, model.get(&session).copied());
            }
        }
    }
}
