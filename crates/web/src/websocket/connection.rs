//! The task of a WebSocket. It polls the socket, the client and its mailbox together, and has no
//! buffers while all of them are quiet.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::time::Sleep;
use waxwing_base::types::Time;
use waxwing_broker::EventReceiver;
use waxwing_pubsub::DirectWriter;
use waxwing_pubsub::web::{WebFrame, put_frame};
use waxwing_runtime::tls::client_socket::Io;
use waxwing_runtime::tls::input::{Input, Read};

use super::code;
use super::output::{ClientSocket, Stop};
use crate::WebInner;
use crate::client::{Client, ClientStart, Ended};
use crate::frames::{FrameError, Frames, Received};
use crate::identity::Identity;
use crate::limits::{AddressPermit, Rates, UNKNOWN_BYTES_MAX};
use crate::listener::Peer;
use crate::phoenix::{decode_binary, decode_text};
use crate::session::PING;

/// The node pings each client so often, because load balancers close quiet connections.
const PING_INTERVAL: Duration = Duration::from_secs(25);
/// A client from which nothing arrives for this long is gone.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// Time that a client has to read the last messages when its connection ends.
const CLOSE_TIME_MAX: Duration = Duration::from_secs(1);
/// After this many reads in a row, the task yields to other connections.
const READS_MAX: usize = 4;

pub(super) struct Connection {
    shared: Arc<WebInner>,
    client: Client,
    socket: Arc<ClientSocket>,
    /// Present while the client has a session.
    receiver: Option<EventReceiver>,
    /// Completes when the node drains and the client has to leave. Present without a session only,
    /// because the broker ends the others.
    departure: Option<BoxFuture<'static, ()>>,
    frames: Frames,
    input: Input,
    /// Whether `input` can have complete messages, because the client had no room for more.
    has_messages: bool,
    /// Whether the client has ever shown a valid token.
    is_known: bool,
    rates: Rates,
    /// The client has sent too fast. Present until the node reads again.
    pause: Option<Pin<Box<Sleep>>>,
    /// When bytes arrived last.
    heard: Time,
    next_ping: Pin<Box<Sleep>>,
    _held: (Arc<Peer>, AddressPermit),
}

enum Next {
    /// The socket has bytes to read.
    Read,
    /// Bytes that were read before can be handled.
    Handle,
    End(End),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum End {
    /// The client is gone.
    Lost,
    /// The client has closed the connection, and gets an answer.
    Closed,
    /// The node closes the connection with this code.
    Close(u16),
}

impl Connection {
    /// `held` counts the connection against limits. `unread` has the bytes that were read with the
    /// HTTP request.
    pub(super) fn new(
        shared: Arc<WebInner>,
        held: (Arc<Peer>, AddressPermit),
        io: Io,
        unread: &[u8],
        start: ClientStart,
    ) -> Self {
        let now = shared.deps.clock.now();
        Self {
            socket: Arc::new(ClientSocket::new(io)),
            receiver: None,
            departure: None,
            frames: Frames::default(),
            input: Input::with_unread(unread.to_vec()),
            has_messages: !unread.is_empty(),
            is_known: matches!(start.identity, Identity::Known(_)),
            rates: Rates::new(&shared.deps.limits.get(), now),
            pause: None,
            heard: now,
            next_ping: Box::pin(tokio::time::sleep(PING_INTERVAL)),
            _held: held,
            client: Client::new(shared.clone(), start),
            shared,
        }
    }

    /// Serves the client until the connection ends. `self` is boxed, because each layer of futures
    /// around a task reserves space for its own copy of the arguments.
    pub(super) async fn run(mut self: Box<Self>) {
        let end = self.serve().await;
        Box::pin(self.end(end)).await;
    }

    async fn serve(&mut self) -> End {
        let mut reads = 0;
        loop {
            let handled = match poll_fn(|cx| self.poll_next(cx)).await {
                Next::Read => self.read(),
                Next::Handle => self.handle().map(|()| false),
                Next::End(end) => return end,
            };
            match handled {
                Ok(true) => reads += 1,
                Ok(false) => reads = 0,
                Err(end) => return end,
            }
            if reads >= READS_MAX {
                reads = 0;
                tokio::task::yield_now().await;
            }
        }
    }

    /// Writes answers and messages until the client has sent something or the connection ends.
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Next> {
        if let Poll::Ready(end) = self.poll_end(cx) {
            return Poll::Ready(Next::End(end));
        }
        loop {
            self.poll_client(cx);
            let Self { socket, receiver, frames, client, .. } = self;
            match socket.poll_write(cx, receiver.as_mut(), frames, client) {
                Poll::Pending => break,
                Poll::Ready(Stop::Lost) => return Poll::Ready(Next::End(End::Lost)),
                Poll::Ready(Stop::SessionEnded(reason)) => {
                    self.receiver = None;
                    self.socket.writing.lock().end_session();
                    if let Ended::Close(code) = self.client.ended(&reason) {
                        return Poll::Ready(Next::End(End::Close(code)));
                    }
                }
            }
        }
        self.poll_input(cx)
    }

    /// Pings the client from time to time. Ready if it is gone, or if it must leave this node.
    fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        while self.next_ping.as_mut().poll(cx).is_ready() {
            let now = self.shared.deps.clock.now();
            if self.pause.is_some() || !self.client.may_receive() {
                // The node itself reads nothing.
                self.heard = now;
            }
            let Some(wait) = next_ping(now.since(self.heard)) else {
                return Poll::Ready(End::Close(code::PROTOCOL));
            };
            self.socket.writing.lock().output.push(PING);
            self.next_ping.set(tokio::time::sleep(wait));
        }
        if self.receiver.is_some() {
            return Poll::Pending;
        }
        let departure = self.departure.get_or_insert_with(|| {
            let shared = self.shared.clone();
            Box::pin(async move { shared.deps.broker.departure().await })
        });
        departure.as_mut().poll(cx).map(|()| End::Close(code::RESTART))
    }

