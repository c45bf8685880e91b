//! Sends the calls of runs, and adapts their length and their form to each queue's handler.
//!
//! Invariant: an answer waits at most `RUN_TIME` for the later requests of its run.

use std::collections::{HashMap, VecDeque};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_postgres::Row;
use waxwing_base::types::Time;
use waxwing_pubsub::web::is_reserved;
use waxwing_rights::Handler;

use super::requests::Target;
use super::{Ended, QueueName};
use crate::calls::{Json, Ticket};
use crate::dispatcher::Shared;
use crate::runs::{Event, Finding, Run};

/// After this time, a run starts no further request, and stores its answers.
const RUN_TIME: Duration = Duration::from_millis(20);
const FOLLOWERS_MAX: usize = 63;
/// Number of topics with a failed joint call that a queue remembers.
const SUSPECTS_MAX: usize = 1_024;

/// What the node has learned of a queue's handler.
#[derive(Debug, Default)]
pub(super) struct Pace {
    /// It begins at 0, and grows while runs end in time.
    pub(super) followers: usize,
    pub(super) last_run: Time,
    /// The handler whose latest answer has announced joint calls.
    takes_runs: Option<Arc<Handler>>,
    /// These topics get single calls up to the event with this id.
    suspects: HashMap<String, i64>,
}

impl Pace {
    fn is_joint(&mut self, handler: &Arc<Handler>, run: &Run) -> bool {
        if self.suspects.get(&run.topic).is_some_and(|last| run.events[0].job <= *last) {
            return false;
        }
        self.suspects.remove(&run.topic);
        run.events.len() > 1 && self.takes_runs.as_ref() == Some(handler)
    }

    fn note(&mut self, handler: &Arc<Handler>, run: &Run, finding: Finding) {
        match finding {
            Finding::Nothing => {}
            Finding::TakesRuns => self.takes_runs = Some(handler.clone()),
            Finding::TakesNoRuns => self.takes_runs = None,
            Finding::JointCallFailed(last) => self.suspect(&run.topic, last),
        }
    }

    pub(super) fn suspect(&mut self, topic: &str, last: i64) {
        if self.suspects.len() >= SUSPECTS_MAX {
            self.suspects.clear();
        }
        self.suspects.insert(topic.to_owned(), last);
    }

    /// A handler that takes joint calls ends them in time by itself.
    fn note_end(&mut self, run: &Run, is_late: bool) {
        if !run.events.is_empty() {
            self.followers = run.handled.saturating_sub(1);
        } else if !is_late || self.takes_runs.is_some() {
            self.followers = FOLLOWERS_MAX.min(2 * self.followers + 1);
        }
    }
}

/// Reads the rows of a started event and of its followers.
pub(super) fn run_of(row: &Row, followers: &[Row]) -> Run {
    let event = |row: &Row| Event {
        job: row.get("id"),
        attempt: row.get("attempt"),
        payload: row.get::<_, Json<'_>>("payload").0.to_owned(),
        is_of_page: row.get("is_of_page"),
        has_reserved_name: row.get("is_of_page") && is_reserved(row.get("kind")),
    };
    let events: VecDeque<_> = [row].into_iter().chain(followers).map(event).collect();
    let state = (row.get::<_, Json<'_>>("state").0.to_owned(), row.get("version"));
    Run::new(Ticket::of(row), row.get("grp"), row.get("time_ms"), state, events)
}

/// Calls the handler until the runs have ended. Each request has one call of each run.
pub(super) async fn drive(
    shared: &Shared,
    mut target: Target,
    pace: &Mutex<Pace>,
    mut runs: Vec<Run>,
    ended: &mpsc::Sender<Ended>,
) {
    let (clock, name) = (shared.deps.clock, target.name.clone());
    let (began, QueueName { namespace, .. }) = (clock.now(), &name);
    // Without a receiver, the tickets end and the events run again.
    let report = async |results, outage| {
        _ = ended.send(Ended { name: name.clone(), outage, results }).await;
    };
    while !runs.is_empty() {
        let elapsed = clock.now().since(began);
        let is_joint = |run| pace.lock().is_joint(&target.handler, run);
        let are_joint: Vec<bool> = runs.iter().map(is_joint).collect();
        let calls = (runs.iter().zip(&are_joint))
            .map(|(run, is_joint)| run.call(namespace, elapsed.as_millis() as u64, *is_joint));
        let response = {
            let mut sent = pin!(target.send(shared, calls.collect()));
            match timeout(RUN_TIME.saturating_sub(elapsed), &mut sent).await {
                Ok(response) => response,
                Err(_) => {
                    let results: Vec<_> = runs.iter_mut().filter_map(Run::hand_over).collect();
                    if !results.is_empty() {
                        report(results, None).await;
                    }
                    sent.await
                }
            }
        };
        target.needs_probe = false;
        let answers = response.answers(runs.len(), target.is_list, false);
        // A joint call may have failed the request for the single calls of other topics.
        let is_repeated = answers.is_err() && are_joint.contains(&true);
        let is_late = clock.now().since(began) >= RUN_TIME;
        let (mut results, mut continued) = (Vec::new(), Vec::new());
        for (at, (mut run, is_joint)) in runs.into_iter().zip(are_joint).enumerate() {
            let (answer, handled) = (answers.as_ref().map(|it| it[at]), run.handled);
            let finding =
                run.receive(answer.map_err(Clone::clone), is_joint || is_repeated, &mut results);
            let mut pace = pace.lock();
            pace.note(&target.handler, &run, finding);
            if run.handled == handled || !is_late && !run.events.is_empty() {
                continued.push(run);
            } else {
                pace.note_end(&run, is_late);
                run.end(&mut results);
            }
        }
        runs = continued;
        if !results.is_empty() {
            report(results, response.outage()).await;
        }
    }
}
