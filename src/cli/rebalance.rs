//! `waxwing rebalance`: spreads the sessions of application servers over the nodes.

use anyhow::Context as _;
use waxwing_proto::v1;
use waxwing_status::{RATE_MAX, Rebalance};

use super::Globals;
use super::admin::Admin;
use super::failure::Hinted;
use super::output::{Mark, Table, counted, escape_line, json, line, print_notice, thousands};

#[derive(Debug, clap::Args)]
#[command(
    after_help = "A gRPC client moves as in a drain, and loses no message. Pages and Redis clients stay where they are.\n\nExamples:\n  waxwing rebalance --dry-run\n  waxwing rebalance --rate 100"
)]
pub struct RebalanceArgs {
    /// Show the plan, and move nothing.
    #[arg(long)]
    dry_run: bool,
    /// Sessions that leave each node in a second, 1 to 1,000.
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=i64::from(RATE_MAX)))]
    rate: u32,
}

pub(super) async fn run(args: RebalanceArgs, globals: &Globals) -> anyhow::Result<()> {
    let RebalanceArgs { dry_run, rate } = args;
    if globals.namespace.is_some() {
        return Err(failure("rebalance moves the sessions of all namespaces", "leave out -n"));
    }
    let admin = Admin::connect(globals).await?;
    let request = v1::RebalanceRequest { dry_run, rate };
    let mut responses = admin.call("rebalance", admin.client().rebalance(request)).await?;
    let report = loop {
        let Ok(Some(response)) = responses.message().await else {
            let what =
                format!("lost the connection to {}, so no more sessions move", admin.address);
            return Err(failure(
                &what,
                "check the nodes with `waxwing members`, and run this again",
            ));
        };
        let report: Rebalance = serde_json::from_str(&response.json).context("read the plan")?;
        if report.is_done {
            break report;
        }
        if report.requested > 0 {
            print_notice(globals, &format!("moving {} of {}", report.requested, report.planned));
        }
    };
    if report.is_refused {
        return Err(failure("another rebalance is running", "wait until it has ended"));
    }
    if globals.wants_json() {
        json(&report)?;
    } else {
        line(&draw(&report, dry_run))?;
    }
    let returned: u64 = report.returned.values().sum();
    let unmoved = report.planned - report.requested + returned;
    let hint = if unmoved == 0 || dry_run {
        return Ok(());
    } else if !report.skipped.is_empty() {
        "run this again when all nodes are ready"
    } else if returned > 0 {
        "run this again with a lower --rate, and check that these clients reach the gRPC addresses of `waxwing members`"
    } else {
        "look for slow clients in `waxwing top`, and run this again"
    };
    Err(failure(&format!("{} did not move", counted(unmoved, "session")), hint))
}

fn failure(what: &str, hint: &str) -> anyhow::Error {
    Hinted { what: what.to_owned(), hint: hint.to_owned() }.into()
}

fn draw(report: &Rebalance, is_dry_run: bool) -> String {
    let head = ["NODE", "SESSIONS", "EVEN SHARE", "AFTER"];
    let mut table = Table::new(&head[..if is_dry_run { 3 } else { 4 }]);
    for node in &report.nodes {
        let after = (!is_dry_run).then(|| node.after.map_or_else(|| "-".to_owned(), thousands));
        let cells = [node.name.clone(), thousands(node.before), thousands(node.share)];
        table.row(cells.into_iter().chain(after), Mark::Plain);
    }
    let moved = report.requested.saturating_sub(report.returned.values().sum());
    let outcome = match counted(report.planned, "session") {
        _ if report.planned == 0 => "these nodes have even shares".to_owned(),
        planned if is_dry_run => format!("{planned} would move"),
        planned => format!("moved {} of {planned}", thousands(moved)),
    };
    let skipped = report.skipped.iter().map(|it| format!("skipped {}: {}", it.name, it.reason));
    let returned = report.returned.iter();
    let returned = returned.map(|(name, it)| format!("came back: {} of {name}", thousands(*it)));
    let notes = skipped.chain(returned).map(|note| escape_line(&note));
    Vec::from_iter([table.render(), outcome].into_iter().chain(notes)).join("\n")
}
