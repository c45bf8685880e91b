//! Encodes publishes directly from the caller's memory, without the generated types.

use bytes::{BufMut, Bytes, BytesMut};
use prost::encoding::{encode_varint, encoded_len_varint};
use waxwing_proto::frames::{PREFIX_LEN, put_prefix};

use super::message::{Confirm, Publish};

/// Reserves space for the gRPC prefix, which `seal` writes.
pub(crate) fn begin_frame(out: &mut BytesMut) {
    out.put_bytes(0, PREFIX_LEN);
}

/// Completes the gRPC message that `begin_frame` started.
pub(crate) fn seal(mut frame: BytesMut) -> Bytes {
    let len = frame.len() - PREFIX_LEN;
    let mut prefix = BytesMut::with_capacity(PREFIX_LEN);
    put_prefix(&mut prefix, len);
    frame[..PREFIX_LEN].copy_from_slice(&prefix);
    frame.freeze()
}

const LEN: u8 = 2;
const VARINT: u8 = 0;

const fn key(field: u8, wire: u8) -> u8 {
    (field << 3) | wire
}

/// Encoded length of a field with `len` bytes. The field number must be below 16.
fn bytes_len(len: usize) -> usize {
    1 + encoded_len_varint(len as u64) + len
}

/// Like `bytes_len`, but 0 for an empty value, which protobuf omits.
fn optional_len(len: usize) -> usize {
    if len == 0 { 0 } else { bytes_len(len) }
}

fn put_bytes(out: &mut BytesMut, field: u8, bytes: &[u8]) {
    out.put_u8(key(field, LEN));
    encode_varint(bytes.len() as u64, out);
    out.put_slice(bytes);
}

fn put_optional(out: &mut BytesMut, field: u8, bytes: &[u8]) {
    if !bytes.is_empty() {
        put_bytes(out, field, bytes);
    }
}

/// Encoded lengths of a publish and of its request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PublishLen {
    publish: usize,
    request: usize,
    /// The number of bytes that the publish adds to a frame.
    pub(crate) total: usize,
}

pub(crate) fn publish_len(publish: &Publish<'_>, once: &str, id: u64) -> PublishLen {
    let header =
        |(name, value): &(&str, &str)| bytes_len(bytes_len(name.len()) + bytes_len(value.len()));
    let flag = |set: bool| if set { 2 } else { 0 };
    let inner = optional_len(publish.topic.len())
        + optional_len(publish.payload.len())
        + optional_len(publish.event.len())
        + publish.headers.iter().map(header).sum::<usize>()
        + flag(publish.confirm != Confirm::None)
        + flag(publish.exclude_self)
        + optional_len(publish.only_node.len())
        + flag(publish.trace)
        + optional_len(once.len());
    let id = if id == 0 { 0 } else { 1 + encoded_len_varint(id) };
    let request = id + bytes_len(inner);
    PublishLen { publish: inner, request, total: bytes_len(request) }
}

/// Encodes the publish into a frame, directly from the caller's memory.
pub(crate) fn put_publish(
    out: &mut BytesMut,
    publish: &Publish<'_>,
    once: &str,
    id: u64,
    len: PublishLen,
) {
    let confirm = match publish.confirm {
        Confirm::None => 0,
        Confirm::Node => 1,
        Confirm::Cluster => 2,
    };
    out.put_u8(key(1, LEN)); // ClientFrame.requests
    encode_varint(len.request as u64, out);
    if id != 0 {
        out.put_u8(key(1, VARINT));
        encode_varint(id, out);
    }
    out.put_u8(key(5, LEN)); // Request.publish
    encode_varint(len.publish as u64, out);
    put_optional(out, 1, publish.topic.as_bytes());
    put_optional(out, 2, publish.payload);
    put_optional(out, 4, publish.event.as_bytes());
    for (name, value) in publish.headers {
        out.put_u8(key(5, LEN));
        encode_varint((bytes_len(name.len()) + bytes_len(value.len())) as u64, out);
        put_bytes(out, 1, name.as_bytes());
        put_bytes(out, 2, value.as_bytes());
    }
    if confirm != 0 {
        out.put_slice(&[key(6, VARINT), confirm]);
    }
    if publish.exclude_self {
        out.put_slice(&[key(7, VARINT), 1]);
    }
    put_optional(out, 8, publish.only_node.as_bytes());
    if publish.trace {
        out.put_slice(&[key(9, VARINT), 1]);
    }
    put_optional(out, 10, once.as_bytes());
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use prost::Message as _;
    use waxwing_proto::v1;

    use super::*;

    proptest! {
        #[test]
        fn publish_encoding_matches_prost(
            publishes in prop::collection::vec(
                (
                    ("\\PC{0,20}", prop::collection::vec(any::<u8>(), 0..300), "\\PC{0,9}", "\\PC{0,70}"),
                    prop::collection::vec(("\\PC{1,5}", "\\PC{0,5}"), 0..3),
                    (0u8..3, any::<bool>(), "[a-c]{0,2}", any::<bool>(), prop_oneof![Just(0), any::<u64>()]),
                ),
                1..5,
            )
        ) {
            let mut frame = BytesMut::new();
            begin_frame(&mut frame);
            let mut expected = v1::ClientFrame::default();
            for ((topic, payload, event, once), headers, (confirm, exclude_self, only_node, trace, id)) in &publishes {
                let headers: Vec<(&str, &str)> = headers.iter().map(|(n, v)| (&**n, &**v)).collect();
                let confirms = [Confirm::None, Confirm::Node, Confirm::Cluster];
                let publish = Publish {
                    topic, payload, event, only_node,
                    headers: &headers,
                    confirm: confirms[*confirm as usize],
                    exclude_self: *exclude_self,
                    trace: *trace,
                };
                let len = publish_len(&publish, once, *id);
                let before = frame.len();
                put_publish(&mut frame, &publish, once, *id, len);
                prop_assert_eq!(frame.len() - before, len.total);
                let publish = v1::PublishRequest {
                    topic: topic.clone(),
                    payload: payload.clone().into(),
                    text: String::new(),
                    event: event.clone(),
                    headers: headers.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect(),
                    confirm: i32::from(*confirm),
                    exclude_self: *exclude_self,
                    only_node: only_node.clone(),
                    once: once.clone(),
                    trace: *trace,
                };
                let kind = Some(v1::request::Kind::Publish(publish));
                expected.requests.push(v1::Request { id: *id, kind, prefetch: 0 });
            }
            let sealed = seal(frame);
            prop_assert_eq!(sealed[0], 0);
            let len = u32::from_be_bytes([sealed[1], sealed[2], sealed[3], sealed[4]]) as usize;
            prop_assert_eq!(len, sealed.len() - PREFIX_LEN);
            prop_assert_eq!(v1::ClientFrame::decode(&sealed[PREFIX_LEN..]).unwrap(), expected);
        }
    }
}
