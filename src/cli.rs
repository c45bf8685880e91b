//! The command line. Data goes to stdout, and everything else to stderr.
//!
//! Exit codes: 0 done, 1 failed or timed out, 64 wrong arguments or settings, 130 and 143 ended by
//! SIGINT and SIGTERM.

mod admin;
mod app;
mod attach;
pub mod bench;
mod certs;
mod client_variables;
mod complete;
pub mod connect;
mod control;
mod database;
mod dev;
mod disconnect;
mod edit;
mod failure;
mod globals;
mod handlers;
mod health;
mod help;
mod history;
mod implied;
mod init;
mod keys;
mod last_good;
mod lease;
mod members;
mod namespaces;
mod new;
mod operate;
pub mod output;
mod own_folder;
mod presence;
mod publish;
mod rebalance;
mod reload;
mod requests;
mod rights;
mod service;
mod sessions;
mod settings;
mod signals;
mod start;
mod status;
mod subscribe;
mod tips;
mod tokens;
mod top;
mod topics;
mod unreachable;
mod usage;
mod wait;
mod watch;
mod why;

#[cfg(test)]
mod tests;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{FromArgMatches as _, Parser, Subcommand};
use futures_util::FutureExt as _;

pub use failure::Usage;
pub use globals::{ColorWhen, Globals, OutputForm};

#[derive(Debug, Parser)]
#[command(
    name = "waxwing",
    version,
    about = "A clustered pub/sub and presence server, and the commands to operate it.",
    after_help = "Exit codes: 0 done, 1 failed or timed out, 64 wrong arguments or settings. Data goes to stdout, messages to stderr.\n\n\
                  First steps: `waxwing dev` starts a cluster on this machine. Then try `waxwing status` in a second terminal.",
    propagate_version = true,
    subcommand_required = true,
    arg_required_else_help = true,
    max_term_width = 100
)]
pub struct Cli {
    #[command(flatten)]
    pub globals: Globals,
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Create a Django or Express application with login, teams and a live board.
    New(new::NewArgs),
    /// Write the files of an application, for development or for production.
    Init(Box<init::InitArgs>),
    /// Run a node until a signal or a command stops it.
    Start(Box<start::StartArgs>),
    /// Run a cluster on this machine, to try things and to cause failures.
    Dev(dev::DevArgs),
    /// Print what a backend needs to connect, such as WAXWING_APP.
    App(Box<app::AppArgs>),
    /// Check a configuration without starting a node.
    CheckConfig(Box<settings::CheckArgs>),
    /// Check the settings, then make a node on this machine read them again.
    Reload(Box<reload::ReloadArgs>),
    /// Show settings: the defaults, or the current values and their sources.
    Config(settings::ConfigArgs),
    /// Create a certificate authority and certificates, or show certificates.
    Certs(certs::CertsArgs),
    /// Create, list and revoke access keys, in the cluster or in an access file.
    #[command(alias = "keys")]
    Key(keys::KeyArgs),
    /// Create, change and delete namespaces with their quotas and topic rules.
    #[command(alias = "namespaces")]
    Namespace(namespaces::NamespaceArgs),
    /// Show the handlers in your applications that a node calls, or test one.
    #[command(alias = "handlers")]
    Handler(handlers::HandlerArgs),
    /// Show, create, save and restore the Raft group that stores namespaces, keys and leases.
    Control(control::ControlArgs),
    /// Sign a token for a client, or show one.
    Token(tokens::TokenArgs),
    /// Print a completion script for a shell.
    Completions(complete::CompletionArgs),
    /// Connect a node to a cluster through some of its members.
    Join(operate::JoinArgs),
    /// Move a node's clients to other nodes, then stop the node.
    Drain(operate::DrainArgs),
    /// Spread the sessions of application servers evenly over the nodes.
    Rebalance(rebalance::RebalanceArgs),
    /// Stop a node without moving its clients.
    Leave(operate::LeaveArgs),
    /// List the cluster's members as one node sees them.
    Members(members::MembersArgs),
    /// Check that a node is alive, or that it is ready for clients.
    Health(health::HealthArgs),
    /// Show the state of a node and its cluster.
    Status(status::StatusArgs),
    /// Show nodes, busy topics and slow clients of the whole cluster, every second.
    Top(top::TopArgs),
    /// Show the messages, bytes and connection time of each namespace.
    #[command(
        after_help = "Each node counts since its start. The exit code is 1 if a node does not answer.\n\nExamples:\n  waxwing usage\n  waxwing usage -n tenant-7 -o json"
    )]
    Usage,
    /// Explain why a client gets no messages.
    Why(why::WhyArgs),
    /// Wait until a node is ready or its cluster is complete.
    Wait(wait::WaitArgs),
    /// Change the log level of a running node.
    LogLevel(operate::LogLevelArgs),
    /// Publish messages to a topic.
    Publish(publish::PublishArgs),
    /// Subscribe to topics and print their messages.
    Subscribe(subscribe::SubscribeArgs),
    /// Send a request to a service and print its reply.
    Request(requests::RequestArgs),
    /// Answer the requests of a topic with a program.
    Serve(requests::ServeArgs),
    /// Show the messages that nodes keep of a topic, or delete them.
    History(history::HistoryArgs),
    /// Show who is present in a topic, or be present in it.
    Presence(presence::PresenceArgs),
    /// Hold a lease, so that only one client in the cluster does a job at a time.
    Lease(lease::LeaseArgs),
    /// Create, upgrade or remove the schema for jobs and messages in PostgreSQL.
    Database(database::DatabaseArgs),
    /// List the queues of jobs, or set their limits.
    #[command(alias = "queues")]
    Queue(database::QueueArgs),
    /// Add, list, retry and cancel jobs.
    #[command(alias = "jobs")]
    Job(database::JobArgs),
    /// List, set and remove the entries that add jobs at fixed times.
    Cron(database::CronArgs),
    /// Show or delete the state of a topic, or send an event to it.
    State(database::StateArgs),
    /// Measure a running cluster, and check messages for loss and order.
    Bench(bench::BenchArgs),
    /// Show topics that have subscribers.
    Topics(topics::TopicsArgs),
    /// Show the sessions of a node, or end one.
    Sessions(sessions::SessionsArgs),
    /// End all sessions of a user, and refuse the tokens that the user has.
    Disconnect(disconnect::DisconnectArgs),
}

