//! Runs the history of one node, without links. The other member has only a log.

mod stored;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::net::UdpSocket;
use waxwing_base::history_rules::{HistoryRules, Keep, PatternHistory};
use waxwing_base::types::{Incarnation, Namespace, NodeName, SessionId, Time, Topic, TopicHasher};
use waxwing_config::Config;
use waxwing_config::limits::LimitsHandle;
use waxwing_link::CallError;
use waxwing_membership::{
    Addresses, Member, MemberState, Membership, MembershipConfig, MembershipHandle,
};
use waxwing_pubsub::batch::Head;
use waxwing_pubsub::history::copies::Tail;
use waxwing_pubsub::history::{Deletion, Log, LogPart, Loss, Position, ReadRange, Since, Start};
use waxwing_pubsub::mailbox::MailboxEntry;
use waxwing_pubsub::{Batch, Gap, GapReason, Mailbox, MessagesBuilder, Origin, Registry};
use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor, Task};

use super::calls::PeerCalls;
use super::codec::{self, Call, HeardStart, Reply};
use super::joins::Deadlines;
use super::{HistoryDeps, HistoryService, Join, Links, Relayed, TopicStart};

const PATIENCE: Duration = Duration::from_secs(20);

pub(super) fn hasher() -> TopicHasher {
    TopicHasher::new(&Config::for_test("a").cluster.name)
}

pub(super) fn topic() -> Topic {
    hasher().topic(&Namespace::default(), "room", 100).unwrap()
}

/// The other member.
fn origin() -> Arc<Origin> {
    Arc::new(Origin::new(&NodeName::parse("b").unwrap(), Incarnation(1)))
}

/// The start of the other member.
pub(super) fn start() -> Start {
    origin().start()
}

pub(super) fn batch(first: u64, count: u32) -> Batch {
    let mut messages = MessagesBuilder::default();
    (0..count).for_each(|_| messages.push(&[b'x'; 1_000], "", []));
    let head = Head { topic: topic(), first, count, time_ms: 1, exclude: None, ticket: 0 };
    Batch::local(head, messages.finish(), origin()).with_history(start())
}

pub(super) fn position(number: u64) -> Position {
    let mut position = Position::default();
    position.set(start(), number);
    position
}

/// The other member's log, or a copy of it.
#[derive(Debug)]
struct OtherMember {
    hasher: TopicHasher,
    log: Mutex<Log>,
    generation: Option<u64>,
    heard: u64,
    reads: AtomicU64,
}

impl OtherMember {
    fn new(messages: &[u64]) -> Self {
        let mut log = Log::new(start());
        for number in messages {
            log.append(&batch(*number, 1), None, Keep::DEFAULT, Time::ZERO);
        }
        let (log, reads) = (Mutex::new(log), AtomicU64::new(0));
        Self { hasher: hasher(), log, generation: None, heard: 0, reads }
    }
}

#[async_trait]
impl PeerCalls for OtherMember {
    async fn call(&self, _: &NodeName, payload: Bytes) -> Result<Bytes, CallError> {
        let log = self.log.lock();
        let generation = self.generation;
        let reply = match codec::parse_call(payload, &self.hasher, Time::ZERO).unwrap() {
            Call::Read(read) => {
                self.reads.fetch_add(1, Ordering::Relaxed);
                let part = |(topic, since): &(Topic, Since)| {
                    let (start, upto) = (log.start(), log.upto());
                    let items = log.read(topic, since, 1 << 20);
                    vec![LogPart { start, generation, upto, items, is_newer: false, is_old: false }]
                };
                let (start, generation, node) = (log.start(), self.heard, "b".into());
                let heard = vec![HeardStart {
                    start,
                    generation,
                    node,
                    ended: None,
                    ended_ago: None,
                    is_missing: false,
                }];
                Reply::Read { topics: read.topics.iter().map(part).collect(), heard }
            }
            Call::Tail { after, .. } => {
                let topics = log.topics_after(after, 100);
                Reply::Tail(Tail { heard: self.heard, generation, topics, is_restored: false })
            }
            _ => Reply::Refused("the test has no such call".to_owned()),
        };
        Ok(codec::reply(&reply))
    }
}

/// Links whose peers have answered everything.
#[derive(Default)]
struct QuietLinks {
    gaps: Mutex<Vec<GapReason>>,
}

#[async_trait]
impl Links for QuietLinks {
    fn has_published(&self) -> bool {
        false
    }

    async fn sync(&self) -> u64 {
        0
    }

    async fn until_applied(&self, _: Option<&NodeName>) -> bool {
        true
    }

    fn has_backlogs(&self) -> bool {
        false
    }

