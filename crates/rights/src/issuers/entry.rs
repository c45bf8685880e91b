//! One `[[issuer]]` of the access file: its keys, and what it requires of a token's claims.

use std::collections::BTreeMap;
use std::sync::Arc;

use ring::hmac;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use sha2::{Digest as _, Sha256};
use waxwing_base::app::AppSecret;
use waxwing_base::glob::matches;
use waxwing_base::types::Namespace;

use crate::apps::App;
use crate::auth_error::{AuthError, bad_claim, quoted};
use crate::claims::Audience;
use crate::development::AUDIENCE;
use crate::jwks::{JwkSet, PublicKey, PublishedKeys, check_address};
use crate::jwt::Jwt;
use crate::raw::RawRights;
use crate::token::{ReadFile, SECRET_LEN_MIN};
use crate::typos::{self, Typo};
use crate::{signing, template};

/// Claims in which login services name the application.
const CLIENT_CLAIMS: [&str; 2] = ["client_id", "azp"];

#[derive(Clone)]
pub(super) struct Issuer {
    /// Empty if the entry has none, as for every set of keys.
    pub(super) kid: Box<str>,
    pub(super) keys: IssuerKeys,
    pub(super) audience: Audience,
    audience_claim: Option<&'static str>,
    namespaces: Vec<String>,
    /// Rights of tokens that list none themselves. The denials apply to all tokens. The patterns can
    /// have claims.
    pub(super) rights: RawRights,
    /// Paths of the claims that other users see.
    info: Vec<String>,
    /// Whether the claim `live` of its tokens counts.
    pub(super) grants_parts: bool,
    /// Digest of the complete entry. Any change of the entry revokes its grants.
    digest: [u8; 32],
    pub(super) app: Option<Arc<App>>,
}

#[derive(Clone)]
pub(super) enum IssuerKeys {
    Secret(Secret),
    Public(PublicKey),
    Set(JwkSet),
    /// The address at which a login service publishes its keys.
    Published(Box<str>),
}

#[derive(Clone)]
pub(super) struct Secret {
    key: hmac::Key,
    /// Equal for entries with the same secret.
    digest: [u8; 32],
}

impl PartialEq for Secret {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RawIssuer {
    pub(super) name: String,
    #[serde(default)]
    pub(super) kid: String,
    #[serde(default)]
    algorithm: String,
    audience: Audience,
    /// The claim that names the audience if a token has no `aud`.
    audience_claim: Option<String>,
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
    #[serde(default)]
    live: bool,
}

const KEY_SOURCES: &str = "set algorithm to \"HS256\" with secret_file, or to \"EdDSA\" with public_key_file; or set only jwks_url or jwks_file";

impl RawIssuer {
    pub(crate) fn typos(&self) -> Vec<String> {
        let rights = self.rights();
        let names = self.namespaces.iter().chain(&self.info).chain(self.audience.names());
        let in_names = names.filter_map(|name| typos::in_name(name));
        let describe = |typo: Typo| format!("issuer {}: {}", self.name, typo.message);
        in_names.chain(rights.patterns().filter_map(typos::in_pattern)).map(describe).collect()
    }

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
                let key = hmac::Key::new(hmac::HMAC_SHA256, &secret);
                Ok(IssuerKeys::Secret(Secret { key, digest: Sha256::digest(&secret).into() }))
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

impl Issuer {
    pub(super) fn new(raw: &RawIssuer, read: ReadFile<'_>) -> Result<Self, String> {
        if raw.namespaces.is_empty() {
            return Err("namespaces is empty; use [\"*\"] for all namespaces".to_owned());
        }
        let audiences = raw.audience.names();
        if raw.name.is_empty() || audiences.is_empty() || audiences.iter().any(String::is_empty) {
            return Err("name and audience must not be empty".to_owned());
        }
        let audience_claim = match raw.audience_claim.as_deref() {
            None | Some("aud") => None,
            Some(name) => Some(
                (CLIENT_CLAIMS.into_iter().find(|claim| *claim == name))
                    .ok_or("audience_claim must be \"client_id\" or \"azp\"")?,
            ),
        };
        let rights = raw.rights();
        rights.rules()?;
        rights.patterns().try_for_each(template::check)?;
        let mut digest = Sha256::new();
        digest.update(serde_json::to_vec(raw).unwrap_or_default());
        Ok(Self {
            kid: raw.kid.as_str().into(),
            keys: raw.keys(read, &mut digest)?,
            audience: raw.audience.clone(),
            audience_claim,
            namespaces: raw.namespaces.clone(),
            rights,
            info: raw.info.clone(),
            grants_parts: raw.live,
            digest: digest.finalize().into(),
            app: None,
        })
    }

