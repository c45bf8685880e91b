//! Tests of the forms for web clients, with the examples of the Phoenix protocol.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use proptest::prelude::*;
use serde_json::{Value, json};
use waxwing_base::types::{ClusterName, Incarnation, Namespace, NodeName, TopicHasher};

use super::*;
use crate::batch::Head;
use crate::history::{Position, Start};
use crate::{Batch, MessagesBuilder, Origin};

fn batch(topic: &str, messages: &[(&str, &[u8])]) -> Batch {
    with_header(topic, messages, None)
}

/// `header` is the value of `PAYLOAD_HEADER`.
fn with_header(topic: &str, messages: &[(&str, &[u8])], header: Option<&str>) -> Batch {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    let topic = hasher.topic(&Namespace::default(), topic, 1 << 10).unwrap();
    let mut builder = MessagesBuilder::default();
    for (event, payload) in messages {
        let header = header.map(|value| (PAYLOAD_HEADER, value));
        builder.push(payload, event, [("a", "b")].into_iter().chain(header));
    }
    let count = messages.len() as u32;
    let head = Head { topic, first: 7, count, time_ms: 1, exclude: None, ticket: 0 };
    let origin = Origin::new(&NodeName::parse("a").unwrap(), Incarnation(1));
    Batch::local(head, builder.finish(), Arc::new(origin))
}

/// The frames of a form, each with its opcode.
fn frames(mut bytes: &[u8]) -> Vec<(u8, Vec<u8>)> {
    let mut frames = Vec::new();
    while let [first, len, rest @ ..] = bytes {
        let (len, rest) = match len {
            126 => (usize::from(u16::from_be_bytes([rest[0], rest[1]])), &rest[2..]),
            127 => {
                let len = u64::from_be_bytes(rest[..8].try_into().unwrap());
                (usize::try_from(len).unwrap(), &rest[8..])
            }
            len => (usize::from(*len), rest),
        };
        assert_eq!(first & 0xF0, 0x80, "each message is one frame");
        frames.push((first & 0x0F, rest[..len].to_vec()));
        bytes = &rest[len..];
    }
    frames
}

