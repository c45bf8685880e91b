//! Events and replies. Each one is recorded when it is read.

use std::time::Duration;

use tokio::time::timeout;
use waxwing_proto::v1::event::Kind as EventKind;
use waxwing_proto::v1::{GoAway, Reply};

use super::presence::to_update;
use super::{Client, ClientError, Gap, Got, Message, TIMEOUT, reason_name};
use crate::history::{Kind, Numbered, Op};

impl Client {
    /// Waits for the reply to a request. Events that arrive first are kept for `event`.
    pub async fn reply(&mut self, id: u64) -> Result<Reply, ClientError> {
        loop {
            if let Some(reply) = self.replies.remove(&id) {
                return Ok(reply);
            }
            self.read(TIMEOUT, "reply").await?;
        }
    }

    /// Returns the next event. If `within` is zero, returns only an event that has already arrived.
    pub async fn event(&mut self, within: Duration) -> Result<Got, ClientError> {
        loop {
            if let Some(got) = self.arrived.pop_front() {
                if let Got::Message(message) = &got {
                    self.positions.receive(&message.topic, &message.id);
                }
                return Ok(got);
            }
            self.read(within, "event").await?;
        }
    }

    /// Returns the next message. Fails if another event comes first.
    pub async fn message(&mut self) -> Result<Message, ClientError> {
        match self.event(TIMEOUT).await? {
            Got::Message(message) => Ok(message),
            other => Err(ClientError::Unexpected(format!("{other:?} instead of a message"))),
        }
    }

    pub async fn gap(&mut self) -> Result<Gap, ClientError> {
        match self.event(TIMEOUT).await? {
            Got::Gap(gap) => Ok(gap),
            other => Err(ClientError::Unexpected(format!("{other:?} instead of a gap"))),
        }
    }

    pub async fn go_away(&mut self) -> Result<GoAway, ClientError> {
        match self.event(TIMEOUT * 3).await? {
            Got::GoAway(away) => Ok(away),
            other => Err(ClientError::Unexpected(format!("{other:?} instead of a GOAWAY"))),
        }
    }

    /// Reads until `done` returns true for an event. Returns all events, including that one.
    pub async fn events_until(
        &mut self,
        mut done: impl FnMut(&Got) -> bool,
    ) -> Result<Vec<Got>, ClientError> {
        let mut all = Vec::new();
        loop {
            let got = self.event(TIMEOUT).await?;
            let last = done(&got);
            all.push(got);
            if last {
                return Ok(all);
            }
        }
    }

    /// Publishes a marker to a topic of its own and returns the events that arrive before it. An
    /// empty list means that no other event was on its way from this node.
    pub async fn events_until_own_marker(&mut self) -> Result<Vec<Got>, ClientError> {
        let topic = format!("marker:{}:{}", self.publisher(), self.next_id);
        self.subscribe_everywhere(&[&topic], &[]).await?;
        self.publish_text(&topic, "marker").await?;
        let is_marker = |got: &Got| matches!(got, Got::Message(message) if message.topic == topic);
        let mut all = self.events_until(is_marker).await?;
        all.pop();
        // Just after a fault, the marker's own subscription can have a gap.
        all.retain(|got| !matches!(got, Got::Gap(gap) if gap.topics == [topic.as_str()]));
        Ok(all)
    }

    /// Reads until the node has ended the stream.
    pub async fn read_to_end(&mut self) -> Result<(), ClientError> {
        loop {
            match self.event(TIMEOUT).await {
                Ok(_) => {}
                Err(ClientError::Ended(_) | ClientError::Refused(_)) => return Ok(()),
                Err(error) => return Err(error),
            }
        }
    }

    pub(super) async fn end_reason(&mut self) -> ClientError {
        loop {
            if let Err(error) = self.read(TIMEOUT, "end of the stream").await {
                return error;
            }
        }
    }

    async fn read(&mut self, within: Duration, what: &'static str) -> Result<(), ClientError> {
        let frame = match timeout(within, self.stream.receive()).await {
            Err(_) => return Err(ClientError::Timeout { what, within }),
            Ok(Ok(Some(frame))) => frame,
            Ok(Ok(None)) => {
                self.record(Kind::Event, Op::Ended { how: "closed".to_owned() });
                return Err(ClientError::Ended("closed".to_owned()));
            }
            Ok(Err(status)) => {
                self.record(Kind::Event, Op::Ended { how: status.to_string() });
                return Err(ClientError::Refused(status));
            }
        };
        frame.events.into_iter().filter_map(|event| event.kind).for_each(|kind| self.handle(kind));
        Ok(())
    }

    pub(super) fn handle(&mut self, kind: EventKind) {
        match kind {
            EventKind::Reply(reply) => {
                for result in reply.topics.iter().filter(|result| !result.position.is_empty()) {
                    self.positions.replace(&result.topic, &result.position);
                }
                self.handle_reply(reply);
            }
            EventKind::Batch(batch) => {
                for message in Message::all_of(batch) {
                    if let Some(numbered) = Numbered::read(&message.topic, &message.payload) {
                        let (origin, id) = (message.origin.clone(), message.id.clone());
                        self.record(Kind::Event, Op::Message { message: numbered, origin, id });
                    }
                    self.arrived.push_back(Got::Message(message));
                }
            }
            EventKind::Gap(gap) => {
                self.record(
                    Kind::Event,
                    Op::Gap {
                        topics: gap.topics.clone(),
                        origin: gap.origin.clone(),
                        missing: gap.missing,
                        certain: gap.certain,
                        reason: reason_name(gap.reason()).to_owned(),
                    },
                );
                self.arrived.push_back(Got::Gap(gap));
            }
            EventKind::GoAway(away) => {
                self.record(Kind::Event, Op::GoAway);
                self.arrived.push_back(Got::GoAway(away));
            }
            EventKind::Presence(event) => {
                self.record(Kind::Event, Op::Presence(to_update(&event)));
                self.arrived.push_back(Got::Presence(event));
            }
            EventKind::Welcome(welcome) => self.arrived.push_back(Got::Welcome(welcome)),
            EventKind::Endpoints(_) => {}
            EventKind::Mark(mark) => {
                let is_unread =
                    |got: &Got| matches!(got, Got::Message(message) if message.topic == mark.topic);
                // A mark covers the messages in front of it. The next one has the same position.
                if !self.arrived.iter().any(is_unread) {
                    self.positions.replace(&mark.topic, &mark.position);
                }
            }
        }
    }
}
