//! The client of a simulation with `latest`. It publishes, deletes and subscribes in turns, each
//! time through a random node. A new subscriber must receive the last confirmed value.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use cluster_tests::client::{Client, Got};
use cluster_tests::connector::Nodes;
use cluster_tests::history::Recorder;
use cluster_tests::rng::Rng;
use tonic::transport::Channel;
use waxwing_base::history_rules::{HistoryRules, Keep, PatternHistory};
use waxwing_proto::v1::pub_sub_client::PubSubClient;
use waxwing_proto::v1::{
    Confirm, DeleteHistoryRequest, Hello, HistoryRequest, PublishRequest, PublishResponse,
};

use super::clients::Stage;

/// For how long the topics keep messages other than the latest.
pub(super) const AGE: Duration = Duration::from_secs(10);
/// The first topics get one value only, so their values outlive the starts that published them.
const QUIET_TOPICS: usize = 4;
const TOPICS: usize = 7;
const EVERY: Duration = Duration::from_millis(300);
const ANSWERED_WITHIN: Duration = Duration::from_secs(10);
/// The value directly follows the reply to a subscribe.
const VALUE_WITHIN: Duration = Duration::from_millis(300);

/// What the client has seen.
#[derive(Debug, Default)]
pub(super) struct Findings {
    pub(super) published: u64,
    /// Number of subscribes that received a value.
    pub(super) received: u64,
    pub(super) violations: Vec<String>,
}

/// The values that a new subscriber of a topic may receive. `None` stands for no value.
#[derive(Debug, Default)]
struct Expected {
    confirmed: Option<String>,
    /// Results of requests without a confirmation.
    possible: BTreeSet<Option<String>>,
}

struct LatestClient {
    nodes: Nodes,
    recorder: Recorder,
    rng: Rng,
    topics: [Expected; TOPICS],
    findings: Rc<RefCell<Findings>>,
}

/// All topics keep their latest message.
pub(super) fn rules() -> HistoryRules {
    let keep = Keep { messages: 1, age: AGE, latest: true, ..Keep::DEFAULT };
    HistoryRules::of_default_namespace(&[PatternHistory::keeping("*", keep)])
}

pub(super) async fn run(
    nodes: Nodes,
    recorder: Recorder,
    rng: Rng,
    stage: Rc<Cell<Stage>>,
    findings: Rc<RefCell<Findings>>,
) -> turmoil::Result {
    let mut client = LatestClient { nodes, recorder, rng, topics: Default::default(), findings };
    while stage.get() == Stage::Form {
        tokio::time::sleep(EVERY).await;
    }
    for topic in 0..TOPICS {
        client.publish(topic).await;
    }
    while stage.get() == Stage::Publish {
        let busy = client.rng.within(QUIET_TOPICS..TOPICS);
        let published = client.publish(busy).await;
        if let Some(published) = published.filter(|_| client.rng.one_in(5)) {
            client.delete(busy, published.id).await;
        }
        let quiet = client.rng.below(QUIET_TOPICS);
        for topic in [busy, quiet] {
            client.check_value(topic).await;
        }
        tokio::time::sleep(EVERY).await;
    }
    while stage.get() == Stage::Receive {
        tokio::time::sleep(EVERY).await;
    }
    for topic in 0..TOPICS {
        client.check_kept(topic).await;
    }
    Ok(())
}

fn name(topic: usize) -> String {
    format!("price:{topic}")
}

/// `None` after an error or the time limit.
async fn answer<T, E>(request: impl Future<Output = Result<T, E>>) -> Option<T> {
    tokio::time::timeout(ANSWERED_WITHIN, request).await.ok()?.ok()
}

impl LatestClient {
    async fn connect(&mut self) -> Option<Channel> {
        answer(self.nodes.connector.connect(self.rng.below(self.nodes.names.len()))).await
    }

    /// Returns the answer if the value is confirmed.
    async fn publish(&mut self, topic: usize) -> Option<PublishResponse> {
        let mut node = PubSubClient::new(self.connect().await?);
        self.findings.borrow_mut().published += 1;
        let text = self.findings.borrow().published.to_string();
        let (value, confirm) = (Some(text.clone()), Confirm::Cluster.into());
        let request = PublishRequest { topic: name(topic), text, confirm, ..Default::default() };
        let published = answer(node.publish(request)).await.map(tonic::Response::into_inner);
        let published = published.filter(|published| published.copies == 2);
        self.topics[topic].note(value, published.is_some());
        published
    }

    async fn delete(&mut self, topic: usize, id: String) {
        let Some(connection) = self.connect().await else { return };
        let request = DeleteHistoryRequest { topic: name(topic), id, user: String::new() };
        let deleted = answer(PubSubClient::new(connection).delete_history(request)).await;
        self.topics[topic].note(None, deleted.is_some_and(|it| it.get_ref().missing.is_empty()));
    }

    async fn check_value(&mut self, topic: usize) {
        let Some((node, value)) = self.value(topic).await else { return };
        let (expected, mut findings) = (&self.topics[topic], self.findings.borrow_mut());
        findings.received += u64::from(value.is_some());
        if value != expected.confirmed && !expected.possible.contains(&value) {
            let (topic, confirmed) = (name(topic), &expected.confirmed);
            let violation = format!("{node} gives {topic} the value {value:?}, not {confirmed:?}");
            findings.violations.push(violation);
        }
    }

    /// The node, and what a new subscriber receives from it. `None` if the client can't subscribe,
    /// or receives a gap.
    async fn value(&mut self, topic: usize) -> Option<(String, Option<String>)> {
        let (connection, hello) = (self.connect().await?, Hello::default());
        let mut client = answer(Client::over(connection, "s", 0, hello, &self.recorder)).await?;
        client.subscribe_everywhere(&[&name(topic)], &[]).await.ok()?;
        let value = match client.event(VALUE_WITHIN).await {
            Ok(Got::Message(message)) => Some(String::from_utf8_lossy(&message.payload).into()),
            Err(error) if error.is_timeout() => None,
            Ok(_) | Err(_) => return None,
        };
        Some((client.node().to_owned(), value))
    }

    /// After the age of the rule, the nodes keep only the value.
    async fn check_kept(&mut self, topic: usize) {
        let request = HistoryRequest { topic: name(topic), ..HistoryRequest::default() };
        let read = match self.connect().await {
            Some(connection) => answer(PubSubClient::new(connection).history(request)).await,
            None => None,
        };
        let kept = read.map(|read| read.get_ref().batches.len());
        if kept.is_none_or(|kept| kept > 1) {
            let violation = format!("the nodes keep {kept:?} values of {}", name(topic));
            self.findings.borrow_mut().violations.push(violation);
        }
    }
}

impl Expected {
    fn note(&mut self, value: Option<String>, is_confirmed: bool) {
        if is_confirmed {
            self.confirmed = value;
            // A deletion concerns only its own message.
            self.possible.remove(&None);
        } else {
            self.possible.insert(value);
        }
    }
}
