//! Public keys of login services (JSON Web Key Sets, RFC 7517), and the signatures that they verify.
//!
//! Invariant: the key decides the algorithm, and the token does not. Only RS256, ES256 and EdDSA
//! are supported, so a token can't select a weaker algorithm.

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED, ED25519, RSA_PKCS1_2048_8192_SHA256, RsaPublicKeyComponents,
    UnparsedPublicKey,
};
use serde::Deserialize;

/// Largest number of keys that are kept of a set.
const KEYS_MAX: usize = 64;
/// Length of the longest set, in bytes.
pub const JWKS_LEN_MAX: usize = 256 << 10;

/// What nodes have read from login services, by address.
pub type PublishedKeys = BTreeMap<Box<str>, PublishedSet>;

/// The keys that a login service publishes at one address.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PublishedSet {
    /// The last valid answer.
    pub keys: Arc<JwkSet>,
    /// Why the last attempt to read the keys failed.
    pub failure: Option<Box<str>>,
}

/// The keys of a login service by their id.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct JwkSet(HashMap<Box<str>, PublicKey>);

/// A key that verifies signatures.
#[derive(Clone, PartialEq, Eq)]
pub enum PublicKey {
    /// Modulus and exponent, without leading zeros.
    Rs256 {
        modulus: Box<[u8]>,
        exponent: Box<[u8]>,
    },
    /// An uncompressed point of the curve P-256.
    Es256(Box<[u8]>),
    EdDsa(Box<[u8]>),
}

#[derive(Deserialize)]
struct RawSet {
    keys: Vec<RawKey>,
}

/// Unknown members are ignored, as the standard requires.
#[derive(Deserialize, Default)]
#[serde(default)]
struct RawKey {
    kty: String,
    kid: String,
    #[serde(rename = "use")]
    usage: String,
    alg: String,
    crv: String,
    n: String,
    e: String,
    x: String,
    y: String,
}

impl fmt::Debug for JwkSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.keys()).finish()
    }
}

impl fmt::Debug for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.algorithm())
    }
}

impl JwkSet {
    /// Reads a set. Keys of other types, and keys for encryption, are left out.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.len() > JWKS_LEN_MAX {
            return Err(format!("has more than {JWKS_LEN_MAX} bytes; check the address"));
        }
        let set: RawSet = serde_json::from_str(text)
            .map_err(|_| "is not a JSON Web Key Set; check the address".to_owned())?;
        let keys = set.keys.iter().filter_map(|raw| Some((raw.kid.as_str().into(), raw.key()?)));
        let keys: HashMap<_, _> = keys.take(KEYS_MAX).collect();
        if keys.is_empty() {
            return Err("has no key for RS256, ES256 or EdDSA".to_owned());
        }
        Ok(Self(keys))
    }

    /// The key with this id. A token without an id may use the only key of a set.
    pub fn get(&self, kid: &str) -> Option<&PublicKey> {
        let only = || self.0.values().next().filter(|_| kid.is_empty() && self.0.len() == 1);
        self.0.get(kid).or_else(only)
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl RawKey {
    fn key(&self) -> Option<PublicKey> {
        if !matches!(&*self.usage, "" | "sig") {
            return None;
        }
        let is = |alg: &str| self.alg.is_empty() || self.alg == alg;
        match (&*self.kty, &*self.crv) {
            ("RSA", _) if is("RS256") => {
                Some(PublicKey::Rs256 { modulus: number(&self.n)?, exponent: number(&self.e)? })
            }
            ("EC", "P-256") if is("ES256") => {
                let (x, y) = (bytes(&self.x, 32)?, bytes(&self.y, 32)?);
                Some(PublicKey::Es256([&[4][..], &x[..], &y[..]].concat().into()))
            }
            ("OKP", "Ed25519") if is("EdDSA") => Some(PublicKey::EdDsa(bytes(&self.x, 32)?.into())),
            _ => None,
        }
    }
}

/// Hosts that need no TLS, because their answers never leave this machine.
const THIS_MACHINE: [&str; 3] = ["localhost", "127.0.0.1", "[::1]"];
const ADDRESS_LEN_MAX: usize = 2_048;

/// Checks the address of a key set. An attacker who can change the answer can create tokens, so it
/// needs TLS.
pub(super) fn check_address(address: &str) -> Result<(), String> {
    let rest = address.strip_prefix("https://").or_else(|| address.strip_prefix("http://"));
    let authority = rest.and_then(|rest| rest.split(['/', '?']).next()).unwrap_or_default();
    let is_printable = address.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'#');
    let is_too_long = address.len() > ADDRESS_LEN_MAX;
    if authority.is_empty() || authority.contains('@') || !is_printable || is_too_long {
        return Err("must be an address such as https://login.example.com/jwks.json".to_owned());
    }
    let is_port = |port: &str| port.bytes().all(|byte| byte.is_ascii_digit());
    let host = match authority.rsplit_once(':') {
        Some((host, port)) if is_port(port) => host,
        _ => authority,
    };
    if address.starts_with("http://") && !THIS_MACHINE.contains(&host) {
        return Err("must begin with https://, except for localhost".to_owned());
    }
    Ok(())
}

fn bytes(text: &str, len: usize) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text).ok().filter(|bytes| bytes.len() == len)
}

/// A number without leading zeros. ring accepts no others.
fn number(text: &str) -> Option<Box<[u8]>> {
    let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
    let first = bytes.iter().position(|byte| *byte != 0)?;
    Some(bytes[first..].into())
}

