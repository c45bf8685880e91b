//! Topics in the internal namespace, which only nodes can use.

use std::future::poll_fn;
use std::sync::Arc;

use bytes::Bytes;
use waxwing_base::types::topic::TOPIC_LEN_CEILING;
use waxwing_base::types::{Namespace, Topic};
use waxwing_pubsub::Mailbox;
use waxwing_pubsub::batch::Batch;
use waxwing_pubsub::mailbox::MailboxEntry;

use super::changes::subscribe;
use crate::{Broker, BrokerInner};

pub(super) const INTERNAL: &str = "_waxwing";

/// Receives the messages of internal topics in their order, until it is dropped.
#[derive(Debug)]
pub struct InternalSubscription {
    shared: Arc<BrokerInner>,
    topics: Vec<Topic>,
    mailbox: Arc<Mailbox>,
}

impl Broker {
    /// Returns when the members have confirmed the subscription. The topics must be valid.
    pub async fn subscribe_internal(&self, topics: &[String]) -> InternalSubscription {
        let namespace = Namespace::parse_internal(INTERNAL).expect("the constant is valid");
        let hasher = self.shared.router.hasher();
        let topics = topics.iter().map(|topic| hasher.topic(&namespace, topic, TOPIC_LEN_CEILING));
        let topics = topics.collect::<Result<_, _>>().expect("the node has built the topics");
        InternalSubscription::open(self.shared.clone(), topics).await
    }
}

impl InternalSubscription {
    async fn open(shared: Arc<BrokerInner>, topics: Vec<Topic>) -> Self {
        let (mailbox, inactive) = subscribe(&shared, &topics);
        let this = Self { shared, topics, mailbox };
        this.shared.until_members_known().await;
        let confirmed = this.shared.router.confirmed(inactive.version).await;
        this.shared.router.activate(&this.mailbox, inactive, &confirmed, Bytes::new());
        this
    }

    /// Waits for batches. `None` is a gap. A cancelled call loses nothing.
    pub async fn next(&mut self) -> Vec<Option<Arc<Batch>>> {
        let mut taken = Vec::new();
        let mut take = |entry| match entry {
            MailboxEntry::Batch(batch) => taken.push(Some(batch)),
            MailboxEntry::Gap(_) => taken.push(None),
            _ => {}
        };
        if poll_fn(|cx| self.mailbox.poll_entries(cx, usize::MAX, &mut take)).await.is_err() {
            // The mailbox has not been read for so long that it counts as stalled.
            *self = Self::open(self.shared.clone(), self.topics.clone()).await;
            taken.push(None);
        }
        taken
    }
}

impl Drop for InternalSubscription {
    fn drop(&mut self) {
        self.shared.router.close_mailbox(&self.mailbox);
    }
}
