//! Tests of rules that name the events that history keeps.

use cluster_tests::browser::Browser;
use cluster_tests::caller::Caller;
use cluster_tests::in_process::{Cluster, connect, options};
use cluster_tests::wait::within;
use serde_json::{Value, json};
use tonic::Status;
use waxwing_client::{Confirm, Options, Outcome, Publish};
use waxwing_config::Config;
use waxwing_node::NodeHandle;
use waxwing_proto::v1;
use waxwing_proto::v1::control_client::ControlClient;

use super::{ALL, Keys};

/// Two nodes with one Raft group and the namespace `default`, and a key that may do everything.
async fn cluster() -> (Cluster, String) {
    let mut keys = Keys::default();
    let key = keys.add("default", &format!("admin = true\n{ALL}"));
    let change = |config: &mut Config| {
        config.security.access = Some(keys.access());
        config.listen.web = crate::web::config("a").listen.web;
        config.cluster.expect = 2;
    };
    let cluster = Cluster::start_with(&["a", "b"], change).await;
    cluster.eventually("all nodes know the leader", |node| node.control().is_led()).await;
    let service = Caller::with_key(&key).service(&cluster.node("a")).await;
    let namespace = v1::CreateNamespaceRequest { name: "default".to_owned(), quota: None };
    ControlClient::new(service).create_namespace(namespace).await.unwrap();
    let applied = |node: &NodeHandle| node.control().report().group.map(|group| group.applied);
    let created = applied(&cluster.node("a"));
    cluster.eventually("all nodes have the namespace", |node| applied(node) >= created).await;
    (cluster, key)
}

/// Lets pages send `typing`, and keeps the newest 3 messages with the event `chat`.
async fn set_rule(node: &NodeHandle, key: &str) -> Result<(), Status> {
    let events = |name: &str| Some(v1::ClientEvents { names: vec![name.to_owned()] });
    let rule = Some(v1::TopicRule {
        pattern: "room".to_owned(),
        client_events: events("typing"),
        history: Some("3".to_owned()),
        history_events: events("chat"),
        latest: Some(true),
        ..Default::default()
    });
    let request = v1::SetTopicRuleRequest { namespace: "default".to_owned(), rule, remove: false };
    let service = Caller::with_key(key).service(node).await;
    ControlClient::new(service).set_topic_rule(request).await.map(drop)
}

/// A page in the room, and the response to its join.
async fn page(node: &NodeHandle, key: &str, since: &Value) -> (Browser, Value) {
    let mut page = Browser::connect(node, &format!("token={key}")).await;
    let wishes = json!({ "watch": "none", "since": since });
    page.send(json!(["1", "1", "room", "phx_join", wishes]).to_string()).await;
    let response = page.json().await[4]["response"].take();
    (page, response)
}

/// The event and the number of the next message, and whether it has a position.
async fn next(page: &mut Browser) -> Value {
    loop {
        let message = page.json().await;
        if message[3] != "mark" {
            return json!([message[3], message[4]["n"], message[1].is_string()]);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn history_keeps_only_the_named_events() {
    let (cluster, key) = cluster().await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    set_rule(&a, &key).await.unwrap();
    let (mut live, joined) = page(&b, &key, &Value::Null).await;
    let sent = [("chat", 1), ("typing", 2), ("chat", 3), ("typing", 4), ("chat", 5), ("typing", 6)];
    let payload = |n: u32| json!({ "n": n }).to_string();

    // Both fronts publish consecutive messages together.
    let items = sent[..3]
        .iter()
        .map(|(event, n)| json!({ "topic": "room", "event": event, "payload": payload(*n) }));
    let body = items.collect::<Value>().to_string();
    let (status, answer) = Caller::with_key(&key).http(&a, "POST", "/v1/publish", &body).await;
    assert_eq!((status, answer.matches(r#""copies":0"#).count()), (200, 1), "{answer}");
    let options = Options { key: Some(key.clone()), ..options(&a) };
    let (client, _events) = connect(options).await;
    let mut confirmations = Vec::new();
    for (event, n) in &sent[3..] {
        let payload = payload(*n);
        let publish = Publish::new("room", payload.as_bytes()).event(event).confirm(Confirm::Node);
        confirmations.push(client.try_send(&publish).unwrap().unwrap());
    }
    for (confirmation, copies) in confirmations.into_iter().zip([0, 1, 0]) {
        let outcome = within("the node confirms", confirmation).await.unwrap();
        assert!(matches!(&outcome, Outcome::Confirmed(it) if it.copies == copies), "{outcome:?}");
    }
    let (mut typist, _) = page(&a, &key, &Value::Null).await;
    typist.send(json!(["1", "2", "room", "typing", { "n": 7 }]).to_string()).await;
    for (event, n) in sent.into_iter().chain([("typing", 7)]) {
        assert_eq!(next(&mut live).await, json!([event, n, event == "chat"]));
    }

    let (mut returned, response) = page(&b, &key, &joined["position"]).await;
    assert_eq!(response["recovered"], true, "{response}");
    let (mut new, _) = page(&b, &key, &Value::Null).await;
    typist.send(json!(["1", "3", "room", "typing", { "n": 8 }]).to_string()).await;
    for (page, kept) in [(&mut returned, &[1, 3, 5][..]), (&mut new, &[5])] {
        for n in kept {
            assert_eq!(next(page).await, json!(["chat", n, true]));
        }
        assert_eq!(next(page).await, json!(["typing", 8, false]));
    }
}
