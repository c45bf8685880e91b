//! Signed tokens. Application servers create them for their clients, so that nodes need no entry
//! for each client. `issuers` verifies them.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, EncodingKey, Header};

pub use super::claims::{Audience, Claims};
use super::signing;

/// Length of the longest token, in bytes.
pub const TOKEN_LEN_MAX: usize = 8 << 10;

/// Reads a file that an entry refers to. The flag is true if the file is secret.
pub type ReadFile<'a> = &'a dyn Fn(&str, bool) -> Result<String, String>;

/// Length of the shortest shared secret, in bytes (RFC 7518, section 3.2). Shorter secrets can be
/// guessed offline.
pub(super) const SECRET_LEN_MIN: usize = 32;

/// Key that signs tokens.
pub enum Signer {
    Secret(Vec<u8>),
    /// Private key in PKCS#8 format.
    Ed25519(Vec<u8>),
}

impl std::fmt::Debug for Signer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Signer(..)")
    }
}

impl Signer {
    /// Reads a shared secret, or a private key in PEM format.
    pub fn read(text: &str) -> Result<Self, String> {
        if text.contains("-----BEGIN") {
            return signing::ed25519_private(text).map(Self::Ed25519);
        }
        signing::secret(text, SECRET_LEN_MIN).map(Self::Secret)
    }

    pub fn mint(&self, claims: &Claims, kid: &str) -> Result<String, String> {
        signing::install();
        claims.rights.rules()?;
        let (algorithm, key) = match self {
            Self::Secret(secret) => (Algorithm::HS256, EncodingKey::from_secret(secret)),
            Self::Ed25519(der) => (Algorithm::EdDSA, Ok(EncodingKey::from_ed_der(der))),
        };
        let mut header = Header::new(algorithm);
        header.kid = (!kid.is_empty()).then(|| kid.to_owned());
        let token = key.and_then(|key| jsonwebtoken::encode(&header, claims, &key));
        let token = token.map_err(|error| error.to_string())?;
        if token.len() > TOKEN_LEN_MAX {
            return Err(format!(
                "the token has {} bytes; nodes accept at most {TOKEN_LEN_MAX}",
                token.len()
            ));
        }
        Ok(token)
    }
}

/// Header and claims of a token as JSON, without verification.
pub fn inspect(token: &str) -> Option<(serde_json::Value, serde_json::Value)> {
    let mut parts = token.trim().split('.');
    let mut part = || {
        let bytes = URL_SAFE_NO_PAD.decode(parts.next()?).ok()?;
        serde_json::from_slice(&bytes).ok()
    };
    Some((part()?, part()?))
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::{Audience, Claims, Signer, TOKEN_LEN_MAX};
    use crate::AccessPolicy;
    use crate::raw::RawRights;

    const SECRET: &str = "a shared secret of more than thirty-two bytes";

    fn access() -> AccessPolicy {
        let file = "[[issuer]]\nname = \"app\"\nalgorithm = \"HS256\"\nsecret_file = \"s\"\naudience = \"waxwing\"\nnamespaces = [\"*\"]\n";
        AccessPolicy::parse(file, &|_, _| Ok(SECRET.to_owned())).unwrap()
    }

    fn token() -> String {
        let rights = RawRights { publish: vec!["*".to_owned()], ..RawRights::default() };
        let (iss, aud) = ("app".to_owned(), Audience::One("waxwing".to_owned()));
        let claims = Claims { iss, aud, exp: 1_000, rights, ..Claims::default() };
        Signer::read(SECRET).unwrap().mint(&claims, "").unwrap()
    }

    #[test]
    fn changed_tokens_are_rejected() {
        let (access, token) = (access(), token());
        assert!(access.authenticate(token.as_bytes(), 999).is_ok());
        let alphabet = b"ABab01-_.=+ \0\xff";
        for seed in 1..20_000_u64 {
            let mut rng = SmallRng::seed_from_u64(seed);
            let mut random = |below: usize| rng.random_range(0..below);
            let mut changed = token.clone().into_bytes();
            for _ in 0..=random(3) {
                if changed.len() < 2 {
                    break;
                }
                let at = random(changed.len());
                match random(5) {
                    0 => changed[at] = alphabet[random(alphabet.len())],
                    1 => changed.insert(at, alphabet[random(alphabet.len())]),
                    2 => drop(changed.remove(at)),
                    3 => changed.truncate(at + 1),
                    _ => changed[at] ^= 1 << random(8),
                }
            }
            let is_same = changed.trim_ascii() == token.as_bytes();
            assert_eq!(access.authenticate(&changed, 999).is_ok(), is_same, "seed {seed}");
        }
    }

    #[test]
    fn tokens_with_misspelled_denials_are_rejected() {
        let access = access();
        let key = jsonwebtoken::EncodingKey::from_secret(SECRET.as_bytes()).unwrap();
        super::signing::install();
        let with = |name: &str| {
            let mut claims = serde_json::json!({ "iss": "app", "aud": "waxwing", "exp": 1_000, "publish": ["*"] });
            claims[name] = serde_json::json!(["room:secret"]);
            jsonwebtoken::encode(&jsonwebtoken::Header::default(), &claims, &key).unwrap()
        };
        for name in
            ["deny_publish", "deny_subscribe", "deny_presence", "deny_lease", "roles", "sub_deny"]
        {
            assert!(access.authenticate(with(name).as_bytes(), 0).is_ok(), "{name}");
        }
        for name in [
            "deny_pubish",
            "deny_leases",
            "deny_",
            "deny",
            "Deny_publish",
            "denySubscribe",
            " deny-x",
        ] {
            assert!(access.authenticate(with(name).as_bytes(), 0).is_err(), "{name}");
        }
    }

    #[test]
    fn huge_or_nested_tokens_are_rejected() {
        let access = access();
        for credential in [
            ".".repeat(TOKEN_LEN_MAX + 1),
            format!("{}.{}.x", "W1tb".repeat(900), "W1tb".repeat(900)),
            ".".to_owned(),
            "..".to_owned(),
        ] {
            assert!(access.authenticate(credential.as_bytes(), 0).is_err());
        }
    }

    #[test]
    fn issuer_errors_hide_secret() {
        let good = "[[issuer]]\nname = \"app\"\nalgorithm = \"HS256\"\nsecret_file = \"s\"\naudience = \"waxwing\"\nnamespaces = [\"*\"]\n";
        let check = |text: &str, secret: &str, expected: &str| {
            let wrong = AccessPolicy::parse(text, &|_, _| Ok(secret.to_owned())).unwrap_err();
            assert!(wrong.iter().any(|(_, what)| what.contains(expected)), "{wrong:?}");
            assert!(wrong.iter().all(|(_, what)| !what.contains("canary")), "{wrong:?}");
        };
        check(good, "canary", "at least 32");
        check(good, "", "no secret");
        check(good, "canary\ncanary", "more than one line");
        check(&format!("{good}{good}"), SECRET, "twice");
        check(&good.replace("HS256", "none"), SECRET, "set algorithm");
        check(&good.replace("HS256", "HS512"), SECRET, "set algorithm");
        check(&good.replace("HS256", "EdDSA"), SECRET, "set algorithm");
        check(&good.replace("[\"*\"]", "[]"), SECRET, "namespaces is empty");
        check(&good.replace("\"waxwing\"", "\"\""), SECRET, "must not be empty");
        let ed = good.replace("HS256", "EdDSA").replace("secret_file", "public_key_file");
        check(&ed, "canary", "no public key in PEM");
    }
}
