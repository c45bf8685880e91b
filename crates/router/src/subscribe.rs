//! Subscriptions of this node's attachments, and their confirmation by peers.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::{NodeName, Pattern, SessionId, Topic};
use waxwing_membership::MemberState;
use waxwing_pubsub::interest::Subject;
use waxwing_pubsub::mailbox::Unanswered;
use waxwing_pubsub::{Copies, Mailbox, Subscriptions};

use super::page_sessions::session_hash;
use super::peer::Unconfirmed;
use super::{Router, RouterHandle};
use waxwing_history::Join;

/// New subscriptions whose request is not answered yet. Their messages wait in the mailbox for the
/// answer.
///
/// Each subscription has the version of this node's interest that contains it. A peer that has
/// applied this version sends messages for the subscription.
#[derive(Debug, Default)]
pub struct InactiveSubscriptions {
    topics: Vec<(Topic, u64)>,
    patterns: Vec<(Pattern, u64)>,
    unanswered: Unanswered,
    /// The topics with history, for `HistoryService::finish_joins`.
    pub joins: Vec<Join>,
    /// The version that contains everything requested, including what the mailbox was already
    /// subscribed to.
    pub version: u64,
}

impl InactiveSubscriptions {
    /// Adds later subscriptions, so that one answer covers both.
    pub fn join(&mut self, later: Self) {
        self.topics.extend(later.topics);
        self.patterns.extend(later.patterns);
        self.unanswered.join(later.unanswered);
        self.joins.extend(later.joins);
        self.version = self.version.max(later.version);
    }
}

/// Receives the topics whose subscriptions on this node have begun or ended. The caller may hold
/// locks, so the observer must not block and must not call the router.
pub trait SubscriptionObserver: Send + Sync {
    fn changed(&self, topics: &[Topic], have_begun: bool);
}

/// When peers learn that a topic has fewer subscriptions, but still some.
#[derive(Debug, Clone, Copy)]
enum CountUpdate {
    /// At once, because a client waits for it.
    Now,
    /// Together with other changes, every 100 ms.
    Later,
    /// With the next round, at the latest with the ping of each link. Also if none is left.
    WithNextRound,
}

/// Which members have confirmed this node's interest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Confirmed {
    /// Members whose publishes reach the subscription, including this node.
    pub confirmed: u32,
    pub members: u32,
    /// Live members that have not confirmed, and leaving ones that still have their link.
    pub missing: Vec<NodeName>,
    /// Members that are down and have not confirmed. Subscribers do not wait for them.
    pub absent: Vec<NodeName>,
}

impl Router {
    /// Returns which members have confirmed `version`, and whether it is worth waiting for the
    /// others.
    fn confirmations(&self, version: u64) -> (Confirmed, bool) {
        let mut confirmed =
            Confirmed { confirmed: 1, members: 1, missing: Vec::new(), absent: Vec::new() };
        let mut wait = false;
        for member in self.membership.members().iter().filter(|member| !member.me) {
            let live = member.state.is_live();
            confirmed.members += u32::from(live);
            let peer = if live {
                Some(self.peers.find_or_add(&member.name))
            } else {
                self.peers.find(&member.name)
            };
            let Some(peer) = peer else { continue };
            let state = peer.state.lock();
            // A leaving member confirms at once, and a late confirmation would cause a gap.
            let can_confirm =
                live || member.state == MemberState::Leaving && state.inward.is_some();
            if state.has_applied(member.incarnation, version) {
                confirmed.confirmed += u32::from(live);
            } else if !can_confirm {
                confirmed.absent.push(member.name.clone());
            } else {
                confirmed.missing.push(member.name.clone());
                wait |= state.missed.is_none() && !member.network.is_slow;
            }
        }
        (confirmed, wait)
    }

    /// Waits until all live members have applied this version of this node's interest. With `by`,
    /// waits for this member only. Also waits for members that missed a limit, but without `by`
    /// not for slow ones. Returns whether all have applied it.
    pub(super) async fn until_applied(&self, version: u64, by: Option<&NodeName>) -> bool {
        self.announce(version);
        let is_awaited = |name: &NodeName| {
            by.map_or_else(|| !self.peers.find_or_add(name).is_slow(), |by| by == name)
        };
        let is_still_missing = |name: &NodeName| {
            let members = self.membership.members();
            let member = members.get(name).filter(|it| it.state.is_live() && is_awaited(name));
            member.is_some_and(|it| {
                !self.peers.find_or_add(name).state.lock().has_applied(it.incarnation, version)
            })
        };
        let mut missing_one = None;
        loop {
            let progress = self.progress.notified();
            tokio::pin!(progress);
            progress.as_mut().enable();
            // Each answer ends the wait, so it must not cost a visit of all members.
            if !missing_one.as_ref().is_some_and(is_still_missing) {
                let (Confirmed { missing, .. }, _) = self.confirmations(version);
                missing_one = missing.iter().rfind(|name| is_awaited(name)).cloned();
                if missing_one.is_none() {
                    return missing.is_empty();
                }
            }
            progress.await;
        }
    }

