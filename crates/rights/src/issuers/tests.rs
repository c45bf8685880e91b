//! Tests of tokens whose issuer publishes a set of keys.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::hmac;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};
use serde_json::{Value, json};

use crate::jwks::{JwkSet, PublishedKeys, PublishedSet};
use crate::{AccessPolicy, Action, AuthError};

const ADDRESS: &str = "https://login.example.com/keys";

/// A key of a login service.
struct LoginKey {
    kid: &'static str,
    pair: EcdsaKeyPair,
}

impl LoginKey {
    fn new(kid: &'static str) -> Self {
        let (random, algorithm) = (SystemRandom::new(), &ECDSA_P256_SHA256_FIXED_SIGNING);
        let pkcs8 = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
        Self { kid, pair: EcdsaKeyPair::from_pkcs8(algorithm, pkcs8.as_ref(), &random).unwrap() }
    }

    fn jwk(&self) -> Value {
        let point = self.pair.public_key().as_ref();
        let [x, y] = [&point[1..33], &point[33..]].map(|part| URL_SAFE_NO_PAD.encode(part));
        json!({ "kty": "EC", "crv": "P-256", "kid": self.kid, "x": x, "y": y })
    }

    fn sign(&self, claims: &Value) -> String {
        let header = json!({ "alg": "ES256", "kid": self.kid });
        token(&header, claims, |message| {
            self.pair.sign(&SystemRandom::new(), message).unwrap().as_ref().to_vec()
        })
    }
}

fn token(header: &Value, claims: &Value, sign: impl FnOnce(&[u8]) -> Vec<u8>) -> String {
    let part = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
    let message = format!("{}.{}", part(header), part(claims));
    let signature = URL_SAFE_NO_PAD.encode(sign(message.as_bytes()));
    format!("{message}.{signature}")
}

/// The claims of a login service, after `changes`.
fn claims(changes: &Value) -> Value {
    let mut claims = json!({
        "iss": "https://login.example.com", "aud": "app", "exp": 2_000, "sub": "ann",
        "name": "Ann", "email": "ann@example.com", "role": "authenticated",
    });
    for (name, value) in changes.as_object().unwrap() {
        claims[name] = value.clone();
    }
    claims
}

fn set_of(keys: &[&LoginKey]) -> String {
    let keys: Vec<Value> = keys.iter().map(|key| key.jwk()).collect();
    json!({ "keys": keys }).to_string()
}

fn entry(more: &str) -> String {
    format!(
        "[[issuer]]\nname = \"https://login.example.com\"\naudience = \"app\"\nnamespaces = [\"acme\"]\n{more}\n"
    )
}

/// A policy that has read these keys from the login service.
fn policy(keys: &[&LoginKey]) -> AccessPolicy {
    let more = format!(
        "jwks_url = \"{ADDRESS}\"\nsubscribe = [\"user:{{sub}}\", \"team:{{team}}\"]\ninfo = [\"name\", \"picture\"]"
    );
    let policy = AccessPolicy::parse(&entry(&more), &|_, _| Err(String::new())).unwrap();
    assert_eq!(policy.key_addresses().collect::<Vec<_>>(), [ADDRESS]);
    if keys.is_empty() {
        return policy;
    }
    let keys = Arc::new(JwkSet::parse(&set_of(keys)).unwrap());
    let set = PublishedSet { keys, failure: None };
    policy.with_published(Arc::new(PublishedKeys::from([(ADDRESS.into(), set)])))
}

