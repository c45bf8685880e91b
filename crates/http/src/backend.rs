//! The interface between this front and the node. Tests implement it with a fake node.

use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use futures_util::future::BoxFuture;
use waxwing_broker::{
    AuthContext, Authenticator, Broker, BrokerError, ConnectRequest, DisconnectReason,
    HistoryDeletion, TrackRequest,
};
use waxwing_config::limits::LimitsHandle;
use waxwing_presence::Count;
use waxwing_pubsub::Messages;
use waxwing_replicator::{Page, Query};
use waxwing_rights::AuthError;
use waxwing_router::{Confirm, DeletionResult, DeliveryScope, HistoryPage, RouterHandle};
use waxwing_runtime::metrics::{Exporter, names};
use waxwing_status::{StatusHandle, StatusReport};

use super::error::ApiError;
use super::events::{Events, SseEncoder};
use super::operator::OperatorBackend;
use super::server::ClientAddress;

/// Number of bytes of events to send in one chunk.
const WRITE_BYTES_MAX: usize = 256 << 10;

/// Result of publishing consecutive messages to one topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Receipt {
    /// One id for each message.
    pub ids: Vec<String>,
    pub members: u32,
    pub subscriptions: u64,
    /// Number of interested members that did not confirm the messages.
    pub unknown: u32,
    /// Number of nodes that keep the messages.
    pub copies: u32,
}

/// A client that watches a topic's presence.
#[derive(Debug)]
pub(super) struct PresenceWatcher {
    pub counts_only: bool,
    /// The `User-Agent` header.
    pub client: String,
    pub address: ClientAddress,
}

/// Counts an event stream against the maximum of the port. The stream owns its permit.
#[derive(Debug, Default)]
pub(super) struct StreamPermit {
    _counted: Option<Arc<()>>,
}

pub(super) trait Backend: std::fmt::Debug + Send + Sync + 'static {
    fn status(&self) -> StatusReport;
    fn ready(&self) -> Result<(), String>;
    fn is_draining(&self) -> bool;
    fn metrics(&self) -> String;
    fn limits(&self) -> &LimitsHandle;
    fn authenticator(&self) -> &Authenticator;
    fn operator(&self) -> &dyn OperatorBackend;
    /// Checks whether the node would still accept the client's key. Streams without a session call
    /// this for each event.
    fn recheck_auth(&self, auth: &AuthContext) -> Result<(), DisconnectReason>;
    /// Fails if the port has its maximum of event streams.
    fn stream_permit(&self) -> Result<StreamPermit, ApiError>;
    /// Splits messages into the parts that are published together, because history keeps each part
    /// completely or not at all.
    fn split(&self, _auth: &AuthContext, _topic: &str, messages: Messages) -> Vec<Messages> {
        vec![messages]
    }
    fn publish<'a>(
        &'a self,
        auth: &'a AuthContext,
        topic: &'a str,
        messages: Messages,
        confirm: Confirm,
    ) -> BoxFuture<'a, Result<Receipt, BrokerError>>;
    fn history<'a>(
        &'a self,
        auth: &'a AuthContext,
        topic: &'a str,
        since: &'a str,
        limit: u32,
    ) -> BoxFuture<'a, Result<HistoryPage, BrokerError>>;
    fn history_delete<'a>(
        &'a self,
        auth: &'a AuthContext,
        deletion: HistoryDeletion<'a>,
    ) -> BoxFuture<'a, Result<DeletionResult, BrokerError>>;
    fn presence_list(
        &self,
        auth: &AuthContext,
        topic: &str,
        query: &Query,
    ) -> Result<Page, BrokerError>;
    fn presence_count(&self, auth: &AuthContext, topic: &str) -> Result<Count, BrokerError>;
    fn presence_watch<'a>(
        &'a self,
        auth: &'a AuthContext,
        topic: &'a str,
        watcher: PresenceWatcher,
    ) -> BoxFuture<'a, Result<Events, ApiError>>;
    /// Returns the reference of the presence.
    fn presence_put<'a>(
        &'a self,
        auth: &'a AuthContext,
        request: TrackRequest,
        ttl: Duration,
    ) -> BoxFuture<'a, Result<String, BrokerError>>;
    fn presence_delete<'a>(
        &'a self,
        auth: &'a AuthContext,
        topic: &'a str,
        key: &'a str,
        id: &'a str,
    ) -> BoxFuture<'a, Result<(), BrokerError>>;
}

#[derive(Debug)]
pub(super) struct NodeBackend {
    pub status: StatusHandle,
    pub broker: Broker,
    pub router: RouterHandle,
    pub limits: LimitsHandle,
    pub exporter: Arc<Exporter>,
    /// The front's name in metrics and reports.
    pub front: &'static str,
    /// Each `StreamPermit` has a clone, so the reference count gives their number. `None` if the
    /// port limits event streams itself.
    pub streams: Option<Arc<()>>,
}

/// Takes messages out of the count if the node has not published them.
struct PublishCount<'a> {
    node: &'a NodeBackend,
    count: u64,
    is_refused: bool,
}

impl Drop for PublishCount<'_> {
    fn drop(&mut self) {
        // Publishes wait until the node is ready. Before that, a timeout or the end of the
        // connection drops them.
        if self.is_refused || !self.node.broker.is_ready() {
            self.node.status.uncount_published_by_http(self.count);
        }
    }
}

impl Backend for NodeBackend {
    fn status(&self) -> StatusReport {
        self.status.report()
    }

    fn ready(&self) -> Result<(), String> {
        self.status.ready()
    }

