//! Access policy of a node: keys with their rights, quotas of namespaces, and issuers of tokens.
//! `file` parses the access file, `derived` adds apps, and this module authenticates clients.

mod changes;
mod claimed;
mod derived;
mod file;

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use waxwing_base::origin::AllowedOrigin;
use waxwing_base::types::Namespace;

pub use super::auth_error::AuthError;
use super::cluster::{ClusterAccess, ClusterKey, ClusterKeys, ClusterQuotas};
use super::issuers::Issuers;
use super::jwks::PublishedKeys;
use super::key::{self, KeyHash};
use super::quota::{Quota, Quotas};
use super::rules::{Action, Right, Rules};
use super::signatures::SigningApp;
use super::token::{ReadFile, TOKEN_LEN_MAX};
pub use claimed::Claimed;
use derived::DerivedKey;
pub use file::{InvalidValue, KeyRow};
use file::{ParsedFile, read};

/// Keys, quotas and token issuers that a node accepts.
#[derive(Default)]
pub struct AccessPolicy {
    /// Contents of the access file and the application's file.
    file: Arc<FilePolicy>,
    /// Quotas of the file, combined with those stored in the cluster.
    quotas: Quotas,
    /// Keys and quotas stored in the cluster. `None` if there are none, or if this node doesn't use
    /// them.
    cluster: Option<ClusterAccess>,
    /// Keys that login services publish.
    published: Arc<PublishedKeys>,
}

#[derive(Clone, Default)]
struct FilePolicy {
    keys: HashMap<Box<str>, KeyEntry>,
    derived: HashMap<Box<str>, DerivedKey>,
    origins: Vec<AllowedOrigin>,
    own_origins: Vec<AllowedOrigin>,
    apps_digest: Option<u64>,
    signing_apps: Vec<Arc<SigningApp>>,
    quotas: Quotas,
    issuers: Issuers,
    typos: Vec<String>,
}

#[derive(Clone)]
struct KeyEntry {
    hash: KeyHash,
    grant: Arc<Grant>,
}

/// Rights of an authenticated client, and when they end.
#[derive(PartialEq, Eq)]
pub struct Grant {
    pub principal: Principal,
    pub namespace: Namespace,
    pub rules: Rules,
    /// Unix time in seconds.
    pub ends_s: Option<u64>,
    /// When the token was issued, in Unix time in seconds. `None` for a key, and for a token
    /// without this time.
    pub issued_s: Option<u64>,
    /// The user's data in the token, such as a name and a picture, as JSON. Keys have none.
    pub info: Option<Box<str>>,
    /// Whether the issuer may grant the parts of live pages.
    pub grants_parts: bool,
    /// The claim `live` of the token, as JSON. `None` unless the issuer may grant parts.
    pub live: Option<Arc<str>>,
    /// The further tokens of a live page. They add no rights. The grant ends with any of them.
    pub others: Vec<Arc<Grant>>,
    /// Digest of the entry that granted the rights.
    pub(super) by: [u8; 32],
}

impl std::fmt::Debug for Grant {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // `by` is left out, because it is a hash of secret data.
        f.debug_struct("Grant")
            .field("principal", &self.principal)
            .field("namespace", &self.namespace)
            .field("ends_s", &self.ends_s)
            .finish_non_exhaustive()
    }
}

impl Grant {
    /// A grant for the same client, with all rights to topics.
    #[must_use]
    pub fn for_backend(&self) -> Self {
        Self {
            principal: self.principal.clone(),
            namespace: self.namespace.clone(),
            rules: Rules::all_topics(),
            info: self.info.clone(),
            live: self.live.clone(),
            others: Vec::new(),
            ..*self
        }
    }

    /// The same rights, until this grant or one of the others ends.
    #[must_use]
    pub fn with_others(&self, others: Vec<Arc<Self>>) -> Self {
        let ends_s = others.iter().filter_map(|other| other.ends_s).chain(self.ends_s).min();
        Self { rules: self.rules.clone(), ends_s, others, ..self.for_backend() }
    }

