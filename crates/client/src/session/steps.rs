//! Handles the inputs of a session. `advance` then does what has become possible.

use rand::RngExt as _;
use waxwing_base::types::Time;

use super::dial::{Dial, Greeting, RunningTry, Stage};
use super::presences::PresenceAnswered;
use super::subscriptions::{Answered, SubscriptionStarts};
use super::{
    Attachment, AttachmentId, FENCE_MAX, FLUSH_MAX, GoAway, OVERLAP_MAX, Output, Reply, Request,
    Session, Welcome, dial,
};
use crate::message::{Event, Gap};
use crate::round::Round;

impl Session {
    pub(super) fn connected(&mut self, id: AttachmentId) {
        let mut tries = self.dial.iter_mut().flat_map(|dial| &mut dial.tries);
        if let Some(reached) = tries.find(|it| it.id == id) {
            reached.has_reached_node = true;
        }
    }

    /// Greets a node that a try has reached, or else starts the next try or round.
    pub(super) fn advance_dial(&mut self, now: Time) {
        let Some(dial) = self.dial.as_mut().filter(|dial| dial.greeting.is_none()) else { return };
        if let Some(id) = dial.tries.iter().find(|it| it.has_reached_node).map(|it| it.id) {
            self.begin_greeting(id, now);
        } else if dial.round.is_over() {
            self.end_round(now);
        } else if let Some(to) = dial.round.next(now) {
            self.attachments += 1;
            let id = AttachmentId(self.attachments);
            dial.tries.push(RunningTry { id, of_round: to.clone(), has_reached_node: false });
            self.outputs.push_back(Output::Connect { attachment: id, to });
        }
    }

    fn end_round(&mut self, now: Time) {
        let (random, addresses) = (self.rng.random(), self.next_addresses());
        let Some(dial) = &mut self.dial else { return };
        self.outputs.extend(dial.tries.drain(..).map(|it| Output::Drop(it.id)));
        if self.fresh {
            self.outputs.push_back(Output::GaveUp(dial.round.take_failures()));
            return self.finish(false);
        }
        dial.round = Round::new(addresses, now + dial.next_pause(random, self.current.is_some()));
    }

    fn begin_greeting(&mut self, id: AttachmentId, now: Time) {
        let Some(current) = &self.current else { return self.send_hello(id, now) };
        let current = current.id;
        let fence = self.request_id();
        let Some(dial) = &mut self.dial else { return };
        let until = *dial.fence_until.get_or_insert(now + FENCE_MAX);
        let stage = Stage::Fencing { until, fence: Some(fence), unanswered: true };
        self.set_greeting(id, stage);
        self.outputs.push_back(Output::Publishes(None));
        // This request has no names, so it changes nothing. Its answer follows all earlier answers.
        let request = Request::Unsubscribe { id: fence, topics: Vec::new(), patterns: Vec::new() };
        self.outputs.push_back(Output::Send { attachment: current, request });
    }

    fn set_greeting(&mut self, id: AttachmentId, stage: Stage) {
        if let Some(dial) = &mut self.dial {
            dial.greeting = Some(Greeting { id, stage });
        }
    }

    pub(super) fn end_fence(&mut self, now: Time) {
        if let Some(greeting) = self.dial.as_ref().and_then(|dial| dial.greeting.as_ref()) {
            self.send_hello(greeting.id, now);
        }
    }

    fn send_hello(&mut self, id: AttachmentId, now: Time) {
        let hello = self.request_id();
        self.set_greeting(id, Stage::Handshake { until: now + dial::HANDSHAKE_MAX, hello });
        let request = Request::Hello {
            id: hello,
            token: self.token.clone(),
            client: self.settings.client.clone(),
            name: self.settings.name.clone(),
            can_move: true,
            linger: self.settings.linger,
            epoch: self.epoch,
            overlap: self.current.is_some(),
        };
        self.outputs.push_back(Output::Send { attachment: id, request });
    }

    /// Drops all running tries.
    fn end_dial(&mut self) {
        let tries = self.dial.take().into_iter().flat_map(|dial| dial.tries);
        self.outputs.extend(tries.map(|it| Output::Drop(it.id)));
    }

    pub(super) fn welcomed(&mut self, id: AttachmentId, welcome: Welcome, now: Time) {
        if !self.greeting_mut(id).is_some_and(|it| matches!(it.stage, Stage::Handshake { .. })) {
            return;
        }
        let Some(chosen) = self.dial.as_mut().and_then(|dial| dial.remove(id)) else { return };
        self.end_dial();
        if !welcome.token.0.is_empty() {
            self.token = welcome.token;
        }
        self.epoch = welcome.epoch;
        self.session_id = welcome.session_id;
        self.endpoints = welcome.endpoints;
        let attachment = Attachment { id, address: chosen.of_round.address, node: welcome.node };
        if self.closing.is_some() {
            self.next = Some(attachment);
            return self.end_session();
        }
        let first = std::mem::replace(&mut self.fresh, false);
        if self.current.is_some() {
            self.next = Some(attachment);
            self.overlap_until = now + OVERLAP_MAX;
        } else {
            let node = attachment.node.clone();
            self.current = Some(attachment);
            self.go_away = None;
            self.outputs.push_back(Output::Deliver(id));
            if first {
                self.outputs.push_back(Output::Started);
            } else {
                let resumed = welcome.resumed;
                self.outputs.push_back(Output::Event(Event::Reconnected { node, resumed }));
            }
        }
        let subscribes = self.subscriptions.restore(id, &mut self.ids);
        let tracks = self.presences.restore(id, welcome.resumed, &mut self.ids);
        for request in subscribes.into_iter().chain(tracks) {
            self.outputs.push_back(Output::Send { attachment: id, request });
        }
        self.send_pending();
        // Publishes follow the subscriptions, so that the client receives its own messages.
        self.outputs.push_back(Output::Publishes(Some(id)));
    }

