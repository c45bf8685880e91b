//! Tests of a node's gRPC front. They use the generated client instead of `waxwing::client`.

#![allow(clippy::unwrap_used, reason = "a failure ends the test")]

mod admin;
mod bad_input;
mod calls;
mod deadlines;
mod history;
mod keep_alive;
mod limits;
mod node;
mod presence;
mod publish;
mod sessions;
