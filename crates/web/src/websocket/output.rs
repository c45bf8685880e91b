//! A client's socket and what waits for it.
//!
//! The connection's task writes to the socket. While that task sleeps, a publisher's task can write
//! instead. A writer locks the output before it takes messages from the mailbox and until it has
//! written them. That keeps their order.

use std::io;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use parking_lot::Mutex;
use smallvec::SmallVec;
use waxwing_broker::{DisconnectReason, EventReceiver};
use waxwing_pubsub::mailbox::{Mailbox, MailboxEntry};
use waxwing_pubsub::{DirectWriter, WebForm};
use waxwing_runtime::tls::client_socket::Io;
use waxwing_runtime::tls::output::Output;

use crate::client::Client;
use crate::entry::{encode, encode_gap};
use crate::frames::Frames;

/// After writing this much, a task yields to other connections.
const WRITE_BYTES_MAX: usize = 256 << 10;

#[derive(Debug)]
pub(super) struct ClientSocket {
    pub(super) io: Io,
    pub(super) writing: Mutex<Writing>,
}

/// What waits for a socket.
#[derive(Debug, Default)]
pub(super) struct Writing {
    pub(super) output: Output,
    /// How the client receives messages. `None` without a session.
    form: Option<WebForm>,
    /// A gap, and what came after it. Only the connection's task can encode a gap, because it knows
    /// the client's topics.
    held: Vec<MailboxEntry>,
}

/// Why a connection writes no more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Stop {
    /// The socket has failed.
    Lost,
    /// The session has ended for this reason, and all its messages are written.
    SessionEnded(DisconnectReason),
}

impl ClientSocket {
    pub(super) fn new(io: Io) -> Self {
        Self { io, writing: Mutex::default() }
    }

    /// Writes answers and messages until none is left or the socket accepts no more.
    pub(super) fn poll_write(
        &self,
        cx: &mut Context<'_>,
        mut session: Option<&mut EventReceiver>,
        frames: &mut Frames,
        client: &Client,
    ) -> Poll<Stop> {
        let mut writing = self.writing.lock();
        let mut written = 0;
        loop {
            let done = if writing.output.is_empty() {
                // TLS records that wait for the socket come first.
                self.io.flush().map(|()| None)
            } else {
                writing.output.write(&self.io).map(Some)
            };
            match done {
                Ok(None) => {
                    let refilled = writing.poll_refill(cx, session.as_deref_mut(), frames, client);
                    if let Err(reason) = ready!(refilled) {
                        return Poll::Ready(Stop::SessionEnded(reason));
                    }
                }
                Ok(Some(bytes)) => {
                    written += bytes;
                    if written >= WRITE_BYTES_MAX {
                        cx.waker().wake_by_ref();
                        return Poll::Pending;
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    match self.io.poll_write_ready(cx) {
                        Poll::Ready(Ok(())) => {}
                        Poll::Ready(Err(_)) => return Poll::Ready(Stop::Lost),
                        // Until then, only the end of the session wakes the task.
                        Poll::Pending => {
                            let Some(session) = session else { return Poll::Pending };
                            return session.poll_ended(cx).map(Stop::SessionEnded);
                        }
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => return Poll::Ready(Stop::Lost),
            }
        }
    }

    /// Writes the rest after the session has ended. Ready when all is written, or when the client
    /// is gone.
    pub(super) fn poll_write_rest(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut writing = self.writing.lock();
        loop {
            let is_last = writing.output.is_empty();
            let done =
                if is_last { self.io.flush() } else { writing.output.write(&self.io).map(|_| ()) };
            match done {
                Ok(()) if is_last => return Poll::Ready(()),
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    if ready!(self.io.poll_write_ready(cx)).is_err() {
                        return Poll::Ready(());
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => return Poll::Ready(()),
            }
        }
    }
}

impl Writing {
    /// Starts a session whose messages have this form.
    pub(super) fn begin_session(&mut self, form: WebForm) {
        self.held = Vec::new();
        self.form = Some(form);
    }

    /// Publishers write no more.
    pub(super) fn end_session(&mut self) {
        self.held = Vec::new();
        self.form = None;
    }

    /// Moves answers and messages to the output.
    fn poll_refill(
        &mut self,
        cx: &Context<'_>,
        session: Option<&mut EventReceiver>,
        frames: &mut Frames,
        client: &Client,
    ) -> Poll<Result<(), DisconnectReason>> {
        if let Some(answer) = frames.take_answers() {
            self.output.push(answer);
            return Poll::Ready(Ok(()));
        }
        let (Some(session), Some(form)) = (session, self.form) else { return Poll::Pending };
        let mut entries: SmallVec<[MailboxEntry; 8]> = std::mem::take(&mut self.held).into();
        if entries.is_empty() {
            let mut take = |entry| entries.push(entry);
            ready!(session.poll_entries(cx, WRITE_BYTES_MAX, &mut take))?;
        }
        // Encode outside the mailbox's lock. The first client encodes a message for all.
        for entry in entries {
            let run = encode(entry, form)
                .unwrap_or_else(|gap| Bytes::from(encode_gap(&gap, form, client.topics())));
            self.output.push(run);
        }
        Poll::Ready(Ok(()))
    }

    /// Takes messages from the mailbox, up to a gap.
    fn refill_directly(&mut self, mailbox: &Mailbox, form: WebForm) {
        let mut entries: SmallVec<[MailboxEntry; 4]> = SmallVec::new();
        mailbox.take_entries(WRITE_BYTES_MAX, &mut |entry| entries.push(entry));
        let mut entries = entries.into_iter();
        while let Some(entry) = entries.next() {
            match encode(entry, form) {
                Ok(run) => self.output.push(run),
                Err(gap) => {
                    self.held.push(MailboxEntry::Gap(gap));
                    self.held.extend(entries.by_ref());
                }
            }
        }
    }
}

impl DirectWriter for ClientSocket {
    fn write(&self, mailbox: &Mailbox) -> bool {
        // Another task is writing. It may have checked the mailbox before this message arrived, so
        // the connection's task has to wake up.
        let Some(mut writing) = self.writing.try_lock() else { return false };
        let Some(form) = writing.form else { return false };
        if writing.output.is_empty()
            && writing.held.is_empty()
            && let Some(batch) = mailbox.take_only_batch()
        {
            return writing.output.write_run(&self.io, batch.web(form));
        }
        let mut written = 0;
        while written < WRITE_BYTES_MAX {
            if writing.output.is_empty() {
                if writing.held.is_empty() {
                    writing.refill_directly(mailbox, form);
                }
                if writing.output.is_empty() {
                    // If TLS records still wait for the socket, the connection's task writes them.
                    return writing.held.is_empty() && self.io.flush().is_ok();
                }
            }
            match writing.output.write(&self.io) {
                Ok(bytes) => written += bytes,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => return false,
            }
        }
        false
    }
}
