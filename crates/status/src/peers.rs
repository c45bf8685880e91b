//! Calls between members for operators. Payloads are JSON, so that other versions can ignore fields
//! that they don't know.
//!
//! The caller has checked the operator's rights. Members trust each other, so a request contains
//! only the view to apply.

use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use serde::{Deserialize, Serialize};
use waxwing_base::types::{Incarnation, Namespace, NodeName};
use waxwing_broker::BrokerError;
use waxwing_link::{CallError, CallHandler};
use waxwing_runtime::log;

use super::overview::summary::NodeSummary;
use super::rebalance::{MoveCall, MoveReply};
use super::usage::ledger::Index;
use super::why::facts::{ClientQuery, NodeClients, TopicFacts, TopicName};
use super::{Directory, NodeUsage, StartId, StatusHandle, StatusInner};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Call {
    /// Figures and problems of the node.
    Summary { with_past: bool, namespaces: Vec<String> },
    /// Clients that match, and what happened to them.
    Clients(ClientQuery),
    /// What the node knows about these topics.
    Topics(Vec<TopicName>),
    /// End a session.
    Disconnect { session: String },
    /// Topics and people. Only nodes of `waxwing dev` send and answer it.
    Directory,
    /// The totals of one namespace, or of all.
    Usage { namespace: Option<String> },
    /// The starts in the node's ledger of usage.
    Starts,
    /// The totals of one of these.
    Start(StartId),
    /// Add a start to the ledger.
    KeepStart(Arc<NodeUsage>),
    /// Forget a member that is down or lost.
    Forget { node: String },
    /// A step of `waxwing rebalance`.
    Moves(MoveCall),
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Reply {
    Summary(Box<NodeSummary>),
    Clients(Box<NodeClients>),
    Topics(Vec<TopicFacts>),
    /// Whether the node had the session.
    Disconnected(bool),
    Directory(Directory),
    Usage(NodeUsage),
    Starts(Index),
    Start(Option<Arc<NodeUsage>>),
    Kept,
    /// Whether the node knew the member as down or lost.
    Forgotten(bool),
    Moves(MoveReply),
    Refused(String),
}

/// Begins the refusal of an unknown call. Released versions send this text, and no code.
const UNREADABLE: &str = "can't read the call";
pub(super) const TOO_OLD: &str = "its version is too old to answer";

/// A reply, and the time that the call took.
type TimedReply = (Reply, Duration);

/// Answers the calls of other nodes. The reference is weak, because the links own the handler.
#[derive(Debug)]
pub(super) struct StatusCallHandler(pub(super) Weak<StatusInner>);

impl CallHandler for StatusCallHandler {
    fn answer(&self, _: NodeName, _: Incarnation, payload: Bytes) -> BoxFuture<'_, Bytes> {
        Box::pin(async move {
            let reply = match (self.0.upgrade(), serde_json::from_slice(&payload)) {
                (None, _) => Reply::Refused("this node has stopped".to_owned()),
                (_, Err(error)) => Reply::Refused(format!("{UNREADABLE}: {error}")),
                (Some(shared), Ok(call)) => StatusHandle { shared }.answer(call).await,
            };
            encode(&reply)
        })
    }
}

fn encode(message: &impl Serialize) -> Bytes {
    serde_json::to_vec(message).map_or_else(
        |error| {
            log::error!(%error, "can't encode a message for another node");
            Bytes::new()
        },
        Bytes::from,
    )
}

