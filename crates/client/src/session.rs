//! Decides what a client does: where it connects, when it moves, which requests it repeats and what
//! it reports. This module does no I/O.
//!
//! A session has at most two attachments. `current` delivers messages. `next` exists only while the
//! client moves, after its node requested that. `next` subscribes while `current` continues to
//! receive. The messages of `next` are *held* until `current` has ended. So the client never
//! delivers a message of the old attachment after a newer one from the same origin. It can then
//! drop every id up to the last delivered one, and loses nothing but duplicates.
//!
//! After each welcome, the client restores its subscriptions. For topics with history, it sends its
//! positions, and the node sends the messages after them. The reply to a restored subscription
//! shows whether messages may be missing. The client then reports a gap for these names only.
//!
//! Publishes use one attachment at a time. They move to the new one only after the old node has
//! answered all publishes. A session's older attachment can't publish after the newer one is
//! welcomed.

mod dial;
mod positions;
mod presences;
mod steps;
mod subscriptions;
#[cfg(test)]
mod tests;
mod types;

use std::collections::VecDeque;
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use waxwing_base::types::{Time, TokenBytes};

use super::connect::FLUSH_MAX;
use super::message::ServerError;
use super::scan::Batch;
use dial::{Dial, Greeting, Stage};
pub(crate) use positions::{Positions, position_before};
use presences::Presences;
pub(crate) use presences::{PresenceAnswers, PresenceRequest};
use subscriptions::Subscriptions;
pub(crate) use types::{
    AttachmentId, CallId, GoAway, Input, Output, Reply, Request, Settings, SubscriptionRequest,
    TopicPosition, TopicStart, Welcome,
};

/// How long a move waits for the old node's answers before it sends the hello to the new node. The
/// old node reads publishes for the 30 s of a drain's default grace.
const FENCE_MAX: Duration = Duration::from_secs(30);
/// How long a move waits until the new node has confirmed the subscriptions. The old attachment
/// receives messages for 10 s, so this must be shorter. A node may take 8 s to find what a client
/// has missed.
const OVERLAP_MAX: Duration = Duration::from_secs(9);

#[derive(Debug)]
struct Attachment {
    id: AttachmentId,
    address: String,
    node: String,
}

#[derive(Debug)]
pub(crate) struct Session {
    settings: Settings,
    token: TokenBytes,
    epoch: u64,
    session_id: String,
    endpoints: Vec<String>,
    /// No node has welcomed the session yet.
    fresh: bool,
    current: Option<Attachment>,
    next: Option<Attachment>,
    /// Time limit for the subscriptions of `next`.
    overlap_until: Time,
    /// Time limit for the end of `current`, after its bye.
    leaving: Option<Time>,
    /// The GOAWAY that the client follows. `None`: the client does not move.
    go_away: Option<GoAway>,
    /// Names that `next` has restored without the missed messages. They matter if `current` breaks
    /// before its bye.
    not_recovered: Vec<String>,
    /// The GOAWAY and the end of `next`, if they arrive before `next` becomes `current`.
    next_go_away: Option<GoAway>,
    next_ended: Option<Result<(), String>>,
    dial: Option<Dial>,
    closing: Option<Time>,
    closed: bool,
    subscriptions: Subscriptions,
    presences: Presences,
    ids: u64,
    attachments: u32,
    rng: SmallRng,
    outputs: VecDeque<Output>,
}

impl Session {
    /// `seed` should differ between clients.
    pub(crate) fn new(settings: Settings, seed: u64) -> Self {
        Self {
            settings,
            token: TokenBytes::default(),
            epoch: 0,
            session_id: String::new(),
            endpoints: Vec::new(),
            fresh: true,
            current: None,
            next: None,
            overlap_until: Time::ZERO,
            leaving: None,
            not_recovered: Vec::new(),
            go_away: None,
            next_go_away: None,
            next_ended: None,
            dial: None,
            closing: None,
            closed: false,
            subscriptions: Subscriptions::default(),
            presences: Presences::default(),
            ids: 0,
            attachments: 0,
            rng: SmallRng::seed_from_u64(seed),
            outputs: VecDeque::new(),
        }
    }

