//! Starts and observes all tasks of a node. Each task has a name, a rule for its end, and a row in
//! the status. Other modules must not spawn tasks themselves.

mod blocking;
mod commands;
pub mod descriptors;
mod futures;
mod lazy_ticks;
mod log_limit;
mod pauses;
mod policy;
mod shared_run;
mod supervisor;
mod yield_budget;

pub use blocking::{blocking, blocking_if_large};
pub use commands::{DrainStep, NodeCommands, SharedCommands};
pub use futures::{Cancelled, boxed, within};
pub use lazy_ticks::{LazyTicks, Tick};
pub use log_limit::LogLimit;
pub use pauses::Pauses;
pub use policy::{OnExit, RedisClient, Task};
pub use shared_run::SharedRun;
pub use supervisor::{Supervisor, TaskHandle, TaskReport, TaskState};
/// The signal to stop: `cancelled().await`, `is_cancelled()`. Cancelling it also cancels its
/// children.
pub use tokio_util::sync::CancellationToken as Shutdown;
pub use waxwing_base::clock::{BootClock, Clock};
pub use waxwing_base::{backoff, clock};
pub use waxwing_scheduler::NamespaceLoad;
pub use yield_budget::YieldBudget;
