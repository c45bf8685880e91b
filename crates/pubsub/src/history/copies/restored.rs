//! Copies that come from a store, or go into one.
//!
//! Invariant: a restored log replaces no copy that counts.

use std::sync::Arc;

use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::Time;

use super::{Copies, End, KnownStart, Log, LogCopy, Start};

impl Copies {
    /// Makes a log from the store the copy that counts. `name` is the node in its header.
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
        (known.inherited_end, known.is_missing) = (Some(ended_at), false);
        known.name = name.clone();
        known.ended.get_or_insert(noticed);
        if known.counting().is_none() {
            known.heard = known.heard.max(generation).max(1);
            let copy = known.copy.insert(LogCopy::new(start, 0));
            (copy.log, copy.generation, copy.is_closed) = (log, Some(known.heard), true);
        }
    }

    /// Notes that no live node has the start's log with this generation or a later one.
    /// An earlier copy stops counting, and positions from before `noticed` cause a loss.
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

    /// Lists an ended start whose log another node has, so that reads miss it without that node.
    pub fn set_elsewhere(&mut self, start: Start, node: &Arc<str>, ended_at: Time) {
        let inherited_end =
            (!injected_bugs::is(InjectedBug::EndOfStartForgotten)).then_some(ended_at);
        let new = || KnownStart { heard: 1, inherited_end, ..KnownStart::new(node) };
        self.starts.entry(start).or_insert_with(new);
    }

    /// Another node has restored the log of this start. `None` if it has named no generation.
    pub fn set_found(&mut self, start: Start, generation: Option<u64>) {
        self.starts.entry(start).and_modify(|known| {
            known.is_missing &= generation.is_some_and(|it| it < known.heard);
        });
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

    /// Evicts all messages of restored logs.
    pub fn clear_restored(&mut self) {
        self.logs().filter(|log| log.is_restored()).for_each(Log::clear);
    }
}
