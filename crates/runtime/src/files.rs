//! Runs file calls outside the worker threads, and records when each began. A call on a volume that
//! hangs may never return.
//!
//! Invariant: no file call runs on a worker thread, and no worker waits for a lock that such a call
//! holds. `crates/clippy.toml` lists these calls.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use futures_util::future::Either;
use parking_lot::{Condvar, Mutex};
use waxwing_base::injected_bugs;

use crate::supervise::blocking;

/// The extension of a file until it is complete.
pub const TEMPORARY: &str = "tmp";
/// A file in the data directory whose space is for the writes that a full disk must still take.
const RESERVE_FILE: &str = "reserve";
const RESERVE_BYTES: u64 = 2 << 20;

const CLOSE_TIME_MAX: Duration = Duration::from_secs(10);

/// The running calls of this process, the oldest first.
static RUNNING: Mutex<BTreeMap<u64, (Instant, PathBuf)>> = Mutex::new(BTreeMap::new());
static ENDED: Condvar = Condvar::new();
static NEXT_ID: AtomicU64 = AtomicU64::new(0);

/// A call that has not returned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunningCall {
    pub path: PathBuf,
    pub age: Duration,
}

/// Lists a call while it lives.
#[derive(Debug)]
struct Listing(u64);

impl Listing {
    #[expect(clippy::disallowed_methods, reason = "the calls belong to the process, not to a node")]
    fn new(path: &Path) -> Self {
        let id = NEXT_ID.fetch_add(1, Ordering::Relaxed);
        RUNNING.lock().insert(id, (Instant::now(), path.to_owned()));
        Self(id)
    }
}

impl Drop for Listing {
    fn drop(&mut self) {
        RUNNING.lock().remove(&self.0);
        ENDED.notify_all();
    }
}

/// Runs `work` on a thread that may block, even if the caller does not wait for it. `path` names
/// the call in the status. Each call takes a thread, so wait for one before you start the next.
///
/// The simulation runs `work` in place, so that it can repeat exactly.
pub fn call<T, W>(path: &Path, work: W) -> impl Future<Output = T> + use<T, W>
where
    T: Send + 'static,
    W: FnOnce() -> T + Send + 'static,
{
    if injected_bugs::is_simulated() {
        return Either::Left(std::future::ready(work()));
    }
    let listing = Listing::new(path);
    let thread = tokio::task::spawn_blocking(move || (work(), listing).0);
    Either::Right(async move {
        match thread.await.map_err(tokio::task::JoinError::try_into_panic) {
            Ok(result) => result,
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The runtime ends, and drops the caller too.
            Err(Err(_)) => std::future::pending().await,
        }
    })
}

/// Like `call`, for work that borrows. The other futures of the calling task wait for it.
pub fn call_in_place<T>(path: &Path, work: impl FnOnce() -> T) -> T {
    blocking(|| listed(path, work))
}

/// Drops a value that writes to its file when it ends. Waits for `CLOSE_TIME_MAX` at most, so that
/// a volume that hangs does not keep the process running.
pub fn close(path: &Path, value: impl Send + 'static) {
    if injected_bugs::is_simulated() || path.as_os_str().is_empty() {
        return;
    }
    let (path, (is_open, closed)) = (path.to_owned(), mpsc::channel::<()>());
    // Without a thread, the value ends here.
    let _ = std::thread::Builder::new().name("close-file".to_owned()).spawn(move || {
        listed(&path, || drop(value));
        drop(is_open);
    });
    let _ = blocking(|| closed.recv_timeout(CLOSE_TIME_MAX));
}

/// Like `call`, for a thread that may block.
pub fn listed<T>(path: &Path, work: impl FnOnce() -> T) -> T {
    let _listing = Listing::new(path);
    work()
}

/// Replaces the file atomically. After a crash it has either the old or the new text.
#[expect(clippy::disallowed_methods, reason = "runs in `call`")]
pub fn replace(path: &Path, text: &str) -> io::Result<()> {
    let temporary = path.with_extension(TEMPORARY);
    with_reserve(path.parent().unwrap_or(path), is_full, || {
        let mut file = File::create(&temporary)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()
    })?;
    fs::rename(&temporary, path)?;
    match path.parent() {
        // The rename itself is durable only with the directory.
        Some(directory) => File::open(directory)?.sync_all(),
        None => Ok(()),
    }
}

/// Whether the disk, or this user's part of it, has no space left.
pub fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Repeats the work with the space of the directory's reserve if the disk `is_full`.
pub fn with_reserve<T, E>(
    dir: &Path,
    is_full: fn(&E) -> bool,
    work: impl Fn() -> Result<T, E>,
) -> Result<T, E> {
    work()
        .or_else(|error| if is_full(&error) && release_reserve(dir) { work() } else { Err(error) })
}

/// Returns false if the directory has no reserve.
#[expect(clippy::disallowed_methods, reason = "runs in `call`")]
pub fn release_reserve(dir: &Path) -> bool {
    fs::remove_file(dir.join(RESERVE_FILE)).is_ok()
}

/// Takes as much of the reserve as the disk has room for. Returns whether that is all of it.
#[expect(clippy::disallowed_methods, reason = "runs in `call`")]
pub fn fill_reserve(dir: &Path) -> bool {
    let fill = || {
        let mut file = File::options().append(true).create(true).open(dir.join(RESERVE_FILE))?;
        let missing = RESERVE_BYTES.saturating_sub(file.metadata()?.len());
        io::copy(&mut io::Read::take(io::repeat(0), missing), &mut file)
    };
    fill().is_ok()
}

/// Lets the running calls finish before the process ends. Blocks for a second at most.
pub fn finish() {
    let is_running = |calls: &mut BTreeMap<_, _>| !calls.is_empty();
    ENDED.wait_while_for(&mut RUNNING.lock(), is_running, Duration::from_secs(1));
}

/// The call of this process that has run longest. `None` in the simulation.
pub fn oldest_call() -> Option<RunningCall> {
    let oldest = RUNNING.lock().values().next().filter(|_| !injected_bugs::is_simulated()).cloned();
    oldest.map(|(began, path)| RunningCall { path, age: began.elapsed() })
}

/// Waits while a call with this path hangs.
pub async fn wait_while_hung(path: &Path) {
    const SECOND: Duration = Duration::from_secs(1);
    let hangs = |(began, other): &(Instant, PathBuf)| other == path && began.elapsed() >= SECOND;
    while RUNNING.lock().values().any(hangs) {
        tokio::time::sleep(SECOND).await;
    }
}
