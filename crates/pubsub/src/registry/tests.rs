//! Tests of the registry, some of them with concurrent publishers.

mod kept;
mod matches;
mod unkept;

use std::collections::BTreeMap;

use waxwing_base::types::{ClusterName, Incarnation, Namespace, NodeName, SessionId, TopicHasher};

use super::*;
use crate::batch::Head;
use crate::mailbox::MailboxEntry;
use crate::{Messages, Origin};

fn hasher() -> TopicHasher {
    TopicHasher::new(&ClusterName::parse("test").unwrap())
}

fn topic(name: &str) -> Topic {
    hasher().topic(&Namespace::default(), name, 100).unwrap()
}

fn pattern(glob: &str) -> Pattern {
    Pattern::parse(&Namespace::default(), glob, 100).unwrap()
}

fn mailbox(id: u64) -> Arc<Mailbox> {
    Arc::new(Mailbox::new(id, SessionId([id as u8; 16]), 1 << 30))
}

async fn publish(
    registry: &Registry,
    topic: &Topic,
    send_queues: &[Arc<Mailbox>],
    exclude: Option<SessionId>,
) -> (u64, Delivery) {
    let origin = Arc::new(Origin::new(&NodeName::parse("a").unwrap(), Incarnation(1)));
    let targets = Targets { local: true, send_queues };
    let make = |first| {
        let head = Head { topic: topic.clone(), first, count: 1, time_ms: 0, exclude, ticket: 0 };
        Batch::local(head, Messages::single("x".into()), origin)
    };
    registry.publish(topic, 1, Time::from_millis(1), targets, make).await
}

/// Topic and number of every batch in the mailbox.
fn received(mailbox: &Mailbox) -> Vec<(String, u64)> {
    let mut got = Vec::new();
    loop {
        let before = got.len();
        mailbox.take_entries(usize::MAX, &mut |entry| {
            if let MailboxEntry::Batch(batch) = entry {
                got.push((batch.topic().to_string(), batch.head().first));
            }
        });
        if got.len() == before {
            return got;
        }
    }
}

