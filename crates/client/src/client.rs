//! A session with one queue for all its events. `Connection` builds on it.

use std::fmt;
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use waxwing_base::clock::Clock;

use super::dial_options::{DIAL_MAX, DialOptions};
use super::driver::{Command, ConnectionInfo, Driver};
use super::event_queue::EventQueue;
use super::groups::{Dialer, Groups};
use super::handles::Router;
use super::lease::Leases;
use super::message::{ClientError, Confirm, Event, Outcome, Publish, ServerError, TopicResult};
use super::presence::{Track, Untrack};
use super::publish_queue::{PublishQueue, Queued};
use super::queries::Queries;
use super::session::{PresenceRequest, Session, Settings, SubscriptionRequest};
use super::spawn;
use super::tls::ClientTls;
use super::unconfirmed::Reporter;

/// Limit of commands that wait for the driver. Further calls wait until there is room.
const COMMANDS_MAX: usize = 64;
/// How long nodes remember the key of a publish.
const ONCE_WINDOW: Duration = Duration::from_secs(300);
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// Codes of errors after which a publish with a key is repeated.
const TEMPORARY_CODES: [&str; 5] =
    ["unknown", "draining", "not_ready", "rules_unknown", "superseded"];

/// Settings of a client. Start from `Options::from_env` or `Options::new`.
#[derive(Clone)]
pub struct Options {
    /// The nodes' gRPC addresses, as `host:port`. The nodes report further addresses.
    pub addresses: Vec<String>,
    /// The tenant. Empty: the key's first namespace, or the default namespace without a key.
    pub namespace: String,
    /// A key or a signed token, sent as a bearer token.
    pub key: Option<String>,
    /// `None`: connects without TLS.
    pub tls: Option<ClientTls>,
    /// Name and version of the library or tool, for operators.
    pub client: String,
    /// Names the application server for operators. Default: `PROGRAM@HOST`.
    pub name: String,
    /// How long the session outlives its connection. `None`: the node's default.
    pub linger: Option<Duration>,
    /// Limit for publishes that are not sent yet, in bytes. At the limit, publishing waits for
    /// room.
    pub outbox_bytes: usize,
    /// Limit for events that the application has not read yet, in bytes. At the limit, the client
    /// stops reading from the node. The node then queues messages up to its own limit, and reports
    /// a gap when it drops some. With `Connection`, each handle has this limit.
    pub inbox_bytes: usize,
}

impl fmt::Debug for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options")
            .field("addresses", &self.addresses)
            .field("namespace", &self.namespace)
            .field("client", &self.client)
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}

impl Options {
    pub fn new<A: Into<String>>(addresses: impl IntoIterator<Item = A>) -> Self {
        Self {
            addresses: addresses.into_iter().map(Into::into).collect(),
            namespace: String::new(),
            key: None,
            tls: None,
            client: concat!("waxwing-rust/", env!("CARGO_PKG_VERSION")).to_owned(),
            name: default_name(),
            linger: None,
            outbox_bytes: 1 << 20,
            inbox_bytes: 8 << 20,
        }
    }
}

fn default_name() -> String {
    let program = std::env::current_exe().unwrap_or_default();
    let host = nix::unistd::gethostname().unwrap_or_default();
    format!("{}@{}", program.file_name().unwrap_or_default().display(), host.display())
}

/// A handle of one session. Clones are cheap and share the session. The client closes when the last
/// clone is dropped.
///
/// Its calls have no time limit, and all topics share one `Events`. [`Connection`](crate::Connection)
/// is easier to use.
#[derive(Debug, Clone)]
pub struct Client {
    commands: mpsc::Sender<Command>,
    pub(crate) publish_queue: Arc<PublishQueue>,
    connection_info: Arc<Mutex<ConnectionInfo>>,
    dial_options: Arc<DialOptions>,
    reporter: Reporter,
    pub(crate) groups: Arc<Groups>,
}

