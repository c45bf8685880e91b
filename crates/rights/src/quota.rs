//! Quotas: how much of a node a namespace may use. Quotas have a name or a template.
//!
//! Like limits, quotas apply to each node separately. Only presences are counted in the complete
//! cluster, because every node knows all of them.

use std::fmt;
use std::hash::Hasher as _;
use std::sync::{Arc, OnceLock};

use serde::{Deserialize, Deserializer, de};
use siphasher::sip::SipHasher24;
use waxwing_base::glob::matches;
use waxwing_base::history_rules::{HistoryRules, KeptEvents, NamespaceHistory};
use waxwing_base::name_map::NameMap;
use waxwing_base::types::{Namespace, Topic};

use super::apps::App;
use super::bucket::Rate;
use super::cluster::ClusterQuotas;
use super::cover::covers;
use super::token::ReadFile;
use super::topic_rules::{RawTopicRule, TopicRules};

/// Limits of one namespace. `None` means that only the limits of the node apply. A rate of `None`
/// is unlimited.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quota {
    /// Sessions at the same time, including lingering ones.
    pub sessions: Option<u64>,
    /// Subscriptions of all sessions, including patterns and presence watches.
    pub subscriptions: Option<u64>,
    /// Topics with subscribers.
    pub topics: Option<u64>,
    /// Presences in the cluster, as far as this node knows them.
    pub presences: Option<usize>,
    pub publish: Option<Rate>,
    pub publish_bytes: Option<Rate>,
    /// Size of one message in bytes.
    pub payload: Option<usize>,
    /// Whether clients may subscribe by pattern.
    pub patterns: bool,
    /// Rules for the namespace's topics. `None` if there are none.
    pub rules: Option<Arc<TopicRules>>,
}

/// Default rates, far above the needs of a namespace and far below the capacity of a node. A
/// namespace that floods the node therefore leaves room for others.
const PUBLISH: Rate = Rate { per_second: 100_000, burst: 100_000 };
const PUBLISH_BYTES: Rate = Rate { per_second: 64 << 20, burst: 64 << 20 };

impl Quota {
    /// Quota of a namespace that a key or token names and that has no settings of its own.
    pub const DEFAULT: Self = Self::with_rates(Some(PUBLISH), Some(PUBLISH_BYTES));

    pub const NONE: Self = Self::with_rates(None, None);

    const fn with_rates(publish: Option<Rate>, publish_bytes: Option<Rate>) -> Self {
        Self {
            sessions: None,
            subscriptions: None,
            topics: None,
            presences: None,
            publish,
            publish_bytes,
            payload: None,
            patterns: true,
            rules: None,
        }
    }

    pub const fn has_rate(&self) -> bool {
        self.publish.is_some() || self.publish_bytes.is_some()
    }

    fn history(&self) -> NamespaceHistory {
        self.rules.as_deref().map(TopicRules::history).unwrap_or_default()
    }

    fn names_kept_events(&self) -> bool {
        self.rules.iter().flat_map(|rules| rules.raw()).any(|raw| raw.history_events.is_some())
    }
}

/// Quotas of all namespaces. A clone shares them.
#[derive(Debug, Clone, Default)]
pub struct Quotas {
    by_name: NameMap<Arc<Quota>>,
    /// In the order of the file, followed by the templates stored in the cluster.
    templates: Vec<(Box<str>, Arc<Quota>)>,
    /// The rules of an app apply to all of its namespaces, also to those with their own quota.
    apps: Vec<(Arc<App>, Arc<Quota>)>,
    history: HistoryRules,
    /// Number of quotas in `by_name` whose rules name the events to keep.
    naming_events: usize,
    rules_digest: OnceLock<Option<u64>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawQuota {
    pub(super) name: String,
    pub(super) sessions: Option<u64>,
    pub(super) subscriptions: Option<u64>,
    pub(super) topics: Option<u64>,
    pub(super) presences: Option<usize>,
    #[serde(default)]
    pub(super) publish_rate: RawRate,
    pub(super) publish_burst: Option<u64>,
    #[serde(default)]
    pub(super) publish_bytes: RawRate,
    pub(super) publish_bytes_burst: Option<u64>,
    pub(super) payload: Option<usize>,
    #[serde(default = "yes")]
    pub(super) patterns: bool,
    #[serde(default)]
    pub(super) rule: Vec<RawTopicRule>,
}

const fn yes() -> bool {
    true
}

/// What errors expect as a rate.
pub(super) const A_RATE: &str = "a number per second or \"unlimited\"";

/// A rate as written in the file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum RawRate {
    #[default]
    Unset,
    Unlimited,
    PerSecond(u64),
}

