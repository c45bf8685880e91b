//! The secrets of Pusher's protocol and of Turbo. Their pages have no token: the backend signs each
//! subscription.
//!
//! A client names its app with a public key: `shop`, or `shop.tenant-7` for a tenant.
//!
//! Invariants:
//!
//! - Each protocol, app and tenant has its own secret, so a signature is valid for only one of them.
//! - Signatures are compared in constant time.

use std::fmt;
use std::sync::Arc;

use ring::{digest, hmac};
use waxwing_base::app::AppSecret;
use waxwing_base::glob::matches;
use waxwing_base::types::Namespace;

use crate::apps::{App, ProtocolSettings};
use crate::{Grant, Handler, Principal, Right, Rules};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignatureScheme {
    Pusher,
    Turbo,
}

/// One protocol of one app, with its secrets.
pub(crate) struct SigningApp {
    scheme: SignatureScheme,
    app: Arc<App>,
    settings: ProtocolSettings,
    /// The first one signs webhooks.
    secrets: Vec<String>,
    /// Changes with everything that can end a client's rights.
    digest: [u8; 32],
}

/// Checks the signatures of one namespace.
#[derive(Clone)]
pub struct Verifier {
    app: Arc<SigningApp>,
    /// As the client has named it.
    key: Arc<str>,
    namespace: Namespace,
}

impl SignatureScheme {
    /// The name of the table in the application's file, and the label of the derived secret.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pusher => "pusher",
            Self::Turbo => "turbo",
        }
    }

    /// The secret for the app's default namespace.
    pub fn secret(self, app: &AppSecret) -> String {
        hex::encode(app.derive(self.as_str()))
    }
}

/// The HMAC-SHA256 of a text, in hexadecimal digits.
pub fn sign(secret: &str, text: &[u8]) -> String {
    hex::encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), text))
}

/// The secret of a tenant. A backend signs no text of this form for a page, so no page learns it.
pub fn tenant_secret(secret: &str, namespace: &Namespace) -> String {
    sign(secret, format!("namespace {namespace}").as_bytes())
}

impl SigningApp {
    /// One entry for each protocol that the app has turned on.
    pub(crate) fn all(app: &Arc<App>, derived: &[AppSecret]) -> impl Iterator<Item = Arc<Self>> {
        let both = [(SignatureScheme::Pusher, &app.pusher), (SignatureScheme::Turbo, &app.turbo)];
        both.into_iter().filter_map(move |(scheme, settings)| {
            let settings = settings.clone()?;
            let derived = derived.iter().map(|secret| scheme.secret(secret));
            let secrets: Vec<String> = settings.secret.iter().cloned().chain(derived).collect();
            let rights = format!("{:?}", (&secrets, &settings.key, &settings.public));
            let mut digest = [0; 32];
            digest.copy_from_slice(digest::digest(&digest::SHA256, rights.as_bytes()).as_ref());
            Some(Arc::new(Self { scheme, app: app.clone(), settings, secrets, digest }))
        })
    }

    pub(crate) fn verifier(
        self: &Arc<Self>,
        scheme: SignatureScheme,
        key: &str,
    ) -> Option<Verifier> {
        let (name, tenant) = key.split_once('.').map_or((key, None), |(name, it)| (name, Some(it)));
        let is_named = name == self.app.name || self.settings.key.as_deref() == Some(name);
        if scheme != self.scheme || !is_named {
            return None;
        }
        let namespace = match tenant {
            None => self.app.default_namespace.clone()?,
            Some(tenant) => Namespace::parse(tenant).ok().filter(|_| self.app.has(tenant))?,
        };
        Some(Verifier { app: self.clone(), key: key.into(), namespace })
    }

    pub(crate) fn still_grants(&self, grant: &Grant) -> bool {
        self.digest == grant.by && self.app.has(grant.namespace.as_str())
    }

