//! Leases, for clients with the right `lease`.
//!
//! The holder is a session that is attached here, or any client that knows 16 random bytes. A
//! holder that renews must count the TTL from the time when it sent its last successful renewal.
//! The leader counts from a later time.

mod codec;
mod lease_diff;
mod watcher;

use std::time::Duration;

use bytes::Bytes;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::metadata::MetadataValue;
use tonic::{Code, Request, Response, Status};
use waxwing_broker::{AuthContext, ConnectRequest, LeaseSessionGuard, keep_alive_interval};
use waxwing_control::model::records::OwnerId;
use waxwing_control::model::{
    Acquire, Answer, Change, LeaseKey, Owner, Refusal, check_lease_key, check_ttl,
};
use waxwing_control::raft::calls::ProposalError;
use waxwing_control::service::ControlHandle;
use waxwing_grpc::convert::{self, status};
use waxwing_grpc::pages::{Page, PageRequest};
use waxwing_grpc::{CALL_MAX, Caller, FRONT, GrpcDeps, RequestContext};
use waxwing_proto::v1::{
    AcquireLeaseRequest, AcquireLeaseResponse, LeaseEvent, LeaseInfo, ListLeasesRequest,
    ListLeasesResponse, ReleaseLeaseRequest, ReleaseLeaseResponse, RenewLeaseRequest,
    RenewLeaseResponse, WatchLeasesRequest,
};
use waxwing_runtime::supervise::Task;

use super::ControlService;
use crate::ResponseStream;
use watcher::{LeaseScope, LeaseWatcher, WatcherEncoder};

/// The longest wait for a lease. The rest of the call's time is for the last attempt and the
/// response.
const WAIT_MAX: Duration = CALL_MAX.saturating_sub(Duration::from_secs(5));
/// The delay before the next attempt if the local state shows a free lease, but the leader does
/// not.
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// Metadata of the error `control_unknown`. It holds the owner of the request.
const OWNER_KEY: &str = "waxwing-lease-owner-bin";

/// Metadata of an error whose code stands for several causes.
const CAUSE_KEY: &str = "waxwing-cause";

const LIST_LEN: u32 = 1_000;

/// How many events may be on their way to a watcher. It receives only the latest state of what
/// changes meanwhile.
const EVENTS_MAX: usize = 32;

pub(super) async fn acquire_lease(
    ControlService { deps, .. }: &ControlService,
    request: Request<AcquireLeaseRequest>,
) -> Result<Response<AcquireLeaseResponse>, Status> {
    let (auth, by) = (lease_auth(&request)?, super::author(&request));
    let authenticator = deps.broker.authenticator();
    if !authenticator.requires_auth() {
        // Each client of such a node passes as an operator, even if the node is closed.
        authenticator.check_rules_known(&auth).map_err(|error| convert::status_of(&error))?;
    }
    let began = deps.clock.now();
    let AcquireLeaseRequest { name, ttl, session, owner, note, wait } = request.into_inner();
    let lease = lease_of(&auth, &name)?;
    let Some(ttl_ms) = millis(ttl)? else {
        return Err(status(
            Code::InvalidArgument,
            "unlawful",
            "ttl is missing; set it to 1 s or more",
        ));
    };
    let until = began + duration(wait)?.unwrap_or_default().min(WAIT_MAX);
    let holder = Holder::new(&auth, &session, &owner)?;
    let mut changes = deps.control.changes();
    loop {
        changes.mark_unchanged();
        let authenticated = deps.broker.recheck_auth(&auth);
        authenticated.map_err(|error| convert::status_of(&error))?;
        // Until the group has answered, the guard notes what happens to the session.
        let (owner, guard) = holder.owner(deps)?;
        let acquire = Acquire { lease: lease.clone(), owner, ttl_ms, note: note.as_str().into() };
        acquire.validate().map_err(|why| super::refused(&why))?;
        allow(deps, &lease, false).await?;
        let token = match deps.control.change(&by, Change::Acquire(acquire)).await {
            Ok(Answer::Granted { token, .. }) => {
                let unknown = |why: &str| holder.acquire_error(&ProposalError::Unknown(why.into()));
                allow(deps, &lease, false).await.map_err(|why| unknown(why.message()))?;
                let owner = holder.proof();
                let granted = AcquireLeaseResponse { granted: true, token, owner, held: None };
                return Ok(Response::new(granted));
            }
            Ok(Answer::Refused(Refusal::Held { token })) => token,
            Ok(answer) => return Err(unexpected_answer(&answer)),
            Err(why) => return Err(holder.acquire_error(&why)),
        };
        drop(guard);
        let wait = until.since(deps.clock.now());
        let waited = tokio::time::timeout(wait, until_free(&deps.control, &lease, &mut changes));
        if wait.is_zero() || waited.await.is_err() {
            // The local state may be far behind the leader, and still have an earlier holder.
            let held = info_of(&deps.control, &lease).filter(|held| held.token >= token);
            let token = held.as_ref().map_or(token, |held| held.token);
            let owner = Bytes::new();
            let refused = AcquireLeaseResponse { granted: false, token, owner, held };
            return Ok(Response::new(refused));
        }
    }
}

