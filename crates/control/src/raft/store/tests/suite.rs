//! openraft's suite for stores, against a file and against memory.

use openraft::testing::{StoreBuilder, Suite};
use tempfile::TempDir;
use waxwing_base::types::ClusterName;

use super::super::super::types::{StorageError, TypeConfig};
use super::super::{Changed, FILE, LogStore, Machine, Store};

struct OnDisk;
struct InMemory;

fn cluster() -> ClusterName {
    ClusterName::parse("test").unwrap()
}

impl StoreBuilder<TypeConfig, LogStore, Machine, TempDir> for OnDisk {
    async fn build(&self) -> Result<(TempDir, LogStore, Machine), StorageError> {
        let dir = tempfile::tempdir().unwrap();
        let mut store = Store::open(&dir.path().join(FILE), &cluster(), 1).unwrap();
        let (log, machine, _) = store.split(Changed::default());
        Ok((dir, log, machine))
    }
}

impl StoreBuilder<TypeConfig, LogStore, Machine> for InMemory {
    async fn build(&self) -> Result<((), LogStore, Machine), StorageError> {
        let mut store = Store::in_memory(&cluster(), 1).unwrap();
        let (log, machine, _) = store.split(Changed::default());
        Ok(((), log, machine))
    }
}

#[test]
fn store_on_disk_passes_openraft_suite() {
    Suite::test_all(OnDisk).unwrap();
}

#[test]
fn store_in_memory_passes_openraft_suite() {
    Suite::test_all(InMemory).unwrap();
}
