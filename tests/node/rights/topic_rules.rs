//! Tests of topic rules and disconnected users, which the cluster stores.

use cluster_tests::caller::{Action, Caller, Service};
use cluster_tests::grpc::{Session, code};
use cluster_tests::in_process::{Cluster, TestNode, give_disk};
use tonic::{Code, Status};
use waxwing_control::model::ControlState;
use waxwing_node::NodeHandle;
use waxwing_proto::v1;
use waxwing_proto::v1::control_client::ControlClient;

use super::{ALL, Keys, tokens};

/// Two nodes with one Raft group and the namespaces `acme-*`, and the control service of node `a`.
async fn cluster() -> (Cluster, ControlClient<Service>) {
    let mut keys = tokens::keys();
    let admin = Caller::with_key(&keys.add("default", "admin = true"));
    let cluster = Cluster::start_with(&["a", "b"], |config| {
        (config.security.access, config.cluster.expect) = (Some(keys.access()), 2);
        give_disk(config);
    })
    .await;
    cluster.eventually("all nodes know the leader", |node| node.control().is_led()).await;
    let mut control = ControlClient::new(admin.service(&cluster.node("a")).await);
    let namespace = v1::CreateNamespaceRequest { name: "acme-*".to_owned(), quota: None };
    control.create_namespace(namespace).await.unwrap();
    (cluster, control)
}

async fn open(client: &Caller, node: &NodeHandle) -> Result<Session, Status> {
    Session::open(client, node, v1::Hello::default()).await
}

fn request(pattern: &str, join: Option<&str>, remove: bool) -> v1::SetTopicRuleRequest {
    let (pattern, join) = (pattern.to_owned(), join.map(str::to_owned));
    let rule = Some(v1::TopicRule { pattern, join, ..Default::default() });
    v1::SetTopicRuleRequest { namespace: "acme-*".to_owned(), rule, remove }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rule_closes_topic_on_all_nodes() {
    let (cluster, mut control) = cluster().await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let client = Caller::with_key(&tokens::with_rights("acme-1", ALL));
    let mut in_room = open(&client, &b).await.unwrap();
    let mut in_lobby = open(&client, &b).await.unwrap();
    for (session, topic) in [(&mut in_room, "room:1"), (&mut in_lobby, "lobby")] {
        assert_eq!(session.run(Action::Subscribe(topic)).await, Ok(()));
    }
    let invalid = control.set_topic_rule(request("", Some("off"), false)).await.unwrap_err();
    assert_eq!(code(&invalid), "bad_rule");
    assert_eq!(a.control().read(ControlState::format), 1, "an earlier version can still join");

    let set = control.set_topic_rule(request("room:*", Some("off"), false)).await.unwrap();
    let v1::SetTopicRuleResponse { namespace, not_applied } = set.into_inner();
    assert_eq!(not_applied, [""; 0]);
    assert_eq!(namespace.unwrap().rules.len(), 1);
    assert_eq!(a.control().read(ControlState::format), 2);
    // All nodes apply the rule before the response.
    let mut again = open(&client, &b).await.unwrap();
    assert_eq!(again.run(Action::Subscribe("room:2")).await, Err("topic_off".to_owned()));
    assert_eq!(again.run(Action::Pattern("*")).await, Err("topic_off".to_owned()));
    assert_eq!(again.run(Action::Watch("room:2")).await, Err("topic_off".to_owned()));
    assert_eq!(again.run(Action::Subscribe("lobby")).await, Ok(()));
    assert_eq!(code(&in_room.end().await), "topic_off");
    assert_eq!(in_lobby.run(Action::Publish("lobby")).await, Ok(()));

    let removed = control.set_topic_rule(request("room:*", None, true)).await.unwrap();
    assert!(removed.into_inner().namespace.unwrap().rules.is_empty());
    assert_eq!(again.run(Action::Subscribe("room:2")).await, Ok(()));
    let missing = control.set_topic_rule(request("room:*", None, true)).await.unwrap_err();
    assert_eq!((missing.code(), code(&missing)), (Code::NotFound, "no_rule".to_owned()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn access_file_overrides_rules_of_the_cluster() {
    let mut keys = Keys::default();
    let admin = Caller::with_key(&keys.add("default", "admin = true"));
    keys.entries.push("[[namespace]]\nname = \"default\"\n".to_owned());
    let mut config = keys.config("a");
    give_disk(&mut config);
    let node = TestNode::ready(config).await;
    let mut control = ControlClient::new(admin.service(&node).await);
    let name = "default".to_owned();
    let missing = control.get_namespace(v1::GetNamespaceRequest { name: name.clone() }).await;
    let missing = missing.unwrap_err();
    assert_eq!(code(&missing), "no_namespace");
    assert!(missing.message().contains("access file"), "{missing:?}");

    let namespace = v1::CreateNamespaceRequest { name: name.clone(), quota: None };
    assert!(control.create_namespace(namespace).await.unwrap().into_inner().overridden);
    let rule = v1::SetTopicRuleRequest { namespace: name, ..request("room:*", Some("off"), false) };
    let set = control.set_topic_rule(rule).await.unwrap().into_inner();
    assert_eq!(set.not_applied, ["a"]);
    assert!(set.namespace.unwrap().overridden);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disconnected_user_returns_with_a_new_token_only() {
    let (cluster, mut control) = cluster().await;
    let b = cluster.node("b");
    let client = |user: &str, iat: u64| {
        let token = tokens::with_claims(|it| (it.sub, it.iat) = (user.to_owned(), Some(iat)));
        Caller::with_key(&token)
    };
    let now_s = tokens::now_s();
    let (ann, bob) = (client("ann", now_s - 100), client("bob", now_s - 100));
    let mut sessions = [open(&ann, &b).await.unwrap(), open(&bob, &b).await.unwrap()];
    let request = v1::DisconnectUserRequest {
        namespace: "acme-1".to_owned(),
        user: "ann".to_owned(),
        refuse_for: None,
    };
    let elsewhere = v1::DisconnectUserRequest { namespace: "shop".to_owned(), ..request.clone() };
    let unknown = control.disconnect_user(elsewhere).await.unwrap_err();
    assert_eq!(code(&unknown), "no_namespace");
    let format = cluster.node("a").control().read(ControlState::format);
    assert_eq!(format, 1, "an earlier version can still join");
    control.disconnect_user(request.clone()).await.unwrap();
    assert_eq!(code(&sessions[0].end().await), "revoked");
    let refused = open(&ann, &b).await.map(drop).unwrap_err();
    assert_eq!(refused.code(), Code::Unauthenticated, "{refused:?}");
    let mut returned = open(&client("ann", now_s + 100), &b).await.unwrap();
    for session in [&mut returned, &mut sessions[1]] {
        assert_eq!(session.run(Action::Publish("room:1")).await, Ok(()));
    }
    let without_user = v1::DisconnectUserRequest { user: String::new(), ..request };
    let invalid = control.disconnect_user(without_user).await.unwrap_err();
    assert_eq!(invalid.code(), Code::InvalidArgument);
}
