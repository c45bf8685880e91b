//! The scripts that clients have loaded.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use waxwing_base::types::Namespace;

use super::Script;

/// The cache is emptied when it is full. As after a restart, `EVALSHA` then fails with `NOSCRIPT`,
/// and clients send the script again.
const SCRIPTS_MAX: usize = 10_000;

/// Scripts by namespace and SHA-1 in hexadecimal digits.
#[derive(Debug, Default)]
pub(crate) struct ScriptCache(Mutex<BTreeMap<(Namespace, String), Script>>);

impl ScriptCache {
    /// Returns the SHA-1 of the source.
    pub(crate) fn add(&self, namespace: &Namespace, source: &[u8], script: Script) -> String {
        let hash = digest(&SHA1_FOR_LEGACY_USE_ONLY, source);
        let sha: String = hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        let mut scripts = self.0.lock();
        if scripts.len() >= SCRIPTS_MAX {
            scripts.clear();
        }
        scripts.insert((namespace.clone(), sha.clone()), script);
        sha
    }

    pub(crate) fn find(&self, namespace: &Namespace, sha: &[u8]) -> Option<Script> {
        let sha = std::str::from_utf8(sha).ok()?.to_ascii_lowercase();
        self.0.lock().get(&(namespace.clone(), sha)).copied()
    }

    /// Removes the scripts of a namespace.
    pub(crate) fn flush(&self, namespace: &Namespace) {
        self.0.lock().retain(|(of, _), _| of != namespace);
    }
}
