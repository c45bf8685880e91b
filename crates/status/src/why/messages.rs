//! Rows for the messages of a batch. They have no content.

use std::ops::Range;

use waxwing_base::grpc::PREFIX_LEN;
use waxwing_base::protobuf::Fields;
use waxwing_pubsub::Batch;

use super::facts::MessageRow;
use crate::words::short;

/// The last messages of the batch, the latest first, at most `most`. Their ages are 0. There are
/// none if the topic is not text.
///
/// The fields are those of `ServerFrame` and its messages in `frames.proto`.
pub(crate) fn rows(batch: &Batch, most: usize) -> Vec<MessageRow> {
    if batch.count() == 0 || !batch.topic().is_text() {
        return Vec::new();
    }
    let grpc: &[u8] = batch.grpc();
    let fields = |at: Range<usize>, number: u32| {
        let mut fields = Fields::new(grpc, at);
        std::iter::from_fn(move || fields.next_bytes(number))
    };
    let mut messages: Vec<Range<usize>> = Vec::new();
    for event in fields(PREFIX_LEN.min(grpc.len())..grpc.len(), 1) {
        for batch in fields(event, 3) {
            messages.extend(fields(batch, 3));
        }
    }
    let last =
        |message: &Range<usize>, number| fields(message.clone(), number).last().unwrap_or_default();
    let text = |at: Range<usize>| short(&String::from_utf8_lossy(&grpc[at]));
    let row = |message: Range<usize>| MessageRow {
        id: text(last(&message, 1)),
        node: batch.origin().to_string(),
        event: text(last(&message, 4)),
        bytes: last(&message, 6).len() as u64,
        ..MessageRow::default()
    };
    messages.into_iter().rev().take(most).map(row).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use waxwing_base::types::{ClusterName, Incarnation, Namespace, NodeName, TopicHasher};
    use waxwing_pubsub::batch::Head;
    use waxwing_pubsub::{Batch, MessagesBuilder, Origin};

    use super::rows;

    fn batch(topic: &[u8]) -> (Batch, Arc<Origin>) {
        let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
        let topic = hasher.binary_topic(&Namespace::default(), topic, 100).unwrap();
        let mut messages = MessagesBuilder::default();
        for (payload, event) in [("secret", "typing"), ("", ""), ("more", "typing")] {
            messages.push(payload.as_bytes(), event, [("header", "secret")]);
        }
        let origin = Arc::new(Origin::new(&NodeName::parse("a").unwrap(), Incarnation(7)));
        let head = Head { topic, first: 5, count: 3, time_ms: 1, exclude: None, ticket: 0 };
        (Batch::local(head, messages.finish(), origin.clone()), origin)
    }

    #[test]
    fn rows_have_sizes_and_no_content() {
        let (own, origin) = batch(b"room");
        let from_peer = Batch::ready_made(own.head().clone(), "a".into(), own.grpc().clone());
        for batch in [own, from_peer] {
            let rows = rows(&batch, 2);
            assert!(!format!("{rows:?}").contains("secret"), "{rows:?}");
            let rows: Vec<_> =
                rows.iter().map(|row| (&*row.id, &*row.node, &*row.event, row.bytes)).collect();
            let (last, middle) = (origin.id_string(7), origin.id_string(6));
            assert_eq!(rows, [(&*last, "a", "typing", 4), (&*middle, "a", "", 0)]);
        }
    }

    #[test]
    fn names_of_redis_clients_can_be_any_bytes() {
        assert!(rows(&batch(b"\xff").0, 9).is_empty());
    }
}
