//! The task of one client that uses long polling. It keeps the client's channels between requests.
//!
//! Messages wait in the client's mailbox until a request takes them. So they have the same limit as
//! those of a WebSocket, and a gap takes the place of lost ones.
//!
//! When a draining node has closed its port, the request that waits may be the client's last one.
//! If the client has open calls to handlers, this request waits for all their answers.

use std::collections::VecDeque;
use std::future::{pending, poll_fn};
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::time::{Sleep, sleep};
use waxwing_base::types::Namespace;
use waxwing_broker::{DisconnectReason, EventReceiver};
use waxwing_pubsub::mailbox::MailboxEntry;
use waxwing_runtime::supervise::Task;

use crate::WebInner;
use crate::client::{Client, ClientStart, Ended};
use crate::entry::encode_all;
use crate::identity::Identity;
use crate::limits::{AddressPermit, Rates};
use crate::phoenix::ClientMessage;

/// A client without a request for this long has gone.
const IDLE_MAX: Duration = Duration::from_secs(15);
/// Like `IDLE_MAX`, for a client that leaves a draining node.
const LEAVING_IDLE_MAX: Duration = Duration::from_secs(1);
/// How long a session still publishes its earlier events after an invalid request.
const LAST_EVENTS_MAX: Duration = Duration::from_secs(1);
/// Number of bytes of messages in one answer. While so many wait, the client's messages wait, too.
const WRITE_BYTES_MAX: usize = 256 << 10;

/// Takes the elements of a JSON array, each with a comma behind it.
pub(super) type Waiting = oneshot::Sender<Vec<u8>>;

/// The messages of one request.
#[derive(Debug)]
pub(super) struct Push {
    /// `None` if the request is invalid. It ends the session, as an invalid frame ends a WebSocket.
    pub(super) messages: Option<Vec<ClientMessage>>,
    /// Length of the request's body.
    pub(super) len: usize,
    /// Completes when the messages are carried out.
    pub(super) done: oneshot::Sender<()>,
}

/// Passes requests to the task. Sending fails when the session has ended.
#[derive(Debug, Clone)]
pub(super) struct SessionHandle {
    pub(super) polls: mpsc::Sender<Waiting>,
    pub(super) pushes: mpsc::Sender<Push>,
    /// Whether the client has ever shown a valid token.
    pub(super) is_known: Arc<AtomicBool>,
    /// The namespace that the first request named.
    pub(super) named: Option<Namespace>,
}

struct PollSession {
    client: Client,
    polls: mpsc::Receiver<Waiting>,
    pushes: mpsc::Receiver<Push>,
    /// The mailbox of the client. `None` until its first join.
    receiver: Option<EventReceiver>,
    /// The request that waits for messages.
    waiting: Option<Waiting>,
    /// Elements that no request has taken.
    output: Vec<u8>,
    /// Messages of the last request that are not carried out.
    queue: VecDeque<ClientMessage>,
    /// The sender of `queue`.
    done: Option<oneshot::Sender<()>>,
    rates: Rates,
    is_known: Arc<AtomicBool>,
    place: Place,
}

/// The session's place in the table and among the connections of its address.
struct Place {
    shared: Arc<WebInner>,
    token: Arc<str>,
    _permit: AddressPermit,
}

impl Drop for Place {
    fn drop(&mut self) {
        self.shared.polls.remove(&self.token);
    }
}

/// Starts the task. Returns `false` if the node has too many sessions.
pub(super) fn open(
    shared: &Arc<WebInner>,
    from: SocketAddr,
    token: Arc<str>,
    start: ClientStart,
    permit: AddressPermit,
) -> bool {
    let ((polls, polls_of_task), (pushes, pushes_of_task)) = (mpsc::channel(1), mpsc::channel(1));
    let limits = shared.deps.limits.get();
    let is_known = Arc::new(AtomicBool::new(matches!(start.identity, Identity::Known(_))));
    let handle =
        SessionHandle { polls, pushes, is_known: is_known.clone(), named: start.named.clone() };
    if !shared.polls.insert(token.clone(), handle, limits.sessions) {
        return false;
    }
    let session = PollSession {
        client: Client::new(shared.clone(), start),
        polls: polls_of_task,
        pushes: pushes_of_task,
        receiver: None,
        waiting: None,
        output: Vec::new(),
        queue: VecDeque::new(),
        done: None,
        rates: Rates::new(&limits, shared.deps.clock.now()),
        is_known,
        place: Place { shared: shared.clone(), token, _permit: permit },
    };
    shared.deps.supervisor.spawn_for_client(Task::WebClient(from), Box::pin(session.run()));
    true
}

