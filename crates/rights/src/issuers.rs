//! Issuers of signed tokens. The access file lists them.
//!
//! The issuer and the key id of a token select the key that verifies it. The key decides the
//! algorithm, and the token does not. A token must have an audience and an expiry time. Tokens
//! grant rights to topics and leases only, in the namespaces that the entry allows.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::Algorithm;
use ring::hmac;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};
use waxwing_base::glob::matches;
use waxwing_base::types::Namespace;

use super::access::{AuthError, Grant, Principal};
use super::claims::{Claims, has_unknown_denial, invalid_claim};
use super::jwks::{JwkSet, PublicKey, PublishedKeys, check_address};
use super::raw::RawRights;
use super::template::{expand_rights, is_template};
use super::token::{ReadFile, SECRET_LEN_MIN, TOKEN_LEN_MAX};
use super::{Quotas, signing};

/// Number of seconds by which the clock of an application server may be fast. Expiry times are not
/// extended.
const SKEW_S: u64 = 60;

/// Trusted issuers, by name and key id. An issuer with a set of keys has the key id "".
#[derive(Default)]
pub(super) struct Issuers(HashMap<(Box<str>, Box<str>), Issuer>);

struct Issuer {
    keys: IssuerKeys,
    audience: Box<str>,
    namespaces: Vec<Box<str>>,
    /// Rights of tokens that list none themselves. Their patterns can have claims.
    rights: RawRights,
    /// Names of the claims that other users see.
    info: Vec<Box<str>>,
    /// Digest of the complete entry. Any change of the entry revokes its grants.
    digest: [u8; 32],
}

enum IssuerKeys {
    Secret(hmac::Key),
    Public(PublicKey),
    Set(JwkSet),
    /// The address at which a login service publishes its keys.
    Published(Box<str>),
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawIssuer {
    name: String,
    #[serde(default)]
    kid: String,
    #[serde(default)]
    algorithm: String,
    audience: String,
    namespaces: Vec<String>,
    /// File with the shared secret, for HS256.
    secret_file: Option<String>,
    /// File with the public key in PEM format, for EdDSA.
    public_key_file: Option<String>,
    /// File with a JSON Web Key Set.
    jwks_file: Option<String>,
    /// Address of a JSON Web Key Set.
    jwks_url: Option<String>,
    #[serde(default)]
    info: Vec<String>,
    #[serde(default)]
    deny_publish: Vec<String>,
    #[serde(default)]
    deny_subscribe: Vec<String>,
    #[serde(default)]
    deny_presence: Vec<String>,
    #[serde(default)]
    deny_lease: Vec<String>,
    #[serde(default)]
    publish: Vec<String>,
    #[serde(default)]
    subscribe: Vec<String>,
    #[serde(default)]
    presence: Vec<String>,
    #[serde(default)]
    lease: Vec<String>,
}

const KEY_SOURCES: &str = "set algorithm to \"HS256\" with secret_file, or to \"EdDSA\" with public_key_file; or set only jwks_url or jwks_file";

impl RawIssuer {
    fn rights(&self) -> RawRights {
        RawRights {
            deny_publish: self.deny_publish.clone(),
            deny_subscribe: self.deny_subscribe.clone(),
            deny_presence: self.deny_presence.clone(),
            deny_lease: self.deny_lease.clone(),
            publish: self.publish.clone(),
            subscribe: self.subscribe.clone(),
            presence: self.presence.clone(),
            lease: self.lease.clone(),
            // Only a token itself can grant it.
            serve: Vec::new(),
            observe: false,
            admin: false,
        }
    }

