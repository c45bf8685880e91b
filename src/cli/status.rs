//! `waxwing status`: shows the status report of a node.

mod page;
mod public;

use std::fmt::Write as _;

use waxwing_status::{
    COUNT_MAX, DatabaseStatus, HandlerStatus, HistoryStatus, LimitStatus, LiveStatus, LoadStatus,
    SessionsStatus, StatusReport, TaskStatus,
};

use super::Globals;
use super::admin::Admin;
use super::members::{self, or_none, seconds};
use super::output::{Mark, Table, age, at_least, bytes, counted, escape, json, line, thousands};
use super::watch::watch;

#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  waxwing status -w\n  waxwing status -o json | jq .problems")]
pub struct StatusArgs {
    /// Print the status every second. With -o json, each line is one object.
    #[arg(short, long)]
    watch: bool,
    /// Serve the status page of a node with TLS to the browsers of this machine, until Ctrl-C.
    /// Name the node's HTTP port, such as a.example.com:7402.
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "watch", value_parser = waxwing_config::address::dial)]
    page: Option<String>,
    /// Read the status through the public address of a node on a platform, `https://HOST`, instead
    /// of --node. Needs the cluster secret.
    #[arg(long, conflicts_with = "page", value_parser = super::app::public_url)]
    url: Option<String>,
}

pub(super) async fn run(args: &StatusArgs, globals: &Globals) -> anyhow::Result<()> {
    if let Some(address) = &args.page {
        return page::run(address, globals).await;
    }
    if let Some(url) = &args.url {
        return public::run(url, args.watch, globals).await;
    }
    if args.watch {
        return watch(globals, draw, |report| report).await;
    }
    let report = Admin::connect(globals).await?.status().await?;
    if globals.wants_json() { json(&report) } else { Ok(line(&draw(&report))?) }
}

pub(super) fn draw(report: &StatusReport) -> String {
    let mut out = String::new();
    // Writing to a String cannot fail.
    let _ = head(&mut out, report);
    if !report.members.is_empty() {
        let _ = write!(out, "\n{}\n", members::draw(report));
    }
    let near: Vec<&LimitStatus> = report.limits.iter().filter(|limit| is_near(limit)).collect();
    if !near.is_empty() {
        let mut table = Table::new(&["LIMIT", "USED", "MAX", "UNIT"]);
        for limit in near {
            let cells = [
                limit.name.clone(),
                limit.used.map_or_else(|| "-".to_owned(), thousands),
                thousands(limit.max),
                limit.unit.clone(),
            ];
            table.row(cells, Mark::Warn);
        }
        let _ = write!(out, "\n{}\n", table.render());
    }
    let restarted: Vec<&TaskStatus> =
        report.tasks.iter().filter(|task| 0 < task.restarts).collect();
    if !restarted.is_empty() {
        let mut table = Table::new(&["TASK", "STATE", "RESTARTS"]);
        for task in restarted {
            table
                .row([task.name.clone(), task.state.clone(), thousands(task.restarts)], Mark::Warn);
        }
        let _ = write!(out, "\n{}\n", table.render());
    }
    if report.problems.is_empty() {
        let only = if report.namespace.is_empty() { "" } else { " of nodes or of this namespace" };
        let _ = write!(out, "\nno problems{only}\n");
    } else {
        let mut table = Table::new(&["FOR", "SEVERITY", "PROBLEM", "WHAT TO DO"]);
        for problem in &report.problems {
            let cells = [
                age(seconds(problem.since_s)),
                problem.severity.clone(),
                problem.message.clone(),
                or_none(&problem.hint),
            ];
            table.row(cells, Mark::of_severity(&problem.severity));
        }
        let _ = write!(out, "\n{}\n", table.render());
    }
    out.truncate(out.trim_end().len());
    out
}

