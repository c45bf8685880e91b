//! Calling side: one connection to each member, opened by the first call and shared by all calls.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header;
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper_util::rt::TokioTimer;
use tokio::sync::watch;
use tonic::body::Body;
use tonic::{Code, Status};
use waxwing_base::types::{NodeName, Time};
use waxwing_proto::frames::{FrameBody, FrameSource};
use waxwing_runtime::log;
use waxwing_runtime::net::Stream;
use waxwing_runtime::supervise::Task;

use super::super::deframer::Deframer;
use super::super::dialer::{Connection, Target, connect, refuse, secure};
use super::super::error::LinkError;
use super::super::frame::Frame;
use super::super::links::{LinksInner, nonce};
use super::super::received_bytes::ReceivedBytes;
use super::super::sequence::Silence;
use super::super::session::{Dial, Input, Output, Session};
use super::super::stream::decode;
use super::super::writer::{WriterBody, WriterHandle};
use super::super::{FRAME_LEN_MAX, codec};
use super::{CallError, CallKind, GREET_PATH, credentials};

/// After a failed dial, calls fail at once for this long.
const PAUSE: Duration = Duration::from_millis(100);
/// HTTP/2 keep-alive. Its answers show that an idle connection works.
const PING_EVERY: Duration = Duration::from_secs(1);
/// A ping can wait behind a large request, so `until_ended` detects a silent peer.
const PING_MAX: Duration = Duration::from_secs(600);

type Requests = http2::SendRequest<Body>;

/// The connection to one member.
pub(crate) struct PeerConnection {
    state: watch::Receiver<State>,
}

#[derive(Clone)]
enum State {
    Connecting,
    Up { requests: Requests, target: Target },
    Down { why: String, at: Time },
}

impl PeerConnection {
    pub(super) fn has_failed(&self) -> bool {
        matches!(*self.state.borrow(), State::Down { .. })
    }
}

/// A body of one message.
struct Once(Option<Bytes>);

impl FrameSource for Once {
    fn poll_next(
        &mut self,
        _cx: &mut std::task::Context<'_>,
    ) -> std::task::Poll<Option<Result<Bytes, Status>>> {
        std::task::Poll::Ready(self.0.take().map(Ok))
    }
}

pub(crate) async fn call(
    shared: &Arc<LinksInner>,
    kind: CallKind,
    peer: &NodeName,
    payload: Bytes,
) -> Result<Bytes, CallError> {
    let mut requests = connected(shared, kind, peer).await.map_err(CallError::NotSent)?;
    let body = Body::new(FrameBody::request(Once(Some(codec::encode_payload(payload)))));
    let request =
        request(peer, kind.path(), body).map_err(|error| CallError::NotSent(error.to_string()))?;
    requests.ready().await.map_err(|error| CallError::NotSent(error.to_string()))?;
    let no_answer = |what: String| CallError::NoAnswer(what);
    let response = requests.send_request(request).await;
    let response = response.map_err(|_| no_answer(LinkError::Broke.to_string()))?;
    let status = Status::from_header_map(response.headers());
    if status.is_some_and(|status| status.code() == Code::Unimplemented) {
        return Err(CallError::Unsupported);
    }
    check_response(&response).map_err(|error| no_answer(error.to_string()))?;
    let mut answer = Deframer::new(response.into_body(), FRAME_LEN_MAX);
    let message = answer.next().await.map_err(|error| no_answer(error.to_string()))?;
    codec::payload(message).map_err(|error| no_answer(error.to_string()))
}

pub(super) fn request(
    peer: &NodeName,
    path: &str,
    body: Body,
) -> Result<http::Request<Body>, http::Error> {
    http::Request::post(format!("http://{peer}{path}"))
        .header(header::CONTENT_TYPE, "application/grpc")
        .header(header::TE, "trailers")
        .body(body)
}

