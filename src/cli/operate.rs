//! Commands that change a running node: join, drain, leave and log-level.

use std::time::Duration;

use waxwing_config::{address, level};
use waxwing_proto::v1;
use waxwing_runtime::problem_codes::CONTROL_TWO_GROUPS;

use super::Globals;
use super::admin::Admin;
use super::failure::Hinted;
use super::globals::duration;
use super::output::{json, line, object, print_notice};
use super::service::{error_code, within};

/// The minimum timeout of a join and a leave, in which the node waits for other nodes.
const ANSWER_TIME_MIN: Duration = Duration::from_secs(15);

#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  waxwing join 10.0.0.5:7401 10.0.0.6:7401")]
pub struct JoinArgs {
    /// Peer addresses of members of the cluster.
    #[arg(value_name = "ADDR", required = true, value_parser = address::dial)]
    seeds: Vec<String>,
}

#[derive(Debug, clap::Args)]
#[command(
    after_help = "Examples:\n  waxwing drain b --wait\n  waxwing drain --grace 1m --wait --node 10.0.0.5:7400"
)]
pub struct DrainArgs {
    #[command(flatten)]
    target: TargetNode,
    /// How long clients have to move to other nodes.
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = duration)]
    grace: Duration,
    /// Print each step, and wait until the node has stopped.
    #[arg(long)]
    wait: bool,
}

#[derive(Debug, clap::Args)]
#[command(
    after_help = "This disconnects the node's clients. `waxwing drain` moves them to other nodes first. If NODE is down, the cluster forgets it.\n\nExamples:\n  waxwing leave\n  waxwing leave b"
)]
pub struct LeaveArgs {
    #[command(flatten)]
    target: TargetNode,
}

#[derive(Debug, clap::Args)]
#[group(multiple = false)]
struct TargetNode {
    /// Name of the member to stop. Without it, the node of --node stops.
    #[arg(value_name = "NODE")]
    member: Option<String>,
    /// Stop the node of --node, as without NODE.
    #[arg(long = "self")]
    oneself: bool,
}

#[derive(Debug, clap::Args)]
#[command(
    after_help = "Examples:\n  waxwing log-level debug --for 5m\n  waxwing log-level info,waxwing::link=trace"
)]
pub struct LogLevelArgs {
    /// error, warn, info, debug or trace; or a filter such as in RUST_LOG.
    #[arg(value_parser = parse_level)]
    level: String,
    /// Restore the previous level after this time.
    #[arg(long = "for", value_name = "TIME", value_parser = duration)]
    for_time: Option<Duration>,
}

impl TargetNode {
    /// The name for the request. Any other node refuses it.
    fn name(&self) -> String {
        self.member.clone().unwrap_or_default()
    }

    /// The node to stop, or `None` if it does not run. `first` is the node of `--node`.
    async fn admin(&self, first: &Admin, globals: &Globals) -> anyhow::Result<Option<Admin>> {
        match &self.member {
            Some(name) => first.member(name, globals).await,
            None => Ok(Some(first.clone())),
        }
    }

    fn shown(&self, admin: &Admin) -> String {
        self.member.clone().unwrap_or_else(|| admin.address.clone())
    }
}

pub(super) async fn join(args: JoinArgs, globals: &Globals) -> anyhow::Result<()> {
    let admin = Admin::connect(globals).await?;
    let request = v1::JoinRequest { seeds: args.seeds };
    let patient = admin.with_min_timeout(ANSWER_TIME_MIN);
    let names = patient.call("join", patient.client().join(request)).await?.joined;
    let problems = admin.status().await.map(|report| report.problems).unwrap_or_default();
    if let Some(problem) = problems.iter().find(|it| it.code == CONTROL_TWO_GROUPS.name) {
        let text = format!("warning: {}\nhint: {}", problem.message, problem.hint);
        print_notice(globals, &super::output::escape(&text));
    }
    if globals.wants_json() {
        return json(&serde_json::json!({ "members": names }));
    }
    print_notice(globals, "joined; the cluster has these members:");
    Ok(line(&names.iter().map(|name| super::output::escape(name)).collect::<Vec<_>>().join("\n"))?)
}

pub(super) async fn drain(args: DrainArgs, globals: &Globals) -> anyhow::Result<()> {
    let first = Admin::connect(globals).await?;
    let Some(admin) = args.target.admin(&first, globals).await? else {
        return Err(first.not_running(&args.target.name()).await);
    };
    let name = args.target.shown(&admin);
    let request = v1::DrainRequest { node: args.target.name(), grace: args.grace.try_into().ok() };
    let mut steps = admin.call("drain", admin.client().drain(request)).await?;
    let mut leaves = false;
    loop {
        match steps.message().await {
            Ok(Some(step)) => {
                if globals.wants_json() {
                    json(&object!(step: step, detail, done))?;
                } else {
                    print_notice(globals, &format!("{name}: {}: {}", step.step, step.detail));
                }
                leaves |= matches!(step.step.as_str(), "leave" | "close");
                if !args.wait {
                    print_notice(globals, &format!("{name} is draining; see: waxwing members"));
                    return Ok(());
                }
            }
            Ok(None) => return Ok(()),
            // A node closes its connections last, so this is the end of the drain.
            Err(_) if leaves => return Ok(()),
            Err(status) => {
                let why = status.message();
                let what = format!("lost the connection to {name} during the drain: {why}");
                let hint = "see whether it still runs: waxwing members".to_owned();
                return Err(Hinted { what, hint }.into());
            }
        }
    }
}

pub(super) async fn leave(args: LeaveArgs, globals: &Globals) -> anyhow::Result<()> {
    let first = Admin::connect(globals).await?;
    let running = args.target.admin(&first, globals).await?;
    let admin = running.as_ref().unwrap_or(&first).with_min_timeout(ANSWER_TIME_MIN);
    let request = v1::LeaveRequest { node: args.target.name() };
    let mut client = admin.client();
    let outcome = match within(admin.timeout, &admin.address, client.leave(request)).await? {
        Ok(_) if running.is_some() => "is leaving",
        Ok(_) => "is down; the nodes that answered have forgotten it",
        Err(status) if error_code(&status) == "unknown_node" && running.is_none() => {
            return Err(first.not_running(&args.target.name()).await);
        }
        Err(status) => return Err((admin.explain)(status).context("leave")),
    };
    print_notice(globals, &format!("{} {outcome}", args.target.shown(&admin)));
    Ok(())
}

pub(super) async fn log_level(args: LogLevelArgs, globals: &Globals) -> anyhow::Result<()> {
    let admin = Admin::connect(globals).await?;
    let for_time = args.for_time.and_then(|time| time.try_into().ok());
    let request = v1::SetLogLevelRequest { level: args.level.clone(), for_time };
    let before = admin.call("set log level", admin.client().set_log_level(request)).await?.before;
    if globals.wants_json() {
        return json(&serde_json::json!({ "level": args.level, "before": before }));
    }
    let restored =
        args.for_time.map(|time| format!(", restored in {}", humantime::format_duration(time)));
    let restored = restored.unwrap_or_default();
    print_notice(globals, &format!("{}: {} (was {before}{restored})", admin.address, args.level));
    Ok(())
}

fn parse_level(text: &str) -> Result<String, String> {
    level::parse_level(text).map(|_| text.to_owned())
}