fn head(out: &mut String, report: &StatusReport) -> std::fmt::Result {
    let StatusReport { node, cluster, sessions, pubsub, presence, .. } = report;
    let insecure = if node.insecure { ", insecure" } else { "" };
    let converged = match (cluster.converged, cluster.awaited.as_str()) {
        (true, _) => "converged".to_owned(),
        (false, "") => "not converged".to_owned(),
        (false, awaited) => format!("not converged: {}", escape(awaited)),
    };
    writeln!(
        out,
        "node      {} {}, version {}, up {}{insecure}",
        escape(&node.name),
        escape(&node.state),
        escape(&node.version),
        age(seconds(node.uptime_s)),
    )?;
    if !node.certificate_expires.is_empty() {
        let expires = escape(&node.certificate_expires);
        writeln!(out, "TLS       the certificate expires {expires}")?;
    }
    if !node.web_certificate_expires.is_empty() {
        let expires = escape(&node.web_certificate_expires);
        writeln!(out, "TLS       the certificate for browsers expires {expires}")?;
    }
    writeln!(
        out,
        "cluster   {}: {}, {} ready, {converged}",
        escape(&cluster.name),
        counted(cluster.members as u64, "live member"),
        cluster.ready
    )?;
    if !report.namespace.is_empty() {
        let namespace = escape(&report.namespace);
        writeln!(out, "view      namespace {namespace}; the counts below include all namespaces")?;
    }
    write_sessions(out, sessions)?;
    writeln!(
        out,
        "pub/sub   {}, {}, {}",
        counted(pubsub.topics, "topic"),
        counted(pubsub.subscriptions, "subscription"),
        counted(pubsub.patterns, "pattern")
    )?;
    writeln!(
        out,
        "messages  {} published, {} delivered, {} forwarded, {} dropped",
        thousands(pubsub.published_total),
        thousands(pubsub.delivered_total),
        thousands(pubsub.forwarded_total),
        thousands(pubsub.dropped_total),
    )?;
    if pubsub.group_members > 0 {
        let (members, waiting) = (
            counted(pubsub.group_members, "member"),
            counted(pubsub.group_waiting, "waiting message"),
        );
        let age = format!(", the oldest for {:.1} s", pubsub.group_oldest_ms as f64 / 1e3);
        writeln!(
            out,
            "groups    {members}, {waiting}{}",
            if pubsub.group_waiting > 0 { &age } else { "" }
        )?;
    }
    // After a reconnect or the death of a node, a gap reports a loss that no node has counted.
    if pubsub.gaps_total > 0 {
        let gaps = counted(pubsub.gaps_total, "report");
        writeln!(out, "gaps      {gaps} to subscribers that messages may be missing")?;
    }
    write_load(out, &report.load)?;
    write_history(out, &report.history)?;
    write_live(out, report)?;
    if let Some(database) = &report.database {
        write_database(out, database)?;
    }
    write!(
        out,
        "presence  {}, {}",
        counted(presence.presences, "presence"),
        counted(presence.keys, "key")
    )?;
    if presence.orphaned > 0 {
        write!(out, ", {} orphaned", thousands(presence.orphaned))?;
    }
    if presence.pending_repairs > 0 {
        write!(out, ", {} repairs under way", thousands(presence.pending_repairs))?;
    }
    writeln!(out)
}

/// Writes the sessions of all fronts.
fn write_sessions(out: &mut String, sessions: &SessionsStatus) -> std::fmt::Result {
    let SessionsStatus { grpc, redis, http, web, lingering } = *sessions;
    let fronts = [(grpc, "gRPC"), (redis, "Redis"), (http, "HTTP"), (web, "from browsers")];
    let used = fronts.iter().filter(|(count, _)| *count > 0);
    let used: Vec<_> =
        used.map(|(count, front)| format!("{} {front}", thousands(*count))).collect();
    write!(out, "sessions  {} attached", thousands(grpc + redis + http + web))?;
    if !used.is_empty() {
        write!(out, " ({})", used.join(", "))?;
    }
    writeln!(out, ", {} lingering", thousands(lingering))
}

