//! `--watch`: prints a report every second. A terminal is redrawn. Any other output gets a new
//! table only after a change, separated by an empty line. With `-o json`, each report is one line.

use std::io::IsTerminal as _;
use std::time::Duration;

use serde::Serialize;
use waxwing_status::StatusReport;

use super::Globals;
use super::admin::Admin;
use super::output::{json, line, print_notice, redraw};

const EVERY: Duration = Duration::from_secs(1);

/// Runs until interrupted. Fails only if no node answers at the start. Later, it connects again.
pub(super) async fn watch<T: Serialize>(
    globals: &Globals,
    draw: impl Fn(&StatusReport) -> String,
    object: impl Fn(StatusReport) -> T,
) -> anyhow::Result<()> {
    let mut admin = Some(Admin::connect(globals).await?);
    repeat(globals, async || fetch(&mut admin, globals).await, draw, object).await
}

/// Prints the reports of `next` until interrupted.
pub(super) async fn repeat<T: Serialize>(
    globals: &Globals,
    mut next: impl AsyncFnMut() -> anyhow::Result<StatusReport>,
    draw: impl Fn(&StatusReport) -> String,
    object: impl Fn(StatusReport) -> T,
) -> anyhow::Result<()> {
    let is_terminal = std::io::stdout().is_terminal();
    let mut before: Option<String> = None;
    loop {
        match next().await {
            Ok(report) if globals.wants_json() => json(&object(report))?,
            Ok(report) if is_terminal => redraw(&draw(&report))?,
            Ok(report) => {
                let drawn = draw(&report);
                let timeless = draw(&timeless(report));
                if before.as_ref() != Some(&timeless) {
                    let gap = if before.is_some() { "\n" } else { "" };
                    line(&format!("{gap}{drawn}"))?;
                    before = Some(timeless);
                }
            }
            Err(error) => print_notice(globals, &format!("{error:#}; trying again")),
        }
        tokio::time::sleep(EVERY).await;
    }
}

/// Removes the values that always change, so that two reports differ only if something has
/// happened.
fn timeless(mut report: StatusReport) -> StatusReport {
    report.node.uptime_s = 0.0;
    report.history.oldest_s = 0.0;
    for member in &mut report.members {
        member.up_s = 0.0;
        member.link.rtt_ms = None;
    }
    for problem in &mut report.problems {
        problem.since_s = 0.0;
    }
    report
}

/// Keeps the connection only if it works.
async fn fetch(kept: &mut Option<Admin>, globals: &Globals) -> anyhow::Result<StatusReport> {
    let admin = match kept.take() {
        Some(admin) => admin,
        None => Admin::connect(globals).await?,
    };
    let report = admin.status().await?;
    *kept = Some(admin);
    Ok(report)
}

#[cfg(test)]
mod tests {
    use waxwing_status::{MemberStatus, StatusReport};

    use super::timeless;
    use crate::cli::members::draw;

    #[test]
    fn passing_time_is_not_a_change() {
        let report = |up_s, rtt, state: &str| {
            let mut b =
                MemberStatus { name: "b".into(), state: state.into(), up_s, ..Default::default() };
            b.link.rtt_ms = Some(rtt);
            draw(&timeless(StatusReport { members: vec![b], ..Default::default() }))
        };
        assert_eq!(report(1.0, 0.1, "ready"), report(2.0, 0.3, "ready"));
        assert_ne!(report(1.0, 0.1, "ready"), report(1.0, 0.1, "down"));
    }
}
