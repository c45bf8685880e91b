//! Checks that subscribers of topics with history miss nothing, with real processes:
//!
//! - `recovery soak MINUTES SEED`: five nodes are killed, stopped and drained.
//! - `recovery restart SEED`: three nodes restart one after another, under 5,000 messages/s.
//! - `recovery crowd`: 10,000 clients with 20 topics each return after their node has died.
//! - `recovery all MINUTES SEED`: all three. The soak gets the time that the others leave.
//!
//! Each prints the number of confirmed messages, what was lost or repeated, every answer that
//! messages may be missing with its reason, and a verdict. The exit code is 1 if a guarantee is
//! broken, and 2 if the run is inconclusive.

mod browsers;
mod crowd;
mod restart;
mod rust_client;
mod soak;
mod verdict;

use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use cluster_tests::cluster::{Cluster, Options};
use cluster_tests::ports;
use cluster_tests::recovery::Journal;

use verdict::Verdict;

/// Time that `restart` and `crowd` need together.
const OTHERS: Duration = Duration::from_secs(5 * 60);
const COPIED_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug, Parser)]
#[command(about = "Check that subscribers of topics with history miss nothing")]
enum Arguments {
    /// Kill, stop and drain five nodes.
    Soak { minutes: u64, seed: u64 },
    /// Restart three nodes under load.
    Restart {
        seed: u64,
        /// Messages per second
        #[arg(long, default_value_t = 5_000)]
        rate: usize,
    },
    /// Kill a node with many clients.
    Crowd(crowd::Arguments),
    /// Run all of them.
    All { minutes: u64, seed: u64 },
}

#[tokio::main]
async fn main() -> ExitCode {
    let minutes = |minutes: u64| Duration::from_secs(minutes * 60);
    let codes = match Arguments::parse() {
        Arguments::Soak { minutes: length, seed } => {
            vec![finish(soak::run(minutes(length), seed).await)]
        }
        Arguments::Restart { seed, rate } => vec![finish(restart::run(rate, seed).await)],
        Arguments::Crowd(arguments) => vec![finish(crowd::run(&arguments).await)],
        Arguments::All { minutes: length, seed } => vec![
            finish(restart::run(5_000, seed).await),
            finish(crowd::run(&crowd::Arguments::default()).await),
            finish(soak::run(minutes(length).saturating_sub(OTHERS), seed).await),
        ],
    };
    // A broken guarantee counts more than an inconclusive run.
    ExitCode::from(codes.into_iter().filter(|code| *code > 0).min().unwrap_or_default())
}

/// Prints a verdict and returns its exit code. Keeps the logs of the nodes if a guarantee is
/// broken.
#[expect(clippy::print_stdout, reason = "a program's output")]
fn finish(mut verdict: Verdict) -> u8 {
    println!("{verdict}");
    let code = verdict.exit_code();
    if code == 1 {
        println!("logs of the nodes: {}", verdict.cluster.keep_logs().display());
    }
    println!();
    // This panics if a node has panicked.
    drop(verdict);
    code
}

/// Waits until the death of any node loses nothing.
async fn until_copied(cluster: &Cluster, journal: &Journal) {
    if let Err(why) = cluster.history_copied(COPIED_WITHIN).await {
        journal.problem(format!("no complete copies within {COPIED_WITHIN:?}: {why}"));
    }
}

/// Options of nodes that keep history and listen for browsers. Returns the addresses for browsers.
fn web_options(nodes: usize, flags: &[&str]) -> (Options, Vec<std::net::SocketAddr>) {
    let addresses: Vec<_> = std::iter::repeat_with(ports::reserve_tcp).take(nodes).collect();
    let listen =
        |address: &std::net::SocketAddr| vec!["--listen-web".to_owned(), address.to_string()];
    let flags = [&["--development"][..], flags].concat();
    let flags_of = addresses.iter().map(listen).collect();
    (Options { flags_of, ..Options::with_flags(&flags) }, addresses)
}
