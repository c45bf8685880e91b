//! The Raft group: bootstrap, status, backup, restore and audit.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_stream::StreamExt as _;
use tonic::{Code, Request, Response, Status, Streaming};
use waxwing_control::codec::FRAME_LEN_MAX;
use waxwing_control::model::{ControlState, GroupId};
use waxwing_control::service::BootstrapError;
use waxwing_grpc::{GrpcDeps, RequestContext, convert::status};
use waxwing_proto::v1::{
    BackupControlRequest, BackupPart, ControlStatusRequest, ControlStatusResponse,
    InitControlRequest, InitControlResponse, ListAuditRequest, ListAuditResponse,
    RestoreControlResponse,
};
use waxwing_runtime::supervise::Task;

use super::convert::{audit_line, member};
use super::{ControlService, author, require_admin};
use crate::ResponseStream;

const PART_LEN: usize = 64 << 10;
const AUDIT_LEN: usize = 100;

pub(super) async fn init_control(
    ControlService { deps, .. }: &ControlService,
    request: Request<InitControlRequest>,
) -> Result<Response<InitControlResponse>, Status> {
    require_admin(deps, &request)?;
    let by = author(&request);
    let from_copy = request.into_inner().from_copy;
    let control = deps.control.clone();
    let group = start_group(deps, "control init", async move {
        if from_copy { control.init_from_copy(&by).await } else { control.init().await }
    })
    .await?;
    Ok(Response::new(InitControlResponse { group: group.to_string() }))
}

/// Starts or restores the group, even if the caller disconnects.
async fn start_group(
    deps: &Arc<GrpcDeps>,
    label: &'static str,
    work: impl Future<Output = Result<GroupId, BootstrapError>> + Send + 'static,
) -> Result<GroupId, Status> {
    let ended = deps.supervisor.run_to_end(Task::Session(label.to_owned()), work).await;
    let ended =
        ended.ok_or_else(|| Status::internal("the command ended early; see the node's log"))?;
    ended.map_err(|why| bootstrap_error(&why))
}

fn bootstrap_error(why: &BootstrapError) -> Status {
    let (code, name) = match why {
        BootstrapError::HasGroup(_) | BootstrapError::OthersHave(_) => {
            (Code::FailedPrecondition, "has_group")
        }
        BootstrapError::NoCopy => (Code::FailedPrecondition, "no_group"),
        BootstrapError::HasQuorum(_) => (Code::FailedPrecondition, "has_quorum"),
        BootstrapError::Written(_) => (Code::FailedPrecondition, "written"),
        BootstrapError::BadBackup(_) => (Code::InvalidArgument, "bad_backup"),
        BootstrapError::OldMembers(_) => (Code::FailedPrecondition, "old_members"),
        BootstrapError::Failed(_) => (Code::Internal, "not_founded"),
        BootstrapError::NoLeader => (Code::Unavailable, "no_quorum"),
    };
    status(code, name, why.to_string())
}

pub(super) async fn control_status(
    ControlService { deps, .. }: &ControlService,
    request: Request<ControlStatusRequest>,
) -> Result<Response<ControlStatusResponse>, Status> {
    let view = RequestContext::view(&request, "")?;
    let group = deps.control.report().group;
    let problems = deps.status.report_for(&view).problems;
    let problem = problems.into_iter().find(|problem| problem.code.starts_with("control_"));
    let problem = problem.map(|problem| match &*problem.hint {
        "" => problem.message,
        hint => format!("{}; {hint}", problem.message),
    });
    // A node that refuses clients is not ready, and reports no problem with the group.
    let missing = deps.broker.authenticator().missing_rules().filter(|_| group.is_none());
    let problem = problem.or(missing.map(|missing| format!("{}; {}", missing.why, missing.hint)));
    let members = deps.control.members().into_iter().map(member).collect();
    let mut answer = ControlStatusResponse {
        members,
        problem: problem.unwrap_or_default(),
        written: deps.control.read(ControlState::is_written),
        fresh: Some(group.as_ref().is_some_and(|group| group.is_fresh)),
        ..ControlStatusResponse::default()
    };
    if let Some(group) = group {
        answer.group = group.group.to_string();
        answer.leader = group.leader.map(|leader| leader.name).unwrap_or_default();
        answer.term = group.term;
        answer.quorum = group.quorum;
        answer.applied = group.applied;
    }
    Ok(Response::new(answer))
}

