//! gRPC form of batches, gaps and marks. The functions write the same bytes as prost does for
//! `waxwing.v1.ServerFrame`, without a struct and an allocation for each message.

use std::ops::Range;

use bytes::{BufMut as _, Bytes};
use prost::encoding::encoded_len_varint;
use waxwing_base::grpc::PREFIX_LEN;
use waxwing_base::protobuf::Fields;
use waxwing_base::types::Topic;

use super::batch::{Head, ID_LEN};
use super::history::Position;
use super::messages::put_bytes;
use super::{Gap, GapReason, Messages, Origin};

/// Largest size of an encoded message without its payload and fields, in bytes.
pub(super) const MESSAGE_OVERHEAD: usize = 2 + ID_LEN + 11 + 14 + 6 + 6;

/// The field of `waxwing.v1.Batch` with `Messages::sender`. Older nodes forward it, but drop it when
/// they cut a batch. Clients skip the field, and can't write it.
pub(super) const SENDER_FIELD: u32 = 4;

const FRAME_EVENTS: u8 = 0x0A;
const EVENT_BATCH: u8 = 0x1A;
const EVENT_GAP: u8 = 0x22;
const EVENT_MARK: u8 = 0x3A;
const BATCH_TOPIC: u8 = 0x0A;
const BATCH_ORIGIN: u8 = 0x12;
const BATCH_MESSAGES: u8 = 0x1A;
const BATCH_SENDER: u8 = 0x22;
const MESSAGE_ID: u8 = 0x0A;
const MESSAGE_SEQ: u8 = 0x10;
const MESSAGE_TIME: u8 = 0x1A;
const MESSAGE_PAYLOAD: u8 = 0x32;

/// Encodes one gRPC message: a frame whose only event is this batch.
pub(super) fn batch(head: &Head, origin: &Origin, messages: &Messages) -> Bytes {
    let (topic, first) = (&head.topic, head.first);
    let time = timestamp(head.time_ms);
    let size_of = |number: u64, payload: &[u8], fields: &[u8]| {
        let mut size = 2 + ID_LEN + 1 + encoded_len_varint(number) + 2 + time.len() + fields.len();
        if !payload.is_empty() {
            size += 1 + encoded_len_varint(payload.len() as u64) + payload.len();
        }
        size
    };
    let mut body = delimited(topic.name().len()) + delimited(origin.name.len());
    body += messages.sender().map_or(0, |sender| delimited(sender.len()));
    for (number, (payload, fields)) in (first..).zip(messages.iter()) {
        body += delimited(size_of(number, payload, fields));
    }
    let event = delimited(body);
    let frame = delimited(event);

    let mut out = Vec::with_capacity(PREFIX_LEN + frame);
    put_prefix(&mut out, frame);
    put_head(&mut out, FRAME_EVENTS, event);
    put_head(&mut out, EVENT_BATCH, body);
    put_head(&mut out, BATCH_TOPIC, topic.name().len());
    out.put_slice(topic.name());
    put_head(&mut out, BATCH_ORIGIN, origin.name.len());
    out.put_slice(origin.name.as_bytes());
    if let Some(sender) = messages.sender() {
        put_head(&mut out, BATCH_SENDER, sender.len());
        out.put_slice(sender.as_bytes());
    }
    for (number, (payload, fields)) in (first..).zip(messages.iter()) {
        put_head(&mut out, BATCH_MESSAGES, size_of(number, payload, fields));
        put_head(&mut out, MESSAGE_ID, ID_LEN);
        out.put_slice(&origin.id(number));
        put_number(&mut out, MESSAGE_SEQ, number);
        put_head(&mut out, MESSAGE_TIME, time.len());
        out.put_slice(&time);
        out.put_slice(fields);
        if !payload.is_empty() {
            put_head(&mut out, MESSAGE_PAYLOAD, payload.len());
            out.put_slice(payload);
        }
    }
    debug_assert_eq!(out.len(), PREFIX_LEN + frame, "computed and written sizes differ");
    out.into()
}

/// `Messages::payload_bytes` of the messages that `batch` has encoded. `None` for other bytes.
pub(super) fn payload_bytes(grpc: &[u8]) -> Option<usize> {
    let number = |key: u8| u32::from(key >> 3);
    let frame = PREFIX_LEN.min(grpc.len())..grpc.len();
    let event = Fields::new(grpc, frame).next_bytes(number(FRAME_EVENTS))?;
    let mut batch = Fields::new(grpc, Fields::new(grpc, event).next_bytes(number(EVENT_BATCH))?);
    let mut bytes = 0;
    while let Some(message) = batch.next_bytes(number(BATCH_MESSAGES)) {
        let mut fields = Fields::new(grpc, message.clone());
        // The event, the headers and the payload follow the time.
        bytes += message.end - fields.next_bytes(number(MESSAGE_TIME))?.end;
        if let Some(payload) = fields.next_bytes(number(MESSAGE_PAYLOAD)) {
            bytes -= delimited(payload.len()) - payload.len();
        }
    }
    Some(bytes)
}

