//! Tests of leases that a session holds.

use std::time::Duration;

use cluster_tests::caller::Caller;
use cluster_tests::cli;
use cluster_tests::grpc::{Session, code};
use cluster_tests::in_process::Cluster;
use cluster_tests::wait::{TIMEOUT, within};
use tonic::Code;
use waxwing_config::Config;
use waxwing_proto::v1;

use super::{Leases, TTL, acquire_request, lasting_request, now, session_request, wait_for_voters};

/// Waits until the leader has expired a new lease whose TTL is longer than `TTL`.
async fn outlast_ttl(leases: &mut Leases) {
    let ttl = Some((TTL + TTL / 2).try_into().unwrap());
    leases.granted(v1::AcquireLeaseRequest { ttl, ..acquire_request("timer") }).await;
    let wait = Some(TIMEOUT.try_into().unwrap());
    let next = leases.granted(v1::AcquireLeaseRequest { wait, ..lasting_request("timer") }).await;
    leases.release(&next).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn session_keeps_its_leases_until_it_ends() {
    let mut cluster = Cluster::start(&["a", "b", "c"]).await;
    wait_for_voters(&cluster).await;
    let client = Caller::default();
    let (a, b, c) = (cluster.node("a"), cluster.node("b"), cluster.node("c"));
    let (mut at_a, mut at_b) = (Leases::at(&a).await, Leases::at(&b).await);

    // The TTL doesn't run while the session is attached. A bye releases the lease at once.
    let session = Session::open(&client, &a, hello(TIMEOUT)).await.unwrap();
    let elsewhere = at_b.acquire(session_request("bye", &session)).await.unwrap_err();
    assert_eq!(code(&elsewhere), "session_not_here");
    let day = Some(Duration::from_secs(24 * 3_600).try_into().unwrap());
    let long_request = v1::AcquireLeaseRequest { ttl: day, ..session_request("bye", &session) };
    let (bye, kept) =
        (at_a.granted(long_request).await, at_a.granted(session_request("kept", &session)).await);
    assert!(bye.owner.is_empty() && kept.token > bye.token);
    let info = at_a.info("bye").await.unwrap();
    assert_eq!(
        (&*info.state, &*info.node, &info.session_id),
        ("attached", "a", &session.welcome.session_id)
    );
    outlast_ttl(&mut at_b).await;
    assert_eq!(at_b.rejected(acquire_request("kept")).await, kept.token);
    session.bye().await;
    at_b.wait_for("bye", |lease| lease.is_none()).await;
    at_b.granted(acquire_request("kept")).await;

    // Without a linger, the session ends with its attachment. The client may not know this, so the
    // lease stays for its TTL.
    let session = Session::open(&client, &a, hello(Duration::ZERO)).await.unwrap();
    at_a.granted(v1::AcquireLeaseRequest { ttl: day, ..session_request("long", &session) }).await;
    at_a.granted(session_request("short", &session)).await;
    drop(session);
    at_b.wait_for("long", |lease| lease.is_some_and(|lease| lease.state == "running")).await;
    at_b.wait_for("short", |lease| lease.is_none()).await;
    at_b.wait_for("long", |lease| lease.is_some_and(|lease| lease.state == "running")).await;

    // When the session resumes on another node, the lease keeps its token and the TTL stops.
    let session = Session::open(&client, &a, hello(TIMEOUT)).await.unwrap();
    let moved = at_a.granted(session_request("moved", &session)).await;
    let lost = at_a.granted(session_request("lost", &session)).await;
    let v1::Welcome { resume_token, epoch, .. } = session.welcome.clone();
    drop(session);
    at_b.wait_for("moved", |lease| lease.is_some_and(|lease| lease.state == "running")).await;
    let again = v1::Hello { resume_token, epoch, ..hello(TIMEOUT) };
    let session = Session::open(&client, &c, again).await.unwrap();
    assert!(session.welcome.resumed && session.welcome.epoch > epoch);
    at_b.wait_for("moved", |lease| {
        lease.is_some_and(|lease| lease.state == "attached" && lease.node == "c")
    })
    .await;
    outlast_ttl(&mut at_b).await;
    assert_eq!(at_b.rejected(acquire_request("moved")).await, moved.token);
    let mut at_c = Leases::at(&c).await;
    assert_eq!(at_c.granted(session_request("moved", &session)).await.token, moved.token);
    let release = v1::ReleaseLeaseRequest {
        name: moved.name,
        session: session.welcome.resume_token.clone(),
        token: moved.token,
        ..Default::default()
    };
    // Any node accepts the release with the resume token.
    at_b.0.release_lease(release).await.unwrap();
    at_a.wait_for("moved", |lease| lease.is_none()).await;

    // When the attachment is lost, the lease expires after its TTL.
    let (clock, began) = now();
    drop(session);
    at_b.wait_for("lost", |lease| lease.is_none()).await;
    assert!(
        clock.now().since(began) >= TTL,
        "the lease was free after {:?}",
        clock.now().since(began)
    );
    assert!(at_b.granted(acquire_request("lost")).await.token > lost.token);

    // The lease also expires if the session's node fails.
    let session = Session::open(&client, &c, hello(TIMEOUT)).await.unwrap();
    let gone = at_c.granted(session_request("gone", &session)).await;
    drop((at_c, c));
    cluster.kill("c").await;
    let wait = Some(Duration::from_secs(25).try_into().unwrap());
    let next = at_b.granted(v1::AcquireLeaseRequest { wait, ..acquire_request("gone") }).await;
    assert!(next.token > gone.token);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lease_released_without_quorum_is_free_later() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::default();
    let config = |name: &str, seeds| {
        let mut config = Config::for_test(name);
        config.node.data_dir = Some(dir.path().join(name));
        config.cluster.seeds = seeds;
        config
    };
    cluster.add_with(config("a", Vec::new())).await;
    let seeds = vec![cluster.node("a").bound().peer.to_string()];
    for name in ["b", "c"] {
        cluster.add_with(config(name, seeds.clone())).await;
    }
    wait_for_voters(&cluster).await;
    let a = cluster.node("a");
    let mut leases = Leases::at(&a).await;
    let day = Some(Duration::from_secs(24 * 3_600).try_into().unwrap());
    let session = Session::open(&Caller::default(), &a, hello(TIMEOUT)).await.unwrap();
    leases.granted(v1::AcquireLeaseRequest { ttl: day, ..session_request("job", &session) }).await;
    cluster.kill("b").await;
    cluster.kill("c").await;
    cluster
        .eventually("no quorum", |node| {
            node.control().report().group.is_some_and(|group| !group.quorum)
        })
        .await;
    session.bye().await;
    let rejected = leases.acquire(acquire_request("job")).await.unwrap_err();
    assert_eq!((rejected.code(), &*code(&rejected)), (Code::Unavailable, "no_quorum"));
    let address = a.bound().grpc.to_string();
    let command = move || cli::run(&["lease", "acquire", "job", "--node", &address]);
    tokio::task::block_in_place(command).expect_error(1, "leases need a majority");
    assert_eq!(leases.list("", 0).await.unwrap().1, 1);
    cluster.add_with(config("b", seeds)).await;
    let wait = Some(TIMEOUT.try_into().unwrap());
    within("the lease is free", async {
        loop {
            let again = v1::AcquireLeaseRequest { wait, ..acquire_request("job") };
            match leases.acquire(again).await {
                Ok(answer) => break assert!(answer.granted, "{answer:?}"),
                Err(rejected) => assert_eq!(code(&rejected), "no_quorum"),
            }
        }
    })
    .await;
}

fn hello(linger: Duration) -> v1::Hello {
    v1::Hello { linger: Some(linger.try_into().unwrap()), ..Default::default() }
}
