//! Claims of signed tokens, and the reasons why claims are invalid.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::auth_error::{AuthError, bad_claim, quoted};
use super::raw::RawRights;

/// Claims of a token to sign.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Claims {
    pub iss: String,
    pub aud: Audience,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub sub: String,
    /// Unix time in seconds.
    pub exp: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nbf: Option<u64>,
    /// When the token was issued.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub iat: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// What other users see of this one, such as a name and a picture.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub info: Option<Value>,
    /// The role of PostgreSQL for `postgres_changes`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    #[serde(flatten)]
    pub rights: RawRights,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "audience must be text in quotes, or a list of such texts")]
pub enum Audience {
    One(String),
    Any(Vec<String>),
}

impl Default for Audience {
    fn default() -> Self {
        Self::One(String::new())
    }
}

impl Audience {
    pub(super) fn names(&self) -> &[String] {
        match self {
            Self::One(name) => std::slice::from_ref(name),
            Self::Any(names) => names,
        }
    }
}

pub(super) const PERMISSIONS: [&str; 5] = ["publish", "subscribe", "presence", "lease", "serve"];

const A_TEXT: &str = "must be a text";
const A_TIME: &str = "must be a number: the seconds since 1970";

type IsValid = fn(&Value) -> bool;

/// Names of claims, the test of their type, and what to write.
const TYPES: [(&str, IsValid, &str); 4] = [
    ("sub", Value::is_string, A_TEXT),
    ("exp", Value::is_number, A_TIME),
    ("nbf", |value| value.is_null() || value.is_number(), A_TIME),
    ("namespace", |value| value.is_null() || value.is_string(), A_TEXT),
];

/// Whether nodes give this claim a meaning.
pub(super) fn is_known(name: &str) -> bool {
    let others =
        ["iss", "aud", "iat", "info", "live"].into_iter().chain(TYPES.map(|(name, ..)| name));
    others.chain(PERMISSIONS).chain(RawRights::DENIALS).any(|known| known == name)
}

/// Checks the types of the claims that are no rights.
pub(super) fn check_types(claims: &Map<String, Value>) -> Result<(), AuthError> {
    for (name, is_valid, what) in TYPES {
        if claims.get(name).is_some_and(|value| !is_valid(value)) {
            return Err(bad_claim(name, what));
        }
    }
    Ok(())
}

fn has_other_purpose(name: &str, value: &Value) -> bool {
    match value {
        Value::Array(_) => false,
        Value::String(_) | Value::Object(_) => name == "presence",
        Value::Null | Value::Bool(_) | Value::Number(_) => PERMISSIONS.contains(&name),
    }
}

