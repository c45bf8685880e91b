//! The task of a WebSocket. It polls the socket, the client and its mailbox together, and has no
//! buffers while all of them are quiet.

use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::Sleep;
use waxwing_base::types::Time;
use waxwing_broker::EventReceiver;
use waxwing_pubsub::web::close_frame;
use waxwing_runtime::tls::client_socket::Io;
use waxwing_runtime::tls::input::{Input, Read};

use super::output::{CLOSE_TIME_MAX, ClientSocket, Stop};
use super::pacer::Pacer;
use super::{LastFrames, SocketClient, code};
use crate::WebInner;
use crate::frames::{FrameError, Frames, Received};
use crate::limits::{AddressPermit, UNKNOWN_BYTES_MAX};
use crate::listener::Peer;

/// A client from which nothing arrives for this long is gone.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// Our scripts send a heartbeat after 10 quiet seconds, unless the browser delays their timers.
const HEARTBEAT_SILENCE: Duration = Duration::from_secs(12);

pub(super) struct Connection<C> {
    shared: Arc<WebInner>,
    client: C,
    socket: ClientSocket,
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
    /// The client has sent too fast. Present until the node reads again.
    pause: Option<Pin<Box<Sleep>>>,
    /// When bytes arrived last.
    heard: Time,
    /// The time of the task's alarm.
    ping_due: Time,
    /// For a client that only sends. Its events are read before other clients write, so that these
    /// writes include them.
    input_waker: Option<Waker>,
    _held: (Arc<Peer>, AddressPermit),
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum End {
    /// The client is gone.
    Lost,
    /// The client has closed the connection, and gets an answer.
    Closed,
    /// The node closes the connection.
    Close(LastFrames),
}

impl<C: SocketClient> Connection<C> {
    /// `held` counts the connection against limits. `unread` has the bytes that were read with the
    /// HTTP request.
    pub(super) fn new(
        shared: Arc<WebInner>,
        held: (Arc<Peer>, AddressPermit),
        io: Io,
        unread: &[u8],
        client: C,
        deflates: bool,
    ) -> Self {
        let now = shared.deps.clock.now();
        Self {
            socket: ClientSocket::new(io),
            receiver: None,
            departure: None,
            frames: Frames::new(deflates),
            input: Input::with_unread(unread.to_vec()),
            has_messages: !unread.is_empty(),
            is_known: client.is_known(),
            pause: None,
            heard: now,
            ping_due: now,
            input_waker: None,
            _held: held,
            client,
            shared,
        }
    }

    /// Serves the client until the connection ends. `self` is boxed, because each layer of futures
    /// around a task reserves space for its own copy of the arguments.
    pub(super) async fn run(mut self: Box<Self>) {
        poll_fn(|cx| {
            self.ping_in(C::PING_INTERVAL, cx);
            Poll::Ready(())
        })
        .await;
        let Err(end) = poll_fn(|cx| self.poll_turn(cx)).await;
        Box::pin(self.end(end)).await;
    }

