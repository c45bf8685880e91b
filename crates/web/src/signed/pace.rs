//! Limits the work that many pages of one namespace cause in Rails at the same moment, as after the
//! loss of a node.
//!
//! Invariant: pages take their turns in order, and a page that disconnects gives its place up.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, oneshot};
use waxwing_base::types::{Namespace, Time};
use waxwing_rights::signatures::Verifier;
use waxwing_runtime::supervise::Task;

use crate::WebInner;

/// The calls of each kind that wait for Rails or run there. Actions queue behind them.
const OPEN_CALLS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct Paces(Mutex<HashMap<Namespace, Weak<Pace>>>);

#[derive(Debug)]
pub(super) struct Pace {
    pub(super) connects: Semaphore,
    /// Also counts unsubscribes.
    pub(super) subscribes: Semaphore,
    pub(super) ticks: Arc<Semaphore>,
    /// When Rails has answered the last call. `None` if that has failed.
    pub(super) answered: Mutex<Option<Time>>,
    refreshes: tokio::sync::Mutex<Time>,
    shared: Arc<WebInner>,
    namespace: Namespace,
}

impl Pace {
    pub(super) fn of(shared: &Arc<WebInner>, namespace: &Namespace) -> Arc<Self> {
        let mut paces = shared.paces.0.lock();
        paces.get(namespace).and_then(Weak::upgrade).unwrap_or_else(|| {
            let pace = Arc::new(Self {
                connects: Semaphore::new(OPEN_CALLS_MAX),
                subscribes: Semaphore::new(OPEN_CALLS_MAX),
                ticks: Arc::new(Semaphore::new(OPEN_CALLS_MAX)),
                answered: Mutex::default(),
                refreshes: tokio::sync::Mutex::new(Time::ZERO),
                shared: shared.clone(),
                namespace: namespace.clone(),
            });
            paces.insert(namespace.clone(), Arc::downgrade(&pace));
            pace
        })
    }

    /// Completes when the next page may receive the action for a loss.
    pub(super) fn refresh_turn(
        self: Arc<Self>,
        verifier: &Verifier,
    ) -> impl Future<Output = ()> + Send + use<> {
        let pause = Duration::from_secs(1) / verifier.refresh_rate();
        let (supervisor, (mut due, turn)) =
            (self.shared.deps.supervisor.clone(), oneshot::channel());
        // The page may not poll its future for a long time, so a task keeps its place.
        supervisor.spawn_unlisted(Task::HandlerCalls, async move {
            tokio::select! {
                () = self.take_turn(pause) => { let _ = due.send(()); }
                () = due.closed() => {}
                () = self.shared.deps.supervisor.shutdown().cancelled() => {}
            }
        });
        turn.map(drop)
    }

    async fn take_turn(&self, pause: Duration) {
        let mut next = self.refreshes.lock().await;
        let now = self.shared.deps.clock.now();
        if *next > now {
            tokio::time::sleep(next.since(now)).await;
        }
        *next = now.max(*next) + pause;
    }
}

impl Drop for Pace {
    fn drop(&mut self) {
        let mut paces = self.shared.paces.0.lock();
        if paces.get(&self.namespace).is_some_and(|pace| pace.strong_count() == 0) {
            paces.remove(&self.namespace);
        }
    }
}
