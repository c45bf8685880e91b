//! The task of a connection. It polls the socket and the mailbox together, and has no buffers while
//! both are empty. Most connections are idle, so state that only a few connections need is boxed.
//!
//! Replies and messages go through the client's mailbox, so that they have one order. An
//! unauthenticated client has no mailbox yet. The task reads its next command only after the
//! replies to the previous ones are written.

mod client_session;
mod write;

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use waxwing_broker::DisconnectReason;
use waxwing_config::Limits;
use waxwing_pubsub::Resp;
use waxwing_runtime::memory::Holding;
use waxwing_runtime::metrics::names;
use waxwing_runtime::net::AckWatch;
use waxwing_runtime::supervise::boxed;
use waxwing_runtime::tls::client_socket::Io;
use waxwing_runtime::tls::output::Output;

use super::acceptor::PendingConnection;
use super::clients::ClientEntry;
use super::frame::FrameLimits;
use super::input::{Input, Read};
use super::server::ConnectionPermit;
use super::session::Session;
pub(super) use client_session::ClientSession;

/// Time that a client has to read the last replies when its connection ends.
pub(super) const CLOSE_TIME_MAX: Duration = Duration::from_secs(1);
/// Size limit of an unauthenticated client's command.
pub(super) const UNAUTHENTICATED_BYTES_MAX: usize = 16 << 10;

/// Returns the limits of a command's parts and of its total size.
pub(super) fn limits_of(is_unauthenticated: bool, limits: &Limits) -> (FrameLimits, usize) {
    if is_unauthenticated {
        (FrameLimits::unauthenticated(), UNAUTHENTICATED_BYTES_MAX)
    } else {
        (FrameLimits::new(limits.payload.max(limits.topic)), limits.frame)
    }
}

pub(super) struct Connection {
    pub(super) session: Session,
    pub(super) entry: Arc<ClientEntry>,
    pub(super) client: Option<Box<ClientSession>>,
    /// See `Published::should_yield`. It is for all commands of one read.
    pub(super) should_yield: bool,
    io: Io,
    output: Output,
    acks: AckWatch,
    /// The version in which waiting messages are encoded.
    resp: Resp,
    /// The beginning of a command whose rest has to arrive.
    input: Option<Box<Input>>,
    /// For `Session::held_bytes`.
    held: Holding,
    /// The last field, because the connection counts until its socket is closed.
    pub(super) shared: ConnectionPermit,
}

enum Next {
    Readable,
    Ended(Box<DisconnectReason>),
}

impl Connection {
    /// `input` has the bytes that were already read.
    pub(super) fn new(pending: PendingConnection, input: Input) -> Self {
        let PendingConnection { io, from, local, since, permit: shared } = pending;
        let id = shared.clients.next_id();
        Self {
            session: Session::new(shared.requires_auth()),
            entry: Arc::new(ClientEntry::new(id, from, local, since)),
            client: None,
            should_yield: false,
            io,
            output: Output::default(),
            acks: AckWatch::default(),
            resp: Resp::Two,
            input: Some(Box::new(input)),
            held: Holding::default(),
            shared,
        }
    }

    /// Serves the client until the connection ends. While the client is idle, the future needs
    /// little more memory than the connection.
    pub(super) fn run(self) -> impl Future<Output = ()> + Send {
        // An `async fn` would reserve space for its argument twice.
        let mut connection = self;
        async move {
            let mut is_open = Box::pin(connection.start()).await;
            while is_open {
                let next = poll_fn(|cx| connection.poll_next(cx)).await;
                is_open = boxed(|| connection.proceed(next)).await;
            }
        }
    }

    /// Opens the session. Returns false if the connection has ended.
    async fn start(&mut self) -> bool {
        let opened = self.open().await;
        self.end_if_failed(opened).await
    }

    /// Returns false if the connection has ended.
    async fn proceed(&mut self, next: Next) -> bool {
        let done = match next {
            Next::Readable => self.read_and_process().await,
            Next::Ended(reason) => Err(*reason),
        };
        self.end_if_failed(done).await
    }

    async fn end_if_failed(&mut self, done: Result<(), DisconnectReason>) -> bool {
        let Err(reason) = done else { return true };
        Box::pin(self.end(reason)).await;
        false
    }

    /// Opens the session, after authentication if that is required.
    async fn open(&mut self) -> Result<(), DisconnectReason> {
        if !self.session.is_unauthenticated() {
            let namespace = self.shared.channels.clone();
            let authenticator = self.shared.deps.broker.authenticator();
            self.open_session(authenticator.without_key(super::FRONT, namespace)).await?;
            return self.process_input().await;
        }
        let deadline = self.entry.since() + self.shared.deps.limits.get().handshake;
        let handshake = deadline - self.shared.deps.clock.now();
        let shutdown = self.shared.deps.supervisor.shutdown().clone();
        let authenticated = async {
            self.process_input().await?;
            while self.client.is_none() {
                match poll_fn(|cx| self.poll_next(cx)).await {
                    Next::Readable => Box::pin(self.read_and_process()).await?,
                    Next::Ended(reason) => return Err(*reason),
                }
            }
            Ok(())
        };
        tokio::select! {
            authenticated = tokio::time::timeout(handshake, authenticated) => match authenticated {
                Ok(authenticated) => authenticated,
                Err(_) => {
                    metrics::counter!(names::LIMIT_REJECTIONS, "limit" => "handshake").increment(1);
                    Err(DisconnectReason::Malformed("not authenticated within limits.handshake".to_owned()))
                }
            },
            () = shutdown.cancelled() => Err(DisconnectReason::ClosedByNode("the node stops".to_owned())),
        }
    }

