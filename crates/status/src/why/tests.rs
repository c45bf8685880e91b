//! The cause that given facts lead to.

mod troubles;

use waxwing_broker::RefusalReason;
use waxwing_live::PartReport;

use super::Answer;
use super::causes::{Cause, find};
use super::facts::{
    AccessRow, ClientRow, EndedRow, Facts, MessageRow, NodeClients, NodeFacts, RefusedRow,
    TopicFacts, TopicName, WhoRow,
};
use super::question::{About, Kind};
use crate::overview::document::LinkRow;

const TOPIC: &str = "room:7";
const PART: &str = "lv:Board-1";

fn name(namespace: &str) -> TopicName {
    TopicName { namespace: namespace.to_owned(), topic: TOPIC.to_owned() }
}

fn who() -> WhoRow {
    let text = str::to_owned;
    WhoRow {
        node: text("b"),
        namespace: text("acme"),
        user: text("42"),
        session: text("s1"),
        ..WhoRow::default()
    }
}

fn node(name: &str) -> NodeFacts {
    NodeFacts { name: name.to_owned(), state: "ready".to_owned(), ..NodeFacts::default() }
}

fn topic(node: &str, namespace: &str, subscriptions: u64) -> TopicFacts {
    let (node, join) = (node.to_owned(), "token".to_owned());
    TopicFacts { node, name: name(namespace), subscriptions, join, ..TopicFacts::default() }
}

/// The client 42 has been connected to `b` for 10 minutes. It is in the topic, and messages come.
fn healthy() -> Facts {
    let client = ClientRow {
        who: who(),
        is_connected: true,
        since_s: 600.0,
        waiting_max: 1_000,
        topics: vec![TOPIC.to_owned()],
        subscriptions: 1,
        access: Some(AccessRow { is_subscribed: true, ..AccessRow::default() }),
        ..ClientRow::default()
    };
    let clients = NodeClients { clients: vec![client], total: 1, ..NodeClients::default() };
    let message = MessageRow { id: "m1".to_owned(), ago_s: 3.0, ..MessageRow::default() };
    Facts {
        about: About {
            kind: Kind::User,
            client: "42".to_owned(),
            topic: TOPIC.to_owned(),
            topics: vec![name("acme")],
        },
        nodes: vec![node("a"), NodeFacts { clients, ..node("b") }],
        topics: vec![topic("a", "acme", 0), topic("b", "acme", 1)],
        kept: [(name("acme"), vec![message])].into(),
        ..Facts::default()
    }
}

fn client(facts: &mut Facts) -> &mut ClientRow {
    &mut facts.nodes[1].clients.clients[0]
}

/// The client is connected, but not in the topic.
fn outside(facts: &mut Facts) {
    client(facts).access = Some(AccessRow::default());
    client(facts).topics.clear();
    facts.topics[1].subscriptions = 0;
}

fn inside(facts: &mut Facts) {
    client(facts).access = Some(AccessRow { is_subscribed: true, ..AccessRow::default() });
    facts.topics[1].subscriptions = 1;
}

/// The client has no connection.
fn gone(facts: &mut Facts) {
    facts.nodes[1].clients.clients.clear();
    facts.topics[1].subscriptions = 0;
}

/// The client has connected again a minute ago.
fn back(facts: &mut Facts) {
    let mut row = healthy().nodes[1].clients.clients.remove(0);
    row.since_s = 60.0;
    facts.nodes[1].clients.clients = vec![row];
    facts.topics[1].subscriptions = 1;
}

/// The client was refused on `b` 12 times, the last time 3 minutes ago.
fn refused<'a>(facts: &'a mut Facts, request: &str, code: &str) -> &'a mut RefusedRow {
    let topic = if request == "connect" { "" } else { TOPIC };
    let row = RefusedRow {
        who: who(),
        request: request.to_owned(),
        topic: topic.to_owned(),
        code: code.to_owned(),
        reason: RefusalReason::of(code).as_str().to_owned(),
        message: "the room is full".to_owned(),
        count: 12,
        last_s: 180.0,
        ..RefusedRow::default()
    };
    let refused = &mut facts.nodes[1].clients.refused;
    refused.push(row);
    refused.last_mut().expect("the row was just added")
}

/// The client is a live page with a part that follows this topic.
fn with_part(facts: &mut Facts, topic: &str, failure: Option<&'static str>) {
    outside(facts);
    client(facts).parts.clear();
    client(facts).access.as_mut().unwrap().code = "forbidden".to_owned();
    let (channel, name, topics) = (PART.to_owned(), "Board".to_owned(), vec![topic.to_owned()]);
    client(facts).add_parts(vec![PartReport { channel, name, topics, failure }], TOPIC);
}

fn with_working_part(facts: &mut Facts) {
    with_part(facts, TOPIC, None);
}