impl PollSession {
    /// Serves the client until it has gone or must leave.
    async fn run(mut self) {
        let shared = self.place.shared.clone();
        let shutdown = shared.deps.supervisor.shutdown();
        let mut departure = pin!(shared.deps.broker.departure());
        let port_closed = &shared.deps.broker.drain_signals().ports_closed;
        let mut idle = Box::pin(sleep(IDLE_MAX));
        let mut pause = None;
        loop {
            self.carry_out();
            self.take_answers();
            if self.answer() {
                idle.set(sleep(IDLE_MAX));
                // There is room for the answers to further messages.
                continue;
            }
            let (is_waiting, has_session) = (self.waiting.is_some(), self.receiver.is_some());
            let may_read = self.done.is_none();
            let is_open = !port_closed.is_cancelled();
            if !is_open {
                self.client.leave_after_calls();
            }
            let (is_leaving, has_calls) = (self.client.is_leaving(), self.client.has_open_calls());
            let Self { client, polls, pushes, receiver, waiting, .. } = &mut self;
            tokio::select! {
                () = poll_fn(|cx| client.poll_progress(cx)) => {}
                Some(newer) = polls.recv() => {
                    if let Some(older) = self.waiting.replace(newer) {
                        let _ = older.send(Vec::new());
                    }
                }
                Some(push) = next_push(pushes, &mut pause), if may_read => {
                    let Push { messages: Some(messages), len, done } = push else {
                        // The node has confirmed the earlier requests.
                        let published = poll_fn(|cx| client.poll_published(cx));
                        let _ = tokio::time::timeout(LAST_EVENTS_MAX, published).await;
                        return;
                    };
                    let (limits, now) = (shared.deps.limits.get(), shared.deps.clock.now());
                    if let Err(wait_us) = self.rates.charge_bytes(&limits, len, now) {
                        pause = Some(Box::pin(sleep(Duration::from_micros(wait_us))));
                    }
                    self.queue.extend(messages);
                    self.done = Some(done);
                }
                entries = take_entries(receiver), if is_waiting && !(is_leaving && has_calls) => {
                    if !self.take(entries) {
                        break;
                    }
                }
                () = abandoned(waiting), if is_waiting => {
                    self.waiting = None;
                    idle.set(sleep(IDLE_MAX));
                }
                () = &mut idle, if !is_waiting => return,
                () = sleep(LEAVING_IDLE_MAX), if !is_waiting && is_leaving && !has_calls => return,
                () = port_closed.cancelled(), if is_open && has_calls => {}
                // The broker ends the other sessions.
                () = &mut departure, if !has_session => break,
                () = shutdown.cancelled() => break,
            }
        }
        self.take_answers();
        self.answer();
    }

    /// Passes messages to the client as long as there is room for their answers.
    fn carry_out(&mut self) {
        while self.output.len() < WRITE_BYTES_MAX
            && self.client.may_receive()
            && let Some(message) = self.queue.pop_front()
        {
            self.client.receive(message);
        }
        if self.queue.is_empty()
            && let Some(done) = self.done.take()
        {
            let _ = done.send(());
        }
    }

    fn take_answers(&mut self) {
        while let Some(answer) = self.client.take_output() {
            self.output.extend_from_slice(&answer);
        }
        if let Some(newer) = self.client.take_receiver() {
            self.receiver = Some(newer);
            self.is_known.store(true, Ordering::Relaxed);
        }
    }

    /// Answers the waiting request if there is anything to send. Returns whether it did.
    fn answer(&mut self) -> bool {
        if self.output.is_empty() {
            return false;
        }
        let Some(waiting) = self.waiting.take() else { return false };
        if let Err(unsent) = waiting.send(std::mem::take(&mut self.output)) {
            self.output = unsent;
        }
        true
    }

    /// Returns `false` if the session must end.
    fn take(&mut self, taken: Result<Vec<MailboxEntry>, DisconnectReason>) -> bool {
        match taken {
            Ok(entries) => {
                let client = &self.client;
                let elements = encode_all(entries, client.message_form(), || client.topics());
                self.output.extend_from_slice(&elements);
                true
            }
            Err(reason) => {
                self.receiver = None;
                self.client.ended(&reason) == Ended::ChannelsLost
            }
        }
    }
}

/// Waits until the client may send again, and then for its next request.
async fn next_push(
    pushes: &mut mpsc::Receiver<Push>,
    pause: &mut Option<Pin<Box<Sleep>>>,
) -> Option<Push> {
    if let Some(until) = pause {
        until.await;
        *pause = None;
    }
    pushes.recv().await
}

async fn take_entries(
    receiver: &mut Option<EventReceiver>,
) -> Result<Vec<MailboxEntry>, DisconnectReason> {
    let Some(receiver) = receiver else { return pending().await };
    let mut entries = Vec::new();
    poll_fn(|cx| receiver.poll_entries(cx, WRITE_BYTES_MAX, &mut |entry| entries.push(entry)))
        .await?;
    Ok(entries)
}

/// Completes when the client has dropped its request, or got an answer without messages.
async fn abandoned(waiting: &mut Option<Waiting>) {
    match waiting {
        Some(waiting) => waiting.closed().await,
        None => pending().await,
    }
}