/// All subscribers get the messages of a topic in the same order. The messages of one publisher
/// also keep their order across topics.
async fn check_order(subscribers: u64) {
    let registry = Arc::new(Registry::default());
    let mailboxes: Vec<_> = (1..=subscribers).map(mailbox).collect();
    let send_queue = mailbox(1_000_001);
    let by_pattern = mailbox(1_000_002);
    registry.subscribe_pattern(&by_pattern, &pattern("t*"));
    for name in ["t1", "t2"] {
        for one in &mailboxes {
            assert!(registry.subscribe(one, &topic(name)));
            assert!(!registry.subscribe(one, &topic(name)));
        }
    }
    let publishers: Vec<_> = (0..4)
        .map(|_| {
            let (registry, send_queue) = (registry.clone(), send_queue.clone());
            #[expect(clippy::disallowed_methods, reason = "tasks of this test, awaited by it")]
            tokio::spawn(async move {
                let mut numbers = Vec::new();
                for i in 0..50 {
                    let name = if i % 3 == 0 { "t2" } else { "t1" };
                    let (first, delivery) =
                        publish(&registry, &topic(name), std::slice::from_ref(&send_queue), None)
                            .await;
                    assert_eq!(delivery.mailboxes, subscribers + 1);
                    numbers.push((name.to_owned(), first));
                }
                numbers
            })
        })
        .collect();
    let mut published = Vec::new();
    for publisher in publishers {
        published.push(publisher.await.unwrap());
    }
    let mut orders: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    for one in mailboxes.iter().chain([&send_queue, &by_pattern]) {
        let got = received(one);
        assert_eq!(got.len(), 200, "mailbox {}", one.id());
        for name in ["t1", "t2"] {
            let order: Vec<u64> =
                got.iter().filter(|(topic, _)| topic == name).map(|(_, number)| *number).collect();
            assert!(order.is_sorted(), "numbers follow the order of the pushes");
            assert_eq!(orders.entry(name.to_owned()).or_insert_with(|| order.clone()), &order);
        }
        for of_one in &published {
            let in_order: Vec<_> = got.iter().filter(|one| of_one.contains(one)).cloned().collect();
            assert_eq!(&in_order, of_one, "a publisher's order holds across topics");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn subscribers_see_same_order() {
    check_order(20).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn subscribers_of_huge_topic_see_same_order() {
    check_order(SLICE as u64 * 3).await;
}

#[tokio::test]
async fn mailbox_gets_one_copy_for_several_matches() {
    let registry = Registry::default();
    let (a, b) = (mailbox(1), mailbox(2));
    registry.subscribe(&a, &topic("room:1"));
    registry.subscribe_pattern(&a, &pattern("room:*"));
    registry.subscribe_pattern(&b, &pattern("room:*"));
    registry.subscribe_pattern(&b, &pattern("*1"));
    let (_, delivery) = publish(&registry, &topic("room:1"), &[], None).await;
    assert_eq!(delivery.mailboxes, 2);
    assert_eq!((received(&a).len(), received(&b).len()), (1, 1));
    let (_, delivery) = publish(&registry, &topic("room:2"), &[], Some(a.session())).await;
    assert_eq!(delivery.mailboxes, 1, "the excluded session gets no copy");
    assert!(registry.unsubscribe_pattern(&b, &pattern("room:*")));
    assert!(!registry.unsubscribe_pattern(&b, &pattern("room:*")));
    assert!(registry.unsubscribe(&a, &topic("room:1")));
    assert!(!registry.unsubscribe(&a, &topic("room:1")));
    let counts = registry.counts();
    assert_eq!((counts.topics, counts.subscriptions, counts.patterns), (0, 0, 2));
}

#[tokio::test]
async fn topics_are_listed_in_order() {
    let registry = Registry::default();
    let one = mailbox(1);
    for i in 0..50 {
        registry.subscribe(&one, &topic(&format!("room:{i:02}")));
    }
    registry.subscribe(&one, &topic("other"));
    let names_after = |after: &str, prefix: &str, most| -> Vec<String> {
        registry
            .topics(&Namespace::default(), prefix.as_bytes(), after.as_bytes(), most)
            .iter()
            .map(ToString::to_string)
            .collect()
    };
    let names = |prefix: &str, most| names_after("", prefix, most);
    assert_eq!(names("room:", 3), ["room:00", "room:01", "room:02"]);
    assert_eq!(names_after("room:01", "room:", 2), ["room:02", "room:03"]);
    assert_eq!(names_after("room:49", "room:", 2), Vec::<String>::new());
    assert_eq!(names("", 100).len(), 51);
    assert_eq!(names("x", 100), Vec::<String>::new());
}

#[tokio::test]
async fn publish_without_receivers_makes_no_batch() {
    let registry = Registry::default();
    let targets = Targets { local: true, send_queues: &[] };
    let (first, _) = registry
        .publish(&topic("t"), 3, Time::ZERO, targets, |_| unreachable!("there are no receivers"))
        .await;
    let (next, _) = registry
        .publish(&topic("t"), 1, Time::ZERO, targets, |_| unreachable!("there are no receivers"))
        .await;
    assert_eq!(next, first + 3, "the numbers are taken anyway");
}

/// A client may disconnect while its message is pushed to very many subscribers. All of them must
/// get it.
#[tokio::test]
async fn cancelled_publish_reaches_all_subscribers() {
    let registry = Registry::default();
    let topic = topic("huge");
    let mailboxes: Vec<_> = (0..3 * SLICE as u64).map(mailbox).collect();
    for mailbox in &mailboxes {
        registry.subscribe(mailbox, &topic);
    }
    {
        let mut publishing = Box::pin(publish(&registry, &topic, &[], None));
        let polled = futures_util::poll!(&mut publishing);
        assert!(polled.is_pending(), "the push yields between slices");
    }
    publish(&registry, &topic, &[], None).await;
    for mailbox in &mailboxes {
        assert_eq!(received(mailbox).len(), 2, "mailbox {}", mailbox.id());
        registry.unsubscribe(mailbox, &topic);
    }
    assert_eq!(registry.counts().topics, 0, "the topic is removed");
}

#[test]
fn pattern_with_many_subscribers_counts_each() {
    let registry = Registry::default();
    let pattern = pattern("room:*");
    let mailboxes: Vec<_> = (0..1_000).map(mailbox).collect();
    assert!(mailboxes.iter().all(|mailbox| registry.subscribe_pattern(mailbox, &pattern)));
    assert!(!registry.subscribe_pattern(&mailboxes[7], &pattern));
    assert_eq!(registry.patterns_of(&topic("room:1"))[0].1, 1_000);
    assert!(mailboxes.iter().all(|mailbox| registry.unsubscribe_pattern(mailbox, &pattern)));
    assert!(!registry.unsubscribe_pattern(&mailboxes[7], &pattern));
    assert_eq!(registry.counts().patterns, 0);
}

/// Mailbox of a Redis client.
fn each_match(id: u64) -> Arc<Mailbox> {
    use crate::Copies;
    let copies =
        Copies::EachMatch { hard: 1 << 30, soft: 1 << 30, soft_for: std::time::Duration::MAX };
    Arc::new(Mailbox::with_copies(id, SessionId([id as u8; 16]), 1, copies))
}

#[tokio::test]
async fn binary_topic_reaches_redis_subscribers_only() {
    let registry = Registry::default();
    let (redis, grpc) = (each_match(1), mailbox(2));
    let topic = hasher().binary_topic(&Namespace::default(), b"\xff1", 100).unwrap();
    registry.subscribe_pattern(&redis, &pattern("*"));
    registry.subscribe_pattern(&grpc, &pattern("*"));
    assert_eq!(publish(&registry, &topic, &[], None).await.1.mailboxes, 1);
    let gap = crate::Gap {
        topics: vec![topic.clone()],
        ..crate::Gap::possible(None, crate::GapReason::Link)
    };
    registry.push_gap(&topic, &gap);
    assert_eq!(grpc.report().bytes, 0);
    assert_eq!(copies_and_gaps(&redis), 2);
}

#[test]
fn gap_reaches_each_subscriber_of_a_large_topic_once() {
    let (registry, topic) = (Registry::default(), topic("news"));
    let all = Vec::from_iter((0..2 * SLICE as u64 + 1).map(mailbox));
    all.iter().for_each(|it| _ = registry.subscribe(it, &topic));
    registry.push_gap(&topic, &crate::Gap::possible(None, crate::GapReason::Link));
    assert!(all.iter().all(|it| copies_and_gaps(it) == 1));
}

fn copies_and_gaps(mailbox: &Mailbox) -> usize {
    let mut all = 0;
    mailbox.take_entries(usize::MAX, &mut |_| all += 1);
    all
}

#[tokio::test]
async fn names_lists_one_namespace_in_pages() {
    let registry = Registry::default();
    let (one, other) = (mailbox(1), Namespace::parse("other").unwrap());
    let other_topic = hasher().topic(&other, "theirs", 100).unwrap();
    for topic in [topic("aa"), topic("ab"), topic("bb"), other_topic.clone()] {
        registry.subscribe(&one, &topic);
        registry.subscribe(&mailbox(2), &topic);
    }
    let names = async |namespace: &Namespace, glob: Option<&[u8]>, most| {
        let (mut page, mut names) = (registry.names(namespace, glob, &[], most).await, 0);
        while !page.next.is_empty() {
            assert!(page.names.concat().len() <= most);
            names += page.names.len();
            page = registry.names(namespace, glob, &page.next, most).await;
        }
        names + page.names.len()
    };
    let own = Namespace::default();
    assert_eq!(names(&own, None, 100).await, 3);
    assert_eq!(names(&own, Some(b"a*"), 100).await, 2);
    assert_eq!(names(&own, Some(b"*b"), 100).await, 2);
    assert_eq!(names(&own, None, 2).await, 3);
    assert_eq!(names(&own.sharded(), None, 100).await, 0);
    assert_eq!(names(&other, None, 100).await, 1);
    for id in [1, 1, 2] {
        registry.unsubscribe(&mailbox(id), &topic("aa"));
        registry.unsubscribe(&mailbox(id), &other_topic);
    }
    assert_eq!(names(&own, None, 100).await, 2);
    assert_eq!(names(&other, None, 100).await, 0);
}

#[tokio::test]
async fn names_yields_during_long_scan() {
    let registry = Registry::default();
    let one = mailbox(1);
    for i in 0..2_000 {
        registry.subscribe(&one, &topic(&format!("t{i}")));
    }
    let namespace = Namespace::default();
    let scan = registry.names(&namespace, Some(b"*[ab]"), &[], 1 << 20);
    let mut polls = 0;
    let mut scan = std::pin::pin!(scan);
    std::future::poll_fn(|cx| {
        polls += 1;
        scan.as_mut().poll(cx)
    })
    .await;
    assert!(polls > 2, "{polls}");
}

#[test]
fn memory_is_given_back_after_peak_of_topics() {
    const TOPICS: usize = 50_000;
    let registry = Registry::default();
    let one = mailbox(1);
    let (hasher, namespace) = (hasher(), Namespace::default());
    let topic = |i: usize| hasher.topic(&namespace, &i.to_string(), 100).unwrap();
    let topics: Vec<Topic> = (0..TOPICS).map(topic).collect();
    let room = || registry.stripes.iter().map(|stripe| stripe.lock().capacity()).sum::<usize>();
    for topic in &topics {
        registry.subscribe(&one, topic);
    }
    assert!(room() >= TOPICS);
    for topic in &topics {
        registry.unsubscribe(&one, topic);
    }
    assert!(room() < TOPICS / 2, "{}", room());
    assert_eq!(registry.counts(), RegistryCounts::default());
}
