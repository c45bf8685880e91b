//! Tests of tokens that application servers sign.

use cluster_tests::caller::{Action, Caller};
use cluster_tests::cli;
use cluster_tests::grpc::{Session, code};
use cluster_tests::in_process::TestNode;
use cluster_tests::wait::TIMEOUT;
use tonic::Code;
use waxwing_proto::v1;
use waxwing_rights::raw::RawRights;
use waxwing_rights::token::{Audience, Claims, Signer};
use waxwing_runtime::supervise::Clock;

use super::Keys;
use crate::time::skip;

/// Key pair made with `openssl genpkey -algorithm ed25519` and `openssl pkey -pubout`.
const PRIVATE: &str = "-----BEGIN PRIVATE KEY-----\nMC4CAQAwBQYDK2VwBCIEIKptd93cYwi0o3awGXjACvzu95pybCTqzjIIe+1KuiJg\n-----END PRIVATE KEY-----\n";
const PUBLIC: &str = "-----BEGIN PUBLIC KEY-----\nMCowBQYDK2VwAyEAdPa+q59OkNT3lsQ5LYrTIw7OeFr2kpSF0ytpIjxxt9g=\n-----END PUBLIC KEY-----\n";

/// `PUBLIC` as a JSON Web Key.
pub(super) const PUBLIC_JWK: &str = r#"{"kty":"OKP","crv":"Ed25519","kid":"login","x":"dPa-q59OkNT3lsQ5LYrTIw7OeFr2kpSF0ytpIjxxt9g"}"#;

const SECRET: &str = "a shared secret of more than thirty-two bytes";
const OTHER_SECRET: &str = "another shared secret of more than thirty-two";

pub(crate) fn now_s() -> u64 {
    Clock::new().unix_ms() / 1_000
}

fn claims(change: impl FnOnce(&mut Claims)) -> Claims {
    let rights = RawRights {
        publish: vec!["room:*".to_owned()],
        subscribe: vec!["room:*".to_owned()],
        deny_subscribe: vec!["room:secret".to_owned()],
        // A node ignores this right in a token.
        admin: true,
        ..RawRights::default()
    };
    let mut claims = Claims {
        iss: "app".to_owned(),
        aud: Audience::One("waxwing".to_owned()),
        sub: "alice".to_owned(),
        exp: now_s() + 600,
        nbf: None,
        iat: None,
        namespace: Some("acme-1".to_owned()),
        info: None,
        role: None,
        rights,
    };
    change(&mut claims);
    claims
}

/// Returns a token of the first issuer in `keys`.
pub(super) fn with_rights(namespace: &str, rights: &str) -> String {
    let rights: RawRights = toml::from_str(rights).unwrap();
    with_claims(|it| (it.namespace, it.rights) = (Some(namespace.to_owned()), rights))
}

/// Returns a token of the first issuer in `keys`, after `change` to its claims.
pub(crate) fn with_claims(change: impl FnOnce(&mut Claims)) -> String {
    mint(SECRET, "1", &claims(change))
}

/// Returns a token of a login service, which has no claims about topics. `PUBLIC_JWK` verifies it
/// if `kid` is `login`.
pub(super) fn of_login_service(issuer: &str, kid: &str, issued_s: u64) -> String {
    let claims = claims(|it| {
        (it.iss, it.namespace, it.iat) = (issuer.to_owned(), None, Some(issued_s));
        it.rights = RawRights::default();
    });
    mint(PRIVATE, kid, &claims)
}

pub(crate) fn keys() -> Keys {
    let mut keys = Keys::default();
    for (name, text) in [("a.secret", SECRET), ("b.secret", OTHER_SECRET), ("a.pub", PUBLIC)] {
        keys.files.insert(name.to_owned(), text.to_owned());
    }
    let entry = |name: &str, kid: &str, key: &str| {
        format!(
            "[[issuer]]\nname = \"{name}\"\nkid = \"{kid}\"\naudience = \"waxwing\"\nnamespaces = [\"acme-*\"]\n{key}\n"
        )
    };
    let shared = |file: &str| format!("algorithm = \"HS256\"\nsecret_file = \"{file}\"");
    keys.entries.push(entry("app", "1", &shared("a.secret")));
    keys.entries.push(entry("app", "ed", "algorithm = \"EdDSA\"\npublic_key_file = \"a.pub\""));
    // Another issuer can use the same key id.
    keys.entries.push(entry("other", "1", &shared("b.secret")));
    keys
}

