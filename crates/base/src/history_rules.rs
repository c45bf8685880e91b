//! Which topics have history, and how much of them is kept.
//!
//! The topic rules of the namespaces decide. `rights` turns them into `HistoryRules`, and `pubsub`
//! follows these. All nodes of a cluster have the same rules, apart from a moment after each change.

mod stored;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

pub use self::stored::{Coverage, StoredTopics};
use crate::glob::matches;
use crate::name_map::NameMap;
use crate::types::{Namespace, Topic};

/// What is kept of one topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Keep {
    pub messages: u32,
    pub age: Duration,
    pub bytes: u64,
    /// The newest message is kept without a limit of time, and subscribers receive it first.
    pub latest: bool,
    /// The messages survive the stop of all nodes.
    pub store: bool,
}

impl Keep {
    /// For settings that a rule doesn't give.
    pub const DEFAULT: Self = Self {
        messages: 100,
        age: Duration::from_secs(300),
        bytes: 1 << 20,
        latest: false,
        store: false,
    };
    /// For a topic with `latest`, but without `history`.
    const LATEST: Self = Self { messages: 1, latest: true, ..Self::DEFAULT };
    /// No rule may keep more.
    pub const MAX: Self = Self {
        messages: 100_000,
        age: Duration::from_secs(24 * 3600),
        bytes: 1 << 30,
        latest: true,
        store: false,
    };

    /// Parses the setting `history`: a number of messages, an age and a size, such as
    /// `100 5m 1MB`. Returns `None` for `off`.
    pub fn parse(text: &str) -> Result<Option<Self>, String> {
        const EXPECTED: &str =
            "must be a number of messages, an age and a size, such as \"100 5m 1MB\", or \"off\"";
        if text.trim() == "off" {
            return Ok(None);
        }
        let (mut messages, mut age, mut bytes) = (None, None, None);
        for part in text.split_whitespace() {
            let digits = part.find(|c: char| !c.is_ascii_digit()).unwrap_or(part.len());
            let (number, unit) = (part[..digits].parse::<u64>(), &part[digits..]);
            let factor = UNITS.iter().find(|(name, _)| name.eq_ignore_ascii_case(unit));
            let is_repeated = match (number, factor) {
                (Ok(number), _) if unit.is_empty() => messages.replace(number).is_some(),
                (Ok(number), Some((_, factor))) => {
                    bytes.replace(number.saturating_mul(*factor)).is_some()
                }
                _ => {
                    let parsed = humantime::parse_duration(part);
                    age.replace(parsed.map_err(|_| format!("history: {part:?} {EXPECTED}"))?)
                        .is_some()
                }
            };
            if is_repeated {
                return Err(format!(
                    "history: {text:?} has two parts of one kind; give each kind once"
                ));
            }
        }
        if messages.or(bytes).is_none() && age.is_none() {
            return Err(format!("history {EXPECTED}"));
        }
        let keep = Self {
            messages: u32::try_from(messages.unwrap_or(Self::DEFAULT.messages.into()))
                .unwrap_or(u32::MAX),
            age: age.unwrap_or(Self::DEFAULT.age),
            bytes: bytes.unwrap_or(Self::DEFAULT.bytes),
            ..Self::DEFAULT
        };
        if keep.messages == 0 || keep.age < AGE_MIN || keep.bytes == 0 {
            return Err(
                "history: a topic must keep at least 1 message for 10s; use \"off\" to keep none"
                    .to_owned(),
            );
        }
        let Self { messages, age, bytes, .. } = Self::MAX;
        if keep.messages > messages || keep.age > age || keep.bytes > bytes {
            return Err(format!(
                "history: a topic may keep at most {messages} messages, 24h and 1GiB"
            ));
        }
        Ok(Some(keep))
    }
}

/// Marks keep positions valid, and come about once in half of this time.
const AGE_MIN: Duration = Duration::from_secs(10);

/// Units of a size, in bytes.
const UNITS: &[(&str, u64)] = &[
    ("B", 1),
    ("KB", 1_000),
    ("MB", 1_000_000),
    ("GB", 1_000_000_000),
    ("KiB", 1 << 10),
    ("MiB", 1 << 20),
    ("GiB", 1 << 30),
];

