//! Admits clients that connect: who they are, and whether their address has room for them.
//!
//! Invariant: a refused client holds no place of its address.

use core::fmt::NumBuffer;
use std::net::{IpAddr, SocketAddr};

use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use waxwing_broker::{AuthContext, RequestKind, Requester};

use super::channel::Channels;
use super::client::ClientStart;
use super::identity::{Credential, Identity, parameter};
use super::limits::AddressPermit;
use super::listener::Peer;
use super::origin::{is_of_app, origin_of};
use super::refusal::Refusal;
use super::route::Route;
use super::session::{ClientLabel, TAB_PARAMETER, Tab};
use super::{FRONT, WebInner};

/// Length of a `User-Agent` that is kept for operators.
const AGENT_LEN_MAX: usize = 128;
/// With this parameter, messages have their id, time and sender. Applications choose names for
/// parameters of their own, so this one has a prefix.
const DETAILS_PARAMETER: &str = "waxwing_details";
/// With this parameter, large frames are announced, and the client's heartbeats replace pings.
const LINE_PARAMETER: &str = "waxwing_line";
/// The socket of live pages. Clients add `/websocket` or `/longpoll`.
const LIVE_SOCKET: &str = "/v1/live";

/// Admits a client with channels.
pub(super) fn admit(
    shared: &WebInner,
    peer: &Peer,
    parts: &Parts,
    channels: Channels,
) -> Result<(ClientStart, AddressPermit), Refusal> {
    let query = parts.uri.query();
    let credential = Credential::of_request(&parts.headers, query);
    let named = shared.named_namespace(parts)?;
    let is_app = Route::of(parts.uri.path()) == Some(Route::WebSocket)
        && is_of_app(&parts.headers, peer.is_encrypted);
    let origin = origin_of(&parts.headers).filter(|_| !is_app).map(Box::<str>::from);
    let identity = shared.identify(credential.as_ref(), named.clone(), origin.as_deref())?;
    let (address, label) = label_of(shared, peer, &parts.headers);
    let permit = match &identity {
        Identity::Known(auth) => shared.take_connection_of(auth, address, &label),
        Identity::Expired | Identity::Unknown => shared.take_connection(address),
    }?;
    let tab = Tab::of(parameter(query.unwrap_or_default(), TAB_PARAMETER).as_deref());
    let wants_details = parameter(query.unwrap_or_default(), DETAILS_PARAMETER).is_some();
    let watches_line = parameter(query.unwrap_or_default(), LINE_PARAMETER).is_some();
    let is_live =
        parts.uri.path().rsplit_once('/').is_some_and(|(it, _)| it.ends_with(LIVE_SOCKET));
    let start = ClientStart {
        identity,
        credential,
        named,
        origin,
        channels,
        tab,
        label,
        wants_details,
        watches_line,
        is_live,
    };
    Ok((start, permit))
}

impl WebInner {
    /// Like `take_connection`. Records a refusal for operators.
    pub(super) fn take_connection_of(
        &self,
        auth: &AuthContext,
        address: IpAddr,
        label: &ClientLabel,
    ) -> Result<AddressPermit, Refusal> {
        self.take_connection(address).inspect_err(|refusal| {
            self.note_refusal(auth, label, &refusal.of_request(RequestKind::Connect, ""));
        })
    }

    /// Records a refusal of a client without a session.
    pub(super) fn note_refusal(
        &self,
        auth: &AuthContext,
        label: &ClientLabel,
        refusal: &waxwing_broker::Refusal<'_>,
    ) {
        let requester = Requester { auth, session: None, front: FRONT, address: &label.address };
        self.deps.authenticator.incidents().refuse(&requester, refusal);
    }
}

/// The client's address, and what operators see of the client.
pub(super) fn label_of(
    shared: &WebInner,
    peer: &Peer,
    headers: &HeaderMap,
) -> (IpAddr, ClientLabel) {
    let address = shared.address_of(peer, headers);
    let agent = headers.get(header::USER_AGENT).and_then(|agent| agent.to_str().ok());
    // `to_str` accepts only ASCII.
    let agent = agent.map_or("", |agent| &agent[..agent.len().min(AGENT_LEN_MAX)]);
    let from = text_of(SocketAddr::new(address, peer.address.port()));
    (address, ClientLabel { agent: agent.into(), address: from.into() })
}

/// Like `to_string`, which takes four times as long for IPv4.
fn text_of(address: SocketAddr) -> String {
    let SocketAddr::V4(address) = address else { return address.to_string() };
    let mut text = String::with_capacity(21);
    for (part, separator) in address.ip().octets().into_iter().zip(['.', '.', '.', ':']) {
        text += part.format_into(&mut NumBuffer::new());
        text.push(separator);
    }
    text + address.port().format_into(&mut NumBuffer::new())
}

#[cfg(test)]
mod tests {
    #[test]
    fn address_has_its_usual_text() {
        for text in ["0.0.0.0:0", "192.168.10.255:65535", "[::1]:443"] {
            assert_eq!(super::text_of(text.parse().unwrap()), text);
        }
    }
}
