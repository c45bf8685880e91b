//! Requests to groups, and the way back for their replies. A node keeps nothing for a request.
//!
//! Invariant: only the members that a stream has called learn the secret of its inbox, and a reply
//! reaches only an inbox of its own namespace.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use parking_lot::RwLock;
use waxwing_base::types::{Namespace, NodeName, Time, Topic};
use waxwing_pubsub::batch::Head;
use waxwing_pubsub::{Mailbox, Messages};

use super::{Rank, codec};
use crate::{Published, Router, RouterHandle};

pub(super) type Inboxes = RwLock<HashMap<u128, (Namespace, Arc<Mailbox>)>>;

/// Lets a mailbox receive replies, until it is dropped.
pub struct Inbox {
    router: Arc<Router>,
    secret: u128,
}

/// Where the reply to one request goes.
#[derive(Debug)]
pub struct ReplyAddress {
    node: NodeName,
    inbox: u128,
    /// The caller's number for the request.
    pub id: u64,
}

impl Inbox {
    /// The text for `ReplyAddress::parse`.
    pub fn address(&self, id: u64) -> String {
        format!("{}/{:x}/{id}", self.router.config.name, self.secret)
    }
}

impl fmt::Debug for Inbox {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inbox").finish_non_exhaustive()
    }
}

impl Drop for Inbox {
    fn drop(&mut self) {
        self.router.groups.inboxes.write().remove(&self.secret);
    }
}

impl ReplyAddress {
    pub fn parse(text: &str) -> Option<Self> {
        let (node, rest) = text.split_once('/')?;
        let (inbox, id) = rest.split_once('/')?;
        Some(Self {
            node: NodeName::parse(node).ok()?,
            inbox: u128::from_str_radix(inbox, 16).ok()?,
            id: id.parse().ok()?,
        })
    }
}

impl Router {
    /// A caller that is gone or reads nothing loses the reply, and its request times out.
    pub(crate) fn receive_reply(&self, namespace: &str, inbox: u128, event: Bytes) {
        if let Some((own, mailbox)) = self.groups.inboxes.read().get(&inbox)
            && own.as_str() == namespace
            && mailbox.has_room()
        {
            mailbox.push_event(event);
        }
    }
}

impl RouterHandle {
    pub fn open_inbox(&self, namespace: &Namespace, mailbox: &Arc<Mailbox>) -> Inbox {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes).expect("the operating system provides random numbers");
        let secret = u128::from_le_bytes(bytes);
        self.0.groups.inboxes.write().insert(secret, (namespace.clone(), mailbox.clone()));
        Inbox { router: self.0.clone(), secret }
    }

    /// Sends one message to the groups of its topic. `None` if no member can be reached.
    pub fn call(&self, topic: Topic, message: &Messages, now: Time) -> Option<Published> {
        let router = &self.0;
        router.candidates(&topic, None).iter().find(|it| it.rank < Rank::Leaving)?;
        router.published.fetch_add(1, Ordering::Relaxed);
        router.registry.meters().of(topic.namespace()).count_published(message);
        let (first, time_ms) = (router.registry.take_number(), router.clock.unix_ms());
        let head = Head { topic, first, count: 1, time_ms, exclude: None, ticket: 0 };
        let mut published = Published::default();
        router.publish_to_groups(&head, message, &mut published, now);
        Some(published)
    }

    /// Sends an encoded reply to its caller.
    pub fn reply(&self, namespace: &Namespace, to: &ReplyAddress, event: Bytes, now: Time) {
        let router = &self.0;
        if to.node == router.config.name {
            router.receive_reply(namespace.as_str(), to.inbox, event);
        } else if let Some(peer) = router.find_peer(&to.node)
            // No group has this name, so no client receives the gap of a lost reply.
            && let Some(topic) = router.gap_topic(namespace, "")
        {
            let _ =
                router.push_item(&peer, topic, 1, codec::reply(namespace, to.inbox, event), now);
        }
    }
}
