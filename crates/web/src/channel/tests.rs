//! Tests of channels, as the messages that clients and server exchange.

mod handlers;
mod model;

use bytes::Bytes;
use serde_json::json;
use waxwing_pubsub::WebForm;

use super::{ChannelStep, Channels, JoinId, topic_of, wire_name};
use crate::phoenix::{Version, decode_binary, decode_text};
use crate::refusal::Refusal;

const CHANNELS_MAX: usize = 3;

struct Connection(Channels);

impl Connection {
    /// Passes a text frame on. Returns the answers, and the other steps in short forms.
    fn send(&mut self, text: &str) -> Vec<String> {
        let message = decode_text(&Bytes::copy_from_slice(text.as_bytes())).unwrap();
        let mut steps = self.0.receive(message, CHANNELS_MAX).into_vec();
        steps.extend(self.held());
        steps.into_iter().flat_map(shown).collect()
    }

    fn held(&mut self) -> Vec<ChannelStep> {
        let mut steps = Vec::new();
        while let Some(message) = self.0.take_held() {
            steps.extend(self.0.receive(message, CHANNELS_MAX));
        }
        steps
    }

    fn joined(&mut self, id: u32) -> Vec<String> {
        let answer = self.0.joined(JoinId(id), &json!({}));
        let held = self.held();
        answer
            .iter()
            .flat_map(|bytes| texts(bytes))
            .chain(held.into_iter().flat_map(shown))
            .collect()
    }

    fn refused(&mut self, id: u32, refusal: &Refusal) -> Vec<String> {
        self.0.refused(JoinId(id), refusal).iter().flat_map(|bytes| texts(bytes)).collect()
    }
}

fn connect(version: Version) -> Connection {
    Connection(Channels::websocket(version))
}

/// The text of each frame.
fn texts(mut bytes: &[u8]) -> Vec<String> {
    let mut texts = Vec::new();
    while let [0x81, len, rest @ ..] = bytes {
        let (len, rest) = match len {
            126 => (usize::from(u16::from_be_bytes([rest[0], rest[1]])), &rest[2..]),
            len => (usize::from(*len), rest),
        };
        texts.push(String::from_utf8(rest[..len].to_vec()).unwrap());
        bytes = &rest[len..];
    }
    assert!(bytes.is_empty(), "all frames have text: {bytes:?}");
    texts
}

fn shown(step: ChannelStep) -> Vec<String> {
    let reply = |reply: Option<super::ReplyTo>| {
        reply.map_or_else(|| "no reply".to_owned(), |it| it.reference.replace('"', ""))
    };
    vec![match step {
        ChannelStep::Send(bytes) => return texts(&bytes),
        ChannelStep::Refuse { reply, .. } => {
            return texts(&reply).iter().map(|text| format!("later {text}")).collect();
        }
        ChannelStep::Report { topic, refusal } => format!("report {topic} {}", refusal.code),
        ChannelStep::Join(join) => format!("join {} {}", join.id.0, join.topic),
        ChannelStep::Leave { topic } => format!("leave {topic}"),
        ChannelStep::Publish(step) => {
            let payload = String::from_utf8_lossy(&step.payload).into_owned();
            let (topic, event, to) = (step.topic, step.event, reply(step.reply));
            format!("publish {topic} {event} {payload} echo={} {to}", step.echo)
        }
        ChannelStep::Track(step) => {
            let meta = String::from_utf8_lossy(&step.meta).into_owned();
            format!("track {} {:?} {meta} {}", step.topic, step.key, reply(step.reply))
        }
        ChannelStep::Untrack { topic, reply: to, .. } => format!("untrack {topic} {}", reply(to)),
        ChannelStep::Renew { reply: to, .. } => format!("renew {}", reply(to)),
    }]
}

#[test]
fn names_on_the_wire_lead_back_to_topics() {
    for form in [WebForm::Phoenix, WebForm::PhoenixV1, WebForm::Realtime, WebForm::Poll] {
        assert_eq!(topic_of(&wire_name(form, "room:1")), "room:1");
    }
}

