//! `waxwing usage`: shows the messages, bytes and connection time of each namespace.

use std::cmp::Reverse;
use std::time::Duration;

use waxwing_status::{StartId, UsageReport};

use super::Globals;
use super::admin::Admin;
use super::failure::Hinted;
use super::members::or_none;
use super::output::{Mark, Table, age, bytes, escape_line, json, line, print_notice, thousands};

/// Fails after the output if a node is missing, so that scripts notice incomplete totals.
pub(super) async fn run(globals: &Globals) -> anyhow::Result<()> {
    // Only the request names the tenant, because an observer of `default` has no key for it.
    let observer = Globals { namespace: None, ..globals.clone() };
    let report = Admin::connect(&observer).await?.usage(globals.namespace.as_ref()).await?;
    if globals.wants_json() {
        json(&report)?;
    } else {
        line(&draw(&report))?;
    }
    for node in report.nodes.iter().filter(|node| node.overflowed && node.until.is_empty()) {
        let what = "has seen too many namespaces, and counts new ones as (other) until it restarts";
        print_notice(globals, &format!("node {} {what}", escape_line(&node.name)));
    }
    for StartId { name, since } in &report.lost {
        let what = format!(
            "the totals leave out node {name} from {since}, which has left no final totals"
        );
        print_notice(globals, &escape_line(&what));
    }
    if report.is_cut {
        print_notice(
            globals,
            "the totals may leave out the oldest starts, because their list is full",
        );
    }
    if report.silent.is_empty() {
        return Ok(());
    }
    let silent: Vec<String> =
        report.silent.iter().map(|node| format!("node {} ({})", node.name, node.reason)).collect();
    let what = format!("the totals leave out {}", escape_line(&silent.join(", ")));
    let hint = "check the state and version of each node: waxwing members".to_owned();
    Err(Hinted { what, hint }.into())
}

/// The namespace with the most messages comes first.
fn draw(report: &UsageReport) -> String {
    let head = ["NAMESPACE", "PUBLISHED", "BYTES", "DELIVERED", "BYTES", "CLIENTS", "CONNECTED"];
    let mut table = Table::new(&head);
    let mut rows: Vec<_> = report.namespaces.iter().collect();
    rows.sort_by_key(|(_, totals)| Reverse(totals.published + totals.delivered));
    for (namespace, totals) in rows {
        let cells = [
            namespace.clone(),
            thousands(totals.published),
            bytes(totals.published_bytes),
            thousands(totals.delivered),
            bytes(totals.delivered_bytes),
            thousands(totals.connections),
            age(Duration::from_millis(totals.connection_ms)),
        ];
        table.row(cells, Mark::Plain);
    }
    let mut nodes = Table::new(&["NODE", "COUNTS SINCE", "UNTIL"]);
    for node in &report.nodes {
        nodes.row([node.name.clone(), node.since.clone(), or_none(&node.until)], Mark::Plain);
    }
    format!("{}\n\n{}", table.render(), nodes.render())
}
