//! Enqueues the jobs of cron entries.
//!
//! Invariant: only the clock of the database counts. After an outage, an entry enqueues one job.

use tokio_postgres::types::Type;

use crate::{Database, DatabaseError, Schedule};

/// `sql/clock.sql` needs the comparison with `until`.
const DUE: &str =
    "SELECT namespace, name, pattern, zone, (extract(epoch FROM now()) * 1000)::bigint AS now_ms
    FROM waxwing.crons WHERE (next_at IS NULL OR next_at <= now())
        AND now() < (SELECT until FROM waxwing.meta)
    ORDER BY next_at LIMIT 1000";
const ADVANCE: &str = "SELECT waxwing._advance_cron(namespace, name, pattern, zone, next_ms, fault)
    FROM unnest($1, $2, $3, $4, $5, $6) due (namespace, name, pattern, zone, next_ms, fault)";

pub(crate) async fn advance(database: &Database) -> Result<(), DatabaseError> {
    let due = database.rows(DUE, &[]).await?;
    if due.is_empty() {
        return Ok(());
    }
    let [namespaces, names, patterns, zones]: [Vec<&str>; 4] =
        ["namespace", "name", "pattern", "zone"]
            .map(|column| due.iter().map(|row| row.get(column)).collect());
    let (times, faults): (Vec<Option<i64>>, Vec<Option<String>>) = (due.iter())
        .map(|row| match Schedule::parse(row.get("pattern"), row.get("zone")) {
            Ok(schedule) => (schedule.next_after(row.get("now_ms")), None),
            Err(fault) => (None, Some(fault)),
        })
        .unzip();
    let arguments: [crate::connection::Argument<'_>; 6] = [
        (&namespaces, Type::TEXT_ARRAY),
        (&names, Type::TEXT_ARRAY),
        (&patterns, Type::TEXT_ARRAY),
        (&zones, Type::TEXT_ARRAY),
        (&times, Type::INT8_ARRAY),
        (&faults, Type::TEXT_ARRAY),
    ];
    database.rows(ADVANCE, &arguments).await.map(drop)
}
