//! The commands that connect to PostgreSQL, and to no node. This file has `waxwing database`.

mod claim;
mod cron;
mod job;
mod job_filter;
mod queue;
mod rows;
mod state;

use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use waxwing_base::types::{ClusterName, Namespace};
use waxwing_config::apps::read_apps;
use waxwing_config::secrets::{read_private, read_public};
use waxwing_database::{Address, ClusterIdentity, Database, DatabaseError, migration_sql};
use waxwing_rights::apps::{self, Apps, CronEntry};
use waxwing_runtime::supervise::Clock;

use super::control::confirm;
use super::output::{self, Mark, Object, counted, escape, line, print_notice};
use super::{Globals, Usage};
use crate::postgres::Installation;
use claim::ClaimArgs;
pub(super) use cron::CronArgs;
use cron::Preview;
pub(super) use job::JobArgs;
pub(super) use queue::QueueArgs;
pub(super) use state::StateArgs;

/// The file in which `waxwing dev --database` leaves its URL.
pub(super) const URL_FILE: &str = ".waxwing/database-url";

#[derive(Debug, clap::Args)]
struct Source {
    /// URL of the database. Default: that of `waxwing dev --database` in this folder.
    ///
    /// Put a URL with a password in the variable, because other users can read arguments.
    #[arg(
        long,
        global = true,
        value_name = "URL",
        env = "WAXWING_DATABASE_URL",
        hide_env_values = true
    )]
    database: Option<String>,
}

impl Source {
    /// Clap does not parse the URL, because its errors would show the password.
    fn open(&self) -> Result<Database, Usage> {
        let file = std::env::var_os("WAXWING_DATABASE_URL_FILE").filter(|path| !path.is_empty());
        let given = self.database.clone().filter(|url| !url.is_empty());
        let is_of_dev = given.is_none() && file.is_none();
        let parse = if is_of_dev { Address::parse_without_variables } else { Address::parse };
        let url = match (given, file) {
            (Some(url), _) => Ok(url),
            (None, Some(file)) => read_private(file.as_ref()),
            (None, None) if Path::new(URL_FILE).exists() => read_public(URL_FILE.as_ref()),
            (None, None) => Err("no database is given; set WAXWING_DATABASE_URL, pass --database \
                                 URL, or run `waxwing dev --database` without a URL in this folder"
                .to_owned()),
        };
        let address = parse(url.map_err(Usage)?.trim());
        Ok(Database::new(&address.map_err(|what| Usage(format!("database URL: {what}")))?))
    }
}

#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  waxwing database migrate\n  \
                        waxwing database migrate --grant app --namespaces 'default,tenant-*'\n  \
                        waxwing database migrate --print > waxwing.sql")]
pub struct DatabaseArgs {
    #[command(flatten)]
    source: Source,
    #[command(subcommand)]
    command: DatabaseCommand,
}

#[derive(Debug, clap::Subcommand)]
enum DatabaseCommand {
    /// Create or upgrade the schema, and apply the queues and cron entries of the app file.
    ///
    /// After a restore, this also repairs the rights and owners.
    Migrate(MigrateArgs),
    /// Give the database, such as a copy, to a cluster with another name or secret.
    Claim(ClaimArgs),
    /// Show who has changed jobs, queues, cron entries, states and grants.
    Audit {
        /// Number of records, counted from the latest one.
        #[arg(long, value_name = "N", default_value_t = 100)]
        limit: u32,
    },
    /// Drop the schema with all its jobs, messages, states and triggers.
    Remove {
        /// Do not ask for confirmation if jobs or messages wait, or a topic has state.
        #[arg(long)]
        yes: bool,
    },
    /// Print how to run the PostgreSQL of this machine, for the scripts of Waxwing's repository.
    #[command(hide = true)]
    Installation,
}

#[derive(Debug, clap::Args)]
struct MigrateArgs {
    /// Let this role of PostgreSQL add jobs and publish. This replaces the role's earlier grant.
    #[arg(long, value_name = "ROLE")]
    grant: Option<String>,
    /// The role's namespaces, such as tenant-*. Default: those of the only app, or `default`.
    #[arg(long, value_name = "PATTERNS", value_delimiter = ',', requires = "grant")]
    namespaces: Vec<String>,
    /// Give the schema to the role that the nodes use, as after a restore without owners.
    #[arg(long, value_name = "ROLE")]
    owner: Option<String>,
    /// Fail without a change if the database belongs to a cluster with another name.
    #[arg(long, value_name = "NAME", value_parser = ClusterName::parse, conflicts_with = "print")]
    cluster: Option<ClusterName>,
    /// Print the SQL for the application's own migrations, and connect to no database.
    #[arg(long)]
    print: bool,
    /// The application's file. Default: waxwing.app.toml, if it exists.
    #[arg(long, value_name = "FILE")]
    app_file: Option<PathBuf>,
}

/// The members of the SQL function `overview` that commands use.
#[derive(Default, Deserialize)]
struct Overview {
    namespace: String,
    dispatcher: Option<String>,
    outbox: u64,
    scheduled: u64,
    ready: u64,
    running: u64,
    /// Missing in an older schema.
    #[serde(default)]
    states: u64,
}

