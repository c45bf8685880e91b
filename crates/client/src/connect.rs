//! Connects to nodes and opens session streams.

use std::error::Error;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::BoxFuture;
use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderValue, Method, Request, Uri, Version};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;
use tonic::body::Body;
use tonic::transport::{self, Channel, Endpoint};
use tonic::{Code, Status};
use tower::ServiceExt;
use tower_service::Service;
use waxwing_base::grpc::TRUSTED_CONNECTION_WINDOW;
use waxwing_base::silence::Silence;
use waxwing_base::types::address::check;
use waxwing_proto::frames::{FrameBody, FrameSource};

use super::message::ClientError;
use super::reader::Reader;
use crate::ClientTls;
use crate::frame_watch::FrameWatch;
use crate::idle_timeout::IdleTimeout;
use crate::tcp::{Step, TcpDialer};

const PING_INTERVAL: Duration = Duration::from_secs(5);
/// A ping can wait behind messages, so in practice only silence ends a connection.
const PING_MAX: Duration = Duration::from_secs(3600);
/// How long a move or a close may take while bytes arrive.
pub(crate) const FLUSH_MAX: Duration = Duration::from_secs(60);
/// HTTP/2 flow control window of a stream.
const STREAM_WINDOW: u32 = 4 << 20;
/// Lets a run of 256 KiB arrive as one HTTP/2 frame.
const FRAME_SIZE: u32 = 1 << 20;

/// Nodes read 16 KiB of headers. With more, they can't report which header is wrong.
const KEY_LEN_MAX: usize = 12 << 10;
const NAMESPACE_LEN_MAX: usize = 1 << 10;

/// The default of `limits.frame`, for nodes that do not report theirs.
pub(crate) const DEFAULT_FRAME_MAX: usize = 4 << 20;

/// Sleep time while no timer is set.
pub(crate) const IDLE: Duration = Duration::from_secs(3600);

pub(crate) const OPEN_PATH: &str = "/waxwing.v1.Session/Open";

/// Parses `host:port`, or a URI with a scheme. `timeout` limits connecting.
pub fn endpoint(address: &str, timeout: Duration) -> Result<Endpoint, ClientError> {
    let bad = |reason| ClientError::BadAddress { address: address.to_owned(), reason };
    let (scheme, host) = address.split_once("://").unwrap_or(("http", address));
    check(host.trim_end_matches('/')).map_err(|misread| bad(misread.to_string()))?;
    let endpoint =
        Endpoint::from_shared(format!("{scheme}://{host}")).map_err(|err| bad(reason(&err)))?;
    if endpoint.uri().port().is_none() {
        return Err(bad("expected host:port, for example 127.0.0.1:7400".to_owned()));
    }
    Ok(endpoint
        .connect_timeout(timeout)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(TRUSTED_CONNECTION_WINDOW)
        // h2 would count each late answer to a call, for the life of the connection.
        .http2_max_local_error_reset_streams(None)
        .max_frame_size(FRAME_SIZE))
}

/// Connects to a node. With `tls`, the node must have a valid certificate.
pub async fn channel(
    endpoint: &Endpoint,
    tls: Option<&ClientTls>,
) -> Result<Channel, transport::Error> {
    Connector::new(tls).connect(endpoint).await
}

/// Opens the connections of one channel.
#[derive(Debug, Clone)]
pub(crate) struct Connector {
    tls: Option<ClientTls>,
    pub(crate) tcp: TcpDialer,
    /// A connection fails if no byte arrives for two such intervals.
    ping_interval: Duration,
    /// The first connection takes this.
    watch: Arc<Mutex<Option<FrameWatch>>>,
}

type Socket = TokioIo<IdleTimeout<Either<TcpStream, Box<TlsStream<TcpStream>>>>>;

impl Connector {
    pub(crate) fn new(tls: Option<&ClientTls>) -> Self {
        let (tls, tcp) = (tls.cloned(), TcpDialer::default());
        Self { tls, tcp, ping_interval: PING_INTERVAL, watch: Arc::default() }
    }

    pub(crate) fn watched(self, watch: FrameWatch, ping_interval: Duration) -> Self {
        Self { watch: Arc::new(Mutex::new(Some(watch))), ping_interval, ..self }
    }

    pub(crate) async fn connect(self, endpoint: &Endpoint) -> Result<Channel, transport::Error> {
        self.with_pings(endpoint).connect_with_connector(self).await
    }

