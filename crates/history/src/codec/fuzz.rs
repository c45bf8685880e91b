//! Checks of calls about logs, shared by unit tests and fuzz targets.

use bytes::Bytes;
use waxwing_base::types::{ClusterName, Time, TopicHasher};

use super::{Call, Reply, call, parse_call, parse_reply, reply};

const NOW: Time = Time::from_millis(1_000_000);

fn hasher() -> TopicHasher {
    TopicHasher::new(&ClusterName::parse("fuzzed").expect("a valid name"))
}

pub fn check_call(bytes: &[u8]) -> Option<String> {
    let parse = |bytes: Bytes| parse_call(bytes, &hasher(), NOW);
    let parsed: Call = parse(Bytes::copy_from_slice(bytes)).ok()?;
    let again = parse(call(&parsed, NOW)).expect("an encoded call decodes");
    assert_eq!(format!("{again:?}"), format!("{parsed:?}"));
    Some(format!("{parsed:?}"))
}

pub fn check_reply(bytes: &[u8]) -> Option<String> {
    let parse = |bytes: Bytes| parse_reply(bytes, &hasher());
    let parsed: Reply = parse(Bytes::copy_from_slice(bytes)).ok()?;
    let again = parse(reply(&parsed)).expect("an encoded reply decodes");
    assert_eq!(format!("{again:?}"), format!("{parsed:?}"));
    Some(format!("{parsed:?}"))
}

mod samples {
    use std::sync::Arc;
    use std::time::Duration;

    use waxwing_base::types::{Incarnation, Namespace, NodeName, Topic};
    use waxwing_pubsub::batch::Head;
    use waxwing_pubsub::history::copies::{CountingCopy, Tail};
    use waxwing_pubsub::history::log::{Content, Deletion, Item, Items, NewerTopics, TopicItems};
    use waxwing_pubsub::history::{LogPart, Position, Since, Stamp, Start};
    use waxwing_pubsub::once::{Durability, SeenKey};
    use waxwing_pubsub::{Batch, MessagesBuilder, OnceKey, Origin};

    use super::super::{HeardStart, KeyAnswer, KeyUse, KeysAnswer, Offer, Read, Usage, ago};
    use super::{Call, NOW, Reply, hasher};

    fn origin() -> Arc<Origin> {
        Arc::new(Origin::new(&NodeName::parse("a").expect("the sample is valid"), Incarnation(7)))
    }

    fn start() -> Start {
        origin().start()
    }

    fn topic(name: &str) -> Topic {
        hasher().topic(&Namespace::default(), name, 100).expect("the sample is valid")
    }

    fn batch() -> Arc<Batch> {
        let mut messages = MessagesBuilder::default();
        messages.push(b"one", "event", [("name", "value")]);
        messages.push(b"two", "", []);
        let (topic, exclude) = (topic("room"), None);
        let head = Head { topic, first: 5, count: 2, time_ms: 9, exclude, ticket: 0 };
        Arc::new(
            Batch::local(head, messages.finish(), origin())
                .with_stamped_history(start(), Some(Stamp(11))),
        )
    }

    fn key() -> Option<KeyUse> {
        Some(KeyUse { key: OnceKey::from_bits(5)?, start: start(), first: 5, time_ms: 9 })
    }

    fn deletion() -> Deletion {
        Deletion {
            namespace: Namespace::default(),
            topic: Some(topic("room")),
            message: Some((start(), 5)),
            user: Some("ann".into()),
            key: None,
        }
    }

    fn items() -> Items {
        let item = |last, seconds, content| {
            let (at, user) = (ago(NOW, Duration::from_secs(seconds)), Some("ann".into()));
            Item { last, before: 3, at, user, highest: Stamp(last), keys: Vec::new(), content }
        };
        let items = vec![
            item(6, 30, Content::Batch(batch())),
            item(8, 20, Content::Evicted(topic("old"))),
            item(9, 10, Content::Deletion(Arc::new(deletion()))),
        ];
        Items { items, upto: 12, floor: 2, has_lost_values: false, coverage: Default::default() }
    }

