//! Waxwing: a clustered pub/sub and presence server. This crate has the command line, and starts the
//! node. The other parts of the node are crates of their own.
//!
//! Of this crate's own modules, each imports only the ones above it. `tests/layers.rs` checks that.

pub use waxwing_base::{injected_bugs, types};
pub use waxwing_broker::{broker, handlers, replicator, router};
pub use waxwing_client as client;
pub use waxwing_config as config;
pub use waxwing_control as control;
pub use waxwing_core::{presence, pubsub, rights};
pub use waxwing_front as front;
pub use waxwing_link as link;
pub use waxwing_membership as membership;
pub use waxwing_node as node;
pub use waxwing_node::telemetry;
pub use waxwing_proto as proto;
pub use waxwing_runtime::{log, metrics, net, problem_codes, supervise, tls};
pub use waxwing_status as status;

pub mod proxy;

pub mod cli;

#[cfg(any(test, fuzzing))]
pub mod fuzz_targets;
