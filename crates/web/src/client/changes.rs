//! The `postgres_changes` of a Supabase channel. `waxwing_changes` sends the rows to the mailbox.
//!
//! A join first opens its bindings. It then continues as any other, unless the client has no right
//! to the topic. Such a channel has only changes.
//!
//! Invariant: the changes begin before the client can read the reply to its join.

use axum::http::StatusCode;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;
use waxwing_broker::{BrokerError, RequestKind};
use waxwing_changes::{Bindings, ChangesError, Opened, Recipient, Subscription, Viewer};
use waxwing_pubsub::WebMessage;

use super::joins::{JOIN_TIME_MAX, WaitingJoin};
use super::pushes::no_session;
use super::{Client, Done};
use crate::channel::{JoinId, JoinStep, wire_name};
use crate::identity::Identity;
use crate::refusal::Refusal;

/// The changes of the channel that a join has begun.
#[derive(Debug)]
pub(super) struct ChannelChanges {
    join: JoinId,
    /// Present until the reply to the join.
    opened: Option<Opened>,
    subscription: Option<Subscription>,
    /// The client has no right to the channel's topic.
    lacks_topic: bool,
}

#[derive(Debug)]
pub(super) struct OpenedChanges {
    session_number: u32,
    waiting: WaitingJoin,
    opened: Result<Opened, ChangesError>,
}

impl From<ChangesError> for Refusal {
    fn from(error: ChangesError) -> Self {
        let message = error.to_string().into();
        Self { message, ..Self::new(StatusCode::SERVICE_UNAVAILABLE, error.code(), "") }
    }
}

impl Client {
    /// Does the step of a join that its bindings need. Returns `false` if the join continues as one
    /// without bindings.
    pub(super) fn join_changes(&mut self, waiting: &WaitingJoin) -> Result<bool, Refusal> {
        let join = &waiting.join;
        let Some(bindings) = &join.options.changes else { return Ok(false) };
        let auth = self.session.as_ref().ok_or_else(no_session)?.auth();
        let lacks_topic = match auth.may_subscribe_by_name(&join.topic) {
            Err(BrokerError::Forbidden(_)) => true,
            allowed => allowed.map(|()| false)?,
        };
        let Some(changes) = self.changes.get_mut(&join.topic).filter(|it| it.join == join.id)
        else {
            return self.open_changes(waiting, bindings).map(|()| true);
        };
        changes.lacks_topic = lacks_topic;
        if lacks_topic {
            self.unsubscribe(&join.topic);
            let reply = self.channels.joined(join.id, &self.join_response(&join.options));
            self.send(reply.unwrap_or_default());
            self.begin_changes(join);
        }
        Ok(lacks_topic)
    }

    fn open_changes(&mut self, waiting: &WaitingJoin, bindings: &Bindings) -> Result<(), Refusal> {
        let message = "postgres_changes need a database; set database.url on the nodes";
        let changes = self.shared.deps.changes.clone();
        let changes = changes.ok_or(Refusal::for_good("no_postgres_changes", message))?;
        let namespace = self.session.as_ref().ok_or_else(no_session)?.auth().namespace().clone();
        let opening = changes.open(namespace, self.viewer(), bindings.clone());
        let (session_number, waiting) = (self.session_number, waiting.clone());
        self.work().subscribing.push(waiting.join.topic.clone());
        self.run(async move {
            let opened = tokio::time::timeout(JOIN_TIME_MAX, Box::pin(opening)).await;
            let opened = opened.unwrap_or(Err(ChangesError::DatabaseDown));
            Done::ChangesOpened(Box::new(OpenedChanges { session_number, waiting, opened }))
        });
        Ok(())
    }

    pub(super) fn changes_opened(&mut self, opened: OpenedChanges) {
        let OpenedChanges { session_number, waiting, opened } = opened;
        if session_number != self.session_number {
            return;
        }
        let JoinStep { id, topic, .. } = &waiting.join;
        self.work().subscribing.retain(|other| other != topic);
        match opened {
            Ok(_) if !self.channels.is_joining(*id) => self.leave(topic),
            Ok(opened) => {
                let (opened, subscription) = (Some(opened), None);
                let changes = ChannelChanges { join: *id, opened, subscription, lacks_topic: true };
                self.changes.insert(topic.clone(), changes);
                self.work().joins.push_front(waiting);
            }
            Err(error) => {
                let refusal = Refusal::from(error);
                self.note_refusal(&refusal.of_request(RequestKind::Join, topic));
                self.refuse(&waiting.join, waiting.since, &refusal);
            }
        }
    }