    /// What an admin key grants in a namespace that is not its own: no right to topics or leases.
    /// `None` for other keys.
    fn as_admin_of(&self, namespace: &Namespace) -> Option<Self> {
        self.rules.allows(Action::Admin).then(|| {
            let mut rules = Rules::default();
            rules.allow(Right::Admin, b"*");
            Self { namespace: namespace.clone(), rules, ..self.for_backend() }
        })
    }

    /// What a key grants. `by` is the digest of its entry.
    pub(crate) fn of_key(
        id: &str,
        namespace: Namespace,
        rules: Rules,
        ends_s: Option<u64>,
        by: [u8; 32],
    ) -> Self {
        let (principal, issued_s, info) = (Principal::Key(id.into()), None, None);
        Self {
            principal,
            namespace,
            rules,
            ends_s,
            issued_s,
            info,
            grants_parts: false,
            live: None,
            others: Vec::new(),
            by,
        }
    }
}

/// Authenticated identity, without secrets.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Principal {
    /// Id of the key.
    Key(Box<str>),
    /// Subject of the token, with the issuer and the id of the key that signed it.
    Token { issuer: Box<str>, kid: Box<str>, subject: Box<str> },
}

impl std::fmt::Display for Principal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Key(id) => write!(f, "key {id}"),
            Self::Token { issuer, kid, subject } => {
                write!(f, "token of {subject} by {issuer} {kid}")
            }
        }
    }
}

impl std::fmt::Debug for AccessPolicy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AccessPolicy").field("keys", &self.keys()).finish_non_exhaustive()
    }
}

impl AccessPolicy {
    /// `files` reads the files that issuers refer to.
    #[inline] // See `file::read`.
    pub fn parse(text: &str, files: ReadFile<'_>) -> Result<Self, Vec<InvalidValue>> {
        let ParsedFile { keys, quotas, issuers, typos } = read(text, Some(files))?;
        let mut file =
            FilePolicy { quotas: quotas.clone(), issuers, typos, ..FilePolicy::default() };
        for (row, hash, rules) in keys {
            let KeyRow { id, namespace, ends_s, .. } = row;
            let namespace = Namespace::parse(&namespace).unwrap_or_default();
            let grant = Grant::of_key(&id, namespace, rules, ends_s, hash.bytes());
            file.keys.insert(id.into(), KeyEntry { hash, grant: Arc::new(grant) });
        }
        Ok(Self { file: Arc::new(file), quotas, ..Self::default() })
    }

    /// The policy of the file, combined with `cluster` instead of earlier cluster data. The work
    /// depends on the number of quotas that differ from those data.
    #[must_use]
    pub fn with_cluster(&self, cluster: ClusterAccess) -> Self {
        let none = ClusterQuotas::default();
        let former = self.cluster.as_ref().map_or(&none, |former| &former.quotas);
        let quotas = self.quotas.with_cluster(&self.file.quotas, former, &cluster.quotas);
        let (file, published) = (self.file.clone(), self.published.clone());
        Self { file, quotas, cluster: Some(cluster), published }
    }

    /// The same policy with these keys of login services.
    #[must_use]
    pub fn with_published(self, published: Arc<PublishedKeys>) -> Self {
        Self { published, ..self }
    }

    /// The addresses at which login services publish their keys.
    pub fn key_addresses(&self) -> impl Iterator<Item = &str> {
        self.file.issuers.key_addresses()
    }

    pub fn published(&self) -> &Arc<PublishedKeys> {
        &self.published
    }

    /// A sentence for each unusable key in the files that issuers name as `jwks_file`.
    pub fn left_out_keys(&self) -> BTreeSet<String> {
        self.file.issuers.left_out_keys()
    }

    /// Describes the entries of the files that are valid, but are probably mistakes.
    pub fn warnings(&self) -> Vec<String> {
        [self.file.typos.clone(), self.quotas.warnings()].concat()
    }

