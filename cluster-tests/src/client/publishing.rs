//! Publish requests. Numbered messages are recorded in the history.

use bytes::Bytes;
use waxwing_proto::v1::request::Kind as RequestKind;
use waxwing_proto::v1::{Confirm, PublishRequest, PublishResponse, Reply, Request};

use super::{Client, ClientError};
use crate::history::{Kind, Numbered, Op};

/// The reply to a publish.
#[derive(Debug, Clone, Copy)]
pub struct Counted {
    /// Number of the message among those of its publisher.
    pub seq: u64,
    pub subscriptions: u64,
}

impl Client {
    /// Publishes a numbered message, confirmed by this node.
    pub async fn publish(&mut self, topic: &str) -> Result<PublishResponse, ClientError> {
        self.publish_numbered(topic, Confirm::Node).await
    }

    /// Publishes a numbered message, confirmed by this node or by the cluster.
    pub async fn publish_numbered(
        &mut self,
        topic: &str,
        confirm: Confirm,
    ) -> Result<PublishResponse, ClientError> {
        let (id, request) = self.numbered(topic, 0, confirm);
        self.send_frame(vec![request]).await?;
        published(self.reply(id).await?)
    }

    /// Publishes a numbered message and records how many subscriptions the reply counts. Checkers
    /// compare this number with the subscribers that receive the message.
    pub async fn publish_counted(&mut self, topic: &str) -> Result<Counted, ClientError> {
        let seq = self.next_seq;
        let subscriptions = self.publish(topic).await?.subscriptions;
        let message = Numbered { topic: topic.to_owned(), publisher: self.publisher(), seq };
        self.record(Kind::Event, Op::Counted { message, subscriptions });
        Ok(Counted { seq, subscriptions })
    }

    /// Publishes numbered messages in one frame, without confirmation: one to each of `topics`,
    /// each with at least `size` bytes.
    pub async fn publish_frame(&mut self, topics: &[&str], size: usize) -> Result<(), ClientError> {
        let requests =
            topics.iter().map(|topic| self.numbered(topic, size, Confirm::None).1).collect();
        self.send_frame(requests).await
    }

    /// Waits until the node has accepted all earlier publishes of this attachment. It publishes a
    /// confirmed message to a topic without subscribers.
    pub async fn flush(&mut self) -> Result<(), ClientError> {
        let topic = format!("flush:{}", self.publisher());
        let request = PublishRequest {
            topic,
            text: "flush".to_owned(),
            confirm: Confirm::Node.into(),
            ..PublishRequest::default()
        };
        self.publish_request(request).await?;
        Ok(())
    }

    /// Returns true if all earlier publishes of this attachment are in mailboxes on every node that
    /// has subscribers for `topic`. Links and mailboxes keep the order, so one confirmed message
    /// proves it for all topics.
    pub async fn all_in_mailboxes(&mut self, topic: &str) -> Result<bool, ClientError> {
        let request = PublishRequest {
            topic: topic.to_owned(),
            text: "barrier".to_owned(),
            confirm: Confirm::Cluster.into(),
            ..PublishRequest::default()
        };
        Ok(self.publish_request(request).await?.unknown == 0)
    }

    /// Publishes a text without a number, confirmed by the node.
    pub async fn publish_text(
        &mut self,
        topic: &str,
        text: &str,
    ) -> Result<PublishResponse, ClientError> {
        self.publish_request(PublishRequest {
            topic: topic.to_owned(),
            text: text.to_owned(),
            confirm: Confirm::Node.into(),
            ..PublishRequest::default()
        })
        .await
    }

    /// Publishes a message without a number. `request` must require a confirmation.
    pub async fn publish_request(
        &mut self,
        request: PublishRequest,
    ) -> Result<PublishResponse, ClientError> {
        let id = self.send(RequestKind::Publish(request)).await?;
        published(self.reply(id).await?)
    }

    /// Publishes several messages in one frame and waits for all replies. Each request must require
    /// a confirmation.
    pub async fn publish_all(
        &mut self,
        requests: Vec<PublishRequest>,
    ) -> Result<Vec<PublishResponse>, ClientError> {
        let with_id = |request| Request {
            prefetch: 0,
            id: self.next_request_id(),
            kind: Some(RequestKind::Publish(request)),
        };
        let requests: Vec<Request> = requests.into_iter().map(with_id).collect();
        let ids: Vec<u64> = requests.iter().map(|request| request.id).collect();
        self.send_frame(requests).await?;
        let mut responses = Vec::with_capacity(ids.len());
        for id in ids {
            responses.push(published(self.reply(id).await?)?);
        }
        Ok(responses)
    }

    fn numbered(&mut self, topic: &str, size: usize, confirm: Confirm) -> (u64, Request) {
        let id = self.next_request_id();
        let message =
            Numbered { topic: topic.to_owned(), publisher: self.publisher(), seq: self.next_seq };
        self.next_seq += 1;
        let request = PublishRequest {
            topic: topic.to_owned(),
            payload: Bytes::from(message.payload(size)),
            confirm: confirm.into(),
            ..PublishRequest::default()
        };
        self.record(Kind::Invoke, Op::Publish(message.clone()));
        self.open.insert(id, message);
        (id, Request { id, kind: Some(RequestKind::Publish(request)), prefetch: 0 })
    }

    /// Stores a reply. A node handles the requests of an attachment in order. So a successful
    /// publish proves that all earlier publishes succeeded, except for rejected ones.
    pub(super) fn handle_reply(&mut self, reply: Reply) {
        if reply.error.is_some() {
            if let Some(message) = self.open.remove(&reply.id) {
                self.record(Kind::Fail, Op::Publish(message));
            }
        } else if reply.publish.is_some() {
            let later = self.open.split_off(&(reply.id + 1));
            for (_, message) in std::mem::replace(&mut self.open, later) {
                self.record(Kind::Ok, Op::Publish(message));
            }
        }
        if reply.id != 0 {
            self.replies.insert(reply.id, reply);
        }
    }
}

fn published(reply: Reply) -> Result<PublishResponse, ClientError> {
    match (reply.error, reply.publish) {
        (Some(error), _) => Err(ClientError::Rejected(error)),
        (None, Some(response)) => Ok(response),
        (None, None) => Err(ClientError::Unexpected("a reply without a publish result".to_owned())),
    }
}
