//! Carries out the commands of an Action Cable page, at the broker and in Rails.
//!
//! While Rails is down, the socket stays open and its next command waits.
//!
//! Invariants:
//!
//! - Rails runs an action at most once. If the node can't tell whether it has, the page reconnects.
//! - The socket's stay has each change before the page receives the frames of that change.

use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use axum::http::StatusCode;
use bytes::Bytes;
use tokio::sync::OwnedSemaphorePermit;
use waxwing_broker::{EventReceiver, RequestKind};
use waxwing_cable::{Answer, Change, Command, Request, close};
use waxwing_front::signed::Reconnect;
use waxwing_handlers::{CallError, RailsCall, Stay};

use super::Page;
use crate::events::StreamEncoder;
use crate::refusal::Refusal;
use crate::signed::session::SignedSession;
use crate::signed::{DRAINING, NO_ROOM_PAUSE, OUTDATED};
use crate::websocket::LastFrames;

/// How long a command waits for Rails, and the pause between its attempts.
const PATIENCE: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// After this time without an answer, a probe precedes an action. A proxy answers 502 while Rails
/// restarts, and that does not show whether Rails has received the action.
const QUIET_TIME: Duration = Duration::from_millis(100);

const RAILS_DOWN: Refusal = Refusal::new(
    StatusCode::SERVICE_UNAVAILABLE,
    "handler_down",
    "Rails has not answered for 60 s; run `waxwing handler` for the cause",
);
const ACTION_UNCLEAR: Refusal = Refusal::new(
    StatusCode::SERVICE_UNAVAILABLE,
    "handler_no_answer",
    "Rails gave no answer to an action, and may have run it; run `waxwing handler` for the cause",
);

pub(super) struct CableSession {
    page: Arc<Page>,
    session: SignedSession,
    stay: Option<Stay>,
    /// An answer for a page without a session.
    output: Option<Bytes>,
    /// Whether a drain lets the connection finish its commands.
    is_deferred: bool,
}

impl CableSession {
    pub(super) fn new(page: Arc<Page>, session: SignedSession) -> Self {
        Self { page, session, stay: None, output: None, is_deferred: false }
    }

    /// The mailbox of a new session, and an answer that needs none.
    pub(super) fn take_news(&mut self) -> (Option<EventReceiver>, Option<Bytes>) {
        (self.session.receiver.take(), self.output.take())
    }

    pub(super) fn must_leave(&self, cx: &Context<'_>) -> bool {
        let session = self.session.attachment.as_ref().filter(|_| self.is_deferred);
        session.is_some_and(|it| it.poll_departure(cx).is_ready())
    }

    /// Sends frames behind everything that waits in the mailbox.
    pub(super) fn push(&self, frames: Bytes) {
        if let Some(session) = self.session.attachment.as_ref().filter(|_| !frames.is_empty()) {
            session.push(frames);
        }
    }

