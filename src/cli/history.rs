//! `waxwing history`: shows and deletes the messages that nodes keep of a topic.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Subcommand;
use clap::builder::NonEmptyStringValueParser;
use serde_json::{Value, json};
use waxwing_proto::v1;
use waxwing_proto::v1::pub_sub_client::PubSubClient;

use super::Globals;
use super::connect::connect;
use super::failure::Hinted;
use super::output::{self, counted, escape, escape_line, line, print_notice, time};
use super::service::{Service, Transport};
use super::topics::hint_at_pattern;

/// How long a node may wait for other nodes before it answers.
pub(super) const READ_TIME_MAX: Duration = Duration::from_secs(10);

/// Room for a page with one message of the maximum size.
const ANSWER_LEN_MAX: usize = 16 << 20;

/// Maximum number of messages in a page.
const PAGE: usize = 1_000;

type PubSub = Service<PubSubClient<Transport>>;

/// Messages of a topic, the oldest first.
#[derive(Debug, Default)]
struct Listing {
    messages: Vec<v1::Message>,
    /// The position after the last message.
    position: String,
    more: bool,
    /// Why messages may be missing. Empty if none are.
    reason: String,
}

#[derive(Debug, clap::Args)]
#[command(
    subcommand_negates_reqs = true,
    after_help = "Nodes keep the messages of a topic only if a rule sets history: in waxwing.app.toml, or with waxwing namespace rule. Without that file, `waxwing dev` keeps the messages of topics that begin with history:.\n\n\
                  With -o json: {\"topic\", \"messages\": [{\"id\", \"time\", \"event\", \"headers\", \"payload\"}], \"position\", \"more\", \"recovered\", \"reason\"}\n\n\
                  Examples:\n  waxwing history room:1\n  waxwing history room:1 --since 5m\n  waxwing history delete room:1\n  waxwing history delete --user ann"
)]
pub struct HistoryArgs {
    /// Name of the topic.
    #[arg(required = true)]
    topic: Option<String>,
    /// Only messages since a time, or since an age such as 5m, or after the position of an earlier
    /// list. `latest` shows the newest message. Default: the newest messages.
    #[arg(long, value_name = "SINCE", value_parser = since_or_latest)]
    since: Option<String>,
    /// Maximum number of messages.
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
    limit: u32,
    #[command(subcommand)]
    command: Option<HistoryCommand>,
}

#[derive(Debug, Subcommand)]
enum HistoryCommand {
    /// Delete messages on all nodes: those of a topic, one of them, or those of a user.
    #[command(
        after_help = "Clients that have received a message keep it.\n\nExamples:\n  waxwing history delete room:1\n  waxwing history delete --user ann"
    )]
    Delete {
        /// Name of the topic.
        #[arg(required_unless_present = "user", value_parser = NonEmptyStringValueParser::new())]
        topic: Option<String>,
        /// Id of a message. Default: all messages.
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        id: Option<String>,
        /// Only messages of this user, whom a signed token names. Without TOPIC, on all topics.
        #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
        user: Option<String>,
    },
}

/// Checks a time, an age, a number of messages, or a position. A position consists of message ids.
pub(super) fn since(text: &str) -> Result<String, String> {
    let is_id = |id: &str| id.len() == 26 && id.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let is_valid = text.parse::<u32>().is_ok()
        || humantime::parse_duration(text).is_ok()
        || humantime::parse_rfc3339_weak(text).is_ok()
        || text.split('.').all(is_id);
    if is_valid {
        return Ok(text.to_owned());
    }
    Err("must be an age such as 5m, a time such as 2026-01-31T12:00:00Z, a number of messages, or a position".to_owned())
}

/// Only a read accepts `latest`. A subscriber receives the latest value without asking.
fn since_or_latest(text: &str) -> Result<String, String> {
    if text == "latest" { Ok(text.to_owned()) } else { since(text) }
}

