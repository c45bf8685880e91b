//! Test helpers: a small in-process cluster, and batches like those from a node.

#![allow(clippy::unwrap_used, missing_debug_implementations, reason = "test helpers")]

mod history;
mod node;

use prost::Message as _;
use waxwing_proto::v1;

use crate::Batch;
pub use node::{Hub, Node};

/// A batch with one message, encoded like a batch from a node.
pub fn batch(
    topic: &str,
    origin: &str,
    id: &str,
    event: &str,
    (name, value): (&str, &str),
    payload: &'static [u8],
) -> Batch {
    let message = v1::Message {
        id: id.to_owned(),
        seq: 7,
        time: Some(prost_types::Timestamp { seconds: 1, nanos: 500_000_000 }),
        event: event.to_owned(),
        headers: [(name.to_owned(), value.to_owned())].into(),
        payload: payload.into(),
    };
    let (topic, origin) = (topic.to_owned(), origin.to_owned());
    let batch = v1::Batch { topic, origin, messages: vec![message] };
    Batch::scan(batch.encode_to_vec().into()).unwrap()
}