/// A join or an event of the part was refused 3 seconds ago.
fn refused_part(facts: &mut Facts, request: &str, code: &str, message: &str) {
    let row = refused(facts, request, code);
    (row.topic, row.message) = (PART.to_owned(), message.to_owned());
    (row.is_live, row.last_s) = (true, 3.0);
}

/// The last connection of the client has ended 3 minutes ago.
fn ended(facts: &mut Facts, code: &str) {
    gone(facts);
    let code = code.to_owned();
    let row = EndedRow { who: who(), code, ended_s: 180.0, ..EndedRow::default() };
    facts.nodes[1].clients.ended.push(row);
}

/// The question names only the topic, which has no subscribers.
fn about_topic(facts: &mut Facts) {
    gone(facts);
    (facts.about.kind, facts.about.client) = (Kind::Topic, String::new());
    facts.kept.clear();
}

fn broken_link(from: &str, to: &str) -> LinkRow {
    let (node, peer, direction) = (from.to_owned(), to.to_owned(), "out".to_owned());
    LinkRow { node, peer, direction, ..LinkRow::default() }
}

fn codes(causes: &[Cause]) -> Vec<(&str, &str)> {
    causes.iter().map(|cause| (&*cause.code, &*cause.level)).collect()
}

#[test]
fn cause_that_explains_more_comes_first() {
    let mut facts = healthy();
    client(&mut facts).dropped = 5;
    facts.nodes[1].state = "draining".to_owned();
    facts.nodes[0].clients.broken_links.push(broken_link("a", "b"));
    let causes = find(&facts);
    let expected = [("link_down", "error"), ("slow", "warning"), ("draining", "warning")];
    assert_eq!(codes(&causes), expected);
}

#[test]
fn refusal_before_a_success_is_only_a_note() {
    let mut facts = healthy();
    refused(&mut facts, "join", "forbidden");
    let causes = find(&facts);
    assert_eq!(codes(&causes), [("all_well", "ok"), ("right", "info")]);
    // Another page of the same user is still refused, and connected.
    let mut second = client(&mut facts).clone();
    (second.who.session, second.access) = ("s2".to_owned(), Some(AccessRow::default()));
    facts.nodes[0].clients.clients.push(second);
    facts.nodes[1].clients.refused[0].who.session = "s2".to_owned();
    assert_eq!(find(&facts)[0].code, "right");
}

#[test]
fn silent_node_is_named_in_the_answer() {
    let silent = || NodeFacts { silence: "no answer within 2000 ms".to_owned(), ..node("c") };
    let mut facts = healthy();
    facts.nodes.push(silent());
    assert_eq!(codes(&find(&facts)), [("all_well", "ok"), ("node_down", "info")]);
    gone(&mut facts);
    assert_eq!(find(&facts)[0].text, "c does not answer, and the nodes that answer don't know 42.");
    facts.nodes[0].clients.broken_links.push(broken_link("a", "c"));
    let text = "42 may be connected to c, and the link from a to c is down.";
    assert_eq!(find(&facts)[0].text, text);
    about_topic(&mut facts);
    facts.nodes[0].clients.broken_links.clear();
    let text = "c does not answer, and `room:7` has no subscribers on nodes that answer.";
    assert_eq!(find(&facts)[0].text, text);
}

#[test]
fn removed_user_is_no_fault_of_the_token() {
    let mut facts = healthy();
    about_topic(&mut facts);
    refused(&mut facts, "join", "removed").allowed = vec!["room:*".to_owned()];
    let text = "42 was removed from `room:7`, so earlier tokens can't join it.";
    assert_eq!(find(&facts)[0].text, text);
}

#[test]
fn topic_without_subscribers_shows_who_was_refused() {
    let mut facts = healthy();
    about_topic(&mut facts);
    refused(&mut facts, "join", "forbidden").allowed = vec!["room:*".to_owned()];
    let causes = find(&facts);
    assert_eq!(causes[0].text, "42 can't join `room:7`: its token denies it.");
    assert_eq!(causes[1].code, "no_subscribers");
    facts.similar = vec!["rooms:7".to_owned()];
    let text = "No client is subscribed to `room:7`, but clients are in `rooms:7`.";
    assert_eq!(find(&facts)[1].text, text);
    facts.topics[0].subscriptions = 2;
    assert_eq!(codes(&find(&facts)), [("no_messages", "ok"), ("right", "info")]);
}

#[test]
fn refused_publisher_explains_a_quiet_topic() {
    let mut facts = healthy();
    let mut row = refused(&mut facts, "publish", "forbidden").clone();
    (row.who.user, row.who.key) = (String::new(), "backend".to_owned());
    facts.publishes.push(row);
    assert_eq!(find(&facts)[0].code, "all_well", "a message came later");
    facts.kept.clear();
    let text = "backend can't publish to `room:7`: the room is full.";
    assert_eq!(find(&facts)[0].text, text);
}