impl<'de> Deserialize<'de> for RawRate {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Visitor;

        impl de::Visitor<'_> for Visitor {
            type Value = RawRate;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(A_RATE)
            }

            fn visit_i64<E: de::Error>(self, number: i64) -> Result<RawRate, E> {
                u64::try_from(number)
                    .map(RawRate::PerSecond)
                    .map_err(|_| E::invalid_value(de::Unexpected::Signed(number), &self))
            }

            fn visit_u64<E: de::Error>(self, number: u64) -> Result<RawRate, E> {
                Ok(RawRate::PerSecond(number))
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<RawRate, E> {
                match text {
                    "unlimited" => Ok(RawRate::Unlimited),
                    _ => Err(E::invalid_value(de::Unexpected::Str(text), &self)),
                }
            }
        }
        deserializer.deserialize_any(Visitor)
    }
}

impl RawQuota {
    /// Without `files`, the rules have no handlers, because their secrets are missing.
    pub(super) fn validate(
        mut self,
        files: Option<ReadFile<'_>>,
    ) -> Result<(Box<str>, Quota), String> {
        for rule in &mut self.rule {
            rule.read_secret(files).map_err(|what| format!("namespace {}: {what}", self.name))?;
        }
        let error = |what: &str| format!("namespace {}: {what}", self.name);
        if self.name.contains('*') {
            // A template must be a valid name when text replaces each `*`.
            let without = self.name.replace('*', "x");
            Namespace::parse(&without).map_err(|bad| error(&bad.to_string()))?;
        } else {
            Namespace::parse(&self.name).map_err(|bad| error(&bad.to_string()))?;
        }
        let limits = self.limits().map_err(|what| error(&what))?;
        let rules = if self.rule.is_empty() {
            None
        } else {
            let rules = TopicRules::new(self.rule.clone()).map_err(|what| error(&what))?;
            if files.is_some() {
                rules.check_state_handlers().map_err(|what| error(&what))?;
            }
            Some(Arc::new(rules))
        };
        Ok((self.name.into(), Quota { rules, ..limits }))
    }

    /// The quota without its rules.
    pub(super) fn limits(&self) -> Result<Quota, String> {
        let rate = |raw: &RawRate, burst: Option<u64>, default: Option<Rate>| match (raw, burst) {
            (RawRate::Unset, None) => Ok(default),
            (RawRate::Unlimited, None) => Ok(None),
            (RawRate::Unset | RawRate::Unlimited, Some(_)) => {
                Err("a burst needs a rate; set both or neither")
            }
            (RawRate::PerSecond(0), _) | (_, Some(0)) => Err(
                "a rate and its burst must be greater than 0; to forbid publishing, remove the right",
            ),
            (RawRate::PerSecond(per_second), burst) => {
                Ok(Some(Rate { per_second: *per_second, burst: burst.unwrap_or(*per_second) }))
            }
        };
        let Quota { publish, publish_bytes, .. } = Quota::DEFAULT;
        Ok(Quota {
            sessions: self.sessions,
            subscriptions: self.subscriptions,
            topics: self.topics,
            presences: self.presences,
            publish: rate(&self.publish_rate, self.publish_burst, publish)?,
            publish_bytes: rate(&self.publish_bytes, self.publish_bytes_burst, publish_bytes)?,
            payload: self.payload,
            patterns: self.patterns,
            rules: None,
        })
    }
}