pub(super) async fn renew_lease(
    ControlService { deps, .. }: &ControlService,
    request: Request<RenewLeaseRequest>,
) -> Result<Response<RenewLeaseResponse>, Status> {
    let (auth, by) = (lease_auth(&request)?, super::author(&request));
    let RenewLeaseRequest { name, session, owner, token, ttl } = request.into_inner();
    let lease = lease_of(&auth, &name)?;
    let owner = held_by(deps, &auth, &session, &owner, token)?;
    let ttl_ms = millis(ttl)?;
    ttl_ms.map_or(Ok(()), check_ttl).map_err(|why| super::refused(&why))?;
    allow(deps, &lease, true).await?;
    let renew = Change::Renew { lease: lease.clone(), owner, token, ttl_ms };
    match deps.control.change(&by, renew).await {
        Ok(Answer::Granted { token, .. }) => {
            allow(deps, &lease, true).await?;
            Ok(Response::new(RenewLeaseResponse { token }))
        }
        Ok(answer) => Err(unexpected_answer(&answer)),
        Err(why) => Err(proposal_error(&why)),
    }
}

pub(super) async fn release_lease(
    ControlService { deps, .. }: &ControlService,
    request: Request<ReleaseLeaseRequest>,
) -> Result<Response<ReleaseLeaseResponse>, Status> {
    let (auth, by) = (lease_auth(&request)?, super::author(&request));
    let ReleaseLeaseRequest { name, session, owner, token } = request.into_inner();
    let lease = lease_of(&auth, &name)?;
    let owner = held_by(deps, &auth, &session, &owner, token)?;
    let release = Change::Release { lease, owner, token };
    match deps.control.change(&by, release).await {
        Ok(Answer::Changed { .. }) => Ok(Response::new(ReleaseLeaseResponse {})),
        Ok(answer) => Err(unexpected_answer(&answer)),
        Err(why) => Err(proposal_error(&why)),
    }
}

pub(super) async fn list_leases(
    ControlService { deps, .. }: &ControlService,
    request: Request<ListLeasesRequest>,
) -> Result<Response<ListLeasesResponse>, Status> {
    let scope = LeaseScope::of(&request)?;
    let ListLeasesRequest { prefix, limit, page_token } = request.into_inner();
    let limit = if limit == 0 { LIST_LEN } else { limit };
    let page = PageRequest::new("leases", limit, &page_token)?;
    let after = page.after_text()?;
    let fresh = Some(deps.control.is_fresh().await);
    let applied = deps.control.applied();
    let (total, page) = deps.control.read(|state| {
        let all = || {
            let all = state.leases_in(&scope.namespace, &prefix);
            all.filter(|(key, _)| scope.includes(&key.name))
        };
        let rest = all().filter(|(key, _)| *key.name > *after);
        let rest = rest.map(|(key, lease)| (key.name.as_bytes(), codec::info(key, lease)));
        (all().count() as u64, page.fill(rest))
    });
    let Page { items: leases, next_page_token } = page;
    Ok(Response::new(ListLeasesResponse { leases, total, applied, next_page_token, fresh }))
}

