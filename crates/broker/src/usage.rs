//! What each namespace uses on this node, and what its quota still allows.
//!
//! Namespaces are counted only if the node requires keys. Those without a quota are counted too. So
//! a new quota covers what the namespace already uses, and the default rate applies.

mod rate;
#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use foldhash::HashMap;
use parking_lot::{Mutex, RwLock};
use waxwing_base::types::{Namespace, Time, Topic};
use waxwing_config::Limits;
use waxwing_pubsub::split_map::SplitMap;
use waxwing_rights::bucket::Bucket;
use waxwing_rights::{AccessPolicy, Quota, TopicRules};
use waxwing_runtime::supervise::blocking_if_large;

use crate::BrokerError;

/// The node drops idle namespaces when it tracks this many.
const IDLE_MAX: usize = 4_096;

/// From this many on, the node also drops idle namespaces that have used up their rate. A client
/// that can name so many namespaces gains nothing: each new name has a full rate too.
const INDEBTED_MAX: usize = 65_536;

#[derive(Default)]
pub(crate) struct NamespaceUsages(RwLock<UsageMap>);

#[derive(Default)]
struct UsageMap {
    by_name: HashMap<Namespace, Arc<NamespaceUsage>>,
    /// The number of namespaces that starts the next search for idle ones. The search visits all
    /// namespaces, so it must not follow each new one.
    sweep_at: usize,
}

pub(crate) struct NamespaceUsage {
    state: Mutex<UsageState>,
    /// Orders the clients that wait until the namespace is under its rate.
    rate_queue: tokio::sync::Mutex<()>,
    /// Whether the quota has a rate.
    has_rate: AtomicBool,
    /// Whether publishes are counted, because the quota has a rate or an operator watches.
    is_counting: AtomicBool,
    /// Whether the namespace has rules for its topics.
    has_rules: AtomicBool,
    /// Whether a rule names a handler.
    has_handlers: AtomicBool,
    /// Whether the quota can lower the node's limits.
    has_limits: AtomicBool,
    sessions: AtomicU64,
    /// Attachments of Redis clients.
    redis: AtomicU64,
    subscriptions: AtomicU64,
    /// Each topic with subscriptions on this node, and their number.
    topics: Mutex<SplitMap<Topic, u64>>,
    /// Held during a request that visits everything in the namespace.
    pub(crate) listing_lock: tokio::sync::Mutex<()>,
}

/// What a namespace uses on this node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct NamespaceCounts {
    pub sessions: u64,
    /// Connections of Redis clients.
    pub redis: u64,
    /// The limit of the quota.
    pub sessions_max: Option<u64>,
    pub topics: u64,
}

struct UsageState {
    quota: Arc<Quota>,
    messages: Option<Bucket>,
    bytes: Option<Bucket>,
    /// The number of `NamespaceWatch`es.
    watches: usize,
    /// Messages that were published while `NamespaceUsage::is_counting`.
    published: u64,
    /// A cache: the node's limits, and the same limits lowered to the quota.
    limits: Option<(Arc<Limits>, Arc<Limits>)>,
}

/// Counts one session of the namespace until it is dropped.
pub(crate) struct SessionPermit(Arc<NamespaceUsage>);

impl Drop for SessionPermit {
    fn drop(&mut self) {
        self.0.sessions.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Counts one presence watch of the namespace until it is dropped.
pub(crate) struct WatchPermit(Arc<NamespaceUsage>);

impl Drop for WatchPermit {
    fn drop(&mut self) {
        self.0.subscriptions.fetch_sub(1, Ordering::Relaxed);
    }
}

impl fmt::Debug for WatchPermit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("WatchPermit").finish_non_exhaustive()
    }
}

impl fmt::Debug for NamespaceUsage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NamespaceUsage").field("sessions", &self.sessions).finish_non_exhaustive()
    }
}

impl fmt::Debug for SessionPermit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SessionPermit").finish_non_exhaustive()
    }
}