fn mint(text: &str, kid: &str, claims: &Claims) -> String {
    Signer::read(text).unwrap().mint(claims, kid).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_token_signed_by_its_issuer_is_accepted() {
    let node = TestNode::ready(keys().config("a")).await;
    let good = claims(|_| ());
    for token in [
        mint(SECRET, "1", &good),
        mint(SECRET, "", &good),
        mint(PRIVATE, "ed", &good),
        mint(SECRET, "1", &claims(|it| it.aud = Audience::Any(vec!["x".into(), "waxwing".into()]))),
    ] {
        let client = Caller::with_key(&token);
        let mut session = Session::open(&client, &node, v1::Hello::default()).await.unwrap();
        for (action, result) in [
            (Action::Publish("room:1"), Ok(())),
            (Action::Subscribe("room:1"), Ok(())),
            (Action::Pattern("room:*"), Err("forbidden".to_owned())),
            (Action::Subscribe("room:secret"), Err("forbidden".to_owned())),
            (Action::Track("room:1"), Err("forbidden".to_owned())),
        ] {
            assert_eq!(session.run(action).await, result, "{action:?}");
        }
        let published = client.run_http(&node, Action::Publish("room:1")).await.unwrap();
        assert_eq!(published, [Ok(()), Ok(())]);
        assert_eq!(client.http(&node, "GET", "/status", "").await.0, 403);
        let named = Caller { namespace: Some("acme-1"), ..client.clone() };
        assert!(named.redis(&node).await.is_ok());
        let other = Caller { namespace: Some("acme-2"), ..client };
        assert!(other.redis(&node).await.is_err());
    }
    // These tokens combine parts of valid tokens or have wrong claims.
    let token = mint(SECRET, "1", &good);
    let parts: Vec<&str> = token.split('.').collect();
    let [header, body, signature] = parts[..] else { panic!("{token}") };
    // {"alg":"none"}
    let none = "eyJhbGciOiJub25lIn0";
    let ed_token = mint(PRIVATE, "ed", &good);
    let ed_header = ed_token.split('.').next().unwrap();
    let mut flipped = signature.to_owned();
    flipped.replace_range(..1, if signature.starts_with('A') { "B" } else { "A" });
    for (token, expected) in [
        (format!("{none}.{body}."), "unauthenticated"),
        (format!("{none}.{body}.{signature}"), "unauthenticated"),
        (format!("{header}.{body}.{flipped}"), "unauthenticated"),
        (format!("{header}.{body}."), "unauthenticated"),
        (format!("{header}.{body}"), "unauthenticated"),
        (format!("{ed_header}.{body}.{signature}"), "unauthenticated"),
        ("...".to_owned(), "unauthenticated"),
        (mint(OTHER_SECRET, "1", &good), "unauthenticated"),
        // The public key as if it were a shared secret.
        (mint(PUBLIC.lines().nth(1).unwrap(), "ed", &good), "unauthenticated"),
        (mint(SECRET, "2", &good), "unauthenticated"),
        (mint(OTHER_SECRET, "", &good), "unauthenticated"),
        (mint(SECRET, "1", &claims(|it| it.iss = "other".into())), "unauthenticated"),
        (mint(SECRET, "1", &claims(|it| it.iss = "unknown".into())), "unauthenticated"),
        (
            mint(SECRET, "1", &claims(|it| it.aud = Audience::One("other".into()))),
            "unauthenticated",
        ),
        (mint(SECRET, "1", &claims(|it| it.namespace = None)), "unauthenticated"),
        (mint(SECRET, "1", &claims(|it| it.namespace = Some("shop".into()))), "unauthenticated"),
        (mint(SECRET, "1", &claims(|it| it.exp = now_s() - 1)), "key_expired"),
        (mint(SECRET, "1", &claims(|it| it.nbf = Some(now_s() + 120))), "unauthenticated"),
        (format!("{header}.{}.{signature}", "x".repeat(9 << 10)), "unauthenticated"),
    ] {
        let result =
            Caller::with_key(&token).run_calls(&node, Action::Publish("room:1")).await.unwrap();
        assert_eq!(result, [Err(expected.to_owned())], "{token}");
    }
    // The node tolerates small differences between clocks.
    let soon = mint(SECRET, "1", &claims(|it| it.nbf = Some(now_s() + 30)));
    let result = Caller::with_key(&soon).run_calls(&node, Action::Publish("room:1")).await.unwrap();
    assert_eq!(result, [Ok(())]);
}

#[tokio::test]
async fn expired_or_revoked_token_ends_its_sessions() {
    let mut keys = keys();
    let node = TestNode::ready(keys.config("a")).await;
    let short = mint(SECRET, "1", &claims(|it| it.exp = now_s() + TIMEOUT.as_secs()));
    let mut expiring =
        Session::open(&Caller::with_key(&short), &node, v1::Hello::default()).await.unwrap();
    let long = Caller::with_key(&mint(SECRET, "1", &claims(|_| ())));
    let mut revoked = Session::open(&long, &node, v1::Hello::default()).await.unwrap();
    let ed_token = Caller::with_key(&mint(PRIVATE, "ed", &claims(|_| ())));
    let mut valid = Session::open(&ed_token, &node, v1::Hello::default()).await.unwrap();
    skip(TIMEOUT).await;
    let status = expiring.end().await;
    assert_eq!((status.code(), code(&status)), (Code::Unauthenticated, "expired".to_owned()));
    // A new secret revokes all tokens signed with the previous one.
    keys.files.insert("a.secret".to_owned(), OTHER_SECRET.to_owned());
    assert!(node.broker().set_access(&keys.access()).is_some_and(|ended| ended >= 1));
    let status = revoked.end().await;
    assert_eq!((status.code(), code(&status)), (Code::Unauthenticated, "revoked".to_owned()));
    assert_eq!(valid.run(Action::Publish("room:1")).await, Ok(()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_namespace_revokes_its_tokens() {
    let mut keys = keys();
    for name in ["acme-2", "acme-1"] {
        keys.entries.push(format!("[[namespace]]\nname = \"{name}\"\n"));
    }
    let node = TestNode::ready(keys.config("a")).await;
    let client_of = |namespace: &str| {
        let claims = claims(|it| it.namespace = Some(namespace.to_owned()));
        Caller::with_key(&mint(SECRET, "1", &claims))
    };
    let mut revoked =
        Session::open(&client_of("acme-1"), &node, v1::Hello::default()).await.unwrap();
    let mut valid = Session::open(&client_of("acme-2"), &node, v1::Hello::default()).await.unwrap();
    keys.entries.pop();
    assert_eq!(node.broker().set_access(&keys.access()), Some(1));
    let status = revoked.end().await;
    assert_eq!((status.code(), code(&status)), (Code::Unauthenticated, "revoked".to_owned()));
    assert_eq!(valid.run(Action::Publish("room:1")).await, Ok(()));
    let result = client_of("acme-1").run_calls(&node, Action::Publish("room:1")).await.unwrap();
    assert_eq!(result, [Err("unauthenticated".to_owned())]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscribe_command_ends_with_its_token() {
    let node = TestNode::ready(keys().config("a")).await;
    let (file, address) = (tempfile::NamedTempFile::new().unwrap(), node.bound().grpc.to_string());
    std::fs::write(&file, with_claims(|it| it.exp = now_s() + 4)).unwrap();
    let args =
        ["subscribe", "room:1", "--node", &address, "--key-file", file.path().to_str().unwrap()];
    tokio::task::block_in_place(|| cli::run(&args)).expect_error(1, "the key or token has expired");
}
