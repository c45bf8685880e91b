//! Reports about the state of the router.

use std::sync::Arc;

use waxwing_base::types::{Namespace, NodeName, Topic};
use waxwing_membership::Member;
use waxwing_pubsub::gap::GapCounts;
use waxwing_pubsub::mailbox::MailboxReport;
use waxwing_pubsub::usage::Meters;

use super::peer::{ActiveLink, PeerState};
use super::{GroupReport, GroupTotals, RouterHandle};

#[derive(Debug, Clone, Default)]
pub struct TopicReport {
    pub topic: String,
    /// The topic's name as bytes, which may not be UTF-8.
    pub name: Box<[u8]>,
    pub local_subscriptions: u64,
    /// Subscriptions of other members, as last announced.
    pub members: Vec<(NodeName, u64)>,
    /// Patterns of this node's subscribers that match the topic.
    pub patterns: Vec<String>,
    /// With their members in the cluster, and their messages on this node.
    pub groups: Vec<(Arc<str>, GroupReport)>,
}

/// Current values, and counters since the start.
#[derive(Debug, Clone, Copy, Default)]
pub struct RouterReport {
    pub topics: u64,
    pub subscriptions: u64,
    pub patterns: u64,
    pub published: u64,
    pub delivered: u64,
    /// The part of `delivered` that went to subscribers with a copy for each match.
    pub delivered_each_match: u64,
    pub delivered_to_web: u64,
    pub delivered_to_http: u64,
    /// Messages sent to peers, counted once for each peer.
    pub forwarded: u64,
    pub dropped: u64,
    /// Gaps put into mailboxes, by reason.
    pub gaps: GapCounts,
    pub mailboxes: u64,
    pub mailbox_bytes: u64,
    /// Mailboxes that are over half full.
    pub slow_mailboxes: u64,
    /// Bytes in the largest send queue, including those sent and not acknowledged.
    pub fullest_send_queue: u64,
    /// Messages for peers that were dropped because of their age or the queue's limit.
    pub dropped_for_links: u64,
    pub groups: GroupTotals,
}

/// Number of topics that `RouterHandle::topics` describes before it yields.
const TOPICS_AT_ONCE: usize = 250;

impl RouterHandle {
    pub fn meters(&self) -> &Meters {
        self.0.registry.meters()
    }

    /// Like `report`, but never visits mailboxes. Their values are up to a second old.
    pub fn recent_report(&self) -> RouterReport {
        let (mailboxes, gaps) = (self.0.mailboxes.read().len() as u64, *self.0.gaps.lock());
        let (mailbox_bytes, slow_mailboxes) = {
            let survey = self.0.survey.lock();
            (survey.bytes, survey.slow)
        };
        RouterReport { gaps, mailboxes, mailbox_bytes, slow_mailboxes, ..self.without_mailboxes() }
    }

    /// The number of subscriptions that match a topic, also by patterns. Counts this node, and what
    /// the linked peers have announced.
    pub fn matching_subscriptions(&self, topic: &Topic) -> u64 {
        let patterns = self.0.registry.patterns_of(topic);
        let by_pattern: u64 = patterns.iter().map(|(_, count)| count).sum();
        let peers = self.0.peers.all();
        let linked = peers.iter().filter(|peer| peer.is_linked());
        let announced: u64 = linked.map(|peer| peer.interest.read().subscriptions(topic)).sum();
        self.0.registry.subscribers(topic) + by_pattern + announced
    }
}

impl RouterHandle {
    /// Topics with local subscribers that come after `after`, sorted by name. Returns at most
    /// `limit`. Yields to other tasks.
    pub async fn topics(
        &self,
        namespace: &Namespace,
        prefix: &str,
        after: &[u8],
        limit: usize,
    ) -> Vec<TopicReport> {
        let mut reports = Vec::new();
        let mut of_members = self.0.groups.topics_of_members(namespace);
        of_members.retain(|it| it.name().starts_with(prefix.as_bytes()) && it.name() > after);
        of_members.sort_by(|a, b| a.name().cmp(b.name()));
        of_members.dedup();
        let mut after: Box<[u8]> = after.into();
        loop {
            let most = TOPICS_AT_ONCE.min(limit - reports.len());
            let mut topics = self.0.registry.topics(namespace, prefix.as_bytes(), &after, most);
            let next = of_members.partition_point(|it| *it.name() <= *after);
            topics.extend(of_members[next..].iter().take(most).cloned());
            topics.sort_by(|a, b| a.name().cmp(b.name()));
            topics.dedup();
            topics.truncate(most);
            reports.extend(topics.iter().map(|topic| self.describe_topic(topic)));
            match topics.last() {
                Some(last) if topics.len() == most && reports.len() < limit => {
                    after = last.name().into();
                }
                _ => return reports,
            }
            tokio::task::yield_now().await;
        }
    }

