//! The store in the data directory. The first write creates the file.
//!
//! Invariant: no row is read from a file before all its checksums are verified.

use std::fs::{self, File, OpenOptions};
use std::io::ErrorKind;
use std::ops::Range;
use std::os::unix::fs::OpenOptionsExt as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use parking_lot::Mutex;
use redb::backends::FileBackend;
use redb::{
    CompactionMode, Database, Error, ReadOnlyTable, ReadableDatabase as _, ReadableTable,
    TableDefinition, TableError,
};
use waxwing_runtime::{files, log};

use crate::{Changes, Key, Store};

const FILE: &str = "history.redb";
/// The file has this name until it is complete. After a crash, it would look damaged.
const NEW_FILE: &str = "history.new";
const DAMAGED_FILE: &str = "history.redb.damaged";
/// An empty file, which a full disk usually still takes. See `Store::is_behind`.
const BEHIND_FILE: &str = "history.behind";
/// The name has the number of the format.
const ROWS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("rows-1");
/// Clients read from the logs in memory, so the cache only serves writes.
const CACHE_BYTES: usize = 2 << 20;
/// Number of rows in one step of `Store::shrink`. Each may need a page of the reserve.
const SHRINK_ROWS: usize = 256;
/// Other writes can use the reserve, so the store fills it after so many calls of `set_caught_up`.
const RESERVE_ROUNDS: u64 = 60;

#[derive(Debug, Clone)]
pub struct DiskStore(Arc<Disk>);

#[derive(Debug)]
struct Disk {
    dir: PathBuf,
    /// `None` after an error, because redb then refuses all writes until it opens the file again.
    open: Mutex<Option<Database>>,
    damage: OnceLock<String>,
    has_worked: AtomicBool,
    is_behind: AtomicBool,
    hides_loss: AtomicBool,
    is_full: AtomicBool,
    /// Number of calls of `set_caught_up`.
    rounds: AtomicU64,
}

impl DiskStore {
    #[expect(clippy::disallowed_methods, reason = "runs at the start")]
    pub fn new(dir: &Path) -> Self {
        Self(Arc::new(Disk {
            dir: dir.into(),
            open: Mutex::default(),
            damage: OnceLock::new(),
            has_worked: false.into(),
            is_behind: dir.join(BEHIND_FILE).exists().into(),
            hides_loss: false.into(),
            is_full: false.into(),
            rounds: 0.into(),
        }))
    }

    /// Runs on a thread that may block.
    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Disk) -> Result<T, String> + Send + 'static,
    ) -> Result<T, String> {
        let disk = self.0.clone();
        files::call(&self.0.dir.join(FILE), move || work(&disk)).await
    }
}

#[expect(clippy::disallowed_methods, reason = "`DiskStore::run` calls these methods")]
impl Disk {
    fn open(&self) -> Result<Database, Error> {
        let (path, new) = (self.dir.join(FILE), self.dir.join(NEW_FILE));
        if !path.try_exists()? {
            drop(self.open_file(&new, true)?);
            fs::rename(&new, &path)?;
        }
        File::open(&self.dir)?.sync_all()?;
        self.open_file(&path, false)
    }