    /// The receiver of Pusher's webhooks, if the namespace belongs to this app.
    pub(crate) fn webhook(&self, namespace: &Namespace) -> Option<Handler> {
        let url = self.settings.webhook.as_ref().filter(|_| self.app.has(namespace.as_str()))?;
        let key = self.settings.key.as_ref().unwrap_or(&self.app.name);
        let secret = self.secrets.first()?;
        let (key, secret) = if self.app.default_namespace.as_ref() == Some(namespace) {
            (key.clone(), secret.clone())
        } else {
            (format!("{key}.{namespace}"), tenant_secret(secret, namespace))
        };
        Some(Handler::of_pusher(url, key, secret, self.settings.webhook_batch))
    }
}

impl Verifier {
    pub fn key(&self) -> &str {
        &self.key
    }

    pub fn namespace(&self) -> &Namespace {
        &self.namespace
    }

    /// Whether Turbo's pages refresh themselves after a loss.
    pub fn refreshes(&self) -> bool {
        self.app.settings.refresh
    }

    /// The most pages that this node reports a loss to in a second.
    pub fn refresh_rate(&self) -> u32 {
        self.app.settings.refresh_rate
    }

    /// Whether `signature` is the result of `sign` with one of the valid secrets.
    pub fn verifies(&self, text: &str, signature: &str) -> bool {
        self.verifies_with(None, text, signature)
    }

    /// Like `verifies`, for the secrets of a Rails application that checks each connection. They are
    /// derived, so a node that runs no check can't accept their signatures.
    pub fn verifies_for_checked_page(&self, text: &str, signature: &str) -> bool {
        self.verifies_with(Some("checked by Rails"), text, signature)
    }

    fn verifies_with(&self, label: Option<&str>, text: &str, signature: &str) -> bool {
        let mut tag = [0; 32];
        if hex::decode_to_slice(signature, &mut tag).is_err() {
            return false;
        }
        self.app.secrets.iter().any(|secret| {
            let of_tenant = self.key.contains('.').then(|| tenant_secret(secret, &self.namespace));
            let secret = of_tenant.as_ref().unwrap_or(secret);
            let derived = label.map(|label| sign(secret, label.as_bytes()));
            let secret = derived.as_ref().unwrap_or(secret).as_bytes();
            hmac::verify(&hmac::Key::new(hmac::HMAC_SHA256, secret), text.as_bytes(), &tag).is_ok()
        })
    }

    /// Whether the application's file lists the channel as public, and the namespace by its name.
    /// Otherwise a page could invent tenants, each with its own quota and share of CPU time.
    pub fn is_public(&self, channel: &str) -> bool {
        let is_listed = !self.key.contains('.')
            || self.app.app.namespaces.iter().any(|it| it == self.namespace.as_str());
        is_listed
            && self
                .app
                .settings
                .public
                .iter()
                .any(|glob| matches(glob.as_bytes(), channel.as_bytes()))
    }

    /// The rights of a page that has connected at this Unix time. They cover all topics, so the
    /// caller must check the signature of each subscription.
    pub fn page_grant(&self, user: Option<&str>, connected_s: u64) -> Grant {
        let mut rules = Rules::default();
        rules.allow(Right::Subscribe, b"*");
        rules.allow(Right::Presence, b"*");
        let principal = Principal::Token {
            issuer: self.app.app.name.as_str().into(),
            kid: self.app.scheme.as_str().into(),
            subject: user.unwrap_or_default().into(),
        };
        Grant { principal, rules, issued_s: Some(connected_s), ..self.backend_grant() }
    }

    /// The rights of a backend whose request has a valid signature.
    pub fn backend_grant(&self) -> Grant {
        let id = format!("{}-{}", self.app.scheme.as_str(), self.app.app.name);
        Grant::of_key(&id, self.namespace.clone(), Rules::all_topics(), None, self.app.digest)
    }
}