/// The events of a client. Dropping this discards all further events.
#[derive(Debug)]
pub struct Events {
    event_queue: Arc<EventQueue>,
}

impl Client {
    /// Tries the addresses until a node accepts the session. Each address has 20 seconds. The
    /// client then stays connected until it is closed.
    pub async fn connect(options: Options) -> Result<(Self, Events), ClientError> {
        Self::connect_with_key(options, DIAL_MAX, || None).await
    }

    /// Like `connect`. A result of `current_key` replaces `Options::key` for one connection.
    /// `timeout` limits each try to reach a node.
    #[doc(hidden)]
    pub async fn connect_with_key(
        options: Options,
        timeout: Duration,
        current_key: impl Fn() -> Option<String> + Send + Sync + 'static,
    ) -> Result<(Self, Events), ClientError> {
        let mut dial_options = DialOptions::new(&options, current_key)?;
        dial_options.timeout = timeout;
        Self::start(options, Arc::new(dial_options), None).await
    }

    /// With a `router`, messages and presences go to handles instead of `Events`.
    pub(crate) async fn start(
        options: Options,
        dial_options: Arc<DialOptions>,
        router: Option<Arc<Router>>,
    ) -> Result<(Self, Events), ClientError> {
        let reporter = Reporter::default();
        let clock = Clock::new();
        let mut seed = [0; 8];
        // The seed only spreads clients over the nodes, so the clock is a sufficient fallback.
        let seed = match getrandom::fill(&mut seed) {
            Ok(()) => u64::from_le_bytes(seed),
            Err(_) => clock.unix_ms(),
        };
        let settings = Settings {
            addresses: options.addresses,
            client: options.client.clone(),
            name: options.name.clone(),
            linger: options.linger,
        };
        let publish_queue = Arc::new(PublishQueue::new(options.outbox_bytes));
        let event_queue = Arc::new(EventQueue::new(options.inbox_bytes));
        let connection_info = Arc::new(Mutex::new(ConnectionInfo::default()));
        let (commands, command_receiver) = mpsc::channel(COMMANDS_MAX);
        let (started, start) = oneshot::channel();
        let driver = Driver::new(
            Session::new(settings, seed),
            clock,
            Arc::clone(&dial_options),
            reporter.clone(),
            Arc::clone(&publish_queue),
            Arc::clone(&event_queue),
            Arc::clone(&connection_info),
            command_receiver,
            started,
            options.inbox_bytes,
            router,
        );
        let queue = Arc::clone(&publish_queue);
        spawn(async move {
            tokio::select! {
                biased;
                () = queue.fence_bursts() => {}
                () = driver.run() => {}
            }
        });
        let dialer = Dialer {
            options: Arc::clone(&dial_options),
            info: Arc::clone(&connection_info),
            client: options.client,
            name: options.name,
            transports: Arc::default(),
        };
        let groups = Arc::new(Groups::new(dialer, Arc::clone(&event_queue), reporter.clone()));
        let client =
            Self { commands, publish_queue, connection_info, dial_options, reporter, groups };
        start.await.unwrap_or(Err(ClientError::Closed))?;
        Ok((client, Events { event_queue }))
    }

    /// Subscribes and waits for the node's reply. Returns a result for each name, topics first,
    /// then patterns. Subscriptions outlive the connection.
    pub async fn subscribe<T: Into<String>, P: Into<String>>(
        &self,
        topics: impl IntoIterator<Item = T>,
        patterns: impl IntoIterator<Item = P>,
    ) -> Result<Vec<TopicResult>, ClientError> {
        let (topics, patterns) = (collect(topics), collect(patterns));
        let request = SubscriptionRequest { topics, patterns, ..SubscriptionRequest::default() };
        self.change_subscriptions(request).await
    }