impl Cli {
    /// Number of worker threads of the runtime. `None` means one per core.
    fn threads(&self) -> Option<usize> {
        match &self.command {
            Command::Start(args) => args.threads,
            _ => Some(2),
        }
    }
}

/// The warning of a debug build that runs a node or measures.
const NOT_OPTIMIZED: &str = "this program is not optimized, so it is several times slower than a \
    release; build it with: cargo build --release";

/// Parses the arguments. Returns the exit code if there is nothing to run, which is after help, a
/// version or a usage error. Their text is already printed.
pub fn parse(args: impl IntoIterator<Item = OsString>) -> Result<Cli, ExitCode> {
    let args: Vec<_> = args.into_iter().collect();
    parse_and_complete(args.iter().cloned()).map_err(|mut error| {
        if error.kind() == ErrorKind::DisplayHelp {
            error = help::own_options(&args).unwrap_or(error);
        }
        tips::add(&mut error);
        // If stderr is closed, the error can't be reported.
        let _ = error.print();
        if error.use_stderr() { ExitCode::from(failure::USAGE) } else { ExitCode::SUCCESS }
    })
}

fn parse_and_complete(args: impl IntoIterator<Item = OsString>) -> Result<Cli, clap::Error> {
    let mut command = help::command();
    let matches = command.try_get_matches_from_mut(args)?;
    let mut cli = Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut command))?;
    if let Command::Queue(args) = &mut cli.command
        && matches.value_source("timeout") == Some(ValueSource::DefaultValue)
    {
        args.clear_timeout();
    }
    // clap can't relate an option before the command to one after it.
    let Globals { no_tls, cluster_secret_file, tls_ca, .. } = &cli.globals;
    if *no_tls && (cluster_secret_file.is_none() || tls_ca.is_some()) {
        let what = "--no-tls needs --cluster-secret-file, and excludes --tls-ca and WAXWING_TLS_CA; the setting of a node is --allow-plaintext";
        return Err(command.error(ErrorKind::ArgumentConflict, what));
    }
    match cli.command {
        Command::Start(_) | Command::CheckConfig(_) | Command::Reload(_) | Command::Config(_) => {
            if cli.globals.cluster_secret_file.is_some() {
                let what = "--cluster-secret-file is for commands that connect to a node; the setting of a node is --secret-file";
                return Err(command.error(ErrorKind::ArgumentConflict, what));
            }
        }
        _ => {
            let has_nodes = matches.value_source("node") != Some(ValueSource::DefaultValue);
            cli.globals.complete(has_nodes, cli.command.is_for_one_node());
        }
    }
    Ok(cli)
}

