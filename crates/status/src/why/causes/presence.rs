//! Causes in what the client itself does: whether it is connected, has joined the topic, and reads.

use waxwing_base::glob::matches;
use waxwing_broker::FOUND_MAX;

use super::{Cause, cluster, credentials, joins, live};
use crate::why::facts::{ClientRow, Facts};
use crate::why::similar::{differ_in_prefix, is_similar, is_typo};
use crate::words::{ago, argument, first_words, number, quoted};

type Rule = fn(&Facts) -> Option<Cause>;

/// What explains that a connected client is not in the topic.
const WHY_NOT_JOINED: [Rule; 7] = [
    live::part,
    joins::right,
    joins::topic_off,
    joins::handler_down,
    joins::handler_refused,
    joins::limit,
    other_topic,
];

/// What explains that a client is not connected.
const WHY_NOT_CONNECTED: [Rule; 8] = [
    live::part,
    credentials::clock,
    credentials::expired,
    credentials::credential,
    credentials::namespace,
    joins::limit,
    slow,
    cluster::draining,
];

/// The client is in a topic with another name.
pub(super) fn other_topic(facts: &Facts) -> Option<Cause> {
    if let Some((client, name)) = pattern_as_topic(facts) {
        let (who, joined) = (facts.client(), quoted(name));
        let text = format!("{who} is connected, but joined {joined} as a topic, not as a pattern.");
        let step = match &client.who.front[..] {
            "redis" => format!("Use PSUBSCRIBE for {joined}."),
            "web" => format!(
                "Pages have no patterns. Join each topic by its name, such as {}.",
                facts.topic()
            ),
            _ => {
                let pattern = argument(name, "PATTERN");
                format!("Subscribe to it as a pattern: waxwing subscribe --pattern {pattern}")
            }
        };
        return Some(Cause::error("other_topic", text, step));
    }
    let name = similar_topic(facts)?;
    let (client, joined, topic) = (facts.client(), quoted(name), facts.topic());
    let step = if differ_in_prefix(name, &facts.about.topic) {
        format!("Use {joined} in your application: only supabase-js writes `realtime:` before it.")
    } else if name.trim() != name {
        format!("Remove the space at the beginning or end of {joined}.")
    } else {
        format!("Compare the names in the {} and in your application.", facts.program())
    };
    let text = format!("{client} is connected, but joined {joined}, not {topic}.");
    Some(Cause::error("other_topic", text, step))
}

/// A joined topic whose name would match the topic of the question if it were a pattern.
fn pattern_as_topic(facts: &Facts) -> Option<(&ClientRow, &str)> {
    if !facts.has_topic() || facts.is_receiving() {
        return None;
    }
    let wanted = facts.about.topic.as_bytes();
    let is_pattern = |name: &&String| name.contains('*') && matches(name.as_bytes(), wanted);
    facts.connected().find_map(|client| {
        let name = client.topics.iter().find(is_pattern)?;
        Some((client, name.as_str()))
    })
}

/// A topic that the client has joined, and whose name is similar to that in the question.
pub(super) fn similar_topic(facts: &Facts) -> Option<&str> {
    if !facts.has_topic() || facts.is_receiving() {
        return None;
    }
    let wanted = &facts.about.topic;
    let joined = || facts.connected().flat_map(|client| &client.topics).map(String::as_str);
    joined()
        .find(|name| is_typo(name, wanted))
        .or_else(|| joined().find(|it| is_similar(it, wanted)))
}

/// The client is connected, but has not joined the topic, and no other rule explains this.
pub(super) fn not_joined(facts: &Facts) -> Option<Cause> {
    let (client, connected) = (facts.client(), facts.connected().count());
    if connected == 0 {
        return None;
    }
    if !facts.has_topic() {
        let is_idle = facts.connected().all(|client| client.subscriptions == 0)
            && live::part(facts).is_none();
        let text = format!("{client} is connected, but has joined no topic.");
        let step = format!("Check that its {} joins topics.", facts.program());
        return is_idle.then(|| Cause::warning("not_joined", text, step));
    }
    let (receiving, topic) = (facts.receivers().count(), facts.topic());
    if receiving > 0 {
        let text = format!("{topic} reaches {receiving} of {connected} connections of {client}.");
        return (receiving < connected).then(|| Cause::info("not_joined", text));
    }
    if WHY_NOT_JOINED.iter().any(|rule| rule(facts).is_some()) {
        return None;
    }
    if facts.connected().all(|client| !client.parts.is_empty()) {
        let text = format!("{client} is connected, but no part of its page follows {topic}.");
        let step = format!("Add {topic} to the `topics` of the part.");
        return Some(Cause::error("not_joined", text, step));
    }
    let text = match facts.refusal("join", &["invalid", "draining"]) {
        Some(row) => {
            let why = first_words(&row.message, 14);
            format!("{client} is connected, but {topic} was refused: {why}.")
        }
        None => match facts.connected().find_map(|client| client.patterns.first()) {
            Some(pattern) => {
                let pattern = quoted(pattern);
                format!("{client} is connected, but its pattern {pattern} does not match {topic}.")
            }
            None => format!("{client} is connected, but has not joined {topic}."),
        },
    };
    let step = format!("Check that its {} joins {topic}.", facts.program());
    Some(Cause::error("not_joined", text, step))
}

