//! Opens attachments: the hello, the request to the peers, the welcome.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_base::types::{ResumeToken, SessionId};
use waxwing_pubsub::Copies;
use waxwing_pubsub::mailbox::Front;
use waxwing_router::{PageLookup, SessionKnown};

use crate::sessions::attachment::Attachment;
use crate::sessions::decisions::{AttachmentId, Hello, Input, Output};
use crate::sessions::departures::Pace;
use crate::sessions::endpoints;
use crate::sessions::state::{AttachmentState, ClientInfo, EventEncoder};
use crate::{AuthContext, Broker, BrokerError, BrokerInner};

/// No node ever assigns a higher epoch.
const EPOCH_MAX: u64 = u64::MAX / 2;

/// The name of a client is cut to this length.
const CLIENT_LEN_MAX: usize = 128;

/// What a client sends to connect. The debug output omits the resume token.
#[derive(Clone)]
pub struct ConnectRequest {
    pub auth: AuthContext,
    /// One of a fixed set of names, because it labels metrics.
    pub front: &'static str,
    pub client: String,
    pub address: String,
    /// Empty for a new session, otherwise 16 bytes.
    pub token: Vec<u8>,
    /// The epoch of the client's last welcome. 0 if there was none.
    pub epoch: u64,
    /// `None` for the node's default.
    pub linger: Option<Duration>,
    pub overlap: bool,
}

impl fmt::Debug for ConnectRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConnectRequest")
            .field("auth", &self.auth)
            .field("front", &self.front)
            .field("client", &self.client)
            .field("address", &self.address)
            .field("resumes", &!self.token.is_empty())
            .finish_non_exhaustive()
    }
}

/// The response to a client that has connected.
#[derive(Debug, Clone)]
pub struct Welcome {
    pub session: SessionId,
    pub token: ResumeToken,
    pub resumed: bool,
    pub epoch: u64,
    pub node: String,
    /// Client addresses of the ready nodes, this node first.
    pub endpoints: Vec<String>,
}

/// What the caller knows of the session, beside the request.
pub(crate) enum SessionOrigin<'a> {
    Unknown,
    /// The caller has just created this token.
    Created(ResumeToken),
    Page(&'a PageLookup),
}

impl Broker {
    /// Opens an attachment for a new or resumed session. The welcome from `encoder` is the first
    /// event in its mailbox.
    pub async fn open(
        &self,
        request: ConnectRequest,
        encoder: &'static dyn EventEncoder,
    ) -> Result<Attachment, BrokerError> {
        self.open_with(request, encoder, Copies::One).await
    }

    /// Like `open`. `copies` sets how often the client receives a message that matches several of
    /// its subscriptions.
    pub async fn open_with(
        &self,
        request: ConnectRequest,
        encoder: &'static dyn EventEncoder,
        copies: Copies,
    ) -> Result<Attachment, BrokerError> {
        let opened = self.try_open(&request, SessionOrigin::Unknown, encoder, copies).await;
        opened.inspect_err(|error| self.shared.refuse_connect(&request, error))
    }

    /// Like `open_with`, for a new session whose random token the caller has just created. A front
    /// that keeps the token can resume the session later. `request.token` must be empty.
    pub async fn open_new(
        &self,
        request: ConnectRequest,
        token: ResumeToken,
        encoder: &'static dyn EventEncoder,
        copies: Copies,
    ) -> Result<Attachment, BrokerError> {
        debug_assert!(request.token.is_empty(), "a new session has no other token");
        let opened = self.try_open(&request, SessionOrigin::Created(token), encoder, copies).await;
        opened.inspect_err(|error| self.shared.refuse_connect(&request, error))
    }