impl StatusHandle {
    /// Answers a call. This node answers its own calls in the same way.
    pub(super) async fn answer(&self, call: Call) -> Reply {
        match call {
            Call::Summary { with_past, namespaces } => {
                let namespaces = namespaces.iter().filter_map(|name| Namespace::parse(name).ok());
                let namespaces: Vec<_> = namespaces.collect();
                Reply::Summary(Box::new(self.summary(with_past, &namespaces)))
            }
            Call::Clients(query) => Reply::Clients(Box::new(self.clients_here(&query).await)),
            Call::Topics(topics) => Reply::Topics(self.topics_here(&topics)),
            Call::Usage { namespace } => Reply::Usage(self.usage_here(namespace.as_deref())),
            Call::Moves(call) => Reply::Moves(self.moves_here(call)),
            Call::Starts => Reply::Starts(self.shared.starts.index()),
            Call::Start(id) => Reply::Start(self.shared.starts.get(&id)),
            Call::KeepStart(start) => {
                self.shared.starts.add(start);
                Reply::Kept
            }
            Call::Forget { node } => Reply::Forgotten(
                NodeName::parse(&node).is_ok_and(|it| self.shared.deps.membership.forget(&it)),
            ),
            Call::Directory if self.shared.deps.node.development_token.is_none() => {
                Reply::Refused("waxwing dev has not started it".to_owned())
            }
            Call::Directory => Reply::Directory(self.directory_here().await),
            Call::Disconnect { session } => match self.shared.deps.broker.kill(&session).await {
                Ok(()) => Reply::Disconnected(true),
                Err(BrokerError::UnknownSession(_)) => Reply::Disconnected(false),
                Err(error) => Reply::Refused(error.to_string()),
            },
        }
    }

    /// Calls all live peers at the same time, and waits for `wait` at most. The error is the reason
    /// why a peer has not answered.
    pub(super) async fn call_peers(
        &self,
        call: &Call,
        wait: Duration,
    ) -> Vec<(NodeName, Result<Reply, String>)> {
        let replies = self.call_peers_timed(call, wait).await.into_iter();
        replies.map(|(peer, reply)| (peer, reply.map(|(reply, _)| reply))).collect()
    }

    /// Like `call_peers`, with the time that each call took.
    pub(super) async fn call_peers_timed(
        &self,
        call: &Call,
        wait: Duration,
    ) -> Vec<(NodeName, Result<TimedReply, String>)> {
        let (payload, members) = (encode(call), self.shared.deps.membership.members());
        let calls = members.live_peers().map(|member| {
            let (peer, payload) = (member.name.clone(), payload.clone());
            async move {
                let reply = self.send_call(&peer, payload, wait).await;
                (peer, reply)
            }
        });
        join_all(calls).await
    }

    /// Like `call_peers`, for one peer.
    pub(super) async fn call_peer(
        &self,
        peer: &NodeName,
        call: &Call,
        wait: Duration,
    ) -> Result<Reply, String> {
        Ok(self.send_call(peer, encode(call), wait).await?.0)
    }

    async fn send_call(
        &self,
        peer: &NodeName,
        payload: Bytes,
        wait: Duration,
    ) -> Result<TimedReply, String> {
        let (links, clock) = (&self.shared.deps.links, self.shared.deps.clock);
        // A call may need a new connection.
        let (wait, began) = (wait + links.margin() * 2, clock.now());
        match tokio::time::timeout(wait, links.call_status(peer, payload)).await {
            Err(_) => Err(format!("no answer within {} ms", wait.as_millis())),
            Ok(Err(CallError::Unsupported)) => Err(TOO_OLD.to_owned()),
            Ok(Err(error)) => Err(error.to_string()),
            Ok(Ok(reply)) => match serde_json::from_slice(&reply) {
                Ok(Reply::Refused(why)) if why.starts_with(UNREADABLE) => Err(TOO_OLD.to_owned()),
                Ok(Reply::Refused(why)) => Err(why),
                Ok(reply) => Ok((reply, clock.now() - began)),
                Err(error) => Err(format!("can't read its answer: {error}")),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Call, Reply};

    #[test]
    fn unknown_members_of_a_message_are_ignored() {
        let call = r#"{"disconnect":{"session":"s1","later":1}}"#;
        let call: Call = serde_json::from_str(call).unwrap();
        assert_eq!(call, Call::Disconnect { session: "s1".to_owned() });
        let reply = r#"{"summary":{"state":"ready","later":{"a":1}}}"#;
        let Reply::Summary(summary) = serde_json::from_str(reply).unwrap() else {
            panic!("not a summary")
        };
        assert_eq!(summary.state, "ready");
    }
}
