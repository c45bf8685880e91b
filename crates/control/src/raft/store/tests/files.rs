//! Files that were changed outside the store. Each one is refused with a clear error, or has
//! exactly the acknowledged content.

use std::fs;
use std::path::Path;

use redb::{Database, TableDefinition};
use waxwing_base::types::ClusterName;

use super::super::disk::Disk;
use super::super::{FILE, Store, StoreError};
use super::faulty::Faulty;
use super::{Expected, TestMember, cluster, contents_of, steps};
use crate::model::GroupId;

/// Bytes of a file with a complete history, and its expected content. `closed` tells whether the
/// database was closed.
async fn written(closed: bool) -> (Vec<u8>, Expected) {
    let disk = Faulty::default();
    let mut member = TestMember::of(
        Store::load_or_create(Disk::on(disk.clone()).unwrap(), &cluster(), 1).unwrap(),
    );
    for step in steps() {
        assert!(member.perform(&step).await);
    }
    let expected = member.expected.clone();
    let image = disk.image();
    drop(member);
    (if closed { disk.image() } else { image }, expected)
}

fn open(path: &Path) -> Result<Store, StoreError> {
    Store::open(path, &cluster(), 1)
}

#[tokio::test]
async fn flipped_bit_is_detected_or_has_no_effect() {
    let (image, expected) = written(true).await;
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(FILE);
    let used =
        image.chunks(4_096).enumerate().filter(|(_, page)| page.iter().any(|byte| *byte != 0));
    // Each byte of the header, and four bytes of every other used page.
    // Byte 9 has the flags, so each of its bits takes a turn.
    let mut places: Vec<usize> = (0..320).chain([9; 8]).collect();
    for (page, _) in used.skip(1) {
        places.extend((0..4).map(|part| page * 4_096 + part * 1_024 + page * 37 % 1_024));
    }
    let (mut refused, all) = (0, places.len());
    for (turn, place) in places.into_iter().enumerate() {
        let mut flipped = image.clone();
        flipped[place] ^= 1 << (turn % 8);
        fs::write(&path, flipped).unwrap();
        match open(&path) {
            Ok(store) => assert_eq!(contents_of(store).await, expected, "byte {place}"),
            Err(error) => {
                refused += 1;
                assert!(error.to_string().contains(FILE), "{error}");
            }
        }
    }
    assert!(refused > 100, "{refused} of {all} found");
}

#[tokio::test]
async fn changed_records_are_detected_in_valid_files() {
    let (image, _) = written(true).await;
    let log: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("log");
    let meta: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("meta");
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(FILE);
    let check = |change: &dyn Fn(&redb::WriteTransaction), expected: &str| {
        fs::write(&path, &image).unwrap();
        let db = Database::open(&path).unwrap();
        let transaction = db.begin_write().unwrap();
        change(&transaction);
        transaction.commit().unwrap();
        drop(db);
        let error = open(&path).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    };
    let read = |at: u64| {
        fs::write(&path, &image).unwrap();
        let db = Database::open(&path).unwrap();
        let read = redb::ReadableDatabase::begin_read(&db).unwrap().open_table(log).unwrap();
        redb::ReadableTable::get(&read, at).unwrap().unwrap().value().to_vec()
    };
    let (mut flipped, other) = (read(30), read(31));
    let last = flipped.len() - 1;
    flipped[last] ^= 1;
    let put = |at: u64, record: Vec<u8>| {
        move |tables: &redb::WriteTransaction| {
            tables.open_table(log).unwrap().insert(at, record.as_slice()).unwrap();
        }
    };
    check(&put(30, flipped), "checksum");
    check(&put(30, other), "entry 31 is in the place of entry 30");
    check(&put(99, read(30)), "is missing");
    check(&|tables| drop(tables.open_table(log).unwrap().remove(30).unwrap()), "30 is missing");
    check(&|tables| assert!(tables.delete_table(log).unwrap()), "not a control store");
    check(
        &|tables| drop(tables.open_table(meta).unwrap().remove("identity").unwrap()),
        "no identity",
    );
}

#[tokio::test]
async fn foreign_files_are_refused_and_not_changed() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(FILE);
    let (image, _) = written(true).await;
    let cut = image[..image.len() / 2].to_vec();
    for (bytes, expected) in [
        (b"SQLite format 3\0".to_vec(), "not a control store"),
        (vec![b'x'; 10_000], "not a control store"),
        (image[..100].to_vec(), "corrupt"),
        (cut, "corrupt"),
    ] {
        fs::write(&path, &bytes).unwrap();
        let error = open(&path).unwrap_err().to_string();
        assert!(error.contains(expected) && error.contains(FILE), "{error}");
        assert!(fs::read(&path).unwrap() == bytes, "{expected}: the file was changed");
    }
    fs::remove_file(&path).unwrap();
    let db = Database::create(&path).unwrap();
    let transaction = db.begin_write().unwrap();
    let foreign: TableDefinition<'_, u64, u64> = TableDefinition::new("accounts");
    transaction.open_table(foreign).unwrap().insert(1, 1).unwrap();
    transaction.commit().unwrap();
    drop(db);
    assert!(matches!(open(&path), Err(StoreError::Foreign { .. })));
    fs::create_dir(dir.path().join("dir")).unwrap();
    assert!(matches!(open(&dir.path().join("dir")), Err(StoreError::Open { .. })));
    assert!(matches!(open(&dir.path().join("no/where")), Err(StoreError::Open { .. })));
}

#[test]
fn store_belongs_to_one_process_and_one_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(FILE);
    let mut store = Store::open(&path, &cluster(), 42).unwrap();
    assert!(matches!(open(&path), Err(StoreError::Busy { .. })));
    let group = GroupId([3; 16]);
    store.join(group).unwrap();
    drop(store);
    let mut store = Store::open(&path, &cluster(), 43).unwrap();
    assert_eq!((store.identity().raft_id, store.identity().group), (42, Some(group)));
    store.forget(44).unwrap();
    drop(store);
    let store = Store::open(&path, &cluster(), 45).unwrap();
    assert_eq!((store.identity().raft_id, store.identity().group), (44, None));
    drop(store);
    let other = ClusterName::parse("other").unwrap();
    let error = Store::open(&path, &other, 1).unwrap_err().to_string();
    assert!(error.contains("cluster \"test\"") && error.contains("\"other\""), "{error}");
    use std::os::unix::fs::PermissionsExt as _;
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
}

#[tokio::test]
async fn unfinished_new_file_is_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(FILE);
    fs::write(path.with_extension("new"), [0; 5_000]).unwrap();
    assert_eq!(contents_of(open(&path).unwrap()).await, Expected::default());
    assert!(!path.with_extension("new").exists());
    // A file with its final name was complete, so an empty one has lost its content.
    for lost in [Vec::new(), vec![0; 5_000]] {
        fs::write(&path, lost).unwrap();
        assert!(matches!(open(&path), Err(StoreError::Corrupt { .. })));
    }
}