    fn open_file(&self, path: &Path, is_new: bool) -> Result<Database, Error> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(is_new).truncate(is_new).mode(0o600);
        let file = options.open(path)?;
        let mut builder = Database::builder();
        builder.set_cache_size(CACHE_BYTES).set_check_integrity_on_open(true);
        let backend = FileBackend::new(file);
        #[cfg(test)]
        let backend = tests::Killed(backend, self.dir.clone());
        Ok(builder.create_with_backend(backend)?)
    }

    /// Moves a damaged file aside, and repeats the work with an empty one. Later damage is an error
    /// until the next start, because the caller relies on the rows that it has written.
    fn with<T>(&self, work: impl Fn(&mut Database) -> Result<T, Error>) -> Result<T, String> {
        let mut open = self.open.lock();
        let mut attempt = || {
            let caught = catch_unwind(AssertUnwindSafe(|| {
                let reopen = || files::with_reserve(&self.dir, is_full, || self.open());
                let mut database = open.take().map_or_else(reopen, Ok)?;
                work(&mut database).inspect(|_| *open = Some(database))
            }));
            caught.unwrap_or_else(|_| Err(Error::Corrupted("its pages are invalid".to_owned())))
        };
        let (path, aside) = (self.dir.join(FILE), self.dir.join(DAMAGED_FILE));
        let result = attempt().or_else(|error| {
            if !is_damage(&error) || self.has_worked.load(Ordering::Relaxed) {
                return Err(error);
            }
            fs::rename(&path, &aside)?;
            let damage = format!("{error}; the file is kept as {}", aside.display());
            log::error!("the stored history is damaged: {damage}");
            let _ = self.damage.set(damage);
            attempt()
        });
        self.has_worked.fetch_or(result.is_ok(), Ordering::Relaxed);
        self.is_full.fetch_or(result.as_ref().is_err_and(is_full), Ordering::Relaxed);
        result.map_err(|error| format!("{}: {error}", path.display()))
    }

    /// Lets the next process know that a write has failed.
    fn note_failure(&self) {
        self.is_behind.store(true, Ordering::Relaxed);
        let path = self.dir.join(BEHIND_FILE);
        let create = || File::create(&path).and_then(|_| File::open(&self.dir)?.sync_all());
        let is_noted =
            path.exists() || files::with_reserve(&self.dir, files::is_full, create).is_ok();
        self.hides_loss.store(!is_noted, Ordering::Relaxed);
    }

    fn shrink(&self, Changes { cleared, mut rows }: Changes) -> Result<(), String> {
        files::release_reserve(&self.dir);
        let step = |rows: &[(Key, Option<Vec<u8>>)]| {
            let changes = Changes { cleared: Vec::new(), rows: rows.to_vec() };
            self.with(|database| write(database, &changes))
        };
        let shrunk = rows.chunks(SHRINK_ROWS).try_for_each(step).and_then(|()| {
            for range in cleared {
                while let keys = self.with(|database| first_keys(database, &range))?
                    && !keys.is_empty()
                {
                    rows = keys.into_iter().map(|key| (key, None)).collect();
                    step(&rows)?;
                }
            }
            Ok(())
        });
        // The repeat of the failed write must not take the space.
        files::fill_reserve(&self.dir);
        shrunk
    }

    /// With `may_compact`, it returns the free pages of the file to a disk without room.
    fn restore_reserve(&self, may_compact: bool) {
        if !files::fill_reserve(&self.dir) && may_compact {
            let _ = self.with(|database| Ok(database.compact(CompactionMode::Balanced)?));
            files::fill_reserve(&self.dir);
        }
    }
}

fn is_full(error: &Error) -> bool {
    matches!(error, Error::Io(error) if files::is_full(error))
}

fn is_damage(error: &Error) -> bool {
    match error {
        Error::Io(error) => {
            matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof)
        }
        error => matches!(error, Error::Corrupted(_) | Error::UpgradeRequired(_)),
    }
}

type Rows = ReadOnlyTable<&'static [u8], &'static [u8]>;

/// Returns the default if the file has no rows yet.
fn with_rows<T: Default>(
    database: &Database,
    read: impl FnOnce(Rows) -> Result<T, Error>,
) -> Result<T, Error> {
    match database.begin_read()?.open_table(ROWS) {
        Err(TableError::TableDoesNotExist(_)) => Ok(T::default()),
        table => read(table?),
    }
}

fn read(database: &Database, keys: &Range<Key>) -> Result<Vec<(Key, Vec<u8>)>, Error> {
    with_rows(database, |table| {
        let rows = ReadableTable::range(&table, &keys.start[..]..&keys.end[..])?;
        rows.map(|row| Ok(row.map(|(key, it)| (key.value().to_vec(), it.value().to_vec()))?))
            .collect()
    })
}

