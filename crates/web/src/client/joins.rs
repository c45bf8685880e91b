//! Opens the session of a client, and subscribes it to topics.
//!
//! A join passes these steps: wait for the client's rate, check the token that came with it, open a
//! session if there is none, subscribe, wait for the confirmation, call the topic's handler if it
//! has one, and activate.
//!
//! Invariant: the handler is called after the confirmation. So the client receives the message of
//! each change that the handler's response lacks.

use std::time::Duration;

use axum::http::StatusCode;
use bytes::Bytes;
use futures_util::FutureExt as _;
use serde_json::{Value, json};
use waxwing_base::types::Time;
use waxwing_broker::{Attachment, AuthContext, PendingSubscribe, PendingWatch, RequestKind};
use waxwing_changes::Bindings;
use waxwing_handlers::Accepted;
use waxwing_replicator::AnnouncedWatch;
use waxwing_router::{Confirmed, TopicStart};
use waxwing_runtime::supervise::{boxed, within};

use super::handlers::with_own_members;
use super::{Client, Done, Work};
use crate::channel::{JoinOptions, JoinStep, Watching};
use crate::identity::Identity;
use crate::refusal::Refusal;
use crate::session::{Tab, WebSession};

/// A join that waits longer is refused. A client gives up after 10 s.
pub(super) const JOIN_TIME_MAX: Duration = Duration::from_secs(8);
/// A refusal after this time is not delayed further.
const PATIENCE: Duration = Duration::from_secs(5);

#[derive(Debug, Clone)]
pub(super) struct WaitingJoin {
    pub(super) join: JoinStep,
    pub(super) since: Time,
    /// The client's rate allows it.
    is_admitted: bool,
}

/// The result of opening a session for the first waiting join.
#[derive(Debug)]
pub(super) struct OpenedSession {
    tab: Tab,
    session: Result<WebSession, Refusal>,
}

/// A subscription that its members have confirmed.
#[derive(Debug)]
pub(super) struct Subscribed {
    pub(super) session_number: u32,
    pub(super) join: JoinStep,
    pending: PendingSubscribe,
    confirmed: Confirmed,
    expected_watch: Option<AnnouncedWatch>,
    /// Present if a handler has accepted the client.
    pub(super) accepted: Option<Box<Accepted>>,
}

impl Client {
    pub(super) fn join(&mut self, join: JoinStep) {
        // It replaces the channel that had these changes.
        self.changes.remove(&join.topic);
        let since = self.shared.deps.clock.now();
        self.work().joins.push_back(WaitingJoin { join, since, is_admitted: false });
        self.start_joins();
    }

    /// Starts all joins that need not wait.
    pub(super) fn start_joins(&mut self) {
        while let Some(work) = &mut self.work
            && !work.is_opening
            && !work.is_over_rate
            && let Some(at) = next_join(work)
            && let Some(mut waiting) = work.joins.remove(at)
        {
            match self.continue_join(&mut waiting) {
                Ok(true) => {}
                Ok(false) => self.work().joins.push_front(waiting),
                Err(refusal) => self.refuse(&waiting.join, waiting.since, &refusal),
            }
        }
    }

    /// Does the next step of a join. Returns `true` once something else continues it, or if it has
    /// nothing more to do.
    fn continue_join(&mut self, waiting: &mut WaitingJoin) -> Result<bool, Refusal> {
        if !self.channels.is_joining(waiting.join.id) {
            // The client has left meanwhile.
            self.leave(&waiting.join.topic);
            return Ok(true);
        }
        if !waiting.is_admitted {
            return self.admit(waiting).map(|()| false);
        }
        if let Some(token) = waiting.join.options.token.take() {
            // A client that sends a token with its join sends no better one afterwards.
            self.has_waited_for_token = true;
            return self.use_token(&token, Some(&waiting.join.topic)).map(|()| false);
        }
        if self.session.is_none() {
            return if self.wait_for_token(waiting) {
                Ok(true)
            } else {
                self.open_session().map(|()| false)
            };
        }
        if self.join_changes(waiting)? {
            return Ok(true);
        }
        let session = self.session.as_ref().ok_or_else(busy)?;
        let handler = session.join_handler(&waiting.join.topic, &waiting.join.payload)?;
        let payload = std::mem::take(&mut waiting.join.payload);
        match handler {
            Some(handler) => {
                self.call_for_join(&waiting.join, waiting.since, &handler, &payload)?
            }
            None => {
                let subscribed = self.subscribe(&waiting.join, false)?;
                self.run(subscribed.map(|it| Done::Subscribed(Box::new(it))));
            }
        }
        Ok(true)
    }

