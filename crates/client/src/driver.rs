//! The client's task. It owns the streams of all attachments and carries out the session's
//! decisions.

use std::collections::HashMap;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Sleep;
use tonic::transport::Channel;
use waxwing_base::clock::Clock;
use waxwing_base::types::TokenBytes;

use super::codec::ServerEvent;
use super::dedup::Deduplicator;
use super::event_queue::EventQueue;
use super::message::{ClientError, Event, Gap, GapReason, TopicResult};
use super::publish_queue::PublishQueue;
use super::session::{
    AttachmentId, CallId, Input, Output, PresenceAnswers, PresenceRequest, Session,
    SubscriptionRequest, TopicPosition,
};
use crate::catch_up::CatchUp;
use crate::connect::{self, Connector, error_code, status_reason};
use crate::dial_options::DialOptions;
use crate::handles::{HandleId, Router};
use crate::one_task::OneTask;
use crate::queries::{Queries, QueryChannel};
use crate::request_queue::RequestQueue;
use crate::round::Try;
use crate::scan::Batch;
use crate::session_stream::{PROXY_CLOSES, SessionStream};
use crate::transport::Transport;
use crate::unconfirmed::Reporter;

type SubscribeAnswer = oneshot::Sender<Result<Vec<TopicResult>, ClientError>>;

/// A call of the application.
#[derive(Debug)]
pub(crate) enum Command {
    Subscribe {
        request: SubscriptionRequest,
        answer: SubscribeAnswer,
        /// This handle receives the events that follow the reply.
        handle: Option<HandleId>,
    },
    Presence {
        request: PresenceRequest,
        answer: oneshot::Sender<PresenceAnswers>,
        /// A track or an update is not sent if its caller has stopped waiting.
        is_cancellable: bool,
    },
    Close {
        done: oneshot::Sender<bool>,
    },
}

/// Details of the connection, as shared with `Client` and `Leases`.
#[derive(Debug, Clone, Default)]
pub(crate) struct ConnectionInfo {
    pub(crate) session_id: String,
    pub(crate) node: Option<String>,
    /// The address of the node that the session is attached to.
    pub(crate) attached: Option<String>,
    /// The session's resume token.
    pub(crate) token: TokenBytes,
    /// Client addresses of the ready nodes, as reported by the last node.
    pub(crate) endpoints: Vec<String>,
    /// For `Client::last_error_code`.
    pub(crate) error_code: Option<String>,
    /// For `Client::unconfirmed_at_close`.
    pub(crate) unconfirmed: usize,
    /// The connection of the newest attachment, for `Queries`.
    pub(crate) channel: Option<(AttachmentId, QueryChannel)>,
    pub(crate) is_closed: bool,
}

pub(crate) struct Driver {
    pub(crate) session: Session,
    pub(crate) clock: Clock,
    dial_options: Arc<DialOptions>,
    reporter: Reporter,
    pub(crate) publish_queue: Arc<PublishQueue>,
    pub(crate) event_queue: Arc<EventQueue>,
    pub(crate) connection_info: Arc<Mutex<ConnectionInfo>>,
    pub(crate) commands: mpsc::Receiver<Command>,
    pub(crate) started: Option<oneshot::Sender<Result<(), ClientError>>>,
    pub(crate) held_bytes_max: usize,
    attachments: Vec<Attachment>,
    subscribe_calls: HashMap<CallId, (SubscribeAnswer, Option<HandleId>)>,
    /// The answer of each call, and whether the call is cancellable.
    presence_calls: HashMap<CallId, (oneshot::Sender<PresenceAnswers>, bool)>,
    router: Option<Arc<Router>>,
    catch_up: CatchUp,
    last_call: CallId,
    dedup: Deduplicator,
    closing: Vec<oneshot::Sender<bool>>,
    /// Unconfirmed publishes of the attachments that have ended during the close.
    lost_at_close: u64,
    closed: bool,
    /// A proxy has closed a connection. Proxies limit the calls of a connection, so queries then
    /// use a separate one.
    has_proxy: bool,
    events: Vec<ServerEvent>,
}

