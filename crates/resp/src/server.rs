//! Runs the acceptor, and closes all connections when the node stops.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use waxwing_runtime::log;
use waxwing_runtime::supervise::descriptors::Descriptor;
use waxwing_runtime::supervise::{Shutdown, Task};

use super::acceptor::Acceptor;
use super::{RespInner, sentinel, slot_moves};

/// Time that clients have to read their last messages when the node stops.
const STOP_GRACE: Duration = Duration::from_secs(1);

pub(super) async fn run(shared: &Arc<RespInner>, listeners: Vec<TcpListener>, shutdown: Shutdown) {
    let supervisor = &shared.deps.supervisor;
    // The acceptor's thread has its own runtime, which has to register the listener.
    let listeners: Result<Vec<_>, _> = listeners.into_iter().map(TcpListener::into_std).collect();
    let acceptor = listeners.and_then(|listeners| {
        let acceptor = Arc::new(Acceptor::new(shared.clone(), Handle::current(), shutdown));
        supervisor.spawn_on_thread(Task::RedisAcceptor, move || async move {
            join_all(listeners.into_iter().map(|listener| acceptor.clone().run(listener))).await;
        })
    });
    match acceptor {
        Ok(ended) => tokio::select! {
            () = ended => {}
            () = slot_moves::run(shared) => {}
            () = sentinel::run(shared) => {}
        },
        Err(error) => return log::error!(%error, "can't accept connections on the Redis port"),
    }
    shared.deps.broker.close_all("the node stops");
    let all_closed = async {
        while shared.connections.load(Ordering::Relaxed) > 0 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let _ = tokio::time::timeout(STOP_GRACE, all_closed).await;
}

/// One connection's reference to the state that all connections share. Counts the connection until
/// the permit is dropped.
pub(super) struct ConnectionPermit {
    shared: Arc<RespInner>,
    _descriptor: Descriptor,
}

impl ConnectionPermit {
    /// Also returns the number of connections, including this one.
    pub(super) fn take(shared: &Arc<RespInner>, descriptor: Descriptor) -> (Self, usize) {
        let number = shared.connections.fetch_add(1, Ordering::Relaxed) + 1;
        (Self { shared: shared.clone(), _descriptor: descriptor }, number)
    }
}

impl Deref for ConnectionPermit {
    type Target = Arc<RespInner>;

    fn deref(&self) -> &Arc<RespInner> {
        &self.shared
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        self.shared.connections.fetch_sub(1, Ordering::Relaxed);
    }
}
