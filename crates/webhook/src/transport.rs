//! The interface between `backend` and the protocol that sends its requests.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use waxwing_rights::Handler;

use super::call::{Call, random_id};

/// A request with one or more calls.
#[derive(Debug, Clone)]
pub struct Request {
    /// Has the address and the secret for the signature.
    pub handler: Arc<Handler>,
    /// Part of the signature. If the handler's rule allows one call in a request, this is its id.
    pub id: Box<str>,
    /// Part of the signature: Unix time in seconds.
    pub at_s: u64,
    /// One JSON object, or a list of them.
    pub body: Bytes,
    /// Time limit for the answer.
    pub timeout: Duration,
    /// Whether any of the calls needs the body of the answer.
    pub needs_body: bool,
    /// Whether the handler may receive all of the calls twice.
    pub may_repeat: bool,
}

impl Request {
    /// A request with the handler's time limit. Its body is a list if the handler's rule allows
    /// several calls in one request.
    pub fn new(handler: Arc<Handler>, calls: &[Call], at_ms: u64) -> Self {
        let is_list = handler.calls() > 1;
        Self::of(handler, calls, at_ms, is_list)
    }

    /// Like `new`, but the caller decides whether a single call is in a list.
    pub fn of(handler: Arc<Handler>, calls: &[Call], at_ms: u64, is_list: bool) -> Self {
        let id = match calls {
            [call] if !is_list || handler.is_of_pusher() => call.id.clone(),
            _ => random_id("list"),
        };
        let list = || Vec::from_iter(calls.iter().map(|call| &*call.body)).join(",");
        let body = match calls {
            _ if handler.is_of_pusher() => {
                format!(r#"{{"time_ms":{at_ms},"events":[{}]}}"#, list())
            }
            [call] if !is_list => call.body.to_string(),
            _ => format!("[{}]", list()),
        };
        let needs_body = calls.iter().any(|call| call.needs_body);
        let may_repeat = calls.iter().all(|call| call.may_repeat);
        let timeout = handler.timeout();
        Self {
            handler,
            id,
            at_s: at_ms / 1_000,
            body: body.into(),
            timeout,
            needs_body,
            may_repeat,
        }
    }
}

/// Why a request has no valid answer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// There is no connection, so the handler has not received the request.
    #[error("cannot connect: {0}")]
    Unreachable(String),
    #[error("no answer within {} s", .0.as_secs())]
    TimedOut(Duration),
    #[error("the connection ended before the answer: {0}")]
    Broken(String),
    /// The status is not one of 200 to 299.
    #[error("the answer has the status {0}")]
    Status(u16),
    /// Like `Status`, with the header `Retry-After`.
    #[error("the answer has the status {status}, and requests a pause of {} s", pause.as_secs())]
    RetryAfter { status: u16, pause: Duration },
    #[error("the answer is longer than 1 MiB")]
    TooLong,
    #[error("the answer {0}")]
    Invalid(String),
}

impl RequestError {
    /// Whether other requests are likely to fail, too.
    pub const fn is_down(&self) -> bool {
        match self {
            Self::Unreachable(_) | Self::TimedOut(_) | Self::Broken(_) => true,
            Self::Status(status) | Self::RetryAfter { status, .. } => matches!(status, 502..=504),
            Self::TooLong | Self::Invalid(_) => false,
        }
    }

    /// A stable name for metrics.
    pub const fn label(&self) -> &'static str {
        match self {
            Self::Unreachable(_) => "unreachable",
            Self::TimedOut(_) => "timeout",
            Self::Broken(_) => "broken",
            Self::Status(_) | Self::RetryAfter { .. } => "status",
            Self::TooLong | Self::Invalid(_) => "invalid",
        }
    }

    /// The first thing that an operator can do about it.
    pub const fn advice(&self) -> &'static str {
        match self {
            Self::Unreachable(_) => {
                "check that the application runs, and that the address has its scheme, host and port; for a certificate from a private authority, set SSL_CERT_FILE on the nodes"
            }
            Self::TimedOut(_) => {
                "look at the log of the application, which accepts connections but is too slow"
            }
            Self::Broken(_) => "look at the log of the application, which closes the connection",
            Self::Status(300..=399) => {
                "give the rule the final address, which often begins with https or ends with /, because nodes follow no redirects"
            }
            Self::Status(401) => {
                "give the application the same secret, and check the signature of the body before it is parsed"
            }
            // Laravel refuses a missing CSRF token with 419.
            Self::Status(403 | 419) => {
                "check whether the application requires a CSRF token, and exempt this path; to refuse a client, answer with the status 200"
            }
            Self::Status(404) => {
                "check the address, or add the handler's route, because the application does not know this path"
            }
            Self::Status(405 | 501) => {
                "check the address, and let the application accept POST requests there"
            }
            Self::Status(429) | Self::RetryAfter { status: 429, .. } => {
                "raise the rate limit of the application for this path, because the calls for all users come from a few nodes"
            }
            Self::RetryAfter { .. } => {
                "check whether the application is overloaded or in maintenance"
            }
            Self::Status(500..) => "look at the log of the application, which has failed",
            Self::Status(_) => {
                "look at the log of the application, and answer with the status 200, also to refuse a client"
            }
            Self::TooLong => "answer with less data, or allow fewer calls in a request",
            Self::Invalid(_) => {
                r#"check the address, and answer with JSON, such as {} or {"status": "error", "response": {"reason": "members only"}}"#
            }
        }
    }
}

pub trait Transport: fmt::Debug + Send + Sync {
    /// Sends a request, and returns the body of the answer within `Request::timeout`. The body is
    /// empty unless the request needs it.
    fn send(&self, request: Request) -> BoxFuture<'static, Result<Bytes, RequestError>>;

    /// Closes the connections that were not used since the last call of this function.
    fn close_idle(&self) {}
}