    fn start_of(&self, _: &Member) -> Option<Start> {
        None
    }

    fn is_gone(&self, _: &str) -> bool {
        true
    }

    fn each_mailbox(&self, _: &mut dyn FnMut(Arc<waxwing_pubsub::Mailbox>)) {}

    fn report_lost_history(&self, gap: &Gap) {
        self.gaps.lock().push(gap.reason);
    }

    fn report_unstored_history(&self, gap: &Gap) {
        self.gaps.lock().push(gap.reason);
    }

    fn report_unlinked(&self, _: bool) {
        self.gaps.lock().push(GapReason::MemberLost);
    }

    fn report_gap_to_groups(&self, _: &Topic) {}

    fn report_relayed_loss(&self, _: Namespace, _: Arc<str>) {}

    async fn publish(&self, _: Relayed) {}
}

/// A node whose topics have history, and its other member.
struct Node {
    service: Arc<HistoryService>,
    other: Arc<OtherMember>,
    links: Arc<QuietLinks>,
    supervisor: Supervisor,
}

impl Drop for Node {
    fn drop(&mut self) {
        self.supervisor.shutdown().cancel();
    }
}

async fn membership(name: &str, seeds: Vec<String>, supervisor: &Supervisor) -> Membership {
    let mut config = Config::for_test(name);
    config.cluster.seeds = seeds;
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let peer = socket.local_addr().unwrap().to_string();
    let addresses = Addresses { grpc: peer.clone(), peer, ..Addresses::default() };
    let config = MembershipConfig::new(&config, addresses, None);
    let membership = Membership::start(config, socket, supervisor, Clock::new()).await.unwrap();
    membership.handle().set_state(MemberState::Ready);
    membership
}

impl Node {
    async fn start(other: OtherMember) -> Self {
        let supervisor = Supervisor::new(Shutdown::new());
        let own = membership("a", Vec::new(), &supervisor).await.handle();
        let seed = own.me().addresses.peer;
        membership("b", vec![seed], &supervisor).await;
        let mut members = own.watch();
        let sees_other = members.wait_for(|members| members.live_peers().count() == 1);
        tokio::time::timeout(PATIENCE, sees_other).await.unwrap().unwrap();
        Self::with(1, own, other, supervisor, Keep::DEFAULT)
    }

    fn with(
        incarnation: u64,
        membership: MembershipHandle,
        other: OtherMember,
        supervisor: Supervisor,
        keep: Keep,
    ) -> Self {
        let origin = Arc::new(Origin::new(&membership.me().name, Incarnation(1_000 + incarnation)));
        let (links, other) = (Arc::new(QuietLinks::default()), Arc::new(other));
        let service = HistoryService::new(HistoryDeps {
            registry: Arc::new(Registry::new(origin.start())),
            origin,
            hasher: hasher(),
            membership,
            links: Arc::<QuietLinks>::downgrade(&links),
            limits: LimitsHandle::default(),
            supervisor: supervisor.clone(),
            clock: Clock::new(),
        });
        service
            .set_rules(HistoryRules::of_default_namespace(&[PatternHistory::keeping("*", keep)]));
        service.peers.set(other.clone()).unwrap();
        service.spawn(Task::HistoryReads, HistoryService::serve_reads);
        service.spawn(Task::HistoryCatchUp, HistoryService::catch_up_all);
        Self { service, other, links, supervisor }
    }

    fn subscriber(&self) -> Arc<Mailbox> {
        Arc::new(Mailbox::new(1, SessionId([1; 16]), 1 << 20))
    }
}

/// The next entry of the mailbox.
async fn next(mailbox: &Mailbox) -> MailboxEntry {
    let mut next = None;
    let taken = std::future::poll_fn(|cx| mailbox.poll_entries(cx, 1, &mut |it| next = Some(it)));
    tokio::time::timeout(PATIENCE, taken).await.expect("an entry arrives").unwrap();
    next.expect("the mailbox has an entry")
}

/// The numbers differ, because other topics had messages when these clients left.
#[tokio::test]
async fn clients_with_equal_messages_share_read_and_result() {
    let node = Node::start(OtherMember::new(&[5, 200])).await;
    let clients = (5..105).map(|has| {
        let since = Since::Position(position(has));
        node.service.read(topic(), ReadRange { since, upto: None, most: u32::MAX }, 1 << 20)
    });
    let results = join_all(clients).await;
    let numbers: Vec<u64> = results[0].batches.iter().map(|batch| batch.last()).collect();
    assert_eq!((numbers, results[0].loss), (vec![200], None));
    assert!(results.iter().all(|result| Arc::ptr_eq(result, &results[0])));
    assert_eq!(node.other.reads.load(Ordering::Relaxed), 1);
}

