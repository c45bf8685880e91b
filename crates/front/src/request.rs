//! What the fronts that speak HTTP/1.1 read from a request in the same way.
//!
//! Invariant: a body is never longer than its limit, and never takes longer than its time.

use std::pin::pin;
use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderMap, Method, header};
use bytes::{Bytes, BytesMut};
use http_body::Body as _;
use http_body_util::BodyExt as _;
use waxwing_runtime::supervise;

/// The media type of Server-Sent Events.
pub const EVENT_STREAM: &str = "text/event-stream";

/// After a body that is too large, the server reads and discards the rest for this long. A client
/// that is still writing would otherwise see a reset connection instead of the response.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(1);
const DRAIN_BYTES_MAX: usize = 16 << 20;

/// Why a body can't be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BodyError {
    TooLarge,
    /// It did not arrive in time.
    Late,
    /// It is incomplete or malformed.
    Broken,
}

/// The part of a name in a path that can't be decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BadName {
    /// A `%` without two hexadecimal digits.
    Percent,
    Utf8,
}

/// Extension of a request from a page. Only a token can give its presences the member `info`.
#[derive(Debug, Clone, Copy)]
pub struct FromPage;

pub async fn read_body(
    mut body: Body,
    bytes_max: usize,
    within: Duration,
) -> Result<Bytes, BodyError> {
    let collected = supervise::within(within, pin!(collect(&mut body, bytes_max))).await;
    let read = collected.unwrap_or(Err(BodyError::Late));
    if read == Err(BodyError::TooLarge) {
        let _ = tokio::time::timeout(DRAIN_TIME_MAX, discard(&mut body)).await;
    }
    read
}

async fn collect(body: &mut Body, bytes_max: usize) -> Result<Bytes, BodyError> {
    if body.size_hint().lower() > bytes_max as u64 {
        return Err(BodyError::TooLarge);
    }
    let mut collected = BytesMut::new();
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|_| BodyError::Broken)?;
        let Ok(data) = frame.into_data() else { continue };
        if collected.len() + data.len() > bytes_max {
            return Err(BodyError::TooLarge);
        }
        collected.extend_from_slice(&data);
        // Otherwise the task would yield, and start the timer, only to learn of the end.
        if body.is_end_stream() {
            break;
        }
    }
    Ok(collected.freeze())
}

async fn discard(body: &mut Body) {
    let mut discarded = 0;
    while let Some(Ok(frame)) = body.frame().await {
        discarded += frame.data_ref().map_or(0, Bytes::len);
        if discarded > DRAIN_BYTES_MAX {
            return;
        }
    }
}

/// Whether the client accepts an event stream.
pub fn accepts_events(headers: &HeaderMap) -> bool {
    accepts(headers, EVENT_STREAM)
}

/// Whether the client is a browser that opens a page. Programs accept anything, and name no HTML.
pub fn accepts_html(headers: &HeaderMap) -> bool {
    accepts(headers, "text/html")
}

fn accepts(headers: &HeaderMap, wanted: &str) -> bool {
    let accepted = headers.get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok());
    accepted.flat_map(|value| value.split(',')).any(|range| {
        let media_type = range.split(';').next().unwrap_or_default().trim();
        media_type.eq_ignore_ascii_case(wanted)
    })
}

/// Decodes a percent-encoded name. `+` stays `+`.
pub fn percent_decode(text: &str) -> Result<String, BadName> {
    if !text.as_bytes().contains(&b'%') {
        return Ok(text.to_owned());
    }
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let [first, after @ ..] = rest {
        if *first != b'%' {
            bytes.push(*first);
            rest = after;
            continue;
        }
        let [high, low, after @ ..] = after else { return Err(BadName::Percent) };
        let digit = |byte: &u8| char::from(*byte).to_digit(16).ok_or(BadName::Percent);
        bytes.push((digit(high)? * 16 + digit(low)?) as u8);
        rest = after;
    }
    String::from_utf8(bytes).map_err(|_| BadName::Utf8)
}

/// Whether the request publishes its body as one message.
pub fn publishes_body(method: &Method, path: &str) -> bool {
    method == Method::POST && path.starts_with("/v1/topics/") && path.ends_with("/publish")
}

/// Topic, key and id of the path of one presence, still encoded. The topic may contain plain
/// slashes; the key and id must encode them.
pub fn presence_path(path: &str) -> Option<[&str; 3]> {
    let mut parts = path.strip_prefix("/v1/topics/")?.rsplitn(3, '/');
    let (id, key, rest) = (parts.next()?, parts.next()?, parts.next()?);
    Some([rest.strip_suffix("/presence")?, key, id])
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use axum::body::Body;

    use super::{BadName, BodyError, percent_decode, presence_path, read_body};

    #[test]
    fn only_complete_utf8_names_are_decoded() {
        for (text, expected) in [
            ("caf%C3%A9+%2f", Ok("café+/")),
            ("", Ok("")),
            ("a%", Err(BadName::Percent)),
            ("a%4", Err(BadName::Percent)),
            ("a%+4", Err(BadName::Percent)),
            ("a%ff", Err(BadName::Utf8)),
        ] {
            assert_eq!(percent_decode(text).as_deref().map_err(|bad| *bad), expected, "{text}");
        }
    }

    #[test]
    fn topic_of_presence_may_have_slashes() {
        for (path, expected) in [
            ("/v1/topics/a/b/presence/k%2F1/i", Some(["a/b", "k%2F1", "i"])),
            ("/v1/topics/presence/presence/k/i", Some(["presence", "k", "i"])),
            ("/v1/topics/a/presence/k", None),
            ("/v1/topics/a/k/i", None),
            ("/v1/topic/a/presence/k/i", None),
        ] {
            assert_eq!(presence_path(path), expected, "{path}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn large_and_late_bodies_are_errors() {
        let within = Duration::from_secs(5);
        assert_eq!(read_body(Body::from("12345"), 5, within).await.as_deref(), Ok(&b"12345"[..]));
        assert_eq!(read_body(Body::from("123456"), 5, within).await, Err(BodyError::TooLarge));
        let silent = futures_util::stream::pending::<Result<&'static str, std::io::Error>>();
        let late = read_body(Body::from_stream(silent), 5, within).await;
        assert_eq!(late, Err(BodyError::Late));
    }
}