impl NamespaceUsages {
    pub(crate) fn of(
        &self,
        namespace: &Namespace,
        access: &AccessPolicy,
        now: Time,
    ) -> Arc<NamespaceUsage> {
        if let Some(usage) = self.find(namespace) {
            return usage;
        }
        let mut all = self.0.write();
        if let Some(usage) = all.by_name.get(namespace) {
            return usage.clone();
        }
        all.evict_idle(now);
        let quota = access.first_quota(namespace).unwrap_or_else(default_quota);
        let usage = Arc::new(NamespaceUsage::new(quota));
        all.by_name.insert(namespace.clone(), usage.clone());
        usage
    }

    /// `None` if this node has had no client of the namespace.
    pub(crate) fn find(&self, namespace: &Namespace) -> Option<Arc<NamespaceUsage>> {
        self.0.read().by_name.get(namespace).cloned()
    }

    /// Applies a new access policy. A namespace over a smaller quota keeps what it has, but gets
    /// nothing more. Returns the namespaces whose rules may have closed topics.
    pub(crate) fn update_quotas(
        &self,
        access: &AccessPolicy,
        changed: Option<&[Namespace]>,
    ) -> Vec<Namespace> {
        // Namespaces that are added meanwhile have the quota of this policy or of a later one. A
        // later policy updates them again.
        let mut all: Vec<_> = {
            let all = &self.0.read().by_name;
            let cloned = |(name, usage): (&Namespace, &Arc<_>)| (name.clone(), Arc::clone(usage));
            match changed {
                Some(names) => {
                    names.iter().filter_map(|it| all.get_key_value(it)).map(cloned).collect()
                }
                None => all.iter().map(cloned).collect(),
            }
        };
        blocking_if_large(all.len(), || {
            all.retain(|(namespace, usage): &(_, Arc<NamespaceUsage>)| {
                usage.set(quota_of(namespace, access))
            });
        });
        all.into_iter().map(|(namespace, _)| namespace).collect()
    }
}

impl UsageMap {
    fn evict_idle(&mut self, now: Time) {
        if self.by_name.len() < self.sweep_at.max(IDLE_MAX) {
            return;
        }
        let is_in_use = |usage: &Arc<NamespaceUsage>| Arc::strong_count(usage) > 1;
        self.by_name.retain(|_, usage| is_in_use(usage) || usage.has_rate_debt(now));
        if self.by_name.len() >= INDEBTED_MAX {
            self.by_name.retain(|_, usage| is_in_use(usage));
        }
        let len = self.by_name.len();
        // The next search starts at 1.5 times the size, but not far above `INDEBTED_MAX`.
        self.sweep_at = (len + len / 2).min(INDEBTED_MAX.max(len + IDLE_MAX));
    }
}

fn quota_of(namespace: &Namespace, access: &AccessPolicy) -> Arc<Quota> {
    access.quotas().of(namespace).cloned().unwrap_or_else(default_quota)
}

fn default_quota() -> Arc<Quota> {
    Arc::new(Quota::DEFAULT)
}

fn have_handlers(quota: &Quota) -> bool {
    quota.rules.as_ref().is_some_and(|rules| rules.have_handlers())
}

const fn has_limits(quota: &Quota) -> bool {
    quota.payload.is_some() || quota.presences.is_some() || !quota.patterns
}

impl NamespaceUsage {
    fn new(quota: Arc<Quota>) -> Self {
        let has_rate = AtomicBool::new(quota.has_rate());
        let is_counting = AtomicBool::new(quota.has_rate());
        let has_rules = AtomicBool::new(quota.rules.is_some());
        let has_handlers = AtomicBool::new(have_handlers(&quota));
        let has_limits = AtomicBool::new(has_limits(&quota));
        let (messages, bytes) = (None, None);
        let state = UsageState { quota, messages, bytes, watches: 0, published: 0, limits: None };
        Self {
            state: Mutex::new(state),
            rate_queue: tokio::sync::Mutex::default(),
            has_rate,
            is_counting,
            has_rules,
            has_handlers,
            has_limits,
            sessions: AtomicU64::new(0),
            redis: AtomicU64::new(0),
            subscriptions: AtomicU64::new(0),
            topics: Mutex::default(),
            listing_lock: tokio::sync::Mutex::default(),
        }
    }

