//! Which topics are stored. A stored log has this as JSON, because the rules can change before the
//! log is read again.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{HistoryRules, NamespaceHistory, PatternHistory};
use crate::glob::matches;
use crate::name_map::NameMap;
use crate::types::{Namespace, Topic};

/// Patterns with their setting `store`. The first match applies.
type Patterns = Vec<(String, bool)>;

/// The settings `store` of all namespaces.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredTopics {
    by_name: NameMap<Patterns>,
    templates: Vec<(String, Patterns)>,
}

impl StoredTopics {
    pub fn of(rules: &HistoryRules) -> Self {
        let stores_any = rules.totals.storing > 0 && !rules.is_empty();
        if stores_any { rules.stored.clone() } else { Self::default() }
    }

    /// Settings that store all topics of all namespaces.
    pub fn all() -> Self {
        let templates = vec![("*".to_owned(), vec![("*".to_owned(), true)])];
        Self { templates, ..Self::default() }
    }

    pub(super) fn set(&mut self, name: &str, history: Option<&NamespaceHistory>) {
        self.by_name.set(name, history.map(patterns));
    }

    pub(super) fn set_templates(&mut self, templates: &[(Box<str>, Arc<NamespaceHistory>)]) {
        self.templates =
            templates.iter().map(|(name, it)| (name.to_string(), patterns(it))).collect();
    }

    /// Like `HistoryRules::differences`. The list can have further namespaces.
    pub fn differences(&self, other: &Self) -> Option<Vec<Namespace>> {
        let names = self.by_name.differences(&other.by_name);
        let names = names.filter_map(|name| Namespace::parse(name).ok());
        (self.templates == other.templates).then(|| names.collect())
    }

    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty() && self.templates.is_empty()
    }

    pub fn has(&self, topic: &Topic) -> bool {
        let name = topic.namespace().as_str();
        let patterns = self.by_name.get(name).or_else(|| first(&self.templates, name.as_bytes()));
        patterns.and_then(|patterns| first(patterns, topic.name())) == Some(&true)
    }
}

fn patterns(history: &NamespaceHistory) -> Patterns {
    let pattern =
        |it: &PatternHistory| Some((String::from_utf8_lossy(&it.glob).into_owned(), it.store?));
    history.0.iter().filter_map(pattern).collect()
}

fn first<'a, T>(patterns: &'a [(String, T)], name: &[u8]) -> Option<&'a T> {
    patterns.iter().find(|(glob, _)| matches(glob.as_bytes(), name)).map(|(_, it)| it)
}

/// The topics of which a log has the messages: those that all of these settings store. The default
/// is for a log that has never left the memory, and covers all topics.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage(Vec<Arc<StoredTopics>>);

impl Coverage {
    pub fn is_complete(&self) -> bool {
        self.0.is_empty()
    }

    pub fn has(&self, topic: &Topic) -> bool {
        self.0.iter().all(|topics| topics.has(topic))
    }

    #[must_use]
    pub fn limited_to(mut self, topics: &Arc<StoredTopics>) -> Self {
        self.0.push(topics.clone());
        self
    }
}
