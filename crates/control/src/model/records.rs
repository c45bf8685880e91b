//! Records of the replicated state: namespaces, quotas, keys and leases, as log entries and
//! snapshots store them.
//!
//! Their texts are checked when a command is applied, not when it is decoded. A newer member may
//! allow other texts, and a member that cannot decode an entry has to stop.

use std::fmt;

use serde::{Deserialize, Serialize};
use waxwing_base::types::{Namespace, SessionId};
use waxwing_rights::Quota;
use waxwing_rights::bucket::Rate;
use waxwing_rights::raw::RawRights;

use super::bounds::{LEASE_NAME_LEN_MAX, NOTE_LEN_MAX};

/// Identifies a Raft group. It is random and never reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct GroupId(pub [u8; 16]);

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// One incarnation of a member.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MemberAt {
    pub name: Box<str>,
    pub incarnation: u64,
}

/// The quota of a namespace. See `rights::Quota`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaRecord {
    pub sessions: Option<u64>,
    pub subscriptions: Option<u64>,
    pub topics: Option<u64>,
    pub presences: Option<u64>,
    /// Messages per second, and the burst.
    pub publish: Option<(u64, u64)>,
    /// Bytes per second, and the burst.
    pub publish_bytes: Option<(u64, u64)>,
    pub payload: Option<u64>,
    pub no_patterns: bool,
}

impl QuotaRecord {
    /// The quota without the topic rules, which a field stores.
    pub fn quota(&self) -> Quota {
        let size = |number: u64| usize::try_from(number).unwrap_or(usize::MAX);
        let rate = |(per_second, burst)| Rate { per_second, burst };
        Quota {
            sessions: self.sessions,
            subscriptions: self.subscriptions,
            topics: self.topics,
            presences: self.presences.map(size),
            publish: self.publish.map(rate),
            publish_bytes: self.publish_bytes.map(rate),
            payload: self.payload.map(size),
            patterns: !self.no_patterns,
            rules: None,
        }
    }

    pub(super) fn validate(&self) -> Result<(), String> {
        let rates = [self.publish, self.publish_bytes];
        if rates.into_iter().flatten().any(|(rate, burst)| rate == 0 || burst == 0) {
            return Err("a rate and its burst must be at least 1".to_owned());
        }
        Ok(())
    }
}

/// Prefix of the patterns for the right `serve`. The format has no field for them, so the field
/// `subscribe` contains them. For versions without this right, they match no topic in use.
const SERVE: &str = "\0serve:";

/// The rights of a key, as in the access file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RightsRecord {
    pub publish: Vec<String>,
    pub subscribe: Vec<String>,
    pub presence: Vec<String>,
    pub lease: Vec<String>,
    pub deny_publish: Vec<String>,
    pub deny_subscribe: Vec<String>,
    pub deny_presence: Vec<String>,
    pub deny_lease: Vec<String>,
    pub observe: bool,
    pub admin: bool,
}

impl RightsRecord {
    pub fn of_raw(raw: RawRights) -> Self {
        let serve = raw.serve.iter().map(|glob| format!("{SERVE}{glob}"));
        Self {
            publish: raw.publish,
            subscribe: raw.subscribe.into_iter().chain(serve).collect(),
            presence: raw.presence,
            lease: raw.lease,
            deny_publish: raw.deny_publish,
            deny_subscribe: raw.deny_subscribe,
            deny_presence: raw.deny_presence,
            deny_lease: raw.deny_lease,
            observe: raw.observe,
            admin: raw.admin,
        }
    }

    pub fn to_raw(&self) -> RawRights {
        let stored = self.as_stored();
        let (serve, subscribe): (Vec<_>, Vec<_>) =
            stored.subscribe.into_iter().partition(|glob| glob.starts_with(SERVE));
        let serve = serve.iter().map(|glob| glob[SERVE.len()..].to_owned()).collect();
        RawRights { subscribe, serve, ..stored }
    }

    /// Checks the rights in the same way as versions without the right `serve`, because all nodes
    /// must accept the same keys.
    pub(super) fn validate(&self) -> Result<(), String> {
        self.as_stored().rules().map(drop)
    }

    /// The rights that versions without the right `serve` read.
    fn as_stored(&self) -> RawRights {
        let rights = self.clone();
        RawRights {
            publish: rights.publish,
            subscribe: rights.subscribe,
            presence: rights.presence,
            lease: rights.lease,
            serve: Vec::new(),
            deny_publish: rights.deny_publish,
            deny_subscribe: rights.deny_subscribe,
            deny_presence: rights.deny_presence,
            deny_lease: rights.deny_lease,
            observe: rights.observe,
            admin: rights.admin,
        }
    }