    /// Whether this node's link to the peer is up.
    pub fn is_linked(&self, peer: &NodeName) -> bool {
        self.0.peers.find(peer).is_some_and(|peer| peer.is_linked())
    }

    pub fn describe_topic(&self, topic: &Topic) -> TopicReport {
        let members = self.0.peers.all();
        let members = members.iter().filter(|peer| peer.may_receive()).map(|peer| {
            let interest = peer.interest.read();
            let in_groups: u64 = interest.members(topic).map(|it| u64::from(it.members)).sum();
            (peer.name.clone(), interest.subscriptions(topic) + in_groups)
        });
        let patterns = self.0.registry.patterns_of(topic);
        let (groups, local_members) = self.0.groups.reports_of(topic);
        TopicReport {
            groups,
            topic: topic.to_string(),
            name: topic.name().into(),
            local_subscriptions: self.0.registry.subscribers(topic)
                + local_members
                + patterns.iter().map(|(_, count)| count).sum::<u64>(),
            members: members.filter(|(_, subscriptions)| *subscriptions > 0).collect(),
            patterns: patterns
                .iter()
                .map(|(pattern, _)| String::from_utf8_lossy(&pattern.glob).into_owned())
                .collect(),
        }
    }

    /// On a node with many mailboxes, their values are up to a second old.
    pub fn report(&self) -> RouterReport {
        self.0.survey_few_mailboxes();
        self.recent_report()
    }

    fn without_mailboxes(&self) -> RouterReport {
        let (counts, groups) = (self.0.registry.counts(), self.0.groups.totals());
        RouterReport {
            groups,
            topics: counts.topics,
            subscriptions: counts.subscriptions + groups.topic_subscriptions,
            patterns: counts.patterns + groups.pattern_subscriptions,
            published: self.0.published.sums()[0],
            delivered: counts.delivered,
            delivered_each_match: counts.delivered_each_match,
            delivered_to_web: counts.delivered_to_web,
            delivered_to_http: counts.delivered_to_http,
            forwarded: self.0.peers.forwarded(),
            dropped: counts.dropped + groups.dropped,
            fullest_send_queue: self
                .send_queues(|_| true)
                .map(|one| one.bytes + one.unsettled)
                .max()
                .unwrap_or(0) as u64,
            dropped_for_links: self.dropped_for_links(),
            ..RouterReport::default()
        }
    }

    /// Bytes queued for links to live members.
    pub fn queued_for_links(&self) -> u64 {
        let members = self.0.membership.members();
        let live = |name: &NodeName| members.get(name).is_some_and(|one| one.state.is_live());
        self.send_queues(live).map(|one| one.bytes as u64).sum()
    }

    fn send_queues(&self, of: impl Fn(&NodeName) -> bool) -> impl Iterator<Item = MailboxReport> {
        let peers = self.0.peers.all();
        let of_these = peers.iter().filter(|peer| of(&peer.name));
        let send_queues: Vec<_> =
            of_these.filter_map(|peer| peer.state.lock().send_queue.clone()).collect();
        send_queues.into_iter().map(|send_queue| send_queue.report())
    }

    fn dropped_for_links(&self) -> u64 {
        let dropped = |peer: &Arc<PeerState>| {
            let state = peer.state.lock();
            state.dropped
                + state.send_queue.as_ref().map_or(0, |send_queue| send_queue.report().dropped)
        };
        self.0.peers.all().iter().map(dropped).sum()
    }

    /// Whether this node is linked in both directions with every live member, and both have applied
    /// each other's interest. `false` while a member that the seeds named is missing.
    pub fn connected_to_all(&self) -> bool {
        let members = self.0.membership.members();
        let connected = |member: &Member| {
            self.0.peers.find(&member.name).is_some_and(|peer| {
                let state = peer.state.lock();
                let is_up = |up: &Option<ActiveLink>| {
                    up.as_ref().is_some_and(|up| up.link.incarnation == member.incarnation)
                };
                is_up(&state.out)
                    && is_up(&state.inward)
                    && state.applied.is_some()
                    && peer.interest.read().version().is_some()
            })
        };
        self.0.membership.sees_expected() && members.live_peers().all(connected)
    }
}