#[test]
fn object_is_text_and_other_payload_is_binary() {
    let batch =
        batch("game:9", &[("moved", br#"{"to":"e4"}"#), ("moved", b"\x01\x02"), ("", b"7")]);
    let text = br#"[null,null,"game:9","moved",{"to":"e4"}]"#.to_vec();
    let expected = [
        (1, text),
        (2, b"\x02\x06\x05game:9moved\x01\x02".to_vec()),
        (2, b"\x02\x06\x07game:9message7".to_vec()),
    ];
    assert_eq!(frames(batch.web(WebForm::Phoenix)), expected);
    let v1 = frames(batch.web(WebForm::PhoenixV1));
    let first = br#"{"topic":"game:9","event":"moved","payload":{"to":"e4"},"ref":null}"#;
    assert_eq!(v1[0], (1, first.to_vec()));
    assert!(v1[1].1.windows(17).any(|part| part == br#"{"binary":"AQI="}"#));
}

#[test]
fn details_are_the_ref_or_precede_binary() {
    let plain = batch("t", &[("e", b"{}"), ("e", b"x")]);
    let origin = Arc::new(Origin::new(&NodeName::parse("a").unwrap(), Incarnation(1)));
    let mut messages = plain.messages().into_owned();
    messages.set_sender(Some("a\"n"));
    let sent = Batch::local(plain.head().clone(), messages, origin.clone());
    let text = |number, event| {
        let id = origin.id_string(number);
        (1, format!(r#"[null,["{id}",1,"a\"n",null,false],"t","{event}",{{}}]"#).into_bytes())
    };
    let expected = [text(7, "e"), text(8, "phx_details"), (2, b"\x02\x01\x01tex".to_vec())];
    assert_eq!(frames(sent.web_with_details(WebForm::Phoenix)), expected);
    for form in [WebForm::Phoenix, WebForm::Poll, WebForm::Realtime, WebForm::Events] {
        assert_eq!(sent.web(form), plain.web(form), "other clients receive no sender");
    }
}

#[test]
fn supabase_clients_receive_envelope_or_kind_four() {
    let batch = batch("game:9", &[("cur", b"7"), ("cur", b"\xff")]);
    let text = br#"[null,null,"realtime:game:9","broadcast",{"type":"broadcast","event":"cur","payload":7}]"#;
    let binary = b"\x04\x0f\x03\x00\x00realtime:game:9cur\xff";
    let expected = [(1, text.to_vec()), (2, binary.to_vec())];
    assert_eq!(frames(batch.web(WebForm::Realtime)), expected);
}

#[test]
fn long_polling_receives_elements_of_an_array() {
    let batch = batch("t", &[("e", b"{}"), ("e", b"x")]);
    let form = String::from_utf8(batch.web(WebForm::Poll).to_vec()).unwrap();
    let elements: Value =
        serde_json::from_str(&format!("[{}]", form.trim_end_matches(','))).unwrap();
    let binary = STANDARD.encode(b"\x02\x01\x01tex");
    let text = r#"[null,null,"t","e",{}]"#;
    assert_eq!(elements, json!([text, { "binary": binary }]));
}

#[test]
fn events_keep_lines_of_payload() {
    for (event, payload, expected) in [
        ("", &b"<p>a</p>\n<p>b</p>"[..], "data: <p>a</p>\ndata: <p>b</p>\n\n"),
        ("new", &b"a\r\nb\rc\n"[..], "event: new\ndata: a\ndata: b\ndata: c\ndata: \n\n"),
        ("a\nb", &b""[..], "event: a b\ndata: \n\n"),
        ("close", &b"1"[..], "event: message:close\ndata: 1\n\n"),
        ("token_expired", &b"1"[..], "event: message:token_expired\ndata: 1\n\n"),
        ("", &b"\xff"[..], "data: /w==\n\n"),
    ] {
        let batch = batch("t", &[(event, payload)]);
        assert_eq!(batch.web(WebForm::Events), expected.as_bytes(), "{event} {payload:?}");
    }
}

/// A client that loses its connection between two messages returns with the position of the first.
#[test]
fn each_message_has_its_own_position() {
    let start = |incarnation| Start::new(incarnation, 0);
    let (own, other) = (start(1), start(9));
    let at = |number| {
        let mut position = Position::default();
        position.set(own, number);
        position.set(other, 70);
        position
    };
    let batch = batch("t", &[("e", b"{}"), ("e", b"x"), ("e", b"{}")]);
    let batch = batch.with_history(own).part(7..10, Some(at(9)));
    let [first, second, third] = [7, 8, 9].map(at);
    // A binary frame has no place for the position.
    let expected = [
        (1, format!(r#"[null,"{first}","t","e",{{}}]"#).into_bytes()),
        (2, b"\x02\x01\x01tex".to_vec()),
        (1, format!(r#"[null,"{second}","t","mark",{{}}]"#).into_bytes()),
        (1, format!(r#"[null,"{third}","t","e",{{}}]"#).into_bytes()),
    ];
    assert_eq!(frames(batch.web(WebForm::Phoenix)), expected);
    let events = format!(
        "id: {first}\nevent: e\ndata: {{}}\n\nid: {second}\nevent: e\ndata: x\n\n\
         id: {third}\nevent: e\ndata: {{}}\n\n"
    );
    assert_eq!(batch.web(WebForm::Events), events.as_bytes());
    let realtime = frames(batch.web(WebForm::RealtimeV1));
    assert_eq!(realtime.len(), 3, "text has a place for the position");
    let meta = |number| {
        let id = String::from_utf8(own.id(number).to_vec()).unwrap();
        json!({ "id": id, "position": at(number).to_string() })
    };
    for ((_, text), number) in realtime.iter().zip(7..) {
        let message: Value = serde_json::from_slice(text).unwrap();
        assert_eq!((&message["ref"], &message["payload"]["meta"]), (&Value::Null, &meta(number)));
    }
    let realtime = frames(batch.web(WebForm::Realtime));
    assert_eq!(realtime.len(), 3, "Supabase clients receive no marks");
    let binary = format!("realtime:te{}x", meta(8));
    assert_eq!(realtime[1].1[5..], *binary.as_bytes());
}

#[test]
fn binary_broadcast_omits_long_position() {
    let mut position = Position::default();
    (1..20).for_each(|incarnation| position.set(Start::new(incarnation, 0), 7));
    let batch = batch("t", &[("e", b"x")]).with_history(Start::new(1, 0));
    let frame = frames(batch.part(7..8, Some(position)).web(WebForm::Realtime)).remove(0).1;
    let meta = &frame[5 + "realtime:te".len()..][..usize::from(frame[3])];
    let meta: Value = serde_json::from_slice(meta).unwrap();
    assert!(meta["id"].is_string() && meta["position"].is_null(), "{meta}");
}

#[test]
fn header_keeps_bytes_that_look_like_json() {
    assert_eq!(header_for_bytes(b"\x01"), None);
    let batch = with_header("t", &[("e", b"{}")], header_for_bytes(b"{}"));
    assert_eq!(frames(batch.web(WebForm::Phoenix)), [(2, b"\x02\x01\x01te{}".to_vec())]);
    let expected = b"\x04\x0a\x01\x00\x00realtime:te{}".to_vec();
    assert_eq!(frames(batch.web(WebForm::Realtime)), [(2, expected)]);
}

#[test]
fn header_adds_members_and_replaces_none() {
    let forged = r#"{"x":1,"ev\u0065nt":"f","type":"f","ids":[]}"#;
    for (payload, header, expected) in [
        (r#"{"x":1}"#, AS_MEMBERS, r#","x":1"#),
        (forged, AS_MEMBERS, r#","x":1"#),
        ("{}", AS_MEMBERS, ""),
        ("7", AS_MEMBERS, r#","payload":7"#),
        ("7", forged, r#","payload":7,"x":1"#),
        ("7", r#"{"payload":8}"#, r#","payload":7"#),
        (r#"{"meta":{"by":1}}"#, AS_MEMBERS, r#","meta":{"by":1}"#),
        (r#"{"meta":{"position":"1"}}"#, AS_MEMBERS, ""),
        ("7", r#"{"meta":{"replayed":true}}"#, r#","payload":7"#),
        ("7", r#"{"x":"#, r#","payload":7"#),
    ] {
        let batch = with_header("t", &[("e", payload.as_bytes())], Some(header));
        let envelope = format!(r#"{{"type":"broadcast","event":"e"{expected}}}"#);
        let text = format!(r#"[null,null,"realtime:t","broadcast",{envelope}]"#);
        assert_eq!(frames(batch.web(WebForm::Realtime)), [(1, text.into())], "{payload} {header}");
    }
}

#[test]
fn names_count_in_bytes_of_utf8() {
    let batch = batch("café", &[("é", b"\x00")]);
    let expected = [b"\x02\x05\x02".as_slice(), "caféé".as_bytes(), b"\x00"].concat();
    assert_eq!(frames(batch.web(WebForm::Phoenix)), [(2, expected)]);
}

proptest! {
    #[test]
    fn batch_from_peer_has_same_web_forms(
        messages in prop::collection::vec(("[a-z]{0,4}", prop::collection::vec(any::<u8>(), 0..200)), 1..8),
        header in prop::option::of(r#"bytes|members|\{"x":1\}"#),
    ) {
        let mut messages: Vec<(&str, &[u8])> =
            messages.iter().map(|(event, payload)| (&**event, &**payload)).collect();
        messages.push(("e", br#"{"n":1}"#));
        let local = with_header("room:1", &messages, header.as_deref());
        let received = Batch::ready_made(local.head().clone(), "a".into(), local.grpc().clone());
        for form in [
            WebForm::Phoenix,
            WebForm::PhoenixV1,
            WebForm::Realtime,
            WebForm::RealtimeV1,
            WebForm::Poll,
            WebForm::Events,
        ] {
            prop_assert_eq!(received.web(form), local.web(form));
        }
    }

    #[test]
    fn text_frames_are_json(topic in "\\PC{1,20}", event in "\\PC{1,20}", payload in "\\PC{0,20}") {
        let payload = json!({ "text": payload }).to_string();
        let message = WebMessage {
            join_ref: Some("\"7\""),
            reference: None,
            topic: &topic,
            event: &event,
            payload: &payload,
        };
        let frames = frames(&message.encode(WebForm::Phoenix));
        let value: Value = serde_json::from_slice(&frames[0].1).unwrap();
        prop_assert_eq!(&value[2], &json!(topic));
        prop_assert_eq!(&value[3], &json!(event));
    }
}