    /// Returns a channel that connects for its first call.
    pub(crate) fn connect_lazily(self, endpoint: &Endpoint) -> Channel {
        self.with_pings(endpoint).connect_with_connector_lazy(self)
    }

    fn with_pings(&self, endpoint: &Endpoint) -> Endpoint {
        (endpoint.clone())
            .http2_keep_alive_interval(self.ping_interval)
            .keep_alive_timeout(PING_MAX)
            .keep_alive_while_idle(true)
    }

    async fn open_socket(self, uri: Uri) -> io::Result<Socket> {
        let host = uri.host().unwrap_or_default();
        let tcp = self.tcp.connect(host, uri.port_u16().unwrap_or(80)).await?;
        let stream = match &self.tls {
            Some(tls) => {
                *self.tcp.step.lock() = Step::Tls;
                Either::Right(Box::new(self.tcp.in_time(tls.handshake(host, tcp)).await?))
            }
            None => Either::Left(tcp),
        };
        *self.tcp.step.lock() = Step::Answer;
        let (silence, watch) = (Silence::new(2 * self.ping_interval), self.watch.lock().take());
        Ok(TokioIo::new(IdleTimeout { stream, silence, watch }))
    }
}

impl Service<Uri> for Connector {
    type Response = Socket;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Socket>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        Box::pin(self.clone().open_socket(uri))
    }
}

/// The headers of each call: namespace and bearer token.
pub fn metadata(namespace: &str, key: Option<&str>) -> Result<HeaderMap, ClientError> {
    let key_len = key.map_or(0, str::len);
    for (option, len, max) in
        [("key", key_len, KEY_LEN_MAX), ("namespace", namespace.len(), NAMESPACE_LEN_MAX)]
    {
        if len > max {
            let reason = format!("has {len} bytes, but the limit is {max}");
            return Err(ClientError::BadAddress { address: option.to_owned(), reason });
        }
    }
    let mut headers = HeaderMap::new();
    let bad = |option: &str| ClientError::BadAddress {
        address: option.to_owned(),
        reason: "contains characters that HTTP headers do not allow".to_owned(),
    };
    if !namespace.is_empty() {
        let value = HeaderValue::from_str(namespace).map_err(|_| bad(namespace))?;
        headers.insert("waxwing-namespace", value);
    }
    if let Some(key) = key {
        let mut value = HeaderValue::from_str(&format!("Bearer {key}")).map_err(|_| bad("key"))?;
        value.set_sensitive(true);
        headers.insert(http::header::AUTHORIZATION, value);
    }
    Ok(headers)
}