fn first_keys(database: &Database, keys: &Range<Key>) -> Result<Vec<Key>, Error> {
    with_rows(database, |table| {
        let rows = ReadableTable::range(&table, &keys.start[..]..&keys.end[..])?;
        rows.take(SHRINK_ROWS).map(|row| Ok(row?.0.value().to_vec())).collect()
    })
}

fn last_key(database: &Database, keys: &Range<Key>) -> Result<Option<Key>, Error> {
    with_rows(database, |table| {
        let last = ReadableTable::range(&table, &keys.start[..]..&keys.end[..])?.next_back();
        Ok(last.transpose()?.map(|(key, _)| key.value().to_vec()))
    })
}

fn write(database: &Database, changes: &Changes) -> Result<(), Error> {
    let transaction = database.begin_write()?;
    let mut table = transaction.open_table(ROWS)?;
    for keys in &changes.cleared {
        table.retain_in(&keys.start[..]..&keys.end[..], |_, _| false)?;
    }
    for (key, value) in &changes.rows {
        match value {
            Some(value) => table.insert(&key[..], &value[..])?,
            None => table.remove(&key[..])?,
        };
    }
    drop(table);
    Ok(transaction.commit()?)
}

#[async_trait]
impl Store for DiskStore {
    #[expect(clippy::disallowed_methods, reason = "runs in `DiskStore::run`")]
    async fn read(&self, keys: Range<Key>) -> Result<Vec<(Key, Vec<u8>)>, String> {
        self.run(move |disk| match disk.dir.join(FILE).try_exists() {
            Ok(false) => Ok(Vec::new()),
            _ => disk.with(|database| read(database, &keys)),
        })
        .await
    }

    async fn write(&self, changes: Arc<Changes>) -> Result<(), String> {
        self.run(move |disk| {
            disk.is_full.store(false, Ordering::Relaxed);
            disk.with(|database| write(database, &changes)).inspect_err(|_| disk.note_failure())
        })
        .await
    }

    async fn last_key(&self, keys: Range<Key>) -> Result<Option<Key>, String> {
        self.run(move |disk| disk.with(|database| last_key(database, &keys))).await
    }

    fn is_full(&self) -> bool {
        self.0.is_full.load(Ordering::Relaxed)
    }

    async fn shrink(&self, changes: Changes) -> Result<(), String> {
        self.run(move |disk| disk.shrink(changes)).await
    }

    fn hides_loss(&self) -> bool {
        self.0.hides_loss.load(Ordering::Relaxed)
    }

    fn is_behind(&self) -> bool {
        self.0.is_behind.load(Ordering::Relaxed)
    }

    #[expect(clippy::disallowed_methods, reason = "runs in `DiskStore::run`")]
    async fn set_caught_up(&self) {
        self.0.hides_loss.store(false, Ordering::Relaxed);
        let was_behind = self.0.is_behind.swap(false, Ordering::Relaxed);
        if was_behind {
            // If the file stays, the next start reports a needless loss.
            let _ = self.run(|disk| Ok(fs::remove_file(disk.dir.join(BEHIND_FILE)))).await;
        }
        if self.0.rounds.fetch_add(1, Ordering::Relaxed).is_multiple_of(RESERVE_ROUNDS)
            || was_behind
        {
            let restore = move |disk: &Disk| {
                disk.restore_reserve(was_behind);
                Ok(())
            };
            let _ = self.run(restore).await;
        }
    }

    fn damage(&self) -> Option<String> {
        self.0.damage.get().cloned()
    }

    fn close(&self) {
        files::close(&self.0.dir.join(FILE), Closing(self.0.clone()));
    }
}

/// Closes the file when it is dropped.
///
/// It holds the lock meanwhile. A write that is still queued would otherwise find the file in use,
/// and the next start would report a loss for that error.
struct Closing(Arc<Disk>);

impl Drop for Closing {
    fn drop(&mut self) {
        // A disk that hangs must not keep the node from ending.
        if let Some(mut open) = self.0.open.try_lock() {
            *open = None;
        }
    }
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "a test may wait for a disk")]
mod tests;
