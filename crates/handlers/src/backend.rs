//! Sends the calls for one handler of a namespace.
//!
//! `dispatch` takes calls from the queue, and starts a task for each request. It runs when a call
//! arrives, when a request ends, and when a channel may send its next call.
//!
//! Invariants:
//!
//! - `call` returns within `ANSWER_WITHIN`, because clients stop waiting after 10 s.
//! - A call is not sent if its answer would be too late, or if its client has disconnected.
//! - The messages in the answer to an event are published even if the client has disconnected.
//! - While the handler is down, `Health` allows a few calls to test it. All others fail at once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::timeout;
use waxwing_base::types::{Namespace, Time};
use waxwing_broker::BrokerError;
use waxwing_config::limits::LimitsHandle;
use waxwing_rights::Handler;
use waxwing_runtime::supervise::{Clock, Supervisor, Task};

use super::answer::{self, Answer};
use super::call::{self, Call, Channel};
use super::effects::Publisher;
use super::health::Health;
use super::queue::{Queue, QueueSize};
use super::report::{CallStats, HandlerReport};
use super::transport::{Request, RequestError, Transport};

/// A client receives an answer or an error within this time.
const ANSWER_WITHIN: Duration = Duration::from_secs(9);

/// Why a client receives no answer from a handler. It may try again, except after `Publish`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HandlerError {
    /// Too many calls wait, or this one has waited too long. The handler has not received it.
    #[error("the handler of this topic is busy; try again")]
    Busy,
    /// The handler has not received the call.
    #[error("the handler of this topic is down; try again")]
    Down,
    /// The handler may have received the call.
    #[error("the handler of this topic gave no valid answer; try again")]
    NoAnswer,
    /// The handler has answered, but the node can't publish a message of the answer.
    #[error(transparent)]
    Publish(BrokerError),
}

impl HandlerError {
    /// A stable code for programs.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Busy => "busy",
            Self::Down => "handler_down",
            Self::NoAnswer => "handler_no_answer",
            Self::Publish(error) => error.code(),
        }
    }

    /// Whether the handler may have received the call.
    pub const fn was_sent(&self) -> bool {
        matches!(self, Self::NoAnswer | Self::Publish(_))
    }
}

#[derive(Debug, Clone)]
pub(super) struct BackendDeps {
    pub(super) transport: Arc<dyn Transport>,
    pub(super) limits: LimitsHandle,
    pub(super) supervisor: Supervisor,
    pub(super) clock: Clock,
}

/// The state of one handler on this node.
#[derive(Debug)]
pub(super) struct Backend {
    deps: BackendDeps,
    state: Mutex<State>,
    stats: CallStats,
}

#[derive(Debug, Default)]
struct State {
    queue: Queue<QueuedCall>,
    health: Health,
    /// Number of requests without an answer.
    requests: usize,
}

#[derive(Debug)]
struct QueuedCall {
    handler: Arc<Handler>,
    call: Call,
    /// If the call is sent later, the answer can be too late.
    last_start: Time,
    /// Whether the call belongs to a request. If its client sets this first, the call is not sent.
    is_sent: Arc<AtomicBool>,
    client: WaitingClient,
}

/// The receiver of an answer.
#[derive(Debug)]
struct WaitingClient {
    /// Publishes the messages of the answer. `None` if the receiver does this itself.
    publisher: Option<Publisher>,
    answer: oneshot::Sender<Result<GuardedAnswer, HandlerError>>,
}

/// Calls that have left the queue.
#[derive(Debug, Default)]
struct TakenCalls {
    /// The calls of one request.
    calls: Vec<(Channel, QueuedCall)>,
    /// Calls that fail because the handler is down.
    refused: Vec<QueuedCall>,
    /// Calls that are too late, or whose client has disconnected.
    outdated: Vec<QueuedCall>,
}

/// An answer that delays the next call of its channel.
#[derive(Debug)]
pub(super) struct GuardedAnswer {
    pub(super) answer: Answer,
    pub(super) guard: ChannelGuard,
}

/// Delays the next call of a channel until this value is dropped.
#[derive(Debug)]
pub(super) struct ChannelGuard {
    backend: Arc<Backend>,
    channel: Channel,
}

/// Counts one of `State::requests` until this value is dropped.
struct RunningRequest(Arc<Backend>);

