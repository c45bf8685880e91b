//! Subscribes and unsubscribes of an attachment.

use std::collections::HashMap;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use waxwing_base::glob::matches;
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::topic::{BadTopic, TOPIC_LEN_CEILING};
use waxwing_base::types::{Pattern, Time, Topic};
use waxwing_config::Limits;
use waxwing_pubsub::history::{Loss, Since};
use waxwing_pubsub::mailbox::Unanswered;
use waxwing_pubsub::{GapReason, Subscriptions};
use waxwing_router::{Confirmed, InactiveSubscriptions, Join, TopicStart};
use waxwing_runtime::metrics::names;

use crate::{Attachment, BrokerError, ProgressTopic, RequestKind};

/// The topics and patterns of a request. An invalid name has its error in its place.
#[derive(Debug, Default)]
pub struct ParsedNames {
    pub topics: Vec<Result<Topic, BadTopic>>,
    pub patterns: Vec<Result<Pattern, BadTopic>>,
    /// The client's `since` for some topics. Topics without history ignore it.
    pub since: HashMap<Topic, Result<Since, Loss>>,
}

/// A subscribe that is checked and announced. It delivers nothing yet.
#[derive(Debug)]
pub struct PendingSubscribe {
    /// Whether each subscription is new, in the order of the request, topics first.
    pub results: Vec<Result<bool, BrokerError>>,
    /// Where the messages of the new topics with history begin. Empty before
    /// `Attachment::confirmed`.
    pub starts: Vec<TopicStart>,
    /// The accepted topics whose rule has `latest`, also those that the session already had.
    pub with_latest: Vec<Topic>,
    inactive: InactiveSubscriptions,
    progress: Vec<ProgressTopic>,
    since: Time,
}

/// The result of an unsubscribe. Its subscriptions deliver nothing from here on.
#[derive(Debug, Default)]
pub struct Unsubscribed {
    /// Whether each name was subscribed, in the order of the request, topics first.
    pub results: Vec<Result<bool, BrokerError>>,
    /// The argument for `Attachment::uncounted`. `None` if nothing was subscribed.
    pub version: Option<u64>,
}

impl PendingSubscribe {
    /// Adds a later subscribe, so that both are confirmed and activated together.
    pub fn join(&mut self, later: Self) {
        self.results.extend(later.results);
        self.starts.extend(later.starts);
        self.with_latest.extend(later.with_latest);
        self.inactive.join(later.inactive);
        self.progress.extend(later.progress);
    }

    /// Whether the client gets everything that it has missed on all topics of the request.
    fn is_recovered(&self) -> bool {
        let accepted = self.results.iter().filter(|result| result.is_ok()).count();
        let recovered = self.starts.iter().filter(|start| start.recovered == Some(Ok(())));
        accepted > 0 && recovered.count() == accepted
    }

    /// Whether the node reads missed messages before it answers, which can take 8 s. Call this
    /// before `Attachment::confirmed`.
    pub fn reads_history(&self) -> bool {
        self.inactive.joins.iter().any(|join| join.since.is_some())
    }

    /// Whether all subscriptions were rejected, so that there is nothing to wait for.
    pub fn is_refused(&self) -> bool {
        self.results.iter().all(Result::is_err)
    }
}

impl Unsubscribed {
    /// Adds a later unsubscribe.
    pub fn join(&mut self, later: Self) {
        self.results.extend(later.results);
        // Versions increase, so the last one covers the earlier ones.
        self.version = later.version.or(self.version);
    }
}

/// Peers receive the topic of a member with escapes, and with the name of its group.
const fn check_group_name(name: &[u8]) -> Result<(), BadTopic> {
    let (len, max) = (name.len(), TOPIC_LEN_CEILING / 4);
    if len > max { Err(BadTopic::TooLong { len, max }) } else { Ok(()) }
}

impl Attachment {
    /// Parses the names of a gRPC request. The Redis front creates topics and patterns itself,
    /// because its names can have any bytes.
    pub fn parse(
        &self,
        topics: &[String],
        patterns: &[String],
    ) -> Result<ParsedNames, BrokerError> {
        self.state.check_not_superseded()?;
        let limits = self.shared.limits.get();
        if topics.is_empty() && patterns.is_empty() {
            return Err(BrokerError::Invalid(
                "the request names neither a topic nor a pattern".to_owned(),
            ));
        }
        self.check_count(topics.len() + patterns.len(), &limits)?;
        let hasher = self.shared.router.hasher();
        let namespace = self.info.auth.namespace();
        let topics = topics.iter().map(|name| hasher.topic(namespace, name, limits.topic));
        let patterns = patterns.iter().map(|glob| Pattern::parse(namespace, glob, limits.topic));
        let (topics, patterns) = (topics.collect(), patterns.collect());
        Ok(ParsedNames { topics, patterns, since: HashMap::new() })
    }

