//! Subscribes and unsubscribes with many names. They have steps, and other clients are served in
//! between. A client can name all of its subscriptions in one request.

use std::collections::HashMap;
use std::{mem, vec};

use waxwing_base::types::topic::BadTopic;
use waxwing_base::types::{Pattern, Topic};
use waxwing_pubsub::history::{Loss, Since};

use crate::{Attachment, BrokerError, ParsedNames, PendingSubscribe, Unsubscribed};

/// The number of names in a step.
pub(crate) const NAMES_AT_ONCE: usize = 256;

/// The names of a request, as one request for each step. Topics come before patterns.
#[derive(Debug, Default)]
pub struct NameSteps {
    topics: vec::IntoIter<Result<Topic, BadTopic>>,
    patterns: vec::IntoIter<Result<Pattern, BadTopic>>,
    since: HashMap<Topic, Result<Since, Loss>>,
}

impl ParsedNames {
    pub fn into_steps(self) -> NameSteps {
        let Self { topics, patterns, since } = self;
        NameSteps { topics: topics.into_iter(), patterns: patterns.into_iter(), since }
    }
}

impl NameSteps {
    fn len(&self) -> usize {
        self.topics.len() + self.patterns.len()
    }

    /// Whether no step is left.
    pub fn is_done(&self) -> bool {
        self.len() == 0
    }
}

impl Iterator for NameSteps {
    type Item = ParsedNames;

    fn next(&mut self) -> Option<ParsedNames> {
        if self.is_done() {
            return None;
        }
        if self.len() <= NAMES_AT_ONCE {
            // Most requests have few names. This copies none of them.
            let Self { topics, patterns, since } = mem::take(self);
            let (topics, patterns) = (topics.collect(), patterns.collect());
            return Some(ParsedNames { topics, patterns, since });
        }
        let topics: Vec<_> = self.topics.by_ref().take(NAMES_AT_ONCE).collect();
        let patterns = self.patterns.by_ref().take(NAMES_AT_ONCE - topics.len()).collect();
        let mut since = HashMap::new();
        if !self.since.is_empty() {
            since.extend(topics.iter().flatten().filter_map(|it| self.since.remove_entry(it)));
        }
        Some(ParsedNames { topics, patterns, since })
    }
}

impl Attachment {
    /// Like `subscribe`, for any number of names.
    pub async fn subscribe_all(&self, names: ParsedNames) -> Result<PendingSubscribe, BrokerError> {
        self.check_subscribe(&names)?;
        let mut steps = names.into_steps();
        let mut pending = self.subscribe_step(steps.next().unwrap_or_default());
        for names in steps {
            tokio::task::yield_now().await;
            pending.join(self.subscribe_step(names));
        }
        Ok(pending)
    }

    /// Ends all subscriptions. Returns the argument for `uncounted`, or `None` if there were none.
    pub async fn unsubscribe_all(&self) -> Result<Option<u64>, BrokerError> {
        self.check_unsubscribe()?;
        let mut ended = Unsubscribed::default();
        for names in self.subscribed_names().into_steps() {
            ended.join(self.unsubscribe_step(&names));
            tokio::task::yield_now().await;
        }
        Ok(ended.version)
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{ClusterName, Namespace, TopicHasher};

    use super::*;

    #[test]
    fn steps_have_all_names_in_order() {
        let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
        let namespace = Namespace::default();
        let topics = (0..600).map(|i| hasher.topic(&namespace, &format!("t{i}"), 4));
        let patterns = (0..300).map(|i| Pattern::parse(&namespace, &format!("p{i}"), 4));
        let (topics, patterns): (Vec<_>, Vec<_>) = (topics.collect(), patterns.collect());
        let since = HashMap::from([(topics[500].clone().unwrap(), Ok(Since::Last(5)))]);
        let names = ParsedNames {
            topics: topics.clone(),
            patterns: patterns.clone(),
            since: since.clone(),
        };
        let steps: Vec<ParsedNames> = names.into_steps().collect();
        let len = |it: &ParsedNames| (it.topics.len(), it.patterns.len(), it.since.len());
        let lens: Vec<_> = steps.iter().map(len).collect();
        assert_eq!(lens, [(256, 0, 0), (256, 0, 1), (88, 168, 0), (0, 132, 0)]);
        assert!(steps.iter().flat_map(|it| &it.topics).eq(&topics));
        assert!(steps.iter().flat_map(|it| &it.patterns).eq(&patterns));
        assert_eq!(steps[1].since, since);
    }
}
