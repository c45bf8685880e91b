//! `waxwing dev`: runs a cluster on this machine, and causes failures on request.
//!
//! Each node is a process. For each pair of nodes, one proxy per direction carries the traffic.
//! Nothing starts unless every port is free. A node ends when its standard input closes, and this
//! process holds the other end, so no node outlives this process.

mod cluster;
mod keys;
mod logs;
pub(super) mod open;
mod plan;
mod probe;
mod process;
mod table;

use std::io::{self, BufRead, IsTerminal, Read, Write};
use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use waxwing_config::Host;
use waxwing_rights::development;
use waxwing_rights::handler::check_url;
use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor};

use crate::cli::{output, signals};
use cluster::Cluster;
use keys::Key;
use logs::Logs;
use plan::{NODES_MAX, Plan};

const NODES: u16 = 3;
const BASE_PORT: u16 = 7400;
/// Time in which all nodes must become ready after the start.
const READY_TIME_MAX: Duration = Duration::from_secs(20);
/// Time between two checks of the nodes.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum bytes of a line of keys. The rest is read as another line.
const KEY_LINE_MAX: u64 = 256;
/// How long the printed token is valid. Its secret is public, so a long time does no harm.
const TOKEN_LASTS: Duration = Duration::from_secs(30 * 24 * 3_600);

/// Runs a cluster on this machine.
#[derive(Debug, Clone, Args)]
pub struct DevArgs {
    /// Number of nodes
    #[arg(long, value_name = "N", default_value_t = NODES, value_parser = clap::value_parser!(u16).range(1..=NODES_MAX as i64))]
    nodes: u16,
    /// First port. Node i uses this port + 10*i for gRPC, + 1 for other nodes, + 2 for HTTP, + 3
    /// for Redis clients, + 4 for browsers
    #[arg(long, value_name = "PORT", default_value_t = BASE_PORT, value_parser = clap::value_parser!(u16).range(1..))]
    base_port: u16,
    /// Let clients of other hosts use the nodes, without TLS and keys. Only for tests. WAXWING_DEV=1
    /// does the same, also for `waxwing start`
    #[arg(long)]
    all_addresses: bool,
    /// Address of a handler in your application, which decides who joins topics from browsers, and
    /// answers their events
    #[arg(long, value_name = "URL", value_parser = handler)]
    handler: Option<String>,
}

fn handler(text: &str) -> Result<String, String> {
    check_url(text).map(|()| text.to_owned())
}

/// What the reader of standard input reports.
enum Input {
    Line(String),
    /// Standard input is closed.
    End,
}

/// Returns an error if the cluster did not start, or if a node failed and was not started again.
pub(super) async fn run(args: &DevArgs) -> anyhow::Result<()> {
    let mut plan = Plan::new(usize::from(args.nodes), args.base_port)?;
    if args.all_addresses || open::is_requested()? {
        plan.open(Host::detect().ipv4.unwrap_or(Ipv4Addr::LOCALHOST));
    }
    plan.handler.clone_from(&args.handler);
    plan.check_ports_free()?;
    if let Some((first, last)) = plan.open_ports() {
        print_notice(format_args!("{}", open::warning(first, last)));
    }
    let logs = Logs::create().context("make a directory for the logs")?;
    if let Some(url) = &args.handler {
        let secret = development::HANDLER_SECRET;
        print_notice(format_args!("the nodes sign their calls to {url} with the secret {secret}"));
    }
    let supervisor = Supervisor::new(Shutdown::new());
    let mut cluster = Cluster::start(plan, logs, &supervisor, Clock::new())?;
    let outcome = serve(&mut cluster).await;
    supervisor.shutdown().cancel();
    let failed = cluster.end().await;
    let keep = outcome.is_err() || failed.is_some();
    if keep {
        print_notice(format_args!("logs are kept in {}", cluster.logs().path().display()));
    } else {
        cluster.logs().remove();
    }
    outcome?;
    failed.map_or(Ok(()), |what| Err(anyhow::Error::msg(what)))
}

/// Runs until a key or a signal ends it. Returns an error if the cluster did not start.
async fn serve(cluster: &mut Cluster) -> anyhow::Result<()> {
    let received = signals::received();
    tokio::pin!(received);
    let mut hangup = signal(SignalKind::hangup())?;
    let mut input = read_keys();
    let mut input_open = true;
    let mut check = tokio::time::interval(CHECK_INTERVAL);
    check.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let too_late = tokio::time::sleep(READY_TIME_MAX);
    tokio::pin!(too_late);
    let mut up = false;
    print_notice(format_args!(
        "starting {} nodes; logs in {}",
        cluster.size(),
        cluster.logs().path().display()
    ));
    loop {
        tokio::select! {
            _ = &mut received => return Ok(()),
            _ = hangup.recv() => return Ok(()),
            () = &mut too_late, if !up => return Err(cluster.not_up_in_time(READY_TIME_MAX)),
            _ = check.tick() => {
                for message in cluster.refresh().await {
                    print_notice(format_args!("{message}"));
                }
                if !up {
                    if let Some(error) = cluster.failed_to_start() {
                        return Err(error);
                    }
                    if cluster.all_ready() {
                        up = true;
                        show(cluster)?;
                        print_notice(format_args!("{}", keys::HELP));
                    }
                }
            }
            line = input.recv(), if input_open => match line {
                Some(Input::Line(line)) => match keys::parse(&line, cluster.size()) {
                    Ok(Key::Quit) => return Ok(()),
                    Ok(Key::Show) => show(cluster)?,
                    Ok(Key::Help) => print_notice(format_args!("{}", keys::HELP)),
                    Ok(Key::Act(act)) => {
                        for message in cluster.act(act).await {
                            print_notice(format_args!("{message}"));
                        }
                    }
                    Err(message) => print_notice(format_args!("{message}")),
                },
                // On a terminal, the end of the input is Ctrl-D, which ends the cluster. In scripts
                // and services, only signals do.
                Some(Input::End) if io::stdin().is_terminal() => return Ok(()),
                Some(Input::End) | None => input_open = false,
            },
        }
    }
}

fn show(cluster: &Cluster) -> io::Result<()> {
    let expires = Clock::new().unix_ms() / 1_000 + TOKEN_LASTS.as_secs();
    let token = development::token("developer", expires);
    output::line(&table::render(&cluster.rows(), &program(), &token))
}

/// The program as the user called it, for commands that can be pasted.
fn program() -> String {
    std::env::args().next().unwrap_or_else(|| "waxwing".to_owned())
}

/// Prints a message. If stderr is closed, the message is lost.
fn print_notice(what: std::fmt::Arguments<'_>) {
    let _ = writeln!(io::stderr().lock(), "{what}");
}

/// Reads keys on a separate thread, which ends with the process. In the runtime, a blocked read
/// would prevent its shutdown.
fn read_keys() -> mpsc::Receiver<Input> {
    let (sender, keys) = mpsc::channel(16);
    std::thread::spawn(move || {
        let mut stdin = io::stdin().lock();
        loop {
            let mut line = Vec::new();
            let read = stdin.by_ref().take(KEY_LINE_MAX).read_until(b'\n', &mut line);
            let input = match read {
                Ok(0) | Err(_) => Input::End,
                Ok(_) => Input::Line(String::from_utf8_lossy(&line).trim().to_owned()),
            };
            let end = matches!(input, Input::End);
            if sender.blocking_send(input).is_err() || end {
                return;
            }
        }
    });
    keys
}
