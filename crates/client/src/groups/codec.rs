//! Encodes the frames of members, requests and responses. Each frame has one request.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use waxwing_proto::frames::put_message;
use waxwing_proto::v1::{self, request::Kind};

/// The id of a request that the stream waits for before it sends another.
const AWAITED: u64 = 1;

pub(super) fn hello(client: String, name: String, overlap: bool) -> BytesMut {
    let linger = Some(prost_types::Duration::default());
    let hello = v1::Hello { client, name, linger, overlap, can_move: true, ..Default::default() };
    encode(0, Kind::Hello(hello))
}

pub(super) fn bye() -> BytesMut {
    encode(0, Kind::Bye(v1::Bye::default()))
}

pub(super) fn credit(messages: u32) -> BytesMut {
    encode(0, Kind::Credit(messages))
}

pub(super) fn join(group: String, prefetch: u32) -> BytesMut {
    frame(v1::Request { id: AWAITED, kind: Some(Kind::JoinGroup(group)), prefetch })
}

pub(super) fn stop_taking() -> BytesMut {
    encode(AWAITED, Kind::StopTaking(v1::StopTaking {}))
}

pub(super) fn subscribe(topics: Vec<String>, patterns: Vec<String>) -> BytesMut {
    encode(
        AWAITED,
        Kind::Subscribe(v1::SubscribeRequest { topics, patterns, ..Default::default() }),
    )
}

pub(super) fn call(
    id: u64,
    topic: &str,
    payload: &[u8],
    event: &str,
    headers: &[(&str, &str)],
    timeout: Duration,
) -> BytesMut {
    let request = v1::CallRequest {
        topic: topic.to_owned(),
        payload: Bytes::copy_from_slice(payload),
        event: event.to_owned(),
        headers: headers.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect(),
        timeout_ms: timeout.as_micros().div_ceil(1_000).try_into().unwrap_or(0),
    };
    encode(id, Kind::Call(request))
}

pub(super) fn response(reply_to: &str, payload: Bytes, error: String) -> BytesMut {
    encode(0, Kind::Respond(v1::CallResponse { reply_to: reply_to.to_owned(), payload, error }))
}

fn encode(id: u64, kind: Kind) -> BytesMut {
    frame(v1::Request { id, kind: Some(kind), prefetch: 0 })
}

fn frame(request: v1::Request) -> BytesMut {
    let mut frame = BytesMut::new();
    put_message(&mut frame, &v1::ClientFrame { requests: vec![request] });
    frame
}
