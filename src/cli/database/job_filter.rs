//! The flags that select jobs, and the commands that change all selected jobs.
//!
//! Invariant: a command changes all jobs only with `--all`.

use std::collections::BTreeSet;

use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use waxwing_database::Database;

use crate::cli::output::{self, print_notice};
use crate::cli::{Globals, Usage};

const STATUSES: [&str; 6] = ["scheduled", "ready", "running", "held", "done", "failed"];
/// The jobs that one transaction changes.
const STEP: &str = "2000";

#[derive(Debug, clap::Args, Serialize)]
pub(super) struct JobFilter {
    /// Only the jobs of this queue.
    #[arg(long, value_name = "NAME")]
    queue: Option<String>,
    /// Only the jobs of this kind.
    #[arg(long)]
    kind: Option<String>,
    /// Only the jobs of this group.
    #[arg(long, value_name = "NAME")]
    group: Option<String>,
    /// Only the jobs with this status.
    #[arg(long, value_parser = STATUSES)]
    status: Option<String>,
    /// Only the jobs whose last error contains this text, in upper or lower case.
    #[arg(long, value_name = "TEXT")]
    error: Option<String>,
    /// Only the jobs that have ended since then, such as 2h or 2027-01-31T12:00:00Z. A job that
    /// has not ended has the time of its creation.
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Like --since, for the jobs before this time.
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Only the jobs with a lower id. The last id of a list gives its next page.
    #[arg(long, value_name = "ID", value_parser = id)]
    before_id: Option<u64>,
}

impl JobFilter {
    /// The filter for the functions of `search.sql`.
    pub(super) fn members(&self) -> anyhow::Result<Map<String, Value>> {
        let mut members: Map<String, Value> = serde_json::from_value(json!(self))?;
        members.retain(|_, value| !value.is_null());
        Ok(members)
    }

    /// For a command that selects only failed jobs by default.
    pub(super) fn print_status_hint(&self, globals: &Globals) {
        if self.status.is_none() && !globals.wants_json() {
            let hint = "for jobs that wait for their next attempt, add --status scheduled";
            print_notice(globals, hint);
        }
    }
}

#[derive(Debug, clap::Args)]
pub(super) struct Selection {
    /// Ids of jobs, such as 812 or job_812.
    #[arg(value_name = "ID")]
    ids: Vec<String>,
    #[command(flatten)]
    filter: JobFilter,
    /// Select jobs without a filter. Without -n, those of all namespaces.
    #[arg(long, conflicts_with = "ids")]
    all: bool,
}

/// The result of the SQL function `job_change`.
#[derive(Deserialize)]
struct Step {
    count: usize,
    locked: usize,
    rest: Option<Value>,
}

impl Selection {
    /// The id, if the command has one id and no filter.
    pub(super) fn single(&self) -> Option<&String> {
        let has_no_filter = self.filter.members().is_ok_and(|members| members.is_empty());
        self.ids.first().filter(|_| self.ids.len() == 1 && has_no_filter)
    }

    /// `past` is the past tense of `action`.
    pub(super) async fn change(
        &self,
        action: &str,
        past: &str,
        database: &Database,
        globals: &Globals,
    ) -> anyhow::Result<()> {
        let mut filter = self.filter.members()?;
        let ids: BTreeSet<_> =
            self.ids.iter().map(|text| id(text)).collect::<Result<_, _>>().map_err(Usage)?;
        if !ids.is_empty() {
            filter.insert("ids".to_owned(), json!(ids));
        } else if filter.is_empty() && !self.all {
            let message = "no job is selected; give ids, a filter such as --queue mail, or --all";
            return Err(Usage(message.to_owned()).into());
        }
        let (mut count, mut locked, mut rest) = (0, 0, Some(Value::Object(filter)));
        let summary = |count| format!("{past} {count} job{}", if count == 1 { "" } else { "s" });
        while let Some(filter) = rest {
            let filter = filter.to_string();
            let arguments = [super::filter(globals), Some(action), Some(&filter), Some(STEP)];
            let step = database.json("job_change", &arguments).await;
            if step.is_err() && count > 0 {
                print_notice(globals, &summary(count));
            }
            let step: Step =
                serde_json::from_str(&step?).context("read the answer of the database")?;
            (count, locked, rest) = (count + step.count, locked + step.locked, step.rest);
        }
        if globals.wants_json() {
            output::json(&json!({"count": count, "locked": locked}))?;
        } else {
            print_notice(globals, &summary(count));
        }
        if action == "retry" && count + locked == 0 && ids.is_empty() {
            self.filter.print_status_hint(globals);
        }
        ensure!(locked == 0, "other transactions hold {locked} of the jobs; run the command again");
        ensure!(
            count >= ids.len(),
            "cannot {action} {} of the jobs; check their namespace and status with: waxwing job show ID",
            ids.len() - count
        );
        Ok(())
    }
}

fn id(text: &str) -> Result<u64, String> {
    let digits = text.strip_prefix("job_").or_else(|| text.strip_prefix("event_")).unwrap_or(text);
    digits.parse().map_err(|_| format!("{text:?} is not an id such as 812 or job_812"))
}
