//! What nodes remember of refused clients and ended connections, for operators.

use cluster_tests::browser::Browser;
use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::Session;
use cluster_tests::http::exchange;
use cluster_tests::in_process::TestNode;
use cluster_tests::wait::{eventually, within};
use serde_json::json;
use waxwing_base::types::Namespace;
use waxwing_broker::{BrokerError, ClientFigures, ClientSearch, FoundClients, RefusalReason, View};
use waxwing_node::NodeHandle;
use waxwing_proto::v1;
use waxwing_rights::Right;

use crate::backend::Backend;
use crate::rights::tokens::{self, now_s, with_claims};
use crate::web;

/// A node with all ports, which accepts `with_claims`.
async fn node_with_keys() -> TestNode {
    let mut config = web::config("a");
    config.security.access = Some(tokens::keys().access());
    TestNode::ready(config).await
}

fn find(node: &NodeHandle, text: &str, topic: &str, view: &View) -> FoundClients {
    node.broker().find_clients(&ClientSearch { text, topic, view })
}

fn of_namespace(name: &str) -> View {
    View::Namespace(Namespace::parse(name).unwrap())
}

/// Joins `lobby` over each protocol, and publishes to it. Each request must be refused, and counted
/// once for this reason.
async fn refuse_everywhere(node: &NodeHandle, token: &str, reason: RefusalReason) {
    let client = Caller::with_key(token);
    let counts = || node.broker().authenticator().incidents().counts(&View::All);
    let mut expected = counts();
    let mut check = |front: &str| {
        expected[reason as usize] += 1;
        assert_eq!(counts(), expected, "{reason:?} over {front}");
    };

    let subscribed = match Session::open(&client, node, v1::Hello::default()).await {
        Ok(mut session) => session.run(Action::Subscribe("lobby")).await.is_ok(),
        Err(_) => false,
    };
    assert!(!subscribed);
    check("a gRPC session");
    let called = client.run_calls(node, Action::Publish("lobby")).await.unwrap();
    assert!(called.len() == 1 && called[0].is_err(), "{called:?}");
    check("a gRPC call");
    let (status, _) = client.http(node, "POST", "/v1/topics/lobby/publish", "").await;
    assert!([401, 403].contains(&status), "{status}");
    check("HTTP");

    if let Ok(mut redis) = client.redis(node).await {
        assert!(redis.first_line(&["SUBSCRIBE", "lobby"]).await.starts_with("-NOPERM"));
    }
    check("Redis");
    let path = format!("/v1/events?topic=lobby&token={token}");
    let (status, _) = exchange(node.bound().web.unwrap(), &format!("GET {path}"), "", "").await;
    assert!([401, 403].contains(&status), "{status}");
    check("an event stream");
    let mut browser = Browser::connect(node, &format!("token={token}")).await;
    browser.send(json!(["1", "1", "lobby", "phx_join", {}]).to_string()).await;
    let reply = browser.json().await;
    assert_eq!(reply[4]["status"], "error", "{reply}");
    check("Phoenix Channels");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_refusal_is_counted_once() {
    let node = node_with_keys().await;
    refuse_everywhere(&node, &with_claims(|_| ()), RefusalReason::Right).await;
    let expired = with_claims(|it| it.exp = now_s() - 100);
    refuse_everywhere(&node, &expired, RefusalReason::Expired).await;

    for (text, view) in [("alice", View::All), ("alice", of_namespace("acme-1"))] {
        let found = find(&node, text, "lobby", &view).refused;
        let mut shown: Vec<_> =
            found.iter().map(|it| (it.request.as_str(), &*it.topic, it.code, it.count)).collect();
        shown.sort_unstable();
        let expected = [
            ("connect", "", "key_expired", 6),
            ("join", "lobby", "forbidden", 4),
            ("publish", "lobby", "forbidden", 2),
        ];
        assert_eq!(shown, expected);
        let join = found.iter().find(|it| it.request.as_str() == "join").unwrap();
        assert_eq!(join.allowed, [Box::<str>::from("room:*")]);
    }
    let of_topic = find(&node, "", "lobby", &of_namespace("acme-1"));
    assert_eq!((of_topic.refused.len(), of_topic.total), (2, 0));
    for view in [of_namespace("acme-2"), of_namespace("default")] {
        assert!(find(&node, "alice", "", &view).refused.is_empty());
        assert!(find(&node, "", "lobby", &view).refused.is_empty());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_is_found_until_and_after_it_leaves() {
    let node = node_with_keys().await;
    let client = Caller::with_key(&with_claims(|_| ()));
    let mut session = Session::open(&client, &node, v1::Hello::default()).await.unwrap();
    session.run(Action::Subscribe("room:1")).await.unwrap();
    let of_acme = of_namespace("acme-1");
    let found = find(&node, "alice", "room:1", &of_acme);
    assert_eq!((found.clients.len(), found.total), (1, 1));
    let alice = &found.clients[0];
    assert!(alice.is_connected && alice.expires_in_s.is_some_and(|left| left > 500), "{alice:?}");
    assert_eq!(alice.topics, ["room:1"]);
    let access = alice.access.as_ref().unwrap();
    assert!(access.is_subscribed && access.refusal.is_none(), "{access:?}");

    let (address, id) = (&*alice.name.address, alice.name.session.unwrap().to_string());
    let (host, _) = address.rsplit_once(':').unwrap();
    for words in [address, host, &id] {
        let found = find(&node, words, "lobby", &View::All);
        assert_eq!(found.total, 1, "{words}");
        let access = found.clients[0].access.clone().unwrap();
        assert_eq!(access.refusal, Some(BrokerError::Forbidden(Right::Subscribe)));
        assert!(!access.is_subscribed && access.allowed == ["room:*"], "{access:?}");
        assert_eq!(find(&node, words, "lobby", &of_namespace("acme-2")).total, 0);
    }
    let broker = node.broker();
    let expected = ClientFigures { users: 1, connections: 1, ..ClientFigures::default() };
    assert_eq!(
        (broker.client_figures(&View::All), broker.client_figures(&of_acme)),
        (expected, expected)
    );
    assert_eq!(broker.client_figures(&of_namespace("acme-2")), ClientFigures::default());

    within("the session is killed", broker.kill(&id)).await.unwrap();
    session.end().await;
    let ended = eventually("the connection is remembered", async || {
        let found = find(&node, "alice", "", &of_acme);
        match &*found.ended {
            [ended] if found.total == 0 => Ok(ended.clone()),
            _ => Err(format!("{found:?}")),
        }
    })
    .await;
    assert_eq!(
        (ended.reason.label(), &*ended.topics),
        ("killed", &[Box::<str>::from("room:1")][..])
    );
    assert_eq!(broker.client_figures(&of_acme), ClientFigures::default());
    assert!(find(&node, "alice", "", &of_namespace("acme-2")).ended.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refusal_of_handler_has_its_reason() {
    let handler = Backend::start(|_| async {
        (200, json!({ "status": "error", "response": { "reason": "the room is full" } }))
    });
    let mut config = web::config("a");
    handler.use_in(&mut config);
    let node = TestNode::ready(config).await;
    let mut browser = Browser::connect(&node, &web::token("ann")).await;
    browser.send(json!(["1", "1", "room", "phx_join", {}]).to_string()).await;
    assert_eq!(browser.json().await[4]["status"], "error");
    let found = find(&node, "ann", "room", &View::All);
    let refused = &found.refused[0];
    assert_eq!((refused.code, &*refused.message), ("handler_refused", "the room is full"));
    assert_eq!((found.refused.len(), refused.count, &*refused.topic), (1, 1, "room"));
    // The handler can still decide otherwise, so the node itself refuses nothing.
    let access = found.clients[0].access.as_ref().unwrap();
    assert!(access.refusal.is_none() && !access.is_subscribed, "{access:?}");
}