    /// Like `subscribe`, for topics with history. Each topic comes with what the application has of
    /// it: a position, a time, an age like `5m`, or a number of messages. The messages since then
    /// arrive first. If some may be missing, a gap comes before them. Topics that the client has
    /// already subscribed to continue as before.
    pub async fn subscribe_since<T: Into<String>, S: Into<String>>(
        &self,
        topics: impl IntoIterator<Item = (T, S)>,
    ) -> Result<Vec<TopicResult>, ClientError> {
        let topics = topics.into_iter().map(|(topic, since)| (topic.into(), since.into()));
        let (topics, since) = topics.unzip::<String, String, _, _>();
        let request = SubscriptionRequest { topics, since, ..SubscriptionRequest::default() };
        self.change_subscriptions(request).await
    }

    pub async fn unsubscribe<T: Into<String>, P: Into<String>>(
        &self,
        topics: impl IntoIterator<Item = T>,
        patterns: impl IntoIterator<Item = P>,
    ) -> Result<Vec<TopicResult>, ClientError> {
        let (topics, patterns) = (collect(topics), collect(patterns));
        let request =
            SubscriptionRequest { unsubscribe: true, topics, patterns, since: Vec::new() };
        self.change_subscriptions(request).await
    }

    async fn change_subscriptions(
        &self,
        request: SubscriptionRequest,
    ) -> Result<Vec<TopicResult>, ClientError> {
        let (answer, receiver) = oneshot::channel();
        let command = Command::Subscribe { request, answer, handle: None };
        self.commands.send(command).await.map_err(|_| ClientError::Closed)?;
        receiver.await.unwrap_or(Err(ClientError::Closed))
    }

    /// Tracks a presence or changes its metadata. Returns the presence's reference once the node
    /// lists it. The client tracks the presence again after each reconnect, until it is untracked
    /// or the client closes. Dropping the future cancels a request that is not sent yet.
    pub async fn track(&self, track: Track) -> Result<String, ClientError> {
        self.request_one(PresenceRequest::Track(vec![track])).await
    }

    /// Tracks many presences at once, which is much cheaper than single calls. Returns a result for
    /// each one, in order.
    pub async fn track_all(
        &self,
        tracks: Vec<Track>,
    ) -> Result<Vec<Result<String, ServerError>>, ClientError> {
        if tracks.is_empty() {
            return Ok(Vec::new());
        }
        self.request_presence(PresenceRequest::Track(tracks)).await
    }

    /// Like `track_all`, but returns when the request is queued. The returned future resolves with
    /// the results.
    #[doc(hidden)]
    pub async fn begin_track_all(
        &self,
        tracks: Vec<Track>,
    ) -> Result<
        impl Future<Output = Result<Vec<Result<String, ServerError>>, ClientError>> + use<>,
        ClientError,
    > {
        let (answer, receiver) = oneshot::channel();
        let request = PresenceRequest::Track(tracks);
        let sent =
            self.commands.send(Command::Presence { request, answer, is_cancellable: false }).await;
        sent.map_err(|_| ClientError::Closed)?;
        Ok(async move { receiver.await.map_err(|_| ClientError::Closed) })
    }

    /// Changes a presence that this client tracks. Fails with `not_owner` if another session has
    /// taken the presence over.
    pub async fn update(&self, track: Track) -> Result<String, ClientError> {
        self.request_one(PresenceRequest::Update(vec![track])).await
    }

    pub async fn untrack(&self, untrack: Untrack) -> Result<(), ClientError> {
        self.request_one(PresenceRequest::Untrack(untrack)).await.map(drop)
    }

    /// Reports the presences of a topic and their changes as `Event::Presence`, until `unwatch`. A
    /// `Roster` keeps the list up to date.
    pub async fn watch(&self, topic: impl Into<String>) -> Result<(), ClientError> {
        self.request_one(PresenceRequest::Watch { topic: topic.into(), counts_only: false })
            .await
            .map(drop)
    }

    /// Like `watch`, but reports only the number of presences.
    pub async fn watch_counts(&self, topic: impl Into<String>) -> Result<(), ClientError> {
        self.request_one(PresenceRequest::Watch { topic: topic.into(), counts_only: true })
            .await
            .map(drop)
    }