/// Encodes one gRPC message: a frame whose only event is this gap.
pub(super) fn gap(gap: &Gap) -> Bytes {
    let mut body = Vec::new();
    for topic in &gap.topics {
        put_bytes(&mut body, 1, topic.name());
    }
    if let Some(origin) = &gap.origin {
        put_bytes(&mut body, 2, origin.as_bytes());
    }
    if let Some(missing) = gap.missing {
        put_number(&mut body, 0x18, missing);
    }
    body.put_u8(0x20);
    body.put_u8(match gap.reason {
        GapReason::SlowSubscriber => 1,
        GapReason::Link => 2,
        GapReason::MemberLost => 3,
        GapReason::Reconnected => 4,
    });
    if gap.certain {
        body.put_slice(&[0x28, 1]);
    }
    only_event(EVENT_GAP, &body)
}

/// Encodes one gRPC message: a frame whose only event is a mark.
pub(super) fn mark(topic: &Topic, position: Option<&Position>) -> Bytes {
    let mut body = Vec::new();
    put_bytes(&mut body, 1, topic.name());
    if let Some(position) = position {
        put_bytes(&mut body, 2, position.to_string().as_bytes());
    }
    only_event(EVENT_MARK, &body)
}

/// Copies some messages of a batch that is encoded already. `at` counts them from 0.
pub(super) fn part(batch: &Bytes, at: &Range<usize>) -> Bytes {
    let fields = |at, number| {
        let mut fields = Fields::new(batch, at);
        std::iter::from_fn(move || fields.next_bytes(number))
    };
    let mut body = Vec::new();
    for event in fields(PREFIX_LEN.min(batch.len())..batch.len(), 1) {
        for inner in fields(event, 3) {
            // The topic, the origin and the sender.
            for number in [1, 2, SENDER_FIELD] {
                for text in fields(inner.clone(), number) {
                    put_bytes(&mut body, number, &batch[text]);
                }
            }
            for message in fields(inner, 3).skip(at.start).take(at.len()) {
                put_bytes(&mut body, 3, &batch[message]);
            }
        }
    }
    only_event(EVENT_BATCH, &body)
}

/// One gRPC message: a frame whose only event has this kind and body.
fn only_event(kind: u8, body: &[u8]) -> Bytes {
    let event = delimited(body.len());
    let frame = delimited(event);
    let mut out = Vec::with_capacity(PREFIX_LEN + frame);
    put_prefix(&mut out, frame);
    put_head(&mut out, FRAME_EVENTS, event);
    put_head(&mut out, kind, body.len());
    out.put_slice(body);
    out.into()
}

/// Size of a field with `len` bytes, including its tag and length.
#[inline]
fn delimited(len: usize) -> usize {
    1 + encoded_len_varint(len as u64) + len
}

#[inline]
fn put_head(out: &mut Vec<u8>, tag: u8, len: usize) {
    put_number(out, tag, len as u64);
}

