//! Sends requests over HTTP/1.1.
//!
//! - `connect` resolves the name of a handler, checks its IP address with `address`, and connects.
//! - `pool` keeps idle connections for the next requests.
//!
//! Invariants:
//!
//! - The node connects only to the IP address that it has checked. It follows no redirects and uses
//!   no proxy.
//! - A connection is used again only after a complete answer.
//! - A request that may repeat is sent again once, if a connection from the pool ends before the
//!   answer. The application has then probably closed it before the request.
//! - Any other request is written at most once.
//! - `RequestError::Unreachable` means that the handler has not received the request.

mod address;
mod connect;
mod pool;

use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::{HeaderMap, Method, Uri, header};
use waxwing_base::traceparent;
use waxwing_config::secrets::reason;
use waxwing_config::web::AddressRange;
use waxwing_runtime::http_client::{self, BodyError, Origin};

use super::transport::{Request, RequestError, Transport};
use connect::{Roots, connect};
use pool::Pool;

/// Longest valid answer, in bytes.
const ANSWER_LEN_MAX: usize = 1 << 20;
/// Longest pause that a handler can request with `Retry-After`.
const PAUSE_MAX: Duration = Duration::from_secs(3_600);
/// A request that can't repeat avoids connections that were idle for this long, because the server
/// may be closing them. Gunicorn does so after 2 seconds.
const FRESH_FOR: Duration = Duration::from_secs(1);
const USER_AGENT: &str = concat!("waxwing/", env!("CARGO_PKG_VERSION"));

/// Connections to all handlers.
#[derive(Debug, Default)]
pub struct HttpTransport(Arc<Connections>);

#[derive(Debug, Default)]
struct Connections {
    pool: Pool,
    roots: Roots,
    networks: Vec<AddressRange>,
}

impl HttpTransport {
    /// `networks` is the setting `security.handler_networks`.
    pub fn new(networks: Vec<AddressRange>) -> Self {
        Self(Arc::new(Connections { networks, ..Connections::default() }))
    }
}

impl Transport for HttpTransport {
    fn send(&self, request: Request) -> BoxFuture<'static, Result<Bytes, RequestError>> {
        let (connections, within) = (self.0.clone(), request.timeout);
        Box::pin(async move {
            let exchange = Box::pin(connections.exchange(&request));
            let answer = tokio::time::timeout(within, exchange).await;
            answer.unwrap_or(Err(RequestError::TimedOut(within)))
        })
    }

    fn close_idle(&self) {
        self.0.pool.close_idle();
    }
}

impl Connections {
    async fn exchange(&self, request: &Request) -> Result<Bytes, RequestError> {
        let invalid = || RequestError::Unreachable("the url is invalid".to_owned());
        let uri: Uri = request.handler.url().parse().map_err(|_| invalid())?;
        let http = encode(&uri, request).map_err(|_| invalid())?;
        let origin = Origin::of(&uri);

        let (mut answered, mut sent) = (None, None);
        let idle_max = if request.may_repeat { Duration::MAX } else { FRESH_FOR };
        if let Some(mut pooled) = self.pool.take(&origin, idle_max) {
            match pooled.connection.send(http.clone()).await {
                Ok(response) => answered = Some((pooled, response)),
                // The connection had ended before the request.
                Err(error) if error.is_canceled() => {}
                Err(error) if error.is_parse() || !request.may_repeat => {
                    return Err(broken(&error));
                }
                Err(error) => sent = Some(broken(&error)),
            }
        }
        let (mut pooled, response) = match answered {
            Some(answered) => answered,
            None => {
                let connecting = connect(&origin, &self.networks, &self.roots, request.timeout);
                let mut connection = connecting
                    .await
                    .map_err(|why| sent.unwrap_or(RequestError::Unreachable(why)))?;
                let response = connection.send(http).await.map_err(|error| broken(&error))?;
                (self.pool.adopt(connection), response)
            }
        };
        if !response.status().is_success() {
            let status = response.status().as_u16();
            return Err(match retry_after(response.headers(), request.at_s) {
                Some(pause) => RequestError::RetryAfter { status, pause },
                None => RequestError::Status(status),
            });
        }
        let body = pooled.connection.body(response, ANSWER_LEN_MAX).await;
        if matches!(body, Ok(_) | Err(BodyError::Compressed(_))) {
            self.pool.put(origin, pooled);
        }
        if !request.needs_body {
            return Ok(Bytes::new());
        }
        body.map_err(|error| match error {
            BodyError::TooLong => RequestError::TooLong,
            BodyError::Compressed(name) => {
                RequestError::Invalid(format!("must not be compressed, but uses {name}"))
            }
            BodyError::Broken(why) => RequestError::Broken(why),
        })
    }
}

/// Reads `Retry-After`, which has seconds or a date.
fn retry_after(headers: &HeaderMap, now_s: u64) -> Option<Duration> {
    let text = headers.get(header::RETRY_AFTER)?.to_str().ok()?;
    let seconds = text.parse().ok().or_else(|| {
        let date = httpdate::parse_http_date(text).ok()?;
        date.duration_since(UNIX_EPOCH).ok()?.as_secs().checked_sub(now_s)
    })?;
    Some(Duration::from_secs(seconds).min(PAUSE_MAX))
}

fn encode(uri: &Uri, request: &Request) -> http::Result<http::Request<Bytes>> {
    let Request { handler, id, at_s, body, .. } = request;
    let signature = handler.signature_headers(id, *at_s, body).into_iter();
    let mut post = http_client::request(Method::POST, uri);
    // A list has no header, because each of its calls has its own trace.
    if let Some((trace, _)) = str::from_utf8(body).ok().and_then(traceparent::split_member) {
        post = post.header(traceparent::NAME, trace);
    }
    signature
        .fold(post, |it, (name, value)| it.header(name, value))
        .header(header::CONTENT_TYPE, "application/json")
        .header(header::USER_AGENT, USER_AGENT)
        .header("webhook-id", &**id)
        .body(body.clone())
}

fn broken(error: &impl Error) -> RequestError {
    let cause = error.source().and_then(|cause| cause.downcast_ref::<io::Error>());
    RequestError::Broken(cause.map_or_else(|| error.to_string(), reason))
}

#[cfg(test)]
mod tests;
