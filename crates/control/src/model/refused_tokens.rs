//! Users whom an operator has disconnected, which a field of their namespace stores as a JSON list.
//! Nodes refuse the tokens that these users had.
//!
//! Invariant: an entry that this version cannot read stays in the list, and the others apply.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use waxwing_rights::refused::RefusedTokens;

use super::state::ControlState;

/// Number of the field. It is part of the format and is never reused.
pub const REFUSED_TOKENS: u16 = 2;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct DisconnectedUser {
    user: String,
    /// Unix time in seconds. Tokens that were issued before it are refused.
    before_s: u64,
    /// Unix time in seconds at which all of these tokens have expired.
    until_s: u64,
    /// What newer versions store.
    #[serde(flatten)]
    other: Map<String, Value>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
enum Entry {
    User(DisconnectedUser),
    /// An entry of a newer version.
    Unknown(Value),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DisconnectedUsers(Vec<Entry>);

impl DisconnectedUsers {
    fn parse(value: &[u8]) -> Result<Self, String> {
        serde_json::from_slice(value).map(Self).map_err(|error| error.to_string())
    }

    /// `None` if there are no users.
    pub fn to_field(&self) -> Option<Box<[u8]>> {
        // These values can always be encoded.
        let encoded = serde_json::to_vec(&self.0).unwrap_or_default();
        (!self.0.is_empty()).then(|| encoded.into())
    }

    /// Refuses the tokens that the user has now. Forgets users whose tokens have expired.
    pub fn add(&mut self, user: &str, now_s: u64, until_s: u64) {
        self.0.retain(|entry| !matches!(entry, Entry::User(user) if user.until_s <= now_s));
        // A token of this second may be older than this change.
        let before_s = now_s + 1;
        let is_known = |known: &&mut DisconnectedUser| known.user == user;
        if let Some(known) = self.0.iter_mut().filter_map(Entry::user_mut).find(is_known) {
            // The clock of another node may be ahead of this one's.
            known.before_s = known.before_s.max(before_s);
            known.until_s = known.until_s.max(until_s);
        } else {
            let (user, other) = (user.to_owned(), Map::new());
            self.0.push(Entry::User(DisconnectedUser { user, before_s, until_s, other }));
        }
    }

    fn users(&self) -> impl Iterator<Item = &DisconnectedUser> {
        self.0.iter().filter_map(|entry| match entry {
            Entry::User(user) => Some(user),
            Entry::Unknown(_) => None,
        })
    }
}

impl Entry {
    fn user_mut(&mut self) -> Option<&mut DisconnectedUser> {
        match self {
            Self::User(user) => Some(user),
            Self::Unknown(_) => None,
        }
    }
}

impl ControlState {
    /// The disconnected users of a namespace, to change them.
    pub fn disconnected_users(&self, namespace: &str) -> Result<DisconnectedUsers, String> {
        let stored = self.field(namespace, REFUSED_TOKENS);
        stored.map_or_else(|| Ok(DisconnectedUsers::default()), DisconnectedUsers::parse)
    }

    /// The tokens that nodes refuse.
    pub fn refused_tokens(&self, now_s: u64) -> RefusedTokens {
        let mut refused = RefusedTokens::default();
        for namespace in self.with_field(REFUSED_TOKENS) {
            let users = self.disconnected_users(namespace).unwrap_or_default();
            for user in users.users().filter(|user| user.until_s > now_s) {
                refused.insert(namespace, &user.user, user.before_s);
            }
        }
        refused
    }
}

#[cfg(test)]
mod tests {
    use super::DisconnectedUsers;

    #[test]
    fn users_are_forgotten_when_their_tokens_have_expired() {
        let stored = br#"[{"user":"ann","before_s":11,"until_s":500,"why":"spam"}]"#;
        let mut users = DisconnectedUsers::parse(stored).unwrap();
        users.add("bob", 20, 100);
        users.add("ann", 30, 400);
        let field = users.to_field().unwrap();
        assert_eq!(DisconnectedUsers::parse(&field).as_ref(), Ok(&users));
        let ann = users.users().next().unwrap();
        assert_eq!((ann.before_s, ann.until_s, ann.other["why"].as_str()), (31, 500, Some("spam")));
        users.add("cat", 100, 200);
        assert_eq!(rows(&users), [("ann", 31, 500), ("cat", 101, 200)]);
        users.add("cat", 600, 700);
        assert_eq!(rows(&users), [("cat", 601, 700)]);
        users.add("cat", 590, 650);
        assert_eq!(rows(&users), [("cat", 601, 700)], "the clock of this node is behind");
    }

    #[test]
    fn entries_of_newer_versions_stay_in_the_list() {
        let stored = br#"[{"device":"d1","until_s":5},{"user":"ann","before_s":11,"until_s":500}]"#;
        let mut users = DisconnectedUsers::parse(stored).unwrap();
        assert_eq!(rows(&users), [("ann", 11, 500)]);
        users.add("bob", 20, 100);
        let field = String::from_utf8(users.to_field().unwrap().into()).unwrap();
        assert!(field.contains(r#"{"device":"d1","until_s":5}"#), "{field}");
    }

    fn rows(users: &DisconnectedUsers) -> Vec<(&str, u64, u64)> {
        users.users().map(|user| (&*user.user, user.before_s, user.until_s)).collect()
    }
}
