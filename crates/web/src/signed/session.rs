//! The session of a Pusher or Turbo page at the broker.
//!
//! These pages can't resume a session. The presences of a lost connection linger, so a member who
//! returns in that time does not leave.
//!
//! Invariant: a subscribe that fails leaves no subscription, presence or watch.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use waxwing_base::types::{ResumeToken, SessionId};
use waxwing_broker::{
    Attachment, AuthContext, BrokerError, ClientEvent, ConnectRequest, EventEncoder, EventOptions,
    EventReceiver, PendingWatch, RequestKind, Requester, TrackRequest, UntrackRequest, Verb,
};
use waxwing_pubsub::{Batch, Copies};
use waxwing_pusher::{EventHead, Subscription, member_meta};
use waxwing_replicator::Query;
use waxwing_rights::signatures::Verifier;
use waxwing_router::pace;

use crate::refusal::Refusal;
use crate::session::{ClientLabel, random_token};
use crate::{FRONT, WebInner};

/// The `since` that selects the newest kept message.
pub(super) const NEWEST: &str = "1";
/// A page that does not read receives no list of members.
const LIST_WAIT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct SignedSession {
    shared: Arc<WebInner>,
    pub(super) verifier: Verifier,
    label: ClientLabel,
    token: ResumeToken,
    /// The Unix time of the connection. Its signatures are newer, so a later removal ends them all.
    connected_s: u64,
    /// Present after the first allowed command.
    pub(super) attachment: Option<Attachment>,
    /// The mailbox of the new session, until the connection takes it.
    pub(super) receiver: Option<EventReceiver>,
}

impl SignedSession {
    pub(super) fn new(shared: Arc<WebInner>, verifier: Verifier, label: ClientLabel) -> Self {
        let (token, connected_s) = (random_token(), shared.deps.clock.unix_ms() / 1_000);
        Self { shared, verifier, label, token, connected_s, attachment: None, receiver: None }
    }

    pub(super) fn id(&self) -> SessionId {
        self.token.session_id(self.verifier.namespace())
    }

    pub(super) fn has_user(&self) -> bool {
        self.attachment.as_ref().is_some_and(|it| it.auth().subject().is_some())
    }

    fn auth(&self, user: Option<&str>) -> Result<AuthContext, BrokerError> {
        let grant = self.verifier.page_grant(user, self.connected_s);
        self.shared.deps.authenticator.accept(FRONT, grant)
    }

    /// Opens the session if there is none. `user` becomes the user that removals and operators see.
    pub(super) async fn open(
        &mut self,
        user: Option<&str>,
        encoder: &'static dyn EventEncoder,
    ) -> Result<(), BrokerError> {
        if self.attachment.is_some() && user.is_none() {
            return Ok(());
        }
        let auth = self.auth(user)?;
        if let Some(attachment) = &mut self.attachment {
            return attachment.change_user(auth);
        }
        let request = ConnectRequest {
            auth,
            front: FRONT,
            client: self.label.agent.to_string(),
            address: self.label.address.to_string(),
            token: Vec::new(),
            epoch: 0,
            linger: None,
            overlap: false,
        };
        let deps = &self.shared.deps;
        let copies = Copies::OneWithin(deps.limits.get().web_waiting);
        let attachment = deps.broker.open_new(request, self.token.clone(), encoder, copies).await?;
        self.receiver = Some(attachment.receiver());
        self.attachment = Some(attachment);
        Ok(())
    }

    pub(super) fn attached(&self) -> Result<&Attachment, BrokerError> {
        self.attachment.as_ref().ok_or(BrokerError::Superseded)
    }

    pub(super) async fn subscribe(&self, subscription: &Subscription) -> Result<(), Refusal> {
        let member = subscription.member.as_ref().map(|(id, _)| &**id);
        let subscribed = self.try_subscribe(subscription).await;
        subscribed.inspect_err(|_| self.unsubscribe(&subscription.topic, member))
    }

