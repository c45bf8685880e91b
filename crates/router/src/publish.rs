//! Publishes messages: numbers them, delivers them to local mailboxes and to links, and waits for
//! confirmations if requested.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use smallvec::SmallVec;
use tokio::sync::oneshot;
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::{NodeName, SessionId, Time, Topic};
use waxwing_pubsub::batch::Head;
use waxwing_pubsub::history::Start;
use waxwing_pubsub::mailbox::PushOutcome;
use waxwing_pubsub::once::{KeyUse, SeenKey};
use waxwing_pubsub::registry::{KeptPublish, Targets};
use waxwing_pubsub::{Batch, Mailbox, Messages};
use waxwing_runtime::supervise::{Task, boxed};

use super::groups::{ForGroups, Served};
use super::link_credit::{Checkpoint, at_distance, work_of};
use super::peer::PeerState;
use super::pending_requests::{Answer, PendingRequest, find};
use super::repeats::KeyGuard;
use super::{Router, RouterHandle, busy_topics, codec};

/// Messages that one publisher sends to one topic at once.
#[derive(Debug, Clone)]
pub struct Publish {
    pub topic: Topic,
    pub messages: Messages,
    /// Subscriptions of this session get nothing, wherever the session is attached.
    pub exclude: Option<SessionId>,
    pub reach: DeliveryScope,
    pub confirm: Confirm,
    /// From `RouterHandle::kept`. Messages for one node only are not kept.
    pub history: Option<KeptPublish>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum DeliveryScope {
    #[default]
    Cluster,
    /// Like `Cluster`, for messages that other instances receive anyway. Their key stays as it is.
    Instance(Served),
    /// Only this node's subscribers.
    Here,
    /// Only the subscribers of one other node.
    Node(NodeName),
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Confirm {
    #[default]
    None,
    Node,
    Cluster,
}

/// The result of a publish. Message `i` has the number `first + i`.
#[derive(Debug, Default)]
pub struct Published {
    /// Can be that of another node if the publish is repeated.
    pub start: Start,
    pub first: u64,
    /// Members that put the messages into mailboxes, including this node.
    pub members: u32,
    /// With `Confirm::Cluster`, the subscriptions that received the messages. Otherwise, this
    /// node's subscriptions and the last announced counts of the peers that the messages were sent
    /// to.
    pub subscriptions: u64,
    /// Interested members without an answer, either in time or because none was requested. A topic
    /// with history needs the answers of all members. A member that is down counts only if the
    /// messages wait for it in a queue.
    pub unknown: u32,
    /// With `Confirm::Cluster`, one entry for this node, then one for each other live member.
    pub trace: Vec<MemberTrace>,
    /// Nodes that keep the messages for later readers. 0 for a topic without history.
    pub copies: u32,
    /// The store has the messages, and so has a second node if there is one. Only with
    /// `Confirm::Cluster`.
    pub is_stored: bool,
    /// This node knew the key of the publish.
    pub is_repeated: bool,
    pub local_subscriptions: u64,
    /// A receiver that is over half full and still drains. The publishing session should await
    /// `pace` once for each socket read.
    pub slow: Option<Arc<Mailbox>>,
}

impl Published {
    /// The id of message `i`, with 26 characters.
    pub fn id(&self, i: u64) -> String {
        String::from_utf8(self.start.id(self.first + i).into()).unwrap_or_default()
    }

    /// Whether the subscribers should write before the publisher of `count` messages continues.
    /// That is faster for them, and slows a busy publisher down. On a busy node, one message for a
    /// few subscribers is not worth the publisher's second turn.
    pub fn should_yield(&self, count: usize) -> bool {
        let is_small = count == 1 && self.local_subscriptions < COSTLY_MAILBOXES;
        self.local_subscriptions > 0
            && (!is_small
                || waxwing_scheduler::has_woken_few()
                || waxwing_scheduler::is_turn_over())
    }
}

#[derive(Debug, Clone)]
pub struct MemberTrace {
    pub node: NodeName,
    pub interested: bool,
    pub subscriptions: u64,
    /// `None` if no answer was requested, or if none arrived in time.
    pub took: Option<Duration>,
}

#[derive(Debug, Clone, thiserror::Error, PartialEq, Eq)]
pub enum PublishError {
    /// Nothing was delivered.
    #[error("no member is called {0}")]
    UnknownNode(NodeName),
    /// Nothing was delivered.
    #[error("{0} is not reachable")]
    NotConnected(NodeName),
}

/// Payloads are copied if their buffer is larger than twice their size plus this many bytes.
const SLACK_BYTES: usize = 4 * 1024;

/// A batch for fewer mailboxes costs little, so the router doesn't consult the scheduler about it.
pub(super) const COSTLY_MAILBOXES: u64 = 16;

/// Peers with interest, and the send queues of those that have one. Both are sorted by name.
type InterestedPeers = (SmallVec<InterestedPeer, 8>, SmallVec<Arc<Mailbox>, 8>);

/// A publish that has its place in the order of every receiver. Later publishes come after it,
/// whether its confirmation is awaited or not.
#[derive(Debug)]
pub struct EnqueuedPublish {
    router: Arc<Router>,
    published: Published,
    pending: Option<Box<PendingConfirmation>>,
}

/// A request to members for the number of subscriptions that received the messages.
#[derive(Debug)]
struct PendingConfirmation {
    interested_peers: SmallVec<InterestedPeer, 8>,
    answers: Answers,
    since: Time,
    /// Number of the last message, if the topic has history.
    kept: Option<u64>,
    /// The setting `store` of the topic.
    store: bool,
}

/// Where the answers of the members come from.
#[derive(Debug)]
enum Answers {
    None,
    /// A request, and the members that have received it.
    Requested(PendingRequest<u64>, Vec<NodeName>),
    /// The task of a checkpoint passes them on.
    Forwarded(oneshot::Receiver<SmallVec<Answer<u64>, 8>>),
}

impl EnqueuedPublish {
    /// Takes `Published::slow`, which is already known.
    pub fn take_slow(&mut self) -> Option<Arc<Mailbox>> {
        self.published.slow.take()
    }

    /// With `Confirm::Cluster`, waits until all interested members have answered, or until the
    /// confirm limit. If the topic has history, also waits until a second node has the messages,
    /// for 1 s at most, and until all peers know their stamp. Otherwise returns at once.
    pub async fn confirmed(self) -> Published {
        let Self { router, published, pending } = self;
        match pending {
            None => published,
            Some(pending) => pending.wait(&router, published).await,
        }
    }

    /// Like `confirmed`, but waits for the copy of kept messages for as long as another node can
    /// make one.
    pub async fn copied(self) {
        let (router, kept) = (self.router.clone(), self.pending.as_ref().and_then(|it| it.kept));
        self.confirmed().await;
        if let Some(last) = kept {
            router.registry.history().acks.acknowledged(last).await;
        }
    }
}

impl PendingConfirmation {
    /// Boxed, because each publish copies its future several times.
    fn wait(
        self: Box<Self>,
        router: &Router,
        mut published: Published,
    ) -> BoxFuture<'_, Published> {
        Box::pin(async move {
            let Self { interested_peers, answers, since, kept, store } = *self;
            let answers = async {
                match answers {
                    Answers::None => SmallVec::new(),
                    Answers::Requested(request, recipients) => {
                        request.answers(&recipients, router.confirm_limit()).await
                    }
                    Answers::Forwarded(answers) => answers.await.unwrap_or_default(),
                }
            };
            let (answers, without_stamp) = match kept {
                None => (answers.await, 0),
                Some(last) => {
                    let confirmed = router.history.confirm(last, store, since);
                    let (answers, (is_copied, is_stored), without_stamp) =
                        tokio::join!(answers, confirmed, router.spread_stamp());
                    published.is_stored = is_stored;
                    published.copies += u32::from(is_copied);
                    (answers, without_stamp)
                }
            };
            router.count_answers(&mut published, &interested_peers, &answers, since);
            // The order needs the stamp on each peer, even on one that needs no message.
            published.unknown = published.unknown.max(without_stamp);
            published
        })
    }
}

/// A peer with interest in the topic.
#[derive(Debug)]
struct InterestedPeer {
    peer: Arc<PeerState>,
    announced: u64,
    /// The messages are queued for the peer, which gets them when it is linked.
    is_queued: bool,
    /// The peer can answer.
    linked: bool,
}

impl InterestedPeer {
    /// Whether the messages may have reached the peer, or may reach it later. `false` if the peer
    /// is dead.
    fn is_expected(&self) -> bool {
        self.linked || self.peer.may_receive() || self.is_queued && self.peer.is_silent()
    }
}

impl Router {
    fn interested_peers(
        &self,
        topic: &Topic,
        reach: &DeliveryScope,
    ) -> Result<InterestedPeers, PublishError> {
        let mut interested_peers = SmallVec::new();
        let mut send_queues = SmallVec::new();
        match reach {
            DeliveryScope::Here => {}
            DeliveryScope::Cluster | DeliveryScope::Instance(_) => {
                return Ok(self.all_interested_peers(topic));
            }
            DeliveryScope::Node(name) => {
                let peer =
                    self.peers.find(name).ok_or_else(|| PublishError::UnknownNode(name.clone()))?;
                let send_queue = peer.send_queue.read().clone();
                let send_queue = send_queue
                    .filter(|_| peer.is_linked())
                    .ok_or_else(|| PublishError::NotConnected(name.clone()))?;
                let announced = peer.interest.read().subscriptions(topic);
                interested_peers.push(InterestedPeer {
                    peer,
                    announced,
                    is_queued: true,
                    linked: true,
                });
                send_queues.push(send_queue);
            }
        }
        Ok((interested_peers, send_queues))
    }

