//! Claims of signed tokens, and the reasons why claims are invalid.

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};

use super::raw::RawRights;

/// Claims of a token. Unknown claims are ignored, unless they look like a denial.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Claims {
    pub iss: String,
    pub aud: Audience,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub sub: String,
    /// Unix time in seconds. A fraction is cut off.
    #[serde(deserialize_with = "seconds")]
    pub exp: u64,
    #[serde(
        default,
        deserialize_with = "optional_seconds",
        skip_serializing_if = "Option::is_none"
    )]
    pub nbf: Option<u64>,
    /// When the token was issued. It is missing if it is not a number.
    #[serde(default, deserialize_with = "number_or_none", skip_serializing_if = "Option::is_none")]
    pub iat: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// What other users see of this one, such as a name and a picture.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub info: Option<Value>,
    #[serde(flatten)]
    pub rights: RawRights,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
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
    pub(super) fn has(&self, audience: &str) -> bool {
        match self {
            Self::One(raw) => raw == audience,
            Self::Any(raw) => raw.iter().any(|name| name == audience),
        }
    }
}

/// Reads a `NumericDate` (RFC 7519, section 2), which may have a fraction.
fn seconds<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    f64::deserialize(deserializer).map(|seconds| seconds as u64)
}

fn optional_seconds<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    let seconds = Option::<f64>::deserialize(deserializer)?;
    Ok(seconds.map(|seconds| seconds as u64))
}

fn number_or_none<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    Value::deserialize(deserializer).map(|value| value.as_f64().map(|seconds| seconds as u64))
}

const REQUIRED: [&str; 3] = ["iss", "aud", "exp"];
const A_TEXT: &str = "must be a text";
const A_TIME: &str = "must be a number: the seconds since 1970";
const A_LIST: &str = "must be a list of patterns";

type IsValid = fn(&Value) -> bool;

/// Names of claims, the test of their type, and what to write.
const TYPES: [(&str, IsValid, &str); 15] = [
    ("iss", Value::is_string, A_TEXT),
    ("aud", is_audience, "must be a text or a list of texts"),
    ("sub", Value::is_string, A_TEXT),
    ("exp", is_time, A_TIME),
    ("nbf", is_optional_time, A_TIME),
    ("namespace", is_optional_text, A_TEXT),
    ("publish", is_list, A_LIST),
    ("subscribe", is_list, A_LIST),
    ("presence", is_list, A_LIST),
    ("lease", is_list, A_LIST),
    ("serve", is_list, A_LIST),
    ("deny_publish", is_list, A_LIST),
    ("deny_subscribe", is_list, A_LIST),
    ("deny_presence", is_list, A_LIST),
    ("deny_lease", is_list, A_LIST),
];

/// Finds the reason why `Claims` can't be read from this object: the name of a claim, and what is
/// wrong with it.
pub(super) fn invalid_claim(claims: &Map<String, Value>) -> (&'static str, &'static str) {
    for (name, is_valid, what) in TYPES {
        match claims.get(name) {
            Some(value) if !is_valid(value) => return (name, what),
            None if REQUIRED.contains(&name) => return (name, "is missing"),
            _ => {}
        }
    }
    // `observe` and `admin` have no effect in a token, but they must be valid.
    ("a claim", "is listed twice or has a wrong type")
}

/// Whether the token has an unknown claim that looks like a denial. A misspelled denial would grant
/// too much. A misspelled permission grants nothing.
pub(super) fn has_unknown_denial(claims: &Map<String, Value>) -> bool {
    let is_denial = |name: &str| {
        name.trim_start().get(..4).is_some_and(|begin| begin.eq_ignore_ascii_case("deny"))
    };
    claims.keys().any(|name| is_denial(name) && !RawRights::DENIALS.contains(&&**name))
}

fn is_list(value: &Value) -> bool {
    value.as_array().is_some_and(|items| items.iter().all(Value::is_string))
}

fn is_audience(value: &Value) -> bool {
    value.is_string() || is_list(value)
}

fn is_time(value: &Value) -> bool {
    value.as_f64().is_some_and(|seconds| seconds >= 0.0)
}

fn is_optional_time(value: &Value) -> bool {
    value.is_null() || value.is_number()
}

fn is_optional_text(value: &Value) -> bool {
    value.is_null() || value.is_string()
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
        let key = EncodingKey::from_secret(SECRET.as_bytes());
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
            (json!({ "aud": "other" }), "aud is not the audience"),
            (json!({ "namespace": "a b" }), "namespace is not a valid name"),
            (json!({ "namespace": "other" }), "namespace is not allowed"),
            (json!({ "publish": "room:*" }), "publish must be a list"),
            (json!({ "publish": [""] }), "pattern"),
            (json!({ "serve": "*" }), "serve must be a list"),
            (json!({ "deny_serve": ["*"] }), "deny_"),
            (json!({ "deny_leases": [] }), "deny_lease"),
        ] {
            let error = authenticate(&changes).unwrap_err().to_string();
            assert!(error.contains(reason), "{changes}: {error}");
        }
    }
}
