//! Tests with a real PostgreSQL. Each test starts its own server.

#![allow(clippy::unwrap_used, reason = "a failure ends the test")]

mod app;
#[expect(dead_code, reason = "the tests of the target `node` use the rest")]
#[path = "../node/backend.rs"]
mod backend;
mod batches;
mod binding;
mod changes;
mod commands;
mod connections;
mod crashes;
mod dev;
mod grants;
mod http;
mod instances;
mod isolation;
mod jobs;
mod joins;
mod limits;
mod outbox;
mod platform;
mod restore;
mod rounds;
mod runs;
mod schema;
mod scope;
mod state;
mod state_operators;
mod status;
mod stored;
mod workers;
