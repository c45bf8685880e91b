//! `waxwing wait`: waits until a node and its cluster are in the requested state, or until the
//! timeout.

use std::time::Duration;

use waxwing_status::StatusReport;

use super::admin::Admin;
use super::output::print_notice;
use super::{Globals, failure};

const EVERY: Duration = Duration::from_millis(100);
/// How long to wait for one answer of a node before the next attempt.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, clap::Args)]
#[command(after_help = "Waits for --timeout at most, and then ends with exit code 1.\n\n\
                  Examples:\n  waxwing wait --members 3 --converged --timeout 30s\n  waxwing wait --ready && waxwing publish room:1 hi")]
#[group(required = true, multiple = true)]
pub struct WaitArgs {
    /// Wait until the node sees at least N live members, including itself.
    #[arg(long, value_name = "N")]
    members: Option<usize>,
    /// Wait until the node is ready for clients.
    #[arg(long)]
    ready: bool,
    /// Wait until every live member is ready and linked, and has its copies and its vote.
    #[arg(long)]
    converged: bool,
}

impl WaitArgs {
    /// Describes the first condition that is not met.
    fn missing(&self, report: &StatusReport) -> Option<String> {
        if let Some(wanted) = self.members.filter(|wanted| report.cluster.members < *wanted) {
            return Some(format!("{} of {wanted} members", report.cluster.members));
        }
        if self.ready && report.node.state != "ready" {
            return Some(format!("{} is {}", report.node.name, report.node.state));
        }
        if self.converged && !report.cluster.converged {
            let (ready, live) = (report.cluster.ready, report.cluster.members);
            let counts = format!("{ready} of {live} members ready, not converged");
            return Some(match report.cluster.awaited.as_str() {
                "" => counts,
                awaited => format!("{counts}: {awaited}"),
            });
        }
        None
    }
}

pub(super) async fn run(args: &WaitArgs, globals: &Globals) -> anyhow::Result<()> {
    let mut last = String::from("no node answers");
    let waited = tokio::time::timeout(globals.timeout, until(args, globals, &mut last)).await;
    if waited.is_ok() {
        print_notice(globals, "done");
        return Ok(());
    }
    let time = humantime::format_duration(globals.timeout);
    let what = format!("timed out after {time}: {last}");
    Err(failure::Hinted {
        what,
        hint: "see: waxwing status; to wait longer, set a higher --timeout".to_owned(),
    }
    .into())
}

/// Returns when all conditions are met. It also waits for a node that does not run yet.
async fn until(args: &WaitArgs, globals: &Globals, last: &mut String) {
    let mut admin: Option<Admin> = None;
    // All nodes share the time, so that a silent one does not use it up.
    let timeout = globals.timeout / u32::try_from(globals.node.len()).unwrap_or(u32::MAX).max(1);
    let attempt = Globals { timeout: timeout.min(ANSWER_TIME_MAX), ..globals.clone() };
    loop {
        let report = match &admin {
            Some(admin) => admin.status().await,
            None => match Admin::connect(&attempt).await {
                Ok(connected) => admin.insert(connected).status().await,
                Err(error) => Err(error),
            },
        };
        match report.map(|report| args.missing(&report)) {
            Ok(None) => return,
            Ok(Some(missing)) => *last = missing,
            Err(error) => {
                *last = format!("{error:#}");
                admin = None;
            }
        }
        tokio::time::sleep(EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use clap::Parser as _;
    use waxwing_runtime::tls::issue::{Validity, authority};

    use super::*;
    use crate::cli::{Cli, Command};

    #[tokio::test(start_paused = true)]
    async fn silent_node_leaves_time_for_next() {
        let ca = authority("test", Validity { unix_s: 1_800_000_000, days: 1 }).unwrap().cert;
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, ca).unwrap();
        // Accepts connections, but does not answer the TLS handshake.
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let closed = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let line = format!(
            "waxwing wait --ready --timeout 400ms --node {},{closed} --tls-ca {}",
            silent.local_addr().unwrap(),
            file.path().display()
        );
        let cli = Cli::try_parse_from(line.split(' ')).unwrap();
        let Command::Wait(args) = &cli.command else { panic!("{cli:?}") };
        let error = run(args, &cli.globals).await.unwrap_err().to_string();
        assert!(error.contains(&format!("{closed}: connection refused")), "{error}");
    }

    #[test]
    fn first_unmet_condition_is_described() {
        let mut report = StatusReport::default();
        report.node.name = "a".to_owned();
        report.node.state = "joining".to_owned();
        (report.cluster.members, report.cluster.ready) = (2, 1);
        let args = |members, ready, converged| WaitArgs { members, ready, converged };
        for (args, missing) in [
            (args(Some(2), false, false), None),
            (args(Some(3), true, true), Some("2 of 3 members")),
            (args(Some(2), true, true), Some("a is joining")),
            (args(None, false, true), Some("1 of 2 members ready, not converged")),
        ] {
            assert_eq!(args.missing(&report).as_deref(), missing);
        }
    }
}
