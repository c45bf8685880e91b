//! Tests of the gaps that peers cause.

use waxwing_base::types::{ClusterName, Namespace, SessionId, TopicHasher};
use waxwing_pubsub::mailbox::MailboxEntry;

use super::*;

fn topic(name: &str) -> Topic {
    let hasher = TopicHasher::new(&ClusterName::parse("t").unwrap());
    hasher.topic(&Namespace::default(), name, 100).unwrap()
}

/// The topics of each gap at this barrier. `None` if all subscribers get a gap for any topic.
fn gaps_at(state: &mut PeerInner, version: u64) -> Option<Vec<Vec<Topic>>> {
    match state.on_interest_barrier(version) {
        GapRecipients::All => None,
        GapRecipients::These(recipients) => {
            Some(recipients.into_iter().map(|(_, topics)| topics).collect())
        }
    }
}

fn mailbox() -> Arc<Mailbox> {
    Arc::new(Mailbox::new(1, SessionId([1; 16]), 1 << 20))
}

/// The gap is content, so that it survives a link that breaks at that moment.
#[test]
fn gap_for_earlier_messages_is_first_content() {
    let name = NodeName::parse("b").unwrap();
    for (pending_gap, has_published, gaps) in [
        (PendingGap::Nothing, true, 0),
        (PendingGap::IfPublished, false, 0),
        (PendingGap::IfPublished, true, 1),
        (PendingGap::Gap, false, 1),
    ] {
        let peer = PeerState::new(&name, 0, Arc::default(), &Arc::default());
        let send_queue = Arc::new(Mailbox::send_queue(1, 1 << 20));
        let mut state =
            PeerInner { pending_gap, send_queue: Some(send_queue.clone()), ..PeerInner::default() };
        for _ in 0..2 {
            peer.open_send_queue(&mut state, || has_published);
        }
        assert!(peer.send_queue.read().is_some());
        let mut content = Vec::new();
        send_queue.take_entries(usize::MAX, &mut |entry| content.push(entry));
        let possible = Gap::possible(None, GapReason::Link);
        let is_it =
            |entry: &MailboxEntry| matches!(entry, MailboxEntry::Gap(gap) if **gap == possible);
        assert!(content.len() == gaps && content.iter().all(is_it), "{pending_gap:?}: {content:?}");
    }
}

#[test]
fn topic_gets_its_gap_at_its_barrier() {
    let mailbox = mailbox();
    let mut state = PeerInner::default();
    let subscribed = vec![(topic("early"), 3), (topic("late"), 7), (topic("too"), 3)];
    assert_eq!(state.remember(Unconfirmed::of(&mailbox, subscribed, Vec::new())), None);
    let named = |names: &[&str]| Some(vec![names.iter().map(|name| topic(name)).collect()]);
    assert_eq!(gaps_at(&mut state, 2), Some(vec![]));
    assert_eq!(gaps_at(&mut state, 4), named(&["early", "too"]));
    assert_eq!(gaps_at(&mut state, 6), Some(vec![]));
    assert_eq!(gaps_at(&mut state, 9), named(&["late"]));
    assert_eq!(gaps_at(&mut state, 12), Some(vec![]));
    let past = Unconfirmed::of(&mailbox, vec![(topic("past"), 11)], Vec::new());
    assert_eq!(state.remember(past), Some(vec![topic("past")]), "its barrier has passed");
}

/// Messages of a topic that the peer already knows arrive before any gap.
#[test]
fn topic_known_to_the_peer_gets_no_gap() {
    let mailbox = mailbox();
    let mut state = PeerInner::default();
    assert_eq!(gaps_at(&mut state, 5), Some(vec![]));
    let subscribed = vec![(topic("old"), 2), (topic("new"), 6)];
    assert_eq!(state.remember(Unconfirmed::of(&mailbox, subscribed, Vec::new())), None);
    assert_eq!(gaps_at(&mut state, 6), Some(vec![vec![topic("new")]]));
    assert_eq!(gaps_at(&mut state, 7), Some(vec![]));
}

#[test]
fn pattern_gets_a_gap_at_every_barrier() {
    let mailbox = mailbox();
    let pattern = Pattern::parse(&Namespace::default(), "p*", 100).unwrap();
    let mut state = PeerInner::default();
    let all = Unconfirmed::of(&mailbox, vec![(topic("own"), 2)], vec![(pattern, 5)]);
    assert_eq!(state.remember(all), None);
    let any = Some(vec![vec![]]);
    assert_eq!(
        [1, 3, 5].map(|version| gaps_at(&mut state, version)),
        [any.clone(), any.clone(), any]
    );
    assert_eq!(gaps_at(&mut state, 6), Some(vec![]));
}

#[test]
fn too_many_unconfirmed_subscriptions_cause_general_gaps() {
    let mailbox = mailbox();
    let mut state = PeerInner::default();
    let most = UNCONFIRMED_MAX as u64;
    for version in 1..=most + 1 {
        let one = Unconfirmed::of(&mailbox, vec![(topic("t"), version)], Vec::new());
        assert_eq!(state.remember(one), None);
    }
    for version in [5, most, most + 1] {
        assert_eq!(gaps_at(&mut state, version), None, "{version}");
    }
    assert_eq!(gaps_at(&mut state, most + 2), Some(vec![]));
}

#[test]
fn closed_mailboxes_free_their_places() {
    let mut state = PeerInner::default();
    for version in 1..=UNCONFIRMED_MAX as u64 {
        let one = Unconfirmed::of(&mailbox(), vec![(topic("t"), version)], Vec::new());
        assert_eq!(state.remember(one), None);
    }
    let here = mailbox();
    let one = Unconfirmed::of(&here, vec![(topic("t"), 20_000)], Vec::new());
    assert_eq!(state.remember(one), None);
    assert_eq!(gaps_at(&mut state, 20_000), Some(vec![vec![topic("t")]]));
}

#[test]
fn peer_is_gone_after_two_window_ages() {
    let state = PeerInner { gone_since: Some(Time::ZERO), ..PeerInner::default() };
    let is_gone = |ms| state.is_gone_for(Time::from_millis(ms), Duration::from_secs(30));
    assert_eq!([59_999, 60_000].map(is_gone), [false, true]);
}