    /// Reads the keys, and adds them to the digest.
    fn keys(&self, read: ReadFile<'_>, digest: &mut Sha256) -> Result<IssuerKeys, String> {
        let files = (&self.secret_file, &self.public_key_file, &self.jwks_file, &self.jwks_url);
        match (&*self.algorithm, files) {
            ("HS256", (Some(path), None, None, None)) => {
                let secret = signing::secret(&read(path, true)?, SECRET_LEN_MIN)
                    .map_err(|what| format!("{path} {what}"))?;
                digest.update(&secret);
                Ok(IssuerKeys::Secret(hmac::Key::new(hmac::HMAC_SHA256, &secret)))
            }
            ("EdDSA", (None, Some(path), None, None)) => {
                let key = signing::ed25519_public(&read(path, false)?)
                    .map_err(|what| format!("{path} {what}"))?;
                digest.update(&key);
                Ok(IssuerKeys::Public(PublicKey::EdDsa(key.into())))
            }
            ("", (None, None, Some(_), None) | (None, None, None, Some(_)))
                if !self.kid.is_empty() =>
            {
                Err("a key set has an id for each key; delete kid".to_owned())
            }
            ("", (None, None, Some(path), None)) => {
                let keys = JwkSet::parse(&read(path, false)?);
                keys.map(IssuerKeys::Set).map_err(|what| format!("{path} {what}"))
            }
            ("", (None, None, None, Some(address))) => {
                check_address(address).map_err(|what| format!("jwks_url {what}"))?;
                Ok(IssuerKeys::Published(address.as_str().into()))
            }
            _ => Err(KEY_SOURCES.to_owned()),
        }
    }
}

impl Issuers {
    pub(super) fn add(&mut self, raw: &RawIssuer, read: ReadFile<'_>) -> Result<(), String> {
        let error = |what: String| format!("issuer {} {}: {what}", raw.name, raw.kid);
        if raw.namespaces.is_empty() {
            return Err(error("namespaces is empty; use [\"*\"] for all namespaces".to_owned()));
        }
        if raw.name.is_empty() || raw.audience.is_empty() {
            return Err(error("name and audience must not be empty".to_owned()));
        }
        let rights = raw.rights();
        rights.rules().map_err(error)?;
        if !rights.patterns().all(is_template) {
            return Err(error("a pattern has a brace without a claim; write {sub}".to_owned()));
        }
        let mut digest = Sha256::new();
        digest.update(serde_json::to_vec(raw).unwrap_or_default());
        let keys = raw.keys(read, &mut digest).map_err(error)?;
        let boxed = |texts: &[String]| -> Vec<Box<str>> {
            texts.iter().map(|text| text.as_str().into()).collect()
        };
        let issuer = Issuer {
            keys,
            audience: raw.audience.as_str().into(),
            namespaces: boxed(&raw.namespaces),
            rights,
            info: boxed(&raw.info),
            digest: digest.finalize().into(),
        };
        let id = (raw.name.as_str().into(), raw.kid.as_str().into());
        match self.0.insert(id, issuer) {
            None => Ok(()),
            Some(_) => Err(error("is listed twice; give each key a different kid".to_owned())),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// The addresses of published keys.
    pub(super) fn key_addresses(&self) -> impl Iterator<Item = &str> {
        self.0.values().filter_map(|issuer| match &issuer.keys {
            IssuerKeys::Published(address) => Some(&**address),
            IssuerKeys::Secret(_) | IssuerKeys::Public(_) | IssuerKeys::Set(_) => None,
        })
    }

    /// The entry for a token with this issuer and key id.
    fn find(&self, name: &str, kid: &str) -> Option<&Issuer> {
        let with = |kid: &str| self.0.get(&(name.into(), kid.into()));
        let has_set =
            |issuer: &&Issuer| matches!(issuer.keys, IssuerKeys::Set(_) | IssuerKeys::Published(_));
        with(kid).or_else(|| with("").filter(has_set))
    }

    pub(super) fn authenticate(
        &self,
        credential: &[u8],
        published: &PublishedKeys,
        quotas: &Quotas,
        now_s: u64,
    ) -> Result<Arc<Grant>, AuthError> {
        if credential.len() > TOKEN_LEN_MAX {
            return Err(bad("its length", "is above 8192 bytes"));
        }
        let header = Header::of(credential)
            .ok_or_else(|| bad("its header", "is not that of a JSON Web Token"))?;
        let unverified: UnverifiedClaims =
            jsonwebtoken::dangerous::insecure_decode_claims(credential)
                .map_err(|_| bad("iss", "is missing or is not a text"))?;
        if header.crit.is_some() {
            return Err(bad("crit", "is not supported"));
        }
        let kid = header.kid.as_deref().unwrap_or_default();
        let issuer = self.find(&unverified.iss, kid).ok_or(AuthError::Unknown)?;
        let (key, by) = issuer.key(kid, published).ok_or(AuthError::UnknownSigner)?;
        key.verify(credential, &header)?;
        // Only verified claims are used from here on. So errors that name a claim reveal nothing to
        // clients that have no valid signature.
        let all: Map<String, Value> =
            jsonwebtoken::dangerous::insecure_decode_claims(credential)
                .map_err(|_| bad_claim("its payload", "is not a JSON object"))?;
        let claims: Claims =
            jsonwebtoken::dangerous::insecure_decode_claims(credential).map_err(|_| {
                let (name, why) = invalid_claim(&all);
                bad_claim(name, why)
            })?;
        if has_unknown_denial(&all) {
            return Err(bad_claim(
                "a claim that starts with deny",
                "is unknown; use deny_publish, deny_subscribe, deny_presence or deny_lease",
            ));
        }
        if claims.iss != unverified.iss {
            // The other issuer has signed nothing, so this is no `BadClaim`.
            return Err(bad("iss", "is listed twice"));
        }
        if !claims.aud.has(&issuer.audience) {
            return Err(bad_claim(
                "aud",
                "is not the audience of the issuer's entry in the access file",
            ));
        }
        if claims.exp <= now_s {
            return Err(AuthError::Expired);
        }
        if claims.nbf.is_some_and(|from| from > now_s.saturating_add(SKEW_S)) {
            return Err(bad_claim("nbf", "is in the future"));
        }
        let namespace = issuer.namespace(claims.namespace.as_deref())?;
        if !quotas.is_empty() && quotas.of(&namespace).is_none() {
            return Err(bad_claim(
                "namespace",
                "has no quota on this node; create the namespace first",
            ));
        }
        let mut rights = RawRights { observe: false, admin: false, ..claims.rights };
        if rights == RawRights::default() {
            rights = expand_rights(&issuer.rights, &all);
        }
        let rules = rights
            .rules()
            .map_err(|_| bad_claim("a pattern", "is empty or too long, or there are too many"))?;
        let info = issuer.info(credential, claims.info.is_some());
        let principal = Principal::Token {
            issuer: claims.iss.into(),
            kid: kid.into(),
            subject: claims.sub.into(),
        };
        Ok(Arc::new(Grant {
            principal,
            namespace,
            rules,
            ends_s: Some(claims.exp),
            issued_s: claims.iat,
            info,
            by,
        }))
    }

    /// The namespace of a token with these claims, whose signature is valid.
    pub(super) fn namespace_of(
        &self,
        token: &[u8],
        claims: &Map<String, Value>,
    ) -> Option<Namespace> {
        let header = Header::of(token)?;
        let name = claims.get("iss")?.as_str()?;
        let issuer = self.find(name, header.kid.as_deref().unwrap_or_default())?;
        issuer.namespace(claims.get("namespace").and_then(Value::as_str)).ok()
    }

    /// Whether the issuer still has the entry and the key with this digest.
    pub(super) fn still_grants(
        &self,
        name: &str,
        kid: &str,
        by: [u8; 32],
        published: &PublishedKeys,
    ) -> bool {
        let issuer = self.find(name, kid);
        issuer.and_then(|issuer| issuer.key(kid, published)).is_some_and(|(_, now)| now == by)
    }
}

impl Issuer {
    /// The key with this id, and the digest of the entry and this key.
    fn key<'a>(
        &'a self,
        kid: &str,
        published: &'a PublishedKeys,
    ) -> Option<(VerifyingKey<'a>, [u8; 32])> {
        let set = match &self.keys {
            IssuerKeys::Secret(key) => return Some((VerifyingKey::Secret(key), self.digest)),
            IssuerKeys::Public(key) => return Some((VerifyingKey::Public(key), self.digest)),
            IssuerKeys::Set(set) => set,
            IssuerKeys::Published(address) => &*published.get(address)?.keys,
        };
        let key = set.get(kid)?;
        let mut digest = Sha256::new();
        digest.update(self.digest);
        digest.update(key.algorithm());
        key.parts().iter().for_each(|part| digest.update(part));
        Some((VerifyingKey::Public(key), digest.finalize().into()))
    }

    /// The namespace of a token. An entry with a single namespace decides it for tokens that name
    /// none, because login services know no namespaces.
    fn namespace(&self, named: Option<&str>) -> Result<Namespace, AuthError> {
        let name = match (named, &*self.namespaces) {
            (Some(name), _) => name,
            (None, [only]) if !only.contains(['*', '?', '[', '\\']) => &**only,
            (None, _) => "default",
        };
        let namespace =
            Namespace::parse(name).map_err(|_| bad_claim("namespace", "is not a valid name"))?;
        let may_name = |glob: &str| matches(glob.as_bytes(), name.as_bytes());
        if name.starts_with('_') || !self.namespaces.iter().any(|glob| may_name(glob)) {
            let why = "is not allowed by the issuer's entry in the access file";
            return Err(bad_claim("namespace", why));
        }
        Ok(namespace)
    }

    /// What other users see of this one: the claim `info` if the token has it, or else the claims
    /// that the entry names. The values keep their bytes, because a parser rounds numbers.
    fn info(&self, token: &[u8], has_info: bool) -> Option<Box<str>> {
        if !has_info && self.info.is_empty() {
            return None;
        }
        let mut claims: BTreeMap<Box<str>, Box<RawValue>> =
            jsonwebtoken::dangerous::insecure_decode_claims(token).ok()?;
        if has_info {
            return claims.remove("info").map(Into::into);
        }
        claims.retain(|name, _| self.info.contains(name));
        serde_json::to_string(&claims).ok().filter(|_| !claims.is_empty()).map(Into::into)
    }
}

#[derive(Deserialize)]
struct UnverifiedClaims {
    iss: String,
}

const fn bad(part: &'static str, why: &'static str) -> AuthError {
    AuthError::BadToken { part, why }
}

const fn bad_claim(claim: &'static str, why: &'static str) -> AuthError {
    AuthError::BadClaim { claim, why }
}

/// The members of a token's header that a node uses. A key in the header is never trusted.
#[derive(Deserialize)]
struct Header {
    alg: Algorithm,
    kid: Option<String>,
    crit: Option<IgnoredAny>,
}

impl Header {
    fn of(token: &[u8]) -> Option<Self> {
        let header = token.rsplitn(3, |byte| *byte == b'.').nth(2)?;
        let json = URL_SAFE_NO_PAD.decode(header).ok()?;
        // serde would also read a list.
        serde_json::from_slice(&json).ok().filter(|_| json.trim_ascii_start().starts_with(b"{"))
    }
}

#[derive(Clone, Copy)]
enum VerifyingKey<'a> {
    Secret(&'a hmac::Key),
    Public(&'a PublicKey),
}

impl VerifyingKey<'_> {
    const fn algorithm(self) -> Algorithm {
        match self {
            Self::Secret(_) => Algorithm::HS256,
            Self::Public(PublicKey::Rs256 { .. }) => Algorithm::RS256,
            Self::Public(PublicKey::Es256(_)) => Algorithm::ES256,
            Self::Public(PublicKey::EdDsa(_)) => Algorithm::EdDSA,
        }
    }

    /// Checks the signature of a token.
    fn verify(self, token: &[u8], header: &Header) -> Result<(), AuthError> {
        if header.alg != self.algorithm() {
            return Err(bad("alg", "is not the algorithm of the issuer's key"));
        }
        let dot = token.iter().rposition(|byte| *byte == b'.').unwrap_or_default();
        let (message, signature) = (&token[..dot], token.get(dot + 1..).unwrap_or_default());
        let is_valid = URL_SAFE_NO_PAD.decode(signature).is_ok_and(|signature| match self {
            Self::Secret(key) => hmac::verify(key, message, &signature).is_ok(),
            Self::Public(key) => key.verifies(message, &signature),
        });
        if is_valid { Ok(()) } else { Err(bad("its signature", "is not from the issuer's key")) }
    }
}

#[cfg(test)]
mod tests;
