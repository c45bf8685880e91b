//! Simulates clusters. Complete nodes run in one thread, on a simulated network and clock. The seed
//! determines each run.
//!
//! - `simulation run SEED` runs one simulation and prints its verdict as a line of JSON.
//! - `simulation scenario STEPS` runs explicit steps on topics with history.
//! - `simulation orders DEPTH` runs each order of so many troubles as a scenario.
//! - `simulation sweep FROM COUNT` runs many simulations, each in its own process. It fails if a
//!   guarantee is broken, or if a rare situation occurs in none of them.
//! - `simulation find BUG` proves that the simulation detects an injected bug.
//! - `simulation links NODES` counts the frames, writes and bytes of a visit in a busy cluster.
//!
//! `run` injects many faults at a time. `history` has topics with history. `rules` starts nodes
//! without a Raft quorum. `progress` has networks that are far or half broken. `tabs` has pages
//! that come and go. `groups` has members that share the messages of a topic. `operator` replaces
//! nodes.

mod clients;
mod cluster;
mod determinism;
mod groups;
mod history;
mod host;
mod network;
mod operator;
mod plan;
mod progress;
mod rules;
mod run;
mod sweep;
mod switchboard;
mod tabs;
mod traffic;
mod verdict;
mod visits;

use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};

use clap::Parser;
use waxwing_base::injected_bugs::InjectedBug;

use crate::plan::Plan;

/// Number of panics. A panic ends only its task, so the verdict counts them.
static PANICS: AtomicU64 = AtomicU64::new(0);

#[derive(Debug, Parser)]
#[command(about = "Simulates clusters and checks what their clients observe")]
enum Arguments {
    /// Run one simulation and print its verdict as JSON.
    Run {
        seed: u64,
        /// Write the nodes' log to standard error.
        #[arg(long)]
        log: bool,
        /// Write the history of the clients to this file. Simulations with history write none.
        #[arg(long)]
        history: Option<std::path::PathBuf>,
        /// Inject the bug with this name.
        #[arg(long, value_parser = parse_bug)]
        bug: Option<InjectedBug>,
    },
    /// Run explicit steps on topics with history, and fail at the first one that does not hold.
    Scenario {
        /// One step in each line. simulation/src/history/scenario.rs lists them.
        steps: String,
        /// Write the nodes' log to standard error.
        #[arg(long)]
        log: bool,
    },
    /// Run each short order of troubles as a scenario, and fail as a sweep does.
    Orders {
        /// Limit for the steps of an order.
        #[arg(default_value_t = 4)]
        depth: usize,
        /// Number of orders that run at the same time.
        #[arg(long, default_value_t = 2)]
        jobs: usize,
    },
    /// Run many simulations and print a table.
    Sweep {
        #[arg(default_value_t = 0)]
        from: u64,
        #[arg(default_value_t = 200)]
        count: u64,
        /// Number of simulations that run at the same time.
        #[arg(long, default_value_t = 2)]
        jobs: usize,
        /// Write the report to this file as JSON.
        #[arg(long)]
        json: Option<std::path::PathBuf>,
        /// Inject the bug with this name.
        #[arg(long, value_parser = parse_bug)]
        bug: Option<InjectedBug>,
    },
    /// Inject a bug into one simulation after another, until one detects it.
    Find {
        #[arg(value_parser = parse_bug)]
        bug: InjectedBug,
        #[arg(default_value_t = 0)]
        from: u64,
        #[arg(default_value_t = 200)]
        count: u64,
    },
    /// Count what a visit costs on the links of a busy cluster.
    Links {
        #[arg(value_parser = clap::value_parser!(u8).range(1..=64))]
        nodes: u8,
        /// Fail if a visit causes more writes.
        #[arg(long, default_value_t = f64::INFINITY)]
        writes: f64,
        /// Fail if a visit causes more frames.
        #[arg(long, default_value_t = f64::INFINITY)]
        frames: f64,
        /// Fail if a visit causes more bytes.
        #[arg(long, default_value_t = f64::INFINITY)]
        bytes: f64,
    },
}

/// Some bugs need topics with history, or topic rules.
fn first_seed(bug: InjectedBug, from: u64) -> u64 {
    if rules::finds(bug) && from < rules::FIRST_SEED {
        from + rules::FIRST_SEED
    } else if groups::finds(bug) && from < groups::FIRST_SEED {
        from + groups::FIRST_SEED
    } else if tabs::finds(bug) && from < tabs::FIRST_SEED {
        from + tabs::FIRST_SEED
    } else if progress::finds(bug) && from < progress::FIRST_SEED {
        from + progress::FIRST_SEED
    } else if history::finds(bug) && from < history::FIRST_SEED {
        from + history::FIRST_SEED
    } else {
        from
    }
}

fn parse_bug(name: &str) -> Result<InjectedBug, String> {
    let names = || InjectedBug::ALL.map(InjectedBug::name).join(", ");
    let known = InjectedBug::ALL.into_iter().find(|bug| bug.name() == name);
    known.ok_or_else(|| format!("unknown bug; use one of {}", names()))
}

