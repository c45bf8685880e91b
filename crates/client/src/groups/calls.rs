//! The stream that the requests and responses of a client share. Its first use opens it.
//!
//! Invariant: a request is sent once at most.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::codec;
use super::responses::Responses;
use super::stream::{Dialer, Stream, backoff, checked, error};
use crate::codec::ServerEvent;
use crate::event_queue::EventQueue;
use crate::session::Reply;
use crate::unconfirmed::{Reporter, fenced_by};
use crate::{Client, ClientError, Event, spawn};

const TIMEOUT: Duration = Duration::from_secs(5);

/// A request to send, with its options.
#[derive(Debug, Clone, Copy)]
#[must_use]
pub struct Call<'a> {
    topic: &'a str,
    payload: &'a [u8],
    event: &'a str,
    headers: &'a [(&'a str, &'a str)],
    timeout: Duration,
}

impl<'a> Call<'a> {
    pub fn new(topic: &'a str, payload: &'a [u8]) -> Self {
        Self { topic, payload, event: "", headers: &[], timeout: TIMEOUT }
    }

    pub fn event(self, event: &'a str) -> Self {
        Self { event, ..self }
    }

    pub fn headers(self, headers: &'a [(&'a str, &'a str)]) -> Self {
        Self { headers, ..self }
    }

    /// Default: 5 seconds.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }
}

/// Why a request has no reply.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RequestError {
    #[error(
        "no group serves this topic (no_responders); start the service, or check the topic and the namespace"
    )]
    NoResponders,
    /// The handler's error.
    #[error("{0} (request_failed)")]
    Failed(String),
    #[error(
        "no reply within {0:?}, but the handler may have run; check the service, or allow more time"
    )]
    Timeout(Duration),
    #[error(
        "the connection broke, and the handler may have run; repeat the request if that is safe"
    )]
    Unknown,
    #[error(transparent)]
    Client(#[from] ClientError),
}

impl Client {
    /// Sends a request to one member of each group of the topic, and returns the first reply. The
    /// client never repeats a request.
    pub async fn request(&self, call: Call<'_>) -> Result<Bytes, RequestError> {
        let reply = tokio::time::timeout(call.timeout, self.groups.calls.call(call)).await;
        let Reply { error, payload, .. } =
            reply.map_err(|_| RequestError::Timeout(call.timeout))??;
        let Some(error) = error else { return Ok(payload) };
        Err(match error.code.as_str() {
            "no_responders" => RequestError::NoResponders,
            "request_failed" => RequestError::Failed(error.message),
            _ => ClientError::Refused(error).into(),
        })
    }
}

#[derive(Debug)]
pub(super) struct Calls {
    pub(super) dialer: Dialer,
    pub(super) events: Arc<EventQueue>,
    current: Arc<tokio::sync::Mutex<Option<Arc<Outlet>>>>,
    /// Whether the client is closed. The task of each stream holds a receiver.
    is_closed: watch::Sender<bool>,
    reporter: Reporter,
    /// The unconfirmed responses of each stream.
    responses: Mutex<Vec<Weak<Responses>>>,
}

/// The sending side of a stream. The stream ends in order when its last user drops this.
#[derive(Debug)]
struct Outlet {
    sender: mpsc::Sender<BytesMut>,
    frame_max: usize,
    callers: Mutex<Callers>,
    responses: Arc<Responses>,
    _in_use: DropGuard,
}

#[derive(Debug, Default)]
struct Callers {
    last_id: u64,
    waiting: HashMap<u64, oneshot::Sender<Reply>>,
    has_ended: bool,
}

/// Removes its entry from `Callers`, also after a timeout.
struct Waiting<'a>(&'a Outlet, u64);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.callers.lock().waiting.remove(&self.1);
    }
}

impl Calls {
    pub(super) fn new(dialer: Dialer, events: Arc<EventQueue>, reporter: Reporter) -> Self {
        Self {
            dialer,
            events,
            current: Arc::default(),
            is_closed: watch::Sender::default(),
            reporter,
            responses: Mutex::default(),
        }
    }

    async fn call(self: &Arc<Self>, call: Call<'_>) -> Result<Reply, RequestError> {
        let (outlet, permit) = self.reserve().await?;
        let (answer, reply) = oneshot::channel();
        let waiting = {
            let callers = &mut *outlet.callers.lock();
            if callers.has_ended {
                return Err(RequestError::Unknown);
            }
            callers.last_id += 1;
            callers.waiting.insert(callers.last_id, answer);
            Waiting(&outlet, callers.last_id)
        };
        let frame = codec::call(
            waiting.1,
            call.topic,
            call.payload,
            call.event,
            call.headers,
            call.timeout,
        );
        let frame = checked(frame, outlet.frame_max).map_err(ClientError::from)?;
        permit.send(frame);
        reply.await.map_err(|_| RequestError::Unknown)
    }

    pub(super) async fn respond(
        self: &Arc<Self>,
        reply_to: &str,
        result: Result<Bytes, String>,
    ) -> Result<(), ClientError> {
        let late = |_| error("no_node", "no node has accepted it in time", "check the nodes");
        let (outlet, permit) =
            tokio::time::timeout(TIMEOUT, self.reserve()).await.map_err(late)??;
        let frame =
            |payload, error| checked(codec::response(reply_to, payload, error), outlet.frame_max);
        let first = match result {
            Ok(payload) => frame(payload, String::new()),
            Err(error) => frame(Bytes::new(), error),
        };
        let frame = first.or_else(|error| {
            frame(Bytes::new(), format!("the reply is too large: {}", error.message))
        })?;
        outlet.responses.send(permit, frame);
        if outlet.callers.lock().has_ended {
            outlet.responses.report();
        }
        Ok(())
    }