    pub(super) fn replied(&mut self, id: AttachmentId, reply: Reply, now: Time) {
        if let Some(greeting) = self.greeting_mut(id) {
            if let (Stage::Handshake { hello, .. }, Some(error)) = (&greeting.stage, &reply.error)
                && *hello == reply.id
            {
                self.try_failed(id, &error.to_string(), now);
            }
            return;
        }
        if let Some(Stage::Fencing { fence, .. }) = self.stage_mut()
            && *fence == Some(reply.id)
        {
            *fence = None;
            return;
        }
        let reply = match self.presences.on_reply(reply, &mut self.ids, now) {
            PresenceAnswered::Unrelated(reply) => reply,
            PresenceAnswered::NoEffect => return,
            PresenceAnswered::Call { call, answers } => {
                return self.outputs.push_back(Output::AnswerPresence { call, answers });
            }
            PresenceAnswered::Refused { topic, error } => {
                let event = Event::Refused { topic: Some(topic), error };
                return self.outputs.push_back(Output::Event(event));
            }
            PresenceAnswered::Send(request) => {
                return self.outputs.push_back(Output::Send { attachment: id, request });
            }
            PresenceAnswered::Watching { topic, completed } => {
                self.outputs.push_back(Output::Watching { attachment: id, topic });
                let completed =
                    completed.map(|(call, answers)| Output::AnswerPresence { call, answers });
                return self.outputs.extend(completed);
            }
        };
        match self.subscriptions.on_reply(reply, &mut self.ids) {
            Answered::Call { call, result, begun } => {
                self.begin(id, begun);
                self.outputs.push_back(Output::Answer { call, result });
            }
            Answered::Restored { refused, mut begun } => {
                for (name, error) in refused {
                    let event = Event::Refused { topic: Some(name), error };
                    self.outputs.push_back(Output::Event(event));
                }
                // During a move, the old attachment delivers these messages until its bye.
                if self.leaving.is_none() && self.next.as_ref().is_some_and(|next| next.id == id) {
                    self.not_recovered.append(&mut begun.missed);
                }
                self.begin(id, begun);
            }
            Answered::Send(requests) => {
                for request in requests {
                    self.outputs.push_back(Output::Send { attachment: id, request });
                }
            }
            Answered::Unknown(Some(error)) => {
                self.outputs.push_back(Output::Event(Event::Refused { topic: None, error }));
            }
            Answered::Unknown(None) => {}
        }
    }

    /// The messages of new subscriptions follow on this attachment.
    fn begin(
        &mut self,
        attachment: AttachmentId,
        SubscriptionStarts { positions, missed }: SubscriptionStarts,
    ) {
        if !positions.is_empty() {
            self.outputs.push_back(Output::Positions { attachment, positions });
        }
        if !missed.is_empty() {
            self.outputs.push_back(Output::Missed { attachment, topics: missed });
        }
    }

    /// Only the current attachment needs a new snapshot. A newer attachment starts with one.
    pub(super) fn restart_watch(&mut self, topic: &str) {
        let Some(current) = self.current.as_ref().map(|current| current.id) else { return };
        for request in self.presences.restart_watch(current, topic, &mut self.ids) {
            self.outputs.push_back(Output::Send { attachment: current, request });
        }
    }

    pub(super) fn on_go_away(&mut self, id: AttachmentId, go_away: GoAway) {
        if self.closing.is_some() {
            return;
        }
        if self.next.as_ref().is_some_and(|next| next.id == id) {
            self.next_go_away = Some(go_away);
        } else if let Some(current) = &self.current
            && current.id == id
            && self.next.is_none()
            && self.go_away.is_none()
        {
            if let Some(target) = go_away.target() {
                self.endpoints.push(target.clone());
            } else if !go_away.endpoints.is_empty() {
                self.endpoints.clone_from(&go_away.endpoints);
            }
            let mut dial = Dial::new(self.next_addresses());
            dial.round.prefer(go_away.target());
            (self.go_away, self.dial) = (Some(go_away), Some(dial));
        }
    }