impl Quotas {
    pub(super) fn push(&mut self, name: Box<str>, quota: Quota) {
        let quota = Arc::new(quota);
        if name.contains('*') {
            self.templates.push((name, quota));
            self.note_templates();
        } else {
            self.set(&name, Some(&quota));
        }
    }

    /// Replaces the quota of exactly this name.
    fn set(&mut self, name: &str, quota: Option<&Arc<Quota>>) {
        self.history.set(name, quota.map(|quota| quota.history()));
        let former = self.by_name.set(name, quota.cloned());
        let (former, new) = (former.as_deref(), quota.map(Arc::as_ref));
        self.naming_events += usize::from(new.is_some_and(Quota::names_kept_events));
        self.naming_events -= usize::from(former.is_some_and(Quota::names_kept_events));
        if former.and_then(|it| it.rules.as_ref()) != new.and_then(|it| it.rules.as_ref()) {
            self.rules_digest = OnceLock::new();
        }
    }

    /// Call this after a change of `templates`.
    fn note_templates(&mut self) {
        let templates = self.templates.iter();
        let history = templates.map(|(name, quota)| (name.clone(), Arc::new(quota.history())));
        self.history.set_templates(history.collect());
        self.rules_digest = OnceLock::new();
    }

    /// Gives each namespace of the app this quota, before the templates of the access file.
    pub(super) fn add_app(&mut self, app: &Arc<App>, quota: Quota) -> Result<(), String> {
        if let Some((name, _)) = self.by_name.iter().find(|(name, _)| app.has(name)) {
            return Err(format!(
                "the namespace {name} belongs to the app {}; delete it from the access file",
                app.name
            ));
        }
        let quota = Arc::new(quota);
        for name in &app.namespaces {
            if name.contains('*') {
                self.templates.insert(0, (name.as_str().into(), quota.clone()));
            } else {
                self.set(name, Some(&quota));
            }
        }
        self.note_templates();
        for (name, limits) in &app.tenants {
            let own = Quota { rules: quota.rules.clone(), ..limits.clone() };
            self.set(name.as_str(), Some(&Arc::new(own)));
        }
        self.apps.push((app.clone(), quota));
        Ok(())
    }

    pub(super) fn app_of(&self, namespace: &str) -> Option<&(Arc<App>, Arc<Quota>)> {
        self.apps.iter().find(|(app, _)| app.has(namespace))
    }

    /// The quota that the cluster stores for a namespace, with the rules of its app if it has one.
    pub(super) fn with_app_rules(&self, namespace: &str, stored: &Arc<Quota>) -> Arc<Quota> {
        match self.app_of(namespace) {
            Some((_, own)) => Arc::new(Quota { rules: own.rules.clone(), ..Quota::clone(stored) }),
            None => stored.clone(),
        }
    }

    /// The quotas of `file`, followed by those stored in the cluster. `self` is the result for the
    /// `former` ones, so only the changed namespaces need work.
    pub(super) fn with_cluster(
        &self,
        file: &Self,
        former: &ClusterQuotas,
        cluster: &ClusterQuotas,
    ) -> Self {
        let (mut all, mut has_other_templates) = (self.clone(), false);
        for name in cluster.differences(former) {
            if name.contains('*') {
                has_other_templates = true;
            } else if file.by_name.get(name).is_none() {
                all.set(
                    name,
                    cluster.get(name).map(|quota| file.with_app_rules(name, quota)).as_ref(),
                );
            }
        }
        if has_other_templates {
            let templates = cluster.iter().filter(|(name, _)| name.contains('*'));
            let mut templates: Vec<(Box<str>, _)> =
                templates.map(|(name, quota)| (name.into(), quota.clone())).collect();
            // A stable sort, so that templates of equal length stay in the order of their names.
            templates.sort_by_key(|(name, _)| std::cmp::Reverse(name.len()));
            all.templates = [file.templates.clone(), templates].concat();
            all.note_templates();
        }
        all
    }

    /// Whether an entry with this name in the cluster has no effect, because these quotas precede
    /// it.
    pub(super) fn override_entry(&self, name: &str) -> bool {
        let covers_it =
            |(template, _): &(Box<str>, _)| covers(template.as_bytes(), name.as_bytes());
        self.by_name.get(name).is_some()
            || name.contains('*') && self.templates.iter().any(covers_it)
    }

