//! Passes joins and events to the handlers of their topics, and carries out the effects for this
//! client.
//!
//! Invariants:
//!
//! - If the client has left the channel or has joined it again, the effects of an earlier answer
//!   are dropped.
//! - A stay ends at once only if the client has left the topic. After a lost session or a temporary
//!   refusal, the next join continues it.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};
use waxwing_base::types::{Time, Topic};
use waxwing_broker::{Attachment, ClientEvent, RequestKind, check_sizes};
use waxwing_handlers::{
    Accepted, Answer, ClientEffect, HandlerError, NotAccepted, Participant, Stay,
};
use waxwing_pubsub::batch::{Batch, Head};
use waxwing_pubsub::{MessagesBuilder, WebForm};
use waxwing_rights::Handler;
use waxwing_runtime::log;

use super::joins::Subscribed;
use super::pushes::no_session;
use super::{Client, Done, HANDLER_REFUSED, Reason};
use crate::channel::{JoinStep, PublishStep, ReplyTo};
use crate::refusal::Refusal;

/// Largest number of events of one connection that wait for their handlers.
const HANDLER_EVENTS_MAX: usize = 64;

/// A join that a handler has decided.
#[derive(Debug)]
pub(super) struct DecidedJoin {
    subscribed: Subscribed,
    /// When the join arrived.
    since: Time,
    decision: Result<Accepted, NotAccepted>,
}

/// An event that a handler has answered.
#[derive(Debug)]
pub(super) struct AnsweredEvent {
    session_number: u32,
    topic: Box<str>,
    /// Identifies the channel that the event belongs to.
    join_ref: Box<str>,
    reply: Option<ReplyTo>,
    answer: Result<Answer, HandlerError>,
}

impl Client {
    /// Subscribes, and then passes the join to the topic's handler. `decided` continues the join.
    pub(super) fn call_for_join(
        &mut self,
        join: &JoinStep,
        since: Time,
        handler: &Arc<Handler>,
        payload: &[u8],
    ) -> Result<(), Refusal> {
        self.may_call()?;
        let subscribed = self.subscribe(join, true)?;
        let session = self.session.as_ref().ok_or_else(no_session)?;
        let participant = Participant::of(session.auth(), &join.topic, session.session());
        let decision =
            self.shared.deps.handlers.join(session.auth(), handler, &participant, payload);
        self.run(async move {
            let subscribed = subscribed.await;
            let decision = decision.await;
            Done::Decided(Box::new(DecidedJoin { subscribed, since, decision }))
        });
        Ok(())
    }

    pub(super) fn decided(&mut self, decided: DecidedJoin) {
        let DecidedJoin { mut subscribed, since, decision } = decided;
        let not_accepted = match decision {
            Ok(accepted) => {
                subscribed.accepted = Some(Box::new(accepted));
                return self.subscribed(subscribed);
            }
            Err(not_accepted) => not_accepted,
        };
        let Subscribed { session_number, join, .. } = subscribed;
        if session_number != self.session_number {
            // The client joins again in its next session.
            return;
        }
        self.work().subscribing.retain(|topic| *topic != join.topic);
        if !self.channels.is_joining(join.id) {
            return self.leave(&join.topic);
        }
        match not_accepted {
            NotAccepted::Failed(failure) => {
                let refusal = Refusal::from(failure);
                self.note_refusal(&refusal.of_request(RequestKind::Join, &join.topic));
                self.refuse(&join, since, &refusal);
            }
            NotAccepted::Refused { response, may_retry } => {
                self.note_handler_refusal(&join.topic, &response);
                let refused = self.channels.refused_with(join.id, &response, !may_retry);
                let refused = refused.unwrap_or_default();
                if may_retry {
                    self.send_refusal(since, refused);
                } else {
                    self.send(refused);
                }
                self.leave(&join.topic);
            }
        }
    }

