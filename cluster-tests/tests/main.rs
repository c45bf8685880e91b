//! Tests with real `waxwing` processes on loopback, real faults and histories of their clients.

#![allow(
    clippy::unwrap_used,
    reason = "these are tests, but clippy allows unwrap only in #[test] functions"
)]

mod abuse;
mod confirm;
mod control;
mod drain;
mod interest;
mod leases;
mod limits;
mod links;
mod membership;
mod memory;
mod presence;
mod recovery;
mod window;
