//! What this node knows about the clients and topics of a question.

use std::collections::{BTreeMap, BTreeSet};

use waxwing_base::types::{Namespace, Topic};
use waxwing_broker::{ClientSearch, RefusedRequest, View};
use waxwing_membership::MemberState;
use waxwing_rights::JoinRule;
use waxwing_webhook::HandlerReport;

use super::facts::{ClientQuery, NodeClients, RefusedRow, TopicFacts, TopicName};
use super::rows::Rows;
use crate::follow::FollowedMessages;
use crate::overview::summary::broken_links;
use crate::{HandlerStatus, StatusHandle};

/// The maximum number of topics in an answer.
pub(super) const TOPICS_MAX: usize = 16;

impl StatusHandle {
    pub(crate) async fn clients_here(&self, query: &ClientQuery) -> NodeClients {
        let deps = &self.shared.deps;
        let (inputs, unix_ms) = (self.gather_quickly(), deps.clock.unix_ms());
        let state = match (&inputs.isolated, inputs.me.state) {
            (Some(_), MemberState::Ready | MemberState::Joining) => "isolated",
            (_, state) => state.as_str(),
        };
        let of_node = NodeClients {
            state: state.to_owned(),
            time_ms: unix_ms,
            broken_links: broken_links(&inputs),
            ..NodeClients::default()
        };
        let view = match &query.namespace[..] {
            "" => View::All,
            name => match Namespace::parse(name) {
                Ok(namespace) => View::Namespace(namespace),
                // An invalid name must not give the view of all namespaces.
                Err(_) => return of_node,
            },
        };
        let search = ClientSearch { text: &query.text, topic: &query.topic, view: &view };
        let found = deps.broker.find_clients(&search);
        let rows = Rows { node: &deps.node.name, now: deps.clock.now(), unix_ms };
        let slow = if query.text.is_empty() && !query.topic.is_empty() {
            let mailboxes = deps.router.slow_mailboxes();
            let sessions: Vec<_> = mailboxes.iter().map(|slow| slow.session).collect();
            deps.broker.receivers(&sessions, &query.topic, &view)
        } else {
            Vec::new()
        };
        let mut clients = Vec::new();
        for client in found.clients {
            let parts = match (&client.name.namespace, client.name.session) {
                (Some(namespace), Some(session)) => deps.live.parts_of(namespace, session).await,
                _ => Vec::new(),
            };
            let mut row = rows.client(client);
            row.add_parts(parts, &query.topic);
            clients.push(row);
        }
        let refused = |it: RefusedRequest| {
            let rule = |namespace| deps.broker.authenticator().join_rule(namespace, &it.topic);
            let rule = it.client.namespace.as_ref().and_then(rule);
            let is_live = it.code == "live_off" || rule == Some(JoinRule::Live);
            RefusedRow { is_live, ..rows.refused(it) }
        };
        let mut here = NodeClients {
            clients,
            total: found.total,
            refused: found.refused.into_iter().map(refused).collect(),
            ended: found.ended.into_iter().map(|it| rows.ended(it)).collect(),
            slow: slow.into_iter().map(|it| rows.client(it)).collect(),
            ..of_node
        };
        let is_asked = |namespace: &Namespace| {
            here.who().any(|who| who.namespace == namespace.as_str())
                || view.includes(namespace) && self.subscribers_here(namespace, &query.topic) > 0
        };
        let failed = inputs.live.handlers.iter().filter(|it| it.failure.is_some());
        let failed = failed.filter(|it| is_asked(&it.namespace)).take(TOPICS_MAX);
        here.live_handlers = failed.map(|it| HandlerStatus::of(it, true)).collect();
        here
    }

    /// An empty namespace means all namespaces in which the topic has subscribers on this node.
    pub(crate) fn topics_here(&self, topics: &[TopicName]) -> Vec<TopicFacts> {
        let mut found = BTreeMap::new();
        for TopicName { namespace, topic } in topics.iter().take(TOPICS_MAX) {
            let namespaces: BTreeSet<Namespace> = if namespace.is_empty() {
                let mut all = self.shared.deps.broker.namespaces();
                all.retain(|namespace| self.subscribers_here(namespace, topic) > 0);
                all
            } else {
                Namespace::parse(namespace).into_iter().collect()
            };
            for namespace in namespaces.into_iter().take(TOPICS_MAX) {
                if !found.contains_key(&namespace)
                    && let Some(facts) = self.topic_facts(&namespace, topic)
                {
                    found.insert(namespace, facts);
                }
            }
        }
        found.into_values().collect()
    }

    fn topic_facts(&self, namespace: &Namespace, name: &str) -> Option<TopicFacts> {
        let deps = &self.shared.deps;
        let topic = self.topic(namespace, name)?;
        let called = self.topic_handler(namespace, name);
        let handler = called.url.to_string();
        let rule = deps.broker.authenticator().join_rule(namespace, name);
        let join = rule.unwrap_or_default().as_str();
        let FollowedMessages { left, messages, more } = self.followed(&topic);
        Some(TopicFacts {
            node: deps.node.name.to_string(),
            name: TopicName { namespace: namespace.to_string(), topic: name.to_owned() },
            subscriptions: self.subscribers_here(namespace, name),
            join: join.to_owned(),
            handler,
            handler_failure: called.failing().map(ToString::to_string).unwrap_or_default(),
            is_handler_down: called.is_down,
            has_history: deps.router.kept(&topic, None).is_some(),
            followed_s: left.as_millis().div_ceil(1_000) as u64,
            messages,
            more_messages: more,
        })
    }

    /// `None` if no client can use the name.
    pub(super) fn topic(&self, namespace: &Namespace, name: &str) -> Option<Topic> {
        let deps = &self.shared.deps;
        deps.router.hasher().topic(namespace, name, deps.limits.get().topic).ok()
    }

    /// Subscriptions to the topic and to the sharded channel of Redis clients with this name,
    /// without operators who follow it.
    fn subscribers_here(&self, namespace: &Namespace, name: &str) -> u64 {
        let subscribers = |namespace: &Namespace| {
            let topic = self.topic(namespace, name)?;
            let report = self.shared.deps.router.describe_topic(&topic);
            Some(report.local_subscriptions.saturating_sub(self.followers(&topic)))
        };
        subscribers(namespace).unwrap_or(0) + subscribers(&namespace.sharded()).unwrap_or(0)
    }

    /// The topic's handler. Its address is empty if the topic has none.
    fn topic_handler(&self, namespace: &Namespace, topic: &str) -> HandlerReport {
        let deps = &self.shared.deps;
        let Some(handler) = deps.broker.authenticator().topic_handler(namespace, topic) else {
            return HandlerReport::default();
        };
        let mut called = deps.handlers.report().handlers.into_iter();
        let called = called.find(|one| one.namespace == *namespace && *one.url == *handler.url());
        HandlerReport { url: handler.url().into(), ..called.unwrap_or_default() }
    }
}
