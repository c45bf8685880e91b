//! `Control`: namespaces, keys, leases and the Raft group. Reads use the local Raft state, and the
//! group makes all changes. `leases` serves all clients with the right `lease`. `access` (namespaces
//! and keys), `fields` (topic rules) and `group` serve operators. `removal` also serves backends.

mod access;
pub(crate) mod convert;
mod fields;
mod group;
mod leases;
mod removal;

use std::sync::Arc;

use tokio::sync::Semaphore;
use tonic::{Code, Request, Status, Streaming};
use waxwing_control::model::Refusal;
use waxwing_control::model::bounds::BY_LEN_MAX;
use waxwing_control::raft::calls::ProposalError;
use waxwing_grpc::{Caller, GrpcDeps, RequestContext, convert::status};
use waxwing_proto::v1::control_server::Control;
use waxwing_proto::v1::{
    AcquireLeaseRequest, AcquireLeaseResponse, BackupControlRequest, BackupPart,
    ControlStatusRequest, ControlStatusResponse, CreateKeyRequest, CreateKeyResponse,
    CreateNamespaceRequest, DeleteNamespaceRequest, DeleteNamespaceResponse, DisconnectUserRequest,
    DisconnectUserResponse, GetNamespaceRequest, InitControlRequest, InitControlResponse,
    LeaseEvent, ListAuditRequest, ListAuditResponse, ListKeysRequest, ListKeysResponse,
    ListLeasesRequest, ListLeasesResponse, ListNamespacesRequest, ListNamespacesResponse,
    NamespaceInfo, ReleaseLeaseRequest, ReleaseLeaseResponse, RemoveUserRequest,
    RemoveUserResponse, RenewLeaseRequest, RenewLeaseResponse, RestoreControlResponse,
    RevokeKeyRequest, RevokeKeyResponse, SetTopicRuleRequest, SetTopicRuleResponse,
    UpdateNamespaceRequest, WatchLeasesRequest,
};

use crate::{Reply, ResponseStream};

#[derive(Debug, Clone)]
pub(super) struct ControlService {
    deps: Arc<GrpcDeps>,
    /// Allows one backup or restore at a time.
    bulk: Arc<Semaphore>,
}

impl ControlService {
    pub(super) fn new(deps: Arc<GrpcDeps>) -> Self {
        Self { deps, bulk: Arc::new(Semaphore::new(1)) }
    }
}

#[tonic::async_trait]
impl Control for ControlService {
    type WatchLeasesStream = ResponseStream<LeaseEvent>;
    type BackupControlStream = ResponseStream<BackupPart>;

    async fn acquire_lease(
        &self,
        request: Request<AcquireLeaseRequest>,
    ) -> Reply<AcquireLeaseResponse> {
        leases::acquire_lease(self, request).await
    }

    async fn renew_lease(&self, request: Request<RenewLeaseRequest>) -> Reply<RenewLeaseResponse> {
        leases::renew_lease(self, request).await
    }

    async fn release_lease(
        &self,
        request: Request<ReleaseLeaseRequest>,
    ) -> Reply<ReleaseLeaseResponse> {
        leases::release_lease(self, request).await
    }

    async fn list_leases(&self, request: Request<ListLeasesRequest>) -> Reply<ListLeasesResponse> {
        leases::list_leases(self, request).await
    }

    async fn create_namespace(
        &self,
        request: Request<CreateNamespaceRequest>,
    ) -> Reply<NamespaceInfo> {
        access::create_namespace(self, request).await
    }

    async fn update_namespace(
        &self,
        request: Request<UpdateNamespaceRequest>,
    ) -> Reply<NamespaceInfo> {
        access::update_namespace(self, request).await
    }

    async fn delete_namespace(
        &self,
        request: Request<DeleteNamespaceRequest>,
    ) -> Reply<DeleteNamespaceResponse> {
        access::delete_namespace(self, request).await
    }

    async fn get_namespace(&self, request: Request<GetNamespaceRequest>) -> Reply<NamespaceInfo> {
        access::get_namespace(self, request).await
    }

    async fn list_namespaces(
        &self,
        request: Request<ListNamespacesRequest>,
    ) -> Reply<ListNamespacesResponse> {
        access::list_namespaces(self, request).await
    }

    async fn set_topic_rule(
        &self,
        request: Request<SetTopicRuleRequest>,
    ) -> Reply<SetTopicRuleResponse> {
        fields::set_topic_rule(self, request).await
    }

    async fn disconnect_user(
        &self,
        request: Request<DisconnectUserRequest>,
    ) -> Reply<DisconnectUserResponse> {
        removal::disconnect_user(self, request).await
    }

    async fn remove_user(&self, request: Request<RemoveUserRequest>) -> Reply<RemoveUserResponse> {
        removal::remove_user(self, request).await
    }

    async fn create_key(&self, request: Request<CreateKeyRequest>) -> Reply<CreateKeyResponse> {
        access::create_key(self, request).await
    }

