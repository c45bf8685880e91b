//! The appends that are on their way to one member.
//!
//! openraft 0.9 gives an append one heartbeat interval, and then repeats it. A longer limit would
//! block its core, which waits for running appends when the configuration changes. So a call
//! outlives the attempt that began it, and a later attempt takes its reply. openraft then
//! takes the reply for newer than it is, so no read may rely on its leader lease.
//!
//! Invariant: a reply goes only to an attempt with the same vote and the same previous entry, and
//! confirms only the entries that the call has carried.

use std::task::Poll;
use std::time::Duration;

use futures_util::future::BoxFuture;
use openraft::LogId;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use parking_lot::Mutex;
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::Time;

use super::network::Failed;
use super::types::{Ballot, RaftId, TypeConfig};

/// Heartbeats don't wait for each other, because they also carry the commit index.
const HEARTBEATS_MAX: usize = 4;
/// A call is dropped if no attempt has waited for it in this time.
const UNWANTED_AFTER: Duration = Duration::from_millis(1_500);

pub(super) type Appended = Result<AppendEntriesResponse<RaftId>, Failed>;

/// The part of the log that an append carries.
#[derive(Debug, Clone, Copy)]
pub(super) struct Span {
    pub(super) vote: Ballot,
    previous: Option<LogId<RaftId>>,
    pub(super) last: Option<LogId<RaftId>>,
}

impl Span {
    pub(super) fn of(rpc: &AppendEntriesRequest<TypeConfig>) -> Self {
        let last = rpc.entries.last().map(|entry| entry.log_id).or(rpc.prev_log_id);
        Self { vote: rpc.vote, previous: rpc.prev_log_id, last }
    }

    fn is_heartbeat(&self) -> bool {
        self.last == self.previous
    }

    fn answers(&self, attempt: &Self) -> bool {
        (self.vote, self.previous) == (attempt.vote, attempt.previous)
            && self.last <= attempt.last
            && self.is_heartbeat() == attempt.is_heartbeat()
    }
}

struct RunningCall {
    span: Span,
    wanted_at: Time,
    reply: BoxFuture<'static, Appended>,
}

/// The lock only makes the futures `Sync`, which openraft requires.
#[derive(Default)]
pub(super) struct Appends(Mutex<Vec<RunningCall>>);

impl std::fmt::Debug for Appends {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Appends").finish_non_exhaustive()
    }
}

impl Appends {
    /// Returns the reply for an attempt. Runs `call` unless the entries are on their way already.
    pub(super) async fn reply(
        &mut self,
        span: Span,
        now: Time,
        call: impl FnOnce() -> BoxFuture<'static, Appended>,
    ) -> Appended {
        let calls = self.0.get_mut();
        let are_kept = !injected_bugs::is(InjectedBug::AppendsTimeOut);
        calls.retain(|call| are_kept && now.since(call.wanted_at) < UNWANTED_AFTER);
        let mut running = 0;
        for call in calls.iter_mut().filter(|call| call.span.answers(&span)) {
            call.wanted_at = now;
            running += 1;
        }
        if running < if span.is_heartbeat() { HEARTBEATS_MAX } else { 1 } {
            calls.push(RunningCall { span, wanted_at: now, reply: call() });
        }
        let newest_reply = std::future::poll_fn(|cx| {
            let mut newest = Poll::Pending;
            calls.retain_mut(|call| {
                if call.span.answers(&span)
                    && let Poll::Ready(reply) = call.reply.as_mut().poll(cx)
                {
                    newest = Poll::Ready((call.span.last, reply));
                    return false;
                }
                true
            });
            newest
        });
        let (last, reply) = newest_reply.await;
        let is_success = matches!(reply, Ok(AppendEntriesResponse::Success));
        if !(is_success && span.is_heartbeat()) {
            // The next attempt begins at another entry, or on another connection.
            calls.clear();
        }
        if is_success && last < span.last {
            return Ok(AppendEntriesResponse::PartialSuccess(last));
        }
        reply
    }
}
