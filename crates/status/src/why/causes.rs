//! Finds out why a client gets no messages.
//!
//! Each cause has a rule, which is a function of the facts. `evidence` has what several rules use.
//!
//! Invariants:
//!
//! - The result depends only on the facts.
//! - A cause that explains everything comes before one that explains a part. What is certain comes
//!   before what is likely.
//! - A refusal counts only if nothing newer contradicts it. Otherwise, it has the level `info`.
//! - A sentence names the client, the topic and the node. The next step is something that an
//!   operator can do at once.

mod cluster;
mod credentials;
mod evidence;
mod joins;
mod live;
mod presence;
mod topics;

use serde::{Deserialize, Serialize};

use super::facts::Facts;

/// A cause in words.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Cause {
    /// A stable name for programs, from `CODES`.
    pub code: String,
    /// `ok`, `info`, `warning` or `error`.
    pub level: String,
    /// One sentence.
    pub text: String,
    /// What to do first. Empty if there is nothing to do.
    pub next_step: String,
}

/// All codes, the strongest cause first.
pub(super) const CODES: [&str; 25] = [
    "node_down",
    "link_down",
    "clock",
    "expired",
    "credential",
    "namespace",
    "live_part",
    "right",
    "topic_off",
    "topic_blocked",
    "handler_down",
    "handler_refused",
    "limit",
    "other_topic",
    "not_joined",
    "slow",
    "draining",
    "disconnected",
    "not_connected",
    "live_event",
    "no_subscribers",
    "no_messages",
    "all_well",
    "presence",
    "partial",
];

/// In the order of `CODES`. The last rule is about other clients, so it explains less.
const RULES: [fn(&Facts) -> Option<Cause>; 24] = [
    cluster::node_down,
    cluster::link_down,
    credentials::clock,
    credentials::expired,
    credentials::credential,
    credentials::namespace,
    live::part,
    live::backend,
    joins::right,
    joins::topic_off,
    topics::blocked,
    topics::outage,
    joins::handler_down,
    joins::handler_refused,
    joins::limit,
    presence::other_topic,
    presence::not_joined,
    presence::slow,
    cluster::draining,
    presence::disconnected,
    presence::not_connected,
    live::event,
    topics::no_subscribers,
    topics::refused_publishes,
];

const INFO: &str = "info";

impl Cause {
    fn new(code: &str, level: &str, text: String, next_step: impl Into<String>) -> Self {
        debug_assert!(CODES.contains(&code), "{code} is not in the list");
        let (code, level) = (code.to_owned(), level.to_owned());
        Self { code, level, text, next_step: next_step.into() }
    }

    fn error(code: &str, text: String, next_step: impl Into<String>) -> Self {
        Self::new(code, "error", text, next_step)
    }

    fn warning(code: &str, text: String, next_step: impl Into<String>) -> Self {
        Self::new(code, "warning", text, next_step)
    }

    fn info(code: &str, text: String) -> Self {
        Self::new(code, INFO, text, "")
    }

    fn ok(code: &str, text: String, next_step: impl Into<String>) -> Self {
        Self::new(code, "ok", text, next_step)
    }
}

/// All causes that the facts show, the best explanation first. There is always one.
pub(super) fn find(facts: &Facts) -> Vec<Cause> {
    if let Some(cause) = credentials::tenants(facts).or_else(|| presence::tracked_by_other(facts)) {
        return vec![cause];
    }
    let mut causes: Vec<Cause> = RULES.iter().filter_map(|rule| rule(facts)).collect();
    if causes.iter().all(|cause| cause.level == INFO) {
        causes.push(live::channel(facts).unwrap_or_else(|| topics::outcome(facts)));
    }
    causes.extend(joins::earlier(facts));
    causes.extend(presence::partial(facts));
    causes.sort_by_key(|cause| cause.level == INFO);
    causes
}