/// Call this before the first node starts.
fn prepare(seed: u64, log: bool) {
    waxwing_base::injected_bugs::simulate();
    let default_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        PANICS.fetch_add(1, Ordering::Relaxed);
        default_hook(panic);
    }));
    if log {
        // Another thread, because each new hash map changes the hash keys of its thread.
        let logger = tracing_subscriber::fmt().with_writer(std::io::stderr).without_time();
        let start =
            std::thread::spawn(|| logger.with_env_filter("waxwing=debug,simulation=debug").init());
        start.join().expect("the logger starts");
    }
    determinism::seed(seed);
}

#[expect(clippy::print_stdout, clippy::print_stderr, reason = "output of the program")]
fn main() -> ExitCode {
    match Arguments::parse() {
        Arguments::Run { seed, log, history, bug } => {
            let has_history = seed >= history::FIRST_SEED;
            let differs = || {
                let differs = !has_history && Plan::of(seed).interest_differs;
                differs.then_some(InjectedBug::InterestDiffers)
            };
            let bug = bug.or_else(differs);
            bug.into_iter().for_each(waxwing_base::injected_bugs::inject);
            prepare(seed, log);
            let verdict = if seed >= rules::FIRST_SEED {
                rules::run(seed)
            } else if seed >= operator::FIRST_SEED {
                operator::run(seed)
            } else if seed >= groups::FIRST_SEED {
                groups::run(seed)
            } else if seed >= tabs::FIRST_SEED {
                tabs::run(seed)
            } else if seed >= progress::FIRST_SEED {
                progress::run(seed)
            } else if has_history {
                history::run(seed)
            } else {
                run::run(seed, bug, history.as_deref())
            };
            let verdict = match verdict {
                Ok(verdict) => verdict,
                Err(error) => {
                    eprintln!("simulation: {error:#}");
                    return ExitCode::FAILURE;
                }
            };
            println!("{}", serde_json::to_string(&verdict).expect("a verdict is valid JSON"));
            ExitCode::from(u8::from(!verdict.violations.is_empty()))
        }
        Arguments::Scenario { steps, log } => {
            prepare(0, log);
            let ended = history::scenario::run(&steps).inspect_err(|error| eprintln!("{error}"));
            ended.iter().flatten().for_each(|counted| println!("{counted}"));
            ExitCode::from(u8::from(ended.is_err() || PANICS.load(Ordering::Relaxed) > 0))
        }
        Arguments::Orders { depth, jobs } => {
            let is_kept = history::orders::run(depth, jobs);
            let is_kept = is_kept.inspect_err(|error| eprintln!("simulation: {error:#}"));
            ExitCode::from(u8::from(!is_kept.unwrap_or_default()))
        }
        Arguments::Sweep { from, count, jobs, json, bug } => {
            match sweep::run(from, count, jobs, bug) {
                Ok(report) => {
                    println!("{report}");
                    if let Some(file) = json
                        && let Err(error) = report.write(&file)
                    {
                        eprintln!("write {}: {error}", file.display());
                        return ExitCode::FAILURE;
                    }
                    ExitCode::from(u8::from(!report.is_good()))
                }
                Err(error) => {
                    eprintln!("simulation: {error:#}");
                    ExitCode::FAILURE
                }
            }
        }
        Arguments::Links { nodes, writes, frames, bytes } => {
            waxwing_base::injected_bugs::simulate();
            determinism::seed(0);
            let (visits, traffic) = match visits::run(nodes.into()) {
                Ok(measured) => measured,
                Err(error) => {
                    eprintln!("simulation: {error:?}");
                    return ExitCode::FAILURE;
                }
            };
            let each = |count: u64| count as f64 / visits as f64;
            println!("{nodes} nodes, for each of {visits} visits:");
            let mut is_exceeded = false;
            for (name, count, most) in [
                ("writes", traffic.writes, writes),
                ("bytes", traffic.bytes, bytes),
                ("frames", traffic.frames.values().sum(), frames),
            ] {
                println!("{:10.2} {name}", each(count));
                if each(count) > most {
                    eprintln!("simulation: a visit causes more than {most} {name}");
                    is_exceeded = true;
                }
            }
            for (kind, count) in traffic.frames.iter().filter(|(_, count)| each(**count) >= 0.005) {
                println!("{:10.2}   {kind}", each(*count));
            }
            ExitCode::from(u8::from(is_exceeded))
        }
        Arguments::Find { bug, from, count } => {
            match sweep::find(bug, first_seed(bug, from), count) {
                Ok(Some((seed, violation))) => {
                    println!("{}: detected by seed {seed}: {violation}", bug.name());
                    ExitCode::SUCCESS
                }
                Ok(None) => {
                    println!("{}: not detected in {count} simulations", bug.name());
                    ExitCode::FAILURE
                }
                Err(error) => {
                    eprintln!("simulation: {error:#}");
                    ExitCode::FAILURE
                }
            }
        }
    }
}
