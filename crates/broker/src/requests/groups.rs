//! Joins of groups, requests and replies.
//!
//! Invariant: only a key with the right `serve` receives the messages of a group, and no token can
//! send a request or a reply.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use waxwing_base::types::NodeName;
use waxwing_pubsub::MessagesBuilder;
use waxwing_rights::Right;
use waxwing_router::{REPLY_TO, ReplyAddress, TIMEOUT};

use crate::{Attachment, Broker, BrokerError, RequestKind, check_sizes};

/// A request to the groups of a topic.
#[derive(Debug, Clone)]
pub struct Call {
    pub topic: String,
    pub payload: Bytes,
    pub event: String,
    pub headers: Vec<(String, String)>,
    /// How long the caller waits for the reply.
    pub timeout: Option<Duration>,
}

fn invalid(what: &str) -> BrokerError {
    BrokerError::Invalid(what.to_owned())
}

impl Broker {
    /// The requests of this node's clients, by their result.
    pub fn request_counts(&self) -> [(&'static str, u64); 2] {
        let shared = &self.shared;
        [("sent", &shared.requests_sent), ("no_responders", &shared.requests_unserved)]
            .map(|(result, count)| (result, count.load(Ordering::Relaxed)))
    }
}

impl Attachment {
    fn check_backend(&self) -> Result<(), BrokerError> {
        self.state.check_not_superseded()?;
        if self.info.auth.is_token() { Err(BrokerError::Forbidden(Right::Serve)) } else { Ok(()) }
    }

    /// Shares the messages of all later subscriptions with the other members of the group.
    pub fn join_group(&self, group: &str, prefetch: u32) -> Result<(), BrokerError> {
        let (router, mailbox) = (&self.shared.router, &self.state.mailbox);
        let joined = self.check_backend().and_then(|()| {
            if NodeName::parse(group).is_err() {
                return Err(invalid(
                    "the name of a group must be 1 to 64 characters of a-z A-Z 0-9 . _ -",
                ));
            }
            if mailbox.is_member() || !mailbox.subscriptions.lock().is_empty() {
                return Err(invalid(
                    "this stream has a group or a subscription; open another stream for the group",
                ));
            }
            router.join_group(mailbox, self.info.auth.namespace(), group, prefetch);
            if let Some(server) = self.shared.table.lock().servers.by_attachment.get(&self.id()) {
                server.group.get_or_init(|| group.into());
            }
            Ok(())
        });
        joined.inspect_err(|error| self.refuse(RequestKind::Join, b"", error))
    }

    /// Returns when the member's last message is in its mailbox.
    pub async fn stop_taking(&self) -> Result<(), BrokerError> {
        if !self.state.mailbox.is_member() {
            return Err(invalid("this stream has no group; send join_group first"));
        }
        self.shared.router.stop_member(&self.state.mailbox).await;
        Ok(())
    }

    /// Call this before the bye. It does nothing without a group.
    pub async fn leave_group(&self) {
        if self.state.mailbox.is_member() {
            self.shared.router.leave_group(&self.state.mailbox).await;
        }
    }

    /// Sends a request. Its reply has this `id`, and arrives in the mailbox.
    pub fn call(&mut self, id: u64, call: &Call) -> Result<(), BrokerError> {
        self.try_call(id, call).inspect_err(|error| {
            // A missing service is no fault of this client.
            if !matches!(error, BrokerError::NoResponders) {
                self.refuse(RequestKind::Publish, call.topic.as_bytes(), error);
            }
        })
    }

    fn try_call(&mut self, id: u64, call: &Call) -> Result<(), BrokerError> {
        self.check_backend()?;
        if id == 0 {
            return Err(invalid("a call needs an id for its reply; set one"));
        }
        let (router, auth, limits) = (&self.shared.router, &self.info.auth, self.limits());
        let topic = router.hasher().topic(auth.namespace(), &call.topic, limits.topic)?;
        let open = || Box::new(router.open_inbox(auth.namespace(), &self.state.mailbox));
        let address = self.state.extras().inbox.get_or_init(open).address(id);
        let headers = call.headers.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        // A service can pass on the headers of the request that it handles.
        let headers = headers.filter(|(name, _)| ![REPLY_TO, TIMEOUT].contains(name));
        let timeout = call.timeout.map(|it| it.as_millis().to_string());
        let headers = headers
            .chain([(REPLY_TO, &*address)])
            .chain(timeout.as_deref().map(|it| (TIMEOUT, it)));
        let mut message = MessagesBuilder::default();
        message.push(&call.payload, &call.event, headers);
        let (message, now) = (message.finish(), self.shared.clock.now());
        check_sizes(call.payload.len(), message.payload_bytes() - call.payload.len(), &limits)?;
        auth.may_publish_to(&topic)?;
        auth.charge(&message, now)?;
        let Some(published) = router.call(topic, message, call.timeout, now) else {
            self.shared.requests_unserved.fetch_add(1, Ordering::Relaxed);
            return Err(BrokerError::NoResponders);
        };
        self.shared.requests_sent.fetch_add(1, Ordering::Relaxed);
        self.slow = published.slow.or(self.slow.take());
        Ok(())
    }

    /// Sends a reply of `bytes` bytes. `encode` receives the caller's id, and the error that the
    /// caller gets in place of a reply that is too large.
    /// No quota applies, because the request was admitted.
    pub fn respond(
        &mut self,
        reply_to: &str,
        bytes: usize,
        encode: impl FnOnce(u64, Option<&BrokerError>) -> Bytes,
    ) -> Result<(), BrokerError> {
        self.check_backend()?;
        let wrong = || invalid("reply_to is invalid; send the request's header waxwing-reply-to");
        let to = ReplyAddress::parse(reply_to).ok_or_else(wrong)?;
        let checked = check_sizes(bytes, 0, &self.limits());
        let event = encode(to.id, checked.as_ref().err());
        let (router, namespace) = (&self.shared.router, self.info.auth.namespace());
        if checked.is_ok() {
            router.meters().of(namespace).count_reply(bytes);
        }
        self.slow =
            router.reply(namespace, &to, event, self.shared.clock.now()).or(self.slow.take());
        checked
    }
}
