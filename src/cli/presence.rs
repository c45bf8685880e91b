//! `waxwing presence`: shows who is present in a topic, and tracks a presence.

pub(super) mod reader;
mod rows;

use std::io::Write as _;
use std::time::Duration;

use clap::Subcommand;
use waxwing_client::{Event, Events, PresenceEvent, Roster, Track};
use waxwing_config::value::parse_duration;

use super::attach::{attach, attach_with, close, refused};
use super::output::{escape, escape_line, json, line, print_notice, thousands};
use super::topics::hint_at_pattern;
use super::{Globals, signals};
use reader::PresenceReader;

#[derive(Debug, clap::Args)]
pub struct PresenceArgs {
    #[command(subcommand)]
    command: PresenceCommand,
}

#[derive(Debug, Subcommand)]
enum PresenceCommand {
    /// List who is present in a topic.
    #[command(
        after_help = "With -o json: {\"topic\", \"keys\": [{\"key\", \"metas\": [{\"id\", \"ref\", \"node\", \"since\", \"state\", \"meta\"}]}], \"count\"}\n\n\
                      Examples:\n  waxwing presence list room:1\n  waxwing presence list room:1 --key alice -o json"
    )]
    List {
        /// Name of the topic.
        topic: String,
        /// Only presences with this presence key.
        #[arg(long)]
        key: Option<String>,
        /// Maximum number of presences.
        #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// Print the number of presences in a topic.
    Count {
        /// Name of the topic.
        topic: String,
    },
    /// Print who is present in a topic, then all changes.
    #[command(
        after_help = "* was present before, + joined, ~ changed, - left. Ends with Ctrl-C. If the node fails, the watch continues on another node and prints only the differences.\n\n\
                      Example:\n  waxwing presence watch room:1 -o json"
    )]
    Watch {
        /// Name of the topic.
        topic: String,
        /// Print only the number of presences.
        #[arg(long)]
        counts: bool,
        /// End after N lines.
        #[arg(long, value_name = "N")]
        count: Option<u64>,
    },
    /// Be present in a topic until Ctrl-C.
    #[command(
        after_help = "Example:\n  waxwing presence track room:1 alice --id tab1 --meta '{\"device\":\"phone\"}'"
    )]
    Track {
        /// Name of the topic.
        topic: String,
        /// Presence key, such as a user name.
        key: String,
        /// Id of the presence, for a key with several presences. Default: the session's id.
        #[arg(long, default_value = "")]
        id: String,
        /// Metadata in JSON.
        #[arg(long, value_name = "JSON", value_parser = meta, default_value = "")]
        meta: String,
        /// How long the presence remains after a broken connection. Default: as configured on the
        /// node.
        #[arg(long, value_name = "TIME", value_parser = duration)]
        linger: Option<Duration>,
        /// End after this time.
        #[arg(long = "for", value_name = "TIME", value_parser = duration)]
        how_long: Option<Duration>,
    },
}

fn meta(text: &str) -> Result<String, String> {
    let parsed = serde_json::from_str::<serde_json::Value>(text);
    if text.is_empty() || parsed.is_ok() {
        return Ok(text.to_owned());
    }
    Err("is not JSON; put text in double quotes: --meta '\"away\"'".to_owned())
}

fn duration(text: &str) -> Result<Duration, String> {
    parse_duration(text)
}

pub(super) async fn run(args: PresenceArgs, globals: &Globals) -> anyhow::Result<()> {
    let (PresenceCommand::List { topic, .. }
    | PresenceCommand::Count { topic }
    | PresenceCommand::Watch { topic, .. }
    | PresenceCommand::Track { topic, .. }) = &args.command;
    hint_at_pattern(globals, topic, "presence is separate in each topic");
    match args.command {
        PresenceCommand::List { topic, key, limit } => {
            let reader = PresenceReader::connect(globals).await?;
            let key = key.unwrap_or_default();
            let listing = reader.list(&topic, &key, limit as usize).await?;
            if globals.wants_json() {
                return json(&rows::object(&topic, &listing));
            }
            if listing.entries.is_empty() {
                print_notice(globals, &format!("there are no presences in {topic}"));
                return Ok(());
            }
            #[expect(
                clippy::disallowed_methods,
                reason = "`since` is wall-clock time, so the age needs the wall clock"
            )]
            let now = std::time::SystemTime::now();
            line(&rows::table(&listing.entries, now))?;
            if listing.more {
                let all = thousands(listing.count.presences);
                print_notice(
                    globals,
                    &format!("there are {all} presences; use --limit N to see more"),
                );
            }
            Ok(())
        }
        PresenceCommand::Count { topic } => {
            let count = PresenceReader::connect(globals).await?.count(&topic).await?;
            if globals.wants_json() {
                let (presences, keys) = (count.presences, count.keys);
                let object =
                    serde_json::json!({ "topic": topic, "keys": keys, "presences": presences });
                return json(&object);
            }
            Ok(line(&count.presences.to_string())?)
        }
        PresenceCommand::Watch { topic, counts, count } => {
            watch(globals, topic, counts, count).await
        }
        PresenceCommand::Track { topic, key, id, meta, linger, how_long } => {
            let track = Track::new(topic, key).id(id).meta(meta);
            track_until_end(globals, track, linger, how_long).await
        }
    }
}

