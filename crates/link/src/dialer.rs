//! Keeps dialing one member, and reads what the peer sends on the link.
//!
//! Each attempt is one TCP connection with one HTTP/2 stream. Dropping the attempt ends its tasks
//! and closes the connection.

use std::error::Error as _;
use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use http::header;
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use waxwing_base::types::{Incarnation, NodeName, Time};
use waxwing_membership::{LinkEvidence, MemberState, SharedMembers};
use waxwing_proto::frames::FrameBody;
use waxwing_runtime::log;
use waxwing_runtime::net::{Guarded, Stream};
use waxwing_runtime::supervise::backoff::Backoff;
use waxwing_runtime::supervise::{Shutdown, Supervisor, Task, TaskHandle};

use super::calls::relay;
use super::deframer::Deframer;
use super::error::LinkError;
use super::frame::{Frame, Refusal};
use super::monitor::{PeerName, bytes_counter};
use super::received_bytes::ReceivedBytes;
use super::session::{Dial, Input, Output, Session, Up};
use super::stream::{LinkReader, decode};
use super::writer::{WriterBody, WriterHandle};
use super::{Direction, FRAME_LEN_MAX, LinksInner, OPEN_PATH, nonce};

/// After a link breaks, the dialer keeps the shortest pause for this long. Messages wait in a
/// window that may soon expire, and many interruptions are short.
const EAGER: Duration = Duration::from_secs(1);
/// Time for a refusal to reach the acceptor before the connection closes.
const GOODBYE: Duration = Duration::from_millis(500);

/// How often a dial without an answer checks whether the peer has a relay.
const RELAY_CHECK: Duration = Duration::from_millis(250);

/// What a dial attempt depends on. When it changes, the next attempt starts at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Target {
    pub(super) own: Incarnation,
    pub(super) peer: Incarnation,
    state: MemberState,
}

impl Target {
    /// Returns `None` if `peer` should not be dialed: it is unknown, leaving, or this node.
    pub(super) fn find(
        shared: &LinksInner,
        members: &SharedMembers,
        peer: &NodeName,
    ) -> Option<Self> {
        let member = members.get(peer)?;
        if member.me || member.state == MemberState::Leaving {
            return None;
        }
        let own = shared.directory.me().incarnation;
        Some(Self { own, peer: member.incarnation, state: member.state })
    }

    /// Whether both incarnations are the same. The member's state may differ.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        (self.own, self.peer) == (other.own, other.peer)
    }
}

/// Keeps a link to `peer`. Never returns. Dropping the future ends the link.
pub(super) async fn keep_link(shared: Arc<LinksInner>, peer: NodeName) {
    let failed = Notify::new();
    let direct = Box::pin(relay::seek_direct_path(&shared, &peer, &failed));
    tokio::join!(keep_dialing(shared.clone(), peer.clone(), &failed), direct);
}

async fn keep_dialing(shared: Arc<LinksInner>, peer: NodeName, failed: &Notify) {
    let mut view = shared.directory.watch();
    let limits = &shared.config.limits;
    let mut backoff = Backoff::new(limits.backoff_first, limits.backoff_most);
    let mut up = false;
    let mut broke: Option<Time> = None;
    loop {
        let members = view.borrow_and_update().clone();
        let Some(target) = Target::find(&shared, &members, &peer) else {
            changed(&mut view).await;
            backoff.reset();
            continue;
        };
        shared.monitor.connecting(&peer);
        let began = shared.clock.now();
        let error = tokio::select! {
            error = Box::pin(try_link(&shared, &peer, target, &mut up)) => error,
            () = outdated(&shared, view.clone(), &peer, target) => LinkError::Outdated,
        };
        let now = shared.clock.now();
        shared.monitor.problem(PeerName::Known(&peer), Direction::Out, &error, now);
        failed.notify_one();
        // Retry soon after a working link broke. A link that ended with a protocol error would only
        // fail again.
        let was_up = std::mem::take(&mut up);
        if error.reason().is_some() {
            broke = None;
        } else if was_up {
            broke = Some(now);
        }
        if broke.is_some_and(|broke| now.since(broke) < EAGER)
            || now.since(began) > limits.backoff_most + limits.handshake
        {
            backoff.reset();
        }
        let random = getrandom::u64().unwrap_or_default();
        tokio::select! {
            () = tokio::time::sleep(backoff.next(random)) => {}
            () = retarget(&shared, &mut view, &peer, target) => backoff.reset(),
        }
    }
}