    /// Reads once, and then writes everything that waits. So the replies leave together with the
    /// messages of other clients.
    fn poll_turn(&mut self, cx: &mut Context<'_>) -> Poll<Result<Infallible, End>> {
        if let Poll::Ready(end) = self.poll_end(cx) {
            return Poll::Ready(Err(end));
        }
        self.poll_client(cx)?;
        let mut has_read = false;
        if self.poll_input(cx)?.is_ready() {
            let is_blocked = !self.socket.output.is_empty();
            let receiver = self.receiver.as_ref().filter(|_| !is_blocked);
            let has_waiting = receiver.is_none_or(EventReceiver::note_awake);
            if self.has_messages { self.handle() } else { self.read() }?;
            self.poll_client(cx)?;
            // Other clients receive an event sooner if they are written to before its sender.
            if !has_waiting && waxwing_scheduler::has_woken_few() {
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
            has_read = true;
        }
        self.input.hold(cx, self.frames.fragment_bytes()).map_err(|_| End::Lost)?;
        let was_blocked = !self.socket.output.is_empty();
        self.write(cx)?;
        if (has_read || was_blocked) && self.poll_input(cx)?.is_ready() {
            cx.waker().wake_by_ref();
        }
        Poll::Pending
    }

    /// Writes answers and messages until none is left or the socket accepts no more.
    fn write(&mut self, cx: &mut Context<'_>) -> Result<(), End> {
        let Self { socket, receiver, frames, client, shared, .. } = self;
        if client.may_skip() && socket.pacer.is_none() {
            socket.pacer = Some(Box::new(Pacer::new(shared.deps.clock)));
        }
        match socket.poll_write(cx, receiver.as_mut(), frames, client) {
            Poll::Pending => Ok(()),
            Poll::Ready(Stop::Lost) => Err(End::Lost),
            Poll::Ready(Stop::SessionEnded(reason)) => {
                self.receiver = None;
                // The next turn writes the client's answers to this.
                cx.waker().wake_by_ref();
                self.client.ended(&reason).map_err(End::Close)
            }
        }
    }

    /// Pings the client from time to time. Ready if it is gone, or if it must leave this node.
    fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        let now = self.shared.deps.clock.now();
        if now >= self.ping_due {
            if self.pause.is_some() || !self.may_receive() {
                // The node itself reads nothing.
                self.heard = now;
            }
            let silence = now.since(self.heard);
            let Some(wait) = next_ping(silence, C::PING_INTERVAL) else {
                return Poll::Ready(End::Close(LastFrames(close_frame(code::PROTOCOL, ""))));
            };
            if self.client.watches_line() && silence < HEARTBEAT_SILENCE {
                // Its own heartbeats keep the connection busy.
                self.ping_in(C::PING_INTERVAL - silence, cx);
            } else {
                self.socket.output.push(self.client.ping(silence));
                self.ping_in(wait, cx);
            }
        }
        if self.receiver.is_some() {
            return Poll::Pending;
        }
        let departure = self.departure.get_or_insert_with(|| {
            let shared = self.shared.clone();
            Box::pin(async move { shared.deps.broker.departure().await })
        });
        departure.as_mut().poll(cx).map(|()| End::Close(C::drained()))
    }

    fn ping_in(&mut self, wait: Duration, cx: &Context<'_>) {
        self.ping_due = self.shared.alarms.set(self.shared.deps.clock.now() + wait, cx.waker());
    }

    /// Lets the client continue, and takes its answers and its new session.
    fn poll_client(&mut self, cx: &mut Context<'_>) -> Result<(), End> {
        loop {
            let mut has_progress = self.client.poll_progress(cx).map_err(End::Close)?.is_ready();
            while let Some(answer) = self.client.take_output() {
                self.socket.output.push(answer);
                has_progress = true;
            }
            if let Some(receiver) = self.client.take_receiver() {
                receiver.allow_bursts();
                self.receiver = Some(receiver);
                self.departure = None;
                self.is_known = true;
                has_progress = true;
            }
            if !has_progress {
                return Ok(());
            }
        }
    }

    fn may_receive(&self) -> bool {
        self.client.may_receive()
            && (!self.client.pauses_while_blocked() || self.socket.output.is_empty())
    }

    /// Waits until the client may send more, and has done so.
    fn poll_input(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), End>> {
        if !self.may_receive() {
            return Poll::Pending;
        }
        // Compressed messages can cost far more than the bytes that were read.
        if self.has_messages && !self.frames.deflates {
            return Poll::Ready(Ok(()));
        }
        if let Some(pause) = &mut self.pause {
            ready!(pause.as_mut().poll(cx));
            self.pause = None;
        }
        if self.has_messages {
            return Poll::Ready(Ok(()));
        }
        // Without a session, only answers wait. A client that does not read them gets no more.
        if self.receiver.is_none() && !self.socket.output.is_empty() {
            return Poll::Pending;
        }
        // A client that also receives keeps its place, so that its replies join those messages.
        let waker = if self.client.has_published() && self.socket.has_only_replies() {
            self.input_waker.get_or_insert_with(|| waxwing_scheduler::input_waker(cx.waker()))
        } else {
            cx.waker()
        };
        let mut cx = Context::from_waker(waker);
        self.socket.io.poll_read_ready(&mut cx).map_err(|_| End::Lost)
    }

    /// Reads once, and handles the messages.
    fn read(&mut self) -> Result<(), End> {
        let before = self.input.unread().len();
        match self.input.read(&self.socket.io, usize::MAX) {
            Ok(Read::Nothing) => {
                self.input.shrink();
                return Ok(());
            }
            Ok(Read::Some { .. }) => {}
            Ok(Read::End) | Err(_) => return Err(End::Lost),
        }
        self.heard = self.shared.deps.clock.now();
        let bytes = self.input.unread().len() - before;
        self.charge(bytes);
        self.handle()
    }