    pub(crate) fn namespace_counts(&self) -> NamespaceCounts {
        NamespaceCounts {
            sessions: self.sessions.load(Ordering::Relaxed),
            redis: self.redis.load(Ordering::Relaxed),
            sessions_max: self.quota().sessions,
            topics: self.topics.lock().len() as u64,
        }
    }

    /// Counts the attachments of Redis clients. `is_attached` is `false` when one ends.
    pub(crate) fn count_attached(&self, front: &str, is_attached: bool) {
        if front == "redis" {
            if is_attached {
                self.redis.fetch_add(1, Ordering::Relaxed);
            } else {
                self.redis.fetch_sub(1, Ordering::Relaxed);
            }
        }
    }

    /// Returns whether the quota has other rules than before, and these close topics.
    fn set(&self, quota: Arc<Quota>) -> bool {
        let mut state = self.state.lock();
        if state.quota == quota {
            return false;
        }
        let is_closing = state.quota.rules != quota.rules
            && quota.rules.as_ref().is_some_and(|rules| rules.close_topics());
        self.has_rate.store(quota.has_rate(), Ordering::Relaxed);
        self.has_rules.store(quota.rules.is_some(), Ordering::Relaxed);
        self.has_handlers.store(have_handlers(&quota), Ordering::Relaxed);
        self.has_limits.store(has_limits(&quota), Ordering::Relaxed);
        state.quota = quota;
        state.limits = None;
        self.set_counting(&state);
        is_closing
    }

    fn set_counting(&self, state: &UsageState) {
        let is_counting = state.quota.has_rate() || state.watches > 0;
        self.is_counting.store(is_counting, Ordering::Relaxed);
    }

    fn quota(&self) -> Arc<Quota> {
        self.state.lock().quota.clone()
    }

    pub(crate) fn has_handlers(&self) -> bool {
        self.has_handlers.load(Ordering::Relaxed)
    }

    /// The rules for the namespace's topics. `None` if there are none.
    pub(crate) fn rules(&self) -> Option<Arc<TopicRules>> {
        if !self.has_rules.load(Ordering::Relaxed) {
            return None;
        }
        self.quota().rules.clone()
    }

    /// The lower of the node's limits and the quota.
    pub(crate) fn limits(&self, of_node: Arc<Limits>) -> Arc<Limits> {
        if !self.has_limits.load(Ordering::Relaxed) {
            return of_node;
        }
        let mut state = self.state.lock();
        if let Some((of, narrow)) = &state.limits
            && *of == of_node
        {
            return narrow.clone();
        }
        let Quota { payload, presences, patterns, .. } = *state.quota;
        let narrow = Arc::new(Limits {
            payload: payload.map_or(of_node.payload, |most| most.min(of_node.payload)),
            namespace_presences: presences
                .map_or(of_node.namespace_presences, |most| most.min(of_node.namespace_presences)),
            patterns: if patterns { of_node.patterns } else { 0 },
            ..Limits::clone(&of_node)
        });
        state.limits = Some((of_node, narrow.clone()));
        narrow
    }

    pub(crate) fn acquire_session(self: &Arc<Self>) -> Result<SessionPermit, BrokerError> {
        let max = self.quota().sessions.unwrap_or(u64::MAX);
        let one_more = |have: u64| (have < max).then(|| have + 1);
        match self.sessions.try_update(Ordering::Relaxed, Ordering::Relaxed, one_more) {
            Ok(_) => Ok(SessionPermit(self.clone())),
            Err(_) => Err(BrokerError::Quota { limit: "namespace_sessions", max }),
        }
    }

