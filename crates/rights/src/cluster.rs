//! Keys and quotas that are stored in the cluster, in addition to those of the access file.
//!
//! The file takes precedence. Cluster keys are not copied to the policy. Each key is looked up when
//! a client uses it, so a hundred thousand keys cost nothing extra.

use std::sync::Arc;

use sha2::{Digest as _, Sha256};
use waxwing_base::name_map::NameMap;

use super::Quota;
use super::key::KeyHash;
use super::raw::RawRights;

/// Access to the keys that are stored in the cluster.
pub trait ClusterKeys: std::fmt::Debug + Send + Sync {
    fn key(&self, id: &str) -> Option<ClusterKey>;

    /// Version of the current entry.
    fn version(&self, id: &str) -> Option<KeyVersion>;

    /// Current quota of the namespace with exactly this name.
    fn quota(&self, namespace: &str) -> Option<Arc<Quota>>;

    /// Number of keys.
    fn len(&self) -> usize;

    fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

#[derive(Debug, Clone)]
pub struct ClusterKey {
    pub version: KeyVersion,
    pub namespace: Box<str>,
    /// Unix time in seconds.
    pub ends_s: Option<u64>,
    pub rights: RawRights,
}

/// Distinguishes an entry from earlier and later entries with the same id. Entries are replaced,
/// never modified.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct KeyVersion {
    pub hash: KeyHash,
    pub revision: u64,
}

/// Quotas by namespace or template. The longest template applies, and of equally long ones the
/// first by name.
pub type ClusterQuotas = NameMap<Arc<Quota>>;

/// Keys and quotas stored in the cluster, as the `Authenticator` sees them.
#[derive(Debug, Clone)]
pub struct ClusterAccess {
    pub keys: Arc<dyn ClusterKeys>,
    pub quotas: ClusterQuotas,
    /// Revision of the state that has these quotas.
    pub revision: u64,
    /// Rejects all of these keys, because the node can't check that they are still valid.
    pub closed: bool,
    /// Number of keys that are ignored because the file has a key with the same id.
    pub overridden: usize,
}

/// Why a node may lack topic rules of the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MissingRules {
    pub why: &'static str,
    /// What an operator can do.
    pub hint: &'static str,
    /// Whether the node is ready nevertheless, for the namespaces of its access file.
    pub allows_readiness: bool,
    /// Whether the node refuses users in all namespaces, because it may lack their removal.
    pub refuses_users: bool,
}

impl std::fmt::Debug for KeyVersion {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KeyVersion").field("revision", &self.revision).finish_non_exhaustive()
    }
}

