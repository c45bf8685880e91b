//! A subscription, a watch and perhaps a presence in one topic.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::Stream;
use futures_util::future::BoxFuture;

use super::{
    Connection, Person, PublishBuilder, SubscribeBuilder, Subscription, TrackBuilder, Tracked,
    Update,
};
use crate::Error;
use crate::session::PresenceRequest;

/// A join that begins when you await it.
#[derive(Debug)]
#[must_use = "await it to join"]
pub struct JoinBuilder {
    topic: String,
    subscribe: SubscribeBuilder,
    track: Option<TrackBuilder>,
}

/// A [`Subscription`] that also reports who joins, changes and leaves. Dropping it leaves the room.
#[derive(Debug)]
#[must_use = "dropping a room leaves it"]
pub struct Room {
    topic: String,
    own: Option<Tracked>,
    subscription: Subscription,
}

impl Connection {
    /// Joins a topic as the person `key`. Returns when [`Room::people`] is complete.
    pub fn join(&self, topic: impl Into<String>, key: impl Into<String>) -> JoinBuilder {
        let watch = self.watch(topic);
        JoinBuilder { track: Some(self.track(&watch.topic, key)), ..watch }
    }

    /// Like `join`, without a presence.
    pub fn watch(&self, topic: impl Into<String>) -> JoinBuilder {
        let topic = topic.into();
        JoinBuilder { subscribe: self.subscribe(&topic), topic, track: None }
    }
}

impl JoinBuilder {
    /// See [`SubscribeBuilder::since`].
    pub fn since(self, since: impl Into<String>) -> Self {
        Self { subscribe: self.subscribe.since(since), ..self }
    }

    /// See [`TrackBuilder::id`].
    pub fn id(self, id: impl Into<String>) -> Self {
        self.change_track(|track| track.id(id))
    }

    /// See [`TrackBuilder::meta`].
    pub fn meta(self, meta: impl Into<Bytes>) -> Self {
        self.change_track(|track| track.meta(meta))
    }

    /// See [`TrackBuilder::linger`].
    pub fn linger(self, linger: Duration) -> Self {
        self.change_track(|track| track.linger(linger))
    }

    /// After `watch`, the presence has no key, so the node refuses it.
    fn change_track(self, change: impl FnOnce(TrackBuilder) -> TrackBuilder) -> Self {
        let track = self.track.unwrap_or_else(|| self.subscribe.connection.track(&self.topic, ""));
        Self { track: Some(change(track)), ..self }
    }

    async fn open(self) -> Result<Room, Error> {
        let Self { topic, subscribe, track } = self;
        let (subscription, since) = subscribe.open().await?;
        let mut room = Room { subscription, topic, own: None };
        if let Some(track) = track {
            room.own.insert(track.open().await?).is_accepted = false;
        }
        // History can take seconds, in which a lingering presence would end.
        room.subscription.begin(&since).await?;
        room.watch().await?;
        room.own.iter_mut().for_each(|own| own.is_accepted = true);
        Ok(room)
    }
}

impl IntoFuture for JoinBuilder {
    type Output = Result<Room, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async { self.subscribe.connection.clone().in_time(self.open()).await })
    }
}

impl Room {
    async fn watch(&self) -> Result<(), Error> {
        let (changed, reply) = {
            let mut routes = self.subscription.connection.router.lock();
            let watch = routes.watches.entry(self.topic.clone()).or_default();
            watch.rooms.insert(self.subscription.id, None);
            let request = PresenceRequest::Watch { topic: self.topic.clone(), counts_only: false };
            (watch.changed.clone(), (!watch.roster.is_known()).then(|| routes.request(request)))
        };
        if let Some(reply) = reply {
            reply.result().await?;
        }
        loop {
            let change = changed.notified();
            if self.listen_if_listed()? {
                return Ok(());
            }
            change.await;
        }
    }

    /// Lets the room receive changes if the list is complete, with the room's own presence.
    fn listen_if_listed(&self) -> Result<bool, Error> {
        let Subscription { connection, id, feed, .. } = &self.subscription;
        let routes = &mut *connection.router.lock();
        let watch = routes.watches.get_mut(&self.topic).filter(|_| !routes.is_closed);
        let watch = watch.ok_or_else(Error::closed)?;
        let has_own =
            |Tracked { name: (_, key, id), .. }: &Tracked| watch.roster.get(key, id).is_some();
        let is_listed = watch.roster.is_known() && self.own.as_ref().is_none_or(has_own);
        if is_listed {
            watch.rooms.insert(*id, Some(feed.inbox.clone()));
        }
        Ok(is_listed)
    }

    /// Returns the next item of the stream. Dropping the future loses none.
    pub async fn next(&mut self) -> Option<Result<Update, Error>> {
        self.subscription.next().await
    }

    /// The current people, ordered by key. The list includes changes that you have not read yet.
    pub fn people(&self) -> Vec<Person> {
        let routes = self.subscription.connection.router.lock();
        let watch = routes.watches.get(&self.topic);
        Person::all_of(watch.iter().flat_map(|watch| watch.roster.entries()).cloned())
    }

    /// See [`Subscription::position`].
    pub fn position(&self) -> Option<String> {
        self.subscription.position(&self.topic)
    }

    /// See [`Connection::publish`].
    pub fn publish<P: AsRef<[u8]>>(&self, payload: P) -> PublishBuilder<'_, P> {
        self.subscription.connection.publish(&self.topic, payload)
    }

    /// Replaces your own metadata.
    pub async fn update(&self, meta: impl Into<Bytes>) -> Result<(), Error> {
        let unlisted = || Error::new("invalid", "you are not listed in this room; use `join`");
        self.own.as_ref().ok_or_else(unlisted)?.update(meta).await
    }
}

impl Stream for Room {
    type Item = Result<Update, Error>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        Pin::new(&mut self.subscription).poll_next(cx)
    }
}

impl Drop for Room {
    fn drop(&mut self) {
        let mut routes = self.subscription.connection.router.lock();
        let Some(watch) = routes.watches.get_mut(&self.topic) else { return };
        watch.rooms.remove(&self.subscription.id);
        if watch.rooms.is_empty() {
            routes.watches.remove(&self.topic);
            routes.request(PresenceRequest::Unwatch { topic: self.topic.clone() });
        }
    }
}
