//! Reads the request that opens a WebSocket, and writes its response, without hyper. Most
//! connections have only this request, and hyper's buffers and timers cost more than it does.
//!
//! Invariant: hyper receives every request that is incomplete, unusual, or may have a body.

use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Uri, header};
use bytes::Bytes;

use crate::route::Route;

/// Maximum number of headers without hyper. Browsers send about 15.
const HEADERS_MAX: usize = 32;

/// Returns the request and its length, if `bytes` begin with one for a WebSocket of Phoenix.
pub(super) fn parse(bytes: &Bytes) -> Option<(Request, usize)> {
    let mut lines = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut head = httparse::Request::new(&mut lines);
    let httparse::Status::Complete(len) = head.parse(bytes).ok()? else { return None };
    let target = head.path.filter(|_| head.method == Some("GET") && head.version == Some(1))?;
    let uri = Uri::from_maybe_shared(bytes.slice_ref(target.as_bytes())).ok()?;
    if Route::of(uri.path()) != Some(Route::WebSocket) {
        return None;
    }
    let mut headers = HeaderMap::with_capacity(head.headers.len());
    for line in head.headers.iter() {
        let name = HeaderName::from_bytes(line.name.as_bytes()).ok()?;
        if matches!(name, header::CONTENT_LENGTH | header::TRANSFER_ENCODING | header::EXPECT) {
            return None;
        }
        headers.append(name, HeaderValue::from_maybe_shared(bytes.slice_ref(line.value)).ok()?);
    }
    let mut request = Request::new(Body::empty());
    (*request.uri_mut(), *request.headers_mut()) = (uri, headers);
    Some((request, len))
}

/// The response that accepts a WebSocket.
pub(super) fn response(headers: &HeaderMap) -> Vec<u8> {
    let mut head = Vec::with_capacity(256);
    head.extend_from_slice(b"HTTP/1.1 101 Switching Protocols\r\n");
    for (name, value) in headers {
        head.extend_from_slice(name.as_ref());
        head.extend_from_slice(b": ");
        head.extend_from_slice(value.as_bytes());
        head.extend_from_slice(b"\r\n");
    }
    head.extend_from_slice(b"\r\n");
    head
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn only_plain_complete_request_bypasses_hyper() {
        let plain = "GET /socket/websocket?vsn=2.0.0 HTTP/1.1\r\nUpgrade: websocket\r\n\r\n";
        let with_lines = |lines: &str| plain.replace("Upgrade", &format!("{lines}Upgrade"));
        for (text, expected) in [
            (plain.to_owned(), Some(plain.len())),
            (format!("{plain}first frame"), Some(plain.len())),
            (plain[..plain.len() - 1].to_owned(), None),
            (plain.replace("GET", "POST"), None),
            (plain.replace("1.1", "1.0"), None),
            (plain.replace("websocket?", "longpoll?"), None),
            (with_lines("Content-Length: 0\r\n"), None),
            (with_lines("Transfer-Encoding: chunked\r\n"), None),
            (with_lines("Bad Name: 1\r\n"), None),
            (with_lines(&"A: 1\r\n".repeat(40)), None),
        ] {
            let parsed = parse(&text.clone().into());
            assert_eq!(parsed.as_ref().map(|(_, len)| *len), expected, "{text}");
            if let Some((request, _)) = parsed {
                assert_eq!(request.uri().query(), Some("vsn=2.0.0"));
                assert_eq!(request.headers()["upgrade"], "websocket");
            }
        }
    }
}
