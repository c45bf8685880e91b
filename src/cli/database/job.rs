//! `waxwing job`: adds, finds, retries, cancels and deletes jobs.

use std::time::Duration;

use anyhow::Context as _;
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use waxwing_config::value::parse_duration;
use waxwing_database::Database;

use super::job_filter::{JobFilter, Selection};
use super::rows::{Row, note_limit, payload, print_json, print_list};
use super::{Source, filter, namespace};
use crate::cli::Globals;
use crate::cli::output::{Mark, Object, escape_line, json, line, object, print_notice};

/// The limit of the SQL function `job_errors`.
const CAUSES_MAX: usize = 100;
/// The characters of an error that a list shows.
const ERROR_LEN_MAX: usize = 60;
/// The jobs that one query returns.
const PAGE: usize = 2_000;

#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  waxwing job add mail welcome '{\"user\":7}' --group acme\n  \
                        waxwing job errors\n  waxwing job list --status failed --since 2h\n  \
                        waxwing job retry 812\n  waxwing job retry --queue mail --error timeout\n\n\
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
        /// The same as --queue.
        #[arg(value_name = "QUEUE", conflicts_with = "queue")]
        of_queue: Option<String>,
        #[command(flatten)]
        filter: Box<JobFilter>,
        /// The most jobs to list.
        #[arg(long, value_name = "N", default_value_t = 50)]
        #[arg(value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// Count the failed jobs by their error.
    Errors(Box<JobFilter>),
    /// Show a job with its payload, worker, result and last errors.
    Show(Id),
    /// Give failed jobs all their attempts again. Ids or --status also run scheduled and held jobs
    /// at once.
    Retry(Box<Selection>),
    /// Delete jobs that wait or run. The results of running jobs are ignored.
    Cancel(Box<Selection>),
    /// Delete jobs that are done or have failed.
    Delete(Box<Selection>),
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
    /// Job key: the new job replaces a waiting one that has the same key.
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
            JobCommand::List { of_queue, filter, limit } => {
                let mut members = filter.members()?;
                members.extend(of_queue.as_deref().map(|name| ("queue".to_owned(), name.into())));
                return list(&search(members, *limit, &database, globals).await?, globals);
            }
            JobCommand::Errors(filter) => return errors(filter, &database, globals).await,
            JobCommand::Show(Id { id }) => ("job_show", id, None),
            JobCommand::Retry(jobs) => match jobs.single() {
                Some(id) => ("job_retry", id, Some("ready")),
                None => return jobs.change("retry", "retried", &database, globals).await,
            },
            JobCommand::Cancel(jobs) => match jobs.single() {
                Some(id) => ("job_cancel", id, Some("deleted")),
                None => return jobs.change("cancel", "cancelled", &database, globals).await,
            },
            JobCommand::Delete(jobs) => {
                return jobs.change("delete", "deleted", &database, globals).await;
            }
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

/// A JSON list of the newest jobs that match.
async fn search(
    mut members: Map<String, Value>,
    limit: u32,
    database: &Database,
    globals: &Globals,
) -> anyhow::Result<String> {
    let (limit, mut jobs) = (usize::try_from(limit)?, Vec::new());
    while jobs.len() < limit {
        let most = PAGE.min(limit - jobs.len());
        let (text, count) = (serde_json::to_string(&members)?, most.to_string());
        let page =
            database.json("job_search", &[filter(globals), Some(&text), Some(&count)]).await?;
        let page: Vec<Box<RawValue>> = serde_json::from_str(&page)?;
        let last = page.get(most - 1).map(|job| Row::parse(job.get())).transpose()?;
        jobs.extend(page);
        let Some(id) = last.map(|job| job.cell("id")) else { break };
        if jobs.len() == limit {
            print_notice(globals, &format!("for older jobs, add --before-id {id}"));
        }
        members.insert("before_id".to_owned(), id.into());
    }
    Ok(serde_json::to_string(&jobs)?)
}

async fn errors(jobs: &JobFilter, database: &Database, globals: &Globals) -> anyhow::Result<()> {
    let members = serde_json::to_string(&jobs.members()?)?;
    let errors = database.json("job_errors", &[filter(globals), Some(&members)]).await?;
    let head = ["JOBS", "QUEUE", "KIND", "NEWEST", "ERROR"];
    print_list(&errors, globals, "no errors", &head, |row| {
        (["count", "queue", "kind", "id", "error"].map(|name| row.cell(name)).to_vec(), Mark::Plain)
    })?;
    let notice =
        format!("these are the {CAUSES_MAX} most frequent errors; for others, add a filter");
    note_limit(&errors, CAUSES_MAX, &notice, globals);
    jobs.print_status_hint(globals);
    Ok(())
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
                 started_at ended worker uid batch progress error payload reply result";
    for name in names.split(' ') {
        if let Some(value) = job.get(name) {
            line(&format!("{:<11}{}", name.replace('_', " "), escape_line(&value)))?;
        }
    }
    for failure in serde_json::from_str::<Option<Vec<Row>>>(&job.json("errors"))?.iter().flatten() {
        let [attempt, at, error] = ["attempt", "at", "error"].map(|name| failure.cell(name));
        let worker = failure.get("worker").map(|name| format!(" on {name}")).unwrap_or_default();
        line("")?;
        line(&escape_line(&format!("attempt {attempt} failed at {at}{worker}: {error}")))?;
        for text in failure.get("traceback").unwrap_or_default().lines() {
            line(&format!("  {}", escape_line(text)))?;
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