    pub(super) fn texts(&self) -> impl Iterator<Item = &String> {
        let allowed = [&self.publish, &self.subscribe, &self.presence, &self.lease];
        let denied =
            [&self.deny_publish, &self.deny_subscribe, &self.deny_presence, &self.deny_lease];
        allowed.into_iter().chain(denied).flatten()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamespaceEntry {
    pub quota: QuotaRecord,
    /// State revision of the last change.
    pub revision: u64,
}

/// A key without its text, which only its owner has.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyEntry {
    /// SHA-256 of the text.
    pub hash: [u8; 32],
    pub namespace: Box<str>,
    pub note: Box<str>,
    /// Unix time in seconds.
    pub ends_s: Option<u64>,
    pub rights: RightsRecord,
    pub revision: u64,
}

impl fmt::Debug for KeyEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyEntry").field("namespace", &self.namespace).finish_non_exhaustive()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LeaseKey {
    pub namespace: Box<str>,
    pub name: Box<str>,
}

/// The holder of a lease.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Owner {
    /// The lease stays while the session is attached at `at`, and one TTL longer.
    Session { id: SessionId, epoch: u64, at: MemberAt },
    /// A holder without a session, which must renew the lease. The id is random.
    Alone { id: [u8; 16] },
}

/// Identifies an owner. It stays the same when a session moves or reconnects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum OwnerId {
    Session(SessionId),
    Alone([u8; 16]),
}

impl Owner {
    pub const fn id(&self) -> OwnerId {
        match self {
            Self::Session { id, .. } => OwnerId::Session(*id),
            Self::Alone { id } => OwnerId::Alone(*id),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeaseState {
    /// The session is attached, so no TTL runs.
    Attached,
    /// The lease ends one TTL after the leader first saw its current version.
    Expiring,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    pub owner: Owner,
    /// Fencing token. It is higher than the token of every earlier lease, whatever its name.
    pub token: u64,
    /// Rises with every renewal and every session report that changes the lease.
    pub version: u64,
    pub state: LeaseState,
    pub ttl_ms: u64,
    /// A note for people.
    pub note: Box<str>,
    /// The leader's Unix time in milliseconds when the lease was acquired, for people.
    pub since_ms: u64,
}

/// An entry of the audit log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditLine {
    pub number: u64,
    pub at_ms: u64,
    pub by: Box<str>,
    pub what: Box<str>,
}

/// Accepts the name of a tenant's namespace, but no name that is reserved for nodes.
pub(super) fn validate_namespace(name: &str) -> Result<(), String> {
    Namespace::parse(name).map_err(|error| error.to_string())?;
    if name.starts_with('_') {
        return Err("names that start with _ are reserved for nodes".to_owned());
    }
    Ok(())
}

/// Accepts a name or a template. Replacing each `*` with a letter must give a valid name.
pub(super) fn validate_template(name: &str) -> Result<(), String> {
    validate_namespace(&name.replace('*', "x"))
}

pub(super) fn validate_lease(key: &LeaseKey) -> Result<(), String> {
    validate_namespace(&key.namespace)?;
    let name = &*key.name;
    if name.is_empty() || name.len() > LEASE_NAME_LEN_MAX || name.chars().any(char::is_control) {
        return Err(format!(
            "a lease's name must be 1 to {LEASE_NAME_LEN_MAX} bytes, without control characters"
        ));
    }
    Ok(())
}

pub(super) fn validate_note(note: &str) -> Result<(), String> {
    if note.chars().count() > NOTE_LEN_MAX || note.chars().any(char::is_control) {
        return Err(format!("a note must be one line of at most {NOTE_LEN_MAX} characters"));
    }
    Ok(())
}

pub(super) fn validate_member(at: &MemberAt) -> Result<(), String> {
    waxwing_base::types::NodeName::parse(&at.name).map(|_| ()).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::topic::TOPIC_LEN_CEILING;
    use waxwing_rights::Action;

    use super::{RawRights, RightsRecord};

    #[test]
    fn right_serve_is_stored_in_subscribe() {
        let all = |text: &str| vec![text.to_owned()];
        let raw = RawRights {
            subscribe: all("room:*"),
            serve: all("*"),
            deny_subscribe: all("room:secret"),
            ..RawRights::default()
        };
        let record = RightsRecord::of_raw(raw.clone());
        assert_eq!(record.to_raw(), raw);
        // Versions without this right read all patterns as patterns of `subscribe`.
        let old = RawRights { subscribe: record.subscribe, ..RawRights::default() };
        let rules = old.rules().unwrap();
        assert!(rules.allows(Action::Subscribe(b"room:1")));
        for denied in [Action::Subscribe(b"lobby"), Action::SubscribePattern(b"*")] {
            assert!(!rules.allows(denied), "{denied:?}");
        }
    }

    #[test]
    fn all_versions_accept_the_same_rights() {
        for (glob, expected) in [
            ("room:*".to_owned(), true),
            // The node that receives the request has refused this before.
            (String::new(), true),
            ("x".repeat(TOPIC_LEN_CEILING), false),
        ] {
            let raw = RawRights { serve: vec![glob], ..RawRights::default() };
            assert_eq!(RightsRecord::of_raw(raw).validate().is_ok(), expected);
        }
    }
}
