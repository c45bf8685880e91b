//! Jobs, state and the outbox, in the application's PostgreSQL. The logic is in `sql/`.
//! One node, the *dispatcher*, calls handlers and publishes.
//!
//! - `address` and `tls` read a URL as libpq does. `connection` calls the functions, and `schema`
//!   installs them. `binding` checks that the database belongs to this cluster.
//! - `dispatcher` holds the role and starts the other tasks: `jobs` with its `calls`, `outbox` with
//!   its `changes`, and `cron` with its `schedule`.
//! - `runs` has the rules for the events of a topic that share a commit.
//! - `pool` shares the connections. `idle` listens, and stops the polls while there is no work.
//! - `events` runs on each node. It stores the events of topics with state, and waits for replies.
//! - `instances` runs on each node, too. It finds unlinked nodes, and shares `removals` with them.
//! - `progress` requests the current values for new subscribers of a job or a batch.
//! - `store` has the stored history of nodes without a disk, and the relay between instances.
//! - `totals` has the metrics of each queue.
//! - `workers` answers the processes that pull jobs, on each node.
//!
//! Invariants:
//!
//! - Each call is its own transaction, and no statement has a name. So PgBouncer may be in between.
//! - No ordinary message waits for the database.

mod address;
mod binding;
mod calls;
mod changes;
mod connection;
mod cron;
mod dispatcher;
mod error;
mod events;
mod idle;
mod instances;
mod jobs;
mod outbox;
mod pool;
mod progress;
mod removals;
mod runs;
mod schedule;
mod schema;
mod store;
mod tls;
mod totals;
mod workers;

pub use address::Address;
pub use binding::ClusterIdentity;
pub use connection::Database;
pub use dispatcher::{Dispatcher, DispatcherDeps, DispatcherReport, UnservedQueue};
pub use error::DatabaseError;
pub use events::SentEvent;
pub use outbox::DroppedMessages;
pub use schedule::Schedule;
pub use schema::migration_sql;
pub use totals::QueueTotals;
pub use workers::{WorkRequest, WorkScope};
