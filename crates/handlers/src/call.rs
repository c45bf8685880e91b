//! The calls that handlers receive, as JSON. `docs/handlers.md` explains their members.
//!
//! Invariants:
//!
//! - The ids of `join` and `leave` depend only on the channel and the epoch, so every node uses the
//!   same ones.
//! - A `join` does not contain the client's token.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use sha2::{Digest as _, Sha256};
use waxwing_base::types::{Namespace, SessionId};
use waxwing_broker::AuthContext;
use waxwing_webhook::{Call, call_id, random_id};

use crate::state::merged;

/// One client in one topic.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Channel {
    pub namespace: Namespace,
    pub topic: Arc<str>,
    pub client: SessionId,
}

/// The client that a call is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Participant {
    pub channel: Channel,
    pub user: Option<Box<str>>,
    /// A JSON object.
    pub info: Option<Box<str>>,
}

/// The type of a call, with the members that depend on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose<'a> {
    Join {
        payload: &'a [u8],
        returns: bool,
    },
    Event {
        event: &'a str,
        payload: &'a [u8],
    },
    /// An event whose client has sent bytes, even if they look like JSON.
    BinaryEvent {
        event: &'a str,
        payload: &'a [u8],
    },
    Leave,
}

#[derive(Serialize)]
struct Envelope<'a> {
    id: &'a str,
    r#type: &'static str,
    time: u64,
    namespace: &'a str,
    topic: &'a str,
}

#[derive(Serialize)]
struct Members<'a> {
    client: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    epoch: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    user: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    info: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    event: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    payload: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    data: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    returns: Option<bool>,
}

impl Participant {
    pub fn of(auth: &AuthContext, topic: &str, client: SessionId) -> Self {
        Self {
            channel: Channel { namespace: auth.namespace().clone(), topic: topic.into(), client },
            user: auth.subject().map(Into::into),
            info: auth.info().map(Into::into),
        }
    }