    pub(crate) async fn try_open(
        &self,
        request: &ConnectRequest,
        origin: SessionOrigin<'_>,
        encoder: &'static dyn EventEncoder,
        copies: Copies,
    ) -> Result<Attachment, BrokerError> {
        let shared = &self.shared;
        let fresh = request.token.is_empty();
        let token = match &origin {
            SessionOrigin::Created(token) => token.clone(),
            _ if fresh => new_token(),
            _ => parse_token(&request.token)?,
        };
        if request.epoch > EPOCH_MAX {
            return Err(BrokerError::Invalid(format!(
                "the epoch {} is invalid; send the epoch of the last welcome",
                request.epoch
            )));
        }
        let limits = shared.limits.get();
        let session = token.session_id(request.auth.namespace());
        // Some clients don't keep their epoch. If the session was lost with its node, only its
        // presences show it. They refuse an attachment with an older epoch.
        let before =
            if fresh { 0 } else { request.epoch.max(shared.replicator.last_epoch(session)) };
        let hello = Hello {
            session,
            namespace: request.auth.namespace().clone(),
            attachment: AttachmentId(shared.next.fetch_add(1, Ordering::Relaxed)),
            epoch: before,
            linger: request.linger.unwrap_or(limits.linger).min(limits.linger_max),
            overlap: request.overlap,
            fresh,
        };
        let linger = hello.linger;
        let (attachment, mut outputs) =
            self.register_attachment(hello, request, encoder, copies, limits.sessions)?;

        // From here on, dropping `attachment` undoes everything. The client may disconnect while
        // the node waits for its peers.
        let (epoch, resumed, overlapping) = loop {
            match welcome_or_query(&outputs) {
                Some(Next::Welcome { epoch, resumed, overlapping }) => {
                    break (epoch, resumed, overlapping);
                }
                Some(Next::QueryPeers(moved)) => {
                    let known = if let SessionOrigin::Page(lookup) = origin {
                        shared.router.page_resumed(moved, lookup);
                        lookup.known
                    } else {
                        let last = shared.replicator.last_peer(session);
                        shared.router.session_resumed(moved, last.as_ref()).await
                    };
                    outputs = shared.answered(session, attachment.id(), known);
                }
                // Another attachment took the session over meanwhile.
                None => return Err(BrokerError::Superseded),
            }
        };
        attachment.state.set_attached(epoch, linger);
        if !fresh {
            // From here on, this attachment owns what the session owned here or on its previous
            // node. A new session owns nothing, so the replicator learns of it when it first
            // tracks.
            attachment.state.is_registered.store(true, Ordering::Relaxed);
            shared.replicator.attached(&attachment.state.owner());
            if attachment.auth().has_removed() {
                // A node that has missed the removal may have a presence in that topic. Clients
                // track their other presences again.
                attachment.untrack_forgotten();
            }
        }
        shared.announce(&outputs).await;

        attachment.welcome(
            &Welcome {
                session,
                token,
                resumed,
                epoch,
                node: shared.node.to_string(),
                endpoints: endpoints::all(&shared.membership.members()),
            },
            // Messages published while the client was away are lost, unless the older attachment
            // received them. The client gets the same report if its session was lost with a node.
            !overlapping && (resumed || before > 0),
        );
        Ok(attachment)
    }

    fn register_attachment(
        &self,
        hello: Hello,
        request: &ConnectRequest,
        encoder: &'static dyn EventEncoder,
        copies: Copies,
        sessions_max: usize,
    ) -> Result<(Attachment, Vec<Output>), BrokerError> {
        let shared = &self.shared;
        let auth = &*shared.authenticator.remaining(&request.auth)?;
        let ends = auth.expires_at(shared.clock);
        let info = Arc::new(ClientInfo {
            auth: AuthContext { front: request.front, ..auth.clone() },
            ends,
            client: Mutex::new(presentable(&request.client)),
            address: request.address.as_str().into(),
            since_ms: shared.clock.unix_ms(),
        });
        let Hello { session, attachment, .. } = hello;
        let mailbox = shared.router.open_mailbox(session, copies);
        match request.front {
            "web" => mailbox.set_front(Front::Web),
            "http" => mailbox.set_front(Front::Http),
            _ => {}
        }
        let state = Arc::new(AttachmentState::new(attachment, info.clone(), mailbox, encoder));
        let now = shared.clock.now();
        let mut table = shared.table.lock();
        let is_draining = table.departures.away.is_some();
        // A client that moves here keeps its old attachment, and tries another node.
        let refused = if is_draining && request.overlap {
            Some(BrokerError::Draining)
        } else if !waxwing_runtime::memory::admits(state.mailbox.is_of_page()) {
            Some(BrokerError::MemoryShort)
        } else if table.attachments.len() >= sessions_max {
            Some(BrokerError::TooManySessions { max: sessions_max })
        } else {
            let authorized = shared.check_not_revoked(auth);
            let authorized = authorized.and_then(|()| shared.authenticator.check_rules_known(auth));
            authorized.and_then(|()| table.acquire_session_permit(session, auth)).err()
        };
        if let Some(refused) = refused {
            drop(table);
            shared.router.close_mailbox(&state.mailbox);
            return Err(refused);
        }
        table.attachments.insert(attachment, state.clone());
        table.kept_alive.extend(encoder.keep_alive().map(|_| attachment));
        table.attachments_by_key.insert(auth, attachment);
        table.expiries.extend(ends.map(|ends| (ends, attachment)));
        if is_draining {
            let pace = Pace::of(request.front);
            table.departures.late.insert(attachment);
            table.departures.add(attachment, pace, now, &mut endpoints::Random::new());
        }
        table.count_attached(&info, true);
        let earlier_client = table.set_client(session, &info);
        let outputs = table.handle(Input::Hello(hello), now);
        let effects = table.effects(&outputs);
        drop((table, earlier_client));
        crate::apply_effects(effects);
        shared.router.meters().of(info.auth.namespace()).connect(now);
        let shared = shared.clone();
        let attachment = Attachment { shared, state, info, began: now, slow: None };
        Ok((attachment, outputs))
    }
}

