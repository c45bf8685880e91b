//! Sends openraft's requests to other members, as one frame each.
//!
//! openraft does not always drop a call after its own time limit, so every call here has a limit. A
//! failed call is reported as *unreachable*, after which openraft pauses. It would repeat a plain
//! network error at once.
//!
//! Each answer shows what a member has confirmed. The leader remembers that and shares it with the
//! other voters (`confirmed`).

use std::future::Future;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::FutureExt as _;
use openraft::error::{
    Fatal, InstallSnapshotError, PayloadTooLarge, RPCError, RaftError, ReplicationClosed,
    StreamingError, Unreachable,
};
use openraft::network::{Backoff, RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft::storage::Snapshot;
use openraft::{OptionalSend, RaftMetrics};
use parking_lot::Mutex;
use tokio::sync::watch;
use waxwing_base::types::Time;
use waxwing_runtime::supervise::Clock;

use super::appends::{Appended, Appends, Span};
use super::calls::{Call, Refused, Reply, RpcRequest, RpcTransport, SendError, SnapshotPart};
use super::confirmed::{Confirmed, Memory};
use super::disk_check::DiskCheck;
use super::freshness::Accepted;
use super::store::DurableProgress;
use super::types::{Ballot, RaftId, RaftMember, TypeConfig};
use crate::codec::{CodecError, Kind, open, seal_as};
use crate::model::GroupId;

/// Limit for a small call. Each limit also gets the margin for the distance.
pub(super) const CALL_MAX: Duration = Duration::from_millis(250);
/// Limit for an append, or a part of a snapshot. It is for a member that hangs: the transport ends
/// a call much sooner if no bytes move.
const TRANSFER_MAX: Duration = Duration::from_secs(300);
/// Below the frame limit of a link.
const CALL_BYTES_MAX: usize = 6 << 20;
const PART_BYTES: usize = 256 << 10;
const PAUSE: Duration = Duration::from_millis(200);
/// How often a leader tells each voter what the others have confirmed.
const SHARE_INTERVAL: Duration = Duration::from_secs(1);

type CallError<E> = RPCError<RaftId, RaftMember, RaftError<RaftId, E>>;

/// Why a call failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failed {
    #[error(transparent)]
    SendError(#[from] SendError),
    #[error(transparent)]
    Codec(#[from] CodecError),
    #[error("refused: {0}")]
    Refused(Refused),
    #[error("the call is too long")]
    TooLong,
    #[error("the reply is for another kind of call")]
    Other,
}

/// Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Network {
    pub(super) transport: Arc<dyn RpcTransport>,
    pub(super) group: GroupId,
    pub(super) me: RaftId,
    pub(super) clock: Clock,
    pub(super) memory: Arc<Memory>,
    pub(super) accepted: Arc<Accepted>,
    pub(super) check: Arc<DiskCheck>,
    /// The term in which this leader has paused, and the end of the pause.
    pub(super) pause: Arc<Mutex<(u64, Time)>>,
    /// Set when openraft has started.
    pub(super) metrics: Arc<OnceLock<watch::Receiver<RaftMetrics<RaftId, RaftMember>>>>,
}

/// Connection of openraft to one member.
#[derive(Debug)]
pub(super) struct Client {
    network: Network,
    to: RaftId,
    member: RaftMember,
    shared_at: Time,
    appends: Appends,
}

impl Network {
    /// `disk` is what the store had when it was opened.
    pub(super) fn new(
        transport: Arc<dyn RpcTransport>,
        (group, me): (GroupId, RaftId),
        disk: Option<DurableProgress>,
        clock: Clock,
    ) -> Self {
        let check = Arc::new(DiskCheck::new(disk));
        let (memory, accepted, metrics) = (Arc::default(), Arc::default(), Arc::default());
        Self {
            transport,
            group,
            me,
            clock,
            memory,
            accepted,
            check,
            pause: Arc::default(),
            metrics,
        }
    }

    pub(super) fn margin(&self) -> Duration {
        self.transport.margin()
    }

    pub(super) async fn call(
        &self,
        to: RaftId,
        member: &RaftMember,
        request: RpcRequest,
        limit: Duration,
    ) -> Result<Reply, Failed> {
        let call = Call { group: self.group, from: self.me, to, request };
        match self.transport.names_of(to).as_slice() {
            [name] if *name != member.name => {
                self.send(&RaftMember { name: name.clone(), ..member.clone() }, call, limit).await
            }
            _ => self.send(member, call, limit).await,
        }
    }

    pub(super) async fn send(
        &self,
        member: &RaftMember,
        call: Call,
        limit: Duration,
    ) -> Result<Reply, Failed> {
        let format = call.request.format();
        let frame = seal_as(Kind::Call, format, &call)?;
        if frame.len() > CALL_BYTES_MAX {
            return Err(Failed::TooLong);
        }
        let limit = limit + self.margin();
        let carried = tokio::time::timeout(limit, self.transport.send(member, frame)).await;
        let reply = carried.unwrap_or_else(|_| Err(SendError::after(limit)))?;
        match open(Kind::Reply, &reply)? {
            Reply::Refused(why) => Err(Failed::Refused(why)),
            reply => Ok(reply),
        }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Client;

    async fn new_client(&mut self, target: RaftId, node: &RaftMember) -> Client {
        Client {
            network: self.clone(),
            to: target,
            member: node.clone(),
            shared_at: Time::ZERO,
            appends: Appends::default(),
        }
    }
}

impl Client {
    /// Calls as a leader or candidate. A member with an older disk may be neither.
    async fn call(&self, request: RpcRequest, limit: Duration) -> Result<Reply, Failed> {
        self.network.check_disk(None).await.map_err(Failed::Refused)?;
        self.network.call(self.to, &self.member, request, limit).await
    }

    fn note(&self, confirmed: &Confirmed) {
        self.network.memory.note(self.to, confirmed);
    }

    /// Sends an append. Once per `SHARE_INTERVAL`, it also shares confirmed positions, but the
    /// append does not wait for that.
    async fn append(&mut self, rpc: AppendEntriesRequest<TypeConfig>) -> Appended {
        self.network.check_disk(None).await.map_err(Failed::Refused)?;
        let (span, now) = (Span::of(&rpc), self.network.clock.now());
        let (term, until) = *self.network.pause.lock();
        if term == span.vote.leader_id.term && now < until {
            return Err(SendError::NotSent("this leader is slow".to_owned()).into());
        }
        let call = || {
            let is_due = now.since(self.shared_at) >= SHARE_INTERVAL;
            if is_due {
                self.shared_at = now;
            }
            let (network, to, member) = (self.network.clone(), self.to, self.member.clone());
            async move {
                let mut append = pin!(network.append(to, &member, rpc));
                tokio::select! {
                    appended = &mut append => return appended,
                    () = network.share(to, &member), if is_due => {}
                }
                append.await
            }
            .boxed()
        };
        self.appends.reply(span, now, call).await
    }
}

impl Network {
    async fn append(
        &self,
        to: RaftId,
        member: &RaftMember,
        rpc: AppendEntriesRequest<TypeConfig>,
    ) -> Appended {
        let (span, committed, sent) = (Span::of(&rpc), rpc.leader_commit, self.clock.now());
        let reply = self.call(to, member, RpcRequest::Append(rpc), TRANSFER_MAX).await?;
        let Reply::Append(reply) = reply else { return Err(Failed::Other) };
        if !matches!(reply, AppendEntriesResponse::HigherVote(_)) {
            self.accepted.note(to, sent);
        }
        let last = match reply {
            AppendEntriesResponse::Success => span.last,
            AppendEntriesResponse::PartialSuccess(last) => last,
            AppendEntriesResponse::Conflict | AppendEntriesResponse::HigherVote(_) => {
                return Ok(reply);
            }
        };
        self.memory.note(to, &Confirmed::log(span.vote, last, committed));
        Ok(reply)
    }

    /// Sends a voter what the other voters have confirmed.
    async fn share(&self, to: RaftId, member: &RaftMember) {
        let (others, voters) = self.members();
        self.memory.retain(|id| others.contains_key(&id));
        let confirmed = self.memory.of_all(voters.iter().copied().filter(|id| *id != to));
        if voters.contains(&to) && !confirmed.is_empty() {
            let _ = self.call(to, member, RpcRequest::Remember(confirmed), CALL_MAX).await;
        }
    }
}

impl RaftNetwork<TypeConfig> for Client {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<AppendEntriesResponse<RaftId>, CallError<openraft::error::Infallible>> {
        let entries = rpc.entries.len() as u64;
        match self.append(rpc).await {
            Ok(reply) => Ok(reply),
            // A single entry always fits.
            Err(Failed::TooLong) if entries > 1 => {
                Err(PayloadTooLarge::new_entries_hint(entries / 2).into())
            }
            Err(error) => Err(Unreachable::new(&error).into()),
        }
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<RaftId>,
        _option: RPCOption,
    ) -> Result<VoteResponse<RaftId>, CallError<openraft::error::Infallible>> {
        let (vote, sent) = (rpc.vote, self.network.clock.now());
        match self.call(RpcRequest::Vote(rpc), CALL_MAX).await {
            Ok(Reply::Vote(reply)) => {
                if reply.vote_granted {
                    self.note(&Confirmed::vote(vote));
                    self.network.accepted.note(self.to, sent);
                }
                Ok(reply)
            }
            Ok(_) => Err(Unreachable::new(&Failed::Other).into()),
            Err(error) => Err(Unreachable::new(&error).into()),
        }
    }

    /// Unused, because `full_snapshot` sends the complete snapshot.
    async fn install_snapshot(
        &mut self,
        _rpc: InstallSnapshotRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<InstallSnapshotResponse<RaftId>, CallError<InstallSnapshotError>> {
        Err(Unreachable::new(&Failed::Other).into())
    }

    async fn full_snapshot(
        &mut self,
        vote: Ballot,
        snapshot: Snapshot<TypeConfig>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<RaftId>, StreamingError<TypeConfig, Fatal<RaftId>>> {
        tokio::select! {
            closed = cancel => Err(closed.into()),
            sent = self.send_parts(vote, snapshot) => sent.map_err(StreamingError::from),
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(PAUSE))
    }
}

impl Client {
    async fn send_parts(
        &self,
        vote: Ballot,
        snapshot: Snapshot<TypeConfig>,
    ) -> Result<SnapshotResponse<RaftId>, Unreachable> {
        let Snapshot { meta, snapshot } = snapshot;
        let all = snapshot.into_inner();
        let parts = all.len().div_ceil(PART_BYTES).max(1);
        for part in 0..parts {
            let from = part * PART_BYTES;
            let until = all.len().min(from + PART_BYTES);
            let request = RpcRequest::Part(SnapshotPart {
                vote,
                meta: meta.clone(),
                offset: from as u64,
                bytes: all[from..until].to_vec(),
                done: until == all.len(),
            });
            match self.call(request, TRANSFER_MAX).await {
                Ok(Reply::Installed(reply)) => {
                    if reply.vote == vote {
                        let last = meta.last_log_id;
                        self.note(&Confirmed::log(vote, last, last));
                    }
                    return Ok(reply);
                }
                Ok(Reply::Part) => {}
                Ok(_) => break,
                Err(error) => return Err(Unreachable::new(&error)),
            }
        }
        Err(Unreachable::new(&Failed::Other))
    }
}
