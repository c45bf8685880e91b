//! Subscribe and unsubscribe requests. Their outcomes are recorded.

use waxwing_proto::v1::request::Kind as RequestKind;
use waxwing_proto::v1::{SubscribeRequest, TopicResult};

use super::{Client, ClientError, Positions};
use crate::grpc::names;
use crate::history::{Kind, Op};

impl Client {
    /// Returns one result for each topic, followed by one for each pattern. A result may be an
    /// error.
    pub async fn subscribe(
        &mut self,
        topics: &[&str],
        patterns: &[&str],
    ) -> Result<Vec<TopicResult>, ClientError> {
        let request = names(topics, patterns);
        let (topics, patterns) = (request.topics.clone(), request.patterns.clone());
        let op = |everywhere| Op::Subscribe {
            topics: topics.clone(),
            patterns: patterns.clone(),
            everywhere,
        };
        self.record(Kind::Invoke, op(false));
        let reply = self.request(RequestKind::Subscribe(request)).await?;
        let succeeded = |result: &TopicResult| result.error.is_none();
        let confirmed = |result: &TopicResult| result.confirmed == result.members;
        if reply.topics.iter().all(succeeded) {
            self.record(Kind::Ok, op(reply.topics.iter().all(confirmed)));
        }
        Ok(reply.topics)
    }

    /// Subscribes to topics with history and sends what the client has of each one. The history
    /// does not record it.
    pub async fn subscribe_since(
        &mut self,
        topics: &[String],
        held: &Positions,
    ) -> Result<Vec<TopicResult>, ClientError> {
        let since = |topic: &String| Some((topic.clone(), held.since(topic)?));
        let request = SubscribeRequest {
            topics: topics.to_vec(),
            since: topics.iter().filter_map(since).collect(),
            ..SubscribeRequest::default()
        };
        Ok(self.request(RequestKind::Subscribe(request)).await?.topics)
    }

    /// Subscribes. Fails unless every subscription succeeds and every member has confirmed it.
    pub async fn subscribe_everywhere(
        &mut self,
        topics: &[&str],
        patterns: &[&str],
    ) -> Result<(), ClientError> {
        let results = self.subscribe(topics, patterns).await?;
        let complete = |result: &TopicResult| {
            result.error.is_none() && result.confirmed == result.members && result.members > 0
        };
        match results.iter().find(|result| !complete(result)) {
            None if results.len() == topics.len() + patterns.len() => Ok(()),
            None => Err(ClientError::Unexpected(format!("{} results", results.len()))),
            Some(result) => Err(ClientError::Unexpected(format!("{result:?}"))),
        }
    }

    pub async fn unsubscribe(
        &mut self,
        topics: &[&str],
        patterns: &[&str],
    ) -> Result<Vec<TopicResult>, ClientError> {
        let request = names(topics, patterns);
        let op =
            Op::Unsubscribe { topics: request.topics.clone(), patterns: request.patterns.clone() };
        self.record(Kind::Invoke, op.clone());
        let reply = self.request(RequestKind::Unsubscribe(request)).await?;
        self.record(Kind::Ok, op);
        Ok(reply.topics)
    }
}