/// Each reply repeats the topic, the `join_ref` and the `ref`.
#[test]
fn channel_lives_as_in_phoenix() {
    let mut client = connect(Version::V2);
    for (sent, expected) in [
        (
            r#"[null,"1","phoenix","heartbeat",{}]"#,
            &[r#"[null,"1","phoenix","phx_reply",{"status":"ok","response":{}}]"#][..],
        ),
        (r#"["7","7","game:9","phx_join",{"seat":"n"}]"#, &["join 1 game:9"]),
        // Heartbeats are answered while a join runs.
        (
            r#"[null,"8","phoenix","heartbeat",{}]"#,
            &[r#"[null,"8","phoenix","phx_reply",{"status":"ok","response":{}}]"#],
        ),
    ] {
        assert_eq!(client.send(sent), expected, "{sent}");
    }
    assert_eq!(client.0.topics().count(), 0, "the join still runs");
    let joined = r#"["7","7","game:9","phx_reply",{"status":"ok","response":{}}]"#;
    assert_eq!(client.joined(1), [joined]);
    assert_eq!(client.0.topics().collect::<Vec<_>>(), ["game:9"]);
    for (sent, expected) in [
        (
            r#"["7","9","game:9","move",{"to": 1.0}]"#,
            &[r#"publish game:9 move {"to": 1.0} echo=false 9"#][..],
        ),
        // Clients of version 1 omit the `join_ref`.
        (r#"[null,"10","game:9","move",{}]"#, &["publish game:9 move {} echo=false 10"]),
        (r#"["7",null,"game:9","move",{}]"#, &["publish game:9 move {} echo=false no reply"]),
        // A push of an earlier channel.
        (r#"["6","11","game:9","move",{}]"#, &[]),
        (r#"["6","12","game:9","phx_leave",{}]"#, &[]),
        (
            r#"["7","13","game:8","move",{}]"#,
            &[
                r#"[null,"13","game:8","phx_reply",{"status":"error","response":{"reason":"unmatched topic"}}]"#,
            ],
        ),
        (
            r#"["5","14","game:8","phx_leave",{}]"#,
            &[r#"["5","14","game:8","phx_reply",{"status":"ok","response":{}}]"#],
        ),
        (
            r#"["7","15","game:9","phx_leave",{}]"#,
            &[
                "leave game:9",
                r#"["7","15","game:9","phx_reply",{"status":"ok","response":{}}]"#,
                r#"["7","7","game:9","phx_close",{}]"#,
            ],
        ),
    ] {
        assert_eq!(client.send(sent), expected, "{sent}");
    }
    assert!(!client.0.has("game:9"));
}

#[test]
fn references_of_any_type_return_unchanged() {
    for reference in
        ["0", "-1.50", "18446744073709551616", "true", r#"{"a":[1]}"#, r#""\"""#, "null"]
    {
        let mut client = connect(Version::V2);
        client.send(&format!(r#"[{reference},{reference},"a","phx_join",{{}}]"#));
        let ok = r#"{"status":"ok","response":{}}"#;
        assert_eq!(
            client.joined(1),
            [format!(r#"[{reference},{reference},"a","phx_reply",{ok}]"#)]
        );
    }
    let mut client = connect(Version::V2);
    client.send(r#"[1,1,"a","phx_join",{}]"#);
    client.joined(1);
    assert!(client.send(r#"[2,3,"a","x",{}]"#).is_empty(), "a push of another channel");
    let binary = decode_binary(&Bytes::from_static(b"\x00\x01\x01\x01\x0112ax")).unwrap();
    assert!(matches!(client.0.receive(binary, CHANNELS_MAX)[..], [ChannelStep::Publish(_)]));
}

#[test]
fn early_reply_is_the_only_one() {
    let answered = || {
        let mut client = connect(Version::V2);
        client.send(r#"["1","1","realtime:a","phx_join",{}]"#);
        assert!(client.0.reply_early(JoinId(1), &json!({})).is_some());
        assert!(client.send(r#"["1","2","realtime:a","presence",{"event":"TRACK"}]"#).is_empty());
        client
    };
    let tracked = "track a None {} 2";
    let mut client = answered();
    let renew = r#"["1","3","realtime:a","access_token",{"access_token":"t"}]"#;
    assert_eq!(client.send(renew), ["renew no reply"]);
    assert_eq!(client.joined(1), [tracked]);

    let lost = r#"["1","1","realtime:a","phx_error",{"reason":"join_refused"}]"#;
    assert_eq!(answered().refused(1, &Refusal::not_found()), [lost]);

    let mut client = answered();
    assert_eq!(client.send(r#"["4","4","realtime:a","phx_join",{}]"#), ["join 2 a"]);
    assert_eq!(client.joined(2).last().unwrap(), tracked);

    let mut client = answered();
    client.0.forget(JoinId(1));
    let answers: Vec<String> = client.held().into_iter().flat_map(shown).collect();
    assert!(answers[0].contains("unmatched topic"), "{answers:?}");
}

#[test]
fn second_join_replaces_channel_and_closes_it_last() {
    for version in [Version::V2, Version::V1] {
        let mut client = connect(version);
        client.send(r#"["7","7","game:9","phx_join",{}]"#);
        client.joined(1);
        assert_eq!(client.send(r#"["12","12","game:9","phx_join",{}]"#), ["join 2 game:9"]);
        let answers = client.joined(2);
        if version == Version::V1 {
            // Its clients have no `join_ref`, and would close the new channel.
            let joined = r#"{"topic":"game:9","event":"phx_reply","payload":{"status":"ok","response":{}},"ref":"12"}"#;
            assert_eq!(answers, [joined]);
        } else {
            let joined = r#"["12","12","game:9","phx_reply",{"status":"ok","response":{}}]"#;
            assert_eq!(answers, [joined, r#"["7","7","game:9","phx_close",{}]"#]);
        }
        assert_eq!(client.0.topics().count(), 1);
    }
}

/// Without the end of its channel, a client waits for messages forever.
#[test]
fn replaced_channel_is_closed_whatever_follows() {
    let closed = |join_ref: &str| format!(r#"["{join_ref}","{join_ref}","a","phx_close",{{}}]"#);
    let replacing = || {
        let mut client = connect(Version::V2);
        client.send(r#"["1","1","a","phx_join",{}]"#);
        client.joined(1);
        client.send(r#"["2","2","a","phx_join",{}]"#);
        client
    };
    assert_eq!(replacing().send(r#"["2","3","a","phx_leave",{}]"#)[1..], [closed("1")]);
    assert_eq!(texts(&replacing().0.lost("failed"))[1..], [closed("1")]);
    let mut client = replacing();
    let replaced = client.send(r#"["3","3","a","phx_join",{}]"#);
    assert_eq!(replaced[1..], [closed("2"), "join 3 a".to_owned()]);
    assert_eq!(client.joined(3)[1..], [closed("1")]);

    // This client repeats its `join_ref`, so a close would end its new channel.
    for (reference, id) in [("4", 4), ("5", 5)] {
        let join = format!(r#"["3","{reference}","a","phx_join",{{}}]"#);
        assert_eq!(client.send(&join), [format!("join {id} a")]);
        assert_eq!(client.joined(id).len(), 1);
    }
}

#[test]
fn refusal_for_good_ends_with_close() {
    let mut client = connect(Version::V2);
    client.send(r#"["1","1","a","phx_join",{}]"#);
    client.send(r#"["2","2","b","phx_join",{}]"#);
    let refusal = |is_final| Refusal { is_final, ..Refusal::for_good("no", "not today") };
    let refused = |reference: &str, topic: &str| {
        format!(
            r#"["{reference}","{reference}","{topic}","phx_reply",{{"status":"error","response":{{"reason":"no","message":"not today"}}}}]"#
        )
    };
    // Without `phx_close`, the client tries again.
    assert_eq!(client.refused(1, &refusal(false)), [refused("1", "a")]);
    let closed = r#"["2","2","b","phx_close",{}]"#.to_owned();
    assert_eq!(client.refused(2, &refusal(true)), [refused("2", "b"), closed]);
    assert!(!client.0.has("a") && !client.0.has("b"));
    assert!(client.joined(2).is_empty(), "a refused join is over");
}

#[test]
fn leave_undoes_join_that_still_runs() {
    let mut client = connect(Version::V2);
    client.send(r#"["1","1","a","phx_join",{}]"#);
    let left = r#"["1","2","a","phx_reply",{"status":"ok","response":{}}]"#;
    assert_eq!(client.send(r#"["1","2","a","phx_leave",{}]"#), [left]);
    assert!(!client.0.is_joining(JoinId(1)));
    assert_eq!(client.0.joined(JoinId(1), &json!({})), None);
}

/// phoenix.js waits for the join. Other clients may send at once, and Phoenix keeps the order.
#[test]
fn push_waits_for_join() {
    let mut client = connect(Version::V2);
    client.send(r#"["1","1","a","phx_join",{}]"#);
    assert!(client.send(r#"["1","2","a","x",{}]"#).is_empty());
    let joined = r#"["1","1","a","phx_reply",{"status":"ok","response":{}}]"#;
    assert_eq!(client.joined(1), [joined, "publish a x {} echo=false 2"]);
    client.send(r#"["3","3","b","phx_join",{}]"#);
    let answers: Vec<String> =
        (10..50).flat_map(|at| client.send(&format!(r#"["3","{at}","b","x",{{}}]"#))).collect();
    assert_eq!(answers.len(), 40 - 32);
    assert!(answers[0].contains(r#""42""#) && answers[0].contains("joining"), "{answers:?}");
}

#[test]
fn lost_channels_end_with_error_of_their_join() {
    let mut client = connect(Version::V2);
    client.send(r#"["1","1","a","phx_join",{}]"#);
    client.joined(1);
    client.send(r#"["2","2","b","phx_join",{}]"#);
    let lost = texts(&client.0.lost("token_expired"));
    let expected = [
        r#"["1","1","a","phx_error",{"reason":"token_expired"}]"#,
        r#"["2","2","b","phx_error",{"reason":"token_expired"}]"#,
    ];
    assert_eq!(lost, expected);
    assert!(client.joined(2).is_empty() && !client.0.has("a"));
}

#[test]
fn impossible_joins_are_refused_for_good() {
    for (first, second, code) in [
        ("a", r#"["2","2","realtime:a","phx_join",{}]"#, "other_dialect"),
        ("realtime:a", r#"["2","2","a","phx_join",{}]"#, "other_dialect"),
        ("a", r#"["2","2","phoenix","phx_join",{}]"#, "topic_reserved"),
        (
            "realtime:a",
            r#"["2","2","realtime:b","phx_join",{"config":{"postgres_changes":[{"event":"?"}]}}]"#,
            "invalid_changes",
        ),
    ] {
        let mut client = connect(Version::V2);
        client.send(&format!(r#"["1","1","{first}","phx_join",{{}}]"#));
        client.joined(1);
        let answers = client.send(second);
        assert_eq!(answers.len(), 2, "{answers:?}");
        assert!(answers[0].starts_with("later ") && answers[0].contains(code), "{answers:?}");
        assert!(answers[1].contains("phx_close"), "{answers:?}");
        assert_eq!(client.0.topics().collect::<Vec<_>>(), ["a"]);
    }
}

#[test]
fn refused_second_join_ends_first_channel() {
    let mut client = connect(Version::V2);
    client.send(r#"["1","1","realtime:a","phx_join",{}]"#);
    client.joined(1);
    let changes =
        r#"["2","2","realtime:a","phx_join",{"config":{"postgres_changes":[{"event":"?"}]}}]"#;
    let answers = client.send(changes);
    assert_eq!(answers[0], "leave a");
    assert_eq!(answers[3], r#"later ["1","1","realtime:a","phx_close",{}]"#);
}

#[test]
fn too_many_channels_are_refused_for_now() {
    let mut client = connect(Version::V2);
    for at in 0..CHANNELS_MAX {
        let join = client.send(&format!(r#"["{at}","{at}","t{at}","phx_join",{{}}]"#));
        assert_eq!(join, [format!("join {} t{at}", at + 1)]);
    }
    let refused = client.send(r#"["9","9","more","phx_join",{}]"#);
    assert_eq!(refused.len(), 1, "{refused:?}");
    assert!(refused[0].contains("too_many_channels"), "{refused:?}");
    // A channel that is joined again takes no further place.
    let replaced = client.send(r#"["9","9","t0","phx_join",{}]"#);
    let join = replaced.last().unwrap();
    assert!(join.starts_with("join ") && join.ends_with(" t0"), "{replaced:?}");
}

#[test]
fn phoenix_clients_track_themselves_and_renew_their_token() {
    let mut client = connect(Version::V2);
    client.send(r#"["1","1","a","phx_join",{"self":true,"key":"ann"}]"#);
    client.joined(1);
    for (sent, expected) in [
        (r#"["1","2","a","x",[1]]"#, "publish a x [1] echo=true 2"),
        (r#"["1","2","a","track",{"n":1}]"#, r#"track a Some("ann") {"n":1} 2"#),
        (r#"["1","2","a","untrack",{}]"#, "untrack a 2"),
        (r#"["1",null,"a","phx_close",{}]"#, "report a event_reserved"),
        (r#"["1","2","a","access_token",{"access_token":"t"}]"#, "renew 2"),
    ] {
        assert_eq!(client.send(sent), [expected], "{sent}");
    }
    for (sent, code) in [
        (r#"["1","2","a","access_token",{}]"#, "invalid"),
        (r#"["1","2","a","phx_close",{}]"#, "event_reserved"),
        (r#"["1","2","a","presence_diff",{}]"#, "event_reserved"),
    ] {
        assert!(client.send(sent)[0].contains(code), "{sent}");
    }
    let binary = decode_binary(&Bytes::from_static(b"\x00\x01\x01\x01\x0112ax\xff")).unwrap();
    let steps = client.0.receive(binary, CHANNELS_MAX);
    assert!(matches!(&steps[0], ChannelStep::Publish(step) if step.payload == b"\xff"[..]));
}

#[test]
fn supabase_clients_broadcast_with_and_without_reply() {
    let config = |ack| {
        format!(
            r#"["1","1","realtime:a","phx_join",{{"config":{{"broadcast":{{"ack":{ack},"self":false}},"presence":{{"key":""}}}}}}]"#
        )
    };
    for (ack, to) in [(true, "2"), (false, "no reply")] {
        let mut client = connect(Version::V2);
        assert_eq!(client.send(&config(ack)), ["join 1 a"]);
        let joined = r#"["1","1","realtime:a","phx_reply",{"status":"ok","response":{}}]"#;
        assert_eq!(client.joined(1), [joined]);
        let sent = r#"["1","2","realtime:a","broadcast",{"type":"broadcast","event":"cur","payload":{"x": 1}}]"#;
        let expected = format!(r#"publish a cur {{"x": 1}} echo=false {to}"#);
        assert_eq!(client.send(sent), [expected]);
        let head = b"\x03\x01\x01\x0a\x03\x00\x01".as_slice();
        let frame = [head, b"12realtime:acur{\"x\":1}"].concat();
        let steps = client.0.receive(decode_binary(&frame.into()).unwrap(), CHANNELS_MAX);
        let expected = format!(r#"publish a cur {{"x":1}} echo=false {to}"#);
        assert_eq!(steps.into_iter().flat_map(shown).collect::<Vec<_>>(), [expected]);
        for (sent, expected) in [
            (
                r#"{"type":"presence","event":"track","payload":{"n":1}}"#,
                r#"track a None {"n":1} 2"#,
            ),
            (r#"{"type":"presence","event":"untrack"}"#, "untrack a 2"),
        ] {
            let sent = format!(r#"["1","2","realtime:a","presence",{sent}]"#);
            assert_eq!(client.send(&sent), [expected], "{sent}");
        }
        let renew = r#"["1","2","realtime:a","access_token",{"access_token":"t"}]"#;
        assert_eq!(client.send(renew), ["renew no reply"]);
        let signed_out = r#"["1","2","realtime:a","access_token",{"access_token":null}]"#;
        assert!(client.send(signed_out).is_empty());
        let nameless = client.send(r#"["1","2","realtime:a","broadcast",{}]"#);
        assert_eq!(nameless.contains(&"report a invalid".to_owned()), !ack, "{nameless:?}");
        let ids = client.send(r#"["1","2","realtime:a","broadcast",{"event":"e","ids":[]}]"#);
        assert!(ids[0].contains("database change"), "{ids:?}");
        let unknown = client.send(r#"["1","2","realtime:a","other",{}]"#);
        assert!(unknown[0].contains(r#""status":"error""#), "{unknown:?}");
    }
}
