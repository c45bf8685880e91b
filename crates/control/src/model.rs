//! The replicated state machine of control.
//!
//! Invariant: the result of `ControlState::apply` depends only on its arguments. It uses no clock,
//! no random numbers and no order of a hash map. So members that applied the same entries have the
//! same bytes.
//!
//! Start with `command` and `state`. `namespaces`, `keys` and `leases` apply the commands.
//! `deadlines` and `reports` only read the state: the leader finds expired leases, and members
//! report their sessions.

mod audit;
pub mod bounds;
pub mod command;
pub mod deadlines;
pub mod fields;
mod index;
mod keys;
mod leases;
mod namespaces;
pub mod records;
pub mod refused_tokens;
pub mod reports;
mod snapshot;
mod state;
#[cfg(test)]
mod tests;
pub mod topic_rules;

pub use command::{Acquire, Answer, Answers, Batch, Change, Command, Refusal};
pub use leases::{check_lease_key, check_ttl};
pub use records::{GroupId, Lease, LeaseKey, LeaseState, MemberAt, Owner};
pub use state::{AccessChange, Applied, ControlState};