    /// The entry for one secret of an app. Its grants outlast other changes of the app.
    pub(super) fn of_app(app: &Arc<App>, secret: &AppSecret) -> Self {
        let secret = secret.token_secret();
        let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
        let digest = Sha256::digest(&secret).into();
        Self {
            kid: Box::default(),
            keys: IssuerKeys::Secret(Secret { key, digest }),
            audience: Audience::One(AUDIENCE.to_owned()),
            audience_claim: None,
            namespaces: app.namespaces.clone(),
            rights: RawRights::default(),
            info: Vec::new(),
            grants_parts: true,
            digest,
            app: Some(app.clone()),
        }
    }

    /// Limits the tokens of an app, so that they expire before the refusal of a removed user does.
    pub(super) fn check_lifetime(
        &self,
        token: &Jwt<'_>,
        ends_s: u64,
        now_s: u64,
    ) -> Result<(), AuthError> {
        let Some(app) = &self.app else { return Ok(()) };
        let issued_s = token.seconds("iat").ok_or_else(|| bad_claim("iat", "is missing"))?;
        if issued_s > now_s.saturating_add(super::SKEW_S) {
            return Err(bad_claim("iat", "is in the future; check the clock of the backend"));
        }
        if ends_s.saturating_sub(issued_s) > app.token_lifetime.as_secs() {
            let why = "is too long after iat; shorten it, or raise the app's token_lifetime";
            return Err(bad_claim("exp", why));
        }
        Ok(())
    }

    pub(super) fn may_name(&self, namespace: &str) -> bool {
        let is_match = |glob: &String| matches(glob.as_bytes(), namespace.as_bytes());
        !namespace.starts_with('_') && self.namespaces.iter().any(is_match)
    }

    /// The algorithm of the entry's only key. `None` for a set of keys.
    pub(super) const fn algorithm(&self) -> Option<&'static str> {
        match &self.keys {
            IssuerKeys::Secret(_) => Some("HS256"),
            IssuerKeys::Public(key) => Some(key.algorithm()),
            IssuerKeys::Set(_) | IssuerKeys::Published(_) => None,
        }
    }

    /// Whether the tokens come from a login service that knows nothing about topics.
    pub(super) fn has_foreign_claims(&self) -> bool {
        self.algorithm().is_none() && self.rights != RawRights::default()
    }

    /// The entry's set of keys, if it has one and the node has read it.
    pub(super) fn set<'a>(&'a self, published: &'a PublishedKeys) -> Option<&'a JwkSet> {
        match &self.keys {
            IssuerKeys::Secret(_) | IssuerKeys::Public(_) => None,
            IssuerKeys::Set(set) => Some(set),
            IssuerKeys::Published(address) => Some(&published.get(address)?.keys),
        }
    }

