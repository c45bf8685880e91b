//! Sends the calls for one handler of a namespace.
//!
//! `dispatch` takes calls from the queue, and starts a task for each request. It runs when a call
//! arrives, when a request ends, and when the next call of a key may be sent.
//!
//! Invariants:
//!
//! - `call` returns within `Protocol::ANSWER_WITHIN`.
//! - A call is not sent if its answer would be too late, or if its caller has stopped waiting.
//! - The follow-up of a call that was sent runs even if its caller has stopped waiting.
//! - While the handler is down, `Health` allows a few calls to test it. All others fail at once.

use std::fmt;
use std::hash::Hash;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::timeout;
use waxwing_base::types::{Namespace, Time};
use waxwing_config::limits::LimitsHandle;
use waxwing_rights::Handler;
use waxwing_runtime::memory::{Pressure, SMALL_BYTES};
use waxwing_runtime::supervise::{Clock, Supervisor, Task};

use super::call::Call;
use super::health::Health;
use super::queue::{Queue, QueueSize};
use super::report::{CallStats, HandlerReport};
use super::transport::{Request, RequestError, Transport};

/// The calls of one feature: which of them stay in order, and how their answers are read.
pub trait Protocol: fmt::Debug + Sized + 'static {
    /// Calls with equal keys reach the handler in order, one at a time.
    type Key: fmt::Debug + Clone + Eq + Hash + Send + Sync;
    type Answer: fmt::Debug + Send;
    /// Work that an answer causes before the caller receives it.
    type FollowUp: fmt::Debug + Send;
    type Error: fmt::Debug + From<CallError> + Send;

    /// A caller receives an answer or an error within this time. It includes the time in the queue,
    /// the handler's time limit and the follow-up.
    const ANSWER_WITHIN: Duration;

    /// Reads one answer for each call of a request. An error completes the sentence "the answer …".
    fn parse(body: &Bytes, calls: &[Call], is_list: bool) -> Result<Vec<Self::Answer>, String>;

    /// Why this call has failed, although its request has an answer. Only statistics use it.
    fn failure(_: &Self::Answer) -> Option<RequestError> {
        None
    }

    /// The first thing that an operator can do about a failure.
    fn advice(why: &RequestError) -> &'static str {
        why.advice()
    }

    /// Starts the work, and sends its result to `reply`. It must not block.
    fn follow_up(work: Self::FollowUp, answered: GuardedAnswer<Self>, reply: Reply<Self>);
}

/// Sends the result of a call to its caller. Dropping it sends `CallError::NoAnswer`.
pub type Reply<P> = oneshot::Sender<Result<GuardedAnswer<P>, <P as Protocol>::Error>>;

/// Why a call has no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallError {
    /// Too many calls wait, or this one has waited too long. The handler has not received it.
    Busy,
    /// The handler has not received the call.
    Down,
    /// The handler may have received the call.
    NoAnswer,
}

#[derive(Debug, Clone)]
pub struct BackendDeps {
    pub transport: Arc<dyn Transport>,
    pub limits: LimitsHandle,
    pub supervisor: Supervisor,
    pub clock: Clock,
}

/// The state of one handler on this node.
#[derive(Debug)]
pub struct Backend<P: Protocol> {
    deps: BackendDeps,
    state: Mutex<State<P>>,
    stats: CallStats,
}

#[derive(Debug)]
struct State<P: Protocol> {
    queue: Queue<P::Key, QueuedCall<P>>,
    health: Health,
    /// Number of requests without an answer.
    requests: usize,
    /// A limit of `requests` beside `limits.handler_requests`.
    requests_max: usize,
    /// The end of the pause that the handler has requested since its last answer.
    retry_at: Time,
}

#[derive(Debug)]
struct QueuedCall<P: Protocol> {
    handler: Arc<Handler>,
    call: Call,
    /// If the call is sent later, the answer can be too late.
    last_start: Time,
    /// Whether the call belongs to a request. If its caller sets this first, the call is not sent.
    is_sent: Arc<AtomicBool>,
    caller: Caller<P>,
}

/// The receiver of an answer.
#[derive(Debug)]
struct Caller<P: Protocol> {
    follow_up: Option<P::FollowUp>,
    reply: Reply<P>,
}

/// Calls that have left the queue.
#[derive(Debug)]
struct TakenCalls<P: Protocol> {
    /// The calls of one request.
    calls: Vec<(P::Key, QueuedCall<P>)>,
    /// Calls that fail because the handler is down.
    refused: Vec<QueuedCall<P>>,
    /// Calls that are too late, or whose caller has stopped waiting.
    outdated: Vec<QueuedCall<P>>,
}