    pub(crate) fn handle(&mut self, input: Input, now: Time) {
        if self.closed {
            return;
        }
        match input {
            Input::Start => {
                self.dial = Some(Dial::new(self.settings.addresses.clone()));
            }
            Input::Connected(id) => self.connected(id),
            Input::Welcomed(id, welcome) => self.welcomed(id, welcome, now),
            Input::Replied(id, reply) => {
                let answered = reply.id;
                self.replied(id, reply, now);
                for request in self.presences.after_reply(id, answered, &mut self.ids) {
                    self.outputs.push_back(Output::Send { attachment: id, request });
                }
            }
            Input::GoAway(id, go_away) => self.on_go_away(id, go_away),
            Input::Endpoints(addresses) => self.endpoints = addresses,
            Input::Ended(id, end) => self.ended(id, end, now),
            Input::Subscribe { call, request } => {
                self.subscriptions.add_call(call, request);
                self.send_pending();
            }
            Input::Presence { call, request } => {
                self.presences.add_call(call, request);
                self.send_pending();
            }
            Input::WatchLost(topic) => self.restart_watch(&topic),
            Input::AllAnswered(id) => {
                let is_current = self.current.as_ref().is_some_and(|current| current.id == id);
                if let Some(Stage::Fencing { unanswered, .. }) = self.stage_mut()
                    && is_current
                {
                    *unanswered = false;
                }
            }
            Input::HeldFull(id) => {
                if self.next.as_ref().is_some_and(|next| next.id == id) {
                    self.overlap_until = now;
                }
            }
            Input::Close => self.close(now),
            Input::Tick => {}
        }
        self.advance(now);
    }

    pub(crate) fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// The latest time for the next `Tick`.
    pub(crate) fn deadline(&self) -> Option<Time> {
        let overlap = (self.next.is_some() && self.leaving.is_none()).then_some(self.overlap_until);
        let dial = self.dial.as_ref().map(Dial::deadline);
        [overlap, self.leaving, self.closing, dial].into_iter().flatten().min()
    }

    /// The attachment that must have no unanswered publishes before the move continues. The driver
    /// then sends `AllAnswered`.
    pub(crate) fn awaits_answers(&self) -> Option<AttachmentId> {
        match self.dial.as_ref()?.greeting.as_ref()?.stage {
            Stage::Fencing { unanswered: true, .. } => Some(self.current.as_ref()?.id),
            _ => None,
        }
    }

    /// Whether the client waits for a reply, so that the driver must continue to read.
    pub(crate) fn is_busy(&self) -> bool {
        self.dial.is_some()
            || self.next.is_some()
            || self.leaving.is_some()
            || self.closing.is_some()
            || self.subscriptions.is_busy()
            || self.presences.is_busy()
    }

    /// A node has sent this position. All events before it are delivered.
    pub(crate) fn set_position(&mut self, topic: &str, position: &str) {
        self.subscriptions.set_position(topic, position);
    }

    /// The batch is delivered.
    pub(crate) fn delivered(&mut self, batch: &Batch) {
        self.subscriptions.receive(batch);
    }

    /// The attachment whose events are held during a move.
    pub(crate) fn moving_to(&self) -> Option<AttachmentId> {
        self.next.as_ref().map(|next| next.id)
    }

    pub(crate) fn positions(&self) -> &Positions {
        self.subscriptions.positions()
    }

    pub(crate) fn is_subscribed(&self, name: &str, is_pattern: bool) -> bool {
        self.subscriptions.has(name, is_pattern)
    }

    pub(crate) fn is_watching(&self, topic: &str) -> bool {
        self.presences.is_watching(topic)
    }

    /// Forgets a track or an update that no node has received. Returns whether it did.
    pub(crate) fn cancel_track(&mut self, call: CallId) -> bool {
        self.presences.cancel_track(call)
    }

    pub(crate) fn session_id(&self) -> &str {
        &self.session_id
    }

    /// The node of the attachment that delivers messages.
    pub(crate) fn node(&self) -> Option<&str> {
        self.current.as_ref().map(|current| current.node.as_str())
    }

    /// The address of the node that the session is attached to. During a move, this is the new
    /// node.
    pub(crate) fn attached_at(&self) -> Option<&str> {
        Some(&self.next.as_ref().or(self.current.as_ref())?.address)
    }

