//! Runs many clients on a few leases, with real nodes and faults: `leases OPERATIONS SEED`.
//!
//! The history is then checked, for example for two holders at a time. If it violates a guarantee,
//! the program exits with 1 and keeps the history.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use cluster_tests::check;
use cluster_tests::cluster::Cluster;
use cluster_tests::history::{Kind, Op};
use cluster_tests::leases::{self, Faults, Plan};

#[derive(Debug, Parser)]
#[command(about = "Check leases under faults")]
struct Arguments {
    /// Number of lease calls
    operations: u64,
    /// Seed of the random numbers
    seed: u64,
    #[arg(long, default_value_t = 3)]
    nodes: usize,
    #[arg(long, default_value_t = 60)]
    clients: usize,
    #[arg(long, default_value_t = 30)]
    names: usize,
    /// Keep the data of the nodes in memory
    #[arg(long)]
    memory: bool,
    /// Shortest pause between two faults in milliseconds; the longest is 3 times as long, and 0
    /// disables faults
    #[arg(long, default_value_t = 800)]
    pause_ms: usize,
    /// Don't restart nodes one after another with SIGTERM
    #[arg(long)]
    no_rolling: bool,
    /// Maximum number of violations to print
    #[arg(long, default_value_t = 20)]
    shown: usize,
    /// File for a history that violates a guarantee
    #[arg(long, default_value = "leases-history.jsonl")]
    history: PathBuf,
}

#[tokio::main]
#[expect(clippy::print_stdout, clippy::print_stderr, reason = "a program's output")]
async fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let dir = tempfile::tempdir().expect("create a directory");
    let durable = (!arguments.memory).then(|| dir.path());
    let cluster = Cluster::start(arguments.nodes, leases::options(arguments.nodes, durable)).await;
    let plan = Plan {
        operations: arguments.operations,
        clients: arguments.clients,
        names: arguments.names,
        seed: arguments.seed,
    };
    let faults = Faults {
        pause_ms: arguments.pause_ms..arguments.pause_ms * 3,
        rolling_restarts: !arguments.no_rolling,
    };
    let began = cluster.clock().now();
    let ran = leases::run(&cluster, &plan, faults).await;
    let took = cluster.clock().now().since(began);
    let history = cluster.recorder().history();
    let mut outcomes: BTreeMap<String, u64> = BTreeMap::new();
    for record in history.iter().filter(|record| record.kind != Kind::Invoke) {
        if let Op::Lease(call) = &record.op {
            let what = format!("{:?} {:?}", call.what, record.kind).to_lowercase();
            *outcomes.entry(what).or_default() += 1;
        }
    }
    println!("{} operations in {took:?}, seed {}", arguments.operations, arguments.seed);
    outcomes.iter().for_each(|(what, count)| println!("{what:<24} {count:>10}"));
    match &ran {
        Ok(tally) => println!("faults: {tally:?}"),
        Err(why) => println!("ended early: {why}"),
    }
    let violations = check::validate(&history);
    let mut by_guarantee: BTreeMap<String, u64> = BTreeMap::new();
    for violation in &violations {
        *by_guarantee.entry(format!("{:?}", violation.guarantee)).or_default() += 1;
    }
    for (guarantee, count) in &by_guarantee {
        println!("violated: {guarantee:<16} {count:>10}");
    }
    for violation in violations.iter().take(arguments.shown) {
        println!("violation of {:?}: {}", violation.guarantee, violation.what);
    }
    println!("leases: {} violations", violations.len());
    let is_good = violations.is_empty() && ran.is_ok();
    if !is_good && let Err(error) = cluster.recorder().write(&arguments.history) {
        eprintln!("write {}: {error}", arguments.history.display());
    }
    ExitCode::from(u8::from(!is_good))
}
