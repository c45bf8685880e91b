//! What an operator can do about a client from any node: follow its topic, send a test message, and
//! disconnect it.

use std::collections::BTreeSet;

use cluster_tests::caller::Caller;
use cluster_tests::grpc::{Session, code};
use cluster_tests::in_process::{Cluster, publish, texts, topic};
use cluster_tests::wait::within;
use waxwing_base::types::Namespace;
use waxwing_broker::{AuthContext, BrokerError, View};
use waxwing_proto::v1;
use waxwing_status::{Answer, TopicName};

use super::{ask, until_answer};

/// Waits until all nodes know of this many subscriptions.
async fn until_subscribed(cluster: &Cluster, name: &str, subscriptions: u64) {
    cluster
        .eventually("all nodes know the subscriptions", |node| {
            let report = node.router().describe_topic(&topic(node, name));
            let of_peers: u64 = report.members.iter().map(|(_, count)| count).sum();
            report.local_subscriptions + of_peers == subscriptions
        })
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn followed_topic_shows_messages_of_all_nodes() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let (subscriber, mut events) = cluster.subscriber("b", "room").await;
    let a = cluster.node("a");
    let name = TopicName { namespace: String::new(), topic: "room".to_owned() };
    let shop = View::Namespace(Namespace::parse("shop").unwrap());
    let of_default = TopicName { namespace: "default".to_owned(), ..name.clone() };
    assert_eq!(a.status().follow(&of_default, &shop), Err(BrokerError::OtherNamespace));
    a.status().follow(&name, &View::All).unwrap();
    until_subscribed(&cluster, "room", 2).await;

    let (on_a, _) = cluster.client("a").await;
    publish(&on_a, "room", "secret of a").await;
    publish(&subscriber, "room", "secret of b").await;
    let has_both = |answer: &Answer| answer.messages.len() == 2;
    let answer = until_answer(&a, ("room", ""), "both messages are recorded", has_both).await;
    assert_eq!(answer.cause.code, "all_well");
    let nodes: BTreeSet<&str> = answer.messages.iter().map(|message| &*message.node).collect();
    assert_eq!(nodes, BTreeSet::from(["a", "b"]));
    assert!(answer.messages.iter().all(|it| it.receivers == Some(1) && it.bytes == 11));
    assert!(!format!("{answer:?}").contains("secret"), "{answer:#?}");
    // The operator is no subscriber.
    assert_eq!(answer.topics.iter().map(|facts| facts.subscriptions).sum::<u64>(), 1);

    let auth = AuthContext::anonymous(Namespace::default());
    let tested = within("the message is sent", a.status().send_test(&auth, "room")).await.unwrap();
    let nodes: Vec<_> =
        tested.nodes.iter().map(|it| (&*it.name, it.receivers, it.has_subscribers)).collect();
    assert_eq!((tested.receivers, nodes), (1, vec![("a", 0, false), ("b", 1, true)]));
    assert_eq!(texts(&mut events, 3).await[2], r#"{"test":true}"#);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answer_lists_kept_messages_without_content() {
    let cluster = Cluster::with_history(&["a", "b"]).await;
    let (subscriber, _events) = cluster.subscriber("b", "history:room").await;
    publish(&subscriber, "history:room", "secret").await;
    for node in ["a", "b"] {
        let answer = ask(&cluster.node(node), "history:room", "", &View::All).await;
        let [message] = &answer.messages[..] else { panic!("{answer:#?}") };
        assert_eq!((&*message.node, message.bytes, message.receivers), ("b", 6, None));
        assert_eq!(answer.cause.code, "all_well");
        assert!(!format!("{answer:?}").contains("secret"), "{answer:#?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn operator_disconnects_client_of_another_node() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let opened = Session::open(&Caller::default(), &b, v1::Hello::default()).await;
    let mut session = opened.expect("the node requires no key");
    let id = session.welcome.session_id.clone();
    assert_eq!(ask(&a, &id, "", &View::All).await.total, 1);
    within("the session ends", a.status().disconnect(&id)).await.unwrap();
    assert_eq!(code(&session.end().await), "killed");
    for unknown in [&*id, "no session"] {
        let error = within("all nodes answer", a.status().disconnect(unknown)).await.unwrap_err();
        assert!(matches!(error, BrokerError::UnknownSession(_)), "{error}");
    }
}
