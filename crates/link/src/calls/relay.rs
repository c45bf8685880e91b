//! Connects two members through a third one, while they can't reach each other.
//!
//! The relay opens a TCP connection to the target, and copies bytes in both directions. TLS and the
//! handshake run between the two ends, so links and calls keep all their guarantees.
//!
//! Invariant: a relay serves only authenticated members, connects only to the peer port of a
//! member, and uses no further relay.

use std::pin::pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http::HeaderValue;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, ReadHalf, WriteHalf};
use tokio::sync::{Notify, oneshot};
use tonic::Status;
use tonic::body::Body;
use waxwing_base::types::NodeName;
use waxwing_membership::LinkEvidence;
use waxwing_proto::frames::{FrameBody, FrameSource};
use waxwing_runtime::log;
use waxwing_runtime::net::Stream;
use waxwing_runtime::supervise::Task;

use super::RELAY_PATH;
use super::client::{check_response, greet, request};
use crate::codec;
use crate::deframer::Deframer;
use crate::dialer::{Target, connect_directly};
use crate::error::LinkError;
use crate::handshake::response;
use crate::links::LinksInner;
use crate::writer::WriterHandle;

/// The header with the name of the target.
const TARGET: &str = "waxwing-to";
/// Small, because only a complete chunk is a sign of life at the other end.
const CHUNK_BYTES: usize = 16 << 10;
/// How often a relayed peer is dialed at its own address.
const DIRECT_EVERY: Duration = Duration::from_secs(1);

/// Returns a connection to `peer` through `via`. It ends when the direct path works again.
pub(crate) async fn connect(
    shared: &LinksInner,
    via: &NodeName,
    peer: &NodeName,
) -> Result<Stream, LinkError> {
    let writer = WriterHandle::new(&shared.config.limits);
    let (target, tcp) = (target(shared, via)?, connect_directly(shared, via).await?);
    let (mut requests, greeting, connection) = greet(shared, via, target, tcp, &writer).await?;
    let (near, far) = tokio::io::duplex(4 * CHUNK_BYTES);
    let (reader, writer) = tokio::io::split(Stream::Other(Box::new(far)));
    let (ended, has_ended) = oneshot::channel();
    let body = Body::new(FrameBody::request(Chunks { reader, _ended: ended }));
    let invalid = |error: http::Error| LinkError::Http(error.to_string());
    let mut request = request(via, RELAY_PATH, body).map_err(invalid)?;
    let name = HeaderValue::from_str(peer.as_str()).map_err(|error| invalid(error.into()))?;
    request.headers_mut().insert(TARGET, name);
    let answered = tokio::time::timeout(shared.dial_limit(), requests.send_request(request)).await;
    let response = answered.ok().and_then(Result::ok).ok_or(LinkError::Broke)?;
    check_response(&response)?;
    log::debug!(%peer, %via, "connected through a relay");
    let (directory, name) = (shared.directory.clone(), peer.clone());
    let shutdown = shared.supervisor.shutdown().clone();
    shared.supervisor.spawn(Task::LinkCalls(peer.clone()), async move {
        let _kept_open = (requests, greeting, connection);
        let direct = async {
            while !directory.has_direct_path(&name) {
                tokio::time::sleep(DIRECT_EVERY).await;
            }
        };
        tokio::select! {
            () = write_chunks(Body::new(response.into_body()), writer) => {}
            _ = has_ended => {}
            () = direct => {}
            () = shutdown.cancelled() => {}
        }
    });
    Ok(Stream::Other(Box::new(near)))
}

/// Relays the connection of an authenticated member.
pub(super) async fn serve(
    shared: &LinksInner,
    request: http::Request<Body>,
) -> Result<http::Response<Body>, Status> {
    let name = request.headers().get(TARGET).and_then(|it| NodeName::parse(it.to_str().ok()?).ok());
    let is_linked =
        |name: &NodeName| target(shared, name).is_ok() && shared.directory.has_direct_path(name);
    let no_path = || Status::unavailable("this node has no direct path to that member");
    let peer = name.filter(is_linked).ok_or_else(no_path)?;
    let tcp = connect_directly(shared, &peer).await.map_err(|_| no_path())?;
    let (reader, writer) = tokio::io::split(tcp);
    let (ended, has_ended) = oneshot::channel();
    let shutdown = shared.supervisor.shutdown().clone();
    shared.supervisor.spawn(Task::LinkCalls(peer), async move {
        tokio::select! {
            () = write_chunks(request.into_body(), writer) => {}
            _ = has_ended => {}
            () = shutdown.cancelled() => {}
        }
    });
    Ok(response(Chunks { reader, _ended: ended }))
}

/// Dials the peer at its own address while a relay is in use, and reports when it answers there.
/// `failed` is notified after each link and each failed dial.
pub(crate) async fn seek_direct_path(shared: &LinksInner, peer: &NodeName, failed: &Notify) {
    loop {
        if shared.directory.has_direct_path(peer) {
            failed.notified().await;
        }
        tokio::time::sleep(DIRECT_EVERY).await;
        let Ok(target) = target(shared, peer) else { continue };
        // Without a relay, the dialer itself tries the direct path.
        let is_relayed = !shared.directory.relays(peer).is_empty()
            || shared.directory.watch().borrow().get(peer).is_some_and(|it| it.network.is_relayed);
        let writer = WriterHandle::new(&shared.config.limits);
        if is_relayed
            && let Ok(tcp) = connect_directly(shared, peer).await
            && greet(shared, peer, target, tcp, &writer).await.is_ok()
        {
            let answered = LinkEvidence::Answered { is_direct: true };
            shared.directory.evidence(peer, target.peer, answered);
        }
    }
}

fn target(shared: &LinksInner, peer: &NodeName) -> Result<Target, LinkError> {
    let members = shared.directory.watch().borrow().clone();
    Target::find(shared, &members, peer).ok_or(LinkError::NoAddress)
}

/// An HTTP body with the bytes of a connection.
struct Chunks {
    reader: ReadHalf<Stream>,
    /// Dropped with the body, which ends the other direction.
    _ended: oneshot::Sender<()>,
}

impl FrameSource for Chunks {
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>> {
        let mut chunk = BytesMut::with_capacity(CHUNK_BYTES);
        let read = ready!(pin!(self.reader.read_buf(&mut chunk)).poll(cx));
        Poll::Ready(matches!(read, Ok(1..)).then(|| Ok(codec::encode_payload(chunk.freeze()))))
    }
}

/// Writes the chunks of a body to a connection, until one of the two ends.
async fn write_chunks(body: Body, mut writer: WriteHalf<Stream>) {
    let mut chunks = Deframer::new(body, 2 * CHUNK_BYTES);
    while let Ok(Ok(chunk)) = chunks.next().await.map(codec::payload)
        && writer.write_all(&chunk).await.is_ok()
    {}
    let _ = writer.shutdown().await;
}
