//! One connection of a session, as its front uses it. The broker checks every request of the client
//! here.
//!
//! Dropping an attachment without a bye starts the session's linger.

use std::sync::Arc;

use bytes::Bytes;
use waxwing_base::types::{SessionId, Time, Topic};
use waxwing_config::Limits;
use waxwing_pubsub::Messages;
use waxwing_pubsub::mailbox::Mailbox;
use waxwing_router::{Confirm, DeliveryScope, EnqueuedPublish, Publish, PublishError};
use waxwing_runtime::supervise::Shutdown;

use crate::sessions::decisions::{AttachmentId, Input};
use crate::sessions::state::{AttachmentState, ClientInfo};
use crate::{
    AuthContext, BrokerError, BrokerInner, DisconnectReason, EventReceiver, RateDecision,
    RequestKind,
};

#[derive(Debug)]
pub struct Attachment {
    pub(crate) shared: Arc<BrokerInner>,
    pub(crate) state: Arc<AttachmentState>,
    /// The client, as `AttachmentState::info` returns it.
    pub(crate) info: Arc<ClientInfo>,
    pub(crate) began: Time,
    /// A receiver of this client's publishes that is over half full and still drains.
    pub(crate) slow: Option<Arc<Mailbox>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PublishOptions {
    /// Leaves out the session's own subscriptions.
    pub exclude_self: bool,
    pub reach: DeliveryScope,
    pub confirm: Confirm,
}

impl Attachment {
    pub(crate) fn id(&self) -> AttachmentId {
        self.state.id
    }

    pub fn session(&self) -> SessionId {
        self.state.session()
    }

    /// The client's namespace and rights.
    pub fn auth(&self) -> &AuthContext {
        &self.info.auth
    }

    /// The limits of this client.
    pub fn limits(&self) -> Arc<Limits> {
        self.info.auth.limits(&self.shared.limits)
    }

    /// The writing side. Call this once, because dropping the receiver ends the attachment.
    pub fn receiver(&self) -> EventReceiver {
        EventReceiver { state: self.state.clone(), limits: self.shared.limits.clone() }
    }

    /// Cancelled when the attachment has ended, for any reason.
    pub fn closed(&self) -> &Shutdown {
        self.state.closed()
    }

    /// Everything that waits for the client.
    pub fn mailbox(&self) -> &Mailbox {
        &self.state.mailbox
    }

    /// The mailbox, for another task that sends to the client.
    pub fn shared_mailbox(&self) -> Arc<Mailbox> {
        self.state.mailbox.clone()
    }

    /// Ends both sides. The first reason stays.
    pub fn end(&self, reason: DisconnectReason) {
        self.state.end(reason);
    }

    /// Adds an encoded event behind everything in the mailbox. Returns `false` if the mailbox is
    /// full. Then wait for `room` before the next request that causes events.
    pub fn push(&self, event: Bytes) -> bool {
        self.state.mailbox.push_event(event)
    }

    /// Whether the mailbox has room for more replies.
    pub fn has_room(&self) -> bool {
        self.state.mailbox.has_room()
    }

    /// Waits until the mailbox has room or is closed.
    pub fn room(&self) -> impl Future<Output = ()> + Send + 'static {
        let mailbox = self.state.mailbox.clone();
        async move { mailbox.room().await }
    }

    pub fn add_credit(&self, messages: u32) {
        match &self.state.mailbox {
            member if member.is_member() => self.shared.router.add_member_credit(member, messages),
            mailbox => mailbox.add_credit(messages),
        }
    }

    /// Sets the client's name for operators, if the client sends it after the connection is open.
    pub fn set_client(&self, client: &str) {
        *self.info.client.lock() = crate::sessions::open::presentable(client);
    }

    /// Waits until the namespace may publish again. Returns `None` if there is no need to wait, or
    /// if the wait would be too long.
    pub fn wait_for_rate(&self, now: Time) -> Option<impl Future<Output = ()> + Send + 'static> {
        let usage = self.info.auth.usage().filter(|usage| usage.is_over_rate(now))?;
        let (usage, clock) = (usage.clone(), self.shared.clock);
        Some(async move { usage.wait_for_rate(clock).await })
    }

    /// Publishes messages whose sizes are checked. Later publishes come behind them as soon as the
    /// future ends, even if members have yet to confirm.
    pub fn publish(
        &self,
        topic: Topic,
        messages: Messages,
        options: PublishOptions,
        decision: &mut RateDecision,
        now: Time,
    ) -> Result<
        impl Future<Output = Result<EnqueuedPublish, PublishError>> + Send + use<>,
        BrokerError,
    > {
        let publish = self.check_publish(topic, messages, options, decision, now)?;
        let router = self.shared.router.clone();
        Ok(async move { router.enqueue(publish, now).await })
    }

    /// The checks of `publish`, for a caller that passes the result to `RouterHandle::enqueue`.
    /// That saves copies of the future.
    pub fn check_publish(
        &self,
        topic: Topic,
        messages: Messages,
        options: PublishOptions,
        decision: &mut RateDecision,
        now: Time,
    ) -> Result<Publish, BrokerError> {
        self.state.check_not_superseded()?;
        let PublishOptions { exclude_self, reach, confirm } = options;
        let (auth, exclude) = (&self.info.auth, exclude_self.then(|| self.session()));
        let mut publish = Publish { topic, messages, exclude, reach, confirm, history: None };
        auth.may_publish(&publish.topic, &publish.messages)
            .and_then(|()| self.shared.charge_unless_repeat(auth, &mut publish, decision, now))
            .inspect_err(|error| self.refuse(RequestKind::Publish, publish.topic.name(), error))?;
        Ok(publish)
    }

    /// Remembers a slow receiver of this publish for `pace`.
    pub fn note_slow(&mut self, enqueued: &mut EnqueuedPublish) {
        if let Some(slow) = enqueued.take_slow() {
            self.slow = Some(slow);
        }
    }

    /// Waits until the last slow receiver has drained to half, for 5 ms at most. Returns `None` if
    /// there was none since the last call. Call this once per read.
    pub fn pace(&mut self) -> Option<impl Future<Output = ()> + Send + use<>> {
        self.slow.take().map(waxwing_router::pace)
    }

    /// Waits until everything published for this attachment so far is in its mailbox, including
    /// messages from peers. Call this before the bye of an attachment whose session continues on
    /// another node.
    pub async fn settle(&self) {
        self.shared.router.sync().await;
    }

    /// Ends the attachment. Also ends the session, unless it is kept or has a newer attachment.
    pub async fn bye(self, keep_session: bool) {
        let (session, attachment) = (self.session(), self.id());
        let outputs = self.shared.decide(Input::Bye { session, attachment, keep_session });
        self.state.end(DisconnectReason::Bye);
        let shared = self.shared.clone();
        drop(self);
        // Peers may have an older attachment of this session.
        shared.announce(&outputs).await;
    }
}
