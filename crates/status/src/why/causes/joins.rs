//! Causes in refused joins: rights, rules, handlers and limits.

use waxwing_base::glob::matches;

use super::{Cause, INFO, live, presence};
use crate::why::facts::{Facts, RefusedRow, TopicFacts};
use crate::why::similar::is_similar;
use crate::words::{ago, argument, first_words, quoted, times};

const JOIN: &str = "join";
/// A handler works again if no join has failed because of it for this time.
const HANDLER_RETURNS_S: f64 = 60.0;
/// The maximum number of refusals in an answer that are over.
const EARLIER_MAX: usize = 3;

/// The key or token does not allow the topic.
pub(super) fn right(facts: &Facts) -> Option<Cause> {
    let refused = facts.refusal(JOIN, &["right"]).filter(|row| row.code == "removed");
    let refused = refused.map(|row| (facts.name(&row.who), quoted(&row.topic)));
    let is_removed = facts.access().is_some_and(|access| access.code == "removed");
    if let Some((client, topic)) =
        refused.or_else(|| is_removed.then(|| (facts.client(), facts.topic())))
    {
        let text = format!("{client} was removed from {topic}, so earlier tokens can't join it.");
        return Some(Cause::error("right", text, "Issue a new token if the user may return."));
    }
    let (text, what, topic) = if let Some(row) = facts.refusal(JOIN, &["right"]) {
        let (what, topic) = (row.who.credential(), quoted(&row.topic));
        let why = allowed(what, &row.allowed, &row.topic);
        let text = if facts.is_connected() {
            let often = times(row.count);
            format!("{} is connected, but {topic} was refused {often}: {why}.", facts.client())
        } else {
            format!("{} can't join {topic}: {why}.", facts.name(&row.who))
        };
        (text, what, topic)
    } else {
        let access = facts.access().filter(|access| access.code == "forbidden")?;
        if presence::similar_topic(facts).is_some() || live::part(facts).is_some() {
            return None;
        }
        let (client, topic) = (facts.client(), facts.topic());
        let what = facts.connected().next().map_or("token", |client| client.who.credential());
        let why = allowed(what, &access.allowed, &facts.about.topic);
        let text = format!("{client} is connected, but may not join {topic}: {why}.");
        (text, what, topic)
    };
    let step = match what {
        "key" => format!("Create a key that may subscribe to {topic}: waxwing key create"),
        _ => format!("Allow {topic} in the token that your backend or login service signs."),
    };
    Some(Cause::error("right", text, step))
}

/// What the credential allows instead of the topic.
fn allowed(what: &str, patterns: &[String], topic: &str) -> String {
    if patterns.iter().any(|pattern| matches(pattern.as_bytes(), topic.as_bytes())) {
        return format!("its {what} denies it");
    }
    let closest = patterns.iter().find(|pattern| is_similar(pattern, topic));
    let Some(closest) = closest.or_else(|| patterns.first()) else {
        return format!("its {what} allows no topic");
    };
    let others = if patterns.len() > 1 { " and others" } else { "" };
    format!("its {what} allows {}{others}", quoted(closest))
}

/// A rule of the namespace closes the topic to the client.
pub(super) fn topic_off(facts: &Facts) -> Option<Cause> {
    let refused = facts.refusal(JOIN, &["rule"]);
    let codes = ["topic_off", "handler_only", "no_handler"];
    let access = facts.access().filter(|access| codes.contains(&&access.code[..]));
    let is_off = || !facts.is_receiving() && facts.own_topics().any(|topic| topic.join == "off");
    let code = refused.map(|row| &row.code[..]).or_else(|| access.map(|access| &access.code[..]));
    let code = code.or_else(|| is_off().then_some("topic_off"))?;
    let topic = refused.map_or_else(|| facts.topic(), |row| quoted(&row.topic));
    let (text, step) = match code {
        "handler_only" => (
            format!(
                "A handler decides who joins {topic}, and only Phoenix and Supabase clients can ask it."
            ),
            "Connect with waxwing-client/browser or phoenix.js, or with an access key that has the right serve.".to_owned(),
        ),
        "no_handler" => (
            format!("A handler must decide who joins {topic}, but no rule names a handler."),
            match &facts.app_file {
                Some(file) => format!("Set `handler` of the app in {file}."),
                None => "Name it: waxwing namespace rule NAMESPACE PATTERN --handler URL --handler-secret-file FILE".to_owned(),
            },
        ),
        _ => {
            let of_refused = refused.map(|row| &row.who.namespace[..]);
            let of_topic = || facts.about.topics.first().map(|topic| &topic.namespace[..]);
            let namespace = argument(of_refused.or_else(of_topic).unwrap_or_default(), "NAMESPACE");
            let text = format!("A rule closes {topic}: no client may join it.");
            let step = match &facts.app_file {
                Some(file) => format!("Change `join` of the topic's rule in {file}."),
                None => format!("See the rules: waxwing namespace show {namespace}"),
            };
            (text, step)
        }
    };
    Some(Cause::error("topic_off", text, step))
}