#[tokio::test]
async fn returning_client_gets_missed_messages() {
    let node = Node::start(OtherMember::new(&[5, 7])).await;
    // The node has followed the other log up to here.
    let history = node.service.registry.history();
    history.progress.lock().on_marker(&"b".into(), Some(start()), 10, 1, Time::ZERO);
    for (since, recovered, numbers) in [
        (Ok(Since::Position(position(6))), Ok(()), vec![7]),
        (Ok(Since::Last(2)), Ok(()), vec![5, 7]),
        (Err(Loss::InvalidPosition), Err(Loss::InvalidPosition), vec![]),
    ] {
        let mailbox = &node.subscriber();
        let number = Some(mailbox.begin_join(&topic(), Position::default()));
        node.service.registry.subscribe(mailbox, &topic());
        let join = Join { number, ..Join::new(topic(), Some(since), true) };
        let now = node.service.clock.now();
        let deadlines = Deadlines { began: now, ready: now, confirm: PATIENCE };
        let starts = node.service.recover(mailbox, vec![join], true, deadlines).await;
        let [TopicStart { position, recovered: found, .. }] = &starts[..] else {
            panic!("{starts:?}")
        };
        assert_eq!(*found, Some(recovered));
        let before = numbers.first().map_or(9, |first| first - 1);
        assert_eq!(position.get(start()), Some(before));
        for number in numbers {
            let entry = next(mailbox).await;
            assert!(matches!(&entry, MailboxEntry::Batch(it) if it.last() == number), "{entry:?}");
        }
        assert_eq!(mailbox.report().bytes, 0);
    }
}

/// `b` still lives. It has the copy of a third member's log.
#[tokio::test]
async fn end_of_lost_member_comes_from_newest_copy() {
    for (generation, heard, is_read) in [(Some(2), 2, true), (Some(1), 2, false)] {
        let other = OtherMember { generation, heard, ..OtherMember::new(&[5, 7]) };
        let node = Node::start(other).await;
        let mailbox = &node.subscriber();
        let registry = &node.service.registry;
        registry.subscribe(mailbox, &topic());
        let gone: Arc<str> = "gone".into();
        registry.history().progress.lock().on_marker(&gone, Some(start()), 6, 1, Time::ZERO);
        node.service.read_ends().await;
        if is_read {
            let entry = next(mailbox).await;
            assert!(matches!(&entry, MailboxEntry::Batch(it) if it.last() == 7), "{entry:?}");
        }
        assert_eq!(
            *node.links.gaps.lock(),
            Vec::from_iter((!is_read).then_some(GapReason::MemberLost))
        );
        let live = node.service.live_origins();
        assert!(registry.history().progress.lock().unread_ends(&live).is_empty());
    }
}

/// A node was silent for a moment, so subscribers read the copy of its log. Then it publishes
/// again, and the copy gets the message later than the subscribers' node.
#[tokio::test]
async fn subscriber_waits_for_copy_of_recent_message() {
    let other = OtherMember { generation: Some(1), heard: 1, ..OtherMember::new(&[5]) };
    let node = Node::start(other).await;
    let (mailbox, registry) = (&node.subscriber(), &node.service.registry);
    registry.subscribe(mailbox, &topic());
    {
        let mut progress = registry.history().progress.lock();
        progress.on_marker(&origin().name, Some(start()), 6, 1, Time::ZERO);
        progress.doubt(&origin().name);
    }
    // The message stays recent, however slow this test is.
    let now = node.service.clock.now() + PATIENCE;
    registry.deliver(&Arc::new(batch(7, 1)), now).await;
    let has_read = async {
        while node.other.reads.load(Ordering::Relaxed) == 0 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(PATIENCE, has_read).await.expect("the subscriber reads");
    node.other.log.lock().append(&batch(7, 1), None, Keep::DEFAULT, Time::ZERO);
    let entry = next(mailbox).await;
    assert!(matches!(&entry, MailboxEntry::Batch(it) if it.last() == 7), "{entry:?}");
}

#[tokio::test]
async fn deletion_before_the_rules_hides_no_message() {
    let node = Node::start(OtherMember::new(&[5, 7])).await;
    node.service.set_rules(HistoryRules::default());
    let (namespace, user) = (Namespace::default(), Some("ann".into()));
    node.service
        .delete_here(
            Deletion { namespace, topic: None, message: None, user, key: None },
            Default::default(),
        )
        .await;
    let wanted = ReadRange { since: Since::Position(position(5)), upto: None, most: u32::MAX };
    let missed = node.service.read(topic(), wanted, 1 << 20).await;
    assert_eq!((missed.batches.len(), missed.loss), (1, None));
}
