//! A member of a group that runs a handler for each message.
//!
//! Invariant: a service ends only after it has handled each message that it received, apart from
//! requests whose callers have given up.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

use bytes::Bytes;
use tokio::sync::Semaphore;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::calls::Calls;
use super::stream::error;
use crate::{Client, ClientError, Event, Gap, Group, Message, spawn};

const REPLY_TO: &str = "waxwing-reply-to";
const TIMEOUT: &str = "waxwing-timeout-ms";

/// A topic to serve, with its options.
#[derive(Debug, Clone, Copy)]
#[must_use]
pub struct Serve<'a> {
    topic: &'a str,
    group: &'a str,
    concurrency: u16,
}

impl<'a> Serve<'a> {
    pub fn new(topic: &'a str) -> Self {
        Self { topic, group: "default", concurrency: 64 }
    }

    /// Default: `default`.
    pub fn group(self, group: &'a str) -> Self {
        Self { group, ..self }
    }

    /// Limits the handlers that run at once. Default: 64.
    pub fn concurrency(self, concurrency: u16) -> Self {
        Self { concurrency, ..self }
    }
}

/// A request, or a published message, as a handler receives it.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Request {
    pub topic: String,
    pub event: String,
    pub headers: BTreeMap<String, String>,
    pub payload: Bytes,
}

impl Request {
    fn of(message: &Message<'_>) -> Self {
        Self {
            topic: message.topic().to_owned(),
            event: message.event().to_owned(),
            headers: message
                .headers()
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect(),
            payload: message.payload_bytes(),
        }
    }
}

/// A running service. Dropping it stops the service in the background.
#[derive(Debug)]
#[must_use = "dropping a service stops it"]
pub struct Service {
    serving: DropGuard,
    ended: CancellationToken,
}

impl Service {
    /// Leaves the group and waits for the handlers. Call `Client::close` before your program ends,
    /// so that the last replies reach the node.
    pub async fn stop(self) {
        drop(self.serving);
        self.ended.cancelled().await;
    }

    /// Waits until the client is closed, or its key has lost the right to serve the topic.
    pub async fn ended(&self) {
        self.ended.cancelled().await;
    }
}

impl Client {
    /// Joins a group, and replies to each request with the handler's result. An error or a panic
    /// reaches the caller as `RequestError::Failed`. The handler also receives published messages.
    ///
    /// The client's `Events` report gaps, and as `Event::Refused` the errors that reach no caller.
    pub async fn serve<F, R, E>(
        &self,
        serve: Serve<'_>,
        handler: impl Fn(Request) -> F + Send + Sync + 'static,
    ) -> Result<Service, ClientError>
    where
        F: Future<Output = Result<R, E>> + Send + 'static,
        R: Into<Bytes>,
        E: Display,
    {
        if serve.topic.contains(['*', '?', '[']) {
            let message = format!("{} is a pattern, and a service has one topic", serve.topic);
            return Err(error("invalid", &message, "serve each topic by its name").into());
        }
        let (topic, limit) = (serve.topic.to_owned(), serve.concurrency);
        let (leaving, ended) = (self.groups.closing.child_token(), CancellationToken::new());
        let running = (self.groups.running.subscribe(), ended.clone().drop_guard());
        let group = Group::new(serve.group, [serve.topic]).prefetch(limit.into());
        let mut member = self.groups.join(group, leaving.clone(), CancellationToken::new()).await?;
        let (calls, handler) = (Arc::clone(&self.groups.calls), Arc::new(handler));
        let slots = Arc::new(Semaphore::new(limit.into()));
        spawn(async move {
            while let Some(delivery) = member.deliveries.recv().await {
                match delivery {
                    (Event::Messages(batch), Some((credit, arrived))) => {
                        for message in batch.messages() {
                            let slot = Arc::clone(&slots).acquire_owned().await;
                            let mut request = Request::of(&message);
                            let timeout =
                                request.headers.remove(TIMEOUT).and_then(|it| it.parse().ok());
                            if timeout.is_some_and(|ms| {
                                member.clock.now().since(arrived).as_millis() >= ms
                            }) {
                                credit.give(1);
                                continue;
                            }
                            let (topic, reply_to) =
                                (topic.clone(), request.headers.remove(REPLY_TO));
                            let (calls, handler, credit) =
                                (Arc::clone(&calls), Arc::clone(&handler), Arc::clone(&credit));
                            spawn(async move {
                                let result = caught(async {
                                    handler(request)
                                        .await
                                        .map(Into::into)
                                        .map_err(|err| err.to_string())
                                })
                                .await;
                                answer(&calls, topic, reply_to, result).await;
                                credit.give(1);
                                drop(slot);
                            });
                        }
                    }
                    (Event::Gap(gap), _) => {
                        calls.events.push(Event::Gap(Gap { topics: vec![topic.clone()], ..gap }))
                    }
                    (Event::Refused { error, .. }, _) => {
                        calls.events.push(Event::Refused { topic: Some(topic.clone()), error })
                    }
                    _ => {}
                }
            }
            let _ = slots.acquire_many(limit.into()).await;
            drop(running);
        });
        Ok(Service { serving: leaving.drop_guard(), ended })
    }
}

/// Runs a handler. The error is never empty, because the node would take that for a success.
async fn caught(handler: impl Future<Output = Result<Bytes, String>>) -> Result<Bytes, String> {
    let mut handler = pin!(handler);
    let panicked = |_| Poll::Ready(Err("the handler panicked".to_owned()));
    let result = poll_fn(|cx| {
        catch_unwind(AssertUnwindSafe(|| handler.as_mut().poll(cx))).unwrap_or_else(panicked)
    })
    .await;
    result.map_err(|text| if text.is_empty() { "the handler failed".to_owned() } else { text })
}

async fn answer(
    calls: &Arc<Calls>,
    topic: String,
    reply_to: Option<String>,
    result: Result<Bytes, String>,
) {
    let failure = match reply_to {
        Some(to) => {
            calls.respond(&to, result).await.err().map(|err| format!("send the reply: {err}"))
        }
        None => result.err(),
    };
    if let Some(text) = failure {
        calls
            .events
            .push(Event::Refused { topic: Some(topic), error: error("request_failed", &text, "") });
    }
}
