//! Runs: the events of one topic that share a commit. `sql/runs.sql` stores them.
//!
//! The handler receives each event with the state of the previous answer, in one call for each
//! event or in one *joint* call for all. Only the first event has a ticket. The others are *followers*.
//!
//! Invariants:
//!
//! - A result has answers in their order, and the state after its last answer.
//! - A follower that fails, or whose call is still open, takes the ticket over from that result.
//! - A joint call that fails uses no attempt. Its events continue as single calls.

use std::collections::VecDeque;
use std::fmt::Write as _;

use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::value::RawValue;
use waxwing_base::traceparent;
use waxwing_handlers::Answer;
use waxwing_pubsub::web::is_reserved;
use waxwing_webhook::{Call, RequestError};

use crate::calls::{Outcome, Ticket, describe, probe_with, storable};

/// As in `waxwing._end_events`.
const STATE_BYTES_MAX: usize = 256 << 10;
const NO_STATE: &str = "null";
const RESERVED: &str = "the page's event has a reserved name; publish it under another one";

#[derive(Debug)]
pub(crate) struct Event {
    pub(crate) job: i64,
    pub(crate) attempt: i32,
    /// A JSON object with the other members of its call.
    pub(crate) payload: String,
    pub(crate) is_of_page: bool,
    /// A page has given its event a reserved name. Many handlers publish under the name that they
    /// have received.
    pub(crate) has_reserved_name: bool,
}

/// What an answer does to the state.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Change {
    None,
    /// The new JSON. `null` deletes the state.
    To(String),
    /// A joint call omits a state that one of its later answers replaces.
    Omitted,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct EventAnswer {
    job: i64,
    /// The versions before and after the event.
    versions: (i64, i64),
    change: Change,
    /// The members `status`, `response` and `effects`, as JSON without braces.
    members: String,
}

/// The answers that one commit stores.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Answers {
    answers: Vec<EventAnswer>,
    /// The follower that takes the ticket over.
    pub(crate) next: Option<i64>,
}

/// What a call has shown of the handler.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Finding {
    Nothing,
    TakesRuns,
    TakesNoRuns,
    /// A joint call has failed. Single calls up to the event with this id show which event is at fault.
    JointCallFailed(i64),
}

#[derive(Debug)]
pub(crate) struct Run {
    /// The ticket of the first answer, or else of the first event.
    pub(crate) ticket: Ticket,
    pub(crate) topic: String,
    /// The database's time at the start.
    pub(crate) time_ms: i64,
    state: String,
    version: i64,
    /// The events without an answer.
    pub(crate) events: VecDeque<Event>,
    answers: Vec<EventAnswer>,
    /// The number of events with an answer or a failure.
    pub(crate) handled: usize,
    /// The handler may have run events whose answers are lost.
    has_lost_answers: bool,
    /// The followers of pages that the run has left out.
    skipped: Vec<i64>,
}

#[derive(Deserialize)]
struct Members<'a> {
    #[serde(borrow, default, deserialize_with = "with_null")]
    state: Option<&'a RawValue>,
    #[serde(borrow)]
    status: Option<&'a RawValue>,
    #[serde(borrow)]
    response: Option<&'a RawValue>,
    #[serde(borrow)]
    effects: Option<&'a RawValue>,
    #[serde(borrow)]
    changed: Option<&'a RawValue>,
    #[serde(borrow)]
    runs: Option<&'a RawValue>,
}

fn with_null<'de, D: Deserializer<'de>>(from: D) -> Result<Option<&'de RawValue>, D::Error> {
    <&RawValue>::deserialize(from).map(Some)
}

fn is_true(member: Option<&RawValue>) -> bool {
    member.is_some_and(|it| it.get() == "true")
}

impl Event {
    /// Returns the traceparent, and the other members with the closing brace.
    fn members(&self) -> (Option<&str>, &str) {
        let (trace, others) = traceparent::split_member(&self.payload).unzip();
        (trace, others.or_else(|| self.payload.strip_prefix('{')).unwrap_or(&self.payload))
    }

    fn read<'a>(&self, answer: &'a RawValue) -> Result<Members<'a>, Outcome> {
        #[derive(Deserialize)]
        struct Failure {
            status: String,
            error: String,
        }
        let checked = Answer::read_for_state(answer).and_then(|read| {
            let members = serde_json::from_str(answer.get());
            Ok((read, members.map_err(|_| "has a member twice")?))
        });
        match checked {
            Ok((read, _))
                if self.has_reserved_name
                    && read.messages.iter().any(|it| is_reserved(&it.event)) =>
            {
                Err(Outcome::Error(RESERVED.to_owned()))
            }
            Ok((_, members)) => Ok(members),
            Err(what) => Err(Outcome::Error(match serde_json::from_str(answer.get()) {
                Ok(Failure { status, error }) if status == "failed" => storable(&error),
                _ => describe(&RequestError::Invalid(what), false),
            })),
        }
    }
}

