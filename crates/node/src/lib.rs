//! Builds a node from its parts, and ends it. This crate uses all others of a node.
//!
//! Each part is built after those that it needs, and after all ports are bound. The supervisor's
//! shutdown ends them together. Dropping a `Node` ends it at once and informs no other node, like a
//! kill.

mod access;
mod background_file;
mod boot;
mod certificates;
mod commands;
mod drain;
mod expect_file;
pub mod identity;
mod issuer_keys;
mod load;
mod log_level;
mod members_file;
pub mod memory;
mod notices;
mod parent;
mod ports;
mod readiness;
mod reload;
mod rules;
mod saved_files;
mod signals;
pub mod telemetry;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::{Notify, mpsc};
use waxwing_broker::Broker;
use waxwing_config::Config;
use waxwing_config::limits::LimitsHandle;
use waxwing_control::service::ControlHandle;
use waxwing_handlers::Handlers;
use waxwing_link::LinksHandle;
use waxwing_live::LivePages;
use waxwing_membership::{Addresses, MembershipHandle};
use waxwing_occupancy::Occupancy;
use waxwing_replicator::ReplicatorHandle;
use waxwing_router::RouterHandle;
use waxwing_runtime::log;
use waxwing_runtime::net::{Host, SharedNetwork};
use waxwing_runtime::supervise::{Clock, SharedCommands, Supervisor, Task};
use waxwing_runtime::tls::memory_socket::MemoryListener;
use waxwing_runtime::tls::{Tls, WebTls};
use waxwing_status::StatusHandle;

use crate::telemetry::LogLevel;
use access::AccessUpdater;
pub use boot::check_files;
use drain::DrainRun;
pub use issuer_keys::with_published_keys;
use log_level::LogLevels;
pub use ports::{Bound, PortsError, bind_reason};
use signals::Signal;
pub use signals::{ReloadSignal, Signals};

/// How long tasks have to end after the shutdown before the process ends without them.
const END_TIME_MAX: Duration = Duration::from_secs(8);

/// The runtime for a node. By default, it has one worker thread for each core.
pub fn runtime(threads: Option<usize>) -> std::io::Result<tokio::runtime::Runtime> {
    /// Tokio looks for ready sockets after running this many tasks. Its default is 61, which delays
    /// established connections when many new ones arrive: each handshake keeps a task busy.
    const SOCKETS_AFTER_TASKS: u32 = 13;
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    if let Some(threads) = threads {
        builder.worker_threads(threads);
    }
    builder.event_interval(SOCKETS_AFTER_TASKS).enable_all().build()
}

/// A running node.
#[derive(Debug)]
pub struct Node {
    handle: NodeHandle,
    log: LogLevels,
}

/// The network and the clock that a node uses.
#[derive(Debug)]
pub struct Environment {
    pub network: SharedNetwork,
    pub clock: Clock,
    /// Replaces the store in the data directory.
    pub disk: Option<waxwing_store::SharedStore>,
    /// Replaces the sockets of the port for browsers, if that port is on.
    pub pages: Option<MemoryListener>,
}

impl Environment {
    /// The network and the clock of the operating system.
    pub fn of_host() -> Self {
        Self { network: Arc::new(Host), clock: Clock::new(), disk: None, pages: None }
    }
}

/// Access to a node for other code in this process. Cheap to clone. Does not keep the node running.
#[derive(Clone)]
pub struct NodeHandle {
    parts: Arc<Parts>,
    drain_run: Arc<DrainRun>,
    commands: SharedCommands,
}

/// All parts of a node.
#[derive(Debug)]
struct Parts {
    config: Config,
    /// Follows `cluster.expect_file`.
    expect: Arc<AtomicUsize>,
    bound: Bound,
    addresses: Addresses,
    supervisor: Supervisor,
    clock: Clock,
    limits: LimitsHandle,
    tls: Option<Tls>,
    /// The certificate for browsers.
    web_tls: Option<WebTls>,
    membership: MembershipHandle,
    links: LinksHandle,
    replicator: ReplicatorHandle,
    router: RouterHandle,
    broker: Broker,
    handlers: Handlers,
    live: LivePages,
    occupancy: Option<Occupancy>,
    /// `None` without a database.
    dispatcher: Option<waxwing_database::Dispatcher>,
    control: ControlHandle,
    access: Arc<AccessUpdater>,
    status: StatusHandle,
}

impl Parts {
    fn expected_nodes(&self) -> usize {
        self.expect.load(Ordering::Relaxed)
    }
}

impl Node {
    /// Binds all ports, then builds and starts the parts. The returned node is joining, and becomes
    /// ready by itself.
    pub async fn start(config: Config, log: LogLevel) -> anyhow::Result<Self> {
        Self::start_in(config, log, Environment::of_host()).await
    }