/// An answer that delays the next call with its key.
#[derive(Debug)]
pub struct GuardedAnswer<P: Protocol> {
    pub answer: P::Answer,
    pub guard: KeyGuard<P>,
}

/// Delays the next call with a key until this value is dropped.
#[derive(Debug)]
pub struct KeyGuard<P: Protocol> {
    backend: Arc<Backend<P>>,
    key: P::Key,
}

/// Counts one of `State::requests` until this value is dropped.
struct RunningRequest<P: Protocol>(Arc<Backend<P>>);

impl<P: Protocol> KeyGuard<P> {
    /// Logs an error that the answer has caused, at most once a minute for each handler.
    pub fn warn(&self, message: &str, error: &dyn fmt::Display) {
        self.backend.stats.warn(message, error, self.backend.deps.clock.now());
    }
}

impl<P: Protocol> Drop for KeyGuard<P> {
    fn drop(&mut self) {
        self.backend.state.lock().queue.done(&self.key);
        self.backend.dispatch();
    }
}

impl<P: Protocol> Drop for RunningRequest<P> {
    fn drop(&mut self) {
        self.0.state.lock().requests -= 1;
        self.0.dispatch();
    }
}

impl<P: Protocol> QueuedCall<P> {
    /// Returns whether the caller still waits, and can receive an answer in time. If so, the call
    /// counts as sent.
    fn claim(&self, now: Time) -> bool {
        now <= self.last_start
            && !self.caller.reply.is_closed()
            && !self.is_sent.swap(true, Ordering::Relaxed)
    }
}

impl<P: Protocol> State<P> {
    /// Takes the calls for the next request, and the calls before them that must not be sent.
    fn take(&mut self, now: Time, requests_max: usize) -> TakenCalls<P> {
        let mut taken = TakenCalls { calls: Vec::new(), refused: Vec::new(), outdated: Vec::new() };
        let is_full = self.requests >= requests_max.min(self.requests_max);
        if is_full && !self.health.is_down() {
            return taken;
        }
        while let Some((key, next)) = self.queue.take_if(|next| taken.has_room_for(next)) {
            if !next.claim(now) {
                taken.outdated.push(next);
            } else if taken.calls.is_empty() && (is_full || !self.health.allows(now)) {
                taken.refused.push(next);
            } else {
                taken.calls.push((key, next));
                continue;
            }
            self.queue.done(&key);
        }
        self.requests += usize::from(!taken.calls.is_empty());
        taken
    }
}

impl<P: Protocol> TakenCalls<P> {
    fn has_room_for(&self, next: &QueuedCall<P>) -> bool {
        self.calls.first().is_none_or(|(_, first)| {
            self.calls.len() < first.handler.calls()
                && first.handler == next.handler
                && !(first.call.goes_alone || next.call.goes_alone)
        })
    }
}

impl<P: Protocol> Caller<P> {
    fn fail(self, error: CallError) {
        // The caller may have stopped waiting.
        let _ = self.reply.send(Err(error.into()));
    }

    fn succeed(self, answered: GuardedAnswer<P>) {
        match self.follow_up {
            Some(work) => P::follow_up(work, answered, self.reply),
            None => drop(self.reply.send(Ok(answered))),
        }
    }
}

impl<P: Protocol> Backend<P> {
    pub(super) fn new(deps: BackendDeps, namespace: &Namespace, url: &str) -> Self {
        let (queue, health) = (Queue::default(), Health::default());
        let state = State { queue, health, requests: 0, requests_max: 0, retry_at: Time::ZERO };
        Self { deps, state: Mutex::new(state), stats: CallStats::new(namespace, url) }
    }

