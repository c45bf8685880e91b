//! The summary that a node sends about itself to the node whose page an operator watches.

use std::collections::BTreeMap;
use std::time::Duration;

use nix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use waxwing_base::types::{Namespace, NodeName, Time, Topic};
use waxwing_broker::{ClientFigures, FoundClient, View};
use waxwing_link::{Direction, LinkState};
use waxwing_router::BusyTopic;

use super::document::{
    Figures, GroupRow, HandlerRow, HistoryRow, LeasesRow, LinkRow, SlowClient, TopicLoad,
};
use super::samples::Sample;
use super::servers::NodeServers;
use crate::inputs::{StatusInputs, link_state};
use crate::{LiveStatus, ProblemStatus, StatusHandle, StatusReport};

/// The maximum number of slow clients, of groups and of busy topics in a document. A summary has
/// one row more, to show that there are others.
pub(super) const ROWS_MAX: usize = 20;
/// The same for handlers, the worst first.
pub(super) const HANDLERS_MAX: usize = 50;
/// Nodes use namespaces that begin with this character for themselves.
pub(crate) const INTERNAL: char = '_';

/// The state of one node. `now` and `past` count all its clients.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NodeSummary {
    /// Wall-clock time in milliseconds since 1970.
    pub time_ms: u64,
    pub state: String,
    pub version: String,
    pub up_s: f64,
    pub cpu: f64,
    pub memory_bytes: u64,
    pub certificate_expires: String,
    pub web_certificate_expires: String,
    pub now: Figures,
    /// Only if the caller requests it.
    pub past: Vec<Figures>,
    pub refused: BTreeMap<String, u64>,
    pub gaps: BTreeMap<String, u64>,
    pub broken_links: Vec<LinkRow>,
    pub problems: Vec<ProblemStatus>,
    pub slow: Vec<SlowClient>,
    pub groups: Vec<GroupRow>,
    pub topics: Vec<TopicLoad>,
    pub handlers: Vec<HandlerRow>,
    /// `None` if the node's version lists none.
    pub servers: Option<NodeServers>,
    pub live: LiveStatus,
    pub leases: LeasesRow,
    pub history: HistoryRow,
    /// The namespaces that the caller names.
    pub namespaces: BTreeMap<String, NamespaceSummary>,
}

/// What the clients of one namespace do on a node.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NamespaceSummary {
    pub now: Figures,
    /// All that the node remembers.
    pub refused: BTreeMap<String, u64>,
    pub slow: Vec<SlowClient>,
    pub groups: Vec<GroupRow>,
    pub topics: Vec<TopicLoad>,
    pub handlers: Vec<HandlerRow>,
    /// `None` if the node's version lists none.
    pub servers: Option<NodeServers>,
}

impl StatusHandle {
    /// The summary of this node.
    pub(crate) fn summary(&self, with_past: bool, namespaces: &[Namespace]) -> NodeSummary {
        self.report_and_summary(with_past, namespaces).1
    }

