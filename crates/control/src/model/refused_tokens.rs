//! Users who were removed from a topic or from all. Nodes refuse the tokens that these users had.
//! Fields of namespaces store them as JSON lists:
//!
//! - `LISTS` fields under the name `LISTS_NAME` have the entries of all namespaces. A hash chooses
//!   the list, so a removal rewrites few bytes, and needs no entry of its namespace. Each write
//!   drops the expired entries of its list, whichever namespace they belong to.
//! - The field `REFUSED_TOKENS` of a namespace has users who are removed from all its topics.
//!   Versions up to 0.7.0 wrote this field. This version only reads it.
//!
//! Invariant: an entry that this version cannot read stays in its list, and the others apply.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hasher as _;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use siphasher::sip::SipHasher24;
use waxwing_rights::refused::Removed;

use super::bounds::NOTE_LEN_MAX;
use super::command::Change;
use super::records::QuotaRecord;
use super::state::ControlState;

/// Numbers of fields are part of the format and are never reused.
const REFUSED_TOKENS: u16 = 2;
const FIRST_LIST: u16 = 1_024;
const LISTS: u16 = 2_048;
/// No namespace has this name, because it has a `*`.
const LISTS_NAME: &str = "waxwing*removals";
/// Members of all versions accept a field only if its name matches an entry, or if there are no
/// entries. This template exists during one log entry for that purpose.
pub(super) const LISTS_TEMPLATE: &str = "waxwing*removals*";
/// All lists together take at most half of `STATE_BYTES_MAX`.
const LIST_LEN_MAX: usize = 16 << 10;
/// The parts of a list that one app and one namespace may take, so that each leaves room for others.
const APP_LEN_MAX: usize = 14 << 10;
const NAMESPACE_LEN_MAX: usize = 12 << 10;

/// A request to refuse tokens. Members also send it to each other, as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    pub namespace: String,
    pub user: String,
    /// `None` for all topics.
    pub topic: Option<String>,
    /// Unix time in seconds. Tokens that were issued before it are refused.
    pub before_s: u64,
    /// Unix time in seconds at which all of these tokens have expired.
    pub until_s: u64,
}

/// A namespace and one of its users.
pub type UserKey = (Box<str>, Box<str>);

/// Why the state cannot take a removal.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ListError {
    #[error("the cluster stores its maximum of removed users")]
    Full,
    #[error("the stored list of removed users is invalid: {0}")]
    Unreadable(String),
}

/// A removal as a list stores it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Stored {
    /// `None` in `REFUSED_TOKENS`.
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<String>,
    user: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    topic: Option<String>,
    before_s: u64,
    until_s: u64,
    /// What newer versions store.
    #[serde(flatten)]
    other: Map<String, Value>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
enum Entry {
    Known(Stored),
    /// An entry of a newer version.
    Unknown(Value),
}

#[derive(Debug, Default)]
struct List(Vec<Entry>);

impl List {
    fn parse(value: Option<&[u8]>) -> Result<Self, ListError> {
        let entries = value.map_or(Ok(Vec::new()), serde_json::from_slice);
        entries.map(Self).map_err(|error| ListError::Unreadable(error.to_string()))
    }

    /// Adds the entry, and drops those whose tokens have expired.
    fn add(&mut self, new: Stored, now_s: u64) {
        self.0.retain(|entry| !matches!(entry, Entry::Known(it) if it.until_s <= now_s));
        for entry in &mut self.0 {
            if let Entry::Known(it) = entry
                && (&it.namespace, &it.user, &it.topic) == (&new.namespace, &new.user, &new.topic)
            {
                // The clock of another node may be ahead of this one's.
                it.before_s = it.before_s.max(new.before_s);
                it.until_s = it.until_s.max(new.until_s);
                return;
            }
        }
        self.0.push(Entry::Known(new));
    }

