//! Checks of what the replicator parses from links, shared by unit tests and fuzz targets.

use bytes::Bytes;
use waxwing_base::types::{ClusterName, TopicHasher};

use super::codec;

pub fn frame(bytes: &[u8]) -> Option<String> {
    let hasher = TopicHasher::new(&ClusterName::parse("fuzzed").expect("a valid name"));
    let _ = crate::pings::Ping::decode(bytes);
    let frame = codec::decode(Bytes::copy_from_slice(bytes), &hasher).ok()?;
    Some(format!("{frame:?}"))
}
