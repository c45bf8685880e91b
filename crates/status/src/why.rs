//! Answers why a client gets no messages.
//!
//! 1. All nodes search for the client, and return its connections, refusals and ended connections.
//! 2. `question` decides whether the operator has named a client or a topic.
//! 3. All nodes return what they know about the topic.
//! 4. `causes` finds the cause. It is a pure function of these `facts`.
//!
//! Invariant: an answer contains nothing of a namespace that the operator may not see, not even a
//! number. It never contains the content of a message.

mod all_nodes;
mod causes;
pub(super) mod facts;
pub(super) mod messages;
mod question;
mod rows;
mod similar;
mod tenants;
#[cfg(test)]
mod tests;
mod this_node;

use std::cmp::Reverse;
use std::collections::BTreeSet;

use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use waxwing_broker::{BrokerError, FOUND_MAX, View};

use super::StatusHandle;
use super::lists::{cut, cut_lists};
pub use causes::Cause;
use facts::{ClientRow, EndedRow, Facts, MessageRow, NodeClients, RefusedRow, TopicFacts};
pub use question::Question;

/// Messages in an answer.
const MESSAGES_MAX: usize = 100;

/// The JSON document of `GET /status/why`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Answer {
    /// What the question is about: `user`, `key`, `server`, `session`, `address` or `topic`.
    pub kind: String,
    pub client: String,
    pub topic: String,
    pub cause: Cause,
    /// Further findings, the strongest first.
    pub others: Vec<Cause>,
    pub clients: Vec<ClientRow>,
    /// The number of all clients, including those that are not in `clients`.
    pub total: u64,
    pub refused: Vec<RefusedRow>,
    pub ended: Vec<EndedRow>,
    /// For each node that knows something about the topic.
    pub topics: Vec<TopicFacts>,
    /// The last messages of the topic, the latest first: those that nodes keep, and those that were
    /// recorded while an operator followed the topic.
    pub messages: Vec<MessageRow>,
    /// Nodes without an answer, with the reason.
    pub silent: Vec<SilentNode>,
    /// The names of the lists that lack rows, apart from `clients`.
    pub cut: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SilentNode {
    pub name: String,
    pub reason: String,
}

impl StatusHandle {
    /// Finds out why the client of the question gets no messages. Fails if the question is invalid.
    pub fn why<'a>(
        &'a self,
        question: &'a Question,
        view: &'a View,
    ) -> BoxFuture<'a, Result<Answer, BrokerError>> {
        // The box keeps `admin` and `http` from compiling the search again.
        Box::pin(async move {
            let readings = question.readings()?;
            let mut facts = self.facts(readings, view).await;
            if let Some(policy) = self.shared.deps.broker.authenticator().policy() {
                facts.keep_tenants_apart(|namespace| policy.quotas().is_tenant(namespace));
            }
            Ok(Answer::of(facts))
        })
    }
}

impl Answer {
    fn of(facts: Facts) -> Self {
        let mut others = causes::find(&facts);
        let cause = others.remove(0);
        let mut messages: Vec<MessageRow> = facts.messages().cloned().collect();
        let Facts { about, nodes, publishes, mut topics, kept, .. } = facts;
        let has_more_topics = nodes.iter().any(|node| {
            topics.iter().filter(|it| it.node == node.name).count() >= this_node::TOPICS_MAX
        });
        let has_more_messages = topics.iter().any(|it| {
            let is_complete = |rows: &Vec<_>| rows.len() < all_nodes::KEPT_MAX as usize;
            it.more_messages > 0 || (it.has_history && !kept.get(&it.name).is_some_and(is_complete))
        });
        let mut answer = Self {
            kind: about.kind.as_str().to_owned(),
            client: about.client,
            topic: about.topic,
            cause,
            others,
            ..Self::default()
        };
        for node in nodes {
            if !node.silence.is_empty() {
                answer.silent.push(SilentNode { name: node.name, reason: node.silence });
            }
            let NodeClients { clients, total, refused, ended, slow, .. } = node.clients;
            answer.total += total + slow.len() as u64;
            answer.clients.extend(slow);
            answer.clients.extend(clients);
            answer.refused.extend(refused);
            answer.ended.extend(ended);
        }
        let is_same = |one: &RefusedRow, other: &RefusedRow| {
            (&one.who, &one.request, &one.code) == (&other.who, &other.request, &other.code)
        };
        for row in publishes {
            if !answer.refused.iter().any(|other| is_same(&row, other)) {
                answer.refused.push(row);
            }
        }
        answer.clients.sort_by(|one, other| {
            let by_state = other.is_connected.cmp(&one.is_connected);
            by_state.then(one.since_s.total_cmp(&other.since_s))
        });
        answer.refused.sort_by(|one, other| one.last_s.total_cmp(&other.last_s));
        answer.ended.sort_by(|one, other| one.ended_s.total_cmp(&other.ended_s));
        answer.clients.truncate(FOUND_MAX);

        topics.sort_by_key(|topic| Reverse(about.topics.contains(&topic.name)));
        answer.topics = topics;
        // A message can be both kept and recorded. The record is last, and has the number of
        // receivers.
        let mut known = BTreeSet::new();
        messages.reverse();
        messages.retain(|message| known.insert(message.id.clone()));
        messages.sort_by(|one, other| one.ago_s.total_cmp(&other.ago_s));
        answer.cut = cut_lists([
            ("refused", cut(&mut answer.refused, FOUND_MAX)),
            ("ended", cut(&mut answer.ended, FOUND_MAX)),
            ("topics", has_more_topics),
            ("messages", cut(&mut messages, MESSAGES_MAX) || has_more_messages),
        ]);
        answer.messages = messages;
        answer
    }
}