/// The rights that a token lists. `observe` and `admin` are never among them.
///
/// A login service can use the name of a permission for another purpose, as in
/// `"presence": "online"`. With `is_foreign`, such a claim is ignored. Text in another permission is
/// an error: it may be meant to narrow the rights, and the token would get those of its entry.
pub(super) fn rights(
    claims: &Map<String, Value>,
    is_foreign: bool,
) -> Result<RawRights, AuthError> {
    // A misspelled denial would grant too much. A misspelled permission grants nothing.
    let is_unknown_denial = |name: &&String| {
        name.trim_start().get(..4).is_some_and(|begin| begin.eq_ignore_ascii_case("deny"))
            && !RawRights::DENIALS.contains(&name.as_str())
    };
    if let Some(name) = claims.keys().find(is_unknown_denial) {
        let why = "is unknown; use deny_publish, deny_subscribe, deny_presence or deny_lease";
        return Err(bad_claim(format!("the claim {}", quoted(name)), why));
    }
    let patterns = |name: &str| match claims.get(name) {
        None => Ok(Vec::new()),
        Some(value) if is_foreign && has_other_purpose(name, value) => Ok(Vec::new()),
        Some(value) => Vec::<String>::deserialize(value)
            .ok()
            .filter(|patterns| !patterns.iter().any(String::is_empty))
            .ok_or_else(|| bad_claim(name, "must be a list of patterns that are not empty")),
    };
    Ok(RawRights {
        deny_publish: patterns("deny_publish")?,
        deny_subscribe: patterns("deny_subscribe")?,
        deny_presence: patterns("deny_presence")?,
        deny_lease: patterns("deny_lease")?,
        publish: patterns("publish")?,
        subscribe: patterns("subscribe")?,
        presence: patterns("presence")?,
        lease: patterns("lease")?,
        serve: patterns("serve")?,
        observe: false,
        admin: false,
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use jsonwebtoken::{EncodingKey, Header};
    use serde_json::{Value, json};

    use crate::access::AuthError;
    use crate::{AccessPolicy, Action, Grant};

    const SECRET: &str = "a shared secret of more than thirty-two bytes";

    /// Authenticates at second 1,000 with a valid token, after `changes` to its claims.
    fn grant(changes: &Value) -> Result<Arc<Grant>, AuthError> {
        let file = "[[issuer]]\nname = \"app\"\nalgorithm = \"HS256\"\nsecret_file = \"s\"\naudience = \"waxwing\"\nnamespaces = [\"acme-*\"]\n";
        let access = AccessPolicy::parse(file, &|_, _| Ok(SECRET.to_owned())).unwrap();
        let mut claims = json!({ "iss": "app", "aud": "waxwing", "exp": 2_000, "namespace": "acme-1", "publish": ["*"] });
        for (name, value) in changes.as_object().unwrap() {
            claims[name] = value.clone();
        }
        crate::signing::install();
        let key = EncodingKey::from_secret(SECRET.as_bytes()).unwrap();
        let token = jsonwebtoken::encode(&Header::default(), &claims, &key).unwrap();
        access.authenticate(token.as_bytes(), 1_000)
    }

    /// The time at which the rights end.
    fn authenticate(changes: &Value) -> Result<Option<u64>, AuthError> {
        grant(changes).map(|grant| grant.ends_s)
    }

    #[test]
    fn claim_serve_grants_the_right_serve() {
        let rules = &grant(&json!({ "serve": ["room:*"] })).unwrap().rules;
        assert!(rules.allows(Action::Serve(b"room:1")) && !rules.allows(Action::Serve(b"lobby")));
        assert!(!grant(&json!({})).unwrap().rules.allows(Action::Serve(b"room:1")));
    }

    #[test]
    fn times_may_have_fractions() {
        for (changes, ends_s) in [
            (json!({}), 2_000),
            (json!({ "exp": 1_600.75, "nbf": 999.5, "iat": 999.123 }), 1_600),
            (json!({ "exp": 2e3, "nbf": 1_000.0 }), 2_000),
            (json!({ "nbf": null, "iat": "yesterday" }), 2_000),
        ] {
            assert_eq!(authenticate(&changes), Ok(Some(ends_s)), "{changes}");
        }
        for exp in [json!(1_000), json!(1_000.0), json!(999.9), json!(0), json!(-1)] {
            assert_eq!(authenticate(&json!({ "exp": exp })), Err(AuthError::Expired), "{exp}");
        }
    }

    #[test]
    fn reason_names_the_wrong_claim() {
        for (changes, reason) in [
            (json!({ "exp": "2000" }), "exp must be a number"),
            (json!({ "exp": null }), "exp must be a number"),
            (json!({ "nbf": "0" }), "nbf must be a number"),
            (json!({ "nbf": 1_500 }), "nbf is in the future"),
            (json!({ "sub": 42 }), "sub must be a text"),
            (json!({ "iss": 1 }), "iss is missing or is not a text"),
            (json!({ "aud": 1 }), "aud must be a text or a list"),
            (json!({ "aud": "other" }), r#"aud "other" is not an audience"#),
            (json!({ "namespace": "a b" }), "namespace is not a valid name"),
            (json!({ "namespace": "other" }), "namespace is not allowed"),
            (json!({ "publish": "room:*" }), "publish must be a list"),
            (json!({ "publish": [""] }), "publish must be a list"),
            (json!({ "lease": vec!["a"; 256] }), "more than 256 patterns"),
            (json!({ "serve": "*" }), "serve must be a list"),
            (json!({ "deny_serve": ["*"] }), r#""deny_serve" is unknown"#),
            (json!({ "deny_leases": [] }), "deny_lease"),
        ] {
            let error = authenticate(&changes).unwrap_err().to_string();
            assert!(error.contains(reason), "{changes}: {error}");
        }
    }
}
