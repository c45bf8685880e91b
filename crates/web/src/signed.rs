//! Serves the protocols whose backends allow each subscription: Pusher's, and Action Cable's. Their
//! crates decide what a message means.
//!
//! - This file finds the app of a client, and admits the client.
//! - `pusher` and `cable` connect a protocol with its WebSocket, and `session` with the broker.
//! - `pace` keeps many pages from overloading Rails.
//! - `pusher_api` answers the HTTP requests of Pusher's libraries.
//!
//! Invariant: a page uses nothing of its namespace's quota before its backend has allowed a
//! subscription or the connection.

mod cable;
mod pace;
mod pusher;
pub(super) mod pusher_api;
mod session;

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderName, StatusCode, header};
use axum::response::Response;
use bytes::Bytes;
use futures_util::FutureExt as _;
use waxwing_broker::{AuthContext, DisconnectReason};
use waxwing_cable::{Handshake, loss_action, verified_stream};
use waxwing_front::signed::{Reconnect, Rejection};
use waxwing_pubsub::Gap;
use waxwing_pusher::PusherSocket;
use waxwing_rights::signatures::{SignatureScheme, Verifier};
use waxwing_runtime::log;
use waxwing_runtime::supervise::LogLimit;

use crate::admission::label_of;
use crate::identity::parameter;
use crate::listener::Peer;
use crate::origin::{is_of_app, origin_of};
use crate::refusal::Refusal;
use crate::websocket::{LastFrames, SocketClient, upgrade};
use crate::{FRONT, LOG_PAUSE, WebInner};
use cable::CableClient;
use pace::Pace;
pub(super) use pace::Paces;
use pusher::PusherClient;
use session::SignedSession;

/// The parameter of an event stream for Turbo.
pub(super) const STREAM_PARAMETER: &str = "signed_stream_name";
/// The time until the node closes a connection for which a quota or limit has no room. pusher-js
/// returns after one second, and then requests all its signatures from the backend again.
const NO_ROOM_PAUSE: Duration = Duration::from_secs(10);
const OUTDATED: &str = "the app's secrets or public channels have changed";
const DRAINING: &str = "this node is draining";
const NO_HANDLER: Refusal = Refusal::new(
    StatusCode::SERVICE_UNAVAILABLE,
    "no_handler",
    "Rails' connection and channel classes need the gem's route; set handler in waxwing.app.toml",
);

/// Returns the last frames of a protocol.
type Close = fn(Reconnect, &str) -> Bytes;

/// Reports a loss to the Turbo page of an event stream.
#[derive(Debug)]
pub(super) struct LossReporter {
    pace: Arc<Pace>,
    verifier: Verifier,
}

impl LossReporter {
    /// Returns the app's action, when it is this page's turn.
    pub(super) fn action(&self) -> impl Future<Output = &'static str> + Send + use<> {
        let action = loss_action(&self.verifier);
        self.pace.clone().refresh_turn(&self.verifier).map(move |()| action)
    }
}

pub(super) async fn upgrade_pusher(
    shared: &Arc<WebInner>,
    peer: &Arc<Peer>,
    request: Request,
    key: &str,
) -> Response {
    let version = parameter(request.uri().query().unwrap_or_default(), "protocol");
    let verifier = waxwing_pusher::check_version(version.as_deref()).and_then(|()| {
        let verifier = shared.verifier(SignatureScheme::Pusher, key);
        verifier.map_err(|refusal| waxwing_pusher::unknown_key(&refusal.message))
    });
    let protocol = (waxwing_pusher::SUB_PROTOCOL, PusherSocket::close as Close);
    upgrade_signed(shared, peer, request, protocol, verifier, |_, session| {
        let socket = PusherSocket::new(session.verifier.clone(), session.id());
        Ok(PusherClient::new(shared.clone(), socket, session))
    })
    .await
}

pub(super) async fn upgrade_cable(
    shared: &Arc<WebInner>,
    peer: &Arc<Peer>,
    request: Request,
    key: &str,
) -> Response {
    let verifier = shared.verifier(SignatureScheme::Turbo, key);
    let verifier = verifier.map_err(|it| waxwing_cable::close(Reconnect::Never, &it.message));
    let protocol = (waxwing_cable::SUB_PROTOCOL, waxwing_cable::close as Close);
    upgrade_signed(shared, peer, request, protocol, verifier, |parts, session| {
        let has_classes = parameter(parts.uri.query().unwrap_or_default(), "classes").is_some();
        let has_handler = || {
            let policy = shared.deps.authenticator.policy();
            policy.and_then(|it| it.cable_handler(session.verifier.namespace())).is_some()
        };
        if has_classes && !has_handler() {
            shared.log_signed_refusal("", &NO_HANDLER);
            return Err(waxwing_cable::close(Reconnect::Later, &NO_HANDLER.message));
        }
        let handshake = has_classes.then(|| handshake(shared, peer, parts));
        Ok(CableClient::new(shared.clone(), session, handshake))
    })
    .await
}

fn handshake(shared: &WebInner, peer: &Peer, parts: &Parts) -> Handshake {
    let joined = |name: &HeaderName| {
        let lines = parts.headers.get_all(name).iter();
        let lines = Vec::from_iter(lines.map(|it| String::from_utf8_lossy(it.as_bytes())));
        (name.to_string(), lines.join(if name == header::COOKIE { "; " } else { ", " }))
    };
    Handshake {
        url: parts.uri.path_and_query().map(ToString::to_string).unwrap_or_default(),
        headers: parts.headers.keys().map(joined).collect(),
        address: shared.address_of(peer, &parts.headers).to_string(),
        secure: peer.is_encrypted,
    }
}

