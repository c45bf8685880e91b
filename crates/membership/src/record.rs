//! Encodes what a member reports about itself as keys and values of its gossip entry.
//!
//! Keys and values are short and ASCII, because chitchat panics on other keys. An entry must fit
//! into one or two datagrams.

use std::time::Duration;

use waxwing_base::types::NodeName;

use super::member::{Addresses, ControlGroup, Load, MemberState, MemberTraits, RaftMembership};

pub(super) const KEY_MAX: usize = 64;
pub(super) const VALUE_MAX: usize = 1_024;
/// Minimum time between two updates of the load, because every update goes to all members.
pub(super) const LOAD_EVERY: Duration = Duration::from_secs(5);

const GRPC: &str = "grpc";
const PEER: &str = "peer";
const HTTP: &str = "http";
const REDIS: &str = "redis";
const REDIS_PLAIN: &str = "redis_plain";
pub(super) const SENTINEL_NAMES: &str = "masters";
const VERSION: &str = "ver";
const STATUS: &str = "status";
pub(super) const LOAD: &str = "load";
pub(super) const MOVABLE: &str = "movable";
const CONTROL: &str = "control";
const CONTROL_FORMAT: &str = "control_format";
const RULES: &str = "rules";
const APPS: &str = "apps";
const TRAITS: &str = "traits";
const REQUIRES_KEYS: &str = "keys";
const DECRYPTS_STATE: &str = "seal2";
const FULL: &str = "full";
const SETTLED: &str = "settled";
const ZONE: &str = "zone";
const FAILED_PATHS: &str = "failed";
const HISTORY_DIGEST: &str = "copied";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NodeRecord {
    pub(super) addresses: Addresses,
    pub(super) version: String,
    pub(super) state: MemberState,
    pub(super) load: Load,
    pub(super) control: Option<RaftMembership>,
    pub(super) rules: Option<u64>,
    pub(super) apps: Option<u64>,
    pub(super) traits: MemberTraits,
    /// The member needs no fast gossip.
    pub(super) is_settled: bool,
    pub(super) is_full: bool,
    pub(super) zone: String,
    pub(super) history_digest: Option<u64>,
    pub(super) sentinel_names: String,
    pub(super) failed_paths: FailedPaths,
}

/// The members that a node can't reach at their own addresses: their names with spaces between
/// them, `-` for none, or `*` if the names don't fit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FailedPaths(String);

impl FailedPaths {
    pub(super) fn of<'a>(names: impl IntoIterator<Item = &'a NodeName>) -> Self {
        let text = names.into_iter().map(NodeName::as_str).collect::<Vec<_>>().join(" ");
        Self(match text.len() {
            0 => "-".to_owned(),
            1..=VALUE_MAX => text,
            _ => "*".to_owned(),
        })
    }

    pub(super) fn contains(&self, name: &NodeName) -> bool {
        self.0.split(' ').any(|word| word == "*" || word == name.as_str())
    }
}

pub(super) fn is_valid(key: &str, value: &str) -> bool {
    let plain = |text: &str| text.bytes().all(|byte| (b' '..=b'~').contains(&byte));
    !key.is_empty()
        && key.len() <= KEY_MAX
        && value.len() <= VALUE_MAX
        && plain(key)
        && plain(value)
}

impl NodeRecord {
    /// Whether anything but the load differs from `earlier`.
    pub(super) fn has_news_since(&self, earlier: &Self) -> bool {
        self != earlier && *self != Self { load: self.load, ..earlier.clone() }
    }

