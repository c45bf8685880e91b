//! Calls the handlers of topics. A handler is an address of an application, which decides who joins
//! a topic, answers events, and receives a `leave` for each client that has left.
//!
//! A topic rule names the handler. `waxwing_web` passes the joins and events of its clients to this
//! crate. In the other fronts, clients need the right `serve` for topics with `join = handler`.
//!
//! - `call` and `answer` are the JSON that nodes and handlers exchange. `waxwing_webhook` sends it
//!   as `protocol` describes.
//! - `cable` sends the calls of Rails' sockets.
//! - `effects` publishes the messages in answers.
//! - `state` passes the calls of topics with state to the database.
//! - `stays` sends each `leave`, also for clients of nodes that have died.
//!
//! Invariants:
//!
//! - A handler may receive a call several times, always with the same id. A node never sends it two
//!   calls of one channel at the same time.
//! - If a handler fails, no client is disconnected. New joins and events receive temporary errors.
//! - Without a handler in any rule, this crate has only an idle task.

mod answer;
mod cable;
mod call;
mod effects;
pub mod fuzz;
mod protocol;
mod sample;
mod state;
mod stays;

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use serde_json::value::RawValue;

pub use answer::{Answer, ClientEffect, PublishEffect, split_answers};
pub use cable::{Rails, RailsCall};
pub use call::{Channel, Participant};
pub use effects::{PublishOnDrop, Publisher};
pub use protocol::HandlerError;
pub use sample::{Sample, SampleResult};
pub use state::StateStore;
pub use stays::{LastLeaves, Stay};
pub use waxwing_webhook::CallError;

use call::Purpose;
use effects::JoinMessages;
use protocol::ChannelCalls;
use stays::{StayEnd, Stays, StaysDeps};
use waxwing_base::types::{SessionId, Time};
use waxwing_broker::{AuthContext, Authenticator, Broker, ClientEvent};
use waxwing_config::limits::LimitsHandle;
use waxwing_membership::MembershipHandle;
use waxwing_pubsub::web::{AS_BYTES, is_reserved};
use waxwing_replicator::ReplicatorHandle;
use waxwing_rights::Handler;
use waxwing_router::RouterHandle;
use waxwing_runtime::supervise::{Clock, Supervisor, Task};
use waxwing_webhook::{BackendDeps, Backends, GuardedAnswer, HandlerReport, Transport};

#[derive(Debug, Clone)]
pub struct HandlersDeps {
    pub transport: Arc<dyn Transport>,
    /// Knows the topic rules of the port for browsers.
    pub authenticator: Authenticator,
    pub broker: Broker,
    pub router: RouterHandle,
    pub replicator: ReplicatorHandle,
    pub membership: MembershipHandle,
    /// `None` without a database.
    pub states: Option<Arc<dyn StateStore>>,
    pub limits: LimitsHandle,
    pub supervisor: Supervisor,
    pub clock: Clock,
}

/// The handlers of a node. Cheap to clone.
#[derive(Clone)]
pub struct Handlers(Arc<Shared>);

