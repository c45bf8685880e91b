//! Reasons why a node doesn't authenticate a client.

/// Reason why authentication failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AuthError {
    #[error("this node requires a key")]
    Missing,
    /// Also returned if the id exists and the secret is wrong. Clients can't find out which ids
    /// exist.
    #[error("this node does not know the key or token issuer")]
    Unknown,
    /// The issuer is known, and the key that signed the token is not among its keys. It may be new.
    #[error("this node does not know the key that signed the token")]
    UnknownSigner,
    #[error("the key or token has expired")]
    Expired,
    /// The wrong part of the token, and what is wrong with it. The signature is invalid, or nothing
    /// has checked it.
    #[error("invalid token: {part} {why}")]
    BadToken { part: &'static str, why: &'static str },
    /// The signature is valid. The name of a claim, and what is wrong with it.
    #[error("invalid token: {claim} {why}")]
    BadClaim { claim: &'static str, why: &'static str },
}

impl AuthError {
    /// Label value in metrics.
    pub const fn reason(self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Unknown | Self::UnknownSigner => "unknown",
            Self::Expired => "expired",
            Self::BadToken { .. } | Self::BadClaim { .. } => "token",
        }
    }

    /// Whether the client has the secret of the key, or a token that its issuer has signed.
    /// Otherwise, every client can have written the key or token.
    pub const fn is_of_genuine(self) -> bool {
        matches!(self, Self::Expired | Self::BadClaim { .. })
    }
}
