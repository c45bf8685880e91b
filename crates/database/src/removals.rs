//! Keeps the removed users in the database, for other instances and for nodes without a disk.
//!
//! Invariant: each removal of the Raft state reaches the database, also one that an older node has
//! accepted, or one from a time when the database was down.

use std::time::Duration;

use tokio::time::{sleep, timeout};
use tokio_postgres::Row;
use tokio_postgres::types::Type;
use waxwing_control::model::refused_tokens::Removal;
use waxwing_control::service::ChangeCursor;

use crate::connection::Argument;
use crate::dispatcher::{POLL_MAX, Shared};
use crate::{Database, DatabaseError, Dispatcher};

const BATCH_MAX: usize = 5_000;
/// How long a removal waits for the database and for other instances.
const CONFIRM_MAX: Duration = Duration::from_secs(3);
/// Listed among the unconfirmed nodes. No node can have this name.
const DATABASE: &str = "(database)";
const STORE: &str = "SELECT waxwing._store_removals($1, $2, $3) AS revision";
const READ: &str = "SELECT target, before_s, until_s, revision FROM waxwing.removals
    WHERE revision > $1 ORDER BY revision LIMIT 5000";
const BEHIND: &str = "SELECT DISTINCT split_part(id, '/', 1) AS name FROM waxwing._unlinked($1)
    WHERE applied < $2";

/// How far this node has read and written.
#[derive(Debug, Default)]
pub(crate) struct RemovalSync {
    pub(crate) applied: i64,
    /// `None` while the database may lack any removal.
    written: Option<ChangeCursor>,
}

impl RemovalSync {
    pub(crate) async fn read(&mut self, shared: &Shared) -> Result<(), DatabaseError> {
        loop {
            let arguments: [Argument<'_>; 1] = [(&self.applied, Type::INT8)];
            let rows = shared.database.rows(READ, &arguments).await?;
            let Some(last) = rows.last() else { return Ok(()) };
            shared.deps.broker.apply_removals(&rows.iter().filter_map(parse).collect::<Vec<_>>());
            self.applied = last.get("revision");
        }
    }

    pub(crate) async fn write(&mut self, shared: &Shared) -> Result<(), DatabaseError> {
        let (control, now_s) = (&shared.deps.control, shared.deps.clock.unix_ms() / 1_000);
        let is_current = self.written.is_some();
        let mut cursor = self.written.take().unwrap_or_default();
        let users = control.removed_since(&mut cursor).filter(|_| is_current);
        let mut removals = control.read(|state| state.removals(users.as_ref(), now_s));
        removals.retain(|it| !shared.deps.broker.has_stored_removal(it));
        for batch in removals.chunks(BATCH_MAX) {
            store(&shared.database, batch).await?;
        }
        self.written = Some(cursor);
        Ok(())
    }
}

/// `None` for a row of a newer version.
fn parse(row: &Row) -> Option<Removal> {
    let (namespace, user, topic) = serde_json::from_str(row.get("target")).ok()?;
    let [before_s, until_s] = ["before_s", "until_s"].map(|it| i64::cast_unsigned(row.get(it)));
    Some(Removal { namespace, user, topic, before_s, until_s })
}

async fn store(database: &Database, removals: &[Removal]) -> Result<i64, DatabaseError> {
    let target = |it: &Removal| serde_json::json!([it.namespace, it.user, it.topic]).to_string();
    let targets: Vec<_> = removals.iter().map(target).collect();
    let (befores, untils): (Vec<_>, Vec<_>) =
        removals.iter().map(|it| (it.before_s.cast_signed(), it.until_s.cast_signed())).unzip();
    let arguments: [Argument<'_>; 3] =
        [(&targets, Type::TEXT_ARRAY), (&befores, Type::INT8_ARRAY), (&untils, Type::INT8_ARRAY)];
    let rows = database.rows(STORE, &arguments).await?;
    rows.first().map(|row| row.get("revision")).ok_or_else(DatabaseError::no_schema)
}

/// Stores a removal, and returns the unlinked nodes that have not applied it in time.
pub(crate) async fn share(dispatcher: &Dispatcher, removal: &Removal) -> Vec<String> {
    let shared = &dispatcher.0;
    let mut unconfirmed = shared.instances.view.lock().others.clone();
    if !shared.deps.control.is_durable() {
        unconfirmed.push(DATABASE.to_owned());
    }
    let confirming = async {
        let database = dispatcher.database()?;
        let revision = store(database, std::slice::from_ref(removal)).await?;
        let arguments: [Argument<'_>; 2] = [(&shared.me, Type::TEXT), (&revision, Type::INT8)];
        loop {
            let rows = database.rows(BEHIND, &arguments).await?;
            unconfirmed = rows.iter().map(|row| row.get("name")).collect();
            if unconfirmed.is_empty() {
                return Ok::<(), DatabaseError>(());
            }
            sleep(POLL_MAX).await;
        }
    };
    // After a failure, `RemovalSync::write` stores the removal.
    let _ = timeout(CONFIRM_MAX, confirming).await;
    unconfirmed
}
