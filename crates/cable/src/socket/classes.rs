//! The calls, answers and timers of a connection whose classes Rails runs.

use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use waxwing_base::types::Time;
use waxwing_front::signed::Reconnect;

use super::{CableSocket, Change, ClassState, Command, Connection};
use crate::rails::{Answer, Call, Request, Status};
use crate::wire::{close, closing, rejection, text_frames};

/// No socket lasts that long.
const PERIOD_MAX: Duration = Duration::from_hours(24 * 365);

impl CableSocket {
    /// The members of a call, as a JSON object.
    pub fn call(&self, request: &Request) -> String {
        let connection = self.connection.as_ref().filter(|_| request.identifier().is_some());
        let state = request.identifier().and_then(|it| self.class(it)?.state.as_deref());
        let call = Call { request, connection: connection.map(|it| &*it.state), state };
        serde_json::to_string(&call).expect("texts can be encoded")
    }

    /// Like `call`, for the end of the connection. `None` if no class has code for that.
    pub fn leave(&self) -> Option<String> {
        let connection = self.connection.as_ref()?;
        let leaving = self.subscriptions.iter().filter_map(|it| {
            let class = it.class.as_ref().filter(|class| class.needs_leave)?;
            Some(json!({ "identifier": it.identifier, "state": class.state }))
        });
        let leaving: Vec<_> = leaving.collect();
        let call = || json!({ "command": "disconnect", "connection": connection.state, "subscriptions": leaving });
        (connection.needs_leave || !leaving.is_empty()).then(|| call().to_string())
    }

    /// Applies an answer of Rails.
    pub fn answered(&mut self, request: &Request, mut answer: Answer, now: Time) -> Command {
        let mut frames = text_frames(&answer.frames);
        let Some(identifier) = request.identifier().cloned() else {
            return self.connected(answer, frames);
        };
        if let Some((connection, state)) = self.connection.as_mut().zip(answer.connection.take()) {
            connection.state = state;
        }
        let is_subscribe = matches!(request, Request::Subscribe { .. });
        let is_rejected = is_subscribe && answer.status == Status::Rejected;
        // Without a state, Rails has no subscription. The client's repeat then tries again.
        let is_unknown = is_subscribe && answer.status == Status::Failed && answer.state.is_none();
        let change = if is_rejected || is_unknown || matches!(request, Request::Unsubscribe { .. })
        {
            if is_rejected {
                frames.extend(rejection(&identifier));
            }
            self.forget(identifier)
        } else {
            if let Some(class) = self.find_mut(&identifier).and_then(|it| it.class.as_mut()) {
                class.update(&mut answer, now);
            }
            match &answer.streams {
                Some(streams) => self.set_streams(identifier, streams),
                None => Change { identifier: Some(identifier), ..Change::default() },
            }
        };
        if answer.close {
            return Command::Close(closing(&frames));
        }
        let confirms = is_subscribe && answer.status == Status::Ok;
        Command::Change(Change { frames, echoes: text_frames(&answer.echoes), confirms, ..change })
    }

    /// Only the gem answers with a state, so no other handler can let a page in by mistake.
    fn connected(&mut self, answer: Answer, mut frames: Vec<u8>) -> Command {
        let Answer { status, connection, streams, leave: needs_leave, checks_turbo, .. } = answer;
        match (status, connection) {
            (Status::Ok, Some(state)) => {
                let internal = streams.into_iter().flatten().next();
                let added = Vec::from_iter(internal.clone());
                let connection = Connection { state, needs_leave, checks_turbo, internal };
                self.connection = Some(Box::new(connection));
                if answer.close {
                    return Command::Close(closing(&frames));
                }
                frames.extend_from_slice(&Self::welcome());
                Command::Change(Change { added, frames, ..Change::default() })
            }
            (Status::Rejected, _) if !frames.is_empty() => Command::Close(closing(&frames)),
            (Status::Rejected, _) => {
                Command::Close(close(Reconnect::Never, "Rails has refused the connection"))
            }
            _ => Command::Close(close(Reconnect::Later, "Rails has failed; see its log")),
        }
    }

    fn timers(&self) -> impl Iterator<Item = (Time, &Arc<str>, usize)> {
        self.subscriptions.iter().flat_map(|it| {
            let timers = it.class.iter().flat_map(|class| &class.timers).enumerate();
            timers.map(move |(index, (due, _))| (*due, &it.identifier, index))
        })
    }

    pub fn next_tick(&self) -> Option<Time> {
        self.timers().map(|(due, ..)| due).min()
    }

    /// The timer that is most overdue. A late timer runs once, and does not catch up.
    pub fn take_tick(&mut self, now: Time) -> Option<Request> {
        let (_, identifier, timer) = self.timers().filter(|(due, ..)| *due <= now).min()?;
        let identifier = identifier.clone();
        let (due, period) = &mut self.find_mut(&identifier)?.class.as_mut()?.timers[timer];
        *due = Some(*due + *period).filter(|next| *next > now).unwrap_or(now + *period);
        Some(Request::Tick { identifier, timer })
    }
}

impl ClassState {
    fn update(&mut self, answer: &mut Answer, now: Time) {
        self.state = answer.state.take().or(self.state.take());
        self.needs_leave |= answer.leave;
        if let Some(periods) = answer.timers.take() {
            let periods = periods.into_iter().map(|ms| Duration::from_millis(ms).min(PERIOD_MAX));
            self.timers = periods.map(|period| (now + period, period)).collect();
        }
    }
}