    /// The report has only the failing tasks. The time for both depends only on the number of
    /// members.
    pub(super) fn report_and_summary(
        &self,
        with_past: bool,
        namespaces: &[Namespace],
    ) -> (StatusReport, NodeSummary) {
        let inputs = self.gather_quickly();
        let report = self.report_of(&inputs);
        let sample = self.sample(&inputs);
        let servers = self.server_reports();
        let of_namespaces = namespaces.iter().map(|namespace| {
            let summary = self.namespace_summary(namespace, inputs.now);
            let view = View::Namespace(namespace.clone());
            let (handlers, servers) =
                (handlers(&report, &view), Some(self.servers(&servers, &view)));
            (namespace.to_string(), NamespaceSummary { handlers, servers, ..summary })
        });
        let namespaces = of_namespaces.collect();
        let (slow, topics) = (self.slow_clients(&View::All), self.busy_topics(&View::All));
        let samples = self.shared.samples.lock();
        let summary = NodeSummary {
            time_ms: self.shared.deps.clock.unix_ms(),
            state: report.node.state.clone(),
            version: report.node.version.clone(),
            up_s: report.node.uptime_s,
            cpu: samples.cpu(&sample),
            memory_bytes: report.node.rss_bytes,
            certificate_expires: report.node.certificate_expires.clone(),
            web_certificate_expires: report.node.web_certificate_expires.clone(),
            now: samples.figures(&sample),
            past: if with_past { samples.past(sample.at) } else { Vec::new() },
            refused: samples.refused(&sample),
            gaps: samples.gaps(&sample),
            broken_links: broken_links(&inputs),
            problems: named(&report.problems, &inputs.node.name),
            slow,
            groups: self.groups(&View::All),
            topics,
            handlers: handlers(&report, &View::All),
            servers: Some(self.servers(&servers, &View::All)),
            live: report.live,
            leases: LeasesRow {
                held: report.control.leases,
                leader: report.control.leader.clone(),
                can_change: report.control.quorum,
            },
            history: HistoryRow {
                is_on: report.history.is_on,
                messages: report.history.messages,
                bytes: report.history.bytes,
                is_copied: report.history.is_copied,
            },
            namespaces,
        };
        (report, summary)
    }

    /// The counters of this node, without the messages of its own probes.
    pub(crate) fn sample(&self, inputs: &StatusInputs) -> Sample {
        let ClientFigures { users, connections, refused } =
            self.shared.deps.broker.client_figures(&View::All);
        let used = clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID);
        Sample {
            at: inputs.now,
            users,
            connections,
            published: inputs.router.published.saturating_sub(inputs.probes.published),
            delivered: inputs.router.delivered,
            refused,
            gaps: inputs.router.gaps,
            cpu: used.map_or(Duration::ZERO, Duration::from),
        }
    }

    /// The summary of a namespace, without its handlers and servers.
    fn namespace_summary(&self, namespace: &Namespace, now: Time) -> NamespaceSummary {
        let shared = &self.shared;
        let (now, refused) = shared.watched_namespaces.figures(namespace, &shared.deps.broker, now);
        let view = View::Namespace(namespace.clone());
        NamespaceSummary {
            now,
            refused,
            slow: self.slow_clients(&view),
            groups: self.groups(&view),
            topics: self.busy_topics(&view),
            ..NamespaceSummary::default()
        }
    }

    fn slow_clients(&self, view: &View) -> Vec<SlowClient> {
        let deps = &self.shared.deps;
        let mailboxes = deps.router.slow_mailboxes();
        if mailboxes.is_empty() {
            return Vec::new();
        }
        let sessions: Vec<_> = mailboxes.iter().map(|slow| slow.session).collect();
        // Mailboxes of the node itself have no client.
        let clients = deps.broker.clients(&sessions, view);
        let rows = mailboxes.iter().filter_map(|slow| {
            let client = clients.iter().find(|client| client.name.session == Some(slow.session))?;
            Some(SlowClient {
                waiting_bytes: slow.mailbox.bytes as u64,
                waiting_max: slow.mailbox.limit as u64,
                dropped: slow.mailbox.dropped,
                ..slow_client(client, &deps.node.name)
            })
        });
        rows.take(ROWS_MAX + 1).collect()
    }

    fn groups(&self, view: &View) -> Vec<GroupRow> {
        let mut all = Vec::from_iter(self.shared.deps.router.groups());
        all.retain(|((namespace, _), _)| view.includes(namespace));
        all.sort_by_key(|(_, group)| std::cmp::Reverse(group.waiting));
        let rows = all.into_iter().take(ROWS_MAX + 1).map(|((namespace, name), group)| {
            let (age, oldest_topic) = group.oldest.unwrap_or_default();
            GroupRow {
                namespace: namespace.to_string(),
                name: name.to_string(),
                members: group.members,
                waiting: group.waiting,
                oldest_ms: age.as_millis() as u64,
                oldest_topic,
            }
        });
        rows.collect()
    }

    fn busy_topics(&self, view: &View) -> Vec<TopicLoad> {
        let router = &self.shared.deps.router;
        let is_shown = |topic: &Topic| {
            let namespace = topic.namespace();
            !namespace.as_str().starts_with(INTERNAL) && view.includes(namespace)
        };
        let load = |BusyTopic { topic, published }| TopicLoad {
            namespace: topic.namespace().tenant().to_string(),
            topic: topic.to_string(),
            published,
            subscriptions: router.matching_subscriptions(&topic),
        };
        router.busy_topics(ROWS_MAX + 1, is_shown).into_iter().map(load).collect()
    }
}

