//! Values with small numbers as ids, stored in blocks, so that growing never moves the values.
//! A new value goes into the first block with room. So the later blocks become empty after a peak,
//! and return their memory.

use std::collections::BTreeSet;
use std::marker::PhantomData;

use super::ids::Id;

const BLOCK: usize = 512;

#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct Slab<I, T> {
    blocks: Vec<Block<T>>,
    /// The blocks with room.
    open: BTreeSet<usize>,
    len: usize,
    id: PhantomData<I>,
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
struct Block<T> {
    values: Vec<Option<T>>,
    /// The empty places of `values`.
    free: Vec<u16>,
}

impl<T> Block<T> {
    const EMPTY: Self = Self { values: Vec::new(), free: Vec::new() };

    fn len(&self) -> usize {
        self.values.len() - self.free.len()
    }
}

impl<I, T> Default for Slab<I, T> {
    fn default() -> Self {
        Self { blocks: Vec::new(), open: BTreeSet::new(), len: 0, id: PhantomData }
    }
}

impl<I: Id, T> Slab<I, T> {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn insert(&mut self, value: T) -> I {
        self.len += 1;
        let number = self.open.first().copied().unwrap_or_else(|| {
            self.open.insert(self.blocks.len());
            self.blocks.push(Block::EMPTY);
            self.blocks.len() - 1
        });
        let block = &mut self.blocks[number];
        let place = if let Some(place) = block.free.pop().map(usize::from) {
            block.values[place] = Some(value);
            place
        } else {
            // The first block starts small, because many shards have few presences.
            if number > 0 && block.values.is_empty() {
                block.values.reserve_exact(BLOCK);
            }
            block.values.push(Some(value));
            block.values.len() - 1
        };
        if block.len() == BLOCK {
            self.open.pop_first();
        }
        u32::try_from(number * BLOCK + place)
            .map(I::new)
            .unwrap_or_else(|_| unreachable!("4 billion values do not fit into memory"))
    }

    pub(super) fn get(&self, id: I) -> Option<&T> {
        self.blocks.get(id.index() / BLOCK)?.values.get(id.index() % BLOCK)?.as_ref()
    }

    pub(super) fn get_mut(&mut self, id: I) -> Option<&mut T> {
        self.blocks.get_mut(id.index() / BLOCK)?.values.get_mut(id.index() % BLOCK)?.as_mut()
    }

    pub(super) fn remove(&mut self, id: I) -> Option<T> {
        let (number, place) = (id.index() / BLOCK, id.index() % BLOCK);
        let block = self.blocks.get_mut(number)?;
        let value = block.values.get_mut(place)?.take()?;
        if block.len() == BLOCK {
            self.open.insert(number);
        }
        self.len -= 1;
        block.free.push(place as u16);
        if number > 0 && block.len() == 0 {
            *block = Block::EMPTY;
        }
        Some(value)
    }

    /// The values of one block. `None` after the last block.
    pub(super) fn block(&self, number: usize) -> Option<impl Iterator<Item = &T>> {
        Some(self.blocks.get(number)?.values.iter().flatten())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (I, &T)> {
        let firsts = (0..).step_by(BLOCK).zip(&self.blocks);
        let numbered = firsts.flat_map(|(first, block)| (first..).zip(&block.values));
        numbered.filter_map(|(id, value)| value.as_ref().map(|value| (I::new(id), value)))
    }
}

impl<I: Id, T> std::ops::Index<I> for Slab<I, T> {
    type Output = T;

    /// The id must be in use.
    fn index(&self, id: I) -> &T {
        self.get(id).unwrap_or_else(|| unreachable!("id {} is not in use", id.index()))
    }
}

impl<I: Id, T> std::ops::IndexMut<I> for Slab<I, T> {
    fn index_mut(&mut self, id: I) -> &mut T {
        self.get_mut(id).unwrap_or_else(|| unreachable!("id {} is not in use", id.index()))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::{BLOCK, Slab};
    use crate::ids::SlotId;

    #[test]
    fn memory_of_peak_returns_under_churn() {
        let mut slab = Slab::<SlotId, usize>::default();
        let peak: Vec<(SlotId, usize)> = (0..20 * BLOCK).map(|n| (slab.insert(n), n)).collect();
        // One value of each hundred stays, and is replaced later.
        let (staying, leaving): (Vec<_>, Vec<_>) = peak.into_iter().partition(|it| it.1 % 100 == 0);
        for (id, value) in leaving {
            assert_eq!(slab.remove(id), Some(value));
        }
        assert!(slab.iter().map(|(id, value)| (id, *value)).eq(staying.iter().copied()));
        let mut model = BTreeMap::new();
        for (id, value) in staying {
            slab.remove(id);
            model.insert(slab.insert(value), value);
        }
        assert!(slab.iter().map(|(id, value)| (id, *value)).eq(model));
        assert_eq!(slab.blocks.iter().map(|block| block.values.capacity()).sum::<usize>(), BLOCK);
    }
}
