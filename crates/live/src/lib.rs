//! Live pages: HTML that a backend renders, and that changes with events and messages. A *part* is
//! one live element of a page. The node keeps its state and its last HTML, and the backend keeps
//! nothing.
//!
//! - `claim` reads a part from its token, and `seal` protects the state that a page keeps. Both
//!   use `cipher`.
//! - `event` reads what pages send, and `frames` writes what they receive, with a `delta`.
//! - `call` and `answer` are the JSON that nodes and backends exchange.
//! - `piece` checks the streamed output and the rows that backends publish.
//! - `schedule` decides which calls are made, and which parts show their results.
//! - `site` is the task that does all this for the parts of one namespace.
//!
//! Invariants:
//!
//! - A namespace without parts has no task and no subscription.
//! - A part receives only HTML from a call for its user, or from a shared render.
//! - A part receives only signed pieces, from topics that its backend has named for it.

mod answer;
mod call;
mod cipher;
mod claim;
mod delta;
mod error;
mod event;
mod frames;
pub mod fuzz;
mod piece;
mod sample;
mod schedule;
mod seal;
mod site;
mod view;

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use waxwing_base::types::{Namespace, SessionId, Time};
use waxwing_broker::{AuthContext, Broker};
use waxwing_config::limits::LimitsHandle;
use waxwing_handlers::Handlers;
use waxwing_membership::MembershipHandle;
use waxwing_runtime::supervise::{Clock, Supervisor, Task};
use waxwing_webhook::{BackendDeps, Backends, HandlerReport, Transport};

pub use call::advice;
pub use claim::Claim;
pub use error::PartError;
pub use event::PageEvent;
pub use frames::{Page, failure_response};
pub use piece::Replay;
pub use sample::{Sample, SampleAnswer, SampleResult};

use call::LiveCalls;
use schedule::PartId;
use site::{Input, NewPart, Site, WaitingEvent, WaitingReplay};

/// Largest number of events of a part that wait for an earlier one.
const EVENTS_MAX: usize = 64;

#[derive(Debug, Clone)]
pub struct LiveDeps {
    pub transport: Arc<dyn Transport>,
    pub broker: Broker,
    /// Publishes the messages in answers.
    pub handlers: Handlers,
    pub membership: MembershipHandle,
    pub limits: LimitsHandle,
    pub supervisor: Supervisor,
    pub clock: Clock,
}

/// The live pages of a node. Cheap to clone.
#[derive(Clone)]
pub struct LivePages(Arc<Shared>);

struct Shared {
    deps: LiveDeps,
    backends: Backends<LiveCalls>,
    sites: Mutex<HashMap<Namespace, mpsc::UnboundedSender<Input>>>,
    last_part: AtomicU64,
    last_html: AtomicU64,
    parts: AtomicU64,
    groups: AtomicU64,
    html_bytes: Arc<AtomicU64>,
}

/// The join of a part.
#[derive(Debug)]
pub struct Join {
    /// What the part's token grants.
    pub auth: AuthContext,
    pub claim: Claim,
    pub page: Page,
    /// The reference of the join, as JSON.
    pub reference: Box<str>,
    /// When the join arrived.
    pub since: Time,
    pub seal: Option<String>,
    /// The page's version of LiveView. The reply repeats it.
    pub version: Option<String>,
}

/// A part of a page. Dropping this value ends the part.
#[derive(Debug)]
pub struct Part {
    id: PartId,
    site: mpsc::UnboundedSender<Input>,
    /// Each event without a result has a clone.
    open_events: Arc<()>,
}

/// The topic in which a part lists its user as online.
#[derive(Debug)]
pub enum Track {
    /// The first render will name it.
    Unknown,
    Known(Option<Arc<str>>),
}

impl Track {
    /// The claim has the topic of the first state, and a seal can have another state.
    pub fn at_join(claim: &Claim, seal: Option<&str>) -> Self {
        seal.map_or_else(|| Self::Known(claim.track().cloned()), |_| Self::Unknown)
    }
}

/// A change of a part that its connection must carry out.
#[derive(Debug)]
pub enum PartNews {
    /// The part lists its user in this topic, or in none.
    Tracks(Option<Arc<str>>, NextNews),
    Ended(PartEnd),
}

/// Receives the next `PartNews` of a part.
#[derive(Debug)]
pub struct NextNews(oneshot::Receiver<PartNews>);

impl NextNews {
    pub async fn receive(self) -> PartNews {
        let lost = PartEnd { error: PartError::Lost, has_joined: true };
        self.0.await.unwrap_or(PartNews::Ended(lost))
    }
}

/// Why the node has ended a part.
#[derive(Debug)]
pub struct PartEnd {
    pub error: PartError,
    /// Whether the join has its reply.
    pub has_joined: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LiveReport {
    pub handlers: Vec<HandlerReport>,
    pub parts: u64,
    /// Number of different renders that the parts need.
    pub groups: u64,
    pub html_bytes: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartReport {
    /// `lv:` and the part's id.
    pub channel: String,
    pub name: String,
    pub topics: Vec<String>,
    /// The code of the error if the last render has failed.
    pub failure: Option<&'static str>,
}

impl fmt::Debug for LivePages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LivePages").field("parts", &self.0.parts).finish_non_exhaustive()
    }
}