    /// Whether there are quotas, and none of them is a template.
    pub(super) fn has_only_names(&self) -> bool {
        !self.by_name.is_empty() && self.templates.is_empty()
    }

    /// Whether a template matches this namespace. `default` is no tenant.
    pub fn is_tenant(&self, name: &str) -> bool {
        let takes = |(template, _): &(Box<str>, _)| matches(template.as_bytes(), name.as_bytes());
        name != Namespace::default().as_str() && self.templates.iter().any(takes)
    }

    /// The quota of exactly this name.
    pub(super) fn exact(&self, namespace: &Namespace) -> Option<&Arc<Quota>> {
        self.by_name.get(namespace.as_str())
    }

    /// Whether there are no quotas at all. Every namespace is then allowed, without a quota.
    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty() && self.templates.is_empty()
    }

    /// Identifies the topic rules of all namespaces: it is the same on nodes with the same rules.
    /// `None` if there are no rules.
    pub fn rules_digest(&self) -> Option<u64> {
        *self.rules_digest.get_or_init(|| {
            // Each namespace adds the JSON `[name, rules]`. Names need no escapes.
            let (mut hash, mut has_rules) = (SipHasher24::new(), false);
            for (name, rules) in self.rules() {
                for part in [b"[\"", name.as_bytes(), b"\",", rules.json(), b"]"] {
                    hash.write(part);
                }
                has_rules = true;
            }
            has_rules.then(|| hash.finish())
        })
    }

    /// The namespaces with topic rules by name, and then the templates in their order.
    pub(crate) fn rules(&self) -> impl Iterator<Item = (&str, &TopicRules)> {
        let templates = self.templates.iter().map(|(name, quota)| (&**name, quota));
        let all = self.by_name.iter().chain(templates);
        all.filter_map(|(name, quota)| Some((name, quota.rules.as_deref()?)))
    }

    /// The rules for `Registry::set_kept_events`.
    pub fn kept_events(&self) -> Option<Arc<dyn KeptEvents>> {
        let has_any =
            self.naming_events > 0 || self.templates.iter().any(|(_, it)| it.names_kept_events());
        has_any.then(|| Arc::new(self.clone()) as _)
    }

    /// Describes the rules of the files that have typos, or may keep events by mistake.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        let of_apps = self.apps.iter().filter_map(|(app, quota)| {
            Some((format!("app {}", app.name), quota.rules.as_deref()?))
        });
        let others = self.rules().filter(|(name, _)| self.app_of(name).is_none());
        for (name, rules) in of_apps.chain(others.map(|it| (format!("namespace {}", it.0), it.1))) {
            let typos = crate::typos::in_rules(rules);
            warnings.extend(typos.map(|typo| format!("{name}: {}", typo.message)));
            for kept in rules.kept_client_events().iter().filter(|kept| !kept.is_chosen) {
                warnings.push(format!(
                    "{name}: {kept}; name the events to keep: history_events = [\"chat\"], or [\"*\"] for all"
                ));
            }
        }
        warnings
    }

    /// The history settings of all namespaces.
    pub fn history_rules(&self) -> HistoryRules {
        self.history.clone()
    }

    /// The quota of this name, or else of the first template that matches it.
    pub fn of(&self, namespace: &Namespace) -> Option<&Arc<Quota>> {
        let name = namespace.as_str();
        let takes = |raw: &str| matches(raw.as_bytes(), name.as_bytes());
        let template = || self.templates.iter().find(|(raw, _)| takes(raw));
        self.by_name.get(name).or_else(|| template().map(|(_, quota)| quota))
    }
}

impl KeptEvents for Quotas {
    fn of_topic(&self, topic: &Topic) -> Option<&[String]> {
        self.of(topic.namespace())?.rules.as_ref()?.history_events(topic.name())
    }
}

#[cfg(test)]
mod tests {
    use std::hash::Hasher as _;
    use std::sync::Arc;

