//! The handlers that this node calls: their part of the report, their gauges and their problems.

use metrics::gauge;
use serde::{Deserialize, Serialize};
use waxwing_runtime::metrics::names;
use waxwing_runtime::problem_codes as codes;
use waxwing_webhook::HandlerReport;

use super::assemble::ms;
use super::inputs::StatusInputs;
use super::problems::{DetectedProblem, problem};

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HandlersStatus {
    /// Handlers that this node has called.
    pub called: Vec<HandlerStatus>,
    /// Number of `leave` calls that have failed. The node repeats them.
    pub leaves_waiting: u64,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HandlerStatus {
    pub namespace: String,
    pub url: String,
    /// `up`, `failing` or `down`. If a handler is down, most calls to it fail at once.
    pub state: String,
    /// Calls without an answer.
    pub waiting: u64,
    pub answered_total: u64,
    pub failed_total: u64,
    /// Why the last request failed. Empty after an answer.
    pub failure: String,
    /// Like `failure`, but kept for 10 minutes after an answer.
    pub last_failure: String,
    /// How long ago the last failure was.
    pub last_failure_s: f64,
    /// What to do about the last failure.
    pub hint: String,
    /// Mean time until an answer, in the last minute.
    pub mean_ms: f64,
    /// Longest time until an answer, in the last minute.
    pub longest_ms: f64,
}

pub(super) fn assemble(inputs: &StatusInputs) -> HandlersStatus {
    let status = |handler: &HandlerReport| {
        let last = handler.failure.as_ref();
        HandlerStatus {
            namespace: handler.namespace.to_string(),
            url: handler.url.to_string(),
            state: state(handler).to_owned(),
            waiting: handler.waiting,
            answered_total: handler.answered,
            failed_total: handler.failed,
            failure: handler.failing().map(ToString::to_string).unwrap_or_default(),
            last_failure: last.map(|last| last.why.to_string()).unwrap_or_default(),
            last_failure_s: last.map_or(0.0, |last| last.age.as_secs_f64()),
            hint: last.map_or("", |last| last.why.advice()).to_owned(),
            mean_ms: ms(handler.mean),
            longest_ms: ms(handler.longest),
        }
    };
    HandlersStatus {
        called: inputs.handlers.handlers.iter().map(status).collect(),
        leaves_waiting: inputs.handlers.leaves_waiting,
    }
}

fn state(handler: &HandlerReport) -> &'static str {
    match handler.failing() {
        _ if handler.is_down => "down",
        Some(_) => "failing",
        None => "up",
    }
}

pub(super) fn set_gauges(status: &HandlersStatus) {
    let waiting: u64 = status.called.iter().map(|handler| handler.waiting).sum();
    gauge!(names::HANDLER_WAITING).set(waiting as f64);
    gauge!(names::HANDLER_LEAVES).set(status.leaves_waiting as f64);
}

pub(super) fn add_problems(inputs: &StatusInputs, all: &mut Vec<DetectedProblem>) {
    for handler in &inputs.handlers.handlers {
        let Some(why) = handler.failing() else { continue };
        let HandlerReport { namespace, url, .. } = handler;
        let name = format!("the handler {url} of the namespace {namespace}");
        let message = if handler.is_down {
            format!("{name} fails: {why}")
        } else {
            format!("the last call to {name} has failed: {why}")
        };
        let subject = format!("{namespace} {url}");
        let found = problem(codes::HANDLER_FAILING, &subject, message, why.advice());
        all.push(DetectedProblem { namespace: namespace.to_string(), ..found });
    }
}
