//! Lease calls, each with its records. They use the generated code instead of `waxwing_client`,
//! which is under test itself.

use std::time::Duration;

use bytes::Bytes;
use tonic::transport::Channel;
use tonic::{Code, Status};
use waxwing_base::types::Time;
use waxwing_proto::v1::control_client::ControlClient;
use waxwing_proto::v1::{AcquireLeaseRequest, ReleaseLeaseRequest, RenewLeaseRequest};

use super::LeaseRun;
use crate::history::{Actor, Kind, LeaseCall, LeaseWhat, Op};

const REPLY_TIMEOUT: Duration = Duration::from_secs(2);

/// Identity of a holder: an owner or a session.
#[derive(Debug, Clone, Default)]
pub(super) struct Proof {
    pub(super) holder: String,
    pub(super) owner: Bytes,
    pub(super) session: Bytes,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    Yes { token: u64, sent: Time },
    No,
    Unknown,
}

pub(super) struct Caller {
    shared: LeaseRun,
    actor: Actor,
    channels: Vec<Option<ControlClient<Channel>>>,
}

impl Caller {
    pub(super) fn new(shared: &LeaseRun, proc: String) -> Self {
        let actor = Actor { proc, attachment: 0, node: String::new() };
        let channels = shared.nodes.names.iter().map(|_| None).collect();
        Self { shared: shared.clone(), actor, channels }
    }

    pub(super) async fn acquire(
        &mut self,
        node: usize,
        lease: &str,
        ttl: Duration,
        wait: Duration,
        proof: &Proof,
    ) -> Answer {
        self.set_node(node);
        let call = self.begin(LeaseWhat::Acquire, lease, proof, 0, ttl);
        let sent = self.shared.recorder.clock().now();
        let request = AcquireLeaseRequest {
            name: lease.to_owned(),
            ttl: prost_types::Duration::try_from(ttl).ok(),
            session: proof.session.clone(),
            owner: proof.owner.clone(),
            note: proof.holder.clone(),
            wait: prost_types::Duration::try_from(wait).ok(),
        };
        let Some(mut client) = self.client(node).await else {
            return self.end(call, Kind::Fail, 0, sent);
        };
        let reply = tokio::time::timeout(REPLY_TIMEOUT + wait, client.acquire_lease(request)).await;
        match reply {
            Ok(Ok(answer)) => {
                let answer = answer.into_inner();
                let kind = if answer.granted { Kind::Ok } else { Kind::Fail };
                self.end(call, kind, answer.token, sent)
            }
            Ok(Err(status)) => self.rejected(node, call, &status, sent),
            Err(_) => self.timed_out(node, call, sent),
        }
    }

    pub(super) async fn renew(
        &mut self,
        node: usize,
        lease: &str,
        ttl: Duration,
        token: u64,
        proof: &Proof,
    ) -> Answer {
        self.set_node(node);
        let call = self.begin(LeaseWhat::Renew, lease, proof, token, ttl);
        let sent = self.shared.recorder.clock().now();
        let request = RenewLeaseRequest {
            name: lease.to_owned(),
            session: proof.session.clone(),
            owner: proof.owner.clone(),
            token,
            ttl: None,
        };
        let Some(mut client) = self.client(node).await else {
            return self.end(call, Kind::Info, 0, sent);
        };
        match tokio::time::timeout(REPLY_TIMEOUT, client.renew_lease(request)).await {
            Ok(Ok(answer)) => self.end(call, Kind::Ok, answer.into_inner().token, sent),
            Ok(Err(status)) => self.rejected(node, call, &status, sent),
            Err(_) => self.timed_out(node, call, sent),
        }
    }