pub(super) fn check_response(response: &http::Response<Incoming>) -> Result<(), LinkError> {
    if response.status() != http::StatusCode::OK {
        return Err(LinkError::Http(format!("HTTP status {}", response.status())));
    }
    match Status::from_header_map(response.headers()) {
        Some(status) => {
            let why = status.message().chars().filter(|c| !c.is_control()).take(300);
            Err(LinkError::Http(format!("{:?} {}", status.code(), why.collect::<String>())))
        }
        None => Ok(()),
    }
}

/// Waits for a connection. An error gives the reason why there is none.
async fn connected(
    shared: &Arc<LinksInner>,
    kind: CallKind,
    peer: &NodeName,
) -> Result<Requests, String> {
    let mut state = state_of(shared, kind, peer)?;
    loop {
        let now = state.borrow_and_update().clone();
        match now {
            State::Up { requests, .. } => return Ok(requests),
            State::Down { why, .. } => return Err(why),
            State::Connecting => {}
        }
        if state.changed().await.is_err() {
            return Err("the connection's task has ended".to_owned());
        }
    }
}

/// Returns the state of the connection to `peer`. Opens a connection if none is usable.
fn state_of(
    shared: &Arc<LinksInner>,
    kind: CallKind,
    peer: &NodeName,
) -> Result<watch::Receiver<State>, String> {
    let members = shared.directory.watch().borrow().clone();
    let target = Target::find(shared, &members, peer).ok_or("no such member, or it is leaving")?;
    let now = shared.clock.now();
    let mut connections = shared.calls.connections.lock();
    connections.retain(|(peer, _), _| members.get(peer).is_some());
    let key = (peer.clone(), kind);
    if let Some(connection) = connections.get(&key) {
        let is_good = match &*connection.state.borrow() {
            State::Connecting => connection.state.has_changed().is_ok(),
            State::Up { requests, target: of } => !requests.is_closed() && of.is_same(&target),
            State::Down { at, .. } => now.since(*at) < PAUSE,
        };
        if is_good {
            return Ok(connection.state.clone());
        }
    }
    let (sender, state) = watch::channel(State::Connecting);
    connections.insert(key, PeerConnection { state: state.clone() });
    drop(connections);
    let (shared, peer) = (shared.clone(), peer.clone());
    let task = Task::LinkCalls(peer.clone());
    shared.supervisor.clone().spawn(task, async move {
        Box::pin(keep(shared, peer, target, sender)).await;
    });
    Ok(state)
}

/// Opens a connection and keeps it until it ends.
async fn keep(
    shared: Arc<LinksInner>,
    peer: NodeName,
    target: Target,
    sender: watch::Sender<State>,
) {
    let writer = WriterHandle::new(&shared.config.limits);
    let shutdown = shared.supervisor.shutdown().clone();
    let dialing = async {
        let (tcp, _) = connect(&shared, &peer, target).await?;
        greet(&shared, &peer, target, tcp, &writer).await
    };
    let result = tokio::select! {
        result = dialing => result,
        () = shutdown.cancelled() => Err(LinkError::Stopped),
    };
    let error = match result {
        Ok((requests, mut frames, connection)) => {
            sender.send_replace(State::Up { requests, target });
            tokio::select! {
                error = until_ended(&shared, &mut frames, &connection.received) => error,
                () = shutdown.cancelled() => LinkError::Stopped,
                () = replaced(&shared, &peer, target) => LinkError::Outdated,
            }
        }
        Err(error) => error,
    };
    writer.close(None);
    log::debug!(%peer, %error, "connection for calls ended");
    sender.send_replace(State::Down { why: error.to_string(), at: shared.clock.now() });
}

