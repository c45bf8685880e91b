//! The calls for jobs, and what answers and failures mean. `waxwing._answer` reads the members
//! of a job's answer, so that handlers and workers that pull have the same rules.

use std::borrow::Cow;
use std::error::Error;
use std::time::Duration;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;
use tokio_postgres::Row;
use tokio_postgres::types::{FromSql, Type};
use waxwing_base::traceparent;
use waxwing_handlers::split_answers;
use waxwing_webhook::{Call, RequestError, random_id};

use crate::runs::Answers;

/// A request that fails after this time has probably met a time limit of the web server.
const LONG_REQUEST: Duration = Duration::from_secs(10);

/// A job that this node has started.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Ticket {
    pub(crate) job: i64,
    pub(crate) text: String,
    /// This field and the next are columns of `waxwing.suspects`.
    pub(crate) runs_alone: bool,
    pub(crate) needs_probe: bool,
}

impl Ticket {
    pub(crate) fn of(row: &Row) -> Self {
        let (runs_alone, needs_probe) = (row.get("runs_alone"), row.get("needs_probe"));
        Self { job: row.get("id"), text: row.get("ticket"), runs_alone, needs_probe }
    }
}

/// A row of the table above `waxwing._store`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// Perhaps with a result.
    Done(Option<String>),
    Answer(String),
    Run(Answers),
    Again,
    Unseen,
    Error(String),
    Oversize(String),
    Crashed(String),
    Unsent(String),
    Down(String),
    Unclear(String),
    Running,
}

impl Outcome {
    /// The outcome for an answer with the status `done` and without effects.
    pub(crate) fn done(answer: &str, result: Option<&RawValue>) -> Self {
        // Results share one statement, which must not fail. A long one may be nested too deeply for
        // PostgreSQL, and one with these escapes needs `waxwing._readable`.
        let is_plain = |json: &str| {
            json.len() <= 4 << 10 && ![r"\u0000", r"\ud", r"\uD"].iter().any(|it| json.contains(it))
        };
        match result.map(RawValue::get) {
            Some(json) if !is_plain(json) => Self::Answer(answer.to_owned()),
            result => Self::Done(result.map(str::to_owned)),
        }
    }

    pub(crate) fn of_job(answer: &RawValue) -> Self {
        match serde_json::from_str(answer.get()) {
            Ok(Head { status: "done", effects, result })
                if answer.get().starts_with('{') && effects.is_none_or(|it| it.get() == "[]") =>
            {
                Self::done(answer.get(), result)
            }
            _ => Self::Answer(answer.get().to_owned()),
        }
    }

    /// The id and the columns of the job, or of each event of a run.
    pub(crate) fn rows(&self, job: i64) -> Vec<(i64, &'static str, Option<Cow<'_, str>>)> {
        if let Self::Run(answers) = self {
            return answers.rows().map(|(job, name, it)| (job, name, Some(it.into()))).collect();
        }
        let (name, detail) = self.columns();
        vec![(job, name, detail.map(Cow::from))]
    }

    pub(crate) fn columns(&self) -> (&'static str, Option<&str>) {
        match self {
            Self::Done(result) => ("done", result.as_deref()),
            Self::Answer(answer) => ("answer", Some(answer)),
            Self::Run(_) => ("event", None),
            Self::Again => ("again", None),
            Self::Unseen => ("unseen", None),
            Self::Error(reason) => ("error", Some(reason)),
            Self::Oversize(reason) => ("oversize", Some(reason)),
            Self::Unsent(reason) => ("unsent", Some(reason)),
            Self::Down(reason) => ("down", Some(reason)),
            Self::Crashed(reason) => ("crashed", Some(reason)),
            Self::Unclear(reason) => ("unclear", Some(reason)),
            Self::Running => ("running", None),
        }
    }

    /// The label in metrics.
    pub(crate) fn label(&self) -> &'static str {
        match self {
            Self::Done(_) | Self::Run(_) => "done",
            Self::Answer(answer) => match serde_json::from_str::<Head<'_>>(answer) {
                Ok(Head { status: "done", .. }) => "done",
                Ok(Head { status: "failed", .. }) => "failed",
                Ok(Head { status: "later", .. }) => "later",
                _ => "error",
            },
            Self::Error(_) | Self::Oversize(_) | Self::Crashed(_) | Self::Again => "error",
            Self::Unsent(_) | Self::Down(_) | Self::Unclear(_) | Self::Unseen | Self::Running => {
                "handler_down"
            }
        }
    }
}

#[derive(Deserialize)]
struct Head<'a> {
    status: &'a str,
    #[serde(borrow)]
    effects: Option<&'a RawValue>,
    #[serde(borrow)]
    result: Option<&'a RawValue>,
}

/// The text of a `json` column. With a cast to `text`, each function of a round would copy it.
pub(crate) struct Json<'a>(pub(crate) &'a str);