/// The client does not take its messages fast enough.
pub(super) fn slow(facts: &Facts) -> Option<Cause> {
    const STEP: &str = "Look at its network, and at what it does for each message.";
    let is_slow = |it: &&ClientRow| it.dropped > 0 || it.waiting_bytes > it.waiting_max / 2;
    let of_topic = facts.nodes.iter().flat_map(|node| &node.clients.slow);
    let slow = facts.receivers().chain(of_topic).filter(is_slow);
    let slow = slow.max_by_key(|it| (it.dropped, it.waiting_bytes));
    if let Some(slow) = slow {
        let effect = match slow.dropped {
            0 => "more than half of its queue is full".to_owned(),
            1 => "1 message was dropped".to_owned(),
            dropped => format!("{} messages were dropped", number(dropped)),
        };
        let text = format!("{} reads too slowly: {effect}.", facts.name(&slow.who));
        return Some(Cause::warning("slow", text, STEP));
    }
    let is_slow = |code: &str| matches!(code, "stalled" | "output_limit" | "gap");
    let end = facts.last_end().filter(|end| is_slow(&end.code))?;
    let client = facts.client();
    let text =
        format!("{client} was disconnected {}, because it read too slowly.", ago(end.ended_s));
    if facts.is_connected() {
        return Some(Cause::info("slow", text));
    }
    Some(Cause::warning("slow", text, STEP))
}

/// The client was connected, and has not come back.
pub(super) fn disconnected(facts: &Facts) -> Option<Cause> {
    let is_explained = || WHY_NOT_CONNECTED.iter().any(|rule| rule(facts).is_some());
    if facts.is_connected() || !facts.is_known() || is_explained() {
        return None;
    }
    let client = facts.client();
    if let Some(ClientRow { who, .. }) = &facts.moved {
        let new = if who.address.is_empty() { &who.session } else { &who.address };
        let text = format!("{client} has come back: it is connected to {} as {new}.", who.node);
        let step = format!("Ask about this connection: waxwing why {}", argument(new, "CLIENT"));
        return Some(Cause::ok("disconnected", text, step));
    }
    let is_page = facts.program() == "page";
    let mut step = if is_page {
        "Check whether its page is still open."
    } else {
        "Check whether its program still runs."
    };
    let text = match facts.last_end().map(|end| (&end.code[..], end, ago(end.ended_s))) {
        None => format!("{client} is not connected."),
        Some(("bye" | "session_ended", _, since)) => {
            format!("{client} left {since}, and has not come back.")
        }
        Some(("lost", _, since)) => {
            step = if is_page {
                "Check its network, and whether its page is still open."
            } else {
                "Check its network, and whether its program still runs."
            };
            format!("{client} lost its connection {since}, and has not come back.")
        }
        Some(("killed", _, since)) => {
            format!("{client} was disconnected by an operator {since}.")
        }
        Some(("revoked", end, since)) => {
            step = match end.who.credential() {
                "key" => "See which keys are valid: waxwing key list",
                _ => "A removed user needs a new token. Check that your backend signs one.",
            };
            format!("The {} of {client} was revoked {since}.", end.who.credential())
        }
        Some((_, end, since)) => {
            format!("{client} was disconnected {since}: {}.", first_words(&end.message, 14))
        }
    };
    Some(Cause::error("disconnected", text, step))
}

/// The user has no connection of its own. Another client, such as a gateway, tracks its presence.
pub(super) fn tracked_by_other(facts: &Facts) -> Option<Cause> {
    if facts.present_in.is_empty() {
        return None;
    }
    let present = format!("{} is present in {}", facts.client(), quoted(&facts.present_in));
    let Some(ClientRow { who, .. }) = facts.nodes.iter().find_map(|it| it.clients.clients.first())
    else {
        if facts.silent().next().is_some() {
            return None;
        }
        let text = format!("{present}, but the client that has tracked this presence has left.");
        return Some(Cause::warning("presence", text, "Wait for the presence to end."));
    };
    let text = format!("{present} through {} on node {}.", who.name(), who.node);
    let topic = argument(&facts.present_in, "TOPIC");
    let step = format!("Ask about this session: waxwing why {} {topic}", who.session);
    Some(Cause::ok("presence", text, step))
}

/// Reports that the other causes have seen only some connections of the client.
pub(super) fn partial(facts: &Facts) -> Option<Cause> {
    let found = || facts.nodes.iter().map(|node| &node.clients);
    let seen: u64 = found().map(|it| it.clients.len() as u64).sum();
    let total: u64 = found().map(|it| it.total).sum();
    let text = format!("This answer covers the latest {seen} of {} sessions.", number(total));
    found().any(|it| it.total > FOUND_MAX as u64).then(|| Cause::info("partial", text))
}

/// No node knows the client: it has never connected, or the nodes have dropped its entries.
pub(super) fn not_connected(facts: &Facts) -> Option<Cause> {
    if !facts.has_client() || facts.is_known() || facts.silent().next().is_some() {
        return None;
    }
    if !facts.other_name.is_empty() {
        let (client, other) = (facts.client(), &facts.other_name);
        let text = format!("No node knows {client}, but {} is connected.", quoted(other));
        let step = format!("Ask about this name: waxwing why {}", argument(other, "CLIENT"));
        return Some(Cause::error("not_connected", text, step));
    }
    let text = format!("No node knows {}.", facts.client());
    let step = "Compare the name with the user that its token names.";
    Some(Cause::error("not_connected", text, step))
}
