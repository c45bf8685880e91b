//! Signs tokens with ring, which TLS needs anyway, and reads the keys for it.

use jsonwebtoken::crypto::{CryptoProvider, JwtSigner, JwtVerifier, KeyUtils};
use jsonwebtoken::errors::{Error, ErrorKind};
use jsonwebtoken::signature::{self, Signer};
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey};
use ring::hmac;
use ring::signature::Ed25519KeyPair;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{PrivatePkcs8KeyDer, SubjectPublicKeyInfoDer};

static PROVIDER: CryptoProvider = CryptoProvider {
    signer_factory: signer,
    verifier_factory: verifier,
    key_utils: KeyUtils::new_unimplemented(),
};

/// Installs the provider for this process. Further calls have no effect.
pub(super) fn install() {
    let _ = PROVIDER.install_default();
}

struct Hs256(hmac::Key);

struct EdSigner(Ed25519KeyPair);

fn signer(algorithm: &Algorithm, key: &EncodingKey) -> Result<Box<dyn JwtSigner>, Error> {
    match algorithm {
        Algorithm::HS256 => Ok(Box::new(Hs256(hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes())))),
        Algorithm::EdDSA => Ed25519KeyPair::from_pkcs8_maybe_unchecked(key.as_bytes())
            .map(|pair| Box::new(EdSigner(pair)) as Box<dyn JwtSigner>)
            .map_err(|_| ErrorKind::InvalidKeyFormat.into()),
        _ => Err(ErrorKind::UnsupportedAlgorithm.into()),
    }
}

/// `issuers` verifies tokens itself.
fn verifier(_: &Algorithm, _: &DecodingKey) -> Result<Box<dyn JwtVerifier>, Error> {
    Err(ErrorKind::UnsupportedAlgorithm.into())
}

impl Signer<Vec<u8>> for Hs256 {
    fn try_sign(&self, message: &[u8]) -> Result<Vec<u8>, signature::Error> {
        Ok(hmac::sign(&self.0, message).as_ref().to_vec())
    }
}

impl JwtSigner for Hs256 {
    fn algorithm(&self) -> Algorithm {
        Algorithm::HS256
    }
}

impl Signer<Vec<u8>> for EdSigner {
    fn try_sign(&self, message: &[u8]) -> Result<Vec<u8>, signature::Error> {
        Ok(self.0.sign(message).as_ref().to_vec())
    }
}

impl JwtSigner for EdSigner {
    fn algorithm(&self) -> Algorithm {
        Algorithm::EdDSA
    }
}

/// Reads a shared secret from a text with one line.
pub(super) fn secret(text: &str, len_min: usize) -> Result<Vec<u8>, String> {
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    match (lines.next(), lines.next()) {
        (Some(line), None) if line.len() >= len_min => Ok(line.into()),
        (Some(line), None) => Err(format!(
            "has a secret of {} characters; it must have at least {len_min}; create one with: head -c 32 /dev/urandom | base64",
            line.chars().count()
        )),
        (None, _) => Err("contains no secret".to_owned()),
        (Some(_), Some(_)) => Err("contains more than one line".to_owned()),
    }
}

/// Start of the encoding of every Ed25519 public key. The 32 bytes of the key follow.
const ED25519_SPKI: [u8; 12] =
    [0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00];

/// Reads a public key in PEM format, as written by `openssl pkey -pubout`. Returns its 32 bytes.
pub(super) fn ed25519_public(pem: &str) -> Result<Vec<u8>, String> {
    let der = SubjectPublicKeyInfoDer::from_pem_slice(pem.as_bytes())
        .map_err(|_| "contains no public key in PEM format".to_owned())?;
    let key = der.strip_prefix(&ED25519_SPKI).filter(|key| key.len() == 32);
    key.map(<[u8]>::to_vec)
        .ok_or_else(|| "contains a key of another type; create an Ed25519 key".to_owned())
}

/// Reads a private key in PEM format (PKCS#8), as written by `openssl genpkey -algorithm ed25519`.
pub(super) fn ed25519_private(pem: &str) -> Result<Vec<u8>, String> {
    let der = PrivatePkcs8KeyDer::from_pem_slice(pem.as_bytes())
        .map_err(|_| "contains no private key in PEM format (PKCS#8)".to_owned())?;
    let der = der.secret_pkcs8_der();
    Ed25519KeyPair::from_pkcs8_maybe_unchecked(der)
        .map_err(|_| "contains a key of another type; create an Ed25519 key".to_owned())?;
    Ok(der.to_vec())
}