fn slow_client(client: &FoundClient, node: &NodeName) -> SlowClient {
    let name = &client.name;
    let user = [&*name.user, &client.server, &name.key].into_iter().find(|it| !it.is_empty());
    SlowClient {
        node: node.to_string(),
        session: name.session.map(|session| session.to_string()).unwrap_or_default(),
        namespace: name.namespace.as_ref().map(ToString::to_string).unwrap_or_default(),
        user: user.unwrap_or_default().to_owned(),
        program: client.program.clone(),
        address: name.address.to_string(),
        ..SlowClient::default()
    }
}

/// Links with live members that are not up.
pub(crate) fn broken_links(inputs: &StatusInputs) -> Vec<LinkRow> {
    let is_live =
        |peer: &NodeName| inputs.members.get(peer).is_some_and(|member| member.state.is_live());
    let broken = inputs.links.iter().filter(|link| link.state != LinkState::Up);
    broken
        .filter(|link| is_live(&link.peer))
        .map(|link| LinkRow {
            node: inputs.node.name.to_string(),
            peer: link.peer.to_string(),
            direction: match link.direction {
                Direction::In => "in".to_owned(),
                Direction::Out => "out".to_owned(),
            },
            state: link_state(link.state).to_owned(),
            reason: link.problem.clone().unwrap_or_default(),
        })
        .collect()
}

/// Replaces `this node` by its name, because operators read the texts on other nodes.
fn named(problems: &[ProblemStatus], node: &NodeName) -> Vec<ProblemStatus> {
    let named = |text: &str| text.replace("this node", node.as_str());
    let problems = problems.iter().cloned();
    problems
        .map(|problem| ProblemStatus {
            message: named(&problem.message),
            hint: named(&problem.hint),
            ..problem
        })
        .collect()
}

fn handlers(report: &StatusReport, view: &View) -> Vec<HandlerRow> {
    let handlers = report.handlers.called.iter();
    let mut rows: Vec<_> = handlers
        .filter(|handler| view.includes_name(&handler.namespace))
        .map(|handler| HandlerRow {
            namespace: handler.namespace.clone(),
            url: handler.url.clone(),
            is_live: handler.is_live,
            state: handler.state.clone(),
            waiting: handler.waiting,
            mean_ms: handler.mean_ms,
            failure: handler.failure.clone(),
        })
        .collect();
    rows.sort_by_key(handler_rank);
    rows.truncate(HANDLERS_MAX + 1);
    rows
}

/// The worst state has the lowest number.
pub(super) fn handler_rank(handler: &HandlerRow) -> u8 {
    match handler.state.as_str() {
        "down" => 0,
        "failing" => 1,
        _ => 2,
    }
}

#[cfg(test)]
mod tests {
    use super::{NodeName, ProblemStatus, named};

    #[test]
    fn problems_name_their_node() {
        let problem = ProblemStatus {
            message: "the link from this node to b is down".to_owned(),
            hint: "look at this node's log".to_owned(),
            ..ProblemStatus::default()
        };
        let problem = named(&[problem], &NodeName::parse("a").unwrap()).remove(0);
        assert_eq!(problem.message, "the link from a to b is down");
        assert_eq!(problem.hint, "look at a's log");
    }
}
