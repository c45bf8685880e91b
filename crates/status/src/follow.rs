//! Records when messages of a topic arrive, for an operator who follows the topic.
//!
//! A follower is a subscriber on this node. So it receives the messages of all nodes, and other
//! topics cost nothing. It keeps content only on a node of `waxwing dev`.
//!
//! Invariants:
//!
//! - A follower ends by itself after `FOLLOW`.
//! - It never slows publishers down: it takes its messages at once, and only counts those for which
//!   it has no room.
//! - Operators see the numbers of subscribers without followers, so `followers` is subtracted.

use std::collections::{HashMap, VecDeque};
use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use waxwing_base::types::{Namespace, SessionId, Time, Topic};
use waxwing_broker::{BrokerError, View};
use waxwing_pubsub::mailbox::{Closed, MailboxEntry};
use waxwing_pubsub::{Batch, Copies, GapReason, Mailbox};
use waxwing_router::{Confirmed, RouterHandle};
use waxwing_runtime::supervise::{Clock, Shutdown, Task};

use super::StatusHandle;
use super::why::facts::{MessageRow, TopicName};
use super::why::messages;

/// How long a topic is followed.
pub const FOLLOW: Duration = Duration::from_secs(300);
/// Topics that one node follows at the same time.
const TOPICS_MAX: usize = 20;
/// The same for a node that keeps content, because a developer opens topic after topic.
const TOPICS_WITH_CONTENT_MAX: usize = 200;
/// Limit for the content of one topic, in bytes. The latest batch stays even if it is larger.
const CONTENT_MAX: usize = 1 << 20;
/// Messages of a topic with a row. The earlier ones are only counted.
const ROWS_MAX: usize = 100;
/// Limit for messages that the follower has not taken yet, in bytes.
const WAITING_MAX: usize = 4 << 20;
/// Size of the messages that it takes at once.
const TAKE_BYTES: usize = 256 << 10;
/// The number of receivers is read again after this time.
const RECEIVERS_AGE: Duration = Duration::from_millis(100);
/// The session id of all followers. No client has it, because the ids of clients are hashes.
const FOLLOWER_SESSION: SessionId = SessionId([0; 16]);

/// The followed topics of this node. Clones share them.
#[derive(Debug, Clone, Default)]
pub(super) struct FollowedTopics(Arc<Mutex<HashMap<Topic, Record>>>);

#[derive(Debug)]
struct Record {
    /// Id of the follower's mailbox.
    follower: u64,
    until: Time,
    /// Each message with the time of its arrival, the latest first.
    messages: VecDeque<(Time, MessageRow)>,
    more: u64,
    /// The latest batches, the oldest first. `None` if the node keeps no content.
    content: Option<VecDeque<Arc<Batch>>>,
}

/// What was recorded of a topic.
#[derive(Debug, Clone, Default)]
pub(super) struct FollowedMessages {
    /// 0 if the topic is not followed.
    pub left: Duration,
    pub messages: Vec<MessageRow>,
    pub more: u64,
}

/// The messages of a followed topic, for a developer.
#[derive(Debug, Clone, Default)]
pub struct FollowedContent {
    /// Changes when the recording begins again. Messages may then be missing.
    pub follower: String,
    /// The latest batches, the oldest first.
    pub batches: Vec<Arc<Batch>>,
    /// The number of this follower's messages that are not in `batches`.
    pub more: u64,
}

impl StatusHandle {
    /// Records the messages of a topic for `FOLLOW` from now on. An empty namespace is that of the
    /// view, or `default`. The operator needs no right to subscribe, because operators get no
    /// content.
    pub fn follow(&self, topic: &TopicName, view: &View) -> Result<(), BrokerError> {
        let deps = &self.shared.deps;
        let namespace = match &topic.namespace[..] {
            "" => view.namespace().cloned().unwrap_or_default(),
            name => Namespace::parse(name).map_err(|bad| BrokerError::Invalid(bad.to_string()))?,
        };
        if !view.includes(&namespace) {
            return Err(BrokerError::OtherNamespace);
        }
        let topic =
            deps.router.hasher().topic(&namespace, &topic.topic, deps.limits.get().topic)?;
        self.follow_topic(topic)
    }

