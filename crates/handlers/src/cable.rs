//! The calls that run Rails' connection and channel classes. `waxwing_cable` has their members.
//!
//! A socket whose classes have code for its end has a stay with an empty topic. The stay holds the
//! complete last call, so any node can send it.
//!
//! Invariant: the calls of one socket reach Rails in order, one at a time.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde_json::json;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use waxwing_base::types::{Namespace, SessionId, Time};
use waxwing_broker::Authenticator;
use waxwing_cable::{Answer, Status};
use waxwing_runtime::supervise::Clock;
use waxwing_webhook::{
    Backends, Call, CallError, GuardedAnswer, Protocol, Reply, RequestError, random_id,
};

use crate::state::merged;
use crate::{Channel, Handlers, Stay, split_answers};

const KIND: &str = "cable";
/// A larger call has its own request, so that a list stays below the 1 MiB that proxies accept.
const SHARED_BYTES_MAX: usize = 24 << 10;
/// The pause before a call that Rails has had no room for.
const AGAIN_PAUSE: Duration = Duration::from_millis(100);
/// The last calls that wait for Rails or run there. Actions queue behind them.
pub(super) const LAST_CALLS_MAX: usize = 64;
/// A last call starts only within this time, so that it ends before its stay repeats it.
const LAST_CALL_WAIT: Duration = Duration::from_millis(900);
/// A last call that has failed for this long may be the cause, and must not fail others.
const ALONE_AFTER: Duration = Duration::from_secs(15);

#[derive(Debug)]
pub(super) struct CableCalls;

impl Protocol for CableCalls {
    type Key = SessionId;
    type Answer = Answer;
    type FollowUp = Infallible;
    type Error = CallError;

    /// With `LAST_CALL_WAIT`, less than the 20 s after which a stay repeats its call.
    const ANSWER_WITHIN: Duration = Duration::from_secs(19);

    fn parse(body: &Bytes, calls: &[Call], is_list: bool) -> Result<Vec<Answer>, String> {
        let answers = split_answers(body, calls.len(), is_list)?.into_iter();
        Ok(answers.map(|it| serde_json::from_str(it.get()).unwrap_or_default()).collect())
    }

    fn failure(answer: &Answer) -> Option<RequestError> {
        let what = "lacks the members that the gem sends for a socket";
        (answer.status == Status::Invalid).then(|| RequestError::Invalid(what.to_owned()))
    }

    fn advice(why: &RequestError) -> &'static str {
        match why {
            RequestError::Invalid(_) => {
                "update the gem waxwing-client, and let the app's handler lead to Waxwing::Endpoint in a process that serves this tenant"
            }
            _ => why.advice(),
        }
    }

    fn follow_up(never: Infallible, _: GuardedAnswer<Self>, _: Reply<Self>) {
        match never {}
    }
}

/// Sends the calls of sockets. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Rails {
    pub(super) backends: Arc<Backends<CableCalls>>,
    pub(super) authenticator: Authenticator,
    pub(super) clock: Clock,
    pub(super) last_calls: Arc<Semaphore>,
    /// See `Handlers::open_calls`.
    pub(super) open_calls: std::sync::Weak<()>,
}

/// One call of a socket.
#[derive(Debug, Clone, Copy)]
pub struct RailsCall<'a> {
    pub namespace: &'a Namespace,
    pub client: SessionId,
    /// A JSON object.
    pub members: &'a str,
    pub may_repeat: bool,
    /// Whether an earlier request with this call has failed.
    pub goes_alone: bool,
}

impl Rails {
    /// Sends a call until Rails has run it, or it fails.
    pub async fn call(&self, call: RailsCall<'_>) -> Result<Answer, CallError> {
        self.call_until(call, None).await
    }

    /// Sends the call of a stay. `passed` is the time since its first attempt.
    pub(super) async fn last_call(
        &self,
        channel: &Channel,
        members: &str,
        passed: Duration,
    ) -> Result<Answer, CallError> {
        let (last_start, _counted) = (self.clock.now() + LAST_CALL_WAIT, self.open_calls.upgrade());
        let permit = timeout(LAST_CALL_WAIT, self.last_calls.acquire()).await;
        let _permit = permit.map_err(|_| CallError::Busy)?;
        let (namespace, client, goes_alone) =
            (&channel.namespace, channel.client, passed >= ALONE_AFTER);
        let call = RailsCall { namespace, client, members, may_repeat: true, goes_alone };
        self.call_until(call, Some(last_start)).await
    }

    async fn call_until(
        &self,
        call: RailsCall<'_>,
        last_start: Option<Time>,
    ) -> Result<Answer, CallError> {
        let RailsCall { namespace, client, members, may_repeat, goes_alone } = call;
        let _counted = self.open_calls.upgrade();
        let policy = self.authenticator.policy().ok_or(CallError::Down)?;
        let handler = policy.cable_handler(namespace).ok_or(CallError::Down)?;
        let default =
            policy.app_of(namespace.as_str()).and_then(|app| app.default_namespace.as_ref());
        let tenant = Some(namespace).filter(|it| default != Some(it));
        let (handler, id) = (Arc::new(handler), random_id(KIND));
        let envelope = json!({
            "id": id, "type": KIND, "time": self.clock.unix_ms(), "client": client.to_string(),
            "namespace": namespace.as_str(), "tenant": tenant.map(Namespace::as_str),
        });
        let body = merged(&envelope.to_string(), members).into();
        let goes_alone = goes_alone || members.len() > SHARED_BYTES_MAX;
        let call = Call { id, kind: KIND, body, needs_body: true, goes_alone, may_repeat };
        let backend = self.backends.of(namespace, handler.url());
        while last_start.is_none_or(|last| self.clock.now() <= last) {
            let answer = backend.call(&handler, client, call.clone(), None).await?.answer;
            match answer.status {
                Status::Again => sleep(AGAIN_PAUSE).await,
                Status::Invalid => return Err(CallError::NoAnswer),
                Status::Ok | Status::Rejected | Status::Failed => return Ok(answer),
            }
        }
        Err(CallError::Busy)
    }
}

impl Handlers {
    pub fn rails(&self) -> &Rails {
        &self.0.rails
    }

    /// Begins the stay of a socket. `Stay::set_last_call` names the call for its end.
    pub fn socket_stay(&self, namespace: Namespace, client: SessionId, last_call: &str) -> Stay {
        self.0.stays.begin_socket(Channel { namespace, topic: Arc::default(), client }, last_call)
    }
}
