//! Calls the lease API of the nodes. Other lease modules use no generated types.

mod nodes;

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use parking_lot::Mutex;
use tonic::metadata::MetadataMap;
use tonic::transport::Channel;
use tonic::{Request, Response, Status, Streaming};
use waxwing_base::clock::BootClock;
use waxwing_base::types::Time;
use waxwing_proto::v1;
use waxwing_proto::v1::control_client::ControlClient;

use super::timer::LeaseTimer;
use super::types::{
    Acquire, LeaseChange, LeaseEntry, LeaseError, LeaseList, LeaseOwner, LeaseWatched,
};
use crate::codec::proto_duration;
use crate::dial_options::DialOptions;
use crate::driver::ConnectionInfo;
use nodes::{CallFailure, call_failure};

/// Nodes without paging return up to 10,000 leases in one response, with the longest names and
/// notes.
const ANSWER_LEN_MAX: usize = 16 << 20;
const LIST_LEN: u32 = 1_000;
/// Default time limit for an answer.
pub(super) const ANSWER_MAX: Duration = Duration::from_secs(5);
/// Limits of one renewal. It starts again if the lease has time left.
const RENEWAL_MAX: Duration = Duration::from_secs(30);
const RENEWAL_TRIES: usize = 6;

/// The identity that holds a lease.
#[derive(Debug, Clone)]
pub(super) enum Holder {
    Owner(LeaseOwner),
    /// The session of this client.
    Session,
}

#[derive(Debug)]
pub(super) struct Calls {
    dial_options: Arc<DialOptions>,
    /// The connection of the client that owns the session.
    connection_info: Option<Arc<Mutex<ConnectionInfo>>>,
    /// Counts the time that this machine sleeps, because the cluster counts it too.
    pub(super) clock: BootClock,
    /// The node that answered last, with its connection.
    last: Mutex<Option<(String, Channel)>>,
    /// For `Leases::last_error_code`.
    pub(super) error_code: Mutex<Option<String>>,
    /// For `Leases::is_last_list_fresh`.
    pub(super) is_list_fresh: Mutex<Option<bool>>,
}

pub(super) enum AcquireReply {
    Granted { token: u64, sent: Time },
    Busy(LeaseEntry),
}

impl Calls {
    pub(super) fn new(
        dial_options: Arc<DialOptions>,
        connection_info: Option<Arc<Mutex<ConnectionInfo>>>,
        clock: BootClock,
    ) -> Self {
        Self {
            dial_options,
            connection_info,
            clock,
            last: Mutex::default(),
            error_code: Mutex::default(),
            is_list_fresh: Mutex::default(),
        }
    }

    pub(super) fn has_session(&self) -> bool {
        self.connection_info.is_some()
    }

    pub(super) async fn acquire(
        &self,
        lease: &Acquire,
        holder: &Holder,
        wait: Duration,
    ) -> Result<AcquireReply, LeaseError> {
        let within = ANSWER_MAX + wait;
        let (answer, sent) = self
            .call_session_node(holder, within, |mut client, proof| {
                let request = v1::AcquireLeaseRequest {
                    name: lease.name.clone(),
                    ttl: Some(proto_duration(lease.ttl)),
                    session: proof.session,
                    owner: proof.owner,
                    note: lease.note.clone(),
                    wait: (!wait.is_zero()).then(|| proto_duration(wait)),
                };
                async move { client.acquire_lease(self.request(request)).await }
            })
            .await?;
        Ok(if answer.granted {
            AcquireReply::Granted { token: answer.token, sent }
        } else {
            let held = answer.held.unwrap_or_default();
            let name = lease.name.clone();
            let entry = LeaseEntry::from(held);
            AcquireReply::Busy(LeaseEntry { name, token: entry.token.max(answer.token), ..entry })
        })
    }

