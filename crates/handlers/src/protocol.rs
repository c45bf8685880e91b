//! The calls of channels as `waxwing_webhook` sends them: their order, time limit and errors.
//!
//! Invariant: the messages in the answer to an event are published even if the client has
//! disconnected.

use std::time::Duration;

use bytes::Bytes;
use waxwing_broker::BrokerError;
use waxwing_webhook::{Call, CallError, GuardedAnswer, Protocol, Reply};

use super::answer::{self, Answer};
use super::call::Channel;
use super::effects::Publisher;

/// Joins, events and leaves.
#[derive(Debug)]
pub(super) struct ChannelCalls;

impl Protocol for ChannelCalls {
    type Key = Channel;
    type Answer = Answer;
    /// Without a publisher, the answer keeps its messages.
    type FollowUp = Publisher;
    type Error = HandlerError;

    /// Clients stop waiting after 10 s.
    const ANSWER_WITHIN: Duration = Duration::from_secs(9);

    fn parse(body: &Bytes, calls: &[Call], is_list: bool) -> Result<Vec<Answer>, String> {
        answer::parse(body, calls, is_list)
    }

    /// Publishes the messages of the answer, and then sends the answer.
    fn follow_up(publisher: Publisher, mut answered: GuardedAnswer<Self>, reply: Reply<Self>) {
        let messages = std::mem::take(&mut answered.answer.messages);
        if messages.is_empty() {
            // The client may have disconnected.
            let _ = reply.send(Ok(answered));
            return;
        }
        Publisher { messages, ..publisher }.start(move |result| {
            let _ = reply.send(result.map(|()| answered).map_err(HandlerError::Publish));
        });
    }
}

/// Why a client receives no answer from a handler. It may try again, except after `Publish` and
/// `Refused`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HandlerError {
    /// Too many calls wait, or this one has waited too long. The handler has not received it.
    #[error("the handler of this topic is busy; try again")]
    Busy,
    /// An event of a topic with state could not start in time, and has changed nothing.
    #[error(
        "this topic can't start the event in time; try again, and if this lasts, run `waxwing state show` for the topic"
    )]
    StateBusy,
    /// The handler has not received the call.
    #[error("the handler of this topic is down; try again")]
    Down,
    /// The handler may have received the call.
    #[error("the handler of this topic gave no valid answer; try again")]
    NoAnswer,
    /// The handler has answered, but the node can't publish a message of the answer.
    #[error(transparent)]
    Publish(BrokerError),
    #[error("this topic has a state, but the node has no database; set database.url")]
    NoDatabase,
    /// The event may have been stored.
    #[error("the database of this topic does not answer; try again")]
    DatabaseDown,
    /// The database can't store this event.
    #[error("{message}")]
    Refused { code: &'static str, message: Box<str> },
}

impl From<CallError> for HandlerError {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Busy => Self::Busy,
            CallError::Down => Self::Down,
            CallError::NoAnswer => Self::NoAnswer,
        }
    }
}

impl HandlerError {
    /// A stable code for programs.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Busy | Self::StateBusy => "busy",
            Self::Down => "handler_down",
            Self::NoAnswer => "handler_no_answer",
            Self::Publish(error) => error.code(),
            Self::NoDatabase => "no_database",
            Self::DatabaseDown => "database_down",
            Self::Refused { code, .. } => code,
        }
    }

    /// Whether the handler may have received the call.
    pub const fn was_sent(&self) -> bool {
        matches!(self, Self::NoAnswer | Self::Publish(_))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use futures_util::future::BoxFuture;
    use waxwing_base::types::{Namespace, SessionId};
    use waxwing_config::limits::LimitsHandle;
    use waxwing_rights::development::HANDLER_SECRET;
    use waxwing_rights::handler::{Handler, RawHandler};
    use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor};
    use waxwing_webhook::{BackendDeps, Backends, Request, RequestError, Transport};

    use super::*;

    #[derive(Debug)]
    struct Silent;

    impl Transport for Silent {
        fn send(&self, _: Request) -> BoxFuture<'static, Result<Bytes, RequestError>> {
            Box::pin(std::future::pending())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn calls_fail_before_clients_stop_waiting() {
        let clock = Clock::new();
        let backends = Backends::<ChannelCalls>::new(BackendDeps {
            transport: Arc::new(Silent),
            limits: LimitsHandle::default(),
            supervisor: Supervisor::new(Shutdown::new()),
            clock,
        });
        let (url, secret) = (Some("http://localhost/".to_owned()), Some(HANDLER_SECRET.to_owned()));
        let handler = Handler::new(&RawHandler { url, secret, ..RawHandler::default() });
        let (handler, namespace) = (Arc::new(handler.unwrap()), Namespace::default());
        let backend = backends.of(&namespace, handler.url());
        let channel = Channel { namespace, topic: "room:1".into(), client: SessionId([1; 16]) };
        let [first, second] = ["a", "b"].map(|id| {
            let call = Call {
                id: id.into(),
                kind: "event",
                body: "{}".into(),
                needs_body: true,
                goes_alone: false,
                may_repeat: true,
            };
            let answered = backend.call(&handler, channel.clone(), call, None);
            async move { (answered.await.unwrap_err(), clock.now().as_millis() / 1_000) }
        });
        let results = tokio::join!(first, second);
        assert_eq!(results, ((HandlerError::NoAnswer, 9), (HandlerError::Busy, 4)));
    }
}