    /// A call about this client.
    pub(super) fn call(&self, epoch: Option<u64>, purpose: Purpose<'_>, at_ms: u64) -> Call {
        let (channel, kind) = (&self.channel, purpose.kind());
        let id = match purpose {
            Purpose::Event { .. } | Purpose::BinaryEvent { .. } => random_id(kind),
            Purpose::Join { .. } | Purpose::Leave => stable_id(kind, channel, epoch),
        };
        let (namespace, topic) = (channel.namespace.as_str(), &*channel.topic);
        let envelope = Envelope { id: &id, r#type: kind, time: at_ms, namespace, topic };
        let envelope = serde_json::to_string(&envelope).expect("texts can be encoded");
        let body = merged(&envelope, &self.members(epoch, purpose));
        Call {
            id,
            kind,
            body: body.into(),
            needs_body: purpose != Purpose::Leave,
            goes_alone: false,
            may_repeat: matches!(purpose, Purpose::Join { .. } | Purpose::Leave),
        }
    }

    /// A call for a `StateStore`.
    pub(super) fn stored_call(&self, epoch: Option<u64>, purpose: Purpose<'_>) -> String {
        merged(&format!(r#"{{"type":"{}"}}"#, purpose.kind()), &self.members(epoch, purpose))
    }

    fn members(&self, epoch: Option<u64>, purpose: Purpose<'_>) -> String {
        let Self { channel, user, info } = self;
        let (event, sent, returns) = match purpose {
            Purpose::Join { payload, returns } => (None, Some(payload), Some(returns)),
            Purpose::Event { event, payload } | Purpose::BinaryEvent { event, payload } => {
                (Some(event), Some(payload), None)
            }
            Purpose::Leave => (None, None, None),
        };
        let json = sent.filter(|_| !matches!(purpose, Purpose::BinaryEvent { .. }));
        let payload: Option<&RawValue> = json.and_then(|json| serde_json::from_slice(json).ok());
        let without_token = payload.filter(|_| event.is_none()).and_then(without_token);
        let info = info.as_deref().filter(|_| sent.is_some());
        let members = Members {
            client: channel.client.to_string(),
            epoch,
            user: user.as_deref(),
            info: info.and_then(|info| serde_json::from_str(info).ok()),
            event,
            payload: without_token.as_deref().or(payload),
            data: sent.filter(|_| payload.is_none()).map(|sent| STANDARD.encode(sent)),
            returns,
        };
        serde_json::to_string(&members).expect("texts and JSON can be encoded")
    }
}

impl Purpose<'_> {
    const fn kind(self) -> &'static str {
        match self {
            Self::Join { .. } => "join",
            Self::Event { .. } | Self::BinaryEvent { .. } => "event",
            Self::Leave => "leave",
        }
    }
}

/// The payload without the client's token. `None` if it contains no token.
fn without_token(payload: &RawValue) -> Option<Box<RawValue>> {
    let mut members: BTreeMap<String, &RawValue> = serde_json::from_str(payload.get()).ok()?;
    members.remove("access_token")?;
    to_raw_value(&members).ok()
}

/// The same id on every node.
fn stable_id(kind: &str, channel: &Channel, epoch: Option<u64>) -> Box<str> {
    let Channel { namespace, topic, client } = channel;
    let mut hash = Sha256::new();
    for part in [kind, namespace.as_str(), &**topic] {
        hash.update((part.len() as u64).to_le_bytes());
        hash.update(part);
    }
    hash.update(client.0);
    hash.update(epoch.unwrap_or_default().to_le_bytes());
    call_id(kind, &hash.finalize()[..16])
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use waxwing_base::types::{Namespace, SessionId};

    use super::{Call, Channel, Participant, Purpose};

    fn participant() -> Participant {
        Participant {
            channel: Channel {
                namespace: Namespace::default(),
                topic: "room:1".into(),
                client: SessionId([0xab; 16]),
            },
            user: Some("ann".into()),
            info: Some(r#"{"name":"Ann"}"#.into()),
        }
    }

    fn call(epoch: u64, purpose: Purpose<'_>) -> (Call, Value) {
        let call = participant().call(Some(epoch), purpose, 1_000);
        let value = serde_json::from_str(&call.body).unwrap();
        (call, value)
    }

    const JOIN: Purpose<'static> = Purpose::Join { payload: b"{}", returns: false };

    #[test]
    fn call_has_the_members_of_its_kind() {
        let common = json!({
            "time": 1_000, "namespace": "default", "topic": "room:1",
            "client": "ab".repeat(16), "epoch": 7, "user": "ann",
        });
        let event = Purpose::Event { event: "vote", payload: br#"{"for": 1.50}"# };
        for (purpose, more) in [
            (
                JOIN,
                json!({ "type": "join", "info": { "name": "Ann" }, "payload": {}, "returns": false }),
            ),
            (
                event,
                json!({ "type": "event", "info": { "name": "Ann" }, "event": "vote", "payload": { "for": 1.5 } }),
            ),
            (Purpose::Leave, json!({ "type": "leave" })),
        ] {
            let (call, value) = call(7, purpose);
            let mut expected = common.clone();
            expected["id"] = json!(call.id);
            for (name, member) in more.as_object().unwrap() {
                expected[name] = member.clone();
            }
            assert_eq!(value, expected);
            assert_eq!(value["type"], call.kind);
        }
        let unnamed = Participant { user: None, info: None, ..participant() };
        let call = unnamed.call(None, event, 1_000);
        let value: Value = serde_json::from_str(&call.body).unwrap();
        for missing in ["user", "info", "epoch", "returns", "data"] {
            assert_eq!(value.get(missing), None, "{value}");
        }
        assert!(call.body.contains(r#""payload":{"for": 1.50}"#), "{}", call.body);
    }

    #[test]
    fn join_contains_no_token() {
        for (payload, expected) in [
            (
                r#"{"access_token":"canary","x":1.0,"a":{"access_token":2}}"#,
                r#"{"a":{"access_token":2},"x":1.0}"#,
            ),
            (r#"{"access\u005ftoken":"canary"}"#, "{}"),
            (r#"{ "x": 1 }"#, r#"{ "x": 1 }"#),
            ("[1]", "[1]"),
        ] {
            let (call, _) = call(1, Purpose::Join { payload: payload.as_bytes(), returns: true });
            assert!(call.body.contains(&format!(r#""payload":{expected},"#)), "{}", call.body);
        }
        let payload = br#"{"access_token":1}"#;
        let (_, event) = call(1, Purpose::Event { event: "x", payload });
        assert_eq!(event["payload"]["access_token"], 1);
    }

    #[test]
    fn payload_without_json_is_sent_in_base64() {
        for (payload, data) in
            [(&b"\0\xff"[..], "AP8="), (b"{", "ew=="), (b"", ""), (b"\"\xff\"", "Iv8i")]
        {
            let (_, value) = call(1, Purpose::Event { event: "x", payload });
            assert_eq!((&value["data"], value.get("payload")), (&data.into(), None));
        }
        let (_, value) = call(1, Purpose::BinaryEvent { event: "x", payload: b"1" });
        assert_eq!((&value["data"], value.get("payload")), (&"MQ==".into(), None));
    }

    #[test]
    fn joins_and_leaves_have_stable_ids() {
        let id = |epoch, purpose| call(epoch, purpose).0.id;
        let returns = Purpose::Join { payload: b"1", returns: true };
        assert_eq!(id(1, JOIN), id(1, returns));
        assert_ne!(id(1, JOIN), id(2, JOIN));
        assert_ne!(id(1, JOIN), id(1, Purpose::Leave));
        let event = Purpose::Event { event: "x", payload: b"1" };
        assert_ne!(id(1, event), id(1, event));
        for id in [id(1, JOIN), id(1, Purpose::Leave), id(1, event)] {
            let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
            assert!(id.len() <= 64 && id.bytes().all(is_valid), "{id}");
        }
    }
}