impl ChannelGuard {
    /// Logs an error that no client receives.
    pub(super) fn not_published(&self, error: &BrokerError) {
        self.backend.stats.not_published(error, self.backend.deps.clock.now());
    }
}

impl Drop for ChannelGuard {
    fn drop(&mut self) {
        self.backend.state.lock().queue.done(&self.channel);
        self.backend.dispatch();
    }
}

impl Drop for RunningRequest {
    fn drop(&mut self) {
        self.0.state.lock().requests -= 1;
        self.0.dispatch();
    }
}

impl QueuedCall {
    /// Returns whether the client still waits, and can receive an answer in time. If so, the call
    /// counts as sent.
    fn claim(&self, now: Time) -> bool {
        now <= self.last_start
            && !self.client.answer.is_closed()
            && !self.is_sent.swap(true, Ordering::Relaxed)
    }
}

impl State {
    /// Takes the calls for the next request, and the calls before them that must not be sent.
    fn take(&mut self, now: Time, requests_max: usize) -> TakenCalls {
        let mut taken = TakenCalls::default();
        let is_full = self.requests >= requests_max;
        if is_full && !self.health.is_down() {
            return taken;
        }
        while let Some((channel, next)) = self.queue.take_if(|next| taken.has_room_for(next)) {
            if !next.claim(now) {
                taken.outdated.push(next);
            } else if taken.calls.is_empty() && (is_full || !self.health.allows(now)) {
                taken.refused.push(next);
            } else {
                taken.calls.push((channel, next));
                continue;
            }
            self.queue.done(&channel);
        }
        self.requests += usize::from(!taken.calls.is_empty());
        taken
    }
}

impl TakenCalls {
    fn has_room_for(&self, next: &QueuedCall) -> bool {
        self.calls.first().is_none_or(|(_, first)| {
            self.calls.len() < first.handler.calls() && first.handler == next.handler
        })
    }
}

impl WaitingClient {
    fn fail(self, error: HandlerError) {
        // The client may have disconnected.
        let _ = self.answer.send(Err(error));
    }

    /// Publishes the messages of the answer if there is a `publisher`, and then sends the answer.
    fn succeed(self, mut answer: Answer, guard: ChannelGuard, supervisor: &Supervisor) {
        let Self { publisher, answer: client } = self;
        let messages = match &publisher {
            Some(_) => std::mem::take(&mut answer.messages),
            None => Vec::new(),
        };
        let answered = GuardedAnswer { answer, guard };
        match publisher.filter(|_| !messages.is_empty()) {
            Some(publisher) => {
                let publisher = Publisher { messages, ..publisher };
                publisher.start(supervisor, move |result| {
                    let result = result.map(|()| answered).map_err(HandlerError::Publish);
                    let _ = client.send(result);
                });
            }
            None => {
                let _ = client.send(Ok(answered));
            }
        }
    }
}

impl Backend {
    pub(super) fn new(deps: BackendDeps, namespace: &Namespace, url: &str) -> Self {
        Self { deps, state: Mutex::default(), stats: CallStats::new(namespace, url) }
    }

    /// Calls the handler after all earlier calls of the channel. `publisher` publishes the messages
    /// of the answer before the future ends. Without a publisher, the answer keeps its messages.
    ///
    /// The call is in the queue when this function returns. If the future is dropped while the call
    /// is in the queue, the call is not sent.
    pub(super) fn call(
        self: &Arc<Self>,
        handler: &Arc<Handler>,
        channel: Channel,
        call: Call,
        publisher: Option<Publisher>,
    ) -> impl Future<Output = Result<GuardedAnswer, HandlerError>> + Send + use<> {
        let (kind, bytes, since) = (call.kind, call.body.len(), self.deps.clock.now());
        let last_start = since + (ANSWER_WITHIN - handler.timeout());
        let is_sent = Arc::new(AtomicBool::new(false));
        let (answer, mut answered) = oneshot::channel();
        let queued = QueuedCall {
            handler: handler.clone(),
            call,
            last_start,
            is_sent: is_sent.clone(),
            client: WaitingClient { publisher, answer },
        };
        let limits = self.deps.limits.get();
        let limit = QueueSize { calls: limits.handler_calls, bytes: limits.handler_bytes };
        // A full queue drops the sender of the answer, so the client receives `Busy`.
        if self.state.lock().queue.push(channel, bytes, queued, limit) {
            self.dispatch();
        }
        let this = self.clone();
        async move {
            let until = |end: Time| end.since(this.deps.clock.now());
            let mut result = timeout(until(last_start), &mut answered).await;
            let is_sent = is_sent.swap(true, Ordering::Relaxed);
            if result.is_err() && is_sent {
                result = timeout(until(since + ANSWER_WITHIN), answered).await;
            }
            let result = match result {
                Ok(Ok(result)) => result,
                _ if is_sent => Err(HandlerError::NoAnswer),
                _ => Err(HandlerError::Busy),
            };
            if matches!(result, Err(HandlerError::Busy)) {
                this.stats.not_sent(kind, "busy");
            }
            result
        }
    }

