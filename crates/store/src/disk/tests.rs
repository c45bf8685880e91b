//! Tests of the store in the data directory.

use redb::{BackendError, StorageBackend};

use super::*;
use crate::Section;

const VALUE: &[u8] = b"a stored message";

fn key(number: u8) -> Key {
    Section::Items.key(&[&[number]])
}

async fn filled() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let rows = (0..5).map(|number| (key(number), Some(VALUE.to_vec()))).collect();
    DiskStore::new(dir.path()).write(Arc::new(Changes { rows, cleared: vec![] })).await.unwrap();
    dir
}

#[tokio::test]
async fn write_clears_ranges_before_it_adds_rows() {
    let dir = filled().await;
    let (store, rows) = (DiskStore::new(dir.path()), vec![(key(1), Some(vec![])), (key(4), None)]);
    store.write(Arc::new(Changes { cleared: vec![key(0)..key(3)], rows })).await.unwrap();
    let expected = [(key(1), vec![]), (key(3), VALUE.to_vec())];
    assert_eq!(store.read(Section::Items.all()).await.unwrap(), expected);
}

#[tokio::test]
async fn read_creates_no_file() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(DiskStore::new(dir.path()).read(Section::Items.all()).await, Ok(vec![]));
    assert!(!dir.path().join(FILE).exists());
}

/// A node that stops can have a write in the queue of Tokio's blocking threads.
#[tokio::test]
async fn write_during_close_leaves_store_complete() {
    let dir = filled().await;
    let store = DiskStore::new(dir.path());
    let changes = Arc::new(Changes { rows: vec![(key(9), Some(vec![]))], cleared: vec![] });
    store.write(changes.clone()).await.unwrap();
    for _ in 0..20 {
        let closed = store.clone();
        let closing = std::thread::spawn(move || closed.close());
        let is_open = || store.0.open.try_lock().is_some_and(|it| it.is_some());
        while !closing.is_finished() && is_open() {
            std::thread::yield_now();
        }
        assert_eq!(store.write(changes.clone()).await, Ok(()));
        closing.join().unwrap();
        store.read(Section::Items.all()).await.unwrap();
    }
    assert!(!DiskStore::new(dir.path()).is_behind());
}

#[tokio::test]
async fn damaged_file_is_kept_aside() {
    let damages: [fn(&mut Vec<u8>); 4] = [
        |bytes| bytes.truncate(bytes.len() / 2),
        |bytes| bytes.truncate(20),
        |bytes| bytes.fill(7),
        |bytes| {
            while let Some(at) = bytes.windows(VALUE.len()).position(|it| it == VALUE) {
                bytes[at] ^= 1;
            }
        },
    ];
    for (case, damage) in damages.into_iter().enumerate() {
        let dir = filled().await;
        let mut bytes = fs::read(dir.path().join(FILE)).unwrap();
        damage(&mut bytes);
        fs::write(dir.path().join(FILE), bytes).unwrap();
        let store = DiskStore::new(dir.path());
        assert_eq!(store.read(Section::Items.all()).await, Ok(vec![]), "{case}");
        assert!(store.damage().is_some() && dir.path().join(DAMAGED_FILE).exists(), "{case}");
    }
}

/// Copies the files of its directory before each flush, if that has the folder `KILLS`. A copy is
/// what a kill at that flush leaves.
#[derive(Debug)]
pub(super) struct Killed(pub(super) FileBackend, pub(super) PathBuf);

const KILLS: &str = "kills";

impl StorageBackend for Killed {
    fn len(&self) -> Result<u64, BackendError> {
        self.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.0.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.0.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        if let Ok(earlier) = fs::read_dir(self.1.join(KILLS)) {
            let copy = self.1.join(KILLS).join(earlier.count().to_string());
            fs::create_dir(&copy)?;
            for file in fs::read_dir(&self.1)?.flatten().filter(|it| it.path().is_file()) {
                fs::copy(file.path(), copy.join(file.file_name()))?;
            }
        }
        self.0.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.0.write(offset, data)
    }
}

/// Opens the store, adds a row and closes it. After a kill at any flush, the store must have its
/// earlier rows, with or without the new one. Returns the directories that the kills leave.
async fn kill_at_each_flush(dir: &Path) -> Vec<PathBuf> {
    let all = || vec![]..vec![u8::MAX; 2];
    fs::create_dir(dir.join(KILLS)).unwrap();
    let store = DiskStore::new(dir);
    let before = store.read(all()).await.unwrap();
    let rows = vec![(key(u8::try_from(before.len() % 200).unwrap()), Some(VALUE.to_vec()))];
    store.write(Arc::new(Changes { rows, cleared: vec![] })).await.unwrap();
    let after = store.read(all()).await.unwrap();
    store.close();
    assert_eq!(store.damage(), None, "{}", dir.display());
    let kills: Vec<_> =
        fs::read_dir(dir.join(KILLS)).unwrap().map(|it| it.unwrap().path()).collect();
    assert!(kills.len() > 2 && before != after, "{}", dir.display());
    for kill in &kills {
        // The check must not repair the copy.
        let copy = tempfile::tempdir().unwrap();
        let _ = fs::copy(kill.join(FILE), copy.path().join(FILE));
        let store = DiskStore::new(copy.path());
        let found = store.read(all()).await.unwrap();
        assert_eq!(store.damage(), None, "{}", kill.display());
        assert!(found == before || found == after, "{}", kill.display());
    }
    kills
}

#[tokio::test]
async fn kill_at_any_flush_damages_nothing() {
    let (new, closed) = (tempfile::tempdir().unwrap(), filled().await);
    for dir in [new.path(), closed.path()] {
        for killed in kill_at_each_flush(dir).await {
            kill_at_each_flush(&killed).await;
        }
    }
}

#[tokio::test]
async fn kill_while_opening_released_file_damages_nothing() {
    let releases = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../testdata/released");
    let packed =
        |release: fs::DirEntry| fs::read(release.path().join("rules/history.redb.zst")).ok();
    let files: Vec<_> = fs::read_dir(releases).unwrap().flatten().filter_map(packed).collect();
    assert!(!files.is_empty());
    for file in files {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(FILE), zstd::decode_all(&*file).unwrap()).unwrap();
        kill_at_each_flush(dir.path()).await;
    }
}
