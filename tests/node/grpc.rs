//! Tests of a node's gRPC front. They use the generated types instead of `waxwing_client`.

mod admin;
mod bad_input;
mod broadcast;
mod calls;
mod deadlines;
mod groups;
mod history;
mod keep_alive;
mod limits;
mod order;
mod presence;
mod publish;
mod sessions;
mod specification;
mod waiting;
