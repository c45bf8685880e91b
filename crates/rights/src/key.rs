//! Keys of clients, and the hashes that nodes store.
//!
//! A key has the format `wx_ID_SECRET`. The id is public and identifies the entry. The secret has
//! 256 random bits, so one round of SHA-256 protects it as well as a slow hash does. Authentication
//! therefore stays fast.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq as _;

const PREFIX: &str = "wx_";
const ID_LEN: usize = 10;
/// Lower-case letters and digits that can't be confused with each other.
const ALPHABET: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";

/// Number of random bytes that `generate` needs.
pub const RANDOM_LEN: usize = ID_LEN + 32;

/// Length of the longest key, in bytes. A longer credential can't be a key.
pub const KEY_LEN_MAX: usize = 128;

const HASH_PREFIX: &str = "sha256:";

/// Hash of a key, which doesn't reveal the key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct KeyHash([u8; 32]);

impl KeyHash {
    pub fn of(text: &[u8]) -> Self {
        Self(Sha256::digest(text).into())
    }

    /// Bytes for storage. Clients can't authenticate with them.
    pub const fn bytes(self) -> [u8; 32] {
        self.0
    }

    /// Restores a stored hash.
    pub const fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// Parses a hash in the format of the access file.
    pub fn parse(text: &str) -> Option<Self> {
        let digits = text.strip_prefix(HASH_PREFIX)?;
        if digits.len() != 64 || !digits.is_ascii() {
            return None;
        }
        let mut hash = [0; 32];
        for (byte, digits) in hash.iter_mut().zip(digits.as_bytes().chunks(2)) {
            *byte = u8::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()?;
        }
        Some(Self(hash))
    }

    /// Compares in constant time.
    pub fn matches(&self, text: &[u8]) -> bool {
        Self::of(text).0.ct_eq(&self.0).into()
    }
}

impl std::fmt::Display for KeyHash {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(HASH_PREFIX)?;
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl std::fmt::Debug for KeyHash {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("KeyHash(..)")
    }
}

/// Creates a key and returns its id and its text. `random` must come from a cryptographic random
/// number generator.
pub fn generate(random: &[u8; RANDOM_LEN]) -> (String, String) {
    let (of_id, of_secret) = random.split_at(ID_LEN);
    let id: String =
        of_id.iter().map(|byte| char::from(ALPHABET[usize::from(byte % 32)])).collect();
    let text = format!("{PREFIX}{id}_{}", URL_SAFE_NO_PAD.encode(of_secret));
    (id, text)
}

/// The id, if the text has the format of a key.
pub fn id_of(text: &[u8]) -> Option<&str> {
    if text.len() > KEY_LEN_MAX {
        return None;
    }
    let rest = std::str::from_utf8(text).ok()?.strip_prefix(PREFIX)?;
    let id = &rest[..rest.bytes().position(|byte| byte == b'_')?];
    is_id(id).then_some(id)
}

pub fn is_id(text: &str) -> bool {
    (1..=32).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}

#[cfg(test)]
mod tests {
    use super::{KeyHash, RANDOM_LEN, generate, id_of};

    #[test]
    fn key_matches_only_its_own_hash() {
        let hash = KeyHash::of(b"wx_a_secret");
        let mut similar = hash.bytes();
        similar[31] ^= 1;
        for (hash, text, expected) in [
            (hash, &b"wx_a_secret"[..], true),
            (hash, b"wx_a_secreT", false),
            (hash, b"wx_a_secret\0", false),
            (hash, b"wx_a_secre", false),
            (hash, &[b'a'; 300], false),
            (KeyHash::from_bytes(similar), b"wx_a_secret", false),
        ] {
            assert_eq!(hash.matches(text), expected, "{text:?}");
        }
    }

    #[test]
    fn key_has_id_and_matches_its_hash() {
        let (id, text) = generate(&[7; RANDOM_LEN]);
        assert_eq!(id_of(text.as_bytes()), Some(&*id));
        assert!(text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte)));
        let hash = KeyHash::of(text.as_bytes());
        assert_eq!(KeyHash::parse(&hash.to_string()), Some(hash));
        assert!(hash.matches(text.as_bytes()) && !hash.matches(b"wx_x_y"));
        let mut other = [7; RANDOM_LEN];
        other[RANDOM_LEN - 1] = 8;
        assert!(!hash.matches(generate(&other).1.as_bytes()));
        for wrong in ["", "wx_", "wx_a", "wx__x", "wx_a b_c", "xw_a_b", "eyJ.x.y"] {
            assert_eq!(id_of(wrong.as_bytes()), None, "{wrong}");
        }
        assert_eq!(id_of(&[b'a'; 8 << 10]), None);
        for wrong in ["", "sha256:", "sha256:zz", "md5:00", &"sha256:é".repeat(8)] {
            assert_eq!(KeyHash::parse(wrong), None, "{wrong}");
        }
        assert!(!format!("{hash:?}").contains(&hash.to_string()[7..]));
    }
}