impl LivePages {
    pub fn new(deps: LiveDeps) -> Self {
        let backends = Backends::new(BackendDeps {
            transport: deps.transport.clone(),
            limits: deps.limits.clone(),
            supervisor: deps.supervisor.clone(),
            clock: deps.clock,
        });
        Self(Arc::new(Shared {
            deps,
            backends,
            sites: Mutex::default(),
            last_part: AtomicU64::new(0),
            last_html: AtomicU64::new(0),
            parts: AtomicU64::new(0),
            groups: AtomicU64::new(0),
            html_bytes: Arc::default(),
        }))
    }

    /// Adds a part. Its page receives the reply to the join after the first render.
    pub fn join(&self, join: Join) -> (Part, NextNews) {
        let id = PartId(self.0.last_part.fetch_add(1, Ordering::Relaxed));
        let namespace = join.auth.namespace().clone();
        let (news, next) = oneshot::channel();
        let mut sites = self.0.sites.lock();
        let running = sites.get(&namespace).filter(|site| !site.is_closed()).cloned();
        let site = running.unwrap_or_else(|| {
            #[allow(clippy::disallowed_methods, reason = "joins and events wait for their results")]
            let (site, inbox) = mpsc::unbounded_channel();
            let run = Box::pin(Site::new(self.0.clone(), namespace.clone()).run(inbox));
            self.0.deps.supervisor.spawn_in(&namespace, Task::LivePages, run);
            sites.insert(namespace, site.clone());
            site
        });
        // A site ends only under this lock, or with the node.
        let _ = site.send(Input::Join(Box::new(NewPart { id, join, news })));
        drop(sites);
        (Part { id, site, open_events: Arc::default() }, NextNews(next))
    }

    pub fn report(&self) -> LiveReport {
        let Shared { backends, parts, groups, html_bytes, .. } = &*self.0;
        let [parts, groups, html_bytes] =
            [parts, groups, html_bytes].map(|count| count.load(Ordering::Relaxed));
        LiveReport { handlers: backends.report(), parts, groups, html_bytes }
    }

    /// The parts of a session. Visits all parts of the namespace.
    pub fn parts_of(
        &self,
        namespace: &Namespace,
        session: SessionId,
    ) -> impl Future<Output = Vec<PartReport>> + Send + use<> {
        let (reply, replied) = oneshot::channel();
        if let Some(site) = self.0.sites.lock().get(namespace) {
            let _ = site.send(Input::Report(session, reply));
        }
        async { replied.await.unwrap_or_default() }
    }
}

impl Part {
    /// Passes an event to the backend, after the earlier ones. `auth` belongs to the part's newest
    /// token. After an error, the caller sends the reply: see [`failure_response`].
    pub fn send(
        &self,
        auth: AuthContext,
        event: PageEvent,
        reference: Option<Box<str>>,
    ) -> impl Future<Output = Result<(), PartError>> + Send + use<> {
        let (done, result) = oneshot::channel();
        let waiting = WaitingEvent { auth, event, reference, done };
        // The oldest event is with the backend.
        let has_room = Arc::strong_count(&self.open_events) - 1 <= EVENTS_MAX;
        let counted = has_room.then(|| self.open_events.clone());
        if has_room {
            let _ = self.site.send(Input::Event(self.id, Box::new(waiting)));
        }
        async move {
            let _counted = counted.ok_or(PartError::TooManyEvents)?;
            result.await.unwrap_or(Err(PartError::Lost))
        }
    }

    /// Sends the page earlier output of one of the part's topics. After an error, the caller sends
    /// the reply.
    pub fn replay(
        &self,
        replay: Replay,
        reference: Option<Box<str>>,
    ) -> impl Future<Output = Result<(), PartError>> + Send + use<> {
        let (done, result) = oneshot::channel();
        let waiting = WaitingReplay { id: self.id, replay, reference, done };
        let _ = self.site.send(Input::Replay(Box::new(waiting)));
        async { result.await.unwrap_or(Err(PartError::Lost)) }
    }

    /// Continues with a new token. The reply has a new seal, because the state in this token can
    /// differ, and because secrets are replaced. The future completes when the reply is sent.
    pub fn renew(
        &self,
        auth: AuthContext,
        reference: Option<Box<str>>,
    ) -> impl Future<Output = ()> + Send + use<> {
        let (done, answered) = oneshot::channel();
        let _ = self.site.send(Input::Renew { id: self.id, auth, reference, done });
        async { _ = answered.await }
    }
}

impl Drop for Part {
    fn drop(&mut self) {
        let _ = self.site.send(Input::Leave(self.id));
    }
}
