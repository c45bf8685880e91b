//! Compares Waxwing with Redis, Valkey, NATS, Socket.IO and Bun on one machine. The systems take
//! turns under the same load, and every message is checked.
//!
//! In reading order: `modes` has the measured cases, `systems` starts the servers, `minimum` is the
//! simplest of them, `load` and `rooms` generate the load, and `report` has the results. `pages`
//! has loads for other measurements.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context as _;
use clap::Parser as _;
use serde_json::json;
use waxwing::cli::bench::measure::format_figure;
use waxwing::cli::output;
use waxwing_runtime::supervise::Clock;
use waxwing_runtime::supervise::descriptors::raise_file_limit;

use crate::load::{Figures, Run};
use crate::modes::Mode;
use crate::pages::Pages;
use crate::report::{Outcome, Report};
use crate::systems::{Candidate, System};

mod backends;
mod browsers;
mod connections;
mod load;
mod minimum;
mod modes;
mod pages;
mod protocol;
mod report;
mod room;
mod rooms;
mod sockets;
mod systems;
mod usage;

/// Compare Waxwing with Redis, Valkey, NATS, Socket.IO and Bun on this machine
#[derive(Debug, clap::Parser)]
struct Args {
    /// Run one short round
    #[arg(long)]
    quick: bool,
    /// Maximum number of rounds
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// Duration of each measurement
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=60))]
    seconds: u64,
    /// Start no round that would end after this time
    #[arg(long, value_name = "N", default_value_t = 14 * 60)]
    seconds_max: u64,
    /// Number of connections in the modes `fanout`, `idle`, `joins` and `stadium`. The mode `room`
    /// has a fifth of them
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=15_000))]
    connections: u32,
    /// Maximum number of messages on their way, instead of a limit that suits all systems
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(4..))]
    window: Option<u64>,
    /// Systems to compare
    #[arg(
        long,
        value_delimiter = ',',
        value_name = "SYSTEM,..",
        default_value = "waxwing,redis,valkey,nats,nats-new"
    )]
    systems: Vec<System>,
    /// Modes to run
    #[arg(
        long,
        value_delimiter = ',',
        value_name = "MODE,..",
        default_value = "1x1,1x100,1x1000,latency,fanout,idle,cross-1x1,cross-1x100,cross-latency"
    )]
    modes: Vec<Mode>,
    /// File for all measured values, as JSON
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Program of Waxwing
    #[arg(long, value_name = "PROGRAM", env = "WAXWING_BIN", default_value = "waxwing")]
    waxwing: PathBuf,
    /// Program of Redis
    #[arg(long, value_name = "PROGRAM", default_value = "redis-server")]
    redis: PathBuf,
    /// Program of Valkey
    #[arg(long, value_name = "PROGRAM", default_value = "valkey-server")]
    valkey: PathBuf,
    /// Program of NATS
    #[arg(long, value_name = "PROGRAM", default_value = "nats-server")]
    nats: PathBuf,
    /// Program of another version of NATS
    #[arg(long, value_name = "PROGRAM", default_value = "nats-server-new")]
    nats_new: PathBuf,
    /// Server of Socket.IO
    #[arg(long, value_name = "PROGRAM", default_value = "scripts/checks/clients/socketio_load.js")]
    socket_io: PathBuf,
    /// Program of Bun
    #[arg(long, value_name = "PROGRAM", default_value = "bun")]
    bun: PathBuf,
    /// Run the server of the system `minimum` at this address
    #[arg(long, value_name = "ADDRESS", hide = true)]
    serve_minimum: Option<SocketAddr>,
    #[command(subcommand)]
    pages: Option<Pages>,
}

impl Args {
    fn program(&self, system: System) -> &Path {
        match system {
            System::Waxwing | System::WaxwingWeb | System::WaxwingGrpc => &self.waxwing,
            System::Redis => &self.redis,
            System::Valkey => &self.valkey,
            System::Nats => &self.nats,
            System::NatsNew => &self.nats_new,
            System::SocketIo => &self.socket_io,
            System::Bun => &self.bun,
            // This program itself.
            System::Minimum => Path::new(""),
        }
    }

    fn duration(&self) -> Duration {
        Duration::from_secs(if self.quick { 1 } else { self.seconds })
    }

    fn rounds(&self) -> usize {
        if self.quick { 1 } else { self.rounds as usize }
    }
}

fn main() -> ExitCode {
    let args = Args::parse();
    let result = match (args.serve_minimum, &args.pages) {
        (Some(address), _) => minimum::serve(address).map(|()| true),
        (None, Some(pages)) => pages.run().map(|()| true),
        (None, None) => run(&args),
    };
    match result {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            log(&format!("compare: {error:#}"));
            ExitCode::FAILURE
        }
    }
}

