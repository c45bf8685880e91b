//! The calls of `Admin`.

use std::time::Duration;

use tokio::sync::mpsc;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Request, Response, Status};
use waxwing_base::types::SessionId;
use waxwing_broker::{BrokerError, SessionFilter, View};
use waxwing_config::address;
use waxwing_grpc::pages::{self, Page, PageRequest};
use waxwing_grpc::{RequestContext, convert};
use waxwing_proto::v1::{
    DescribeSessionRequest, DescribeTopicRequest, DrainEvent, DrainRequest, JoinRequest,
    JoinResponse, KillSessionRequest, KillSessionResponse, LeaveRequest, LeaveResponse,
    ListSessionsRequest, ListSessionsResponse, ListTopicsRequest, ListTopicsResponse,
    MembersRequest, MembersResponse, RebalanceRequest, RebalanceResponse, SessionInfo,
    SetLogLevelRequest, SetLogLevelResponse, StatusRequest, StatusResponse, TopicInfo,
    UsageRequest, UsageResponse, WatchClusterRequest, WatchClusterResponse, WhyRequest,
    WhyResponse,
};
use waxwing_runtime::log;
use waxwing_runtime::supervise::Task;
use waxwing_status::{Answer, Question, RATE_MAX, TopicName};

use super::AdminService;
use crate::ResponseStream;
use crate::control::author;

const LIST_LEN: u32 = 100;
const LIST_LEN_MAX: u32 = 10_000;
const SEEDS_MAX: usize = 64;
const GRACE: Duration = Duration::from_secs(30);

pub(super) async fn status(
    admin: &AdminService,
    request: Request<StatusRequest>,
) -> Result<Response<StatusResponse>, Status> {
    let view = RequestContext::view(&request, "")?;
    let json = serde_json::to_string(&admin.deps.status.report_for(&view))
        .map_err(|error| convert::status(Code::Internal, "report", error.to_string()))?;
    Ok(Response::new(StatusResponse { json }))
}

pub(super) async fn members(
    admin: &AdminService,
    request: Request<MembersRequest>,
) -> Result<Response<MembersResponse>, Status> {
    let view = RequestContext::view(&request, "")?;
    let rows = admin.deps.status.report_for(&view).members;
    let members = rows.into_iter().map(convert::member_info).collect();
    Ok(Response::new(MembersResponse { members }))
}

pub(super) async fn join(
    admin: &AdminService,
    request: Request<JoinRequest>,
) -> Result<Response<JoinResponse>, Status> {
    RequestContext::require_admin(&request)?;
    let by = author(&request);
    let JoinRequest { seeds } = request.into_inner();
    if seeds.is_empty() || seeds.len() > SEEDS_MAX {
        let wrong = format!("name 1 to {SEEDS_MAX} seeds by their peer addresses (host:port)");
        return Err(convert::status(Code::InvalidArgument, "bad_seeds", wrong));
    }
    if let Some(wrong) = seeds.iter().find_map(|seed| address::dial(seed).err()) {
        return Err(convert::status(Code::InvalidArgument, "bad_seeds", wrong));
    }
    log::audit(Some(&by), &format!("requested a join of {}", seeds.join(", ")));
    let joined = admin
        .deps
        .commands
        .join(seeds)
        .await
        .map_err(|error| convert::status(Code::Unavailable, "not_joined", error))?;
    let joined = joined.iter().map(ToString::to_string).collect();
    Ok(Response::new(JoinResponse { joined }))
}

pub(super) async fn drain(
    admin: &AdminService,
    request: Request<DrainRequest>,
) -> Result<Response<ResponseStream<DrainEvent>>, Status> {
    RequestContext::require_admin(&request)?;
    let by = author(&request);
    let DrainRequest { node, grace } = request.into_inner();
    admin.only_me(&node)?;
    let grace =
        waxwing_grpc::duration(grace).map_err(|error| convert::status_of(&error))?.unwrap_or(GRACE);
    log::audit(Some(&by), "requested a drain");
    let (steps, events) = mpsc::channel(16);
    let (failed, failure) = mpsc::channel(1);
    let commands = admin.deps.commands.clone();
    // The drain continues if the caller disconnects.
    let task = Task::Session("admin drain".to_owned());
    let _ = admin.deps.supervisor.spawn(task, async move {
        if let Err(error) = commands.drain(grace, steps).await {
            let _ =
                failed.send(convert::status(Code::FailedPrecondition, "not_drained", error)).await;
        }
    });
    let events = ReceiverStream::new(events).map(|step| Ok(convert::drain_event(step)));
    let failure = ReceiverStream::new(failure).map(Err);
    Ok(Response::new(Box::pin(events.chain(failure))))
}