/// Upgrades the connection. A refused page receives its protocol's error, because it can't read the
/// status of a refused upgrade.
async fn upgrade_signed<C: SocketClient>(
    shared: &Arc<WebInner>,
    peer: &Arc<Peer>,
    request: Request,
    (sub_protocol, close): (&'static str, Close),
    verifier: Result<Verifier, Bytes>,
    new: impl FnOnce(&Parts, SignedSession) -> Result<C, Bytes>,
) -> Response {
    let admit = |parts: &Parts| {
        let (address, label) = label_of(shared, peer, &parts.headers);
        let permit = shared.take_connection(address)?;
        let is_app = is_of_app(&parts.headers, peer.is_encrypted);
        let origin = origin_of(&parts.headers).filter(|_| !is_app);
        let client = verifier.and_then(|verifier| {
            let allowed = shared.check_page(parts, origin, &verifier);
            allowed.map_err(|refusal| close(Reconnect::Never, &refusal.message))?;
            new(parts, SignedSession::new(shared.clone(), verifier, label))
        });
        Ok((client.map_err(LastFrames), permit))
    };
    upgrade(shared, peer, request, Some(sub_protocol), admit).await
}

fn is_in_gap(gap: &Gap, topic: &str) -> bool {
    gap.topics.is_empty() || gap.topics.iter().any(|it| it.name() == topic.as_bytes())
}

impl From<Rejection> for Refusal {
    fn from(Rejection { code, message }: Rejection) -> Self {
        Self::new(StatusCode::FORBIDDEN, code, message)
    }
}

impl WebInner {
    fn verifier(&self, scheme: SignatureScheme, key: &str) -> Result<Verifier, Refusal> {
        let policy = self.deps.authenticator.policy();
        policy.and_then(|policy| policy.verifier(scheme, key)).ok_or_else(|| {
            let message = match scheme {
                SignatureScheme::Pusher => {
                    "no app has this key; add [app.pusher] to waxwing.app.toml, and use the \
                     settings of `waxwing app show --for laravel`"
                }
                SignatureScheme::Turbo => {
                    "no app with Turbo has this name; add [app.turbo] to waxwing.app.toml, and use \
                     the settings of `waxwing app show --for rails`"
                }
            };
            let refusal = Refusal::new(StatusCode::UNAUTHORIZED, "unknown_app", message);
            self.log_signed_refusal("", &refusal);
            refusal
        })
    }

    /// Whether the app's secrets or public channels have changed since the page connected.
    fn is_outdated(&self, verifier: &Verifier) -> bool {
        let policy = self.deps.authenticator.policy();
        policy.is_none_or(|policy| !policy.still_grants(&verifier.backend_grant()))
    }

    /// When a page should return after the end of its session, and the message for it.
    fn after_end<'a>(
        &self,
        verifier: &Verifier,
        reason: &'a DisconnectReason,
    ) -> (Reconnect, Cow<'a, str>) {
        match reason {
            DisconnectReason::Revoked if self.is_outdated(verifier) => {
                (Reconnect::Later, OUTDATED.into())
            }
            DisconnectReason::Revoked => {
                (Reconnect::Never, "the backend has ended the connections of this user".into())
            }
            DisconnectReason::ClosedByNode(why) => (Reconnect::AtOnce, why.into()),
            other => (Reconnect::Later, other.to_string().into()),
        }
    }

    /// Checks the page's origin, and that the request names no other namespace.
    fn check_page(
        &self,
        parts: &Parts,
        origin: Option<&str>,
        verifier: &Verifier,
    ) -> Result<(), Refusal> {
        if self.named_namespace(parts)?.is_some_and(|named| named != *verifier.namespace()) {
            let message = "name a tenant after the app, such as shop.tenant-7";
            return Err(Refusal::new(StatusCode::FORBIDDEN, "other_namespace", message));
        }
        self.check_app_origin(origin, verifier.namespace())
    }

    /// The rights and the topics of an event stream with these signed stream names.
    pub(super) fn verify_streams(
        self: &Arc<Self>,
        parts: &Parts,
        signed_names: &[String],
    ) -> Result<(AuthContext, Vec<String>, LossReporter), Refusal> {
        let app = parameter(parts.uri.query().unwrap_or_default(), "app");
        let no_app =
            Refusal::for_good("no_app", "a signed stream name needs its app; add &app=NAME");
        let verifier = self.verifier(SignatureScheme::Turbo, &app.ok_or(no_app)?)?;
        self.check_page(parts, origin_of(&parts.headers), &verifier)?;
        // A query turns an unescaped + into a space.
        let verify = |name: &String| verified_stream(&verifier, &name.replace(' ', "+"), false);
        let topics = signed_names.iter().map(verify).collect::<Result<_, _>>();
        let topics =
            topics.map_err(Refusal::from).inspect_err(|it| self.log_signed_refusal("", it))?;
        let grant = verifier.page_grant(None, self.deps.clock.unix_ms() / 1_000);
        let auth = self.deps.authenticator.accept(FRONT, grant)?;
        Ok((auth, topics, LossReporter { pace: Pace::of(self, verifier.namespace()), verifier }))
    }

    /// Logs each kind of refusal once in `LOG_PAUSE`. Turbo's pages learn no reason, and most
    /// applications ignore Pusher's.
    fn log_signed_refusal(&self, channel: &str, Refusal { code, message, .. }: &Refusal) {
        let mut logs = self.signed_logs.lock();
        let limit = logs.entry(code).or_insert_with(|| LogLimit::new(LOG_PAUSE));
        if limit.allows(self.deps.clock.now()) {
            let channel = format!("{channel:.200}");
            log::warn!(?channel, code, "refused a client of Pusher or Turbo: {message}");
        }
    }
}
