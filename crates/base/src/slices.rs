//! Keeps the steps of a node short, however large its tables are. A pass over a table handles one
//! *slice*, releases its locks, and lets other tasks run.

/// Number of entries that one step visits.
pub const SLICE: usize = 1_000;

/// Drops a table with `len` entries. A large one gets a thread of its own, because freeing a
/// million entries takes longer than the caller may hold its locks.
pub fn drop_table<T: Send + 'static>(len: usize, table: T) {
    if len > SLICE {
        // Without a free thread, the error drops the table here.
        drop(std::thread::Builder::new().name("drop-table".to_owned()).spawn(move || drop(table)));
    }
}
