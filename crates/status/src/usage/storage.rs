//! Keeps the ledger across a restart: in the file `usage.json`, or else in the database.
//!
//! Invariant: a write follows a read, so it drops only starts that the ledger has forgotten.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Arc;

use waxwing_runtime::{files, log};
use waxwing_store::{Changes, Section, SharedStore};

use super::NodeUsage;
use super::ledger::{Index, Ledger, StartId};

const FILE: &str = "usage.json";

#[derive(Debug, Clone)]
pub enum UsageStorage {
    DataDir(PathBuf),
    /// One row for each start. Other nodes and instances write there too.
    Database(SharedStore),
}

impl UsageStorage {
    pub(super) const fn is_shared(&self) -> bool {
        matches!(self, Self::Database(_))
    }

    #[expect(clippy::disallowed_methods, reason = "runs in `files::call`")]
    pub(super) async fn read(&self) -> Result<Vec<NodeUsage>, String> {
        match self {
            Self::DataDir(dir) => {
                let path = dir.join(FILE);
                let read = files::call(&path.clone(), move || {
                    match std::fs::read(&path) {
                    Ok(json) => Ok(serde_json::from_slice(&json).unwrap_or_else(|error| {
                        log::error!(%error, path = %path.display(), "the stored usage is damaged, and is lost");
                        Vec::new()
                    })),
                    Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
                    Err(error) => Err(format!("can't read {FILE}: {error}")),
                }
                });
                read.await
            }
            Self::Database(store) => {
                let rows = store.read(Section::Usage.all()).await?;
                Ok(rows.iter().flat_map(|(_, json)| serde_json::from_slice(json)).collect())
            }
        }
    }

    /// `stored` lists what the storage has.
    pub(super) async fn write(&self, ledger: Ledger, stored: &Index) -> Result<(), String> {
        match self {
            Self::DataDir(dir) => {
                let path = dir.join(FILE);
                let write = files::call(&path.clone(), move || {
                    files::replace(&path, &serde_json::to_string(&Vec::from_iter(ledger.iter()))?)
                });
                write.await.map_err(|error| format!("can't write {FILE}: {error}"))
            }
            Self::Database(store) => {
                let index = ledger.index();
                let added = index.iter().filter(|it| !stored.contains(it)).map(|it| {
                    (key(it), ledger.get(&it.0).and_then(|start| serde_json::to_vec(start).ok()))
                });
                let dropped = stored.iter().filter(|it| !index.contains(it));
                let rows = added.chain(dropped.map(|it| (key(it), None))).collect();
                store.write(Arc::new(Changes { rows, cleared: Vec::new() })).await
            }
        }
    }
}

/// Final totals have a row of their own, so that no late writer replaces them by an open start.
fn key((StartId { name, since }, is_final): &(StartId, bool)) -> Vec<u8> {
    Section::Usage.key(&[&[u8::from(*is_final)], since.as_bytes(), name.as_bytes()])
}