pub(super) async fn rebalance(
    admin: &AdminService,
    request: Request<RebalanceRequest>,
) -> Result<Response<ResponseStream<RebalanceResponse>>, Status> {
    RequestContext::require_admin(&request)?;
    let RebalanceRequest { dry_run, rate } = *request.get_ref();
    if rate > RATE_MAX {
        let wrong = format!("the rate {rate} is too high; use {RATE_MAX} at most");
        return Err(convert::status(Code::InvalidArgument, "invalid", wrong));
    }
    if !dry_run {
        log::audit(Some(&author(&request)), "requested a rebalance");
    }
    let (status, (sender, reports)) = (admin.deps.status.clone(), mpsc::channel(1));
    let task = Task::Session("admin rebalance".to_owned());
    let run = async move { status.rebalance(dry_run, rate, sender).await };
    let _ = admin.deps.supervisor.spawn(task, run);
    let responses = ReceiverStream::new(reports).map(|report| {
        let json = serde_json::to_string(&report)
            .map_err(|error| convert::status(Code::Internal, "report", error.to_string()))?;
        Ok(RebalanceResponse { json })
    });
    Ok(Response::new(Box::pin(responses)))
}

pub(super) async fn leave(
    admin: &AdminService,
    request: Request<LeaveRequest>,
) -> Result<Response<LeaveResponse>, Status> {
    RequestContext::require_admin(&request)?;
    let by = author(&request);
    let node = request.into_inner().node;
    if admin.deps.status.forget(&node).await {
        log::audit(Some(&by), &format!("requested that the cluster forgets {node}"));
        return Ok(Response::new(LeaveResponse {}));
    }
    admin.only_me(&node)?;
    let commands = admin.deps.commands.clone();
    let task = Task::Session("admin leave".to_owned());
    log::audit(Some(&by), "requested that the node leaves");
    let leave = async move { commands.leave().await };
    match admin.deps.supervisor.run_to_end(task, leave).await {
        Some(Ok(())) => Ok(Response::new(LeaveResponse {})),
        Some(Err(error)) => Err(convert::status(Code::FailedPrecondition, "not_left", error)),
        None => Err(convert::status(
            Code::Internal,
            "not_left",
            "the command ended early; see the node's log",
        )),
    }
}

pub(super) async fn list_sessions(
    admin: &AdminService,
    request: Request<ListSessionsRequest>,
) -> Result<Response<ListSessionsResponse>, Status> {
    let view = RequestContext::view(&request, "")?;
    let ListSessionsRequest { slow, front, limit, page_token } = request.into_inner();
    let limit = list_len(limit);
    let page = PageRequest::new("sessions", limit, &page_token)?;
    let after = match page.after_text()? {
        "" => None,
        id => Some(SessionId::parse(id).ok_or_else(pages::malformed)?),
    };
    // One item more than the page takes shows whether there is another page.
    let filter = SessionFilter { slow, front, after, limit: limit as usize + 1 };
    let (reports, total) = admin.deps.broker.list_in_parts(&filter, &view).await;
    let node = admin.deps.broker.node();
    let rows = reports.into_iter().map(|report| convert::session_info(report, node));
    let Page { items: sessions, next_page_token } =
        page.fill(rows.map(|row| (row.id.clone(), row)));
    Ok(Response::new(ListSessionsResponse { sessions, total, next_page_token }))
}

pub(super) async fn describe_session(
    admin: &AdminService,
    request: Request<DescribeSessionRequest>,
) -> Result<Response<SessionInfo>, Status> {
    let (view, id) = (RequestContext::view(&request, "")?, &request.get_ref().id);
    let report = admin.deps.broker.describe(id, &view).map_err(|error| admin.refused(&error))?;
    Ok(Response::new(convert::session_info(report, admin.deps.broker.node())))
}

pub(super) async fn kill_session(
    admin: &AdminService,
    request: Request<KillSessionRequest>,
) -> Result<Response<KillSessionResponse>, Status> {
    let (context, id) = (RequestContext::require_admin(&request)?, &request.get_ref().id);
    if let Ok(report) = admin.deps.broker.describe(id, &View::All) {
        context.check_namespace(report.namespace.as_str())?;
    }
    admin.deps.broker.kill(id).await.map_err(|error| admin.refused(&error))?;
    log::audit(Some(&author(&request)), &format!("ended the session {id}"));
    Ok(Response::new(KillSessionResponse {}))
}