    /// Lets a join pass if the client's rate allows it, or waits until it does.
    fn admit(&mut self, waiting: &mut WaitingJoin) -> Result<(), Refusal> {
        let now = self.shared.deps.clock.now();
        let Err(wait_us) = self.rates.take_join(&self.shared.deps.limits.get(), now) else {
            waiting.is_admitted = true;
            return Ok(());
        };
        let wait = Duration::from_micros(wait_us);
        if now.since(waiting.since) + wait > JOIN_TIME_MAX {
            let message = "this connection joins too many channels in a short time";
            let refusal = Refusal::limit("web_joins", "too_many_joins", message);
            self.note_refusal(&refusal.of_request(RequestKind::Join, &waiting.join.topic));
            return Err(refusal);
        }
        self.work().is_over_rate = true;
        self.run(async move {
            tokio::time::sleep(wait).await;
            Done::JoinsMayStart
        });
        Ok(())
    }

    pub(super) fn open_session(&mut self) -> Result<(), Refusal> {
        let auth = self.authenticate()?;
        let (shared, form) = (self.shared.clone(), self.channels.form());
        let (mut tab, label) = (self.tab.clone(), self.label.clone());
        self.work().is_opening = true;
        self.run(async move {
            let opening = boxed(|| WebSession::open(&shared, auth, &mut tab, form, &label));
            let session = match within(JOIN_TIME_MAX, opening).await {
                Some(opened) => opened.map_err(Refusal::from),
                None => Err(busy()),
            };
            Done::SessionOpened(Box::new(OpenedSession { tab, session }))
        });
        Ok(())
    }

    fn authenticate(&mut self) -> Result<AuthContext, Refusal> {
        if let Identity::Known(auth) = &self.identity
            && self.shared.deps.broker.recheck_auth(auth).is_ok()
        {
            return Ok(auth.clone());
        }
        // An operator may have changed the rights of the key.
        let auth = self.check_credential(self.credential.as_ref())?;
        self.identity = Identity::Known(auth.clone());
        Ok(auth)
    }

    pub(super) fn opened(&mut self, opened: OpenedSession) {
        let OpenedSession { tab, session } = opened;
        self.work().is_opening = false;
        let WebSession { attachment, receiver } = match session {
            Ok(session) => session,
            Err(refusal) => {
                // Each further join tries again, because it can have another token.
                if let Some(WaitingJoin { join, since, .. }) = self.work().joins.pop_front() {
                    self.refuse(&join, since, &refusal);
                }
                return self.refuse_parts(&refusal);
            }
        };
        (self.tab, self.receiver) = (tab, Some(receiver));
        self.session = Some(attachment);
        if let Identity::Known(auth) = self.identity.clone() {
            // The client may have sent another token meanwhile. If it is no longer valid, the older
            // one stays.
            let _ = self.renew_session(&auth, None);
        }
        if let Some(time) = self.session.as_ref().and_then(Attachment::time_to_track) {
            let session_number = self.session_number;
            self.run(async move {
                tokio::time::sleep(time).await;
                Done::PageLoaded { session_number }
            });
        }
    }

    /// The client has answered a ping, so a copy of its page can't take its session over.
    pub(crate) fn note_pong(&self) {
        if let Some(session) = &self.session {
            session.note_pong();
        }
    }