/// A call of an SQL function that follows the migration.
struct Call {
    function: &'static str,
    arguments: Vec<String>,
}

impl Call {
    async fn run(&self, database: &Database) -> anyhow::Result<()> {
        let arguments: Vec<_> = self.arguments.iter().map(|it| Some(it.as_str())).collect();
        database.json(self.function, &arguments).await?;
        Ok(())
    }

    /// A literal with `E` has the same meaning with every setting of the server.
    fn sql(&self) -> String {
        let literal =
            |text: &String| format!("E'{}'", text.replace('\\', r"\\").replace('\'', "''"));
        let arguments: Vec<_> = self.arguments.iter().map(literal).collect();
        format!("SELECT waxwing.{}({});", self.function, arguments.join(", "))
    }
}

impl DatabaseArgs {
    pub(super) async fn run(&self, globals: &Globals) -> anyhow::Result<()> {
        if globals.namespace.is_some() && !matches!(self.command, DatabaseCommand::Audit { .. }) {
            let what = "the schema serves all namespaces; leave out --namespace";
            return Err(Usage(what.to_owned()).into());
        }
        match &self.command {
            DatabaseCommand::Migrate(args) => migrate(args, &self.source, globals).await,
            DatabaseCommand::Claim(args) => args.run(&self.source.open()?, globals).await,
            DatabaseCommand::Audit { limit } => audit(&self.source.open()?, *limit, globals).await,
            DatabaseCommand::Remove { yes } => remove(&self.source.open()?, *yes, globals).await,
            DatabaseCommand::Installation => {
                Ok(line(&Installation::find(None)?.describe().to_string())?)
            }
        }
    }
}

/// Creates or upgrades the schema, and stores the queues and cron entries of the apps.
pub(super) async fn migrate_and_apply(
    database: &Database,
    apps: Option<&Apps>,
) -> anyhow::Result<()> {
    let previews = previews(apps)?;
    apply(database, &app_calls(apps)).await?;
    let warnings = restore_warnings(database).await?;
    for notice in previews.iter().filter_map(|(_, it)| it.notice.as_ref()).chain(&warnings) {
        // If stderr is closed, the message can't be reported.
        let _ = writeln!(anstream::stderr().lock(), "{}", escape(notice));
    }
    Ok(())
}

/// Returns whether the schema has changed.
async fn apply(database: &Database, calls: &[Call]) -> anyhow::Result<bool> {
    let changed = database.migrate().await?;
    for call in calls {
        call.run(database).await?;
    }
    Ok(changed)
}

/// What a restore has lost, and a migration can't repair.
async fn restore_warnings(database: &Database) -> anyhow::Result<Vec<String>> {
    #[derive(Deserialize)]
    struct Step {
        message: String,
        hint: String,
    }
    let steps: Vec<Step> = read_answer(&database.json("restore_steps", &[]).await?)?;
    Ok(steps.iter().map(|Step { message, hint }| format!("warning: {message}; {hint}")).collect())
}

fn read_answer<T: DeserializeOwned>(text: &str) -> anyhow::Result<T> {
    serde_json::from_str(text).context("read the answer of the database")
}

async fn migrate(args: &MigrateArgs, source: &Source, globals: &Globals) -> anyhow::Result<()> {
    let usual = Some(Path::new(apps::FILE)).filter(|path| path.exists());
    let apps = args.app_file.as_deref().or(usual).map(|path| read_apps(path, None)).transpose()?;
    let apps = apps.as_ref();
    let previews = previews(apps)?;
    let mut calls = app_calls(apps);
    let mut facts = Vec::new();
    for app in apps.into_iter().flat_map(Apps::iter).filter(|app| !app.queues.is_empty()) {
        let names: Vec<_> = app.queues.iter().map(|queue| queue.name.as_str()).collect();
        facts.push(format!("queues of {}: {}", app.name, names.join(", ")));
    }
    facts.extend(previews.iter().map(|(entry, preview)| preview.summary(&entry.name)));
    if let Some(role) = &args.grant {
        let namespaces = granted_namespaces(args, apps)?;
        facts.push(format!("the role {role} may use: {}", namespaces.join(", ")));
        let arguments = vec![role.clone(), json!(namespaces).to_string()];
        calls.push(Call { function: "allow", arguments });
    }
    if let Some(role) = &args.owner {
        facts.push(format!("the role {role} owns the schema"));
        calls.push(Call { function: "set_owner", arguments: vec![role.clone()] });
    }
    if args.print {
        line("-- Run these statements in one transaction.")?;
        line(migration_sql().trim_end())?;
        calls.iter().try_for_each(|call| line(&call.sql()))?;
    } else {
        let database = source.open()?;
        if let Some(name) = args.cluster.clone() {
            database.check_cluster(&ClusterIdentity::new(name, &[], Clock::new())).await?;
        }
        let changed = apply(&database, &calls).await?;
        let warnings = restore_warnings(&database).await?;
        if globals.wants_json() {
            let mut result = Object::default().with("changed", &changed);
            if !warnings.is_empty() {
                result = result.with("warnings", &warnings);
            }
            output::json(&result)?;
        }
        let state = if changed { "migrated" } else { "up to date" };
        print_notice(globals, &format!("the schema waxwing is {state}"));
        facts.iter().chain(&warnings).for_each(|fact| print_notice(globals, fact));
    }
    for notice in previews.iter().filter_map(|(_, preview)| preview.notice.as_ref()) {
        print_notice(globals, notice);
    }
    Ok(())
}

