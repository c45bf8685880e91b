//! Keeps the first joins of a Supabase client until its token arrives.
//!
//! supabase-js reads the user's session while it connects, so its first joins can have only the key
//! of the project. It pushes a token only to channels that count as joined. So these joins get their
//! replies at once, and continue when the token arrives.
//!
//! The client pushes no token that it had before the reply. After `TOKEN_TIME_MAX`, a `phx_error`
//! makes it join again, with that token. Its pushes wait for this join.
//!
//! Invariants:
//!
//! - A join that waits has no session. So it receives nothing, and its pushes reach no client.
//! - A connection waits once, for `TOKEN_TIME_MAX` and `REJOIN_TIME_MAX` at most. It keeps one join
//!   for each channel.

use std::time::Duration;

use waxwing_broker::{AuthContext, BrokerError};

use super::joins::WaitingJoin;
use super::{Client, Done};
use crate::identity::{Credential, Identity};
use crate::refusal::Refusal;

const TOKEN_TIME_MAX: Duration = Duration::from_secs(1);
/// Clients join again 1 or 2 s after a `phx_error`.
const REJOIN_TIME_MAX: Duration = Duration::from_secs(4);

const PROJECT_KEY: &str = "the client has only the key of a Supabase project, which grants nothing \
                           here; log the user in and await realtime.setAuth() before subscribe(), or \
                           use a Waxwing key for visitors";

impl Client {
    /// Lets a join wait if its token may still arrive. Returns whether it does.
    pub(super) fn wait_for_token(&mut self, waiting: &WaitingJoin) -> bool {
        // An early reply would promise changes that the node does not send yet.
        let may_wait = !self.has_waited_for_token
            && waiting.join.options.changes.is_none()
            && self.identity == Identity::Unknown
            && self.form().is_of_supabase()
            && self.credential.as_ref().is_some_and(Credential::is_of_supabase_project);
        if !may_wait {
            return false;
        }
        let response = self.join_response(&waiting.join.options);
        let reply = self.channels.reply_early(waiting.join.id, &response);
        self.send(reply.unwrap_or_default());
        let work = self.work.get_or_insert_default();
        work.without_token.retain(|earlier| self.channels.is_joining(earlier.join.id));
        work.without_token.push(waiting.clone());
        if !std::mem::replace(&mut work.awaits_token, true) {
            self.run(async {
                tokio::time::sleep(TOKEN_TIME_MAX).await;
                Done::TokenIsLate
            });
        }
        true
    }

    /// The client has a valid token. Its joins continue with the next `start_joins`.
    pub(super) fn end_token_wait(&mut self) {
        let Some(work) = &mut self.work else { return };
        // After a `phx_error`, the client repeats each join itself.
        if std::mem::take(&mut work.awaits_token) {
            // The end of a replaced join would unsubscribe the join that has replaced it.
            work.without_token.retain(|waiting| self.channels.is_joining(waiting.join.id));
            for waiting in std::mem::take(&mut work.without_token).into_iter().rev() {
                work.joins.push_front(waiting);
            }
        }
    }

    /// Makes the client repeat the joins that still wait.
    pub(super) fn request_joins(&mut self) {
        self.has_waited_for_token = true;
        let work = self.work.get_or_insert_default();
        if !std::mem::take(&mut work.awaits_token) {
            return;
        }
        let ids = work.without_token.iter().map(|waiting| waiting.join.id);
        let errors = ids.filter_map(|id| self.channels.request_join(id, "unauthenticated"));
        let errors = errors.flatten().collect();
        self.send(errors);
        self.run(async {
            tokio::time::sleep(REJOIN_TIME_MAX).await;
            Done::JoinsAreLate
        });
    }

    pub(super) fn forget_joins(&mut self) {
        for waiting in std::mem::take(&mut self.work().without_token) {
            self.channels.forget(waiting.join.id);
        }
    }

    /// Authenticates the client. A refusal names the key of a Supabase project as its cause.
    pub(super) fn check_credential(
        &self,
        credential: Option<&Credential>,
    ) -> Result<AuthContext, Refusal> {
        let auth = self.shared.authenticate(credential, self.named.clone()).map_err(|error| {
            let is_project_key = matches!(error, BrokerError::Auth(_))
                && credential.is_some_and(Credential::is_of_supabase_project);
            let refusal = Refusal::from(error);
            if is_project_key {
                Refusal { message: PROJECT_KEY.into(), ..refusal }
            } else {
                refusal
            }
        })?;
        self.shared.check_app_origin(self.origin.as_deref(), auth.namespace())?;
        Ok(auth)
    }
}