    /// Calls the handler after all earlier calls with this key.
    ///
    /// The call is in the queue when this function returns. If the future is dropped while the call
    /// is in the queue, the call is not sent.
    pub fn call(
        self: &Arc<Self>,
        handler: &Arc<Handler>,
        key: P::Key,
        call: Call,
        follow_up: Option<P::FollowUp>,
    ) -> impl Future<Output = Result<GuardedAnswer<P>, P::Error>> + Send + use<P> {
        let (kind, bytes, since) = (call.kind, call.body.len(), self.deps.clock.now());
        let last_start = since + P::ANSWER_WITHIN.saturating_sub(handler.timeout());
        let is_sent = Arc::new(AtomicBool::new(false));
        let (reply, mut answered) = oneshot::channel();
        let queued = QueuedCall {
            handler: handler.clone(),
            call,
            last_start,
            is_sent: is_sent.clone(),
            caller: Caller { follow_up, reply },
        };
        let limits = self.deps.limits.get();
        // Each namespace has a queue of its own.
        let most = if Pressure::High.is_reached() { SMALL_BYTES.max(bytes) } else { usize::MAX };
        let limit =
            QueueSize { calls: limits.handler_calls, bytes: limits.handler_bytes.min(most) };
        // A full queue drops the reply, so the caller receives `Busy`.
        let is_queued = {
            let mut state = self.state.lock();
            state.requests_max = handler.requests();
            state.queue.push(key, bytes, queued, limit)
        };
        if is_queued {
            self.dispatch();
        }
        let this = self.clone();
        async move {
            let until = |end: Time| end.since(this.deps.clock.now());
            let mut result = timeout(until(last_start), &mut answered).await;
            let is_sent = is_sent.swap(true, Ordering::Relaxed);
            if result.is_err() && is_sent {
                result = timeout(until(since + P::ANSWER_WITHIN), answered).await;
            }
            match result {
                Ok(Ok(result)) => result,
                _ if is_sent => Err(CallError::NoAnswer.into()),
                _ => {
                    this.stats.not_sent(kind, "busy");
                    Err(CallError::Busy.into())
                }
            }
        }
    }

    /// Sends all calls that the handler can receive now.
    fn dispatch(self: &Arc<Self>) {
        let BackendDeps { limits, supervisor, clock, .. } = &self.deps;
        let requests_max = limits.get().handler_requests;
        while !supervisor.shutdown().is_cancelled() {
            let taken = self.state.lock().take(clock.now(), requests_max);
            let TakenCalls { calls, refused, outdated } = taken;
            // The callers that still wait receive `Busy`.
            drop(outdated);
            for QueuedCall { call, caller, .. } in refused {
                self.stats.not_sent(call.kind, "down");
                caller.fail(CallError::Down);
            }
            if calls.is_empty() {
                return;
            }
            supervisor.spawn_unlisted(Task::HandlerCalls, self.clone().request(calls));
        }
    }

    /// Sends one request, and passes the answers to the callers.
    async fn request(self: Arc<Self>, taken: Vec<(P::Key, QueuedCall<P>)>) {
        let running = RunningRequest(self.clone());
        let Some(handler) = taken.first().map(|(_, queued)| queued.handler.clone()) else {
            return;
        };
        let (calls, callers): (Vec<Call>, Vec<_>) = taken
            .into_iter()
            .map(|(key, QueuedCall { call, caller, .. })| {
                (call, (caller, KeyGuard { backend: self.clone(), key }))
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
            match answers {
                Ok(_) => state.retry_at = Time::ZERO,
                Err(RequestError::RetryAfter { pause, .. }) => state.retry_at = now + pause,
                Err(_) => {}
            }
        }
        // The next request can start before the callers of this one have their answers.
        drop(running);
        match answers {
            Ok(answers) => {
                self.count(&kinds, &answers, now.since(since), now);
                for ((caller, guard), answer) in callers.into_iter().zip(answers) {
                    caller.succeed(GuardedAnswer { answer, guard });
                }
            }
            Err(why) => {
                let error = match why {
                    RequestError::Unreachable(_) => CallError::Down,
                    _ => CallError::NoAnswer,
                };
                self.stats.failed(&kinds, &why, P::advice(&why), now);
                for (caller, _guard) in callers {
                    caller.fail(error);
                }
            }
        }
    }

    /// Counts the calls of a request that has an answer.
    fn count(&self, kinds: &[&'static str], answers: &[P::Answer], took: Duration, now: Time) {
        let all = || kinds.iter().zip(answers).map(|(kind, answer)| (*kind, P::failure(answer)));
        let answered: Vec<_> = all().filter(|(_, why)| why.is_none()).map(|it| it.0).collect();
        if !answered.is_empty() {
            self.stats.answered(&answered, took, now);
        }
        for (kind, why) in all().filter_map(|(kind, why)| Some((kind, why?))) {
            self.stats.failed(&[kind], &why, P::advice(&why), now);
        }
    }

    async fn send(
        &self,
        handler: Arc<Handler>,
        calls: Vec<Call>,
    ) -> Result<Vec<P::Answer>, RequestError> {
        let is_list = handler.calls() > 1;
        let request = Request::new(handler, &calls, self.deps.clock.unix_ms());
        let body = self.deps.transport.send(request).await?;
        P::parse(&body, &calls, is_list).map_err(RequestError::Invalid)
    }

    /// The earliest time at which the handler wants a failed call again.
    pub fn retry_at(&self) -> Time {
        self.state.lock().retry_at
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
pub(crate) mod tests;