pub(super) async fn watch_leases(
    ControlService { deps, .. }: &ControlService,
    request: Request<WatchLeasesRequest>,
) -> Result<Response<ResponseStream<LeaseEvent>>, Status> {
    let scope = LeaseScope::of(&request)?;
    let address = request.extensions().get::<Caller>();
    let address = address.map(|caller| caller.address.to_string()).unwrap_or_default();
    let client = request.metadata().get(http::header::USER_AGENT.as_str());
    let client = client.map(|agent| String::from_utf8_lossy(agent.as_bytes()).into_owned());
    let WatchLeasesRequest { prefix, name } = request.into_inner();
    if !name.is_empty() {
        if !prefix.is_empty() {
            let both = "both prefix and name are set; drop one of them";
            return Err(status(Code::InvalidArgument, "unlawful", both));
        }
        if !scope.sees_all {
            scope.auth.may_lease(&name).map_err(|error| convert::status_of(&error))?;
        }
    }
    // Like other streams that only receive, this is a session that cannot be resumed. It counts
    // against the quota, and ends with its key, a kill or a drain.
    let connect_request = ConnectRequest {
        auth: scope.auth.clone(),
        front: FRONT,
        client: client.unwrap_or_default(),
        address: address.clone(),
        token: Vec::new(),
        epoch: 0,
        linger: Some(Duration::ZERO),
        overlap: false,
    };
    let refuse = |error| convert::status_of(&error);
    let attachment = deps.broker.open(connect_request, &WatcherEncoder).await.map_err(refuse)?;
    let (sender, events) = mpsc::channel(EVENTS_MAX);
    let watcher = LeaseWatcher {
        control: deps.control.clone(),
        scope,
        prefix,
        name,
        keep_alive: keep_alive_interval(&deps.limits.get()),
        sender,
    };
    let _ = deps.supervisor.spawn(Task::Session(format!("grpc {address}")), async move {
        let receiver = attachment.receiver();
        watcher.run(&receiver).await;
        drop(attachment);
    });
    Ok(Response::new(Box::pin(ReceiverStream::new(events))))
}

/// Fails if another instance or Raft group could grant the lease. Clients of all versions retry
/// after this code.
async fn allow(deps: &GrpcDeps, lease: &LeaseKey, is_renewal: bool) -> Result<(), Status> {
    let refusal = |why: &str| status(Code::Unavailable, "no_quorum", why);
    deps.broker.allow_lease(lease).await.map_err(refusal)?;
    deps.control.allow_lease(lease, is_renewal).await.map_err(|why| {
        let mut refusal = refusal(&why);
        refusal.metadata_mut().insert(CAUSE_KEY, MetadataValue::from_static("two_groups"));
        refusal
    })
}

/// A client changes leases only in the namespace of its key.
fn lease_auth<T>(request: &Request<T>) -> Result<AuthContext, Status> {
    Ok(RequestContext::of(request)?.auth().clone())
}

fn lease_of(auth: &AuthContext, name: &str) -> Result<LeaseKey, Status> {
    let key = LeaseKey { namespace: auth.namespace().as_str().into(), name: name.into() };
    check_lease_key(&key).map_err(|why| super::refused(&why))?;
    auth.may_lease(name).map_err(|error| convert::status_of(&error))?;
    Ok(key)
}

fn duration(raw: Option<prost_types::Duration>) -> Result<Option<Duration>, Status> {
    waxwing_grpc::duration(raw).map_err(|error| convert::status_of(&error))
}

fn millis(raw: Option<prost_types::Duration>) -> Result<Option<u64>, Status> {
    let millis = |raw: Duration| u64::try_from(raw.as_millis()).unwrap_or(u64::MAX);
    Ok(duration(raw)?.map(millis))
}

/// The client that wants to hold a lease.
enum Holder<'a> {
    Session { auth: &'a AuthContext, token: &'a [u8] },
    Alone { id: [u8; 16] },
}

impl<'a> Holder<'a> {
    fn new(auth: &'a AuthContext, session: &'a [u8], owner: &[u8]) -> Result<Self, Status> {
        if !session.is_empty() && !owner.is_empty() {
            let both = "both session and owner are set; drop one of them";
            return Err(status(Code::InvalidArgument, "bad_owner", both));
        }
        if !session.is_empty() {
            return Ok(Self::Session { auth, token: session });
        }
        if !owner.is_empty() {
            return Ok(Self::Alone { id: owner_of(owner)? });
        }
        let mut id = [0; 16];
        getrandom::fill(&mut id)
            .map_err(|error| Status::internal(format!("no random numbers: {error}")))?;
        Ok(Self::Alone { id })
    }

    /// The owner as it is at this moment. For a session, also returns the guard.
    fn owner(&self, deps: &GrpcDeps) -> Result<(Owner, Option<LeaseSessionGuard>), Status> {
        match self {
            Self::Alone { id } => Ok((Owner::Alone { id: *id }, None)),
            Self::Session { auth, token } => {
                let guard = deps.broker.guard_lease_session(auth, token);
                let guard = guard.map_err(|error| convert::status_of(&error))?;
                let (id, epoch) = (guard.session(), guard.epoch());
                let owner = Owner::Session { id, epoch, at: deps.control.me() };
                Ok((owner, Some(guard)))
            }
        }
    }

