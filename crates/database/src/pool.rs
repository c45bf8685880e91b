//! The connections of a process. A call waits until one is free.
//!
//! Invariant: requests, policies and the store leave a quarter of the connections, and at least
//! one, to the dispatcher's tasks. Extensions of tickets may also use them. All calls share one
//! connection if the server allows only one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use deadpool_postgres::{Client, Manager, PoolError, QueueMode};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, timeout};
use tokio_postgres::error::SqlState;
use waxwing_base::types::Time;
use waxwing_runtime::supervise::Clock;

use crate::connection::{CALL_TIME_MAX, no_answer};
use crate::dispatcher::RETRY_PAUSE;
use crate::{Address, DatabaseError};

/// Both include the connection for `LISTEN`, which is outside the pool.
pub(crate) const CONNECTIONS_MIN: usize = 3;
const CONNECTIONS_MAX: usize = 17;
/// Two instances then leave two thirds of the server's connections to the application.
const DEFAULT_SHARE: usize = 6;
/// How long the pool does not grow after the server has refused a connection.
const FULL_TIME: Duration = Duration::from_secs(10);
const SETTINGS: &str = "SELECT current_setting('default_transaction_isolation') AS isolation,
    least(current_setting('max_connections')::int,
      (SELECT nullif(rolconnlimit, -1) FROM pg_roles WHERE rolname = session_user),
      (SELECT nullif(datconnlimit, -1) FROM pg_database WHERE datname = current_database())
    ) AS allowed";

/// A semaphore that can shrink while its permits are in use.
pub(crate) struct Slots {
    free: Arc<Semaphore>,
    /// The present and the wanted number of permits.
    sizes: Mutex<(usize, usize)>,
}

impl Slots {
    pub(crate) fn new(size: usize) -> Self {
        Self { free: Arc::new(Semaphore::new(size)), sizes: Mutex::new((size, size)) }
    }

    fn resize(&self, wanted: usize) {
        let mut sizes = self.sizes.lock();
        self.free.add_permits(wanted.saturating_sub(sizes.0));
        *sizes = (sizes.0.max(wanted), wanted);
    }

    async fn take(&self) -> OwnedSemaphorePermit {
        loop {
            let permit = self.free.clone().acquire_owned().await.expect("it is never closed");
            let (present, wanted) = &mut *self.sizes.lock();
            if present <= wanted {
                return permit;
            }
            *present -= 1;
            permit.forget();
        }
    }
}

pub(crate) struct Pool {
    clients: deadpool_postgres::Pool,
    all: Slots,
    unreserved: Slots,
    stated_limit: Option<usize>,
    /// `None` until a connection has read the server's settings.
    limit: Mutex<Option<usize>>,
    full_until: Mutex<Time>,
    /// The server's default is not `READ COMMITTED`.
    pub(crate) is_strict: AtomicBool,
    try_time: Duration,
    clock: Clock,
}

impl Pool {
    pub(crate) fn new(address: &Address) -> Self {
        let manager = Manager::new(address.config.clone(), address.tls.clone());
        // The server process that has run last still has its plans in the processor's cache.
        let builder = deadpool_postgres::Pool::builder(manager).queue_mode(QueueMode::Lifo);
        let clients = builder.max_size(CONNECTIONS_MAX).build();
        Self {
            clients: clients.expect("a pool without time limits needs no runtime"),
            all: Slots::new(0),
            unreserved: Slots::new(0),
            stated_limit: address.connection_limit,
            limit: Mutex::default(),
            full_until: Mutex::new(Time::ZERO),
            is_strict: AtomicBool::new(false),
            try_time: address.try_time(),
            clock: Clock::new(),
        }
    }

    fn resize(&self, size: usize) {
        self.all.resize(size.max(1));
        self.unreserved.resize((size * 3 / 4).max(1));
    }

    pub(crate) fn knows_settings(&self) -> bool {
        self.limit.lock().is_some()
    }

    pub(crate) async fn read_settings(&self, client: &Client) -> Result<(), tokio_postgres::Error> {
        let row = client.query_typed_one(SETTINGS, &[]).await?;
        if row.get::<_, &str>("isolation") != "read committed" {
            self.is_strict.store(true, Ordering::Relaxed);
        }
        let share = row.get::<_, i32>("allowed").unsigned_abs() as usize / DEFAULT_SHARE;
        let limit = self.stated_limit.unwrap_or(share);
        *self.limit.lock() = Some(limit.clamp(CONNECTIONS_MIN, CONNECTIONS_MAX));
        Ok(())
    }

    /// `own` limits one kind of calls.
    pub(crate) async fn get(
        &self,
        own: &Slots,
        uses_reserve: bool,
    ) -> Result<Connection, DatabaseError> {
        let (deadline, mut failure) = (self.clock.now() + CALL_TIME_MAX, None);
        while self.clock.now() < deadline {
            if self.clock.now() >= *self.full_until.lock() {
                self.resize(self.limit.lock().unwrap_or(CONNECTIONS_MIN) - 1);
            }
            let taking = async {
                let own = own.take().await;
                let unreserved =
                    if uses_reserve { None } else { Some(self.unreserved.take().await) };
                [Some(self.all.take().await), unreserved, Some(own)]
            };
            let Ok(permits) = timeout(deadline.since(self.clock.now()), taking).await else {
                break;
            };
            match timeout(self.try_time, Box::pin(self.clients.get())).await {
                Ok(Ok(client)) => {
                    return Ok(Connection { held: Some((client, permits)), is_busy: false });
                }
                Ok(Err(PoolError::Backend(error)))
                    if error.code() == Some(&SqlState::TOO_MANY_CONNECTIONS) =>
                {
                    let open = self.clients.status().size;
                    *self.full_until.lock() = self.clock.now() + FULL_TIME;
                    self.resize(open);
                    failure = Some(error.into());
                    if open == 0 {
                        sleep(RETRY_PAUSE).await;
                    }
                }
                Ok(Err(error)) => return Err(error.into()),
                // With several hosts, each try begins with a random one.
                Err(_) => failure = Some(no_answer()),
            }
        }
        Err(failure.unwrap_or_else(DatabaseError::no_free_connection))
    }

    /// Closes this connection, and all that are not in use.
    pub(crate) fn discard(&self, mut connection: Connection) {
        if let Some((client, _permits)) = connection.held.take() {
            drop(Client::take(client));
            self.clients.retain(|_, _| false);
        }
    }
}

/// Returns to the pool when it is dropped.
pub(crate) struct Connection {
    held: Option<(Client, [Option<OwnedSemaphorePermit>; 3])>,
    /// The server may still be running a statement.
    pub(crate) is_busy: bool,
}

impl std::ops::Deref for Connection {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.held.as_ref().expect("it is held until its end").0
    }
}

impl Drop for Connection {
    /// The statement of a caller that has left keeps its slots, so no other call waits behind it.
    fn drop(&mut self) {
        if self.is_busy
            && let Some((client, permits)) = self.held.take()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            runtime.spawn(async move {
                match timeout(CALL_TIME_MAX, client.batch_execute("")).await {
                    Ok(Ok(())) => drop(client),
                    _ => drop(Client::take(client)),
                }
                drop(permits);
            });
        }
    }
}
