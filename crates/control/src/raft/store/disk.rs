//! Access to redb. Every write is one two-phase transaction, and a file is checked before it is
//! used.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use redb::backends::{FileBackend, InMemoryBackend};
use redb::{
    Builder, Database, DatabaseError, ReadTransaction, ReadableDatabase as _, StorageBackend as _,
    StorageError, WriteTransaction,
};
use waxwing_base::injected_bugs;
use waxwing_runtime::files;

use super::error::{StoreError, StoreIoError};

/// Cache for pages. In most clusters, the complete file has a few megabytes.
const CACHE_BYTES: usize = 8 << 20;

/// Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Disk {
    db: Arc<OpenDatabase>,
    /// Empty if the database is in memory.
    path: Arc<PathBuf>,
    /// Set when this handle and its clones may no longer write.
    closed: Arc<AtomicBool>,
}

/// Closes the database outside the worker threads, because redb then writes to the file.
#[derive(Debug)]
struct OpenDatabase(Option<Database>, Arc<PathBuf>);

impl OpenDatabase {
    fn get(&self) -> Result<&Database, StoreIoError> {
        self.0.as_ref().ok_or(StoreIoError::Closed)
    }
}

impl Drop for OpenDatabase {
    fn drop(&mut self) {
        files::close(&self.1, self.0.take());
    }
}

impl Disk {
    /// Creates the file, which must not exist.
    #[expect(
        clippy::disallowed_methods,
        reason = "runs at the start, or in `files::call_in_place`"
    )]
    pub(super) fn create(path: &Path) -> Result<Self, StoreError> {
        let mut options = OpenOptions::new();
        // The file holds hashes of keys, and the holders of leases.
        let file = options.read(true).write(true).create_new(true).mode(0o600).open(path);
        let file = file.map_err(|error| open_failed(path, &error))?;
        Self::opened(path, |builder| builder.create_with_backend(FileBackend::new(file)))
    }

    /// Opens an existing file.
    pub(super) fn open(path: &Path) -> Result<Self, StoreError> {
        let (file, _) = open_file(path)?;
        Self::opened(path, |builder| builder.create_with_backend(FileBackend::new(file)))
    }

    /// Opens a copy of the file in memory, and takes no lock. Returns `None` if another process has
    /// committed a transaction meanwhile.
    pub(super) fn open_copy(path: &Path) -> Result<Option<Self>, StoreError> {
        let (mut file, header) = open_file(path)?;
        let mut bytes = header.clone();
        file.read_to_end(&mut bytes).map_err(|error| open_failed(path, &error))?;
        if open_file(path)?.1 != header {
            return Ok(None);
        }
        let open = |builder: &mut Builder| {
            let copy = InMemoryBackend::new();
            copy.set_len(bytes.len() as u64).and_then(|()| copy.write(0, &bytes))?;
            builder.create_with_backend(copy)
        };
        Self::opened(path, open).map(Some)
    }

    pub(super) fn in_memory() -> Result<Self, StoreError> {
        let open = |builder: &mut Builder| builder.create_with_backend(InMemoryBackend::new());
        Self::opened(Path::new(""), open)
    }

    /// A faulty disk for tests. It counts as a file.
    #[cfg(test)]
    pub(super) fn on(backend: impl redb::StorageBackend) -> Result<Self, StoreError> {
        let open = |builder: &mut Builder| builder.create_with_backend(backend);
        Self::opened(Path::new("test"), open)
    }

    fn opened(
        path: &Path,
        open: impl FnOnce(&mut Builder) -> Result<Database, DatabaseError>,
    ) -> Result<Self, StoreError> {
        let mut builder = Database::builder();
        builder.set_cache_size(CACHE_BYTES).set_check_integrity_on_open(true);
        // redb scans the file up to three times. After the first scan it would fall back to the
        // transaction before the last one. With two-phase commits, no crash makes that right, so a
        // fallback means damage.
        builder.set_repair_callback(|repair| {
            if (0.2..0.5).contains(&repair.progress()) {
                repair.abort();
            }
        });
        let opened = catch_unwind(AssertUnwindSafe(|| open(&mut builder)));
        let corrupt = |what: &str| StoreError::Corrupt { path: path.to_owned(), what: what.into() };
        match opened {
            Ok(Ok(db)) => {
                let path = Arc::new(path.to_owned());
                let db = Arc::new(OpenDatabase(Some(db), path.clone()));
                Ok(Self { db, path, closed: Arc::default() })
            }
            Ok(Err(DatabaseError::DatabaseAlreadyOpen)) => {
                Err(StoreError::Busy { path: path.to_owned() })
            }
            Ok(Err(DatabaseError::RepairAborted)) => {
                Err(corrupt("its last transaction is damaged"))
            }
            Ok(Err(DatabaseError::Storage(StorageError::Corrupted(what)))) => Err(corrupt(&what)),
            Ok(Err(DatabaseError::UpgradeRequired(format))) => Err(StoreError::Newer {
                path: path.to_owned(),
                what: format!("its redb format is {format}"),
            }),
            Ok(Err(error)) => {
                Err(StoreError::Open { path: path.to_owned(), why: error.to_string() })
            }
            Err(_) => Err(corrupt("its pages are invalid")),
        }
    }

    /// A handle to the same database that is not closed.
    pub(super) fn reopened(&self) -> Self {
        Self { closed: Arc::default(), ..self.clone() }
    }

    /// Closes this handle and its clones. Their later writes fail.
    pub(super) fn close(&self) {
        self.closed.store(true, Ordering::Release);
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    fn is_in_memory(&self) -> bool {
        self.path.as_os_str().is_empty()
    }

    /// Writes one transaction. It is either completely durable when this returns, or has no effect.
    pub(super) fn write_now<T>(
        &self,
        write: impl FnOnce(&WriteTransaction) -> Result<T, StoreIoError>,
    ) -> Result<T, StoreIoError> {
        // redb allows one writer at a time. So a caller that closes this handle and then writes
        // comes after all earlier writes.
        let mut transaction = self.db.get()?.begin_write()?;
        if self.closed.load(Ordering::Acquire) {
            return Err(StoreIoError::Closed);
        }
        transaction.set_two_phase_commit(true);
        let written = write(&transaction)?;
        transaction.commit()?;
        Ok(written)
    }

    pub(super) fn read_now<T>(
        &self,
        read: impl FnOnce(&ReadTransaction) -> Result<T, StoreIoError>,
    ) -> Result<T, StoreIoError> {
        let transaction = self.db.get()?.begin_read()?;
        read(&transaction)
    }

    #[expect(clippy::disallowed_methods, reason = "only the simulation looks for the file")]
    pub(super) async fn write<T: Send + 'static>(
        &self,
        write: impl FnOnce(&WriteTransaction) -> Result<T, StoreIoError> + Send + 'static,
    ) -> Result<T, StoreIoError> {
        // A simulated disk hangs while this file exists.
        while injected_bugs::is_simulated() && self.path.with_extension("hangs").exists() {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
        self.run(move |this| this.write_now(write)).await
    }

    pub(super) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&ReadTransaction) -> Result<T, StoreIoError> + Send + 'static,
    ) -> Result<T, StoreIoError> {
        self.run(move |this| this.read_now(read)).await
    }

    /// Runs on a thread that may block. A database in memory needs no such thread.
    async fn run<T: Send + 'static>(
        &self,
        run: impl FnOnce(&Self) -> Result<T, StoreIoError> + Send + 'static,
    ) -> Result<T, StoreIoError> {
        if self.is_in_memory() {
            return run(self);
        }
        let this = self.clone();
        let ran = files::call(&self.path, move || catch_unwind(AssertUnwindSafe(|| run(&this))));
        ran.await.unwrap_or_else(|_| Err(StoreIoError::Ended("it panicked".to_owned())))
    }
}