    async fn revoke_key(&self, request: Request<RevokeKeyRequest>) -> Reply<RevokeKeyResponse> {
        access::revoke_key(self, request).await
    }

    async fn list_keys(&self, request: Request<ListKeysRequest>) -> Reply<ListKeysResponse> {
        access::list_keys(self, request).await
    }

    async fn init_control(
        &self,
        request: Request<InitControlRequest>,
    ) -> Reply<InitControlResponse> {
        group::init_control(self, request).await
    }

    async fn control_status(
        &self,
        request: Request<ControlStatusRequest>,
    ) -> Reply<ControlStatusResponse> {
        group::control_status(self, request).await
    }

    async fn list_audit(&self, request: Request<ListAuditRequest>) -> Reply<ListAuditResponse> {
        group::list_audit(self, request).await
    }

    async fn watch_leases(
        &self,
        request: Request<WatchLeasesRequest>,
    ) -> Reply<ResponseStream<LeaseEvent>> {
        leases::watch_leases(self, request).await
    }

    async fn backup_control(
        &self,
        request: Request<BackupControlRequest>,
    ) -> Reply<ResponseStream<BackupPart>> {
        group::backup_control(self, request).await
    }

    async fn restore_control(
        &self,
        request: Request<Streaming<BackupPart>>,
    ) -> Reply<RestoreControlResponse> {
        group::restore_control(self, request).await
    }
}

/// Returns the context if the caller may change or copy the state of the cluster.
fn require_admin<'a, T>(
    deps: &GrpcDeps,
    request: &'a Request<T>,
) -> Result<&'a RequestContext, Status> {
    check_keys(deps)?;
    RequestContext::require_admin(request)
}

/// Fails on a node without keys if a member requires them. Any client of this node could otherwise
/// give itself rights on that member.
fn check_keys(deps: &GrpcDeps) -> Result<(), Status> {
    match deps.membership.members().requiring_keys() {
        Some(member) if !deps.broker.authenticator().requires_auth() => {
            let what = format!(
                "node {} requires access keys, and this node checks none; send the request with a key to {}",
                member.name, member.addresses.grpc
            );
            Err(status(Code::PermissionDenied, "keys_required", what))
        }
        _ => Ok(()),
    }
}

/// The caller's name for the audit.
pub(crate) fn author<T>(request: &Request<T>) -> String {
    let known = RequestContext::of(request).ok().and_then(|context| context.auth().principal());
    let mut author = known.unwrap_or_else(|| {
        let caller = request.extensions().get::<Caller>();
        let address = caller.map(|caller| caller.address.to_string());
        format!("anonymous at {}", address.as_deref().unwrap_or("an unknown address"))
    });
    author.retain(|c| !c.is_control());
    while author.len() > BY_LEN_MAX {
        author.pop();
    }
    author
}

const STILL_WORKS: &str = "nothing was changed; publish, subscribe and presence still work";

/// The status of a change that the Raft group has not applied.
fn proposal_error(why: &ProposalError) -> Status {
    let (code, name, more) = match why {
        ProposalError::NoLeader | ProposalError::NoQuorum => {
            (Code::Unavailable, "no_quorum", STILL_WORKS)
        }
        ProposalError::TooMuch(_) => {
            (Code::ResourceExhausted, "control_too_much", "nothing was changed")
        }
        ProposalError::Unknown(_) => {
            (Code::Aborted, "control_unknown", "check whether it was made, and try again")
        }
        ProposalError::Stopped(_) => (Code::Unavailable, "control_stopped", STILL_WORKS),
    };
    status(code, name, format!("{why}; {more}"))
}

/// The status of a change that the Raft state does not allow.
fn refused(why: &Refusal) -> Status {
    let (code, name) = match why {
        Refusal::Invalid(_) => (Code::InvalidArgument, "unlawful"),
        Refusal::NoGroup | Refusal::Dissolved(_) => (Code::Unavailable, "no_quorum"),
        Refusal::OtherGroup(_) | Refusal::Written => (Code::FailedPrecondition, "other_group"),
        Refusal::NamespaceExists => (Code::AlreadyExists, "namespace_exists"),
        Refusal::NoNamespace => (Code::NotFound, "no_namespace"),
        Refusal::NamespaceInUse { .. } => (Code::FailedPrecondition, "namespace_in_use"),
        Refusal::OtherRevision { .. } => (Code::FailedPrecondition, "other_revision"),
        Refusal::KeyExists => (Code::AlreadyExists, "key_exists"),
        Refusal::NoKey => (Code::NotFound, "no_key"),
        Refusal::Held { .. } => (Code::FailedPrecondition, "held"),
        Refusal::NotHeld => (Code::FailedPrecondition, "not_held"),
        Refusal::OldEpoch { .. } => (Code::FailedPrecondition, "old_epoch"),
        Refusal::TooMany { .. } => (Code::ResourceExhausted, "control_full"),
    };
    status(code, name, why.to_string())
}