    fn known(&self) -> impl Iterator<Item = &Stored> {
        self.0.iter().filter_map(|entry| match entry {
            Entry::Known(stored) => Some(stored),
            Entry::Unknown(_) => None,
        })
    }
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    // These values can always be encoded.
    serde_json::to_vec(value).unwrap_or_default()
}

/// Whether this field is a list of removed users.
pub(super) fn is_list(name: &str, field: u16) -> bool {
    field == REFUSED_TOKENS
        || name == LISTS_NAME && (FIRST_LIST..FIRST_LIST + LISTS).contains(&field)
}

impl Removal {
    /// The number of the field for this removal. Readers don't depend on it.
    fn field(&self) -> u16 {
        let mut hash = SipHasher24::new();
        hash.write(&encode(&(&self.namespace, &self.user, &self.topic)));
        FIRST_LIST + (hash.finish() % u64::from(LISTS)) as u16
    }

    fn stored(&self) -> Stored {
        let Self { namespace, user, topic, before_s, until_s } = self.clone();
        Stored { namespace: Some(namespace), user, topic, before_s, until_s, other: Map::new() }
    }

    /// The line for the audit log.
    fn describe(&self) -> Box<str> {
        let Self { namespace, user, .. } = self;
        let what = match &self.topic {
            Some(topic) => format!("removed the user {user} of {namespace} from {topic}"),
            None => format!("disconnected the user {user} of {namespace}"),
        };
        what.chars().filter(|c| !c.is_control()).take(NOTE_LEN_MAX).collect()
    }
}

/// The entries of all lists, by namespace and user. Those of a user are sorted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Refusals(BTreeMap<Box<str>, BTreeMap<Box<str>, Vec<Indexed>>>);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Indexed {
    field: u16,
    topic: Option<Box<str>>,
    before_s: u64,
    until_s: u64,
}

impl Refusals {
    /// Follows the change of a field. Returns the users with a new or changed entry.
    pub(super) fn replace(
        &mut self,
        name: &str,
        field: u16,
        old: Option<&[u8]>,
        new: Option<&[u8]>,
    ) -> Vec<UserKey> {
        if !is_list(name, field) {
            return Vec::new();
        }
        let [old, new] = [old, new].map(|value| indexed(name, field, value));
        for ((namespace, user), entry) in old.iter().filter(|it| new.binary_search(it).is_err()) {
            let Some(users) = self.0.get_mut(namespace) else { continue };
            let Some(entries) = users.get_mut(user) else { continue };
            entries.retain(|it| it != entry);
            if entries.is_empty() {
                users.remove(user);
            }
            if users.is_empty() {
                self.0.remove(namespace);
            }
        }
        let added = new.into_iter().filter(|it| old.binary_search(it).is_err());
        let add = |(key, entry): (UserKey, Indexed)| {
            let users = self.0.entry(key.0.clone()).or_default();
            let entries = users.entry(key.1.clone()).or_default();
            entries.reserve_exact(1);
            entries.insert(entries.partition_point(|it| *it < entry), entry);
            key
        };
        added.map(add).collect()
    }

    fn in_force(&self, namespace: &str, user: &str, now_s: u64) -> impl Iterator<Item = &Indexed> {
        let entries = self.0.get(namespace).and_then(|users| users.get(user));
        entries.into_iter().flatten().filter(move |entry| entry.until_s > now_s)
    }
}

/// The readable entries of a list, sorted.
fn indexed(name: &str, field: u16, value: Option<&[u8]>) -> Vec<(UserKey, Indexed)> {
    let list = List::parse(value).unwrap_or_default();
    let entries = list.known().filter_map(|it| {
        let (namespace, topic) = match field {
            REFUSED_TOKENS => (name, None),
            _ => (it.namespace.as_deref()?, it.topic.as_deref().map(Into::into)),
        };
        let entry = Indexed { field, topic, before_s: it.before_s, until_s: it.until_s };
        Some(((namespace.into(), it.user.as_str().into()), entry))
    });
    let mut entries: Vec<(UserKey, Indexed)> = entries.collect();
    entries.sort_unstable();
    entries.dedup();
    entries
}

