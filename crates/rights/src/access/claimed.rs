//! What a refused key or token says about its client. Operators find the client by it.
//!
//! Invariant: these values decide about no right.

use serde_json::{Map, Value};
use waxwing_base::types::Namespace;

use super::{AccessPolicy, AuthError, Grant, Principal};
use crate::key;
use crate::token::TOKEN_LEN_MAX;

/// The number of characters that are kept of a text.
const TEXT_LEN_MAX: usize = 128;

/// What a refused key or token says about its client.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Claimed {
    /// `sub` of the token.
    pub user: Box<str>,
    /// Id of the key. Empty for a token.
    pub key: Box<str>,
    /// Whether the secret or the signature is valid. Otherwise, every client can have written the
    /// credential.
    pub is_genuine: bool,
    /// Only of a genuine credential. `None` if it names a namespace that its issuer may not use.
    pub namespace: Option<Namespace>,
    /// `iat`, `nbf` and `exp` of the token, in seconds since 1970.
    pub issued_s: Option<u64>,
    pub valid_from_s: Option<u64>,
    pub expires_s: Option<u64>,
}

impl Claimed {
    /// What a valid credential says.
    pub fn of(grant: &Grant) -> Self {
        let (user, key) = match &grant.principal {
            Principal::Token { subject, .. } => (&**subject, ""),
            Principal::Key(id) => ("", &**id),
        };
        Self {
            user: short(user),
            key: key.into(),
            is_genuine: true,
            namespace: Some(grant.namespace.clone()),
            issued_s: grant.issued_s,
            valid_from_s: None,
            expires_s: grant.ends_s,
        }
    }
}

impl AccessPolicy {
    /// Reads a credential that `authenticate` has refused with `error`. Long texts are cut.
    pub fn claimed(&self, credential: &[u8], error: &AuthError) -> Claimed {
        let credential = credential.trim_ascii();
        if credential.len() > TOKEN_LEN_MAX {
            return Claimed::default();
        }
        if credential.contains(&b'.') {
            return self.claimed_by_token(credential, error.is_of_genuine());
        }
        // A key that has only expired was valid in 1970.
        match self.authenticate(credential, 0) {
            Ok(grant) => Claimed::of(&grant),
            Err(_) => {
                let key = key::id_of(credential).unwrap_or_default().into();
                Claimed { key, ..Claimed::default() }
            }
        }
    }

    /// Reads each claim by itself, because any of them can be invalid.
    fn claimed_by_token(&self, token: &[u8], is_genuine: bool) -> Claimed {
        let claims: Map<String, Value> =
            jsonwebtoken::dangerous::insecure_decode_claims(token).unwrap_or_default();
        let user = claims.get("sub").and_then(Value::as_str).unwrap_or_default();
        let seconds = |name: &str| claims.get(name)?.as_f64().map(|seconds| seconds as u64);
        let issuers = &self.file.issuers;
        Claimed {
            user: short(user),
            key: Box::default(),
            is_genuine,
            namespace: is_genuine.then(|| issuers.namespace_of(token, &self.published)).flatten(),
            issued_s: seconds("iat"),
            valid_from_s: seconds("nbf"),
            expires_s: seconds("exp"),
        }
    }
}

fn short(text: &str) -> Box<str> {
    text.chars().take(TEXT_LEN_MAX).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::Claimed;
    use crate::AccessPolicy;
    use crate::key::{KeyHash, RANDOM_LEN, generate};
    use crate::signing;

    const SECRET: &str = "a shared secret of more than thirty-two bytes";

    /// What the node reads of a credential that it refuses at second 1,000.
    fn claimed(policy: &AccessPolicy, credential: &str) -> Claimed {
        let error = policy.authenticate(credential.as_bytes(), 1_000).unwrap_err();
        policy.claimed(credential.as_bytes(), &error)
    }

    #[test]
    fn only_genuine_token_belongs_to_a_namespace() {
        let file = "[[issuer]]\nname = \"app\"\nalgorithm = \"HS256\"\nsecret_file = \"s\"\naudience = \"waxwing\"\nnamespaces = [\"acme-*\"]\n";
        let policy = AccessPolicy::parse(file, &|_, _| Ok(SECRET.to_owned())).unwrap();
        signing::install();
        let token = |secret: &str, changes: Value| {
            let mut claims = json!({ "iss": "app", "aud": "waxwing", "sub": "ann", "iat": 400, "exp": 2_000, "namespace": "acme-1" });
            for (name, value) in changes.as_object().unwrap() {
                claims[name] = value.clone();
            }
            let key = jsonwebtoken::EncodingKey::from_secret(secret.as_bytes()).unwrap();
            jsonwebtoken::encode(&jsonwebtoken::Header::default(), &claims, &key).unwrap()
        };
        let other = "another shared secret of more than thirty-two";
        for (token, is_genuine, namespace) in [
            (token(SECRET, json!({ "exp": 700.5 })), true, Some("acme-1")),
            (token(SECRET, json!({ "aud": "another" })), true, Some("acme-1")),
            (token(SECRET, json!({ "nbf": 1_500 })), true, Some("acme-1")),
            (token(SECRET, json!({ "namespace": "shop" })), true, None),
            (token(other, json!({ "exp": 700 })), false, None),
            (token(SECRET, json!({ "iss": "another" })), false, None),
        ] {
            let claimed = claimed(&policy, &token);
            assert_eq!((&*claimed.user, &*claimed.key), ("ann", ""));
            assert_eq!((claimed.is_genuine, claimed.issued_s), (is_genuine, Some(400)));
            let found = claimed.namespace.as_ref().map(|namespace| namespace.as_str());
            assert_eq!(found, namespace, "{claimed:?}");
        }
        let long = token(SECRET, json!({ "sub": "x".repeat(1_000), "exp": 700 }));
        assert_eq!(claimed(&policy, &long).user.len(), super::TEXT_LEN_MAX);
    }

    #[test]
    fn refused_key_shows_its_id_and_no_secret() {
        let (id, text) = generate(&[1; RANDOM_LEN]);
        let hash = KeyHash::of(text.as_bytes());
        let file = format!(
            "[[key]]\nid = \"{id}\"\nhash = \"{hash}\"\nnamespace = \"acme\"\nexpires = 1970-01-01T00:10:00Z\n"
        );
        let policy = AccessPolicy::parse(&file, &|_, _| Err(String::new())).unwrap();
        let expired = claimed(&policy, &text);
        assert_eq!((&*expired.key, expired.is_genuine, expired.expires_s), (&*id, true, Some(600)));
        assert_eq!(expired.namespace.map(|namespace| namespace.to_string()), Some("acme".into()));
        let wrong = claimed(&policy, &format!("wx_{id}_canary"));
        assert_eq!(wrong, Claimed { key: id.into(), ..Claimed::default() });
        for credential in ["canary", "wx_canary", &"x".repeat(9 << 10), "canary.canary.canary"] {
            assert_eq!(claimed(&policy, credential), Claimed::default());
        }
    }
}
