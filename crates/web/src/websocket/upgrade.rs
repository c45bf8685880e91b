//! Answers the request that opens a WebSocket.
//!
//! Invariant: a client that is refused waits for the answer, because it tries again at once. It
//! holds no place in a common limit meanwhile.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use waxwing_runtime::supervise::Task;

use super::connection::Connection;
use super::output::ClientSocket;
use super::{LastFrames, SocketClient};
use crate::WebInner;
use crate::admission::admit;
use crate::channel::Channels;
use crate::client::Client;
use crate::deflate;
use crate::identity::{SUB_PROTOCOL, parameter, protocols};
use crate::limits::AddressPermit;
use crate::listener::Peer;
use crate::phoenix::Version;
use crate::refusal::Refusal;

/// The only version of the WebSocket protocol.
const WEBSOCKET_VERSION: &str = "13";
const OTHER_VERSION: Refusal =
    Refusal::new(StatusCode::BAD_REQUEST, "not_websocket", "Sec-WebSocket-Version must be 13");
/// What the protocol adds to a client's key before it is hashed.
const KEY_SUFFIX: &str = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

pub(crate) async fn upgrade_phoenix(
    shared: &Arc<WebInner>,
    peer: &Arc<Peer>,
    request: Request,
) -> Response {
    let admit = |parts: &Parts| {
        let (start, permit) = admit(shared, peer, parts, channels(parts)?)?;
        Ok((Ok(Client::new(shared.clone(), start)), permit))
    };
    upgrade(shared, peer, request, Some(SUB_PROTOCOL), admit).await
}

/// Answers the request, and serves the WebSocket in a task of its own. `admit` can refuse the
/// request, or the client after the upgrade.
pub(crate) async fn upgrade<C: SocketClient>(
    shared: &Arc<WebInner>,
    peer: &Arc<Peer>,
    mut request: Request,
    sub_protocol: Option<&'static str>,
    admit: impl FnOnce(&Parts) -> Result<(Result<C, LastFrames>, AddressPermit), Refusal>,
) -> Response {
    let upgrade = hyper::upgrade::on(&mut request);
    let (parts, _) = request.into_parts();
    // A load balancer can remove the headers. Its clients try again at once, too.
    let admitted = accept_header(&parts).and_then(|accept| Ok((accept, admit(&parts)?)));
    let (accept, (client, permit)) = match admitted {
        Ok(admitted) => admitted,
        Err(refusal) => {
            Refusal::delay().await;
            let is_other_version = refusal == OTHER_VERSION;
            let mut response = refusal.into_response();
            if is_other_version {
                let version = HeaderValue::from_static(WEBSOCKET_VERSION);
                response.headers_mut().insert(header::SEC_WEBSOCKET_VERSION, version);
            }
            return response;
        }
    };
    let mut response = StatusCode::SWITCHING_PROTOCOLS.into_response();
    let headers = response.headers_mut();
    headers.insert(header::CONNECTION, HeaderValue::from_static("upgrade"));
    headers.insert(header::UPGRADE, HeaderValue::from_static("websocket"));
    headers.insert(header::SEC_WEBSOCKET_ACCEPT, accept);
    if let Some(own) = sub_protocol.filter(|own| protocols(&parts.headers).any(|it| it == *own)) {
        let protocol = HeaderValue::from_static(own);
        headers.insert(header::SEC_WEBSOCKET_PROTOCOL, protocol);
    }
    let extension =
        shared.deps.config.compression.then(|| deflate::accept(&parts.headers)).flatten();
    let deflates = extension.is_some();
    headers.extend(extension.map(|extension| (header::SEC_WEBSOCKET_EXTENSIONS, extension)));
    let (shared, address) = (shared.clone(), peer.address);
    let serve = move |peer, io, unread: &[u8]| {
        let (supervisor, task) = (shared.deps.supervisor.clone(), Task::WebClient(address));
        match client {
            Ok(client) => {
                let connection =
                    Connection::new(shared, (peer, permit), io, unread, client, deflates);
                supervisor.spawn_for_client(task, Box::new(connection).run());
            }
            Err(last) => supervisor.spawn_for_client(task, async move {
                let _held = (peer, permit);
                ClientSocket::new(io).close(last).await;
            }),
        }
    };
    peer.after_upgrade(upgrade, Box::new(serve));
    response
}

/// Checks that the request is one for a WebSocket. Returns the value of `Sec-WebSocket-Accept`.
fn accept_header(Parts { method, headers, .. }: &Parts) -> Result<HeaderValue, Refusal> {
    let not_websocket = || {
        let message = "this path is for WebSockets";
        Refusal::new(StatusCode::BAD_REQUEST, "not_websocket", message)
    };
    let is_upgrade = method == Method::GET
        && has_word(headers, header::CONNECTION, "upgrade")
        && has_word(headers, header::UPGRADE, "websocket");
    if is_upgrade && !has_word(headers, header::SEC_WEBSOCKET_VERSION, WEBSOCKET_VERSION) {
        return Err(OTHER_VERSION);
    }
    let key = headers.get(header::SEC_WEBSOCKET_KEY).filter(|_| is_upgrade);
    let key = key.ok_or_else(not_websocket)?.as_bytes();
    if STANDARD.decode_slice(key, &mut [0; 18]) != Ok(16) {
        return Err(not_websocket());
    }
    let hash = digest(&SHA1_FOR_LEGACY_USE_ONLY, &[key, KEY_SUFFIX.as_bytes()].concat());
    HeaderValue::try_from(STANDARD.encode(hash)).map_err(|_| not_websocket())
}

/// Whether a header has this word in its list.
fn has_word(headers: &HeaderMap, name: HeaderName, word: &str) -> bool {
    let is_word = |found: &[u8]| found.trim_ascii().eq_ignore_ascii_case(word.as_bytes());
    headers.get_all(name).iter().any(|value| value.as_bytes().split(|it| *it == b',').any(is_word))
}

/// The channels of a client that speaks this version.
fn channels(parts: &Parts) -> Result<Channels, Refusal> {
    let version =
        Version::parse(parameter(parts.uri.query().unwrap_or_default(), "vsn").as_deref());
    version.map(Channels::websocket).ok_or_else(|| {
        let message = "vsn must be 1.0.0 or 2.0.0";
        Refusal::new(StatusCode::FORBIDDEN, "unknown_version", message)
    })
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderValue, Request};

    use super::accept_header;

    const REQUEST: [(&str, &str); 4] = [
        ("connection", "keep-alive, Upgrade"),
        ("upgrade", "websocket"),
        ("sec-websocket-version", "13"),
        ("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ=="),
    ];

    #[test]
    fn only_complete_request_opens_a_websocket() {
        // The example of RFC 6455.
        let accepted = "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=";
        let changed = |at: usize, value| {
            let mut headers = REQUEST;
            headers[at].1 = value;
            headers
        };
        for (method, headers, expected) in [
            ("GET", REQUEST, Some(accepted)),
            ("POST", REQUEST, None),
            ("GET", changed(0, "keep-alive"), None),
            ("GET", changed(1, "h2c"), None),
            ("GET", changed(2, "8"), None),
            ("GET", changed(3, "c2hvcnQ="), None),
            ("GET", changed(3, "no base64"), None),
        ] {
            let mut request = Request::builder().method(method);
            for (name, value) in headers {
                request = request.header(name, value);
            }
            let (parts, ()) = request.body(()).unwrap().into_parts();
            let found = accept_header(&parts).ok();
            assert_eq!(found, expected.map(HeaderValue::from_static), "{method} {headers:?}");
        }
    }
}
