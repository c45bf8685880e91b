//! Calls with a time limit, at the isolation level `READ COMMITTED`.
//!
//! Invariant: a connection that has failed is not used again. After a failover it may lead to a
//! server that is paused or read-only.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use deadpool_postgres::Client;
use futures_util::future::{BoxFuture, join3};
use tokio::time::error::Elapsed;
use tokio::time::timeout;
use tokio_postgres::Row;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{ToSql, Type};

use crate::pool::{Connection, Pool, Slots};
use crate::{Address, ClusterIdentity, DatabaseError};

/// Limit for the calls of one kind.
const CALLS_MAX: usize = 4;
/// A setting of the session would reach the other clients of a pooler.
const BEGIN: &str = "BEGIN ISOLATION LEVEL READ COMMITTED";
/// Time limit for getting a connection, and again for the answer.
pub(crate) const CALL_TIME_MAX: Duration = Duration::from_secs(10);

pub(crate) type Argument<'a> = (&'a (dyn ToSql + Sync), Type);

/// Connects when a call needs it. Cheap to clone.
#[derive(Clone)]
pub struct Database {
    pool: Arc<Pool>,
    calls: Arc<Slots>,
    uses_reserve: bool,
    /// Absent for the commands of an operator, who may use any database.
    cluster: Option<Arc<ClusterIdentity>>,
}

impl fmt::Debug for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Database").finish_non_exhaustive()
    }
}

impl Database {
    pub fn new(address: &Address) -> Self {
        let (pool, calls) = (Arc::new(Pool::new(address)), Arc::new(Slots::new(CALLS_MAX)));
        Self { pool, calls, uses_reserve: true, cluster: None }
    }

    /// For another kind of calls, which can't take the last connections of the pool.
    pub(crate) fn share(&self) -> Self {
        Self { calls: Arc::new(Slots::new(CALLS_MAX)), uses_reserve: false, ..self.clone() }
    }

    /// Makes all calls fail while the database belongs to another cluster.
    pub(crate) fn only_for(self, cluster: &Arc<ClusterIdentity>) -> Self {
        Self { cluster: Some(cluster.clone()), ..self }
    }

    /// Calls a function that takes text, as in `sql/operators.sql`, and returns its JSON.
    pub async fn json(
        &self,
        function: &'static str,
        arguments: &[Option<&str>],
    ) -> Result<String, DatabaseError> {
        self.call(&call_of(function, arguments.len()), arguments).await
    }

    /// Like `json`. The audit records of the function name `author`.
    pub async fn json_by(
        &self,
        author: Option<&str>,
        function: &'static str,
        arguments: &[Option<&str>],
    ) -> Result<String, DatabaseError> {
        let (call, last) = (call_of(function, arguments.len()), arguments.len() + 1);
        let sql = format!("{call} FROM pg_catalog.set_config('waxwing.author', ${last}, true)");
        self.call(&sql, &[arguments, &[author]].concat()).await
    }

    async fn call(&self, sql: &str, arguments: &[Option<&str>]) -> Result<String, DatabaseError> {
        if arguments.iter().flatten().any(|text| text.contains('\0')) {
            return Err(DatabaseError::zero_byte());
        }
        let typed: Vec<Argument<'_>> = arguments.iter().map(|it| (it as _, Type::TEXT)).collect();
        json_of(&self.rows(sql, &typed).await?)
    }

    /// Like `json`, for a function that only reads. PostgreSQL cancels it after this time.
    pub async fn read_within(
        &self,
        limit: Duration,
        function: &'static str,
        arguments: &[&str],
    ) -> Result<String, DatabaseError> {
        let begin =
            format!("{BEGIN} READ ONLY; SET LOCAL statement_timeout = {}", limit.as_millis());
        let typed: Vec<Argument<'_>> = arguments.iter().map(|it| (it as _, Type::TEXT)).collect();
        let (sql, mut client) = (call_of(function, typed.len()), self.client().await?);
        client.is_busy = true;
        let result =
            timeout(CALL_TIME_MAX, transaction(&client, [&begin, &sql, "ROLLBACK"], &typed)).await;
        json_of(&self.settle(client, result)?)
    }