impl EventAnswer {
    fn new(job: i64, before: i64, members: &Members<'_>, is_joint: bool) -> Self {
        let (change, after) = match members.state.map(RawValue::get) {
            Some(NO_STATE) => (Change::To(NO_STATE.to_owned()), 0),
            Some(state) => (Change::To(state.to_owned()), before + 1),
            None if is_joint && is_true(members.changed) => (Change::Omitted, before + 1),
            None => (Change::None, before),
        };
        let [status, response, effects] = [members.status, members.response, members.effects]
            .map(|member| member.map_or("null", RawValue::get));
        let members = format!(r#""status":{status},"response":{response},"effects":{effects}"#);
        Self { job, versions: (before, after), change, members }
    }

    fn is_oversize(&self) -> bool {
        matches!(&self.change, Change::To(state) if state.len() > STATE_BYTES_MAX)
    }
}

/// The number of answers after which the state is known.
fn known_len(answers: &[EventAnswer]) -> usize {
    let last_state = answers.iter().rposition(|it| matches!(it.change, Change::To(_)));
    let mut later = last_state.map_or(0, |at| at + 1)..answers.len();
    later.find(|at| answers[*at].change == Change::Omitted).unwrap_or(answers.len())
}

impl Run {
    pub(crate) fn new(
        ticket: Ticket,
        topic: String,
        time_ms: i64,
        (state, version): (String, i64),
        events: VecDeque<Event>,
    ) -> Self {
        let answers = Vec::new();
        Self {
            ticket,
            topic,
            time_ms,
            state,
            version,
            events,
            answers,
            handled: 0,
            has_lost_answers: false,
            skipped: Vec::new(),
        }
    }

    /// About the size of its largest call.
    pub(crate) fn bytes(&self) -> usize {
        self.state.len() + self.events.iter().map(|it| it.payload.len() + 200).sum::<usize>()
    }

    /// The call for the next event, or the joint call. That looks like a probe, so a handler that
    /// doesn't know the form runs none of its events.
    pub(crate) fn call(&self, namespace: &str, elapsed_ms: u64, is_joint: bool) -> Call {
        let Self { state, version, .. } = self;
        let (topic, time) = (Value::from(&*self.topic), self.time_ms.cast_unsigned() + elapsed_ms);
        if is_joint {
            let events = self.events.iter().map(|event| {
                let (Event { job, attempt, .. }, (trace, others)) = (event, event.members());
                let body = format!(r#"{{"id":"event_{job}","attempt":{attempt},{others}"#);
                traceparent::with_member(body, trace)
            });
            let events = Vec::from_iter(events).join(",");
            let run = format!(
                r#","run":{{"topic":{topic},"state":{state},"version":{version},"events":[{events}]}}"#
            );
            return Call { needs_body: true, ..probe_with(namespace, time, &run) };
        }
        let (event @ Event { job, attempt, .. }, namespace) =
            (&self.events[0], Value::from(namespace));
        let (trace, others) = event.members();
        let body = format!(
            r#"{{"id":"event_{job}","namespace":{namespace},"topic":{topic},"attempt":{attempt},"time":{time},"state":{state},"version":{version},{others}"#
        );
        let (id, body) = (format!("event_{job}").into(), traceparent::with_member(body, trace));
        Call {
            id,
            kind: "event",
            body: body.into(),
            needs_body: true,
            goes_alone: false,
            may_repeat: true,
        }
    }

    /// Takes the answer to `call`, or the failure of its request. A failed event ends the run, and
    /// adds its results.
    pub(crate) fn receive(
        &mut self,
        answer: Result<&RawValue, Outcome>,
        is_joint: bool,
        results: &mut Vec<(Ticket, Outcome)>,
    ) -> Finding {
        #[derive(Deserialize)]
        struct Joint<'a> {
            #[serde(borrow)]
            answers: Vec<&'a RawValue>,
        }
        let last_job = self.events.iter().map(|it| it.job).max().unwrap_or_default();
        let values = match answer {
            Err(failure) if is_joint => {
                self.has_lost_answers |= !matches!(failure, Outcome::Unsent(_));
                return Finding::JointCallFailed(last_job);
            }
            Err(failure) => {
                self.fail(failure, results);
                return Finding::Nothing;
            }
            Ok(answer) if is_joint => match serde_json::from_str(answer.get()) {
                Ok(Joint { answers }) if (1..=self.events.len()).contains(&answers.len()) => {
                    answers
                }
                _ => return Finding::TakesNoRuns,
            },
            Ok(answer) => vec![answer],
        };
        let (mut answers, mut failure, mut finding) = (Vec::new(), None, Finding::Nothing);
        let seen = values.len();
        for (event, value) in self.events.iter().zip(values) {
            let Ok(members) = event.read(value).map_err(|it| failure = Some(it)) else { break };
            let takes_runs = is_joint || is_true(members.runs);
            finding = if takes_runs { Finding::TakesRuns } else { Finding::TakesNoRuns };
            let version = answers.last().map_or(self.version, |it: &EventAnswer| it.versions.1);
            answers.push(EventAnswer::new(event.job, version, &members, is_joint));
            if answers.last().is_some_and(EventAnswer::is_oversize) {
                break;
            }
        }
        let known = known_len(&answers);
        if known < answers.len() {
            (failure, finding) = (None, Finding::JointCallFailed(last_job));
            answers.truncate(known);
        }
        self.has_lost_answers |= answers.len() + usize::from(failure.is_some()) < seen;
        self.add(answers);
        if let Some(failure) = failure {
            self.fail(failure, results);
        }
        finding
    }

