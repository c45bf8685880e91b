//! Replicates commands with openraft.
//!
//! - `group` runs openraft on this node. `handler` answers other members, and `membership` changes
//!   the configuration.
//! - `store` keeps the log, the vote, snapshots and the applied state.
//! - `calls` defines the messages between members, and `network` sends them.
//! - `bootstrap` decides when a group begins and ends, and `group_config` decides who votes.
//! - `freshness` decides whether this member's copy of the state is current.
//! - `leader_tasks` is what the leader does periodically.

mod appends;
mod backup;
pub mod bootstrap;
pub mod calls;
mod confirmed;
mod disk_check;
pub(crate) mod freshness;
pub mod group;
pub mod group_config;
pub mod handler;
mod lag;
pub mod leader_tasks;
mod membership;
mod network;
mod pre_vote;
pub mod store;
#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "a test may wait for a disk")]
mod tests;
pub mod transport;
pub mod types;

pub use group::{Group, GroupReport};
pub use group_config::VotersProblem;