    /// Like `start`, with another network and clock than the host's.
    pub fn start_in(
        config: Config,
        log: LogLevel,
        environment: Environment,
    ) -> BoxFuture<'static, anyhow::Result<Self>> {
        // The box keeps the program and the tests from compiling the node again.
        Box::pin(boot::start(config, log, environment))
    }

    pub fn handle(&self) -> NodeHandle {
        self.handle.clone()
    }

    /// Ends the node when the other end of its standard input closes, which must be a pipe. The other
    /// nodes of `waxwing dev` end at the same time, so it first sends each `leave` itself.
    pub fn end_with_parent(&self) -> anyhow::Result<()> {
        let pipe = parent::pipe().map_err(|error| {
            anyhow::anyhow!("--exit-with-parent needs a pipe as standard input: {error}")
        })?;
        let parts = self.handle.parts.clone();
        let supervisor = parts.supervisor.clone();
        supervisor.clone().spawn(Task::ParentWatch, async move {
            tokio::select! {
                () = parent::ended(pipe) => {
                    if parts.handlers.records() > 0 {
                        drain::end_clients(&parts, parent::ENDED);
                        parts.handlers.send_last_leaves(parent::LEAVE_TIME).await;
                    }
                    supervisor.fail(parent::ENDED.to_owned());
                }
                () = supervisor.shutdown().cancelled() => {}
            }
        });
        Ok(())
    }

    /// Runs until the node has drained or left. Returns an error if a second signal or the failure
    /// of a part ended it.
    pub async fn run(self, mut signals: Signals) -> anyhow::Result<()> {
        let parts = self.handle.parts.clone();
        if let Some(limit) = parts.config.memory_budget {
            let of_task = parts.clone();
            let watch = move || memory::watch::run(of_task, limit);
            drop(parts.supervisor.spawn_on_thread(Task::MemoryBudget, watch)?);
        }
        let (mut is_stopping, reload_requested) = (false, Notify::new());
        let mut reloads =
            Box::pin(reload::run(&parts, &self.handle.parts.status, &self.log, &reload_requested));
        let ended = self.handle.ended();
        tokio::pin!(ended);
        loop {
            let signal = tokio::select! {
                () = &mut ended => break,
                () = &mut reloads => break,
                signal = signals.next() => signal,
            };
            match signal {
                Signal::Reload => reload_requested.notify_one(),
                Signal::Stop if is_stopping => {
                    anyhow::bail!("a second signal ended the node before it had drained");
                }
                Signal::Stop => {
                    is_stopping = true;
                    log::info!(
                        "received a signal: the node drains; a second signal ends it at once"
                    );
                    self.handle.drain_run.begin_drain(drain::GRACE);
                }
            }
        }
        match parts.supervisor.fatal() {
            Some(reason) => Err(anyhow::anyhow!("the node stopped: {reason}")),
            None => Ok(()),
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.handle.parts.supervisor.shutdown().cancel();
    }
}

impl fmt::Debug for NodeHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeHandle").field("parts", &self.parts).finish_non_exhaustive()
    }
}

impl NodeHandle {
    /// The addresses that the node listens on. For a configured port 0, this is the assigned port.
    pub fn bound(&self) -> Bound {
        self.parts.bound
    }

    pub fn membership(&self) -> &MembershipHandle {
        &self.parts.membership
    }

    pub fn links(&self) -> &LinksHandle {
        &self.parts.links
    }

    pub fn router(&self) -> &RouterHandle {
        &self.parts.router
    }

    pub fn replicator(&self) -> &ReplicatorHandle {
        &self.parts.replicator
    }

    pub fn broker(&self) -> &Broker {
        &self.parts.broker
    }

    pub fn control(&self) -> &ControlHandle {
        &self.parts.control
    }

    pub fn status(&self) -> &StatusHandle {
        &self.parts.status
    }

    pub fn commands(&self) -> &SharedCommands {
        &self.commands
    }

    pub fn supervisor(&self) -> &Supervisor {
        &self.parts.supervisor
    }

    pub fn clock(&self) -> Clock {
        self.parts.clock
    }

    /// Waits until the node has shut down and its tasks have ended, for `END_TIME_MAX` at most.
    pub async fn ended(&self) {
        let supervisor = &self.parts.supervisor;
        supervisor.shutdown().cancelled().await;
        if tokio::time::timeout(END_TIME_MAX, supervisor.all_ended()).await.is_err() {
            let tasks: Vec<String> = supervisor.report().into_iter().map(|row| row.name).collect();
            log::warn!(tasks = tasks.join(", "), "some tasks did not end in time");
        }
    }

    /// Drains the node without a report of its steps.
    pub async fn drain(&self, grace: Duration) {
        let (steps, mut read) = mpsc::channel(1);
        let reading = async { while read.recv().await.is_some() {} };
        tokio::join!(self.drain_run.drain(grace, steps), reading);
    }
}
