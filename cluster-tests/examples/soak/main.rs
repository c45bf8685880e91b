//! Runs five nodes under mixed load and random faults: `soak MINUTES SEED`.
//!
//! Each round starts clients and injects faults. After the faults, the cluster must converge, and
//! every published message must have arrived or be covered by a gap. Then nodes restart without
//! other faults, and the history is checked.
//!
//! Three further nodes receive ever new topics, users and tenants meanwhile (`churn`).
//!
//! The exit code is 1 if a guarantee is broken or a resource keeps growing, and 2 if the run is
//! inconclusive.
//!
//! If network namespaces are available, half of the node pairs are connected directly, and their
//! connections can be cut in one direction. Proxies connect the other pairs.

mod churn;
mod load;
mod nemesis;
mod report;
mod resources;
mod sessionless;
mod testbed;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use cluster_tests::check;
use cluster_tests::faults::Testbed as _;
use cluster_tests::history::Recorder;
use cluster_tests::rng::Rng;
use waxwing_runtime::supervise::Clock;

use churn::Churn;
use load::Load;
use report::Report;
use testbed::{SURVIVOR, Testbed};

const ROUND: Duration = Duration::from_secs(75);

#[derive(Debug, Parser)]
struct Arguments {
    /// Duration in minutes
    minutes: u64,
    /// Seed of the load and the faults
    seed: u64,
    /// File for the report, as JSON
    #[arg(long, default_value = "soak.json")]
    json: PathBuf,
    /// Folder for histories that violate a guarantee
    #[arg(long, default_value = "soak-histories")]
    histories: PathBuf,
}

#[tokio::main]
#[expect(clippy::print_stdout, clippy::print_stderr, reason = "a program's output")]
async fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let report = soak(&arguments).await;
    println!("{report}");
    if let Err(error) = report.write(&arguments.json) {
        eprintln!("write {}: {error:#}", arguments.json.display());
        return ExitCode::FAILURE;
    }
    ExitCode::from(report.exit_code())
}

#[expect(clippy::print_stderr, reason = "shows the progress")]
async fn soak(arguments: &Arguments) -> Report {
    let mut rng = Rng::new(arguments.seed);
    let clock = Clock::new();
    let testbed = Testbed::start(clock).await;
    let churn = Churn::start().await.expect("the further nodes start");
    let mut report = Report::new(arguments.minutes, arguments.seed, testbed.not_run());
    let start = clock.now();
    let length = Duration::from_secs(arguments.minutes * 60);
    let mut round = 0;
    while clock.now().since(start) < length {
        round += 1;
        let recorder = Recorder::new(clock);
        let load = Load::start(&testbed, &recorder, &mut rng, round);
        let began = clock.now();
        let remaining = length.saturating_sub(began.since(start));
        let lasts = ROUND.min(remaining);
        let (tally, visits) = tokio::join!(
            nemesis::run(&testbed, &recorder, rng.fork(), lasts),
            churn.round(round, lasts)
        );
        match visits {
            Ok(visits) => report.visits += visits,
            Err(error) => report.violation(round, &format!("churn: {error:#}")),
        }
        match testbed.until_converged().await {
            Ok(took) => report.converged(took),
            Err(why) => report.violation(round, &why),
        }
        report.load_s += clock.now().since(began).as_secs_f64();
        for problem in load.finish(&mut rng).await {
            report.violation(round, &problem);
        }
        let history = recorder.history();
        report.add(&history, &tally);
        let violations = check::validate(&history);
        if !violations.is_empty() {
            let file = arguments.histories.join(format!("{}-{round}.jsonl", arguments.seed));
            let written =
                std::fs::create_dir_all(&arguments.histories).and_then(|()| recorder.write(&file));
            if let Err(error) = written {
                eprintln!("write {}: {error}", file.display());
            }
        }
        for violation in violations {
            report.violation(round, &format!("{:?}: {}", violation.guarantee, violation.what));
        }
        for node in testbed.cluster().nodes().iter().filter(|node| node.panicked()) {
            report.violation(round, &format!("{} panicked: {}", node.name, node.log.display()));
        }
        if let Err(error) = report.resources.sample(testbed.cluster().node(SURVIVOR), &churn).await
        {
            report.violation(round, &format!("read the resources: {error:#}"));
        }
        eprintln!("round {round}: {}", report.line());
    }
    report.check_growth();
    report
}
