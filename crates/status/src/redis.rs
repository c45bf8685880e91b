//! The Redis commands that the node has refused because it has only pub/sub.
//!
//! Invariant: the list has at most `REFUSALS_MAX` entries, whatever clients send.

use std::collections::BTreeMap;
use std::time::Duration;

use waxwing_base::types::{Namespace, Time};
use waxwing_runtime::{log, problem_codes};

use super::StatusHandle;
use super::inputs::StatusInputs;
use super::problems::{DetectedProblem, problem};

/// The status names a command for this long after its last refusal.
const REPORTED_FOR: Duration = Duration::from_secs(300);
const REFUSALS_MAX: usize = 1_000;

pub(super) type RefusedCommands = BTreeMap<(Namespace, &'static str), LastRefusal>;

#[derive(Debug, Clone)]
pub(super) struct LastRefusal {
    pub(super) at: Time,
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
        let (key, mut refused) =
            ((namespace.clone(), command), self.shared.refused_commands.lock());
        if refused.len() >= REFUSALS_MAX && !refused.contains_key(&key) {
            refused.retain(|_, refusal| at < refusal.at + REPORTED_FOR);
            if refused.len() >= REFUSALS_MAX {
                return;
            }
        }
        let before = refused.insert(key, LastRefusal { at, advice });
        drop(refused);
        if before.is_none_or(|before| before.at + REPORTED_FOR <= at) {
            log::warn!(%command, %namespace, %advice, "refused a Redis command that is not pub/sub");
        }
    }
}

pub(super) fn add_problems(inputs: &StatusInputs, all: &mut Vec<DetectedProblem>) {
    let mut by_namespace = BTreeMap::<_, Vec<_>>::new();
    for ((namespace, name), refusal) in &inputs.refused_commands {
        if inputs.now < refusal.at + REPORTED_FOR {
            by_namespace.entry(namespace.as_str()).or_default().push((name, refusal));
        }
    }
    for (namespace, refused) in by_namespace {
        let names: Vec<_> = refused.iter().map(|(name, _)| name.to_ascii_uppercase()).collect();
        let message = format!(
            "this node has refused Redis commands that are not pub/sub, in namespace {namespace}: {}",
            names.join(", ")
        );
        let last = refused.iter().map(|(_, refusal)| refusal).max_by_key(|refusal| refusal.at);
        let advice = last.map_or("", |last| last.advice);
        let found = problem(problem_codes::REDIS_UNSUPPORTED, namespace, message, advice);
        all.push(DetectedProblem { namespace: namespace.to_owned(), ..found });
    }
}
