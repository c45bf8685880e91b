//! Answers the HTTP requests of Pusher's libraries. Each answer covers the complete cluster.
//!
//! Invariant: a signed request is limited by the quota of its namespace. Other requests are limited
//! by the rate of their address.

use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Response};
use futures_util::future::join_all;
use serde_json::{Map, Value, json};
use waxwing_base::types::Topic;
use waxwing_broker::{
    AuthContext, BrokerError, RateDecision, RemoveError, RemoveFailure, RemoveRequest, View,
    check_event, check_sizes,
};
use waxwing_front::json::Json;
use waxwing_front::request::{BodyError, read_body};
use waxwing_pubsub::web::payload_text;
use waxwing_pubsub::{Messages, OnceKey};
use waxwing_pusher::ChannelKind;
use waxwing_pusher::api::{ApiError, ApiRequest, Attributes, Event, SignedRequest};
use waxwing_replicator::Query;
use waxwing_rights::signatures::SignatureScheme;
use waxwing_router::{ExpectedKeys, pace};

use super::session::NEWEST;
use crate::listener::Peer;
use crate::refusal::Refusal;
use crate::{FRONT, WebDeps, WebInner};

/// The limit for the names in a list of channels, whose answer is built in one step.
const CHANNEL_NAMES_BYTES_MAX: usize = 256 << 10;
/// For this long after `terminate_connections`, older connections can't sign the user in.
const REFUSE_FOR: Duration = Duration::from_secs(60);

/// Whether a request belongs to this API. Other routes may have `/apps/` in their prefix.
pub(crate) fn is_for(request: &Request, has_other_route: bool) -> bool {
    let uri = request.uri();
    let is_signed = || uri.query().is_some_and(|query| query.contains("auth_signature="));
    (uri.path().contains("/apps/") || !has_other_route) && is_signed()
        || !has_other_route && uri.path().starts_with("/apps/")
}

pub(crate) async fn respond(shared: &WebInner, peer: &Peer, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let answer = async {
        let (path, query) = (parts.uri.path(), parts.uri.query().unwrap_or_default());
        let request = SignedRequest::of(parts.method.as_str(), path, query);
        let request = request.ok_or(Refusal::not_found())?;
        let auth = authenticate(shared, &request).or_else(|refusal| {
            shared.take_request(shared.address_of(peer, &parts.headers)).and(Err(refusal))
        })?;
        PusherApi { deps: &shared.deps, auth, once: once_key(&parts.headers)? }
            .answer(&request, body)
            .await
    };
    match answer.await {
        Ok(answer) => Json(answer).into_response(),
        // The libraries show the body as the text of their exception.
        Err(refusal) => (refusal.status, refusal.message).into_response(),
    }
}

fn authenticate(shared: &WebInner, request: &SignedRequest<'_>) -> Result<AuthContext, Refusal> {
    let verifier = shared.verifier(SignatureScheme::Pusher, request.key())?;
    request.verify(&verifier, shared.deps.clock.unix_ms() / 1_000)?;
    Ok(shared.deps.authenticator.accept(FRONT, verifier.backend_grant())?)
}

fn once_key(headers: &HeaderMap) -> Result<Option<OnceKey>, ApiError> {
    let mut values = headers.get_all("idempotency-key").into_iter();
    let Some(value) = values.next() else { return Ok(None) };
    if values.any(|other| other != value) {
        return Err(ApiError(400, "the header Idempotency-Key has two values; send one".into()));
    }
    let ([b'"', key @ .., b'"'] | key) = value.as_bytes();
    OnceKey::parse(key).map(Some).map_err(|message| ApiError(400, message))
}

impl From<ApiError> for Refusal {
    fn from(ApiError(status, message): ApiError) -> Self {
        let status = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_REQUEST);
        Self { message: message.into(), ..Self::new(status, "pusher_api", "") }
    }
}

/// The API for one backend.
struct PusherApi<'a> {
    deps: &'a WebDeps,
    auth: AuthContext,
    once: Option<OnceKey>,
}

