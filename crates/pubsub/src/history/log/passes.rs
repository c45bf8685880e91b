//! Changes that concern many topics: deletions in a namespace, new rules, and the eviction of all
//! messages. Each is a *pass*, which visits the topics in slices.
//!
//! The first slice runs at once unless an earlier pass is unfinished. So a pass over a small log
//! ends in the call that begins it. `Log::continue_passes` handles the other slices.
//!
//! Invariant: all passes visit a topic before it gets a later item, or is read (`finish_topic`). So
//! a pass seems to happen in one step.

use std::sync::Arc;

use waxwing_base::history_rules::{HistoryRules, Keep};
use waxwing_base::slices::SLICE;
use waxwing_base::types::{Namespace, Topic};

use super::Log;
use super::deletions::DeletionWork;

/// With more changed namespaces, one pass visits all topics. Each append looks at all passes.
const NAMESPACES_MAX: usize = 64;

#[derive(Debug, Clone)]
pub(super) enum Change {
    Delete(DeletionWork),
    Rules { former: Arc<HistoryRules>, rules: Arc<HistoryRules> },
    Clear,
}

#[derive(Debug, Clone)]
pub(super) struct Pass {
    change: Change,
    /// `None` for all namespaces.
    namespace: Option<Namespace>,
    /// The pass has visited the topics up to this id.
    after: u64,
    /// The end of the log when the pass began.
    upto: u64,
}

impl Log {
    /// Lets the messages follow changed rules. A topic whose rule is gone loses its messages.
    /// `changed` is the result of `HistoryRules::differences`.
    pub fn follow_rules(
        &mut self,
        former: &Arc<HistoryRules>,
        rules: &Arc<HistoryRules>,
        changed: Option<&[Namespace]>,
    ) {
        let change = Change::Rules { former: former.clone(), rules: rules.clone() };
        let own = changed.map(|all| Vec::from_iter(all.iter().filter(|it| self.bytes_of(it) > 0)));
        match own.filter(|own| own.len() <= NAMESPACES_MAX) {
            Some(own) => own.into_iter().for_each(|it| self.begin_pass(change.clone(), Some(it))),
            None => self.begin_pass(change, None),
        }
    }

    /// Evicts all messages. They supersede no message of another log afterwards.
    pub fn clear(&mut self) {
        self.begin_pass(Change::Clear, None);
    }

    pub(super) fn begin_pass(&mut self, change: Change, namespace: Option<&Namespace>) {
        let (namespace, upto) = (namespace.cloned(), self.upto);
        self.passes.push_back(Pass { change, namespace, after: 0, upto });
        if self.passes.len() == 1 {
            self.continue_passes();
        }
    }

    pub fn has_passes(&self) -> bool {
        !self.passes.is_empty()
    }

    /// Visits topics with about `SLICE` batches. Returns whether a pass is unfinished.
    pub fn continue_passes(&mut self) -> bool {
        let mut visited = 0;
        while visited < SLICE
            && let Some(mut pass) = self.passes.pop_front()
        {
            let mut topics = Vec::new();
            let all = self.sizes.topics_after(pass.namespace.as_ref(), pass.after);
            let is_finished = all.take_while(|(id, _)| *id <= pass.upto).all(|(id, topic)| {
                visited += self.topics.get(topic).map_or(1, |log| log.batches.len());
                topics.push(topic.clone());
                pass.after = id;
                visited < SLICE
            });
            topics.iter().for_each(|topic| self.visit(&pass, topic));
            if !is_finished {
                self.passes.push_front(pass);
            }
        }
        self.has_passes()
    }

    /// Lets all passes visit the topic.
    #[inline]
    pub fn finish_topic(&mut self, topic: &Topic) {
        if self.has_passes() {
            let passes = std::mem::take(&mut self.passes);
            for pass in &passes {
                if pass.namespace.as_ref().is_none_or(|it| it == topic.namespace()) {
                    self.visit(pass, topic);
                }
            }
            self.passes = passes;
        }
    }

    /// A second visit changes nothing.
    fn visit(&mut self, pass: &Pass, topic: &Topic) {
        if self.topics.get(topic).is_none_or(|log| log.last() > pass.upto) {
            return;
        }
        match &pass.change {
            Change::Delete(work) => self.delete_in(topic, work),
            Change::Clear => self.set_keep(topic, None),
            Change::Rules { former, rules } => {
                let is_latest = |keep: Option<Keep>| keep.is_some_and(|keep| keep.latest);
                let (before, keep) = (former.of(topic), rules.of(topic));
                if keep != before {
                    self.set_keep(topic, keep);
                    self.has_new_latest |= is_latest(keep) && !is_latest(before);
                }
            }
        }
    }

    /// An unfinished pass evicts all messages up to this number. 0 without such a pass.
    pub(super) fn cleared_upto(&self) -> u64 {
        let clearing = self.passes.iter().rfind(|pass| matches!(pass.change, Change::Clear));
        clearing.map_or(0, |pass| pass.upto)
    }
}

#[cfg(test)]
mod tests;
