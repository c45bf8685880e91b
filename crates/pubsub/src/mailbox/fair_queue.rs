//! Send queue that several namespaces share by deficit round robin.
//!
//! Entries of one namespace keep their order, across topics too. Some entries concern all
//! namespaces: interest barriers, events and gaps without topics. Such an entry stays behind all
//! earlier entries and before all later ones. Between two of them, the namespaces take turns of
//! about `QUANTUM_BYTES`. A namespace that exceeds its turn gets less in its next turns.

use std::collections::{HashMap, VecDeque};

use waxwing_base::types::Namespace;

use super::MailboxEntry;

/// Size of a turn. Large entries are not split, so a turn can exceed it.
const QUANTUM_BYTES: i64 = 16 << 10;

/// A namespace may queue this many times the free space. One namespace can therefore fill eight
/// ninths of the queue, and the rest is left to others.
const FREE_TIMES: usize = 8;

/// How the namespaces of a send queue share it.
#[derive(Debug, Default)]
pub(super) struct SharedQueue {
    /// Bytes that were taken and that the peer has not acknowledged. They count against the limit.
    pub(super) unsettled: usize,
    /// Namespace of all entries in `QueueState::queue`, while `fair_queue` is `None`.
    tenant: Option<Namespace>,
    /// Whether more than one namespace has used the queue.
    several: bool,
    /// Present while several namespaces have waiting entries. `QueueState::queue` is empty then.
    pub(super) fair_queue: Option<FairQueue>,
    /// Namespaces whose new messages are dropped until the queue is half empty.
    pub(super) dropping: Vec<Namespace>,
}

impl SharedQueue {
    /// Prepares a push for this namespace. `is_dropping` means that the queue is dropping messages.
    pub(super) fn note(
        &mut self,
        namespace: &Namespace,
        queue: &mut VecDeque<MailboxEntry>,
        is_dropping: bool,
    ) {
        if self.fair_queue.is_some() || self.tenant.as_ref().is_some_and(|one| namespace.is_of(one))
        {
            return;
        }
        let tenant = namespace.tenant();
        let Some(before) = self.tenant.replace(tenant) else { return };
        if !self.several && is_dropping {
            self.dropping.push(before);
        }
        self.several = true;
        if !queue.is_empty() {
            let mut fair_queue = FairQueue::default();
            std::mem::take(queue).into_iter().for_each(|entry| fair_queue.push(entry));
            (self.fair_queue, self.tenant) = (Some(fair_queue), None);
        }
    }

    /// Whether one more batch exceeds the share of its namespace. `bytes` are queued in total, and
    /// `free` are left. Returns `None` if only one namespace has used the queue.
    pub(super) fn is_too_much(
        &mut self,
        namespace: &Namespace,
        cost: usize,
        bytes: usize,
        free: usize,
    ) -> Option<bool> {
        if !self.several {
            return None;
        }
        if self.dropping.iter().any(|tenant| namespace.is_of(tenant)) {
            return Some(true);
        }
        let waiting = self.waiting(namespace, bytes) + cost;
        let over = cost > free || waiting > free.saturating_mul(FREE_TIMES);
        if over {
            self.note_dropped(namespace);
        }
        Some(over)
    }

    /// Drops later messages of this namespace too, until its gap is queued.
    pub(super) fn note_dropped(&mut self, namespace: &Namespace) {
        if self.several && !self.dropping.iter().any(|tenant| namespace.is_of(tenant)) {
            self.dropping.push(namespace.tenant());
        }
    }

    /// Whether this namespace fills the queue.
    pub(super) fn is_filling(&self, namespace: &Namespace, bytes: usize, free: usize) -> bool {
        !self.several || self.waiting(namespace, bytes) > free
    }

    fn waiting(&self, namespace: &Namespace, bytes: usize) -> usize {
        match &self.fair_queue {
            Some(fair_queue) => fair_queue.waiting.get(&namespace.tenant()).copied().unwrap_or(0),
            None => bytes,
        }
    }
}