    /// Sets `since` for a topic: a position, a time, an age, or a number of messages. The next
    /// subscribe with these names then sends the messages since then.
    pub fn set_since(&self, names: &mut ParsedNames, topic: &Topic, since: &str) {
        let since = Since::parse(since, self.shared.router.history().now_ms());
        names.since.insert(topic.clone(), since.ok_or(Loss::InvalidPosition));
    }

    /// Checks each topic and pattern, and announces the new ones to the cluster. `activate` starts
    /// the delivery. Other clients wait meanwhile, so use `subscribe_all` for many names.
    pub fn subscribe(&self, names: ParsedNames) -> Result<PendingSubscribe, BrokerError> {
        self.check_subscribe(&names)?;
        Ok(self.subscribe_step(names))
    }

    pub(crate) fn check_subscribe(&self, names: &ParsedNames) -> Result<(), BrokerError> {
        self.state.check_not_superseded()?;
        self.check_count(names.topics.len() + names.patterns.len(), &self.limits())
    }

    /// Subscribes to some names of a checked request.
    pub fn subscribe_step(&self, names: ParsedNames) -> PendingSubscribe {
        let limits = self.limits();
        let ParsedNames { topics, patterns, since: mut has } = names;
        let refuse = |name: &[u8], error: &BrokerError| self.refuse(RequestKind::Join, name, error);
        let mut results = Vec::with_capacity(topics.len() + patterns.len());
        let (mut valid_topics, mut valid_patterns) = (Vec::new(), Vec::new());
        let mut held = self.state.mailbox.subscriptions.lock();
        for topic in topics {
            let topic = topic.map_err(BrokerError::from).inspect_err(|error| refuse(b"", error));
            results.push(topic.and_then(|topic| {
                let is_new = self.add_topic(&topic, &mut held, &limits);
                let is_new = is_new.inspect_err(|error| refuse(topic.name(), error))?;
                valid_topics.push((topic, is_new));
                Ok(is_new)
            }));
        }
        for pattern in patterns {
            let pattern =
                pattern.map_err(BrokerError::from).inspect_err(|error| refuse(b"", error));
            results.push(pattern.and_then(|pattern| {
                let is_new = self.add_pattern(&pattern, &mut held, &limits);
                let is_new = is_new.inspect_err(|error| refuse(&pattern.glob, error))?;
                valid_patterns.push((pattern, is_new));
                Ok(is_new)
            }));
        }
        let since = self.shared.clock.now();
        let new_topics = valid_topics.iter().filter(|(_, is_new)| *is_new).map(|(topic, _)| topic);
        let joins = new_topics.filter_map(|topic| self.join(topic, &held, has.remove(topic)));
        let joins = joins.collect();
        let progress = valid_topics.iter().filter_map(|it| ProgressTopic::parse(&it.0)).collect();
        let with_latest = valid_topics.iter().filter(|it| self.shared.router.has_latest(&it.0));
        let with_latest = with_latest.map(|(topic, _)| topic.clone()).collect();
        // Existing subscriptions are included, so that the reply covers them too.
        let inactive =
            self.shared.router.subscribe(&self.state.mailbox, valid_topics, valid_patterns, joins);
        drop(held);
        PendingSubscribe { results, starts: Vec::new(), with_latest, inactive, progress, since }
    }

    /// Returns `None` if the topic has no history for this client. A client with a matching pattern
    /// gets its messages already, so it can't return to an earlier position.
    fn join(
        &self,
        topic: &Topic,
        held: &Subscriptions,
        since: Option<Result<Since, Loss>>,
    ) -> Option<Join> {
        let publish = self.shared.router.kept(topic, None)?;
        let covers = |pattern: &Pattern| {
            pattern.namespace == *topic.namespace() && matches(&pattern.glob, topic.name())
        };
        let mailbox = &self.state.mailbox;
        if mailbox.wants_each_match() || mailbox.is_member() || held.patterns.iter().any(covers) {
            return None;
        }
        let is_return = since.is_some();
        let latest = publish.keep.latest.then_some(Ok(Since::Latest));
        Some(Join::new(topic.clone(), since.or(latest), is_return))
    }

