//! One HTTP/1.1 connection to a handler.
//!
//! It has no task. It reads and writes only while a request runs.

use std::pin::pin;
use std::{fmt, io};

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Fuse};
use http::{Request, Response};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};

pub(super) struct Connection {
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
    pub(super) async fn open(
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    ) -> io::Result<Self> {
        let opened = http1::handshake::<_, Full<Bytes>>(TokioIo::new(stream)).await;
        let (sender, connection) = opened.map_err(io::Error::other)?;
        let io: BoxFuture<'static, hyper::Result<()>> = Box::pin(connection);
        Ok(Self { sender, io: io.fuse() })
    }

    /// Whether the connection can send a request. Returns `false` if the application has closed it.
    pub(super) fn is_ready(&mut self) -> bool {
        // Reads the end of the connection.
        let _ = (&mut self.io).now_or_never();
        self.sender.is_ready()
    }

    /// Sends a request, and returns the answer without its body.
    pub(super) async fn send(
        &mut self,
        request: Request<Full<Bytes>>,
    ) -> hyper::Result<Response<Incoming>> {
        let response = self.sender.send_request(request);
        self.drive(response).await
    }

    /// Reads and writes until `future` ends.
    pub(super) async fn drive<T>(&mut self, future: impl Future<Output = T>) -> T {
        let mut future = pin!(future);
        tokio::select! {
            biased;
            output = &mut future => output,
            // The connection has ended, and `future` has all data that was received.
            _ = &mut self.io => future.await,
        }
    }
}
