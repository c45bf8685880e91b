//! Cuts the power at every write and sync of a history. Afterwards the store has every acknowledged
//! step, and the interrupted one completely or not at all. openraft must start from every result.

use openraft::StorageHelper;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::super::disk::Disk;
use super::super::{Changed, FILE, Store, StoreError, records};
use super::faulty::Faulty;
use super::released::released_files;
use super::{
    Expected, StoreStep, TestMember, cluster, contents_of, position, steps_with_installations,
};
use crate::model::GroupId;

fn store_on(disk: &Faulty) -> Result<Store, StoreError> {
    Store::load_or_create(Disk::on(disk.clone())?, &cluster(), 1)
}

/// Reads the store as openraft does when it starts, and applies what is committed.
async fn start_openraft(mut store: Store) {
    let committed = store.contents.committed;
    let (mut log, mut machine, reader) = store.split(Changed::default());
    let state = StorageHelper::new(&mut log, &mut machine).get_initial_state().await;
    let state = state.expect("openraft starts");
    assert!(reader.applied_position() >= committed, "{committed:?} is not applied");
    assert_eq!(state.committed, reader.applied_position());
}

/// Runs a history until the disk fails after `ops` operations. Then the store must have the
/// acknowledged steps, with or without the interrupted one.
async fn crash_after(ops: u64, seed: u64) {
    let disk = Faulty::failing_after(ops);
    let mut rng = SmallRng::seed_from_u64(seed.wrapping_add(ops));
    let mut random = || rng.random::<u64>();
    // The file has another name until it is complete, so it would be created again.
    let Ok(store) = store_on(&disk) else { return };
    let mut member = TestMember::of(store);
    let mut interrupted = None;
    for step in steps_with_installations() {
        let after = member.after(&step);
        if !member.perform(&step).await {
            interrupted = Some(after);
            break;
        }
    }
    // The power also fails while the store opens again.
    let image = disk.after_power_cut(&mut random);
    let again = Faulty::failing_after(random() % 20);
    again.refill(image.clone());
    drop(store_on(&again));
    for image in [image, again.after_power_cut(&mut random)] {
        let store = store_on(&Faulty::holding(image.clone()));
        let store = store.unwrap_or_else(|error| panic!("operation {ops}, seed {seed}: {error}"));
        let found = contents_of(store).await;
        let is_right = found == member.expected || Some(&found) == interrupted.as_ref();
        assert!(is_right, "operation {ops}, seed {seed}: {found:#?}\n{:#?}", member.expected);
        let store = store_on(&Faulty::holding(image)).unwrap();
        assert!(!store.was_reset(), "operation {ops}, seed {seed}: entries are missing");
        start_openraft(store).await;
    }
}

#[tokio::test]
async fn power_cuts_lose_no_acknowledged_write() {
    let disk = Faulty::default();
    let mut member = TestMember::of(store_on(&disk).unwrap());
    for step in steps_with_installations() {
        assert!(member.perform(&step).await);
    }
    let total = disk.ops();
    assert!(total > 100, "only {total} operations");
    let every = std::env::var("WAXWING_CRASHES").ok().and_then(|text| text.parse().ok());
    for seed in 0..every.unwrap_or(1_u64) {
        for ops in 0..=total {
            crash_after(ops, seed).await;
        }
    }
}

/// Stops the opening and closing of this file at each write and flush, by a kill and by a power
/// cut. The next start must find the same content each time.
fn stop_opening_and_closing(image: &[u8], what: &str) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(FILE);
    let load = |disk: &Disk| disk.read_now(records::load).unwrap().map(|it| format!("{it:?}"));
    let content = |image: Vec<u8>, ops: u64| {
        std::fs::write(&path, image).unwrap();
        load(&Disk::open(&path).unwrap_or_else(|error| panic!("{what}, operation {ops}: {error}")))
    };
    let (expected, mut rng) = (content(image.to_vec(), 0), SmallRng::seed_from_u64(1));
    for ops in 0.. {
        let disk = Faulty::failing_after(ops);
        disk.refill(image.to_vec());
        drop(Disk::on(disk.clone()));
        for image in [disk.image(), disk.after_power_cut(|| rng.random())] {
            assert!(content(image, ops) == expected, "{what}, operation {ops}");
        }
        if disk.ops() <= ops {
            assert!(ops > 5 && expected.is_some(), "{what} has only {ops} operations");
            return;
        }
    }
}

#[tokio::test]
async fn stop_while_opening_or_closing_loses_nothing() {
    let disk = Faulty::default();
    let mut member = TestMember::of(store_on(&disk).unwrap());
    for step in steps_with_installations() {
        assert!(member.perform(&step).await);
    }
    let (killed, join) =
        (disk.image(), |disk: &Faulty| store_on(disk).ok()?.join(GroupId([9; 16])).ok());
    drop(member);
    stop_opening_and_closing(&disk.image(), "a closed file");
    for ops in 0.. {
        let disk = Faulty::failing_after(ops);
        disk.refill(killed.clone());
        let has_written = join(&disk).is_some();
        stop_opening_and_closing(&disk.image(), &format!("a file after {ops} operations"));
        if has_written {
            break;
        }
    }
}

#[test]
fn stop_while_opening_released_file_loses_nothing() {
    for file in released_files() {
        let image = zstd::decode_all(&*std::fs::read(&file).unwrap()).unwrap();
        stop_opening_and_closing(&image, &file.display().to_string());
    }
}

/// Version 0.1.0 purged the log before the snapshot that replaced it was durable.
#[tokio::test]
async fn store_with_missing_entries_is_reset() {
    for (id, snapshot) in [(2, true), (2, false), (1, true)] {
        let disk = Faulty::default();
        let store = Store::load_or_create(Disk::on(disk.clone()).unwrap(), &cluster(), id).unwrap();
        let mut member = TestMember::of(store);
        let steps = [
            StoreStep::Vote(1),
            StoreStep::Append(1, 0..30),
            StoreStep::Apply(20),
            StoreStep::Snapshot,
        ];
        for step in steps.into_iter().take(if snapshot { 4 } else { 3 }) {
            assert!(member.perform(&step).await);
        }
        let at = position(1, if snapshot { 40 } else { 10 });
        let purge = |tables: &redb::WriteTransaction| records::purge(tables, &at);
        Disk::clone(&member.disk).write_now(purge).unwrap();
        let again =
            Store::load_or_create(Disk::on(Faulty::holding(disk.image())).unwrap(), &cluster(), 9);
        if id == 1 && snapshot {
            // The only voter: no other node has those entries.
            assert!(matches!(again, Err(StoreError::Corrupt { .. })), "{again:?}");
            continue;
        }
        let store = again.unwrap();
        assert!(store.was_reset());
        assert_eq!((store.identity().raft_id, store.identity().group), (9, None));
        assert_eq!(store.durable_progress(), None);
        assert_eq!(contents_of(store).await, Expected::default());
    }
}