#[test]
fn question_without_topic_covers_all_topics() {
    let mut facts = healthy();
    (facts.about.topic, facts.about.topics) = (String::new(), Vec::new());
    client(&mut facts).access = None;
    assert_eq!(find(&facts)[0].text, "42 is connected, and is in 1 topic.");
    refused(&mut facts, "join", "forbidden").topic = "lobby".to_owned();
    let text = "42 is connected, but `lobby` was refused 12 times: its token allows no topic.";
    assert_eq!(find(&facts)[0].text, text);
    facts.nodes[1].clients.refused.clear();
    (client(&mut facts).topics, client(&mut facts).subscriptions) = (Vec::new(), 0);
    assert_eq!(find(&facts)[0].text, "42 is connected, but has joined no topic.");
}

#[test]
fn limit_to_raise_has_its_full_name() {
    for (code, expected) in [
        ("too_many_subscriptions", "Raise limits.subscriptions on every node."),
        ("too_many_channels", "Raise limits.web_channels on every node."),
        ("namespace_topics", "Raise the quota: waxwing namespace update acme --topics N"),
    ] {
        let mut facts = healthy();
        outside(&mut facts);
        refused(&mut facts, "join", code);
        assert_eq!(find(&facts)[0].next_step, expected, "{code}");
    }
}

#[test]
fn page_is_not_advised_a_pattern() {
    let mut facts = healthy();
    outside(&mut facts);
    client(&mut facts).topics.push("room:*".to_owned());
    client(&mut facts).who.front = "web".to_owned();
    let step = "Pages have no patterns. Join each topic by its name, such as `room:7`.";
    assert_eq!(find(&facts)[0].next_step, step);
}

#[test]
fn steps_name_the_file_of_the_application() {
    for (request, code, expected) in [
        ("join", "namespace_topics", "Raise `topics` of the app in shop.toml."),
        ("join", "topic_off", "Change `join` of the topic's rule in shop.toml."),
        ("join", "no_handler", "Set `handler` of the app in shop.toml."),
        (
            "join",
            "forbidden",
            "Allow `room:7` in the token that your backend or login service signs.",
        ),
        (
            "publish",
            "event_not_allowed",
            "Add the event to `client_events` of the topic's rule in shop.toml.",
        ),
    ] {
        let mut facts = Facts { app_file: Some("shop.toml".to_owned()), ..healthy() };
        let row = refused(&mut facts, request, code).clone();
        if request == "join" {
            outside(&mut facts);
        } else {
            (facts.publishes, facts.kept) = (vec![row], [].into());
        }
        assert_eq!(find(&facts)[0].next_step, expected, "{code}");
    }
}

#[test]
fn single_failure_of_handler_is_named() {
    let mut facts = healthy();
    about_topic(&mut facts);
    let topic = &mut facts.topics[1];
    (topic.join, topic.handler) = ("handler".to_owned(), "http://app/".to_owned());
    topic.handler_failure = "status 500".to_owned();
    let causes = find(&facts);
    assert_eq!(codes(&causes), [("no_subscribers", "error"), ("handler_down", "info")]);
    let text = "The last call from b to the handler http://app/ has failed: status 500.";
    assert_eq!(causes[1].text, text);
    refused(&mut facts, "join", "handler_down").count = 1;
    let text = "The handler http://app/ failed once, so 42 could not join `room:7`: status 500.";
    assert_eq!(find(&facts)[0].text, text);
}

#[test]
fn answer_lists_everything_once_and_the_latest_first() {
    let mut facts = healthy();
    let recorded = MessageRow { id: "m1".to_owned(), receivers: Some(7), ..MessageRow::default() };
    let later = MessageRow { id: "m2".to_owned(), ago_s: 1.0, ..MessageRow::default() };
    facts.topics[1].messages = vec![later, recorded];
    facts.topics.insert(0, topic("a", "shop", 9));
    let publish = refused(&mut facts, "publish", "forbidden").clone();
    facts.publishes.push(publish);
    refused(&mut facts, "join", "forbidden").last_s = 5.0;
    facts.nodes.push(NodeFacts { silence: "it is down".to_owned(), ..node("c") });
    let answer = Answer::of(facts);
    assert_eq!((&*answer.kind, &*answer.client, &*answer.topic), ("user", "42", TOPIC));
    assert_eq!((&*answer.cause.code, answer.total), ("all_well", 1));
    let requests: Vec<_> = answer.refused.iter().map(|row| &*row.request).collect();
    assert_eq!(requests, ["join", "publish"]);
    let messages: Vec<_> =
        answer.messages.iter().map(|message| (&*message.id, message.receivers)).collect();
    assert_eq!(messages, [("m1", Some(7)), ("m2", None)]);
    assert_eq!(answer.topics[0].name, name("acme"));
    assert_eq!(answer.silent[0].name, "c");
}