pub(super) async fn list_topics(
    admin: &AdminService,
    request: Request<ListTopicsRequest>,
) -> Result<Response<ListTopicsResponse>, Status> {
    let namespace = RequestContext::require_observe(&request)?.namespace().clone();
    let ListTopicsRequest { prefix, limit, page_token } = request.into_inner();
    let limit = list_len(limit);
    let page = PageRequest::new("topics", limit, &page_token)?;
    // One item more than the page takes shows whether there is another page.
    let most = limit as usize + 1;
    let reports = admin.deps.router.topics(&namespace, &prefix, page.after(), most).await;
    let rows = reports.into_iter().map(|report| (report.name.clone(), report));
    let Page { items: topics, next_page_token } =
        page.fill(rows.map(|(name, report)| (name, convert::topic_row(report))));
    let more = !next_page_token.is_empty();
    Ok(Response::new(ListTopicsResponse { topics, more, next_page_token }))
}

pub(super) async fn describe_topic(
    admin: &AdminService,
    request: Request<DescribeTopicRequest>,
) -> Result<Response<TopicInfo>, Status> {
    let namespace = RequestContext::require_observe(&request)?.namespace().clone();
    let len_max = admin.deps.limits.get().topic;
    let topic = admin
        .deps
        .router
        .hasher()
        .topic(&namespace, &request.into_inner().topic, len_max)
        .map_err(|bad| convert::status_of(&bad.into()))?;
    let report = admin.deps.router.describe_topic(&topic);
    Ok(Response::new(convert::topic_info(report, admin.deps.broker.node())))
}

pub(super) async fn set_log_level(
    admin: &AdminService,
    request: Request<SetLogLevelRequest>,
) -> Result<Response<SetLogLevelResponse>, Status> {
    RequestContext::require_admin(&request)?;
    let by = author(&request);
    let SetLogLevelRequest { level, for_time } = request.into_inner();
    let for_time = waxwing_grpc::duration(for_time).map_err(|error| convert::status_of(&error))?;
    // The new level may hide this line.
    log::audit(Some(&by), &format!("requested the log level {level:.200}"));
    let before = admin
        .deps
        .commands
        .set_log_level(&level, for_time)
        .map_err(|error| convert::status(Code::InvalidArgument, "bad_level", error))?;
    Ok(Response::new(SetLogLevelResponse { before }))
}

pub(super) async fn watch_cluster(
    admin: &AdminService,
    request: Request<WatchClusterRequest>,
) -> Result<Response<ResponseStream<WatchClusterResponse>>, Status> {
    let view = RequestContext::view(&request, &request.get_ref().namespace)?;
    let (broker, auth) = (admin.deps.broker.clone(), RequestContext::of(&request)?.auth().clone());
    let documents = admin.deps.status.watch_overview(view);
    let responses = documents.map(move |json| -> Result<_, Status> {
        // The stream ends when the caller's key does.
        broker.recheck_auth(&auth).map_err(|error| convert::status_of(&error))?;
        Ok(WatchClusterResponse { json: (*json).to_owned() })
    });
    Ok(Response::new(Box::pin(responses)))
}

pub(super) async fn usage(
    admin: &AdminService,
    request: Request<UsageRequest>,
) -> Result<Response<UsageResponse>, Status> {
    let view = RequestContext::view_of_totals(&request, &request.get_ref().namespace)?;
    let json = serde_json::to_string(&admin.deps.status.usage(&view).await)
        .map_err(|error| convert::status(Code::Internal, "report", error.to_string()))?;
    Ok(Response::new(UsageResponse { json }))
}

pub(super) async fn why(
    admin: &AdminService,
    request: Request<WhyRequest>,
) -> Result<Response<WhyResponse>, Status> {
    let view = RequestContext::view(&request, &request.get_ref().namespace)?;
    let WhyRequest { about, topic, follow, .. } = request.into_inner();
    let of_broker = |error: BrokerError| convert::status_of(&error);
    let question = Question { about, topic };
    let answer = admin.deps.status.why(&question, &view).await.map_err(of_broker)?;
    // Only the answer shows whether the question names a topic, and the client's namespace.
    if follow && !answer.topic.is_empty() {
        admin.deps.status.follow(&topic_of(&answer), &view).map_err(of_broker)?;
    }
    let json = serde_json::to_string(&answer)
        .map_err(|error| convert::status(Code::Internal, "report", error.to_string()))?;
    Ok(Response::new(WhyResponse { json }))
}

/// The topic of an answer, in the namespace of its client if there is one.
fn topic_of(answer: &Answer) -> TopicName {
    let of_client = answer.clients.first().map(|client| &client.who.namespace);
    let of_topic = answer.topics.first().map(|facts| &facts.name.namespace);
    let namespace = of_client.or(of_topic).cloned().unwrap_or_default();
    TopicName { namespace, topic: answer.topic.clone() }
}

fn list_len(requested: u32) -> u32 {
    match requested {
        0 => LIST_LEN,
        requested => requested.min(LIST_LEN_MAX),
    }
}
