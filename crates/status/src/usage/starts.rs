//! Keeps the totals of starts that have ended. A node that drains gives its ledger to its peers and
//! to its storage. A node that answers a reader first copies what its peers have.
//!
//! Invariant: a node stores its own start when it begins, so that the next one notices a kill.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::time::{sleep, timeout};
use waxwing_base::date::rfc3339_millis;
use waxwing_base::types::NodeName;
use waxwing_membership::MemberState;
use waxwing_runtime::log;

use super::ledger::{Index, Ledger, StartId};
use super::{NodeUsage, UsageStorage, WAIT};
use crate::StatusHandle;
use crate::peers::{Call, Reply, TOO_OLD};

/// The pause before the node tries a failing storage again.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(crate) struct Starts {
    ledger: Mutex<Ledger>,
    /// Callers that wait until the ledger and the storage are equal.
    waiting: Mutex<Vec<oneshot::Sender<Result<(), String>>>>,
    is_due: Notify,
}

impl Starts {
    pub(super) fn ledger(&self) -> Ledger {
        self.ledger.lock().clone()
    }

    pub(crate) fn index(&self) -> Index {
        self.ledger.lock().index()
    }

    pub(crate) fn get(&self, id: &StartId) -> Option<Arc<NodeUsage>> {
        self.ledger.lock().get(id).cloned()
    }

    pub(crate) fn add(&self, start: Arc<NodeUsage>) {
        if self.ledger.lock().add(start) {
            self.is_due.notify_one();
        }
    }

    /// `stored` lists what the storage has, and is `None` before the first read.
    async fn store(
        &self,
        storage: &UsageStorage,
        stored: &mut Option<Index>,
    ) -> Result<(), String> {
        if stored.is_none() || storage.is_shared() {
            let read = storage.read().await?;
            *stored = Some(read.iter().map(|start| (start.id(), start.is_final())).collect());
            let mut ledger = self.ledger.lock();
            read.into_iter().for_each(|start| _ = ledger.add(Arc::new(start)));
        }
        let (ledger, stored) = (self.ledger(), stored.get_or_insert_default());
        let index = ledger.index();
        stored.sort();
        if index != *stored {
            storage.write(ledger, stored).await?;
            *stored = index;
        }
        Ok(())
    }
}

impl StatusHandle {
    /// Keeps the storage up to date. Never returns.
    pub async fn store_usage(self) {
        let Some(storage) = &self.shared.deps.usage_storage else {
            return std::future::pending().await;
        };
        let (starts, mut stored) = (&self.shared.starts, None);
        starts.ledger.lock().add(Arc::new(self.own_start().into()));
        loop {
            let waiting = std::mem::take(&mut *starts.waiting.lock());
            let result = starts.store(storage, &mut stored).await;
            waiting.into_iter().for_each(|caller| _ = caller.send(result.clone()));
            tokio::select! {
                () = starts.is_due.notified() => {}
                () = sleep(RETRY_PAUSE), if result.is_err() => {}
            }
        }
    }

    /// Waits until the ledger and the storage have the same starts.
    pub(super) async fn until_usage_stored(&self) -> Result<(), String> {
        if self.shared.deps.usage_storage.is_none() {
            return Ok(());
        }
        let (starts, (done, stored)) = (&self.shared.starts, oneshot::channel());
        starts.waiting.lock().retain(|caller| !caller.is_closed());
        starts.waiting.lock().push(done);
        starts.is_due.notify_one();
        match timeout(WAIT, stored).await {
            Ok(Ok(result)) => result,
            _ => Err(format!("no answer within {} ms", WAIT.as_millis())),
        }
    }

    /// Makes this node's totals final, and gives them away. Call this when its clients have left.
    pub async fn hand_over_usage(&self) {
        let deps = &self.shared.deps;
        let now = SystemTime::UNIX_EPOCH + Duration::from_millis(deps.clock.unix_ms());
        let mut own = NodeUsage { until: rfc3339_millis(now), ..self.usage_here(None) };
        own.namespaces.values_mut().for_each(|totals| totals.connections = 0);
        let has_totals = !own.namespaces.is_empty();
        self.shared.starts.add(Arc::new(own));
        let members = deps.membership.members();
        let peers = members
            .live_peers()
            .filter(|it| it.state != MemberState::Draining && !it.network.is_slow);
        let within = WAIT + deps.links.margin() * 4;
        let gifts = peers.map(|peer| timeout(within, self.give_ledger(&peer.name)));
        let (given, stored) = tokio::join!(join_all(gifts), self.until_usage_stored());
        let is_stored = stored.is_ok() && deps.usage_storage.is_some();
        if has_totals && !is_stored && !given.contains(&Ok(Some(()))) {
            match stored {
                Ok(()) => {
                    log::info!(
                        "the usage of this node is lost, because no peer or disk has it; set node.data_dir"
                    );
                }
                Err(error) => log::warn!(
                    error,
                    "the usage of this node is lost; check the data directory or the database"
                ),
            }
        }
    }

    /// `None` if the peer has not taken all final totals.
    async fn give_ledger(&self, peer: &NodeName) -> Option<()> {
        let known = self.index_of(peer).await.ok()?;
        let ledger = self.shared.starts.ledger();
        let mut lacking = Vec::from_iter(ledger.iter().filter(|start| {
            !known.iter().any(|(id, is_final)| *id == start.id() && *is_final >= start.is_final())
        }));
        // The node's own totals go first, because no other node has them.
        lacking.sort_by_key(|start| std::cmp::Reverse(&start.until));
        for start in lacking {
            self.call_peer(peer, &Call::KeepStart(start.clone()), WAIT).await.ok()?;
        }
        Some(())
    }

    /// Copies the starts that this node lacks. A node of 0.7.0 has no ledger.
    pub(super) async fn copy_ledger(&self, peer: &NodeName) -> Result<(), String> {
        let starts = &self.shared.starts;
        let index = match self.index_of(peer).await {
            Err(why) if why == TOO_OLD => Index::new(),
            other => other?,
        };
        for (id, is_final) in index {
            if !starts.ledger.lock().lacks(&id, is_final) {
                continue;
            }
            if !is_final {
                starts.add(Arc::new(id.into()));
            } else if let Reply::Start(Some(start)) =
                self.call_peer(peer, &Call::Start(id), WAIT).await?
            {
                starts.add(start);
            }
        }
        Ok(())
    }

    async fn index_of(&self, peer: &NodeName) -> Result<Index, String> {
        match self.call_peer(peer, &Call::Starts, WAIT).await? {
            Reply::Starts(index) => Ok(index),
            _ => Err("it sent another answer".to_owned()),
        }
    }
}
