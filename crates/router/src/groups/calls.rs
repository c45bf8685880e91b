//! Requests to groups, and the way back for their replies. A node keeps nothing for a request.
//!
//! Invariant: only a reply with the address of a request reaches its caller, and only in the
//! caller's namespace. The address has a keyed hash of the request's id, so it reveals no other.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::RwLock;
use siphasher::sip::SipHasher24;
use waxwing_base::types::{Hex, Namespace, NodeName, Time, Topic};
use waxwing_pubsub::batch::Head;
use waxwing_pubsub::mailbox::{MailboxReport, PushOutcome};
use waxwing_pubsub::{Mailbox, Messages};

use super::{ForGroups, GroupRouter, Rank, Served, codec};
use crate::{Published, Router, RouterHandle};

/// The header of a request with the address for its reply.
pub const REPLY_TO: &str = "waxwing-reply-to";
/// The header of a request with the milliseconds until its caller gives up.
pub const TIMEOUT: &str = "waxwing-timeout-ms";

pub(super) type Inboxes = RwLock<HashMap<u64, (Namespace, Secret, Arc<Mailbox>)>>;

/// The random number of an inbox, and the key for its addresses.
#[derive(Clone, Copy)]
pub(super) struct Secret {
    number: u64,
    key: [u8; 16],
}

impl Secret {
    fn address(&self, id: u64) -> u128 {
        let hash = SipHasher24::new_with_key(&self.key).hash(&id.to_le_bytes());
        u128::from(self.number) << 64 | u128::from(hash)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secret").finish_non_exhaustive()
    }
}

/// Lets a mailbox receive replies, until it is dropped.
pub struct Inbox {
    router: Arc<Router>,
    secret: Secret,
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
        let inbox = Hex::of(self.secret.address(id).to_be_bytes());
        [self.router.config.name.as_str(), "/", &inbox, "/", &id.to_string()].concat()
    }
}

impl fmt::Debug for Inbox {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inbox").finish_non_exhaustive()
    }
}

impl Drop for Inbox {
    fn drop(&mut self) {
        self.router.groups.inboxes.write().remove(&self.secret.number);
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

/// Whether a full queue has room for `reply_lost`. Above twice its limit it drops the error too,
/// and the request times out.
fn takes_error(queue: &Mailbox, reply: &Bytes) -> bool {
    let MailboxReport { bytes, unsettled, limit, .. } = queue.report();
    bytes + unsettled < limit.saturating_mul(2).saturating_add(reply.len())
}

impl GroupRouter {
    pub(crate) fn receive_reply(&self, namespace: &str, inbox: u128, event: Bytes) {
        let Some(id) = codec::id_of_reply(&event) else { return };
        let inboxes = self.inboxes.read();
        let Some((own, secret, mailbox)) = inboxes.get(&((inbox >> 64) as u64)) else { return };
        if own.as_str() != namespace || secret.address(id) != inbox {
            return;
        }
        if mailbox.has_room() {
            mailbox.push_event(event);
        } else if takes_error(mailbox, &event) {
            mailbox.push_event(codec::lost_reply(id, "the caller's queue (limits.mailbox)"));
        }
    }
}

impl RouterHandle {
    pub fn open_inbox(&self, namespace: &Namespace, mailbox: &Arc<Mailbox>) -> Inbox {
        let mut key = [0; 16];
        let number = getrandom::fill(&mut key).and_then(|()| getrandom::u64());
        let number = number.expect("the operating system provides random numbers");
        let secret = Secret { number, key };
        self.0.groups.inboxes.write().insert(number, (namespace.clone(), secret, mailbox.clone()));
        Inbox { router: self.0.clone(), secret }
    }

    /// Sends one message to the groups of its topic. `None` if no member can be reached.
    pub fn call(
        &self,
        topic: Topic,
        messages: Messages,
        timeout: Option<Duration>,
        now: Time,
    ) -> Option<Published> {
        let router = &self.0;
        let candidates = router.groups.candidates(&topic, None);
        candidates.iter().find(|it| it.rank < Rank::Leaving)?;
        router.published.of_thread()[0].fetch_add(1, Ordering::Relaxed);
        router.registry.meters().of(topic.namespace()).count_published(&messages);
        let (first, time_ms) = (router.registry.take_number(), router.clock.unix_ms());
        let head = Head { topic, first, count: 1, time_ms, exclude: None, ticket: 0 };
        let mut published = Published::default();
        let request =
            ForGroups { messages, served: Served::None, deadline: timeout.map(|it| now + it) };
        router.groups.publish_to(&candidates, &head, &request, &mut published, now);
        Some(published)
    }

    /// Sends an encoded reply to its caller. Returns a link's queue that is slow.
    pub fn reply(
        &self,
        namespace: &Namespace,
        to: &ReplyAddress,
        event: Bytes,
        now: Time,
    ) -> Option<Arc<Mailbox>> {
        let router = &self.0;
        if to.node == router.config.name {
            router.groups.receive_reply(namespace.as_str(), to.inbox, event);
            return None;
        }
        // No group has this name, so no client receives the gap of a lost reply.
        let (peer, topic) =
            (router.peers.find(&to.node)?, router.groups.gap_topic(namespace, "", &[])?);
        let item = codec::reply(namespace, to.inbox, event);
        let (pushed, queue) = router.groups.push_item(&peer, topic, 1, item.clone(), now).ok()?;
        if pushed == PushOutcome::Dropped && takes_error(&queue, &item) {
            let error =
                codec::lost_reply(to.id, "the link to the caller's node (limits.link_window)");
            queue.push_event(codec::reply(namespace, to.inbox, error));
        }
        (pushed == PushOutcome::Slow).then_some(queue)
    }
}
