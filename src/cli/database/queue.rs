//! `waxwing queue`: lists the queues of jobs, and changes their settings.

use std::time::Duration;

use serde::Deserialize;
use serde_json::{Map, Value};
use waxwing_database::Database;
use waxwing_rights::apps::parse_job_rate;

use super::rows::{Row, print_json, print_list};
use super::{Source, filter, namespace, read_answer};
use crate::cli::globals::duration;
use crate::cli::members::seconds;
use crate::cli::output::{Mark, age, at_least, print_notice};
use crate::cli::{Globals, Usage};

#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  waxwing queue list\n  \
                        waxwing queue set mail --concurrency 32 --group-limit 4 --rate 100/s\n  \
                        waxwing queue set mail --pause\n\n\
                        Limits count in the whole cluster.")]
pub struct QueueArgs {
    #[command(flatten)]
    source: Source,
    #[command(subcommand)]
    command: QueueCommand,
}

#[derive(Debug, clap::Subcommand)]
enum QueueCommand {
    /// List the queues with their jobs and limits. Without -n, those of all namespaces. Counts end
    /// at 10,000.
    List,
    /// Change the given settings of a queue. The value `default` resets a number or the rate.
    Set(Box<SetArgs>),
}

#[derive(Debug, clap::Args)]
struct SetArgs {
    /// Name of the queue.
    queue: String,
    /// Change the queue in all namespaces that match, such as tenant-*, and in future ones.
    #[arg(long, value_name = "PATTERN")]
    namespaces: Option<String>,
    /// The most jobs that run at a time. Default: 32.
    #[arg(long, value_name = "N", value_parser = count)]
    concurrency: Option<Value>,
    /// The most jobs of one group that run at a time. Default: no limit.
    #[arg(long, value_name = "N", value_parser = count)]
    group_limit: Option<Value>,
    /// The most jobs that start in a time, such as 100/s, 5/m or 20/h. Default: no limit.
    #[arg(long, value_parser = rate)]
    rate: Option<Value>,
    /// The time limit of an attempt, 1s to 15m. Default: 30s.
    // This replaces the global option, and must have its name and its type.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    timeout: Option<Duration>,
    /// The attempts after which a job fails. Default: 20.
    #[arg(long, value_name = "N", value_parser = count)]
    attempts: Option<Value>,
    /// The most jobs in one request to the handler, up to 100. Default: that of the rule.
    #[arg(long, value_name = "N", value_parser = count)]
    calls: Option<Value>,
    /// Start no more jobs, without -n in all namespaces of the app. Running jobs continue.
    #[arg(long, conflicts_with = "resume")]
    pause: bool,
    /// Start jobs again. Without -n, a tenant that you have paused with -n stays paused.
    #[arg(long)]
    resume: bool,
    /// Call no handler: workers take the jobs.
    #[arg(long, conflicts_with = "no_pull")]
    pull: bool,
    /// Call the handler again.
    #[arg(long)]
    no_pull: bool,
}

impl SetArgs {
    fn settings(&self) -> Map<String, Value> {
        let switch = |on: bool, off: bool| (on || off).then_some(Value::Bool(on));
        let settings = [
            ("concurrency", self.concurrency.clone()),
            ("group_limit", self.group_limit.clone()),
            ("rate", self.rate.clone()),
            ("timeout", self.timeout.map(|time| time.as_secs_f64().into())),
            ("attempts", self.attempts.clone()),
            ("calls", self.calls.clone()),
            ("paused", switch(self.pause, self.resume)),
            ("pull", switch(self.pull, self.no_pull)),
        ];
        settings.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
    }
}

impl QueueArgs {
    /// Removes the default of the global `--timeout`, which clap copies to `set`.
    pub(in crate::cli) fn clear_timeout(&mut self) {
        if let QueueCommand::Set(args) = &mut self.command {
            args.timeout = None;
        }
    }