impl BrokerInner {
    fn answered(
        &self,
        session: SessionId,
        attachment: AttachmentId,
        known: SessionKnown,
    ) -> Vec<Output> {
        let random = endpoints::Random::new().next();
        self.decide(Input::Answered { session, attachment, known, random })
    }
}

impl Attachment {
    fn welcome(&self, welcome: &Welcome, gap_due: bool) {
        self.state.gap_due.store(gap_due, Ordering::Relaxed);
        if let Some(event) = self.state.encoder.welcome(welcome) {
            let digest = endpoints::digest(&welcome.endpoints);
            self.state.extras().endpoints.store(digest, Ordering::Relaxed);
            self.state.mailbox.push_event(event);
        }
        self.state.set_welcomed();
    }
}

enum Next {
    Welcome { epoch: u64, resumed: bool, overlapping: bool },
    QueryPeers(waxwing_router::SessionMoved),
}

fn welcome_or_query(outputs: &[Output]) -> Option<Next> {
    outputs.iter().find_map(|output| match *output {
        Output::Welcome { epoch, resumed, overlapping, .. } => {
            Some(Next::Welcome { epoch, resumed, overlapping })
        }
        Output::QueryPeers { moved, .. } => Some(Next::QueryPeers(moved)),
        _ => None,
    })
}

fn new_token() -> ResumeToken {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).expect("the operating system provides random numbers");
    ResumeToken::new(bytes)
}

pub(crate) fn parse_token(bytes: &[u8]) -> Result<ResumeToken, BrokerError> {
    bytes.try_into().map(ResumeToken::new).map_err(|_| BrokerError::BadToken(bytes.len()))
}

/// Makes a client's name safe to display: short, and without control characters for a terminal.
pub(crate) fn presentable(client: &str) -> Box<str> {
    client.chars().filter(|c| !c.is_control()).take(CLIENT_LEN_MAX).collect()
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{Namespace, ResumeToken, SessionId};

    use super::{ConnectRequest, Welcome};
    use crate::AuthContext;

    #[test]
    fn debug_output_omits_resume_tokens() {
        let token = [0xca; 16];
        let request = ConnectRequest {
            auth: AuthContext::anonymous(Namespace::default()),
            front: "grpc",
            client: String::new(),
            address: String::new(),
            token: token.to_vec(),
            epoch: 0,
            linger: None,
            overlap: false,
        };
        let welcome = Welcome {
            session: SessionId([0; 16]),
            token: ResumeToken::new(token),
            resumed: false,
            epoch: 1,
            node: String::new(),
            endpoints: Vec::new(),
        };
        let shown = format!("{request:?} {welcome:?}");
        for canary in ["202", "caca", "CA"] {
            assert!(!shown.contains(canary), "{shown}");
        }
    }
}
