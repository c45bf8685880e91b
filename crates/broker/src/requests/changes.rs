//! Subscriptions of the node itself, which report the changes of a topic.
//!
//! Invariant: such a subscription counts against the limits and the quota like that of a client.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use tokio::sync::Notify;
use waxwing_base::types::{SessionId, Topic};
use waxwing_pubsub::mailbox::Front;
use waxwing_pubsub::mailbox::MailboxEntry;
use waxwing_pubsub::{Batch, Copies, Mailbox};
use waxwing_replicator::{Update, WatchId, Watcher, Watching};
use waxwing_router::InactiveSubscriptions;

use crate::usage::NamespaceUsage;
use crate::{AuthContext, Broker, BrokerError, BrokerInner};

/// Reports the messages, gaps and presence changes of one topic, until it is dropped.
#[derive(Debug)]
pub struct TopicChanges {
    shared: Arc<BrokerInner>,
    topic: Topic,
    usage: Option<Arc<NamespaceUsage>>,
    mailbox: Arc<Mailbox>,
    /// Present until the members have confirmed.
    inactive: Option<InactiveSubscriptions>,
    watch: WatchId,
    presence: Arc<PresenceSignal>,
}

#[derive(Debug, Default)]
struct PresenceSignal(Notify);

impl Watcher for PresenceSignal {
    fn push(&self, _: &Arc<Update>) -> bool {
        self.0.notify_one();
        true
    }

    fn has_room(&self) -> bool {
        true
    }
}

impl Broker {
    /// Subscribes to a topic in the client's namespace. The client's rights do not matter.
    pub fn changes(&self, auth: &AuthContext, topic: &str) -> Result<TopicChanges, BrokerError> {
        let (shared, limits) = (self.shared.clone(), auth.limits(&self.shared.limits));
        let topic = shared.topic(auth.namespace(), topic, &limits)?;
        if shared.topics.load(Ordering::Relaxed) >= limits.topics as u64
            && shared.router.describe_topic(&topic).local_subscriptions == 0
        {
            return Err(BrokerError::TooManyTopics { max: limits.topics });
        }
        let usage = auth.usage().cloned();
        usage.iter().try_for_each(|usage| usage.subscribe(Some(&topic)))?;
        let (mailbox, inactive) = subscribe(&shared, std::slice::from_ref(&topic));
        mailbox.set_front(Front::Web);
        let inactive = Some(inactive);
        let presence = Arc::<PresenceSignal>::default();
        let watch = shared.replicator.watch(&topic, Watching::default(), presence.clone());
        Ok(TopicChanges { shared, topic, usage, mailbox, inactive, watch, presence })
    }
}

pub(super) fn subscribe(
    shared: &BrokerInner,
    topics: &[Topic],
) -> (Arc<Mailbox>, InactiveSubscriptions) {
    // No session has this id, so no publish excludes the mailbox.
    let mailbox = shared.router.open_mailbox(SessionId([0; 16]), Copies::One);
    mailbox.allow_bursts();
    for topic in topics {
        mailbox.subscriptions.lock().topics.insert(topic.clone());
    }
    let new = topics.iter().map(|topic| (topic.clone(), true)).collect();
    let inactive = shared.router.subscribe(&mailbox, new, Vec::new(), Vec::new());
    (mailbox, inactive)
}

impl TopicChanges {
    /// Waits for a change since the last call. The first call waits for the confirmation instead.
    /// Don't use this value after a cancelled call.
    ///
    /// Passes new batches to `receive`. Returns whether anything else has happened: the
    /// confirmation, a gap or a change of presence.
    pub async fn next(&mut self, mut receive: impl FnMut(Arc<Batch>) + Send) -> bool {
        if let Some(inactive) = self.inactive.take() {
            // A watch begins with the current list.
            self.presence.0.notified().await;
            self.activate(inactive).await;
            return true;
        }
        let mut has_other = false;
        let mut take = |entry| match entry {
            MailboxEntry::Batch(batch) => receive(batch),
            _ => has_other = true,
        };
        let taken = tokio::select! {
            taken = poll_fn(|cx| self.mailbox.poll_entries(cx, usize::MAX, &mut take)) => taken,
            () = self.presence.0.notified() => return true,
        };
        if taken.is_err() {
            // The node has stood still for so long that the mailbox counts as stalled.
            let (mailbox, inactive) = subscribe(&self.shared, std::slice::from_ref(&self.topic));
            self.shared.router.close_mailbox(&self.mailbox);
            self.mailbox = mailbox;
            self.activate(inactive).await;
        }
        has_other || taken.is_err()
    }

    async fn activate(&self, inactive: InactiveSubscriptions) {
        self.shared.until_members_known().await;
        let confirmed = self.shared.router.confirmed(inactive.version).await;
        self.shared.router.activate(&self.mailbox, inactive, &confirmed, Bytes::new());
        self.mailbox.take_entries(usize::MAX, &mut drop);
    }
}

impl Drop for TopicChanges {
    fn drop(&mut self) {
        self.shared.replicator.unwatch(&self.watch);
        self.shared.router.close_mailbox(&self.mailbox);
        self.usage.iter().for_each(|usage| usage.unsubscribe([&self.topic].into_iter(), 0));
    }
}