    pub(in crate::cli) async fn run(&self, globals: &Globals) -> anyhow::Result<()> {
        let database = self.source.open()?;
        let QueueCommand::Set(args) = &self.command else {
            return print(&database.json("queue_list", &[filter(globals)]).await?, globals);
        };
        let namespace = match &args.namespaces {
            Some(_) if globals.namespace.is_some() => {
                return Err(Usage("use either --namespace or --namespaces".to_owned()).into());
            }
            Some(pattern) => pattern.clone(),
            None => namespace(&database, globals).await?,
        };
        let mut settings = args.settings();
        let is_for_app = args.namespaces.is_none() && globals.namespace.is_none();
        if is_for_app && settings.remove("paused").is_some() {
            pause_app(&database, args, globals).await?;
        }
        let settings = Value::Object(settings).to_string();
        let arguments = [namespace.as_str(), &args.queue, &settings].map(Some);
        let queue = database.json("queue_set", &arguments).await?;
        if globals.wants_json() {
            print_json(&queue)
        } else {
            print(&format!("[{queue}]"), globals)
        }
    }
}

/// Pauses or resumes the queue for all tenants, and reports which namespaces that covers.
async fn pause_app(database: &Database, args: &SetArgs, globals: &Globals) -> anyhow::Result<()> {
    #[derive(Deserialize)]
    struct Covered {
        namespaces: Vec<String>,
        other_pauses: Vec<String>,
    }
    let (queue, is_on) = (args.queue.as_str(), args.pause.to_string());
    let answer = database.json("queue_pause", &[Some(queue), Some(&is_on)]).await?;
    let Covered { namespaces, other_pauses } = read_answer(&answer)?;
    let done = if args.pause { "paused" } else { "resumed" };
    print_notice(globals, &format!("{done} {queue} in the namespaces {}", namespaces.join(", ")));
    if args.resume && !other_pauses.is_empty() {
        let names = other_pauses.join(", ");
        print_notice(
            globals,
            &format!("it stays paused in {names}; to resume it there, add --namespaces PATTERN"),
        );
    }
    Ok(())
}

fn print(queues: &str, globals: &Globals) -> anyhow::Result<()> {
    let head =
        ["NAMESPACE", "QUEUE", "READY", "RUNNING", "SCHEDULED", "FAILED", "OLDEST", "SETTINGS"];
    let empty = "no queues; the first job of a queue creates it";
    print_list(queues, globals, empty, &head, |queue| {
        let count = |status| at_least(queue.number(status).unwrap_or_default() as u64);
        let mut cells = vec![queue.cell("namespace"), queue.cell("name")];
        cells.extend(["ready", "running", "scheduled", "failed"].map(count));
        let oldest = queue.number("oldest_seconds");
        cells.push(oldest.map_or_else(|| "-".to_owned(), |oldest| age(seconds(oldest))));
        cells.push(describe(queue));
        let needs_care = queue.cell("paused") == "true" || queue.cell("failed") != "0";
        (cells, if needs_care { Mark::Warn } else { Mark::Plain })
    })
}

fn describe(queue: &Row) -> String {
    let switch = |name: &str| (queue.cell(name) == "true").then(|| name.to_owned());
    let number = |name: &str| Some(format!("{} {}", name.replace('_', "-"), queue.get(name)?));
    let rate = queue.number("rate").map(|rate| {
        let units = [(rate, "s"), (rate * 60.0, "m")];
        let (count, unit) =
            units.into_iter().find(|(count, _)| *count >= 1.0).unwrap_or((rate * 3_600.0, "h"));
        format!("rate {}/{unit}", (count * 100.0).round() / 100.0)
    });
    let parts = [
        switch("paused"),
        switch("pull"),
        number("concurrency"),
        number("group_limit"),
        rate,
        number("timeout").map(|text| text + "s"),
        number("attempts"),
        number("calls"),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

fn count(text: &str) -> Result<Value, String> {
    if text == "default" {
        return Ok(Value::Null);
    }
    text.parse::<u32>().map(Value::from).map_err(|_| "must be a number, or `default`".to_owned())
}

fn rate(text: &str) -> Result<Value, String> {
    if text == "default" { Ok(Value::Null) } else { parse_job_rate(text).map(Value::from) }
}
