//! Namespaces with their quotas, and keys.

use std::sync::Arc;

use tonic::{Code, Request, Response, Status};
use waxwing_broker::BrokerError;
use waxwing_control::model::command::NewKey;
use waxwing_control::model::records::{KeyEntry, NamespaceEntry, QuotaRecord};
use waxwing_control::model::{Answer, Change, Refusal};
use waxwing_control::raft::calls::ProposalError;
use waxwing_grpc::convert::{status, status_of};
use waxwing_grpc::pages::{Page, PageRequest};
use waxwing_grpc::{GrpcDeps, RequestContext};
use waxwing_proto::v1::{
    CreateKeyRequest, CreateKeyResponse, CreateNamespaceRequest, DeleteNamespaceRequest,
    DeleteNamespaceResponse, GetNamespaceRequest, ListKeysRequest, ListKeysResponse,
    ListNamespacesRequest, ListNamespacesResponse, NamespaceInfo, RevokeKeyRequest,
    RevokeKeyResponse, UpdateNamespaceRequest,
};
use waxwing_rights::key::{self, KeyHash, RANDOM_LEN};

use super::convert::{ends_s, key_info, namespace_info, quota_record, rights_record};
use super::{ControlService, author, proposal_error, refused, require_admin};

const OF_APP: &str = "this namespace belongs to an app, so it needs no entry in the cluster; set its \
    quota in the application's file, or stop signing its tokens to close it";
/// The error for a namespace that is not stored in the cluster.
pub(super) const ONLY_IN_FILE: &str =
    "this namespace is in the node's access file, not in the cluster; read and change it there";

pub(super) async fn create_namespace(
    ControlService { deps, .. }: &ControlService,
    request: Request<CreateNamespaceRequest>,
) -> Result<Response<NamespaceInfo>, Status> {
    require_admin(deps, &request)?.check_namespace(&request.get_ref().name)?;
    let by = author(&request);
    let CreateNamespaceRequest { name, quota } = request.into_inner();
    let quota = quota_record(quota)?;
    let made = Change::CreateNamespace { name: name.as_str().into(), quota: quota.clone() };
    let revision = change(deps, &by, made).await?;
    Ok(Response::new(info_since(deps, &name, quota, revision)))
}

pub(super) async fn update_namespace(
    ControlService { deps, .. }: &ControlService,
    request: Request<UpdateNamespaceRequest>,
) -> Result<Response<NamespaceInfo>, Status> {
    require_admin(deps, &request)?.check_namespace(&request.get_ref().name)?;
    let by = author(&request);
    let UpdateNamespaceRequest { name, quota, revision } = request.into_inner();
    let quota = quota_record(quota)?;
    let expected = (revision != 0).then_some(revision);
    let name_of = name.as_str().into();
    let update = Change::UpdateNamespace { name: name_of, quota: quota.clone(), expected };
    let updated = change(deps, &by, update).await;
    let revision = updated.map_err(|refused| explain_missing(deps, &name, refused))?;
    Ok(Response::new(info_since(deps, &name, quota, revision)))
}

pub(super) async fn delete_namespace(
    ControlService { deps, .. }: &ControlService,
    request: Request<DeleteNamespaceRequest>,
) -> Result<Response<DeleteNamespaceResponse>, Status> {
    require_admin(deps, &request)?.check_namespace(&request.get_ref().name)?;
    let by = author(&request);
    let DeleteNamespaceRequest { name, contents } = request.into_inner();
    let deletion = Change::DeleteNamespace { name: name.as_str().into(), contents };
    let deleted = change(deps, &by, deletion).await;
    deleted.map_err(|refused| explain_missing(deps, &name, refused))?;
    Ok(Response::new(DeleteNamespaceResponse {}))
}

