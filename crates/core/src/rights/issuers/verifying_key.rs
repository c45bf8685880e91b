//! The key of one token, which decides the algorithm of its signature.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::Algorithm;
use ring::hmac;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::bad;
use crate::rights::access::AuthError;
use crate::rights::jwks::PublicKey;

/// The members of a token's header that a node uses. A key in the header is never trusted.
#[derive(Deserialize)]
pub(super) struct Header {
    alg: Algorithm,
    pub(super) kid: Option<String>,
    pub(super) crit: Option<IgnoredAny>,
}

impl Header {
    pub(super) fn of(token: &[u8]) -> Option<Self> {
        let header = token.rsplitn(3, |byte| *byte == b'.').nth(2)?;
        let json = URL_SAFE_NO_PAD.decode(header).ok()?;
        // serde would also read a list.
        serde_json::from_slice(&json).ok().filter(|_| json.trim_ascii_start().starts_with(b"{"))
    }
}

#[derive(Clone, Copy)]
pub(super) enum VerifyingKey<'a> {
    Secret(&'a hmac::Key),
    Public(&'a PublicKey),
}

impl VerifyingKey<'_> {
    const fn algorithm(self) -> Algorithm {
        match self {
            Self::Secret(_) => Algorithm::HS256,
            Self::Public(PublicKey::Rs256 { .. }) => Algorithm::RS256,
            Self::Public(PublicKey::Es256(_)) => Algorithm::ES256,
            Self::Public(PublicKey::EdDsa(_)) => Algorithm::EdDSA,
        }
    }

    /// Checks the signature of a token.
    pub(super) fn verify(self, token: &[u8], header: &Header) -> Result<(), AuthError> {
        if header.alg != self.algorithm() {
            return Err(bad("alg", "is not the algorithm of the issuer's key"));
        }
        let dot = token.iter().rposition(|byte| *byte == b'.').unwrap_or_default();
        let (message, signature) = (&token[..dot], token.get(dot + 1..).unwrap_or_default());
        let is_valid = URL_SAFE_NO_PAD.decode(signature).is_ok_and(|signature| match self {
            Self::Secret(key) => hmac::verify(key, message, &signature).is_ok(),
            Self::Public(key) => key.verifies(message, &signature),
        });
        if is_valid { Ok(()) } else { Err(bad("its signature", "is not from the issuer's key")) }
    }
}
