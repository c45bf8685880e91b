//! Tests of users whom a backend removes, on all protocols.

mod faults;

use std::net::{Ipv4Addr, SocketAddr};

use cluster_tests::browser::Browser;
use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::{Session, code};
use cluster_tests::in_process::{Cluster, TestNode, give_disk, topic, wait_for_quorum};
use cluster_tests::sse::EventSource;
use cluster_tests::wait::{eventually, until};
use serde_json::{Value, json};
use waxwing_node::NodeHandle;
use waxwing_proto::v1;
use waxwing_proto::v1::control_client::ControlClient;

use super::{ALL, tokens};
use crate::backend::Backend;
use crate::web::{self, polling::Poller};

const BACKEND: &str = "publish = [\"*\"]\npresence = [\"*\"]\nserve = [\"*\"]";
const RULES: &str = "[[namespace]]\nname = \"acme-*\"\n[[namespace.rule]]\npattern = \"*\"\n\
    client_events = [\"*\"]\nhistory = \"10 5m\"\n";

/// A token of this second.
fn token(user: &str, rights: &str) -> String {
    tokens::with_claims(|it| {
        (it.sub, it.iat) = (user.to_owned(), Some(tokens::now_s()));
        it.rights = toml::from_str(rights).unwrap();
    })
}

/// Two nodes, and the backend of the namespace `acme-1`.
async fn cluster() -> (Cluster, Caller) {
    let mut keys = tokens::keys();
    let backend = Caller::with_key(&keys.add("acme-1", BACKEND));
    keys.entries.push(RULES.to_owned());
    let cluster = Cluster::start_with(&["a", "b"], |config| {
        (config.security.access, config.cluster.expect) = (Some(keys.access()), 2);
        give_disk(config);
        config.listen.web = Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
    })
    .await;
    cluster.eventually("all nodes know the leader", |node| node.control().is_led()).await;
    (cluster, backend)
}