impl Command {
    /// Whether the command must not go to another node while its own is down.
    const fn is_for_one_node(&self) -> bool {
        matches!(
            self,
            Self::Join(_)
                | Self::Drain(_)
                | Self::Leave(_)
                | Self::Health(_)
                | Self::Wait(_)
                | Self::LogLevel(_)
        )
    }
}

/// Runs the command and returns its exit code. If this function were `async`, `main.rs` would
/// compile all commands again.
pub fn run(cli: Cli) -> ExitCode {
    let runtime = match waxwing_node::runtime(cli.threads()) {
        Ok(runtime) => runtime,
        Err(error) => return failure::tell(&anyhow::anyhow!("can't start threads: {error}")),
    };
    waxwing_memory::return_free_memory(&runtime);
    // Without the box, each of the ways in which Tokio can poll it gets a copy of all commands.
    let code = runtime.block_on(run_command(cli).boxed_local());
    waxwing_runtime::files::finish();
    // A blocked read of stdin must not keep the program running.
    runtime.shutdown_background();
    code
}

async fn run_command(cli: Cli) -> ExitCode {
    signals::install();
    cli.globals.color.apply();
    let globals = &cli.globals;
    let done = match cli.command {
        Command::New(args) => new::run(&args, globals),
        Command::Init(args) => init::run(&args, globals),
        Command::Start(args) => start::run(*args).await,
        Command::Dev(args) => dev::run(&args).await,
        Command::App(args) => app::run(&args, globals),
        Command::CheckConfig(args) => settings::check(*args, globals),
        Command::Reload(args) => reload::run(*args, globals),
        Command::Config(args) => settings::run(args, globals),
        Command::Certs(args) => certs::run(args, globals),
        Command::Token(args) => tokens::run(args, globals).await,
        Command::Key(args) => keys::run(args, globals).await,
        Command::Namespace(args) => namespaces::run(args, globals).await,
        Command::Handler(args) => handlers::run(args, globals).await,
        Command::Control(args) => control::run(args, globals).await,
        Command::Completions(args) => complete::run(&args),
        Command::Join(args) => operate::join(args, globals).await,
        Command::Drain(args) => operate::drain(args, globals).await,
        Command::Rebalance(args) => rebalance::run(args, globals).await,
        Command::Leave(args) => operate::leave(args, globals).await,
        Command::Members(args) => members::run(&args, globals).await,
        Command::Health(args) => health::run(&args, globals).await,
        Command::Status(args) => status::run(&args, globals).await,
        Command::Top(args) => top::run(&args, globals).await,
        Command::Usage => usage::run(globals).await,
        Command::Why(args) => why::run(args, globals).await,
        Command::Wait(args) => wait::run(&args, globals).await,
        Command::LogLevel(args) => operate::log_level(args, globals).await,
        Command::Publish(args) => publish::run(args, globals).await,
        Command::Subscribe(args) => subscribe::run(args, globals).await,
        Command::Request(args) => requests::request(args, globals).await,
        Command::Serve(args) => requests::serve(args, globals).await,
        Command::History(args) => history::run(args, globals).await,
        Command::Presence(args) => presence::run(args, globals).await,
        Command::Lease(args) => lease::run(args, globals).await,
        Command::Database(args) => args.run(globals).await,
        Command::Queue(args) => args.run(globals).await,
        Command::Job(args) => args.run(globals).await,
        Command::Cron(args) => args.run(globals).await,
        Command::State(args) => args.run(globals).await,
        Command::Bench(args) => bench::run(args, globals).await,
        Command::Topics(args) => topics::run(args, globals).await,
        Command::Sessions(args) => sessions::run(args, globals).await,
        Command::Disconnect(args) => disconnect::run(&args, globals).await,
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => failure::tell(&error),
    }
}