#[test]
fn entry_gives_rights_to_tokens_without_any() {
    let key = LoginKey::new("1");
    let policy = policy(&[&key]);
    let grant = |changes: &Value| {
        policy.authenticate(key.sign(&claims(changes)).as_bytes(), 1_000).unwrap()
    };
    let ann = grant(&json!({}));
    assert_eq!(ann.namespace.as_str(), "acme");
    assert_eq!(ann.info.as_deref(), Some(r#"{"name":"Ann"}"#));
    for (topic, expected) in [("user:ann", true), ("user:bob", false), ("team:", false)] {
        assert_eq!(ann.rules.allows(Action::Subscribe(topic.as_bytes())), expected, "{topic}");
    }
    let own = grant(&json!({ "publish": ["lobby"], "info": { "x": 969.611_964_882_743_9 } }));
    assert!(own.rules.allows(Action::Publish(b"lobby")));
    assert!(!own.rules.allows(Action::Subscribe(b"user:ann")));
    assert_eq!(own.info.as_deref(), Some(r#"{"x":969.6119648827439}"#));
}

#[test]
fn forged_and_foreign_tokens_are_refused() {
    let (key, other) = (LoginKey::new("1"), LoginKey::new("1"));
    let policy = policy(&[&key]);
    let good = claims(&json!({}));
    let none = token(&json!({ "alg": "none", "kid": "1" }), &good, |_| Vec::new());
    // The key is public, so any client can create this signature.
    let public = hmac::Key::new(hmac::HMAC_SHA256, key.pair.public_key().as_ref());
    let hs256 = token(&json!({ "alg": "HS256", "kid": "1" }), &good, |message| {
        hmac::sign(&public, message).as_ref().to_vec()
    });
    let rs256 = token(&json!({ "alg": "RS256", "kid": "1" }), &good, |_| vec![0; 256]);
    for (token, expected) in [
        (none, "header"),
        (hs256, "alg"),
        (rs256, "alg"),
        (other.sign(&good), "signature"),
        (LoginKey::new("2").sign(&good), "the key that signed"),
        (key.sign(&claims(&json!({ "iss": "https://other.example.com" }))), "token issuer"),
        (key.sign(&claims(&json!({ "aud": "another" }))), "aud"),
        (key.sign(&claims(&json!({ "namespace": "shop" }))), "namespace"),
        (key.sign(&claims(&json!({ "exp": 1_000 }))), "expired"),
    ] {
        let error = policy.authenticate(token.as_bytes(), 1_000).unwrap_err().to_string();
        assert!(error.contains(expected), "{expected}: {error}");
    }
    assert!(policy.authenticate(key.sign(&good).as_bytes(), 1_000).is_ok());
}

#[test]
fn removed_key_revokes_its_tokens() {
    let (old, new) = (LoginKey::new("old"), LoginKey::new("new"));
    let authenticate = |policy: &AccessPolicy, key: &LoginKey| {
        policy.authenticate(key.sign(&claims(&json!({}))).as_bytes(), 0)
    };
    let before = policy(&[&old]);
    let grant = authenticate(&before, &old).unwrap();
    for (keys, accepts_old, accepts_new) in [
        (&[][..], false, false),
        (&[&old][..], true, false),
        (&[&old, &new][..], true, true),
        (&[&new][..], false, true),
    ] {
        let policy = policy(keys);
        for (key, is_accepted) in [(&old, accepts_old), (&new, accepts_new)] {
            let result = authenticate(&policy, key).map(drop);
            assert_eq!(result, if is_accepted { Ok(()) } else { Err(AuthError::UnknownSigner) });
        }
        assert_eq!(policy.still_grants(&grant), accepts_old);
    }
}

#[test]
fn key_set_can_come_from_a_file() {
    let (key, other) = (LoginKey::new("1"), LoginKey::new("2"));
    let set = set_of(&[&key]);
    let parse = |more: &str| AccessPolicy::parse(&entry(more), &|_, _| Ok(set.clone()));
    let policy = parse("jwks_file = \"keys.json\"").unwrap();
    assert!(policy.authenticate(key.sign(&claims(&json!({}))).as_bytes(), 0).is_ok());
    let unknown = policy.authenticate(other.sign(&claims(&json!({}))).as_bytes(), 0);
    assert_eq!(unknown.unwrap_err(), AuthError::UnknownSigner);
    for (more, expected) in [
        ("", "set algorithm"),
        ("algorithm = \"ES256\"\njwks_file = \"k\"", "set algorithm"),
        ("jwks_url = \"https://a\"\njwks_file = \"k\"", "set algorithm"),
        ("kid = \"1\"\njwks_file = \"k\"", "delete kid"),
        ("jwks_url = \"http://a\"", "https://"),
        ("jwks_file = \"k\"\nsubscribe = [\"user:{sub\"]", "brace"),
        ("jwks_file = \"k\"\nsubscribe = [\"\"]", "pattern"),
    ] {
        let errors = parse(more).unwrap_err();
        assert!(errors.len() == 1 && errors[0].1.contains(expected), "{more}: {errors:?}");
    }
}
