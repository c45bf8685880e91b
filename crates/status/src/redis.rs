//! The Redis commands that the node has refused because it has only pub/sub.
//!
//! Invariant: the names come from the front's tables, so clients can't make the list grow further.

use std::collections::BTreeMap;
use std::time::Duration;

use waxwing_base::types::{Namespace, Time};
use waxwing_runtime::{log, problem_codes};

use super::StatusHandle;
use super::inputs::StatusInputs;
use super::problems::{DetectedProblem, problem};

/// The status names a command for this long after its last refusal.
const REPORTED_FOR: Duration = Duration::from_secs(300);

pub(super) type RefusedCommands = BTreeMap<&'static str, LastRefusal>;

#[derive(Debug, Clone)]
pub(super) struct LastRefusal {
    pub(super) at: Time,
    pub(super) namespace: Namespace,
    pub(super) advice: &'static str,
}

impl StatusHandle {
    /// Records a refused command, and logs it unless the status names it already.
    pub fn note_unsupported_redis(
        &self,
        command: &'static str,
        namespace: &Namespace,
        advice: &'static str,
    ) {
        let at = self.shared.deps.clock.now();
        let refusal = LastRefusal { at, namespace: namespace.clone(), advice };
        let before = self.shared.refused_commands.lock().insert(command, refusal);
        if before.is_none_or(|before| before.at + REPORTED_FOR <= at) {
            log::warn!(%command, %namespace, %advice, "refused a Redis command that is not pub/sub");
        }
    }
}

pub(super) fn add_problems(inputs: &StatusInputs, all: &mut Vec<DetectedProblem>) {
    let mut by_namespace = BTreeMap::<_, Vec<_>>::new();
    for (name, refusal) in &inputs.refused_commands {
        if inputs.now < refusal.at + REPORTED_FOR {
            by_namespace.entry(refusal.namespace.as_str()).or_default().push((name, refusal));
        }
    }
    for (namespace, refused) in by_namespace {
        let names: Vec<_> = refused.iter().map(|(name, _)| name.to_ascii_uppercase()).collect();
        let message = format!(
            "this node has refused Redis commands that are not pub/sub, last in namespace {namespace}: {}",
            names.join(", ")
        );
        let last = refused.iter().map(|(_, refusal)| refusal).max_by_key(|refusal| refusal.at);
        let advice = last.map_or("", |last| last.advice);
        let found = problem(problem_codes::REDIS_UNSUPPORTED, namespace, message, advice);
        all.push(DetectedProblem { namespace: namespace.to_owned(), ..found });
    }
}
