//! Passes the events of a part to the backend, and sends the replies.
//!
//! Invariants:
//!
//! - An event is sent again only if the backend has certainly not received it.
//! - An event has its reply or its error within `REPLY_WITHIN`, if the page reads.
//! - The messages in an answer are published before the next event begins, even if the page has
//!   gone.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use waxwing_base::types::Time;
use waxwing_broker::AuthContext;
use waxwing_handlers::HandlerError;
use waxwing_webhook::Call;

use super::pieces::RowNumber;
use super::turns::Turn;
use super::{Done, Site, seal};
use crate::answer::Rendered;
use crate::call::Caller;
use crate::claim::check_not_removed;
use crate::frames::error_event;
use crate::schedule::PartId;
use crate::view::View;
use crate::{PageEvent, PartError};

/// How long an event waits for earlier ones, and for a backend that restarts.
const WAIT_MAX: Duration = Duration::from_secs(8);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Pages are promised 15 s.
const REPLY_WITHIN: Duration = Duration::from_secs(14);

#[derive(Debug)]
pub(crate) struct WaitingEvent {
    pub(crate) auth: AuthContext,
    pub(crate) event: PageEvent,
    pub(crate) reference: Option<Box<str>>,
    pub(crate) done: oneshot::Sender<Result<(), PartError>>,
}

#[derive(Debug)]
pub(super) struct QueuedEvent {
    waiting: WaitingEvent,
    arrived: Time,
}

pub(super) struct AnsweredEvent {
    id: PartId,
    view: Arc<View>,
    waiting: WaitingEvent,
    /// The last row before the call.
    last_row: RowNumber,
    result: Result<Rendered, PartError>,
}

impl Site {
    pub(super) fn queue_event(&mut self, id: PartId, waiting: WaitingEvent) {
        let new = QueuedEvent { waiting, arrived: self.shared.deps.clock.now() };
        let last = self.schedule.last_event(id);
        if let Some(last) = last.filter(|last| new.waiting.event.replaces(&last.waiting.event)) {
            let replaced = std::mem::replace(last, new).waiting;
            return self.reply(id, replaced, "{}");
        }
        self.schedule.event(id, new);
    }

    pub(super) fn begin_event(&mut self, id: PartId, view: Arc<View>, queued: QueuedEvent) {
        let (QueuedEvent { mut waiting, arrived }, last_row) = (queued, self.recent_rows.last);
        // A part receives no render during an event, so frequent events must bring a due one.
        waiting.event.may_skip_render =
            waiting.event.name().is_some() && self.schedule.is_current(id);
        let call = self.call(&view, |it| it.event(&waiting.auth, &waiting.event));
        let turn = self.turns.of(&self.shared, &waiting.auth, &view);
        let left = (arrived + REPLY_WITHIN).since(self.shared.deps.clock.now());
        self.running.push(Box::pin(async move {
            let answered = carry_out(&turn, id, &waiting, call, arrived + WAIT_MAX);
            let result =
                timeout(left, answered).await.unwrap_or(Err(HandlerError::NoAnswer.into()));
            Done::Event(Box::new(AnsweredEvent { id, view, waiting, last_row, result }))
        }));
    }

    pub(super) async fn finish_event(&mut self, answered: AnsweredEvent) {
        let AnsweredEvent { id, view, waiting, last_row, result } = answered;
        let skips_render = result.as_ref().is_ok_and(|answer| answer.skips_render);
        let has_html = result.as_ref().is_ok_and(|answer| answer.html.is_some());
        match result.and_then(|answer| self.apply(id, &view, &waiting.auth, answer)) {
            Ok((_, response)) if skips_render => {
                self.reply(id, waiting, &response);
                self.schedule.event_done_without_render(id);
            }
            Ok((view, response)) => {
                self.reply(id, waiting, &response);
                // A page stays after a redirect to a download, so it still needs its HTML.
                self.schedule.event_done(id, Some(view), has_html);
                if let Some(view) = self.schedule.view(id).cloned() {
                    self.repeat_rows(&[id], &view, last_row).await;
                }
            }
            Err(error) => {
                let _ = waiting.done.send(Err(error));
                self.schedule.event_done(id, None, false);
            }
        }
    }

    /// Returns the part's new view, and the response for its page. An error changes nothing.
    fn apply(
        &mut self,
        id: PartId,
        old: &View,
        auth: &AuthContext,
        mut answer: Rendered,
    ) -> Result<(View, String), PartError> {
        if !self.parts.contains_key(&id) {
            return Err(PartError::Lost);
        }
        let mut view = old.after(&answer).unwrap_or_else(|| old.clone());
        view.state = answer.state.take().map_or(view.state, Arc::from);
        check_not_removed(auth, &view)?;
        let seal = || seal(&self.shared, auth, &view).ok_or(PartError::Off);
        let seal = (view.state != old.state).then(seal).transpose()?;
        self.subscribe(auth, &view)?;
        self.report_track(id, &view);
        let html = answer.html.take().map(|text| self.html(text, answer.title.take()));
        let part = self.parts.get_mut(&id).ok_or(PartError::Lost)?;
        let diff = html
            .as_ref()
            .map(|html| html.diff(part.html.as_deref(), part.has_rows, part.page.wants_deltas));
        let diff = diff.unwrap_or_default();
        // Unchanged HTML stays shared with the other parts of the group.
        if !diff.is_empty() {
            part.html = html.filter(|html| html.is_kept());
            part.has_rows = false;
        }
        part.failure.take_if(|_| !answer.skips_render);
        Ok((view, part.page.event_response(diff, seal, &answer)))
    }

    fn reply(&mut self, id: PartId, waiting: WaitingEvent, response: &str) {
        self.send_reply(id, waiting.reference.as_deref(), response);
        let _ = waiting.done.send(Ok(()));
    }
}

/// Calls the backend, not after `last_start`, and publishes the messages of its answer.
async fn carry_out(
    turn: &Turn,
    id: PartId,
    WaitingEvent { event, done, .. }: &WaitingEvent,
    call: Call,
    last_start: Time,
) -> Result<Rendered, PartError> {
    let Turn { shared, auth, .. } = turn;
    let publisher = shared.deps.handlers.publisher_for(auth, event.name().unwrap_or_default());
    let mut failure = HandlerError::Busy;
    let mut answer = loop {
        if shared.deps.clock.now() > last_start {
            return Err(failure.into());
        }
        // The user may have been removed while the event waited.
        shared.deps.broker.recheck_auth(auth)?;
        match turn.call(Caller::Part(id), call.clone()).await {
            Err(PartError::Handler(error)) if !error.was_sent() && !done.is_closed() => {
                failure = error
            }
            answer => break answer?,
        }
        sleep(RETRY_PAUSE).await;
    };
    // The backend has stored its changes, so the rest of the answer still counts.
    if let Err(error) = publisher.send(std::mem::take(&mut answer.messages)).await {
        let (name, payload) = error_event(event.name(), &error.into());
        answer.pushes.push((name.into(), payload.to_string().into()));
    }
    let (len, max) =
        (answer.state.as_deref().map_or(0, str::len), shared.deps.limits.get().live_state);
    if len > max {
        return Err(PartError::StateTooLarge { len, max });
    }
    Ok(answer)
}