pub(super) async fn get_namespace(
    ControlService { deps, .. }: &ControlService,
    request: Request<GetNamespaceRequest>,
) -> Result<Response<NamespaceInfo>, Status> {
    RequestContext::of(&request)?.check_namespace(&request.get_ref().name)?;
    if !RequestContext::view(&request, "")?.includes_name(&request.get_ref().name) {
        return Err(status_of(&BrokerError::OtherNamespace));
    }
    let is_fresh = deps.control.is_fresh().await;
    match info_of(deps, &request.into_inner().name) {
        Ok(info) => Ok(info.map(|info| NamespaceInfo { fresh: Some(is_fresh), ..info })),
        Err(missing) if is_fresh => Err(missing),
        Err(missing) => {
            let text = format!("{}; the state of this node may be outdated", missing.message());
            Err(Status::with_metadata(missing.code(), text, missing.metadata().clone()))
        }
    }
}

pub(super) async fn list_namespaces(
    ControlService { deps, .. }: &ControlService,
    request: Request<ListNamespacesRequest>,
) -> Result<Response<ListNamespacesResponse>, Status> {
    let view = RequestContext::view(&request, "")?;
    let ListNamespacesRequest { page_size, page_token } = request.into_inner();
    let page = PageRequest::new("namespaces", page_size, &page_token)?;
    let fresh = Some(deps.control.is_fresh().await);
    let applied = deps.control.applied();
    let state = deps.control.state();
    let authenticator = deps.broker.authenticator();
    let rest = state.namespaces_after(page.after_text()?);
    let rest = rest.filter(|(name, _)| view.includes_name(name));
    let Page { items: namespaces, next_page_token } = page.fill(rest.map(|(name, entry)| {
        let is_overridden = authenticator.overrides_namespace(name);
        (name, namespace_info(&state, name, entry, is_overridden))
    }));
    Ok(Response::new(ListNamespacesResponse { namespaces, applied, next_page_token, fresh }))
}

pub(super) async fn create_key(
    ControlService { deps, .. }: &ControlService,
    request: Request<CreateKeyRequest>,
) -> Result<Response<CreateKeyResponse>, Status> {
    let named = require_admin(deps, &request)?.named(&request.get_ref().namespace)?;
    let by = author(&request);
    let CreateKeyRequest { note, expires, rights, .. } = request.into_inner();
    let namespace = named.unwrap_or_default().to_string();
    let rights = rights_record(rights)?;
    let ends_s = ends_s(expires, deps.clock.unix_ms())?;
    let mut random = [0; RANDOM_LEN];
    getrandom::fill(&mut random)
        .map_err(|error| Status::internal(format!("no random numbers: {error}")))?;
    let (id, text) = key::generate(&random);
    let new = NewKey {
        id: id.as_str().into(),
        hash: KeyHash::of(text.as_bytes()).bytes(),
        namespace: namespace.as_str().into(),
        note: note.into(),
        ends_s,
        rights,
    };
    let created = match deps.control.change(&by, Change::CreateKey(new.clone())).await {
        // The same key again is created once. Its text is only in this response, so a lost response
        // would make the key useless.
        Err(ProposalError::Unknown(_)) => {
            deps.control.change(&by, Change::CreateKey(new.clone())).await
        }
        created => created,
    };
    let revision = match created.map_err(|why| proposal_error(&why))? {
        Answer::Done { revision } => revision,
        Answer::Refused(Refusal::NoNamespace) => return Err(unknown_namespace(&namespace)),
        answer => return Err(other_answer(answer)),
    };
    let NewKey { hash, namespace, note, ends_s, rights, .. } = new;
    let entry = KeyEntry { hash, namespace, note, ends_s, rights, revision };
    Ok(Response::new(CreateKeyResponse { key: Some(key_info(&id, &entry, false)), text }))
}

pub(super) async fn revoke_key(
    ControlService { deps, .. }: &ControlService,
    request: Request<RevokeKeyRequest>,
) -> Result<Response<RevokeKeyResponse>, Status> {
    let context = require_admin(deps, &request)?.clone();
    let by = author(&request);
    let RevokeKeyRequest { id } = request.into_inner();
    deps.control.read(|state| {
        state.key(&id).map_or(Ok(()), |key| context.check_namespace(&key.namespace))
    })?;
    let is_in_file = deps.broker.authenticator().has_file_key(&id);
    let revoked = change(deps, &by, Change::RevokeKey { id: id.into() }).await;
    revoked.map_err(|refused| {
        if refused.code() == Code::NotFound && is_in_file {
            let own = "this key is in the node's access file, not in the cluster; revoke it there: waxwing key revoke ID --file FILE";
            return status(Code::NotFound, "no_key", own);
        }
        refused
    })?;
    Ok(Response::new(RevokeKeyResponse {}))
}