    fn is_draining(&self) -> bool {
        self.broker.is_draining()
    }

    fn metrics(&self) -> String {
        self.exporter.render(|| self.status.set_gauges())
    }

    fn limits(&self) -> &LimitsHandle {
        &self.limits
    }

    fn authenticator(&self) -> &Authenticator {
        self.broker.authenticator()
    }

    fn operator(&self) -> &dyn OperatorBackend {
        &self.status
    }

    fn recheck_auth(&self, auth: &AuthContext) -> Result<(), DisconnectReason> {
        self.broker.recheck_auth(auth).map_err(|error| match error {
            BrokerError::Auth(AuthError::Expired) => DisconnectReason::Expired,
            _ => DisconnectReason::Revoked,
        })
    }

    fn stream_permit(&self) -> Result<StreamPermit, ApiError> {
        let counted = self.streams.clone();
        let max = self.limits.get().http_connections.div_ceil(2);
        // The backend has a reference, and so has the new permit.
        if counted.as_ref().is_some_and(|counted| Arc::strong_count(counted) - 2 >= max) {
            metrics::counter!(names::LIMIT_REJECTIONS, "limit" => "http_connections").increment(1);
            let message = format!(
                "this node has {max} event streams, the limit is half of its HTTP connections"
            );
            let hint = "try again, use another node, or raise limits.http_connections";
            let status = StatusCode::SERVICE_UNAVAILABLE;
            return Err(ApiError::new(status, "too_many_connections", message, hint));
        }
        Ok(StreamPermit { _counted: counted })
    }

    fn split(&self, auth: &AuthContext, topic: &str, messages: Messages) -> Vec<Messages> {
        let topic = self.router.hasher().topic(auth.namespace(), topic, self.limits().get().topic);
        let parts = topic.ok().and_then(|topic| self.router.split_by_history(&topic, &messages));
        parts.unwrap_or_else(|| vec![messages])
    }

    fn publish<'a>(
        &'a self,
        auth: &'a AuthContext,
        topic: &'a str,
        messages: Messages,
        confirm: Confirm,
    ) -> BoxFuture<'a, Result<Receipt, BrokerError>> {
        Box::pin(async move {
            let count = messages.len() as u64;
            self.status.count_published_by_http(count);
            let mut publish_count = PublishCount { node: self, count, is_refused: false };
            let published = self
                .broker
                .publish_once(auth, topic, messages, DeliveryScope::Cluster, confirm)
                .await
                .inspect_err(|_| publish_count.is_refused = true)?;
            if let Some(slow) = published.slow {
                waxwing_router::pace(slow).await;
            }
            Ok(Receipt {
                ids: (0..count).map(|i| self.router.message_id(published.first + i)).collect(),
                members: published.members,
                subscriptions: published.subscriptions,
                unknown: published.unknown,
                copies: published.copies,
            })
        })
    }

    fn history<'a>(
        &'a self,
        auth: &'a AuthContext,
        topic: &'a str,
        since: &'a str,
        limit: u32,
    ) -> BoxFuture<'a, Result<HistoryPage, BrokerError>> {
        Box::pin(self.broker.read_history(auth, topic, since, limit))
    }

    fn history_delete<'a>(
        &'a self,
        auth: &'a AuthContext,
        deletion: HistoryDeletion<'a>,
    ) -> BoxFuture<'a, Result<DeletionResult, BrokerError>> {
        Box::pin(self.broker.delete_history(auth, deletion))
    }

    fn presence_list(
        &self,
        auth: &AuthContext,
        topic: &str,
        query: &Query,
    ) -> Result<Page, BrokerError> {
        self.broker.presence_list(auth, topic, query)
    }

    fn presence_count(&self, auth: &AuthContext, topic: &str) -> Result<Count, BrokerError> {
        self.broker.presence_count(auth, topic)
    }

    fn presence_watch<'a>(
        &'a self,
        auth: &'a AuthContext,
        topic: &'a str,
        watcher: PresenceWatcher,
    ) -> BoxFuture<'a, Result<Events, ApiError>> {
        Box::pin(async move {
            let permit = self.stream_permit()?;
            let PresenceWatcher { counts_only, client, address } = watcher;
            let connect_request = ConnectRequest {
                auth: auth.clone(),
                front: self.front,
                client,
                address: address.0.to_string(),
                token: Vec::new(),
                epoch: 0,
                // The client gets no token, so it can't resume the session.
                linger: Some(Duration::ZERO),
                overlap: false,
            };
            let attachment = self.broker.open(connect_request, &SseEncoder).await?;
            let pending_watch = attachment.watch(topic, counts_only)?;
            attachment.begin_watch(pending_watch);
            let mut receiver = attachment.receiver();
            let events: Events = Box::pin(futures_util::stream::poll_fn(move |cx| {
                // The closure owns both, so that they end with the stream.
                let _ = (&attachment, &permit);
                receiver.poll_take(cx, WRITE_BYTES_MAX).map(Some)
            }));
            Ok(events)
        })
    }

    fn presence_put<'a>(
        &'a self,
        auth: &'a AuthContext,
        request: TrackRequest,
        ttl: Duration,
    ) -> BoxFuture<'a, Result<String, BrokerError>> {
        Box::pin(self.broker.presence_put(auth, request, ttl))
    }

    fn presence_delete<'a>(
        &'a self,
        auth: &'a AuthContext,
        topic: &'a str,
        key: &'a str,
        id: &'a str,
    ) -> BoxFuture<'a, Result<(), BrokerError>> {
        Box::pin(self.broker.presence_delete(auth, topic, key, id))
    }
}
