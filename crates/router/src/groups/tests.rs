//! The groups of one node, without a router. A peer is only its interest and its send queue.

use std::time::Duration;

use waxwing_base::types::{Incarnation, SessionId};
use waxwing_pubsub::MessagesBuilder;
use waxwing_pubsub::groups::announced;
use waxwing_pubsub::interest::{Change, Subject};
use waxwing_pubsub::mailbox::MailboxEntry;

use super::*;
use crate::codec::{Item, item, parse_item, summary};
use crate::tests::{entries, hasher, name, numbers, topic};

const GROUP: &str = "workers";

#[derive(Default)]
struct RelayedLosses(Mutex<Vec<Arc<str>>>);

impl GroupEffects for RelayedLosses {
    fn interest_changed(&self, _: u64) {}

    fn relay_loss(&self, _: &Namespace, group: &Arc<str>) {
        self.0.lock().push(group.clone());
    }
}

struct Node {
    groups: GroupRouter,
    relayed: Arc<RelayedLosses>,
}

impl Node {
    fn new(own: &str) -> Self {
        let origin = Arc::new(Origin::new(&name(own), Incarnation(1)));
        let relayed = Arc::default();
        let groups = GroupRouter::new(GroupDeps {
            registry: Arc::new(Registry::new(origin.start())),
            origin,
            hasher: hasher(),
            interest: Arc::default(),
            peers: Arc::default(),
            effects: Arc::<RelayedLosses>::downgrade(&relayed),
            clock: Clock::new(),
        });
        Self { groups, relayed }
    }

    fn add_member(&self, id: u64, topic: Topic) -> Arc<Mailbox> {
        let mailbox = Arc::new(Mailbox::new(id, SessionId([0; 16]), 1 << 20));
        self.groups.change_table(|table, _, _| table.join(&mailbox, topic.namespace(), GROUP, 0));
        self.groups.change_member(&mailbox, &[topic], &[], true);
        mailbox
    }

    /// Returns the peer's send queue.
    fn add_peer(&self, peer: &str, members: u32, load: Load) -> Arc<Mailbox> {
        let peer = self.groups.deps.peers.find_or_add(&name(peer));
        let subject = Subject::Pattern(announced(&exact_pattern(&topic()), GROUP, load));
        let mut interest = peer.interest.write();
        interest.snapshot_part(0, true, Some(LocalInterest::default().digest()), &[]).unwrap();
        interest.changes(0, &[Change { subject, subscriptions: members }]).unwrap();
        peer.linked.store(true, Ordering::Release);
        peer.send_queue.write().insert(Arc::new(Mailbox::send_queue(0, 1 << 20))).clone()
    }

    fn publish(&self, messages: Messages, served: Served) {
        let (head, publish) = (head(&messages), ForGroups { messages, served, deadline: None });
        self.groups.publish(&head, &publish, &mut Published::default(), Time::ZERO);
    }
}

fn messages(count: usize) -> Messages {
    let mut messages = MessagesBuilder::default();
    (0..count).for_each(|_| messages.push(b"work", "", []));
    messages.finish()
}

fn head(messages: &Messages) -> Head {
    let count = messages.len() as u32;
    Head { topic: topic(), first: 1, count, time_ms: 1, exclude: None, ticket: 0 }
}

fn share(hops: u32) -> Share {
    let (messages, origin) = (messages(3), Origin::new(&name("z"), Incarnation(1)));
    let batch = Arc::new(Batch::local(head(&messages), messages, Arc::new(origin)));
    Share { group: GROUP.into(), batch, hops, deadline: None }
}

fn parse(item: Bytes) -> Item {
    parse_item(item, &"a".into(), &hasher()).unwrap()
}

/// Empties a send queue, and returns the items as the peer decodes them.
fn sent(queue: &Mailbox) -> Vec<Item> {
    entries(queue).iter().map(item).map(parse).collect()
}

fn sent_shares(queue: &Mailbox) -> Vec<Share> {
    let share = |item| match item {
        Item::Share(share, _) => share,
        other => panic!("{other:?}"),
    };
    sent(queue).into_iter().map(share).collect()
}