    /// Subscribes the client. The future waits for the confirmation.
    pub(super) fn subscribe(
        &mut self,
        join: &JoinStep,
        has_handler: bool,
    ) -> Result<impl Future<Output = Subscribed> + Send + use<>, Refusal> {
        // Only the reply to a new subscription releases the messages that wait for a handler.
        if join.replaces || has_handler {
            self.unsubscribe(&join.topic);
        }
        let session = self.session.as_ref().ok_or_else(busy)?;
        let will_watch = join.options.watch != Watching::Nothing;
        let expected_watch = will_watch.then(|| session.expect_watch(&join.topic)).flatten();
        let confirmed = session.confirmed(begin_subscribe(session, join, has_handler)?);
        let (session_number, join) = (self.session_number, join.clone());
        self.work().subscribing.push(join.topic.clone());
        // An `async` block would reserve space for the inner future twice.
        Ok(confirmed.map(move |(pending, confirmed)| Subscribed {
            session_number,
            join,
            pending,
            confirmed,
            expected_watch,
            accepted: None,
        }))
    }

    pub(super) fn subscribed(&mut self, subscribed: Subscribed) {
        let Subscribed { session_number, join, pending, confirmed, expected_watch, accepted } =
            subscribed;
        if session_number != self.session_number {
            // The session has ended with all its subscriptions.
            return;
        }
        self.work().subscribing.retain(|topic| *topic != join.topic);
        if join.options.replay.is_some() && pending.starts.is_empty() {
            let message = "this topic has no history to replay; remove replay from the channel, or \
                           set history of its rule in waxwing.app.toml; without that file: \
                           waxwing namespace rule --history";
            let refusal = Refusal::for_good("no_history", message);
            if let Some(refused) = self.channels.refused(join.id, &refusal) {
                self.note_refusal(&refusal.of_request(RequestKind::Join, &join.topic));
                self.send_later(refused);
            }
        }
        if !self.channels.is_joining(join.id) {
            // Only an acknowledged subscription can end. What waits for it is dropped: if the
            // client joins again, it gets the missed messages then, and must not get them twice.
            let session = self.session.as_ref();
            let unanswered =
                session.map(|session| session.acknowledge(pending, &confirmed, Bytes::new()));
            self.leave(&join.topic);
            if let (Some(session), Some(unanswered)) = (&self.session, unanswered) {
                session.mailbox().discard(&unanswered);
            }
            if let Some(accepted) = accepted {
                self.undo_join(&join.topic, *accepted);
            }
            return;
        }
        let mut response = self.join_response(&join.options);
        let watch = self.begin_presence(&join.topic, &join.options, &mut response);
        if let Some(start) = pending.starts.first() {
            add_start(&mut response, start);
            if let Some(facts) = response.get_mut("waxwing")
                && let Some(events) = self.repeatable_events(&start.topic)
            {
                facts["repeat"] = events;
            }
        }
        let answer = match &accepted {
            Some(accepted) => {
                let response = with_own_members(&accepted.response, &response);
                self.channels.joined(join.id, &response)
            }
            None => self.channels.joined(join.id, &response),
        };
        let Some(session) = &self.session else { return };
        // Supabase's clients would not report the gaps.
        self.may_skip |= !self.form().is_of_supabase() && session.has_latest_values(&pending);
        session.activate(pending, &confirmed, answer.unwrap_or_default());
        if let Some(watch) = watch {
            session.begin_watch(watch);
        }
        drop(expected_watch);
        self.begin_changes(&join);
        if let Some(accepted) = accepted {
            self.begin_stay(&join.topic, *accepted);
        }
        self.wait_for_room();
    }

    /// The members of the reply to a join that don't depend on its topic.
    pub(super) fn join_response(&self, options: &JoinOptions) -> Value {
        if self.form().is_of_supabase() {
            // The clients for Swift and Kotlin count as subscribed only after this member.
            let bindings = options.changes.as_ref().map_or(json!([]), Bindings::response);
            return json!({ "postgres_changes": bindings });
        }
        if !options.wants_node_facts {
            return json!({});
        }
        let (frame_max, time) =
            (self.shared.deps.limits.get().frame, self.shared.deps.clock.unix_ms());
        json!({ "waxwing": { "frame_max": frame_max, "time": time } })
    }

