//! An HTTP/1.1 client with one request for each connection. It sends the path as it is given, so
//! tests can send invalid ones.
//!
//! `line` is a method and a path, such as `GET /status`. Each line of `headers` ends with CRLF.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, ensure};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::wait::within;

/// Time limit of `get` and `post`, whose callers try again if a node is stopped.
const TIMEOUT: Duration = Duration::from_secs(5);

/// A connection with or without TLS.
pub trait Duplex: AsyncRead + AsyncWrite + fmt::Debug + Unpin + Send + Sync + 'static {}
impl<T: AsyncRead + AsyncWrite + fmt::Debug + Unpin + Send + Sync + 'static> Duplex for T {}

#[derive(Debug)]
pub struct Response {
    pub status: u16,
    /// The status line, the headers and the empty line.
    pub head: String,
    pub body: String,
}

pub async fn get(address: SocketAddr, path: &str) -> anyhow::Result<Response> {
    in_time(address, &format!("GET {path}"), "", "").await
}

pub async fn post(
    address: SocketAddr,
    path: &str,
    headers: &str,
    body: &str,
) -> anyhow::Result<Response> {
    in_time(address, &format!("POST {path}"), headers, body).await
}

/// Like `request`, with a time limit.
pub async fn in_time(
    address: SocketAddr,
    line: &str,
    headers: &str,
    body: &str,
) -> anyhow::Result<Response> {
    let response = timeout(TIMEOUT, request(address, line, headers, body)).await;
    response.with_context(|| format!("no response from {address} within {TIMEOUT:?}"))?
}

/// Sends a request for a test. Returns the status code and the complete response, or 0 and the
/// error. Panics if the node is silent for too long.
pub async fn exchange(address: SocketAddr, line: &str, headers: &str, body: &str) -> (u16, String) {
    match within("the node responds", request(address, line, headers, body)).await {
        Ok(response) => (response.status, response.head + &response.body),
        Err(error) => (0, format!("{error:#}")),
    }
}

/// Sends bytes that need not be a valid request, and waits until the node closes the connection.
/// Returns the bytes that the node has sent.
pub async fn closed_after(address: SocketAddr, sent: &[u8]) -> Vec<u8> {
    let mut io = TcpStream::connect(address).await.expect("the client connects");
    io.write_all(sent).await.expect("the connection is open");
    let mut received = Vec::new();
    // The node may also reset the connection.
    let _ = within("the node closes the connection", io.read_to_end(&mut received)).await;
    received
}

/// Sends a request and reads the complete response, without a time limit.
pub async fn request(
    address: SocketAddr,
    line: &str,
    headers: &str,
    body: &str,
) -> anyhow::Result<Response> {
    let io = TcpStream::connect(address).await.context("connect")?;
    request_over(io, line, headers, body).await
}

/// Like `request`, over a connection of the caller.
pub async fn request_over(
    io: impl Duplex,
    line: &str,
    headers: &str,
    body: &str,
) -> anyhow::Result<Response> {
    let headers = format!("connection: close\r\ncontent-length: {}\r\n{headers}", body.len());
    let mut incoming = Incoming::request(io, line, &headers, body).await?;
    let mut body = Vec::new();
    while incoming.read_part(&mut body).await {}
    let body = String::from_utf8_lossy(&body).into_owned();
    Ok(Response { status: incoming.status, head: incoming.head, body })
}

/// A response whose head has arrived.
#[derive(Debug)]
pub(crate) struct Incoming {
    pub(crate) status: u16,
    pub(crate) head: String,
    pub(crate) io: BufReader<Box<dyn Duplex>>,
    is_chunked: bool,
}

impl Incoming {
    pub(crate) async fn request(
        io: impl Duplex,
        line: &str,
        headers: &str,
        body: &str,
    ) -> anyhow::Result<Self> {
        let mut io = BufReader::new(Box::new(io) as Box<dyn Duplex>);
        let has_host = headers.lines().any(|header| header.starts_with("host:"));
        let host = if has_host { "" } else { "host: localhost\r\n" };
        let request = format!("{line} HTTP/1.1\r\n{host}{headers}\r\n{body}");
        // A node may respond and close the connection before it has read the request.
        let _ = io.write_all(request.as_bytes()).await;
        let _ = io.flush().await;
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            let read = io.read_line(&mut head).await.context("receive")?;
            ensure!(read > 0, "the connection ended after {head:?}");
        }
        let status = head.split(' ').nth(1).and_then(|code| code.parse().ok());
        let status = status.with_context(|| format!("no status code in {head:?}"))?;
        let is_chunked = head.to_ascii_lowercase().contains("transfer-encoding: chunked");
        Ok(Self { status, head, io, is_chunked })
    }

    /// Appends the next part of the body. Returns false at the end of the body or the connection.
    pub(crate) async fn read_part(&mut self, body: &mut Vec<u8>) -> bool {
        if !self.is_chunked {
            return self.io.read_buf(body).await.is_ok_and(|read| read > 0);
        }
        let mut line = String::new();
        let _ = self.io.read_line(&mut line).await;
        let Ok(length @ 1..) = usize::from_str_radix(line.trim_end(), 16) else { return false };
        let mut chunk = vec![0; length + "\r\n".len()];
        let is_complete = self.io.read_exact(&mut chunk).await.is_ok();
        if is_complete {
            body.extend_from_slice(&chunk[..length]);
        }
        is_complete
    }
}
