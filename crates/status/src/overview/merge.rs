//! Makes one document from the summaries of all nodes. It depends only on its arguments.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use waxwing_broker::View;
use waxwing_membership::MemberState;

use super::document::{
    Figures, GroupRow, HandlerRow, HistoryRow, LeasesRow, NodeRow, Overview, SlowClient, TopicLoad,
};
use super::headline::{PROBLEMS_MAX, headline, merge_problems};
use super::past::total;
use super::servers::{NodeServers, SERVERS_MAX, merge_servers};
use super::summary::{HANDLERS_MAX, NamespaceSummary, NodeSummary, ROWS_MAX, handler_rank};
use crate::lists::{cut, cut_lists};
use crate::{LiveStatus, MemberStatus, StatusReport};

/// A member, and what it has answered.
#[derive(Debug, Clone)]
pub(super) struct NodeAnswer {
    pub name: String,
    /// Its summary and the time that the call took, or why there is none.
    pub summary: Result<(NodeSummary, Duration), String>,
}

/// Everything that the document depends on.
#[derive(Debug, Clone)]
pub(super) struct OverviewInputs {
    /// The report of this node. Its members include those that are down.
    pub report: StatusReport,
    /// This node first.
    pub answers: Vec<NodeAnswer>,
    /// When the calls began.
    pub time_ms: u64,
    /// The namespaces and names of the busy topics that an operator follows on this node. The
    /// document does not count the follower as a subscriber.
    pub followed: BTreeSet<(String, String)>,
}

/// The part of a summary that an operator may see.
struct Part<'a> {
    now: Figures,
    refused: &'a BTreeMap<String, u64>,
    slow: &'a [SlowClient],
    groups: &'a [GroupRow],
    topics: &'a [TopicLoad],
    handlers: &'a [HandlerRow],
    servers: &'a Option<NodeServers>,
}

impl<'a> Part<'a> {
    /// `None` if the node has not counted this namespace.
    fn of(summary: &'a NodeSummary, view: &View) -> Option<Self> {
        let Some(namespace) = view.namespace() else {
            let NodeSummary { now, refused, slow, groups, topics, handlers, servers, .. } = summary;
            return Some(Self { now: *now, refused, slow, groups, topics, handlers, servers });
        };
        let summary = summary.namespaces.get(namespace.as_str())?;
        let NamespaceSummary { now, refused, slow, groups, topics, handlers, servers } = summary;
        Some(Self { now: *now, refused, slow, groups, topics, handlers, servers })
    }
}

/// The document for an operator with this view, without `past`.
pub(super) fn merge(collected: &OverviewInputs, view: &View) -> Overview {
    let OverviewInputs { report, answers, time_ms, followed } = collected;
    let answered = answers.iter().filter_map(|answer| answer.summary.as_ref().ok());
    let summaries: Vec<&NodeSummary> = answered.map(|(summary, _)| summary).collect();
    let parts: Vec<_> = summaries.iter().filter_map(|summary| Part::of(summary, view)).collect();
    let members = report.members.iter();
    let nodes: Vec<_> = members.map(|member| node_row(collected, member, view)).collect();
    let problems = merge_problems(answers, view);
    // Nodes count these together for all namespaces.
    let of_all = summaries.iter().filter(|_| view.namespace().is_none());
    let servers = || parts.iter().filter_map(|part| part.servers.as_ref());
    let mut document = Overview {
        cluster: report.cluster.name.clone(),
        node: report.node.name.clone(),
        namespace: view.namespace().map(ToString::to_string).unwrap_or_default(),
        time_ms: *time_ms,
        headline: headline(&problems, &nodes, view),
        now: Figures {
            // Gossip has the connections of nodes that have not answered.
            connections: nodes.iter().map(|node| node.connections).sum(),
            ..total(parts.iter().map(|part| &part.now))
        },
        past: Vec::new(),
        refused: add_up(parts.iter().map(|part| part.refused)),
        gaps: add_up(of_all.clone().map(|summary| &summary.gaps)),
        broken_links: summaries.iter().flat_map(|one| &one.broken_links).cloned().collect(),
        slow: merge_slow(&parts),
        groups: merge_groups(&parts),
        topics: merge_topics(&parts, followed),
        handlers: merge_handlers(&parts),
        servers: merge_servers(servers().flat_map(|it| &it.rows)),
        server_users: servers().map(|it| it.users).sum(),
        cut: Vec::new(),
        live: of_all.fold(LiveStatus::default(), |sum, NodeSummary { live, .. }| LiveStatus {
            parts: sum.parts + live.parts,
            groups: sum.groups + live.groups,
            html_bytes: sum.html_bytes + live.html_bytes,
        }),
        leases: merge_leases(&summaries, view),
        history: merge_history(&summaries, view),
        has_database: report.database.is_some(),
        nodes,
        problems,
    };
    let lacks_servers = servers().count() < parts.len();
    let lists = [
        ("problems", cut(&mut document.problems, PROBLEMS_MAX)),
        ("slow", cut(&mut document.slow, ROWS_MAX)),
        ("groups", cut(&mut document.groups, ROWS_MAX)),
        ("topics", cut(&mut document.topics, ROWS_MAX)),
        ("handlers", cut(&mut document.handlers, HANDLERS_MAX)),
        ("servers", cut(&mut document.servers, SERVERS_MAX) || lacks_servers),
    ];
    Overview { cut: cut_lists(lists), ..document }
}