    pub(super) fn follow_topic(&self, topic: Topic) -> Result<(), BrokerError> {
        let deps = &self.shared.deps;
        let keeps_content = deps.node.development_token.is_some();
        let follower =
            self.shared.followed.begin(&deps.router, deps.clock, topic, keeps_content)?;
        if let Some(follower) = follower {
            let shutdown = deps.supervisor.shutdown().clone();
            deps.supervisor.spawn(Task::TopicFollower, follower.run(shutdown));
        }
        Ok(())
    }

    pub(super) fn followed(&self, topic: &Topic) -> FollowedMessages {
        self.shared.followed.read(topic, self.shared.deps.clock.now())
    }

    /// How many subscriptions of this node to the topic belong to followers: 0 or 1.
    pub(super) fn followers(&self, topic: &Topic) -> u64 {
        u64::from(self.shared.followed.until(topic).is_some())
    }
}

impl FollowedTopics {
    /// Returns the follower of a new topic, which must run. If the topic has one, its time is
    /// extended.
    fn begin(
        &self,
        router: &RouterHandle,
        clock: Clock,
        topic: Topic,
        keeps_content: bool,
    ) -> Result<Option<Follower>, BrokerError> {
        let until = clock.now() + FOLLOW;
        let mut records = self.0.lock();
        if let Some(record) = records.get_mut(&topic) {
            record.until = record.until.max(until);
            return Ok(None);
        }
        let most = if keeps_content { TOPICS_WITH_CONTENT_MAX } else { TOPICS_MAX };
        if records.len() >= most {
            let what = format!(
                "this node already follows {most} topics, the maximum; try again in 5 minutes"
            );
            return Err(BrokerError::Invalid(what));
        }
        let mailbox = subscribe(router, &topic);
        let follower = mailbox.id();
        let content = keeps_content.then(VecDeque::new);
        let record = Record { follower, until, messages: VecDeque::new(), more: 0, content };
        records.insert(topic.clone(), record);
        let (followed, router) = (self.clone(), router.clone());
        Ok(Some(Follower { followed, router, clock, topic, mailbox, receivers: None }))
    }

    fn until(&self, topic: &Topic) -> Option<Time> {
        self.0.lock().get(topic).map(|record| record.until)
    }

    fn read(&self, topic: &Topic, now: Time) -> FollowedMessages {
        let records = self.0.lock();
        let Some(record) = records.get(topic) else { return FollowedMessages::default() };
        let row = |(at, row): &(Time, MessageRow)| MessageRow {
            ago_s: now.since(*at).as_secs_f64(),
            ..row.clone()
        };
        FollowedMessages {
            left: record.until.since(now),
            messages: record.messages.iter().map(row).collect(),
            more: record.more,
        }
    }

    pub(super) fn content(&self, topic: &Topic) -> FollowedContent {
        let records = self.0.lock();
        let Some(record) = records.get(topic) else { return FollowedContent::default() };
        let batches = Vec::from_iter(record.content.iter().flatten().cloned());
        let kept: u64 = batches.iter().map(|batch| u64::from(batch.count())).sum();
        let more = (record.more + record.messages.len() as u64).saturating_sub(kept);
        FollowedContent { follower: record.follower.to_string(), batches, more }
    }

    /// The time until the follower ends. `None` if it has to end now.
    fn left(&self, topic: &Topic, now: Time) -> Option<Duration> {
        let mut records = self.0.lock();
        let left = records.get(topic)?.until.since(now);
        if left.is_zero() {
            records.remove(topic);
            return None;
        }
        Some(left)
    }
}

/// Subscribes to new messages only, even if the topic has history.
fn subscribe(router: &RouterHandle, topic: &Topic) -> Arc<Mailbox> {
    let mailbox = router.open_mailbox(FOLLOWER_SESSION, Copies::OneWithin(WAITING_MAX));
    let mut held = mailbox.subscriptions.lock();
    held.topics.insert(topic.clone());
    let topics = vec![(topic.clone(), true)];
    let pending = router.subscribe(&mailbox, topics, Vec::new(), Vec::new());
    drop(held);
    // A follower needs no confirmation from other nodes, and no gap reports.
    let confirmed = Confirmed { confirmed: 1, members: 1, missing: Vec::new(), absent: Vec::new() };
    router.activate(&mailbox, pending, &confirmed, Bytes::new());
    mailbox
}

