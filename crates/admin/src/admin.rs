//! `Admin`: operators observe and change this node.

mod calls;

use std::sync::Arc;

use tonic::{Code, Request, Status};
use waxwing_broker::BrokerError;
use waxwing_grpc::GrpcDeps;
use waxwing_grpc::convert::{self, status};
use waxwing_proto::v1::admin_server::Admin;
use waxwing_proto::v1::{
    DescribeSessionRequest, DescribeTopicRequest, DrainEvent, DrainRequest, JoinRequest,
    JoinResponse, KillSessionRequest, KillSessionResponse, LeaveRequest, LeaveResponse,
    ListSessionsRequest, ListSessionsResponse, ListTopicsRequest, ListTopicsResponse,
    MembersRequest, MembersResponse, RebalanceRequest, RebalanceResponse, SessionInfo,
    SetLogLevelRequest, SetLogLevelResponse, StatusRequest, StatusResponse, TopicInfo,
    UsageRequest, UsageResponse, WatchClusterRequest, WatchClusterResponse, WhyRequest,
    WhyResponse,
};

use crate::{Reply, ResponseStream};

#[derive(Debug, Clone)]
pub(super) struct AdminService {
    pub(super) deps: Arc<GrpcDeps>,
}

impl AdminService {
    fn only_me(&self, node: &str) -> Result<(), Status> {
        convert::only_me(node, self.deps.broker.node(), &self.deps.membership.members())
    }

    /// Sessions are searched on this node only, so the error names the node.
    fn refused(&self, error: &BrokerError) -> Status {
        match error {
            BrokerError::UnknownSession(id) => {
                let unknown =
                    format!("no session has the id {id} on node {}", self.deps.broker.node());
                status(Code::NotFound, error.code(), unknown)
            }
            _ => convert::status_of(error),
        }
    }
}

#[tonic::async_trait]
impl Admin for AdminService {
    type DrainStream = ResponseStream<DrainEvent>;
    type RebalanceStream = ResponseStream<RebalanceResponse>;
    type WatchClusterStream = ResponseStream<WatchClusterResponse>;

    async fn status(&self, request: Request<StatusRequest>) -> Reply<StatusResponse> {
        calls::status(self, request).await
    }

    async fn members(&self, request: Request<MembersRequest>) -> Reply<MembersResponse> {
        calls::members(self, request).await
    }

    async fn join(&self, request: Request<JoinRequest>) -> Reply<JoinResponse> {
        calls::join(self, request).await
    }

    async fn drain(&self, request: Request<DrainRequest>) -> Reply<ResponseStream<DrainEvent>> {
        calls::drain(self, request).await
    }

    async fn rebalance(
        &self,
        request: Request<RebalanceRequest>,
    ) -> Reply<ResponseStream<RebalanceResponse>> {
        calls::rebalance(self, request).await
    }

    async fn leave(&self, request: Request<LeaveRequest>) -> Reply<LeaveResponse> {
        calls::leave(self, request).await
    }

    async fn list_sessions(
        &self,
        request: Request<ListSessionsRequest>,
    ) -> Reply<ListSessionsResponse> {
        calls::list_sessions(self, request).await
    }

    async fn describe_session(
        &self,
        request: Request<DescribeSessionRequest>,
    ) -> Reply<SessionInfo> {
        calls::describe_session(self, request).await
    }

    async fn kill_session(
        &self,
        request: Request<KillSessionRequest>,
    ) -> Reply<KillSessionResponse> {
        calls::kill_session(self, request).await
    }

    async fn list_topics(&self, request: Request<ListTopicsRequest>) -> Reply<ListTopicsResponse> {
        calls::list_topics(self, request).await
    }

    async fn describe_topic(&self, request: Request<DescribeTopicRequest>) -> Reply<TopicInfo> {
        calls::describe_topic(self, request).await
    }

    async fn set_log_level(
        &self,
        request: Request<SetLogLevelRequest>,
    ) -> Reply<SetLogLevelResponse> {
        calls::set_log_level(self, request).await
    }

    async fn watch_cluster(
        &self,
        request: Request<WatchClusterRequest>,
    ) -> Reply<ResponseStream<WatchClusterResponse>> {
        calls::watch_cluster(self, request).await
    }

    async fn usage(&self, request: Request<UsageRequest>) -> Reply<UsageResponse> {
        calls::usage(self, request).await
    }

    async fn why(&self, request: Request<WhyRequest>) -> Reply<WhyResponse> {
        calls::why(self, request).await
    }
}
