//! Files of earlier releases. This version writes their records again with the same bytes. So a
//! release can read the log and the snapshots of this version.

use std::fs;
use std::path::{Path, PathBuf};

use redb::{Database, ReadableDatabase as _, ReadableTable as _, TableDefinition};

use super::super::FILE;
use super::super::records::{LogEntry, record_of};
use super::{EntryPayload, position};
use crate::codec::{Kind, open, verify};
use crate::model::{Batch, Change, Command, ControlState};

const LOG: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("log");
const SNAPSHOT: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("snapshot");

/// The packed files of all nodes of all releases.
pub(super) fn released_files() -> Vec<PathBuf> {
    let releases = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../testdata/released");
    let releases = fs::read_dir(releases).unwrap().map(|entry| entry.unwrap().path());
    let data = releases.filter(|path| path.is_dir()).map(|release| release.join("data"));
    let nodes = data.flat_map(|data| fs::read_dir(data).unwrap());
    nodes.map(|node| node.unwrap().path().join(format!("{FILE}.zst"))).collect()
}

#[test]
fn released_records_keep_their_bytes() {
    let (mut entries, mut snapshots) = (0, 0);
    for file in released_files() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(FILE);
        fs::write(&path, zstd::decode_all(&*fs::read(&file).unwrap()).unwrap()).unwrap();
        let db = Database::open(&path).unwrap();
        let tables = db.begin_read().unwrap();
        for record in tables.open_table(LOG).unwrap().range(..).unwrap() {
            let (index, record) = record.unwrap();
            let entry: LogEntry = open(Kind::Entry, record.value()).unwrap();
            let (at, written) = record_of(&entry).unwrap();
            let is_same = at == index.value() && written == record.value();
            assert!(is_same, "{}: {entry:?}", file.display());
            entries += 1;
        }
        if let Some(record) = tables.open_table(SNAPSHOT).unwrap().get("state").unwrap() {
            let state = ControlState::from_snapshot(record.value()).unwrap();
            assert!(state.to_snapshot().unwrap() == record.value(), "{}", file.display());
            snapshots += 1;
        }
    }
    assert!(entries > 0 && snapshots > 0, "{entries} entries and {snapshots} snapshots");
}

/// A release that does not know a command must be able to name the reason when it opens the log.
#[test]
fn entry_with_new_command_has_newer_format() {
    let format = |change| {
        let commands = vec![Command { by: "test".into(), change }];
        let payload = EntryPayload::Normal(Batch { at_ms: 5, commands });
        let (_, record) = record_of(&LogEntry { log_id: position(1, 1), payload }).unwrap();
        verify(Kind::Entry, &record).unwrap().0
    };
    assert_eq!(format(Change::RevokeKey { id: "a".into() }), 1);
    assert_eq!(format(Change::UseFormat(2)), 2);
}