    /// `permit` counts a timer until its call has ended.
    pub(super) async fn carry_out(
        &mut self,
        command: Command,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Result<(), LastFrames> {
        let mut next = Some(command);
        while let Some(command) = next {
            next = match command {
                Command::Close(frames) => return Err(LastFrames(frames)),
                Command::Change(change) => self.change(change).await?,
                Command::Call(request) => Box::pin(self.call(request)).await?,
                Command::Refuse { .. } if self.page.shared.is_outdated(&self.page.verifier) => {
                    return Err(LastFrames(close(Reconnect::AtOnce, OUTDATED)));
                }
                Command::Refuse { channel, reason, reply } => {
                    self.note_refusal(&channel, &reason.into());
                    self.send(reply);
                    None
                }
            };
        }
        drop(permit);
        // The next command waits while the mailbox is full. A new mailbox has no reader yet.
        if let Some(session) = &self.session.attachment
            && self.session.receiver.is_none()
            && !session.has_room()
            && !session.mailbox().is_closed()
        {
            session.room().await;
        }
        Ok(())
    }

    fn send(&mut self, frames: Bytes) {
        match self.session.attachment {
            Some(_) => self.push(frames),
            None => self.output = Some(frames).filter(|it| !it.is_empty()),
        }
    }

    fn note_refusal(&self, channel: &str, refusal: &Refusal) {
        self.session.note_refusal(RequestKind::Join, channel, refusal);
        self.page.shared.log_signed_refusal(channel, refusal);
    }

    /// The last frames of a connection whose page should try again, perhaps on another node.
    async fn close_for_retry(&self, topic: &str, refusal: &Refusal) -> LastFrames {
        self.page.shared.log_signed_refusal(topic, refusal);
        if refusal.status == StatusCode::TOO_MANY_REQUESTS {
            tokio::time::sleep(NO_ROOM_PAUSE).await;
        }
        LastFrames(close(Reconnect::Later, &refusal.message))
    }

    async fn wait_for_join_rate(&self) {
        let deps = &self.page.shared.deps;
        let take = || self.page.state.lock().rates.take_join(&deps.limits.get(), deps.clock.now());
        while let Err(wait_us) = take() {
            tokio::time::sleep(Duration::from_micros(wait_us)).await;
        }
    }

    async fn change(&mut self, change: Change) -> Result<Option<Command>, LastFrames> {
        change.removed.iter().for_each(|topic| self.session.unsubscribe(topic, None));
        let is_welcome = change.identifier.is_none();
        if (is_welcome || !change.added.is_empty())
            && let Err(error) = self.session.open(None, &StreamEncoder).await
        {
            return Err(self.close_for_retry("", &error.into()).await);
        }
        if is_welcome {
            self.is_deferred = self.session.attachment.iter().all(|it| it.defer_departure());
            if !self.is_deferred {
                return Err(LastFrames(close(Reconnect::AtOnce, DRAINING)));
            }
        }
        if change.added.is_empty() {
            let reply = self.page.state.lock().socket.reply(change, None, false);
            self.send(reply);
            return Ok(None);
        }
        if !self.is_deferred {
            self.wait_for_join_rate().await;
        }
        let identifier = change.identifier.clone();
        match (self.follow(change).await, identifier) {
            (Ok(()), _) => Ok(None),
            (Err((topic, it)), Some(identifier))
                if it.status != StatusCode::SERVICE_UNAVAILABLE =>
            {
                self.page.shared.log_signed_refusal(&topic, &it);
                let (reply, next) = self.page.state.lock().socket.refused(identifier);
                self.send(reply);
                Ok(Some(next))
            }
            // The client repeats a subscribe only on a new connection.
            (Err((topic, refusal)), _) => Err(self.close_for_retry(&topic, &refusal).await),
        }
    }

    /// Subscribes to the new topics, or to none of them. An error has the topic that is refused.
    async fn follow(&self, change: Change) -> Result<(), (String, Refusal)> {
        let topics: Vec<String> = change.added.iter().map(|it| it.to_string()).collect();
        let refused = |error| (topics[0].clone(), Refusal::from(error));
        let session = self.session.attached().map_err(refused)?;
        let mut names = session.parse(&topics, &[]).map_err(refused)?;
        if let (Some(since), Some(Ok(topic))) = (&change.since, names.topics.first().cloned()) {
            session.set_since(&mut names, &topic, since);
        }
        let pending = session.subscribe(names).map_err(refused)?;
        let mut results = topics.iter().zip(&pending.results);
        let refusal =
            results.find_map(|(topic, it)| Some((topic.clone(), it.clone().err()?.into())));
        let (pending, confirmed) = session.confirmed(pending).await;
        if let Some(refusal) = refusal {
            // Only an acknowledged subscription can end.
            let unanswered = session.acknowledge(pending, &confirmed, Bytes::new());
            topics.iter().for_each(|topic| self.session.unsubscribe(topic, None));
            session.mailbox().discard(&unanswered);
            return Err(refusal);
        }
        let start = pending.starts.first().filter(|_| topics.len() == 1);
        let is_recovered = start.is_some_and(|it| it.recovered == Some(Ok(())));
        let position = start.map(|it| &it.position);
        let reply = self.page.state.lock().socket.reply(change, position, is_recovered);
        session.activate(pending, &confirmed, reply);
        Ok(())
    }

    /// Returns the command that Rails' answer causes.
    async fn call(&mut self, request: Request) -> Result<Option<Command>, LastFrames> {
        let page = self.page.clone();
        if matches!(request, Request::Subscribe { .. }) {
            self.wait_for_join_rate().await;
        }
        let _permit = match request {
            Request::Connect(_) => page.pace.connects.acquire().await.ok(),
            Request::Subscribe { .. } | Request::Unsubscribe { .. } => {
                page.pace.subscribes.acquire().await.ok()
            }
            Request::Probe | Request::Message { .. } | Request::Tick { .. } => None,
        };
        let answer = match self.call_patiently(&request).await {
            Ok(answer) => answer,
            Err(_) if matches!(request, Request::Tick { .. }) => return Ok(None),
            Err(refusal) => {
                self.note_refusal("", &refusal);
                return Err(LastFrames(close(Reconnect::Later, &refusal.message)));
            }
        };
        let deps = &page.shared.deps;
        let mut state = page.state.lock();
        let command = state.socket.answered(&request, answer, deps.clock.now());
        let (leave, is_gone) = (state.socket.leave(), state.is_gone);
        drop(state);
        match (&self.stay, leave) {
            (Some(stay), leave) => stay.set_last_call(leave.as_deref()),
            (None, Some(leave)) => {
                let namespace = page.verifier.namespace().clone();
                self.stay = Some(deps.handlers.socket_stay(namespace, self.session.id(), &leave));
            }
            (None, None) => {}
        }
        Ok(Some(if is_gone { Command::Close(Bytes::new()) } else { command }))
    }

    async fn call_patiently(&self, request: &Request) -> Result<Answer, Refusal> {
        let (page, clock) = (&self.page, self.page.shared.deps.clock);
        let (began, mut has_failed) = (clock.now(), false);
        let is_quiet =
            || page.pace.answered.lock().is_none_or(|at| clock.now().since(at) > QUIET_TIME);
        loop {
            let needs_probe = matches!(request, Request::Message { .. }) && is_quiet();
            if !needs_probe || self.call_once(&Request::Probe, false).await.is_ok() {
                match self.call_once(request, has_failed).await {
                    Ok(answer) => return Ok(answer),
                    Err(CallError::NoAnswer) if !request.may_repeat() => {
                        return Err(ACTION_UNCLEAR);
                    }
                    Err(error) => has_failed |= error == CallError::NoAnswer,
                }
            }
            let is_late =
                matches!(request, Request::Tick { .. }) || clock.now() >= began + PATIENCE;
            if is_late || page.state.lock().is_gone {
                return Err(RAILS_DOWN);
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    async fn call_once(&self, request: &Request, goes_alone: bool) -> Result<Answer, CallError> {
        let Page { shared, verifier, pace, state } = &*self.page;
        let members = {
            let mut state = state.lock();
            if state.last.is_some() {
                return Err(CallError::Busy);
            }
            state.is_calling = true;
            state.socket.call(request)
        };
        let (namespace, client) = (verifier.namespace(), self.session.id());
        let may_repeat = request.may_repeat();
        let call = RailsCall { namespace, client, members: &members, may_repeat, goes_alone };
        let result = shared.deps.handlers.rails().call(call).await;
        state.lock().is_calling = false;
        *pace.answered.lock() = result.is_ok().then(|| shared.deps.clock.now());
        result
    }
}
