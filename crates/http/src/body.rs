//! Reads request bodies within limits of size and time, and parses JSON.

use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderMap, StatusCode, header};
use bytes::Bytes;
use serde::de::DeserializeOwned;
use waxwing_front::request::{BodyError, read_body};
use waxwing_runtime::metrics::names;

use super::error::ApiError;

/// Limits of a body.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bound {
    pub bytes_max: usize,
    /// The name of the limit that `bytes_max` comes from. `None` if it can't be changed.
    pub limit: Option<&'static str>,
    pub within: Duration,
}

pub(super) async fn read(body: Body, bound: Bound) -> Result<Bytes, ApiError> {
    read_body(body, bound.bytes_max, bound.within).await.map_err(|error| match error {
        BodyError::Late => {
            let message = format!("the body did not arrive within {} s", bound.within.as_secs());
            let hint = "send it faster, or split it into several requests";
            ApiError::new(StatusCode::REQUEST_TIMEOUT, "request_timeout", message, hint)
        }
        BodyError::TooLarge => {
            let message = format!("the body is larger than the limit of {} bytes", bound.bytes_max);
            let hint = bound.limit.map_or_else(String::new, |limit| {
                metrics::counter!(names::LIMIT_REJECTIONS, "limit" => limit).increment(1);
                format!("send less, or raise limits.{limit}")
            });
            ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, "payload_too_large", message, hint)
        }
        BodyError::Broken => {
            ApiError::bad_request("bad_body", "the body is incomplete or malformed", "")
        }
    })
}

/// Fails if the content type is not JSON. A web page of another origin can't send this type,
/// because the browser first requests a permission (CORS) that this front never gives.
pub(super) fn require_json(headers: &HeaderMap) -> Result<(), ApiError> {
    let kind = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    if kind.is_some_and(is_json) {
        return Ok(());
    }
    let message = "this path requires application/json";
    let hint = "send the header content-type: application/json";
    let status = StatusCode::UNSUPPORTED_MEDIA_TYPE;
    Err(ApiError::new(status, "unsupported_media_type", message, hint))
}

fn is_json(content_type: &str) -> bool {
    let essence = content_type.split(';').next().unwrap_or_default().trim();
    essence.eq_ignore_ascii_case("application/json")
        || essence.to_ascii_lowercase().ends_with("+json")
}

/// Parses a body. `example` is a valid one, for the error.
pub(super) fn parse_json<T: DeserializeOwned>(
    json: &[u8],
    example: &'static str,
) -> Result<T, ApiError> {
    serde_json::from_slice(json).map_err(|error| {
        let message: String = error.to_string().chars().take(200).collect();
        ApiError::bad_request("bad_json", message, example)
    })
}
