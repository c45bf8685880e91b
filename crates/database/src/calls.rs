//! The calls for jobs, and what their answers mean. `waxwing._answer` reads the members of an
//! answer, so that handlers and workers that pull have the same rules.

use std::time::Duration;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;
use tokio_postgres::Row;
use waxwing_handlers::split_answers;
use waxwing_webhook::{Call, RequestError};

/// A job that this node has started.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Ticket {
    pub(crate) job: i64,
    pub(crate) text: String,
}

/// A row of the table above `waxwing._store`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Outcome {
    Done,
    Answer(String),
    Error(String),
    Unsent(String),
    Down(String),
    Running,
}

impl Outcome {
    pub(crate) fn columns(&self) -> (&'static str, Option<&str>) {
        match self {
            Self::Done => ("done", None),
            Self::Answer(answer) => ("answer", Some(answer)),
            Self::Error(reason) => ("error", Some(reason)),
            Self::Unsent(reason) => ("unsent", Some(reason)),
            Self::Down(reason) => ("down", Some(reason)),
            Self::Running => ("running", None),
        }
    }

    /// The label in metrics.
    pub(crate) fn label(&self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Answer(answer) => match serde_json::from_str::<Head<'_>>(answer) {
                Ok(Head { status: "done", .. }) => "done",
                Ok(Head { status: "failed", .. }) => "failed",
                Ok(Head { status: "later", .. }) => "later",
                _ => "error",
            },
            Self::Error(_) => "error",
            Self::Unsent(_) | Self::Down(_) | Self::Running => "handler_down",
        }
    }
}

#[derive(Deserialize)]
struct Head<'a> {
    status: &'a str,
    #[serde(borrow)]
    effects: Option<&'a RawValue>,
}

/// Reads a row of `waxwing._round` that is a job.
pub(crate) fn call_of(row: &Row, now_ms: u64) -> (Ticket, Call) {
    let (job, attempt, payload): (i64, i32, &str) = (row.get(2), row.get(6), row.get(7));
    let [namespace, queue, kind, group] = [0, 1, 4, 5].map(|at| Value::String(row.get(at)));
    let body = format!(
        r#"{{"id":"job_{job}","type":"job","time":{now_ms},"namespace":{namespace},"queue":{queue},"kind":{kind},"group":{group},"attempt":{attempt},"payload":{payload}}}"#
    );
    let call =
        Call { id: format!("job_{job}").into(), kind: "job", body: body.into(), needs_body: true };
    (Ticket { job, text: row.get(3) }, call)
}

/// The time limit and the length of lists of the job's queue.
pub(crate) fn settings_of(row: &Row) -> (Duration, Option<usize>) {
    let timeout = Duration::try_from_secs_f64(row.get(8)).unwrap_or_default();
    (timeout, row.get::<_, Option<i32>>(9).and_then(|calls| calls.try_into().ok()))
}

/// Why the handler is down, if the error shows that. A timeout concerns only its jobs.
pub(crate) fn outage(error: &RequestError) -> Option<String> {
    (error.is_down() && !matches!(error, RequestError::TimedOut(_))).then(|| describe(error))
}

fn describe(error: &RequestError) -> String {
    let advice = match error {
        RequestError::TimedOut(_) => "raise the timeout of the queue, or let workers pull its jobs",
        RequestError::Invalid(_) => r#"check the address, and answer {"status": "done"}"#,
        other => other.advice(),
    };
    // PostgreSQL would refuse all results for one zero byte.
    format!("{error}; {advice}").replace('\0', "")
}

/// One outcome for each call of a request. `was_down` refers to the time before the request.
pub(crate) fn outcomes(
    answer: &Result<Bytes, RequestError>,
    calls: usize,
    is_list: bool,
    was_down: bool,
) -> Vec<Outcome> {
    let read = |answer: &RawValue| match serde_json::from_str(answer.get()) {
        Ok(Head { status: "done", effects })
            if answer.get().starts_with('{') && effects.is_none_or(|it| it.get() == "[]") =>
        {
            Outcome::Done
        }
        _ => Outcome::Answer(answer.get().to_owned()),
    };
    let body = answer.as_ref().map_err(Clone::clone);
    let failure = match body
        .and_then(|body| split_answers(body, calls, is_list).map_err(RequestError::Invalid))
    {
        Ok(answers) => return answers.into_iter().map(read).collect(),
        Err(error @ RequestError::Unreachable(_)) => Outcome::Unsent(describe(&error)),
        Err(error) => match outage(&error) {
            Some(reason) if was_down => Outcome::Down(reason),
            _ => Outcome::Error(describe(&error)),
        },
    };
    vec![failure; calls]
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use waxwing_webhook::RequestError;

    use super::outcomes;

    #[test]
    fn only_requests_to_working_handlers_count_as_attempts() {
        let body = |text: &'static str| Ok(text.into());
        for (answer, was_down, expected) in [
            (body(r#"{"status": "done", "effects": []}"#), false, "done"),
            (body(r#"{"status": "done", "effects": [1]}"#), false, "answer"),
            (body(r#"["done", null]"#), false, "answer"),
            (body(""), false, "answer"),
            (body("<html>"), true, "error"),
            (Err(RequestError::Unreachable(String::new())), false, "unsent"),
            (Err(RequestError::Status(503)), false, "error"),
            (Err(RequestError::Status(503)), true, "down"),
            (Err(RequestError::Status(500)), true, "error"),
            (Err(RequestError::TimedOut(Duration::ZERO)), true, "error"),
        ] {
            assert_eq!(
                outcomes(&answer, 1, false, was_down)[0].columns().0,
                expected,
                "{answer:?}"
            );
        }
    }
}