/// Appends a tag and a varint. This is much faster than prost's function for any buffer.
#[inline]
fn put_number(out: &mut Vec<u8>, tag: u8, mut number: u64) {
    out.push(tag);
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

fn put_prefix(out: &mut Vec<u8>, len: usize) {
    out.put_u8(0);
    out.put_u32(u32::try_from(len).expect("batches are far smaller than 4 GiB"));
}

/// Encoded fields of a `google.protobuf.Timestamp`.
fn timestamp(time_ms: u64) -> smallvec::SmallVec<u8, 16> {
    let mut out = smallvec::SmallVec::<u8, 16>::new();
    let mut put = |tag: u8, mut value: u64| {
        if value == 0 {
            return;
        }
        out.push(tag);
        while value >= 0x80 {
            out.push(value as u8 | 0x80);
            value >>= 7;
        }
        out.push(value as u8);
    };
    put(0x08, time_ms / 1_000);
    put(0x10, time_ms % 1_000 * 1_000_000);
    out
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use prost::Message as _;
    use waxwing_base::types::{ClusterName, Incarnation, Namespace, NodeName, Topic, TopicHasher};
    use waxwing_proto::v1;

    use super::*;
    use crate::MessagesBuilder;

    fn topic(name: &str) -> Topic {
        let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
        hasher.topic(&Namespace::default(), name, 1 << 10).unwrap()
    }

    fn decode(bytes: &Bytes) -> v1::Event {
        assert_eq!(bytes[0], 0, "not compressed");
        assert_eq!(u32::from_be_bytes(bytes[1..5].try_into().unwrap()) as usize, bytes.len() - 5);
        let mut frame = v1::ServerFrame::decode(&bytes[5..]).unwrap();
        assert_eq!(frame.events.len(), 1);
        frame.events.remove(0)
    }

    proptest! {
        #[test]
        fn prost_decodes_batch(
            messages in prop::collection::vec((prop::collection::vec(any::<u8>(), 0..300), "[a-z]{0,9}", prop::collection::hash_map("[a-z]{1,5}", "[a-z]{0,5}", 0..3)), 1..20),
            first in any::<u32>(),
            time_ms in 0u64..5_000_000_000_000,
        ) {
            let mut builder = MessagesBuilder::default();
            for (payload, event, headers) in &messages {
                builder.push(payload, event, headers.iter().map(|(k, v)| (k.as_str(), v.as_str())));
            }
            let origin = Origin::new(&NodeName::parse("a").unwrap(), Incarnation(1_763_000_000_000));
            let built = builder.finish();
            let head = Head { topic: topic("room:1"), first: first.into(), count: built.len() as u32, time_ms, exclude: None, ticket: 0 };
            let bytes = batch(&head, &origin, &built);
            let Some(v1::event::Kind::Batch(got)) = decode(&bytes).kind else { panic!("not a batch") };
            prop_assert_eq!(&got.topic, "room:1");
            prop_assert_eq!(&got.origin, "a");
            prop_assert_eq!(got.messages.len(), messages.len());
            for (i, (got, (payload, event, headers))) in got.messages.iter().zip(&messages).enumerate() {
                let number = u64::from(first) + i as u64;
                prop_assert_eq!(&got.id, &origin.id_string(number));
                prop_assert_eq!(got.seq, number);
                prop_assert_eq!(&got.payload[..], &payload[..]);
                prop_assert_eq!(&got.event, event);
                prop_assert_eq!(&got.headers, headers);
                let time = got.time.unwrap();
                prop_assert_eq!(time.seconds as u64 * 1_000 + time.nanos as u64 / 1_000_000, time_ms);
            }
        }

        #[test]
        fn ids_sort_by_incarnation_and_number(a in any::<u64>(), b in any::<u64>(), i in any::<u64>(), j in any::<u64>()) {
            let id = |incarnation, number| Origin::new(&NodeName::parse("a").unwrap(), Incarnation(incarnation)).id_string(number);
            prop_assert_eq!((i, a).cmp(&(j, b)), id(i, a).cmp(&id(j, b)));
        }
    }

    #[test]
    fn ids_differ_when_incarnations_are_equal() {
        let origin = |name, random| {
            Origin::new(&NodeName::parse(name).unwrap(), Incarnation(7)).apart(random)
        };
        let (a, b) = (origin("a", u64::MAX), origin("b", u64::MAX - (1 << 41)));
        let numbers = [1, 2, (1 << 40) - 1];
        for origin in [&a, &b] {
            assert!(numbers.map(|number| origin.id(number)).is_sorted());
            assert_eq!(
                origin.id(1)[..13],
                Origin::new(&NodeName::parse("a").unwrap(), Incarnation(7)).id(1)[..13]
            );
        }
        assert!(numbers.iter().all(|x| numbers.iter().all(|y| a.id(*x) != b.id(*y))));
    }

    #[test]
    fn prost_decodes_gap() {
        let certain = Gap {
            topics: vec![topic("a"), topic("b")],
            origin: Some("n".into()),
            missing: Some(1204),
            reason: GapReason::SlowSubscriber,
            certain: true,
        };
        let Some(v1::event::Kind::Gap(got)) = decode(&gap(&certain)).kind else {
            panic!("not a gap")
        };
        assert_eq!((got.topics, got.origin.as_str()), (vec!["a".to_owned(), "b".to_owned()], "n"));
        assert_eq!((got.missing, got.certain), (Some(1204), true));
        assert_eq!(got.reason, v1::gap::Reason::SlowSubscriber as i32);

        let Some(v1::event::Kind::Gap(got)) =
            decode(&gap(&Gap::possible(None, GapReason::Reconnected))).kind
        else {
            panic!("not a gap")
        };
        assert_eq!((got.topics.len(), got.missing, got.certain), (0, None, false));
        assert_eq!(got.reason, v1::gap::Reason::Reconnected as i32);
    }
}
