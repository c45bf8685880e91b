//! Causes in the client's key or token, and in the clocks that decide about it.

use super::Cause;
use crate::why::facts::{Facts, RefusedRow, TopicFacts, TopicName};
use crate::words::{ago, argument, lasting, quoted};

/// Clocks that differ less are normal.
const CLOCKS_APART_S: i64 = 5;
/// Tenants that a sentence names.
const TENANTS_MAX: usize = 3;

/// A clock is wrong, so a valid token seems to have expired, or to be not valid yet.
pub(super) fn clock(facts: &Facts) -> Option<Cause> {
    let holds =
        |row: &&RefusedRow| row.request == "connect" && !row.is_unverified && !facts.is_over(row);
    let mut refusals = facts.refusals().into_iter().filter(holds);
    refusals.find_map(|row| clock_of_node(facts, row).or_else(|| clock_of_issuer(facts, row)))
}

/// How long it took until the token became valid, when it was refused.
fn too_new_s(row: &RefusedRow) -> Option<i64> {
    let issued_in_s = row.issued_s.map(i64::saturating_neg).filter(|it| *it >= CLOCKS_APART_S);
    row.valid_in_s.filter(|it| *it > 0).or(issued_in_s)
}

/// The node that has refused the token has another time than a node that would accept it.
fn clock_of_node(facts: &Facts, row: &RefusedRow) -> Option<Cause> {
    let too_old_s = row.expired_s.filter(|_| row.reason == "expired");
    let refusing = facts.node(&row.who.node)?;
    let answering = facts.nodes.iter().filter(|node| node.silence.is_empty());
    let ahead_ms = |name: &str| facts.node(name).map_or(0, |node| node.clock_ahead_ms);
    let apart_s = |name: &str| {
        let ahead_s = ahead_ms(&refusing.name).saturating_sub(ahead_ms(name)) / 1_000;
        if too_old_s.is_some() { ahead_s } else { -ahead_s }
    };
    let other = answering.max_by_key(|node| apart_s(&node.name))?;
    let apart_s = apart_s(&other.name);
    // Both clocks are read with some delay.
    if apart_s < CLOCKS_APART_S || apart_s + 1 < too_old_s.or_else(|| too_new_s(row))? {
        return None;
    }
    let (node, other, client) = (&refusing.name, &other.name, facts.client());
    let apart = lasting(apart_s as f64);
    let why = format!("because the clocks of {node} and {other} are {apart} apart");
    let text = format!("{node} refuses the token of {client}, {why}.");
    Some(Cause::error("clock", text, "Set the clocks of both hosts with NTP: timedatectl"))
}

fn clock_of_issuer(facts: &Facts, row: &RefusedRow) -> Option<Cause> {
    let client = facts.client();
    let text = if let Some(ahead_s) = too_new_s(row) {
        let ahead = lasting(ahead_s as f64);
        format!(
            "The clock of the token's issuer is {ahead} ahead: tokens of {client} are not valid yet."
        )
    } else if row.reason == "expired" && row.has_new_tokens {
        // A new token has just been issued.
        let behind = lasting(row.issued_s.or(row.expired_s)? as f64);
        let effect = format!("each new token of {client} has already expired");
        format!("The clock of the token's issuer is {behind} behind: {effect}.")
    } else {
        return None;
    };
    let step =
        "Set the clocks of the nodes, and of your backend or login service, with NTP: timedatectl";
    Some(Cause::error("clock", text, step))
}

/// The key or token has expired, and the client has no newer one.
pub(super) fn expired(facts: &Facts) -> Option<Cause> {
    let client = facts.client();
    let step = |credential: &str| match credential {
        "key" => "Create a new key: waxwing key create",
        _ => "Check that the page fetches new tokens.",
    };
    if let Some(row) = facts.refusal("connect", &["expired"]) {
        if clock(facts).is_some() {
            return None;
        }
        let what = row.who.credential();
        let expired = match row.expired_s {
            Some(expired_s) => format!("expired {}", ago(expired_s as f64 + row.last_s)),
            None => "has expired".to_owned(),
        };
        let text = if facts.is_connected() {
            format!("{client} is connected, but has also sent a {what} that {expired}.")
        } else {
            format!("{client} can't connect: its {what} {expired}.")
        };
        return Some(Cause::error("expired", text, step(what)));
    }
    let end = facts.last_end().filter(|end| end.code == "expired" && !facts.is_connected())?;
    let (what, since) = (end.who.credential(), ago(end.ended_s));
    let text = format!("{client} was disconnected {since}, because its {what} expired.");
    Some(Cause::error("expired", text, step(what)))
}

