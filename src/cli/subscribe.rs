//! `waxwing subscribe`: prints messages to stdout, and events about them to stderr. With `-o json`,
//! events go to stdout too, in order with the messages.

mod format;

use std::io::{self, BufWriter, Write};
use std::time::Duration;

use waxwing_client::{Client, Event, Events, GapReason, Group, Member, TopicResult};

use super::attach::{attach, close, refused};
use super::failure::Hinted;
use super::history::{self, READ_TIME_MAX};
use super::output::{escape, escape_line, print_notice, thousands};
use super::topics::hint_at_pattern;
use super::{Globals, Usage, signals};
pub(super) use format::gap_sentence;
use format::{Form, event_object, write};

#[derive(Debug, clap::Args)]
#[command(
    visible_alias = "sub",
    after_help = "Ends with Ctrl-C, or after --count messages.\n\nExamples:\n  waxwing subscribe room:1 room:2\n  \
                  waxwing subscribe --pattern 'room:*' --with-meta\n  waxwing subscribe room:1 --since 5m\n  waxwing subscribe room:1 -o json | jq 'select(.topic).payload'\n\n\
                  With -o json, a line without \"topic\" reports an event between messages: {\"gap\":{..}}, {\"disconnected\":..}, {\"reconnected\":..}, {\"moved\":..}, {\"refused\":..}."
)]
pub struct SubscribeArgs {
    /// Names of topics. For patterns such as 'room:*', use --pattern.
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
    /// Subscribe to all topics that match: * is any text, ? one character, [a-z] one of these
    /// characters. May be repeated.
    #[arg(long = "pattern", value_name = "GLOB")]
    patterns: Vec<String>,
    /// Print earlier messages first, if the topics have history. SINCE is an age such as 5m, a
    /// time, a number of messages, or a position.
    #[arg(long, value_name = "SINCE", value_parser = history::since, conflicts_with = "patterns")]
    since: Option<String>,
    /// Share the messages with the other subscribers in this group: each goes to one of them.
    #[arg(long, value_name = "NAME", conflicts_with = "since")]
    group: Option<String>,
    /// End after N messages. A member of a group also prints those that are already its own.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,
    /// Print only the payload, unchanged, and a line end.
    #[arg(long, conflicts_with = "with_meta")]
    raw: bool,
    /// Also print id, time, origin, event and headers.
    #[arg(long)]
    with_meta: bool,
}

pub(super) async fn run(args: SubscribeArgs, globals: &Globals) -> anyhow::Result<()> {
    if args.topics.is_empty() && args.patterns.is_empty() {
        return Err(Usage("no topics; add TOPIC or --pattern GLOB".to_owned()).into());
    }
    let (client, events) = attach(globals, "subscribe").await?;
    let form = match args.with_meta {
        _ if args.raw => Form::Raw,
        with_meta if globals.wants_json() => Form::Json { with_meta },
        with_meta => Form::Text { with_meta },
    };
    let since = args.since.clone();
    let mut listener = Listener { count: args.count, form, globals, events, received: 0, since };
    let mut member = None;
    let subscribe_and_listen = async {
        let subscribing = async {
            if let Some(name) = &args.group {
                let mut group = Group::new(name, &args.topics).patterns(&args.patterns);
                group.prefetch = args.count.unwrap_or(u64::MAX).min(group.prefetch.into()) as u32;
                return Ok(member.insert(client.join(group).await?).subscriptions().to_vec());
            }
            let Some(since) = &args.since else {
                return client.subscribe(args.topics.clone(), args.patterns.clone()).await;
            };
            client.subscribe_since(args.topics.iter().map(|topic| (topic, since))).await
        };
        let reading = args.since.as_ref().map_or(Duration::ZERO, |_| READ_TIME_MAX);
        let Ok(results) = tokio::time::timeout(globals.timeout + reading, subscribing).await else {
            anyhow::bail!("no answer to the subscription in time")
        };
        print_subscribed(globals, results.map_err(refused)?)?;
        for topic in args.topics.iter().take(SINGLE_LINES_MAX) {
            hint_at_pattern(globals, topic, "for all topics that match, use --pattern");
        }
        let Some(member) = &mut member else { return listener.listen(&client).await };
        let is_done = listener.listen_to_group(member, &client).await?;
        anyhow::ensure!(
            is_done,
            "the node has refused the member; check the rights of its access key"
        );
        Ok(())
    };
    let (can_print, mut done) = tokio::select! {
        done = subscribe_and_listen => (done.is_ok(), done),
        signal = signals::received() => (true, signal.result()),
    };
    if let Some(mut member) = member.filter(|_| can_print) {
        member.leave();
        listener.count = None;
        done = listener.listen_to_group(&mut member, &client).await.and(done);
    }
    let received = listener.received;
    close(&client).await;
    done?;
    match args.count {
        Some(count) if received < count => {
            anyhow::bail!("received {} of {} messages", thousands(received), thousands(count))
        }
        _ => Ok(()),
    }
}