/// An event that the driver handles.
enum Signal {
    Command(Option<Command>),
    Connected(AttachmentId),
    /// `Driver::events` has the next events.
    Events(AttachmentId),
    Ended(AttachmentId, Result<(), String>),
    /// An open stream has ended with an error.
    Failed(AttachmentId, tonic::Status),
    WatchLost(String),
    Tick,
}

impl Driver {
    #[expect(clippy::too_many_arguments, reason = "called once")]
    pub(crate) fn new(
        session: Session,
        clock: Clock,
        dial_options: Arc<DialOptions>,
        reporter: Reporter,
        publish_queue: Arc<PublishQueue>,
        event_queue: Arc<EventQueue>,
        connection_info: Arc<Mutex<ConnectionInfo>>,
        commands: mpsc::Receiver<Command>,
        started: oneshot::Sender<Result<(), ClientError>>,
        held_bytes_max: usize,
        router: Option<Arc<Router>>,
    ) -> Self {
        let queries = Queries::new(Arc::clone(&dial_options), Arc::clone(&connection_info));
        Self {
            catch_up: CatchUp::new(Arc::clone(&event_queue), queries, held_bytes_max),
            router,
            session,
            clock,
            dial_options,
            reporter,
            publish_queue,
            event_queue,
            connection_info,
            commands,
            started: Some(started),
            held_bytes_max,
            attachments: Vec::new(),
            subscribe_calls: HashMap::new(),
            presence_calls: HashMap::new(),
            last_call: 0,
            dedup: Deduplicator::default(),
            closing: Vec::new(),
            lost_at_close: 0,
            closed: false,
            has_proxy: false,
            events: Vec::new(),
        }
    }

    /// Runs until the client is closed, or until the first connection has failed.
    pub(crate) async fn run(mut self) {
        self.decide(Input::Start);
        let mut timer: Pin<Box<Sleep>> = Box::pin(tokio::time::sleep(connect::IDLE));
        let mut armed = None;
        while !self.closed {
            let deadline = self.session.deadline();
            if deadline != armed || timer.is_elapsed() {
                armed = deadline;
                let wait = deadline.map_or(connect::IDLE, |at| at.since(self.clock.now()));
                timer.set(tokio::time::sleep(wait));
            }
            let signal = poll_fn(|cx| self.poll_signal(cx, timer.as_mut())).await;
            self.on_signal(signal);
            // A busy stream is always ready, so the driver must yield to other tasks.
            tokio::task::consume_budget().await;
        }
    }

    fn poll_signal(&mut self, cx: &mut Context<'_>, timer: Pin<&mut Sleep>) -> Poll<Signal> {
        if let Poll::Ready(command) = self.poll_command(cx) {
            return Poll::Ready(Signal::Command(command));
        }
        if let Some(topic) = self.event_queue.take_lost_watch(cx) {
            return Poll::Ready(Signal::WatchLost(topic));
        }
        self.catch_up.poll(cx);
        // The driver stops reading if the event queue is full, unless a caller waits for a reply.
        // The reply may follow the unread messages.
        let full = self.event_queue.poll_room(cx).is_pending()
            && !self.session.is_busy()
            && self.publish_queue.poll_waiting(cx).is_pending();
        for attachment in &mut self.attachments {
            let paused = if attachment.delivers {
                full
            } else {
                // The limit for held messages is reached. Reading continues when they are
                // delivered.
                attachment.held_bytes > 2 * self.held_bytes_max
            };
            if let Poll::Ready(signal) = attachment.poll(cx, paused, &mut self.events) {
                return Poll::Ready(signal);
            }
        }
        timer.poll(cx).map(|()| Signal::Tick)
    }

    fn poll_command(&mut self, cx: &mut Context<'_>) -> Poll<Option<Command>> {
        if let Some(command) = self.router.as_ref().and_then(|it| it.take_command(Some(cx.waker())))
        {
            return Poll::Ready(Some(command));
        }
        if self.commands.is_closed() && self.commands.is_empty() && !self.closing.is_empty() {
            // All handles are dropped, and the client is already closing.
            return Poll::Pending;
        }
        self.commands.poll_recv(cx)
    }

