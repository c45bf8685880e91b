//! A session that ends with its stream.
//!
//! Invariant: only `Stream::bye` ends a stream in order. Dropping it cancels it.

use std::collections::{HashSet, VecDeque};
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tonic::Status;
use waxwing_base::clock::Clock;
use waxwing_proto::frames::{FrameSource, PREFIX_LEN};

use super::codec::{bye, hello};
use crate::codec::ServerEvent;
use crate::connect::{error_code, status_reason};
use crate::dial_options::DialOptions;
use crate::driver::ConnectionInfo;
use crate::round::{Round, Try};
use crate::session::Reply;
use crate::session_stream::SessionStream;
use crate::transport::{SharedTransports, Transport};
use crate::{ClientError, ServerError};

/// Limit of unsent requests. Further ones wait for room.
const QUEUE_MAX: usize = 256;
const WRITE_BYTES: usize = 64 << 10;
const ANSWER_MAX: Duration = Duration::from_secs(10);
pub(super) const FINAL_CODES: [&str; 2] = ["forbidden", "unauthenticated"];
pub(super) const ENDED: &str = "the node ended the stream";

#[derive(Debug, Clone)]
pub(crate) struct Dialer {
    pub(crate) options: Arc<DialOptions>,
    pub(crate) info: Arc<Mutex<ConnectionInfo>>,
    pub(crate) client: String,
    pub(crate) name: String,
    pub(crate) transports: Arc<SharedTransports>,
}

impl Dialer {
    /// Tries the known addresses: `target` first, then that of the client's session, and `avoid`
    /// last.
    pub(super) async fn dial(
        &self,
        target: Option<&String>,
        avoid: &str,
    ) -> Result<Stream, ClientError> {
        let ConnectionInfo { attached, endpoints, .. } = self.info.lock().clone();
        let (first, given) = (target.cloned().into_iter().chain(attached), &self.options.addresses);
        let mut addresses = Vec::from_iter(first.chain(given.iter().chain(&endpoints).cloned()));
        let mut known = HashSet::new();
        addresses.retain(|address| known.insert(address.clone()));
        addresses.sort_by_key(|address| address == avoid);
        let (clock, mut tries) = (Clock::new(), FuturesUnordered::new());
        let mut round = Round::new(addresses, clock.now());
        round.prefer(target);
        while !round.is_over() {
            tries.extend(round.next(clock.now()).map(|next| self.reach(next, &endpoints)));
            let ended = tokio::time::timeout(round.next_at.since(clock.now()), tries.next());
            let Ok(Some((tried, reached))) = ended.await else { continue };
            let (reason, has_answer) = match reached {
                Ok(mut stream) => match in_time(self.greet(&mut stream, !avoid.is_empty())).await {
                    Ok(()) => return Ok(stream),
                    Err(reason) => (reason, true),
                },
                Err(status) if FINAL_CODES.contains(&error_code(&status)) => {
                    return Err(error(error_code(&status), status.message(), "").into());
                }
                Err(status) => (status_reason(&status), false),
            };
            round.fail(&tried, &reason, has_answer, clock.now());
        }
        Err(ClientError::Unreachable { tried: round.take_failures() })
    }

    /// Streams share a connection only to an address that exactly one node advertises. Any other
    /// one may be a proxy, which can lead each stream to another node.
    async fn reach(&self, to: Try, endpoints: &[String]) -> (Try, Result<Stream, Status>) {
        let (sender, frames) = mpsc::channel(QUEUE_MAX);
        let source = Source { frames, is_done: false };
        let opening = async {
            let transport = if endpoints.iter().filter(|it| **it == to.address).count() == 1 {
                self.transports.get(&to, &self.options)?
            } else {
                Arc::new(Transport::new(&to, &self.options, None)?)
            };
            let reader =
                Box::new(SessionStream::reach(&to, &self.options, source, transport).await?);
            let (address, node, events) = (to.address.clone(), String::new(), VecDeque::new());
            Ok(Stream { address, node, sender, reader, events })
        };
        let stream = opening.await;
        (to, stream)
    }

    /// A draining node refuses `overlap`.
    async fn greet(&self, stream: &mut Stream, overlap: bool) -> Result<(), String> {
        let _ = stream.sender.try_send(hello(self.client.clone(), self.name.clone(), overlap));
        stream.node = match stream.next().await? {
            Some(ServerEvent::Welcome(welcome)) => welcome.node,
            Some(ServerEvent::Reply(Reply { error: Some(error), .. })) => {
                return Err(error.to_string());
            }
            _ => return Err("the node sent no welcome".to_owned()),
        };
        Ok(())
    }
}

