//! Arguments and results of a log.

use std::sync::Arc;

use waxwing_base::types::{Namespace, Time, Topic};

use crate::pubsub::Batch;
use crate::pubsub::history::position::Start;
use crate::pubsub::history::stamp::Stamp;

/// One entry of a log.
#[derive(Debug, Clone)]
pub struct Item {
    /// Number of the last message, or of the deletion.
    pub last: u64,
    /// Number of the previous message on the topic, which may be evicted. It can be higher if the
    /// log no longer knows it exactly. No message of the topic is between this number and the item.
    /// For `Content::Evicted`: the last evicted message. Those behind it are deleted.
    pub before: u64,
    pub at: Time,
    /// The user who published the messages, if a token named one.
    pub user: Option<Arc<str>>,
    /// For the last item of a topic with `latest`: `TopicItems::highest`.
    pub highest: Stamp,
    pub content: Content,
}

#[derive(Debug, Clone)]
pub enum Content {
    Batch(Arc<Batch>),
    /// The last messages of a topic, which are evicted or deleted.
    Evicted(Topic),
    Deletion(Arc<Deletion>),
}

/// Which messages are deleted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Deletion {
    pub namespace: Namespace,
    /// `None` means all topics of the namespace.
    pub topic: Option<Topic>,
    /// One message. `None` means all.
    pub message: Option<(Start, u64)>,
    /// Only messages of this user.
    pub user: Option<Arc<str>>,
}

/// Consecutive items, for a copy.
#[derive(Debug, Clone, Default)]
pub struct Items {
    pub items: Vec<Item>,
    /// With these items, a copy has everything up to this number.
    pub upto: u64,
    /// Topics without an item in the copy may have had messages up to this number.
    pub floor: u64,
}

/// Topics with messages after a number.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NewerTopics {
    /// Each with the number of its last message.
    pub topics: Vec<(Topic, u64)>,
    /// The answer covers the log up to this number.
    pub upto: u64,
    /// The rest of the log needs another call. Only then are all topics known.
    pub more: bool,
    /// Topics that are not listed may have had messages up to this number.
    pub floor: u64,
}

/// What a log has of one topic.
#[derive(Debug, Clone, Default)]
pub struct TopicItems {
    /// The oldest first.
    pub batches: Vec<Arc<Batch>>,
    /// Messages up to this number may be missing. 0 if the client requests messages since a
    /// time, and all missing messages are older.
    pub floor: u64,
    /// Further messages follow the last batch.
    pub more: bool,
    /// The highest stamp of the topic that the log knows. The message may be deleted, or in another
    /// log.
    pub highest: Stamp,
}

/// The topics with `latest` in a part of a log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LatestStamps {
    /// Each with `TopicItems::highest`.
    pub topics: Vec<(Topic, Stamp)>,
    /// The part ends with this number.
    pub upto: u64,
}

/// Current values of a log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogReport {
    pub topics: u64,
    pub messages: u64,
    pub bytes: u64,
    /// When the oldest kept message was published.
    pub oldest: Option<Time>,
}