    /// The keys that may have signed a token with this key id.
    pub(super) fn keys<'a>(
        &'a self,
        kid: &str,
        published: &'a PublishedKeys,
    ) -> Vec<VerifyingKey<'a>> {
        match &self.keys {
            IssuerKeys::Secret(secret) => vec![VerifyingKey::Secret(secret)],
            IssuerKeys::Public(key) => vec![VerifyingKey::Public(key)],
            IssuerKeys::Set(_) | IssuerKeys::Published(_) => {
                let keys = self.set(published).into_iter().flat_map(|set| set.get(kid));
                keys.map(VerifyingKey::Public).collect()
            }
        }
    }

    /// The digest of the entry and this key of it.
    pub(super) fn digest(&self, key: VerifyingKey<'_>) -> [u8; 32] {
        let (None, VerifyingKey::Public(key)) = (self.algorithm(), key) else { return self.digest };
        let mut digest = Sha256::new();
        digest.update(self.digest);
        digest.update(key.algorithm());
        key.parts().iter().for_each(|part| digest.update(part));
        digest.finalize().into()
    }

    /// A token needs `aud` or the entry's `audience_claim`. If it has both, both must be right,
    /// because a token with another `aud` is meant for another server.
    pub(super) fn check_audience(&self, token: &Jwt<'_>) -> Result<(), AuthError> {
        let mut is_checked = false;
        for claim in ["aud"].into_iter().chain(self.audience_claim) {
            let Some(value) = token.claims.get(claim).filter(|it| !it.is_null()) else { continue };
            let named = Audience::deserialize(value)
                .map_err(|_| bad_claim(claim, "must be a text or a list of texts"))?;
            if !named.names().iter().any(|name| self.audience.names().contains(name)) {
                let claim = format!("{claim} {}", quoted(&named.names().join(", ")));
                return Err(bad_claim(claim, "is not an audience of the issuer's entry"));
            }
            is_checked = true;
        }
        if is_checked {
            return Ok(());
        }
        let why = match CLIENT_CLAIMS.into_iter().find(|claim| token.text(claim).is_some()) {
            Some("azp") => "is missing; to check azp, set audience_claim in the issuer's entry",
            Some(_) => "is missing; to check client_id, set audience_claim in the issuer's entry",
            None => "is missing",
        };
        Err(bad_claim(self.audience_claim.unwrap_or("aud"), why))
    }

    /// The namespace of a token. An entry with a single namespace decides it for tokens that name
    /// none, because login services know no namespaces.
    pub(super) fn namespace(&self, named: Option<&str>) -> Result<Namespace, AuthError> {
        let of_app = self.app.as_ref().and_then(|app| app.default_namespace.as_ref());
        let name = match (named.or(of_app.map(Namespace::as_str)), &*self.namespaces) {
            (Some(name), _) => name,
            (None, [only]) if !only.contains(['*', '?', '[', '\\']) => only.as_str(),
            (None, _) => "default",
        };
        let namespace =
            Namespace::parse(name).map_err(|_| bad_claim("namespace", "is not a valid name"))?;
        if !self.may_name(name) {
            let why = match (&self.app, named) {
                (None, _) => "is not allowed by the issuer's entry in the access file",
                (Some(_), Some(_)) => "is not among the app's namespaces in the application's file",
                (Some(_), None) => "is missing, and the app has no default namespace",
            };
            return Err(bad_claim("namespace", why));
        }
        Ok(namespace)
    }

    /// What other users see of this one: the claim `info` if the token has it, or else the claims
    /// that the entry names. The values keep their bytes, because a parser rounds numbers.
    pub(super) fn info(&self, token: &Jwt<'_>) -> Option<Box<str>> {
        if token.claims.get("info").is_some_and(|info| !info.is_null()) {
            return find_raw(&token.payload, "info").map(|info| info.get().into());
        }
        let find = |path| Some((path, find_raw(&token.payload, path)?));
        let found: BTreeMap<&str, &RawValue> =
            self.info.iter().map(String::as_str).filter_map(find).collect();
        serde_json::to_string(&found).ok().filter(|_| !found.is_empty()).map(Into::into)
    }

    /// The claim `live` with its original bytes, if this issuer may grant parts.
    pub(super) fn live(&self, token: &Jwt<'_>) -> Option<Arc<str>> {
        if !self.grants_parts || !token.claims.contains_key("live") {
            return None;
        }
        find_raw(&token.payload, "live").map(|live| live.get().into())
    }
}

/// The value at this path in a JSON object.
fn find_raw<'a>(object: &'a [u8], path: &str) -> Option<&'a RawValue> {
    let members: BTreeMap<String, &'a RawValue> = serde_json::from_slice(object).ok()?;
    match template::first_member(path, |name| members.get(name).copied())? {
        (value, None) => Some(value),
        (value, Some(rest)) => find_raw(value.get().as_bytes(), rest),
    }
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum VerifyingKey<'a> {
    Secret(&'a Secret),
    Public(&'a PublicKey),
}

impl VerifyingKey<'_> {
    pub(super) const fn algorithm(self) -> &'static str {
        match self {
            Self::Secret(_) => "HS256",
            Self::Public(key) => key.algorithm(),
        }
    }

    /// Checks the signature with the key's own algorithm.
    pub(super) fn has_signed(self, token: &Jwt<'_>) -> bool {
        match self {
            Self::Secret(secret) => {
                hmac::verify(&secret.key, token.message, &token.signature).is_ok()
            }
            Self::Public(key) => key.verifies(token.message, &token.signature),
        }
    }
}