impl PusherApi<'_> {
    async fn answer(&self, request: &SignedRequest<'_>, body: Body) -> Result<Value, Refusal> {
        let limits = self.deps.limits.get();
        let body =
            read_body(body, limits.frame, limits.idle).await.map_err(|error| match error {
                BodyError::TooLarge => {
                    ApiError(413, "the body is larger than limits.frame; send fewer events".into())
                }
                BodyError::Late | BodyError::Broken => {
                    ApiError(400, "the body is incomplete; send the request again".into())
                }
            })?;
        let request = request.decode(&body)?;
        let (broker, reads_presence) = (&self.deps.broker, request.reads_presence());
        if !broker.is_ready() || reads_presence {
            let ready = tokio::time::timeout(limits.handshake, async {
                broker.until_ready().await;
                if reads_presence {
                    broker.until_presences_known().await;
                }
            });
            ready.await.map_err(|_| ApiError(503, "this node is not ready; try again".into()))?;
        }
        match request {
            ApiRequest::Trigger(event) => {
                self.publish(std::slice::from_ref(&event)).await?;
                if event.attributes == Attributes::default() {
                    return Ok(json!({}));
                }
                self.describe_all(event.channels, event.attributes).await
            }
            ApiRequest::Batch(events) => self.batch(&events).await,
            ApiRequest::Channels { prefix, attributes } => {
                self.describe_all(self.channels(&prefix).await?, attributes).await
            }
            ApiRequest::Channel { name, attributes } => {
                if attributes.user_count {
                    self.deps.router.fetch_presences(&self.topic(&name)?).await;
                }
                let mut answer = self.describe(&name, attributes).await?;
                answer["occupied"] =
                    (self.deps.router.subscriptions(&self.topic(&name)?) > 0).into();
                Ok(answer)
            }
            ApiRequest::Users { channel } => self.users(&channel).await,
            ApiRequest::Connections => self.connections().await,
            ApiRequest::Terminate { user } => Box::pin(self.terminate(&user)).await,
        }
    }

    fn topic(&self, channel: &str) -> Result<Topic, BrokerError> {
        let WebDeps { router, limits, .. } = self.deps;
        Ok(router.hasher().topic(self.auth.namespace(), channel, limits.get().topic)?)
    }

    /// Waits until the other nodes have the events. So consecutive requests keep their order behind
    /// a load balancer.
    async fn publish(&self, events: &[Event]) -> Result<(), Refusal> {
        // A backend that repeats a refused batch would otherwise repeat its first events.
        let limits = self.auth.limits(&self.deps.limits);
        for Event { name, data, channels, .. } in events {
            check_sizes(data.len(), name.len(), &limits).and(check_event(name)).map_err(
                |error| Refusal {
                    message: format!("{}: {error}", channels[0]).into(),
                    ..error.into()
                },
            )?;
        }
        let _expected_keys = self.once.map(|key| self.expect_keys(events, key, limits.topic));
        let (mut confirmations, decision) = (Vec::new(), &mut RateDecision::default());
        for (index, Event { name, data, channels, except, .. }) in events.iter().enumerate() {
            let mut messages = Messages::of_event(name, [data.as_bytes()]);
            messages.once = self.once.map(|key| key.numbered(index));
            for channel in channels {
                let (broker, messages) = (&self.deps.broker, messages.clone());
                let enqueued =
                    broker.publish_except(&self.auth, channel, messages, *except, decision);
                let mut enqueued = enqueued.await.map_err(|error| {
                    let sent = confirmations.len();
                    let message = format!("{channel}: {error} ({sent} earlier events were sent)");
                    Refusal { message: message.into(), ..error.into() }
                })?;
                if let Some(slow) = enqueued.take_slow() {
                    pace(slow).await;
                }
                confirmations.push(enqueued.confirmed());
            }
        }
        join_all(confirmations).await;
        Ok(())
    }

    fn expect_keys(&self, events: &[Event], key: OnceKey, topic_max: usize) -> ExpectedKeys {
        let router = &self.deps.router;
        let topic =
            |name: &String| router.hasher().topic(self.auth.namespace(), name, topic_max).ok();
        let keys = events.iter().enumerate().flat_map(|(index, event)| {
            event.channels.iter().filter_map(topic).zip(std::iter::repeat(key.numbered(index)))
        });
        router.expect_keys(keys, self.auth.subject())
    }

    async fn batch(&self, events: &[Event]) -> Result<Value, Refusal> {
        self.publish(events).await?;
        if events.iter().all(|event| event.attributes == Attributes::default()) {
            return Ok(json!({}));
        }
        let mut batch = Vec::new();
        for event in events {
            batch.push(self.describe(&event.channels[0], event.attributes).await?);
        }
        Ok(json!({ "batch": batch }))
    }

    async fn channels(&self, prefix: &str) -> Result<Vec<String>, Refusal> {
        let _listing = self.auth.lock_listing().await;
        let names =
            self.deps.router.names(self.auth.namespace(), format!("{prefix}*").into()).await;
        let names = names.map_err(|silent| ApiError(503, silent.to_string()))?;
        if names.iter().map(|name| name.len()).sum::<usize>() > CHANNEL_NAMES_BYTES_MAX {
            let message = "the names of the channels exceed 256 KiB; use a longer filter_by_prefix";
            return Err(ApiError(400, message.into()).into());
        }
        let names = names.into_iter().filter_map(|name| String::from_utf8(name.into()).ok());
        Ok(names.filter(|name| ChannelKind::is_listed(name)).collect())
    }

    async fn describe_all(&self, names: Vec<String>, wanted: Attributes) -> Result<Value, Refusal> {
        let mut channels = Map::new();
        for name in names {
            let attributes = self.describe(&name, wanted).await?;
            channels.insert(name, attributes);
        }
        Ok(json!({ "channels": channels }))
    }

    async fn describe(&self, channel: &str, wanted: Attributes) -> Result<Value, Refusal> {
        let WebDeps { broker, router, .. } = self.deps;
        let (wanted, topic, mut answer) =
            (wanted.of_channel(channel), self.topic(channel)?, json!({}));
        if wanted.user_count {
            answer["user_count"] = broker.presence_count(&self.auth, channel)?.keys.into();
        }
        if wanted.subscription_count {
            answer["subscription_count"] = router.subscriptions(&topic).into();
        }
        if wanted.cache {
            answer["cache"] = Value::Null;
            let kept_s = router.kept(&topic, None).map_or(0, |kept| kept.keep.age.as_secs());
            let kept = Box::pin(broker.read_history(&self.auth, channel, NEWEST, 1)).await?;
            for batch in kept.batches.iter().filter(|batch| batch.sender().is_none()) {
                let age_s = router.history().now_ms().saturating_sub(batch.head().time_ms) / 1_000;
                batch.visit_messages(&mut |_, payload, _| {
                    let ttl = kept_s.saturating_sub(age_s);
                    answer["cache"] = json!({ "data": payload_text(payload), "ttl": ttl });
                });
            }
        }
        Ok(answer)
    }

    async fn users(&self, channel: &str) -> Result<Value, Refusal> {
        self.deps.router.fetch_presences(&self.topic(channel)?).await;
        let (mut users, mut query) = (Vec::new(), Query::default());
        loop {
            let page = self.deps.broker.presence_list(&self.auth, channel, &query)?;
            let firsts = page.entries.iter().filter(|listed| listed.first_of_key);
            users.extend(firsts.map(|listed| json!({ "id": listed.shown.key() })));
            query.after = page.next;
            if query.after.is_none() {
                return Ok(json!({ "users": users }));
            }
        }
    }

    async fn connections(&self) -> Result<Value, Refusal> {
        let view = View::Namespace(self.auth.namespace().clone());
        let overview = self.deps.status.overview(&view).await;
        if let Some(node) = overview.nodes.iter().find(|node| node.is_silent()) {
            let message = format!("node {} has not sent its count; try again", node.name);
            return Err(ApiError(503, message).into());
        }
        Ok(json!({ "connections": overview.now.connections }))
    }

    async fn terminate(&self, user: &str) -> Result<Value, Refusal> {
        let (namespace, by) = (self.auth.namespace(), &self.auth.principal().unwrap_or_default());
        let request =
            RemoveRequest { namespace, user, topic: None, refuse_for: Some(REFUSE_FOR), by };
        // A node that has not confirmed ends the connections when it receives the removal.
        let removed = self.deps.broker.remove_user(&self.auth, request).await;
        removed.map(|_| json!({})).map_err(|error| match error {
            RemoveError::Broker(error) => error.into(),
            RemoveError::Failed { kind: RemoveFailure::Invalid, message, .. } => {
                ApiError(400, message).into()
            }
            RemoveError::Failed { message, hint, .. } => {
                ApiError(503, format!("{message}; {hint}")).into()
            }
        })
    }
}
