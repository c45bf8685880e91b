//! Basic types: names, identities, topics and time. The types read no clock and do no I/O.

pub mod address;
pub mod compact_address;
pub mod epoch;
pub mod hex;
pub mod namespace;
pub mod node;
pub mod rare_map;
pub mod session;
pub mod small_set;
pub mod time;
pub mod topic;

pub use compact_address::CompactAddress;
pub use epoch::LinkEpoch;
pub use hex::Hex;
pub use namespace::Namespace;
pub use node::{ClusterName, Incarnation, NodeName, Replica};
pub use session::{ResumeToken, SessionId, TokenBytes};
pub use time::Time;
pub use topic::{Pattern, Topic, TopicHasher};