    pub(super) fn to_keys(&self) -> [(&'static str, String); 20] {
        let control_format = self.control.map(|control| control.format.to_string());
        [
            (GRPC, self.addresses.grpc.clone()),
            (PEER, self.addresses.peer.clone()),
            (HTTP, self.addresses.http.clone()),
            (REDIS, self.addresses.redis.clone()),
            (REDIS_PLAIN, self.addresses.redis_plain.clone()),
            (SENTINEL_NAMES, self.sentinel_names.clone()),
            (VERSION, self.version.clone()),
            (LOAD, format!("{} {}", self.load.sessions, self.load.presences)),
            (MOVABLE, self.load.movable.map(|it| it.to_string()).unwrap_or_default()),
            (CONTROL, self.control.as_ref().map(control_text).unwrap_or_default()),
            (CONTROL_FORMAT, control_format.unwrap_or_default()),
            (RULES, self.rules.map(|rules| format!("{rules:016x}")).unwrap_or_default()),
            (APPS, self.apps.map(|apps| format!("{apps:016x}")).unwrap_or_default()),
            (TRAITS, traits_text(self.traits)),
            (SETTLED, self.is_settled.to_string()),
            (FULL, sign(self.is_full, FULL).to_owned()),
            (ZONE, self.zone.clone()),
            (FAILED_PATHS, self.failed_paths.0.clone()),
            (HISTORY_DIGEST, self.history_digest.map(|it| format!("{it:x}")).unwrap_or_default()),
            (STATUS, self.state.as_str().to_owned()),
        ]
    }

    /// Returns `None` until the entry has a valid state and a peer address. Other keys may be
    /// missing, and unknown keys are ignored.
    pub(super) fn from_keys<'a>(get: impl Fn(&str) -> Option<&'a str>) -> Option<Self> {
        let text = |key: &str| get(key).unwrap_or_default().to_owned();
        Some(Self {
            state: state(get(STATUS)?)?,
            addresses: Addresses {
                grpc: text(GRPC),
                peer: get(PEER).filter(|peer| !peer.is_empty())?.to_owned(),
                http: text(HTTP),
                redis: text(REDIS),
                redis_plain: text(REDIS_PLAIN),
            },
            version: text(VERSION),
            load: get(LOAD).and_then(|text| load(text, get(MOVABLE))).unwrap_or_default(),
            control: get(CONTROL).and_then(|text| control(text, get(CONTROL_FORMAT))),
            rules: get(RULES).and_then(|text| u64::from_str_radix(text, 16).ok()),
            apps: get(APPS).and_then(|text| u64::from_str_radix(text, 16).ok()),
            traits: traits(get(TRAITS).unwrap_or_default()),
            is_settled: get(SETTLED) == Some("true"),
            is_full: get(FULL) == Some(FULL),
            zone: text(ZONE),
            sentinel_names: text(SENTINEL_NAMES),
            history_digest: get(HISTORY_DIGEST).and_then(|text| u64::from_str_radix(text, 16).ok()),
            failed_paths: FailedPaths(text(FAILED_PATHS)),
        })
    }
}

/// A member never reports itself as down.
fn state(text: &str) -> Option<MemberState> {
    use MemberState::{Draining, Joining, Leaving, Ready};
    [Joining, Ready, Draining, Leaving].into_iter().find(|state| state.as_str() == text)
}

fn traits_text(MemberTraits { requires_keys, decrypts_state }: MemberTraits) -> String {
    format!("{} {}", sign(requires_keys, REQUIRES_KEYS), sign(decrypts_state, DECRYPTS_STATE))
}

fn traits(text: &str) -> MemberTraits {
    let has = |name: &str| text.split(' ').any(|word| word == name);
    MemberTraits { requires_keys: has(REQUIRES_KEYS), decrypts_state: has(DECRYPTS_STATE) }
}

fn load(text: &str, movable: Option<&str>) -> Option<Load> {
    let (sessions, presences) = text.split_once(' ')?;
    let movable = movable.and_then(|movable| movable.parse().ok());
    Some(Load { sessions: sessions.parse().ok()?, presences: presences.parse().ok()?, movable })
}

/// Format: `id durable group written continues lacks_copy is_fresh`. A `-` stands for a missing
/// value.
pub(super) fn control_text(membership: &RaftMembership) -> String {
    let hex = |id: [u8; 16]| format!("{:032x}", u128::from_be_bytes(id));
    let group = membership.group.map_or_else(
        || "-".to_owned(),
        |group| {
            let continues = group.continues.map_or_else(|| "-".to_owned(), hex);
            let (written, lacks_copy) = (sign(group.written, "w"), sign(group.lacks_copy, "l"));
            let is_fresh = group.is_fresh;
            format!("{} {written} {continues} {lacks_copy} {is_fresh}", hex(group.id))
        },
    );
    format!("{:016x} {} {group}", membership.id, sign(membership.durable, "d"))
}

