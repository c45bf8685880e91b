//! A subscriber that loses its connection and returns with its positions.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use waxwing_proto::v1::Hello;

use super::{Journal, StreamId};
use crate::client::{Client, ClientError, Gap, Got, Positions, reason_name};
use crate::connector::Nodes;
use crate::rng::Rng;

const RETRY_DELAY: Duration = Duration::from_millis(100);
const ATTACHED_WITHIN: Duration = Duration::from_secs(2);
const READ_TIMEOUT: Duration = Duration::from_millis(100);

#[derive(Debug, Clone)]
pub struct Subscriber {
    pub name: String,
    pub topics: Vec<String>,
    /// How long it stays connected, in milliseconds. Then it leaves by itself.
    pub stays_ms: Range<usize>,
    /// How long it is away then, in milliseconds.
    pub away_ms: Range<usize>,
}

/// What a subscriber keeps over its connections.
struct State {
    streams: BTreeMap<String, StreamId>,
    positions: Positions,
    /// Resumes the session.
    hello: Option<Hello>,
}

impl Subscriber {
    /// Receives until `is_over` returns true. After each lost connection, it returns to a random
    /// node, with the same session or with a new one.
    pub async fn run(
        self,
        nodes: Nodes,
        journal: Journal,
        mut rng: Rng,
        is_over: impl Fn() -> bool,
    ) {
        let stream = |topic: &String| (topic.clone(), journal.stream(&self.name, topic));
        let streams = self.topics.iter().map(stream).collect();
        let mut state = State { streams, positions: Positions::default(), hello: None };
        let mut attachment = 0;
        while !is_over() {
            let node = rng.below(nodes.names.len());
            let hello = state.hello.take().unwrap_or_default();
            let attaching = nodes.attach(node, &self.name, attachment, hello, &journal.recorder);
            let mut pause = RETRY_DELAY;
            if let Ok(Ok(mut client)) = tokio::time::timeout(ATTACHED_WITHIN, attaching).await {
                let received =
                    self.receive(&mut client, &mut state, &journal, &mut rng, &is_over).await;
                state.positions.update(client.positions());
                if rng.one_in(2) {
                    state.hello = Some(client.resume_hello(false));
                }
                if received.is_ok() {
                    pause = rng.ms(self.away_ms.clone());
                }
            }
            attachment += 1;
            if !is_over() {
                tokio::time::sleep(pause).await;
            }
        }
    }

    /// Receives until it is time to leave, or until a GOAWAY.
    async fn receive(
        &self,
        client: &mut Client,
        state: &mut State,
        journal: &Journal,
        rng: &mut Rng,
        is_over: &impl Fn() -> bool,
    ) -> Result<(), ClientError> {
        let mut is_recovered = true;
        for result in client.subscribe_since(&self.topics, &state.positions).await? {
            let Some(stream) = state.streams.get(&result.topic) else { continue };
            let had = state.positions.since(&result.topic).is_some();
            if result.position.is_empty() || result.recovered.is_some() != had {
                journal.problem(format!("{}: {result:?} (position: {had})", self.name));
                continue;
            }
            is_recovered &= result.recovered == Some(true);
            journal.subscribed(*stream, result.recovered, &result.reason);
        }
        let stay_us = u64::try_from(rng.ms(self.stays_ms.clone()).as_micros()).unwrap_or(u64::MAX);
        let leaves_us = journal.now_us().saturating_add(stay_us);
        while !is_over() && journal.now_us() < leaves_us {
            match client.event(READ_TIMEOUT).await {
                Ok(Got::Message(message)) => {
                    if let Some(stream) = state.streams.get(&message.topic) {
                        journal.received(*stream, &message.payload);
                    }
                }
                Ok(Got::Gap(gap)) => {
                    // A resumed session gets this gap unless all topics were recovered.
                    let is_known = reason_name(gap.reason()) == "RECONNECTED" && !is_recovered;
                    if !is_known {
                        report_gap(&gap, state, journal);
                    }
                }
                Ok(Got::GoAway(_)) => return Ok(()),
                Ok(Got::Presence(_) | Got::Welcome(_)) => {}
                Err(error) if error.is_timeout() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

fn report_gap(gap: &Gap, state: &State, journal: &Journal) {
    for (topic, stream) in &state.streams {
        if gap.topics.is_empty() || gap.topics.contains(topic) {
            journal.gap(*stream, reason_name(gap.reason()));
        }
    }
}