impl<'a> FromSql<'a> for Json<'a> {
    fn from_sql(_: &Type, raw: &'a [u8]) -> Result<Self, Box<dyn Error + Sync + Send>> {
        Ok(Self(str::from_utf8(raw)?))
    }

    fn accepts(column: &Type) -> bool {
        *column == Type::JSON
    }
}

/// Reads a row of `waxwing._run_round` that is a job.
pub(crate) fn call_of(row: &Row, now_ms: u64) -> Call {
    let (job, attempt, Json(payload)): (i64, i32, _) =
        (row.get("id"), row.get("attempt"), row.get("payload"));
    let [namespace, queue, kind, group] =
        ["namespace", "queue", "kind", "grp"].map(|name| Value::String(row.get(name)));
    let (timeout, concurrency): (f64, i32) = (row.get("timeout"), row.get("concurrency"));
    // As `waxwing._uid`.
    let uid = format!("{job}-{:x}", row.get::<_, i64>("time_ms"));
    let body = format!(
        r#"{{"id":"job_{job}","type":"job","time":{now_ms},"namespace":{namespace},"queue":{queue},"kind":{kind},"group":{group},"attempt":{attempt},"timeout":{timeout},"concurrency":{concurrency},"uid":"{uid}","payload":{payload}}}"#
    );
    let trace: Option<Json<'_>> = row.get("state");
    let body = traceparent::with_member(body, trace.map(|json| json.0.trim_matches('"')));
    let id = format!("job_{job}").into();
    Call {
        id,
        kind: "job",
        body: body.into(),
        needs_body: true,
        goes_alone: false,
        may_repeat: true,
    }
}

/// The time limit and the length of lists of the job's queue.
pub(crate) fn settings_of(row: &Row) -> (Duration, Option<usize>) {
    let timeout = Duration::try_from_secs_f64(row.get("timeout")).unwrap_or_default();
    (timeout, row.get::<_, Option<i32>>("calls").and_then(|calls| calls.try_into().ok()))
}

/// A call without work. It has the members that handlers read in all calls. `others` are further
/// ones, each with a comma before it.
pub(crate) fn probe_with(namespace: &str, time_ms: u64, others: &str) -> Call {
    let (id, namespace) = (random_id("probe"), Value::from(namespace));
    let body = format!(
        r#"{{"id":"{id}","type":"probe","time":{time_ms},"namespace":{namespace},"topic":"","client":"","payload":{{}}{others}}}"#
    );
    Call {
        id,
        kind: "probe",
        body: body.into(),
        needs_body: false,
        goes_alone: false,
        may_repeat: true,
    }
}

const fn status_of(error: &RequestError) -> Option<u16> {
    match error {
        RequestError::Status(status) | RequestError::RetryAfter { status, .. } => Some(*status),
        _ => None,
    }
}

/// What has happened to the handler during a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Diagnosis {
    Working,
    Crashed,
    Down,
    /// It was down before, or the request has crashed its only process.
    Unclear,
}

/// A proxy fails in the same way for an outage and for a call that crashes its worker, so only
/// probes can tell them apart. `was_up` is the result of a probe before the request.
pub(crate) async fn diagnose<F: Future<Output = Result<Bytes, RequestError>>>(
    error: &RequestError,
    was_up: Option<bool>,
    probe: impl Fn() -> F,
) -> Diagnosis {
    let is_broken = |error: &RequestError| matches!(error, RequestError::Broken(_));
    let is_down = match error {
        RequestError::Unreachable(_) => return Diagnosis::Down,
        _ if !is_broken(error) && !matches!(status_of(error), Some(502 | 503)) => {
            return Diagnosis::Working;
        }
        _ if was_up == Some(false) => return Diagnosis::Down,
        // A proxy for TCP closes each connection. A dying process may accept one more.
        RequestError::Broken(_) => {
            probe().await.is_err_and(|it| is_broken(&it))
                && probe().await.is_err_and(|it| is_broken(&it))
        }
        _ => probe().await.is_err_and(|it| it.is_down() && !is_broken(&it)),
    };
    match (is_down, was_up) {
        (true, None) => Diagnosis::Unclear,
        // Applications answer with this status themselves.
        (false, _) if status_of(error) == Some(503) => Diagnosis::Working,
        _ => Diagnosis::Crashed,
    }
}

/// Like `describe`, for a request that has reached the handler and lasted for `time`.
fn describe_attempt(error: &RequestError, is_job: bool, time: Duration) -> String {
    let may_be_killed =
        matches!(error, RequestError::Broken(_) | RequestError::Status(500 | 502..=504));
    let text = describe(error, is_job);
    if !may_be_killed || time < LONG_REQUEST {
        return text;
    }
    format!(
        "{text}; after {} s, the web server may have ended the request, as gunicorn does at its \
         --timeout; let a worker run long jobs",
        time.as_secs()
    )
}

