//! Handles the calls of other members: appends, votes, parts of snapshots and forwarded proposals.

use std::io::Cursor;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::raft::AppendEntriesResponse;
use openraft::storage::Snapshot;
use waxwing_base::types::Time;
use waxwing_runtime::log;
use waxwing_runtime::supervise::{LogLimit, blocking};

use super::calls::{Call, OtherLeases, ProposalError, Refused, Reply, RpcRequest, SnapshotPart};
use super::confirmed::Confirmed;
use super::group::{Group, Incoming};
use super::network::Network;
use super::types::{Ballot, RaftId, RaftMember, TypeConfig};
use crate::codec::{CodecError, FRAME_LEN_MAX, Kind, open, seal};
use crate::model::{ControlState, GroupId, LeaseKey};

/// Terms further ahead are invalid: no group has held so many elections.
const TERMS_AHEAD_MAX: u64 = 1 << 40;
/// The call may need a new connection.
const IS_HELD_MAX: Duration = Duration::from_secs(1);
/// The leader calls several times per second.
static TOO_OLD_LOG: LogLimit = LogLimit::new(Duration::from_secs(60));

impl Group {
    /// Answers a frame from another member. `caller` is the authenticated name of the sender.
    pub async fn answer(&self, caller: &str, frame: &[u8]) -> Vec<u8> {
        let reply = match open::<Call>(Kind::Call, frame) {
            Ok(call) if !self.may_call(&call, caller) => Reply::Refused(Refused::OtherMember),
            Ok(call) => self.answer_call(caller, call).await.unwrap_or_else(Reply::Refused),
            Err(error) => Reply::Refused(unreadable(&error, self.shared.clock.now())),
        };
        // A reply stays below the frame limit: its largest part are the answers, at most
        // `COMMANDS_MAX`.
        seal(Kind::Reply, &reply).unwrap_or_default()
    }

    /// Whether the caller's name fits its id, in the configuration or as the only one in gossip. An
    /// unknown id is accepted, because this member may lack the configuration that added it. Any
    /// name may check its disk and its copy.
    fn may_call(&self, call: &Call, caller: &str) -> bool {
        let config = self.shared.raft.metrics().borrow().membership_config.clone();
        config.membership().get_node(&call.from).is_none_or(|node| node.name == caller)
            || matches!(call.request, RpcRequest::Recall | RpcRequest::CommitIndex)
            || self.shared.network.transport.names_of(call.from) == [caller]
    }

    /// Requests from a member of another group whether a lease is held there. `None` unless that
    /// member confirms that its group grants no leases.
    pub async fn is_held_in(
        &self,
        (group, to, name): (GroupId, RaftId, &str),
        lease: &LeaseKey,
    ) -> Option<OtherLeases> {
        let network = &self.shared.network;
        let member = RaftMember { name: name.to_owned(), ..RaftMember::default() };
        let call = Call { group, from: network.me, to, request: RpcRequest::IsHeld(lease.clone()) };
        match network.send(&member, call, IS_HELD_MAX).await {
            Ok(Reply::IsHeld(leases)) => Some(leases),
            _ => None,
        }
    }

    async fn answer_call(&self, caller: &str, call: Call) -> Result<Reply, Refused> {
        let Call { group, from, to, request } = call;
        let network = &self.shared.network;
        let Network { group: own, me, .. } = *network;
        if group != own {
            return Err(Refused::OtherGroup(own));
        }
        // A member with an old configuration may use this node's former id.
        if to != me && !matches!(request, RpcRequest::Recall) {
            return Err(Refused::OtherMember);
        }
        let raft = &self.shared.raft;
        let stopped = |error: String| Refused::Stopped(error);
        if matches!(request, RpcRequest::Append(_) | RpcRequest::Vote(_) | RpcRequest::Part(_)) {
            network.check_disk(Some((from, caller))).await?;
        }
        match request {
            RpcRequest::Append(rpc) => {
                self.validate_term(&rpc.vote)?;
                // A leader sends only what its own disk has, so it has confirmed this log.
                let log = rpc.entries.last().map(|entry| entry.log_id).or(rpc.prev_log_id);
                let log = log.max(rpc.leader_commit);
                network.memory.note(from, &Confirmed::log(rpc.vote, log, rpc.leader_commit));
                let appended = raft.append_entries(rpc).await;
                if matches!(appended, Ok(ref response) if !matches!(response, AppendEntriesResponse::HigherVote(_)))
                {
                    self.shared.heard.store(self.now_ms() + 1, Ordering::Relaxed);
                }
                appended.map(Reply::Append).map_err(|error| stopped(error.to_string()))
            }
            RpcRequest::Vote(rpc) => {
                self.validate_term(&rpc.vote)?;
                // A candidate saves its own vote before it requests others.
                network.memory.note(from, &Confirmed::vote(rpc.vote));
                let voted = raft.vote(rpc).await;
                voted.map(Reply::Vote).map_err(|error| stopped(error.to_string()))
            }
            RpcRequest::Part(part) => {
                self.validate_term(&part.vote)?;
                let Some((vote, snapshot)) = self.assemble(from, part)? else {
                    return Ok(Reply::Part);
                };
                let installed = raft.install_full_snapshot(vote, snapshot).await;
                installed.map(Reply::Installed).map_err(|error| stopped(error.to_string()))
            }
            RpcRequest::Propose(commands) => {
                // Not forwarded again. Two members that take each other for the leader would
                // forward it forever.
                let proposed = if self.report().leads {
                    self.propose_here(commands).await
                } else {
                    Err(ProposalError::NoLeader)
                };
                Ok(Reply::Proposed(proposed))
            }
            RpcRequest::Remember(all) => {
                for (id, confirmed) in all {
                    network.memory.note(id, &confirmed);
                }
                Ok(Reply::Remembered)
            }
            RpcRequest::HasLeader => Ok(Reply::HasLeader(self.has_leader())),
            RpcRequest::IsHeld(lease) => {
                if !self.shared.grants_no_leases.load(Ordering::Acquire) {
                    return Err(Refused::Invalid("this group still grants leases".to_owned()));
                }
                // An empty entry comes after all leases that the group has granted.
                let done = self.propose(Vec::new()).await.map_err(|it| stopped(it.to_string()))?;
                let is_behind = self.reader().applied() < done.index;
                Ok(Reply::IsHeld(self.reader().read(|state| OtherLeases {
                    is_held: is_behind || state.lease(&lease).is_some(),
                    next_token: state.next_token(),
                })))
            }
            RpcRequest::CommitIndex => Ok(Reply::CommitIndex(self.commit_index().await)),
            RpcRequest::Backup { offset } => {
                Ok(Reply::Backup(self.backup_part(from, offset).await))
            }
            RpcRequest::Recall => Ok(Reply::Recalled(network.memory.of(from))),
        }
    }

