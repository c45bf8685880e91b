//! The log level: the permanent one, or another one for a limited time.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_runtime::log;
use waxwing_runtime::supervise::{Supervisor, Task};

use crate::telemetry::LogLevel;

/// The longest time for a temporary level.
const TIME_MAX: Duration = Duration::from_secs(24 * 3_600);

#[derive(Debug, Clone)]
pub(super) struct LogLevels {
    log: LogLevel,
    supervisor: Supervisor,
    permanent: Arc<Mutex<PermanentLevel>>,
}

#[derive(Debug)]
struct PermanentLevel {
    level: String,
    /// Rises with every change, so that the end of a temporary level does not undo a later change.
    change: u64,
}

impl LogLevels {
    pub(super) fn new(log: LogLevel, level: String, supervisor: Supervisor) -> Self {
        Self {
            log,
            supervisor,
            permanent: Arc::new(Mutex::new(PermanentLevel { level, change: 0 })),
        }
    }

    pub(super) fn permanent(&self) -> String {
        self.permanent.lock().level.clone()
    }

    /// Sets the level and returns the previous one. Returns an error if the level is invalid, and
    /// changes nothing.
    pub(super) fn set(&self, level: &str, for_time: Option<Duration>) -> Result<String, String> {
        let mut permanent = self.permanent.lock();
        let before = self.log.set(level).map_err(|error| error.to_string())?;
        permanent.change += 1;
        match for_time {
            None => level.clone_into(&mut permanent.level),
            Some(time) => self.revert_after(time.min(TIME_MAX), permanent.change),
        }
        log::info!(filter = level, before, ?for_time, "log level set");
        Ok(before)
    }

    fn revert_after(&self, time: Duration, change: u64) {
        let this = self.clone();
        self.supervisor.clone().spawn(Task::LogLevel, async move {
            tokio::select! {
                () = tokio::time::sleep(time) => {}
                () = this.supervisor.shutdown().cancelled() => return,
            }
            let permanent = this.permanent.lock();
            if permanent.change != change {
                return;
            }
            match this.log.set(&permanent.level) {
                Ok(_) => log::info!(filter = permanent.level, "log level restored"),
                Err(error) => log::warn!(%error, "cannot restore the log level"),
            }
        });
    }
}
