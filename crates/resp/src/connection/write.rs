//! Writes replies and messages to the socket.

use std::io;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use smallvec::SmallVec;
use waxwing_broker::DisconnectReason;
use waxwing_config::OnGap;
use waxwing_pubsub::mailbox::MailboxEntry;
use waxwing_pubsub::{Gap, GapReason, Resp};
use waxwing_runtime::metrics::names;
use waxwing_runtime::net::AckWatch;
use waxwing_runtime::tls::client_socket::Io;
use waxwing_runtime::tls::output::Output;

use super::{ClientSession, Connection};
use crate::RespInner;

/// After writing this much, a task yields to other connections.
const WRITE_BYTES_MAX: usize = 256 << 10;

impl Connection {
    /// Writes replies and messages. Ready if the connection has ended.
    pub(super) fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<DisconnectReason> {
        let ended = self.poll_write_all(cx);
        let Self { io, acks, shared, .. } = self;
        if ended.is_pending() && acks.poll_lost(cx, io.tcp(), || shared.deps.limits.get().idle) {
            return Poll::Ready(DisconnectReason::Lost);
        }
        ended
    }

    fn poll_write_all(&mut self, cx: &mut Context<'_>) -> Poll<DisconnectReason> {
        let Self { io, output, acks, resp, client, shared, .. } = self;
        let mut written = 0;
        loop {
            if output.is_empty() {
                // TLS records that wait for the socket come first.
                if let Some(blocked) = poll_flush(io, client.as_deref(), cx) {
                    return blocked;
                }
                match ready!(poll_send(
                    client.as_deref_mut(),
                    *resp,
                    shared,
                    (io, output, acks),
                    cx
                )) {
                    Ok(bytes) => written += bytes,
                    Err(reason) => return Poll::Ready(reason),
                }
            }
            match output.write(io) {
                Ok(bytes) => written += bytes,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    if output.hold(io, cx).is_err() {
                        return Poll::Ready(DisconnectReason::MemoryShort);
                    }
                    match poll_writable(io, client.as_deref(), cx) {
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
        let before = std::mem::replace(&mut self.resp, self.session.resp());
        let Some(client) = &mut self.client else { return };
        let cx = Context::from_waker(std::task::Waker::noop());
        let mut entries = Vec::new();
        while let Poll::Ready(Ok(())) =
            client.attachment.poll_entries(&cx, usize::MAX, &mut |entry| entries.push(entry))
        {
        }
        for run in entries.iter().filter_map(|entry| run_of(entry, before)) {
            self.output.push(run.clone());
        }
    }

    /// Writes the rest after the attachment has ended. Ready when all is written or the client is
    /// gone.
    pub(super) fn poll_write_rest(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Self { io, output, acks, resp, client, shared, .. } = self;
        while !output.is_empty()
            || matches!(
                poll_send(client.as_deref_mut(), *resp, shared, (io, output, acks), cx),
                Poll::Ready(Ok(_))
            )
        {
            match output.write(io) {
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    if ready!(io.poll_write_ready(cx)).is_err() {
                        return Poll::Ready(());
                    }
                }
                Err(_) => return Poll::Ready(()),
            }
        }
        match poll_flush(io, None, cx) {
            Some(Poll::Pending) => Poll::Pending,
            Some(Poll::Ready(_)) | None => Poll::Ready(()),
        }
    }
}

/// Returns `None` if the socket is writable. Until then, only the end of the attachment wakes the
/// task.
fn poll_writable(
    io: &Io,
    client: Option<&ClientSession>,
    cx: &mut Context<'_>,
) -> Option<Poll<DisconnectReason>> {
    match io.poll_write_ready(cx) {
        Poll::Ready(Ok(())) => None,
        Poll::Ready(Err(_)) => Some(Poll::Ready(DisconnectReason::Lost)),
        Poll::Pending => {
            Some(client.map_or(Poll::Pending, |client| client.attachment.poll_ended(cx)))
        }
    }
}

/// Writes waiting TLS records. Returns `None` if all are written.
fn poll_flush(
    io: &Io,
    client: Option<&ClientSession>,
    cx: &mut Context<'_>,
) -> Option<Poll<DisconnectReason>> {
    loop {
        match io.flush() {
            Ok(()) => return None,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                if let Some(blocked) = poll_writable(io, client, cx) {
                    return Some(blocked);
                }
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(_) => return Some(Poll::Ready(DisconnectReason::Lost)),
        }
    }
}

/// Takes messages from the mailbox and sends them. Returns the number of bytes written.
fn poll_send(
    client: Option<&mut ClientSession>,
    resp: Resp,
    shared: &RespInner,
    (io, output, acks): (&Io, &mut Output, &mut AckWatch),
    cx: &Context<'_>,
) -> Poll<Result<usize, DisconnectReason>> {
    let Some(client) = client else { return Poll::Pending };
    let mut entries: SmallVec<MailboxEntry, 16> = SmallVec::new();
    ready!(client.attachment.poll_entries(cx, WRITE_BYTES_MAX, &mut |entry| entries.push(entry)))?;
    // A client that receives only replies has just sent a command, and needs no timer.
    if entries.iter().any(|entry| !matches!(entry, MailboxEntry::Event(_))) {
        acks.note_write(|| shared.deps.limits.get().idle);
    }
    let mut written = 0;
    // Encode outside the mailbox's lock. The first subscriber encodes a message for all.
    for part in entries.split_inclusive(|entry| matches!(entry, MailboxEntry::Gap(_))) {
        let runs = part.iter().filter_map(|entry| run_of(entry, resp));
        written += output.send(io, &SmallVec::<&Bytes, 16>::from_iter(runs));
        if let Some(MailboxEntry::Gap(gap)) = part.last() {
            note_gap(gap, shared.deps.config.on_gap)?;
        }
    }
    Poll::Ready(Ok(written))
}

/// Encodes a mailbox entry for the client.
fn run_of(entry: &MailboxEntry, resp: Resp) -> Option<&Bytes> {
    match entry {
        MailboxEntry::Batch(batch) => Some(batch.resp(resp)),
        MailboxEntry::Match(run) => Some(run.resp(resp)),
        MailboxEntry::Event(run) => Some(run),
        // Gaps have no encoding, and only mailboxes of links have the others.
        MailboxEntry::Gap(_) | MailboxEntry::InterestBarrier(_) | MailboxEntry::Marker(_) => None,
    }
}

fn note_gap(gap: &Gap, on_gap: OnGap) -> Result<(), DisconnectReason> {
    let reason = match gap.reason {
        GapReason::SlowSubscriber => "slow_subscriber",
        GapReason::Link => "link",
        GapReason::MemberLost => "member_lost",
        GapReason::Reconnected => "reconnected",
    };
    metrics::counter!(names::GAPS, "reason" => reason).increment(1);
    match on_gap {
        OnGap::Ignore => Ok(()),
        OnGap::Disconnect => Err(DisconnectReason::Gap),
    }
}
