//! The topics and patterns of one subscriber.

use waxwing_base::types::small_set::{RareSet, SmallSet};
use waxwing_base::types::{Pattern, Topic};

/// The names that a mailbox subscribes to, including those whose request is not answered yet.
#[derive(Debug, Default)]
pub struct Subscriptions {
    pub topics: SmallSet<Topic>,
    pub patterns: RareSet<Pattern>,
}

impl Subscriptions {
    pub fn len(&self) -> usize {
        self.topics.len() + self.patterns.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}
