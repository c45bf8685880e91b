//! Takes topics from the grant of a removed user.

use super::auth_error::{AuthError, bad_claim};
use super::{Grant, Principal};

const BEFORE_REMOVAL: &str =
    "is before the time at which a backend or an operator disconnected this user; sign in again";

/// Where the nodes refuse a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Removed {
    Everywhere,
    /// Empty if the token keeps all its rights.
    From(Vec<Box<str>>),
}

impl AuthError {
    /// Whether the token is refused because its user was removed later.
    pub fn is_removal(&self) -> bool {
        matches!(self, Self::BadClaim { why, .. } if *why == BEFORE_REMOVAL)
    }
}

impl Grant {
    /// The user that the token names. `None` for a key, and for a token without a subject.
    pub fn subject(&self) -> Option<&str> {
        match &self.principal {
            Principal::Token { subject, .. } => Some(&**subject).filter(|it| !it.is_empty()),
            Principal::Key(_) => None,
        }
    }

    /// This grant without any right to these topics. `None` if it has lost them already.
    pub fn without(&self, removed: &Removed) -> Result<Option<Self>, AuthError> {
        let Removed::From(topics) = removed else {
            return Err(bad_claim("iat", BEFORE_REMOVAL));
        };
        let mut new = topics.iter().filter(|it| !self.rules.is_removed(it.as_bytes())).peekable();
        if new.peek().is_none() {
            return Ok(None);
        }
        let mut rules = self.rules.clone();
        new.for_each(|topic| rules.remove(topic.as_bytes()));
        Ok(Some(Self { rules, ..self.for_backend() }))
    }
}