    /// Sends all calls that the handler can receive now.
    fn dispatch(self: &Arc<Self>) {
        let BackendDeps { limits, supervisor, clock, .. } = &self.deps;
        let requests_max = limits.get().handler_requests;
        while !supervisor.shutdown().is_cancelled() {
            let taken = self.state.lock().take(clock.now(), requests_max);
            let TakenCalls { calls, refused, outdated } = taken;
            // The clients that still wait receive `Busy`.
            drop(outdated);
            for QueuedCall { call, client, .. } in refused {
                self.stats.not_sent(call.kind, "down");
                client.fail(HandlerError::Down);
            }
            if calls.is_empty() {
                return;
            }
            supervisor.spawn_unlisted(Task::HandlerCalls, self.clone().request(calls));
        }
    }

    /// Sends one request, and passes the answers to the clients.
    async fn request(self: Arc<Self>, taken: Vec<(Channel, QueuedCall)>) {
        let running = RunningRequest(self.clone());
        let Some(handler) = taken.first().map(|(_, queued)| queued.handler.clone()) else {
            return;
        };
        let (calls, clients): (Vec<Call>, Vec<(WaitingClient, ChannelGuard)>) = taken
            .into_iter()
            .map(|(channel, QueuedCall { call, client, .. })| {
                (call, (client, ChannelGuard { backend: self.clone(), channel }))
            })
            .unzip();
        let kinds: Vec<&'static str> = calls.iter().map(|call| call.kind).collect();
        let since = self.deps.clock.now();
        let answers = tokio::select! {
            answers = self.send(handler, calls) => answers,
            () = self.deps.supervisor.shutdown().cancelled() => return,
        };
        let now = self.deps.clock.now();
        {
            let mut state = self.state.lock();
            match &answers {
                Err(why) if why.is_down() => state.health.failed(now),
                _ => state.health.answered(),
            }
        }
        // The next request can start before the clients of this one have their answers.
        drop(running);
        match answers {
            Ok(answers) => {
                self.stats.answered(&kinds, now.since(since), now);
                for ((client, guard), answer) in clients.into_iter().zip(answers) {
                    client.succeed(answer, guard, &self.deps.supervisor);
                }
            }
            Err(why) => {
                let error = match why {
                    RequestError::Unreachable(_) => HandlerError::Down,
                    _ => HandlerError::NoAnswer,
                };
                self.stats.failed(&kinds, &why, now);
                for (client, _guard) in clients {
                    client.fail(error.clone());
                }
            }
        }
    }

    async fn send(
        &self,
        handler: Arc<Handler>,
        calls: Vec<Call>,
    ) -> Result<Vec<Answer>, RequestError> {
        let (count, is_list) = (calls.len(), handler.calls() > 1);
        let id = match &calls[..] {
            [call] if !is_list => call.id.clone(),
            _ => call::random_id("list"),
        };
        let at_s = self.deps.clock.unix_ms() / 1_000;
        let body = call::encode(&calls, is_list);
        let body = self.deps.transport.send(Request { handler, id, at_s, body }).await?;
        answer::parse(&body, count, is_list).map_err(RequestError::Invalid)
    }

    pub(super) fn is_idle(&self) -> bool {
        let state = self.state.lock();
        state.queue.used().calls == 0 && state.requests == 0
    }

    pub(super) fn report(&self) -> HandlerReport {
        let (is_down, waiting) = {
            let state = self.state.lock();
            (state.health.is_down(), state.queue.used().calls as u64)
        };
        self.stats.report(is_down, waiting, self.deps.clock.now())
    }
}

#[cfg(test)]
mod tests;
