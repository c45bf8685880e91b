//! Actions of an operator: send a test message, disconnect a client, and forget a member. The front
//! has checked that no foreign web page sent the request.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use waxwing_base::types::{NodeName, SessionId};
use waxwing_broker::{AuthContext, BrokerError};
use waxwing_membership::MemberState;
use waxwing_pubsub::MessagesBuilder;
use waxwing_router::{Confirm, DeliveryScope, MemberTrace};

use super::StatusHandle;
use super::assemble::ms;
use super::peers::{Call, Reply};
use super::why::facts::TopicName;

/// The event of a test message. Clients that handle events by name ignore it.
pub const TEST_EVENT: &str = "waxwing_test";
/// The payload of a test message. It is an object, because some clients expect one.
const TEST_PAYLOAD: &str = r#"{"test":true}"#;

/// How long a node may take for an answer.
const ANSWER_MAX: Duration = Duration::from_secs(2);

/// Who has received a test message.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct TestResult {
    pub id: String,
    /// Subscriptions that have received it, without operators who follow the topic.
    pub receivers: u64,
    pub nodes: Vec<TestedNode>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct TestedNode {
    pub name: String,
    pub receivers: u64,
    /// `None` if the node has not answered in time, or if it got no message because it has no
    /// subscribers.
    pub took_ms: Option<f64>,
    pub has_subscribers: bool,
}

impl StatusHandle {
    /// Publishes a message to all subscribers of the topic, with the rights of `auth`.
    pub async fn send_test(
        &self,
        auth: &AuthContext,
        topic: &str,
    ) -> Result<TestResult, BrokerError> {
        let deps = &self.shared.deps;
        let mut messages = MessagesBuilder::default();
        messages.push(TEST_PAYLOAD.as_bytes(), TEST_EVENT, []);
        let (messages, reach) = (messages.finish(), DeliveryScope::Cluster);
        let publish = deps.broker.publish_once(auth, topic, messages, reach, Confirm::Cluster);
        let published = publish.await?;
        let followed = self.nodes_that_follow(auth, topic).await;
        let nodes: Vec<TestedNode> = published
            .trace
            .into_iter()
            .map(|MemberTrace { node, interested, subscriptions, took }| {
                let receivers =
                    subscriptions - u64::from(followed.contains(&node)).min(subscriptions);
                TestedNode {
                    name: node.to_string(),
                    receivers,
                    took_ms: took.map(ms),
                    has_subscribers: receivers > 0 || interested && took.is_none(),
                }
            })
            .collect();
        Ok(TestResult {
            id: deps.router.message_id(published.first),
            receivers: nodes.iter().map(|node| node.receivers).sum(),
            nodes,
        })
    }

    /// The nodes on which an operator follows the topic.
    async fn nodes_that_follow(&self, auth: &AuthContext, topic: &str) -> BTreeSet<NodeName> {
        let namespace = auth.namespace().to_string();
        let topics = vec![TopicName { namespace, topic: topic.to_owned() }];
        let own =
            (self.shared.deps.node.name.clone(), Ok(Reply::Topics(self.topics_here(&topics))));
        let replies = self.call_peers(&Call::Topics(topics), ANSWER_MAX).await;
        let follows = |reply: &Result<Reply, String>| match reply {
            Ok(Reply::Topics(facts)) => facts.iter().any(|facts| facts.followed_s > 0),
            _ => false,
        };
        let following = replies.into_iter().chain([own]).filter(|(_, reply)| follows(reply));
        following.map(|(node, _)| node).collect()
    }

    /// Makes all nodes forget a member that is down or lost. Returns whether any node had it. A
    /// member that this node sees running stays.
    pub async fn forget(&self, node: &str) -> bool {
        let Ok(name) = NodeName::parse(node) else { return false };
        let membership = &self.shared.deps.membership;
        if membership.members().get(&name).is_some_and(|it| it.state != MemberState::Down) {
            return false;
        }
        let replies = self.call_peers(&Call::Forget { node: node.to_owned() }, ANSWER_MAX).await;
        membership.forget(&name) || replies.iter().any(|it| it.1 == Ok(Reply::Forgotten(true)))
    }

    /// Ends a session on any node. The client can connect again.
    pub async fn disconnect(&self, session: &str) -> Result<(), BrokerError> {
        let unknown = match self.shared.deps.broker.kill(session).await {
            Err(unknown @ BrokerError::UnknownSession(_)) => unknown,
            done => return done,
        };
        if SessionId::parse(session).is_none() {
            return Err(unknown);
        }
        let call = Call::Disconnect { session: session.to_owned() };
        let replies = self.call_peers(&call, ANSWER_MAX).await;
        let mut replies = replies.iter().map(|(_, reply)| reply);
        let is_done = replies.any(|reply| matches!(reply, Ok(Reply::Disconnected(true))));
        if is_done { Ok(()) } else { Err(unknown) }
    }
}
