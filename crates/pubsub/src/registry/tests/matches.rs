//! Tests of mailboxes that get one copy for each matching subscription.

use super::*;
use crate::{MessagesBuilder, Resp};

/// Publishes the payloads 1 and 2 as one batch. Returns the number of copies.
async fn publish_two(registry: &Registry, topic: &Topic) -> u64 {
    let mut messages = MessagesBuilder::default();
    for payload in [b"1", b"2"] {
        messages.push(payload, "", []);
    }
    let origin = Arc::new(Origin::new(&NodeName::parse("a").unwrap(), Incarnation(1)));
    let make = |first| {
        let head =
            Head { topic: topic.clone(), first, count: 2, time_ms: 1, exclude: None, ticket: 0 };
        Batch::local(head, messages.finish(), origin)
    };
    let targets = Targets { local: true, send_queues: &[] };
    registry.publish(topic, 2, Time::from_millis(1), targets, make).await.1.mailboxes
}

/// Topic or pattern, and payload of each copy, in the order in which a Redis client reads them.
fn copies(mailbox: &Mailbox) -> Vec<String> {
    let mut bytes = Vec::new();
    mailbox.take_entries(usize::MAX, &mut |entry| match entry {
        MailboxEntry::Batch(batch) => bytes.extend_from_slice(batch.resp(Resp::Two)),
        MailboxEntry::Match(run) => bytes.extend_from_slice(run.resp(Resp::Two)),
        other => panic!("{other:?}"),
    });
    let text = String::from_utf8(bytes).unwrap();
    let mut words = text.split("\r\n").filter(|word| !word.starts_with('$'));
    let mut copies = Vec::new();
    while let Some(kind) = words.find(|word| word.ends_with("message")) {
        let subscription = words.next().unwrap();
        let payload = words.nth(usize::from(kind == "pmessage")).unwrap();
        copies.push(format!("{subscription} {payload}"));
    }
    copies
}

/// The expected copies: all copies of a message come before the next message.
fn both(subscriptions: &[&str]) -> Vec<String> {
    let of = |payload| subscriptions.iter().map(move |one| format!("{one} {payload}"));
    of(1).chain(of(2)).collect()
}

#[tokio::test]
async fn copies_for_each_match_follow_subscription_order() {
    for crowd in [0, 2 * SLICE as u64] {
        let registry = Registry::default();
        let (redis, grpc) = (each_match(1), mailbox(2));
        for glob in ["*", "room:*", "r*"] {
            assert!(registry.subscribe_pattern(&redis, &pattern(glob)));
            assert!(registry.subscribe_pattern(&grpc, &pattern(glob)));
        }
        assert!(!registry.subscribe_pattern(&redis, &pattern("*")));
        assert!(registry.subscribe(&redis, &topic("room:1")));
        for id in 10..10 + crowd {
            registry.subscribe(&mailbox(id), &topic("room:1"));
        }
        assert_eq!(publish_two(&registry, &topic("room:1")).await, 5 + crowd);
        assert_eq!(copies(&redis), both(&["room:1", "*", "room:*", "r*"]));
        assert_eq!(copies(&grpc), both(&["room:1"]), "one copy");
        assert_eq!(registry.counts().delivered_each_match, 8);
        assert_eq!(redis.report().delivered, 8);

        // A pattern that is subscribed again comes last.
        assert!(registry.unsubscribe_pattern(&redis, &pattern("*")));
        assert!(registry.subscribe_pattern(&redis, &pattern("*")));
        assert!(registry.unsubscribe(&redis, &topic("room:1")));
        publish_two(&registry, &topic("room:1")).await;
        assert_eq!(copies(&redis), both(&["room:*", "r*", "*"]));
    }
}

/// Clients with the same subscriptions share the encoded copies, and others get their own.
#[tokio::test]
async fn each_client_gets_copies_of_its_own_subscriptions() {
    for crowd in [0, 2 * SLICE as u64] {
        let registry = Registry::default();
        for id in 100..100 + crowd {
            registry.subscribe(&each_match(id), &topic("a1"));
        }
        let sets: [&[&str]; 5] = [&["a1"], &["a*"], &["a1", "a*"], &["a1", "a*"], &["b1", "a*"]];
        let clients: Vec<_> = (1..).zip(sets).map(|(id, set)| (each_match(id), set)).collect();
        for (client, set) in &clients {
            for name in *set {
                if name.ends_with('*') {
                    registry.subscribe_pattern(client, &pattern(name));
                } else {
                    registry.subscribe(client, &topic(name));
                }
            }
        }
        assert_eq!(publish_two(&registry, &topic("a1")).await, 7 + crowd);
        for (client, set) in &clients {
            let matching: Vec<_> = set.iter().copied().filter(|name| *name != "b1").collect();
            assert_eq!(copies(client), both(&matching), "{set:?}");
        }
        // With a second pattern that matches, some clients still have one matching subscription.
        registry.subscribe_pattern(&clients[0].0, &pattern("*1"));
        publish_two(&registry, &topic("a1")).await;
        assert_eq!(copies(&clients[0].0), both(&["a1", "*1"]));
        assert_eq!(copies(&clients[1].0), both(&["a*"]));
        assert_eq!(copies(&clients[2].0), both(&["a1", "a*"]));
    }
}
