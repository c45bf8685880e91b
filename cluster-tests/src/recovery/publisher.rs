//! A publisher that waits until two nodes have its messages.

use std::time::Duration;

use bytes::Bytes;
use waxwing_proto::v1::{Confirm, Hello, PublishRequest};

use super::{Journal, payload};
use crate::client::{Client, ClientError, Got};
use crate::connector::Nodes;
use crate::rng::Rng;

const RETRY_DELAY: Duration = Duration::from_millis(100);
const ATTACHED_WITHIN: Duration = Duration::from_secs(2);
/// Longer than a node waits for the others. Without an answer, the outcome is unknown.
const ANSWERED_WITHIN: Duration = Duration::from_secs(4);

#[derive(Debug, Clone)]
pub struct Publisher {
    pub name: String,
    pub topics: Vec<String>,
    /// Number of messages to publish at once.
    pub burst: usize,
    /// Time from one burst to the next. The publisher waits for the answers in between.
    pub every: Duration,
}

impl Publisher {
    /// Publishes to random topics through random nodes until `is_over` returns true. After an error
    /// or a GOAWAY, it continues on another node. It never repeats a publish.
    pub async fn run(
        self,
        nodes: Nodes,
        journal: Journal,
        mut rng: Rng,
        is_over: impl Fn() -> bool,
    ) {
        let mut attachment = 0;
        while !is_over() {
            let node = rng.below(nodes.names.len());
            let attaching =
                nodes.attach(node, &self.name, attachment, Hello::default(), &journal.recorder);
            if let Ok(Ok(mut client)) = tokio::time::timeout(ATTACHED_WITHIN, attaching).await {
                // After any error, the publisher opens a new session.
                let _ = self.publish(&mut client, &journal, &mut rng, &is_over).await;
            }
            attachment += 1;
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Publishes until a GOAWAY.
    async fn publish(
        &self,
        client: &mut Client,
        journal: &Journal,
        rng: &mut Rng,
        is_over: &impl Fn() -> bool,
    ) -> Result<(), ClientError> {
        let mut tick = tokio::time::interval(self.every);
        while !is_over() {
            tick.tick().await;
            let topics: Vec<String> =
                (0..self.burst).map(|_| rng.pick(&self.topics).clone()).collect();
            let answered = tokio::time::timeout(ANSWERED_WITHIN, publish(client, journal, &topics));
            let timeout = |_| ClientError::Timeout { what: "answers", within: ANSWERED_WITHIN };
            answered.await.map_err(timeout)??;
            if let Ok(Got::GoAway(_)) = client.event(Duration::ZERO).await {
                return Ok(());
            }
        }
        Ok(())
    }
}

/// Publishes one message to each topic, in one frame, and notes the answers.
pub async fn publish(
    client: &mut Client,
    journal: &Journal,
    topics: &[String],
) -> Result<(), ClientError> {
    let numbers: Vec<u64> = topics.iter().map(|topic| journal.begin_publish(topic)).collect();
    let request = |(topic, number): (&String, &u64)| PublishRequest {
        topic: topic.clone(),
        payload: Bytes::from(payload(*number)),
        confirm: Confirm::Cluster.into(),
        ..PublishRequest::default()
    };
    let answers = client.publish_all(topics.iter().zip(&numbers).map(request).collect()).await?;
    for (number, answer) in numbers.into_iter().zip(answers) {
        journal.published(number, &answer.id, answer.copies);
    }
    Ok(())
}
