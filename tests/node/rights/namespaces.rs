//! Tests of the separation between namespaces.

use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::Session;
use cluster_tests::in_process::Cluster;
use waxwing_proto::v1;

use super::{ALL, Keys};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn namespaces_share_nothing() {
    let mut keys = Keys::default();
    let (acme, shop) =
        (Caller::with_key(&keys.add("acme", ALL)), Caller::with_key(&keys.add("shop", ALL)));
    let cluster = Cluster::of(["a", "b"].map(|name| keys.config(name))).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));

    // Both namespaces use the same topics, on both nodes.
    let mut shop_session = Session::open(&shop, &b, v1::Hello::default()).await.unwrap();
    assert_eq!(shop_session.run(Action::Subscribe("room")).await, Ok(()));
    assert_eq!(shop_session.run(Action::Pattern("*")).await, Ok(()));
    let mut redis = shop.redis(&b).await.unwrap();
    redis.call(&[b"HELLO", b"3"]).await;
    redis.call(&[b"SSUBSCRIBE", b"room"]).await;
    let mut acme_session = Session::open(&acme, &a, v1::Hello::default()).await.unwrap();
    assert_eq!(acme_session.run(Action::Track("room")).await, Ok(()));
    for node in [&a, &b] {
        for topic in ["room", "other"] {
            let (status, response) = acme
                .http(node, "POST", &format!("/v1/topics/{topic}/publish?confirm=cluster"), "acme")
                .await;
            assert!(status == 200 && response.contains("\"subscriptions\":0"), "{response}");
        }
        let mut sharded = acme.redis(node).await.unwrap();
        assert_eq!(sharded.first_line(&["SPUBLISH", "room", "acme"]).await, ":0");
        assert_eq!(sharded.first_line(&["PUBSUB", "CHANNELS"]).await, "*0");
        assert_eq!(sharded.first_line(&["PUBSUB", "SHARDCHANNELS"]).await, "*0");
        assert_eq!(sharded.first_line(&["PUBSUB", "NUMPAT"]).await, ":0");
    }
    let (_, response) =
        shop.http(&b, "POST", "/v1/topics/room/publish?confirm=cluster", "shop").await;
    assert!(response.contains("\"subscriptions\":1"), "{response}");
    assert_eq!(shop_session.texts_until("shop").await, ["shop"]);
    let mut sharded = shop.redis(&a).await.unwrap();
    assert_eq!(sharded.first_line(&["SPUBLISH", "room", "x"]).await, ":1");

    for (client, expected) in [(&acme, "\"presences\":1"), (&shop, "\"presences\":0")] {
        let (_, response) = client.http(&a, "GET", "/v1/topics/room/presence/count", "").await;
        assert!(response.contains(expected), "{response}");
    }
    // A resume token isn't valid in another namespace.
    let v1::Welcome { resume_token, epoch, session_id, .. } = acme_session.welcome.clone();
    let hello = v1::Hello { resume_token, epoch, ..Default::default() };
    let other = Session::open(&shop, &a, hello).await.unwrap();
    assert!(!other.welcome.resumed && other.welcome.session_id != session_id);
    assert_eq!(acme_session.run(Action::Publish("room")).await, Ok(()));
}
