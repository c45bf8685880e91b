//! The record of a stay, which is a presence that only nodes use.
//!
//! | part | value |
//! | --- | --- |
//! | namespace | `super::RECORDS` |
//! | topic | a hash of the stay's namespace and topic, which has a fixed length |
//! | key | the client's session |
//! | id | the owner, which is the same on every node: `SessionId::of_writer` of topic and key |
//! | metadata | `Record` as JSON |
//!
//! Invariant: a node ends a record only in the state `done`. So if a record ends in another state,
//! its node has died, and one of the others must send the `leave`.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use waxwing_base::types::{Namespace, SessionId, Topic, TopicHasher};
use waxwing_presence::VisiblePresence;
use waxwing_replicator::META_LEN_MAX;

use crate::call::Channel;

/// The metadata of a record. Unknown members are ignored, and new members need a default, so that
/// nodes can have different versions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) namespace: String,
    /// Empty for a socket of Rails. Nodes that can't end such a stay require this member, so they
    /// ignore the record.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) topic: String,
    /// For a socket of Rails: the members of the call that replaces the `leave`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) last_call: Option<Box<str>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) user: Option<String>,
    pub(super) epoch: u64,
    #[serde(default)]
    pub(super) state: StayState,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum StayState {
    /// The node sends the `join`, or waits for the answer.
    Joining,
    /// The handler has accepted the client.
    #[default]
    In,
    /// The client has left, and the node sends the `leave`.
    Left,
    /// The handler has answered the `leave`, or has refused the client.
    Done,
}

/// The topic, the key and the owner of a record.
#[derive(Debug)]
pub(super) struct Location {
    pub(super) topic: Topic,
    pub(super) key: Box<str>,
    pub(super) owner: SessionId,
}

impl Record {
    /// The record as JSON. `None` if it is too long for the metadata of a presence.
    pub(super) fn encode(&self) -> Option<Bytes> {
        let json = serde_json::to_vec(self).ok()?;
        (json.len() <= META_LEN_MAX).then(|| json.into())
    }

    /// `None` if this version can't read the record.
    pub(super) fn read(shown: &VisiblePresence) -> Option<(Channel, Self)> {
        let record: Self = serde_json::from_slice(shown.meta()).ok()?;
        let channel = Channel {
            namespace: Namespace::parse(&record.namespace).ok()?,
            topic: record.topic.as_str().into(),
            client: SessionId::parse(shown.key())?,
        };
        Some((channel, record))
    }
}

impl Location {
    /// `records` is the namespace of all records.
    pub(super) fn of(channel: &Channel, records: &Namespace, hasher: &TopicHasher) -> Self {
        let mut hash = Sha256::new();
        for part in [channel.namespace.as_str(), &*channel.topic] {
            hash.update((part.len() as u64).to_le_bytes());
            hash.update(part);
        }
        let name = URL_SAFE_NO_PAD.encode(&hash.finalize()[..16]);
        let topic = hasher.topic(records, &name, name.len()).expect("base64 is a valid topic");
        let key = channel.client.to_string();
        let owner = SessionId::of_writer(&topic, &key, "");
        Self { topic, key: key.into(), owner }
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{ClusterName, Namespace, SessionId, TopicHasher};

    use super::{Channel, Location, Record, StayState};

    #[test]
    fn record_of_other_version_is_readable() {
        let read = |json: &str| serde_json::from_str::<Record>(json).ok();
        let record = read(r#"{"namespace":"acme","topic":"a","epoch":7,"later":[1]}"#).unwrap();
        let expected = Record {
            namespace: "acme".to_owned(),
            topic: "a".to_owned(),
            user: None,
            last_call: None,
            epoch: 7,
            state: StayState::In,
        };
        assert_eq!(record, expected);
        let json = expected.encode().unwrap();
        assert_eq!(&json[..], br#"{"namespace":"acme","topic":"a","epoch":7,"state":"in"}"#);
        assert_eq!(read(r#"{"namespace":"acme","topic":"a"}"#), None);
        let long = Record { topic: "a".repeat(64 << 10), ..expected };
        assert_eq!(long.encode(), None);
    }

    #[test]
    fn each_stay_has_its_own_record() {
        let hasher = TopicHasher::new(&ClusterName::parse("c").unwrap());
        let records = Namespace::parse(super::super::RECORDS).unwrap();
        let locate = |namespace: &str, topic: &str, client: u8| {
            let namespace = Namespace::parse(namespace).unwrap();
            let channel =
                Channel { namespace, topic: topic.into(), client: SessionId([client; 16]) };
            let Location { topic, key, owner } = Location::of(&channel, &records, &hasher);
            (topic, key, owner)
        };
        assert_eq!(locate("acme", "room:1", 1), locate("acme", "room:1", 1));
        let all = [
            locate("acme", "room:1", 1),
            locate("acme", "room:1", 2),
            locate("acme", "room:2", 1),
            locate("acm", "eroom:1", 1),
        ];
        for (at, one) in all.iter().enumerate() {
            assert!(all[..at].iter().all(|other| other.2 != one.2), "{one:?}");
        }
    }
}
