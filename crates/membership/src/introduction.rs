//! The facts about the sender's cluster in the answer to a query, beside the names of the members.
//!
//! These facts are further lines in `Answer::members`. Each has a space, so it is no valid name.

use waxwing_base::types::{Incarnation, NodeName};

use super::member::RaftMembership;
use super::record;
use super::tombstones::{Tombstone, Tombstones};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Introduction {
    /// The sender's own. `None` at its start.
    pub(super) control: Option<RaftMembership>,
    /// The Raft ids of the live members, apart from one with the name of the querying node.
    pub(super) raft_ids: Vec<u64>,
    /// Empty unless a member has the name of the querying node.
    pub(super) tombstones: Tombstones,
}

impl Introduction {
    pub(super) fn lines(&self) -> impl Iterator<Item = String> {
        let control = self.control.as_ref().map(record::control_text).unwrap_or_default();
        let ids = self.raft_ids.iter().map(|id| format!("id {id:x}"));
        let tombstones = self.tombstones.iter().map(|(name, Tombstone { incarnation, unix_s })| {
            format!("removed {name} {incarnation} {unix_s}")
        });
        [format!("control {control}")].into_iter().chain(ids).chain(tombstones)
    }

    pub(super) fn parse(lines: &[String]) -> Self {
        let values = |key| lines.iter().filter_map(move |line| line.strip_prefix::<&str>(key));
        let mut tombstones = Tombstones::default();
        for (name, tombstone) in values("removed ").filter_map(tombstone) {
            tombstones.add(&name, tombstone);
        }
        Self {
            control: values("control ").next().and_then(|text| record::control(text, None)),
            raft_ids: values("id ").filter_map(|id| u64::from_str_radix(id, 16).ok()).collect(),
            tombstones,
        }
    }
}

fn tombstone(text: &str) -> Option<(NodeName, Tombstone)> {
    let mut words = text.split(' ');
    let name = NodeName::parse(words.next()?).ok()?;
    let incarnation = Incarnation(words.next()?.parse().ok()?);
    Some((name, Tombstone { incarnation, unix_s: words.next()?.parse().ok()? }))
}