/// Writes the namespaces that use at least a hundredth of a thread.
fn write_load(out: &mut String, load: &[LoadStatus]) -> std::fmt::Result {
    let share = |LoadStatus { namespace, threads, .. }: &LoadStatus| {
        let name = if namespace.is_empty() { "new connections".into() } else { escape(namespace) };
        format!("{name} {:.0}%", threads * 100.0)
    };
    let shares: Vec<String> = load.iter().filter(|load| load.threads >= 0.01).map(share).collect();
    if shares.is_empty() {
        return Ok(());
    }
    writeln!(out, "load      {} of a thread", shares.join(", "))
}

/// Writes what the node keeps of topics with history, and how many clients have returned.
fn write_history(out: &mut String, history: &HistoryStatus) -> std::fmt::Result {
    if !history.is_on {
        return Ok(());
    }
    let (messages, topics) =
        (counted(history.messages, "message"), counted(history.topics, "topic"));
    write!(out, "history   {messages} of {topics}, {}", bytes(history.bytes))?;
    if history.oldest_s > 0.0 {
        write!(out, ", the oldest {} old", age(seconds(history.oldest_s)))?;
    }
    if !history.keeper.is_empty() {
        write!(out, ", copied to {}", escape(&history.keeper))?;
    }
    if history.copied_bytes > 0 {
        write!(out, "; {} from earlier starts and other nodes", bytes(history.copied_bytes))?;
    }
    if !history.at_risk.is_empty() {
        write!(out, "; lost if this node is killed: {}", escape(&history.at_risk))?;
    }
    writeln!(out)?;
    let lost: u64 = history.not_recovered_total.values().sum();
    if history.recovered_total + lost == 0 {
        return Ok(());
    }
    write!(out, "returns   {} with all missed messages", thousands(history.recovered_total))?;
    let reasons = history.not_recovered_total.iter().filter(|(_, clients)| **clients > 0);
    for (reason, clients) in reasons {
        write!(out, ", {} without ({})", thousands(*clients), escape(reason))?;
    }
    writeln!(out)
}

/// Writes the parts of live pages and their calls, if the node has any.
fn write_live(out: &mut String, report: &StatusReport) -> std::fmt::Result {
    let LiveStatus { parts, groups, html_bytes } = report.live;
    let called = || report.handlers.called.iter().filter(|handler| handler.is_live);
    if parts == 0 && called().next().is_none() {
        return Ok(());
    }
    let sum = |of: fn(&HandlerStatus) -> u64| called().map(of).sum();
    writeln!(
        out,
        "live      {} in {}, {} of HTML; {} answered, {} failed, the longest of the last minute in {:.0} ms",
        counted(parts, "part"),
        counted(groups, "group"),
        bytes(html_bytes),
        counted(sum(|handler| handler.answered_total), "call"),
        thousands(sum(|handler| handler.failed_total)),
        called().map(|handler| handler.longest_ms).fold(0.0, f64::max),
    )
}

/// Writes the database, its dispatcher, and what waits in it.
fn write_database(out: &mut String, database: &DatabaseStatus) -> std::fmt::Result {
    let state = match database.dispatcher.as_str() {
        _ if !database.error_code.is_empty() => "failing".to_owned(),
        _ if database.is_dispatcher => "this node dispatches".to_owned(),
        "" => "no dispatcher is known".to_owned(),
        node => format!("node {} dispatches", escape(node)),
    };
    writeln!(out, "database  {}, {state}", escape(&database.address))?;
    let Some(backlog) = &database.backlog else { return Ok(()) };
    let oldest = |age_s: f64| {
        if age_s > 0.0 {
            format!(" (the oldest for {})", age(seconds(age_s)))
        } else {
            String::new()
        }
    };
    let rows = match backlog.outbox_rows {
        rows @ COUNT_MAX.. => format!("{} messages", at_least(rows)),
        rows => counted(rows, "message"),
    };
    writeln!(out, "outbox    {rows} waiting{}", oldest(backlog.outbox_oldest_s))?;
    writeln!(
        out,
        "jobs      {} ready{}, {} running, {} scheduled, {} failed",
        at_least(backlog.ready_jobs),
        oldest(backlog.ready_oldest_s),
        at_least(backlog.running_jobs),
        at_least(backlog.scheduled_jobs),
        at_least(backlog.failed_jobs),
    )
}