pub(super) async fn run(args: HistoryArgs, globals: &Globals) -> anyhow::Result<()> {
    let HistoryArgs { topic, since, limit, command } = args;
    if let Some(HistoryCommand::Delete { topic, id, user }) = command {
        let (topic, id) = (topic.unwrap_or_default(), id.unwrap_or_default());
        return delete(topic, id, user.unwrap_or_default(), globals).await;
    }
    let topic = topic.unwrap_or_default();
    hint_at_pattern(globals, &topic, "each topic has its own history");
    let pubsub = connect_pubsub(globals).await?;
    let since = since.unwrap_or_else(|| limit.to_string());
    let listing = read_pages(&pubsub, &topic, since, limit as usize).await?;
    if globals.wants_json() {
        return output::json(&object(&topic, &listing));
    }
    let lines: Vec<String> = listing.messages.iter().map(message_line).collect();
    if lines.is_empty() {
        print_notice(globals, &format!("{topic} has no messages to show"));
    } else {
        line(&lines.join("\n"))?;
    }
    if !listing.reason.is_empty() {
        let why = explain(&listing.reason);
        print_notice(globals, &format!("messages may be missing: {why} ({})", listing.reason));
    }
    if listing.more {
        let position = &listing.position;
        print_notice(
            globals,
            &format!("there are more messages; use --limit N, or --since {position}"),
        );
    }
    Ok(())
}

async fn connect_pubsub(globals: &Globals) -> anyhow::Result<PubSub> {
    let mut pubsub = PubSub::new(connect(globals).await?, globals, |transport| {
        PubSubClient::new(transport).max_decoding_message_size(ANSWER_LEN_MAX)
    })?;
    pubsub.timeout += READ_TIME_MAX;
    Ok(pubsub)
}

/// Requests pages until there are `limit` messages or no more.
async fn read_pages(
    pubsub: &PubSub,
    topic: &str,
    since: String,
    limit: usize,
) -> anyhow::Result<Listing> {
    let mut listing = Listing { position: since, ..Listing::default() };
    loop {
        let left = limit - listing.messages.len();
        let request = v1::HistoryRequest {
            topic: topic.to_owned(),
            since: listing.position,
            limit: PAGE.min(left) as u32,
        };
        let page = pubsub.call("read history", pubsub.client().history(request)).await?;
        let messages = page.batches.into_iter().flat_map(|batch| batch.messages);
        listing.messages.extend(messages.take(left));
        (listing.position, listing.more) = (page.position, page.more);
        if listing.reason.is_empty() {
            listing.reason = page.reason;
        }
        if !listing.more || listing.messages.len() >= limit {
            return Ok(listing);
        }
    }
}

async fn delete(topic: String, id: String, user: String, globals: &Globals) -> anyhow::Result<()> {
    hint_at_pattern(globals, &topic, "each topic has its own history");
    let pubsub = connect_pubsub(globals).await?;
    let request = v1::DeleteHistoryRequest { topic, id, user };
    let v1::DeleteHistoryResponse { messages, missing, stopped } =
        pubsub.call("delete history", pubsub.client().delete_history(request)).await?;
    if globals.wants_json() {
        output::json(&json!({ "messages": messages, "missing": missing, "stopped": stopped }))?;
    } else {
        print_notice(globals, &format!("deleted {}", counted(messages, "message")));
        if !stopped.is_empty() {
            let text = "these stopped nodes delete their stored copies at their next start";
            print_notice(globals, &format!("{text}: {}", stopped.join(", ")));
        }
    }
    if missing.is_empty() {
        return Ok(());
    }
    let what = format!("these nodes may still have deleted messages: {}", missing.join(", "));
    let hint =
        "start a stopped node while another one runs, or else repeat the command; see: waxwing members, and waxwing status for a store that fails"
            .to_owned();
    Err(Hinted { what, hint }.into())
}