    pub(crate) const fn token(&self) -> &TokenBytes {
        &self.token
    }

    pub(crate) fn endpoints(&self) -> &[String] {
        &self.endpoints
    }

    /// Does everything that is due or has become possible.
    fn advance(&mut self, now: Time) {
        if self.closed {
            return;
        }
        if self.closing.is_some_and(|until| until <= now) {
            return self.finish(false);
        }
        if let Some(greeting) = self.dial.as_ref().and_then(|dial| dial.greeting.as_ref())
            && greeting.is_late(now)
        {
            self.try_failed(greeting.id, "no welcome in time", now);
            return self.advance(now);
        }
        self.advance_dial(now);
        if self.is_fenced(now) {
            self.end_fence(now);
        }
        if let Some(current) = &self.current
            && let Some(next) = &self.next
        {
            match self.leaving {
                Some(until) if until <= now => {
                    let late = Err("the node did not answer the bye in time".to_owned());
                    self.current_ended(late, now);
                }
                Some(_) => {}
                None => {
                    let next = next.id;
                    // A busy client always has later calls without an answer.
                    let answered = !self.subscriptions.is_restoring(next)
                        && !self.presences.is_restoring(next);
                    if answered || self.overlap_until <= now {
                        self.leaving = Some(now + FLUSH_MAX);
                        let request = Request::Bye { keep_session: true };
                        self.outputs.push_back(Output::Send { attachment: current.id, request });
                    }
                }
            }
        }
    }

    fn is_fenced(&self, now: Time) -> bool {
        let Some(current) = &self.current else { return false };
        match self.dial.as_ref().and_then(|dial| dial.greeting.as_ref()).map(|a| &a.stage) {
            Some(Stage::Fencing { until, fence, unanswered }) => {
                let open = fence.is_some() || *unanswered || self.awaits(current.id);
                !open || *until <= now
            }
            _ => false,
        }
    }

    fn awaits(&self, attachment: AttachmentId) -> bool {
        self.subscriptions.awaits(attachment) || self.presences.awaits(attachment)
    }

    /// Sends the pending calls that no attachment has received.
    fn send_pending(&mut self) {
        // During a move, the old node receives no new requests. The new node receives them after
        // its welcome.
        if matches!(self.stage_mut(), Some(Stage::Fencing { .. } | Stage::Handshake { .. })) {
            return;
        }
        let Some(attachment) = self.next.as_ref().or(self.current.as_ref()).map(|a| a.id) else {
            return;
        };
        let ids = &mut self.ids;
        let requests = self.subscriptions.unsent(attachment, ids);
        for request in requests.into_iter().chain(self.presences.unsent(attachment, ids)) {
            self.outputs.push_back(Output::Send { attachment, request });
        }
    }

    /// All known addresses, starting at a random one, so that the clients of a failed node spread
    /// over the others. `last` moves to the end.
    fn all_addresses(&mut self, last: &str) -> VecDeque<String> {
        let random = self.rng.random();
        let configured = self.settings.addresses.iter();
        dial::candidates(self.endpoints.iter(), configured, random, |address| address == last)
    }

    /// All known addresses. That of the present node is last. Behind a load balancer, it leads to
    /// the other nodes too.
    fn next_addresses(&mut self) -> VecDeque<String> {
        let here = self.current.as_ref().map(|current| current.address.clone());
        self.all_addresses(&here.unwrap_or_default())
    }

    fn greeting_mut(&mut self, id: AttachmentId) -> Option<&mut Greeting> {
        self.dial.as_mut()?.greeting.as_mut().filter(|greeting| greeting.id == id)
    }

    fn stage_mut(&mut self) -> Option<&mut Stage> {
        Some(&mut self.dial.as_mut()?.greeting.as_mut()?.stage)
    }

    fn request_id(&mut self) -> u64 {
        next_id(&mut self.ids)
    }
}

/// Whether the node has ignored a request, because the session has a newer attachment. The next
/// attachment receives the request again.
fn is_superseded(error: Option<&ServerError>) -> bool {
    error.is_some_and(|error| error.code == "superseded")
}

/// Creates a request id, which is even and never 0. The ids of publishes are odd.
fn next_id(ids: &mut u64) -> u64 {
    *ids += 2;
    *ids
}