/// The subscriber of a followed topic. Dropping it ends the subscription.
#[derive(Debug)]
struct Follower {
    followed: FollowedTopics,
    router: RouterHandle,
    clock: Clock,
    topic: Topic,
    mailbox: Arc<Mailbox>,
    /// The number of subscriptions to the topic, and when it was read.
    receivers: Option<(u64, Time)>,
}

impl Drop for Follower {
    fn drop(&mut self) {
        self.router.close_mailbox(&self.mailbox);
        // The topic can have a new follower already.
        let follower = self.mailbox.id();
        self.followed.0.lock().retain(|_, record| record.follower != follower);
    }
}

impl Follower {
    async fn run(mut self, shutdown: Shutdown) {
        while let Some(left) = self.followed.left(&self.topic, self.clock.now()) {
            tokio::select! {
                () = shutdown.cancelled() => return,
                () = tokio::time::sleep(left) => {}
                taken = take(&self.mailbox) => match taken {
                    Ok(entries) => self.record(&entries),
                    Err(_) => return,
                },
            }
        }
    }

    fn record(&mut self, entries: &[MailboxEntry]) {
        let now = self.clock.now();
        let receivers = Some(self.count_receivers(now));
        let (mut rows, mut more) = (Vec::new(), 0);
        for entry in entries.iter().rev() {
            match entry {
                MailboxEntry::Batch(batch) => {
                    let of_batch = messages::rows(batch, ROWS_MAX - rows.len());
                    more += u64::from(batch.count()).saturating_sub(of_batch.len() as u64);
                    rows.extend(of_batch.into_iter().map(|row| MessageRow { receivers, ..row }));
                }
                // Messages for which the mailbox had no room.
                MailboxEntry::Gap(gap) if gap.reason == GapReason::SlowSubscriber => {
                    more += gap.missing.unwrap_or(0);
                }
                _ => {}
            }
        }
        let mut records = self.followed.0.lock();
        let Some(record) = records.get_mut(&self.topic) else { return };
        rows.into_iter().rev().for_each(|row| record.messages.push_front((now, row)));
        let kept = record.messages.len().min(ROWS_MAX);
        record.more += more + (record.messages.len() - kept) as u64;
        record.messages.truncate(kept);
        if let Some(content) = &mut record.content {
            keep_content(content, entries);
        }
    }

    /// The number of subscriptions to the topic, without this one.
    fn count_receivers(&mut self, now: Time) -> u64 {
        match self.receivers {
            Some((receivers, at)) if now.since(at) < RECEIVERS_AGE => receivers,
            _ => {
                let receivers = self.router.matching_subscriptions(&self.topic).saturating_sub(1);
                self.receivers = Some((receivers, now));
                receivers
            }
        }
    }
}

/// Adds the batches of `entries`, and drops the oldest ones that are over a limit.
fn keep_content(content: &mut VecDeque<Arc<Batch>>, entries: &[MailboxEntry]) {
    content.extend(entries.iter().filter_map(|entry| match entry {
        MailboxEntry::Batch(batch) if batch.count() > 0 => Some(batch.clone()),
        _ => None,
    }));
    let (mut messages, mut bytes) = (0, 0);
    let fitting = content.iter().rev().take_while(|batch| {
        messages += batch.count() as usize;
        bytes += batch.cost();
        messages <= ROWS_MAX && bytes <= CONTENT_MAX
    });
    let kept = fitting.count().max(1);
    content.drain(..content.len().saturating_sub(kept));
}

