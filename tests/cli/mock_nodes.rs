//! Nodes that only answer the requests of the command line.

use std::net::SocketAddr;
use std::process::Command;
use std::sync::Arc;

use cluster_tests::cli::{Output, output, waxwing};
use parking_lot::Mutex;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::{Request, Response, Status};
use waxwing_proto::v1;
use waxwing_proto::v1::admin_server::{Admin, AdminServer};
use waxwing_proto::v1::pub_sub_server::PubSubServer;

use crate::operators;

/// Two mock nodes, a and b. Each knows the other, and records the requests that it receives.
pub(crate) struct MockNodes {
    _runtime: tokio::runtime::Runtime,
    pub(crate) addresses: [SocketAddr; 2],
    requests: [Arc<Mutex<Vec<String>>>; 2],
}

impl MockNodes {
    pub(crate) fn start() -> Self {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("a runtime");
        let bind = || runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).expect("bind");
        let listeners = [bind(), bind()];
        let addresses =
            listeners.each_ref().map(|listener| listener.local_addr().expect("an address"));
        let requests: [Arc<Mutex<Vec<String>>>; 2] = std::array::from_fn(|_| Arc::default());
        for (me, listener) in listeners.into_iter().enumerate() {
            let (reporter, health) = tonic_health::server::health_reporter();
            runtime.block_on(reporter.set_service_status("", tonic_health::ServingStatus::Serving));
            let node = MockNode { me, addresses, requests: requests[me].clone() };
            let server = tonic::transport::Server::builder()
                .add_service(health)
                .add_service(PubSubServer::new(node.clone()))
                .add_service(AdminServer::new(node))
                .serve_with_incoming(TcpListenerStream::new(listener));
            runtime.spawn(server);
        }
        Self { _runtime: runtime, addresses, requests }
    }

    pub(crate) fn command(&self, args: &[&str]) -> Command {
        let mut command = waxwing(args);
        // A busy machine may exceed the default.
        if !args.contains(&"--timeout") {
            command.args(["--timeout", "30s"]);
        }
        command.env("WAXWING_NODE", self.addresses[0].to_string());
        command
    }

    pub(crate) fn run(&self, args: &[&str]) -> Output {
        output(&mut self.command(args))
    }

    /// Returns the requests that a node has received since the last call.
    pub(crate) fn take_requests(&self, node: usize) -> Vec<String> {
        std::mem::take(&mut *self.requests[node].lock())
    }
}

const NAMES: [&str; 2] = ["a", "b"];

#[derive(Clone)]
pub(crate) struct MockNode {
    me: usize,
    addresses: [SocketAddr; 2],
    requests: Arc<Mutex<Vec<String>>>,
}

impl MockNode {
    pub(crate) fn record<T>(&self, request: &Request<T>, what: &str) {
        let mut text = what.to_owned();
        for name in ["authorization", "waxwing-namespace"] {
            if let Some(value) = request.metadata().get(name) {
                text += &format!(" {}", value.to_str().expect("text"));
            }
        }
        self.requests.lock().push(text);
    }
}

