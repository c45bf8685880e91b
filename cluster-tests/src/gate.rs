//! Keeps tests that use all cores apart from other clusters, whose nodes would answer too late.
//!
//! `cargo test` runs the tests of a program in one process, so a lock is enough. nextest runs each
//! test in a process of its own, and has the group `floods` in `.config/nextest.toml` instead.

use std::cell::Cell;

use tokio::sync::{RwLock, RwLockReadGuard, RwLockWriteGuard};

static GATE: RwLock<()> = RwLock::const_new(());

thread_local! {
    /// Whether the test on this thread has passed the gate. Each test has its own thread.
    static HAS_PASSED: Cell<bool> = const { Cell::new(false) };
}

/// Shared access for the first cluster of a test.
pub(crate) async fn cluster_permit() -> Option<RwLockReadGuard<'static, ()>> {
    if HAS_PASSED.replace(true) { None } else { Some(GATE.read().await) }
}

/// Exclusive access, for tests that use all cores.
pub async fn flooding() -> RwLockWriteGuard<'static, ()> {
    if let Ok(group) = std::env::var("NEXTEST_TEST_GROUP") {
        assert_eq!(group, "floods", "add this test to the floods in .config/nextest.toml");
    }
    HAS_PASSED.set(true);
    GATE.write().await
}
