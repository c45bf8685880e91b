//! Encrypts the state of parts with AES-256-GCM. A ciphertext is the base64url of a salt, the
//! encrypted bytes and their tag.
//!
//! Invariant: each ciphertext has an AES key of its own, the HMAC of its random salt. So the nonce
//! is constant, and one secret can encrypt any number of states.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac;

/// Begins an encrypted seal, and an encrypted state in a token.
pub(crate) const FORMAT: &str = "2.";
const SALT_LEN: usize = 16;

/// Only the same key and `context` decrypt the result.
pub(crate) fn encrypt(key: &hmac::Key, context: &[u8], plain: &[u8]) -> String {
    let salt: [u8; SALT_LEN] = random();
    let mut bytes = [&salt, plain].concat();
    let tag = aes_key(key, &salt)
        .seal_in_place_separate_tag(nonce(), Aad::from(context), &mut bytes[SALT_LEN..])
        .expect("a state is shorter than the limit of AES-GCM");
    bytes.extend_from_slice(tag.as_ref());
    URL_SAFE_NO_PAD.encode(bytes)
}

pub(crate) fn decrypt(key: &hmac::Key, context: &[u8], text: &str) -> Option<Vec<u8>> {
    let mut bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
    let (salt, encrypted) = bytes.split_at_mut_checked(SALT_LEN)?;
    let plain = aes_key(key, salt).open_in_place(nonce(), Aad::from(context), encrypted).ok()?;
    Some(plain.to_vec())
}

pub(crate) fn random<const LEN: usize>() -> [u8; LEN] {
    let mut bytes = [0; LEN];
    getrandom::fill(&mut bytes).expect("the operating system provides random numbers");
    bytes
}

fn aes_key(key: &hmac::Key, salt: &[u8]) -> LessSafeKey {
    let key = UnboundKey::new(&AES_256_GCM, hmac::sign(key, salt).as_ref());
    LessSafeKey::new(key.expect("an HMAC-SHA256 has the length of the key"))
}

fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}