impl PublicKey {
    /// The name of the algorithm in a token's header.
    pub const fn algorithm(&self) -> &'static str {
        match self {
            Self::Rs256 { .. } => "RS256",
            Self::Es256(_) => "ES256",
            Self::EdDsa(_) => "EdDSA",
        }
    }

    /// What distinguishes the key from others with its algorithm.
    pub(super) fn parts(&self) -> [&[u8]; 2] {
        match self {
            Self::Rs256 { modulus, exponent } => [modulus, exponent],
            Self::Es256(key) | Self::EdDsa(key) => [key, &[]],
        }
    }

    /// Whether the signature of this message is valid.
    pub fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        let verified = match self {
            Self::Rs256 { modulus, exponent } => {
                let key = RsaPublicKeyComponents { n: &**modulus, e: &**exponent };
                key.verify(&RSA_PKCS1_2048_8192_SHA256, message, signature)
            }
            Self::Es256(point) => UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, &**point)
                .verify(message, signature),
            Self::EdDsa(key) => UnparsedPublicKey::new(&ED25519, &**key).verify(message, signature),
        };
        verified.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use ring::rand::SystemRandom;
    use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};

    use super::{JwkSet, check_address};

    /// An RSA key, and its signature of `message`. openssl has created both.
    const MODULUS: &str = "zSM1dSeEBbJMK54uHcobNejtq5SGTSyqototP2thxp8N0mQM1HwM40g6ew-U-oWMiJ_vIJ34TtbGZo6OxvUNLZJY0qGEGZx3Hzg56vsAS0TlYRi2PgDWklT49vEDAqTAhb89pBsCtHTNuz27IE29P_SjH06m2fAyH9x7yGaC6Nf2g8I3sUqyRiIj8slOR6QqI4m4_PDBXezamUnV4QtcXlI1hvuqSGrXvQDvtgENzECeG6WjtzVph6zOeOPuLRSxekRt-cHdkd_cOJgGZkiMmLW9XZ4PQkkgALPXAz1tWUQu4PWoV-4xOSetP8wDpYT6tlAcc5LdAIoOl4NcJOoYRw";
    const SIGNATURE: &str = "hiDq0Qd-h9nu6wqDFrYpm7IWIM3tg3-PaH7XdXA0hKqIxa-wGsZvPUK5uzx48NQp5wHQPWZC5HOl3-bd28gv6uRafbTMtLwDEpHS59yY74jf0L-FCQgE8ReePtFaKWZbrKRV01BAcLNOSs94wSAcH-5sT3JFiW32mB1vGCti8iutfmOF52ZXZHvrd1bUBcuNXBxVXK8glpHQO4lwsmXrBDCqTSbYRPe6H0wGmx_ElBmwIBbedfeZw8b5bJst21uJQ9fj-hMuxsNyKEEpE2OcBrRwIzGJXpWxR8_o4Eiz8MLHARZruqGXJe3O8CQ0exYhi282le8E0DgdCaN36vkjQQ";

    #[test]
    fn key_verifies_only_its_own_signatures() {
        let random = SystemRandom::new();
        let pkcs8 =
            EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random).unwrap();
        let pair =
            EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, pkcs8.as_ref(), &random)
                .unwrap();
        let point = pair.public_key().as_ref();
        let [x, y] = [&point[1..33], &point[33..]].map(|part| URL_SAFE_NO_PAD.encode(part));
        let ec = format!(r#"{{"kty":"EC","crv":"P-256","kid":"a","x":"{x}","y":"{y}"}}"#);
        let rsa = format!(r#"{{"kty":"RSA","alg":"RS256","kid":"b","n":"{MODULUS}","e":"AQAB"}}"#);
        let set = JwkSet::parse(&format!(r#"{{"keys":[{ec},{rsa},{{"kty":"oct"}}]}}"#)).unwrap();
        assert_eq!((set.len(), set.get("c"), set.get("")), (2, None, None));
        let signature = pair.sign(&random, b"message").unwrap();
        let key = set.get("a").unwrap();
        assert_eq!(key.algorithm(), "ES256");
        assert!(key.verifies(b"message", signature.as_ref()));
        assert!(!key.verifies(b"massage", signature.as_ref()));
        let key = set.get("b").unwrap();
        assert!(!key.verifies(b"message", signature.as_ref()));
        let signature = URL_SAFE_NO_PAD.decode(SIGNATURE).unwrap();
        assert!(key.verifies(b"message", &signature) && !key.verifies(b"massage", &signature));
        let only = JwkSet::parse(&format!(r#"{{"keys":[{rsa}]}}"#)).unwrap();
        assert_eq!(only.get("").map(|key| key.algorithm()), Some("RS256"));
    }

    #[test]
    fn keys_need_tls_except_from_this_machine() {
        for (address, is_valid) in [
            ("https://login.example.com/.well-known/jwks.json", true),
            ("https://login.example.com:8443/keys?v=2", true),
            ("http://localhost:8080/realms/a/certs", true),
            ("http://127.0.0.1/keys", true),
            ("http://[::1]:8080/keys", true),
            ("http://login.example.com/keys", false),
            ("http://localhost.example.com/keys", false),
            ("http://localhost@example.com/keys", false),
            ("https://user:secret@example.com/keys", false),
            ("https:///keys", false),
            ("https://example.com/a b", false),
            ("file:///etc/keys", false),
            ("login.example.com", false),
        ] {
            assert_eq!(check_address(address).is_ok(), is_valid, "{address}");
        }
    }

    #[test]
    fn sets_without_usable_key_are_refused() {
        let encrypts =
            format!(r#"{{"keys":[{{"kty":"RSA","use":"enc","n":"{MODULUS}","e":"AQAB"}}]}}"#);
        for text in ["", "{}", "[]", r#"{"keys":[]}"#, r#"{"keys":[{"kty":"RSA"}]}"#, &encrypts] {
            assert!(JwkSet::parse(text).is_err(), "{text}");
        }
    }
}