/// The topic's handler gives no valid answer. One failed call says nothing about the next one, so
/// only a handler that is down keeps all clients out.
pub(super) fn handler_down(facts: &Facts) -> Option<Cause> {
    const STEP: &str = "Look at the log of your application.";
    let failing = facts.own_topics().filter(|topic| !topic.handler_failure.is_empty());
    let failing = failing.max_by_key(|topic| topic.is_handler_down);
    let refused = facts.refusal(JOIN, &["handler_down"]);
    let refused = refused.filter(|row| failing.is_some() || row.last_s < HANDLER_RETURNS_S);
    let topic = refused.map_or_else(|| facts.topic(), |row| quoted(&row.topic));
    let named = failing.or_else(|| facts.own_topics().find(|topic| !topic.handler.is_empty()));
    let handler = named.map_or_else(|| format!("of {topic}"), |named| named.handler.clone());
    let why = failing.map(|of| format!(": {}", first_words(&of.handler_failure, 10)));
    let why = why.unwrap_or_default();
    // Some handlers only answer events.
    let keeps_out = |of: &TopicFacts| {
        of.is_handler_down
            && (refused.is_some() || of.join == "handler" && facts.subscriptions() == 0)
    };
    if failing.is_some_and(keeps_out) {
        let effect = format!("so no client can join {topic}");
        let text = format!("The handler {handler} gives no valid answer, {effect}.");
        return Some(Cause::error("handler_down", text, STEP));
    }
    if let Some(row) = refused {
        let (often, client) = (times(row.count), facts.name(&row.who));
        let effect = format!("so {client} could not join {topic}");
        let text = format!("The handler {handler} failed {often}, {effect}{why}.");
        return Some(Cause::error("handler_down", text, STEP));
    }
    let node = &failing?.node;
    let text = format!("The last call from {node} to the handler {handler} has failed{why}.");
    Some(Cause::new("handler_down", INFO, text, STEP))
}

/// The handler has answered that the client may not join.
pub(super) fn handler_refused(facts: &Facts) -> Option<Cause> {
    let row = facts.refusal(JOIN, &["handler"])?;
    let (client, topic) = (facts.name(&row.who), quoted(&row.topic));
    let why = match first_words(&row.message, 12) {
        why if why.is_empty() => why,
        why => format!(": {why}"),
    };
    let text = format!("The handler does not let {client} join {topic}{why}.");
    let step = format!("Look at how your application decides about {client}.");
    Some(Cause::error("handler_refused", text, step))
}

/// A limit or a quota is reached.
pub(super) fn limit(facts: &Facts) -> Option<Cause> {
    let row = facts.refusal(JOIN, &["limit"]).or_else(|| facts.refusal("connect", &["limit"]))?;
    let why = first_words(&row.message.replace("this node", &row.who.node), 14);
    let text = if row.request == JOIN {
        format!("{} can't join {}: {why}.", facts.name(&row.who), quoted(&row.topic))
    } else {
        format!("{}: {why}.", facts.describe_refusal())
    };
    Some(Cause::error("limit", text, limit_step(facts, row)))
}

/// How to raise the limit that has caused a refusal.
pub(super) fn limit_step(facts: &Facts, row: &RefusedRow) -> String {
    if let Some(quota) = row.code.strip_prefix("namespace_") {
        if let Some(file) = &facts.app_file {
            return format!("Raise `{quota}` of the app in {file}.");
        }
        let namespace = argument(&row.who.namespace, "NAMESPACE");
        let option = quota.replace('_', "-");
        let value = if quota.starts_with("publish_") { "RATE" } else { "N" };
        return format!("Raise the quota: waxwing namespace update {namespace} --{option} {value}");
    }
    let name = row.code.strip_prefix("too_many_").or_else(|| row.code.strip_suffix("_too_large"));
    match name.or_else(|| row.code.strip_suffix("_too_long")) {
        Some("joins") => "Join fewer topics at once, or raise limits.web_joins.".to_owned(),
        // The codes of these limits leave out the prefix.
        Some(name @ ("channels" | "connections" | "events" | "requests")) => {
            format!("Raise limits.web_{name} on every node.")
        }
        Some(name) => format!("Raise limits.{name} on every node."),
        None => "See the limits: waxwing status".to_owned(),
    }
}

/// The code of the cause that a refusal belongs to.
pub(super) fn code_of(row: &RefusedRow) -> &'static str {
    match &row.reason[..] {
        "expired" => "expired",
        "credential" => "credential",
        "namespace" => "namespace",
        "rule" if row.request == JOIN => "topic_off",
        "right" | "rule" => "right",
        "handler" => "handler_refused",
        "handler_down" => "handler_down",
        "limit" => "limit",
        "draining" => "draining",
        _ => "not_joined",
    }
}

/// Refusals that something newer contradicts. They explain why messages were missing.
pub(super) fn earlier(facts: &Facts) -> Vec<Cause> {
    let over = facts.refusals().into_iter().filter(|row| facts.is_over(row));
    let cause = |row: &RefusedRow| {
        let (who, since) = (facts.name(&row.who), ago(row.last_s));
        let when = match row.count {
            1 => since,
            count => format!("{}, the last time {since}", times(count)),
        };
        let text = if row.is_unverified {
            format!("A client that claims to be {who} was refused {when}.")
        } else if row.request == JOIN {
            format!("{who} was refused in {} {when}.", quoted(&row.topic))
        } else if facts.is_connected() {
            format!("{who} was refused {when}, and has connected since.")
        } else {
            format!("{who} was refused {when}.")
        };
        Cause::info(code_of(row), text)
    };
    over.take(EARLIER_MAX).map(cause).collect()
}
