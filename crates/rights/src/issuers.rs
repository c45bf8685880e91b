//! Issuers of signed tokens. The access file lists them, and each app is one.
//!
//! The issuer and the key id of a token select the keys that may verify it. A key has one algorithm,
//! and a token can't change it. Among the entries whose key has signed the token, the audience
//! selects one, and only this entry decides the namespace and the rights. A token must have an
//! audience and an expiry time. Tokens grant rights to topics and leases only.

mod entry;
mod notes;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use waxwing_base::app::AppSecret;
use waxwing_base::types::Namespace;

use super::access::{Grant, Principal};
use super::apps::App;
use super::auth_error::{AuthError, bad_claim, bad_token, key_name, quoted};
use super::jwks::PublishedKeys;
use super::jwt::Jwt;
use super::raw::RawRights;
use super::template::Expansion;
use super::token::ReadFile;
use super::{Quotas, claims};
pub(super) use entry::RawIssuer;
use entry::{Issuer, IssuerKeys, VerifyingKey};

/// Number of seconds by which the clock of an application server may be fast. Expiry times are not
/// extended.
const SKEW_S: u64 = 60;

/// Largest number of signature checks for one token.
const KEYS_TRIED_MAX: usize = 4;

/// The entries of the access file, by name and key id.
#[derive(Clone, Default)]
pub(super) struct Issuers(HashMap<Box<str>, BTreeMap<Box<str>, Vec<Issuer>>>);

/// An entry and one of its keys.
type EntryKey<'a> = (&'a Issuer, VerifyingKey<'a>);

impl Issuers {
    pub(super) fn add(&mut self, raw: &RawIssuer, read: ReadFile<'_>) -> Result<(), String> {
        let name = format!("{} {}", raw.name, raw.kid);
        let error = |what: &str| format!("issuer {}: {what}", name.trim_end());
        let new = Issuer::new(raw, read).map_err(|what| error(&what))?;
        let by_kid = self.0.entry(raw.name.as_str().into()).or_default();
        let entries = by_kid.entry(new.kid.clone()).or_default();
        let is_same = |old: &Issuer| {
            old.algorithm() == new.algorithm()
                && old.audience.names().iter().any(|name| new.audience.names().contains(name))
        };
        if entries.iter().any(is_same) {
            return Err(error(match new.algorithm() {
                Some(_) => "is listed twice; give each key a different kid",
                None => "is listed twice with the same audience; delete one entry",
            }));
        }
        entries.push(new);
        Ok(())
    }

    /// Adds an entry for each secret of the app.
    pub(super) fn add_app(&mut self, app: &Arc<App>, secrets: &[AppSecret]) -> Result<(), String> {
        let entries = secrets.iter().map(|secret| Issuer::of_app(app, secret)).collect();
        let by_kid = BTreeMap::from([(Box::default(), entries)]);
        match self.0.insert(app.name.as_str().into(), by_kid) {
            None => Ok(()),
            Some(_) => Err(format!(
                "the access file has an issuer with the name of the app {}; rename one",
                app.name
            )),
        }
    }

    fn all(&self) -> impl Iterator<Item = &Issuer> {
        self.0.values().flat_map(BTreeMap::values).flatten()
    }

    pub(super) fn has_file_issuer(&self, namespace: &str) -> bool {
        self.all().any(|issuer| issuer.app.is_none() && issuer.may_name(namespace))
    }

    pub(super) fn len(&self) -> usize {
        self.all().count()
    }

    /// The addresses of published keys.
    pub(super) fn key_addresses(&self) -> impl Iterator<Item = &str> {
        self.all().filter_map(|issuer| match &issuer.keys {
            IssuerKeys::Published(address) => Some(&**address),
            IssuerKeys::Secret(_) | IssuerKeys::Public(_) | IssuerKeys::Set(_) => None,
        })
    }

    /// The entries for a token with this issuer and key id, those without a key id first. `None` if
    /// the issuer is unknown.
    fn entries(&self, name: &str, kid: &str) -> Option<Vec<&Issuer>> {
        let by_kid = self.0.get(name)?;
        Some(if kid.is_empty() && by_kid.len() <= KEYS_TRIED_MAX {
            by_kid.values().flatten().collect()
        } else {
            by_kid.get(kid).or_else(|| by_kid.get("")).into_iter().flatten().collect()
        })
    }

