//! Copies that come from a store, or go into one.
//!
//! Invariant: a restored log replaces no copy that counts.

use std::sync::Arc;

use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::Time;

use super::{Copies, End, KnownStart, Log, LogCopy, Start};

impl Copies {
    /// Makes a log from the store this node's copy. `name` is the node in its header.
    pub fn adopt(
        &mut self,
        log: Log,
        [node, name]: [&Arc<str>; 2],
        generation: u64,
        ended_at: Time,
        noticed: End,
    ) {
        let start = log.start();
        let known = self.starts.entry(start).or_insert_with(|| KnownStart::new(node));
        let generation = generation.max(1);
        known.inherited_end = Some(ended_at);
        known.is_missing &= generation < known.heard;
        known.name = name.clone();
        known.ended.get_or_insert(noticed);
        if known.counting().is_none() {
            known.heard = known.heard.max(generation);
            let copy = known.copy.insert(LogCopy::new(start, 0));
            (copy.log, copy.generation, copy.is_closed) = (log, Some(generation), true);
        }
    }

    /// Notes that no live node has the start's log with this generation or a later one.
    /// An earlier copy is outdated, and positions from before `noticed` cause a loss.
    pub fn set_missing(
        &mut self,
        start: Start,
        node: &Arc<str>,
        generation: u64,
        ended_at: Time,
        noticed: End,
    ) {
        let known = self.starts.entry(start).or_insert_with(|| KnownStart::new(node));
        known.heard = known.heard.max(generation);
        if known.counting().is_none() {
            known.inherited_end = known.ended_at().or(Some(ended_at));
            (known.ended, known.is_missing) = (Some(noticed), true);
        }
    }

    /// Lists an ended start that other nodes know, so that reads miss its log without them.
    pub fn set_elsewhere(&mut self, start: Start, node: &Arc<str>, ended_at: Time) {
        let inherited_end =
            (!injected_bugs::is(InjectedBug::EndOfStartForgotten)).then_some(ended_at);
        let new = || KnownStart { heard: 1, inherited_end, ..KnownStart::new(node) };
        self.starts.entry(start).or_insert_with(new);
    }

    /// Notes that this generation exists, if this node lists the start.
    pub fn hear(&mut self, start: Start, generation: u64) {
        self.starts.entry(start).and_modify(|known| known.heard = known.heard.max(generation));
    }

    /// Records that another node has this generation of the start's log.
    pub fn set_found(&mut self, start: Start, generation: u64) {
        self.starts.entry(start).and_modify(|known| known.is_missing &= generation < known.heard);
    }

    /// The node of a start, also of another instance.
    pub fn name_of(&self, start: Start) -> Option<Arc<str>> {
        Some(self.starts.get(&start)?.name.clone())
    }

    pub fn log_mut(&mut self, start: Start) -> Option<&mut Log> {
        Some(&mut self.starts.get_mut(&start)?.copy.as_mut()?.log)
    }

    /// Notes that the store loses the rows of this copy.
    pub fn leave_store(&mut self, start: Start) {
        self.log_mut(start).into_iter().for_each(Log::leave_store);
    }

    /// Whether a copy is from a store.
    pub fn has_restored(&mut self) -> bool {
        self.logs().any(|log| log.is_restored())
    }
}
