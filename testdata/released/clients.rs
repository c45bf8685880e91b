//! The Rust client of the latest release. `cargo xtask release` writes this file.

#[path = "0.7.0-05b3498f/rust/items.rs"]
mod latest;