    async fn confirmed(&self, version: u64) -> Confirmed {
        let (confirmed, wait) = self.confirmations(version);
        if !wait || injected_bugs::is(InjectedBug::AnswerBeforeInterest) {
            return confirmed;
        }
        // Boxed, because each subscribe copies its future several times.
        Box::pin(self.wait_for_confirmations(version)).await
    }

    async fn wait_for_confirmations(&self, version: u64) -> Confirmed {
        let deadline = tokio::time::sleep(self.confirm_limit());
        tokio::pin!(deadline);
        loop {
            let progress = self.confirmed_by_all.notified();
            tokio::pin!(progress);
            progress.as_mut().enable();
            let (confirmed, wait) = self.confirmations(version);
            if !wait {
                return confirmed;
            }
            tokio::select! {
                () = &mut progress => {}
                () = &mut deadline => {
                    let (confirmed, _) = self.confirmations(version);
                    let version = self.interest.lock().version();
                    for name in &confirmed.missing {
                        self.peers.find_or_add(name).state.lock().missed.get_or_insert(version);
                    }
                    self.confirmed_by_all.notify_waiters();
                    return confirmed;
                }
            }
        }
    }

    fn start_delivery<'a>(
        &self,
        mailbox: &Arc<Mailbox>,
        topics: impl Iterator<Item = &'a Topic>,
        patterns: impl Iterator<Item = &'a Pattern>,
    ) {
        for topic in topics {
            self.registry.subscribe(mailbox, topic);
        }
        for pattern in patterns {
            self.registry.subscribe_pattern(mailbox, pattern);
        }
    }

    fn note_change(&self, topics: &[Topic], have_begun: bool) {
        if let Some(observer) = self.observer.get() {
            observer.changed(topics, have_begun);
        }
    }

    /// Ends the subscriptions. Returns the version of this node's interest without them.
    fn end_subscriptions(
        &self,
        mailbox: &Mailbox,
        topics: &[Topic],
        patterns: &[Pattern],
        count_update: CountUpdate,
    ) -> u64 {
        if mailbox.is_member() {
            return self.groups.change_member(mailbox, topics, patterns, false);
        }
        for topic in topics {
            self.registry.unsubscribe(mailbox, topic);
        }
        for pattern in patterns {
            self.registry.unsubscribe_pattern(mailbox, pattern);
        }
        self.note_change(topics, false);
        let topics = topics.iter().map(|topic| Subject::Topic(topic.interest_hash()));
        let patterns = patterns.iter().map(|pattern| Subject::Pattern(pattern.clone()));
        let mut interest = self.interest.lock();
        for subject in topics.chain(patterns) {
            match count_update {
                CountUpdate::WithNextRound
                    if injected_bugs::is(InjectedBug::ClosedPageKeepsInterest) =>
                {
                    false
                }
                CountUpdate::Later | CountUpdate::WithNextRound => interest.remove(subject),
                CountUpdate::Now => interest.remove_now(subject),
            };
        }
        let version = interest.version();
        if matches!(count_update, CountUpdate::WithNextRound) {
            self.note_stale_counts(&interest);
        } else {
            self.note_due_counts(&interest);
            drop(interest);
            self.announce(version);
        }
        version
    }

    /// Replaces messages by gaps if a link could not send them for `age`.
    pub(super) fn expire_send_queues(&self, age: Duration) {
        let now = self.clock.now();
        for peer in self.peers.all().iter() {
            let send_queue = peer.state.lock().send_queue.clone();
            if let Some(send_queue) = send_queue {
                send_queue.expire(now, age);
            }
        }
    }
}

impl RouterHandle {
    /// Passes all later changes to the observer. Only the first call has an effect.
    pub fn observe(&self, observer: Arc<dyn SubscriptionObserver>) {
        let _ = self.0.observer.set(observer);
    }

    /// Number of subscriptions to the topic itself on this node.
    pub fn local_subscriptions(&self, topic: &Topic) -> u64 {
        self.0.registry.subscribers(topic)
    }

