//! Sends requests over HTTP/1.1.
//!
//! - `connect` resolves the name of a handler, checks its IP address with `address`, and connects.
//! - `connection` sends requests one after the other.
//! - `pool` keeps idle connections for the next requests.
//!
//! Invariants:
//!
//! - The node connects only to the IP address that it has checked. It follows no redirects and uses
//!   no proxy.
//! - A connection is used again only after a complete answer.
//! - A request is repeated once, if an idle connection from the pool ends before the answer. The
//!   application has then probably closed it before the request.
//! - `RequestError::Unreachable` means that the handler has not received the request.

mod address;
mod connect;
mod connection;
mod pool;

use std::error::Error as _;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::uri::Authority;
use http::{Uri, header};
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited};
use waxwing_config::secrets::reason;

use super::transport::{Request, RequestError, Transport};
use connect::{Origin, Roots, connect};
use pool::Pool;

/// Longest valid answer, in bytes.
const ANSWER_LEN_MAX: usize = 1 << 20;
const USER_AGENT: &str = concat!("waxwing/", env!("CARGO_PKG_VERSION"));

/// Connections to all handlers.
#[derive(Debug, Default)]
pub struct HttpTransport(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    pool: Pool,
    roots: Roots,
}

impl HttpTransport {
    pub fn new() -> Self {
        Self::default()
    }
}

impl Transport for HttpTransport {
    fn send(&self, request: Request) -> BoxFuture<'static, Result<Bytes, RequestError>> {
        let (shared, within) = (self.0.clone(), request.handler.timeout());
        Box::pin(async move {
            let exchange = Box::pin(shared.exchange(&request));
            let answer = tokio::time::timeout(within, exchange).await;
            answer.unwrap_or(Err(RequestError::TimedOut(within)))
        })
    }

    fn close_idle(&self) {
        self.0.pool.close_idle();
    }
}

impl Shared {
    async fn exchange(&self, request: &Request) -> Result<Bytes, RequestError> {
        let invalid = || RequestError::Unreachable("the url is invalid".to_owned());
        let uri: Uri = request.handler.url().parse().map_err(|_| invalid())?;
        let http = encode(&uri, request).map_err(|_| invalid())?;
        let origin = Origin::of(&uri);

        let (mut answered, mut sent) = (None, None);
        if let Some(mut connection) = self.pool.take(&origin) {
            match connection.send(http.clone()).await {
                Ok(response) => answered = Some((connection, response)),
                Err(error) if error.is_parse() => return Err(broken(&error)),
                // The connection had ended before the request.
                Err(error) if error.is_canceled() => {}
                Err(error) => sent = Some(broken(&error)),
            }
        }
        let (mut connection, response) = match answered {
            Some(answered) => answered,
            None => {
                let connecting = connect(&origin, &self.roots, request.handler.timeout());
                let mut connection = connecting
                    .await
                    .map_err(|why| sent.unwrap_or(RequestError::Unreachable(why)))?;
                let response = connection.send(http).await.map_err(|error| broken(&error))?;
                (connection, response)
            }
        };
        if !response.status().is_success() {
            return Err(RequestError::Status(response.status().as_u16()));
        }
        let body = Limited::new(response.into_body(), ANSWER_LEN_MAX).collect();
        let body = connection.drive(body).await.map_err(|error| {
            if error.is::<LengthLimitError>() {
                RequestError::Invalid("is longer than 1 MiB".to_owned())
            } else {
                RequestError::Broken(error.to_string())
            }
        })?;
        self.pool.put(origin, connection);
        Ok(body.to_bytes())
    }
}

fn encode(uri: &Uri, request: &Request) -> http::Result<http::Request<Full<Bytes>>> {
    let Request { handler, id, at_s, body } = request;
    // An address can have a query and no path. `to_string` adds the missing `/`.
    let target = uri.path_and_query().map_or_else(|| "/".to_owned(), ToString::to_string);
    http::Request::post(target)
        .header(header::HOST, uri.authority().map_or("", Authority::as_str))
        .header(header::CONTENT_TYPE, "application/json")
        .header(header::ACCEPT, "application/json")
        .header(header::USER_AGENT, USER_AGENT)
        .header("webhook-id", &**id)
        .header("webhook-timestamp", *at_s)
        .header("webhook-signature", handler.sign(id, *at_s, body))
        .body(Full::new(body.clone()))
}

fn broken(error: &hyper::Error) -> RequestError {
    let cause = error.source().and_then(|cause| cause.downcast_ref::<io::Error>());
    RequestError::Broken(cause.map_or_else(|| error.to_string(), reason))
}

#[cfg(test)]
mod tests;
