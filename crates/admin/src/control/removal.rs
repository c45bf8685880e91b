//! Removes a user from one topic or from all. The broker does the work.

use tonic::{Code, Request, Response, Status};
use waxwing_base::types::Namespace;
use waxwing_broker::{AuthContext, RemoveError, RemoveFailure, RemoveRequest};
use waxwing_grpc::convert::{status, status_of};
use waxwing_grpc::{GrpcDeps, RequestContext};
use waxwing_proto::v1::{
    DisconnectUserRequest, DisconnectUserResponse, RemoveUserRequest, RemoveUserResponse,
};

use super::{ControlService, author, require_admin};

pub(super) async fn remove_user(
    ControlService { deps, .. }: &ControlService,
    request: Request<RemoveUserRequest>,
) -> Result<Response<RemoveUserResponse>, Status> {
    let (context, by) = (RequestContext::of(&request)?.clone(), author(&request));
    let unconfirmed = remove(deps, context.auth(), &by, context.namespace(), request.into_inner());
    let mut response = Response::new(RemoveUserResponse { unconfirmed: unconfirmed.await? });
    // A caller that has named none doesn't know the default of its key.
    if let Ok(namespace) = context.namespace().as_str().parse() {
        response.metadata_mut().insert("waxwing-namespace", namespace);
    }
    Ok(response)
}

pub(super) async fn disconnect_user(
    ControlService { deps, .. }: &ControlService,
    request: Request<DisconnectUserRequest>,
) -> Result<Response<DisconnectUserResponse>, Status> {
    let (context, by) = (require_admin(deps, &request)?.clone(), author(&request));
    let DisconnectUserRequest { namespace, user, refuse_for } = request.into_inner();
    let namespace = context.named(&namespace)?.unwrap_or_default();
    let request = RemoveUserRequest { user, topic: None, refuse_for };
    let unconfirmed = remove(deps, context.auth(), &by, &namespace, request).await?;
    Ok(Response::new(DisconnectUserResponse { unconfirmed }))
}

async fn remove(
    deps: &GrpcDeps,
    auth: &AuthContext,
    by: &str,
    namespace: &Namespace,
    RemoveUserRequest { user, topic, refuse_for }: RemoveUserRequest,
) -> Result<Vec<String>, Status> {
    // An operator can name any namespace, so a typing error would remove no user.
    if auth.may_admin().is_ok() && !exists(deps, namespace) {
        let unknown =
            format!("no namespace and no template matches {namespace}; check the spelling");
        return Err(status(Code::NotFound, "no_namespace", unknown));
    }
    let refuse_for = waxwing_grpc::duration(refuse_for).map_err(|error| status_of(&error))?;
    let request = RemoveRequest { namespace, user: &user, topic: topic.as_deref(), refuse_for, by };
    deps.broker.remove_user(auth, request).await.map_err(|error| match error {
        RemoveError::Broker(error) => status_of(&error),
        RemoveError::Failed { kind, code, message, hint } => {
            let kind = match kind {
                RemoveFailure::Invalid => Code::InvalidArgument,
                RemoveFailure::Forbidden => Code::PermissionDenied,
                RemoveFailure::Precondition => Code::FailedPrecondition,
                RemoveFailure::Limit => Code::ResourceExhausted,
                RemoveFailure::Unavailable => Code::Unavailable,
                RemoveFailure::Unknown => Code::Aborted,
            };
            status(kind, code, if hint.is_empty() { message } else { format!("{message}; {hint}") })
        }
    })
}

/// Without any quota, in a file or in the cluster, every namespace exists.
fn exists(deps: &GrpcDeps, namespace: &Namespace) -> bool {
    let (policy, name) = (deps.broker.authenticator().policy(), namespace.as_str());
    match policy.as_ref().map(|policy| policy.quotas()).filter(|quotas| !quotas.is_empty()) {
        Some(quotas) if quotas.of(namespace).is_some() => true,
        Some(_) => deps.control.read(|state| state.quota_of(name).is_some()),
        None => deps.control.read(|state| state.is_namespace(name)),
    }
}