/// Returns whether every run succeeded.
fn run(args: &Args) -> anyhow::Result<bool> {
    // The servers inherit the limit. If this fails, a connection attempt reports it.
    let _ = raise_file_limit();
    let mut candidates = Vec::new();
    let mut not_run = serde_json::Map::new();
    for system in &args.systems {
        match Candidate::find(*system, args.program(*system), &args.redis) {
            Ok(candidate) => {
                log(&format!("{}: {}", system.name(), candidate.version));
                candidates.push(candidate);
            }
            Err(why) => {
                log(&format!("{}: NOT RUN: {why}", system.name()));
                not_run.insert(system.name().to_owned(), json!(why));
            }
        }
    }
    let mut report = Report::default();
    let clock = Clock::new();
    let (start, mut longest) = (clock.now(), Duration::ZERO);
    let mut rounds = 0;
    for round in 0..args.rounds() {
        let begin = clock.now();
        if round > 0 && begin - start + longest > Duration::from_secs(args.seconds_max) {
            log(&format!("stopped after {round} rounds: no time for another one"));
            break;
        }
        one_round(args, round, &candidates, &mut report);
        longest = longest.max(clock.now() - begin);
        rounds += 1;
    }
    let versions: serde_json::Map<_, _> =
        candidates.iter().map(|c| (c.system.name().to_owned(), json!(c.version))).collect();
    let about = json!({
        "versions": versions,
        "not_run": not_run,
        "rounds": rounds,
        "seconds": args.duration().as_secs(),
        "connections": args.connections,
        "payload_bytes": protocol::PAYLOAD_LEN,
        "processors": std::thread::available_parallelism().map_or(0, usize::from),
        "unix_ms": clock.unix_ms(),
        "took_s": (clock.now() - start).as_secs(),
    });
    if let Some(path) = &args.json {
        let text = serde_json::to_string_pretty(&report.json(&about))?;
        std::fs::write(path, text + "\n").with_context(|| format!("write {}", path.display()))?;
    }
    output::line(&report.table().render())?;
    for (outcome, error) in report.failures() {
        let (mode, system, round) = (outcome.mode.name(), outcome.system.name(), outcome.round + 1);
        log(&format!("FAILED: {mode} of {system} in round {round}: {error}"));
    }
    Ok(report.failures().next().is_none())
}

/// Runs every mode on every system. The systems take turns within a mode, each with fresh servers.
/// Another system begins in each round. The modes across nodes use the same cluster.
fn one_round(args: &Args, round: usize, candidates: &[Candidate], report: &mut Report) {
    let (across, alone): (Vec<_>, Vec<_>) = args.modes.iter().partition(|mode| mode.is_across());
    let mut stages: Vec<Vec<Mode>> = alone.into_iter().map(|mode| vec![mode]).collect();
    if !across.is_empty() {
        stages.push(across);
    }
    for modes in &stages {
        for candidate in candidates.iter().cycle().skip(round).take(candidates.len()) {
            let system = candidate.system;
            let modes: Vec<Mode> =
                modes.iter().copied().filter(|mode| mode.suits(system)).collect();
            if modes.is_empty() {
                continue;
            }
            let servers = candidate.start(modes[0]);
            for mode in modes {
                let figures = match &servers {
                    Err(error) => Err(format!("{error:#}")),
                    Ok(servers) => {
                        let run = Run {
                            clock: Clock::new(),
                            servers: &servers.processes,
                            target: servers.target(),
                            browsers: &servers.browsers,
                            entrance: &servers.entrance,
                            grpc: servers.grpc.map(|node| (args.program(system), node)),
                            duration: mode.duration(args.duration()),
                            window: args.window,
                        };
                        let load = mode.load(args.connections as usize);
                        run.drive(load).map_err(|e| format!("{e:#}\n{}", servers.log_tails()))
                    }
                };
                let shown = match &figures {
                    Ok(figures) => summary(mode, figures),
                    Err(error) => format!("FAILED: {error}"),
                };
                let (mode_name, name) = (mode.name(), system.name());
                log(&format!("{} {mode_name:<16} {name:<12} {shown}", round + 1));
                report.outcomes.push(Outcome { round, mode, system, figures });
            }
        }
    }
}

fn summary(mode: Mode, figures: &Figures) -> String {
    let shown = |name: &&str| {
        let value = figures.get(name)?;
        Some(format!("{name} {}", format_figure(Some(*value))))
    };
    mode.figures().iter().filter_map(shown).collect::<Vec<_>>().join("  ")
}

#[expect(clippy::print_stderr, reason = "shows the progress")]
fn log(line: &str) {
    eprintln!("{line}");
}