async fn in_time<T>(work: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    let late = |_| format!("no answer within {ANSWER_MAX:?}");
    tokio::time::timeout(ANSWER_MAX, work).await.map_err(late)?
}

/// The pause before an attempt to connect. The first attempt has the number 0, and no pause.
pub(super) fn backoff(attempt: u32) -> Duration {
    let spread = 50 + getrandom::u32().unwrap_or(0) % 50;
    Duration::from_millis(spread.into()) * ((1 << attempt.min(5)) - 1)
}

#[derive(Debug)]
pub(super) struct Stream {
    pub(super) address: String,
    pub(super) node: String,
    pub(super) sender: mpsc::Sender<BytesMut>,
    pub(super) reader: Box<SessionStream>,
    events: VecDeque<ServerEvent>,
}

impl Stream {
    /// Returns `None` if the node has ended the stream without an error. Cancel safe.
    pub(super) async fn next(&mut self) -> Result<Option<ServerEvent>, String> {
        while self.events.is_empty() {
            let mut events = Vec::from(std::mem::take(&mut self.events));
            let read = poll_fn(|cx| self.reader.poll_events(cx, false, &mut events)).await;
            self.events = events.into();
            let Some(read) = read else { break };
            read.map_err(|status| status_reason(&status))?;
        }
        Ok(self.events.pop_front())
    }

    /// Sends a request and waits for its reply. Other events remain for `next`.
    pub(super) async fn exchange(&mut self, frame: BytesMut) -> Result<Reply, ClientError> {
        let frame = checked(frame, self.reader.frame_max())?;
        let mut others = VecDeque::new();
        let reply = in_time(async {
            let _ = self.sender.send(frame).await;
            loop {
                match self.next().await?.ok_or(ENDED)? {
                    ServerEvent::Reply(reply) => return Ok(reply),
                    other => others.push_back(other),
                }
            }
        })
        .await;
        others.append(&mut self.events);
        self.events = others;
        let mut reply = reply
            .map_err(|why| ClientError::Unreachable { tried: vec![(self.address.clone(), why)] })?;
        reply.error.take().map_or(Ok(reply), |error| Err(error.into()))
    }

    /// Sends the bye and half-closes. `next` reports a failure.
    pub(super) async fn bye(&mut self) {
        let mut events = Vec::new();
        tokio::select! {
            biased;
            Ok(permits) = self.sender.reserve_many(2) => {
                let frames = [bye(), BytesMut::new()];
                permits.zip(frames).for_each(|(permit, frame)| permit.send(frame));
            }
            // After a thaw, the queue waits until the answer to a ping is read.
            () = poll_fn(|cx| self.reader.keep_alive(cx, &mut events)) => {}
        }
        self.events.extend(events);
    }
}

/// Refuses a frame for which the node would end the stream.
pub(super) fn checked(frame: BytesMut, max: usize) -> Result<BytesMut, ServerError> {
    let size = frame.len() - PREFIX_LEN;
    if size <= max {
        return Ok(frame);
    }
    let message = format!("a frame of {size} bytes is larger than limits.frame, {max}");
    Err(error("frame_too_large", &message, "send less data, or a reference"))
}

pub(super) fn error(code: &str, message: &str, hint: &str) -> ServerError {
    ServerError { code: code.to_owned(), message: message.to_owned(), hint: hint.to_owned() }
}

/// The body of the HTTP/2 request. An empty frame ends it.
struct Source {
    frames: mpsc::Receiver<BytesMut>,
    is_done: bool,
}

impl FrameSource for Source {
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>> {
        if self.is_done {
            return Poll::Ready(None);
        }
        let Some(mut out) = ready!(self.frames.poll_recv(cx)) else {
            return Poll::Ready(Some(Err(Status::cancelled("the client dropped the stream"))));
        };
        self.is_done = out.is_empty();
        while !self.is_done
            && out.len() < WRITE_BYTES
            && let Ok(frame) = self.frames.try_recv()
        {
            self.is_done = frame.is_empty();
            out.extend_from_slice(&frame);
        }
        Poll::Ready((!out.is_empty()).then(|| Ok(out.freeze())))
    }
}