pub(crate) type Answer<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl Admin for MockNode {
    async fn status(&self, _: Request<v1::StatusRequest>) -> Answer<v1::StatusResponse> {
        let member = |i: usize| {
            serde_json::json!({
                "name": NAMES[i],
                "state": "ready",
                "me": i == self.me,
                "addresses": { "grpc": self.addresses[i].to_string() },
                "problems": ["a bell \u{7}"],
            })
        };
        let json = serde_json::json!({
            "node": { "name": NAMES[self.me], "state": "ready", "version": "0.0.9" },
            "cluster": { "name": "test", "members": 2, "ready": 2, "converged": true },
            "members": [member(0), member(1)],
            "handlers": {
                "called": [{
                    "namespace": "acme", "url": "https://app.example.com/waxwing", "state": "down",
                    "answered_total": 1204, "failed_total": 7,
                    "last_failure": "cannot connect", "last_failure_s": 72.5, "hint": "check the address",
                    "mean_ms": 12.4, "longest_ms": 80.0,
                }],
                "leaves_waiting": 2,
            },
            "later": { "fields": "are passed over" },
        });
        Ok(Response::new(v1::StatusResponse { json: json.to_string() }))
    }

    async fn members(&self, _: Request<v1::MembersRequest>) -> Answer<v1::MembersResponse> {
        Err(Status::unimplemented(""))
    }

    async fn join(&self, request: Request<v1::JoinRequest>) -> Answer<v1::JoinResponse> {
        self.record(&request, &format!("join {}", request.get_ref().seeds.join(" ")));
        Ok(Response::new(v1::JoinResponse { joined: vec!["a".to_owned()] }))
    }

    type RebalanceStream = tokio_stream::Empty<Result<v1::RebalanceResponse, Status>>;

    async fn rebalance(&self, _: Request<v1::RebalanceRequest>) -> Answer<Self::RebalanceStream> {
        Err(Status::unimplemented(""))
    }

    type DrainStream = tokio_stream::Iter<std::vec::IntoIter<Result<v1::DrainEvent, Status>>>;

    async fn drain(&self, request: Request<v1::DrainRequest>) -> Answer<Self::DrainStream> {
        let grace = request.get_ref().grace.expect("a grace").seconds;
        self.record(&request, &format!("drain {grace}"));
        let event = |step: &str, done| v1::DrainEvent {
            step: step.to_owned(),
            detail: String::new(),
            done,
        };
        // Like a node that stops: the connection breaks after the last step.
        let steps = vec![
            Ok(event("clients", false)),
            Ok(event("leave", false)),
            Err(Status::unavailable("gone")),
        ];
        Ok(Response::new(tokio_stream::iter(steps)))
    }

    async fn leave(&self, request: Request<v1::LeaveRequest>) -> Answer<v1::LeaveResponse> {
        self.record(&request, "leave");
        Ok(Response::new(v1::LeaveResponse {}))
    }

    async fn list_sessions(
        &self,
        _: Request<v1::ListSessionsRequest>,
    ) -> Answer<v1::ListSessionsResponse> {
        let session =
            v1::SessionInfo { id: "s1".to_owned(), mailbox_bytes: 8 << 20, ..Default::default() };
        Ok(Response::new(v1::ListSessionsResponse {
            sessions: vec![session],
            total: 1,
            ..Default::default()
        }))
    }

    async fn describe_session(
        &self,
        request: Request<v1::DescribeSessionRequest>,
    ) -> Answer<v1::SessionInfo> {
        Err(Status::not_found(format!("no session {}", request.get_ref().id)))
    }

    async fn kill_session(
        &self,
        request: Request<v1::KillSessionRequest>,
    ) -> Answer<v1::KillSessionResponse> {
        self.record(&request, &format!("kill {}", request.get_ref().id));
        Ok(Response::new(v1::KillSessionResponse {}))
    }

    async fn list_topics(
        &self,
        request: Request<v1::ListTopicsRequest>,
    ) -> Answer<v1::ListTopicsResponse> {
        let topic = format!("{}1", request.get_ref().prefix);
        let row = v1::TopicInfo { topic, subscriptions: 1204, ..Default::default() };
        Ok(Response::new(v1::ListTopicsResponse {
            topics: vec![row],
            more: true,
            ..Default::default()
        }))
    }

    async fn describe_topic(&self, _: Request<v1::DescribeTopicRequest>) -> Answer<v1::TopicInfo> {
        Err(Status::not_found("no such topic"))
    }

    async fn set_log_level(
        &self,
        request: Request<v1::SetLogLevelRequest>,
    ) -> Answer<v1::SetLogLevelResponse> {
        let seconds = request.get_ref().for_time.map_or(0, |time| time.seconds);
        self.record(&request, &format!("log {} {seconds}", request.get_ref().level));
        Ok(Response::new(v1::SetLogLevelResponse { before: "info".to_owned() }))
    }

    type WatchClusterStream =
        tokio_stream::Iter<std::vec::IntoIter<Result<v1::WatchClusterResponse, Status>>>;

    async fn watch_cluster(
        &self,
        request: Request<v1::WatchClusterRequest>,
    ) -> Answer<Self::WatchClusterStream> {
        let namespace = &request.get_ref().namespace;
        self.record(&request, &format!("watch {namespace}"));
        let json = operators::overview(namespace);
        // The stream breaks after its first document.
        let documents =
            vec![Ok(v1::WatchClusterResponse { json }), Err(Status::unavailable("gone"))];
        Ok(Response::new(tokio_stream::iter(documents)))
    }

    async fn usage(&self, request: Request<v1::UsageRequest>) -> Answer<v1::UsageResponse> {
        let json = operators::usage(&request.get_ref().namespace);
        Ok(Response::new(v1::UsageResponse { json }))
    }

    async fn why(&self, request: Request<v1::WhyRequest>) -> Answer<v1::WhyResponse> {
        let v1::WhyRequest { about, topic, namespace, follow } = request.get_ref();
        self.record(&request, &format!("why {about:?} {topic:?} {namespace:?} {follow}"));
        let is_followed = self.requests.lock().iter().any(|request| request.ends_with("true"));
        let json = operators::answer(about, topic, is_followed);
        Ok(Response::new(v1::WhyResponse { json }))
    }
}
