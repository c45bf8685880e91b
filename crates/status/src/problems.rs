//! Finds problems in the status inputs, and remembers when each problem started.
//!
//! Each hint is the first thing to do, for an operator who does not know the cluster. It begins
//! with a verb, and names the host or the command. Messages and hints call this node `this node`,
//! because the status page replaces these words by its name.

mod access;
mod certificates;
mod control;
mod history;
mod load;
mod members;
mod node;
mod place;
mod shared_state;

use std::collections::BTreeMap;
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_runtime::problem_codes::{self as codes, ProblemCode};

use super::document::ProblemStatus;
use super::inputs::StatusInputs;
use super::overview::summary::INTERNAL;

pub(super) use members::rank;

/// The hint of a problem that ends by itself.
const WAIT: &str = "wait; this takes a minute at most";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DetectedProblem {
    pub code: &'static ProblemCode,
    /// What the problem is about, such as the name of a peer or limit. Code and subject together
    /// identify a problem.
    pub subject: String,
    /// The only namespace that the problem is about. Empty for problems of nodes.
    pub namespace: String,
    pub message: String,
    pub hint: String,
    /// When the problem started, if the module that reported it knows.
    pub since: Option<Time>,
}

impl DetectedProblem {
    /// For a problem whose text can name any tenant. Only the view of all namespaces shows it.
    pub(super) fn only_for_admins(self) -> Self {
        Self { namespace: INTERNAL.to_string(), ..self }
    }
}

pub(super) fn problem(
    code: &'static ProblemCode,
    subject: &str,
    message: String,
    hint: impl Into<String>,
) -> DetectedProblem {
    let (subject, hint) = (subject.to_owned(), hint.into());
    DetectedProblem { code, subject, namespace: String::new(), message, hint, since: None }
}

/// These problems are reported after `SETTLED_WITHIN`. Each change needs a moment to reach all
/// nodes.
const SETTLING: [&ProblemCode; 4] =
    [codes::RULES_UNKNOWN, codes::HISTORY_NOT_COPIED, codes::MEMBER_LOST, codes::LOAD_UNEVEN];
const SETTLED_WITHIN: Duration = Duration::from_secs(10);

/// A limit is reported if at least this percentage is used.
const NEAR_PERCENT: u64 = 90;

pub(super) fn find(inputs: &StatusInputs) -> Vec<DetectedProblem> {
    let mut all = Vec::new();
    node::add(inputs, &mut all);
    certificates::add(inputs, &mut all);
    members::add(inputs, &mut all);
    load::add(inputs, &mut all);
    add_membership_problems(inputs, &mut all);
    control::add(inputs, &mut all);
    shared_state::add(inputs, &mut all);
    history::add(inputs, &mut all);
    super::handlers::add_problems(inputs, &mut all);
    super::database::add_problems(inputs, &mut all);
    super::redis::add_problems(inputs, &mut all);
    access::add(inputs, &mut all);
    all
}

/// Adds the problems that the membership module reported, except those already in `all`.
fn add_membership_problems(inputs: &StatusInputs, all: &mut Vec<DetectedProblem>) {
    for problem in &inputs.membership_problems {
        if all.iter().any(|found| found.code == problem.code && found.subject.is_empty()) {
            continue;
        }
        all.push(DetectedProblem {
            code: problem.code,
            subject: problem.message.clone(),
            namespace: String::new(),
            message: problem.message.clone(),
            hint: problem.hint.clone(),
            since: Some(problem.since),
        });
    }
}

/// Remembers when each current problem was first seen.
#[derive(Debug, Default)]
pub(super) struct ProblemLog {
    first_seen: BTreeMap<(&'static str, String), Time>,
}

impl ProblemLog {
    /// Replaces the remembered problems by `found`. Returns them sorted by severity, then by age.
    pub(super) fn observe(&mut self, found: Vec<DetectedProblem>, now: Time) -> Vec<ProblemStatus> {
        let mut before = std::mem::take(&mut self.first_seen);
        let mut rows: Vec<_> = found
            .into_iter()
            .map(|found| {
                let key = (found.code.name, found.subject.clone());
                let seen = before.remove(&key).or(found.since).unwrap_or(now);
                let since = found.since.unwrap_or(seen);
                self.first_seen.insert(key, since);
                (since, found)
            })
            .collect();
        rows.retain(|(since, found)| {
            !SETTLING.contains(&found.code) || now.since(*since) >= SETTLED_WITHIN
        });
        rows.sort_by_key(|(since, found)| (found.code.severity, *since));
        rows.into_iter()
            .map(|(since, found)| ProblemStatus {
                since_s: now.since(since).as_secs_f64(),
                severity: found.code.severity.as_str().to_owned(),
                code: found.code.name.to_owned(),
                subject: found.subject,
                namespace: found.namespace,
                message: found.message,
                hint: found.hint,
            })
            .collect()
    }
}
