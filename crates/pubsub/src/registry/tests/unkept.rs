//! Tests of events that a topic with history does not keep.

use waxwing_base::history_rules::{HistoryRules, Keep, KeptEvents, PatternHistory};

use super::*;
use crate::MessagesBuilder;
use crate::history::Position;
use crate::mailbox::Fill;

const NOW: Time = Time::from_millis(1);

#[derive(Debug)]
struct Events([String; 2]);

impl KeptEvents for Events {
    fn of_topic(&self, _: &Topic) -> Option<&[String]> {
        Some(&self.0)
    }
}

/// The topic `room` keeps `chat`, and messages without an event.
fn registry() -> Registry {
    let room = PatternHistory::keeping("room", Keep { messages: 9, ..Keep::DEFAULT });
    let rules = HistoryRules::of_default_namespace(&[room]);
    let registry = Registry::default();
    registry.history().turn_on();
    registry.history().rules.write().replace(Arc::new(rules), 1);
    registry.set_kept_events(Some(Arc::new(Events(["chat".into(), "message".into()]))));
    registry
}

fn messages(events: &[&str]) -> Messages {
    let mut builder = MessagesBuilder::default();
    events.iter().for_each(|event| builder.push(b"x", event, []));
    builder.finish()
}

/// Delivers `typing` from the node `b`.
async fn typing(registry: &Registry, first: u64) {
    let head = Head { topic: topic("room"), first, count: 1, time_ms: 0, exclude: None, ticket: 0 };
    let batch = Batch::payloads(head, "b".into(), messages(&["typing"]));
    registry.deliver(&Arc::new(batch), NOW).await;
}

fn numbers(mailbox: &Mailbox) -> Vec<u64> {
    received(mailbox).into_iter().map(|(_, number)| number).collect()
}

#[test]
fn messages_are_split_by_their_events() {
    let (registry, room) = (registry(), topic("room"));
    let mixed = messages(&["chat", "", "typing", "cursor", "chat"]);
    let parts = registry.split_by_history(&room, &mixed).unwrap();
    let parts: Vec<_> = parts.iter().map(|it| (it.len(), registry.leaves_out(&room, it))).collect();
    assert_eq!(parts, [(2, false), (2, true), (1, false)]);
    assert!(registry.split_by_history(&room, &messages(&["chat", ""])).is_none());
    assert!(registry.split_by_history(&topic("without history"), &mixed).is_none());
}

#[tokio::test]
async fn unkept_event_follows_missed_messages_without_gap() {
    let (registry, room, returning) = (registry(), topic("room"), mailbox(1));
    let join = returning.begin_join(&room, Position::default());
    registry.subscribe(&returning, &room);
    typing(&registry, 1).await;
    let hole = registry.begin_fill(&returning, &room, Some(join)).unwrap();
    typing(&registry, 2).await;
    assert_eq!(numbers(&returning), [0; 0]);
    registry.fill(&returning, &room, &hole, Fill::default());
    typing(&registry, 3).await;
    assert_eq!(numbers(&returning), [2, 3]);
    assert_eq!(returning.report().gaps, [0; 4]);
}

#[tokio::test]
async fn full_mailbox_drops_unkept_events_without_gap() {
    let registry = registry();
    let slow = Arc::new(Mailbox::new(1, SessionId([1; 16]), 2_000));
    registry.subscribe(&slow, &topic("room"));
    for number in 1..=20 {
        typing(&registry, number).await;
    }
    let got = numbers(&slow).len() as u64;
    let report = slow.report();
    assert!(got < 20);
    assert_eq!((report.dropped, report.gaps), (20 - got, [0; 4]));
}

/// The client would take the id of the event for its position, and drop the lost messages.
#[tokio::test]
async fn unkept_event_does_not_overtake_lost_messages() {
    let (registry, by_name, redis) = (registry(), mailbox(1), each_match(2));
    let (peer, start) = ("b".into(), Start::new(2, 0));
    registry.history().progress.lock().on_marker(&peer, Some(start), 1, 1, NOW);
    for mailbox in [&by_name, &redis] {
        registry.subscribe(mailbox, &topic("room"));
    }
    typing(&registry, 1).await;
    registry.history().progress.lock().doubt(&peer);
    typing(&registry, 3).await;
    assert_eq!((numbers(&by_name), numbers(&redis)), (vec![1], vec![1, 3]));
}
