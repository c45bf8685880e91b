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
use waxwing_base::types::{Namespace, SessionId};
use waxwing_broker::Authenticator;
use waxwing_cable::{Answer, Status};
use waxwing_runtime::supervise::Clock;
use waxwing_webhook::{
    Backends, Call, CallError, GuardedAnswer, Protocol, Reply, RequestError, random_id,
};

use crate::state::merged;
use crate::{Channel, Handlers, Stay, split_answers};

const KIND: &str = "cable";

#[derive(Debug)]
pub(super) struct CableCalls;

impl Protocol for CableCalls {
    type Key = SessionId;
    type Answer = Answer;
    type FollowUp = Infallible;
    type Error = CallError;

    /// Below the time after which a stay repeats its call.
    const ANSWER_WITHIN: Duration = Duration::from_secs(19);

    fn parse(body: &Bytes, calls: &[Call], is_list: bool) -> Result<Vec<Answer>, String> {
        let answers = split_answers(body, calls.len(), is_list)?.into_iter();
        let answers: Result<_, _> = answers.map(|it| serde_json::from_str(it.get())).collect();
        answers.map_err(|_| "is not that of the gem for a socket".to_owned())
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
        let RailsCall { namespace, client, members, may_repeat, goes_alone } = call;
        let _counted = self.open_calls.upgrade();
        let handler = self.authenticator.policy().and_then(|it| it.cable_handler(namespace));
        let handler = Arc::new(handler.ok_or(CallError::Down)?);
        let id = random_id(KIND);
        let envelope = json!({
            "id": id, "type": KIND, "time": self.clock.unix_ms(),
            "namespace": namespace.as_str(), "client": client.to_string(),
        });
        let body = merged(&envelope.to_string(), members).into();
        let call = Call { id, kind: KIND, body, needs_body: true, goes_alone, may_repeat };
        let backend = self.backends.of(namespace, handler.url());
        loop {
            let GuardedAnswer { answer, .. } =
                backend.call(&handler, client, call.clone(), None).await?;
            if answer.status != Status::Again {
                return Ok(answer);
            }
        }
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
