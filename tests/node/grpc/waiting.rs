//! A request waits only for earlier requests that concern it.

use std::time::Duration;

use cluster_tests::caller::Caller;
use cluster_tests::grpc::{Session, confirmed, names, pairs, publish};
use cluster_tests::in_process::Cluster;
use waxwing_config::Config;
use waxwing_proto::v1::Hello;
use waxwing_proto::v1::request::Kind;

fn subscribe(topic: &str) -> Kind {
    Kind::Subscribe(names(&[topic], &[]))
}

fn unsubscribe(topic: &str) -> Kind {
    Kind::Unsubscribe(names(&[topic], &[]))
}

async fn two_nodes() -> (Cluster, Session) {
    let cluster = Cluster::proxied(["b", "a"].map(|name| {
        let mut config = Config::for_test(name);
        config.limits.confirm = Duration::from_secs(3_600);
        config
    }))
    .await;
    let session = Session::open(&Caller::default(), &cluster.node("a"), Hello::default()).await;
    (cluster, session.unwrap())
}

#[tokio::test]
async fn publish_passes_users_who_come_and_go() {
    let (cluster, mut session) = two_nodes().await;
    session.subscribe(&["old"], &[]).await;
    let links = [cluster.connections("a", "b"), cluster.connections("b", "a")];
    links.iter().for_each(|link| link.hold());
    let new = names(&["new"], &["new:*"]);
    let changes = [Kind::Subscribe(new.clone()), unsubscribe("old"), Kind::Unsubscribe(new)];
    session.send((1..).zip(changes).chain([(4, confirmed("news", ""))]).collect()).await;
    assert_eq!(session.reply().await.id, 4);
    links.iter().for_each(|link| link.release());
    for id in 1..=3 {
        assert_eq!(session.error_code().await, (id, String::new()));
    }
}

#[tokio::test]
async fn delayed_session_receives_empty_frames() {
    let (cluster, mut session) = two_nodes().await;
    let links = [cluster.connections("a", "b"), cluster.connections("b", "a")];
    links.iter().for_each(|link| link.hold());
    let changes = [subscribe("room"), unsubscribe("room"), publish("room", "waits")];
    session.send((1..).zip(changes).collect()).await;
    // A quiet session would receive its first one after 10 seconds.
    let frame = tokio::time::timeout(Duration::from_secs(9), session.frame()).await;
    assert_eq!(frame.expect("an empty frame arrives").events, []);
}

#[tokio::test]
async fn publish_follows_waiting_subscribe_to_its_topic() {
    let (_cluster, mut session) = two_nodes().await;
    let changes = [subscribe("room"), unsubscribe("room"), subscribe("room")];
    session.send((1..).zip(changes).chain([(0, publish("room", "back"))]).collect()).await;
    for id in 1..=3 {
        assert_eq!(session.reply().await.id, id);
    }
    assert_eq!(session.messages(1).await, pairs(&[("room", "back")]));
}

#[tokio::test]
async fn subscribe_at_limit_follows_waiting_unsubscribe() {
    let cluster = Cluster::start_with(&["a", "b"], |config| config.limits.subscriptions = 1).await;
    let session = Session::open(&Caller::default(), &cluster.node("a"), Hello::default()).await;
    let mut session = session.unwrap();
    session.send(vec![(1, subscribe("x")), (2, unsubscribe("x")), (3, subscribe("y"))]).await;
    for id in 1..=3 {
        let reply = session.reply().await;
        assert_eq!((reply.id, &reply.topics[0].error), (id, &None));
    }
}