impl KeyVersion {
    /// Identifies the entry in the grants that it gives.
    pub(super) fn digest(self) -> [u8; 32] {
        let mut hash = Sha256::new();
        hash.update(b"agreed");
        hash.update(self.hash.bytes());
        hash.update(self.revision.to_le_bytes());
        hash.finalize().into()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use parking_lot::Mutex;
    use waxwing_base::types::Namespace;

    use super::super::key::{KeyHash, RANDOM_LEN, generate};
    use super::super::raw::RawRights;
    use super::super::{AccessPolicy, Action, AuthError, Quota};
    use super::{ClusterAccess, ClusterKey, ClusterKeys, ClusterQuotas, KeyVersion};

    #[derive(Debug, Default)]
    struct KeyStore(Mutex<BTreeMap<String, ClusterKey>>);

    impl ClusterKeys for KeyStore {
        fn key(&self, id: &str) -> Option<ClusterKey> {
            self.0.lock().get(id).cloned()
        }

        fn version(&self, id: &str) -> Option<KeyVersion> {
            self.0.lock().get(id).map(|key| key.version)
        }

        fn quota(&self, _: &str) -> Option<Arc<Quota>> {
            None
        }

        fn len(&self) -> usize {
            self.0.lock().len()
        }
    }

    impl KeyStore {
        fn put(&self, id: &str, text: &str, revision: u64) {
            let all = || vec!["*".to_owned()];
            let version = KeyVersion { hash: KeyHash::of(text.as_bytes()), revision };
            let rights = RawRights { publish: all(), ..RawRights::default() };
            let key = ClusterKey { version, namespace: "acme".into(), ends_s: Some(100), rights };
            self.0.lock().insert(id.to_owned(), key);
        }
    }

    fn file(text: &str) -> AccessPolicy {
        AccessPolicy::parse(text, &|_, _| Err(String::new())).unwrap()
    }

    fn entry(id: &str, text: &str) -> String {
        let hash = KeyHash::of(text.as_bytes());
        format!("[[key]]\nid = \"{id}\"\nhash = \"{hash}\"\nsubscribe = [\"*\"]\n")
    }

    fn cluster(store: &Arc<KeyStore>) -> ClusterAccess {
        ClusterAccess {
            keys: store.clone(),
            quotas: ClusterQuotas::default(),
            revision: 1,
            closed: false,
            overridden: 0,
        }
    }

    #[test]
    fn file_keys_take_precedence_over_cluster_keys() {
        let [(file_id, file_text), (cluster_id, cluster_text), (shared_id, shared_text)] =
            [1, 2, 3].map(|random| generate(&[random; RANDOM_LEN]));
        let store = Arc::new(KeyStore::default());
        store.put(&cluster_id, &cluster_text, 1);
        // A cluster key with the same id and another secret is ignored.
        let shadow = format!("wx_{shared_id}_another");
        store.put(&shared_id, &shadow, 2);
        let entries = entry(&file_id, &file_text) + &entry(&shared_id, &shared_text);
        let access = file(&entries).with_cluster(cluster(&store));
        let authenticate = |shown: &str| access.authenticate(shown.as_bytes(), 50);
        assert!(authenticate(&file_text).unwrap().rules.allows(Action::Subscribe(b"t")));
        let grant = authenticate(&cluster_text).unwrap();
        assert!(
            grant.rules.allows(Action::Publish(b"t"))
                && !grant.rules.allows(Action::Subscribe(b"t"))
        );
        assert_eq!(grant.namespace.as_str(), "acme");
        assert_eq!(grant.principal.to_string(), format!("key {cluster_id}"));
        assert!(authenticate(&shared_text).is_ok());
        assert_eq!(authenticate(&shadow), Err(AuthError::Unknown));
        assert_eq!(access.count_overridden(&*store), 1);
        let late = access.authenticate(cluster_text.as_bytes(), 100);
        assert_eq!(late, Err(AuthError::Expired));
        assert_eq!(authenticate(&format!("{cluster_text}x")), Err(AuthError::Unknown));
        // A policy without cluster data knows the keys of the file only.
        assert_eq!(
            file(&entries).authenticate(cluster_text.as_bytes(), 50),
            Err(AuthError::Unknown)
        );
    }

    #[test]
    fn grant_holds_while_its_entry_is_unchanged() {
        let (id, text) = generate(&[1; RANDOM_LEN]);
        let store = Arc::new(KeyStore::default());
        store.put(&id, &text, 1);
        let access = AccessPolicy::default().with_cluster(cluster(&store));
        let grant = access.authenticate(text.as_bytes(), 0).unwrap();
        assert!(access.still_grants(&grant));
        // New clients are rejected. Existing grants stay valid.
        let closed =
            AccessPolicy::default().with_cluster(ClusterAccess { closed: true, ..cluster(&store) });
        assert_eq!(closed.authenticate(text.as_bytes(), 0), Err(AuthError::Unknown));
        assert!(closed.still_grants(&grant));
        store.put(&id, &text, 2);
        assert!(!access.still_grants(&grant), "a new entry revokes the grants of the old one");
        store.put(&id, &text, 1);
        assert!(access.still_grants(&grant));
        let overridden = file(&entry(&id, &text)).with_cluster(cluster(&store));
        assert!(!overridden.still_grants(&grant), "the key of the file takes precedence");
        let file_grant = file(&entry(&id, &text)).authenticate(text.as_bytes(), 0).unwrap();
        assert!(
            !access.still_grants(&file_grant),
            "the cluster does not confirm grants of the file"
        );
        store.0.lock().clear();
        assert!(!access.still_grants(&grant));
        assert!(!AccessPolicy::default().still_grants(&grant));
    }

    #[test]
    fn quota_names_precede_templates_and_file_precedes_cluster() {
        let quota = |sessions| Quota { sessions: Some(sessions), ..Quota::NONE }.into();
        let entry = |name: &str, sessions: u64| -> String {
            format!("[[namespace]]\nname = \"{name}\"\nsessions = {sessions}\n")
        };
        let file = file(&(entry("a", 1) + &entry("t-*", 2)));
        let quotas = [("*", 10), ("a", 11), ("b", 12), ("t-1", 13), ("t-*", 14), ("u-*", 15)];
        let quotas = quotas.map(|(name, sessions)| (name, quota(sessions)));
        let store = Arc::new(KeyStore::default());
        let of = |access: &AccessPolicy, name: &str| {
            let quota = access.quotas().of(&Namespace::parse(name).unwrap()).cloned();
            quota.and_then(|quota| quota.sessions)
        };
        let both = file.with_cluster(ClusterAccess {
            quotas: quotas.iter().cloned().collect(),
            ..cluster(&store)
        });
        for (name, sessions) in
            [("a", 1), ("b", 12), ("t-1", 13), ("t-2", 2), ("u-1", 15), ("other", 10)]
        {
            assert_eq!(of(&both, name), Some(sessions), "{name}");
        }
        // New cluster quotas replace earlier ones. Quotas of the file stay.
        let later = both.with_cluster(ClusterAccess {
            quotas: quotas[2..3].iter().cloned().collect(),
            ..cluster(&store)
        });
        for (name, sessions) in [("a", Some(1)), ("b", Some(12)), ("t-1", Some(2)), ("u-1", None)] {
            assert_eq!(of(&later, name), sessions, "{name}");
        }
    }
}