    use siphasher::sip::SipHasher24;
    use waxwing_base::types::Namespace;

    use super::{Quota, Quotas, Rate, RawQuota};
    use crate::topic_rules::{RawTopicRule, TopicRules};

    #[test]
    fn rate_is_number_unlimited_or_default() {
        let publish = |raw: &str| {
            let raw: RawQuota = toml::from_str(&format!("name = \"a\"\n{raw}"))
                .map_err(|bad| bad.message().to_owned())?;
            raw.validate(None).map(|(_, quota)| quota.publish)
        };
        assert_eq!(publish(""), Ok(Quota::DEFAULT.publish));
        assert_eq!(publish("publish_rate = \"unlimited\""), Ok(None));
        let rate = Rate { per_second: 7, burst: 9 };
        assert_eq!(publish("publish_rate = 7\npublish_burst = 9"), Ok(Some(rate)));
        let burst = "publish_rate = \"unlimited\"\npublish_burst = 9";
        assert!(publish(burst).is_err_and(|why| why.contains("needs a rate")));
        for bad in ["-1", "\"none\"", "true", "1.5"] {
            let why = publish(&format!("publish_rate = {bad}")).unwrap_err();
            assert!(why.contains("a number per second or \"unlimited\""), "{bad}: {why}");
        }
    }

    #[test]
    fn equal_rules_have_equal_digests() {
        let digest = |entries: &[&str]| {
            let mut quotas = Quotas::default();
            for entry in entries {
                let raw: RawQuota = toml::from_str(entry).unwrap();
                let (name, quota) = raw.validate(None).unwrap();
                quotas.push(name, quota);
            }
            quotas.rules_digest()
        };
        let (a, b) = (
            "name = \"a\"\nrule = [{ pattern = \"x\", join = \"off\" }]",
            "name = \"b\"\nrule = [{ pattern = \"x\" }]",
        );
        assert_eq!(digest(&[a, b, "name = \"c\""]), digest(&[b, a]));
        assert_ne!(digest(&[a]), digest(&[a, b]));
        assert_eq!(digest(&["name = \"c\""]), None);
    }

    /// Nodes of the last release compare their digests with this one.
    #[test]
    fn digest_hashes_names_and_rules_as_json() {
        let mut quotas = Quotas::default();
        let mut expected = SipHasher24::new();
        for name in ["b", "a-*"] {
            let rules = vec![RawTopicRule { pattern: "x".into(), ..RawTopicRule::default() }];
            expected.write(&serde_json::to_vec(&(name, &rules)).unwrap());
            let rules = Some(Arc::new(TopicRules::new(rules).unwrap()));
            quotas.push(name.into(), Quota { rules, ..Quota::NONE });
            assert_eq!(quotas.rules_digest(), Some(expected.finish()), "{name}");
        }
    }

    #[test]
    fn entry_overrides_the_same_names_in_the_cluster() {
        let mut quotas = Quotas::default();
        for name in ["acme-*", "shop"] {
            quotas.push(name.into(), Quota::NONE);
        }
        for (name, expected) in [
            ("shop", true),
            ("acme-*", true),
            ("acme-vip-*", true),
            // The name precedes the template of the file.
            ("acme-1", false),
            ("*", false),
            ("sho*", false),
        ] {
            assert_eq!(quotas.override_entry(name), expected, "{name}");
        }
    }

    #[test]
    fn quota_by_name_precedes_templates() {
        let mut quotas = Quotas::default();
        for (name, sessions) in [("acme-*", 1), ("*-test", 2), ("acme-vip", 3)] {
            quotas.push(name.into(), Quota { sessions: Some(sessions), ..Quota::NONE });
        }
        let of = |name: &str| {
            quotas.of(&Namespace::parse(name).unwrap()).and_then(|quota| quota.sessions)
        };
        assert_eq!(of("acme-1"), Some(1));
        assert_eq!(of("acme-test"), Some(1));
        assert_eq!(of("shop-test"), Some(2));
        assert_eq!(of("acme-vip"), Some(3));
        assert_eq!(of("acme"), None);
    }
}
