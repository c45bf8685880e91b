//! Values with small numbers as ids, stored in blocks, so that growing never moves the values.

use super::ids::Id;

const BLOCK: usize = 512;

#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct Slab<I, T> {
    blocks: Vec<Vec<Option<T>>>,
    free: Vec<I>,
    len: usize,
}

impl<I, T> Default for Slab<I, T> {
    fn default() -> Self {
        Self { blocks: Vec::new(), free: Vec::new(), len: 0 }
    }
}

impl<I: Id, T> Slab<I, T> {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn insert(&mut self, value: T) -> I {
        self.len += 1;
        if let Some(id) = self.free.pop() {
            self.blocks[id.index() / BLOCK][id.index() % BLOCK] = Some(value);
            return id;
        }
        if self.blocks.last().is_none_or(|block| block.len() == BLOCK) {
            // The first block starts small, because many shards have few presences.
            let room = if self.blocks.is_empty() { 4 } else { BLOCK };
            self.blocks.push(Vec::with_capacity(room));
        }
        let block = self.blocks.len() - 1;
        self.blocks[block].push(Some(value));
        let id = block * BLOCK + self.blocks[block].len() - 1;
        u32::try_from(id)
            .map(I::new)
            .unwrap_or_else(|_| unreachable!("4 billion values do not fit into memory"))
    }

    pub(super) fn get(&self, id: I) -> Option<&T> {
        self.blocks.get(id.index() / BLOCK)?.get(id.index() % BLOCK)?.as_ref()
    }

    pub(super) fn get_mut(&mut self, id: I) -> Option<&mut T> {
        self.blocks.get_mut(id.index() / BLOCK)?.get_mut(id.index() % BLOCK)?.as_mut()
    }

    pub(super) fn remove(&mut self, id: I) -> Option<T> {
        let value = self.blocks.get_mut(id.index() / BLOCK)?.get_mut(id.index() % BLOCK)?.take()?;
        self.len -= 1;
        self.free.push(id);
        Some(value)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (I, &T)> {
        let numbered = (0..).zip(self.blocks.iter().flatten());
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
