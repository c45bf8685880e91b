//! Writes replies and messages to the socket.

use std::io;
use std::task::{Context, Poll, ready};

use smallvec::SmallVec;
use waxwing_broker::DisconnectReason;
use waxwing_config::OnGap;
use waxwing_pubsub::Gap;
use waxwing_pubsub::mailbox::MailboxEntry;
use waxwing_runtime::tls::output::Output;

use super::{ClientSession, Connection};
use crate::RespInner;
use crate::socket::{ClientSocket, WRITE_BYTES_MAX, count_gap, run_of};

impl Connection {
    /// Writes replies and messages. Ready if the connection has ended.
    pub(super) fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<DisconnectReason> {
        let Self { socket, client, shared, .. } = self;
        let mut output = socket.output.lock();
        let mut written = 0;
        loop {
            if output.is_empty() {
                // TLS records that wait for the socket come first.
                if let Some(blocked) = poll_flush(socket, client.as_deref(), cx) {
                    return blocked;
                }
                match ready!(poll_refill(client.as_deref_mut(), socket, shared, &mut output, cx)) {
                    Ok(()) => {}
                    Err(reason) => return Poll::Ready(reason),
                }
            }
            match output.write(&socket.io) {
                Ok(bytes) => written += bytes,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    match poll_writable(socket, client.as_deref(), cx) {
                        None => continue,
                        Some(blocked) => return blocked,
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(_) => return Poll::Ready(DisconnectReason::Lost),
            }
            if written >= WRITE_BYTES_MAX {
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
        }
    }

    /// Encodes waiting messages for the old protocol version, before the client switches to a new
    /// one.
    pub(crate) fn flush_protocol(&mut self) {
        let mut output = self.socket.output.lock();
        let before = self.socket.resp();
        self.socket.set_resp(self.session.resp());
        let Some(client) = &mut self.client else { return };
        let cx = Context::from_waker(std::task::Waker::noop());
        let mut entries = Vec::new();
        while let Poll::Ready(Ok(())) =
            client.attachment.poll_entries(&cx, usize::MAX, &mut |entry| entries.push(entry))
        {
        }
        for run in entries.into_iter().filter_map(|entry| run_of(entry, before).ok()) {
            output.push(run);
        }
    }

    /// Writes the rest after the attachment has ended. Ready when all is written or the client is
    /// gone.
    pub(super) fn poll_write_rest(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Self { socket, client, shared, .. } = self;
        let mut output = socket.output.lock();
        while !output.is_empty()
            || matches!(
                poll_refill(client.as_deref_mut(), socket, shared, &mut output, cx),
                Poll::Ready(Ok(()))
            )
        {
            match output.write(&socket.io) {
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    if ready!(socket.io.poll_write_ready(cx)).is_err() {
                        return Poll::Ready(());
                    }
                }
                Err(_) => return Poll::Ready(()),
            }
        }
        match poll_flush(socket, None, cx) {
            Some(Poll::Pending) => Poll::Pending,
            Some(Poll::Ready(_)) | None => Poll::Ready(()),
        }
    }
}

/// Returns `None` if the socket is writable. Until then, only the end of the attachment wakes the
/// task.
fn poll_writable(
    socket: &ClientSocket,
    client: Option<&ClientSession>,
    cx: &mut Context<'_>,
) -> Option<Poll<DisconnectReason>> {
    match socket.io.poll_write_ready(cx) {
        Poll::Ready(Ok(())) => None,
        Poll::Ready(Err(_)) => Some(Poll::Ready(DisconnectReason::Lost)),
        Poll::Pending => {
            Some(client.map_or(Poll::Pending, |client| client.attachment.poll_ended(cx)))
        }
    }
}

/// Writes waiting TLS records. Returns `None` if all are written.
fn poll_flush(
    socket: &ClientSocket,
    client: Option<&ClientSession>,
    cx: &mut Context<'_>,
) -> Option<Poll<DisconnectReason>> {
    loop {
        match socket.io.flush() {
            Ok(()) => return None,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                if let Some(blocked) = poll_writable(socket, client, cx) {
                    return Some(blocked);
                }
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(_) => return Some(Poll::Ready(DisconnectReason::Lost)),
        }
    }
}

/// Moves messages from the mailbox to the output.
fn poll_refill(
    client: Option<&mut ClientSession>,
    socket: &ClientSocket,
    shared: &RespInner,
    output: &mut Output,
    cx: &Context<'_>,
) -> Poll<Result<(), DisconnectReason>> {
    let Some(client) = client else { return Poll::Pending };
    let mut entries: SmallVec<[MailboxEntry; 8]> = SmallVec::new();
    while output.is_empty() {
        ready!(
            client.attachment.poll_entries(cx, WRITE_BYTES_MAX, &mut |entry| entries.push(entry))
        )?;
        // Encode outside the mailbox's lock. The first subscriber encodes a message for all.
        for entry in entries.drain(..) {
            match run_of(entry, socket.resp()) {
                Ok(run) => output.push(run),
                Err(gap) => note_gap(&gap, shared.deps.config.on_gap)?,
            }
        }
    }
    Poll::Ready(Ok(()))
}

fn note_gap(gap: &Gap, on_gap: OnGap) -> Result<(), DisconnectReason> {
    count_gap(gap);
    match on_gap {
        OnGap::Ignore => Ok(()),
        OnGap::Disconnect => Err(DisconnectReason::Gap),
    }
}