pub(crate) fn describe(error: &RequestError, is_job: bool) -> String {
    let advice = match error {
        _ if !is_job => error.advice(),
        RequestError::TimedOut(_) => "raise the timeout of the queue, or let workers pull its jobs",
        RequestError::Invalid(_) => r#"check the address, and answer {"status": "done"}"#,
        other => other.advice(),
    };
    storable(&format!("{error}; {advice}"))
}

/// PostgreSQL would refuse all results for one zero byte.
pub(crate) fn storable(text: &str) -> String {
    text.replace('\0', "\u{fffd}")
}

/// How a request has ended.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) body: Result<Bytes, RequestError>,
    pub(crate) diagnosis: Diagnosis,
    pub(crate) time: Duration,
}

impl Response {
    /// Why the queue should slow down. A 504 may be an outage, which then costs fewer attempts.
    pub(crate) fn outage(&self) -> Option<String> {
        let error = self.body.as_ref().err()?;
        let is_down = matches!(self.diagnosis, Diagnosis::Down | Diagnosis::Unclear);
        (is_down || status_of(error) == Some(504)).then(|| describe(error, false))
    }

    /// One answer for each call, or the outcome of all.
    pub(crate) fn answers(
        &self,
        calls: usize,
        is_list: bool,
        is_job: bool,
    ) -> Result<Vec<&RawValue>, Outcome> {
        let split = |body| split_answers(body, calls, is_list).map_err(RequestError::Invalid);
        let answers = self.body.as_deref().map_err(Clone::clone).and_then(split);
        answers.map_err(|error| match (&error, self.diagnosis) {
            (RequestError::Unreachable(_), _) => Outcome::Unsent(describe(&error, is_job)),
            (RequestError::TooLong, _) if calls == 1 => Outcome::Oversize(describe(&error, is_job)),
            (_, Diagnosis::Working) => Outcome::Error(describe_attempt(&error, is_job, self.time)),
            (_, Diagnosis::Crashed) => {
                Outcome::Crashed(describe_attempt(&error, is_job, self.time))
            }
            (_, Diagnosis::Down) => Outcome::Down(describe(&error, is_job)),
            (_, Diagnosis::Unclear) => Outcome::Unclear(describe(&error, is_job)),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::FutureExt as _;
    use waxwing_webhook::RequestError;

    use super::{Diagnosis, Outcome, Response, describe_attempt, diagnose};

    #[test]
    fn late_server_error_names_the_time_limit() {
        for (status, seconds, expected) in [(500, 30, true), (500, 1, false), (404, 30, false)] {
            let time = Duration::from_secs(seconds);
            let text = describe_attempt(&RequestError::Status(status), true, time);
            assert_eq!(text.contains("--timeout"), expected, "{text}");
        }
    }

    #[test]
    fn only_requests_to_working_handlers_count_as_attempts() {
        let body = |text: &'static str| Ok(text.into());
        let status = |status| Err(RequestError::Status(status));
        let broken = || Err(RequestError::Broken(String::new()));
        let unreachable = || Err(RequestError::Unreachable(String::new()));
        let timed_out = || Err(RequestError::TimedOut(Duration::ZERO));
        let paused = || Err(RequestError::RetryAfter { status: 503, pause: Duration::ZERO });
        for (answer, probed, expected) in [
            (body(r#"{"status": "done", "effects": []}"#), None, "done"),
            (body(r#"{"status": "done", "effects": [1]}"#), None, "answer"),
            (body(r#"["done", null]"#), None, "answer"),
            (body(""), None, "answer"),
            (body("<html>"), None, "error"),
            (unreachable(), None, "unsent"),
            (status(502), Some(status(503)), "unclear"),
            (status(502), Some(timed_out()), "unclear"),
            (paused(), Some(paused()), "unclear"),
            (broken(), Some(broken()), "unclear"),
            (broken(), Some(unreachable()), "crashed"),
            (status(502), Some(body("")), "crashed"),
            (status(502), Some(broken()), "crashed"),
            (status(503), Some(status(500)), "error"),
            (status(504), None, "error"),
            (status(500), None, "error"),
            (timed_out(), None, "error"),
            (Err(RequestError::TooLong), None, "oversize"),
        ] {
            let probe = || async { probed.clone().expect("this answer needs no probe") };
            let outcome = |was_up| {
                let diagnosis = answer.as_ref().err().map_or(Diagnosis::Working, |error| {
                    diagnose(error, was_up, probe).now_or_never().unwrap()
                });
                let response = Response { body: answer.clone(), diagnosis, time: Duration::ZERO };
                let answers = response.answers(1, false, true);
                answers.map_or_else(|failure| failure, |it| Outcome::of_job(it[0])).columns().0
            };
            assert_eq!(outcome(None), expected, "{answer:?}, {probed:?}");
            if expected == "unclear" {
                assert_eq!([outcome(Some(true)), outcome(Some(false))], ["crashed", "down"]);
            }
        }
    }
}
