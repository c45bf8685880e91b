//! Tests of how a token finds its issuer's entry and key.

mod services;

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
    let set = PublishedSet { keys, read_s: 900, failure: None };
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
fn claims_lift_no_denial_of_the_entry() {
    let policy = policy_of(&["secret_file = 'a'; deny_subscribe = ['staff:*']"], "");
    let token = hs256("a", "", &claims(&json!({ "subscribe": ["*"] })));
    let rules = policy.authenticate(token.as_bytes(), 1_000).unwrap().rules.clone();
    assert!(rules.allows(Action::Subscribe(b"room")));
    assert!(!rules.allows(Action::Subscribe(b"staff:1")));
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
        (none, r#"alg "none""#),
        (hs256, "alg HS256 needs a shared secret"),
        (rs256, "alg"),
        (other.sign(&good), "signature"),
        (LoginKey::new("2").sign(&good), r#"the key with kid "2""#),
        (
            key.sign(&claims(&json!({ "iss": "https://other.example.com" }))),
            r#"iss "https://other.example.com" is not"#,
        ),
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
            assert_eq!(authenticate(&policy, key).is_ok(), is_accepted);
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
    assert!(matches!(unknown, Err(AuthError::UnknownSigner { .. })), "{unknown:?}");
    for (more, expected) in [
        ("", "set algorithm"),
        ("algorithm = \"ES256\"\njwks_file = \"k\"", "set algorithm"),
        ("jwks_url = \"https://a\"\njwks_file = \"k\"", "set algorithm"),
        ("kid = \"1\"\njwks_file = \"k\"", "delete kid"),
        ("jwks_url = \"http://a\"", "https://"),
        ("jwks_file = \"k\"\naudience_claim = \"sub\"", "audience_claim must be"),
        ("jwks_file = \"k\"\nsubscribe = [\"user:{sub\"]", "brace"),
        ("jwks_file = \"k\"\nsubscribe = [\"\"]", "pattern"),
    ] {
        let errors = parse(more).unwrap_err();
        assert!(errors.len() == 1 && errors[0].1.contains(expected), "{more}: {errors:?}");
    }
}

#[test]
fn unknown_key_is_pending_until_later_read() {
    let (old, new) = (LoginKey::new("old"), LoginKey::new("new"));
    // The node has read the keys at second 900, or never.
    for (keys, changes, is_pending) in [
        (&[&old][..], json!({ "iat": 950 }), true),
        (&[&old], json!({ "iat": 850 }), true),
        (&[&old], json!({}), true),
        (&[&old], json!({ "iat": 800 }), false),
        (&[&old], json!({ "iat": 950, "exp": 990 }), false),
        (&[], json!({ "iat": 800 }), true),
    ] {
        let token = new.sign(&claims(&changes));
        let error = policy(keys).authenticate(token.as_bytes(), 1_000).unwrap_err();
        assert_eq!(error.is_pending(), is_pending, "{changes}: {error}");
        assert!(error.to_string().contains(r#"kid "new""#), "{error}");
    }
}

/// The secret in the file with this name.
fn secret(file: &str) -> String {
    format!("{file}: a shared secret of more than thirty-two bytes")
}

fn hs256(file: &str, kid: &str, claims: &Value) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret(file).as_bytes());
    let header = json!({ "alg": "HS256", "kid": (!kid.is_empty()).then_some(kid) });
    token(&header, claims, |message| hmac::sign(&key, message).as_ref().to_vec())
}

/// A policy with an entry for each text. An entry has the audience `app` unless it names one, and
/// a namespace that is named after its position. The file `keys` has `set`.
fn policy_of(entries: &[&str], set: &str) -> AccessPolicy {
    let entry = |(at, text): (usize, &&str)| {
        let audience = if text.contains("audience =") { "" } else { "audience = 'app'" };
        let algorithm = if text.contains("secret_file") { "algorithm = 'HS256'" } else { "" };
        let own = text.replace("; ", "\n");
        format!(
            "[[issuer]]\nname = 'https://login.example.com'\nnamespaces = ['n{at}']\n{audience}\n{algorithm}\n{own}\n"
        )
    };
    let file: String = entries.iter().enumerate().map(entry).collect();
    let read = |name: &str, _| Ok(if name == "keys" { set.to_owned() } else { secret(name) });
    AccessPolicy::parse(&file, &read).unwrap()
}

/// Checks the namespace that the token gets, or a part of the refusal.
#[track_caller]
fn check(policy: &AccessPolicy, token: &str, expected: Result<&str, &str>) {
    match (policy.authenticate(token.as_bytes(), 1_000), expected) {
        (Ok(grant), Ok(namespace)) => {
            assert_eq!(grant.namespace.as_str(), namespace);
            assert!(policy.still_grants(&grant));
        }
        (Err(error), Err(part)) => assert!(error.to_string().contains(part), "{part}: {error}"),
        (result, _) => panic!("expected {expected:?}: {result:?}"),
    }
}

#[test]
fn kid_is_optional_in_entry_and_token() {
    let [any, a, b, c, d, e] = [
        "secret_file = 'any'",
        "kid = 'a'; secret_file = 'a'",
        "kid = 'b'; secret_file = 'b'",
        "kid = 'c'; secret_file = 'c'",
        "kid = 'd'; secret_file = 'd'",
        "kid = 'e'; secret_file = 'e'",
    ];
    for (entries, file, kid, expected) in [
        (&[a][..], "a", "", Ok("n0")),
        (&[any], "any", "x", Ok("n0")),
        (&[any, a, b, c], "b", "", Ok("n2")),
        (&[any, a, b, c, d, e], "any", "", Ok("n0")),
        (&[a, b, c, d, e], "a", "", Err("kid is missing, and the issuer has more than 4")),
        (&[a, b], "a", "b", Err("its signature")),
        (&[any, a], "any", "a", Err("its signature")),
        (&[a], "a", "x", Err(r#"kid "x" is not among"#)),
        (&[a, "kid = 'b'; secret_file = 'a'"], "a", "", Err("several entries")),
        (&[a, "kid = 'b'; secret_file = 'b'; audience = 'other'"], "b", "", Err("not an audience")),
        (&[any, "jwks_url = 'https://a'"], "any", "x", Ok("n0")),
        (&[any, "jwks_url = 'https://a'"], "b", "x", Err("its signature")),
    ] {
        check(&policy_of(entries, ""), &hs256(file, kid, &claims(&json!({}))), expected);
    }
}

#[test]
fn token_without_kid_tries_few_keys() {
    let keys = ["1", "2", "3", "4", "5"].map(LoginKey::new);
    let good = claims(&json!({}));
    let signed = token(&json!({ "alg": "ES256" }), &good, |message| {
        keys[1].pair.sign(&SystemRandom::new(), message).unwrap().as_ref().to_vec()
    });
    for (count, expected) in [(1, Err("its signature")), (4, Ok("n0")), (5, Err("kid is missing"))]
    {
        let set = set_of(&keys.iter().take(count).collect::<Vec<_>>());
        check(&policy_of(&["jwks_file = 'keys'"], &set), &signed, expected);
    }
}

#[test]
fn audience_selects_the_entry() {
    let key = LoginKey::new("1");
    let entries = [
        "jwks_file = 'keys'; audience = ['web', 'phone']",
        "jwks_file = 'keys'; audience = 'tv'; audience_claim = 'azp'",
    ];
    let set = set_of(&[&key]);
    for (entries, changes, expected) in [
        (&entries[..], json!({ "aud": "phone" }), Ok("n0")),
        (&entries, json!({ "aud": ["tv", "web"] }), Ok("n0")),
        (&entries, json!({ "aud": "tv" }), Ok("n1")),
        (&entries, json!({ "aud": null, "azp": "tv" }), Ok("n1")),
        (&entries, json!({ "aud": "other", "azp": "tv" }), Err(r#"aud "other" is not"#)),
        (&entries, json!({ "aud": [], "azp": "tv" }), Err("not an audience")),
        (&entries, json!({ "aud": null, "azp": "web" }), Err("to check azp, set audience_claim")),
        (&entries[1..], json!({ "aud": "tv", "azp": "other" }), Err(r#"azp "other" is not"#)),
        (&entries[1..], json!({ "aud": null, "client_id": "tv" }), Err("azp is missing")),
        (&entries[1..], json!({ "aud": null }), Err("azp is missing")),
    ] {
        check(&policy_of(entries, &set), &key.sign(&claims(&changes)), expected);
    }
    for (audience, expected) in [("[]", "empty"), ("['a', '']", "empty"), ("7", "audience must be")]
    {
        let file = entry("jwks_file = 'keys'").replace("\"app\"", audience);
        let errors = AccessPolicy::parse(&file, &|_, _| Ok(set.clone())).unwrap_err();
        assert!(errors[0].1.contains(expected), "{audience}: {errors:?}");
    }
}

#[test]
fn foreign_claims_grant_nothing() {
    let key = LoginKey::new("1");
    let policy = policy(&[&key]);
    let changes =
        json!({ "admin": "true", "observe": true, "presence": "online", "publish": true });
    let [plain, odd] = [json!({}), changes].map(|changes| key.sign(&claims(&changes)));
    let [plain_grant, odd_grant] =
        [&plain, &odd].map(|token| policy.authenticate(token.as_bytes(), 1_000).unwrap());
    assert_eq!(plain_grant.rules, odd_grant.rules);
    let notes = policy.notes_on(odd.as_bytes()).join("\n");
    assert!(
        notes.contains("presence is no list") && notes.contains(r#""team" is missing"#),
        "{notes}"
    );
    check(&policy, &key.sign(&claims(&json!({ "deny_publish": "*" }))), Err("deny_publish must"));
    check(&policy, &key.sign(&claims(&json!({ "subscribe": "room:1" }))), Err("subscribe must"));
}

#[test]
fn refusal_names_the_wrong_part() {
    let (key, other) = (LoginKey::new("1"), LoginKey::new("2"));
    let mut for_encryption = other.jwk();
    for_encryption["use"] = json!("enc");
    let set = json!({ "keys": [key.jwk(), for_encryption] }).to_string();
    let policy = policy_of(&["jwks_file = 'keys'"], &set);
    let good = key.sign(&claims(&json!({})));
    let twice = URL_SAFE_NO_PAD.encode(r#"{"deny_publish":["*"],"deny_publish":[]}"#);
    let header = good.split('.').next().unwrap();
    let with_iss = |iss: &str| key.sign(&claims(&json!({ "iss": iss })));
    for (token, expected) in [
        (format!("{good}\r\n"), Ok("n0")),
        (format!("Bearer {good}"), Err("without Bearer")),
        (json!({ "token": good }).to_string(), Err("no JSON")),
        ("<h1>502 Bad Gateway</h1> nginx/1.27".to_owned(), Err("error page")),
        (format!("{good}=="), Err("its signature is not base64url")),
        (format!("{good}.a.b"), Err("three parts")),
        (format!("{header}.{twice}."), Err("deny_publish is listed twice")),
        (other.sign(&claims(&json!({}))), Err(r#"kid "2" is not for signatures"#)),
        (with_iss("a\"\r\n\u{1b}\u{202e}"), Err(r#"iss "a\"\r\n\u{1b}\u{202e}" is not"#)),
        (with_iss(&"x".repeat(4_000)), Err(r#"xx..." is not"#)),
    ] {
        check(&policy, &token, expected);
    }
    // Only the operator sees what the file expects.
    for (changes, expected) in [
        (json!({ "iss": "other" }), r#""https://login.example.com""#),
        (json!({ "aud": "other" }), r#""app""#),
    ] {
        let token = key.sign(&claims(&changes));
        let refusal = policy.authenticate(token.as_bytes(), 0).unwrap_err().to_string();
        assert!(!refusal.contains(expected), "{refusal}");
        assert!(policy.notes_on(token.as_bytes()).concat().contains(expected));
    }
}