impl fmt::Debug for Verifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Verifier").field("key", &self.key).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::SignatureScheme::{Pusher, Turbo};
    use super::{Namespace, sign, tenant_secret};
    use crate::AccessPolicy;
    use crate::apps::Apps;
    use crate::derive::ClusterSecret;

    const OLD: &str = "the-secret-from-before";
    const FILE: &str = r#"[[app]]
        name = "shop"
        namespaces = ["default", "t-*"]
        pusher = { key = "old", secret = "${OLD}", public = ["news"] }
        turbo = {}
        [[app]]
        name = "blog"
        namespaces = ["blog"]
        pusher = {}"#;

    fn cluster() -> ClusterSecret {
        ClusterSecret::new(&[b'x'; 32]).unwrap()
    }

    fn policy(file: &str) -> Result<AccessPolicy, String> {
        let variables = |name: &str| Some(if name == "OLD" { OLD } else { "hunter2" }.to_owned());
        let apps = Apps::parse(file, Some(&variables)).map_err(|it| format!("{it:?}"))?;
        AccessPolicy::default().with_apps(&apps, &[cluster()])
    }

    #[test]
    fn signature_opens_one_protocol_app_and_tenant() {
        let derived = Pusher.secret(&cluster().app_secret("shop", 1));
        let tenant = tenant_secret(&derived, &Namespace::parse("t-1").unwrap());
        for (scheme, key, secret, expected) in [
            (Pusher, "shop", &*derived, Some(true)),
            (Pusher, "old", OLD, Some(true)),
            (Pusher, "shop.t-1", &tenant, Some(true)),
            (Pusher, "shop.t-2", &tenant, Some(false)),
            (Pusher, "shop.t-1", &derived, Some(false)),
            (Pusher, "shop", &tenant, Some(false)),
            (Pusher, "blog", &derived, Some(false)),
            (Turbo, "shop", &derived, Some(false)),
            (Turbo, "blog", &derived, None),
            (Pusher, "shop.blog", &derived, None),
            (Pusher, "shop.t-*", &derived, None),
        ] {
            let verifier = policy(FILE).unwrap().verifier(scheme, key);
            let found = verifier.map(|it| it.verifies("text", &sign(secret, b"text")));
            assert_eq!(found, expected, "{scheme:?} {key}");
        }
    }

    #[test]
    fn invented_tenant_has_no_public_channel() {
        for (key, expected) in [("shop", true), ("shop.default", true), ("shop.t-1", false)] {
            assert_eq!(
                policy(FILE).unwrap().verifier(Pusher, key).unwrap().is_public("news"),
                expected
            );
        }
    }

    #[test]
    fn changed_secret_or_list_ends_the_grant() {
        let grant = policy(FILE).unwrap().verifier(Pusher, "shop.t-1").unwrap().page_grant(None, 0);
        for (old, new, stays) in [
            ("turbo = {}", "", true),
            ("turbo = {}", "secrets = [2]", false),
            ("news", "other", false),
            ("t-*", "t-2", false),
        ] {
            assert_eq!(
                policy(&FILE.replace(old, new)).unwrap().still_grants(&grant),
                stays,
                "{new}"
            );
        }
    }

    #[test]
    fn mistakes_name_the_cause_and_no_secret() {
        for (old, new, expected) in [
            ("${OLD}", "hunter2-hunter2-hunter2", "must hold no secret"),
            ("${OLD}", "${OLD:-hunter2}", "must hold no secret"),
            ("${OLD}", "${SHORT}", "16 characters; check the value of SHORT"),
            ("\"old\"", "\"blog\"", "two apps have the Pusher key blog"),
            ("\"old\"", "\"a.b\"", "the key must have"),
            ("news", "private-*", "always needs a signature"),
            ("news", "orders.{id}", "no channel of Pusher"),
            ("news", "news, sport", "not one pattern"),
            ("turbo = {}", "occupancy = [\"*\"]", "add a handler"),
        ] {
            let error = policy(&FILE.replace(old, new)).unwrap_err();
            assert!(error.contains(expected) && !error.contains("hunter2"), "{error}");
        }
    }
}
