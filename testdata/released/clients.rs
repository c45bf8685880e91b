//! The Rust clients of all releases. `cargo xtask release` adds to this list.

#[path = "0.1.0-dead7dc0/rust/items.rs"]
mod v0_1_0;

#[path = "0.2.0-e086df64/rust/items.rs"]
mod v0_2_0;

#[path = "0.3.0-aa30eb8a/rust/items.rs"]
mod v0_3_0;

#[path = "0.4.0-37e56dbc/rust/items.rs"]
mod v0_4_0;

#[path = "0.5.0-4b5134ba/rust/items.rs"]
mod v0_5_0;

#[path = "0.6.0-315e2ff2/rust/items.rs"]
mod v0_6_0;

#[path = "0.7.0-05b3498f/rust/items.rs"]
mod v0_7_0;
