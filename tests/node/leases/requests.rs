//! Tests of the requests of lease holders and watchers.

use std::time::Duration;

use cluster_tests::caller::Caller;
use cluster_tests::grpc::{Session, code};
use cluster_tests::wait::within;
use tonic::Code;
use waxwing_proto::v1;
use waxwing_proto::v1::lease_event::Kind;

use super::{
    LeaseProof, Leases, TTL, acquire_request, lasting_request, now, session_request, single_node,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lease_has_one_holder_until_release_or_expiry() {
    let node = single_node().await;
    let mut leases = Leases::at(&node).await;
    let first = leases.granted(lasting_request("job")).await;
    assert_eq!(first.owner.len(), 16);
    assert_eq!(leases.rejected(acquire_request("job")).await, first.token);
    // The holder can acquire the lease again with its owner value.
    let again =
        v1::AcquireLeaseRequest { owner: first.owner.clone().into(), ..lasting_request("job") };
    assert_eq!(leases.granted(again).await.token, first.token);
    let other = leases.granted(lasting_request("other")).await;
    assert!(other.token > first.token && other.owner != first.owner);
    assert_eq!(leases.renew(&first).await.unwrap(), first.token);
    let wrong = |held: &LeaseProof| LeaseProof { owner: other.owner.clone(), ..held.clone() };
    for rejected in [
        leases.renew(&wrong(&first)).await.map(drop),
        leases.renew(&LeaseProof { token: first.token + 1, ..first.clone() }).await.map(drop),
        leases.release(&wrong(&first)).await,
        leases.release(&LeaseProof { name: "free".to_owned(), ..first.clone() }).await,
    ] {
        let rejected = rejected.unwrap_err();
        assert_eq!(
            (rejected.code(), code(&rejected)),
            (Code::FailedPrecondition, "not_held".into())
        );
    }
    assert_eq!(leases.list("", 0).await.unwrap(), (vec!["job".to_owned(), "other".to_owned()], 2));
    assert_eq!(leases.list("", 1).await.unwrap(), (vec!["job".to_owned()], 2));
    assert_eq!(leases.list("o", 0).await.unwrap(), (vec!["other".to_owned()], 1));

    // The holder acquires its lease again to get the short TTL.
    let shorten = |held: &LeaseProof| v1::AcquireLeaseRequest {
        owner: held.owner.clone().into(),
        ..acquire_request("job")
    };

    // A waiting client gets the lease as soon as it is free.
    let mut waiting = Leases::at(&node).await;
    let wait = Some(Duration::from_secs(20).try_into().unwrap());
    let waiter = async {
        let request =
            v1::AcquireLeaseRequest { wait, note: "second".to_owned(), ..lasting_request("job") };
        waiting.granted(request).await
    };
    let freed = async {
        // Renewals keep the lease for longer than its TTL.
        assert_eq!(leases.granted(shorten(&first)).await.token, first.token);
        let (clock, began) = now();
        while clock.now().since(began) < TTL * 3 / 2 {
            tokio::time::sleep(TTL / 8).await;
            leases.renew(&first).await.unwrap();
        }
        leases.release(&first).await.unwrap();
    };
    let (second, ()) = tokio::join!(waiter, freed);
    assert!(second.token > other.token);
    assert_eq!(leases.renew(&first).await.map_err(|error| code(&error)), Err("not_held".into()));
    let info = leases.info("job").await.unwrap();
    assert_eq!((info.token, &*info.note, &*info.state), (second.token, "second", "running"));

    // Without a renewal, the lease expires.
    leases.renew(&second).await.unwrap();
    let (clock, renewed) = now();
    assert_eq!(leases.granted(shorten(&second)).await.token, second.token);
    let third = waiting.granted(v1::AcquireLeaseRequest { wait, ..lasting_request("job") }).await;
    assert!(
        clock.now().since(renewed) >= TTL,
        "the lease was free after {:?}",
        clock.now().since(renewed)
    );
    assert!(third.token > second.token);
    // When the wait is over, the response names the current holder.
    let short = Some(Duration::from_millis(30).try_into().unwrap());
    let long = Some(Duration::from_secs(3_600).try_into().unwrap());
    let request =
        v1::AcquireLeaseRequest { ttl: long, owner: third.owner.into(), ..acquire_request("job") };
    assert_eq!(leases.granted(request.clone()).await.token, third.token);
    let other_holder =
        v1::AcquireLeaseRequest { wait: short, owner: second.owner.into(), ..request };
    assert_eq!(leases.rejected(other_holder).await, third.token);
}

/// An idle node checks its Raft group only once a second. With that rate, each lease but the first
/// would end almost a second late.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_lease_of_a_node_expires_promptly() {
    let node = single_node().await;
    let mut leases = Leases::at(&node).await;
    let mut times = Vec::new();
    // A busy machine delays some tries.
    while times.iter().filter(|time| **time < TTL + Duration::from_millis(500)).count() < 2 {
        assert!(times.len() < 8, "{times:?}");
        leases.granted(acquire_request("job")).await;
        let (clock, granted) = now();
        leases.wait_for("job", |info| info.is_none()).await;
        times.push(clock.now().since(granted));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_lease_requests_are_rejected() {
    let node = single_node().await;
    let mut leases = Leases::at(&node).await;
    let held = leases.granted(lasting_request("job")).await;
    let ttl = |seconds: i64| Some(prost_types::Duration { seconds, nanos: 0 });
    let timed = |ttl| v1::AcquireLeaseRequest { ttl, ..acquire_request("x") };
    let session = Session::open(&Caller::default(), &node, v1::Hello::default()).await;
    let session = session.unwrap();
    for (request, expected) in [
        (timed(None), "unlawful"),
        (timed(ttl(0)), "unlawful"),
        (timed(ttl(-5)), "invalid"),
        (timed(ttl(24 * 3_600 + 1)), "unlawful"),
        (timed(ttl(i64::MAX)), "unlawful"),
        (acquire_request(""), "unlawful"),
        (acquire_request(&"x".repeat(257)), "unlawful"),
        (acquire_request("a\nb"), "unlawful"),
        (v1::AcquireLeaseRequest { note: "a\u{7}".to_owned(), ..acquire_request("x") }, "unlawful"),
        (v1::AcquireLeaseRequest { note: "x".repeat(201), ..acquire_request("x") }, "unlawful"),
        (
            v1::AcquireLeaseRequest { owner: vec![1; 15].into(), ..acquire_request("x") },
            "bad_owner",
        ),
        (
            v1::AcquireLeaseRequest { owner: vec![1; 16].into(), ..session_request("x", &session) },
            "bad_owner",
        ),
        (
            v1::AcquireLeaseRequest { session: vec![1; 15].into(), ..acquire_request("x") },
            "bad_resume_token",
        ),
        (v1::AcquireLeaseRequest { wait: ttl(-1), ..acquire_request("x") }, "invalid"),
    ] {
        let rejected = leases.acquire(request.clone()).await.unwrap_err();
        assert_eq!(
            (rejected.code(), &*code(&rejected)),
            (Code::InvalidArgument, expected),
            "{request:?}"
        );
    }
    let unknown_session =
        v1::AcquireLeaseRequest { session: vec![1; 16].into(), ..acquire_request("x") };
    let rejected = leases.acquire(unknown_session).await.unwrap_err();
    assert_eq!(code(&rejected), "session_not_here");
    for (request, expected) in [
        (LeaseProof { token: 0, ..held.clone() }, "bad_lease_token"),
        (LeaseProof { owner: vec![], ..held.clone() }, "bad_owner"),
        (LeaseProof { owner: vec![1; 17], ..held.clone() }, "bad_owner"),
        (LeaseProof { name: String::new(), ..held.clone() }, "unlawful"),
    ] {
        for rejected in [leases.renew(&request).await.map(drop), leases.release(&request).await] {
            let rejected = rejected.unwrap_err();
            assert_eq!((rejected.code(), &*code(&rejected)), (Code::InvalidArgument, expected));
        }
    }
    let name = held.name.clone();
    let (owner, token) = (held.owner.clone().into(), held.token);
    let renew = v1::RenewLeaseRequest { name, owner, token, ttl: ttl(0), ..Default::default() };
    let rejected = leases.0.renew_lease(renew).await.unwrap_err();
    assert_eq!(code(&rejected), "unlawful");
    let both = v1::WatchLeasesRequest { prefix: "a".to_owned(), name: "a".to_owned() };
    assert_eq!(leases.watch(both).await.err().map(|error| code(&error)), Some("unlawful".into()));
    assert_eq!(leases.list("", 0).await.unwrap().1, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lease_watcher_receives_current_leases_then_changes() {
    let node = single_node().await;
    let mut leases = Leases::at(&node).await;
    let day = Some(Duration::from_secs(24 * 3_600).try_into().unwrap());
    let long_request = |name: &str| v1::AcquireLeaseRequest { ttl: day, ..acquire_request(name) };
    let (a, b) =
        (leases.granted(long_request("w:a")).await, leases.granted(long_request("w:b")).await);
    leases.granted(long_request("other")).await;
    let prefix_request = v1::WatchLeasesRequest { prefix: "w:".to_owned(), ..Default::default() };
    let mut watch = leases.watch(prefix_request).await.unwrap();
    let name_request = v1::WatchLeasesRequest { name: "w:c".to_owned(), ..Default::default() };
    let mut one = leases.watch(name_request).await.unwrap();
    assert_eq!(watch.held().await, (a.name.clone(), a.token));
    assert_eq!(watch.held().await, (b.name.clone(), b.token));
    assert_eq!(watch.next().await, Kind::Current(true));
    assert_eq!(one.next().await, Kind::Current(true));
    // The watcher receives no events for renewals and for other leases.
    leases.renew(&a).await.unwrap();
    leases.granted(long_request("other2")).await;
    leases.release(&a).await.unwrap();
    assert_eq!(watch.next().await, Kind::Free(a.name.clone()));
    let c = leases.granted(long_request("w:c")).await;
    assert_eq!(watch.held().await, (c.name.clone(), c.token));
    assert_eq!(one.held().await, (c.name.clone(), c.token));
    // A slow reader can miss events, but always receives the last one.
    let mut last = c;
    for _ in 0..100 {
        leases.release(&last).await.unwrap();
        last = leases.granted(long_request("w:c")).await;
    }
    while one.next().await.token() != Some(last.token) {}
    // A watch counts as a session and ends like one.
    node.broker().close_all("closed by a test");
    let ended = loop {
        match within("the stream ends", watch.0.message()).await {
            Ok(Some(_)) => {}
            Ok(None) => panic!("the stream ended without an error"),
            Err(status) => break status,
        }
    };
    assert_eq!(code(&ended), "node_closes");
}

trait Token {
    fn token(&self) -> Option<u64>;
}

impl Token for Kind {
    fn token(&self) -> Option<u64> {
        match self {
            Self::Held(info) => Some(info.token),
            _ => None,
        }
    }
}
