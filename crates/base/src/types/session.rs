//! Identity of a client: a secret resume token and the public session id.

use std::fmt;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{Hex, Namespace, Topic};

/// Secret of 128 bits that resumes a session. The token is never logged and never sent to a peer.
#[derive(Clone, PartialEq, Eq)]
pub struct ResumeToken([u8; 16]);

impl ResumeToken {
    /// `bytes` must come from a cryptographic random number generator or from a client.
    pub const fn new(bytes: [u8; 16]) -> Self {
        Self(bytes)
    }

    pub const fn as_bytes(&self) -> &[u8; 16] {
        &self.0
    }

    /// The public id of the session. Every node computes the same id, so any node can verify a
    /// resume. The id does not reveal the token.
    pub fn session_id(&self, namespace: &Namespace) -> SessionId {
        let mut hash = Sha256::new();
        hash.update((namespace.as_str().len() as u64).to_le_bytes());
        hash.update(namespace.as_str());
        hash.update(self.0);
        let mut id = [0; 16];
        id.copy_from_slice(&hash.finalize()[..16]);
        SessionId(id)
    }
}

impl fmt::Debug for ResumeToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ResumeToken(secret)")
    }
}

/// Bytes that may be a resume token and are not validated yet. `Debug` hides them.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct TokenBytes(pub Bytes);

impl fmt::Debug for TokenBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TokenBytes({} bytes)", self.0.len())
    }
}

/// Public id of a session, displayed as 32 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SessionId(pub [u8; 16]);

impl SessionId {
    /// Session id for a presence that is written without a session. Every node computes the same
    /// id. No session with a token has this id.
    pub fn of_writer(topic: &Topic, key: &str, id: &str) -> Self {
        let mut hash = Sha256::new();
        let namespace = topic.namespace().as_str().as_bytes();
        for part in [b"writer".as_slice(), namespace, topic.name(), key.as_bytes(), id.as_bytes()] {
            hash.update((part.len() as u64).to_le_bytes());
            hash.update(part);
        }
        let mut bytes = [0; 16];
        bytes.copy_from_slice(&hash.finalize()[..16]);
        Self(bytes)
    }

    pub fn text(self) -> Hex {
        Hex::of(self.0)
    }

    pub fn parse(text: &str) -> Option<Self> {
        if text.len() != 32 || !text.is_ascii() {
            return None;
        }
        let mut id = [0; 16];
        for (byte, digits) in id.iter_mut().zip(text.as_bytes().chunks(2)) {
            *byte = u8::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()?;
        }
        Some(Self(id))
    }
}

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text())
    }
}

impl fmt::Debug for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