const fn sign(is_so: bool, sign: &'static str) -> &'static str {
    if is_so { sign } else { "-" }
}

/// Without a valid `format`, the result has format 1, which all members read.
pub(super) fn control(text: &str, format: Option<&str>) -> Option<RaftMembership> {
    let group_id = |text: &str| Some(u128::from_str_radix(text, 16).ok()?.to_be_bytes());
    let mut fields = text.split(' ');
    let id = u64::from_str_radix(fields.next()?, 16).ok()?;
    let durable = fields.next()? == "d";
    let group = match fields.next()? {
        "-" => None,
        group => Some(ControlGroup {
            id: group_id(group)?,
            written: fields.next()? == "w",
            continues: fields.next().and_then(group_id),
            lacks_copy: fields.next() == Some("l"),
            is_fresh: fields.next() == Some("true"),
        }),
    };
    let format = format.and_then(|format| format.parse().ok()).unwrap_or(1);
    Some(RaftMembership { id, durable, group, format })
}

/// Rounds to three digits, so that the load changes less often.
pub(super) fn quantised(load: Load) -> Load {
    let coarse = |exact: u64| {
        let step = 10u64.pow(exact.checked_ilog10().unwrap_or(0).saturating_sub(2));
        exact / step * step
    };
    let movable = load.movable.map(coarse);
    Load { sessions: coarse(load.sessions), presences: coarse(load.presences), movable }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::*;

    fn record() -> NodeRecord {
        NodeRecord {
            addresses: Addresses {
                grpc: "a.example:7400".to_owned(),
                peer: "10.0.0.5:7401".to_owned(),
                http: String::new(),
                redis: "a.example:7406".to_owned(),
                redis_plain: "a.example:7403".to_owned(),
            },
            version: "0.1.0".to_owned(),
            state: MemberState::Draining,
            load: Load { sessions: 120, presences: 1_200, movable: Some(12) },
            control: Some(RaftMembership {
                id: 0x9f,
                durable: true,
                group: Some(ControlGroup {
                    id: [7; 16],
                    written: false,
                    continues: Some([8; 16]),
                    lacks_copy: true,
                    is_fresh: false,
                }),
                format: 3,
            }),
            rules: Some(0xa1),
            apps: Some(0xb2),
            traits: MemberTraits { requires_keys: true, decrypts_state: true },
            is_settled: true,
            failed_paths: FailedPaths::of([]),
            zone: String::new(),
            history_digest: Some(0xc3),
            is_full: true,
            sentinel_names: "shop/orders".to_owned(),
        }
    }

    fn read(keys: &HashMap<&str, String>) -> Option<NodeRecord> {
        NodeRecord::from_keys(|key| keys.get(key).map(String::as_str))
    }

    #[test]
    fn record_survives_encoding() {
        let keys: HashMap<_, _> = record().to_keys().into_iter().collect();
        assert!(keys.iter().all(|(key, value)| is_valid(key, value)));
        assert_eq!(read(&keys), Some(record()));
    }

    #[test]
    fn unknown_and_invalid_values_are_tolerated() {
        let of_format = |format| {
            let control = record().control.map(|control| RaftMembership { format, ..control });
            NodeRecord { control, ..record() }
        };
        for (key, value, expected) in [
            ("status", "down", None),
            ("status", "sleeping", None),
            ("peer", "", None),
            ("load", "many", Some(NodeRecord { load: Load::default(), ..record() })),
            ("load", "1", Some(NodeRecord { load: Load::default(), ..record() })),
            ("control", "", Some(NodeRecord { control: None, ..record() })),
            ("control", "9f d x w", Some(NodeRecord { control: None, ..record() })),
            (
                "control",
                "a - - -",
                Some(NodeRecord {
                    control: Some(RaftMembership {
                        id: 10,
                        durable: false,
                        group: None,
                        format: 3,
                    }),
                    ..record()
                }),
            ),
            ("control_format", "", Some(of_format(1))),
            ("control_format", "new", Some(of_format(1))),
            ("control_format", "9", Some(of_format(9))),
            ("rules", "", Some(NodeRecord { rules: None, ..record() })),
            ("rules", "?", Some(NodeRecord { rules: None, ..record() })),
            ("traits", "", Some(NodeRecord { traits: MemberTraits::default(), ..record() })),
            ("traits", "seal3 seal2 keys", Some(record())),
            ("settled", "", Some(NodeRecord { is_settled: false, ..record() })),
            ("ver", "9.9.9", Some(NodeRecord { version: "9.9.9".to_owned(), ..record() })),
            ("colour", "red", Some(record())),
        ] {
            let mut keys: HashMap<_, _> = record().to_keys().into_iter().collect();
            keys.insert(key, value.to_owned());
            assert_eq!(read(&keys), expected, "{key} = {value:?}");
        }
        assert_eq!(read(&HashMap::new()), None);
    }

    #[test]
    fn load_is_rounded_to_three_digits() {
        for (exact, coarse) in
            [(0, 0), (9, 9), (120, 120), (999, 999), (1_234, 1_230), (987_654, 987_000)]
        {
            let load = Load { sessions: exact, ..Load::default() };
            assert_eq!(quantised(load).sessions, coarse);
        }
        let most = Load { sessions: u64::MAX, presences: u64::MAX, movable: Some(u64::MAX) };
        assert_eq!(quantised(most).sessions, 18_400_000_000_000_000_000);
    }

    #[test]
    fn only_short_ascii_text_is_valid() {
        for (key, value, expected) in [
            ("k", "", true),
            ("", "v", false),
            ("é", "v", false),
            ("k", "é", false),
            ("k", "a\nb", false),
            (&"k".repeat(65), "v", false),
            ("k", &"v".repeat(1_025), false),
        ] {
            assert_eq!(is_valid(key, value), expected, "{key:?} {value:?}");
        }
    }
}