    /// Like `renew`, but begins another try at the next node whenever an answer is late. Uses the
    /// first answer.
    pub(super) async fn renew_hedged(
        &self,
        name: &str,
        holder: &Holder,
        token: u64,
        timer: &LeaseTimer,
    ) -> Result<Time, LeaseError> {
        let (mut tries, within) = (FuturesUnordered::new(), timer.ttl().min(RENEWAL_MAX));
        for skipped in 0..RENEWAL_TRIES {
            tries.push(self.renew(name, holder, token, None, within, skipped));
            match tokio::time::timeout(timer.answer_max(), tries.next()).await {
                Ok(Some(Err(error))) if error.is_passing() && !tries.is_empty() => {}
                Ok(Some(answer)) => return answer,
                Ok(None) | Err(_) => {}
            }
        }
        Err(LeaseError::NotNow("no node has answered in time".to_owned()))
    }

    /// Returns when the successful renewal was sent. The first `skipped` nodes come last.
    pub(super) async fn renew(
        &self,
        name: &str,
        holder: &Holder,
        token: u64,
        ttl: Option<Duration>,
        within: Duration,
        skipped: usize,
    ) -> Result<Time, LeaseError> {
        let call = self.call_as_holder(holder, within, skipped, |mut client, proof| {
            let request = v1::RenewLeaseRequest {
                name: name.to_owned(),
                session: proof.session,
                owner: proof.owner,
                token,
                ttl: ttl.map(proto_duration),
            };
            async move { client.renew_lease(self.request(request)).await }
        });
        let (_, sent) = call.await?;
        Ok(sent)
    }

    pub(super) async fn release(
        &self,
        name: &str,
        holder: &Holder,
        token: u64,
    ) -> Result<(), LeaseError> {
        let call = self.call_as_holder(holder, ANSWER_MAX, 0, |mut client, proof| {
            let request = v1::ReleaseLeaseRequest {
                name: name.to_owned(),
                session: proof.session,
                owner: proof.owner,
                token,
            };
            async move { client.release_lease(self.request(request)).await }
        });
        call.await.map(drop)
    }

    /// Requests pages until there are `limit` leases or no more pages. 0: 1,000 leases.
    pub(super) async fn list(&self, prefix: &str, limit: u32) -> Result<LeaseList, LeaseError> {
        let limit = if limit == 0 { LIST_LEN } else { limit };
        let (mut list, mut page_token) = (LeaseList::default(), String::new());
        loop {
            let left = limit - list.leases.len() as u32;
            let call = self.call_any_node(ANSWER_MAX, 0, |channel| {
                let mut client = client(channel);
                let (prefix, page_token) = (prefix.to_owned(), page_token.clone());
                let request = v1::ListLeasesRequest { prefix, limit: left, page_token };
                async move { client.list_leases(self.request(request)).await }
            });
            let (answer, _) = call.await?;
            let leases = answer.leases.into_iter().map(LeaseEntry::from);
            list.leases.extend(leases.take(left as usize));
            list.total = answer.total;
            let mut is_fresh = self.is_list_fresh.lock();
            if page_token.is_empty() || *is_fresh != Some(false) {
                *is_fresh = answer.fresh;
            }
            page_token = answer.next_page_token;
            if page_token.is_empty() || list.leases.len() as u32 == limit {
                return Ok(list);
            }
        }
    }

    pub(super) async fn watch(&self, watched: &LeaseWatched) -> Result<Changes, LeaseError> {
        let (prefix, name) = match watched {
            LeaseWatched::Name(name) => ("", name.as_str()),
            LeaseWatched::Prefix(prefix) => (prefix.as_str(), ""),
        };
        let (stream, _) = self
            .call_any_node(ANSWER_MAX, 0, |channel| {
                let mut client = client(channel);
                let request =
                    v1::WatchLeasesRequest { prefix: prefix.to_owned(), name: name.to_owned() };
                async move { client.watch_leases(self.request(request)).await }
            })
            .await?;
        Ok(Changes { stream, is_fresh: None })
    }

