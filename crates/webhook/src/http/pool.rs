//! Idle connections for the next requests.

use std::collections::HashMap;

use parking_lot::Mutex;
use waxwing_runtime::http_client::{Connection, Origin};

#[derive(Debug, Default)]
pub(super) struct Pool(Mutex<HashMap<Origin, Vec<Idle>>>);

#[derive(Debug)]
struct Idle {
    connection: Connection,
    /// Whether `close_idle` has already kept this connection once.
    is_old: bool,
}

impl Pool {
    /// Takes the connection that was used last and is still open.
    pub(super) fn take(&self, to: &Origin) -> Option<Connection> {
        loop {
            let Idle { mut connection, .. } = self.0.lock().get_mut(to)?.pop()?;
            if connection.is_ready() {
                return Some(connection);
            }
        }
    }

    /// Keeps a connection after a complete answer.
    pub(super) fn put(&self, to: Origin, connection: Connection) {
        self.0.lock().entry(to).or_default().push(Idle { connection, is_old: false });
    }

    /// Closes the connections that were not used since the last call of this function.
    pub(super) fn close_idle(&self) {
        self.0.lock().retain(|_, idle| {
            idle.retain_mut(|idle| !std::mem::replace(&mut idle.is_old, true));
            !idle.is_empty()
        });
    }
}
