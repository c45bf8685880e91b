//! The HTTP/1.1 client for handlers, login services and the command line.
//!
//! The caller opens the TCP connection, because each caller allows other addresses. It also sets
//! the time limit, by dropping the future.
//!
//! Invariants:
//!
//! - The client follows no redirects, uses no proxy, and reads no body without a limit.
//! - A connection has no task. It reads and writes only while a request runs.

use std::pin::pin;
use std::sync::Arc;
use std::{fmt, io};

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Fuse};
use http::uri::Authority;
use http::{Method, Request, Response, Uri, header};
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use rustls::RootCertStore;
use tokio::net::TcpStream;

use crate::net::Stream;
use crate::tls::outgoing;

/// The part of a URL that requests on one connection have in common.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Origin {
    pub is_tls: bool,
    /// A name or an IP address, without brackets.
    pub host: Box<str>,
    pub port: u16,
}

impl Origin {
    pub fn of(uri: &Uri) -> Self {
        let is_tls = uri.scheme_str() == Some("https");
        let host = uri.host().unwrap_or_default().trim_start_matches('[').trim_end_matches(']');
        let port = uri.port_u16().unwrap_or(if is_tls { 443 } else { 80 });
        Self { is_tls, host: host.into(), port }
    }
}

/// Begins a request to this URL that accepts JSON.
pub fn request(method: Method, uri: &Uri) -> http::request::Builder {
    // An address can have a query and no path. `to_string` adds the missing `/`.
    let target = uri.path_and_query().map_or_else(|| "/".to_owned(), ToString::to_string);
    Request::builder()
        .method(method)
        .uri(target)
        .header(header::HOST, uri.authority().map_or("", Authority::as_str))
        .header(header::ACCEPT, "application/json")
}

/// Why the body of a response can't be read.
#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    #[error("length limit exceeded")]
    TooLong,
    #[error("{0}")]
    Broken(String),
}

/// One connection, which sends requests one after the other.
pub struct Connection {
    sender: SendRequest<Full<Bytes>>,
    /// Reads and writes. `Fuse` makes it pending after the connection has ended.
    io: Fuse<BoxFuture<'static, hyper::Result<()>>>,
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").finish_non_exhaustive()
    }
}

impl Connection {
    pub async fn plain(tcp: TcpStream) -> io::Result<Self> {
        Self::open(tcp.into()).await
    }

    /// The server needs a certificate for `host` from one of the authorities in `roots`.
    pub async fn tls(tcp: TcpStream, host: &str, roots: &Arc<RootCertStore>) -> io::Result<Self> {
        let tls = Box::new(outgoing::connect(tcp, host, roots).await?);
        Self::open(Stream::Other(tls)).await
    }

    async fn open(stream: Stream) -> io::Result<Self> {
        let opened = http1::handshake::<_, Full<Bytes>>(TokioIo::new(stream)).await;
        let (sender, connection) = opened.map_err(io::Error::other)?;
        let io: BoxFuture<'static, hyper::Result<()>> = Box::pin(connection);
        Ok(Self { sender, io: io.fuse() })
    }

    /// Whether the connection can send a request. Returns `false` if the server has closed it.
    pub fn is_ready(&mut self) -> bool {
        // Reads the end of the connection.
        let _ = (&mut self.io).now_or_never();
        self.sender.is_ready()
    }

    /// Sends a request, and returns when the head of the response has arrived.
    pub async fn send(&mut self, request: Request<Bytes>) -> hyper::Result<Response<Incoming>> {
        let response = self.sender.send_request(request.map(Full::new));
        self.drive(response).await
    }

    /// Reads the complete body of the last response.
    pub async fn body(
        &mut self,
        response: Response<Incoming>,
        bytes_max: usize,
    ) -> Result<Bytes, BodyError> {
        match self.drive(Limited::new(response.into_body(), bytes_max).collect()).await {
            Ok(body) => Ok(body.to_bytes()),
            Err(error) if error.is::<LengthLimitError>() => Err(BodyError::TooLong),
            Err(error) => Err(BodyError::Broken(error.to_string())),
        }
    }

    /// Reads and writes until `future` ends.
    async fn drive<T>(&mut self, future: impl Future<Output = T>) -> T {
        let mut future = pin!(future);
        tokio::select! {
            biased;
            output = &mut future => output,
            // The connection has ended, and `future` has all data that was received.
            _ = &mut self.io => future.await,
        }
    }
}
