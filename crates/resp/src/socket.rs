//! A client's socket and the bytes that wait for it.
//!
//! The connection's task writes to the socket. While that task sleeps, a publisher's task can write
//! instead. A writer locks the output before it takes messages from the mailbox and until it has
//! written them. That keeps their order.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use smallvec::SmallVec;
use waxwing_pubsub::mailbox::{Mailbox, MailboxEntry};
use waxwing_pubsub::{DirectWriter, Gap, GapReason, Resp};
use waxwing_runtime::metrics::names;
use waxwing_runtime::tls::client_socket::Io;
use waxwing_runtime::tls::output::Output;

/// After writing this much, a task yields to other connections.
pub(super) const WRITE_BYTES_MAX: usize = 256 << 10;

#[derive(Debug)]
pub(super) struct ClientSocket {
    pub(super) io: Io,
    pub(super) output: Mutex<Output>,
    /// Whether messages are encoded for RESP3. Changes only while `output` is locked.
    is_three: AtomicBool,
}

impl ClientSocket {
    pub(super) fn new(io: Io) -> Self {
        Self { io, output: Mutex::default(), is_three: AtomicBool::new(false) }
    }

    pub(super) fn resp(&self) -> Resp {
        if self.is_three.load(Ordering::Relaxed) { Resp::Three } else { Resp::Two }
    }

    pub(super) fn set_resp(&self, resp: Resp) {
        self.is_three.store(resp == Resp::Three, Ordering::Relaxed);
    }

    /// Writes until the mailbox is empty. Returns false if the connection's task must continue.
    #[inline(never)]
    fn write_entries(&self, output: &mut Output, mailbox: &Mailbox) -> bool {
        let mut written = 0;
        let mut entries: SmallVec<[MailboxEntry; 4]> = SmallVec::new();
        while written < WRITE_BYTES_MAX {
            if output.is_empty() {
                mailbox.take_entries(WRITE_BYTES_MAX, &mut |entry| entries.push(entry));
                if entries.is_empty() {
                    // If TLS records still wait for the socket, the connection's task writes them.
                    return self.io.flush().is_ok();
                }
            }
            for entry in entries.drain(..) {
                match run_of(entry, self.resp()) {
                    Ok(run) => output.push(run),
                    Err(gap) => count_gap(&gap),
                }
            }
            match output.write(&self.io) {
                Ok(bytes) => written += bytes,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => return false,
            }
        }
        false
    }
}

impl DirectWriter for ClientSocket {
    fn write(&self, mailbox: &Mailbox) -> bool {
        // Another task is writing. It may have checked the mailbox before this message arrived, so
        // the connection's task has to wake up.
        let Some(mut output) = self.output.try_lock() else { return false };
        if output.is_empty()
            && let Some(batch) = mailbox.take_only_batch()
        {
            return output.write_run(&self.io, batch.resp(self.resp()));
        }
        self.write_entries(&mut output, mailbox)
    }
}

/// Encodes a mailbox entry for the client. Gaps have no encoding and are returned as errors.
pub(super) fn run_of(entry: MailboxEntry, resp: Resp) -> Result<bytes::Bytes, Gap> {
    match entry {
        MailboxEntry::Batch(batch) => Ok(batch.resp(resp).clone()),
        MailboxEntry::Match(run) => Ok(run.resp(resp).clone()),
        MailboxEntry::Event(run) => Ok(run),
        MailboxEntry::Gap(gap) => Err(gap),
        // Only mailboxes of links have these.
        MailboxEntry::InterestBarrier(_) | MailboxEntry::Marker(_) => Ok(bytes::Bytes::new()),
    }
}

pub(super) fn count_gap(gap: &Gap) {
    let reason = match gap.reason {
        GapReason::SlowSubscriber => "slow_subscriber",
        GapReason::Link => "link",
        GapReason::MemberLost => "member_lost",
        GapReason::Reconnected => "reconnected",
    };
    metrics::counter!(names::GAPS, "reason" => reason).increment(1);
}
