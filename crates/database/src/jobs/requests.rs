//! One request to the handler of a queue, with the probes around it.

use std::sync::Arc;
use std::time::Duration;

use waxwing_rights::Handler;
use waxwing_webhook::{Call, Request};

use super::lanes::Place;
use super::{Ended, QueueName};
use crate::calls::{Diagnosis, Outcome, Response, Ticket, diagnose, probe_with};
use crate::dispatcher::Shared;

/// This many requests fill a small web server. Pages notice that if a request is slow.
const CROWD: usize = 3;
const SLOW_REQUEST: Duration = Duration::from_secs(1);

/// Where and how a request is sent.
#[derive(Debug)]
pub(super) struct Target {
    pub(super) name: QueueName,
    pub(super) handler: Arc<Handler>,
    pub(super) is_list: bool,
    pub(super) timeout: Duration,
    pub(super) needs_probe: bool,
}

impl Target {
    pub(super) async fn send(&self, shared: &Shared, calls: Vec<Call>) -> Response {
        let (transport, clock) = (&shared.deps.transport, shared.deps.clock);
        let request = |calls: &[Call]| {
            Request::of(self.handler.clone(), calls, clock.unix_ms(), self.is_list)
        };
        let probe =
            || transport.send(request(&[probe_with(&self.name.namespace, clock.unix_ms(), "")]));
        let was_up = if self.needs_probe {
            Some(!probe().await.is_err_and(|it| it.is_down()))
        } else {
            None
        };
        let began = clock.now();
        let sent = transport.send(Request { timeout: self.timeout, ..request(&calls) });
        drop(calls);
        let body = sent.await;
        let time = clock.now().since(began);
        let diagnosis = match &body {
            Ok(_) => Diagnosis::Working,
            Err(error) => diagnose(error, was_up, probe).await,
        };
        Response { body, diagnosis, time }
    }

    pub(super) async fn send_jobs(
        self,
        shared: &Shared,
        place: Place,
        (tickets, calls): (Vec<Ticket>, Vec<Call>),
    ) -> Ended {
        let _turn = place.turn().await;
        let response = self.send(shared, calls).await;
        let authenticator = shared.deps.broker.authenticator();
        if response.time >= SLOW_REQUEST
            && response.diagnosis == Diagnosis::Working
            && place.requests() >= CROWD
            && authenticator.pushed_jobs(&self.name.namespace, &self.handler) == (true, None)
        {
            shared.note_crowding(&self.name);
        }
        let outcomes = match response.answers(tickets.len(), self.is_list, true) {
            Ok(answers) => answers.into_iter().map(Outcome::of_job).collect(),
            Err(failure) => vec![failure; tickets.len()],
        };
        let results = tickets.into_iter().zip(outcomes).collect();
        Ended { name: self.name, outage: response.outage(), results }
    }
}