    pub(super) fn calls() -> Vec<(&'static str, Call)> {
        let (start, node): (_, Arc<str>) = (start(), "a".into());
        let append = |after, items, generation: Option<u64>| {
            let node = node.clone();
            let ended_at = generation.map(|_| ago(NOW, Duration::from_secs(5)));
            Call::Append { start, node, after, items, generation, ended_at, offer: None }
        };
        let offer = Some(Offer {
            size: Usage { bytes: 9, memory: 20 },
            namespace_bytes: 5,
            is_spare: true,
        });
        let counting = CountingCopy { generation: 3, keeper: "b".into(), node: node.clone() };
        let mut position = Position::default();
        position.set(start, 4);
        let topics = vec![
            (topic("room"), Since::Position(position)),
            (topic("new"), Since::Position(Position::default())),
            (topic("room"), Since::Time(8)),
            (topic("room"), Since::Last(1)),
        ];
        vec![
            ("append-stamps", append(Some(4), items(), Some(3))),
            (
                "offer",
                Call::Append {
                    start,
                    node: node.clone(),
                    after: None,
                    items: Items { has_lost_values: true, ..Items::default() },
                    generation: None,
                    ended_at: None,
                    offer,
                },
            ),
            ("delete-key", Call::Delete(Deletion { key: key(), ..deletion() }, Stamp(12))),
            ("ask", append(None, Items::default(), None)),
            ("counts", Call::Counts { start, counting }),
            ("tail", Call::Tail { start, after: 4 }),
            ("read", Call::Read(Read { topics, ended: vec![start], bytes_max: 1_000 })),
            ("delete", Call::Delete(deletion(), Stamp::default())),
            ("latest", Call::Latest(vec![(topic("room"), Stamp(11))])),
            ("keys", Call::Keys(vec![(topic("room"), key_use().key)])),
        ]
    }

    fn key_use() -> KeyUse {
        KeyUse { key: OnceKey::of_outbox(b"rows"), start: start(), first: 5, time_ms: 1_000 }
    }

    pub(super) fn replies() -> Vec<(&'static str, Reply)> {
        let durability = Durability { copied: 6, stored: Some(4) };
        let seen = SeenKey { used: key_use(), durability, is_lost: false };
        let mut logged = Position::default();
        logged.set(start(), 12);
        let topics = vec![(topic("room"), 6)];
        let topics = NewerTopics { topics, upto: 12, more: true, floor: 2 };
        let part = |generation, batches| LogPart {
            start: start(),
            generation,
            upto: 12,
            items: TopicItems {
                unlisted_upto: 0,
                batches,
                floor: 2,
                more: true,
                highest: Stamp(12),
                ..TopicItems::default()
            },
            is_newer: true,
            is_old: true,
        };
        let parts = vec![part(None, vec![batch()]), part(Some(3), Vec::new())];
        let heard = [None, Some((start(), 9))].map(|ended| HeardStart {
            start: start(),
            generation: 3,
            node: "a".into(),
            ended,
            ended_ago: ended.map(|_| Duration::from_secs(5)),
            is_missing: false,
        });
        let heard = heard.into();
        vec![
            ("copy", Reply::Append(Some(12))),
            ("full", Reply::Full),
            ("deleted-key", Reply::Delete { messages: 1, logs: Vec::new(), key: key() }),
            ("no-copy", Reply::Append(None)),
            ("heard", Reply::Counts),
            (
                "tail",
                Reply::Tail(Tail { heard: 3, generation: Some(2), topics, is_restored: false }),
            ),
            ("read-stamps", Reply::Read { topics: vec![parts, Vec::new()], heard }),
            ("deleted-logs", Reply::Delete { messages: 2, logs: vec![(start(), 2)], key: None }),
            ("latest-heard", Reply::Latest),
            (
                "keys",
                Reply::Keys(KeysAnswer {
                    keys: vec![KeyAnswer { seen: Some(seen), value: (Stamp(11), true) }],
                    logged,
                }),
            ),
            ("refused", Reply::Refused("why".to_owned())),
        ]
    }
}

/// Encoded calls of all kinds.
pub fn sample_calls() -> Vec<(&'static str, Vec<u8>)> {
    let calls = samples::calls().into_iter();
    calls.map(|(name, one)| (name, call(&one, NOW).to_vec())).collect()
}

pub fn sample_replies() -> Vec<(&'static str, Vec<u8>)> {
    let replies = samples::replies().into_iter();
    replies.map(|(name, one)| (name, reply(&one).to_vec())).collect()
}

#[cfg(test)]
mod tests {
    use waxwing_runtime::supervise::Clock;

    use super::{
        Call, check_call, check_reply, hasher, parse_call, sample_calls, sample_replies, samples,
    };

    /// Otherwise a message would live longer with each restart of a node.
    #[test]
    fn message_stays_old_on_a_node_that_has_just_started() {
        let now = Clock::new().of_node().now();
        let (name, bytes) = sample_calls().swap_remove(0);
        let Ok(Call::Append { items, .. }) = parse_call(bytes.into(), &hasher(), now) else {
            panic!("{name} has no items");
        };
        assert_eq!((now - items.items[0].at).as_secs(), 30);
    }

    #[test]
    fn calls_and_replies_decode_after_encoding() {
        for ((name, one), (_, bytes)) in samples::calls().iter().zip(sample_calls()) {
            assert_eq!(check_call(&bytes), Some(format!("{one:?}")), "{name}");
        }
        for ((name, one), (_, bytes)) in samples::replies().iter().zip(sample_replies()) {
            assert_eq!(check_reply(&bytes), Some(format!("{one:?}")), "{name}");
        }
    }
}
