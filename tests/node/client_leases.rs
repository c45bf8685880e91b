//! Tests of leases with the Rust client.

use std::time::Duration;

use cluster_tests::in_process::{Cluster, options};
use cluster_tests::wait::within;
use waxwing_client::{
    Acquire, Acquired, HeldLease, LeaseChange, LeaseError, LeaseLost, LeaseWatched, Leases,
};

const TTL: Duration = Duration::from_secs(2);
const WAIT: Duration = Duration::from_secs(20);

async fn held(leases: &Leases, request: &Acquire) -> HeldLease {
    match within("the node answers", leases.hold(request)).await.expect("the request succeeds") {
        Acquired::Held(held) => held,
        Acquired::Busy(entry) => panic!("held by {entry:?}"),
    }
}

#[tokio::test]
async fn lease_holder_learns_of_lost_lease() {
    let mut cluster = Cluster::start(&["a"]).await;
    let leases = Leases::new(&options(&cluster.node("a"))).unwrap();
    // The client waits until the Raft group exists.
    let request = Acquire::new("job", TTL).note("first").wait(WAIT);
    let first = held(&leases, &request).await;
    let mut watch = within("the watch starts", leases.watch(LeaseWatched::Name("job".to_owned())))
        .await
        .unwrap();
    let LeaseChange::Held(entry) = within("the lease is reported", watch.next()).await.unwrap()
    else {
        panic!("not held")
    };
    assert_eq!((&*entry.note, entry.token, entry.ttl), ("first", first.token(), TTL));
    assert_eq!(within("the list is complete", watch.next()).await, Ok(LeaseChange::Current));

    let second = Acquire::new("job", TTL);
    match within("the node answers", leases.hold(&second)).await.unwrap() {
        Acquired::Busy(entry) => assert_eq!(entry.token, first.token()),
        Acquired::Held(_) => panic!("the lease has two holders"),
    }
    // The holder renews the lease, which is therefore still held after its TTL.
    let waiting = Acquire::new("job", TTL).wait(TTL + TTL / 2);
    assert!(matches!(
        within("the node answers", leases.hold(&waiting)).await,
        Ok(Acquired::Busy(_))
    ));
    assert!(first.is_held() && first.held_for() < TTL);

    let waiting = Acquire::new("job", TTL).wait(WAIT);
    let (released, second) = tokio::join!(first.release(), held(&leases, &waiting));
    released.unwrap();
    let listed = within("the list arrives", leases.list("jo", 10)).await.unwrap();
    assert_eq!((listed.total, listed.leases[0].token), (1, second.token()));
    assert!(entry.token < second.token());

    // A dropped lease is no longer renewed.
    drop(second);
    let third = held(&leases, &waiting).await;
    let hour = Duration::from_secs(3_600);
    let granted = leases.acquire(&Acquire::new("other", hour)).await.unwrap().unwrap();
    assert!(third.token() < granted.token);
    leases.renew("other", &granted, Some(hour * 2)).await.unwrap();
    leases.release("other", &granted).await.unwrap();
    assert_eq!(leases.renew("other", &granted, None).await, Err(LeaseError::NotHeld));

    cluster.kill("a").await;
    let lost = within("the lease is lost", third.lost()).await;
    assert!(matches!(lost, LeaseLost::Unrenewed(_)), "{lost:?}");
    assert_eq!(third.held_for(), Duration::ZERO);
    let unavailable = leases.acquire(&Acquire::new("job", TTL)).await;
    assert!(matches!(unavailable, Err(LeaseError::NotNow(_))), "{unavailable:?}");
}

#[tokio::test]
async fn closed_client_releases_its_leases() {
    let cluster = Cluster::start(&["a"]).await;
    let (client, _events) = cluster.client("a").await;
    let request = Acquire::new("job", Duration::from_secs(600)).wait(WAIT);
    let first = held(&client.leases(), &request).await;
    assert_eq!(first.owner(), None);
    let (other, _events) = cluster.client("a").await;
    match within("the node answers", other.leases().hold(&Acquire::new("job", TTL))).await.unwrap()
    {
        Acquired::Busy(entry) => assert_eq!(entry.session_id, Some(client.session_id())),
        Acquired::Held(_) => panic!("the lease has two holders"),
    }
    assert!(within("the client closes", client.close()).await);
    let second = held(&other.leases(), &request).await;
    assert!(first.token() < second.token());
}