    /// The entries whose key has signed the token. There is at least one.
    fn signers<'a>(
        &'a self,
        token: &Jwt<'_>,
        published: &'a PublishedKeys,
        now_s: u64,
    ) -> Result<Vec<EntryKey<'a>>, AuthError> {
        let name =
            token.text("iss").ok_or_else(|| bad_token("iss", "is missing or is not a text"))?;
        let entries = (self.entries(name, &token.kid))
            .ok_or_else(|| AuthError::UnknownIssuer(quoted(name).into()))?;
        let mut signers: Vec<EntryKey<'a>> = keys_of(&entries, &token.kid, published).collect();
        signers.retain(|(_, key)| key.algorithm() == token.alg);
        // Entries for several audiences can share a key.
        let mut keys = Vec::new();
        for (_, key) in &signers {
            if !keys.contains(key) {
                keys.push(*key);
            }
            if keys.len() > KEYS_TRIED_MAX {
                return Err(too_many_keys(token));
            }
        }
        let has_tried = !keys.is_empty();
        keys.retain(|key| key.has_signed(token));
        signers.retain(|(_, key)| keys.contains(key));
        if signers.is_empty() {
            return Err(why_unsigned(token, &entries, has_tried, published, now_s));
        }
        Ok(signers)
    }

    pub(super) fn authenticate(
        &self,
        credential: &[u8],
        published: &PublishedKeys,
        quotas: &Quotas,
        now_s: u64,
    ) -> Result<Arc<Grant>, AuthError> {
        let token = Jwt::parse(credential)?;
        let signers = self.signers(&token, published, now_s)?;
        // The claims are verified from here on. So errors that name a claim reveal nothing to
        // clients that have no valid signature.
        let (issuer, key) = select(&signers, &token)?;
        claims::check_types(&token.claims)?;
        let mut rights = claims::rights(&token.claims, issuer.has_foreign_claims())?;
        let ends_s = token.seconds("exp").ok_or_else(|| bad_claim("exp", "is missing"))?;
        if ends_s <= now_s {
            return Err(AuthError::Expired);
        }
        if token.seconds("nbf").is_some_and(|from| from > now_s.saturating_add(SKEW_S)) {
            return Err(bad_claim("nbf", "is in the future"));
        }
        issuer.check_lifetime(&token, ends_s, now_s)?;
        let namespace = issuer.namespace(token.text("namespace"))?;
        if !quotas.is_empty() && quotas.of(&namespace).is_none() {
            return Err(bad_claim(
                "namespace",
                "has no quota on this node; create the namespace first",
            ));
        }
        if rights == RawRights::default() {
            rights = Expansion::new(&token.claims).rights(&issuer.rights)?;
        } else {
            // No claim lifts a denial of the entry.
            let denied = Expansion::new(&token.claims).rights(&issuer.rights.denials())?;
            rights.deny_publish.extend(denied.deny_publish);
            rights.deny_subscribe.extend(denied.deny_subscribe);
            rights.deny_presence.extend(denied.deny_presence);
            rights.deny_lease.extend(denied.deny_lease);
        }
        let rules = rights.rules().map_err(|_| {
            bad_claim("its rights", "have more than 256 patterns, or one that is too long")
        })?;
        let principal = Principal::Token {
            issuer: token.text("iss").unwrap_or_default().into(),
            kid: token.kid.as_str().into(),
            subject: token.text("sub").unwrap_or_default().into(),
        };
        Ok(Arc::new(Grant {
            principal,
            namespace,
            rules,
            ends_s: Some(ends_s),
            issued_s: token.seconds("iat"),
            info: issuer.info(&token),
            grants_parts: issuer.grants_parts,
            live: issuer.live(&token),
            others: Vec::new(),
            by: issuer.digest(key),
        }))
    }

    /// The namespace of a refused token whose signature is valid.
    pub(super) fn namespace_of(
        &self,
        token: &[u8],
        published: &PublishedKeys,
    ) -> Option<Namespace> {
        let token = Jwt::parse(token).ok()?;
        let (issuer, _) = match &self.signers(&token, published, 0).ok()?[..] {
            [only] => *only,
            several => select(several, &token).ok()?,
        };
        issuer.namespace(token.text("namespace")).ok()
    }

    /// Whether the issuer still has the entry and the key that gave this grant.
    pub(super) fn still_grants(
        &self,
        name: &str,
        kid: &str,
        grant: &Grant,
        published: &PublishedKeys,
    ) -> bool {
        let entries = self.entries(name, kid).unwrap_or_default();
        keys_of(&entries, kid, published).any(|(issuer, key)| {
            issuer.digest(key) == grant.by && issuer.may_name(grant.namespace.as_str())
        })
    }
}