#[test]
fn peers_receive_shares_by_members_and_load() {
    for (peers, expected) in [
        ([(1, Load::Ready), (3, Load::Ready)], [24..=26, 74..=76]),
        ([(1, Load::Ready), (3, Load::Busy)], [100..=100, 0..=0]),
        ([(3, Load::Full), (1, Load::Busy)], [0..=0, 100..=100]),
    ] {
        let node = Node::new("a");
        let queues = [("b", peers[0]), ("c", peers[1])]
            .map(|(peer, (members, load))| node.add_peer(peer, members, load));
        (0..100).for_each(|_| node.publish(messages(1), Served::None));
        let counts = queues.map(|queue| sent_shares(&queue).len());
        assert!(expected.iter().zip(&counts).all(|(range, it)| range.contains(it)), "{counts:?}");
    }
}

#[test]
fn shares_contain_each_message_once() {
    for count in [1, 2, 7, 1_000] {
        let node = Node::new("a");
        let (member, queue) = (node.add_member(1, topic()), node.add_peer("b", 2, Load::Ready));
        node.publish(messages(count), Served::None);
        let mut all = numbers(&member);
        for Share { batch, .. } in sent_shares(&queue) {
            assert!(batch.count() as usize <= SHARE_MESSAGES_MAX);
            all.extend(batch.head().first..=batch.last());
        }
        all.sort_unstable();
        assert_eq!(all, Vec::from_iter(1..=count as u64));
    }
}

#[test]
fn repeat_through_another_node_is_dropped() {
    for key in 1..=20 {
        let nodes = ["a", "b"].map(Node::new);
        let members = nodes.each_ref().map(|node| node.add_member(1, topic()));
        let queues = [nodes[0].add_peer("b", 1, Load::Busy), nodes[1].add_peer("a", 1, Load::Busy)];
        for (from, to) in [(0, 1), (1, 0)] {
            let mut messages = messages(1);
            messages.once = OnceKey::from_bits(key);
            nodes[from].publish(messages, Served::None);
            for share in sent_shares(&queues[from]) {
                nodes[to].groups.receive_share(&share, Time::ZERO);
            }
        }
        assert_eq!(members.map(|member| numbers(&member)).concat(), [1], "key {key}");
    }
}

#[test]
fn share_becomes_a_gap_after_too_many_hops() {
    let node = Node::new("a");
    let queue = node.add_peer("b", 1, Load::Ready);
    node.groups.receive_share(&share(HOPS_MAX - 1), Time::ZERO);
    let moved = sent_shares(&queue).remove(0);
    assert!(node.relayed.0.lock().is_empty());
    node.groups.receive_share(&moved, Time::ZERO);
    assert!(matches!(&sent(&queue)[..], [Item::GroupGap(gap)] if *gap.group == *GROUP));
    assert_eq!(*node.relayed.0.lock(), [GROUP.into()]);
}

#[test]
fn lost_share_is_reported_only_for_its_topic() {
    let node = Node::new("b");
    let other_topic = hasher().topic(&Namespace::default(), "other", 100).unwrap();
    let (unrelated, member) = (node.add_member(1, other_topic), node.add_member(2, topic()));
    let lost = parse(summary(&codec::share(&share(0), None, Time::ZERO)));
    let Item::GroupGap(gap) = lost else { panic!("{lost:?}") };
    node.groups.receive_gap(&"a".into(), *gap);
    assert!(matches!(&entries(&member)[..], [MailboxEntry::Gap(_)]));
    assert!(entries(&unrelated).is_empty());
}

#[test]
fn group_skips_messages_that_another_instance_served() {
    let served = |group: &str| Served::These([group.into()].into());
    for (served, messages_and_gaps) in
        [(served("others"), (1, 0)), (served(GROUP), (0, 0)), (Served::Unknown, (0, 1))]
    {
        let node = Node::new("a");
        let member = node.add_member(1, topic());
        node.publish(messages(1), served.clone());
        let entries = entries(&member);
        let gaps = entries.iter().filter(|it| matches!(it, MailboxEntry::Gap(_))).count();
        assert_eq!((entries.len() - gaps, gaps), messages_and_gaps, "{served:?}");
    }
}

#[test]
fn encoded_request_keeps_its_remaining_time() {
    let at = |ms| Time::ZERO + Duration::from_millis(ms);
    // An expired request must not turn into one without a limit.
    for (deadline, left) in [(None, None), (Some(500), Some(400)), (Some(50), Some(1))] {
        let item = parse(codec::share(&share(0).until(deadline.map(at)), None, at(100)));
        let Item::Share(_, timeout) = item else { panic!("{item:?}") };
        assert_eq!(timeout, left.map(Duration::from_millis));
    }
}
