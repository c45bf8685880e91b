//! Lets concurrent calls share one run of a request.

use std::sync::atomic::{AtomicU64, Ordering};

#[derive(Debug, Default)]
pub struct SharedRun<T> {
    begun: AtomicU64,
    /// Number and result of the last run that is done.
    done: tokio::sync::Mutex<(u64, T)>,
}

impl<T: Copy> SharedRun<T> {
    /// Returns the result of a run that began after this call. `run` starts one if necessary.
    pub async fn begin_or_join(&self, run: impl Future<Output = T>) -> T {
        let called = self.begun.load(Ordering::SeqCst);
        let mut done = self.done.lock().await;
        if done.0 > called {
            return done.1;
        }
        let number = self.begun.fetch_add(1, Ordering::SeqCst) + 1;
        let result = run.await;
        *done = (number, result);
        result
    }
}
