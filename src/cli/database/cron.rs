//! `waxwing cron`: lists, sets and removes the entries that add jobs at fixed times.

use serde_json::value::RawValue;
use waxwing_database::{Database, Schedule};
use waxwing_runtime::supervise::Clock;

use super::rows::{payload, print_list};
use super::{Source, filter, namespace};
use crate::cli::output::{Mark, Object, escape_line, json, line, object, print_notice};
use crate::cli::{Globals, Usage};

/// The number of times that a preview shows.
const PREVIEW_LEN: usize = 3;

#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    waxwing cron set nightly '0 3 * * *' --zone Europe/Berlin --queue reports --kind build\n  \
    waxwing cron list")]
pub struct CronArgs {
    #[command(flatten)]
    source: Source,
    #[command(subcommand)]
    command: CronCommand,
}

#[derive(Debug, clap::Subcommand)]
enum CronCommand {
    /// List the entries with their next times. Without -n, those of all namespaces.
    List,
    /// Create or replace an entry, and print its next times.
    Set(Box<SetArgs>),
    /// Delete an entry. The jobs that it has added stay.
    Remove {
        /// Name of the entry.
        name: String,
    },
}

#[derive(Debug, clap::Args)]
struct SetArgs {
    /// Name of the entry.
    name: String,
    /// Minute, hour, day, month and weekday, such as '0 3 * * *'. Seconds may stand in front.
    pattern: String,
    /// The time zone of the pattern, such as Europe/Berlin.
    #[arg(long, default_value = "UTC")]
    zone: String,
    /// The queue of the jobs.
    #[arg(long)]
    queue: String,
    /// The kind of the jobs.
    #[arg(long)]
    kind: String,
    /// The data of the jobs.
    #[arg(long, value_name = "JSON", default_value = "{}", value_parser = payload)]
    payload: Box<RawValue>,
    /// Skip a time while the entry's last job still waits or runs.
    #[arg(long)]
    no_overlap: bool,
}

/// The next times of a valid entry, by the clock of this machine.
pub(super) struct Preview {
    times: Vec<String>,
    /// Set if summer time skips or repeats one of the entry's times.
    pub(super) notice: Option<String>,
}

impl Preview {
    pub(super) fn of(name: &str, pattern: &str, zone: &str) -> Result<Self, String> {
        let schedule = Schedule::parse(pattern, zone)?;
        let now = i64::try_from(Clock::new().unix_ms()).unwrap_or(i64::MAX);
        let times =
            std::iter::successors(schedule.next_after(now), |last| schedule.next_after(*last));
        let notice = schedule.clock_change_notice(now);
        Ok(Self {
            times: times.take(PREVIEW_LEN).map(|time| schedule.format(time)).collect(),
            notice: notice.map(|notice| format!("note: summer time affects {name}. {notice}")),
        })
    }

    pub(super) fn summary(&self, name: &str) -> String {
        format!("next times of {name}: {}", self.times.join(", "))
    }
}

impl CronArgs {
    pub(in crate::cli) async fn run(&self, globals: &Globals) -> anyhow::Result<()> {
        let database = self.source.open()?;
        match &self.command {
            CronCommand::List => {
                list(&database.json("cron_list", &[filter(globals)]).await?, globals)
            }
            CronCommand::Set(args) => set(args, &database, globals).await,
            CronCommand::Remove { name } => {
                let namespace = namespace(&database, globals).await?;
                database.json("cron_remove", &[namespace.as_str(), name].map(Some)).await?;
                if globals.wants_json() {
                    return json(
                        &Object::default().with("namespace", &namespace).with("name", name),
                    );
                }
                print_notice(globals, &format!("the cron entry {name} is removed"));
                Ok(())
            }
        }
    }
}

async fn set(args: &SetArgs, database: &Database, globals: &Globals) -> anyhow::Result<()> {
    let preview = Preview::of(&args.name, &args.pattern, &args.zone).map_err(Usage)?;
    let namespace = namespace(database, globals).await?;
    let entry = object!(args: namespace = namespace, name, pattern, zone, queue, kind, payload);
    let entry = entry.with("overlap", &!args.no_overlap);
    let text = serde_json::to_string(&entry)?;
    database.json("cron_set", &[namespace.as_str(), &args.name, &text].map(Some)).await?;
    if globals.wants_json() {
        json(&entry.with("next", &preview.times))?;
    } else {
        line(&escape_line(&preview.summary(&args.name)))?;
    }
    if let Some(notice) = &preview.notice {
        print_notice(globals, notice);
    }
    Ok(())
}

fn list(entries: &str, globals: &Globals) -> anyhow::Result<()> {
    let head = ["NAMESPACE", "NAME", "PATTERN", "ZONE", "QUEUE", "KIND", "NEXT", "APP", "ERROR"];
    let members =
        ["namespace", "name", "pattern", "zone", "queue", "kind", "next_at", "app", "error"];
    let empty = "no cron entries; add one with `waxwing cron set`";
    print_list(entries, globals, empty, &head, |entry| {
        let mark = if entry.get("error").is_some() { Mark::Bad } else { Mark::Plain };
        (members.map(|name| entry.cell(name)).into(), mark)
    })
}
