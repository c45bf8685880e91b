//! Leases under faults, and the command `waxwing lease run`.

use std::path::Path;

use cluster_tests::cluster::Cluster;
use cluster_tests::leases::{self, Faults, Plan};
use cluster_tests::process::{self, Process};
use cluster_tests::wait::TIMEOUT;
use cluster_tests::{binary, check};
use nix::sys::signal::Signal;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leases_meet_guarantees_under_faults() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(3, leases::options(3, Some(dir.path()))).await;
    let plan = Plan { operations: 500, clients: 24, names: 6, seed: 1 };
    let faults = Faults { pause_ms: 300..900, rolling_restarts: false };
    leases::run(&cluster, &plan, faults).await.unwrap();
    check::expect_guarantees_met(cluster.recorder(), &cluster.dir());
}

/// Starts `waxwing --node ... lease run one FLAGS -- sh -c SCRIPT` and writes its output to `log`.
fn lease_run(cluster: &Cluster, log: &Path, flags: &[&str], script: &str) -> Process {
    let mut command = std::process::Command::new(binary::path());
    process::isolate_environment(&mut command);
    let nodes: Vec<String> =
        cluster.nodes().iter().map(|node| node.ports.grpc.to_string()).collect();
    command.args(["--node", &nodes.join(","), "--timeout", "1h", "lease", "run", "one"]);
    command.args(flags).args(["--", "sh", "-c", script]);
    Process::run(command, log).expect("run waxwing")
}

/// Returns a script that writes a line with its token every 20 ms.
fn ticking_script(file: &Path) -> String {
    format!(
        "while :; do echo \"$WAXWING_LEASE_TOKEN $WAXWING_LEASE_NAME $WAXWING_LEASE_NAMESPACE\" >> {}; sleep 0.02; done",
        file.display()
    )
}

/// Returns the tokens in the lines of the script.
fn tokens(file: &Path) -> Vec<u64> {
    let text = std::fs::read_to_string(file).unwrap_or_default();
    // The last line may be incomplete.
    let complete_lines = text.rfind('\n').map_or("", |end| &text[..end]);
    complete_lines
        .lines()
        .map(|line| {
            let (token, rest) = line.split_once(' ').unwrap();
            assert_eq!(rest, "one default");
            token.parse().unwrap()
        })
        .collect()
}

async fn exit_code(cluster: &Cluster, process: &mut Process) -> Option<i32> {
    let exited = async || process.exited().ok_or_else(|| "still running".to_owned());
    cluster.eventually("the process exits", TIMEOUT, exited).await.0.code()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lease_run_starts_one_command_at_a_time() {
    let cluster = Cluster::start(3, leases::options(3, None)).await;
    let dir = cluster.dir();
    let (log, file) = (dir.join("run.log"), dir.join("ticks"));
    // Only a release ends such a lease.
    let flags = ["--ttl", "1h"];
    let mut first = lease_run(&cluster, &log, &flags, &ticking_script(&file));
    let ticks = async || tokens(&file).last().copied().ok_or_else(|| "no command runs".to_owned());
    let (token, _) = cluster.eventually("a command runs", TIMEOUT, ticks).await;
    let mut second = lease_run(&cluster, &log, &flags, &ticking_script(&file));

    let mut busy = lease_run(&cluster, &log, &["--no-wait"], "exit 0");
    assert_eq!(exit_code(&cluster, &mut busy).await, Some(1));
    let mut busy = lease_run(&cluster, &log, &["--wait", "100ms", "-E", "9"], "exit 0");
    assert_eq!(exit_code(&cluster, &mut busy).await, Some(9));
    assert!(tokens(&file).iter().all(|one| *one == token));

    // The command receives the signal, and the client returns the command's exit code.
    first.signal(Signal::SIGTERM);
    assert_eq!(exit_code(&cluster, &mut first).await, Some(128 + 15));
    let next = async || {
        let last = tokens(&file).last().copied().unwrap_or_default();
        if last > token { Ok(last) } else { Err("no other command runs".to_owned()) }
    };
    let (token, _) = cluster.eventually("the waiting command runs", TIMEOUT, next).await;
    second.signal(Signal::SIGTERM);
    assert_eq!(exit_code(&cluster, &mut second).await, Some(128 + 15));
    let mut third = lease_run(&cluster, &log, &["--no-wait"], "exit 7");
    assert_eq!(exit_code(&cluster, &mut third).await, Some(7));
    let mut missing = lease_run(&cluster, &log, &[], "exec /no/such/program");
    assert_eq!(exit_code(&cluster, &mut missing).await, Some(127));

    // A client renews its lease: 100 pauses of the script take longer than the TTL. On a busy
    // machine the client can lose the lease first, and acquires it again.
    let short = ["--ttl", "2s", "--restart"];
    let mut killed = lease_run(&cluster, &log, &short, &ticking_script(&file));
    let renewed = async || {
        let is_renewed = |lines: &[u64]| lines[0] > token && lines.len() > 100;
        let found = tokens(&file).chunk_by(|one, next| one == next).any(is_renewed);
        found.then_some(()).ok_or_else(|| "no command has outlived its TTL".to_owned())
    };
    cluster.eventually("the lease is renewed", TIMEOUT, renewed).await;
    let listed = async || {
        let list = cluster.cli(0, &["lease", "list", "-o", "json"]).await;
        let is_listed = list.code == 0 && list.json()["leases"][0]["ttl_ms"] == 2_000;
        is_listed.then_some(()).ok_or_else(|| format!("{list:?}"))
    };
    cluster.eventually("the lease has the requested TTL", TIMEOUT, listed).await;

    // Killing the client ends its command at once. A waiting client starts its command when the
    // lease has expired.
    killed.kill9();
    let mut waiting = lease_run(&cluster, &log, &flags, "exit 5");
    assert_eq!(exit_code(&cluster, &mut waiting).await, Some(5));
    let token = tokens(&file).last().copied().unwrap();

    // Without nodes the lease can't be renewed. The client ends the command and exits, although its
    // requests may wait for an hour.
    let script = format!("trap '' TERM; {}", ticking_script(&file));
    let mut fourth = lease_run(&cluster, &log, &["--ttl", "2s"], &script);
    let next = async || {
        let last = tokens(&file).last().copied().unwrap_or_default();
        // On a busy machine the client can lose the lease before its command writes.
        let has_run = last > token || fourth.exited().is_some();
        has_run.then_some(()).ok_or_else(|| "no other command runs".to_owned())
    };
    cluster.eventually("the last command runs", TIMEOUT, next).await;
    (0..3).for_each(|node| cluster.sigstop(node));
    let code = exit_code(&cluster, &mut fourth).await;
    let count = tokens(&file).len();
    (0..3).for_each(|node| cluster.sigcont(node));
    assert_eq!(code, Some(75));
    assert_eq!(tokens(&file).len(), count, "the command still runs");
    // No holder writes after a newer holder has started.
    assert!(tokens(&file).is_sorted());
}
