//! Waxwing: a clustered pub/sub and presence server. This crate has the command line, which also
//! starts the node. The parts of the node are crates of their own.

// For applications: the client, and the types that it uses.
pub use waxwing_base::types;
pub use waxwing_client as client;
pub use waxwing_dev::{postgres, proxy};
pub use waxwing_proto as proto;

pub mod cli;
#[cfg(any(test, fuzzing))]
pub mod fuzz_targets;