    /// Notes on a token for the operator. They contain values of the access file.
    pub fn notes_on(&self, token: &[u8]) -> Vec<String> {
        self.file.issuers.notes(token, &self.published)
    }

    /// Keys of the file in their order, for display.
    #[inline] // See `file::read`.
    pub fn rows(text: &str) -> Result<Vec<KeyRow>, Vec<InvalidValue>> {
        Ok(read(text, None)?.keys.into_iter().map(|(row, ..)| row).collect())
    }

    pub fn quotas(&self) -> &Quotas {
        &self.quotas
    }

    /// The quota of a namespace that gets its first client. A key may be newer than this policy, and
    /// so may the namespace that it belongs to. So the cluster's current quota counts.
    pub fn first_quota(&self, namespace: &Namespace) -> Option<Arc<Quota>> {
        let current = || {
            let quota = self.cluster.as_ref()?.keys.quota(namespace.as_str())?;
            Some(self.quotas.with_app_rules(namespace.as_str(), &quota))
        };
        let known = self.quotas.exact(namespace).cloned();
        known.or_else(current).or_else(|| self.quotas.of(namespace).cloned())
    }

    /// Number of keys in the access file, of apps, and for the admin.
    pub fn keys(&self) -> usize {
        self.file.keys.len() + self.file.derived.len()
    }

    /// Number of keys stored in the cluster.
    pub fn cluster_keys(&self) -> usize {
        self.cluster.as_ref().map_or(0, |cluster| cluster.keys.len())
    }

    /// Whether this node rejects keys stored in the cluster, because it can't check that they are
    /// still valid.
    pub fn rejects_cluster_keys(&self) -> bool {
        self.cluster.as_ref().is_some_and(|cluster| cluster.closed)
    }

    /// Whether the file has a key with this id.
    pub fn has_file_key(&self, id: &str) -> bool {
        self.file.keys.contains_key(id) || self.file.derived.contains_key(id)
    }

    /// Whether the node ignores the cluster's namespace or template of this name, because the file
    /// has an entry for it.
    pub fn overrides_namespace(&self, name: &str) -> bool {
        self.file.quotas.override_entry(name)
    }

    /// Whether the file has entries for namespaces, and none of them is a template. The cluster has
    /// no rules for the keys of such a file.
    pub fn lists_namespaces_by_name(&self) -> bool {
        self.file.quotas.has_only_names()
    }

    /// Whether the node applies topic rules that are stored in the cluster.
    pub fn has_cluster_rules(&self) -> bool {
        let mut quotas = self.cluster.iter().flat_map(|cluster| cluster.quotas.iter());
        let is_ignored = |name: &str| self.overrides_namespace(name) || self.app_of(name).is_some();
        quotas.any(|(name, quota)| quota.rules.is_some() && !is_ignored(name))
    }

    /// Whether the cluster may have the key or the namespace that `authenticate` has missed.
    pub fn may_be_in_cluster(&self, credential: &[u8], why: &AuthError) -> bool {
        let credential = credential.trim_ascii();
        match why {
            AuthError::Unknown => key::id_of(credential).is_some_and(|id| !self.has_file_key(id)),
            AuthError::BadClaim { claim, .. } => &**claim == "namespace",
            _ => false,
        }
    }

    /// Number of cluster keys that are ignored because the file has a key with the same id. Visits
    /// all keys of the file.
    pub fn count_overridden(&self, keys: &dyn ClusterKeys) -> usize {
        if keys.is_empty() {
            return 0;
        }
        self.file.keys.keys().filter(|id| keys.version(id).is_some()).count()
    }

    pub fn overridden(&self) -> usize {
        self.cluster.as_ref().map_or(0, |cluster| cluster.overridden)
    }

    /// Whether the file has neither keys nor issuers.
    pub fn is_empty(&self) -> bool {
        self.keys() == 0 && self.issuers() == 0
    }

