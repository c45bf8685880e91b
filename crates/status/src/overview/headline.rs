//! The problems of all nodes, and a headline with the most urgent one.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use waxwing_broker::View;
use waxwing_runtime::problem_codes::{self as codes, ProblemCode, Severity};

use super::document::{Headline, NodeRow, ProblemRow};
use super::merge::NodeAnswer;
use crate::words::counted;

/// The maximum number of problems in a document.
pub(super) const PROBLEMS_MAX: usize = 100;

/// Problems that a node that is down causes. They end when the node is back.
const CAUSED_BY_DOWN_NODE: [&ProblemCode; 6] = [
    codes::MEMBERS_MISSING,
    codes::LINK_DOWN,
    codes::HISTORY_NOT_COPIED,
    codes::CONTROL_NO_QUORUM,
    codes::CONTROL_VOTERS_CHANGING,
    codes::CONTROL_VOTERS_MISSING,
];

/// Problems that can wait until the next working day.
const CAN_WAIT: [&ProblemCode; 3] =
    [codes::INSECURE, codes::CERTIFICATE_EXPIRING, codes::KEYS_OVERRIDDEN];

/// Lists each problem once, the most urgent first. Nodes word the same problem differently, so its
/// code and subject decide.
pub(super) fn merge_problems(answers: &[NodeAnswer], view: &View) -> Vec<ProblemRow> {
    let mut merged = BTreeMap::new();
    for NodeAnswer { name, summary } in answers {
        let Ok((summary, _)) = summary else { continue };
        for problem in summary.problems.iter().filter(|problem| problem.is_in(view)) {
            let row: &mut ProblemRow = merged
                .entry((&problem.code, &problem.subject, &problem.namespace))
                .or_insert_with(|| ProblemRow { nodes: Vec::new(), problem: problem.clone() });
            row.nodes.push(name.clone());
            row.problem.since_s = row.problem.since_s.max(problem.since_s);
        }
    }
    let mut rows: Vec<_> = merged.into_values().collect();
    let has_down_node = has_down_node(&rows);
    rows.sort_by_cached_key(|row| urgency(row, has_down_node));
    rows
}

fn has_down_node(rows: &[ProblemRow]) -> bool {
    rows.iter().any(|row| row.problem.code == codes::MEMBER_DOWN.name)
}

/// The most urgent problem has the lowest value: an error before a warning, a cause before what
/// follows from it, then what most nodes report, then what has lasted longest.
fn urgency(row: &ProblemRow, has_down_node: bool) -> impl Ord + use<> {
    let is_one_of = |all: &[&ProblemCode]| all.iter().any(|code| code.name == row.problem.code);
    let severities = [Severity::Error, Severity::Warning, Severity::Info];
    let severity = severities.iter().position(|one| one.as_str() == row.problem.severity);
    let kind = if is_one_of(&[codes::CUT_OFF]) {
        -1
    } else if is_one_of(&[codes::MEMBER_DOWN]) {
        0
    } else if is_one_of(&CAN_WAIT) {
        3
    } else if has_down_node && is_one_of(&CAUSED_BY_DOWN_NODE) {
        2
    } else {
        1
    };
    let age_ms = (row.problem.since_s * 1_000.0) as u64;
    (severity.unwrap_or(severities.len()), kind, Reverse(row.nodes.len()), Reverse(age_ms))
}

/// The first sentence of the page: the most urgent problem, or that all is well.
pub(super) fn headline(problems: &[ProblemRow], nodes: &[NodeRow], view: &View) -> Headline {
    let has_down_node = has_down_node(problems);
    let serious = problems.iter().filter(|row| row.problem.severity != Severity::Info.as_str());
    if let Some(ProblemRow { problem, .. }) = serious.min_by_key(|row| urgency(row, has_down_node))
    {
        let begins_with_node =
            |text: &str| nodes.iter().any(|node| text.split(' ').next() == Some(&*node.name));
        return Headline {
            level: problem.severity.clone(),
            text: match &problem.message {
                text if begins_with_node(text) => text.clone(),
                text => capitalized(text),
            },
            next_step: capitalized(&problem.hint),
        };
    }
    let live = || nodes.iter().filter(|node| node.is_live());
    if let Some(NodeRow { name, silence, http, .. }) = nodes.iter().find(|node| node.is_silent()) {
        return Headline {
            level: Severity::Info.as_str().to_owned(),
            text: format!("No problem is known, but {name} sends no figures: {silence}"),
            next_step: match http.as_str() {
                "" => format!("Look at the log of {name}"),
                http => format!("Look at /status on the HTTP port of {name}, {http}"),
            },
        };
    }
    let connections: u64 = nodes.iter().map(|node| node.connections).sum();
    let (nodes, connections) =
        (counted(live().count() as u64, "node"), counted(connections, "connection"));
    let only = view.namespace().map(|it| format!(" in the namespace {it}")).unwrap_or_default();
    Headline {
        level: "ok".to_owned(),
        text: format!("All well: {nodes}, {connections}{only}"),
        next_step: String::new(),
    }
}

fn capitalized(text: &str) -> String {
    let mut rest = text.chars();
    rest.next().map_or_else(String::new, |first| first.to_uppercase().chain(rest).collect())
}
