//! `waxwing job`: adds, lists, retries and cancels jobs.

use std::time::Duration;

use anyhow::Context as _;
use serde_json::value::RawValue;
use waxwing_config::value::parse_duration;
use waxwing_database::Database;

use super::rows::{Row, payload, print_json, print_list};
use super::{Source, filter, namespace};
use crate::cli::Globals;
use crate::cli::output::{Mark, Object, escape_line, json, line, object, print_notice};

const STATUSES: [&str; 6] = ["scheduled", "ready", "running", "held", "done", "failed"];
/// The characters of an error that a list shows.
const ERROR_LEN_MAX: usize = 60;

#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  waxwing job add mail welcome '{\"user\":7}' --group acme\n  \
                        waxwing job list --status failed\n  waxwing job retry 812\n\n\
                        An id is unique in all namespaces, so it needs no -n.")]
pub struct JobArgs {
    #[command(flatten)]
    source: Source,
    #[command(subcommand)]
    command: JobCommand,
}

#[derive(Debug, clap::Subcommand)]
enum JobCommand {
    /// Add a job, and print its id.
    Add(Box<AddArgs>),
    /// List the newest jobs. Without -n, those of all namespaces.
    List {
        /// Only the jobs of this queue.
        queue: Option<String>,
        /// Only the jobs with this status.
        #[arg(long, value_parser = STATUSES)]
        status: Option<String>,
        /// The most jobs to list, up to 1000.
        #[arg(long, value_name = "N", default_value_t = 50)]
        #[arg(value_parser = clap::value_parser!(u32).range(1..=1_000))]
        limit: u32,
    },
    /// Show a job with its payload and its last error.
    Show(Id),
    /// Run a failed, held or scheduled job at once. A failed job gets all its attempts again.
    Retry(Id),
    /// Delete a job. A handler that runs it continues, but its result does not count.
    Cancel(Id),
}

#[derive(Debug, clap::Args)]
struct Id {
    /// The job's id, such as 812 or job_812.
    id: String,
}

#[derive(Debug, clap::Args)]
struct AddArgs {
    /// Name of the queue.
    queue: String,
    /// The kind of job, which tells the handler what to do.
    kind: String,
    /// The job's data, as JSON.
    #[arg(default_value = "{}", value_parser = payload)]
    payload: Box<RawValue>,
    /// The group, such as a tenant. The groups of a queue take turns.
    #[arg(long, value_name = "NAME")]
    group: Option<String>,
    /// Start at this time or later, such as 2027-01-31T12:00:00Z.
    #[arg(long, value_name = "TIME", value_parser = time, conflicts_with = "after")]
    run_at: Option<String>,
    /// Start after this delay, such as 30s.
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    after: Option<Duration>,
    /// In a group, jobs with lower numbers start first.
    #[arg(long, value_name = "N", default_value_t = 0, allow_negative_numbers = true)]
    priority: i32,
    /// Replace the job with this key that has not started.
    #[arg(long, conflicts_with = "once")]
    key: Option<String>,
    /// Add no job while another job with this value is kept.
    #[arg(long, value_name = "VALUE")]
    once: Option<String>,
}

impl JobArgs {
    pub(in crate::cli) async fn run(&self, globals: &Globals) -> anyhow::Result<()> {
        let database = self.source.open()?;
        let (function, id, result) = match &self.command {
            JobCommand::Add(args) => return add(args, &database, globals).await,
            JobCommand::List { queue, status, limit } => {
                let limit = limit.to_string();
                let filters = [filter(globals), queue.as_deref(), status.as_deref(), Some(&limit)];
                return list(&database.json("job_list", &filters).await?, globals);
            }
            JobCommand::Show(Id { id }) => ("job_show", id, None),
            JobCommand::Retry(Id { id }) => ("job_retry", id, Some("ready")),
            JobCommand::Cancel(Id { id }) => ("job_cancel", id, Some("deleted")),
        };
        let job = database.json(function, &[filter(globals), Some(id.as_str())]).await?;
        match result {
            _ if globals.wants_json() => print_json(&job),
            None => show(&Row::parse(&job)?),
            Some(result) => {
                print_notice(globals, &format!("the job {id} is {result}"));
                Ok(())
            }
        }
    }
}

async fn add(args: &AddArgs, database: &Database, globals: &Globals) -> anyhow::Result<()> {
    let after = args.after.map(|delay| format!("{:.3}", delay.as_secs_f64()));
    let job = object!(args: kind, payload, group, run_at, after = after, priority, key, once);
    let jobs = serde_json::to_string(&[job])?;
    let namespace = namespace(database, globals).await?;
    let ids = database.json("job_add", &[namespace.as_str(), &args.queue, &jobs].map(Some)).await?;
    let [id]: [u64; 1] = serde_json::from_str(&ids).context("read the answer of the database")?;
    if globals.wants_json() {
        return json(&Object::default().with("id", &id));
    }
    Ok(line(&id.to_string())?)
}

fn list(jobs: &str, globals: &Globals) -> anyhow::Result<()> {
    let head =
        ["ID", "NAMESPACE", "QUEUE", "KIND", "GROUP", "STATUS", "ATTEMPT", "CREATED", "ERROR"];
    print_list(jobs, globals, "no jobs", &head, |job| {
        let mut cells: Vec<_> = head.iter().map(|name| job.cell(&name.to_lowercase())).collect();
        if let Some(error) = cells.last_mut()
            && let Some((end, _)) = error.char_indices().nth(ERROR_LEN_MAX)
        {
            error.replace_range(end.., "...");
        }
        let mark = match job.cell("status").as_str() {
            "failed" => Mark::Bad,
            "held" => Mark::Warn,
            _ => Mark::Plain,
        };
        (cells, mark)
    })
}

fn show(job: &Row) -> anyhow::Result<()> {
    let names = "id namespace queue kind group status priority attempt key once created run_at \
                 ended error payload reply";
    for name in names.split(' ') {
        if let Some(value) = job.get(name) {
            line(&format!("{:<11}{}", name.replace('_', " "), escape_line(&value)))?;
        }
    }
    Ok(())
}

/// PostgreSQL would read a time without an offset in the zone of its server.
fn time(text: &str) -> Result<String, String> {
    let has_offset = text.get(19..).is_some_and(|rest| rest.contains(['Z', 'z', '+', '-']));
    let time = text.parse::<prost_types::Timestamp>().ok().filter(|_| has_offset);
    time.map(|time| time.to_string()).ok_or_else(|| {
        "must look like 2027-01-31T12:00:00Z or 2027-01-31T13:00:00+01:00".to_owned()
    })
}