fn node_row(collected: &OverviewInputs, member: &MemberStatus, view: &View) -> NodeRow {
    let row = NodeRow {
        name: member.name.clone(),
        me: member.me,
        state: member.state.clone(),
        version: member.version.clone(),
        up_s: member.up_s,
        http: member.addresses.http.clone(),
        ..NodeRow::default()
    };
    let is = |state: MemberState| member.state == state.as_str();
    let answer = collected.answers.iter().find(|answer| answer.name == member.name);
    let silence = match answer.map(|answer| &answer.summary) {
        // A node that died after its answer.
        _ if is(MemberState::Down) => "it is down",
        Some(Ok((summary, took))) => {
            let now = Part::of(summary, view).map(|part| part.now).unwrap_or_default();
            // The node has read its clock at about the middle of the call.
            let time_ms = collected.time_ms as i64 + took.as_millis() as i64 / 2;
            return NodeRow {
                state: summary.state.clone(),
                up_s: summary.up_s,
                answers: true,
                connections: now.connections,
                published: now.published,
                cpu: summary.cpu,
                memory_bytes: summary.memory_bytes,
                certificate_expires: summary.certificate_expires.clone(),
                web_certificate_expires: summary.web_certificate_expires.clone(),
                clock_ahead_ms: if member.me { 0 } else { summary.time_ms as i64 - time_ms },
                ..row
            };
        }
        Some(Err(why)) => why.as_str(),
        None if is(MemberState::Leaving) => "it is leaving the cluster",
        None => "it has just joined the cluster",
    };
    // Gossip has the number for all namespaces together.
    let is_counted = !is(MemberState::Down) && view.namespace().is_none();
    let connections = if is_counted { member.sessions } else { 0 };
    NodeRow { silence: silence.to_owned(), connections, ..row }
}

fn add_up<'a>(all: impl Iterator<Item = &'a BTreeMap<String, u64>>) -> BTreeMap<String, u64> {
    let mut sum = BTreeMap::<String, u64>::new();
    for (reason, count) in all.flatten() {
        *sum.entry(reason.clone()).or_default() += count;
    }
    sum
}

fn merge_slow(parts: &[Part<'_>]) -> Vec<SlowClient> {
    let mut all: Vec<_> = parts.iter().flat_map(|part| part.slow).collect();
    all.sort_by_key(|client| std::cmp::Reverse(client.waiting_bytes));
    all.into_iter().cloned().collect()
}

fn merge_groups(parts: &[Part<'_>]) -> Vec<GroupRow> {
    let mut merged = BTreeMap::<_, GroupRow>::new();
    for row in parts.iter().flat_map(|part| part.groups) {
        let sum = merged.entry((&row.namespace, &row.name)).or_default();
        let (members, waiting) = (sum.members + row.members, sum.waiting + row.waiting);
        let is_older = sum.waiting == 0 || row.oldest_ms > sum.oldest_ms;
        *sum = GroupRow { members, waiting, ..if is_older { row } else { &*sum }.clone() };
    }
    let mut all: Vec<_> = merged.into_values().collect();
    all.sort_by_key(|group| std::cmp::Reverse(group.waiting));
    all
}

/// Each node estimates the messages that were published on it. Each knows all subscriptions.
fn merge_topics(parts: &[Part<'_>], followed: &BTreeSet<(String, String)>) -> Vec<TopicLoad> {
    let mut merged = BTreeMap::new();
    for load in parts.iter().flat_map(|part| part.topics) {
        let sum: &mut TopicLoad = merged
            .entry((&load.namespace, &load.topic))
            .or_insert_with(|| TopicLoad { published: 0.0, ..load.clone() });
        sum.published += load.published;
        sum.subscriptions = sum.subscriptions.max(load.subscriptions);
    }
    let mut all: Vec<_> = merged.into_values().collect();
    all.sort_by(|a, b| b.published.total_cmp(&a.published));
    for load in &mut all {
        let is_followed = followed.contains(&(load.namespace.clone(), load.topic.clone()));
        load.subscriptions = load.subscriptions.saturating_sub(is_followed.into());
    }
    all
}

/// Each handler with its worst state.
fn merge_handlers(parts: &[Part<'_>]) -> Vec<HandlerRow> {
    let mut merged = BTreeMap::new();
    for row in parts.iter().flat_map(|part| part.handlers) {
        let worst: &mut HandlerRow = merged
            .entry((&row.namespace, &row.url, row.is_live))
            .or_insert_with(|| HandlerRow { waiting: 0, ..row.clone() });
        worst.waiting += row.waiting;
        worst.mean_ms = worst.mean_ms.max(row.mean_ms);
        if handler_rank(row) < handler_rank(worst) {
            (worst.state, worst.failure) = (row.state.clone(), row.failure.clone());
        }
    }
    let mut all: Vec<_> = merged.into_values().collect();
    all.sort_by_key(handler_rank);
    all
}

/// The state of a node with a majority, if there is one.
fn merge_leases(summaries: &[&NodeSummary], view: &View) -> LeasesRow {
    let all = summaries.iter().map(|summary| &summary.leases);
    let best = all.max_by_key(|row| (row.can_change, !row.leader.is_empty(), row.held));
    let best = best.cloned().unwrap_or_default();
    LeasesRow { held: if view.namespace().is_none() { best.held } else { 0 }, ..best }
}

fn merge_history(summaries: &[&NodeSummary], view: &View) -> HistoryRow {
    let all = || summaries.iter().map(|summary| &summary.history).filter(|row| row.is_on);
    let is_on = all().next().is_some();
    let row = HistoryRow {
        is_on,
        is_copied: is_on && all().all(|row| row.is_copied),
        ..HistoryRow::default()
    };
    if view.namespace().is_some() {
        return row;
    }
    let (messages, bytes) = (all().map(|row| row.messages).sum(), all().map(|row| row.bytes).sum());
    HistoryRow { messages, bytes, ..row }
}
