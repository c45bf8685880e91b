//! A server stream that does its TLS handshake during the first read or write. So a time limit for
//! the first request also limits the handshake. The bytes of a handshake are limited too.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::{fmt, io};

use rustls::ServerConfig;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::server::TlsStream;
use tokio_rustls::{Accept, TlsAcceptor};

use super::CallerName;
use super::certificate::Certificate;
use crate::log;
use crate::metrics::names;
use crate::net::Stream;

/// Limit for the bytes that a client may send during the handshake.
pub const HANDSHAKE_BYTES_MAX: usize = 16 << 10;
/// rustls reads on to the end of the first record of data. This is room for it, and for one read.
const READ_AHEAD_BYTES_MAX: usize = 22 << 10;

pub(crate) struct ServerStream {
    state: State,
    /// Receives the name of the caller. `None` if the port does not need it.
    name: Option<CallerName>,
    port: &'static str,
}

enum State {
    Handshake(Box<Accept<LimitedStream>>),
    Open(Box<TlsStream<LimitedStream>>),
    Failed,
}

impl fmt::Debug for ServerStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServerStream").field("port", &self.port).finish_non_exhaustive()
    }
}

/// Counts and logs a failed handshake.
pub fn count_failure(port: &'static str, error: &io::Error) {
    metrics::counter!(names::AUTH_FAILURES, "front" => port, "reason" => "tls").increment(1);
    log::debug!(port, %error, "a TLS handshake failed");
}

impl ServerStream {
    pub(super) fn client(config: Arc<ServerConfig>, stream: Stream, port: &'static str) -> Self {
        Self::new(config, stream, None, port)
    }

    pub(super) fn peer(config: Arc<ServerConfig>, stream: Stream, name: CallerName) -> Self {
        Self::new(config, stream, Some(name), "peer")
    }

    fn new(
        config: Arc<ServerConfig>,
        stream: Stream,
        name: Option<CallerName>,
        port: &'static str,
    ) -> Self {
        let stream =
            LimitedStream { stream, left: Some(HANDSHAKE_BYTES_MAX + READ_AHEAD_BYTES_MAX) };
        let accept = TlsAcceptor::from(config).accept(stream);
        Self { state: State::Handshake(Box::new(accept)), name, port }
    }

    /// `None` until the handshake has ended.
    pub(crate) fn tcp(&self) -> Option<&tokio::net::TcpStream> {
        let State::Open(stream) = &self.state else { return None };
        stream.get_ref().0.stream.tcp()
    }

    fn poll_open(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<Pin<&mut TlsStream<LimitedStream>>>> {
        if let State::Handshake(accept) = &mut self.state {
            self.state = match ready!(Pin::new(accept).poll(cx)) {
                Ok(stream) => self.opened(stream),
                Err(error) => {
                    count_failure(self.port, &error);
                    self.state = State::Failed;
                    return Poll::Ready(Err(error));
                }
            };
        }
        match &mut self.state {
            State::Open(stream) => Poll::Ready(Ok(Pin::new(&mut **stream))),
            State::Handshake(_) | State::Failed => Poll::Ready(Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the TLS handshake has failed",
            ))),
        }
    }

    fn opened(&self, mut stream: TlsStream<LimitedStream>) -> State {
        stream.get_mut().0.left = None;
        if let Some(name) = &self.name {
            let leaf = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
            let node = leaf.and_then(|leaf| Certificate::read(leaf).ok()?.node());
            // The verifier has checked that the certificate names a node of this cluster.
            let Some((_, node)) = node else { return State::Failed };
            let _ = name.set(node);
        }
        State::Open(Box::new(stream))
    }
}

impl AsyncRead for ServerStream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.get_mut().poll_open(cx))?.poll_read(cx, buf)
    }
}

impl AsyncWrite for ServerStream {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.get_mut().poll_open(cx))?.poll_write(cx, buf)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.get_mut().poll_open(cx))?.poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.get_mut().poll_open(cx))?.poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        match &mut this.state {
            State::Open(stream) => Pin::new(&mut **stream).poll_shutdown(cx),
            // No data was sent yet. Dropping the stream closes it.
            State::Handshake(_) | State::Failed => Poll::Ready(Ok(())),
        }
    }
}

/// The stream below TLS, with a limit for the bytes of the handshake.
struct LimitedStream {
    stream: Stream,
    /// Bytes left for the handshake. `None` after it.
    left: Option<usize>,
}

impl AsyncRead for LimitedStream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let before = buf.filled().len();
        ready!(Pin::new(&mut this.stream).poll_read(cx, buf))?;
        if let Some(left) = &mut this.left {
            let read = buf.filled().len() - before;
            let Some(remaining) = left.checked_sub(read) else {
                let what = "the client sent too many bytes for a handshake";
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, what)));
            };
            *left = remaining;
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for LimitedStream {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }
}