fn keys_of<'a>(
    entries: &[&'a Issuer],
    kid: &str,
    published: &'a PublishedKeys,
) -> impl Iterator<Item = EntryKey<'a>> {
    entries.iter().copied().flat_map(move |issuer| {
        issuer.keys(kid, published).into_iter().map(move |key| (issuer, key))
    })
}

/// The first of `signers` that has the token's audience.
fn select<'a>(signers: &[EntryKey<'a>], token: &Jwt<'_>) -> Result<EntryKey<'a>, AuthError> {
    let mut fitting = signers.iter().filter(|(issuer, _)| issuer.check_audience(token).is_ok());
    let Some(&(issuer, key)) = fitting.next() else {
        let why = signers.iter().find_map(|(issuer, _)| issuer.check_audience(token).err());
        return Err(why.unwrap_or(AuthError::Unknown));
    };
    // These entries can have different rights.
    if !issuer.kid.is_empty() && fitting.any(|(other, _)| other.kid != issuer.kid) {
        return Err(bad_claim("kid", "is missing, and several entries have the token's key"));
    }
    Ok((issuer, key))
}

fn too_many_keys(token: &Jwt<'_>) -> AuthError {
    match &*token.kid {
        "" => bad_token("kid", "is missing, and the issuer has more than 4 keys"),
        kid => bad_token(format!("kid {}", quoted(kid)), "fits more than 4 keys of the issuer"),
    }
}

/// Why no key of these entries has signed the token. `has_tried` means that one of them has its
/// key id and its algorithm.
fn why_unsigned(
    token: &Jwt<'_>,
    entries: &[&Issuer],
    has_tried: bool,
    published: &PublishedKeys,
    now_s: u64,
) -> AuthError {
    let (kid, is_shared) = (&*token.kid, token.alg == "HS256");
    let key = || key_name(kid).into();
    let unknown = |why| AuthError::UnknownSigner { key: key(), why };
    // No set contains a shared secret.
    let lacks_key = |issuer: &&&Issuer| {
        let has_key = issuer.set(published).is_some_and(|set| !kid.is_empty() && set.has(kid));
        !is_shared && issuer.algorithm().is_none() && !has_key
    };
    let lacking: Vec<&Issuer> = entries.iter().filter(lacks_key).copied().collect();
    let left_out = lacking.iter().find_map(|issuer| issuer.set(published)?.why_left_out(kid));
    if let Some(why) = left_out.filter(|_| !has_tried) {
        return unknown(why);
    }
    if lacking.iter().any(|issuer| may_publish_key(issuer, token, published, now_s)) {
        return AuthError::KeyPending { key: key() };
    }
    if has_tried {
        return bad_token("its signature", "is not from the issuer's key");
    }
    if entries.is_empty() && kid.is_empty() {
        return too_many_keys(token);
    }
    if entries.is_empty() || !lacking.is_empty() {
        return unknown("is not among the issuer's keys");
    }
    let why = if is_shared {
        "needs a shared secret, but the issuer's entry has no secret_file"
    } else {
        "is not the algorithm of the issuer's key"
    };
    bad_token(format!("alg {}", token.alg), why)
}

/// Whether the next read of the entry's keys can make this token valid. An issuer publishes a key
/// before it signs with it, so a read after the token's `iat` is final.
fn may_publish_key(
    issuer: &Issuer,
    token: &Jwt<'_>,
    published: &PublishedKeys,
    now_s: u64,
) -> bool {
    let IssuerKeys::Published(address) = &issuer.keys else { return false };
    let read_s = published.get(address).map_or(0, |set| set.read_s);
    let issued_s = token.seconds("iat").unwrap_or(now_s);
    read_s < issued_s.saturating_add(SKEW_S)
        && token.seconds("exp").is_some_and(|ends| ends > now_s)
}

#[cfg(test)]
mod tests;
