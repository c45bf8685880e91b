//! Reasons why a node doesn't authenticate a client.
//!
//! Invariant: a reason contains no value of the access file. Text of a token enters it only through
//! `quoted`.

/// The number of characters that a reason shows of a token's text.
const QUOTED_LEN_MAX: usize = 100;

/// Reason why authentication failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AuthError {
    #[error("this node requires a key")]
    Missing,
    /// Also returned if the id exists and the secret is wrong. Clients can't find out which ids
    /// exist.
    #[error("this node does not know the key or token issuer")]
    Unknown,
    /// The text is not shown, because it may be a password.
    #[error(
        "this node does not know the key: it is neither a key nor a token; a key begins with wx_, and a token has two dots"
    )]
    Malformed,
    #[error(
        "invalid token: iss {0} is not an issuer in the access file, nor an app; compare every character"
    )]
    UnknownIssuer(Box<str>),
    /// The issuer is known, and the key that signed the token is not among its usable keys.
    #[error("invalid token: {key} {why}")]
    UnknownSigner { key: Box<str>, why: &'static str },
    /// The issuer may have published the token's key since the node has read its keys. The same
    /// token can succeed later.
    #[error("this node has not yet read {key} from the issuer; try again")]
    KeyPending { key: Box<str> },
    #[error("the key or token has expired")]
    Expired,
    /// The key of an app is valid, and the request names a namespace that the app does not have.
    #[error("the app of this key does not have the namespace that the request names")]
    OtherApp,
    /// The key of an app is valid, and all of its namespaces are templates.
    #[error("the app of this key has no default namespace; name a namespace in the request")]
    NoNamespace,
    /// The wrong part of the token, and what is wrong with it. The signature is invalid, or nothing
    /// has checked it.
    #[error("invalid token: {part} {why}")]
    BadToken { part: Box<str>, why: &'static str },
    /// The signature is valid. The name of a claim, and what is wrong with it.
    #[error("invalid token: {claim} {why}")]
    BadClaim { claim: Box<str>, why: &'static str },
}

impl AuthError {
    /// Label value in metrics.
    pub const fn reason(&self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Unknown
            | Self::Malformed
            | Self::UnknownIssuer(_)
            | Self::UnknownSigner { .. }
            | Self::KeyPending { .. } => "unknown",
            Self::Expired => "expired",
            Self::OtherApp | Self::NoNamespace => "namespace",
            Self::BadToken { .. } | Self::BadClaim { .. } => "token",
        }
    }

    /// Whether the client should send the same token again.
    pub const fn is_pending(&self) -> bool {
        matches!(self, Self::KeyPending { .. })
    }

    /// Whether the client has the secret of the key, or a token that its issuer has signed.
    /// Otherwise, every client can have written the key or token.
    pub const fn is_of_genuine(&self) -> bool {
        matches!(self, Self::Expired | Self::BadClaim { .. })
    }
}

pub(super) fn bad_token(part: impl Into<Box<str>>, why: &'static str) -> AuthError {
    AuthError::BadToken { part: part.into(), why }
}

pub(super) fn bad_claim(claim: impl Into<Box<str>>, why: &'static str) -> AuthError {
    AuthError::BadClaim { claim: claim.into(), why }
}

/// Foreign text for a message: short, in quotes, and in printable ASCII.
pub(super) fn quoted(text: &str) -> String {
    let mut shown = String::from('"');
    for character in text.chars() {
        if shown.len() > QUOTED_LEN_MAX {
            shown.push_str("...");
            break;
        }
        shown.extend(character.escape_default());
    }
    shown.push('"');
    shown
}

/// Names a key of an issuer in a message.
pub(super) fn key_name(kid: &str) -> String {
    match kid {
        "" => "the key without kid".to_owned(),
        _ => format!("the key with kid {}", quoted(kid)),
    }
}