struct Shared {
    deps: HandlersDeps,
    backends: Arc<Backends<ChannelCalls>>,
    rails: Rails,
    stays: Stays,
    /// The `Publisher` of each join and event has a clone.
    open_calls: Arc<()>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HandlersReport {
    pub handlers: Vec<HandlerReport>,
    /// Number of `leave` calls that have failed. The node repeats them.
    pub leaves_waiting: u64,
}

impl HandlersReport {
    /// Adds the calls of another feature. Each handler keeps one row.
    #[must_use]
    pub fn with(mut self, others: impl Iterator<Item = HandlerReport>) -> Self {
        self.handlers.extend(others);
        self.handlers
            .sort_by(|a, b| (a.namespace.as_str(), &a.url).cmp(&(b.namespace.as_str(), &b.url)));
        self.handlers.dedup_by(|later, first| first.merge(later));
        self
    }
}

/// The answer to a join that the handler has accepted.
#[derive(Debug)]
pub struct Accepted {
    /// A JSON object for the client.
    pub response: Box<RawValue>,
    /// Carry these out after the reply to the join.
    pub effects: Vec<ClientEffect>,
    /// Keep this until the client leaves the topic or loses its connection.
    pub stay: Stay,
    /// Drop this when the client is subscribed.
    pub messages: PublishOnDrop,
}

/// Why a client may not join.
#[derive(Debug)]
pub enum NotAccepted {
    /// The handler has refused the client.
    Refused {
        /// A JSON object for the client.
        response: Box<RawValue>,
        /// Whether the client joins again by itself.
        may_retry: bool,
    },
    /// The handler has not answered.
    Failed(HandlerError),
}

impl fmt::Debug for Handlers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Handlers").field("backends", &self.0.backends).finish_non_exhaustive()
    }
}

impl Handlers {
    /// Starts the task that sends each `leave`. It runs until the node stops.
    pub fn start(deps: HandlersDeps) -> Self {
        let backend_deps = BackendDeps {
            transport: deps.transport.clone(),
            limits: deps.limits.clone(),
            supervisor: deps.supervisor.clone(),
            clock: deps.clock,
        };
        let (backends, open_calls) =
            (Arc::new(Backends::new(backend_deps.clone())), Arc::default());
        let rails = Rails {
            backends: Arc::new(Backends::new(backend_deps)),
            authenticator: deps.authenticator.clone(),
            clock: deps.clock,
            last_calls: Arc::new(tokio::sync::Semaphore::new(cable::LAST_CALLS_MAX)),
            open_calls: Arc::downgrade(&open_calls),
        };
        let stays = Stays::new(StaysDeps {
            authenticator: deps.authenticator.clone(),
            broker: deps.broker.clone(),
            router: deps.router.clone(),
            replicator: deps.replicator.clone(),
            membership: deps.membership.clone(),
            limits: deps.limits.clone(),
            clock: deps.clock,
            backends: backends.clone(),
            rails: rails.clone(),
            states: deps.states.clone(),
        });
        let (of_task, shutdown) = (stays.clone(), deps.supervisor.shutdown().clone());
        deps.supervisor
            .spawn_restarting(Task::HandlerLeaves, move || of_task.clone().run(shutdown.clone()));
        Self(Arc::new(Shared { deps, backends, rails, stays, open_calls }))
    }

    /// Calls the handler, which decides whether the client may join. `payload` belongs to the
    /// client's join. The stay begins at once, and the call when the future is first polled.
    /// Dropping the future has the same effect as a lost connection.
    pub fn join(
        &self,
        auth: &AuthContext,
        handler: &Arc<Handler>,
        participant: &Participant,
        payload: &[u8],
    ) -> impl Future<Output = Result<Accepted, NotAccepted>> + Send + use<> {
        let (stay, returns) = self.0.stays.begin(participant);
        let purpose = Purpose::Join { payload, returns };
        let answered = self.call_for_join(auth, handler, participant, stay.epoch(), purpose);
        let publisher = self.publisher(auth, participant.channel.topic.clone());
        async move {
            let GuardedAnswer { answer, guard } = match answered.await {
                Ok(answered) => answered,
                Err(failure) => {
                    stay.end_as(if failure.was_sent() {
                        StayEnd::Lost
                    } else {
                        StayEnd::NotCalled
                    });
                    return Err(NotAccepted::Failed(failure));
                }
            };
            let Answer { is_ok, may_retry, response, messages, effects } = answer;
            if !is_ok {
                stay.end_as(StayEnd::Refused);
                return Err(NotAccepted::Refused { response, may_retry });
            }
            // If the client is already joining again, the answer to that join has the messages.
            let messages = if stay.accepted() { messages } else { Vec::new() };
            let publisher = Publisher { messages, ..publisher };
            let messages = PublishOnDrop::new(JoinMessages { publisher, guard });
            Ok(Accepted { response, effects, stay, messages })
        }
    }

