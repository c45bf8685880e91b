//! The publishers and receivers of `waxwing bench`, which count and time each message.

mod ledger;
mod meter;
mod pacer;
mod publisher;

pub use ledger::{Ledger, STAMP_LEN, Stamp, Tally};
pub use meter::{Counters, Finish, Meter, Received};
pub use pacer::Pacer;
pub use publisher::{Pace, Publisher, TopicProgress};
