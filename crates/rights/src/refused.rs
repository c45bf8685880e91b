//! Users whom an operator has disconnected. Their earlier tokens are refused until they have
//! expired.

use std::collections::HashMap;

use super::{Grant, Principal};

/// For each namespace, the users and a Unix time in seconds. Tokens that were issued before this
/// time are refused.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RefusedTokens(HashMap<Box<str>, HashMap<Box<str>, u64>>);

impl RefusedTokens {
    pub fn insert(&mut self, namespace: &str, user: &str, before_s: u64) {
        self.0.entry(namespace.into()).or_default().insert(user.into(), before_s);
    }

    /// A token without its time of issue counts as an earlier one.
    pub(super) fn has(&self, grant: &Grant) -> bool {
        let Principal::Token { subject, .. } = &grant.principal else { return false };
        let users = self.0.get(grant.namespace.as_str());
        let before_s = users.and_then(|users| users.get(subject));
        before_s.is_some_and(|before_s| grant.issued_s.is_none_or(|issued| issued < *before_s))
    }
}
