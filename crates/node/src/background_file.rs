//! A small file that the node replaces without waiting for the disk.
//!
//! Invariant: one write runs at a time, and the last one has the latest content.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;
use waxwing_runtime::{files, log};

/// The text of the file. `None` if it does not exist.
type Content = Option<String>;

#[derive(Debug, Clone)]
pub(super) struct BackgroundFile {
    path: PathBuf,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    wanted: Content,
    /// `None` before the first write, and after one that has failed.
    written: Option<Content>,
    is_writing: bool,
    has_failed: bool,
}

impl BackgroundFile {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, state: Arc::default() }
    }

    /// Writes the file if the content has changed, or if the last write has failed. A failure is a
    /// warning.
    pub(super) fn set(&self, content: Content) {
        let mut state = self.state.lock();
        let is_due = !state.is_writing && state.written.as_ref() != Some(&content);
        state.wanted = content;
        state.is_writing |= is_due;
        drop(state);
        if is_due {
            let this = self.clone();
            drop(files::call(&self.path, move || this.write_latest()));
        }
    }

    fn write_latest(&self) {
        loop {
            let content = self.state.lock().wanted.clone();
            let written = self.write(content.as_deref());
            let mut state = self.state.lock();
            if let (Err(error), false) = (&written, state.has_failed) {
                log::warn!(%error, path = %self.path.display(), "cannot update a file");
            }
            state.has_failed = written.is_err();
            state.is_writing = state.wanted != content;
            state.written = written.is_ok().then_some(content);
            if !state.is_writing {
                return;
            }
        }
    }

    #[expect(clippy::disallowed_methods, reason = "runs in `files::call`")]
    fn write(&self, text: Option<&str>) -> io::Result<()> {
        match text
            .map_or_else(|| std::fs::remove_file(&self.path), |it| files::replace(&self.path, it))
        {
            Err(error) if text.is_none() && error.kind() == io::ErrorKind::NotFound => Ok(()),
            written => written,
        }
    }
}
