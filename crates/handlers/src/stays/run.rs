//! Sends each `leave` until its handler answers.

use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use waxwing_base::types::Time;
use waxwing_runtime::supervise::Shutdown;

use super::Stays;
use super::table::{DueAction, Leave};
use crate::HandlerError;
use crate::call::{Participant, Purpose};

/// Largest number of calls without an answer.
const CALLS_MAX: usize = 1_000;
/// Number of actions that are carried out while the table is locked. Joins wait for this lock.
const GROUP: usize = 100;
/// If a topic has no handler, the node drops the `leave` after this time. A node that has just
/// started may not have the cluster's rules yet.
const RULES_WITHIN: Duration = Duration::from_secs(60);

impl Stays {
    /// Runs until the node stops.
    pub(crate) async fn run(self, shutdown: Shutdown) {
        let mut calls = FuturesUnordered::new();
        loop {
            let room = CALLS_MAX.saturating_sub(calls.len());
            for leave in self.begin_due(room.min(GROUP)) {
                calls.push(self.clone().report(leave));
            }
            let next = self.0.table.lock().next_due().filter(|_| calls.len() < CALLS_MAX);
            let now = self.0.deps.clock.now();
            let due = async {
                match next {
                    // A timer would wait for a millisecond.
                    Some(at) if at <= now => tokio::task::yield_now().await,
                    Some(at) => tokio::time::sleep(at.since(now)).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = shutdown.cancelled() => return,
                changes = self.0.records.next() => self.follow(&changes).await,
                () = self.0.changed.notified() => {}
                () = due => {}
                Some(()) = calls.next() => {}
            }
        }
    }

    /// Ends the records that are due, and returns the calls that are due.
    fn begin_due(&self, max: usize) -> Vec<Leave> {
        let now = self.0.deps.clock.now();
        let mut table = self.0.table.lock();
        let mut leaves = Vec::new();
        for due in table.take_due(now, max) {
            let (leave, is_ours) = match due {
                DueAction::Forget(channel) => {
                    self.end_record(&channel);
                    continue;
                }
                DueAction::Leave(leave) => {
                    let holds = self.holds(&table, &leave.channel);
                    (leave, holds)
                }
                DueAction::Inherit(leave) => {
                    let record = self.find(&leave.channel);
                    (leave, record.is_none())
                }
            };
            if is_ours && self.write(&table, &leave.channel) || table.is_ending() {
                leaves.push(leave);
            } else {
                table.forget(&leave.channel);
                self.end_record(&leave.channel);
            }
        }
        leaves
    }

    /// Sends a `leave`, and notes the result.
    async fn report(self, leave: Leave) {
        let result = self.send(&leave).await;
        let (channel, epoch) = (&leave.channel, leave.epoch);
        self.change(|table| {
            let now = self.0.deps.clock.now();
            let is_over = match result {
                Ok(()) => table.confirmed(channel, epoch, now),
                Err(retry_at) => table.not_confirmed(channel, epoch, now, retry_at),
            };
            if is_over {
                self.write(table, channel);
            }
        });
    }

    /// If the call must be repeated, the error is the earliest time for that.
    async fn send(&self, leave: &Leave) -> Result<(), Time> {
        let Leave { channel, epoch, user, last_call, since } = leave;
        let deps = &self.0.deps;
        let passed = deps.clock.now().since(*since);
        if channel.topic.is_empty() {
            let Some(members) = last_call else { return Ok(()) };
            return deps
                .rails
                .last_call(channel, members, passed)
                .await
                .map(drop)
                .map_err(|_| Time::ZERO);
        }
        let handler = deps.authenticator.topic_handler(&channel.namespace, &channel.topic);
        let Some(handler) = handler else {
            return if passed >= RULES_WITHIN { Ok(()) } else { Err(Time::ZERO) };
        };
        let participant = Participant { channel: channel.clone(), user: user.clone(), info: None };
        let first_ms = deps.clock.unix_ms().saturating_sub(passed.as_millis() as u64);
        let call = participant.call(Some(*epoch), Purpose::Leave, first_ms);
        let has_state =
            deps.authenticator.state_handler(&channel.namespace, &channel.topic).is_some();
        if let Some(states) = deps.states.as_ref().filter(|_| has_state) {
            let stored = participant.stored_call(Some(*epoch), Purpose::Leave);
            return match states.leave(channel, stored, &call.id).await {
                Ok(()) | Err(HandlerError::Refused { .. }) => Ok(()),
                Err(_) => Err(Time::ZERO),
            };
        }
        let backend = deps.backends.of(&channel.namespace, handler.url());
        let answered = backend.call(&handler, participant.channel, call, None).await;
        answered.map(drop).map_err(|_| backend.retry_at())
    }
}
