//! Applies the messages as phoenix.js does, and compares its list with the tracker's.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use waxwing_base::types::{
    ClusterName, Incarnation, Namespace, NodeName, Replica, SessionId, Time, Topic, TopicHasher,
};
use waxwing_presence::{Diff, Owner, Track, Tracker, Untrack, VisiblePresence};
use waxwing_pubsub::WebForm;
use waxwing_replicator::{Listed, Update, UpdateKind};

use super::encode;

/// The list of phoenix.js. It compares nothing but `phx_ref`.
#[derive(Debug, Default)]
struct Client(BTreeMap<String, Vec<Value>>);

impl Client {
    fn receive(&mut self, message: &Value) {
        let (event, payload) = (&message[3], &message[4]);
        if event == "presence_state" {
            self.0 = metas_by_key(payload);
            return;
        }
        assert_eq!(event, "presence_diff");
        let is_in = |meta: &Value, all: &[Value]| {
            all.iter().any(|other| other["phx_ref"] == meta["phx_ref"])
        };
        for (key, joined) in metas_by_key(&payload["joins"]) {
            let metas = self.0.entry(key).or_default();
            metas.retain(|meta| !is_in(meta, &joined));
            metas.extend(joined);
        }
        for (key, left) in metas_by_key(&payload["leaves"]) {
            let metas = self.0.entry(key.clone()).or_default();
            metas.retain(|meta| !is_in(meta, &left));
            if metas.is_empty() {
                self.0.remove(&key);
            }
        }
    }

    /// Each entry as its key, reference and metadata.
    fn entries(&self) -> Vec<(String, String, String)> {
        let of_key = |(key, metas): (&String, &Vec<Value>)| {
            let entry = |meta: &Value| {
                (key.clone(), text(&meta["phx_ref"]).to_owned(), text(&meta["seat"]).to_owned())
            };
            metas.iter().map(entry).collect::<Vec<_>>()
        };
        let mut entries: Vec<_> = self.0.iter().flat_map(of_key).collect();
        entries.sort();
        entries
    }
}

fn text(value: &Value) -> &str {
    value.as_str().expect("a text")
}

/// Panics without an object, as the client does.
fn metas_by_key(payload: &Value) -> BTreeMap<String, Vec<Value>> {
    let keys = payload.as_object().expect("an object").iter();
    keys.map(|(key, entry)| (key.clone(), entry["metas"].as_array().unwrap().clone())).collect()
}

fn topic() -> Topic {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    hasher.topic(&Namespace::default(), "game:9", 100).unwrap()
}

/// A topic's presences, and the updates that its watchers get.
struct Room {
    tracker: Tracker,
    before: Vec<VisiblePresence>,
    is_short: bool,
}

impl Room {
    fn new() -> Self {
        let name = NodeName::parse("a").unwrap();
        let tracker = Tracker::new(Replica { name, incarnation: Incarnation(1) });
        Self { tracker, before: Vec::new(), is_short: false }
    }

    fn track(&mut self, key: &str, id: &str, meta: String) {
        let owner = Owner { session: SessionId([1; 16]), epoch: 1, linger: Duration::ZERO };
        let (key, id) = (key.into(), Some(id.into()));
        let track = Track { topic: topic(), key, id, meta: meta.into(), revision: 0 };
        self.tracker.track(&owner, &track, Time::ZERO, 0, &mut Diff::new()).unwrap();
    }

    fn untrack(&mut self, key: &str, id: &str) {
        let untrack =
            Untrack { topic: topic(), key: key.into(), id: Some(id.into()), release: None };
        self.tracker.untrack(SessionId([1; 16]), &untrack, Time::ZERO, &mut Diff::new());
    }

    fn message(&self, kind: UpdateKind) -> Value {
        let update = Update::new(topic(), kind, "1".into(), self.tracker.count(&topic()));
        let element = encode(&update, WebForm::Poll, self.is_short);
        let text: String = serde_json::from_slice(element.strip_suffix(b",").unwrap()).unwrap();
        serde_json::from_str(&text).unwrap()
    }

    /// The list in parts of two entries.
    fn list(&self) -> Vec<Value> {
        let all: Vec<Listed> = self.tracker.snapshot(&topic()).iter().map(listed).collect();
        let mut parts: Vec<Vec<Listed>> = all.chunks(2).map(<[_]>::to_vec).collect();
        parts.resize(parts.len().max(1), Vec::new());
        let last = parts.len() - 1;
        let message = |(at, entries): (usize, Vec<Listed>)| {
            let (first, more) = (at == 0, at < last);
            self.message(UpdateKind::Snapshot { entries, first, more, reset: false })
        };
        parts.into_iter().enumerate().map(message).collect()
    }

    /// The net changes since the last call.
    fn changes(&mut self) -> Value {
        let after = self.tracker.snapshot(&topic());
        let before = std::mem::replace(&mut self.before, after.clone());
        let (mut joins, mut updates, mut leaves) = (Vec::new(), Vec::new(), Vec::new());
        for shown in &after {
            match find(&before, shown) {
                None => joins.push(listed(shown)),
                Some(old) if old.reference() != shown.reference() => {
                    updates.push((listed(shown), old.clone()));
                }
                Some(_) => {}
            }
        }
        leaves.extend(before.iter().filter(|old| find(&after, old).is_none()).map(listed));
        self.message(UpdateKind::Diff { joins, updates, leaves })
    }