    pub(super) fn ended(&mut self, id: AttachmentId, end: Result<(), String>, now: Time) {
        if self.dial.iter().flat_map(|dial| &dial.tries).any(|it| it.id == id) {
            self.try_failed(id, &reason(end), now);
        } else if self.next.as_ref().is_some_and(|next| next.id == id) {
            if self.leaving.is_some() {
                // Its held messages are still delivered after `current` has ended.
                self.next_ended = Some(end);
            } else {
                self.next = None;
                self.next_go_away = None;
                self.not_recovered = Vec::new();
                self.subscriptions.lost(id);
                self.presences.lost(id);
                self.outputs.push_back(Output::Publishes(None));
                self.outputs.push_back(Output::Drop(id));
                self.dial = Some(Dial::new(self.next_addresses()));
            }
        } else if self.current.as_ref().is_some_and(|current| current.id == id) {
            self.current_ended(end, now);
        }
    }

    /// Handles the end of `current`, after a break or after its bye.
    pub(super) fn current_ended(&mut self, end: Result<(), String>, now: Time) {
        let Some(old) = self.current.take() else { return };
        let is_orderly = self.leaving.take().is_some() && end.is_ok();
        self.outputs.push_back(Output::Drop(old.id));
        self.subscriptions.lost(old.id);
        self.presences.lost(old.id);
        if self.closing.is_some() {
            // A node may still answer the hello.
            if self.dial.is_none() {
                self.finish(end.is_ok());
            }
            return;
        }
        let Some(next) = self.next.take() else {
            self.go_away = None;
            if self.dial.is_none() {
                self.outputs.push_back(Output::Publishes(None));
                self.dial = Some(Dial::new(self.all_addresses(&old.address)));
            } else if let Some(Stage::Fencing { .. }) = self.stage_mut() {
                self.end_fence(now);
            } else {
                self.outputs.push_back(Output::Publishes(None));
            }
            self.outputs.push_back(Output::Event(Event::Disconnected { reason: reason(end) }));
            return;
        };
        let (id, to) = (next.id, next.node.clone());
        let go_away = self.go_away.take().unwrap_or_default();
        self.current = Some(next);
        let moved = Event::Moved { from: old.node, to, reason: go_away.reason };
        self.outputs.push_back(Output::Event(moved));
        let not_recovered = std::mem::take(&mut self.not_recovered);
        if !is_orderly && !not_recovered.is_empty() {
            // The attachment broke, so messages in its mailbox may be lost.
            let gap = Event::Gap(Gap::reconnected(not_recovered));
            self.outputs.push_back(Output::Event(gap));
        }
        self.outputs.push_back(Output::Deliver(id));
        if let Some(end) = self.next_ended.take() {
            self.next_go_away = None;
            self.current_ended(end, now);
        } else if let Some(go_away) = self.next_go_away.take() {
            self.on_go_away(id, go_away);
        }
    }

    pub(super) fn try_failed(&mut self, id: AttachmentId, reason: &str, now: Time) {
        let Some(dial) = &mut self.dial else { return };
        let Some(RunningTry { of_round, has_reached_node, .. }) = dial.remove(id) else { return };
        self.outputs.push_back(Output::Drop(id));
        dial.greeting.take_if(|greeting| greeting.id == id);
        dial.round.fail(&of_round, reason, has_reached_node, now);
        // A fence can take longer than a node waits for the hello. Publishes stay held then.
        let is_too_early = self.current.is_some() && reason.ends_with("(no_hello)");
        if is_too_early {
            dial.round.try_again(of_round.address, now);
        }
        if dial.greeting.is_some() {
            return;
        }
        dial.fence_until.take_if(|_| !is_too_early);
        if self.closing.is_some() {
            return self.end_session();
        }
        // The old node still accepts requests, or reports an error if it does not.
        if let Some(current) = self.current.as_ref().filter(|_| !is_too_early) {
            self.outputs.push_back(Output::Publishes(Some(current.id)));
            self.send_pending();
        }
    }

    pub(super) fn close(&mut self, now: Time) {
        if self.closing.is_some() {
            return;
        }
        self.closing = Some(now + FLUSH_MAX);
        // The node that received the hello may have the session already. Only the attachment to
        // that node can then end the session.
        if !matches!(self.stage_mut(), Some(Stage::Handshake { .. })) {
            self.end_session();
        }
    }

    fn end_session(&mut self) {
        self.end_dial();
        // The newest attachment represents the session.
        if let Some(next) = self.next.take()
            && let Some(old) = self.current.replace(next)
        {
            self.outputs.push_back(Output::Drop(old.id));
        }
        self.leaving = None;
        let Some(current) = &self.current else { return self.finish(true) };
        let attachment = current.id;
        self.outputs.push_back(Output::Publishes(Some(attachment)));
        let request = Request::Bye { keep_session: false };
        self.outputs.push_back(Output::Send { attachment, request });
    }

    pub(super) fn finish(&mut self, clean: bool) {
        if let Some(current) = self.current.take() {
            self.outputs.push_back(Output::Drop(current.id));
        }
        self.closed = true;
        self.outputs.push_back(Output::Closed { clean });
    }
}

fn reason(end: Result<(), String>) -> String {
    end.err().unwrap_or_else(|| "the node ended the stream".to_owned())
}
