//! Limits the calls for the parts with one name.
//!
//! Invariant: these calls use at most three quarters of a handler's requests. So parts whose calls
//! hang leave room for other parts.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::timeout;
use waxwing_broker::AuthContext;
use waxwing_handlers::HandlerError;
use waxwing_webhook::Call;

use crate::answer::LiveAnswer;
use crate::call::Caller;
use crate::view::View;
use crate::{PartError, Shared};

/// A call that has no turn after this time is not sent.
const WAIT_MAX: Duration = Duration::from_secs(4);

#[derive(Default)]
pub(super) struct Turns(HashMap<Arc<str>, Weak<Semaphore>>);

/// Calls the backend for one view.
pub(super) struct Turn {
    pub(super) shared: Arc<Shared>,
    pub(super) auth: AuthContext,
    channel: Arc<str>,
    permits: Arc<Semaphore>,
}

impl Turns {
    pub(super) fn of(&mut self, shared: &Arc<Shared>, auth: &AuthContext, view: &View) -> Turn {
        let permits = self.0.get(&view.name).and_then(Weak::upgrade).unwrap_or_else(|| {
            let requests = (shared.deps.limits.get().handler_requests * 3).div_ceil(4);
            let calls = auth.live_handler(&view.channel).map_or(1, |handler| handler.calls());
            let permits = Arc::new(Semaphore::new(requests * calls));
            self.0.retain(|_, permits| permits.strong_count() > 0);
            self.0.insert(view.name.clone(), Arc::downgrade(&permits));
            permits
        });
        Turn { shared: shared.clone(), auth: auth.clone(), channel: view.channel.clone(), permits }
    }
}

impl Turn {
    pub(super) async fn call(&self, caller: Caller, call: Call) -> LiveAnswer {
        let permit = timeout(WAIT_MAX, self.permits.acquire()).await;
        let _permit = permit.map_err(|_| HandlerError::Busy)?;
        let handler = self.auth.live_handler(&self.channel).ok_or(PartError::Off)?;
        let backend = self.shared.backends.of(self.auth.namespace(), handler.url());
        backend.call(&handler, caller, call, None).await?.answer
    }
}