    /// The topic of each subscription on this node. Visits all of them.
    pub fn subscribed_topics(&self) -> Vec<Topic> {
        let mut topics = Vec::new();
        self.0.each_mailbox(|it| topics.extend(it.subscriptions.lock().topics.iter().cloned()));
        topics
    }

    pub fn open_mailbox(&self, session: SessionId, copies: Copies) -> Arc<Mailbox> {
        let (id, limit) = (self.0.next_mailbox(), self.0.limits.get().mailbox);
        self.0.mailboxes.write().add(Mailbox::with_copies(id, session, limit, copies))
    }

    /// Removes a mailbox with few subscriptions, and ends them.
    pub fn close_mailbox(&self, mailbox: &Mailbox) {
        let Subscriptions { topics, patterns } = self.remove_mailbox(mailbox);
        self.end_subscriptions(mailbox, &topics.into_vec(), &patterns.into_vec());
    }

    /// Removes a mailbox. Returns its subscriptions, which the caller has to pass to
    /// `end_subscriptions`.
    pub fn remove_mailbox(&self, mailbox: &Mailbox) -> Subscriptions {
        self.0.mailboxes.write().remove(mailbox);
        if mailbox.is_member() {
            self.0.groups.remove_member(mailbox, false);
        }
        self.0.count_gaps(mailbox);
        std::mem::take(&mut *mailbox.subscriptions.lock())
    }

    /// Ends subscriptions of a removed mailbox.
    pub fn end_subscriptions(&self, mailbox: &Mailbox, topics: &[Topic], patterns: &[Pattern]) {
        if !topics.is_empty() || !patterns.is_empty() {
            let update =
                if mailbox.is_of_page() { CountUpdate::WithNextRound } else { CountUpdate::Later };
            self.0.end_subscriptions(mailbox, topics, patterns, update);
        }
    }

    /// Subscribes the mailbox to all new topics and patterns, then announces the interest. So each
    /// node that counts the subscription can also reach it. The messages wait in the mailbox until
    /// `activate` puts the answer before them. The `bool` of a name is `true` if it is new. `joins`
    /// are the new topics that have history.
    pub fn subscribe(
        &self,
        mailbox: &Arc<Mailbox>,
        topics: Vec<(Topic, bool)>,
        patterns: Vec<(Pattern, bool)>,
        mut joins: Vec<Join>,
    ) -> InactiveSubscriptions {
        for join in &mut joins {
            if join.since.is_none() && self.0.history.knows_all_starts() {
                join.position = self.0.registry.position(&join.topic);
            } else {
                join.number = Some(mailbox.begin_join(&join.topic, join.has()));
            }
        }
        let mut inactive = InactiveSubscriptions { joins, ..InactiveSubscriptions::default() };
        let new_topics = topics.iter().filter(|(_, is_new)| *is_new).map(|(topic, _)| topic);
        let new_patterns = patterns.iter().filter(|(_, is_new)| *is_new).map(|(one, _)| one);
        inactive.unanswered = Unanswered::new(
            new_topics.clone().cloned().collect(),
            new_patterns.clone().cloned().collect(),
        );
        mailbox.await_answer(&inactive.unanswered);
        if mailbox.is_member() {
            let (topics, patterns) =
                (Vec::from_iter(new_topics.cloned()), Vec::from_iter(new_patterns.cloned()));
            let version = self.0.groups.change_member(mailbox, &topics, &patterns, true);
            let topics = topics.into_iter().map(|topic| (topic, version)).collect();
            let patterns = patterns.into_iter().map(|pattern| (pattern, version)).collect();
            return InactiveSubscriptions { topics, patterns, version, ..inactive };
        }
        if !injected_bugs::is(InjectedBug::CountedTooEarly) {
            self.0.start_delivery(mailbox, new_topics, new_patterns);
        }
        // In the order of `topics`. They need no gap if a member confirms late.
        let mut joined = inactive.joins.iter().peekable();
        let mut interest = self.0.interest.lock();
        let before = interest.version();
        for (topic, is_new) in topics {
            if is_new {
                interest.add(Subject::Topic(topic.interest_hash()));
            }
            let since = interest.topic_since(&topic);
            inactive.version = inactive.version.max(since);
            let needs_gap = is_new && joined.next_if(|join| join.topic == topic).is_none();
            inactive.topics.extend(needs_gap.then_some((topic, since)));
        }
        for (pattern, is_new) in patterns {
            if is_new {
                interest.add(Subject::Pattern(pattern.clone()));
            }
            let since = interest.pattern_since(&pattern);
            inactive.version = inactive.version.max(since);
            inactive.patterns.extend(is_new.then_some((pattern, since)));
        }
        if mailbox.is_of_page() && !injected_bugs::is(InjectedBug::JoinBeforeSession) {
            // The next page of the tab must find the session, on any node.
            let since = interest.hash_since(session_hash(mailbox.session()));
            inactive.version = inactive.version.max(since.unwrap_or_default());
        }
        // A topic that a pattern covers needs no confirmation, but the peers count it.
        let to_send =
            if interest.version() > before { interest.version() } else { inactive.version };
        self.0.note_due_counts(&interest);
        drop(interest);
        let reads_history = self.0.add_to_round(&mut inactive.joins);
        if mailbox.is_of_page() {
            if reads_history || !self.0.has_woken_for(to_send) {
                self.0.wake_links_for_page(mailbox.session());
            }
        } else if reads_history {
            self.0.wake_links_soon();
        } else {
            self.0.announce(to_send);
        }
        inactive
    }