async fn watch(
    globals: &Globals,
    topic: String,
    counts: bool,
    count: Option<u64>,
) -> anyhow::Result<()> {
    if count == Some(0) {
        return Ok(());
    }
    let (client, events) = attach(globals, "presence").await?;
    let watch_and_follow = async {
        let watched = async {
            if counts { client.watch_counts(&*topic).await } else { client.watch(&*topic).await }
        };
        let Ok(watched) = tokio::time::timeout(globals.timeout, watched).await else {
            anyhow::bail!("no answer to the watch in time")
        };
        watched.map_err(refused)?;
        let mut watcher = Watcher { globals, counts, left: count, roster: Roster::new() };
        watcher.follow(events).await
    };
    let done = tokio::select! {
        done = watch_and_follow => done,
        signal = signals::received() => signal.result(),
    };
    close(&client).await;
    done
}

struct Watcher<'a> {
    globals: &'a Globals,
    counts: bool,
    /// Remaining lines, if `--count` is given.
    left: Option<u64>,
    roster: Roster,
}

impl Watcher<'_> {
    async fn follow(&mut self, mut events: Events) -> anyhow::Result<()> {
        while let Some(event) = events.next().await {
            match event {
                Event::Presence(event) => {
                    if self.print_changes(event)? {
                        return Ok(());
                    }
                }
                event => print_other(self.globals, event)?,
            }
        }
        anyhow::bail!("the client was closed")
    }

    /// Prints the changes of an event. Returns true after the last requested line.
    fn print_changes(&mut self, event: PresenceEvent) -> anyhow::Result<bool> {
        let topic = event.topic.clone();
        if self.counts {
            let counted = event.count;
            return self.print(
                || rows::count(counted),
                || {
                    let (presences, keys) = (counted.presences, counted.keys);
                    format!(
                        "{} of {}",
                        super::output::counted(presences, "presence"),
                        super::output::counted(keys, "key")
                    )
                },
            );
        }
        if event.reset {
            print_notice(self.globals, "the watch missed changes; these are the differences");
        }
        // The first event lists who was present before.
        let was_known = self.roster.is_known();
        let changes = self.roster.apply(event);
        let (name, sign) = if was_known { ("join", '+') } else { ("present", '*') };
        let leaves = changes.leaves.iter().map(|entry| ("leave", '-', entry));
        let updates = changes.updates.iter().map(|(_, entry)| ("update", '~', entry));
        let joins = changes.joins.iter().map(|entry| (name, sign, entry));
        for (name, sign, entry) in leaves.chain(joins).chain(updates) {
            let enough = self.print(
                || rows::event(name, &topic, entry),
                || rows::sign_line(sign, &topic, entry),
            )?;
            if enough {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn print<T: serde::Serialize>(
        &mut self,
        object: impl FnOnce() -> T,
        text: impl FnOnce() -> String,
    ) -> anyhow::Result<bool> {
        if self.globals.wants_json() {
            json(&object())?;
        } else {
            line(&text())?;
        }
        if let Some(left) = &mut self.left {
            *left -= 1;
        }
        Ok(self.left == Some(0))
    }
}

/// Prints an event that is not about presences. Returns an error if the node has refused a request.
fn print_other(globals: &Globals, event: Event) -> anyhow::Result<()> {
    match event {
        Event::Disconnected { reason } => print_notice(globals, &format!("disconnected: {reason}")),
        Event::Reconnected { node, resumed } => {
            let how = if resumed { "resumed" } else { "a new session" };
            print_notice(globals, &format!("reconnected to {node} ({how})"));
        }
        Event::Moved { from, to, reason } => {
            print_notice(globals, &format!("moved from {from} to {to}: {reason}"));
        }
        Event::Refused { topic, error } => {
            let topic = escape_line(&topic.unwrap_or_default());
            anyhow::bail!("{topic}: {}", escape(&error.to_string()));
        }
        Event::Messages(_) | Event::Gap(_) | Event::Presence(_) => {}
    }
    Ok(())
}

async fn track_until_end(
    globals: &Globals,
    track: Track,
    linger: Option<Duration>,
    how_long: Option<Duration>,
) -> anyhow::Result<()> {
    let (client, mut events) =
        attach_with(globals, "presence", |options| options.linger = linger).await?;
    let what = escape_line(&format!("{} in {}", track.key, track.topic));
    let track_and_stay = async {
        let Ok(tracked) = tokio::time::timeout(globals.timeout, client.track(track)).await else {
            anyhow::bail!("no answer to the track request in time")
        };
        let reference = tracked.map_err(refused)?;
        if globals.wants_json() {
            json(&serde_json::json!({ "ref": reference, "session": client.session_id() }))?;
        } else {
            print_notice(globals, &format!("tracked {what} ({reference})"));
        }
        let _ = std::io::stdout().flush();
        let follow = async {
            while let Some(event) = events.next().await {
                print_other(globals, event)?;
            }
            anyhow::bail!("the client was closed")
        };
        // Without `--for`, the presence stays until a signal.
        tokio::time::timeout(how_long.unwrap_or(Duration::MAX), follow).await.unwrap_or(Ok(()))
    };
    let done = tokio::select! {
        done = track_and_stay => done,
        signal = signals::received() => signal.result(),
    };
    close(&client).await;
    done
}