    fn entries(&self) -> Vec<(String, String, String)> {
        let entry = |shown: &VisiblePresence| {
            let meta: Value = serde_json::from_slice(shown.meta()).unwrap();
            let seat = text(&meta["seat"]).to_owned();
            (shown.key().to_owned(), shown.reference().to_string(), seat)
        };
        let mut entries: Vec<_> = self.tracker.snapshot(&topic()).iter().map(entry).collect();
        entries.sort();
        entries
    }
}

fn find<'a>(all: &'a [VisiblePresence], one: &VisiblePresence) -> Option<&'a VisiblePresence> {
    all.iter().find(|other| (other.key(), other.id()) == (one.key(), one.id()))
}

fn listed(shown: &VisiblePresence) -> Listed {
    Listed { shown: shown.clone(), first_of_key: false, last_of_key: false }
}

/// Several devices of a user, changed metadata, and clients that connect again: the client that
/// compares only `phx_ref` has the right list.
#[test]
fn phoenix_client_shows_tracked_presences() {
    let mut rng = SmallRng::seed_from_u64(7);
    let mut random = |below: u64| rng.random_range(0..below);
    let (mut room, mut client) = (Room::new(), Client::default());
    room.list().iter().for_each(|part| client.receive(part));
    for step in 0..2_000 {
        room.is_short = step >= 1_000;
        for _ in 0..=random(3) {
            let key = ["ann", "bob", "cleo"][random(3) as usize];
            let id = ["phone", "laptop"][random(2) as usize];
            match random(3) {
                0 => room.untrack(key, id),
                _ => room.track(key, id, format!("{{\"seat\":\"{}\"}}", random(3))),
            }
        }
        if random(10) == 0 {
            // A client that connects again gets a list, and none of the changes before it.
            room.changes();
            room.list().iter().for_each(|part| client.receive(part));
        } else {
            client.receive(&room.changes());
        }
        assert_eq!(client.entries(), room.entries(), "step {step}");
    }
}

#[test]
fn short_diff_has_only_the_reference_of_old_metadata() {
    let mut room = Room { is_short: true, ..Room::new() };
    room.track("ann", "1", r#"{"seat":"n"}"#.to_owned());
    room.changes();
    room.track("ann", "1", r#"{"seat":"s"}"#.to_owned());
    let [old, new] =
        [&room.before, &room.tracker.snapshot(&topic())].map(|all| all[0].reference().to_string());
    let expected = json!({
        "joins": { "ann": { "metas": [{ "phx_ref": new, "seat": "s" }] } },
        "leaves": { "ann": { "metas": [{ "phx_ref": old }] } },
    });
    assert_eq!(room.changes()[4], expected);
}

#[test]
fn messages_match_phoenix() {
    let mut room = Room::new();
    let empty = json!([null, null, "game:9", "presence_state", {}]);
    assert_eq!(room.list(), [empty]);
    room.track("ann", "1", "{\"seat\":\"n\"}".to_owned());
    let reference = |room: &Room| room.tracker.snapshot(&topic())[0].reference().to_string();
    let first = reference(&room);
    let ann = json!({ "ann": { "metas": [{ "phx_ref": first, "seat": "n" }] } });
    assert_eq!(room.list(), [json!([null, null, "game:9", "presence_state", ann])]);
    let joined = json!({ "joins": ann, "leaves": {} });
    assert_eq!(room.changes(), json!([null, null, "game:9", "presence_diff", joined]));

    room.track("ann", "1", "{\"seat\":\"w\"}".to_owned());
    let meta = json!({ "phx_ref": reference(&room), "phx_ref_prev": first, "seat": "w" });
    let changed = json!({
        "joins": { "ann": { "metas": [meta] } },
        "leaves": { "ann": { "metas": [{ "phx_ref": first, "seat": "n" }] } },
    });
    assert_eq!(room.changes(), json!([null, null, "game:9", "presence_diff", changed]));
}

/// Applications with other protocols may use any key and any metadata.
#[test]
fn unusual_keys_and_metadata_do_no_harm() {
    let mut room = Room::new();
    for (key, meta) in [("a", ""), ("b", "[1]"), ("c", "no JSON"), ("d", "{\"phx_ref\":\"mine\"}")]
    {
        room.track(key, "1", meta.to_owned());
    }
    // The result of `Object.getOwnPropertyNames(Object.prototype)`.
    let inherited = "constructor __defineGetter__ __defineSetter__ hasOwnProperty __lookupGetter__ \
        __lookupSetter__ isPrototypeOf propertyIsEnumerable toString valueOf __proto__ toLocaleString";
    for key in inherited.split(' ') {
        room.track(key, "1", "{}".to_owned());
    }
    let mut client = Client::default();
    room.list().iter().for_each(|part| client.receive(part));
    assert_eq!(client.0.keys().collect::<Vec<_>>(), ["a", "b", "c", "d"]);
    assert_eq!(client.0["b"][0]["meta"], json!([1]));
    assert_eq!(client.0["c"][0]["meta_base64"], "bm8gSlNPTg==");
    assert_ne!(client.0["d"][0]["phx_ref"], "mine");
}

#[test]
fn deeply_nested_metadata_arrives_in_base64() {
    let nested = |depth| format!(r#"{{"a":{}{}}}"#, "[".repeat(depth), "]".repeat(depth));
    let text = json!({ "a": format!("\"{}", "[".repeat(1_000)) }).to_string();
    for meta in [nested(499), text] {
        assert!(!super::is_too_deep(meta.as_bytes()), "{meta}");
    }
    let mut room = Room::new();
    room.track("ann", "1", nested(500));
    assert!(room.list()[0][4]["ann"]["metas"][0]["meta_base64"].is_string());
}