/// `2026-01-31T12:00:00.250Z  01J9...  event=said  hi`
fn message_line(message: &v1::Message) -> String {
    let time = time(message.time).unwrap_or_default();
    let mut text = format!("{time}  {}  ", escape_line(&message.id));
    let event = Some(("event", message.event.as_str())).filter(|(_, event)| !event.is_empty());
    for (name, value) in event.into_iter().chain(sorted_headers(message)) {
        // Writing to a String cannot fail.
        let _ = write!(text, "{}={}  ", escape_line(name), escape_line(value));
    }
    text + &escape_line(&String::from_utf8_lossy(&message.payload))
}

fn sorted_headers(message: &v1::Message) -> BTreeMap<&str, &str> {
    message.headers.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect()
}

fn object(topic: &str, listing: &Listing) -> Value {
    let Listing { messages, position, more, reason } = listing;
    let messages: Vec<Value> = messages.iter().map(message_object).collect();
    let mut object = json!({
        "topic": topic, "messages": messages, "position": position, "more": more,
        "recovered": reason.is_empty(),
    });
    if !reason.is_empty() {
        object["reason"] = reason.as_str().into();
    }
    object
}

fn message_object(message: &v1::Message) -> Value {
    let v1::Message { id, event, headers, payload, .. } = message;
    let mut object = json!({ "id": id, "time": time(message.time).unwrap_or_default() });
    if !event.is_empty() {
        object["event"] = event.as_str().into();
    }
    if !headers.is_empty() {
        object["headers"] = json!(sorted_headers(message));
    }
    match std::str::from_utf8(payload) {
        Ok(text) => object["payload"] = text.into(),
        Err(_) => object["payload_base64"] = STANDARD.encode(payload).into(),
    }
    object
}

/// Explains the reason that a node gives.
fn explain(reason: &str) -> String {
    let why = match reason {
        "evicted" => "they were too old or too many",
        "unknown_start" => {
            "a node that may have had them is down, or has restarted without its store"
        }
        "no_answer" => "a node does not answer",
        "rule_is_newer" => "they are older than the rule that keeps them",
        "invalid_position" => "the position is invalid",
        other => return escape(other),
    };
    why.to_owned()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use serde_json::json;
    use waxwing_proto::v1;

    use super::{Listing, message_line, object, since};

    #[test]
    fn since_must_be_readable() {
        let position = ["0".repeat(26), "Z".repeat(26)].join(".");
        for valid in ["5m", "1h 30m", "50", "2026-01-31T12:00:00Z", &position] {
            assert_eq!(since(valid).as_deref(), Ok(valid));
        }
        for invalid in ["", "yesterday", "-5", "0.0", &position[1..]] {
            assert!(since(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn messages_are_lines_or_objects() {
        let plain = v1::Message {
            id: "7".to_owned(),
            time: Some(prost_types::Timestamp { seconds: 1, nanos: 0 }),
            payload: "a\nb".into(),
            ..v1::Message::default()
        };
        let full = v1::Message {
            event: "said".to_owned(),
            headers: [("k".to_owned(), "v".to_owned())].into(),
            payload: Bytes::from_static(b"\xff"),
            ..plain.clone()
        };
        assert_eq!(message_line(&plain), "1970-01-01T00:00:01Z  7  a\\u{a}b");
        assert_eq!(message_line(&full), "1970-01-01T00:00:01Z  7  event=said  k=v  \u{fffd}");
        let listing = Listing {
            messages: vec![plain, full],
            position: "7".to_owned(),
            more: true,
            reason: "evicted".to_owned(),
        };
        let time = "1970-01-01T00:00:01Z";
        let expected = json!({
            "topic": "t", "position": "7", "more": true, "recovered": false, "reason": "evicted",
            "messages": [
                { "id": "7", "time": time, "payload": "a\nb" },
                { "id": "7", "time": time, "event": "said", "headers": { "k": "v" }, "payload_base64": "/w==" },
            ],
        });
        assert_eq!(object("t", &listing), expected);
    }
}