async fn remove(backend: &Caller, node: &NodeHandle, body: &Value) {
    let (status, answer) = backend.http(node, "POST", "/v1/remove", &body.to_string()).await;
    assert!(status == 200 && answer.contains(r#"{"unconfirmed":[]}"#), "{answer}");
}

async fn open(client: &Caller, node: &NodeHandle) -> Session {
    Session::open(client, node, v1::Hello::default()).await.unwrap()
}

fn join(topic: &str, token: &str) -> String {
    let wishes = json!({ "watch": "none", "config": {}, "access_token": token });
    json!(["1", "1", topic, "phx_join", wishes]).to_string()
}

/// Connects ann to `room` in every way, removes her, and checks that each client has ended with
/// `reason` before the next message. Returns her token.
async fn remove_connected(
    cluster: &Cluster,
    backend: &Caller,
    body: Value,
    reason: &str,
) -> String {
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let token = token("ann", ALL);
    let (ann, query) = (Caller::with_key(&token), format!("access_token={token}"));
    let mut sessions = Vec::new();
    for action in [Action::Subscribe("room"), Action::Pattern("r*"), Action::Watch("room")] {
        sessions.push(open(&ann, &b).await);
        assert_eq!(sessions.last_mut().unwrap().run(action).await, Ok(()));
    }
    // An older attachment that still receives, while its session has another user.
    let mut older = open(&ann, &b).await;
    older.subscribe(&["room"], &[]).await;
    let resume_token = older.welcome.resume_token.clone();
    let hello = v1::Hello { resume_token, overlap: true, ..Default::default() };
    let bob = Caller::with_key(&self::token("bob", ALL));
    let mut bob = Session::open(&bob, &b, hello).await.unwrap();
    bob.subscribe(&["room"], &[]).await;
    sessions.push(older);
    let linger = Some(prost_types::Duration { seconds: 60, nanos: 0 });
    let lingering = Session::open(&ann, &b, v1::Hello { linger, ..Default::default() }).await;
    assert_eq!(lingering.unwrap().run(Action::Track("room")).await, Ok(()));
    assert_eq!(ann.http(&b, "PUT", "/v1/topics/room/presence/ann/1?ttl=1h", "").await.0, 200);
    let present = |node: &NodeHandle| node.replicator().count(&room(node)).presences;
    cluster.eventually("ann is present", |node| present(node) == 2).await;

    let mut pages = Vec::new();
    for topic in ["room", "realtime:room"] {
        let mut page = Browser::connect(&b, &query).await;
        page.send(join(topic, &token)).await;
        assert_eq!(page.json().await[4]["status"], "ok");
        pages.push(page);
    }
    let poller = Poller::connect(&b, &query).await;
    poller.push(&[join("room", &token)]).await;
    assert_eq!(poller.messages(1).await[0][4]["status"], "ok");
    let (web, http, headers) =
        (b.bound().web.unwrap(), b.bound().http.unwrap(), ann.http_headers());
    let mut events = EventSource::open(web, "/v1/events?topic=room", &headers).await;
    let mut presence = EventSource::open(http, "/v1/topics/room/presence", &headers).await;
    presence.expect_event("snapshot").await;
    let ann = Caller { namespace: Some("acme-1"), ..ann };
    let mut redis = ann.redis(&b).await.unwrap();
    assert_eq!(redis.first_line(&["SUBSCRIBE", "room"]).await, "*3");

    remove(backend, &a, &body).await;
    let path = "/v1/topics/room/publish?confirm=cluster";
    assert_eq!(backend.http(&a, "POST", path, "\"later\"").await.0, 200);
    assert_eq!(bob.messages(1).await[0].1, "\"later\"");

    for mut session in sessions {
        let end = loop {
            match session.next().await {
                Ok(event) => assert!(!format!("{event:?}").contains("later"), "{event:?}"),
                Err(status) => break status,
            }
        };
        assert_eq!(code(&end), reason);
    }
    for mut page in pages {
        let mut frame = page.json().await;
        while frame[3] != "phx_error" {
            assert!(!frame.to_string().contains("later"), "{frame}");
            frame = page.json().await;
        }
        assert_eq!(frame[4]["reason"], reason);
    }
    assert_eq!(poller.messages(1).await[0][4]["reason"], reason);
    assert_eq!(events.expect_event("close").await["reason"], reason);
    assert_eq!(presence.expect_event("end").await["error"]["code"], reason);
    assert!(!String::from_utf8_lossy(&redis.rest().await).contains("later"));
    cluster.eventually("ann has left", |node| present(node) == 0).await;
    token
}

fn room(node: &NodeHandle) -> waxwing_base::types::Topic {
    let namespace = waxwing_base::types::Namespace::parse("acme-1").unwrap();
    node.router().hasher().topic(&namespace, "room", 100).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_user_loses_one_topic_on_all_protocols() {
    let (cluster, backend) = cluster().await;
    let body = json!({ "user": "ann", "topic": "room" });
    let old = remove_connected(&cluster, &backend, body, "rights_changed").await;
    let (b, ann) =
        (cluster.node("b"), Caller { key: Some(old.clone()), namespace: Some("acme-1") });
    let mut session = open(&ann, &b).await;
    for (topic, expected) in [("room", Err("removed".to_owned())), ("lobby", Ok(()))] {
        for action in
            [Action::Publish, Action::Subscribe, Action::Pattern, Action::Track, Action::Watch]
        {
            let action = action(topic);
            assert_eq!(session.run(action).await, expected, "{action:?}");
            let results = [ann.run_calls(&b, action).await, ann.run_http(&b, action).await];
            assert!(results.iter().flatten().flatten().all(|it| *it == expected), "{action:?}");
            let redis = ann.run_redis(&b, action).await.unwrap_or_default();
            assert!(redis.iter().all(|it| it.is_ok() == expected.is_ok()), "{action:?}");
        }
        let (status, _) = ann.http(&b, "GET", &format!("/v1/topics/{topic}/history"), "").await;
        assert_eq!(status, if expected.is_ok() { 200 } else { 403 });
    }
    for (pattern, expected) in [("r*", Err("removed".to_owned())), ("l*", Ok(()))] {
        assert_eq!(session.run(Action::Pattern(pattern)).await, expected, "{pattern}");
    }
    let mut page = Browser::connect(&b, &format!("access_token={old}")).await;
    page.send(join("room", &old)).await;
    assert_eq!(page.json().await[4]["response"]["reason"], "removed");
    page.send(join("room", &token("ann", ALL))).await;
    assert_eq!(page.json().await[4]["status"], "ok");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_user_loses_all_topics_on_all_protocols() {
    let (cluster, backend) = cluster().await;
    let old = remove_connected(&cluster, &backend, json!({ "user": "ann" }), "revoked").await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let refused = Session::open(&Caller::with_key(&old), &b, v1::Hello::default()).await;
    assert_eq!(code(&refused.map(drop).unwrap_err()), "unauthenticated");
    remove(&backend, &a, &json!({ "user": "ann", "refuse_for": "1h" })).await;
    let mut returned = open(&Caller::with_key(&token("ann", ALL)), &b).await;
    assert_eq!(returned.run(Action::Subscribe("room")).await, Ok(()), "a token of this moment");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removal_needs_key_that_serves_the_topics() {
    let mut keys = tokens::keys();
    let [all, rooms, none] = [BACKEND, "serve = [\"room:*\"]", ALL]
        .map(|rights| Caller::with_key(&keys.add("acme-1", rights)));
    let page = Caller::with_key(&token("ann", BACKEND));
    let elsewhere = Caller { namespace: Some("acme-2"), ..all.clone() };
    let mut config = keys.config("a");
    give_disk(&mut config);
    let node = TestNode::ready(config).await;
    wait_for_quorum(&node).await;
    for (caller, user, topic, expected) in [
        (&rooms, "ann", Some("room:1"), ""),
        (&rooms, "ann", Some("lobby"), "forbidden"),
        (&rooms, "ann", None, "forbidden"),
        (&none, "ann", Some("room:1"), "forbidden"),
        (&page, "bob", Some("room:2"), "forbidden"),
        (&elsewhere, "ann", None, "other_namespace"),
        (&all, "", None, "bad_user"),
        (&all, "ann", Some(""), "topic_empty"),
    ] {
        let body = json!({ "user": user, "topic": topic }).to_string();
        let (status, answer) = caller.http(&node, "POST", "/v1/remove", &body).await;
        assert!((status == 200) == expected.is_empty() && answer.contains(expected), "{answer}");
        let (user, topic) = (user.to_owned(), topic.map(str::to_owned));
        let request = v1::RemoveUserRequest { user, topic, refuse_for: None };
        let removed = ControlClient::new(caller.service(&node).await).remove_user(request).await;
        assert_eq!(removed.err().map(|status| code(&status)).unwrap_or_default(), expected);
    }
    for body in [r#"{"user":"ann","topics":["a"]}"#, r#"{"user":"ann","refuse_for":"5"}"#] {
        assert_eq!(all.http(&node, "POST", "/v1/remove", body).await.0, 400, "{body}");
    }
}

#[tokio::test]
async fn cluster_without_disk_refuses_removals_and_join_rules() {
    let mut keys = tokens::keys();
    let admin = Caller::with_key(&keys.add("acme-1", "admin = true"));
    let node = TestNode::ready(keys.config("a")).await;
    wait_for_quorum(&node).await;
    let (status, answer) = admin.http(&node, "POST", "/v1/remove", r#"{"user":"ann"}"#).await;
    assert!(status == 409 && answer.contains("--data-dir"), "{answer}");

    let mut control = ControlClient::new(admin.service(&node).await);
    let namespace = "acme-1".to_owned();
    let request = v1::CreateNamespaceRequest { name: namespace.clone(), quota: None };
    control.create_namespace(request).await.unwrap();
    for (join, expected) in [("off", Err("no_data_dir".to_owned())), ("token", Ok(()))] {
        let (pattern, join) = ("room:*".to_owned(), Some(join.to_owned()));
        let rule = Some(v1::TopicRule { pattern, join, ..Default::default() });
        let request = v1::SetTopicRuleRequest { namespace: namespace.clone(), rule, remove: false };
        let set = control.set_topic_rule(request).await;
        assert_eq!(set.map(drop).map_err(|status| code(&status)), expected);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_without_app_file_learns_missed_removal_first() {
    let (dir, mut keys) = (tempfile::tempdir().unwrap(), tokens::keys());
    let backend = Caller::with_key(&keys.add("acme-1", BACKEND));
    keys.entries.push("[[namespace]]\nname = \"acme-1\"\n".to_owned());
    let config = |name: &str| {
        let mut config = keys.config(name);
        (config.node.data_dir, config.cluster.expect) = (Some(dir.path().join(name)), 3);
        std::fs::create_dir_all(dir.path().join(name)).unwrap();
        config
    };
    let mut cluster = Cluster::of(["a", "b", "c"].map(config)).await;
    cluster
        .eventually("all nodes vote", |node| {
            node.control().report().group.is_some_and(|it| it.voter)
        })
        .await;
    let (a, ann) = (cluster.node("a"), Caller::with_key(&token("ann", ALL)));
    // The disk of `c` is written, so the node does not wait for a copy.
    remove(&backend, &a, &json!({ "user": "bob" })).await;
    cluster.kill("c").await;
    let body = json!({ "user": "ann" }).to_string();
    until("a and b store the removal", async || {
        backend.http(&a, "POST", "/v1/remove", &body).await.0 == 200
    })
    .await;

    // A copy of the directory has what a killed process leaves.
    let (mut again, copy) = (config("c"), tempfile::tempdir().unwrap());
    std::fs::copy(dir.path().join("c/control.redb"), copy.path().join("control.redb")).unwrap();
    again.node.data_dir = Some(copy.path().to_owned());
    cluster.join(again).await;
    let c = cluster.node("c");
    let first_decision = eventually("c decides", async || {
        match ann.http(&c, "GET", "/v1/topics/room/presence", "").await {
            (503, answer) => Err(answer),
            (status, _) => Ok(status),
        }
    });
    assert_eq!(first_decision.await, 401);
}

/// The node requires no keys, as under `waxwing dev` without a file.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn handler_receives_leave_of_removed_user() {
    let handler = Backend::start(|_| async { (200, json!({})) });
    let node = web::start(|config| {
        handler.use_in(config);
        config.limits.linger = std::time::Duration::from_millis(200);
    })
    .await;
    wait_for_quorum(&node).await;
    let mut page = Browser::connect(&node, &web::token("ann")).await;
    page.join("room").await;
    remove(&Caller::default(), &node, &json!({ "user": "ann", "topic": "room" })).await;
    assert_eq!(page.json().await[4]["reason"], "rights_changed");
    page.send(json!(["2", "2", "room", "phx_join", {}]).to_string()).await;
    assert_eq!(page.json().await[4]["response"]["reason"], "removed");
    assert_eq!(handler.until("leave", 1).await[0]["user"], "ann");
    assert_eq!(handler.calls("join").len(), 1);
    assert_eq!(node.router().describe_topic(&topic(&node, "room")).local_subscriptions, 0);
}
