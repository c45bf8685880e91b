//! Reports about the state of the router.

use std::cmp::Reverse;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use waxwing_base::types::{Namespace, NodeName, SessionId, Topic};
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

/// The latest result of `RouterHandle::report`, which visits all mailboxes.
#[derive(Debug, Default)]
pub(super) struct LatestReport {
    report: RouterReport,
    slow: Arc<[SlowMailbox]>,
}

/// A mailbox that was over half full.
#[derive(Debug, Clone)]
pub struct SlowMailbox {
    pub session: SessionId,
    pub mailbox: MailboxReport,
}

/// The maximum length of `RouterHandle::slow_mailboxes`. It is larger than what operators see, so
/// that a namespace with many slow clients seldom hides those of others.
const SLOW_MAX: usize = 100;

/// Number of topics that `RouterHandle::topics` describes before it yields.
const TOPICS_AT_ONCE: usize = 250;

/// Selects the fullest mailboxes.
#[derive(Debug, Default)]
struct FullestMailboxes(Vec<SlowMailbox>);

impl FullestMailboxes {
    fn add(&mut self, slow: SlowMailbox) {
        self.0.push(slow);
        if self.0.len() >= 2 * SLOW_MAX {
            self.shorten();
        }
    }

    fn shorten(&mut self) {
        self.0.sort_by_key(|slow| Reverse(slow.mailbox.bytes));
        self.0.truncate(SLOW_MAX);
    }

    fn finish(mut self) -> Arc<[SlowMailbox]> {
        self.shorten();
        self.0.into()
    }
}

/// Reports that visit no mailboxes. They use the last result of `report`, which the session reaper
/// calls every second.
impl RouterHandle {
    pub fn meters(&self) -> &Meters {
        self.0.registry.meters()
    }

    /// Like `report`, but values of mailboxes are up to a second old.
    pub fn recent_report(&self) -> RouterReport {
        let latest = self.0.latest_report.lock().report;
        RouterReport {
            gaps: latest.gaps,
            mailboxes: latest.mailboxes,
            mailbox_bytes: latest.mailbox_bytes,
            slow_mailboxes: latest.slow_mailboxes,
            ..self.without_mailboxes()
        }
    }

    /// The fullest mailboxes of the last visit, the fullest first.
    pub fn slow_mailboxes(&self) -> Arc<[SlowMailbox]> {
        self.0.latest_report.lock().slow.clone()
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

    /// Visits all mailboxes.
    pub fn report(&self) -> RouterReport {
        let mut report = self.without_mailboxes();
        report.gaps = *self.0.gaps_of_closed.lock();
        let mut slow = FullestMailboxes::default();
        for one in self.0.mailboxes.read().iter() {
            let mailbox = one.report();
            report.mailboxes += 1;
            report.mailbox_bytes += mailbox.bytes as u64;
            if mailbox.bytes > mailbox.limit / 2 {
                report.slow_mailboxes += 1;
                slow.add(SlowMailbox { session: one.session(), mailbox });
            }
            report.gaps.iter_mut().zip(mailbox.gaps).for_each(|(sum, gaps)| *sum += gaps);
        }
        *self.0.latest_report.lock() = LatestReport { report, slow: slow.finish() };
        report
    }

    fn without_mailboxes(&self) -> RouterReport {
        let (counts, groups) = (self.0.registry.counts(), self.0.groups.totals());
        RouterReport {
            groups,
            topics: counts.topics,
            subscriptions: counts.subscriptions + groups.topic_subscriptions,
            patterns: counts.patterns + groups.pattern_subscriptions,
            published: self.0.published.load(Ordering::Relaxed),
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

#[cfg(test)]
mod tests {
    use waxwing_base::types::SessionId;
    use waxwing_pubsub::mailbox::MailboxReport;

    use super::{FullestMailboxes, SLOW_MAX, SlowMailbox};

    #[test]
    fn fullest_mailboxes_stay() {
        let count = 5 * SLOW_MAX + 7;
        let mut fullest = FullestMailboxes::default();
        for at in 0..count {
            // Each size once, in no order.
            let mailbox = MailboxReport { bytes: at * 211 % count, ..MailboxReport::default() };
            fullest.add(SlowMailbox { session: SessionId([0; 16]), mailbox });
            assert!(fullest.0.len() < 2 * SLOW_MAX);
        }
        let bytes: Vec<_> = fullest.finish().iter().map(|slow| slow.mailbox.bytes).collect();
        assert_eq!(bytes, (count - SLOW_MAX..count).rev().collect::<Vec<_>>());
    }
}
