//! Finds the repeats in a read. A publish that was repeated through another node is in two logs.
//!
//! Invariant: a position passes a repeat only after the batch that it repeats. Otherwise the next
//! read would drop that one too.

use std::collections::{HashMap, HashSet};

use waxwing_base::injected_bugs::{self, InjectedBug};

use super::{LogPart, Position, ReadRange, Source, Start};
use crate::history::Receipts;
use crate::once::{KeyUse, OnceKey};

/// The keys in these logs, up to the bound of the read.
pub(super) fn keys<'a>(logs: impl Iterator<Item = &'a LogPart>, wanted: &ReadRange) -> Vec<KeyUse> {
    let of_log = |LogPart { start, generation, items, .. }: &'a LogPart| {
        // All messages of a start that is newer than the bound arrive live.
        let without_bound = if generation.is_some() { u64::MAX } else { 0 };
        let upto =
            wanted.upto.as_ref().map_or(u64::MAX, |it| it.get(*start).unwrap_or(without_bound));
        let of_batches = items.batches.iter().filter_map(|batch| batch.key_use());
        items.keys.iter().copied().chain(of_batches).filter(move |used| used.first <= upto)
    };
    logs.flat_map(of_log).collect()
}

/// Sets `Source::repeats`. Returns the receipts that the client still needs.
pub(super) fn find(sources: &mut [Source], keys: &[KeyUse], wanted: &ReadRange) -> Receipts {
    let none = Position::default();
    let position = wanted.position().unwrap_or(&none);
    let mut known = HashMap::<OnceKey, Vec<KeyUse>>::new();
    for used in keys.iter().filter(|used| position.get(used.start) >= Some(used.first)) {
        known.entry(used.key).or_default().push(*used);
    }
    let mut receipts = position.receipts.clone();
    for (key, _) in position.receipts.iter().filter(|(key, _)| known.contains_key(key)) {
        pass(&mut receipts, key, wanted);
    }
    let batches = sources.iter().flat_map(|source| &source.batches);
    let mut keyed: Vec<_> = batches.filter_map(|(it, _)| Some((it, it.key_use()?))).collect();
    keyed.sort_by_key(|(batch, _)| batch.stamp());
    let mut repeats = HashMap::<Start, HashSet<u64>>::new();
    for (batch, used) in keyed {
        let earlier = known.entry(used.key).or_default();
        let is_repeat = earlier.iter().any(|other| other.repeats(&used))
            && !injected_bugs::is(InjectedBug::ReadsKeepRepeats);
        if is_repeat || position.receipts.has(batch) {
            repeats.entry(used.start).or_default().insert(batch.last());
        } else {
            earlier.push(used);
        }
    }
    sources.iter_mut().for_each(|it| it.repeats = repeats.remove(&it.start).unwrap_or_default());
    receipts
}

/// The client is past a batch that a log has. It needs the receipt only while its node has one.
pub(super) fn pass(receipts: &mut Receipts, key: OnceKey, wanted: &ReadRange) {
    let mut of_node = wanted.upto.iter().flat_map(|upto| upto.receipts.iter());
    match of_node.find(|(other, _)| *other == key) {
        Some((key, time_ms)) => receipts.add(key, time_ms),
        None => receipts.remove(Some(key)),
    }
}
