//! Runs work that takes long, without delaying other tasks.

use tokio::runtime::{Handle, RuntimeFlavor};
use waxwing_base::slices::SLICE;

/// Calls `work` while another thread runs the other tasks of this thread. Unlike with
/// `spawn_blocking`, `work` can borrow, and the caller can't be cancelled meanwhile. Other futures
/// of the calling task wait.
///
/// A runtime without worker threads, as in the simulation, waits for `work`.
pub fn blocking<T>(work: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        _ => work(),
    }
}

/// Like `blocking`, for a pass over `len` entries whose caller can't yield. A short pass keeps its
/// thread. `work` must hold no lock for longer than a slice.
pub fn blocking_if_large<T>(len: usize, work: impl FnOnce() -> T) -> T {
    if len > SLICE { blocking(work) } else { work() }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use super::blocking;
    use crate::supervise::{Shutdown, Supervisor, Task};

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_during_blocking_work() {
        let supervisor = Supervisor::new(Shutdown::new());
        let spawner = supervisor.clone();
        let wait_for_other_task = async move {
            let (sender, receiver) = mpsc::channel();
            spawner.spawn(Task::LogLevel, async move { sender.send(()).unwrap() });
            blocking(|| receiver.recv_timeout(Duration::from_secs(10)))
        };
        assert_eq!(supervisor.run_to_end(Task::LogLevel, wait_for_other_task).await, Some(Ok(())));
    }

    #[tokio::test]
    async fn runtime_without_workers_calls_work() {
        assert_eq!(blocking(|| 7), 7);
    }
}