    /// Whether the session and its namespace have room for this many new topics and patterns.
    pub fn may_add(&self, topics: usize, patterns: usize) -> bool {
        let (limits, held) = (self.limits(), self.state.mailbox.subscriptions.lock());
        held.len() + topics + patterns <= limits.subscriptions
            && held.patterns.len() + patterns <= limits.patterns
            && self.info.auth.usage().is_none_or(|usage| usage.may_add(topics, patterns))
    }

    /// Returns whether the topic is new.
    fn add_topic(
        &self,
        topic: &Topic,
        held: &mut Subscriptions,
        limits: &Limits,
    ) -> Result<bool, BrokerError> {
        let router = &self.shared.router;
        self.info.auth.may_subscribe(topic, self.state.admissions())?;
        if self.state.mailbox.is_member() {
            check_group_name(topic.name())?;
            self.info.auth.may_serve(topic.namespace(), topic.as_str())?;
        }
        if held.topics.contains(topic) {
            return Ok(false);
        }
        if held.len() >= limits.subscriptions {
            return Err(BrokerError::TooManySubscriptions { max: limits.subscriptions });
        }
        self.check_memory()?;
        if self.shared.topics.load(Ordering::Relaxed) >= limits.topics as u64
            && router.describe_topic(topic).local_subscriptions == 0
        {
            return Err(BrokerError::TooManyTopics { max: limits.topics });
        }
        if let Some(usage) = self.info.auth.usage() {
            usage.subscribe(Some(topic))?;
        }
        Ok(held.topics.insert(topic.clone()))
    }

    /// Returns whether the pattern is new.
    fn add_pattern(
        &self,
        pattern: &Pattern,
        held: &mut Subscriptions,
        limits: &Limits,
    ) -> Result<bool, BrokerError> {
        self.info.auth.may_subscribe_pattern(&pattern.namespace, &pattern.glob)?;
        if self.state.mailbox.is_member() {
            check_group_name(&pattern.glob)?;
            self.info.auth.may_serve_pattern(&pattern.glob)?;
        }
        if held.patterns.contains(pattern) {
            return Ok(false);
        }
        if held.len() >= limits.subscriptions {
            return Err(BrokerError::TooManySubscriptions { max: limits.subscriptions });
        }
        self.check_memory()?;
        if held.patterns.len() >= limits.patterns {
            return Err(BrokerError::TooManyPatterns { max: limits.patterns });
        }
        if let Some(usage) = self.info.auth.usage() {
            usage.subscribe(None)?;
        }
        Ok(held.patterns.insert(pattern.clone()))
    }

    /// Waits until all live members have confirmed, for `limits.confirm` at most. A node that has
    /// just started does not know all members. So it first waits until it is ready, or knows that
    /// it is alone. If the client has sent `since`, this then waits until the missed messages are
    /// in the mailbox, for 8 s at most.
    pub fn confirmed(
        &self,
        pending: PendingSubscribe,
    ) -> impl Future<Output = (PendingSubscribe, Confirmed)> + Send + use<> {
        let (shared, router, clock) =
            (self.shared.clone(), self.shared.router.clone(), self.shared.clock);
        let mailbox = self.state.mailbox.clone();
        let mut pending = pending;
        async move {
            // The rare steps are boxed, because each subscribe copies its future several times.
            if !shared.is_ready.load(Ordering::Acquire)
                && !injected_bugs::is(InjectedBug::ConfirmedTooEarly)
            {
                Box::pin(shared.until_members_known()).await;
            }
            let confirmed = router.confirmed(pending.inactive.version).await;
            let took = clock.now() - pending.since;
            metrics::histogram!(names::SUBSCRIBE_CONFIRM).record(took.as_secs_f64());
            if !confirmed.missing.is_empty() {
                metrics::counter!(names::SUBSCRIBE_UNCONFIRMED).increment(1);
            }
            let joins = std::mem::take(&mut pending.inactive.joins);
            if !joins.is_empty() {
                let unanswered = [&confirmed.missing, &confirmed.absent].map(Vec::as_slice);
                let starts =
                    router.history().finish_joins(&mailbox, joins, unanswered, pending.since);
                pending.starts.extend(Box::pin(starts).await);
            }
            for topic in std::mem::take(&mut pending.progress) {
                shared.request_progress(topic);
            }
            (pending, confirmed)
        }
    }