    /// Call this directly after the reply to a join.
    pub(super) fn begin_changes(&mut self, join: &JoinStep) {
        if join.options.awaits_replication {
            // The outbox keeps each committed message, so a subscriber needs to wait for nothing.
            let (status, message) = match self.shared.deps.changes {
                Some(_) => ("ok", "Replication connection established"),
                None => ("error", "replication needs a database; set database.url on the nodes"),
            };
            self.send_system(&join.topic, "system", status, message);
        }
        let changes = self.changes.get_mut(&join.topic).filter(|it| it.join == join.id);
        let Some(opened) = changes.and_then(|changes| changes.opened.take()) else { return };
        self.send_system(&join.topic, "postgres_changes", "ok", "Subscribed to PostgreSQL");
        let Some(session) = &self.session else { return };
        let (mailbox, form) = (session.shared_mailbox(), self.form());
        let recipient = Recipient { mailbox, form, topic: wire_name(form, &join.topic) };
        let (subscription, ended) = opened.start(&self.viewer(), recipient);
        if let Some(changes) = self.changes.get_mut(&join.topic) {
            changes.subscription = Some(subscription);
        }
        let (id, topic) = (join.id, join.topic.clone());
        self.run(
            async move { Done::ChangesEnded(id, ended.await.map(|it| Box::new((topic, it)))) },
        );
    }

    /// Lets the client join the channel again.
    pub(super) fn changes_ended(&mut self, id: JoinId, topic: &str, error: ChangesError) {
        if self.changes.get(topic).is_none_or(|changes| changes.join != id) {
            return;
        }
        let refusal = Refusal::from(error);
        self.note_refusal(&refusal.of_request(RequestKind::Join, topic));
        let failed = self.channels.fail(topic, &refusal);
        // The next join continues the stay.
        self.stays.remove(topic);
        self.leave(topic);
        self.send(failed.unwrap_or_default());
    }

    /// Ends the changes of a topic, unless their channel is joined or joining.
    pub(super) fn leave_changes(&mut self, topic: &str) {
        let is_over = |changes: &ChannelChanges| {
            !self.channels.is_joining(changes.join) && self.channels.join_ref(topic).is_none()
        };
        if self.changes.get(topic).is_some_and(is_over) {
            self.changes.remove(topic);
        }
    }

    /// Passes the claims of a new token on.
    pub(super) fn renew_changes(&self) {
        if !self.changes.is_empty() {
            let viewer = self.viewer();
            let subscriptions = self.changes.values().filter_map(|it| it.subscription.as_ref());
            subscriptions.for_each(|subscription| subscription.renew(&viewer));
        }
    }

    pub(super) fn has_only_changes(&self, topic: &str) -> bool {
        self.changes.get(topic).is_some_and(|changes| changes.lacks_topic)
    }

    /// Only a token that the node has verified has claims.
    fn viewer(&self) -> Viewer {
        let is_token = matches!(&self.identity, Identity::Known(auth) if auth.is_token());
        let token = self.credential.as_ref().filter(|_| is_token);
        let claims = token.and_then(|token| URL_SAFE_NO_PAD.decode(token.claims_part()?).ok());
        Viewer::new(claims.and_then(|claims| String::from_utf8(claims).ok()).as_deref())
    }

    fn send_system(&mut self, topic: &str, extension: &str, status: &str, message: &str) {
        let payload = json!({
            "extension": extension,
            "status": status,
            "message": message,
            "channel": topic,
        });
        let (form, join_ref) = (self.form(), self.channels.join_ref(topic));
        let (topic, payload) = (&wire_name(form, topic), &payload.to_string());
        let message = WebMessage { join_ref, reference: None, topic, event: "system", payload };
        self.send(message.encode(form));
    }
}
