//! Tests the session with scripts. Each step is an input with the expected outputs as text.

mod closing;
mod history;
mod moves;
mod presences;
mod subscriptions;

use bytes::Bytes;

use super::*;
use crate::message::{Event, ServerError, TopicResult};

/// A session and its clock.
struct Script {
    session: Session,
    now: Time,
}

impl Script {
    fn new(addresses: &[&str]) -> Self {
        let settings = Settings {
            name: String::new(),
            addresses: addresses.iter().map(|address| (*address).to_owned()).collect(),
            client: "test".to_owned(),
            linger: None,
        };
        Self { session: Session::new(settings, 7), now: Time::ZERO }
    }

    /// Returns the outputs as text.
    fn handle(&mut self, input: Input) -> Vec<String> {
        self.session.handle(input, self.now);
        std::iter::from_fn(|| self.session.poll_output()).map(|output| describe(&output)).collect()
    }

    /// Advances the clock to the next deadline.
    fn due(&mut self) -> Vec<String> {
        self.now = self.session.deadline().expect("a deadline is set");
        self.handle(Input::Tick)
    }

    fn started(addresses: &[&str]) -> Self {
        let mut script = Self::new(addresses);
        script.handle(Input::Start);
        script.handle(Input::Connected(id(1)));
        script.handle(welcomed(1, "a", true, &["a:1", "b:1"]));
        script
    }

    fn subscribed(addresses: &[&str], topics: &[&str]) -> Self {
        let mut script = Self::started(addresses);
        script.handle(subscribe(1, topics));
        let reply = Reply { id: script.session.ids, ..Reply::default() };
        assert_eq!(script.handle(Input::Replied(id(1), reply)), ["answer 1 ok"]);
        script
    }
}

fn describe(output: &Output) -> String {
    match output {
        Output::Connect { attachment, to } => format!("connect {} {}", attachment.0, to.address),
        Output::Send { attachment, request } => match request {
            Request::Hello { token, epoch, overlap, .. } => {
                format!(
                    "{} hello token {} epoch {epoch} overlap {overlap}",
                    attachment.0,
                    token.0.len()
                )
            }
            Request::Subscribe { id, topics, patterns, since } => {
                let since = if since.iter().all(String::is_empty) {
                    String::new()
                } else {
                    format!(" since {since:?}")
                };
                format!("{} subscribe #{id} {topics:?} {patterns:?}{since}", attachment.0)
            }
            Request::Unsubscribe { id, topics, .. } => {
                format!("{} unsubscribe #{id} {topics:?}", attachment.0)
            }
            Request::Track { id, update, restores, track, revision } => {
                let other = if *restores { "restore" } else { "track" };
                let verb = if *update { "update" } else { other };
                format!("{} {verb} #{id} {}/{} r{revision}", attachment.0, track.topic, track.key)
            }
            Request::Untrack { id, untrack } => {
                format!("{} untrack #{id} {}/{}", attachment.0, untrack.topic, untrack.key)
            }
            Request::Watch { id, topic, counts_only } => {
                let counts = if *counts_only { " counts" } else { "" };
                format!("{} watch{counts} #{id} {topic}", attachment.0)
            }
            Request::Unwatch { id, topic } => format!("{} unwatch #{id} {topic}", attachment.0),
            Request::Bye { keep_session } => format!("{} bye keep {keep_session}", attachment.0),
        },
        Output::Publishes(to) => format!("publishes {:?}", to.map(|to| to.0)),
        Output::Deliver(id) => format!("deliver {}", id.0),
        Output::Drop(id) => format!("drop {}", id.0),
        Output::Event(Event::Gap(gap)) => format!("gap {:?} {}", gap.topics, gap.reason),
        Output::Event(Event::Disconnected { .. }) => "disconnected".to_owned(),
        Output::Event(Event::Reconnected { node, resumed }) => {
            format!("reconnected {node} {resumed}")
        }
        Output::Event(Event::Moved { from, to, .. }) => format!("moved {from} {to}"),
        Output::Event(Event::Refused { topic, error }) => {
            format!("refused {topic:?} {}", error.code)
        }
        Output::Event(Event::Messages(_) | Event::Presence(_)) => {
            unreachable!("the session does not handle messages and presence events")
        }
        Output::Missed { attachment, topics } => format!("{} missed {topics:?}", attachment.0),
        Output::Positions { attachment, positions } => {
            let positions = positions.iter().map(|one| {
                let how = if one.is_new { "from" } else { "at" };
                format!("{} {how} {:?}", one.topic, one.position)
            });
            format!("{} {}", attachment.0, positions.collect::<Vec<_>>().join(", "))
        }
        Output::AnswerPresence { call, answers } => {
            let each = answers.iter().map(|answer| match answer {
                Ok(reference) => format!("ok {reference}"),
                Err(error) => error.code.clone(),
            });
            format!("answer {call} {}", each.collect::<Vec<_>>().join(", "))
        }
        Output::Watching { attachment, topic } => format!("watching {} {topic}", attachment.0),
        Output::Answer { call, result } => {
            format!("answer {call} {}", result.as_ref().map_or_else(|err| &*err.code, |_| "ok"))
        }
        Output::Started => "started".to_owned(),
        Output::GaveUp(tried) => format!("gave up after {}", tried.len()),
        Output::Closed { clean } => format!("closed clean {clean}"),
    }
}

