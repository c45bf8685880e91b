//! Checks that fuzzers run on the frames of a client.

use bytes::{BufMut, Bytes, BytesMut};
use waxwing_base::types::{ClusterName, Namespace, TopicHasher};
use waxwing_config::Limits;
use waxwing_proto::frames::put_prefix;

use super::decode::{Decoder, Part};

/// Decodes `bytes`, a frame without its prefix, twice in a row. A run can continue from one frame
/// to the next.
pub fn frames(bytes: &[u8]) -> Option<String> {
    let hasher = TopicHasher::new(&ClusterName::parse("fuzzed").expect("a valid name"));
    let limits = Limits { payload: 4_096, ..Limits::default() };
    let mut frames = BytesMut::new();
    for _ in 0..2 {
        put_prefix(&mut frames, bytes.len());
        frames.put_slice(bytes);
    }
    let frames: Bytes = frames.freeze();
    let mut decoder = Decoder::new(Namespace::default(), hasher);
    let mut requests = decoder.requests(frames, &limits);
    let (mut messages, mut others) = (0, 0);
    loop {
        match requests.next() {
            Ok(Some(Part::Run(run))) => messages += run.messages.len(),
            Ok(Some(Part::Request { .. } | Part::Refused { .. })) => others += 1,
            Ok(None) => return Some(format!("{messages} messages, {others} other requests")),
            Err(_) => return None,
        }
    }
}
