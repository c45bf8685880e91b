//! A subscription with its own queue, replay and positions.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_util::Stream;
use futures_util::future::{BoxFuture, try_join_all};

use super::{Connection, HandleId, OwnedMessage, Update};
use crate::Error;
use crate::feed::Feed;
use crate::inbox::{Inbox, InboxItem};

/// A subscribe that begins when you await it.
#[derive(Debug)]
#[must_use = "await it to subscribe"]
pub struct SubscribeBuilder {
    pub(super) connection: Connection,
    topics: Vec<String>,
    patterns: Vec<String>,
    since: String,
}

/// A stream of messages and gaps. Dropping it unsubscribes.
///
/// A reader that falls behind by `Options::inbox_bytes` catches up from history, or receives a gap.
/// The stream ends when the connection closes, and after an error, such as a lost right.
#[derive(Debug)]
#[must_use = "dropping a subscription ends it"]
pub struct Subscription {
    pub(super) connection: Connection,
    pub(super) id: HandleId,
    pub(super) feed: Feed,
    /// The rest of the current batch.
    messages: VecDeque<OwnedMessage>,
    /// The topics whose latest value went to an earlier handle.
    lacking_latest: Vec<String>,
}

impl Connection {
    /// Subscribes to a topic. All messages that are published after the call has returned arrive.
    pub fn subscribe(&self, topic: impl Into<String>) -> SubscribeBuilder {
        SubscribeBuilder::new(self).topic(topic)
    }

    /// Subscribes to all topics that match a glob, such as `room:*`.
    pub fn subscribe_pattern(&self, pattern: impl Into<String>) -> SubscribeBuilder {
        SubscribeBuilder::new(self).pattern(pattern)
    }
}

impl SubscribeBuilder {
    fn new(connection: &Connection) -> Self {
        let (topics, patterns, since) = Default::default();
        Self { connection: connection.clone(), topics, patterns, since }
    }

    /// Adds a topic.
    pub fn topic(mut self, topic: impl Into<String>) -> Self {
        self.topics.push(topic.into());
        self
    }

    /// Adds a pattern.
    pub fn pattern(mut self, pattern: impl Into<String>) -> Self {
        self.patterns.push(pattern.into());
        self
    }

    /// Begins with the history after a position, a time, an age like `5m`, or with a number of
    /// messages. An empty text requests no history.
    pub fn since(self, since: impl Into<String>) -> Self {
        Self { since: since.into(), ..self }
    }

    /// Also returns the argument for `Subscription::begin`.
    pub(super) async fn open(self) -> Result<(Subscription, String), Error> {
        let Self { connection, topics, patterns, since } = self;
        if topics.is_empty() && !since.is_empty() {
            return Err(Error::new("invalid", "a pattern has no history; remove `since`"));
        }
        let inbox = Arc::new(Inbox::new(topics, connection.inbox_bytes));
        let feed = Feed::new(inbox.clone(), connection.client.queries());
        let (id, reply) = connection.router.lock().subscribe(inbox, patterns);
        let (messages, lacking_latest) = Default::default();
        let mut subscription = Subscription { connection, id, feed, messages, lacking_latest };
        for result in reply.await.map_err(|_| Error::closed())?? {
            result.error.map_or(Ok(()), Err)?;
            subscription.lacking_latest.extend(result.lacks_latest.then_some(result.topic));
        }
        Ok((subscription, since))
    }
}

impl IntoFuture for SubscribeBuilder {
    type Output = Result<Subscription, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let connection = self.connection.clone();
        let open = async {
            let (mut subscription, since) = self.open().await?;
            subscription.begin(&since).await.map(|()| subscription)
        };
        Box::pin(async move { connection.in_time(open).await })
    }
}

impl Subscription {
    /// Reads the first page of history. A number or an age would select other messages later.
    pub(super) async fn begin(&mut self, since: &str) -> Result<(), Error> {
        let lacking = std::mem::take(&mut self.lacking_latest);
        let (topics, since) = if since.is_empty() {
            self.feed.begin();
            (&lacking, "latest")
        } else {
            (&self.feed.inbox.topics, since)
        };
        let client = &self.connection.client;
        let read = |topic: &String| client.queries().history(topic.clone(), since.to_owned());
        for page in try_join_all(topics.iter().map(read)).await? {
            self.feed.begin_with(since, page);
        }
        Ok(())
    }

    /// Returns the next item of the stream. Dropping the future loses none.
    pub async fn next(&mut self) -> Option<Result<Update, Error>> {
        poll_fn(|cx| Pin::new(&mut *self).poll_next(cx)).await
    }

    /// The position after the last returned message, for a later `since`. `None` without history.
    pub fn position(&self, topic: &str) -> Option<String> {
        Some(self.feed.positions.get(topic)).filter(|position| !position.is_empty())
    }
}

impl Stream for Subscription {
    type Item = Result<Update, Error>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            if let Some(message) = self.messages.pop_front() {
                self.feed.positions.advance(message.topic(), message.id());
                return Poll::Ready(Some(Ok(Update::Message(message))));
            }
            self.messages.shrink_to(16);
            match ready!(self.feed.poll_next(cx)?) {
                Some(InboxItem::Batch(batch)) => {
                    let message = |place| OwnedMessage { batch: batch.clone(), place };
                    self.messages.extend(batch.places().map(message));
                }
                Some(InboxItem::Gap(gap)) => return Poll::Ready(Some(Ok(Update::Gap(gap)))),
                Some(InboxItem::Presence(update)) => return Poll::Ready(Some(Ok(update))),
                Some(InboxItem::Mark { .. }) => {}
                None => return Poll::Ready(None),
            }
        }
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.connection.router.lock().unsubscribe(self.id);
    }
}
