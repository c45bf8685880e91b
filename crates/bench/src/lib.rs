//! What `waxwing bench` does for each message. This is a crate of its own, because the release
//! profile does not optimize the command line.
//!
//! Invariant: futures that loop over messages are boxed. The crate that first polls a future compiles
//! it.

mod ledger;
mod meter;
mod pacer;
mod publisher;

pub use ledger::{Ledger, STAMP_LEN, Stamp, Tally};
pub use meter::{Counters, Finish, Meter, Received};
pub use pacer::Pacer;
pub use publisher::{Pace, Publisher, TopicProgress};