    fn on_signal(&mut self, signal: Signal) {
        match signal {
            Signal::Command(Some(Command::Subscribe { request, answer, handle })) => {
                if request.unsubscribe {
                    request.topics.iter().for_each(|topic| self.catch_up.forget(topic));
                }
                self.last_call += 1;
                let call = self.last_call;
                self.subscribe_calls.insert(call, (answer, handle));
                self.decide(Input::Subscribe { call, request });
            }
            Signal::Command(Some(Command::Presence { request, answer, is_cancellable })) => {
                self.last_call += 1;
                let call = self.last_call;
                self.presence_calls.insert(call, (answer, is_cancellable));
                self.decide(Input::Presence { call, request });
            }
            Signal::Command(Some(Command::Close { done })) => self.close(done),
            // The last handle was dropped without `close`, so no caller waits for the result.
            Signal::Command(None) => self.close(oneshot::channel().0),
            Signal::Connected(id) => self.decide(Input::Connected(id)),
            Signal::Events(id) => self.on_events(id),
            Signal::Ended(id, end) => {
                if end.is_ok() && self.find(id).is_some_and(|it| it.request_queue.is_done()) {
                    self.publish_queue.confirm_all(id);
                }
                self.decide(Input::Ended(id, end));
            }
            Signal::Failed(id, status) => {
                let code = Some(error_code(&status)).filter(|code| !code.is_empty());
                self.connection_info.lock().error_code = code.map(str::to_owned);
                self.decide(Input::Ended(id, Err(status_reason(&status))));
            }
            Signal::WatchLost(topic) => self.decide(Input::WatchLost(topic)),
            Signal::Tick => self.decide(Input::Tick),
        }
    }

    fn close(&mut self, done: oneshot::Sender<bool>) {
        // An untrack with a linger must precede the bye.
        while let Some(command) = self.router.as_ref().and_then(|it| it.take_command(None)) {
            self.on_signal(Signal::Command(Some(command)));
        }
        self.closing.push(done);
        self.publish_queue.refuse_more();
        self.decide(Input::Close);
    }

    fn on_events(&mut self, id: AttachmentId) {
        let mut events = std::mem::take(&mut self.events);
        events.drain(..).for_each(|event| self.on_event(id, event));
        self.events = events;
    }

    fn on_event(&mut self, id: AttachmentId, event: ServerEvent) {
        match event {
            ServerEvent::Batch(batch) => self.deliver_or_hold(id, HeldEvent::Batch(batch)),
            // After a reconnect, the session reports gaps itself, only for names that need one.
            ServerEvent::Gap(gap) if gap.reason == GapReason::Reconnected => {}
            ServerEvent::Gap(gap) => self.deliver_or_hold(id, HeldEvent::Event(Event::Gap(gap))),
            // The held snapshot of the new attachment would undo this later change.
            ServerEvent::Presence(_) if self.session.moving_to().is_some_and(|to| to != id) => {}
            ServerEvent::Presence(event) => {
                self.deliver_or_hold(id, HeldEvent::Event(Event::Presence(event)));
            }
            ServerEvent::Reply(reply) => {
                if self.publish_queue.on_reply(id, &reply) {
                    self.report_answered();
                } else {
                    self.decide(Input::Replied(id, reply));
                }
            }
            ServerEvent::Welcome(welcome) => {
                if let Some(frame_max) = self.find(id).map(|attachment| attachment.frame_max) {
                    self.publish_queue.set_frame_max(frame_max);
                }
                self.decide(Input::Welcomed(id, welcome));
            }
            ServerEvent::GoAway(go_away) => {
                self.has_proxy |= go_away.reason == PROXY_CLOSES;
                self.decide(Input::GoAway(id, go_away));
            }
            ServerEvent::Endpoints(addresses) => {
                self.connection_info.lock().endpoints.clone_from(&addresses);
                self.decide(Input::Endpoints(addresses));
            }
            ServerEvent::Mark { topic, position } => {
                let position = TopicPosition { topic, position, is_new: false };
                self.deliver_or_hold(id, HeldEvent::Positions(vec![position]));
            }
        }
    }