    async fn call_as_holder<T, F>(
        &self,
        holder: &Holder,
        within: Duration,
        skipped: usize,
        call: impl Fn(ControlClient<Channel>, Proof) -> F,
    ) -> Result<(T, Time), LeaseError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let proof = match holder {
            Holder::Owner(owner) => Proof { owner: owner.0.clone(), session: Bytes::new() },
            Holder::Session => {
                let token = self.connection_info.as_ref().map(|at| at.lock().token.clone());
                Proof { owner: Bytes::new(), session: token.unwrap_or_default().0 }
            }
        };
        self.call_any_node(within, skipped, |channel| call(client(channel), proof.clone())).await
    }

    /// Calls the node that the session is attached to, because only this node can act for the
    /// session. A holder without a session can use any node.
    async fn call_session_node<T, F>(
        &self,
        holder: &Holder,
        within: Duration,
        call: impl Fn(ControlClient<Channel>, Proof) -> F,
    ) -> Result<(T, Time), LeaseError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let Holder::Session = holder else {
            return self.call_as_holder(holder, within, 0, call).await;
        };
        *self.error_code.lock() = None;
        let at = self.connection_info.as_ref().map(|at| {
            let at = at.lock();
            (at.attached.clone(), at.token.clone())
        });
        let Some((Some(address), token)) = at else {
            return Err(LeaseError::NotNow(
                "the session is not attached to a node; try again".to_owned(),
            ));
        };
        let proof = Proof { owner: Bytes::new(), session: token.0 };
        let result =
            self.call_node(&address, within, |channel| call(client(channel), proof.clone())).await;
        result.map_err(|failed| match failed {
            CallFailure::Refused(error) => error,
            CallFailure::Passing(why) => LeaseError::NotNow(format!("{address}: {why}")),
        })
    }

    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        *request.metadata_mut() = MetadataMap::from_headers(self.dial_options.metadata());
        request
    }
}

fn client(channel: Channel) -> ControlClient<Channel> {
    ControlClient::new(channel).max_decoding_message_size(ANSWER_LEN_MAX)
}

#[derive(Clone)]
struct Proof {
    owner: Bytes,
    session: Bytes,
}

/// Lease changes from one node.
#[derive(Debug)]
pub(super) struct Changes {
    stream: Streaming<v1::LeaseEvent>,
    /// As the node has reported it with `Current`.
    pub(super) is_fresh: Option<bool>,
}

impl Changes {
    /// Returns `Ok(None)` if the stream has ended and can be opened again.
    pub(super) async fn next(&mut self) -> Result<Option<LeaseChange>, LeaseError> {
        loop {
            let event = match self.stream.message().await {
                Ok(Some(event)) => event,
                Ok(None) => return Ok(None),
                Err(status) => {
                    return match call_failure(&status) {
                        CallFailure::Refused(error) => Err(error),
                        CallFailure::Passing(_) => Ok(None),
                    };
                }
            };
            self.is_fresh = event.fresh.or(self.is_fresh);
            return Ok(Some(match event.kind {
                Some(v1::lease_event::Kind::Held(info)) => LeaseChange::Held(info.into()),
                Some(v1::lease_event::Kind::Free(name)) => LeaseChange::Free(name),
                Some(v1::lease_event::Kind::Current(_)) => LeaseChange::Current,
                // An unknown event from a newer node.
                None => continue,
            }));
        }
    }
}

impl From<v1::LeaseInfo> for LeaseEntry {
    fn from(info: v1::LeaseInfo) -> Self {
        let some = |text: String| Some(text).filter(|text| !text.is_empty());
        let since = info.since.unwrap_or_default();
        let since_ms = since.seconds.max(0) as u64 * 1_000 + since.nanos.max(0) as u64 / 1_000_000;
        Self {
            namespace: info.namespace,
            name: info.name,
            token: info.token,
            ttl: info.ttl.and_then(|ttl| ttl.try_into().ok()).unwrap_or_default(),
            note: info.note,
            since_ms,
            session_id: some(info.session_id),
            node: some(info.node),
            state: info.state,
        }
    }
}
