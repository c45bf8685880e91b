//! Renders a group, and sends the result to its parts.
//!
//! Invariant: parts that show the same HTML receive the same bytes, which are computed once.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde_json::json;
use waxwing_base::types::Time;
use waxwing_handlers::HandlerError;
use waxwing_pubsub::WebForm;

use super::pieces::RowNumber;
use super::{Done, OpenJoin, Site, share_turn};
use crate::PartError;
use crate::answer::Rendered;
use crate::call::Caller;
use crate::claim::check_not_removed;
use crate::frames::{Html, HtmlId, join_response, object};
use crate::schedule::{PartId, Render};
use crate::view::View;

/// A group rests this much longer for each KiB of its HTML, because browsers compare all of it.
const REST_PER_KIB: Duration = Duration::from_millis(2);
/// A group rests as long as its render took, up to this time. Its joins wait meanwhile.
const SLOW_REST_MAX: Duration = Duration::from_secs(1);

pub(super) struct AnsweredRender {
    render: Render,
    began: Time,
    /// The last row before the call.
    last_row: RowNumber,
    result: Result<Rendered, PartError>,
}

/// The frames for one new HTML.
#[derive(Default)]
struct Encoded {
    /// The members of the first diff, by `wants_deltas`.
    first: HashMap<bool, String>,
    /// Most pages use the same references for their first join.
    joins: HashMap<JoinKey, Bytes>,
    /// `None` if nothing has changed.
    diffs: HashMap<DiffKey, Option<Bytes>>,
}

/// Joins with the same key receive the same reply.
#[derive(PartialEq, Eq, Hash)]
struct JoinKey {
    form: WebForm,
    wants_deltas: bool,
    join_ref: Box<str>,
    join: OpenJoin,
}

/// Parts with the same key receive the same diff.
#[derive(PartialEq, Eq, Hash)]
struct DiffKey {
    form: WebForm,
    wants_deltas: bool,
    /// `None` if the node has not kept the HTML that the part shows.
    old: Option<HtmlId>,
    has_rows: bool,
}

impl Site {
    pub(super) fn begin_render(&mut self, render: Render) {
        let auth = self.parts.get(&render.part).map(|part| &part.auth);
        let turn = auth.map(|auth| self.turns.of(&self.shared, auth, &render.view));
        let call = self.call(&render.view, |subject| subject.render());
        let (began, last_row) = (self.shared.deps.clock.now(), self.recent_rows.last);
        self.running.push(Box::pin(async move {
            let result = match turn {
                Some(turn) => turn.call(Caller::Group(render.group), call).await,
                None => Err(HandlerError::Busy.into()),
            };
            Done::Render(Box::new(AnsweredRender { render, began, last_row, result }))
        }));
    }

    pub(super) async fn finish_render(&mut self, answered: AnsweredRender) {
        let AnsweredRender { render, began, last_row, result } = answered;
        let (audience, now) = (self.schedule.audience(&render), self.shared.deps.clock.now());
        let checked = result.and_then(|answer| {
            let view = render.view.after(&answer);
            if let Some(view) = &view {
                self.admit(&audience, view)?;
            }
            Ok((answer, view))
        });
        let (Rendered { html, title, redirect, .. }, view) = match checked {
            Ok(checked) => checked,
            Err(error) => {
                audience.into_iter().for_each(|id| self.fail(id, &error));
                return self.schedule.render_failed(&render, now);
            }
        };
        let html = html.filter(|_| redirect.is_none()).map(|text| self.html(text, title));
        let (mut encoded, channel) = (Encoded::default(), &render.view.channel);
        let (mut full, mut skipped) = (Vec::new(), Vec::new());
        for &id in &audience {
            self.report_track(id, view.as_ref().unwrap_or(&render.view));
            if html.is_some() && !self.take_turn(id) {
                skipped.push(id);
                continue;
            }
            let frame = match (&html, &redirect) {
                (Some(html), _) => self.show(id, channel, html, &mut encoded),
                (None, to) => self.redirect(id, channel, to.as_deref().unwrap_or_default()),
            };
            if frame.is_some_and(|frame| !self.send(id, frame)) {
                full.push(id);
            }
            share_turn().await;
        }
        let kib = html.map_or(0, |html| html.len() >> 10) as u32;
        let rest = (self.schedule.limits.pause + REST_PER_KIB * kib)
            .max(now.since(began).min(SLOW_REST_MAX));
        let topics = view.as_ref().map(|view| view.topics.clone());
        self.schedule.rendered(&render, view, now + rest);
        for id in skipped {
            self.pause(id);
            self.schedule.render_after_pause(id);
        }
        // The audience may have left.
        self.unsubscribe_unused(&topics.unwrap_or_default());
        if let Some(view) = audience.iter().find_map(|id| self.schedule.view(*id)).cloned() {
            self.repeat_rows(&audience, &view, last_row).await;
        }
        full.into_iter().for_each(|id| self.pause(id));
    }

