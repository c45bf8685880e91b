//! Checks of what the router parses from links, shared by unit tests and fuzz targets.

use bytes::Bytes;
use waxwing_base::types::{ClusterName, TopicHasher};
use waxwing_history::fuzz as history;

use super::codec::{self, Item};

pub fn control(bytes: &[u8]) -> Option<String> {
    let control = codec::parse_control(Bytes::copy_from_slice(bytes)).ok()?;
    assert_eq!(codec::parse_control(codec::control(&control)).as_ref(), Ok(&control));
    Some(format!("{control:?}"))
}

pub fn item(bytes: &[u8]) -> Option<String> {
    let hasher = TopicHasher::new(&ClusterName::parse("fuzzed").expect("a valid name"));
    let item = codec::parse_item(Bytes::copy_from_slice(bytes), &"peer".into(), &hasher).ok()?;
    Some(match item {
        Item::Batch(batch) => {
            // Every format that subscribers receive.
            let _ = batch.grpc();
            let _ = batch.resp(waxwing_pubsub::Resp::Two);
            let _ = batch.resp(waxwing_pubsub::Resp::Three);
            format!("batch for {:?}", batch.topic())
        }
        Item::Share(share, timeout) => format!("{share:?} {timeout:?}"),
        Item::GroupGap(gap) => format!("{gap:?}"),
        Item::Reply { namespace, inbox, event } => format!("reply {namespace} {inbox} {event:?}"),
        Item::Gap { topic, missing, certain } => format!("gap {topic:?} {missing} {certain}"),
        Item::Marker { ticket, start, next, .. } => format!("marker {ticket} {start:?} {next}"),
        Item::InterestBarrier { version } => format!("place {version}"),
    })
}

pub fn ping(bytes: &[u8]) -> Option<String> {
    Some(format!("{:?}", codec::parse_ping(Bytes::copy_from_slice(bytes)).ok()?))
}

pub fn history_call(bytes: &[u8]) -> Option<String> {
    history::check_call(bytes)
}

pub fn history_reply(bytes: &[u8]) -> Option<String> {
    history::check_reply(bytes)
}

pub fn sample_history_calls() -> Vec<(&'static str, Vec<u8>)> {
    history::sample_calls()
}

pub fn sample_history_replies() -> Vec<(&'static str, Vec<u8>)> {
    history::sample_replies()
}

pub fn sample_frames() -> Vec<(&'static str, Vec<u8>)> {
    use waxwing_base::types::{Namespace, Pattern, SessionId};
    use waxwing_pubsub::history::Stamp;
    use waxwing_pubsub::interest::{Change, Subject};

    use super::codec::{Control, NamesWanted};
    use super::{SessionKnown, SessionMoved};
    let changes = vec![
        Change { subject: Subject::Topic(99), subscriptions: 2 },
        Change {
            subject: Subject::Pattern(Pattern {
                namespace: Namespace::default(),
                glob: b"room:*".as_slice().into(),
            }),
            subscriptions: 1,
        },
    ];
    let moved = SessionMoved { session: SessionId([7; 16]), epoch: 3, overlap: true, ended: false };
    let wanted = NamesWanted {
        ticket: 4,
        namespace: Namespace::default(),
        glob: Bytes::from_static(b"a*"),
        cursor: Bytes::new(),
    };
    let all = [
        (
            "snapshot",
            Control::SnapshotPart {
                version: 5,
                first: true,
                last: Some(77),
                changes: changes.clone(),
            },
        ),
        ("changes", Control::Changes { from: 6, changes }),
        ("applied", Control::Applied { version: 6 }),
        ("snapshot-wanted", Control::SnapshotWanted),
        ("delivered", Control::Delivered { ticket: 1, subscriptions: 2 }),
        ("session-moved", Control::SessionMoved { ticket: 2, moved }),
        (
            "session-known",
            Control::SessionKnown { ticket: 2, known: SessionKnown { known: true, epoch: 3 } },
        ),
        ("sync", Control::Sync { ticket: 3, stamp: None }),
        ("sync-stamp", Control::Sync { ticket: 3, stamp: Some(Stamp(11)) }),
        ("stamp-seen", Control::StampSeen { ticket: 3 }),
        ("names-wanted", Control::NamesWanted(wanted)),
        ("names", Control::Names { ticket: 4, names: vec![Bytes::from_static(b"ab")], next: None }),
    ];
    all.into_iter().map(|(name, one)| (name, codec::control(&one).to_vec())).collect()
}
