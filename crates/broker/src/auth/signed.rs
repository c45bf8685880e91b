//! The rights of clients whose signatures a front has checked itself, as for Pusher and Turbo.
//!
//! Invariant: removals, rules and quotas apply to these clients as to those with a token.

use std::sync::Arc;

use waxwing_rights::{AuthError, Grant};

use crate::{AuthContext, Authenticator, BrokerError};

impl Authenticator {
    /// Like `authenticate`, for a grant of a `Verifier`.
    pub fn accept(&self, front: &'static str, grant: Grant) -> Result<AuthContext, BrokerError> {
        let missing = self.missing_rules();
        if self.awaits_removals() && grant.subject().is_some() {
            return Err(BrokerError::RulesUnknown);
        }
        let access = self.0.access.as_ref().map(|access| access.read());
        let access = access.filter(|it| it.still_grants(&grant)).ok_or(AuthError::Unknown)?;
        let grant = self.0.remaining(&grant)?.unwrap_or(grant);
        let namespace = grant.namespace.clone();
        let usage = Some(self.0.usages.of(&namespace, &access, self.0.clock.now()));
        drop(access);
        waxwing_scheduler::move_to(&namespace);
        let auth = AuthContext { namespace, grant: Some(Arc::new(grant)), usage, front };
        self.check_open(missing, &auth)?;
        Ok(auth)
    }
}