pub(super) async fn list_audit(
    ControlService { deps, .. }: &ControlService,
    request: Request<ListAuditRequest>,
) -> Result<Response<ListAuditResponse>, Status> {
    let view = RequestContext::view(&request, "")?;
    let limit = match request.into_inner().limit {
        0 => AUDIT_LEN,
        limit => limit as usize,
    };
    let fresh = Some(deps.control.is_fresh().await);
    let lines = deps.control.read(|state| {
        let shown = || state.audit().filter(|line| view.includes_name(line.namespace()));
        let skipped = shown().count().saturating_sub(limit);
        shown().skip(skipped).map(audit_line).collect()
    });
    Ok(Response::new(ListAuditResponse { lines, fresh }))
}

pub(super) async fn backup_control(
    ControlService { deps, bulk }: &ControlService,
    request: Request<BackupControlRequest>,
) -> Result<Response<ResponseStream<BackupPart>>, Status> {
    require_admin(deps, &request)?;
    let permit = permit(bulk)?;
    if deps.control.read(ControlState::group).is_none() {
        let nothing = "this node has no Raft group yet, so there is nothing to back up";
        return Err(status(Code::FailedPrecondition, "no_group", nothing));
    }
    let backup = deps.control.backup().await.map_err(|it| Status::internal(it.to_string()))?;
    let fresh = Some(backup.is_fresh);
    let parts = tokio_stream::iter(parts(backup.bytes)).map(move |data| {
        // The stream holds the permit until it has sent the last part.
        let _ = &permit;
        Ok(BackupPart { data, fresh })
    });
    Ok(Response::new(Box::pin(parts)))
}

fn parts(backup: Bytes) -> impl Iterator<Item = Bytes> {
    let mut rest = backup;
    std::iter::from_fn(move || {
        let len = rest.len().min(PART_LEN);
        (len > 0).then(|| rest.split_to(len))
    })
}

pub(super) async fn restore_control(
    ControlService { deps, bulk }: &ControlService,
    request: Request<Streaming<BackupPart>>,
) -> Result<Response<RestoreControlResponse>, Status> {
    require_admin(deps, &request)?;
    let _permit = permit(bulk)?;
    let by = author(&request);
    let mut stream = request.into_inner();
    let mut sealed = Vec::new();
    while let Some(part) = stream.message().await? {
        if sealed.len() + part.data.len() > FRAME_LEN_MAX {
            let larger = format!("the backup is larger than the maximum of {FRAME_LEN_MAX} bytes");
            return Err(status(Code::InvalidArgument, "bad_backup", larger));
        }
        sealed.extend_from_slice(&part.data);
    }
    // Checked here too, so that an invalid backup changes nothing.
    let (sealed, state) = run_blocking(move || {
        let state = ControlState::from_snapshot(&sealed);
        (sealed, state)
    })
    .await?;
    let state =
        state.map_err(|error| status(Code::InvalidArgument, "bad_backup", error.to_string()))?;
    let control = deps.control.clone();
    let restore = async move { control.restore(&by, &sealed).await };
    let group = start_group(deps, "control restore", restore).await?.to_string();
    Ok(Response::new(RestoreControlResponse {
        group,
        namespaces: state.namespace_count() as u64,
        keys: state.key_count() as u64,
        leases: state.lease_count() as u64,
    }))
}

/// Backups are large, so a node processes one at a time.
fn permit(bulk: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, Status> {
    let permit = bulk.clone().try_acquire_owned();
    permit.map_err(|_| {
        let busy = "another backup or restore runs on this node; try again when it has ended";
        status(Code::ResourceExhausted, "busy", busy)
    })
}

/// Runs long work on a thread of its own, so that it delays no other request.
async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Status> {
    tokio::task::spawn_blocking(work).await.map_err(|error| Status::internal(error.to_string()))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::{PART_LEN, parts};

    #[test]
    fn parts_are_small_and_complete() {
        for len in [0, 1, PART_LEN - 1, PART_LEN, PART_LEN + 1, 3 * PART_LEN + 5] {
            let backup: Vec<u8> = (0..len).map(|at| (at % 251) as u8).collect();
            let all: Vec<Bytes> = parts(backup.clone().into()).collect();
            assert!(all.iter().all(|part| (1..=PART_LEN).contains(&part.len())), "{len}");
            assert_eq!(all.concat(), backup);
        }
    }
}
