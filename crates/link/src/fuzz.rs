//! Checks of frame decoding, shared by unit tests and fuzz targets.

use bytes::Bytes;

use super::codec;

pub fn frame(bytes: &[u8]) -> Option<String> {
    let frame = codec::decode(Bytes::copy_from_slice(bytes)).ok()?;
    // Skip the prefix of the gRPC message.
    let encoded = codec::encode(frame.clone()).slice(waxwing_proto::frames::PREFIX_LEN..);
    assert_eq!(codec::decode(encoded).expect("an encoded frame decodes"), frame);
    Some(format!("{frame:?}"))
}

pub fn sample_frames() -> Vec<(&'static str, Vec<u8>)> {
    use waxwing_base::types::{ClusterName, Incarnation, NodeName};

    use super::frame::{Accepted, Challenge, Frame, Hello, Proof, Refusal, RefusalCode};
    let name = |name| NodeName::parse(name).expect("the sample is valid");
    let bytes = |text: &'static str| Bytes::from_static(text.as_bytes());
    let all = [
        (
            "hello",
            Frame::Hello(Hello {
                cluster: ClusterName::parse("cluster").expect("the sample is valid"),
                from: name("a"),
                to: name("b"),
                nonce: [1; 32],
                version_min: 1,
                version_max: 1,
            }),
        ),
        (
            "challenge",
            Frame::Challenge(Challenge {
                from: name("b"),
                nonce: [2; 32],
                proof: [3; 32],
                incarnation: Incarnation(7),
                version: 1,
            }),
        ),
        (
            "proof",
            Frame::Proof(Proof {
                proof: [4; 32],
                incarnation: Incarnation(8),
                attempt: 3,
                settings: [("k".to_owned(), "v".to_owned())].into(),
                acceptor_incarnation: Incarnation(7),
            }),
        ),
        ("accepted", Frame::Accepted(Accepted { position: 12, had_epoch: true, lost: 1 })),
        ("refused", Frame::Refused(Refusal::new(RefusalCode::Version, "too new"))),
        ("ping", Frame::Ping { sent_us: 5, control: bytes("digest"), state: bytes("hash") }),
        ("pong", Frame::Pong { sent_us: 5 }),
        ("ack", Frame::Ack { upto: 40 }),
        ("control", Frame::Control(bytes("control"))),
        ("gossip", Frame::Gossip(bytes("datagram"))),
        ("state", Frame::State(bytes("state"))),
        ("content", Frame::Content { first: 41, items: vec![bytes("one"), bytes("two")] }),
    ];
    let encode = |frame| codec::encode(frame).slice(waxwing_proto::frames::PREFIX_LEN..).to_vec();
    all.into_iter().map(|(name, frame)| (name, encode(frame))).collect()
}