    /// Runs one statement, and returns after its commit.
    pub(crate) fn rows<'a>(
        &'a self,
        sql: &'a str,
        arguments: &'a [Argument<'a>],
    ) -> BoxFuture<'a, Result<Vec<Row>, DatabaseError>> {
        Box::pin(async move {
            let mut client = self.client().await?;
            client.is_busy = true;
            let running = async {
                if !self.pool.is_strict.load(Ordering::Relaxed) {
                    match client.query_typed(sql, arguments).await {
                        // The default has changed since the connection began.
                        Err(error)
                            if error.code() == Some(&SqlState::T_R_SERIALIZATION_FAILURE) =>
                        {
                            self.pool.is_strict.store(true, Ordering::Relaxed);
                        }
                        result => return result,
                    }
                }
                Box::pin(transaction(&client, [BEGIN, sql, "COMMIT"], arguments)).await
            };
            let result = timeout(CALL_TIME_MAX, running).await;
            self.settle(client, result)
        })
    }

    /// Returns the connection to the pool, unless it has failed.
    fn settle<T>(
        &self,
        mut client: Connection,
        result: Result<Result<T, tokio_postgres::Error>, Elapsed>,
    ) -> Result<T, DatabaseError> {
        client.is_busy = false;
        let is_cancelled =
            matches!(&result, Ok(Err(error)) if error.code() == Some(&SqlState::QUERY_CANCELED));
        let result = match result {
            Ok(result) => result.map_err(DatabaseError::from),
            Err(_) => Err(no_answer()),
        };
        if !is_cancelled && result.as_ref().is_err_and(|error| error.code == "database_down") {
            self.pool.discard(client);
        }
        result
    }

    pub(crate) fn client(&self) -> BoxFuture<'_, Result<Connection, DatabaseError>> {
        Box::pin(async move {
            let client = self.pool.get(&self.calls, self.uses_reserve).await?;
            // A new connection may lead to another database.
            let is_new = Client::metrics(&client).recycle_count == 0 || !self.pool.knows_settings();
            let cluster = self.cluster.as_ref().filter(|it| is_new || it.is_check_due());
            if !is_new && cluster.is_none() {
                return Ok(client);
            }
            let checking = async {
                if let Some(cluster) = cluster {
                    cluster.check(&client).await?;
                }
                if is_new { self.pool.read_settings(&client).await } else { Ok(()) }
            };
            let checked = timeout(CALL_TIME_MAX, Box::pin(checking)).await;
            match checked {
                Ok(Ok(())) => Ok(client),
                Ok(Err(error)) => self.settle(client, Ok(Err(error))),
                Err(late) => self.settle(client, Err(late)),
            }
        })
    }
}

/// The first poll sends all three, so no transaction stays open if this future is dropped.
async fn transaction(
    client: &Client,
    [begin, sql, end]: [&str; 3],
    arguments: &[Argument<'_>],
) -> Result<Vec<Row>, tokio_postgres::Error> {
    let (began, rows, ended) = join3(
        client.batch_execute(begin),
        client.query_typed(sql, arguments),
        client.batch_execute(end),
    )
    .await;
    began.and(ended).and(rows)
}

fn call_of(function: &str, arguments: usize) -> String {
    let places: Vec<String> = (1..=arguments).map(|at| format!("${at}")).collect();
    format!("SELECT waxwing.{function}({})::text AS result", places.join(", "))
}

fn json_of(rows: &[Row]) -> Result<String, DatabaseError> {
    rows.first().and_then(|row| row.get("result")).ok_or_else(DatabaseError::no_schema)
}

pub(crate) fn no_answer() -> DatabaseError {
    DatabaseError::down(&format!("no answer within {} s", CALL_TIME_MAX.as_secs()))
}