    /// Writes replies and messages until the client has sent something or the connection has ended.
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Next> {
        if let Poll::Ready(reason) = self.poll_write(cx) {
            return Poll::Ready(Next::Ended(Box::new(reason)));
        }
        if self.input.as_mut().is_some_and(|input| input.hold(cx).is_err())
            || self.held.check(cx, self.session.held_bytes()).is_err()
        {
            return Poll::Ready(Next::Ended(Box::new(DisconnectReason::MemoryShort)));
        }
        if self.client.is_none() && !self.output.is_empty() {
            return Poll::Pending;
        }
        Poll::Ready(match ready!(self.io.poll_read_ready(cx)) {
            Ok(()) => Next::Readable,
            Err(_) => Next::Ended(Box::new(DisconnectReason::Lost)),
        })
    }

    /// Reads once, and executes the commands.
    async fn read_and_process(&mut self) -> Result<(), DisconnectReason> {
        if let Some(client) = &self.client {
            client.attachment.mailbox().note_awake();
        }
        let most =
            if self.session.is_unauthenticated() { UNAUTHENTICATED_BYTES_MAX } else { usize::MAX };
        let mut input = self.take_input();
        let more = match input.read(&self.io, most) {
            Ok(Read::Nothing) => {
                self.keep_input(input);
                return Ok(());
            }
            Ok(Read::Some { more }) => more,
            Ok(Read::End) | Err(_) => {
                input.shrink();
                return Err(DisconnectReason::Lost);
            }
        };
        self.process(input).await?;
        // The subscribers write first. That is faster for them, and slows a busy publisher down.
        let should_yield = std::mem::take(&mut self.should_yield);
        if more || should_yield {
            waxwing_scheduler::yield_now().await;
        }
        Ok(())
    }

    /// Executes the commands that were read before.
    async fn process_input(&mut self) -> Result<(), DisconnectReason> {
        let input = self.take_input();
        self.process(input).await
    }

    async fn process(&mut self, mut input: Input) -> Result<(), DisconnectReason> {
        let done = self.dispatch(&mut input).await;
        self.keep_input(input);
        done
    }

    fn take_input(&mut self) -> Input {
        self.input.take().map(|input| *input).unwrap_or_default()
    }

    fn keep_input(&mut self, mut input: Input) {
        input.shrink();
        self.input = (!input.is_done()).then(|| Box::new(input));
    }

    /// Awaits `future`, and writes replies and messages meanwhile.
    pub(super) async fn wait<F: Future>(
        &mut self,
        future: F,
    ) -> Result<F::Output, DisconnectReason> {
        let mut future = pin!(future);
        poll_fn(|cx| {
            if let Poll::Ready(done) = future.as_mut().poll(cx) {
                return Poll::Ready(Ok(done));
            }
            self.poll_write(cx).map(Err)
        })
        .await
    }

    /// Queues replies behind everything that waits. Returns false if the mailbox is full.
    pub(super) fn send(&mut self, replies: Vec<u8>) -> bool {
        if replies.is_empty() {
            return true;
        }
        let replies = Bytes::from(replies);
        match &self.client {
            Some(client) => client.attachment.push(replies),
            None => {
                self.output.push(replies);
                true
            }
        }
    }

    /// Ends the session. Sends the remaining replies and messages if the client can still read
    /// them.
    async fn end(&mut self, reason: DisconnectReason) {
        let sends_rest = !matches!(
            reason,
            DisconnectReason::Lost
                | DisconnectReason::OutputLimit
                | DisconnectReason::MemoryShort
                | DisconnectReason::Failed
        );
        // After QUIT, the client has read everything it wanted, so there is no need to wait for it.
        let waits_for_close = sends_rest && reason != DisconnectReason::Bye;
        if reason == DisconnectReason::MemoryShort {
            self.io.discard_at_close();
        }
        if let Some(client) = &self.client {
            client.attachment.end(reason);
        }
        if sends_rest {
            let rest = async {
                // The mailbox is closed, so this ends when the mailbox is empty.
                poll_fn(|cx| self.poll_write_rest(cx)).await;
                // End the session before the socket, which may take a while to close.
                self.client = None;
                if waits_for_close {
                    self.io.close_gracefully().await;
                } else {
                    self.io.send_close_notify();
                }
            };
            let _ = tokio::time::timeout(CLOSE_TIME_MAX, rest).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{ClientEntry, ClientSession, Connection};

    fn size_returned<A, R>(_: fn(A) -> R) -> usize {
        size_of::<R>()
    }

    /// Each limit is a size class of the allocator. An allocation must be 7 bytes smaller than its
    /// class, unless the class is a power of two.
    #[test]
    fn idle_client_fits_into_small_size_classes() {
        // The supervisor adds 32 bytes to the task, and each `Arc` has 16 bytes for its counters.
        for (part, size, class) in [
            ("task", size_returned(Connection::run) + 32 + 7, 224),
            ("session", size_of::<ClientSession>(), 64),
            ("entry", size_of::<ClientEntry>() + 16, 128),
        ] {
            assert!(size <= class, "{part}: {size} bytes exceed the class of {class}");
        }
    }
}