/// The history settings of one topic rule. `None` means that the rule doesn't have the setting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PatternHistory {
    pub glob: Box<[u8]>,
    /// The inner `None` means that nothing is kept.
    pub history: Option<Option<Keep>>,
    pub latest: Option<bool>,
    pub store: Option<bool>,
}

impl PatternHistory {
    /// A rule that has all three settings.
    pub fn keeping(glob: &str, keep: Keep) -> Self {
        Self {
            glob: glob.as_bytes().into(),
            history: Some(Some(keep)),
            latest: Some(keep.latest),
            store: Some(keep.store),
        }
    }
}

/// The history settings of a namespace, in the order in which its rules count.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NamespaceHistory(pub Box<[PatternHistory]>);

impl NamespaceHistory {
    fn of(&self, topic: &[u8]) -> Option<Keep> {
        if self.0.is_empty() {
            return None;
        }
        let matching = || self.0.iter().filter(|rule| matches(&rule.glob, topic));
        let latest = matching().find_map(|rule| rule.latest).unwrap_or_default();
        let keep =
            matching().find_map(|rule| rule.history).unwrap_or(latest.then_some(Keep::LATEST))?;
        let storing = self.0.iter().find(|it| it.store.is_some() && matches(&it.glob, topic));
        Some(Keep { latest, store: storing.is_some_and(|it| it.store == Some(true)), ..keep })
    }
}

/// The history settings of all namespaces. A clone shares them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HistoryRules {
    /// Also has namespaces without history, because their names precede the templates.
    by_name: NameMap<Arc<NamespaceHistory>>,
    /// In the order in which they count.
    templates: Vec<(Box<str>, Arc<NamespaceHistory>)>,
    stored: StoredTopics,
    totals: Totals,
}

/// Numbers of rules in all namespaces.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Totals {
    /// Rules with a setting `history` or `latest`.
    keeping: isize,
    latest: isize,
    storing: isize,
    by_age: BTreeMap<Duration, isize>,
}

impl Totals {
    /// `sign` is 1 for new rules, and -1 for removed ones.
    fn count(&mut self, history: &NamespaceHistory, sign: isize) {
        for rule in &history.0 {
            let is_latest = rule.latest == Some(true);
            self.keeping += sign * isize::from(rule.history.is_some() || rule.latest.is_some());
            self.latest += sign * isize::from(is_latest);
            self.storing += sign * isize::from(rule.store == Some(true));
            for keep in rule.history.flatten().into_iter().chain(is_latest.then_some(Keep::LATEST))
            {
                let count = self.by_age.entry(keep.age).or_default();
                *count += sign;
                if *count == 0 {
                    self.by_age.remove(&keep.age);
                }
            }
        }
    }
}

impl HistoryRules {
    /// Rules in which only the default namespace has history.
    pub fn of_default_namespace(patterns: &[PatternHistory]) -> Self {
        let mut rules = Self::default();
        rules.set(Namespace::default().as_str(), Some(NamespaceHistory(patterns.into())));
        rules
    }

    /// Replaces the settings of one namespace. With `None`, the templates apply to it.
    pub fn set(&mut self, name: &str, history: Option<NamespaceHistory>) {
        self.stored.set(name, history.as_ref());
        history.iter().for_each(|new| self.totals.count(new, 1));
        if let Some(former) = self.by_name.set(name, history.map(Arc::new)) {
            self.totals.count(&former, -1);
        }
    }

    /// Replaces all templates. The first match applies.
    pub fn set_templates(&mut self, templates: Vec<(Box<str>, Arc<NamespaceHistory>)>) {
        self.stored.set_templates(&templates);
        templates.iter().for_each(|(_, new)| self.totals.count(new, 1));
        for (_, former) in std::mem::replace(&mut self.templates, templates) {
            self.totals.count(&former, -1);
        }
    }

    /// Whether no topic has history.
    pub fn is_empty(&self) -> bool {
        self.totals.keeping == 0
    }

    /// The longest time for which topics keep messages. `None` without history.
    pub fn longest_age(&self) -> Option<Duration> {
        self.totals.by_age.keys().next_back().copied()
    }

    /// Whether any topic has `latest`.
    pub fn has_latest(&self) -> bool {
        self.totals.latest > 0
    }

