//! Gives the tests of one crate the same features of dependencies as the tests of the workspace.
//!
//! Cargo chooses features for the packages that a command selects. Without this dev-dependency,
//! `cargo test -p CRATE` would compile most dependencies again. `tests/layers.rs` names the
//! dependencies that are missing here.