    /// Tracks the client if it requests that, and checks its watch, which begins after the reply.
    /// If one of them is refused, the reply to the join contains the refusal.
    fn begin_presence(
        &mut self,
        topic: &str,
        options: &JoinOptions,
        response: &mut Value,
    ) -> Option<PendingWatch> {
        let key = options.presence_key.as_deref();
        let tracked = options.presence.as_ref().map_or(Ok(()), |meta| self.show(topic, key, meta));
        let session = self.session.as_ref().filter(|_| options.watch != Watching::Nothing);
        let counts_only = options.watch == Watching::Count;
        let watch = session.map(|it| it.watch_if_allowed(topic, counts_only)).transpose();
        let watch = watch.map_err(Refusal::from);
        if let (Err(refusal), _) | (_, Err(refusal)) = (&tracked, &watch) {
            response["presence"] = json!(refusal);
        }
        watch.ok().flatten().map(|watch| watch.with_short_diffs(options.wants_short_diffs))
    }

    pub(super) fn refuse(&mut self, join: &JoinStep, since: Time, refusal: &Refusal) {
        if let Some(refused) = self.channels.refused(join.id, refusal) {
            self.send_refusal(since, refused);
        }
        if !refusal.is_final {
            // The client joins again, and then continues its stay.
            self.stays.remove(&join.topic);
        }
        self.leave(&join.topic);
    }

    /// Sends the refusal of a join that arrived at `since`. Delays it, unless the join has already
    /// waited for `PATIENCE`.
    pub(super) fn send_refusal(&mut self, since: Time, refused: Bytes) {
        if self.shared.deps.clock.now().since(since) < PATIENCE {
            self.send_later(refused);
        } else {
            self.send(refused);
        }
    }

    /// Ends what the client has in a topic. If it joins the topic again, its presence and its stay
    /// continue.
    pub(super) fn leave(&mut self, topic: &str) {
        self.leave_changes(topic);
        if self.work.as_ref().is_some_and(|work| work.subscribing.iter().any(|it| **it == *topic)) {
            // The result of this join comes back here.
            return;
        }
        self.unsubscribe(topic);
        if !self.channels.has(topic) {
            self.hide(topic);
            if let Some(stay) = self.stays.remove(topic) {
                stay.leave();
            }
        }
    }

    pub(super) fn unsubscribe(&self, topic: &str) {
        // A session that has ended has no subscriptions.
        let Some(session) = &self.session else { return };
        let _ = session.unwatch(topic);
        if let Ok(names) = session.parse(&[topic.to_owned()], &[])
            && session.unsubscribe(&names).is_ok()
            && let Some(Ok(topic)) = names.topics.first()
        {
            session.dismiss(topic);
        }
    }
}

/// The index of the next join that does not wait for another join of its topic.
fn next_join(work: &Work) -> Option<usize> {
    work.joins.iter().position(|next| !work.subscribing.contains(&next.join.topic))
}

/// Begins a subscription. `has_handler` means that the topic's handler has yet to decide.
fn begin_subscribe(
    session: &Attachment,
    join: &JoinStep,
    has_handler: bool,
) -> Result<PendingSubscribe, Refusal> {
    let mut names = session.parse(&[join.topic.to_string()], &[])?;
    if let Some(Ok(topic)) = names.topics.first().cloned() {
        if has_handler {
            session.admit(&topic);
        }
        if let Some(replay) = &join.options.replay {
            names.since.insert(topic, Ok(replay.clone()));
        } else if let Some(since) = &join.options.since {
            session.set_since(&mut names, &topic, since);
        }
    }
    let pending = session.subscribe(names)?;
    match pending.results.first() {
        Some(Err(error)) => Err(error.clone().into()),
        _ => Ok(pending),
    }
}

/// Adds where the messages of a topic with history begin. If the client has sent `since`, also adds
/// whether it receives every message after that.
fn add_start(response: &mut Value, start: &TopicStart) {
    response["position"] = start.position.to_string().into();
    if let Some(recovered) = start.recovered {
        response["recovered"] = recovered.is_ok().into();
        if let Err(loss) = recovered {
            response["reason"] = loss.as_str().into();
        }
    }
}

fn busy() -> Refusal {
    let message = "this node is busy; the client tries again by itself";
    Refusal::new(StatusCode::SERVICE_UNAVAILABLE, "busy", message)
}