/// Waits for entries of the mailbox.
async fn take(mailbox: &Mailbox) -> Result<Vec<MailboxEntry>, Closed> {
    let mut entries = Vec::new();
    let mut push = |entry: MailboxEntry| entries.push(entry);
    poll_fn(|cx| mailbox.poll_entries(cx, TAKE_BYTES, &mut push)).await?;
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use tokio::net::UdpSocket;
    use waxwing_config::Config;
    use waxwing_config::limits::LimitsHandle;
    use waxwing_membership::{Addresses, Membership, MembershipConfig};
    use waxwing_pubsub::MessagesBuilder;
    use waxwing_router::{Confirm, DeliveryScope, Publish, Router, RouterConfig};
    use waxwing_runtime::supervise::Supervisor;

    use super::*;

    async fn start_router(supervisor: &Supervisor, clock: Clock) -> RouterHandle {
        let config = Config::for_test("a");
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let peer = socket.local_addr().unwrap().to_string();
        let addresses = Addresses { grpc: peer.clone(), peer, ..Addresses::default() };
        let membership = MembershipConfig::new(&config, addresses, None);
        let membership = Membership::start(membership, socket, supervisor, clock).await.unwrap();
        let config = RouterConfig { cluster: config.cluster.name, name: config.node.name };
        Router::start(config, membership.handle(), LimitsHandle::default(), supervisor, clock)
    }

    fn topic(router: &RouterHandle, name: &str) -> Topic {
        router.hasher().topic(&Namespace::default(), name, 100).unwrap()
    }

    #[tokio::test]
    async fn follower_records_messages_and_leaves_nothing_behind() {
        let (supervisor, clock) = (Supervisor::new(Shutdown::new()), Clock::new());
        let router = start_router(&supervisor, clock).await;
        tokio::time::pause();
        let (followed, topic) = (FollowedTopics::default(), topic(&router, "room"));
        let begin = || followed.begin(&router, clock, topic.clone(), true);
        let follower = begin().unwrap().expect("the topic is not followed");
        let run = follower.run(supervisor.shutdown().clone());
        let running = supervisor.spawn(Task::TopicFollower, run);
        for _ in 0..ROWS_MAX + 5 {
            let mut messages = MessagesBuilder::default();
            messages.push(b"{}", "typing", []);
            let publish = Publish {
                topic: topic.clone(),
                messages: messages.finish(),
                exclude: None,
                reach: DeliveryScope::Cluster,
                confirm: Confirm::None,
                history: None,
            };
            router.publish(publish, clock.now()).await.unwrap();
        }
        let recording = async {
            while followed.read(&topic, clock.now()).more < 5 {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(FOLLOW / 2, recording).await.expect("all messages are recorded");
        let FollowedMessages { messages, more, .. } = followed.read(&topic, clock.now());
        assert_eq!((messages.len(), more), (ROWS_MAX, 5));
        assert_eq!(followed.content(&topic).batches.len(), ROWS_MAX);
        let last = &messages[0];
        assert_eq!((&*last.event, last.bytes, last.receivers), ("typing", 2, Some(0)));

        tokio::time::advance(FOLLOW / 2).await;
        assert!(begin().unwrap().is_none(), "the topic has two followers");
        let extended = clock.now() + FOLLOW;
        tokio::time::timeout(2 * FOLLOW, running.ended()).await.expect("the follower ends");
        assert!(clock.now() >= extended);
        assert_eq!(followed.until(&topic), None);
        assert_eq!(router.describe_topic(&topic).local_subscriptions, 0);
        supervisor.shutdown().cancel();
    }

    #[tokio::test]
    async fn number_of_followed_topics_is_limited() {
        let (supervisor, clock) = (Supervisor::new(Shutdown::new()), Clock::new());
        let router = start_router(&supervisor, clock).await;
        let followed = FollowedTopics::default();
        let begin = |number: usize| {
            let topic = topic(&router, &format!("room:{number}"));
            followed.begin(&router, clock, topic, false)
        };
        let mut followers: Vec<_> = (0..TOPICS_MAX).map(|number| begin(number).unwrap()).collect();
        assert!(matches!(begin(TOPICS_MAX), Err(BrokerError::Invalid(_))));
        followers.pop();
        assert!(begin(TOPICS_MAX).unwrap().is_some());
        supervisor.shutdown().cancel();
    }
}