    pub(super) async fn release(
        &mut self,
        node: usize,
        lease: &str,
        token: u64,
        proof: &Proof,
    ) -> Answer {
        self.set_node(node);
        let call = self.begin(LeaseWhat::Release, lease, proof, token, Duration::ZERO);
        let sent = self.shared.recorder.clock().now();
        let request = ReleaseLeaseRequest {
            name: lease.to_owned(),
            session: proof.session.clone(),
            owner: proof.owner.clone(),
            token,
        };
        let Some(mut client) = self.client(node).await else {
            return self.end(call, Kind::Fail, 0, sent);
        };
        match tokio::time::timeout(REPLY_TIMEOUT, client.release_lease(request)).await {
            Ok(Ok(_)) => self.end(call, Kind::Ok, token, sent),
            Ok(Err(status)) => self.rejected(node, call, &status, sent),
            Err(_) => self.timed_out(node, call, sent),
        }
    }

    /// Records that the session that holds the lease is about to end. The end releases the lease,
    /// possibly later.
    pub(super) fn record_session_end(&mut self, lease: &str, token: u64, proof: &Proof) {
        let call = self.begin(LeaseWhat::Release, lease, proof, token, Duration::ZERO);
        self.end(call, Kind::Info, token, Time::ZERO);
    }

    /// Writes to the protected resource. The holder writes only until `until`, when the lease ends
    /// by its own count.
    pub(super) fn write(&self, lease: &str, token: u64, until: Time, proof: &Proof) {
        let call = self.begin(LeaseWhat::Write, lease, proof, token, Duration::ZERO);
        if until <= self.shared.recorder.clock().now() {
            self.end(call, Kind::Fail, 0, Time::ZERO);
            return;
        }
        let kind = if self.shared.write(lease, token) { Kind::Ok } else { Kind::Fail };
        self.end(call, kind, token, Time::ZERO);
    }

    /// Sets the node of the next records.
    fn set_node(&mut self, node: usize) {
        self.actor.node.clone_from(&self.shared.nodes.names[node]);
    }

    fn begin(
        &self,
        what: LeaseWhat,
        lease: &str,
        proof: &Proof,
        token: u64,
        ttl: Duration,
    ) -> LeaseCall {
        let call = LeaseCall {
            call: self.shared.call_id(),
            what,
            lease: lease.to_owned(),
            holder: proof.holder.clone(),
            token,
            ttl_ms: u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX),
        };
        self.shared.recorder.add(&self.actor, Kind::Invoke, Op::Lease(call.clone()));
        call
    }

    fn end(&self, call: LeaseCall, kind: Kind, token: u64, sent: Time) -> Answer {
        self.shared.recorder.add(&self.actor, kind, Op::Lease(LeaseCall { token, ..call }));
        match kind {
            Kind::Ok => Answer::Yes { token, sent },
            Kind::Fail => Answer::No,
            Kind::Invoke | Kind::Info | Kind::Event => Answer::Unknown,
        }
    }

    fn timed_out(&mut self, node: usize, call: LeaseCall, sent: Time) -> Answer {
        self.channels[node] = None;
        self.end(call, Kind::Info, 0, sent)
    }

    fn rejected(&mut self, node: usize, call: LeaseCall, status: &Status, sent: Time) -> Answer {
        let code = status.metadata().get("waxwing-code").and_then(|code| code.to_str().ok());
        match code.unwrap_or_default() {
            // A definite answer about the lease.
            "not_held" => {
                let token = call.token;
                self.end(call, Kind::Fail, token, sent)
            }
            // The node reports that the call had no effect.
            "no_quorum" | "control_too_much" => self.end(call, Kind::Fail, 0, sent),
            "" => self.timed_out(node, call, sent),
            // The session is unknown or has ended.
            _ if status.code() == Code::FailedPrecondition || status.code() == Code::NotFound => {
                self.end(call, Kind::Fail, 0, sent)
            }
            _ => self.end(call, Kind::Info, 0, sent),
        }
    }

    async fn client(&mut self, node: usize) -> Option<ControlClient<Channel>> {
        if self.channels[node].is_none() {
            let connecting = self.shared.nodes.connector.connect(node);
            let connected = tokio::time::timeout(REPLY_TIMEOUT, connecting).await;
            self.channels[node] = connected.ok()?.ok().map(ControlClient::new);
        }
        self.channels[node].clone()
    }
}