    fn report_answered(&mut self) {
        if let Some(id) = self.session.awaits_answers()
            && self.publish_queue.unanswered(id) == 0
        {
            self.decide(Input::AllAnswered(id));
        }
    }

    fn decide(&mut self, input: Input) {
        // After these inputs, the session may send the calls that have waited for a connection.
        if matches!(input, Input::Welcomed(..) | Input::Ended(..) | Input::Tick) {
            self.presence_calls.retain(|call, (answer, is_cancellable)| {
                !(*is_cancellable && answer.is_closed() && self.session.cancel_track(*call))
            });
        }
        self.session.handle(input, self.clock.now());
        while let Some(output) = self.session.poll_output() {
            self.perform(output);
        }
        // The session may have started to wait for answers that have already arrived.
        if let Some(id) = self.session.awaits_answers()
            && self.publish_queue.unanswered(id) == 0
        {
            self.session.handle(Input::AllAnswered(id), self.clock.now());
            while let Some(output) = self.session.poll_output() {
                self.perform(output);
            }
        }
    }

    fn perform(&mut self, output: Output) {
        match output {
            Output::Connect { attachment, to } => self.connect(attachment, to),
            Output::Send { attachment, request } => self.send(attachment, request),
            Output::Publishes(owner) => {
                if let Some((previous, fence)) = self.publish_queue.set_owner(owner) {
                    self.send(previous, fence);
                }
                if let Some(attachment) = owner.and_then(|id| self.find(id)) {
                    attachment.request_queue.wake();
                    let channel = owner.zip(attachment.channel.clone());
                    self.connection_info.lock().channel = channel;
                }
            }
            Output::Deliver(id) => {
                let Some(attachment) = self.find(id) else { return };
                attachment.delivers = true;
                attachment.held_bytes = 0;
                for held in std::mem::take(&mut attachment.held) {
                    self.deliver(held);
                }
            }
            Output::Drop(id) => {
                if let Some(attachment) = self.find(id) {
                    attachment.request_queue.stop();
                    let held = std::mem::take(&mut attachment.held).into_iter();
                    let answers = held.filter(|event| matches!(event, HeldEvent::Answer(..)));
                    answers.for_each(|answer| self.deliver(answer));
                }
                self.attachments.retain(|attachment| attachment.id != id);
                self.connection_info.lock().channel.take_if(|(of, _)| *of == id);
                let lost = self.publish_queue.lost(id);
                if self.closing.is_empty() {
                    self.reporter.report(lost);
                } else {
                    self.lost_at_close += lost;
                }
            }
            Output::Event(event) => self.emit(event),
            Output::Positions { attachment, positions } => {
                self.deliver_or_hold(attachment, HeldEvent::Positions(positions));
            }
            Output::Missed { attachment, topics } => {
                let gap = Event::Gap(Gap::reconnected(topics));
                self.deliver_or_hold(attachment, HeldEvent::Event(gap));
            }
            Output::Answer { call, result } => {
                let Some((answer, handle)) = self.subscribe_calls.remove(&call) else { return };
                let event = HeldEvent::Answer(answer, result.map_err(ClientError::Refused), handle);
                // A handle needs its position, which is held during a move.
                match handle.and(self.session.moving_to()) {
                    Some(next) => self.deliver_or_hold(next, event),
                    None => self.deliver(event),
                }
            }
            Output::AnswerPresence { call, answers } => {
                if let Some((answer, _)) = self.presence_calls.remove(&call) {
                    let _ = answer.send(answers);
                }
            }
            Output::Watching { attachment, topic } => {
                self.deliver_or_hold(attachment, HeldEvent::Watching(topic));
            }
            Output::Started => self.start(Ok(())),
            Output::GaveUp(tried) => self.start(Err(ClientError::Unreachable { tried })),
            Output::Closed { clean } => {
                let clean = clean && !self.publish_queue.has_queued();
                let lost = self.lost_at_close + self.publish_queue.unsent();
                self.reporter.report(lost);
                if !clean {
                    self.connection_info.lock().unconfirmed =
                        lost.max(self.publish_queue.unconfirmed()) as usize;
                }
                for done in self.closing.drain(..) {
                    let _ = done.send(clean);
                }
                self.closed = true;
            }
        }
        let mut connection_info = self.connection_info.lock();
        if connection_info.node.as_deref() != self.session.node() {
            connection_info.node = self.session.node().map(str::to_owned);
        }
        if connection_info.session_id != self.session.session_id() {
            connection_info.session_id = self.session.session_id().to_owned();
        }
        if connection_info.attached.as_deref() != self.session.attached_at() {
            connection_info.attached = self.session.attached_at().map(str::to_owned);
        }
        if connection_info.token != *self.session.token() {
            connection_info.token = self.session.token().clone();
        }
        if connection_info.endpoints != self.session.endpoints() {
            connection_info.endpoints = self.session.endpoints().to_vec();
        }
    }