    fn validate_term(&self, vote: &Ballot) -> Result<(), Refused> {
        let own = self.shared.raft.metrics().borrow().current_term;
        if vote.leader_id.term > own.saturating_add(TERMS_AHEAD_MAX) {
            let why = format!("term {} is too far above {own}", vote.leader_id.term);
            return Err(Refused::Invalid(why));
        }
        Ok(())
    }

    /// Adds a part. Returns the complete and valid snapshot with its last part.
    fn assemble(
        &self,
        from: RaftId,
        part: SnapshotPart,
    ) -> Result<Option<(Ballot, Snapshot<TypeConfig>)>, Refused> {
        let mut slot = self.shared.incoming.lock();
        let SnapshotPart { vote, meta, offset, bytes, done } = part;
        let snapshot_id = meta.snapshot_id.clone();
        let begins = offset == 0;
        let mut incoming = match slot.take() {
            Some(incoming)
                if !begins
                    && incoming.from == from
                    && incoming.vote == vote
                    && incoming.snapshot_id == snapshot_id
                    && incoming.bytes.len() as u64 == offset =>
            {
                incoming
            }
            _ if begins => Incoming { from, vote, snapshot_id, bytes: Vec::new() },
            _ => return Err(Refused::Invalid("a snapshot part is missing".to_owned())),
        };
        if incoming.bytes.len() + bytes.len() > FRAME_LEN_MAX {
            return Err(Refused::Invalid("the snapshot is too long".to_owned()));
        }
        incoming.bytes.extend_from_slice(&bytes);
        if !done {
            *slot = Some(incoming);
            return Ok(None);
        }
        drop(slot);
        // openraft would stop for good if it could not install the snapshot.
        blocking(|| ControlState::from_snapshot(&incoming.bytes).map(drop))
            .map_err(|error| unreadable(&error, self.shared.clock.now()))?;
        let snapshot = Box::new(Cursor::new(incoming.bytes));
        Ok(Some((vote, Snapshot { meta, snapshot })))
    }
}

/// Refuses data that this version cannot read. Logs it if a newer version has written the data.
fn unreadable(error: &CodecError, now: Time) -> Refused {
    if matches!(error, CodecError::Newer { .. }) && TOO_OLD_LOG.allows(now) {
        log::error!(
            %error,
            "control: this node runs too old a version for the Raft group; upgrade it. Until then, it has no changes of \
             namespaces, keys and leases"
        );
    }
    Refused::Invalid(error.to_string())
}

/// The group and receiver of a call that lets a node without a group join one. Otherwise the reply
/// to the call.
pub fn join_target(frame: &[u8], now: Time) -> Result<(GroupId, RaftId), Vec<u8>> {
    let call = open::<Call>(Kind::Call, frame);
    let call = call.map_err(|error| sealed(unreadable(&error, now)))?;
    match call.request {
        RpcRequest::Append(_) | RpcRequest::Vote(_) | RpcRequest::Part(_) => {
            Ok((call.group, call.to))
        }
        _ => Err(refusal("this node has no group")),
    }
}

/// The reply of a node that cannot handle the call.
pub fn refusal(why: &str) -> Vec<u8> {
    sealed(Refused::Invalid(why.to_owned()))
}

fn sealed(why: Refused) -> Vec<u8> {
    seal(Kind::Reply, &Reply::Refused(why)).unwrap_or_default()
}
