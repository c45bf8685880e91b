//! Pages of history, for all fronts.

use waxwing_pubsub::Batch;
use waxwing_router::HistoryPage;

/// A page whose messages have the form of a protocol.
#[derive(Debug)]
pub struct EncodedPage<T> {
    pub messages: Vec<T>,
    /// The position after the last message.
    pub position: String,
    pub more: bool,
    /// Why messages may be missing. `None` if none are.
    pub reason: Option<&'static str>,
}

/// Encodes as many batches as fit into `bytes_max`, but at least one. `encode` returns the messages
/// of a batch and their size.
pub fn encode_page<T>(
    page: HistoryPage,
    bytes_max: usize,
    encode: impl Fn(&Batch) -> (Vec<T>, usize),
) -> EncodedPage<T> {
    let HistoryPage { batches, mut position, mut more, loss } = page;
    let (mut messages, mut bytes, mut reached) = (Vec::new(), 0, None);
    for batch in &batches {
        let (encoded, size) = encode(batch);
        bytes += size;
        if bytes > bytes_max
            && let Some(reached) = reached
        {
            (position, more) = (reached, true);
            break;
        }
        messages.extend(encoded);
        reached = batch.position().cloned();
    }
    let (position, reason) = (position.to_string(), loss.map(|loss| loss.as_str()));
    EncodedPage { messages, position, more, reason }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use waxwing_base::types::{ClusterName, Incarnation, Namespace, NodeName, TopicHasher};
    use waxwing_pubsub::batch::Head;
    use waxwing_pubsub::history::{Loss, Position};
    use waxwing_pubsub::{Batch, Messages, Origin};
    use waxwing_router::HistoryPage;

    use super::encode_page;

    #[test]
    fn full_page_ends_after_a_complete_batch() {
        let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
        let topic = hasher.topic(&Namespace::default(), "t", 9).unwrap();
        let origin = Arc::new(Origin::new(&NodeName::parse("a").unwrap(), Incarnation(7)));
        let position = |last| Position::parse(&origin.id_string(last)).unwrap();
        let batch = |first| {
            let topic = topic.clone();
            let head = Head { topic, first, count: 1, time_ms: 0, exclude: None, ticket: 0 };
            let batch = Batch::local(head, Messages::single("x".into()), origin.clone());
            let batch = batch.with_history(origin.start());
            Arc::new(batch.part(first..first + 1, Some(position(first))))
        };
        let page = HistoryPage {
            batches: vec![batch(1), batch(5), batch(6)],
            position: position(9),
            more: false,
            loss: Some(Loss::Evicted),
        };
        let encode = |batch: &Batch| (vec![batch.last()], 100);
        let cases: [(usize, &[u64], u64, bool); 3] =
            [(1, &[1], 1, true), (299, &[1, 5], 5, true), (300, &[1, 5, 6], 9, false)];
        for (bytes_max, messages, last, more) in cases {
            let encoded = encode_page(page.clone(), bytes_max, encode);
            assert_eq!((&*encoded.messages, encoded.more), (messages, more), "{bytes_max}");
            assert_eq!(encoded.position, origin.id_string(last));
            assert_eq!(encoded.reason, Some("evicted"));
        }
    }
}