    pub async fn unwatch(&self, topic: impl Into<String>) -> Result<(), ClientError> {
        self.request_one(PresenceRequest::Unwatch { topic: topic.into() }).await.map(drop)
    }

    async fn request_one(&self, request: PresenceRequest) -> Result<String, ClientError> {
        let answer = self.request_presence(request).await?.pop().ok_or(ClientError::Closed)?;
        Ok(answer?)
    }

    async fn request_presence(
        &self,
        request: PresenceRequest,
    ) -> Result<Vec<Result<String, ServerError>>, ClientError> {
        let (answer, receiver) = oneshot::channel();
        self.commands
            .send(Command::Presence { request, answer, is_cancellable: true })
            .await
            .map_err(|_| ClientError::Closed)?;
        receiver.await.map_err(|_| ClientError::Closed)
    }

    /// Publishes, and waits for the confirmation that `publish` requests. Dropping the future
    /// cancels a publish that is not sent yet.
    pub async fn publish(&self, publish: Publish<'_>) -> Result<Outcome, ClientError> {
        self.publish_queue.attempt().run(&publish, "").await
    }

    /// Publishes with a key of 1 to 255 bytes. Subscribers receive one message for a topic and key
    /// within 5 minutes.
    ///
    /// The client repeats the publish until a node confirms or refuses it. The outcome is `Unknown`
    /// after `timeout`, or 5 minutes at most. `Confirm::None` means `Confirm::Node` here.
    pub async fn publish_once(
        &self,
        mut publish: Publish<'_>,
        key: &str,
        timeout: Duration,
    ) -> Result<Outcome, ClientError> {
        if key.is_empty() {
            return Err(ClientError::Refused(ServerError {
                code: "invalid".to_owned(),
                message: "the idempotency key is empty".to_owned(),
                hint: "pass a key that names the message, such as order-7-paid".to_owned(),
            }));
        }
        if publish.confirm == Confirm::None {
            publish.confirm = Confirm::Node;
        }
        let tries = self.repeat_until_answered(&publish, key);
        tokio::time::timeout(timeout.min(ONCE_WINDOW), tries).await.unwrap_or(Ok(Outcome::Unknown))
    }