    /// Waits until every live member has confirmed, or until the confirm limit. It does not wait
    /// for members that missed an earlier limit.
    pub async fn confirmed(&self, version: u64) -> Confirmed {
        self.0.confirmed(version).await
    }

    /// Puts `answer` into the mailbox, before the first message for these subscriptions. `answer`
    /// has complete messages in the client's wire format. If members have not confirmed yet, the
    /// mailbox gets a possible gap when they do.
    pub fn activate(
        &self,
        mailbox: &Arc<Mailbox>,
        inactive: InactiveSubscriptions,
        confirmed: &Confirmed,
        answer: Bytes,
    ) {
        let unanswered = self.remember_missing(mailbox, inactive, confirmed);
        if !mailbox.is_member() {
            self.0.note_change(unanswered.topics(), true);
        }
        mailbox.answer(answer, &unanswered);
    }

    /// Like `activate`, but messages for these subscriptions wait until the result is passed to
    /// `Mailbox::release`.
    pub fn acknowledge(
        &self,
        mailbox: &Arc<Mailbox>,
        inactive: InactiveSubscriptions,
        confirmed: &Confirmed,
        answer: Bytes,
    ) -> Unanswered {
        let unanswered = self.remember_missing(mailbox, inactive, confirmed);
        // Without an answer, the caller ends the subscriptions.
        self.0.note_change(unanswered.topics(), !answer.is_empty());
        mailbox.push_event(answer);
        unanswered
    }

    /// Lets the mailbox get a possible gap when a member confirms late. The answer must come after
    /// this: a client that has the answer must not miss a gap.
    fn remember_missing(
        &self,
        mailbox: &Arc<Mailbox>,
        inactive: InactiveSubscriptions,
        confirmed: &Confirmed,
    ) -> Unanswered {
        let InactiveSubscriptions { topics, patterns, unanswered, .. } = inactive;
        if injected_bugs::is(InjectedBug::CountedTooEarly) {
            let subscriptions = mailbox.subscriptions.lock();
            let topics = topics.iter().map(|(topic, _)| topic);
            let patterns = patterns.iter().map(|(pattern, _)| pattern);
            self.0.start_delivery(
                mailbox,
                topics.filter(|one| subscriptions.topics.contains(one)),
                patterns.filter(|one| subscriptions.patterns.contains(one)),
            );
        }
        let missing = confirmed.missing.iter().chain(&confirmed.absent);
        let unconfirmed = Unconfirmed::of(mailbox, topics, patterns);
        for name in missing {
            let peer = self.0.peers.find_or_add(name);
            let due = peer.state.lock().remember(unconfirmed.clone());
            // A member that is down knows these topics already, so its next link continues them.
            if let Some(topics) = due.filter(|_| confirmed.missing.contains(name)) {
                mailbox.push_gap(peer.possible_gap(&topics));
            }
        }
        unanswered
    }

    /// Ends existing subscriptions. Nothing is delivered for them after this returns. Peers stop
    /// counting them when they have applied the returned version. No page waits for that.
    pub fn unsubscribe(&self, mailbox: &Mailbox, topics: &[Topic], patterns: &[Pattern]) -> u64 {
        let update =
            if mailbox.is_of_page() { CountUpdate::WithNextRound } else { CountUpdate::Now };
        self.0.end_subscriptions(mailbox, topics, patterns, update)
    }
}