/// Opens a session stream. `source` provides encoded gRPC messages.
pub(crate) async fn open<S: FrameSource + Unpin>(
    mut channel: Channel,
    metadata: &HeaderMap,
    source: S,
) -> Result<Reader, Status> {
    let mut request = Request::new(Body::new(FrameBody::request(source)));
    *request.method_mut() = Method::POST;
    *request.version_mut() = Version::HTTP_2;
    *request.uri_mut() = PathAndQuery::from_static(OPEN_PATH).into();
    let headers = request.headers_mut();
    headers.clone_from(metadata);
    headers.insert(http::header::TE, HeaderValue::from_static("trailers"));
    headers.insert(http::header::CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    let broken = |err: transport::Error| Status::unavailable(reason(&err));
    let response = channel.ready().await.map_err(broken)?.call(request).await.map_err(broken)?;
    let status = Status::from_header_map(response.headers());
    if let Some(status) = status.filter(|status| status.code() != Code::Ok) {
        return Err(status);
    }
    if response.status() != http::StatusCode::OK {
        let message = format!("HTTP status {}: is this a gRPC port?", response.status());
        return Err(Status::unavailable(message));
    }
    let reported = response.headers().get(waxwing_proto::FRAME_MAX_HEADER);
    let frame_max = reported.and_then(|max| max.to_str().ok()?.parse().ok());
    Ok(Reader::new(response.into_body(), frame_max.unwrap_or(DEFAULT_FRAME_MAX)))
}

/// The root cause of an error, for example "connection refused" instead of "transport error".
pub fn reason(err: &(dyn Error + 'static)) -> String {
    let mut cause = err;
    while let Some(deeper) = cause.source() {
        cause = deeper;
    }
    match cause.downcast_ref::<io::Error>() {
        Some(err) if is_out_of_files(err) => TOO_MANY_FILES.to_owned(),
        Some(err) if err.raw_os_error().is_some() => err.kind().to_string(),
        _ => cause.to_string(),
    }
}

/// The text that `reason` returns if this process has no file descriptors left.
pub const TOO_MANY_FILES: &str = "this process has too many open files";

/// EMFILE and ENFILE, which have no `io::ErrorKind`.
fn is_out_of_files(err: &io::Error) -> bool {
    matches!(err.raw_os_error(), Some(23 | 24))
}

/// The metadata key of a status that holds the node's error code.
const CODE_KEY: &str = "waxwing-code";

/// The node's error code, or an empty text.
pub(crate) fn error_code(status: &Status) -> &str {
    let code = status.metadata().get(CODE_KEY).and_then(|code| code.to_str().ok());
    code.unwrap_or_default()
}

/// The status message, or the status code if the message is empty.
pub(crate) fn status_message(status: &Status) -> String {
    match status.message() {
        "" => status.code().to_string(),
        // tonic calls each end of a connection a protocol error.
        message if message.starts_with("h2 protocol error") => "the connection broke".to_owned(),
        message => message.to_owned(),
    }
}

/// The status message, and the node's error code in parentheses.
pub(crate) fn status_reason(status: &Status) -> String {
    match error_code(status) {
        "" => status_message(status),
        code => format!("{} ({code})", status_message(status)),
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use tonic::{Code, Status};

    use super::{TOO_MANY_FILES, endpoint, reason, status_reason};

    #[tokio::test]
    async fn unread_small_frames_keep_connection() {
        const FRAMES: usize = 80_000;
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let client = async {
            let channel = endpoint(&address, super::IDLE).unwrap().connect().await.unwrap();
            let _unread = super::open(channel, &http::HeaderMap::new(), None).await.unwrap();
            std::future::pending::<()>().await;
        };
        let node = async {
            let mut http2 = h2::server::handshake(listener.accept().await.unwrap().0).await?;
            let mut pings = http2.ping_pong().unwrap();
            let (_request, mut respond) = http2.accept().await.unwrap()?;
            let mut stream = respond.send_response(http::Response::new(()), false)?;
            let send = async {
                for _ in 0..FRAMES / 1_000 {
                    (0..1_000).try_for_each(|_| stream.send_data([0; 5][..].into(), false))?;
                    pings.ping(h2::Ping::opaque()).await?;
                }
                Ok::<_, h2::Error>(())
            };
            tokio::select! {
                sent = send => sent,
                ended = http2.accept() => panic!("the client has left: {ended:?}"),
            }
        };
        tokio::select! {
            () = client => {}
            sent = node => sent.unwrap(),
        }
    }

    #[test]
    fn misread_addresses_are_refused() {
        for (address, expected) in [
            ("24000", "write 127.0.0.1:24000"),
            ("http://24000/", "write 127.0.0.1:24000"),
            ("1.2:7400", "means the IPv4 address 1.0.0.2"),
            ("http://0x7f.1:7400", "means the IPv4 address 127.0.0.1"),
            ("localhost", "expected host:port"),
        ] {
            let error = endpoint(address, super::IDLE).unwrap_err().to_string();
            assert!(error.contains(expected), "{address}: {error}");
        }
        for address in ["127.0.0.1:7400", "http://app_waxwing_1:7400/", "[::1]:7400"] {
            assert!(endpoint(address, super::IDLE).is_ok(), "{address}");
        }
    }

    #[test]
    fn status_reason_has_the_error_code() {
        let mut status = Status::new(Code::Unavailable, "closed");
        assert_eq!(status_reason(&status), "closed");
        status.metadata_mut().insert("waxwing-code", "draining".parse().unwrap());
        assert_eq!(status_reason(&status), "closed (draining)");
        let status = Status::unknown("h2 protocol error: error reading a body from connection");
        assert_eq!(status_reason(&status), "the connection broke");
    }

    #[test]
    fn reason_names_the_io_error() {
        // EMFILE is 24 on Linux and macOS, but the number of a refusal differs.
        let is_refusal = |number: &i32| {
            io::Error::from_raw_os_error(*number).kind() == io::ErrorKind::ConnectionRefused
        };
        let refused = (1..200).find(is_refusal).unwrap();
        for (number, expected) in [(24, TOO_MANY_FILES), (refused, "connection refused")] {
            assert_eq!(reason(&io::Error::from_raw_os_error(number)), expected);
        }
    }
}