pub(super) async fn list_keys(
    ControlService { deps, .. }: &ControlService,
    request: Request<ListKeysRequest>,
) -> Result<Response<ListKeysResponse>, Status> {
    let view = RequestContext::view(&request, &request.get_ref().namespace)?;
    let ListKeysRequest { page_size, page_token, .. } = request.into_inner();
    let page = PageRequest::new("keys", page_size, &page_token)?;
    let fresh = Some(deps.control.is_fresh().await);
    let applied = deps.control.applied();
    let state = deps.control.state();
    let authenticator = deps.broker.authenticator();
    let rest = state.keys_after(page.after_text()?);
    let rest = rest.filter(|(_, entry)| view.includes_name(&entry.namespace));
    let Page { items: keys, next_page_token } = page
        .fill(rest.map(|(id, entry)| (id, key_info(id, entry, authenticator.has_file_key(id)))));
    Ok(Response::new(ListKeysResponse { keys, applied, next_page_token, fresh }))
}

/// Makes one change, and waits for its result.
async fn change(deps: &Arc<GrpcDeps>, by: &str, change: Change) -> Result<u64, Status> {
    match deps.control.change(by, change).await.map_err(|why| proposal_error(&why))? {
        Answer::Done { revision } => Ok(revision),
        answer => Err(other_answer(answer)),
    }
}

/// If a file of the node has the missing namespace, replaces the error by one that says so.
fn explain_missing(deps: &Arc<GrpcDeps>, name: &str, refused: Status) -> Status {
    let authenticator = deps.broker.authenticator();
    if refused.code() != Code::NotFound {
        refused
    } else if authenticator.is_of_app(name) {
        status(Code::NotFound, "no_namespace", OF_APP)
    } else if authenticator.overrides_namespace(name) {
        status(Code::NotFound, "no_namespace", ONLY_IN_FILE)
    } else {
        refused
    }
}

/// The status of a change in a namespace that the cluster does not list.
pub(super) fn unknown_namespace(name: &str) -> Status {
    let unknown = format!(
        "no namespace and no template matches {name}; create the namespace first: \
         waxwing namespace create {name}"
    );
    status(Code::NotFound, "no_namespace", unknown)
}

pub(super) fn other_answer(answer: Answer) -> Status {
    match answer {
        Answer::Refused(why) => refused(&why),
        other => Status::internal(format!("unexpected result: {other:?}")),
    }
}

/// Returns a namespace after its change. If the local state does not have the change yet, the
/// values come from the request.
fn info_since(
    deps: &Arc<GrpcDeps>,
    name: &str,
    quota: QuotaRecord,
    revision: u64,
) -> NamespaceInfo {
    let is_overridden = deps.broker.authenticator().overrides_namespace(name);
    deps.control.read(|state| {
        let known = state.namespace(name).filter(|entry| entry.revision >= revision);
        let entry = NamespaceEntry { quota, revision };
        namespace_info(state, name, known.unwrap_or(&entry), is_overridden)
    })
}

/// Returns a namespace from the local state.
pub(super) fn info_of(deps: &Arc<GrpcDeps>, name: &str) -> Result<Response<NamespaceInfo>, Status> {
    let is_overridden = deps.broker.authenticator().overrides_namespace(name);
    let info = deps.control.read(|state| {
        let entry = state.namespace(name)?;
        Some(namespace_info(state, name, entry, is_overridden))
    });
    let missing = || explain_missing(deps, name, refused(&Refusal::NoNamespace));
    info.map(Response::new).ok_or_else(missing)
}