    /// Lets the client continue, and takes its answers and its new session.
    fn poll_client(&mut self, cx: &mut Context<'_>) {
        loop {
            let mut has_progress = self.client.poll_progress(cx).is_ready();
            while let Some(answer) = self.client.take_output() {
                self.socket.writing.lock().output.push(answer);
                has_progress = true;
            }
            if let Some(receiver) = self.client.take_receiver() {
                self.socket.writing.lock().begin_session(self.client.form());
                let writer: Weak<dyn DirectWriter> = Arc::downgrade(&self.socket) as _;
                receiver.write_directly(writer);
                self.receiver = Some(receiver);
                self.departure = None;
                self.is_known = true;
                has_progress = true;
            }
            if !has_progress {
                return;
            }
        }
    }

    /// Waits until the client may send more, and has done so.
    fn poll_input(&mut self, cx: &mut Context<'_>) -> Poll<Next> {
        if !self.client.may_receive() {
            return Poll::Pending;
        }
        if self.has_messages {
            return Poll::Ready(Next::Handle);
        }
        if let Some(pause) = &mut self.pause {
            ready!(pause.as_mut().poll(cx));
            self.pause = None;
        }
        // Without a session, only answers wait. A client that does not read them gets no more.
        if self.receiver.is_none() && !self.socket.writing.lock().output.is_empty() {
            return Poll::Pending;
        }
        Poll::Ready(match ready!(self.socket.io.poll_read_ready(cx)) {
            Ok(()) => Next::Read,
            Err(_) => Next::End(End::Lost),
        })
    }

    /// Reads once, and handles the messages. Returns whether the socket may have more bytes.
    fn read(&mut self) -> Result<bool, End> {
        if let Some(receiver) = &self.receiver {
            receiver.note_awake();
        }
        let before = self.input.unread().len();
        let more = match self.input.read(&self.socket.io, usize::MAX) {
            Ok(Read::Nothing) => {
                self.input.shrink();
                return Ok(false);
            }
            Ok(Read::Some { more }) => more,
            Ok(Read::End) | Err(_) => return Err(End::Lost),
        };
        self.heard = self.shared.deps.clock.now();
        let (limits, bytes) = (self.shared.deps.limits.get(), self.input.unread().len() - before);
        if let Err(wait_us) = self.rates.charge_bytes(&limits, bytes, self.heard) {
            self.pause = Some(Box::pin(tokio::time::sleep(Duration::from_micros(wait_us))));
        }
        self.handle()?;
        Ok(more)
    }

    /// Handles the complete messages in the input, while the client has room for them.
    fn handle(&mut self) -> Result<(), End> {
        let message_max =
            if self.is_known { self.shared.deps.limits.get().frame } else { UNKNOWN_BYTES_MAX };
        self.has_messages = true;
        while self.client.may_receive() {
            let next = self.frames.next(self.input.unread(), message_max);
            let Some((len, received)) = next.map_err(|error| End::Close(code_of(error)))? else {
                self.has_messages = false;
                break;
            };
            self.input.consume(len);
            let message = match received {
                Some(Received::Text(text)) => decode_text(&text),
                Some(Received::Binary(frame)) => decode_binary(&frame),
                Some(Received::Close) => return Err(End::Closed),
                Some(Received::Ping) => {
                    self.client.note_pong();
                    continue;
                }
                None => continue,
            };
            self.client.receive(message.map_err(|_| End::Close(code::UNKNOWN_MESSAGE))?);
        }
        self.input.shrink();
        Ok(())
    }

    /// Ends the session, so that its linger begins. Then closes the connection.
    async fn end(mut self: Box<Self>, end: End) {
        self.input.shrink();
        let last = match end {
            End::Lost => return,
            End::Closed => self.frames.take_answers(),
            End::Close(code) => Some(close_frame(code)),
        };
        let Self { client, receiver, socket, _held, .. } = *self;
        {
            let mut writing = socket.writing.lock();
            writing.end_session();
            writing.output.push(last.unwrap_or_default());
        }
        drop((client, receiver));
        let close = async {
            poll_fn(|cx| socket.poll_write_rest(cx)).await;
            socket.io.close_gracefully().await;
        };
        // A client that does not read its last messages loses them.
        let _ = tokio::time::timeout(CLOSE_TIME_MAX, close).await;
    }
}

/// The time until the next ping, if nothing has arrived for `silence`. `None` if the client is
/// gone.
fn next_ping(silence: Duration) -> Option<Duration> {
    let left = SILENCE_MAX.saturating_sub(silence);
    (!left.is_zero()).then(|| left.min(PING_INTERVAL))
}

const fn code_of(error: FrameError) -> u16 {
    match error {
        FrameError::TooLarge(_) => code::TOO_LARGE,
        FrameError::Protocol => code::PROTOCOL,
    }
}

fn close_frame(code: u16) -> Bytes {
    let mut frame = Vec::new();
    put_frame(&mut frame, WebFrame::Close, &code.to_be_bytes());
    frame.into()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{PING_INTERVAL, SILENCE_MAX, next_ping};

    #[test]
    fn silent_client_is_pinged_for_a_minute() {
        let (mut silence, mut pings) = (PING_INTERVAL, 0);
        while let Some(wait) = next_ping(silence) {
            silence += wait;
            pings += 1;
        }
        assert_eq!((silence, pings), (SILENCE_MAX, 2));
        // A client that answers is pinged in the same interval.
        assert_eq!(next_ping(Duration::from_millis(1)), Some(PING_INTERVAL));
    }
}