    fn start(&mut self, result: Result<(), ClientError>) {
        if let Some(started) = self.started.take() {
            let _ = started.send(result);
        }
    }

    fn send(&mut self, id: AttachmentId, request: super::session::Request) {
        let Some(attachment) = self.attachments.iter_mut().find(|a| a.id == id) else { return };
        if let Some(refusal) = attachment.request_queue.send(request, attachment.frame_max) {
            // `decide` performs the outputs that follow from this.
            self.session.handle(Input::Replied(id, refusal), self.clock.now());
        }
    }

    fn find(&mut self, id: AttachmentId) -> Option<&mut Attachment> {
        self.attachments.iter_mut().find(|attachment| attachment.id == id)
    }
}

/// Also runs if the task panics, or if its runtime ends. Calls then fail instead of waiting.
impl Drop for Driver {
    fn drop(&mut self) {
        if !self.closed {
            let lost = self.attachments.iter().map(|it| self.publish_queue.lost(it.id));
            self.reporter.report(lost.sum::<u64>() + self.publish_queue.unsent());
        }
        self.publish_queue.close();
        {
            let info = &mut *self.connection_info.lock();
            (info.is_closed, info.node, info.channel) = (true, None, None);
        }
        self.router.iter().for_each(|router| router.close());
        self.catch_up.close();
        self.event_queue.close();
    }
}

struct Attachment {
    id: AttachmentId,
    stream: Stream,
    /// For `Queries`. Set when the stream opens.
    channel: Option<QueryChannel>,
    request_queue: RequestQueue,
    /// Size of the largest message that the node accepts.
    frame_max: usize,
    /// Whether messages go to the application. Otherwise they are held.
    delivers: bool,
    held: Vec<HeldEvent>,
    held_bytes: usize,
}

