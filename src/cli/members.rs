//! `waxwing members`: lists the cluster's members as one node sees them.

use std::time::Duration;

use waxwing_status::{LinkStatus, StatusReport};

use super::Globals;
use super::admin::Admin;
use super::output::{Mark, Table, age, json, line, thousands};
use super::watch::watch;

#[derive(Debug, clap::Args)]
#[command(
    after_help = "Examples:\n  waxwing members\n  waxwing members -o json | jq -r '.[] | select(.state == \"down\") | .name'"
)]
pub struct MembersArgs {
    /// Print the members every second. With -o json, each line is one list.
    #[arg(short, long)]
    watch: bool,
}

pub(super) async fn run(args: &MembersArgs, globals: &Globals) -> anyhow::Result<()> {
    if args.watch {
        return watch(globals, draw, |report| report.members).await;
    }
    let report = Admin::connect(globals).await?.status().await?;
    if globals.wants_json() {
        return json(&report.members);
    }
    Ok(line(&draw(&report))?)
}

pub(super) fn draw(report: &StatusReport) -> String {
    // Scripts read the columns by their places, so only a cluster with zones has another one.
    let has_zones = report.members.iter().any(|member| !member.zone.is_empty());
    let mut head =
        vec!["NAME", "STATE", "ADDRESS", "VERSION", "UP", "SESSIONS", "PRESENCES", "LINK", "RTT"];
    head.extend(has_zones.then_some("ZONE"));
    head.push("PROBLEMS");
    let mut table = Table::new(&head);
    for member in &report.members {
        let down = member.state == "down";
        let unless_down = |text: String| if down { none() } else { text };
        let mark = match member.state.as_str() {
            "down" => Mark::Bad,
            "ready" if member.problems.is_empty() => Mark::Plain,
            _ => Mark::Warn,
        };
        let mut row = vec![
            if member.me { format!("{} *", member.name) } else { member.name.clone() },
            member.state.clone(),
            or_none(&member.addresses.grpc),
            or_none(&member.version),
            unless_down(age(seconds(member.up_s))),
            unless_down(thousands(member.sessions)),
            // For a member that is down, this is the number that it had.
            thousands(member.presences),
            if member.me { none() } else { link(&member.link) },
            unless_down(member.link.rtt_ms.map_or_else(none, |ms| format!("{ms:.1} ms"))),
        ];
        row.extend(has_zones.then(|| or_none(&member.zone)));
        row.push(or_none(&member.problems.join("; ")));
        table.row(row, mark);
    }
    table.render()
}

/// One word if both directions have the same state, otherwise `out/in`.
fn link(link: &LinkStatus) -> String {
    match (link.out.as_str(), link.inward.as_str()) {
        ("", "") => none(),
        (out, inward) if out == inward || inward.is_empty() => out.to_owned(),
        (out, inward) => format!("{}/{inward}", or_none(out)),
    }
}

/// Converts seconds of a node's report. They may be any number, such as a negative one.
pub(super) fn seconds(number: f64) -> Duration {
    Duration::try_from_secs_f64(number).unwrap_or_default()
}

fn none() -> String {
    "-".to_owned()
}

pub(super) fn or_none(text: &str) -> String {
    if text.is_empty() { none() } else { text.to_owned() }
}