    /// Waits until the node has all responses, and open requests have their replies.
    pub(super) async fn close(&self) {
        self.is_closed.send_replace(true);
        let closing = async {
            *self.current.lock().await = None;
            self.is_closed.closed().await;
        };
        let _ = tokio::time::timeout(TIMEOUT, closing).await;
        // The program may end before a stream that is late.
        let late = std::mem::take(&mut *self.responses.lock());
        late.iter().filter_map(Weak::upgrade).for_each(|responses| responses.report());
    }

    /// Waits for a stream with room for one frame. The caller limits the time.
    async fn reserve(
        self: &Arc<Self>,
    ) -> Result<(Arc<Outlet>, mpsc::OwnedPermit<BytesMut>), ClientError> {
        let mut attempt = 0;
        loop {
            match self.outlet().await {
                Ok(outlet) => {
                    if let Ok(permit) = outlet.sender.clone().reserve_owned().await {
                        return Ok((outlet, permit));
                    }
                }
                Err(ClientError::Unreachable { .. }) => {}
                Err(refusal) => return Err(refusal),
            }
            attempt += 1;
            tokio::time::sleep(backoff(attempt)).await;
        }
    }

    async fn outlet(self: &Arc<Self>) -> Result<Arc<Outlet>, ClientError> {
        let mut current = Arc::clone(&self.current).lock_owned().await;
        if let Some(outlet) = current.as_ref().filter(|it| !it.callers.lock().has_ended) {
            return Ok(Arc::clone(outlet));
        }
        let (calls, (opened, outlet)) = (Arc::clone(self), oneshot::channel());
        let mut is_closed = self.is_closed.subscribe();
        // A slow lookup can take longer than a request may. Later requests then have the stream.
        spawn(async move {
            let stream = tokio::select! {
                biased;
                _ = is_closed.wait_for(|is_closed| *is_closed) => return,
                stream = calls.dialer.dial(None, "") => stream,
            };
            let _ = opened.send(stream.map(|it| Arc::clone(current.insert(calls.start(it)))));
        });
        outlet.await.unwrap_or(Err(ClientError::Closed))
    }

    fn start(self: &Arc<Self>, mut stream: Stream) -> Arc<Outlet> {
        let unused = CancellationToken::new();
        let responses = Arc::new(Responses::new(self.reporter.clone()));
        let mut all = self.responses.lock();
        all.retain(|it| it.strong_count() > 0);
        all.push(Arc::downgrade(&responses));
        drop(all);
        let outlet = Arc::new(Outlet {
            sender: stream.sender.clone(),
            frame_max: stream.reader.frame_max(),
            callers: Mutex::default(),
            responses: Arc::clone(&responses),
            _in_use: unused.clone().drop_guard(),
        });
        let replies = Replies { calls: Arc::downgrade(self), outlet: Arc::downgrade(&outlet) };
        let running = self.is_closed.subscribe();
        spawn(async move {
            let sender = stream.sender.clone();
            let is_unused = tokio::select! {
                biased;
                () = responses.fence_bursts(sender) => false,
                _ = replies.read(&mut stream, &responses) => false,
                () = unused.cancelled() => true,
            };
            if is_unused {
                stream.bye().await;
                if replies.read(&mut stream, &responses).await.is_ok() {
                    responses.settle(u64::MAX);
                }
            }
            if let Some(outlet) = replies.outlet.upgrade() {
                *outlet.callers.lock() = Callers { has_ended: true, ..Callers::default() };
            }
            responses.report();
            drop(running);
        });
        outlet
    }
}

/// The receiving side of a stream.
#[derive(Clone)]
struct Replies {
    calls: Weak<Calls>,
    outlet: Weak<Outlet>,
}

impl Replies {
    async fn read(&self, stream: &mut Stream, responses: &Responses) -> Result<(), String> {
        while let Some(event) = stream.next().await? {
            match event {
                ServerEvent::Reply(Reply { id: 0, error: Some(error), .. }) => {
                    if let Some(calls) = self.calls.upgrade() {
                        calls.events.push(Event::Refused { topic: None, error });
                    }
                }
                ServerEvent::Reply(reply) => {
                    if let Some(end) = fenced_by(reply.id) {
                        responses.settle(end);
                    } else if let Some(caller) = self
                        .outlet
                        .upgrade()
                        .and_then(|it| it.callers.lock().waiting.remove(&reply.id))
                    {
                        let _ = caller.send(reply);
                    }
                }
                ServerEvent::GoAway(away) => {
                    spawn(self.clone().replace(away.target().cloned(), stream.address.clone()));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Moves later calls to another node. They use the old stream until then.
    async fn replace(self, target: Option<String>, avoid: String) {
        let mut attempt = 0;
        while self.outlet.upgrade().is_some_and(|it| !it.callers.lock().has_ended)
            && let Some(calls) = self.calls.upgrade()
        {
            if let Ok(stream) = calls.dialer.dial(target.as_ref(), &avoid).await {
                if let Some(current) = calls.current.lock().await.as_mut() {
                    *current = calls.start(stream);
                }
                return;
            }
            attempt += 1;
            tokio::time::sleep(backoff(attempt)).await;
        }
    }
}
