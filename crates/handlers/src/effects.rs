//! Publishes the messages in the answers of handlers.
//!
//! Invariant: the next call of a channel starts after the messages of the last answer are
//! published. So clients receive them in the order of the calls.

use std::fmt;
use std::sync::Arc;

use futures_util::future::join_all;
use waxwing_broker::{AuthContext, Broker, BrokerError, ClientEvent};
use waxwing_pubsub::web::is_reserved;
use waxwing_router::EnqueuedPublish;
use waxwing_runtime::supervise::{Supervisor, Task};
use waxwing_webhook::KeyGuard;

use super::answer::PublishEffect;
use super::protocol::ChannelCalls;

/// The messages of an answer, with the client and the topic of the call.
#[derive(Debug)]
pub struct Publisher {
    pub(super) broker: Broker,
    pub(super) supervisor: Supervisor,
    pub(super) auth: AuthContext,
    pub(super) topic: Arc<str>,
    pub(super) messages: Vec<PublishEffect>,
    /// The page has given its event a reserved name. Many handlers publish an event under the name
    /// that they have received.
    pub(super) answers_reserved: bool,
    /// Counts the call in `Handlers::open_calls`.
    pub(super) _counted: Arc<()>,
}

impl Publisher {
    /// Publishes in a new task, and then calls `then` with the result. So the messages are also
    /// published if the client disconnects. A node that stops does not call `then`.
    pub(super) fn start(self, then: impl FnOnce(Result<(), BrokerError>) + Send + 'static) {
        let supervisor = self.supervisor.clone();
        let shutdown = supervisor.shutdown().clone();
        let namespace = self.auth.namespace().clone();
        supervisor.spawn_in(&namespace, Task::HandlerCalls, async move {
            tokio::select! {
                result = self.publish() => then(result),
                () = shutdown.cancelled() => {}
            }
        });
    }

    /// Publishes these messages in the caller's task. Each must name its topic.
    pub async fn send(self, messages: Vec<PublishEffect>) -> Result<(), BrokerError> {
        Self { messages, ..self }.publish().await
    }

    /// Publishes the messages in their order, and waits for the confirmation of those that history
    /// keeps. Stops at the first error.
    async fn publish(&self) -> Result<(), BrokerError> {
        if self.answers_reserved && self.messages.iter().any(|it| is_reserved(&it.event)) {
            let what = "the page's event has a reserved name; publish it under another one";
            return Err(BrokerError::Invalid(what.to_owned()));
        }
        let mut named = self.messages.iter().filter_map(|it| it.namespace.as_deref());
        if named.any(|named| named != self.auth.namespace().as_str()) {
            let what = "an effect names another namespace; publish with a request of its own";
            return Err(BrokerError::Invalid(what.to_owned()));
        }
        let mut enqueued = Vec::with_capacity(self.messages.len());
        for PublishEffect { topic, event, payload, .. } in &self.messages {
            let topic = topic.as_deref().unwrap_or(&self.topic);
            let event = ClientEvent { topic, event, payload, header: None };
            enqueued.push(self.broker.publish_for_handler(&self.auth, event).await?);
        }
        join_all(enqueued.into_iter().map(EnqueuedPublish::confirmed)).await;
        Ok(())
    }
}

/// The messages in the answer to a join. Dropping this value publishes them, so keep it until the
/// client is subscribed and receives them, too.
///
/// The messages are also published if the client's session ends before that. The client's next join
/// continues its stay, so the handler does not announce the client again.
pub struct PublishOnDrop(Option<JoinMessages>);

pub(super) struct JoinMessages {
    pub(super) publisher: Publisher,
    pub(super) guard: KeyGuard<ChannelCalls>,
}

impl fmt::Debug for PublishOnDrop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let messages = self.0.as_ref().map(|join| &join.publisher.messages);
        f.debug_struct("PublishOnDrop").field("messages", &messages).finish_non_exhaustive()
    }
}

impl PublishOnDrop {
    pub(super) fn new(messages: JoinMessages) -> Self {
        Self(Some(messages))
    }
}

impl Drop for PublishOnDrop {
    fn drop(&mut self) {
        let Some(JoinMessages { publisher, guard }) = self.0.take() else { return };
        if publisher.messages.is_empty() || publisher.supervisor.shutdown().is_cancelled() {
            return;
        }
        publisher.start(move |result| {
            if let Err(error) = result {
                guard.warn("cannot publish a message of the handler", &error);
            }
        });
    }
}
