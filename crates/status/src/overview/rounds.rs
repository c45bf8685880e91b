//! The task that collects the state of all nodes every second, and its results.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::MissedTickBehavior;
use waxwing_base::types::Namespace;
use waxwing_broker::View;
use waxwing_runtime::supervise::Task;

use super::document::{Figures, Overview};
use super::merge::{OverviewInputs, merge};
use super::past::Past;
use crate::StatusHandle;

const EVERY: Duration = Duration::from_secs(1);
/// How long the task runs without a watcher, so that it survives a reload of the page.
const IDLE_MAX: Duration = Duration::from_secs(3);
/// The number of rounds that request the past. A node may not answer the first one in time, because
/// its connection must be opened.
const ROUNDS_WITH_PAST: u32 = 3;

/// Documents for the watchers of this node.
#[derive(Debug, Default)]
pub(crate) struct Overviews {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Present while the task runs. The value is `None` until its first round is over.
    latest: Option<Rounds>,
    /// The number of watchers that see only this namespace.
    namespaces: BTreeMap<Namespace, usize>,
}

pub(super) type Rounds = watch::Receiver<Option<Arc<Round>>>;

/// The answers of all nodes in one second.
#[derive(Debug)]
pub(super) struct Round {
    collected: OverviewInputs,
    /// Namespaces whose figures the nodes have returned.
    namespaces: Vec<Namespace>,
    past: Vec<Figures>,
    /// Encoded once for all watchers with the same view.
    documents: Mutex<BTreeMap<View, Arc<str>>>,
}

impl Round {
    /// From answers with their past.
    pub(super) fn first(collected: OverviewInputs, namespaces: Vec<Namespace>) -> Self {
        let past = past_of(&collected).figures().to_vec();
        Self { collected, namespaces, past, documents: Mutex::default() }
    }

    pub(super) fn has(&self, view: &View) -> bool {
        view.namespace().is_none_or(|namespace| self.namespaces.contains(namespace))
    }

    /// The document with `past`, which covers all namespaces together.
    pub(super) fn overview(&self, view: &View) -> Overview {
        let past = if *view == View::All { self.past.clone() } else { Vec::new() };
        Overview { past, ..merge(&self.collected, view) }
    }

    /// The document without `past`, as JSON.
    pub(super) fn document(&self, view: &View) -> Arc<str> {
        let mut documents = self.documents.lock();
        if let Some(document) = documents.get(view) {
            return document.clone();
        }
        let document = encode(&merge(&self.collected, view));
        documents.insert(view.clone(), document.clone());
        document
    }
}

/// Never fails, because an `Overview` has only text and numbers.
pub(super) fn encode(overview: &Overview) -> Arc<str> {
    serde_json::to_string(overview).unwrap_or_default().into()
}

fn past_of(collected: &OverviewInputs) -> Past {
    let answers = collected.answers.iter().filter_map(|answer| answer.summary.as_ref().ok());
    let all: Vec<_> = answers.map(|(summary, _)| summary.past.as_slice()).collect();
    Past::of(&all)
}

impl Overviews {
    /// Counts a watcher of one namespace until `leave`.
    pub(super) fn enter(&self, namespace: &Namespace) {
        *self.state.lock().namespaces.entry(namespace.clone()).or_default() += 1;
    }

    pub(super) fn leave(&self, namespace: &Namespace) {
        let mut state = self.state.lock();
        if let Some(watchers) = state.namespaces.get_mut(namespace) {
            *watchers -= 1;
            if *watchers == 0 {
                state.namespaces.remove(namespace);
            }
        }
    }
}

impl StatusHandle {
    /// The rounds of the task. Starts it if it does not run.
    pub(super) fn rounds(&self) -> Rounds {
        let mut state = self.shared.overviews.state.lock();
        // The channel is closed if the task has failed.
        if let Some(latest) = state.latest.as_ref().filter(|latest| latest.has_changed().is_ok()) {
            return latest.clone();
        }
        let (sender, rounds) = watch::channel(None);
        state.latest = Some(rounds.clone());
        drop(state);
        let supervisor = &self.shared.deps.supervisor;
        supervisor.spawn(Task::Overview, self.clone().collect_every_second(sender));
        rounds
    }

    async fn collect_every_second(self, rounds: watch::Sender<Option<Arc<Round>>>) {
        let clock = self.shared.deps.clock;
        let shutdown = self.shared.deps.supervisor.shutdown().clone();
        let mut ticks = tokio::time::interval(EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut past = Past::default();
        let (mut last_round, mut last_watcher) = (clock.now(), clock.now());
        for number in 0_u32.. {
            tokio::select! {
                () = shutdown.cancelled() => return,
                _ = ticks.tick() => {}
            }
            let namespaces: Vec<_> = {
                let mut state = self.shared.overviews.state.lock();
                let now = clock.now();
                // `State::latest` is a receiver, too.
                if rounds.receiver_count() > 1 {
                    last_watcher = now;
                } else if now - last_watcher >= IDLE_MAX {
                    state.latest = None;
                    return;
                }
                state.namespaces.keys().cloned().collect()
            };
            let with_past = number < ROUNDS_WITH_PAST;
            let collected = tokio::select! {
                () = shutdown.cancelled() => return,
                collected = self.collect(with_past, &namespaces) => collected,
            };
            let now = clock.now();
            past.age(now - last_round);
            last_round = now;
            if with_past {
                past = past_of(&collected);
            }
            let present = merge(&collected, &View::All).now;
            let round = Round {
                collected,
                namespaces,
                past: past.figures().to_vec(),
                documents: Mutex::default(),
            };
            past.add(present);
            rounds.send_replace(Some(Arc::new(round)));
        }
    }
}