/// Entries of several namespaces. The owner removes this queue when it becomes empty.
#[derive(Debug, Default)]
pub(super) struct FairQueue {
    sections: VecDeque<Section>,
    waiting: HashMap<Namespace, usize>,
}

#[derive(Debug, Default)]
struct Section {
    queues: HashMap<Namespace, Queue>,
    /// Namespaces in the order of their turns. The first namespace has the current turn.
    ring: VecDeque<Namespace>,
    /// Entry for all namespaces, after all other entries of this section.
    end: Option<MailboxEntry>,
}

#[derive(Debug)]
struct Queue {
    entries: VecDeque<MailboxEntry>,
    /// Bytes that are left of the turn. Negative if the namespace exceeded its turn.
    left: i64,
}

fn tenant_of(entry: &MailboxEntry) -> Option<Namespace> {
    match entry {
        MailboxEntry::Gap(gap) => gap.topics.first().map(|topic| topic.namespace().tenant()),
        _ => entry.batch().map(|batch| batch.topic().namespace().tenant()),
    }
}

impl FairQueue {
    pub(super) fn push(&mut self, entry: MailboxEntry) {
        if self.sections.back().is_none_or(|section| section.end.is_some()) {
            self.sections.push_back(Section::default());
        }
        let Some(section) = self.sections.back_mut() else { return };
        match tenant_of(&entry) {
            Some(tenant) => {
                *self.waiting.entry(tenant.clone()).or_default() += entry.cost();
                section.push(tenant, entry);
            }
            None => section.end = Some(entry),
        }
    }

    pub(super) fn next(&self) -> Option<&MailboxEntry> {
        let section = self.sections.front()?;
        let queue = section.ring.front().and_then(|tenant| section.queues.get(tenant));
        queue.map_or(section.end.as_ref(), |queue| queue.entries.front())
    }

    pub(super) fn pop(&mut self) -> Option<MailboxEntry> {
        let section = self.sections.front_mut()?;
        let entry = section.pop().or_else(|| section.end.take())?;
        if section.ring.is_empty() && section.end.is_none() {
            self.sections.pop_front();
        }
        if let Some(tenant) = tenant_of(&entry)
            && let Some(waiting) = self.waiting.get_mut(&tenant)
        {
            *waiting -= entry.cost();
            if *waiting == 0 {
                self.waiting.remove(&tenant);
            }
        }
        Some(entry)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.sections.is_empty()
    }

    /// The newest entry, if it concerns all namespaces.
    pub(super) fn last(&mut self) -> Option<&mut MailboxEntry> {
        self.sections.back_mut()?.end.as_mut()
    }
}

impl Section {
    fn push(&mut self, tenant: Namespace, entry: MailboxEntry) {
        if let Some(queue) = self.queues.get_mut(&tenant) {
            queue.entries.push_back(entry);
            return;
        }
        let left = if self.ring.is_empty() { QUANTUM_BYTES } else { 0 };
        self.ring.push_back(tenant.clone());
        self.queues.insert(tenant, Queue { entries: VecDeque::from([entry]), left });
    }

    fn pop(&mut self) -> Option<MailboxEntry> {
        let queue = self.queues.get_mut(self.ring.front()?)?;
        let entry = queue.entries.pop_front()?;
        queue.left -= i64::try_from(entry.cost()).unwrap_or(i64::MAX);
        let (is_over, is_empty) = (queue.left <= 0, queue.entries.is_empty());
        if is_empty || is_over {
            let tenant = self.ring.pop_front()?;
            if is_empty {
                self.queues.remove(&tenant);
            } else {
                self.ring.push_back(tenant);
            }
            self.next_quantum();
        }
        Some(entry)
    }

    /// Starts the turn of the next namespace that has bytes left.
    fn next_quantum(&mut self) {
        while let Some(queue) = self.ring.front().and_then(|tenant| self.queues.get_mut(tenant)) {
            queue.left += QUANTUM_BYTES;
            if queue.left > 0 {
                return;
            }
            self.ring.rotate_left(1);
        }
    }
}

#[cfg(test)]
mod tests;
