//! Tests of the rights to leases.

use std::collections::BTreeSet;

use cluster_tests::caller::Caller;
use cluster_tests::grpc::{Session, code};
use cluster_tests::in_process::{TestNode, wait_for_quorum};
use cluster_tests::wait::{until, within};
use tonic::Code;
use waxwing_proto::v1;
use waxwing_proto::v1::lease_event::Kind;

use super::{LeaseProof, Leases, acquire_request, lasting_request, session_request};
use crate::rights::Keys;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leases_need_right_and_belong_to_namespace() {
    let mut keys = Keys::default();
    let rights = "lease = [\"job:*\"]\ndeny_lease = [\"job:secret\"]";
    let key = keys.add("acme", rights);
    let (other, none) =
        (keys.add("shop", "lease = [\"*\"]"), keys.add("acme", "publish = [\"*\"]"));
    let (watcher, admin) = (keys.add("acme", "observe = true"), keys.add("ops", "admin = true"));
    let node = TestNode::ready(keys.config("a")).await;
    wait_for_quorum(&node).await;
    let mut leases = Leases::of(&Caller::with_key(&key), &node).await;
    let mut others = Leases::of(&Caller::with_key(&other), &node).await;
    let held = leases.granted(lasting_request("job:1")).await;
    let secret = others.granted(lasting_request("job:secret")).await;
    // Another namespace has its own lease with the same name.
    assert!(others.granted(lasting_request("job:1")).await.token != held.token);
    for name in ["job:secret", "job", "cron"] {
        let rejected = leases.acquire(acquire_request(name)).await.unwrap_err();
        assert_eq!((rejected.code(), &*code(&rejected)), (Code::PermissionDenied, "forbidden"));
        let held = LeaseProof { name: name.to_owned(), ..secret.clone() };
        assert_eq!(code(&leases.renew(&held).await.unwrap_err()), "forbidden");
        assert_eq!(code(&leases.release(&held).await.unwrap_err()), "forbidden");
    }
    let other_holder = LeaseProof { name: held.name.clone(), ..secret };
    assert_eq!(code(&leases.release(&other_holder).await.unwrap_err()), "not_held");
    let job = vec!["job:1".to_owned()];
    assert_eq!(leases.list("", 0).await.unwrap(), (job.clone(), 1));
    assert_eq!(others.list("", 0).await.unwrap().1, 2);
    let mut without = Leases::of(&Caller::with_key(&none), &node).await;
    assert_eq!(code(&without.acquire(acquire_request("job:1")).await.unwrap_err()), "forbidden");
    assert_eq!(code(&without.list("", 0).await.unwrap_err()), "forbidden");
    let all = v1::WatchLeasesRequest::default;
    assert_eq!(without.watch(all()).await.err().map(|e| code(&e)), Some("forbidden".into()));
    let name = v1::WatchLeasesRequest { name: "job:secret".to_owned(), ..all() };
    assert_eq!(leases.watch(name).await.err().map(|e| code(&e)), Some("forbidden".into()));
    // A key with the right `observe` can list the leases of its namespace, but can't acquire one.
    let mut observer = Leases::of(&Caller::with_key(&watcher), &node).await;
    assert_eq!(observer.list("", 0).await.unwrap(), (job.clone(), 1));
    assert_eq!(code(&observer.acquire(acquire_request("job:1")).await.unwrap_err()), "forbidden");
    let of_acme = Caller { namespace: Some("acme"), ..Caller::with_key(&admin) };
    let mut admin = Leases::of(&of_acme, &node).await;
    assert_eq!(admin.list("", 0).await.unwrap(), (job, 1));
    assert_eq!(code(&admin.acquire(acquire_request("job:1")).await.unwrap_err()), "forbidden");
    let other_client = Caller { namespace: Some("acme"), ..Caller::with_key(&other) };
    let mut other_client = Leases::of(&other_client, &node).await;
    for rejected in [
        other_client.list("", 0).await.map(drop),
        other_client.watch(all()).await.map(drop),
        other_client.acquire(acquire_request("job:1")).await.map(drop),
    ] {
        assert_eq!(code(&rejected.unwrap_err()), "other_namespace");
    }

    // A key can't use a session of another namespace.
    let session =
        Session::open(&Caller::with_key(&key), &node, v1::Hello::default()).await.unwrap();
    let by_other = others.acquire(session_request("job:2", &session)).await.unwrap_err();
    assert_eq!(code(&by_other), "session_not_here");
    let mut watch = leases.watch(all()).await.unwrap();
    assert_eq!(watch.held().await.0, "job:1");
    assert_eq!(watch.next().await, Kind::Current(true));
    let session_lease = leases.granted(session_request("job:2", &session)).await;
    assert_eq!(watch.held().await, ("job:2".to_owned(), session_lease.token));
    // Revoking a key ends its sessions and watches, and releases its leases at once.
    let mut left = Keys::default();
    left.add("acme", "publish = [\"*\"]");
    node.broker().set_access(&left.access());
    others = observer;
    let mut events = BTreeSet::new();
    while let Ok(Some(event)) = within("the watch ends", watch.0.message()).await {
        events.insert(format!("{:?}", event.kind));
    }
    let control = node.control();
    until("the lease is free", async || {
        !control.state().leases().any(|(key, _)| &*key.name == "job:2")
    })
    .await;
    assert_eq!(code(&others.list("", 0).await.unwrap_err()), "unauthenticated");
}