    /// Ends the stay of a client that has left the topic before the reply to its join.
    pub(super) fn undo_join(&self, topic: &str, accepted: Accepted) {
        // A client that has joined again continues the stay.
        if !self.channels.has(topic) {
            accepted.stay.leave();
        }
    }

    /// Keeps the stay of a client that has received the reply to its join, and carries out the
    /// answer.
    pub(super) fn begin_stay(&mut self, topic: &str, accepted: Accepted) {
        let Accepted { effects, stay, messages, .. } = accepted;
        self.stays.insert(topic.into(), stay);
        drop(messages);
        if self.carry_out(topic, effects) {
            self.close(topic);
        }
    }

    /// Passes an event to the handler of its topic. Events without a handler do not wait for the
    /// answer.
    pub(super) fn call_for_event(
        &mut self,
        event: &PublishStep,
        handler: &Arc<Handler>,
    ) -> Result<(), Refusal> {
        let PublishStep { topic, event: name, payload, header, reply, .. } = event;
        self.may_call()?;
        let session = self.session.as_ref().filter(|session| !session.closed().is_cancelled());
        let session = session.ok_or_else(no_session)?;
        let is_busy =
            self.work.as_ref().is_some_and(|work| work.handler_events >= HANDLER_EVENTS_MAX);
        let checked = if is_busy {
            Err(Refusal::from(HandlerError::Busy))
        } else {
            check_sizes(payload.len(), name.len(), &session.limits()).map_err(Refusal::from)
        };
        checked.inspect_err(|refusal| {
            session.note_refusal(&refusal.of_request(RequestKind::Publish, topic));
        })?;
        let (auth, handlers) = (session.auth(), &self.shared.deps.handlers);
        let participant = Participant::of(auth, topic, session.session());
        let epoch = self.stays.get(topic).map(Stay::epoch);
        let sent = ClientEvent { topic, event: name, payload, header: header.as_deref() };
        let answer = handlers.event(auth, handler, &participant, epoch, sent);
        let join_ref = self.channels.join_ref(topic).unwrap_or_default().into();
        let (topic, reply, session_number) = (topic.clone(), reply.clone(), self.session_number);
        self.work().handler_events += 1;
        self.run(async move {
            let answer = answer.await;
            let answered = AnsweredEvent { session_number, topic, join_ref, reply, answer };
            Done::Answered(Box::new(answered))
        });
        Ok(())
    }

    pub(super) fn answered(&mut self, answered: AnsweredEvent) {
        let AnsweredEvent { session_number, topic, join_ref, mut reply, answer } = answered;
        self.work().handler_events -= 1;
        if let Some(reply) = reply.as_mut().filter(|_| self.has_lost_channels()) {
            // The client may be joining again, and then ignores a reply with the old `join_ref`.
            reply.join_ref = None;
        }
        let Answer { is_ok, response, effects, .. } = match answer {
            Ok(answer) => answer,
            Err(failure) => {
                // The broker has recorded what it refuses to publish.
                let is_recorded = matches!(failure, HandlerError::Publish(_));
                let refusal = Refusal::from(failure);
                if !is_recorded {
                    self.note_refusal(&refusal.of_request(RequestKind::Publish, &topic));
                }
                self.announce_departure();
                return self.reply_or_report(&topic, reply, Err(refusal));
            }
        };
        let is_here = session_number == self.session_number
            && self.channels.join_ref(&topic) == Some(&*join_ref);
        let closes = is_here && self.carry_out(&topic, effects);
        self.announce_departure();
        if let Some(reply) = reply {
            self.send(reply.encode_answer(is_ok, &response));
        } else if !is_ok {
            let message = Reason(&response).to_string().into();
            self.report(&topic, Refusal { message, ..Refusal::for_good(HANDLER_REFUSED, "") });
        }
        if closes {
            self.close(&topic);
        }
    }

