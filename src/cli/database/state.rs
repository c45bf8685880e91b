//! `waxwing state`: shows and deletes the state of a topic, and sends events to it.

use std::time::Duration;

use anyhow::Context as _;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use waxwing_config::value::parse_duration;
use waxwing_database::Database;
use waxwing_webhook::random_id;

use super::rows::{Row, payload, print_json};
use super::{Source, namespace, overview};
use crate::cli::Globals;
use crate::cli::control::confirm;
use crate::cli::failure::Hinted;
use crate::cli::output::{
    Object, at_least, counted, escape_line, json, line, object, print_notice,
};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The limit of failed events in the SQL function `state_show`.
const FAILED_MAX: usize = 5;

#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  waxwing state show game:7\n  \
                        waxwing state send game:7 move '{\"x\":1}' --user ann\n  \
                        waxwing state delete game:7")]
pub struct StateArgs {
    #[command(flatten)]
    source: Source,
    #[command(subcommand)]
    command: StateCommand,
}

#[derive(Debug, clap::Subcommand)]
enum StateCommand {
    /// Show the state of a topic, its timers, and the events that wait, run or have failed.
    Show {
        /// Name of the topic.
        topic: String,
    },
    /// Send an event to a topic, and print the response of its handler.
    Send(SendArgs),
    /// Delete the state of a topic, its timers, and the events that wait or have failed.
    Delete {
        /// Name of the topic.
        topic: String,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Debug, clap::Args)]
struct SendArgs {
    /// Name of the topic.
    topic: String,
    /// Name of the event.
    event: String,
    /// The event's data, as JSON.
    #[arg(default_value = "{}", value_parser = payload)]
    payload: Box<RawValue>,
    /// The user that the handler receives with the event.
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Send no second event with this value, and print the response to the first one.
    #[arg(long, value_name = "VALUE")]
    once: Option<String>,
    /// How long to wait for the response. The event stays stored after that.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = parse_duration)]
    wait: Duration,
    /// Print the event's id when it is stored, and wait for no response.
    #[arg(long, conflicts_with = "wait")]
    no_wait: bool,
}

/// The lists and jobs in the result of the SQL function `state_show`.
#[derive(Deserialize)]
struct Events {
    timers: Vec<Row>,
    running: Option<Row>,
    blocked: Option<Row>,
    outage: Option<String>,
    failed: Vec<Row>,
}

/// A topic in the database.
struct Topic<'a> {
    database: &'a Database,
    namespace: &'a str,
    name: &'a str,
}

impl Topic<'_> {
    async fn call(&self, function: &'static str) -> anyhow::Result<String> {
        Ok(self.database.json(function, &[Some(self.namespace), Some(self.name)]).await?)
    }
}

impl StateArgs {
    pub(in crate::cli) async fn run(&self, globals: &Globals) -> anyhow::Result<()> {
        let database = &self.source.open()?;
        let namespace = &namespace(database, globals).await?;
        let (StateCommand::Show { topic: name }
        | StateCommand::Send(SendArgs { topic: name, .. })
        | StateCommand::Delete { topic: name, .. }) = &self.command;
        let topic = Topic { database, namespace, name };
        match &self.command {
            StateCommand::Show { .. } => show(&topic.call("state_show").await?, globals),
            StateCommand::Send(args) => send(args, &topic, globals).await,
            StateCommand::Delete { yes, .. } => delete(&topic, *yes, globals).await,
        }
    }
}

fn parse<T: DeserializeOwned>(text: &str) -> anyhow::Result<T> {
    serde_json::from_str(text).context("read the answer of the database")
}

fn show(text: &str, globals: &Globals) -> anyhow::Result<()> {
    let row = Row::parse(text)?;
    let Events { timers, running, blocked, outage, failed } = parse(text)?;
    if failed.len() >= FAILED_MAX {
        let all = "for all, run: waxwing job list --status failed --group TOPIC";
        print_notice(globals, &format!("this shows the last {FAILED_MAX} failed events; {all}"));
    }
    if globals.wants_json() {
        return print_json(text);
    }
    let names = ["namespace", "topic", "version", "changed"];
    let mut facts = Vec::from(names.map(|name| (name, row.cell(name))));
    facts.push(("waiting", at_least(row.number("waiting").unwrap_or_default() as u64)));
    let timer = |timer: &Row| format!("{} at {}", timer.cell("event"), timer.cell("run_at"));
    facts.extend(timers.iter().map(|it| ("timer", timer(it))));
    if let Some(event) = running {
        let [id, name, attempt] = ["id", "kind", "attempt"].map(|it| event.cell(it));
        facts.push(("running", format!("event {id} ({name}), attempt {attempt}")));
    }
    facts.extend(outage.map(|error| ("outage", error)));
    facts.extend(blocked.iter().map(|event| ("blocked", failure(event))));
    facts.extend(failed.iter().map(|event| ("failed", failure(event))));
    facts.push(("state", row.json("state")));
    for (name, value) in facts {
        line(&format!("{name:<11}{}", escape_line(&value)))?;
    }
    if let Some(event) = blocked.as_ref().or(failed.first()) {
        print_notice(globals, &repair(event));
    }
    Ok(())
}