    fn add(&mut self, answers: Vec<EventAnswer>) {
        self.handled += answers.len();
        self.events.drain(..answers.len());
        for answer in answers {
            if let Change::To(state) = &answer.change {
                self.state.clone_from(state);
            }
            // The database refuses it, so no later event may build on it.
            if answer.is_oversize() {
                self.skip_events();
            }
            self.version = answer.versions.1;
            self.answers.push(answer);
        }
    }

    fn fail(&mut self, failure: Outcome, results: &mut Vec<(Ticket, Outcome)>) {
        let failure = match failure {
            Outcome::Unsent(reason) if self.has_lost_answers => Outcome::Down(reason),
            failure => failure,
        };
        results.extend(self.hand_over());
        results.push((self.ticket.clone(), failure));
        self.handled += 1;
        self.events.pop_front();
        self.skip_events();
    }

    fn skip_events(&mut self) {
        self.skipped.extend(self.events.drain(..).filter(|it| it.is_of_page).map(|it| it.job));
    }

    /// Returns the answers so far, if there are any. The next event takes the ticket over.
    pub(crate) fn hand_over(&mut self) -> Option<(Ticket, Outcome)> {
        let next = self.events.front().map(|event| event.job);
        let answers = Some(std::mem::take(&mut self.answers)).filter(|it| !it.is_empty())?;
        let result = (self.ticket.clone(), Outcome::Run(Answers { answers, next }));
        self.ticket.job = next.unwrap_or(self.ticket.job);
        Some(result)
    }

    /// Adds the remaining results. The events without an answer wait for another run.
    pub(crate) fn end(mut self, results: &mut Vec<(Ticket, Outcome)>) {
        self.skip_events();
        results.extend(self.hand_over());
        let unseen = self.skipped.iter().filter(|_| !self.has_lost_answers);
        results.extend(unseen.map(|&job| (Ticket { job, ..self.ticket.clone() }, Outcome::Unseen)));
    }
}

impl Answers {
    pub(crate) const fn len(&self) -> usize {
        self.answers.len()
    }

    /// Adds the answers that begin with `next`.
    pub(crate) fn append(&mut self, mut later: Self) {
        self.answers.append(&mut later.answers);
        self.next = later.next;
    }

    /// The id, the outcome and the detail of each answer, for `waxwing._store_runs`.
    pub(crate) fn rows(&self) -> impl Iterator<Item = (i64, &'static str, String)> {
        let last_change = self.answers.iter().rposition(|it| it.change != Change::None);
        self.answers.iter().enumerate().map(move |(at, answer)| {
            let EventAnswer { job, versions: (before, after), change, members } = answer;
            let mut detail = format!(r#"{{"version":{before},"after":{after},"#);
            if let Some(next) = self.next.filter(|_| at + 1 == self.len()) {
                _ = write!(detail, r#""next":{next},"#);
            }
            _ = match change {
                Change::To(state) if Some(at) == last_change => {
                    write!(detail, r#""answer":{{{members},"state":{state}}}}}"#)
                }
                _ => write!(detail, r#""answer":{{{members}}}}}"#),
            };
            (*job, if at == 0 { "event" } else { "follower" }, detail)
        })
    }

    /// Divides answers that the database has refused, so that it stores those before the invalid
    /// one. Without the states in between, the events must run again, up to the returned id.
    pub(crate) fn divide(self, ticket: &Ticket) -> (Vec<(Ticket, Outcome)>, Option<i64>) {
        let (mut parts, mut lacks_state) = (Vec::<Vec<_>>::new(), false);
        for answer in self.answers {
            let continues = lacks_state;
            lacks_state =
                answer.change == Change::Omitted || lacks_state && answer.change == Change::None;
            match parts.last_mut() {
                Some(part) if continues => part.push(answer),
                _ => parts.push(vec![answer]),
            }
        }
        if let [part] = &parts[..] {
            return (vec![(ticket.clone(), Outcome::Again)], part.iter().map(|it| it.job).max());
        }
        let nexts = parts[1..].iter().map(|part| Some(part[0].job)).chain([self.next]);
        let results = Vec::from_iter(nexts).into_iter().zip(parts).map(|(next, answers)| {
            let ticket = Ticket { job: answers[0].job, ..ticket.clone() };
            (ticket, Outcome::Run(Self { answers, next }))
        });
        (results.collect(), None)
    }
}

#[cfg(test)]
mod tests;