fn id(number: u32) -> AttachmentId {
    AttachmentId(number)
}

fn welcomed(attachment: u32, node: &str, resumed: bool, endpoints: &[&str]) -> Input {
    let welcome = Welcome {
        token: TokenBytes(Bytes::from_static(&[1; 16])),
        resumed,
        epoch: attachment.into(),
        node: node.to_owned(),
        session_id: "s".to_owned(),
        endpoints: endpoints.iter().map(|address| (*address).to_owned()).collect(),
    };
    Input::Welcomed(id(attachment), welcome)
}

fn subscribe(call: CallId, topics: &[&str]) -> Input {
    let topics = topics.iter().map(|topic| (*topic).to_owned()).collect();
    let request = SubscriptionRequest { topics, ..SubscriptionRequest::default() };
    Input::Subscribe { call, request }
}

fn replied(attachment: u32, reply: u64) -> Input {
    Input::Replied(id(attachment), Reply { id: reply, ..Reply::default() })
}

fn broke(attachment: u32) -> Input {
    Input::Ended(id(attachment), Err("broke".to_owned()))
}

fn go_away(attachment: u32, endpoints: &[&str]) -> Input {
    let endpoints = endpoints.iter().map(|address| (*address).to_owned()).collect();
    Input::GoAway(id(attachment), GoAway { reason: "draining".to_owned(), endpoints })
}

fn refused(attachment: u32, reply: u64, code: &str) -> Input {
    let error = ServerError { code: code.to_owned(), message: String::new(), hint: String::new() };
    Input::Replied(id(attachment), Reply { id: reply, error: Some(error), ..Reply::default() })
}

/// The outputs of a reconnect that restore the session. Publishes must follow them.
fn requests(outputs: &[String]) -> &[String] {
    let (last, requests) = outputs[2..].split_last().unwrap();
    assert!(last.starts_with("publishes Some"), "{outputs:?}");
    requests
}

const NOTHING: [&str; 0] = [];

#[test]
fn first_round_tries_all_addresses_then_fails() {
    let mut script = Script::new(&["a:1", "b:1"]);
    assert_eq!(script.handle(Input::Start), ["connect 1 a:1"]);
    assert_eq!(script.handle(broke(1)), ["drop 1", "connect 2 b:1"]);
    assert_eq!(script.handle(Input::Connected(id(2))), ["2 hello token 0 epoch 0 overlap false"]);
    // The node sends no welcome.
    assert_eq!(script.due(), ["drop 2", "gave up after 2", "closed clean false"]);
    assert_eq!(script.handle(Input::Tick), NOTHING);
}