fn failure(event: &Row) -> String {
    let [id, name, attempt, error] = ["id", "kind", "attempt", "error"].map(|it| event.cell(it));
    format!("event {id} ({name}) failed in attempt {attempt}: {error}")
}

fn repair(event: &Row) -> String {
    let id = event.cell("id");
    format!(
        "correct the cause and run `waxwing job retry {id}`, \
         or drop the event: `waxwing job cancel {id}`"
    )
}

async fn send(args: &SendArgs, topic: &Topic<'_>, globals: &Globals) -> anyhow::Result<()> {
    // The database keeps the reply only of an event with `once`.
    let once = args.once.clone().or_else(|| (!args.no_wait).then(|| random_id("cli").into()));
    let event = serde_json::to_string(&object!(args: event, payload, user, once = once))?;
    let arguments = [topic.namespace, topic.name, &event].map(Some);
    let sent = topic.database.json("state_send", &arguments).await?;
    let id = Row::parse(&sent)?.cell("id");
    if args.no_wait {
        return if globals.wants_json() { print_json(&sent) } else { Ok(line(&id)?) };
    }
    let reply = match tokio::time::timeout(args.wait, reply(topic, &id)).await {
        Ok(reply) => reply?,
        Err(_) => return Err(why_waiting(topic, &id).await?.into()),
    };
    let Reply { status, response, version } = &reply;
    if globals.wants_json() {
        let answer = Object::default().with("id", &id.parse::<u64>()?).with("status", status);
        json(&answer.with("response", response).with("version", version))?;
    } else {
        print_json(response.get())?;
    }
    anyhow::ensure!(status == "ok", "the handler has refused the event {id}");
    print_notice(globals, &format!("the event {id} is done; the state has version {version}"));
    Ok(())
}

#[derive(Deserialize)]
struct Reply {
    status: String,
    response: Box<RawValue>,
    version: u64,
}

/// Waits until the event is done. Fails when one of its attempts has failed.
async fn reply(topic: &Topic<'_>, id: &str) -> anyhow::Result<Reply> {
    loop {
        let event = topic.database.json("job_show", &[Some(topic.namespace), Some(id)]).await;
        let event = event.with_context(|| format!("the event {id} was sent; read its result"))?;
        let event = Row::parse(&event)?;
        let outlook = match event.cell("status").as_str() {
            "done" => return parse(&event.json("reply")),
            "failed" => "it has no attempts left",
            "held" if event.get("error").is_some() => "it blocks the topic, and runs again",
            _ => {
                tokio::time::sleep(POLL_INTERVAL).await;
                continue;
            }
        };
        let what = format!("{}; {outlook}", failure(&event));
        return Err(Hinted { what, hint: repair(&event) }.into());
    }
}

async fn why_waiting(topic: &Topic<'_>, id: &str) -> anyhow::Result<Hinted> {
    let Topic { database, namespace, .. } = *topic;
    let Events { blocked, outage, .. } = parse(&topic.call("state_show").await?)?;
    let event = Row::parse(&database.json("job_show", &[Some(namespace), Some(id)]).await?)?;
    let queue = event.cell("queue");
    let queues: Vec<Row> = parse(&database.json("queue_list", &[Some(namespace)]).await?)?;
    let is_paused = queues.iter().any(|it| it.cell("name") == queue && it.cell("paused") == "true");
    let (reason, hint) = if let Some(blocking) = blocked {
        (format!("the topic is blocked, because {}", failure(&blocking)), repair(&blocking))
    } else if is_paused {
        let hint = format!("run: waxwing queue set {queue} --resume -n {namespace}");
        (format!("the queue {queue} is paused"), hint)
    } else if overview(database, Some(namespace)).await?.dispatcher.is_none() {
        ("no node uses this database".to_owned(), "start a node with database.url".to_owned())
    } else if let Some(error) = outage {
        (error, "start the topic's handler".to_owned())
    } else {
        let hint = "check that the topic's handler runs: waxwing status";
        ("no handler has answered yet".to_owned(), hint.to_owned())
    };
    Ok(Hinted { what: format!("the event {id} is stored and waits: {reason}"), hint })
}

async fn delete(topic: &Topic<'_>, yes: bool, globals: &Globals) -> anyhow::Result<()> {
    let Topic { namespace, name, .. } = topic;
    let what = format!("delete the state, timers and unfinished events of {name} in {namespace}");
    confirm(&what, yes)?;
    let text = topic.call("state_delete").await?;
    if globals.wants_json() {
        return print_json(&text);
    }
    let row = Row::parse(&text)?;
    let state = if row.cell("deleted") == "true" { "the state" } else { "no state" };
    let events = counted(parse::<u64>(&row.json("events"))?, "event");
    print_notice(globals, &format!("deleted {state} and {events} of {name}"));
    Ok(())
}