    /// Returns false if the part skips a render, because its line has become full since its last one.
    fn take_turn(&mut self, id: PartId) -> bool {
        self.parts.get_mut(&id).is_none_or(|part| {
            let has_turn = std::mem::take(&mut part.has_turn) || part.join.is_some();
            has_turn || part.page.mailbox.has_room_for_render()
        })
    }

    /// Subscribes to the topics of a new view, and ends the parts whose users may not have them.
    fn admit(&mut self, audience: &[PartId], view: &View) -> Result<(), PartError> {
        let mut any_auth = None;
        for id in audience {
            let Some(part) = self.parts.get(id) else { continue };
            match check_not_removed(&part.auth, view) {
                Ok(()) => any_auth = any_auth.or_else(|| Some(part.auth.clone())),
                Err(error) => self.end(*id, error),
            }
        }
        any_auth.map_or(Ok(()), |auth| self.subscribe(&auth, view))
    }

    /// A part keeps its HTML while the backend fails. A join waits only for a backend that has not
    /// received the call.
    fn fail(&mut self, id: PartId, error: &PartError) {
        let Some(part) = self.parts.get_mut(&id) else { return };
        match error {
            PartError::Handler(failure) if part.join.is_none() || !failure.was_sent() => {
                part.failure = Some(Box::new(failure.clone()));
            }
            _ => self.end(id, error.clone()),
        }
    }

    fn redirect(&mut self, id: PartId, channel: &str, to: &str) -> Option<Bytes> {
        let part = self.parts.get(&id)?;
        if part.join.is_some() {
            self.end(id, PartError::Redirect(to.to_owned()));
            return None;
        }
        Some(part.page.broadcast(channel, "redirect", &json!({ "to": to }).to_string()))
    }

    /// The frame after which the part shows this HTML. `None` if it does so already.
    fn show(
        &mut self,
        id: PartId,
        channel: &str,
        html: &Arc<Html>,
        encoded: &mut Encoded,
    ) -> Option<Bytes> {
        let part = self.parts.get_mut(&id)?;
        let old = std::mem::replace(&mut part.html, html.is_kept().then(|| html.clone()));
        part.failure = None;
        let has_rows = std::mem::take(&mut part.has_rows);
        let (page, form, wants_deltas) = (&part.page, part.page.form, part.page.wants_deltas);
        if let Some(join) = part.join.take() {
            let key = JoinKey { form, wants_deltas, join_ref: page.join_ref.clone(), join: *join };
            let reply = encoded.joins.entry(key).or_insert_with_key(|JoinKey { join, .. }| {
                let first = || html.diff(None, false, wants_deltas).join(",");
                let diff = encoded.first.entry(wants_deltas).or_insert_with(first);
                let response = join_response(diff, join.version.as_deref());
                page.reply(channel, Some(&join.reference), &response)
            });
            return Some(reply.clone());
        }
        let key = DiffKey { form, wants_deltas, old: old.as_ref().map(|old| old.id), has_rows };
        let frame = encoded.diffs.entry(key).or_insert_with(|| {
            let diff = html.diff(old.as_deref(), has_rows, wants_deltas);
            (!diff.is_empty()).then(|| page.broadcast(channel, "diff", &object(&diff)))
        });
        frame.clone()
    }
}
