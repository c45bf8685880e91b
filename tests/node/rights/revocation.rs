//! Tests of revoked, changed and expired keys.

use std::time::{Duration, UNIX_EPOCH};

use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::{Session, code};
use cluster_tests::in_process::{Cluster, TestNode};
use cluster_tests::wait::{TIMEOUT, until};
use tonic::Code;
use waxwing_node::telemetry::LogLevel;
use waxwing_node::{Environment, Node};
use waxwing_proto::v1;
use waxwing_runtime::supervise::Clock;

use super::{ALL, Keys};
use crate::time::skip;

#[tokio::test]
async fn revoked_or_expired_key_ends_its_sessions() {
    let mut keys = Keys::default();
    let (valid, revoked) =
        (Caller::with_key(&keys.add("default", ALL)), Caller::with_key(&keys.add("default", ALL)));
    let changed = Caller::with_key(&keys.add("default", ALL));
    let mut config = keys.config("a");
    config.limits.linger = Duration::from_secs(600);
    // The thread that accepts Redis connections doesn't skip time.
    config.limits.handshake = Duration::from_secs(600);
    let clock = Clock::at(Clock::new().unix_ms());
    let environment = Environment { clock, ..Environment::of_host() };
    let running = Node::start_in(config, LogLevel::detached(), environment).await.unwrap();
    let node = running.handle();
    until("the node is ready", async || node.status().ready().is_ok()).await;
    let soon = UNIX_EPOCH + Duration::from_millis(clock.unix_ms()) + TIMEOUT;
    let rights = format!("{ALL}\nexpires = {}", humantime::format_rfc3339_seconds(soon));
    let expiring = Caller::with_key(&keys.add("default", &rights));
    assert_eq!(node.broker().set_access(&keys.access()), Some(0));
    let mut open = Vec::new();
    for client in [&valid, &revoked, &changed, &expiring] {
        let mut session = Session::open(client, &node, v1::Hello::default()).await.unwrap();
        assert_eq!(session.run(Action::Track("room")).await, Ok(()));
        open.push((session, client.redis(&node).await.unwrap()));
    }
    let [
        (mut valid_session, mut valid_redis),
        (mut revoked_session, revoked_redis),
        (mut changed_session, _changed_redis),
        (mut expired_session, expired_redis),
    ] = <[_; 4]>::try_from(open).ok().unwrap();
    let count = async || valid.http(&node, "GET", "/v1/topics/room/presence/count", "").await.1;
    assert!(count().await.contains("\"presences\":4"));
    // The key's lingering sessions end, too.
    let mut lingering = Session::open(&revoked, &node, v1::Hello::default()).await.unwrap();
    assert_eq!(lingering.run(Action::Track("room")).await, Ok(()));
    drop(lingering);
    until("the session lingers", async || node.broker().session_counts().lingering > 0).await;

    keys.entries.remove(1);
    keys.entries[1] = keys.entries[1].replace("publish = [\"*\"]", "publish = [\"a\"]");
    assert_eq!(node.broker().set_access(&keys.access()), Some(5));
    for session in [&mut revoked_session, &mut changed_session] {
        let status = session.end().await;
        assert_eq!((status.code(), code(&status)), (Code::Unauthenticated, "revoked".to_owned()));
    }
    revoked_redis.rest().await;
    assert!(count().await.contains("\"presences\":2"), "{}", count().await);
    assert!(revoked.redis(&node).await.is_err());
    assert_eq!(valid_session.run(Action::Publish("room")).await, Ok(()));
    assert!(valid_redis.first_line(&["PUBLISH", "room", "x"]).await.starts_with(':'));

    skip(TIMEOUT).await;
    let status = expired_session.end().await;
    assert_eq!((status.code(), code(&status)), (Code::Unauthenticated, "expired".to_owned()));
    expired_redis.rest().await;
    assert!(expiring.redis(&node).await.is_err());
}

#[tokio::test]
async fn http_presences_leave_with_their_key() {
    let mut keys = Keys::default();
    let (valid, revoked) =
        (Caller::with_key(&keys.add("default", ALL)), Caller::with_key(&keys.add("default", ALL)));
    let node = TestNode::ready(keys.config("a")).await;
    let soon = UNIX_EPOCH + Duration::from_millis(Clock::new().unix_ms()) + TIMEOUT;
    let rights = format!("{ALL}\nexpires = {}", humantime::format_rfc3339_seconds(soon));
    let expiring = Caller::with_key(&keys.add("default", &rights));
    assert_eq!(node.broker().set_access(&keys.access()), Some(0));
    let put = async |client: &Caller, key: &str| {
        let path = format!("/v1/topics/room/presence/{key}/i?ttl=1h");
        let (status, response) = client.http(&node, "PUT", &path, "").await;
        assert_eq!(status, 200, "{response}");
    };
    for (client, key) in
        [(&valid, "s"), (&revoked, "g"), (&revoked, "taken-over"), (&expiring, "e")]
    {
        put(client, key).await;
    }
    put(&valid, "taken-over").await;
    put(&revoked, "deleted").await;
    valid.http(&node, "DELETE", "/v1/topics/room/presence/deleted/i", "").await;
    let listed = async || {
        let (_, response) = valid.http(&node, "GET", "/v1/topics/room/presence", "").await;
        ["s", "g", "taken-over", "deleted", "e"]
            .into_iter()
            .filter(|key| response.contains(&format!("\"key\":\"{key}\"")))
            .collect::<Vec<_>>()
    };
    assert_eq!(listed().await, ["s", "g", "taken-over", "e"]);
    keys.entries.remove(1);
    assert_eq!(node.broker().set_access(&keys.access()), Some(0));
    assert_eq!(listed().await, ["s", "taken-over", "e"]);
    skip(TIMEOUT).await;
    until("the presence of the expired key leaves", async || listed().await == ["s", "taken-over"])
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn presence_renewed_with_other_key_survives_revocation() {
    let mut keys = Keys::default();
    let (valid, revoked) =
        (Caller::with_key(&keys.add("default", ALL)), Caller::with_key(&keys.add("default", ALL)));
    let cluster = Cluster::of(["a", "b"].map(|name| keys.config(name))).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let is_owned_by = async |owner: &str| {
        let expected = format!("\"node\":\"{owner}\"");
        for node in [&a, &b] {
            let knows = async || valid.http(node, "GET", LIST, "").await.1.contains(&expected);
            until("the node knows the owner", knows).await;
        }
    };
    let entry = format!("{LIST}/k/i?ttl=1h");
    assert_eq!(revoked.http(&b, "PUT", &entry, "").await.0, 200);
    is_owned_by("b").await;
    assert_eq!(valid.http(&a, "PUT", &entry, "").await.0, 200);
    is_owned_by("a").await;
    keys.entries.remove(1);
    for node in [&b, &a] {
        assert_eq!(node.broker().set_access(&keys.access()), Some(0));
    }
    // Changes arrive in order. When both nodes list this presence, they have processed the
    // revocation.
    assert_eq!(valid.http(&b, "PUT", &format!("{LIST}/mark/i?ttl=1h"), "").await.0, 200);
    is_owned_by("b").await;
    is_owned_by("a").await;
}

const LIST: &str = "/v1/topics/room/presence";
