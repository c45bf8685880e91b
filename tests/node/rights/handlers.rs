//! Tests of topics with `join = handler`, which are closed to clients without the right `serve`.

use std::net::{Ipv4Addr, SocketAddr};

use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::{Session, code};
use cluster_tests::in_process::TestNode;
use cluster_tests::sse::EventSource;
use waxwing_broker::{BrokerError, ClientEvent, EventOptions, TrackRequest, Verb};
use waxwing_proto::v1;
use waxwing_rights::development::HANDLER_SECRET;

use super::renewal::{attach, authenticate, subscribe};
use super::tokens::{self, with_claims};
use super::{ALL, Keys};

const RULE: &str = "[[namespace]]\nname = \"acme-*\"\n[[namespace.rule]]\npattern = \"room:*\"\njoin = \"handler\"\n";

/// For each value of the right `serve`, what the key may do.
const CASES: &[(&str, &[(Action, bool)])] = &[
    (
        "",
        &[
            (Action::Publish("room:1"), true),
            (Action::Subscribe("room:1"), false),
            (Action::Pattern("room:1*"), false),
            (Action::Pattern("*"), false),
            (Action::Track("room:1"), false),
            (Action::Watch("room:1"), false),
            (Action::Subscribe("lobby"), true),
            (Action::Pattern("lobby*"), true),
            (Action::Track("lobby"), true),
            (Action::Watch("lobby"), true),
        ],
    ),
    (
        "serve = [\"room:1*\"]",
        &[
            (Action::Subscribe("room:1"), true),
            (Action::Subscribe("room:2"), false),
            (Action::Pattern("room:1*"), true),
            (Action::Pattern("room:*"), false),
            (Action::Pattern("*"), false),
            (Action::Track("room:1"), true),
            (Action::Track("room:2"), false),
            (Action::Watch("room:1"), true),
            (Action::Watch("room:2"), false),
        ],
    ),
    ("serve = [\"room:*\"]", &[(Action::Subscribe("room:2"), true), (Action::Pattern("*"), true)]),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_right_serve_opens_topics_of_handlers() {
    let mut keys = Keys::default();
    keys.entries.push(RULE.to_owned());
    let clients: Vec<Caller> = CASES
        .iter()
        .map(|(serve, _)| Caller::with_key(&keys.add("acme-1", &format!("{ALL}\n{serve}"))))
        .collect();
    let node = TestNode::ready(keys.config("a")).await;
    for (client, (serve, actions)) in clients.iter().zip(CASES) {
        let mut session = Session::open(client, &node, v1::Hello::default()).await.unwrap();
        for (action, allowed) in *actions {
            let closed = |code: &str| if *allowed { Ok(()) } else { Err(code.to_owned()) };
            let case = format!("{action:?} with {serve:?}");
            assert_eq!(session.run(*action).await, closed("handler_only"), "{case} in a session");
            for (front, results, expected) in [
                ("calls", client.run_calls(&node, *action).await, closed("handler_only")),
                ("HTTP", client.run_http(&node, *action).await, closed("handler_only")),
                ("Redis", client.run_redis(&node, *action).await, closed("forbidden")),
            ] {
                for result in results.into_iter().flatten() {
                    assert_eq!(result, expected, "{case} over {front}");
                }
            }
        }
    }
    for (client, expected) in [(&clients[0], "handler_only"), (&clients[1], "no_history")] {
        let (_, response) = client.http(&node, "GET", "/v1/topics/room:1/history", "").await;
        assert!(response.contains(&format!("\"code\":\"{expected}\"")), "{response}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn event_streams_and_lists_show_no_topics_of_handlers() {
    let mut keys = Keys::default();
    keys.entries.push(RULE.to_owned());
    let page = keys.add("acme-1", "subscribe = [\"*\"]");
    let backend = keys.add("acme-1", "subscribe = [\"*\"]\nserve = [\"*\"]");
    let mut config = keys.config("a");
    config.listen.web = Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
    let node = TestNode::ready(config).await;
    let mut streams = Vec::new();
    for (key, status, channels) in [(&backend, 200, "*1"), (&page, 403, "*0")] {
        let (web, client) = (node.bound().web.unwrap(), Caller::with_key(key));
        let stream =
            EventSource::open(web, "/v1/events?topic=room:1", &client.http_headers()).await;
        assert_eq!(stream.status, status);
        // The backend must stay subscribed, so that the list has its topic.
        streams.push(stream);
        let mut redis = client.redis(&node).await.unwrap();
        assert_eq!(redis.first_line(&["PUBSUB", "CHANNELS"]).await, channels);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_rule_disconnects_clients_in_its_topics() {
    let mut keys = Keys::default();
    let client = Caller::with_key(&keys.add("acme-1", ALL));
    let backend = Caller::with_key(&keys.add("acme-1", &format!("{ALL}\nserve = [\"*\"]")));
    let node = TestNode::ready(keys.config("a")).await;
    let mut sessions = Vec::new();
    for (client, topic) in [(&client, "room:1"), (&client, "lobby"), (&backend, "room:1")] {
        let mut session = Session::open(client, &node, v1::Hello::default()).await.unwrap();
        assert_eq!(session.run(Action::Subscribe(topic)).await, Ok(()));
        sessions.push(session);
    }
    keys.entries.push(RULE.to_owned());
    node.broker().set_access(&keys.access());
    assert_eq!(code(&sessions[0].end().await), "topic_off");
    for session in &mut sessions[1..] {
        assert_eq!(session.run(Action::Publish("room:1")).await, Ok(()));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn admission_continues_after_renewal_of_token() {
    let mut keys = tokens::keys();
    keys.entries.push(RULE.to_owned());
    let node = TestNode::ready(keys.config("a")).await;
    let auth =
        |exp_s: u64| authenticate(&node, &with_claims(|it| it.exp = tokens::now_s() + exp_s));
    let mut admitted = attach(&node, auth(600)).await;
    let other = attach(&node, auth(600)).await;
    let namespace = admitted.auth().namespace().clone();
    let topic = node.router().hasher().topic(&namespace, "room:1", 100).unwrap();
    assert_eq!(admitted.auth().join_handler("room:1"), Err(BrokerError::NoHandler));
    admitted.admit(&topic);
    assert_eq!(subscribe(&admitted, "room:1"), Ok(true));
    assert_eq!(subscribe(&admitted, "room:2"), Err(BrokerError::HandlerOnly));
    assert_eq!(subscribe(&other, "room:1"), Err(BrokerError::HandlerOnly));
    assert_eq!(admitted.renew_auth(auth(900)), Ok(()));
    assert_eq!(subscribe(&admitted, "room:1"), Ok(false));
    admitted.dismiss(&topic);
    assert_eq!(subscribe(&admitted, "room:1"), Err(BrokerError::HandlerOnly));

    let with_serve = with_claims(|it| it.rights.serve = vec!["room:*".to_owned()]);
    let mut backend = attach(&node, authenticate(&node, &with_serve)).await;
    assert_eq!(subscribe(&backend, "room:1"), Ok(true));
    assert_eq!(backend.renew_auth(auth(600)), Err(BrokerError::HandlerOnly));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn handler_tracks_client_that_may_not_track_itself() {
    let node = TestNode::ready(tokens::keys().config("a")).await;
    let without_presence = with_claims(|it| it.rights.presence = Vec::new());
    let client = attach(&node, authenticate(&node, &without_presence)).await;
    let (topic, key) = ("room:1".to_owned(), "ann".to_owned());
    let request = TrackRequest { topic, key, ..TrackRequest::default() };
    let refused = client.track(Verb::Track, vec![request.clone()]);
    assert!(matches!(refused[..], [Err(BrokerError::Forbidden(_))]), "{refused:?}");
    assert!(client.track_for_backend(request).is_ok());
}

/// The front passes such events to the handler. But the rule can change while an event waits.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn event_of_handler_never_reaches_its_topic() {
    let mut keys = tokens::keys();
    keys.files.insert("handler.secret".to_owned(), HANDLER_SECRET.to_owned());
    keys.entries.push(
        "[[namespace]]\nname = \"acme-*\"\n[[namespace.rule]]\npattern = \"room:*\"\nclient_events = [\"*\"]\n\
         handler = { url = \"http://localhost/\", secret_file = \"handler.secret\", events = [\"vote\"] }\n"
            .to_owned(),
    );
    let node = TestNode::ready(keys.config("a")).await;
    let client = attach(&node, authenticate(&node, &with_claims(|_| ()))).await;
    for (event, expected) in [("typing", None), ("vote", Some(BrokerError::HandlerOnly))] {
        let sent = ClientEvent { topic: "room:1", event, payload: b"1", header: None };
        assert_eq!(
            client
                .send_event(
                    sent,
                    &[],
                    EventOptions { echo: false, sender: None, once: None },
                    node.clock().now()
                )
                .err(),
            expected,
            "{event}"
        );
    }
}
