//! Tests of a node's gRPC front. They use the generated client instead of `waxwing_client`.

mod admin;
mod bad_input;
mod calls;
mod deadlines;
mod history;
mod keep_alive;
mod limits;
mod presence;
mod publish;
mod sessions;
