//! The last good content of files that a command reads for each connection.

use std::sync::{Arc, Mutex, PoisonError};

use super::Globals;
use super::output::print_notice;

/// The content, and why the last read has failed. Clones share both.
#[derive(Debug, Clone, Default)]
pub(super) struct LastGood<T>(Arc<Mutex<Option<(T, String)>>>);

impl<T: Clone> LastGood<T> {
    /// Fails only if no read has succeeded yet. Later, each new failure causes one warning. `read`
    /// receives the last good content.
    pub(super) fn read(
        &self,
        globals: &Globals,
        read: impl FnOnce(Option<&T>) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let error = match read(last.as_ref().map(|(content, _)| content)) {
            Ok(content) => return Ok(last.insert((content, String::new())).0.clone()),
            Err(error) => error,
        };
        let Some((content, warned)) = &mut *last else { return Err(error) };
        let warning = format!("warning: {error:#}; the command keeps the last good content");
        if *warned != warning {
            print_notice(globals, &warning);
            *warned = warning;
        }
        Ok(content.clone())
    }
}
