//! The topics `waxwing:job:ID` and `waxwing:batch:ID`. The database publishes the current progress
//! after each subscribe.
//!
//! Invariant: the request follows the cluster's confirmation, so its message reaches the subscriber.

use tokio::sync::mpsc;
use waxwing_base::types::{Namespace, Topic};
use waxwing_runtime::log;

use crate::{Broker, BrokerInner};

/// Beyond this number of waiting requests, a subscriber receives no current value.
const WAITING_MAX: usize = 100_000;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProgressTopic {
    pub namespace: Namespace,
    /// `job` or `batch`.
    pub subject: &'static str,
    pub id: i64,
}

impl ProgressTopic {
    pub(crate) fn parse(topic: &Topic) -> Option<Self> {
        let name = str::from_utf8(topic.name().strip_prefix(b"waxwing:")?).ok()?;
        let (subject, digits) = name.split_once(':')?;
        let subject = ["job", "batch"].into_iter().find(|known| *known == subject)?;
        let id = digits.parse::<i64>().ok().filter(|id| id.to_string() == digits)?;
        // This leaves out sharded channels.
        let namespace = Namespace::parse(topic.namespace().as_str()).ok()?;
        Some(Self { namespace, subject, id })
    }
}

impl Broker {
    /// The topics that have a new subscriber. A second call replaces the first receiver.
    pub fn progress_requests(&self) -> mpsc::Receiver<ProgressTopic> {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        *self.shared.progress_requests.lock() = Some(sender);
        receiver
    }
}

impl BrokerInner {
    pub(crate) fn request_progress(&self, topic: ProgressTopic) {
        if let Some(sender) = &*self.progress_requests.lock()
            && sender.try_send(topic).is_ok()
            && sender.capacity() == 0
        {
            log::warn!("new subscribers of jobs miss the current progress; check the database");
        }
    }
}