#[test]
fn only_one_concurrent_try_sends_a_hello() {
    let mut script = Script::new(&["a:1", "b:1"]);
    script.handle(Input::Start);
    assert_eq!([script.due(), script.due()], [["connect 2 b:1"], ["connect 3 a:1"]]);
    assert_eq!(script.handle(Input::Connected(id(3))), ["3 hello token 0 epoch 0 overlap false"]);
    assert_eq!(script.handle(Input::Connected(id(2))), NOTHING);
    assert_eq!(script.handle(broke(3)), ["drop 3", "2 hello token 0 epoch 0 overlap false"]);
    assert_eq!(
        script.handle(welcomed(2, "b", false, &[]))[..3],
        ["drop 1", "deliver 2", "started"]
    );
}

#[test]
fn reconnect_restores_subscriptions() {
    let mut script = Script::subscribed(&["a:1"], &["t", "u"]);
    assert_eq!(
        script.handle(broke(1)),
        ["drop 1", "publishes None", "disconnected", "connect 2 b:1"]
    );
    // A call without a connection waits for the next one.
    assert_eq!(script.handle(subscribe(2, &["v"])), NOTHING);
    assert_eq!(script.handle(Input::Connected(id(2))), ["2 hello token 16 epoch 1 overlap false"]);
    assert_eq!(
        script.handle(welcomed(2, "b", false, &["b:1"])),
        [
            "deliver 2",
            "reconnected b false",
            "2 subscribe #8 [\"t\", \"u\"] []",
            "2 subscribe #10 [\"v\"] []",
            "publishes Some(2)",
        ]
    );
    assert_eq!(script.handle(replied(2, 8)), ["2 missed [\"t\", \"u\"]"]);
    assert_eq!(script.handle(replied(2, 10)), ["answer 2 ok"]);
    assert!(!script.session.is_busy());
}

#[test]
fn pause_between_rounds_grows_to_five_seconds() {
    let mut script = Script::subscribed(&["a:1"], &["t"]);
    let mut attempt = 2;
    script.handle(broke(1));
    let mut waits = Vec::new();
    for _ in 0..8 {
        for _ in ["a:1", "b:1"] {
            script.handle(broke(attempt));
            attempt += 1;
        }
        let before = script.now;
        assert!(script.due()[0].starts_with("connect"));
        waits.push((script.now - before).as_millis());
    }
    assert!(waits[0] >= 50 && waits[0] <= 100, "{waits:?}");
    assert!(waits[7] >= 2_500 && waits[7] <= 5_000, "{waits:?}");
}

/// A script in the middle of a move. The new node has sent its welcome, but no replies to the
/// subscriptions.
fn overlapping() -> Script {
    let mut script = Script::subscribed(&["a:1"], &["t"]);
    script.handle(go_away(1, &["b:1"]));
    script.handle(Input::Connected(id(2)));
    script.handle(replied(1, 6));
    script.handle(Input::AllAnswered(id(1)));
    script.handle(welcomed(2, "b", true, &["a:1", "b:1"]));
    script
}

#[test]
fn inputs_for_unknown_attachments_have_no_effect() {
    let mut script = Script::subscribed(&["a:1"], &["t"]);
    for input in [
        Input::Connected(id(9)),
        welcomed(1, "x", true, &[]),
        welcomed(9, "x", true, &[]),
        replied(9, 77),
        replied(1, 77),
        broke(9),
        go_away(9, &["x:1"]),
        Input::AllAnswered(id(1)),
        Input::HeldFull(id(1)),
    ] {
        assert_eq!(script.handle(input), NOTHING);
    }
    assert_eq!(script.session.node(), Some("a"));
}
