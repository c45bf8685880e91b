//! The handlers that this node calls, for channels and for live pages: their part of the report,
//! their gauges and their problems.

use metrics::gauge;
use serde::{Deserialize, Serialize};
use waxwing_live::LiveReport;
use waxwing_runtime::metrics::names;
use waxwing_runtime::problem_codes as codes;
use waxwing_webhook::{HandlerReport, RequestError};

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

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct HandlerStatus {
    pub namespace: String,
    pub url: String,
    /// Whether the row counts the calls of live pages. Those of channels have their own row.
    pub is_live: bool,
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

/// The parts of live pages.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LiveStatus {
    pub parts: u64,
    /// Parts of one group share their renders.
    pub groups: u64,
    /// The last HTML of the parts, which a node keeps to compute deltas.
    pub html_bytes: u64,
}

impl LiveStatus {
    pub(super) const fn of(report: &LiveReport) -> Self {
        Self { parts: report.parts, groups: report.groups, html_bytes: report.html_bytes }
    }
}

/// Each handler, and whether its calls are those of live pages.
fn called(inputs: &StatusInputs) -> impl Iterator<Item = (&HandlerReport, bool)> {
    let of_channels = inputs.handlers.handlers.iter().map(|handler| (handler, false));
    of_channels.chain(inputs.live.handlers.iter().map(|handler| (handler, true)))
}

fn advice(why: &RequestError, is_live: bool) -> &'static str {
    if is_live { waxwing_live::advice(why) } else { why.advice() }
}

impl HandlerStatus {
    pub(super) fn of(handler: &HandlerReport, is_live: bool) -> Self {
        let last = handler.failure.as_ref();
        Self {
            namespace: handler.namespace.to_string(),
            url: handler.url.to_string(),
            is_live,
            state: state(handler).to_owned(),
            waiting: handler.waiting,
            answered_total: handler.answered,
            failed_total: handler.failed,
            failure: handler.failing().map(ToString::to_string).unwrap_or_default(),
            last_failure: last.map(|last| last.why.to_string()).unwrap_or_default(),
            last_failure_s: last.map_or(0.0, |last| last.age.as_secs_f64()),
            hint: last.map_or("", |last| advice(&last.why, is_live)).to_owned(),
            mean_ms: ms(handler.mean),
            longest_ms: ms(handler.longest),
        }
    }
}

pub(super) fn assemble(inputs: &StatusInputs) -> HandlersStatus {
    HandlersStatus {
        called: called(inputs).map(|(it, is_live)| HandlerStatus::of(it, is_live)).collect(),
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

pub(super) fn set_gauges(status: &HandlersStatus, live: LiveStatus) {
    let waiting: u64 = status.called.iter().map(|handler| handler.waiting).sum();
    gauge!(names::HANDLER_WAITING).set(waiting as f64);
    gauge!(names::HANDLER_LEAVES).set(status.leaves_waiting as f64);
    gauge!(names::LIVE_PARTS).set(live.parts as f64);
    gauge!(names::LIVE_GROUPS).set(live.groups as f64);
    gauge!(names::LIVE_HTML_BYTES).set(live.html_bytes as f64);
}

pub(super) fn add_problems(inputs: &StatusInputs, all: &mut Vec<DetectedProblem>) {
    for (handler, is_live) in called(inputs) {
        let Some(why) = handler.failing() else { continue };
        let HandlerReport { namespace, url, .. } = handler;
        let (pages, kind) = if is_live { ("live pages in ", " live") } else { ("", "") };
        let name = format!("the handler {url} of {pages}the namespace {namespace}");
        let message = if handler.is_down {
            format!("{name} fails: {why}")
        } else {
            format!("the last call to {name} has failed: {why}")
        };
        let subject = format!("{namespace} {url}{kind}");
        let found = problem(codes::HANDLER_FAILING, &subject, message, advice(why, is_live));
        all.push(DetectedProblem { namespace: namespace.to_string(), ..found });
    }
}