enum Stream {
    Connecting(BoxFuture<'static, Result<(SessionStream, Channel), tonic::Status>>),
    Open(Box<SessionStream>),
    Ended,
}

enum HeldEvent {
    Batch(Batch),
    Event(Event),
    Positions(Vec<TopicPosition>),
    /// The topic's next event starts a snapshot.
    Watching(String),
    Answer(SubscribeAnswer, Result<Vec<TopicResult>, ClientError>, Option<HandleId>),
}

impl Attachment {
    fn poll(
        &mut self,
        cx: &mut Context<'_>,
        paused: bool,
        events: &mut Vec<ServerEvent>,
    ) -> Poll<Signal> {
        let end = match &mut self.stream {
            Stream::Connecting(connecting) => match ready!(connecting.as_mut().poll(cx)) {
                Ok((stream, channel)) => {
                    let channel =
                        QueryChannel { channel, arrivals: Arc::clone(&stream.transport.arrivals) };
                    (self.frame_max, self.channel) = (stream.frame_max(), Some(channel));
                    self.stream = Stream::Open(Box::new(stream));
                    return Poll::Ready(Signal::Connected(self.id));
                }
                Err(status) => Signal::Ended(self.id, Err(status_reason(&status))),
            },
            Stream::Open(stream) => match ready!(stream.poll_events(cx, paused, events)) {
                Some(Ok(())) => return Poll::Ready(Signal::Events(self.id)),
                Some(Err(status)) => Signal::Failed(self.id, status),
                None => Signal::Ended(self.id, Ok(())),
            },
            Stream::Ended => return Poll::Pending,
        };
        self.stream = Stream::Ended;
        Poll::Ready(end)
    }
}

impl Driver {
    fn connect(&mut self, id: AttachmentId, to: Try) {
        let (request_queue, options) = (RequestQueue::new(), Arc::clone(&self.dial_options));
        let source = request_queue.source(id, Arc::clone(&self.publish_queue));
        let has_proxy = self.has_proxy;
        let connecting = async move {
            let transport = Arc::new(Transport::new(&to, &options, Some(OneTask::default()))?);
            let stream = SessionStream::reach(&to, &options, source, transport).await?;
            let mut channel = stream.transport.channel().await?;
            if has_proxy && let Ok(endpoint) = connect::endpoint(&to.address, options.timeout) {
                channel = Connector::new(options.tls.as_ref()).connect_lazily(&endpoint);
            }
            Ok((stream, channel))
        };
        self.attachments.push(Attachment {
            id,
            stream: Stream::Connecting(Box::pin(connecting)),
            channel: None,
            request_queue,
            frame_max: connect::DEFAULT_FRAME_MAX,
            delivers: false,
            held: Vec::new(),
            held_bytes: 0,
        });
    }

    fn deliver_or_hold(&mut self, id: AttachmentId, event: HeldEvent) {
        let Some(attachment) = self.attachments.iter_mut().find(|a| a.id == id) else { return };
        if attachment.delivers {
            return self.deliver(event);
        }
        attachment.held_bytes += match &event {
            HeldEvent::Batch(batch) => batch.encoded_len(),
            HeldEvent::Event(Event::Presence(event)) => 256 + event.bytes(),
            HeldEvent::Positions(positions) => {
                positions.iter().map(|one| one.topic.len() + one.position.len()).sum()
            }
            HeldEvent::Event(_) | HeldEvent::Watching(_) | HeldEvent::Answer(..) => 256,
        };
        attachment.held.push(event);
        if attachment.held_bytes > self.held_bytes_max {
            self.decide(Input::HeldFull(id));
        }
    }

    fn deliver(&mut self, event: HeldEvent) {
        match event {
            HeldEvent::Event(event) => self.emit(event),
            HeldEvent::Answer(answer, result, handle) => {
                if let Some((router, handle)) = self.router.as_ref().zip(handle) {
                    router.activate(handle, &self.session);
                }
                let _ = answer.send(result);
            }
            HeldEvent::Watching(topic) => self.event_queue.watching(&topic),
            HeldEvent::Positions(positions) => {
                for TopicPosition { topic, position, is_new } in positions {
                    if is_new {
                        self.dedup.forget(&topic);
                    }
                    self.session.set_position(&topic, &position);
                    if let Some(router) = &self.router {
                        router.mark(&topic, &self.session);
                    }
                }
            }
            HeldEvent::Batch(mut batch) => {
                self.dedup.filter(&mut batch);
                if !batch.is_empty() {
                    if self.router.is_none() {
                        self.catch_up.begin_if_full(&batch, self.session.positions());
                    }
                    self.session.delivered(&batch);
                    self.emit(Event::Messages(batch));
                }
            }
        }
    }

    /// Passes an event to the application.
    fn emit(&mut self, event: Event) {
        let rest = match &self.router {
            Some(router) => router.route(event, &self.session),
            None => self.catch_up.route(event),
        };
        if let Some(event) = rest {
            self.event_queue.push(event);
        }
    }
}
