//! Ends the session of a client that calls handlers, when its node drains.
//!
//! 1. The client receives the answers to its open calls.
//! 2. It receives a `phx_error` for each channel before the last answer. Clients then keep their
//!    next events until they have joined again.
//! 3. The node carries out the events that were already on their way, and ends the session.
//!
//! Invariant: each event that the node reads is carried out and answered, or refused, unless the
//! drain reaches its deadline.

use std::task::Context;
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_broker::{BrokerError, DisconnectReason};

use super::pushes::no_session;
use super::{Client, Done};
use crate::refusal::Refusal;

/// How long the node accepts new calls in steps 1 and 3. After a `phx_error`, phoenix.js waits for
/// a second before it joins again.
const ACCEPT_TIME: Duration = Duration::from_millis(500);

/// How far a client is with leaving the node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Departure {
    /// The session has called no handler. The broker ends it.
    ByBroker,
    /// The session has called a handler, and need not end yet.
    Deferred,
    /// The client waits for answers, and does not know that it must leave.
    Due { since: Time },
    /// The client has its `phx_error`, or will soon.
    Announced,
    /// The session ends after the last answer.
    Closing,
}

impl Client {
    /// Checks that the client stays until a handler has answered a new call.
    pub(super) fn may_call(&mut self) -> Result<(), Refusal> {
        let session = self.session.as_ref().ok_or_else(no_session)?;
        match self.departure {
            Departure::ByBroker if session.defer_departure() => {
                self.departure = Departure::Deferred;
                Ok(())
            }
            Departure::Deferred | Departure::Announced => Ok(()),
            Departure::Due { since } if self.shared.deps.clock.now().since(since) < ACCEPT_TIME => {
                Ok(())
            }
            _ => Err(BrokerError::Draining.into()),
        }
    }

    /// Lets a client that waits for a handler leave after the answer, even if the broker would let
    /// it stay longer.
    pub(crate) fn leave_after_calls(&mut self) {
        if self.departure == Departure::Deferred && self.has_open_calls() {
            self.departure = Departure::Due { since: self.shared.deps.clock.now() };
        }
    }

    pub(crate) fn is_leaving(&self) -> bool {
        !matches!(self.departure, Departure::ByBroker | Departure::Deferred)
    }

    /// Whether the client has received its `phx_error`, or will soon.
    pub(super) fn has_lost_channels(&self) -> bool {
        matches!(self.departure, Departure::Announced | Departure::Closing)
    }

    /// Whether joins or events of this client still wait for their results.
    pub(crate) fn has_open_calls(&self) -> bool {
        self.work.as_ref().is_some_and(|it| it.handler_events > 0 || !it.subscribing.is_empty())
    }

    /// Does the next step that need not wait.
    pub(super) fn continue_departure(&mut self, cx: &Context<'_>) {
        let Some(session) = &self.session else { return };
        match self.departure {
            Departure::Deferred if session.poll_departure(cx).is_ready() => {
                self.departure = Departure::Due { since: self.shared.deps.clock.now() };
            }
            Departure::Closing if !self.has_open_calls() => {
                let is_publishing = self.work.as_ref().is_some_and(|work| work.is_publishing);
                if !is_publishing && !session.closed().is_cancelled() {
                    self.send_reports();
                    let reason = DisconnectReason::ClosedByNode("this node is draining".to_owned());
                    self.session.iter().for_each(|session| session.end(reason.clone()));
                    self.has_news = true;
                }
            }
            _ => {}
        }
        self.announce_departure();
    }

    /// Sends the `phx_error` of each channel, if the client must leave and waits for no other
    /// answer. The channels stay, for the events that are on their way.
    pub(super) fn announce_departure(&mut self) {
        if !matches!(self.departure, Departure::Due { .. }) || self.has_open_calls() {
            return;
        }
        self.departure = Departure::Announced;
        self.send(self.channels.errors(BrokerError::Draining.code()));
        self.send(self.part_errors(BrokerError::Draining.code()).into());
        let session_number = self.session_number;
        self.run(async move {
            tokio::time::sleep(ACCEPT_TIME).await;
            Done::LastEventsRead { session_number }
        });
    }
}