fn granted_namespaces(args: &MigrateArgs, apps: Option<&Apps>) -> Result<Vec<String>, Usage> {
    if !args.namespaces.is_empty() {
        return Ok(args.namespaces.clone());
    }
    match apps.into_iter().flat_map(Apps::iter).collect::<Vec<_>>()[..] {
        [] => Ok(vec![Namespace::default().to_string()]),
        [app] => Ok(app.namespaces.clone()),
        _ => Err(Usage("the file has several apps; add --namespaces for the role".to_owned())),
    }
}

/// Checks the schedules of all cron entries. The error lists every invalid one.
fn previews(apps: Option<&Apps>) -> Result<Vec<(&CronEntry, Preview)>, Usage> {
    let (mut valid, mut errors) = (Vec::new(), Vec::new());
    for entry in apps.into_iter().flat_map(Apps::iter).flat_map(|app| &app.crons) {
        match Preview::of(&entry.name, &entry.pattern, &entry.zone) {
            Ok(preview) => valid.push((entry, preview)),
            Err(what) => {
                errors.push(format!("the application's file, line {}: {what}", entry.line))
            }
        }
    }
    if errors.is_empty() { Ok(valid) } else { Err(Usage(errors.join("\n"))) }
}

fn app_calls(apps: Option<&Apps>) -> Vec<Call> {
    let apps = || apps.into_iter().flat_map(Apps::iter);
    let default = apps().next().and_then(|app| app.default_namespace.as_ref());
    let default = default.map(|namespace| Call {
        function: "set_default_namespace",
        arguments: vec![namespace.to_string()],
    });
    let each = apps().map(|app| Call {
        function: "apply_app",
        arguments: vec![
            app.name.clone(),
            json!(app.namespaces).to_string(),
            app.default_namespace.clone().unwrap_or_default().to_string(),
            json!(app.queues).to_string(),
            json!(app.crons).to_string(),
            app.pull_jobs.to_string(),
        ],
    });
    default.into_iter().chain(each).collect()
}

async fn audit(database: &Database, limit: u32, globals: &Globals) -> anyhow::Result<()> {
    let records = database.json("audit_list", &[filter(globals), Some(&limit.to_string())]).await?;
    let head = ["AT", "ROLE", "BY", "NAMESPACE", "ACTION", "DETAILS"];
    rows::print_list(&records, globals, "no changes are recorded", &head, |record| {
        (head.map(|name| record.cell(&name.to_lowercase())).into(), Mark::Plain)
    })?;
    rows::note_limit(&records, limit as usize, "for older changes, raise --limit", globals);
    Ok(())
}

async fn remove(database: &Database, yes: bool, globals: &Globals) -> anyhow::Result<()> {
    if !yes {
        let waiting = match overview(database, None).await {
            Err(error) if is_no_schema(&error) => Overview::default(),
            other => other?,
        };
        let jobs = waiting.scheduled + waiting.ready + waiting.running;
        if jobs + waiting.outbox + waiting.states > 0 {
            let (jobs, messages) = (counted(jobs, "job"), counted(waiting.outbox, "message"));
            let mut what = format!("delete at least {jobs} and {messages} that wait");
            if waiting.states > 0 {
                what = format!("{what}, and the state of {}", counted(waiting.states, "topic"));
            }
            confirm(&what, false)?;
        }
    }
    database.remove().await?;
    if globals.wants_json() {
        output::json(&Object::default().with("removed", &true))?;
    }
    print_notice(globals, "the schema waxwing is removed");
    Ok(())
}

fn is_no_schema(error: &anyhow::Error) -> bool {
    error.downcast_ref::<DatabaseError>().is_some_and(|error| error.code == "database_schema")
}

async fn overview(database: &Database, namespace: Option<&str>) -> anyhow::Result<Overview> {
    read_answer(&database.json("overview", &[namespace]).await?)
}

/// The namespace of `-n`. Without one, a list shows all namespaces.
fn filter(globals: &Globals) -> Option<&str> {
    globals.namespace.as_ref().map(Namespace::as_str)
}

/// The namespace of `-n`, or the default namespace of the database.
async fn namespace(database: &Database, globals: &Globals) -> anyhow::Result<String> {
    match filter(globals) {
        Some(name) => Ok(name.to_owned()),
        // The filter saves counting the jobs of other namespaces.
        None => Ok(overview(database, Some("default")).await?.namespace),
    }
}
