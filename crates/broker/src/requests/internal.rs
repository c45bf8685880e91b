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

/// Receives the messages of an internal topic, until it is dropped.
#[derive(Debug)]
pub struct InternalSubscription {
    shared: Arc<BrokerInner>,
    topic: Topic,
    mailbox: Arc<Mailbox>,
}

impl Broker {
    /// Returns when the members have confirmed the subscription. The topic must be valid.
    pub async fn subscribe_internal(&self, topic: &str) -> InternalSubscription {
        let namespace = Namespace::parse_internal(INTERNAL).expect("the constant is valid");
        let topic = self.shared.router.hasher().topic(&namespace, topic, TOPIC_LEN_CEILING);
        let topic = topic.expect("the node has built the topic");
        InternalSubscription::open(self.shared.clone(), topic).await
    }
}

impl InternalSubscription {
    async fn open(shared: Arc<BrokerInner>, topic: Topic) -> Self {
        let (mailbox, inactive) = subscribe(&shared, &topic);
        let this = Self { shared, topic, mailbox };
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
            *self = Self::open(self.shared.clone(), self.topic.clone()).await;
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
