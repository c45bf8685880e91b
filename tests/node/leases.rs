//! Tests of leases. A lease has at most one holder, even when sessions and nodes fail.

mod requests;
mod rights;
mod sessions;

use std::time::Duration;

use cluster_tests::caller::{Caller, Service};
use cluster_tests::grpc::Session;
use cluster_tests::in_process::{Cluster, TestNode, wait_for_quorum};
use cluster_tests::wait::{eventually, within};
use tonic::{Status, Streaming};
use waxwing_base::types::Time;
use waxwing_config::Config;
use waxwing_node::NodeHandle;
use waxwing_proto::v1;
use waxwing_proto::v1::control_client::ControlClient;
use waxwing_proto::v1::lease_event::Kind;
use waxwing_runtime::supervise::Clock;

const TTL: Duration = Duration::from_secs(2);

fn now() -> (Clock, Time) {
    let clock = Clock::new();
    (clock, clock.now())
}

/// Client for the leases of one node.
struct Leases(ControlClient<Service>);

/// What a holder sends to renew or release its lease. The owner is empty if a session holds it.
#[derive(Debug, Clone)]
struct LeaseProof {
    name: String,
    owner: Vec<u8>,
    token: u64,
}

fn acquire_request(name: &str) -> v1::AcquireLeaseRequest {
    let ttl = Some(TTL.try_into().unwrap());
    v1::AcquireLeaseRequest { name: name.to_owned(), ttl, ..Default::default() }
}

/// A request for a lease that outlasts the test.
fn lasting_request(name: &str) -> v1::AcquireLeaseRequest {
    let ttl = Some(Duration::from_secs(3_600).try_into().unwrap());
    v1::AcquireLeaseRequest { ttl, ..acquire_request(name) }
}

fn session_request(name: &str, session: &Session) -> v1::AcquireLeaseRequest {
    v1::AcquireLeaseRequest {
        session: session.welcome.resume_token.clone(),
        ..acquire_request(name)
    }
}

impl Leases {
    async fn of(client: &Caller, node: &NodeHandle) -> Self {
        Self(ControlClient::new(client.service(node).await))
    }

    async fn at(node: &NodeHandle) -> Self {
        Self::of(&Caller::default(), node).await
    }

    async fn acquire(
        &mut self,
        request: v1::AcquireLeaseRequest,
    ) -> Result<v1::AcquireLeaseResponse, Status> {
        let answer = within("the acquire is answered", self.0.acquire_lease(request)).await;
        answer.map(tonic::Response::into_inner)
    }

    async fn granted(&mut self, request: v1::AcquireLeaseRequest) -> LeaseProof {
        let name = request.name.clone();
        let answer = self.acquire(request).await.unwrap();
        assert!(answer.granted, "{answer:?}");
        LeaseProof { name, owner: answer.owner.to_vec(), token: answer.token }
    }

    /// Expects that another holder has the lease, and returns that holder's token.
    async fn rejected(&mut self, request: v1::AcquireLeaseRequest) -> u64 {
        let answer = self.acquire(request).await.unwrap();
        assert!(!answer.granted, "{answer:?}");
        assert_eq!(answer.held.map(|held| held.token), Some(answer.token));
        answer.token
    }

    async fn renew(&mut self, held: &LeaseProof) -> Result<u64, Status> {
        let LeaseProof { name, owner, token } = held.clone();
        let owner = owner.into();
        let request = v1::RenewLeaseRequest { name, owner, token, ..Default::default() };
        let answer = within("the renewal is answered", self.0.renew_lease(request)).await;
        answer.map(|answer| answer.into_inner().token)
    }

    async fn release(&mut self, held: &LeaseProof) -> Result<(), Status> {
        let LeaseProof { name, owner, token } = held.clone();
        let owner = owner.into();
        let request = v1::ReleaseLeaseRequest { name, owner, token, ..Default::default() };
        within("the release is answered", self.0.release_lease(request)).await.map(drop)
    }

    async fn list(&mut self, prefix: &str, limit: u32) -> Result<(Vec<String>, u64), Status> {
        let request =
            v1::ListLeasesRequest { prefix: prefix.to_owned(), limit, ..Default::default() };
        let answer =
            within("the list is answered", self.0.list_leases(request)).await?.into_inner();
        Ok((answer.leases.into_iter().map(|lease| lease.name).collect(), answer.total))
    }

    async fn info(&mut self, name: &str) -> Option<v1::LeaseInfo> {
        let request = v1::ListLeasesRequest { prefix: name.to_owned(), ..Default::default() };
        let answer = within("the list is answered", self.0.list_leases(request)).await.unwrap();
        answer.into_inner().leases.into_iter().find(|lease| lease.name == name)
    }

    /// Waits until the node reports a lease state that meets the condition.
    async fn wait_for(&mut self, name: &str, condition: impl Fn(Option<&v1::LeaseInfo>) -> bool) {
        eventually(&format!("the lease {name} changes"), async || {
            let info = self.info(name).await;
            condition(info.as_ref()).then_some(()).ok_or_else(|| format!("{info:?}"))
        })
        .await;
    }

    async fn watch(&mut self, request: v1::WatchLeasesRequest) -> Result<Watch, Status> {
        let opened = within("the watch opens", self.0.watch_leases(request)).await?;
        Ok(Watch(opened.into_inner()))
    }
}

struct Watch(Streaming<v1::LeaseEvent>);

impl Watch {
    async fn next(&mut self) -> Kind {
        let event = within("an event arrives", self.0.message()).await.unwrap();
        event.expect("the stream is open").kind.expect("the event has a kind")
    }

    async fn held(&mut self) -> (String, u64) {
        match self.next().await {
            Kind::Held(info) => (info.name, info.token),
            other => panic!("expected a held lease: {other:?}"),
        }
    }
}

/// Starts a node whose Raft group has no other member.
async fn single_node() -> TestNode {
    let node = TestNode::ready(Config::for_test("a")).await;
    wait_for_quorum(&node).await;
    node
}

/// Waits until every node has a vote in a group with a quorum.
async fn wait_for_voters(cluster: &Cluster) {
    cluster
        .eventually("all nodes are voters", |node| {
            node.control().report().group.is_some_and(|group| group.voter && group.quorum)
        })
        .await;
}