/// Whether at least four fifths of the limit are in use.
fn is_near(limit: &LimitStatus) -> bool {
    let used = limit.used.unwrap_or(0);
    0 < limit.max && u128::from(limit.max) * 4 <= u128::from(used) * 5
}

#[cfg(test)]
mod tests {
    use waxwing_status::{
        BacklogStatus, DatabaseStatus, HistoryStatus, SessionsStatus, StatusReport,
    };

    use super::draw;

    #[test]
    fn sessions_of_all_fronts_are_counted() {
        let mut report = StatusReport::default();
        assert!(draw(&report).contains("\nsessions  0 attached, 0 lingering\n"));
        report.sessions = SessionsStatus { grpc: 1, redis: 2, http: 0, web: 1_000, lingering: 4 };
        let line = "sessions  1,003 attached (1 gRPC, 2 Redis, 1,000 from browsers), 4 lingering";
        assert!(draw(&report).lines().any(|drawn| drawn == line), "{}", draw(&report));
    }

    #[test]
    fn gaps_have_a_line_of_their_own() {
        let mut report = StatusReport::default();
        assert!(!draw(&report).contains("gap"));
        report.pubsub.gaps_total = 23;
        let lines =
            " 0 dropped\ngaps      23 reports to subscribers that messages may be missing\n";
        assert!(draw(&report).contains(lines), "{}", draw(&report));
    }

    #[test]
    fn database_is_shown_if_there_is_one() {
        let mut report = StatusReport::default();
        assert!(!draw(&report).contains("database"));
        let backlog =
            BacklogStatus { ready_jobs: 1_204, ready_oldest_s: 252.0, ..BacklogStatus::default() };
        report.database = Some(DatabaseStatus {
            address: "postgres://db/app".to_owned(),
            dispatcher: "b".to_owned(),
            backlog: Some(backlog),
            ..DatabaseStatus::default()
        });
        let lines = "database  postgres://db/app, node b dispatches\n\
            outbox    0 messages waiting\n\
            jobs      1,204 ready (the oldest for 4m12s), 0 running, 0 scheduled, 0 failed\n";
        assert!(draw(&report).contains(lines), "{}", draw(&report));
    }

    #[test]
    fn history_is_shown_if_it_is_on() {
        let lines = |history| {
            let drawn = draw(&StatusReport { history, ..StatusReport::default() });
            let lines = drawn.lines().filter(|line| line.starts_with(['h', 'r']));
            lines.map(str::to_owned).collect::<Vec<_>>()
        };
        assert!(lines(HistoryStatus::default()).is_empty());
        let alone = HistoryStatus {
            is_on: true,
            at_risk: "everything".to_owned(),
            copied_bytes: 9,
            ..HistoryStatus::default()
        };
        assert_eq!(
            lines(alone),
            ["history   0 messages of 0 topics, 0 B; 9 B from earlier starts and other nodes; \
              lost if this node is killed: everything"]
        );
        let copied = HistoryStatus {
            is_on: true,
            topics: 1,
            messages: 1_204,
            bytes: 1_536,
            oldest_s: 252.0,
            keeper: "b".to_owned(),
            recovered_total: 7,
            not_recovered_total: [("evicted", 2), ("no_answer", 0)]
                .map(|(reason, clients)| (reason.to_owned(), clients))
                .into(),
            ..HistoryStatus::default()
        };
        assert_eq!(
            lines(copied),
            [
                "history   1,204 messages of 1 topic, 1.5 KiB, the oldest 4m12s old, copied to b",
                "returns   7 with all missed messages, 2 without (evicted)",
            ]
        );
    }
}
