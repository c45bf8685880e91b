//! `waxwing database claim`. It takes no database from a cluster that is using it.

use std::time::Duration;

use serde::Deserialize;
use tokio::time::sleep;
use waxwing_base::types::ClusterName;
use waxwing_database::Database;

use super::read_answer;
use crate::cli::control::confirm;
use crate::cli::output::{self, Object, counted, print_notice};
use crate::cli::{Globals, Usage};

/// The role of a dispatcher lasts this long in a copy, or after a kill.
const ROLE_TIME: Duration = Duration::from_secs(5);

#[derive(Debug, clap::Args)]
pub(super) struct ClaimArgs {
    /// Name of the cluster that gets the database.
    #[arg(value_parser = ClusterName::parse)]
    cluster: ClusterName,
    /// Do not ask for confirmation if jobs or messages wait.
    #[arg(long)]
    yes: bool,
}

#[derive(Deserialize)]
struct Waiting {
    jobs: u64,
    messages: u64,
}

impl Waiting {
    fn text(&self) -> String {
        let (jobs, messages) = (counted(self.jobs, "job"), counted(self.messages, "message"));
        format!("{jobs} and {messages} that wait")
    }
}

impl ClaimArgs {
    pub(super) async fn run(&self, database: &Database, globals: &Globals) -> anyhow::Result<()> {
        if globals.cluster_secret_file.is_some() {
            let what =
                "the nodes bind the database to their secret; leave out --cluster-secret-file";
            return Err(Usage(what.to_owned()).into());
        }
        let name = self.cluster.as_str();
        let before: Waiting = read_answer(&database.json("count_waiting", &[]).await?)?;
        let what = format!("give the cluster {name} the database, with {}", before.text());
        confirm(&what, self.yes || before.jobs + before.messages == 0)?;
        let mut claimed = database.json("claim", &[Some(name)]).await;
        if claimed.as_ref().is_err_and(|error| error.code == "conflict") {
            sleep(ROLE_TIME).await;
            claimed = database.json("claim", &[Some(name)]).await;
        }
        let waiting: Waiting = read_answer(&claimed?)?;
        if globals.wants_json() {
            let result = Object::default().with("cluster", &name).with("jobs", &waiting.jobs);
            output::json(&result.with("messages", &waiting.messages))?;
        }
        let text = format!("claimed the database for the cluster {name}, with {}", waiting.text());
        print_notice(globals, &text);
        Ok(())
    }
}
