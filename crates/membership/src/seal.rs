//! Seals and opens datagrams: `version | key id | nonce | XChaCha20-Poly1305`. Callers provide the
//! nonces.
//!
//! Invariant: the content of a datagram is not used before its seal was verified. The checks before
//! that (length, version, key id) need no cryptography.

mod cipher;

use hkdf::Hkdf;
use sha2::Sha256;
use waxwing_config::Secret;

use cipher::Cipher;
pub(super) use cipher::NONCE_LEN;

use waxwing_base::types::ClusterName;

use super::rejected::Rejected;

/// Limit for the length of a datagram, so that usual networks do not fragment it.
pub(super) const DATAGRAM_MAX: usize = 1_200;
const VERSION: u8 = 1;
const KEY_ID_LEN: usize = 4;
const TAG_LEN: usize = 16;
const PREFIX_LEN: usize = 1 + KEY_ID_LEN + NONCE_LEN;
/// Bytes that sealing adds.
pub(super) const OVERHEAD: usize = PREFIX_LEN + TAG_LEN;

/// The first key seals, and every key opens. To change a secret, first add the new one behind the
/// old one on every node. Then move it to the front on every node. Finally remove the old one.
pub(super) struct Keyring {
    keys: Vec<SealKey>,
    /// Version and cluster name. A datagram of another cluster does not open, even with the same
    /// secret.
    associated: Vec<u8>,
}

struct SealKey {
    id: [u8; KEY_ID_LEN],
    cipher: Cipher,
}

/// A datagram with a valid outer format.
pub(super) struct Sealed<'a> {
    id: [u8; KEY_ID_LEN],
    nonce: [u8; NONCE_LEN],
    content: &'a [u8],
}

impl Keyring {
    /// Without secrets, the key is derived from the cluster's name. This separates clusters on one
    /// host but authenticates no node.
    pub(super) fn new(cluster: &ClusterName, secrets: &[Secret]) -> Self {
        let mut associated = vec![VERSION];
        associated.extend_from_slice(cluster.as_str().as_bytes());
        let keys = if secrets.is_empty() {
            vec![SealKey::derive(b"waxwing gossip, no secret", cluster.as_str().as_bytes())]
        } else {
            secrets
                .iter()
                .map(|secret| SealKey::derive(b"waxwing gossip", secret.expose()))
                .collect()
        };
        Self { keys, associated }
    }

    /// `nonce` must be random. At 24 bytes, random nonces do not repeat.
    pub(super) fn seal(&self, nonce: [u8; NONCE_LEN], plain: &[u8]) -> Option<Vec<u8>> {
        let key = self.keys.first()?;
        let content = key.cipher.seal(nonce, plain, &self.associated)?;
        let mut datagram = Vec::with_capacity(PREFIX_LEN + content.len());
        datagram.push(VERSION);
        datagram.extend_from_slice(&key.id);
        datagram.extend_from_slice(&nonce);
        datagram.extend_from_slice(&content);
        Some(datagram)
    }

    /// Checks the outer format, without cryptography.
    pub(super) fn inspect<'a>(&self, datagram: &'a [u8]) -> Result<Sealed<'a>, Rejected> {
        if datagram.len() <= OVERHEAD || datagram.len() > DATAGRAM_MAX {
            return Err(Rejected::Length);
        }
        let (version, rest) = datagram.split_first().ok_or(Rejected::Length)?;
        if *version != VERSION {
            return Err(Rejected::Version);
        }
        let (id, rest) = rest.split_first_chunk().ok_or(Rejected::Length)?;
        let (nonce, content) = rest.split_first_chunk().ok_or(Rejected::Length)?;
        if !self.keys.iter().any(|key| key.id == *id) {
            return Err(Rejected::Key);
        }
        Ok(Sealed { id: *id, nonce: *nonce, content })
    }

    pub(super) fn open(&self, sealed: &Sealed<'_>) -> Result<Vec<u8>, Rejected> {
        self.keys
            .iter()
            .filter(|key| key.id == sealed.id)
            .find_map(|key| key.cipher.open(sealed.nonce, sealed.content, &self.associated))
            .ok_or(Rejected::Seal)
    }
}

impl SealKey {
    fn derive(salt: &[u8], secret: &[u8]) -> Self {
        let hkdf = Hkdf::<Sha256>::new(Some(salt), secret);
        let mut key = [0; 32];
        let mut id = [0; KEY_ID_LEN];
        // Expanding fails only for more than 255 blocks.
        let _ = hkdf.expand(b"seal v1", &mut key);
        let _ = hkdf.expand(b"key id v1", &mut id);
        Self { id, cipher: Cipher::new(key) }
    }
}

impl std::fmt::Debug for Keyring {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Keyring").field("keys", &self.keys.len()).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