    /// Carries out the effects for this client. Returns whether the channel must close after that.
    fn carry_out(&mut self, topic: &str, effects: Vec<ClientEffect>) -> bool {
        let mut closes = false;
        for effect in effects {
            match effect {
                ClientEffect::Push { event, payload } => self.push(topic, &event, &payload),
                ClientEffect::Track { meta } => self.show_for_handler(topic, &meta),
                ClientEffect::Close => closes = true,
            }
        }
        closes
    }

    fn push(&mut self, topic: &str, event: &str, payload: &[u8]) {
        let names = self.session.as_ref().map(|session| session.parse(&[topic.to_owned()], &[]));
        if let Some(Ok(names)) = names
            && let Some(Ok(topic)) = names.topics.into_iter().next()
        {
            self.send(message(self.channels.form(), topic, event, payload));
        }
    }

    fn show_for_handler(&mut self, topic: &str, meta: &Bytes) {
        let key = self.channels.presence_key(topic).map(str::to_owned);
        if let Err(refusal) =
            self.show_with(topic, key.as_deref(), meta, Attachment::track_for_backend)
            && self.shared.handler_log.allows(self.shared.deps.clock.now())
        {
            let Refusal { code, message, .. } = refusal;
            log::warn!(code, why = %message, "cannot track a client for the handler of its topic");
        }
    }

    /// Ends a channel for good.
    fn close(&mut self, topic: &str) {
        let closed = self.channels.close(topic);
        self.leave(topic);
        self.send(closed.unwrap_or_default());
    }
}

/// Encodes an event for one client like a message of the topic.
fn message(form: WebForm, topic: Topic, event: &str, payload: &[u8]) -> Bytes {
    let mut messages = MessagesBuilder::default();
    messages.push(payload, event, []);
    let head = Head { topic, first: 1, count: 1, time_ms: 0, exclude: None, ticket: 0 };
    Batch::payloads(head, "".into(), messages.finish()).web(form).clone()
}

/// The response to a join, with the members of the handler's answer and of the node. The node's
/// members replace those with the same name.
pub(super) fn with_own_members(
    of_handler: &RawValue,
    own: &Value,
) -> BTreeMap<String, Box<RawValue>> {
    let mut members: BTreeMap<String, Box<RawValue>> =
        serde_json::from_str(of_handler.get()).unwrap_or_default();
    for (name, value) in own.as_object().into_iter().flatten() {
        members.extend(to_raw_value(value).ok().map(|value| (name.clone(), value)));
    }
    members
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use serde_json::value::RawValue;
    use waxwing_base::types::{ClusterName, Namespace, TopicHasher};
    use waxwing_pubsub::WebForm;

    use super::{message, with_own_members};

    #[test]
    fn members_of_the_node_replace_those_of_the_handler() {
        let of_handler = r#"{"position":"forged","score": 1.50}"#.to_owned();
        let of_handler = RawValue::from_string(of_handler).unwrap();
        let members = with_own_members(&of_handler, &json!({ "position": "p" }));
        let response = serde_json::to_string(&members).unwrap();
        assert_eq!(response, r#"{"position":"p","score":1.50}"#);
    }

    #[test]
    fn push_has_the_form_of_a_message() {
        let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
        for (form, payload, expected) in [
            (WebForm::Phoenix, "{\"n\": 1}", r#"[null,null,"room","hint",{"n": 1}]"#),
            (
                WebForm::PhoenixV1,
                "{}",
                r#"{"topic":"room","event":"hint","payload":{},"ref":null}"#,
            ),
            (
                WebForm::Realtime,
                "7",
                r#"[null,null,"realtime:room","broadcast",{"type":"broadcast","event":"hint","payload":7}]"#,
            ),
        ] {
            let topic = hasher.topic(&Namespace::default(), "room", 100).unwrap();
            let frame = message(form, topic, "hint", payload.as_bytes());
            assert_eq!(std::str::from_utf8(&frame[2..]).unwrap(), expected);
        }
    }
}
