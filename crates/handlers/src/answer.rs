//! The answers of handlers, as JSON. `docs/handlers.md` explains their members.
//!
//! Invariant: if a part of an answer is invalid, nothing of it has an effect.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::value::RawValue;
use waxwing_webhook::Call;

/// Largest number of effects in an answer.
const EFFECTS_MAX: usize = 100;
/// Longest name of an event, in bytes.
const EVENT_LEN_MAX: usize = 255;

const MEMBERS: [&str; 4] = ["status", "response", "retry", "effects"];
const UNCLEAR: &str = r#"to a join has an unknown member, so it needs "ok" or "error" as status"#;
const EMPTY: &str = "{}";
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// The answer to one call.
#[derive(Debug, Clone)]
pub struct Answer {
    pub is_ok: bool,
    pub may_retry: bool,
    /// A JSON object.
    pub response: Box<RawValue>,
    /// The effects `publish`.
    pub messages: Vec<PublishEffect>,
    /// All other effects.
    pub effects: Vec<ClientEffect>,
}

/// `{"type": "publish", "event": …, "payload": …, "topic": …}`: a message for all clients in a
/// topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublishEffect {
    /// If the effect names a namespace, it must be that of the call.
    pub namespace: Option<Box<str>>,
    /// `None` for the topic of the call.
    pub topic: Option<Box<str>>,
    pub event: Box<str>,
    /// Any JSON value, with exactly the bytes that the handler sent.
    pub payload: Bytes,
}

/// An effect for the client of the call only.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientEffect {
    /// `{"type": "push", "event": …, "payload": …}`: sends an event to the client.
    Push { event: Box<str>, payload: Bytes },
    /// `{"type": "track", "payload": {…}}`: adds the client's presence to the topic.
    Track { meta: Bytes },
    /// `{"type": "close"}`: ends the channel for good.
    Close,
}

/// `null` is the same as a missing member.
#[derive(Default, Deserialize)]
#[serde(default)]
struct RawAnswer<'a> {
    #[serde(borrow)]
    status: Option<&'a RawValue>,
    #[serde(borrow)]
    response: Option<&'a RawValue>,
    #[serde(borrow)]
    retry: Option<&'a RawValue>,
    #[serde(borrow)]
    effects: Option<&'a RawValue>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct RawEffect<'a> {
    #[serde(borrow)]
    r#type: Option<&'a RawValue>,
    #[serde(borrow)]
    event: Option<&'a RawValue>,
    #[serde(borrow)]
    topic: Option<&'a RawValue>,
    #[serde(borrow)]
    namespace: Option<&'a RawValue>,
    #[serde(borrow, deserialize_with = "with_null")]
    payload: Option<&'a RawValue>,
}

/// Reads `null` as a value, because it is a valid payload.
fn with_null<'de, D: Deserializer<'de>>(from: D) -> Result<Option<&'de RawValue>, D::Error> {
    <&RawValue>::deserialize(from).map(Some)
}

/// Reads the answers to a request. An error completes the sentence "the answer …", and contains no
/// value of the answer.
pub(super) fn parse(body: &[u8], calls: &[Call], is_list: bool) -> Result<Vec<Answer>, String> {
    let values = split_answers(body, calls.len(), is_list)?;
    let read = |(call, value): (&Call, _)| {
        let answer = Answer::read(if call.needs_body { value } else { empty() })?;
        if call.kind == "join" && is_unclear(value) {
            return Err(UNCLEAR.to_owned());
        }
        Ok(answer)
    };
    calls.iter().zip(values).map(read).collect()
}

/// Whether the handler may have meant a refusal, as with `{"allowed": false}`. A topic with
/// state can return its `state` for every call.
fn is_unclear(answer: &RawValue) -> bool {
    let members: BTreeMap<String, &RawValue> =
        serde_json::from_str(answer.get()).unwrap_or_default();
    members.get("status").is_none_or(|status| status.get() == "null")
        && members.keys().any(|name| name != "state" && !MEMBERS.contains(&name.as_str()))
}

