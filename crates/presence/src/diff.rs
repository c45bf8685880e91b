//! Changes that watchers see.

use waxwing_base::types::Topic;

use super::VisiblePresence;

/// One presence before and after an operation. At least one of the two states exists. If both
/// exist, their references differ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub topic: Topic,
    pub before: Option<VisiblePresence>,
    pub after: Option<VisiblePresence>,
    /// For a join: no other presence with this key was visible.
    pub first_of_key: bool,
    /// For a leave: no other presence with this key is visible.
    pub last_of_key: bool,
}

/// Changes of one or more operations, in order. An operation changes each presence at most once.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[must_use = "watchers must receive the changes"]
pub struct Diff(pub Vec<Change>);

impl Diff {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
