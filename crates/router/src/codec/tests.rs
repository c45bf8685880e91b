//! Frames decode to what was encoded, and invalid ones are rejected.

use proptest::prelude::*;
use waxwing_base::types::ClusterName;
use waxwing_pubsub::MessagesBuilder;
use waxwing_pubsub::batch::Head;

use waxwing_base::types::SessionId;

use super::*;

fn change() -> impl Strategy<Value = Change> {
    let topic = any::<u64>().prop_map(Subject::Topic);
    let pattern = "[a-z*]{1,8}".prop_map(|glob| {
        Subject::Pattern(Pattern { namespace: Namespace::default(), glob: glob.as_bytes().into() })
    });
    (prop_oneof![3 => topic, 1 => pattern], any::<u32>())
        .prop_map(|(subject, subscriptions)| Change { subject, subscriptions })
}

fn any_control() -> impl Strategy<Value = Control> {
    let changes = || prop::collection::vec(change(), 0..20);
    prop_oneof![
        (any::<u64>(), any::<u64>(), changes()).prop_map(|(version, digest, mut changes)| {
            changes.sort_by_key(|change| matches!(change.subject, Subject::Pattern(_)));
            Control::SnapshotPart {
                version,
                first: version % 2 == 0,
                last: (digest % 2 == 0).then_some(digest),
                changes,
            }
        }),
        (any::<u64>(), changes()).prop_map(|(from, changes)| Control::Changes { from, changes }),
        any::<u64>().prop_map(|version| { Control::Applied { version } }),
        Just(Control::SnapshotWanted),
        (any::<u64>(), 0..3_u64)
            .prop_map(|(ticket, stamp)| Control::Sync { ticket, stamp: Stamp(stamp).non_zero() }),
        any::<u64>().prop_map(|ticket| Control::StampSeen { ticket }),
        (any::<u64>(), any::<u64>())
            .prop_map(|(ticket, subscriptions)| Control::Delivered { ticket, subscriptions }),
        (any::<u64>(), any::<[u8; 16]>(), any::<u64>(), any::<bool>(), any::<bool>()).prop_map(
            |(ticket, session, epoch, overlap, ended)| {
                Control::SessionMoved {
                    ticket,
                    moved: SessionMoved { session: SessionId(session), epoch, overlap, ended },
                }
            }
        ),
        (any::<u64>(), any::<bool>(), any::<u64>()).prop_map(|(ticket, known, epoch)| {
            Control::SessionKnown { ticket, known: SessionKnown { known, epoch } }
        }),
        (any::<u64>(), any::<[u8; 16]>(), any::<bool>()).prop_map(|(ticket, session, pings)| {
            Control::PageProbe { ticket, probe: PageProbe { session: SessionId(session), pings } }
        }),
        (any::<u64>(), any::<u32>(), 0..3_usize).prop_map(|(ticket, ms, at)| {
            let lingering = PageState::Lingering(Duration::from_millis(ms.into()));
            Control::PageKnown {
                ticket,
                known: SessionKnown { known: true, epoch: ticket },
                state: [lingering, PageState::Silent, PageState::Alive][at],
            }
        }),
        (any::<u64>(), any::<[u8; 3]>()).prop_map(|(ticket, glob)| {
            let (namespace, glob) = (Namespace::default(), glob.to_vec().into());
            Control::NamesWanted(NamesWanted { ticket, namespace, glob, cursor: "\x01a".into() })
        }),
        (any::<u64>(), prop::collection::vec(any::<[u8; 3]>(), 0..5)).prop_map(
            |(ticket, names)| {
                let names = names.iter().map(|name| name.to_vec().into()).collect();
                Control::Names { ticket, names, next: (ticket % 2 == 0).then(Default::default) }
            }
        ),
    ]
}

#[test]
fn interest_barrier_is_its_own_summary() {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    let barrier = item(&MailboxEntry::InterestBarrier(7));
    assert_eq!(summary(&barrier), barrier);
    let read = parse_item(barrier, &"a".into(), &hasher).unwrap();
    assert!(matches!(read, Item::InterestBarrier { version: 7 }), "{read:?}");
}

proptest! {
    #[test]
    fn control_frame_decodes_after_encoding(one in any_control()) {
        prop_assert_eq!(parse_control(control(&one)), Ok(one));
    }

    #[test]
    fn binary_topic_decodes_after_encoding(name in prop::collection::vec(any::<u8>(), 1..20), payloads in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..20), 1..5)) {
        use waxwing_pubsub::{Origin, Resp};
        use waxwing_base::types::{Incarnation, NodeName};

        let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
        let topic = hasher.binary_topic(&Namespace::default(), &name, 100).unwrap();
        let mut messages = MessagesBuilder::default();
        payloads.iter().for_each(|payload| messages.push_raw(payload, &[]));
        let head = Head { topic, first: 1, count: payloads.len() as u32, time_ms: 1, exclude: None, ticket: 0 };
        let origin = Arc::new(Origin::new(&NodeName::parse("a").unwrap(), Incarnation(1)));
        let sent = Batch::local(head, messages.finish(), origin);
        let received = parse_item(encode_batch(&sent), &"a".into(), &hasher).unwrap();
        let Item::Batch(received) = received else { panic!("not a batch") };
        prop_assert_eq!(received.topic(), sent.topic());
        prop_assert_eq!(received.resp(Resp::Two), sent.resp(Resp::Two));
    }

    #[test]
    fn junk_never_panics(junk in prop::collection::vec(any::<u8>(), 0..200)) {
        let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
        let _ = parse_control(junk.clone().into());
        let _ = parse_item(junk.clone().into(), &"a".into(), &hasher);
        let _ = parse_ping(junk.into());
    }
}

#[test]
fn batch_with_history_needs_valid_numbers() {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    let start = Start::new(7, 0).to_string();
    for (start, first, count, is_valid) in [
        (&start, 1, 2, true),
        (&start, 0, 2, false),
        (&start, 1, 0, false),
        (&start, 1, 1_000, false),
        (&start, u64::MAX, 2, false),
        (&String::new(), u64::MAX, 1_000, true),
    ] {
        let batch = pb::Batch {
            namespace: Namespace::default().to_string(),
            topic: "room".into(),
            first,
            count,
            event: Bytes::from_static(&[0, 0, 0, 0, 2, 1, 2]),
            start: start.clone(),
            ..pb::Batch::default()
        };
        let parsed = parse_batch(batch, &"a".into(), &hasher);
        assert_eq!(parsed.is_ok(), is_valid, "{start:?} {first}+{count}");
    }
}