    /// A presence watch counts as a subscription.
    pub(crate) fn acquire_watch(self: &Arc<Self>) -> Result<WatchPermit, BrokerError> {
        self.add_subscription(&self.quota())?;
        Ok(WatchPermit(self.clone()))
    }

    fn add_subscription(&self, quota: &Quota) -> Result<(), BrokerError> {
        let max = quota.subscriptions.unwrap_or(u64::MAX);
        let one_more = |have: u64| (have < max).then(|| have + 1);
        let more = self.subscriptions.try_update(Ordering::Relaxed, Ordering::Relaxed, one_more);
        let full = |_| BrokerError::Quota { limit: "namespace_subscriptions", max };
        more.map(drop).map_err(full)
    }

    /// Whether the quota has room for this many new topics and patterns.
    pub(crate) fn may_add(&self, topics: usize, patterns: usize) -> bool {
        let quota = self.quota();
        let subscriptions = self.subscriptions.load(Ordering::Relaxed) + (topics + patterns) as u64;
        quota.subscriptions.is_none_or(|max| subscriptions <= max)
            && quota.topics.is_none_or(|max| (self.topics.lock().len() + topics) as u64 <= max)
    }

    /// `None` counts a pattern.
    pub(crate) fn subscribe(&self, topic: Option<&Topic>) -> Result<(), BrokerError> {
        let quota = self.quota();
        self.add_subscription(&quota)?;
        let Some(topic) = topic else { return Ok(()) };
        let mut topics = self.topics.lock();
        let max = quota.topics.unwrap_or(u64::MAX);
        if topics.len() as u64 >= max && topics.get(topic).is_none() {
            self.subscriptions.fetch_sub(1, Ordering::Relaxed);
            return Err(BrokerError::Quota { limit: "namespace_topics", max });
        }
        *topics.get_or_insert_with(topic.clone(), || 0) += 1;
        Ok(())
    }

    /// Stops counting subscriptions that have ended.
    pub(crate) fn unsubscribe<'a>(&self, ended: impl Iterator<Item = &'a Topic>, patterns: usize) {
        let topics = self.forget_topics(ended);
        self.release_subscriptions(topics + patterns);
    }

    /// Like `unsubscribe`, but still counts the topics. The caller has to pass them to
    /// `forget_topics`.
    pub(crate) fn release_subscriptions(&self, count: usize) {
        self.subscriptions.fetch_sub(count as u64, Ordering::Relaxed);
    }

    /// Stops counting the topics of ended subscriptions. Returns the number of these.
    pub(crate) fn forget_topics<'a>(&self, ended: impl Iterator<Item = &'a Topic>) -> usize {
        let mut topics = self.topics.lock();
        let mut count = 0;
        for topic in ended {
            count += 1;
            if let Some(times) = topics.get_mut(topic) {
                *times -= 1;
                if *times == 0 {
                    topics.remove(topic);
                }
            }
        }
        count
    }
}

/// Counts the messages that clients of a namespace publish on this node, until it is dropped.
pub struct NamespaceWatch {
    usage: Arc<NamespaceUsage>,
    /// `UsageState::published` when the watch began.
    before: u64,
}

impl fmt::Debug for NamespaceWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NamespaceWatch").field("published", &self.published()).finish()
    }
}

impl NamespaceWatch {
    pub(crate) fn begin(usage: Arc<NamespaceUsage>) -> Self {
        let mut state = usage.state.lock();
        state.watches += 1;
        usage.set_counting(&state);
        let before = state.published;
        drop(state);
        Self { usage, before }
    }

    /// Messages that the namespace has published here since the watch began.
    pub fn published(&self) -> u64 {
        self.usage.state.lock().published - self.before
    }
}

impl Drop for NamespaceWatch {
    fn drop(&mut self) {
        let mut state = self.usage.state.lock();
        state.watches -= 1;
        self.usage.set_counting(&state);
    }
}
