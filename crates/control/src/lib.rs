//! Replicated control state: namespaces, quotas, keys and leases. Every member has the same state.
//! Messages and presence never wait for it.
//!
//! - `model` is the state machine that applies commands.
//! - `raft` replicates the commands and stores them.
//! - `codec` encodes commands and snapshots.
//! - `service` runs control on this node.

pub mod codec;
pub mod model;
pub mod raft;
pub mod service;
