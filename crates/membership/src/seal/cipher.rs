//! The cipher of gossip datagrams: XChaCha20-Poly1305.

use std::fmt;

use chacha20poly1305::aead::{Aead, KeyInit, Payload};
use chacha20poly1305::{Key, XChaCha20Poly1305, XNonce};

pub(crate) const NONCE_LEN: usize = 24;

pub(crate) struct Cipher(XChaCha20Poly1305);

impl Cipher {
    pub(crate) fn new(key: [u8; 32]) -> Self {
        Self(XChaCha20Poly1305::new(&Key::from(key)))
    }

    /// Encrypts `plain`, and authenticates it together with `associated`. The nonce must be random.
    pub(crate) fn seal(
        &self,
        nonce: [u8; NONCE_LEN],
        plain: &[u8],
        associated: &[u8],
    ) -> Option<Vec<u8>> {
        self.0.encrypt(&XNonce::from(nonce), Payload { msg: plain, aad: associated }).ok()
    }

    /// Returns `None` if the key, the nonce, the content or `associated` differs.
    pub(crate) fn open(
        &self,
        nonce: [u8; NONCE_LEN],
        sealed: &[u8],
        associated: &[u8],
    ) -> Option<Vec<u8>> {
        self.0.decrypt(&XNonce::from(nonce), Payload { msg: sealed, aad: associated }).ok()
    }
}

impl fmt::Debug for Cipher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cipher").finish_non_exhaustive()
    }
}