    /// The bytes that the holder must send to renew and release the lease.
    fn proof(&self) -> Bytes {
        match self {
            Self::Alone { id } => Bytes::copy_from_slice(id),
            Self::Session { .. } => Bytes::new(),
        }
    }

    /// The status of an acquire that the Raft group has not answered. If the lease was granted, the
    /// holder needs its owner to repeat the request.
    fn acquire_error(&self, why: &ProposalError) -> Status {
        let (Self::Alone { id }, ProposalError::Unknown(_)) = (self, why) else {
            return proposal_error(why);
        };
        let repeat = format!("{why}; send the request again with the owner in `{OWNER_KEY}`");
        let mut error = status(Code::Aborted, "control_unknown", repeat);
        let mut owner = MetadataValue::from_bytes(id);
        owner.set_sensitive(true);
        error.metadata_mut().insert_bin(OWNER_KEY, owner);
        error
    }
}

fn owner_of(bytes: &[u8]) -> Result<[u8; 16], Status> {
    bytes.try_into().map_err(|_| {
        let wrong = format!("owner must have 16 bytes, not {}", bytes.len());
        status(Code::InvalidArgument, "bad_owner", wrong)
    })
}

/// The owner that the client names. Its session can be on any node.
fn held_by(
    deps: &GrpcDeps,
    auth: &AuthContext,
    session: &[u8],
    owner: &[u8],
    token: u64,
) -> Result<OwnerId, Status> {
    if token == 0 {
        let none = "the lease token is missing; send the one that AcquireLease returned";
        return Err(status(Code::InvalidArgument, "bad_lease_token", none));
    }
    match (session.is_empty(), owner.is_empty()) {
        (false, true) => {
            let session = deps.broker.session_of_token(auth, session);
            Ok(OwnerId::Session(session.map_err(|error| convert::status_of(&error))?))
        }
        (true, false) => Ok(OwnerId::Alone(owner_of(owner)?)),
        _ => {
            let one = "set either session or owner, as in AcquireLease";
            Err(status(Code::InvalidArgument, "bad_owner", one))
        }
    }
}

/// Waits until the lease is free in the local state.
async fn until_free(
    control: &ControlHandle,
    lease: &LeaseKey,
    changes: &mut tokio::sync::watch::Receiver<()>,
) {
    let is_held = || control.read(|state| state.lease(lease).is_some());
    if !is_held() {
        tokio::time::sleep(RETRY_DELAY).await;
        return;
    }
    while is_held() {
        if changes.changed().await.is_err() {
            // The node stops.
            std::future::pending::<()>().await;
        }
    }
}

fn info_of(control: &ControlHandle, lease: &LeaseKey) -> Option<LeaseInfo> {
    control.read(|state| state.lease(lease).map(|held| codec::info(lease, held)))
}

fn unexpected_answer(answer: &Answer) -> Status {
    match answer {
        Answer::Refused(why) => super::refused(why),
        other => Status::internal(format!("unexpected result: {other:?}")),
    }
}

fn proposal_error(why: &ProposalError) -> Status {
    match why {
        ProposalError::Unknown(_) => {
            let harmless = "send the same request again, which is safe";
            status(Code::Aborted, "control_unknown", format!("{why}; {harmless}"))
        }
        _ => super::proposal_error(why),
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::Namespace;
    use waxwing_broker::AuthContext;

    use super::{Holder, OWNER_KEY, ProposalError};

    #[test]
    fn unknown_answer_includes_the_chosen_owner() {
        let auth = AuthContext::anonymous(Namespace::default());
        let holder = Holder::new(&auth, &[], &[]).unwrap();
        let error = holder.acquire_error(&ProposalError::Unknown("no answer".to_owned()));
        let owner = error.metadata().get_bin(OWNER_KEY).expect("the owner").to_bytes().unwrap();
        let again = Holder::new(&auth, &[], &owner).unwrap();
        assert_eq!(again.proof(), holder.proof());
        let unchanged = holder.acquire_error(&ProposalError::NoQuorum);
        assert!(unchanged.metadata().get_bin(OWNER_KEY).is_none());
    }
}