    /// The namespaces that have different settings in the other rules. `None` means that any
    /// namespace may have them.
    pub fn differences(&self, other: &Self) -> Option<Vec<Namespace>> {
        let names = self.by_name.differences(&other.by_name);
        let names = names.filter_map(|name| Namespace::parse(name).ok());
        let none = NamespaceHistory::default();
        let differs = |name: &Namespace| {
            self.of_namespace(name).unwrap_or(&none) != other.of_namespace(name).unwrap_or(&none)
        };
        (self.templates == other.templates).then(|| names.filter(differs).collect())
    }

    /// What is kept of the topic. `None` means that it has no history.
    pub fn of(&self, topic: &Topic) -> Option<Keep> {
        if !topic.is_text() || topic.namespace().is_sharded() {
            return None;
        }
        self.of_namespace(topic.namespace())?.of(topic.name())
    }

    fn of_namespace(&self, namespace: &Namespace) -> Option<&NamespaceHistory> {
        let name = namespace.as_str();
        let template = || {
            let mut templates = self.templates.iter();
            templates.find(|(template, _)| matches(template.as_bytes(), name.as_bytes()))
        };
        let history = self.by_name.get(name).or_else(|| template().map(|(_, history)| history));
        history.map(|history| &**history)
    }
}

/// The rules that name the events that history keeps.
pub trait KeptEvents: fmt::Debug + Send + Sync {
    /// The events that are kept if the topic has history. `None` for all.
    fn of_topic(&self, topic: &Topic) -> Option<&[String]>;
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{ClusterName, TopicHasher};

    fn topic(name: &str) -> Topic {
        let hasher = TopicHasher::new(&ClusterName::parse("t").unwrap());
        hasher.topic(&Namespace::default(), name, 100).unwrap()
    }

    fn rule(glob: &str, history: Option<Option<Keep>>, latest: Option<bool>) -> PatternHistory {
        PatternHistory { glob: glob.as_bytes().into(), history, latest, store: None }
    }

    #[test]
    fn parts_of_the_setting_have_any_order() {
        let keep = |messages, secs, bytes| {
            let age = Duration::from_secs(secs);
            Ok(Some(Keep { messages, age, bytes, latest: false, store: false }))
        };
        for (text, expected) in [
            ("off", Ok(None)),
            ("100 5m 1MB", keep(100, 300, 1_000_000)),
            ("2KiB 1h", keep(100, 3600, 2048)),
            ("7", keep(7, 300, 1 << 20)),
        ] {
            assert_eq!(Keep::parse(text), expected, "{text}");
        }
        for invalid in ["", "5x", "1 2", "0", "1s", "25h", "9999999", "99999999999999999999 1m"] {
            assert!(Keep::parse(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn each_setting_has_its_own_rule() {
        let rules = HistoryRules::of_default_namespace(&[
            rule("room:vip*", None, Some(true)),
            rule("room:*", Some(Some(Keep::DEFAULT)), None),
            rule("state:*", None, Some(true)),
            rule("*", Some(None), None),
        ]);
        let of = |name| rules.of(&topic(name));
        assert_eq!(of("room:vip"), Some(Keep { latest: true, ..Keep::DEFAULT }));
        assert_eq!(of("room:1"), Some(Keep::DEFAULT));
        assert_eq!(of("lobby"), None);
        assert_eq!(of("state:1"), None, "`off` also covers topics with `latest`");
        assert_eq!(rules.longest_age(), Some(Keep::DEFAULT.age));
        assert_eq!(HistoryRules::default().longest_age(), None);
    }

    #[test]
    fn removed_rules_leave_the_totals() {
        let keep = |age| Keep { age: Duration::from_secs(age), store: true, ..Keep::MAX };
        let history = |age| NamespaceHistory([PatternHistory::keeping("*", keep(age))].into());
        let mut rules = HistoryRules::default();
        rules.set("short", Some(history(600)));
        let before = rules.clone();
        rules.set("long", Some(history(900)));
        assert_eq!(rules.longest_age(), Some(Duration::from_secs(900)));
        assert_eq!(rules.differences(&before), Some(vec![Namespace::parse("long").unwrap()]));
        rules.set_templates(vec![("team-*".into(), history(700).into())]);
        assert_eq!(rules.differences(&before), None);
        rules.set("long", None);
        rules.set_templates(Vec::new());
        assert_eq!(rules, before);
    }
}
