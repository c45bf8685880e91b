//! Presence requests. Their outcomes are recorded.

use std::time::Duration;

use bytes::Bytes;
use waxwing_proto::v1::presence_client::PresenceClient;
use waxwing_proto::v1::request::Kind as RequestKind;
use waxwing_proto::v1::{
    ListRequest, PresenceEntry, PresenceEvent, TrackRequest, UntrackRequest, WatchRequest,
};

use super::{Client, ClientError, TIMEOUT};
use crate::history::{Kind, ListedPresence, Op, Presence, PresenceUpdate};

impl Client {
    /// Tracks a presence and returns the reference of its new state.
    pub async fn track(
        &mut self,
        of: &Presence,
        meta: &str,
        revision: u64,
    ) -> Result<String, ClientError> {
        let op = |reference: &str| Op::Track {
            of: of.clone(),
            meta: meta.to_owned(),
            revision,
            reference: reference.to_owned(),
        };
        self.record(Kind::Invoke, op(""));
        let Presence { topic, key, id } = of.clone();
        let meta = Bytes::copy_from_slice(meta.as_bytes());
        let request = TrackRequest { topic, key, id, meta, revision, restores: false };
        match self.request(RequestKind::Track(request)).await {
            Ok(reply) => {
                self.record(Kind::Ok, op(&reply.r#ref));
                Ok(reply.r#ref)
            }
            Err(error) => Err(self.record_rejection(error, op(""))),
        }
    }

    /// Untracks a presence. It stays listed for `linger`, so that another session can take it over.
    pub async fn untrack(&mut self, of: &Presence, linger: Duration) -> Result<(), ClientError> {
        let linger_ms = u64::try_from(linger.as_millis()).unwrap_or(u64::MAX);
        let op = Op::Untrack { of: of.clone(), linger_ms };
        self.record(Kind::Invoke, op.clone());
        let Presence { topic, key, id } = of.clone();
        let linger = prost_types::Duration::try_from(linger).ok();
        let request = UntrackRequest { topic, key, id, linger };
        match self.request(RequestKind::Untrack(request)).await {
            Ok(_) => {
                self.record(Kind::Ok, op);
                Ok(())
            }
            Err(error) => Err(self.record_rejection(error, op)),
        }
    }

    /// Watches a topic. The node sends a snapshot, followed by changes.
    pub async fn watch(&mut self, topic: &str) -> Result<(), ClientError> {
        let op = Op::Watch { topic: topic.to_owned() };
        self.record(Kind::Invoke, op.clone());
        let request = WatchRequest { topic: topic.to_owned(), counts_only: false };
        self.request(RequestKind::Watch(request)).await?;
        self.record(Kind::Ok, op);
        Ok(())
    }

    pub async fn unwatch(&mut self, topic: &str) -> Result<(), ClientError> {
        let op = Op::Unwatch { topic: topic.to_owned() };
        self.record(Kind::Invoke, op.clone());
        let request = WatchRequest { topic: topic.to_owned(), counts_only: false };
        self.request(RequestKind::Unwatch(request)).await?;
        self.record(Kind::Ok, op);
        Ok(())
    }

    /// Returns all presences of a topic and records them. Call it only after a long time without
    /// changes, because checkers compare recorded lists.
    pub async fn list(&mut self, topic: &str) -> Result<Vec<ListedPresence>, ClientError> {
        let mut client = PresenceClient::new(self.connection.clone());
        let mut entries = Vec::new();
        let mut page = String::new();
        loop {
            let request = ListRequest { topic: topic.to_owned(), page, ..ListRequest::default() };
            let call = tokio::time::timeout(TIMEOUT, client.list(request));
            let answer = call.await.map_err(|_| ClientError::timeout("presence list"))?;
            let answer = answer.map_err(ClientError::Refused)?.into_inner();
            entries.extend(answer.entries.iter().map(entry));
            page = answer.next_page;
            if page.is_empty() {
                break;
            }
        }
        let op = Op::Listed { topic: topic.to_owned(), entries: entries.clone() };
        self.record(Kind::Event, op);
        Ok(entries)
    }

    /// Records a failure if the node rejected the request. After any other error the outcome is
    /// unknown.
    fn record_rejection(&self, error: ClientError, op: Op) -> ClientError {
        if matches!(error, ClientError::Rejected(_)) {
            self.record(Kind::Fail, op);
        }
        error
    }
}

pub(super) fn to_update(event: &PresenceEvent) -> PresenceUpdate {
    let all = |entries: &[PresenceEntry]| entries.iter().map(entry).collect();
    let count = event.count.unwrap_or_default();
    PresenceUpdate {
        topic: event.topic.clone(),
        snapshot: event.snapshot,
        more: event.more,
        reset: event.reset,
        joins: all(&event.joins),
        updates: all(&event.updates),
        leaves: all(&event.leaves),
        presences: count.presences,
        keys: count.keys,
    }
}

fn entry(entry: &PresenceEntry) -> ListedPresence {
    ListedPresence {
        key: entry.key.clone(),
        id: entry.id.clone(),
        reference: entry.r#ref.clone(),
        before: entry.prev_ref.clone(),
        first_of_key: entry.first_of_key,
        last_of_key: entry.last_of_key,
    }
}

/// Converts a linger to milliseconds. `None` means the node's default.
pub(super) fn millis(linger: Option<&prost_types::Duration>) -> u64 {
    const DEFAULT_MS: u64 = 5_000;
    linger.map_or(DEFAULT_MS, |linger| {
        let (seconds, nanos) = (linger.seconds.max(0) as u64, linger.nanos.max(0) as u64);
        seconds * 1_000 + nanos / 1_000_000
    })
}
