//! Tests of what namespaces use, and of their quotas.

use std::sync::Arc;

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use waxwing_base::types::{ClusterName, Namespace, Time, TopicHasher};
use waxwing_pubsub::{Messages, MessagesBuilder};
use waxwing_rights::bucket::Rate;
use waxwing_rights::{AccessPolicy, Quota};

use super::{NamespaceUsage, NamespaceUsages, NamespaceWatch};

#[test]
fn released_usage_is_not_counted() {
    let quota = Quota { sessions: Some(3), subscriptions: Some(7), topics: Some(4), ..Quota::NONE };
    let usage = Arc::new(NamespaceUsage::new(Arc::new(quota)));
    let hasher = TopicHasher::new(&ClusterName::parse("c").unwrap());
    let namespace = Namespace::default();
    let topics: Vec<_> =
        (0..6).map(|i| hasher.topic(&namespace, &format!("t{i}"), 10).unwrap()).collect();
    let mut rng = SmallRng::seed_from_u64(1);
    let mut random = |below: usize| rng.random_range(0..below);
    // The expected usage. `None` in `held` is a pattern.
    let (mut permits, mut held, mut watches) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..10_000 {
        let mut distinct: Vec<usize> = held.iter().copied().flatten().collect();
        distinct.sort_unstable();
        distinct.dedup();
        match random(5) {
            4 => match usage.acquire_watch() {
                Ok(watch) => {
                    assert!(held.len() + watches.len() < 7);
                    watches.push(watch);
                }
                Err(_) => {
                    assert_eq!(held.len() + watches.len(), 7);
                    watches.pop();
                }
            },
            0 => match usage.acquire_session() {
                Ok(permit) => permits.push(permit),
                Err(_) => assert_eq!(permits.len(), 3),
            },
            1 if !permits.is_empty() => drop(permits.swap_remove(random(permits.len()))),
            2 => {
                let requested = Some(random(7)).filter(|i| *i < topics.len());
                let is_new = requested.is_some_and(|i| !distinct.contains(&i));
                let fits = held.len() + watches.len() < 7 && (!is_new || distinct.len() < 4);
                assert_eq!(usage.subscribe(requested.map(|i| &topics[i])).is_ok(), fits);
                if fits {
                    held.push(requested);
                }
            }
            _ if !held.is_empty() => {
                let ended = held.swap_remove(random(held.len()));
                let patterns = usize::from(ended.is_none());
                usage.unsubscribe(ended.iter().map(|i| &topics[*i]), patterns);
            }
            _ => (),
        }
    }
    let patterns = held.iter().filter(|one| one.is_none()).count();
    usage.unsubscribe(held.iter().flatten().map(|i| &topics[*i]), patterns);
    drop((permits, watches));
    assert!(usage.topics.lock().is_empty());
    assert_eq!(format!("{usage:?}"), "NamespaceUsage { sessions: 0, .. }");
    assert!((0..7).all(|_| usage.subscribe(None).is_ok()));
}

#[test]
fn publishes_are_counted_only_while_watched() {
    let usage = Arc::new(NamespaceUsage::new(Arc::new(Quota::NONE)));
    let publish = |count: usize| {
        let mut messages = MessagesBuilder::default();
        (0..count).for_each(|_| messages.push(b"x", "", []));
        usage.publish(&messages.finish(), Time::ZERO).unwrap();
    };
    publish(1);
    let first = NamespaceWatch::begin(usage.clone());
    publish(2);
    let second = NamespaceWatch::begin(usage.clone());
    publish(3);
    assert_eq!((first.published(), second.published()), (5, 3));
    assert!(!usage.is_over_rate(Time::ZERO));
    drop(first);
    publish(4);
    assert_eq!(second.published(), 7);
    drop(second);
    publish(5);
    assert_eq!(usage.state.lock().published, 9);
    // A rate needs the count, too.
    usage.set(Arc::new(Quota { publish: Some(Rate { per_second: 1, burst: 6 }), ..Quota::NONE }));
    drop(NamespaceWatch::begin(usage.clone()));
    publish(6);
    assert!(usage.publish(&Messages::single("x".into()), Time::ZERO).is_err());
}

#[test]
fn idle_namespaces_are_kept_until_rate_recovers() {
    let usages = NamespaceUsages::default();
    let file = "[[namespace]]\nname = \"n0\"\npublish_rate = 1\npublish_burst = 5\n[[namespace]]\nname = \"*\"\n";
    let access = AccessPolicy::parse(file, &|_, _| Err(String::new())).unwrap();
    let of = |i: usize, s: u64| {
        let name = Namespace::parse(&format!("n{i}")).unwrap();
        usages.of(&name, &access, Time::from_millis(s * 1_000))
    };
    let run = Messages::single("x".into());
    let publish = |s: u64| of(0, s).publish(&run, Time::from_millis(s * 1_000));
    let in_use = of(1, 0);
    while publish(0).is_ok() {}
    for i in 2..3 * super::IDLE_MAX {
        of(i, 0);
    }
    assert!(usages.0.read().by_name.len() <= super::IDLE_MAX + super::IDLE_MAX / 2);
    assert!(Arc::ptr_eq(&in_use, &of(1, 0)));
    // The namespace is idle, but its rate is still used up.
    assert!(publish(0).is_err());
    for i in 2..3 * super::IDLE_MAX {
        of(i, 100);
    }
    let name = Namespace::parse("n0").unwrap();
    assert!(!usages.0.read().by_name.contains_key(&name), "dropped after its rate has recovered");
    assert!(publish(100).is_ok());
}
