//! Adds apps to a policy, with the keys and secrets that come from the cluster secrets.
//!
//! Invariant: the key and the tokens of an app open only its namespaces, and never the node.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use waxwing_base::app::{AppSecret, key_id};
use waxwing_base::origin::AllowedOrigin;
use waxwing_base::types::Namespace;

use super::{AccessPolicy, AuthError, Grant};
use crate::apps::{App, Apps};
use crate::derive::{ADMIN_ID, ClusterSecret};
use crate::key::{self, KeyHash};
use crate::signatures::{SignatureScheme, SigningApp, Verifier};
use crate::{Handler, Quota, Right, Rules};

/// The key of an app, or the admin key. Each request chooses its namespace.
#[derive(Clone)]
pub(super) struct DerivedKey {
    /// One for each secret that is valid.
    hashes: Vec<KeyHash>,
    /// `None` for the admin key.
    app: Option<Arc<App>>,
    /// For requests that name no namespace.
    default: Option<Namespace>,
    /// The app's handler, with its secrets.
    handler: Option<Arc<Handler>>,
    /// The next request usually needs the same grant.
    last_grant: Arc<RwLock<Option<Arc<Grant>>>>,
}

impl DerivedKey {
    fn opens(&self, namespace: &Namespace) -> bool {
        self.app.as_ref().is_none_or(|app| app.has(namespace.as_str()))
    }

    pub(super) fn authenticate(
        &self,
        id: &str,
        credential: &[u8],
        requested: Option<&Namespace>,
    ) -> Result<Arc<Grant>, AuthError> {
        let hash = self.hashes.iter().find(|hash| hash.matches(credential));
        let by = hash.ok_or(AuthError::Unknown)?.bytes();
        let namespace = match requested {
            Some(namespace) if self.opens(namespace) => namespace.clone(),
            Some(_) => return Err(AuthError::OtherApp),
            None => self.default.clone().ok_or(AuthError::NoNamespace)?,
        };
        if let Some(last) = &*self.last_grant.read()
            && last.by == by
            && last.namespace == namespace
        {
            return Ok(last.clone());
        }
        let mut rules = Rules::all_topics();
        if self.app.is_none() {
            rules.allow(Right::Admin, b"*");
        }
        let grant = Arc::new(Grant::of_key(id, namespace, rules, None, by));
        *self.last_grant.write() = Some(grant.clone());
        Ok(grant)
    }

    pub(super) fn still_grants(&self, grant: &Grant) -> bool {
        self.hashes.iter().any(|hash| hash.bytes() == grant.by) && self.opens(&grant.namespace)
    }
}

impl AccessPolicy {
    /// The policy of an access file, with these apps and the admin key. Returns an error if the
    /// access file uses one of their names.
    pub fn with_apps(mut self, apps: &Apps, secrets: &[ClusterSecret]) -> Result<Self, String> {
        let file = Arc::make_mut(&mut self.file);
        let hash = |key: String| KeyHash::of(key.as_bytes());
        let hashes = secrets.iter().map(|secret| hash(secret.admin_key())).collect();
        let of_first_app = apps.iter().next().and_then(|app| app.default_namespace.clone());
        let default = Some(of_first_app.unwrap_or_default());
        let admin =
            DerivedKey { hashes, app: None, default, handler: None, last_grant: Arc::default() };
        file.derived.insert(ADMIN_ID.into(), admin);
        for app in apps.iter() {
            let numbered = |secret| app.numbers.iter().map(move |number| (secret, *number));
            let own: Vec<AppSecret> = (secrets.iter().flat_map(numbered))
                .map(|(secret, number)| secret.app_secret(&app.name, number))
                .collect();
            let hashes = own.iter().map(|secret| hash(secret.key(&app.name))).collect();
            let default = app.default_namespace.clone();
            let keys: Vec<_> = own.iter().map(AppSecret::handler_key).collect();
            let handler = app.handler.as_ref().map(|url| Arc::new(Handler::of_app(url, &keys)));
            let key = DerivedKey {
                hashes,
                app: Some(app.clone()),
                default,
                handler,
                last_grant: Arc::default(),
            };
            file.derived.insert(key_id(&app.name).into(), key);
            file.issuers.add_app(app, &own)?;
            file.signing_apps.extend(SigningApp::all(app, &own));
            let rules = app.quota.rules.as_ref().map(|rules| Arc::new(rules.signed_with(&keys)));
            file.quotas.add_app(app, Quota { rules, ..app.quota.clone() })?;
            file.origins.extend(app.origins.iter().cloned());
            file.own_origins.extend(app.own_origins.iter().flatten().cloned());
        }
        file.apps_digest = Some(apps.digest);
        if let Some(id) = file.derived.keys().find(|id| file.keys.contains_key(*id)) {
            return Err(format!("the access file has a key with the id {id}; delete that key"));
        }
        self.quotas = file.quotas.clone();
        Ok(self)
    }

