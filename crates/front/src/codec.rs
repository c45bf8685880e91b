//! Decodes batches for fronts that answer with single messages.

use prost::Message as _;
use waxwing_proto::frames::PREFIX_LEN;
use waxwing_proto::v1;
use waxwing_pubsub::Batch;

/// Decodes the form that gRPC clients receive. The payloads share its memory.
pub fn decode_batch(batch: &Batch) -> Option<v1::Batch> {
    let mut frame = batch.grpc().clone();
    let frame = v1::ServerFrame::decode(frame.split_off(PREFIX_LEN.min(frame.len()))).ok()?;
    match frame.events.into_iter().next()?.kind? {
        v1::event::Kind::Batch(batch) => Some(batch),
        _ => None,
    }
}
