//! A node that records requests, and answers them with fixed results.

use std::time::Duration;

use axum::http::StatusCode;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use waxwing_base::types::{ClusterName, NodeName, Time, TopicHasher};
use waxwing_broker::{
    AuthContext, Authenticator, BrokerError, DisconnectReason, HistoryDeletion, TrackRequest,
};
use waxwing_config::limits::LimitsHandle;
use waxwing_presence::Count;
use waxwing_pubsub::Messages;
use waxwing_replicator::{Page, PageToken, Query};
use waxwing_router::{Confirm, DeletionResult, HistoryPage};
use waxwing_runtime::supervise::Clock;
use waxwing_status::StatusReport;

use super::super::backend::{Backend, PresenceWatcher, Receipt, StreamPermit};
use super::super::error::ApiError;
use super::super::events::Events;
use super::super::operator::OperatorBackend;
use super::history;

/// Accepts all requests within the limits, and records them.
#[derive(Debug)]
pub(super) struct FakeNode {
    pub(super) authenticator: Authenticator,
    pub(super) limits: LimitsHandle,
    pub(super) not_ready: Mutex<Option<String>>,
    pub(super) draining: bool,
    pub(super) page_bytes: usize,
    /// Whether all keys end after their first request.
    pub(super) revokes_keys: bool,
    /// Whether clients have all event streams.
    pub(super) has_all_streams: bool,
    pub(super) published: Mutex<Vec<(String, String, Messages, Confirm)>>,
    pub(super) requests: Mutex<Vec<String>>,
}

impl Default for FakeNode {
    fn default() -> Self {
        Self {
            authenticator: Authenticator::new(None, Clock::new()),
            limits: LimitsHandle::default(),
            not_ready: Mutex::default(),
            draining: false,
            page_bytes: 0,
            revokes_keys: false,
            has_all_streams: false,
            published: Mutex::default(),
            requests: Mutex::default(),
        }
    }
}

impl Backend for FakeNode {
    fn status(&self) -> StatusReport {
        StatusReport::default()
    }

    fn ready(&self) -> Result<(), String> {
        self.not_ready.lock().clone().map_or(Ok(()), Err)
    }

    fn is_draining(&self) -> bool {
        self.draining
    }

    fn metrics(&self) -> String {
        format!("waxwing_topics 1\n{}", "#".repeat(self.page_bytes))
    }

    fn limits(&self) -> &LimitsHandle {
        &self.limits
    }

    fn authenticator(&self) -> &Authenticator {
        &self.authenticator
    }

    fn operator(&self) -> &dyn OperatorBackend {
        self
    }

    fn recheck_auth(&self, _: &AuthContext) -> Result<(), DisconnectReason> {
        if self.revokes_keys { Err(DisconnectReason::Revoked) } else { Ok(()) }
    }

    fn stream_permit(&self) -> Result<StreamPermit, ApiError> {
        if self.has_all_streams {
            let status = StatusCode::SERVICE_UNAVAILABLE;
            return Err(ApiError::new(status, "too_many_connections", "", ""));
        }
        Ok(StreamPermit::default())
    }

    fn publish<'a>(
        &'a self,
        auth: &'a AuthContext,
        topic: &'a str,
        messages: Messages,
        confirm: Confirm,
    ) -> BoxFuture<'a, Result<Receipt, BrokerError>> {
        Box::pin(async move {
            let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
            hasher.topic(auth.namespace(), topic, self.limits.get().topic)?;
            let ids = (0..messages.len()).map(|i| format!("id{i}")).collect();
            self.published.lock().push((
                auth.namespace().to_string(),
                topic.into(),
                messages,
                confirm,
            ));
            Ok(Receipt { ids, members: 2, subscriptions: 7, unknown: 1, copies: 2 })
        })
    }

    fn history<'a>(
        &'a self,
        auth: &'a AuthContext,
        topic: &'a str,
        since: &'a str,
        limit: u32,
    ) -> BoxFuture<'a, Result<HistoryPage, BrokerError>> {
        Box::pin(async move {
            let request = format!("history {} {topic} {since:?} {limit}", auth.namespace());
            self.requests.lock().push(request);
            Ok(history::page())
        })
    }

    fn history_delete<'a>(
        &'a self,
        auth: &'a AuthContext,
        deletion: HistoryDeletion<'a>,
    ) -> BoxFuture<'a, Result<DeletionResult, BrokerError>> {
        Box::pin(async move {
            let HistoryDeletion { topic, id, user } = deletion;
            let request = format!("forget {} {topic:?} {id:?} {user:?}", auth.namespace());
            self.requests.lock().push(request);
            Ok(DeletionResult { messages: 3, missing: vec![NodeName::parse("b").unwrap()] })
        })
    }

    fn presence_list(
        &self,
        auth: &AuthContext,
        topic: &str,
        query: &Query,
    ) -> Result<Page, BrokerError> {
        let request = format!("list {} {topic} {:?} {}", auth.namespace(), query.key, query.limit);
        self.requests.lock().push(request);
        let next = Some(PageToken { key: "alice".to_owned(), id: "1".to_owned() });
        let count = Count { presences: 3, keys: 2 };
        Ok(Page { entries: Vec::new(), next, count, version: "1-2-3".into(), at: Time::ZERO })
    }

    fn presence_count(&self, auth: &AuthContext, topic: &str) -> Result<Count, BrokerError> {
        self.requests.lock().push(format!("count {} {topic}", auth.namespace()));
        Ok(Count { presences: 3, keys: 2 })
    }

    fn presence_watch<'a>(
        &'a self,
        auth: &'a AuthContext,
        topic: &'a str,
        watcher: PresenceWatcher,
    ) -> BoxFuture<'a, Result<Events, ApiError>> {
        Box::pin(async move {
            let PresenceWatcher { counts_only, client, .. } = watcher;
            let request = format!("watch {} {topic} {counts_only} {client}", auth.namespace());
            self.requests.lock().push(request);
            let end = DisconnectReason::ClosedByNode("shutdown".into());
            let events = [Ok("event: count\n\n".into()), Err(end)];
            let events: Events = Box::pin(futures_util::stream::iter(events));
            Ok(events)
        })
    }

    fn presence_put<'a>(
        &'a self,
        auth: &'a AuthContext,
        request: TrackRequest,
        ttl: Duration,
    ) -> BoxFuture<'a, Result<String, BrokerError>> {
        Box::pin(async move {
            let TrackRequest { topic, key, id, meta, .. } = request;
            let request = format!("put {} {topic} {key} {id} {meta:?} {ttl:?}", auth.namespace());
            self.requests.lock().push(request);
            Ok("Fz3".to_owned())
        })
    }

    fn presence_delete<'a>(
        &'a self,
        auth: &'a AuthContext,
        topic: &'a str,
        key: &'a str,
        id: &'a str,
    ) -> BoxFuture<'a, Result<(), BrokerError>> {
        Box::pin(async move {
            let request = format!("delete {} {topic} {key} {id}", auth.namespace());
            self.requests.lock().push(request);
            Ok(())
        })
    }
}
