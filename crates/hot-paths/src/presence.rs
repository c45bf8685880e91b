//! Merges presence changes of another node.

use std::time::Duration;

use bytes::Bytes;
use waxwing_presence::{Answer, Delta, Diff, Owner, Track, Tracker, Untrack};

use crate::types::{Replica, SessionId, Time};

/// The operations of a tracker after `from`.
fn delta(tracker: &Tracker, replica: &Replica, from: u64) -> Delta {
    match tracker.interval(replica, from, 1_000, Time::ZERO) {
        Answer::Interval(delta) => delta,
        other => panic!("not an interval: {other:?}"),
    }
}

/// Two deltas: 200 clients join. Then half of them change their metadata and the others leave.
pub(super) fn merge() -> Box<dyn FnMut()> {
    const CLIENTS: u8 = 200;
    let (source, topic, now) = (crate::replica("a"), crate::topic(), Time::ZERO);
    let mut tracker = Tracker::new(source.clone());
    let track = |tracker: &mut Tracker, client: u8, meta: Option<&'static [u8]>| {
        let session = SessionId([client + 1; 16]);
        let owner = Owner { session, epoch: 1, linger: Duration::from_secs(10) };
        let (key, id) = (format!("user:{client}").into(), Some("1".into()));
        let (topic, diff) = (topic.clone(), &mut Diff::new());
        match meta {
            Some(meta) => {
                let meta = Bytes::from_static(meta);
                let track = Track { topic, key, id, meta, revision: 0 };
                tracker.track(&owner, &track, now, 0, diff).expect("a valid presence");
            }
            None => {
                let untrack = Untrack { topic, key, id, release: None };
                tracker.untrack(session, &untrack, now, diff);
            }
        }
    };
    for client in 0..CLIENTS {
        track(&mut tracker, client, Some(br#"{"status":"online"}"#));
    }
    let joins = delta(&tracker, &source, 0);
    for client in 0..CLIENTS {
        track(&mut tracker, client, (client % 2 == 0).then_some(br#"{"status":"away"}"#));
    }
    let changes = delta(&tracker, &source, joins.to);
    Box::new(move || {
        let (mut tracker, mut diff) = (Tracker::new(crate::replica("b")), Diff::new());
        tracker.replica_up(&source, now, &mut diff);
        for delta in [&joins, &changes] {
            tracker.merge(&source.name, delta.clone(), now, &mut diff).expect("a valid delta");
        }
        assert_eq!(diff.0.len(), 2 * usize::from(CLIENTS));
    })
}
