//! Tests of parts of batches, and of marks.

use proptest::prelude::*;
use prost::Message as _;
use waxwing_base::grpc::PREFIX_LEN;
use waxwing_base::types::{ClusterName, Namespace, TopicHasher};
use waxwing_proto::v1;

use super::*;
use crate::MessagesBuilder;

fn origin() -> Arc<Origin> {
    Arc::new(Origin::new(&NodeName::parse("a").unwrap(), Incarnation(7)))
}

fn topic(name: &str) -> Topic {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    hasher.topic(&Namespace::default(), name, 100).unwrap()
}

fn batch(first: u64, messages: &[(String, Vec<u8>)]) -> Batch {
    let mut builder = MessagesBuilder::default();
    for (event, payload) in messages {
        builder.push(payload, event, [("a", "b")]);
    }
    let count = messages.len() as u32;
    let exclude = Some(SessionId([3; 16]));
    let head = Head { topic: topic("room:1"), first, count, time_ms: 1_500, exclude, ticket: 0 };
    let mut messages = builder.finish();
    messages.set_sender(Some("ann"));
    Batch::local(head, messages, origin()).with_history(origin().start())
}

proptest! {
    /// A part is what its messages would be without the others, wherever the batch comes from.
    #[test]
    fn part_equals_batch_of_its_messages(
        messages in prop::collection::vec(("[a-z]{0,4}", prop::collection::vec(any::<u8>(), 0..200)), 1..9),
        from in 0_usize..9,
        count in 1_usize..9,
    ) {
        const FIRST: u64 = 300;
        let from = from.min(messages.len() - 1);
        let end = messages.len().min(from + count);
        let (start, first) = (origin().start(), FIRST + from as u64);
        let local = batch(FIRST, &messages);
        let received = Batch::ready_made(local.head().clone(), "a".into(), local.grpc().clone());
        let expected = batch(first, &messages[from..end]);
        let mut position = Position::default();
        position.set(start, expected.last());
        expected.set_position(position.clone());
        for whole in [local, received.with_history(start)] {
            // The batch has no numbers behind its last message.
            let last = if end == messages.len() { u64::MAX } else { FIRST + end as u64 };
            let part = whole.part(first..last, Some(position.clone()));
            prop_assert_eq!((part.count(), part.head().first), (expected.count(), first));
            prop_assert_eq!((part.last(), part.start()), (expected.last(), Some(start)));
            prop_assert_eq!(part.head().exclude, expected.head().exclude);
            prop_assert_eq!(part.position(), Some(&position));
            prop_assert_eq!(part.grpc(), expected.grpc());
            prop_assert_eq!(part.resp(Resp::Two), expected.resp(Resp::Two));
            prop_assert_eq!(part.sender(), Some("ann"));
            for form in [WebForm::Phoenix, WebForm::Poll, WebForm::Events] {
                prop_assert_eq!(part.web(form), expected.web(form));
                prop_assert_eq!(part.web_with_details(form), expected.web_with_details(form));
            }
        }
    }

    /// A peer can send anything.
    #[test]
    fn invalid_grpc_form_has_parts(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let head = Head { count: 3, ..batch(1, &[]).head().clone() };
        let received = Batch::ready_made(head, "a".into(), bytes.into());
        prop_assert_eq!(received.part(2..3, None).count(), 1);
        received.web_with_details(WebForm::Phoenix);
    }
}

#[test]
fn mark_has_position_and_no_message() {
    let mut position = Position::default();
    position.set(origin().start(), 9);
    let mark = Batch::mark(topic("room:1"), origin(), position.clone());
    let frame = v1::ServerFrame::decode(&mark.grpc()[PREFIX_LEN..]).unwrap();
    let expected = v1::Mark { topic: "room:1".to_owned(), position: position.to_string() };
    assert_eq!(frame.events.len(), 1);
    assert_eq!(frame.events[0].kind, Some(v1::event::Kind::Mark(expected)));
    assert_eq!((mark.count(), mark.position()), (0, Some(&position)));
    assert!(mark.resp(Resp::Three).is_empty());
    let phoenix = format!(r#"[null,"{position}","room:1","mark",{{}}]"#);
    assert!(mark.web(WebForm::Phoenix).ends_with(phoenix.as_bytes()));
    assert_eq!(mark.web(WebForm::Events), format!("id: {position}\n\n").as_bytes());
}
