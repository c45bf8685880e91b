//! Writes the answers and messages that wait for a client's socket.

use std::future::poll_fn;
use std::io;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use smallvec::SmallVec;
use waxwing_broker::{DisconnectReason, EventReceiver};
use waxwing_pubsub::mailbox::MailboxEntry;
use waxwing_runtime::tls::client_socket::Io;
use waxwing_runtime::tls::output::Output;

use super::pacer::Pacer;
use super::sizes::{LARGE_BYTES, announced};
use super::{LastFrames, SocketClient};
use crate::deflate::{self, compressed};
use crate::frames::Frames;

/// After writing this much, a task yields to other connections.
const WRITE_BYTES_MAX: usize = 256 << 10;
/// Time that a client has to read the last messages when its connection ends.
pub(super) const CLOSE_TIME_MAX: Duration = Duration::from_secs(1);
/// See `ClientSocket::has_only_replies`.
const REPLY_WRITES_MIN: u8 = 8;

#[derive(Debug)]
pub(super) struct ClientSocket {
    pub(super) io: Io,
    pub(super) output: Output,
    pub(super) pacer: Option<Box<Pacer>>,
    /// See `Pacer::update`. So most writes don't load the pacer from memory.
    quiet_bytes: u16,
    /// Number of writes in a row that had replies and no messages.
    reply_writes: u8,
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
        Self { io, output: Output::default(), pacer: None, quiet_bytes: 0, reply_writes: 0 }
    }

    /// Whether the client has lately received nothing but replies.
    pub(super) const fn has_only_replies(&self) -> bool {
        self.reply_writes >= REPLY_WRITES_MIN
    }

    /// Writes answers and messages until none is left or the socket accepts no more.
    pub(super) fn poll_write(
        &mut self,
        cx: &mut Context<'_>,
        mut session: Option<&mut EventReceiver>,
        frames: &mut Frames,
        client: &impl SocketClient,
    ) -> Poll<Stop> {
        let mut written = 0;
        loop {
            match self.poll_flush(cx, &mut written) {
                Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(_)) => return Poll::Ready(Stop::Lost),
                // Until the socket accepts more, only the end of the session wakes the task.
                Poll::Pending => {
                    let Some(session) = session else { return Poll::Pending };
                    if written > 0 {
                        session.note_progress();
                    }
                    self.ping();
                    self.pace(cx, session, false);
                    return session.poll_ended(cx).map(Stop::SessionEnded);
                }
            }
            if let Some(answer) = frames.take_answers() {
                self.output.push(answer);
                continue;
            }
            let Some(session) = session.as_deref_mut() else { return Poll::Pending };
            if written >= WRITE_BYTES_MAX {
                session.note_awake();
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
            self.pace(cx, session, true);
            let mut entries: SmallVec<MailboxEntry, 64> = SmallVec::new();
            let mut take = |entry| entries.push(entry);
            match session.poll_entries(cx, WRITE_BYTES_MAX, &mut take) {
                Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(reason)) => return Poll::Ready(Stop::SessionEnded(reason)),
                Poll::Pending if self.ping() => continue,
                Poll::Pending => return Poll::Pending,
            }
            let has_messages = entries.iter().any(|entry| matches!(entry, MailboxEntry::Batch(_)));
            self.reply_writes = if has_messages { 0 } else { self.reply_writes.saturating_add(1) };
            // Encode outside the mailbox's lock. The first client encodes a message for all.
            let send = |runs: &[&Bytes]| {
                let has = |bytes| runs.iter().any(|run| run.len() >= bytes);
                let compresses = frames.deflates && has(deflate::BYTES_MIN);
                let announces = client.watches_line() && has(LARGE_BYTES);
                if !compresses && !announces {
                    return self.send(runs);
                }
                let change = if compresses { compressed } else { Bytes::clone };
                let mut runs: SmallVec<Bytes, 8> = runs.iter().map(|run| change(run)).collect();
                if announces {
                    runs = runs.into_iter().flat_map(announced).collect();
                }
                self.send(&SmallVec::<&Bytes, 8>::from_iter(&runs))
            };
            written += client.encode(&mut entries, send);
        }
    }

    /// Returns the number of bytes that the socket has accepted.
    #[inline]
    fn send(&mut self, runs: &[&Bytes]) -> usize {
        if let Some(pacer) = &mut self.pacer {
            let bytes: usize = runs.iter().map(|run| run.len()).sum();
            if bytes < self.quiet_bytes.into() {
                self.quiet_bytes -= bytes as u16;
            } else if let Some(ping) = pacer.count(bytes, std::mem::take(&mut self.quiet_bytes)) {
                self.output.push(ping);
            }
        }
        let written = self.output.send(&self.io, runs);
        self.ping();
        written
    }

    #[inline]
    fn pace(&mut self, cx: &mut Context<'_>, session: &EventReceiver, can_write: bool) {
        if let Some(pacer) = self.pacer.as_mut().filter(|_| self.quiet_bytes == 0) {
            self.quiet_bytes = pacer.update(cx, session.mailbox(), can_write);
        }
    }

    /// Adds a numbered ping to the output if one is due. Returns whether it has.
    #[inline]
    fn ping(&mut self) -> bool {
        let pacer = self.pacer.as_mut().filter(|_| self.quiet_bytes == 0);
        pacer.and_then(|it| it.ping()).map(|ping| self.output.push(ping)).is_some()
    }

    /// Writes the last frames, and closes the socket. A client that does not read them loses them.
    pub(super) async fn close(mut self, LastFrames(frames): LastFrames) {
        self.output.push(frames);
        let close = async {
            if poll_fn(|cx| self.poll_flush(cx, &mut 0)).await.is_ok() {
                self.io.close_gracefully().await;
            }
        };
        let _ = tokio::time::timeout(CLOSE_TIME_MAX, close).await;
    }

    /// Writes the output, and the TLS records that wait for the socket. Adds to `written`.
    fn poll_flush(&mut self, cx: &mut Context<'_>, written: &mut usize) -> Poll<io::Result<()>> {
        loop {
            let is_last = self.output.is_empty();
            let done =
                if is_last { self.io.flush().map(|()| 0) } else { self.output.write(&self.io) };
            match done {
                Ok(_) if is_last => return Poll::Ready(Ok(())),
                Ok(bytes) => *written += bytes,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    self.output.hold(&self.io, cx)?;
                    ready!(self.io.poll_write_ready(cx))?;
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Poll::Ready(Err(error)),
            }
        }
    }
}
