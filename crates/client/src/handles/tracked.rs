//! A presence that ends with its handle.
//!
//! Invariant: of several handles with the same topic, key and id, only the newest ends the presence.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;

use super::router::{PresenceName, PresenceReply};
use super::{Connection, HandleId};
use crate::session::PresenceRequest;
use crate::{Error, Track, Untrack};

/// A track that begins when you await it.
#[derive(Debug)]
#[must_use = "await it to track"]
pub struct TrackBuilder {
    connection: Connection,
    track: Track,
    linger: Duration,
}

/// A presence. Dropping it ends the presence, after its linger.
#[derive(Debug)]
#[must_use = "dropping a presence ends it"]
pub struct Tracked {
    connection: Connection,
    handle: HandleId,
    pub(super) name: PresenceName,
    linger: Duration,
    /// The call has succeeded, so older handles no longer own the presence.
    pub(super) is_accepted: bool,
}

impl Connection {
    /// Lists a presence of the person `key` in a topic.
    pub fn track(&self, topic: impl Into<String>, key: impl Into<String>) -> TrackBuilder {
        TrackBuilder {
            connection: self.clone(),
            track: Track::new(topic, key),
            linger: Duration::ZERO,
        }
    }
}

impl TrackBuilder {
    /// Names the device or the tab. A later track with the same key and id takes the presence over.
    /// The default, and an empty text, select a unique id.
    pub fn id(self, id: impl Into<String>) -> Self {
        Self { track: self.track.id(id), ..self }
    }

    /// Sets the metadata, usually JSON.
    pub fn meta(self, meta: impl Into<Bytes>) -> Self {
        Self { track: self.track.meta(meta), ..self }
    }

    /// Sets how long the presence outlives its handle, so that a reloaded page can take it over.
    pub fn linger(self, linger: Duration) -> Self {
        Self { linger, ..self }
    }

    pub(super) async fn open(self) -> Result<Tracked, Error> {
        let Self { connection, mut track, linger } = self;
        if track.id.is_empty() {
            let random = getrandom::u64().map_err(|error| {
                Error::new("invalid", format!("no random id: {error}; set an id"))
            })?;
            track.id = format!("{random:016x}");
        }
        let name = (track.topic.clone(), track.key.clone(), track.id.clone());
        let (handle, reply) = {
            let mut routes = connection.router.lock();
            let handle = routes.new_id();
            routes.presences.entry(name.clone()).or_default().insert(handle);
            (handle, routes.request(PresenceRequest::Track(vec![track])))
        };
        // A node may have the request, so the handle untracks if the caller gives up.
        let mut tracked = Tracked { connection, handle, name, linger, is_accepted: false };
        reply.result().await?;
        tracked.is_accepted = true;
        Ok(tracked)
    }
}

impl IntoFuture for TrackBuilder {
    type Output = Result<Tracked, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async { self.connection.clone().in_time(self.open()).await })
    }
}

impl Tracked {
    /// Replaces the metadata. Fails with `not_owner` if another connection has taken over.
    pub async fn update(&self, meta: impl Into<Bytes>) -> Result<(), Error> {
        let (topic, key, id) = self.name.clone();
        let update = PresenceRequest::Update(vec![Track { topic, key, id, meta: meta.into() }]);
        let reply = self.connection.router.lock().request(update);
        self.connection.in_time(reply.result()).await
    }

    /// Ends the presence after this linger, and waits for the node. If the call times out, the
    /// client still sends the request when it has a connection.
    pub async fn end(mut self, linger: Duration) -> Result<(), Error> {
        self.linger = linger;
        let Some(reply) = self.release() else { return Ok(()) };
        self.connection.in_time(reply.result()).await
    }

    /// Returns `None` if the presence belongs to another handle.
    fn release(&self) -> Option<PresenceReply> {
        let mut routes = self.connection.router.lock();
        let handles = routes.presences.get_mut(&self.name)?;
        let is_owner = self.is_accepted && handles.last() == Some(&self.handle);
        handles.remove(&self.handle);
        if !is_owner && !handles.is_empty() {
            return None;
        }
        let ((topic, key, id), _) = routes.presences.remove_entry(&self.name)?;
        let untrack = Untrack { topic, key, id, linger: Some(self.linger) };
        Some(routes.request(PresenceRequest::Untrack(untrack)))
    }
}

impl Drop for Tracked {
    fn drop(&mut self) {
        self.release();
    }
}