    async fn try_subscribe(&self, subscription: &Subscription) -> Result<(), Refusal> {
        let Subscription { topic, confirmation, member, cache_miss } = subscription;
        let (session, broker) = (self.attached()?, &self.shared.deps.broker);
        let mut names = session.parse(&[topic.to_string()], &[])?;
        let mut answer = confirmation.to_vec();
        if let (Some(miss), Some(Ok(parsed))) = (cache_miss, names.topics.first().cloned()) {
            session.set_since(&mut names, &parsed, NEWEST);
            let kept = broker.read_history(session.auth(), topic, NEWEST, 1).await;
            let is_of_backend = |batch: &Arc<Batch>| batch.count() > 0 && batch.sender().is_none();
            if !kept.is_ok_and(|page| page.batches.iter().any(is_of_backend)) {
                answer.extend_from_slice(miss);
            }
        }
        let _expected_watch = member.as_ref().and_then(|_| session.expect_watch(topic));
        let pending = session.subscribe(names)?;
        if let Some(Err(error)) = pending.results.first() {
            return Err(error.clone().into());
        }
        let (pending, confirmed) = session.confirmed(pending).await;
        match member.as_ref().map(|(id, meta)| self.track(topic, id, meta)).transpose() {
            Ok(watch) => {
                if let Some(mut watch) = watch {
                    // The list confirms the subscription, so the cache must follow it.
                    let listed = cache_miss.is_some().then(|| watch.listed());
                    session.begin_watch(watch);
                    if let Some(listed) = listed {
                        let _ = tokio::time::timeout(LIST_WAIT, listed.notified()).await;
                    }
                }
                session.activate(pending, &confirmed, answer.into());
                Ok(())
            }
            Err(refusal) => {
                // Only an acknowledged subscription can end.
                let unanswered = session.acknowledge(pending, &confirmed, Bytes::new());
                self.unsubscribe(topic, None);
                session.mailbox().discard(&unanswered);
                Err(refusal)
            }
        }
    }

    /// Adds the member. Returns a watch that begins with the complete list.
    fn track(&self, topic: &str, id: &str, meta: &Bytes) -> Result<PendingWatch, Refusal> {
        let (session, deps) = (self.attached()?, &self.shared.deps);
        let query = Query { key: Some(id.to_owned()), ..Query::default() };
        let earlier = deps.broker.presence_list(session.auth(), topic, &query)?.entries;
        // The protocol can't replace a long list by its length.
        let members = deps.broker.presence_count(session.auth(), topic)?.keys;
        if earlier.is_empty() && members >= deps.limits.get().web_presences {
            let message = "this channel has too many members; raise limits.web_presences";
            let refusal = Refusal::limit("web_presences", "too_many_members", message);
            self.note_refusal(RequestKind::Join, topic, &refusal);
            return Err(refusal);
        }
        session.unwatch(topic)?;
        let watch = session.watch(topic, false)?;
        let (topic, key, meta) = (topic.to_owned(), id.to_owned(), member_meta(meta, &earlier));
        let request = TrackRequest { topic, key, meta, ..TrackRequest::default() };
        session.track(Verb::Track, vec![request]).pop().transpose()?;
        Ok(watch)
    }

    /// Ignores errors, because a session that has ended has nothing to undo.
    pub(super) fn unsubscribe(&self, topic: &str, member: Option<&str>) {
        let Some(session) = &self.attachment else { return };
        let _ = session.parse(&[topic.to_owned()], &[]).and_then(|it| session.unsubscribe(&it));
        if let Some(key) = member {
            let _ = session.unwatch(topic);
            let (topic, key) = (topic.to_owned(), key.to_owned());
            let _ = session.untrack(&UntrackRequest { topic, key, ..UntrackRequest::default() });
        }
    }

    /// Publishes client events as one batch, and waits for a slow receiver.
    pub(super) async fn publish(
        &self,
        head: &EventHead,
        payloads: &[Bytes],
    ) -> Result<(), Refusal> {
        let Some((payload, later)) = payloads.split_first() else { return Ok(()) };
        let later: Vec<&[u8]> = later.iter().map(|payload| &**payload).collect();
        let event = ClientEvent { topic: &head.topic, event: &head.event, payload, header: None };
        let options = EventOptions { echo: false, sender: head.member.as_deref(), once: None };
        let deps = &self.shared.deps;
        deps.broker.until_ready().await;
        let sent = self.attached()?.send_event(event, &later, options, deps.clock.now());
        let enqueued = sent.map_err(|error| match error {
            BrokerError::EventNotAllowed => {
                let message = format!("{error}; add {:?} to client_events of a rule", head.event);
                Refusal { message: message.into(), ..error.into() }
            }
            _ => error.into(),
        })?;
        if let Some(slow) = enqueued.await.map_err(BrokerError::from)?.take_slow() {
            pace(slow).await;
        }
        Ok(())
    }

    /// Records a refusal that the broker has not seen, for `waxwing why` and the status page.
    pub(super) fn note_refusal(&self, request: RequestKind, topic: &str, refusal: &Refusal) {
        let refusal = refusal.of_request(request, topic);
        match &self.attachment {
            Some(session) => session.note_refusal(&refusal),
            None => {
                let guest = AuthContext::anonymous(self.verifier.namespace().clone());
                let address = &self.label.address;
                let requester = Requester { auth: &guest, session: None, front: FRONT, address };
                self.shared.deps.authenticator.incidents().refuse_visitor(&requester, &refusal);
            }
        }
    }
}