    /// Passes an event to the handler, and publishes the messages of the answer, even if the future
    /// is dropped meanwhile. `epoch` belongs to the client's stay, if it has one.
    pub fn event(
        &self,
        auth: &AuthContext,
        handler: &Arc<Handler>,
        participant: &Participant,
        epoch: Option<u64>,
        ClientEvent { event, payload, header, .. }: ClientEvent<'_>,
    ) -> impl Future<Output = Result<Answer, HandlerError>> + Send + use<> {
        let purpose = if header == Some(AS_BYTES) {
            Purpose::BinaryEvent { event, payload }
        } else {
            Purpose::Event { event, payload }
        };
        let topic = participant.channel.topic.clone();
        if auth.has_state(&topic) {
            let call = participant.stored_call(epoch, purpose);
            let sent = self.states().map(|states| states.event(&participant.channel, call));
            // A drain waits for the reply.
            let counted = self.0.open_calls.clone();
            return async move { sent?.await.inspect(|_| drop(counted)) }.left_future();
        }
        let publisher = Some(Publisher { topic, ..self.publisher_for(auth, event) });
        let call = participant.call(epoch, purpose, self.0.deps.clock.unix_ms());
        let channel = participant.channel.clone();
        let backend = self.0.backends.of(&channel.namespace, handler.url());
        let answered = backend.call(handler, channel, call, publisher);
        async move { answered.await.map(|answered| answered.answer) }.right_future()
    }

    /// The publisher for the answer to an event. The event counts as an open call while it exists.
    pub fn publisher_for(&self, auth: &AuthContext, event: &str) -> Publisher {
        Publisher { answers_reserved: is_reserved(event), ..self.publisher(auth, Arc::default()) }
    }

    pub fn report(&self) -> HandlersReport {
        HandlersReport {
            handlers: self.0.backends.report(),
            leaves_waiting: self.0.stays.leaves_waiting(),
        }
        .with(self.0.rails.backends.report().into_iter())
    }

    /// Number of joins and events that wait for an answer, or whose messages are not published yet.
    pub fn open_calls(&self) -> u64 {
        Arc::strong_count(&self.0.open_calls) as u64 - 1
    }

    /// The owners of records that end soon, with the time. A node that leaves the cluster hands
    /// these records over.
    pub fn lingering(&self) -> HashMap<SessionId, Time> {
        self.0.stays.lingering()
    }

    fn states(&self) -> Result<&Arc<dyn StateStore>, HandlerError> {
        self.0.deps.states.as_ref().ok_or(HandlerError::NoDatabase)
    }

    fn call_for_join(
        &self,
        auth: &AuthContext,
        handler: &Arc<Handler>,
        participant: &Participant,
        epoch: u64,
        purpose: Purpose<'_>,
    ) -> BoxFuture<'static, Result<GuardedAnswer<ChannelCalls>, HandlerError>> {
        let mut call = participant.call(Some(epoch), purpose, self.0.deps.clock.unix_ms());
        let (channel, handler) = (participant.channel.clone(), handler.clone());
        let states = auth.has_state(&channel.topic).then(|| self.states().cloned());
        let backend = self.0.backends.of(&channel.namespace, handler.url());
        Box::pin(async move {
            if let Some(states) = states {
                call.body = state::merged(&call.body, &states?.read(&channel).await?).into();
            }
            backend.call(&handler, channel, call, None).await
        })
    }

    /// A publisher without messages.
    fn publisher(&self, auth: &AuthContext, topic: Arc<str>) -> Publisher {
        Publisher {
            broker: self.0.deps.broker.clone(),
            supervisor: self.0.deps.supervisor.clone(),
            auth: auth.clone(),
            topic,
            messages: Vec::new(),
            answers_reserved: false,
            _counted: self.0.open_calls.clone(),
        }
    }
}