/// The nodes don't accept the key or token.
pub(super) fn credential(facts: &Facts) -> Option<Cause> {
    let row = facts.refusal("connect", &["credential"])?;
    if clock(facts).is_some() {
        return None;
    }
    let client = facts.client();
    // Advice follows a semicolon. The cause stays complete, because it can quote a long claim.
    let why = row.message.rsplit_once("; ").map_or(&*row.message, |(cause, _)| cause);
    let why = why.replace("this node", &row.who.node);
    let text = if row.is_unverified {
        format!("A client that claims to be {client} was refused: {why}.")
    } else {
        format!("{}: {why}.", facts.describe_refusal())
    };
    let step = match row.who.credential() {
        "key" => "See which keys are valid: waxwing key list",
        _ if facts.app_file.is_some() => {
            "Check the WAXWING_APP of your backend, and the token: waxwing token inspect FILE"
        }
        _ => "Check the token: waxwing token inspect FILE --file access.toml",
    };
    Some(Cause::error("credential", text, step))
}

/// Several tenants use the name, so the question has no single answer.
pub(super) fn tenants(facts: &Facts) -> Option<Cause> {
    let first = facts.tenants.first()?;
    let name = if facts.has_client() { facts.client() } else { facts.topic() };
    let some: Vec<_> = facts.tenants.iter().take(TENANTS_MAX).map(|it| quoted(it)).collect();
    let more = if facts.tenants.len() > TENANTS_MAX { " and more" } else { "" };
    let text = format!("{name} is in several namespaces: {}{more}.", some.join(", "));
    let about = [&facts.about.client, &facts.about.topic].into_iter().filter(|it| !it.is_empty());
    let words: Vec<String> = about.map(|word| argument(word, "NAME")).collect();
    let step = format!("Ask about one of them: waxwing -n {first} why {}", words.join(" "));
    Some(Cause::ok("namespace", text, step))
}

/// The client is in another namespace than its messages.
pub(super) fn namespace(facts: &Facts) -> Option<Cause> {
    let refused = facts.refusal("connect", &["namespace"]);
    if let Some(row) = refused.or_else(|| facts.refusal("join", &["namespace"])) {
        let (client, what) = (facts.name(&row.who), row.who.credential());
        let (text, step) = if row.code == "other_user" {
            let text = format!("{client} was refused: its new token belongs to another user.");
            (text, "Let the page open a connection for each user.".to_owned())
        } else {
            let own = quoted(&row.who.namespace);
            let why = format!("its {what} is for {own}, but it requests another namespace");
            let text = format!("{client} was refused: {why}.");
            let step = match &facts.app_file {
                Some(file) if what == "key" => {
                    format!("Add the namespace to `namespaces` of the app in {file}.")
                }
                _ => format!("Leave the namespace out: the {what} decides it."),
            };
            (text, step)
        };
        return Some(Cause::error("namespace", text, step));
    }
    if !facts.has_client() {
        return namespaces_of_topic(facts);
    }
    let receiver = facts.receivers().next().filter(|_| facts.has_topic())?;
    let is_alone = facts.subscriptions() <= facts.receivers().count() as u64;
    if !is_alone || facts.last_message_s().is_some() {
        return None;
    }
    let has_messages =
        |name: &TopicName| facts.kept.get(name).is_some_and(|messages| !messages.is_empty());
    let mut others = facts.other_topics().map(|topic| {
        let has_messages = !topic.messages.is_empty() || has_messages(&topic.name);
        (topic, if has_messages { "messages" } else { "subscribers" })
    });
    let (other, what) =
        others.find(|(topic, what)| *what == "messages" || topic.subscriptions > 0)?;
    let (own, other) = (quoted(&receiver.who.namespace), quoted(&other.name.namespace));
    let (client, topic) = (facts.client(), facts.topic());
    let text =
        format!("{client} is in the namespace {own}, but the {what} of {topic} are in {other}.");
    let step = format!("Sign its token for {other}, or publish in {own}.");
    Some(Cause::warning("namespace", text, step))
}

/// The topic has subscribers in one namespace, and messages in another one.
fn namespaces_of_topic(facts: &Facts) -> Option<Cause> {
    let has_messages = |topic: &&TopicFacts| {
        let kept = facts.kept.get(&topic.name);
        !topic.messages.is_empty() || kept.is_some_and(|messages| !messages.is_empty())
    };
    if facts.last_message_s().is_some() {
        return None;
    }
    let subscribed = facts.own_topics().find(|topic| topic.subscriptions > 0)?;
    let published = facts.other_topics().find(has_messages)?;
    let (own, other) = (quoted(&subscribed.name.namespace), quoted(&published.name.namespace));
    let topic = facts.topic();
    let text = format!(
        "The subscribers of {topic} are in the namespace {own}, but its messages are in {other}."
    );
    let step = format!("Namespaces don't share topics: publish in {own}.");
    Some(Cause::warning("namespace", text, step))
}
