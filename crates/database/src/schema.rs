//! Creates, checks and removes the schema `waxwing`.
//!
//! Invariant: a migration keeps all that the last release calls, and never replaces the functions
//! of a newer version. So nodes of two versions can share a schema.

use std::time::Duration;

use tokio::time::sleep;
use tokio_postgres::error::SqlState;

use crate::{Database, DatabaseError};

pub(crate) const VERSION: i32 = 6;
const FILES: &[&str] = &[
    include_str!("../sql/schema.sql"),
    include_str!("../sql/binding.sql"),
    include_str!("../sql/bookmarks.sql"),
    include_str!("../sql/traces.sql"),
    include_str!("../sql/records.sql"),
    include_str!("../sql/enqueue.sql"),
    include_str!("../sql/jobs.sql"),
    include_str!("../sql/rounds.sql"),
    include_str!("../sql/crashes.sql"),
    include_str!("../sql/clock.sql"),
    include_str!("../sql/outbox.sql"),
    include_str!("../sql/changes/columns.sql"),
    include_str!("../sql/instances.sql"),
    include_str!("../sql/history.sql"),
    include_str!("../sql/state.sql"),
    include_str!("../sql/runs.sql"),
    include_str!("../sql/batches.sql"),
    include_str!("../sql/progress.sql"),
    include_str!("../sql/changes/triggers.sql"),
    include_str!("../sql/changes/checks.sql"),
    include_str!("../sql/changes/roles.sql"),
    include_str!("../sql/changes/send.sql"),
    include_str!("../sql/changes/formats.sql"),
    include_str!("../sql/restore.sql"),
    include_str!("../sql/workers.sql"),
    include_str!("../sql/operators.sql"),
    include_str!("../sql/search.sql"),
    include_str!("../sql/finish.sql"),
];
/// Makes migrations wait for each other.
const LOCK: &str = "SELECT pg_advisory_xact_lock(7400);";
/// A migration gives way to open transactions after less than a second, and then tries again.
const TRIES: u32 = 10;
const PAUSE: Duration = Duration::from_millis(500);

/// The statements that create or upgrade the schema. They must run in one transaction.
pub fn migration_sql() -> String {
    format!("{LOCK}\n\n{}", FILES.join("\n"))
}

impl Database {
    /// Also repairs rights and owners. Returns whether the schema has changed.
    pub async fn migrate(&self) -> Result<bool, DatabaseError> {
        // The driver would log a notice for each object that exists.
        let sql = format!(
            "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; \
             SET LOCAL client_min_messages = warning; {}",
            migration_sql()
        );
        for _ in 0..TRIES {
            match self.check_schema().await {
                Err(error) if error.code == "database_schema" => {}
                Err(error) => return Err(error),
                Ok(()) => return Ok(self.json("repair", &[]).await? == "true"),
            }
            match self.client().await?.batch_execute(&sql).await {
                Err(error) if error.code() == Some(&SqlState::LOCK_NOT_AVAILABLE) => {}
                Err(error) => return Err(error.into()),
                // A busy table's watch can be repaired only after the migration's locks have ended.
                Ok(()) => return self.json("repair", &[]).await.map(|_| true),
            }
            sleep(PAUSE).await;
        }
        let message = "an open transaction uses the tables of the schema waxwing";
        Err(DatabaseError::new("conflict", message, "try again when it has ended"))
    }

    /// Deletes the schema with all jobs and messages, and the triggers of all watches.
    pub async fn remove(&self) -> Result<(), DatabaseError> {
        let sql = format!("{LOCK} DROP SCHEMA IF EXISTS waxwing CASCADE");
        Ok(self.client().await?.batch_execute(&sql).await?)
    }

    /// Fails unless this program can use the schema.
    pub(crate) async fn check_schema(&self) -> Result<(), DatabaseError> {
        let rows = self.rows("SELECT version, lowest FROM waxwing.meta", &[]).await?;
        match rows.first().map(|row| (row.get::<_, i32>("version"), row.get::<_, i32>("lowest"))) {
            Some((version, lowest)) if lowest > VERSION => Err(DatabaseError::new(
                "database_too_new",
                format!("the schema has version {version}, and this program knows {VERSION}"),
                "upgrade to a newer version of waxwing",
            )),
            Some((version, _)) if version >= VERSION => Ok(()),
            _ => Err(DatabaseError::no_schema()),
        }
    }
}