/// Opens the file for reading and writing, and returns it with its valid header.
#[expect(clippy::disallowed_methods, reason = "runs at the start, or in `files::call_in_place`")]
fn open_file(path: &Path) -> Result<(File, Vec<u8>), StoreError> {
    let failed = |error: io::Error| open_failed(path, &error);
    let mut file = OpenOptions::new().read(true).write(true).open(path).map_err(failed)?;
    let mut header = Vec::new();
    file.by_ref().take(HEADER_LEN as u64).read_to_end(&mut header).map_err(failed)?;
    validate_header(&header).map_err(|what| match what {
        BadHeader::Foreign => StoreError::Foreign { path: path.to_owned() },
        BadHeader::Corrupt(what) => {
            StoreError::Corrupt { path: path.to_owned(), what: what.to_owned() }
        }
    })?;
    Ok((file, header))
}

fn open_failed(path: &Path, error: &io::Error) -> StoreError {
    let step = match error.kind() {
        io::ErrorKind::PermissionDenied => "; give it to the user that runs waxwing, with chown",
        _ => "",
    };
    StoreError::Open { path: path.to_owned(), why: format!("{error}{step}") }
}

/// Start of a redb file in format 3: a magic number, flags, and two slots for transactions.
const HEADER_LEN: usize = 320;
const HEADER_MAGIC: &[u8; 9] = b"redb\x1a\x0a\xa9\x0d\x0a";

#[derive(Debug, PartialEq, Eq)]
enum BadHeader {
    Foreign,
    Corrupt(&'static str),
}

/// The flag that selects the valid slot may have any value. While redb opens a file, it marks the
/// file as closed with the older slot selected. In a closed file both slots have the same records,
/// because redb closes it with a transaction of its own.
fn validate_header(header: &[u8]) -> Result<(), BadHeader> {
    // The file gets its name only when it is complete, so an empty one has lost its content.
    if header.iter().all(|byte| *byte == 0) {
        return Err(BadHeader::Corrupt("it is empty"));
    }
    if !header.starts_with(HEADER_MAGIC) {
        return Err(BadHeader::Foreign);
    }
    if header.len() < HEADER_LEN {
        return Err(BadHeader::Corrupt("it ends in its header"));
    }
    Ok(())
}