    /// Whether a topic of this confirmed subscribe keeps only its latest value.
    pub fn has_latest_values(&self, pending: &PendingSubscribe) -> bool {
        let history = self.shared.router.history();
        pending.starts.iter().any(|start| history.keeps_only_latest(&start.topic))
    }

    /// Whether a possible gap must follow the reply to this subscribe. Returns `true` once, for the
    /// first subscribe that doesn't bring all missed messages.
    pub fn take_gap_due(&self, pending: &PendingSubscribe) -> bool {
        let due = !pending.is_recovered() && self.state.gap_due.swap(false, Ordering::Relaxed);
        if due {
            self.state.mailbox.count_gap(GapReason::Reconnected);
        }
        due
    }

    /// Puts the reply into the mailbox, and starts the delivery right behind it.
    pub fn activate(&self, pending: PendingSubscribe, confirmed: &Confirmed, answer: Bytes) {
        let Self { shared, state, .. } = self;
        shared.router.activate(&state.mailbox, pending.inactive, confirmed, answer);
    }

    /// Like `activate`, but messages for these subscriptions wait until the result is passed to
    /// `Mailbox::release`.
    pub fn acknowledge(
        &self,
        pending: PendingSubscribe,
        confirmed: &Confirmed,
        answer: Bytes,
    ) -> Unanswered {
        let Self { shared, state, .. } = self;
        shared.router.acknowledge(&state.mailbox, pending.inactive, confirmed, answer)
    }

    /// A name without a subscription is no error.
    pub fn unsubscribe(&self, names: &ParsedNames) -> Result<Unsubscribed, BrokerError> {
        self.check_unsubscribe()?;
        Ok(self.unsubscribe_step(names))
    }

    pub fn check_unsubscribe(&self) -> Result<(), BrokerError> {
        self.state.check_not_superseded()
    }

    /// Unsubscribes from some names of a checked request.
    pub fn unsubscribe_step(&self, names: &ParsedNames) -> Unsubscribed {
        let mut results = Vec::with_capacity(names.topics.len() + names.patterns.len());
        let (mut topics, mut patterns) = (Vec::new(), Vec::new());
        let mut held = self.state.mailbox.subscriptions.lock();
        for topic in &names.topics {
            results.push(match topic {
                Ok(topic) if held.topics.remove(topic) => {
                    topics.push(topic.clone());
                    Ok(true)
                }
                Ok(_) => Ok(false),
                Err(bad) => Err((*bad).into()),
            });
        }
        for pattern in &names.patterns {
            results.push(match pattern {
                Ok(pattern) if held.patterns.remove(pattern) => {
                    patterns.push(pattern.clone());
                    Ok(true)
                }
                Ok(_) => Ok(false),
                Err(bad) => Err((*bad).into()),
            });
        }
        if let Some(usage) = self.info.auth.usage() {
            usage.unsubscribe(topics.iter(), patterns.len());
        }
        let version = (!topics.is_empty() || !patterns.is_empty())
            .then(|| self.shared.router.unsubscribe(&self.state.mailbox, &topics, &patterns));
        drop(held);
        Unsubscribed { results, version }
    }

    /// Waits until no live member counts the subscriptions of `Unsubscribed::version`, for
    /// `limits.confirm` at most.
    pub fn uncounted(&self, version: u64) -> impl Future<Output = ()> + Send + 'static {
        let router = self.shared.router.clone();
        async move {
            router.confirmed(version).await;
        }
    }

    /// Allows as many names as a session may have subscriptions. This bounds the reply to one
    /// request.
    fn check_count(&self, names: usize, limits: &Limits) -> Result<(), BrokerError> {
        if names <= limits.subscriptions {
            return Ok(());
        }
        let error = BrokerError::TooManySubscriptions { max: limits.subscriptions };
        self.refuse(RequestKind::Join, b"", &error);
        Err(error)
    }

    /// The subscribed topics and patterns, in no particular order.
    pub fn subscribed_names(&self) -> ParsedNames {
        let held = self.state.mailbox.subscriptions.lock();
        ParsedNames {
            topics: held.topics.iter().cloned().map(Ok).collect(),
            patterns: held.patterns.iter().cloned().map(Ok).collect(),
            since: HashMap::new(),
        }
    }
}
