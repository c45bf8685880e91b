//! The current limits, which a reload replaces.
//!
//! Each request reads them several times. So each thread has a copy, and a read changes no cache
//! line of another core.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use super::Limits;

/// Versions are unique in the process, because tests run several nodes on one thread.
static VERSIONS: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static COPY: RefCell<Option<(u64, Arc<Limits>)>> = const { RefCell::new(None) };
}

/// Cheap to clone.
#[derive(Debug, Clone)]
pub struct LimitsHandle(Arc<Current>);

#[derive(Debug)]
struct Current {
    /// Changes only under the lock of `limits`.
    version: AtomicU64,
    limits: Mutex<Limits>,
}

impl Default for LimitsHandle {
    fn default() -> Self {
        Self::new(Limits::default())
    }
}

impl LimitsHandle {
    pub fn new(limits: Limits) -> Self {
        Self(Arc::new(Current { version: new_version().into(), limits: limits.into() }))
    }

    pub fn get(&self) -> Arc<Limits> {
        let version = self.0.version.load(Ordering::Acquire);
        let of_thread = COPY.try_with(|copy| match &mut *copy.borrow_mut() {
            Some((of, limits)) if *of == version => limits.clone(),
            outdated => outdated.insert(self.copy()).1.clone(),
        });
        of_thread.unwrap_or_else(|_| self.copy().1)
    }

    #[cold]
    fn copy(&self) -> (u64, Arc<Limits>) {
        let limits = self.0.limits.lock();
        (self.0.version.load(Ordering::Relaxed), Arc::new(limits.clone()))
    }

    pub fn set(&self, limits: Limits) {
        let mut current = self.0.limits.lock();
        *current = limits;
        self.0.version.store(new_version(), Ordering::Release);
    }
}

fn new_version() -> u64 {
    VERSIONS.fetch_add(1, Ordering::Relaxed)
}

#[cfg(test)]
mod tests {
    use super::{Limits, LimitsHandle};

    #[test]
    fn copy_follows_its_handle_and_each_reload() {
        let with = |sessions| Limits { sessions, ..Limits::default() };
        let (one, other) = (LimitsHandle::new(with(1)), LimitsHandle::new(with(2)));
        assert_eq!([&one, &other, &one].map(|it| it.get().sessions), [1, 2, 1]);
        std::thread::scope(|threads| drop(threads.spawn(|| one.set(with(3)))));
        assert_eq!([&one, &other].map(|it| it.get().sessions), [3, 2]);
    }
}