    fn charge(&mut self, bytes: usize) {
        if let Err(wait_us) = self.client.charge_bytes(bytes, self.heard) {
            self.pause = Some(Box::pin(tokio::time::sleep(Duration::from_micros(wait_us))));
        }
    }

    /// Handles the complete messages in the input, while the client has room for them and its turn
    /// lasts.
    fn handle(&mut self) -> Result<(), End> {
        let message_max =
            if self.is_known { self.shared.deps.limits.get().frame } else { UNKNOWN_BYTES_MAX };
        self.has_messages = true;
        while self.client.may_receive() {
            let next = self.frames.next(self.input.unread(), message_max);
            let Some((len, received)) = next.map_err(bad_frame::<C>)? else {
                self.has_messages = false;
                break;
            };
            self.input.consume(len);
            let (message, is_text) = match received {
                Some(Received::Text(text)) => (text, true),
                Some(Received::Binary(frame)) => (frame, false),
                Some(Received::Close) => return Err(End::Closed),
                Some(Received::Ping) => {
                    self.client.note_pong();
                    continue;
                }
                Some(Received::Pong(payload)) => {
                    self.client.note_pong();
                    self.socket.pacer.iter_mut().for_each(|pacer| pacer.note_pong(&payload));
                    continue;
                }
                None => continue,
            };
            self.client.receive(&message, is_text).map_err(End::Close)?;
            if self.frames.deflates && message.len() > len {
                self.heard = self.shared.deps.clock.now();
                self.charge(message.len() - len);
                if self.pause.is_some() {
                    break;
                }
            }
            if !self.input.unread().is_empty() && waxwing_scheduler::is_turn_over() {
                break;
            }
        }
        self.input.shrink();
        Ok(())
    }

    /// Ends the session, so that its linger begins. Then closes the connection.
    async fn end(mut self: Box<Self>, end: End) {
        self.input.shrink();
        // A page often sends an event directly before it closes.
        let published = poll_fn(|cx| self.client.poll_published(cx));
        let _ = tokio::time::timeout(CLOSE_TIME_MAX, published).await;
        let last = match end {
            End::Lost => return,
            End::Closed => LastFrames(self.frames.take_answers().unwrap_or_default()),
            End::Close(last) => last,
        };
        let Self { client, receiver, socket, _held, .. } = *self;
        drop((client, receiver));
        socket.close(last).await;
    }
}

/// The time until the next ping, if nothing has arrived for `silence`. `None` if the client is
/// gone.
fn next_ping(silence: Duration, interval: Duration) -> Option<Duration> {
    let left = SILENCE_MAX.saturating_sub(silence);
    (!left.is_zero()).then(|| left.min(interval))
}

/// Names what is wrong with the client's frame.
fn bad_frame<C: SocketClient>(error: FrameError) -> End {
    let code = match error {
        FrameError::TooLarge(_) | FrameError::InflatesPast(_) => code::TOO_LARGE,
        FrameError::Protocol => code::PROTOCOL,
        FrameError::NotUtf8 => code::NOT_UTF8,
    };
    let message = error.to_string();
    End::Close(LastFrames([C::bad_frame(&message), close_frame(code, &message)].concat().into()))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Connection, SILENCE_MAX, next_ping};
    use crate::client::Client;
    use crate::websocket::PING_INTERVAL;

    /// A node has very many connections. The limit is a size class of the allocator.
    #[test]
    fn connection_fits_into_its_size_class() {
        assert!(size_of::<Connection<Client>>() <= 768, "{}", size_of::<Connection<Client>>());
    }

    #[test]
    fn silent_client_is_pinged_for_a_minute() {
        let (mut silence, mut pings) = (PING_INTERVAL, 0);
        while let Some(wait) = next_ping(silence, PING_INTERVAL) {
            silence += wait;
            pings += 1;
        }
        assert_eq!((silence, pings), (SILENCE_MAX, 2));
        // A client that answers is pinged in the same interval.
        assert_eq!(next_ping(Duration::from_millis(1), PING_INTERVAL), Some(PING_INTERVAL));
    }
}