/// Returns when the members have changed. Waits forever if there will be no more changes.
async fn changed(view: &mut watch::Receiver<SharedMembers>) {
    if view.changed().await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// Returns when one of the two incarnations is outdated.
async fn outdated(
    shared: &LinksInner,
    mut view: watch::Receiver<SharedMembers>,
    peer: &NodeName,
    target: Target,
) {
    loop {
        let current = view.borrow_and_update().get(peer).map(|member| member.incarnation);
        if current != Some(target.peer) || shared.directory.me().incarnation != target.own {
            return;
        }
        changed(&mut view).await;
    }
}

/// Returns when `peer` has another target.
async fn retarget(
    shared: &LinksInner,
    view: &mut watch::Receiver<SharedMembers>,
    peer: &NodeName,
    target: Target,
) {
    loop {
        let members = view.borrow_and_update().clone();
        if Target::find(shared, &members, peer) != Some(target) {
            return;
        }
        changed(view).await;
    }
}

/// Runs one link from its dial to its end. Sets `was_up` when the link comes up.
async fn try_link(
    shared: &Arc<LinksInner>,
    peer: &NodeName,
    target: Target,
    was_up: &mut bool,
) -> LinkError {
    let limits = &shared.config.limits;
    let limit = shared.dial_limit();
    let evidence = |evidence| shared.directory.evidence(peer, target.peer, evidence);
    let writer = WriterHandle::new(limits);
    let (tcp, is_direct) = match connect(shared, peer, target).await {
        Ok(connected) => connected,
        Err(error) => {
            evidence(LinkEvidence::Unanswered);
            return error;
        }
    };
    let handshake = async {
        let tcp = secure(shared, peer, tcp).await?;
        let (mut frames, connection) = open(shared, peer, tcp, &writer).await?;
        let (session, up) = handshake(shared, peer, target, &mut frames, &writer).await?;
        Ok((frames, connection, session, up))
    };
    let result = tokio::time::timeout(limit, handshake).await;
    let result = result.unwrap_or(Err(LinkError::HandshakeTimeout(limit)));
    if result.as_ref().is_err_and(LinkError::is_unreachable) {
        // This node is isolated, even if it never had a link.
        evidence(LinkEvidence::Ended);
    }
    evidence(match &result {
        Err(error) if !error.is_answer() => LinkEvidence::Unanswered,
        _ => LinkEvidence::Answered { is_direct },
    });
    let (mut frames, connection, mut session, up) = match result {
        Ok(result) => result,
        Err(error) => return error,
    };
    frames.proven(FRAME_LEN_MAX, bytes_counter(peer, Direction::In));
    let accepted = up.accepted.expect("the accepted frame has a position");
    match LinkReader::dialed(shared.clone(), up, accepted, writer) {
        Ok(reader) => {
            *was_up = true;
            reader.read(&mut session, &mut frames, &connection.received, Shutdown::new()).await
        }
        Err(error) => error,
    }
}

/// Connects to the peer port, through a relay if the peer needs one. Also returns whether the
/// connection is direct.
pub(super) async fn connect(
    shared: &LinksInner,
    peer: &NodeName,
    target: Target,
) -> Result<(Stream, bool), LinkError> {
    let chosen_relay = async {
        loop {
            let mut relays = shared.directory.relays(peer);
            if !relays.is_empty() {
                let random = getrandom::u32().unwrap_or_default() as usize;
                return relays.swap_remove(random % relays.len());
            }
            tokio::time::sleep(RELAY_CHECK).await;
        }
    };
    let direct = tokio::select! {
        biased;
        via = chosen_relay => match Box::pin(relay::connect(shared, &via, peer)).await {
            Ok(stream) => return Ok((stream, false)),
            Err(error) => {
                log::debug!(%peer, %via, %error, "cannot connect through a relay");
                connect_directly(shared, peer).await
            }
        },
        direct = connect_directly(shared, peer) => direct,
    };
    if let Err(LinkError::Connect { source, .. }) = &direct
        && source.kind() == io::ErrorKind::ConnectionRefused
    {
        shared.directory.evidence(peer, target.peer, LinkEvidence::Refused);
    }
    Ok((direct?, true))
}

pub(super) async fn connect_directly(
    shared: &LinksInner,
    peer: &NodeName,
) -> Result<Stream, LinkError> {
    let address = shared.directory.dial_address(peer).ok_or(LinkError::NoAddress)?;
    let connecting =
        tokio::time::timeout(shared.config.limits.silence, shared.network.connect(&address));
    let connected = connecting.await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
    connected.map_err(|source| LinkError::Connect { address, source })
}

pub(super) async fn secure(
    shared: &LinksInner,
    peer: &NodeName,
    tcp: Stream,
) -> Result<Stream, LinkError> {
    match &shared.config.tls {
        None => Ok(tcp),
        Some(tls) => {
            let secured = tls.connect_peer(peer, tcp).await;
            secured.map_err(|error| LinkError::Tls(error.to_string()))
        }
    }
}

/// Opens the HTTP/2 connection and the link's stream.
async fn open(
    shared: &LinksInner,
    peer: &NodeName,
    tcp: Stream,
    writer: &Arc<WriterHandle>,
) -> Result<(Deframer<Incoming>, Connection), LinkError> {
    let limits = &shared.config.limits;
    let broke = |err: hyper::Error| {
        log::debug!(%err, cause = ?err.source(), "a link's connection broke");
        LinkError::Broke
    };
    let connection = Connection::new(&shared.supervisor, peer);
    let executor = connection.executor();
    let (mut requests, driver) = http2::Builder::new(executor.clone())
        .initial_stream_window_size(limits.stream_window)
        .initial_connection_window_size(limits.connection_window)
        .max_frame_size(limits.http2_frame)
        .max_header_list_size(limits.http2_headers)
        .max_send_buf_size(limits.ahead_bytes.saturating_sub(2 * limits.chunk_bytes))
        .handshake(connection.io(tcp))
        .await
        .map_err(broke)?;
    executor.run(async move {
        // The link's stream reports its failure.
        let _ = driver.await;
    });
    let body = WriterBody::new(writer.clone(), shared.clock, limits.clone());
    let request = http::Request::post(format!("http://{peer}{OPEN_PATH}"))
        .header(header::CONTENT_TYPE, "application/grpc")
        .header(header::TE, "trailers")
        .body(FrameBody::request(body))
        .map_err(|err| LinkError::Http(err.to_string()))?;
    let response = requests.send_request(request).await.map_err(broke)?;
    if response.status() != http::StatusCode::OK {
        return Err(LinkError::Http(format!("HTTP status {}", response.status())));
    }
    if let Some(status) = tonic::Status::from_header_map(response.headers()) {
        let why: String = status.message().chars().filter(|c| !c.is_control()).take(300).collect();
        return Err(LinkError::Http(format!("{:?} {why}", status.code())));
    }
    Ok((Deframer::first(response.into_body(), limits.handshake_bytes, peer), connection))
}

async fn handshake(
    shared: &LinksInner,
    peer: &NodeName,
    target: Target,
    frames: &mut Deframer<Incoming>,
    writer: &WriterHandle,
) -> Result<(Session, Up), LinkError> {
    let dial = Dial {
        peer: peer.clone(),
        peer_incarnation: target.peer,
        own_incarnation: target.own,
        attempt: shared.next_attempt(),
        nonce: nonce()?,
    };
    let (mut session, hello) = Session::dial(shared.credentials(), dial);
    writer.send_handshake(hello);
    loop {
        match session.handle(Input::Frame(decode(frames.next().await?)?))? {
            Output::Send(frame) => writer.send_handshake(frame),
            Output::Up(up) => return Ok((session, up)),
            Output::Refuse { refusal, incarnation, .. } => {
                if let Some(other) = incarnation {
                    let evidence = LinkEvidence::OtherIncarnation(other);
                    shared.directory.evidence(peer, target.peer, evidence);
                }
                return Err(refuse(refusal, frames, writer).await);
            }
            Output::Refused(refusal) => return Err(LinkError::PeerRefused(refusal)),
            output @ (Output::BeginEpoch { .. }
            | Output::Control(_)
            | Output::State(_)
            | Output::Content { .. }
            | Output::Ping { .. }
            | Output::Pong { .. }
            | Output::Gossip(_)
            | Output::Acknowledged { .. }) => {
                unreachable!("{output:?} in a dialer's handshake")
            }
        }
    }
}

/// Sends the refusal to the acceptor. The connection must stay open until this returns.
pub(super) async fn refuse(
    refusal: Refusal,
    frames: &mut Deframer<Incoming>,
    writer: &WriterHandle,
) -> LinkError {
    writer.close(Some(Frame::Refused(refusal.clone())));
    let _ = tokio::time::timeout(GOODBYE, frames.next()).await;
    LinkError::WeRefused(refusal)
}

/// Tasks of one HTTP/2 connection. They end when it is dropped.
pub(super) struct Connection {
    executor: ConnectionExecutor,
    pub(super) received: ReceivedBytes,
}

/// Runs hyper's own tasks under the supervisor.
#[derive(Clone)]
pub(super) struct ConnectionExecutor {
    supervisor: Supervisor,
    peer: NodeName,
    tasks: Arc<Mutex<Vec<TaskHandle>>>,
}

impl Connection {
    pub(super) fn new(supervisor: &Supervisor, peer: &NodeName) -> Self {
        let (supervisor, peer) = (supervisor.clone(), peer.clone());
        let executor = ConnectionExecutor { supervisor, peer, tasks: Arc::default() };
        Self { executor, received: ReceivedBytes::default() }
    }

    pub(super) fn io(&self, tcp: Stream) -> TokioIo<Guarded<ReceivedBytes>> {
        TokioIo::new(Guarded::new(tcp, self.received.clone()))
    }

    pub(super) fn executor(&self) -> ConnectionExecutor {
        self.executor.clone()
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        let tasks = std::mem::take(&mut *self.executor.tasks.lock());
        tasks.iter().for_each(TaskHandle::abort);
    }
}

impl ConnectionExecutor {
    pub(super) fn run(&self, future: impl Future<Output = ()> + Send + 'static) {
        let task = self.supervisor.spawn(Task::LinkConnection(self.peer.clone()), future);
        let mut tasks = self.tasks.lock();
        tasks.retain(|task| !task.is_finished());
        tasks.push(task);
    }
}

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for ConnectionExecutor {
    fn execute(&self, future: F) {
        self.run(future);
    }
}
