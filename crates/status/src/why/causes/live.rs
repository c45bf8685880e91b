//! Causes in the parts of live pages: failed renders, refused joins and failed events.

use super::joins::limit_step;
use super::{Cause, INFO};
use crate::HandlerStatus;
use crate::why::facts::{Facts, RefusedRow, WhoRow};
use crate::words::{ago, argument, first_words, quoted};

/// A page repeats a refused join within this time. So an older refusal explains nothing.
const RECENT_S: f64 = 60.0;
/// The node records a refusal within this time after the failed call.
const SAME_FAILURE_S: f64 = 1.0;
const SEE_LOG: &str = "Look at the log of your application.";

/// A part of the client shows old HTML, or could not join.
pub(super) fn part(facts: &Facts) -> Option<Cause> {
    failed_render(facts).or_else(|| refused_join(facts))
}

fn failed_render(facts: &Facts) -> Option<Cause> {
    let (who, part) = facts.connected().find_map(|client| {
        let mut failing = client.parts.iter().filter(|part| !part.failure.is_empty());
        let part = failing.find(|part| !facts.has_topic() || part.has(&facts.about.topic))?;
        Some((&client.who, part))
    })?;
    let (why, step) = match &part.failure[..] {
        "busy" => ("too many calls wait".to_owned(), "Make your application faster.".to_owned()),
        _ => backend_failure(facts, who),
    };
    let text = format!("The part {} of {} can't render: {why}.", quoted(&part.name), who.name());
    Some(Cause::error("live_part", text, step))
}

fn refused_join(facts: &Facts) -> Option<Cause> {
    let is_joined = |row: &RefusedRow| {
        facts.connected().any(|client| client.parts.iter().any(|part| part.channel == row.topic))
    };
    // The nodes don't know the topics of a refused part.
    let may_explain = |row: &RefusedRow| {
        !facts.has_topic() || row.topic == facts.about.topic || !facts.is_receiving()
    };
    let row = latest(facts, |row| row.request == "join" && !is_joined(row) && may_explain(row))?;
    let (why, step) = explain(facts, row);
    let text = format!("The part {} of {} was refused: {why}.", quoted(&row.topic), row.who.name());
    Some(Cause::error("live_part", text, step))
}

/// An event of a part has changed nothing, or the node has dropped a piece.
pub(super) fn event(facts: &Facts) -> Option<Cause> {
    let row = latest(facts, |row| row.request == "publish")?;
    let (why, step) = explain(facts, row);
    let (who, part, since) = (row.who.name(), quoted(&row.topic), ago(row.last_s));
    let text = match &row.code[..] {
        "invalid_piece" => format!("A piece for {who} in {part} was dropped {since}: {why}."),
        _ => format!("An event of {who} in {part} failed {since}: {why}."),
    };
    let is_asked = !facts.has_topic() || row.topic == facts.about.topic;
    Some(Cause::new("live_event", if is_asked { "warning" } else { INFO }, text, step))
}

/// The question names only a topic, and live pages fail on a node that has subscribers for it.
pub(super) fn backend(facts: &Facts) -> Option<Cause> {
    let mut used = facts.own_topics().filter(|it| it.subscriptions > 0 && !facts.has_client());
    let (node, handler) = used.find_map(|topic| {
        let handler = failed_handler(facts, &topic.node, &topic.name.namespace)?;
        (!handler.failure.is_empty()).then_some((&topic.node, handler))
    })?;
    let (why, step) = words(handler);
    let text = format!("The last call for live pages on {node} has failed: {why}.");
    Some(Cause::new("live_part", INFO, text, step))
}

/// The answer to a question about the channel of a part. Such a channel has no messages.
pub(super) fn channel(facts: &Facts) -> Option<Cause> {
    facts.own_topics().find(|topic| topic.join == "live")?;
    let (topic, client) = (facts.topic(), argument(&facts.about.client, "USER"));
    let text = if facts.has_client() {
        format!("{} has joined the part {topic}.", facts.client())
    } else {
        format!("{topic} is the channel of a part, so it has no subscribers and no messages.")
    };
    let step = format!("Ask about a topic that the part follows: waxwing why {client} TOPIC");
    Some(Cause::ok("all_well", text, step))
}

/// The latest recent refusal of a part that is `wanted`.
fn latest(facts: &Facts, wanted: impl Fn(&RefusedRow) -> bool) -> Option<&RefusedRow> {
    let refused = facts.nodes.iter().flat_map(|node| &node.clients.refused);
    let recent = refused.filter(|row| row.is_live && row.last_s < RECENT_S && wanted(row));
    recent.min_by(|one, other| one.last_s.total_cmp(&other.last_s))
}

/// The cause of a refusal, and the next step.
fn explain(facts: &Facts, row: &RefusedRow) -> (String, String) {
    let step = match (&row.code[..], &row.reason[..]) {
        ("handler_down" | "handler_no_answer", _) => {
            let handler = failed_handler(facts, &row.who.node, &row.who.namespace);
            // A later failure can have another cause.
            match handler.filter(|it| it.last_failure_s + SAME_FAILURE_S >= row.last_s) {
                Some(handler) => return words(handler),
                None => "Look at the log of your application, and at: waxwing handler",
            }
        }
        ("live_off", _) => &match &facts.app_file {
            Some(file) => format!("Add a rule with pattern = \"lv:*\" and join = \"live\" to {file}."),
            None => "Add the rule: waxwing namespace rule NAMESPACE 'lv:*' --join live --handler URL --handler-secret-file FILE".to_owned(),
        },
        ("invalid_piece", _) => "Check who publishes to this topic, and with which secret.",
        ("other_user", _) => "Give all parts of a page the same user and namespace.",
        ("removed", _) => "Load the page again if the user may return.",
        ("state_too_large", _) => "Store less in the state, or raise limits.live_state.",
        ("too_many_events", _) => "Let the page send fewer events, with phx-debounce or phx-throttle.",
        (_, "handler") => "Look at how your application answers the calls of this part.",
        (_, "expired") => "Check that the address of the page still returns this part.",
        (_, "credential" | "right") => "Check the token in data-phx-session: waxwing token inspect FILE",
        (_, "limit") => &limit_step(facts, row),
        (_, "handler_down") => SEE_LOG,
        _ => "Look at the console of the browser.",
    };
    // Advice follows a semicolon.
    let why = row.message.split_once("; ").map_or(&*row.message, |(cause, _)| cause);
    (first_words(why, 14), step.to_owned())
}

/// The last failure of a call for live pages on the client's node, and the next step.
fn backend_failure(facts: &Facts, who: &WhoRow) -> (String, String) {
    let unknown = || ("the handler gives no valid answer".to_owned(), SEE_LOG.to_owned());
    failed_handler(facts, &who.node, &who.namespace).map_or_else(unknown, words)
}

fn failed_handler<'a>(facts: &'a Facts, node: &str, namespace: &str) -> Option<&'a HandlerStatus> {
    let all = facts.node(node)?.clients.live_handlers.iter();
    let own = all.filter(|handler| handler.namespace == namespace);
    own.min_by(|one, other| one.last_failure_s.total_cmp(&other.last_failure_s))
}

fn words(handler: &HandlerStatus) -> (String, String) {
    let HandlerStatus { url, last_failure, hint, .. } = handler;
    (first_words(last_failure, 14), format!("For the handler {url}, {hint}."))
}
