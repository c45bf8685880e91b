//! `/v1/topics/...` and `/v1/history` for browsers and backends. Requests and answers are those of
//! the HTTP port.
//!
//! Invariants:
//!
//! - A user has presences under its own key only, as in a channel. A backend has a key without a
//!   subject, and the right to publish to the topic. It can have presences under any key, and say
//!   in `info` who is behind a key.
//! - No other client can take over the presence that a guest has in a channel.
//! - A user can read history, but not delete it. The broker checks that.
//! - A user with the right to publish can't send the events that are reserved in a channel.
//! - The routes receive no credential.

use std::net::{IpAddr, SocketAddr};

use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, Uri};
use axum::response::Response;
use futures_util::StreamExt as _;
use waxwing_base::types::SessionId;
use waxwing_broker::AuthContext;
use waxwing_front::request::{FromPage, accepts_events, percent_decode, presence_path};
use waxwing_pubsub::web::is_reserved;

use super::WebInner;
use super::channel::reserved_event;
use super::limits::AddressPermit;
use super::listener::Peer;
use super::presence::is_own_key;
use super::refusal::Refusal;

/// Passes the request on, without the prefix.
pub(super) async fn respond(
    shared: &WebInner,
    peer: &Peer,
    request: Request,
    path: &str,
) -> Result<Response, Refusal> {
    let (mut parts, body) = request.into_parts();
    let address = shared.address_of(peer, &parts.headers);
    let (auth, permit) = match admit(shared, &parts, address, path) {
        Ok(admitted) => admitted,
        Err(refusal) => {
            Refusal::delay().await;
            return Err(refusal);
        }
    };
    let from = SocketAddr::new(address, peer.address.port());
    parts.uri = without_prefix(path, parts.uri.query())?;
    if !is_backend(shared, &auth, path) {
        parts.extensions.insert(FromPage);
    }
    let response = (shared.deps.topics)(Request::from_parts(parts, body), auth, from).await;
    Ok(match permit {
        Some(permit) => response.map(|body| counted(body, permit)),
        None => response,
    })
}

/// The client's rights, and its place if the response can be an event stream.
fn admit(
    shared: &WebInner,
    parts: &Parts,
    address: IpAddr,
    path: &str,
) -> Result<(AuthContext, Option<AddressPermit>), Refusal> {
    let auth = shared.authenticate_request(parts)?;
    if [Method::PUT, Method::DELETE].contains(&parts.method) && !may_have(shared, &auth, path) {
        let message = "this client may only have presences under its own key";
        return Err(Refusal::new(StatusCode::FORBIDDEN, "foreign_key", message));
    }
    let event = parts.headers.get("waxwing-event").filter(|_| auth.subject().is_some());
    if event.is_some_and(|event| is_reserved(&String::from_utf8_lossy(event.as_bytes()))) {
        return Err(reserved_event());
    }
    let permit = accepts_events(&parts.headers).then(|| shared.take_connection(address));
    Ok((auth, permit.transpose()?))
}

/// Whether the client may add and remove the presence of this path.
fn may_have(shared: &WebInner, auth: &AuthContext, path: &str) -> bool {
    // The route answers paths that name no presence.
    let Some([_, key, id]) = presence_path(path) else { return true };
    let (Ok(key), Ok(id)) = (percent_decode(key), percent_decode(id)) else { return true };
    // In a channel, the id of a presence is that of its session, and all clients can see it. A guest
    // could take over the presence of another one with it.
    let is_of_session = auth.subject().is_none() && SessionId::parse(&id).is_some();
    (is_own_key(auth.subject(), &key) && !is_of_session) || is_backend(shared, auth, path)
}

/// Whether the client is a backend for the topic of this presence.
fn is_backend(shared: &WebInner, auth: &AuthContext, path: &str) -> bool {
    let Some([topic, ..]) = presence_path(path) else { return false };
    percent_decode(topic).is_ok_and(|topic| is_backend_of(shared, auth, &topic))
}

/// Whether the client is no user, and may publish to the topic.
pub(super) fn is_backend_of(shared: &WebInner, auth: &AuthContext, topic: &str) -> bool {
    let topic_max = shared.deps.limits.get().topic;
    let topic = shared.deps.router.hasher().topic(auth.namespace(), topic, topic_max);
    auth.subject().is_none() && topic.is_ok_and(|topic| auth.may_publish_to(&topic).is_ok())
}

/// Counts the client's connection until the body ends.
pub(super) fn counted(body: Body, permit: AddressPermit) -> Body {
    Body::from_stream(body.into_data_stream().map(move |part| {
        let _ = &permit;
        part
    }))
}

/// The path with the query, less the parameters that hold credentials.
fn without_prefix(path: &str, query: Option<&str>) -> Result<Uri, Refusal> {
    let is_credential = |parameter: &&str| {
        let name = parameter.split('=').next().unwrap_or_default();
        matches!(name, "access_token" | "token" | "apikey" | "vsn")
    };
    let rest: Vec<&str> = query
        .unwrap_or_default()
        .split('&')
        .filter(|parameter| !parameter.is_empty() && !is_credential(parameter))
        .collect();
    let uri = if rest.is_empty() { path.to_owned() } else { format!("{path}?{}", rest.join("&")) };
    uri.parse().map_err(|_| Refusal::not_found())
}

#[cfg(test)]
mod tests {
    use super::without_prefix;

    #[test]
    fn topic_routes_receive_no_credentials() {
        for (query, expected) in [
            (None, "/v1/topics/a/presence"),
            (Some("apikey=k&vsn=2.0.0"), "/v1/topics/a/presence"),
            (Some("limit=5&token=k&page=x"), "/v1/topics/a/presence?limit=5&page=x"),
        ] {
            let uri = without_prefix("/v1/topics/a/presence", query).unwrap();
            assert_eq!(uri.to_string(), expected);
        }
    }
}