    pub fn issuers(&self) -> usize {
        self.file.issuers.len()
    }

    /// Checks a key or token and returns the rights that it grants.
    pub fn authenticate(&self, credential: &[u8], now_s: u64) -> Result<Arc<Grant>, AuthError> {
        self.authenticate_in(credential, None, now_s)
    }

    /// Like `authenticate`, for a request that may name a namespace. Only derived keys and admin
    /// keys follow it. Other keys and tokens have their own.
    pub fn authenticate_in(
        &self,
        credential: &[u8],
        requested: Option<&Namespace>,
        now_s: u64,
    ) -> Result<Arc<Grant>, AuthError> {
        // Files and the output of commands end with a line break.
        let credential = credential.trim_ascii();
        // Tokens contain dots and keys don't.
        if credential.len() > TOKEN_LEN_MAX || credential.contains(&b'.') {
            let Self { file, quotas, published, .. } = self;
            return file.issuers.authenticate(credential, published, quotas, now_s);
        }
        let id = key::id_of(credential).ok_or(AuthError::Malformed)?;
        if let Some(key) = self.file.derived.get(id) {
            return key.authenticate(id, credential, requested);
        }
        let grant = match self.file.keys.get(id) {
            Some(entry) if entry.hash.matches(credential) => entry.grant.clone(),
            Some(_) => return Err(AuthError::Unknown),
            None => self.authenticate_cluster_key(id, credential)?,
        };
        if grant.ends_s.is_some_and(|ends| ends <= now_s) {
            return Err(AuthError::Expired);
        }
        let other = requested.filter(|requested| **requested != grant.namespace);
        Ok(other.and_then(|other| grant.as_admin_of(other)).map_or(grant, Arc::new))
    }

    fn authenticate_cluster_key(
        &self,
        id: &str,
        credential: &[u8],
    ) -> Result<Arc<Grant>, AuthError> {
        let cluster = self.cluster.as_ref().filter(|cluster| !cluster.closed);
        let entry = cluster.and_then(|cluster| cluster.keys.key(id));
        let entry = entry.filter(|entry| entry.version.hash.matches(credential));
        let ClusterKey { version, namespace, ends_s, rights } = entry.ok_or(AuthError::Unknown)?;
        // Entries are validated before they are stored, but a newer member may store rights that
        // this version doesn't know.
        let rules = rights.rules().map_err(|_| AuthError::Unknown)?;
        let namespace = Namespace::parse(&namespace).map_err(|_| AuthError::Unknown)?;
        Ok(Arc::new(Grant::of_key(id, namespace, rules, ends_s, version.digest())))
    }

    /// Revision of the cluster's state that this policy has. `None` without cluster data.
    pub fn cluster_revision(&self) -> Option<u64> {
        self.cluster.as_ref().map(|cluster| cluster.revision)
    }

    /// Whether the entry that gave this grant still exists unchanged.
    pub fn still_grants(&self, grant: &Grant) -> bool {
        if self.file.signing_apps.iter().any(|app| app.still_grants(grant)) {
            return true;
        }
        match &grant.principal {
            Principal::Key(id) => match (self.file.keys.get(id), self.file.derived.get(id)) {
                (Some(KeyEntry { grant: own, .. }), _) => {
                    std::ptr::eq(&**own, grant)
                        || **own == *grant
                        || own.as_admin_of(&grant.namespace).is_some_and(|it| it == *grant)
                }
                (None, Some(key)) => key.still_grants(grant),
                (None, None) => {
                    let version =
                        self.cluster.as_ref().and_then(|cluster| cluster.keys.version(id));
                    version.is_some_and(|version| version.digest() == grant.by)
                }
            },
            Principal::Token { issuer, kid, .. } => {
                self.file.issuers.still_grants(issuer, kid, grant, &self.published)
                    && (self.quotas.is_empty() || self.quotas.of(&grant.namespace).is_some())
            }
        }
    }
}

#[cfg(test)]
mod tests;