/// If there are more topics than this, one line reports them all.
const SINGLE_LINES_MAX: usize = 20;

/// Prints the subscribed topics and the refusals. The first refusal is returned as the error of the
/// command, and is printed last.
fn print_subscribed(globals: &Globals, results: Vec<TopicResult>) -> anyhow::Result<()> {
    let (refusals, held): (Vec<_>, Vec<_>) =
        results.into_iter().partition(|result| result.error.is_some());
    for line in subscribed_lines(&held) {
        print_notice(globals, &line);
    }
    let mut refusals = refusals
        .into_iter()
        .filter_map(|result| Some((format!("subscribe to {}", result.topic), result.error?)));
    let Some((what, error)) = refusals.next() else { return Ok(()) };
    for (what, error) in refusals {
        let line = escape_line(&format!("{what}: {error}"));
        let _ = writeln!(anstream::stderr().lock(), "{line}");
    }
    Err(refused(error.into()).context(what))
}

fn subscribed_lines(held: &[TopicResult]) -> Vec<String> {
    if held.len() <= SINGLE_LINES_MAX {
        let line = |held: &TopicResult| {
            format!("subscribed {} ({}/{} members)", held.topic, held.confirmed, held.members)
        };
        return held.iter().map(line).collect();
    }
    // A node confirms all topics of a request at once, so these numbers are equal. If they differ,
    // the lowest applies to all topics.
    let least = held.iter().min_by_key(|held| (held.confirmed, held.members));
    let (confirmed, members) = least.map_or((0, 0), |least| (least.confirmed, least.members));
    let count = thousands(held.len() as u64);
    vec![format!("subscribed {count} topics ({confirmed}/{members} members)")]
}

struct Listener<'a> {
    count: Option<u64>,
    form: Form,
    globals: &'a Globals,
    events: Events,
    received: u64,
    /// `--since`, until the first gap is explained.
    since: Option<String>,
}