    async fn repeat_until_answered(
        &self,
        publish: &Publish<'_>,
        key: &str,
    ) -> Result<Outcome, ClientError> {
        let mut may_be_published = false;
        loop {
            match self.publish_queue.attempt().run(publish, key).await {
                Ok(Outcome::Unknown) => may_be_published = true,
                Err(ClientError::Refused(error)) if TEMPORARY_CODES.contains(&&*error.code) => {
                    may_be_published |= error.code == "unknown";
                }
                // An error would promise that nothing was published.
                Err(_) if may_be_published => return Ok(Outcome::Unknown),
                result => return result,
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Waits for room in the queue. The returned future resolves with the confirmation. Messages
    /// are sent in the order in which these calls return.
    pub async fn send(&self, publish: Publish<'_>) -> Result<Confirmation, ClientError> {
        match self.publish_queue.push(&publish, "").await? {
            Queued::Awaits(_, answer) => Ok(Confirmation { answer: Some(answer) }),
            Queued::Sent | Queued::Full => Ok(Confirmation { answer: None }),
        }
    }

    /// Like `send`, but returns `None` at once if the queue is full.
    pub fn try_send(&self, publish: &Publish<'_>) -> Result<Option<Confirmation>, ClientError> {
        Ok(match self.publish_queue.try_push(publish)? {
            Queued::Awaits(_, answer) => Some(Confirmation { answer: Some(answer) }),
            Queued::Sent => Some(Confirmation { answer: None }),
            Queued::Full => None,
        })
    }

    /// Waits until a node has all publishes that were queued before the call. Like `publish`, it
    /// has no time limit, and you can drop its future.
    ///
    /// Fails with `ClientError::Refused` if a publish with `Confirm::None` has failed since the
    /// previous flush. The code is `outcome_unknown` after a broken connection, or else the node's.
    pub async fn flush(&self) -> Result<(), ClientError> {
        self.publish_queue.flush().await
    }

    /// Sets the function that runs when a connection ends with unconfirmed messages: publishes with
    /// `Confirm::None`, or replies of services. It receives how many may be lost, and must not
    /// block. The client also logs a warning with `tracing`.
    pub fn on_unconfirmed(&self, callback: impl Fn(usize) + Send + Sync + 'static) {
        self.reporter.set(Arc::new(callback));
    }

    /// Leases of this session. They move with the session to other nodes, and end when the client
    /// closes. Use `Leases::new` for leases without a session.
    pub fn leases(&self) -> Leases {
        Leases::of_session(Arc::clone(&self.dial_options), Arc::clone(&self.connection_info))
    }

    pub(crate) fn queries(&self) -> Queries {
        Queries::new(Arc::clone(&self.dial_options), Arc::clone(&self.connection_info))
    }

    /// The public id of the session, as listed by `waxwing sessions`.
    pub fn session_id(&self) -> String {
        self.connection_info.lock().session_id.clone()
    }

    /// The node that the client receives from. `None`: the client is reconnecting.
    pub fn node(&self) -> Option<String> {
        self.connection_info.lock().node.clone()
    }

    /// The node's code for the last error that has ended a connection, such as `expired`. It is set
    /// before `Event::Disconnected`. `None` if the error did not come from a node.
    pub fn last_error_code(&self) -> Option<String> {
        self.connection_info.lock().error_code.clone()
    }

    /// After `close` has returned false: at most this many of the last publishes with
    /// `Confirm::None` are lost.
    pub fn unconfirmed_at_close(&self) -> usize {
        self.connection_info.lock().unconfirmed
    }

    /// Sends the queued publishes and ends the session, within a minute. Returns false if some
    /// publishes may not have reached the node.
    ///
    /// Services finish their requests first. The result is also false if that takes over 20 seconds.
    /// A `Member` that has not called `leave` ends at once, and its group receives a gap.
    pub async fn close(&self) -> bool {
        let has_finished = self.groups.close().await;
        let (done, closed) = oneshot::channel();
        match self.commands.send(Command::Close { done }).await {
            Ok(()) => closed.await.unwrap_or(false) && has_finished,
            Err(_) => false,
        }
    }
}

fn collect<T: Into<String>>(names: impl IntoIterator<Item = T>) -> Vec<String> {
    names.into_iter().map(Into::into).collect()
}

/// The pending result of a publish. Dropping it does not cancel the publish.
#[derive(Debug)]
pub struct Confirmation {
    answer: Option<oneshot::Receiver<Result<Outcome, ClientError>>>,
}

impl Confirmation {
    /// Returns whether the result is available without waiting.
    pub fn is_there(&self) -> bool {
        self.answer.as_ref().is_none_or(|answer| !answer.is_empty() || answer.is_terminated())
    }
}

impl Future for Confirmation {
    type Output = Result<Outcome, ClientError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        match &mut self.answer {
            None => Poll::Ready(Ok(Outcome::Sent)),
            // The client ended without an answer, so the outcome is unknown.
            Some(answer) => {
                Poll::Ready(ready!(Pin::new(answer).poll(cx)).unwrap_or(Ok(Outcome::Unknown)))
            }
        }
    }
}

impl Events {
    /// Returns `None` after the client has closed. Dropping the future loses no event.
    pub async fn next(&mut self) -> Option<Event> {
        poll_fn(|cx| self.event_queue.poll_next(cx)).await
    }

    /// Returns the next event if one is queued.
    pub fn try_next(&mut self) -> Option<Event> {
        let mut cx = Context::from_waker(std::task::Waker::noop());
        match self.event_queue.poll_next(&mut cx) {
            Poll::Ready(event) => event,
            Poll::Pending => None,
        }
    }
}

impl Drop for Events {
    fn drop(&mut self) {
        self.event_queue.stop_receiving();
    }
}