/// One JSON value for each call. A list of calls needs a list of answers with the same length, or
/// one empty answer.
pub fn split_answers(body: &[u8], calls: usize, is_list: bool) -> Result<Vec<&RawValue>, String> {
    let value = if body.trim_ascii().is_empty() { empty() } else { json(without_marks(body))? };
    let values: Vec<&RawValue> = if !is_list || is_empty_object(value) {
        vec![value; calls]
    } else {
        serde_json::from_str(value.get())
            .map_err(|_| "must be a list, because the handler's rule allows several calls")?
    };
    if values.len() != calls {
        return Err(format!("must be a list of {calls}, and has {}", values.len()));
    }
    Ok(values)
}

fn empty() -> &'static RawValue {
    serde_json::from_str(EMPTY).expect("an empty object is JSON")
}

/// Skips byte order marks. PHP sends one for each file that was saved with it.
fn without_marks(body: &[u8]) -> &[u8] {
    let mut rest = body.trim_ascii_start();
    while let Some(after) = rest.strip_prefix(BYTE_ORDER_MARK) {
        rest = after.trim_ascii_start();
    }
    rest
}

/// Reads a body that is not empty. The error names what frameworks often send instead of JSON.
fn json(text: &[u8]) -> Result<&RawValue, String> {
    serde_json::from_slice(text).map_err(|error| {
        let warnings = ["<br />", "Warning: ", "Notice: ", "Deprecated: ", "Fatal error: "];
        let found = match text {
            // After the mark, PHP can't set another status than 200, not even when it fails.
            [] => "only a byte order mark; save the files of the handler without it",
            b"OK" => "the text OK, which is enough only for a leave",
            _ if warnings.iter().any(|it| text.starts_with(it.as_bytes())) => {
                "a warning of PHP; turn display_errors off"
            }
            [b'<', ..] => "HTML",
            [0x1f, 0x8b, ..] => "compressed with gzip",
            [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [_, 0, ..] => "UTF-16; send UTF-8",
            _ => return format!("is not JSON: {error}"),
        };
        format!("is not JSON: it is {found}")
    })
}

impl Answer {
    /// An error completes the sentence "the answer …".
    pub fn read(value: &RawValue) -> Result<Self, String> {
        Self::read_with(value, false)
    }

    /// Like `read`, but skips the effects `job`, `send` and `timer`, which the database reads.
    pub fn read_for_state(value: &RawValue) -> Result<Self, String> {
        Self::read_with(value, true)
    }

    fn read_with(value: &RawValue, has_state: bool) -> Result<Self, String> {
        let RawAnswer { status, response, retry, effects } = object(value)?;
        let is_ok = match status.map(RawValue::get) {
            None | Some(r#""ok""#) => true,
            Some(r#""error""#) => false,
            Some(_) => return Err(r#"needs "ok" or "error" as status"#.to_owned()),
        };
        let may_retry = match retry.map(RawValue::get) {
            None | Some("false") => false,
            Some("true") => true,
            Some(_) => return Err("needs true or false as retry".to_owned()),
        };
        let response = match response {
            None => RawValue::from_string(EMPTY.to_owned()).expect("an empty object is JSON"),
            Some(response) if is_object(response) => response.to_owned(),
            Some(_) => return Err("needs an object as response".to_owned()),
        };
        let effects: Vec<&RawValue> = match effects {
            None => Vec::new(),
            Some(list) => {
                serde_json::from_str(list.get()).map_err(|_| "needs a list as effects")?
            }
        };
        if effects.len() > EFFECTS_MAX {
            return Err(format!("has more than {EFFECTS_MAX} effects"));
        }
        let mut answer =
            Self { is_ok, may_retry, response, messages: Vec::new(), effects: Vec::new() };
        for (number, effect) in (1..).zip(effects) {
            answer
                .add(effect, has_state)
                .map_err(|what| format!("is invalid: effect {number} {what}"))?;
        }
        Ok(answer)
    }

    fn add(&mut self, effect: &RawValue, has_state: bool) -> Result<(), &'static str> {
        let RawEffect { r#type, event, topic, namespace, payload } = object(effect)?;
        let text = payload.map_or(EMPTY, RawValue::get);
        let payload = Bytes::copy_from_slice(text.as_bytes());
        match r#type.map(RawValue::get) {
            Some(r#""publish""#) => {
                let (topic, event) = (topic.map(topic_name).transpose()?, event_name(event)?);
                let namespace = namespace.map(|name| name.get().trim_matches('"').into());
                self.messages.push(PublishEffect { namespace, topic, event, payload });
            }
            Some(r#""push""#) => {
                self.effects.push(ClientEffect::Push { event: event_name(event)?, payload });
            }
            Some(r#""track""#) if text.starts_with('{') => {
                self.effects.push(ClientEffect::Track { meta: payload });
            }
            Some(r#""track""#) => return Err("needs an object as payload"),
            Some(r#""close""#) => self.effects.push(ClientEffect::Close),
            Some(r#""job""# | r#""send""# | r#""timer""#) if has_state => {}
            Some(r#""job""# | r#""send""# | r#""timer""#) => {
                return Err("is only for the events of a topic with the rule state");
            }
            _ if has_state => {
                return Err("needs publish, push, track, close, job, send or timer as type");
            }
            _ => return Err("needs publish, push, track or close as type"),
        }
        Ok(())
    }
}

/// The members of an answer, or of a list of answers, that have no effect.
pub(super) fn ignored_members(body: &[u8]) -> Vec<String> {
    let value: Value = serde_json::from_slice(without_marks(body)).unwrap_or_default();
    let answers = value.as_array().map_or_else(|| std::slice::from_ref(&value), Vec::as_slice);
    let mut names = BTreeSet::new();
    for answer in answers {
        names.extend(others(answer, &MEMBERS));
        for effect in answer["effects"].as_array().into_iter().flatten() {
            let known: &[&str] = match effect["type"].as_str() {
                Some("publish") => &["type", "event", "payload", "topic"],
                Some("push") => &["type", "event", "payload"],
                Some("track") => &["type", "payload"],
                _ => &["type"],
            };
            names.extend(others(effect, known).into_iter().map(|name| format!("effects.{name}")));
        }
    }
    names.into_iter().collect()
}

/// The names of all other members.
fn others(object: &Value, known: &[&str]) -> Vec<String> {
    let members = object.as_object().into_iter().flatten();
    let names = members.map(|(name, _)| name.clone());
    names.filter(|name| !known.contains(&name.as_str())).collect()
}

fn event_name(event: Option<&RawValue>) -> Result<Box<str>, &'static str> {
    let name: Option<Box<str>> = event.and_then(|event| serde_json::from_str(event.get()).ok());
    let is_reserved =
        |name: &str| name.starts_with("phx_") || name.starts_with("presence_") || name == "gap";
    name.filter(|name| (1..=EVENT_LEN_MAX).contains(&name.len()) && !is_reserved(name)).ok_or(
        "needs an event of 1 to 255 bytes, which is not gap and does not start with phx_ or presence_",
    )
}

fn topic_name(topic: &RawValue) -> Result<Box<str>, &'static str> {
    let name: Option<Box<str>> = serde_json::from_str(topic.get()).ok();
    name.filter(|name| !name.is_empty() && !name.contains(char::is_control))
        .ok_or("needs text without control characters as topic")
}

fn is_object(value: &RawValue) -> bool {
    value.get().starts_with('{')
}

fn is_empty_object(value: &RawValue) -> bool {
    let inside = value.get().strip_prefix('{').and_then(|rest| rest.strip_suffix('}'));
    inside.is_some_and(|inside| inside.trim().is_empty())
}

/// Reads a struct. serde alone also reads it from a list.
fn object<'a, T: Deserialize<'a>>(value: &'a RawValue) -> Result<T, &'static str> {
    match value.get().as_bytes() {
        [b'{', ..] => serde_json::from_str(value.get()).map_err(|_| "has a member twice"),
        [b'[', ..] => Err("is not a JSON object, but a list"),
        b"null" => Err("is not a JSON object, but null"),
        _ => Err("is not a JSON object"),
    }
}

#[cfg(test)]
mod tests {
    use super::{Answer, Call, ClientEffect, PublishEffect, ignored_members, parse};

    fn call(kind: &'static str) -> Call {
        Call {
            id: kind.into(),
            kind,
            body: "{}".into(),
            needs_body: kind != "leave",
            goes_alone: false,
            may_repeat: true,
        }
    }

    fn one(body: &str) -> Result<Answer, String> {
        parse(body.as_bytes(), &[call("join")], false).map(|mut all| all.remove(0))
    }

    #[test]
    fn byte_order_marks_before_json_are_skipped() {
        assert!(one("\u{feff}{}").unwrap().is_ok);
        assert!(!one("\u{feff}\n\u{feff}{\"status\":\"error\"}").unwrap().is_ok);
        assert_eq!(ignored_members("\u{feff}{\"allowed\":false}".as_bytes()), ["allowed"]);
    }

    #[test]
    fn only_leaves_in_lists_take_any_answer() {
        let calls = [call("join"), call("leave")];
        for (body, is_valid) in
            [("[{},null]", true), ("[{},[]]", true), ("[null,{}]", false), ("OK", false)]
        {
            assert_eq!(parse(body.as_bytes(), &calls, true).is_ok(), is_valid, "{body}");
        }
    }

    #[test]
    fn empty_answer_is_ok() {
        for body in ["", " \n", "{}", r#"{"status":"ok","effects":null,"detail":[1]}"#] {
            let answer = one(body).unwrap();
            assert!(answer.is_ok && !answer.may_retry, "{body}");
            assert_eq!(answer.response.get(), "{}");
            assert!(answer.messages.is_empty() && answer.effects.is_empty());
        }
    }

    #[test]
    fn unclear_answer_admits_no_client() {
        for body in [r#"{"allowed":false}"#, r#"{"status":null,"error":"no"}"#] {
            assert_eq!(one(body).err().as_deref(), Some(super::UNCLEAR), "{body}");
            assert!(parse(body.as_bytes(), &[call("event")], false).is_ok(), "{body}");
        }
    }

    #[test]
    fn members_without_effect_are_found() {
        for (body, expected) in [
            ("", &[][..]),
            ("7", &[]),
            (r#"{"status":"ok","response":{"x":1},"retry":false,"effects":[]}"#, &[]),
            (r#"{"allowed":false,"effect":[{"x":1}]}"#, &["allowed", "effect"]),
            (r#"[{"reason":1},{},{"reason":2}]"#, &["reason"]),
            (
                r#"{"effects":[{"type":"publish","topic":"a"},{"type":"push","topic":"a"},{"type":"track","meta":{}}]}"#,
                &["effects.meta", "effects.topic"],
            ),
        ] {
            assert_eq!(ignored_members(body.as_bytes()), expected, "{body}");
        }
    }

    #[test]
    fn refusal_has_a_response() {
        let answer = one(r#"{"status":"error","retry":true,"response":{"reason": 1.0}}"#).unwrap();
        assert!(!answer.is_ok && answer.may_retry);
        assert_eq!(answer.response.get(), r#"{"reason": 1.0}"#);
    }

    #[test]
    fn effects_keep_their_order_and_bytes() {
        let answer = one(r#"{"effects":[
            {"type":"push","event":"a","payload":null},
            {"type":"publish","event":"b","payload":{"n": 1.0}},
            {"type":"track","payload":{"name":"Ann"}},
            {"type":"publish","event":"c","topic":"lobby"},
            {"type":"close","payload":7}
        ]}"#)
        .unwrap();
        let publish = |topic: Option<&str>, event: &str, payload: &'static str| PublishEffect {
            namespace: None,
            topic: topic.map(Into::into),
            event: event.into(),
            payload: payload.into(),
        };
        let messages = [publish(None, "b", r#"{"n": 1.0}"#), publish(Some("lobby"), "c", "{}")];
        assert_eq!(answer.messages, messages);
        let push = ClientEffect::Push { event: "a".into(), payload: "null".into() };
        let track = ClientEffect::Track { meta: r#"{"name":"Ann"}"#.into() };
        assert_eq!(answer.effects, [push, track, ClientEffect::Close]);
    }

    #[test]
    fn error_names_the_member() {
        let effect = |members: &str| format!(r#"{{"effects":[{{"type":"close"}},{members}]}}"#);
        for (body, expected) in [
            ("<html>canary".to_owned(), "is not JSON: it is HTML"),
            ("OK".to_owned(), "only for a leave"),
            ("null".to_owned(), "but null"),
            ("\u{feff}\n".to_owned(), "only a byte order mark"),
            ("\nWarning: canary {}".to_owned(), "warning of PHP"),
            ("{\0}\0".to_owned(), "UTF-16"),
            (r#"{"status":"ok"} canary"#.to_owned(), "is not JSON"),
            ("[]".to_owned(), "is not a JSON object"),
            (r#""canary""#.to_owned(), "is not a JSON object"),
            (r#"{"status":"ok","status":"error"}"#.to_owned(), "twice"),
            (r#"{"status":"canary"}"#.to_owned(), "as status"),
            (r#"{"status":true}"#.to_owned(), "as status"),
            (r#"{"retry":"true"}"#.to_owned(), "as retry"),
            (r#"{"response":["canary"]}"#.to_owned(), "as response"),
            (r#"{"effects":{}}"#.to_owned(), "as effects"),
            (format!(r#"{{"effects":[{}{{}}]}}"#, "{},".repeat(100)), "more than 100"),
            (effect("7"), "effect 2 is not a JSON object"),
            (effect("{}"), "effect 2 needs publish"),
            (effect(r#"{"type":"canary"}"#), "effect 2 needs publish"),
            (effect(r#"{"type":"push"}"#), "needs an event"),
            (effect(r#"{"type":"push","event":7}"#), "needs an event"),
            (effect(r#"{"type":"publish","event":"phx_close"}"#), "needs an event"),
            (effect(r#"{"type":"publish","event":"presence_diff"}"#), "needs an event"),
            (effect(r#"{"type":"push","event":"gap"}"#), "needs an event"),
            (effect(&format!(r#"{{"type":"push","event":"{}"}}"#, "x".repeat(256))), "1 to 255"),
            (effect(r#"{"type":"publish","event":"a","topic":""}"#), "as topic"),
            (effect(r#"{"type":"publish","event":"a","topic":"a\n"}"#), "as topic"),
            (effect(r#"{"type":"track","payload":null}"#), "as payload"),
        ] {
            let error = one(&body).unwrap_err();
            assert!(error.contains(expected) && !error.contains("canary"), "{body}: {error}");
        }
    }

    #[test]
    fn list_has_an_answer_for_each_call() {
        let parse = |body: &'static str| {
            let answers = parse(body.as_bytes(), &[call("join"), call("event")], true);
            answers.map(|all| all.iter().map(|answer| answer.is_ok).collect::<Vec<_>>())
        };
        assert_eq!(parse(r#"[{},{"status":"error"}]"#), Ok(vec![true, false]));
        assert_eq!(parse(""), Ok(vec![true, true]));
        assert_eq!(parse("{ }"), Ok(vec![true, true]));
        for body in ["[]", "[{}]", "[{},{},{}]", r#"{"status":"ok"}"#, "[{},7]"] {
            assert!(parse(body).is_err(), "{body}");
        }
    }
}