    fn all_interested_peers(&self, topic: &Topic) -> InterestedPeers {
        let mut interested_peers = SmallVec::new();
        let mut send_queues = SmallVec::new();
        let peers = self.peers.read();
        if peers.is_empty() {
            return (interested_peers, send_queues);
        }
        let found = self.peers.topics.find(topic.interest_hash());
        for peer in peers.iter().filter(|peer| found.may_match(peer.number)) {
            // The lock also puts the publish after the barrier of the interest that it has found.
            let announced = peer.interest.read().subscriptions_in(&found, topic);
            if announced == 0 {
                continue;
            }
            let send_queue = peer.send_queue.read().clone();
            let linked = peer.is_linked();
            let is_queued = send_queue.is_some();
            interested_peers.push(InterestedPeer {
                peer: peer.clone(),
                announced,
                is_queued,
                linked,
            });
            send_queues.extend(send_queue);
        }
        (interested_peers, send_queues)
    }

    /// The steps that only a key or another instance requires. Fails if the publish is unnecessary.
    /// Boxed, because each publish copies its future several times.
    fn prepare<'a>(
        &'a self,
        publish: &'a mut Publish,
    ) -> BoxFuture<'a, Result<Option<Box<KeyGuard>>, SeenKey>> {
        Box::pin(async move {
            let Publish { topic, messages, reach, .. } = &mut *publish;
            if !matches!(reach, DeliveryScope::Instance(_)) {
                messages.once = messages.once.map(|key| key.scoped(topic, messages.sender()));
            }
            let keep = publish.history.as_ref().map(|kept| kept.keep);
            if publish.confirm == Confirm::Cluster && keep.is_some_and(|keep| keep.store) {
                self.history.follow_other_instances().await;
            }
            let guard = self.lock_key(publish).await;
            if let Some(guard) = &guard
                && let Some(seen) = self.first_use(guard, publish).await
            {
                return Err(seen);
            }
            if publish.reach == DeliveryScope::Cluster {
                let served = || self.groups.names_of(&publish.topic);
                self.history.relay(
                    &publish.topic,
                    &publish.messages,
                    publish.exclude,
                    keep,
                    served,
                );
            }
            Ok(guard.map(Box::new))
        })
    }

    /// Answers a repeated publish for its first batch, which may still wait for its confirmation.
    fn repeated(self: &Arc<Self>, publish: &Publish, seen: &SeenKey) -> EnqueuedPublish {
        let (KeyUse { start, first, .. }, is_kept) = (seen.used, publish.history.is_some());
        let store = publish.history.as_ref().is_some_and(|kept| kept.keep.store);
        let is_safe = seen.durability.covers(first, store);
        let (copies, is_stored) =
            (is_kept.into(), store && is_safe && seen.durability.stored.is_some());
        let published = Published {
            start,
            first,
            copies,
            is_stored,
            is_repeated: true,
            ..Published::default()
        };
        let pending =
            (publish.confirm == Confirm::Cluster && start == self.origin.start()).then(|| {
                Box::new(PendingConfirmation {
                    interested_peers: SmallVec::new(),
                    answers: Answers::None,
                    since: self.clock.now(),
                    kept: is_kept.then_some(first),
                    store,
                })
            });
        EnqueuedPublish { router: self.clone(), published, pending }
    }

    /// A task of `enqueue_in_own_task` passes `has_begun`, which is set with the first push.
    pub(super) async fn enqueue(
        self: &Arc<Self>,
        mut publish: Publish,
        mut now: Time,
        has_begun: Option<&AtomicBool>,
    ) -> Result<EnqueuedPublish, PublishError> {
        if has_begun.is_none() && self.registry.is_large(&publish.topic) {
            return self.enqueue_in_own_task(publish, now).await;
        }
        let mut guard = None;
        if publish.messages.once.is_some() || self.history.has_other_instances() {
            match self.prepare(&mut publish).await {
                Ok(taken) => (guard, now) = (taken, self.clock.now()),
                Err(seen) => return Ok(self.repeated(&publish, &seen)),
            }
        }
        let Publish { topic, messages, exclude, mut reach, confirm, history } = publish;
        let mut served = Served::None;
        if let DeliveryScope::Instance(by_other) = reach {
            (served, reach) = (by_other, DeliveryScope::Cluster);
        }
        let history = history.filter(|_| reach == DeliveryScope::Cluster);
        // A store with each publish would move the cache line between the cores.
        if reach == DeliveryScope::Cluster && !self.has_published() {
            self.has_published.store(true, Ordering::Release);
        }
        if matches!(&reach, DeliveryScope::Node(name) if *name == self.config.name) {
            reach = DeliveryScope::Here;
        }
        // With history, the peers are chosen once the message has its number.
        let is_too_early = injected_bugs::is(InjectedBug::ReceiversBeforeNumber);
        let (mut interested_peers, mut send_queues) = match &history {
            Some(_) if !is_too_early => InterestedPeers::default(),
            _ => self.interested_peers(&topic, &reach)?,
        };
        let most_announced = |peers: &[InterestedPeer]| peers.iter().map(|one| one.announced).max();
        let subscribers = match &history {
            _ if reach != DeliveryScope::Cluster => None,
            Some(_) => most_announced(&self.all_interested_peers(&topic).0),
            None => most_announced(&interested_peers),
        };
        let mut checkpoint = None;
        if let Some(work) = subscribers.and_then(|it| work_of(it, messages.payload_bytes())) {
            let work = at_distance(work, self.membership.distance());
            // Boxed, because each publish copies its future several times.
            checkpoint = Box::pin(self.link_credit.take(&topic.namespace().tenant(), work)).await;
            // Other peers may have subscribed meanwhile.
            now = self.clock.now();
            if history.is_none() {
                (interested_peers, send_queues) = self.all_interested_peers(&topic);
            }
        }
        let is_confirmed = confirm == Confirm::Cluster
            && (history.is_some()
                || interested_peers.iter().any(|one| one.is_queued && one.linked));
        let request =
            (is_confirmed || checkpoint.is_some()).then(|| self.requests.deliveries.issue());
        if is_too_early && history.is_some() {
            // Other tasks can subscribe here.
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        // RESP2 subscribers receive the RESP form as it is, and `Batch::local` counts its full
        // size.
        let wastes_memory = messages.resp_form().is_none()
            && messages.buffer().len() > 2 * messages.payload_bytes() + SLACK_BYTES;
        // The log must not keep the buffer of a connection in memory.
        let messages =
            if wastes_memory || history.is_some() { messages.copied() } else { messages };
        let number = request.as_ref().map_or(0, |request| request.number);
        let count = u32::try_from(messages.len()).unwrap_or(u32::MAX);
        let origin = self.origin.clone();
        let time_ms = self.history.ms_at(now);
        let is_local = !matches!(reach, DeliveryScope::Node(_));
        let has_client_key = messages.once.is_some_and(|key| !key.is_of_outbox());
        self.registry.meters().of(topic.namespace()).count_published(&messages);
        let has_group = self.groups.has_groups()
            && reach == DeliveryScope::Cluster
            && self.groups.has_group_for(&topic);
        let for_groups = has_group
            .then(|| Box::new(ForGroups { messages: messages.clone(), served, deadline: None }));
        let make = |first| {
            has_begun.inspect(|it| it.store(true, Ordering::Relaxed));
            let topic = topic.clone();
            let head = Head { topic, first, count, time_ms, exclude, ticket: number };
            Batch::local(head, messages, origin)
        };
        let is_kept = history.is_some();
        let store = history.as_ref().is_some_and(|kept| kept.keep.store);
        let (first, delivery) = match history {
            None => {
                let targets = Targets { local: is_local, send_queues: &send_queues };
                self.registry.publish(&topic, count, now, targets, make).await
            }
            Some(kept) => {
                let is_for_all = has_client_key && kept.keep.latest;
                let choose = || {
                    self.history.on_appended(!self.peers.read().is_empty(), store);
                    if !is_too_early {
                        (interested_peers, send_queues) = self.all_interested_peers(&topic);
                    }
                    if is_for_all {
                        self.add_other_queues(&mut send_queues);
                    }
                    std::mem::take(&mut send_queues)
                };
                // Boxed, because each publish copies its future several times.
                boxed(|| self.registry.publish_kept(&topic, count, now, kept, choose, make)).await
            }
        };
        let before = self.published.of_thread()[0].fetch_add(count.into(), Ordering::Relaxed);
        if busy_topics::has_sample(before, count) {
            self.busy_topics.add(&topic, before, count, now);
        }

        let (local, start) = (delivery.mailboxes, self.origin.start());
        if let Some(guard) = guard.as_ref().filter(|_| !is_kept) {
            // Without receivers, the registry has seen no batch.
            let used = KeyUse { key: guard.key, start, first, time_ms };
            self.registry.keys().insert(topic.namespace(), used);
        }
        let mut published = Published {
            start,
            is_stored: false,
            is_repeated: guard.is_some_and(|guard| guard.seen.is_some()),
            first,
            members: u32::from(local > 0),
            subscriptions: local,
            unknown: 0,
            trace: Vec::new(),
            copies: u32::from(is_kept),
            local_subscriptions: local,
            slow: delivery.slow,
        };
        if let Some(for_groups) = for_groups.filter(|_| !published.is_repeated) {
            let head = Head { topic, first, count, time_ms, exclude: None, ticket: 0 };
            self.groups.publish(&head, &for_groups, &mut published, now);
        }
        let mut outcomes = delivery.send_queues.iter();
        let mut recipients = Vec::new();
        for one in &interested_peers {
            let pushed = if one.is_queued {
                outcomes.next().copied().unwrap_or(PushOutcome::Closed)
            } else {
                PushOutcome::Closed
            };
            // Without a link, no answer arrives in time. The peer gets the messages or a gap later,
            // or nothing is queued for it.
            let is_sent = one.linked && matches!(pushed, PushOutcome::Queued | PushOutcome::Slow);
            if is_sent && !one.peer.is_slow() {
                recipients.push(one.peer.name.clone());
            }
            if confirm != Confirm::Cluster {
                published.unknown += u32::from(one.is_expected());
                let counts =
                    is_sent || (one.linked && injected_bugs::is(InjectedBug::CountedTooEarly));
                published.subscriptions += if counts { one.announced } else { 0 };
            }
        }
        // Otherwise the one task of a link would encode the batches of all publishers.
        if let Some(batch) = delivery.sent.filter(|_| !recipients.is_empty()) {
            codec::link_form(&batch);
        }
        let answers = match (request, checkpoint) {
            (None, _) => Answers::None,
            (Some(request), None) => Answers::Requested(request, recipients),
            (Some(request), Some(checkpoint)) => {
                self.await_checkpoint(checkpoint, request, recipients)
            }
        };
        if confirm == Confirm::Cluster && is_local {
            published.trace.push(MemberTrace {
                node: self.config.name.clone(),
                interested: local > 0,
                subscriptions: local,
                took: (local > 0).then(|| self.clock.now() - now),
            });
        }
        let pending = (confirm == Confirm::Cluster).then(|| {
            let kept = is_kept.then(|| first + u64::from(count).saturating_sub(1));
            Box::new(PendingConfirmation { interested_peers, answers, since: now, kept, store })
        });
        if local >= COSTLY_MAILBOXES && waxwing_scheduler::is_turn_over() {
            waxwing_scheduler::yield_now().await;
        }
        Ok(EnqueuedPublish { router: self.clone(), published, pending })
    }

    /// Waits for the answers in a new task, because the publisher may not wait for them.
    fn await_checkpoint(
        &self,
        checkpoint: Checkpoint,
        request: PendingRequest<u64>,
        recipients: Vec<NodeName>,
    ) -> Answers {
        let (limit, (forward, answers)) = (self.confirm_limit(), oneshot::channel());
        let confirmed = async move { forward.send(request.answers(&recipients, limit).await) };
        self.supervisor.spawn_unlisted(Task::Checkpoint, checkpoint.wait_for(confirmed, limit));
        Answers::Forwarded(answers)
    }

    fn count_answers(
        &self,
        published: &mut Published,
        interested_peers: &[InterestedPeer],
        answers: &[Answer<u64>],
        now: Time,
    ) {
        for member in self.membership.members().live_peers() {
            let place = interested_peers.binary_search_by(|one| one.peer.name.cmp(&member.name));
            let answer = find(answers, &member.name).and_then(|(_, answer)| *answer);
            published.trace.push(MemberTrace {
                node: member.name.clone(),
                interested: place.is_ok(),
                subscriptions: answer.map_or(0, |(subscriptions, _)| subscriptions),
                took: answer.map(|(_, at)| at - now),
            });
        }
        for one in interested_peers {
            match find(answers, &one.peer.name) {
                Some((_, Some((subscriptions, _)))) => {
                    published.members += u32::from(*subscriptions > 0);
                    published.subscriptions += subscriptions;
                }
                Some((_, None)) | None => published.unknown += u32::from(one.is_expected()),
            }
        }
    }
}

impl RouterHandle {
    /// Numbers the messages, and delivers them to local mailboxes and links, in one order for all
    /// receivers. `now` is used for pacing. With `Confirm::Cluster`, waits until all interested
    /// members have answered, or until the confirm limit.
    pub async fn publish(&self, publish: Publish, now: Time) -> Result<Published, PublishError> {
        let count = publish.messages.len();
        let enqueued = self.0.enqueue(publish, now, None).await?;
        if enqueued.published.should_yield(count) {
            waxwing_scheduler::yield_now().await;
        }
        Ok(enqueued.confirmed().await)
    }

    /// The first half of `publish`. When it returns, the messages come before those of any later
    /// publish.
    pub fn enqueue(
        &self,
        publish: Publish,
        now: Time,
    ) -> impl Future<Output = Result<EnqueuedPublish, PublishError>> {
        self.0.enqueue(publish, now, None)
    }
}