/// Reads the handshake's stream until the connection ends or is silent.
async fn until_ended(
    shared: &LinksInner,
    frames: &mut Deframer<Incoming>,
    received: &ReceivedBytes,
) -> LinkError {
    let most = shared.config.limits.silence;
    let mut silence = Silence::new(most, shared.clock.now());
    let mut check = shared.clock.ticks(most / 6);
    loop {
        tokio::select! {
            frame = frames.next() => match frame.and_then(decode) {
                Ok(Frame::Ack { .. }) => {}
                other => return other.err().unwrap_or(LinkError::Broke),
            },
            _ = check.tick() => {
                if silence.check(received.count(), shared.directory.margin(), shared.clock.now()) {
                    return LinkError::Silent(most);
                }
            }
        }
    }
}

/// Returns when one of the two incarnations is outdated.
async fn replaced(shared: &LinksInner, peer: &NodeName, target: Target) {
    let mut view = shared.directory.watch();
    loop {
        let members = view.borrow_and_update().clone();
        if !Target::find(shared, &members, peer).is_some_and(|now| now.is_same(&target)) {
            return;
        }
        if view.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

type Dialed = (Requests, Deframer<Incoming>, Connection);

/// Opens a connection for calls on `tcp`, within the dialer's time limit.
pub(super) async fn greet(
    shared: &LinksInner,
    peer: &NodeName,
    target: Target,
    tcp: Stream,
    writer: &Arc<WriterHandle>,
) -> Result<Dialed, LinkError> {
    let (limit, proving) =
        (shared.dial_limit(), Box::pin(prove(shared, peer, target, tcp, writer)));
    tokio::time::timeout(limit, proving).await.unwrap_or(Err(LinkError::HandshakeTimeout(limit)))
}

async fn prove(
    shared: &LinksInner,
    peer: &NodeName,
    target: Target,
    tcp: Stream,
    writer: &Arc<WriterHandle>,
) -> Result<Dialed, LinkError> {
    let tcp = secure(shared, peer, tcp).await?;
    let (mut requests, connection) = handshake(shared, peer, tcp).await?;
    let limits = &shared.config.limits;
    let body = WriterBody::new(writer.clone(), shared.clock, limits.clone());
    let request = request(peer, GREET_PATH, Body::new(FrameBody::request(body)));
    let request = request.map_err(|error| LinkError::Http(error.to_string()))?;
    let dial = Dial {
        peer: peer.clone(),
        peer_incarnation: target.peer,
        own_incarnation: target.own,
        attempt: shared.next_attempt(),
        nonce: nonce()?,
    };
    let (mut session, hello) = Session::dial(credentials(shared), dial);
    writer.send_handshake(hello);
    let response = requests.send_request(request).await.map_err(|_| LinkError::Broke)?;
    check_response(&response)?;
    let mut frames = Deframer::first(response.into_body(), limits.handshake_bytes, peer);
    loop {
        match session.handle(Input::Frame(decode(frames.next().await?)?))? {
            Output::Send(frame) => writer.send_handshake(frame),
            Output::Up(_) => return Ok((requests, frames, connection)),
            Output::Refuse { refusal, .. } => {
                return Err(refuse(refusal, &mut frames, writer).await);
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

async fn handshake(
    shared: &LinksInner,
    peer: &NodeName,
    tcp: Stream,
) -> Result<(Requests, Connection), LinkError> {
    let limits = &shared.config.limits;
    let connection = Connection::new(&shared.supervisor, peer);
    let executor = connection.executor();
    let made = http2::Builder::new(executor.clone())
        .timer(TokioTimer::new())
        .initial_stream_window_size(limits.stream_window)
        .initial_connection_window_size(limits.connection_window)
        .max_frame_size(limits.http2_frame)
        .max_header_list_size(limits.http2_headers)
        // h2 would count each late answer to a call, for the life of the connection.
        .max_local_error_reset_streams(None)
        .keep_alive_interval(PING_EVERY)
        .keep_alive_timeout(PING_MAX)
        .keep_alive_while_idle(true)
        .handshake(connection.io(tcp))
        .await;
    let (requests, driver) = made.map_err(|_| LinkError::Broke)?;
    executor.run(async move {
        // The handshake stream reports its failure.
        let _ = driver.await;
    });
    Ok((requests, connection))
}
