//! Causes in the topic: whether it has subscribers, and whether clients publish to it.

use super::joins::{code_of, limit_step};
use super::{Cause, live};
use crate::FOLLOW;
use crate::database::{TopicDelay, show_command, without_hint};
use crate::why::facts::Facts;
use crate::why::question::Kind;
use crate::words::{ago, argument, counted, first_words, lasting, quoted};

/// A refused publish that is older explains nothing.
const REFUSED_S: f64 = 600.0;
/// After following a topic for less, the answer does not report that it has no messages.
const QUIET_S: u64 = 10;

/// A failing event keeps the later events of a topic with state waiting.
pub(super) fn blocked(facts: &Facts) -> Option<Cause> {
    let blocked = facts.delay.blocked.as_ref()?;
    let text = format!("{} {}.", facts.topic(), blocked.cause());
    let step = format!("Look at the event, and correct the handler: {}", blocked.show_command());
    Some(Cause::error("topic_blocked", text, step))
}

/// The events of a topic with state wait for a handler that is down.
pub(super) fn outage(facts: &Facts) -> Option<Cause> {
    let TopicDelay { namespace, topic, outage, .. } = &facts.delay;
    let error = without_hint(outage.as_deref()?);
    let text = format!("The events of {} wait, because {error}.", quoted(topic));
    let step = format!("Start the handler, and look again: {}", show_command(namespace, topic));
    Some(Cause::error("handler_down", text, step))
}

/// The topic has no subscribers.
pub(super) fn no_subscribers(facts: &Facts) -> Option<Cause> {
    if facts.has_client() || facts.subscriptions() > 0 || facts.silent().next().is_some() {
        return None;
    }
    if live::channel(facts).is_some() {
        return None;
    }
    let topic = facts.topic();
    if !facts.other_name.is_empty() {
        let name = &facts.other_name;
        let text =
            format!("No client is subscribed to {topic}, but {} is connected.", quoted(name));
        let step = format!("Ask about this client: waxwing why {}", argument(name, "CLIENT"));
        return Some(Cause::error("no_subscribers", text, step));
    }
    Some(match facts.similar.first() {
        Some(other) => {
            let text = format!(
                "No client is subscribed to {topic}, but clients are in {}.",
                quoted(other)
            );
            let step = "Compare the names in the page and in your application.";
            Cause::error("no_subscribers", text, step)
        }
        None => {
            let text = match facts.last_receiver() {
                Some(end) => {
                    let (who, since) = (end.who.name(), ago(end.ended_s));
                    format!(
                        "No client is subscribed to {topic}: {who} was, and disconnected {since}."
                    )
                }
                None => format!("No client is subscribed to {topic}."),
            };
            // The operator may have meant a client.
            let step =
                format!("Check that the pages join {topic}. If you mean a client, check its name.");
            Cause::error("no_subscribers", text, step)
        }
    })
}

/// A client tries to publish, and may not.
pub(super) fn refused_publishes(facts: &Facts) -> Option<Cause> {
    let mut refused: Vec<_> = facts.publishes.iter().filter(|row| !row.is_live).collect();
    refused.sort_by(|one, other| one.last_s.total_cmp(&other.last_s));
    let row = refused.first()?;
    if row.last_s > REFUSED_S || facts.last_message_s().is_some_and(|ago_s| ago_s < row.last_s) {
        return None;
    }
    let (topic, why) = (facts.topic(), first_words(&row.message, 14));
    let text = format!("{} can't publish to {topic}: {why}.", row.who.name());
    let code = if row.reason == "rule" { "right" } else { code_of(row) };
    let step = match code {
        "right" if row.code == "event_not_allowed" => match &facts.app_file {
            Some(file) => {
                format!("Add the event to `client_events` of the topic's rule in {file}.")
            }
            None => "Allow the event: waxwing namespace rule --client-events".to_owned(),
        },
        "right" => format!("Create a key that may publish to {topic}: waxwing key create"),
        "limit" => limit_step(facts, row),
        _ => "Look at the log of the program that publishes.".to_owned(),
    };
    Some(Cause::warning(code, text, step))
}

/// The client or the topic has no problem. What remains is whether messages arrive.
pub(super) fn outcome(facts: &Facts) -> Cause {
    let (client, topic) = (facts.client(), facts.topic());
    if !facts.has_topic() {
        let joined: u64 = facts.connected().map(|client| client.subscriptions).sum();
        let joined = counted(joined, "topic");
        let name = argument(&facts.about.client, "CLIENT");
        let step = format!("Name the topic, too: waxwing why {name} TOPIC");
        let connected = facts.connected().count();
        if facts.about.kind == Kind::Address && connected > 1 {
            let text = format!("{connected} clients match {client}.");
            return Cause::ok("all_well", text, "Ask about one of them, with its port.");
        }
        return Cause::ok("all_well", format!("{client} is connected, and is in {joined}."), step);
    }
    let receives = if facts.has_client() {
        format!("{client} receives {topic}")
    } else {
        let place = match &facts.about.topics[..] {
            [name] if name.namespace != "default" => {
                format!(" in the namespace {}", quoted(&name.namespace))
            }
            _ => String::new(),
        };
        format!("{topic} has {}{place}", counted(facts.subscriptions(), "subscriber"))
    };
    if let Some(ago_s) = facts.last_message_s() {
        // A client does not get its own events, unless it requests them.
        let of_client = "If only its own events are missing, let its page join with `self: true`.";
        let is_page = facts.receivers().any(|it| it.who.front == "web" && it.parts.is_empty());
        let step = if is_page { of_client } else { "" };
        // Nodes don't know whether the client has read it.
        let to = if facts.has_client() { " to it" } else { "" };
        let text = format!("{receives}, and the latest message was sent{to} {}.", ago(ago_s));
        return Cause::ok("all_well", text, step);
    }
    let namespace = facts.about.topics.first().map(|name| quoted(&name.namespace));
    let namespace = namespace.unwrap_or_default();
    let place = format!("{topic} in the namespace {namespace}");
    let check = match facts.other_topics().next() {
        Some(other) => {
            let other = quoted(&other.name.namespace);
            format!(
                "Check that your application publishes to {place}, not in {other}: namespaces don't share topics."
            )
        }
        None => {
            format!("Check that your application publishes to {place}, or send a test message.")
        }
    };
    let left_s = facts.own_topics().map(|topic| topic.followed_s).max().unwrap_or(0);
    let followed_s = FOLLOW.as_secs().saturating_sub(left_s);
    if left_s > 0 && followed_s >= QUIET_S {
        let quiet = lasting(followed_s as f64);
        let text = format!("{receives}, but no message has arrived for {quiet}.");
        return Cause::warning("no_messages", text, check);
    }
    if facts.own_topics().any(|topic| topic.has_history) {
        let text = format!("{receives}, but no node has kept a message.");
        return Cause::warning("no_messages", text, check);
    }
    if left_s > 0 {
        return Cause::ok(
            "no_messages",
            format!("{receives}, and no message has arrived yet."),
            check,
        );
    }
    let about = [&facts.about.client, &facts.about.topic].into_iter().filter(|it| !it.is_empty());
    let words: Vec<String> = about.map(|word| argument(word, "NAME")).collect();
    let text = format!("{receives}, but no node records whether messages arrive.");
    let step = format!("Record them for 5 minutes: waxwing why {} --follow", words.join(" "));
    Cause::ok("no_messages", text, step)
}
