//! The store in the table `waxwing.history`, which all nodes and instances share.

use std::ops::Range;
use std::sync::Arc;

use async_trait::async_trait;
use tokio_postgres::types::Type;
use waxwing_store::{Changes, Key, Store};

use crate::Database;
use crate::connection::Argument;

const READ: &str = "SELECT * FROM waxwing._read_history($1, $2, $3, $4)";
const WRITE: &str = "SELECT waxwing._write_history($1, $2, $3, $4)";
const CLOCK: &str = "SELECT (extract(epoch FROM clock_timestamp()) * 1000)::int8";
/// Limits for one call, so that it ends in time.
const PAGE_ROWS: i64 = 10_000;
const PAGE_BYTES: i64 = 8 << 20;

#[async_trait]
impl Store for Database {
    async fn read(&self, mut keys: Range<Key>) -> Result<Vec<(Key, Vec<u8>)>, String> {
        let mut all: Vec<(Key, Vec<u8>)> = Vec::new();
        loop {
            let arguments: [Argument<'_>; 4] = [
                (&keys.start, Type::BYTEA),
                (&keys.end, Type::BYTEA),
                (&PAGE_ROWS, Type::INT8),
                (&PAGE_BYTES, Type::INT8),
            ];
            let rows = self.rows(READ, &arguments).await.map_err(|error| error.to_string())?;
            let bytes: usize = rows.iter().map(|row| row.get::<_, &[u8]>("value").len()).sum();
            all.extend(rows.iter().map(|row| (row.get("key"), row.get("value"))));
            let is_full = rows.len() as i64 == PAGE_ROWS || bytes as i64 >= PAGE_BYTES;
            let Some((last, _)) = all.last().filter(|_| is_full) else { return Ok(all) };
            keys.start = [&last[..], &[0]].concat();
        }
    }

    async fn write(&self, changes: Arc<Changes>) -> Result<(), String> {
        let (lows, highs): (Vec<_>, Vec<_>) =
            changes.cleared.iter().map(|it| (&it.start, &it.end)).unzip();
        let (keys, values): (Vec<_>, Vec<_>) =
            changes.rows.iter().map(|(key, it)| (key, it.as_ref())).unzip();
        let arguments: [Argument<'_>; 4] = [
            (&lows, Type::BYTEA_ARRAY),
            (&highs, Type::BYTEA_ARRAY),
            (&keys, Type::BYTEA_ARRAY),
            (&values, Type::BYTEA_ARRAY),
        ];
        self.rows(WRITE, &arguments).await.map(drop).map_err(|error| error.to_string())
    }

    async fn clock_ms(&self) -> Result<Option<u64>, String> {
        let rows = self.rows(CLOCK, &[]).await.map_err(|error| error.to_string())?;
        Ok(rows.first().and_then(|row| row.get::<_, i64>(0).try_into().ok()))
    }

    fn is_shared(&self) -> bool {
        true
    }
}