impl Listener<'_> {
    async fn listen(&mut self, client: &Client) -> anyhow::Result<()> {
        let stdout = anstream::stdout();
        let mut out = BufWriter::with_capacity(64 << 10, stdout.into_inner());
        while let Some(event) = self.events.next().await {
            let mut next = Some(event);
            // Flushes when no more events are waiting. So people see messages at once, and programs
            // get large writes.
            while let Some(event) = next {
                let key = check_key(&event, client);
                if self.print(event, &mut out)? {
                    return Ok(out.flush()?);
                }
                if key.is_err() {
                    out.flush()?;
                    return key;
                }
                next = self.events.try_next();
            }
            out.flush()?;
        }
        anyhow::bail!("the client was closed")
    }

    /// Prints complete batches. Returns true after `--count`, and false when the member has ended.
    async fn listen_to_group(
        &mut self,
        member: &mut Member,
        client: &Client,
    ) -> anyhow::Result<bool> {
        let mut out = BufWriter::with_capacity(64 << 10, io::stdout());
        let count = self.count.take().unwrap_or(u64::MAX);
        while self.received < count {
            tokio::select! {
                Some(event) = self.events.next() => check_key(&event, client)?,
                event = member.next() => {
                    let Some(event) = event else { return Ok(false) };
                    self.print(event, &mut out)?;
                    out.flush()?;
                }
            }
        }
        Ok(true)
    }

    /// Prints an event. Returns true after the last requested message.
    fn print(&mut self, event: Event, out: &mut impl Write) -> io::Result<bool> {
        match event {
            Event::Messages(batch) => {
                for message in batch.messages() {
                    write(self.form, &batch, &message, out)?;
                    self.received += 1;
                    if self.count == Some(self.received) {
                        return Ok(true);
                    }
                }
            }
            // This client watches no presences.
            Event::Presence(_) => {}
            other if matches!(self.form, Form::Json { .. }) => {
                serde_json::to_writer(&mut *out, &event_object(&other))?;
                out.write_all(b"\n")?;
            }
            // Flushes first, so that the gap appears after the earlier messages. `--quiet` does not
            // hide gaps.
            Event::Gap(gap) => {
                out.flush()?;
                let _ = writeln!(anstream::stderr().lock(), "{}", escape(&gap_sentence(&gap)));
                if let (GapReason::Reconnected, Some(topic)) = (gap.reason, gap.topics.first())
                    && let Some(since) = self.since.take()
                {
                    let namespace = self.globals.namespace.as_ref().map(|it| format!(" -n {it}"));
                    let namespace = namespace.unwrap_or_default();
                    let why = format!("waxwing history {topic} --since {since}{namespace}");
                    print_notice(self.globals, &format!("hint: this shows the reason: {why}"));
                }
            }
            Event::Disconnected { reason } => {
                out.flush()?;
                print_notice(self.globals, &format!("disconnected: {reason}"));
            }
            Event::Reconnected { node, resumed } => {
                let how = if resumed { "resumed" } else { "a new session" };
                print_notice(self.globals, &format!("reconnected to {node} ({how})"));
            }
            Event::Moved { from, to, reason } => {
                print_notice(self.globals, &format!("moved from {from} to {to}: {reason}"));
            }
            Event::Refused { topic, error } => {
                let topic = topic.unwrap_or_default();
                let _ = writeln!(
                    anstream::stderr().lock(),
                    "no longer subscribed {}: {}",
                    escape(&topic),
                    escape(&error.to_string())
                );
            }
        }
        Ok(false)
    }
}

/// Fails if the node ended the session because its key has expired. Other nodes refuse it too.
pub(super) fn check_key(event: &Event, client: &Client) -> anyhow::Result<()> {
    if matches!(event, Event::Disconnected { .. })
        && matches!(client.last_error_code().as_deref(), Some("expired" | "key_expired"))
    {
        let what = "the key or token has expired, so no node accepts this client".to_owned();
        return Err(Hinted { what, hint: super::service::GIVE_KEY.to_owned() }.into());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_topics_are_reported_in_one_line() {
        let held = |count: usize| -> Vec<TopicResult> {
            let one = |n| TopicResult {
                topic: format!("t{n}"),
                confirmed: 3,
                members: 3,
                error: None,
                lacks_latest: false,
            };
            (0..count).map(one).collect()
        };
        assert_eq!(subscribed_lines(&[]), Vec::<String>::new());
        assert_eq!(subscribed_lines(&held(1)), ["subscribed t0 (3/3 members)"]);
        assert_eq!(subscribed_lines(&held(20)).len(), 20);
        assert_eq!(subscribed_lines(&held(50_000)), ["subscribed 50,000 topics (3/3 members)"]);
    }
}