    /// Whether the node has an application's file.
    pub fn has_apps(&self) -> bool {
        !self.file.derived.is_empty()
    }

    /// Whether an app has queues, cron entries or topics with state.
    pub fn needs_database(&self) -> bool {
        self.file.derived.values().filter_map(|key| key.app.as_ref()).any(|app| {
            let has_state = app.quota.rules.as_ref().is_some_and(|rules| rules.have_state());
            has_state || !app.queues.is_empty() || !app.crons.is_empty()
        })
    }

    /// The app that this namespace belongs to.
    pub fn app_of(&self, namespace: &str) -> Option<&App> {
        self.quotas.app_of(namespace).map(|(app, _)| &**app)
    }

    /// The app whose id is in this key. The key may be invalid.
    pub fn app_named_by(&self, credential: &[u8]) -> Option<Arc<App>> {
        self.file.derived.get(key::id_of(credential.trim_ascii())?)?.app.clone()
    }

    /// The handler of the app that this namespace belongs to.
    pub fn app_handler(&self, namespace: &str) -> Option<Arc<Handler>> {
        let id = key_id(&self.app_of(namespace)?.name);
        self.file.derived.get(id.as_str())?.handler.clone()
    }

    /// The receiver of the calls for Rails' sockets.
    pub fn cable_handler(&self, namespace: &Namespace) -> Option<Handler> {
        let app = self.app_of(namespace.as_str())?;
        let tenant = Some(namespace).filter(|it| app.default_namespace.as_ref() != Some(it));
        Some(
            self.app_handler(namespace.as_str())?.for_sockets(tenant, app.turbo.as_ref()?.requests),
        )
    }

    /// Checks the signatures of Pusher's or Turbo's clients. `None` if no app has this public key.
    pub fn verifier(&self, scheme: SignatureScheme, key: &str) -> Option<Verifier> {
        self.file.signing_apps.iter().find_map(|app| app.verifier(scheme, key))
    }

    /// Whether the app of this namespace has `[app.pusher]`.
    pub fn has_pusher(&self, namespace: &Namespace) -> bool {
        self.app_of(namespace.as_str()).is_some_and(|app| app.pusher.is_some())
    }

    /// The receiver of Pusher's webhooks for this namespace.
    pub fn pusher_webhook(&self, namespace: &Namespace) -> Option<Handler> {
        self.file.signing_apps.iter().find_map(|app| app.webhook(namespace))
    }

    /// Whether any app receives reports of occupied topics.
    pub fn reports_occupancy(&self) -> bool {
        let mut apps = self.file.derived.values().filter_map(|key| key.app.as_ref());
        apps.any(|app| !app.occupancy.is_empty() || app.has_pusher_webhook())
    }

    /// The longest time for which the app of this namespace may issue a token.
    pub fn token_lifetime(&self, namespace: &Namespace) -> Option<Duration> {
        self.app_of(namespace.as_str()).map(|app| app.token_lifetime)
    }

    /// Whether an issuer of the access file may name this namespace. Its tokens have no limit.
    pub fn has_file_issuer(&self, namespace: &Namespace) -> bool {
        self.file.issuers.has_file_issuer(namespace.as_str())
    }

    /// The same on nodes with the same application's file. `None` without one.
    pub fn apps_digest(&self) -> Option<u64> {
        self.file.apps_digest
    }

    /// Whether any app has this page in its `own_origins`.
    pub fn has_own_origin(&self, origin: &str) -> bool {
        self.file.own_origins.iter().any(|own| own.includes(origin))
    }

    /// The `own_origins` of all apps.
    pub fn own_origins(&self) -> &[AllowedOrigin] {
        &self.file.own_origins
    }

    /// The origins that apps share.
    pub fn origins(&self) -> &[AllowedOrigin] {
        &self.file.origins
    }
}