impl ControlState {
    /// Where nodes refuse a token of this user. A token without its time of issue counts as an
    /// earlier one.
    pub fn removed(
        &self,
        namespace: &str,
        user: &str,
        issued_s: Option<u64>,
        now_s: u64,
    ) -> Removed {
        let entries = self.index.refusals.in_force(namespace, user, now_s);
        let later = entries.filter(|entry| issued_s.is_none_or(|issued| issued < entry.before_s));
        let topics: Option<Vec<_>> = later.map(|entry| entry.topic.clone()).collect();
        topics.map_or(Removed::Everywhere, Removed::From)
    }

    /// Whether the state refuses the tokens of this removal.
    pub fn has_removal(&self, removal: &Removal, now_s: u64) -> bool {
        self.index.refusals.in_force(&removal.namespace, &removal.user, now_s).any(|entry| {
            entry.topic.as_deref() == removal.topic.as_deref()
                && entry.before_s >= removal.before_s
                && entry.until_s >= removal.until_s
        })
    }

    /// The removals of these users, or of all users.
    pub fn removals(&self, users: Option<&BTreeSet<UserKey>>, now_s: u64) -> Vec<Removal> {
        let (refusals, mut removals) = (&self.index.refusals, Vec::new());
        let mut add = |namespace: &str, user: &str| {
            removals.extend(refusals.in_force(namespace, user, now_s).map(|entry| Removal {
                namespace: namespace.to_owned(),
                user: user.to_owned(),
                topic: entry.topic.as_deref().map(str::to_owned),
                before_s: entry.before_s,
                until_s: entry.until_s,
            }));
        };
        if let Some(users) = users {
            users.iter().for_each(|(namespace, user)| add(namespace, user));
        } else {
            for (namespace, users) in &refusals.0 {
                users.keys().for_each(|user| add(namespace, user));
            }
        }
        removals
    }

    pub fn has_removals(&self) -> bool {
        !self.index.refusals.0.is_empty()
    }

    /// The changes that store a removal. They belong into one log entry. `is_own` selects the
    /// namespaces that share their room with that of the removal.
    pub fn changes_for(
        &self,
        removal: &Removal,
        is_own: &dyn Fn(&str) -> bool,
        now_s: u64,
    ) -> Result<Vec<Change>, ListError> {
        let field = removal.field();
        let mut list = List::parse(self.field(LISTS_NAME, field))?;
        list.add(removal.stored(), now_s);
        let len_of = |is_counted: &dyn Fn(&str) -> bool| {
            let counted = list.known().filter(|it| it.namespace.as_deref().is_some_and(is_counted));
            encode(&counted.collect::<Vec<_>>()).len()
        };
        let value = encode(&list.0);
        if value.len() > LIST_LEN_MAX
            || len_of(is_own) > APP_LEN_MAX
            || len_of(&|name| name == removal.namespace) > NAMESPACE_LEN_MAX
        {
            return Err(ListError::Full);
        }
        let set = self.set_list(LISTS_NAME, field, value, removal);
        if self.is_namespace(LISTS_NAME) {
            return Ok(vec![set]);
        }
        Ok(vec![
            Change::CreateNamespace { name: LISTS_TEMPLATE.into(), quota: QuotaRecord::default() },
            set,
            Change::DeleteNamespace { name: LISTS_TEMPLATE.into(), contents: false },
        ])
    }

    fn set_list(&self, name: &str, field: u16, value: Vec<u8>, removal: &Removal) -> Change {
        let (expected, what) = (Some(self.field_revision(name, field)), removal.describe());
        let (name, value) = (name.into(), Some(value.into()));
        Change::SetNamespaceField { name, field, value, expected, what }
    }
}

#[cfg(test)]
mod tests;
